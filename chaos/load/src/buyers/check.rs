//! Compares the answers that buyers got with the orders and invoices that each node holds at the end.

use super::pool::Pool;
use super::records::Order;
use super::{Records, Stock};
use crate::client::Network;
use crate::orders::numbers;
use crate::tasks::{Tasks, within};
use crate::{Outcome, Service, Slot};
use serde::Serialize;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A node gets this long to answer, and to apply the last orders. Galera does that after it has acknowledged them.
const SETTLE_MAX: Duration = Duration::from_secs(4);
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// Longest time for reading all orders and invoices of a node that answers.
const READ_MAX: Duration = Duration::from_secs(300);
/// With fewer acknowledged orders there is no verdict.
const ORDERS_MIN: usize = 3;

#[derive(Debug, Default, Clone, Serialize)]
pub struct Findings {
    /// The guarantees that were checked.
    #[serde(skip)]
    pub kept: String,
    #[serde(skip)]
    pub violations: Vec<String>,
    #[serde(skip)]
    pub doubts: Vec<String>,
    pub checked_on: Vec<String>,
    /// The nodes that could not be read, each with the reason.
    pub not_checked: BTreeMap<String, String>,
    /// Number of orders with an unknown outcome that are stored.
    pub unknown_done: Option<u64>,
}

/// The data of one node.
#[derive(Debug, Default)]
pub(super) struct Stored {
    /// The visit and the id of each row.
    pub rows: Vec<(u64, u64)>,
    pub invoices: BTreeSet<u64>,
}

/// One sentence for each kind of order that contradicts its answer, the worst first.
pub(super) fn compare(orders: &BTreeMap<u64, Order>, stored: &Stored) -> Vec<String> {
    let mut ids_of: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
    for (visit, id) in &stored.rows {
        ids_of.entry(*visit).or_default().push(*id);
    }

    let mut lost = Vec::new();
    let mut without_invoice = Vec::new();
    for (visit, order) in orders.iter().filter(|(_, order)| order.outcome == Outcome::Yes) {
        let ids = ids_of.get(visit).map_or(&[][..], Vec::as_slice);
        match order.id {
            Some(id) if !ids.contains(&id) => lost.push(*visit),
            Some(id) if !stored.invoices.contains(&id) => without_invoice.push(*visit),
            None if ids.is_empty() => lost.push(*visit),
            _ => {}
        }
    }

    let is_refused = |visit: &u64| orders.get(visit).is_some_and(|order| order.outcome == Outcome::No);
    let refused: Vec<u64> = ids_of.keys().copied().filter(is_refused).collect();
    let unplaced: Vec<u64> = ids_of.keys().copied().filter(|visit| !orders.contains_key(visit)).collect();
    let doubled: Vec<u64> = ids_of.iter().filter(|(_, ids)| ids.len() > 1).map(|(visit, _)| *visit).collect();

    let kinds = [
        (lost, "acknowledged order is lost", "acknowledged orders are lost"),
        (without_invoice, "acknowledged order has no invoice", "acknowledged orders have no invoice"),
        (refused, "refused order is stored", "refused orders are stored"),
        (unplaced, "order is stored that no buyer placed", "orders are stored that no buyer placed"),
        (doubled, "order is stored more than once", "orders are stored more than once"),
    ];
    let sentence = |(visits, one, several): (Vec<u64>, &str, &str)| match visits[..] {
        [] => None,
        [visit] => Some(format!("1 {one}: that of visit {visit}")),
        [visit, ..] => Some(format!("{} {several}; the first is that of visit {visit}", visits.len())),
    };
    kinds.into_iter().filter_map(sentence).collect()
}

async fn read<N: Network>(
    network: &N,
    stock: &Stock,
    node: Slot,
    patience: Duration,
) -> Result<Stored, String> {
    let pool = Pool::new(network);
    let ask = async |service: Service, text: &str, patience: Duration| match within(
        network,
        patience,
        pool.ask(service, Some(node), text),
    )
    .await
    {
        Some(answer) => answer.map_err(|failure| failure.why),
        None => Err("it does not answer".to_owned()),
    };

    // A paused node must not get the patience that a large table needs.
    ask(Service::Sql, &format!("{} LIMIT 1", stock.newest), patience).await?;
    let directory = ask(Service::Files, &format!("exists {}", stock.invoices), patience).await?;

    let cells: Vec<u64> = numbers(&ask(Service::Sql, &stock.all, READ_MAX).await?).collect();
    let mut stored = Stored {
        rows: cells.as_chunks::<2>().0.iter().map(|row| (row[0], row[1])).collect(),
        ..Stored::default()
    };
    if numbers(&directory).next().is_some() {
        stored.invoices =
            numbers(&ask(Service::Files, &format!("all {}", stock.invoices), READ_MAX).await?).collect();
    }
    Ok(stored)
}

