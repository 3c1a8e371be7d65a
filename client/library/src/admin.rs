//! Administration of one node, using gRPC over a Unix socket. Only the user who runs the node can connect.
//!
//! Each call has a deadline, so a paused node cannot delay a command beyond that deadline.

use crate::link;
use plait_proto::admin::v1::{self as wire, admin_client::AdminClient};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tonic::transport::Channel;

/// A connection to one node's admin service.
#[derive(Debug, Clone)]
pub struct Admin {
    client: AdminClient<Channel>,
    socket: PathBuf,
    deadline: Duration,
}

/// Faults on the link from one node to another. The default is none.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct LinkRule {
    pub cut: bool,
    pub delay_ms: u32,
    pub jitter_ms: u32,
    /// Number of frames lost out of each 1,000.
    pub loss_per_mille: u32,
    /// Rate limit in bytes per second. 0: no limit.
    pub rate: u64,
}

/// Faults of a node's disk. The default is none.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct DiskRule {
    pub full: bool,
    /// Time that is added to each sync, in milliseconds.
    pub sync_ms: u32,
}

impl Admin {
    /// Connects to the node. The deadline also applies to each later call.
    pub async fn connect(socket: &Path, deadline: Duration) -> Result<Admin, String> {
        let channel = tokio::time::timeout(deadline, link::channel(socket)).await;
        let late = |_| format!("{} was not reached within {} ms", socket.display(), deadline.as_millis());
        let client = AdminClient::new(channel.map_err(late)??);
        Ok(Admin { client, socket: socket.to_owned(), deadline })
    }

    async fn call<T>(
        &self,
        call: impl Future<Output = Result<tonic::Response<T>, tonic::Status>>,
    ) -> Result<T, String> {
        match tokio::time::timeout(self.deadline, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_) => Err(format!(
                "{} did not answer within {} ms",
                self.socket.display(),
                self.deadline.as_millis()
            )),
        }
    }

    /// The node's report of its state, as one JSON object.
    pub async fn status(&self) -> Result<serde_json::Value, String> {
        let reply = self.call(self.client.clone().status(wire::StatusRequest {})).await?;
        serde_json::from_str(&reply.json)
            .map_err(|e| format!("{}: its status is not JSON: {e}", self.socket.display()))
    }

    /// Tries whether the node would confirm a write to `sql`, `cache` or `files` now. It changes no data.
    pub async fn probe(&self, service: &str) -> Result<wire::ProbeReply, String> {
        self.call(self.client.clone().probe(wire::ProbeRequest { service: service.to_owned() })).await
    }

    /// The newest `max` operations that the node has applied, with the times of their stages, as one JSON object.
    /// `until_index` leaves out later entries of the log.
    pub async fn trail(&self, until_index: Option<u64>, max: u32) -> Result<serde_json::Value, String> {
        let request = wire::TrailRequest { until_index: until_index.unwrap_or(0), max };
        let reply = self.call(self.client.clone().trail(request)).await?;
        serde_json::from_str(&reply.json)
            .map_err(|e| format!("{}: its trail is not JSON: {e}", self.socket.display()))
    }

    /// The node's slowest SQL statements of the last minutes, as a JSON list.
    pub async fn slow_statements(&self) -> Result<serde_json::Value, String> {
        let reply = self.call(self.client.clone().slow_statements(wire::StatusRequest {})).await?;
        serde_json::from_str(&reply.json)
            .map_err(|e| format!("{}: its statements are not JSON: {e}", self.socket.display()))
    }

    /// What the node's SQL clients have done that would hurt on Galera, as one JSON object. With `reset`, the node first
    /// forgets their statements.
    pub async fn risks(&self, reset: bool) -> Result<String, String> {
        let (mut client, request) = (self.client.clone(), wire::StatusRequest {});
        let reply = match reset {
            true => self.call(client.reset_sightings(request)).await,
            false => self.call(client.collected_risks(request)).await,
        };
        Ok(reply?.json)
    }

    pub async fn set_link(&self, to_slot: u8, rule: LinkRule) -> Result<(), String> {
        let LinkRule { cut, delay_ms, jitter_ms, loss_per_mille, rate } = rule;
        let rule = wire::LinkRule { to_slot: to_slot.into(), cut, delay_ms, jitter_ms, loss_per_mille, rate };
        self.call(self.client.clone().set_link(rule)).await.map(drop)
    }

    /// Sets the offset of the node's wall clock from the correct time, in milliseconds.
    pub async fn set_clock(&self, wall_ms: i64) -> Result<(), String> {
        self.call(self.client.clone().set_clock(wire::ClockShift { wall_ms })).await.map(drop)
    }

    /// Makes the node's disk answer as a full or a slow one.
    pub async fn set_disk(&self, DiskRule { full, sync_ms }: DiskRule) -> Result<(), String> {
        self.call(self.client.clone().set_disk(wire::DiskRule { full, sync_ms })).await.map(drop)
    }

    /// Reports that another node's process, identified by `boot_epoch`, has ended. Only the parent of that
    /// process may call this.
    pub async fn report_death(&self, slot: u8, boot_epoch: u64) -> Result<(), String> {
        let death = wire::Death { slot: slot.into(), boot_epoch };
        self.call(self.client.clone().report_death(death)).await.map(drop)
    }

    /// Asks the leader to let another node take over.
    pub async fn hand_over(&self) -> Result<(), String> {
        self.hand_over_to(None).await
    }

    /// Asks the leader to let the node in this slot take over. `None` leaves the choice to the leader.
    pub async fn hand_over_to(&self, slot: Option<u8>) -> Result<(), String> {
        let request = wire::HandOverRequest { to_slot: slot.map_or(0, u32::from) };
        self.call(self.client.clone().hand_over(request)).await.map(drop)
    }

    pub async fn checkpoint(&self) -> Result<(), String> {
        self.call(self.client.clone().checkpoint(wire::CheckpointRequest {})).await.map(drop)
    }

    /// Streams the events that the node has in memory, from position `since` on. With `follow`, the stream goes on
    /// with new events.
    pub async fn events(
        &self,
        since: u64,
        follow: bool,
    ) -> Result<tonic::Streaming<wire::EventLine>, String> {
        self.call(self.client.clone().events(wire::EventsRequest { since, follow, flow: false })).await
    }

    /// Waits for the next SQL commit of a client of this node. The node delays that client's answer by a minute.
    pub async fn withhold_answer(&self) -> Result<(), String> {
        self.call(self.client.clone().withhold_answer(wire::WithholdAnswerRequest {})).await.map(drop)
    }

    /// Makes the node discard all unsynced writes and exit. A broken connection counts as success.
    pub async fn power_off(&self) -> Result<(), String> {
        match tokio::time::timeout(self.deadline, self.client.clone().power_off(wire::PowerOffRequest {}))
            .await
        {
            Ok(Err(status)) if status.code() == tonic::Code::FailedPrecondition => {
                Err(status.message().to_owned())
            }
            Ok(Err(status)) if status.code() == tonic::Code::Unimplemented => {
                Err(status.message().to_owned())
            }
            _ => Ok(()),
        }
    }
}
