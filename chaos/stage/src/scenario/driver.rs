//! The driver of the simulated cluster. Each step is a task on one of the playground's connections.

use super::cluster;
use super::image::Image;
use super::link::{Footprint, Link, Shared, StepTrace};
use super::rules::Rules;
use crate::clients::{DATABASE, WAY_NS};
use crate::stage::{Hand, Stage};
use crate::{MS, SECOND, command, nodes};
use plait_base::Slot;
use plait_replica::SqlImage;
use plait_scenario::{
    Action, Answer, Call, ConnectionId, Driver, KnownTable, Like, Moment, Patience, Service, Variables,
};
use plait_sql::{Client, Collation, DrawLog, Drawn, Steering};
use plait_words::fail::Res;
use plait_words::fault::Fault;
use plait_words::slot::Slot as Node;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

/// A request waits for another session if it has no answer while the log stands still for this long.
const QUIET_NS: u64 = 15 * MS;
/// Time in which a node releases the locks of a closed connection.
const RELEASE_NS: u64 = 4 * MS;
const MOMENT_NS_MAX: u64 = 60 * SECOND;
/// The default collation of a cluster that `plait up` makes.
const COLLATION: &str = "utf8mb4_general_ci";
const ROUND_NS: u64 = 100 * MS;
/// With this many time slices for each log entry of a round, a request has only computed, for about a million rows.
const ENDLESS_SLICES: u64 = 500;
const USER: &str = "plait";

/// For each SQL connection of each session, its `CONNECTION_ID()` and the other values that it has drawn.
#[derive(Default)]
pub struct Draws(BTreeMap<(String, usize), (u32, DrawLog)>);

impl Draws {
    /// The draws for another run, which then gets the same values.
    pub fn replayed(&self) -> Draws {
        let replay = |log: &DrawLog| DrawLog::replaying(log.values().clone());
        Draws(self.0.iter().map(|(key, (id, log))| (key.clone(), (*id, replay(log)))).collect())
    }

    pub(super) fn of_set_up(mut self) -> Draws {
        self.0.retain(|(session, _), _| session == "setup");
        self
    }

    /// The values of a session's connections.
    pub fn of_session(&self, name: &str) -> Vec<((String, usize), Drawn)> {
        let own = self.0.iter().filter(|((session, _), _)| session == name);
        own.map(|(key, (_, log))| (key.clone(), log.values().clone())).collect()
    }

    /// The draws for a run on n1 whose connections get these values.
    pub fn dictating(values: impl Iterator<Item = ((String, usize), Drawn)>) -> Draws {
        let numbered = values.zip((1..).step_by(3));
        Draws(numbered.map(|((key, drawn), id)| (key, (id, DrawLog::replaying(drawn)))).collect())
    }
}

pub struct Simulated {
    hand: Hand,
    rules: Rules,
    image: Option<Arc<Image>>,
    links: Vec<Rc<Link>>,
    pub(super) draws: Draws,
    shared: Rc<Shared>,
    /// The sessions whose procedures pause.
    pausing: BTreeSet<String>,
    /// Until this time, writes may wait for the lease of a node that has fallen silent.
    leases_end_ns: u64,
    last_entries: Rc<Cell<u64>>,
    /// The connections to the cache that were open when a planned failover began.
    followers: Vec<Rc<Link>>,
}

impl Simulated {
    /// Waits until a new cluster serves.
    pub(super) async fn start(
        hand: Hand,
        mut draws: Draws,
        rules: Rules,
        image: Option<Arc<Image>>,
    ) -> Simulated {
        draws.0.extend(image.iter().flat_map(|image| image.draws.0.clone()));

        let all_run =
            |stage: &Stage| stage.world.plan().slots().iter().all(|slot| stage.world.node(*slot).is_some());
        hand.until_true(u64::MAX, all_run).await;
        cluster::wait_until(&hand, cluster::has_reacted).await;

        nodes::lead(&hand, Slot::ALL[0]).await.expect("a cluster without faults can elect n1");
        cluster::wait_until(&hand, cluster::has_newest_rules).await;
        cluster::wait_until(&hand, cluster::has_reacted).await;
        Simulated {
            hand,
            shared: Rc::new(Shared::new(rules.like)),
            rules,
            image,
            links: Vec::new(),
            draws,
            pausing: BTreeSet::new(),
            leases_end_ns: 0,
            last_entries: Rc::default(),
            followers: Vec::new(),
        }
    }

    /// The number of entries that the log has got between the last step and its answer; 0 if it has no answer yet.
    pub fn entries_of_last_step(&self) -> u64 {
        self.last_entries.get()
    }

