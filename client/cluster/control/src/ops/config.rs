//! Finds the values that the nodes use, and the source of each.

use crate::cluster::{self, Cluster, Key, Origin, Setting};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::real;
use crate::slot::Slot;
use crate::supervise::talk;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// One key with the value that the nodes use.
pub struct Line {
    pub key: Key,
    pub value: String,
    /// The value before scaling, if the timing scale changes it.
    pub unscaled: Option<String>,
    pub origin: Origin,
}

impl Line {
    pub fn shown(&self) -> String {
        match &self.unscaled {
            Some(set) => format!("{} ({set} scaled)", self.value),
            None => self.value.clone(),
        }
    }
}

/// The values of all keys.
pub struct Values {
    /// True if nodes run with these values; false if they are those of the next start.
    pub running: bool,
    pub lines: Vec<Line>,
}

fn read(ctx: &Context) -> Res<(Cluster, Vec<Key>, Vec<Setting>)> {
    let cluster = Cluster::load(&ctx.place)?;
    let keys = cluster::keys()?;
    let env = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let settings = cluster::settings(&cluster, &keys, &[], &env)?;
    Ok((cluster, keys, settings))
}

/// Checks that a node accepts the configuration. Returns the number of values that are set.
pub fn check(ctx: &Context) -> Res<usize> {
    let (cluster, _, settings) = read(ctx)?;
    let conflicts = cluster.conflicts();
    if !conflicts.is_empty() {
        return Err(Fail::usage("a setting is ignored", conflicts.join("\n"))
            .next("keep one of those lines, and delete the other"));
    }
    accepted(ctx, &cluster, &settings).map(|()| settings.len())
}

pub async fn values(ctx: &Context) -> Res<Values> {
    let (cluster, keys, settings) = read(ctx)?;
    let up = talk::view(&ctx.place).await.is_ok();
    let text = match up {
        // Running nodes use the configuration that `plait up` wrote, which includes its flags.
        true => {
            let path = ctx.place.node_config(Slot::ALL[0]);
            std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))?
        }
        false => cluster::node_toml(&ctx.place, &cluster, &settings, Slot::ALL[0]),
    };
    let lines = lines(&cluster, &keys, &settings, &effective(ctx, &text)?);
    Ok(Values { running: up, lines })
}

/// Builds one line per key, with the value that the node has read and the source of that value.
fn lines(
    cluster: &Cluster,
    keys: &[Key],
    settings: &[Setting],
    values: &BTreeMap<String, Value>,
) -> Vec<Line> {
    let own = |key: &str, value: String, about: &str| Line {
        key: Key { key: key.into(), default: String::new(), about: about.into() },
        value,
        unscaled: None,
        origin: Origin::File,
    };
    let mut lines = vec![
        own("id", cluster.id.clone(), "names the cluster; made once"),
        own("born", cluster.born.to_string(), "whether its nodes have their identities"),
        own("port_base", cluster.base.to_string(), "first port of its block of 100"),
    ];
    for key in keys {
        let Some(Value { set, effective }) = values.get(&key.key) else { continue };
        let told = settings.iter().find(|setting| setting.key == key.key);
        let origin = match told {
            Some(setting) if same(&cluster::plain(&setting.value), set) => setting.origin.clone(),
            // `plait up` sets `power` for a local cluster, unless the user has set it.
            None if *set == key.default || key.key == "power" => Origin::Default,
            _ => Origin::Flag,
        };
        let (value, unscaled) =
            match real::settings::left_to(&key.key, origin == Origin::Default, &cluster.real()) {
                Some(service) => (format!("({}'s own)", real::program(service)), None),
                None => (effective.clone(), (set != effective).then(|| set.clone())),
            };
        lines.push(Line { key: key.clone(), value, unscaled, origin });
    }
    let users = settings.iter().filter(|setting| setting.key.starts_with("sql.users."));
    lines.extend(users.map(|user| Line {
        key: Key { key: user.key.clone(), default: String::new(), about: "password of a SQL user".into() },
        value: "(set)".into(),
        unscaled: None,
        origin: user.origin.clone(),
    }));
    lines
}

/// True if two texts mean the same value.
fn same(written: &str, read: &str) -> bool {
    canonical(written) == canonical(read)
}

/// One spelling for each value: a node writes `true` for `on`, and `4MiB` for `4194304`.
pub(crate) fn canonical(text: &str) -> String {
    let digits = text.replace('_', "");
    let (number, unit) = digits.split_at(digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len()));
    let factor = match unit.trim() {
        "KiB" => 1_u64 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        _ => 1,
    };
    match (&*text.to_ascii_lowercase(), number.parse::<u64>()) {
        ("on" | "true", _) => "true".to_owned(),
        ("off" | "false", _) => "false".to_owned(),
        (_, Ok(n)) if unit.is_empty() || factor > 1 => n.saturating_mul(factor).to_string(),
        _ => text.to_owned(),
    }
}

