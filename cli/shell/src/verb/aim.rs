//! `plait aim` makes one request fail, and `plait aim fired` asserts that it did.

use crate::cli::Ctx;
use plait_control::aim::{Aim, Failure, Service};
use plait_control::fail::Res;
use plait_control::ops::aim;
use serde_json::json;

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
    /// Makes no fault; ends with 0 if the newest aimed fault, or the named one, has fired, and otherwise with 1
    Fired,
}

#[derive(Debug, clap::Args)]
pub struct AimArgs {
    what: What,
    /// Words of the request, as in 'INSERT INTO orders' [default: any request]; after `fired`, a fault such as f1
    text: Option<String>,
    /// Which of these requests fails
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    nth: u32,
    /// Aim at a command of the cache, and not at SQL; this closes the cache's open connections
    #[arg(long)]
    cache: bool,
}

async fn fired(ctx: &Ctx, id: Option<&str>) -> Res<()> {
    let aim::Hit { id, request } = aim::hit(&ctx.control(), id).await?;
    let document = json!({ "faults": [id], "request": request });
    ctx.say.result("aim-fired", document, || {
        format!("{} {id} has fired at this request: {request}", ctx.say.tick())
    });
    Ok(())
}

pub(super) async fn run(ctx: &Ctx, AimArgs { what, text, nth, cache }: AimArgs) -> Res<()> {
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
        What::Fired => return fired(ctx, text.as_deref()).await,
    };
    let service = if cache { Service::Cache } else { Service::Sql };
    let done =
        aim::make(&ctx.control(), Aim { failure, service, matching: text.unwrap_or_default(), nth }).await?;

    let (assert, undo) = (ctx.command("aim fired"), ctx.command(&format!("heal {}", done.faults.concat())));
    super::change::shown(ctx, "aim", &done, format!(" See whether it has fired: {assert}. Undo it: {undo}"));
    Ok(())
}
