//! All that the buyers have seen: their requests, the counts of the outcomes, and the pauses between orders.
//!
//! The counts and the pauses cover every request. At a high rate, only a sample of the visits is kept for drawing.

use super::copies::NodeCopy;
use super::model::UnitView;
use super::request::{ms, optional_ms};
use super::{Front, OPEN_MAX, Options, Reply, Request, Step, Trace, VISITS_PER_ORDER};
use crate::{Outcome, Slot};
use serde::Serialize;
use std::cell::{Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;

/// At most this many visits a second are kept for drawing.
const DRAWN_RATE_MAX: u32 = 25;
/// Number of waiting requests that a snapshot has, from the oldest on.
const OPEN_SHOWN: usize = 120;
/// A gap is reported as a pause if it exceeds the usual time between two requests by this much.
const PAUSE_MIN: Duration = Duration::from_millis(150);
const PAUSES_KEPT: usize = 32;
/// The rates of the units are those of this last stretch of time.
const RECENT: Duration = Duration::from_secs(2);
const OWN_IDS_SHOWN: usize = 3;

#[derive(Debug, Default, Clone, Copy, Serialize)]
pub struct Counts {
    pub acknowledged: u64,
    pub refused: u64,
    pub unknown: u64,
}

/// A time in which no request of the subject was acknowledged.
#[derive(Debug, Default, Clone, Copy, Serialize)]
pub struct Pause {
    #[serde(serialize_with = "ms")]
    pub from: Duration,
    #[serde(serialize_with = "ms")]
    pub to: Duration,
}

impl Pause {
    pub fn length(&self) -> Duration {
        self.to.saturating_sub(self.from)
    }
}

/// The present state of a load, for the picture.
#[derive(Debug, Clone, Serialize)]
pub struct Snapshot {
    #[serde(serialize_with = "ms")]
    began: Duration,
    #[serde(serialize_with = "ms")]
    at: Duration,
    #[serde(serialize_with = "optional_ms")]
    closed: Option<Duration>,
    rate: u32,
    /// One of this many visits is drawn.
    sample: u64,
    subject: Step,
    pub counts: BTreeMap<&'static str, Counts>,
    pub cached_pages: u64,
    pub lost_carts: u64,
    pub not_sent: u64,
    pub longest_pause: Pause,
    pauses: VecDeque<Pause>,
    /// The beginning of the pause that lasts now.
    #[serde(serialize_with = "optional_ms")]
    paused_since: Option<Duration>,
    /// For each unit and machine, the requests a second that it has passed or answered lately.
    rates: BTreeMap<String, f64>,
    /// The newest ids that each node has given.
    own_ids: BTreeMap<String, VecDeque<u64>>,
    copies: Vec<NodeCopy>,
    /// Empty if the site is real.
    units: Vec<UnitView>,
    open: Vec<Request>,
}

/// The answer to one order.
#[derive(Debug, Clone, Copy)]
pub(super) struct Order {
    pub outcome: Outcome,
    pub id: Option<u64>,
}

#[derive(Default)]
pub(super) struct State {
    open: BTreeMap<(u64, usize), Rc<RefCell<Request>>>,
    /// The requests for drawing that have ended, until the host takes them.
    ended: Vec<Request>,
    counts: [Counts; 3],
    cached_pages: u64,
    not_sent: u64,
    closed: Option<Duration>,

    last_acknowledged: Duration,
    longest_pause: Pause,
    pauses: VecDeque<Pause>,
    /// The time of each acknowledgement of the last [`RECENT`], once for each station that it passed.
    passed: VecDeque<(Duration, String)>,

    /// The visits whose cart was acknowledged, until they order.
    carts: BTreeSet<u64>,
    pub lost_carts: u64,
    /// By the number of the visit.
    pub orders: BTreeMap<u64, Order>,
    own_ids: BTreeMap<String, VecDeque<u64>>,
    copies: [NodeCopy; 3],
    /// The writers of the newest orders by id, for a shop whose rows don't name them.
    writers: BTreeMap<u64, String>,
}

pub struct Records<'a> {
    options: Options,
    began: Duration,
    /// Hears of each request when it begins, and again when it ends.
    listener: Box<dyn Fn(&Request) + 'a>,
    state: RefCell<State>,
}

fn push_bounded<T>(list: &mut VecDeque<T>, item: T, max: usize) {
    if list.len() == max {
        list.pop_front();
    }
    list.push_back(item);
}

impl<'a> Records<'a> {
    pub fn new(options: Options, now: Duration, listener: impl Fn(&Request) + 'a) -> Records<'a> {
        let state = State { last_acknowledged: now + options.lead_time(), ..State::default() };
        Records { options, began: now, listener: Box::new(listener), state: RefCell::new(state) }
    }

    pub fn options(&self) -> &Options {
        &self.options
    }

    pub(super) fn state(&self) -> Ref<'_, State> {
        self.state.borrow()
    }

    fn sample(&self) -> u64 {
        self.options.rate.div_ceil(DRAWN_RATE_MAX).into()
    }

    /// Visits are sampled in groups with one order each, so the sample has the mix of the whole.
    fn is_sampled(&self, visit: u64) -> bool {
        (visit / VISITS_PER_ORDER).is_multiple_of(self.sample())
    }

    fn is_notable(&self, pause: Pause) -> bool {
        let visits = if self.options.subject() == Step::Order { VISITS_PER_ORDER } else { 1 };
        pause.length() > Duration::from_secs(visits) / self.options.rate + PAUSE_MIN
    }

    /// Returns false, and counts the visit as not sent, if too many requests wait.
    pub(super) fn admit(&self) -> bool {
        let mut state = self.state.borrow_mut();
        let has_room = state.open.len() < OPEN_MAX;
        state.not_sent += u64::from(!has_room);
        has_room
    }

