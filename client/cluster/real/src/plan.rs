//! The units of the real services, for the supervisor.

use crate::{Service, network, tools};
use plait_proto::doors;
use plait_supervisor::cluster::Cluster;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Place};
use plait_supervisor::ports::{Block, local};
use plait_supervisor::programs::sibling;
use plait_supervisor::slot::Slot;
use plait_supervisor::supervise::Role;
use plait_supervisor::supervise::plan::{self, Check, Program};
use std::net::SocketAddr;
use std::time::Duration;

/// The name of the unit that holds the servers' network namespace.
pub const NETWORK: &str = "servers/network";
/// The units of one node, each with its service and the last part of its name.
pub const UNITS: [(Role, Service, &str); 5] = [
    (Role::Galera, Service::Sql, "galera"),
    (Role::Redis, Service::Cache, "redis"),
    (Role::Sentinel, Service::Cache, "sentinel"),
    (Role::RedisDoor, Service::Cache, "redis-door"),
    (Role::Gluster, Service::Files, "gluster"),
];
const START_MAX: Duration = Duration::from_secs(60);

/// The service to which a unit of this role belongs.
pub fn service_of(role: Role) -> Option<Service> {
    UNITS.into_iter().find(|(own, ..)| *own == role).map(|(_, service, _)| service)
}

/// The names of the units that run a real server, as in `n1/galera`.
pub fn servers(place: &Place) -> Vec<String> {
    let real = Cluster::load(place).map(|cluster| cluster.real()).unwrap_or_default();
    let own =
        UNITS.into_iter().filter(|(role, service, _)| real.contains(service) && *role != Role::RedisDoor);
    Slot::ALL.iter().flat_map(|slot| own.clone().map(move |(.., word)| format!("{slot}/{word}"))).collect()
}

/// The addresses at which a unit listens on the machine's own network. Those for clients come first, and that for health
/// checks last.
pub(crate) fn listens(block: Block, role: Role, slot: Slot) -> Vec<SocketAddr> {
    // Sentinels name the servers by their addresses in the namespace, so those must work outside too.
    let both = |door| vec![local(block.port(door, slot)), network::address(slot, block.port(door, slot))];
    match role {
        Role::Galera => vec![local(block.sql(slot)), local(block.health(Service::Sql, slot))],
        Role::Redis => both(&doors::REPLICA),
        Role::Sentinel => both(&doors::SENTINEL),
        Role::RedisDoor => {
            vec![local(block.port(&doors::CACHE, slot)), local(block.health(Service::Cache, slot))]
        }
        Role::Gluster => vec![local(block.health(Service::Files, slot))],
        _ => Vec::new(),
    }
}

/// Writes the plan that a new supervisor reads. A cluster without real services has none.
pub fn write(place: &Place, cluster: &Cluster) -> Res<()> {
    let real = cluster.real();
    if real.is_empty() {
        return home::remove(&place.services_plan());
    }
    home::make_dir(&place.real())?;
    let (plait, home) = (sibling("plait")?, place.home.display().to_string());
    let path =
        std::env::join_paths(tools::directories()).map_err(|e| Fail::bug("PATH can't be passed on", e))?;
    let unit = |name: String, role, owner: Option<Slot>| Program {
        arguments: ["keep", &name, "--name", &place.name, "--data-dir", &home].map(str::to_owned).into(),
        name,
        role,
        owner,
        program: plait.clone(),
        environment: [("PATH".to_owned(), path.to_string_lossy().into_owned())].into(),
        directory: place.real(),
        listens: owner.map(|slot| listens(cluster.block(), role, slot)).unwrap_or_default(),
        check: Check::Runs,
        start_max: START_MAX,
        drain: None,
        spared: None,
        digest: String::new(),
    };
    let mut network = unit(NETWORK.to_owned(), Role::ServerNetwork, None);
    let before = network::UNSHARE.map(str::to_owned).into_iter().chain([plait.display().to_string()]);
    network.arguments.splice(0..0, before);
    network.program = tools::find("unshare")?;
    network.spared = Some("it stands for the network between the real servers; use `plait cut`".to_owned());
    let mut programs = vec![network];
    for slot in Slot::ALL {
        let own = UNITS.into_iter().filter(|(_, service, _)| real.contains(service));
        programs.extend(own.map(|(role, _, word)| unit(format!("{slot}/{word}"), role, Some(slot))));
    }
    plan::write_services(place, &programs)
}
