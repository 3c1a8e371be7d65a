//! The machine's input queues. Each kind of input has its own bounded queue; senders wait when it is full.

use crate::disk::Done;
use crate::edge::cache::Outbox;
use crate::edge::files::Call;
use crate::peers::Incoming;
use crate::shim::Rule;
use crate::task;
use plait_base::{BootEpoch, Slot};
use plait_replica::{CacheInput, Input, SessionId};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};

/// Bound of the queue of control messages.
const CONTROL_MAX: usize = 64;

/// An input from a client's connection.
#[derive(Debug)]
pub enum Asked {
    Request {
        session: SessionId,
        request: plait_replica::Request,
        reply: ReplyTo,
    },
    /// The client has disconnected.
    Closed {
        session: SessionId,
    },
    /// A client of the cache has connected. Its answers go to `to`.
    CacheOpened {
        client: SessionId,
        input: CacheInput,
        to: Outbox,
    },
    Cache {
        client: SessionId,
        input: CacheInput,
    },
    /// A request to the files.
    Files {
        request: plait_replica::tree::Request,
        call: Call,
    },
}

/// The channel for an answer, plus the `id` and `lane` that identify the request to the receiver.
#[derive(Debug)]
pub struct ReplyTo {
    /// This channel is unbounded, but holds at most one answer per request and one `Hangup` per session.
    pub to: mpsc::UnboundedSender<Answer>,
    pub id: u64,
    pub lane: u32,
}

#[derive(Debug)]
pub enum Answer {
    Reply {
        id: u64,
        lane: u32,
        reply: plait_replica::Reply,
    },
    /// The session ends after all earlier answers have been delivered.
    Hangup {
        session: SessionId,
    },
}

/// A request from the supervisor or an administrator.
#[derive(Debug)]
pub enum Control {
    Account(oneshot::Sender<Account>),
    Metrics(oneshot::Sender<String>),
    /// Asks for the newest `max` operations in entries up to the index `until`, as JSON.
    Trail {
        until: u64,
        max: usize,
        to: oneshot::Sender<String>,
    },
    /// Asks for the risks that the node has noted, as JSON. With `reset`, it first forgets those of statements.
    Risks {
        reset: bool,
        to: oneshot::Sender<String>,
    },
    SetLink {
        to: Slot,
        rule: Rule,
    },
    /// Shifts the wall clock by this many microseconds.
    SetClock {
        wall_us: i64,
    },
    SetDisk(crate::disk::fault::Rule),
    Heal,
    /// If this node is the leader, it transfers the leadership to the named node, or else to any other.
    HandOver(Option<Slot>),
    Dead {
        peer: Slot,
        epoch: BootEpoch,
    },
    Flow(oneshot::Sender<Vec<String>>),
    PowerOff(oneshot::Sender<String>),
    /// Delays the answer to the next commit. The sender is told when that has begun.
    WithholdAnswer(oneshot::Sender<()>),
    Shutdown {
        why: String,
    },
}

/// The state machine's status, and details about its connections, disk and mount.
#[derive(Debug, Clone)]
pub struct Account {
    pub slot: Slot,
    pub status: plait_replica::Status,
    pub draining: bool,
    /// True until the last change of membership is on disk.
    pub recovering: bool,
    /// `None` until the node has joined.
    pub reach: Option<plait_base::reach::Reach>,
    pub receiving: Option<plait_replica::Receiving>,
    pub state_bytes: u64,
    pub memory: Option<plait_replica::MemoryStatus>,
    pub space: Option<plait_replica::SpaceStatus>,
    pub peers: [PeerAccount; 3],
    pub disk: crate::disk::Figures,
    pub requests: u64,
    pub uptime_ms: u64,
    /// Where the files are mounted, or the reason why they are not.
    pub mounted: Result<PathBuf, String>,
    /// True if the mount may show old names and attributes (`files.classic`).
    pub files_classic: bool,
}

#[derive(Debug, Clone, Default)]
pub struct PeerAccount {
    pub up: bool,
    pub rule: Rule,
    pub frames: u64,
    pub dropped: u64,
}

