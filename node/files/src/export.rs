//! Export and import of the tree, for checkpoints and for nodes that join.
//!
//! The tables are exported one after the other, each in key order. Data that can be derived from the rows is
//! not exported: which chunks are in use, and how much space they need.

use crate::api::Ino;
use crate::rows::digest;
use crate::tree::{Bounds, Life, Tree};
use plait_base::codec::{Error, Reader, Writer};
use plait_base::room::{Checkpointed, Chunk};
use plait_base::{Bytes, Digest, FORMATS, HEAD_FORMAT, Seqno, SetHash};

/// Builds one chunk of an export. The chunk is full at `bytes_max` bytes, or when the work budget runs out.
pub(crate) struct Filling<'a> {
    rows: Vec<(Bytes, Option<Bytes>)>,
    bytes: usize,
    bytes_max: usize,
    budget: &'a mut u32,
}

impl Filling<'_> {
    /// Returns whether the limits allow another row, and counts that row.
    pub fn room(&mut self) -> bool {
        if *self.budget == 0 || self.bytes >= self.bytes_max {
            return false;
        }
        *self.budget -= 1;
        true
    }

    pub fn push(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.bytes += key.len() + value.as_ref().map_or(0, Vec::len);
        self.rows.push((key.into(), value.map(Bytes::from)));
    }
}

impl Checkpointed for Tree {
    fn chain(&self) -> u64 {
        self.chain.short()
    }

    fn hash(&self) -> SetHash {
        let mut hash = SetHash::default();
        self.tables.list().iter().for_each(|table| hash.join(&table.hash()));
        hash
    }

    fn head(&self) -> Bytes {
        assert!(self.newest == self.visible, "a head is of a published position");
        let mut w = Writer::with_capacity(160);
        w.u16(HEAD_FORMAT).u64(self.newest.0).raw(&self.chain.0).raw(&self.hash().digest().0);
        w.u64(self.facts.next.0).u64(self.facts.bounds.bytes).u64(self.facts.bounds.files);
        for life in &self.facts.lives {
            w.u32(life.number).bool(life.ended);
        }
        let check = Digest::of(&[&w.0]);
        w.raw(&check.0);
        w.finish()
    }

    fn export(
        &mut self,
        at: Seqno,
        since: Seqno,
        cursor: &[u8],
        bytes_max: usize,
        budget: &mut u32,
    ) -> Chunk {
        let mut out = Filling { rows: Vec::new(), bytes: 0, bytes_max: bytes_max.max(1), budget };
        let first = cursor.first().copied().unwrap_or_default();
        let next = self.tables.list().into_iter().filter(|table| table.tag() >= first).find_map(|table| {
            let after = (table.tag() == first).then_some(cursor);
            table.export(at, since, after, &mut out)
        });
        Chunk { rows: out.rows, next }
    }

    fn exports_since(&self) -> Seqno {
        self.forgotten
    }

    fn forget_removed(&mut self, through: Seqno) {
        self.forgotten = self.forgotten.max(through.min(self.visible));
    }

    fn collect(&mut self, oldest: Seqno, budget: &mut u32) -> bool {
        let forgotten = self.forgotten;
        self.tables.list_mut().into_iter().any(|table| table.collect(oldest, forgotten, budget))
    }
}

/// Builds a tree from exported rows.
pub struct Importer(Tree);

impl Default for Importer {
    fn default() -> Importer {
        Importer::new()
    }
}

impl Importer {
    pub fn new() -> Importer {
        Importer(Tree { tables: Default::default(), ..Tree::new() })
    }

    pub fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), Error> {
        let tag = key.first().copied().unwrap_or_default();
        let table = self.0.tables.list_mut().into_iter().find(|table| table.tag() == tag);
        table.ok_or(Error::Tag { what: "a row of the files", tag: tag.into() })?.import(key, value)
    }

    /// Returns the tree if the rows match the export's header (`head`), otherwise the reason for the failure.
    pub fn finish(self, head: &[u8]) -> Result<Tree, String> {
        let mut tree = self.0;
        let state = tree.read_head(head).map_err(|error| format!("the head of the files {error}"))?;
        let found = tree.hash().digest();
        if found != state {
            return Err(format!("the rows of the files hash to {found}, and their head says {state}"));
        }
        let at = tree.newest;
        tree.tables.list_mut().into_iter().for_each(|table| table.imported(at));
        tree.count_chunks();
        tree.publish_now();
        tree.forgotten = at;
        Ok(tree)
    }
}

impl Tree {
    /// Reads the export's header, which holds all state except the rows. Returns the expected hash of the rows.
    fn read_head(&mut self, head: &[u8]) -> Result<Digest, Error> {
        let (body, check) = head.split_at(head.len().saturating_sub(32));
        let mut r = Reader::new(body);
        match r.u16()? {
            format if FORMATS.contains(&format) => {}
            other => return Err(Error::Format(other)),
        }
        self.newest = Seqno(r.u64()?);
        self.chain = digest(&mut r)?;
        let state = digest(&mut r)?;
        self.facts.next = Ino(r.u64()?);
        self.facts.bounds = Bounds { bytes: r.u64()?, files: r.u64()? };
        for life in &mut self.facts.lives {
            *life = Life { number: r.u32()?, ended: r.bool()? };
        }
        r.end()?;
        if Digest::of(&[body]).0 != check {
            return Err(Error::Trailing(check.len()));
        }
        Ok(state)
    }
}
