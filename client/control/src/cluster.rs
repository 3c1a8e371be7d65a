//! The cluster's configuration file, `cluster.toml`, and the node configurations generated from it.
//!
//! Four keys describe the cluster itself: `format`, `id`, `born` and `port_base`. All other keys (`limits.…`,
//! `host.…`, `sql.…`, `timing_scale`, `power`, `log`) are defined by `plait-node` and passed to all three
//! nodes. A flag overrides a `PLAIT_…` variable, the variable overrides the file, and the file overrides the
//! default.
//! Invariant: `born` becomes true after all three nodes have an identity, and before any node runs.
//! Identities are never created again afterwards. A single node with an empty directory joins the other two,
//! but a start with two empty nodes is refused.

mod disks;
mod login;

pub use crate::programs::sibling;
pub use crate::setting::{Key, Origin, Setting};
pub use disks::{put_aside, refuse_two_empty};
pub use login::Login;

use crate::fail::{Fail, Res, nearest};
use crate::home::{self, Place};
use crate::mounts;
use crate::ports::{self, Block};
use crate::slot::Slot;
use plait_proto::{doors, local};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::Read;
use std::path::PathBuf;
use std::process::Command;

/// The format of `cluster.toml` that this build writes.
const FORMAT: i64 = 1;
/// The bound on the cache's memory in the file of a new cluster. Without this line, the cache has no bound.
const CACHE_MEMORY: &str = "1GiB";
/// The key of the default collation, and its value in the file of a new cluster. Without this line, texts are compared by
/// their bytes, as they are in a cluster that an earlier release has made.
const COLLATION: (&str, &str) = ("sql.collation", "utf8mb4_general_ci");
const OWN_KEYS: [&str; 4] = ["format", "id", "born", "port_base"];
/// The key with the number of nodes. Without it, a cluster has three.
const NODES: &str = "nodes";
/// Prefix of the keys that set the passwords of SQL users.
pub const USERS: &str = "sql.users.";
/// Keys that `cluster.toml` can't set, because they are specific to one node or derived from other values. A
/// key that ends with a dot stands for a whole table.
const DERIVED: [&str; 10] = [
    "cluster", "slot", "data_dir", "listen.", "peers.", "cache.n1", "cache.n2", "cache.n3", "replica.",
    "tls.",
];

fn is_derived(key: &str) -> bool {
    DERIVED
        .iter()
        .any(|derived| if derived.ends_with('.') { key.starts_with(derived) } else { key == *derived })
}

/// The content of `cluster.toml`.
#[derive(Debug, Clone, PartialEq)]
pub struct Cluster {
    pub id: String,
    pub born: bool,
    pub base: u16,
    /// The remaining settings, by dotted key, such as `limits.lease`.
    pub rest: BTreeMap<String, toml::Value>,
    /// The file's text, kept so that comments and order survive a change.
    text: String,
}

impl Cluster {
    /// Makes a new cluster, whose nodes have no identity yet.
    pub fn new(base: u16) -> Res<Cluster> {
        let mut id = [0_u8; 16];
        let read = std::fs::File::open("/dev/urandom").and_then(|mut random| random.read_exact(&mut id));
        read.map_err(|e| Fail::unfit("can't draw a cluster id", format!("/dev/urandom: {e}")))?;
        let mut text = String::new();
        id.iter().enumerate().for_each(|(i, byte)| {
            let dash = if matches!(i, 4 | 6 | 8 | 10) { "-" } else { "" };
            write!(text, "{dash}{byte:02x}").expect("a string takes all");
        });
        let id = text;
        let text = format!(
            "# A cluster of Plait. The first four keys are its own; leave them to `plait`.\n\
             # Any key of a node may be set below, as in timing_scale = 4 or [limits] lease = \"300ms\";\n\
             # `plait config show` lists them all, `plait config explain` says where each value comes from.\n\
             format = {FORMAT}\nid = \"{id}\"\nborn = false\nport_base = {base}\n\
             # Memory for the keys of the cache, on each node; 0 means no bound.\n\
             \"cache.memory_bytes_max\" = \"{CACHE_MEMORY}\"\n\
             # How SQL compares texts by default; utf8mb4_bin compares their bytes.\n\
             \"{}\" = \"{}\"\n",
            COLLATION.0, COLLATION.1
        );
        let rest = [("cache.memory_bytes_max", CACHE_MEMORY), COLLATION]
            .map(|(key, value)| (key.to_owned(), value.into()))
            .into();
        Ok(Cluster { id, born: false, base, rest, text })
    }

