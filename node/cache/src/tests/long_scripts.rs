//! Scripts are atomic, however long they take and however they end.

use super::Pair;
use super::undo::{command, words};
use crate::{Pipeline, Role, Then};
use plait_base::Mono;
use plait_base::room::Replicated;
use proptest::prelude::*;
use std::cell::Cell;

const LONG: &str =
    "redis.call('SET', 'a', 'begun') for i = 1, 1e6 do end redis.call('SET', 'b', 'ended') return 'done'";

fn eval(script: &str) -> Pipeline {
    Pipeline::of(&[b"EVAL", script.as_bytes(), b"0"])
}

impl Pair {
    /// Runs the primary within `budget`, and proposes the changes that are ready. Returns the number of
    /// operations for the log.
    pub(super) fn work(&mut self, budget: u32) -> usize {
        let now = self.now();
        self.server.run(&mut self.primary, now, Role::Primary, &mut { budget });
        self.primary.end_wave(now.mono, true);
        std::iter::from_fn(|| self.primary.propose()).count()
    }

    pub(super) fn text(&mut self, client: u64, command: &str) -> String {
        let sent = self.send(client, words(command));
        sent.into_iter().map(|sent| String::from_utf8_lossy(&sent.bytes).into_owned()).collect()
    }
}

pub(super) fn pair() -> Pair {
    let mut pair = Pair::new();
    (1..=3).for_each(|client| pair.open(client));
    pair
}

#[test]
fn nobody_sees_a_part_of_a_long_script() {
    let mut pair = pair();
    let now = pair.now().mono;
    pair.server.receive(now, 1, eval(LONG));
    pair.server.receive(now, 2, words("GET a"));
    for _ in 0..10 {
        assert_eq!(pair.work(40), 0, "no part of its changes gets into the log");
        assert!(pair.release().is_empty(), "others wait");
    }
    let answers: Vec<_> = pair.go_on().into_iter().map(|sent| (sent.client, sent.bytes)).collect();
    assert_eq!(answers, [(1, b"$4\r\ndone\r\n".to_vec()), (2, b"$5\r\nbegun\r\n".to_vec())]);
    pair.compare();
}

/// A stopwatch that advances by a millisecond at each reading.
fn fast_stopwatch() -> Mono {
    thread_local!(static TIME: Cell<u64> = const { Cell::new(0) });
    Mono(TIME.replace(TIME.get() + 1_000_000))
}

#[test]
fn a_pause_that_is_due_while_the_stack_is_full_does_not_fail_the_script() {
    let mut pair = pair();
    pair.server.measures.stopwatch = fast_stopwatch;
    let sent =
        pair.send(1, eval("local a = {} for i = 1, 7999 do a[i] = i end return select('#', unpack(a))"));
    assert_eq!(String::from_utf8_lossy(&sent[0].bytes), ":7999\r\n");
}

#[test]
fn slow_commands_and_slow_library_calls_end_a_step_although_budget_is_left() {
    let script = eval("for i = 1, 2000 do cjson.encode({}) end return 1");
    let pipeline = Pipeline::of_lines("KEYS *\n".repeat(20).as_bytes()).expect("no quote is open");
    for commands in [script, pipeline] {
        let mut pair = pair();
        pair.server.measures.stopwatch = fast_stopwatch;
        let now = pair.now().mono;
        pair.server.receive(now, 1, commands);
        pair.work(1000);
        assert!(pair.release().iter().all(|sent| sent.then != Then::Idle));
        pair.server.measures.stopwatch = || Mono(0);
        assert!(pair.go_on().iter().any(|sent| sent.then == Then::Idle));
    }
}

#[test]
fn a_script_that_takes_too_long_can_be_killed() {
    let mut pair = pair();
    pair.text(2, "CONFIG SET busy-reply-threshold 100");
    let now = pair.now().mono;
    pair.server.receive(now, 1, eval("redis.call('SET', 'a', 1) while true do pcall(error) end"));
    pair.work(100);
    pair.now_ms += 100;
    let now = pair.now().mono;
    pair.server.receive(now, 2, words("GET a"));
    pair.server.receive(now, 3, words("SCRIPT KILL"));
    pair.work(100);
    let answers = pair.release();
    let text: Vec<_> = answers.iter().map(|sent| String::from_utf8_lossy(&sent.bytes)).collect();
    assert!(text[0].starts_with("-BUSY") && text[1] == "+OK\r\n", "{text:?}");
    let killed = pair.go_on();
    assert!(killed[0].bytes.starts_with(b"-ERR Script killed by user"), "{killed:?}");
    assert_eq!(pair.text(2, "GET a"), "$-1\r\n");
    pair.compare();
}

#[test]
fn the_time_of_a_frozen_process_does_not_make_a_script_busy() {
    let mut pair = pair();
    pair.server.receive(pair.now().mono, 1, eval(LONG));
    pair.work(40);
    pair.now_ms += 60_000;
    pair.server.was_frozen(std::time::Duration::from_secs(60));
    assert_eq!(pair.text(2, "GET b"), "$4\r\ndone\r\n$5\r\nended\r\n");
}

