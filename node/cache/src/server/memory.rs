//! What commands may take of the node's memory, beside their keys: for a change on its way, an answer, or a subscription.
//! A change must also fit the [`headroom`] of the disks.
//!
//! Invariant: a command that is refused for want of memory or disk space has changed nothing.

use super::Server;
use crate::args::{Args, maybe_int};
use crate::cache::{Cache, Mark};
use crate::client::Client;
use crate::command::{Cx, Row, flag};
use crate::fail::{Done, Fail};
use plait_base::headroom::{self, Headroom, Sizing};
use plait_base::rare::{self, Site};

/// A change may have one such part of the cluster's lowest budget, because each replica holds it about four times.
const CHANGE_PARTS: u64 = 16;
/// The primary holds a change so many times more, until it is committed.
const CHANGE_COPIES: u64 = 5;
/// What an element or a step of a script adds to the size of a change: a fifth of its slot and of its inverse.
const ELEMENT_BYTES: u64 = 48;
/// The memory of a subscription or a watched key, beside the copies of its name.
const LISTED_BYTES: u64 = 200;
/// Commands that Redis allows in a full cache may exceed the share by one such part. So a full queue can still be drained.
const GRACE_PARTS: u64 = 16;

/// Returns whether a command can make the replicated state larger. Each write can, unless it is listed here.
pub(super) fn may_grow(row: &Row) -> bool {
    const REMOVING: &str = "del unlink getdel persist move swapdb flushdb flushall flush delete destroy delconsumer setid \
        lpop rpop lmpop blpop brpop blmpop lrem ltrim hdel srem spop xack xdel xtrim zrem zremrangebyrank \
        zremrangebyscore zremrangebylex zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop";
    row.has(flag::WRITE) && REMOVING.split(' ').all(|name| name != row.name) || row.name == "setuser"
}

/// The size of the change that a command with these arguments makes, unless it copies other values.
pub(super) fn change_bytes(args: Args) -> u64 {
    args.iter().map(|arg| arg.len() as u64 + ELEMENT_BYTES).sum()
}

/// The largest offset among the arguments of `SETBIT` or `BITFIELD`, in bytes.
fn bit_offset(args: Args) -> u64 {
    let is_access = |word: &[u8]| ["set", "incrby"].iter().any(|name| crate::args::is(word, name));
    let places = (2..args.len()).filter(|at| *at == 2 || *at >= 4 && is_access(&args[at - 2]));
    let bytes = places.filter_map(|at| match &args[at] {
        // The number counts fields of up to 64 bits.
        [b'#', number @ ..] => maybe_int(number).map(|fields| fields.saturating_mul(8)),
        number => maybe_int(number).map(|bits| bits / 8),
    });
    bytes.max().unwrap_or(0).max(0) as u64
}

fn disk_full() -> Fail {
    Fail::from(format!("OOM {}", headroom::DISK_FULL))
}

impl Server {
    pub(crate) fn no_memory(&self, what: &str, remedy: &str) -> Fail {
        Fail::from(format!("OOM {}", self.budget.refusal(what, remedy)))
    }

    /// Takes up the headroom that the disks have with the present keys.
    pub fn set_headroom(&mut self, cache: &Cache, headroom: Headroom) {
        self.headroom = headroom;
        self.used_at_headroom = Server::used_memory(cache);
    }

    /// The most that an answer, or the values of a script, may take now. A list that grows is copied once.
    pub(crate) fn spare_bytes(&self) -> u64 {
        (self.budget.allowance() / 2).max(self.budget.modest_bytes())
    }

    /// The largest change that this node and each replica could hold now.
    pub(crate) fn change_bytes_max(&self) -> u64 {
        let here = self.budget.allowance() / CHANGE_COPIES;
        here.min(self.budget.part(CHANGE_PARTS)).max(self.budget.modest_bytes())
    }

    /// Returns whether a change of an allowed size should wait for the memory that a checkpoint holds. It asks for twice
    /// its room, because other threads allocate too until it is admitted.
    pub(super) fn must_wait_for_memory(&self, bytes: u64) -> bool {
        bytes > self.budget.modest_bytes()
            && bytes <= self.budget.part(CHANGE_PARTS)
            && self.budget.is_freeing()
            && !self.budget.admits(2 * CHANGE_COPIES * bytes)
    }

    pub(crate) fn admit_change(&self, bytes: u64) -> Done {
        if bytes > 0 && rare::forced(Site::CacheChangeRefused) {
            return Err(Fail::from(format!("OOM {}", rare::REFUSAL)));
        }
        let on_disk = self.headroom.operation_bytes_max();
        if bytes > on_disk {
            return Err(Fail::from(format!(
                "OOM {}",
                headroom::too_large(bytes, on_disk, "Write less at once")
            )));
        }
        if bytes <= self.budget.modest_bytes() || bytes <= self.change_bytes_max() {
            return Ok(());
        }
        Err(self.no_memory("The change", "Write less at once"))
    }

