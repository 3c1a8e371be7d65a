//! Checks the machine and the cluster.

use crate::checkout::Checkout;
use crate::cluster::{self, Cluster, service_word};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::health::{self, Level, Reading, States};
use crate::home::{self, FileSystem};
use crate::ops::findings;
use crate::ports::{self, Block};
use crate::real::Service;
use crate::service::Comparison;
use crate::slot::Slot;
use crate::supervise::talk;
use crate::text;
use std::fs::File;
use std::io::Write;
use std::time::{Duration, Instant};

const ASK_MAX: Duration = Duration::from_millis(700);
/// Duration of the test that measures the disk's sync latency.
const SYNC_FOR: Duration = Duration::from_secs(1);
/// Minimum open-file limit that a node needs.
const FILES_MIN: u64 = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    Good,
    Warn,
    Bad,
}

pub struct Check {
    pub mark: Mark,
    pub name: &'static str,
    pub found: String,
    pub next: Option<String>,
}

pub async fn checks(ctx: &Context) -> Res<Vec<Check>> {
    let mut checks = Vec::new();
    let mut put =
        |mark, name, found: String, next: Option<String>| checks.push(Check { mark, name, found, next });
    for program in ["plait-node", "plait-chaos"] {
        match cluster::sibling(program) {
            Ok(path) => put(Mark::Good, "program", format!("{} is there", path.display()), None),
            Err(_) if program != "plait-node" && Checkout::of_this_program().is_some() => {
                put(Mark::Good, "program", format!("{program} is built when it is first needed"), None)
            }
            Err(fail) => {
                put(Mark::Bad, "program", format!("{}: {}", fail.what, fail.why), fail.next.first().cloned())
            }
        }
    }
    machine_checks(ctx, &mut put);
    mount_checks(ctx, &mut put);
    if ctx.place.exists() {
        match Cluster::load(&ctx.place).and_then(|cluster| {
            let env = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
            cluster::settings(&cluster, &cluster::keys()?, &[], &env).map(|_| cluster)
        }) {
            Ok(cluster) => {
                put(Mark::Good, "configuration", format!("{}", ctx.place.config().display()), None);
                cluster_checks(ctx, &cluster, &mut put).await;
            }
            Err(fail) => put(
                Mark::Bad,
                "configuration",
                format!("{}: {}", fail.what, fail.why),
                fail.next.first().cloned(),
            ),
        }
    } else {
        let block = Block::new(wanted_port_base()?)?;
        match block.taken() {
            None => {
                put(Mark::Good, "ports", format!("{} to {} are free", block.base(), block.base() + 99), None)
            }
            Some((name, port)) => {
                let fail = block.refusal(&name, port);
                put(
                    Mark::Warn,
                    "ports",
                    format!("{}: {}", fail.what, fail.why),
                    Some("`up` takes the next free block".into()),
                );
            }
        }
    }
    Ok(checks)
}

/// The first port that `plait up` would try for a new cluster.
fn wanted_port_base() -> Res<u16> {
    let Some(text) = std::env::var("PLAIT_PORT_BASE").ok().filter(|text| !text.is_empty()) else {
        return Ok(ports::DEFAULT_BASE);
    };
    text.parse().map_err(|_| {
        Fail::usage("PLAIT_PORT_BASE is no port", format!("it is '{text}'"))
            .next("set it to a number like 21000")
    })
}

