//! Follows one request to the files into the log.
//!
//! Invariant: the log has exactly the change that was requested, at most once, and never after a definite answer. Only
//! a request for a lock is proposed again, and only after a conflict.

use super::oracle::Done;
use plait_base::{Bytes, Digest, Slot};
use plait_replica::tree::{Change, Chunk, Data, Errno, Ino, Lock, Op, Request, Terms, Time};

pub struct Call {
    pub request: Request,
    /// The oldest position that a read under a lease may show.
    pub oldest: usize,
    /// The oldest position that the node can have had when the request arrived.
    pub oldest_on_node: usize,
    /// The request's last operation in the log.
    pub logged: Option<Logged>,
    /// The number of states when the request got a definite answer.
    pub answered_at: Option<usize>,
    /// True if an interrupt has reached the node while the request waited for a lock.
    pub is_interrupted: bool,
    /// The time without faults for which it has waited needlessly since its last attempt.
    pub overdue_ns: u64,
}

pub struct Logged {
    pub position: usize,
    pub change: Change,
    pub verdict: Done,
}

impl Call {
    pub fn new(request: Request) -> Call {
        Call {
            request,
            oldest: 0,
            oldest_on_node: 0,
            logged: None,
            answered_at: None,
            is_interrupted: false,
            overdue_ns: 0,
        }
    }

    /// The ticket of a request that may wait for a lock.
    pub fn ticket(&self) -> Option<u64> {
        if let Request::Lock { ticket, .. } = self.request { ticket } else { None }
    }

    /// The position, the file and the requested lock, if the last attempt has met a conflict.
    pub fn conflict(&self) -> Option<(usize, Ino, Lock)> {
        match *self.logged.as_ref()? {
            Logged { position, change: Change::Lock { ino, lock }, verdict: Err(Errno::Again) } => {
                Some((position, ino, lock))
            }
            _ => None,
        }
    }

    /// Returns whether the request needs an operation in the log.
    pub fn proposes(&self) -> bool {
        operation(&self.request, Slot::ALL[0], 0, Time(0)).is_some()
    }

    pub fn has_verdict(&self) -> bool {
        self.logged.is_some() && self.conflict().is_none()
    }

    /// Checks an operation that `slot` has proposed for this request.
    pub fn check_logged(&self, slot: Slot, op: &Op, terms: Terms) -> Result<(), String> {
        if self.has_verdict() {
            return Err(format!("{op:?} is done twice"));
        }
        if self.answered_at.is_some() {
            return Err(format!("{op:?} is in the log, although it was refused"));
        }

        // The node chooses the time, the session of a lock, and the way of a content.
        let life = match op.change {
            Change::Lock { lock, .. } | Change::Unlock { lock, .. } => lock.life,
            _ => 0,
        };
        let mut expected = operation(&self.request, slot, life, op.time);
        if let Change::Write { data: Data { bytes: None, .. }, .. } = op.change
            && let Some((Op { change: Change::Write { data, .. }, .. }, _)) = &mut expected
        {
            data.bytes = None;
        }

        if expected != Some((op.clone(), terms)) {
            return Err(format!("{:?} is in the log as {op:?} with {terms:?}", self.request));
        }
        Ok(())
    }
}

/// The operation for a request to a node in its session `life`; `None` if the request changes nothing.
pub fn operation(request: &Request, slot: Slot, life: u32, time: Time) -> Option<(Op, Terms)> {
    let data = |name: Digest, bytes: Bytes| Data {
        chunk: Chunk { name, bytes: bytes.len() as u32 },
        bytes: Some(bytes),
    };
    let (change, life, size_min) = match request.clone() {
        Request::Change { change, life, .. } => (change, life, 0),
        Request::Write { ino, at, name, bytes, keep_mode, life } => {
            (Change::Write { ino, at, data: data(name, bytes), keep_mode }, life, 0)
        }
        Request::WriteAfter { ino, size_min, at, name, bytes, keep_mode, life } => {
            (Change::Write { ino, at: Some(at), data: data(name, bytes), keep_mode }, life, size_min)
        }
        Request::Lock { ino, lock, .. } => (Change::Lock { ino, lock: Lock { slot, life, ..lock } }, None, 0),
        Request::Unlock { ino, lock } => (Change::Unlock { ino, lock: Lock { slot, life, ..lock } }, None, 0),
        _ => return None,
    };
    Some((Op { time, life: life.map(|life| (slot, life)), change }, Terms { size_min }))
}
