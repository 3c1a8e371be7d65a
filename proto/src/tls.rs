//! TLS for MySQL's clients: the server's certificate, and a socket that becomes encrypted before the login.
//!
//! Invariant: bytes that a client sent behind its request for TLS go into the handshake, and never into the session.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
pub use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ProtocolVersion, ServerConfig, ServerConnection};
use tokio_rustls::server::TlsStream;

/// Reads the files that `sql.tls_cert` and `sql.tls_key` name. `None` if no file is named.
pub fn acceptor(cert: &str, key: &str) -> Result<Option<TlsAcceptor>, String> {
    if cert.is_empty() && key.is_empty() {
        return Ok(None);
    }
    let unfit =
        |why: String| format!("{why}; name a certificate and its key as PEM files, or set sql.tls = false");
    let chain: Vec<CertificateDer<'static>> =
        CertificateDer::pem_slice_iter(&pem("sql.tls_cert", cert).map_err(unfit)?)
            .collect::<Result<_, _>>()
            .ok()
            .filter(|chain: &Vec<_>| !chain.is_empty())
            .ok_or_else(|| unfit(format!("{cert} (`sql.tls_cert`) holds no certificate")))?;
    let secret = PrivateKeyDer::from_pem_slice(&pem("sql.tls_key", key).map_err(unfit)?)
        .map_err(|_| unfit(format!("{key} (`sql.tls_key`) holds no private key without a passphrase")))?;
    #[allow(deprecated, reason = "the other provider needs CMake to build")]
    let provider = Arc::new(ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring has ciphers for both versions")
        .with_no_client_auth()
        .with_single_cert(chain, secret)
        .map_err(|error| unfit(format!("{key} can't be used as the key of {cert} ({error})")))?;
    Ok(Some(Arc::new(config).into()))
}

/// Reads a PEM file, without the byte order mark and the blanks that editors add.
fn pem(setting: &str, path: &str) -> Result<Vec<u8>, String> {
    if path.is_empty() {
        return Err(format!("`{setting}` is not set"));
    }
    let bytes =
        std::fs::read(path).map_err(|error| format!("{path} (`{setting}`) can't be read: {error}"))?;
    // Only the comments of a PEM file can have other letters than ASCII, so errors in them do no harm.
    let (text, ..) = encoding_rs::UTF_8.decode(&bytes);
    let lines = text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty());
    Ok(lines.flat_map(|line| line.bytes().chain(*b"\n")).collect())
}

pub enum Socket<S> {
    Plain(S),
    Secure(Box<TlsStream<S>>),
    /// The handshake is under way, or has failed.
    Away,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Socket<S> {
    /// Runs the server's side of the handshake. `early` holds the bytes of it that were read already.
    pub async fn secure(&mut self, acceptor: &TlsAcceptor, mut early: &[u8]) -> io::Result<()> {
        let Socket::Plain(stream) = std::mem::replace(self, Socket::Away) else { return Err(away()) };
        let mut fed = Ok(());
        let handshake = acceptor.accept_with(stream, |tls| fed = feed(tls, &mut early));
        fed?;
        *self = Socket::Secure(Box::new(handshake.await?));
        Ok(())
    }

    /// True if written bytes may stay in this process until a flush.
    pub fn buffers(&self) -> bool {
        matches!(self, Socket::Secure(_))
    }

    /// The version and the cipher of TLS, under OpenSSL's names, which MySQL shows.
    pub fn cipher(&self) -> Option<(&'static str, String)> {
        let Socket::Secure(stream) = self else { return None };
        let tls = stream.get_ref().1;
        let suite = tls.negotiated_cipher_suite()?.suite().as_str()?;
        Some(match tls.protocol_version()? {
            ProtocolVersion::TLSv1_3 => ("TLSv1.3", suite.replace("TLS13_", "TLS_")),
            _ => {
                let name = suite.replace("TLS_", "").replace("WITH_", "").replace("AES_", "AES");
                ("TLSv1.2", name.replace("1305_SHA256", "1305").replace('_', "-"))
            }
        })
    }
}

fn feed(tls: &mut ServerConnection, early: &mut &[u8]) -> io::Result<()> {
    while !early.is_empty() && tls.read_tls(early)? > 0 {
        tls.process_new_packets().map_err(io::Error::other)?;
    }
    Ok(())
}

fn away() -> io::Error {
    io::ErrorKind::NotConnected.into()
}

/// Passes a call on to the stream that is in use.
macro_rules! pass {
    ($socket:expr, $method:ident($($argument:expr),*)) => {
        match $socket.get_mut() {
            Socket::Plain(stream) => Pin::new(stream).$method($($argument),*),
            Socket::Secure(stream) => Pin::new(stream).$method($($argument),*),
            Socket::Away => Poll::Ready(Err(away())),
        }
    };
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Socket<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        pass!(self, poll_read(cx, buf))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Socket<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        pass!(self, poll_write(cx, buf))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        pass!(self, poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        pass!(self, poll_shutdown(cx))
    }
}
