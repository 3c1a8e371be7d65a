//! The cluster's configuration file, `cluster.toml`.
//!
//! Four keys describe the cluster itself: `format`, `id`, `born` and `port_base`. All other keys (`limits.…`,
//! `host.…`, `sql.…`, `timing_scale`, `power`, `log`) are defined by `plait-node` and passed to all three
//! nodes.
//! Invariant: `born` becomes true after all three nodes have an identity, and before any node runs.
//! Identities are never created again afterwards. A single node with an empty directory joins the other two,
//! but a start with two empty nodes is refused.

mod disks;

pub use crate::setting::{Key, Origin, Setting};
pub use disks::{put_aside, refuse_two_empty};

use crate::exposure::{ADVERTISE_HOST, LISTEN_ADDRESS};
use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::ports::Block;
use crate::slot::Slot;
use plait_words::outcome::Service;
use std::collections::BTreeMap;
use std::fmt::Write;

/// The format of `cluster.toml` that this build writes.
const FORMAT: i64 = 1;
/// The bound on the cache's memory in the file of a new cluster. Without this line, the cache has no bound.
const CACHE_MEMORY: &str = "1GiB";
/// The key of the default collation, and its value in the file of a new cluster. Without this line, texts are compared by
/// their bytes, as they are in a cluster that an earlier release has made.
const COLLATION: (&str, &str) = ("sql.collation", "utf8mb4_general_ci");
/// The key with the number of nodes. Without it, a cluster has three.
const NODES: &str = "nodes";
/// The key with the services that real programs provide, as in `sql,cache`. It is not passed to the nodes.
pub const REAL: &str = "real";
/// Prefix of the keys that set the passwords of SQL users.
pub const USERS: &str = "sql.users.";
/// For a cluster, this key names the directory with the mounts of all nodes. For a node, it names its own mount.
pub const MOUNTS: &str = "files.directory";
/// The keys that name a directory, a port or an address. Two clusters can't share those.
const ADDRESSES: [&str; 6] =
    [MOUNTS, LISTEN_ADDRESS, ADVERTISE_HOST, "advertise_ports", "proxy.sql_port", "proxy.cache_port"];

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
        let id = crate::home::random()?;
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

    pub fn parse(text: &str) -> Res<Cluster> {
        let wrong = |why: String| {
            Fail::usage("the cluster's configuration can't be used", why)
                .next("correct that line, then `plait config check`")
        };
        let table: toml::Table = text.parse().map_err(|e: toml::de::Error| {
            let (_, line) = crate::text::line_at(text, e.span().map_or(0, |span| span.start));
            wrong(crate::text::toml_error(e.to_string().trim(), line))
        })?;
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

    /// A new cluster with the settings of another one's file, whose nodes will get their data from a backup. It does not
    /// take over the other one's addresses.
    pub fn like(text: &str) -> Res<Cluster> {
        let mut cluster = Cluster::parse(text)?.successor()?;
        ADDRESSES.into_iter().for_each(|key| cluster.forget(key));
        Ok(cluster)
    }

    /// A new cluster that takes the place of this one, with all its settings.
    pub fn successor(&self) -> Res<Cluster> {
        Cluster::parse(&self.text.replacen(&self.id, &Cluster::new(self.base)?.id, 1))
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// One sentence for each setting that the file has twice, in different spellings and with different values.
    pub fn conflicts(&self) -> Vec<String> {
        let (document, mut found) =
            (toml_edit::Document::parse(&self.text).expect("a loaded cluster is TOML"), BTreeMap::new());
        spellings("", document.as_table(), &mut found);

        let differ = |values: &[&toml_edit::Value]| {
            let read = |value: &toml_edit::Value| self.text[value.span()?].parse::<toml::Value>().ok();
            values.iter().any(|value| read(value) != read(values[0]))
        };
        let line = |value: &&toml_edit::Value| {
            crate::text::line_at(&self.text, value.span().unwrap_or_default().start).0.to_string()
        };
        let sentence = |(key, values): (&String, &Vec<_>)| {
            let lines = values.iter().map(line).collect::<Vec<_>>().join(" and ");
            Some(format!(
                "cluster.toml sets `{key}` in the lines {lines}, and only {} counts",
                self.rest.get(key)?
            ))
        };
        found.iter().filter(|(_, values)| differ(values)).filter_map(sentence).collect()
    }

    /// The keys below a line `[sql.users]`, with their values and the numbers of their lines.
    pub fn listed_users(&self) -> Vec<(String, toml::Value, usize)> {
        let document = toml_edit::Document::parse(&self.text).expect("a loaded cluster is TOML");
        let users = document.get("sql").and_then(|sql| sql.get("users")).or(document.get("sql.users"));
        let mut found = BTreeMap::new();
        if let Some(table) = users.and_then(toml_edit::Item::as_table).filter(|table| !table.is_dotted()) {
            spellings("", table, &mut found);
        }

        let entry = |(name, values): (String, Vec<&toml_edit::Value>)| {
            let line = crate::text::line_at(&self.text, values.first()?.span()?.start).0;
            let value = self.rest.get(&format!("{USERS}{name}"))?.clone();
            Some((name, value, line))
        };
        found.into_iter().filter_map(entry).collect()
    }

    pub fn block(&self) -> Block {
        Block::new(self.base).expect("a loaded cluster has a port base in range")
    }

    /// The cluster's nodes: all three, or only n1.
    pub fn slots(&self) -> &'static [Slot] {
        let is_single = self.rest.get(NODES).is_some_and(|nodes| nodes.to_string().trim_matches('"') == "1");
        if is_single { &Slot::ALL[..1] } else { &Slot::ALL }
    }

    /// The services that real programs provide.
    pub fn real(&self) -> Vec<Service> {
        let list = self.rest.get(REAL).map(plain).unwrap_or_default();
        let is_named = |service: &Service| list.split(',').any(|word| word.trim() == service_word(*service));
        [Service::Sql, Service::Cache, Service::Files].into_iter().filter(is_named).collect()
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

    /// Puts these settings into the file's text. Call `save` to write the file.
    pub fn keep(&mut self, settings: &[Setting]) {
        let mut document: toml_edit::DocumentMut = self.text.parse().expect("a loaded cluster is TOML");
        for Setting { key, value, .. } in settings {
            // Of two spellings, the one that is not replaced might count.
            let mut found = BTreeMap::new();
            spellings("", document.as_table(), &mut found);
            if found.get(key).is_some_and(|values| values.len() > 1) {
                erase(document.as_table_mut(), key);
            }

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

    /// Takes a setting out of the file's text. Call `save` to write the file.
    pub fn forget(&mut self, key: &str) {
        let mut document: toml_edit::DocumentMut = self.text.parse().expect("a loaded cluster is TOML");
        erase(document.as_table_mut(), key);
        self.rest.remove(key);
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

/// The name of a service in `--real`.
pub fn service_word(service: Service) -> &'static str {
    match service {
        Service::Sql => "sql",
        Service::Cache => "cache",
        Service::Files => "files",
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

/// Lists the values that each dotted key has, whether it is written in quotes or in tables.
fn spellings<'a>(
    prefix: &str,
    table: &'a dyn toml_edit::TableLike,
    found: &mut BTreeMap<String, Vec<&'a toml_edit::Value>>,
) {
    for (name, item) in table.iter() {
        match item.as_table_like() {
            Some(inner) => spellings(&format!("{prefix}{name}."), inner, found),
            None => found.entry(format!("{prefix}{name}")).or_default().extend(item.as_value()),
        }
    }
}

/// Finds the value of a dotted key, whether it is written in quotes or in tables.
fn written<'a>(table: &'a mut dyn toml_edit::TableLike, key: &str) -> Option<&'a mut toml_edit::Value> {
    table.iter_mut().find_map(|(name, item)| match key.strip_prefix(name.get())? {
        "" => item.as_value_mut(),
        rest => written(item.as_table_like_mut()?, rest.strip_prefix('.')?),
    })
}

/// Removes a dotted key in each of its spellings.
fn erase(table: &mut dyn toml_edit::TableLike, key: &str) {
    table.remove(key);
    for (name, item) in table.iter_mut() {
        let rest = key.strip_prefix(name.get()).and_then(|rest| rest.strip_prefix('.'));
        if let Some((rest, inner)) = rest.zip(item.as_table_like_mut()) {
            erase(inner, rest);
        }
    }
}

/// A value as text, without the quotes of a string.
pub fn plain(value: &toml::Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Puts the values of a table into `out`, by dotted key.
pub fn flatten(prefix: &str, table: toml::Table, out: &mut BTreeMap<String, toml::Value>) {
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

/// The timing scale in the configuration that `plait up` has written for a node.
pub fn timing_scale(place: &Place, slot: Slot) -> u32 {
    number(place, slot, &["timing_scale"]).unwrap_or(1).max(1)
}

/// The number of processors that a node was started with; 0: all.
pub fn cores(place: &Place, slot: Slot) -> usize {
    number(place, slot, &["host", "cores"]).unwrap_or(0) as usize
}

fn number(place: &Place, slot: Slot, key: &[&str]) -> Option<u32> {
    started_with(place, slot, key)?.parse().ok()
}

/// A setting that a node was started with.
pub fn started_with(place: &Place, slot: Slot, key: &[&str]) -> Option<String> {
    let text = std::fs::read_to_string(place.node_config(slot)).ok()?;
    let table = toml::Value::Table(text.parse().ok()?);
    let value = key.iter().try_fold(&table, |value, part| value.get(part))?;
    Some(plain(value))
}
