//! Converts the directories that the release 1ae9333 wrote, also damaged and with interruptions.

use super::*;
use plait_base::ClusterId;
use std::collections::BTreeMap;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::Command;

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/releases/1ae9333.tar.gz");

/// A copy of the cluster `power-cut`, in which n1 is far behind the others.
struct Cluster {
    home: PathBuf,
    config: Config,
    dirs: [NodeDir; 3],
}

type Files = BTreeMap<PathBuf, Vec<u8>>;

impl Cluster {
    fn new(test: &str) -> Cluster {
        let home = std::env::temp_dir().join(format!("plait-upgrade-{}-{test}", std::process::id()));
        fs::create_dir_all(&home).unwrap();
        let tar = Command::new("tar").args(["-xzf", FIXTURE, "-C"]).arg(&home).arg("power-cut").status();
        assert!(tar.unwrap().success());
        let dirs = Slot::ALL.map(|slot| NodeDir::new(slot, home.join(format!("power-cut/{slot}"))));
        let cluster = ClusterId(dirs[0].identity().unwrap()[10..26].try_into().unwrap());
        let mut config = Config { cluster, ..Config::default() };
        config.limits.segment_bytes = 32 << 10;
        Cluster { home, config, dirs }
    }

    fn upgrade(&self, accept_loss: bool) -> Result<(), Error> {
        upgrade(&self.config, &self.dirs, accept_loss, &mut |_| {})
    }

    /// Runs the conversion, and abandons it before its change number `stop`. Returns false if it has fewer.
    fn interrupt(&self, stop: usize) -> bool {
        let mut changes = 0;
        let mut progress = |line: Option<&str>| {
            changes += usize::from(line.is_none());
            if changes > stop {
                // Unwinding skips all handling of errors, as the end of the process would.
                resume_unwind(Box::new(()));
            }
        };
        let ended =
            catch_unwind(AssertUnwindSafe(|| upgrade(&self.config, &self.dirs, false, &mut progress)));
        ended.map(|result| result.unwrap()).is_err()
    }

    /// The state that each node opens: the end of its log, its seqno and its hash chain.
    fn states(&self) -> [(u64, u64, String); 3] {
        self.dirs.each_ref().map(|dir| {
            let config = Config { slot: dir.slot, data_dir: dir.path.clone(), ..self.config.clone() };
            let status = plait_host::cli::examine(&config).unwrap();
            (status.durable_index, status.seqno.0, status.chain)
        })
    }

    /// The files of each node below `inside`, without the lock.
    fn files(&self, inside: &str) -> [Files; 3] {
        self.dirs.each_ref().map(|dir| {
            let (top, mut files) = (dir.path.join(inside), Files::new());
            let mut left = vec![top.clone()];
            while let Some(path) = left.pop() {
                if path.is_dir() {
                    left.extend(stage::names(&path).unwrap().iter().map(|name| path.join(name)));
                } else if !path.ends_with("lock") {
                    files.insert(path.strip_prefix(&top).unwrap().to_owned(), fs::read(&path).unwrap());
                }
            }
            files
        })
    }

    fn path(&self, node: usize, name: &str) -> PathBuf {
        self.dirs[node - 1].path.join(name)
    }

    fn wipe(&self, node: usize) {
        fs::remove_dir_all(self.path(node, "")).unwrap();
        fs::create_dir(self.path(node, "")).unwrap();
    }

    fn flip(&self, node: usize, name: &str, at: usize, bits: u8) {
        let mut bytes = fs::read(self.path(node, name)).unwrap();
        bytes[at] ^= bits;
        fs::write(self.path(node, name), bytes).unwrap();
    }

    /// Damages the first record of each segment.
    fn damage_log(&self, node: usize) {
        for (number, _) in survey::segments(&self.dirs[node - 1]).unwrap() {
            self.flip(node, &format!("wal-{number:08}"), 512 + 20, 1);
        }
    }

    fn damage_checkpoints(&self, node: usize) {
        self.flip(node, "checkpoint-a.head", 40, 1);
        fs::write(self.path(node, "checkpoint-b/db"), "nonsense").unwrap();
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.home);
    }
}

