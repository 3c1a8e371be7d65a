//! The health and the role of each node's real servers, as their keepers report them.

use crate::{Service, plan};
use plait_supervisor::cluster::{self, Cluster, service_word};
use plait_supervisor::home::Place;
use plait_supervisor::http;
use plait_supervisor::ports::{Block, local};
use plait_supervisor::slot::Slot;
use plait_supervisor::supervise::Role;
use plait_supervisor::supervise::talk::{NodeState, UnitView};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// Longest wait for a keeper's answer, at a timing scale of 1.
const ASK_MAX: Duration = Duration::from_millis(700);

/// The fact of GlusterFS that lists the nodes whose bricks a mount reaches.
pub(crate) const REACHES: &str = "bricks_reached";

/// The fact of GlusterFS that says that a node's own brick has ended.
pub(crate) const BRICK_ENDED: &str = "brick_ended";
/// A replica of Redis that has had no link for longer does not get one by itself, in seconds.
const UNLINKED_S_MAX: u64 = 60;

/// The fact of Galera with a change of a definition that waits for another session's lock.
pub(crate) const BLOCKED_DEFINITION: &str = "blocked_definition";
/// The fact of a primary of Redis whose replicas keep overflowing their output buffers.
pub(crate) const DROPS_REPLICAS: &str = "drops_replicas";
/// The facts of Galera with which new sessions begin.
pub const DEFAULTS: [&str; 4] = ["sql_mode", "time_zone", "transaction_isolation", "tx_isolation"];

/// The path at which the keeper of GlusterFS tries a write.
pub(crate) const TRY_WRITE: &str = "/writez";

/// The state of one service on one node.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// True if the node's copy is in step, and takes clients.
    pub serves: bool,
    /// True for a member of Galera's Primary component, the Redis that the Sentinels have chosen, and a mount with a quorum.
    pub is_primary: bool,
    /// True while Galera lets no write commit: because of flow control, or while it waits for a member that has failed.
    pub holds_writes: bool,
    /// The state in a few words, as in `Synced, Primary with 3 of 3`.
    pub text: String,
    /// Galera's last committed seqno, Redis's replication offset, or the entries that a brick has to heal.
    pub position: Option<u64>,
    /// Further facts, by the program's own names.
    pub facts: BTreeMap<String, String>,
}

impl Health {
    /// The health of a server that does not serve, for this reason.
    pub(crate) fn out(why: impl Into<String>) -> Health {
        Health { text: why.into(), ..Health::default() }
    }

    /// A fact by the program's own name. It is empty if it is not known.
    pub fn fact(&self, name: &str) -> &str {
        self.facts.get(name).map_or("", String::as_str)
    }

    pub fn number(&self, name: &str) -> Option<u64> {
        self.fact(name).parse().ok()
    }

    /// True if Galera has put this server out, because it could not apply what the others did.
    pub fn is_inconsistent(&self) -> bool {
        self.fact("wsrep_local_state_comment") == "Inconsistent"
    }

    /// The beginning of a change of a definition that has waited for a while for another session's lock.
    pub fn blocked_definition(&self) -> Option<&str> {
        self.facts.get(BLOCKED_DEFINITION).map(String::as_str)
    }

    pub fn drops_replicas(&self) -> bool {
        self.facts.contains_key(DROPS_REPLICAS)
    }

    pub fn has_lost_its_brick(&self) -> bool {
        self.facts.contains_key(BRICK_ENDED)
    }

    /// True if the server does not serve, and shows no sign of starting, joining or catching up.
    pub fn is_stuck(&self) -> bool {
        let refuses = ["refuses", "NOAUTH", "NOPERM", "ERR"].iter().any(|word| self.text.starts_with(word));
        let is_unlinked = self.number("master_link_down_since_seconds") > Some(UNLINKED_S_MAX);
        !self.serves && (refuses || is_unlinked && self.fact("master_sync_in_progress") == "0")
    }

    /// True if Redis is above its `maxmemory`, and may evict nothing.
    pub fn is_out_of_memory(&self) -> bool {
        let max = self.number("maxmemory").filter(|max| *max > 0);
        max.is_some() && self.number("used_memory") > max && self.fact("maxmemory_policy") == "noeviction"
    }

