//! `plait environment` and `plait deploy` run a project's branches, and move code and data between them.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::text::{self, quoted};
use plait_project::deploy::{self, Deployed, Options, RolledBack};
use plait_project::environment::{Environment, Project, View};
use plait_project::{moves, rules};
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, clap::Args)]
struct Which {
    /// A directory of the project's Git repository
    #[arg(long, global = true, value_name = "DIR", default_value = ".", env = "PLAIT_PROJECT")]
    project: PathBuf,
    /// A new environment takes the first free block of 100 ports from here on
    #[arg(long, global = true, value_name = "PORT", env = "PLAIT_PORT_BASE")]
    port_base: Option<u16>,
}

#[derive(Debug, clap::Args)]
pub struct EnvironmentArgs {
    #[command(flatten)]
    which: Which,
    #[command(subcommand)]
    verb: EnvironmentVerb,
}

#[derive(Debug, clap::Subcommand)]
enum EnvironmentVerb {
    /// List the environments, and the rules of the four tiers
    #[command(alias = "list")]
    Ls,
    /// Start environments; the first start deploys the branch
    Up {
        /// Branches [default: the one that is checked out]
        environments: Vec<String>,
        #[command(flatten)]
        real: crate::cli::RealArgs,
    },
    /// Stop environments
    Down {
        /// Branches [default: the one that is checked out]
        environments: Vec<String>,
        /// Remove their data too; branches and backups stay
        #[arg(long)]
        wipe: bool,
    },
    /// Make a branch of Integration, and its environment with a copy of the data
    Branch {
        branch: String,
        #[arg(long, value_name = "BRANCH", default_value = rules::INTEGRATION.branch)]
        from: String,
    },
    /// Deploy a branch's code to the next environment, and move that one's branch
    Promote {
        /// [default: the branch that is checked out]
        from: Option<String>,
        /// [default: the next one]
        #[arg(long, value_name = "BRANCH")]
        to: Option<String>,
        /// Confirm a changed service
        #[arg(long)]
        confirm_services: bool,
        /// Promote a commit although its deploy has failed
        #[arg(long)]
        allow_failed: bool,
    },
    /// Copy Production's data to Staging, through a backup; Staging's present data is kept aside
    Sync {
        /// [default: production]
        #[arg(long, value_name = "BRANCH")]
        from: Option<String>,
        /// [default: staging]
        #[arg(long, value_name = "BRANCH")]
        to: Option<String>,
    },
}

#[derive(Debug, clap::Args)]
pub struct DeployArgs {
    /// A branch [default: the one that is checked out]
    environment: Option<String>,
    /// Return to the code before the last deploy
    #[arg(long, conflicts_with_all = ["confirm_services", "backup"])]
    rollback: bool,
    /// Confirm a changed service
    #[arg(long)]
    confirm_services: bool,
    /// Make a backup first, as Staging and Production always do
    #[arg(long)]
    backup: bool,
    #[command(flatten)]
    which: Which,
}

impl Which {
    fn open(&self, ctx: &Ctx) -> Res<Project> {
        let mut project = Project::open(&ctx.control(), &self.project)?;
        project.port_base = self.port_base;
        Ok(project)
    }
}

/// The environments with these names, or that of the branch that is checked out.
fn named<'a>(project: &'a Project, names: &[String]) -> Res<Vec<Environment<'a>>> {
    match names {
        [] => Ok(vec![project.environment(None)?]),
        _ => names.iter().map(|name| project.environment(Some(name))).collect(),
    }
}

