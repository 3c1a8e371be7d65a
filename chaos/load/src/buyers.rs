//! Buyers visit a shop: each looks at a page, and every second one then fills a cart and orders.
//!
//! Their requests go through a [`Front`]: the real site, or the [`Model`] of its CDN, balancers and web servers. Each
//! request is recorded with its hops, and [`Records`] has all that the picture, the chart and the verdict show.
//!
//! Invariant: visits begin at a fixed rate, however long the earlier ones take. So an outage shows in full.

// All buyers run on one thread, so their futures need not be `Send`.
#![allow(async_fn_in_trait)]

mod check;
mod copies;
mod model;
mod pool;
mod records;
mod request;
#[cfg(test)]
mod tests;

pub use check::{Findings, check};
pub use model::{Model, UNITS, UnitState, UnitView, Units};
pub use records::{Counts, Records, Snapshot};
pub use request::{Hop, Reply, Request, Step, Trace};

use crate::Slot;
use crate::client::Network;
use crate::tasks::{Tasks, until, within};
use std::time::Duration;

/// Number of product pages. The site's shop has as many.
pub const PRODUCTS: u64 = 12;
/// One in this many visits goes on to a cart and an order.
pub const VISITS_PER_ORDER: u64 = 2;
/// The time from one request of a visit to its next.
const THINK: Duration = Duration::from_millis(700);
/// A buyer gives up after this time, at a timing scale of 1.
const PATIENCE: Duration = Duration::from_secs(10);
/// No visit begins while this many requests wait. Each may hold a socket.
pub const OPEN_MAX: usize = 600;

#[derive(Debug, Clone)]
pub struct Options {
    /// Visits a second.
    pub rate: u32,
    pub nodes: Vec<Slot>,
    /// The cluster's timing scale. All time-outs grow with it.
    pub scale: u32,
    /// The shop's data. `None` if the buyers can't order in this shop, and only look at pages.
    pub stock: Option<Stock>,
}

/// The places in which a shop keeps its orders.
#[derive(Debug, Clone)]
pub struct Stock {
    /// A query for the newest orders, without its limit: the id, and the node that wrote the row if that is stored.
    pub newest: String,
    /// A query for all orders of this run: the number of the visit, and the id.
    pub all: String,
    /// The directory below `var` that has one invoice for each id.
    pub invoices: &'static str,
}

impl Options {
    /// The step by which the shop is judged.
    pub fn subject(&self) -> Step {
        if self.stock.is_some() { Step::Order } else { Step::Page }
    }

    /// The time from the start until the first request of the subject is due.
    pub fn lead_time(&self) -> Duration {
        THINK * self.subject() as u32
    }
}

/// The state of one visit.
#[derive(Debug, Clone)]
pub struct Visit {
    pub number: u64,
    /// From 1 to [`PRODUCTS`].
    pub product: u64,
    /// The session cookie, if the shop has set one.
    pub cookie: Option<String>,
}

/// The way from a buyer into the shop.
pub trait Front {
    /// Sends one request, and notes its hops in `trace`.
    async fn send(&self, visit: &mut Visit, step: Step, trace: &Trace<'_>) -> Reply;

    /// Does the work that goes on between requests, such as health checks. It never ends.
    async fn maintain(&self) {
        std::future::pending().await
    }

    /// The state of each modelled unit. A real site has none.
    fn units(&self) -> Vec<UnitView> {
        Vec::new()
    }
}

/// Lets buyers come until `is_over`, and returns when the last one has left.
pub async fn run(
    network: &impl Network,
    front: &impl Front,
    records: &Records<'_>,
    is_over: impl Fn() -> bool,
) {
    let options = records.options();
    let mut background = Tasks::default();
    background.add(front.maintain());
    for node in &options.nodes {
        background.add(copies::follow(network, records, *node));
    }

    let crowd = async {
        let mut visits = Tasks::default();
        let began = network.now();
        for number in 0.. {
            let due = began + Duration::from_secs(number) / options.rate;
            let wait = within(network, due.saturating_sub(network.now()), until(network, &is_over));
            if visits.during(wait).await.is_some() {
                break;
            }
            visits.add(visit(network, front, records, number));
        }

        records.close(network.now());
        visits.finish().await;
    };
    background.during(crowd).await;
}

/// The time from the beginning of a visit until one of its steps.
///
/// Carts come at an uneven pace. If they alternated with the orders, a balancer that takes two servers in turn would
/// send all orders to one of them.
fn due_after(visit: u64, step: Step) -> Duration {
    let haste = if step == Step::Cart { (visit / VISITS_PER_ORDER % 7).pow(2) % 7 } else { 0 };
    THINK * step as u32 - THINK * haste as u32 / 16
}

async fn visit(network: &impl Network, front: &impl Front, records: &Records<'_>, number: u64) {
    if !records.admit() {
        return;
    }

    let options = records.options();
    let buys = options.stock.is_some() && number.is_multiple_of(VISITS_PER_ORDER);
    let steps = if buys { &Step::ALL[..] } else { &Step::ALL[..1] };
    // The factor has no divisor in common with the number of products, so all pages are seen in a mixed order.
    let mut visit =
        Visit { number, product: (number / VISITS_PER_ORDER * 5 + number) % PRODUCTS + 1, cookie: None };
    let began = network.now();
    let now = || network.now();

    // A buyer goes on after a failure. Orders are then due at an even pace, and each gap between them is the shop's.
    for step in steps {
        network.sleep((began + due_after(number, *step)).saturating_sub(now())).await;

        let trace = records.begin(number, *step, &now);
        let reply = within(network, PATIENCE * options.scale, front.send(&mut visit, *step, &trace)).await;
        records.end(trace, reply.unwrap_or_else(|| Reply::unanswered(*step, "the buyer gave up waiting")));
    }
}
