//! The commands for testing one's own application: `plait sweep`, `aim` and `run`.

use super::aim::AimArgs;
use super::run::RunArgs;
use super::sweep::SweepArgs;
use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_control::ops::owner;
use std::process::ExitCode;

#[derive(Debug, clap::Subcommand)]
pub enum OwnTestsVerb {
    /// Fail each request of your application in turn, or race two of its operations
    Sweep(Box<SweepArgs>),
    /// Inject a fault into one request at the proxy: plait aim answer-lost COMMIT
    Aim(AimArgs),
    /// Run a command on a private cluster, and leave nothing behind: plait run -- pytest
    Run(RunArgs),
    /// Wait for the end of a cluster's owner, and end the cluster
    #[command(hide = true)]
    Reap,
    /// `plait up` in the image, which also takes the variables and options of MariaDB's image
    #[command(hide = true, disable_help_flag = true)]
    ContainerStart {
        #[arg(last = true)]
        words: Vec<String>,
    },
}

impl OwnTestsVerb {
    /// True for `plait run` and `plait aim list`, whose command gets the terminal and the user's own umask.
    pub(crate) fn is_run(&self) -> bool {
        matches!(self, OwnTestsVerb::Run(_)) || matches!(self, OwnTestsVerb::Aim(args) if args.is_list())
    }
}

pub async fn run(ctx: &Ctx, verb: OwnTestsVerb) -> Res<ExitCode> {
    match verb {
        OwnTestsVerb::Sweep(args) => super::sweep::run(ctx, *args).await,
        OwnTestsVerb::Aim(args) => super::aim::run(ctx, args).await.map(|()| ExitCode::SUCCESS),
        OwnTestsVerb::Run(args) => super::run::run(ctx, args).await,
        OwnTestsVerb::ContainerStart { words } => Box::pin(super::up::image::run(words)).await,
        OwnTestsVerb::Reap => owner::watch(&ctx.control()).await.map(|()| ExitCode::SUCCESS),
    }
}
