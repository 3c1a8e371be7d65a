//! Decides which requests are served.
//!
//! Any page in the user's browser can send requests to 127.0.0.1, and any user of the machine can connect. So a request
//! must name this host, which stops DNS rebinding; it must not come from another origin; and data and actions need the
//! token. The token is not a cookie, because browsers send a cookie to every port of a host.
//! Other users of the machine can read the token in the command line of the browser, so they get no data even with it.

use axum::Router;
use axum::extract::connect_info::{ConnectInfo, Connected};
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, HOST, ORIGIN};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::serve::IncomingStream;
use plait_control::fail::Fail;
use plait_control::other_users;
use subtle::ConstantTimeEq;
use tokio::net::TcpListener;

/// The path with the page's code, which has no data.
const PAGE: &str = "/";
/// Probes have no data either, and come by any name: those of Kubernetes use the pod's address.
const PROBES: [&str; 2] = ["/livez", "/readyz"];

pub struct Guard {
    token: String,
    advertised: String,
}

/// A parameter in the query of an address.
pub fn parameter(uri: &Uri, name: &str) -> Option<String> {
    url::form_urlencoded::parse(uri.query()?.as_bytes())
        .find(|(key, _)| key == name)
        .map(|(_, value)| value.into_owned())
}

/// The names of this machine that no other site can take.
const HOSTS: [&str; 2] = ["127.0.0.1", "localhost"];

/// Any port is right, because a forward may have changed it.
fn is_this_machine(host: &str, advertised: &str) -> bool {
    let (name, port) = host.split_once(':').unwrap_or((host, "80"));
    HOSTS.iter().chain([&advertised]).any(|own| own.eq_ignore_ascii_case(name)) && port.parse::<u16>().is_ok()
}

impl Guard {
    pub fn new(token: String, advertised: String) -> Guard {
        Guard { token, advertised }
    }

    pub fn has_token(&self) -> bool {
        !self.token.is_empty()
    }

    pub fn check(&self, uri: &Uri, headers: &HeaderMap) -> Result<(), (StatusCode, Fail)> {
        if PROBES.contains(&uri.path()) {
            return Ok(());
        }

        let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
        let refuse = |status, why: String| {
            Err((
                status,
                Fail::usage("the console refuses this request", why)
                    .next("open the address that `plait console` prints"),
            ))
        };
        let Some(host) = text(HOST).filter(|host| is_this_machine(host, &self.advertised)) else {
            return refuse(
                StatusCode::FORBIDDEN,
                format!("its Host must be {}, or that of --advertise-host", HOSTS.join(" or ")),
            );
        };
        if text(ORIGIN).is_some_and(|origin| origin.strip_prefix("http://") != Some(host)) {
            return refuse(StatusCode::FORBIDDEN, "it comes from a page of another origin".to_owned());
        }
        let bearer = text(AUTHORIZATION).and_then(|value| value.strip_prefix("Bearer ")).map(str::to_owned);
        let token = bearer.or_else(|| parameter(uri, "token")).unwrap_or_default();
        if uri.path() != PAGE && !bool::from(token.as_bytes().ct_eq(self.token.as_bytes())) {
            return refuse(StatusCode::UNAUTHORIZED, "its token is missing or wrong".to_owned());
        }
        Ok(())
    }
}

#[derive(Clone)]
struct Visitor {
    is_other_user: bool,
}

impl Connected<IncomingStream<'_, TcpListener>> for Visitor {
    fn connect_info(stream: IncomingStream<'_, TcpListener>) -> Visitor {
        Visitor { is_other_user: other_users::is_other_user(stream.io()) }
    }
}

async fn refuse_other_users(
    State(private): State<&'static str>,
    ConnectInfo(visitor): ConnectInfo<Visitor>,
    request: Request,
    next: Next,
) -> Response {
    if !(visitor.is_other_user && request.uri().path().starts_with(private)) {
        return next.run(request).await;
    }
    let fail = Fail::usage("this request is refused", "it comes from another user of this machine")
        .next("open the address as the user who has started Plait")
        .next("or use the address for other hosts: plait up --listen-address IP");
    (StatusCode::UNAUTHORIZED, fail.json().to_string()).into_response()
}

/// Serves the routes. Those whose path begins with `private` are refused to the other users of this machine.
pub async fn serve(listener: TcpListener, routes: Router, private: &'static str) -> std::io::Result<()> {
    let routes = routes.layer(middleware::from_fn_with_state(private, refuse_other_users));
    axum::serve(listener, routes.into_make_service_with_connect_info::<Visitor>()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_needs_this_host_no_other_origin_and_the_token() {
        let guard = Guard::new("secret".into(), "plait".into());
        let status = |uri: &str, headers: &[(&'static str, &str)]| {
            let mut map = HeaderMap::new();
            for (name, value) in headers {
                map.insert(*name, value.parse().expect("a value"));
            }
            guard
                .check(&uri.parse().expect("a path"), &map)
                .map_or_else(|(status, _)| status.as_u16(), |()| 200)
        };
        let own = ("host", "127.0.0.1:13300");
        assert_eq!([status("/", &[own]), status("/api/past?token=secret", &[own])], [200, 200]);
        assert_eq!(
            status(
                "/api/do",
                &[own, ("origin", "http://127.0.0.1:13300"), ("authorization", "Bearer secret")]
            ),
            200
        );
        assert_eq!(
            status(
                "/api/do?token=secret",
                &[("host", "localhost:8080"), ("origin", "http://localhost:8080")]
            ),
            200
        );
        assert_eq!(status("/", &[("host", "plait:13300")]), 200);
        for host in ["plait.example.org", "localhost.example.org", "localhost:80@example.org", "127.0.0.1:"] {
            assert_eq!(status("/", &[("host", host)]), 403, "{host}");
        }
        for uri in ["/api/past", "/api/past?token=", "/api/past?token=secre", "/other"] {
            assert_eq!(status(uri, &[own]), 401, "{uri}");
        }
        for origin in
            ["null", "http://127.0.0.1:13301", "http://127.0.0.1:13300.example", "https://example.org"]
        {
            assert_eq!(status("/api/do?token=secret", &[own, ("origin", origin)]), 403, "{origin}");
        }
        assert_eq!(
            [status("/?token=secret", &[("host", "example.org:13300")]), status("/", &[])],
            [403, 403]
        );
    }
}
