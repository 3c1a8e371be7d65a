//! Finds the outages of nodes in their own events. Nobody records the faults of machines, so they must be inferred.
//!
//! A node is out from the end of one process to the start of the next, and while both others have lost it.
//! The events of three machines are compared by time, so their clocks must agree.

use plait_story::{Event, Incident, Kind};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
/// A connection to a silent peer is closed up to this much later than the peer is missed, in microseconds.
const CLOSED_LATE_US: u64 = 4_000_000;

fn is_about(event: &Event, name: &str, peer: &str) -> bool {
    event.name == name && event.fact("peer") == peer
}

/// The event in which `witness` has lost `peer`, unless it has reached it since.
fn loss<'a>(events: &'a [Event], witness: &str, peer: &str) -> Option<&'a Event> {
    let newest =
        events.iter().rfind(|e| e.who == witness && e.name.starts_with("peer_") && e.fact("peer") == peer);
    newest.filter(|event| event.name == "peer_down")
}

/// The time of the first sign of a loss that was reported at `lost_us`.
fn first_sign(events: &[Event], lost_us: u64) -> u64 {
    let before = events[..events.partition_point(|e| e.wall_us < lost_us)].iter().rev();
    let near = before.take_while(|e| {
        e.wall_us + CLOSED_LATE_US > lost_us && !matches!(&*e.name, "peer_up" | "vouched" | "stopping")
    });
    near.filter(|e| e.name == "lease_lost").last().map_or(lost_us, |e| e.wall_us)
}

fn outage(node: &str, kind: Kind, what: &str, from_us: u64, to_us: Option<u64>) -> Incident {
    let (word, on) = ("outage".to_owned(), node.to_owned());
    Incident { kind, word, on, say: format!("{node} {what}"), nodes: vec![node.to_owned()], from_us, to_us }
}

/// The end of one process. `life` has all events from its start to the next start, which was at `next_us`.
fn end(node: &str, life: &[Event], next_us: Option<u64>) -> Option<Incident> {
    if let Some(stop) = life.iter().find(|e| e.who == node && e.name == "stopping") {
        return Some(outage(node, Kind::Down, "was stopped gracefully", stop.wall_us, next_us));
    }
    let last = life.iter().rposition(|event| event.who == node);
    let after = &life[last.map_or(0, |at| at + 1)..];
    // If the node has lost the witness too, it has outlived their connection.
    let witnesses = NODES.into_iter().filter(|witness| loss(life, node, witness).is_none());
    let lost = witnesses.filter_map(|witness| Some(loss(after, witness, node)?.wall_us)).min();
    let lost = lost.map(|us| first_sign(after, us));
    Some(match next_us {
        None => outage(node, Kind::CutOff, "fell silent", lost?, None),
        Some(_) => outage(
            node,
            Kind::Down,
            "ended without warning",
            lost.or(last.map(|at| life[at].wall_us))?,
            next_us,
        ),
    })
}

/// The times in which both other nodes had lost a running process. The process ended at `end_us`.
fn cuts(node: &str, life: &[Event], end_us: Option<u64>) -> Vec<Incident> {
    let (mut found, mut first) = (Vec::new(), None::<&Event>);
    for (at, event) in life.iter().enumerate().take_while(|(_, e)| end_us.is_none_or(|end| e.wall_us < end)) {
        if is_about(event, "peer_up", node) {
            first.take_if(|first| first.who == event.who);
        } else if is_about(event, "peer_down", node) {
            let Some(earlier) = first.take_if(|first| first.who != event.who) else {
                first = Some(event);
                continue;
            };
            let back = life[at..].iter().find(|e| is_about(e, "peer_up", node)).map(|e| e.wall_us);
            let from_us = first_sign(life, earlier.wall_us);
            found.push(outage(node, Kind::CutOff, "was out of the others' reach", from_us, back.or(end_us)));
        }
    }
    found
}

/// All outages, oldest first. `events` must be sorted by time.
pub(crate) fn find(events: &[Event]) -> Vec<Incident> {
    let mut found = Vec::new();
    for node in NODES {
        let mut lives =
            events.chunk_by(|_, next| next.who != node || next.name != "process_started").peekable();
        while let Some(life) = lives.next() {
            let end = end(node, life, lives.peek().map(|next| next[0].wall_us));
            found.extend(cuts(node, life, end.as_ref().map(|end| end.from_us)));
            found.extend(end);
        }
    }
    found.sort_by_key(|outage| outage.from_us);
    found
}
