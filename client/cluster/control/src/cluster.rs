//! The nodes' settings, and the configuration that is generated for each node from them and from `cluster.toml`.
//!
//! A flag overrides a `PLAIT_…` variable, the variable overrides the file, and the file overrides the default.

mod login;

pub use crate::programs::sibling;
pub use login::Login;
pub use plait_supervisor::cluster::*;

use crate::fail::{Fail, Res, nearest};
use crate::home::Place;
use crate::mounts;
use crate::ports;
use crate::slot::Slot;
use plait_proto::{doors, local};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::PathBuf;
use std::process::Command;

const OWN_KEYS: [&str; 4] = ["format", "id", "born", "port_base"];
/// Keys that `cluster.toml` can't set, because they are specific to one node or derived from other values. A
/// key that ends with a dot stands for a whole table.
const DERIVED: [&str; 11] = [
    "cluster",
    "slot",
    "data_dir",
    "listen.",
    "peers.",
    "cache.n1",
    "cache.n2",
    "cache.n3",
    "replica.",
    "tls.",
    "sql.consecutive_ids",
];

pub(crate) fn is_derived(key: &str) -> bool {
    DERIVED
        .iter()
        .any(|derived| if derived.ends_with('.') { key.starts_with(derived) } else { key == *derived })
}

/// Asks `plait-node` for its configuration keys. Omits the keys that `cluster.toml` can't set.
pub fn keys() -> Res<Vec<Key>> {
    keys_of(&sibling("plait-node")?)
}

