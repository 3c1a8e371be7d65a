//! The keepers of one Redis server and of its Sentinel.

mod announce;
pub(crate) mod config;
pub(crate) mod door;
mod overflow;

use crate::choice::users_file;
use crate::keeper::{self, Keeper, text_of};
use crate::network::{address, slot_at};
use crate::settings::Settings;
use crate::tools;
use config::{Chosen, Node, sentinel_id};
use plait_library::resp::{Answer, AsyncConnection};
use plait_proto::doors::{REPLICA, SENTINEL};
use plait_supervisor::cluster::Cluster;
use plait_supervisor::events::{self, Trouble};
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Place};
use plait_supervisor::ports::local;
use plait_supervisor::slot::Slot;
use rustix::process::Signal;
use std::path::Path;
use std::process::Stdio;
use std::rc::Rc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpListener;

const LOOK_EVERY: Duration = Duration::from_millis(100);
const ANSWER_MAX: Duration = Duration::from_secs(5);

fn node(keeper: &Keeper) -> Node<'_> {
    Node {
        slot: keeper.slot,
        block: keeper.block,
        settings: &keeper.settings,
        chosen: Chosen::now(&keeper.place),
    }
}

pub(crate) async fn keep_server(keeper: Rc<Keeper>, ports: Vec<TcpListener>) -> Res<()> {
    let Keeper { place, slot, dir, .. } = &*keeper;
    keeper::pass_on(
        &keeper,
        crate::Service::Cache,
        ports,
        address(*slot, keeper.block.port(&REPLICA, *slot)),
    );
    // A primary that has lost its disk would empty its replicas. It stays away until the Sentinels have replaced it.
    let has_data = |other: Slot| {
        ["redis/dump.rdb", "redis/appendonlydir"]
            .iter()
            .any(|name| crate::data::dir(place, other).join(name).exists())
    };
    while !dir.exists() && slot.others().any(has_data) && Chosen::now(place).primary == *slot {
        tokio::time::sleep(LOOK_EVERY).await;
    }
    home::make_dir(dir)?;
    let node = node(&keeper);
    let own = users_file(place, "redis.conf")?;
    let mut file = node.server(&own);
    if !decides_on_debug(&own) {
        file += &format!("enable-debug-command yes\nrename-command DEBUG {}\n", debug_command(place)?);
    }
    home::replace(&dir.join("redis.conf"), &file)?;
    carry_over(dir, config::is_append_only(&file))?;
    let mut command = keeper.command(&tools::find("redis-server")?)?;
    let mut child = keeper.spawn(command.arg("redis.conf").stdout(Stdio::piped()), Signal::TERM)?;
    match node.chosen.primary {
        primary if primary == *slot => {
            keeper.tell("Redis", "starts as the primary, with the data that it has saved")
        }
        primary => keeper.tell("Redis", &format!("starts as a replica of {primary}")),
    }

    let mut log = BufReader::new(child.stdout.take().expect("it is piped")).split(b'\n');
    let reader = keeper.clone();
    plait_supervisor::task::spawn_local(async move {
        while let Ok(Some(line)) = log.next_segment().await {
            let line = String::from_utf8_lossy(&line);
            eprintln!("{line}");
            overflow::follow(&reader.place, reader.slot, &line);
        }
    });
    keeper.outlive(child).await
}

/// True if the user's file allows or renames DEBUG.
fn decides_on_debug(own: &str) -> bool {
    own.to_lowercase().lines().any(|line| {
        let words: Vec<&str> = line.split_whitespace().take(2).collect();
        matches!(words[..], ["rename-command", "debug"] | ["enable-debug-command", "yes" | "local"])
    })
}

/// The name under which the servers know DEBUG, whose digest compares their keys. Clients don't know that name.
pub fn debug_command(place: &Place) -> Res<String> {
    if decides_on_debug(&users_file(place, "redis.conf")?) {
        return Ok("DEBUG".to_owned());
    }
    Ok(format!("debug-{}", Cluster::load(place)?.id))
}

/// Keeps the keys when `appendonly` has changed. With it, Redis ignores its snapshot, but takes one as the beginning of
/// its log. Without it, the log grows old.
fn carry_over(dir: &Path, is_append_only: bool) -> Res<()> {
    let [snapshot, log] = ["dump.rdb", "appendonlydir"].map(|name| dir.join(name));
    match (snapshot.exists(), is_append_only) {
        (true, true) if !log.exists() => std::fs::copy(&snapshot, dir.join("appendonly.aof"))
            .map(drop)
            .map_err(|e| Fail::file("copy", &snapshot, &e)),
        (true, false) => home::remove_tree(&log),
        _ => Ok(()),
    }
}

