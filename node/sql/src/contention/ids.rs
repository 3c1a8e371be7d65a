//! Evenly spaced ids for the rows of one INSERT, whatever other sessions insert meanwhile.

use crate::session::action::Env;
use plait_store::{IdRun, TableInfo};

impl Env<'_> {
    /// Like [`Env::next_id`], for a statement that has `rows` rows left, including the present one. The statement
    /// keeps `run` until its end.
    pub fn next_id_of(&mut self, info: &TableInfo, run: &mut IdRun, rows: usize) -> Option<i64> {
        let id = self.local.ids.next_of_run(self.store, info.id, run, rows as u64);
        if id.is_none() {
            self.wants_ids = Some(info.id);
        }
        id
    }

    /// Like [`Env::give_back`], for an id of [`Env::next_id_of`].
    pub fn give_back_to(&mut self, info: &TableInfo, run: &mut IdRun, id: i64) {
        if !run.give_back(id) {
            self.give_back(info, id);
        }
    }
}
