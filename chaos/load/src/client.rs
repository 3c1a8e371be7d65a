//! The interface between a client and the servers that it uses.
//!
//! A client that is written against these two traits runs unchanged on sockets, in the playground and under turmoil.
//! Each of them implements the traits, and none of them decides an outcome: [`Outcome`](crate::Outcome) does.

// All clients run on one thread, so their futures need not be `Send`.
#![allow(async_fn_in_trait)]

use crate::{Answer, Begin, End, Next, Run, Service, Session, Slot, Txn};
use std::time::Duration;

/// An open connection to one service.
pub trait Connection {
    /// Sends a SQL statement, or commands of the cache or the files. After [`Answer::Lost`] the connection must be dropped.
    async fn ask(&mut self, text: &str) -> Answer;

    /// Like `ask`, for a read that a replica of the cache may answer.
    async fn ask_replica(&mut self, text: &str) -> Answer {
        self.ask(text).await
    }

    /// Runs one transaction to its end, and awaits `before` ahead of each statement. `session` belongs to this
    /// connection. If the end is not `reusable`, both must be dropped.
    async fn transact(&mut self, session: &mut Session, txn: Txn, mut before: impl AsyncFnMut(&str)) -> End {
        let may_use_replica = txn.begin == Begin::Request { replica: true };
        let mut run = Run::new(txn);
        let mut answer = None;

        loop {
            let text = match run.next(session, answer) {
                Next::Send(text) => text,
                Next::End(end) => return end,
            };

            before(&text).await;
            answer =
                Some(if may_use_replica { self.ask_replica(&text).await } else { self.ask(&text).await });
        }
    }
}

/// A clock, and the way to a cluster's services.
pub trait Network {
    type Connection: Connection;

    /// The time on the clock of the cluster's events. It never goes back.
    fn now(&self) -> Duration;

    async fn sleep(&self, span: Duration);

    /// Connects and logs in at one node, or through the service's proxy (`None`). An error proves that no request was sent.
    async fn connect(&self, service: Service, node: Option<Slot>) -> Result<Self::Connection, String>;
}
