//! A client of a whole cluster: it runs transactions on a node that serves, each with a deadline.
//!
//! After a retryable refusal, the transaction is retried until the deadline. If the node itself was the
//! cause, the retry goes to another node. A transaction with an unknown outcome is never retried, because it
//! could be applied twice.

use crate::error::Error;
use crate::link::{self, Done, Failure, Link, Seat};
use crate::resp::Answer;
use crate::script::{Isolation, Script};
use plait_proto::client::v1::{self as wire, request::Kind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Bounds on the attempts of one transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    /// Time for all attempts together. Default 10 s.
    pub deadline: Duration,
    /// Number of attempts. Default 64.
    pub attempts_max: u32,
    /// Pause before the second attempt. It doubles with each further attempt, up to `backoff_max`. The real pause
    /// is random, between 50% and 100% of that value. Default 1 ms.
    pub backoff: Duration,
    /// Longest pause. Default 100 ms.
    pub backoff_max: Duration,
}

impl Default for Policy {
    fn default() -> Policy {
        Policy {
            deadline: Duration::from_secs(10),
            attempts_max: 64,
            backoff: Duration::from_millis(1),
            backoff_max: Duration::from_millis(100),
        }
    }
}

impl Policy {
    /// One attempt, no retry.
    pub fn once(deadline: Duration) -> Policy {
        Policy { deadline, attempts_max: 1, ..Policy::default() }
    }

    fn pause(&self, attempt: u32, draw: u64) -> Duration {
        let whole = self.backoff.saturating_mul(1 << attempt.saturating_sub(1).min(16)).min(self.backoff_max);
        let half = whole / 2;
        half + Duration::from_nanos(draw % (half.as_nanos() as u64).max(1))
    }
}

/// A client of one cluster. Clones are cheap and share its connections.
#[derive(Debug, Clone)]
pub struct Client {
    links: Arc<[Arc<Link>]>,
    policy: Policy,
    /// Index of the node that gets the next request.
    first: Arc<AtomicUsize>,
    draws: Arc<AtomicU64>,
}

impl Client {
    /// Creates a client for the nodes at these gRPC addresses. On the first request, the client connects and logs
    /// in as the given SQL user.
    pub fn new(nodes: &[SocketAddr], user: &str, password: &str) -> Client {
        assert!(!nodes.is_empty(), "a client needs at least one node");
        let links = nodes.iter().map(|address| Arc::new(Link::new(*address, user, password))).collect();
        Client { links, policy: Policy::default(), first: Arc::default(), draws: Arc::default() }
    }

    /// Returns a client with the same connections and another retry policy.
    #[must_use]
    pub fn with(&self, policy: Policy) -> Client {
        Client { policy, ..self.clone() }
    }

    /// Returns a client that shares these connections and tries the node at index `node` first.
    #[must_use]
    pub fn preferring(&self, node: usize) -> Client {
        Client { first: Arc::new(AtomicUsize::new(node % self.links.len())), ..self.clone() }
    }

    /// Runs a whole transaction. If an attempt is refused or reaches no node, retries according to the policy.
    pub async fn transact(&self, script: &Script) -> Result<Done, Error> {
        self.repeat(|link, deadline| once(link, script, deadline)).await
    }

    /// Runs commands of Redis on the cache's primary, and returns their answers. The nodes are tried until one of them
    /// is the primary.
    pub async fn cache(&self, commands: &[&[&[u8]]]) -> Result<Vec<Answer>, Error> {
        self.repeat(|link, deadline| link.cache(commands, deadline)).await
    }

