//! A slice of a SQL session that may take long, as work that the machine lends to its host.
//!
//! Parsing, binding, planning and the functions of one row can't pause. So such a slice takes the store with it, and runs
//! outside the machine. Meanwhile the machine only runs consensus, so that the node neither causes an election nor loses
//! its lease. It keeps all other inputs and effects, in their order, until the step is back.
//! Invariant: to everything but consensus, the loan looks like one long flush.

use crate::api::{Input, SessionId};
use crate::mail::Frame;
use crate::node::Replica;
use crate::sessions::{Client, Ran, Sessions};
use plait_base::Outlined;
use plait_base::{BootEpoch, ClusterId, Now, Seqno};
use plait_consensus::{Effect, Seen, Verdicts};
use plait_sql::{Context, Local};
use plait_store::{Store, Verdict};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// One slice of a session, with everything that it reads.
pub struct SqlStep {
    id: SessionId,
    client: Box<Client>,
    sessions: Sessions,
    store: Store,
    local: Local,
    verdicts: Verdicts,
    facts: Facts,
    budget: u32,
    /// True if a transaction was open before the slice.
    had: bool,
    /// True if the session is closed, and only has to be freed.
    is_closed: bool,
    ran: Option<Ran>,
}

/// The parts of a [`Context`], as they were when the step was lent.
struct Facts {
    now: Now,
    may_read: Result<(), String>,
    may_go_on: Result<(), String>,
    lease_wait: std::time::Duration,
    status: Vec<(String, String)>,
    galera: bool,
    snapshot_isolation: bool,
    epoch: BootEpoch,
    cluster: ClusterId,
    applied: Seqno,
}

/// What waits for the end of a loan.
#[derive(Default)]
pub(crate) struct Deferred {
    inputs: Vec<Input>,
    effects: Vec<Effect>,
}

/// Looks up whether a proposal was applied; see [`Context::verdict`].
pub(crate) fn verdict(verdicts: &Verdicts, id: plait_base::ProposalId) -> Option<bool> {
    if plait_store::zoo::on(plait_store::zoo::Bug::VerdictForgotten) {
        return None;
    }
    let Seen::Before(bytes) = verdicts.seen(id) else { return None };
    Verdict::decode(&bytes).ok().map(|verdict| matches!(verdict, Verdict::Done { .. }))
}

impl SqlStep {
    /// Runs the slice. A panic ends only its session.
    pub fn run(&mut self) {
        let SqlStep { id, client, sessions, store, local, verdicts, facts, budget, .. } = self;
        if self.is_closed {
            client.session = plait_sql::Session::on(local);
            return local.queues.release(id.0);
        }
        let ctx = Context {
            now: facts.now,
            may_read: facts.may_read.clone(),
            may_go_on: facts.may_go_on.clone(),
            lease_wait: facts.lease_wait,
            may_block: true,
            status: &|| facts.status.clone(),
            others: &|| sessions.others(facts.now),
            connection: id.0,
            galera: facts.galera,
            snapshot_isolation: facts.snapshot_isolation,
            epoch: facts.epoch,
            cluster: facts.cluster,
            applied: facts.applied,
            verdict: &|id| verdict(verdicts, id),
        };
        self.ran = Some(catch_unwind(AssertUnwindSafe(|| client.session.run(store, local, &ctx, budget))));
    }
}

impl Replica {
    /// From now on, long slices of SQL sessions are taken with [`take_sql_step`](Self::take_sql_step).
    pub fn lend_sql_steps(&mut self) {
        self.sessions.lends = true;
    }

    /// True from `take_sql_step` to `end_sql_step`. The caller may then only use `take`, `flush` and `deadline`.
    pub fn is_sql_lent(&self) -> bool {
        self.deferred.is_some()
    }