#[test]
fn scripts_cannot_reach_or_change_what_they_share() {
    let mut pair = pair();
    let mut run = |script: &str| String::from_utf8_lossy(&pair.send(1, eval(script))[0].bytes).into_owned();
    for change in [
        "table.insert(math, 'x')",
        "getmetatable('').__index.x = 1",
        "getfenv(pcall).x = 1",
        "rawset(_G, 'x', 1)",
    ] {
        assert!(run(change).contains("Attempt to modify a readonly table"), "{change}");
    }
    assert_eq!(run("return {#math, next(getfenv(pcall)) == nil}"), "*2\r\n:0\r\n:1\r\n");
    assert_eq!(run("for name in pairs(redis) do if name == 'call' then return 1 end end"), ":1\r\n");
    assert_eq!(run("return server.call('PING')"), "+PONG\r\n");
    assert!(run("setfenv(pcall, {})").contains("cannot change environment"));
    for _ in 0..2 {
        assert_eq!(run("local kind = type(redis) setfenv(1, {}) return kind"), "$5\r\ntable\r\n");
    }
    let compiled = "return redis.sha1hex(select(2, loadstring(string.dump(function() end))))";
    assert!(run(compiled).starts_with("$40"), "loading gives an error text");
    let many = "local t = {} for i = 1, 7997 do t[i] = i end return redis.call('RPUSH', 'l', unpack(t))";
    assert_eq!(run(many), ":7997\r\n");
}

#[test]
fn a_script_ends_with_the_role_of_its_node() {
    let mut pair = pair();
    let now = pair.now();
    pair.server.receive(now.mono, 1, eval(LONG));
    pair.work(40);
    pair.primary.leads(None);
    pair.server.run(&mut pair.primary, now, Role::Replica, &mut 1000);
    assert!(!pair.server.has_work(&pair.primary, Role::Replica));
    assert!(pair.primary.keyspace().db(0).is_empty());
    // Other clients can use the interpreter again.
    pair.primary.leads(Some(plait_base::Term(1)));
    pair.release();
    pair.open(4);
    pair.server.receive(now.mono, 4, eval("return 1"));
    pair.server.run(&mut pair.primary, now, Role::Primary, &mut 1000);
    assert_eq!(pair.release()[0].bytes, b":1\r\n");
}

#[test]
fn a_script_goes_on_without_its_client() {
    let mut pair = pair();
    let now = pair.now().mono;
    pair.server.receive(now, 1, eval(LONG));
    pair.work(40);
    pair.server.close(&mut pair.primary, 1);
    assert_eq!(pair.go_on(), []);
    assert_eq!(pair.text(2, "GET b"), "$5\r\nended\r\n");
}

#[test]
fn a_transaction_goes_on_after_a_long_script() {
    let mut pair = pair();
    pair.text(1, "MULTI");
    pair.text(1, "SET a 1");
    pair.send(1, eval(LONG));
    pair.send(1, eval(LONG));
    pair.text(1, "GET a");
    assert_eq!(pair.text(1, "EXEC"), "*4\r\n+OK\r\n$4\r\ndone\r\n$4\r\ndone\r\n$5\r\nbegun\r\n");
    pair.compare();
}

proptest! {
    #[test]
    fn a_script_that_fails_leaves_nothing_behind(
        before in prop::collection::vec(command(), 0..20),
        inside in prop::collection::vec(command(), 1..20),
    ) {
        let mut pair = pair();
        // These changes belong to the same wave as the script, but must stay when the script is undone.
        let (now, mut script) = (pair.now(), String::new());
        for command in &before {
            pair.server.receive(now.mono, 1, words(command));
            pair.server.run(&mut pair.primary, now, Role::Primary, &mut 1000);
        }
        let expected = keys(&pair);
        for command in &inside {
            script.push_str(&format!("redis.pcall('{}') ", command.replace(' ', "','")));
        }
        script.push_str("error('stop')");
        pair.server.receive(now.mono, 1, eval(&script));
        pair.server.run(&mut pair.primary, now, Role::Primary, &mut 1000);
        prop_assert_eq!(keys(&pair), expected);
        pair.go_on();
        pair.compare();
        prop_assert!(pair.text(2, "GET 1").starts_with('$'), "the answer doesn't wait for ever");
    }
}

/// All keys with their values and expiry times.
fn keys(pair: &Pair) -> Vec<String> {
    let dbs = (0..4).map(|db| (db, pair.primary.keyspace().db(db)));
    let mut keys: Vec<_> = dbs
        .flat_map(|(db, keys)| (0..keys.len()).filter_map(move |at| Some((db, keys.nth(at)?))))
        .map(|(db, (key, entry))| format!("{db} {key:?} {:?} {}", entry.value, entry.expires))
        .collect();
    keys.sort();
    keys
}