impl Account {
    /// The reason why this node should get no traffic. `None`: it is ready.
    pub fn unready(&self) -> Option<String> {
        let status = &self.status;
        if self.draining {
            return Some("it is stopping".into());
        }
        if let Some(index) = status.refused_entry {
            return Some(format!(
                "entry {index} ended its process twice and is not tried again; see its event `panic`"
            ));
        }
        if status.state == plait_replica::State::Synced {
            return None;
        }
        let reached = |slot: Slot| self.peers[slot.at()].up && !self.peers[slot.at()].rule.cut;
        if status.voters.len() != 1 && !self.slot.others().any(reached) {
            return Some("it reaches no other node".into());
        }
        let leader = status.leader.map_or("no leader is known".to_owned(), |slot| format!("{slot} leads"));
        let doing = match self.receiving {
            Some(it) if it.reads_back => {
                format!("; it checks the {} MiB that {} has sent", it.bytes >> 20, it.from)
            }
            Some(it) => format!("; it has got {} MiB of all data from {}", it.bytes >> 20, it.from),
            None if status.member.is_some_and(|me| !status.voters.contains(&me)) => {
                "; it does not vote yet".into()
            }
            None => String::new(),
        };
        Some(format!("it is {} and not Synced; {leader}{doing}", status.state.word()))
    }
}

/// The sending ends of the queues. Cloning is cheap.
#[derive(Debug, Clone)]
pub struct Doors {
    pub asked: mpsc::Sender<Asked>,
    pub control: mpsc::Sender<Control>,
    pub slow: Arc<crate::slow::SlowStatements>,
    pub traffic: Arc<crate::edge::mysql::traffic::Traffic>,
    /// The connections of MySQL clients, once their door is open.
    pub sql_places: Arc<std::sync::OnceLock<Arc<crate::edge::places::Places>>>,
    pub budget: plait_base::Budget,
    draining: watch::Sender<bool>,
    leader: watch::Sender<Option<Slot>>,
    is_primary: watch::Sender<bool>,
    sessions: Arc<AtomicU64>,
}

impl Doors {
    /// Returns a new session id, unique in this process.
    pub fn session(&self) -> SessionId {
        SessionId(self.sessions.fetch_add(1, Relaxed) + 1)
    }

    /// Refuses new requests from now on. Requests in flight are still answered.
    pub fn drain(&self) {
        self.draining.send_replace(true);
    }

    pub fn draining(&self) -> bool {
        *self.draining.borrow()
    }

    /// The Raft leader, as far as this node knows. The leader is also the cache's primary.
    pub fn leader(&self) -> watch::Receiver<Option<Slot>> {
        self.leader.subscribe()
    }

    pub fn set_leader(&self, leader: Option<Slot>) {
        self.leader.send_if_modified(|known| std::mem::replace(known, leader) != leader);
    }

    /// True while this node is the cache's primary. A leader is not the primary at the beginning and the end of its term.
    pub fn is_primary(&self) -> watch::Receiver<bool> {
        self.is_primary.subscribe()
    }

    pub fn set_primary(&self, is_primary: bool) {
        self.is_primary.send_if_modified(|known| std::mem::replace(known, is_primary) != is_primary);
    }

    /// Returns when the node begins to stop.
    pub async fn drained(&self) {
        let mut draining = self.draining.subscribe();
        draining.wait_for(|draining| *draining).await.expect("a sender of it is at hand");
    }

    /// Asks for a checkpoint now. Returns whether the machine accepted the request.
    pub async fn checkpoint(&self, within: Duration) -> bool {
        let answer = tokio::time::timeout(within, self.ask_once(plait_replica::Request::Checkpoint)).await;
        matches!(answer, Ok(Some(plait_replica::Reply::Done)))
    }

