//! `plait drill` shows what an application notices when its database node fails.
//!
//! A simulated shop writes orders through the SQL front door, sequentially on one connection, as most
//! applications do. Meanwhile the drill causes four failures in turn: the node behind the front door is
//! killed, stopped, cut off and frozen. For each failure, the drill shows how long orders had to wait, and
//! how often the application lost its connection or an answer. At the end, every confirmed order must be in
//! the database.

use crate::cluster::{Cluster, Login};
use crate::context::{Context, Step};
use crate::fail::{Fail, Res};
use crate::mysql::{Connection, Failure};
use crate::operation::{self, Run, Title};
use crate::ops::mend::Mend;
use crate::ops::{node, ready};
use crate::ports::local;
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState};
use crate::text::{self};
use plait_library::Value;
use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const TABLE: &str = "plait_drill";
/// Time during which orders are written before each failure.
const CALM: Duration = Duration::from_secs(1);
/// Pause between two orders.
const PACE: Duration = Duration::from_millis(2);
/// Longest wait for one answer, or for a login.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// The drill gives up after this time without a confirmed order.
const OUTAGE_MAX: Duration = Duration::from_secs(60);
/// Timeout for the failed node to serve again.
const BACK_MAX: Duration = Duration::from_secs(60);

/// A failure that the drill causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Deed {
    /// Its process is ended at once
    Kill,
    /// Its process is stopped in order, as for an update
    Stop,
    /// Its links to the other nodes are cut
    Cut,
    /// Its process is frozen
    Pause,
}

impl Deed {
    pub fn words(self) -> &'static str {
        match self {
            Deed::Kill => "killed",
            Deed::Stop => "stopped in order",
            Deed::Cut => "cut off from the others",
            Deed::Pause => "frozen",
        }
    }
}

/// Counts of the orders so far.
#[derive(Default)]
struct Shop {
    /// Number of the last order.
    order: Cell<u64>,
    confirmed: Cell<u64>,
    /// Orders whose outcome is unknown: they were sent, and no answer came.
    open: RefCell<Vec<u64>>,
    connections_lost: Cell<u64>,
    /// Times at which orders were confirmed since the last failure began.
    times: RefCell<Vec<Instant>>,
    over: Cell<bool>,
}

/// Effects of one failure on the orders.
pub struct Noticed {
    pub deed: Deed,
    pub node: Slot,
    /// The longest time without a confirmed order.
    pub wait: Duration,
    pub connections_lost: u64,
    pub open: usize,
}

pub struct Drill {
    pub noticed: Vec<Noticed>,
    pub confirmed: u64,
    pub without_answer: usize,
    /// Number of orders in the table, without those that got no answer. It must equal `confirmed`.
    pub there: u64,
}

/// Causes these failures one after the other, or all four if none is named.
pub async fn drill(ctx: &Context, deeds: &[Deed]) -> Res<Drill> {
    crate::cluster::need_three(&ctx.place, "the drill shows how the other nodes take over")?;
    let cluster = Cluster::load(&ctx.place)?;
    let login = Login::told(&ctx.place)?;
    let door = local(cluster.block().door());
    let all = &[Deed::Kill, Deed::Stop, Deed::Cut, Deed::Pause];
    let deeds = if deeds.is_empty() { all } else { deeds };
    let check = async {
        // One more failure would stop the cluster.
        let view = talk::view(&ctx.place).await?;
        let is_out = |slot| {
            view.node(slot).state != NodeState::Running || crate::faults::is_cut_off(&view.faults, slot)
        };
        if let Some(slot) = Slot::ALL.into_iter().find(|slot| is_out(*slot)) {
            let state = Some(view.node(slot).state).filter(|state| *state != NodeState::Running);
            let why = format!("{slot} is {}", state.map_or("cut off", NodeState::word));
            let mend = format!("{} && {}", ctx.command("heal"), ctx.command("up"));
            return Err(Fail::state("a drill begins with three nodes that serve", why).next(mend));
        }
        all_serve(ctx, &cluster).await
    };
    let steps = async |run: &Run<'_>, ()| {
        make_table(door, &login).await?;
        let shop = Shop::default();
        let drills = async {
            let mut noticed = Vec::new();
            for deed in deeds {
                noticed.push(one(run, &cluster, &shop, *deed).await?);
            }
            shop.over.set(true);
            Ok(noticed)
        };
        let selling = async {
            sell(&shop, door, &login).await;
            Ok(())
        };
        let (noticed, ()) = tokio::try_join!(drills, selling)?;
        let open = shop.open.take();
        let there = orders(&cluster, &login, &open).await?;
        Ok(Drill { noticed, confirmed: shop.confirmed.get(), without_answer: open.len(), there })
    };
    operation::run(ctx, Title::new("drill"), check, steps).await
}

async fn all_serve(ctx: &Context, cluster: &Cluster) -> Res<()> {
    for slot in Slot::ALL {
        ready::node(ctx, cluster.block(), slot, Instant::now() + ctx.patience(BACK_MAX), |_| {}).await?;
    }
    Ok(())
}

