//! The sweep's connection to the front doors, shared by the steps that run at the same time.

use plait_control::aim::{Look, Order, Plan, REQUESTS_MAX, Record};
use plait_control::fail::Res;
use plait_control::supervise::talk::Doors;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tokio::time::sleep;

/// Shortest time between two looks.
pub(crate) const LOOK_SOON: Duration = Duration::from_millis(3);

/// No call of it may be cancelled, because the next one would get its answer.
pub(crate) struct Proxy(Mutex<Doors>);

impl Proxy {
    pub fn new(doors: Doors) -> Proxy {
        Proxy(Mutex::new(doors))
    }

    pub async fn order(&self, order: Order) -> Res<Look> {
        self.0.lock().await.order(order).await
    }

    pub async fn look(&self) -> Res<Look> {
        self.order(Order::Look).await
    }

    /// Begins a run, and returns the record of the time before it.
    pub async fn begin(&self, plan: Plan) -> Res<Record> {
        self.0.lock().await.begin(plan).await
    }

    /// Ends the present run, and returns its record.
    pub async fn take(&self) -> Res<Record> {
        self.begin(Plan::default()).await
    }

    pub async fn read(&self) -> Res<Record> {
        self.0.lock().await.read().await
    }

    /// Waits until only background has come for the time `quiet`. Returns false if that takes longer than `limit`.
    pub async fn await_quiet(&self, quiet: Duration, limit: Duration) -> Res<bool> {
        let mut began = Instant::now();
        loop {
            let look = self.look().await?;
            if look.is_held {
                began = Instant::now();
            } else if look.waiting.is_none() && look.idle >= quiet {
                return Ok(true);
            } else if began.elapsed() > quiet + limit || look.requests >= REQUESTS_MAX {
                return Ok(false);
            }
            sleep(quiet.saturating_sub(look.idle).max(LOOK_SOON)).await;
        }
    }
}
