//! Runs one hook of a project, and ends all its processes.
//!
//! Invariant: two hooks with the same lock never run at once. The lock is the hook's standard input, so it stands until
//! the hook has ended, even if `plait` is killed first.

use plait_control::context::{Context, Step};
use plait_control::fail::{Code, Fail, Res};
use plait_control::{tail, text};
use rustix::process::{Pid, Signal, kill_process_group};
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

const RUN_MAX: Duration = Duration::from_secs(3600);
const SHOW_EVERY: Duration = Duration::from_millis(250);
const LOG_LINES: usize = 10;

struct Group(Option<Pid>);

impl Drop for Group {
    fn drop(&mut self) {
        // The group may have ended already.
        let _ = self.0.map(|pid| kill_process_group(pid, Signal::KILL));
    }
}

pub struct Run<'a> {
    pub name: &'a str,
    pub script: &'a str,
    /// The shell, with the hook's directory and variables.
    pub shell: Command,
    pub lock: Stdio,
    pub log: &'a Path,
}

impl Run<'_> {
    /// `lost` completes, with the reason, when the hook's node has failed.
    pub async fn run(
        mut self,
        ctx: &Context,
        step: &Step<'_>,
        lost: impl Future<Output = String>,
    ) -> Res<()> {
        let unwritable = |e: std::io::Error| Fail::file("write", self.log, &e);
        let log = File::create(self.log).map_err(unwritable)?;
        self.shell.args(["-c", self.script]).process_group(0).stdin(self.lock);
        self.shell.stdout(log.try_clone().map_err(unwritable)?).stderr(log);
        let child = tokio::process::Command::from(self.shell).spawn();
        let mut child =
            child.map_err(|e| Fail::unfit(format!("can't start the {} hook", self.name), e.to_string()))?;
        let (group, patience) =
            (Group(child.id().and_then(|pid| Pid::from_raw(pid as i32))), ctx.patience(RUN_MAX));
        let show = async {
            loop {
                tokio::time::sleep(SHOW_EVERY).await;
                step.now(
                    &tail::tail(self.log, 1).chars().filter(|c| !c.is_control()).take(70).collect::<String>(),
                );
            }
        };
        let how = tokio::select! {
            biased;
            status = child.wait() => match status {
                Ok(status) if status.success() => return Ok(()),
                Ok(status) => format!("it ended with {status}"),
                Err(error) => error.to_string(),
            },
            why = lost => why,
            _ = tokio::time::timeout(patience, show) => format!("it was ended after {}", text::span(patience)),
        };
        drop(group);
        let _ = child.wait().await;
        let said = Some(tail::tail(self.log, LOG_LINES)).filter(|said| !said.trim().is_empty());
        let why =
            said.map_or(how.clone(), |said| format!("{how}; {} ends with:\n{said}", self.log.display()));
        Err(Fail::new(Code::Invalid, format!("the {} hook has failed", self.name), why))
    }
}
