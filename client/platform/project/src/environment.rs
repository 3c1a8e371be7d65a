//! A project and its environments. An environment is a cluster with a site; it has the name of a branch.
//!
//! Plait keeps nothing in the user's repository. What it knows of a project is in `.projects/NAME` beside the clusters.

use crate::deploy;
use crate::git::Git;
use crate::rules::{self, ACTIVE_MAX, INTEGRATION, TIERS, Tier};
use plait_backup::repository::{Choice, Repository};
use plait_control::backups::Record;
use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Lock, Place};
use plait_control::operation::{self, Run, Title};
use plait_control::ops::{console, down, up};
use plait_control::ports::{BLOCK, DEFAULT_BASE};
use plait_control::supervise::talk;
use plait_site::cloud::Cloud;
use plait_site::description::Site;
use plait_site::layout::Layout;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::path::{Path, PathBuf};
use std::time::Duration;

const FORMAT: u32 = 1;
/// Longest name of a project. A cluster's name has 32 characters, and needs room for `-integration`.
const NAME_MAX: usize = 20;
const HOUR: Duration = Duration::from_secs(3600);
const BUSY_MAX: Duration = Duration::from_secs(120);

/// The file `project.json`.
#[derive(Debug, Serialize, Deserialize)]
struct Stored {
    format: u32,
    repository: PathBuf,
    /// The password of all the project's sites.
    secret: String,
    /// The environments beside the four.
    branches: Vec<String>,
}

pub struct Project {
    pub name: String,
    /// The first port at which a new environment looks for a free block.
    pub port_base: Option<u16>,
    /// `--real` and its files, as settings for the clusters that are started.
    pub real: Vec<String>,
    pub(crate) git: Git,
    pub(crate) dir: PathBuf,
    ctx: Context,
    stored: Stored,
}

pub struct Environment<'a> {
    pub project: &'a Project,
    pub name: String,
    pub tier: &'static Tier,
    pub ctx: Context,
}

/// An environment, as `plait environment ls` and the console show it.
#[derive(Debug, Clone, Serialize)]
pub struct View {
    pub name: String,
    pub tier: &'static Tier,
    pub cluster: String,
    /// `up`, `down` or `new`.
    pub state: &'static str,
    /// The commit that is deployed, and the newest one of the branch.
    pub commit: Option<String>,
    pub tip: Option<String>,
    pub url: Option<String>,
    pub console: Option<String>,
    /// True if the last deploy of that commit has not succeeded.
    pub failed: bool,
    /// The commit of a deploy that is running, has failed or was killed.
    pub unfinished: Option<String>,
    /// The reason why that is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub damage: Option<Fail>,
}

/// A part of a cluster's name. If the text had to be changed beyond its case, it ends with a digest of the text.
fn slug(text: &str, length_max: usize) -> String {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let plain = text
        .to_lowercase()
        .split(|c| !is_plain(c))
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join("-");
    if plain == text && plain.len() <= length_max {
        return plain;
    }
    let digest: String = Sha256::digest(text).iter().take(2).map(|byte| format!("{byte:02x}")).collect();
    format!("{plain:.0$}-{digest}", length_max - 5).trim_start_matches('-').to_owned()
}

fn stored(dir: &Path) -> Res<Option<Stored>> {
    let path = dir.join("project.json");
    let unusable = |why: String| {
        Fail::state(format!("{} can't be used", path.display()), why)
            .next("use the release that has written it, or remove it")
    };
    match std::fs::read_to_string(&path) {
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(None),
        text => match serde_json::from_str::<Stored>(&text.map_err(|e| Fail::file("read", &path, &e))?) {
            Ok(stored) if stored.format == FORMAT => Ok(Some(stored)),
            Ok(stored) => Err(unusable(format!("it has format {}", stored.format))),
            Err(error) => Err(unusable(error.to_string())),
        },
    }
}

/// True if a directory without a `project.json` is somebody else's. Plait's first file in its own is one of the two locks.
fn is_foreign(dir: &Path) -> bool {
    let names: Vec<_> =
        dir.read_dir().into_iter().flatten().flatten().map(|entry| entry.file_name()).collect();
    !names.iter().any(|name| name == "build.lock") && names.iter().any(|name| name != "lock")
}

/// The name of the cluster of an environment.
fn cluster_of(project: &str, environment: &str) -> String {
    format!("{project}-{}", slug(environment, 31 - project.len().min(NAME_MAX)))
}

