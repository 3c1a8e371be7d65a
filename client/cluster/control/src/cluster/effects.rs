//! Refuses a new setting that would have no effect. The nodes themselves refuse the values that can't work.
//!
//! Stored settings are not checked, because a later change may have taken their effect, and may give it back.

use super::{Cluster, Key, Setting, plain};
use crate::exposure::{ADVERTISE_HOST, CACHE_PASSWORD, LISTEN_ADDRESS};
use crate::fail::{Fail, Res};
use crate::real::{self, Service};

/// Keys that count only while another key has, or lacks, a value: the key, the other key, and the value that takes its effect.
const DEPENDENT: [(&str, &str, &str); 10] = [
    (ADVERTISE_HOST, LISTEN_ADDRESS, "127.0.0.1"),
    ("advertise_ports", LISTEN_ADDRESS, "127.0.0.1"),
    (CACHE_PASSWORD, "cache.auth", "false"),
    ("cache.tls", "sql.tls", "false"),
    ("sql.tls_cert", "sql.tls", "false"),
    ("sql.tls_key", "sql.tls", "false"),
    ("files.classic", "files.mount", "false"),
    ("read", "galera_compat", "true"),
    ("sql.innodb_snapshot_isolation", "galera_compat", "true"),
    ("sql.replay", "galera_compat", "true"),
];

/// `false` is how [`value_of`] spells `off`.
const LOG_LEVELS: [&str; 7] = ["off", "false", "error", "warn", "info", "debug", "trace"];

/// The store's rules are in its checkpoints, and a replay of the log must follow the same ones.
const FIXED_AT_BIRTH: &str = "limits.store.";

/// The value that a key has with these settings, with one spelling for each truth value.
fn value_of(key: &str, keys: &[Key], settings: &[Setting]) -> String {
    let set = settings.iter().find(|setting| setting.key == key).map(|setting| plain(&setting.value));
    let default = || keys.iter().find(|known| known.key == key).map(|known| known.default.clone());
    crate::ops::config::canonical(&set.or_else(default).unwrap_or_default())
}

/// Checks the values that a node passes over, or looks at only when it runs. `value_of` gives the value of any key.
fn check_use(key: &str, value_of: &dyn Fn(&str) -> String) -> Res<()> {
    let value = value_of(key);
    let refuse = |why: &str| Fail::usage(format!("`{key}` can't be `{value}`"), why);

    if key == "log" {
        let is_level = |word: &str| LOG_LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word));
        let is_usable =
            |part: &str| part.rsplit('=').next().is_some_and(is_level) || part.starts_with("plait_");
        if !value.split(',').map(str::trim).all(is_usable) {
            let why = "the levels are off, error, warn, info, debug and trace";
            return Err(refuse(why).next("for example: --set log=info,plait_host=debug"));
        }
    }

    if key.starts_with("sql.tls_") {
        if !value.is_empty() && !value.starts_with('/') {
            return Err(refuse("the nodes run in another directory").next("write the whole path"));
        }
        plait_proto::tls::acceptor(&value_of("sql.tls_cert"), &value_of("sql.tls_key"))
            .map_err(|why| refuse(&why).next("set both `sql.tls_cert` and `sql.tls_key`"))?;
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

    check_use(key, &|key| value_of(key, keys, settings))?;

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
