//! The row writer: the one way in which a row is inserted, updated or deleted.
//!
//! A write goes through the same stages whoever asks for it: defaults, BEFORE triggers, the rules for NULL, generated
//! columns and ids, the write itself, its cascades, and AFTER triggers. It can pause between any two, and inside a
//! trigger or a cascade.
//! Invariant: triggers run on the node of the statement, and their rows are part of its write-set. As in MySQL, a cascade
//! fires none.
//! Not here: which rows are written (`insert`, `change`).

pub(crate) mod change;
pub(crate) mod insert;
pub(crate) mod limits;

use crate::bind::stored::Target;
use crate::bind::write::Assignment;
use crate::execute::{Cx, Stop};
use crate::function::Checks;
use crate::program::Nested;
use crate::session::env::Place;
use crate::session::mode::SqlMode;
use plait_base::rare::{self, Site};
use plait_store::convert::{Mode, assign, implicit_default, now};
use plait_store::txn::Found;
use plait_store::zoo::{self, Bug};
use plait_store::{Column, ColumnType, Datum, Error, Event, IdRun, LockMode, Value, key, row};

/// Making one cell of a row is charged like reading this many bytes.
const CELL_BYTES: usize = 32;
/// The unit of work for finding a row pays for copying so many of its bytes.
const ROW_BYTES: usize = 1024;

/// How a statement treats rows that do not fit.
#[derive(Debug, Default, Clone, Copy)]
pub struct Rules {
    /// IGNORE: a row that breaks a key or a constraint is skipped with a warning.
    pub ignore: bool,
    /// False if NULL for a NOT NULL column is an error in any mode, as in an INSERT of one row.
    pub forgives_null: bool,
    /// True if the values are taken as they are: none is replaced, and no column gets the time.
    pub exact: bool,
    /// The number of the row in its statement, for warnings.
    pub number: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Defaults,
    Before,
    Ids,
    Write,
    Cascade,
    After,
    Done,
}

/// What became of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Written {
    Changed,
    /// An update has left the row as it was.
    Same,
    /// IGNORE has skipped the row, because of a `duplicate` key or for another reason.
    Skipped {
        duplicate: bool,
    },
}

/// The write of one row.
pub struct RowWrite {
    event: Event,
    rules: Rules,
    key: Vec<u8>,
    /// The stored row, as long as no trigger can have changed it.
    found: Option<Found>,
    pub old: Vec<Value>,
    pub new: Vec<Value>,
    /// The columns that get their defaults, and the columns that an update sets.
    unset: Vec<usize>,
    set: Vec<usize>,
    /// The id that was generated for the row, or 0.
    pub drew: i64,
    stage: Stage,
    /// The next of the table's triggers to look at, and the one that runs.
    trigger: usize,
    running: Option<Box<Nested>>,
    /// Where a failed write goes back to.
    before: Option<Place>,
    outcome: Written,
}

/// Converts a value of the type `from` for a column or a variable. The session's zone is used only if one of the two is a
/// TIMESTAMP and the other is not.
pub fn convert(
    column: &Column,
    datum: Datum,
    from: ColumnType,
    checks: &Checks,
    number: u64,
) -> Result<Value, Error> {
    checks.reads(datum.bytes());
    if !checks.limits_columns {
        return converted(column, datum, from, checks, number);
    }
    let value = converted(column, limits::without_short_date(column, datum), from, checks, number)?;
    limits::fitted(column, value, checks, number)
}

fn converted(
    column: &Column,
    datum: Datum,
    from: ColumnType,
    checks: &Checks,
    number: u64,
) -> Result<Value, Error> {
    let mut warn = |code, message| checks.warn("Warning", code, message);

    if let (Datum::Dec(exact), ColumnType::Decimal { scale, .. }) = (&datum, column.kind)
        && exact.scale() > scale
        && exact.sub(exact.round(scale)).is_some_and(|rest| !rest.is_zero())
    {
        checks.warn("Note", 1265, format!("Data truncated for column '{}' at row {number}", column.name));
    }

    if checks.zone.is_utc() || from.is_timestamp() == column.kind.is_timestamp() {
        return assign(column, datum, checks.mode, number, &mut warn);
    }

    match assign(column, checks.local(datum, from), checks.mode, number, &mut warn)? {
        Value::Text(local) if column.kind.is_timestamp() => to_instant(column, &local, checks, number),
        other => Ok(other),
    }
}

/// Converts a local time to the value of a TIMESTAMP column. A time that the clocks skip does not fit.
fn to_instant(column: &Column, local: &str, checks: &Checks, number: u64) -> Result<Value, Error> {
    let (name, utc) = (&column.name, checks.zone.to_utc(local));

    if checks.zone.skips(local) {
        if checks.mode.strict {
            let message = format!("Incorrect datetime value: '{local}' for column '{name}' at row {number}");
            return Err(Error::Sql { code: 1292, state: "22007", message });
        }
        checks.warn("Warning", 1299, format!("Invalid TIMESTAMP value in column '{name}' at row {number}"));
    }

    Ok(Value::Text(utc))
}

