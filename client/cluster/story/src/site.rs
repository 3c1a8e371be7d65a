//! Tells the stories of faults of the site's units.
//!
//! The events say what was done to a unit. These stories add what follows from the units that were out.

use crate::event::Event;
use crate::incident::{Incident, Kind, NODES, list, word_of};
use crate::real;
use crate::tell::{Story, span};

/// The two units of each level that all requests pass, and the result if both are out.
const PAIRS: [([&str; 2], &str); 2] = [
    (["cdn1", "cdn2"], "No server of the CDN was left, so nobody could reach the site."),
    (["lb1", "lb2"], "No balancer was left, so no request could reach the application."),
];

/// The fault of a unit that begins with this event. A real server is a unit too.
pub(crate) fn incident(event: &Event, later: &[Event]) -> Option<Incident> {
    let (kind, was) = match event.name.as_str() {
        _ if event.who == "cluster" || NODES.contains(&event.who.as_str()) => return None,
        "killed" => (Kind::Down, "was killed"),
        "stopped" => (Kind::Down, "was stopped gracefully"),
        "paused" => (Kind::Frozen, "was paused"),
        "unit_crashed" if real::server_of(&event.who).is_some() => (Kind::Down, "crashed"),
        _ => return None,
    };
    let node = event.who.split_once('/').map(|(node, _)| node);
    let web_node = node.and_then(|node| node.strip_prefix('w')?.parse::<u8>().ok());
    let ends = |e: &&Event| match e.name.as_str() {
        "cluster_down" => true,
        "site_up" | "site_down" => real::server_of(&event.who).is_none(),
        // A server that has crashed is started again without a command.
        real::EVENT if event.name == "unit_crashed" => {
            Some(e.who.as_str()) == node && Some(e.fact("server")) == real::server_of(&event.who)
        }
        "site_scaled" => web_node.zip(e.fact("web").parse().ok()).is_some_and(|(own, left)| own > left),
        "unit_started" => e.who == event.who,
        // A unit is started and resumed with its node.
        "process_started" => Some(e.who.as_str()) == node,
        "resumed" => kind == Kind::Frozen && (e.who == event.who || Some(e.who.as_str()) == node),
        _ => false,
    };
    Some(Incident {
        kind,
        say: format!("{} {was}", event.who),
        word: word_of(event).to_owned(),
        on: event.who.clone(),
        nodes: vec![event.who.clone()],
        from_us: event.wall_us,
        to_us: later.iter().find(ends).map(|e| e.wall_us),
    })
}

/// `earlier` are the faults that began before this one.
pub(crate) fn tell(it: &Incident, earlier: &[Incident]) -> Story {
    let beside: Vec<&Incident> = earlier.iter().filter(|other| other.stands_at(it.from_us)).collect();
    let mut happened = vec![match it.to_us {
        Some(to) => format!("{}. The fault lasted {}.", it.say, span(to - it.from_us)),
        None => format!("{}. The fault is still active.", it.say),
    }];
    let others: Vec<&str> = beside.iter().map(|other| other.say.as_str()).collect();
    happened.extend(
        (!others.is_empty()).then(|| format!("Another fault overlapped with it: {}.", list(&others))),
    );
    let is_out = |name: &&str| beside.iter().chain([&it]).any(|fault| fault.on == *name);
    let level =
        PAIRS.iter().find(|(pair, _)| pair.contains(&it.nodes[0].as_str()) && pair.iter().all(is_out));
    Story {
        kind: it.kind,
        title: it.say.clone(),
        nodes: it.nodes.clone(),
        from_us: it.from_us,
        to_us: it.to_us,
        happened,
        concluded: Vec::new(),
        noticed: level.iter().map(|(_, outage)| (*outage).to_owned()).collect(),
        safe: vec![
            "A unit of the site has no vote, and no copy of the database, the cache or the files.".to_owned(),
        ],
    }
}