    pub fn load(place: &Place) -> Res<Cluster> {
        let path = place.config();
        let text = match std::fs::read_to_string(&path) {
            Ok(text) => text,
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Err(place.missing()),
            Err(e) if e.kind() == std::io::ErrorKind::PermissionDenied => return Err(place.forbidden(&e)),
            Err(e) => return Err(Fail::file("read", &path, &e)),
        };
        Cluster::parse(&text).map_err(|mut fail| {
            fail.why = format!("{}: {}", path.display(), fail.why);
            fail
        })
    }

    fn parse(text: &str) -> Res<Cluster> {
        let wrong = |why: String| {
            Fail::usage("the cluster's configuration can't be used", why)
                .next("correct that line, then `plait config check`")
        };
        let table: toml::Table =
            text.parse().map_err(|e: toml::de::Error| wrong(e.to_string().trim().to_owned()))?;
        let mut flat = BTreeMap::new();
        flatten("", table, &mut flat);
        match flat.remove("format") {
            Some(toml::Value::Integer(FORMAT)) => {}
            Some(toml::Value::String(text)) if text.trim() == FORMAT.to_string() => {
                return Err(wrong(format!("`format` must be a number; drop the quotes: format = {FORMAT}")));
            }
            Some(other) => {
                return Err(Fail::state(
                    "this cluster is of another format",
                    format!("it has format {other}, and this build knows {FORMAT}"),
                )
                .next("use the version of plait that made it; nothing was touched"));
            }
            None => return Err(wrong("`format` is missing".into())),
        }
        let id = match flat.remove("id") {
            Some(toml::Value::String(id)) if id.len() == 36 => id,
            other => return Err(wrong(format!("`id` must be the cluster's UUID and is {other:?}"))),
        };
        let born = match flat.remove("born") {
            Some(toml::Value::Boolean(born)) => born,
            other => return Err(wrong(format!("`born` must be true or false and is {other:?}"))),
        };
        let base = match flat.remove("port_base") {
            Some(toml::Value::Integer(base)) => {
                u16::try_from(base).map_err(|_| wrong(format!("`port_base` can't be {base}")))?
            }
            other => return Err(wrong(format!("`port_base` must be a number and is {other:?}"))),
        };
        Block::new(base).map_err(|fail| wrong(format!("`port_base`: {}", fail.why)))?;
        Ok(Cluster { id, born, base, rest: flat, text: text.to_owned() })
    }

    /// A new cluster with the settings of another one's file, whose nodes will get their data from a backup. The place of
    /// the mounts is not taken over, because the other cluster may still use it.
    pub fn like(text: &str) -> Res<Cluster> {
        let id = Cluster::new(Cluster::parse(text)?.base)?.id;
        let mut document: toml_edit::DocumentMut = text.parse().expect("it was parsed a moment ago");
        document.remove(mounts::KEY);
        document.get_mut("files").and_then(|files| files.as_table_like_mut()?.remove("directory"));
        document["id"] = toml_edit::value(id);
        Cluster::parse(&document.to_string())
    }

    /// A new cluster that takes the place of this one, with all its settings.
    pub fn successor(&self) -> Res<Cluster> {
        Cluster::parse(&self.text.replacen(&self.id, &Cluster::new(self.base)?.id, 1))
    }

    pub fn block(&self) -> Block {
        Block::new(self.base).expect("a loaded cluster has a port base in range")
    }

