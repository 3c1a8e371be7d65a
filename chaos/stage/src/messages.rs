//! The newest messages between the nodes: what they say, and what a person can do to them.

use crate::stage::{Hand, Stage};
use crate::{MS, SECOND, faults};
use plait_base::Slot;
use plait_consensus::Message;
use plait_replica::Frame as Content;
use plait_words::fail::{Fail, Res};
use plait_world::world::net::Frame;
use serde_json::{Value, json};
use std::cell::OnceCell;
use std::collections::{BTreeMap, VecDeque};

/// Numbers of messages that are kept, and of those that a frame shows.
const KEPT_MAX: usize = 256;
const SHOWN_MAX: usize = 40;
const STEP_NS_MAX: u64 = 5 * SECOND;
const REPEAT_AFTER_NS: u64 = 20 * MS;

#[derive(Clone)]
pub struct Sent {
    pub frame: Frame,
    has_arrived: bool,
    /// Its kinds and sentences, the most telling one first.
    words: OnceCell<Vec<(&'static str, String)>>,
}

impl Sent {
    fn new(frame: Frame) -> Sent {
        Sent { frame, has_arrived: false, words: OnceCell::new() }
    }

    fn words(&self) -> &[(&'static str, String)] {
        self.words.get_or_init(|| {
            let other = match Content::decode(self.frame.from, &self.frame.bytes) {
                Ok(Content::Consensus(envelope)) if !envelope.messages.is_empty() => {
                    let mut all: Vec<_> = envelope.messages.iter().map(Message::say).collect();
                    all.sort_by_key(|(kind, _)| Message::KINDS.iter().position(|known| known == kind));
                    all.dedup();
                    return all;
                }
                Ok(Content::Consensus(_)) => "I am still catching up. Keep the entries that I lack.",
                Ok(Content::Snapshot(_)) => "This asks for a part of a copy of all data, or carries one.",
                Ok(Content::Contents(_)) => {
                    "This is about the content of a file, which travels beside the log."
                }
                Ok(Content::RowQueues(_)) => "This is about the queue for a row that is read FOR UPDATE.",
                Ok(Content::Inquiry(_)) => "This asks for open writes among searched keys, or answers that.",
                Ok(Content::Lag(_, Some(report))) if report.is_crowded => {
                    "A disk is crowded. Let all writers wait for a checkpoint."
                }
                Ok(Content::Lag(true, _)) => {
                    "My checkpoint lags. Let the writers of the cache and the files wait."
                }
                Ok(Content::Lag(false, Some(_))) => "This says how much space my disk has.",
                Ok(Content::Lag(false, None)) => "My checkpoint has caught up. The writers may go on.",
                Err(_) => "This was damaged on its way.",
            };
            vec![("other", other.to_owned())]
        })
    }

    pub fn is(&self, kind: &str) -> bool {
        self.words().iter().any(|(own, _)| *own == kind)
    }

    fn line(&self) -> String {
        format!("{} to {}: {}", self.frame.from, self.frame.to, self.words()[0].1)
    }
}

/// One message by its number, or those of a kind on some links.
#[derive(Debug, Clone)]
pub enum Which {
    Number(u64),
    Kind(String, Vec<(Slot, Slot)>),
}

impl Which {
    pub fn parse(words: &[String]) -> Res<Which> {
        match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            [number] if let Ok(number) = number.parse() => Ok(Which::Number(number)),
            [kind] if Message::KINDS.contains(&kind) => Ok(Which::Kind(kind.to_owned(), Vec::new())),
            [kind, links] if Message::KINDS.contains(&kind) => {
                Ok(Which::Kind(kind.to_owned(), faults::ways(links)?))
            }
            _ => Err(Fail::usage(
                format!("'{}' names no message", words.join(" ")),
                format!("the kinds are {}", Message::KINDS.join(", ")),
            )
            .next("for example: vote n3>n2")),
        }
    }

