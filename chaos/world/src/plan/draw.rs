//! Expands a seed into a plan, using swarm testing.
//!
//! A test that always mixes all faults never shows how two faults interact on their own. So each seed enables
//! only a few kinds of faults and a few workloads. Over many seeds, each pair occurs in isolation (Groce et
//! al., "Swarm testing", 2012).
//! Faults come in three bursts (*storms*) with calm periods in between. So a run tests both the behaviour
//! during faults and the recovery afterwards.

mod kind;
mod loads;

use self::kind::one;
use self::loads::loads;
use super::floods::{FLOODS, LARGE_CACHE};
use super::small_disks::SMALL_DISKS;
use super::*;
use crate::{model, workload};
use plait_base::Draws;

/// Names of the profiles. docs/internals/simulation.md#profiles says what happens in each.
pub const PROFILES: [&str; 35] = [
    "swarm-std",
    "calm",
    "rebuild",
    "failover",
    "contents",
    "distant",
    "queues",
    "names",
    "triggers",
    "gaps",
    "bookings",
    "pieces",
    "purges",
    "memory",
    "objects",
    "backups",
    "handovers",
    "upgrades",
    RECOVERIES,
    "single",
    "checkpoints",
    "probes",
    FLOODS,
    "attributes",
    LARGE_CACHE,
    "laggards",
    "donors",
    "terms",
    SMALL_DISKS,
    "sql-model",
    "cache-model",
    "files-model",
    "sql-scripts",
    "lockers",
    "meetings",
];

/// Start and end of each storm (a period with faults), in ms.
const STORMS_MS: [(u64, u64); 3] = [(2500, 8500), (11_000, 17_000), (20_000, 26_500)];
/// Minimum and maximum number of kinds of faults that a seed enables.
const KINDS: (u64, u64) = (4, 7);
/// Minimum and maximum number of faults in one storm (a period with faults).
const FAULTS_A_STORM: (u64, u64) = (6, 7);

/// The share of the seeds that have a real node's time-outs.
const REAL_TIME_OUTS_PER_MILLE: u64 = 250;

/// Expands a seed into a plan. Returns `None` if there is no such profile.
pub fn draw(seed: u64, profile: &str) -> Option<Plan> {
    let model = super::models::of_default_profile(seed).filter(|_| profile == "swarm-std");
    let mut plan = draw_plain(seed, model.unwrap_or(profile))?;
    if let Some(impact_max) = super::forced::impact_max(seed, &plan.profile) {
        plan.force_paths(seed, impact_max);
        super::settings::draw(&mut plan, impact_max);
    }
    Some(Plan { profile: profile.to_owned(), ..plan })
}

