//! An empty node that asks to join.
//!
//! The node has no log and no identity, and takes no part in the group. It keeps asking the other nodes until
//! the leader adds it and replies with the new incarnation.

use crate::envelope::Envelope;
use crate::group::{Config, Effect, Member};
use crate::message::Message;
use plait_base::{Incarnation, Index, Lane, MemberId, Mono, Now};

/// Ticks between two requests to join.
const JOIN_TICKS: u32 = 8;

pub(crate) struct Joining {
    config: Config,
    next_tick: Mono,
    next_request: Mono,
    /// True if a request to join must be sent now.
    asks: bool,
}

impl Joining {
    pub fn new(config: Config, now: Now) -> Joining {
        Joining { next_tick: now.mono + config.tick, next_request: now.mono, asks: false, config }
    }

    pub fn deadline(&self) -> Mono {
        self.next_tick
    }

    pub fn tick(&mut self, now: Now) {
        if now.mono < self.next_tick {
            return;
        }
        self.next_tick = now.mono + self.config.tick;
        if now.mono >= self.next_request {
            self.next_request = now.mono + self.config.tick * JOIN_TICKS;
            self.asks = true;
        }
    }

    /// Returns the member that this node has become, if the leader has accepted it.
    pub fn receive(&mut self, now: Now, envelope: &Envelope) -> Option<Member> {
        let accepted = envelope.messages.iter().find_map(|message| match message {
            Message::Welcome { nonce, incarnation } if *nonce == self.config.nonce => Some(*incarnation),
            _ => None,
        });
        let incarnation = accepted.filter(|incarnation| *incarnation > 0).map(Incarnation)?;
        let member = MemberId { slot: self.config.slot, incarnation };
        Some(Member::joined(self.config.clone(), now.mono, member))
    }

    pub fn frames(&mut self, out: &mut Vec<Effect>) {
        if std::mem::take(&mut self.asks) {
            for to in self.config.slot.others() {
                let messages = vec![Message::Join { nonce: self.config.nonce }];
                let envelope =
                    Envelope { from: None, confirmed: Default::default(), stored: Index::ZERO, messages };
                out.push(Effect::Send { to, lane: Lane::Fast, envelope });
            }
        }
    }
}
