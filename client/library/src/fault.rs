//! The faults that a test can make on its [`TestCluster`](crate::TestCluster), as typed values.

use std::time::Duration;

/// A node, by its name or by the role that it has when the fault is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Node {
    N1,
    N2,
    N3,
    /// It also has the cache's primary.
    Leader,
    Follower,
}

impl Node {
    fn word(self) -> &'static str {
        match self {
            Node::N1 => "n1",
            Node::N2 => "n2",
            Node::N3 => "n3",
            Node::Leader => "leader",
            Node::Follower => "follower",
        }
    }
}

/// Each fault is the command of `plait` with the same name. The faults of the network hit all links of their node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fault<'a> {
    Kill(Node),
    /// A graceful shutdown.
    Stop(Node),
    Pause(Node),
    PowerOff(Node),
    PowerOffAll,
    /// A network partition.
    Cut(Node),
    /// Each message arrives so much later.
    Slow(Node, Duration),
    Drop {
        node: Node,
        percent: u8,
    },
    Throttle {
        node: Node,
        bytes_per_s: u64,
    },
    /// The wall clock is shifted.
    Clock {
        node: Node,
        by_ms: i64,
    },
    FullDisk(Node),
    /// Each sync takes so much longer.
    SlowDisk(Node, Duration),
    /// The next statement at the proxy that has these words, as in `"COMMIT"`, fails in this way.
    AimAtSql(Failure, &'a str),
    /// The same for a command of the cache.
    AimAtCache(Failure, &'a str),
}

/// The ways in which `plait aim` lets one request fail. `plait help aim` describes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Failure {
    RequestLost,
    AnswerLost,
    PipelineLost,
    AnswerLate,
    AmbiguousCommit,
    AmbiguousRollback,
    Conflict,
    Refused,
    ReadOnly,
    LockTimeout,
    Kill,
    KillBeforeReply,
    /// The request waits until [`TestCluster::release`](crate::TestCluster::release).
    Hold,
}

impl Failure {
    fn word(self) -> &'static str {
        match self {
            Failure::RequestLost => "request-lost",
            Failure::AnswerLost => "answer-lost",
            Failure::PipelineLost => "pipeline-lost",
            Failure::AnswerLate => "answer-late",
            Failure::AmbiguousCommit => "ambiguous-commit",
            Failure::AmbiguousRollback => "ambiguous-rollback",
            Failure::Conflict => "conflict",
            Failure::Refused => "refused",
            Failure::ReadOnly => "read-only",
            Failure::LockTimeout => "lock-timeout",
            Failure::Kill => "kill",
            Failure::KillBeforeReply => "kill-before-reply",
            Failure::Hold => "hold",
        }
    }
}

impl Fault<'_> {
    /// The arguments of `plait` that make this fault.
    pub(crate) fn arguments(self) -> Vec<String> {
        let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
        let span = |span: Duration| format!("{}ms", span.as_millis());

        match self {
            Fault::Kill(node) => words(&["kill", node.word()]),
            Fault::Stop(node) => words(&["stop", node.word()]),
            Fault::Pause(node) => words(&["pause", node.word()]),
            Fault::PowerOff(node) => words(&["power-off", node.word()]),
            Fault::PowerOffAll => words(&["power-off", "all"]),
            Fault::Cut(node) => words(&["cut", node.word()]),
            Fault::Slow(node, delay) => words(&["slow", node.word(), "--delay", &span(delay)]),
            Fault::Drop { node, percent } => words(&["drop", node.word(), "--loss", &format!("{percent}%")]),
            Fault::Throttle { node, bytes_per_s } => {
                words(&["throttle", node.word(), "--rate", &format!("{bytes_per_s}B")])
            }
            Fault::Clock { node, by_ms } => words(&["clock", node.word(), &format!("{by_ms:+}ms")]),
            Fault::FullDisk(node) => words(&["full-disk", node.word()]),
            Fault::SlowDisk(node, delay) => words(&["slow-disk", node.word(), "--delay", &span(delay)]),
            Fault::AimAtSql(failure, text) => words(&["aim", failure.word(), "--", text]),
            Fault::AimAtCache(failure, text) => words(&["aim", "--cache", failure.word(), "--", text]),
        }
    }
}
