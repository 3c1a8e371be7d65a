//! Keeps one connection to a peer open, and reconnects after a pause whenever the connection closes.

use super::{Keys, Link, Outgoing, Way};
use crate::config::HTTPS;
use crate::net::Net;
use plait_base::{Draws, Slot};
use plait_proto::peer::v1::peer_client::PeerClient;
use plait_replica::Lane;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Endpoint};

/// Flow control window: the maximum bytes sent on a connection but not yet read by the peer.
pub const WINDOW_BYTES: u32 = 8 << 20;
/// Largest HTTP/2 frame, in bytes. It holds a whole group of transactions.
pub const HTTP_FRAME_BYTES: u32 = 1 << 20;

/// Keeps the connection open until the future is dropped.
pub async fn keep<N: Net>(link: Link<N>) {
    let entity = link.to.at() as u64 * 8 + link.lane as u64;
    let mut draws = Draws::new(link.seed, "dial", entity);
    let mut pause = link.bounds.peer_backoff_min;
    let mut said = String::new();
    loop {
        let (greeted, why) = attempt(&link).await;
        if greeted {
            pause = link.bounds.peer_backoff_min;
        }
        // Each reason is logged once, and not at every attempt.
        if why != said && link.lane == Lane::Fast {
            tracing::info!(peer = %link.to, why, "not connected");
            said = why;
        }
        let jitter = draws.between(0, pause.as_micros() as u64 / 2);
        sleep(pause / 2 + Duration::from_micros(jitter)).await;
        pause = (pause * 2).min(link.bounds.peer_backoff_max);
    }
}

/// Opens one connection and serves it until it ends. Returns a flag that is true if the peer seems to have
/// accepted the greeting, and the reason why the connection ended.
async fn attempt<N: Net>(link: &Link<N>) -> (bool, String) {
    if link.cuts.cut(link.to) {
        return (false, "the link is cut by a fault".into());
    }
    let channel = match timeout(link.bounds.peer_connect_timeout, connect(link)).await {
        Ok(Ok(channel)) => channel,
        Ok(Err(error)) => return (false, whole(&error)),
        Err(_) => {
            return (
                false,
                format!("{} did not answer in {:?}", link.address, link.bounds.peer_connect_timeout),
            );
        }
    };
    let outgoing = Outgoing::open(link.queue.clone(), link.me.hello(link.to, link.lane));
    let mut outgoing = tonic::Request::new(outgoing);
    if let Some(keys) = &link.keys {
        keys.tunnels.announce(outgoing.metadata_mut());
    }
    let open = link.presence.opened(link.to, Way::Out, link.lane);
    let answer = PeerClient::new(channel).carry(outgoing).await;
    drop(open);
    match answer {
        Ok(closed) => {
            let why = closed.into_inner().why;
            tracing::warn!(peer = %link.to, lane = ?link.lane, why, "the peer ended the connection");
            (false, why)
        }
        Err(status) => (true, format!("the connection closed: {}", status.message())),
    }
}

async fn connect<N: Net>(link: &Link<N>) -> Result<Channel, tonic::transport::Error> {
    let bounds = |endpoint: Endpoint| {
        endpoint
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .max_frame_size(HTTP_FRAME_BYTES)
            .http2_keep_alive_interval(link.bounds.peer_keepalive_interval)
            .keep_alive_timeout(link.bounds.peer_keepalive_timeout)
            .keep_alive_while_idle(true)
    };
    dial(&link.net, link.keys.as_deref(), link.to, &link.address, bounds).await
}

/// Connects to a node at its address in `peers`. The connection has TLS if the address begins with `https://`.
pub async fn dial<N: Net>(
    net: &N,
    keys: Option<&Keys>,
    to: Slot,
    address: &str,
    bounds: impl FnOnce(Endpoint) -> Endpoint,
) -> Result<Channel, tonic::transport::Error> {
    // `net` connects to the address. HTTP/2 requires a URI, but its host name has no meaning here.
    let (endpoint, address) = match (address.strip_prefix(HTTPS), keys) {
        (Some(address), Some(keys)) => (keys.call(to)?, address),
        _ => (Endpoint::from_static("http://peer"), address),
    };
    let (net, address) = (net.clone(), address.to_owned());
    let open = move || {
        let (net, address) = (net.clone(), address.clone());
        async move { net.connect(&address).await }
    };
    plait_proto::channel::connect(bounds(endpoint), open).await
}

/// The text of an error, followed by its causes.
pub fn whole(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        text = format!("{text}: {cause}");
        next = cause.source();
    }
    text
}