/// Like [`draw()`], but the default profile has neither generated workloads nor their tiny limits, so any workload fits it.
pub fn draw_plain(seed: u64, profile: &str) -> Option<Plan> {
    let kinds = kinds(seed);
    // `KV_ROT` needs an existing checkpoint to damage, so write checkpoints more often when it is enabled.
    let often = kinds.contains(&KV_ROT);
    // If nodes restart repeatedly or all at once, make a slow startup more likely. Otherwise no fault would ever
    // occur during a slow startup.
    let starts = [KILL_ALL, POWER_OFF, CRASH_LOOP].iter().any(|kind| kinds.contains(kind));
    // With crash loops, a restarted process has more log to replay, and its peers less often receive proof that
    // it died.
    let loops = kinds.contains(&CRASH_LOOP);
    let faults = faults_of(seed, profile)?;
    let mut d = Draws::new(seed, "plan", 0);
    let mut waits = Draws::new(seed, "plan.waits", 0);
    let clock = |slot: u64| {
        let mut d = Draws::new(seed, "plan.clock", slot);
        // Half of all clocks run at the maximum allowed drift, where a wrong bound would be exposed.
        let rate_ppm = match d.below(4) {
            0 => 10_000,
            1 => -10_000,
            _ => d.between(0, 20_000) as i64 - 10_000,
        };
        ClockPlan {
            mono_ms: d.between(1, 10_000_000),
            rate_ppm,
            wall_us: d.between(0, 4_000_000) as i64 - 2_000_000,
        }
    };
    let mut log = Draws::new(seed, "plan.log", 0);
    let mut plan = Plan {
        schema: SCHEMA.to_owned(),
        seed,
        profile: profile.to_owned(),
        commit: None,
        bug: None,
        span_ms: 30_000,
        net: NetPlan {
            delay_us: *d.pick(&[60, 150, 400, 1000]),
            jitter_us: *d.pick(&[20, 100, 500, 2000]),
            ns_per_byte: *d.pick(&[1, 8, 80]),
            client_delay_us: *d.pick(&[50, 200]),
            connect_us: *d.pick(&[2000, 20_000]),
        },
        disk: DiskPlan {
            sync_us: *d.pick(&[100, 300, 1500]),
            sync_jitter_us: *d.pick(&[50, 500, 3000]),
            kv_us: *d.pick(&[300, 5000]),
        },
        clocks: [clock(1), clock(2), clock(3)],
        index_reads: index_reads(seed),
        upgrades_ms: Vec::new(),
        single: false,
        limits: LimitsPlan {
            lease_ms: 300,
            lease_lag_max: *d.pick(&[8192, 64]),
            commit_timeout_ms: *waits.pick(&[3000, 700]),
            stable_timeout_ms: *waits.pick(&[2000, 600]),
            entry_bytes_max: *d.pick(&[1 << 20, 2000]),
            checkpoint_log_bytes: match *d.pick(&[8 << 10, 24 << 10, 96 << 10, 400 << 10]) {
                bytes if often => bytes.min(24 << 10),
                bytes if loops => bytes.max(96 << 10),
                bytes => bytes,
            },
            segment_bytes: *d.pick(&[16 << 10, 64 << 10]),
            log_bytes_max: *log.pick(&[0, 200 << 10, 2 << 20]),
            log_memory_bytes: *log.pick(&[0, 4 << 10, 64 << 10, 32 << 20]),
            chunk_bytes: *d.pick(&[1 << 10, 8 << 10, 256 << 10]),
            step_work_max: if starts { *d.pick(&[1024, 4, 4]) } else { *d.pick(&[1024, 16, 4]) },
            id_block: *d.pick(&[4, 30, 1000]),
            tombstone_seqnos_max: *d.pick(&[1_000_000, 200, 40]),
            lock_timeout_ms: *waits.pick(&[5000, 150, 150]),
            ..LimitsPlan::plain()
        },
        step_us: if starts { *d.pick(&[15, 60, 1000, 1000]) } else { *d.pick(&[15, 15, 60, 1000]) },
        proof_per_mille: if loops { *d.pick(&[500, 0, 0]) } else { *d.pick(&[1000, 500, 0]) },
        loads: loads(seed),
        ops: None,
        play: None,
        faults,
    };
    // With short time-outs, a request that is lost for good ends before the invariant `stall` notices it.
    if Draws::new(seed, "plan.real_waits", 0).chance(REAL_TIME_OUTS_PER_MILLE) {
        let real = LimitsPlan::plain();
        plan.limits.commit_timeout_ms = real.commit_timeout_ms;
        plan.limits.stable_timeout_ms = real.stable_timeout_ms;
    }

    Some(match profile {
        "rebuild" => rebuilding(plan),
        "failover" => failing_over(plan),
        "contents" => super::contents::with_lone_disks(with_busy_files(plan)),
        "distant" => far_apart(plan),
        "queues" => competing(plan),
        "purges" => purging(plan),
        "checkpoints" => super::checkpoints::with_many(plan),
        "pieces" => in_pieces(plan),
        "memory" => filling(plan),
        "objects" => with_objects(plan),
        "backups" => with_backups(plan),
        "handovers" => with_handovers(plan),
        "upgrades" => with_upgrades(plan),
        RECOVERIES => super::recoveries::recovering(plan),
        "single" => with_one_node(plan),
        "triggers" => with_triggers(plan),
        "gaps" => with_gaps(plan),
        "bookings" => super::bookings::guarded(plan),
        "probes" => super::probes::probing(plan),
        FLOODS => super::floods::flooding(plan),
        LARGE_CACHE => super::floods::with_large_cache(plan),
        "attributes" => super::attributes::looking_up(plan),
        "donors" => super::donors::restarting(plan),
        "terms" => super::terms::changing(plan),
        "laggards" => super::laggards::crashing(plan),
        SMALL_DISKS => super::small_disks::with_small_disks(plan),
        "names" => namesakes(plan),
        "meetings" => super::meetings::searching(plan),
        "lockers" => super::lockers::overlapping(plan),
        _ if model::NAMES.contains(&profile) => super::models::with_one_model(plan),
        _ => plan,
    })
}

