//! `plait up` starts a new or an existing cluster, and waits until its nodes serve.
//!
//! The command checks the nodes with real requests: each node must accept a login and commit a write, and the
//! other nodes must read that write. The command does not search logs, and every wait has a deadline. If one
//! node is unusable, the other two still serve as a majority. The command then reports which node is missing,
//! why, and how to repair it.
//! Invariant: if the command exits before telling the supervisor to keep the cluster, all processes that it
//! started exit too. This holds because the supervisor's standard input is a pipe from this command.

pub(super) mod settings;

use super::owner::{self, Removal};
use super::upgrade::Formats;
use super::{config, console, copies, down, ready, real, unit};
use crate::cluster::{self, Cluster, Login, Setting};
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::health::{Probe, States};
use crate::home::{self, FileSystem, Place};
use crate::keys;
use crate::ports::{self, ANY_BASE, Block, DEFAULT_BASE};
use crate::process::Process;
use crate::process::tree::Table;
use crate::slot::Slot;
use crate::supervise::start;
use crate::supervise::talk::{self, Ask, NodeState, View};
use crate::text;
use settings::{Changes, variable};
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Timeout for the nodes to become ready, at a timing scale of 1.
const READY_MAX: Duration = Duration::from_secs(30);
/// Timeout for each node's clean shutdown before a restart with new settings.
const STOP_MAX: Duration = Duration::from_secs(8);
/// Minimum free disk space needed to start a cluster, in bytes.
pub const FREE_BYTES_MIN: u64 = 256 << 20;
/// The free space that the supervisor's own files need at a later start.
const RESTART_BYTES_MIN: u64 = 256 << 10;
/// The settings of a start that no client must meet at the cluster's usual addresses.
pub const UNSEEN: [&str; 3] = ["listen_address=127.0.0.1", "proxy.sql_port=0", "proxy.cache_port=0"];

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// First port of the cluster's block. `None`: the block that it has, or the next free one. 0: any free one.
    pub port_base: Option<u16>,
    pub timing_scale: Option<u32>,
    /// Settings that the cluster keeps, as `KEY=VALUE`.
    pub set: Vec<String>,
    /// Keys whose stored settings are taken back.
    pub unset: Vec<String>,
    /// Settings for this start only, as `KEY=VALUE`. They override all others.
    pub once: Vec<String>,
    /// The process with which the cluster ends.
    pub owner: Option<u32>,
    /// True if n1 generates the ids of a single server. That is safe only while a new cluster is filled.
    pub has_consecutive_ids: bool,
}

/// `plait bootstrap` for data that must be converted first. Returns `None`, and does nothing, for other data.
pub async fn from_old_data(ctx: &Context, accepted: bool) -> Res<Option<Up>> {
    let lock = ctx.place.make().and_then(|()| down::only_me(&ctx.place))?;
    let formats = Formats::of_stopped(ctx).await?;
    if !formats.convert {
        return Ok(None);
    }
    if !accepted {
        let why = "the data of an older release is converted even if only one node is readable; acknowledged writes \
                   that this node lacks are then lost";
        return Err(Fail::new(Code::Unsafe, "bootstrap needs your confirmation", why)
            .next(format!("with two readable nodes nothing is lost: {}", ctx.command("up")))
            .next(ctx.command("bootstrap --i-accept-data-loss")));
    }
    let cluster = Cluster::load(&ctx.place)?;
    write_configs(
        ctx,
        &cluster,
        &cluster::settings(&cluster, &cluster::keys()?, &[], &variable(&ctx.place))?,
    )?;
    formats.upgrade(ctx, true).await?;
    drop(lock);
    up(ctx, &Options::default(), None).await.map(Some)
}

