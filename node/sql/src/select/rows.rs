//! Reads the rows of a table over several time slices, and limits the memory use of statements.

use crate::select::access::{Access, Span};
use crate::session::action::Env;
use crate::session::steps::RESULT_BYTES_MAX;
use plait_store::value::convert::size_of;
use plait_store::{Error, Scan, TableInfo, Value, Walk};
use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// A scan of several key spans. It can be paused and resumed in a later time slice.
#[derive(Debug, Clone)]
pub struct Source {
    info: Arc<TableInfo>,
    /// Position of the secondary key; `None` means the primary key.
    index: Option<usize>,
    spans: VecDeque<Span>,
    scan: Option<Scan>,
    /// True if the reads must be certified, as with `FOR UPDATE`.
    lock: bool,
}

impl Source {
    pub fn new(info: Arc<TableInfo>, access: Access, lock: bool) -> Source {
        Source { info, index: access.index, spans: access.spans.into(), scan: None, lock }
    }

    /// Calls `each` for every row, in key order. The scan ends when `each` asks to stop or fails, when the budget
    /// is spent, or after the last row.
    #[allow(clippy::type_complexity)]
    pub fn walk(
        &mut self,
        env: &mut Env<'_>,
        each: &mut dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, Error>,
    ) -> Result<Walk, Error> {
        while let Some(span) = self.spans.front() {
            if *env.budget == 0 {
                return Ok(Walk::Yield);
            }
            match span {
                Span::Point(key) => {
                    *env.budget -= 1;
                    let row = env.txn.look(env.store, &self.info, key, self.lock)?;
                    if let Some(row) = row
                        && each(key, &row)?.is_break()
                    {
                        self.spans.pop_front();
                        return Ok(Walk::Stopped);
                    }
                }
                Span::Range(from, to) => {
                    let scan = self.scan.get_or_insert_with(|| {
                        let (info, from, to) = (Arc::clone(&self.info), from.clone(), to.clone());
                        match self.index {
                            None => Scan::new(info, from, to, self.lock),
                            Some(index) => Scan::through(info, index, from, to, self.lock),
                        }
                    });
                    let mut failed = None;
                    let walk =
                        env.txn.walk(env.store, scan, env.budget, &mut |key, row| match each(key, row) {
                            Ok(flow) => flow,
                            Err(error) => {
                                failed = Some(error);
                                ControlFlow::Break(())
                            }
                        })?;
                    if let Some(error) = failed {
                        return Err(error);
                    }
                    if walk != Walk::End {
                        return Ok(walk);
                    }
                    self.scan = None;
                }
            }
            self.spans.pop_front();
        }
        Ok(Walk::End)
    }
}

/// Tracks the memory used by all running statements of a node, in bytes. It counts the rows held for sorting,
/// grouping, joining or changing.
#[derive(Debug, Clone)]
pub(crate) struct Held(Arc<(AtomicU64, u64)>);

/// Default memory limit for all running statements of a node: 256 MiB.
pub(crate) const HELD_BYTES_MAX: u64 = 256 << 20;

impl Default for Held {
    fn default() -> Held {
        Held::new(HELD_BYTES_MAX)
    }
}

impl Held {
    /// Creates a memory account with a limit of `max` bytes.
    pub fn new(max: u64) -> Held {
        Held(Arc::new((AtomicU64::new(0), max)))
    }

    /// Returns whether `self` and `other` refer to the same memory account.
    pub fn is(&self, other: &Held) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    fn add(&self, bytes: u64) -> Result<(), Error> {
        let (held, max) = &*self.0;
        if held.fetch_add(bytes, Relaxed) + bytes <= *max {
            return Ok(());
        }
        let message = format!(
            "Out of sort memory: the statements under way on this node keep {max} bytes of rows together \
             (limits.held_bytes_max); try again later, or ask for fewer rows at a time"
        );
        Err(Error::Sql { code: 1038, state: "HY001", message })
    }
}

/// Tracks the memory used by one statement. Both the maximum result size and the node's memory limit apply.
#[derive(Debug, Default)]
pub struct Kept {
    bytes: u64,
    /// Bytes already charged to the node's memory account.
    told: u64,
    held: Held,
}

/// The node's memory account is updated in steps of this size, in bytes.
const TELL_BYTES: u64 = 64 << 10;

impl Clone for Kept {
    fn clone(&self) -> Kept {
        Kept { bytes: self.bytes, told: 0, held: self.held.clone() }
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        if self.told > 0 {
            self.held.0.0.fetch_sub(self.told, Relaxed);
        }
    }
}

impl Kept {
    pub(crate) fn of(held: &Held) -> Kept {
        Kept { bytes: 0, told: 0, held: held.clone() }
    }

    pub fn row(&mut self, row: &[Value]) -> Result<(), Error> {
        self.bytes(row.iter().map(size_of).sum::<u64>() + 24)
    }

    /// Adds the size of an encoded row to the statement's memory use.
    pub fn packed(&mut self, bytes: usize) -> Result<(), Error> {
        self.bytes(bytes as u64 + 24)
    }

    /// Subtracts released rows from the statement's memory use.
    pub fn gone(&mut self, rows: usize, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes as u64 + 24 * rows as u64);
        if self.told > self.bytes + TELL_BYTES {
            self.held.0.0.fetch_sub(self.told - self.bytes, Relaxed);
            self.told = self.bytes;
        }
    }

    pub fn bytes(&mut self, bytes: u64) -> Result<(), Error> {
        self.bytes += bytes;
        if self.bytes > RESULT_BYTES_MAX {
            return Err(Error::TooLarge {
                what: "a result that is sorted, grouped or changed, in bytes,",
                got: self.bytes,
                max: RESULT_BYTES_MAX,
            });
        }
        if self.bytes > self.told + TELL_BYTES {
            let more = self.bytes - self.told;
            self.told = self.bytes;
            self.held.add(more)?;
        }
        Ok(())
    }
}
