//! Operations on one node's process and disk.

use crate::account;
use crate::cluster;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::events;
use crate::fail::Code;
use crate::fail::{Fail, Res};
use crate::ops::copies::{self, Copies};
use crate::ops::fault::{self, Fault};
use crate::ops::findings;
use crate::ops::{ready, real, unit};
use crate::real::data;
use crate::service::Services;
use crate::slot::Slot;
use crate::supervise::talk::{self, Ask, Done};
use plait_library::Admin;
use std::time::{Duration, Instant};

/// Timeout for a node's clean shutdown.
const STOP_MAX: Duration = Duration::from_secs(10);
/// Timeout for a started node to begin serving. It is extended while the node is being filled.
const START_MAX: Duration = Duration::from_secs(60);
/// Timeout for the supervisor to send a signal.
const DEED_MAX: Duration = Duration::from_secs(10);
const POWER_MAX: Duration = Duration::from_secs(15);
/// Longest wait for a commit that a power cut is to follow.
const COMMIT_MAX: Duration = Duration::from_secs(30);

pub async fn kill(ctx: &Context, slot: Slot) -> Res<Done> {
    talk::deed(&ctx.place, &Ask::Kill { slot }, DEED_MAX).await
}

pub async fn stop(ctx: &Context, slot: Slot) -> Res<Done> {
    let patience = ctx.patience(STOP_MAX);
    let ask = Ask::Stop { slot, patience_ms: patience.as_millis() as u64 };
    talk::deed(&ctx.place, &ask, patience + unit::drain_max(ctx)).await
}

pub async fn pause(ctx: &Context, slot: Slot) -> Res<Done> {
    talk::deed(&ctx.place, &Ask::Pause { slot }, DEED_MAX).await
}

pub async fn resume(ctx: &Context, slot: Slot) -> Res<Done> {
    talk::deed(&ctx.place, &Ask::Resume { slot }, DEED_MAX).await
}

/// Waits until a client of this node, or of any node (`None`), has committed and not yet got its answer. The node
/// withholds that answer, so that a power cut can come first.
pub async fn withhold_answer(ctx: &Context, slot: Option<Slot>) -> Res<()> {
    fault::check(ctx, &Fault::PowerOff(slot))?;
    talk::view(&ctx.place).await?;
    let patience = ctx.patience(COMMIT_MAX);
    let mut calls = tokio::task::JoinSet::new();
    for slot in Slot::ALL.into_iter().filter(|one| slot.is_none_or(|slot| slot == *one)) {
        let socket = ctx.place.admin_socket(slot);
        calls.spawn(async move { Admin::connect(&socket, patience).await?.withhold_answer().await });
    }
    while let Some(call) = calls.join_next().await {
        if matches!(call, Ok(Ok(()))) {
            return Ok(());
        }
    }
    let why =
        format!("no client of a running node committed a transaction within {:.0} s", patience.as_secs_f64());
    Err(Fail::timeout("the power was not cut", why)
        .next(format!("start a load: {}", ctx.command("load bank"))))
}

/// Cuts the power of one node, or of all that run (`None`). Returns these nodes.
pub async fn power_off(ctx: &Context, slot: Option<Slot>) -> Res<(Vec<Slot>, Done)> {
    fault::check(ctx, &Fault::PowerOff(slot))?;
    let slots: Vec<Slot> = match slot {
        Some(slot) => vec![slot],
        None => talk::view(&ctx.place).await?.nodes.iter().filter(|n| n.state.up()).map(|n| n.slot).collect(),
    };
    if slots.is_empty() {
        return Err(
            Fail::state("no node has power to lose", "none of the three runs").next(ctx.command("up"))
        );
    }
    let done = talk::deed(&ctx.place, &Ask::PowerOff { slots: slots.clone() }, POWER_MAX).await?;
    Ok((slots, done))
}

/// Fails if this node may have the only copy of a file's content, because both other nodes lack contents.
async fn check_copies(ctx: &Context, slot: Slot) -> Res<()> {
    let accounts = account::all(&ctx.place, talk::ANSWER_MAX).await;
    let mut others = accounts.iter().filter(|account| account.slot != slot);
    if others.all(|account| findings::to_fetch(account) > Some(0)) {
        let why = format!("both other nodes lack contents of files, and {slot} may have the only copies");
        return Err(Fail::state(format!("{slot} is not emptied"), why)
            .next(format!("start it with its data: {}", ctx.command(&format!("start {slot}"))))
            .next(ctx.command("files heal")));
    }
    Ok(())
}

