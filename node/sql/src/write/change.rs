//! UPDATE and DELETE.
//!
//! All rows are found, and all assignments evaluated, before the first row is changed. Otherwise the query could find a row
//! again after its key has changed. A row that a join finds several times is changed once, by the first.
//! Assignments that call a stored function are evaluated when their row is changed, because it may read the earlier rows.
//! For the same reason, a statement with such a function in its WHERE changes each row as soon as it has found it.

use crate::bind::write::Change;
use crate::contention::addition::updated;
use crate::execute::held::{Keys, Packed};
use crate::execute::{Cursor, Cx, Stop};
use crate::write::{RowWrite, Rules, Written, evaluate};
use plait_store::{Done, Value};

/// An UPDATE or DELETE in progress.
pub struct Changing {
    /// The query, until it has ended.
    query: Option<Cursor>,
    /// For each table, whether the query's current row has a row of it to change. Empty between rows.
    wanted: Vec<bool>,
    assignment: usize,
    seen: Keys,
    /// The key and the assigned values of each row, and the number of its table.
    found: Packed,
    tables: Vec<u8>,
    at: usize,
    write: Option<RowWrite>,
    changed: u64,
}

impl Changing {
    pub fn new(query: Cursor, cx: &Cx<'_, '_>) -> Changing {
        let (seen, found, (wanted, tables)) = (Keys::new(cx), Packed::for_writes(cx), Default::default());
        Changing {
            query: Some(query),
            wanted,
            assignment: 0,
            seen,
            found,
            tables,
            at: 0,
            write: None,
            changed: 0,
        }
    }

    pub fn resume(&mut self, change: &Change, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<Done, Stop> {
        while self.query.is_some() || self.at < self.tables.len() {
            self.find(change, cx, row)?;
            self.write_found(change, cx, row)?;
        }
        let said = cx.checks.insert_id.take();
        cx.env.vars.state.last_insert_id = said.unwrap_or(cx.env.vars.state.last_insert_id);
        if change.set.is_none() {
            return Ok(Done { affected: self.changed, ..Done::default() });
        }
        let warnings = cx.checks.warnings.borrow().len();
        Ok(Done {
            insert_id: said.unwrap_or(0),
            ..updated(self.at as u64, self.changed, warnings, cx.env.vars)
        })
    }

    fn write_found(&mut self, change: &Change, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<(), Stop> {
        let set = change.set.as_deref().unwrap_or_default();
        while let Some(number) = self.tables.get(self.at).map(|number| usize::from(*number)) {
            let table = &change.tables[number];
            if self.write.is_none() {
                cx.spend()?;
                let own = || set.iter().filter(|it| it.table == number);
                if let Some(read) = &change.late {
                    self.found.restore(self.at, row, [table.key].into_iter().chain(read.iter().copied()));
                    evaluate(
                        set,
                        &mut self.assignment,
                        |_| Some(&table.target),
                        self.at as u64 + 1,
                        cx,
                        row,
                    )?;
                } else {
                    self.found.restore(
                        self.at,
                        row,
                        [table.key].into_iter().chain(own().map(|it| it.result)),
                    );
                }
                let Value::Bytes(key) = std::mem::replace(&mut row[table.key], Value::Null) else {
                    unreachable!("a key was kept")
                };
                let (txn, store, _) = cx.env.reader(&table.target.table);
                let found = txn.find(store, &table.target.table.info, &key)?;
                let rules = Rules {
                    ignore: change.ignore,
                    forgives_null: true,
                    exact: false,
                    number: self.at as u64 + 1,
                };
                // A cascade or a trigger may have deleted the row meanwhile.
                self.write = found.row.is_some().then(|| match change.set {
                    None => RowWrite::delete(key, found, rules),
                    Some(_) => RowWrite::update(key, found, rules),
                });
                if let Some(write) = &mut self.write {
                    own().for_each(|it| {
                        write.set(
                            it.column,
                            it.value.as_ref().map(|_| std::mem::replace(&mut row[it.result], Value::Null)),
                        )
                    });
                }
            }
            if let Some(write) = &mut self.write {
                self.changed += u64::from(write.finish(&table.target, cx)? == Written::Changed);
            }
            (self.write, self.at) = (None, self.at + 1);
        }
        Ok(())
    }

    fn find(&mut self, change: &Change, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<(), Stop> {
        let set = change.set.as_deref().unwrap_or_default();
        while let Some(query) = &mut self.query
            && !(change.is_streamed && self.at < self.tables.len())
        {
            if self.wanted.is_empty() {
                if !query.next(cx, row)? {
                    self.query = None;
                    break;
                }
                for (number, table) in change.tables.iter().enumerate() {
                    self.wanted.push(match &row[table.key] {
                        Value::Bytes(key) if change.joined || change.is_streamed => {
                            self.seen.number(&[&[number as u8][..], key].concat())?.1
                        }
                        // An outer join may have found no row of this table.
                        key => *key != Value::Null,
                    });
                }
            }
            let is_early = change.late.is_none();
            let target =
                |number: usize| (is_early && self.wanted[number]).then(|| &change.tables[number].target);
            evaluate(set, &mut self.assignment, target, self.tables.len() as u64 + 1, cx, row)?;
            for (number, _) in self.wanted.drain(..).enumerate().filter(|(_, wanted)| *wanted) {
                let results = set.iter().filter(|it| is_early && it.table == number).map(|it| it.result);
                let results = results.chain(change.late.iter().flatten().copied()).map(|id| &row[id]);
                cx.checks
                    .reads(self.found.push([&row[change.tables[number].key]].into_iter().chain(results))?);
                self.tables.push(number as u8);
            }
        }
        Ok(())
    }
}
