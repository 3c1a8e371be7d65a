//! Runs the generator and the model against one tree, without a cluster.

use super::*;
use plait_base::room::{Place, Replicated};
use plait_base::{Index, Room, Seqno};
use plait_replica::tree::{Errno, Query, Terms, Time, Tree};

/// Returns the names of all variants of an enum, and a function that names a value. The match must be exhaustive.
macro_rules! variants {
    ($of:ident: $($variant:ident)*) => {
        (
            [$(concat!(stringify!($of), "::", stringify!($variant))),*],
            |value: &$of| match value {
                $($of::$variant { .. } => concat!(stringify!($of), "::", stringify!($variant))),*
            },
        )
    };
}

const NOT_DRAWN: [(&str, &str); 6] = [
    ("Request::Invalidated", "the simulated kernel sends it"),
    ("Request::Refreshed", "the simulated kernel sends it"),
    ("Change::Closed", "a node proposes it after `Close`"),
    ("Change::ClosedAsOf", "a node proposes it after `Close`"),
    ("Change::Begin", "a node proposes it before `Open` or `Lock`"),
    ("Change::Merge", "the leader proposes it after small writes"),
];

struct Bench {
    model: FilesModel,
    tree: Tree,
    seqno: u64,
}

impl Bench {
    fn new(seed: u64) -> Bench {
        let plan = crate::plan::draw(seed, "files-model").unwrap();
        Bench { model: FilesModel::new(&plan, &plan.loads[0]), tree: Tree::new(), seqno: 0 }
    }

    /// Applies an operation in small steps, and checks its verdict.
    fn apply(&mut self, op: &Op, terms: Terms) -> Done {
        self.seqno += 1;
        let id =
            ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: Room::Files, counter: self.seqno };
        let place = Place { index: Index(self.seqno), term: Term(1), seqno: Seqno(self.seqno) };
        let bytes = op.encode_with(Some(terms));

        let verdict = (0..10_000).find_map(|_| self.tree.apply(place, id, &bytes, &mut 2)).unwrap();
        self.model.history.apply(op, terms, &verdict).unwrap();
        verdict
    }

    fn change(&mut self, change: Change) {
        self.apply(&Op { time: Time(0), life: None, change }, Terms::default()).unwrap();
    }

    fn publish(&mut self) {
        self.tree.publish();
        self.model.history.publish(&self.tree, Seqno(self.seqno)).unwrap();
    }

    /// Does a node's own work, and returns its session.
    fn tidy(&mut self, slot: Slot, draws: &mut Draws) -> u32 {
        if !self.model.history.now.lives.contains_key(&slot) {
            self.change(Change::Begin { slot });
        }

        let life = self.model.history.now.lives[&slot];
        if draws.chance(50) {
            self.change(Change::Closed { slot, life, files: self.tree.removed(slot).collect() });
        }
        if draws.chance(50) {
            let seen = |ino| {
                let changed = self.model.history.now.attr(ino).unwrap().changed;
                (ino, if draws.chance(300) { Time(changed.0 - 1) } else { changed })
            };
            self.change(Change::ClosedAsOf {
                slot,
                life,
                files: self.tree.removed(slot).map(seen).collect(),
            });
        }
        life
    }
}

#[test]
fn each_operation_is_drawn_and_has_the_answer_of_the_model() {
    let (requests, name_request) = variants!(Request: Ask AskToCache Invalidated Change Write WriteAfter
        Refreshed Open Close Lock Interrupt Unlock Fetch);
    let (changes, name_change) = variants!(Change: Create Link Unlink RemoveDirectory Rename SetAttr Write
        Allocate Clone SetXattr RemoveXattr Lock Unlock Closed ClosedAsOf Begin Ended Merge CreateUnnamed Name
        Hint Bound);
    let (queries, name_query) =
        variants!(Query: Lookup Attr Target List Parts Seek Xattr Xattrs Blocker Locks Space Life);

    // A change or a query counts only if it has succeeded.
    let mut seen = BTreeSet::new();
    for seed in 0..60 {
        let mut bench = Bench::new(seed);
        let mut draws = Draws::new(seed, "test", 0);
        for step in 0..600 {
            let id = RequestId {
                connection: u64::from(step / 20),
                number: step % 20,
                slot: *draws.pick(&Slot::ALL),
            };
            let life = bench.tidy(id.slot, &mut draws);
            let Some(plait_replica::Request::Files(request)) = bench.model.request(id, &mut draws) else {
                continue;
            };
            seen.insert(name_request(&request));

            let time = Time(draws.below(3_000_000_000) as i64);
            if let Some((op, terms)) = call::operation(&request, id.slot, life, time) {
                seen.extend(bench.apply(&op, terms).map(|_| name_change(&op.change)));
            } else if let Request::Ask(query) | Request::AskToCache(query) = &request {
                bench.publish();
                let history = &bench.model.history;
                let answer = bench.tree.ask(query).0;
                history.find(history.states.len() - 1, query, &answer).unwrap();
                seen.extend(answer.map(|_| name_query(query)));
            } else if let Request::Open { ino } = request {
                bench.model.open.insert(id, (ino, BootEpoch(1)));
            }
        }
    }

    let all = requests.into_iter().chain(changes).chain(queries);
    let missing: Vec<&str> = all.filter(|name| !seen.contains(name)).collect();
    assert_eq!(missing, NOT_DRAWN.map(|(name, _reason)| name));
}

#[test]
fn an_answer_needs_a_verdict_or_a_cause() {
    let model = Bench::new(0).model;
    let change = Change::Link { ino: Ino(8), parent: Ino(2), name: "a".into() };
    let call = Call::new(Request::Change { change, life: None, by_kernel: false });
    let allows = |found: Done, causes| model.check_answer(Slot::ALL[0], &call, &found, causes).is_ok();
    let shortage = Causes { low_disk: true, ..Causes::default() };

    assert!(allows(Err(Errno::NoSpace), shortage));
    assert!(!allows(Err(Errno::NoSpace), Causes::default()));
    assert!(!allows(model.history.now.stat(Ino(2)), shortage));
}

#[test]
fn a_read_must_show_what_another_node_has_shown() {
    let mut bench = Bench::new(0);
    let query = Query::Life { slot: Slot::ALL[0] };
    let old = bench.tree.ask(&query).0;
    bench.change(Change::Begin { slot: Slot::ALL[0] });
    bench.publish();
    let new = bench.tree.ask(&query).0;

    for (slot, (answer, is_allowed)) in
        Slot::ALL.into_iter().zip([(old.clone(), true), (new, true), (old, false)])
    {
        let id = RequestId { connection: slot.at() as u64, number: 1, slot };
        bench.model.calls.insert(id, Call::new(Request::Ask(query.clone())));
        bench.model.arrived(id);
        assert_eq!(bench.model.answered(id, &Reply::Files(answer), Causes::default()).is_ok(), is_allowed);
    }
}
