//! What a supervisor does to the nodes' processes: it ends, pauses and starts them, with new settings or empty disks.

use crate::stage::{Hand, Stage};
use crate::{MS, SECOND, command};
use plait_base::Slot;
use plait_base::reach::Way;
use plait_base::retired;
use plait_replica::{CacheMode, Reads};
use plait_words::fail::{Code, Fail, Res};
use plait_world::plan::{FaultKind, Plan};
use plait_world::world::hand::Settings;

const SERVES_NS_MAX: u64 = 3 * SECOND;
/// How long each node is down in a rolling restart.
const RESTART_NS: u64 = 10 * MS;
const CACHE_MIB_MAX: u64 = 64;
const SETTINGS: &str = "galera_compat, cache.classic, limits.row_queues and sql.innodb_snapshot_isolation (on or off), read (lease, index or local), and cache.memory_bytes_max (1MiB to 64MiB)";

/// Changes a setting, as in `galera_compat=on`.
pub fn set(mut settings: Settings, text: &str) -> Res<Settings> {
    let (key, value) = text.split_once('=').map_or((text, ""), |(key, value)| (key.trim(), value.trim()));
    let switch = ["off", "on", "false", "true"]
        .iter()
        .position(|word| word.eq_ignore_ascii_case(value))
        .map(|at| at % 2 == 1);
    match (key, switch, value) {
        ("galera_compat", Some(is_on), _) => settings.galera_compat = is_on,
        ("cache.classic", Some(is_on), _) => {
            settings.cache = Some(if is_on { CacheMode::Classic } else { CacheMode::Safe })
        }
        ("limits.row_queues", Some(_), _) => settings.row_queues = switch,
        ("sql.innodb_snapshot_isolation", Some(_), _) => settings.snapshot_isolation = switch,
        // A link or a lab may name one.
        _ if retired::named(key).is_some() => {}
        ("read", _, "lease") => settings.reads = Some(Reads::Lease),
        ("read", _, "index") => settings.reads = Some(Reads::Index),
        ("read", _, "local") => settings.reads = Some(Reads::Local),
        ("cache.memory_bytes_max", ..)
            if let Some(Ok(mib @ 1..=CACHE_MIB_MAX)) = value.strip_suffix("MiB").map(str::parse) =>
        {
            settings.cache_bytes_max = Some(mib << 20);
        }
        _ => {
            return Err(Fail::usage(
                format!("the playground can't set {text}"),
                format!("it has {SETTINGS}"),
            )
            .next("use a real cluster"));
        }
    }
    Ok(settings)
}

/// A plan of the simulator keeps its own settings, so that it runs here as it does there.
pub fn first_settings(plan: &Plan, texts: &[String]) -> Res<Settings> {
    let own = Settings {
        cache: Some(CacheMode::Safe),
        cache_bytes_max: Some(CACHE_MIB_MAX << 20),
        ..Settings::default()
    };
    let first = if plan.is_endless() { own } else { Settings::default() };
    texts.iter().try_fold(first, |settings, text| set(settings, text))
}

/// The setting that weakens the promises most, or `default`.
pub fn mode(settings: Settings) -> &'static str {
    match settings {
        Settings { galera_compat: true, .. } => "galera_compat",
        Settings { reads: Some(Reads::Local), .. } => "read=local",
        Settings { cache: Some(CacheMode::Classic), .. } => "cache.classic",
        _ => "default",
    }
}

/// The state of a node's process, in the supervisor's words.
pub fn process(stage: &Stage, slot: Slot) -> &'static str {
    match stage.world.node(slot) {
        None => stage.watch.endings[slot.at()].unwrap_or("stopped"),
        Some(_) if stage.world.is_paused(slot) => "paused",
        Some(_) => "running",
    }
}

fn need(stage: &Stage, slot: Slot, holds: impl Fn(&str) -> bool) -> Res<()> {
    let state = process(stage, slot);
    if holds(state) {
        Ok(())
    } else {
        Err(Fail::state(format!("nothing is done to {slot}"), format!("it is {state}"))
            .next("choose another node"))
    }
}

fn is_up(state: &str) -> bool {
    ["running", "paused"].contains(&state)
}

