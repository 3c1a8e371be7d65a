//! The tunnel carries a connection from another machine to one of a node's doors, over TLS with a certificate on both sides.
//!
//! After the handshake the caller sends the name of a door as one line. The node answers with the line [`OPEN`], or with
//! the reason for its refusal. All later bytes belong to the door's own protocol.

use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector, server};

/// The door that leads to the node's socket for administration.
pub const ADMIN: &str = "admin";
/// The door that sends the node's events, one on each line: first the past ones, which may repeat, then an empty line, and
/// then the new ones. An idle node sends an empty line each second.
pub const EVENTS: &str = "events";
/// Largest size of the past events that are sent from the node's file.
pub const PAST_BYTES_MAX: u64 = 4 << 20;
pub const OPEN: &str = "open";
const LINE_BYTES_MAX: usize = 256;

fn provider() -> Arc<CryptoProvider> {
    #[allow(deprecated, reason = "the other provider needs CMake to build")]
    Arc::new(ring::default_provider())
}

fn unusable(path: &Path, why: impl std::fmt::Display) -> Error {
    Error::other(format!("{} can't be used: {why}", path.display()))
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>> {
    let all: Vec<_> =
        CertificateDer::pem_file_iter(path).and_then(Iterator::collect).map_err(|why| unusable(path, why))?;
    if all.is_empty() { Err(unusable(path, "it holds no certificate")) } else { Ok(all) }
}

fn authorities(paths: &[&Path]) -> Result<RootCertStore> {
    let mut store = RootCertStore::empty();
    for path in paths {
        certificates(path)?
            .into_iter()
            .try_for_each(|it| store.add(it))
            .map_err(|why| unusable(path, why))?;
    }
    Ok(store)
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>> {
    if path.metadata().is_ok_and(|found| found.mode() & 0o077 != 0) {
        return Err(unusable(path, "other users can read this private key; close it with chmod 600"));
    }
    PrivateKeyDer::from_pem_file(path).map_err(|why| unusable(path, why))
}

/// Reads one line, and no byte after it.
async fn read_line(stream: &mut (impl AsyncRead + Unpin)) -> Result<String> {
    let mut line = Vec::new();
    while line.len() < LINE_BYTES_MAX {
        match stream.read_u8().await? {
            b'\n' => return Ok(String::from_utf8_lossy(&line).into_owned()),
            byte => line.push(byte),
        }
    }
    Err(Error::new(ErrorKind::InvalidData, "the first line is too long"))
}

pub async fn write_line(stream: &mut (impl AsyncWrite + Unpin), line: &str) -> Result<()> {
    stream.write_all(format!("{line}\n").as_bytes()).await?;
    stream.flush().await
}

/// The calling end of tunnels.
#[derive(Clone)]
pub struct Dialer(TlsConnector);

impl Dialer {
    /// Reads the PEM files of the nodes' authority, and of the caller's certificate and private key.
    pub fn new(nodes: &Path, cert: &Path, key: &Path) -> Result<Dialer> {
        let config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .expect("ring has ciphers for this version")
            .with_root_certificates(authorities(&[nodes])?)
            .with_client_auth_cert(certificates(cert)?, private_key(key)?)
            .map_err(|why| unusable(key, why))?;
        Ok(Dialer(Arc::new(config).into()))
    }

    /// Opens a door at the other end of `stream`, whose certificate must name `node`.
    pub async fn open<S>(&self, stream: S, node: &str, door: &str) -> Result<TlsStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let name = ServerName::try_from(node.to_owned()).map_err(Error::other)?;
        let mut stream = self.0.connect(name, stream).await?;
        // A node that refuses the key may have closed its side already, and its reason can still be read.
        let asked = write_line(&mut stream, door).await;
        match read_line(&mut stream).await? {
            answer if answer == OPEN => asked.map(|()| stream),
            why => Err(Error::new(ErrorKind::PermissionDenied, why)),
        }
    }
}

/// A node's end of tunnels.
pub struct Acceptor {
    tls: TlsAcceptor,
    admins: Arc<dyn ClientCertVerifier>,
}

/// A caller who has proved that it has a key, and waits for the node's answer.
pub struct Call<S> {
    pub stream: server::TlsStream<S>,
    pub door: String,
    /// False if the key is that of a node.
    pub is_admin: bool,
}

impl Acceptor {
    /// Reads the PEM files of the two authorities, and of this node's certificate and private key.
    pub fn new(nodes: &Path, admins: &Path, cert: &Path, key: &Path) -> Result<Acceptor> {
        let verifier = |paths: &[&Path]| {
            let builder = WebPkiClientVerifier::builder_with_provider(authorities(paths)?.into(), provider());
            builder.build().map_err(Error::other)
        };
        let config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .expect("ring has ciphers for this version")
            .with_client_cert_verifier(verifier(&[nodes, admins])?)
            .with_single_cert(certificates(cert)?, private_key(key)?)
            .map_err(|why| unusable(key, why))?;
        Ok(Acceptor { tls: Arc::new(config).into(), admins: verifier(&[admins])? })
    }

    pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(&self, stream: S) -> Result<Call<S>> {
        let mut stream = self.tls.accept(stream).await?;
        let chain = stream.get_ref().1.peer_certificates().and_then(<[_]>::split_first);
        let is_admin = chain
            .is_some_and(|(own, rest)| self.admins.verify_client_cert(own, rest, UnixTime::now()).is_ok());
        Ok(Call { door: read_line(&mut stream).await?, stream, is_admin })
    }
}

/// Copies bytes in both directions until the server has closed its side, or the client takes no more. The server sees a
/// broken client as one that has closed its side.
pub async fn splice(client: impl AsyncRead + AsyncWrite, server: impl AsyncRead + AsyncWrite) {
    async fn copy(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
        // This copy flushes whenever it must wait for input, which TLS needs.
        let _ = tokio::io::copy(&mut from, &mut to).await;
        let _ = to.shutdown().await;
    }
    let ((from_client, to_client), (from_server, to_server)) = (split(client), split(server));
    let up = async {
        copy(from_client, to_server).await;
        std::future::pending().await
    };
    tokio::select! {
        () = up => {}
        () = copy(from_server, to_client) => {}
    }
}
