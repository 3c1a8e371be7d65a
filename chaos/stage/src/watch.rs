//! Remembers what the console would see of a real cluster: events, the nodes' trails, and the points of the timeline.
//!
//! Its times count from the beginning of the run, and all its lists are bounded.

use crate::MS;
use crate::entries::Entries;
use crate::ids::NewestIds;
use crate::observations::Observations;
use plait_base::{Mono, Now, Room, Slot, Wall};
use plait_replica::event::Class;
use plait_replica::trail::Trail;
use plait_replica::{Event as Told, Output, Refusal, Reply};
use plait_sql::Error;
use plait_story::{Answers, Event, Incident, Kind, Observation, Story};
use plait_world::plan::{Fault, Plan};
use plait_world::world::World;
use plait_world::world::hand::Note;
use serde::Serialize;
use serde_json::Value;

const EVENTS_MAX: usize = 2000;
const STORIES_MAX: usize = 12;
/// At this number of points, each second one is dropped, and later ones cover twice the time.
const POINTS_MAX: usize = 800;

/// Writes a second in each service, and the median and the 99th percentile of commits in milliseconds.
#[derive(Clone, Default, Serialize)]
pub struct Point {
    at: u64,
    rates: [u64; 3],
    latency: Option<[f64; 2]>,
    /// The answers that the clients of a load got since the last point.
    clients: Option<Observation>,
}

#[derive(Default)]
pub struct Watch {
    pub events: Vec<Event>,
    /// Number of all events so far.
    pub told: u64,
    pub trails: [Trail; 3],
    pub entries: Entries,
    pub ids: NewestIds,
    pub clients: Observations,
    /// The faults that the plan had at its beginning.
    pub planned: Vec<Fault>,
    /// How each node's last process was ended, if a person did that.
    pub endings: [Option<&'static str>; 3],
    /// The newest seqno that any node has applied in each room.
    pub seqnos: [u64; Room::ALL.len()],
    pub points: Vec<Point>,
    /// Messages a second on each link.
    pub link_rates: [[u64; 3]; 3],
    point_ns: u64,
    since_ns: u64,
    /// Counts since the last point.
    sent: [[u64; 3]; 3],
    applied: [u64; Room::ALL.len()],
    commits_ns: Vec<u64>,
    /// For each node, the requests that it has refused, and those that it has left without an outcome.
    turned_away: [[u64; 2]; 3],
}

impl Watch {
    pub fn new(plan: &Plan) -> Watch {
        Watch {
            planned: plan.faults.clone(),
            point_ns: 250 * MS,
            points: vec![Point::default()],
            ..Watch::default()
        }
    }

    pub fn tell(&mut self, now_ns: u64, who: String, name: &str, facts: &[(&str, String)]) {
        if self.events.len() == EVENTS_MAX {
            self.events.drain(..EVENTS_MAX / 4);
        }
        let facts = facts.iter().map(|(name, value)| ((*name).to_owned(), value.clone().into())).collect();
        self.events.push(Event {
            who,
            wall_us: now_ns / 1000,
            name: name.to_owned(),
            facts,
            document: Value::Null,
        });
        self.told += 1;
    }

    pub fn note(&mut self, world: &World, note: &Note) {
        let now_ns = world.now_ns();
        if now_ns >= self.since_ns + self.point_ns {
            self.add_point(now_ns);
        }
        match note {
            Note::Sent(frame) => self.sent[frame.from.at()][frame.to.at()] += 1,
            Note::Worked(slot) => {
                let Some(node) = world.node(*slot) else { return };
                self.trails[slot.at()].mark(Mono(now_ns), node.positions());
                self.entries.note(*slot, node);
            }
            Note::Started(slot) => {
                (self.trails[slot.at()], self.endings[slot.at()]) = Default::default();
                let Some(status) = world.look_at(*slot).map(|look| look.status) else { return };
                let facts = [
                    ("member", status.member.map_or("none".to_owned(), |member| member.to_string())),
                    ("seqno", status.seqno.to_string()),
                    ("galera_compat", status.galera_compat.to_string()),
                    ("cache_classic", status.cache_classic.to_string()),
                    (
                        "reads_locally",
                        (status.galera_compat || status.reads == plait_replica::Reads::Local).to_string(),
                    ),
                ];
                self.tell(now_ns, slot.to_string(), "process_started", &facts);
            }
            Note::Ended(slot) => {
                let state = self.endings[slot.at()].unwrap_or("killed").to_owned();
                self.tell(
                    now_ns,
                    slot.to_string(),
                    "process_ended",
                    &[("state", state), ("how", "everything that was only in its memory is gone".to_owned())],
                );
            }
            Note::Output(slot, output) => {
                self.note_ids(world, *slot, output);
                self.output(now_ns, *slot, output);
            }
            Note::Arrived(_) => {}
        }
    }

    fn note_ids(&mut self, world: &World, slot: Slot, output: &Output) {
        if let Output::Event(Told::Ordered { index, id, verdict, summary: Some(summary), .. }) = output
            && verdict == "done"
            && let Some(node) = world.node(slot)
        {
            self.ids.note(slot, node, index.0, *id, *summary);
        }
    }

