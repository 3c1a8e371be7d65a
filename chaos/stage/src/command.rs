//! Carries out commands on the simulated cluster.
//!
//! A result has the fields of `plait --json` that labs ask for, a sentence in `done`, and `exit` unless that is 0.

use crate::messages::{self, Mishap, Which};
use crate::stage::Hand;
use crate::{END_NS, MS, buyers, faults, files, health, loads, nodes, sessions};
use plait_base::Slot;
use plait_words::command::{
    self, Action, CacheRequest, Change, Command, Named, OwnDefault, Request, Simulated, SqlInput,
};
use plait_words::fail::{Fail, Res};
use plait_words::fault::{Fault, Target};
use plait_words::slot::{FindLeader, Slot as Node, without_roles};
use plait_words::unit::UnitState;
use serde_json::{Value, json};
use std::time::Duration;

/// Here a load runs until it is ended, and is light enough for a browser. Stored links rely on these values.
const DEFAULTS: [OwnDefault; 11] = [
    (&["explain"], "faults", "1"),
    (&["load", "buyers"], "span", "1h"),
    (&["load", "shop"], "span", "1h"),
    // An order is a row and a key, and each tenth is a file too. So these make 100 writes a second.
    (&["load", "shop"], "rate", "48"),
    (&["load", "bank"], "span", "1h"),
    (&["load", "bank"], "rate", "100"),
    (&["load", "bank"], "clients", "6"),
    (&["load", "bank"], "accounts", "100"),
    (&["probe", "reads"], "rounds", "20"),
    (&["probe", "cashiers"], "tries", "30"),
    (&["probe", "cache"], "span", "1h"),
];

/// A command that the simulated cluster can run, with nodes in place of roles.
pub enum Work {
    Change {
        actions: Vec<Action>,
        is_restart: bool,
    },
    Up(Vec<String>),
    Status,
    /// The number of faults to explain.
    Explain(usize),
    Sql {
        text: String,
        slot: Option<Slot>,
    },
    /// One write, with the times of its path.
    Write(Slot),
    Cache {
        via: Option<Slot>,
        database: u64,
        words: Vec<String>,
    },
    Files(Option<Slot>, files::Verb),
    Load(loads::Work),
    EndLoad,
    DropAll(faults::Standing),
    Message(Mishap, Which),
    Step(Which),
    Pass(u64),
}

pub fn wrong(why: impl Into<String>) -> Fail {
    cannot("this command", why)
}

/// Refuses what works on a real cluster, or in a scenario.
pub fn cannot(what: &str, why: impl Into<String>) -> Fail {
    Fail::usage(format!("the playground can't run {what}"), why)
        .next("docs/learn/playground.md lists its commands")
}

pub fn slot(name: Node) -> Slot {
    Slot::ALL[name.at()]
}

pub fn node(named: &Named<Node>, leader: FindLeader) -> Res<Slot> {
    named.resolve(leader).map(slot)
}

pub fn names(slots: impl Iterator<Item = Slot>) -> String {
    slots.map(|slot| slot.to_string()).collect::<Vec<_>>().join(",")
}

pub fn nanoseconds(span: Duration) -> Res<u64> {
    u64::try_from(span.as_nanos())
        .ok()
        .filter(|ns| *ns <= END_NS)
        .ok_or_else(|| wrong("a time has at most an hour"))
}

/// Finds the leader for the roles in a command.
pub fn finder(leader: Option<Slot>) -> impl Fn(&str) -> Res<Node> {
    move |role| {
        let none = || {
            Fail::usage(format!("'{role}' names no node"), "no node leads at this moment")
                .next("name a node: n1, n2 or n3")
        };
        leader.map(|slot| Node::ALL[slot.at()]).ok_or_else(none)
    }
}

pub fn parse(words: &[String]) -> Res<Command> {
    let mut words = words.to_vec();
    match &words[..] {
        [] => return Err(wrong("it is empty")),
        [verb, ..] if command::name_of(verb).is_none() => {
            return Err(cannot(&format!("`{verb}`"), format!("it has no `{verb}`")));
        }
        // Stored links have this command without a workload.
        [verb, rest @ ..]
            if verb == "load" && !rest.iter().any(|word| word.chars().all(char::is_alphabetic)) =>
        {
            words.insert(1, "shop".to_owned());
        }
        _ => {}
    }
    Command::parse_with(&words, &DEFAULTS)
}

/// Reads a command without a cluster.
pub fn check(words: &[String]) -> Res<Work> {
    let command = parse(words)?;
    let with = |leader| prepare(&command, &finder(Some(leader)));
    with(Slot::ALL[0]).or_else(|_| with(Slot::ALL[1])).or_else(|_| with(Slot::ALL[2]))
}

