//! Tests of valid configuration files, and of the errors for invalid files.

use super::*;
use plait_sql::Settings;

const LEAST: &str = r#"
cluster = "6f1c0a34-7d52-4f0b-9b56-0c1b7e1f2a90"
slot = 2
data_dir = "/tmp/n2"
[listen]
peers = "unix:/run/n2"
[peers]
n1 = "unix:/run/n1"
n2 = "unix:/run/n2"
n3 = "unix:/run/n3"
"#;

fn with(more: &str) -> Result<Config, Error> {
    Config::read(&format!("{LEAST}{more}"), &[])
}

#[test]
fn the_least_file_is_enough_and_the_rest_is_default() {
    let config = with("").unwrap();
    assert_eq!(config.slot.get(), 2);
    assert_eq!(config.cluster.to_string(), "6f1c0a34-7d52-4f0b-9b56-0c1b7e1f2a90");
    assert_eq!(config.limits, Limits::default());
    assert_eq!(config.host, Host::default());
    assert_eq!(config.sql.users["plait"], "plait");
    assert_ne!(config.seed(), 0);
}

#[test]
fn each_needed_key_is_missed_by_its_name() {
    let whole = with("").unwrap();
    for key in ["cluster", "slot", "data_dir"] {
        let text: String =
            LEAST.lines().filter(|line| !line.starts_with(key)).map(|line| format!("{line}\n")).collect();
        assert_eq!(Config::read(&text, &[]).unwrap_err(), Error::Missing { key });
    }
    assert_eq!(whole.peers[2], "unix:/run/n3");
}

#[test]
fn an_address_where_strangers_could_speak_as_a_node_is_refused() {
    let set = |sets: &[&str]| {
        let sets: Vec<String> = sets.iter().map(|set| set.to_string()).collect();
        Config::read(LEAST, &sets).map_err(|error| error.to_string())
    };
    for plain in
        ["listen.peers=0.0.0.0:1", "peers.n3=127.0.0.1:1", "peers.n1=http://n1:1", "listen.admin=[::1]:1"]
    {
        assert!(set(&[plain]).unwrap_err().contains("unix:PATH"), "{plain}");
    }
    assert!(set(&["peers.n3=https://n3:1"]).unwrap_err().contains("`tls.key`"));
    set(&["peers.n3=https://n3:1", "tls.ca=a", "tls.cert=b", "tls.key=c", "listen.admin=unix:/run/a"])
        .unwrap();
}

#[test]
fn an_unknown_key_is_refused_with_the_nearest() {
    let error = with("[limits]\nleese = \"1s\"\n").unwrap_err();
    assert_eq!(error, Error::UnknownKey { key: "limits.leese".into(), near: Some("limits.lease".into()) });
    assert!(error.to_string().contains("did you mean `limits.lease`?"), "{error}");
    let error = with("[host]\nzzzzzzzzzzzzzzzz = 1\n").unwrap_err();
    assert!(matches!(error, Error::UnknownKey { near: None, .. }), "{error:?}");
}

#[test]
fn a_wrong_value_says_what_it_must_be() {
    let error = with("[limits]\nlease = 300\n").unwrap_err().to_string();
    assert_eq!(error, "`limits.lease` can't be `300`: it must be a duration with its unit, like 25ms or 10s");
}

#[test]
fn a_flag_goes_before_the_file_and_the_file_before_the_default() {
    let text = format!("{LEAST}[limits]\nlease = \"1s\"\ntick = \"50ms\"\n");
    let config = Config::read(&text, &["limits.lease=2s".into()]).unwrap();
    assert_eq!(config.limits.lease, Duration::from_secs(2));
    assert_eq!(config.limits.tick, Duration::from_millis(50));
    assert_eq!(config.origin.get("limits.lease"), Some(&"flag"));
    assert_eq!(config.origin.get("limits.tick"), Some(&"file"));
    assert_eq!(config.origin.get("limits.step_work_max"), None);
}

