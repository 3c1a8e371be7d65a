//! Ends sessions: those that KILL names, and those that keep memory. `crate::pressure` decides about the latter.

use super::{Client, Doing, Sessions};
use crate::api::{Output, Reply, SessionId};
use crate::locks::OWN_SESSION;
use crate::node::Replica;
use plait_base::{Mono, Seqno};
use plait_sql::{Error, Kill};
use std::time::Duration;

impl Client {
    /// True if the session waits for the log. It frees its memory by itself, and an error might be untrue.
    fn is_committing(&self) -> bool {
        matches!(self.doing, Doing::Ordering | Doing::Held | Doing::AwaitingIndex { .. })
    }
}

impl Sessions {
    fn revocable(&self) -> impl Iterator<Item = (SessionId, &Client)> {
        let all = self.clients.iter().map(|(id, client)| (*id, &**client));
        all.filter(|(id, client)| *id != OWN_SESSION && !client.is_committing())
    }

    /// The sessions that could be ended, each after the bytes that it holds. The largest comes first.
    pub fn by_memory(&self) -> Vec<(u64, SessionId)> {
        let mut sizes: Vec<_> =
            self.revocable().map(|(id, client)| (client.session.memory_bytes(), id)).collect();
        sizes.sort_unstable_by(|a, b| b.cmp(a));
        sizes
    }

    pub fn memory_bytes(&self) -> u64 {
        self.clients.values().map(|client| client.session.memory_bytes()).sum()
    }

    /// The oldest snapshot of a session that could be ended, and that session.
    pub fn oldest_reader(&self) -> Option<(Seqno, SessionId)> {
        self.revocable().filter_map(|(id, client)| Some((client.session.snapshot()?, id))).min()
    }

    /// The number by which KILL knows a session; 0 if its client does not speak MySQL's protocol.
    pub fn connection(&self, id: SessionId) -> u64 {
        let process = self.clients.get(&id).and_then(|client| client.session.process(Duration::ZERO, None));
        process.map_or(0, |process| process.id as u64)
    }

    /// The sessions that began by `time`, and read from before `seqno`.
    pub fn readers_before(&self, seqno: Seqno, time: Mono) -> Vec<SessionId> {
        let is_old =
            |client: &Client| client.began <= time && client.session.snapshot().is_some_and(|at| at < seqno);
        self.revocable().filter(|(_, client)| is_old(client)).map(|(id, _)| id).collect()
    }

    /// The oldest snapshot of a session that waits for the log.
    pub fn oldest_committing(&self) -> Option<Seqno> {
        let committing =
            self.clients.iter().filter(|(id, client)| **id == OWN_SESSION || client.is_committing());
        committing.filter_map(|(_, client)| client.session.snapshot()).min()
    }

    pub fn forget_revoked(&mut self, id: SessionId) {
        self.revoked.remove(&id);
    }
}

impl Replica {
    /// Carries out a session's KILL.
    pub(super) fn kill(&mut self, Kill { connection, is_query }: Kill) {
        if !is_query {
            return self.out.push(Output::Kill { connection });
        }

        let is_named = |id: &SessionId| self.sessions.connection(*id) == u64::from(connection);
        if let Some(id) = self.sessions.clients.keys().copied().find(is_named) {
            self.interrupt(id);
        }
    }

    /// Ends a session. Its client gets the error, now or at its next request. Returns false if it is only interrupted.
    pub(crate) fn revoke_session(&mut self, id: SessionId, error: Error) -> bool {
        let Some(client) = self.sessions.clients.get(&id) else { return false };
        let waiting = (!matches!(client.doing, Doing::Nothing)).then_some(client.ticket);
        if waiting.is_some() && client.ordered.is_some() {
            // The request may have committed something, and only the session knows what.
            self.interrupt(id);
            return false;
        }

        self.close_session(id);
        if let Some(ticket) = waiting {
            self.tell(ticket, Reply::Store(Err(error.clone())));
            self.out.push(Output::Hangup { session: id });
        }
        self.sessions.revoked.insert(id, error);
        true
    }
}
