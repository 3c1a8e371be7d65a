//! `plait aim` makes one request fail or wait, tells whether it did, and lists the requests to aim at.

use crate::cli::Ctx;
use plait_control::aim::{Aim, Failure, Service};
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::{aim, env};
use plait_control::process::mark::{COMMAND, Mark};
use serde_json::json;
use std::io;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum What {
    /// The server never sees the request, and the connection is closed
    RequestLost,
    /// The server runs the request, and the connection is closed before the answer
    AnswerLost,
    /// The server runs the request and those sent behind it, and the connection is closed before any answer
    PipelineLost,
    /// The server runs the request, and the answer comes after 6 s
    AnswerLate,
    /// The transaction is committed, and the request gets error 1180
    AmbiguousCommit,
    /// The transaction is rolled back, and the request gets error 1180
    AmbiguousRollback,
    /// The request's transaction is rolled back, with error 1213
    Conflict,
    /// The request gets error 1047 or READONLY, and so do all later requests of its connection
    Refused,
    /// The write gets error 1290, and so do all later writes of its connection, which stays open
    ReadOnly,
    /// The statement gets error 1205, and its transaction stays open
    LockTimeout,
    /// The server runs the request and answers, and then its node is killed
    Kill,
    /// The server runs the request, and its node is killed before the client has the answer
    KillBeforeReply,
    /// The request waits at the proxy until `plait aim release`
    Hold,
    /// Makes no fault; lets the held requests go on, or that of the named fault
    Release,
    /// Makes no fault; lists the requests of the command behind --, or else all until standard input ends
    List,
    /// Makes no fault; as `fired`, but waits for up to 60 s (--timeout)
    Wait,
    /// Makes no fault; ends with 0 if the newest aimed fault, or the named one, has fired, and otherwise with 1
    Fired,
}

#[derive(Debug, clap::Args)]
pub struct AimArgs {
    what: What,
    /// Words of the request, as in 'INSERT INTO orders' [default: any request]; after `fired`, `wait` or `release`, a fault such as f1; after `list`, a command
    text: Vec<String>,
    /// Which of these requests fails
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    nth: u32,
    /// Aim at a command of the cache, and not at SQL; this closes the cache's open connections
    #[arg(long)]
    cache: bool,
}

impl AimArgs {
    pub(super) fn is_list(&self) -> bool {
        matches!(self.what, What::List)
    }
}

async fn fired(ctx: &Ctx, id: Option<&str>, patience: Duration) -> Res<()> {
    let aim::Hit { id, request } = aim::hit(&ctx.control(), id, patience).await?;
    let document = json!({ "faults": [id], "request": request });
    ctx.say.result("aim-fired", document, || {
        format!("{} {id} has fired at this request: {request}", ctx.say.tick())
    });
    Ok(())
}

async fn release(ctx: &Ctx, id: Option<&str>) -> Res<()> {
    let faults = aim::release(&ctx.control(), id).await?;
    ctx.say.result("aim-release", json!({ "faults": faults }), || {
        format!("{} released {}", ctx.say.tick(), faults.join(", "))
    });
    Ok(())
}

/// Runs the operation whose requests are listed. Its output goes to standard error.
async fn operate(ctx: &Ctx, words: &[String]) -> Res<()> {
    let Some((program, arguments)) = words.split_first() else {
        crate::say::tell(format_args!("Listening to the proxies. Do the operation, and then press Enter."));
        return io::stdin()
            .read_line(&mut String::new())
            .map(drop)
            .map_err(|e| Fail::unfit("can't read standard input", e.to_string()));
    };

    let mut command = std::process::Command::new(program);
    command.args(arguments).envs(env::variables(&ctx.control())?).stdout(io::stderr());
    command.env("PLAIT_HOME", &ctx.place.home).env("PLAIT_NAME", &ctx.place.name);
    // With this mark, `plait sql` uses the proxy too.
    Mark::of_sweep(&ctx.place.dir()).give(&mut command, COMMAND);
    let status = command.status().map_err(|e| {
        Fail::usage(format!("can't run '{program}'"), e.to_string())
            .next(ctx.command("aim list -- PROGRAM WORDS"))
    })?;

    let failed = || Fail::new(Code::Invalid, "the command has failed", format!("it ended with {status}"));
    status.success().then_some(()).ok_or_else(|| failed().next("make it work without a fault first"))
}

async fn list(ctx: &Ctx, words: &[String]) -> Res<()> {
    let (requests, ()) = aim::list(&ctx.control(), operate(ctx, words)).await?;
    ctx.say.result("aim-list", json!({ "requests": requests }), || {
        let line = |it: &aim::Listed| {
            let options =
                format!("--nth {}{}", it.nth, if it.service == Service::Cache { " --cache" } else { "" });
            format!("{options:<18}{}", it.request)
        };
        match requests.is_empty() {
            true => format!("No request came through the proxies. Connect as `{}` says.", ctx.command("env")),
            false => requests.iter().map(line).collect::<Vec<_>>().join("\n"),
        }
    });
    Ok(())
}

pub(super) async fn run(ctx: &Ctx, AimArgs { what, text: words, nth, cache }: AimArgs) -> Res<()> {
    let text = (!words.is_empty()).then(|| words.join(" "));
    let failure = match what {
        What::RequestLost => Failure::RequestLost,
        What::AnswerLost => Failure::AnswerLost,
        What::PipelineLost => Failure::PipelineLost,
        What::AnswerLate => Failure::AnswerLate,
        What::AmbiguousCommit => Failure::AmbiguousCommit,
        What::AmbiguousRollback => Failure::AmbiguousRollback,
        What::Conflict => Failure::Conflict,
        What::Refused => Failure::Refused,
        What::ReadOnly => Failure::ReadOnly,
        What::LockTimeout => Failure::LockTimeout,
        What::Kill => Failure::Kill,
        What::KillBeforeReply => Failure::KillBeforeReply,
        What::Hold => Failure::Hold,
        What::Release => return release(ctx, text.as_deref()).await,
        What::List => return list(ctx, &words).await,
        What::Wait => return fired(ctx, text.as_deref(), WAIT_MAX).await,
        What::Fired => return fired(ctx, text.as_deref(), Duration::ZERO).await,
    };
    let service = if cache { Service::Cache } else { Service::Sql };
    let done =
        aim::make(&ctx.control(), Aim { failure, service, matching: text.unwrap_or_default(), nth }).await?;

    let (assert, undo) = (ctx.command("aim fired"), ctx.command(&format!("heal {}", done.faults.concat())));
    let next = match failure {
        Failure::Hold => {
            format!(
                " Wait for its request: {}. Let that go on: {}",
                ctx.command("aim wait"),
                ctx.command("aim release")
            )
        }
        _ => format!(" See whether it has fired: {assert}. Undo it: {undo}"),
    };
    super::change::shown(ctx, "aim", &done, next);
    Ok(())
}
