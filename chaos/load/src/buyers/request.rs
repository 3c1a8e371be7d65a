//! The record of one request of a visit: its hops, their times, and its outcome.

use crate::Outcome;
use serde::{Serialize, Serializer};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Step {
    /// A GET, which the CDN may answer.
    Page,
    /// A POST that writes to the cache.
    Cart,
    /// A POST that reads the cart, and then writes a row and an invoice.
    Order,
}

impl Step {
    pub const ALL: [Step; 3] = [Step::Page, Step::Cart, Step::Order];

    pub fn word(self) -> &'static str {
        match self {
            Step::Page => "page",
            Step::Cart => "cart",
            Step::Order => "order",
        }
    }
}

/// Writes a time as milliseconds, with one decimal.
pub(super) fn ms<S: Serializer>(time: &Duration, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_f64((time.as_micros() / 100) as f64 / 10.0)
}

pub(super) fn optional_ms<S: Serializer>(time: &Option<Duration>, to: S) -> Result<S::Ok, S::Error> {
    match time {
        Some(time) => ms(time, to),
        None => to.serialize_none(),
    }
}

/// One station on a request's way. Its times count from the beginning of the request.
#[derive(Debug, Clone, Serialize)]
pub struct Hop {
    /// A unit such as `lb1`, or a service on a machine: `n2/web`, `n2/database`, `n2/cache` or `n2/files`.
    pub at: String,
    #[serde(serialize_with = "ms")]
    pub from: Duration,
    /// `None` while the request is there, or beyond it.
    #[serde(serialize_with = "optional_ms")]
    pub to: Option<Duration>,
    /// True if the request has failed at this very station. It may have gone on to another one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub failed: bool,
    pub note: String,
}

/// The end of a request, as its buyer knows it.
#[derive(Debug, Clone, Serialize)]
pub struct Reply {
    pub outcome: Outcome,
    /// The reason why the request was not acknowledged.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// True if the CDN has answered from its own copy.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_cached: bool,
    /// True if an order was refused because the shop found no cart.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_cart: bool,
    /// The id of an acknowledged order, and the node that wrote its row.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_id: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub writer: Option<String>,
}

impl Reply {
    pub fn acknowledged() -> Reply {
        Reply::new(Outcome::Yes, "")
    }

    pub fn new(outcome: Outcome, why: impl Into<String>) -> Reply {
        Reply { outcome, why: why.into(), is_cached: false, lacks_cart: false, order_id: None, writer: None }
    }

    /// The end of a request that may have reached the application, and has got no answer from it. A page changes nothing.
    pub fn unanswered(step: Step, why: impl Into<String>) -> Reply {
        Reply::new(if step == Step::Page { Outcome::No } else { Outcome::Unknown }, why)
    }

    pub fn without_cart() -> Reply {
        Reply { lacks_cart: true, ..Reply::new(Outcome::No, "the cart is empty") }
    }
}

#[derive(Debug, Clone, Serialize)]
pub struct Request {
    pub visit: u64,
    pub step: Step,
    /// On the clock of the cluster's events.
    #[serde(serialize_with = "ms")]
    pub from: Duration,
    /// Both are `None` while the buyer waits.
    #[serde(serialize_with = "optional_ms")]
    pub to: Option<Duration>,
    #[serde(flatten)]
    pub reply: Option<Reply>,
    pub hops: Vec<Hop>,
}

impl Request {
    /// The machine whose web server had the request last.
    pub fn machine(&self) -> Option<&str> {
        self.hops.iter().rev().find_map(|hop| hop.at.strip_suffix("/web"))
    }
}

/// Writes the hops into the record of a request that is under way.
pub struct Trace<'a> {
    pub(super) request: Rc<RefCell<Request>>,
    pub(super) now: &'a dyn Fn() -> Duration,
}

/// The position of a hop in its request.
#[derive(Debug, Clone, Copy)]
pub struct HopId(usize);

impl<'a> Trace<'a> {
    pub(super) fn new(visit: u64, step: Step, now: &'a dyn Fn() -> Duration) -> Trace<'a> {
        let request = Request { visit, step, from: now(), to: None, reply: None, hops: Vec::new() };
        Trace { request: Rc::new(RefCell::new(request)), now }
    }

    pub fn elapsed(&self) -> Duration {
        (self.now)().saturating_sub(self.request.borrow().from)
    }

    /// Notes a hop that is over, as the headers of a real site report it.
    pub fn add(&self, hop: Hop) {
        self.request.borrow_mut().hops.push(hop);
    }

    pub(super) fn enter(&self, at: impl Into<String>, note: impl Into<String>) -> HopId {
        self.add(Hop { at: at.into(), from: self.elapsed(), to: None, failed: false, note: note.into() });
        self.last_hop()
    }

    pub(super) fn last_hop(&self) -> HopId {
        HopId(self.request.borrow().hops.len() - 1)
    }

    pub(super) fn change(&self, hop: HopId, change: impl FnOnce(&mut Hop)) {
        change(&mut self.request.borrow_mut().hops[hop.0]);
    }

    pub(super) fn note(&self, hop: HopId, note: impl Into<String>) {
        self.change(hop, |hop| hop.note = note.into());
    }

    /// Ends a hop, and all later ones that were abandoned with it.
    pub(super) fn leave(&self, hop: HopId) {
        let elapsed = self.elapsed();
        for open in &mut self.request.borrow_mut().hops[hop.0..] {
            open.to.get_or_insert(elapsed);
        }
    }

    pub(super) fn fail(&self, hop: HopId, why: impl Into<String>) {
        self.note(hop, why);
        self.change(hop, |hop| hop.failed = true);
        self.leave(hop);
    }

    /// Ends all hops.
    pub(super) fn close(&self) {
        self.leave(HopId(0));
    }
}
