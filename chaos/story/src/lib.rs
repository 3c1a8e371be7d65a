//! Tells what a fault did, in a few sentences: what happened, what each node concluded, what clients noticed, and
//! why that is safe.
//!
//! `plait explain`, the console and the HTML report all use this crate. It is pure: events go in, sentences come out.
//! Invariant: a sentence about a node or a client states only what an event or an answer recorded. An effect is told
//! with the newest fault that stood at its time, and other faults of that time are named beside it.

mod event;
mod incident;
mod real;
mod site;
mod tell;

pub use event::{Event, time_of_day};
pub use incident::{Incident, Kind, incidents};
pub use tell::{Answers, Story, tell};

/// The stories of all faults in the events of a real cluster and its site, oldest first. `events` must be sorted by time.
pub fn stories(events: &[Event]) -> Vec<Story> {
    let all = incidents(events);
    let mut stories: Vec<Story> = (0..all.len()).map(|at| tell(&all, at, events, None)).collect();
    stories.extend(site::stories(events));
    stories.sort_by_key(|story| story.from_us);
    stories
}

#[cfg(test)]
mod tests;