/// Starts the cluster. With `from`, it starts from the data of that node, and the others join with no data.
pub async fn up(ctx: &Context, args: &Options, from: Option<Slot>) -> Res<Up> {
    crate::attached::refuse(&ctx.place, "`plait up`")?;
    let (began, ctx) = (Instant::now(), &ctx.after_cancellation());
    let (mut mine, existed) = (Mine::default(), ctx.place.dir().exists());
    let work = async {
        let mut fail = match ctx.unless_cancelled(bring_up(ctx, args, from, &mut mine)).await {
            Ok(up) => return Ok(Up { took: began.elapsed(), ..up }),
            Err(_) if ctx.is_cancelled() => interrupted(),
            Err(fail) => fail,
        };
        if mine.started {
            // A second Ctrl-C only interrupts this wait. The cluster still stops, because the pipe to the supervisor closes.
            let (step, ctx) = (ctx.step("undo", "ending what was started"), ctx.after_cancellation());
            match ctx.unless_cancelled(mine.undo(&ctx)).await {
                Ok(()) => step.done(""),
                Err(_) if ctx.is_cancelled() => {}
                Err(second) => fail = fail.next(second.to_string()),
            }
        }
        // A new setting may be the cause, and the next start would have it too.
        if let (Ok(changes), Some(before)) = (Changes::of(args), &mine.settings_before) {
            if !mine.found_running {
                let _may_not_be_saved = changes.roll_back(&ctx.place, before);
            }
            let after =
                Cluster::load(&ctx.place).map(|cluster| cluster.rest).unwrap_or_else(|_| before.clone());
            for key in changes.keys().filter(|key| mine.found_running && after.get(*key) != before.get(*key))
            {
                let unset = ctx.command(&format!("up --unset {key}"));
                fail = fail.next(format!("`{key}` is stored; to take it back: {unset}"));
            }
        }
        if !existed && !ctx.place.exists() {
            // The directory has only files of this failed attempt.
            let _ = ctx.place.remove();
        }
        Err(fail)
    };
    ctx.cancelled_by_signals(work).await
}

/// For a supervisor that answers, and is no process that this one can see.
fn in_use(place: &Place) -> Fail {
    let what = format!("the volume with {} is in use", place.dir().display());
    Fail::state(what, "another container runs this cluster, and keeps serving")
        .next("stop that container, or give this one a volume of its own")
}

fn interrupted() -> Fail {
    let why = "Ctrl-C or another signal came before the cluster was ready";
    Fail::new(Code::Interrupted, "`plait up` was interrupted", why)
        .next("nothing runs now, and data that was there is as it was; try again: plait up")
}

/// Processes started by this command. They must be stopped if the command fails.
#[derive(Default)]
struct Mine {
    started: bool,
    /// True if the cluster ran already.
    found_running: bool,
    /// The stored settings before this command has changed them.
    settings_before: Option<BTreeMap<String, toml::Value>>,
    /// The supervisor's process. Its standard input is a pipe from this command; the supervisor exits when the
    /// pipe closes.
    supervisor: Option<Child>,
}

impl Mine {
    async fn undo(&mut self, ctx: &Context) -> Res<()> {
        if let Some(supervisor) = &mut self.supervisor {
            supervisor.stdin = None;
        }
        down::end(&ctx.place).await?;
        // The supervisor may have started so recently that its pid is not recorded yet.
        if let Some(mut child) = self.supervisor.take() {
            if let Some(process) = Process::now(child.id()) {
                process.end(Duration::from_secs(15));
            }
            let _ = child.try_wait();
        }
        Ok(())
    }
}

/// A cluster that serves.
pub struct Up {
    pub cluster: Cluster,
    pub login: Login,
    pub view: View,
    pub took: Duration,
    /// Memory of all its processes.
    pub pss_bytes: u64,
    pub already: bool,
    /// Mount point of the shared files on the first serving node, or the reason why they are not mounted.
    pub files: Result<String, String>,
    /// Address of the console, with its token.
    pub console: Res<String>,
    /// The reason why one node can't be used, and how to repair it. `None`: all three serve.
    pub out: Option<Fail>,
}

