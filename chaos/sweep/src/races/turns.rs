//! One run of two operations that take turns. The doors park an operation, and this gives the turn to the other.

use super::Pair;
use crate::bypass::Sockets;
use crate::data::Reading;
use crate::peers::Watch;
use crate::proxy::LOOK_SOON;
use crate::runs::{BEFORE_FAILS, Placed, Ran, Runner};
use crate::shell::Exit;
use crate::situation::Orders;
use crate::stage::{QUIET_MAX, SECOND_RUN_GRACE, Stage};
use plait_control::aim::{Branch, Order, Plan, Request, Side, Turns};
use plait_control::fail::{Fail, Res};
use plait_control::process::mark::COMMAND;
use std::cell::{Cell, OnceCell};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::time::sleep;

/// What a run of a pair has done.
pub(super) struct Heat {
    /// Its requests. Both operations together count as one order that is acknowledged.
    pub ran: Ran,
    /// Each side's end, and its time. `None` if it did not run.
    pub ends: [Option<(Exit, Duration)>; 2],
    /// True if a side has lost its turn only because it sent nothing for long.
    pub has_stalled: bool,
    pub before: Reading,
    pub after: Reading,
    pub orders: [u64; 2],
}

impl Heat {
    pub fn exit(&self, side: Side) -> Option<&Exit> {
        self.ends[side.at()].as_ref().map(|(exit, _)| exit)
    }

    pub fn acknowledged(&self) -> [bool; 2] {
        Side::BOTH.map(|side| self.exit(side) == Some(&Exit::Done))
    }

    pub fn requests(&self, side: Side) -> impl Iterator<Item = &Request> + Clone {
        self.ran.requests.iter().filter(move |request| request.side == side)
    }
}

/// One operation of a run.
#[derive(Default)]
struct Actor {
    start: Notify,
    has_started: Cell<bool>,
    end: OnceCell<(Exit, Instant)>,
    /// True once its command has ended, and its requests too.
    is_done: Cell<bool>,
}

impl Stage<'_> {
    /// Passes the turn on until both actors are done. Returns whether one has stalled, and whether the doors have become quiet.
    async fn direct(
        &self,
        pair: &Pair,
        actors: &[Actor; 2],
        mut turn: Side,
        is_race: bool,
    ) -> Res<(bool, bool)> {
        let (mut has_stalled, mut is_quiet) = (false, true);
        let stall = 3 * pair.span + pair.quiet + SECOND_RUN_GRACE * self.scale;
        loop {
            let (own, other) = (&actors[turn.at()], &actors[turn.other().at()]);
            if !own.has_started.replace(true) {
                own.start.notify_one();
            }
            sleep(LOOK_SOON).await;

            // An answer that has come just before the end must not be missed, so the look comes second.
            let ended = own.end.get().map(|(_, at)| at.elapsed());
            let look = self.proxy.look().await?;
            let can_other_run =
                !other.is_done.get() && (look.parked[turn.other().at()] || !other.has_started.get());
            let is_other_at_server = !other.is_done.get() && !can_other_run;
            let is_calm = look.idle >= pair.quiet && (look.waiting.is_none() || is_other_at_server);

            if !look.parked[turn.at()] {
                if ended.is_some_and(|since| is_calm || since > QUIET_MAX + pair.quiet) {
                    is_quiet &= is_calm;
                    own.is_done.set(true);
                } else if !is_race || !can_other_run {
                    continue;
                } else if !self.lock_waits.has_any(self.ctx, &look).await? {
                    if look.idle < stall {
                        continue;
                    }
                    has_stalled = true;
                }
            }

            match (own.is_done.get(), other.is_done.get()) {
                (true, true) => return Ok((has_stalled, is_quiet)),
                (_, false) => turn = turn.other(),
                (false, true) => {}
            }
            self.proxy.order(Order::Turn(turn)).await?;
        }
    }

    /// Runs one side's command, and then `--settle`, once it has its first turn.
    async fn act_in_turns(&self, actor: &Actor, line: &str, side: Side, order: u64) -> Res<()> {
        if actor.is_done.get() {
            return Ok(());
        }
        actor.start.notified().await;

        // It may have to wait for all of the other.
        let mut shell = self.shell.in_role(COMMAND);
        shell.limit *= 2;
        let exit = self.place(line, &shell, side.at(), order).await?.exit;
        self.settle(order, true).await?;
        actor.end.get_or_init(|| (exit, Instant::now()));
        Ok(())
    }
}

impl Runner<'_> {
    /// Prepares the data, and runs a pair by this plan. If it `is_alone`, only the first side runs.
    /// The first runs of a pair are `watched`: all tables are read, and the application's sockets.
    pub(super) async fn heat(
        &mut self,
        pair: &Pair,
        turns: Turns,
        is_alone: bool,
        is_watched: bool,
    ) -> Res<Heat> {
        let numbers = self.new_orders(if pair.shares_name() { Orders::Repeated } else { Orders::Two });
        let orders = [numbers[0], numbers[1]];
        if let Some(unprepared) = self.prepare(Branch::Usual, &orders).await? {
            return Err(Fail::state(BEFORE_FAILS, unprepared.orders[0].exit.failure().unwrap_or_default()));
        }
        if is_watched {
            self.gauge.survey(&self.naming).await?;
        }
        let (before, first, is_race) = (self.gauge.now.clone(), turns.turn, turns.pauses != [None; 2]);
        let sockets = is_watched.then(|| Sockets::now(self.ctx)).transpose()?;
        let watch = is_watched.then(Watch::begin);

        let (stage, began) = (&self.stage, Instant::now());
        stage.proxy.begin(Plan { orders: numbers, turns: Some(turns), ..Plan::default() }).await?;
        let actors: [Actor; 2] = Default::default();
        actors[first.other().at()].is_done.set(is_alone);
        let act = |side: Side| {
            stage.act_in_turns(&actors[side.at()], &pair.lines[side.at()], side, orders[side.at()])
        };
        let ((has_stalled, is_quiet), (), ()) = tokio::try_join!(
            stage.direct(pair, &actors, first, is_race),
            act(Side::Command),
            act(Side::Rival)
        )?;
        self.connections.extend(watch.into_iter().flat_map(Watch::end));

        let whole = Placed { number: orders[0], exit: Exit::Done, copies: Default::default() };
        let mut ran = Ran { orders: vec![whole], is_quiet, sockets, took: began.elapsed(), ..Ran::default() };
        self.stage.find_bypasses(&mut ran).await?;
        ran.requests = self.stage.proxy.take().await?.requests;
        self.stage.shell.end_leftovers();

        self.gauge.read(&ran.requests, &self.naming).await?;
        if is_watched {
            self.gauge.survey(&self.naming).await?;
        }
        let ends = actors.map(|actor| actor.end.into_inner().map(|(exit, at)| (exit, at - began)));
        Ok(Heat { ran, ends, has_stalled, before, after: self.gauge.now.clone(), orders })
    }
}
