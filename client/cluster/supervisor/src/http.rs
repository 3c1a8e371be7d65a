//! One HTTP request over loopback, with a deadline and a bound on the answer. It is never sent twice.

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{CONNECTION, CONTENT_TYPE, HOST, HeaderMap};
use hyper_util::rt::TokioIo;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;

const BODY_BYTES_MAX: usize = 64 << 20;

/// A [`Page`] without its headers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub status: u16,
    pub body: String,
}

pub async fn get(address: SocketAddr, path: &str, deadline: Duration) -> Result<Answer, String> {
    let page = Request::get(path).send(address, deadline).await.map_err(|e| format!("{address}: {e}"))?;
    Ok(Answer { status: page.status, body: page.body })
}

#[derive(Debug, Default, Clone)]
pub struct Request {
    pub path: String,
    pub headers: Vec<(&'static str, String)>,
    /// The type and the text of a POST. `None` for a GET.
    pub body: Option<(&'static str, String)>,
}

#[derive(Debug, Clone)]
pub struct Page {
    pub status: u16,
    headers: HeaderMap,
    pub body: String,
}

impl Page {
    /// A header's value, which is empty if there is none.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }
}

impl Request {
    pub fn get(path: &str) -> Request {
        Request { path: path.to_owned(), ..Request::default() }
    }

    pub fn form(path: &str, fields: &[(&str, &str)]) -> Request {
        let text = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        Request { body: Some(("application/x-www-form-urlencoded", text)), ..Request::get(path) }
    }

    pub fn with(mut self, name: &'static str, value: impl ToString) -> Request {
        self.headers.push((name, value.to_string()));
        self
    }

    pub async fn send(self, address: SocketAddr, patience: Duration) -> Result<Page, String> {
        self.attempt(address, patience).await.map_err(|error| error.to_string())
    }

    /// `None` if the server has refused the connection, which proves that nothing was sent.
    pub async fn send_unless_refused(
        self,
        address: SocketAddr,
        patience: Duration,
    ) -> Result<Option<Page>, String> {
        let is_refusal = |error: &std::io::Error| error.kind() == std::io::ErrorKind::ConnectionRefused;
        match self.attempt(address, patience).await {
            Err(error) if error.downcast_ref().is_some_and(is_refusal) => Ok(None),
            page => page.map(Some).map_err(|error| error.to_string()),
        }
    }

    async fn attempt(
        self,
        address: SocketAddr,
        patience: Duration,
    ) -> Result<Page, Box<dyn std::error::Error + Send + Sync>> {
        let late = |_| format!("no answer within {} s", patience.as_secs_f64());
        tokio::time::timeout(patience, self.exchange(address)).await.map_err(late)?
    }

    async fn exchange(self, address: SocketAddr) -> Result<Page, Box<dyn std::error::Error + Send + Sync>> {
        let mut request = hyper::Request::builder().uri(self.path).header(CONNECTION, "close");
        if !self.headers.iter().any(|(name, _)| *name == HOST) {
            request = request.header(HOST, address.to_string());
        }
        request =
            self.headers.into_iter().fold(request, |request, (name, value)| request.header(name, value));
        let request = match self.body {
            Some((kind, text)) => request.method("POST").header(CONTENT_TYPE, kind).body(Full::from(text)),
            None => request.body(Full::<Bytes>::default()),
        }?;
        let stream = TokioIo::new(TcpStream::connect(address).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        let page = async move {
            let (head, body) = sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, BODY_BYTES_MAX).collect().await?.to_bytes();
            let body = String::from_utf8_lossy(&body).into_owned();
            Ok(Page { status: head.status.as_u16(), headers: head.headers, body })
        };
        tokio::join!(page, connection).0
    }
}
