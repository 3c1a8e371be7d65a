//! Runs the workloads of `plait load` on the simulated clock, and lets their own judges give the verdict.

use crate::clients::Client;
use crate::command::{cannot, nanoseconds, node, wrong};
use crate::stage::{Hand, Later, Stage};
use crate::{MS, SECOND, buyers, probes};
use plait_base::Slot;
use plait_load::orders::{Book, Orders};
use plait_load::{Draws, End, Lock, Outcome, Service, Settings, Workload};
use plait_story::Witness;
use plait_words::command::{LoadVerb, ProbeVerb};
use plait_words::fail::{Code, Fail, Res};
use plait_words::slot::FindLeader;
use plait_words::text::count;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::rc::Rc;

const RATE_MAX: u64 = 500;
/// After this time the shop's orders are checked and removed, so that memory does not grow.
pub const ROUND_NS: u64 = 60 * SECOND;

pub enum Work {
    Buyers { span_ns: u64, rate: u64, has_one_writer: bool },
    Shop { span_ns: u64, rate: u64 },
    Bank { span_ns: u64, rate: u64, clients: u64, accounts: u64 },
    Reads { writer: Slot, reader: Slot, rounds: u64 },
    Cashiers { tries: u64, nodes: [Slot; 2] },
    Cache { span_ns: u64 },
}

fn at_most(option: &str, value: u32, max: u64) -> Res<u64> {
    Some(value.into())
        .filter(|value| *value <= max)
        .ok_or_else(|| wrong(format!("{option}: it takes at most {max}")))
}

pub fn prepare_load(verb: &LoadVerb) -> Res<Work> {
    let rate = |rate: u32| at_most("--rate", rate, RATE_MAX);
    Ok(match verb {
        LoadVerb::Buyers(args) => Work::Buyers {
            span_ns: nanoseconds(args.span)?,
            rate: rate(args.rate)?,
            has_one_writer: args.one_writer,
        },
        LoadVerb::Shop(args) => Work::Shop { span_ns: nanoseconds(args.span)?, rate: rate(args.rate)? },
        LoadVerb::Bank { load, accounts } => Work::Bank {
            span_ns: nanoseconds(load.span)?,
            rate: load.rate.map_or(Ok(RATE_MAX), rate)?,
            clients: at_most("--clients", load.clients, 64)?,
            accounts: (*accounts).into(),
        },
        LoadVerb::Counter { .. } => {
            return Err(cannot("`load counter`", "it has load buyers, load shop and load bank"));
        }
    })
}

pub fn prepare_probe(verb: &ProbeVerb, leader: FindLeader) -> Res<Work> {
    Ok(match verb {
        ProbeVerb::Reads { write, read, rounds } => Work::Reads {
            writer: node(write, leader)?,
            reader: node(read, leader)?,
            rounds: at_most("--rounds", *rounds, 1000)?,
        },
        ProbeVerb::Cashiers { first, second, tries } => Work::Cashiers {
            tries: at_most("--tries", *tries, 1000)?,
            nodes: [node(first, leader)?, node(second, leader)?],
        },
        ProbeVerb::Cache { span } => Work::Cache { span_ns: nanoseconds(*span)? },
    })
}

#[derive(Default, Clone, Copy)]
pub struct Tally {
    pub yes: u64,
    pub no: u64,
    pub unknown: u64,
}

impl Tally {
    pub fn add(&mut self, outcome: Outcome) {
        *match outcome {
            Outcome::Yes => &mut self.yes,
            Outcome::No => &mut self.no,
            Outcome::Unknown => &mut self.unknown,
        } += 1;
    }
}

/// The load that runs, or the last one.
#[derive(Default)]
pub struct Job {
    /// Its command and the name of its requests, if the page shows it.
    shown_as: Option<(&'static str, &'static str)>,
    is_ending: bool,
    pub tally: Tally,
    result: Option<Value>,
}

impl Job {
    /// The shop as the console shows it.
    pub fn json(&self) -> Option<Value> {
        let (command, requests) = self.shown_as?;
        let [yes, no, unknown] = [self.tally.yes, self.tally.no, self.tally.unknown].map(count);
        let steps =
            json!([{ "text": format!("{yes} {requests} acknowledged, {no} refused, {unknown} unknown") }]);
        let state = if self.result.is_some() { "ended" } else { "running" };
        Some(json!({ "command": command, "state": state, "steps": steps, "result": self.result }))
    }
}

pub fn is_ending(stage: &Stage) -> bool {
    stage.job.as_ref().is_some_and(|job| job.is_ending)
}

pub fn end(stage: &mut Stage) -> String {
    let job = stage.job.as_mut().filter(|job| job.result.is_none());
    job.map(|job| job.is_ending = true)
        .map_or("no load is running", |()| "the load ends now, and its writes are checked")
        .to_owned()
}

