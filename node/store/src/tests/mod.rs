//! Properties of the row store, tested without SQL and sessions. The SQL crate tests both together.

mod oracle;
#[cfg(feature = "zoo")]
mod zoo;

use crate::{Check, Column, ColumnType, Error, TableDef, check::Condition};
use plait_base::{BootEpoch, ProposalId, Slot};
use std::sync::Arc;

/// Enables the planted bug selected for this process, if any.
fn plant() {
    #[cfg(feature = "zoo")]
    zoo::plant();
}

fn proposal(n: u64) -> ProposalId {
    ProposalId {
        slot: Slot::ALL[(n % 3) as usize],
        epoch: BootEpoch(1),
        room: plait_base::Room::Store,
        counter: n,
    }
}

/// A table with the integer columns `id`, which is the key, and `v`.
fn pairs(name: &str) -> TableDef {
    let column = |name: &str| Column {
        name: name.into(),
        kind: ColumnType::Int { bits: 64 },
        nullable: true,
        ..Column::default()
    };
    TableDef {
        name: name.into(),
        columns: vec![column("id"), column("v")],
        primary: vec![0],
        ..TableDef::default()
    }
}

/// A stub for compiling CHECK conditions; the tables in these tests have none.
fn no_checks(_: &TableDef, check: &Check) -> Result<Arc<dyn Condition>, Error> {
    Err(Error::Unsupported { what: check.condition.clone() })
}