/// Asks the Sentinel of a node for a failover. It does not wait for the end.
pub async fn fail_over(place: &Place, slot: Slot) -> Res<()> {
    let (block, password) = (Cluster::load(place)?.block(), Settings::load(place, slot)?.cache_password());
    let talk = async {
        let mut sentinel = AsyncConnection::open(local(block.port(&SENTINEL, slot))).await?;
        if let Some(password) = &password {
            sentinel.ask(&["AUTH", password]).await?;
        }
        sentinel.ask(&["SENTINEL", "FAILOVER", config::SERVICE]).await
    };
    let why = match tokio::time::timeout(ANSWER_MAX, talk).await {
        Ok(Ok(Answer::Error(why))) => why,
        Ok(Ok(_)) => {
            let text = "is asked for a failover: plait failover cache";
            let written = events::of_server(place, slot, "Sentinel", text, Some(Trouble::FailoverAsked));
            return written.map_err(|error| Fail::file("write", &place.events(), &error));
        }
        Ok(Err(error)) => error.to_string(),
        Err(_) => "it does not answer".to_owned(),
    };
    Err(Fail::state(format!("the Sentinel of {slot} begins no failover"), why).next("plait status"))
}

pub(crate) async fn keep_sentinel(keeper: Rc<Keeper>, ports: Vec<TcpListener>) -> Res<()> {
    let (Keeper { place, slot, dir, .. }, path) = (&*keeper, keeper.dir.join("sentinel.conf"));
    announce::pass_on(&keeper, ports, address(*slot, keeper.block.port(&SENTINEL, *slot)));
    home::make_dir(dir)?;
    home::replace(&path, &node(&keeper).sentinel(&users_file(place, "sentinel.conf")?, &text_of(&path)))?;
    let mut command = keeper.command(&tools::find("redis-server")?)?;
    command.args(["sentinel.conf", "--sentinel"]).stdout(Stdio::piped());
    let mut child = keeper.spawn(&mut command, Signal::TERM)?;
    let mut log = BufReader::new(child.stdout.take().expect("it is piped")).split(b'\n');
    while let Ok(Some(line)) = log.next_segment().await {
        let line = String::from_utf8_lossy(&line);
        eprintln!("{line}");
        match (news(&line), trouble(&line)) {
            (Some(text), Some(trouble)) => keeper.tell_trouble("Sentinel", &text, trouble),
            (Some(text), None) => keeper.tell("Sentinel", &text),
            (None, _) => {}
        }
    }
    keeper.outlive(child).await
}

/// The trouble that a Sentinel sees from this line of its log on. `None` if the line does not change that.
fn trouble(line: &str) -> Option<Trouble> {
    if line.contains("+sdown master") {
        return Some(Trouble::PrimaryMissed);
    }
    (line.contains("-sdown master") || line.contains("+switch-master")).then_some(Trouble::None)
}

/// Translates a line of a Sentinel's log that tells of a failover.
fn news(line: &str) -> Option<String> {
    let words: Vec<&str> = line.split_once(" # ").or_else(|| line.split_once(" * "))?.1.split(' ').collect();
    Some(match words[..] {
        ["+sdown", "master", _, ip, ..] => format!("suspects that the primary {} is down", slot_at(ip)?),
        ["-sdown", "master", _, ip, ..] => format!("hears the primary {} again", slot_at(ip)?),
        ["+odown", "master", _, ip, _, _, votes] => {
            format!("counts {} Sentinels that miss the primary {}", votes.split('/').next()?, slot_at(ip)?)
        }
        ["+vote-for-leader", id, epoch] => {
            let leader = Slot::ALL.into_iter().find(|slot| sentinel_id(*slot) == id)?;
            format!("votes for {leader} to lead the failover (epoch {epoch})")
        }
        ["+elected-leader", ..] => "has won the vote, and leads the failover".to_owned(),
        ["+switch-master", _, _, _, ip, _] => format!("takes {} as the new primary", slot_at(ip)?),
        ["+convert-to-slave", _, _, ip, ..] => {
            format!("makes {} a replica; the writes that only it has are lost", slot_at(ip)?)
        }
        [word, ..] => {
            format!("gives up a failover: {}", word.strip_prefix("-failover-abort-")?.replace('-', " "))
        }
        [] => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentinels_log_becomes_sentences() {
        let of = |text: &str| news(&format!("71:X 02 Jan 2026 10:00:00.123 # {text}"));
        let vote = format!("+vote-for-leader {} 4", sentinel_id(Slot::ALL[2]));
        assert_eq!(of(&vote).as_deref(), Some("votes for n3 to lead the failover (epoch 4)"));
        assert_eq!(
            of("+odown master mymaster 127.0.1.1 13361 #quorum 2/2").as_deref(),
            Some("counts 2 Sentinels that miss the primary n1")
        );
        assert_eq!(
            of("+switch-master mymaster 127.0.1.1 13361 127.0.1.2 13362").as_deref(),
            Some("takes n2 as the new primary")
        );
        assert_eq!(of("+sdown slave 127.0.1.2:13362 127.0.1.2 13362 @ mymaster 127.0.1.1 13361"), None);
    }
}
