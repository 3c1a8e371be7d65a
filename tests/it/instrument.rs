//! Checks Plait's readings as the simulator checks the nodes.
//!
//! Each seed is a sequence of one bad state and some faults. After each step `plait status` is compared with what an
//! independent client gets. At the end, the commands that it advises must mend the cluster, and lose no acknowledged write
//! without a warning. The bad states are listed here, or drawn from the servers' settings.
//! `PLAIT_ROUNDS` sets the number of sequences, and `PLAIT_FIRST_SEED` the first one.

mod client;
mod settings;

use client::{Got, SERVICES};
use plait_base::Draws;
use plait_tests::cluster::Cluster;
use plait_tests::raw::Raw;
use plait_tests::{need, wait};
use serde_json::Value;
use settings::Change;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The most commands of advice that one sequence may need.
const ADVICE_MAX: usize = 8;

/// The most health checks that are taken of one state, while the client's results change.
const ATTEMPTS_MAX: usize = 3;

const SETUP: &str = "plait sql -e \"CREATE DATABASE app; USE app; CREATE USER visitor IDENTIFIED BY 'plait';
    GRANT ALL ON app.* TO visitor; GRANT ALL ON shop.* TO visitor;
    CREATE TABLE visits (id BIGINT AUTO_INCREMENT PRIMARY KEY, note TEXT);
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
        "plait sql $A -e 'USE app; TRUNCATE log; INSERT INTO log SELECT seq FROM seq_1_to_7000; DELETE FROM log ORDER BY a DESC'",
        "plait cut $A-$B,$C && until plait status | grep -q non-Primary; do :; done &&
         plait sql $A -e \"SET GLOBAL wsrep_provider_options = 'pc.bootstrap=YES'\" &&
         until plait status | grep -q split; do :; done",
        "plait cache CONFIG SET min-replicas-to-write 3",
        "plait sql $A -e 'SET GLOBAL wsrep_desync = ON'",
        // Sentinel would end a script that has written nothing, perhaps before anybody has seen it.
        "plait cache EVAL \"redis.call('SET', 'a', 1) while true do end\" 0 >/dev/null 2>&1 &
         until plait status --json | grep -q 'long script'; do :; done",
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

/// What an administrator can do to both kinds of services.
const ACTS: [&str; 6] = [
    "plait sql -e 'DROP DATABASE shop'",
    "plait cache ACL SETUSER default -@write",
    "plait cache ACL SETUSER default off",
    "plait cache ACL SETUSER default resetkeys",
    "plait cache CLIENT PAUSE 3600000 WRITE",
    "eval \"$(plait env)\"; for n in n1 n2 n3; do umount -l $PLAIT_FILES/$n || fusermount3 -uz $PLAIT_FILES/$n || true; done",
];
const REAL_ACTS: [&str; 3] = [
    "plait sql -e \"SET GLOBAL init_connect = 'SELECT * FROM missing'\"",
    "plait cache $A REPLICAOF NO ONE",
    "plait kill n1/redis n2/sentinel n3/sentinel",
];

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
        *story += &format!("\n# {}\n{advice}", status["sentence"]);
        let ran = cluster.shell(command);
        assert_eq!(ran.code, Some(0), "{story}\nthe advice has failed: {ran}");
    }
    panic!("{story}\nthe advice does not mend the cluster");
}

/// Writes a row and a key that all copies have.
fn leave_marks(cluster: &Cluster, seed: u64) {
    let row = format!("plait sql -e \"INSERT INTO app.visits (note) VALUES ('mark {seed}')\"");
    cluster
        .shell(&format!("{row} && plait cache SET mark 'mark {seed}' && plait wait --for equal --timeout 5m"))
        .ok();
}

