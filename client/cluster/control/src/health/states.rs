//! What the supervisor, the nodes and the real servers say about themselves.

use crate::account::{self, Account, statuses};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::fail::{Finding, Res};
use crate::faults::{self, Way};
use crate::home::Place;
use crate::operation::journal;
use crate::real::health::Report;
use crate::real::{self, Service};
use crate::service::{Provider, Services};
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState, UnitView, View};
use futures_util::future::join_all;
use std::time::Duration;

/// Longest wait for a node's account.
const ASK_MAX: Duration = Duration::from_millis(700);
/// The title of a sweep, as a long operation.
pub const SWEEP: &str = "sweep";

#[derive(Clone)]
pub struct States {
    pub cluster: Cluster,
    pub services: Services,
    pub view: View,
    pub units: Vec<UnitView>,
    pub accounts: [Account; 3],
    /// One for each service that has servers of its own.
    pub reports: Vec<Report>,
    /// True while a sweep runs.
    pub is_swept: bool,
}

impl States {
    /// It ends within a deadline, in whatever state the nodes are.
    pub async fn of(place: &Place) -> Res<States> {
        let (view, units) = (talk::view(place).await?, talk::units(place).await.unwrap_or_default());
        States::with(place, view, units, account::all(place, ASK_MAX)).await
    }

    /// The same for a caller that has its own connections to the supervisor and the nodes.
    pub async fn with(
        place: &Place,
        view: View,
        units: Vec<UnitView>,
        accounts: impl Future<Output = [Account; 3]>,
    ) -> Res<States> {
        let cluster = Cluster::load(place)?;
        let services = Services::of(&cluster);
        let reports =
            join_all(services.all().map(|provider| provider.report(place, cluster.block(), &units)));
        let (accounts, reports) = tokio::join!(accounts, reports);

        Ok(States {
            reports: reports.into_iter().flatten().collect(),
            cluster,
            services,
            view,
            units,
            accounts,
            is_swept: journal::is_running(place, SWEEP),
        })
    }

    pub fn report(&self, service: Service) -> Option<&Report> {
        self.reports.iter().find(|report| report.service == service)
    }

    /// The reason why a probe of this service would alter the experiment now.
    pub fn withholds_probe(&self, provider: &dyn Provider) -> Option<String> {
        let of_sweep =
            self.is_swept.then(|| "A sweep makes requests fail, so no write was tried.".to_owned());
        of_sweep.or_else(|| provider.withholds_probe(self))
    }

    /// The nodes that have given their account.
    pub fn answering(&self) -> Vec<Slot> {
        self.accounts.iter().filter(|account| account.answered()).map(|account| account.slot).collect()
    }

    /// The nodes that say that they serve, and are not cut off.
    pub fn serving(&self) -> Vec<Slot> {
        let serves =
            |account: &&Account| account.serves() && !faults::is_cut_off(&self.view.faults, account.slot);
        self.accounts.iter().filter(serves).map(|account| account.slot).collect()
    }

    /// True if a node on another machine does not answer, so that its state is not known.
    pub fn is_out_of_sight(&self) -> bool {
        self.view.nodes.iter().any(|node| node.state == NodeState::Unreachable)
    }

    /// True if the server of this service on this node says that it takes clients.
    pub fn claims(&self, service: Service, slot: Slot) -> bool {
        self.report(service)
            .map_or_else(|| self.serving().contains(&slot), |report| report.nodes[slot.at()].serves)
    }

    /// The end of a sentence that names the nodes whose copy of a service can't be compared now. It is empty if there are none.
    pub fn left_out(&self, service: Service) -> String {
        let is_read = |slot: Slot| {
            self.report(service).map_or(self.accounts[slot.at()].answered(), |it| it.nodes[slot.at()].serves)
        };
        self.cluster
            .slots()
            .iter()
            .filter(|slot| !is_read(**slot))
            .map(|slot| format!("; {slot} was left out"))
            .collect()
    }