impl Up {
    async fn of(
        ctx: &Context,
        cluster: Cluster,
        login: Login,
        serving: &[Slot],
        out: Option<Fail>,
    ) -> Res<Up> {
        let place = &ctx.place;
        let (files, console) = tokio::join!(mounted(place, serving), console::address(ctx));
        let (view, units) = (talk::view(place).await?, talk::units(place).await.unwrap_or_default());
        let pids = view.nodes.iter().map(|node| node.pid).chain([Some(view.process.pid)]);
        let (servers, others): (Vec<_>, Vec<_>) = units.iter().partition(|unit| unit.role.is_service());
        let others = others.iter().filter(|unit| unit.owner.is_none() && !unit.planned).map(|unit| unit.pid);
        let mut processes: Vec<Process> = pids.chain(others).filter_map(|pid| Process::now(pid?)).collect();
        for keeper in servers.iter().filter_map(|unit| Process::now(unit.pid?)) {
            processes.extend(Table::read().tree(&keeper, &place.dir()));
        }
        let pss_bytes = processes.iter().filter_map(Process::pss_bytes).sum();
        Ok(Up { cluster, login, view, took: Duration::ZERO, pss_bytes, already: false, files, console, out })
    }
}

async fn bring_up(ctx: &Context, args: &Options, from: Option<Slot>, mine: &mut Mine) -> Res<Up> {
    let place = &ctx.place;
    let step = ctx.step("check", "checking the machine");
    place.make()?;
    home::make_dir(&place.dir().join("logs"))?;
    // Skips the mounts: their files have their own permissions, and the node behind a mount may be gone.
    // The site was never open, and may have a great many files.
    // A brick of GlusterFS has the permissions of the shared files.
    let [n1, n2, n3] = Slot::ALL.map(|slot| crate::real::gluster_dir(place, slot));
    place.close(&[&place.mounts(), &place.site(), &n1, &n2, &n3])?;
    let warning = check_directory(place)?;
    step.done(&format!("{}", place.dir().display()));
    if let Some(warning) = warning {
        ctx.note(&warning);
    }
    let _only = down::only_me(place)?;

    let changes = Changes::of(args)?;
    if let Some(process) = args.owner.map(owner::find).transpose()? {
        owner::appoint(place, process, if place.exists() { Removal::Nothing } else { Removal::Cluster })?;
    }
    let fresh = !place.exists();
    let mut cluster = if fresh { Cluster::new(DEFAULT_BASE)? } else { Cluster::load(place)? };
    let view = talk::view(place).await.ok();
    if view.as_ref().is_some_and(|view| !view.process.alive()) && talk::view(place).await.is_ok() {
        return Err(in_use(place));
    }
    let running = view.filter(|view| view.cluster == cluster.id && view.kept);
    (mine.found_running, mine.settings_before) = (running.is_some(), Some(cluster.rest.clone()));
    let settings = changes.apply(ctx, &mut cluster, running.is_some())?;
    cluster.conflicts().iter().for_each(|conflict| ctx.note(conflict));
    let scale = scale(&settings);
    let login = Login::of(&settings);
    let formats = if fresh { None } else { Some(Formats::of_stopped(ctx).await?) };

    if let Some(view) = running {
        if let Some(slot) = from {
            talk::deed(place, &Ask::Start { slot, alone: true, refill: false }, talk::ANSWER_MAX).await?;
            let deadline = Instant::now() + ctx.patience(READY_MAX * scale + ready::loading(place));
            ready::own_process(ctx, cluster.block(), slot, deadline).await?;
        }
        real::confirm(ctx, &args.set)?;
        changes.check_not_overridden(ctx, &cluster).await?;
        return resume(ctx, args, changes.are_asked(), cluster, &settings, view).await;
    }
    // Processes may be left over if a supervisor died or an earlier `plait up` never finished.
    let left = down::end(place).await?;
    if !left.is_empty() {
        ctx.note(&format!("ended what an earlier run had left: {}", left.join(", ")));
    }

    if cluster.born
        && from.is_none()
        && let Err(fail) = cluster::refuse_two_empty(place)
    {
        return Err(copies::mend_refusal(ctx, fail).await);
    }
    let mut _reservation = choose_block(ctx, args, &mut cluster, fresh)?;
    if changes.keys().any(|key| key.starts_with("proxy.")) {
        cluster::effects::check_ports(cluster.block(), &settings)?;
    }
    keys::make(place)?;
    changes.choice.keep_files(place)?;
    loop {
        write_configs(ctx, &cluster, &settings)?;
        keys::cover_advertised_host(place)?;
        crate::real::plan::write(place, &cluster)?;
        if let Some(formats) = &formats {
            formats.upgrade(ctx, false).await?;
        }
        if !cluster.born {
            let step = ctx.step("genesis", "making the cluster");
            genesis(place)?;
            cluster.born = true;
            cluster.save(place)?;
            step.done(&format!("id {}", cluster.id));
        }
        let step = ctx.step("supervisor", "starting the supervisor");
        mine.started = true;
        match start::supervisor(place, &mut mine.supervisor).await {
            Ok(pid) => {
                step.done(&format!("pid {pid}, ports {}-{}", cluster.base, cluster.base + 99));
                break;
            }
            // In the meantime, another program has taken a port of the block.
            Err(fail)
                if fail.code == Code::Unfit
                    && fresh
                    && args.port_base.is_none_or(|base| base == ANY_BASE)
                    && cluster.block().taken().is_some() =>
            {
                drop(step);
                _reservation = choose_block(ctx, args, &mut cluster, fresh)?;
            }
            Err(fail) => return Err(fail),
        }
    }
    let since = Instant::now();
    let deadline = Instant::now() + ctx.patience(READY_MAX * scale + ready::loading(place));
    if let Some(slot) = from {
        talk::deed(place, &Ask::Start { slot, alone: true, refill: false }, talk::ANSWER_MAX).await?;
        ready::own_process(ctx, cluster.block(), slot, deadline).await?;
    }
    for slot in cluster.slots().iter().copied().filter(|slot| Some(*slot) != from) {
        talk::deed(place, &Ask::Start { slot, alone: false, refill: false }, talk::ANSWER_MAX).await?;
    }
    let (serving, out) = prove(ctx, &cluster, &login, since, deadline).await?;
    talk::deed(place, &Ask::Keep, talk::ANSWER_MAX).await?;
    Up::of(ctx, cluster, login, &serving, out).await
}

