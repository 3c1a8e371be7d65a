//! Steps: transactions that access rows directly by primary key, without SQL.

use crate::bind::stored::Target;
use crate::bind::tree::Table;
use crate::bind::{Binder, Reach};
use crate::execute::locking::Kind;
use crate::execute::{Cx, Memory, Stop};
use crate::plan::Annex;
use crate::request::{Change, Step};
use crate::session::action::Turn;
use crate::session::env::Env;
use crate::write::{RowWrite, Rules, Written};
use plait_base::Bytes;
use plait_store::may_add;
use plait_store::op::Add;
use plait_store::{
    Done, Error, LockMode, Locking, Op, RowList, Rows, Scan, StepResult, TableInfo, Value, Walk, key, row,
};
use std::ops::ControlFlow;
use std::sync::Arc;

/// Maximum total size of the rows returned by one step, in stored bytes. Default 64 MiB; a larger result is
/// refused with `TooLarge`.
pub const RESULT_BYTES_MAX: u64 = 64 << 20;

/// A step writes its values as they are.
const EXACT: Rules = Rules { ignore: false, forgives_null: false, exact: true, number: 1 };

/// A list of steps in progress.
pub(crate) struct Steps {
    steps: Vec<Step>,
    /// Position of the next step.
    at: usize,
    /// The current step's scan, the rows it has read so far, and its row limit.
    scan: Option<(Scan, RowList, u64)>,
    begun: bool,
    /// The current step's write, once it has begun.
    write: Option<Box<(Target, RowWrite)>>,
}

impl Steps {
    pub fn new(steps: Vec<Step>) -> Steps {
        Steps { steps, at: 0, scan: None, begun: false, write: None }
    }

    pub fn restart(&mut self) {
        (self.at, self.scan, self.begun, self.write) = (0, None, false, None);
    }

    pub fn run(&mut self, env: &mut Env<'_>) -> Turn {
        while self.at < self.steps.len() {
            // Each step costs one unit of the budget, so that even a list of cheap steps eventually yields.
            if *env.budget == 0 {
                return Turn::Yield;
            }
            *env.budget -= 1;
            if !self.begun {
                if env.vars.read_only && self.steps[self.at].writes() {
                    return Turn::Done(Err(crate::ddl::read_only()));
                }
                if let Err(error) = env.statement() {
                    return Turn::Done(Err(error));
                }
                if let Step::Get { lock: false, .. } | Step::Scan { lock: false, .. } = self.steps[self.at] {
                    env.txn.note_plain_query();
                }
                self.begun = true;
            }
            match self.addition(env) {
                Ok(None) => {}
                Ok(Some(add)) => {
                    env.txn.lock_addition(env.store, &add);
                    return Turn::Order(Op::Add(add).encode());
                }
                Err(error) => return Turn::Done(Err(error)),
            }
            match self.step(env) {
                Turn::Done(Ok(())) => {
                    self.at += 1;
                    self.begun = false;
                }
                other => return other,
            }
        }
        Turn::Done(Ok(()))
    }

    /// Returns an `Add` operation if the list consists of a single step that only adds to columns.
    fn addition(&self, env: &mut Env<'_>) -> Result<Option<Add>, Error> {
        let (true, [Step::Update { table, key, set }]) = (env.alone, &self.steps[..]) else {
            return Ok(None);
        };
        let info = env.txn.table(env.store, table)?;
        let is_computed =
            !info.def.triggers.is_empty() || info.def.columns.iter().any(|it| it.generated.is_some());
        if is_computed || !env.may_add_to(info.id) {
            return Ok(None);
        }
        let mut by = Vec::new();
        for (column, change) in set {
            let (at, Change::Add(amount)) = (column_of(&info, column)?, change) else { return Ok(None) };
            if !may_add(&info, at)
                || env.store.is_named(&info, at)
                || by.iter().any(|(other, _)| *other == at)
            {
                return Ok(None);
            }
            by.push((at, *amount));
        }
        by.sort_unstable();
        let key = Bytes::from(whole_key(&info, key)?);
        let (table, schema_version) = (info.id, info.schema_version);
        Ok(Some(Add { table, schema_version, key, by, stamps: Vec::new() })
            .filter(|add| env.store.has_row_for(add)))
    }

