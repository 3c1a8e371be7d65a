//! Tests that no answer is accepted without a reason: the test answers in place of n1, and the run must be invalid.

use super::Ask;
use crate::plan::{self, Fault, FaultKind, Plan};
use crate::world::{Happening, MS, Options, World};
use plait_base::{BootEpoch, ProposalId, Room, Seqno, Slot};
use plait_replica::tree::{Answer, Errno};
use plait_replica::{Refusal, Reply};
use plait_sql::{Error, StepResult};

const N1: Slot = Slot::ALL[0];
const FORGED_FROM_NS: u64 = 1000 * MS;
const FORGED_UNTIL_NS: u64 = 8000 * MS;
const SEEDS: u64 = 20;

/// A plan with tiny limits, and with faults all the time. None of them concerns a request to n1.
fn plan_of(profile: &str, seed: u64) -> Plan {
    let mut plan = plan::draw(seed, profile).unwrap();
    plan.limits.forced.clear();
    plan.loads[0].script_per_mille = 450;

    let mut kinds =
        vec![FaultKind::KvError { node: 3 }, FaultKind::Duplicate { per_mille: 20, later_us: 1000 }];
    if profile != "sql-scripts" {
        plan.limits.proposals_max = Some(2);
        plan.limits.writeset_bytes_max = Some(1500);
        kinds.push(FaultKind::LowMemory { node: 2, used_bytes: 1 });
    }
    plan.faults =
        (0..).zip(kinds).map(|(id, kind)| Fault { id, at_ms: 900, until_ms: plan.span_ms, kind }).collect();
    plan
}

/// Gives `reply` to the first request to n1 whose text has `part`. Returns whether that very answer is a violation.
fn is_caught(plan: Plan, part: &str, reply: &Reply) -> bool {
    let mut world = World::new(plan, Options::default());
    world.set_going();

    while world.now_ns < FORGED_UNTIL_NS {
        assert!(!world.is_over(), "{:?}", world.judge.violations);
        let (at_ns, happening) = world.queue.pop().unwrap();
        world.now_ns = at_ns;
        world.judge.now_ns = at_ns;

        let fits = |ask: &Ask| ask.slot == N1 && format!("{:?}", ask.request).contains(part);
        match happening {
            Happening::Ask(ask) if at_ns > FORGED_FROM_NS && fits(&ask) => {
                world.asked(N1, ask.ticket);
                world.replied(N1, ask.ticket, reply.clone());
                return world.is_over();
            }
            other => world.happen(other),
        }
    }
    false
}

/// A single answer may have a true reason by chance, so each is given in several runs.
fn assert_caught(profile: &str, answers: impl IntoIterator<Item = (&'static str, Reply)>) {
    let mut accepted = Vec::from_iter(answers);
    for seed in 1..=SEEDS {
        accepted.retain(|(part, reply)| !is_caught(plan_of(profile, seed), part, reply));
    }
    assert!(accepted.is_empty(), "a node may always answer so: {accepted:?}");
}

fn outages(room: Room) -> [Refusal; 3] {
    [
        Refusal::NotPrimary { why: String::new() },
        Refusal::TimedOut { what: "a leader", waited_ms: 0 },
        Refusal::Unknown { id: ProposalId { slot: N1, epoch: BootEpoch(1), room, counter: u64::MAX } },
    ]
}

fn numbered(code: u16) -> Error {
    Error::Sql { code, state: "HY000", message: String::new() }
}

/// The errors that a write of SQL can get for some reason.
fn errors_of_writes() -> Vec<Error> {
    let text = String::new;
    let mut errors = vec![
        Error::Deadlock,
        Error::TooOld { read_at: Seqno(1), horizon: Seqno(2) },
        Error::SchemaChanged { table: text() },
        Error::Conflict { table: text(), key: text(), read_at: Seqno(1), winner: Seqno(2) },
        Error::Conflict { table: text(), key: "* (LOCK TABLES)".into(), read_at: Seqno(1), winner: Seqno(2) },
        Error::NewerRow { table: text(), key: text(), read_at: Seqno(1), winner: Seqno(2) },
        Error::TimedOut { what: "another transaction of this node, for a row,", waited_ms: 1000 },
        Error::LockLost { name: "model0".into() },
    ];
    errors.extend([1038, 1041, 1105, 1114, 1317].map(numbered));
    errors.extend(outages(Room::Store).map(Error::from));
    errors
}

#[test]
fn each_error_of_sql_needs_a_reason() {
    let done = StepResult::Done(Default::default());
    let mut errors = vec![
        ("NOWAIT", numbered(3572)),
        ("CALL", numbered(1317)),
        ("SELECT", Error::Busy { what: "proposals_max", max: 2 }),
        ("INSERT", Error::Busy { what: "proposals_max", max: 2 }),
        ("RESET MASTER", Error::After { done: vec![done], error: Box::new(numbered(1114)) }),
        ("SELECT", Error::TooLarge { what: "a write-set", got: 1501, max: 1500 }),
    ];
    errors.extend(errors_of_writes().into_iter().map(|error| ("INSERT", error)));
    assert_caught("sql-model", errors.into_iter().map(|(part, error)| (part, Reply::Store(Err(error)))));
}

#[test]
fn a_script_ends_early_only_for_a_reason() {
    assert_caught("sql-scripts", errors_of_writes().into_iter().map(|error| ("", Reply::Store(Err(error)))));
}

#[test]
fn each_answer_of_the_files_without_a_verdict_needs_a_reason() {
    let errors = [
        ("Files(Write", Errno::NoSpace),
        ("Files(Write", Errno::Io),
        ("Create", Errno::NoSpace),
        ("Files(Open", Errno::NotFound),
        ("Files(Fetch", Errno::Io),
        ("Files(Lock", Errno::Again),
        ("Files(Lock", Errno::Interrupted),
        ("Files(Lock", Errno::Deadlock),
    ];
    let mut answers = vec![
        ("Files(Unlock", Reply::Files(Ok(Answer::Done))),
        ("Files(Ask", Reply::Refused(Refusal::Busy { what: "proposals_max", max: 2 })),
        ("Files(Change", Reply::Refused(Refusal::Busy { what: "proposals_max", max: 2 })),
    ];
    answers.extend(errors.map(|(part, errno)| (part, Reply::Files(Err(errno)))));
    answers.extend(outages(Room::Files).map(|refusal| ("Files(Change", Reply::Refused(refusal))));
    assert_caught("files-model", answers);
}