    /// Takes what a session's steps have used since the last call.
    pub fn take_footprint(&self, session: &str) -> Footprint {
        let mut all = Footprint::default();
        for link in self.links.iter().filter(|link| link.session == session) {
            let own = link.footprint.take();
            all.accesses.extend(own.accesses);
            all.has_committed |= own.has_committed;
        }
        all
    }

    pub(super) fn take_traces(&self) -> Vec<StepTrace> {
        self.shared.traces.take()
    }

    /// True if a session's step is inside `SLEEP`.
    pub fn is_sleeping(&self, session: &str) -> bool {
        let stage = self.hand.look();
        let own = self.links.iter().filter(|link| link.session == session && link.service == Service::Sql);
        own.filter_map(|link| link.connection.get()?.session(&stage))
            .any(|it| it.waiting_state() == "User sleep")
    }

    /// The keys of the cache that have more than `left_ms` to live, in the order of their ends.
    pub fn expiring_keys(&self, left_ms: u64) -> Vec<Vec<u8>> {
        let stage = self.hand.look();
        let Some((slot, node)) = stage.leader().and_then(|slot| Some((slot, stage.world.node(slot)?))) else {
            return Vec::new();
        };
        let now_ms = stage.world.node_now(slot).wall.0.unsigned_abs() / 1000;

        let mut keys = node.expiring_keys();
        keys.sort();
        keys.into_iter().filter(|(ends_ms, _)| *ends_ms > now_ms + left_ms).map(|(_, key)| key).collect()
    }

    pub(super) fn now_us(&self) -> i64 {
        (self.hand.now() / 1000) as i64
    }

    pub(super) fn sql_images(&self) -> Option<Vec<SqlImage>> {
        let world = &self.hand.look().world;
        world.plan().slots().iter().map(|slot| world.node(*slot)?.sql_image()).collect()
    }

    pub(super) fn last_index(&self) -> u64 {
        cluster::last_index(&self.hand.look())
    }

    pub(super) fn committers(&self) -> BTreeSet<String> {
        self.links.iter().filter(|link| link.has_committed.get()).map(|link| link.session.clone()).collect()
    }

    fn client(&mut self, session: &str, node: Node) -> Box<Client> {
        let earlier = self.links.iter().filter(|link| link.session == session).count();
        let new_id = 3 * self.links.len() as u32 + u32::from(node.get());
        let entry = self.draws.0.entry((session.to_owned(), earlier));
        let (id, log) = entry.or_insert_with(|| (new_id, DrawLog::default()));

        Box::new(Client {
            user: USER.to_owned(),
            configured: vec![USER.to_owned()],
            host: "127.0.0.1".to_owned(),
            database: Some(DATABASE.to_owned()),
            collation: Collation::named(COLLATION).expect("it exists"),
            globals: self.rules.globals.clone(),
            steering: Steering { pauses_procedures: self.pausing.contains(session), ..self.rules.steering },
            connection: *id,
            draws: Some(log.clone()),
            ..Client::default()
        })
    }

    /// Ends the connections to the cache that their nodes no longer relay.
    fn end_relays(&self) {
        for link in self.links.iter().filter(|link| link.service == Service::Cache) {
            if let Some(connection) = link.connection.get().filter(|_| !link.is_open(&self.hand.look())) {
                connection.close(&self.hand);
            }
        }
    }
}

impl Driver for Simulated {
    fn is_single(&self) -> bool {
        self.rules.like == Like::Innodb
    }

    fn tables_since_set_up(&self) -> Option<Vec<KnownTable>> {
        let stage = self.hand.look();
        Some(self.image.as_ref()?.tables(stage.world.node(stage.leader()?)?))
    }

    fn variables(&self, connection: ConnectionId) -> Variables {
        self.links[connection.0].variables.borrow().clone()
    }

    fn pause_procedures(&mut self, session: &str) {
        self.pausing.insert(session.to_owned());
    }

    fn connect(&mut self, session: &str, service: Service, node: Node) -> ConnectionId {
        let client = (service == Service::Sql).then(|| self.client(session, node));
        if let Some(client) = &client {
            self.shared.names.borrow_mut().insert(client.connection.into(), session.to_owned());
        }

        let link = Link::new(&self.hand, session, service, command::slot(node), client, self.shared.clone());
        self.links.push(Rc::new(link));
        ConnectionId(self.links.len() - 1)
    }