/// The same, for a program that may be of another release.
pub fn keys_of(node: &std::path::Path) -> Res<Vec<Key>> {
    let output = Command::new(node).args(["config", "--keys", "--json"]).output();
    let output = output.map_err(|e| Fail::unfit(format!("can't run {}", node.display()), e.to_string()))?;
    let bug = |why: String| Fail::bug("plait-node did not list its configuration keys", why);
    if !output.status.success() {
        return Err(bug(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    let list: serde_json::Value = serde_json::from_slice(&output.stdout).map_err(|e| bug(e.to_string()))?;
    let list =
        list.get("keys").unwrap_or(&list).as_array().cloned().ok_or_else(|| bug("it is no list".into()))?;
    let text = |item: &serde_json::Value, name: &str| {
        item.get(name).and_then(|v| v.as_str()).unwrap_or_default().to_owned()
    };
    Ok(list
        .iter()
        .map(|item| Key {
            key: text(item, "key"),
            default: text(item, "default"),
            about: text(item, "about"),
        })
        .filter(|key| !is_derived(&key.key))
        .collect())
}

/// Name of the environment variable that sets a key, as in `PLAIT_LIMITS_LEASE` for `limits.lease`.
pub fn variable(key: &str) -> String {
    format!("PLAIT_{}", key.replace('.', "_").to_ascii_uppercase())
}

/// Parses text as a TOML number or boolean, or else keeps it as a string.
fn from_text(key: &str, text: &str) -> toml::Value {
    match (text.parse::<i64>(), text.parse::<bool>()) {
        _ if key == crate::exposure::ADVERTISE_HOST || key == "sql.time_zone" => text.into(),
        (Ok(n), _) => toml::Value::Integer(n),
        (_, Ok(truth)) => toml::Value::Boolean(truth),
        _ => toml::Value::String(text.to_owned()),
    }
}

/// Collects the values that are set for the nodes, each with its source. Refuses keys that do not exist.
pub fn settings(
    cluster: &Cluster,
    keys: &[Key],
    flags: &[String],
    env: &dyn Fn(&str) -> Option<String>,
) -> Res<Vec<Setting>> {
    let known = |key: &str| keys.iter().any(|k| k.key == key) || key.starts_with(USERS);
    let mut found: BTreeMap<String, (toml::Value, Origin)> = BTreeMap::new();
    let unknown = |key: &str, place: &str| {
        let why = if is_derived(key) {
            "it belongs to one node and follows from the rest".to_owned()
        } else {
            format!("no node has a key `{key}` ({place})")
        };
        let fail = Fail::usage(format!("`{key}` can't be set for a cluster"), why);
        let all = keys.iter().map(|k| k.key.as_str()).chain(OWN_KEYS);
        let fail = match nearest(key, all) {
            Some(near) => fail.next(format!("did you mean `{near}`?")),
            None => fail,
        };
        fail.next("list all keys: plait config show")
    };
    for (key, value) in cluster.rest.iter().filter(|(key, _)| *key != REAL) {
        if !known(key) {
            return Err(unknown(key, "cluster.toml"));
        }
        found.insert(key.clone(), (value.clone(), Origin::File));
    }
    for key in keys {
        let name = variable(&key.key);
        if let Some(text) = env(&name) {
            found.insert(key.key.clone(), (from_text(&key.key, &text), Origin::Env(name)));
        }
    }
    for flag in flags {
        let (key, text) = flag.split_once('=').ok_or_else(|| {
            Fail::usage(format!("`--set {flag}` has no `=`"), "a setting is a key and a value")
                .next("write --set KEY=VALUE")
        })?;
        if !known(key.trim()) {
            return Err(unknown(key.trim(), "--set"));
        }
        // A password stays text, even if it looks like a number.
        let user = key.trim().starts_with(USERS);
        let value =
            if user { toml::Value::String(text.to_owned()) } else { from_text(key.trim(), text.trim()) };
        found.insert(key.trim().to_owned(), (value, Origin::Flag));
    }
    let mut settings: Vec<Setting> =
        found.into_iter().map(|(key, (value, origin))| Setting { key, value, origin }).collect();
    crate::exposure::complete(&mut settings)?;
    mounts::check(&settings).map(|()| settings)
}

/// Writes one node's configuration as text.
pub fn node_toml(place: &Place, cluster: &Cluster, settings: &[Setting], slot: Slot) -> String {
    let block = cluster.block();
    let quote = |text: String| toml::Value::String(text).to_string();
    let mut text =
        format!("# Written by `plait up` from {}; changes here are lost.\n", place.config().display());
    let mut put = |key: &str, value: String| writeln!(text, "{key} = {value}").expect("a string takes all");
    put("cluster", quote(cluster.id.clone()));
    put("slot", slot.get().to_string());
    put("data_dir", quote(place.node(slot).display().to_string()));
    put(MOUNTS, quote(mounts::next(place, settings).join(slot.to_string()).display().to_string()));
    let unix = |socket: PathBuf| quote(format!("{}{}", local::SCHEME, socket.display()));
    put("listen.peers", unix(place.peer_socket(slot)));
    put("listen.admin", unix(place.admin_socket(slot)));
    for door in doors::served() {
        // A real server has the ports of its service.
        let is_taken =
            cluster.real().into_iter().any(|service| crate::real::doors(service).contains(&door.name));
        let address = if is_taken { String::new() } else { ports::local(block.port(door, slot)).to_string() };
        put(&format!("listen.{}", door.name), quote(address));
    }
    for peer in Slot::ALL {
        put(&format!("peers.{peer}"), unix(place.peer_socket(peer)));
        for door in [&doors::CACHE, &doors::REPLICA] {
            put(&format!("{}.{peer}", door.name), quote(ports::local(block.port(door, peer)).to_string()));
        }
    }
    // `plait power-off` needs the `power` setting, so it is on by default.
    if !settings.iter().any(|setting| setting.key == "power") {
        put("power", "true".into());
    }
    if !settings.iter().any(|setting| setting.key.starts_with("sql.tls_")) {
        for (key, file) in ["sql.tls_cert", "sql.tls_key"].into_iter().zip(crate::keys::for_sql(place)) {
            put(key, quote(file.display().to_string()));
        }
    }
    // GlusterFS has the node's mount point.
    let taken = cluster.real().contains(&crate::real::Service::Files).then_some("files.mount");
    if let Some(key) = taken {
        put(key, "false".into());
    }
    for setting in settings.iter().filter(|setting| setting.key != MOUNTS && Some(&*setting.key) != taken) {
        let user =
            setting.key.strip_prefix(USERS).map(|user| format!("{USERS}{}", toml_edit::Key::new(user)));
        put(user.as_ref().unwrap_or(&setting.key), setting.value.to_string());
    }
    text
}

/// The settings with which the nodes were last started and which `cluster.toml` lacks, as `KEY=VALUE`.
pub fn flags(place: &Place, cluster: &Cluster, keys: &[Key]) -> Vec<String> {
    let (text, mut all) = (std::fs::read_to_string(place.node_config(Slot::ALL[0])), BTreeMap::new());
    flatten("", text.unwrap_or_default().parse().unwrap_or_default(), &mut all);
    // `node_toml` writes these by itself.
    let is_made = |key: &str, value: &toml::Value| {
        key == MOUNTS
            || key == "files.mount" && cluster.real().contains(&crate::real::Service::Files)
            || value.as_str().is_some_and(|path| std::path::Path::new(path).starts_with(place.keys()))
    };
    all.retain(|key, value| keys.iter().any(|it| it.key == *key) && !is_made(key, value));
    all.retain(|key, _| key == "timing_scale" || !cluster.rest.contains_key(key));
    all.iter().map(|(key, value)| format!("{key}={}", plain(value))).collect()
}

#[cfg(test)]
mod tests;
