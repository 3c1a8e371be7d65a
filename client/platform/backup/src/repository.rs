//! A cluster's repository of restic: its address, its key, and the backups in it.
//!
//! A backup is a snapshot with the tags `plait`, `name=CLUSTER`, `taken=MICROSECONDS` and `position=INDEX`. Other snapshots in
//! the same repository are never touched.

use crate::claim;
use crate::complaint::{self, Cause};
use crate::program::{self, Ended, RUN_MAX};
use plait_control::backups;
use plait_control::context::Context;
use plait_control::distribution;
use plait_control::fail::{Code, Fail, Res};
use plait_control::home::{self, Place};
use plait_control::operation::{self, Run, Undo};
use plait_control::ops::down;
use plait_control::version::Version;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::process::Command;

/// The variables for S3 that are kept with its address, so that scheduled backups have them too.
const CREDENTIALS: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_DEFAULT_REGION"];
/// restic repeats a failed request for many minutes. It is ended at a failure that comes this long after the first one of a
/// series. A pause of this length begins a new series.
const FAILING_MAX: Duration = Duration::from_secs(30);
/// A disk with less than this has no room for the packs that restic writes at one time.
const FREE_BYTES_MIN: u64 = 128 << 20;
/// How long a command waits for another user of the repository, such as `restic check`, and how often it tries meanwhile.
const LOCKED_MAX: Duration = Duration::from_secs(600);
const LOCKED_EVERY: Duration = Duration::from_secs(1);
/// restic syncs each pack, and the syncs of a node on the same disk wait for that. This is the least size that it accepts.
const LOCAL_PACK_MIB: &str = "4";
/// The oldest restic with which backups were tried.
const RESTIC_MIN: Version = Version(0, 11, 0);

/// The options that name another repository than the one used last.
#[derive(Debug, Default, Clone)]
pub struct Choice {
    /// A directory, or `s3:` and an address.
    pub address: Option<String>,
    pub key_file: Option<PathBuf>,
}

