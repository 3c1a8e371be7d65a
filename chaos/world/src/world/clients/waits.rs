//! Judges how long the clients wait for their answers.

use super::{PATIENCE_NS, SET_UP_NS_MAX};
use crate::invariant::{busy, stall};
use crate::workload::Form;
use crate::world::story::Level;
use crate::world::{MS, World};
use plait_base::Slot;
use plait_replica::Input;

impl World {
    /// Clients that have waited too long give up.
    pub(in crate::world) fn sweep_clients(&mut self) {
        for c in 0..self.clients.len() {
            let Some(running) = &self.clients[c].running else { continue };
            if running.waiting.is_some() && running.arrived {
                self.waited(c, || "and it still waits".to_owned());
            }
            let running = self.clients[c].running.as_ref().expect("looking changes nothing");
            if running.waiting.is_some() && running.asked_ns + PATIENCE_NS < self.now_ns {
                let slot = running.at.slot;
                let session = self.clients[c].session;
                self.broken(c);
                if let Some((session, life)) = session.filter(|(_, life)| *life == self.hosts[slot.at()].life)
                {
                    let _ = life;
                    self.input(slot, Input::Closed { session });
                }
            }
        }
        if !self.clerk.ready && self.now_ns > SET_UP_NS_MAX {
            self.judge.broken("live", "the tables could not be made, and no fault had begun".to_owned());
        }
        if self.clerk.waiting.is_some_and(|(_, _, asked_ns)| asked_ns + PATIENCE_NS < self.now_ns) {
            self.clerk_again();
        }
    }

    /// Checks how long a client has waited for the answer to its request.
    pub(super) fn waited(&mut self, c: usize, what: impl Fn() -> String) {
        if self.model_of(c).is_some_and(|(model, id)| model.may_wait(id)) {
            return;
        }
        let Some(running) = &self.clients[c].running else { return };
        if self.plan.loads.iter().any(|load| load.kind == "rebuild") {
            // Writes to the SQL store wait while the table is copied, even if all nodes are healthy. Requests to other
            // rooms do not wait.
            let waited_ns = self.now_ns.saturating_sub(running.asked_ns);
            if (!running.writes || running.form == Form::Request)
                && self.judge.bounds_waits
                && let Err(why) = busy::read(waited_ns)
            {
                let (op, slot) = (running.at.op, running.at.slot);
                self.judge.broken("busy", format!("transaction {op} on {slot}: {why}, {}", what()));
            }
            return;
        }
        if running.writes && self.runs(c, "flood") {
            // These wait for the checkpoints of any node.
            return;
        }
        let (slot, asked_ns, now_ns) = (running.at.slot, running.asked_ns, self.now_ns);
        let awaits_row =
            running.form != Form::Request && self.judge.stalls.row_awaited_ns[slot.at()] > asked_ns;
        if !self.plan.faults.is_empty() && (awaits_row || self.runs(c, "table-locks")) {
            return;
        }
        let asked_ns = if awaits_row { asked_ns + stall::queue_ns(&self.plan) } else { asked_ns };
        let may_be_held = self.runs(c, "files-model") || self.runs(c, "cache-model");
        let asked_ns = if may_be_held { asked_ns.max(self.judge.stalls.long_log_ns) } else { asked_ns };
        // Any statement that starves locks its tables.
        let is_sql = running.form != Form::Request;
        let asked_ns = if is_sql { asked_ns.max(self.judge.stalls.stranded_lock_ns) } else { asked_ns };
        let asked_ns =
            if is_sql && running.writes { asked_ns + stall::pieces_ns(&self.plan) } else { asked_ns };

        let whole = Slot::ALL.map(|slot| self.hosts[slot.at()].caught_up);
        let longest_ns = self.judge.stalls.longest_ns;
        let found = self.judge.stalls.waited(slot, asked_ns, now_ns, whole, &what);
        let news = self.judge.stalls.longest_ns > longest_ns.max(stall::TOLD_NS_MIN);
        if news && self.tells(Level::Story) {
            let waited_ms = self.judge.stalls.longest_ns / MS;
            let why = what();
            self.tell(
                format!("client {c}"),
                format!("has waited {waited_ms} ms for a sound node ({slot}), {why}"),
                None,
            );
        }
        if let Err(why) = found {
            self.judge.broken("stall", why);
        }
    }

    pub(super) fn runs(&self, c: usize, workload: &str) -> bool {
        self.plan.loads[self.clients[c].load].kind == workload
    }
}
