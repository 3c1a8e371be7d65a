//! The part of a scenario that is explored: its sessions, without their order, nodes, faults and answers.

use plait_scenario::{Call, Expected, Placement, Scenario, Service, Step};
use plait_words::fail::{Fail, Res};
use plait_words::slot::Slot;
use std::sync::Arc;

pub(crate) const SESSIONS_MAX: usize = 3;
const STEPS_MAX: usize = 30;

pub(crate) struct SessionStep {
    /// The step as it is sent to each node.
    pub placed: [Arc<Step>; 3],
    /// True if no other session can notice it, unless it ends an open transaction.
    pub is_local: bool,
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

fn session(scenario: &Scenario, name: &str) -> Res<Session> {
    let mut written: Vec<&Arc<Step>> = scenario.steps().filter(|step| step.session == name).collect();
    while written.pop_if(|step| step.is_quit()).is_some() {}
    if let Some(step) = written.get(STEPS_MAX) {
        let fail =
            Fail::usage(format!("{name} has too many steps"), format!("at most {STEPS_MAX} are explored"));
        return Err(step.place.locate(fail.next("join some of them with semicolons")));
    }

    let mut is_queuing = false;
    let mut steps = Vec::new();
    for step in written {
        let place = |node| {
            let placement = Some(Placement::Node(node));
            Arc::new(Step { placement, expected: Expected::default(), ..Step::clone(step) })
        };
        steps.push(SessionStep { placed: Slot::ALL.map(place), is_local: is_local(step, &mut is_queuing) });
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

    pub fn names(&self) -> Vec<&str> {
        self.all.iter().map(|session| session.name.as_str()).collect()
    }

    /// The lines of the steps that do several things which another session could come between.
    pub fn compound_lines(&self) -> Vec<usize> {
        let is_compound = |step: &&Arc<Step>| match step.service {
            Service::Sql => {
                step.has_keyword("CALL")
                    || step.keywords().iter().filter(|it| !is_local_statement(it)).count() > 1
            }
            Service::Cache | Service::Files => step.calls.len() > 1,
        };
        self.scenario.steps().filter(is_compound).map(|step| step.place.line).collect()
    }

    /// True if each run must equal a serial one.
    pub fn must_be_serial(&self) -> bool {
        self.scenario.checks().next().is_none() || self.scenario.serial_check().is_some()
    }
}
