//! The shop's application on one modelled web server. It keeps carts in the cache, orders in the database, and invoices
//! in the shared files.

use super::{Model, Server, UnitState, Units};
use crate::buyers::pool::Failure;
use crate::buyers::{PRODUCTS, Reply, Step, Stock, Trace, Visit};
use crate::client::{Connection, Network};
use crate::tasks::{until, within};
use crate::{Answer, Got, Outcome, Service, Slot};
use std::cell::Cell;
use std::time::Duration;

const INVOICES: &str = "plait-buyers";
/// Requests on which one web server works at a time. Each needs a connection to each service.
const WORKERS: usize = 40;
/// A cart that is not ordered expires after this many seconds.
const CART_TTL_S: u64 = 600;
/// The application waits this long for the cache's primary, at a timing scale of 1.
const CACHE_MAX: Duration = Duration::from_secs(2);
const CACHE_RETRY_AFTER: Duration = Duration::from_millis(50);
/// Longest time for making the shop's tables and its directory, and for each attempt at one of them.
const SETUP_MAX: Duration = Duration::from_secs(10);
const SETUP_STEP_MAX: Duration = Duration::from_secs(120);

/// One of a web server's workers, until this is dropped.
struct Worker<'a>(&'a Cell<usize>);

impl Drop for Worker<'_> {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

impl Stock {
    /// The tables and the directory of the modelled shop.
    pub fn of_model() -> Stock {
        Stock {
            newest: "SELECT id, writer FROM plait_orders ORDER BY id DESC".to_owned(),
            all: "SELECT visit, id FROM plait_orders".to_owned(),
            invoices: INVOICES,
        }
    }
}

fn schema() -> [(Service, String); 5] {
    let products: Vec<String> = (1..=PRODUCTS).map(|id| format!("({id}, {})", 600 + 50 * id)).collect();
    let sql = |text: &str| (Service::Sql, text.to_owned());
    [
        sql("DROP TABLE IF EXISTS plait_orders"),
        sql("CREATE TABLE IF NOT EXISTS plait_orders \
            (id BIGINT AUTO_INCREMENT PRIMARY KEY, visit BIGINT NOT NULL, writer VARCHAR(8) NOT NULL)"),
        sql("CREATE TABLE IF NOT EXISTS plait_products (id INT PRIMARY KEY, cents INT NOT NULL)"),
        sql(&format!("REPLACE INTO plait_products VALUES {}", products.join(", "))),
        (Service::Files, format!("fresh {INVOICES}")),
    ]
}

fn first_cell(got: &Got) -> Option<&str> {
    got.rows.first()?.first()?.as_deref()
}

