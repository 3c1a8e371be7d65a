//! Scripts in which several sessions wait for each other. They are in `scripts/locks`.
//!
//! `a> statement` runs in that session; `x` and `y` are sessions of the second node, and all others of the first. The
//! next line is its answer, or `waits`. A line such as `b: ok 1` is the answer of a statement that has waited.
//! `a times out` lets the time of that session's wait pass. A line that begins with `##` starts anew with an empty store.
//! `! queues` turns the row queues on, `! new leader` empties them, and `! import` reloads the third node from a snapshot.
//! After `! no questions`, no search asks another node, so that certification alone decides.
//! `a waits on` lets up to two seconds pass, in ticks. From `! cut` to `! heal`, the first two nodes lose each other's inquiries.
//! With `PLAIT_GOLDEN=write`, the answers in the files are replaced.

use crate::kit::*;
use plait_base::{Mono, Now, Wall};
use plait_sql::inquiries::Inquiries;
use plait_sql::row_queues::{Arbiter, Member};
use plait_sql::*;
use plait_store::{Op, Versions};
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_millis(300);
const TICK: Duration = Duration::from_millis(25);

pub struct Stage {
    pub cluster: Cluster,
    arbiter: Arbiter,
    sessions: BTreeMap<char, Session>,
    /// The time at which each waiting session gives up.
    waiting: BTreeMap<char, Mono>,
    now: Mono,
    /// True if the two nodes with sessions do not hear each other's inquiries.
    is_cut: bool,
}

impl Stage {
    pub fn new(slice: u32) -> Stage {
        let mut cluster = Cluster::new(Settings::default());
        cluster.nodes.iter_mut().for_each(|node| node.slice = slice);
        for node in &mut cluster.nodes {
            node.local.queues.inquiries = Inquiries::new(node.local.slot(), PATIENCE);
        }
        cluster.order(Op::Edit(Versions::BUILD.first_agreement()).encode());
        Stage {
            cluster,
            arbiter: Arbiter::default(),
            sessions: BTreeMap::new(),
            waiting: BTreeMap::new(),
            now: Mono(0),
            is_cut: false,
        }
    }

    pub fn command(&mut self, command: &str) {
        match command {
            "queues" => {
                for node in &mut self.cluster.nodes {
                    node.local.queues.cluster = Member::new(Duration::from_secs(1));
                }
            }
            "no questions" => {
                self.cluster.nodes.iter_mut().for_each(|node| node.local.queues.inquiries.is_off = true)
            }
            "cut" | "heal" => self.is_cut = command == "cut",
            "new leader" => self.arbiter = Arbiter::default(),
            "import" => reimport(&mut self.cluster.nodes[2]),
            other => panic!("there is no command '{other}'"),
        }
    }

    pub fn waits(&self, name: char) -> bool {
        self.waiting.contains_key(&name)
    }

    /// Carries the messages of the inquiries, until none is left.
    fn deliver_inquiries(&mut self) {
        loop {
            let mut messages = Vec::new();
            for node in &mut self.cluster.nodes {
                let from = node.local.slot();
                let own = node.local.queues.inquiry_messages(self.now, from, node.store.applied());
                messages.extend(own.into_iter().map(|(to, message)| (from, to, message)));
            }
            if messages.is_empty() {
                return;
            }

            messages.retain(|(from, to, _)| !self.is_cut || [*from, *to].contains(&slot(3)));
            for (from, to, message) in messages {
                let node = &mut self.cluster.nodes[to.at()];
                node.local.queues.take_inquiry(self.now, from, message, node.store.applied());
            }
        }
    }

    /// Carries the messages of the inquiries and of the row queues.
    fn deliver(&mut self) {
        self.deliver_inquiries();
        for node in &mut self.cluster.nodes {
            for letter in node.local.queues.letters(node.store.applied()) {
                self.arbiter.take(self.now, node.local.slot(), letter);
            }
        }
        for (to, answer) in self.arbiter.answers() {
            let node = &mut self.cluster.nodes[to.at()];
            node.local.queues.cluster.take(self.now, answer, node.store.applied());
        }
    }

    /// Runs a session until it has its answer; `None` if it waits.
    fn run(&mut self, name: char) -> Option<String> {
        let session = self.sessions.get_mut(&name).expect("it has got a statement");
        let now = Now { mono: self.now, wall: Wall(1_709_210_096_000_000 + (self.now.0 / 1000) as i64) };
        self.waiting.remove(&name);
        loop {
            match self.cluster.nodes[session.slot().at()].run_as(session, name.into(), now) {
                Progress::Yield => unreachable!("the kit goes on by itself"),
                Progress::Wait(until) => {
                    self.waiting.insert(name, until);
                    break None;
                }
                Progress::Order(op) => session.resume(Ok(self.cluster.order_from(session.slot(), op))),
                Progress::Reply { reply, .. } => break Some(shown(reply)),
            }
        }
    }

