//! HAProxy in its three roles: the gateway of each node, the two balancers, and the network between the levels.

use super::{Planner, Role, Unit};
use crate::description::{Kind, Service};
use crate::layout::{Host, port};
use crate::machine::{Machine, WEB_MAX, WebNode};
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

pub fn gateway(planner: &Planner<'_>, machine: Machine) -> Unit {
    let usual_sql = planner.layout.usual_sql(machine.node()).filter(|_| matches!(machine, Machine::Node(_)));
    let readers: Vec<_> =
        planner.layout.readers().map(|slot| planner.facts_of(Machine::Node(slot))).collect();
    let facts = json!({
        "me": planner.facts_of(machine), "usual_sql": usual_sql, "sql": planner.layout.writer(machine.node()),
        "readers": readers,
    });
    let text = planner.fill(include_str!("../../templates/gateway.cfg"), facts.clone());
    let has = |service| planner.layout.site.has(service);
    let ports = [
        (true, port::HTTP),
        (true, port::PROXY),
        (!readers.is_empty(), port::READERS),
        (has(Service::Search), port::SEARCH),
        (has(Service::Queue), port::QUEUE),
    ];
    let addresses =
        ports.iter().filter(|one| one.0).map(|(_, port)| planner.layout.at(machine.gateway(), *port));
    let unit = haproxy(planner, Role::Gateway, &format!("{machine}/gateway"), Some(machine.node()), text)
        .listening(addresses.chain(usual_sql).collect());
    let first = planner.fill(include_str!("../../templates/gateway.state"), facts);
    draining(planner, unit).file("first.state", first).file("not-delivered.http", NOT_DELIVERED.to_owned())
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

pub fn network(planner: &Planner<'_>) -> Unit {
    // The levels have the same port on other loopback addresses, so the front can't take all addresses at once.
    let published =
        if plait_control::exposure::is_in_image() { plait_system::machine::addresses() } else { Vec::new() };
    let (layout, text) = (
        planner.layout,
        planner.fill(include_str!("../../templates/network.cfg"), json!({ "published": published })),
    );
    let mut addresses =
        Vec::from([Host::Front, Host::AnyBalancer, Host::Partner].map(|host| layout.at(host, port::HTTP)));
    let leads_to_search = layout.site.has(Service::Search) && layout.site.application.kind() == Kind::Magento;
    addresses.extend(leads_to_search.then(|| layout.at(Host::AnyBalancer, port::SEARCH)));
    if layout.site.has(Service::Monitoring) {
        addresses.extend([port::PROMETHEUS, port::JAEGER].map(|port| layout.at(Host::Front, port)));
    }
    let mut unit = haproxy(planner, Role::Network, "network", None, text).listening(addresses);
    unit.program.spared = Some("it stands for the Internet, and is no part of the site".to_owned());
    unit
}
