//! The orders of a drill that the user's own command places.

use crate::orders::request;
use crate::{Address, Load, Pace, Server};
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::home;
use plait_control::ops::env;
use plait_load::{Begin, Do, Draws, Service, Txn, Workload};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

/// A command that takes longer has failed.
const COMMAND_MAX: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug, Clone)]
pub struct Own {
    /// A command for the shell. Its exit code 0 confirms the order in `$PLAIT_ORDER`.
    pub command: String,
    /// A query that returns one row for each order, with that name somewhere in it.
    pub orders: Option<String>,
}

/// An order's name is the mark, its number and an `x`, so that none is a part of another.
struct Named {
    mark: String,
    query: Option<String>,
    next: u64,
}

/// The numbers of the orders that a row names, each once.
fn numbers_in(row: &[Option<String>], mark: &str) -> BTreeSet<u64> {
    let rests = row.iter().flatten().flat_map(|cell| cell.split(mark).skip(1));
    rests.filter_map(|rest| rest.split_once('x')?.0.parse().ok()).collect()
}

impl Workload for Named {
    fn name(&self) -> &'static str {
        "database"
    }

    fn schema(&self) -> Vec<String> {
        Vec::new()
    }

    fn next(&mut self, _: &mut Draws) -> Txn {
        self.next += 1;
        request(Service::Files, "add", format!("{}{}x", self.mark, self.next), self.next.into(), |_| {
            Value::Null
        })
    }

    fn last_reads(&self) -> Vec<Txn> {
        let read = |query: &String| {
            let (mark, query) = (self.mark.clone(), query.clone());
            crate::orders::txn(Begin::Autocommit, "read", Value::Null, move |last, value| {
                let Some(got) = last else { return Do::Send(query.clone()) };
                *value = got.rows.iter().flat_map(|row| numbers_in(row, &mark)).collect();
                Do::Commit
            })
        };
        self.query.iter().map(read).collect()
    }
}

impl Own {
    /// One client that runs the command again and again, with the variables of `plait env`.
    pub(super) fn load(&self, ctx: &Context) -> Res<Load> {
        let named =
            Named { mark: format!("drill{}n", &home::secret()?[..10]), query: self.orders.clone(), next: 0 };
        let address = Address::Shell(self.command.clone(), env::variables(ctx)?);
        let load =
            Load::new(Box::new(named), vec![Server { name: plait_report::FRONT_DOOR.to_owned(), address }]);
        Ok(Load { pace: Pace::Closed(PAUSE), deadline: COMMAND_MAX, ..load })
    }
}

#[test]
fn a_row_counts_once_for_each_order_that_it_names() {
    let row = [Some("m7x@example.com".to_owned()), None, Some("m7x m12x other3x m x".to_owned())];
    assert_eq!(numbers_in(&row, "m"), [7, 12].into());
}
