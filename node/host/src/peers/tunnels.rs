//! Remembers which nodes have a [tunnel](plait_proto::tunnel), so that the cache's clients are passed on through it.
//!
//! A node announces its tunnel's port in a header of each connection to a peer. Older releases ignore the header.
//! Invariant: only an authenticated greeting without that header allows plain TCP. A blocked tunnel never does.

use crate::config::{Config, HTTPS};
use plait_base::Slot;
use plait_proto::tunnel::Dialer;
use std::sync::{Mutex, MutexGuard};
use tonic::metadata::MetadataMap;

const HEADER: &str = "plait-tunnel-port";

/// The way to the cache of another node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum CacheRoute {
    /// The node has not greeted this one yet.
    #[default]
    Unknown,
    Plain,
    /// The address of the node's tunnel.
    Tunnel(String),
}

pub struct Tunnels {
    pub dialer: Dialer,
    own_port: Option<u16>,
    peers: [String; 3],
    routes: Mutex<[CacheRoute; 3]>,
}

impl Tunnels {
    pub(super) fn new(config: &Config) -> std::io::Result<Tunnels> {
        let tls = &config.tls;
        Ok(Tunnels {
            dialer: Dialer::new(tls.ca.as_ref(), tls.cert.as_ref(), tls.key.as_ref())?,
            own_port: config.listen.tunnel_port(),
            peers: config.peers.clone(),
            routes: Mutex::default(),
        })
    }

    fn routes(&self) -> MutexGuard<'_, [CacheRoute; 3]> {
        self.routes.lock().expect("nothing panics with the routes locked")
    }

    pub fn route(&self, to: Slot) -> CacheRoute {
        self.routes()[to.at()].clone()
    }

    pub(super) fn announce(&self, headers: &mut MetadataMap) {
        if let Some(port) = self.own_port {
            headers.insert(HEADER, port.into());
        }
    }

    /// Reads the headers of a peer that has proved its identity.
    pub(super) fn learn(&self, from: Slot, headers: &MetadataMap) {
        let host = self.peers[from.at()].strip_prefix(HTTPS).and_then(|address| address.rsplit_once(':'));
        let port = headers.get(HEADER).and_then(|port| port.to_str().ok());
        self.routes()[from.at()] = match host.zip(port) {
            Some(((host, _), port)) => CacheRoute::Tunnel(format!("{host}:{port}")),
            None => CacheRoute::Plain,
        };
    }
}