    /// Lets a node's keeper try a write through its mount of GlusterFS.
    pub async fn of_write(block: Block, slot: Slot, patience: Duration) -> Health {
        Health::at(block, Service::Files, slot, TRY_WRITE, patience).await
    }

    pub async fn of(block: Block, service: Service, slot: Slot, patience: Duration) -> Health {
        Health::at(block, service, slot, "/readyz", patience).await
    }

    async fn at(block: Block, service: Service, slot: Slot, path: &str, patience: Duration) -> Health {
        let answer = http::get(local(block.health(service, slot)), path, patience).await;
        let health = answer.ok().and_then(|answer| serde_json::from_str(&answer.body).ok());
        health.unwrap_or_else(|| Health::out("no answer"))
    }
}

/// The state of one real service on all nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub service: Service,
    pub nodes: [Health; 3],
}

async fn of_node(place: &Place, block: Block, units: &[UnitView], service: Service, slot: Slot) -> Health {
    let is_own = |unit: &&UnitView| unit.owner == Some(slot) && plan::service_of(unit.role) == Some(service);
    let (running, out): (Vec<&UnitView>, Vec<&UnitView>) =
        units.iter().filter(is_own).partition(|unit| unit.state == NodeState::Running);
    if let (true, Some(unit)) = (running.is_empty(), out.first()) {
        return Health::out(unit.state.word());
    }
    let health = Health::of(block, service, slot, ASK_MAX * cluster::timing_scale(place, slot)).await;
    match out.first() {
        None => health,
        Some(unit) => {
            Health { serves: false, text: format!("{} is {}", unit.name, unit.state.word()), ..health }
        }
    }
}

/// Asks the keepers of all real services. A unit that `units` shows as not running is described by that state.
pub async fn reports(place: &Place, units: &[UnitView]) -> Vec<Report> {
    let Ok(cluster) = Cluster::load(place) else { return Vec::new() };
    let mut reports = Vec::new();
    for service in cluster.real() {
        reports.push(Report::of(place, cluster.block(), units, service).await);
    }
    reports
}

impl Report {
    /// Asks the keepers of one service, and compares their views.
    pub async fn of(place: &Place, block: Block, units: &[UnitView], service: Service) -> Report {
        let [n1, n2, n3] = Slot::ALL.map(|slot| of_node(place, block, units, service, slot));
        let mut report = Report { service, nodes: tokio::join!(n1, n2, n3).into() };

        let is_out = |unit: &&UnitView| unit.role == Role::Galera && unit.state != NodeState::Running;
        report.compare_members(units.iter().filter(is_out).count() as u64);
        report.compare_mounts();
        report
    }

    /// The servers of Galera that are a Primary component beside the largest one. Of equal ones, the first counts.
    pub fn split_off(&self) -> Vec<Slot> {
        let size = |slot: Slot| {
            let node = &self.nodes[slot.at()];
            node.number("wsrep_cluster_size").filter(|_| node.fact("wsrep_cluster_status") == "Primary")
        };
        let Some(main) = Slot::ALL.into_iter().rev().max_by_key(|slot| size(*slot)) else {
            return Vec::new();
        };
        // Two views of one component share a member, so their sizes add up to more than three.
        main.others().filter(|other| size(main).zip(size(*other)).is_some_and(|(a, b)| a + b <= 3)).collect()
    }

    /// Corrects Galera servers that have not noticed a failure yet. `out` is the number of those that do not run.
    fn compare_members(&mut self, out: u64) {
        let split_off = self.split_off();
        for slot in &split_off {
            self.nodes[slot.at()].serves = false;
            self.nodes[slot.at()].text += ", apart from the others";
        }
        if !split_off.is_empty() {
            return;
        }

        let number = |it: &Health, name: &str| it.facts.get(name).and_then(|text| text.parse::<u64>().ok());
        let view = |it: &Health| number(it, "wsrep_cluster_conf_id").filter(|_| it.is_primary);
        let newest = self.nodes.iter().filter_map(view).max();
        for node in self.nodes.iter_mut().filter(|it| view(it).is_some()) {
            if view(node) < newest {
                (node.serves, node.is_primary) = (false, false);
                node.text += ", but the others have gone on";
            } else if number(node, "wsrep_cluster_size").is_some_and(|size| size + out > 3) {
                node.holds_writes = true;
                node.text += ", waits for a failed member";
            }
        }
    }

