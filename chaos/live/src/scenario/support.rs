//! Refuses each line of a scenario that real processes can't carry out, before a cluster starts.

use super::first_use;
use plait_control::cluster::{self, Cluster, Key};
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::ops::fault;
use plait_control::ports::DEFAULT_BASE;
use plait_control::real::{self, choice};
use plait_control::slot::Slot;
use plait_scenario::{Action, Command, Like, Moment, SYNC_WAIT, Scenario, Service};

/// Steps reach the files through the nodes' sockets.
const NO_MOUNT: &str = "files.mount=false";
/// MariaDB has this on from 11.6, and `galera` stands for 10.11. A scenario's own setting comes later, and so overrides it.
const NO_SNAPSHOT_ISOLATION: &str = "sql.innodb_snapshot_isolation=off";
const OWN_NODES: &str = "run it on Plait's own nodes: --live";

pub fn real_services(overrides: &[String]) -> Res<Vec<Service>> {
    let list = overrides.iter().rev().find_map(|setting| setting.strip_prefix("real="));
    list.map_or(Ok(Vec::new()), choice::parse)
}

/// Adds the real servers that `--like` stands for. `--real` overrides those of a file's `galera`, and its `plait`.
pub fn with_real_services(scenario: &Scenario, overrides: &[String]) -> Res<Vec<String>> {
    let mut overrides = overrides.to_vec();
    let names_services = overrides.iter().any(|setting| setting.starts_with("real="));

    match scenario.like {
        Some(Like::Innodb) if names_services => {
            return Err(Fail::usage(
                "--real does not go with innodb",
                "it starts a cluster, and innodb is one server",
            )
            .next("for one real MariaDB: --live")
            .next("for Galera: --like galera --live"));
        }
        Some(Like::Galera) if !names_services => {
            let mut services = vec![Service::Sql, Service::Cache];
            services.retain(|service| first_use(scenario, *service).is_some());
            overrides.push(format!("real={}", choice::words(&services)));
        }
        _ => {}
    }
    Ok(overrides)
}

fn check_command(command: &Command, real: &[Service], like: Option<Like>) -> Res<()> {
    if let Some(moment @ Moment::InCommit(_)) = command.moment {
        let why = "only the simulator can stop time between a log entry and its commit";
        return Err(Fail::usage(format!("`{moment}` does not work on real processes"), why)
            .next("try both outcomes: once with --before-commit, and once with --before-reply"));
    }

    for action in command.sample_actions()? {
        match action {
            Action::Fault(fault::Fault::PowerOff(_)) if like == Some(Like::Innodb) => {
                return Err(Fail::usage(
                    "`power-off` does not work on a real MariaDB",
                    "its unsynced writes can't be taken back",
                )
                .next("use kill"));
            }
            Action::Fault(fault) => {
                fault::check_delay(&fault)?;
                if let Some(why) = fault::needs_own_nodes(&fault)
                    && !real.is_empty()
                {
                    let what = format!("`{}` does not work on {}", fault.word(), real::programs(real));
                    return Err(Fail::usage(what, why)
                        .next("use kill, stop, pause, cut or drop")
                        .next(OWN_NODES));
                }
            }
            Action::Failover(_) if real.contains(&Service::Cache) && command.names_successor() => {
                let what = "`failover cache --to` does not work on Redis";
                return Err(Fail::usage(what, "its Sentinels choose the primary").next("$ failover cache"));
            }
            _ => {}
        }
    }
    Ok(())
}

pub fn check_items(scenario: &Scenario, real: &[Service]) -> Res<()> {
    for command in scenario.commands() {
        check_command(command, real, scenario.like).map_err(|fail| command.place.locate(fail))?;
    }

    if real.contains(&Service::Files)
        && let Some(step) = first_use(scenario, Service::Files)
    {
        let fail = Fail::usage("a step with `:files` does not work on GlusterFS", "a scenario uses no mount");
        return Err(step.place.locate(fail.next("keep Plait's own files: --real sql,cache")));
    }

    if let Some(step) = scenario.steps().find(|step| step.is_continue()) {
        let why = "only the simulator can pause a procedure between its statements";
        let fail = Fail::usage("`CONTINUE` does not work on real processes", why);
        return Err(step.place.locate(fail.next("write the procedure's statements as steps")));
    }

    let Some(place) = scenario.serial_check() else { return Ok(()) };
    let why = "only the simulator can give the serial runs the same ids, times and random values";
    let fail = Fail::usage("`check> serial` does not work on real processes", why).next(
        "delete this line, and compare the answers: if the file passes, these servers give the same ones",
    );
    Err(place.locate(fail))
}

fn split(setting: &str) -> (&str, &str) {
    let (key, value) = setting.split_once('=').unwrap_or((setting, ""));
    (key.trim(), value.trim())
}

