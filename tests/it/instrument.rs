//! Checks Plait's readings as the simulator checks the nodes.
//!
//! Each seed is a sequence of one bad state and some faults. After each step `plait status` is compared with what an
//! independent client gets. At the end, the commands that it advises must mend the cluster.
//! `PLAIT_ROUNDS` sets the number of sequences, and `PLAIT_FIRST_SEED` the first one.

mod client;

use client::{Got, SERVICES};
use plait_base::Draws;
use plait_tests::cluster::Cluster;
use plait_tests::raw::Raw;
use plait_tests::{need, wait};
use serde_json::Value;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The most commands of advice that one sequence may need.
const ADVICE_MAX: usize = 8;

/// The most health checks that are taken of one state, while the client's results change.
const ATTEMPTS_MAX: usize = 3;

const SETUP: &str = "plait sql -e \"CREATE TABLE visits (id BIGINT AUTO_INCREMENT PRIMARY KEY, note TEXT);
    CREATE TABLE digits (d INT PRIMARY KEY); INSERT INTO digits VALUES (0),(1),(2),(3),(4),(5),(6),(7),(8),(9);
    CREATE TABLE log (a INT); INSERT INTO visits (note) SELECT REPEAT('x', 3000) FROM digits a, digits b, digits c\"";
const FULL_CACHE: &str =
    "plait cache SET some key && plait cache CONFIG SET maxmemory-policy noeviction maxmemory 1";
/// This state needs a connection that stays open.
const READ_LOCK: &str = "FLUSH TABLES WITH READ LOCK";

/// In each command, `$A`, `$B` and `$C` stand for the three nodes in some order.
struct Kind {
    states: &'static [&'static str],
    faults: &'static [&'static str],
}

const OWN: Kind = Kind {
    states: &[FULL_CACHE, "plait rotate --set sql.memory_bytes_max=2MiB", READ_LOCK, "true", "true"],
    faults: &[
        "kill $A",
        "stop $A",
        "pause $A",
        "power-off $A",
        "cut $A-$B,$C",
        "cut $A-$B",
        "cut '$A>$B'",
        "cut leader-followers",
        "kill leader",
        "slow $A-$B,$C --delay 20ms",
        "slow $A-$B,$C --delay 40s",
        "drop $A-$B,$C --loss 100%",
        "drop $A-$B --loss 2%",
        "throttle $A-$B,$C --rate 1mbit",
        "clock $A +1h",
        "full-disk $A",
        "slow-disk $A --delay 20ms",
        "slow-disk $A,$B --delay 12s",
    ],
};

const REAL: Kind = Kind {
    states: &[
        FULL_CACHE,
        // The others scan the table for each row, so flow control follows.
        "plait sql $A -e 'TRUNCATE log; INSERT INTO log SELECT seq FROM seq_1_to_7000; DELETE FROM log ORDER BY a DESC'",
        "plait cut $A-$B,$C && until plait status | grep -q non-Primary; do :; done &&
         plait sql $A -e \"SET GLOBAL wsrep_provider_options = 'pc.bootstrap=YES'\" &&
         until plait status | grep -q split; do :; done",
        "plait cache CONFIG SET min-replicas-to-write 3",
        "plait sql $A -e 'SET GLOBAL wsrep_desync = ON'",
        "plait cache EVAL 'while true do end' 0 >/dev/null 2>&1 & until plait status | grep -q script; do :; done",
        "true",
    ],
    faults: &[
        "kill $A",
        "stop $A",
        "pause $A",
        "cut $A-$B,$C",
        "kill $A/galera",
        "kill $A/redis",
        "pause $A/redis",
        "kill $A/sentinel",
    ],
};

#[derive(Debug, Default)]
struct Count {
    readings: usize,
    judged: usize,
    /// The judged readings of a service that confirmed no write.
    refusals: usize,
    /// Those of them in which the servers themselves said that all was well.
    hidden: usize,
}

