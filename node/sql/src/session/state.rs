//! The part of a session that a statement can change, apart from rows.
//!
//! A statement runs ahead of its locks and of its commit, so an attempt can reach its end and still not count.
//! Invariant: such an attempt leaves no trace. Both undo and rerun go back through [`Vars::restore`].
//! Saving the state allocates nothing outside a stored program, because its large parts are copied only on a write.

use crate::expr::Strength;
use crate::function::Warning;
use crate::request::Client;
use crate::session::draws::DrawPosition;
use crate::session::system::System;
use crate::session::transaction::Characteristics;
use crate::session::vars::Vars;
use plait_store::zoo::{self, Bug};
use plait_store::{Collation, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The collation of a user variable's text, and how firmly it holds to that.
pub type TextType = (Collation, Strength);

/// The values that one statement leaves for the next.
#[derive(Debug, Clone)]
pub struct SessionState {
    /// Number of rows that the last statement changed; -1 after a read or an error.
    pub row_count: i64,
    /// The answer of `FOUND_ROWS()`.
    pub found_rows: u64,
    /// The first id that the last INSERT generated.
    pub last_insert_id: i64,
    pub draws: DrawPosition,
    pub warnings: Warnings,
    /// The choices of `SET TRANSACTION`, which apply only to the next transaction.
    pub next_transaction: Characteristics,
    pub system: Arc<System>,
    pub(super) user: Arc<BTreeMap<String, (Value, TextType)>>,
}

impl SessionState {
    pub fn new(client: &Client) -> SessionState {
        SessionState {
            row_count: -1,
            found_rows: 0,
            last_insert_id: 0,
            draws: DrawPosition::default(),
            warnings: Warnings::default(),
            next_transaction: Characteristics::default(),
            system: Arc::new(System::new(client)),
            user: Arc::default(),
        }
    }

    pub fn system_mut(&mut self) -> &mut System {
        Arc::make_mut(&mut self.system)
    }
}

/// The rows of `SHOW WARNINGS`.
#[derive(Debug, Clone, Default)]
pub struct Warnings {
    list: Option<Arc<Vec<Warning>>>,
    /// True until the handlers of a stored program have had their chance to take them.
    pub are_new: bool,
}

impl Warnings {
    pub fn push(&mut self, warning: Warning) {
        Arc::make_mut(self.list.get_or_insert_default()).push(warning);
        self.are_new = true;
    }

    pub fn clear(&mut self) {
        *self = Warnings::default();
    }
}

impl From<Vec<Warning>> for Warnings {
    fn from(list: Vec<Warning>) -> Warnings {
        Warnings { list: (!list.is_empty()).then(|| Arc::new(list)), are_new: true }
    }
}

impl std::ops::Deref for Warnings {
    type Target = [Warning];

    fn deref(&self) -> &[Warning] {
        self.list.as_deref().map_or(&[], Vec::as_slice)
    }
}

/// The state of a session and of its running procedure before a statement.
#[derive(Debug, Clone)]
pub struct SavedState {
    state: SessionState,
    locals: Vec<Value>,
    open_cursors: Vec<bool>,
}

impl SavedState {
    /// Exempts the variables that were set so far from a restore. As in MySQL, they outlast a statement's own error.
    pub fn keep_variables(&mut self, vars: &Vars) {
        self.state.user = Arc::clone(&vars.state.user);
        self.state.system = Arc::clone(&vars.state.system);
        self.locals.clone_from(&vars.locals.values);
    }
}

impl Vars {
    pub fn save(&self) -> SavedState {
        SavedState {
            state: self.state.clone(),
            locals: self.locals.values.clone(),
            open_cursors: self.locals.cursors.iter().map(Option::is_some).collect(),
        }
    }

    /// Returns to a saved state, and undoes the current attempt's writes to temporary tables.
    pub fn restore(&mut self, saved: &SavedState) {
        let row_count = self.state.row_count;
        self.state.clone_from(&saved.state);
        if zoo::on(Bug::AttemptKeepsRowCount) {
            self.state.row_count = row_count;
        }
        self.temporary.undo_unfinished();

        self.locals.values.clone_from(&saved.locals);
        self.locals.called = None;
        for (cursor, was_open) in self.locals.cursors.iter_mut().zip(&saved.open_cursors) {
            if !was_open {
                *cursor = None;
            }
        }
    }
}
