//! The programs of each node that serve the application: NGINX, PHP-FPM, the outgoing proxy, cron and workers.

use super::{Planner, Role, Unit, locations};
use crate::description::Kind;
use crate::layout::{Host, port};
use crate::machine::Machine;
use crate::{ini, variables};
use plait_control::fail::Res;
use plait_control::slot::Slot;
use plait_control::supervise::plan::Check;
use plait_control::version::Version;
use serde_json::json;

pub fn nginx(planner: &Planner<'_>, machine: Machine) -> Res<Unit> {
    let (layout, slot, name) = (planner.layout, machine.node(), format!("{machine}/nginx"));
    let served = layout.site.application.served()?;
    let mut facts = match layout.site.cloud() {
        Some(cloud) => locations::facts(layout, cloud),
        None => {
            json!({ "serves_all": served.as_os_str().is_empty(), "serves_app": served.as_os_str() == "app" })
        }
    };
    facts["me"] = planner.facts_of(machine);
    let text = planner.fill(include_str!("../../templates/nginx.conf"), facts);
    let words = ["-e", "stderr", "-p", ".", "-c", "nginx.conf"];
    // An NGINX without `-e` complains that it can't open the system's log, and goes on.
    let words = &words[if planner.tools.is_before("nginx", Version(1, 19, 5)) { 2 } else { 0 }..];
    let mut unit = planner.unit(Role::Nginx, &name, Some(slot), &planner.tools["nginx"], words);
    unit.directories = vec!["temp"];
    unit.links = layout.site.cloud().map(|cloud| locations::links(layout, cloud, slot)).unwrap_or_default();
    let unit = unit.listening(vec![layout.at(machine.host(), port::HTTP)]).file("nginx.conf", text);
    Ok(unit.link("served", layout.code(slot).join(served)).link("mount", layout.place.mount(slot)))
}

/// Gives a unit the application's variables. It starts again when the code changes.
fn with_application(planner: &Planner<'_>, machine: Machine, mut unit: Unit) -> Unit {
    unit.program.environment.extend(variables::on(planner.layout, machine));
    unit.program.digest = planner.code.to_owned();
    match variables::launcher(planner.layout) {
        Some(words) => unit.through(["/bin/sh"].into_iter().chain(words)),
        None => unit,
    }
}

pub fn php(planner: &Planner<'_>, machine: Machine) -> Unit {
    let site = &planner.layout.site;
    let words = ["--nodaemonize", "--allow-to-run-as-root", "--prefix", ".", "--fpm-config", "php-fpm.conf"];
    let mut unit = planner.unit(
        Role::Php,
        &format!("{machine}/php"),
        Some(machine.node()),
        &planner.tools["php-fpm"],
        &words,
    );
    unit.program.check = Check::Socket(unit.program.directory.join("ping.sock"));
    let has_memory_limit = site.cloud().is_some_and(|cloud| ini::sets(cloud, "memory_limit"));
    let facts = json!({ "workers": site.workers, "has_memory_limit": has_memory_limit });
    let mut unit = with_application(planner, machine, unit)
        .file("php-fpm.conf", planner.fill(include_str!("../../templates/php-fpm.conf"), facts))
        .file("site.ini", planner.fill(include_str!("../../templates/site.ini"), json!({})));
    if let Some(cloud) = site.cloud() {
        unit.program.digest += &cloud.php_ini;
    }
    if site.application.kind() != Kind::Magento {
        return unit;
    }

    // Magento's second level of cache belongs to one machine. Hooks have `bin` first in their PATH.
    unit.directories.extend(["cache", "bin"]);
    unit.file("magento.php", include_str!("../../presets/magento/prepend.php").to_owned())
        .file("ece-tools.php", include_str!("../../presets/magento/ece-tools.php").to_owned())
        .file("bin/pgrep", include_str!("../../presets/magento/pgrep").to_owned())
}

pub fn tinyproxy(planner: &Planner<'_>, slot: Slot) -> Unit {
    let text = planner.fill(include_str!("../../templates/tinyproxy.conf"), json!({ "slot": slot }));
    let words = ["-d", "-c", "tinyproxy.conf"];
    // Ubuntu's AppArmor profile lets `/usr/bin/tinyproxy` read only the configuration of the system's own proxy.
    let unit = planner
        .unit(Role::Proxy, &format!("{slot}/proxy"), Some(slot), &planner.tools["tinyproxy"], &words)
        .copied();
    unit.listening(vec![planner.layout.at(Host::Node(slot), port::PROXY)]).file("tinyproxy.conf", text)
}

/// `None` if the application has no cron job.
pub fn cron(planner: &Planner<'_>, slot: Slot) -> Res<Option<Unit>> {
    let jobs = planner.layout.site.application.jobs()?;
    if jobs.is_empty() {
        return Ok(None);
    }
    let unit =
        planner.own_unit(Role::Cron, &format!("{slot}/cron"), Some(slot), &["cron", &slot.to_string()])?;
    let table = jobs.iter().map(|job| format!("{}\n", job.line)).collect();
    Ok(Some(with_application(planner, Machine::Node(slot), unit).file(crate::cron::TABLE, table)))
}

/// The workers of a project. A command that ends is run again after a second.
pub fn workers(planner: &Planner<'_>, slot: Slot) -> Vec<Unit> {
    let again = r#"cd "$MAGENTO_CLOUD_APP_DIR" && while :; do /bin/sh -c "$1"; sleep 1; done"#;
    let unit = |(name, command): (&String, &String)| {
        let words = ["-c", again, "sh", command];
        let unit = planner.unit(
            Role::Worker,
            &format!("{slot}/worker-{name}"),
            Some(slot),
            "/bin/sh".as_ref(),
            &words,
        );
        with_application(planner, Machine::Node(slot), unit)
    };
    planner.layout.site.cloud().into_iter().flat_map(|cloud| &cloud.workers).map(unit).collect()
}
