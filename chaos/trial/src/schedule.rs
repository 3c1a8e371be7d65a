//! Makes and undoes faults at planned times. When the workload ends, all that still stand are undone at once.

use crate::trial::Trial;
use plait_control::fail::{Fail, Res};
use plait_control::ops::fault::{self, Fault, Target};
use plait_control::ops::mend::Mend;
use plait_control::ops::node;
use std::time::Duration;

/// Faults that count as one, with their plan and their course.
#[derive(Debug, Default, Clone)]
pub struct Strike {
    pub id: u32,
    pub at: Duration,
    pub until: Duration,
    /// Its name and its nodes or links in the history.
    pub word: &'static str,
    pub on: String,
    pub faults: Vec<Fault>,
    /// True if each fault is undone before the next is made, as in a rolling restart.
    pub in_turn: bool,
    /// The real times. `None` if it was never made.
    pub begun: Option<Duration>,
    pub ended: Option<Duration>,
    /// The commands that do the same, and their errors.
    pub commands: Vec<String>,
    pub trouble: Vec<String>,
}

impl Strike {
    pub fn of(fault: Fault) -> Strike {
        Strike { word: fault.word(), on: fault.on(), faults: vec![fault], ..Strike::default() }
    }

    fn noted<T>(&mut self, command: &str, result: Res<T>) -> Option<T> {
        self.commands.push(format!("plait {command}"));
        result
            .map_err(|Fail { what, why, .. }| self.trouble.push(format!("plait {command}: {what}: {why}")))
            .ok()
    }

    async fn begin(&mut self, trial: &Trial) -> Vec<Mend> {
        let (ctx, mut mends) = (&trial.ctx.silent(), Vec::new());
        let begun = trial.ledger.fault_begins(self.id, self.word, &self.on);
        for fault in self.faults.clone() {
            let made =
                async { Ok((Mend::before(ctx, fault.clone()).await?, fault::make(ctx, &fault).await?).0) };
            let Some(mend) = self.noted(&fault.command(), made.await) else { continue };
            self.begun = Some(begun);
            if self.in_turn { self.mend(trial, &mend, true).await } else { mends.push(mend) }
        }
        if self.begun.is_none() {
            trial.ledger.fault_ends(self.id, None, &format!("{} {}", self.word, self.on));
        }
        mends
    }

    async fn mend(&mut self, trial: &Trial, mend: &Mend, waits: bool) {
        let ctx = &trial.ctx.after_cancellation().silent();
        let mended = async {
            mend.now(ctx).await?;
            if let (Fault::FullDisk(nodes), true) = (&mend.fault, waits) {
                for slot in nodes {
                    node::start(ctx, *slot, true, false).await?;
                }
            }
            match mend.fault.target() {
                Some(Target::Node(slot)) if waits && mend.fault.cure() == "start" => {
                    node::start(ctx, slot, true, false).await.map(drop)
                }
                _ => Ok(()),
            }
        };
        let command = match mend.fault.target() {
            Some(_) => format!("{} {}", mend.fault.cure(), mend.fault.on()),
            None => if mend.fault.cure() == "heal" { "heal" } else { "up" }.to_owned(),
        };
        self.noted(&command, mended.await);
    }

    async fn end(&mut self, trial: &Trial, mends: Vec<Mend>, waits: bool) {
        if self.begun.is_some() && self.ended.is_none() {
            for mend in &mends {
                self.mend(trial, mend, waits && mends.len() == 1).await;
            }
            self.ended = Some(trial.ledger.fault_ends(self.id, Some(self.faults[0].cure()), &self.on));
        }
    }
}

/// With `one_by_one`, a restarted node serves before the next fault is made. Otherwise faults may overlap.
pub async fn run(trial: &Trial, strikes: &mut [Strike], one_by_one: bool) {
    let mut mends = vec![Vec::new(); strikes.len()];
    // If a fault ends when another begins, the end comes first.
    let times = strikes.iter().enumerate().flat_map(|(at, it)| [(it.at, true, at), (it.until, false, at)]);
    let mut times: Vec<(Duration, bool, usize)> = times.collect();
    times.sort_unstable();
    for (time, begins, at) in times {
        if !trial.reaches(time).await {
            break;
        } else if begins {
            mends[at] = strikes[at].begin(trial).await;
        } else {
            strikes[at].end(trial, std::mem::take(&mut mends[at]), one_by_one).await;
        }
    }
    for (strike, mends) in strikes.iter_mut().zip(mends) {
        strike.end(trial, mends, one_by_one).await;
    }
}
