//! The troubles that real servers report by themselves. Nobody has made them as a fault, and clients notice them all the same.

use crate::event::Event;
use crate::incident::{Incident, Kind};
use crate::real;

/// A trouble that begins up to this long after a fault has ended still counts as its effect, in microseconds.
const EFFECT_US: u64 = 15_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    None,
    Inconsistent,
    FlowControl,
    NonPrimary,
    /// A server outside the Primary component has been told to be one by itself.
    Bootstrapped,
    PrimaryMissed,
    FailoverAsked,
    LongScript,
    OutOfMemory,
    SilentBrick,
    /// A change of a definition waits for a session's lock, and Galera commits nothing meanwhile.
    BlockedDefinition,
    /// The replicas of Redis overflow their output buffers in each full sync.
    ReplicaOverflow,
}

/// Each trouble with its word, and with the clause that follows its server's name.
const TROUBLES: [(Trouble, &str, &str); 12] = [
    (Trouble::None, "none", ""),
    (Trouble::Inconsistent, "inconsistent", "became Inconsistent"),
    (Trouble::FlowControl, "flow-control", "was held by flow control"),
    (Trouble::NonPrimary, "non-primary", "left the Primary component"),
    (Trouble::Bootstrapped, "bootstrap", "was made a Primary component by itself"),
    (Trouble::PrimaryMissed, "primary-missed", "missed the primary"),
    (Trouble::FailoverAsked, "failover", "was asked for a failover"),
    (Trouble::LongScript, "long-script", "was busy with a long script"),
    (Trouble::OutOfMemory, "out-of-memory", "reached maxmemory"),
    (Trouble::SilentBrick, "silent-brick", "waited for a silent brick"),
    (
        Trouble::BlockedDefinition,
        "blocked-definition",
        "held all writes behind a change of a definition that waited for locked tables",
    ),
    (
        Trouble::ReplicaOverflow,
        "replica-overflow",
        "kept dropping its replicas at its client-output-buffer-limit",
    ),
];

impl Trouble {
    /// Its name in events and histories.
    pub fn word(self) -> &'static str {
        TROUBLES.iter().find(|(it, ..)| *it == self).expect("each is in the table").1
    }

    /// The trouble that an event of a server names, and its clause. `None` if it names none.
    pub(crate) fn of(event: &Event) -> Option<(Trouble, &'static str)> {
        let named =
            TROUBLES.iter().find(|(_, word, _)| event.name == real::EVENT && *word == event.fact("trouble"));
        named.map(|(trouble, _, clause)| (*trouble, *clause))
    }

    /// True if this is how a server notices a fault. It is then a part of that fault's story.
    pub(crate) fn is_effect(self) -> bool {
        matches!(self, Trouble::NonPrimary | Trouble::PrimaryMissed | Trouble::SilentBrick)
    }
}

/// The time at which the server reports something else, or ends.
fn end_of(begin: &Event, unit: &str, later: &[Event]) -> Option<u64> {
    let ends = |event: &&Event| match event.name.as_str() {
        "cluster_down" => true,
        "killed" | "stopped" | "unit_crashed" => event.who == begin.who || event.who == unit,
        _ => {
            let is_same_server = event.who == begin.who && event.fact("server") == begin.fact("server");
            is_same_server && Trouble::of(event).is_some_and(|now| Some(now) != Trouble::of(begin))
        }
    };
    later.iter().find(ends).map(|event| event.wall_us)
}

/// Adds an incident for each trouble that is not part of one in `all`.
pub(crate) fn add(all: &mut Vec<Incident>, events: &[Event]) {
    // Servers pass through troubles while the cluster starts and ends.
    let first_switch = events.iter().find(|event| matches!(&*event.name, "cluster_up" | "cluster_down"));
    let mut is_up = first_switch.is_none_or(|event| event.name == "cluster_down");

    for (at, event) in events.iter().enumerate() {
        match event.name.as_str() {
            "cluster_up" => is_up = true,
            "cluster_down" => is_up = false,
            _ => {}
        }
        let Some((trouble, clause)) = Trouble::of(event).filter(|(it, _)| is_up && *it != Trouble::None)
        else {
            continue;
        };

        let now = event.wall_us;
        let explains = |other: &Incident| {
            if trouble.is_effect() {
                other.from_us <= now && other.to_us.is_none_or(|end| now < end + EFFECT_US)
            } else {
                let is_cause =
                    trouble == Trouble::FlowControl && other.word == Trouble::BlockedDefinition.word();
                (other.word == trouble.word() || is_cause) && other.stands_at(now)
            }
        };
        if all.iter().any(explains) {
            continue;
        }

        let server = event.fact("server");
        let on = real::unit_of(&event.who, server);
        all.push(Incident {
            kind: Kind::Server,
            say: format!("{}'s {server} {clause}", event.who),
            word: trouble.word().to_owned(),
            nodes: vec![on.clone()],
            from_us: now,
            to_us: end_of(event, &on, &events[at..]),
            on,
        });
    }
}
