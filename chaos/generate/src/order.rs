//! Runs a scenario whose lines give only a preferred order, because nobody knows yet which steps will wait.
//!
//! The next step is the first one left whose session does not wait. A session that is asked to retry closes its connection, and
//! sends nothing more. After other errors it goes on. The checks run last.

use plait_scenario::{Answer, Event, Expected, Item, Patience, Runner, Scenario, Step};
use plait_stage::scenario::{Draws, Simulated, Simulator};
use plait_words::fail::{Fail, Res};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A lock time-out, a conflict, a table that is newer than the snapshot, and the refusal of NOWAIT.
const RETRY_ERRORS: [&str; 4] = ["1205", "1213", "1412", "3572"];

/// True if the answer asks the client to run its transaction again.
pub fn asks_for_retry(answer: &Answer) -> bool {
    matches!(answer, Answer::Refused { code, .. } if RETRY_ERRORS.contains(&code.as_str()))
}

/// Records the late answers that have come, and ends each session that must retry. Its locks may release other sessions.
async fn settle(runner: &mut Runner<Simulated>, stopped: &mut BTreeSet<String>) -> Res<()> {
    loop {
        for (step, _) in runner.pending().into_iter().filter(|(_, has_arrived)| *has_arrived) {
            runner.late_answer(&step.session, Expected::default()).await?;
        }

        let mut answered = runner.history.iter().filter_map(Event::answered);
        let refused =
            answered.find(|(step, answer)| asks_for_retry(answer) && !stopped.contains(&step.session));
        let Some((step, _)) = refused else { return Ok(()) };

        let quit = Arc::new(step.quit());
        stopped.insert(quit.session.clone());
        runner.steps(&[quit], None, &|_| Patience::Brief).await?;
    }
}

async fn run_steps(runner: &mut Runner<Simulated>, scenario: &Scenario) -> Res<()> {
    // The steps of a group are sent at the same time.
    let mut groups: Vec<Vec<Arc<Step>>> = Vec::new();
    for item in &scenario.items {
        if let Item::Steps { steps, .. } = item {
            groups.push(steps.clone());
        }
    }

    let mut stopped = BTreeSet::new();
    loop {
        let waiting: Vec<Arc<Step>> = runner.pending().into_iter().map(|(step, _)| step).collect();
        let mut held_back: BTreeSet<String> = waiting.iter().map(|step| step.session.clone()).collect();

        let mut ready = Vec::new();
        for group in &mut groups {
            group.retain(|step| !stopped.contains(&step.session));
            ready.extend(group.extract_if(.., |step| held_back.insert(step.session.clone())));
            if !ready.is_empty() {
                break;
            }
        }

        if !ready.is_empty() {
            runner.steps(&ready, None, &|_| Patience::Brief).await?;
        } else if let Some(step) = waiting.first() {
            if !runner.wait(&|_| true, Patience::LONGEST).await {
                return Err(step.waits_for_ever());
            }
            while runner.wait(&|_| true, Patience::Brief).await {}
        } else {
            return Ok(());
        }
        settle(runner, &mut stopped).await?;
    }
}

fn run_once(simulator: &Simulator, scenario: Arc<Scenario>) -> Res<Vec<Event>> {
    let (_, recording) = simulator.run(Draws::default(), async move |runner| {
        runner.set_up(&scenario).await?;
        run_steps(runner, &scenario).await?;
        for check in scenario.checks() {
            runner.check(check).await?;
        }
        Ok(())
    })?;

    match recording.violation {
        Some(violation) => Err(Fail::bug("the run breaks an invariant", violation)),
        None => Ok(recording.history),
    }
}

/// Returns the history of each scenario, on a cluster of its own. All must have the same settings and set-up.
pub fn run_in_order(texts: &[String]) -> Res<Vec<Res<Vec<Event>>>> {
    let no_source = |name: &str| Err(Fail::bug("a generated scenario reads a file", name));
    let parse = |text: &String| Scenario::parse("order.plait", text, &no_source).map(Arc::new);
    let scenarios = texts.iter().map(parse).collect::<Res<Vec<_>>>()?;
    let Some(first) = scenarios.first() else { return Ok(Vec::new()) };

    let simulator = Simulator::new(first, &[], None)?.after_set_up(first, false)?;
    Ok(scenarios.into_iter().map(|scenario| run_once(&simulator, scenario)).collect())
}
