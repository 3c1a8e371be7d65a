//! Estimates how selective a key is, for the planner. It looks at a few of the key's entries, so there are no statistics
//! to keep or to replicate.

use crate::key;
use crate::store::Store;
use crate::table::TableId;
use crate::value::Value;
use std::ops::Bound;

/// Number of neighbouring entries that are sampled, and of values that are counted by jumping from one to the next.
const SAMPLE: usize = 256;
const JUMPS: usize = 64;

impl Store {
    /// The average number of rows that share a value in the first `parts` columns of a key. `index` is the position of a
    /// secondary key; `None` means the primary key. Rows with NULL in the first column are left out.
    pub fn rows_per_value(&self, id: TableId, index: Option<usize>, parts: usize) -> f64 {
        let Some(table) = self.tables.get(&id) else { return 1.0 };
        let from = |key: &[u8]| -> Box<dyn Iterator<Item = &[u8]>> {
            let span = (Bound::Included(key), Bound::Unbounded);
            match index {
                Some(at) => Box::new(table.indexes[at].entries.range::<[u8], _>(span).map(|entry| &**entry)),
                None => Box::new(table.rows.range::<[u8], _>(span).map(|(key, _)| &**key)),
            }
        };
        let length = |entry: &[u8]| key::length(entry, parts).unwrap_or(entry.len());
        let mut start = key::past(&key::encode(&[Value::Null]));
        let sample: Vec<&[u8]> = from(&start).take(SAMPLE).map(|entry| &entry[..length(entry)]).collect();
        let values = sample.chunk_by(|a, b| a == b).count();
        let sampled = sample.len().max(1) as f64 / values.max(1) as f64;
        if sample.len() < SAMPLE || values > SAMPLE / 16 {
            return sampled;
        }
        for counted in 0..JUMPS {
            let Some(entry) = from(&start).next() else {
                return table.live.max(1) as f64 / counted.max(1) as f64;
            };
            start = key::past(&entry[..length(entry)]);
        }
        sampled.min(table.live.max(1) as f64 / JUMPS as f64)
    }
}