/// The time of the statement, for a column.
pub fn stamp(column: &Column, checks: &Checks) -> Value {
    let utc = now(column.kind, checks.now);
    let local = !matches!(column.kind, ColumnType::Timestamp { .. }) && !checks.zone.is_utc();
    Value::Text(if local { checks.zone.to_local(&utc) } else { utc })
}

/// Evaluates assignments from the one at `at` on, and puts each value into its column of `row`. Those of a table for
/// which `target` is `None` are skipped.
pub fn evaluate<'t>(
    set: &[Assignment],
    at: &mut usize,
    target: impl Fn(usize) -> Option<&'t Target>,
    number: u64,
    cx: &mut Cx<'_, '_>,
    row: &mut [Value],
) -> Result<(), Stop> {
    while let Some(assignment) = set.get(*at) {
        if let Some(target) = target(assignment.table) {
            let column = &target.table.info.def.columns[assignment.column];
            row[assignment.result] = match &assignment.value {
                Some(value) => {
                    let datum = cx.attempt(|cx| value.eval(row, cx))?;
                    convert(column, datum, value.ty.kind, cx.checks, number)?
                }
                None => column.default.clone().unwrap_or(Value::Null),
            };
        }
        *at += 1;
    }
    *at = 0;
    Ok(())
}

impl RowWrite {
    fn of(event: Event, rules: Rules, key: Vec<u8>, found: Option<Found>) -> RowWrite {
        let (old, new, unset, set) = Default::default();
        let (stage, outcome) = (Stage::Defaults, Written::Changed);
        RowWrite {
            event,
            rules,
            key,
            found,
            old,
            new,
            unset,
            set,
            drew: 0,
            stage,
            trigger: 0,
            running: None,
            before: None,
            outcome,
        }
    }

    /// Inserts a row. The columns of `unset` get their defaults.
    pub fn insert(new: Vec<Value>, unset: Vec<usize>, rules: Rules) -> RowWrite {
        RowWrite { new, unset, ..RowWrite::of(Event::Insert, rules, Vec::new(), None) }
    }

    /// Updates the row that was found under this key. Its new values follow by [`set`](RowWrite::set).
    pub fn update(key: Vec<u8>, found: Found, rules: Rules) -> RowWrite {
        let old = row::kept(found.row.as_deref().expect("the caller has found a row"));
        RowWrite { new: old.clone(), old, ..RowWrite::of(Event::Update, rules, key, Some(found)) }
    }

    pub fn delete(key: Vec<u8>, found: Found, rules: Rules) -> RowWrite {
        RowWrite::of(Event::Delete, rules, key, Some(found))
    }

    /// Returns whether the row that was found has these values.
    pub fn found_is(&self, values: &[Value]) -> bool {
        self.found
            .as_ref()
            .and_then(|found| found.row.as_ref())
            .is_some_and(|row| *row == row::encode(values))
    }

    /// Gives a column of an updated row a value; `None` means its default.
    pub fn set(&mut self, column: usize, value: Option<Value>) {
        self.set.push(column);
        self.unset.retain(|other| *other != column);
        match value {
            Some(value) => self.new[column] = value,
            None => self.unset.push(column),
        }
    }