#[test]
fn the_first_named_user_takes_the_place_of_the_default_one() {
    let config = with("[sql.users]\nann = \"a\"\nbob = \"b\"\n").unwrap();
    assert_eq!(config.sql.users.keys().collect::<Vec<_>>(), ["ann", "bob"]);
}

#[test]
fn what_a_knob_shows_it_also_reads() {
    let mut config = with("").unwrap();
    for knob in KNOBS.iter() {
        let shown = (knob.get)(&config);
        (knob.set)(&mut config, &shown).unwrap_or_else(|why| panic!("{} = {shown}: {why}", knob.key));
        assert_eq!((knob.get)(&config), shown, "{}", knob.key);
    }
    assert_eq!(config.limits, Limits::default());
    assert_eq!(config.host, Host::default());
}

#[test]
fn counts_are_numbers_and_bytes_have_a_unit() {
    // A key without a table must come before the first table.
    let config = Config::read(&format!("timing_scale = 4\n{LEAST}"), &[]).unwrap();
    let of = |config: &Config, key: &str| {
        (KNOBS.iter().find(|knob| knob.key == key).expect("it is a key").get)(config)
    };
    assert_eq!(of(&config, "limits.sessions_max"), "4096");
    assert_eq!(of(&config, "host.sql_packet_bytes_max"), "64MiB");
    assert_eq!(
        (of(&config, "limits.lease"), of(&config.effective(), "limits.lease")),
        ("300ms".into(), "1200ms".into())
    );
}

#[test]
fn the_doors_leave_descriptors_for_the_log() {
    let mut host = Host::default();
    assert!(!host.fit(1 << 20));
    assert_eq!(host, Host::default());
    for files in [4096, 1024, 600] {
        let mut host = Host::default();
        assert!(host.fit(files));
        let max = &host.connections_max;
        let doors = ["sql", "grpc", "http", "cache", "replica", "sentinel"];
        let taken = doors.iter().map(|door| max[*door]).sum::<usize>() + host.sql_strangers_max;
        assert!(taken as u64 + 256 <= files, "{taken} of {files}");
        assert!(max["sql"] >= max["grpc"]);
    }
}

/// When the machine gets a new limit, this test fails to compile until the limit has a key here.
#[test]
fn every_limit_has_a_key() {
    let Limits {
        tick: _,
        election_ticks: _,
        heartbeat_ticks: _,
        lease: _,
        clock_drift_per_mille: _,
        lease_lag_max: _,
        lease_late_max: _,
        commit_timeout: _,
        apply_timeout: _,
        stable_timeout: _,
        lease_timeout: _,
        leaderless_max: _,
        lock_timeout: _,
        row_queues: _,
        proposals_max: _,
        entry_bytes_max: _,
        checkpoint_log_bytes: _,
        cache_batch_bytes: _,
        files_logged_bytes: _,
        files_window_bytes: _,
        files_merged_extents_min: _,
        segment_bytes: _,
        log_bytes_max: _,
        log_refill_bytes_max: _,
        log_memory_bytes: _,
        chunk_bytes: _,
        step_work_max: _,
        sessions_max: _,
        held_bytes_max: _,
        tombstones_kept: _,
        writeset_piece_bytes: _,
        purge_interval: _,
        capacity: _,
        budget: _,
        store:
            Settings { tombstone_seqnos_max: _, tombstone_bytes_max: _, writeset_bytes_max: _, id_block: _ },
    } = Limits::default();
    assert_eq!(KNOBS.iter().filter(|knob| knob.key.starts_with("limits.")).count(), 36);
}

#[test]
fn a_retired_setting_passes_in_a_file_and_is_refused_as_a_flag() {
    for setting in retired::SETTINGS {
        let key = setting.key;
        assert!(KNOBS.iter().all(|knob| knob.key != key));
        assert_eq!(Config::read(&format!("{key} = \"on\"\n{LEAST}"), &[]).unwrap().retired, [setting]);

        let with_flag = |value: &str| Config::read(LEAST, &[format!("{key}={value}")]).err();
        assert_eq!(with_flag("on"), Some(Error::Retired(setting)));
        assert_eq!(with_flag("off"), None);
    }
}
