//! Redis with Sentinel as the cache.

use super::{Cache, Comparison, Provider, caught_up, odd_one, resp, restart_server};
use crate::context::Context;
use crate::fail::{Code, Fail, Finding, Res};
use crate::health::{Attempt, Probe, States};
use crate::home::Place;
use crate::ops::failover::{FAILOVER_MAX, Moved};
use crate::real::health::Report;
use crate::real::{self, Service, transfer};
use crate::slot::Slot;
use futures_util::future::join_all;
use plait_library::resp::Answer;
use plait_proto::doors;
use std::ffi::OsString;
use std::time::{Duration, Instant};
use tonic::async_trait;

const LOOK_EVERY: Duration = Duration::from_millis(20);
/// Longest time in which a server sums up all its keys.
const DIGEST_MAX: Duration = Duration::from_secs(60);
const MAY_LOSE: &str = "Redis loses what the old primary acknowledges until the Sentinels make it a replica, which takes some seconds.";

pub(super) struct Redis;

fn primary(report: &Report) -> Option<Slot> {
    Slot::ALL.into_iter().find(|slot| report.nodes[slot.at()].is_primary)
}

fn restart(ctx: &Context, slot: Slot) -> String {
    ["heal", &format!("kill {slot}/redis"), "up"].map(|words| ctx.command(words)).join(" && ")
}

/// A server's digest of all its keys, values and times to live.
async fn digest(place: &Place, port: u16, command: &str) -> Result<String, String> {
    let ask = async { resp::open(place, port).await?.ask(&[command, "DIGEST"]).await };
    match tokio::time::timeout(DIGEST_MAX, ask).await {
        Ok(Ok(Answer::Text(digest))) => Ok(digest),
        Ok(Ok(Answer::Error(refusal))) => Err(refusal),
        Ok(Err(error)) => Err(error.to_string()),
        _ => Err("no digest came".to_owned()),
    }
}

async fn digests(ctx: &Context, states: &States, slots: &[Slot]) -> Result<Vec<(Slot, String)>, String> {
    let command = real::debug_command(&ctx.place).map_err(|fail| fail.why)?;
    let one = async |slot: Slot| {
        Ok((slot, digest(&ctx.place, states.cluster.block().port(&doors::REPLICA, slot), &command).await?))
    };
    join_all(slots.iter().copied().map(one)).await.into_iter().collect()
}

#[async_trait]
impl Provider for Redis {
    fn service(&self) -> Service {
        Service::Cache
    }

    async fn probe(&self, attempt: &Attempt<'_>, node: Option<Slot>) -> Probe {
        let servers = attempt.states.report(Service::Cache).into_iter().flat_map(|report| &report.nodes);
        let used_bytes =
            servers.filter(|it| it.is_primary).find_map(|it| it.number("used_memory")).unwrap_or_default();
        resp::probe(attempt, resp::door(attempt, node), used_bytes).await
    }

