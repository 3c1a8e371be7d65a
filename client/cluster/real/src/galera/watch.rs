//! Asks a MariaDB server for Galera's status variables, and records their changes as events.

use super::config::{self, KEEPER, SOCKET};
use super::joining::Joining;
use crate::health::{BLOCKED_DEFINITION, Health};
use crate::keeper::Keeper;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row};
use plait_supervisor::events::Trouble;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Longest wait for the server's answer, at a timing scale of 1.
const ASK_MAX: Duration = Duration::from_secs(2);
/// Flow control counts as holding the writes once it has let nothing commit for this long.
const HELD_MIN: Duration = Duration::from_secs(1);
/// The settings on which Galera's promises depend, those that refuse clients, and those with which sessions begin.
const SETTINGS: &str = "SHOW GLOBAL VARIABLES WHERE variable_name IN ('innodb_flush_log_at_trx_commit', \
    'innodb_snapshot_isolation', 'wsrep_sync_wait', 'wsrep_desync', 'wsrep_on', 'wsrep_reject_queries', \
    'sql_mode', 'time_zone', 'transaction_isolation', 'tx_isolation')";
/// A user's `my.cnf` may have other defaults.
const SESSION: &str = "SET wsrep_sync_wait = 0, sql_mode = '', wsrep_OSU_method = TOI, autocommit = 1, tx_read_only = 0, \
    max_statement_time = 0, sql_select_limit = 18446744073709551615, sql_big_selects = 1, max_session_mem_used = 1 << 40";
const FACTS: [&str; 12] = [
    "wsrep_cluster_status",
    "wsrep_cluster_size",
    "wsrep_local_state_comment",
    "wsrep_ready",
    "wsrep_last_committed",
    "wsrep_cluster_conf_id",
    "wsrep_local_recv_queue",
    "wsrep_local_cert_failures",
    "wsrep_local_bf_aborts",
    "wsrep_flow_control_active",
    "wsrep_flow_control_sent",
    "wsrep_flow_control_paused_ns",
];

pub struct Watch {
    keeper: Rc<Keeper>,
    secret: String,
    connection: Mutex<Option<Conn>>,
    /// The reason why the server does not answer yet. `None` after its first answer.
    phase: RefCell<Option<String>>,
    /// True until a server that has begun the cluster has made the users.
    pub lacks_accounts: Cell<bool>,
    holds_writes: Cell<bool>,
    blocked_definition: RefCell<Option<String>>,
}

/// A row of the process list, if it is a change of a definition that has waited for a second for another session's lock.
fn as_blocked_definition(process: &Row) -> Option<String> {
    const CHANGES: [&str; 6] = ["ALTER", "CREATE", "DROP", "OPTIMIZE", "RENAME", "TRUNCATE"];

    let text = |column: &str| process.get_opt::<Option<String>, _>(column)?.ok()?;
    let seconds = process.get_opt::<u64, _>("Time")?.ok()?;
    let statement = plait_base::shape::outline(&text("Info")?);
    let is_change = CHANGES
        .iter()
        .any(|verb| statement.get(..verb.len()).is_some_and(|it| it.eq_ignore_ascii_case(verb)));

    (is_change && seconds >= 1 && text("State")?.ends_with("metadata lock")).then_some(statement)
}

fn health(facts: BTreeMap<String, String>, holds_writes: bool) -> Health {
    let fact = |name: &str| facts.get(name).map_or("?", String::as_str);
    if fact("wsrep_on") == "OFF" {
        return Health { facts, ..Health::out("has wsrep_on = OFF") };
    }

    let rejects = fact("wsrep_reject_queries").starts_with("ALL");
    let holds_writes = holds_writes && fact("wsrep_flow_control_active") != "false";
    let (state, component) = (fact("wsrep_local_state_comment"), fact("wsrep_cluster_status"));
    let is_primary = component == "Primary";
    let flow = match (facts.contains_key(BLOCKED_DEFINITION), holds_writes) {
        (true, _) => ", a change of a definition waits for a lock",
        (false, true) => ", flow control",
        (false, false) => "",
    };
    Health {
        serves: is_primary && state == "Synced" && fact("wsrep_ready") == "ON" && !rejects,
        is_primary,
        holds_writes,
        text: format!("{state}, {component} with {} of 3{flow}", fact("wsrep_cluster_size")),
        position: fact("wsrep_last_committed").parse().ok(),
        facts,
    }
}

/// The trouble of a server whose health has changed from `before` to `now`.
fn trouble(before: &Health, now: &Health) -> Trouble {
    let was_outside = before.fact("wsrep_cluster_status") == "non-Primary";
    if now.is_inconsistent() {
        Trouble::Inconsistent
    } else if now.blocked_definition().is_some() {
        Trouble::BlockedDefinition
    } else if now.holds_writes {
        Trouble::FlowControl
    } else if !now.is_primary {
        Trouble::NonPrimary
    } else if was_outside && now.number("wsrep_cluster_size") == Some(1) {
        Trouble::Bootstrapped
    } else {
        Trouble::None
    }
}

impl Watch {
    pub fn new(keeper: Rc<Keeper>, secret: String) -> Watch {
        let (lacks_accounts, holds_writes, blocked_definition) = Default::default();
        let phase = RefCell::new(Some("starts".to_owned()));
        Watch {
            keeper,
            secret,
            connection: Mutex::default(),
            phase,
            lacks_accounts,
            holds_writes,
            blocked_definition,
        }
    }

