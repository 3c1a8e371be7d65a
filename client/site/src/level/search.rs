//! OpenSearch, with one server on each node.
//!
//! Java is started directly, in a home of the unit's own: the package's script needs a directory `plugins` that the
//! package lacks, and starts three more virtual machines before the server.

use super::{Planner, Unit};
use crate::layout::{Host, port};
use plait_control::fail::{Fail, Res};
use plait_control::slot::Slot;
use plait_control::supervise::plan::Check;
use serde_json::json;
use std::path::PathBuf;

const OPTIONS: [&str; 13] = [
    "-Xms128m",
    "-Xmx384m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:-UsePerfData",
    "-Djava.io.tmpdir=temp",
    "-Djava.net.preferIPv4Stack=true",
    "-Djava.locale.providers=SPI,CLDR",
    "-Dlog4j2.disable.jmx=true",
    "-Dio.netty.noUnsafe=true",
    "-Dio.netty.noKeySetOptimization=true",
    "-cp",
    "lib/*",
];

/// The installation's directory, and the Java that belongs to it.
fn installation(planner: &Planner<'_>) -> Res<(PathBuf, PathBuf)> {
    let script = &planner.tools["opensearch"];
    let real = script.canonicalize().unwrap_or_else(|_| script.clone());
    let top = real.ancestors().nth(2).map(PathBuf::from).unwrap_or_default();
    let home = [top.join("libexec/opensearch"), top].into_iter().find(|dir| dir.join("modules").is_dir());
    let home = home.ok_or_else(|| {
        Fail::unfit(
            "OpenSearch is not complete",
            format!("no directory `modules` belongs to {}", script.display()),
        )
        .next("take it out of PATH; `plait site up` then says how to install one")
    })?;
    let java =
        [home.join("jdk/bin/java"), script.with_file_name("java")].into_iter().find(|java| java.is_file());
    Ok((home, java.unwrap_or_else(|| "java".into())))
}

pub fn opensearch(planner: &Planner<'_>, slot: Slot) -> Res<Unit> {
    let (layout, name) = (planner.layout, format!("{slot}/search"));
    let (home, java) = installation(planner)?;
    let dir = layout.unit_dir(&name).display().to_string();
    let places = [format!("-Dopensearch.path.home={dir}"), format!("-Dopensearch.path.conf={dir}/config")];
    // Version 3 has an agent in place of Java's security manager.
    let guard = match home.join("agent").is_dir() {
        true => "-javaagent:agent/opensearch-agent.jar",
        false => "-Djava.security.manager=allow",
    };
    let words =
        [&OPTIONS[..], &[guard, &places[0], &places[1], "org.opensearch.bootstrap.OpenSearch"]].concat();
    let addresses = [port::SEARCH, port::SEARCH_PEERS].map(|port| layout.at(Host::Node(slot), port));
    let mut unit = planner.unit(&name, Some(slot), &java, &words).slow().listening(addresses.into());
    let health = "/_cluster/health?wait_for_status=yellow&timeout=1s&cluster_manager_timeout=1s";
    unit.program.check = Check::Http(addresses[0], health.to_owned());
    unit.directories = vec!["config", "plugins", "temp", "logs"];
    Ok(["bin", "lib", "modules", "agent"]
        .into_iter()
        .fold(unit, |unit, part| unit.link(part, home.join(part)))
        .file(
            "config/opensearch.yml",
            planner.fill(include_str!("../../templates/opensearch.yml"), json!({ "slot": slot })),
        )
        .file("config/log4j2.properties", include_str!("../../templates/log4j2.properties").to_owned()))
}