/// A configuration key whose value would change if the running nodes were restarted.
pub struct Change {
    pub key: String,
    now: String,
    next: String,
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}={} (was {})", self.key, self.next, self.now)
    }
}

/// Compares the configuration of the running nodes with these settings.
pub fn changes(ctx: &Context, cluster: &Cluster, settings: &[Setting]) -> Res<Vec<Change>> {
    let path = ctx.place.node_config(Slot::ALL[0]);
    let old = std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))?;
    let new = cluster::node_toml(&ctx.place, cluster, settings, Slot::ALL[0]);
    let (now, next) = (effective(ctx, &old)?, effective(ctx, &new)?);
    let pairs = now.into_iter().filter_map(|(key, now)| Some((next.get(&key)?.set.clone(), now.set, key)));
    let changed = pairs.filter(|(next, now, _)| next != now);
    let mut changes: Vec<Change> = changed.map(|(next, now, key)| Change { key, now, next }).collect();
    // A node does not report passwords, so SQL users are compared using the configuration text.
    let users = |text: &str| -> Vec<String> {
        text.lines().filter(|line| line.starts_with(cluster::USERS)).map(str::to_owned).collect()
    };
    if users(&old) != users(&new) {
        let count = |text: &str| format!("{} users", users(text).len());
        changes.push(Change { key: "sql.users".into(), now: count(&old), next: count(&new) });
    }
    Ok(changes)
}

/// The value of a key. `set` is the configured value. `effective` is the value that the node uses, with
/// durations multiplied by the timing scale.
struct Value {
    set: String,
    effective: String,
}

/// The values that a node would use with this configuration, by key. Fails if a node would refuse the
/// configuration.
fn effective(ctx: &Context, text: &str) -> Res<BTreeMap<String, Value>> {
    effective_in(ctx, &cluster::sibling("plait-node")?, text)
}

/// Fails if a node would refuse these settings.
pub(super) fn accepted(ctx: &Context, cluster: &Cluster, settings: &[Setting]) -> Res<()> {
    effective(ctx, &cluster::node_toml(&ctx.place, cluster, settings, Slot::ALL[0])).map(drop)
}

/// Fails if this program would refuse the configuration.
pub(super) fn accepted_by(ctx: &Context, program: &Path, text: &str) -> Res<()> {
    effective_in(ctx, program, text).map(drop)
}

fn effective_in(ctx: &Context, program: &Path, text: &str) -> Res<BTreeMap<String, Value>> {
    let output = asked(program, text)?.map_err(|why| {
        Fail::usage("a value of the configuration can't be used", why.replace("plait-node: /dev/stdin: ", ""))
            .next(format!(
                "correct it in {}, in the environment or in the command",
                ctx.place.config().display()
            ))
            .next(ctx.command("config explain KEY"))
    })?;
    let document: serde_json::Value = serde_json::from_slice(&output)
        .map_err(|e| Fail::bug("plait-node did not show its configuration", e))?;
    let keys = document["keys"].as_array().cloned().unwrap_or_default();
    let text = |key: &serde_json::Value, name: &str| key[name].as_str().unwrap_or_default().to_owned();
    Ok(keys
        .iter()
        .map(|key| (text(key, "key"), Value { set: text(key, "value"), effective: text(key, "effective") }))
        .collect())
}

/// Asks `plait-node` to parse a configuration. Returns the printed list of all keys, or the reason why the
/// configuration was rejected.
fn asked(program: &Path, text: &str) -> Res<Result<Vec<u8>, String>> {
    // The text has passwords, so it goes through a pipe and not through a file that other users could read.
    let ran = Command::new(program)
        .args(["config", "--json", "--config", "/dev/stdin"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .and_then(|mut node| {
            // The pipe is dropped here, so that the node sees the end of its input.
            node.stdin.take().expect("it is piped").write_all(text.as_bytes())?;
            node.wait_with_output()
        });
    let output = ran.map_err(|e| Fail::unfit(format!("can't run {}", program.display()), e.to_string()))?;
    Ok(match output.status.success() {
        true => Ok(output.stdout),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_value_has_several_texts() {
        assert!(same("on", "true") && same("4194304", "4MiB") && same("300ms", "300ms"));
        assert!(!same("300ms", "300") && !same("4", "4KiB") && !same("off", "true"));
    }
}