/// `None` for an unknown profile.
fn faults_of(seed: u64, profile: &str) -> Option<Vec<Fault>> {
    let kinds = kinds(seed);
    Some(match profile {
        "swarm-std" => faults(seed, &kinds),
        "contents" => {
            faults(seed, &[PACK_ROT, PACK_SYNC_ERROR, POWER_OFF, PARTITION, SLOW, FULL, WIPE, SLEEP])
        }
        "rebuild" | "gaps" if seed.is_multiple_of(2) => faults(seed, &kinds),
        "failover" => faults(seed, &[PARTITION, ONE_WAY, PAUSE, SLOW_CPU]),
        "distant" if seed.is_multiple_of(2) => faults(seed, &[PARTITION, ONE_WAY, PAUSE, SLOW]),
        "pieces" if seed.is_multiple_of(2) => faults(seed, &[PAUSE, SLOW, CRASH_LOOP, WIPE]),
        "triggers" | "pieces" | "bookings" => faults(seed, &kinds),
        "backups" if seed % 3 != 1 => faults(seed, &[CRASH_LOOP, POWER_OFF, PARTITION, PAUSE, SLOW, WIPE]),
        "handovers" if seed.is_multiple_of(3) => faults(seed, &[CRASH_LOOP, PARTITION, PAUSE, SLOW]),
        "upgrades" => faults(seed, &[CRASH_LOOP, POWER_OFF, PARTITION, WIPE]),
        "checkpoints" => faults(seed, &[KV_ERROR, KV_ERROR, KV_ROT, KILL_ALL, POWER_OFF, PARTITION]),
        "probes" if seed % 3 != 1 => faults(seed, &[PARTITION, ONE_WAY, PAUSE, SLOW, KILL_ALL, POWER_OFF]),
        "single" => faults_among(seed, &kinds_for_one_node(seed), Some(1)),
        "gaps" | "backups" | "handovers" | "probes" | "attributes" | "laggards" | FLOODS | LARGE_CACHE
        | SMALL_DISKS | RECOVERIES | "donors" | "terms" => Vec::new(),
        "queues" | "names" | "purges" | "memory" | "objects" if seed % 3 != 1 => faults(seed, &kinds),
        "lockers" | "meetings" if seed % 3 == 1 => Vec::new(),
        "meetings" if seed.is_multiple_of(3) => faults(seed, &[PARTITION, ONE_WAY, PAUSE, SLOW]),
        "meetings" => faults(seed, &kinds),
        "calm" | "rebuild" | "distant" | "queues" | "names" | "purges" | "memory" | "objects" => Vec::new(),
        _ if model::NAMES.contains(&profile) => faults(seed, &kinds),
        _ => return None,
    })
}

/// The nodes that read through the read index.
fn index_reads(seed: u64) -> Vec<u8> {
    // Use a separate random stream, so that the plan's other random choices stay the same.
    let mut r = Draws::new(seed, "plan.reads", 0);
    match r.below(10) {
        0 => vec![1, 2, 3],
        1 => vec![r.between(1, 3) as u8],
        2 => {
            let lease = r.between(1, 3) as u8;
            (1..=3).filter(|slot| *slot != lease).collect()
        }
        _ => Vec::new(),
    }
}

