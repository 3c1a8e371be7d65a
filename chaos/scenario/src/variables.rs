//! Passes values between a session's SQL and its cache, in a scenario that has the line `$ variables on`.
//!
//! `@price` in a command of the cache stands for that variable's value, and `INTO @price` at the end of such a step sets it.
//! Invariant: a value stays one word for the cache and one literal for SQL, whatever its bytes are.

use crate::answer::cell_text;
use crate::{Answer, Call, Scenario, Service, Step};
use plait_base::lexer::{Kind, Lexer, Token};
use plait_words::fail::{Fail, Res};
use std::collections::{BTreeMap, BTreeSet};

/// Values by their names, which are in lower case and lack the `@`. `None` is NULL.
pub type Variables = BTreeMap<String, Option<Vec<u8>>>;

/// Writes them as in `@qty = 4, @name = 'Ada'`.
pub fn variables_text(variables: &Variables) -> String {
    let texts = variables.iter().map(|(name, value)| format!("@{name} = {}", cell_text(value.as_deref())));
    texts.collect::<Vec<_>>().join(", ")
}

/// A part of a command's word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Piece {
    Text(String),
    Variable(String),
}

pub(crate) type Word = Vec<Piece>;

/// The variables that a step of the cache uses and sets.
#[derive(Debug, PartialEq, Eq)]
pub struct Passing {
    commands: Vec<Vec<Word>>,
    /// The names after `INTO`.
    targets: Vec<String>,
}

fn target_names(words: &[Word]) -> Option<Vec<String>> {
    let mut names = Vec::new();
    for piece in words.iter().flatten() {
        match piece {
            Piece::Variable(name) => names.push(name.clone()),
            Piece::Text(text) if text.is_empty() || text == "," => {}
            Piece::Text(_) => return None,
        }
    }
    (!names.is_empty()).then_some(names)
}

impl Passing {
    /// `None` if the commands have no variable.
    pub(crate) fn of(mut commands: Vec<Vec<Word>>) -> Option<Passing> {
        let last = commands.last_mut()?;
        let is_into =
            |word: &Word| matches!(&word[..], [Piece::Text(text)] if text.eq_ignore_ascii_case("INTO"));
        let into = last.iter().rposition(is_into).filter(|at| *at > 0);

        let mut targets = Vec::new();
        if let Some((at, names)) = into.and_then(|at| Some((at, target_names(&last[at + 1..])?))) {
            targets = names;
            last.truncate(at);
        }

        let passing = Passing { commands, targets };
        (passing.used().next().is_some() || !passing.targets.is_empty()).then_some(passing)
    }

    pub(crate) fn used(&self) -> impl Iterator<Item = &String> {
        self.commands.iter().flatten().flatten().filter_map(|piece| match piece {
            Piece::Variable(name) => Some(name),
            Piece::Text(_) => None,
        })
    }

    pub(crate) fn targets(&self) -> &[String] {
        &self.targets
    }

    /// Refuses a variable that no earlier step of the session has named.
    pub(crate) fn need_known(&self, known: &BTreeSet<String>) -> Res<()> {
        let Some(name) = self.used().find(|name| !known.contains(*name)) else { return Ok(()) };
        Err(Fail::usage(format!("@{name} has no value here"), "no earlier step of this session sets it")
            .next(format!("set it, as in: SELECT price INTO @{name} FROM product"))
            .next("to send that text, put it in quotes"))
    }

    /// The commands with these values. One with a NULL is left out.
    pub(crate) fn calls(&self, variables: &Variables) -> Vec<Call> {
        let bytes = |piece: &Piece| match piece {
            Piece::Text(text) => Some(text.clone().into_bytes()),
            Piece::Variable(name) => variables.get(name)?.clone(),
        };
        let word = |pieces: &Word| Some(pieces.iter().map(bytes).collect::<Option<Vec<_>>>()?.concat());
        self.commands
            .iter()
            .filter_map(|words| words.iter().map(word).collect::<Option<_>>().map(Call::Cache))
            .collect()
    }

    /// The values that `INTO` takes from an answer: the cells in their order, and NULL beyond those. `variables` are those
    /// with which the step was sent.
    pub(crate) fn results(&self, answer: &Answer, variables: &Variables) -> Variables {
        let cells: Vec<Option<Vec<u8>>> = match answer {
            Answer::Rows { rows, .. } => rows.concat(),
            _ if self.calls(variables).is_empty() => Vec::new(),
            _ => vec![Some(b"OK".to_vec())],
        };
        self.targets.iter().cloned().zip(cells.into_iter().chain(std::iter::repeat(None))).collect()
    }
}

/// A literal that means the same in each `sql_mode`.
fn literal(value: Option<&[u8]>) -> String {
    let Some(bytes) = value else { return "NULL".to_owned() };
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains(['\\', '\0']) => format!("'{}'", text.replace('\'', "''")),
        _ => format!("X'{}'", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>()),
    }
}

/// The statement that gives an SQL connection these values.
pub(crate) fn assignment(variables: &Variables) -> Call {
    let items = variables.iter().map(|(name, value)| format!("@{name} = {}", literal(value.as_deref())));
    Call::Sql(format!("SET {}", items.collect::<Vec<_>>().join(", ")))
}

impl Scenario {
    /// A note for each variable that a session reads, but that nothing can have set.
    pub(crate) fn unset_variables(&self) -> Vec<String> {
        let names = |step: &Step| -> Vec<String> {
            match (&step.passing, step.service) {
                (Some(passing), _) => passing.targets().to_vec(),
                (None, Service::Sql) => step.sql_variables().into_iter().map(|(name, _)| name).collect(),
                _ => Vec::new(),
            }
        };
        let may_set = |step: &Step| {
            let is_setting = |words: &Vec<String>| ["SET", "CALL", "CREATE", "GET"].contains(&&*words[0]);
            step.service != Service::Sql || step.text.contains(":=") || step.keywords().iter().any(is_setting)
        };

        // A routine or a trigger of the set-up can set a variable of any session.
        let of_routines: BTreeSet<String> = self.setup.iter().flat_map(|step| names(step)).collect();
        let mut known = BTreeSet::new();
        let mut notes = Vec::new();
        for step in self.steps() {
            if may_set(step) {
                known.extend(names(step).into_iter().map(|name| (&step.session, name)));
                continue;
            }
            for (name, is_target) in step.sql_variables() {
                if known.insert((&step.session, name.clone())) && !is_target && !of_routines.contains(&name) {
                    notes.push(format!(
                        "{}: @{name} is NULL, because no earlier step of {} sets it.",
                        step.place, step.session
                    ));
                }
            }
        }
        notes
    }
}

impl Step {
    /// The user variables in its SQL. The flag is true for one that stands in the list after `INTO`.
    pub(crate) fn sql_variables(&self) -> Vec<(String, bool)> {
        const AT: Kind = Kind::Sign(b'@');
        let tokens: Vec<Token> = Lexer::new(&self.text).filter(|token| token.kind != Kind::Comment).collect();
        let text = |token: &Token| &self.text[token.start..token.end];

        let mut found = Vec::new();
        let mut is_after_into = false;
        for (at, token) in tokens.iter().enumerate() {
            let signs = tokens[..at].iter().rev().take_while(|before| before.kind == AT).count();
            match token.kind {
                Kind::Word if signs == 1 => found.push((text(token).to_lowercase(), is_after_into)),
                AT | Kind::Sign(b',') => {}
                _ => is_after_into = text(token).eq_ignore_ascii_case("INTO"),
            }
        }
        found
    }
}
