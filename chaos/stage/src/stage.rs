//! The state that all tasks share, and the ways in which a task waits on the simulated clock.

use crate::buyers::Shop;
use crate::faults::Standing;
use crate::loads::Job;
use crate::messages::Messages;
use crate::sessions::Seats;
use crate::watch::Watch;
use plait_base::Slot;
use plait_replica::{Output, Reply, SessionId, State, Status, Ticket};
use plait_world::world::World;
use plait_world::world::hand::Note;
use std::cell::{Ref, RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::rc::Rc;
use std::task::Poll;

pub type Task = Pin<Box<dyn Future<Output = ()>>>;

pub struct Stage {
    pub world: World,
    pub watch: Watch,
    pub messages: Messages,
    pub is_ready: bool,
    /// False if no page shows the run, so that `watch` and `messages` can stay empty.
    pub is_watched: bool,
    /// Number of times that any node has worked.
    pub time_slices: u64,
    /// The faults of links, clocks and disks, and the number of all such faults so far.
    pub faults: Vec<Standing>,
    pub faults_made: u32,
    pub seats: Seats,
    /// The sessions that are open, and the requests whose replies a task awaits.
    pub sessions: BTreeSet<SessionId>,
    pub replies: BTreeMap<Ticket, Option<Reply>>,
    pub job: Option<Job>,
    pub shop: Shop,
    /// The files that `files put` may copy, by their names.
    pub local_files: BTreeMap<String, Vec<u8>>,
    /// The earliest time for which a task waits.
    pub alarm_ns: u64,
    pub spawned: Vec<Box<dyn FnOnce(Hand) -> Task>>,
}

impl Stage {
    pub fn new(world: World) -> Stage {
        Stage {
            watch: Watch::new(world.plan()),
            world,
            messages: Messages::default(),
            is_ready: false,
            is_watched: true,
            time_slices: 0,
            faults: Vec::new(),
            faults_made: 0,
            seats: Seats::new(),
            sessions: BTreeSet::new(),
            replies: BTreeMap::new(),
            job: None,
            shop: Shop::default(),
            local_files: BTreeMap::new(),
            alarm_ns: u64::MAX,
            spawned: Vec::new(),
        }
    }

    pub fn now(&self) -> u64 {
        self.world.now_ns()
    }

    /// Hands the world's notes to those who keep them. Returns true if one of them may concern a task.
    pub fn take_notes(&mut self) -> bool {
        let mut is_news = false;
        for note in std::mem::take(&mut self.world.hand().notes) {
            is_news |= !matches!(note, Note::Worked(_) | Note::Arrived(_));
            if self.is_watched {
                self.watch.note(&self.world, &note);
            }
            match note {
                Note::Sent(frame) if self.is_watched => {
                    let sent = self.messages.sent(frame);
                    if self.faults.iter().flat_map(|fault| &fault.drops).any(|which| which.has(sent)) {
                        self.world.move_frame(sent.frame.number, |_| None);
                    }
                }
                Note::Worked(_) => self.time_slices += 1,
                Note::Output(slot, output) if matches!(*output, Output::Stop(_)) => {
                    self.watch.endings[slot.at()] = Some("crashed");
                }
                Note::Arrived(number) => self.messages.arrived(number),
                Note::Output(_, output) => match *output {
                    Output::Reply { ticket, reply } => {
                        self.replies.entry(ticket).and_modify(|it| *it = Some(reply));
                    }
                    Output::Hangup { session } => drop(self.sessions.remove(&session)),
                    _ => {}
                },
                _ => {}
            }
        }
        is_news
    }

    /// Records an event as a cluster's supervisor would.
    pub fn tell(&mut self, who: impl ToString, name: &str, facts: &[(&str, String)]) {
        self.watch.tell(self.now(), who.to_string(), name, facts);
    }

    /// The status of a node that answers.
    pub fn status(&self, slot: Slot) -> Option<Status> {
        self.world.look_at(slot).filter(|_| !self.world.is_paused(slot)).map(|look| look.status)
    }

    pub fn serves(&self, slot: Slot) -> bool {
        self.status(slot).is_some_and(|status| status.state == State::Synced)
    }

    /// The node that leads the newest term, and is not paused.
    pub fn leader(&self) -> Option<Slot> {
        let term = |slot: Slot| {
            let node = self
                .world
                .node(slot)
                .filter(|node| node.leader() == Some(slot) && !self.world.is_paused(slot))?;
            Some((node.positions().term, slot))
        };
        Slot::ALL.into_iter().filter_map(term).max().map(|(_, slot)| slot)
    }

    pub fn is_cut_off(&self, slot: Slot) -> bool {
        slot.others().all(|other| self.world.is_cut(slot, other) || self.world.is_cut(other, slot))
    }
}

/// A task's hold on the stage. No borrow of the stage may last across an `await`.
#[derive(Clone)]
pub struct Hand(Rc<RefCell<Stage>>);

/// The result of a task, once it has ended.
pub struct Later<T>(Rc<RefCell<Option<T>>>);

impl Hand {
    pub fn new(stage: Stage) -> Hand {
        Hand(Rc::new(RefCell::new(stage)))
    }

    pub fn into_stage(self) -> Stage {
        Rc::into_inner(self.0).expect("all tasks are dropped").into_inner()
    }

    pub fn stage(&self) -> RefMut<'_, Stage> {
        self.0.borrow_mut()
    }

    pub fn look(&self) -> Ref<'_, Stage> {
        self.0.borrow()
    }

    pub fn now(&self) -> u64 {
        self.look().now()
    }

    pub fn spawn<T: 'static>(&self, work: impl AsyncFnOnce(Hand) -> T + 'static) -> Later<T> {
        let result = Rc::new(RefCell::new(None));
        let later = Later(result.clone());
        self.stage()
            .spawned
            .push(Box::new(|hand| Box::pin(async move { drop(result.replace(Some(work(hand).await))) })));
        later
    }

    pub async fn join<T>(&self, later: Later<T>) -> T {
        self.until(u64::MAX, |_| later.0.take()).await.expect("it waits for ever")
    }

    /// Waits until `look` finds something, which it tries after each message, reply and event.
    pub async fn until<T>(
        &self,
        patience_ns: u64,
        mut look: impl FnMut(&mut Stage) -> Option<T>,
    ) -> Option<T> {
        let end_ns = self.now().saturating_add(patience_ns);
        std::future::poll_fn(|_| {
            let mut stage = self.stage();
            let found = look(&mut stage);
            if found.is_some() || stage.now() >= end_ns {
                return Poll::Ready(found);
            }
            stage.alarm_ns = stage.alarm_ns.min(end_ns);
            Poll::Pending
        })
        .await
    }

    pub async fn until_true(&self, patience_ns: u64, mut holds: impl FnMut(&Stage) -> bool) -> bool {
        self.until(patience_ns, |stage| holds(stage).then_some(())).await.is_some()
    }

    pub async fn sleep(&self, ns: u64) {
        self.until_true(ns, |_| false).await;
    }
}
