//! The part of a scenario that is explored: its sessions, without their order, nodes, faults and answers.

use crate::dependence::StepId;
use plait_scenario::{Call, Expected, Placement, Scenario, Service, Step};
use plait_words::fail::{Fail, Res};
use plait_words::slot::Slot;
use std::sync::Arc;

pub(crate) const SESSIONS_MAX: usize = 3;
const STEPS_MAX: usize = 500;

pub(crate) struct SessionStep {
    /// The step as it is sent to each node.
    pub placed: [Arc<Step>; 3],
    /// True if no other session can notice it, unless it ends an open transaction.
    pub is_local: bool,
    /// True if it does several things, between which another session could come.
    pub is_compound: bool,
    pub may_end_transaction: bool,
}

impl SessionStep {
    pub fn service(&self) -> Service {
        self.placed[0].service
    }
}

pub(crate) struct Session {
    pub name: String,
    pub steps: Vec<SessionStep>,
}

pub struct Sessions {
    pub scenario: Arc<Scenario>,
    pub(crate) all: Vec<Session>,
}

fn is_local_statement(words: &[String]) -> bool {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    matches!(
        words[..],
        ["BEGIN"]
            | ["START", "TRANSACTION"]
            | ["SET", "TRANSACTION" | "NAMES", ..]
            | ["SET", "SESSION", "TRANSACTION", ..]
            | ["SET", "AUTOCOMMIT"]
    )
}

/// `is_queuing` is true between MULTI and its end, and is kept up to date.
fn is_local(step: &Step, is_queuing: &mut bool) -> bool {
    let mut is_local = !step.is_quit();
    *is_queuing &= is_local;
    for call in step.calls.iter() {
        is_local &= match call {
            Call::Sql(_) => step.keywords().iter().all(|words| is_local_statement(words)),
            Call::Files(_) => false,
            Call::Cache(words) => {
                match &words[0].to_ascii_uppercase()[..] {
                    b"MULTI" => *is_queuing = true,
                    b"EXEC" | b"DISCARD" | b"RESET" => *is_queuing = false,
                    _ => {}
                }
                *is_queuing
            }
        };
    }
    is_local
}

/// True for MULTI, some commands and EXEC.
fn is_one_transaction(step: &Step) -> bool {
    let is = |call: &Call, name: &str| matches!(call, Call::Cache(words) if words[0].eq_ignore_ascii_case(name.as_bytes()));
    is(&step.calls[0], "MULTI")
        && step.calls.iter().position(|call| is(call, "EXEC")) == Some(step.calls.len() - 1)
}

fn is_compound(step: &Step) -> bool {
    match step.service {
        Service::Sql => {
            step.has_keyword("CALL")
                || step.keywords().iter().filter(|it| !is_local_statement(it)).count() > 1
        }
        Service::Cache | Service::Files => step.calls.len() > 1 && !is_one_transaction(step),
    }
}

/// False if a transaction that is open before and after this step is surely the same one.
fn may_end_transaction(step: &Step) -> bool {
    const WITHIN: [&str; 9] =
        ["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "DO", "SAVEPOINT", "RELEASE"];
    step.service == Service::Sql && !step.keywords().iter().all(|words| WITHIN.contains(&&*words[0]))
}

fn session(scenario: &Scenario, name: &str) -> Res<Session> {
    let mut written: Vec<&Arc<Step>> =
        scenario.steps().filter(|step| step.session == name && !step.is_continue()).collect();
    while written.pop_if(|step| step.is_quit()).is_some() {}
    if let Some(step) = written.get(STEPS_MAX) {
        let fail =
            Fail::usage(format!("{name} has too many steps"), format!("at most {STEPS_MAX} are explored"));
        return Err(step.place.locate(fail.next("move those that only prepare data into `setup>`")));
    }

    let mut is_queuing = false;
    let mut steps = Vec::new();
    for step in written {
        let place = |node| {
            let placement = Some(Placement::Node(node));
            Arc::new(Step { placement, expected: Expected::default(), ..Step::clone(step) })
        };
        steps.push(SessionStep {
            placed: Slot::ALL.map(place),
            is_local: is_local(step, &mut is_queuing),
            is_compound: is_compound(step),
            may_end_transaction: may_end_transaction(step),
        });
    }
    Ok(Session { name: name.to_owned(), steps })
}

impl Sessions {
    pub fn of(scenario: Arc<Scenario>) -> Res<Sessions> {
        let mut all: Vec<Session> = Vec::new();
        for step in scenario.steps().filter(|step| !step.is_quit()) {
            if all.iter().any(|known| known.name == step.session) {
                continue;
            }
            if all.len() == SESSIONS_MAX {
                let why = format!("at most {SESSIONS_MAX} are explored, or compared with serial runs");
                let fail = Fail::usage(format!("{} is one session too many", step.session), why);
                return Err(step
                    .place
                    .locate(fail.next("prepare data with `setup>`, and read the result with `check>`")));
            }
            all.push(session(&scenario, &step.session)?);
        }

        if all.is_empty() {
            return Err(Fail::usage(
                format!("{}: there is no session", scenario.name),
                "it has only set-up and checks",
            )
            .next("add steps, such as: ada> UPDATE …"));
        }
        Ok(Sessions { scenario, all })
    }

    pub(crate) fn step(&self, (session, step): StepId) -> &SessionStep {
        &self.all[usize::from(session)].steps[usize::from(step)]
    }

    pub fn names(&self) -> Vec<&str> {
        self.all.iter().map(|session| session.name.as_str()).collect()
    }

    /// True if each run must equal a serial one.
    pub fn must_be_serial(&self) -> bool {
        self.scenario.checks().next().is_none() || self.scenario.serial_check().is_some()
    }
}
