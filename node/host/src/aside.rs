//! Moves the whole state of a node aside, so that the node can join again with an empty directory.
//!
//! Invariant: nothing is moved unless both other nodes serve, because together they have all acknowledged writes.
//! Otherwise the files stay where they are, and the node ends with a message.

use crate::config::Config;
use crate::disk::file::aside_dir;
use crate::exit::Exit;
use crate::net::Real;
use crate::peers::{Keys, dial, whole};
use plait_base::Slot;
use plait_proto::peer::v1::StateRequest;
use plait_proto::peer::v1::peer_client::PeerClient;
use std::fs;
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// How long to wait for the other two nodes to be ready. They may still be starting.
const OTHERS_WAIT_MAX: Duration = Duration::from_secs(15);
const ASK_MAX: Duration = Duration::from_secs(2);
const ASK_AGAIN: Duration = Duration::from_millis(200);

/// Moves the node's state aside, provided that both other nodes are serving and can supply a new copy.
pub fn reseed(config: &Config, why: String) -> Exit {
    if config.nodes == 1 {
        let dir = config.data_dir.display();
        return Exit::WrongState(format!(
            "{dir} can't be used: {why}. It is the only copy; restore a backup"
        ));
    }
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return Exit::Environment(format!("no runtime: {error}")),
    };
    tracing::warn!(why, "this node's state is to be replaced; asking whether the others serve");
    if let Err(silent) = runtime.block_on(others_serve(config)) {
        return Exit::WrongState(format!(
            "{} can't be used: {why}. Every file is as it was, because the others can't replace it: {silent}. Start \
             the other two and then this node; or see `plait bootstrap`",
            config.data_dir.display()
        ));
    }
    match move_aside(&config.data_dir) {
        Ok(place) => Exit::Reseed(format!("{why}; its files lie in {place}, and this slot joins anew")),
        Err(error) => crate::dir::unfit(&config.data_dir, &error),
    }
}

async fn others_serve(config: &Config) -> Result<(), String> {
    let keys = Keys::read(config)?;
    let begin = Instant::now();
    loop {
        let mut silent = Vec::new();
        for slot in config.slot.others() {
            let asked = timeout(ASK_MAX, state(config, keys.as_ref(), slot)).await;
            match asked.unwrap_or_else(|_| Err(format!("no answer in {ASK_MAX:?}"))) {
                Ok(state) if state == "Synced" => {}
                Ok(state) => silent.push(format!("{slot} is {state} and not Synced")),
                Err(error) => silent.push(format!("{slot}: {error}")),
            }
        }
        if silent.is_empty() {
            return Ok(());
        }
        if begin.elapsed() >= OTHERS_WAIT_MAX {
            return Err(silent.join(", "));
        }
        sleep(ASK_AGAIN).await;
    }
}

async fn state(config: &Config, keys: Option<&Keys>, slot: Slot) -> Result<String, String> {
    let channel = dial(&Real, keys, slot, &config.peers[slot.at()], |endpoint| endpoint).await;
    let reply = PeerClient::new(channel.map_err(|error| whole(&error))?).state(StateRequest {}).await;
    reply.map(|reply| reply.into_inner().state).map_err(|status| status.message().to_owned())
}

/// Moves all files except the lock, the event log, and what was moved aside earlier.
fn move_aside(dir: &Path) -> io::Result<String> {
    let place = aside_dir(dir)?;
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        let text = name.to_string_lossy();
        if text == "lock" || text.starts_with("events.ndjson") || text.starts_with("aside-") {
            continue;
        }
        fs::rename(dir.join(&name), place.join(&name))?;
    }
    fs::File::open(&place)?.sync_all()?;
    fs::File::open(dir)?.sync_all()?;
    Ok(place.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn everything_goes_aside_but_what_tells_of_it() {
        let scratch = Scratch::new("move-aside");
        let dir = scratch.path();
        for name in ["identity", "wal-00000001", "checkpoint-a.head", "lock", "events.ndjson"] {
            fs::write(dir.join(name), name).unwrap();
        }
        fs::create_dir(dir.join("checkpoint-a")).unwrap();
        fs::write(dir.join("checkpoint-a/db"), "rows").unwrap();
        let place = std::path::PathBuf::from(move_aside(dir).unwrap());
        assert_eq!(crate::dir::traces(dir).unwrap(), Vec::<String>::new());
        assert_eq!(fs::read_to_string(place.join("checkpoint-a/db")).unwrap(), "rows");
        assert_eq!(fs::read_to_string(place.join("identity")).unwrap(), "identity");
        assert!(dir.join("events.ndjson").exists() && dir.join("lock").exists());
    }
}
