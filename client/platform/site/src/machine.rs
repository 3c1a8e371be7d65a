//! The machines that run the application: the three nodes, and the web nodes.
//!
//! A web node has a gateway, NGINX and PHP, and no data. It borrows the mount, the copy of the code and the ports of one
//! node. That node owns its units, so they fail and start with it.

use crate::layout::Host;
use plait_control::slot::Slot;
use serde::{Serialize, Serializer};
use std::fmt;

pub use plait_words::unit::WEB_MAX;

/// One of the web nodes `w1` to `w9`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct WebNode(u8);

impl WebNode {
    /// The web nodes of a site that has `count` of them.
    pub fn first(count: u8) -> impl Iterator<Item = WebNode> + Clone {
        (1..=count.min(WEB_MAX)).map(WebNode)
    }

    /// The web node with this name, or the one to which a unit such as `w2/php` belongs.
    pub fn of(name: &str) -> Option<WebNode> {
        let machine = name.split('/').next()?;
        WebNode::first(WEB_MAX).find(|web| web.to_string() == machine)
    }

    /// The web node with exactly this name.
    pub fn named(name: &str) -> Option<WebNode> {
        WebNode::of(name).filter(|_| !name.contains('/'))
    }

    pub fn get(self) -> u8 {
        self.0
    }

    /// The node from which it borrows. The nodes take turns.
    pub fn node(self) -> Slot {
        Slot::ALL[usize::from(self.0 - 1) % Slot::ALL.len()]
    }

    /// The names of its units, in the order in which a request passes them.
    pub fn units(self) -> [String; 3] {
        Machine::Web(self).units()
    }
}

impl fmt::Display for WebNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "w{}", self.0)
    }
}

impl Serialize for WebNode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Machine {
    Node(Slot),
    Web(WebNode),
}

impl Machine {
    /// The names of the units that answer a request, in the order in which it passes them.
    pub fn units(self) -> [String; 3] {
        plait_words::unit::of_machine(&self.to_string())
    }

    /// The three nodes, and then this many web nodes.
    pub fn all(web: u8) -> impl Iterator<Item = Machine> {
        Slot::ALL.into_iter().map(Machine::Node).chain(WebNode::first(web).map(Machine::Web))
    }

    /// The node whose mount and ports it uses.
    pub fn node(self) -> Slot {
        match self {
            Machine::Node(slot) => slot,
            Machine::Web(web) => web.node(),
        }
    }

    /// The host of its NGINX.
    pub fn host(self) -> Host {
        match self {
            Machine::Node(slot) => Host::Node(slot),
            Machine::Web(web) => Host::Web(web),
        }
    }

    pub fn gateway(self) -> Host {
        match self {
            Machine::Node(slot) => Host::Gateway(slot),
            Machine::Web(web) => Host::WebGateway(web),
        }
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Machine::Node(slot) => slot.fmt(f),
            Machine::Web(web) => web.fmt(f),
        }
    }
}