fn prepare_change(change: &Change, leader: FindLeader) -> Res<Work> {
    let actions = change.actions(leader)?;
    for action in &actions {
        let refusal = |why: &str| Err(cannot(&format!("`{}`", action.command()), why));
        match action {
            _ if action.units().is_some_and(|units| !plait_words::unit::MODELLED.contains(&&*units.name)) => {
                return refusal("it has only the three nodes, and the units of the buyers' site");
            }
            Action::Refill(_) => return refusal("it has `wipe` and `start` for that"),
            Action::Bootstrap { node: None, .. } => return refusal("it needs --node"),
            Action::Fault(fault) => drop(faults::standing(fault)?),
            _ => {}
        }
    }
    Ok(Work::Change { actions, is_restart: change.is_restart() })
}

fn prepare_request(request: &Request, leader: FindLeader) -> Res<Work> {
    let slot = request.node(&|_| false)?.map(|named| node(&named, leader)).transpose()?;
    Ok(match request {
        Request::Status { watch: true, .. } => {
            return Err(cannot("`status --watch`", "the page shows that all the time"));
        }
        Request::Status { .. } => Work::Status,
        Request::Explain { since: Some(_), .. } => {
            return Err(cannot("`explain --since`", "it takes only -n"));
        }
        Request::Explain { faults, .. } => Work::Explain(*faults),
        Request::Sql(args) => match args.meaning(&|_| false)?.1 {
            SqlInput::Statements(text) => Work::Sql { text, slot },
            _ => {
                return Err(cannot(
                    "`sql` with a file or a prompt",
                    "it needs the statements, between quotes",
                ));
            }
        },
        Request::Cache(args) => match args.request()? {
            _ if args.resets_login() => {
                return Err(cannot("`cache --reset-login`", "its cache has no password"));
            }
            CacheRequest { node: Some(_), via: false, .. } => {
                return Err(cannot(
                    "`cache NODE`",
                    "it can't ask a node's own copy; --via NODE asks the primary that the node knows",
                ));
            }
            CacheRequest { database, command, .. } => {
                Work::Cache { via: slot, database: database.unwrap_or(0).into(), words: command.to_vec() }
            }
        },
        Request::Files(args) => Work::Files(slot, files::prepare(&args.verb)?),
        Request::Load(verb) => Work::Load(loads::prepare_load(verb)?),
        Request::Probe(verb) => Work::Load(loads::prepare_probe(verb, leader)?),
    })
}

fn prepare_simulated(command: &Simulated, leader: FindLeader) -> Res<Work> {
    let resolve =
        |words: &[String]| words.iter().map(|word| without_roles(word, leader)).collect::<Res<Vec<_>>>();
    let which = |words: &[String]| Which::parse(&resolve(words)?);
    Ok(match command {
        Simulated::Step { span: Some(span), .. } => Work::Pass(nanoseconds(*span)?),
        Simulated::Step { which: words, .. } => Work::Step(which(words)?),
        Simulated::Message { mishap, which: words, by } => {
            let mishap = match mishap {
                command::Mishap::Drop => Mishap::Drop,
                command::Mishap::Delay => Mishap::Delay(nanoseconds(*by)?),
                command::Mishap::Deliver => Mishap::Deliver,
                command::Mishap::Repeat => Mishap::Repeat,
            };
            Work::Message(mishap, which(words)?)
        }
        Simulated::DropAll { which } => Work::DropAll(faults::of_messages(&resolve(which)?)?),
        Simulated::Write { node: named } => Work::Write(node(named, leader)?),
        Simulated::EndLoad => Work::EndLoad,
        Simulated::Expire { .. } => return Err(cannot("`expire`", command.home())),
    })
}

/// Replaces the roles in a command, and refuses what the simulated cluster can't do.
pub fn prepare(command: &Command, leader: FindLeader) -> Res<Work> {
    match command {
        Command::Change(change) => prepare_change(change, leader),
        Command::Request(request) => prepare_request(request, leader),
        Command::Simulated(command) => prepare_simulated(command, leader),
        Command::Up { set } => {
            set.iter().try_for_each(|text| nodes::set(Default::default(), text).map(drop))?;
            Ok(Work::Up(set.clone()))
        }
    }
}

async fn make(hand: &Hand, fault: &Fault) -> Res<String> {
    let unit = |name: &str, state| buyers::set_unit(&mut hand.stage(), name, state);
    match fault {
        Fault::Kill(Target::Node(node)) => nodes::end(hand, slot(*node), "killed").await,
        Fault::Stop(Target::Node(node)) => nodes::end(hand, slot(*node), "stopped").await,
        Fault::Pause(Target::Node(node)) => nodes::pause(&mut hand.stage(), slot(*node)),
        Fault::Kill(Target::Units(units)) => unit(&units.name, UnitState::Killed),
        Fault::Stop(Target::Units(units)) => unit(&units.name, UnitState::Stopped),
        Fault::Pause(Target::Units(units)) => unit(&units.name, UnitState::Paused),
        Fault::PowerOff(node) => nodes::power_off(hand, node.map(slot), false).await,
        _ => faults::make(&mut hand.stage(), faults::standing(fault)?),
    }
}

