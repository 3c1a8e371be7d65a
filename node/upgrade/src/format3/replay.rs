//! Applies log entries of format 3 to the current store, with the verdicts that they had.
//!
//! Operations are encoded as in format 7, except that CREATE and ALTER lack the version of the rules. An ALTER
//! that adds or drops a column copies the table, which then has another id. Later operations name that id, so
//! the store must copy too ([`AlterRules`]).
//! CHECK conditions are evaluated by the current code, which may differ from the old code's defects. The log holds
//! no verdicts, but later operations show which definitions existed. If they contradict this replay, it fails.

use super::{State, cast};
use plait_base::{BootEpoch, Bytes, ProposalId, Reader, Room, Seqno, Slot, codec};
use plait_consensus::Seen;
use plait_consensus::wal::LogEntry;
use plait_store::{AlterRules, Error, Op, Store, TableId, Verdict};
use std::collections::BTreeMap;

/// Kind of an entry that changes the members of the Raft group.
const MEMBERSHIP: u8 = 1;
/// The version of the store's rules under which a CREATE or ALTER is applied.
const RULES: u16 = 1;

pub fn apply(state: &mut State, entries: &[LogEntry]) -> Result<(), String> {
    state.store.set_alter_rules(AlterRules { layouts: false, cast: cast::into_column });
    let mut definitions = Definitions { next_table: state.next_table, ..Definitions::default() };
    definitions.note(&state.store);
    for entry in entries {
        let failed =
            |why: String| format!("entry {} of the log can't be applied as it was: {why}", entry.index.0);
        for (id, op) in proposals(entry).map_err(|why| failed(format!("it {why}")))? {
            if state.verdicts.seen(id) != Seen::New {
                continue;
            }
            let seqno = state.store.applied_unpublished().next();
            let verdict = loop {
                if let Some(verdict) = state.store.apply(seqno, id, &op, &mut { u32::MAX }) {
                    break verdict;
                }
            };
            definitions.check(&state.store, &op, &verdict).map_err(failed)?;
            state.verdicts.record(id, verdict.encode());
        }
        state.store.publish();
        state.store.forget_removed(state.store.applied());
        state.store.collect(state.store.applied(), &mut { u32::MAX });
        (state.index, state.term) = (entry.index, entry.term);
    }
    Ok(())
}

/// Decodes the proposals of an entry, and converts their operations.
fn proposals(entry: &LogEntry) -> Result<Vec<(ProposalId, Bytes)>, codec::Error> {
    if entry.kind == MEMBERSHIP || entry.data.is_empty() {
        return Ok(Vec::new());
    }
    let mut r = Reader::new(&entry.data);
    let (_version, count) = (r.u8()?, r.count("proposals")?);
    let mut found = Vec::new();
    for _ in 0..count {
        let slot = r.u8()?;
        let slot = Slot::new(slot).ok_or(codec::Error::Tag { what: "a slot", tag: slot.into() })?;
        let (epoch, counter, _room) = (BootEpoch(r.u64()?), r.varint()?, r.u8()?);
        let op = match r.bytes()? {
            [version, kind @ (2 | 5), rest @ ..] => {
                [&[*version, *kind], &RULES.to_le_bytes(), rest].concat().into()
            }
            op => entry.data.slice_ref(op),
        };
        found.push((ProposalId { slot, epoch, room: Room::Store, counter }, op));
    }
    r.end()?;
    Ok(found)
}

/// The definitions of tables that this replay has made.
#[derive(Default)]
struct Definitions {
    next_table: u32,
    /// The highest schema version of each table.
    versions: BTreeMap<TableId, u32>,
    /// Table and schema version that an ALTER with CHECK conditions has replaced, and the seqno of the ALTER.
    replaced: BTreeMap<(TableId, u32), Seqno>,
}

impl Definitions {
    fn note(&mut self, store: &Store) {
        for table in store.tables(store.applied_unpublished()) {
            self.versions.insert(table.id, table.schema_version);
            self.next_table = self.next_table.max(table.id.0 + 1);
        }
    }

    /// Fails if the operation shows that the old release had another state.
    fn check(&mut self, store: &Store, op: &Bytes, verdict: &Verdict) -> Result<(), String> {
        let seqno = store.applied_unpublished();
        match verdict {
            Verdict::Refused(Error::Internal { why }) => return Err(why.clone()),
            Verdict::Refused(Error::SchemaChanged { .. }) => return self.check_refused(op),
            Verdict::Done { .. } if store.catalogue_changed() == seqno => self.note(store),
            _ => return Ok(()),
        }
        if let Ok(Op::Alter(alter)) = Op::decode(op)
            && !alter.def.checks.is_empty()
        {
            self.replaced.insert((alter.table, alter.schema_version), seqno);
        }
        Ok(())
    }

    /// An operation may name a definition that was replaced while it was under way. It never names a definition
    /// that did not exist, or one that was replaced before its snapshot.
    fn check_refused(&self, op: &Bytes) -> Result<(), String> {
        let (tables, read_at) = match Op::decode(op) {
            Ok(Op::WriteSet(set)) => (set.tables, set.read_at),
            Ok(Op::Add(add)) => (vec![(add.table, add.schema_version)], Seqno::ZERO),
            Ok(Op::Alter(alter)) => (vec![(alter.table, alter.schema_version)], Seqno::ZERO),
            _ => return Ok(()),
        };
        for (table, version) in tables {
            let unknown =
                table.0 >= self.next_table || self.versions.get(&table).is_some_and(|v| version > *v);
            if unknown || self.replaced.get(&(table, version)).is_some_and(|at| *at <= read_at) {
                return Err(format!("an earlier CREATE or ALTER of table #{} had another outcome", table.0));
            }
        }
        Ok(())
    }
}
