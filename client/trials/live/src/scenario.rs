//! Runs a scenario on a private cluster of real processes.
//!
//! `support` refuses what that cluster can't do, before it starts. `driver` gives the runner its connections, and `cluster` its faults.

mod client;
mod cluster;
mod driver;
mod files;
mod relay;
mod support;

use cluster::LiveCluster;
use driver::LiveDriver;
use plait_control::account::chains_agree;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::{owner, up};
use plait_control::ports::ANY_BASE;
use plait_scenario::{Event, OnMismatch, Runner, Scenario, Service, Step};
use tokio::task::LocalSet;

/// The first step, set-up or check that uses a service.
fn first_use(scenario: &Scenario, service: Service) -> Option<&Step> {
    let mut steps = scenario.setup.iter().chain(scenario.steps()).chain(scenario.checks());
    steps.find(|step| step.service == service && !step.is_quit()).map(|step| &**step)
}

async fn follow(ctx: &Context, scenario: &Scenario, on_mismatch: OnMismatch) -> Res<Vec<Event>> {
    let mut services = vec![Service::Sql, Service::Cache, Service::Files];
    services.retain(|service| first_use(scenario, *service).is_some());

    let mut runner = Runner::new(LiveDriver::new(LiveCluster::led_by_n1(ctx, services).await?));
    runner.run(scenario, on_mismatch, &|_, _| {}).await?;

    if chains_agree(&runner.driver.cluster.states().await?.accounts) == Some(false) {
        return Err(Fail::bug("the nodes have different data", "their hashes differ at the same seqno"));
    }
    Ok(runner.take_history())
}

/// Returns the run's history. `overrides` are settings that come after the scenario's own, such as `real=sql`.
pub async fn run(scenario: &Scenario, overrides: &[String], on_mismatch: OnMismatch) -> Res<Vec<Event>> {
    let real = support::real_services(overrides)?;
    support::check_items(scenario, &real)?;

    let work = async |ctx: &Context| {
        let set = support::settings(&ctx.place, scenario, overrides, &real)?;
        let options = up::Options { port_base: Some(ANY_BASE), timing_scale: None, set };
        Box::pin(up::up(ctx, &options, None)).await?.out.map_or(Ok(()), Err)?;

        LocalSet::new().run_until(ctx.unless_cancelled(follow(ctx, scenario, on_mismatch))).await
    };

    let ctx = Context::new(owner::private_place()?, None);
    let history = ctx.cancelled_by_signals(Box::pin(owner::in_private_place(&ctx, work))).await;
    if ctx.is_cancelled() { Err(Context::interruption()) } else { history }
}
