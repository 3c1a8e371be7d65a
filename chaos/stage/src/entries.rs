//! Says in a few words what each of the newest log entries holds, for the page's grid of the three logs.
//!
//! An entry is described when a node first has it. So the words are still there when all nodes that had it are down.

use plait_base::{Bytes, Reader, Room, Slot};
use plait_consensus::{LoggedEntry, Proposal};
use plait_replica::Replica;
use plait_replica::cache::batch::{Batch, Effect};
use plait_replica::{cache, tree};
use plait_store::objects::{Edit, Kind};
use plait_store::op::{Op, RowChange, WriteSet};
use plait_store::{TableId, Value, key, row};
use plait_words::text::counted;
use std::collections::BTreeMap;

/// Number of entries that a frame shows of each log.
pub const SHOWN: u64 = 7;
/// Number of entries before the end of each log whose words are kept. A power cut shortens a log.
const KEPT: u64 = 64;
const TEXT_CHARS_MAX: usize = 80;
/// The words for an entry with which the nodes announce their versions, or agree on them. `page/play/logs.js` folds these.
const START_UP: &str = "(start-up)";

#[derive(Default)]
pub struct Entries {
    /// By index and term, which together name an entry on all nodes.
    texts: BTreeMap<(u64, u64), String>,
    /// The term and the last index of each node, when it was last looked at.
    ends: [(u64, u64); 3],
}

impl Entries {
    /// Describes the entries that a node has got since the last call.
    pub fn note(&mut self, slot: Slot, node: &Replica) {
        let positions = node.positions();
        let end = (positions.term, positions.logged);
        if self.ends[slot.at()] == end {
            return;
        }
        self.ends[slot.at()] = end;

        for index in positions.logged.saturating_sub(SHOWN)..=positions.logged {
            let Some(entry) = node.logged_entry(index) else { continue };
            self.texts.entry((index, entry.term)).or_insert_with(|| clip(of_entry(node, &entry)));
        }

        let ends = self.ends;
        self.texts.retain(|(index, _), _| ends.iter().any(|(_, last)| last.abs_diff(*index) <= KEPT));
    }

    /// `None` if no node has had the entry in its memory near the end of its log.
    pub fn text(&self, index: u64, term: u64) -> Option<&str> {
        self.texts.get(&(index, term)).map(String::as_str)
    }
}

fn clip(text: String) -> String {
    match text.char_indices().nth(TEXT_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(4 * TEXT_CHARS_MAX)]).into_owned()
}

fn of_entry(node: &Replica, entry: &LoggedEntry) -> String {
    let Some(proposals) = entry.proposals() else { return "the members change".to_owned() };
    let texts = proposals.iter().map(|proposal| of_proposal(node, proposal));
    let mut texts = texts.filter(|text| text != START_UP);
    match (texts.next(), proposals.len()) {
        (None, 0) => "(empty)".to_owned(),
        (None, _) => START_UP.to_owned(),
        (Some(only), 1) => only,
        (Some(first), count) => format!("{first}, and {} more", count - 1),
    }
}

fn of_proposal(node: &Replica, proposal: &Proposal) -> String {
    let text = match proposal.id.room {
        Room::Store => of_store(node, &proposal.op),
        Room::Cache => of_cache(&proposal.op),
        Room::Files => of_files(&proposal.op),
        Room::Tally => None,
    };
    text.unwrap_or_else(|| format!("a change of the {}", proposal.id.room))
}

fn table_name(node: &Replica, table: TableId) -> &str {
    node.table_name(table).unwrap_or("a table")
}

fn of_store(node: &Replica, op: &Bytes) -> Option<String> {
    Some(match Op::decode(op).ok()? {
        Op::WriteSet(set) => of_rows(node, &set)?,
        Op::Create(table) => format!("create {}", table.name),
        Op::Drop(table) => format!("drop {}", table.name),
        Op::Alter(alter) => format!("alter {}", table_name(node, alter.table)),
        Op::Add(add) => format!("count in {}", table_name(node, add.table)),
        Op::Reserve { slot, .. } => format!("ids for {slot}"),
        Op::Rename(_) => "rename tables".to_owned(),
        Op::Edit(edit) => of_edit(&edit).to_owned(),
        Op::Purge { .. } => "forget deleted rows".to_owned(),
        Op::Piece(_) => "part of a large transaction".to_owned(),
        Op::Fence(_) => "answer for a silent node".to_owned(),
        Op::Assemble(_) => "end of a large transaction".to_owned(),
    })
}

