//! Names and states of the site's units, such as `n2/php` and `lb1`.

use crate::fault::Units;
use serde::Serialize;

/// Largest number of web nodes. With it every machine has a name of two characters, which the shop's tables rely on.
pub const WEB_MAX: u8 = 9;

/// The units of the buyers' modelled site that can fail apart from their node. They have the names of the real site's units.
pub const MODELLED: [&str; 10] =
    ["cdn1", "cdn2", "lb1", "lb2", "n1/gateway", "n1/php", "n2/gateway", "n2/php", "n3/gateway", "n3/php"];

/// The later variants are worse for a request.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum UnitState {
    #[default]
    Running,
    Paused,
    /// It takes no new request, and finishes those that it has.
    Stopped,
    Killed,
}

impl UnitState {
    pub fn word(self) -> &'static str {
        match self {
            UnitState::Running => "running",
            UnitState::Paused => "paused",
            UnitState::Stopped => "stopped",
            UnitState::Killed => "killed",
        }
    }
}

fn is_web_node(name: &str) -> bool {
    (1..=WEB_MAX).any(|number| name == format!("w{number}"))
}

/// True if a unit of a site could have this name, or a web node.
pub fn is_unit_name(name: &str) -> bool {
    let level = name.trim_end_matches(|c: char| c.is_ascii_digit());
    name.contains('/')
        || is_web_node(name)
        || ["cdn", "lb", "dns", "network", "epmd", "prometheus", "jaeger", "traces"].contains(&level)
}

/// The units of a node or a web node that answer a request, in the order in which it passes them.
pub fn of_machine(machine: &str) -> [String; 3] {
    ["gateway", "nginx", "php"].map(|level| format!("{machine}/{level}"))
}

/// The unit with this name, or the units of a web node such as `w2`.
pub fn units(name: &str) -> Units {
    let members = if is_web_node(name) { of_machine(name).into() } else { vec![name.to_owned()] };
    Units { name: name.to_owned(), members }
}
