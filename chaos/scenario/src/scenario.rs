//! A scenario after it has been read.

use crate::call::CONTINUE;
use crate::variables::Passing;
use crate::{Action, Answer, Call, Command, Expected, Forbidden, Like, Service};
use plait_base::lexer::{Kind, Lexer};
use plait_words::fail::{Code, Fail, Res};
use plait_words::slot::Slot;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// The setting that narrows `innodb` to `mariadb` or to `mysql`.
pub const SERVER: &str = "simulator.server";
/// The setting that gives all sessions a value of `wsrep_sync_wait`, as a line of `my.cnf` would.
pub const SYNC_WAIT: &str = "sql.wsrep_sync_wait";

/// A line of a file, counted from 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub file: Arc<str>,
    pub line: usize,
}

impl Place {
    /// Puts the file and the line before an error. A node in the wrong state for a line is that line's mistake.
    pub fn locate(&self, fail: Fail) -> Fail {
        let code = if fail.code == Code::WrongState { Code::Usage } else { fail.code };
        Fail { code, what: format!("{self}: {}", fail.what), ..fail }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// The word after `@`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    Node(Slot),
    Leader,
    Follower,
}

/// One `NAME> …` with its continuation lines and its expected answer.
#[derive(Debug, Clone)]
pub struct Step {
    pub place: Place,
    pub session: String,
    pub service: Service,
    pub placement: Option<Placement>,
    pub text: String,
    /// They are sent in turn, until one fails. `QUIT` has none.
    pub calls: Arc<[Call]>,
    /// If a step of the cache has variables, this decides its calls.
    pub passing: Option<Arc<Passing>>,
    pub expected: Expected,
}

impl Step {
    /// The model for the requests that the runner sends for a line. They have connections of their own.
    pub(crate) fn of_runner(place: &Place) -> Step {
        Step {
            place: place.clone(),
            session: "check".to_owned(),
            service: Service::Sql,
            placement: None,
            text: String::new(),
            calls: Arc::new([]),
            passing: None,
            expected: Expected::default(),
        }
    }

    /// Another step of the same session, without an expected answer.
    pub fn with_call(&self, call: Call) -> Step {
        Step { service: call.service(), calls: Arc::new([call]), ..self.quit() }
    }

    /// The step that closes this session's connections.
    pub fn quit(&self) -> Step {
        Step {
            session: self.session.clone(),
            service: self.service,
            placement: self.placement,
            text: "QUIT".to_owned(),
            ..Step::of_runner(&self.place)
        }
    }

    /// The step that lets this one's procedure go on after a pause.
    pub fn continuation(&self) -> Step {
        Step { text: CONTINUE.to_owned(), ..self.with_call(Call::Sql(CONTINUE.to_owned())) }
    }

    pub fn is_continue(&self) -> bool {
        self.calls.first().is_some_and(Call::is_continue)
    }

    pub fn is_quit(&self) -> bool {
        self.calls.is_empty()
    }

    /// False for `QUIT`, and for a step that is marked as skipped.
    pub(crate) fn is_sent(&self) -> bool {
        !self.is_quit() && !self.expected.names(&Answer::Skipped)
    }

    /// The keywords and unquoted names of each SQL statement, in upper case.
    pub fn keywords(&self) -> Vec<Vec<String>> {
        let mut statements = Vec::new();
        let mut words = Vec::new();
        for token in Lexer::new(&self.text) {
            match token.kind {
                Kind::Word => words.push(self.text[token.start..token.end].to_ascii_uppercase()),
                Kind::Sign(b';') => statements.push(std::mem::take(&mut words)),
                _ => {}
            }
        }

        statements.push(words);
        statements.retain(|words| !words.is_empty());
        statements
    }

    pub fn has_keyword(&self, wanted: &str) -> bool {
        Lexer::new(&self.text).any(|token| {
            token.kind == Kind::Word && self.text[token.start..token.end].eq_ignore_ascii_case(wanted)
        })
    }
}

impl fmt::Display for Step {
    /// Writes the step as a scenario has it, without its answer.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.session)?;
        if self.service != usual_service(&self.session) {
            let (name, _) = SERVICES.iter().find(|(_, it)| *it == self.service).expect("each has a name");
            write!(f, ":{name}")?;
        }

        match self.placement {
            Some(Placement::Node(node)) => write!(f, "@{node}")?,
            Some(Placement::Leader) => f.write_str("@leader")?,
            Some(Placement::Follower) => f.write_str("@follower")?,
            None => {}
        }
        write!(f, "> {}", self.text)
    }
}

const SERVICES: [(&str, Service); 3] =
    [("sql", Service::Sql), ("cache", Service::Cache), ("files", Service::Files)];

pub(crate) fn service_named(word: &str) -> Option<Service> {
    SERVICES.iter().find(|(name, _)| name.eq_ignore_ascii_case(word)).map(|(_, service)| *service)
}

/// The service of a step that names none.
pub(crate) fn usual_service(session: &str) -> Service {
    service_named(session).unwrap_or(Service::Sql)
}

#[derive(Debug, Clone)]
pub enum Item {
    /// One step, or several that are sent at the same time. The fault comes inside the first.
    Steps {
        steps: Vec<Arc<Step>>,
        fault: Option<Command>,
    },
    /// `NAME: ANSWER`, for a step that has waited.
    LateAnswer {
        place: Place,
        session: String,
        expected: Expected,
    },
    Command(Command),
    Check(Arc<Step>),
    /// `check> serial`. It is the last item.
    SerialCheck(Place),
}

