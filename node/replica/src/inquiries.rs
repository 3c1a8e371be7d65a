//! Carries the questions of this node's searches to the other nodes, and the answers back.
//!
//! The inquiries themselves are in [`plait_sql::inquiries`]. All builds with rules 7 know these messages.

use crate::api::Output;
use crate::mail::Frame;
use crate::node::Replica;
use plait_base::{Lane, Now, Reader, Seqno, Slot, Wall, Writer, codec};
use plait_sql::inquiries::{Finding, Message, Question};
use plait_store::txn::Searched;
use plait_store::txn::locks::KeyRange;
use plait_store::{LockMode, TableId};

const QUESTION: u8 = 1;
const CLEAR: u8 = 2;
const UNDECIDED: u8 = 3;
const BUSY: u8 = 4;
const DEADLOCK: u8 = 5;

pub(crate) fn encode(message: &Message, w: &mut Writer) {
    match message {
        Message::Question(Question { number, since, is_awaited, searches }) => {
            w.u8(QUESTION).u64(*number).i64(since.0).bool(*is_awaited).varint(searches.len() as u64);
            for Searched { space: (table, index), mode, keys, skips } in searches {
                w.u32(table.0).varint(index.map_or(0, |at| at as u64 + 1)).u8(*mode as u8).bool(*skips);
                encode_keys(keys, w);
            }
        }
        Message::Answer { number, finding, locked } => {
            match finding {
                Finding::Clear(position) => w.u8(CLEAR).u64(*number).varint(position.0),
                Finding::Undecided => w.u8(UNDECIDED).u64(*number),
                Finding::Busy => w.u8(BUSY).u64(*number),
                Finding::Deadlock => w.u8(DEADLOCK).u64(*number),
            };
            w.varint(locked.len() as u64);
            for (table, keys) in locked {
                encode_keys(keys, w.u32(table.0));
            }
        }
    }
}

fn encode_keys(keys: &KeyRange, w: &mut Writer) {
    w.bytes(&keys.from).bool(keys.to.is_some()).bytes(keys.to.as_deref().unwrap_or_default());
}

pub(crate) fn decode(mut r: Reader<'_>) -> Result<Message, codec::Error> {
    let (tag, number) = (r.u8()?, r.u64()?);

    let message = match tag {
        QUESTION => {
            let (since, is_awaited) = (Wall(r.i64()?), r.bool()?);
            let searches = (0..r.count("searches")?).map(|_| searched(&mut r)).collect::<Result<_, _>>()?;
            Message::Question(Question { number, since, is_awaited, searches })
        }
        CLEAR => answer(number, Finding::Clear(Seqno(r.varint()?)), &mut r)?,
        UNDECIDED => answer(number, Finding::Undecided, &mut r)?,
        BUSY => answer(number, Finding::Busy, &mut r)?,
        DEADLOCK => answer(number, Finding::Deadlock, &mut r)?,
        tag => return Err(codec::Error::Tag { what: "a message of an inquiry", tag: tag.into() }),
    };
    r.end().map(|()| message)
}

fn answer(number: u64, finding: Finding, r: &mut Reader<'_>) -> Result<Message, codec::Error> {
    let locked = (0..r.count("locked rows")?).map(|_| Ok((TableId(r.u32()?), keys(r)?)));
    Ok(Message::Answer { number, finding, locked: locked.collect::<Result<_, codec::Error>>()? })
}

fn searched(r: &mut Reader<'_>) -> Result<Searched, codec::Error> {
    let space = (TableId(r.u32()?), (r.varint()? as u16 as usize).checked_sub(1));
    let (mode, skips) = (LockMode::decode(r)?, r.bool()?);
    Ok(Searched { space, mode, keys: keys(r)?, skips })
}

fn keys(r: &mut Reader<'_>) -> Result<KeyRange, codec::Error> {
    let from = r.bytes()?.to_vec();
    Ok(KeyRange { from, to: r.bool()?.then_some(r.bytes()?.to_vec()) })
}

impl Replica {
    pub(crate) fn inquiry_received(&mut self, now: Now, from: Slot, message: Message) {
        self.local.queues.take_inquiry(now.mono, from, message, self.rooms.store.state.applied());
    }

    pub(crate) fn send_inquiries(&mut self, now: Now) {
        let applied = self.rooms.store.state.applied();
        for (to, message) in self.local.queues.inquiry_messages(now.mono, self.config.slot, applied) {
            let bytes = self.encode(&Frame::Inquiry(message));
            self.out.push(Output::Send { to, lane: Lane::Fast, bytes });
        }
    }
}
