//! INSERT and REPLACE.

use crate::expr::compile::{Columns, Compiler};
use crate::expr::{Checks, Expr, Row};
use crate::parse::bulk::Bulk;
use crate::parse::tree::{InsertTree, OnDuplicate};
use crate::select::Select;
use crate::session::action::{Env, Turn};
use plait_base::Wall;
use plait_store::value::convert::{default_of, into_column, now};
use plait_store::{Datum, Done, Error, StepResult, TableInfo, Value, key, row};
use sqlparser::ast::Expr as Ast;
use std::sync::Arc;

/// Cost of parsing a value, in steps of evaluation.
const READ_STEPS: usize = 16;

/// Creating one cell of a new row is charged like reading `CELL_BYTES` bytes.
const CELL_BYTES: usize = 32;

/// An INSERT in progress.
#[derive(Debug)]
pub struct Insert {
    pub(crate) info: Arc<TableInfo>,
    /// For each value of an inserted row, the position of its column in the table.
    columns: Vec<usize>,
    /// Assignments of ON DUPLICATE KEY UPDATE.
    on_duplicate: Option<Vec<(usize, Assigned)>>,
    /// The query of `INSERT … SELECT`, until it has run. Its rows are then in `given`.
    pub(crate) select: Option<Box<Select>>,
    given: Vec<Vec<Value>>,
    /// Position of the next row.
    at: usize,
    /// The most recently parsed rows of a long INSERT. `passed` counts the rows before them, and `next_piece` is
    /// the next group to parse.
    piece: Vec<Vec<Ast>>,
    passed: usize,
    next_piece: usize,
    done: Done,
    /// The explicit id of the last inserted or changed row; 0 if the id was generated.
    explicit: i64,
    checks: Checks,
    duplicates: u64,
    ids: plait_store::IdRun,
}

/// The value of an assignment.
#[derive(Debug)]
pub enum Assigned {
    Of(Expr),
    Default,
}

/// Returns whether an expression is the word `DEFAULT`.
pub fn is_default(tree: &Ast) -> bool {
    matches!(tree, Ast::Identifier(ident) if ident.quote_style.is_none() && ident.value.eq_ignore_ascii_case("DEFAULT"))
}

/// Position of the named column in the table. `clause` is used in the error for an unknown name.
pub fn place_of(info: &TableInfo, name: &str, clause: &str) -> Result<usize, Error> {
    info.column(name).ok_or_else(|| Error::NoColumn { column: name.into(), place: clause.into() })
}

fn count_differs(row: usize) -> Error {
    Error::Sql {
        code: 1136,
        state: "21S01",
        message: format!("Column count doesn't match value count at row {row}"),
    }
}

impl Insert {
    pub fn new(tree: &InsertTree, info: Arc<TableInfo>, env: &Env<'_>) -> Result<Insert, Error> {
        let mut columns = Vec::new();
        for name in &tree.columns {
            let at = place_of(&info, name, "field list")?;
            if columns.contains(&at) {
                let message = format!("Column '{name}' specified twice");
                return Err(Error::Sql { code: 1110, state: "42000", message });
            }
            columns.push(at);
        }
        // `INSERT INTO t () VALUES ()` inserts a row of defaults.
        let all_default =
            tree.columns.is_empty() && tree.rows.iter().all(Vec::is_empty) && tree.source.is_none();
        if tree.columns.is_empty() && !all_default {
            columns = (0..info.def.columns.len()).collect();
        }
        if let Some(at) = tree.rows.iter().position(|row| row.len() != columns.len()) {
            return Err(count_differs(at + 1));
        }
        let on_duplicate = match &tree.on_duplicate {
            OnDuplicate::Update(list) => {
                let names =
                    Columns { database: &env.vars.home, table: &tree.table.alias, heads: &info.heads };
                let mut compiler = Compiler::new(env.vars, env.ctx, Some(names), "field list");
                compiler.new_row = Some(info.def.columns.len());
                let mut set = Vec::new();
                for (name, tree) in list {
                    let at = place_of(&info, name, "field list")?;
                    let value = if is_default(tree) {
                        Assigned::Default
                    } else {
                        let expr = compiler.compile(tree)?;
                        Assigned::Of(compiler.given(expr, &info.def.columns[at]))
                    };
                    set.push((at, value));
                }
                Some(set)
            }
            _ => None,
        };
        Ok(Insert {
            info,
            columns,
            on_duplicate,
            select: None,
            given: Vec::new(),
            at: 0,
            piece: Vec::new(),
            passed: 0,
            next_piece: 0,
            done: Done::default(),
            explicit: 0,
            checks: Checks::strict(),
            duplicates: 0,
            ids: plait_store::IdRun::default(),
        })
    }

