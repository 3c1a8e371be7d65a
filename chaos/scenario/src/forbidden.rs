//! The errors that no session may get: `check> no deadlock`, `check> no error 1062`, and the option `--forbid`.

use crate::{Answer, Event, Mismatch, Scenario, Service, Step};
use plait_words::fail::{Fail, Res};
use std::fmt;

/// The first words of the cache's errors.
const OF_CACHE: [&str; 11] = [
    "BUSY",
    "BUSYGROUP",
    "BUSYKEY",
    "ERR",
    "EXECABORT",
    "NOGROUP",
    "NOSCRIPT",
    "OOM",
    "READONLY",
    "WATCH",
    "WRONGTYPE",
];

fn no_such_error(word: &str) -> Fail {
    Fail::usage(format!("'{word}' can't be forbidden"), "it is not the name of an error")
        .next("use deadlock, error, a number such as 1062, or a word of the cache such as WATCH")
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Forbidden {
    Deadlock,
    /// With its number, or the first word of an error of the cache. `None` is any error.
    Error(Option<String>),
}

impl Forbidden {
    /// Reads one item of `--forbid`: `deadlock`, `error`, or an error's number or name.
    pub fn parse(word: &str) -> Res<Forbidden> {
        let is_number = word.len() == 4 && word.bytes().all(|byte| byte.is_ascii_digit());
        let is_name = word.len() >= 3 && word.bytes().all(|byte| byte.is_ascii_uppercase());

        match word.to_ascii_lowercase().trim_end_matches('s') {
            "deadlock" => Ok(Forbidden::Deadlock),
            "error" => Ok(Forbidden::Error(None)),
            _ if is_number || is_name => Ok(Forbidden::Error(Some(word.to_owned()))),
            _ => Err(no_such_error(word)),
        }
    }

    /// Reads the text of a check. `None` if it does not begin with the word `no`.
    pub(crate) fn of_check(text: &str) -> Option<Res<Forbidden>> {
        let words =
            text.split_whitespace().take_while(|word| !word.starts_with('#') && !word.starts_with("--"));
        let words: Vec<&str> = words.map(|word| word.trim_end_matches(';')).collect();

        match words[..] {
            [first, ..] if !first.eq_ignore_ascii_case("no") => None,
            [] => None,
            [_, word] => Some(Forbidden::parse(word)),
            [_, error, code] if error.eq_ignore_ascii_case("error") => Some(Forbidden::parse(code)),
            _ => Some(Err(Fail::usage("this check can't be read", "it takes one kind of error")
                .next("write `check> no deadlock`, `check> no error` or `check> no error 1062`"))),
        }
    }

    fn matches(&self, answer: &Answer) -> bool {
        match (self, answer) {
            (Forbidden::Deadlock, _) => answer.is_deadlock(),
            (Forbidden::Error(wanted), Answer::Refused { code, .. }) => {
                wanted.as_ref().is_none_or(|it| it == code)
            }
            _ => false,
        }
    }
}

impl fmt::Display for Forbidden {
    /// Writes the text of its check.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Forbidden::Deadlock => f.write_str("no deadlock"),
            Forbidden::Error(None) => f.write_str("no error"),
            Forbidden::Error(Some(code)) => write!(f, "no error {code}"),
        }
    }
}

impl Scenario {
    /// True if a rule forbids deadlocks, alone or among other errors.
    pub fn forbids_deadlocks(&self) -> bool {
        self.forbidden.iter().any(|rule| match rule {
            Forbidden::Deadlock => true,
            Forbidden::Error(code) => code.as_ref().is_none_or(|code| code == "1213"),
        })
    }

    /// Refuses a forbidden word that no step can get, because it is probably misspelt. A script's own word stands in its text.
    pub fn need_possible_errors(&self) -> Res<()> {
        let is_possible = |word: &str| {
            word.starts_with(|first: char| first.is_ascii_digit())
                || word.starts_with('E') && self.uses(Service::Files)
                || OF_CACHE.contains(&word)
                || self
                    .setup
                    .iter()
                    .chain(self.steps())
                    .any(|step| step.service == Service::Cache && step.text.contains(word))
        };

        let words = self
            .forbidden
            .iter()
            .filter_map(|rule| if let Forbidden::Error(word) = rule { word.as_deref() } else { None });
        words.filter(|word| !is_possible(word)).map(no_such_error).next().map_or(Ok(()), Err)
    }

    /// The first step of a history whose error is forbidden, with its answer and that rule.
    pub fn forbidden_error<'a>(
        &'a self,
        history: &'a [Event],
    ) -> Option<(&'a Step, &'a Answer, &'a Forbidden)> {
        history.iter().filter_map(Event::answered).find_map(|(step, answer)| {
            let rule = self.forbidden.iter().find(|rule| rule.matches(answer))?;
            Some((&**step, answer, rule))
        })
    }

    /// The first answer of a history that the scenario does not allow.
    pub fn mismatch(&self, history: &[Event]) -> Option<Mismatch> {
        history.iter().find_map(Event::mismatch).or_else(|| {
            let (step, answer, rule) = self.forbidden_error(history)?;
            Some(Mismatch {
                place: step.place.clone(),
                what: format!("{} gets an error that is forbidden", step.session),
                step: step.to_string(),
                expected: rule.to_string(),
                actual: answer.explained(),
            })
        })
    }
}