    /// Lends the next long slice, if a session has one. Call it after a flush.
    pub fn take_sql_step(&mut self, now: Now) -> Option<Outlined<Box<SqlStep>>> {
        if self.is_sql_lent() || self.stopped {
            return None;
        }
        let is_closed = !self.sessions.closed.is_empty();
        let (id, client) = self.sessions.closed.pop().or_else(|| self.sessions.take_long())?;
        // A tick may transfer the lead, so all acknowledged writes of the cache must be in the log.
        self.end_cache_wave(now);
        let facts = self.with_context(now, id, client.caught_up, |_, _, ctx| {
            let Context { now, lease_wait, galera, snapshot_isolation, epoch, cluster, applied, .. } = *ctx;
            let (may_read, may_go_on, status) = (ctx.may_read.clone(), ctx.may_go_on.clone(), (ctx.status)());
            Facts {
                now,
                may_read,
                may_go_on,
                lease_wait,
                status,
                galera,
                snapshot_isolation,
                epoch,
                cluster,
                applied,
            }
        });
        let sessions = std::mem::replace(&mut self.sessions, Sessions::new(0));
        let (queue, empty) =
            (&mut self.rooms.store, Store::new(Default::default(), 0, plait_sql::compile_check));
        let (store, verdicts) =
            (std::mem::replace(&mut queue.state, empty), std::mem::take(&mut queue.verdicts));
        let local = std::mem::replace(&mut self.local, Local::new(self.config.slot));
        self.deferred = Some(Deferred::default());
        let (budget, had) = (self.config.limits.step_work_max, client.session.in_transaction());
        Some(Outlined::new(Box::new(SqlStep {
            id,
            client,
            sessions,
            store,
            local,
            verdicts,
            facts,
            budget,
            had,
            is_closed,
            ran: None,
        })))
    }

    /// Takes back a step that has run, and catches up.
    pub fn end_sql_step(&mut self, now: Now, step: Outlined<Box<SqlStep>>) {
        let SqlStep { id, client, sessions, store, local, verdicts, had, ran, .. } = *step.into_inner();
        (self.rooms.store.state, self.rooms.store.verdicts, self.local) = (store, verdicts, local);
        self.sessions = sessions;
        let Deferred { inputs, effects } = self.deferred.take().expect("a step was lent");
        match ran {
            Some(ran) => self.ran(now, id, client, had, ran),
            None => self.close_session(id),
        }
        // Consensus has moved on, so the rooms must know all its effects before any input makes them ask it.
        effects.into_iter().for_each(|effect| self.hear(now, effect));
        inputs.into_iter().for_each(|input| self.take(now, input));
    }

    /// Takes an input during a loan.
    pub(crate) fn take_lent(&mut self, now: Now, input: Input) {
        match input {
            Input::Tick if now.mono < self.consensus.deadline() => {}
            Input::Tick => self.consensus.tick(now),
            Input::Recv { from, ref bytes, .. } if self.refused_entry.is_none() => {
                match Frame::decode_as(self.config.versions, from, bytes) {
                    Ok(Frame::Consensus(envelope)) => {
                        self.heard.from(from, now);
                        self.consensus.receive(now, from, envelope);
                    }
                    _ => self.deferred().inputs.push(input),
                }
            }
            Input::Down { peer } => self.consensus.peer_down(peer),
            Input::Dead { peer, epoch } => self.proved_dead(now, peer, epoch),
            Input::Persisted { token } => self.consensus.persisted(now, token),
            Input::ReadDone { token, found } => self.consensus.read_done(token, found),
            other => self.deferred().inputs.push(other),
        }
    }

    /// Flushes during a loan.
    pub(crate) fn flush_lent(&mut self, now: Now) {
        let mut effects = Vec::new();
        self.consensus.flush(now, &mut effects);
        self.consensus.frames(&mut effects);
        for effect in effects {
            match effect {
                Effect::Send { .. } | Effect::Persist(_) | Effect::Read(_) | Effect::Event(_) => {
                    self.hear(now, effect)
                }
                other => self.deferred().effects.push(other),
            }
        }
    }

    fn deferred(&mut self) -> &mut Deferred {
        self.deferred.as_mut().expect("a step is lent")
    }
}