    /// True if the servers of a service say that a client can write.
    pub fn claim_writes(&self, service: Service) -> bool {
        // A node that serves has a majority behind it, even if this machine can't see the rest of it.
        let needed = if self.is_out_of_sight() { 1 } else { self.view.nodes.len() / 2 + 1 };
        self.report(service).map_or(self.serving().len() >= needed, Report::is_available)
    }

    /// True if the nodes may be about to elect a leader: enough of them answer, and reach each other.
    pub fn may_elect(&self) -> bool {
        let rules = faults::rules(&self.view.faults);
        let reaches =
            |from: Slot, to: Slot| self.accounts[from.at()].answered() && !rules[&Way { from, to }].cut;
        let is_alone = self.view.nodes.len() == 1 || self.is_out_of_sight();
        rules.keys().any(|way| reaches(way.from, way.to) && reaches(way.to, way.from))
            || is_alone && !self.answering().is_empty()
    }

    /// The reason why a node's real servers do not serve. `only` leaves the other services out.
    pub fn obstacle(&self, slot: Slot, only: Option<Service>) -> Option<String> {
        let mut reports =
            self.reports.iter().filter(|report| only.is_none_or(|service| service == report.service));
        let report = reports.find(|report| !report.nodes[slot.at()].serves)?;
        Some(format!("{}: {}", real::program(report.service), report.nodes[slot.at()].text))
    }

    /// The states of these nodes that neither waiting nor a start ends.
    pub fn dead_ends(&self, ctx: &Context, slots: &[Slot]) -> Vec<Finding> {
        let of_node = |slot: &Slot| self.services.all().map(|provider| provider.dead_end(ctx, self, *slot));
        slots.iter().flat_map(of_node).flatten().collect()
    }

    /// Names a node that serves, and has not applied what another one has.
    pub fn behind(&self) -> Option<String> {
        let newest = statuses(&self.accounts).map(|it| it.cache_applied).max()?;
        let late = self
            .serving()
            .into_iter()
            .find(|slot| self.accounts[slot.at()].is(|it| it.cache_applied < newest))?;
        Some(format!("{late} has not applied entry {newest} of the log"))
    }

    fn idle_servers(&self) -> impl Iterator<Item = &UnitView> {
        self.units.iter().filter(|unit| unit.role.is_service() && unit.state != NodeState::Running)
    }

    /// True if no fault stands, and each node and each server runs.
    pub fn is_undisturbed(&self) -> bool {
        let nodes_run = self.view.nodes.iter().all(|node| node.state == NodeState::Running);
        self.view.faults.is_empty() && nodes_run && self.idle_servers().next().is_none()
    }

    /// True if it is undisturbed, and each node and each server says that it serves.
    pub fn is_whole(&self) -> bool {
        self.is_undisturbed()
            && self.serving().len() == self.view.nodes.len()
            && self.reports.iter().all(Report::is_whole)
    }

    /// The step that ends all faults, and brings back what does not run. `None` if it is undisturbed.
    pub fn mend(&self, ctx: &Context) -> Option<String> {
        if let Some(node) = self.view.nodes.iter().find(|node| node.state == NodeState::Unreachable) {
            return Some(format!("on the machine of {0}: systemctl status plait-{0}", node.slot));
        }

        let idle: Vec<_> = self.view.nodes.iter().filter(|node| node.state != NodeState::Running).collect();
        let lone_server =
            self.idle_servers().any(|unit| idle.iter().all(|node| unit.owner != Some(node.slot)));
        let start = match idle[..] {
            [] if !lone_server => None,
            [node] if !lone_server && node.state == NodeState::Paused => {
                Some(format!("resume {}", node.slot))
            }
            [node] if !lone_server => Some(format!("start {}", node.slot)),
            _ => Some("up".to_owned()),
        };

        let heal = (!self.view.faults.is_empty()).then(|| "heal".to_owned());
        let commands: Vec<String> = heal.iter().chain(&start).map(|words| ctx.command(words)).collect();
        (!commands.is_empty()).then(|| commands.join(" && "))
    }
}
