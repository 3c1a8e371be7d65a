//! Follows the cluster's record of faults during a trial, so that the ledger also has those that others have made.
//! In turn, it adds the trial's answers to the cluster's record of its clients.

use crate::ledger::{Ledger, Mark};
use plait_control::clients::{self, Observation, Witness};
use plait_control::events::{self, Incident};
use plait_control::home::Place;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(20);
const OBSERVE_EVERY: Duration = Duration::from_millis(200);

/// It follows until it is stopped or dropped.
pub(crate) struct Follower {
    stop: mpsc::Sender<()>,
    thread: JoinHandle<()>,
}

/// True if a fault of the record is a part of one that the trial itself has made.
fn is_part_of(own: &Mark, other: &Mark) -> bool {
    let stands = own.from <= other.from + LOOK_EVERY && own.until.is_none_or(|until| other.from <= until);
    let is_hit = |name: &str| own.on.split(',').any(|hit| hit == name || name.split('/').next() == Some(hit));
    let has_target =
        own.on == other.on || ["site", "all links"].contains(&&*own.on) || other.on.split(',').all(is_hit);
    stands && has_target && (own.word == other.word || own.word == "upgrade")
}

fn note(ledger: &Ledger, faults: Vec<Incident>, began_us: u64) {
    let (own, since) = (ledger.marks(), |us: u64| Duration::from_micros(us.saturating_sub(began_us)));
    for fault in faults.into_iter().filter(|fault| fault.to_us.is_none_or(|to_us| to_us > began_us)) {
        let (from, until) = (since(fault.from_us), fault.to_us.map(since));
        let mark = Mark { word: fault.word, on: fault.on, from, until, ..Mark::default() };
        if fault.from_us < began_us || !own.iter().any(|own| is_part_of(own, &mark)) {
            ledger.recorded(mark);
        }
    }
}

fn observe(place: &Place, ledger: &Ledger, began_us: u64, witness: Witness) {
    let Some(seen) = ledger.observe() else { return };
    let observation = Observation {
        witness,
        from_us: began_us + seen.from_us,
        to_us: began_us + seen.to_us,
        pause_us: seen.pause_us.map(|pause| pause.map(|us| began_us + us)),
        ..seen
    };
    clients::record(place, &observation);
}

impl Follower {
    /// `began_us` is the time of the events at which the ledger's clock has started.
    pub fn start(place: Place, ledger: Ledger, began_us: u64, witness: Witness) -> Follower {
        let (stop, stopped) = mpsc::channel();
        let follow = move || {
            let (mut known_bytes, mut is_last) = (None, false);
            let mut observed = Duration::ZERO;
            loop {
                let bytes = Some(events::record_bytes(&place));
                if std::mem::replace(&mut known_bytes, bytes) != bytes {
                    note(&ledger, events::recorded_faults(&place), began_us);
                }
                if is_last || ledger.now() >= observed + OBSERVE_EVERY {
                    observed = ledger.now();
                    observe(&place, &ledger, began_us, witness);
                }
                if is_last {
                    return;
                }
                is_last = stopped.recv_timeout(LOOK_EVERY) != Err(RecvTimeoutError::Timeout);
            }
        };
        Follower { stop, thread: std::thread::spawn(follow) }
    }

    /// Returns after a last look.
    pub fn stop(self) {
        drop(self.stop);
        self.thread.join().expect("it does not panic");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(word: &str, on: &str, from_s: u64) -> Mark {
        let (from, until) = (Duration::from_secs(from_s), Some(Duration::from_secs(from_s + 2)));
        Mark { word: word.into(), on: on.into(), from, until, ..Mark::default() }
    }

    #[test]
    fn only_the_trials_own_faults_are_left_out() {
        assert!(is_part_of(&mark("kill", "n1", 5), &mark("kill", "n1", 6)));
        assert!(is_part_of(&mark("kill", "w1", 5), &mark("kill", "w1/php", 5)));
        assert!(is_part_of(&mark("upgrade", "n1,n2,n3", 5), &mark("stop", "n2", 6)));

        for other in
            [mark("kill", "n2", 6), mark("pause", "n1", 6), mark("kill", "n1", 9), mark("kill", "n1", 1)]
        {
            assert!(!is_part_of(&mark("kill", "n1", 5), &other), "{other:?}");
        }
    }
}