/// True if the servers of a service say that they take writes.
fn is_claimed(status: &Value, service: &str) -> bool {
    let list = |name: &str| status[name].as_array().cloned().expect("a list");
    match list("real").iter().find(|real| real["service"] == service) {
        Some(real) => real["nodes"]
            .as_object()
            .expect("nodes")
            .values()
            .any(|it| it["serves"] == true && it["is_primary"] == true),
        None => list("nodes").iter().filter(|node| node["serves"] == true).count() >= 2,
    }
}

fn on_each_service<T: Send>(work: impl Fn(&str) -> T + Sync) -> [T; 3] {
    let work = &work;
    std::thread::scope(|scope| {
        SERVICES.map(|service| scope.spawn(move || work(service))).map(|it| it.join().expect("it ends"))
    })
}

/// Runs `plait status` while the client writes. Also returns, for each service, what it got before, during and after that.
fn observe(cluster: &Cluster) -> (Value, [Vec<Got>; 3]) {
    let before = on_each_service(|service| match client::write(cluster, service) {
        Got::Late => client::write(cluster, service),
        got => got,
    });

    let is_read = AtomicBool::new(false);
    let (status, mut results) = std::thread::scope(|scope| {
        let write_on = |service: &str| {
            let mut during = Vec::new();
            wait::until("the status is read", Duration::MAX, || {
                if is_read.load(Ordering::Relaxed) {
                    return Ok(());
                }
                during.push(client::write(cluster, service));
                Err(String::new())
            });
            during.push(client::write(cluster, service));
            during
        };
        let client = scope.spawn(move || on_each_service(write_on));
        let status = cluster.plait(&["status", "--json"]);
        is_read.store(true, Ordering::Relaxed);
        (status.ok().json(), client.join().expect("it ends"))
    });

    for (results, before) in results.iter_mut().zip(before) {
        results.insert(0, before);
    }
    (status, results)
}

/// Compares the health check of each service with the client's results. If those have changed meanwhile, the check is taken
/// again. Only the client decides that, so an agreement is dropped as often as a disagreement.
fn judge(cluster: &Cluster, story: &str, count: &mut Count) {
    let mut open = vec![0, 1, 2];
    count.readings += open.len();

    for attempt in 1..=ATTEMPTS_MAX {
        let (status, results) = observe(cluster);
        let is_steady = |at: &mut usize| {
            let is_always = |wanted: Got| results[*at].iter().all(|got| *got == wanted);
            let stays_slow = attempt == ATTEMPTS_MAX && !results[*at].contains(&Got::No);
            is_always(Got::Yes) || is_always(Got::No) || stays_slow
        };

        for at in open.extract_if(.., is_steady) {
            assert_agrees(&status, at, &results[at], story);
            let is_refused = results[at].contains(&Got::No);
            count.judged += 1;
            count.refusals += usize::from(is_refused);
            count.hidden += usize::from(is_refused && is_claimed(&status, SERVICES[at]));
        }
        if open.is_empty() {
            return;
        }
    }
}

fn assert_agrees(status: &Value, service: usize, results: &[Got], story: &str) {
    let reading = &status["services"][service];
    let is_acknowledged = !results.contains(&Got::No);
    assert_eq!(
        reading["available"], is_acknowledged,
        "{story}\nthe client of {} got {results:?}: {reading}\n{}",
        SERVICES[service], status["sentence"]
    );

    if !is_acknowledged {
        assert!(status["available"] == false && status["level"] == "down", "{story}\n{status}");
        assert!(reading["cause"].is_string() && status["next"][0].is_string(), "{story}\n{status}");
    }
}

