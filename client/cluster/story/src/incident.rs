//! Finds the faults in a list of events, each with its beginning and its end.

use crate::event::Event;
use serde::Serialize;

/// Nodes that are stopped or lose their power within this time count as one incident, in microseconds.
const TOGETHER_US: u64 = 500_000;
pub(crate) const NODES: [&str; 3] = ["n1", "n2", "n3"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// The processes have ended.
    Down,
    /// The processes have ended, and lost what they had not synced.
    PowerOff,
    Frozen,
    /// The node has no link to any other node.
    CutOff,
    /// Some links are cut, slow or lossy.
    Links,
    Clock,
    /// The disks refuse all writes, so the processes end.
    FullDisk,
    SlowDisk,
    /// A front door waits to fail one request.
    Aimed,
    /// A real server has reported a trouble of its own.
    Server,
    Other,
}

impl Kind {
    /// The kind of the simulator's fault with this name.
    pub fn of_simulator(name: &str) -> Kind {
        match name {
            "kill" | "kill_all" | "wipe" => Kind::Down,
            "crash" => Kind::PowerOff,
            "pause" => Kind::Frozen,
            "partition" => Kind::CutOff,
            "cut" | "one_way" | "clog" | "slow" | "loss" | "duplicate" | "reorder" | "throttle" => {
                Kind::Links
            }
            "wall_jump" => Kind::Clock,
            _ => Kind::Other,
        }
    }
}

/// One fault. Times are microseconds, on the clock of the events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incident {
    pub kind: Kind,
    /// The fault as a clause, as in `n1 was killed`.
    pub say: String,
    /// Its name and its target in a history, as in `kill` and `n1`.
    pub word: String,
    pub on: String,
    pub nodes: Vec<String>,
    pub from_us: u64,
    /// `None` if the fault still stands.
    pub to_us: Option<u64>,
}

impl Incident {
    /// True if its nodes can neither vote nor store writes.
    pub(crate) fn removes_nodes(&self) -> bool {
        matches!(self.kind, Kind::Down | Kind::PowerOff | Kind::Frozen | Kind::CutOff | Kind::FullDisk)
    }

    /// True if the event is the end of a process, and this fault is the full disk that has caused it.
    pub(crate) fn has_ended(&self, event: &Event) -> bool {
        self.kind == Kind::FullDisk
            && self.stands_at(event.wall_us)
            && self.nodes.contains(&event.who)
            && event.name == "process_ended"
            && event.fact("state") == "crashed"
    }

    pub(crate) fn stands_at(&self, us: u64) -> bool {
        self.from_us <= us && self.to_us.is_none_or(|to| us < to)
    }
}

/// Joins names, as in `n1, n2 and n3`.
pub(crate) fn list(names: &[impl AsRef<str>]) -> String {
    let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    match names.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => names.concat(),
    }
}

/// The faults that the supervisor has recorded, oldest first.
pub fn incidents(events: &[Event]) -> Vec<Incident> {
    let mut found: Vec<Incident> = Vec::new();
    // Events up to this index belong to the previous incident, if they have its name.
    let mut taken: Option<(&str, usize)> = None;
    for (at, event) in events.iter().enumerate() {
        let later = &events[at..];
        if event.name == "fault_made" {
            found.push(of_links(event, later));
        } else if let Some((kind, was, were)) = of_process(event)
            && !found.iter().any(|fault| fault.has_ended(event))
            && taken.is_none_or(|(name, until)| name != event.name || until < at)
        {
            let together = matches!(&*event.name, "stopped" | "powered_off");
            let near =
                later.iter().take_while(|other| together && other.wall_us < event.wall_us + TOGETHER_US);
            let mut group: Vec<(usize, &Event)> =
                near.enumerate().filter(|(_, e)| e.name == event.name).collect();
            group.extend(group.is_empty().then_some((0, event)));
            taken = Some((&event.name, at + group[group.len() - 1].0));
            let mut nodes: Vec<String> = group.iter().map(|(_, event)| event.who.clone()).collect();
            nodes.sort();
            nodes.dedup();
            let back = |node: &String| {
                let ends = |e: &&Event| {
                    e.who == *node
                        && (e.name == "process_started" || kind == Kind::Frozen && e.name == "resumed")
                };
                // In a quick rolling restart, the first node is back before the last one stops.
                let own = group.iter().rfind(|(_, event)| event.who == *node).map_or(0, |(after, _)| *after);
                later[own + 1..].iter().find(ends).map(|event| event.wall_us)
            };
            let to_us =
                nodes.iter().map(back).collect::<Option<Vec<u64>>>().and_then(|all| all.into_iter().max());
            let say = format!("{} {}", list(&nodes), if nodes.len() == 1 { was } else { were });
            let (word, on) = (word_of(event).to_owned(), nodes.join(","));
            found.push(Incident { kind, say, word, on, nodes, from_us: event.wall_us, to_us });
        }
    }
    found
}

