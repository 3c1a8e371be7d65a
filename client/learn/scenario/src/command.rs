//! The lines that begin with `$`: faults, and the commands that undo them.

use crate::Place;
use plait_words::fail::{Fail, Res, nearest};
use plait_words::fault::{Fault, Target, WORDS, word_of};
use plait_words::slot::{Slot, without_roles};
use plait_words::text::quoted;
use std::fmt;

const OTHER_WORDS: [&str; 7] = ["start", "resume", "restart", "heal", "up", "failover", "expire"];
const OF_ONE_SERVER: [&str; 10] =
    ["kill", "stop", "pause", "power-off", "start", "resume", "restart", "heal", "up", "expire"];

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

/// One thing that a driver does to its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Fault(Fault),
    /// Starts or resumes a node. Nothing happens to one that runs.
    Start(Slot),
    /// Ends one fault of links, clocks or disks, or all of them.
    Heal(Option<String>),
    /// Moves the cache's primary to this node. On Plait's own cache, that is the leader.
    Failover(Slot),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    pub place: Place,
    /// Without `plait` and without the moment. There is at least one.
    pub words: Vec<String>,
    /// `None` if it comes between two steps.
    pub moment: Option<Moment>,
}

fn unreadable(why: impl Into<String>) -> Fail {
    Fail::usage("this command can't be read", why)
}

fn unknown(verb: &str) -> Fail {
    let known = [&WORDS[..], &OTHER_WORDS].concat();
    let next = match (verb, nearest(verb, known.iter().copied())) {
        ("sql" | "cache" | "files", _) => format!("write a step instead: ada:{verb}> …"),
        ("sleep" | "wait", _) => {
            "a fault needs no wait; to let time pass, write a step: ada> DO SLEEP(2)".to_owned()
        }
        ("aim", _) => "put the fault above its step: $ kill leader --before-reply".to_owned(),
        (_, Some(near)) => format!("did you mean {near}?"),
        (_, None) => "use one of them".to_owned(),
    };
    Fail::usage(
        format!("a scenario has no command '{verb}'"),
        format!("its commands are {}", known.join(", ")),
    )
    .next(next)
}

/// Reads `n1 n2`, `n1,n2` or `all`.
fn nodes(verb: &str, operands: &[&str]) -> Res<Vec<Slot>> {
    if let Some(option) = operands.iter().find(|word| word.starts_with('-')) {
        return Err(unreadable(format!("'{option}' has no meaning there"))
            .next("a fault inside the next step takes --before-commit, --in-commit or --before-reply"));
    }

    match operands {
        [] => Err(unreadable("it lacks a node").next(format!("name one, as in: $ {verb} n1"))),
        ["all"] => Ok(Slot::ALL.to_vec()),
        _ => operands.iter().flat_map(|list| list.split(',')).map(str::parse).collect(),
    }
}

/// The words of a command, without `plait`.
pub(crate) fn split(text: &str) -> Res<Vec<String>> {
    let mut words = shlex::split(text).ok_or_else(|| unreadable("a quote is not closed").next("close it"))?;
    if words.first().is_some_and(|word| word == "plait") {
        words.remove(0);
    }
    Ok(words)
}

impl Command {
    /// Reads the text after `$`.
    pub fn parse(place: Place, text: &str) -> Res<Command> {
        let mut words = split(text)?;
        let at = words.iter().position(|word| Moment::parse(word).is_some());
        let moment = at.and_then(|at| Moment::parse(&words.remove(at)));
        if words.is_empty() {
            return Err(unreadable("it is empty").next("name a fault, as in: $ kill leader"));
        }
        if moment.is_some() && OTHER_WORDS.contains(&&*words[0]) {
            return Err(unreadable("only a fault can come inside a step").next("put it after the step"));
        }

        let command = Command { place, words, moment };
        command.actions(Slot::ALL[0])?;
        Ok(command)
    }

    /// The key of `$ expire`.
    pub fn expired_key(&self) -> Option<&str> {
        self.words.get(1).filter(|_| self.words[0] == "expire").map(String::as_str)
    }