    fn output(&mut self, now_ns: u64, slot: Slot, output: &Output) {
        match output {
            Output::Reply { reply, .. } => match reply {
                Reply::Refused(Refusal::NotPrimary { .. }) | Reply::Store(Err(Error::NotPrimary { .. })) => {
                    self.turned_away[slot.at()][0] += 1
                }
                Reply::Refused(Refusal::Unknown { .. }) | Reply::Store(Err(Error::Unknown { .. })) => {
                    self.turned_away[slot.at()][1] += 1
                }
                _ => {}
            },
            Output::Event(event) => {
                self.trails[slot.at()].note(Mono(now_ns), event);
                let (room, seqno) = match event {
                    Told::Ordered { seqno, id, .. } => (id.room, seqno.0),
                    Told::CacheOrdered { seqno, .. } => (Room::Cache, seqno.0),
                    // The versions are news only in a plan, whose faults may upgrade the nodes.
                    Told::VersionsAgreed { .. } if self.planned.is_empty() => return,
                    _ if event.class() == Class::State => {
                        return self.tell(now_ns, slot.to_string(), event.name(), &event.fields());
                    }
                    _ => return,
                };
                if seqno > self.seqnos[room.at()] {
                    self.seqnos[room.at()] = seqno;
                    self.applied[room.at()] += 1;
                }
            }
            _ => {}
        }
    }

    /// Notes that a node has confirmed a commit.
    pub fn answered(&mut self, slot: Slot, seqno: u64, asked_ns: u64, now_ns: u64) {
        self.trails[slot.at()].answered(seqno, Mono(asked_ns), Mono(now_ns));
        self.commits_ns.push(now_ns - asked_ns);
    }

    pub fn tell_turned_away(&mut self, now_ns: u64) {
        for (slot, [refused, unknown]) in Slot::ALL.into_iter().zip(std::mem::take(&mut self.turned_away)) {
            if refused + unknown > 0 {
                self.tell(
                    now_ns,
                    slot.to_string(),
                    "clients_turned_away",
                    &[("refused", refused.to_string()), ("unknown", unknown.to_string())],
                );
            }
        }
    }

    fn add_point(&mut self, now_ns: u64) {
        self.tell_turned_away(now_ns);
        let span_ms = (now_ns - std::mem::replace(&mut self.since_ns, now_ns)) / MS;
        let rate = |count: u64| count * 1000 / span_ms;
        self.link_rates = std::mem::take(&mut self.sent).map(|from| from.map(rate));
        let (applied, mut commits) =
            (std::mem::take(&mut self.applied), std::mem::take(&mut self.commits_ns));
        commits.sort_unstable();
        let latency = (!commits.is_empty())
            .then(|| [50, 99].map(|percent| commits[commits.len() * percent / 100] as f64 / 1e6));
        let rates = [Room::Store, Room::Cache, Room::Files].map(|room| rate(applied[room.at()]));
        let last_ms = self.points.last().map_or(0, |point| point.at);
        let recent = self.clients.all().iter().rev().take_while(|it| it.to_us / 1000 > last_ms);
        let clients = recent.copied().reduce(Observation::joined);
        self.points.push(Point { at: now_ns / MS, rates, latency, clients });
        if self.points.len() == POINTS_MAX {
            self.points = self.points.iter().step_by(2).cloned().collect();
            self.point_ns *= 2;
        }
    }

    /// The newest `max` writes of each node. One that is down takes the names of tables from another.
    pub fn trails(&self, world: &World, max: usize) -> [Value; 3] {
        let now = Now { mono: Mono(world.now_ns()), wall: Wall((world.now_ns() / 1000) as i64) };
        Slot::ALL.map(|slot| {
            let node = [slot].into_iter().chain(slot.others()).find_map(|slot| world.node(slot));
            node.map_or(Value::Null, |node| self.trails[slot.at()].json(node, now, u64::MAX, max))
        })
    }

    /// The stories of the newest faults, oldest first.
    pub fn stories(&self, world: &World) -> Vec<Story> {
        let now_ms = world.now_ns() / MS;
        let planned = self.planned.iter().filter(|fault| fault.at_ms <= now_ms).map(|fault| {
            let slots = Some(fault.kind.slots()).filter(|slots| !slots.is_empty()).unwrap_or(vec![1, 2, 3]);
            Incident {
                word: fault.kind.name().to_owned(),
                on: String::new(),
                kind: Kind::of_simulator(fault.kind.name()),
                say: fault.kind.say(),
                nodes: slots.iter().map(|n| format!("n{n}")).collect(),
                from_us: fault.at_ms * 1000,
                to_us: (fault.until_ms <= now_ms).then(|| fault.until_ms * 1000),
            }
        });
        let mut all: Vec<Incident> = planned.chain(plait_story::incidents(&self.events)).collect();
        all.sort_by_key(|fault| fault.from_us);
        let of_units = plait_story::unit_faults(&self.events);
        let every = [&all[..], &of_units].concat();
        let answers = |fault: &Incident| Answers::during(fault, &every, self.clients.all());

        let newest = |faults: &[Incident]| faults.len().saturating_sub(STORIES_MAX)..faults.len();
        let mut stories: Vec<Story> =
            newest(&all).map(|at| plait_story::tell(&all, at, &self.events, answers(&all[at]))).collect();
        stories.extend(
            newest(&of_units).map(|at| plait_story::tell_of_unit(&of_units, at, answers(&of_units[at]))),
        );
        stories.sort_by_key(|story| story.from_us);
        stories.drain(..stories.len().saturating_sub(STORIES_MAX));

        // With a planted bug, the reasons why a fault is safe no longer hold.
        if world.plan().bug.is_some() || !world.violations().is_empty() {
            stories.iter_mut().for_each(|story| story.safe.clear());
        }
        stories
    }
}
