//! A transaction that is refused for want of memory or disk space has changed nothing, wherever the refusal strikes.

use super::Pair;
use super::undo::words;
use plait_base::Headroom;
use plait_base::budget::{Budget, Reading};

/// Commands that are small when they are queued, and make more than 2 MiB when they run.
const GREEDY: &[&str] = &[
    "COPY jobs archive",
    "SORT jobs ALPHA STORE archive",
    "SETRANGE wide 5000000 x",
    "SETBIT wide 90000000 1",
    "BITFIELD wide SET u8 90000000 1",
    "SETBIT a 9000000 1\nSETBIT b 9000000 1\nSETBIT c 9000000 1",
    "EVAL \"return redis.call('COPY', 'jobs', 'archive')\" 0",
    "EVAL \"return redis.pcall('COPY', 'jobs', 'archive')\" 0",
    "EVAL \"for i = 1, 3000 do redis.call('SET', i, string.rep('x', 1000)) end\" 0",
];

/// The two ways to limit a change to 2 MiB. The budget gives the cache a large share, so that it is not full.
const LIMITS: [fn(&mut Pair); 2] = [
    |pair| pair.server.budget = Budget::new(64 << 20, 2 << 30, Reading::default),
    |pair| pair.server.set_headroom(&pair.primary, Headroom { bytes: 16 << 20, reserve_bytes: 1 << 20 }),
];

fn with_jobs() -> Pair {
    let mut pair = Pair::new();
    pair.open(1);
    pair.text(1, "EVAL \"for i = 1, 2200 do redis.call('RPUSH', 'jobs', i .. string.rep('x', 1000)) end\" 0");
    pair
}

#[test]
fn a_refused_command_rolls_its_transaction_back() {
    // So many commands make the transaction pause.
    let long = "INCR n\n".repeat(1500);
    for (limit, greedy) in LIMITS.iter().flat_map(|limit| GREEDY.iter().map(move |greedy| (limit, greedy))) {
        for before in ["", "SET n 1\nPUBLISH news x\n", &long] {
            let mut pair = with_jobs();
            limit(&mut pair);

            let answers = pair.text(1, &format!("MULTI\n{before}{greedy}\nDEL jobs\nSELECT 3\nEXEC"));
            let last = answers.lines().last().expect("EXEC is answered");
            assert!(last.starts_with("-EXECABORT Transaction discarded because of: OOM"), "{greedy}: {last}");

            assert_eq!(pair.text(1, "DBSIZE\nLLEN jobs"), ":1\r\n:2200\r\n", "{greedy}");
            pair.compare();
        }
    }
}

#[test]
fn a_rollback_restores_the_connection_or_closes_it() {
    for (command, closes) in [("SELECT 5", false), ("SUBSCRIBE news", true), ("HELLO 3", true)] {
        let mut pair = with_jobs();
        LIMITS[0](&mut pair);

        let sent = pair.send(1, words(&format!("MULTI\n{command}\n{}\nEXEC", GREEDY[2])));
        assert_eq!(sent.iter().any(|sent| matches!(sent.then, crate::Then::Close(_))), closes, "{command}");
        if !closes {
            assert_eq!(pair.text(1, "LLEN jobs"), ":2200\r\n");
        }
    }
}

#[test]
fn other_errors_stop_nothing() {
    let answers = with_jobs().text(1, "MULTI\nINCR jobs\nDEL jobs\nEXEC");
    assert!(answers.contains("*2\r\n-WRONGTYPE") && answers.ends_with(":1\r\n"), "{answers}");
}

#[test]
fn a_full_disk_refuses_growth_and_admits_removals() {
    let mut pair = with_jobs();
    pair.server.set_headroom(&pair.primary, Headroom { bytes: 0, reserve_bytes: 48 << 20 });

    for growth in
        ["SET a 1", "EXPIRE jobs 100", "PUBLISH news x", "EVAL \"return redis.call('SET', 'a', 1)\" 0"]
    {
        assert!(pair.text(1, growth).contains("OOM The disk is full"), "{growth}");
    }
    for removal in ["LTRIM jobs 0 99", "MULTI\nLPOP jobs\nEXEC", "DEL jobs", "FLUSHALL"] {
        assert!(!pair.text(1, removal).contains("OOM"), "{removal}");
    }
}

#[test]
fn a_script_whose_result_is_too_large_rolls_its_transaction_back() {
    let mut pair = super::long_scripts::pair();
    let nearly_full = || plait_base::budget::Reading { allocated: 25 << 20, footprint: 0 };
    pair.server.budget = plait_base::Budget::new(26 << 20, 0, nearly_full);

    let script = r#"EVAL "local s = string.rep('x', 40000) return {s, s, s, s}" 0"#;
    assert_eq!(pair.text(1, &format!("MULTI\nSET a 1\n{script}")), "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    assert!(pair.text(1, "EXEC").starts_with("-EXECABORT"));
    assert_eq!(pair.text(2, "EXISTS a"), ":0\r\n");
}

#[test]
fn a_watched_key_that_expires_aborts_exec_although_it_is_not_removed() {
    for (passed_ms, answer) in [(10, "*0"), (100, "*-1")] {
        let mut pair = Pair::new();
        pair.open(1);
        pair.text(1, "SET lock 1 PX 50\nWATCH lock\nCLIENT PAUSE 1000 WRITE");

        pair.now_ms += passed_ms;
        assert_eq!(pair.text(1, "MULTI\nEXEC").lines().last(), Some(answer));
    }
}

#[test]
fn a_reader_is_woken_whatever_removes_its_stream() {
    for removal in [
        "DEL s",
        "FLUSHALL",
        "CONFIG SET active-expire yes",
        "EXISTS s",
        "MULTI\nEXEC",
        "EVAL \"redis.call('EXISTS', 's')\" 0",
    ] {
        let mut pair = Pair::new();
        pair.open(1);
        pair.open(2);
        pair.text(1, "CONFIG SET active-expire no\nXGROUP CREATE s g $ MKSTREAM\nPEXPIRE s 50\nWATCH s");
        assert_eq!(pair.text(2, "XREADGROUP GROUP g ann BLOCK 0 STREAMS s >"), "");

        pair.now_ms += 100;
        pair.text(1, removal);
        pair.go_on();
        assert_eq!(pair.server.blocked(), 0, "{removal}");
    }
}

#[test]
fn lcs_tells_a_shortage_from_the_limit_of_redis() {
    let mut pair = with_jobs();
    pair.text(1, "SETRANGE long 3999 x\nSETRANGE longer 19999 x");
    LIMITS[0](&mut pair);

    assert!(pair.text(1, "LCS long long LEN").starts_with("-OOM The answer needs more memory"));
    assert!(pair.text(1, "LCS longer longer LEN").contains("exceeds proto-max-bulk-len"));

    let answers = pair.text(1, "MULTI\nDEL jobs\nLCS long long LEN\nEXEC");
    assert!(answers.contains("-EXECABORT Transaction discarded because of: OOM"), "{answers}");
    assert_eq!(pair.text(1, "LLEN jobs"), ":2200\r\n");
}