/// The file `repository.json`.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
struct Stored {
    /// `None`: the directory `repository` beside this file.
    address: Option<String>,
    /// `None`: the file `key` beside this file.
    key_file: Option<PathBuf>,
    credentials: BTreeMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Backup {
    pub id: String,
    pub taken_us: u64,
    pub position: u64,
    /// The services that real programs provided, as in `["sql", "cache"]`.
    pub real: Vec<String>,
    /// False if there are such services: each was then read at an instant of its own.
    pub is_one_instant: bool,
}

/// Only a long operation on the repository's cluster may change it, or use its scratch directory.
pub struct Repository {
    pub ctx: Context,
    pub dir: PathBuf,
    stored: Stored,
}

impl Backup {
    pub fn services(&self) -> Res<Vec<plait_control::real::Service>> {
        if self.real.is_empty() {
            Ok(Vec::new())
        } else {
            plait_control::real::choice::parse(&self.real.join(","))
        }
    }
}

impl Choice {
    fn apply(&self, stored: &mut Stored) -> Res<()> {
        let absolute = |path: &Path| std::path::absolute(path).map_err(|e| Fail::file("use", path, &e));
        if let Some(address) = &self.address {
            let is_remote = address.starts_with("s3:");
            if !is_remote && address.split('/').next().is_some_and(|first| first.contains(':')) {
                return Err(Fail::usage(
                    format!("'{address}' is no repository"),
                    "it must be a directory, or S3",
                )
                .next("for example: --repo /mnt/backups, or --repo s3:https://HOST/BUCKET"));
            }
            let local = || absolute(Path::new(address)).map(|path| path.display().to_string());
            stored.address = Some(if is_remote { address.clone() } else { local()? });
        }
        if stored.address.as_ref().is_some_and(|address| address.starts_with("s3:")) {
            stored
                .credentials
                .extend(CREDENTIALS.iter().filter_map(|it| Some((it.to_string(), std::env::var(it).ok()?))));
        }
        if let Some(file) = &self.key_file {
            File::open(file).map_err(|e| {
                Fail::usage(format!("can't read the key in {}", file.display()), e.to_string())
                    .next("check --key-file")
            })?;
            stored.key_file = Some(absolute(file)?);
        }
        Ok(())
    }
}

fn stored(dir: &Path) -> Res<Stored> {
    let path = dir.join("repository.json");
    match std::fs::read_to_string(&path) {
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(Stored::default()),
        text => serde_json::from_str(&text.map_err(|e| Fail::file("read", &path, &e))?).map_err(|e| {
            Fail::usage(format!("{} can't be used", path.display()), e.to_string())
                .next("remove it, and name the repository again with --repo; no backup is lost")
        }),
    }
}

impl Stored {
    fn whereabouts(&self, dir: &Path) -> (String, PathBuf) {
        let address = self.address.clone().unwrap_or_else(|| dir.join("repository").display().to_string());
        (address, self.key_file.clone().unwrap_or_else(|| dir.join("key")))
    }
}

/// The address and the key file of a cluster's repository, if it has one.
pub fn whereabouts(place: &Place) -> Option<(String, PathBuf)> {
    let dir = backups::dir(place);
    stored(&dir).ok().map(|stored| stored.whereabouts(&dir)).filter(|(_, key)| key.exists())
}

/// Refuses a restic that is too old. One that is missing fails when it is run.
fn check_restic() -> Res<()> {
    static IS_CHECKED: AtomicBool = AtomicBool::new(false);
    if IS_CHECKED.load(Ordering::Relaxed) {
        return Ok(());
    }
    if let Some(old) = Version::ask("restic".as_ref(), &["version"], "restic ").filter(|it| *it < RESTIC_MIN)
    {
        return Err(Fail::unfit(
            "restic is too old",
            format!("it is version {old}, and backups need {RESTIC_MIN} or later"),
        )
        .next("put a newer one first in PATH: https://restic.net"));
    }
    IS_CHECKED.store(true, Ordering::Relaxed);
    Ok(())
}

/// The scratch directory in which a backup is written.
fn staging(place: &Place) -> PathBuf {
    backups::dir(place).join("work")
}

/// A restored cluster gets its place by a rename. So it is made on the disk of the clusters, even if `.backups` is on another.
fn scratch(place: &Place) -> Place {
    let device = |dir: &Path| dir.metadata().map(|found| found.dev()).ok();
    let home = match device(&backups::dir(place)) {
        Some(own) if Some(own) != device(&place.home) => {
            place.home.join(".restores").join(&place.name).join("work")
        }
        _ => staging(place),
    };
    Place { home, name: "scratch".to_owned() }
}

/// Removes the scratch directory of a cluster's backups, and ends the cluster in it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Clear;

impl operation::Stored for Clear {
    const NAME: &str = "scratch";
    const OUTLIVES_CLUSTER: bool = true;
}

impl Undo for Clear {
    async fn undo(self, ctx: &Context) -> Res<String> {
        let scratch = scratch(&ctx.place);
        if scratch.run().exists() {
            down::down(&ctx.at(scratch.clone()).silent(), true).await?;
        }
        home::remove_tree(&staging(&ctx.place))?;
        home::remove_tree(&scratch.home).map(|()| String::new())
    }
}

impl Repository {
    pub fn open(ctx: &Context, choice: &Choice) -> Res<Repository> {
        let dir = backups::dir(&ctx.place);
        home::make_dir(&dir)?;
        let mut stored = stored(&dir)?;
        choice.apply(&mut stored)?;

        let (address, key) = stored.whereabouts(&dir);
        let work = staging(&ctx.place);
        if [Path::new(&address), &key].iter().any(|path| path.starts_with(&work)) {
            return Err(Fail::usage(
                format!("nothing can be kept in {}", work.display()),
                "each backup empties it",
            )
            .next("name another place for --repo and --key-file"));
        }
        Ok(Repository { ctx: ctx.clone(), dir, stored })
    }

    /// The address, and the file with the key.
    pub fn whereabouts(&self) -> (String, PathBuf) {
        self.stored.whereabouts(&self.dir)
    }

    /// The cluster that is being made from a backup.
    pub(crate) fn scratch(&self) -> Place {
        scratch(&self.ctx.place)
    }

    pub(crate) fn staging(&self) -> PathBuf {
        staging(&self.ctx.place)
    }

    /// Does some steps of an operation with the scratch directory `work`, which is empty before and afterwards.
    pub(crate) async fn with_scratch<T>(
        &self,
        run: &Run<'_>,
        work: PathBuf,
        steps: impl AsyncFnOnce(PathBuf) -> Res<T>,
    ) -> Res<T> {
        [self.staging(), self.scratch().home].iter().try_for_each(|dir| claim::check_scratch(dir))?;
        run.on_failure(&Clear)?;
        Clear.undo(&self.ctx).await?;
        claim::make_scratch(&work)?;

        let done = steps(work).await?;
        Clear.undo(&self.ctx).await.map(|_| done)
    }

