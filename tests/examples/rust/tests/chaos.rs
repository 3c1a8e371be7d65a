//! A chaos test: the leader is killed while three clients write, and no acknowledged order may be lost.

use mysql_async::Conn;
use mysql_async::prelude::Queryable;
use plait_library::{Fault, Node, TestCluster};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::watch;

type Outcome = Result<(), Box<dyn std::error::Error>>;

/// The names of the orders, by what their clients were told.
#[derive(Default)]
struct Ledger {
    acknowledged: BTreeSet<String>,
    /// Each of these may be stored or not.
    failed: BTreeSet<String>,
    is_closed: bool,
}

/// Put your application's own code here.
async fn place_order(url: &str, name: &str) -> mysql_async::Result<()> {
    let mut db = Conn::from_url(url).await?;
    db.exec_drop("INSERT INTO orders (name) VALUES (?)", (name,)).await
}

/// Places orders on one node after the other, until the ledger is closed.
async fn buy(buyer: usize, urls: Vec<String>, ledger: watch::Sender<Ledger>) {
    for (number, url) in urls.iter().cycle().enumerate() {
        if ledger.borrow().is_closed {
            return;
        }

        let name = format!("{buyer}-{number}");
        let is_acknowledged = place_order(url, &name).await.is_ok();
        ledger.send_modify(|ledger| {
            let names = if is_acknowledged { &mut ledger.acknowledged } else { &mut ledger.failed };
            names.insert(name);
        });
    }
}

async fn wait_for_more_orders(ledger: &watch::Sender<Ledger>) -> Outcome {
    let goal = ledger.borrow().acknowledged.len() + 30;
    let mut changes = ledger.subscribe();
    let reached = changes.wait_for(|ledger| ledger.acknowledged.len() >= goal);
    drop(tokio::time::timeout(Duration::from_secs(60), reached).await??);
    Ok(())
}

// The methods of `TestCluster` block, so the buyers need other threads.
#[tokio::test(flavor = "multi_thread")]
async fn no_acknowledged_order_is_lost_when_the_leader_dies() -> Outcome {
    let cluster = TestCluster::start()?;
    let urls = cluster.node_urls();
    let mut db = Conn::from_url(&urls[0]).await?;
    db.query_drop("CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20))").await?;

    let ledger = watch::Sender::new(Ledger::default());
    let buyers = [1, 2, 3].map(|buyer| tokio::spawn(buy(buyer, urls.clone(), ledger.clone())));
    wait_for_more_orders(&ledger).await?;
    cluster.inject(Fault::Kill(Node::Leader))?;
    wait_for_more_orders(&ledger).await?;

    ledger.send_modify(|ledger| ledger.is_closed = true);
    for buyer in buyers {
        buyer.await?;
    }
    cluster.heal()?;

    let Ledger { acknowledged, failed, .. } = ledger.send_replace(Ledger::default());
    assert!(!failed.is_empty(), "no buyer has met the fault");
    for url in &urls {
        let mut stored: Vec<String> = Conn::from_url(url).await?.query("SELECT name FROM orders").await?;
        stored.retain(|name| !failed.contains(name));
        stored.sort();
        assert_eq!(stored, Vec::from_iter(acknowledged.clone()), "an order is lost or doubled on {url}");
    }
    Ok(())
}
