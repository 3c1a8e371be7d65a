//! The judgement of a cluster from its probes and its states, with the causes and the next steps.

use super::{Level, Probe, Probes, States, sentence};
use crate::cluster::service_word;
use crate::context::Context;
use crate::fail::Finding;
use crate::ops::findings;
use crate::real::Service;
use crate::service::{Provider, restart_server};
use crate::slot::Slot;
use serde::Serialize;

/// The judgement of one service.
#[derive(Debug, Clone, Serialize)]
pub struct ServiceReading {
    /// `sql`, `cache` or `files`.
    pub service: &'static str,
    pub program: &'static str,
    pub level: Level,
    /// True while writes are confirmed, also if the service is impaired.
    pub available: bool,
    /// False if no write was tried. Then `available` is the servers' own word, and the level is never good.
    pub observed: bool,
    /// The reason why the client got no confirmation, or why no write was tried.
    pub cause: Option<String>,
}

#[derive(Debug, Clone)]
pub struct Reading {
    /// That of the worst service.
    pub level: Level,
    pub sentence: String,
    /// The same for somebody who watches an application.
    pub notice: String,
    pub services: Vec<ServiceReading>,
    /// The worst come first.
    pub findings: Vec<Finding>,
    /// The steps that mend the cluster, in their order. Each ends with its command.
    pub next: Vec<String>,
}

/// True if a finding concerns the clients of this service.
fn concerns(finding: &Finding, service: Service) -> bool {
    match finding.about {
        "memory" => service == Service::Sql,
        "disk" => true,
        about => about == service_word(service),
    }
}

/// The findings of the probes: why a service refuses, and which nodes don't keep their word.
fn of_probes(ctx: &Context, states: &States, probes: &Probes) -> Vec<Finding> {
    let named = |probe: &Probe| match probe {
        Probe::Barred(finding) | Probe::Refused(finding) => Some(finding.clone()),
        _ => None,
    };
    let mut findings: Vec<Finding> = probes.services.iter().filter_map(named).collect();
    let is_local = findings.is_empty() && probes.nodes.iter().any(|(_, probe)| probe.is_confirmed());
    if !probes.services[0].is_confirmed() && !is_local {
        return findings;
    }

    for (slot, probe) in probes.nodes.iter().filter(|(slot, _)| states.claims(Service::Sql, *slot)) {
        let Some(why) = probe.failure() else { continue };
        let restart = || {
            if states.report(Service::Sql).is_some() {
                return restart_server(ctx, Service::Sql, *slot);
            }
            format!(
                "restart it: {} && {}",
                ctx.command(&format!("stop {slot}")),
                ctx.command(&format!("start {slot}"))
            )
        };
        let next =
            named(probe).and_then(|cause| cause.next).or_else(|| states.is_undisturbed().then(restart));
        let found = format!(
            "{slot} says that it serves, but its own SQL clients get no write acknowledged: {}.",
            why.trim_end_matches('.')
        );
        findings.push(Finding { about: "sql", serious: true, found, next });
    }
    findings
}

fn of_service(
    states: &States,
    provider: &dyn Provider,
    probe: &Probe,
    findings: &[Finding],
) -> ServiceReading {
    let service = provider.service();
    let (available, cause) = match probe {
        Probe::Withheld(why) => (
            states.claim_writes(service)
                || !states.report(service).is_none_or(|it| it.split_off().is_empty()),
            Some(why.as_str()),
        ),
        tried => (tried.is_confirmed(), tried.failure()),
    };

    let lacks_server = states.cluster.slots().iter().any(|slot| !states.claims(service, *slot));
    let is_harmed = findings.iter().any(|finding| finding.serious && concerns(finding, service));
    let has_defect = cause.is_some() || lacks_server || is_harmed || !states.view.faults.is_empty();
    ServiceReading {
        service: service_word(service),
        program: provider.program(),
        level: Level::of(available, has_defect),
        available,
        observed: !matches!(probe, Probe::Withheld(_)),
        cause: cause.map(str::to_owned),
    }
}