pub async fn run(hand: &Hand, work: Work) -> Res<Value> {
    if hand.look().job.as_ref().is_some_and(|job| job.result.is_none()) {
        return Err(Fail::state("this load is not started", "another load is running").next("end-load"));
    }
    let shown_as = match work {
        Work::Buyers { .. } => Some(("load buyers", "orders")),
        Work::Shop { .. } => Some(("load shop", "writes")),
        _ => None,
    };
    hand.stage().job = Some(Job { shown_as, ..Job::default() });
    let mut result = match work {
        Work::Buyers { span_ns, rate, has_one_writer } => {
            Box::pin(buyers::run(hand, span_ns, rate, has_one_writer)).await
        }
        Work::Shop { span_ns, rate } => shop(hand, span_ns, rate).await,
        Work::Bank { span_ns, rate, clients, accounts } => bank(hand, span_ns, rate, clients, accounts).await,
        Work::Reads { writer, reader, rounds } => probes::reads(hand, writer, reader, rounds).await,
        Work::Cashiers { nodes, tries } => probes::cashiers(hand, nodes, tries).await,
        Work::Cache { span_ns } => probes::cache(hand, span_ns).await,
    };
    let mut stage = hand.stage();
    result.iter_mut().for_each(|result| result["mode"] = crate::nodes::mode(stage.world.settings()).into());
    stage.job.get_or_insert_default().result = Some(result.clone().unwrap_or_else(|fail| fail.json()));
    result
}

/// A workload, and what its clients have seen.
pub struct Shared {
    work: Box<dyn Workload>,
    note: Box<dyn FnMut(&End)>,
    made: u64,
    tally: Tally,
    pause: Pause,
    /// The time between two transactions that are due.
    usual_gap_ns: u64,
}

/// The time of the last *yes*, and the longest time without one.
#[derive(Default, Clone, Copy)]
pub struct Pause {
    yes_ns: u64,
    longest_ns: u64,
}

pub struct Load {
    shared: Rc<RefCell<Shared>>,
    client: Client,
    clients: Vec<Later<()>>,
}

impl Load {
    pub async fn prepare(
        hand: &Hand,
        work: Box<dyn Workload>,
        mut client: Client,
        note: impl FnMut(&End) + 'static,
    ) -> Res<Load> {
        client.prepare(hand, work.schema()).await?;
        let pause = Pause { yes_ns: hand.now(), longest_ns: 0 };
        let shared =
            Shared { work, note: Box::new(note), made: 0, tally: Tally::default(), pause, usual_gap_ns: 0 };
        Ok(Load { shared: Rc::new(RefCell::new(shared)), client, clients: Vec::new() })
    }

    /// Starts clients that together begin a transaction `every_ns`. They go to the leader unless they are `spread`.
    pub fn start(&mut self, hand: &Hand, clients: u64, spread: bool, every_ns: u64, span_ns: u64) {
        let (now_ns, seed) = (hand.now(), hand.look().world.plan().seed);
        self.shared.borrow_mut().usual_gap_ns = every_ns;
        for n in 0..clients {
            let (shared, mut client, mut due_ns) =
                (self.shared.clone(), self.client.clone(), now_ns + n * every_ns);
            client.slot = spread.then_some(Slot::ALL[n as usize % 3]);
            let ends = move |stage: &Stage| stage.now() >= now_ns + span_ns || is_ending(stage);
            self.clients.push(hand.spawn(async move |hand| {
                while !hand.until_true(due_ns.saturating_sub(hand.now()), ends).await {
                    due_ns = hand.now() + clients * every_ns;
                    let txn = shared.borrow_mut().next(seed);
                    let began_ns = hand.now();
                    if let Ok(end) = client.run(&hand, txn, 0).await {
                        shared.borrow_mut().ended(&mut hand.stage(), began_ns, &end);
                    }
                }
                client.close(&hand);
            }));
        }
    }

    /// Waits for the clients. Returns their answers, their longest pause, and the last read.
    pub async fn finish(mut self, hand: &Hand) -> Res<(Tally, Pause, Value)> {
        for client in self.clients {
            hand.join(client).await;
        }
        let read = self.client.insist(hand, || self.shared.borrow().work.last_reads().remove(0)).await?;
        self.client.close(hand);
        let shared = self.shared.borrow();
        Ok((shared.tally, shared.pause, read))
    }
}

impl Shared {
    fn next(&mut self, seed: u64) -> plait_load::Txn {
        self.made += 1;
        self.work.next(&mut Draws::new(seed, "load", self.made))
    }

    fn ended(&mut self, stage: &mut Stage, began_ns: u64, end: &End) {
        (self.note)(end);
        self.tally.add(end.outcome);
        stage.job.get_or_insert_default().tally.add(end.outcome);
        let now_ns = stage.now();
        stage.watch.clients.answer(Witness::Operations, end.outcome, None, began_ns, now_ns);
        stage.watch.clients.pause(self.pause.yes_ns + self.usual_gap_ns, now_ns);

        self.pause.longest_ns = self.pause.longest_ns.max(stage.now() - self.pause.yes_ns);
        if end.outcome == Outcome::Yes {
            self.pause.yes_ns = stage.now();
        }
    }
}

