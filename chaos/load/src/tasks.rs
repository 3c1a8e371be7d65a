//! Runs several futures of one client side by side.
//!
//! The playground's executor has no wakers: it polls each task whenever anything has happened. The usual combinators poll
//! only the futures that were woken, and would stall there. These poll all of theirs each time, which is right on any executor.

use crate::client::Network;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

/// Longest time between two looks at a condition.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The result of the future that ends first. `preferred` wins if both can end. The other one is dropped.
pub async fn first<T>(preferred: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    let mut preferred = pin!(preferred);
    let mut other = pin!(other);

    poll_fn(|context| match preferred.as_mut().poll(context) {
        Poll::Pending => other.as_mut().poll(context),
        ready => ready,
    })
    .await
}

/// The result of `work`, or `None` if it takes longer than `patience`.
pub async fn within<T>(
    network: &impl Network,
    patience: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    let deadline = async {
        network.sleep(patience).await;
        None
    };
    first(async { Some(work.await) }, deadline).await
}

/// Waits until a condition holds. It is checked whenever the task runs, and at least every `LOOK_EVERY`.
pub async fn until(network: &impl Network, holds: impl Fn() -> bool) {
    let condition = poll_fn(|_| if holds() { Poll::Ready(()) } else { Poll::Pending });
    let timer = async {
        loop {
            network.sleep(LOOK_EVERY).await;
        }
    };
    first(condition, timer).await;
}

/// Futures that run side by side, in the order in which they were added.
#[derive(Default)]
pub struct Tasks<'a>(Vec<Pin<Box<dyn Future<Output = ()> + 'a>>>);

impl<'a> Tasks<'a> {
    pub fn add(&mut self, task: impl Future<Output = ()> + 'a) {
        self.0.push(Box::pin(task));
    }

    fn poll(&mut self, context: &mut Context<'_>) {
        self.0.retain_mut(|task| task.as_mut().poll(context).is_pending());
    }

    /// Lets the tasks run until `work` has ended.
    pub async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|context| {
            self.poll(context);
            work.as_mut().poll(context)
        })
        .await
    }

    /// Waits until all tasks have ended.
    pub async fn finish(mut self) {
        poll_fn(|context| {
            self.poll(context);
            if self.0.is_empty() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}
