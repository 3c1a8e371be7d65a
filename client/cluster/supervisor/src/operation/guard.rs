//! Undoes an operation whose command was killed.
//!
//! The guard is a process in a session of its own, whose standard input is the operation's lock. It waits for the end of
//! the command, and then carries out the journal's undos. The supervisor can't do this, because a restore ends it.
//! If the guard is killed too, the next operation carries them out.

use super::journal::{self, Journal, Running};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::home::{Lock, Place};
use crate::process::{self, Process};
use crate::{programs, tail};
use rustix::process::{Pid, Signal, getpgid, kill_process_group};
use std::process::{Child, Command};
use std::time::Duration;

/// Longest wait for a killed program to end.
const END_MAX: Duration = Duration::from_secs(5);

/// Starts the guard. `None` in a program that uses these crates and has no `plait` beside it.
pub(super) fn start(place: &Place, lock: &Lock) -> Res<Option<Child>> {
    let Ok(plait) = programs::sibling("plait") else { return Ok(None) };
    let path = journal::file(place, "log");
    let log = || tail::open_log(&path).map_err(|e| Fail::file("write", &path, &e));
    let mut command = Command::new(&plait);
    command.args(["undo-operation", "--guard", "--name", &place.name, "--data-dir"]).arg(&place.home);
    command.stdin(lock.share()?).stdout(log()?).stderr(log()?).current_dir("/");
    process::in_new_session(&mut command);
    command
        .spawn()
        .map(Some)
        .map_err(|e| Fail::unfit(format!("can't start {}", plait.display()), e.to_string()))
}

/// The work of the guard.
pub async fn watch(ctx: &Context) -> Res<()> {
    let Some(running) = Journal::of(&ctx.place)?.running else { return Ok(()) };
    running.process.ended().await;
    end_programs(&ctx.place).await;
    match Journal::of(&ctx.place)?.running.filter(|left| left.process == running.process) {
        Some(left) => undo_left(ctx, left).await,
        None => Ok(()),
    }
}

/// Kills the programs that the command has left, such as a hook. They are the others whose input is the lock.
async fn end_programs(place: &Place) {
    let Ok(lock) = journal::file(place, "lock").canonicalize() else { return };
    let holders = plait_system::process::files_at(&[0]).into_iter().filter(|(_, input)| *input == lock);
    let pids = holders.map(|(pid, _)| pid);
    let left: Vec<Process> = pids.filter(|pid| *pid != std::process::id()).filter_map(Process::now).collect();
    for process in &left {
        let leader = Pid::from_raw(process.pid as i32).filter(|pid| getpgid(Some(*pid)) == Ok(*pid));
        // The group may have ended already.
        let _ = leader.map(|leader| kill_process_group(leader, Signal::KILL));
        process.signal(Signal::KILL);
    }
    for process in &left {
        // One that waits in the kernel for a frozen node must not delay the undos.
        let _ = tokio::time::timeout(END_MAX, process.ended()).await;
    }
}

/// Carries out the undos of an operation whose command has ended. The caller has the lock. An undo that fails is
/// reported and dropped: otherwise it would keep out the operation that repairs the cluster.
pub(super) async fn undo_left(ctx: &Context, mut left: Running) -> Res<()> {
    let mut not_undone = None;
    while let Some(entry) = left.undos.pop() {
        match ctx.unless_cancelled(entry.undo(ctx)).await {
            Err(fail) if ctx.is_cancelled() => return Err(fail),
            Ok(state) if state.is_empty() => {}
            Ok(state) => {
                ctx.note(&format!("the last {} did not end, and is undone now. {state}", left.title))
            }
            Err(fail) => {
                let fail = Fail {
                    what: format!("The killed {} is not undone, because {}", left.title, fail.what),
                    ..fail
                };
                ctx.note(&fail.to_string());
                not_undone = Some(fail);
            }
        }
        // If the journal can't be written, the next operation repeats this undo.
        let _ = Journal::change(&ctx.place, |journal| journal.running = Some(left.clone()));
    }
    Journal::end(&ctx.place, not_undone)
}