    /// Inserts the rows of a query.
    pub fn of(mut self, mut select: Select) -> Result<Insert, Error> {
        if select.heads().len() != self.columns.len() {
            return Err(count_differs(1));
        }
        for (item, at) in self.columns.iter().enumerate() {
            select.given(item, &self.info.def.columns[*at]);
        }
        self.select = Some(Box::new(select));
        Ok(self)
    }

    pub fn run(&mut self, tree: &InsertTree, env: &mut Env<'_>) -> Turn {
        if let Some(select) = &mut self.select {
            match select.rows(env) {
                Ok(Some(rows)) => (self.select, self.given) = (None, rows),
                Ok(None) => return Turn::Yield,
                Err(error) => return Turn::Done(Err(error)),
            }
        }
        let records = tree.bulk.as_ref().map_or(tree.rows.len(), Bulk::rows) + self.given.len();
        loop {
            match env.cascade() {
                Ok(true) => {}
                Ok(false) => return Turn::Yield,
                Err(error) => return Turn::Done(Err(error)),
            }
            if self.at == records {
                break;
            }
            if *env.budget == 0 {
                return Turn::Yield;
            }
            *env.budget -= 1;
            if let Some(bulk) = &tree.bulk
                && let Err(error) = self.read(bulk)
            {
                return Turn::Done(Err(error));
            }
            let inserted = self.row(tree, env, records - self.at);
            self.checks.pay(env.budget);
            match inserted {
                Ok(true) => self.at += 1,
                Ok(false) => return env.wants_ids.take().map_or(Turn::Yield, Turn::Ids),
                Err(error) => return Turn::Done(Err(error)),
            }
        }
        let said = self.checks.insert_id.take();
        match (self.done.insert_id, said) {
            (0, None) => self.done.insert_id = self.explicit,
            (0, Some(said)) => (self.done.insert_id, env.vars.last_insert_id) = (said, said),
            (drawn, _) => env.vars.last_insert_id = drawn,
        }
        if records > 1 || tree.source.is_some() {
            let warnings = self.checks.warnings.borrow().len();
            self.done.info =
                format!("Records: {records}  Duplicates: {}  Warnings: {warnings}", self.duplicates);
        }
        env.vars.warnings = self.checks.warnings.take();
        env.vars.row_count = self.done.affected as i64;
        env.results.push(StepResult::Done(std::mem::take(&mut self.done)));
        Turn::Done(Ok(()))
    }

    /// Parses the next rows of a long INSERT, if needed.
    fn read(&mut self, bulk: &Bulk) -> Result<(), Error> {
        if self.at < self.passed + self.piece.len() {
            return Ok(());
        }
        self.passed += self.piece.len();
        self.piece = bulk.piece(self.next_piece)?;
        self.next_piece += 1;
        if let Some(at) = self.piece.iter().position(|row| row.len() != self.columns.len()) {
            return Err(count_differs(self.passed + at + 1));
        }
        // Charge parsing to the budget too, because parsing a row costs more than inserting it.
        self.checks.steps(self.piece.len() * self.columns.len() * READ_STEPS);
        Ok(())
    }

