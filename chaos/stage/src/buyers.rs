//! Runs `load buyers` on the simulated cluster, and keeps what the picture shows of it.

use crate::clients::{Connection, ServiceLink};
use crate::stage::{Hand, Stage};
use crate::{SECOND, loads, nodes};
use plait_base::Slot;
use plait_load::buyers::{
    self, Model, Options, Records, Request, Snapshot, Step, Stock, UNITS, UnitState, Units,
};
use plait_load::client::{self, Network};
use plait_load::{Answer, Service, tasks};
use plait_story::Witness;
use plait_words::fail::{Fail, Res};
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The load ends after this many visits, because the orders stay in the memory of three nodes.
const VISITS_MAX: u64 = 60_000;
const PUBLISH_EVERY: Duration = Duration::from_millis(50);
/// Ended requests are kept for this long, which is the length of the chart.
const KEPT: Duration = Duration::from_secs(32);

/// The newest load of buyers, as the page shows it.
#[derive(Default)]
pub struct Shop {
    snapshot: Option<Snapshot>,
    ended: VecDeque<Request>,
    is_open: bool,
    /// The modelled units that don't run.
    faults: BTreeMap<String, UnitState>,
}

impl Shop {
    /// The snapshot, and the requests that have ended after the moment `since_ns`.
    pub fn json(&self, since_ns: u64) -> Value {
        let Some(snapshot) = &self.snapshot else { return Value::Null };
        let first = self.ended.partition_point(|request| request.to < Some(Duration::from_nanos(since_ns)));
        let ended: Vec<&Request> = self.ended.range(first..).collect();
        json!({ "buyers": snapshot, "has_ended": !self.is_open, "ended": ended })
    }
}

/// Kills, stops, pauses or starts a modelled unit.
pub fn set_unit(stage: &mut Stage, unit: &str, state: UnitState) -> Res<String> {
    if !stage.shop.is_open {
        return Err(Fail::state(
            format!("there is no unit '{unit}'"),
            "the site exists only while buyers come",
        )
        .next("load buyers"));
    }

    let before = stage.shop.faults.get(unit).copied().unwrap_or_default();
    if before == state || before >= UnitState::Stopped && state != UnitState::Running {
        let fail = Fail::state(format!("nothing is done to {unit}"), format!("it is {}", before.word()));
        return Err(fail.next("choose another unit"));
    }

    stage.shop.faults.remove(unit);
    if state == UnitState::Running {
        stage.tell(unit, if before == UnitState::Paused { "resumed" } else { "unit_started" }, &[]);
        return Ok(format!("{unit} runs"));
    }
    stage.shop.faults.insert(unit.to_owned(), state);
    stage.tell(unit, state.word(), &[]);
    Ok(format!("{unit} is {}", state.word()))
}

/// Lets the modelled units of one node run again, or all of them.
pub fn revive(stage: &mut Stage, node: Option<Slot>) {
    let prefix = node.map_or(String::new(), |node| format!("{node}/"));
    for unit in UNITS.into_iter().filter(|unit| unit.starts_with(&prefix)) {
        if stage.shop.faults.remove(unit).is_some() {
            stage.tell(unit, "unit_started", &[]);
        }
    }
}

/// A connection that is closed when it is dropped.
struct OwnedLink<'a>(ServiceLink<'a>);

impl Drop for OwnedLink<'_> {
    fn drop(&mut self) {
        self.0.connection.close(self.0.hand);
    }
}

impl client::Connection for OwnedLink<'_> {
    async fn ask(&mut self, text: &str) -> Answer {
        self.0.ask(text).await
    }
}

struct Simulated<'a>(&'a Hand);

impl<'a> Network for Simulated<'a> {
    type Connection = OwnedLink<'a>;

    fn now(&self) -> Duration {
        Duration::from_nanos(self.0.now())
    }

    async fn sleep(&self, span: Duration) {
        self.0.sleep(span.as_nanos() as u64).await;
    }

    async fn connect(&self, service: Service, node: Option<Slot>) -> Result<OwnedLink<'a>, String> {
        let hand = self.0;
        let mut connection = Connection::reach(hand, service, node).await.map_err(|fail| fail.why)?;
        // The buyers set their own deadlines.
        connection.patience_ns = u64::MAX;

