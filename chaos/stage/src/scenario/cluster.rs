//! Makes a scenario's faults in the simulated world, and waits for the cluster's reaction.

use crate::command;
use crate::stage::{Hand, Stage};
use crate::{MS, SECOND, nodes};
use plait_base::{Room, Slot};
use plait_scenario::Action;
use plait_words::fail::Res;
use plait_world::plan::FaultKind;

const LOOK_EVERY_NS: u64 = 5 * MS;
const FAILOVER_TRIES: u32 = 5;
/// Some faults, such as a link that is cut in one direction, let the cluster never come to rest.
pub const REACTION_NS_MAX: u64 = 5 * SECOND;

pub async fn act(hand: &Hand, action: &Action) -> Res<()> {
    match action {
        Action::Start(node) if nodes::process(&hand.look(), command::slot(*node)) == "running" => Ok(()),
        Action::Start(node) if nodes::process(&hand.look(), command::slot(*node)) == "crashed" => {
            // The world itself starts a node that has stopped because of its disk.
            hand.until_true(REACTION_NS_MAX, |stage| is_awake(stage, command::slot(*node))).await;
            Ok(())
        }
        Action::HealNode(node) => {
            crate::faults::heal_node(&mut hand.stage(), command::slot(*node))?;
            Box::pin(act(hand, &Action::Start(*node))).await
        }
        Action::Failover(Some(node)) => fail_over(hand, command::slot(*node)).await,
        _ => Box::pin(command::execute(hand, action)).await.map(drop),
    }
}

/// A node that has just started may not be elected at once, so the leader is asked several times, as `plait failover` does.
async fn fail_over(hand: &Hand, to: Slot) -> Res<()> {
    for _ in 1..FAILOVER_TRIES {
        if nodes::lead(hand, to).await.is_ok() {
            return Ok(());
        }
    }
    nodes::lead(hand, to).await.map(drop)
}

fn is_awake(stage: &Stage, slot: Slot) -> bool {
    stage.world.node(slot).is_some() && !stage.world.is_paused(slot)
}

fn are_linked(stage: &Stage, a: Slot, b: Slot) -> bool {
    is_awake(stage, a) && is_awake(stage, b) && !stage.world.is_cut(a, b) && !stage.world.is_cut(b, a)
}

/// True if a majority serves, provided that there is one, and each other node knows that it is cut off.
pub fn has_reacted(stage: &Stage) -> bool {
    let world = &stage.world;
    if let [server] = *world.plan().slots() {
        let is_primary = world.node(server).is_some_and(|node| node.is_cache_primary(world.node_now(server)));
        return !is_awake(stage, server) || is_primary && stage.serves(server);
    }

    let has_peer = |slot: Slot| slot.others().any(|other| are_linked(stage, slot, other));
    let is_primary =
        |slot: Slot| world.node(slot).is_some_and(|node| node.is_cache_primary(world.node_now(slot)));

    let leader = stage.leader().filter(|leader| has_peer(*leader) && is_primary(*leader));
    if leader.is_none() && Slot::ALL.into_iter().any(has_peer) {
        return false;
    }

    Slot::ALL.into_iter().all(|slot| {
        let Some(node) = world.node(slot).filter(|_| is_awake(stage, slot)) else { return true };
        if leader.is_some_and(|leader| leader == slot || are_linked(stage, leader, slot)) {
            node.leader() == leader && stage.serves(slot)
        } else {
            node.is_cut_off(world.node_now(slot))
        }
    })
}

/// True once a new cluster has agreed on the versions of this build. Until then it follows older rules.
pub fn has_newest_rules(stage: &Stage) -> bool {
    let has_agreed =
        |slot| stage.status(slot).is_some_and(|it| !it.is_agreeing && it.versions[0] == it.versions[1]);
    stage.world.plan().slots().iter().copied().all(has_agreed)
}

/// True if the nodes that serve have applied the same entries.
pub fn is_level(stage: &Stage) -> bool {
    let serving = Slot::ALL.into_iter().filter(|slot| stage.serves(*slot));
    let applied: Vec<u64> =
        serving.filter_map(|slot| stage.status(slot)).map(|it| it.applied_index).collect();
    applied.iter().all(|index| *index == applied[0])
}

/// True if all nodes have applied the same SQL, or a fault may keep one from that.
pub fn has_no_lag(stage: &Stage) -> bool {
    let applied = Slot::ALL.map(|slot| stage.world.node(slot).map(|node| node.applied_in(Room::Store)));
    stage.world.standing().next().is_some() || applied.iter().all(|index| *index == applied[0])
}

/// Waits until a node has applied all SQL that any node has applied by now, or can't do that any more.
pub async fn catch_up(hand: &Hand, slot: Slot) {
    let applied = |stage: &Stage, slot| stage.world.node(slot).map(|node| node.applied_in(Room::Store));
    let newest = Slot::ALL.into_iter().filter_map(|slot| applied(&hand.look(), slot)).max();

    let is_lost =
        |stage: &Stage| stage.world.node(slot).is_none_or(|node| node.is_cut_off(stage.world.node_now(slot)));
    hand.until_true(u64::MAX, |stage| applied(stage, slot) >= newest || is_lost(stage)).await;
}

/// The leader, if a fault delays its messages to this node.
pub fn distant_leader(stage: &Stage, slot: Slot) -> Option<Slot> {
    let leader = stage.leader()?;
    let is_delay = |kind: &FaultKind| matches!(kind, FaultKind::Slow { from, to, .. } if (*from, *to) == (leader.get(), slot.get()));
    stage.world.standing().any(|(_, kind)| is_delay(kind)).then_some(leader)
}

/// Waits for a condition that is too costly to try after each message.
pub async fn wait_until(hand: &Hand, holds: fn(&Stage) -> bool) {
    let end_ns = hand.now() + REACTION_NS_MAX;
    while !holds(&hand.look()) && hand.now() < end_ns {
        hand.sleep(LOOK_EVERY_NS).await;
    }
}

/// The highest index in any node's log.
pub fn last_index(stage: &Stage) -> u64 {
    let nodes = Slot::ALL.into_iter().filter_map(|slot| stage.world.node(slot));
    nodes.map(|node| node.positions().logged).max().unwrap_or_default()
}