    pub fn has(&self, sent: &Sent) -> bool {
        match self {
            Which::Number(number) => sent.frame.number == *number,
            Which::Kind(kind, ways) => {
                (ways.is_empty() || ways.contains(&(sent.frame.from, sent.frame.to))) && sent.is(kind)
            }
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub enum Mishap {
    Drop,
    Delay(u64),
    Deliver,
    Repeat,
}

#[derive(Default)]
pub struct Messages(VecDeque<Sent>);

impl Messages {
    pub fn sent(&mut self, frame: Frame) -> &Sent {
        if self.0.len() == KEPT_MAX {
            self.0.pop_front();
        }
        self.0.push_back(Sent::new(frame));
        &self.0[self.0.len() - 1]
    }

    pub fn arrived(&mut self, number: u64) {
        self.0
            .iter_mut()
            .rfind(|sent| sent.frame.number == number)
            .into_iter()
            .for_each(|sent| sent.has_arrived = true);
    }

    pub fn newest(&self) -> u64 {
        self.0.back().map_or(0, |sent| sent.frame.number)
    }

    /// True if a message after the number `seen` is wanted. Then all count as seen.
    pub fn any_new(&self, seen: &mut u64, is_wanted: impl FnMut(&Sent) -> bool) -> bool {
        let seen = std::mem::replace(seen, self.newest());
        self.0.iter().rev().take_while(|sent| sent.frame.number > seen).any(is_wanted)
    }
}

/// The newest `max` messages and all that are under way, by their numbers. The latter have their times of arrival.
fn known(stage: &Stage, max: usize) -> BTreeMap<u64, (Sent, Option<u64>)> {
    let past = stage.messages.0.iter().rev().take(max).map(|sent| (sent.frame.number, (sent.clone(), None)));
    past.chain(
        stage
            .world
            .under_way()
            .map(|(due_ns, frame)| (frame.number, (Sent::new(frame.clone()), Some(due_ns)))),
    )
    .collect()
}

/// The messages for a frame, newest first.
pub fn json(stage: &Stage) -> Value {
    let one = |(sent, due): &(Sent, Option<u64>)| {
        let Frame { number, from, to, sent_ns, bytes, .. } = &sent.frame;
        let fate = due.map_or(if sent.has_arrived { "arrived" } else { "lost" }, |_| "under way");
        json!({
            "number": number, "from": from.to_string(), "to": to.to_string(), "sent": sent_ns, "due": due, "fate": fate,
            "bytes": bytes.len(), "says": sent.words(),
        })
    };
    known(stage, SHOWN_MAX).values().rev().take(2 * SHOWN_MAX).map(one).collect()
}

/// Does something to the newest such message. Only a repetition works on one that is no longer under way.
pub fn meddle(stage: &mut Stage, mishap: Mishap, which: &Which) -> Res<String> {
    let all = known(stage, if matches!(mishap, Mishap::Repeat) { KEPT_MAX } else { 0 });
    let (sent, _) = all.values().rfind(|(sent, _)| which.has(sent)).ok_or_else(|| {
        Fail::state("no such message is under way", "it has arrived already, or has not been sent yet")
            .next("pause the time, and step to such a message")
    })?;
    let (number, now_ns) = (sent.frame.number, stage.now());
    match mishap {
        Mishap::Drop => stage.world.move_frame(number, |_| None),
        Mishap::Delay(ns) => stage.world.move_frame(number, |due_ns| Some(due_ns + ns)),
        Mishap::Deliver => stage.world.move_frame(number, |_| Some(now_ns)),
        Mishap::Repeat => stage.world.repeat_frame(&sent.frame, REPEAT_AFTER_NS),
    }
    stage.world.disturb();
    let done = match mishap {
        Mishap::Drop => "dropped".to_owned(),
        Mishap::Delay(ns) => format!("delayed by {} ms", ns / MS),
        Mishap::Deliver => "delivered".to_owned(),
        Mishap::Repeat => "sent again".to_owned(),
    };
    Ok(format!("message {number} is {done} ({})", sent.line()))
}

/// Waits until such a message is sent.
pub async fn step(hand: &Hand, which: &Which) -> Res<String> {
    let mut seen = hand.look().messages.newest();
    let found = hand.until(STEP_NS_MAX, |stage| {
        stage
            .messages
            .any_new(&mut seen, |sent| which.has(sent))
            .then(|| stage.messages.0.iter().rfind(|sent| which.has(sent)).map(Sent::line))?
    });
    found.await.ok_or_else(|| {
        Fail::timeout("no such message came", format!("{} s have passed", STEP_NS_MAX / SECOND))
            .next("go back in time")
    })
}
