//! Makes a scenario's faults on real processes, and waits for the cluster's reaction.

use plait_control::account::{self, Account, statuses};
use plait_control::cluster::{Login, timing_scale};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::faults::{self, Way};
use plait_control::health::{Probe, States};
use plait_control::mysql;
use plait_control::ops::execute::{Executed, execute};
use plait_control::ops::failover;
use plait_control::ports::local;
use plait_control::real::health::Report;
use plait_control::service::{Services, SqlSession};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, NodeState, View};
use plait_scenario::{Action, Service};
use std::time::Duration;

/// Longest waits for a node's status and for the reaction of Plait's nodes, at a timing scale of 1.
/// Some faults, such as a link that is cut in one direction, let the cluster never come to rest.
const STATUS_MAX: Duration = Duration::from_secs(2);
const REACTION_MAX: Duration = Duration::from_secs(10);
/// A node without a leader refuses logins within this time, at a timing scale of 1.
const REFUSAL_MAX: Duration = Duration::from_secs(2);
/// Galera and Sentinel get this time besides. They keep their own time-outs at any timing scale.
const REAL_REACTION_MAX: Duration = Duration::from_secs(80);
/// Galera answers this only after the node has applied all that any node has acknowledged.
const CATCH_UP: &str = "SET wsrep_sync_wait = 1; SELECT 1";

pub struct LiveCluster {
    pub ctx: Context,
    pub scale: u32,
    /// The services that the scenario uses. The first one decides which node is the leader.
    services: Vec<Service>,
    /// Galera has no leader. As at the proxy, one node keeps that role while it serves.
    main: Slot,
    reaction_max: Duration,
    /// False if the reaction to the last action has not come to an end.
    is_at_rest: bool,
}

fn runs(view: &View, slot: Slot) -> bool {
    view.node(slot).state == NodeState::Running
}

fn are_linked(view: &View, a: Slot, b: Slot) -> bool {
    let rules = faults::rules(&view.faults);
    let is_cut = |from, to| rules.get(&Way { from, to }).is_some_and(|rule| rule.cut);
    runs(view, a) && runs(view, b) && !is_cut(a, b) && !is_cut(b, a)
}

/// The nodes that run and reach another one.
fn majority(view: &View) -> Vec<Slot> {
    Slot::ALL.into_iter().filter(|slot| slot.others().any(|other| are_linked(view, *slot, other))).collect()
}

fn log_leader(states: &States) -> Option<Slot> {
    let leaders = states.accounts.iter().filter(|account| account.leads());
    leaders.max_by_key(|account| account.status().map(|it| it.term)).map(|account| account.slot)
}

pub fn cache_primary(states: &States) -> Option<Slot> {
    match states.report(Service::Cache) {
        Some(redis) => Slot::ALL.into_iter().find(|slot| redis.nodes[slot.at()].is_primary),
        None => log_leader(states).filter(|slot| states.accounts[slot.at()].is_cache_primary()),
    }
}

fn nodes_have_reacted(states: &States) -> bool {
    let majority = majority(&states.view);
    let leader = log_leader(states)
        .filter(|slot| majority.contains(slot) && states.accounts[slot.at()].is_cache_primary());
    if leader.is_none() && !majority.is_empty() {
        return false;
    }

    states.accounts.iter().filter(|account| runs(&states.view, account.slot)).all(|account| {
        if leader.is_some_and(|leader| are_linked(&states.view, leader, account.slot)) {
            account.serves() && account.leader() == leader
        } else {
            account.answered() && !account.serves() && account.leader().is_none()
        }
    })
}

fn galera_has_reacted(view: &View, galera: &Report) -> bool {
    let majority = majority(view);
    Slot::ALL.into_iter().filter(|slot| runs(view, *slot)).all(|slot| {
        let health = &galera.nodes[slot.at()];
        let size = health.number("wsrep_cluster_size").unwrap_or_default();
        if majority.contains(&slot) {
            health.serves && !health.holds_writes && size == majority.len() as u64
        } else {
            // A server stays Primary alone if the others have left in order.
            size <= 1
        }
    })
}

fn redis_has_reacted(states: &States, redis: &Report) -> bool {
    let majority = majority(&states.view);
    let Some(primary) = cache_primary(states).filter(|slot| majority.contains(slot)) else {
        return majority.is_empty();
    };
    majority.iter().all(|slot| redis.nodes[slot.at()].serves || !are_linked(&states.view, primary, *slot))
}

impl LiveCluster {
    /// Takes a cluster that has just started.
    pub async fn led_by_n1(ctx: &Context, services: Vec<Service>) -> Res<LiveCluster> {
        let n1 = Slot::ALL[0];
        let scale = timing_scale(&ctx.place, n1);
        let mut reaction_max = REACTION_MAX * scale;
        if !Services::at(&ctx.place)?.share_one_log() {
            reaction_max += REAL_REACTION_MAX;
        }

        let mut cluster =
            LiveCluster { ctx: ctx.clone(), scale, services, main: n1, reaction_max, is_at_rest: true };
        cluster.settle().await?;
        failover::hand_over(ctx, Some(n1)).await?;
        cluster.settle().await?;
        Ok(cluster)
    }

    /// Unlike [`States::of`], it waits long for a node that runs, and not at all for one that is paused.
    pub async fn states(&self) -> Res<States> {
        let place = &self.ctx.place;
        let overview = talk::overview(place).await?;
        let account = async |slot: Slot| match overview.view.node(slot).state {
            NodeState::Running => account::one(place, slot, STATUS_MAX * self.scale).await,
            state => Account::new(slot, Err(state.word().to_owned())),
        };

        let [n1, n2, n3] = Slot::ALL.map(account);
        let accounts = async { tokio::join!(n1, n2, n3).into() };
        Box::pin(States::with(place, overview.view.clone(), overview.units.clone(), accounts)).await
    }

