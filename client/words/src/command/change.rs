//! The commands that break a cluster or mend it.

use super::named::first_role;
use super::{Action, Named, Targets};
use crate::fail::{Fail, Res};
use crate::fault::{Fault, Links, Target};
use crate::faults::{self, Nodes};
use crate::slot::{FindLeader, Slot, without_roles};
use std::time::Duration;

/// The services that have a primary. SQL and the files take writes on every node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Primaried {
    Cache,
}

#[derive(Debug, Clone, PartialEq, Eq, clap::Subcommand)]
pub enum Change {
    /// End nodes or units at once (SIGKILL): n2, leader, n1 n2, n2/php
    Kill {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        #[arg(required = true, value_name = "NODE")]
        targets: Vec<Named<Targets>>,
    },
    /// Start a node or a unit
    Start {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        #[arg(required = true, value_name = "NODE")]
        targets: Vec<Named<Targets>>,
        /// Don't wait until it serves
        #[arg(long)]
        no_wait: bool,
        /// Move its files aside first; the two other nodes send it all data
        #[arg(long)]
        refill: bool,
    },
    /// Stop and start nodes or units, one after the other
    Restart {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        #[arg(required = true, value_name = "NODE")]
        targets: Vec<Named<Targets>>,
        /// Don't wait until it serves
        #[arg(long)]
        no_wait: bool,
        /// Move its files aside first; the two other nodes send it all data
        #[arg(long)]
        refill: bool,
    },
    /// Shut a node or a unit down cleanly (SIGTERM)
    Stop {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        #[arg(required = true, value_name = "NODE")]
        targets: Vec<Named<Targets>>,
    },
    /// Halt a node or a unit without ending it (SIGSTOP)
    #[command(alias = "freeze")]
    Pause {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        #[arg(required = true, value_name = "NODE")]
        targets: Vec<Named<Targets>>,
    },
    /// Continue a paused node or unit (SIGCONT)
    #[command(alias = "wake")]
    Resume {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        #[arg(required = true, value_name = "NODE")]
        targets: Vec<Named<Targets>>,
    },
    /// Cut the power of nodes; writes that were not synced are lost
    #[command(aliases = ["unplug", "crash", "power"])]
    PowerOff {
        /// One node or several, or `all` (also written `site`) for all at one instant
        #[arg(required = true, value_name = "TARGET")]
        targets: Vec<Named<Supply>>,
        /// Wait for the next SQL commit, and cut the power before its client has the answer
        #[arg(long)]
        before_answer: bool,
    },
    /// Partition the network: n1 isolates a node, 'n1>n3' cuts one way
    #[command(aliases = ["partition", "isolate"])]
    Cut {
        /// n1 for all its links, n1-n2 for both ways, 'n1>n2' for one way, 'n1|n2,n3' for groups
        links: Named<Links>,
        #[arg(hide = true)]
        second: Option<Named<Nodes>>,
    },
    /// Delay everything on a link: n1-n2 --delay 80ms --jitter 20ms
    Slow {
        /// n1 for all its links, n1-n2 for both ways, 'n1>n2' for one way, 'n1|n2,n3' for groups
        links: Named<Links>,
        /// The same as --delay
        #[arg(value_name = "DELAY", value_parser = faults::span, conflicts_with = "delay")]
        bare: Option<Duration>,
        /// Delay of each frame, as in 80ms
        #[arg(long, value_parser = faults::span, default_value = "30ms")]
        delay: Duration,
        /// Largest random addition to the delay
        #[arg(long, value_parser = faults::span, default_value = "0ms")]
        jitter: Duration,
    },
    /// Lose a share of the frames on a link: 'n1>n3' --loss 5%
    #[command(aliases = ["lossy", "loss"])]
    Drop {
        /// n1 for all its links, n1-n2 for both ways, 'n1>n2' for one way, 'n1|n2,n3' for groups
        links: Named<Links>,
        /// The same as --loss
        #[arg(value_name = "LOSS", value_parser = faults::per_mille, conflicts_with = "loss")]
        bare: Option<u32>,
        /// Share of the frames that is lost, as in 5%
        #[arg(long, value_parser = faults::per_mille, default_value = "20%")]
        loss: u32,
    },
    /// Limit the rate of a link: n1-n2 --rate 1mbit
    Throttle {
        /// n1 for all its links, n1-n2 for both ways, 'n1>n2' for one way, 'n1|n2,n3' for groups
        links: Named<Links>,
        /// The same as --rate
        #[arg(value_name = "RATE", value_parser = faults::rate, conflicts_with = "rate")]
        bare: Option<u64>,
        /// Highest rate, as in 1mbit
        #[arg(long, value_parser = faults::rate, default_value = "1mbit")]
        rate: u64,
    },
    /// Shift a node's wall clock: n2 +1h (leases use another clock)
    Clock {
        /// One node or several: n2, leader, or n2,n3
        nodes: Named<Nodes>,
        /// The shift, as in +1h or -30s
        #[arg(value_parser = faults::signed_span, allow_hyphen_values = true, default_value = "+1h")]
        by: i64,
    },
    /// Let a node's disk refuse all writes; the real disk is not filled
    #[command(alias = "full")]
    FullDisk {
        /// One node or several: n2, leader, or n2,n3
        nodes: Named<Nodes>,
    },
    /// Delay each sync of a node's disk: n2 --delay 300ms
    #[command(alias = "slow_disk")]
    SlowDisk {
        /// One node or several: n2, leader, or n2,n3
        nodes: Named<Nodes>,
        /// The same as --delay
        #[arg(value_name = "DELAY", value_parser = faults::span, conflicts_with = "delay")]
        bare: Option<Duration>,
        /// Time that is added to each sync
        #[arg(long, value_parser = faults::span, default_value = "300ms")]
        delay: Duration,
    },
    /// Undo faults; with --all, also kills and pauses
    Heal {
        /// A fault as `status` lists it, as in f1, or a node, which is also started [default: each listed fault]
        id: Option<String>,
        /// Also start and resume all nodes and units, and wait until they serve
        #[arg(long, conflicts_with = "id")]
        all: bool,
    },
    /// The same as `heal --all`
    #[command(hide = true)]
    Mend,
    /// Make another node the primary of the cache; the real Redis may lose writes
    Failover {
        service: Primaried,
        /// The node that is to become the primary, and the leader [default: the one with the longest log]
        #[arg(long, value_name = "NODE")]
        to: Option<Named<Slot>>,
    },
    /// The same as `failover cache --to NODE`
    #[command(hide = true)]
    Lead { node: Named<Slot> },
    /// Simulate lost disks on nodes that don't run; their files are moved aside
    Wipe {
        /// One node or several: n2, or n2,n3
        #[arg(required = true)]
        nodes: Vec<Named<Nodes>>,
        /// Confirm that this may lose acknowledged writes
        #[arg(long)]
        i_accept_data_loss: bool,
    },
    /// Recover from one node when the data of the two others is lost for good
    Bootstrap {
        /// The node whose data is kept
        #[arg(long)]
        node: Option<Named<Slot>>,
        /// Confirm that writes which only the lost nodes had are gone
        #[arg(long)]
        i_accept_data_loss: bool,
    },
}