pub async fn run(ctx: &Ctx, args: EnvironmentArgs) -> Res<()> {
    let mut project = args.which.open(ctx)?;
    if let EnvironmentVerb::Up { real, .. } = &args.verb {
        project.real = real.settings();
    }
    let project = &project;
    match args.verb {
        EnvironmentVerb::Ls => {
            let views = project.views().await;
            views.iter().flat_map(|view| &view.damage).for_each(|fail| ctx.say.note(&fail.to_string()));
            let document = json!({ "project": project.name, "environments": views });
            ctx.say.result("environment-ls", document, || format!("{}\n{}", table(&views), tiers()));
        }
        EnvironmentVerb::Up { environments, .. } => {
            let mut views = Vec::new();
            for environment in named(project, &environments)? {
                environment.up().await?;
                views.push(environment.view().await);
            }
            ctx.say.result("environment-up", json!({ "environments": views }), || {
                let (first, console) = (&views[0].cluster, views[0].console.as_deref().unwrap_or("-"));
                format!(
                    "{}\n  console  {console}\n  next     plait deploy    plait status --name {first}",
                    table(&views)
                )
            });
        }
        EnvironmentVerb::Down { environments, wipe } => {
            let mut names = Vec::new();
            for environment in named(project, &environments)? {
                environment.down(wipe).await?;
                names.push(environment.name);
            }
            ctx.say.result("environment-down", json!({ "environments": names, "wiped": wipe }), || {
                let data = if wipe {
                    "Its data is gone; its branch and its backups stay."
                } else {
                    "Its data stays."
                };
                names.iter().map(|name| format!("{name} is down. {data}\n")).collect()
            });
        }
        EnvironmentVerb::Branch { branch, from } => {
            let done = moves::branch(project, &branch, &from).await?;
            let next = || format!("  next     git switch {}, commit, then plait deploy", quoted(&branch));
            ctx.say.result("environment-branch", json!(done), || deployed(&done) + &next());
        }
        EnvironmentVerb::Promote { from, to, confirm_services, allow_failed } => {
            let options =
                Options { confirms_services: confirm_services, backs_up: false, allows_failed: allow_failed };
            let done = moves::promote(project, from.as_deref(), to.as_deref(), &options).await?;
            ctx.say.result("environment-promote", json!(done), || {
                let (to, commit) = (done.to, &done.commit);
                let moved =
                    || format!("The branch {to} is at {commit:.7}. To run it: plait environment up {to}");
                done.deployed.as_ref().map_or_else(moved, deployed)
            });
        }
        EnvironmentVerb::Sync { from, to } => {
            let done = moves::sync(project, from.as_deref(), to.as_deref()).await?;
            ctx.say.result("environment-sync", json!(done), || {
                let aside = done.aside.as_ref().map(|dir| format!("  replaced {}", dir.display()));
                let (name, id) = (&done.deployed.environment, &done.backup);
                format!(
                    "{name} has the data of the backup {id}.\n{}{}",
                    deployed(&done.deployed),
                    aside.unwrap_or_default()
                )
            });
        }
    }
    Ok(())
}

pub async fn deploy(ctx: &Ctx, args: DeployArgs) -> Res<()> {
    let project = args.which.open(ctx)?;
    let environment = project.environment(args.environment.as_deref())?;
    if args.rollback {
        let done = deploy::roll_back(&environment).await?;
        ctx.say.result("deploy-rollback", json!(done), || rolled_back(&done));
    } else {
        let options =
            Options { confirms_services: args.confirm_services, backs_up: args.backup, ..Options::default() };
        let done = deploy::branch(&environment, &options).await?;
        ctx.say.result("deploy", json!(done), || deployed(&done));
    }
    Ok(())
}

fn deployed(done: &Deployed) -> String {
    let span = |seconds: f64| text::span(Duration::from_secs_f64(seconds));
    let held = done.held_s.map(|held| format!("; requests were held for {}", span(held))).unwrap_or_default();
    let backup = done
        .backup
        .as_ref()
        .map(|id| format!("  backup   {id}, from before the deploy\n"))
        .unwrap_or_default();
    let Deployed { environment, commit, url, cluster, .. } = done;
    format!(
        "{environment} serves {commit:.7}.  ({}{held})\n\n  site     {url}\n  cluster  {cluster}\n{backup}",
        span(done.took_s)
    )
}

fn rolled_back(done: &RolledBack) -> String {
    let code = if done.has_switched {
        " again"
    } else {
        ", as before: the last deploy did not get as far as replacing that code"
    };
    let data = match &done.restore {
        Some(restore) => format!(
            "To return to the data from before that deploy, and set aside all that was written since:\n  {restore}"
        ),
        None => "There is no backup from before that deploy; --backup makes one.".to_owned(),
    };
    format!(
        "{} serves {:.7}{code}. Its data and its branch are unchanged.\n{data}",
        done.environment, done.commit
    )
}

fn table(views: &[View]) -> String {
    let row = |view: &View| {
        let mut release = view.commit.as_ref().map_or("-".to_owned(), |commit| format!("{commit:.7}"));
        match (&view.unfinished, &view.tip) {
            (Some(commit), _) => release += &format!(", {commit:.7} is unfinished"),
            (None, Some(tip)) if view.commit.as_ref().is_some_and(|commit| commit != tip) => {
                release += &format!(", branch at {tip:.7}")
            }
            _ => {}
        }
        vec![
            view.name.clone(),
            format!("{}{}", view.state, if view.failed { ", deploy FAILED" } else { "" }),
            release,
            view.cluster.clone(),
            view.url.clone().unwrap_or("-".into()),
        ]
    };
    let head = ["environment", "state", "release", "cluster", "site"].map(String::from).to_vec();
    say::table(&std::iter::once(head).chain(views.iter().map(row)).collect::<Vec<_>>())
}

fn tiers() -> String {
    let settings = rules::TIERS.map(rules::Tier::settings);
    let row = |name: &str, cells: [String; 4]| [name.to_owned()].into_iter().chain(cells).collect::<Vec<_>>();
    let rows = settings[0]
        .iter()
        .enumerate()
        .map(|(at, (name, _))| row(name, settings.each_ref().map(|tier| tier[at].1.clone())));
    say::table(
        &std::iter::once(row("", rules::TIERS.map(|tier| tier.title.to_owned())))
            .chain(rows)
            .collect::<Vec<_>>(),
    )
}
