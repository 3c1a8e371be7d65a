//! Tests of when answers are sent, and of what clients are told when the primary loses its role.

use super::Pair;
use super::long_scripts::pair;
use super::undo::words;
use crate::batch::Batch;
use crate::{End, Role, Sent, Then};
use plait_base::room::{Place, Replicated};
use plait_base::{BootEpoch, Index, ProposalId, Room, Seqno, Slot, Term};

/// Runs commands without committing them, and returns the answers that are sent.
fn uncommitted(pair: &mut Pair, client: u64, commands: &str) -> Vec<Sent> {
    pair.server.receive(pair.now().mono, client, words(commands));
    pair.work(1000);
    pair.release()
}

#[test]
fn no_answer_shows_an_uncommitted_swap_or_setting() {
    for (change, read) in
        [("SWAPDB 0 3", "SELECT 3\nGET a"), ("CONFIG SET maxmemory 1gb", "CONFIG GET maxmemory")]
    {
        let mut pair = pair();
        pair.text(1, "SET a 1");
        assert_eq!(uncommitted(&mut pair, 1, change), []);
        assert_eq!(uncommitted(&mut pair, 2, read), []);
    }
}

#[test]
fn a_rename_that_is_rolled_back_reveals_no_uncommitted_change() {
    for (change, read) in [("SET a 2", "GET a"), ("DEL c", "GET c")] {
        let mut pair = pair();
        pair.text(1, "MSET a 1 c 1");
        uncommitted(&mut pair, 1, change);
        uncommitted(&mut pair, 2, r#"EVAL "redis.call('RENAME', 'a', 'b') error('it fails')" 0"#);
        assert_eq!(uncommitted(&mut pair, 3, read), []);
    }
}

#[test]
fn a_function_answers_with_its_code_from_a_snapshot() {
    let [mut old, new] = [1, 2].map(|version| {
        let mut pair = pair();
        let code = format!("redis.register_function('f', function() return {version} end)");
        pair.text(1, &format!(r##"FUNCTION LOAD "#!lua name=library\n{code}""##));
        pair
    });
    assert_eq!(old.text(1, "FCALL f 0"), ":1\r\n");

    let mut replaced = std::mem::replace(&mut old.primary, new.primary);
    old.server.close_everyone(&mut replaced);
    old.primary.replace(replaced);
    old.release();

    old.open(4);
    assert_eq!(old.text(4, "FCALL f 0"), ":2\r\n");
}

#[test]
fn a_write_of_unknown_outcome_is_not_answered_with_an_error() {
    let mut pair = pair();
    uncommitted(&mut pair, 1, "BLPOP list 0");
    uncommitted(&mut pair, 2, "SET a 1\nBLPOP list 0");
    uncommitted(&mut pair, 3, &"SET a 1\n".repeat(1500));
    let now = pair.now().mono;
    pair.server.refuse(&mut pair.primary, now);
    pair.primary.leads(None);
    let sent = pair.release();
    assert_eq!(sent.len(), 3);
    for Sent { client, bytes, then, .. } in sent {
        assert_eq!(then, Then::Close(End::Lost));
        assert!(
            if client == 1 { bytes.starts_with(b"-UNBLOCKED") } else { bytes.is_empty() },
            "client {client}"
        );
    }
}

#[test]
fn only_acknowledged_writes_that_were_not_committed_are_lost() {
    let mut pair = pair();
    pair.text(1, "CONFIG SET repl-ack 1:async\nSET a 1\nSELECT 1\nSET committed 1");
    assert_eq!(uncommitted(&mut pair, 1, "SET page hello")[0].bytes, b"+OK\r\n");
    assert_eq!(uncommitted(&mut pair, 2, "SET a 2\nSELECT 1\nSET unanswered 1"), []);
    pair.primary.leads(None);
    pair.primary.enter(Term(2));
    let losses = pair.server.catch_up(&mut pair.primary);
    assert_eq!(
        losses.iter().map(|loss| (loss.is_certain, loss.writes)).collect::<Vec<_>>(),
        [(false, 1), (true, 1)]
    );
    assert_eq!(losses[1].to_string().lines().skip(2).collect::<Vec<_>>(), ["db 1 \"page\" set \"hello\""]);
}

#[test]
fn a_batch_counts_only_in_its_own_term_and_with_the_next_number() {
    for (term, number, keys) in [(1, 1, 1), (2, 1, 0), (1, 2, 0)] {
        let mut pair = pair();
        let now = pair.now();
        pair.server.receive(now.mono, 1, words("SET a 1"));
        pair.server.run(&mut pair.primary, now, Role::Primary, &mut 10);
        pair.primary.end_wave(now.mono, true);
        let batch = Batch { number, ..Batch::decode(&pair.primary.propose().unwrap()).unwrap() };
        let place = Place { index: Index(1), term: Term(term), seqno: Seqno(1) };
        let id = ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: Room::Cache, counter: 0 };
        pair.replica.apply(place, id, &batch.encode(), &mut 10);
        assert_eq!(pair.replica.keyspace().db(0).len(), keys, "term {term}, number {number}");
    }
}

#[test]
fn a_pipeline_waits_until_its_client_has_read() {
    let mut pair = pair();
    pair.text(1, "SETRANGE large 600000 x");
    let shape =
        |sent: Vec<Sent>| sent.iter().map(|sent| (sent.bytes.len() / 600_000, sent.then)).collect::<Vec<_>>();
    assert_eq!(shape(pair.send(1, words(&"GET large\n".repeat(3)))), [(2, Then::Drain)]);
    assert_eq!(pair.text(2, "PING"), "+PONG\r\n");
    pair.server.drained(1);
    assert_eq!(shape(pair.go_on()), [(1, Then::Idle)]);
}

#[test]
fn a_long_transaction_pauses_and_stays_atomic() {
    let mut pair = pair();
    pair.text(1, &format!("MULTI\n{}", "INCR n\n".repeat(5000)));
    assert_eq!(uncommitted(&mut pair, 1, "EXEC"), []);
    assert_eq!(uncommitted(&mut pair, 2, "GET n"), []);
    let sent = pair.go_on();
    assert!(sent[0].bytes.starts_with(b"*5000\r\n:1\r\n") && sent[0].bytes.ends_with(b":5000\r\n"));
    assert_eq!(sent[1].bytes, b"$4\r\n5000\r\n");
    pair.compare();
}
