//! Starts a backup when the schedule says that one is due, and no long operation runs.
//! It is a unit like a job, and notes its own outcome.

use super::unit::{Probe, Restart, Spec};
use super::{Supervisor, log};
use crate::backups::Record;
use crate::cluster::Cluster;
use crate::events::now_us;
use crate::operation::journal;

/// Least time between two starts, in case a backup fails before it can note that.
pub(super) const PAUSE: std::time::Duration = std::time::Duration::from_secs(10);
const UNIT: &str = "backup";

impl Supervisor {
    /// Returns true if it has tried to start one.
    pub(super) fn back_up_if_due(&self) -> bool {
        let (place, program) = (self.read().place.clone(), self.read().plait.clone());
        let is_scheduled = || {
            Cluster::load(&place).is_ok_and(|it| Record::of(&place, &it.id).is_due(now_us()))
                && !journal::is_busy(&place)
        };
        let is_free = self.read().kept && !self.read().ending && self.read().units.named(UNIT).is_none();
        let Some(program) =
            program.filter(|_| is_free && crate::backups::dir(&place).exists() && is_scheduled())
        else {
            return false;
        };
        let words = ["backup", "create", "--prune", "--json", "--progress", "json"];
        let id =
            self.write().units.add(Spec::plait(&place, &program, UNIT, &words, Probe::Steps, Restart::Never));
        if let Err(fail) = self.spawn(id) {
            self.write().units.remove(id);
            log(&format!("the scheduled backup did not start: {fail}"));
        }
        true
    }
}
