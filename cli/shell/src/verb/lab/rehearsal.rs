//! `plait lab run` runs an assignment's program once, without faults, and shows what it has stored.
//!
//! The program has the terminal and no time limit, so a debugger or a shell works too.

use super::assignment::{Program, WAIT_LIMIT, prepare, rules, solution, timing_scale};
use crate::cli::Ctx;
use crate::say;
use crate::verb::run::signals::{self, Ignored};
use crate::verb::run::{command, on_private_cluster};
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_labs::assignment::{self, Assignment};
use plait_sweep::{Inspection, inspect};
use serde_json::json;
use std::io;
use std::path::Path;
use std::process::{ExitCode, ExitStatus, Stdio};
use std::time::{Duration, Instant};

const ORDER: &str = "order-1";
const LOOK_EVERY: Duration = Duration::from_millis(100);

async fn rehearse(
    private: &Context,
    assignment: &Assignment,
    line: &str,
    is_json: bool,
) -> Res<(ExitStatus, Inspection)> {
    let ignored = Ignored::now();
    let base = prepare(private, assignment, timing_scale(None)).await?;
    let unfit = |error: io::Error| Fail::unfit("can't run /bin/sh", error.to_string());
    let shell = |line: &str, order: &str| {
        let mut shell = command(private, &["/bin/sh".into(), "-c".into(), line.into()], base)?;
        shell.env("PLAIT_ORDER", order).env("PYTHONUNBUFFERED", "1");
        if is_json {
            shell.stdout(io::stderr());
        }
        Res::Ok(shell)
    };

    // The worker ends with the cluster.
    let mut worker = None;
    if assignment.task.worker {
        worker = Some(shell(&format!("{line} worker"), "")?.stdin(Stdio::null()).spawn().map_err(unfit)?);
    }
    let status = signals::start(shell(line, ORDER)?, ignored).map_err(unfit)?.await.map_err(unfit)?;

    let ended = Instant::now();
    loop {
        let found = inspect(private, &rules(assignment), &assignment.task.orders, ORDER).await?;
        let is_working = worker.as_mut().is_some_and(|it| matches!(it.try_wait(), Ok(None)));
        if found.harm.is_none() || !is_working || !status.success() || ended.elapsed() > WAIT_LIMIT {
            return Ok((status, found));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

pub(super) async fn run(ctx: &Ctx, program: &Program, labs: Option<&Path>) -> Res<ExitCode> {
    let assignment = assignment::named(&program.lab, labs)?;
    let line = solution(&assignment, program)?;
    let (status, Inspection { tables, harm }) = on_private_cluster(ctx, async |private| {
        Box::pin(rehearse(private, &assignment, &line, ctx.say.json)).await
    })
    .await?;

    let harm = if status.success() { harm } else { Some(format!("the program ends with {status}")) };
    let document = json!({ "id": assignment.id, "exit_code": status.code(), "tables": tables, "harm": harm });
    ctx.say.result("lab-run", document, || {
        let shown =
            tables.iter().map(|(name, rows)| format!("{}\n{}\n", ctx.say.strong(name), say::table(rows)));
        let ending = match &harm {
            Some(harm) => format!("{} Without any fault, {harm}.", ctx.say.cross()),
            None => format!("{} The program does its task without a fault.", ctx.say.tick()),
        };
        shown.chain([ending]).collect()
    });
    Ok(if harm.is_none() { ExitCode::SUCCESS } else { ExitCode::from(Code::Invalid as u8) })
}