/// Waits for the nodes, and checks those that serve. Returns them, and the failure of a node that does not serve.
async fn prove(
    ctx: &Context,
    cluster: &Cluster,
    login: &Login,
    since: Instant,
    deadline: Instant,
) -> Res<(Vec<Slot>, Option<Fail>)> {
    let (mut serving, mut out) = ready::majority(ctx, cluster, since, deadline).await?;
    if !cluster.real().is_empty() {
        let step =
            ctx.step_since("real", format!("starting {}", crate::real::programs(&cluster.real())), since);
        let late = real::ready(ctx, &serving, None, deadline, |why| step.now(why)).await?;
        serving.retain(|slot| late.iter().all(|(other, _)| other != slot));
        match late.into_iter().next() {
            Some((_, fail)) if serving.len() < 2 => return Err(fail),
            late => out = out.or(late.map(|(_, fail)| fail)),
        }
        step.done("");
    }
    // Filling a node may have taken longer than the deadline.
    let deadline = if ctx.timeout.is_some() { deadline } else { deadline.max(Instant::now() + READY_MAX) };
    ready::proof(ctx, cluster, login, &serving, deadline).await?;

    // Galera's probe makes its table at its first write. That is done here, so that no later look runs a CREATE TABLE.
    let states = States::of(&ctx.place).await?;
    if states.report(crate::real::Service::Sql).is_some() {
        Probe::send(ctx, &states, states.services.sql, Some(serving[0])).await;
    }
    ready::note_full(ctx).await;
    Ok((serving, out))
}