    pub(super) fn begin<'t>(&self, visit: u64, step: Step, now: &'t dyn Fn() -> Duration) -> Trace<'t> {
        let trace = Trace::new(visit, step, now);
        (self.listener)(&trace.request.borrow());

        self.state.borrow_mut().open.insert((visit, step as usize), trace.request.clone());
        trace
    }

    pub(super) fn end(&self, trace: Trace<'_>, reply: Reply) {
        trace.close();
        let now = (trace.now)();
        let request = Request { to: Some(now), reply: Some(reply.clone()), ..trace.request.borrow().clone() };
        (self.listener)(&request);

        let is_subject = request.step == self.options.subject();
        let is_acknowledged = reply.outcome == Outcome::Yes;
        if is_subject && is_acknowledged {
            self.end_pause(now);
        }

        let mut state = self.state.borrow_mut();
        state.open.remove(&(request.visit, request.step as usize));
        state.count(&request, &reply, now);
        state.note_purchase(&request, reply);
        if self.is_sampled(request.visit) || is_subject && !is_acknowledged {
            state.ended.push(request);
        }
    }

    fn end_pause(&self, now: Duration) {
        let mut state = self.state.borrow_mut();
        if state.closed.is_some() {
            return;
        }

        let pause = Pause { from: state.last_acknowledged, to: now };
        state.last_acknowledged = state.last_acknowledged.max(now);
        if pause.length() > state.longest_pause.length() {
            state.longest_pause = pause;
        }
        if self.is_notable(pause) {
            state.pauses.push_back(pause);
        }

        // The oldest pause is forgotten, unless it is the longest.
        if state.pauses.len() > PAUSES_KEPT {
            let oldest = usize::from(state.pauses[0].from == state.longest_pause.from);
            state.pauses.remove(oldest);
        }
    }

    /// Notes that no more buyers come. No pause is measured from now on.
    pub(super) fn close(&self, now: Duration) {
        self.end_pause(now);
        self.state.borrow_mut().closed = Some(now);
    }

    pub(super) fn set_copy(&self, node: Slot, mut copy: NodeCopy) {
        let mut state = self.state.borrow_mut();
        for row in copy.rows.iter_mut().filter(|row| row.writer.is_none()) {
            row.writer = state.writers.get(&row.id).cloned();
        }
        state.copies[node.at()] = copy;
    }

    /// The requests for drawing that have ended since the last call: the sample, and each failed one of the subject.
    pub fn take_ended(&self) -> Vec<Request> {
        std::mem::take(&mut self.state.borrow_mut().ended)
    }

    /// The requests for drawing that wait now.
    pub fn open(&self) -> Vec<Request> {
        let state = self.state();
        let sampled = state.open.iter().filter(|((visit, _), _)| self.is_sampled(*visit));
        sampled.take(OPEN_SHOWN).map(|(_, request)| request.borrow().clone()).collect()
    }

    pub fn snapshot(&self, front: &impl Front, now: Duration) -> Snapshot {
        let state = self.state();
        let mut rates: BTreeMap<String, f64> = BTreeMap::new();
        for (_, station) in state.passed.iter().filter(|(at, _)| *at + RECENT > now) {
            *rates.entry(station.clone()).or_default() += 1.0 / RECENT.as_secs_f64();
        }

        let lasting = Pause { from: state.last_acknowledged, to: now };
        let is_paused = state.closed.is_none() && self.is_notable(lasting);
        Snapshot {
            began: self.began,
            at: now,
            closed: state.closed,
            rate: self.options.rate,
            sample: self.sample(),
            subject: self.options.subject(),
            counts: Step::ALL.into_iter().map(|step| (step.word(), state.counts[step as usize])).collect(),
            cached_pages: state.cached_pages,
            lost_carts: state.lost_carts,
            not_sent: state.not_sent,
            longest_pause: state.longest_pause,
            pauses: state.pauses.clone(),
            paused_since: is_paused.then_some(lasting.from),
            rates,
            own_ids: state.own_ids.clone(),
            copies: state.copies[..self.options.nodes.len()].to_vec(),
            units: front.units(),
            open: self.open(),
        }
    }
}

impl State {
    fn count(&mut self, request: &Request, reply: &Reply, now: Duration) {
        let counts = &mut self.counts[request.step as usize];
        match reply.outcome {
            Outcome::Yes => counts.acknowledged += 1,
            Outcome::No => counts.refused += 1,
            Outcome::Unknown => counts.unknown += 1,
        }
        self.cached_pages += u64::from(reply.is_cached);

        while self.passed.front().is_some_and(|(at, _)| *at + RECENT <= now) {
            self.passed.pop_front();
        }
        if reply.outcome == Outcome::Yes {
            let stations = request.hops.iter().filter(|hop| !hop.failed);
            self.passed.extend(stations.map(|hop| (now, hop.at.clone())));
        }
    }

    fn note_purchase(&mut self, request: &Request, reply: Reply) {
        if request.step == Step::Cart && reply.outcome == Outcome::Yes {
            self.carts.insert(request.visit);
        }
        if request.step != Step::Order {
            return;
        }

        let had_cart = self.carts.remove(&request.visit);
        self.lost_carts += u64::from(had_cart && reply.lacks_cart);
        self.orders.insert(request.visit, Order { outcome: reply.outcome, id: reply.order_id });

        if let (Some(id), Some(writer)) = (reply.order_id, reply.writer) {
            push_bounded(self.own_ids.entry(writer.clone()).or_default(), id, OWN_IDS_SHOWN);
            self.writers.insert(id, writer);
            if self.writers.len() > OPEN_MAX {
                self.writers.pop_first();
            }
        }
    }
}