/// Lets clients on all nodes compete for a few rows, for one table, and for ids.
fn competing(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    let like = |kind: &str, clients: u32, keys: u32, pause_us: u64| LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys,
        pause_us,
        think_us: 4000,
        roam_per_mille: 300,
        ..audit.clone()
    };
    plan.loads = vec![
        like("turns", 6, 2, 150_000),
        like("table-locks", 4, 1, 300_000),
        like("batches", 6, 1, 900_000),
    ];
    plan.loads.push(audit);
    plan
}

/// Lets clients delete rows, in quick transactions and in some that stay open for many purges.
fn purging(mut plan: Plan) -> Plan {
    (plan.limits.purge_interval_ms, plan.limits.tombstone_seqnos_max, plan.step_us) =
        (Some(60), 1_000_000, 15);
    let audit = plan.loads.pop().expect("each plan has an audit");
    let like = |kind: &str, clients: u32, think_us: u64| LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys: 4,
        pause_us: 200_000,
        think_us,
        read_per_mille: 200,
        ..audit.clone()
    };
    plan.loads = vec![like("churn", 2, 300_000), like("seats", 4, 4000), like("orders", 3, 4000)];
    plan.loads.push(audit);
    plan
}

/// Lets write-sets travel in pieces over slow links, so that faults and purges come between them.
fn in_pieces(plan: Plan) -> Plan {
    let mut plan = purging(plan);
    (plan.limits.writeset_piece_bytes, plan.limits.purge_interval_ms) = (Some(1), Some(25));
    (plan.limits.commit_timeout_ms, plan.net.delay_us) = (3000, 3000);
    let (kind, clients, keys, think_us) = ("transfers".to_owned(), 6, 20, 1000);
    plan.loads[0] = LoadPlan { kind, clients, keys, think_us, pause_us: 60_000, ..plan.loads[0].clone() };
    plan
}

/// Lets clients on all nodes compete for the last room in the store. The links are slow, so that their writes overlap.
fn filling(mut plan: Plan) -> Plan {
    (plan.limits.memory_bytes_max, plan.limits.purge_interval_ms) =
        (Some(workload::filling::MEMORY_BYTES), Some(60));
    (plan.net.delay_us, plan.step_us) = (3000, 15);
    let audit = plan.loads.pop().expect("each plan has an audit");
    let (kind, clients, pause_us) = ("filling".to_owned(), 9, 120_000);
    plan.loads = vec![LoadPlan { kind, clients, pause_us, roam_per_mille: 300, ..audit.clone() }, audit];
    plan
}

fn with_backups(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    let (kind, clients, pause_us, think_us) = ("backups".to_owned(), 6, 80_000, 2000);
    plan.loads =
        vec![LoadPlan { kind, clients, pause_us, think_us, roam_per_mille: 300, ..audit.clone() }, audit];
    (plan.limits.chunk_bytes, plan.limits.step_work_max, plan.step_us) = (8 << 10, 1024, 15);
    plan
}

fn with_handovers(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    let (kind, clients, pause_us, think_us) = ("handovers".to_owned(), 5, 100_000, 4000);
    plan.loads =
        vec![LoadPlan { kind, clients, pause_us, think_us, roam_per_mille: 0, ..audit.clone() }, audit];
    plan.limits.step_work_max = 64;
    plan
}

/// Changes tables while the nodes get a newer build, each at its first start after a time of its own.
fn with_upgrades(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    plan.loads = vec![
        LoadPlan {
            kind: "ddl".to_owned(),
            clients: 4,
            pause_us: 150_000,
            read_per_mille: 300,
            ..audit.clone()
        },
        audit,
    ];
    let mut draws = Draws::new(plan.seed, "plan.upgrades", 0);
    plan.upgrades_ms = (0..3).map(|_| draws.below(15_000)).collect();
    plan
}