/// Reads a node until its data fits the answers, or its time is up.
async fn settled(
    network: &impl Network,
    records: &Records<'_>,
    stock: &Stock,
    node: Slot,
) -> Result<Stored, String> {
    let patience = SETTLE_MAX * records.options().scale;
    let deadline = network.now() + patience;

    loop {
        let is_last = network.now() >= deadline;
        match read(network, stock, node, patience).await {
            Ok(stored) if is_last || compare(&records.state().orders, &stored).is_empty() => {
                return Ok(stored);
            }
            Err(why) if network.now() >= deadline => return Err(why),
            _ => network.sleep(RETRY_AFTER).await,
        }
    }
}

/// Call it when all buyers have left. `absent` gives the reason why a node is not asked, such as `it is killed`.
pub async fn check(
    network: &impl Network,
    records: &Records<'_>,
    absent: impl Fn(Slot) -> Option<String>,
) -> Findings {
    let options = records.options();
    let Some(stock) = &options.stock else {
        let doubt = "no order was placed, because the buyers know only the forms of the demonstration shop";
        return Findings { doubts: vec![doubt.to_owned()], ..Findings::default() };
    };

    let reads = RefCell::new(BTreeMap::new());
    let mut tasks = Tasks::default();
    for node in &options.nodes {
        tasks.add(async {
            let read = match absent(*node) {
                Some(why) => Err(why),
                None => settled(network, records, stock, *node).await,
            };
            reads.borrow_mut().insert(node.to_string(), read);
        });
    }
    tasks.finish().await;

    let state = records.state();
    judge(&state.orders, state.lost_carts, reads.into_inner())
}

pub(super) fn judge(
    orders: &BTreeMap<u64, Order>,
    lost_carts: u64,
    reads: BTreeMap<String, Result<Stored, String>>,
) -> Findings {
    let nodes = reads.len();
    let mut findings = Findings::default();

    // A violation that holds on several nodes is told once.
    let mut violations: Vec<(String, Vec<String>)> = Vec::new();
    for (node, read) in reads {
        let stored = match read {
            Ok(stored) => stored,
            Err(why) => {
                findings.not_checked.insert(node, why);
                continue;
            }
        };

        for violation in compare(orders, &stored) {
            match violations.iter_mut().find(|(known, _)| *known == violation) {
                Some((_, nodes)) => nodes.push(node.clone()),
                None => violations.push((violation, vec![node.clone()])),
            }
        }

        let is_unknown =
            |visit: &u64| orders.get(visit).is_some_and(|order| order.outcome == Outcome::Unknown);
        let unknown_done: BTreeSet<u64> =
            stored.rows.iter().map(|(visit, _)| *visit).filter(is_unknown).collect();
        findings.unknown_done = findings.unknown_done.max(Some(unknown_done.len() as u64));
        findings.checked_on.push(node);
    }

    findings.violations =
        violations.iter().map(|(what, nodes)| format!("{what} (on {})", nodes.join(", "))).collect();
    match lost_carts {
        0 => {}
        1 => findings.violations.push("1 acknowledged cart was lost before its order".to_owned()),
        _ => {
            findings.violations.push(format!("{lost_carts} acknowledged carts were lost before their orders"))
        }
    }

    let acknowledged = orders.values().filter(|order| order.outcome == Outcome::Yes).count();
    if acknowledged < ORDERS_MIN {
        findings
            .doubts
            .push(format!("a verdict needs {ORDERS_MIN} acknowledged orders, and there were {acknowledged}"));
    }
    if 2 * findings.checked_on.len() <= nodes {
        let read = findings.checked_on.len();
        findings
            .doubts
            .push(format!("{read} of {nodes} nodes could be read, and a verdict needs a majority"));
    }

    findings.kept = format!(
        "all {acknowledged} acknowledged orders are stored once, no refused order is stored, and no cart was lost"
    );
    findings
}
