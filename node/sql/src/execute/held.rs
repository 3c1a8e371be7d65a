//! Rows and keys that a statement holds in memory, and the limits on them.

use crate::execute::Cx;
use crate::expr::ColumnId;
use plait_base::codec::{Reader, Writer};
use plait_base::map::Map;
use plait_store::key::Key;
use plait_store::{Error, Value, row};
use std::borrow::Borrow;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Default memory limit for all running statements of a node: 256 MiB.
const HELD_BYTES_MAX: u64 = 256 << 20;
/// Memory limit for one operator: 128 MiB, so that it can sort 64 MiB of rows by all their columns. It is half of the
/// node's limit if that is more.
const KEPT_BYTES_MAX: u64 = 128 << 20;
/// The node's account is updated in steps of this size, in bytes.
const TELL_BYTES: u64 = 64 << 10;

/// The bytes that all running statements of a node hold, and their limit. The rows that they will write are counted apart.
#[derive(Debug, Clone)]
pub(crate) struct Held(Arc<([AtomicU64; 2], u64)>);

impl Default for Held {
    fn default() -> Held {
        Held::new(HELD_BYTES_MAX)
    }
}

impl Held {
    pub fn new(max: u64) -> Held {
        Held(Arc::new((Default::default(), max)))
    }

    /// Maximum number of tokens of a request, and of operators of a statement. Each takes about 256 bytes until the
    /// statement ends.
    pub fn parts_max(&self) -> usize {
        (self.0.1.max(HELD_BYTES_MAX) / 256) as usize
    }

    /// Returns whether this and `other` are the same account.
    pub fn is(&self, other: &Held) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// The bytes that one operator holds. Both its own limit and the node's apply.
#[derive(Debug)]
pub struct Kept {
    bytes: u64,
    /// The part of them that the node's account knows of.
    told: u64,
    held: Held,
    /// For rows that will be written: the limit for those of all statements. It replaces the two others.
    written_max: Option<u64>,
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.clear();
    }
}

impl Kept {
    pub(crate) fn of(held: &Held) -> Kept {
        Kept { bytes: 0, told: 0, held: held.clone(), written_max: None }
    }

    /// The account for the rows that a statement has found, and will write.
    fn for_writes(cx: &Cx<'_, '_>) -> Kept {
        let held = cx.env.vars.held.clone();
        // Positions in a list of rows have 32 bits.
        let max = (cx.env.store.transactions_bytes_max() / 4).max(held.0.1).min(2 << 30);
        Kept { bytes: 0, told: 0, held, written_max: Some(max) }
    }

    fn all(&self) -> &AtomicU64 {
        &self.held.0.0[usize::from(self.written_max.is_some())]
    }

    #[inline]
    pub fn bytes(&mut self, bytes: usize) -> Result<(), Error> {
        self.bytes += bytes as u64;
        if self.bytes > self.told + TELL_BYTES { self.tell() } else { Ok(()) }
    }

    fn tell(&mut self) -> Result<(), Error> {
        let (more, max) = (self.bytes - self.told, self.held.0.1);
        self.told = self.bytes;
        let all = self.all().fetch_add(more, Relaxed) + more;
        let (what, got, own_max) = match self.written_max {
            Some(max) => (
                "the memory for rows that are about to be written (from sql.memory_bytes_max), in bytes,",
                all,
                max,
            ),
            None => (
                "a result that is sorted or grouped (from limits.held_bytes_max), in bytes,",
                self.bytes,
                (max / 2).clamp(KEPT_BYTES_MAX, 2 << 30),
            ),
        };
        if got > own_max {
            return Err(Error::TooLarge { what, got, max: own_max });
        }
        if self.written_max.is_some() || all <= max {
            return Ok(());
        }
        let message = format!(
            "Out of sort memory: the statements under way on this node keep {max} bytes of rows together \
             (limits.held_bytes_max); try again later, or ask for fewer rows at a time"
        );
        Err(Error::Sql { code: 1038, state: "HY001", message })
    }

    pub fn gone(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes as u64);
        if self.told > self.bytes {
            self.all().fetch_sub(self.told - self.bytes, Relaxed);
            self.told = self.bytes;
        }
    }

    pub fn clear(&mut self) {
        self.gone(usize::MAX);
    }
}

