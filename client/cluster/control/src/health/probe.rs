//! A probe goes a client's way: a new connection, a login and a write, within a deadline.

use super::States;
use crate::clients::{self, Counts, Observation, Witness};
use crate::cluster::{self, Login};
use crate::context::Context;
use crate::events;
use crate::fail::Finding;
use crate::real::sql::{Session, UNKNOWN_DATABASE};
use crate::service::Provider;
use crate::slot::Slot;
use crate::text;
use futures_util::future::join_all;
use plait_library::Error;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Longest wait for a confirmation, at a timing scale of 1. Clients wait through an election, so it is no outage.
const PATIENCE: Duration = Duration::from_secs(2);
/// The same if the servers themselves say that they take no write, and no election is in sight.
const SHORT_PATIENCE: Duration = Duration::from_millis(250);
const RETRY_AFTER: Duration = Duration::from_millis(25);

/// What a client got.
#[derive(Debug, Clone)]
pub enum Probe {
    Confirmed,
    /// No write was tried, for this reason.
    Withheld(String),
    /// No confirmation came, for this reason. Another attempt may get one.
    Failed(String),
    /// The nodes work, but all of them bar writes, because the service is full or locked, or lacks its database.
    Barred(Finding),
    /// No confirmation came, and the cause is known.
    Refused(Finding),
}

/// All that one attempt needs.
pub struct Attempt<'a> {
    pub ctx: &'a Context,
    pub states: &'a States,
    pub patience: Duration,
}

impl Attempt<'_> {
    /// Logs in at a node's SQL port, or at the front door (`None`), as `plait env` says.
    pub async fn log_in(&self, node: Option<Slot>) -> Result<Session, Error> {
        let login = Login::told(&self.ctx.place).map_err(|fail| Error::Unreachable { why: fail.why })?;
        let block = self.states.cluster.block();
        Session::open(
            node.map_or(block.door(), |slot| block.sql(slot)),
            [&login.user, &login.password, &login.database],
            self.patience,
        )
        .await
    }

    /// The outcome of a probe of SQL that has got this error.
    pub fn of_sql_error(&self, error: &Error) -> Probe {
        match (error, Login::told(&self.ctx.place)) {
            (Error::Refused { code: UNKNOWN_DATABASE, .. }, Ok(login)) => {
                Probe::Barred(missing_database(self.ctx, &login))
            }
            _ => Probe::Failed(error.to_string()),
        }
    }
}

pub(crate) fn missing_database(ctx: &Context, login: &Login) -> Finding {
    let create = text::quoted(&format!("CREATE DATABASE `{}`", login.database.replace('`', "``")));
    Finding {
        about: "sql",
        serious: true,
        found: format!(
            "The database '{}' does not exist, so clients get error 1049 at their login.",
            login.database
        ),
        next: Some(format!(
            "restore a backup, or create an empty one: {}",
            ctx.command(&format!("sql -e {create}"))
        )),
    }
}

impl Probe {
    pub fn is_confirmed(&self) -> bool {
        matches!(self, Probe::Confirmed)
    }

    /// The reason why a client got no confirmation. `None` if it got one, or if no write was tried.
    pub fn failure(&self) -> Option<&str> {
        match self {
            Probe::Confirmed | Probe::Withheld(_) => None,
            Probe::Failed(why) => Some(why),
            Probe::Barred(finding) | Probe::Refused(finding) => Some(&finding.found),
        }
    }

    /// Tries a write at a node, or through the front door (`None`), again and again until its patience is over.
    pub async fn send(ctx: &Context, states: &States, provider: &dyn Provider, node: Option<Slot>) -> Probe {
        if let Some(why) = states.withholds_probe(provider) {
            return Probe::Withheld(why);
        }

        let service = provider.service();
        let has_hope = states.claim_writes(service) || states.report(service).is_none() && states.may_elect();
        let scale = cluster::timing_scale(&ctx.place, Slot::ALL[0]);
        let attempt =
            Attempt { ctx, states, patience: scale * if has_hope { PATIENCE } else { SHORT_PATIENCE } };
        let deadline = Instant::now() + attempt.patience;

        let mut why = format!("no answer within {}", text::span(attempt.patience));
        while let Ok(probe) = timeout_at(deadline, provider.probe(&attempt, node)).await {
            match probe {
                Probe::Failed(_) if Instant::now() >= deadline => break,
                Probe::Failed(refusal) => why = refusal,
                outcome => return outcome,
            }
            sleep(RETRY_AFTER).await;
        }

        // A fault explains a silence better than the statements that wait because of it.
        let cause = async { if states.is_undisturbed() { provider.suspect(&attempt).await } else { None } };
        timeout(scale * SHORT_PATIENCE, cause).await.ok().flatten().map_or(Probe::Failed(why), Probe::Refused)
    }
}

/// Adds a health check to the clients' record. It has succeeded if each write that it tried was acknowledged.
fn record(ctx: &Context, services: &[Probe; 3], from_us: u64) {
    let has_failed = services.iter().any(|probe| probe.failure().is_some());
    if !has_failed && !services.iter().any(Probe::is_confirmed) {
        return;
    }

    let to_us = events::now_us();
    let observation = Observation {
        witness: Witness::HealthCheck,
        from_us,
        to_us,
        counts: Counts { acknowledged: u64::from(!has_failed), refused: u64::from(has_failed), unknown: 0 },
        slowest_us: to_us.saturating_sub(from_us),
        ..Observation::default()
    };
    clients::record(&ctx.place, &observation);
}

/// The probes of one look at a cluster.
#[derive(Debug, Clone)]
pub struct Probes {
    /// For SQL, the cache and the files: through the front door, or at any node if there is none.
    pub services: [Probe; 3],
    /// At the SQL port of each node whose server says that it serves.
    pub nodes: Vec<(Slot, Probe)>,
}

impl Probes {
    pub async fn send(ctx: &Context, states: &States) -> Probes {
        let [sql, cache, files] = states.services.all();
        let at_node = async |slot: Slot| (slot, Probe::send(ctx, states, sql, Some(slot)).await);
        let claimants =
            states.cluster.slots().iter().copied().filter(|slot| states.claims(sql.service(), *slot));

        let of_services = async {
            let from_us = events::now_us();
            let send = |provider| Probe::send(ctx, states, provider, None);
            let services: [Probe; 3] = tokio::join!(send(sql), send(cache), send(files)).into();
            record(ctx, &services, from_us);
            services
        };

        let (services, nodes) =
            tokio::join!(of_services, join_all(claimants.map(at_node).collect::<Vec<_>>()));
        Probes { services, nodes }
    }

    /// Drops all confirmations, because a server has failed since.
    pub fn forget_confirmations(&mut self) {
        for probe in self.services.iter_mut().filter(|probe| matches!(probe, Probe::Confirmed)) {
            *probe = Probe::Failed("no answer yet".to_owned());
        }
    }

    /// Drops the confirmations that newer states contradict, for a watcher whose next probes are under way.
    pub fn outdate(&mut self, states: &States) {
        for (provider, probe) in states.services.all().into_iter().zip(&mut self.services) {
            if let Some(why) = states.withholds_probe(provider) {
                *probe = Probe::Withheld(why);
            } else if probe.failure().is_none() && !states.claim_writes(provider.service()) {
                *probe = Probe::Failed("no answer yet".to_owned());
            }
        }
    }
}
