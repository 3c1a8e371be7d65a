//! Refuses a new setting that would have no effect. The nodes themselves refuse the values that can't work.
//!
//! Stored settings are not checked, because a later change may have taken their effect, and may give it back.

use super::{Cluster, Key, Setting, plain};
use crate::exposure::{ADVERTISE_HOST, CACHE_PASSWORD, LISTEN_ADDRESS};
use crate::fail::{Fail, Res};
use crate::home::Place;
use crate::ports::{BLOCK, Block};
use crate::real::{self, Service};
use plait_proto::doors::{CACHE_FRONT, SQL_FRONT};
use std::path::Path;

/// Keys that count only while another key has, or lacks, a value: the key, the other key, and the value that takes its effect.
const DEPENDENT: [(&str, &str, &str); 9] = [
    (ADVERTISE_HOST, LISTEN_ADDRESS, "127.0.0.1"),
    ("advertise_ports", LISTEN_ADDRESS, "127.0.0.1"),
    (CACHE_PASSWORD, "cache.auth", "false"),
    ("cache.tls", "sql.tls", "false"),
    ("sql.tls_cert", "sql.tls", "false"),
    ("sql.tls_key", "sql.tls", "false"),
    ("files.classic", "files.mount", "false"),
    ("read", "galera_compat", "true"),
    ("sql.innodb_snapshot_isolation", "galera_compat", "true"),
];

/// `false` is how [`value_of`] spells `off`.
const LOG_LEVELS: [&str; 7] = ["off", "false", "error", "warn", "info", "debug", "trace"];

/// The keys that name a user's own certificate for SQL.
pub const TLS_FILES: [&str; 2] = ["sql.tls_cert", "sql.tls_key"];

/// The store's rules are in its checkpoints, and a replay of the log must follow the same ones.
pub(crate) const FIXED_AT_BIRTH: &str = "limits.store.";

/// The value that a key has with these settings, with one spelling for each truth value.
fn value_of(key: &str, keys: &[Key], settings: &[Setting]) -> String {
    let set = settings.iter().find(|setting| setting.key == key).map(|setting| plain(&setting.value));
    let default = || keys.iter().find(|known| known.key == key).map(|known| known.default.clone());
    crate::ops::config::canonical(&set.or_else(default).unwrap_or_default())
}

/// Checks the values that a node passes over, or takes for something else.
fn check_use(key: &str, value: &str) -> Res<()> {
    let refuse = |why: &str| Fail::usage(format!("`{key}` can't be `{value}`"), why);

    if key == CACHE_PASSWORD && value.is_empty() {
        return Err(Fail::usage(
            format!("`{key}` can't be empty"),
            "every user of this machine would get in",
        )
        .next("give a password; if you mean to have none: --set cache.auth=off"));
    }

    if key == "log" {
        let is_level = |word: &str| LOG_LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word));
        let is_usable =
            |part: &str| part.rsplit('=').next().is_some_and(is_level) || part.starts_with("plait_");
        if !value.split(',').map(str::trim).all(is_usable) {
            let why = "the levels are off, error, warn, info, debug and trace";
            return Err(refuse(why).next("for example: --set log=info,plait_host=debug"));
        }
    }
    Ok(())
}

