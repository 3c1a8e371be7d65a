//! The lines that begin with `$`: faults, and the commands that undo them.

use crate::Place;
use plait_words::command::{self, Action, Change, Command as Typed, Simulated, cannot};
use plait_words::fail::{Fail, Res, nearest};
use plait_words::fault::{Fault, Target, WORDS};
use plait_words::slot::Slot;
use plait_words::text::quoted;
use std::fmt;

const OTHER_WORDS: [&str; 7] = ["start", "resume", "restart", "heal", "up", "failover", "expire"];
const MOMENTS: &str = "a fault inside the next step takes --before-commit, --in-commit or --before-reply";

/// A moment inside a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// The client has sent the step, and its node has not begun it.
    BeforeCommit,
    /// The step's log entry with this number, counted from 1, is in the leader's log and is not committed.
    InCommit(u8),
    /// The step is done, and its reply has not reached the client.
    BeforeReply,
}

impl Moment {
    fn parse(word: &str) -> Option<Moment> {
        match word {
            "--before-commit" => Some(Moment::BeforeCommit),
            "--in-commit" => Some(Moment::InCommit(1)),
            "--before-reply" => Some(Moment::BeforeReply),
            _ => word.strip_prefix("--in-commit=")?.parse().ok().filter(|n| *n > 0).map(Moment::InCommit),
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Moment::BeforeCommit => f.write_str("--before-commit"),
            Moment::InCommit(1) => f.write_str("--in-commit"),
            Moment::InCommit(number) => write!(f, "--in-commit={number}"),
            Moment::BeforeReply => f.write_str("--before-reply"),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Meaning {
    Change(Change),
    /// Starts and resumes all nodes.
    Up,
    Expire(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    pub place: Place,
    /// Without `plait` and without the moment. There is at least one.
    pub words: Vec<String>,
    /// `None` if it comes between two steps.
    pub moment: Option<Moment>,
    meaning: Meaning,
}

fn unreadable(why: impl Into<String>) -> Fail {
    Fail::usage("this command can't be read", why)
}

fn unknown(verb: &str) -> Fail {
    let known = [&WORDS[..], &OTHER_WORDS].concat();
    let next = match (command::name_of(verb).unwrap_or(verb), nearest(verb, known.iter().copied())) {
        (service @ ("sql" | "cache" | "files"), _) => format!("write a step instead: ada:{service}> …"),
        ("sleep" | "wait" | "step", _) => {
            "a fault needs no wait; to let time pass, write a step: ada> DO SLEEP(2)".to_owned()
        }
        ("aim", _) => "put the fault above its step: $ kill leader --before-reply".to_owned(),
        (_, Some(near)) => format!("did you mean {near}?"),
        (_, None) => "use one of them".to_owned(),
    };
    cannot("a scenario", verb, format!("its commands are {}", known.join(", "))).next(next)
}

fn meaning(words: &[String]) -> Res<Meaning> {
    let verb =
        words.first().ok_or_else(|| unreadable("it is empty").next("name a fault, as in: $ kill leader"))?;
    let name = command::name_of(verb)
        .filter(|name| !["sql", "cache", "files"].contains(name))
        .ok_or_else(|| unknown(verb))?;

    match Typed::parse(words) {
        Ok(Typed::Change(change)) => Ok(Meaning::Change(change)),
        Ok(Typed::Up { set }) if set.is_empty() => Ok(Meaning::Up),
        Ok(Typed::Simulated(Simulated::Expire { key })) => Ok(Meaning::Expire(key)),
        Ok(_) => Err(unknown(verb)),
        Err(_) if name == "up" => {
            Err(unreadable("`up` starts all nodes").next("for one of them: $ start NODE"))
        }
        Err(fail)
            if words
                .iter()
                .any(|word| word.starts_with("--") && fail.what.contains(&format!("argument '{word}'"))) =>
        {
            Err(Fail { next: vec![MOMENTS.to_owned()], ..fail })
        }
        Err(fail) => Err(fail),
    }
}

/// The actions that a driver gets for one of a command. A start leaves a node alone that runs, and resumes a paused one.
fn for_driver(action: Action, leader: Slot) -> Res<Vec<Action>> {
    let refusal = |why: &str, next: &str| Err(cannot("a scenario", &action.command(), why).next(next));
    match action {
        _ if action.units().is_some() => {
            refusal("it has the three nodes, and no site", "name a node: n1, n2 or n3")
        }
        Action::Wipe { .. } | Action::Bootstrap { .. } | Action::Refill(_) => {
            refusal("its nodes keep their disks", "try it in the playground: plait play")
        }
        Action::PowerOffBeforeAnswer(_) => {
            refusal("it makes a fault inside a step in another way", "write --before-reply")
        }

        Action::Resume(node) => Ok(vec![Action::Start(node)]),
        Action::HealAll => Ok([Action::Heal(None)].into_iter().chain(Slot::ALL.map(Action::Start)).collect()),
        Action::Failover(None) => Ok(vec![Action::Failover(leader.others().next())]),
        other => Ok(vec![other]),
    }
}

impl Command {
    /// Reads the text after `$`.
    pub fn parse(place: Place, text: &str) -> Res<Command> {
        Command::of_words(place, command::split(text)?)
    }

    pub fn of_words(place: Place, mut words: Vec<String>) -> Res<Command> {
        // The cache may have any key, also one that looks like an option.
        if let [verb, key] = &words[..]
            && verb == "expire"
        {
            return Ok(Command { meaning: Meaning::Expire(key.clone()), place, words, moment: None });
        }

        let at = words.iter().position(|word| Moment::parse(word).is_some());
        let moment = at.and_then(|at| Moment::parse(&words.remove(at)));
        let command = Command { meaning: meaning(&words)?, place, words, moment };

        if moment.is_some() && !WORDS.contains(&command.name()) {
            return Err(unreadable("only a fault can come inside a step").next("put it after the step"));
        }
        if matches!(&command.meaning, Meaning::Change(it @ (Change::Start { .. } | Change::Resume { .. })) if it.role().is_some())
        {
            return Err(unreadable("a role names the node that has it now, and not the one that has failed")
                .next("name the node, or start all of them: $ up"));
        }
        command.sample_actions()?;
        Ok(command)
    }

    /// Its one name, whichever spelling it has.
    pub fn name(&self) -> &'static str {
        command::name_of(&self.words[0]).expect("it has been parsed")
    }

    /// The key of `$ expire`.
    pub fn expired_key(&self) -> Option<&str> {
        if let Meaning::Expire(key) = &self.meaning { Some(key) } else { None }
    }

    /// True for a failover that names the new primary.
    pub fn names_successor(&self) -> bool {
        matches!(self.meaning, Meaning::Change(Change::Failover { to: Some(_), .. } | Change::Lead { .. }))
    }

    /// Its actions where there is only one server. `leader`, `n1` and `all` name that.
    pub fn actions_on_one_server(&self) -> Res<Vec<Action>> {
        let server = Slot::ALL[0];
        let is_for_all = self.meaning == Meaning::Up
            || ["heal", "mend"].contains(&self.name())
            || self.words.contains(&"all".to_owned());

        let mut actions = Vec::new();
        for action in self.actions(server)? {
            let node = match &action {
                Action::Start(node) | Action::HealNode(node) => Some(*node),
                Action::Fault(fault) if let Some(Target::Node(node)) = fault.target() => Some(node),
                Action::Heal(_) | Action::Fault(Fault::PowerOff(None)) => Some(server),
                _ => None,
            };
            match node {
                Some(node) if node == server && action == Action::HealNode(node) => {
                    actions.push(Action::Start(node))
                }
                Some(node) if node == server => actions.push(action),
                Some(_) if is_for_all => {}
                _ => {
                    return Err(Fail::usage(
                        format!("`{}` needs a cluster", self.words.join(" ")),
                        "innodb is one server",
                    )
                    .next("end that server with `$ kill n1`, and start it with `$ up`")
                    .next("for three nodes: --like galera"));
                }
            }
        }
        Ok(actions)
    }

    /// True if its meaning depends on which node leads.
    pub fn needs_leader(&self) -> bool {
        match &self.meaning {
            Meaning::Change(change) => {
                matches!(change, Change::Failover { to: None, .. }) || change.role().is_some()
            }
            Meaning::Up | Meaning::Expire(_) => false,
        }
    }

    /// Its actions, given that `leader` leads.
    pub fn actions(&self, leader: Slot) -> Res<Vec<Action>> {
        match &self.meaning {
            Meaning::Change(change) => {
                let actions =
                    change.actions(&|_| Ok(leader))?.into_iter().map(|action| for_driver(action, leader));
                Ok(actions.collect::<Res<Vec<_>>>()?.concat())
            }
            Meaning::Up => Ok(Slot::ALL.map(Action::Start).to_vec()),
            Meaning::Expire(_) => Ok(Vec::new()),
        }
    }

    /// Its actions with some leader that makes sense of it, to check it before a cluster runs.
    pub fn sample_actions(&self) -> Res<Vec<Action>> {
        let [first, second, third] = Slot::ALL;
        self.actions(first).or_else(|_| self.actions(second)).or_else(|_| self.actions(third))
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("$")?;
        for word in &self.words {
            write!(f, " {}", quoted(word))?;
        }
        self.moment.iter().try_for_each(|moment| write!(f, " {moment}"))
    }
}