    /// Runs the stages before the write. The statement has `left` rows with this one, whose ids come from `ids`.
    pub fn prepare(
        &mut self,
        target: &Target,
        ids: &mut IdRun,
        left: usize,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Stop> {
        if self.stage == Stage::Defaults {
            if let Some(refusal) = target.zone_refusal.as_ref().filter(|_| self.event != Event::Delete) {
                return Err(refusal.clone().into());
            }
            self.defaults(target, cx.checks)?;
            self.stage = Stage::Before;
        }
        if self.stage == Stage::Before {
            self.fire(target, true, cx)?;
            self.complete(target, cx)?;
            self.stage = Stage::Ids;
        }
        if self.stage == Stage::Ids {
            if self.event == Event::Insert {
                self.identify(target, ids, left, cx)?;
            }
            self.stage = Stage::Write;
        }
        Ok(())
    }

    /// The row that has the same value in a unique key as the prepared row, if that is not yet written.
    pub fn collision(&self, target: &Target, cx: &mut Cx<'_, '_>) -> Result<Option<(Vec<u8>, Found)>, Error> {
        // A row that fails a CHECK gets that error, and changes no other row in its place.
        if self.stage != Stage::Write || !target.table.info.meets_checks(&self.new) {
            return Ok(None);
        }
        let (info, (txn, store, _)) = (&target.table.info, cx.env.reader(&target.table));
        let found = txn.claim(store, info, &self.key, LockMode::Update)?;
        if found.row.is_some() {
            return Ok(Some((self.key.clone(), found)));
        }
        let rival = txn.rivals(store, info, &[&self.key], &self.new, LockMode::Update)?.into_iter().next();
        rival.map(|(_, key)| txn.find(store, info, &key).map(|found| (key, found))).transpose()
    }

    /// Runs all stages that are left.
    pub fn finish(&mut self, target: &Target, cx: &mut Cx<'_, '_>) -> Result<Written, Stop> {
        self.prepare(target, &mut IdRun::default(), 1, cx)?;
        if self.stage <= Stage::Cascade
            && let Err(stop) = self.write(target, cx)
        {
            self.forgive(stop, cx)?;
        }
        if self.stage == Stage::After {
            self.fire(target, false, cx)?;
            self.stage = Stage::Done;
        }
        Ok(self.outcome)
    }

    fn defaults(&mut self, target: &Target, checks: &Checks) -> Result<(), Error> {
        let def = &target.table.info.def;
        let old_bytes = self.found.as_ref().and_then(|found| found.row.as_ref()).map_or(0, |row| row.len());
        checks.reads(def.columns.len() * CELL_BYTES + old_bytes.saturating_sub(ROW_BYTES));
        for at in &self.unset {
            self.new[*at] = match def.stamps.iter().any(|stamp| stamp.column == *at && stamp.default) {
                true => stamp(&def.columns[*at], checks),
                false => def.columns[*at].default.clone().unwrap_or(Value::Null),
            };
        }
        for (at, default) in target.defaults.iter().filter(|(at, _)| self.unset.contains(at)) {
            let datum = default.pure(&self.new, checks)?;
            self.new[*at] = convert(&def.columns[*at], datum, default.ty.kind, checks, self.rules.number)?;
        }
        if let (Event::Delete, false, Some(found)) = (self.event, target.triggers.is_empty(), &self.found) {
            self.old = row::kept(found.row.as_deref().expect("the caller has found a row"));
        }
        Ok(())
    }

    /// Runs the triggers before or after the write.
    fn fire(&mut self, target: &Target, before: bool, cx: &mut Cx<'_, '_>) -> Result<(), Stop> {
        while let Some((event, when, program)) = target.triggers.get(self.trigger) {
            if (*event, *when) == (self.event, before)
                && !(zoo::on(Bug::TriggerSkipped) && self.rules.number > 1)
            {
                // An id that is yet to be generated is 0 to a trigger.
                let auto =
                    target.table.info.def.auto_increment.filter(|at| self.new.get(*at) == Some(&Value::Null));
                let auto = auto.filter(|_| self.event == Event::Insert);
                if self.running.is_none() {
                    let mut new = self.new.clone();
                    auto.into_iter().for_each(|at| new[at] = Value::Int(0));
                    self.running = Some(Box::new(Nested::trigger(program, &self.old, new, cx)?));
                }
                self.running.as_mut().expect("it was started above").resume(cx.env)?;
                let ended = self.running.take().expect("it was started above");
                if before && self.event != Event::Delete {
                    self.new = ended.new_row(self.new.len());
                    if let Some(at) = auto.filter(|at| self.new[*at] == Value::Int(0)) {
                        self.new[at] = Value::Null;
                    }
                }
                self.found = None;
            }
            self.trigger += 1;
        }
        self.trigger = 0;
        Ok(())
    }

    /// Gives the new row the time of the update and its generated columns, and replaces NULL where it is not allowed.
    fn complete(&mut self, target: &Target, cx: &Cx<'_, '_>) -> Result<(), Error> {
        let (def, checks) = (&target.table.info.def, cx.checks);
        if self.event == Event::Delete {
            return Ok(());
        }
        for (at, column) in def.columns.iter().enumerate().filter(|_| !self.rules.exact) {
            let is_id = self.event == Event::Insert && def.auto_increment == Some(at);
            if is_id
                && self.new[at] == Value::Int(0)
                && !cx.env.vars.mode().has(SqlMode::NO_AUTO_VALUE_ON_ZERO)
            {
                self.new[at] = Value::Null;
            }
            if !column.nullable && !is_id && column.generated.is_none() && self.new[at] == Value::Null {
                self.new[at] = self.instead_of_null(column, self.unset.contains(&at), checks)?;
            }
        }
        if self.event == Event::Update && !self.rules.exact && !def.stamps.is_empty() && self.new != self.old
        {
            for at in def
                .stamps
                .iter()
                .filter(|it| it.on_update && !self.set.contains(&it.column))
                .map(|it| it.column)
            {
                self.new[at] = stamp(&def.columns[at], checks);
            }
        }
        for (at, generated) in &target.generated {
            // A generated column means the same in every session, so a TIMESTAMP in it is one in UTC.
            let datum = checks.of_generated(|| generated.pure(&self.new, checks))?;
            let mut warn = |code, message| checks.warn("Warning", code, message);
            // In strict mode, the session's rules for zero dates can only refuse a value.
            let is_checked = checks.mode.strict && checks.limits_columns;
            let mode = if is_checked {
                Mode { invalid_dates: false, ..checks.mode }
            } else {
                checks.mode.of_generated()
            };
            self.new[*at] = assign(&def.columns[*at], datum, mode, self.rules.number, &mut warn)?;
        }
        Ok(())
    }

    fn instead_of_null(&self, column: &Column, unset: bool, checks: &Checks) -> Result<Value, Error> {
        let error = match (unset, &column.members) {
            (true, Some(members)) if !members.set => return Ok(implicit_default(column)),
            (true, _) => Error::NoDefault { column: column.name.clone() },
            // As in MariaDB.
            _ if matches!(column.kind, ColumnType::Timestamp { .. }) => return Ok(stamp(column, checks)),
            _ => Error::NotNull { column: column.name.clone() },
        };
        if checks.strict || !(unset || self.rules.forgives_null || self.rules.ignore) {
            return Err(error);
        }
        checks.warn("Warning", error.code().0, error.to_string());
        Ok(implicit_default(column))
    }

    /// Gives an inserted row its id and its key.
    fn identify(
        &mut self,
        target: &Target,
        ids: &mut IdRun,
        left: usize,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Stop> {
        let (table, info) = (&target.table, &target.table.info);
        if let Some(at) = info.def.auto_increment.filter(|at| self.new.get(*at) == Some(&Value::Null)) {
            let (txn, store, _) = cx.env.reader(table);
            if txn.has_huge_id(store, info.id) {
                crate::bind::unsupported("a generated id in a table with an id of 2^63 or more")?
            }
            self.drew = cx.env.new_id(table, ids, left)?;
            self.new[at] = Value::Int(self.drew);
            cx.env.vars.counts.generated_ids += 1;
        }
        // A key is made only of values that fit.
        match self.rules.exact {
            true => row::check(&info.def, &self.new)?,
            false => {
                let mut keyed = info.def.primary.iter().chain(&info.def.auto_increment);
                keyed.try_for_each(|at| row::fits(&info.def.columns[*at], &self.new[*at]))?
            }
        }
        self.key = match info.hidden_key() {
            true => key::encode(&[Value::Int(cx.env.new_id(table, &mut IdRun::default(), 1)?)]),
            false => info.key_of(&self.new),
        };
        Ok(())
    }

    fn write(&mut self, target: &Target, cx: &mut Cx<'_, '_>) -> Result<(), Stop> {
        if self.stage == Stage::Write {
            let may_go_on = self.rules.ignore || cx.env.vars.locals.caller.is_some();
            self.before = may_go_on.then(|| cx.env.place());
            let (info, (txn, store, _)) = (&target.table.info, cx.env.reader(&target.table));
            let key = std::mem::take(&mut self.key);
            let changed = match (self.event, self.found.take()) {
                (Event::Insert, _) => txn.insert(store, info, key, &self.new).map(|()| true)?,
                (Event::Update, Some(found)) => txn.replace_found(store, info, key, found, &self.new)?,
                (Event::Update, None) => txn.replace(store, info, key, &self.new)?,
                (Event::Delete, _) => txn.delete(store, info, key)?,
            };
            (self.stage, self.outcome) =
                (Stage::Cascade, if changed { Written::Changed } else { Written::Same });
        }
        let (txn, store, budget) = cx.env.reader(&target.table);
        if !txn.cascade(store, budget)? {
            rare::mark(Site::CascadePaused);
            return Err(Stop::Pause);
        }
        self.stage = Stage::After;
        Ok(())
    }

    /// Undoes the row, if IGNORE or a handler may go on without it. Skips it, if IGNORE allows that for this failure.
    fn forgive(&mut self, stop: Stop, cx: &mut Cx<'_, '_>) -> Result<(), Stop> {
        use Error::{Check, DuplicateKey, HasChildren, NoParent};
        let (Stop::Fail(error), Some(before)) = (&stop, self.before) else { return Err(stop) };
        if error.retry() {
            return Err(stop);
        }

        cx.env.back_to(before);
        let is_of_row =
            matches!(**error, DuplicateKey { .. } | NoParent { .. } | HasChildren { .. } | Check { .. });
        if !self.rules.ignore || !is_of_row {
            return Err(stop);
        }
        cx.checks.warn("Warning", error.code().0, error.mysql_text(&cx.env.vars.home));
        (self.stage, self.outcome) =
            (Stage::Done, Written::Skipped { duplicate: matches!(**error, DuplicateKey { .. }) });
        Ok(())
    }
}