fn of_edit(edit: &Edit) -> &'static str {
    match edit.changes.first().map(|change| change.name.kind) {
        Some(Kind::Versions) => START_UP,
        Some(Kind::User) => "change a user",
        Some(Kind::Procedure | Kind::Function) => "change a routine",
        Some(Kind::Database) | None => "change a database",
    }
}

/// One row is shown with its values as they are stored, so a date is a number.
fn of_rows(node: &Replica, set: &WriteSet) -> Option<String> {
    let Some(first) = set.rows.first() else { return Some("check what was read".to_owned()) };
    let table = table_name(node, set.tables.get(first.table)?.0);
    if set.rows.len() > 1 {
        let is_one_table = set.rows.iter().all(|row| row.table == first.table);
        let others = if is_one_table { "" } else { " and other tables" };
        return Some(format!("{} of {table}{others}", counted(set.rows.len() as u64, "row")));
    }

    // A key of text holds the weights of its collation, which nobody can read.
    let row_name = match key::decode(&first.key).as_deref() {
        Ok([Value::Int(id)]) => format!("{table} {id}"),
        _ => table.to_owned(),
    };
    Some(match &first.change {
        RowChange::Insert(cells) => format!("{table} + ({})", values(cells)?),
        RowChange::Update { cells, .. } => {
            let changed: Vec<u8> = cells.iter().flat_map(|(_, cell)| cell.iter().copied()).collect();
            format!("{row_name} → {}", values(&changed)?)
        }
        RowChange::Delete { .. } => format!("delete from {row_name}"),
    })
}

fn values(cells: &[u8]) -> Option<String> {
    let text = |value: &Value| match value {
        Value::Text(text) => lossy(text.as_bytes()),
        Value::Bytes(bytes) => counted(bytes.len() as u64, "byte"),
        other => other.to_string(),
    };
    Some(row::decode(cells).ok()?.iter().map(text).collect::<Vec<_>>().join(", "))
}

fn of_cache(op: &Bytes) -> Option<String> {
    let batch = Batch::decode(op).ok()?;
    if batch.part.is_empty() {
        return Some("the cache's time".to_owned());
    }

    let mut effects = Reader::new(&batch.part);
    let Effect::Key { key, change, .. } = Effect::decode(&mut effects).ok()? else { return None };
    if !batch.ends || effects.left() > 0 {
        return Some("changes of the cache".to_owned());
    }
    Some(match change {
        cache::Change::Put { value: cache::Value::Bytes(ref value), .. } => {
            format!("key {} = {}", lossy(key), lossy(value))
        }
        cache::Change::Delete => format!("delete key {}", lossy(key)),
        _ => format!("change key {}", lossy(key)),
    })
}

fn of_files(op: &Bytes) -> Option<String> {
    use tree::Change;
    Some(match tree::Op::decode(op).ok()?.change {
        Change::Create { name, .. } | Change::Link { name, .. } => format!("create {}", lossy(&name)),
        Change::CreateUnnamed { .. } => "a new file".to_owned(),
        Change::Write { .. } => "write a file's bytes".to_owned(),
        Change::Name { name, .. } => format!("name it {}", lossy(&name)),
        Change::Unlink { name, .. } | Change::RemoveDirectory { name, .. } => {
            format!("remove {}", lossy(&name))
        }
        Change::Rename { to: (_, name), .. } => format!("rename to {}", lossy(&name)),
        Change::Closed { slot, .. } => format!("{slot} closes files"),
        Change::Begin { slot } => format!("{slot} opens its files"),
        Change::Ended { slot, .. } => format!("free the files of {slot}"),
        _ => return None,
    })
}
