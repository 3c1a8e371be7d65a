//! Remembers the newest ids for the nodes' cards. They come from the inserts that each node applies, so looking sends nothing.
//!
//! If a node has reserved ids for the table, each node shows those that it gave. Otherwise it shows those of all inserts.

use plait_base::{ProposalId, Slot};
use plait_replica::Replica;
use plait_store::op::{Op, RowChange, Summary, WriteSet};
use plait_store::{TableId, Value, key, names};
use serde_json::json;
use std::collections::BTreeSet;

const IDS_SHOWN: usize = 3;

struct Card {
    table: TableId,
    table_name: String,
    ids: Vec<i64>,
}

#[derive(Default)]
pub struct NewestIds {
    /// The tables that generate their ids.
    generating: BTreeSet<TableId>,
    cards: [Option<Card>; 3],
}

fn write_set(node: &Replica, index: u64, id: ProposalId) -> Option<WriteSet> {
    let proposal = node.logged_entry(index)?.proposals()?.into_iter().find(|proposal| proposal.id == id)?;
    match Op::decode(&proposal.op).ok()? {
        Op::WriteSet(set) => Some(set),
        _ => None,
    }
}

impl NewestIds {
    /// Notes that a node has applied the proposal `id` in the entry `index`, and has not refused it.
    pub fn note(&mut self, slot: Slot, node: &Replica, index: u64, id: ProposalId, summary: Summary) {
        if let Summary::Ids(table) = summary {
            self.generating.insert(table);
        }

        let Some(set) = write_set(node, index, id) else { return };
        for row in set.rows.iter().filter(|row| matches!(row.change, RowChange::Insert(_))) {
            let table = set.tables[row.table].0;
            let is_shown = id.slot == slot || !self.generating.contains(&table);
            if is_shown && let Ok([Value::Int(number)]) = key::decode(&row.key).as_deref() {
                self.add(slot, node, table, *number);
            }
        }
    }

    fn add(&mut self, slot: Slot, node: &Replica, table: TableId, id: i64) {
        let Some(name) = node.table_name(table).filter(|name| !names::is_hidden(name)) else { return };
        let card = &mut self.cards[slot.at()];
        card.take_if(|card| card.table != table);
        let card = card.get_or_insert_with(|| Card {
            table,
            table_name: names::dotted(name.to_owned()),
            ids: Vec::new(),
        });

        // A node applies an entry again after a restart.
        card.ids.retain(|known| *known != id);
        card.ids.push(id);
        if card.ids.len() > IDS_SHOWN {
            card.ids.remove(0);
        }
    }

    /// The ids of a node for the page, or `null`. They are texts, because JavaScript would round a large one.
    pub fn of(&self, slot: Slot) -> serde_json::Value {
        let Some(card) = &self.cards[slot.at()] else { return serde_json::Value::Null };
        let ids: Vec<String> = card.ids.iter().map(ToString::to_string).collect();
        json!({ "table": card.table_name, "ids": ids, "are_own": self.generating.contains(&card.table) })
    }
}