    async fn once(&self, words: &[&str], dir: &Path, each: &mut dyn FnMut(String)) -> Res<Ended> {
        let ((address, key), mut command) = (self.whereabouts(), Command::new("restic"));
        // The user's own variables describe another repository.
        for name in std::env::vars_os()
            .map(|(name, _)| name)
            .filter(|name| name.as_encoded_bytes().starts_with(b"RESTIC_"))
        {
            command.env_remove(name);
        }
        command
            .env("RESTIC_REPOSITORY", &address)
            .env("RESTIC_PASSWORD_FILE", key)
            .envs(&self.stored.credentials);
        if words[0] == "backup" {
            // A low priority does not count against the processes of another session, so this leaves a processor to them.
            command.env("GOMAXPROCS", (plait_control::size::cores() - 1).max(1).to_string());
            if !address.starts_with("s3:") {
                command.env("RESTIC_PACK_SIZE", LOCAL_PACK_MIB);
            }
        }
        command
            .env("RESTIC_CACHE_DIR", self.dir.join("cache"))
            .args(words)
            .current_dir(dir)
            .stdin(operation::input(&self.ctx.place)?);
        let mut series: Option<(Instant, Instant)> = None;
        let mut refused_attributes = 0;
        let mut is_hopeless = |line: &str| {
            refused_attributes += usize::from(complaint::is_refused_attribute(line));
            let first = series
                .filter(|(_, last)| last.elapsed() < FAILING_MAX)
                .map_or(Instant::now(), |(first, _)| first);
            line.contains("retrying after") && {
                series = Some((first, Instant::now()));
                first.elapsed() > FAILING_MAX || line.contains("no space left")
            }
        };
        let ended = program::run(&mut command, self.ctx.patience(RUN_MAX), each, &mut is_hopeless).await;
        let ended = ended.map_err(|e| {
            Fail::unfit("can't run restic, which stores the backups", e.to_string())
                .next(distribution::advice("restic"))
        })?;

        // A restore takes owners and times from the backup's listing, so the disk need not keep them.
        let is_whole = ended.said.ends_with(&format!("There were {refused_attributes} errors"));
        Ok(if is_whole { Ended { code: Some(0), ..ended } } else { ended })
    }

    /// Runs restic in `dir`. `what` says what its failure means.
    pub(crate) async fn restic(
        &self,
        what: &str,
        words: &[&str],
        dir: &Path,
        each: &mut dyn FnMut(String),
    ) -> Res<()> {
        check_restic()?;
        let began = Instant::now();
        for attempt in 0.. {
            let ended = self.once(words, dir, each).await?;
            if ended.code == Some(0) {
                break;
            } else if complaint::cause(&ended) != Cause::Locked
                || began.elapsed() > self.ctx.patience(LOCKED_MAX)
            {
                return Err(self.explain(what, &ended));
            } else if attempt > 0 {
                if attempt == 1 {
                    self.ctx.note("waiting for another restic, which has locked the repository");
                }
                tokio::time::sleep(LOCKED_EVERY).await;
            }
            // This removes only the locks of processes that have ended.
            self.once(&["unlock"], dir, &mut drop).await?;
        }
        Ok(())
    }

    fn explain(&self, what: &str, ended: &Ended) -> Fail {
        let (address, key) = self.whereabouts();
        // restic 0.14 may crash at a full disk, and then does not name the cause.
        let disk = home::file_system(&Path::new(&address).join("data"));
        let is_full = disk.is_ok_and(|(_, free_bytes)| free_bytes < FREE_BYTES_MIN);
        let cause =
            if is_full && ended.said.contains("panic") { Cause::DiskFull } else { complaint::cause(ended) };
        let (code, next) = match cause {
            Cause::Locked => {
                (Code::TimedOut, "try again when the other restic has ended; no backup is harmed".into())
            }
            Cause::WrongKey => (
                Code::Usage,
                format!("{} is not the key of {address}; name the right one: --key-file FILE", key.display()),
            ),
            Cause::DiskFull => (Code::Unfit, "free some space, and try again; no backup is harmed".into()),
            Cause::Outage => (Code::Unfit, format!("try again when {address} answers; no backup is harmed")),
            Cause::Forbidden => {
                (Code::Unfit, format!("check the permissions and the credentials for {address}"))
            }
            Cause::NoRepository => {
                (Code::WrongState, format!("check the address {address}, and its credentials"))
            }
            Cause::Damage => (
                Code::Invalid,
                "the repository may be damaged: try another backup, and see docs/guides/backups.md".into(),
            ),
            Cause::Unknown => {
                (Code::Invalid, "try again; `restic check` tells whether the repository is sound".into())
            }
        };
        Fail::new(code, what, format!("restic: {}", complaint::plain(&ended.said))).next(next)
    }