/// Leaves only n1, and adds the workloads that judge its ids. In half of the seeds it gets a newer build.
fn with_one_node(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    for kind in ["inserts", "batches"] {
        let (clients, pause_us, read_per_mille) = (2, 300_000, 300);
        plan.loads.retain(|load| load.kind != kind);
        plan.loads.push(LoadPlan {
            kind: kind.to_owned(),
            clients,
            pause_us,
            read_per_mille,
            ..audit.clone()
        });
    }
    if plan.seed.is_multiple_of(4) {
        // A crash then often comes while a client knows the last id of a block, and has not committed it.
        plan.limits.id_block = 1;
        for load in plan.loads.iter_mut().filter(|load| load.kind == "inserts") {
            load.think_us = 200_000;
            load.script_per_mille = 0;
        }
    }
    plan.loads.push(audit);
    plan.index_reads.retain(|slot| *slot == 1);
    plan.upgrades_ms = vec![Draws::new(plan.seed, "plan.upgrades", 0).below(60_000)];
    plan.single = true;
    plan
}

fn with_objects(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    plan.loads =
        vec![LoadPlan { kind: "objects".to_owned(), clients: 6, pause_us: 60_000, ..audit.clone() }, audit];
    plan
}

/// Lets clients on all nodes compete for a few names, in different spellings.
fn namesakes(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    let (clients, keys, pause_us, think_us) = (6, 1, 150_000, 4000);
    let names = LoadPlan {
        kind: "names".to_owned(),
        clients,
        keys,
        pause_us,
        think_us,
        read_per_mille: 250,
        ..audit.clone()
    };
    plan.loads = vec![names, audit];
    plan
}

/// Puts the nodes 26 to 44 ms apart. The clients read and write registers, and need few round trips for that.
fn far_apart(mut plan: Plan) -> Plan {
    plan.net.delay_us = Draws::new(plan.seed, "plan.distant", 0).between(26_000, 44_000);
    plan.step_us = 15;
    (plan.limits.commit_timeout_ms, plan.limits.stable_timeout_ms) = (3000, 2000);
    let audit = plan.loads.pop().expect("each plan has an audit");
    let register = LoadPlan {
        kind: "register".to_owned(),
        clients: 9,
        keys: 8,
        pause_us: 100_000,
        read_per_mille: 500,
        ..audit.clone()
    };
    plan.loads = vec![register, audit];
    plan
}

/// Lets clients on all nodes update a table that has a trigger.
fn with_triggers(mut plan: Plan) -> Plan {
    // A look reads all rows that the trigger has written, and must not take so many steps that it counts as a stall.
    plan.limits.step_work_max = plan.limits.step_work_max.max(16);
    let audit = plan.loads.pop().expect("each plan has an audit");
    let triggers =
        LoadPlan { kind: "triggers".to_owned(), clients: 6, keys: 8, pause_us: 250_000, ..audit.clone() };
    plan.loads = vec![triggers, audit];
    plan
}

/// Lets clients on all nodes write where others have searched.
fn with_gaps(mut plan: Plan) -> Plan {
    plan.limits.step_work_max = plan.limits.step_work_max.max(16);
    let audit = plan.loads.pop().expect("each plan has an audit");
    let like = |kind: &str, clients: u32| LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys: 5,
        pause_us: 100_000,
        think_us: 8000,
        ..audit.clone()
    };
    plan.loads = vec![like("copies", 9), like("gaps", 9), audit];
    plan
}

/// Lets many clients write to few files, so that merges meet writes, and packs fill and are compacted.
fn with_busy_files(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    let files = LoadPlan {
        kind: "files".to_owned(),
        clients: 6,
        keys: 1,
        pause_us: 60_000,
        read_per_mille: 300,
        ..audit.clone()
    };
    plan.loads = vec![files, audit];
    plan
}

/// Sets up many cache and file clients, so that most faults interrupt at least one client.
fn failing_over(mut plan: Plan) -> Plan {
    // With tiny entries, one command of the cache needs several of them, and a failover can cut it in two.
    if plan.seed.is_multiple_of(2) {
        plan.limits.entry_bytes_max = 64;
    }
    let audit = plan.loads.pop().expect("each plan has an audit");
    let like = |kind: &str, clients: u32, keys: u32| LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys,
        pause_us: 40_000,
        read_per_mille: 400,
        ..audit.clone()
    };
    plan.loads = vec![like("register", 1, 2), like("cache", 9, 8), like("files", 6, 1)];
    plan.loads.push(audit);
    plan
}

