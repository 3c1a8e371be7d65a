//! The steps of a [`Change`](super::Change), which executors carry out.

use crate::fault::{Fault, Target, Units};
use crate::slot::{Slot, listed};
use crate::text::quoted;

/// One thing that is done to a cluster. It names its nodes without roles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Fault(Fault),
    /// Cuts the power of one node, or of all, between a commit and its answer.
    PowerOffBeforeAnswer(Option<Slot>),
    Start(Slot),
    /// Starts a node without its files, so that the two others send it all data.
    Refill(Slot),
    Resume(Slot),
    StartUnits(Units),
    ResumeUnits(Units),
    /// Ends one fault of links, clocks or disks, or all of them.
    Heal(Option<String>),
    /// Ends the faults that touch a node, and lets it run.
    HealNode(Slot),
    /// Ends all faults, and lets all nodes and units run.
    HealAll,
    /// Moves the cache's primary to this node, or to any other. On Plait's own cache, that moves the leader.
    Failover(Option<Slot>),
    Wipe {
        nodes: Vec<Slot>,
        accepts_loss: bool,
    },
    Bootstrap {
        node: Option<Slot>,
        accepts_loss: bool,
    },
}

impl Action {
    /// True for a step that takes a node or a unit down cleanly.
    pub fn is_stop(&self) -> bool {
        matches!(self, Action::Fault(Fault::Stop(_)))
    }

    /// The units that it starts, ends or pauses.
    pub fn units(&self) -> Option<Units> {
        match self {
            Action::StartUnits(units) | Action::ResumeUnits(units) => Some(units.clone()),
            Action::Fault(fault) if let Some(Target::Units(units)) = fault.target() => Some(units),
            _ => None,
        }
    }

    /// The command that does just this, without the word `plait`.
    pub fn command(&self) -> String {
        let option =
            |name: &str, node: &Option<Slot>| node.map_or(String::new(), |node| format!(" {name} {node}"));
        let acceptance = |accepts_loss: &bool| if *accepts_loss { " --i-accept-data-loss" } else { "" };
        match self {
            Action::Fault(fault) => fault.command(),
            Action::PowerOffBeforeAnswer(node) => Fault::PowerOff(*node).command() + " --before-answer",
            Action::Start(node) => format!("start {node}"),
            Action::Refill(node) => format!("start {node} --refill"),
            Action::Resume(node) => format!("resume {node}"),
            Action::StartUnits(units) => format!("start {}", quoted(&units.name)),
            Action::ResumeUnits(units) => format!("resume {}", quoted(&units.name)),
            Action::Heal(None) => "heal".to_owned(),
            Action::Heal(Some(id)) => format!("heal {}", quoted(id)),
            Action::HealNode(node) => format!("heal {node}"),
            Action::HealAll => "heal --all".to_owned(),
            Action::Failover(to) => format!("failover cache{}", option("--to", to)),
            Action::Wipe { nodes, accepts_loss } => {
                format!("wipe {}{}", listed(nodes.iter().copied()), acceptance(accepts_loss))
            }
            Action::Bootstrap { node, accepts_loss } => {
                format!("bootstrap{}{}", option("--node", node), acceptance(accepts_loss))
            }
        }
    }

    /// The words of [`Action::command`].
    pub fn words(&self) -> Vec<String> {
        super::split(&self.command()).expect("its quotes are closed")
    }
}
