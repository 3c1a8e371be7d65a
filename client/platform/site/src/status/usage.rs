//! What each node uses of the machine, and which of its SQL statements are slowest.

use super::ASK_MAX;
use crate::layout::Layout;
use crate::machine::{Machine, WebNode};
use plait_control::home::disk_bytes;
use plait_control::process::Process;
use plait_control::process::tree::Table;
use plait_control::supervise::Role;
use plait_control::supervise::talk::{NodeState, UnitView};
use plait_library::Admin;
use serde::{Deserialize, Serialize};

const STATEMENTS_MAX: usize = 8;

#[derive(Debug, Clone, Serialize)]
pub struct Usage {
    /// A node, a web node, or `edge` for the units that belong to none.
    pub name: String,
    /// Processor time of the present processes and of their children that have ended.
    pub cpu_s: f64,
    pub pss_bytes: u64,
    pub disk_bytes: u64,
}

/// Statements that differ only in their values. Only runs of a millisecond or more count.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Statement {
    pub statement: String,
    pub runs: u64,
    pub total_ms: f64,
    pub longest_ms: f64,
}

pub fn of(layout: &Layout, units: &[UnitView]) -> Vec<Usage> {
    let table = Table::read();
    let usage = |owner: Option<Machine>| {
        let machine =
            |unit: &UnitView| WebNode::of(&unit.name).map(Machine::Web).or(unit.owner.map(Machine::Node));
        let own =
            || units.iter().filter(move |unit| machine(unit) == owner && (unit.planned || owner.is_some()));
        let data = if let Some(Machine::Node(slot)) = owner { Some(layout.place.node(slot)) } else { None };
        let tree = |unit: &UnitView| match unit.pid.and_then(Process::now) {
            Some(leader) if unit.planned || unit.role.is_service() => {
                table.tree(&leader, &layout.place.dir())
            }
            process => Vec::from_iter(process),
        };
        let processes: Vec<Process> = own().flat_map(tree).collect();
        let dirs = own().map(|unit| layout.unit_dir(&unit.name)).chain(data);
        let times = processes.iter().flat_map(|process| [process.cpu(), process.cpu_of_children()]).flatten();
        Usage {
            name: owner.map_or_else(|| "edge".to_owned(), |machine| machine.to_string()),
            cpu_s: times.sum::<std::time::Duration>().as_secs_f64(),
            pss_bytes: processes.iter().filter_map(Process::pss_bytes).sum(),
            disk_bytes: dirs.map(|dir| disk_bytes(&dir)).sum(),
        }
    };
    layout.machines().map(Some).chain([None]).map(usage).collect()
}

/// The statements with the longest single run first.
pub async fn statements(layout: &Layout, units: &[UnitView]) -> Vec<Statement> {
    let mut asked = tokio::task::JoinSet::new();
    let nodes = units.iter().filter(|unit| unit.role == Role::Node && unit.state == NodeState::Running);
    for slot in nodes.filter_map(|unit| unit.owner) {
        let (socket, patience) = (layout.place.admin_socket(slot), layout.scaled(ASK_MAX));
        asked.spawn(async move { Admin::connect(&socket, patience).await?.slow_statements().await });
    }
    let lists = asked.join_all().await.into_iter().flatten();
    let mut all: Vec<Statement> = Vec::new();
    for one in lists.filter_map(|list| serde_json::from_value::<Vec<Statement>>(list).ok()).flatten() {
        match all.iter_mut().find(|known| known.statement == one.statement) {
            Some(known) => {
                (known.runs, known.total_ms) = (known.runs + one.runs, known.total_ms + one.total_ms);
                known.longest_ms = known.longest_ms.max(one.longest_ms);
            }
            None => all.push(one),
        }
    }
    all.sort_by(|a, b| b.longest_ms.total_cmp(&a.longest_ms));
    all.truncate(STATEMENTS_MAX);
    all
}
