//! The clients of a [`Model`]. They send any requests on one connection, and go on after errors.
//!
//! The invariant `cause`: a node says that it can't serve, or that an outcome is unknown, only during a fault or the
//! recovery from one.

use crate::model::{Causes, Kill, Model, RequestId};
use crate::plan::FaultKind;
use crate::world::process::brief;
use crate::world::story::Level;
use crate::world::{CALM_AFTER_NS, MS, World};
use plait_base::{Index, Outcome, Room, Slot};
use plait_replica::{Input, Reply};
use plait_sql::Error;

/// Returns the error in a reply if only a fault can justify it.
fn outage(reply: &Reply) -> Option<Error> {
    let error = match reply {
        Reply::Refused(refusal) => refusal.clone().into(),
        // The model of SQL knows more causes of a time-out.
        Reply::Store(Err(Error::TimedOut { .. })) => return None,
        Reply::Store(Err(error)) => error.clone(),
        _ => return None,
    };
    matches!(error, Error::NotPrimary { .. } | Error::TimedOut { .. } | Error::Unknown { .. })
        .then_some(error)
}

impl World {
    /// The model of a client's workload, and the client's present request.
    pub(super) fn model_of(&mut self, c: usize) -> Option<(&mut dyn Model, RequestId)> {
        let client = &self.clients[c];
        let id = client.running.as_ref()?.request_id();
        Some((self.loads[client.load].model()?, id))
    }

    /// Sends the next request of a client's connection, or closes it.
    pub(super) fn send_next(&mut self, c: usize) {
        let client = &mut self.clients[c];
        let load = client.load;
        let running = client.running.as_mut().expect("the connection is open");
        running.requests += 1;
        let id = running.request_id();

        let model = self.loads[load].model().expect("only a model's clients have connections");
        let Some(request) = model.request(id, &mut client.draws) else {
            self.leave_session(c);
            return self.end(c, Outcome::Yes, &[], None);
        };

        let think_ns = client.draws.below(self.plan.loads[load].think_us * 2000);
        if self.tells(Level::Story) {
            self.tell(format!("client {c}"), format!("{id}: {}", brief(&format!("{request:?}"))), None);
        }
        self.request(c, request, think_ns);

        let ticket = self.clients[c].running.as_ref().and_then(|running| running.waiting);
        if let Some((observer, ticket)) = self.observer.as_mut().zip(ticket) {
            observer.requests.insert(ticket, (load, id));
        }
        self.draw_kill(c);
    }

    /// Now and then lets a client kill the request of another one.
    fn draw_kill(&mut self, killer: usize) -> Option<()> {
        let client = &mut self.clients[killer];
        let (connection, kill) = self.loads[client.load].model()?.kill(&mut client.draws)?;
        let (victim, slot) = self.clients.iter().enumerate().find_map(|(c, client)| {
            let running = client.running.as_ref().filter(|it| it.at.op == connection && it.arrived)?;
            Some((c, running.at.slot))
        })?;

        match kill {
            Kill::Query => self.input(slot, Input::Interrupt { session: self.clients[victim].session?.0 }),
            Kill::Connection => {
                self.leave_session(victim);
                self.broken(victim);
            }
        }
        Some(())
    }

    pub(super) fn connection_replied(&mut self, c: usize, reply: &Reply) {
        let running = self.clients[c].running.as_mut().expect("the connection is open");
        running.waiting = None;
        let connected_ns = running.begun_ns;
        let waited_ns = self.now_ns.saturating_sub(running.asked_ns);
        let causes = self.causes_since(connected_ns);

        let (model, id) = self.model_of(c).expect("only a model's clients have connections");
        let found = model.answered(id, reply, causes);
        let shown = model.shown();
        let is_elsewhere =
            model.needs_primary() && self.look_at(id.slot).is_some_and(|it| !it.status.cache.primary);
        if self.tells(Level::Story) {
            self.tell(format!("client {c}"), format!("{id} gets {}", brief(&format!("{reply:?}"))), None);
        }

        let workload = &self.plan.loads[self.clients[c].load].kind;
        if let Err(why) = found.and_then(|()| self.check_shown(shown)) {
            return self.judge.broken("model", format!("{workload}, {id}: {why}"));
        }
        if let Some(error) = outage(reply).filter(|_| !causes.fault && !is_elsewhere) {
            return self
                .judge
                .broken("cause", format!("{workload}, {id}: no fault explains this error: {error}"));
        }
        if let Reply::Store(Err(error @ Error::NotPrimary { .. })) = reply
            && waited_ns < self.limits.lease_timeout.as_nanos() as u64 / 2
            && self.expects_lease(id.slot, waited_ns)
        {
            return self
                .judge
                .broken("cause", format!("{workload}, {id}: it has not waited for a lease: {error}"));
        }
        self.send_next(c);
    }

    /// Checks that no node could now answer a read with an older state than a client has seen.
    fn check_shown(&self, shown: Option<(Room, Index)>) -> Result<(), String> {
        let Some((room, shown)) = shown else { return Ok(()) };
        for (slot, host) in Slot::ALL.into_iter().zip(&self.hosts) {
            let machine = host.machine.as_ref().filter(|_| !self.plan.index_reads.contains(&slot.get()));
            let readable = machine.and_then(|it| it.readable_index(host.clock.now(self.now_ns), room));
            if let Some(index) = readable.filter(|index| *index < shown) {
                return Err(format!(
                    "an answer has shown entry {shown}, but {slot} may still serve reads at entry {index}"
                ));
            }
        }
        Ok(())
    }

    /// Returns whether a node reads under leases, and has had no reason to give up waiting for one in the last `waited_ns`.
    fn expects_lease(&self, slot: Slot, waited_ns: u64) -> bool {
        let host = &self.hosts[slot.at()];
        let is_in_touch = host.cut_off_ns + waited_ns < self.now_ns;
        let has_started =
            self.look_at(slot).is_some_and(|look| look.status.leader.is_some() || host.caught_up);
        is_in_touch
            && has_started
            && !host.destroyed
            && host.bad_entry.is_none()
            && !self.plan.index_reads.contains(&slot.get())
    }

    /// A node that is paused as a disk gets space again still has the old report when it resumes.
    fn is_paused_since(&self, until_ms: u64, since_ns: u64) -> bool {
        let mut pauses = self.plan.faults.iter().filter(|it| matches!(it.kind, FaultKind::Pause { .. }));
        pauses.any(|pause| {
            pause.at_ms * MS <= until_ms * MS + CALM_AFTER_NS
                && since_ns <= pause.until_ms * MS + CALM_AFTER_NS
        })
    }

    fn causes_since(&self, since_ns: u64) -> Causes {
        let mut causes = Causes { fault: self.recovered_ns + CALM_AFTER_NS > since_ns, ..Causes::default() };
        for fault in &self.plan.faults {
            let is_remembered = matches!(fault.kind, FaultKind::SmallDisk { .. })
                && self.is_paused_since(fault.until_ms, since_ns);
            let is_over = fault.until_ms * MS + CALM_AFTER_NS < since_ns && !is_remembered;
            if fault.at_ms * MS > self.now_ns || is_over {
                continue;
            }

            causes.fault = true;
            causes.low_memory |= matches!(fault.kind, FaultKind::LowMemory { .. });
            causes.low_disk |= matches!(
                fault.kind,
                FaultKind::SmallDisk { .. }
                    | FaultKind::Full { .. }
                    | FaultKind::KvError { .. }
                    | FaultKind::PackSyncError { .. }
            );
        }
        causes
    }
}
