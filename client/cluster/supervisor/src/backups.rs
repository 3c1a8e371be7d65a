//! What `plait backup` has noted about a cluster, for the status, the console and the supervisor's schedule.
//!
//! The backups' directory is beside the clusters, so it outlives `plait down --wipe`.

use crate::fail::Res;
use crate::home::{self, Place};
use crate::operation::journal;
use crate::process::Process;
use crate::text;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;

const SECOND_US: u64 = 1_000_000;
/// Time after which a scheduled backup that has failed is tried again, unless the next one is due sooner.
const AGAIN_US: u64 = 300 * SECOND_US;

/// The directory with the key, the local repository and the record. A lab's cluster has one that no user's cluster has.
pub fn dir(place: &Place) -> PathBuf {
    place.home.join(if place.lab().exists() { ".lab-backups" } else { ".backups" }).join(&place.name)
}

/// The file `record.json`.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// The id of the cluster. A new cluster of the same name begins with an empty record.
    pub cluster: String,
    /// Seconds between two scheduled backups. `None`: there is no schedule.
    pub every_s: Option<u64>,
    /// The instant of the newest backup that is stored whole, in µs since 1970.
    pub newest_us: Option<u64>,
    /// The last attempt, unless it has succeeded.
    pub attempt: Option<Attempt>,
    /// The time that the last restore or verification took until its cluster served.
    pub restore_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Attempt {
    pub began_us: u64,
    pub process: Process,
    /// `None` while it runs, and if its process was killed.
    pub failure: Option<String>,
}

/// An age to the minute.
pub fn age(now_us: u64, then_us: u64) -> String {
    match now_us.saturating_sub(then_us) / SECOND_US / 60 {
        0 => "under 1 min".to_owned(),
        minutes @ ..120 => format!("{minutes} min"),
        minutes @ ..2880 => format!("{} h {} min", minutes / 60, minutes % 60),
        minutes => format!("{} days", minutes / 1440),
    }
}

impl Record {
    /// Fails if the file is damaged.
    pub fn load(place: &Place, cluster: &str) -> Res<Record> {
        let then = "then set the schedule of the backups again; no backup is lost";
        let known = journal::read::<Record>(&dir(place).join("record.json"), then)?;
        let new = || Record { cluster: cluster.to_owned(), ..Record::default() };
        Ok(known.filter(|record| record.cluster == cluster).unwrap_or_else(new))
    }

    /// The record to show. If the file is damaged, that is its failure.
    pub fn of(place: &Place, cluster: &str) -> Record {
        Record::load(place, cluster).unwrap_or_else(|fail| {
            let failure = Some(format!("{}, so none is scheduled; {}", fail.what, fail.next.concat()));
            Record {
                attempt: Some(Attempt { began_us: 0, process: Process::myself(), failure }),
                ..Record::default()
            }
        })
    }

    /// The caller is an operation on this cluster.
    pub fn save(&self, place: &Place) -> Res<()> {
        home::replace(
            &dir(place).join("record.json"),
            &serde_json::to_string(self).expect("a record is JSON"),
        )
    }

    /// Why the last attempt has failed.
    pub fn failure(&self) -> Option<&str> {
        let attempt = self.attempt.as_ref()?;
        attempt.failure.as_deref().or((!attempt.process.alive()).then_some("it was interrupted"))
    }

    /// The periods are fixed to the calendar, so a machine that wakes up catches up at once.
    pub fn is_due(&self, now_us: u64) -> bool {
        let Some(every_us) = self.every_s.map(|seconds| seconds.max(1).saturating_mul(SECOND_US)) else {
            return false;
        };
        let is_new = |then_us: u64| then_us / every_us != now_us / every_us;
        let may_try =
            |last: &Attempt| is_new(last.began_us) || now_us.saturating_sub(last.began_us) >= AGAIN_US;
        self.newest_us.is_none_or(is_new) && self.attempt.as_ref().is_none_or(may_try)
    }

    /// Sentences for a person. They are empty if no backup was ever tried or scheduled.
    pub fn sentences(&self, now_us: u64) -> String {
        let schedule = self.every_s.map(|seconds| format!("One is made every {}.", period(seconds)));
        let failure = self.failure().map(|why| format!("The last backup has FAILED: {why}."));
        let point = match self.newest_us {
            Some(newest) => Some(format!("The newest backup is {} old.", age(now_us, newest))),
            None => (schedule.is_some() || failure.is_some()).then(|| "No backup is stored.".to_owned()),
        };
        let restore = self
            .restore_ms
            .map(|ms| format!("The last restore took {}.", text::span(Duration::from_millis(ms))));
        [point, schedule, restore, failure].into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    pub fn json(&self, now_us: u64) -> Value {
        json!({
            "newest_us": self.newest_us,
            "recovery_point_s": self.newest_us.map(|newest| now_us.saturating_sub(newest) / SECOND_US),
            "every_s": self.every_s,
            "restore_ms": self.restore_ms,
            "failure": self.failure(),
        })
    }
}

pub fn period(seconds: u64) -> String {
    match seconds {
        _ if seconds.is_multiple_of(3600) => format!("{} h", seconds / 3600),
        _ if seconds.is_multiple_of(60) => format!("{} min", seconds / 60),
        _ => format!("{seconds} s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_due_once_in_each_period_and_a_failed_one_again_after_a_pause() {
        let minute = |n: u64| n * 60 * SECOND_US;
        let mut record = Record { newest_us: Some(minute(61)), ..Record::default() };
        assert!(!record.is_due(minute(500)), "there is no schedule");
        record.every_s = Some(3600);
        assert_eq!([119, 120, 5000].map(|n| record.is_due(minute(n))), [false, true, true]);
        record.attempt =
            Some(Attempt { began_us: minute(120), process: Process::myself(), failure: Some("full".into()) });
        assert_eq!([124, 125].map(|n| record.is_due(minute(n))), [false, true]);
        assert_eq!(
            record.sentences(minute(125)),
            "The newest backup is 64 min old. One is made every 1 h. The last backup has FAILED: full."
        );
    }
}