/// Fails if a key that is being set has no effect on a cluster with these `settings`, which include it.
pub fn check(key: &str, keys: &[Key], settings: &[Setting], real: &[Service]) -> Res<()> {
    let value = value_of(key, keys, settings);
    let asks_for_nothing = value == "false" || value.is_empty();

    if let Some(service) = real::settings::ignored_by(key, real) {
        let is_off_already = asks_for_nothing && value == value_of(key, keys, &[]);
        let next = match service {
            Service::Sql => "leave it out, and configure the real server with --my-cnf",
            Service::Cache => "leave it out, and configure the real server with --redis-conf",
            Service::Files => "leave it out",
        };
        let what = format!("`{key}` has no effect on {}", real::program(service));
        let fail = Fail::usage(what, "it is a setting of Plait's own service").next(next);
        return if is_off_already { Ok(()) } else { Err(fail) };
    }

    check_use(key, &value)?;

    // Galera's rules include local reads.
    let is_in_force = asks_for_nothing || key == "read" && value == "local";
    let is_idle = |(dependent, other, idle): &&(&str, &str, &str)| {
        *dependent == key && value_of(other, keys, settings) == *idle
    };
    match DEPENDENT.iter().find(is_idle) {
        Some((_, other, idle)) if !is_in_force => {
            Err(Fail::usage(format!("`{key}` would have no effect"), format!("`{other}` is {idle}"))
                .next(format!("leave it out, or change that too: --set {other}=VALUE")))
        }
        _ => Ok(()),
    }
}

/// Fails if the `new` settings of a cluster change one that is fixed. `is_running` is true if its supervisor runs.
pub fn check_fixed(old: &Cluster, new: &Cluster, keys: &[Key], is_running: bool) -> Res<()> {
    let stored = |cluster: &Cluster, key: &Key| {
        crate::ops::config::canonical(&cluster.rest.get(&key.key).map_or_else(|| key.default.clone(), plain))
    };

    for Key { key, .. } in keys.iter().filter(|key| old.born && stored(old, key) != stored(new, key)) {
        if key.starts_with(FIXED_AT_BIRTH) {
            return Err(Fail::state(format!("`{key}` can't change"), "it is fixed when a cluster is made")
                .next(format!("make another one: plait up --name NAME --set {key}=VALUE")));
        }
        if is_running && key.starts_with("proxy.") {
            return Err(Fail::state(
                format!("`{key}` can't change while the cluster runs"),
                "its proxies are open",
            )
            .next("stop it with `plait down`, and run this command again"));
        }
    }
    Ok(())
}

/// Fails unless the nodes can use the user's own certificate for SQL, now and after a restore.
pub fn check_certificate(place: &Place, settings: &[Setting]) -> Res<()> {
    let refuse = |why: &str| Fail::usage("`sql.tls_cert` and `sql.tls_key` can't be used", why);
    let [cert, key] = TLS_FILES.map(|key| {
        settings
            .iter()
            .find(|setting| setting.key == key)
            .map(|setting| plain(&setting.value))
            .unwrap_or_default()
    });

    for path in [&cert, &key].into_iter().filter(|path| !path.is_empty()).map(Path::new) {
        if path.is_relative() {
            return Err(refuse("the nodes run in another directory").next("write the whole paths"));
        }
        if path.starts_with(place.keys()) {
            let why = format!("{} is among the cluster's own keys, which a wipe removes", path.display());
            return Err(refuse(&why).next("keep your files in a directory of your own"));
        }
    }
    plait_proto::tls::acceptor(&cert, &key).map(drop).map_err(|why| refuse(&why).next("set both keys"))
}

/// Fails if a further port of a proxy is one that the cluster has for something else.
pub fn check_ports(block: Block, settings: &[Setting]) -> Res<()> {
    let mut taken = Vec::new();
    for (key, door) in [("proxy.sql_port", &SQL_FRONT), ("proxy.cache_port", &CACHE_FRONT)] {
        let set = settings.iter().find(|setting| setting.key == key);
        let port = set.and_then(|setting| plain(&setting.value).parse::<u16>().ok());
        let Some(port) = port.filter(|port| ![0, block.front(door)].contains(port)) else { continue };

        if (block.base()..block.base() + BLOCK).contains(&port) || taken.contains(&port) {
            let why = format!(
                "the cluster needs it for something else, as it does all {BLOCK} ports from {}",
                block.base()
            );
            return Err(Fail::usage(format!("`{key}` can't be {port}"), why).next("choose another port"));
        }
        taken.push(port);
    }
    Ok(())
}
