//! A model of the site in front of the three services: two CDN servers, two load balancers, and a web server on each node.
//!
//! It follows the rules of the real site (docs/decisions/0018-site.md). Each level sends a request to a healthy copy of the
//! next one. A GET that fails is retried. A POST is retried only with proof that it has not reached the application.
//! The database, the cache and the files are not modelled: `app` sends them real requests.

mod app;
mod health;

use super::pool::Pool;
use super::request::HopId;
use super::{Front, Options, Reply, Step, Trace, Visit};
use crate::client::Network;
use crate::tasks::{Tasks, first, until};
use crate::{Outcome, Slot};
use health::Health;
pub use plait_words::unit::{MODELLED as UNITS, UnitState};
use serde::Serialize;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

/// A level tries this many copies for one request.
const ATTEMPTS_MAX: usize = 4;
/// The CDN keeps a page this long. It serves an older one only while the shop behind it fails.
const PAGE_TTL: Duration = Duration::from_secs(30);
/// The CDN's pause before it asks for a page once more, at a timing scale of 1.
const CDN_RETRY_AFTER: Duration = Duration::from_millis(250);

/// Tells the model what a person has done to its parts.
pub trait Units {
    /// The state of one of the [`UNITS`], or of a node such as `n2`.
    fn state(&self, name: &str) -> UnitState;
}

#[derive(Debug, Clone, Serialize)]
pub struct UnitView {
    name: &'static str,
    state: UnitState,
    /// False if it fails the health checks of the level in front of it.
    ready: bool,
}

/// One copy in a level.
struct Server {
    /// Its name in hops.
    name: String,
    /// The units that must all run, so that it does.
    units: Vec<String>,
    /// The node of a web server.
    node: Option<Slot>,
    health: Cell<Health>,
    /// The pages that a CDN server has, each with the time at which it was fetched.
    pages: RefCell<BTreeMap<u64, Duration>>,
    /// Number of requests on which a web server works.
    busy: Cell<usize>,
    /// The POSTs that a paused web server has got and not begun, and for which nobody waits any more.
    abandoned: RefCell<Vec<(Visit, Step)>>,
}

impl Server {
    fn new(name: String, units: Vec<String>, node: Option<Slot>) -> Server {
        Server {
            name,
            units,
            node,
            health: Cell::default(),
            pages: RefCell::default(),
            busy: Cell::default(),
            abandoned: RefCell::default(),
        }
    }
}

struct Level {
    /// The name of its servers in a sentence.
    noun: &'static str,
    servers: Vec<Server>,
    /// Counts the choices for each step, so that each kind of request goes round the servers in turn.
    turns: [Cell<usize>; 3],
}

impl Level {
    fn pair(noun: &'static str, names: [&str; 2]) -> Level {
        let servers = names.map(|name| Server::new(name.to_owned(), vec![name.to_owned()], None));
        Level { noun, servers: servers.into(), turns: Default::default() }
    }
}

/// The result of passing a request on.
enum Passed {
    /// A server has answered, perhaps with an error.
    Answered(Reply),
    /// No server has taken the request, which proves that nothing was done.
    NotSent(String),
    /// A server has taken the request, and the connection has ended without an answer.
    Broken(String),
}

impl Passed {
    fn reply(self, step: Step) -> Reply {
        match self {
            Passed::Answered(reply) => reply,
            Passed::NotSent(why) => Reply::new(Outcome::No, why),
            Passed::Broken(why) => Reply::unanswered(step, why),
        }
    }
}

pub struct Model<'a, N: Network> {
    network: &'a N,
    pool: Pool<'a, N>,
    scale: u32,
    /// True if all web servers send their SQL to one node, through the proxy.
    has_one_writer: bool,
    began: Duration,
    /// The keys of the carts that can be removed, each with the node that took its order.
    ordered_carts: RefCell<Vec<(Slot, String)>>,
    cdns: Level,
    balancers: Level,
    webs: Level,
}

impl<'a, N: Network + Units> Model<'a, N> {
    pub fn new(network: &'a N, options: &Options, has_one_writer: bool) -> Model<'a, N> {
        let web = |node: &Slot| {
            let units = vec![node.to_string(), format!("{node}/gateway"), format!("{node}/php")];
            Server::new(format!("{node}/web"), units, Some(*node))
        };

        Model {
            network,
            pool: Pool::new(network),
            scale: options.scale,
            has_one_writer,
            began: network.now(),
            ordered_carts: RefCell::default(),
            cdns: Level::pair("CDN server", ["cdn1", "cdn2"]),
            balancers: Level::pair("load balancer", ["lb1", "lb2"]),
            webs: Level {
                noun: "web server",
                servers: options.nodes.iter().map(web).collect(),
                turns: Default::default(),
            },
        }
    }

    /// A cluster of one node stands for an Integration environment, which has neither a CDN nor a balancer.
    fn has_front(&self) -> bool {
        self.webs.servers.len() > 1
    }

    fn state(&self, server: &Server) -> UnitState {
        server.units.iter().map(|unit| self.network.state(unit)).max().unwrap_or_default()
    }

    async fn while_paused(&self, server: &Server) {
        until(self.network, || self.state(server) != UnitState::Paused).await;
    }

    /// The next server that passes its checks. During an election none may, and requests then wait on one that is alive.
    fn choose<'l>(&self, level: &'l Level, step: Step, tried: &[&Server]) -> Option<&'l Server> {
        let untried = || level.servers.iter().filter(|server| tried.iter().all(|it| it.name != server.name));
        let mut choices: Vec<&Server> = untried().filter(|server| server.health.get().is_ready()).collect();
        if choices.is_empty() {
            choices.extend(untried().filter(|server| !self.is_out(server)));
        }

