//! Writes values in the plain encodings. Streams are the exception, because they have only a compact
//! encoding.

use super::kind;
use super::packed::Listpack;
use crate::stream::{Group, Id, Stream};
use crate::value::Value;

/// One listpack of a stream is limited to `NODE_ENTRIES_MAX` entries and `NODE_BYTES_MAX` bytes.
const NODE_ENTRIES_MAX: usize = 100;
const NODE_BYTES_MAX: usize = 4096;

struct Output(Vec<u8>);

pub fn value(value: &Value) -> Vec<u8> {
    let mut out = Output(Vec::with_capacity(value.size() + 32));
    match value {
        Value::Bytes(bytes) => out.kind(kind::STRING).string(bytes),
        Value::List(items) => {
            out.kind(kind::LIST).length(items.len() as u64);
            items.iter().for_each(|item| out.string(item));
        }
        Value::Set(members) => {
            out.kind(kind::SET).length(members.len() as u64);
            members.iter().for_each(|member| out.string(member));
        }
        Value::Hash(fields) => {
            out.kind(kind::HASH).length(fields.len() as u64);
            for (field, value) in fields.iter() {
                out.string(field);
                out.string(value);
            }
        }
        Value::Sorted(sorted) => {
            out.kind(kind::SORTED).length(sorted.len() as u64);
            // Descending order loads faster: the reading server inserts each member at the front, without a search.
            for (member, score) in sorted.iter().rev() {
                out.string(member);
                out.0.extend_from_slice(&score.to_le_bytes());
            }
        }
        Value::Stream(stream) => out.kind(kind::STREAM).stream(stream),
    }
    out.0
}

/// The name of a key in a database file.
pub fn name(name: &[u8]) -> Vec<u8> {
    let mut out = Output(Vec::new());
    out.string(name);
    out.0
}

pub fn libraries<'a>(codes: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    let mut out = Output(Vec::new());
    codes.for_each(|code| out.kind(kind::FUNCTIONS).string(code));
    out.0
}

impl Output {
    fn kind(&mut self, kind: u8) -> &mut Output {
        self.0.push(kind);
        self
    }

    fn length(&mut self, n: u64) {
        match n {
            ..0x40 => self.0.push(n as u8),
            0x40..0x4000 => self.0.extend_from_slice(&(n as u16 | 0x4000).to_be_bytes()),
            0x4000..0x1_0000_0000 => {
                self.0.push(0x80);
                self.0.extend_from_slice(&(n as u32).to_be_bytes());
            }
            _ => {
                self.0.push(0x81);
                self.0.extend_from_slice(&n.to_be_bytes());
            }
        }
    }

    fn string(&mut self, bytes: &[u8]) {
        self.length(bytes.len() as u64);
        self.0.extend_from_slice(bytes);
    }

    fn id(&mut self, id: Id) {
        self.length(id.ms);
        self.length(id.number);
    }

    fn raw_id(&mut self, id: Id) {
        self.0.extend_from_slice(&id.ms.to_be_bytes());
        self.0.extend_from_slice(&id.number.to_be_bytes());
    }

    fn stream(&mut self, stream: &Stream) {
        let nodes = nodes(stream);
        self.length(nodes.len() as u64);
        for (first, node) in nodes {
            self.length(16);
            self.raw_id(first);
            self.string(&node);
        }
        self.length(stream.entries.len() as u64);
        self.id(stream.info.last);
        self.id(stream.first());
        self.id(stream.info.deleted);
        self.length(stream.info.added);
        self.length(stream.groups.len() as u64);
        for (name, group) in &stream.groups {
            self.string(name);
            self.group(group);
        }
    }

    fn group(&mut self, group: &Group) {
        self.id(group.last);
        self.length(group.read.unwrap_or(u64::MAX));
        self.length(group.pending().len() as u64);
        for (id, pending) in group.pending() {
            self.raw_id(*id);
            self.0.extend_from_slice(&pending.delivered.to_le_bytes());
            self.length(pending.count);
        }
        self.length(group.consumers().len() as u64);
        for (name, consumer) in group.consumers() {
            self.string(name);
            self.0.extend_from_slice(&consumer.seen.to_le_bytes());
            self.length(consumer.pending.len() as u64);
            consumer.pending.iter().for_each(|id| self.raw_id(*id));
        }
    }
}

/// The entries of a stream as listpacks, each with the id of its first entry.
fn nodes(stream: &Stream) -> Vec<(Id, Vec<u8>)> {
    let (mut nodes, mut entries) = (Vec::new(), stream.entries.iter().peekable());
    while let Some(first) = entries.peek().map(|entry| entry.id) {
        let (mut node, mut bytes) = (Vec::new(), 0);
        while node.len() < NODE_ENTRIES_MAX
            && bytes < NODE_BYTES_MAX
            && let Some(entry) = entries.next()
        {
            let fields: Vec<&[u8]> = entry.parts().collect();
            bytes += fields.iter().map(|part| part.len()).sum::<usize>();
            node.push((entry.id, fields));
        }
        nodes.push((first, listpack(first, &node)));
    }
    nodes
}

/// Encodes stream entries as a listpack, which begins with the field names of the first entry. Entries with
/// the same field names store only their values.
fn listpack(first: Id, entries: &[(Id, Vec<&[u8]>)]) -> Vec<u8> {
    let common: Vec<&[u8]> = entries[0].1.iter().step_by(2).copied().collect();
    let mut out = Listpack::new();
    out.integer(entries.len() as i64);
    out.integer(0);
    out.integer(common.len() as i64);
    common.iter().for_each(|name| out.text(name));
    out.integer(0);
    for (id, fields) in entries {
        let (pairs, has_common) = (fields.len() / 2, fields.iter().step_by(2).eq(&common));
        out.integer(if has_common { 2 } else { 0 });
        out.integer(id.ms.wrapping_sub(first.ms) as i64);
        out.integer(id.number.wrapping_sub(first.number) as i64);
        if has_common {
            fields.iter().skip(1).step_by(2).for_each(|value| out.text(value));
            out.integer(pairs as i64 + 3);
        } else {
            out.integer(pairs as i64);
            fields.iter().for_each(|part| out.text(part));
            out.integer(2 * pairs as i64 + 4);
        }
    }
    out.finish()
}
