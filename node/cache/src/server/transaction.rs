//! Transactions: the commands between `MULTI` and `EXEC` are queued, and then run with no other command in
//! between.
//!
//! Like a long script, a long transaction pauses so that the node can do other work.
//! Invariant: a transaction runs whole or not at all. If one of its commands is refused for want of memory or disk space, the
//! earlier ones are rolled back. Errors of the commands themselves, such as `WRONGTYPE`, stop nothing, as in Redis.

use super::memory::change_bytes;
use super::{Role, Server};
use crate::args::{Args, Pipeline};
use crate::cache::{Cache, Mark};
use crate::client::{Client, Queued};
use crate::command::{Cx, Row, flag};
use crate::fail::{ABORTED, Done, Fail};
use crate::users::Context;
use crate::zoo::{self, Bug};
use plait_base::rare::{self, Site};
use plait_wire::resp::Reply;
use std::collections::VecDeque;

/// Approximate memory use of a queued command without its arguments, in bytes.
const COMMAND_BYTES: usize = 200;

/// The state to which a running transaction returns if it is refused.
#[derive(Debug)]
pub(crate) struct Rollback {
    pub(super) mark: Mark,
    db: usize,
    wrote: [u64; 2],
    /// True if the connection must be closed then, because its own state can't be restored.
    closes: bool,
    /// The first refusal that one of its commands has got.
    refusal: Option<Fail>,
}

impl Cx<'_> {
    /// Notes the error of a command or script. If that is a refusal, the enclosing transaction is rolled back.
    pub(super) fn note_failure(&mut self, fail: &Fail) {
        if let Some(rollback) = self.client.rollback.as_mut().filter(|_| fail.0.starts_with("OOM ")) {
            rollback.refusal.get_or_insert_with(|| fail.clone());
        }
    }

    /// Undoes the running transaction if one of its commands was refused, and returns the error for `EXEC`.
    fn roll_back_if_refused(&mut self) -> Done {
        let is_refused = |it: &mut Rollback| it.refusal.is_some() && !zoo::on(Bug::HalfTransaction);
        let Some(Rollback { mark, db, wrote, closes, refusal: Some(refusal) }) =
            self.client.rollback.take_if(is_refused)
        else {
            return Ok(());
        };

        rare::mark(Site::CacheRolledBack);
        self.cache.return_to(&mark);
        self.server.refresh(self.cache);
        self.wrote = wrote;
        if !zoo::on(Bug::RollbackKeepsDatabase) {
            self.client.db = db;
        }
        self.client.closes |= closes;
        Err(refusal.discards_transaction())
    }
}

impl Server {
    /// Adds a command to the client's transaction.
    pub(super) fn queue(
        &mut self,
        cache: &Cache,
        client: &mut Client,
        row: &Row,
        args: Args,
        out: &mut Reply,
    ) -> Done {
        let queued = client.queued.as_mut().expect("the client has begun a transaction");
        if row.has(flag::NO_MULTI) {
            return Err(Fail::new("ERR Command not allowed inside a transaction"));
        }
        if self.is_full {
            return Err(self.out_of_memory());
        }
        self.admit_growth(cache, || super::memory::may_grow(row))?;
        let command = args.to_pipeline();
        queued.bytes += COMMAND_BYTES + command.bytes.len();
        if queued.bytes > self.config.queued_bytes_max {
            queued.commands = VecDeque::new();
            return Err(Fail::new("ERR the transaction is larger than 'client-query-buffer-limit'"));
        }
        queued.change_bytes += change_bytes(args);
        if let Err(fail) = self.admit_change(queued.change_bytes) {
            queued.commands = VecDeque::new();
            return Err(fail);
        }
        queued.grows |= row.has(flag::GROWS);
        queued.may_write |= self.may_write(cache, row, args);
        queued.changes_connection |= row.has(flag::NO_SCRIPT) && !row.has(flag::MAY_WRITE);
        queued.commands.push_back(command);
        out.simple("QUEUED");
        Ok(())
    }

    pub(crate) fn multi(client: &mut Client) -> Done {
        if client.queued.is_some() {
            return Err(Fail::new("ERR MULTI calls can not be nested"));
        }
        client.queued = Some(Queued::default());
        Ok(())
    }

    /// Runs the commands of a transaction. Nothing else runs between them.
    pub(crate) fn exec(cx: &mut Cx, out: &mut Reply) -> Done {
        let Some(queued) = cx.client.queued.take() else { return Err(Fail::new("ERR EXEC without MULTI")) };
        // A watched key that has expired counts as changed. Looking up each key removes it if it has expired.
        for (db, key) in cx.client.watched.clone() {
            if !zoo::on(Bug::WatchMissesExpiry) {
                cx.entry_in(db, &key);
            }
        }
        // A replica, or a paused primary, only hides such a key.
        let has_expired = cx.client.watch_expires.is_some_and(|at| at <= cx.now);
        cx.client.dirty |= has_expired && !zoo::on(Bug::WatchMissesExpiry);
        // Blocked commands must still learn of these keys.
        cx.cache.keyspace.touched = cx.server.note_touched(cx.cache, Some(cx.client));
        let dirty = std::mem::take(&mut cx.client.dirty);
        cx.server.unwatch(cx.cache, cx.client);
        if queued.failed {
            return Err(ABORTED);
        }
        if queued.grows && cx.server.is_full {
            return Err(cx.server.out_of_memory().discards_transaction());
        }
        if dirty {
            out.nil_array();
            return Ok(());
        }

        let mark = cx.cache.mark().filter(|_| cx.role == Role::Primary);
        let (db, wrote, closes) = (cx.client.db, cx.wrote, queued.changes_connection);
        cx.client.rollback = mark.map(|mark| Rollback { mark, db, wrote, closes, refusal: None });

        out.array(queued.commands.len());
        Server::run_transaction(cx, queued.commands, out)
    }

    /// Runs the remaining commands of a transaction, until the budget is used up. After an error, the transaction has
    /// changed nothing, and the caller must replace its answers by that error.
    pub(super) fn run_transaction(cx: &mut Cx, mut commands: VecDeque<Pipeline>, out: &mut Reply) -> Done {
        let may_block = std::mem::replace(&mut cx.may_block, false);
        cx.client.context = Context::Transaction;

        let mut done = cx.roll_back_if_refused();
        while done.is_ok()
            && let Some(mut command) = commands.pop_front()
        {
            let args = command.take_next().expect("each was one command");
            Server::call(cx, args, out);
            let scripts = &mut cx.server.scripts;
            scripts.budget = scripts.budget.saturating_sub(1);
            if scripts.budget == 0 && !scripts.is_waiting() && !commands.is_empty() {
                cx.suspend(None);
            }
            if let Some(waiting) = cx.server.scripts.of(cx.client.id) {
                waiting.rest = commands;
                return Ok(());
            }
            done = cx.roll_back_if_refused();
        }

        cx.may_block = may_block;
        cx.client.context = Context::Toplevel;
        cx.client.rollback = None;
        done
    }
}
