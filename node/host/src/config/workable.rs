//! Refuses values that are well formed, but with which no cluster can serve.

use super::{Config, Error, KNOBS, Setting};
use std::time::Duration;

/// The bounds for which 0 is a usable value, besides those whose description says what 0 means.
const MAY_BE_ZERO: [&str; 18] = [
    "limits.clock_drift_per_mille",
    "limits.lease_lag_max",
    "limits.lease_late_max",
    "limits.checkpoint_log_bytes",
    "limits.files_logged_bytes",
    "limits.log_memory_bytes",
    "limits.tombstones_kept",
    "limits.store.tombstone_seqnos_max",
    "limits.store.tombstone_bytes_max",
    "host.sql_long_query_time",
    "host.shutdown_timeout",
    "host.checkpoint_cache_bytes",
    "host.events_file_bytes_max",
    "host.events_files_max",
    "host.events_ring_max",
    "host.flow_bytes_max",
    "host.sentinel_connections_max",
    "sql.group_concat_max_len",
];

/// The smallest bounds in which a block of the log, a login, a statement or a frame between nodes fits. Any other is 1.
const MINIMUMS: [(&str, u64); 9] = [
    ("limits.segment_bytes", 4 << 10),
    ("limits.step_work_max", 4),
    ("limits.sessions_max", 4),
    ("limits.store.writeset_bytes_max", 1 << 10),
    ("host.sql_packet_bytes_max", 1 << 10),
    ("host.grpc_message_bytes_max", 1 << 10),
    ("host.peer_frame_bytes_max", 64 << 10),
    ("host.memory_bytes_max", 8 << 20),
    ("host.disk_bytes_max", 1 << 20),
];

/// Timers have a resolution of one millisecond.
const DURATION_MIN: Duration = Duration::from_millis(1);
/// A start waits for an election, and for the leases of the last run to expire. `plait up` gives both 30 s.
const WAIT_AT_START_MAX: Duration = Duration::from_secs(20);
const TIMING_SCALE_MAX: u32 = 1000;

fn refuse(config: &Config, key: &str, why: String) -> Result<(), Error> {
    let knob = KNOBS.iter().find(|knob| knob.key == key).expect("the rules name known keys");
    Err(Error::Value { key: key.to_owned(), value: (knob.get)(config), why })
}

fn check_minimums(config: &Config) -> Result<(), Error> {
    for knob in KNOBS.iter().filter(|knob| !MAY_BE_ZERO.contains(&knob.key)) {
        let value = (knob.get)(config);
        if knob.kind == Duration::KIND && Duration::read(&value) < Some(DURATION_MIN) {
            return refuse(config, knob.key, format!("it must be at least {}", DURATION_MIN.show()));
        }

        let is_number = knob.kind == u64::KIND || knob.kind == <Option<u64>>::KIND;
        let Some(number) = u64::read(&value).filter(|_| is_number) else { continue };
        let least = MINIMUMS.iter().find(|(key, _)| *key == knob.key).map_or(1, |(_, least)| *least);
        if number < least && !(number == 0 && knob.about.contains("0 = ")) {
            let least = super::setting::bytes(&least.to_string());
            return refuse(config, knob.key, format!("it must be at least {least}"));
        }
    }
    Ok(())
}

fn check_timing(config: &Config) -> Result<(), Error> {
    let limits = &config.limits;
    let first_election_ticks = limits.election_ticks.into_iter().min().unwrap_or_default();
    let (tick, longest) = (limits.tick.show(), WAIT_AT_START_MAX.show());

    if config.timing_scale > TIMING_SCALE_MAX {
        return refuse(config, "timing_scale", format!("it must be at most {TIMING_SCALE_MAX}"));
    }
    if first_election_ticks <= limits.heartbeat_ticks {
        let why = format!(
            "each must be above `limits.heartbeat_ticks` ({}), or no leader stays",
            limits.heartbeat_ticks
        );
        return refuse(config, "limits.election_ticks", why);
    }
    if limits.tick.saturating_mul(first_election_ticks) > WAIT_AT_START_MAX {
        let why =
            format!("an election would take {first_election_ticks} ticks, which is more than {longest}");
        return refuse(config, "limits.tick", why);
    }
    if limits.lease <= limits.tick {
        return refuse(
            config,
            "limits.lease",
            format!("it must be longer than `limits.tick` ({tick}), or it can't be renewed"),
        );
    }
    if limits.lease > WAIT_AT_START_MAX {
        return refuse(
            config,
            "limits.lease",
            format!("it must be at most {longest}, because each new leader waits that long"),
        );
    }
    Ok(())
}

pub(super) fn check(config: &Config) -> Result<(), Error> {
    check_minimums(config)?;
    check_timing(config)?;

    if config.sql.database.is_empty() {
        return refuse(config, "sql.database", "a database needs a name".to_owned());
    }
    Ok(())
}
