//! The SQL state after a scenario's set-up. A cluster that begins with it need not repeat that set-up.
//!
//! Such a cluster has the same rows, reserved ids and wall clock at its first step. Its log and its timers differ.

use super::{Draws, Simulator};
use crate::clients::DATABASE;
use plait_replica::{Replica, SqlImage};
use plait_scenario::{Data, KnownTable, Scenario, Service};
use plait_store::names;
use plait_words::fail::Res;
use std::sync::Arc;

/// A set-up with at most so many log entries and bytes of SQL takes less time than the start of its cluster.
const SHORT_ENTRIES: u64 = 8;
const SHORT_BYTES: usize = 2000;

pub struct Image {
    pub nodes: Arc<[SqlImage]>,
    /// The values that the set-up has drawn.
    pub draws: Draws,
    data: Arc<Data>,
}

impl Image {
    pub fn tables(&self, node: &Replica) -> Vec<KnownTable> {
        let known = |(stored, has_changed): (&str, bool)| {
            let (database, name) = names::split(stored);
            KnownTable {
                database: database.unwrap_or(DATABASE).to_owned(),
                name: name.to_owned(),
                unchanged: (!has_changed).then(|| self.data.clone()),
            }
        };
        node.tables_since(&self.nodes[0]).into_iter().map(known).collect()
    }
}

impl Simulator {
    /// A simulator whose runs begin after the SQL of this set-up, if that saves time. `needs_data` is true if runs read all data.
    pub fn after_set_up(&self, scenario: &Arc<Scenario>, needs_data: bool) -> Res<Simulator> {
        let sql = scenario.setup.iter().filter(|step| step.service == Service::Sql);
        let bytes: usize = sql.map(|step| step.text.len()).sum();

        let own = scenario.clone();
        let (found, recording) = self.run(Draws::default(), async move |runner| {
            let first_index = runner.driver.last_index();
            runner.set_up(&own).await?;
            let entries = runner.driver.last_index() - first_index;
            let (ended_us, nodes) = (runner.driver.now_us(), runner.driver.sql_images());

            if needs_data {
                runner.read_data(&own).await?;
            }
            Ok(nodes
                .filter(|_| entries > SHORT_ENTRIES || bytes > SHORT_BYTES)
                .map(|nodes| (ended_us, nodes)))
        })?;
        let Some((ended_us, nodes)) = found.flatten() else { return Ok(self.clone()) };

        let data = Arc::new(recording.data.unwrap_or_default());
        let image = Image { nodes: nodes.into(), draws: recording.draws.of_set_up(), data };
        let mut prepared = Simulator { image: Some(Arc::new(image)), ..self.clone() };

        // No row of the set-up may have a time in the future.
        let (ready_us, _) = prepared.run(Draws::default(), async |runner| Ok(runner.driver.now_us()))?;
        prepared.shift_us = ended_us - ready_us.unwrap_or_default();
        Ok(prepared)
    }

    /// A simulator whose runs include the set-up. `None` if this one's do.
    pub fn with_set_up(&self) -> Option<Simulator> {
        self.image.as_ref().map(|_| Simulator { image: None, shift_us: 0, ..self.clone() })
    }
}
