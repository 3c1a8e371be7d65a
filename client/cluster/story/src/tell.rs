//! Writes the story of one fault from the events around it.

use crate::clients::Answers;
use crate::event::Event;
use crate::incident::{Incident, Kind, NODES, list};
use serde::Serialize;

/// Events later than this after the end of a fault do not belong to its recovery, in microseconds.
pub(crate) const RECOVERY_US: u64 = 60_000_000;
/// A node that wakes or starts notices within this time that it can't serve, in microseconds.
const NOTICES_US: u64 = 2_000_000;
/// A node reports its refusals up to this much later, in microseconds.
const COUNTS_LATE_US: u64 = 1_200_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Story {
    pub kind: Kind,
    pub title: String,
    pub nodes: Vec<String>,
    pub from_us: u64,
    pub to_us: Option<u64>,
    pub happened: Vec<String>,
    pub concluded: Vec<String>,
    pub noticed: Vec<String>,
    pub safe: Vec<String>,
}

pub(crate) fn span(us: u64) -> String {
    match us {
        0..100_000 => format!("{} ms", us.div_ceil(1000)),
        100_000..10_000_000 => format!("{:.2} s", us as f64 / 1e6),
        _ => format!("{} s", us / 1_000_000),
    }
}

pub(crate) fn counted(n: u64, noun: &str) -> String {
    format!("{n} {noun}{}", if n == 1 { "" } else { "s" })
}

pub(crate) fn between(events: &[Event], from_us: u64, to_us: u64) -> &[Event] {
    let at = |us: u64| events.partition_point(|event| event.wall_us < us);
    &events[at(from_us)..at(to_us.max(from_us))]
}

fn named<'a>(events: &'a [Event], name: &'a str) -> impl DoubleEndedIterator<Item = &'a Event> {
    events.iter().filter(move |event| event.name == name)
}

fn serves(event: &Event) -> bool {
    event.name == "state_changed" && event.fact("state") == "Synced"
}

/// True for an event after which its node does not serve.
fn stops_serving(event: &Event) -> bool {
    matches!(&*event.name, "state_changed" | "process_started" | "started") && !serves(event)
}

/// Finds the nodes that did not serve when the fault ended, each with its events from then until it served again.
/// Nothing that happens to a node after that, or to another node, belongs to the recovery. `later` are the events after
/// the end.
fn recoveries<'a>(
    all: &[Incident],
    it: &Incident,
    events: &[Event],
    later: &'a [Event],
) -> Vec<Vec<&'a Event>> {
    let Some(end) = it.to_us else { return Vec::new() };
    let recovery = |node: &str| {
        let has_fault = |fault: &Incident| fault.nodes.iter().any(|name| name == node);
        let mut own: Vec<&Event> = later.iter().filter(|event| event.who == node).collect();
        own.truncate(own.iter().position(|event| serves(event)).map_or(own.len(), |at| at + 1));
        let last = between(events, 0, end).iter().rfind(|e| e.who == node && (serves(e) || stops_serving(e)));
        let notices = has_fault(it) && own.iter().any(|e| stops_serving(e) && e.wall_us < end + NOTICES_US);
        let is_held =
            all.iter().any(|other| other.removes_nodes() && other.stands_at(end) && has_fault(other));
        ((last.is_some_and(stops_serving) || notices) && !is_held).then_some(own)
    };
    NODES.into_iter().filter_map(recovery).collect()
}

/// A fault with the events before it, while it was the newest fault, and during its recovery.
struct Scene<'a> {
    it: &'a Incident,
    before: &'a [Event],
    during: &'a [Event],
    /// See [`recoveries`].
    recoveries: Vec<Vec<&'a Event>>,
    /// The events from the end of the fault until the last node has reported on its recovery.
    after: &'a [Event],
    /// The events in which nodes report what clients noticed.
    reports: &'a [Event],
    /// The other faults that stood when this one began.
    beside: Vec<&'a Incident>,
    leader: Option<&'a str>,
}

