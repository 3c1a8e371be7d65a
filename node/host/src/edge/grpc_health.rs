//! gRPC's standard health service. Like `/readyz`, it needs no login.

use super::health::Service;
use super::http::ask;
use crate::inbox::{Control, Doors};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::{Health, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

/// A request has only the name of a service.
const REQUEST_BYTES_MAX: usize = 4096;
const WATCH_EVERY: Duration = Duration::from_millis(250);

#[derive(Clone)]
pub(super) struct NodeHealth {
    doors: Doors,
    answer_timeout: Duration,
}

pub(super) fn service(doors: Doors, answer_timeout: Duration) -> HealthServer<NodeHealth> {
    HealthServer::new(NodeHealth { doors, answer_timeout }).max_decoding_message_size(REQUEST_BYTES_MAX)
}

impl NodeHealth {
    /// The empty name stands for the whole node.
    async fn status(&self, name: &str) -> ServingStatus {
        let service = match name {
            "" => None,
            "plait.client.v1.Client" => Some(Service::Sql),
            "plait.cache.v1.Cache" => Some(Service::Cache),
            "plait.files.v1.Files" => Some(Service::Files),
            _ => return ServingStatus::ServiceUnknown,
        };

        let account = ask(&self.doors, self.answer_timeout, Control::Account).await;
        let serves = account.is_ok_and(|account| {
            account.unready().is_none() && service.is_none_or(|service| service.trouble(&account).is_none())
        });
        if serves { ServingStatus::Serving } else { ServingStatus::NotServing }
    }
}

#[tonic::async_trait]
impl Health for NodeHealth {
    type WatchStream = ReceiverStream<Result<HealthCheckResponse, Status>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        match self.status(&request.get_ref().service).await {
            ServingStatus::ServiceUnknown => Err(Status::not_found("this node has no such service")),
            status => Ok(Response::new(HealthCheckResponse { status: status.into() })),
        }
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let (health, name) = (self.clone(), request.into_inner().service);
        let (to, changes) = mpsc::channel(1);

        crate::task::spawn(async move {
            let mut told = None;
            while !to.is_closed() {
                let status = health.status(&name).await;
                if told.replace(status) != Some(status) {
                    let _ = to.send(Ok(HealthCheckResponse { status: status.into() })).await;
                }
                tokio::time::sleep(WATCH_EVERY).await;
            }
        });
        Ok(Response::new(ReceiverStream::new(changes)))
    }
}