    /// The cluster's nodes: all three, or only n1.
    pub fn slots(&self) -> &'static [Slot] {
        let is_single = self.rest.get(NODES).is_some_and(|nodes| nodes.to_string().trim_matches('"') == "1");
        if is_single { &Slot::ALL[..1] } else { &Slot::ALL }
    }

    /// Gives a new cluster the number of nodes that the settings name. For an existing one, refuses another number.
    pub fn keep_nodes(&mut self, place: &Place, settings: &[Setting]) -> Res<()> {
        let had = if self.born && !place.is_empty(Slot::ALL[1]) || !place.is_empty(Slot::ALL[2]) {
            3
        } else {
            self.slots().len()
        };
        let Some(wanted) = settings.iter().find(|setting| setting.key == NODES) else { return Ok(()) };
        match wanted.value.as_integer() {
            Some(1 | 3) if !self.born => self.keep(std::slice::from_ref(wanted)),
            Some(nodes) if nodes as usize == had => {}
            Some(nodes @ (1 | 3)) => {
                let what = format!(
                    "the cluster '{}' can't have {}",
                    place.name,
                    crate::text::counted(nodes as u64, "node")
                );
                return Err(Fail::state(what, format!("it was made with {had}"))
                    .next(format!("make another one: plait up --nodes {nodes} --name NAME")));
            }
            _ => {
                let what = format!("a cluster can't have {} nodes", wanted.value);
                return Err(Fail::usage(what, "it has 3, or 1").next("for example: plait up --nodes 1"));
            }
        }
        Ok(())
    }

    /// Copies SQL users and the default collation from command-line flags into the file's text, so that they still
    /// hold at the next start. Call `save` to write the file.
    pub fn keep_users(&mut self, settings: &[Setting]) {
        let mut document: toml_edit::DocumentMut = self.text.parse().expect("a loaded cluster is TOML");
        for Setting { key, value, origin } in settings {
            if let (Some(user), Origin::Flag) = (key.strip_prefix(USERS), origin) {
                document["sql"]["users"][user] = toml_edit::value(value.as_str().unwrap_or_default());
                self.rest.insert(key.clone(), value.clone());
            }
            if key == COLLATION.0 && *origin == Origin::Flag {
                document.get_mut("sql").and_then(|sql| sql.as_table_like_mut()?.remove("collation"));
                document[COLLATION.0] = toml_edit::value(value.as_str().unwrap_or_default());
                self.rest.insert(key.clone(), value.clone());
            }
        }
        self.text = document.to_string();
    }

    /// Puts these settings into the file's text. Call `save` to write the file.
    pub fn keep(&mut self, settings: &[Setting]) {
        let mut document: toml_edit::DocumentMut = self.text.parse().expect("a loaded cluster is TOML");
        for Setting { key, value, .. } in settings {
            let mut new: toml_edit::Value = value.to_string().parse().expect("a value prints as TOML");
            match written(document.as_table_mut(), key) {
                Some(old) => {
                    *new.decor_mut() = old.decor().clone();
                    *old = new;
                }
                None => document[key.as_str()] = toml_edit::value(new),
            }
            self.rest.insert(key.clone(), value.clone());
        }
        self.text = document.to_string();
    }

    /// Writes the file with the present values of `born` and `port_base`. All other lines stay the same.
    pub fn save(&mut self, place: &Place) -> Res<()> {
        let lines: Vec<String> = self
            .text
            .lines()
            .map(|line| match line.split('=').next().map(str::trim) {
                Some("born") => format!("born = {}", self.born),
                Some("port_base") => format!("port_base = {}", self.base),
                _ => line.to_owned(),
            })
            .collect();
        self.text = lines.join("\n") + "\n";
        home::make_dir(&place.dir())?;
        home::replace(&place.config(), &self.text)
    }
}

/// The nodes of the cluster in this place.
pub fn slots(place: &Place) -> &'static [Slot] {
    Cluster::load(place).map_or(&Slot::ALL, |cluster| cluster.slots())
}

/// Refuses a command that needs three nodes on a cluster of one. `needs` says what it needs them for.
pub fn need_three(place: &Place, needs: &str) -> Res<()> {
    if slots(place).len() > 1 {
        return Ok(());
    }
    Err(Fail::state(format!("the cluster '{}' has only n1", place.name), needs)
        .next("use a cluster of three: plait up --name NAME"))
}

