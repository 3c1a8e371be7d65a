//! Checks the actions in the file of a plan. Some fail only when they are run, so the plan gets a trial run.
//!
//! Invariant: each action succeeds, or gets an error or a warning with its line.

use crate::desk::Desk;
use crate::failure::ActionFailure;
use crate::playground::begin;
use crate::run::{Action, Saved, bug_of};
use plait_stage::stage::Stage;
use plait_stage::{END_NS, command};
use plait_words::fail::Fail;
use plait_world::plan::Plan;
use plait_world::zoo;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

struct WrittenAction {
    /// The file and the line.
    place: String,
    at_ns: u64,
    action: Action,
}

impl WrittenAction {
    fn message(&self, cause: &str) -> String {
        match &self.action {
            Action::Command { text } => format!("{}: `{text}`: {cause}", self.place),
            _ => format!("{}: the action at {} ns: {cause}", self.place, self.at_ns),
        }
    }
}

/// The part of a JSON object's text that is this field's value.
fn field<'a>(object: &'a str, name: &str) -> Option<&'a str> {
    let mut fields: BTreeMap<String, &RawValue> = serde_json::from_str(object).ok()?;
    fields.remove(name).map(RawValue::get)
}

fn items(list: &str) -> Vec<&str> {
    let items: Vec<&RawValue> = serde_json::from_str(list).unwrap_or_default();
    items.into_iter().map(RawValue::get).collect()
}

/// The line of an entry's command or request. `entry` is a slice of `text`.
fn line_of(entry: &str, text: &str) -> usize {
    let action = items(entry).pop().unwrap_or(entry);
    let part = ["text", "sql", "line"].iter().find_map(|name| field(action, name)).unwrap_or(action);
    let offset = part.as_ptr().addr() - text.as_ptr().addr();
    1 + text[..offset].matches('\n').count()
}

fn written_actions(file: &str, text: &str) -> Result<Vec<WrittenAction>, String> {
    let list = ["play", "run", "actions"].into_iter().try_fold(text, field).unwrap_or_default();

    let mut actions: Vec<WrittenAction> = Vec::new();
    for entry in items(list) {
        let place = format!("{file}:{}", line_of(entry, text));
        // The error of a `Value` has no line of its own, which would count from the entry.
        let (at_ns, action) = serde_json::from_str(entry)
            .and_then(serde_json::from_value)
            .map_err(|why| format!("{place}: this action can't be read: {why}"))?;

        let written = WrittenAction { place, at_ns, action };
        if at_ns > END_NS || actions.last().is_some_and(|last| last.at_ns >= at_ns) {
            return Err(written.message("the times of actions must ascend, and end within an hour"));
        }
        actions.push(written);
    }
    Ok(actions)
}

/// The failure of each action that has one at the end of a run, by its time.
fn failures((stage, mut desk): (Stage, Desk), never_begun: &[(u64, Action)]) -> BTreeMap<u64, ActionFailure> {
    let mut failures = std::mem::take(&mut desk.failures);
    if !stage.world.violations().is_empty() {
        // A violation ends the run early, and no error may hide it.
        failures.values_mut().for_each(|failure| failure.is_dropped = false);
        return failures;
    }

    for at_ns in desk.unfinished_actions() {
        let cause = "it is still under way when the run ends".to_owned();
        failures.insert(at_ns, ActionFailure { cause, is_dropped: false });
    }

    let end_field = if stage.world.plan().is_endless() { "until_ns" } else { "span_ms" };
    for (at_ns, _) in never_begun {
        let cause = format!("the run ends before it, at {} ns; raise `{end_field}`", stage.now());
        failures.insert(*at_ns, ActionFailure { cause, is_dropped: true });
    }
    failures
}

fn trial_run(plan: &Plan, saved: &Saved) -> Result<BTreeMap<u64, ActionFailure>, Fail> {
    zoo::release(bug_of(plan)?);
    let result = plait_world::run::caught(|| {
        let mut game = begin(saved.run.clone())?;
        super::play_to_end(&mut game, saved.until_ns);
        let never_begun = &saved.run.actions[game.begun..];
        Ok(failures(game.into_parts(), never_begun))
    });
    zoo::release(None);

    // The run itself reports a panic.
    result.unwrap_or_else(|_| Ok(BTreeMap::new()))
}

/// Refuses a plan with an action that can't be read or carried out. Otherwise it returns the warnings.
/// `text` is the plan as `file` has it. Plant the plan's bug only after this call.
pub fn check(plan: &Plan, file: &str, text: &str) -> Result<Vec<String>, String> {
    let in_file = |fail: Fail| format!("{file}: {}: {}", fail.what, fail.why);
    let actions = written_actions(file, text)?;
    let saved = Saved::of(plan).map_err(in_file)?;
    let may_fail = |written: &WrittenAction| saved.may_fail.contains(&written.at_ns);

    for written in actions.iter().filter(|written| !may_fail(written)) {
        if let Action::Command { text } = &written.action {
            plait_words::command::split(text)
                .and_then(|words| command::check(&words))
                .map_err(|fail| written.message(&format!("{}: {}", fail.what, fail.why)))?;
        }
    }

    let mut warnings = Vec::new();
    if saved.run.setup.scenario.is_some() {
        warnings.push(format!("{file}: only `plait test` checks the answers of its scenario"));
    }
    if actions.is_empty() {
        return Ok(warnings);
    }

    let failures = trial_run(plan, &saved).map_err(in_file)?;
    for written in &actions {
        let Some(failure) = failures.get(&written.at_ns) else { continue };
        let message = written.message(&failure.cause);
        if failure.is_dropped && !may_fail(written) {
            return Err(format!("{message}; correct this action, or remove it"));
        }
        warnings.push(message);
    }
    Ok(warnings)
}
