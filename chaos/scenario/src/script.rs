//! Runs a scenario in the order of its lines.

use crate::{Answer, Driver, Event, Expected, Item, Patience, Runner, Scenario, Step};
use plait_words::fail::Res;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnMismatch {
    Stop,
    Continue,
}

fn patience(step: &Step) -> Patience {
    if step.expected.names(&Answer::Waits) {
        Patience::Brief
    } else if step.expected.is_given() || step.has_keyword("SLEEP") {
        Patience::LONGEST
    } else {
        Patience::USUAL
    }
}

/// True if the session's next line among these is a late answer.
fn expects_late_answer(name: &str, later: &[Item]) -> bool {
    let decide = |item: &Item| match item {
        Item::LateAnswer { session, .. } if session == name => Some(true),
        Item::Steps { steps, .. } if steps.iter().any(|step| step.session == name) => Some(false),
        _ => None,
    };
    later.iter().find_map(decide).unwrap_or(false)
}

/// True if the first of these items can't begin while this step waits.
fn needs_answer(waiting: &Step, later: &[Item]) -> bool {
    let name = waiting.session.as_str();
    match later.first() {
        Some(Item::Steps { steps, .. }) => steps.iter().any(|step| step.session == name && step.is_sent()),
        // The step may only be slow, and the check would then miss its writes.
        Some(Item::Check(_)) if !waiting.expected.is_given() => true,
        _ => later.iter().all(|item| matches!(item, Item::Check(_) | Item::SerialCheck(_))),
    }
}

impl<D: Driver> Runner<D> {
    /// Runs the set-up and all items. Before each item, `progress` gets its line and the history so far.
    pub async fn run(
        &mut self,
        scenario: &Scenario,
        on_mismatch: OnMismatch,
        progress: &dyn Fn(usize, &[Event]),
    ) -> Res<()> {
        if self.driver.is_single() {
            scenario.need_one_server()?;
        }
        self.set_up(scenario).await?;
        for step in scenario.steps().filter(|step| step.is_continue()) {
            self.driver.pause_procedures(&step.session);
        }

        let must_stop = |events: &[Event]| {
            on_mismatch == OnMismatch::Stop && events.iter().any(|it| it.mismatch().is_some())
        };
        for (at, item) in scenario.items.iter().enumerate() {
            progress(item.place().line, &self.history);
            let known = self.history.len();

            self.item(scenario, item).await?;
            if !must_stop(&self.history[known..]) {
                self.unwritten_late_answers(item, &scenario.items[at + 1..]).await?;
            }
            if must_stop(&self.history[known..]) {
                break;
            }
        }
        Ok(())
    }

    async fn item(&mut self, scenario: &Scenario, item: &Item) -> Res<()> {
        match item {
            Item::Steps { steps, .. } if steps[0].expected.names(&Answer::Skipped) => self.skip(&steps[0]),
            Item::Steps { steps, fault } => self.steps(steps, fault.as_ref(), &patience).await?,
            Item::LateAnswer { place, session, expected } => {
                if !self.late_answer(session, expected.clone()).await? {
                    self.history.push(Event::NoLateAnswer {
                        place: place.clone(),
                        session: session.clone(),
                        expected: expected.clone(),
                    });
                }
            }
            Item::Command(command) => self.command(command).await?,
            Item::Check(step) => self.check(step).await?,
            Item::SerialCheck(_) => self.read_data(scenario).await?,
        }
        Ok(())
    }

    /// Records the late answers for which the file has no line: those that have come, and those that are needed now.
    async fn unwritten_late_answers(&mut self, done: &Item, later: &[Item]) -> Res<()> {
        for (step, has_arrived) in self.pending() {
            let name = &step.session;
            if !expects_late_answer(name, later) && (has_arrived || needs_answer(&step, later)) {
                self.late_answer(name, Expected::after(done.last_line())).await?;
            }
        }
        Ok(())
    }
}
