//! OpenSearch, with one server on each node.
//!
//! Java is started directly, in a home of the unit's own: the package's script needs a directory `plugins` that the
//! package lacks, and starts three more virtual machines before the server.

use super::{Planner, Role, Unit};
use crate::layout::{Host, port};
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

/// OpenSearch refuses to run as root, so root starts it as `nobody`. That user can't enter the directory of the clusters.
/// The server therefore gets mounts of its own: its unit's directory, and the installation, which is the first argument.
const AS_NOBODY: &str = r#"set -e
mount -t tmpfs -o mode=755 plait /dev/shm
mkdir /dev/shm/unit /dev/shm/tools
mount --no-canonicalize --bind . /dev/shm/unit
mount --bind -o ro "$1" /dev/shm/tools
shift
cd /dev/shm/unit
chmod 755 . plugins
chmod 1777 config
chmod 644 config/opensearch.yml config/log4j2.properties
chown 65534:65534 data logs temp
exec setpriv --reuid 65534 --regid 65534 --clear-groups --no-new-privs "$@"
"#;
const UNIT_OF_NOBODY: &str = "/dev/shm/unit";
const TOOLS_OF_NOBODY: &str = "/dev/shm/tools";

struct Installation {
    /// The top of the package, or of conda's environment.
    top: PathBuf,
    /// The directory with `lib` and `modules`.
    home: PathBuf,
    java: PathBuf,
}

fn installation(script: &Path) -> Res<Installation> {
    let real = script.canonicalize().unwrap_or_else(|_| script.to_owned());
    let home = real.ancestors().nth(2).map(PathBuf::from).unwrap_or_default();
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
    Ok(Installation { top, home, java: java.unwrap_or_else(|| "java".into()) })
}

/// Fails if the installation's Java can't run it. OpenSearch 2 needs the security manager, which Java 24 has removed.
pub fn check_java(script: &Path) -> Res<()> {
    let Installation { home, java, .. } = installation(script)?;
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
    let Installation { top, home, java } = installation(&planner.tools["opensearch"])?;
    let is_root = rustix::process::geteuid().is_root();
    // A path of the installation, as the server sees it.
    let seen = |path: &Path| match path.strip_prefix(&top) {
        Ok(inside) if is_root => Path::new(TOOLS_OF_NOBODY).join(inside),
        _ => path.to_owned(),
    };
    let dir = if is_root { UNIT_OF_NOBODY.into() } else { layout.unit_dir(&name).display().to_string() };
    let places = [format!("-Dopensearch.path.home={dir}"), format!("-Dopensearch.path.conf={dir}/config")];
    // Version 3 has an agent in place of Java's security manager.
    let guard = match home.join("agent").is_dir() {
        true => "-javaagent:agent/opensearch-agent.jar",
        false => "-Djava.security.manager=allow",
    };
    let words =
        [&OPTIONS[..], &[guard, &places[0], &places[1], "org.opensearch.bootstrap.OpenSearch"]].concat();
    let unit = if is_root {
        let [top, java] = [&top, &seen(&java)].map(|path| path.display().to_string());
        let before = ["--mount", "sh", "-c", AS_NOBODY, "sh", &top, &java];
        planner.unit(Role::Search, &name, Some(slot), Path::new("unshare"), &[&before[..], &words].concat())
    } else {
        planner.unit(Role::Search, &name, Some(slot), &java, &words)
    };
    let addresses = [port::SEARCH, port::SEARCH_PEERS].map(|port| layout.at(Host::Node(slot), port));
    let mut unit = unit.slow().listening(addresses.into());
    let health = "/_cluster/health?wait_for_status=yellow&timeout=1s&cluster_manager_timeout=1s";
    unit.program.check = Check::Http(addresses[0], health.to_owned());
    unit.directories = vec!["config", "data", "plugins", "temp", "logs"];
    Ok(["bin", "lib", "modules", "agent"]
        .into_iter()
        .fold(unit, |unit, part| unit.link(part, seen(&home.join(part))))
        .file(
            "config/opensearch.yml",
            planner.fill(include_str!("../../templates/opensearch.yml"), json!({ "slot": slot })),
        )
        .file("config/log4j2.properties", include_str!("../../templates/log4j2.properties").to_owned()))
}