        let link = OwnedLink(ServiceLink { hand, connection, service, database: 0 });
        connection.select_database(hand, service).await.map_err(|fail| fail.why)?;
        Ok(link)
    }
}

impl Units for Simulated<'_> {
    fn state(&self, name: &str) -> UnitState {
        let stage = self.0.look();
        let Some(node) = ["n1", "n2", "n3"].iter().position(|node| *node == name) else {
            return stage.shop.faults.get(name).copied().unwrap_or_default();
        };

        match nodes::process(&stage, Slot::ALL[node]) {
            "running" => UnitState::Running,
            "paused" => UnitState::Paused,
            "stopped" => UnitState::Stopped,
            _ => UnitState::Killed,
        }
    }
}

fn publish(network: &Simulated<'_>, model: &Model<'_, Simulated<'_>>, records: &Records<'_>) {
    let now = network.now();
    let snapshot = records.snapshot(model, now);

    let shop = &mut network.0.stage().shop;
    shop.snapshot = Some(snapshot);
    shop.ended.extend(records.take_ended());
    while shop.ended.front().is_some_and(|request| request.to.is_some_and(|to| to + KEPT < now)) {
        shop.ended.pop_front();
    }
}

/// Adds an order to the record from which the explanations tell what clients noticed.
fn observe(hand: &Hand, request: &Request, last_acknowledged_ns: &Cell<u64>) {
    let (Step::Order, Some(reply)) = (request.step, &request.reply) else { return };
    let mut stage = hand.stage();
    let now_ns = stage.now();
    let node = Slot::ALL.into_iter().find(|node| request.machine() == Some(&node.to_string()));

    stage.job.get_or_insert_default().tally.add(reply.outcome);
    stage.watch.clients.answer(Witness::Orders, reply.outcome, node, request.from.as_nanos() as u64, now_ns);
    if !loads::is_ending(&stage) {
        stage.watch.clients.pause(last_acknowledged_ns.get(), now_ns);
    }
    if reply.outcome == plait_load::Outcome::Yes {
        last_acknowledged_ns.set(now_ns);
    }
}

pub async fn run(hand: &Hand, span_ns: u64, rate: u64, has_one_writer: bool) -> Res<Value> {
    let network = Simulated(hand);
    let nodes = hand.look().world.plan().slots().to_vec();
    let options = Options { rate: rate as u32, nodes, scale: 1, stock: Some(Stock::of_model()) };
    let model = Model::new(&network, &options, has_one_writer);
    model
        .prepare()
        .await
        .map_err(|why| Fail::state("the shop can't be prepared", why).next("it needs nodes that serve"))?;

    let end_ns = hand.now() + span_ns.min(VISITS_MAX * SECOND / rate);
    let last_acknowledged_ns = Cell::new(hand.now() + options.lead_time().as_nanos() as u64);
    let records =
        Records::new(options, network.now(), |request| observe(hand, request, &last_acknowledged_ns));
    hand.stage().shop = Shop { is_open: true, ..Shop::default() };

    let keep_publishing = async {
        loop {
            publish(&network, &model, &records);
            network.sleep(PUBLISH_EVERY).await;
        }
    };
    let is_over = || hand.now() >= end_ns || loads::is_ending(&hand.look());
    tasks::first(buyers::run(&network, &model, &records, is_over), keep_publishing).await;

    revive(&mut hand.stage(), None);
    publish(&network, &model, &records);
    hand.stage().shop.is_open = false;

    let absent = |node: Slot| match nodes::process(&hand.look(), node) {
        "running" => None,
        state => Some(format!("it is {state}")),
    };
    let findings = buyers::check(&network, &records, absent).await;
    let snapshot = records.snapshot(&model, network.now());
    let orders = snapshot.counts[Step::Order.word()];
    let result = json!({
        "yes": orders.acknowledged, "no": orders.refused, "unknown": orders.unknown, "steps": snapshot.counts,
        "cached_pages": snapshot.cached_pages, "lost_carts": snapshot.lost_carts,
        "longest_pause_s": snapshot.longest_pause.length().as_secs_f64(), "longest_pause_because": null,
        "checked_on": findings.checked_on, "not_checked": findings.not_checked, "unknown_done": findings.unknown_done,
        "through": "model", "covers": "simulated nodes",
    });
    let violation = findings.violations.into_iter().next();
    Ok(loads::judged(result, violation, findings.doubts.into_iter().next(), findings.kept))
}
