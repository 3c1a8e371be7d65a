//! The supervisor's socket. Each connection carries one request and its answer, or a stream of changes; only the user who runs the
//! supervisor can connect.

use super::talk::{Answer, Ask, Deed, Done, LINE_BYTES_MAX};
use super::{NodeState, Supervisor, links, log, now};
use crate::fail::{Fail, Res, nearest};
use crate::faults::{self, Fault, Way};
use crate::home::Place;
use crate::slot::Slot;
use crate::task::spawn_local;
use plait_library::LinkRule;
use plait_proto::local::{self, Listener};
use std::rc::Rc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{Mutex, mpsc};

/// How long a connection may take to send its request.
const ASK_MAX: Duration = Duration::from_secs(5);
/// Timeout for running nodes to confirm new link rules.
const RULES_MAX: Duration = Duration::from_secs(2);

/// Binds the socket. Any existing socket file was left by a dead supervisor, because this supervisor holds
/// the lock.
pub(super) async fn bind(place: &Place) -> Res<Listener> {
    local::listen(&place.socket()).await.map_err(|e| Fail::file("listen at", &place.socket(), &e))
}

pub(super) async fn run(supervisor: Supervisor, listener: Listener, end: mpsc::Sender<&'static str>) {
    loop {
        match listener.accept().await {
            Ok(stream) => {
                spawn_local(serve(supervisor.clone(), stream, end.clone()));
            }
            Err(e) => {
                log(&format!("a connection was not accepted: {e}"));
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

async fn serve(supervisor: Supervisor, stream: UnixStream, end: mpsc::Sender<&'static str>) {
    let (read, mut write) = stream.into_split();
    let mut line = String::new();
    let mut reader = BufReader::new(read.take(LINE_BYTES_MAX));
    if !matches!(tokio::time::timeout(ASK_MAX, reader.read_line(&mut line)).await, Ok(Ok(n)) if n > 0) {
        return;
    }
    let asked: Result<Ask, _> = serde_json::from_str(&line);
    let read = reader.into_inner().into_inner();
    match asked {
        Ok(Ask::Watch) => return watch(&supervisor, read, write).await,
        Ok(Ask::Sweep { settings }) => return supervisor.serve_sweep(settings, read, write).await,
        _ => {}
    }
    let down = matches!(asked, Ok(Ask::Down));
    let answer = match asked {
        Ok(ask) => supervisor.answer(ask).await.unwrap_or_else(Answer::Fail),
        Err(e) => Answer::Fail(
            Fail::usage("the supervisor does not understand this question", e.to_string())
                .next("it may be of another version: plait down, then plait up"),
        ),
    };
    let mut text = serde_json::to_string(&answer).expect("an answer is JSON");
    text.push('\n');
    let _ = write.write_all(text.as_bytes()).await;
    let _ = write.shutdown().await;
    if down {
        let _ = end.send("`plait down`").await;
    }
}

/// Sends the overview now and after each change, until the client leaves. A slow client gets only the newest one.
async fn watch(supervisor: &Supervisor, mut read: OwnedReadHalf, mut write: OwnedWriteHalf) {
    let mut changes = supervisor.shown.subscribe();
    loop {
        let answer = Answer::Overview(Box::new(supervisor.overview()));
        let line = serde_json::to_string(&answer).expect("an answer is JSON") + "\n";
        if write.write_all(line.as_bytes()).await.is_err() {
            return;
        }
        tokio::select! {
            _ = changes.changed() => {}
            _ = read.read_u8() => return,
        }
    }
}

impl Supervisor {
    /// The queue of a request, and whether the request waits in it. A stop goes on when its command is killed, and the
    /// start that undoes it must come after its end. A kill never waits.
    fn queue_of(&self, ask: &Ask) -> Option<(Rc<Mutex<()>>, bool)> {
        let (name, waits) = match ask {
            Ask::Start { slot, .. } | Ask::Stop { slot, .. } => (slot.to_string(), true),
            Ask::Kill { slot } => (slot.to_string(), false),
            Ask::Act { unit, deed } if self.read().units.named(unit).is_some() => {
                (unit.clone(), matches!(deed, Deed::Start | Deed::Stop))
            }
            Ask::FollowPlan => (String::new(), true),
            _ => return None,
        };
        Some((self.write().turns.entry(name).or_default().clone(), waits))
    }

    pub(super) async fn answer(&self, ask: Ask) -> Res<Answer> {
        let is_attached = self.read().place.is_attached();
        match &ask {
            Ask::View
            | Ask::Overview
            | Ask::Watch
            | Ask::Keep
            | Ask::Down
            | Ask::Run { .. }
            | Ask::Cancel { .. } => {}
            Ask::StartUnit { name } if name == super::CONSOLE => {}
            _ => crate::attached::refuse(&self.read().place, "starting, stopping or breaking a node")?,
        }
        let queue = self.queue_of(&ask);
        let _turn = match &queue {
            Some((queue, true)) => Some(queue.lock().await),
            Some((queue, false)) => queue.try_lock().ok(),
            None => None,
        };
        let is_of_others = match &ask {
            Ask::Start { slot, .. }
            | Ask::Kill { slot }
            | Ask::Stop { slot, .. }
            | Ask::Pause { slot }
            | Ask::Resume { slot } => slot.at() > 0,
            Ask::Fault { ways, clocks, .. } => {
                !ways.is_empty() || clocks.iter().any(|(slot, _)| slot.at() > 0)
            }
            Ask::Disk { nodes, .. } => nodes.iter().any(|slot| slot.at() > 0),
            _ => false,
        };
        if is_of_others {
            crate::cluster::need_three(&self.read().place, "it has no other node, and no links")?;
        }
        let text = match ask {
            Ask::View => return Ok(Answer::View(self.view())),
            Ask::Overview | Ask::Watch | Ask::Sweep { .. } => {
                return Ok(Answer::Overview(Box::new(self.overview())));
            }
            Ask::StartUnit { name } => self.start_unit(&name)?,
            Ask::Run { work } => self.run_job(&work)?,
            Ask::Cancel { job } => self.cancel_job(&job)?,
            Ask::Keep => {
                self.write().kept = true;
                self.record();
                self.event(if is_attached { "attached" } else { "cluster_up" }, None, Vec::new());
                for slot in Slot::ALL {
                    self.clone().keep(slot).await;
                }
                "the cluster stays".into()
            }
            Ask::FollowPlan => self.follow_plan().await?,
            Ask::Act { unit, deed } => self.act(&unit, deed).await?,
            Ask::Start { slot, alone, refill } => {
                let done = self.start(slot, alone, refill)?;
                // A program that can't start says so in its state. The node serves without it.
                let _ = self.start_programs(&self.owned_by(slot));
                done
            }
            Ask::Kill { slot } => {
                self.note_deed("killed", slot);
                self.kill_programs(&self.owned_by(slot), NodeState::Killed);
                let done = self.kill(slot.into()).await;
                self.all_gone(&self.owned_by(slot)).await.and(done)?
            }
            Ask::Stop { slot, patience_ms } => {
                self.note_deed("stopped", slot);
                let cut = self.drain(&self.owned_by(slot)).await?;
                self.stop(slot.into(), Duration::from_millis(patience_ms)).await? + &cut
            }
            Ask::Pause { slot } => {
                self.note_deed("paused", slot);
                self.process(slot.into())?;
                self.set_frozen(&self.owned_by(slot), true);
                self.pause(slot.into())?
            }
            Ask::Resume { slot } => {
                self.note_deed("resumed", slot);
                let done = self.resume(slot.into());
                self.set_frozen(&self.owned_by(slot), false);
                let mut replaced = self.owned_by(slot);
                replaced.retain(|id| self.read().units[*id].state == NodeState::Never);
                // A program that can't start says so in its state.
                let _ = self.start_programs(&replaced);
                done?
            }
            Ask::PowerOff { slots } => {
                slots.iter().for_each(|slot| self.note_deed("powered_off", *slot));
                let programs: Vec<_> = slots.iter().flat_map(|slot| self.owned_by(*slot)).collect();
                self.kill_programs(&programs, NodeState::PoweredOff);
                let done = self.power_off(&slots).await;
                self.all_gone(&programs).await.and(done)?
            }
            Ask::Fault { text, ways, rule, clocks } => {
                return Ok(Answer::Done(self.make(text, (ways, rule), clocks).await));
            }
            Ask::Disk { text, nodes, rule } => {
                return Ok(Answer::Done(self.make(text, faults::of_disks(&nodes, rule), Vec::new()).await));
            }
            Ask::Aim { text, aim } => return self.aim(text, aim).await,
            Ask::Heal { id } => return self.heal(id).await,
            Ask::Down => {
                self.event(if is_attached { "detached" } else { "cluster_down" }, None, Vec::new());
                self.end_all().await;
                "all nodes have ended".into()
            }
        };
        Ok(Answer::Done(Done { text, ..Done::default() }))
    }

    /// Logs an event before a user's command acts on a node's process. Logs nothing if the node has no process.
    fn note_deed(&self, name: &str, slot: Slot) {
        if self.read().units[slot].process.is_some() {
            self.event(name, Some(slot), Vec::new());
        }
    }

    pub(super) async fn make(
        &self,
        text: String,
        (ways, rule): (Vec<Way>, LinkRule),
        clocks: Vec<(Slot, i64)>,
    ) -> Done {
        let id = {
            let mut state = self.write();
            state.faults_made += 1;
            let id = format!("f{}", state.faults_made);
            state.faults.push(Fault { id: id.clone(), text: text.clone(), ways, rule, clocks, since: now() });
            id
        };
        log(&format!("fault {id}: {text}"));
        self.event("fault_made", None, vec![("id", id.clone()), ("fault", text.clone())]);
        self.record();
        let pending = self.rules_settle().await;
        Done { text: format!("{id}: {text}"), faults: vec![id], pending }
    }

    async fn heal(&self, id: Option<String>) -> Res<Answer> {
        let healed: Vec<Fault> = {
            let mut state = self.write();
            let matches = |fault: &Fault| id.as_ref().is_none_or(|id| *id == fault.id);
            if let Some(id) = &id
                && !state.faults.iter().any(matches)
            {
                let standing: Vec<&str> = state.faults.iter().map(|fault| fault.id.as_str()).collect();
                let why = match standing.as_slice() {
                    [] => "no fault is active".to_owned(),
                    list => format!("these faults are active: {}", list.join(", ")),
                };
                let fail = Fail::state(format!("there is no fault '{id}'"), why);
                return Err(match nearest(id, standing) {
                    Some(near) => fail.next(format!("did you mean {near}?")),
                    None => fail.next("heal everything: plait heal --all"),
                });
            }
            let (healed, rest) = std::mem::take(&mut state.faults).into_iter().partition(matches);
            state.faults = rest;
            healed
        };
        let faults: Vec<String> = healed.iter().map(|fault| fault.id.clone()).collect();
        faults.iter().for_each(|id| self.aims.taps.heal(id));
        self.announce_primary();
        let list: Vec<String> = healed.iter().map(|fault| format!("{} ({})", fault.id, fault.text)).collect();
        let text = if list.is_empty() {
            "there was no fault to heal".into()
        } else {
            format!("healed {}", list.join(", "))
        };
        log(&text);
        // The event comes before its effects, or a story would place the recovery inside the fault.
        self.event("faults_healed", None, vec![("faults", faults.join(", "))]);
        self.record();
        let pending = self.rules_settle().await;
        Ok(Answer::Done(Done { text, faults, pending }))
    }

    /// Waits until every running node has confirmed its rules. Returns the nodes that did not confirm them in time.
    async fn rules_settle(&self) -> Vec<Slot> {
        self.change();
        self.until(RULES_MAX, |state| {
            Slot::ALL.into_iter().all(|slot| match state.units[slot].state {
                NodeState::Running => links::pending(state, slot).is_empty(),
                _ => !links::has_space_again(state, slot),
            })
        })
        .await;
        let state = self.read();
        let open = |slot: &Slot| state.units[*slot].state.up() && !links::pending(&state, *slot).is_empty();
        Slot::ALL.into_iter().filter(open).collect()
    }
}
