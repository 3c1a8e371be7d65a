//! Subqueries: a SELECT whose result is used in an expression.
//!
//! A subquery is *correlated* if it refers to the outer query's row. An uncorrelated subquery runs once,
//! before the statement, and its result becomes a constant. A correlated subquery runs, in time slices, for
//! each row that passes the other conditions.
//! Limit: a subquery can refer to the directly enclosing query, but not to queries further out.

use crate::expr::{Expr, UNIT_STEPS};
use crate::select::Select;
use crate::session::action::Env;
use plait_store::{Datum, Error, Value};
use std::collections::BTreeSet;

/// How the result is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// One value, from at most one row.
    Scalar,
    Exists,
    /// A list of values, for `IN`.
    List,
}

#[derive(Debug, Clone)]
pub struct Sub {
    pub kind: Kind,
    pub select: Box<Select>,
    /// True if the subquery refers to the outer query's row.
    pub correlated: bool,
    /// See [`Select::weight`].
    pub weight: usize,
}

/// Result of a subquery.
#[derive(Debug, Clone)]
pub enum Answered {
    /// The subquery has not run yet.
    Not,
    One(Datum<'static>),
    List(List),
}

#[derive(Debug, Clone, Default)]
pub struct List {
    values: Vec<Datum<'static>>,
    /// The encoded values, if they are all integers (the flag is true) or all texts (the flag is false).
    sorted: Option<(bool, BTreeSet<Vec<u8>>)>,
    null: bool,
}

/// Maximum length of an `IN` subquery result that is inlined as constants. Constants can be used for key
/// lookups.
const CONSTANTS_MAX: usize = 256;

impl List {
    fn new(rows: Vec<Vec<Value>>) -> List {
        let mut list = List::default();
        for row in &rows {
            match Datum::of(&row[0]) {
                Datum::Null => list.null = true,
                datum => list.values.push(datum.into_owned()),
            }
        }
        let ints = list.values.iter().all(|datum| matches!(datum, Datum::Int(_)));
        if ints || list.values.iter().all(|datum| matches!(datum, Datum::Text(_))) {
            list.sorted = Some((ints, list.values.iter().map(sortable).collect()));
        }
        list
    }

    /// Returns whether the list contains `sought`; `None` means unknown because of a NULL. `Err` holds the list's
    /// values, which the caller must compare one by one.
    pub fn has(&self, sought: &Datum) -> Result<Option<bool>, &[Datum<'static>]> {
        if self.values.is_empty() && !self.null {
            return Ok(Some(false));
        }
        let found = match (&self.sorted, sought) {
            (_, Datum::Null) => return Ok(None),
            (Some((true, set)), Datum::Int(_)) | (Some((false, set)), Datum::Text(_)) => {
                set.contains(&sortable(sought))
            }
            _ => return Err(&self.values),
        };
        Ok(if found { Some(true) } else { (!self.null).then_some(false) })
    }

    pub fn has_null(&self) -> bool {
        self.null
    }
}

fn sortable(datum: &Datum) -> Vec<u8> {
    let mut out = Vec::new();
    datum.push_sortable(&mut out);
    out
}

impl Sub {
    /// Converts the rows to a result.
    pub fn answered(&self, mut rows: Vec<Vec<Value>>) -> Result<Answered, Error> {
        Ok(match self.kind {
            Kind::Exists => Answered::One(Datum::truth(!rows.is_empty())),
            Kind::Scalar if rows.len() > 1 => {
                let message = "Subquery returns more than 1 row".into();
                return Err(Error::Sql { code: 1242, state: "21000", message });
            }
            Kind::Scalar => {
                let value = rows.pop().and_then(|mut row| row.pop()).unwrap_or(Value::Null);
                Answered::One(Datum::of(&value).into_owned())
            }
            Kind::List => Answered::List(List::new(rows)),
        })
    }
}

/// The subqueries of one statement, and their results.
#[derive(Debug, Clone, Default)]
pub struct Asked {
    subs: Vec<Sub>,
    pub answers: Vec<Answered>,
    /// `at` is the position of the subquery being run for the current row. `under_way` is that subquery's state.
    at: usize,
    under_way: Option<Box<Select>>,
}

impl Asked {
    pub fn new(subs: Vec<Sub>) -> Asked {
        let answers = subs.iter().map(|_| Answered::Not).collect();
        Asked { subs, answers, at: 0, under_way: None }
    }

    /// Returns whether one of the subqueries refers to the outer query's row.
    pub fn correlated(&self) -> bool {
        self.subs.iter().any(|sub| sub.correlated)
    }

    pub fn weight(&self) -> usize {
        self.subs.iter().map(|sub| sub.weight).sum()
    }

    pub fn selects(&self) -> impl Iterator<Item = &Select> {
        self.subs.iter().map(|sub| &*sub.select)
    }

    /// Runs the subqueries that do not depend on a row; returns whether they are complete.
    pub fn settle(&mut self, env: &mut Env<'_>) -> Result<bool, Error> {
        for (sub, answer) in self.subs.iter_mut().zip(&mut self.answers) {
            if !sub.correlated && matches!(answer, Answered::Not) {
                match sub.select.rows(env)? {
                    Some(rows) => *answer = sub.answered(rows)?,
                    None => return Ok(false),
                }
            }
        }
        Ok(true)
    }

    /// Runs the correlated subqueries for a row. Returns false if they are not complete; the caller must then
    /// call again with the same row.
    pub fn ask(&mut self, env: &mut Env<'_>, cells: &[Value]) -> Result<bool, Error> {
        while let Some(sub) = self.subs.get(self.at) {
            if sub.correlated {
                if *env.budget == 0 {
                    return Ok(false);
                }
                let mut asking = match self.under_way.take() {
                    Some(under_way) => under_way,
                    None => {
                        // Starting a subquery costs at least one unit of the budget.
                        let units = 1 + sub.weight / UNIT_STEPS as usize;
                        *env.budget = env.budget.saturating_sub(u32::try_from(units).unwrap_or(u32::MAX));
                        let mut select = sub.select.clone();
                        select.bind(cells);
                        select
                    }
                };
                match asking.rows(env)? {
                    Some(rows) => self.answers[self.at] = sub.answered(rows)?,
                    None => {
                        self.under_way = Some(asking);
                        return Ok(false);
                    }
                }
            }
            self.at += 1;
        }
        self.at = 0;
        Ok(true)
    }
}

/// Replaces uncorrelated subqueries by their results, which are the same for all rows.
pub fn settle(expr: &mut Expr, answers: &[Answered]) {
    expr.change(&mut |part| {
        let settled = match part {
            Expr::Sub(at, _) => match &answers[*at] {
                Answered::One(datum) => Some(Expr::Const(datum.clone())),
                _ => None,
            },
            Expr::InSub(sought, at) => match &answers[*at] {
                Answered::List(list) if (1..=CONSTANTS_MAX).contains(&list.values.len()) => {
                    let nulls = list.null.then_some(Expr::Const(Datum::Null));
                    let values = list.values.iter().cloned().map(Expr::Const);
                    let sought = std::mem::replace(&mut **sought, Expr::Const(Datum::Null));
                    Some(Expr::In(std::iter::once(sought).chain(values).chain(nulls).collect()))
                }
                _ => None,
            },
            _ => None,
        };
        if let Some(settled) = settled {
            *part = settled;
        }
    });
}
