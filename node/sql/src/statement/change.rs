//! UPDATE and DELETE. All matching rows are collected before any row is changed. Otherwise the scan could
//! find a row again after its key has changed.

use crate::contention::addition::{addition, updated};
use crate::expr::compile::{Columns, Compiler, Gathered};
use crate::expr::{Checks, Expr, Row};
use crate::parse::tree::ChangeTree;
use crate::select::Place;
use crate::select::access::access;
use crate::select::from::{bound, by_member};
use crate::select::out::{Direction, push_sort_key};
use crate::select::rows::{Kept, Source};
use crate::select::sub::{Answered, Asked, settle};
use crate::session::action::{Env, Turn};
use crate::statement::insert::{Assigned, assigned, is_default, place_of, stamped};
use plait_store::{Done, Error, Op, StepResult, TableInfo, Value, Walk, row};
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;

/// The rows to change.
#[derive(Debug)]
struct Found {
    /// Each row's key, values and subquery results, ordered by sort key and then by arrival.
    #[allow(clippy::type_complexity)]
    rows: BTreeMap<(Vec<u8>, u64), (Vec<u8>, Vec<Value>, Vec<Answered>)>,
    /// Number of rows found so far.
    count: u64,
    kept: Kept,
}

/// Maximum number of rows that wait for subquery results at the same time.
const BATCH: usize = 64;

/// An UPDATE or DELETE in progress.
#[derive(Debug)]
pub struct Change {
    pub(crate) info: Arc<TableInfo>,
    pub(crate) asked: Asked,
    /// Rows that wait for subqueries, with their keys.
    waiting: VecDeque<(Vec<u8>, Vec<Value>)>,
    source: Option<Source>,
    pub(crate) filter: Option<Expr>,
    /// The assignments of an UPDATE; `None` for a DELETE.
    set: Option<Vec<(usize, Assigned)>>,
    order: Vec<(Expr, Direction)>,
    limit: u64,
    found: Found,
    searching: bool,
    /// True if all rows were scanned.
    walked: bool,
    matched: u64,
    changed: u64,
    checks: Checks,
}

impl Change {
    pub fn new(tree: &ChangeTree, info: Arc<TableInfo>, place: Place<'_>) -> Result<Change, Error> {
        let names = Columns { database: &place.vars.home, table: &tree.table.alias, heads: &info.heads };
        let gathered = RefCell::new(Gathered::default());
        let compiler = |clause| {
            let mut compiler = Compiler::new(place.vars, place.ctx, Some(names), clause);
            (compiler.tables, compiler.list, compiler.gathered) = (place.tables, place.list, Some(&gathered));
            compiler
        };
        let filter = tree.filter.as_ref().map(|tree| compiler("where clause").condition(tree)).transpose()?;
        let mut order = Vec::new();
        for (tree, direction) in &tree.order {
            let expr = compiler("order clause").compile(tree)?;
            order.push((by_member(expr, &info.heads), *direction));
        }
        let set = match &tree.set {
            None => None,
            Some(list) => {
                let mut set = Vec::with_capacity(list.len());
                for (name, tree) in list {
                    let at = place_of(&info, name, "field list")?;
                    let value = if is_default(tree) {
                        Assigned::Default
                    } else {
                        let mut compiler = compiler("field list");
                        let expr = compiler.compile(tree)?;
                        Assigned::Of(compiler.given(expr, &info.def.columns[at]))
                    };
                    set.push((at, value));
                }
                Some(set)
            }
        };
        let limit = bound(&tree.limit, u64::MAX, &mut compiler("limit"))?;
        Ok(Change {
            asked: Asked::new(gathered.into_inner().subs),
            waiting: VecDeque::new(),
            source: None,
            info,
            filter,
            set,
            order,
            limit,
            found: Found { rows: BTreeMap::new(), count: 0, kept: Kept::of(&place.vars.held) },
            searching: true,
            walked: false,
            matched: 0,
            changed: 0,
            checks: Checks::strict(),
        })
    }

    pub fn deletes(&self) -> bool {
        self.set.is_none()
    }

    pub fn run(&mut self, env: &mut Env<'_>) -> Turn {
        if env.alone
            && self.source.is_none()
            && self.limit == u64::MAX
            && let Some(set) = &self.set
            && let Some(add) = addition(&self.info, self.filter.as_ref(), set, env.ctx.now.wall)
            && !add.by.iter().any(|(at, _)| env.store.is_named(&self.info, *at))
        {
            return Turn::Order(Op::Add(add).encode());
        }
        match self.slice(env) {
            Ok(true) => {
                self.report(env);
                Turn::Done(Ok(()))
            }
            Ok(false) => Turn::Yield,
            Err(error) => Turn::Done(Err(error)),
        }
    }

    fn report(&mut self, env: &mut Env<'_>) {
        let warnings = self.checks.warnings.borrow().len();
        env.vars.warnings = self.checks.warnings.take();
        let mut result = if self.set.is_some() {
            updated(self.matched, self.changed, warnings, env.vars)
        } else {
            env.vars.row_count = self.changed as i64;
            StepResult::Done(Done { affected: self.changed, ..Done::default() })
        };
        if let Some(id) = self.checks.insert_id.take() {
            env.vars.last_insert_id = id;
            if let (StepResult::Done(done), true) = (&mut result, self.set.is_some()) {
                done.insert_id = id;
            }
        }
        env.results.push(result);
    }

