//! The addresses and directories of a site.
//!
//! Each copy of a level has the address 127.0.LEVEL.COPY, as if it were a machine. Each protocol has one port, from the
//! end of the cluster's block.

use crate::description::{Kind, Routing, Site};
use crate::machine::{Machine, WebNode};
use plait_control::cluster::{self, Cluster, Login};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::home::Place;
use plait_control::ports::Block;
use plait_control::slot::Slot;
use plait_proto::doors::{self, Door};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

/// The name that the site's DNS servers know.
pub const DOMAIN: &str = "shop.test";
/// The user of the proxies, the queue and monitoring.
pub const USER: &str = "plait";
/// The numbers of the copies of the CDN, the balancer and the DNS.
pub const PAIR: [u8; 2] = [1, 2];

/// MySQL's usual port. `ece-tools` drops any other one from the address of the database.
pub const USUAL_SQL_PORT: u16 = 3306;

/// A machine of the site.
#[derive(Debug, Clone, Copy)]
pub enum Host {
    /// The visitors' way in.
    Front,
    Node(Slot),
    Gateway(Slot),
    Balancer(u8),
    /// The address that leads to a balancer which answers.
    AnyBalancer,
    Cdn(u8),
    Dns(u8),
    /// A payment provider that allows only the three gateways.
    Partner,
    Monitoring,
    Web(WebNode),
    WebGateway(WebNode),
}

impl Host {
    pub fn ip(self) -> Ipv4Addr {
        let (level, copy) = match self {
            Host::Front => (0, 1),
            Host::Node(slot) => (1, slot.get()),
            Host::Gateway(slot) => (2, slot.get()),
            Host::Balancer(copy) => (3, copy),
            Host::AnyBalancer => (3, 10),
            Host::Cdn(copy) => (4, copy),
            Host::Dns(copy) => (5, copy),
            Host::Partner => (6, 1),
            Host::Monitoring => (7, 1),
            Host::Web(web) => (8, web.get()),
            Host::WebGateway(web) => (9, web.get()),
        };
        Ipv4Addr::new(127, 0, level, copy)
    }
}

/// Offsets from the cluster's first port.
pub mod port {
    /// A gateway's SQL port for readers. Pro has it at 3304, beside 3306.
    pub const READERS: u16 = 4;
    pub const HTTP: u16 = 80;
    pub const PROXY: u16 = 81;
    /// A CDN server's port for the purges of Magento, which can send no password.
    pub const PURGE: u16 = 81;
    pub const DNS: u16 = 82;
    pub const SEARCH: u16 = 83;
    pub const SEARCH_PEERS: u16 = 84;
    pub const QUEUE: u16 = 85;
    /// Erlang's name server. The next three ports are those of the queue's nodes.
    pub const EPMD: u16 = 86;
    pub const PROMETHEUS: u16 = 90;
    pub const JAEGER: u16 = 91;
    /// Jaeger's intake. The ports up to 99 are its others.
    pub const ZIPKIN: u16 = 92;
}

/// A site on its cluster.
#[derive(Debug, Clone)]
pub struct Layout {
    pub site: Site,
    pub place: Place,
    pub block: Block,
    pub slots: &'static [Slot],
    pub login: Login,
    pub cache_password: Option<String>,
    /// The nodes' timing scale. The time-outs of health checks grow with it.
    pub scale: u32,
}

impl Layout {
    pub fn new(place: &Place, site: Site) -> Res<Layout> {
        Ok(Layout {
            site,
            place: place.clone(),
            block: Cluster::load(place)?.block(),
            slots: cluster::slots(place),
            login: Login::told(place)?,
            cache_password: Login::of_cache(place)?,
            scale: cluster::timing_scale(place, Slot::ALL[0]),
        })
    }

    /// The site that `plait site up` has described last.
    pub fn load(ctx: &Context) -> Res<Layout> {
        let none = || {
            Fail::state(format!("the cluster '{}' has no site", ctx.place.name), "none was started")
                .next(ctx.command("site up"))
        };
        Layout::new(&ctx.place, Site::load(&ctx.place)?.ok_or_else(none)?)
    }

