//! Prometheus, Jaeger, and the collector that sends them the traces.
//!
//! Jaeger has no passwords. So both servers answer only a client with the site's certificate, and the unit `network`
//! shows their pages behind the site's password. Jaeger's other ports can't ask for a certificate, and admit only the owner.

use super::{Planner, Role, Unit};
use crate::layout::{Host, Layout, port};
use crate::machine::{WEB_MAX, WebNode};
use plait_control::fail::{Fail, Res};
use plait_control::home;
use plait_control::supervise::plan::Check;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::json;

/// The options for the addresses of Jaeger, from its port of the pages on. The last one belongs to its agent.
const JAEGER_ADDRESSES: [&str; 7] = [
    "query.http-server.host-port",
    "collector.zipkin.host-port",
    "query.grpc-server.host-port",
    "collector.grpc-server.host-port",
    "collector.http-server.host-port",
    "admin.http.host-port",
    "http-server.host-port",
];
/// The place of the port for health checks in [`JAEGER_ADDRESSES`].
const JAEGER_ADMIN: usize = 5;
const JAEGER_AGENTS: [&str; 3] = ["jaeger-binary", "jaeger-compact", "zipkin-compact"];

/// Makes an authority, and one certificate with its key for the servers and their client, unless they exist.
fn make_keys(layout: &Layout) -> Res<()> {
    let dir = layout.unit_dir("keys");
    if dir.join("own.pem").exists() {
        return Ok(());
    }
    let generate = || -> Result<[String; 2], rcgen::Error> {
        let mut authority = CertificateParams::default();
        authority.distinguished_name.push(DnType::CommonName, "plait monitoring");
        authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        let (authority, key) =
            (CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?, KeyPair::generate()?);
        let own = CertificateParams::new([Host::Monitoring.ip().to_string()])?.signed_by(&key, &authority)?;
        Ok([authority.pem(), own.pem() + &key.serialize_pem()])
    };
    let [authority, own] = generate().map_err(|e| Fail::bug("the keys for monitoring can't be made", e))?;
    home::make_dir(&dir)?;
    home::replace(&dir.join("ca.pem"), &authority).and_then(|()| home::replace(&dir.join("own.pem"), &own))
}

pub fn prometheus(planner: &Planner<'_>) -> Unit {
    let address = planner.layout.at(Host::Monitoring, port::PROMETHEUS);
    let words = [
        "--config.file=prometheus.yml",
        "--web.config.file=web.yml",
        &format!("--web.listen-address={address}"),
        "--storage.tsdb.path=data",
        "--storage.tsdb.retention.size=256MB",
    ];
    let target = |web: WebNode| {
        let address = planner.layout.at(Host::WebGateway(web), port::HTTP);
        json!({ "targets": [address], "labels": { "unit": format!("{web}/gateway") } })
    };
    let web_nodes: serde_json::Value = WebNode::first(planner.layout.site.web).map(target).collect();
    planner
        .unit(Role::Prometheus, "prometheus", None, &planner.tools["prometheus"], &words)
        .listening(vec![address])
        .file("prometheus.yml", planner.fill(include_str!("../../templates/prometheus.yml"), json!({})))
        .file("web.yml", include_str!("../../templates/prometheus-web.yml").to_owned())
        .file("web-nodes.json", String::new())
        .live_file("web-nodes.json", format!("{web_nodes:#}\n"))
}

fn jaeger(planner: &Planner<'_>) -> Res<Unit> {
    let at = |place: usize| planner.layout.at(Host::Monitoring, port::JAEGER + place as u16);
    let mut words = vec!["--memory.max-traces=10000".to_owned(), "--log-level=warn".to_owned()];
    // Newer releases have no agent, and refuse its options. An agent that gets none would listen on all addresses.
    let help = std::process::Command::new(&planner.tools["jaeger-all-in-one"]).arg("--help").output();
    let has_agent =
        help.is_ok_and(|help| String::from_utf8_lossy(&help.stdout).contains("--processor.jaeger-compact"));
    let addresses = &JAEGER_ADDRESSES[..JAEGER_ADDRESSES.len() - usize::from(!has_agent)];
    words.extend(addresses.iter().enumerate().map(|(place, name)| format!("--{name}={}", at(place))));
    if has_agent {
        let agent = |(place, name)| format!("--processor.{name}.server-host-port={}", at(place));
        words.extend(JAEGER_AGENTS.iter().enumerate().map(agent));
        words.push(format!("--reporter.grpc.host-port={}", at(3)));
    }
    for server in ["query.http", "query.grpc"] {
        let settings =
            ["enabled=true", "cert=../keys/own.pem", "key=../keys/own.pem", "client-ca=../keys/ca.pem"];
        words.extend(settings.map(|setting| format!("--{server}.tls.{setting}")));
    }
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let mut unit = planner
        .unit(Role::Jaeger, "jaeger", None, &planner.tools["jaeger-all-in-one"], &words)
        .listening((0..addresses.len()).map(at).collect());
    // The relay accepts connections before Jaeger does.
    unit.program.check = Check::Http(at(JAEGER_ADMIN), "/".to_owned());
    unit.enclosed(planner, Vec::new())
}

pub fn units(planner: &Planner<'_>) -> Res<[Unit; 3]> {
    make_keys(planner.layout)?;
    let mut traces = planner.own_unit(Role::Traces, "traces", None, &["traces"])?;
    traces.program.digest =
        format!("{:?} {} {WEB_MAX}", planner.layout.site.otlp, planner.layout.block.base());
    Ok([prometheus(planner), jaeger(planner)?, traces])
}
