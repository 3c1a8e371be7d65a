//! The unit that leads a node's clients to the primary of Redis, as a proxy on that node would. It also reports the health
//! of the node's server and Sentinel.

use super::config::{Chosen, SERVICE};
use super::overflow;
use crate::health::{DROPS_REPLICAS, Health};
use crate::keeper::{self, Keeper};
use crate::network::{address, slot_at};
use plait_library::resp::{Answer, AsyncConnection};
use plait_proto::doors::{Door, REPLICA, SENTINEL};
use plait_supervisor::events::Trouble;
use plait_supervisor::fail::Res;
use plait_supervisor::slot::Slot;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Longest wait for the answer of a server, at a timing scale of 1. It is shorter than that of a front door's check.
const ASK_MAX: Duration = Duration::from_millis(400);
/// Longest wait of a new connection for a primary.
const WAIT_MAX: Duration = Duration::from_secs(10);
const FACTS: [&str; 12] = [
    "role",
    "blocked_clients",
    "master_link_down_since_seconds",
    "master_sync_in_progress",
    "master_host",
    "master_link_status",
    "master_repl_offset",
    "loading",
    "used_memory",
    "maxmemory",
    "maxmemory_policy",
    "evicted_keys",
];

pub(crate) async fn keep(keeper: Rc<Keeper>, mut ports: Vec<TcpListener>) -> Res<()> {
    let (asked, passing) = (keeper.clone(), keeper.clone());
    let told = Rc::new(Cell::new(Trouble::None));
    keeper::report(ports.pop().expect("a port for the health"), move |_| look(asked.clone(), told.clone()));
    let (chosen, primary) = watch::channel(Chosen::now(&keeper.place).primary);
    let clients = ports.pop().expect("a port for clients");
    keeper::accept(&keeper, crate::Service::Cache, clients, move |client| {
        carry(passing.clone(), client, primary.clone())
    });
    loop {
        sleep(LOOK_EVERY).await;
        let now = Chosen::now(&keeper.place).primary;
        chosen.send_if_modified(|known| std::mem::replace(known, now) != now);
    }
}

/// Connects from this node's address, so that a cut meets the connection.
async fn connect(keeper: &Keeper, to: Slot) -> std::io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(address(keeper.slot, 0))?;
    socket.connect(address(to, keeper.block.port(&REPLICA, to))).await
}

/// Carries a client to the primary, until another server is chosen.
async fn carry(keeper: Rc<Keeper>, mut client: TcpStream, mut primary: watch::Receiver<Slot>) {
    let reach = async {
        loop {
            let to = *primary.borrow_and_update();
            tokio::select! {
                server = connect(&keeper, to) => match server {
                    Ok(server) => return server,
                    Err(_) => sleep(LOOK_EVERY).await,
                },
                _ = primary.changed() => {}
            }
        }
    };
    let Ok(server) = timeout(WAIT_MAX, reach).await else {
        let _ = client.write_all(b"-MASTERDOWN this node reaches no primary; ask `plait status`\r\n").await;
        return;
    };
    tokio::select! {
        () = keeper::carry(client, server) => {}
        _ = primary.changed() => {}
    }
}

