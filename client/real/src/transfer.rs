//! Takes the keys out of the real Redis, and puts them in, as an RDB file.

use crate::settings::Settings;
use crate::{data, tools};
use plait_proto::doors;
use plait_supervisor::cluster::Cluster;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Place};
use plait_supervisor::slot::Slot;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

const ANSWER_MAX: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(100);

fn not_saved(slot: Slot, why: impl Into<String>) -> Fail {
    Fail::state(format!("the Redis of {slot} has not saved its keys"), why.into()).next("plait status")
}

async fn ask(place: &Place, slot: Slot, words: &[&str]) -> Res<String> {
    let port = Cluster::load(place)?.block().port(&doors::REPLICA, slot).to_string();
    let mut command = Command::new(tools::find("redis-cli")?);
    command.envs(Settings::load(place, slot)?.cache_password().map(|password| ("REDISCLI_AUTH", password)));
    command.args(["-h", "127.0.0.1", "-p", &port]).args(words).stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(ANSWER_MAX, command.output()).await;
    let output = output.map_err(|_| not_saved(slot, "it does not answer"))?;
    let output = output.map_err(|error| not_saved(slot, error.to_string()))?;
    if !output.status.success() {
        return Err(not_saved(slot, String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Lets a node's Redis save its keys as they are now, and returns its file. Only a later save replaces that.
///
/// `redis-cli --rdb` would ask as a replica, which the Sentinels would then remember.
pub async fn save_cache(place: &Place, slot: Slot) -> Res<PathBuf> {
    loop {
        match ask(place, slot, &["BGSAVE"]).await? {
            answer if answer.contains("saving started") => break,
            answer if answer.contains("in progress") || answer.contains("is active") => {}
            answer => return Err(not_saved(slot, answer)),
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    loop {
        match ask(place, slot, &["INFO", "persistence"]).await? {
            facts if facts.contains("rdb_bgsave_in_progress:1") => tokio::time::sleep(LOOK_EVERY).await,
            facts if facts.contains("rdb_last_bgsave_status:ok") => break,
            _ => return Err(not_saved(slot, format!("`plait logs {slot}/redis` says why"))),
        }
    }
    Ok(data::dir(place, slot).join("redis/dump.rdb"))
}

/// Gives the Redis of a cluster that is down the keys of an RDB file, in the place of those that it has. Redis reads such
/// a file only when it starts.
pub fn load_cache(place: &Place, rdb: &Path) -> Res<()> {
    for slot in Slot::ALL {
        let dir = data::dir(place, slot).join("redis");
        home::remove_tree(&dir).and_then(|()| home::make_dir(&dir))?;
        std::fs::copy(rdb, dir.join("dump.rdb")).map_err(|e| Fail::file("copy", rdb, &e))?;
    }
    Ok(())
}
