//! The state that all taps of a cluster share: the faults that wait for a request, or the sweep that is under way.

use crate::recorder::{Look, Order, Record, Recorder, Settings};
use crate::request::{Failure, Kind, Request, Service};
use crate::sql::Lag;
use crate::turns::Side;
use serde::{Deserialize, Serialize};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::watch;

/// The usual delay of a late answer. Galera stands still for about so long when one of its nodes hangs.
pub const LATE_BY: Duration = Duration::from_secs(6);

/// A fault that waits for one request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aim {
    pub failure: Failure,
    pub service: Service,
    /// Words that the request must have, in any case. If there are none, each request counts that is no set-up.
    pub matching: String,
    /// Which of these requests fails, from 1.
    pub nth: u32,
}

impl Aim {
    fn counts(&self, request: &Request, text: &str) -> bool {
        let is_possible = match self.failure {
            Failure::Conflict => request.may_conflict || request.kind == Kind::Write,
            Failure::Refused => request.may_be_refused,
            Failure::ReadOnly => request.needs_writable(),
            Failure::LockTimeout => request.may_wait_for_lock(),
            Failure::AmbiguousCommit | Failure::AmbiguousRollback => request.may_commit,
            _ => request.kind != Kind::Setup || !self.matching.is_empty(),
        };
        self.service == request.service && is_possible && has_words(text, &self.matching)
    }
}

/// True if `text` has the words of `wanted` in a row. So COMMIT is not found in `SET autocommit = 0`.
fn has_words(text: &str, wanted: &str) -> bool {
    let words = |text: &str| -> Vec<String> {
        let parts = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        parts.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
    };
    let wanted = words(wanted);
    wanted.is_empty() || words(text).windows(wanted.len()).any(|some| some == wanted)
}

/// A fault of [`Taps::aim`] that has met its request.
#[derive(Debug, Clone)]
pub struct Fired {
    pub id: String,
    pub failure: Failure,
    pub shape: String,
}

#[derive(Default)]
pub struct Taps {
    sweep: RefCell<Option<Recorder>>,
    /// Each with its fault's id, and the number of requests that have counted for it.
    aims: RefCell<Vec<(String, Aim, u32)>>,
    /// The ids of the faults that hold a request now.
    holds: RefCell<BTreeSet<String>>,
    /// Wakes the connections that wait for an order of the sweep, or for the end of a hold.
    changed: watch::Sender<()>,
    pub(crate) connections: Cell<u64>,
    pub(crate) lag: Lag,
    /// The texts of the Lua scripts that have passed, by their hashes.
    pub(crate) scripts: RefCell<BTreeMap<String, Vec<u8>>>,
}

impl Taps {
    /// True while the door of this service must read its connections.
    pub fn are_wanted(&self, service: Service) -> bool {
        self.is_swept() || self.aims.borrow().iter().any(|(_, aim, _)| aim.service == service)
    }

    pub fn is_swept(&self) -> bool {
        self.sweep.borrow().is_some()
    }

    /// True while the second run of a race passes, if it should get another node.
    pub fn is_racing(&self) -> bool {
        let is_apart = |sweep: &mut Recorder| match &sweep.rota {
            Some(rota) => rota.turns.is_apart && rota.turns.turn == Side::Rival,
            None => sweep.is_racing && !sweep.settings.races_on_one_node,
        };
        self.in_sweep(is_apart).unwrap_or_default()
    }

    /// True during an outage of this service.
    pub(crate) fn is_away(&self, service: Service) -> bool {
        self.in_sweep(|sweep| sweep.away) == Some(Some(service))
    }

    /// Waits until an outage of this service has begun, or has ended.
    pub async fn until_away(&self, service: Service, is_away: bool) {
        self.until(|| self.is_away(service) == is_away).await;
    }

    pub fn tells_clients_apart(&self) -> bool {
        self.in_sweep(|sweep| sweep.naming.tells_clients_apart).unwrap_or_default()
    }

    pub fn aim(&self, id: String, aim: Aim) {
        self.aims.borrow_mut().push((id, aim, 0));
    }

    pub fn heal(&self, id: &str) {
        self.aims.borrow_mut().retain(|(own, ..)| own != id);
        self.holds.borrow_mut().remove(id);
        self.wake();
    }

    pub(crate) async fn until_released(&self, id: &str) {
        self.until(|| !self.holds.borrow().contains(id)).await;
    }

    /// `closed` counts the connections that the caller closes.
    pub fn begin_sweep(&self, settings: Settings, closed: usize) {
        self.sweep.replace(Some(Recorder::new(settings, closed)));
    }

    pub fn end_sweep(&self) {
        self.sweep.take();
        self.lag.end();
        self.changed.send_replace(());
    }

    pub fn obey(&self, order: Order) -> (Look, Record) {
        if matches!(order, Order::Begin(_)) {
            self.lag.end();
        }
        if !matches!(order, Order::Look | Order::Read) {
            self.changed.send_replace(());
        }
        self.in_sweep(|sweep| sweep.obey(order)).unwrap_or_default()
    }

    /// `None` if no sweep is under way.
    pub(crate) fn in_sweep<T>(&self, work: impl FnOnce(&mut Recorder) -> T) -> Option<T> {
        self.sweep.borrow_mut().as_mut().map(work)
    }

    pub(crate) fn wake(&self) {
        self.changed.send_replace(());
    }

    pub(crate) async fn until(&self, holds: impl Fn() -> bool) {
        let _ = self.changed.subscribe().wait_for(|()| holds()).await;
    }

    /// Counts a request for each aimed fault, and takes the first one that is due.
    pub(crate) fn take_aim(&self, request: &Request, text: &str) -> Option<Fired> {
        let mut aims = self.aims.borrow_mut();
        aims.iter_mut().filter(|(_, aim, _)| aim.counts(request, text)).for_each(|(.., seen)| *seen += 1);

        let due = aims.iter().position(|(_, aim, seen)| *seen >= aim.nth && aim.counts(request, text))?;
        let (id, aim, _) = aims.remove(due);
        self.holds.borrow_mut().extend((aim.failure == Failure::Hold).then(|| id.clone()));
        Some(Fired { id, failure: aim.failure, shape: request.shape.clone() })
    }
}

#[test]
fn an_aim_matches_whole_words_in_any_case_and_with_any_quotes() {
    assert!(has_words("insert  INTO `orders`(a) VALUES (1)", "INSERT INTO orders"));
    assert!(!has_words("SET autocommit=0, tx_isolation='READ-COMMITTED'", "COMMIT"));
    assert!(!has_words("INSERT INTO orders_log VALUES (1)", "INSERT INTO orders"));
}