    /// The values of the next row. Columns without a value get their default; an id may still be missing.
    fn values(&self, tree: &InsertTree, env: &Env<'_>, info: &TableInfo) -> Result<Vec<Value>, Error> {
        let mut cells: Vec<Option<Value>> = vec![None; info.def.columns.len()];
        if let Some(given) = self.given.get(self.at) {
            for (at, value) in self.columns.iter().zip(given) {
                cells[*at] = Some(into_column(&info.def.columns[*at], Datum::of(value))?);
            }
        }
        let row = match tree.bulk {
            Some(_) => self.piece.get(self.at - self.passed),
            None => tree.rows.get(self.at),
        };
        for (at, tree) in self.columns.iter().zip(row.into_iter().flatten()) {
            if is_default(tree) {
                continue;
            }
            let column = &info.def.columns[*at];
            let mut compiler = Compiler::new(env.vars, env.ctx, None, "field list");
            let expr = compiler.compile(tree)?;
            let expr = compiler.given(expr, column);
            cells[*at] = Some(into_column(column, expr.eval(Row::EMPTY, &self.checks)?)?);
        }
        let mut row = Vec::with_capacity(cells.len());
        for (at, (cell, column)) in cells.into_iter().zip(&info.def.columns).enumerate() {
            row.push(match cell {
                Some(value) => value,
                None if info.def.stamps.iter().any(|stamp| stamp.column == at && stamp.default) => {
                    Value::Text(now(column.kind, env.ctx.now.wall))
                }
                None => default_of(column, info.def.auto_increment == Some(at))?,
            });
        }
        Ok(row)
    }

    /// REPLACE: deletes the rows that collide with the new row in a unique key, and writes the new row. Returns
    /// false if the budget ran out while a deletion cascaded to child rows; the caller must then retry the row.
    fn replace(
        &mut self,
        env: &mut Env<'_>,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        row: &[Value],
    ) -> Result<bool, Error> {
        // As in MySQL, the affected-row count includes both the deleted rows and the new row.
        for (_, rival) in env.txn.rivals(env.store, info, &[&key], row)? {
            let gone = env.txn.delete(env.store, info, rival)?;
            self.done.affected += u64::from(gone);
            self.duplicates += u64::from(gone);
        }
        // If foreign keys refer to this table, delete the old row instead of overwriting it, so that their ON DELETE
        // rules apply.
        if env.txn.has_children(env.store, info) {
            let gone = env.txn.delete(env.store, info, key.clone())?;
            self.done.affected += u64::from(gone);
            self.duplicates += u64::from(gone);
            if !env.cascade()? {
                return Ok(false);
            }
        }
        let there = env.txn.put(env.store, info, key, row)?;
        self.done.affected += 1 + u64::from(there);
        self.duplicates += u64::from(there);
        Ok(true)
    }

    /// `ON DUPLICATE KEY UPDATE`; returns whether the row was inserted.
    fn insert_or_update(
        &mut self,
        env: &mut Env<'_>,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        row: Vec<Value>,
    ) -> Result<bool, Error> {
        // Find the conflicting row: first by primary key, and otherwise by the first unique key that has a conflict.
        let mut there = env.txn.get_to_write(env.store, info, &key)?.map(|old| (key.clone(), old));
        if there.is_none() {
            let rival = env.txn.rivals(env.store, info, &[&key], &row)?.into_iter().next();
            if let Some((_, rival)) = rival {
                there = env.txn.get_to_write(env.store, info, &rival)?.map(|old| (rival, old));
            }
        }
        match there {
            None => {
                env.txn.insert(env.store, info, key, &row)?;
                self.done.affected += 1;
                Ok(true)
            }
            Some((key, old)) => {
                self.update_there(env, info, key, row::kept(&old), row)?;
                Ok(false)
            }
        }
    }

