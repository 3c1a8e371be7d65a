//! A checkout that tries again after a failure, and a test with a cluster of its own.

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, TxOpts};
use plait_library::{Failure, Fault, TestCluster};

const ATTEMPTS: usize = 3;
const DUPLICATE_KEY: u16 = 1062;

async fn store(url: &str, order: &str, has_key: bool) -> Result<(), Error> {
    let mut db = Conn::from_url(url).await?;
    let mut transaction = db.start_transaction(TxOpts::default()).await?;
    if has_key {
        transaction.exec_drop("INSERT INTO order_keys VALUES (?)", (order,)).await?;
    }
    transaction.exec_drop("INSERT INTO orders (name) VALUES (?)", (order,)).await?;
    transaction.commit().await
}

/// Without a key, it stores the order twice if the answer to its COMMIT is lost.
async fn place(url: &str, order: &str, has_key: bool) -> bool {
    for _ in 0..ATTEMPTS {
        match store(url, order, has_key).await {
            Ok(()) => return true,
            Err(Error::Server(refusal)) if refusal.code == DUPLICATE_KEY => return true,
            Err(_) => {}
        }
    }
    false
}

#[tokio::test]
async fn a_key_makes_the_repeat_after_a_lost_answer_harmless() -> Result<(), Box<dyn std::error::Error>> {
    let cluster = TestCluster::start()?;
    let url = cluster.variable("DATABASE_URL").expect("each cluster has one");
    let mut db = Conn::from_url(url).await?;
    db.query_drop("CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(80))").await?;
    db.query_drop("CREATE TABLE order_keys (name VARCHAR(80) PRIMARY KEY)").await?;

    for (order, has_key, times) in [("faulty", false, 2), ("repaired", true, 1)] {
        cluster.inject(Fault::AimAtSql(Failure::AnswerLost, "COMMIT"))?;
        assert!(place(url, order, has_key).await);

        cluster.check_fired()?;
        assert_eq!(db.exec_first("SELECT COUNT(*) FROM orders WHERE name = ?", (order,)).await?, Some(times));
    }
    Ok(())
}
