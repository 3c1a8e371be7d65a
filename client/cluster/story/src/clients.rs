//! Says what clients noticed during a fault, from their own records.
//!
//! A load records its answers several times a second, and a health check records its one write. No server's word enters
//! these sentences, so they are as true on the real Galera as on Plait.

use crate::incident::{Incident, Kind, NODES, list};
use crate::tell::{counted, span};
use serde::{Deserialize, Serialize};

/// The kind of request that a record is about.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Witness {
    /// The operations of a workload.
    #[default]
    Operations,
    /// The buyers' orders, or their pages if they can't order.
    Orders,
    Pages,
    HealthCheck,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub acknowledged: u64,
    pub refused: u64,
    pub unknown: u64,
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, more: Counts) {
        self.acknowledged += more.acknowledged;
        self.refused += more.refused;
        self.unknown += more.unknown;
    }
}

/// The answers that clients got in a short time. Times are microseconds on the clock of the events.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    pub witness: Witness,
    pub from_us: u64,
    pub to_us: u64,
    pub counts: Counts,
    /// The duration of the slowest request that has ended.
    pub slowest_us: u64,
    /// The beginning and the end of the longest gap between acknowledgements that has ended in this time, or still lasts.
    pub pause_us: Option<[u64; 2]>,
    /// True for each node on which a request was acknowledged.
    pub nodes: [bool; 3],
}

impl Observation {
    /// One observation that covers both. It has the witness of `self`.
    pub fn joined(mut self, other: Observation) -> Observation {
        self.from_us = self.from_us.min(other.from_us);
        self.to_us = self.to_us.max(other.to_us);
        self.counts += other.counts;
        self.slowest_us = self.slowest_us.max(other.slowest_us);
        self.nodes = std::array::from_fn(|at| self.nodes[at] || other.nodes[at]);
        if let Some([from_us, to_us]) = other.pause_us {
            self.note_pause(from_us, to_us);
        }
        self
    }

    /// Notes a gap between acknowledgements, and keeps the longest.
    pub fn note_pause(&mut self, from_us: u64, to_us: u64) {
        if self.pause_us.is_none_or(|[from, to]| to.saturating_sub(from) < to_us.saturating_sub(from_us)) {
            self.pause_us = Some([from_us, to_us]);
        }
    }
}

/// The answers that clients got while a fault stood.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Answers {
    pub witness: Witness,
    /// `None` if the record has only a part of the requests.
    pub counts: Option<Counts>,
    /// The longest time without an acknowledgement.
    pub pause_us: Option<u64>,
    /// The part of that pause that lies before the fault.
    pub pause_before_us: u64,
    /// True if the counts end at a later fault, while this one still stood.
    pub is_cut_short: bool,
    /// The time from the beginning of the fault to the first record.
    pub unobserved_us: u64,
    pub nodes: [bool; 3],
    /// False if the run was judged, and not found valid. A story must then not say that it was safe.
    pub valid: bool,
}

/// Two moments that are nearer than this count as one, in microseconds. A load that began later has missed the first
/// effects of a fault.
const LATE_US: u64 = 500_000;

impl Answers {
    /// The answers from one of the `faults` until its end, or until the next one that a person has made. A pause that
    /// began in that time counts in full. A load is preferred to the health checks. `observations` must be sorted by
    /// their ends.
    pub fn during(fault: &Incident, faults: &[Incident], observations: &[Observation]) -> Option<Answers> {
        let is_later =
            |other: &&Incident| other.kind != Kind::Server && other.from_us > fault.from_us + LATE_US;
        let next_us = faults.iter().filter(is_later).map(|other| other.from_us).min().unwrap_or(u64::MAX);
        let end_us = fault.to_us.unwrap_or(u64::MAX).min(next_us);
        let is_cut_short = next_us < fault.to_us.unwrap_or(u64::MAX);

        // A pause can outlast its fault, so records after the end count for as long as they tell of one that began before.
        let first = observations.partition_point(|it| it.to_us <= fault.from_us);
        let last =
            observations.partition_point(|it| it.to_us < end_us.saturating_add(crate::tell::RECOVERY_US));
        let goes_on = |it: &&Observation| {
            it.witness == Witness::HealthCheck && it.counts.acknowledged == 0
                || it.pause_us.is_some_and(|[from, _]| from < end_us)
        };
        let last = last.max(first) + observations[last.max(first)..].iter().take_while(goes_on).count();
        let nearby = &observations[first..last];

        let during = || nearby.iter().filter(|it| it.from_us < end_us);
        let first = during().find(|it| it.witness != Witness::HealthCheck).or(during().next())?;
        let witness = first.witness;
        let unobserved_us = first.from_us.saturating_sub(fault.from_us);

        let mut counts = Counts::default();
        let mut nodes = [false; 3];
        for observation in during().filter(|it| it.witness == witness) {
            counts += observation.counts;
            if fault.from_us <= observation.from_us && observation.to_us <= end_us {
                nodes = std::array::from_fn(|at| nodes[at] || observation.nodes[at]);
            }
        }

        let own = nearby.iter().filter(|it| it.witness == witness);
        let pauses = if witness == Witness::HealthCheck {
            waits(own)
        } else {
            own.filter_map(|it| it.pause_us).collect()
        };
        let overlapping = pauses.into_iter().filter(|[from, to]| *from < end_us && fault.from_us < *to);
        // A pause begins with the last acknowledgement, which comes just before the fault that causes it.
        let own_part =
            |[from, to]: [u64; 2]| [from, if from + LATE_US < next_us { to } else { to.min(next_us) }];
        let longest = overlapping.map(own_part).max_by_key(|[from, to]| to.saturating_sub(*from));

        Some(Answers {
            witness,
            counts: Some(counts),
            pause_us: longest.map(|[from, to]| to.saturating_sub(from)),
            pause_before_us: longest.map_or(0, |[from, _]| fault.from_us.saturating_sub(from)),
            is_cut_short,
            unobserved_us,
            nodes,
            valid: true,
        })
    }