fn machine_checks(ctx: &Context, put: &mut impl FnMut(Mark, &'static str, String, Option<String>)) {
    let home = &ctx.place.home;
    let existing = home.ancestors().find(|dir| dir.exists()).unwrap_or(home);
    match home::file_system(existing) {
        Ok((FileSystem::Network(name), _)) => {
            put(
                Mark::Bad,
                "disk",
                format!("{} is on {name}", home.display()),
                Some("choose a local disk: --data-dir DIR".into()),
            );
        }
        Ok((kind, free)) => {
            let mark = if kind == FileSystem::Memory { Mark::Warn } else { Mark::Good };
            let memory =
                if kind == FileSystem::Memory { " (in memory: lost when the machine stops)" } else { "" };
            put(mark, "disk", format!("{}: {} free{memory}", home.display(), text::bytes(free)), None);
        }
        Err(e) => put(
            Mark::Bad,
            "disk",
            format!("{}: {e}", home.display()),
            Some("choose another: --data-dir DIR".into()),
        ),
    }
    match sync_times(existing) {
        Ok((p50, p99)) => put(
            if p50 > Duration::from_millis(5) { Mark::Warn } else { Mark::Good },
            "sync",
            format!("fdatasync of 4 KiB: p50 {}, p99 {}", text::span(p50), text::span(p99)),
            None,
        ),
        Err(e) => put(
            Mark::Bad,
            "sync",
            format!("can't write in {}: {e}", existing.display()),
            Some("--data-dir DIR".into()),
        ),
    }
    let files = plait_system::file::open_files_max();
    put(
        if files < FILES_MIN { Mark::Warn } else { Mark::Good },
        "descriptors",
        format!("at most {files} open files a process"),
        (files < FILES_MIN).then(|| format!("raise the hard limit: ulimit -Hn {FILES_MIN}")),
    );
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    put(if cpus < 2 { Mark::Warn } else { Mark::Good }, "processors", format!("{cpus}"), None);
}

/// Checks that FUSE is available, and removes the mounts of nodes that have ended.
fn mount_checks(ctx: &Context, put: &mut impl FnMut(Mark, &'static str, String, Option<String>)) {
    let (nodes, mounts) = (talk::Pids::read(&ctx.place).nodes, ctx.place.mounts());
    // A node that runs knows whether its mount has worked, and says why not.
    let forbidden = plait_mount::forbidden(&mounts).filter(|_| !nodes.values().any(|node| node.alive()));
    match (plait_mount::available(), forbidden) {
        (Ok(()), None) => put(Mark::Good, "mounts", "FUSE is available".into(), None),
        (Ok(()), Some(why)) => put(
            Mark::Warn,
            "mounts",
            format!("the files can't be mounted in {}: {why}", mounts.display()),
            Some(ctx.command("up --set files.directory=\"$HOME/plait-files\"")),
        ),
        (Err(why), _) => put(Mark::Warn, "mounts", why.to_string(), Some(ctx.command("files --help"))),
    }
    // The mount of a paused node would not answer.
    for slot in Slot::ALL
        .into_iter()
        .filter(|slot| !nodes.get(&slot.to_string()).is_some_and(|process| process.alive()))
    {
        match plait_mount::clear(&ctx.place.mount(slot)) {
            Ok(false) => {}
            Ok(true) => {
                put(Mark::Good, "mounts", format!("{slot} has ended; its stale mount is removed now"), None)
            }
            Err(why) => put(Mark::Bad, "mounts", why.to_string(), Some(ctx.command("down"))),
        }
    }
}

async fn cluster_checks(
    ctx: &Context,
    cluster: &Cluster,
    put: &mut impl FnMut(Mark, &'static str, String, Option<String>),
) {
    let empty: Vec<Slot> =
        cluster.slots().iter().copied().filter(|slot| cluster.born && ctx.place.is_empty(*slot)).collect();
    match empty.as_slice() {
        [] => put(Mark::Good, "data", "every node has its identity".into(), None),
        [one] if cluster.slots().len() > 1 => put(
            Mark::Warn,
            "data",
            format!("{one} is empty and joins when it is started"),
            Some(ctx.command(&format!("start {one}"))),
        ),
        _ => {
            if let Err(fail) = cluster::refuse_two_empty(&ctx.place) {
                put(Mark::Bad, "data", format!("{}: {}", fail.what, fail.why), fail.next.get(1).cloned());
            }
        }
    }
    let Ok((states, reading)) = health::observe(ctx).await else {
        let pids = talk::Pids::read(&ctx.place);
        let left: Vec<String> =
            pids.nodes.values().filter(|p| p.alive()).map(|p| p.pid.to_string()).collect();
        if left.is_empty() {
            put(Mark::Good, "cluster", "it is down, and nothing of it runs".into(), Some(ctx.command("up")));
        } else {
            put(
                Mark::Bad,
                "cluster",
                format!("no supervisor, and pids {} run", left.join(", ")),
                Some(ctx.command("down")),
            );
        }
        return;
    };
    let (view, accounts) = (&states.view, &states.accounts);
    for account in view.own(accounts) {
        let node = view.node(account.slot);
        let (slot, word) = (account.slot, node.state.word());
        match account.silence() {
            None if account.serves() => put(Mark::Good, "node", format!("{slot} serves"), None),
            None => put(
                Mark::Warn,
                "node",
                format!("{slot} does not serve: {}", account.why_not()),
                Some(ctx.command("status")),
            ),
            Some(why) => put(
                Mark::Bad,
                "node",
                format!("{slot} is {word}: {why}"),
                Some(ctx.command(&format!("logs {slot}"))),
            ),
        }
    }
    service_checks(ctx, &states, &reading, put);
    copy_checks(ctx, &states, put).await;
    let silent = silent_doors(cluster.block(), view).await;
    match silent.is_empty() {
        true => put(Mark::Good, "doors", "every port of the nodes that run takes connections".into(), None),
        false => put(
            Mark::Bad,
            "doors",
            format!("no connection to {}", silent.join(", ")),
            Some(ctx.command("logs")),
        ),
    }
    if !view.faults.is_empty() {
        put(Mark::Warn, "faults", format!("{} stand", view.faults.len()), Some(ctx.command("heal")));
    }
}

/// Gives the reading of each service, the findings, and the promises.
fn service_checks(
    ctx: &Context,
    states: &States,
    reading: &Reading,
    put: &mut impl FnMut(Mark, &'static str, String, Option<String>),
) {
    for (service, provider) in reading.services.iter().zip(states.services.all()) {
        let servers = states
            .report(provider.service())
            .map_or_else(String::new, |report| format!("; {}", report.sentence()));
        let (mark, found) = match (service.level, &service.cause) {
            (Level::Down, cause) => {
                (Mark::Bad, format!("not available: {}", cause.as_deref().unwrap_or_default()))
            }
            (_, Some(cause)) => (Mark::Warn, cause.clone()),
            (Level::Impaired, None) => {
                (Mark::Warn, format!("it has acknowledged a write, but is impaired{servers}"))
            }
            (Level::Good, None) => (Mark::Good, format!("it has acknowledged a write{servers}")),
        };
        put(mark, service.service, found, reading.next.first().filter(|_| mark != Mark::Good).cloned());
    }

    let has_room = reading.findings.iter().all(|finding| finding.about != "memory");
    if let Some((bytes, max)) =
        findings::memory(&states.accounts).filter(|_| has_room && states.report(Service::Sql).is_none())
    {
        put(Mark::Good, "memory", format!("SQL takes {} of {}", text::bytes(bytes), text::bytes(max)), None);
    }
    if let Some(parts) = super::budget::parts(&states.accounts) {
        put(Mark::Good, "budget", parts, None);
    }
    let has_space = reading.findings.iter().all(|finding| finding.about != "disk");
    if let Some(parts) = super::space::parts(ctx, &states.accounts).filter(|_| has_space) {
        put(Mark::Good, "space", parts, None);
    }
    for finding in reading.findings.iter().cloned() {
        put(if finding.serious { Mark::Bad } else { Mark::Warn }, finding.about, finding.found, finding.next);
    }
    for slot in states.serving() {
        if let Err(why) = states.services.files.mount(&ctx.place, states, slot) {
            put(Mark::Warn, "mounts", format!("{slot} has not mounted the files: {why}"), None);
        }
    }

    for provider in states.services.all() {
        for promise in provider.promises(states) {
            put(Mark::Good, "promise", format!("{}: {promise}", service_word(provider.service())), None);
        }
    }
}

/// Compares the data of the copies.
async fn copy_checks(
    ctx: &Context,
    states: &States,
    put: &mut impl FnMut(Mark, &'static str, String, Option<String>),
) {
    for provider in states.services.all().into_iter().filter(|_| states.view.nodes.len() > 1) {
        let has_chains = provider.service() == Service::Sql && states.services.sql.is_strict();
        let name = if has_chains { "hash chains" } else { "copies" };
        match provider.compare(ctx, states).await.unwrap_or_else(|fail| Comparison::Open(fail.what)) {
            Comparison::Equal(compared) => put(
                Mark::Good,
                name,
                format!("equal in {compared}{}", states.left_out(provider.service())),
                None,
            ),
            Comparison::Open(why) => put(
                Mark::Warn,
                name,
                format!("not equal just now: {why}"),
                Some(ctx.command("wait --for equal")),
            ),
            Comparison::Differ(finding, _) => put(Mark::Bad, name, finding.found, finding.next),
        }
    }
}

/// Lists the ports that do not accept connections. Checks the supervisor and all running nodes.
async fn silent_doors(block: Block, view: &talk::View) -> Vec<String> {
    let mut silent = Vec::new();
    for (door, slot, port) in block.listeners() {
        let runs = slot.is_none_or(|slot| view.node(slot).state == talk::NodeState::Running);
        let connected = tokio::time::timeout(ASK_MAX, tokio::net::TcpStream::connect(ports::local(port)));
        if runs && !matches!(connected.await, Ok(Ok(_))) {
            silent.push(format!("{port} ({})", ports::name(door, slot)));
        }
    }
    silent
}

/// Measures the latency of a small write followed by a sync. Returns the median and the 99th percentile.
fn sync_times(dir: &std::path::Path) -> std::io::Result<(Duration, Duration)> {
    let path = dir.join(format!(".plait-doctor-{}", std::process::id()));
    let mut file = File::create(&path)?;
    let measured = (|| {
        let began = Instant::now();
        let mut times = Vec::new();
        while began.elapsed() < SYNC_FOR {
            let start = Instant::now();
            file.write_all(&[0x5a; 4096])?;
            file.sync_data()?;
            times.push(start.elapsed());
        }
        times.sort();
        Ok((times[times.len() / 2], times[times.len() * 99 / 100]))
    })();
    std::fs::remove_file(&path)?;
    measured
}