    async fn repeat<'a, T, F: Future<Output = Result<T, Error>>>(
        &'a self,
        once: impl Fn(&'a Link, Instant) -> F,
    ) -> Result<T, Error> {
        let deadline = Instant::now() + self.policy.deadline;
        let mut attempt = 0;
        loop {
            attempt += 1;
            let at = self.first.load(Ordering::Relaxed) % self.links.len();
            let error = match once(&self.links[at], deadline).await {
                Ok(done) => return Ok(done),
                Err(error) => error,
            };
            if error.elsewhere() {
                let next = (at + 1) % self.links.len();
                let _ = self.first.compare_exchange(at, next, Ordering::Relaxed, Ordering::Relaxed);
            }
            if !error.retry() || attempt >= self.policy.attempts_max {
                return Err(error);
            }
            let draw = mix(self.draws.fetch_add(1, Ordering::Relaxed) ^ u64::from(std::process::id()) << 32);
            let pause = self.policy.pause(attempt, draw);
            if Instant::now() + pause >= deadline {
                return Err(error);
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Opens a session for SQL text and for transactions that span several calls. The session uses the client's
    /// currently preferred node.
    pub async fn session(&self) -> Result<Session, Error> {
        let deadline = Instant::now() + self.policy.deadline;
        let link = self.links[self.first.load(Ordering::Relaxed) % self.links.len()].clone();
        let seat = link.own_seat(deadline).await?;
        Ok(Session { link, seat, deadline: self.policy.deadline })
    }
}

/// Turns a counter into a number that looks random (the last step of SplitMix64).
fn mix(mut z: u64) -> u64 {
    z = z.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

async fn once(link: &Link, script: &Script, deadline: Instant) -> Result<Done, Error> {
    let unreachable = |why| Error::Unreachable { why };
    let seat = link.seat(deadline).await?;
    match link.ask(&seat, Kind::Script(script.wire()), deadline).await {
        Ok(reply) => {
            let result = link::settle(reply);
            // After an unknown outcome the node closes the session.
            if !matches!(result, Err(Error::Unknown { .. })) {
                seat.leave();
            }
            result
        }
        Err(Failure::NotSent(why)) => Err(unreachable(why)),
        Err(Failure::NotAnswered(why)) if script.writes() => Err(Error::Unknown { why }),
        Err(Failure::NotAnswered(why)) => Err(unreachable(why)),
    }
}

/// One session on one node. A transaction that is open when the session is dropped is rolled back.
#[derive(Debug)]
pub struct Session {
    link: Arc<Link>,
    seat: Seat,
    deadline: Duration,
}

impl Session {
    /// Address of the session's node.
    pub fn address(&self) -> SocketAddr {
        self.link.address()
    }

    /// True if the connection has closed, which also ends the session and its open transaction.
    pub fn gone(&self) -> bool {
        self.seat.gone()
    }

    pub async fn begin(&mut self, isolation: Isolation) -> Result<Done, Error> {
        let isolation = wire::Isolation::from(isolation).into();
        self.ask(Kind::Begin(wire::Begin { isolation }), false).await
    }

    /// Runs the script in the open transaction. If no transaction is open, the script runs as its own
    /// transaction.
    pub async fn run(&mut self, script: &Script) -> Result<Done, Error> {
        self.ask(Kind::Run(wire::Run { steps: script.steps.clone() }), script.writes()).await
    }

    pub async fn commit(&mut self) -> Result<Done, Error> {
        self.ask(Kind::Commit(wire::Commit {}), true).await
    }

    pub async fn rollback(&mut self) -> Result<Done, Error> {
        self.ask(Kind::Rollback(wire::Rollback {}), false).await
    }

    /// Runs SQL text. Every statement is treated as a possible write, so the outcome is unknown if no answer
    /// arrives.
    pub async fn sql(&mut self, text: &str) -> Result<Done, Error> {
        self.ask(Kind::Sql(text.to_owned()), true).await
    }

    /// Begins again with the settings that a MySQL client gets: the configured database, collation, time zone, SQL mode and
    /// isolation level. An open transaction is rolled back.
    pub async fn attach(&mut self) -> Result<(), Error> {
        self.ask(Kind::Attach(wire::Attach {}), false).await.map(drop)
    }

    /// Runs statements that are separated by semicolons, until one fails. Those before it keep their effect.
    pub async fn statements(&mut self, text: &str) -> Result<Done, Error> {
        self.ask(Kind::Statements(text.to_owned()), true).await
    }

    async fn ask(&mut self, kind: Kind, writes: bool) -> Result<Done, Error> {
        let reply = self.reply(kind, writes).await?;
        if reply.wants_file.is_some() {
            let message = "Loading local data is disabled; this client sends no files".to_owned();
            return Err(Error::Refused { code: 3948, sqlstate: "42000".to_owned(), message, retry: false });
        }
        link::settle(reply)
    }

    pub(crate) async fn reply(&mut self, kind: Kind, writes: bool) -> Result<wire::Reply, Error> {
        let deadline = Instant::now() + self.deadline;
        match self.link.ask(&self.seat, kind, deadline).await {
            Ok(reply) => Ok(reply),
            Err(Failure::NotAnswered(why)) if writes => Err(Error::Unknown { why }),
            Err(Failure::NotSent(why) | Failure::NotAnswered(why)) => Err(Error::Unreachable { why }),
        }
    }
}

#[cfg(test)]
mod tests;
