//! MariaDB Galera for comparison: three nodes, started by the script `bench/peers/galera.sh`.
//!
//! The script is compiled into this program. Galera has its own directory. It is stopped and removed at the end, also
//! after Ctrl-C, unless `--keep-peer` was given.

use plait_cli::cli::Ctx;
use plait_control::fail::{Code, Fail, Res};
use plait_control::home;
use plait_control::process::Process;
use std::path::PathBuf;
use std::process::{Output, Stdio};
use tokio::process::Command;

const SCRIPT: &str = include_str!("../peers/galera.sh");
pub const USER: &str = "bench";
pub const PASSWORD: &str = "bench";
pub const DATABASE: &str = "sbtest";
/// Exit code of the script if a program is missing.
const MISSING: i32 = 5;

/// A running Galera cluster.
pub struct Peer {
    script: PathBuf,
    dir: PathBuf,
    base: u16,
    pub ports: Vec<u16>,
    pub processes: Vec<Process>,
}

impl Peer {
    /// Starts Galera, or reuses a cluster kept by an earlier run. Returns `Ok(Err(why))` if Galera is not
    /// installed.
    pub async fn up(ctx: &Ctx, base: u16) -> Res<Result<Peer, String>> {
        home::make_dir(&ctx.place.run())?;
        let script = ctx.place.run().join("galera.sh");
        home::replace(&script, SCRIPT)?;
        // If this program runs as root, the server runs as another user. That user needs read access to this
        // directory.
        let dir = std::env::temp_dir().join(format!("plait-peer-galera-{base}"));
        let mut peer = Peer { script, dir, base, ports: Vec::new(), processes: Vec::new() };
        let up = peer.call("up").await?;
        if up.status.code() == Some(MISSING) {
            return Ok(Err(last_words(&up)));
        }
        if !up.status.success() {
            peer.wipe().await?;
            return Err(Fail::unfit("Galera did not start", last_words(&up))
                .next("measure Plait alone: plait-bench sql --peer none"));
        }
        peer.ports = peer.numbers("ports").await?.into_iter().filter_map(|n| n.try_into().ok()).collect();
        peer.processes = peer.numbers("pids").await?.into_iter().filter_map(Process::now).collect();
        if peer.ports.len() != 3 || peer.processes.len() != 3 {
            return Err(Fail::state("not all nodes of Galera run", format!("{:?}", peer.processes)));
        }
        Ok(Ok(peer))
    }

    async fn call(&self, verb: &str) -> Res<Output> {
        Command::new("bash")
            .arg(&self.script)
            .arg(verb)
            .env("PEER_DIR", &self.dir)
            .env("PEER_BASE", self.base.to_string())
            .stdin(Stdio::null())
            .output()
            .await
            .map_err(|e| Fail::unfit("can't run bash", e.to_string()))
    }

    async fn numbers(&self, verb: &str) -> Res<Vec<u32>> {
        let output = self.call(verb).await?;
        if !output.status.success() {
            return Err(Fail::new(Code::WrongState, "not all nodes of Galera run", last_words(&output)));
        }
        Ok(String::from_utf8_lossy(&output.stdout).lines().filter_map(|line| line.parse().ok()).collect())
    }

    /// Stops Galera and removes its files.
    pub async fn wipe(&self) -> Res<()> {
        let output = self.call("wipe").await?;
        if output.status.success() {
            return Ok(());
        }
        Err(Fail::unfit("Galera was not ended", last_words(&output)).next(format!(
            "PEER_DIR={} bash {} wipe",
            self.dir.display(),
            self.script.display()
        )))
    }
}

/// Returns the last lines of the script's standard error.
fn last_words(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<&str> = text.trim().lines().collect();
    lines[lines.len().saturating_sub(8)..].join("\n")
}

/// Tells the user how to install the peer on this machine.
pub(crate) fn advice() -> String {
    plait_control::distribution::advice_for_all(&["mariadb-server", "galera-4", "rsync", "lsof"])
}