/// The place at which the first serving node has mounted the shared files. `Err` says why they are not mounted.
async fn mounted(place: &Place, serving: &[Slot]) -> Result<String, String> {
    let states = States::of(place).await.map_err(|fail| fail.what)?;
    let mount =
        states.services.files.mount(place, &states, serving.first().copied().unwrap_or(Slot::ALL[0]))?;
    Ok(mount.display().to_string())
}

fn scale(settings: &[Setting]) -> u32 {
    let found =
        settings.iter().find(|setting| setting.key == "timing_scale").and_then(|s| s.value.as_integer());
    found.and_then(|n| u32::try_from(n).ok()).unwrap_or(1).max(1)
}

/// Handles a cluster that is already up: starts stopped nodes and resumes paused nodes. Restarts all nodes if
/// the settings have changed.
async fn resume(
    ctx: &Context,
    args: &Options,
    asked: bool,
    mut cluster: Cluster,
    settings: &[Setting],
    mut view: View,
) -> Res<Up> {
    let place = &ctx.place;
    if let Some(base) = args.port_base
        && ![ANY_BASE, view.port_base].contains(&base)
    {
        return Err(Fail::state(
            format!("'{}' is up at port base {}", place.name, view.port_base),
            "its ports can't change while it runs",
        )
        .next(format!("{}, then {} --port-base {base}", ctx.command("down"), ctx.command("up"))));
    }
    let since = Instant::now();
    let mut changed = false;
    let changes = config::changes(ctx, &cluster, settings)?;
    let list = |changes: &mut dyn Iterator<Item = &config::Change>| {
        changes.map(ToString::to_string).collect::<Vec<_>>().join(", ")
    };
    // Lists only keys in the current settings, so a value from the environment of the start is not reported as changed.
    let edited = list(&mut changes.iter().filter(|change| settings.iter().any(|s| s.key == change.key)));
    if !asked && !edited.is_empty() && !super::rotate::is_unfinished(place) {
        ctx.note(&format!(
            "the nodes get these values at their next start: {edited}; to restart them: {}, then {}",
            ctx.command("down"),
            ctx.command("up")
        ));
    }
    if asked {
        cluster.save(place)?;
    }
    if asked && changes.is_empty() {
        ctx.note("the nodes run with these values already");
    } else if asked {
        let step = ctx.step("restart", format!("restarting the nodes with {}", list(&mut changes.iter())));
        stop_all(ctx, &view).await?;
        write_configs(ctx, &cluster, settings)?;
        step.done("");
        view = talk::view(place).await?;
    }
    let states = States::of(place).await?;
    if let Some(loss) = states.services.cache.loss_at_start(ctx, &states).filter(|_| !asked) {
        ctx.note(&loss);
    }
    for node in &view.nodes {
        let ask = match node.state {
            NodeState::Running => continue,
            NodeState::Paused => Ask::Resume { slot: node.slot },
            _ => Ask::Start { slot: node.slot, alone: false, refill: false },
        };
        if let Err(fail) = talk::deed(place, &ask, talk::ANSWER_MAX).await {
            return Err(copies::mend_refusal(ctx, fail).await);
        }
        changed = true;
    }
    changed |= real::revive(ctx).await?;
    let login = Login::of(settings);
    let deadline = Instant::now() + ctx.patience(READY_MAX * scale(settings) + ready::loading(place));
    let (serving, out) = prove(ctx, &cluster, &login, since, deadline).await?;
    changed |= ready::mount_again(ctx).await?;
    Ok(Up { already: !changed, ..Up::of(ctx, cluster, login, &serving, out).await? })
}