/// Carries out one action, and says what was done.
pub async fn execute(hand: &Hand, action: &Action) -> Res<String> {
    match action {
        Action::Fault(fault) => make(hand, fault).await,
        Action::PowerOffBeforeAnswer(node) => nodes::power_off(hand, node.map(slot), true).await,
        Action::Start(node) | Action::Resume(node) => nodes::start(&mut hand.stage(), slot(*node)),
        Action::StartUnits(units) | Action::ResumeUnits(units) => {
            buyers::set_unit(&mut hand.stage(), &units.name, UnitState::Running)
        }

        Action::Heal(id) => faults::heal(&mut hand.stage(), id.as_deref()),
        Action::HealNode(node) => {
            let mut stage = hand.stage();
            faults::heal_node(&mut stage, slot(*node))?;
            if nodes::process(&stage, slot(*node)) != "running" {
                nodes::start(&mut stage, slot(*node))?;
            }
            Ok(format!("{node} runs, and no fault touches it"))
        }
        Action::HealAll => {
            faults::heal(&mut hand.stage(), None)?;
            buyers::revive(&mut hand.stage(), None);
            nodes::up(hand, &[]).await
        }

        Action::Failover(to) => {
            let successor = to.map(slot).or_else(|| nodes::successor(&hand.look()));
            let alone =
                || Fail::state("no other node can lead", "none of them serves").next("heal, and try again");
            nodes::lead(hand, successor.ok_or_else(alone)?).await
        }
        Action::Wipe { nodes: named, accepts_loss } => nodes::wipe(
            &mut hand.stage(),
            &named.iter().copied().map(slot).collect::<Vec<_>>(),
            *accepts_loss,
        ),
        Action::Bootstrap { node: Some(node), accepts_loss } => {
            nodes::bootstrap(hand, slot(*node), *accepts_loss).await
        }
        Action::Bootstrap { .. } | Action::Refill(_) => {
            Err(cannot(&format!("`{}`", action.command()), "it needs real nodes"))
        }
    }
}

async fn change(hand: &Hand, actions: &[Action], is_restart: bool) -> Res<String> {
    let mut sentences = Vec::new();
    for action in actions {
        match execute(hand, action).await {
            Ok(sentence) => sentences.push(sentence),
            // It was down already.
            Err(_) if is_restart && action.is_stop() => {}
            Err(fail) => return Err(fail),
        }
        if is_restart {
            nodes::await_restart(hand, action.is_stop()).await;
        }
    }
    Ok(sentences.join(", "))
}

fn explain(hand: &Hand, count: usize) -> String {
    let stage = hand.look();
    let stories = stage.watch.stories(&stage.world);
    let older = stories.len().saturating_sub(count);
    let told: Vec<String> = stories
        .into_iter()
        .skip(older)
        .map(|it| [it.happened, it.concluded, it.noticed, it.safe].concat().join("\n"))
        .collect();
    if told.is_empty() { "No fault so far.".to_owned() } else { told.join("\n\n") }
}

pub async fn carry_out(hand: &Hand, work: Work) -> Res<Value> {
    let done = match work {
        Work::Change { actions, is_restart } => change(hand, &actions, is_restart).await?,
        Work::Up(changes) => nodes::up(hand, &changes).await?,
        Work::Status => return Ok(health::status(&hand.look())),
        Work::Explain(count) => explain(hand, count),
        Work::Sql { slot, text } => return sessions::script(hand, slot, &text).await,
        Work::Write(slot) => return sessions::one_write(hand, slot).await,
        Work::Cache { via, database, words } => return sessions::cache(hand, via, database, &words).await,
        Work::Files(slot, verb) => return files::run(hand, slot, verb).await,
        Work::Load(work) => return loads::run(hand, work).await,
        Work::EndLoad => loads::end(&mut hand.stage()),
        Work::DropAll(fault) => faults::make(&mut hand.stage(), fault)?,
        Work::Message(mishap, which) => messages::meddle(&mut hand.stage(), mishap, &which)?,
        Work::Step(which) => messages::step(hand, &which).await?,
        Work::Pass(ns) => {
            hand.sleep(ns).await;
            format!("{} ms have passed", ns / MS)
        }
    };
    Ok(json!({ "done": done }))
}

pub fn exit_code(result: &Res<Value>) -> u8 {
    result
        .as_ref()
        .map_or_else(|fail| fail.code as u8, |result| result["exit"].as_u64().unwrap_or_default() as u8)
}
