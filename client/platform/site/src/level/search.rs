//! OpenSearch, with one server on each node.
//!
//! Java is started directly, in a home of the unit's own: the package's script needs a directory `plugins` that the
//! package lacks, and starts three more virtual machines before the server.
//! The package has no logins, so each server runs in a network namespace that only the owner can reach.

use super::private::socket;
use super::{Planner, Role, Unit};
use crate::layout::{Host, port};
use crate::relay::{Address, Route};
use plait_control::fail::{Fail, Res};
use plait_control::slot::Slot;
use plait_control::supervise::plan::Check;
use serde_json::json;
use std::path::{Path, PathBuf};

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

/// OpenSearch refuses to run as root, which it is in its namespace. So it sees itself as `nobody`. Its files and its
/// processes belong to the cluster's owner.
const AS_NOBODY: [&str; 3] = ["--user", "--map-user=65534", "--map-group=65534"];
/// For root, releases up to 0.6.0 have opened this directory, and given the indexes to the real user `nobody`.
const TAKE_FILES: [&str; 4] = ["/bin/sh", "-c", r#"chown -hR 0:0 . && chmod 700 . && exec "$@""#, "sh"];

struct Installation {
    /// The directory with `lib` and `modules`.
    home: PathBuf,
    java: PathBuf,
}

fn installation(script: &Path) -> Res<Installation> {
    let real = script.canonicalize().unwrap_or_else(|_| script.to_owned());
    let home = real.ancestors().nth(2).map(PathBuf::from).unwrap_or_default();
    // The top of the package, or of conda's environment.
    let top = home.ancestors().nth(if home.ends_with("libexec/opensearch") { 2 } else { 0 });
    let top = top.map(PathBuf::from).unwrap_or_default();
    if !home.join("modules").is_dir() {
        return Err(Fail::unfit(
            "OpenSearch is not complete",
            format!("no directory `modules` belongs to {}", script.display()),
        )
        .next("take it out of PATH; `plait site up` then says how to install one"));
    }
    let java = [home.join("jdk/bin/java"), top.join("bin/java")].into_iter().find(|java| java.is_file());
    Ok(Installation { home, java: java.unwrap_or_else(|| "java".into()) })
}

/// Fails if the installation's Java can't run it. OpenSearch 2 needs the security manager, which Java 24 has removed.
pub fn check_java(script: &Path) -> Res<()> {
    let Installation { home, java } = installation(script)?;
    let guard = (!home.join("agent").is_dir()).then_some("-Djava.security.manager=allow");
    let why = match std::process::Command::new(&java).args(guard).arg("-version").output() {
        Ok(ran) if ran.status.success() => return Ok(()),
        Ok(ran) => String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat())
            .lines()
            .take(2)
            .collect::<Vec<_>>()
            .join("\n"),
        Err(error) => error.to_string(),
    };
    Err(Fail::unfit(format!("{} can't run OpenSearch; nothing was started", java.display()), why)
        .next("install Java 21 beside OpenSearch, or put it first in PATH"))
}

pub fn opensearch(planner: &Planner<'_>, slot: Slot) -> Res<Unit> {
    let (layout, name) = (planner.layout, format!("{slot}/search"));
    let Installation { home, java } = installation(&planner.tools["opensearch"])?;
    let dir = layout.unit_dir(&name).display().to_string();
    let places = [format!("-Dopensearch.path.home={dir}"), format!("-Dopensearch.path.conf={dir}/config")];
    // Version 3 has an agent in place of Java's security manager.
    let guard = match home.join("agent").is_dir() {
        true => "-javaagent:agent/opensearch-agent.jar",
        false => "-Djava.security.manager=allow",
    };
    let words =
        [&OPTIONS[..], &[guard, &places[0], &places[1], "org.opensearch.bootstrap.OpenSearch"]].concat();

    let address = layout.at(Host::Node(slot), port::SEARCH);
    let mut unit =
        planner.unit(Role::Search, &name, Some(slot), &java, &words).slow().listening(vec![address]);
    let health = "/_cluster/health?wait_for_status=yellow&timeout=1s&cluster_manager_timeout=1s";
    unit.program.check = Check::Http(address, health.to_owned());
    unit.directories = vec!["config", "data", "plugins", "temp", "logs"];
    let unit = ["bin", "lib", "modules", "agent"]
        .into_iter()
        .fold(unit, |unit, part| unit.link(part, home.join(part)))
        .file(
            "config/opensearch.yml",
            planner.fill(include_str!("../../templates/opensearch.yml"), json!({ "slot": slot })),
        )
        .file("config/log4j2.properties", include_str!("../../templates/log4j2.properties").to_owned());

    let unshare = planner.tools["unshare"].display().to_string();
    let unit = unit
        .through([&*unshare].into_iter().chain(AS_NOBODY))
        .enclosed(planner, between_servers(planner, slot))?;
    Ok(if rustix::process::geteuid().is_root() { unit.through(TAKE_FILES) } else { unit })
}

/// The routes on which a server and the others reach each other. No port of the machine leads to them.
fn between_servers(planner: &Planner<'_>, own: Slot) -> Vec<Route> {
    let route = |slot: &Slot| {
        let address = planner.layout.at(Host::Node(*slot), port::SEARCH_PEERS);
        let (port, socket) =
            (Address::Tcp(address), Address::Unix(format!("../{slot}-search/{}", socket(address)).into()));
        if *slot == own { Route { from: socket, to: port } } else { Route { from: port, to: socket } }
    };
    planner.layout.slots.iter().map(route).collect()
}
