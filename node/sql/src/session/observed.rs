//! The parts of a session that the simulator looks at when it runs a scenario.

use super::Session;
use super::action::{Action, Work};
use plait_store::Value;
use plait_store::txn::Access;

/// Beyond this number of accesses, a statement counts as one that depends on everything.
const ACCESSES_MAX: usize = 20_000;

impl Session {
    /// All that its statements have read and locked. The list is kept only for a client with a [`DrawLog`](crate::DrawLog).
    pub fn accesses(&self) -> &[Access] {
        &self.accesses
    }

    /// The user variables, by their names in lower case.
    pub fn user_variables(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.vars.state.user.iter().map(|(name, (value, _))| (name, value))
    }

    pub(super) fn note_accesses(&mut self, accesses: Vec<Access>) {
        self.vars.steered.is_noticeable |= !accesses.is_empty();
        if self.accesses.len() + accesses.len() <= ACCESSES_MAX {
            self.accesses.extend(accesses);
        } else if !accesses.is_empty() {
            self.accesses.push(Access::Everything);
        }
    }

    pub(super) fn note_action(&mut self, action: &Action) {
        self.note_noticeable(action);
        let access = match action {
            _ if self.vars.client.draws.is_none() => return,
            Action::Aside(Work::Named(named)) if named.is_of_name() => Access::NamedLock,
            Action::Aside(_) | Action::Create(_) | Action::Alter(_) | Action::Drop(_) => Access::Everything,
            Action::Set { globals: Some(_), .. } => Access::Everything,
            _ => return,
        };
        self.accesses.push(access);
    }
}
