//! The collector of traces. It gets a datagram from a gateway for each request, and follows the logs of NGINX and the
//! nodes' files of spans.
//!
//! It sends the spans to Jaeger as Zipkin's JSON, because the packaged Jaeger reads no OTLP. With `--otlp` it also sends
//! them to that address, as OTLP's JSON over HTTP. Spans that a server does not take are dropped.

use crate::code::hex;
use crate::layout::{Host, Layout, port};
use crate::machine::{Machine, WEB_MAX};
use crate::status::Line;
use plait_control::fail::{Fail, Res};
use plait_control::http::Request;
use plait_control::tail;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::net::UnixDatagram;
use tokio::sync::mpsc;

const SEND_EVERY: Duration = Duration::from_millis(500);
const SEND_MAX: Duration = Duration::from_secs(5);
/// Further spans of the gateways are dropped until the next sending.
const WAITING_MAX: usize = 4096;
/// HAProxy cuts its lines at this length.
const LINE_BYTES_MAX: usize = 1024;
const TRACE_DIGITS: usize = 32;

#[derive(Debug, Clone)]
struct Span {
    trace: String,
    id: String,
    parent: Option<String>,
    service: String,
    name: String,
    from_us: u64,
    to_us: u64,
    failed: bool,
    tags: Vec<(&'static str, String)>,
}

/// The span of a gateway has the first half of the trace's id as its own, and that of NGINX the second.
fn of_request(service: &str, text: &str) -> Option<Span> {
    let (line, is_gateway) = (Line::parse(text)?, service.ends_with("gateway"));
    let trace = if is_gateway { line.trace } else { line.trace.split('-').nth(1)? };
    if trace.len() != TRACE_DIGITS || !trace.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let (first, second) = trace.split_at(TRACE_DIGITS / 2);
    let (at_us, took_us) = (line.at * 1000, (line.took * if is_gateway { 1e3 } else { 1e6 }) as u64);
    let from_us = if is_gateway { at_us } else { at_us.saturating_sub(took_us) };
    Some(Span {
        trace: trace.to_owned(),
        id: (if is_gateway { first } else { second }).to_owned(),
        parent: (!is_gateway).then(|| first.to_owned()),
        service: service.to_owned(),
        name: line.route(),
        from_us,
        to_us: from_us + took_us.max(1),
        failed: line.status >= 500,
        tags: vec![
            ("url.path", line.path.to_owned()),
            ("http.response.status_code", line.status.to_string()),
        ],
    })
}

fn of_statement(service: &str, text: &str) -> Option<Span> {
    let fields: Value = serde_json::from_str(text).ok()?;
    let field = |name: &str| fields[name].as_str().map(str::to_owned);
    let statement = field("statement")?;
    let verb = statement.split(' ').next().unwrap_or_default().to_uppercase();
    let tags = [
        ("db.query.text", Some(statement)),
        ("plait.seqno", field("seqno")),
        ("db.response.status_code", field("error")),
    ];
    Some(Span {
        trace: field("trace")?,
        id: hex(Sha256::new_with_prefix(text))[..TRACE_DIGITS / 2].to_owned(),
        parent: field("parent"),
        service: service.to_owned(),
        name: if verb != "COMMIT" && field("seqno").is_some() { format!("{verb} and COMMIT") } else { verb },
        from_us: fields["from_us"].as_u64()?,
        to_us: fields["to_us"].as_u64()?,
        failed: field("error").is_some(),
        tags: tags.into_iter().filter_map(|(name, value)| Some((name, value?))).collect(),
    })
}

fn zipkin(span: &Span) -> Value {
    let error = span.failed.then(|| ("error", "true".to_owned()));
    json!({
        "traceId": span.trace, "id": span.id, "parentId": span.parent, "name": span.name, "timestamp": span.from_us,
        "duration": span.to_us.saturating_sub(span.from_us).max(1), "localEndpoint": { "serviceName": span.service },
        "tags": span.tags.iter().cloned().chain(error).collect::<Value>(),
    })
}

fn otlp(span: &Span) -> Value {
    const SERVER: u8 = 2;
    const ERROR: u8 = 2;
    let attribute = |name: &str, value: &str| {
        // OpenTelemetry's conventions make the status an integer, which its JSON writes as a text.
        let is_integer = name == "http.response.status_code" && value.parse::<u16>().is_ok();
        json!({ "key": name, "value": { if is_integer { "intValue" } else { "stringValue" }: value } })
    };
    let one = json!({
        "traceId": span.trace, "spanId": span.id, "parentSpanId": span.parent.as_deref().unwrap_or_default(),
        "name": span.name, "kind": SERVER, "status": { "code": if span.failed { ERROR } else { 0 } },
        "startTimeUnixNano": format!("{}000", span.from_us), "endTimeUnixNano": format!("{}000", span.to_us),
        "attributes": span.tags.iter().map(|(name, value)| attribute(name, value)).collect::<Value>(),
    });
    json!({
        "resource": { "attributes": [attribute("service.name", &span.service)] },
        "scopeSpans": [{ "scope": { "name": "plait" }, "spans": [one] }],
    })
}

/// Reads the address of a collector, as in `http://127.0.0.1:4318`. Returns its socket address and the path for traces.
pub(crate) fn collector(text: &str) -> Res<(SocketAddr, String)> {
    let refusal = |why: String| {
        Fail::usage(format!("'{text}' is no address of a collector"), why)
            .next("for example: --otlp http://127.0.0.1:4318")
    };
    let address = url::Url::parse(text).map_err(|e| refusal(e.to_string()))?;
    if address.scheme() != "http" {
        return Err(refusal("it must begin with http://".into()));
    }
    let mut found = address.socket_addrs(|| None).map_err(|e| refusal(e.to_string()))?;
    found.sort_by_key(SocketAddr::is_ipv6);
    let path = if address.path() == "/" { "/v1/traces" } else { address.path() };
    Ok((*found.first().ok_or_else(|| refusal("its host has no address".into()))?, path.to_owned()))
}

struct Followed {
    service: String,
    path: PathBuf,
    at: u64,
    read: fn(&str, &str) -> Option<Span>,
}

async fn send(address: SocketAddr, path: &str, document: Value) {
    let request = Request { body: Some(("application/json", document.to_string())), ..Request::get(path) };
    match request.send(address, SEND_MAX).await {
        Ok(page) if page.status < 300 => {}
        Ok(page) => {
            eprintln!("{address} refused spans with the status {}: {}", page.status, page.body.trim())
        }
        Err(why) => eprintln!("{address} got no spans: {why}"),
    }
}

/// Opens a gateway's socket in the working directory. HAProxy can't log to its standard output, because it would turn
/// off appending there, and overwrite the unit's log.
fn listen_to_gateway(machine: Machine, to: mpsc::Sender<Span>) -> Res<()> {
    let path = PathBuf::from(format!("{machine}.sock"));
    let _ = std::fs::remove_file(&path);
    let socket = UnixDatagram::bind(&path).map_err(|e| Fail::file("listen at", &path, &e))?;
    tokio::spawn(async move {
        let (service, mut line) = (format!("{machine}-gateway"), [0; LINE_BYTES_MAX]);
        while let Ok(bytes) = socket.recv(&mut line).await {
            if let Some(span) = of_request(&service, String::from_utf8_lossy(&line[..bytes]).trim_end()) {
                let _ = to.try_send(span);
            }
        }
    });
    Ok(())
}

/// Runs the unit `traces`, until it is killed.
pub async fn serve(layout: &Layout) -> Res<()> {
    let other = layout.site.otlp.as_deref().map(collector).transpose()?;
    let mut files = Vec::new();
    let mut follow = |service: String, path: PathBuf, read| {
        files.push(Followed { service, at: path.metadata().map_or(0, |meta| meta.len()), path, read });
    };
    let (to, mut of_gateways) = mpsc::channel(WAITING_MAX);
    // Web nodes come without a new start of this unit, so it listens for all that are possible.
    for machine in Machine::all(WEB_MAX) {
        listen_to_gateway(machine, to.clone())?;
        let log = layout.place.log(&format!("{machine}/nginx"));
        follow(format!("{machine}-nginx"), log, of_request as fn(&str, &str) -> Option<Span>);
        if let Machine::Node(slot) = machine {
            follow(format!("{slot}-sql"), layout.place.node(slot).join("spans.ndjson"), of_statement);
        }
    }
    loop {
        let mut spans: Vec<Span> = std::iter::from_fn(|| of_gateways.try_recv().ok()).collect();
        for file in &mut files {
            spans.extend(
                tail::grown(&file.path, &mut file.at)
                    .iter()
                    .filter_map(|line| (file.read)(&file.service, line)),
            );
        }
        if !spans.is_empty() {
            send(
                layout.at(Host::Monitoring, port::ZIPKIN),
                "/api/v2/spans",
                spans.iter().map(zipkin).collect(),
            )
            .await;
            if let Some((address, path)) = &other {
                send(*address, path, json!({ "resourceSpans": spans.iter().map(otlp).collect::<Value>() }))
                    .await;
            }
        }
        tokio::time::sleep(SEND_EVERY).await;
    }
}
