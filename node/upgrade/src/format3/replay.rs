//! Applies log entries of format 3 to the current store, with the verdicts that they had.
//!
//! Operations are encoded as in format 7, except that CREATE and ALTER lack the version of the rules. An ALTER
//! that adds or drops a column copies the table, which then has another id. Later operations name that id, so
//! the store must copy too ([`AlterRules`]).

use super::outcome::{Definitions, Outcome};
use super::{State, cast};
use plait_base::{BootEpoch, Bytes, Index, ProposalId, Reader, Room, Slot, codec};
use plait_consensus::wal::LogEntry;
use plait_consensus::{Seen, Verdicts};
use plait_store::{AlterRules, Op, op};

/// Kind of an entry that changes the members of the Raft group.
const MEMBERSHIP: u8 = 1;
/// The version of the store's rules under which a CREATE or ALTER is applied.
const RULES: u16 = 1;

/// An operation that is no duplicate. Only these have a seqno.
pub struct Operation {
    index: Index,
    id: ProposalId,
    pub bytes: Bytes,
}

pub fn apply(state: &mut State, entries: &[LogEntry]) -> Result<(), String> {
    let failed =
        |index: Index, why| format!("entry {} of the log can't be applied as it was: {why}", index.0);
    let mut all = Vec::new();
    for entry in entries {
        read(entry, &mut state.verdicts, &mut all).map_err(|why| failed(entry.index, format!("it {why}")))?;
        (state.index, state.term) = (entry.index, entry.term);
    }
    let store = &mut state.store;
    let mut definitions = Definitions::new(store, state.next_table);
    // Takes the place of an operation that was refused, and uses up its seqno.
    let nothing = Op::Drop(op::Drop { if_exists: true, ..op::Drop::default() }).encode();
    for (at, Operation { index, id, bytes }) in all.iter().enumerate() {
        let seqno = store.applied().next();
        let outcome = definitions.of_checks(store, bytes, &all[at + 1..]);
        let checks = outcome != Outcome::Met;
        store.set_alter_rules(AlterRules { layouts: false, checks, cast: cast::into_column });
        let bytes = if outcome == Outcome::Refused { &nothing } else { bytes };
        let verdict = loop {
            if let Some(verdict) = store.apply(seqno, *id, bytes, &mut { u32::MAX }) {
                break verdict;
            }
        };
        store.publish();
        definitions.applied(store, bytes, &verdict).map_err(|why| failed(*index, why))?;
        store.forget_removed(seqno);
        store.collect(seqno, &mut { u32::MAX });
    }
    Ok(())
}

/// Converts the operations of an entry, and appends those that are new to `out`.
fn read(entry: &LogEntry, verdicts: &mut Verdicts, out: &mut Vec<Operation>) -> Result<(), codec::Error> {
    if entry.kind == MEMBERSHIP || entry.data.is_empty() {
        return Ok(());
    }
    let mut r = Reader::new(&entry.data);
    let (_version, count) = (r.u8()?, r.count("proposals")?);
    for _ in 0..count {
        let slot = r.u8()?;
        let slot = Slot::new(slot).ok_or(codec::Error::Tag { what: "a slot", tag: slot.into() })?;
        let (epoch, counter, _room) = (BootEpoch(r.u64()?), r.varint()?, r.u8()?);
        let bytes = match r.bytes()? {
            [version, kind @ (2 | 5), rest @ ..] => {
                [&[*version, *kind], &RULES.to_le_bytes(), rest].concat().into()
            }
            bytes => entry.data.slice_ref(bytes),
        };
        let id = ProposalId { slot, epoch, room: Room::Store, counter };
        if verdicts.seen(id) == Seen::New {
            verdicts.record(id, Bytes::new());
            out.push(Operation { index: entry.index, id, bytes });
        }
    }
    r.end()
}