/// Ends a process. `how` is `killed`, `stopped` or `powered off`.
pub async fn end(hand: &Hand, slot: Slot, how: &'static str) -> Res<String> {
    need(&hand.look(), slot, is_up)?;
    hand.stage().tell(slot, &how.replace(' ', "_"), &[]);
    if how == "stopped" && !hand.look().world.is_paused(slot) {
        hand.stage().world.resign(slot, None, "it is being stopped");
        let is_idle = |stage: &Stage| {
            !stage.world.is_syncing(slot) && stage.world.node(slot).is_none_or(|node| !node.hands_over())
        };
        hand.until_true(SECOND, is_idle).await;
    }
    let (mut stage, node) = (hand.stage(), slot.get());
    stage.watch.endings[slot.at()] = Some(how);
    stage.world.begin_fault(if how == "powered off" {
        FaultKind::Crash { node }
    } else {
        FaultKind::Kill { node }
    });
    Ok(format!("{slot} is {how}"))
}

/// Cuts the power of one node or of all. With `before_answer`, it waits until a write is committed and not yet confirmed.
pub async fn power_off(hand: &Hand, slot: Option<Slot>, before_answer: bool) -> Res<String> {
    let before = hand.look().watch.seqnos;
    if before_answer && !hand.until_true(SERVES_NS_MAX, |stage| stage.watch.seqnos != before).await {
        return Err(Fail::timeout("the power stays on", "no client has committed").next("start a load first"));
    }
    if let Some(slot) = slot {
        return end(hand, slot, "powered off").await;
    }
    for slot in Slot::ALL.into_iter().filter(|slot| hand.look().world.node(*slot).is_some()) {
        end(hand, slot, "powered off").await?;
    }
    Ok("all nodes are powered off".to_owned())
}

pub fn pause(stage: &mut Stage, slot: Slot) -> Res<String> {
    need(stage, slot, |state| state == "running")?;
    stage.tell(slot, "paused", &[]);
    stage.world.begin_fault(FaultKind::Pause { node: slot.get() });
    Ok(format!("{slot} is paused"))
}

/// Ends the faults that keep a node down or paused.
fn release(stage: &mut Stage, slot: Slot) {
    // As on a real site, a node's units start with it.
    if process(stage, slot) != "running" {
        crate::buyers::revive(stage, Some(slot));
    }
    if stage.world.is_paused(slot) {
        stage.tell(slot, "resumed", &[]);
    }
    let holds = |kind: &FaultKind| matches!(kind, FaultKind::Kill { node } | FaultKind::Crash { node } | FaultKind::Pause { node } if *node == slot.get());
    for fault in stage.world.standing().filter(|(_, kind)| holds(kind)).map(|(at, _)| at).collect::<Vec<_>>()
    {
        stage.world.end_fault(fault);
    }
}

/// Starts or resumes a node.
pub fn start(stage: &mut Stage, slot: Slot) -> Res<String> {
    need(stage, slot, |state| state != "running")?;
    release(stage, slot);
    match process(stage, slot) {
        "running" => Ok(format!("{slot} runs")),
        _ => Err(Fail::state(format!("{slot} does not run yet"), "another fault keeps it down").next("heal")),
    }
}

pub async fn lead(hand: &Hand, to: Slot) -> Res<String> {
    let refuse = |why: &str| Fail::state(format!("{to} does not lead"), why).next("heal, and try again");
    let leader = hand.look().leader().ok_or_else(|| refuse("there is no leader that could hand over"))?;
    if leader != to {
        hand.stage().world.resign(leader, Some(to), "it was asked to");
    }
    let leads = hand.until_true(SECOND, |stage| stage.leader() == Some(to)).await;
    if leads { Ok(format!("{to} leads")) } else { Err(refuse("it was not elected within a second")) }
}

/// A node that serves and does not lead.
pub fn successor(stage: &Stage) -> Option<Slot> {
    stage
        .world
        .plan()
        .slots()
        .iter()
        .copied()
        .find(|slot| stage.leader() != Some(*slot) && stage.serves(*slot))
}

