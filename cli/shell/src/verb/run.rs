//! `plait run` gives one command a private cluster.

pub(super) mod signals;

use super::up::seed::Seed;
use crate::cli::{Ctx, INIT_IDS, RealArgs};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::{env, owner, up};
use plait_control::ports::ANY_BASE;
use plait_control::process::mark::{HELPER, Mark};
use plait_control::programs::sibling;
use rustix::fs::Mode;
use rustix::process::umask;
use signals::Ignored;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode, ExitStatus};

/// The exit codes of `env` and of a shell, for a command that is missing, and for one that can't be run.
const NOT_FOUND: u8 = 127;
const NOT_RUNNABLE: u8 = 126;

#[derive(Debug, clap::Args)]
pub struct RunArgs {
    /// Factor for all ticks and leases, for a busy machine
    #[arg(long, value_name = "N")]
    timing_scale: Option<u32>,
    /// Set a key of the nodes' configuration, as in limits.lease=500ms
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Load the .sql and .sql.gz files of this directory first, sorted by name
    #[arg(long, value_name = "DIR")]
    init_dir: Option<PathBuf>,
    /// The ids that those files generate: 1, 4, 7 as later, or 1, 2, 3 as on a single server [default: strided]
    #[arg(long, value_name = "IDS", value_parser = INIT_IDS, env = "PLAIT_INIT_IDS")]
    init_ids: Option<String>,
    #[command(flatten)]
    real: RealArgs,
    /// The command. It gets the variables of `plait env`, and `plait` means the private cluster in it
    #[arg(required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

/// The command with the cluster's variables.
pub(super) fn command(ctx: &Context, words: &[OsString], port_base: u16) -> Res<Command> {
    let (place, plait) = (&ctx.place, sibling("plait")?);
    let inherited = std::env::var_os("PATH").unwrap_or_default();
    let path = std::env::join_paths(std::env::split_paths(&inherited).chain(plait.parent().map(Into::into)));

    let mut command = Command::new(&words[0]);
    command
        .args(&words[1..])
        .envs(env::variables(ctx)?)
        .env("PATH", path.unwrap_or(inherited))
        .env("PLAIT", plait);
    command
        .env("PLAIT_HOME", &place.home)
        .env("PLAIT_NAME", &place.name)
        .env("PLAIT_PORT_BASE", port_base.to_string());
    Mark::of_run(&place.home).give(&mut command, HELPER);
    Ok(command)
}

async fn serve(cli: &Ctx, ctx: &Context, args: RunArgs, users_umask: Mode) -> Res<io::Result<ExitStatus>> {
    let ignored = Ignored::now();
    let set = [args.set, args.real.settings()].concat();
    let options = up::Options {
        port_base: Some(ANY_BASE),
        timing_scale: args.timing_scale,
        set,
        ..up::Options::default()
    };

    let mut seed = Seed { dir: args.init_dir, ..Seed::default() };
    seed.birth.has_consecutive_ids = args.init_ids.as_deref() == Some("consecutive");
    Box::pin(seed.plant(&cli.at(ctx.place.clone()), &options)).await?;

    let up = up::up(ctx, &options, None).await?;
    up.out.map_or(Ok(()), Err)?;

    let command = command(ctx, &args.command, up.cluster.base)?;
    let own_umask = umask(users_umask);
    let started = signals::start(command, ignored);
    umask(own_umask);

    Ok(async { started?.await }.await)
}

/// Gives `work` the place for a cluster, which is removed afterwards, also if this process is killed.
pub(super) async fn on_private_cluster<T>(ctx: &Ctx, work: impl AsyncFnOnce(&Context) -> Res<T>) -> Res<T> {
    let mut private = Context::new(owner::private_place()?, None);
    private.timeout = ctx.timeout;
    private.undoer = ctx.control().undoer;
    owner::in_private_place(&private, work).await
}

pub(super) async fn run(ctx: &Ctx, args: RunArgs) -> Res<ExitCode> {
    let users_umask = umask(Mode::RWXG | Mode::RWXO);
    let what = format!("can't run {}", args.command[0].display());

    match on_private_cluster(ctx, async |private| serve(ctx, private, args, users_umask).await).await? {
        Ok(status) => {
            status.signal().into_iter().for_each(signals::share_end);
            // A shell reports a signal in the same way.
            Ok(
                ExitCode::from(
                    status.code().or(status.signal().map(|signal| 128 + signal)).unwrap_or(1) as u8
                ),
            )
        }
        Err(e) => {
            ctx.say.failed(
                &Fail::usage(what, e.to_string()).next("for a line of the shell: plait run -- sh -c 'LINE'"),
            );
            Ok(ExitCode::from(if e.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_RUNNABLE }))
        }
    }
}