    /// Corrects a brick that is back, but that another node's mount does not write to yet.
    fn compare_mounts(&mut self) {
        let reaches =
            |from: &Health, to: Slot| from.facts.get(REACHES).map(|all| all.contains(&to.to_string()));
        for slot in Slot::ALL {
            let (own, nodes) = (&self.nodes[slot.at()], &self.nodes);
            let is_late = |other: &Slot| {
                reaches(own, *other) == Some(true) && reaches(&nodes[other.at()], slot) == Some(false)
            };
            if let Some(other) = slot.others().find(is_late).filter(|_| own.serves) {
                self.nodes[slot.at()].serves = false;
                self.nodes[slot.at()].text += &format!(", but {other} does not reach its brick");
            }
        }
    }

    fn names(&self, holds: impl Fn(&Health) -> bool) -> Vec<String> {
        Slot::ALL.into_iter().filter(|slot| holds(&self.nodes[slot.at()])).map(|it| it.to_string()).collect()
    }

    /// True if the servers say that a client can write. Only a probe shows it.
    pub fn is_available(&self) -> bool {
        let takes_writes = |it: &Health| if self.service == Service::Sql { it.serves } else { it.is_primary };
        self.nodes.iter().any(takes_writes) && !self.nodes.iter().any(|it| it.holds_writes)
    }

    /// True if all three copies serve.
    pub fn is_whole(&self) -> bool {
        self.is_available() && self.nodes.iter().all(|it| it.serves)
    }

    /// True if at least two copies serve, and each has reached the highest position of an earlier report.
    pub fn has_caught_up_with(&self, earlier: &Report) -> bool {
        let goal = earlier.nodes.iter().filter(|it| it.serves).filter_map(|it| it.position).max();
        let serving = self.nodes.iter().filter(|it| it.serves);
        goal.is_some() && serving.clone().count() >= 2 && serving.clone().all(|it| it.position >= goal)
    }

    /// One sentence on what clients of this service notice.
    pub fn sentence(&self) -> String {
        let (serving, primary) = (self.names(|it| it.serves), self.names(|it| it.is_primary));
        let state = match (self.service, &serving[..], &primary[..]) {
            _ if !self.split_off().is_empty() => "has more than one Primary component".to_owned(),
            _ if self.nodes.iter().any(|it| it.holds_writes) => "holds all writes back".to_owned(),
            (Service::Sql, [], []) => "has no Primary component, and refuses statements".to_owned(),
            (Service::Sql, [], _) => "has no node that is Synced".to_owned(),
            (Service::Files, _, []) => "has no quorum of bricks".to_owned(),
            (Service::Files, [], _) => "has no brick that is in step".to_owned(),
            (Service::Cache, _, []) => "has no primary".to_owned(),
            (Service::Cache, _, [primary, ..]) => {
                let is_replica =
                    |it: &Health| !it.is_primary && (it.serves || it.fact("master_link_status") == "up");
                let replicas = self.names(is_replica).len() as u64;
                format!(
                    "has its primary on {primary}, with {}",
                    plait_supervisor::text::counted(replicas, "replica")
                )
            }
            (_, [_, _, _], _) => "serves on all three nodes".to_owned(),
            _ => format!("serves on {}", serving.join(" and ")),
        };
        format!("{} {state}.", crate::program(self.service))
    }

