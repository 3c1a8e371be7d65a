//! Tells what a fault did, in a few sentences: what happened, what each node concluded, what clients noticed, and
//! why that is safe.
//!
//! `plait explain`, the console and the HTML report all use this crate. It is pure: events go in, sentences come out.
//! Invariant: a sentence about a node or a client states only what an event or an answer recorded. An effect is told
//! with the newest fault that stood at its time, and other faults of that time are named beside it.

mod aimed;
mod clients;
mod event;
mod incident;
mod real;
mod sentence;
mod site;
mod tell;
mod trouble;

pub use clients::{Answers, Counts, Observation, Witness};
pub use event::{Event, time_of_day};
pub use incident::{Incident, Kind, incidents};
pub use real::EVENT as SERVER_EVENT;
pub use tell::{Story, tell};
pub use trouble::Trouble;

/// All that has gone wrong on a real cluster, oldest first: faults of nodes, links and units, and the troubles of real
/// servers. Histories, reports and stories are views of this list. `events` must be sorted by time.
pub fn faults(events: &[Event]) -> Vec<Incident> {
    let mut all = incidents(events);
    all.extend(unit_faults(events));
    trouble::add(&mut all, events);
    all.sort_by_key(|it| it.from_us);
    all
}

/// The faults of the site's units and of the real servers' processes, oldest first.
pub fn unit_faults(events: &[Event]) -> Vec<Incident> {
    (0..events.len()).filter_map(|at| site::incident(&events[at], &events[at..])).collect()
}

/// Tells the story of `faults[at]`, which is a fault of one of the site's units.
pub fn tell_of_unit(faults: &[Incident], at: usize, answers: Option<Answers>) -> Story {
    let mut story = site::tell(&faults[at], &faults[..at]);
    story.noticed.splice(0..0, Answers::sentences(answers));
    story
}

/// One story for each of the [`faults`].
pub fn stories(events: &[Event]) -> Vec<Story> {
    stories_with(events, &|_| None)
}

/// Like [`stories`], with what clients have recorded. `observations` must be sorted by their ends.
pub fn observed_stories(events: &[Event], observations: &[Observation]) -> Vec<Story> {
    let all = faults(events);
    stories_with(events, &|fault| Answers::during(fault, &all, observations))
}

/// Like [`stories`], for a trial. `answers` counts what its clients got during a fault.
pub fn stories_with(events: &[Event], answers: &dyn Fn(&Incident) -> Option<Answers>) -> Vec<Story> {
    let (all, of_nodes) = (faults(events), incidents(events));
    let story = |(at, it): (usize, &Incident)| {
        if let Some(among_nodes) = of_nodes.iter().position(|other| other == it) {
            return tell(&of_nodes, among_nodes, events, answers(it));
        }
        if real::server_of(&it.on).is_none() {
            return tell_of_unit(&all, at, answers(it));
        }

        let mut story = real::retell(site::tell(it, &all[..at]), &all, events);
        story.noticed.splice(0..0, Answers::sentences(answers(it)));
        story
    };
    all.iter().enumerate().map(story).collect()
}

#[cfg(test)]
mod tests;
