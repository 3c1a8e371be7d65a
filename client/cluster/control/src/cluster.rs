//! The nodes' settings, and the configuration that is generated for each node from them and from `cluster.toml`.
//!
//! A flag overrides a `PLAIT_…` variable, the variable overrides the file, and the file overrides the default.
//! `plait up` also stores its flags in the file.

pub mod effects;
mod login;

pub use crate::programs::sibling;
pub use login::Login;
pub use plait_supervisor::cluster::*;

use crate::context::Context;
use crate::fail::{Fail, Res, nearest};
use crate::home::Place;
use crate::mounts;
use crate::ports;
use crate::slot::Slot;
use plait_base::retired;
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

/// Parses text as a TOML number or boolean if that prints as the same text. So the password `007` stays as it is.
fn from_text(text: &str) -> toml::Value {
    match (text.parse::<i64>(), text.parse::<bool>()) {
        (Ok(n), _) if n.to_string() == text => toml::Value::Integer(n),
        (_, Ok(truth)) => toml::Value::Boolean(truth),
        _ => toml::Value::String(text.to_owned()),
    }
}

/// Fails unless a cluster can have this key. `place` says where it was found.
pub(crate) fn check_key(keys: &[Key], key: &str, place: &str) -> Res<()> {
    if keys.iter().any(|known| known.key == key)
        || key.strip_prefix(USERS).is_some_and(|user| !user.is_empty())
    {
        return Ok(());
    }

    if OWN_KEYS.contains(&key) {
        return Err(Fail::usage(format!("`{key}` can't be set"), "`plait` keeps it by itself")
            .next("leave it out; for other ports: plait up --port-base PORT"));
    }

    let why = if is_derived(key) {
        "it belongs to one node and follows from the rest".to_owned()
    } else {
        format!("no node has a key `{key}` ({place})")
    };
    let mut fail = Fail::usage(format!("`{key}` can't be set for a cluster"), why);
    if let Some(near) = nearest(key, keys.iter().map(|known| known.key.as_str()).chain(OWN_KEYS)) {
        fail = fail.next(format!("did you mean `{near}`?"));
    }
    Err(fail.next("list all keys: plait config show"))
}

/// Refuses a setting that was added to the end of the file, where TOML takes it for a user with all privileges.
fn check_users(cluster: &Cluster, keys: &[Key]) -> Res<()> {
    let names = || keys.iter().map(|known| known.key.as_str()).chain(OWN_KEYS).chain([REAL]);
    for (name, value, line) in cluster.listed_users() {
        let is_misspelt = !value.is_str() && nearest(&name, names()).is_some();
        let is_short = names().any(|key| key.split_once('.').is_some_and(|(_, rest)| rest == name));
        if names().any(|key| key == name) || is_short || is_misspelt || name.starts_with(USERS) {
            let why = format!(
                "line {line} is below [sql.users], so it would make a user '{name}' with all privileges"
            );
            return Err(Fail::usage(format!("`{name}` is in the wrong place in cluster.toml"), why)
                .next(
                    "for a setting, move it above the first line that begins with [, and write its whole key",
                )
                .next(format!("for a user of that name, write there: \"{USERS}{name}\" = \"PASSWORD\"")));
        }
    }
    Ok(())
}

/// Reads settings that are written as `KEY=VALUE`.
pub(crate) fn read_flags(keys: &[Key], flags: &[String]) -> Res<Vec<Setting>> {
    if let Some(setting) = flags.iter().find_map(|flag| retired::turned_on(flag)) {
        return Err(Fail::usage(setting.refusal(), setting.why).next(setting.next));
    }

    let read = |flag: &String| {
        let (key, text) = flag.split_once('=').ok_or_else(|| {
            Fail::usage(format!("`--set {flag}` has no `=`"), "a setting is a key and a value")
                .next("write --set KEY=VALUE")
        })?;
        let key = key.trim().to_owned();
        check_key(keys, &key, "--set")?;

        let is_password = key.starts_with(USERS) || key == crate::exposure::CACHE_PASSWORD;
        let value = if is_password { text.into() } else { from_text(text.trim()) };
        Ok(Setting { key, value, origin: Origin::Flag })
    };
    flags.iter().filter(|flag| retired::named(flag).is_none()).map(read).collect()
}

/// Removes the retired settings from a stored list of `KEY=VALUE`, and says so.
pub fn drop_retired(ctx: &Context, stored: &mut Vec<String>) {
    stored.retain(|text| retired::named(text).inspect(|setting| ctx.note(&setting.note())).is_none());
}

/// Collects the values that are set for the nodes, each with its source. Refuses keys that do not exist.
pub fn settings(
    cluster: &Cluster,
    keys: &[Key],
    flags: &[String],
    env: &dyn Fn(&str) -> Option<String>,
) -> Res<Vec<Setting>> {
    check_users(cluster, keys)?;

    let mut found: BTreeMap<String, (toml::Value, Origin)> = BTreeMap::new();
    for (key, value) in cluster.rest.iter().filter(|(key, _)| *key != REAL && retired::named(key).is_none()) {
        check_key(keys, key, "cluster.toml")?;
        found.insert(key.clone(), (value.clone(), Origin::File));
    }
    for key in keys {
        let name = variable(&key.key);
        if let Some(text) = env(&name) {
            found.insert(key.key.clone(), (from_text(&text), Origin::Env(name)));
        }
    }
    for Setting { key, value, origin } in read_flags(keys, flags)? {
        found.insert(key, (value, origin));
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
