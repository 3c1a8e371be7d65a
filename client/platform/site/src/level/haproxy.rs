//! HAProxy in its three roles: the gateway of each node, the two balancers, and the network between the levels.

use super::private::{socket, to_socket};
use super::{Planner, Role, Unit};
use crate::description::{Kind, Service};
use crate::layout::{Host, port};
use crate::machine::{Machine, WEB_MAX, WebNode};
use crate::relay::{Address, Route};
use plait_control::fail::Res;
use plait_control::slot::Slot;
use plait_control::supervise::plan::{Check, Drain};
use serde_json::json;
use std::time::Duration;

/// Two intervals of the health checks.
const NOTICE: Duration = Duration::from_millis(500);

/// The answer of a gateway that could not pass a request on. A balancer may send such a request to another node.
const NOT_DELIVERED: &str = "HTTP/1.1 425 Too Early\r\nContent-Length: 0\r\nCache-Control: no-store\r\n\r\n";

fn haproxy(planner: &Planner<'_>, role: Role, name: &str, owner: Option<Slot>, text: String) -> Unit {
    planner
        .unit(role, name, owner, &planner.tools["haproxy"], &["-db", "-f", "haproxy.cfg"])
        .file("haproxy.cfg", text)
}

fn draining(planner: &Planner<'_>, mut unit: Unit) -> Unit {
    let idle = Check::Http(unit.program.listens[0], "/.plait/idle".to_owned());
    unit.program.drain = Some(Drain { notice: planner.layout.scaled(NOTICE), idle });
    unit
}

pub fn gateway(planner: &Planner<'_>, machine: Machine) -> Res<Unit> {
    let layout = planner.layout;
    let at = |port| layout.at(machine.gateway(), port);
    let readers: Vec<_> = layout.readers().map(|slot| planner.facts_of(Machine::Node(slot))).collect();

    // The servers behind these ports trust the owner's uid, and would take each client of HAProxy for the owner.
    let mut private = Vec::new();
    if !readers.is_empty() {
        private.push(to_socket(at(port::READERS)));
    }
    if layout.site.has(Service::Search) {
        private.push(to_socket(at(port::SEARCH)));
    }
    if let Machine::Node(slot) = machine
        && let Some(usual) = layout.usual_sql(slot)
    {
        let writer = plait_control::ports::local(layout.writer(slot));
        private.push(Route { from: Address::Tcp(usual), to: Address::Tcp(writer) });
    }

    let facts = json!({
        "me": planner.facts_of(machine), "sql": layout.writer(machine.node()), "readers": readers,
        "socket": { "readers": socket(at(port::READERS)), "search": socket(at(port::SEARCH)) },
    });
    let text = planner.fill(include_str!("../../templates/gateway.cfg"), facts.clone());
    let first = planner.fill(include_str!("../../templates/gateway.state"), facts);
    let mut addresses = vec![at(port::HTTP), at(port::PROXY)];
    addresses.extend(layout.site.has(Service::Queue).then(|| at(port::QUEUE)));

    let unit = haproxy(planner, Role::Gateway, &format!("{machine}/gateway"), Some(machine.node()), text);
    draining(planner, unit.listening(addresses))
        .file("first.state", first)
        .file("not-delivered.http", NOT_DELIVERED.to_owned())
        .relayed(&private)
}

pub fn balancer(planner: &Planner<'_>, copy: u8) -> Unit {
    let host = Host::Balancer(copy);
    let possible: Vec<_> = WebNode::first(WEB_MAX).map(|web| planner.facts_of(Machine::Web(web))).collect();
    let text = |web: u8| {
        let facts =
            json!({ "name": format!("lb{copy}"), "ip": host.ip(), "web_nodes": possible, "web": web });
        planner.fill(include_str!("../../templates/balancer.cfg"), facts)
    };
    let unit = haproxy(planner, Role::Balancer, &format!("lb{copy}"), None, text(0));
    let unit = unit.live_file("haproxy.cfg", text(planner.layout.site.web));
    draining(planner, unit.listening(vec![planner.layout.at(host, port::HTTP)]))
}

pub fn network(planner: &Planner<'_>) -> Res<Unit> {
    // The levels have the same port on other loopback addresses, so the front can't take all addresses at once.
    let published =
        if plait_control::exposure::is_in_image() { plait_system::machine::addresses() } else { Vec::new() };
    let layout = planner.layout;

    // Only the owner may use these ports, because Magento sends no password to them.
    let has_search = layout.site.has(Service::Search) && layout.site.application.kind() == Kind::Magento;
    let search = has_search.then(|| layout.at(Host::AnyBalancer, port::SEARCH));
    let purges: Vec<_> =
        layout.purged().iter().map(|copy| layout.at(Host::Cdn(*copy), port::PURGE)).collect();
    let private: Vec<Route> = search.iter().chain(&purges).copied().map(to_socket).collect();

    let purges: Vec<_> =
        purges.into_iter().map(|at| json!({ "socket": socket(at), "ip": at.ip() })).collect();
    let facts = json!({ "published": published, "search": search.map(socket), "purges": purges });
    let text = planner.fill(include_str!("../../templates/network.cfg"), facts);
    let mut addresses =
        Vec::from([Host::Front, Host::AnyBalancer, Host::Partner].map(|host| layout.at(host, port::HTTP)));
    if layout.site.has(Service::Monitoring) {
        addresses.extend([port::PROMETHEUS, port::JAEGER].map(|port| layout.at(Host::Front, port)));
    }
    let mut unit = haproxy(planner, Role::Network, "network", None, text).listening(addresses);
    unit.program.spared = Some("it stands for the Internet, and is no part of the site".to_owned());
    unit.relayed(&private)
}
