//! Operators that need more than the row: subqueries, variables, long lists, stored functions and searches.
//!
//! A subquery or a stored function can pause in the middle of an expression. The expression is then evaluated again from
//! its start. Meanwhile a journal answers for every such operator that had finished, so nothing happens twice.

use crate::bind::tree::Answer;
use crate::execute::eval::{Evaluated, Surroundings, called, held, values};
use crate::execute::members::Members;
use crate::execute::search::Searching;
use crate::execute::{Cursor, Cx, Stop, fill, open};
use crate::expr::equality::Equality;
use crate::expr::{Expr, Op};
use crate::function::Checks;
use crate::plan::{Annex, Subquery};
use crate::program::Nested;
use plait_store::{Datum, Error, TableId, Value};

/// What a statement remembers between the rows of a run.
#[derive(Default)]
pub struct Memory {
    subqueries: Vec<Option<Box<Asking>>>,
    lists: Vec<Option<Box<Members>>>,
    functions: Vec<Option<Box<Nested>>>,
    pub(super) searches: Vec<Option<Box<Searching>>>,
    /// True if the statement has an expression that can pause.
    pauses: bool,
    journal: Journal,
    /// The journals of the evaluations that have paused, the outermost last.
    paused: Vec<Journal>,
    /// The number of rows that SQL_CALC_FOUND_ROWS has counted.
    pub found: Option<u64>,
    /// The tables that the statement writes. Its triggers and functions may not.
    pub writing: Vec<(TableId, bool)>,
    pub kind: super::locking::Kind,
}

/// The results of the operators that one evaluation has finished.
#[derive(Default)]
struct Journal {
    /// Each operator is known by its address, which stays the same because a plan does not change.
    entries: Vec<(usize, Datum<'static>)>,
    /// The entry that the evaluation has reached.
    at: usize,
    /// The number of warnings before the evaluation began again. Those that it repeats are dropped.
    warnings: Option<usize>,
}

/// A subquery with its last inputs and its answer for them.
struct Asking {
    row: Vec<Value>,
    cursor: Cursor,
    inputs: Option<Vec<Value>>,
    running: bool,
    /// True if the cursor is at a row whose items are not yet evaluated.
    pending: bool,
    value: Option<Datum<'static>>,
    members: Option<Members>,
}

impl Memory {
    pub fn new(annex: &Annex) -> Memory {
        fn none<T>(count: usize) -> Vec<Option<T>> {
            std::iter::repeat_with(|| None).take(count).collect()
        }
        Memory {
            subqueries: none(annex.subqueries.len()),
            lists: none(annex.lists),
            functions: none(annex.functions.len()),
            searches: none(annex.searches.len()),
            pauses: !(annex.subqueries.is_empty() && annex.functions.is_empty() && annex.searches.is_empty()),
            ..Memory::default()
        }
    }
}

impl Surroundings for Cx<'_, '_> {
    fn checks(&self) -> &Checks {
        self.checks
    }

    fn outside(&mut self, expr: &Expr, row: &[Value]) -> Evaluated<'static> {
        if !self.memory.pauses {
            return self.reach(expr, row);
        }
        let (address, journal) = (std::ptr::from_ref(expr).addr(), &mut self.memory.journal);
        let at = journal.at;
        if let Some((_, known)) = journal.entries.get(at).filter(|(of, _)| *of == address) {
            journal.at += 1;
            return Ok(known.clone());
        }
        let datum = self.reach(expr, row)?;
        // The result stands for those of its operands too.
        let journal = &mut self.memory.journal;
        journal.entries.truncate(at);
        journal.entries.push((address, datum.clone()));
        journal.at = at + 1;
        Ok(datum)
    }
}

impl Cx<'_, '_> {
    /// Runs evaluations that may pause. After a pause, the caller must make this call again before any other, and
    /// `evaluate` must have changed nothing but by its expressions.
    #[inline]
    pub fn attempt<T>(&mut self, evaluate: impl FnOnce(&mut Self) -> Result<T, Stop>) -> Result<T, Stop> {
        self.checks.next_row();
        if !self.memory.pauses {
            return evaluate(self);
        }
        let mut own = Journal::default();
        if let Some(paused) = self.memory.paused.pop() {
            own = Journal { at: 0, warnings: Some(self.checks.warnings.borrow().len()), ..paused };
        }
        let around = std::mem::replace(&mut self.memory.journal, own);
        let result = evaluate(self);
        let own = std::mem::replace(&mut self.memory.journal, around);
        if matches!(result, Err(Stop::Pause)) {
            self.memory.paused.push(own);
        }
        result
    }

    /// Called by an operator that can pause, once it has its operands.
    pub(super) fn arrived(&mut self) {
        if let Some(count) = self.memory.journal.warnings.take() {
            self.checks.warnings.borrow_mut().truncate(count);
        }
    }