fn verdict(result: Value, yes: u64, violation: Option<String>) -> Value {
    let doubt = (yes == 0).then(|| "no write was acknowledged".to_owned());
    let kept = format!("all {} acknowledged writes are stored, and no refused write was stored", count(yes));
    judged(result, violation, doubt, kept)
}

/// Adds the verdict to a load's result. `kept` is the sentence of a valid one.
pub fn judged(mut result: Value, violation: Option<String>, doubt: Option<String>, kept: String) -> Value {
    let (word, exit, sentence) = match (violation, doubt) {
        (Some(why), _) => ("invalid", Code::Invalid as u8, why),
        (None, Some(why)) => ("unknown", Code::Unknown as u8, why),
        (None, None) => ("valid", 0, kept),
    };
    (result["verdict"], result["exit"], result["done"]) =
        (word.into(), exit.into(), format!("{word}: {sentence}").into());
    result["sentence"] = sentence.into();
    result
}

/// Sells through one service, and returns its report and its first wrong order.
async fn sell(
    hand: Hand,
    service: Service,
    place: &'static str,
    every_ns: u64,
    end_ns: u64,
) -> Res<(Value, Option<String>)> {
    let (mut all, mut lost, mut violation, mut pause) = (Tally::default(), 0, None, None);
    let mut client = Client::new(service, None);
    client.outwaits_faults = true;
    loop {
        let (work, book) = (Orders { service, place, next: 0 }, Rc::new(Book::default()));
        let (name, noted) = (work.name(), book.clone());
        let mut load =
            Load::prepare(&hand, Box::new(work), client.clone(), move |end| noted.note(end)).await?;
        load.shared.borrow_mut().pause = pause.unwrap_or(Pause { yes_ns: hand.now(), longest_ns: 0 });
        let span_ns = ROUND_NS.min(end_ns.saturating_sub(hand.now()));
        load.start(&hand, 2 * (20 * MS).div_ceil(every_ns), false, every_ns, span_ns);
        let (Tally { yes, no, unknown }, paused, read) = load.finish(&hand).await?;
        lost += book.compare(name, &[read], |why| violation = violation.take().or(Some(why))).lost;
        (all, pause) =
            (Tally { yes: all.yes + yes, no: all.no + no, unknown: all.unknown + unknown }, Some(paused));
        if hand.now() >= end_ns || is_ending(&hand.look()) {
            let report = json!({
                "service": name, "yes": all.yes, "no": all.no, "unknown": all.unknown, "lost": lost,
                "longest_pause_s": paused.longest_ns.saturating_sub(every_ns) as f64 / 1e9, "longest_pause_because": null,
            });
            return Ok((report, violation));
        }
    }
}

async fn shop(hand: &Hand, span_ns: u64, rate: u64) -> Res<Value> {
    let parts = [
        (Service::Sql, "plait_shop", 1),
        (Service::Cache, "plait:shop", 1),
        (Service::Files, "plait-shop", 10),
    ];
    let (end_ns, mut sold) = (hand.now() + span_ns, Vec::new());
    for later in parts.map(|(service, place, orders)| {
        hand.spawn(async move |hand| sell(hand, service, place, orders * SECOND / rate, end_ns).await)
    }) {
        sold.push(hand.join(later).await);
    }
    let (services, violations): (Vec<Value>, Vec<Option<String>>) = sold.into_iter().collect::<Res<_>>()?;
    let confirmed = services.iter().filter_map(|service| service["yes"].as_u64()).sum();
    Ok(verdict(
        json!({ "services": services, "covers": "simulated nodes" }),
        confirmed,
        violations.into_iter().flatten().next(),
    ))
}

async fn bank(hand: &Hand, span_ns: u64, rate: u64, clients: u64, keys: u64) -> Res<Value> {
    let settings = Settings { keys, read_per_mille: 0, lock: Lock::ForUpdate, ..Settings::default() };
    let work = plait_load::make("bank", &settings).expect("it is in the list");
    let audit = Rc::new(RefCell::new(work.audit().expect("the bank has one")));
    let noted = audit.clone();
    let mut load =
        Load::prepare(hand, work, Client::new(Service::Sql, None), move |end| noted.borrow_mut().note(end))
            .await?;
    load.start(hand, clients, true, SECOND / rate, span_ns);
    let (Tally { yes, no, unknown }, _, read) = load.finish(hand).await?;
    let (done, violation) =
        (audit.borrow().done(&read).unwrap_or_default(), audit.borrow().last(&read).pop());
    Ok(verdict(
        json!({ "yes": yes, "no": no, "unknown": unknown, "unknown_done": done, "unknown_absent": unknown - done }),
        yes,
        violation,
    ))
}