/// Waits while a node of a restart is down, or until it serves again.
pub async fn await_restart(hand: &Hand, is_down: bool) {
    if is_down { hand.sleep(RESTART_NS).await } else { drop(all_serve(hand).await) }
}

async fn all_serve(hand: &Hand) -> String {
    let serves = |stage: &Stage| {
        stage.world.plan().slots().iter().all(|slot| stage.serves(*slot) || stage.is_cut_off(*slot))
    };
    hand.until_true(SERVES_NS_MAX, serves).await;
    crate::health::notice(&hand.look()).1
}

fn unsafe_way(what: &str, why: &str, next: String) -> Fail {
    Fail::new(Code::Unsafe, what, why).next(next)
}

/// Starts all nodes. New settings restart one node after the other.
pub async fn up(hand: &Hand, changes: &[String]) -> Res<String> {
    let old = hand.look().world.settings();
    let new = changes.iter().try_fold(old, |settings, text| set(settings, text))?;
    let way = hand.look().world.way_on(&[]);
    if let Way::Bootstrap(at) = way {
        let next = format!("bootstrap --node {} --i-accept-data-loss", Slot::ALL[at]);
        return Err(unsafe_way(
            "the cluster is not started",
            "the copies that are left are no majority, and may lack acknowledged writes",
            next,
        ));
    }
    hand.stage().world.hand().settings = new;
    let outdated: Vec<Slot> = Slot::ALL
        .into_iter()
        .rev()
        .filter(|slot| new != old && hand.look().world.node(*slot).is_some())
        .collect();
    Slot::ALL.into_iter().for_each(|slot| release(&mut hand.stage(), slot));
    for slot in outdated {
        all_serve(hand).await;
        // One that has ended meanwhile gets the settings at its next start.
        if end(hand, slot, "stopped").await.is_ok() {
            hand.sleep(RESTART_NS).await;
            release(&mut hand.stage(), slot);
        }
    }

    let state = all_serve(hand).await;
    Ok(match changes.iter().find_map(|text| retired::named(text)) {
        Some(setting) => format!("{state} Note: {}.", setting.note()),
        None => state,
    })
}

/// Tells the events of the retired settings that the run's plan or lab names.
pub fn tell_retired(stage: &mut Stage, texts: &[String]) {
    let of_lab = texts.iter().filter_map(|text| retired::named(text));
    let of_plan = stage.world.plan().limits.replay.then_some(&retired::SQL_REPLAY);

    for setting in of_lab.chain(of_plan) {
        stage.tell(Slot::ALL[0], "setting_retired", &[("key", setting.key.to_owned())]);
    }
}

pub fn wipe(stage: &mut Stage, slots: &[Slot], accepts_loss: bool) -> Res<String> {
    let names = command::names(slots.iter().copied());
    slots.iter().try_for_each(|slot| need(stage, *slot, |state| !is_up(state)))?;
    if stage.world.is_bootstrapping() {
        return Err(Fail::state("no disk is wiped", "a forced recovery is under way").next("let it end: up"));
    }
    if stage.world.way_on(slots) != Way::Election && !accepts_loss {
        return Err(unsafe_way(
            "no disk is wiped",
            "the other copies are no majority",
            format!("wipe {names} --i-accept-data-loss"),
        ));
    }
    for slot in slots {
        stage.tell(slot, "wiped", &[]);
        stage.world.wipe_disk(*slot);
    }
    Ok(format!("wiped {names}"))
}

pub async fn bootstrap(hand: &Hand, source: Slot, accepts_loss: bool) -> Res<String> {
    if !accepts_loss {
        return Err(unsafe_way(
            "nothing is recovered",
            "writes that only the others had would be lost",
            "add --i-accept-data-loss".to_owned(),
        ));
    }
    if !hand.stage().world.bootstrap(source) {
        return Err(Fail::state(
            format!("{source} can't go on alone"),
            "it has no data, or a recovery is under way",
        )
        .next("up"));
    }
    hand.stage().tell(source, "bootstrapped", &[]);
    hand.stage().watch.seqnos = Default::default();
    Slot::ALL.into_iter().for_each(|slot| release(&mut hand.stage(), slot));
    Ok(all_serve(hand).await)
}