/// Adds a large table that is copied occasionally, a few rows per step. Copying takes longer than the
/// time-outs. This exposes any time-out that wrongly includes the copying time.
fn rebuilding(mut plan: Plan) -> Plan {
    let mut d = Draws::new(plan.seed, "plan.rebuild", 0);
    plan.limits.step_work_max = 4;
    plan.limits.commit_timeout_ms = 700;
    plan.limits.stable_timeout_ms = 600;
    // If there are faults, the tables must be ready before the first fault.
    let calm = plan.faults.is_empty();
    plan.step_us = if calm { 2000 } else { 1000 };
    let keys: [u64; 3] = if calm { [6, 8, 10] } else { [2, 3, 4] };
    let audit = plan.loads.pop().expect("each plan has an audit");
    let like = |kind: &str, clients: u32, keys: u32, pause_us: u64, read_per_mille: u64| LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys,
        pause_us,
        read_per_mille,
        isolation: None,
        ..audit.clone()
    };
    plan.loads = vec![
        like("rebuild", 1, *d.pick(&keys) as u32, 800_000, 500),
        like("increments", 3, 4, 40_000, 500),
        like("register", 3, 4, 40_000, 700),
        like("tally", 1, 4, 100_000, 500),
        like("cache", 2, 2, 60_000, 500),
        like("files", 2, 2, 60_000, 500),
    ];
    plan.loads.push(audit);
    plan
}

/// Positions in [`FaultKind::NAMES`] of the kinds that need special treatment.
const PARTITION: usize = 0;
const ONE_WAY: usize = 2;
const SLOW: usize = 4;
pub(super) const TORN: usize = 10;
pub(super) const CRASH_ON: usize = 11;
pub(super) const KILL_ALL: usize = 12;
pub(super) const POWER_OFF: usize = 13;
const PAUSE: usize = 14;
const SLOW_CPU: usize = 15;
pub(super) const SYNC_ERROR: usize = 16;
pub(super) const WIPE: usize = 18;
pub(super) const ROT: usize = 19;
pub(super) const KV_ERROR: usize = 20;
pub(super) const KV_ROT: usize = 21;
pub(super) const CRASH_LOOP: usize = 24;
pub(super) const BAD_ENTRY: usize = 25;
pub(super) const MISDIRECT: usize = 27;
pub(super) const FULL: usize = 28;
pub(super) const UPGRADE: usize = 29;
pub(super) const THROTTLE: usize = 30;
pub(super) const OLD_COPY: usize = 31;
pub(super) const MARKED_END: usize = 32;
const PACK_ROT: usize = 33;
const PACK_SYNC_ERROR: usize = 34;
const SLEEP: usize = 35;

/// Faults that trigger only when a node reaches a specific step. They last at least `WAITING_MS_MIN`.
const WAITING: [usize; 9] =
    [PACK_SYNC_ERROR, TORN, CRASH_ON, POWER_OFF, SYNC_ERROR, KV_ERROR, BAD_ENTRY, FULL, MARKED_END];
const WAITING_MS_MIN: u64 = 400;
/// Minimum duration of `old_copy`, and of faults that wait for a rare step such as an election.
const RARE_MS_MIN: u64 = 3000;

/// Minimum duration of a crash loop. It exceeds the time limit for a request. Shorter loops are not needed,
/// because the `kill` fault already covers one or two crashes.
const LOOP_MS_MIN: u64 = 2000;

