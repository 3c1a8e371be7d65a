//! Runs restic and `plait-node backup`, at a low priority, so that the nodes of this machine come first.

use plait_control::context::{Context, Step};
use plait_control::fail::{Fail, Res};
use plait_control::meter::{BACKUP_PREFIX, BACKUP_VARIABLE};
use plait_control::operation;
use plait_control::programs::sibling;
use rustix::process::{Pid, setpriority_process};
use std::ffi::OsStr;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

const NICENESS: i32 = 15;
pub const LOOK_EVERY: Duration = Duration::from_secs(2);
/// Longest time for one program, unless the user gives another.
pub const RUN_MAX: Duration = Duration::from_secs(12 * 3600);
/// Number of the last lines of a program's complaints that are kept.
const LINES_MAX: usize = 4;

pub struct Ended {
    /// `None` after a signal.
    pub code: Option<i32>,
    pub said: String,
}

/// restic follows some errors with a stack trace of Go, whose lines are a function or, after a tab, a file.
fn is_stack_trace(line: &str) -> bool {
    let beginnings = ["\t", "github.com/", "golang.org/", "runtime.", "main.", "goroutine ", "created by "];
    line.trim().is_empty() || beginnings.iter().any(|beginning| line.starts_with(beginning))
}

/// Runs a program, and gives each line of its output to `each`. `is_hopeless` sees each line of its complaints, and can
/// end the program. It is also ended after `patience`.
pub async fn run(
    command: &mut Command,
    patience: Duration,
    each: &mut dyn FnMut(String),
    is_hopeless: &mut dyn FnMut(&str) -> bool,
) -> std::io::Result<Ended> {
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    if let Some(pid) = child.id().and_then(|pid| Pid::from_raw(pid as i32)) {
        // This fails only if the priority is lower already.
        let _ = setpriority_process(Some(pid), NICENESS);
    }
    let mut out = BufReader::new(child.stdout.take().expect("it is piped")).lines();
    let mut complaints = BufReader::new(child.stderr.take().expect("it is piped")).split(b'\n');
    let mut said: Vec<String> = Vec::new();
    let read = async {
        while let Ok(Some(line)) = out.next_line().await {
            each(line);
        }
        Ok(())
    };
    let listen = async {
        while let Ok(Some(line)) = complaints.next_segment().await {
            let line = String::from_utf8_lossy(&line);
            if !is_stack_trace(&line) {
                said.drain(..(said.len() + 1).saturating_sub(LINES_MAX));
                said.push(line.trim().to_owned());
            }
            if is_hopeless(&line) {
                return Err(());
            }
        }
        Ok(())
    };
    match tokio::time::timeout(patience, async { tokio::try_join!(read, listen) }).await {
        Ok(Ok(_)) => {}
        Ok(Err(())) => child.kill().await?,
        Err(_) => {
            said.push(format!("it was ended after {}", plait_control::text::span(patience)));
            child.kill().await?;
        }
    }
    let status = child.wait().await?;
    let said = if said.is_empty() { format!("it ended with {status}") } else { said.join("\n") };
    Ok(Ended { code: status.code(), said })
}

/// Does some work that can't tell its own progress. Meanwhile the step shows what `look` finds.
pub async fn watched<T>(
    step: &Step<'_>,
    work: impl Future<Output = T>,
    look: impl Fn() -> Option<String>,
) -> T {
    let mut work = Box::pin(work);
    loop {
        if let Ok(done) = tokio::time::timeout(LOOK_EVERY, &mut work).await {
            return done;
        }
        look().inspect(|words| step.now(words));
    }
}

/// The step that shows the progress of `plait-node backup`, and the size of the state that it fetches.
pub type Progress<'a> = (&'a Step<'a>, u64);

/// Runs one verb of `plait-node backup` for the operation on the cluster of `ctx`, and returns its result.
/// `what` says what its failure means.
pub async fn node(
    ctx: &Context,
    what: &str,
    words: &[&OsStr],
    progress: Option<Progress<'_>>,
) -> Res<serde_json::Value> {
    let (mut command, mut result) = (Command::new(sibling("plait-node")?), String::new());
    command.arg("backup").args(words).stdin(operation::input(&ctx.place)?);
    command.envs(progress.map(|(_, bytes)| (BACKUP_VARIABLE, bytes.to_string())));
    let mut each = |line: String| match progress.zip(line.strip_prefix(BACKUP_PREFIX)) {
        Some(((step, _), words)) => step.now(words),
        None => result = line,
    };
    let ended = run(&mut command, ctx.patience(RUN_MAX), &mut each, &mut |_| false).await;
    let Ended { code, said } = ended.map_err(|e| Fail::unfit("can't run plait-node", e.to_string()))?;
    match serde_json::from_str(&result) {
        Ok(result) if code == Some(0) => Ok(result),
        _ if said.contains("No space left") => {
            Err(Fail::unfit(what, said).next("free some space, and try again"))
        }
        _ => Err(Fail::of_node(code, what, said)),
    }
}
