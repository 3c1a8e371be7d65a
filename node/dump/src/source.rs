//! Fetches a pinned state from a running node, through its socket for administration.

use anyhow::{Context, Result, anyhow, ensure};
use plait_base::{Bytes, Digest};
use plait_proto::admin::v1::{BackupPart, BackupStep, admin_client::AdminClient};
use plait_replica::{Services, ServicesImporter};
use std::path::Path;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::transport::Endpoint;

/// Longest wait for one answer of the node.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// The node was not reached, or has failed on the way. Another node may do better.
#[derive(Debug)]
pub struct NodeLost(pub String);

impl std::error::Error for NodeLost {}

impl std::fmt::Display for NodeLost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

/// The node keeps its pin until this is dropped.
pub struct Source {
    steps: mpsc::Sender<BackupStep>,
    parts: Streaming<BackupPart>,
    runtime: Runtime,
}

fn patiently<T>(runtime: &Runtime, work: impl Future<Output = Result<T>>) -> Result<T> {
    let answer = runtime.block_on(async { tokio::time::timeout(ANSWER_MAX, work).await });
    let answer =
        answer.unwrap_or_else(|_| Err(anyhow!("the node has not answered for {} s", ANSWER_MAX.as_secs())));
    answer.map_err(|error| NodeLost(format!("{error:#}")).into())
}

fn said(status: tonic::Status) -> anyhow::Error {
    anyhow!("the node has ended the backup: {}", status.message())
}

impl Source {
    /// Returns when the state is pinned.
    pub fn pin(socket: &Path) -> Result<Source> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let (steps, sent) = mpsc::channel(1);
        let parts = patiently(&runtime, async {
            let channel = plait_proto::local::channel(Endpoint::from_static("http://node"), socket).await;
            let client = AdminClient::new(channel.context("the node can't be reached")?);
            let call = client.max_decoding_message_size(usize::MAX).backup(ReceiverStream::new(sent)).await;
            Ok(call.map_err(said)?.into_inner())
        })?;
        let mut source = Source { steps, parts, runtime };
        source.part(None).map(|_| source)
    }

    fn part(&mut self, step: Option<BackupStep>) -> Result<BackupPart> {
        patiently(&self.runtime, async {
            if let Some(step) = step {
                // If the call has ended, the answer says why.
                let _ = self.steps.send(step).await;
            }
            self.parts.message().await.map_err(said)?.context("the node has ended")
        })
    }

    pub fn services(&mut self) -> Result<Services> {
        let mut importer = ServicesImporter::default();
        crate::progress::begin("fetching the state", crate::progress::state_bytes().unwrap_or(0));
        loop {
            let BackupPart { rows, head, .. } = self.part(Some(BackupStep::default()))?;
            crate::progress::add(rows.iter().map(|it| it.len() as u64).sum());
            let (pairs, _) = rows.as_chunks();
            pairs.iter().try_for_each(|[key, value]| importer.row(key, value)).map_err(anyhow::Error::msg)?;
            if !head.is_empty() {
                return importer.finish(&head).map_err(anyhow::Error::msg);
            }
        }
    }

    /// Reads at least one content. Call it after [`services`](Self::services).
    pub fn contents(&mut self, names: &[Digest]) -> Result<Vec<Bytes>> {
        let contents = names.iter().map(|name| Bytes::copy_from_slice(&name.0)).collect();
        let contents = self.part(Some(BackupStep { contents }))?.contents;
        ensure!(contents.len() == names.len(), NodeLost("the node has not sent all contents".into()));
        crate::progress::add(contents.iter().map(|it| it.len() as u64).sum());
        Ok(contents)
    }
}