/// Runs the first advice of `plait status` until it finds nothing more.
fn mend(cluster: &Cluster, story: &mut String) {
    for _ in 0..ADVICE_MAX {
        let status = cluster.status();
        if status["level"] == "good" {
            let got = on_each_service(|service| client::write(cluster, service));
            assert!(!got.contains(&Got::No), "{story}\nall is called good, and the client got {got:?}");
            return;
        }

        let advice =
            status["next"][0].as_str().unwrap_or_else(|| panic!("{story}\nthere is no advice: {status}"));
        let command = &advice[advice.find("plait ").expect("advice ends with a command")..];
        *story += &format!("\n# {}\n{command}", status["sentence"]);
        let ran = cluster.shell(command);
        assert_eq!(ran.code, Some(0), "{story}\nthe advice has failed: {ran}");
    }
    panic!("{story}\nthe advice does not mend the cluster");
}

fn sequence(cluster: &Cluster, kind: &Kind, seed: u64, count: &mut Count) {
    let mut draws = Draws::new(seed, "instrument", 0);
    let aim = |command: &str, draws: &mut Draws| {
        let (first, step) = (draws.below(3), draws.between(1, 2));
        let name = |place: u64| format!("n{}", (first + place * step) % 3 + 1);
        command.replace("$A", &name(0)).replace("$B", &name(1)).replace("$C", &name(2))
    };

    let state = aim(kind.states[seed as usize % kind.states.len()], &mut draws);
    let mut story = format!("seed {seed}:\n{state}");
    let _holder =
        (state == READ_LOCK).then(|| Raw::open(cluster, draws.between(1, 3) as u8)).map(|mut raw| {
            raw.ok(READ_LOCK);
            raw
        });
    if state != READ_LOCK {
        cluster.shell(&state).ok();
    }
    judge(cluster, &story, count);

    let faults = if kind.faults.is_empty() { 0 } else { draws.below(3) };
    for _ in 0..faults {
        let fault = *draws.pick(kind.faults);
        let command = format!("plait {}", aim(fault, &mut draws));
        // A fault may be impossible after the earlier ones.
        if cluster.shell(&command).code == Some(0) {
            story += &format!("\n{command}");
            judge(cluster, &story, count);
        }
    }

    mend(cluster, &mut story);
    let equal = cluster.plait(&["wait", "--for", "equal", "--timeout", "5m"]);
    assert_eq!(equal.code, Some(0), "{story}\n{equal}");
    println!("{story}\n");
}

/// Runs one sequence for each state, unless `PLAIT_ROUNDS` is set.
fn check(cluster: &Cluster, kind: &Kind) {
    let first = std::env::var("PLAIT_FIRST_SEED").map_or(0, |seed| seed.parse().expect("a number"));
    let mut count = Count::default();
    cluster.shell(SETUP).ok();
    for seed in first..first + need::rounds(kind.states.len() as u64) {
        sequence(cluster, kind, seed, &mut count);
        wait::until("the cache has no bound again", Duration::from_secs(120), || {
            let ran = cluster.shell("plait cache CONFIG SET maxmemory 1gb");
            if ran.code == Some(0) { Ok(()) } else { Err(ran.err) }
        });
    }

    println!("{count:?}");
    assert!(10 * count.judged >= 9 * count.readings, "too few readings were judged: {count:?}");
    assert!(count.hidden > 0, "a judgement from the servers' states alone would pass too: {count:?}");
}

#[test]
#[ignore = "nightly"]
fn the_readings_of_plaits_services_are_what_a_client_sees() {
    check(&Cluster::up("instrument"), &OWN);
}

#[test]
#[ignore = "nightly"]
fn the_readings_of_the_real_services_are_what_a_client_sees() {
    if let Some(cluster) = crate::real::start("instrument-real", &[]) {
        check(&cluster, &REAL);
    }
}

/// The short forms of the two tests above have each bad state, without further faults.
#[test]
fn each_bad_state_is_what_a_client_sees() {
    check(&Cluster::up("states"), &Kind { faults: &[], ..OWN });
}

pub fn each_real_state_is_what_a_client_sees(cluster: &Cluster) {
    check(cluster, &Kind { faults: &[], ..REAL });
}