impl Item {
    pub fn place(&self) -> &Place {
        match self {
            Item::Steps { steps, .. } => &steps[0].place,
            Item::LateAnswer { place, .. } | Item::SerialCheck(place) => place,
            Item::Command(command) => &command.place,
            Item::Check(step) => &step.place,
        }
    }

    /// Its last line, with the expected answer.
    pub(crate) fn last_line(&self) -> usize {
        match self {
            Item::Steps { steps, .. } => steps[steps.len() - 1].expected.last_line(),
            Item::LateAnswer { expected, .. } => expected.last_line(),
            Item::Check(step) => step.expected.last_line(),
            Item::Command(_) | Item::SerialCheck(_) => self.place().line,
        }
    }
}

#[derive(Debug, Clone, Default)]
pub struct Scenario {
    pub name: String,
    pub text: String,
    /// The text of each file that a `SOURCE` names, by that name.
    pub sources: BTreeMap<String, String>,
    /// Each `KEY=VALUE` of `$ up --set`.
    pub settings: Vec<(Place, String)>,
    /// The server that `--like` names.
    pub like: Option<Like>,
    /// True after `$ variables on`.
    pub passes_variables: bool,
    pub forbidden: Vec<Forbidden>,
    /// Warnings about lines that may not mean what their author thinks.
    pub notes: Vec<String>,
    /// A `SOURCE` has become one step for each of its statements.
    pub setup: Vec<Arc<Step>>,
    /// The set-up as it is written.
    pub written_setup: Vec<Step>,
    pub items: Vec<Item>,
}

impl Scenario {
    /// The steps of all sessions, in the file's order.
    pub fn steps(&self) -> impl Iterator<Item = &Arc<Step>> {
        self.items.iter().flat_map(|item| match item {
            Item::Steps { steps, .. } => &steps[..],
            _ => &[],
        })
    }

    pub fn checks(&self) -> impl Iterator<Item = &Arc<Step>> {
        self.items.iter().filter_map(|item| match item {
            Item::Check(step) => Some(step),
            _ => None,
        })
    }

    /// All commands, with those inside a step.
    pub fn commands(&self) -> impl Iterator<Item = &Command> {
        self.items.iter().filter_map(|item| match item {
            Item::Steps { fault, .. } => fault.as_ref(),
            Item::Command(command) => Some(command),
            _ => None,
        })
    }

    /// Each session in the order of its first step, with the numbers of the lines that have its steps and their answers.
    pub fn lines_by_session(&self) -> Vec<(String, Vec<usize>)> {
        let mut sessions: Vec<(String, Vec<usize>)> = Vec::new();
        let mut add = |name: &String, place: &Place, expected: &Expected| {
            let lines = place.line..=expected.last_line();
            match sessions.iter_mut().find(|(known, _)| known == name) {
                Some((_, known)) => known.extend(lines),
                None => sessions.push((name.clone(), lines.collect())),
            }
        };

        for item in &self.items {
            match item {
                Item::Steps { steps, .. } => {
                    steps.iter().for_each(|it| add(&it.session, &it.place, &it.expected))
                }
                Item::LateAnswer { place, session, expected } => add(session, place, expected),
                _ => {}
            }
        }
        sessions
    }

    /// True if a session sends a request to this service.
    pub fn uses(&self, service: Service) -> bool {
        self.steps().any(|step| step.service == service && !step.is_quit())
    }

    /// True if at least two sessions use SQL.
    pub fn shares_sql(&self) -> bool {
        let mut users = self.steps().filter(|step| step.service == Service::Sql && !step.is_quit());
        users.next().is_some_and(|first| users.any(|step| step.session != first.session))
    }

    /// The names of the variables that steps of the cache use.
    pub fn passed_variables(&self) -> BTreeSet<String> {
        self.steps().flat_map(|step| &step.passing).flat_map(|passing| passing.used()).cloned().collect()
    }

    /// Refuses the first command that one server can't carry out.
    pub fn need_one_server(&self) -> Res<()> {
        self.commands()
            .try_for_each(|it| it.actions_on_one_server().map(drop).map_err(|fail| it.place.locate(fail)))
    }

    /// The first line that makes sense only in a cluster: a fault that one server can't have, or a request that expects an
    /// answer while the struck node is down.
    pub fn line_for_cluster(&self) -> Option<&Place> {
        let expects_answer = |step: &Arc<Step>| {
            step.is_sent() && ![Answer::Disconnected, Answer::Waits].iter().any(|it| step.expected.names(it))
        };

        let mut is_down = false;
        for item in &self.items {
            let (needs_answer, command) = match item {
                Item::Steps { steps, fault } => (steps.iter().any(expects_answer), fault.as_ref()),
                Item::Command(command) => (false, Some(command)),
                Item::Check(_) | Item::SerialCheck(_) => (true, None),
                Item::LateAnswer { .. } => (false, None),
            };
            if is_down && needs_answer {
                return Some(item.place());
            }

            let Some(command) = command else { continue };
            let Ok(actions) = command.actions_on_one_server() else { return Some(&command.place) };
            for action in actions {
                match action {
                    Action::Fault(_) if command.expired_key().is_none() => is_down = true,
                    Action::Start(_) => is_down = false,
                    _ => {}
                }
            }
        }
        None
    }

    pub fn serial_check(&self) -> Option<&Place> {
        self.items.last().filter(|item| matches!(item, Item::SerialCheck(_))).map(Item::place)
    }
}
