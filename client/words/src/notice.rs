//! Says in one or two sentences what an application would notice of a cluster now.

use crate::slot::Slot;

pub const NOT_REDUNDANT: &str =
    "Nothing is redundant: if n1 fails, everything stops, and if its disk is lost, so is the data.";

pub const OUT_OF_SIGHT: &str = "Nodes that this machine can't reach may still serve others.";

pub const WAITS: &str = "Your application must wait";

/// How well the cluster serves an application.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    Good,
    /// It serves, but a fault stands or a node is missing.
    Impaired,
    Down,
}

/// One node, as it is seen from outside.
pub struct Seen {
    pub slot: Slot,
    /// The state of its process, as in `running` or `powered off`.
    pub process: &'static str,
    pub answers: bool,
    pub serves: bool,
    pub is_cut_off: bool,
    pub has_full_disk: bool,
    pub has_slow_disk: bool,
    pub has_wrong_clock: bool,
}

impl Seen {
    fn why_out(&self) -> String {
        let slot = self.slot;
        match self.process {
            "running" if self.is_cut_off => format!("{slot} is cut off"),
            "running" if self.answers => format!("{slot} refuses"),
            "running" => format!("{slot} does not answer"),
            "crashed" if self.has_full_disk => format!("the disk of {slot} is full"),
            "crashed" => format!("{slot} has crashed"),
            state => format!("{slot} is {state}"),
        }
    }
}

impl Level {
    /// The one judgement of a cluster. Only a confirmed write makes it available; its states can only impair it.
    pub fn of(confirms: bool, has_defect: bool) -> Level {
        match (confirms, has_defect) {
            (false, _) => Level::Down,
            (true, true) => Level::Impaired,
            (true, false) => Level::Good,
        }
    }
}

/// `has_faults` is true if a fault of links, clocks or disks stands, and `confirms` if a write would be confirmed now.
pub fn notice(nodes: &[Seen], has_faults: bool, confirms: bool) -> (Level, String) {
    let (by_states, sentence) = of_states(nodes, has_faults);
    let level = Level::of(confirms, by_states != Level::Good);

    match (level, by_states) {
        (Level::Down, Level::Good | Level::Impaired) => {
            (level, format!("{WAITS}: {}.", why_writes_wait(nodes)))
        }
        (Level::Impaired, Level::Down) => {
            (level, "Your application can write, but not all nodes serve.".to_owned())
        }
        _ => (level, sentence),
    }
}

fn why_writes_wait(nodes: &[Seen]) -> String {
    let missing: Vec<String> =
        nodes.iter().filter(|it| it.process != "running" || it.is_cut_off).map(Seen::why_out).collect();
    if !missing.is_empty() {
        let who = if missing.len() == 1 { "it" } else { "they" };
        return format!(
            "{}, and writes wait until a leader is sure that {who} can serve no old data",
            missing.join(", ")
        );
    }
    if nodes.iter().any(|it| it.has_slow_disk) {
        return "no write is acknowledged until two disks have it".to_owned();
    }
    "no write is acknowledged until a leader has a majority, and older leases have ended".to_owned()
}

/// Describes the nodes' own states.
fn of_states(nodes: &[Seen], has_faults: bool) -> (Level, String) {
    const CAN: &str = "Your application can read and write on";
    let (serving, out): (Vec<&Seen>, Vec<&Seen>) = nodes.iter().partition(|it| it.serves && !it.is_cut_off);
    let missing: Vec<&Seen> = nodes.iter().filter(|it| it.process != "running" || it.is_cut_off).collect();
    let why = |nodes: &[&Seen]| nodes.iter().map(|it| it.why_out()).collect::<Vec<_>>().join(", ");
    let but = |what: &str| (Level::Impaired, format!("{CAN} all three nodes, but {what}."));
    if let Some(Seen { slot, .. }) = nodes.iter().find(|it| it.has_full_disk && out.is_empty()) {
        return (Level::Impaired, format!("The disk of {slot} is full. The node ends at the next write."));
    }
    match (&serving[..], &out[..]) {
        ([_], []) => (Level::Good, format!("{CAN} n1. {NOT_REDUNDANT}")),
        ([], [_]) => (
            Level::Down,
            format!("Your application can't read or write: {}, and there is no other node.", why(&out)),
        ),
        (_, []) if !has_faults => (Level::Good, format!("{CAN} all three nodes.")),
        (_, []) if nodes.iter().any(|it| it.has_slow_disk) => but("a slow disk may delay its writes"),
        (_, []) if nodes.iter().any(|it| it.has_wrong_clock) => but("a clock is wrong"),
        (_, []) => but("a bad link may delay its requests"),
        ([a, b], [_]) => (
            Level::Impaired,
            format!(
                "{CAN} {} and {}. {}, and one more failure stops the cluster.",
                a.slot,
                b.slot,
                why(&out)
            ),
        ),
        _ if nodes.iter().any(|it| it.process == "unreachable") => (
            if serving.is_empty() { Level::Down } else { Level::Impaired },
            format!("{}. {OUT_OF_SIGHT}", why(&out)),
        ),
        _ if missing.len() < 2 => (Level::Down, format!("{WAITS}: no leader is ready to take writes yet.")),
        _ => (
            Level::Down,
            format!("Your application can't read or write: {}, so there is no majority.", why(&missing)),
        ),
    }
}
