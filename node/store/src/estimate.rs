//! Estimates how selective a key is, for the planner. It looks at a few of the key's entries, so there are no statistics
//! to keep or to replicate.

use crate::packed::Packed;
use crate::store::Store;
use crate::table::{Table, TableId, TableInfo};
use crate::value::Value;
use crate::{index, key};
use std::borrow::Cow;
use std::ops::Bound;

/// Number of neighbouring entries that are sampled, and of values that are counted by jumping from one to the next.
const SAMPLE: usize = 256;
const JUMPS: usize = 64;
/// Number of rows in a sample of a table.
const SAMPLED_ROWS: usize = 64;

impl Table {
    /// The entries of a key. `index` is the position of a secondary key; `None` means the primary key.
    pub(crate) fn keys(&self, index: Option<usize>) -> &Packed {
        index.map_or(self.rows.keys(), |at| &self.indexes[at].entries)
    }

    fn keys_from<'t>(
        &'t self,
        index: Option<usize>,
        key: &[u8],
    ) -> impl DoubleEndedIterator<Item = &'t [u8]> + use<'t> {
        self.keys(index).keys((Bound::Included(key), Bound::Unbounded))
    }

    /// Some primary keys from all over the table. A tree cannot be asked for its n-th key, so these are the keys near
    /// evenly spaced numbers between the first and the last.
    fn spread_keys(&self) -> Vec<&[u8]> {
        let mut keys: Vec<&[u8]> = Vec::with_capacity(SAMPLED_ROWS);
        if let Some((first, last)) =
            self.keys_from(None, &[]).next().zip(self.keys_from(None, &[]).next_back())
            && self.rows.keys().len() > SAMPLED_ROWS
        {
            let common = first.iter().zip(last).take_while(|(a, b)| a == b).count();
            let number =
                |key: &[u8]| (0..8).fold(0, |n, at| n << 8 | u64::from(*key.get(common + at).unwrap_or(&0)));
            let step = (number(last) - number(first)) / SAMPLED_ROWS as u64;
            for at in 0..SAMPLED_ROWS {
                let near = [&first[..common], &(number(first) + step * at as u64).to_be_bytes()].concat();
                // The offset keeps the sample from falling in step with a pattern in the rows.
                keys.extend(self.keys_from(None, &near).nth(at * at % 11));
            }
            keys.sort_unstable();
            keys.dedup();
        }
        if keys.len() < SAMPLED_ROWS / 2 {
            keys = self.keys_from(None, &[]).take(SAMPLED_ROWS).collect();
        }
        keys
    }
}

impl Store {
    /// A table, if this is its newest definition.
    pub(crate) fn table_as(&self, info: &TableInfo) -> Option<&Table> {
        self.tables.get(&info.id).filter(|table| table.info().schema_version == info.schema_version)
    }

    /// A table, if it still has so many indexes. An ALTER that is not published yet may have dropped the one that a planner sees.
    pub(crate) fn table_with_index(&self, id: TableId, index: Option<usize>) -> Option<&Table> {
        self.tables.get(&id).filter(|table| index.is_none_or(|at| at < table.indexes.len()))
    }

    /// The keys and newest versions of some rows from all over a table.
    pub fn sample(&self, info: &TableInfo) -> Vec<(&[u8], Cow<'_, [u8]>)> {
        let Some(table) = self.table_as(info) else { return Vec::new() };
        let each = table.spread_keys().into_iter();
        each.filter_map(|key| Some((key, info.row(table.rows.known(key).newest)?))).collect()
    }

    /// The entries that the rows of a [`sample`](Store::sample) have in a key.
    pub fn sample_of_key(&self, info: &TableInfo, index: Option<usize>) -> Vec<Vec<u8>> {
        let entry = |(key, row): (&[u8], Cow<'_, [u8]>)| match index {
            Some(at) => index::entry(index::place_of(info, &info.def.indexes[at], &row).0, key),
            None => key.to_vec(),
        };
        self.sample(info).into_iter().map(entry).collect()
    }

    /// The encoded values that any version of a row has in the first column of a key, in their order. `None` if there are
    /// more than `max`.
    pub fn first_values(&self, info: &TableInfo, index: Option<usize>, max: usize) -> Option<Vec<Vec<u8>>> {
        let (table, mut values, mut from) = (self.table_as(info)?, Vec::new(), Vec::new());
        while let Some(entry) = table.keys_from(index, &from).next() {
            if values.len() == max {
                return None;
            }
            let value = &entry[..key::length(entry, 1)?];
            from = key::past(value);
            values.push(value.to_vec());
        }
        Some(values)
    }

    /// The average number of rows that share a value in the first `parts` columns of a key. `index` is the position of a
    /// secondary key; `None` means the primary key. Rows with NULL in the first column are left out.
    pub fn rows_per_value(&self, id: TableId, index: Option<usize>, parts: usize) -> f64 {
        let Some(table) = self.table_with_index(id, index) else { return 1.0 };
        let from = |key: &[u8]| table.keys_from(index, key);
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
