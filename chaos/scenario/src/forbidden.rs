//! The errors that no session may get: `check> no deadlock`, `check> no error 1062`, and the option `--forbid`.

use crate::{Answer, Event, Mismatch, Scenario, Service, Step};
use plait_words::fail::{Fail, Res};
use plait_words::forbidden::{Forbidden, no_such_error};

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

/// Reads the text of a check. `None` if it does not begin with the word `no`.
pub(crate) fn of_check(text: &str) -> Option<Res<Forbidden>> {
    let words = text.split_whitespace().take_while(|word| !word.starts_with('#') && !word.starts_with("--"));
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

impl Scenario {
    /// True if a rule forbids deadlocks, alone or among other errors.
    pub fn forbids_deadlocks(&self) -> bool {
        self.forbidden.iter().any(|rule| rule.matches("1213", true))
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
            let Answer::Refused { code, .. } = answer else { return None };
            let rule = self.forbidden.iter().find(|rule| rule.matches(code, answer.is_deadlock()))?;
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
