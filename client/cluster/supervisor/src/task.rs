//! Starts tasks on this thread.

use std::pin::Pin;
use tokio::task::JoinHandle;

/// Like [`tokio::task::spawn_local`]. The future is boxed first, so that tokio's code for a task is compiled once.
pub fn spawn_local(work: impl Future<Output = ()> + 'static) -> JoinHandle<()> {
    tokio::task::spawn_local(Box::pin(work) as Pin<Box<dyn Future<Output = ()>>>)
}