    fn step(&mut self, env: &mut Env<'_>) -> Turn {
        let begun = if self.write.is_some() { Ok(None) } else { self.try_step(env) };
        match begun.map_err(Stop::from).and_then(|result| result.map_or_else(|| self.finish_write(env), Ok)) {
            Ok(result) => {
                env.results.push(result);
                Turn::Done(Ok(()))
            }
            Err(Stop::Pause) => env.wants_ids.take().map_or(Turn::Yield, Turn::Ids),
            Err(Stop::Fail(error)) => Turn::Done(Err(*error)),
        }
    }

    fn begin_write(
        &mut self,
        info: Arc<TableInfo>,
        write: RowWrite,
        env: &mut Env<'_>,
    ) -> Result<Option<StepResult>, Error> {
        let target = Binder::new(env, Reach::Tables).target(Table::new(info, false))?;
        self.write = Some(Box::new((target, write)));
        Ok(None)
    }

    /// Continues the current step's write. Without one, the step is a scan that has paused.
    fn finish_write(&mut self, env: &mut Env<'_>) -> Result<StepResult, Stop> {
        let (target, write) = &mut **self.write.as_mut().ok_or(Stop::Pause)?;
        let (checks, annex, memory) = (&env.checks(true), &Annex::default(), &mut Memory::default());
        if !target.triggers.is_empty() {
            memory.writing.push((target.table.info.id, false));
        }
        let changed = write.finish(target, &mut Cx { env, checks, annex, memory })? == Written::Changed;
        let result = match self.steps[self.at] {
            // As in MySQL, a replaced row counts as two affected rows: one deleted and one inserted.
            Step::Put { .. } if !write.old.is_empty() => done(2, 0),
            _ => done(u64::from(changed), write.drew),
        };
        self.write = None;
        Ok(result)
    }

    /// Runs the current step, or begins its write. Returns `None` if the step has no result yet.
    fn try_step(&mut self, env: &mut Env<'_>) -> Result<Option<StepResult>, Error> {
        let plain = env.lock_of_sources(Kind::Query);
        let locking = |lock: &bool| if *lock { Locking::ForUpdate } else { plain };

        match &self.steps[self.at] {
            Step::Get { table, key, lock } => {
                let info = env.txn.table(env.store, table)?;
                let key = whole_key(&info, key)?;
                let mut found = RowList::new(info.def.visible().len());
                if let Some(row) = env.txn.look(env.store, &info, &key, locking(lock))? {
                    found.push_cells([row::visible(&row, &info)]);
                }
                Ok(Some(rows(&info, found)))
            }
            Step::Scan { table, from, to, limit, lock } => {
                let (mut scan, mut found, mut bytes) = match self.scan.take() {
                    Some(under_way) => under_way,
                    None => {
                        let info = env.txn.table(env.store, table)?;
                        prefix(&info, from)?;
                        prefix(&info, to)?;
                        let to = (!to.is_empty()).then(|| info.key_from(to));
                        let found = RowList::new(info.def.visible().len());
                        let from = info.key_from(from);
                        (Scan::new(info, from, to, *lock), found, 0)
                    }
                };
                scan.lock_for(locking(lock), false);
                let info = scan.info().clone();
                let limit = if *limit == 0 { u64::MAX } else { *limit };
                let walk = env.txn.walk(env.store, &mut scan, env.budget, &mut |_, row| {
                    found.push_cells([row::visible(row, &info)]);
                    bytes += row.len() as u64;
                    if found.len() as u64 == limit || bytes > RESULT_BYTES_MAX {
                        ControlFlow::Break(())
                    } else {
                        ControlFlow::Continue(())
                    }
                })?;
                if bytes > RESULT_BYTES_MAX {
                    return Err(Error::TooLarge {
                        what: "a result, in bytes,",
                        got: bytes,
                        max: RESULT_BYTES_MAX,
                    });
                }
                if walk == Walk::Yield {
                    self.scan = Some((scan, found, bytes));
                    return Ok(None);
                }
                Ok(Some(rows(scan.info(), found)))
            }
            step @ (Step::Insert { table, row } | Step::Put { table, row }) => {
                let info = env.txn.table(env.store, table)?;
                // The writer computes the hidden columns.
                let hidden = std::iter::repeat_n(Value::Null, info.heads.len() - info.def.visible().len());
                let row: &Vec<Value> = &row.iter().cloned().chain(hidden).collect();
                if row.len() != info.heads.len() {
                    row::check(&info.def, row)?;
                }
                let keyed = !info.hidden_key()
                    && info.def.primary.iter().all(|at| row::fits(&info.def.columns[*at], &row[*at]).is_ok());
                if keyed && matches!(step, Step::Put { .. }) {
                    let key = info.key_of(row);
                    let found = env.txn.occupant(env.store, &info, &key, LockMode::Update)?;
                    if found.row.is_some() {
                        let mut write = RowWrite::update(key, found, EXACT);
                        write.new.clone_from(row);
                        return self.begin_write(info, write, env);
                    }
                }
                self.begin_write(info, RowWrite::insert(row.clone(), Vec::new(), EXACT), env)
            }
            Step::Update { table, key, set } => {
                let info = env.txn.table(env.store, table)?;
                let key = whole_key(&info, key)?;
                let found = env.txn.find(env.store, &info, &key)?;
                if found.row.is_none() {
                    return Ok(Some(done(0, 0)));
                }
                let mut write = RowWrite::update(key, found, EXACT);
                for (column, change) in set {
                    let at = column_of(&info, column)?;
                    write.new[at] = changed(&write.new[at], change, &info.def.columns[at].name)?;
                }
                self.begin_write(info, write, env)
            }
            Step::Delete { table, key } => {
                let info = env.txn.table(env.store, table)?;
                let key = whole_key(&info, key)?;
                let found = env.txn.find(env.store, &info, &key)?;
                if found.row.is_none() {
                    return Ok(Some(done(0, 0)));
                }
                self.begin_write(info, RowWrite::delete(key, found, EXACT), env)
            }
            Step::Check { table, key, column, least, most } => {
                let info = env.txn.table(env.store, table)?;
                let at = column_of(&info, column)?;
                let place = whole_key(&info, key)?;
                // Use a certified read, because the checked value must still be valid at commit.
                let row = env.txn.get(env.store, &info, &place, true)?;
                let found = row.map(|row| row::cell(&row, at));
                match found {
                    Some(Value::Int(n)) if (*least..=*most).contains(&n) => Ok(Some(done(0, 0))),
                    found => Err(Error::Unmet {
                        table: table.clone(),
                        key: key::show(&place),
                        column: column.clone(),
                        found: found.map_or_else(|| "no row".to_owned(), |value| value.to_string()),
                    }),
                }
            }
        }
    }
}