    fn send(&mut self, connection: ConnectionId, calls: Arc<[Call]>) {
        let link = self.links[connection.0].clone();
        link.has_sent.set(false);
        let first_index = self.last_index();
        self.last_entries = Rc::default();
        let entries = self.last_entries.clone();
        // Galera's other nodes are usually quicker than the next client. The fault `slow` shows what happens otherwise.
        let awaits_others = self.rules.like == Like::Galera && link.service == Service::Sql;

        self.hand.spawn(async move |hand| {
            let answer = link.step(&hand, &calls).await;
            if awaits_others {
                hand.until_true(cluster::REACTION_NS_MAX, cluster::has_no_lag).await;
            }
            entries.set(cluster::last_index(&hand.look()).saturating_sub(first_index));
            link.answer.replace(Some(answer));
        });
    }

    async fn send_with_fault(
        &mut self,
        connection: ConnectionId,
        calls: Arc<[Call]>,
        moment: Moment,
        faults: &[Action],
    ) -> Res<bool> {
        let link = self.links[connection.0].clone();
        let first_index = self.last_index();
        self.send(connection, calls);

        let has_come = |stage: &Stage| match moment {
            Moment::BeforeCommit => link.has_sent.get(),
            Moment::InCommit(number) => cluster::last_index(stage) >= first_index + u64::from(number),
            Moment::BeforeReply => link.answer.borrow().as_ref().is_some_and(Answer::is_success),
        };
        self.hand.until_true(MOMENT_NS_MAX, |stage| has_come(stage) || link.has_answer()).await;
        if !has_come(&self.hand.look()) {
            return Ok(false);
        }
        if moment == Moment::BeforeCommit {
            self.hand.sleep(WAY_NS + 1).await;
        }

        for fault in faults {
            self.act(fault).await?;
        }
        if moment == Moment::BeforeReply && !link.is_open(&self.hand.look()) {
            // The reply was still in the process that has ended.
            link.answer.replace(Some(Answer::Unknown));
        }
        Ok(true)
    }

    async fn wait(&mut self, connections: &[ConnectionId], patience: Patience) {
        let is_answered = |_: &Stage| connections.iter().any(|id| self.links[id.0].has_answer());
        let (round_ns, rounds) = match patience {
            Patience::Brief => (QUIET_NS, MOMENT_NS_MAX / QUIET_NS),
            Patience::UpTo(span) => (ROUND_NS, span.as_nanos() as u64 / ROUND_NS),
        };

        for _ in 0..rounds {
            let index = self.last_index();
            let slices = self.hand.look().time_slices;
            if self.hand.until_true(round_ns, is_answered).await {
                return;
            }

            let entries = self.last_index().saturating_sub(index);
            let is_endless = self.hand.look().time_slices - slices > ENDLESS_SLICES * (entries + 1);
            if is_endless || patience == Patience::Brief && entries == 0 {
                return;
            }
        }
    }

    fn take_answer(&mut self, connection: ConnectionId) -> Option<Answer> {
        self.links[connection.0].answer.take()
    }

    fn is_in_transaction(&self, connection: ConnectionId) -> bool {
        self.links[connection.0].is_in_transaction.get()
    }

    async fn close(&mut self, connection: ConnectionId) {
        let link = &self.links[connection.0];
        link.is_closed.set(true);
        if let Some(connection) = link.connection.get() {
            connection.close(&self.hand);
            self.hand.sleep(RELEASE_NS).await;
        }
    }

    async fn act(&mut self, action: &Action) -> Res<()> {
        if let Action::Fault(Fault::Pause(_) | Fault::PowerOff(Some(_))) = action {
            let lease_ns = self.hand.look().world.plan().limits.lease_ms * MS;
            self.leases_end_ns = self.hand.now() + lease_ns + lease_ns / 5;
        }
        if let Action::Failover(_) | Action::Fault(Fault::Stop(_)) = action {
            let relayed = self.links.iter().filter(|link| link.service == Service::Cache);
            self.followers.extend(relayed.filter(|link| link.is_open(&self.hand.look())).cloned());
        }

        cluster::act(&self.hand, action).await?;
        self.end_relays();
        Ok(())
    }

    async fn settle(&mut self) -> Res<()> {
        self.hand.sleep(self.leases_end_ns.saturating_sub(self.hand.now()).max(RELEASE_NS)).await;
        cluster::wait_until(&self.hand, cluster::has_reacted).await;

        self.end_relays();
        for link in std::mem::take(&mut self.followers) {
            link.follow_primary(&self.hand).await;
        }
        Ok(())
    }

    async fn leader(&mut self) -> Option<Node> {
        self.hand.look().leader().map(|slot| Node::ALL[slot.at()])
    }

    async fn serving(&mut self) -> Vec<Node> {
        cluster::wait_until(&self.hand, cluster::is_level).await;
        Node::ALL.into_iter().filter(|node| self.hand.look().serves(command::slot(*node))).collect()
    }
}
