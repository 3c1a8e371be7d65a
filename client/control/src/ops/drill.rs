//! `plait drill` shows what an application notices when its database node fails.
//!
//! A simulated shop writes orders through the SQL front door, sequentially on one connection, as most
//! applications do. Meanwhile the drill causes four failures in turn: the node behind the front door is
//! killed, stopped, cut off and frozen. For each failure, the drill shows how long orders had to wait, and
//! how often the application lost its connection or an answer. At the end, every confirmed order must be in
//! the database.

use crate::cluster::{Cluster, Login};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::faults;
use crate::mysql::{Connection, Failure};
use crate::ops::ready;
use crate::ports::local;
use crate::slot::Slot;
use crate::supervise::talk::{self, Ask};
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
const DEED_MAX: Duration = Duration::from_secs(15);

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
    make_table(door, &login).await?;
    let shop = Shop::default();
    let drills = async {
        let mut noticed = Vec::new();
        let mut result = Ok(());
        for deed in deeds {
            match one(ctx, &cluster, &shop, *deed).await {
                Ok(one) => noticed.push(one),
                Err(fail) => {
                    result = Err(fail);
                    break;
                }
            }
        }
        shop.over.set(true);
        result.map(|()| noticed)
    };
    let (noticed, ()) = tokio::join!(drills, sell(&shop, door, &login));
    let noticed = noticed?;
    let open = shop.open.take();
    let there = orders(&cluster, &login, &open).await?;
    let confirmed = shop.confirmed.get();
    Ok(Drill { noticed, confirmed, without_answer: open.len(), there })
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
async fn one(ctx: &Context, cluster: &Cluster, shop: &Shop, deed: Deed) -> Res<Noticed> {
    let view = talk::view(&ctx.place).await?;
    let node = view.front().main.ok_or_else(|| {
        Fail::state("the front door leads nowhere", "no node is ready").next(ctx.command("status"))
    })?;
    let step = ctx.step("drill", format!("{node} is {}", deed.words()));
    shop.times.borrow_mut().clear();
    let (lost, open) = (shop.connections_lost.get(), shop.open.borrow().len());
    tokio::time::sleep(CALM).await;
    let began = Instant::now();
    let fault = talk::deed(&ctx.place, &ask(deed, node), DEED_MAX).await?;
    // The failure lasts until the other nodes confirm orders again.
    let back = loop {
        let last = shop.times.borrow().last().copied();
        if began.elapsed() >= CALM * 2 && last.is_some_and(|last| last.elapsed() < CALM / 4) {
            break Ok(());
        }
        if began.elapsed() > OUTAGE_MAX {
            break Err(Fail::timeout(
                format!(
                    "no order was confirmed for {} s after {node} was {}",
                    OUTAGE_MAX.as_secs(),
                    deed.words()
                ),
                "two of three nodes should be enough",
            )
            .next(ctx.command("status")));
        }
        tokio::time::sleep(PACE).await;
    };
    let times = shop.times.borrow().clone();
    let noticed = Noticed {
        deed,
        node,
        wait: longest(&times),
        connections_lost: shop.connections_lost.get() - lost,
        open: shop.open.borrow().len() - open,
    };
    for ask in undo(deed, node, fault.faults) {
        talk::deed(&ctx.place, &ask, DEED_MAX).await?;
    }
    back?;
    for slot in Slot::ALL {
        ready::node(ctx, cluster.block(), slot, Instant::now() + BACK_MAX, |_| {}).await?;
    }
    step.done(&format!("orders waited {}", text::span(noticed.wait)));
    Ok(noticed)
}

fn ask(deed: Deed, slot: Slot) -> Ask {
    match deed {
        Deed::Kill => Ask::Kill { slot },
        Deed::Stop => Ask::Stop { slot, patience_ms: (DEED_MAX / 2).as_millis() as u64 },
        Deed::Pause => Ask::Pause { slot },
        Deed::Cut => {
            let others: Vec<String> = slot.others().map(|other| other.to_string()).collect();
            let links = format!("{slot}|{}", others.join(","));
            let rule = plait_library::LinkRule { cut: true, ..Default::default() };
            let ways = faults::ways(&links).expect("these are links");
            Ask::Fault { text: format!("cut {links}"), ways, rule, clocks: Vec::new() }
        }
    }
}

fn undo(deed: Deed, slot: Slot, made: Vec<String>) -> Vec<Ask> {
    match deed {
        Deed::Kill | Deed::Stop => vec![Ask::Start { slot, alone: false, refill: false }],
        Deed::Pause => vec![Ask::Resume { slot }],
        Deed::Cut => made.into_iter().map(|id| Ask::Heal { id: Some(id) }).collect(),
    }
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
