//! How the SQL proxy tells a node the address of a client.
//!
//! The proxy holds the node's greeting back, and sends the address and that greeting to a Unix socket of the node. The
//! greeting's random salt identifies the connection. The client gets the greeting after the node has acknowledged.
//! Invariant: no byte on a SQL port can name an address, so no client can claim one. The connection itself is unchanged,
//! so TLS, taps and older releases need not know of this.

use crate::local;
use std::io::{ErrorKind, Result};
use std::net::{IpAddr, Ipv6Addr};
use std::path::{Path, PathBuf};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};

/// No greeting is longer.
pub const GREETING_BYTES_MAX: usize = 512;
/// The node's whole answer.
pub const ACKNOWLEDGED: u8 = b'+';

/// The socket of the node that has this admin socket.
pub fn socket(admin_socket: &Path) -> PathBuf {
    admin_socket.with_extension("proxy")
}

/// Tells a node for which client its `greeting` is. A node of release 0.4.0 or older does not listen, which is no error.
pub async fn send(socket: &Path, client: IpAddr, greeting: &[u8]) -> Result<()> {
    let mut node = match local::connect(socket).await {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => {
            return Ok(());
        }
        connected => connected?,
    };
    let client = match client {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    };

    node.write_all(&[&client.octets(), greeting].concat()).await?;
    node.shutdown().await?;
    node.read_u8().await.map(drop)
}

/// Reads the address and the greeting.
pub async fn receive(proxy: &mut (impl AsyncRead + Unpin)) -> Result<(IpAddr, Vec<u8>)> {
    let client = Ipv6Addr::from(proxy.read_u128().await?).to_canonical();
    let mut greeting = Vec::new();
    proxy.take(GREETING_BYTES_MAX as u64).read_to_end(&mut greeting).await?;
    Ok((client, greeting))
}