    /// Returns the first states that meet a condition, or the last ones as an error.
    async fn wait_until(&self, holds: &dyn Fn(&States) -> bool) -> Res<Result<States, States>> {
        let look = async || {
            let states = self.states().await?;
            Ok(if holds(&states) { Ok(states) } else { Err(states) })
        };
        self.ctx.until(self.reaction_max, look).await
    }

    pub async fn act(&mut self, action: &Action) -> Res<()> {
        let ctx = &self.ctx;
        let action = match *action {
            Action::Start(slot) => match talk::view(&ctx.place).await?.node(slot).state {
                NodeState::Running => return Ok(()),
                NodeState::Paused => &Action::Resume(slot),
                _ => action,
            },
            // The Sentinels choose the primary.
            Action::Failover(_) if Services::at(&ctx.place)?.real().contains(&Service::Cache) => {
                &Action::Failover(None)
            }
            _ => action,
        };

        if let Executed::Moved(moved) = Box::pin(execute(ctx, action, false)).await? {
            self.main = moved.to;
        }
        Ok(())
    }

    /// True if a majority serves, provided that there is one, and each other node knows that it is cut off.
    fn has_reacted(&self, states: &States) -> bool {
        let mut reports = self.services.iter().filter_map(|service| states.report(*service));
        nodes_have_reacted(states)
            && reports.all(|report| match report.service {
                Service::Sql => galera_has_reacted(&states.view, report),
                _ => redis_has_reacted(states, report),
            })
    }

    /// A node without a leader first hopes for an election, and its status does not show when it gives up. A login does.
    async fn await_refusals(&self, states: &States) -> Res<()> {
        let login = Login::told(&self.ctx.place)?;
        let patience = REFUSAL_MAX * self.scale;
        for account in states.accounts.iter().filter(|it| it.answered() && !it.serves()) {
            let address = local(states.cluster.block().sql(account.slot));
            let refuses = async || Ok(mysql::ping(address, &login, patience).await.is_err());
            self.ctx.until_true(patience, refuses).await?;
        }
        Ok(())
    }

    pub async fn settle(&mut self) -> Res<States> {
        let reaction = self.wait_until(&|states| self.has_reacted(states)).await?;
        self.is_at_rest = reaction.is_ok();
        let (Ok(states) | Err(states)) = reaction;

        if !self.is_at_rest && states.is_undisturbed() {
            let idle = states.accounts.iter().filter(|account| !account.serves());
            let mut reasons: Vec<String> = idle.map(|it| format!("{}: {}", it.slot, it.why_not())).collect();
            reasons.extend(states.reports.iter().map(Report::sentence));

            let what = format!("the cluster has not recovered after {} s", self.reaction_max.as_secs());
            return Err(
                Fail::timeout(what, reasons.join("\n")).next("on a busy machine: --set timing_scale=4")
            );
        }

        if states.report(Service::Sql).is_none() {
            self.await_refusals(&states).await?;
        }
        self.main = self.leader_in(&states).unwrap_or(self.main);
        Ok(states)
    }

    /// On a busy machine, a node may miss a lease without any fault. This waits for it.
    async fn steady_states(&self) -> Res<States> {
        let (Ok(states) | Err(states)) =
            self.wait_until(&|it| !self.is_at_rest || self.has_reacted(it)).await?;
        Ok(states)
    }

    fn leader_in(&self, states: &States) -> Option<Slot> {
        match self.services.first() {
            Some(Service::Sql) if states.report(Service::Sql).is_some() => {
                [self.main].into_iter().chain(Slot::ALL).find(|slot| states.claims(Service::Sql, *slot))
            }
            Some(Service::Cache) => cache_primary(states),
            _ => log_leader(states),
        }
    }

    pub async fn leader(&self) -> Option<Slot> {
        self.leader_in(&self.steady_states().await.ok()?)
    }

    /// The nodes that serve, once they have applied all acknowledged writes.
    pub async fn serving(&self) -> Res<Vec<Slot>> {
        let before = self.steady_states().await?;
        let mut serving = Slot::ALL.to_vec();
        serving.retain(|slot| self.services.iter().all(|service| before.claims(*service, *slot)));

        if self.services.contains(&Service::Sql) && before.report(Service::Sql).is_some() {
            for slot in &serving {
                // If the server has failed meanwhile, the caller's next request shows that.
                if let Ok(mut session) = SqlSession::open(&self.ctx.place, *slot).await {
                    let _ = session.sql(CATCH_UP).await;
                }
            }
        }

        let committed = statuses(&before.accounts).map(|it| it.commit_index).max().unwrap_or_default();
        let has_replicas = self.services.contains(&Service::Cache) && serving.len() > 1;
        let is_level = |now: &States| {
            let redis = now.report(Service::Cache).zip(before.report(Service::Cache));
            statuses(&now.accounts).all(|it| !it.ready || it.applied_index >= committed)
                && redis.is_none_or(|(now, before)| !has_replicas || now.has_caught_up_with(before))
        };
        self.wait_until(&is_level).await.map(|_| serving)
    }

    /// Lets a node that serves acknowledge a write which changes no data.
    pub async fn round_trip(&self, service: Service, node: Slot) {
        if let Ok(states) = self.states().await
            && states.claims(service, node)
        {
            Probe::send(&self.ctx, &states, states.services.all()[service as usize], Some(node)).await;
        }
    }
}
