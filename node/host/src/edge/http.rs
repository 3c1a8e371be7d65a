//! Serves `/metrics`, `/livez` and `/readyz` for monitors and load balancers.

use super::Shared;
use super::accept::Door;
use super::health::Service;
use crate::inbox::{Account, Control, Doors};
use crate::net::Net;
use crate::node::serve_routes;
use axum::Router;
use axum::extract::{Path, RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tonic::service::Routes;
use tonic::transport::Server;

pub(super) fn serve<N: Net>(shared: &Shared, door: Door<N>, tasks: &mut JoinSet<()>) {
    let http = Http { doors: shared.doors.clone(), answer_timeout: shared.config.host.answer_timeout };
    // tonic's server takes any routes of axum. A second server would compile all of HTTP once more.
    let routes = Routes::from(http.router());
    serve_routes(Server::builder().accept_http1(true).add_routes(routes), door, tasks);
}

#[derive(Clone)]
pub struct Http {
    pub doors: Doors,
    pub answer_timeout: Duration,
}

/// Sends a control request to the main loop and waits for the answer. The error says why no answer came.
pub async fn ask<T>(
    doors: &Doors,
    within: Duration,
    question: impl FnOnce(oneshot::Sender<T>) -> Control,
) -> Result<T, String> {
    let (to, answer) = oneshot::channel();
    let asked = async {
        doors.control.send(question(to)).await.map_err(|_| "the node is over".to_owned())?;
        answer.await.map_err(|_| "the node ended before it answered".to_owned())
    };
    tokio::time::timeout(within, asked)
        .await
        .unwrap_or_else(|_| Err(format!("the node did not answer in {within:?}")))
}

impl Http {
    pub fn router(self) -> Router {
        Router::new()
            .route("/metrics", get(metrics))
            .route("/livez", get(livez))
            .route("/readyz", get(readyz))
            .route("/readyz/{service}", get(service_readyz))
            .route("/primaryz", get(primaryz))
            .with_state(self)
    }

    async fn account(&self) -> Result<Account, String> {
        ask(&self.doors, self.answer_timeout, Control::Account).await
    }

    /// The node's account, or the reason why it should get no traffic.
    async fn ready_account(&self) -> Result<Account, String> {
        let account = self.account().await?;
        account.unready().map_or(Ok(account), Err)
    }
}

async fn metrics(State(http): State<Http>) -> Response {
    match ask(&http.doors, http.answer_timeout, Control::Metrics).await {
        Ok(text) => ([(header::CONTENT_TYPE, "text/plain; version=0.0.4")], text).into_response(),
        Err(why) => no(why),
    }
}

/// Answers 200 if the node's main loop works.
async fn livez(State(http): State<Http>) -> Response {
    match http.account().await {
        Ok(_) => "ok\n".into_response(),
        Err(why) => no(why),
    }
}

/// Answers 200 if the node takes reads and writes. A lost file or a full cache does not change that, because a load
/// balancer would then take all three nodes out. Further lines name each such trouble and each weakened promise;
/// with `?verbose`, every promise.
async fn readyz(State(http): State<Http>, RawQuery(query): RawQuery) -> Response {
    let account = match http.ready_account().await {
        Ok(account) => account,
        Err(why) => return no(why),
    };
    let verbose = query.is_some_and(|query| query.split(['&', '=']).any(|word| word == "verbose"));
    let mut text = "ready\n".to_owned();
    for service in Service::ALL {
        let promise = (verbose || service.is_weakened(&account)).then(|| service.promise(&account));
        text.extend(
            service
                .trouble(&account)
                .into_iter()
                .chain(promise)
                .map(|line| format!("{}: {line}\n", service.name())),
        );
    }
    text.into_response()
}

/// Answers 200 if the node is ready and nothing is wrong with this service.
async fn service_readyz(State(http): State<Http>, Path(name): Path<String>) -> Response {
    let Some(service) = Service::ALL.into_iter().find(|service| service.name() == name) else {
        return (StatusCode::NOT_FOUND, "the services are sql, cache and files\n").into_response();
    };
    match http.ready_account().await {
        Ok(account) => service
            .trouble(&account)
            .map_or_else(|| format!("ready\n{}\n", service.promise(&account)).into_response(), no),
        Err(why) => no(why),
    }
}

/// Answers 200 if the node is the primary of the cache.
async fn primaryz(State(http): State<Http>) -> Response {
    match http.account().await {
        Ok(account) if account.status.cache.primary => "primary\n".into_response(),
        Ok(_) => no("it is not the primary of the cache".to_owned()),
        Err(why) => no(why),
    }
}

fn no(why: String) -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response()
}