    /// Refuses something that `grows` the state, if the keys have outgrown their share, or the node's memory or disk is
    /// used up.
    pub(crate) fn admit_growth(&self, cache: &Cache, grows: impl FnOnce() -> bool) -> Done {
        let used = Server::used_memory(cache);
        let is_beyond_share = self.is_full && {
            let share = self.budget.cache_bytes_max();
            used > share.saturating_add(share / GRACE_PARTS)
        };
        let lacks_memory = is_beyond_share || self.is_exhausted;
        let lacks_disk = self.headroom.after_growth(used.saturating_sub(self.used_at_headroom)).is_full();

        match (lacks_memory || lacks_disk) && grows() {
            false => Ok(()),
            true if lacks_disk => Err(disk_full()),
            true => {
                Err(self.no_memory("More data", "Delete keys or scripts, acknowledge entries of streams"))
            }
        }
    }

    /// Refuses to deliver so many entries of streams at once, if that change would be too large.
    pub(crate) fn admit_deliveries(&self, entries: usize) -> Done {
        self.admit_change(entries as u64 * 2 * ELEMENT_BYTES).map_err(|fail| {
            match fail.0.ends_with(rare::REFUSAL) {
                true => fail,
                false => self.no_memory("The delivery", "Use a lower COUNT"),
            }
        })
    }

    /// Refuses further subscriptions and watched keys of a client that has too many.
    fn admit_listing(&self, client: &mut Client, args: Args) -> Done {
        if !client.listens() && client.watched.is_empty() {
            client.listed_bytes = 0;
        }
        let names = args.skip(1).iter().map(|name| 2 * name.len() as u64 + LISTED_BYTES);
        let bytes = client.listed_bytes + names.sum::<u64>();
        let count = client.subscriptions() + client.shard_channels.len() + client.watched.len() + args.len();

        // The sum never falls while the client has any, so their number bounds it too.
        if !self.budget.admits(bytes.min(count as u64 * (64 << 10))) {
            return Err(self.no_memory("The client", "Subscribe to or watch fewer names"));
        }
        client.listed_bytes = bytes;
        Ok(())
    }
}

impl Cx<'_> {
    /// Refuses a script or transaction whose changes since `mark` are too large together.
    pub(super) fn admit_since(&self, mark: &Mark) -> Done {
        let bytes =
            self.cache.bytes_since(mark) as u64 + self.cache.changes_since(mark) as u64 * ELEMENT_BYTES;
        // A short change can make a large value, as SETBIT does.
        self.server.admit_change(bytes.max(self.cache.growth_since(mark) as u64))
    }

    /// Refuses the running transaction, if this command has made it too large.
    pub(super) fn admit_transaction(&self, row: &Row) -> Done {
        match &self.client.rollback {
            Some(rollback) if row.has(flag::GROWS) => self.admit_since(&rollback.mark),
            _ => Ok(()),
        }
    }

    /// Refuses a command that would take more memory than it may.
    pub(super) fn admit_memory(&mut self, row: &Row, args: Args) -> Done {
        if row.has(flag::WRITE | flag::ADMIN) {
            self.server.admit_growth(self.cache, || may_grow(row))?;
        }
        // Messages pass through the log too.
        if row.has(flag::PUBSUB) && row.has(flag::MAY_WRITE) && !self.server.headroom.admits(Sizing::Keeps) {
            return Err(disk_full());
        }
        if !row.has(flag::GROWS | flag::MAY_WRITE) {
            return match row.name {
                "subscribe" | "psubscribe" | "ssubscribe" | "watch" => {
                    self.server.admit_listing(self.client, args)
                }
                _ => Ok(()),
            };
        }

        let db = self.cache.keyspace().db(self.client.db);
        let size = |key: &[u8]| db.get(key).map_or(0, |entry| entry.size as u64);
        let made = match row.name {
            "copy" | "sort" | "bitop" | "sunionstore" | "sdiffstore" | "zunionstore" | "zdiffstore" => {
                args.skip(1).iter().map(size).sum()
            }
            "setrange" => (maybe_int(&args[2]).unwrap_or(0).max(0) as u64).saturating_sub(size(&args[1])),
            "setbit" | "bitfield" => bit_offset(args).saturating_sub(size(&args[1])),
            _ => 0,
        };

        // A length that no string may have gets the command's own error.
        let is_valid = !matches!(row.name, "setrange" | "setbit" | "bitfield")
            || made < self.server.config.string_max as u64;
        match made {
            // A transaction or script was admitted as a whole.
            0 if self.client.context != crate::users::Context::Toplevel => Ok(()),
            0 => self.server.admit_change(change_bytes(args)),
            _ if !is_valid => Ok(()),
            _ => self.server.admit_change(change_bytes(args) + made + self.cache.gathered_bytes() as u64),
        }
    }
}
