//! Runs the user's commands, and ends whatever they leave running.
//!
//! Each has a Unix session of its own, and a mark by which its descendants are found wherever they go.

use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::operation::{Stored, Undo};
use plait_control::process::mark::{COMMAND, HELPER, Mark};
use plait_control::{process, text};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe::Receiver;
use tokio::sync::watch;

/// `--settle` has this variable. Plait's own clients then stay out of the sweep, and make the file that it names.
pub const ASIDE_VARIABLE: &str = "PLAIT_SWEEP_ASIDE";
/// So much of the end of a command's output is kept.
const KEPT_BYTES: usize = 16 << 10;
/// A log that has grown to this size begins again.
const LOG_BYTES_MAX: u64 = 16 << 20;
const TRANSCRIPT_LINES: usize = 20;
const LAST_WORDS_CHARS_MAX: usize = 200;
/// Longest wait for the rest of the output of a command that has failed.
const OUTPUT_MAX: Duration = Duration::from_millis(20);

/// How a command has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Exit {
    Done,
    /// With its exit code and its last line.
    Failed(String),
    /// It has not ended within this time.
    Hung(Duration),
    /// It has not begun, because `--before` has had this failure.
    Unprepared(String),
}

impl Exit {
    /// The rest of a sentence about a command that was not done.
    pub fn failure(&self) -> Option<String> {
        match self {
            Exit::Done => None,
            Exit::Failed(why) => Some(format!("failed with {why}")),
            Exit::Hung(limit) => Some(format!("did not end within {} (--command-limit)", text::span(*limit))),
            Exit::Unprepared(failure) => Some(format!("could not begin, because --before {failure}")),
        }
    }
}

/// The end of what commands have printed. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Transcript(watch::Sender<Vec<u8>>);

impl Transcript {
    fn add(&self, bytes: &[u8]) {
        self.0.send_modify(|kept| {
            kept.extend_from_slice(bytes);
            kept.drain(..kept.len().saturating_sub(KEPT_BYTES));
        });
    }

    pub(crate) fn clear(&self) {
        self.0.send_modify(Vec::clear);
    }

    /// The lines that are not empty, without control characters.
    fn all_lines(&self) -> Vec<String> {
        let text = String::from_utf8_lossy(&self.0.borrow()).into_owned();
        let lines = text.lines().map(str::trim_end).filter(|line| !line.is_empty());
        lines
            .map(|line| line.replace(char::is_control, " ").chars().take(LAST_WORDS_CHARS_MAX).collect())
            .collect()
    }

    /// The last of those lines.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = self.all_lines();
        lines.split_off(lines.len().saturating_sub(TRANSCRIPT_LINES))
    }

    /// The line that says why a command has failed. Ruby prints its stack after that, and Node.js also its version.
    fn reason(&self) -> Option<String> {
        let lines = self.all_lines();
        let last = lines.iter().rfind(|line| !line.starts_with(" from "))?;
        let error = lines.iter().rfind(|line| !line.starts_with(' ') && line.contains("Error"));
        Some(error.filter(|_| last.starts_with("Node.js v")).unwrap_or(last).trim().to_owned())
    }
}

#[derive(Clone)]
pub(crate) struct Shell {
    /// The cluster's directory.
    pub dir: PathBuf,
    pub variables: Vec<(&'static str, String)>,
    pub limit: Duration,
    /// The role that its processes are marked with.
    pub role: u8,
    pub transcript: Transcript,
    /// The file to which all output is added.
    pub log: Option<PathBuf>,
}

fn add_to_log(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::options().append(true).open(path)?;
    if file.metadata()?.len() > LOG_BYTES_MAX {
        file.set_len(0)?;
    }
    file.write_all(bytes)
}

/// Reads a pipe to its end, and keeps the last bytes.
async fn keep_end(mut output: Receiver, transcripts: [Transcript; 2], log: Option<PathBuf>) {
    let mut bytes = vec![0; 4 * KEPT_BYTES];
    while let Ok(count @ 1..) = output.read(&mut bytes).await {
        transcripts.iter().for_each(|it| it.add(&bytes[..count]));
        // A full disk must not stop a worker.
        let _ = log.as_ref().map(|path| add_to_log(path, &bytes[..count]));
    }
}

impl Shell {
    pub fn mark(&self) -> Mark {
        Mark::of_sweep(&self.dir)
    }

    pub fn in_role(&self, role: u8) -> Shell {
        Shell { role, ..self.clone() }
    }

    /// Kills the processes that the commands of a run have left.
    pub fn end_leftovers(&self) {
        self.mark().kill(|role| [HELPER, COMMAND].contains(&role));
    }

    fn start(&self, line: &str, order: &str) -> io::Result<(tokio::process::Child, Receiver)> {
        let (output, writer) = io::pipe()?;
        let mut command = self.mark().shell(line, self.role);
        command.envs(self.variables.iter().cloned());
        command.env("PLAIT_ORDER", order);
        command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer);
        process::in_new_session(&mut command);

        let child = tokio::process::Command::from(command).kill_on_drop(true).spawn()?;
        Ok((child, Receiver::from_owned_fd(OwnedFd::from(output))?))
    }

    /// Runs a line of the shell, with the name of an order in `$PLAIT_ORDER`.
    pub async fn run(&self, line: &str, order: &str) -> Res<Exit> {
        let unfit = |e: io::Error| Fail::unfit("can't run /bin/sh", e.to_string());
        let (mut child, output) = self.start(line, order).map_err(unfit)?;
        let own = Transcript::default();
        let reader = tokio::spawn(keep_end(output, [own.clone(), self.transcript.clone()], self.log.clone()));

        let Ok(status) = tokio::time::timeout(self.limit, child.wait()).await else {
            self.mark().kill(|role| role == self.role);
            return Ok(Exit::Hung(self.limit));
        };
        let status = status.map_err(unfit)?;
        if status.success() {
            return Ok(Exit::Done);
        }

        // A process in the background may keep the pipe open.
        let _ = tokio::time::timeout(OUTPUT_MAX, reader).await;
        let code = status.code().map_or_else(|| status.to_string(), |code| format!("exit code {code}"));
        Ok(Exit::Failed(own.reason().map_or(code.clone(), |last| format!("{code}: {last}"))))
    }
}

/// Ends the commands of a sweep that has failed, or was killed.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct EndCommands {
    /// The directories of the clusters of its further jobs.
    #[serde(default)]
    pub(crate) copies: Vec<PathBuf>,
}

impl Stored for EndCommands {
    const NAME: &str = "sweep-commands";
}

impl Undo for EndCommands {
    async fn undo(self, ctx: &Context) -> Res<String> {
        for dir in self.copies.iter().chain([&ctx.place.dir()]) {
            Mark::of_sweep(dir).kill(|_| true);
        }
        Ok(String::new())
    }
}
