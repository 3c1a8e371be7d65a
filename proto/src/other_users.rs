//! Keeps the other users of a machine from logging in with the password that the manual publishes.
//!
//! The server that checks the password must know whose connection it is. The kernel tells that for a direct connection.
//! A proxy runs as the cluster's owner, so it connects from a reserved loopback address whenever it carries another user.
//! Anybody may use that address, because it only takes rights away.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use tokio::net::{TcpSocket, TcpStream};

/// The password of SQL and of the cache until the owner chooses another.
pub const PUBLIC_PASSWORD: &str = "plait";
/// The address from which a proxy connects for another user.
const FOR_OTHER_USER: Ipv4Addr = Ipv4Addr::new(127, 0, 255, 1);

/// True if a user of the configuration who has this password is open to everybody.
pub fn is_no_secret(password: &str) -> bool {
    password == PUBLIC_PASSWORD || password.is_empty()
}

/// True if an accepted connection comes from a user of this machine who is neither the cluster's owner nor root.
///
/// A connection to an address for other hosts is nobody's. Only a cluster with chosen passwords listens there.
pub fn is_other_user(client: &TcpStream) -> bool {
    let (Ok(own), Ok(peer)) = (client.local_addr(), client.peer_addr()) else { return true };
    let is_local = own.ip().to_canonical().is_loopback();
    peer.ip().to_canonical() == FOR_OTHER_USER || is_local && !plait_system::sockets::is_own_user(own, peer)
}

/// Connects to a server on behalf of a client, so that the server knows whether that is another user.
pub async fn connect(server: SocketAddr, is_for_other_user: bool) -> io::Result<TcpStream> {
    if !(is_for_other_user && server.is_ipv4() && server.ip().is_loopback()) {
        return TcpStream::connect(server).await;
    }

    let socket = TcpSocket::new_v4()?;
    socket.bind((FOR_OTHER_USER, 0).into())?;
    socket.connect(server).await
}

/// Tells another user why the public password is refused. `setting` is the key that replaces it.
pub fn refusal(setting: &str) -> String {
    format!(
        "only the cluster's owner may log in with the public password '{PUBLIC_PASSWORD}', or with none. \
         To let other users in, the owner runs: plait up --set {setting}=SECRET"
    )
}