        let turn = &level.turns[step as usize];
        let number = turn.replace(turn.get() + 1);
        // Two levels in step would always pair the same two servers.
        let offset = if level.noun == self.balancers.noun { number / 2 } else { 0 };
        choices.get((number + offset) % choices.len().max(1)).copied()
    }

    /// Passes a request to one server of a level, and to others as far as the rules allow.
    async fn pass(
        &self,
        level: &Level,
        (visit, step): (&Visit, Step),
        trace: &Trace<'_>,
        serve: impl AsyncFn(&Server, HopId) -> Reply,
    ) -> Passed {
        let mut passed = Passed::NotSent(format!("no {} is healthy", level.noun));
        let mut tried: Vec<&Server> = Vec::new();

        while let Some(server) = self.choose(level, step, &tried).filter(|_| tried.len() < ATTEMPTS_MAX) {
            let hop = trace.enter(&server.name, if tried.is_empty() { "" } else { "a retry is safe" });
            tried.push(server);
            if self.state(server) >= UnitState::Stopped {
                trace.fail(hop, "connection refused, so nothing was done");
                continue;
            }

            let ended = async {
                until(self.network, || self.state(server) == UnitState::Killed || self.is_out(server)).await;
                None
            };
            let has_begun = Cell::new(false);
            let served = async {
                self.while_paused(server).await;
                has_begun.set(true);
                // Each level would otherwise hold all later ones in its future, several times over.
                let reply = Box::pin(serve(server, hop)).await;
                self.while_paused(server).await;
                Some(reply)
            };
            if let Some(reply) = first(ended, served).await {
                trace.leave(hop);
                return Passed::Answered(reply);
            }

            let cause =
                if self.state(server) == UnitState::Killed { "died" } else { "failed its health checks" };
            let why = format!("the {} {cause} while it had the request", level.noun);
            trace.fail(hop, &why);
            passed = Passed::Broken(why);
            if step != Step::Page {
                if server.node.is_some() && !has_begun.get() {
                    server.abandoned.borrow_mut().push((visit.clone(), step));
                }
                break;
            }
        }
        passed
    }

    async fn to_web_server(&self, visit: &Visit, step: Step, trace: &Trace<'_>) -> Reply {
        let serve = async |server: &Server, _| self.application(server, visit, step, trace).await;
        self.pass(&self.webs, (visit, step), trace, serve).await.reply(step)
    }

    async fn to_balancer(&self, visit: &Visit, step: Step, trace: &Trace<'_>) -> Reply {
        let serve = async |_: &Server, _| self.to_web_server(visit, step, trace).await;
        self.pass(&self.balancers, (visit, step), trace, serve).await.reply(step)
    }

    async fn page(&self, cdn: &Server, hop: HopId, visit: &Visit, trace: &Trace<'_>) -> Reply {
        let cached = Reply { is_cached: true, ..Reply::acknowledged() };
        let fetched = cdn.pages.borrow().get(&visit.product).copied();
        if fetched.is_some_and(|at| self.network.now() < at + PAGE_TTL) {
            trace.note(hop, "has the page");
            return cached;
        }

        trace.note(hop, "lacks a fresh copy of the page");
        let mut reply = self.to_balancer(visit, Step::Page, trace).await;
        if reply.outcome != Outcome::Yes {
            self.network.sleep(CDN_RETRY_AFTER * self.scale).await;
            if fetched.is_some() {
                trace.note(hop, "serves an old copy, because the shop fails");
                return cached;
            }
            reply = self.to_balancer(visit, Step::Page, trace).await;
        }

        if reply.outcome == Outcome::Yes {
            cdn.pages.borrow_mut().insert(visit.product, self.network.now());
        }
        reply
    }
}

impl<N: Network + Units> Front for Model<'_, N> {
    async fn send(&self, visit: &mut Visit, step: Step, trace: &Trace<'_>) -> Reply {
        if !self.has_front() {
            return self.to_web_server(visit, step, trace).await;
        }

        let serve = async |cdn: &Server, hop| {
            if step == Step::Page {
                return self.page(cdn, hop, visit, trace).await;
            }
            trace.note(hop, "passes each POST on");
            self.to_balancer(visit, step, trace).await
        };
        self.pass(&self.cdns, (visit, step), trace, serve).await.reply(step)
    }

    async fn maintain(&self) {
        let mut checks = Tasks::default();
        for server in [&self.cdns, &self.balancers, &self.webs].into_iter().flat_map(|level| &level.servers) {
            checks.add(self.keep_checking(server));
        }
        for server in &self.webs.servers {
            checks.add(self.keep_serving_abandoned(server));
        }
        checks.add(self.keep_removing_carts());
        checks.finish().await;
    }

    fn units(&self) -> Vec<UnitView> {
        let levels = [&self.cdns, &self.balancers, &self.webs];
        let in_use = if self.has_front() { &levels[..] } else { &levels[2..] };
        let view = |name: &'static str| {
            let mut servers = in_use.iter().flat_map(|level| &level.servers);
            let server = servers.find(|server| server.units.iter().any(|unit| unit == name))?;
            Some(UnitView { name, state: self.network.state(name), ready: server.health.get().is_ready() })
        };
        UNITS.into_iter().filter_map(view).collect()
    }
}
