//! The plan of a world that has no clients and no faults of its own, and no end.

use plait_world::plan::{self, ClockPlan, DiskPlan, LimitsPlan, NetPlan, Plan};
use serde_json::json;

/// Messages take longer than on one machine, so that one can see them travel. The log is short, to save memory.
pub fn endless(seed: u64, single: bool) -> Plan {
    let limits = LimitsPlan {
        checkpoint_log_bytes: 256 << 10,
        segment_bytes: 256 << 10,
        log_bytes_max: 8 << 20,
        log_memory_bytes: 1 << 20,
        memory_bytes_max: Some(64 << 20),
        ..LimitsPlan::plain()
    };
    Plan {
        schema: plan::SCHEMA.to_owned(),
        seed,
        profile: "playground".to_owned(),
        commit: None,
        bug: None,
        span_ms: 0,
        net: NetPlan {
            delay_us: 3000,
            jitter_us: 300,
            ns_per_byte: 1,
            client_delay_us: 100,
            connect_us: 2000,
        },
        disk: DiskPlan { sync_us: 1000, sync_jitter_us: 200, kv_us: 300 },
        clocks: [(); 3].map(|()| ClockPlan { mono_ms: 1, rate_ppm: 0, wall_us: 0 }),
        limits,
        index_reads: Vec::new(),
        upgrades_ms: Vec::new(),
        single,
        step_us: 50,
        proof_per_mille: 1000,
        loads: Vec::new(),
        ops: None,
        faults: Vec::new(),
        play: Some(json!({})),
    }
}
