//! Tests that work budgets, checkpoints and garbage collection of old versions affect neither answers nor
//! rows.

use super::driver::Driver;
use super::{changes, plant};
use crate::op::{Change, Op};
use crate::{Answer, Errno, Importer, Ino, Lock, Query, Time, Tree};
use plait_base::room::Checkpointed;
use plait_base::{Bytes, Seqno, SetHash, Slot};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// Builds the queries that the tests use to observe the lowest-numbered inodes.
fn questions() -> Vec<Query> {
    let mut all = vec![Query::Space];
    all.extend(Slot::ALL.map(|slot| Query::Life { slot }));
    for ino in (1..20).map(Ino) {
        all.extend(["a", "b", "c", ".."].map(|name| Query::Lookup { parent: ino, name: name.into() }));
        all.push(Query::Attr { ino });
        all.push(Query::List { ino, after: 0, entries_max: 100 });
        all.push(Query::Parts { ino, at: 1, bytes: u64::MAX });
        all.push(Query::Xattrs { ino });
        all.push(Query::Locks { ino });
        let (slot, life, owner, pid) = (Slot::ALL[0], 1, 1000, 1);
        all.extend([false, true].map(|flock| {
            let lock = Lock { slot, life, owner, pid, flock, exclusive: true, from: 0, to: u64::MAX };
            Query::Blocker { ino, lock }
        }));
    }
    all
}

fn seen(tree: &Tree) -> Vec<Result<Answer, Errno>> {
    questions().iter().map(|query| tree.ask(query).0).collect()
}