/// What loses its power: some nodes one after the other, or all at one instant (`None`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Supply(Option<Vec<Slot>>);

impl std::str::FromStr for Supply {
    type Err = Fail;

    fn from_str(text: &str) -> Res<Supply> {
        if ["all", "site"].contains(&text) {
            return Ok(Supply(None));
        }
        let nodes =
            text.parse::<Nodes>().map_err(|fail| fail.next("cut the power of all nodes: power-off all"))?;
        Ok(Supply(Some(nodes.0)))
    }
}

fn each_once<T: PartialEq>(all: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut kept = Vec::new();
    for one in all {
        if !kept.contains(&one) {
            kept.push(one);
        }
    }
    kept
}

fn resolve_targets(targets: &[Named<Targets>], leader: FindLeader) -> Res<Vec<Target>> {
    let lists: Vec<Targets> = targets.iter().map(|named| named.resolve(leader)).collect::<Res<_>>()?;
    Ok(each_once(lists.into_iter().flat_map(|list| list.0)))
}

fn start(target: Target, refill: bool) -> Res<Action> {
    match (target, refill) {
        (Target::Node(node), false) => Ok(Action::Start(node)),
        (Target::Node(node), true) => Ok(Action::Refill(node)),
        (Target::Units(units), false) => Ok(Action::StartUnits(units)),
        (Target::Units(units), true) => {
            Err(Fail::usage(format!("{} can't be refilled", units.name), "only a node has data")
                .next("leave out --refill"))
        }
    }
}

fn resume(target: Target) -> Action {
    match target {
        Target::Node(node) => Action::Resume(node),
        Target::Units(units) => Action::ResumeUnits(units),
    }
}

fn power_off(targets: &[Named<Supply>], before_answer: bool, leader: FindLeader) -> Res<Vec<Action>> {
    let mut nodes = Vec::new();
    for target in targets {
        match target.resolve(leader)?.0 {
            Some(some) => nodes.extend(some.into_iter().map(Some)),
            None if targets.len() == 1 => nodes.push(None),
            None => {
                let what = format!("`{}` must stand alone", target.text());
                return Err(
                    Fail::usage(what, "it cuts the power of all nodes at one instant").next("power-off all")
                );
            }
        }
    }

    let action = |node| match before_answer {
        true => Action::PowerOffBeforeAnswer(node),
        false => Action::Fault(Fault::PowerOff(node)),
    };
    Ok(each_once(nodes).into_iter().map(action).collect())
}