fn rows(info: &TableInfo, rows: RowList) -> StepResult {
    StepResult::Rows(Rows { columns: info.heads[..info.def.visible().len()].to_vec(), rows })
}

fn done(affected: u64, insert_id: i64) -> StepResult {
    StepResult::Done(Done { affected, insert_id, info: String::new() })
}

fn column_of(info: &TableInfo, column: &str) -> Result<usize, Error> {
    info.column(column)
        .ok_or_else(|| Error::NoColumn { column: column.to_owned(), place: info.name().to_owned() })
}

/// Number of values in a key of this table.
fn key_width(info: &TableInfo) -> usize {
    info.def.primary.len().max(1)
}

fn prefix(info: &TableInfo, key: &[Value]) -> Result<(), Error> {
    if key.len() > key_width(info) {
        let (name, width) = (info.name(), key_width(info));
        let why = format!("the key of table {name} has {width} parts, and {} were given", key.len());
        return Err(Error::Misuse { why });
    }
    Ok(())
}

fn whole_key(info: &TableInfo, key: &[Value]) -> Result<Vec<u8>, Error> {
    if key.len() != key_width(info) {
        let (name, width) = (info.name(), key_width(info));
        let why = format!("the key of table {name} has {width} parts, and {} were given", key.len());
        return Err(Error::Misuse { why });
    }
    Ok(info.key_from(key))
}

fn changed(now: &Value, change: &Change, column: &str) -> Result<Value, Error> {
    match (change, now) {
        (Change::To(value), _) => Ok(value.clone()),
        (Change::Add(_), Value::Null) => Ok(Value::Null),
        (Change::Add(by), Value::Int(n)) => {
            let sum = n.checked_add(*by);
            sum.map(Value::Int).ok_or_else(|| Error::OutOfRange { column: column.to_owned() })
        }
        (Change::Add(_), other) => Err(Error::BadValue {
            kind: "integer",
            value: other.to_string().chars().take(64).collect(),
            column: column.to_owned(),
        }),
    }
}