impl<N: Network + Units> Model<'_, N> {
    /// Removes the orders and invoices of an earlier run, and makes the tables. Each statement is idempotent.
    pub async fn prepare(&self) -> Result<(), String> {
        for (service, text) in schema() {
            let deadline = self.network.now() + SETUP_MAX * self.scale;
            loop {
                let why =
                    match within(self.network, SETUP_STEP_MAX, self.pool.ask(service, None, &text)).await {
                        Some(Ok(_)) => break,
                        Some(Err(failure)) => failure.why,
                        None => "no answer came".to_owned(),
                    };
                if self.network.now() >= deadline {
                    return Err(why);
                }
                self.network.sleep(CACHE_RETRY_AFTER).await;
            }
        }
        Ok(())
    }

    pub(super) async fn application(
        &self,
        server: &Server,
        visit: &Visit,
        step: Step,
        trace: &Trace<'_>,
    ) -> Reply {
        until(self.network, || server.busy.get() < WORKERS).await;
        server.busy.set(server.busy.get() + 1);
        let _worker = Worker(&server.busy);

        let node = server.node.expect("a web server runs on a node");
        let result = match step {
            Step::Page => self.product(node, visit, trace).await,
            Step::Cart => self.fill_cart(node, visit, trace).await,
            Step::Order => self.order(node, visit, trace).await,
        };
        result.unwrap_or_else(|Failure { outcome, why }| Reply::new(outcome, why))
    }

    /// A web server that was paused goes on with the requests in its sockets, although their buyers have left. One that
    /// was killed has lost them.
    pub(super) async fn keep_serving_abandoned(&self, server: &Server) {
        let now = || self.network.now();
        loop {
            until(self.network, || !server.abandoned.borrow().is_empty()).await;
            self.while_paused(server).await;

            for (visit, step) in server.abandoned.take() {
                if self.state(server) == UnitState::Running {
                    Box::pin(self.application(server, &visit, step, &Trace::new(visit.number, step, &now)))
                        .await;
                }
            }
        }
    }

    /// The name of a cart. It differs from those that an earlier run may have left.
    fn cart(&self, visit: &Visit) -> String {
        format!("plait:cart:{}:{}", self.began.as_millis(), visit.number)
    }

    async fn product(&self, node: Slot, visit: &Visit, trace: &Trace<'_>) -> Result<Reply, Failure> {
        let query = format!("SELECT cents FROM plait_products WHERE id = {}", visit.product);
        let read = self.database(node, "reads the product", &query, trace).await;
        read.map(|_| Reply::acknowledged()).map_err(|failure| Failure { outcome: Outcome::No, ..failure })
    }

    async fn fill_cart(&self, node: Slot, visit: &Visit, trace: &Trace<'_>) -> Result<Reply, Failure> {
        let command = format!("SET {} {} EX {CART_TTL_S}", self.cart(visit), visit.product);
        self.cache(node, "stores the cart", &command, trace).await.map(|_| Reply::acknowledged())
    }

    async fn order(&self, node: Slot, visit: &Visit, trace: &Trace<'_>) -> Result<Reply, Failure> {
        // Until the INSERT is sent, no order can exist.
        let cart = self.cache(node, "reads the cart", &format!("GET {}", self.cart(visit)), trace).await;
        if first_cell(&cart.map_err(|failure| Failure { outcome: Outcome::No, ..failure })?).is_none() {
            trace.fail(trace.last_hop(), "has no such cart");
            return Ok(Reply::without_cart());
        }

        let insert =
            format!("INSERT INTO plait_orders (visit, writer) VALUES ({}, @@wsrep_node_name)", visit.number);
        let (stored, writer) = self.database(node, "stores the order", &insert, trace).await?;
        let id = stored.insert_id;
        trace.note(trace.last_hop(), format!("stores order {id}"));

        // The row exists now, so a failure no longer proves that nothing was done.
        let hop = trace.enter(format!("{node}/files"), format!("writes invoice {id}"));
        if let Err(failure) = self.pool.ask(Service::Files, Some(node), &format!("put {INVOICES} {id}")).await
        {
            trace.fail(hop, &failure.why);
            return Err(Failure { outcome: Outcome::Unknown, ..failure });
        }
        trace.leave(hop);

        self.ordered_carts.borrow_mut().push((node, self.cart(visit)));
        Ok(Reply { order_id: Some(id), writer: Some(writer), ..Reply::acknowledged() })
    }

    /// Runs one statement, and also returns the name of the node that ran it.
    async fn database(
        &self,
        node: Slot,
        note: &str,
        text: &str,
        trace: &Trace<'_>,
    ) -> Result<(Got, String), Failure> {
        let via = if self.has_one_writer { None } else { Some(node) };
        let mut server = node.to_string();
        let hop = trace.enter(format!("{server}/database"), note);

        let result = async {
            let mut connection = self.pool.take(Service::Sql, via).await?;
            if via.is_none() {
                let Answer::Done(name) = connection.ask("SELECT @@wsrep_node_name").await else {
                    self.pool.forget(Service::Sql, via);
                    return Err(Failure {
                        outcome: Outcome::No,
                        why: "the writer does not answer".to_owned(),
                    });
                };
                server = first_cell(&name).unwrap_or_default().to_owned();
                trace.change(hop, |hop| hop.at = format!("{server}/database"));
            }
            self.pool.ask_on(connection, (Service::Sql, via), text).await
        };

        let got = result.await.inspect_err(|failure| trace.fail(hop, &failure.why))?;
        trace.leave(hop);
        Ok((got, server))
    }

    /// Sends an idempotent command to the primary, which the node's own port leads to. It is retried during a failover.
    async fn cache(&self, node: Slot, note: &str, command: &str, trace: &Trace<'_>) -> Result<Got, Failure> {
        let hop = trace.enter(format!("{node}/cache"), note);
        let mut may_be_done = false;
        let mut last_why = "it does not answer".to_owned();

        let attempts = async {
            loop {
                match self.pool.take(Service::Cache, Some(node)).await {
                    Ok(connection) => {
                        // The deadline may end this attempt, and the command may then have run.
                        let earlier = std::mem::replace(&mut may_be_done, true);
                        match self.pool.ask_on(connection, (Service::Cache, Some(node)), command).await {
                            Ok(got) => return got,
                            Err(failure) => {
                                may_be_done = earlier || failure.outcome == Outcome::Unknown;
                                last_why = failure.why;
                            }
                        }
                    }
                    Err(failure) => last_why = failure.why,
                }

                trace.note(hop, format!("{note}, after waiting for a primary"));
                self.network.sleep(CACHE_RETRY_AFTER).await;
            }
        };

        let Some(got) = within(self.network, CACHE_MAX * self.scale, attempts).await else {
            trace.fail(hop, format!("no primary: {last_why}"));
            let outcome = if may_be_done { Outcome::Unknown } else { Outcome::No };
            return Err(Failure { outcome, why: "the cache's primary can't be reached".to_owned() });
        };
        trace.leave(hop);
        Ok(got)
    }

    /// Removes the carts that were ordered, for ever. No buyer waits for that, and a cart that stays expires.
    pub(super) async fn keep_removing_carts(&self) {
        loop {
            until(self.network, || !self.ordered_carts.borrow().is_empty()).await;
            let carts = self.ordered_carts.take();

            let node = carts[carts.len() - 1].0;
            let keys: Vec<String> = carts.into_iter().map(|(_, key)| key).collect();
            let command = format!("DEL {}", keys.join(" "));
            within(self.network, CACHE_MAX * self.scale, self.pool.ask(Service::Cache, Some(node), &command))
                .await;
        }
    }
}
