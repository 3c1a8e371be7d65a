//! The part of `plait up` that meets data of an older release.
//!
//! `plait-node upgrade` knows the disk formats, and does the work. This module decides when it runs, and tells the
//! user. See docs/guides/upgrading.md.

use crate::cluster;
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::home::Place;
use crate::process::{self, Process};
use crate::slot::Slot;
use crate::supervise::talk::Pids;
use serde::Deserialize;
use std::process::Stdio;
use std::time::Instant;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

/// The disk formats of a cluster's nodes.
#[derive(Debug, Deserialize)]
pub struct Formats {
    /// The format that this build writes.
    format: u16,
    /// The oldest format that a node opens without a conversion.
    opens_from: u16,
    /// The format of each node; `None` if it has no data.
    formats: [Option<u16>; 3],
    /// True if the nodes can't start before their files are converted.
    pub convert: bool,
}

fn plait_node(place: &Place) -> Res<Command> {
    let mut command = Command::new(cluster::sibling("plait-node")?);
    command.arg("--lifeline").arg("upgrade").args(Slot::ALL.map(|slot| place.node(slot)));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Ok(command)
}

/// Kills the process when it is dropped, and waits for its end. Until then, it may hold the locks of the nodes' directories.
struct EndOnDrop(Process);

impl Drop for EndOnDrop {
    fn drop(&mut self) {
        self.0.end(std::time::Duration::ZERO);
    }
}

/// Runs the command to its end, and gives each line of its output to `each`.
async fn run(mut command: Command, what: &str, mut each: impl FnMut(String)) -> Res<()> {
    let unfit = |e: std::io::Error| Fail::unfit("can't run plait-node", e.to_string());
    let mut child = command.spawn().map_err(unfit)?;
    let _process = child.id().and_then(Process::now).map(EndOnDrop);
    // The process ends when this pipe closes, so it does not outlive a `plait` that is killed.
    let _lifeline = child.stdin.take();
    let mut lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
    let read = async {
        while let Ok(Some(line)) = lines.next_line().await {
            each(line);
        }
    };
    let output = tokio::join!(child.wait_with_output(), read).0.map_err(unfit)?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let why = match said.trim() {
        "" => format!("plait-node ended with {}", output.status),
        said => said.trim_start_matches("plait-node: ").to_owned(),
    };
    Err(Fail::of_node(output.status.code(), what, why))
}

impl Formats {
    /// Looks at the nodes' directories. Fails if an older release still runs on them.
    pub async fn of_stopped(ctx: &Context) -> Res<Formats> {
        let mut command = plait_node(&ctx.place)?;
        command.arg("--dry-run");
        let mut text = String::new();
        run(command, "the nodes' directories can't be read", |line| text = line).await?;
        let formats: Formats = serde_json::from_str(&text)
            .map_err(|e| Fail::bug("plait-node did not name the disk formats", e))?;
        match (formats.old(), running(&ctx.place)) {
            (Some(old), pids) if !pids.is_empty() => Err(Fail::state(
                format!("an older release of Plait still runs the cluster '{}'", ctx.place.name),
                format!("its data has format {old}, and these processes use it: {}", pids.join(", ")),
            )
            .next(format!("{}, then {}", ctx.command("down"), ctx.command("up")))),
            _ => Ok(formats),
        }
    }

    /// The format of the cluster's data, if an older release was the last to serve it. A single old directory
    /// beside two current ones belongs to a node that has been down since.
    pub fn old(&self) -> Option<u16> {
        let known = || self.formats.into_iter().flatten();
        let current = known().filter(|format| *format >= self.format).count();
        known().min().filter(|oldest| *oldest < self.format && (current < 2 || self.convert))
    }

    /// Converts the nodes' files if that is needed. Their configurations must have been written. With
    /// `accept_loss`, one readable node is enough.
    pub async fn upgrade(&self, ctx: &Context, accept_loss: bool) -> Res<()> {
        let (Some(old), new) = (self.old(), self.format) else { return Ok(()) };
        if !self.convert && old < self.opens_from {
            // Each node refuses its files, and says why.
            return Ok(());
        }
        if !self.convert {
            ctx.note(&format!(
                "the data has format {old}, and gets format {new} as each node starts; the older release can't \
                 open it after that"
            ));
            return Ok(());
        }
        let mut command = plait_node(&ctx.place)?;
        command.arg("--config").arg(ctx.place.node_config(Slot::ALL[0]));
        command.args(accept_loss.then_some("--i-accept-data-loss"));
        ctx.note(&format!("converting the data from format {old} to {new}; this may be interrupted"));
        let what = format!("the data of format {old} was not converted");
        let mut began = Instant::now();
        let tell =
            |line| ctx.step_since("upgrade", line, std::mem::replace(&mut began, Instant::now())).done("");
        let done = run(command, &what, tell).await;
        done.map_err(|fail| match fail.code {
            Code::Unsafe => fail
                .next("put the directory of another node back, if it was moved or its disk is not mounted")
                .next(format!("or go on with that node alone: {}", ctx.command("bootstrap"))),
            Code::Unfit => fail.next(format!(
                "no data is lost; if the disk is full, make room for a second copy of the data, then {}",
                ctx.command("up")
            )),
            _ => fail.next(format!("no data is lost; when the cause is removed: {}", ctx.command("up"))),
        })
    }
}

/// The pids of the cluster's supervisor and nodes.
fn running(place: &Place) -> Vec<String> {
    let recorded = Pids::read(place);
    let found =
        Slot::ALL.map(|slot| process::with_arguments("plait-node", "--config", &place.node_config(slot)));
    // The process of an interrupted conversion ends by itself.
    let found = found.iter().flatten().filter(|process| !process.has_arguments(&["upgrade"]));
    let all = recorded.supervisor.iter().chain(recorded.nodes.values()).chain(found);
    let pids: std::collections::BTreeSet<u32> =
        all.filter(|process| process.alive()).map(|process| process.pid).collect();
    pids.iter().map(u32::to_string).collect()
}