/// The names of the projects beside this cluster, with what is known of each.
fn known(place: &Place) -> impl Iterator<Item = (String, Stored)> {
    let all = std::fs::read_dir(place.home.join(".projects")).into_iter().flatten().flatten();
    all.filter_map(|entry| Some((entry.file_name().into_string().ok()?, stored(&entry.path()).ok()??)))
}

impl Project {
    /// The project whose repository has `dir`. It is named after that directory, unless `ctx` names a cluster.
    pub fn open(ctx: &Context, dir: &Path) -> Res<Project> {
        let git = Git::find(dir)?;
        let name = match ctx.place.name.as_str() {
            "default" => known(&ctx.place)
                .filter(|(_, it)| it.repository == git.top)
                .map(|(name, _)| name)
                .min()
                .unwrap_or_else(|| {
                    slug(
                        &git.top
                            .file_name()
                            .unwrap_or_default()
                            .to_string_lossy()
                            .to_lowercase()
                            .replace([' ', '_', '.'], "-"),
                        NAME_MAX,
                    )
                }),
            given => Project::of(ctx)
                .filter(|(it, _)| it.git.top == git.top)
                .map_or_else(|| slug(given, NAME_MAX), |(it, _)| it.name),
        };
        let dir = ctx.place.home.join(".projects").join(&name);
        let mut stored = match stored(&dir)? {
            Some(stored) => stored,
            None if is_foreign(&dir) => {
                let why = "Plait keeps the project's builds there, and it has files that Plait has not made";
                return Err(Fail::state(format!("{} is in the way", dir.display()), why)
                    .next("give the project another name: add --name NAME")
                    .next("or choose another place for the clusters: --data-dir DIR"));
            }
            None => Stored {
                format: FORMAT,
                repository: git.top.clone(),
                secret: home::secret()?,
                branches: Vec::new(),
            },
        };
        // A repository that is gone has been moved.
        if stored.repository != git.top && stored.repository.exists() {
            return Err(Fail::state(
                format!("another project has the name {name}"),
                format!("it is in {}", stored.repository.display()),
            )
            .next("give this one a name of its own: add --name NAME"));
        }
        stored.repository.clone_from(&git.top);
        Ok(Project { name, real: Vec::new(), port_base: None, git, dir, ctx: ctx.clone(), stored })
    }

    /// The project to which the cluster of `ctx` belongs, and the name of its environment.
    pub fn of(ctx: &Context) -> Option<(Project, String)> {
        known(&ctx.place).find_map(|(name, stored)| {
            let (git, dir) =
                (Git { top: stored.repository.clone() }, ctx.place.home.join(".projects").join(&name));
            let project =
                Project { name, real: Vec::new(), port_base: None, git, dir, ctx: ctx.clone(), stored };
            let own = project.environments().into_iter().find(|it| it.ctx.place == ctx.place)?.name;
            Some((project, own))
        })
    }

    pub(crate) fn secret(&self) -> &str {
        &self.stored.secret
    }

    fn named(&self, name: &str) -> Environment<'_> {
        let ctx = self.ctx.at(Place { name: cluster_of(&self.name, name), ..self.ctx.place.clone() });
        Environment { project: self, name: name.to_owned(), tier: rules::tier(name), ctx }
    }

    /// The environment with this name. Without one, it is that of the branch that is checked out.
    pub fn environment(&self, name: Option<&str>) -> Res<Environment<'_>> {
        let name = name.map(str::to_owned).or_else(|| self.git.branch()).ok_or_else(|| {
            Fail::usage("no environment is named", "no branch is checked out")
                .next("name one, such as integration")
        })?;
        let name = TIERS.iter().find(|tier| tier.title == name).map_or(name, |tier| tier.branch.to_owned());
        self.git.check_name(&name).map(|()| self.named(&name))
    }

    /// Integration's branches, and then the four.
    pub fn environments(&self) -> Vec<Environment<'_>> {
        let branches = stored(&self.dir).ok().flatten().map(|stored| stored.branches).unwrap_or_default();
        branches
            .iter()
            .map(String::as_str)
            .chain(TIERS.map(|tier| tier.branch))
            .map(|name| self.named(name))
            .collect()
    }

    pub async fn views(&self) -> Vec<View> {
        let mut views = Vec::new();
        for environment in self.environments() {
            views.push(environment.view().await);
        }
        views
    }

    /// While the result exists, no other command starts or removes one of the project's environments.
    pub(crate) async fn only_me(&self) -> Res<Lock> {
        let busy = || {
            Fail::timeout("another command starts an environment", "it has not finished").next("wait for it")
        };
        self.ctx.lock(&self.dir.join("lock"), self.ctx.patience(BUSY_MAX)).await?.ok_or_else(busy)
    }

    /// Writes down that the project has this environment, or no longer has it. The caller holds the lock.
    pub(crate) fn note(&self, name: &str, exists: bool) -> Res<()> {
        let mut branches = stored(&self.dir)?.map(|stored| stored.branches).unwrap_or_default();
        branches.retain(|branch| branch != name);
        branches.extend((exists && rules::tier(name).branch != name).then(|| name.to_owned()));
        let stored = Stored {
            format: FORMAT,
            repository: self.git.top.clone(),
            secret: self.secret().to_owned(),
            branches,
        };
        home::replace(&self.dir.join("project.json"), &serde_json::json!(stored).to_string())
    }
}