    /// Makes the repository and its key if there are none, and uses them from now on. Returns true if it has made a key.
    pub(crate) async fn prepare(&self) -> Res<bool> {
        let ((address, key), file) = (self.whereabouts(), self.dir.join("repository.json"));
        let is_local = !address.starts_with("s3:");
        let is_known = file.exists() && stored(&self.dir)? == self.stored;
        if is_known && key.exists() && (self.stored.address.is_some() || Path::new(&address).exists()) {
            return Ok(false);
        }
        let (has_no_key, has_repository) =
            (!key.exists(), is_local && Path::new(&address).join("config").exists());
        if is_local && !has_repository {
            claim::check_new_repository(Path::new(&address))?;
        }
        if has_no_key && (has_repository || is_known) {
            return Err(Fail::state(
                format!("the key of {address} is missing"),
                format!("{} does not exist", key.display()),
            )
            .next("put it back, or name it: --key-file FILE"));
        } else if has_no_key {
            home::replace(&key, &format!("{}{}\n", home::secret()?, home::secret()?))?;
        }
        if has_repository
            || self.restic("", &["init"], &self.dir, &mut drop).await.map(|()| false).or_else(|fail| {
                let exists = fail.why.contains("already");
                if exists {
                    Ok(true)
                } else {
                    Err(Fail { what: "the repository was not made".into(), ..fail })
                }
            })?
        {
            self.list().await?;
        }
        home::replace(&file, &serde_json::to_string(&self.stored).expect("it is JSON")).map(|()| has_no_key)
    }

    /// The tags that all backups of the cluster have.
    pub(crate) fn tags(&self) -> [String; 2] {
        ["plait".to_owned(), format!("name={}", self.ctx.place.name)]
    }

    /// The backups of the cluster, oldest first.
    pub async fn list(&self) -> Res<Vec<Backup>> {
        let (address, key) = self.whereabouts();
        if self.stored == Stored::default() && !Path::new(&address).exists() {
            return Ok(Vec::new());
        } else if !key.exists() {
            return Err(Fail::usage(
                format!("{address} needs its key"),
                format!("{} does not exist", key.display()),
            )
            .next("name it: --key-file FILE"));
        }
        let (mut text, words) = (String::new(), ["snapshots", "--json", "--no-lock"]);
        self.restic("the backups can't be listed", &words, &self.dir, &mut |line| text += &line).await?;
        let snapshots: Option<Vec<Value>> =
            serde_json::from_str(&text).map_err(|e| Fail::bug("restic did not list the backups", e))?;
        let backup = |snapshot: &Value| {
            // restic before 0.12 keeps a list with commas as one tag.
            let tags: Vec<&str> = snapshot["tags"]
                .as_array()?
                .iter()
                .filter_map(Value::as_str)
                .flat_map(|it| it.split(','))
                .collect();
            self.tags().iter().all(|own| tags.contains(&own.as_str())).then_some(())?;
            let tag = |name: &str| tags.iter().find_map(|tag| tag.strip_prefix(name)?.parse().ok());
            let real: Vec<String> =
                tags.iter().filter_map(|tag| tag.strip_prefix("real=")).map(str::to_owned).collect();
            Some(Backup {
                id: snapshot["short_id"].as_str()?.to_owned(),
                taken_us: tag("taken=")?,
                position: tag("position=")?,
                is_one_instant: real.is_empty(),
                real,
            })
        };
        let mut all: Vec<Backup> = snapshots.iter().flatten().filter_map(backup).collect();
        all.sort_by_key(|backup| backup.taken_us);
        Ok(all)
    }

    /// `which` is `latest`, or the beginning of an id.
    pub(crate) async fn find(&self, which: &str) -> Res<Backup> {
        let mut all = self.list().await?;
        let (name, is_empty) = (&self.ctx.place.name, all.is_empty());
        all.retain(|backup| which == "latest" || !which.is_empty() && backup.id.starts_with(which));
        let (why, next) = match all.pop() {
            Some(found) if all.is_empty() || which == "latest" => return Ok(found),
            Some(_) => ("several ids begin like that".to_owned(), "backup ls"),
            None if is_empty => {
                (format!("{} has none of the cluster '{name}'", self.whereabouts().0), "backup create")
            }
            None => ("no id begins like that".to_owned(), "backup ls"),
        };
        Err(Fail::state(format!("there is no backup '{which}'"), why).next(self.ctx.command(next)))
    }
}
