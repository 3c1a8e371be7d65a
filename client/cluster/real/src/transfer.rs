//! Takes the keys out of the real Redis, and puts them in, as an RDB file.

use crate::data;
use crate::settings::Settings;
use plait_library::resp::{Answer, AsyncConnection};
use plait_proto::doors;
use plait_supervisor::cluster::Cluster;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Place};
use plait_supervisor::ports::local;
use plait_supervisor::slot::Slot;
use std::path::{Path, PathBuf};

use std::time::Duration;

const ANSWER_MAX: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(100);

fn not_saved(slot: Slot, why: impl Into<String>) -> Fail {
    Fail::state(format!("the Redis of {slot} has not saved its keys"), why.into()).next("plait status")
}

async fn ask(place: &Place, slot: Slot, words: &[&str]) -> Res<String> {
    let address = local(Cluster::load(place)?.block().port(&doors::REPLICA, slot));
    let password = Settings::load(place, slot)?.cache_password();
    let talk = async {
        let mut server = AsyncConnection::open(address).await?;
        if let Some(password) = &password {
            server.ask(&["AUTH", password]).await?;
        }
        server.ask(words).await
    };

    match tokio::time::timeout(ANSWER_MAX, talk).await {
        Ok(Ok(Answer::Bytes(bytes))) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        Ok(Ok(Answer::Text(text) | Answer::Error(text))) => Ok(text),
        Ok(Ok(other)) => Err(not_saved(slot, format!("it answers {other:?}"))),
        Ok(Err(error)) => Err(not_saved(slot, error.to_string())),
        Err(_) => Err(not_saved(slot, "it does not answer")),
    }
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
