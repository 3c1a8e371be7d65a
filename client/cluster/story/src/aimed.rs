//! Tells what the client of an aimed fault noticed.

use crate::event::Event;
use crate::incident::Incident;

/// The end of a sentence that begins with the request. `failure` is a word of `plait aim`.
fn fate(failure: &str) -> &'static str {
    match failure {
        "request-lost" => "never reached the server, and its client lost the connection",
        "answer-lost" => "was done, and its client was not told",
        "pipeline-lost" => "and those behind it were done, and their client was not told",
        "answer-late" => "was done, and its client got the answer late",
        "ambiguous-commit" => "was committed, and its client got error 1180",
        "ambiguous-rollback" => "was rolled back, and its client got error 1180",
        "conflict" => "got error 1213, and its transaction was rolled back",
        "refused" => "was refused, and so were all later requests of its connection",
        "read-only" => "got error 1290, and so did all later writes of its connection",
        "lock-timeout" => "got error 1205, and its transaction stayed open",
        "hold" => "was held at the proxy until the fault was healed, and its client had to wait",
        "kill" => "was done and answered, and then its node was killed",
        "kill-before-reply" => "was done, and its node was killed before the client was told",
        _ => "was made to fail",
    }
}

/// `events` are all events of the cluster, sorted by time.
pub(crate) fn noticed(aim: &Incident, events: &[Event]) -> String {
    let is_made = |event: &Event| event.name == "fault_made" && event.wall_us == aim.from_us;
    let fired = events.iter().position(is_made).and_then(|made| {
        let id = events[made].fact("id");
        let mut meanwhile =
            events[made..].iter().take_while(|event| event.wall_us <= aim.to_us.unwrap_or(u64::MAX));
        meanwhile.find(|event| event.name == "aim_fired" && event.fact("id") == id)
    });

    match fired {
        Some(event) => format!("The request `{}` {}.", event.fact("request"), fate(&aim.on)),
        None => "No such request came, so no client noticed anything.".to_owned(),
    }
}
