//! The clients of a [`Model`]. They send any requests on one connection, and go on after errors.
//!
//! The invariant `cause`: a node says that it can't serve, says that an outcome is unknown, or closes a connection, only
//! with an excuse. It reports a time-out only after that time.

use crate::model::{Causes, Kill, Model, RequestId};
use crate::world::process::brief;
use crate::world::story::Level;
use crate::world::{MS, World};
use plait_base::{Index, Outcome, Room, Slot};
use plait_replica::{Input, Reply};
use plait_sql::Error;

fn error_of(reply: &Reply) -> Option<Error> {
    match reply {
        Reply::Refused(refusal) => Some(refusal.clone().into()),
        Reply::Store(Err(Error::After { error, .. })) => Some((**error).clone()),
        Reply::Store(Err(error)) => Some(error.clone()),
        _ => None,
    }
}

/// Returns whether a node may close the connection after this reply.
fn ends_session(reply: &Reply) -> bool {
    let is_fatal = |error| {
        matches!(error, Error::Unknown { .. } | Error::LockLost { .. } | Error::Sql { code: 1041, .. })
    };
    matches!(reply, Reply::Refused(_)) || error_of(reply).is_some_and(is_fatal)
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

    /// The excuses for a client's present request; `None` if it has no model.
    fn causes_of(&mut self, c: usize) -> Option<Causes> {
        let (model, id) = self.model_of(c)?;
        let needs_peers = model.needs_peers(id);
        let needs_space = model.needs_space(id);

        let running = self.clients[c].running.as_ref()?;
        let mut causes = self.causes(id.slot, running.answered_ns, running.asked_ns);
        causes.peer_fault &= needs_peers;
        causes.disk_error &= needs_peers;
        causes.low_disk &= needs_space;
        Some(causes)
    }

    pub(super) fn check_hangup(&mut self, c: usize) {
        let has_no_excuse = self.causes_of(c).is_some_and(|causes| !causes.outage);
        if let Some(running) =
            self.clients[c].running.as_ref().filter(|it| has_no_excuse && !it.expects_hangup)
        {
            let id = running.request_id();
            self.judge.broken("cause", format!("{id}: nothing explains that the node closes the connection"));
        }
    }

    pub(super) fn connection_replied(&mut self, c: usize, reply: &Reply) {
        let causes = self.causes_of(c).expect("only a model's clients have connections");
        self.counts.answers += 1;
        self.counts.answers_excused += u64::from(causes.has_excuse());

        let running = self.clients[c].running.as_mut().expect("the connection is open");
        running.waiting = None;
        running.answered_ns = self.now_ns;
        running.expects_hangup = ends_session(reply);
        let settled_proposals = running.settled_proposals;

        let (model, id) = self.model_of(c).expect("only a model's clients have connections");
        let found = model.answered(id, reply, causes);
        let shown = model.shown();
        let needs_primary = model.needs_primary();
        for count in model.take_copy_counts() {
            self.check_copy_count(id.slot, count);
        }
        if self.tells(Level::Story) {
            self.tell(format!("client {c}"), format!("{id} gets {}", brief(&format!("{reply:?}"))), None);
        }

        let workload = &self.plan.loads[self.clients[c].load].kind;
        if let Err(why) = found.and_then(|()| self.check_shown(shown)) {
            return self.judge.broken("model", format!("{workload}, {id}: {why}"));
        }
        let has_cause = self.check_cause(id.slot, reply, causes, needs_primary);
        if let Err(why) = has_cause.and_then(|()| self.check_busy(id.slot, reply, settled_proposals)) {
            return self.judge.broken("cause", format!("{workload}, {id}: {why}"));
        }
        self.send_next(c);
    }

    fn check_cause(
        &self,
        slot: Slot,
        reply: &Reply,
        causes: Causes,
        needs_primary: bool,
    ) -> Result<(), String> {
        let Some(error) = error_of(reply) else { return Ok(()) };
        let is_of_sql = matches!(reply, Reply::Store(_));
        let is_elsewhere = needs_primary && self.look_at(slot).is_some_and(|it| !it.status.cache.primary);

        let waited_ns = self.now_ns.saturating_sub(causes.asked_ns);
        let host = &self.hosts[slot.at()];
        let may_give_up = needs_primary || host.is_absent() || host.cut_off_ns >= causes.asked_ns;
        let timeout_ms = self.plan.limits.commit_timeout_ms.min(self.plan.limits.stable_timeout_ms);

        let why = match error {
            Error::TimedOut { waited_ms, .. } if !causes.has_waited(waited_ms) && !may_give_up => {
                "this time-out comes too early"
            }
            // The models of SQL know more causes of a time-out.
            Error::TimedOut { .. } if is_of_sql => return Ok(()),
            Error::NotPrimary { .. } if is_elsewhere => return Ok(()),
            // The cache closes a connection if it has no memory for the answers.
            Error::Unknown { .. } if needs_primary && causes.low_memory => return Ok(()),
            Error::NotPrimary { .. } | Error::TimedOut { .. } | Error::Unknown { .. } if !causes.outage => {
                "no fault explains this error"
            }
            Error::Unknown { .. } if !causes.has_waited(timeout_ms) && !may_give_up => {
                "it has not waited for the outcome"
            }
            Error::NotPrimary { .. }
                if is_of_sql
                    && waited_ns < self.limits.lease_timeout.as_nanos() as u64 / 2
                    && self.expects_lease(slot, waited_ns) =>
            {
                "it has not waited for a lease"
            }
            _ => return Ok(()),
        };
        Err(format!("{why}: {error}"))
    }

    /// Checks that a node which is busy can have had so many open proposals since the request arrived.
    fn check_busy(&self, slot: Slot, reply: &Reply, settled_before: u64) -> Result<(), String> {
        let Some(Error::Busy { what: "proposals_max", max }) = error_of(reply) else { return Ok(()) };
        let host = &self.hosts[slot.at()];
        let Some(machine) = &host.machine else { return Ok(()) };

        // A snapshot has no verdicts, so the proposals in it stay open until their time-out.
        let timeout_ns = self.plan.limits.commit_timeout_ms * MS;
        if host.snapshot_ns.is_some_and(|at| self.now_ns < at + timeout_ns) {
            return Ok(());
        }

        let open = machine.proposed() - settled_before;
        if open < max {
            return Err(format!("it is refused for {max} open proposals, but the node had at most {open}"));
        }
        Ok(())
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
}