    /// True if a load has counted all its answers, so that the servers' own counts would only repeat them.
    pub(crate) fn are_complete(answers: Option<Answers>) -> bool {
        answers.is_some_and(|it| it.witness != Witness::HealthCheck && it.counts.is_some())
    }

    pub(crate) fn sentences(answers: Option<Answers>) -> Vec<String> {
        let Some(answers) = answers else {
            return vec!["No load ran and no health check asked, so nobody measured a wait.".to_owned()];
        };

        let (one, several) = match answers.witness {
            Witness::Operations => ("operation", "the operations"),
            Witness::Orders => ("order", "the buyers' orders"),
            Witness::Pages => ("page", "the visitors' pages"),
            Witness::HealthCheck => return answers.of_health_checks(),
        };

        let mut all = Vec::new();
        if answers.unobserved_us > LATE_US {
            all.push(format!("The load began {} after the fault.", span(answers.unobserved_us)));
        }
        if let Some(pause_us) = answers.pause_us {
            all.push(format!("The longest time without an acknowledged {one} was {}.", span(pause_us)));
        }
        if answers.pause_before_us > LATE_US {
            all.push(format!("That pause began {} before this fault.", span(answers.pause_before_us)));
        }
        if let Some(Counts { acknowledged, refused, unknown }) = answers.counts {
            let when = if answers.is_cut_short { "until the next fault" } else { "in that time" };
            let were = if acknowledged == 1 { "was" } else { "were" };
            all.push(format!(
                "Of {several} {when}, {acknowledged} {were} acknowledged, {refused} refused, and {unknown} had no known outcome."
            ));
        }

        let nodes: Vec<&str> = (0..3).filter(|at| answers.nodes[*at]).map(|at| NODES[at]).collect();
        if answers.witness == Witness::Orders && (1..NODES.len()).contains(&nodes.len()) {
            all.push(format!("The shop sold on {}.", list(&nodes)));
        }
        all
    }

    fn of_health_checks(self) -> Vec<String> {
        let Counts { acknowledged, refused, unknown } = self.counts.unwrap_or_default();
        let checks = counted(acknowledged + refused + unknown, "health check");
        let wait = span(self.pause_us.unwrap_or_default());
        vec![
            format!(
                "No load ran. {checks} tried to write, from {} after the fault on.",
                span(self.unobserved_us)
            ),
            format!("{acknowledged} succeeded, and the longest wait was {wait}."),
        ]
    }
}

/// The times from a health check's beginning until it, or a later one, has succeeded. A wait that still lasts is included.
fn waits<'a>(checks: impl Iterator<Item = &'a Observation>) -> Vec<[u64; 2]> {
    // Nobody knows what happened between two checks that are further apart.
    const JOINED_US: u64 = 2_000_000;

    let mut all: Vec<[u64; 2]> = Vec::new();
    let mut is_waiting = false;
    for check in checks {
        match all.last_mut().filter(|[_, to]| is_waiting && check.from_us < to + JOINED_US) {
            Some(wait) => wait[1] = check.to_us,
            None => all.push([check.from_us, check.to_us]),
        }
        is_waiting = check.counts.acknowledged == 0;
    }
    all
}
