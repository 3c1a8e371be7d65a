//! Divides steps of several statements or commands, so that exploring can let another session come between them.
//!
//! Neighbours stay in one step only if no other session can tell the gap between them from one before or after both.

use crate::statements::Statement;
use crate::variables::Passing;
use crate::{Call, Expected, Item, Scenario, Service, Step, call};
use plait_words::fail::Res;
use std::ops::Range;
use std::sync::Arc;

/// These statements only prepare the next one.
const OPENINGS: [&str; 5] =
    ["START TRANSACTION", "SET TRANSACTION", "SET SESSION TRANSACTION", "SET NAMES", "SET AUTOCOMMIT"];
/// The effect of these statements is hidden until their COMMIT.
const HIDDEN: [&str; 5] = ["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE"];
/// With these words, a session sees a lock and does not wait for its end.
const IMPATIENT: [&str; 5] = ["NOWAIT", "WAIT", "SKIP", "INNODB_LOCK_WAIT_TIMEOUT", "MAX_STATEMENT_TIME"];

fn is_opening(statement: &Statement) -> bool {
    statement.words().eq(["BEGIN"]) || OPENINGS.iter().any(|words| statement.begins_with(words))
}

fn sql_ranges(step: &Step, are_locks_visible: bool) -> Vec<Range<usize>> {
    let belongs_to = |before: &Statement, next: &Statement| {
        let is_hidden = HIDDEN.iter().any(|word| before.begins_with(word))
            && !before.words().any(|word| word.contains("_LOCK"))
            && !are_locks_visible;
        is_opening(before) || is_hidden && (next.words().eq(["COMMIT"]) || next.words().eq(["ROLLBACK"]))
    };

    let statements = step.statements();
    statements.chunk_by(belongs_to).map(|all| all[0].range.start..all[all.len() - 1].range.end).collect()
}

/// WATCH stays with the command after it, and MULTI with all commands up to its end.
fn command_ranges(step: &Step) -> Vec<Range<usize>> {
    let mut ranges = Vec::<Range<usize>>::new();
    let mut is_queuing = false;
    let mut continues = false;
    for (range, call) in call::command_ranges(&step.text).into_iter().zip(step.calls.iter()) {
        match ranges.last_mut() {
            Some(last) if continues => last.end = range.end,
            _ => ranges.push(range),
        }

        let Call::Cache(words) = call else { continue };
        let name = words[0].to_ascii_uppercase();
        is_queuing = name == b"MULTI" || is_queuing && name != b"EXEC" && name != b"DISCARD";
        continues = is_queuing || name == b"WATCH";
    }
    ranges
}

impl Step {
    /// True for several commands of the cache that must stay one step, because `INTO` takes the values of all.
    pub fn is_indivisible(&self) -> bool {
        self.passing.as_ref().is_some_and(|it| !it.targets().is_empty()) && command_ranges(self).len() > 1
    }

    fn with_text(&self, text: &str) -> Res<Arc<Step>> {
        let passing = match self.passing {
            Some(_) => Passing::of(call::with_variables(text)?).map(Arc::new),
            None => None,
        };
        let calls = call::parse(self.service, text)?.into();
        Ok(Arc::new(Step {
            text: text.to_owned(),
            calls,
            passing,
            expected: Expected::default(),
            ..self.clone()
        }))
    }
}

impl Scenario {
    /// The same sessions and checks, with the smallest steps. It has no faults, pauses or late answers, which exploring chooses.
    pub fn divided(&self) -> Res<Scenario> {
        let are_locks_visible =
            self.setup.iter().chain(self.steps()).any(|step| IMPATIENT.iter().any(|it| step.has_keyword(it)));
        let is_alone = self.lines_by_session().len() == 1;

        let mut steps = Vec::new();
        for step in self.steps().filter(|step| !step.is_continue()) {
            let ranges = match step.service {
                Service::Sql => sql_ranges(step, are_locks_visible),
                Service::Cache | Service::Files => command_ranges(step),
            };
            if is_alone || ranges.len() < 2 || step.is_indivisible() {
                steps.push(step.clone());
                continue;
            }

            for range in ranges {
                steps.push(step.with_text(step.text[range].trim()).map_err(|fail| step.place.locate(fail))?);
            }
        }

        let checks = self.items.iter().filter(|item| matches!(item, Item::Check(_) | Item::SerialCheck(_)));
        let steps = steps.into_iter().map(|step| Item::Steps { steps: vec![step], fault: None });
        Ok(Scenario { items: steps.chain(checks.cloned()).collect(), ..self.clone() })
    }
}
