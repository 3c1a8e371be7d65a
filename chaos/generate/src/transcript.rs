//! The answers of a scenario's serial run, in a form that can be compared with MariaDB's.
//!
//! Exploring can't find a statement that is wrong in the serial run too. Here the sessions also go on after errors.

use crate::Draft;
use crate::draw::TABLES;
use plait_scenario::{Answer, Event, OnMismatch, Scenario, Step};
use plait_stage::scenario::{Draws, Simulator};
use plait_words::fail::{Fail, Res};
use std::sync::Arc;

/// Each step of a run with its answer.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Transcript(pub Vec<String>);

impl Transcript {
    pub fn push(&mut self, step: &Step, answer: &Answer) {
        let is_write =
            ["INSERT", "UPDATE", "DELETE", "REPLACE"].iter().any(|word| step.text.starts_with(word));
        let text = match answer {
            // MariaDB has other counts for CALL and for definitions.
            Answer::Done(_) if !is_write => "ok".to_owned(),
            _ => answer.to_string().replace('\n', " "),
        };
        self.0.push(format!("{step} => {text}"));
    }

    /// A short hash of all lines.
    pub fn digest(&self) -> String {
        format!("{:08x}", plait_base::draw::stream(&self.0.join("\n")) >> 32)
    }

    /// Runs a scenario in the simulator, as it is written.
    pub fn simulated(scenario: Scenario) -> Res<Transcript> {
        let simulator = Simulator::new(&scenario, &[], None)?;
        let scenario = Arc::new(scenario);
        let (_, recording) = simulator.run(Draws::default(), async move |runner| {
            runner.run(&scenario, OnMismatch::Continue, &|_, _| {}).await
        })?;
        if let Some(violation) = recording.violation {
            return Err(Fail::bug("a serial run breaks an invariant", violation));
        }

        let mut transcript = Transcript::default();
        for event in &recording.history {
            if let Event::Step { step, answer, .. } | Event::LateAnswer { step, answer, .. } = event
                && *answer != Answer::Waits
            {
                transcript.push(step, answer);
            }
        }
        Ok(transcript)
    }
}

impl Draft {
    /// The scenario in which each session ends before the next begins, and a last one reads all tables.
    pub fn serial_scenario(&self) -> Res<Scenario> {
        let mut text = self.text() + "end> SELECT k, v FROM log ORDER BY k, v\n";
        for table in TABLES {
            text += &format!("end> SELECT * FROM {table} ORDER BY id\n");
        }
        self.parse(&text)
    }
}