/// Fails if the other two nodes could not fill this one again.
async fn check_refill(ctx: &Context, slot: Slot) -> Res<()> {
    let is_needless = talk::view(&ctx.place).await?.nodes.get(slot.at()).is_none_or(|node| node.state.up());
    if is_needless || cluster::slots(&ctx.place).len() == 1 {
        return Ok(());
    }
    let others = Copies::without(ctx, &[slot]).await?;
    if others.lack_majority() {
        let why = format!("the others can't elect a leader without it\n{}", others.words(slot.others()));
        let fail = Fail::new(Code::Unsafe, format!("{slot}'s files are not put aside"), why);
        return Err(Copies::without(ctx, &[]).await?.advise(ctx, fail));
    }
    check_copies(ctx, slot).await
}

/// Starts a node. With `wait`, returns when it serves. With `refill`, its files are moved aside first.
pub async fn start(ctx: &Context, slot: Slot, wait: bool, refill: bool) -> Res<Done> {
    let began = Instant::now();
    if refill {
        let why = format!("to empty the real servers too: {}", ctx.command(&format!("wipe {slot}")));
        Services::at(&ctx.place)?.need_own("--refill", &why)?;
        check_refill(ctx, slot).await?;
    }
    real::check_files(ctx)?;
    let empty = refill || ctx.place.is_empty(slot);
    // The supervisor first finishes a stop that is under way.
    let patience = DEED_MAX + unit::drain_max(ctx);
    let done = match talk::deed(&ctx.place, &Ask::Start { slot, alone: false, refill }, patience).await {
        Ok(done) => done,
        Err(fail) => return Err(copies::mend_refusal(ctx, fail).await),
    };
    if empty {
        ctx.note(&format!(
            "{slot} has no data: it joins as a new incarnation and gets all data from the others"
        ));
    }
    if wait {
        let cluster = Cluster::load(&ctx.place)?;
        let step = ctx.step_since("node", format!("{slot} serves"), began);
        let deadline = Instant::now() + ctx.patience(START_MAX + ready::loading(&ctx.place));
        ready::node(ctx, cluster.block(), slot, deadline, |why| step.now(why)).await?;
        unit::ready(ctx, |unit| unit.owner == Some(slot), |late| step.now(late)).await?;
        step.done("");
        ready::note_full(ctx).await;
    }
    Ok(done)
}

/// Takes the disks of nodes that do not run, as if they were lost. Returns the places to which their files are moved.
/// Without `accepted`, refuses if the copies that would remain can't elect a leader.
pub async fn wipe(ctx: &Context, slots: &[Slot], accepted: bool) -> Res<Vec<String>> {
    let place = &ctx.place;
    Cluster::load(place)?;
    place.make()?;
    let _only = super::down::only_me(place)?;
    let view = talk::view(place).await.ok();
    if let Some(slot) =
        slots.iter().find(|slot| view.as_ref().is_some_and(|view| !view.node(**slot).is_down()))
    {
        return Err(Fail::state(format!("{slot} is not wiped"), "its process uses its files")
            .next(format!("end it first: {}", ctx.command(&format!("kill {slot}")))));
    }
    let left = Slot::ALL.into_iter().filter(|slot| !slots.contains(slot) && !place.is_empty(*slot)).count();
    let unsafe_because = |why: String| {
        let names: Vec<String> = slots.iter().map(Slot::to_string).collect();
        let accept = ctx.command(&format!("wipe {} --i-accept-data-loss", names.join(",")));
        (Fail::new(Code::Unsafe, "this can lose acknowledged writes", why), accept)
    };
    if !accepted && left < 2 {
        let (fail, accept) = unsafe_because(format!(
            "{left} of 3 copies would remain, and an acknowledged write is only sure to be on two"
        ));
        return Err(fail.next(accept));
    }
    real::check_idle(ctx, slots).await?;
    if let Some(why) = data::risk_of_losing(place, slots).filter(|_| !accepted) {
        let (fail, accept) = unsafe_because(why);
        return Err(fail.next(format!("let the others get them first: {}", ctx.command("up"))).next(accept));
    }
    if !accepted {
        let others = Copies::without(ctx, slots).await?;
        if others.lack_majority() {
            let told = others.words(Slot::ALL.into_iter().filter(|slot| !slots.contains(slot)));
            let (fail, accept) =
                unsafe_because(format!("the copies that would remain can't elect a leader\n{told}"));
            return Err(Copies::without(ctx, &[]).await?.advise(ctx, fail).next(accept));
        }
    }
    for slot in slots.iter().filter(|_| !accepted) {
        check_copies(ctx, *slot).await?;
    }
    let mut aside = Vec::new();
    for slot in slots {
        aside.extend(cluster::put_aside(place, *slot)?);
        aside.extend(data::put_aside(place, *slot)?);
        events::write(place, "wiped", &slot.to_string(), Vec::new())
            .map_err(|e| Fail::file("write", &place.events(), &e))?;
    }
    Ok(aside)
}
