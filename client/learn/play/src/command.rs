//! The commands that buttons, labs and challenges are made of: those of `plait` that need only the nodes, and a few on
//! messages and time.
//!
//! A result has the fields of `plait --json` that labs ask for, a sentence in `done`, and `exit` unless that is 0.

use crate::faults::{self, Standing};
use crate::messages::{self, Mishap, Which};
use crate::stage::Hand;
use crate::{MS, buyers, files, frame, loads, nodes, sessions};
use plait_base::Slot;
use plait_lesson::record::Entry;
use plait_load::buyers::{UNITS, UnitState};
use plait_words::fail::{Fail, Res};
use plait_words::fault::{Fault, word_of};
use plait_words::slot::without_roles;
use serde_json::{Value, json};

const JOURNAL_MAX: usize = 100;

pub enum Command {
    /// The same command for several nodes, as in `kill followers`.
    Each(Vec<Command>),
    Fault(Standing),
    Heal(Option<String>),
    End(Slot, &'static str),
    PowerOff {
        before_answer: bool,
        slot: Option<Slot>,
    },
    Pause(Slot),
    Start(Slot),
    /// Puts a unit of the modelled site into a state.
    Unit(String, UnitState),
    Lead(Slot),
    Up(Vec<String>),
    Mend,
    Wipe {
        accepts_loss: bool,
        slots: Vec<Slot>,
    },
    Bootstrap {
        accepts_loss: bool,
        source: Slot,
    },
    Status,
    Explain,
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
    Message(Mishap, Which),
    Step(Which),
    Pass(u64),
}

pub fn wrong(why: impl Into<String>) -> Fail {
    Fail::usage("the playground can't run this command", why)
        .next("docs/learn/playground.md lists its commands")
}

pub fn slot(name: plait_words::slot::Slot) -> Slot {
    Slot::ALL[name.at()]
}

pub fn node(name: &str) -> Res<Slot> {
    name.parse().map(slot)
}

pub fn nodes(list: &str) -> Res<Vec<Slot>> {
    Ok(list.parse::<plait_words::faults::Nodes>()?.0.into_iter().map(slot).collect())
}

pub fn names(slots: impl Iterator<Item = Slot>) -> String {
    slots.map(|slot| slot.to_string()).collect::<Vec<_>>().join(",")
}

pub fn split(text: &str) -> Res<Vec<String>> {
    shlex::split(text.trim().trim_start_matches("plait ")).ok_or_else(|| wrong("a quote is not closed"))
}

/// The words of a command that are not read yet.
pub struct Words<'a>(Vec<&'a str>);

impl<'a> Words<'a> {
    pub fn word(&mut self, what: &str) -> Res<&'a str> {
        if self.0.is_empty() { Err(wrong(format!("it lacks {what}"))) } else { Ok(self.0.remove(0)) }
    }

    pub fn rest(&mut self) -> Vec<&'a str> {
        std::mem::take(&mut self.0)
    }

    pub fn node(&mut self) -> Res<Slot> {
        node(self.word("a node")?)
    }

    pub fn flag(&mut self, name: &str) -> bool {
        self.0.extract_if(.., |word| *word == name).count() > 0
    }

    /// Takes `NAME VALUE` or `NAME=VALUE`.
    pub fn option<T>(&mut self, name: &str, read: impl Fn(&'a str) -> Result<T, String>) -> Res<Option<T>> {
        let Some(at) = self.0.iter().position(|word| word.split('=').next() == Some(name)) else {
            return Ok(None);
        };
        let value = match self.0.remove(at).split_once('=') {
            Some((_, value)) => value,
            None if at < self.0.len() => self.0.remove(at),
            None => return Err(wrong(format!("{name} lacks its value"))),
        };
        read(value).map(Some).map_err(|why| wrong(format!("{name}: {why}")))
    }

    pub fn node_of(&mut self, name: &str) -> Res<Option<Slot>> {
        self.option(name, Ok)?.map(node).transpose()
    }

    pub fn number(&mut self, name: &str, usual: u64, range: std::ops::RangeInclusive<u64>) -> Res<u64> {
        let read = |text: &str| {
            text.parse().ok().filter(|n| range.contains(n)).ok_or(format!(
                "it takes {} to {}",
                range.start(),
                range.end()
            ))
        };
        Ok(self.option(name, read)?.unwrap_or(usual))
    }

    pub fn span(&mut self, name: &str, usual_ns: u64) -> Res<u64> {
        let read = |text| {
            let ns = u64::try_from(plait_load::span(text)?.as_nanos()).ok();
            ns.filter(|ns| *ns <= crate::run::END_NS).ok_or("it takes at most an hour".to_owned())
        };
        Ok(self.option(name, read)?.unwrap_or(usual_ns))
    }
}

