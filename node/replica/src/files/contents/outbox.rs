//! Sends chunks to one peer in pieces, with a window of bytes that are not acknowledged yet.
//!
//! The window grows while acknowledgements come promptly, and shrinks when they wait in a queue. So a slow link is kept
//! busy, and entries of the log wait only briefly behind its pieces. The idea is LEDBAT's (RFC 6817).
//! Invariant: a piece is sent again only after something that was sent later has arrived.

use super::message::{Message, Piece};
use plait_base::{Bytes, Digest, Mono};
use plait_files::zoo::{self, Bug};
use std::collections::VecDeque;
use std::time::Duration;

/// The window shrinks if an acknowledgement takes this much longer than the fastest one.
const QUEUED_MAX: Duration = Duration::from_millis(50);
/// The largest window is this many times the smallest one.
const GROWTH_MAX: usize = 128;
/// A piece fills at most this fraction of the window.
const PIECES_IN_WINDOW: usize = 4;
const UNACKNOWLEDGED_MAX: usize = 256;
/// Interval of probes while no acknowledgement comes.
const PROBE_AFTER: Duration = Duration::from_millis(100);
/// After a pause of this length the link is measured again.
const IDLE: Duration = Duration::from_secs(1);
/// If the peer answers nothing for this long, all its pieces are discarded. It fetches what it lacks.
const SILENT_MAX: Duration = Duration::from_secs(10);

struct Sent {
    number: u64,
    at: Mono,
    piece: Piece,
    cancelled: bool,
}

pub(super) struct Outbox {
    queue: VecDeque<Piece>,
    queued_bytes: usize,
    unacknowledged: VecDeque<Sent>,
    unacknowledged_bytes: usize,
    /// Number of the last piece or probe.
    number: u64,
    window: usize,
    window_min: usize,
    /// The shortest time for an acknowledgement since the link was idle.
    fastest: Duration,
    /// Time of the last acknowledgement, or of the first piece after all earlier ones were acknowledged.
    heard: Mono,
    probed: Mono,
    /// Time at which the peer last acknowledged a piece.
    pub progress: Mono,
}

impl Outbox {
    pub fn new(window_min: usize) -> Outbox {
        let window_min = window_min.max(PIECES_IN_WINDOW);
        Outbox {
            queue: VecDeque::new(),
            queued_bytes: 0,
            unacknowledged: VecDeque::new(),
            unacknowledged_bytes: 0,
            number: 0,
            window: window_min,
            window_min,
            fastest: Duration::MAX,
            heard: Mono(0),
            probed: Mono(0),
            progress: Mono(0),
        }
    }

    /// Bytes that wait for room in the window.
    pub fn queued_bytes(&self) -> usize {
        self.queued_bytes
    }

    /// True if a part of this chunk is not acknowledged yet.
    pub fn has(&self, name: &Digest) -> bool {
        let sent = self.unacknowledged.iter().filter(|sent| !sent.cancelled).map(|sent| &sent.piece);
        sent.chain(&self.queue).any(|piece| piece.name == *name)
    }

    pub fn push(&mut self, name: Digest, bytes: Bytes, confirm: bool) {
        self.queued_bytes += bytes.len();
        self.queue.push_back(Piece { name, total: bytes.len() as u32, at: 0, bytes, confirm });
    }

    /// Sends no more of this chunk.
    pub fn cancel(&mut self, name: &Digest) {
        self.queue.retain(|piece| piece.name != *name);
        self.queued_bytes = self.queue.iter().map(|piece| piece.bytes.len()).sum();
        self.unacknowledged.iter_mut().for_each(|sent| sent.cancelled |= sent.piece.name == *name);
    }

    /// Returns the next piece, if the window has room for it.
    pub fn next(&mut self, now: Mono) -> Option<Message> {
        let first = self.queue.front_mut()?;
        if self.unacknowledged.is_empty() {
            if now.since(self.heard) > IDLE {
                (self.window, self.fastest) = (self.window_min, Duration::MAX);
            }
            self.heard = now;
        }
        let bytes = first.bytes.len().min(self.window / PIECES_IN_WINDOW);
        if self.unacknowledged_bytes + bytes > self.window || self.unacknowledged.len() >= UNACKNOWLEDGED_MAX
        {
            return None;
        }
        let piece = Piece { bytes: first.bytes.split_to(bytes), ..first.clone() };
        first.at += bytes as u32;
        self.queue.pop_front_if(|rest| rest.bytes.is_empty());
        self.queued_bytes -= bytes;
        self.unacknowledged_bytes += bytes;
        self.number += 1;
        self.unacknowledged.push_back(Sent {
            number: self.number,
            at: now,
            piece: piece.clone(),
            cancelled: false,
        });
        Some(Message::Piece { number: self.number, piece })
    }

    /// Takes an acknowledgement. A lane keeps its order, so all earlier pieces without one count as lost.
    pub fn got(&mut self, now: Mono, number: u64) {
        // A higher number answers an earlier process of this node.
        if number > self.number {
            return;
        }
        self.heard = now;
        let mut lost = Vec::new();
        while let Some(sent) = self.unacknowledged.pop_front_if(|sent| sent.number <= number) {
            self.unacknowledged_bytes -= sent.piece.bytes.len();
            if sent.number == number {
                self.progress = now;
                self.adapt(now.since(sent.at), sent.piece.bytes.len());
            } else if !sent.cancelled {
                lost.push(sent.piece);
            }
        }
        lost.into_iter().rev().for_each(|piece| self.send_again(piece));
    }