    /// `INSERT IGNORE`; returns whether the row was inserted.
    fn insert_or_ignore(
        &mut self,
        env: &mut Env<'_>,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        row: &[Value],
    ) -> Result<bool, Error> {
        match env.txn.insert(env.store, info, key, row) {
            Ok(()) => {
                self.done.affected += 1;
                Ok(true)
            }
            Err(error @ Error::DuplicateKey { .. }) => {
                self.checks.warn("Warning", 1062, error.to_string());
                self.duplicates += 1;
                Ok(false)
            }
            Err(error @ (Error::NoParent { .. } | Error::Check { .. })) => {
                self.checks.warn("Warning", error.code().0, error.mysql_text(&env.vars.home));
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Inserts the next row. Returns false if ids must be reserved first, or if a cascade to other tables is
    /// unfinished.
    fn row(&mut self, tree: &InsertTree, env: &mut Env<'_>, rows_left: usize) -> Result<bool, Error> {
        self.checks.next_row();
        let info = Arc::clone(&self.info);
        self.checks.reads(info.def.columns.len() * CELL_BYTES);
        let mut row = self.values(tree, env, &info)?;
        let auto = info.def.auto_increment;
        let mut drew = 0;
        if let Some(at) = auto
            && (row[at] == Value::Null
                || (row[at] == Value::Int(0)
                    && !env.vars.mode().has(crate::session::mode::SqlMode::NO_AUTO_VALUE_ON_ZERO)))
        {
            let Some(id) = env.next_id_of(&info, &mut self.ids, rows_left) else { return Ok(false) };
            (row[at], drew) = (Value::Int(id), id);
        }
        let explicit = auto.filter(|_| drew == 0).map_or(0, |at| id_in(&row[at]));
        // Validate the row before building the key from it.
        row::check(&info.def, &row)?;
        let key = if info.hidden_key() {
            let Some(id) = env.next_id(&info) else {
                env.give_back_to(&info, &mut self.ids, drew);
                return Ok(false);
            };
            key::encode(&[Value::Int(id)])
        } else {
            info.key_of(&row)
        };
        let inserted = match (&tree.on_duplicate, &self.on_duplicate) {
            (OnDuplicate::Replace, _) => {
                if !self.replace(env, &info, key, &row)? {
                    env.give_back_to(&info, &mut self.ids, drew);
                    return Ok(false);
                }
                true
            }
            (OnDuplicate::Update(_), Some(_)) => self.insert_or_update(env, &info, key, row)?,
            (OnDuplicate::Ignore, _) => self.insert_or_ignore(env, &info, key, &row)?,
            _ => {
                env.txn.insert(env.store, &info, key, &row)?;
                self.done.affected += 1;
                true
            }
        };
        if inserted {
            self.explicit = explicit;
            if self.done.insert_id == 0 {
                self.done.insert_id = drew;
            }
        }
        Ok(true)
    }

    /// Updates the existing row for `ON DUPLICATE KEY UPDATE`. A changed row counts as 2 affected rows. An
    /// unchanged row counts as 0, or as 1 if the client counts found rows.
    fn update_there(
        &mut self,
        env: &mut Env<'_>,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        old: Vec<Value>,
        new: Vec<Value>,
    ) -> Result<(), Error> {
        let set = self.on_duplicate.as_ref().expect("it was asked for");
        let width = old.len();
        let before = old.clone();
        let mut cells = old;
        cells.extend(new);
        for (at, value) in set {
            cells[*at] = assigned(info, *at, value, Row::of(&cells), &self.checks)?;
        }
        cells.truncate(width);
        stamped(info, &before, &mut cells, set, env.ctx.now.wall);
        let changed = env.txn.replace(env.store, info, key, &cells)?;
        // MariaDB also reports the id of an updated row, except for `INSERT … SELECT`.
        if let Some(at) = info.def.auto_increment.filter(|_| changed && self.given.is_empty()) {
            self.explicit = id_in(&cells[at]);
        }
        self.done.affected += if changed { 2 } else { u64::from(env.vars.client.found_rows) };
        self.duplicates += 1;
        Ok(())
    }
}

/// The id in an AUTO_INCREMENT column; 0 if it is above 2^63 - 1 and cannot be reported to the client.
fn id_in(value: &Value) -> i64 {
    if let Value::Int(id) = value { *id } else { 0 }
}

/// `ON UPDATE CURRENT_TIMESTAMP`: updates the timestamp column of a changed row, unless the statement assigns
/// that column explicitly.
pub fn stamped(
    info: &TableInfo,
    before: &[Value],
    cells: &mut [Value],
    set: &[(usize, Assigned)],
    wall: Wall,
) {
    if before == cells {
        return;
    }
    for stamp in info.def.stamps.iter().filter(|stamp| stamp.on_update) {
        if !set.iter().any(|(at, _)| *at == stamp.column) {
            cells[stamp.column] = Value::Text(now(info.def.columns[stamp.column].kind, wall));
        }
    }
}

/// Evaluates an assignment on a row that already includes the earlier assignments.
pub fn assigned(
    info: &TableInfo,
    at: usize,
    value: &Assigned,
    row: Row<'_>,
    checks: &Checks,
) -> Result<Value, Error> {
    let column = &info.def.columns[at];
    match value {
        Assigned::Default => default_of(column, false),
        Assigned::Of(expr) => {
            let datum: Datum = expr.eval(row, checks)?;
            into_column(column, datum)
        }
    }
}
