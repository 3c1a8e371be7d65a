//! Runs the commands that break a cluster or mend it, and makes one result and one exit code of their steps.

mod shown;

pub(super) use shown::shown;

use crate::cli::Ctx;
use crate::cli::journal::Journal;
use crate::say;
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::execute::{actions_of, execute};
use plait_control::ops::wait::What;
use plait_control::slot::Slot;
use plait_words::command::{Action, Change, Named, name_of};
use serde_json::json;
use std::process::ExitCode;
use std::time::Instant;

enum Step {
    Act {
        action: Action,
        waits: bool,
    },
    /// Waits until a node serves that an earlier step has started.
    Await(Slot),
}

/// The shell reads `n1>n3` without quotes as `n1`, with the output in a file `n3`.
fn refuse_unquoted_link(change: &Change) -> Res<()> {
    let (Change::Cut { links, .. }
    | Change::Slow { links, .. }
    | Change::Drop { links, .. }
    | Change::Throttle { links, .. }) = change
    else {
        return Ok(());
    };

    let own = plait_system::process::files_at(&[1]).into_iter().find(|(pid, _)| *pid == std::process::id());
    let (_, output) = own.unwrap_or_default();
    let (from, to) = (links.text(), output.file_name().unwrap_or_default().to_string_lossy());
    let is_node = |name: &str| ["n1", "n2", "n3", "leader", "follower", "followers"].contains(&name);
    if from.parse::<Named<Slot>>().is_err() || !to.split(',').all(is_node) {
        return Ok(());
    }

    let why = format!("the shell has read > as a redirection, and has made a file {to}");
    Err(Fail::usage(format!("the link from {from} has no other end"), why)
        .next(format!("use quotes: '{from}>{to}'")))
}

/// A node serves only with a majority. So `start` starts all its nodes before it waits for the first one.
fn steps(change: &Change, actions: Vec<Action>) -> Vec<Step> {
    let waits =
        !matches!(change, Change::Start { no_wait: true, .. } | Change::Restart { no_wait: true, .. });
    let last_start = actions.iter().rposition(|action| matches!(action, Action::Start(_)));

    let (mut steps, mut awaited) = (Vec::new(), Vec::new());
    for (at, action) in actions.into_iter().enumerate() {
        match action {
            Action::Start(node) if waits && !change.is_restart() && Some(at) < last_start => {
                steps.push(Step::Act { action, waits: false });
                awaited.push(Step::Await(node));
            }
            action => steps.push(Step::Act { action, waits }),
        }
    }
    steps.extend(awaited);
    steps
}

async fn run_step(ctx: &Ctx, step: &Step, journal: &Journal) -> Res<ExitCode> {
    let (action, waits) = match step {
        Step::Act { action, waits } => (action, *waits),
        Step::Await(node) => {
            return super::wait::until(ctx, What::Ready, Some(*node)).await.map(|()| ExitCode::SUCCESS);
        }
    };

    let work = async {
        let began = Instant::now();
        let executed = execute(&ctx.control(), action, waits).await?;
        shown::show(ctx, action, executed, waits, began.elapsed()).await?;
        Ok(ExitCode::SUCCESS)
    };
    journal.record(action.words(), work).await
}

pub(crate) async fn run(ctx: &Ctx, change: &Change, journal: &Journal) -> Res<ExitCode> {
    refuse_unquoted_link(change)?;
    let steps = steps(change, actions_of(&ctx.control(), change).await?);
    if let [step] = &steps[..] {
        return run_step(ctx, step, journal).await;
    }

    let (part, mut results, mut code) = (ctx.as_part(), Vec::new(), ExitCode::SUCCESS);
    for step in &steps {
        // A node that did not start is not waited for, and a restart takes no other one down.
        let stops_for_restart =
            change.is_restart() && matches!(step, Step::Act { action, .. } if action.is_stop());
        if code != ExitCode::SUCCESS && (stops_for_restart || matches!(step, Step::Await(_))) {
            break;
        }

        match run_step(&part, step, journal).await {
            Ok(_) => results.push(say::last_result()),
            // It was down already.
            Err(fail) if stops_for_restart && fail.code == Code::WrongState => {}
            Err(fail) => {
                part.say.failed(&fail);
                results.push(fail.json());
                code = ExitCode::from(fail.code as u8);
            }
        }
    }

    let name = if change.is_restart() {
        Some("start")
    } else {
        journal.typed.first().and_then(|word| name_of(word))
    };
    ctx.say.result(name.unwrap_or_default(), json!({ "results": results }), String::new);
    Ok(code)
}