/// Asks this node's server at a port for a text. `None` without an answer in time.
async fn ask(keeper: &Keeper, door: &Door, words: &[&str]) -> Option<String> {
    let talk = async {
        let mut server =
            AsyncConnection::open(address(keeper.slot, keeper.block.port(door, keeper.slot))).await?;
        if let Some(password) = keeper.settings.cache_password() {
            let login = server.ask(&["AUTH", &password]).await?;
            // The server closes the connection after this answer.
            if matches!(&login, Answer::Error(why) if why.contains("max number of clients")) {
                return Ok(login);
            }
        }
        server.ask(words).await
    };
    // Of a setting's name and its value, the value counts.
    let answer = match timeout(ASK_MAX * keeper.scale, talk).await.ok()?.ok()? {
        Answer::List(mut pair) => pair.pop()?,
        other => other,
    };
    match answer {
        Answer::Bytes(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
        Answer::Text(text) | Answer::Error(text) => Some(text),
        _ => None,
    }
}

/// `told` is the trouble that the last event has named. The front door asks the primary five times a second.
async fn look(keeper: Rc<Keeper>, told: Rc<Cell<Trouble>>) -> Health {
    let quorum = ["SENTINEL", "CKQUORUM", SERVICE];
    let (info, quorum) = tokio::join!(ask(&keeper, &REPLICA, &["INFO"]), ask(&keeper, &SENTINEL, &quorum));
    let mut health =
        health(keeper.slot, Chosen::now(&keeper.place).primary, info.as_deref(), quorum.as_deref());
    if health.is_primary && overflow::is_repeated(&keeper.place, keeper.slot) {
        let limit = ask(&keeper, &REPLICA, &["CONFIG", "GET", "client-output-buffer-limit"]).await;
        let are_in_step = info.as_deref().is_some_and(|info| info.matches("state=online").count() >= 2);
        if are_in_step || limit.is_some_and(overflow::has_other_limit) {
            overflow::forget(&keeper.place, keeper.slot);
        } else {
            health.facts.insert(DROPS_REPLICAS.to_owned(), true.to_string());
        }
    }

    let (trouble, text) = match info {
        None => return health,
        Some(refusal) if refusal.starts_with("BUSY") => {
            (Trouble::LongScript, "runs a long script, and refuses other commands")
        }
        Some(_) if health.is_primary && health.is_out_of_memory() => {
            (Trouble::OutOfMemory, "has reached maxmemory, and refuses writes")
        }
        Some(_) if health.drops_replicas() => (
            Trouble::ReplicaOverflow,
            "drops its replicas again and again, at its client-output-buffer-limit",
        ),
        Some(_) if told.get() == Trouble::ReplicaOverflow => (Trouble::None, "no longer drops its replicas"),
        Some(_) => (Trouble::None, "takes commands again"),
    };
    if trouble != told.get() {
        told.set(trouble);
        keeper.tell_trouble("Redis", text, trouble);
    }
    health
}

/// `info` is the server's answer to INFO, and `quorum` the Sentinel's to CKQUORUM.
fn health(slot: Slot, primary: Slot, info: Option<&str>, quorum: Option<&str>) -> Health {
    let pairs = info.unwrap_or_default().lines().filter_map(|line| line.split_once(':'));
    let votes = quorum.and_then(|text| text.split(' ').nth(1)).filter(|count| count.parse::<u8>().is_ok());
    let pairs =
        pairs.filter(|(name, _)| FACTS.contains(name)).chain(votes.map(|count| ("usable_sentinels", count)));
    let facts: BTreeMap<String, String> =
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    let fact = |name: &str| facts.get(name).map_or("", String::as_str);
    let (is_in_step, role) = match (fact("role"), slot_at(fact("master_host"))) {
        ("", _) => (false, info.and_then(|it| it.lines().next()).unwrap_or("no answer").to_owned()),
        _ if fact("loading") == "1" => (false, "loads its data".to_owned()),
        ("master", _) if slot == primary => (true, "primary".to_owned()),
        ("master", _) => (false, format!("a second primary beside {primary}")),
        (_, Some(of)) if fact("master_link_status") == "up" => (of == primary, format!("replica of {of}")),
        (_, of) => (false, format!("replica without a link to {}", of.unwrap_or(primary))),
    };
    let sentinel = votes.map_or("no Sentinel".to_owned(), |count| format!("{count} of 3 Sentinels"));
    Health {
        serves: is_in_step && votes.is_some(),
        is_primary: is_in_step && slot == primary,
        holds_writes: false,
        text: format!("{role}, {sentinel}"),
        position: fact("master_repl_offset").parse().ok(),
        facts,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_chosen_primary_and_its_linked_replicas_serve() {
        let [n1, n2, n3] = Slot::ALL;
        let of = |slot, primary, info| {
            let health = health(slot, primary, info, Some("OK 3 usable Sentinels. Quorum can be reached"));
            (health.serves, health.is_primary, health.text.replace(", 3 of 3 Sentinels", ""))
        };
        let replica = Some("role:slave\r\nmaster_host:127.0.1.1\r\nmaster_link_status:up\r\n");
        assert_eq!(of(n1, n1, Some("role:master\r\n")), (true, true, "primary".into()));
        assert_eq!(of(n1, n2, Some("role:master\r\n")), (false, false, "a second primary beside n2".into()));
        assert_eq!((of(n3, n1, replica).0, of(n3, n2, replica).0), (true, false));
        assert_eq!(of(n1, n1, None), (false, false, "no answer".into()));
    }
}
