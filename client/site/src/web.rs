//! One request to the site, as a visitor would send it. It is never sent twice.

use crate::layout::Layout;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{CONNECTION, CONTENT_TYPE, HOST, HeaderMap};
use hyper_util::rt::TokioIo;
use plait_control::fail::{Fail, Res};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;

const BODY_BYTES_MAX: usize = 64 << 20;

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
        let text = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        Request { body: Some(("application/x-www-form-urlencoded", text)), ..Request::get(path) }
    }

    pub fn with(mut self, name: &'static str, value: impl ToString) -> Request {
        self.headers.push((name, value.to_string()));
        self
    }

    pub async fn send(self, address: SocketAddr, patience: Duration) -> Result<Page, String> {
        match tokio::time::timeout(patience, self.exchange(address)).await {
            Ok(page) => page.map_err(|e| e.to_string()),
            Err(_) => Err(format!("no answer within {} s", patience.as_secs_f64())),
        }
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

/// Reads an address that a user has typed: a path, or a whole address of this site. Returns its path and query.
pub fn path_of(layout: &Layout, typed: &str) -> Res<String> {
    let refusal = |why: String| {
        Fail::usage(format!("'{typed}' is no address of the site"), why)
            .next("give its path, as in /category/tea")
    };
    let site = url::Url::parse(&layout.url()).expect("it is an address");
    let address = site.join(typed.trim()).map_err(|e| refusal(e.to_string()))?;
    let is_local = matches!(address.host_str(), Some("127.0.0.1" | "localhost"));
    if !is_local || address.port() != site.port() {
        return Err(refusal(format!("the site is at {site}")));
    }
    Ok(address[url::Position::BeforePath..url::Position::AfterQuery].to_owned())
}