    /// Continues the statement; returns whether it is complete.
    fn slice(&mut self, env: &mut Env<'_>) -> Result<bool, Error> {
        if self.source.is_none() && !self.settle(env)? {
            return Ok(false);
        }
        if self.searching && self.limit > 0 && !self.search(env)? {
            return Ok(false);
        }
        self.searching = false;
        loop {
            if !env.cascade()? {
                return Ok(false);
            }
            let Some((_, (key, cells, answers))) = self.found.rows.pop_first() else { return Ok(true) };
            self.matched += 1;
            self.changed += u64::from(self.one(env, key, cells, &answers)?);
            self.checks.pay(env.budget);
            *env.budget = env.budget.saturating_sub(1);
            if *env.budget == 0 && !self.found.rows.is_empty() {
                return Ok(false);
            }
        }
    }

    /// Scans for the rows to change; returns whether all were found.
    fn search(&mut self, env: &mut Env<'_>) -> Result<bool, Error> {
        let asks = self.asked.correlated();
        loop {
            while let Some((_, cells)) = self.waiting.front() {
                if !self.asked.ask(env, cells)? {
                    return Ok(false);
                }
                let Some((key, cells)) = self.waiting.pop_front() else { break };
                if self.choose(&key, cells)?.is_break() {
                    return Ok(true);
                }
                self.checks.pay(env.budget);
            }
            if self.walked {
                return Ok(true);
            }
            let mut source = self.source.take().expect("it was settled before");
            self.checks.begin(*env.budget);
            let mut enough = false;
            let walked = source.walk(env, &mut |key, bytes| {
                self.checks.reads(bytes.len());
                if !asks {
                    let flow = self.choose(key, row::kept(bytes))?;
                    enough = flow.is_break();
                    return Ok(if self.checks.tired() { ControlFlow::Break(()) } else { flow });
                }
                self.waiting.push_back((key.to_vec(), row::kept(bytes)));
                Ok(if self.waiting.len() == BATCH {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                })
            });
            self.source = Some(source);
            self.checks.pay(env.budget);
            match walked? {
                Walk::Yield => return Ok(false),
                Walk::Stopped if asks => {}
                // Evaluating expressions has used up the budget, so yield to other sessions.
                Walk::Stopped if !enough => return Ok(false),
                Walk::End | Walk::Stopped => self.walked = true,
            }
        }
    }

    /// Keeps a row if it matches the filter. The return value says whether more rows are needed.
    fn choose(&mut self, key: &[u8], cells: Vec<Value>) -> Result<ControlFlow<()>, Error> {
        let Change { filter, order, limit, found, checks, asked, .. } = self;
        checks.next_row();
        let row = Row { subs: &asked.answers, ..Row::of(&cells) };
        if let Some(filter) = filter
            && !filter.chooses(row, checks)?
        {
            return Ok(ControlFlow::Continue(()));
        }
        let mut sort = Vec::new();
        for (expr, direction) in order.iter() {
            push_sort_key(&mut sort, &expr.eval(row, checks)?, *direction);
        }
        found.kept.row(&cells)?;
        found.kept.bytes(key.len() as u64 + 64 * (1 + asked.answers.len() as u64))?;
        found.count += 1;
        found.rows.insert((sort, found.count), (key.to_vec(), cells, asked.answers.clone()));
        if order.is_empty() && found.rows.len() as u64 == *limit {
            return Ok(ControlFlow::Break(()));
        }
        if found.rows.len() as u64 > *limit {
            found.rows.pop_last();
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Runs uncorrelated subqueries, and finds the key spans to scan. Returns true when both are done.
    fn settle(&mut self, env: &mut Env<'_>) -> Result<bool, Error> {
        if !self.asked.settle(env)? {
            return Ok(false);
        }
        let set = self.set.iter_mut().flatten().filter_map(|(_, value)| match value {
            Assigned::Of(expr) => Some(expr),
            Assigned::Default => None,
        });
        let order = self.order.iter_mut().map(|(expr, _)| expr);
        self.filter.iter_mut().chain(set).chain(order).for_each(|expr| settle(expr, &self.asked.answers));
        let access = access(&self.info, self.filter.as_ref());
        self.source = Some(Source::new(Arc::clone(&self.info), access, false));
        Ok(true)
    }

    /// Changes or deletes one row; returns whether anything changed.
    fn one(
        &mut self,
        env: &mut Env<'_>,
        key: Vec<u8>,
        mut cells: Vec<Value>,
        answers: &[Answered],
    ) -> Result<bool, Error> {
        let Some(set) = &self.set else { return env.txn.delete(env.store, &self.info, key) };
        self.checks.next_row();
        let before = (!self.info.def.stamps.is_empty()).then(|| cells.clone());
        // As in MySQL, assignments run from left to right, and each sees the results of the earlier assignments.
        for (at, value) in set {
            cells[*at] = {
                let row = Row { subs: answers, ..Row::of(&cells) };
                assigned(&self.info, *at, value, row, &self.checks)?
            };
        }
        if let Some(before) = before {
            stamped(&self.info, &before, &mut cells, set, env.ctx.now.wall);
        }
        env.txn.replace(env.store, &self.info, key, &cells)
    }
}
