//! `XCLAIM` and `XAUTOCLAIM`: a consumer takes over pending entries from other consumers.

use super::{change_group, group};
use crate::args::{Args, is, maybe_int};
use crate::command::Cx;
use crate::fail::{Done, Fail, SYNTAX};
use crate::family::streams::args::{id, start, write_entry, write_id};
use crate::stream::{Entry, Group, GroupChange, Id, Name, Pending, Stream};
use plait_wire::resp::Reply;
use std::collections::BTreeMap;

/// The pending entries that a command has handled. Each was either claimed, or dropped because it is no
/// longer in the stream.
struct Claims<'a> {
    stream: &'a Stream,
    group: &'a Group,
    consumer: Name,
    now: u64,
    changed: BTreeMap<Id, Option<Pending>>,
    claimed: Vec<Entry<'a>>,
    /// True if only the ids are returned. Such a claim doesn't count as a delivery.
    just_id: bool,
}

/// Result of an attempt to claim an entry.
enum Claim {
    Claimed,
    /// The stream doesn't have the entry any more.
    Gone,
    /// The entry is not pending, or has not been idle for long enough.
    Refused,
}

impl<'a> Claims<'a> {
    fn new(now: u64, (stream, group): (&'a Stream, &'a Group), consumer: &[u8]) -> Claims<'a> {
        let (consumer, changed) = (group.name(consumer), BTreeMap::new());
        Claims { stream, group, consumer, now, changed, claimed: Vec::new(), just_id: false }
    }

    /// Claims an entry that was delivered at least `idle` ms ago. `set` may change the entry's `Pending` record.
    /// With `force`, the entry need not be pending.
    fn claim(&mut self, id: Id, idle: u64, force: bool, set: impl FnOnce(&mut Pending)) -> Claim {
        let before = self.changed.get(&id).map_or_else(|| self.group.pending().get(&id), Option::as_ref);
        let Some(entry) = self.stream.entries.get(id) else {
            if before.is_some() {
                self.changed.insert(id, None);
            }
            return Claim::Gone;
        };
        let count = match before {
            Some(pending) if self.now.saturating_sub(pending.delivered) >= idle => pending.count,
            None if force => 1,
            _ => return Claim::Refused,
        };
        let count = if self.just_id { count } else { count + 1 };
        let mut pending = Pending { consumer: self.consumer.clone(), delivered: self.now, count };
        set(&mut pending);
        self.changed.insert(id, Some(pending));
        self.claimed.push(entry);
        Claim::Claimed
    }

    fn write(&self, out: &mut Reply) {
        out.array(self.claimed.len());
        for entry in &self.claimed {
            if self.just_id { write_id(entry.id, out) } else { write_entry(entry, out) }
        }
    }

    fn changes(self) -> Vec<GroupChange> {
        let mut changes = Vec::with_capacity(self.changed.len() + 1);
        if !self.claimed.is_empty() {
            changes.push(GroupChange::Consumer { name: self.consumer, seen: Some(self.now) });
        }
        changes.extend(self.changed.into_iter().map(|(id, pending)| GroupChange::Pending { id, pending }));
        changes
    }
}

fn number(argument: &[u8], what: &'static str) -> Result<i64, Fail> {
    maybe_int(argument).ok_or(Fail::new(what))
}

/// The options of `XCLAIM`.
#[derive(Default)]
struct Options {
    delivered: Option<u64>,
    count: Option<u64>,
    force: bool,
    just_id: bool,
    last: Id,
}