async fn make_table(door: SocketAddr, login: &Login) -> Res<()> {
    let made = async {
        let mut connection = Connection::open(door, login).await?;
        for sql in [
            format!("DROP TABLE IF EXISTS {TABLE}"),
            format!("CREATE TABLE {TABLE} (id BIGINT PRIMARY KEY, item VARCHAR(20) NOT NULL)"),
        ] {
            connection.execute(&sql).await.map_err(Failure::why)?;
        }
        Ok::<_, String>(())
    };
    let made =
        tokio::time::timeout(ANSWER_MAX, made).await.unwrap_or_else(|_| Err("no answer in time".into()));
    made.map_err(|why| {
        Fail::state("the drill can't make its table", why).next("plait status").next("plait up")
    })
}

/// Writes orders until the drill is over. An unanswered order is not retried, because it could be applied
/// twice.
async fn sell(shop: &Shop, door: SocketAddr, login: &Login) {
    let mut connection: Option<Connection> = None;
    while !shop.over.get() {
        let Some(open) = &mut connection else {
            let opened = tokio::time::timeout(ANSWER_MAX, Connection::open(door, login)).await;
            connection = opened.ok().and_then(Result::ok);
            if connection.is_none() {
                tokio::time::sleep(PACE).await;
            }
            continue;
        };
        let id = shop.order.get() + 1;
        shop.order.set(id);
        let sql = format!("INSERT INTO {TABLE} VALUES ({id}, 'a book')");
        let answer = tokio::time::timeout(ANSWER_MAX, open.execute(&sql)).await;
        match answer.unwrap_or_else(|_| Err(Failure::Lost("no answer in time".into()))) {
            Ok(()) => {
                shop.confirmed.set(shop.confirmed.get() + 1);
                shop.times.borrow_mut().push(Instant::now());
            }
            Err(Failure::Refused(_)) => {}
            Err(Failure::Lost(_)) => {
                shop.open.borrow_mut().push(id);
                shop.connections_lost.set(shop.connections_lost.get() + 1);
                connection = None;
            }
        }
        tokio::time::sleep(PACE).await;
    }
}

/// Causes one failure of the node behind the front door, waits until orders are confirmed again, and then
/// undoes the failure.
async fn one(run: &Run<'_>, cluster: &Cluster, shop: &Shop, deed: Deed) -> Res<Noticed> {
    let ctx = run.ctx;
    let main =
        ctx.until(ANSWER_MAX, async || Ok(talk::view(&ctx.place).await?.front().main.ok_or(()))).await?;
    let node = main.map_err(|()| {
        Fail::state("the front door leads nowhere", "no node is ready").next(ctx.command("status"))
    })?;
    let mend = Mend::of(ctx, node).await?;
    let fail = async |step: &Step<'_>| {
        shop.times.borrow_mut().clear();
        let (lost, open) = (shop.connections_lost.get(), shop.open.borrow().len());
        tokio::time::sleep(CALM).await;
        run.on_failure(&mend)?;
        let began = Instant::now();
        match deed {
            Deed::Kill => node::kill(ctx, node).await?,
            Deed::Stop => node::stop(ctx, node).await?,
            Deed::Pause => node::pause(ctx, node).await?,
            Deed::Cut => Mend::cut(ctx, node).await?,
        };
        // The failure lasts until the other nodes confirm orders again.
        let is_back = async || {
            let last = shop.times.borrow().last().copied();
            Ok(began.elapsed() >= CALM * 2 && last.is_some_and(|last| last.elapsed() < CALM / 4))
        };
        if !ctx.until_true(OUTAGE_MAX, is_back).await? {
            let what = format!(
                "no order was confirmed for {} s after {node} was {}",
                OUTAGE_MAX.as_secs(),
                deed.words()
            );
            return Err(
                Fail::timeout(what, "two of three nodes should be enough").next(ctx.command("status"))
            );
        }
        let wait = longest(&shop.times.borrow());
        step.gives(&format!("orders waited {}", text::span(wait)));
        let (connections_lost, open) = (shop.connections_lost.get() - lost, shop.open.borrow().len() - open);
        Ok(Noticed { deed, node, wait, connections_lost, open })
    };
    let noticed = run.step("drill", format!("{node} is {}", deed.words()), fail).await?;
    mend.now(ctx).await?;
    run.settle()?;
    ctx.unless_cancelled(all_serve(ctx, cluster)).await.map(|()| noticed)
}

/// The longest gap between two consecutive times.
fn longest(times: &[Instant]) -> Duration {
    times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

/// Counts the orders in the table, without those whose outcome was unknown.
async fn orders(cluster: &Cluster, login: &Login, open: &[u64]) -> Res<u64> {
    let failed = |error: plait_library::Error| {
        Fail::state("the orders can't be counted", error.to_string()).next("plait status")
    };
    let [client, ..] = login.clients(cluster.block());
    let mut session = client.session().await.map_err(failed)?;
    // The `NOT IN` list starts with a dummy 0, so that it is never empty. No order has the number 0.
    let open: String = open.iter().map(|id| format!(", {id}")).collect();
    let sql = format!("SELECT COUNT(*) FROM {TABLE} WHERE id NOT IN (0{open})");
    let done = session.sql(&sql).await.map_err(failed)?;
    let cell = done.results.first().and_then(|result| result.rows.first()?.first().and_then(Value::int));
    u64::try_from(cell.unwrap_or_default()).map_err(|e| Fail::bug("a count is negative", e))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_is_the_longest_gap() {
        let zero = Instant::now();
        let times = [0, 10, 450, 460].map(|ms| zero + Duration::from_millis(ms));
        assert_eq!(longest(&times), Duration::from_millis(440));
        assert_eq!(longest(&[]), Duration::ZERO);
    }
}