    /// The promise of the real program with the settings that its servers have now.
    pub fn promise(&self) -> &'static str {
        let any = |name: &str, values: &[&str]| self.nodes.iter().any(|it| values.contains(&it.fact(name)));
        match self.service {
            _ if self.nodes.iter().all(|it| it.facts.is_empty()) => "not known: no server answers",
            Service::Sql if !self.split_off().is_empty() => {
                "Galera: none in a split brain; one side loses its writes"
            }
            Service::Sql if any("innodb_flush_log_at_trx_commit", &["0"]) => {
                "Galera: commits are not flushed, so a crash of all nodes loses acknowledged writes"
            }
            Service::Sql if any("innodb_flush_log_at_trx_commit", &["2"]) => {
                "Galera: commits are not synced, so a power cut of all nodes loses acknowledged writes"
            }
            Service::Sql => match (
                any("wsrep_sync_wait", &["0", "2", "4", "6"]),
                any("innodb_snapshot_isolation", &["ON"]),
            ) {
                (true, false) => "Galera: an acknowledged write stays; reads can be stale, and updates lost",
                (true, true) => {
                    "Galera: an acknowledged write stays; reads can be stale; a late update gets 1020"
                }
                (false, false) => {
                    "Galera: an acknowledged write stays; reads wait for it; updates can be lost"
                }
                (false, true) => {
                    "Galera: an acknowledged write stays; reads wait for it; a late update gets 1020"
                }
            },
            Service::Cache if any("maxmemory", &["0"]) => {
                "Redis: acknowledged writes can be lost; its memory has no limit"
            }
            Service::Cache if any("maxmemory_policy", &["noeviction"]) => {
                "Redis: acknowledged writes can be lost; when it is full, it refuses writes"
            }
            Service::Cache
                if self.nodes.iter().any(|it| it.fact("maxmemory_policy").starts_with("volatile")) =>
            {
                "Redis: acknowledged writes can be lost, and keys that expire can be evicted"
            }
            Service::Cache => "Redis: acknowledged writes can be lost, and any key can be evicted",
            Service::Files => {
                "GlusterFS: writes need two bricks; a silent one holds all mounts for 42 to 84 s"
            }
        }
    }

    pub fn json(&self) -> Value {
        let nodes: BTreeMap<String, &Health> =
            Slot::ALL.iter().map(Slot::to_string).zip(&self.nodes).collect();
        json!({
            "service": service_word(self.service), "program": crate::program(self.service),
            "available": self.is_available(), "sentence": self.sentence(), "nodes": nodes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(service: Service, nodes: [(bool, bool, u64); 3]) -> Report {
        let health =
            |(serves, is_primary, at)| Health { serves, is_primary, position: Some(at), ..Health::default() };
        Report { service, nodes: nodes.map(health) }
    }

    #[test]
    fn a_service_is_available_only_if_a_client_can_write() {
        let (good, out) = ((true, true, 7), (false, false, 0));
        let mut sql = report(Service::Sql, [good, out, good]);
        assert_eq!((sql.is_available(), &*sql.sentence()), (true, "MariaDB Galera serves on n1 and n3."));
        sql.nodes[0].holds_writes = true;
        assert!(!sql.is_available() && sql.sentence().contains("holds all writes"));
        assert!(report(Service::Sql, [out; 3]).sentence().contains("no Primary"));
        assert!(!report(Service::Cache, [out, (true, false, 7), (true, false, 7)]).is_available());
    }

    #[test]
    fn a_server_that_has_not_noticed_a_failure_is_not_believed() {
        let of = |views: [(u64, u64); 3], out| {
            let mut report = report(Service::Sql, views.map(|(id, _)| (id > 0, id > 0, 7)));
            for (node, (id, size)) in report.nodes.iter_mut().zip(views) {
                let facts = [("wsrep_cluster_conf_id", id), ("wsrep_cluster_size", size)];
                node.facts = facts.map(|(name, value)| (name.to_owned(), value.to_string())).into();
                node.facts
                    .extend((id > 0).then(|| ("wsrep_cluster_status".to_owned(), "Primary".to_owned())));
            }
            report.compare_members(out);
            report.sentence()
        };
        assert_eq!(of([(5, 2), (5, 2), (4, 3)], 0), "MariaDB Galera serves on n1 and n2.");
        assert_eq!(of([(4, 3), (4, 3), (0, 0)], 1), "MariaDB Galera holds all writes back.");
        assert_eq!(of([(5, 2), (5, 2), (0, 0)], 1), "MariaDB Galera serves on n1 and n2.");
        for split in [[(5, 2), (5, 2), (5, 1)], [(5, 1), (0, 0), (6, 1)]] {
            assert_eq!(of(split, 0), "MariaDB Galera has more than one Primary component.");
        }
    }

    #[test]
    fn a_copy_that_is_behind_has_not_caught_up() {
        let at = |a, b| report(Service::Cache, [(true, true, a), (true, false, b), (false, false, 0)]);
        assert!(at(12, 10).has_caught_up_with(&at(10, 8)) && !at(12, 9).has_caught_up_with(&at(10, 8)));
    }
}