    fn dead_end(&self, ctx: &Context, states: &States, slot: Slot) -> Option<Finding> {
        let report = states.report(Service::Cache)?;
        let primary = primary(report).filter(|primary| report.nodes[primary.at()].drops_replicas())?;
        (slot != primary && !report.nodes[slot.at()].serves).then(|| Finding {
            about: "cache",
            serious: true,
            found: format!(
                "Redis on {primary} drops its replicas again and again: the writes during a full sync exceed its \
                 client-output-buffer-limit for replicas."
            ),
            next: Some(format!(
                "write less, or raise that limit: {}",
                ctx.command(r#"cache CONFIG SET client-output-buffer-limit "replica 0 0 0""#)
            )),
        })
    }

    fn delay(&self, ctx: &Context, states: &States, slot: Slot) -> Option<Finding> {
        let is_busy = states.report(Service::Cache)?.nodes[slot.at()].text.starts_with("BUSY");
        is_busy.then(|| Finding {
            about: "cache",
            serious: true,
            found: format!("Redis on {slot} runs a long script, and refuses other commands."),
            next: Some(format!(
                "wait for its end, or kill the server, which loses the unsaved keys unless a replica has taken over: {}",
                restart(ctx, slot)
            )),
        })
    }

    fn findings(&self, ctx: &Context, states: &States) -> Vec<Finding> {
        let Some(report) = states.report(Service::Cache) else { return Vec::new() };
        let of_server = |slot: Slot| {
            let (health, about, serious) = (&report.nodes[slot.at()], "cache", true);
            if health.is_primary && health.is_out_of_memory() {
                return Some(resp::full(ctx, health.number("used_memory").unwrap_or_default()));
            }
            (health.fact("role") == "master" && !health.is_primary).then(|| {
                let found = format!(
                    "Redis on {slot} is a second primary. The writes that it acknowledges will be lost."
                );
                let [heal, up] = ["heal", "up"].map(|words| ctx.command(words));
                // Under CLIENT PAUSE, the commands of the Sentinels wait too.
                let next = match health.number("blocked_clients") {
                    Some(1..) => format!("restart it as a replica: {}", restart(ctx, slot)),
                    _ => format!("let the Sentinels make it a replica: {heal} && {up}"),
                };
                Finding { about, serious, found, next: Some(next) }
            })
        };
        let loss = self.loss_at_start(ctx, states).map(|found| Finding {
            about: "cache",
            serious: false,
            found,
            next: None,
        });
        Slot::ALL.into_iter().filter_map(of_server).chain(loss).collect()
    }

    fn summary(&self, states: &States) -> Vec<String> {
        let main = states.view.doors.get(doors::CACHE_FRONT.name).and_then(|door| door.main);
        let main = main.map_or_else(|| "no node".to_owned(), |slot| slot.to_string());
        vec![format!(
            "The cache's proxy, port {}, leads to {main}.",
            states.cluster.block().front(&doors::CACHE_FRONT)
        )]
    }

    async fn compare(&self, ctx: &Context, states: &States) -> Res<Comparison> {
        let compare = async {
            let slots = caught_up(ctx, states, Service::Cache).await?;
            let first = match digests(ctx, states, &slots).await {
                Err(refusal) if refusal.starts_with("ERR") => {
                    return Ok(Comparison::Equal(
                        "only the positions of Redis, whose DEBUG is turned off".to_owned(),
                    ));
                }
                first => first?,
            };
            let Some(slot) = odd_one(&first) else {
                return Ok(Comparison::Equal("the digests of all keys".to_owned()));
            };

            // A difference counts only if it stays after the replicas have caught up once more.
            caught_up(ctx, &States::of(&ctx.place).await.map_err(|fail| fail.why)?, Service::Cache).await?;
            if digests(ctx, states, &slots).await? != first {
                return Err("keys of Redis are being written".to_owned());
            }

            let is_primary = states.report(Service::Cache).and_then(primary) == Some(slot);
            let replicas = slots.iter().filter(|other| (**other == slot) != is_primary);
            let next = replicas.map(|replica| super::refill(ctx, *replica)).collect::<Vec<_>>().join(" && ");
            let found = format!("The keys of Redis on {slot} differ from those on another node.");
            Ok(Comparison::Differ(
                Finding {
                    about: "cache",
                    serious: true,
                    found,
                    next: Some(format!("copy those of the primary again: {next}")),
                },
                Some(slot),
            ))
        };
        Ok(compare.await.unwrap_or_else(Comparison::Open))
    }

    async fn backup_words(&self, place: &Place, states: &States, _: Slot) -> Res<Vec<OsString>> {
        let report = states.report(Service::Cache).expect("Redis has a report");
        let source = primary(report).filter(|slot| report.nodes[slot.at()].serves);
        let source =
            source.ok_or_else(|| Fail::state("the keys of Redis were not read", report.sentence()))?;
        Ok(vec!["--redis".into(), transfer::save_cache(place, source).await?.into()])
    }
}

#[async_trait]
impl Cache for Redis {
    async fn reset_login(&self, ctx: &Context) -> Res<()> {
        Err(Fail::state("--reset-login does not work on Redis", "it reads its login when it starts")
            .next(self.login_remedy(ctx)))
    }

    fn login_remedy(&self, ctx: &Context) -> String {
        format!(
            "undo the change, or {}",
            restart_server(ctx, Service::Cache, real::cache_primary(&ctx.place))
        )
    }

    fn loss_at_start(&self, ctx: &Context, states: &States) -> Option<String> {
        let slot = real::cache_primary(&ctx.place);
        let has_ended =
            states.units.iter().any(|unit| unit.name == format!("{slot}/redis") && !unit.state.up());
        has_ended.then(|| {
            format!("Redis on {slot} is still the primary. If it starts before a failover, all copies lose the keys that it has not saved.")
        })
    }

    async fn fail_over(&self, ctx: &Context, wanted: Option<Slot>) -> Res<Moved> {
        let states = States::of(&ctx.place).await?;
        let failed = |code, why: &str| {
            Fail::new(code, "the cache has no new primary", why).next(ctx.command("status"))
        };
        let from = states.report(Service::Cache).and_then(primary);
        let from = from.ok_or_else(|| failed(Code::WrongState, "no node is the primary now"))?;
        if wanted == Some(from) {
            return Ok(Moved { from, to: from, took: Duration::ZERO, warning: None });
        }
        if wanted.is_some() {
            let fail = Fail::state(
                "`failover cache --to` does not work on Redis",
                "its Sentinels choose the primary",
            );
            return Err(fail.next(ctx.command("failover cache")));
        }

        let began = Instant::now();
        real::fail_over(&ctx.place, from).await?;
        while began.elapsed() < ctx.patience(FAILOVER_MAX) {
            let report = Report::of(&ctx.place, states.cluster.block(), &states.units, Service::Cache).await;
            if let Some(to) = primary(&report).filter(|to| *to != from) {
                return Ok(Moved { from, to, took: began.elapsed(), warning: Some(MAY_LOSE) });
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Err(failed(Code::TimedOut, "no replica has taken over"))
    }
}