impl Reading {
    pub fn of(ctx: &Context, states: &States, probes: &Probes) -> Reading {
        let providers = states.services.all();
        let mut blockers = states.dead_ends(ctx, states.cluster.slots());
        for slot in states.cluster.slots() {
            blockers.extend(providers.iter().filter_map(|provider| provider.delay(ctx, states, *slot)));
        }
        let of_states = providers.iter().flat_map(|provider| provider.findings(ctx, states));
        let all = blockers.iter().cloned().chain(of_probes(ctx, states, probes)).chain(of_states);

        let mut findings: Vec<Finding> = Vec::new();
        for finding in all.chain(findings::of_nodes(ctx, &states.accounts)) {
            if findings.iter().all(|known| known.found != finding.found) {
                findings.push(finding);
            }
        }
        findings.sort_by_key(|finding| !finding.serious);

        let judge =
            |(provider, probe): (&&dyn Provider, &Probe)| of_service(states, *provider, probe, &findings);
        let services: Vec<ServiceReading> = providers.iter().zip(&probes.services).map(judge).collect();
        let has_defect = !states.is_whole() || services.iter().any(|it| it.level != Level::Good);
        let level = Level::of(services.iter().all(|it| it.available), has_defect);

        // Several nodes may have the same one.
        let blockers =
            findings.iter().filter(|it| blockers.iter().any(|blocker| blocker.found == it.found)).count();
        let next = next_steps(ctx, states, level, blockers, &findings);
        let (sentence, notice) = sentence::both(states, level, &services, &findings, next.first());
        Reading { level, sentence, notice, services, findings, next }
    }

    /// True while all services confirm writes.
    pub fn is_available(&self) -> bool {
        self.level != Level::Down
    }
}

/// A bootstrap restarts all, so it comes first. The first `blockers` findings must be mended before any start can succeed.
/// The others need running servers.
fn next_steps(
    ctx: &Context,
    states: &States,
    level: Level,
    blockers: usize,
    findings: &[Finding],
) -> Vec<String> {
    let advice = |finding: &Finding| finding.next.clone().filter(|_| finding.serious);
    let later = findings[blockers..].iter().filter_map(advice);
    let (mut steps, later): (Vec<String>, Vec<String>) =
        later.partition(|next| next.ends_with(&ctx.command("bootstrap")));
    steps.extend(findings[..blockers].iter().filter_map(advice).chain(states.mend(ctx)));

    let (serving, slots) = (states.serving(), states.cluster.slots());
    if let Some(slot) = slots.iter().find(|slot| steps.is_empty() && !serving.contains(slot)) {
        steps.push(format!("wait until {slot} is back: {}", ctx.command(&format!("wait {slot}"))));
    }
    steps.extend(later);
    steps.dedup();

    if steps.is_empty() && !states.is_whole() {
        steps = for_absent_servers(ctx, states);
    }
    if steps.is_empty() && level == Level::Down {
        let loss = if states.report(Service::Cache).is_some() {
            ", which loses the keys that Redis does not save"
        } else {
            ""
        };
        steps.push(format!(
            "if it does not pass, restart the cluster{loss}: {} && {}",
            ctx.command("down"),
            ctx.command("up")
        ));
    }

    if states.services.cache.loss_at_start(ctx, states).is_some() {
        let starts = |step: &&mut String| {
            ["plait up", "plait start", "plait bootstrap"].iter().any(|it| step.contains(it))
        };
        for step in steps.iter_mut().filter(starts) {
            step.insert_str(
                0,
                "wait for the failover of Redis first, or lose the keys that it has not saved; then ",
            );
        }
    }
    steps
}

/// The steps for real servers that run and do not serve. Only those that make progress are waited for.
fn for_absent_servers(ctx: &Context, states: &States) -> Vec<String> {
    let (mut stuck, mut late) = (Vec::new(), Vec::new());
    for (report, slot) in states.reports.iter().flat_map(|report| Slot::ALL.map(|slot| (report, slot))) {
        let (health, restart) = (&report.nodes[slot.at()], restart_server(ctx, report.service, slot));
        if health.is_stuck() {
            stuck.push(format!("the server says \"{}\", so {restart}", health.text));
        } else if !health.serves {
            late.push(format!("if it stays at \"{}\", {restart}", health.text));
        }
    }

    let wait = format!("wait for the servers that are coming back: {}", ctx.command("wait"));
    if stuck.is_empty() { [vec![wait], late].concat() } else { stuck }
}
