//! Starts the node's tasks. Each future is boxed first, so that tokio's code for a task is compiled once for all of them.

use std::pin::Pin;
use tokio::task::{JoinHandle, JoinSet};

pub type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Starts a task that ends by itself.
pub fn spawn(work: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(Box::pin(work) as Task)
}

/// Starts a task that ends with `tasks` at the latest.
pub fn spawn_in(tasks: &mut JoinSet<()>, work: impl Future<Output = ()> + Send + 'static) {
    tasks.spawn(Box::pin(work) as Task);
}
