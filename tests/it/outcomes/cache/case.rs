//! One request to the cache: its commands, what its client hears, and which states that allows.

use super::client::{Client, Protocol, Words, words};
use super::commands::{Command, DELETE_OLD, INITIAL, KEYS, SET_FIRST, SET_LAST, State};
use super::forms::Form;
use crate::outcomes::law::Outcome;
use plait_library::resp::Answer;
use std::fmt::{self, Display};

/// The place of the command under test among the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    Alone,
    BeforeDelete,
    AfterDelete,
    BetweenSets,
}

pub const PLACES: [Place; 4] = [Place::Alone, Place::BeforeDelete, Place::AfterDelete, Place::BetweenSets];

#[derive(Clone, Copy)]
pub struct Case {
    pub command: &'static Command,
    pub value_bytes: usize,
    pub place: Place,
    pub form: Form,
    pub protocol: Protocol,
    pub database: u8,
}

impl Case {
    fn commands(&self) -> Vec<&'static Command> {
        match self.place {
            Place::Alone => vec![self.command],
            Place::BeforeDelete => vec![self.command, &DELETE_OLD],
            Place::AfterDelete => vec![&DELETE_OLD, self.command],
            Place::BetweenSets => vec![&SET_FIRST, self.command, &SET_LAST],
        }
    }

    /// Sends the request after the commands of `prelude`, which must succeed.
    pub fn send(self, client: &mut Client, prelude: &[&str]) -> Attempt {
        let commands: Vec<Words> = self.commands().iter().map(|it| it.words(self.value_bytes)).collect();
        let count = commands.len();

        let mut request = vec![words(&format!("SELECT {}", self.database))];
        request.extend(prelude.iter().map(|command| words(command)));
        let skipped = request.len();
        request.extend(self.form.request(commands));

        let answers = client.pipeline(&request);
        Attempt {
            case: self,
            outcomes: self.form.outcomes(count, answers.get(skipped..).unwrap_or_default()),
        }
    }
}

/// A case whose request has been sent.
pub struct Attempt {
    pub case: Case,
    /// One for each command.
    outcomes: Vec<Outcome>,
}

impl Attempt {
    /// The outcome of the command under test.
    pub fn outcome(&self) -> &Outcome {
        match self.case.place {
            Place::Alone | Place::BeforeDelete => &self.outcomes[0],
            Place::AfterDelete | Place::BetweenSets => &self.outcomes[1],
        }
    }

    /// Checks that EXEC has run all its commands or none.
    pub fn check_whole(&self) -> Result<(), String> {
        let is_half = self.outcomes.contains(&Outcome::Acknowledged)
            && self.outcomes.iter().any(|outcome| *outcome != Outcome::Acknowledged);
        if self.case.form.is_multi() && is_half { Err("EXEC has run a part".to_owned()) } else { Ok(()) }
    }

    /// Acknowledged commands must be stored. Of the unknown ones, a pipeline may have run any prefix, and the other
    /// forms all or none.
    pub fn allowed(&self, before: &State) -> Vec<State> {
        let commands = self.case.commands();
        let with = |wanted: Outcome| {
            let pairs = commands.iter().zip(&self.outcomes);
            pairs.filter(move |(_, outcome)| **outcome == wanted).map(|(command, _)| command)
        };

        let mut state = before.clone();
        for command in with(Outcome::Acknowledged) {
            command.apply(&mut state, self.case.value_bytes);
        }

        let mut allowed = vec![state.clone()];
        for command in with(Outcome::Unknown) {
            command.apply(&mut state, self.case.value_bytes);
            if self.case.form == Form::Pipeline {
                allowed.push(state.clone());
            }
        }
        allowed.push(state);
        allowed.dedup();
        allowed
    }
}

impl Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Case { form, protocol, database, .. } = self.case;
        write!(f, "{form:?}, {protocol:?}, database {database}")?;
        for (command, outcome) in self.case.commands().iter().zip(&self.outcomes) {
            write!(f, "; {}: {outcome}", command.words)?;
        }
        Ok(())
    }
}

/// Reads the sizes of the keys that exist.
pub fn read_state(client: &mut Client, database: u8) -> State {
    let mut request = vec![words(&format!("SELECT {database}"))];
    request.extend(KEYS.map(|(key, command)| words(&format!("{command} {key}"))));
    let answers = client.pipeline(&request);
    assert_eq!(answers.len(), request.len(), "the cache answers reads");

    let mut state = State::new();
    for ((key, _), answer) in KEYS.iter().zip(&answers[1..]) {
        match answer {
            Answer::Integer(0) => {}
            Answer::Integer(size) => drop(state.insert(key, *size)),
            other => panic!("the size of {key}: {other:?}"),
        }
    }
    state
}

/// Gives a database its initial state.
pub fn reset(admin: &mut Client, database: u8) {
    let mut request = vec![words(&format!("SELECT {database}")), words("FLUSHDB")];
    request.extend(INITIAL.map(words));

    let answers = admin.pipeline(&request);
    let successes = answers.iter().filter(|answer| !matches!(answer, Answer::Error(_)));
    assert_eq!(successes.count(), request.len(), "{answers:?}");
}
