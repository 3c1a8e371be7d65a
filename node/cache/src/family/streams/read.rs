//! What `XREAD` and `XREADGROUP` have in common.

use crate::args::{Args, int, is, maybe_int};
use crate::client::{Need, Nil};
use crate::command::Cx;
use crate::fail::{Fail, SYNTAX};
use crate::users::Context;
use crate::value::Blob;
use plait_wire::resp::Reply;

/// Maximum number of entries per stream for a read that was blocked, if the client gave no `COUNT`.
const COUNT_AFTER_WAITING: usize = 1000;

/// The arguments of `XREAD` and `XREADGROUP`.
pub struct Read<'a> {
    args: Args<'a>,
    /// Deadline of a blocking read, in ms since 1970; 0: no deadline; `None`: the read doesn't block.
    until: Option<u64>,
    /// Maximum number of entries to return per stream.
    pub count: usize,
    /// The names of the group and of the consumer.
    pub group: Option<(&'a [u8], &'a [u8])>,
    /// True if the entries need no `XACK`.
    pub no_ack: bool,
    /// Number of streams.
    len: usize,
    /// The key whose change woke the blocked command; `None` if the command was not blocked.
    pub woken_by: Option<Blob>,
}

impl<'a> Read<'a> {
    pub fn new(cx: &Cx, args: Args<'a>) -> Result<Read<'a>, Fail> {
        let in_group = is(&args[0], "xreadgroup");
        let mut read = Read {
            args,
            until: None,
            count: 0,
            group: None,
            no_ack: false,
            len: 0,
            woken_by: cx.client.woken_by.clone(),
        };
        let mut at = 1;
        while let Some(word) = args.get(at) {
            let more = args.len() - at - 1;
            if is(word, "block") && more > 0 {
                if cx.client.context == Context::Script {
                    let name = String::from_utf8_lossy(&args[0]);
                    return Err(Fail::from(format!(
                        "ERR {name} command is not allowed with BLOCK option from scripts"
                    )));
                }
                at += 1;
                read.until = Some(until(cx, &args[at])?);
            } else if is(word, "count") && more > 0 {
                at += 1;
                read.count = usize::try_from(int(&args[at])?).unwrap_or(0);
            } else if is(word, "streams") && more > 0 {
                if more % 2 == 1 {
                    return Err(Fail::new(
                        "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.",
                    ));
                }
                read.len = more / 2;
                break;
            } else if is(word, "group") && more > 1 {
                read.group = args.get(at + 1).zip(args.get(at + 2));
                at += 2;
            } else if is(word, "noack") {
                read.no_ack = true;
            } else {
                return Err(SYNTAX);
            }
            if !in_group && (read.group.is_some() || read.no_ack) {
                let option = if read.no_ack { "NOACK" } else { "GROUP" };
                return Err(Fail::from(format!(
                    "ERR The {option} option is only supported by XREADGROUP. You called XREAD instead."
                )));
            }
            at += 1;
        }
        if read.len == 0 {
            return Err(SYNTAX);
        }
        if in_group && read.group.is_none() {
            return Err(Fail::new("ERR Missing GROUP option for XREADGROUP"));
        }
        if read.count == 0 {
            read.count = if read.woken_by.is_some() { COUNT_AFTER_WAITING } else { usize::MAX };
        }
        Ok(read)
    }

    /// The keys, each with its id argument. Reading starts after that id.
    pub fn streams(&self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> + use<'a> {
        let rest = self.args.skip(self.args.len() - 2 * self.len);
        rest.take(self.len).iter().zip(rest.skip(self.len).iter())
    }

    /// True if the stream at this key may have new entries.
    pub fn may_have_new(&self, key: &[u8]) -> bool {
        self.woken_by.as_deref().is_none_or(|one| one == key)
    }

    /// The arguments before the ids.
    pub fn head(&self) -> Args<'a> {
        self.args.take(self.args.len() - self.len)
    }

    /// Handles a read that has found no entries. If the client wants to wait, `command` runs when one of the streams
    /// changes.
    pub fn wait(&self, cx: &mut Cx, command: Args, out: &mut Reply) {
        let Some(until) = self.until else { return out.nil_array() };
        let keys: Vec<_> = self.streams().map(|(key, _)| key).collect();
        let need = self.group.map_or(Need::Value("stream"), |(name, _)| Need::Group(name.into()));
        cx.block_for(need, command, &keys, until, Nil::Array, out);
    }
}

/// Parses a time-out in milliseconds and returns the deadline.
fn until(cx: &Cx, argument: &[u8]) -> Result<u64, Fail> {
    let ms = maybe_int(argument).ok_or(Fail::new("ERR timeout is not an integer or out of range"))?;
    match u64::try_from(ms) {
        Ok(0) => Ok(0),
        Ok(ms) => Ok(cx.now + ms),
        Err(_) => Err(Fail::new("ERR timeout is negative")),
    }
}

/// Writes the header of a reply for `len` streams. Then call [`write_key`] at the start of each stream.
pub fn write_len(len: usize, out: &mut Reply) {
    if out.three { out.map(len) } else { out.array(len) }
}

/// Writes the name of a stream. The caller writes the entries next.
pub fn write_key(key: &[u8], out: &mut Reply) {
    if !out.three {
        out.array(2);
    }
    out.bulk(key);
}