/// False for a word that is data, such as the key in `cache GET leader`.
fn may_name_node(all: &[String], at: usize) -> bool {
    let Some(before) = at.checked_sub(1) else { return false };
    let option = all[at].split_once('=').map_or(&*all[before], |(name, _)| name);
    match &*all[0] {
        "cache" => option == "--via" && all[1..=at].iter().step_by(2).all(|word| word.starts_with('-')),
        "files" => option == "--node",
        "sql" => all[before] != "-e" && option != "-e",
        _ => true,
    }
}

/// Replaces `leader`, `follower` and `followers` by nodes.
fn resolve_roles(all: &[String], leader: Option<Slot>) -> Res<Vec<String>> {
    let assumed_leader = plait_words::slot::Slot::ALL[leader.map_or(0, |slot| slot.at())];

    let mut resolved = all.to_vec();
    for at in (0..all.len()).filter(|at| may_name_node(all, *at)) {
        let (option, value) = all[at].split_at(all[at].find('=').map_or(0, |sign| sign + 1));
        let Some(nodes) = without_roles(value, assumed_leader) else { continue };
        if leader.is_none() {
            return Err(Fail::usage(format!("'{value}' names no node"), "no node leads at this moment")
                .next("name a node: n1, n2 or n3"));
        }
        resolved[at] = format!("{option}{nodes}");
    }
    Ok(resolved)
}

/// Reads a command without a cluster, as if n1 were the leader.
pub fn check(text: &str) -> Res<Command> {
    parse(&split(text)?, Some(Slot::ALL[0]))
}

pub fn parse(all: &[String], leader: Option<Slot>) -> Res<Command> {
    const ON_PROCESSES: [&str; 6] = ["kill", "stop", "pause", "power-off", "start", "resume"];
    match &resolve_roles(all, leader)?[..] {
        [verb, unit] if UNITS.contains(&&**unit) => {
            let state = match &**verb {
                "kill" => UnitState::Killed,
                "stop" => UnitState::Stopped,
                "pause" => UnitState::Paused,
                "start" | "resume" => UnitState::Running,
                _ => {
                    return Err(wrong(format!("{unit} can be killed, stopped, paused, resumed and started")));
                }
            };
            Ok(Command::Unit(unit.clone(), state))
        }
        [verb, list] if ON_PROCESSES.contains(&&**verb) && list.contains(',') => {
            let commands = list.split(',').map(|node| parse_one(&[verb.clone(), node.to_owned()]));
            commands.collect::<Res<_>>().map(Command::Each)
        }
        words => parse_one(words),
    }
}

fn parse_one(all: &[String]) -> Res<Command> {
    const ACCEPT: &str = "--i-accept-data-loss";
    let words = &mut Words(all.iter().map(String::as_str).collect());
    let command = match words.word("its name")? {
        verb if word_of(verb).is_some() => {
            let before_answer = verb == "power-off" && words.flag("--before-answer");
            match faults::command(&Fault::parse(&[&[verb], &words.rest()[..]].concat(), &|_| None)?)? {
                Command::PowerOff { slot, .. } => Command::PowerOff { slot, before_answer },
                command => command,
            }
        }
        "drop-all" => Command::Fault(faults::of_messages(&words.rest())?),
        "heal" if words.flag("--all") => Command::Mend,
        "heal" => Command::Heal(words.word("a fault").ok().map(str::to_owned)),
        "start" | "resume" => Command::Start(words.node()?),
        "lead" => Command::Lead(words.node()?),
        "up" => {
            let mut changes = Vec::new();
            while let Some(text) = words.option("--set", Ok)? {
                nodes::set(Default::default(), text)?;
                changes.push(text.to_owned());
            }
            Command::Up(changes)
        }
        "mend" => Command::Mend,
        "wipe" => Command::Wipe { accepts_loss: words.flag(ACCEPT), slots: nodes(words.word("nodes")?)? },
        "bootstrap" => Command::Bootstrap {
            accepts_loss: words.flag(ACCEPT),
            source: words.node_of("--node")?.ok_or_else(|| wrong("it lacks --node"))?,
        },
        "status" => Command::Status,
        "explain" => Command::Explain,
        "sql" => Command::Sql {
            text: words.option("-e", Ok)?.ok_or_else(|| wrong("it lacks -e with the statements"))?.to_owned(),
            slot: words.word("a node").ok().map(node).transpose()?,
        },
        "write" => Command::Write(words.node()?),
        "cache" => {
            // What follows the options is the cache's own, whatever it looks like.
            let options = words.0.chunks(2).take_while(|pair| pair[0].starts_with('-')).flatten().count();
            let rest = words.0.drain(options..).map(str::to_owned).collect();
            Command::Cache {
                via: words.node_of("--via")?,
                database: words.number("-n", 0, 0..=15)?,
                words: rest,
            }
        }
        "files" => Command::Files(words.node_of("--node")?, files::parse(words)?),
        verb @ ("load" | "probe") => Command::Load(loads::parse(verb, words)?),
        "end-load" => Command::EndLoad,
        "message" => {
            let mishap = match words.word("drop, delay, deliver or repeat")? {
                "drop" => Mishap::Drop,
                "delay" => Mishap::Delay(words.span("--by", 100 * MS)?),
                "deliver" => Mishap::Deliver,
                "repeat" => Mishap::Repeat,
                other => return Err(wrong(format!("'{other}' is none of drop, delay, deliver and repeat"))),
            };
            Command::Message(mishap, Which::parse(&words.rest())?)
        }
        "step" => match words.span("--for", 0)? {
            0 => Command::Step(Which::parse(&words.rest())?),
            ns => Command::Pass(ns),
        },
        other => return Err(wrong(format!("it has no `{other}`"))),
    };
    words.0.first().map_or(Ok(command), |word| Err(wrong(format!("'{word}' has no meaning there"))))
}

