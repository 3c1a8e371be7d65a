//! Checks that a table's columns are linearizable: once a query has shown new ones, no node shows the old ones.

use super::SqlModel;
use super::command::Command;
use super::history::Pending;
use super::text::stored_name;
use plait_base::Draws;
use plait_sql::{Isolation, StepResult};
use plait_store::Store;
use std::sync::Arc;

impl SqlModel {
    /// Often asks for the columns of a table that another client is altering.
    pub(super) fn draw_columns(&self, connection: u64, draws: &mut Draws) -> Option<Command> {
        let per_mille = self.limits.settings.as_ref().map_or(0, |it| it.columns_per_mille);
        let session = &self.sessions[&connection];
        let is_free = session.autocommit && session.open.is_none() && !session.has_locked_tables();
        let locks_nothing =
            session.mode.isolation != Isolation::Serializable && session.next_isolation.is_none();
        if per_mille == 0 || !is_free || !locks_nothing || session.is_in_doubt {
            return None;
        }

        let awaited =
            self.history.pending.values().filter(|it| self.sessions.contains_key(&it.id.connection));
        let mut under_way = self.commands.values().chain(awaited.map(|it| &it.command));
        let table = under_way.find_map(|command| match command {
            Command::Alter(table, _) => Some(*table),
            _ => None,
        })?;
        draws.chance(per_mille).then_some(Command::Columns(table))
    }

    /// Notes the definitions of the states that have none yet. The first state gets its own when the set-up is done.
    pub(super) fn follow_definitions(&mut self, store: &Store) {
        let [first, second] = [0, 1].map(|number| store.table(&stored_name(number), store.applied()));
        if let Some((first, second)) = first.zip(second) {
            self.definitions.resize(self.history.states.len(), [first, second].map(Arc::clone));
        }
    }

    pub(super) fn check_columns(
        &mut self,
        pending: &Pending,
        table: usize,
        results: &[StepResult],
    ) -> Result<(), String> {
        let Some(StepResult::Rows(found)) = results.first() else {
            return Err("it has no columns".to_owned());
        };
        let found = Vec::from_iter(found.columns.iter().map(|it| (&it.name, it.kind)));

        let has_them = |at: &usize| {
            let columns = self.definitions[*at][table].heads.iter();
            columns.map(|it| (&it.name, it.kind)).eq(found.iter().copied())
        };
        let shown = (pending.oldest..self.definitions.len()).find(has_them);
        let shown =
            shown.ok_or_else(|| format!("the table has not had the columns {found:?} since its arrival"))?;

        self.acknowledged = self.acknowledged.max(shown);
        Ok(())
    }
}
