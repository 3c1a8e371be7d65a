//! The executor: runs a plan, a row at a time.
//!
//! There is one way to pause. Whatever finds the budget spent returns [`Stop::Pause`], which passes through all callers
//! like an error. Every operator keeps its state so that the same call, made again, goes on where it stopped. An
//! expression is evaluated again from its start, and its subqueries and side effects are answered from a journal
//! (`outside`).
//! Invariant: on the way back to the place where it paused, a run spends none of the budget. So it advances with any
//! budget above 0.
//! Not here: what happens to the rows (`statement`, `write`).

mod combine;
pub(crate) mod eval;
mod flow;
mod group;
pub(crate) mod held;
mod imitated;
mod list;
pub(crate) mod locking;
mod lookup;
mod members;
mod outside;
mod scan;
mod schema;
mod search;
mod search_syntax;
mod sort;
mod tally;
mod window;

pub(crate) use outside::Memory;

use crate::bind::tree::{Frame, From, Input};
use crate::expr::Expr;
use crate::function::Checks;
use crate::plan::Annex;
use crate::plan::tree::Plan;
use crate::session::env::Env;
use held::Kept;
use plait_store::{Error, Value};
use std::sync::Arc;

/// Why a call has no result.
#[derive(Debug)]
pub enum Stop {
    /// The budget is spent, or ids must be reserved. The same call must be made again.
    Pause,
    Fail(Box<Error>),
}

impl std::convert::From<Error> for Stop {
    #[cold]
    fn from(error: Error) -> Stop {
        Stop::Fail(Box::new(error))
    }
}

/// What operators work with during one slice of time.
pub struct Cx<'a, 'e> {
    pub env: &'a mut Env<'e>,
    pub checks: &'a Checks,
    pub annex: &'a Annex,
    pub memory: &'a mut Memory,
}

impl Cx<'_, '_> {
    /// Pauses if the budget is spent. Otherwise pays for the evaluation so far, and for one step that follows at once.
    #[inline]
    pub fn proceed(&mut self) -> Result<(), Stop> {
        if *self.env.budget == 0 {
            return Err(Stop::Pause);
        }
        self.checks.steps(4);
        self.checks.pay(self.env.budget);
        Ok(())
    }

    /// Like [`proceed`](Cx::proceed), for a step that costs as much as reading a row.
    #[inline]
    pub fn spend(&mut self) -> Result<(), Stop> {
        self.proceed()?;
        *self.env.budget = self.env.budget.saturating_sub(1);
        Ok(())
    }

    /// A new account for the memory of rows.
    pub fn kept(&self) -> Kept {
        Kept::of(&self.env.vars.held)
    }

    /// The seed of hash tables. It differs between clusters, so a client cannot choose keys that collide.
    fn hash_seed(&self) -> u64 {
        u64::from_le_bytes(*self.env.ctx.cluster.0.first_chunk().expect("an id has 16 bytes"))
    }
}

/// The state of one node of a plan during a run.
pub trait Operator: Send {
    /// Puts the next row into its columns of `row`. Returns false if there is none; it is then not called again
    /// before [`rewind`](Operator::rewind).
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop>;

    /// Goes back to before the first row. The columns that it reads from outside may change.
    fn rewind(&mut self);

    /// The number of rows that an OFFSET has passed over.
    fn skipped(&self) -> u64 {
        0
    }
}

pub type Cursor = Box<dyn Operator>;

/// Makes the operators of a plan.
pub fn open(plan: &Plan, cx: &Cx<'_, '_>) -> Cursor {
    let open = |plan: &Plan| open(plan, cx);
    match plan {
        Plan::One => Box::new(flow::One::default()),
        Plan::Scan(plan) => Box::new(scan::Scan::new(Arc::clone(plan))),
        Plan::List(list, first) => Box::new(list::Listed::new(Arc::clone(list), *first)),
        Plan::Schema(plan) => Box::new(schema::Schema::new(Arc::clone(plan), cx)),
        Plan::Filter(plan) => Box::new(flow::Filter::new(Arc::clone(plan), open(&plan.input))),
        Plan::Compute(plan) => Box::new(flow::Compute::new(Arc::clone(plan), open(&plan.input))),
        Plan::Join(sides) => Box::new(flow::Join::new(open(&sides[0]), open(&sides[1]))),
        Plan::Optional(plan) => Box::new(flow::Optional::new(Arc::clone(plan), open(&plan.input))),
        Plan::Exists(plan) => Box::new(flow::Exists::new(plan.anti, open(&plan.input))),
        Plan::Lookup(plan) => Box::new(lookup::Lookup::new(Arc::clone(plan), open(&plan.input), cx)),
        Plan::Derived(derived) => open(&derived.input),
        Plan::Group(plan) => Box::new(group::Group::new(Arc::clone(plan), open(&plan.input), cx)),
        Plan::Distinct(plan) => Box::new(combine::Distinct::new(Arc::clone(plan), open(&plan.input), cx)),
        Plan::Sort(plan) => Box::new(sort::Sort::new(Arc::clone(plan), open(&plan.input), cx)),
        Plan::Limit(plan) => Box::new(flow::Limit::new(Arc::clone(plan), open(&plan.input))),
        Plan::Window(plan) => Box::new(window::Window::new(Arc::clone(plan), open(&plan.input), cx)),
        Plan::Append(plans) => Box::new(combine::Append::new(plans.iter().map(open).collect())),
        Plan::Sift(plan) => {
            Box::new(combine::Sift::new(Arc::clone(plan), plan.sides.each_ref().map(open), cx))
        }
        Plan::Recursion(plan) => {
            Box::new(combine::Recursion::new(Arc::clone(plan), [&plan.anchor, &plan.step].map(open), cx))
        }
    }
}

/// Fills the inputs of a frame. `given` has the value of each that comes from outside.
pub fn fill(
    frame: &Frame,
    row: &mut [Value],
    checks: &Checks,
    mut given: impl FnMut(&Input) -> Value,
) -> Result<(), Error> {
    for input in &frame.inputs {
        row[input.column] = match &input.from {
            From::Computed(expr) => eval::held(expr.pure(row, checks)?),
            _ => given(input),
        };
    }
    Ok(())
}

/// The value of LIMIT or OFFSET.
pub fn count(expr: &Expr, row: &[Value]) -> Result<u64, Error> {
    let datum = expr.pure(row, &Checks::default())?;
    let count = datum.exact().and_then(|n| n.as_whole()).and_then(|n| u64::try_from(n).ok());
    count.ok_or_else(|| {
        let shown = datum.to_text().unwrap_or_else(|| "NULL".into());
        Error::Syntax {
            why: format!(
                "LIMIT is a number that is not negative, not {}",
                shown.chars().take(64).collect::<String>()
            ),
        }
    })
}
