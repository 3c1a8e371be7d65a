//! One run: three nodes, and a workload for each service under the faults of the seed.

use crate::clients::{self, Client};
use crate::disk::{self, Medium};
use crate::faults::Faults;
use crate::load::{CLIENTS, Load};
use crate::net::Simulated;
use crate::trace::Trace;
use crate::verdict::Verdict;
use crate::{cache, files, grpc, libc_instead, mysql};
use plait_base::{ClusterId, Draws, Incarnation, Slot, disk::File, draw};
use plait_host::clock;
use plait_host::config::Config;
use plait_host::disk::Report;
use plait_host::node::{self, World};
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;
use turmoil::Sim;

pub const NODES: [&str; 3] = ["n1", "n2", "n3"];
const PEER_PORT: u16 = 9001;
const CLUSTER: ClusterId = ClusterId(*b"plait-tier-b-sim");
/// Longest simulated time of a run. A run that takes longer counts as stuck.
const SIMULATED_MAX: Duration = Duration::from_secs(60);
const WALL_US: i64 = 1_700_000_000_000_000;

fn config(slot: Slot) -> Config {
    let mut config = Config { cluster: CLUSTER, slot, ..Config::default() };
    config.listen.peers = format!("0.0.0.0:{PEER_PORT}");
    config.listen.doors["grpc"] = format!("0.0.0.0:{}", grpc::PORT);
    config.listen.doors["sql"] = format!("0.0.0.0:{}", mysql::PORT);
    config.listen.doors["cache"] = format!("0.0.0.0:{}", cache::PRIMARY_PORT);
    config.listen.doors["replica"] = format!("0.0.0.0:{}", cache::REPLICA_PORT);
    config.cache.primaries = NODES.map(|name| format!("{name}:{}", cache::PRIMARY_PORT));
    config.peers = NODES.map(|name| format!("{name}:{PEER_PORT}"));

    // Use small limits, so that checkpoints and log truncation happen during a run.
    config.limits.checkpoint_log_bytes = 32 << 10;
    config.limits.segment_bytes = 64 << 10;
    // The contents of longer files travel beside the log.
    config.limits.files_logged_bytes = 8 * files::LINE_BYTES as usize;
    config
}

/// Adds one node to the simulation as a host. After a crash the node restarts from its storage (`Medium`).
fn add_node(sim: &mut Sim, slot: Slot, seed: u64, medium: Medium, trace: Trace) {
    let starts = Arc::new(AtomicU64::new(0));
    sim.host(NODES[slot.at()], move || {
        let (medium, trace, starts) = (medium.clone(), trace.clone(), starts.clone());
        async move {
            let who = NODES[slot.at()];
            let start = starts.fetch_add(1, SeqCst) + 1;
            let (report, done) = Report::new();
            let draws = Draws::new(seed, "disk", slot.at() as u64 * 1000 + start);
            let (files, checkpoints, contents) = disk::open(who, &medium, report, &trace, draws)?;
            let world = World {
                net: Simulated { who: who.to_owned(), trace },
                clock: Box::new(clock::Simulated::starting_at(WALL_US)),
                files: Box::new(files),
                checkpoints: Box::new(checkpoints),
                contents: Box::new(contents),
                done,
                lines: None,
                nonce: draw::draw(seed, draw::stream("nonce"), slot.at() as u64, start),
                probe: None,
            };
            let config = config(slot);
            let (doors, queued) = node::doors(&config);
            let exit = node::run(config, world, doors, queued).await;
            Err(format!("{who} ended: {exit}").into())
        }
    });
}

/// Runs clients side by side. They share one simulated machine, because each machine costs CPU time in each tick.
async fn together(clients: Vec<impl Future<Output = turmoil::Result> + 'static>) -> turmoil::Result {
    let tasks: Vec<_> = clients.into_iter().map(tokio::task::spawn_local).collect();
    for task in tasks {
        task.await??;
    }
    Ok(())
}

/// Creates the tables, runs the workloads under faults, and then their final reads.
fn run_workloads(
    sim: &mut Sim,
    media: &[Medium; 3],
    loads: &[Rc<RefCell<Load>>; 3],
    lying_disks: bool,
    verdict: &mut Verdict,
) -> Result<(), String> {
    let [sql, ..] = loads;
    sim.client("setup", clients::create_tables(sql.borrow().workload.schema()));
    sim.run().map_err(|error| format!("the setup failed: {error}"))?;

    let now_ms = sim.elapsed().as_millis() as u64;
    let mut faults = if lying_disks {
        Faults::of_lying_disks(verdict.seed, now_ms, media)
    } else {
        Faults::draw(verdict.seed, now_ms)
    };
    let calm = Duration::from_millis(faults.end_ms());
    verdict.faults = faults.describe();

    let clients = loads.iter().flat_map(|load| (0..CLIENTS).map(|number| Client::new(number, load)));
    sim.client("clients", together(clients.map(|client| client.work(verdict.seed, calm)).collect()));
    while !sim.step().map_err(|error| format!("the workloads did not finish: {error}"))? {
        faults.inject(sim, media);
    }

    let readers = loads.iter().map(|load| Client::new(0, load).read_finally());
    sim.client("readers", together(readers.collect()));
    sim.run().map_err(|error| format!("the final reads failed: {error}"))
}

fn check_contents(sim: &mut Sim) -> Result<(), String> {
    sim.client("contents", together(NODES.map(files::check_contents).into()));
    sim.run().map_err(|error| format!("the check of the files' contents failed: {error}"))
}

pub fn run(seed: u64, log: bool, lying_disks: bool) -> Verdict {
    libc_instead::begin(seed);
    if log {
        let stderr = tracing_subscriber::fmt().with_writer(std::io::stderr).without_time();
        stderr.with_max_level(tracing_subscriber::filter::LevelFilter::INFO).init();
    }

    let trace = Trace::default();
    let media: [Medium; 3] = Default::default();
    let mut sim = turmoil::Builder::new()
        .rng_seed(seed)
        .simulation_duration(SIMULATED_MAX)
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(Duration::from_micros(100))
        .max_message_latency(Duration::from_millis(2))
        .tcp_capacity(4096)
        .build();
    for slot in Slot::ALL {
        let medium = &media[slot.at()];
        medium.disk().place(File::Identity, &plait_replica::identity(CLUSTER, slot, Incarnation(1)));
        add_node(&mut sim, slot, seed, medium.clone(), trace.clone());
    }

    let mut verdict = Verdict { seed, ..Verdict::default() };
    let loads = Load::of_each_service(seed).map(|load| Rc::new(RefCell::new(load)));
    let finished = run_workloads(&mut sim, &media, &loads, lying_disks, &mut verdict);

    for (name, medium) in NODES.iter().zip(&media) {
        trace.add_at(sim.elapsed(), name, "disk", &medium.disk().digest().0);
        trace.add_at(sim.elapsed(), name, "kv", &medium.kv().digest().0);
    }
    verdict.hash = trace.hash();
    (verdict.steps, verdict.bytes) = trace.size();
    verdict.simulated_ms = sim.elapsed().as_millis() as u64;

    let checked = finished.and_then(|()| check_contents(&mut sim));
    verdict.violations.extend(checked.err());
    loads.iter().for_each(|load| verdict.add(&load.borrow()));
    verdict
}