fn whole(test: &str) -> [(u64, u64, String); 3] {
    let cluster = Cluster::new(test);
    cluster.upgrade(false).unwrap();
    let states = cluster.states();
    assert!(states.iter().all(|state| *state == states[0] && state.1 > 100), "{states:?}");
    states
}

/// Interrupts a conversion before its change number `stop`, and runs it again. Returns false if it has fewer.
fn ends_after_an_interruption(stop: usize, states: &[(u64, u64, String); 3]) -> bool {
    let cluster = Cluster::new(&format!("interrupted-{stop}"));
    let old = cluster.files("");
    if !cluster.interrupt(stop) {
        return false;
    }
    for (dir, found) in cluster.dirs.iter().zip(survey::all(&cluster.dirs).unwrap()) {
        // The old release starts a node whose identity has its format, so such a node must be whole.
        let mut files = old[dir.slot.at()].iter();
        let whole = files.all(|(name, bytes)| fs::read(dir.path.join(name)).is_ok_and(|now| now == *bytes));
        assert!(whole || found != survey::Found::Format(3), "change {stop}");
    }
    // The second run is interrupted too, while it clears up after the first.
    cluster.interrupt(stop % 7);
    cluster.upgrade(false).unwrap_or_else(|why| panic!("change {stop}: {why}"));
    assert_eq!(cluster.states(), *states, "change {stop}");
    assert!(cluster.files("format-3") == old, "change {stop}");
    assert!(cluster.dirs.iter().all(|dir| dir.stage().is_none()), "change {stop}");
    true
}

#[test]
fn a_conversion_that_is_interrupted_at_any_change_ends_as_one_that_is_not() {
    // The work mostly waits for the disk.
    const THREADS: usize = 6;
    let states = whole("interrupted");
    let from = |first| {
        (first..).step_by(THREADS).take_while(|stop| ends_after_an_interruption(*stop, &states)).count()
    };
    let changes: usize = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|first| scope.spawn(move || from(first))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).sum()
    });
    assert!(changes > 60, "the conversion made only {changes} changes");
}

#[test]
fn one_lost_or_damaged_node_costs_nothing() {
    let position = |states: [(u64, u64, String); 3]| states.map(|(index, seqno, _)| (index, seqno));
    let whole = position(whole("one-lost"));
    let harms: [fn(&Cluster, usize); 5] = [
        Cluster::wipe,
        Cluster::damage_log,
        Cluster::damage_checkpoints,
        |cluster, node| fs::remove_file(cluster.path(node, "identity")).unwrap(),
        // The format number becomes 7.
        |cluster, node| cluster.flip(node, "identity", 8, 4),
    ];
    for (number, harm) in harms.into_iter().enumerate() {
        for node in 1..=3 {
            let cluster = Cluster::new("one-lost");
            harm(&cluster, node);
            cluster.upgrade(false).unwrap_or_else(|why| panic!("harm {number} of n{node}: {why}"));
            assert_eq!(position(cluster.states()), whole, "harm {number} of n{node}");
        }
    }
}

#[test]
fn one_readable_node_is_converted_only_if_loss_is_accepted() {
    let whole = whole("alone");
    let cluster = Cluster::new("alone");
    cluster.wipe(2);
    cluster.damage_log(3);
    let old = cluster.files("");
    assert!(matches!(cluster.upgrade(false), Err(Error::NoMajority(why)) if why.contains("damaged")));
    assert!(cluster.files("") == old);
    cluster.upgrade(true).unwrap();
    let states = cluster.states();
    assert!(states.iter().all(|state| *state == states[0] && state.1 < whole[0].1), "{states:?}");
}

#[test]
fn data_that_is_not_whole_is_refused_and_left_alone() {
    let harms: [fn(&mut Cluster); 3] = [
        |cluster| (1..=3).for_each(|node| cluster.damage_checkpoints(node)),
        |cluster| (1..=3).for_each(|node| cluster.damage_log(node)),
        |cluster| cluster.config.cluster = ClusterId([7; 16]),
    ];
    for harm in harms {
        let mut cluster = Cluster::new("refused");
        harm(&mut cluster);
        let old = cluster.files("");
        assert!(matches!(cluster.upgrade(true), Err(Error::Unusable(_))));
        assert!(cluster.files("") == old);
    }
}