    /// Its actions where there is only one server. `leader`, `n1` and `all` name that.
    pub fn actions_on_one_server(&self) -> Res<Vec<Action>> {
        let server = Slot::ALL[0];
        let verb = word_of(&self.words[0]).unwrap_or(&self.words[0]);
        let names_server = |word: &String| ["leader", "n1", "all", "site"].contains(&&**word);
        let is_for_server = ["heal", "expire"].contains(&verb) || self.words[1..].iter().all(names_server);
        if !OF_ONE_SERVER.contains(&verb) || !is_for_server {
            return Err(Fail::usage(
                format!("`{}` needs a cluster", self.words.join(" ")),
                "innodb is one server",
            )
            .next("end that server with `$ kill n1`, and start it with `$ up`")
            .next("for three nodes: --like galera"));
        }

        let mut actions = self.actions(server)?;
        actions.retain(|action| match action {
            Action::Start(node) | Action::Fault(Fault::PowerOff(Some(node))) => *node == server,
            Action::Fault(Fault::Kill(target) | Fault::Stop(target) | Fault::Pause(target)) => {
                *target == Target::Node(server)
            }
            _ => true,
        });
        Ok(actions)
    }

    /// True if its meaning depends on which node leads.
    pub fn needs_leader(&self) -> bool {
        if self.expired_key().is_some() {
            return false;
        }
        self.words == ["failover", "cache"]
            || self.words.iter().any(|word| without_roles(word, Slot::ALL[0]).is_some())
    }

    /// Its actions, given that `leader` leads.
    pub fn actions(&self, leader: Slot) -> Res<Vec<Action>> {
        let resolve = |word: &String| without_roles(word, leader).unwrap_or_else(|| word.clone());
        let resolved: Vec<String> = self.words.iter().map(resolve).collect();
        let words: Vec<&str> = resolved.iter().map(String::as_str).collect();
        let fault = |words: &[&str]| Fault::parse(words, &|_| None).map(Action::Fault);
        let restart = |node| [Action::Fault(Fault::Stop(Target::Node(node))), Action::Start(node)];

        let verb = word_of(words[0]).unwrap_or(words[0]);
        match (verb, &words[1..]) {
            ("power-off", ["all" | "site"]) => Ok(vec![fault(&words)?]),
            ("kill" | "stop" | "pause" | "power-off", operands) => {
                nodes(verb, operands)?.iter().map(|node| fault(&[verb, &node.to_string()])).collect()
            }
            _ if WORDS.contains(&verb) => Ok(vec![fault(&words)?]),
            ("start" | "resume", _) if self.needs_leader() => {
                Err(unreadable("a role names the node that has it now, and not the one that has failed")
                    .next("name the node, or start all of them: $ up"))
            }
            ("start" | "resume", operands) => {
                Ok(nodes(verb, operands)?.into_iter().map(Action::Start).collect())
            }
            ("restart", operands) => Ok(nodes(verb, operands)?.into_iter().flat_map(restart).collect()),
            ("expire", [_]) => Ok(Vec::new()),
            ("expire", _) => Err(unreadable("it takes one key of the cache").next("$ expire hits")),
            ("up", []) => Ok(Slot::ALL.map(Action::Start).to_vec()),
            ("heal", []) => Ok(vec![Action::Heal(None)]),
            ("heal", ["--all" | "all"]) => {
                Ok([Action::Heal(None)].into_iter().chain(Slot::ALL.map(Action::Start)).collect())
            }
            ("heal", [id]) => Ok(vec![Action::Heal(Some((*id).to_owned()))]),
            ("failover", ["cache"]) => Ok(leader.others().take(1).map(Action::Failover).collect()),
            ("failover", ["cache", "--to", node]) => Ok(vec![Action::Failover(node.parse()?)]),
            ("failover", _) => {
                Err(unreadable("it takes `cache`, and perhaps a node").next("$ failover cache --to n2"))
            }
            ("up", _) => Err(unreadable("`up` starts all nodes").next("for one of them: $ start NODE")),
            ("heal", operands) => {
                Err(unreadable(format!("'{}' has no meaning there", operands.join(" "))).next("leave it out"))
            }
            _ => Err(unknown(verb)),
        }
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
