//! Adds what the real servers reported to the story of a fault.

use crate::event::Event;
use crate::tell::{Story, span};

/// The name of the events that the keepers of the real servers write.
pub(crate) const EVENT: &str = "server_changed";
const SENTENCES_MAX: usize = 24;

pub(crate) fn words(event: &Event) -> String {
    format!("{} {}", event.fact("server"), event.fact("text"))
}

/// `own` are the events from the beginning of the fault to the end of its recovery. The story stays as it is if the
/// cluster has no real servers.
pub(crate) fn add(mut story: Story, all: &[Event], own: &[Event]) -> Story {
    if !all.iter().any(|event| event.name == EVENT) {
        return story;
    }
    let told =
        |it: &Event| format!("After {}, {}'s {}.", span(it.wall_us - story.from_us), it.who, words(it));
    let mut real: Vec<String> = own.iter().filter(|event| event.name == EVENT).map(told).collect();
    if real.len() > SENTENCES_MAX {
        let more = real.split_off(SENTENCES_MAX).len();
        real.push(format!("`plait events` has {more} more."));
    }
    if real.is_empty() {
        real.push("The real servers reported no change.".to_owned());
    }
    let has_redis = all.iter().any(|event| event.name == EVENT && event.fact("server") == "Redis");
    for part in [&mut story.concluded, &mut story.noticed, &mut story.safe] {
        let (doors, mut own): (Vec<String>, Vec<String>) =
            part.drain(..).partition(|it| it.contains("front door"));
        own.retain(|it| !(has_redis && it.contains("cache")));
        part.extend(doors);
        if !own.is_empty() {
            part.push("For the services that Plait's own nodes provide:".to_owned());
            part.extend(own);
        }
    }
    story.concluded.splice(0..0, real);
    story.safe.push("None of Plait's promises holds for the real servers.".to_owned());
    story
}

#[cfg(test)]
mod tests {
    use super::*;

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