impl Environment<'_> {
    /// The site that is deployed. Fails if the cluster has a site that is not the project's.
    pub fn site(&self) -> Res<Option<Site>> {
        let Some(site) = Site::load(&self.ctx.place)? else { return Ok(None) };
        let cluster = &self.ctx.place.name;

        // The branch `b-staging` of the project `a` has the same cluster name as Staging of the project `a-b`. Any other
        // foreign site has come with a backup.
        let why = match site.cloud() {
            None => "`plait site up` has made it".to_owned(),
            Some(Cloud { project, environment, .. })
                if *project != self.project.name && cluster_of(project, environment) == *cluster =>
            {
                format!("it is the environment {environment} of the project {project}")
            }
            Some(_) => return Ok(Some(site)),
        };
        Err(Fail::state(format!("the cluster '{cluster}' has another site"), why)
            .next("give the project another name: add --name NAME"))
    }

    /// The site, unless it has come with another environment's backup.
    pub(crate) fn own_site(&self) -> Res<Option<Site>> {
        Ok(self.site()?.filter(|site| site.cloud().is_some_and(|cloud| cloud.environment == self.name)))
    }

    pub fn commit(&self) -> Option<String> {
        Some(self.own_site().ok()??.cloud()?.commit.clone())
    }

    pub async fn is_up(&self) -> bool {
        talk::view(&self.ctx.place).await.is_ok()
    }

    pub async fn view(&self) -> View {
        let (place, is_up) = (&self.ctx.place, self.is_up().await);
        let console = Cluster::load(place).ok().zip(console::token(place)).filter(|_| is_up);
        let unfinished = deploy::unfinished(place);
        View {
            name: self.name.clone(),
            tier: self.tier,
            cluster: place.name.clone(),
            state: if is_up {
                "up"
            } else if place.exists() {
                "down"
            } else {
                "new"
            },
            commit: self.commit(),
            tip: self.project.git.tip(&self.name),
            url: Layout::load(&self.ctx).ok().filter(|_| is_up).map(|layout| layout.url()),
            console: console.map(|(cluster, token)| {
                format!("http://127.0.0.1:{}/?token={token}", cluster.block().console())
            }),
            failed: !plait_control::operation::journal::is_busy(place)
                && self.commit().is_some_and(|commit| deploy::has_failed(place, &commit).unwrap_or_default()),
            unfinished: unfinished.clone().unwrap_or_default(),
            damage: unfinished.err(),
        }
    }

    /// The newest commit of its branch. One of the four branches is made if it is missing, from the one before it.
    pub(crate) fn tip(&self) -> Res<String> {
        let git = &self.project.git;
        let first = match (git.tip(&self.name), git.remote_tip(&self.name), self.tier.code_from) {
            (Some(tip), ..) => return Ok(tip),
            (_, Some(remote), _) => remote,
            _ if self.name != self.tier.branch => {
                return Err(Fail::usage(
                    format!("there is no environment {}", self.name),
                    "the project has no such branch",
                )
                .next(format!("make it: plait environment branch {}", self.name))
                .next("list them: plait environment ls"));
            }
            (.., Some(from)) => self.project.named(from).tip()?,
            (.., None) => git.checked_out()?,
        };
        git.advance(&self.name, &self.name, &first)?;
        self.ctx.note(&format!("the branch {} is made, at {first:.7}", self.name));
        Ok(first)
    }

    /// Refuses to start one environment too many. The caller holds the project's lock.
    pub(crate) async fn may_start(&self) -> Res<()> {
        let mut active = Vec::new();
        for other in self
            .project
            .environments()
            .into_iter()
            .filter(|it| *it.tier == INTEGRATION && it.name != self.name)
        {
            active.extend(other.is_up().await.then_some(other.name));
        }
        if *self.tier != INTEGRATION || active.len() < ACTIVE_MAX {
            return Ok(());
        }
        let rule = format!(
            "Integration may have {ACTIVE_MAX} active environments, and has {}",
            active.join(" and ")
        );
        Err(rules::refusal(format!("{} is not started", self.name), rule)
            .next(format!("stop one: plait environment down {}", active[0])))
    }

    pub(crate) fn free_base(&self) -> Res<u16> {
        plait_backup::restore::free_base(
            &self.ctx.place,
            self.project.port_base.unwrap_or(DEFAULT_BASE + BLOCK),
        )
    }

    /// Starts the cluster, unless it runs. It starts no node that the user has stopped.
    pub(crate) async fn start_cluster(&self, run: &Run<'_>) -> Res<()> {
        if self.is_up().await {
            return plait_control::ops::real::confirm(&self.ctx, &self.project.real);
        }
        let _only = self.project.only_me().await?;
        self.may_start().await.and_then(|()| self.project.note(&self.name, true))?;
        let port_base = (!self.ctx.place.exists()).then(|| self.free_base()).transpose()?;
        let set = [&[format!("nodes={}", self.tier.nodes)], &self.project.real[..]].concat();
        let options = up::Options { port_base, set, ..up::Options::default() };
        let text = format!("starting the cluster {}", self.ctx.place.name);
        run.step("cluster", text, async |_| up::up(&self.ctx.silent(), &options, None).await.map(drop)).await
    }

    /// Schedules the backups that the tier has, unless the user has chosen a period.
    pub(crate) async fn schedule_backups(&self) -> Res<()> {
        let place = &self.ctx.place;
        if !self.tier.has_hourly_backups || Record::load(place, &Cluster::load(place)?.id)?.every_s.is_some()
        {
            return Ok(());
        }
        let repository = Repository::open(&self.ctx, &Choice::default())?;
        if plait_backup::create::schedule(&repository, Some(HOUR)).await? {
            self.ctx.note(&format!(
                "backups are made every hour; their key is in {}",
                repository.whereabouts().1.display()
            ));
        }
        Ok(())
    }

    /// Starts the environment with the release that it has. Its first start deploys its branch.
    pub async fn up(&self) -> Res<Option<deploy::Deployed>> {
        let title = Title::new(format!("start of {}", self.name));
        operation::run(&self.ctx, title, async { self.own_site() }, async |run, site| {
            if site.is_none() {
                return deploy::branch(self, &deploy::Options::default()).await.map(Some);
            }
            self.start_cluster(run).await?;
            self.ctx
                .unless_cancelled(plait_site::up::up(&self.ctx, &plait_site::up::Options::default()))
                .await?;
            self.schedule_backups().await.map(|()| None)
        })
        .await
    }

    /// Stops the environment. With `wipe`, it also removes its data. Its branch and its backups stay.
    pub async fn down(&self, wipe: bool) -> Res<()> {
        if !self.ctx.place.exists() {
            return Err(Fail::state(
                format!("there is no environment {}", self.name),
                "it was never started, or is wiped",
            )
            .next("list them: plait environment ls"));
        }

        // A cluster that only has the environment's name is somebody else's.
        if wipe && self.site()?.is_none() && !deploy::has_begun(&self.ctx.place)? {
            let what = format!("the cluster '{}' is not wiped", self.ctx.place.name);
            return Err(Fail::state(what, "this project has never been deployed there")
                .next(format!("if you don't need its data: {}", self.ctx.command("down --wipe"))));
        }

        let _only = self.project.only_me().await?;
        down::down(&self.ctx, wipe).await?;
        self.project.note(&self.name, !wipe)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_branches_get_different_clusters() {
        let names = ["new-cart", "new/cart", "New-Cart", "-", "ü", &"x".repeat(40), &"x".repeat(41)]
            .map(|name| slug(name, 11));
        assert_eq!(names[0], "new-cart");
        assert_eq!(names.iter().collect::<std::collections::BTreeSet<_>>().len(), names.len());
        assert!(
            names.iter().all(|name| name.len() <= 11 && Place::new(PathBuf::new(), name).is_ok()),
            "{names:?}"
        );
    }
}
