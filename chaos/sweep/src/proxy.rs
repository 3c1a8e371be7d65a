//! The sweep's connection to the front doors, shared by the steps that run at the same time.

use plait_control::aim::{Look, Order, Plan, REQUESTS_MAX, Record};
use plait_control::fail::Res;
use plait_control::supervise::talk::Doors;
use std::cell::Cell;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tokio::time::sleep;

/// Shortest time between two looks.
pub(crate) const LOOK_SOON: Duration = Duration::from_millis(3);

/// No call of it may be cancelled, because the next one would get its answer.
pub(crate) struct Proxy {
    doors: Mutex<Doors>,
    is_attended: Cell<bool>,
}

impl Proxy {
    pub fn new(doors: Doors) -> Proxy {
        Proxy { doors: Mutex::new(doors), is_attended: Cell::new(false) }
    }

    /// Runs a step that releases the request which the doors hold. Outside such a step, a wait releases it at once.
    pub fn attend<T>(&self, step: impl Future<Output = T>) -> impl Future<Output = T> {
        self.is_attended.set(true);
        async {
            let outcome = step.await;
            self.is_attended.set(false);
            outcome
        }
    }

    pub fn is_attended(&self) -> bool {
        self.is_attended.get()
    }

    pub async fn order(&self, order: Order) -> Res<Look> {
        self.doors.lock().await.order(order).await
    }

    pub async fn look(&self) -> Res<Look> {
        self.order(Order::Look).await
    }

    /// Begins a run, and returns the record of the time before it.
    pub async fn begin(&self, plan: Plan) -> Res<Record> {
        self.doors.lock().await.begin(plan).await
    }

    /// Ends the present run, and returns its record.
    pub async fn take(&self) -> Res<Record> {
        self.begin(Plan::default()).await
    }

    pub async fn read(&self) -> Res<Record> {
        self.doors.lock().await.read().await
    }

    /// Waits until only background has come for the time `quiet`. Returns false if that takes longer than `limit`.
    pub async fn await_quiet(&self, quiet: Duration, limit: Duration) -> Res<bool> {
        let mut began = Instant::now();
        loop {
            let look = self.look().await?;
            if look.is_held && !self.is_attended() {
                self.order(Order::Release).await?;
            } else if look.is_held {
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