fn assert_marks_stay(cluster: &Cluster, seed: u64, story: &str) {
    let has_mark = |command: &str| cluster.shell(command).ok().out.contains(&format!("mark {seed}"));
    assert!(
        has_mark("plait sql -e \"SELECT note FROM app.visits WHERE note LIKE 'mark%'\""),
        "{story}\na row is lost"
    );

    let is_warned = story.lines().any(|line| line.contains("lose") && line.contains("keys"));
    assert!(has_mark("plait cache GET mark") || is_warned, "{story}\na key is lost without a warning");
}

fn sequence(cluster: &Cluster, kind: &Kind, change: &Change, seed: u64, count: &mut Count) {
    let mut draws = Draws::new(seed, "instrument", 0);
    let aim = |command: &str, draws: &mut Draws| {
        let (first, step) = (draws.below(3), draws.between(1, 2));
        let name = |place: u64| format!("n{}", (first + place * step) % 3 + 1);
        command.replace("$A", &name(0)).replace("$B", &name(1)).replace("$C", &name(2))
    };

    leave_marks(cluster, seed);
    let state = aim(&change.make, &mut draws);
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
    cluster.shell(&change.undo).ok();
    assert_marks_stay(cluster, seed, &story);
    println!("{story}\n");
}

/// The advice alone must undo these.
fn listed(states: &[&str]) -> Vec<Change> {
    states.iter().map(|make| Change { make: make.to_string(), undo: "true".to_owned() }).collect()
}

/// Runs one sequence for each state and for each of `more`, unless `PLAIT_ROUNDS` is set.
fn check(cluster: &Cluster, kind: &Kind, more: impl IntoIterator<Item = Vec<Change>>) {
    let states: Vec<Change> = listed(kind.states).into_iter().chain(more.into_iter().flatten()).collect();
    client::MOUNTED.store(cluster.dir().join("files/n1/var").is_dir(), Ordering::Relaxed);
    let first = std::env::var("PLAIT_FIRST_SEED").map_or(0, |seed| seed.parse().expect("a number"));
    let mut count = Count::default();
    cluster.shell(SETUP).ok();
    for seed in first..first + need::rounds(states.len() as u64) {
        sequence(cluster, kind, &states[seed as usize % states.len()], seed, &mut count);
        wait::until("the cache has no bound again", Duration::from_secs(120), || {
            let ran = cluster.shell("plait cache CONFIG SET maxmemory 1gb");
            if ran.code == Some(0) { Ok(()) } else { Err(ran.err) }
        });
    }

    println!("{count:?}");
    assert!(10 * count.judged >= 9 * count.readings, "too few readings were checked: {count:?}");
    assert!(count.hidden > 0, "a judgement from the servers' states alone would pass too: {count:?}");
}

#[test]
#[ignore = "nightly"]
fn the_readings_of_plaits_services_are_what_a_client_sees() {
    let cluster = Cluster::up("instrument");
    check(&cluster, &OWN, [listed(&ACTS), settings::of_cache(&cluster)]);
}

#[test]
#[ignore = "nightly"]
fn the_readings_of_the_real_services_are_what_a_client_sees() {
    if let Some(cluster) = crate::real::start("instrument-real", &[]) {
        check(&cluster, &REAL, []);
    }
}

#[test]
#[ignore = "nightly"]
fn each_setting_of_the_real_services_is_what_a_client_sees() {
    if let Some(cluster) = crate::real::start("instrument-settings", &[]) {
        let all = [
            settings::of_galera(&cluster),
            settings::of_cache(&cluster),
            listed(&ACTS[..5]),
            listed(&REAL_ACTS),
        ];
        check(&cluster, &Kind { states: &[], faults: &[] }, all);
    }
}

/// The short forms have each bad state, without further faults.
#[test]
fn each_bad_state_is_what_a_client_sees() {
    check(&Cluster::up("states"), &Kind { faults: &[], ..OWN }, []);
}

pub fn each_real_state_is_what_a_client_sees(cluster: &Cluster) {
    check(cluster, &Kind { faults: &[], ..REAL }, []);
}