    /// Says what the server does before it answers.
    pub fn enter(&self, phase: &str) {
        if self.phase.replace(Some(phase.to_owned())).as_deref() != Some(phase) {
            eprintln!("plait: this server {phase}");
            self.keeper.tell("Galera", phase);
        }
    }

    async fn connect(&self) -> Result<Conn, mysql_async::Error> {
        // The keeper works in the server's directory, because the whole path may be too long for a socket.
        let options = OptsBuilder::default().socket(Some(SOCKET)).user(Some(KEEPER)).pass(Some(&self.secret));
        // With the first two, the library asks the server nothing before the session is set up.
        Conn::new(options.max_allowed_packet(Some(1 << 20)).wait_timeout(Some(28_800)).init(vec![SESSION]))
            .await
    }

    async fn ask(&self) -> Result<BTreeMap<String, String>, mysql_async::Error> {
        // A connection whose question is dropped or fails is not put back.
        let mut kept = self.connection.lock().await;
        let mut connection = match kept.take() {
            Some(open) => open,
            None => self.connect().await?,
        };
        let mut rows: Vec<(String, String)> = connection.query("SHOW GLOBAL STATUS LIKE 'wsrep%'").await?;
        rows.retain(|(name, _)| FACTS.contains(&name.as_str()));
        rows.extend(connection.query::<(String, String), _>(SETTINGS).await?);
        *kept = Some(connection);

        rows.extend(self.blocked_definition.borrow().clone().map(|it| (BLOCKED_DEFINITION.to_owned(), it)));
        Ok(rows.into_iter().collect())
    }

    async fn find_blocked_definition(&self) -> Option<String> {
        let mut kept = self.connection.lock().await;
        let mut connection = kept.take()?;
        let processes: Vec<Row> = connection.query("SHOW PROCESSLIST").await.ok()?;
        *kept = Some(connection);
        processes.iter().find_map(as_blocked_definition)
    }

    pub async fn look(&self) -> Health {
        // A server that is starting may listen long before it answers.
        if let Some(phase) = self.phase.borrow().clone() {
            return Health::out(phase);
        }
        match timeout(ASK_MAX * self.keeper.scale, self.ask()).await {
            Ok(Ok(_)) if self.lacks_accounts.get() => Health::out("makes its users"),
            Ok(Ok(facts)) => health(facts, self.holds_writes.get()),
            Ok(Err(mysql_async::Error::Server(refusal))) => {
                Health::out(format!("refuses: {}", refusal.message))
            }
            _ => Health::out("no answer"),
        }
    }

    async fn make_accounts(&self) -> Result<(), mysql_async::Error> {
        // A user that was taken out of the settings must lose its account. Those that SQL has made keep theirs.
        let record = self.keeper.place.real().join("users.json");
        let earlier: Vec<String> = serde_json::from_str(&crate::keeper::text_of(&record)).unwrap_or_default();

        let mut connection = self.connect().await?;
        for statement in config::accounts(&self.keeper.settings, &earlier) {
            connection.query_drop(statement).await?;
        }
        let users: Vec<String> = self.keeper.settings.users().into_iter().map(|(name, _)| name).collect();
        std::fs::write(record, serde_json::json!(users).to_string())?;
        connection.disconnect().await
    }

    /// Follows a server that has just been started, for ever. Its turn to join ends with its first answer.
    pub async fn follow(self: Rc<Watch>, joining: Joining) {
        while !matches!(self.ask().await, Ok(_) | Err(mysql_async::Error::Server(_))) {
            if self.keeper.dir.join("data/sst_in_progress").exists() {
                self.enter("is a Joiner, and gets a state transfer");
            }
            sleep(LOOK_EVERY).await;
        }
        drop(joining);
        self.phase.take();
        self.keeper.end_in_order();
        let mut told = Health::default();
        let mut progress = (None, Instant::now());
        let mut listed_at = Instant::now();
        loop {
            if listed_at.elapsed() >= HELD_MIN {
                let found = timeout(ASK_MAX * self.keeper.scale, self.find_blocked_definition()).await;
                self.blocked_definition.replace(found.ok().flatten());
                listed_at = Instant::now();
            }
            if self.lacks_accounts.get() {
                let made =
                    self.make_accounts().await.inspect_err(|error| eprintln!("plait: no users yet: {error}"));
                self.lacks_accounts.set(made.is_err());
            }
            let health = self.look().await;
            if health.position != progress.0 || health.fact("wsrep_flow_control_active") != "true" {
                progress = (health.position, Instant::now());
            }
            self.holds_writes.set(health.is_primary && progress.1.elapsed() >= HELD_MIN);

            if !health.facts.is_empty() && health.text != told.text {
                self.keeper.tell_trouble("Galera", &format!("is {}", health.text), trouble(&told, &health));
                told = health;
            }
            sleep(LOOK_EVERY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_synced_member_of_the_primary_component_serves() {
        let of = |component: &str, state: &str| {
            let facts = FACTS.into_iter().zip([component, "2", state, "ON", "41"]);
            health(facts.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(), false)
        };
        let synced = of("Primary", "Synced");
        assert_eq!(
            (synced.serves, &*synced.text, synced.position),
            (true, "Synced, Primary with 2 of 3", Some(41))
        );
        assert!(!of("Primary", "Donor/Desynced").serves && !of("non-Primary", "Initialized").is_primary);
    }
}