impl Options {
    fn read(now: u64, args: Args) -> Result<Options, Fail> {
        let mut options = Options::default();
        // A negative time, or one in the future, is replaced by the present time.
        let time = |ms: i64| u64::try_from(ms).map_or(now, |ms| ms.min(now));
        let mut words = args.iter();
        while let Some(word) = words.next() {
            if is(word, "force") {
                options.force = true;
                continue;
            } else if is(word, "justid") {
                options.just_id = true;
                continue;
            }
            let unknown =
                || Fail::from(format!("ERR Unrecognized XCLAIM option '{}'", String::from_utf8_lossy(word)));
            let value = words.next().ok_or_else(unknown)?;
            if is(word, "idle") {
                let idle = number(value, "ERR Invalid IDLE option argument for XCLAIM")?;
                options.delivered = Some(time((now as i64).saturating_sub(idle)));
            } else if is(word, "time") {
                options.delivered = Some(time(number(value, "ERR Invalid TIME option argument for XCLAIM")?));
            } else if is(word, "retrycount") {
                let count = number(value, "ERR Invalid RETRYCOUNT option argument for XCLAIM")?;
                options.count = u64::try_from(count).ok();
            } else if is(word, "lastid") {
                options.last = id(value, 0)?;
            } else {
                return Err(unknown());
            }
        }
        Ok(options)
    }
}

pub fn xclaim(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let now = cx.now;
    let found = group(cx, &args[1], &args[2])?;
    let idle = number(&args[4], "ERR Invalid min-idle-time argument for XCLAIM")?;
    let idle = u64::try_from(idle).unwrap_or(0);
    let ids: Vec<Id> = args.skip(5).iter().map_while(|argument| id(argument, 0).ok()).collect();
    let options = Options::read(now, args.skip(5 + ids.len()))?;
    let mut claims = Claims::new(now, found, &args[3]);
    claims.just_id = options.just_id;
    for id in ids {
        claims.claim(id, idle, options.force, |pending| {
            pending.delivered = options.delivered.unwrap_or(now);
            pending.count = options.count.unwrap_or(pending.count);
        });
    }
    claims.write(out);
    let (_, group) = found;
    let position = GroupChange::Position { last: options.last, read: group.read };
    let goes_on = options.last > group.last;
    let mut changes = claims.changes();
    changes.extend(goes_on.then_some(position));
    change_group(cx, &args[1], &args[2], changes);
    Ok(())
}

/// Largest `COUNT` of `XAUTOCLAIM`.
const COUNT_MAX: i64 = i64::MAX / 16;
/// `XAUTOCLAIM` examines at most `LOOKS` times `COUNT` pending entries.
const LOOKS: usize = 10;

pub fn xautoclaim(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let idle = number(&args[4], "ERR Invalid min-idle-time argument for XAUTOCLAIM")?;
    let (idle, from) = (u64::try_from(idle).unwrap_or(0), start(&args[5])?);
    let (mut count, mut just_id) = (100, false);
    let mut options = args.skip(6).iter();
    while let Some(option) = options.next() {
        if is(option, "justid") {
            just_id = true;
        } else if let Some(number) = options.next().filter(|_| is(option, "count")) {
            let number = maybe_int(number).filter(|number| (1..=COUNT_MAX).contains(number));
            count = number.ok_or(Fail::new("ERR COUNT must be > 0"))? as usize;
        } else {
            return Err(SYNTAX);
        }
    }
    let now = cx.now;
    let found = group(cx, &args[1], &args[2])?;
    let mut claims = Claims::new(now, found, &args[3]);
    claims.just_id = just_id;
    let (mut gone, mut looks) = (Vec::new(), count.saturating_mul(LOOKS));
    let mut pending = found.1.pending().range(from..).map(|(id, _)| *id);
    let next = loop {
        let next = pending.next();
        let Some(id) = next.filter(|_| looks > 0 && count > 0) else { break next };
        looks -= 1;
        match claims.claim(id, idle, false, |_| {}) {
            Claim::Claimed => count -= 1,
            Claim::Refused => {}
            Claim::Gone => {
                count -= 1;
                gone.push(id);
            }
        }
    };
    out.array(3);
    write_id(next.unwrap_or_default(), out);
    claims.write(out);
    out.array(gone.len());
    gone.into_iter().for_each(|id| write_id(id, out));
    let changes = claims.changes();
    change_group(cx, &args[1], &args[2], changes);
    Ok(())
}
