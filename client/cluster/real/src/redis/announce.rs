//! Carries clients to a Sentinel. While the front door reads requests, its answers name the front door in place of the primary.

use super::config::Chosen;
use crate::keeper::{self, Keeper};
use crate::network::address;
use plait_proto::doors::{REPLICA, announced_primary, are_sentinels_away};
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Any answer about the primary fits into one read of this size.
const READ_BYTES: usize = 64 << 10;

/// The two ways in which a Sentinel writes an address: as a pair, and as two fields of a map.
fn spellings(address: SocketAddr) -> [String; 2] {
    let [host, port] =
        [address.ip().to_string(), address.port().to_string()].map(|it| format!("${}\r\n{it}\r\n", it.len()));
    [format!("{host}{port}"), format!("{host}$4\r\nport\r\n{port}")]
}

/// `None` if the answer stays as it is.
fn rewritten(keeper: &Keeper, answer: &[u8]) -> Option<String> {
    let announced = announced_primary(&keeper.place.run())?.parse().ok()?;
    let primary = Chosen::now(&keeper.place).primary;
    let pairs = spellings(address(primary, keeper.block.port(&REPLICA, primary)))
        .into_iter()
        .zip(spellings(announced));
    Some(
        pairs.fold(str::from_utf8(answer).ok()?.to_owned(), |answer, (real, told)| {
            answer.replace(&real, &told)
        }),
    )
}

async fn carry(keeper: &Keeper, mut client: TcpStream, to: SocketAddr) -> io::Result<()> {
    let mut server = TcpStream::connect(to).await?;
    client.set_nodelay(true).and(server.set_nodelay(true))?;
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) =
        (client.split(), server.split());

    let up = async {
        tokio::io::copy(&mut from_client, &mut to_server).await?;
        to_server.shutdown().await
    };
    let down = async {
        let mut answer = Vec::with_capacity(READ_BYTES);
        while from_server.read_buf(&mut answer).await? > 0 {
            if are_sentinels_away(&keeper.place.run()) {
                return Err(io::ErrorKind::ConnectionAborted.into());
            }

            to_client
                .write_all(rewritten(keeper, &answer).as_ref().map_or(&answer[..], String::as_bytes))
                .await?;
            answer.clear();
        }
        to_client.shutdown().await
    };
    tokio::try_join!(up, down).map(drop)
}

pub(super) fn pass_on(keeper: &Rc<Keeper>, ports: Vec<TcpListener>, to: SocketAddr) {
    for port in ports {
        let shared = keeper.clone();
        keeper::accept(keeper, crate::Service::Cache, port, move |client| {
            let keeper = shared.clone();
            async move { drop(carry(&keeper, client, to).await) }
        });
    }
}