    pub fn at(&self, host: Host, port: u16) -> SocketAddr {
        (host.ip(), self.block.base() + port).into()
    }

    /// The address at which a node's gateway offers SQL on port 3306; `None` unless the site is a Magento project.
    /// The IP address contains the cluster's port base, so that several clusters can use that port at once.
    pub fn usual_sql(&self, slot: Slot) -> Option<SocketAddr> {
        let [high, low] = self.block.base().to_be_bytes();
        (self.site.cloud().is_some() && self.site.application.kind() == Kind::Magento)
            .then(|| ([127, high, low, slot.get()], USUAL_SQL_PORT).into())
    }

    /// The file that exists while a sweep has pointed the application at the front doors.
    pub(crate) fn doors_file(&self) -> PathBuf {
        self.place.site().join("at-doors")
    }

    /// The SQL port of 127.0.0.1 to which the application on a node writes.
    pub fn writer(&self, slot: Slot) -> u16 {
        match self.site.routing() {
            Routing::Local if !self.doors_file().exists() => self.block.sql(slot),
            _ => self.block.door(),
        }
    }

    /// The port of 127.0.0.1 at which the application on a node has this door of the cache.
    pub(crate) fn cache(&self, door: &Door, slot: Slot) -> u16 {
        if self.doors_file().exists() {
            self.block.front(&doors::CACHE_FRONT)
        } else {
            self.block.port(door, slot)
        }
    }

    /// The nodes behind the gateways' port for readers, the preferred one first. Without any, there is no such port.
    pub(crate) fn readers(&self) -> impl Iterator<Item = Slot> {
        self.slots.iter().copied().skip(1).rev().filter(|_| self.site.routing() == Routing::Pro)
    }

    /// The SQL address for the readers on a node or a web node.
    pub fn reader(&self, machine: Machine) -> SocketAddr {
        match self.readers().next() {
            Some(_) if self.doors_file().exists() => plait_control::ports::local(self.block.reader()),
            Some(_) => self.at(machine.gateway(), port::READERS),
            _ => plait_control::ports::local(self.writer(machine.node())),
        }
    }

    pub fn front(&self) -> SocketAddr {
        self.at(Host::Front, port::HTTP)
    }

    pub fn url(&self) -> String {
        format!("http://{}/", self.front())
    }

    /// The address of one of a project's hosts, without a slash at its end.
    pub fn url_of(&self, host: &str) -> String {
        if host.is_empty() {
            format!("http://{}", self.front())
        } else {
            format!("http://{host}:{}", self.front().port())
        }
    }

    /// The numbers of the balancers. A single node has one.
    pub fn balancers(&self) -> &'static [u8] {
        if self.slots.len() == 1 { &PAIR[..1] } else { &PAIR }
    }

    /// The numbers of the CDN's points.
    pub fn cdns(&self) -> &'static [u8] {
        if self.site.cloud().is_some_and(|cloud| !cloud.has_cdn) { &[] } else { self.balancers() }
    }

    /// The CDN servers that take purges from the owner without a password.
    pub(crate) fn purged(&self) -> &'static [u8] {
        if self.site.application.kind() == Kind::Magento { self.cdns() } else { &[] }
    }

    /// The nodes, and then the web nodes.
    pub fn machines(&self) -> impl Iterator<Item = Machine> {
        Machine::all(self.site.web).filter(|machine| self.slots.contains(&machine.node()))
    }

    pub fn scaled(&self, span: Duration) -> Duration {
        span * self.scale
    }

    /// The working directory of a unit, with its configuration, sockets and data.
    pub fn unit_dir(&self, name: &str) -> PathBuf {
        self.place.site().join("units").join(name.replace('/', "-"))
    }

    /// A node's read-only copy of the application.
    pub fn code(&self, slot: Slot) -> PathBuf {
        self.site.copies(&self.place).join(slot.to_string())
    }

    /// The digest of the code in those copies. It is empty if there are none.
    pub(crate) fn code_digest(&self) -> String {
        std::fs::read_to_string(self.site.copies(&self.place).join("digest")).unwrap_or_default()
    }
}