    /// Releases the locks that their sessions have left to the node.
    fn release_abandoned(&mut self) {
        for lock in self.cluster.nodes[0].store.named_locks() {
            let holder = &self.sessions[&char::from(lock.session as u8)];
            if !holder.is_taking_locks() && !holder.has_lock(&lock.name) {
                let table = plait_store::LOCK_TABLE.to_owned();
                let steps = vec![Step::Delete { table, key: vec![Value::Text(lock.name)] }];
                let request = Request::Script { isolation: Isolation::ReadCommitted, steps };
                self.cluster
                    .ask(&mut Session::new(slot(3)), request)
                    .reply
                    .expect("nobody else writes the row");
            }
        }
    }

    /// Runs a session, and then all that are woken.
    fn run_called(&mut self, first: Option<char>, answers: &mut BTreeMap<char, String>) {
        let mut called = VecDeque::from_iter(first.map(u64::from));
        loop {
            // A node does this only at a tick, so the sessions that are ready go first.
            if called.is_empty() {
                self.release_abandoned();
            }
            self.cluster.nodes.iter_mut().for_each(|node| node.local.queues.applied(&node.store));
            self.deliver();
            called.extend(self.cluster.nodes.iter_mut().flat_map(|node| node.local.queues.called()));
            let Some(name) = called.pop_front().map(|number| char::from(number as u8)) else { break };
            if self.sessions[&name].busy() {
                answers.extend(self.run(name).map(|answer| (name, answer)));
            }
        }
    }

    /// Runs one line of a script, and then the sessions that it has woken.
    pub fn play(&mut self, line: &str, out: &mut String) {
        let name = line.chars().next().expect("a line begins with a name");
        let mut answers = BTreeMap::new();
        if let Some((_, text)) = line.split_once("> ") {
            let slot = slot(if name < 'x' { 1 } else { 2 });
            let session = self.sessions.entry(name).or_insert_with(|| Session::new(slot));
            if session.start(Request::Sql { text: text.into(), multi: true }).is_err() {
                return out.push_str("still waits\n");
            }
        } else if line.ends_with(" times out") {
            self.now = self.now.max(self.waiting[&name]);
        } else {
            let end = self.now + Duration::from_secs(2);
            while self.waits(name) && self.now < end {
                self.now = self.now + TICK;
                self.cluster.nodes.iter_mut().for_each(|node| node.local.queues.tick(self.now));
                self.run_called(None, &mut answers);
            }
        }

        if self.sessions[&name].busy() {
            self.run_called(Some(name), &mut answers);
        }
        writeln!(out, "{}", answers.remove(&name).as_deref().unwrap_or("waits")).expect("it is a string");
        answers.iter().for_each(|(name, answer)| writeln!(out, "{name}: {answer}").expect("it is a string"));
    }
}

/// The last result of a request, on one line.
fn shown(reply: Result<Reply, Error>) -> String {
    let error = match reply.map(|mut reply| reply.results.pop()) {
        Ok(Some(StepResult::Rows(rows))) => {
            let row = |row: &Vec<Value>| row.iter().map(Value::to_string).collect::<Vec<_>>().join(" ");
            return format!("({})", rows.rows.values().iter().map(row).collect::<Vec<_>>().join(", "));
        }
        Ok(done) => return format!("ok {}", done.as_ref().map_or(0, affected)),
        Err(Error::After { error, .. }) => *error,
        Err(error) => error,
    };
    match error {
        Error::Deadlock => "deadlock".into(),
        Error::NewerRow { .. } => "newer row".into(),
        Error::Conflict { .. } => "conflict".into(),
        error => format!("error {}", error.code().0),
    }
}

fn played(script: &str, slice: u32) -> String {
    let (mut stage, mut out) = (Stage::new(slice), String::new());
    for line in script.lines() {
        if line.starts_with("##") {
            stage = Stage::new(slice);
        }
        if let Some(command) = line.strip_prefix("! ") {
            stage.command(command);
        }
        let is_input = line
            .get(1..)
            .is_some_and(|rest| rest.starts_with("> ") || [" times out", " waits on"].contains(&rest));
        if is_input || line.is_empty() || line.starts_with(['#', '!']) {
            writeln!(out, "{line}").expect("it is a string");
        }
        if is_input {
            stage.play(line, &mut out);
        }
    }
    out
}

#[test]
#[allow(clippy::disallowed_methods)] // It reads and writes only its scripts.
fn scripts_of_several_sessions() {
    plant();
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/locks")).expect("it is there")
    {
        let path = file.expect("it can be listed").path();
        let script = std::fs::read_to_string(&path).expect("it is text");
        if std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write") {
            std::fs::write(&path, played(&script, 1000)).expect("a script can be written");
            continue;
        }
        for slice in [1000, 3, 1] {
            let now = played(&script, slice);
            for (at, (now, expected)) in now.lines().chain([""]).zip(script.lines().chain([""])).enumerate() {
                assert_eq!(now, expected, "line {} of {}, in slices of {slice}", at + 1, path.display());
            }
        }
    }
}
