//! Transactions: the commands between `MULTI` and `EXEC` are queued, and then run with no other command in
//! between.
//!
//! Like a long script, a long transaction pauses so that the node can do other work.

use super::Server;
use super::memory::change_bytes;
use crate::args::{Args, Pipeline};
use crate::cache::Cache;
use crate::client::{Client, Queued};
use crate::command::{Cx, Row, flag};
use crate::fail::{ABORTED, Done, Fail};
use crate::users::Context;
use plait_wire::resp::Reply;
use std::collections::VecDeque;

/// Approximate memory use of a queued command without its arguments, in bytes.
const COMMAND_BYTES: usize = 200;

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
            cx.entry_in(db, &key);
        }
        cx.server.note_touched(cx.cache, Some(cx.client));
        let dirty = std::mem::take(&mut cx.client.dirty);
        cx.server.unwatch(cx.cache, cx.client);
        if queued.failed {
            return Err(ABORTED);
        }
        if queued.grows && cx.server.is_full {
            let why = cx.server.out_of_memory().0;
            return Err(Fail::from(format!("EXECABORT Transaction discarded because of: {why}")));
        }
        if dirty {
            out.nil_array();
            return Ok(());
        }
        out.array(queued.commands.len());
        Server::run_transaction(cx, queued.commands, out);
        Ok(())
    }

    /// Runs the remaining commands of a transaction, until the budget is used up.
    pub(super) fn run_transaction(cx: &mut Cx, mut commands: VecDeque<Pipeline>, out: &mut Reply) {
        let may_block = std::mem::replace(&mut cx.may_block, false);
        cx.client.context = Context::Transaction;
        while let Some(mut command) = commands.pop_front() {
            let args = command.take_next().expect("each was one command");
            Server::call(cx, args, out);
            let scripts = &mut cx.server.scripts;
            scripts.budget = scripts.budget.saturating_sub(1);
            if scripts.budget == 0 && !scripts.is_waiting() && !commands.is_empty() {
                cx.suspend(None);
            }
            if let Some(waiting) = cx.server.scripts.of(cx.client.id) {
                waiting.rest = commands;
                return;
            }
        }
        cx.may_block = may_block;
        cx.client.context = Context::Toplevel;
    }
}