/// The statement with which each SQL connection begins, if the scenario sets `wsrep_sync_wait` for all.
pub fn first_statement(scenario: &Scenario, overrides: &[String]) -> Option<String> {
    let settings = scenario.settings.iter().map(|(_, text)| text).chain(overrides);
    let (_, value) = settings.map(|text| split(text)).rfind(|(key, _)| *key == SYNC_WAIT)?;
    Some(format!("SET SESSION wsrep_sync_wait = {value}"))
}

/// The settings that come before a scenario's own.
fn defaults(like: Option<Like>, real: &[Service]) -> Vec<String> {
    let is_real_galera = like == Some(Like::Galera) && real.contains(&Service::Sql);
    [NO_MOUNT].into_iter().chain(is_real_galera.then_some(NO_SNAPSHOT_ISOLATION)).map(str::to_owned).collect()
}

/// True if the setting lets Plait imitate a program that runs itself.
fn is_imitation(setting: &str, real: &[Service]) -> bool {
    let (key, value) = split(setting);
    let is_on = ["on", "true", "1"].contains(&value);
    is_on && real.iter().any(|service| choice::IMITATIONS.contains(&(key, *service)))
}

fn check_key(keys: &[Key], setting: &str, real: &[Service]) -> Res<()> {
    cluster::settings(&Cluster::new(DEFAULT_BASE)?, keys, &[setting.to_owned()], &|_| None)?;

    let (key, value) = split(setting);
    if key == "nodes" && value != "3" {
        return Err(Fail::usage(format!("`{setting}` can't be set"), "a scenario has three nodes")
            .next("leave it out"));
    }
    match real::settings::ignored_by(key, real) {
        Some(service) => {
            let what = format!("`{setting}` has no effect on {}", real::program(service));
            Err(Fail::usage(what, "it is a setting of Plait's own service")
                .next("leave it out, and configure the real server with --my-cnf or --redis-conf")
                .next(OWN_NODES))
        }
        None => Ok(()),
    }
}

/// Lets `plait-node` read a configuration with these settings.
fn check_values(place: &Place, keys: &[Key], flags: &[String]) -> Res<()> {
    let cluster = Cluster::new(DEFAULT_BASE)?;
    let settings = cluster::settings(&cluster, keys, flags, &|_| None)?;
    let path = place.home.join("settings.toml");
    home::write(&path, &cluster::node_toml(place, &cluster, &settings, Slot::ALL[0]))?;

    let node = cluster::sibling("plait-node")?;
    let output = std::process::Command::new(&node).args(["config", "--config"]).arg(&path).output();
    let output = output.map_err(|error| Fail::file("run", &node, &error))?;
    if output.status.success() {
        return Ok(());
    }
    let why = String::from_utf8_lossy(&output.stderr);
    Err(Fail::usage("the nodes refuse this setting", why.trim()).next("list all keys: plait config show"))
}

/// The settings for `plait up`.
pub fn settings(
    place: &Place,
    scenario: &Scenario,
    overrides: &[String],
    real: &[Service],
) -> Res<Vec<String>> {
    let (of_servers, of_nodes): (Vec<String>, Vec<String>) =
        overrides.iter().cloned().partition(|it| it.starts_with("real=") || it.starts_with("real."));
    let mut placed: Vec<_> =
        scenario.settings.iter().map(|(line, text)| (Some(line), text.clone())).collect();
    placed.extend(of_nodes.into_iter().map(|text| (None, text)));
    placed.retain(|(_, text)| {
        let (key, _) = split(text);
        !is_imitation(text, real) && key != SYNC_WAIT && !scenario.like.is_some_and(|like| like.decides(key))
    });

    let (lines, flags): (Vec<_>, Vec<String>) = placed.into_iter().unzip();
    let locate = |at: usize, fail: Fail| match lines.get(at) {
        Some(Some(line)) => line.locate(fail),
        _ => fail,
    };

    let keys = cluster::keys()?;
    for (at, flag) in flags.iter().enumerate() {
        check_key(&keys, flag, real).map_err(|fail| locate(at, fail))?;
    }
    if let Err(fail) = check_values(place, &keys, &flags) {
        // A value may need a later one, so the culprit follows the longest list that is accepted.
        let accepted = (0..flags.len()).rfind(|count| check_values(place, &keys, &flags[..*count]).is_ok());
        return Err(locate(accepted.unwrap_or_default(), fail));
    }
    Ok([defaults(scenario.like, real), flags, of_servers].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_real_galera_begins_without_snapshot_isolation() {
        let is_off =
            |like, real: &[Service]| defaults(like, real).iter().any(|it| it == NO_SNAPSHOT_ISOLATION);
        assert!(is_off(Some(Like::Galera), &[Service::Sql]));
        assert!(!is_off(Some(Like::Galera), &[Service::Cache]) && !is_off(None, &[Service::Sql]));
    }
}