pub async fn carry_out(hand: &Hand, command: Command) -> Res<Value> {
    let done = match command {
        Command::Each(commands) => {
            let mut sentences = Vec::new();
            for command in commands {
                let result = Box::pin(carry_out(hand, command)).await?;
                sentences.extend(result["done"].as_str().map(str::to_owned));
            }
            sentences.join(", ")
        }
        Command::Fault(fault) => faults::make(&mut hand.stage(), fault)?,
        Command::Heal(id) => faults::heal(&mut hand.stage(), id.as_deref())?,
        Command::End(slot, how) => nodes::end(hand, slot, how).await?,
        Command::PowerOff { slot, before_answer } => nodes::power_off(hand, slot, before_answer).await?,
        Command::Pause(slot) => nodes::pause(&mut hand.stage(), slot)?,
        Command::Start(slot) => nodes::start(&mut hand.stage(), slot)?,
        Command::Unit(unit, state) => buyers::set_unit(&mut hand.stage(), &unit, state)?,
        Command::Lead(slot) => nodes::lead(hand, slot).await?,
        Command::Up(changes) => nodes::up(hand, &changes).await?,
        Command::Mend => {
            faults::heal(&mut hand.stage(), None)?;
            buyers::revive(&mut hand.stage(), None);
            nodes::up(hand, &[]).await?
        }
        Command::Wipe { slots, accepts_loss } => nodes::wipe(&mut hand.stage(), &slots, accepts_loss)?,
        Command::Bootstrap { source, accepts_loss } => nodes::bootstrap(hand, source, accepts_loss).await?,
        Command::Status => return Ok(frame::status(&hand.look())),
        Command::Explain => {
            let stage = hand.look();
            let newest = stage.watch.stories(&stage.world).pop();
            newest.map_or("No fault so far.".to_owned(), |it| {
                [it.happened, it.concluded, it.noticed, it.safe].concat().join("\n")
            })
        }
        Command::Sql { slot, text } => return sessions::script(hand, slot, &text).await,
        Command::Write(slot) => return sessions::one_write(hand, slot).await,
        Command::Cache { via, database, words } => return sessions::cache(hand, via, database, &words).await,
        Command::Files(slot, verb) => return files::run(hand, slot, verb).await,
        Command::Load(work) => return loads::run(hand, work).await,
        Command::EndLoad => loads::end(&mut hand.stage()),
        Command::Message(mishap, which) => messages::meddle(&mut hand.stage(), mishap, &which)?,
        Command::Step(which) => messages::step(hand, &which).await?,
        Command::Pass(ns) => {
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

/// Runs a command, and writes it into the journal.
pub async fn run(hand: &Hand, words: Vec<String>) -> Res<Value> {
    let from_us = hand.now() / 1000;
    let command = parse(&words, hand.look().leader())?;
    let result = Box::pin(carry_out(hand, command)).await;
    let (exit, document) = (exit_code(&result), result.clone().unwrap_or_else(|fail| fail.json()));
    let entry = Entry { words, from_us, to_us: hand.now() / 1000, exit, result: document };
    let mut stage = hand.stage();
    if stage.journal.len() == JOURNAL_MAX {
        stage.journal.pop_front();
    }
    stage.journal.push_back(entry);
    result
}