/// Marks a quotient that has more digits than it shows. No cell of a stored row begins with this byte.
const HIDES: u8 = 0xff;

/// Appends values in the encoding of stored rows.
#[inline]
pub fn pack<'v>(out: &mut Vec<u8>, values: impl IntoIterator<Item = &'v Value>) {
    let mut w = Writer(std::mem::take(out));
    for value in values {
        if let Value::Dec(n) = value
            && n.hides()
        {
            w.u8(HIDES).u8(n.shown().scale());
        }
        row::push(&mut w, value);
    }
    *out = w.0;
}

/// Reads what [`pack`] has written into these columns.
#[inline]
pub fn unpack(mut bytes: &[u8], row: &mut [Value], columns: impl IntoIterator<Item = ColumnId>) {
    for id in columns {
        let [HIDES, shown, rest @ ..] = bytes else {
            row::take(&mut bytes, &mut row[id]);
            continue;
        };
        let mut r = Reader::new(rest);
        let Ok(Value::Dec(n)) = row::pull(&mut r) else { unreachable!("a quotient was packed here") };
        (row[id], bytes) = (Value::Dec(n.showing(*shown)), &rest[rest.len() - r.left()..]);
    }
}

/// A list of rows.
#[derive(Debug)]
pub struct Packed {
    bytes: Vec<u8>,
    ends: Vec<u32>,
    kept: Kept,
}

impl Packed {
    pub fn new(cx: &Cx<'_, '_>) -> Packed {
        Packed { bytes: Vec::new(), ends: Vec::new(), kept: cx.kept() }
    }

    /// A list of the rows that a statement will write.
    pub fn for_writes(cx: &Cx<'_, '_>) -> Packed {
        Packed { bytes: Vec::new(), ends: Vec::new(), kept: Kept::for_writes(cx) }
    }

    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Adds a row. Returns its size in bytes.
    pub fn push<'v>(&mut self, values: impl IntoIterator<Item = &'v Value>) -> Result<usize, Error> {
        let before = self.bytes.len();
        pack(&mut self.bytes, values);
        self.ends.push(self.bytes.len() as u32);
        self.kept.bytes(self.bytes.len() - before + 16)?;
        Ok(self.bytes.len() - before)
    }

    /// Puts a row into these columns. Returns its size in bytes.
    pub fn restore(
        &self,
        at: usize,
        row: &mut [Value],
        columns: impl IntoIterator<Item = ColumnId>,
    ) -> usize {
        let from = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        let bytes = &self.bytes[from as usize..self.ends[at] as usize];
        unpack(bytes, row, columns);
        bytes.len()
    }

    pub fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
        self.kept.clear();
    }
}

/// A key that needs no allocation if it is short.
#[derive(PartialEq, Eq)]
struct Short(Key);

impl Hash for Short {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (*self.0).hash(state);
    }
}

impl Borrow<[u8]> for Short {
    fn borrow(&self) -> &[u8] {
        &self.0
    }
}

/// Numbers distinct keys in the order in which they come.
pub struct Keys {
    numbers: Map<Short, u32>,
    seed: u64,
    kept: Kept,
}

impl Keys {
    pub fn new(cx: &Cx<'_, '_>) -> Keys {
        Keys { numbers: Map::keyed(cx.hash_seed()), seed: cx.hash_seed(), kept: cx.kept() }
    }

    #[inline]
    pub fn find(&self, key: &[u8]) -> Option<usize> {
        self.numbers.get(key).map(|number| *number as usize)
    }

    /// The number of a key, and whether it is new.
    #[inline]
    pub fn number(&mut self, key: &[u8]) -> Result<(usize, bool), Error> {
        if let Some(number) = self.find(key) {
            return Ok((number, false));
        }
        let number = self.numbers.len();
        self.kept.bytes(key.len() + 32)?;
        self.numbers.insert(Short(key.into()), number as u32);
        Ok((number, true))
    }

    pub fn clear(&mut self) {
        if !self.numbers.is_empty() {
            self.numbers = Map::keyed(self.seed);
            self.kept.clear();
        }
    }
}