/// Tells the story of `incidents[at]`. Both lists must be sorted by time. Unless a load has counted its
/// `answers`, the story also has the refusals that the nodes have recorded.
pub fn tell(incidents: &[Incident], at: usize, events: &[Event], answers: Option<Answers>) -> Story {
    let it = &incidents[at];
    let next =
        |from: u64| incidents[at + 1..].iter().map(|i| i.from_us).find(|us| *us >= from).unwrap_or(u64::MAX);
    let end = it.to_us.unwrap_or(u64::MAX);
    let before = between(events, 0, it.from_us);
    let beside: Vec<&Incident> = incidents[..at].iter().filter(|other| other.stands_at(it.from_us)).collect();
    let elected = before.iter().rposition(|event| event.name == "elected");
    let leader = elected.filter(|at| {
        let who = &before[*at].who;
        !before[*at..].iter().any(|e| e.who == *who && matches!(&*e.name, "stepped_down" | "process_ended"))
    });
    let later = between(events, end, next(end).min(end.saturating_add(RECOVERY_US)));
    let later = &later[..later.iter().position(|event| event.name == "cluster_down").unwrap_or(later.len())];
    let recoveries = recoveries(incidents, it, events, later);
    let recovered = recoveries.iter().flatten().map(|event| event.wall_us).max().unwrap_or(end);
    let scene = Scene {
        it,
        before,
        during: between(events, it.from_us, end.min(next(0))),
        recoveries,
        after: between(later, end, recovered.saturating_add(COUNTS_LATE_US)),
        reports: between(events, it.from_us, next(0).min(end.saturating_add(COUNTS_LATE_US))),
        beside,
        leader: leader.map(|at| before[at].who.as_str()),
    };
    let mut title = it.say.clone();
    if !NODES.iter().any(|node| title.starts_with(node)) {
        title.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    }
    let story = Story {
        kind: it.kind,
        nodes: it.nodes.clone(),
        from_us: it.from_us,
        to_us: it.to_us,
        happened: scene.happened(&title),
        concluded: [scene.concluded(), scene.recovery()].concat(),
        noticed: match it.kind {
            Kind::Aimed => vec![crate::aimed::noticed(it, events)],
            _ => scene.noticed(Answers::are_complete(answers)),
        },
        safe: scene.safe(answers),
        title,
    };
    let until = later.last().map_or(end, |event| event.wall_us + 1).min(next(0));
    let mut story = crate::real::add(story, events, between(events, it.from_us, until));

    // The proxy itself has recorded the one client of an aimed fault.
    if it.kind != Kind::Aimed {
        story.noticed.splice(0..0, Answers::sentences(answers));
    } else if Answers::are_complete(answers) {
        story.noticed.extend(Answers::sentences(answers));
    }
    story
}