/// Finds the value of a dotted key, whether it is written in quotes or in tables.
fn written<'a>(table: &'a mut dyn toml_edit::TableLike, key: &str) -> Option<&'a mut toml_edit::Value> {
    table.iter_mut().find_map(|(name, item)| match key.strip_prefix(name.get())? {
        "" => item.as_value_mut(),
        rest => written(item.as_table_like_mut()?, rest.strip_prefix('.')?),
    })
}

fn flatten(prefix: &str, table: toml::Table, out: &mut BTreeMap<String, toml::Value>) {
    for (name, value) in table {
        let key = if prefix.is_empty() { name } else { format!("{prefix}.{name}") };
        match value {
            toml::Value::Table(inner) => flatten(&key, inner, out),
            other => {
                out.insert(key, other);
            }
        }
    }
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
fn from_text(text: &str) -> toml::Value {
    match (text.parse::<i64>(), text.parse::<bool>()) {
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
    for (key, value) in &cluster.rest {
        if !known(key) {
            return Err(unknown(key, "cluster.toml"));
        }
        found.insert(key.clone(), (value.clone(), Origin::File));
    }
    for key in keys {
        let name = variable(&key.key);
        if let Some(text) = env(&name) {
            found.insert(key.key.clone(), (from_text(&text), Origin::Env(name)));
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
        let value = if user { toml::Value::String(text.to_owned()) } else { from_text(text.trim()) };
        found.insert(key.trim().to_owned(), (value, Origin::Flag));
    }
    let settings: Vec<Setting> =
        found.into_iter().map(|(key, (value, origin))| Setting { key, value, origin }).collect();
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
    put(mounts::KEY, quote(mounts::next(place, settings).join(slot.to_string()).display().to_string()));
    let unix = |socket: PathBuf| quote(format!("{}{}", local::SCHEME, socket.display()));
    put("listen.peers", unix(place.peer_socket(slot)));
    put("listen.admin", unix(place.admin_socket(slot)));
    for door in doors::served() {
        let address = ports::local(block.port(door, slot));
        put(&format!("listen.{}", door.name), quote(address.to_string()));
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
    for setting in settings.iter().filter(|setting| setting.key != mounts::KEY) {
        put(&setting.key, setting.value.to_string());
    }
    text
}

/// The settings with which the nodes were last started and which `cluster.toml` lacks, as `KEY=VALUE`.
pub fn flags(place: &Place, cluster: &Cluster, keys: &[Key]) -> Vec<String> {
    let (text, mut all) = (std::fs::read_to_string(place.node_config(Slot::ALL[0])), BTreeMap::new());
    flatten("", text.unwrap_or_default().parse().unwrap_or_default(), &mut all);
    // `node_toml` writes these by itself.
    let is_made = |key: &str, value: &toml::Value| {
        key == mounts::KEY
            || value.as_str().is_some_and(|path| std::path::Path::new(path).starts_with(place.keys()))
    };
    all.retain(|key, value| keys.iter().any(|it| it.key == *key) && !is_made(key, value));
    all.retain(|key, _| key == "timing_scale" || !cluster.rest.contains_key(key));
    let text = |value: &toml::Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    all.iter().map(|(key, value)| format!("{key}={}", text(value))).collect()
}

/// The timing scale in the configuration that `plait up` has written for a node.
pub fn timing_scale(place: &Place, slot: Slot) -> u32 {
    number(place, slot, &["timing_scale"]).unwrap_or(1).max(1)
}

/// The number of processors that a node was started with; 0: all.
pub fn cores(place: &Place, slot: Slot) -> usize {
    number(place, slot, &["host", "cores"]).unwrap_or(0) as usize
}

fn number(place: &Place, slot: Slot, key: &[&str]) -> Option<u32> {
    let text = std::fs::read_to_string(place.node_config(slot)).ok()?;
    let table = toml::Value::Table(text.parse().ok()?);
    let value = key.iter().try_fold(&table, |value, part| value.get(part))?;
    value.as_str().map_or_else(|| value.to_string(), str::to_owned).parse().ok()
}

#[cfg(test)]
mod tests;