    fn reach(&mut self, expr: &Expr, row: &[Value]) -> Evaluated<'static> {
        match &expr.op {
            Op::Call(call) => called(call, &expr.args, row, self).map(Datum::into_owned),
            Op::Variable(name) => Ok(self.env.vars.user_var(name)),
            Op::Assign(name) => {
                let datum = expr.args[0].eval(row, self)?.into_owned();
                self.env.vars.set_user_var(
                    name,
                    datum.clone(),
                    (expr.ty.text_collation(), expr.ty.strength),
                )?;
                Ok(datum)
            }
            Op::InList(at, equality) => self.in_list(*at, *equality, &expr.args, row),
            Op::Subquery(at) => self.subquery(*at, &expr.args, row),
            Op::Stored(at) => self.function(*at, &expr.args, row),
            Op::Match(at) => self.relevance(*at, &expr.args, row),
            other => unreachable!("{other:?} needs only the row"),
        }
    }

    fn in_list(&mut self, at: usize, equality: Equality, args: &[Expr], row: &[Value]) -> Evaluated<'static> {
        let sought = args[0].eval(row, self)?;
        if self.memory.lists[at].is_none() {
            let mut members = Members::new(vec![equality], self);
            for item in &args[1..] {
                members.add(&[item.pure(row, self.checks)?], self.checks)?;
            }
            self.memory.lists[at] = Some(Box::new(members));
        }
        let members = self.memory.lists[at].as_mut().expect("it was made above");
        Ok(members.contains(&[sought], self.checks)?)
    }

    fn function(&mut self, at: usize, args: &[Expr], row: &[Value]) -> Evaluated<'static> {
        let values = values(args, row, self)?;
        self.arrived();
        let mut call = match self.memory.functions[at].take() {
            Some(call) => call,
            None => Box::new(Nested::function(&self.annex.functions[at], values, args, self)?),
        };
        let ended = call.resume(self.env);
        if matches!(ended, Err(Stop::Pause)) {
            self.memory.functions[at] = Some(call);
            return Err(Stop::Pause);
        }
        ended?;
        Ok(Datum::of(&call.returned(self.checks)?).into_owned())
    }

    fn subquery(&mut self, at: usize, args: &[Expr], row: &[Value]) -> Evaluated<'static> {
        let subquery = &self.annex.subqueries[at];
        let width = if let Answer::Contains(equalities) = &subquery.answer { equalities.len() } else { 0 };
        let sought = values(&args[..width], row, self)?;
        let known = self.memory.subqueries[at].as_ref().is_some_and(|asking| asking.inputs.is_some());
        let inputs =
            if known && !subquery.correlated { None } else { Some(values(&args[width..], row, self)?) };
        self.arrived();
        let mut asking = self.memory.subqueries[at].take().unwrap_or_else(|| {
            let (row, cursor) =
                (vec![Value::Null; subquery.query.frame.width], open(&subquery.query.plan, self));
            Box::new(Asking {
                row,
                cursor,
                inputs: None,
                running: false,
                pending: false,
                value: None,
                members: None,
            })
        });
        let answer = asking.ask(subquery, inputs, self).and_then(|()| match &mut asking.members {
            Some(members) => Ok(members.contains(&sought, self.checks)?),
            None if subquery.answer == Answer::Exists => Ok(Datum::truth(asking.value.is_some())),
            None => Ok(asking.value.clone().unwrap_or(Datum::Null)),
        });
        self.memory.subqueries[at] = Some(asking);
        answer
    }
}

impl Asking {
    /// Makes the answer that for these inputs; `None` means the last ones.
    fn ask(
        &mut self,
        subquery: &Subquery,
        inputs: Option<Vec<Datum<'_>>>,
        cx: &mut Cx<'_, '_>,
    ) -> Result<(), Stop> {
        let inputs =
            inputs.filter(|_| !self.running).map(|inputs| inputs.into_iter().map(held).collect::<Vec<_>>());
        // 1.0 and 1.00 are equal, but do not look the same.
        let exact = |inputs: &Vec<Value>| !inputs.iter().any(|value| matches!(value, Value::Dec(_)));
        if let Some(inputs) =
            inputs.filter(|it| subquery.volatile || !exact(it) || self.inputs.as_ref() != Some(it))
        {
            let mut given = inputs.iter().cloned();
            fill(&subquery.query.frame, &mut self.row, cx.checks, |_| {
                given.next().expect("each input is an operand")
            })?;
            self.cursor.rewind();
            (self.inputs, self.running, self.value) = (Some(inputs), true, None);
            if let Answer::Contains(equalities) = &subquery.answer {
                self.members = Some(Members::new(equalities.clone(), cx));
            }
        }
        while self.running {
            self.pending = self.pending || self.cursor.next(cx, &mut self.row)?;
            self.running = self.pending && self.take(subquery, cx)?;
            self.pending = false;
        }
        Ok(())
    }

    /// Takes the current row into the answer. Returns whether more rows matter.
    fn take(&mut self, subquery: &Subquery, cx: &mut Cx<'_, '_>) -> Result<bool, Stop> {
        let (items, row) = (&subquery.query.items, &self.row);
        match (&subquery.answer, &mut self.members) {
            (Answer::Value(_), _) if self.value.is_some() => {
                return Err(Error::Sql {
                    code: 1242,
                    state: "21000",
                    message: "Subquery returns more than 1 row".into(),
                }
                .into());
            }
            (Answer::Value(at), _) => {
                let datum = cx.attempt(|cx| items[*at].eval(row, cx))?;
                // As in MariaDB, only a subquery without a table passes on the digits that a quotient does not show.
                let bare = matches!(subquery.query.plan, crate::plan::tree::Plan::One);
                self.value =
                    Some(if bare { datum.into_owned() } else { datum.shown().into_owned().into_owned() });
            }
            (_, Some(members)) => {
                let items = cx.attempt(|cx| values(items, row, cx))?;
                members.add(
                    &items.iter().map(|item| item.shown().into_owned()).collect::<Vec<_>>(),
                    cx.checks,
                )?;
            }
            (_, None) => self.value = Some(Datum::Null),
        }
        Ok(subquery.answer != Answer::Exists)
    }
}
