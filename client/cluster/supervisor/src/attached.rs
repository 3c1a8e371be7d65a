//! An attached cluster has its nodes on other machines, and reaches them through their [tunnels](plait_proto::tunnel).
//!
//! Its directory looks like that of any cluster. The supervisor stands in for the nodes' sockets, ports and event files,
//! so most commands need not know the difference.

pub(crate) mod outages;

use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::slot::Slot;
use plait_proto::tunnel::Dialer;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

/// The key for administration and its certificate, in the directory of `plait hosts`.
pub const ADMIN_KEY: &str = "admin.key";
pub const ADMIN_CERT: &str = "admin.pem";
/// Longest wait for a door to open or for a heartbeat, at a timing scale of 1.
const SILENCE_MAX: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Attachment {
    /// The directory that `plait hosts` wrote. The key is read from there, and never copied.
    pub directory: PathBuf,
    /// The address of each node's tunnel.
    pub tunnels: [String; 3],
    pub timing_scale: u32,
}

impl Attachment {
    pub fn load(place: &Place) -> Res<Attachment> {
        let path = place.attachment();
        let read = std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        read.map_err(|e| Fail::file("read", &path, &e))
    }

    pub fn save(&self, place: &Place) -> Res<()> {
        let text = serde_json::to_string(self).map_err(|e| {
            Fail::usage(format!("{} can't be attached", self.directory.display()), e.to_string())
                .next("rename it")
        })?;
        home::replace(&place.attachment(), &text)
    }

    /// Reads the keys.
    pub fn machines(&self) -> Res<Machines> {
        let [nodes, cert, key] = ["n1/ca.pem", ADMIN_CERT, ADMIN_KEY].map(|name| self.directory.join(name));
        let dialer = Dialer::new(&nodes, &cert, &key).map_err(|e| {
            Fail::unfit("the key for administration can't be used", e.to_string())
                .next("correct that file, or copy it again from the directory that `plait hosts` wrote")
        })?;
        Ok(Machines {
            dialer,
            tunnels: self.tunnels.clone(),
            silence_max: SILENCE_MAX * self.timing_scale.max(1),
        })
    }
}

/// The three machines, with the key that opens them.
pub struct Machines {
    dialer: Dialer,
    tunnels: [String; 3],
    pub(crate) silence_max: Duration,
}

impl Machines {
    /// Opens a door of a node. The error names the address.
    pub async fn open(
        &self,
        slot: Slot,
        door: &str,
    ) -> io::Result<impl AsyncRead + AsyncWrite + Unpin + use<>> {
        let address = &self.tunnels[slot.at()];
        let open = async {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            self.dialer.open(stream, &slot.to_string(), door).await
        };
        let opened = tokio::time::timeout(self.silence_max, open).await;
        opened.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())).map_err(|e| match e.kind() {
            ErrorKind::InvalidData => io::Error::other(format!("{address}: the keys do not fit ({e})")),
            _ => io::Error::other(format!("{address}: {e}")),
        })
    }
}

/// Fails if the cluster is attached. `what` names the command or the deed.
pub fn refuse(place: &Place, what: &str) -> Res<()> {
    if !place.is_attached() {
        return Ok(());
    }
    let why = "its nodes run on other machines, and this needs their processes or their directories";
    Err(Fail::state(format!("{what} does not work on the attached cluster '{}'", place.name), why)
        .next("on a node's machine, use systemctl or journalctl with its unit, such as plait-n1")
        .next("for a cluster on this machine, choose another name"))
}
