//! Tells what the real servers reported during a fault.

use crate::event::Event;
use crate::incident::Incident;
use crate::tell::{RECOVERY_US, Story, between, span};

/// The name of the events that the keepers of the real servers write.
pub const EVENT: &str = "server_changed";
const SENTENCES_MAX: usize = 24;
const NO_PROMISE: &str = "None of Plait's guarantees holds for the real servers.";
/// The last part of each unit's name, and the server whose events tell of it.
const SERVERS: [(&str, &str); 5] = [
    ("galera", "Galera"),
    ("redis", "Redis"),
    ("sentinel", "Sentinel"),
    ("redis-door", "Redis"),
    ("gluster", "GlusterFS"),
];

/// The server of a unit, as in `Galera` for `n2/galera`. `None` for any other unit.
pub(crate) fn server_of(unit: &str) -> Option<&'static str> {
    let (_, last) = unit.split_once('/')?;
    SERVERS.iter().find(|(word, _)| *word == last).map(|(_, server)| *server)
}

pub(crate) fn unit_of(node: &str, server: &str) -> String {
    let word = SERVERS.iter().find(|(_, own)| *own == server).map_or(server, |(word, _)| word);
    format!("{node}/{word}")
}

/// One sentence for each event of a real server.
fn reported(from_us: u64, events: &[Event]) -> Vec<String> {
    let told = |it: &Event| format!("After {}, {}'s {}.", span(it.wall_us - from_us), it.who, words(it));
    let mut all: Vec<String> = events.iter().filter(|event| event.name == EVENT).map(told).collect();
    if all.len() > SENTENCES_MAX {
        let more = all.split_off(SENTENCES_MAX).len();
        all.push(format!("`plait events` shows {more} more changes."));
    }
    if all.is_empty() {
        all.push("The real servers reported no change.".to_owned());
    }
    all
}

/// The losses that these events show.
fn losses(events: &[Event]) -> Vec<String> {
    let any =
        |fact: &str, text: &str| events.iter().any(|it| it.name == EVENT && it.fact(fact).contains(text));
    let known = [
        (
            any("text", "starts as the primary"),
            "Redis's primary came back before a failover, with its last save. Its replicas copied that, so all later writes are lost.",
        ),
        (
            any("text", "as the new primary"),
            "Redis acknowledges a write before a replica has it. The writes that only the old primary had are lost.",
        ),
        (
            any("trouble", "bootstrap"),
            "A Primary component that an operator makes takes writes of its own. If another one runs too, the rows differ from then on.",
        ),
        (
            any("trouble", "inconsistent"),
            "An Inconsistent server had other rows than the majority. It serves again after a restart, which replaces all its data.",
        ),
    ];
    known.into_iter().filter(|(is_shown, _)| *is_shown).map(|(_, sentence)| sentence.to_owned()).collect()
}

/// Fills the story of a server's own fault or trouble with the events until it has recovered, or the next fault begins.
pub(crate) fn retell(mut story: Story, all: &[Incident], events: &[Event]) -> Story {
    let end = story.to_us.unwrap_or(u64::MAX);
    let next =
        all.iter().map(|it| it.from_us).find(|us| *us > story.from_us && *us >= end).unwrap_or(u64::MAX);
    let own = between(events, story.from_us, next.min(end.saturating_add(RECOVERY_US)));
    let own = &own[..own.iter().position(|event| event.name == "cluster_down").unwrap_or(own.len())];
    story.concluded = reported(story.from_us, own);

    let moved = |it: &Event| {
        let target = match it.fact("to") {
            "none" => "nowhere, because no node was ready".to_owned(),
            to => format!("to {to}"),
        };
        format!(
            "After {}, the {} led {target}.",
            span(it.wall_us - story.from_us),
            it.fact("door").replace("front door", "proxy")
        )
    };
    story.noticed =
        own.iter().filter(|event| event.name == "front_door_moved").take(SENTENCES_MAX).map(moved).collect();

    story.safe = losses(own);
    story.safe.push(NO_PROMISE.to_owned());
    story
}

pub(crate) fn words(event: &Event) -> String {
    format!("{} {}", event.fact("server"), event.fact("text"))
}

/// `own` are the events from the beginning of the fault to the end of its recovery. The story stays as it is if the
/// cluster has no real servers.
pub(crate) fn add(mut story: Story, all: &[Event], own: &[Event]) -> Story {
    if !all.iter().any(|event| event.name == EVENT) {
        return story;
    }
    // The real servers have no leader, so that sentence belongs with those on Plait's own nodes.
    let leader = story.happened.extract_if(.., |it| it.ends_with(" was the leader."));
    story.concluded.splice(0..0, leader);

    let has_redis = all.iter().any(|event| event.name == EVENT && event.fact("server") == "Redis");
    for part in [&mut story.concluded, &mut story.noticed, &mut story.safe] {
        let (doors, mut own): (Vec<String>, Vec<String>) =
            part.drain(..).partition(|it| it.contains("proxy"));
        own.retain(|it| !(has_redis && it.contains("cache")));
        part.extend(doors);
        if !own.is_empty() {
            part.push("For the services that Plait's own nodes provide:".to_owned());
            part.extend(own);
        }
    }
    story.concluded.splice(0..0, reported(story.from_us, own));
    story.safe.splice(0..0, losses(own));
    story.safe.push(NO_PROMISE.to_owned());
    story
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stories(lines: &[(&str, u64, &str)]) -> Vec<Story> {
        let event = |(who, s, line): &(&str, u64, &str)| Event::of_line(who, s * 1_000_000, line);
        crate::stories(&lines.iter().map(event).collect::<Vec<_>>())
    }

    #[test]
    fn a_killed_server_is_no_unit_of_the_site() {
        let restart =
            "server_changed server=Redis text=starts as the primary, with the data that it has saved";
        let told = stories(&[("n2/redis", 1, "killed"), ("n2/redis", 2, "unit_started"), ("n2", 3, restart)]);
        assert!(told[0].concluded[0].contains("n2's Redis starts as the primary"), "{told:?}");
        assert!(told[0].safe[0].contains("all later writes are lost"), "{told:?}");
    }

    #[test]
    fn a_trouble_has_a_story_unless_a_fault_explains_it() {
        let missed = "server_changed server=Sentinel text=suspects trouble=primary-missed";
        let over = "server_changed server=Sentinel text=takes n2 as the new primary trouble=none";
        let told = stories(&[
            ("n2", 1, missed),
            ("n3", 1, missed),
            ("n2", 3, over),
            ("n1", 99, "killed"),
            ("n2", 104, missed),
        ]);
        let titles: Vec<&str> = told.iter().map(|story| story.title.as_str()).collect();
        assert_eq!(titles, ["n2's Sentinel missed the primary", "n1 was killed"]);
        assert_eq!(told[0].to_us, Some(3_000_000));
    }

    #[test]
    fn a_story_has_the_facts_of_the_real_servers_and_promises_nothing_for_them() {
        let killed = Event::of_line("n1", 1_000_000, "killed");
        let galera = Event::of_line(
            "n2",
            7_000_000,
            "server_changed server=Galera text=is Synced, Primary with 2 of 3",
        );
        let (plain, real) =
            (crate::stories(std::slice::from_ref(&killed)), crate::stories(&[killed, galera]));
        assert_eq!(real[0].concluded[0], "After 6.00 s, n2's Galera is Synced, Primary with 2 of 3.");
        let warns = |story: &Story| story.safe.iter().any(|it| it.contains("real servers"));
        assert!(warns(&real[0]) && !warns(&plain[0]));
    }
}