fn heal(id: &str, leader: FindLeader) -> Res<Vec<Action>> {
    let id = without_roles(id, leader)?;
    Ok(match id.parse::<Nodes>() {
        _ if id == "all" => vec![Action::HealAll],
        // A bare number is no node here, because it may be meant for a fault.
        Ok(nodes) if id.starts_with('n') => nodes.0.into_iter().map(Action::HealNode).collect(),
        _ => vec![Action::Heal(Some(id))],
    })
}

fn two_words(one: &str, other: &str) -> Fail {
    Fail::usage(format!("`cut {one} {other}` can mean two things"), "it takes one word for the links")
        .next(format!("cut the links between them: plait cut '{one}|{other}'"))
        .next(format!("cut a node off from all others: plait cut {one}"))
}

impl Change {
    /// Its steps, in order. There is at least one.
    pub fn actions(&self, leader: FindLeader) -> Res<Vec<Action>> {
        let one = |fault: Fault| Ok(vec![Action::Fault(fault)]);
        let each = |targets: &[Named<Targets>], fault: fn(Target) -> Fault| {
            Ok(resolve_targets(targets, leader)?.into_iter().map(fault).map(Action::Fault).collect())
        };
        let node = |named: &Option<Named<Slot>>| named.as_ref().map(|it| it.resolve(leader)).transpose();

        match self {
            Change::Kill { targets } => each(targets, Fault::Kill),
            Change::Stop { targets } => each(targets, Fault::Stop),
            Change::Pause { targets } => each(targets, Fault::Pause),
            Change::Resume { targets } => {
                Ok(resolve_targets(targets, leader)?.into_iter().map(resume).collect())
            }
            Change::Start { targets, refill, .. } => {
                resolve_targets(targets, leader)?.into_iter().map(|target| start(target, *refill)).collect()
            }
            Change::Restart { targets, refill, .. } => {
                let both =
                    |target: Target| [Ok(Action::Fault(Fault::Stop(target.clone()))), start(target, *refill)];
                resolve_targets(targets, leader)?.into_iter().flat_map(both).collect()
            }
            Change::PowerOff { targets, before_answer } => power_off(targets, *before_answer, leader),

            Change::Cut { links, second: Some(second) } => Err(two_words(links.text(), second.text())),
            Change::Cut { links, second: None } => one(Fault::Cut(links.resolve(leader)?)),
            Change::Slow { links, bare, delay, jitter } => one(Fault::Slow {
                links: links.resolve(leader)?,
                delay: bare.unwrap_or(*delay),
                jitter: *jitter,
            }),
            Change::Drop { links, bare, loss } => {
                one(Fault::Drop { links: links.resolve(leader)?, per_mille: bare.unwrap_or(*loss) })
            }
            Change::Throttle { links, bare, rate } => {
                one(Fault::Throttle { links: links.resolve(leader)?, bytes_per_s: bare.unwrap_or(*rate) })
            }
            Change::Clock { nodes, by } => one(Fault::Clock { nodes: nodes.resolve(leader)?.0, by_ms: *by }),
            Change::FullDisk { nodes } => one(Fault::FullDisk(nodes.resolve(leader)?.0)),
            Change::SlowDisk { nodes, bare, delay } => {
                one(Fault::SlowDisk { nodes: nodes.resolve(leader)?.0, delay: bare.unwrap_or(*delay) })
            }

            Change::Heal { all: true, .. } | Change::Mend => Ok(vec![Action::HealAll]),
            Change::Heal { id: Some(id), .. } => heal(id, leader),
            Change::Heal { id: None, .. } => Ok(vec![Action::Heal(None)]),
            Change::Failover { to, .. } => Ok(vec![Action::Failover(node(to)?)]),
            Change::Lead { node } => Ok(vec![Action::Failover(Some(node.resolve(leader)?))]),
            Change::Wipe { nodes, i_accept_data_loss } => {
                let lists: Vec<Nodes> =
                    nodes.iter().map(|named| named.resolve(leader)).collect::<Res<_>>()?;
                let nodes = each_once(lists.into_iter().flat_map(|list| list.0));
                Ok(vec![Action::Wipe { nodes, accepts_loss: *i_accept_data_loss }])
            }
            Change::Bootstrap { node: source, i_accept_data_loss } => {
                Ok(vec![Action::Bootstrap { node: node(source)?, accepts_loss: *i_accept_data_loss }])
            }
        }
    }

    /// Its steps with some leader that makes sense of it, to check it before a cluster runs.
    pub fn sample_actions(&self) -> Res<Vec<Action>> {
        let [first, second, third] = Slot::ALL.map(|leader| self.actions(&|_| Ok(leader)));
        first.or(second).or(third)
    }

    /// The first role that it names. With one, its steps depend on which node leads.
    pub fn role(&self) -> Option<String> {
        first_role(|leader| self.actions(leader))
    }

    pub fn is_restart(&self) -> bool {
        matches!(self, Change::Restart { .. })
    }
}