impl Scene<'_> {
    fn since(&self, event: &Event) -> String {
        span(event.wall_us - self.it.from_us)
    }

    fn hits_leader(&self) -> bool {
        self.it.removes_nodes()
            && self.leader.is_some_and(|leader| self.it.nodes.iter().any(|node| node == leader))
    }

    /// The nodes that this fault and the others beside it have left.
    fn left(&self) -> Vec<&'static str> {
        let removed = |node: &str| {
            self.beside
                .iter()
                .chain([&self.it])
                .any(|i| i.removes_nodes() && i.nodes.iter().any(|n| n == node))
        };
        NODES.into_iter().filter(|node| !removed(node)).collect()
    }

    fn happened(&self, title: &str) -> Vec<String> {
        let mut all = vec![match self.it.to_us {
            Some(to) => format!("{title}. The fault lasted {}.", span(to - self.it.from_us)),
            None => format!("{title}. The fault is still active."),
        }];
        all.extend(self.leader.map(|leader| format!("{leader} was the leader.")));
        if !self.beside.is_empty() {
            let others: Vec<&str> = self.beside.iter().map(|other| other.say.as_str()).collect();
            all.push(format!(
                "Another fault overlapped with it: {}, so an effect may have more than one cause.",
                list(&others)
            ));
        }
        all
    }

    fn concluded(&self) -> Vec<String> {
        let during = self.during;
        let mut all: Vec<(u64, String)> = Vec::new();
        let mut put = |event: &Event, text: String| all.push((event.wall_us, text));
        for e in self
            .it
            .nodes
            .iter()
            .filter_map(|node| during.iter().find(|e| e.who == *node && self.it.has_ended(e)))
        {
            put(e, format!("After {}, {} could not write its log, and ended.", self.since(e), e.who));
        }
        let mut told: Vec<&Event> = named(during, "death_reported").collect();
        told.retain(|event| self.left().contains(&event.who.as_str()));
        if self.it.kind == Kind::FullDisk {
            // Each later start of the node ends in the same way.
            told.truncate(self.left().len());
        }
        if let Some(last) = told.last() {
            let who: Vec<&str> =
                NODES.into_iter().filter(|node| told.iter().any(|e| e.who == *node)).collect();
            let (since, dead) = (self.since(last), last.fact("peer"));
            put(last, format!("After {since}, {} knew that the process of {dead} had ended.", list(&who)));
        }
        if let Some(e) = named(during, "handed_over").next() {
            put(e, format!("{} asked {} to lead, because {}.", e.who, e.fact("to"), e.cause()));
        }
        for node in NODES {
            let lease =
                |e: &&Event| e.who == node && e.name.starts_with("lease_") && e.fact("room") == "store";
            let Some(lost) = during.iter().rfind(lease).filter(|e| e.name == "lease_lost") else { continue };
            let then = match during.iter().rfind(|e| e.who == node && e.name == "state_changed") {
                Some(state) if !serves(state) => "It may have missed writes since then, so it did not serve.",
                _ => "It asked the leader before each read instead.",
            };
            put(lost, format!("After {}, {node} had no lease any more. {then}", self.since(lost)));
        }
        match named(during, "elected").next_back() {
            Some(e) => {
                let follows =
                    |f: &&Event| f.who != e.who && f.fact("leader") == e.who && f.wall_us >= e.wall_us;
                let follower = named(during, "leader_changed").find(follows);
                let then = follower.map_or(String::new(), |f| format!(", and {} followed it", f.who));
                put(
                    e,
                    format!(
                        "After {}, {} was elected leader for term {}{then}.",
                        self.since(e),
                        e.who,
                        e.fact("term")
                    ),
                );
            }
            None if self.left().len() < 2 => all.push((
                u64::MAX,
                "During the fault, no two nodes could reach each other, so there was no majority.".into(),
            )),
            None if !self.hits_leader() && named(during, "stepped_down").next().is_none() => {
                all.extend(
                    self.leader.map(|leader| {
                        (u64::MAX, format!("{leader} stayed the leader; there was no election."))
                    }),
                );
            }
            None => {}
        }
        let gave_up = named(during, "stepped_down").find(|_| named(during, "handed_over").next().is_none());
        all.extend(
            gave_up.map(|e| (e.wall_us, format!("After {}, {} gave up the lead.", self.since(e), e.who))),
        );
        if let Some(e) = named(during, "cache_primary").next_back() {
            // A new leader acknowledges nothing until all older leases have expired, and becomes the primary at that time.
            let waited = if self.hits_leader() { "the old leases had expired, and " } else { "" };
            all.push((
                e.wall_us,
                format!("After {}, {waited}{} became the cache's primary.", self.since(e), e.who),
            ));
        }
        all.sort_by_key(|(us, _)| *us);
        all.into_iter().map(|(_, text)| text).collect()
    }

    fn recovery(&self) -> Vec<String> {
        let Some(end) = self.it.to_us else { return Vec::new() };
        let mut all = Vec::new();
        let mut back: Vec<&Event> = Vec::new();
        for own in &self.recoveries {
            for e in own {
                let node = &e.who;
                all.extend(match e.name.as_str() {
                    "lease_lost" if e.fact("room") == "store" && e.fact("why").contains("gap") => {
                        Some(format!(
                            "When it was resumed, {node} saw that it had stood still, and dropped its lease."
                        ))
                    }
                    "torn_tail_cut" => {
                        Some(format!("At its next start, {node} cut a half-written end off its log."))
                    }
                    "snapshot_received" => {
                        Some(format!("After the fault had ended, {node} received a copy of all data."))
                    }
                    "elected" => Some(format!(
                        "After the fault had ended, {node} was elected leader for term {}.",
                        e.fact("term")
                    )),
                    _ => None,
                });
            }
            back.extend(own.last().filter(|e| serves(e)));
        }
        if let Some(last) = back.iter().map(|event| event.wall_us).max() {
            let who: Vec<&str> = back.iter().map(|event| event.who.as_str()).collect();
            all.push(format!(
                "{} after the fault had ended, {} had caught up and served again.",
                span(last - end),
                list(&who)
            ));
        }
        all
    }

    /// The acknowledged writes of the cache that nodes have reported as lost.
    fn lost(&self) -> Vec<&Event> {
        named(self.during, "cache_writes_lost").chain(named(self.after, "cache_writes_lost")).collect()
    }

    /// `has_counts` is true if a load has counted its own answers.
    fn noticed(&self, has_counts: bool) -> Vec<String> {
        let mut all = Vec::new();
        if self.left().len() < 2 {
            all.push(
                "Without a majority, no write to the database or the files could be acknowledged.".to_owned(),
            );
        }
        let mut doors = named(self.during, "front_door_moved");
        if let Some(e) = doors.rfind(|e| e.fact("door").starts_with("SQL") && e.fact("to") != "none") {
            all.push(format!(
                "After {}, the SQL proxy led new connections to {}.",
                self.since(e),
                e.fact("to")
            ));
        }
        for node in NODES.into_iter().filter(|_| !has_counts) {
            let counts = || named(self.reports, "clients_turned_away").filter(|e| e.who == node);
            let sum = |name: &str| counts().filter_map(|e| e.fact(name).parse::<u64>().ok()).sum::<u64>();
            all.extend(match (sum("refused"), sum("unknown")) {
                (0, 0) => None,
                (refused, 0) => Some(format!("{node} refused {}.", counted(refused, "request"))),
                (0, unknown) => {
                    Some(format!("{node} could not tell the outcome of {}.", counted(unknown, "write")))
                }
                (refused, unknown) => Some(format!(
                    "{node} refused {}, and could not tell the outcome of {}.",
                    counted(refused, "request"),
                    counted(unknown, "write")
                )),
            });
        }
        for e in self.lost() {
            let writes = counted(e.fact("writes").parse().unwrap_or_default(), "acknowledged write");
            all.push(format!("{} had to undo {writes} of the cache.", e.who));
        }
        let is_ended = self.during.iter().any(|event| self.it.has_ended(event));
        if (is_ended || matches!(self.it.kind, Kind::Down | Kind::PowerOff)) && !has_counts {
            all.push(format!(
                "Clients that were connected to {} lost their connections.",
                list(&self.it.nodes)
            ));
        }
        if all.is_empty() && !has_counts {
            all.push("No node recorded a refused request.".to_owned());
        }
        all
    }

    /// True if a node last started with this weaker mode.
    fn runs_with(&self, mode: &str) -> bool {
        let start = |node: &str| {
            named(self.before, "process_started").rfind(|e| e.who == node && e.facts.contains_key("member"))
        };
        NODES.into_iter().filter_map(start).any(|event| event.fact(mode) == "true")
    }

    fn safe(&self, answers: Option<Answers>) -> Vec<String> {
        if answers.is_some_and(|answers| !answers.valid) {
            return vec![
                "This run was not found valid. That does not show that this fault is the cause.".to_owned(),
            ];
        }
        let mut all = vec![match self.it.kind {
            Kind::Clock => "The log, not a clock, decides the order of writes, and leases use a clock that is never set. Only the dates and times that SQL takes from that clock are wrong.",
            Kind::PowerOff => "A write is acknowledged only after two disks have synced it, so a power cut loses no acknowledged row or file.",
            Kind::FullDisk => "A node acknowledges only what its disk has stored. It ends when the disk refuses a write, and later goes on from what is on the disk.",
            _ if self.left().len() < 2 => "A node without a majority refuses requests, so the copies can't come to contradict each other. Acknowledged rows and files stay on two disks.",
            Kind::Down => "Each acknowledged row and file is on two disks, so the remaining nodes have it, and only a node that has it can be elected.",
            Kind::CutOff | Kind::Frozen => "A write needs two disks, so one node alone can't acknowledge any write.",
            Kind::SlowDisk => "A write is still acknowledged only when two disks have it. It need not wait for a slow follower, and a slow leader asks another node to lead.",
            Kind::Aimed => "The servers have lost nothing. Whether an order is lost or doubled depends on what the application does next.",
            Kind::Links | Kind::Server | Kind::Other => "A write is acknowledged only when two disks have it, however late or often its messages arrive.",
        }.to_owned()];
        if self.runs_with("reads_locally") {
            all.push(
                "But this cluster reads locally, so a node that is behind can answer with old data."
                    .to_owned(),
            );
        } else if matches!(self.it.kind, Kind::CutOff | Kind::Frozen) && self.left().len() >= 2 {
            all.push("The other nodes acknowledge new writes only after the absent node's lease has expired, so that node never answers with old data.".to_owned());
        }
        if self.runs_with("cache_classic") {
            all.push("But the cache is classic, like Redis: a primary that is cut off goes on acknowledging writes, and loses them.".to_owned());
        } else if !self.lost().is_empty() || self.hits_leader() {
            all.push("Only a database of the cache that you have made async can lose its latest writes, because it acknowledges them before they are replicated.".to_owned());
        }
        all
    }
}
