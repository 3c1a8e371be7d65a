//! Runs a scenario on a private cluster of real processes.
//!
//! `support` refuses what that cluster can't do, before it starts. `driver` gives the runner its connections, and `cluster` its faults.
//! For `--like innodb`, `single` takes the place of the cluster.

mod client;
mod cluster;
mod driver;
mod files;
mod relay;
mod servers;
mod single;
mod support;

use cluster::LiveCluster;
use driver::LiveDriver;
use plait_control::account::chains_agree;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::{owner, up};
use plait_control::ports::ANY_BASE;
use plait_scenario::{Event, Like, OnMismatch, Runner, Scenario, Service, Step};
use servers::Servers;
use single::{MachineSettings, OneMachine};
use tokio::task::LocalSet;

/// The first step, set-up or check that uses a service.
fn first_use(scenario: &Scenario, service: Service) -> Option<&Step> {
    let mut steps = scenario.setup.iter().chain(scenario.steps()).chain(scenario.checks());
    steps.find(|step| step.service == service && !step.is_quit()).map(|step| &**step)
}

async fn follow(driver: LiveDriver, scenario: &Scenario, on_mismatch: OnMismatch) -> Res<Vec<Event>> {
    let mut runner = Runner::new(driver);
    runner.run(scenario, on_mismatch, &|_, _| {}).await?;

    if let Servers::Cluster(cluster) = &runner.driver.servers
        && chains_agree(&cluster.states().await?.accounts) == Some(false)
    {
        return Err(Fail::bug("the nodes have different data", "their hashes differ at the same seqno"));
    }
    Ok(runner.take_history())
}

fn used_services(scenario: &Scenario) -> Vec<Service> {
    [Service::Sql, Service::Cache, Service::Files]
        .into_iter()
        .filter(|it| first_use(scenario, *it).is_some())
        .collect()
}

async fn start_cluster(
    ctx: &Context,
    scenario: &Scenario,
    overrides: &[String],
    real: &[Service],
) -> Res<()> {
    let set = support::settings(&ctx.place, scenario, overrides, real)?;
    let options = up::Options { port_base: Some(ANY_BASE), set, ..up::Options::default() };
    Box::pin(up::up(ctx, &options, None)).await?.out.map_or(Ok(()), Err)
}

/// Returns the run's history. `overrides` are settings that come after the scenario's own, such as `real=sql`.
pub async fn run(scenario: &Scenario, overrides: &[String], on_mismatch: OnMismatch) -> Res<Vec<Event>> {
    let overrides = support::with_real_services(scenario, overrides)?;
    let real = support::real_services(&overrides)?;
    support::check_items(scenario, &real)?;
    let machine = (scenario.like == Some(Like::Innodb))
        .then(|| MachineSettings::of(scenario, &overrides))
        .transpose()?;

    let work = async |ctx: &Context| {
        if machine.is_none() {
            start_cluster(ctx, scenario, &overrides, &real).await?;
        }

        let run = async {
            let servers = match machine {
                Some(settings) => {
                    Servers::Single(Box::pin(OneMachine::start(ctx, scenario, settings)).await?)
                }
                None => Servers::Cluster(LiveCluster::led_by_n1(ctx, used_services(scenario)).await?),
            };
            let first_statement = support::first_statement(scenario, &overrides);
            follow(
                LiveDriver::new(servers, scenario.passed_variables(), first_statement),
                scenario,
                on_mismatch,
            )
            .await
        };
        LocalSet::new().run_until(ctx.unless_cancelled(run)).await
    };

    let ctx = Context::new(owner::private_place()?, None);
    let history = ctx.cancelled_by_signals(Box::pin(owner::in_private_place(&ctx, work))).await;
    if ctx.is_cancelled() { Err(Context::interruption()) } else { history }
}