    /// Makes one request in a session of its own. `None`: the node is stopping, and the outcome is unknown.
    pub async fn ask_once(&self, request: plait_replica::Request) -> Option<plait_replica::Reply> {
        /// Guard that closes the session on drop, even if the call is cancelled.
        struct Open<'a>(&'a Doors, SessionId);
        impl Drop for Open<'_> {
            fn drop(&mut self) {
                self.0.close(self.1);
            }
        }
        let (to, mut answers) = mpsc::unbounded_channel();
        let open = Open(self, self.session());
        self.asked
            .send(Asked::Request { session: open.1, request, reply: ReplyTo { to, id: 0, lane: 0 } })
            .await
            .ok()?;
        match answers.recv().await? {
            Answer::Reply { reply, .. } => Some(reply),
            Answer::Hangup { .. } => None,
        }
    }

    /// Reports a disconnected client without waiting.
    pub fn close(&self, session: SessionId) {
        let gone = Asked::Closed { session };
        if let Err(mpsc::error::TrySendError::Full(gone)) = self.asked.try_send(gone) {
            let asked = self.asked.clone();
            task::spawn(async move {
                let _ = asked.send(gone).await;
            });
        }
    }
}

/// Creates the queues of requests and of control messages. They exist before the rest of the node, so that an early
/// signal is not lost.
pub fn doors(inbox_max: usize) -> (Doors, mpsc::Receiver<Control>, mpsc::Receiver<Asked>) {
    let (asked, askeds) = mpsc::channel(inbox_max);
    let (control, controls) = mpsc::channel(CONTROL_MAX);
    let doors = Doors {
        asked,
        control,
        slow: Arc::default(),
        traffic: Arc::default(),
        sql_places: Arc::default(),
        budget: Default::default(),
        draining: watch::Sender::new(false),
        leader: watch::Sender::new(None),
        is_primary: watch::Sender::new(false),
        sessions: Arc::default(),
    };
    (doors, controls, askeds)
}

/// The receiving ends of the queues.
pub struct Inbox {
    pub control: mpsc::Receiver<Control>,
    pub done: mpsc::UnboundedReceiver<Done>,
    pub presence: mpsc::Receiver<()>,
    pub frames: Incoming,
    pub asked: mpsc::Receiver<Asked>,
}

/// One batch of ready inputs, the most urgent first.
#[derive(Debug, Default)]
pub struct Ready {
    pub control: Vec<Control>,
    pub done: Vec<Done>,
    pub presence: Vec<()>,
    /// Frames of the fast lane come first.
    pub frames: Vec<Input>,
    pub asked: Vec<Asked>,
}

impl Inbox {
    /// Takes all ready inputs, and returns true if there were any. `open` is false while the disk queue is too
    /// long. In that case no requests are taken, and frames are taken only from the fast lane.
    pub fn poll(&mut self, cx: &mut Context<'_>, ready: &mut Ready, open: bool, each_max: usize) -> bool {
        let mut any = self.frames.poll(cx, &mut ready.frames, !open, each_max);

        // Polling an empty queue registers a waker. That is needed only if the node has nothing else to do.
        for may_wait in [false, true] {
            macro_rules! take {
                ($queue:expr, $taken:expr) => {
                    any |= (may_wait || !$queue.is_empty())
                        && matches!($queue.poll_recv_many(cx, &mut $taken, each_max), Poll::Ready(1..))
                };
            }
            take!(self.control, ready.control);
            take!(self.done, ready.done);
            take!(self.presence, ready.presence);
            if open {
                take!(self.asked, ready.asked);
            }
            if any {
                return true;
            }
        }
        false
    }
}

impl TryFrom<Done> for Input {
    /// The error describes how the data directory was lost. The node must stop.
    type Error = String;

    fn try_from(done: Done) -> Result<Input, String> {
        match done {
            Done::Persisted { token } => Ok(Input::Persisted { token }),
            Done::DiskFailed { token, why } => Ok(Input::DiskFailed { token, why }),
            Done::Read { token, found } => Ok(Input::ReadDone { token, found }),
            Done::Checkpoint(answer) => Ok(Input::Checkpoint(answer)),
            Done::Contents(answer) => Ok(Input::Contents(answer)),
            Done::Space(space) => Ok(Input::Space(space)),
            Done::DirectoryGone { why } => Err(why),
        }
    }
}