/// Stops all nodes, and leaves the supervisor running. A restart with new settings needs this, because some settings
/// must be the same on all running nodes.
pub(super) async fn stop_all(ctx: &Context, view: &View) -> Res<()> {
    for node in view.nodes.iter().rev().filter(|node| node.state.up()) {
        let stop = Ask::Stop { slot: node.slot, patience_ms: STOP_MAX.as_millis() as u64 };
        if let Err(fail) = talk::deed(&ctx.place, &stop, STOP_MAX + unit::drain_max(ctx)).await {
            ctx.note(&format!("{}; it is killed", fail.what));
            talk::deed(&ctx.place, &Ask::Kill { slot: node.slot }, STOP_MAX).await?;
        }
    }
    Ok(())
}

fn check_directory(place: &Place) -> Res<Option<String>> {
    let dir = place.dir();
    let probe = place.run().join("probe");
    std::fs::write(&probe, b"plait")
        .and_then(|()| std::fs::remove_file(&probe))
        .map_err(|e| Fail::file("write in", &dir, &e))?;
    let (kind, free_bytes) = home::file_system(&dir).map_err(|e| Fail::file("look at", &dir, &e))?;
    if let FileSystem::Network(name) = kind {
        return Err(Fail::unfit(
            format!("{} is on a network file system ({name})", dir.display()),
            "syncs and locks are not reliable there, and the log needs both",
        )
        .next("choose a local disk: --data-dir DIR"));
    }
    // Plait's nodes keep a reserve, in which they start. A cluster that has filled its disk must start to be emptied.
    let has_reserve = Cluster::load(place).is_ok_and(|cluster| cluster.born && cluster.real().is_empty());
    let bytes_min = if has_reserve { RESTART_BYTES_MIN } else { FREE_BYTES_MIN };
    if free_bytes < bytes_min {
        return Err(Fail::unfit(
            format!("{} has too little space", dir.display()),
            format!(
                "{} are free, and a cluster needs at least {}",
                text::bytes(free_bytes),
                text::bytes(bytes_min)
            ),
        )
        .next("free some, or choose another disk: --data-dir DIR"));
    }
    Ok((kind == FileSystem::Memory)
        .then(|| format!("{} is in memory: it is lost when the machine stops", dir.display())))
}

/// Chooses the port block. This is either the cluster's existing block or a block given on the command line.
/// A new cluster gets the next free block by default. No other `plait up` takes a block that was searched for while
/// the result is kept.
pub(super) fn find_block(
    ctx: &Context,
    args: &Options,
    cluster: &mut Cluster,
    fresh: bool,
) -> Res<Option<TcpListener>> {
    let (place, mut reservation) = (&ctx.place, None);
    if args.port_base == Some(ANY_BASE) {
        let (block, reserved) = ports::reserve_any(place)?;
        (cluster.base, reservation) = (block.base(), Some(reserved));
    } else if let Some(base) = args.port_base {
        let block = Block::new(base)?;
        if let Some((name, port)) = block.taken() {
            return Err(refusal(ctx, block, &name, port));
        }
        if block.is_ephemeral() && !Block::new(DEFAULT_BASE)?.is_ephemeral() {
            ctx.note(&format!(
                "Linux also gives ports of block {base} to outgoing connections, so a node may fail to start; \
                 blocks near {DEFAULT_BASE} are safe"
            ));
        }
        if !fresh && base != cluster.base {
            ctx.note(&format!("moved from port base {} to {base}, and keeps it", cluster.base));
        }
        cluster.base = base;
    } else if fresh {
        // Avoids the port blocks of other clusters, because a cluster keeps its block even while it is down.
        let others: Vec<u16> = home::names(&place.home)
            .iter()
            .filter(|name| **name != place.name)
            .filter_map(|name| Cluster::load(&Place::new(place.home.clone(), name).ok()?).ok())
            .map(|other| other.base)
            .collect();
        let first = Block::new(DEFAULT_BASE)?;
        let mut unused =
            std::iter::once(first).chain(first.after()).filter(|block| !others.contains(&block.base()));
        let (block, reserved) = unused.find_map(Block::reserve).ok_or_else(|| {
            Fail::unfit("no block of ports is free", "every block of 100 from 13300 has a port that is taken")
                .next("choose one yourself: --port-base N")
        })?;
        if block != first {
            let why = match first.taken() {
                Some((_, port)) => match ports::holder(port) {
                    Some(pid) => {
                        format!("port {port} is held by pid {pid} ({})", crate::process::name_of(pid))
                    }
                    None => format!("port {port} is taken"),
                },
                None => "it belongs to another cluster".into(),
            };
            ctx.note(&format!(
                "port block {DEFAULT_BASE} is not free ({why}): the cluster uses {} and keeps it",
                block.base()
            ));
        }
        (cluster.base, reservation) = (block.base(), Some(reserved));
    } else if let Some((name, port)) = cluster.block().taken() {
        return Err(refusal(ctx, cluster.block(), &name, port));
    }
    Ok(reservation)
}