/// The name of the fault that an event of a process begins.
pub(crate) fn word_of(event: &Event) -> &'static str {
    match event.name.as_str() {
        "killed" => "kill",
        "stopped" => "stop",
        "paused" => "pause",
        "powered_off" => "power-off",
        _ => "crash",
    }
}

fn of_process(event: &Event) -> Option<(Kind, &'static str, &'static str)> {
    NODES.contains(&event.who.as_str()).then_some(())?;
    Some(match event.name.as_str() {
        "killed" => (Kind::Down, "was killed", "were killed"),
        "stopped" => (Kind::Down, "was stopped gracefully", "were stopped gracefully"),
        "paused" => (Kind::Frozen, "was paused", "were paused"),
        "powered_off" => (Kind::PowerOff, "was powered off", "were powered off"),
        "process_ended" if event.fact("state") == "crashed" => (Kind::Down, "crashed", "crashed"),
        _ => return None,
    })
}

/// Reads a fault of links, clocks or disks, as in `cut n1|n2,n3` or `slow n1-n2 by 80±0 ms`.
fn of_links(event: &Event, later: &[Event]) -> Incident {
    let text = event.fact("fault");
    let (verb, rest) = text.split_once(' ').unwrap_or((text, ""));
    let named = |text: &str| -> Vec<String> {
        NODES.iter().filter(|node| text.contains(**node)).map(|node| (*node).to_owned()).collect()
    };
    let (left, right) = rest.split_once(['|', '-', '>']).unwrap_or((rest, ""));
    let (left, right, all) = (named(left), named(right), named(rest));
    let links = match (rest.contains('>'), all.len()) {
        (true, 2) => format!("the link from {} to {} was", list(&left), list(&right)),
        (true, _) => format!("the links from {} to {} were", list(&left), list(&right)),
        (false, 2) => format!("the link between {} was", list(&all)),
        (false, _) => format!("the links from {} to {} and back were", list(&left), list(&right)),
    };
    let disks = match &all[..] {
        [node] => format!("the disk of {node} was"),
        _ => format!("the disks of {} were", list(&all)),
    };
    let (kind, say, nodes) = match verb {
        "cut" if all.len() == 3 && !rest.contains('>') => {
            let (one, two) = if left.len() == 1 { (left, right) } else { (right, left) };
            (Kind::CutOff, format!("{} was cut off from {}", list(&one), list(&two)), one)
        }
        "cut" => (Kind::Links, format!("{links} cut"), all),
        "clock" => {
            let by = rest.rsplit(' ').next().unwrap_or_default();
            (Kind::Clock, format!("the clock of {} was shifted by {by}", list(&all)), all)
        }
        "aim" => (Kind::Aimed, format!("a fault was aimed at one request ({rest})"), Vec::new()),
        "full-disk" => (Kind::FullDisk, format!("{disks} full"), all),
        "slow-disk" => {
            let by = rest.split_once(" by ").unwrap_or_default().1;
            (Kind::SlowDisk, format!("{disks} slow, by {by} for each sync"), all)
        }
        _ => (Kind::Links, format!("{links} impaired ({text})"), all),
    };
    let id = event.fact("id");
    let ends = |e: &&Event| {
        e.name == "cluster_down"
            || e.name == "faults_healed" && e.fact("faults").split(", ").any(|one| one == id)
    };
    let on = if matches!(verb, "cut" | "full-disk") { rest } else { rest.split(' ').next().unwrap_or(rest) };
    Incident {
        kind,
        say,
        word: verb.to_owned(),
        on: on.to_owned(),
        nodes,
        from_us: event.wall_us,
        to_us: later.iter().find(ends).map(|e| e.wall_us),
    }
}