    fn send_again(&mut self, piece: Piece) {
        self.queued_bytes += piece.bytes.len();
        self.queue.push_front(piece);
    }

    fn adapt(&mut self, took: Duration, bytes: usize) {
        self.fastest = self.fastest.min(took);
        if took - self.fastest <= QUEUED_MAX {
            // A window that holds nothing back says nothing about the link.
            let more = if self.queue.is_empty() { 0 } else { bytes };
            self.window = (self.window + more).min(self.window_min.saturating_mul(GROWTH_MAX));
        } else if self.window > self.window_min {
            self.window = self.window.saturating_sub(bytes / 2 + 1).max(self.window_min);
        } else {
            // Even the smallest window takes this long, so the link itself has become slower.
            self.fastest = took;
        }
    }

    /// At a tick: returns a probe if one is due.
    pub fn tick(&mut self, now: Mono) -> Option<Message> {
        if self.unacknowledged.is_empty() || now.since(self.heard.max(self.probed)) < PROBE_AFTER {
            return None;
        }
        if now.since(self.heard) >= SILENT_MAX {
            *self = Outbox { number: self.number, progress: self.progress, ..Outbox::new(self.window_min) };
            return None;
        }
        self.probed = now;
        self.number += 1;
        if zoo::on(Bug::SentAgainBlindly) {
            self.got(now, self.number);
        }
        Some(Message::Probe { number: self.number })
    }
}

#[cfg(test)]
mod tests {
    use super::super::assembly::Assembly;
    use super::*;
    use plait_base::Draws;

    struct Link {
        bytes_per_s: u64,
        delay: Duration,
        loss_per_mille: u64,
    }

    /// Sends 20 chunks of 1 MiB. Returns the time for all, the bytes on the link, and the longest wait for the link.
    fn transfer(seed: u64, link: &Link) -> (Duration, usize, Duration) {
        let mut draws = Draws::new(seed, "link", 0);
        let content: Bytes = (0..1 << 20).map(|at: u32| (at % 251) as u8).collect();
        let (mut outbox, mut assembly) = (Outbox::new(64 << 10), Assembly::default());
        (0..20).for_each(|n| outbox.push(Digest([n; 32]), content.clone(), true));
        let (mut on_its_way, mut arrived) = (VecDeque::new(), std::collections::BTreeSet::new());
        let (mut now, mut free, mut bytes, mut longest) = (Mono(0), Mono(0), 0, Duration::ZERO);
        while arrived.len() < 20 {
            now = now + Duration::from_millis(1);
            assert!(now.since(Mono(0)) < Duration::from_secs(600), "seed {seed}: it does not end");
            while let Some((_, message)) = on_its_way.pop_front_if(|(due, _)| *due <= now) {
                let (Message::Piece { number, .. } | Message::Probe { number }) = message else { panic!() };
                if let Message::Piece { piece, .. } = message
                    && let Some(whole) = assembly.add(now, piece)
                {
                    assert!(whole.bytes == content);
                    arrived.insert(whole.name);
                }
                if !draws.chance(link.loss_per_mille) {
                    outbox.got(now, number);
                }
            }
            for message in outbox.tick(now).into_iter().chain(std::iter::from_fn(|| outbox.next(now))) {
                bytes += message.size();
                free =
                    free.max(now) + Duration::from_secs_f64(message.size() as f64 / link.bytes_per_s as f64);
                longest = longest.max(free.since(now));
                if !draws.chance(link.loss_per_mille) {
                    on_its_way.push_back((free + link.delay, message));
                }
            }
        }
        (now.since(Mono(0)), bytes, longest)
    }

    #[test]
    fn a_slow_link_carries_each_byte_once_and_its_queue_stays_short() {
        for (bytes_per_s, delay_ms, queue_ms) in
            [(2_500_000, 1, 150), (125_000, 1, 1200), (12_500_000, 160, 400)]
        {
            let link = Link { bytes_per_s, delay: Duration::from_millis(delay_ms), loss_per_mille: 0 };
            let (took, bytes, longest) = transfer(0, &link);
            assert!(bytes < 21 << 20, "{bytes_per_s}: {bytes} bytes");
            assert!(took.as_secs_f64() < bytes as f64 / bytes_per_s as f64 + 1.5, "{bytes_per_s}: {took:?}");
            assert!(longest < Duration::from_millis(queue_ms), "{bytes_per_s}: {longest:?}");
        }
    }

    #[test]
    fn lost_pieces_and_acknowledgements_cost_only_themselves() {
        for seed in 0..10 {
            let link = Link { bytes_per_s: 2_500_000, delay: Duration::from_millis(5), loss_per_mille: 200 };
            let (_, bytes, _) = transfer(seed, &link);
            assert!(bytes < 40 << 20, "seed {seed}: {bytes} bytes");
        }
    }
}