/// Like [`find_block`], and saves the choice.
fn choose_block(
    ctx: &Context,
    args: &Options,
    cluster: &mut Cluster,
    fresh: bool,
) -> Res<Option<TcpListener>> {
    let reservation = find_block(ctx, args, cluster, fresh)?;
    cluster.save(&ctx.place).map(|()| reservation)
}

/// Explains that a port of the block is taken. If the port belongs to another cluster in this data directory,
/// the message names that cluster.
fn refusal(ctx: &Context, block: Block, name: &str, port: u16) -> Fail {
    let mut fail = block.refusal(name, port);
    for other in home::names(&ctx.place.home).iter().filter(|other| **other != ctx.place.name) {
        let Ok(place) = Place::new(ctx.place.home.clone(), other) else { continue };
        let pids = talk::Pids::read(&place);
        let holder = ports::holder(port);
        if pids.supervisor.iter().chain(pids.nodes.values()).any(|p| Some(p.pid) == holder && p.alive()) {
            fail.why = format!("the cluster '{other}' uses it; {name} needs it");
            fail.next[0] = format!("stop that cluster: plait down --name {other}");
        }
    }
    fail
}

fn write_configs(ctx: &Context, cluster: &Cluster, settings: &[Setting]) -> Res<()> {
    let place = &ctx.place;
    crate::mounts::prepare(place, cluster.slots(), settings)?.iter().for_each(|note| ctx.note(note));
    for slot in cluster.slots().iter().copied() {
        let path = place.node_config(slot);
        let text = cluster::node_toml(place, cluster, settings, slot);
        std::fs::write(&path, text).map_err(|e| Fail::file("write", &path, &e))?;
        crate::release::set(place, slot, None)?;
    }
    super::rotate::forget(place)
}

/// Creates the identity of each node, before any node has run. An identity left by an interrupted attempt is
/// kept.
fn genesis(place: &Place) -> Res<()> {
    let node = cluster::sibling("plait-node")?;
    for slot in cluster::slots(place).iter().copied() {
        home::make_dir(&place.node(slot))?;
        if !place.is_empty(slot) {
            continue;
        }
        let output = Command::new(&node)
            .arg("init")
            .arg("--config")
            .arg(place.node_config(slot))
            .stdin(Stdio::null())
            .output();
        let output =
            output.map_err(|e| Fail::unfit(format!("can't run {}", node.display()), e.to_string()))?;
        if !output.status.success() || place.is_empty(slot) {
            let why = String::from_utf8_lossy(&output.stderr).trim().to_owned();
            if output.status.code() == Some(2) {
                let why = why
                    .replace("plait-node: ", "")
                    .replace(&format!("{}: ", place.node_config(slot).display()), "");
                return Err(Fail::usage("a setting is wrong", why)
                    .next("correct it, or the option that stands for it"));
            }
            return Err(Fail::new(Code::Unfit, format!("{slot} did not get its identity"), why)
                .next(format!("look at {}", place.node_config(slot).display())));
        }
    }
    Ok(())
}