fn op(change: Change, at: u64) -> Op {
    Op { time: Time(at as i64 / 3), life: None, change }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn budgets_change_nothing(
        changes in proptest::collection::vec((changes::of_everything(), any::<bool>(), 1..4_u32), 1..60),
    ) {
        plant();
        let mut drivers = [Driver::new(), Driver::new(), Driver::new()];
        let mut before = seen(&drivers[0].tree);
        for (mut change, last, budget) in changes {
            changes::aim(&mut change, &drivers[0].tree);
            let op = op(change, drivers[0].seqno);
            drivers[1].budget = 1;
            drivers[2].budget = budget;
            let answers = drivers.each_mut().map(|driver| {
                // Readers see nothing of an operation that is not complete.
                driver.apply_in_steps(&op, |tree| assert_eq!(seen(tree), before))
            });
            prop_assert_eq!(&answers[1], &answers[0], "for {:?}", op);
            prop_assert_eq!(&answers[2], &answers[0], "for {:?}", op);
            if last {
                drivers.iter_mut().for_each(Driver::publish);
                before = seen(&drivers[0].tree);
            }
            for driver in &drivers {
                prop_assert_eq!(driver.tree.chain(), drivers[0].tree.chain());
                prop_assert_eq!(driver.tree.hash(), drivers[0].tree.hash());
                prop_assert_eq!(&seen(&driver.tree), &before);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// The seqno returned with an answer must cover every change visible in that answer, because the node holds
    /// the reply only until that seqno is stable.
    #[test]
    fn an_answer_names_the_newest_change_that_it_shows(
        changes in proptest::collection::vec((changes::of_everything(), any::<bool>()), 1..60),
    ) {
        plant();
        let mut driver = Driver::new();
        let mut before = (Seqno::ZERO, seen(&driver.tree));
        for (mut change, last) in changes {
            changes::aim(&mut change, &driver.tree);
            let _ = driver.apply(&op(change, driver.seqno));
            if !last {
                continue;
            }
            driver.publish();
            let now = seen(&driver.tree);
            for ((query, old), new) in questions().iter().zip(&before.1).zip(&now) {
                let (_, newest) = driver.tree.ask(query);
                let late = newest > before.0 || *query == Query::Space;
                prop_assert!(old == new || late, "{:?} after {}: {:?} at {}", query, before.0, new, newest);
            }
            before = (Seqno(driver.seqno), now);
        }
    }
}

type Rows = BTreeMap<Bytes, Bytes>;

/// A checkpoint that is being written while the tree changes.
struct Run {
    at: Seqno,
    /// Position of the earlier checkpoint on which this checkpoint builds.
    since: Seqno,
    rows: Rows,
    cursor: Vec<u8>,
    head: Bytes,
    hash: SetHash,
    seen: Vec<Result<Answer, Errno>>,
}

#[derive(Debug, Clone)]
enum Step {
    Change(Change, bool),
    /// Exports the next part of the current checkpoint, or starts a new checkpoint.
    Export {
        bytes_max: usize,
        budget: u32,
    },
    Collect {
        budget: u32,
    },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (changes::of_everything(), any::<bool>()).prop_map(|(change, last)| Step::Change(change, last)),
        2 => (1..3000_usize, 1..60_u32).prop_map(|(bytes_max, budget)| Step::Export { bytes_max, budget }),
        1 => (1..20_u32).prop_map(|budget| Step::Collect { budget }),
    ]
}

struct Node {
    driver: Driver,
    /// The operations, and whether each was the last one of its entry.
    log: Vec<(Op, bool)>,
    /// Finished checkpoints. As on a real disk, each new checkpoint is based on the second newest.
    written: Vec<(Seqno, Rows)>,
    run: Option<Run>,
}

impl Node {
    fn publish(&mut self) {
        self.driver.publish();
        if let Some(last) = self.log.last_mut() {
            last.1 = true;
        }
    }

    fn begin(&mut self) -> Run {
        self.publish();
        let tree = &mut self.driver.tree;
        let at = Seqno(self.driver.seqno);
        tree.pin(at);
        let older = self.written.iter().rev().nth(1).filter(|(since, _)| *since >= tree.exports_since());
        let (since, rows) = older.cloned().unwrap_or_default();
        let (head, hash, seen) = (tree.head(), tree.hash(), seen(tree));
        Run { at, since, rows, cursor: Vec::new(), head, hash, seen }
    }

    fn export(&mut self, bytes_max: usize, mut budget: u32) {
        let mut run = self.run.take().unwrap_or_else(|| self.begin());
        let chunk = self.driver.tree.export(run.at, run.since, &run.cursor, bytes_max, &mut budget);
        for (key, value) in chunk.rows {
            match value {
                Some(value) => drop(run.rows.insert(key, value)),
                None => drop(run.rows.remove(&key)),
            }
        }
        match chunk.next {
            Some(next) => {
                run.cursor = next;
                self.run = Some(run);
            }
            None => self.finish(run),
        }
    }

    /// Starts another node from the checkpoint and the log after it.
    fn finish(&mut self, run: Run) {
        let mut hash = SetHash::default();
        let mut importer = Importer::new();
        for (key, value) in &run.rows {
            hash.add(key, value);
            importer.row(key, value).expect("an exported row is read");
        }
        assert_eq!(hash, run.hash, "the rows at {} after {}", run.at, run.since);
        let tree = importer.finish(&run.head).expect("the rows match the head");
        assert_eq!(seen(&tree), run.seen);
        let mut other = Driver { tree, seqno: run.at.0, ..Driver::new() };
        for (op, last) in &self.log[run.at.0 as usize..] {
            let _ = other.apply(op);
            if *last {
                other.publish();
            }
        }
        assert_eq!(other.tree.chain(), self.driver.tree.chain());
        assert_eq!(seen(&other.tree), seen(&self.driver.tree));
        self.written.push((run.at, run.rows));
        // The next checkpoint is based on the second newest checkpoint.
        if let Some((older, _)) = self.written.iter().rev().nth(1) {
            self.driver.tree.forget_removed(*older);
        }
    }

    fn collect(&mut self, mut budget: u32) {
        let before = seen(&self.driver.tree);
        let oldest = self.run.as_ref().map_or(Seqno(self.driver.seqno), |run| run.at);
        self.driver.tree.collect(oldest, &mut budget);
        assert_eq!(seen(&self.driver.tree), before);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn a_checkpoint_and_the_log_after_it_give_the_same_tree(steps in proptest::collection::vec(step(), 1..120)) {
        plant();
        let mut node = Node { driver: Driver::new(), log: Vec::new(), written: Vec::new(), run: None };
        for step in steps {
            match step {
                Step::Change(mut change, last) => {
                    changes::aim(&mut change, &node.driver.tree);
                    let op = op(change, node.driver.seqno);
                    let _ = node.driver.apply(&op);
                    node.log.push((op, false));
                    if last {
                        node.publish();
                    }
                }
                Step::Export { bytes_max, budget } => node.export(bytes_max, budget),
                Step::Collect { budget } => node.collect(budget),
            }
        }
    }
}
