//! Rows and keys that a statement holds in memory, and the limits on them.

use crate::execute::Cx;
use crate::expr::ColumnId;
use crate::session::memory::WRITE_FEWER;
use plait_base::Budget;
use plait_base::codec::{Reader, Writer};
use plait_base::map::Map;
use plait_store::key::Key;
use plait_store::{Error, Value, row};
use std::borrow::Borrow;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Maximum number of tokens of a request, unless `limits.held_bytes_max` allows more, and the memory that each takes.
const PARTS_MAX: u64 = 1 << 20;
const PART_BYTES: u64 = 256;
/// So many tokens are never refused for want of memory.
const USUAL_PARTS: u64 = 4096;
/// Memory limit for one operator, because positions in a list of rows have 32 bits.
const KEPT_BYTES_MAX: u64 = 2 << 30;
/// The accounts are updated in steps of this size, in bytes.
const TELL_BYTES: u64 = 64 << 10;
/// The size of a `Vec` or a `String` with pointers of 64 bits. WebAssembly has shorter ones, and must count the same.
pub(crate) const VEC_BYTES: usize = 24;

/// The bytes that the statements of one session hold.
#[derive(Debug, Default, Clone)]
pub(crate) struct Held(Arc<Account>);

#[derive(Debug, Default)]
struct Account {
    bytes: AtomicU64,
    /// The bytes that the budget has last refused; 0 for none.
    refused: AtomicU64,
    node: Arc<Node>,
}

#[derive(Debug, Default)]
struct Node {
    /// The bytes that all statements hold, without the rows that they will write.
    bytes: AtomicU64,
    /// The value of `limits.held_bytes_max`; 0 if only the budget limits them.
    max: u64,
    budget: Budget,
}

impl Held {
    pub fn new(max: u64, budget: Budget) -> Held {
        Held::on(Arc::new(Node { bytes: AtomicU64::new(0), max, budget }))
    }

    fn on(node: Arc<Node>) -> Held {
        Held(Arc::new(Account { node, ..Account::default() }))
    }

    /// Makes this an account on the node of `other`, unless it is one.
    pub fn join(&mut self, other: &Held) {
        if !Arc::ptr_eq(&self.0.node, &other.0.node) {
            *self = Held::on(Arc::clone(&other.0.node));
        }
    }

    pub fn bytes(&self) -> u64 {
        self.0.bytes.load(Relaxed)
    }

    pub fn max(&self) -> u64 {
        self.0.node.max
    }

    pub fn budget(&self) -> &Budget {
        &self.0.node.budget
    }

    /// Refuses a request with too many tokens, or a statement with too many operators. `what` is for the fixed limit.
    pub fn admit_parts(&self, what: &'static str, got: u64) -> Result<(), Error> {
        let max = (self.max() / PART_BYTES).max(PARTS_MAX);
        if got > max {
            return Err(Error::TooLarge { what, got, max });
        }
        // Lists that grow are copied.
        self.admit(
            2 * got.saturating_sub(USUAL_PARTS) * PART_BYTES,
            "The statement",
            "Send shorter statements",
        )
    }

    /// Asks the budget, and remembers a refusal.
    #[inline]
    pub fn admits(&self, bytes: u64) -> bool {
        let is_admitted = self.budget().admits(bytes);
        if !is_admitted {
            self.0.refused.store(bytes, Relaxed);
        }
        is_admitted
    }

    /// Takes the bytes that the budget has last refused.
    pub fn take_refused(&self) -> Option<u64> {
        Some(self.0.refused.swap(0, Relaxed)).filter(|bytes| *bytes > 0)
    }

    /// Fails with error 1041 unless a request may hold so many bytes.
    #[inline]
    pub fn admit(&self, bytes: u64, what: &str, remedy: &str) -> Result<(), Error> {
        if self.admits(bytes) {
            return Ok(());
        }
        Err(Error::Sql { code: 1041, state: "HY000", message: self.budget().refusal(what, remedy) })
    }
}

/// The bytes that one operator holds.
#[derive(Debug)]
pub struct Kept {
    bytes: u64,
    /// The part of them that the accounts know of.
    told: u64,
    held: Held,
    /// True for the rows that a statement has found, and will write. `limits.held_bytes_max` does not count them.
    is_for_writes: bool,
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.clear();
    }
}

impl Kept {
    pub(crate) fn of(held: &Held) -> Kept {
        Kept { bytes: 0, told: 0, held: held.clone(), is_for_writes: false }
    }

    fn for_writes(cx: &Cx<'_, '_>) -> Kept {
        Kept { bytes: 0, told: 0, held: cx.env.vars.held.clone(), is_for_writes: true }
    }

    #[inline]
    pub fn bytes(&mut self, bytes: usize) -> Result<(), Error> {
        self.bytes += bytes as u64;
        if self.bytes > self.told + TELL_BYTES { self.tell() } else { Ok(()) }
    }

    fn tell(&mut self) -> Result<(), Error> {
        let Account { bytes, node, .. } = &*self.held.0;
        let more = self.bytes - std::mem::replace(&mut self.told, self.bytes);
        let own = bytes.fetch_add(more, Relaxed) + more;
        let all = if self.is_for_writes { 0 } else { node.bytes.fetch_add(more, Relaxed) + more };

        let remedy = if self.is_for_writes { WRITE_FEWER } else { "Ask for fewer rows at a time" };
        let why = if node.max > 0 && all > node.max {
            format!(
                "the statements under way on this node keep {} bytes of rows together (limits.held_bytes_max); try again \
                 later, or ask for fewer rows at a time",
                node.max
            )
        } else if self.bytes > KEPT_BYTES_MAX {
            format!("one step of a statement keeps at most {KEPT_BYTES_MAX} bytes of rows. {remedy}")
        } else if !self.held.admits(own) {
            node.budget.refusal("the statement", remedy)
        } else {
            return Ok(());
        };
        Err(Error::Sql { code: 1038, state: "HY001", message: format!("Out of sort memory: {why}") })
    }

    pub fn gone(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes as u64);
        if self.told > self.bytes {
            let less = std::mem::replace(&mut self.told, self.bytes) - self.bytes;
            self.held.0.bytes.fetch_sub(less, Relaxed);
            if !self.is_for_writes {
                self.held.0.node.bytes.fetch_sub(less, Relaxed);
            }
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
