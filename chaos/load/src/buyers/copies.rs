//! Reads the newest orders and invoices on each node, so that the picture shows what a client finds there.

use super::Records;
use super::pool::Pool;
use crate::client::Network;
use crate::tasks::within;
use crate::{Got, Service, Slot};
use serde::Serialize;
use std::time::Duration;

const ROWS_SHOWN: usize = 5;
const READ_EVERY: Duration = Duration::from_millis(250);
/// At a timing scale of 1.
const READ_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Row {
    pub id: u64,
    pub writer: Option<String>,
    pub has_invoice: bool,
}

/// The newest orders in one node's copy, oldest first.
#[derive(Debug, Default, Clone, Serialize)]
pub struct NodeCopy {
    pub rows: Vec<Row>,
    /// False if the last read has failed. The rows are then those that were seen before.
    pub is_current: bool,
}

fn rows_of(got: Got, earlier: &[Row]) -> Vec<Row> {
    let row = |cells: Vec<Option<String>>| {
        let id = cells.first()?.as_deref()?.parse().ok()?;
        let has_invoice = earlier.iter().any(|row| row.id == id && row.has_invoice);
        Some(Row { id, writer: cells.get(1)?.clone(), has_invoice })
    };
    got.rows.into_iter().rev().filter_map(row).collect()
}

/// Follows one node for ever.
pub(super) async fn follow<N: Network>(network: &N, records: &Records<'_>, node: Slot) {
    let options = records.options();
    let Some(stock) = &options.stock else { return };
    let pool = Pool::new(network);
    let ask = async |service: Service, text: String| {
        within(network, READ_MAX * options.scale, pool.ask(service, Some(node), &text)).await?.ok()
    };

    let mut copy = NodeCopy::default();
    loop {
        let newest = ask(Service::Sql, format!("{} LIMIT {ROWS_SHOWN}", stock.newest)).await;
        copy.is_current = newest.is_some();
        if let Some(got) = newest {
            copy.rows = rows_of(got, &copy.rows);
            for row in copy.rows.iter_mut().filter(|row| !row.has_invoice) {
                let Some(found) = ask(Service::Files, format!("exists {}/{}", stock.invoices, row.id)).await
                else {
                    break;
                };
                row.has_invoice = found.rows.iter().flatten().next().is_some();
            }
        }

        records.set_copy(node, copy.clone());
        network.sleep(READ_EVERY).await;
    }
}