/// The kinds of faults that a seed enables. `throttle` is not among them, because it is one of the
/// two forms of `slow`.
fn kinds(seed: u64) -> Vec<usize> {
    let mut d = Draws::new(seed, "plan.kinds", 0);
    let mut kinds: Vec<usize> = (0..PACK_ROT).filter(|kind| *kind != THROTTLE).collect();
    let wanted = d.between(KINDS.0, KINDS.1) as usize;
    while kinds.len() > wanted {
        kinds.remove(d.below(kinds.len() as u64) as usize);
    }
    // These kinds matter to certain workloads only, so they are enabled more often with those.
    let (mut d, loads) = (Draws::new(seed, "plan.kinds.more", 0), loads(seed));
    let has = |kind: &str| loads.iter().any(|load| load.kind == kind);
    let of_packs = if has("files") { 300 } else { 0 };
    let chances =
        [(PACK_ROT, of_packs), (PACK_SYNC_ERROR, of_packs), (SLEEP, if has("locks") { 400 } else { 80 })];
    kinds.extend(chances.into_iter().filter(|(_, per_mille)| d.chance(*per_mille)).map(|(kind, _)| kind));
    kinds
}

/// Draws a few kinds of faults that need no network and destroy no synced data.
fn kinds_for_one_node(seed: u64) -> Vec<usize> {
    let mut kinds = vec![
        TORN,
        CRASH_ON,
        KILL_ALL,
        POWER_OFF,
        PAUSE,
        SLOW_CPU,
        SYNC_ERROR,
        KV_ERROR,
        KV_ROT,
        CRASH_LOOP,
        FULL,
        PACK_SYNC_ERROR,
    ];
    let mut d = Draws::new(seed, "plan.kinds.single", 0);
    (0..KINDS.0).map(|_| kinds.remove(d.below(kinds.len() as u64) as usize)).collect()
}

fn faults(seed: u64, kinds: &[usize]) -> Vec<Fault> {
    faults_among(seed, kinds, None)
}

/// With `only`, each fault of a node strikes that one.
fn faults_among(seed: u64, kinds: &[usize], only: Option<u8>) -> Vec<Fault> {
    let mut faults = Vec::new();
    for (storm, (from, to)) in STORMS_MS.iter().enumerate() {
        let mut storm_draws = Draws::new(seed, "plan.victim", storm as u64);
        let victim = storm_draws.between(1, 3) as u8;
        let mut before_ms = *from;
        let count = Draws::new(seed, "plan.storm", storm as u64).between(FAULTS_A_STORM.0, FAULTS_A_STORM.1);
        for i in 0..count {
            let id = faults.len() as u32;
            let mut d = Draws::new(seed, "plan.fault", (storm as u64) << 8 | i);
            // Use each enabled kind of fault at least once, if the plan has enough faults.
            let kind = match kinds.get(id as usize) {
                Some(kind) => *kind,
                None => *d.pick(kinds),
            };
            // The hardest case is when several faults hit one node at about the same time.
            let close = d.chance(450) && i > 0;
            let at_ms = match kind {
                // These faults destroy a node's state, which is allowed only while the other nodes are intact. So schedule
                // them early in the fault period. Later faults then hit the node while it recovers.
                WIPE | ROT | MISDIRECT | OLD_COPY | MARKED_END => d.between(*from, from + (to - from) / 3),
                _ if close => (before_ms + d.below(500)).min(*to - 100),
                _ => d.between(*from, *to - 500),
            };
            before_ms = at_ms;
            let long = if d.chance(250) { d.between(4, 120) } else { d.between(100, 2500) };
            let long = match kind {
                CRASH_LOOP | UPGRADE => long.max(LOOP_MS_MIN),
                OLD_COPY => long.max(RARE_MS_MIN),
                _ if WAITING.contains(&kind) => long.max(WAITING_MS_MIN),
                _ => long,
            };
            let victim = only.or(d.chance(500).then_some(victim));
            let kind = one(kind, &mut d, victim);
            let long = match kind {
                FaultKind::CrashOn { point, .. } | FaultKind::PowerOff { point } if point.is_rare() => {
                    long.max(RARE_MS_MIN)
                }
                _ => long,
            };
            faults.push(Fault { id, at_ms, until_ms: (at_ms + long).min(*to), kind });
        }
    }
    faults.sort_by_key(|f| (f.at_ms, f.id));
    faults
}
