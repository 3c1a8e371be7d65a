//! `plait hosts` writes the files of a new cluster on three machines: for each its configuration, its keys, a unit of
//! systemd, and a script that installs them. It contacts no machine.
//!
//! Invariant: the output directory appears complete or not at all, and replaces no file. Each machine gets only its own
//! private key.

pub(super) mod directory;

pub use directory::update;

use crate::cluster::{self, Cluster, Login, Origin, Setting, USERS};
use crate::fail::{Code, Fail, Res};
use crate::ports::Block;
use crate::slot::Slot;
use crate::text::quoted;
use crate::{home, keys};
use plait_proto::{doors, local};
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Offset of the ports for the other nodes. Each node adds its number.
const PEERS: u16 = 80;
const CACHE_PASSWORD: &str = "cache.password";
/// The files for clients, beside the directories of the machines.
pub const LOGINS: &str = "client.env";
pub const SQL_AUTHORITY: &str = "sql-ca.pem";

#[derive(Debug, Clone)]
pub struct Options {
    /// The names or IP addresses of the machines of n1, n2 and n3.
    pub hosts: [String; 3],
    /// The directory to make on this machine.
    pub out: PathBuf,
    /// The node's directory on each machine.
    pub directory: String,
    /// The path of `plait-node` on each machine.
    pub program: String,
    /// The user who runs the node on each machine.
    pub user: String,
    pub port_base: u16,
    /// Settings of all nodes, as `KEY=VALUE`.
    pub set: Vec<String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Machine {
    pub node: Slot,
    pub host: String,
    /// The directory to copy to this machine.
    pub files: PathBuf,
    pub unit: String,
    /// The address of each door that other machines can reach, and that for the other nodes (`peers`).
    pub addresses: BTreeMap<&'static str, String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Written {
    pub cluster: String,
    pub out: PathBuf,
    pub machines: Vec<Machine>,
}

/// Checks a host's name or address, and returns it in lower case and without brackets.
fn host(typed: &str) -> Res<String> {
    let refusal = |why: &str| {
        Fail::usage(format!("'{typed}' is no host"), why)
            .next("give a name such as db1.example.org, or an IP address; --port-base chooses the ports")
    };
    let bare = typed.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(typed);
    if let Ok(ip) = bare.parse::<IpAddr>() {
        let is_one = !ip.is_unspecified() && !ip.is_multicast();
        return is_one.then(|| ip.to_string()).ok_or_else(|| refusal("it stands for many machines"));
    }
    let name = typed.strip_suffix('.').unwrap_or(typed).to_ascii_lowercase();
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        is_plain && (1..=63).contains(&label.len()) && !label.starts_with('-') && !label.ends_with('-')
    };
    if name.len() > 253 || !name.split('.').all(is_label) {
        return Err(refusal("a name has ASCII letters, digits, hyphens and dots, and no user or port"));
    }
    if name.rsplit('.').next().is_some_and(|last| last.bytes().all(|byte| byte.is_ascii_digit())) {
        return Err(refusal("it ends with a number, and is no IP address"));
    }
    Ok(name)
}

fn check_path(option: &str, path: &str) -> Res<()> {
    let why = match path {
        _ if !path.starts_with('/') => "it is a path on other machines, so it must begin with /",
        _ if path.contains(char::is_control) => "it has a control character",
        _ if Path::new(path).file_name().is_none() || path.split('/').any(|part| part == "..") => {
            "it must end with a name, and have no `..`"
        }
        _ if option == "--program" && path.contains(['"', '\'', '\\']) => {
            "systemd runs no program with a quote or a backslash in its path"
        }
        _ => return Ok(()),
    };
    Err(Fail::usage(format!("{option} can't be {path:?}"), why).next("choose another path, or leave it out"))
}

/// Accepts the names that both systemd and useradd accept.
fn check_user(user: &str) -> Res<()> {
    let is_plain = user.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
    if is_plain && user.len() <= 31 && user.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') {
        return Ok(());
    }
    let why = "a user's name has up to 31 letters, digits, _ and -, and begins with a letter or _";
    Err(Fail::usage(format!("--user can't be {user:?}"), why).next("choose another name, or leave it out"))
}

/// Quotes a word for a unit of systemd (systemd.syntax(7), and the specifiers of systemd.unit(5)).
fn in_unit(word: &str) -> String {
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%"))
}

/// Replaces each `@@NAME@@` of a template. A value is never searched for names.
fn fill(template: &str, values: &[(&str, String)]) -> String {
    let value = |name| &values.iter().find(|(known, _)| *known == name).expect("each name has a value").1;
    template.split("@@").enumerate().map(|(at, part)| if at % 2 == 0 { part } else { value(part) }).collect()
}

/// The settings of all nodes. These ports face a network, so a password that was not given is drawn at random.
fn settings(cluster: &Cluster, flags: &[String]) -> Res<Vec<Setting>> {
    if !cluster.real().is_empty() {
        return Err(Fail::state(
            "this cluster can't be put on three machines",
            "real servers run on one machine only",
        )
        .next("use a cluster without --real"));
    }
    let mut all = cluster::settings(cluster, &cluster::keys()?, flags, &|_| None)?;
    let mut passwords = Vec::new();
    if !all.iter().any(|setting| setting.key == CACHE_PASSWORD) {
        passwords.push((CACHE_PASSWORD.to_owned(), home::secret()?));
    }
    if !all.iter().any(|setting| setting.key.starts_with(USERS)) {
        passwords.push((format!("{USERS}plait"), home::secret()?));
    }
    all.extend(passwords.into_iter().map(|(key, text)| Setting {
        key,
        value: text.into(),
        origin: Origin::Flag,
    }));
    Ok(all)
}

/// The facts from which all files are made.
struct Plan<'a> {
    options: &'a Options,
    hosts: Vec<String>,
    cluster: Cluster,
    block: Block,
    settings: Vec<Setting>,
}

impl Plan<'_> {
    fn is_ipv6(&self, slot: Slot) -> bool {
        self.hosts[slot.at()].parse::<Ipv6Addr>().is_ok()
    }

    fn address(&self, slot: Slot, port: u16) -> String {
        let host = &self.hosts[slot.at()];
        if self.is_ipv6(slot) { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }

    fn peer_port(&self, slot: Slot) -> u16 {
        self.block.base() + PEERS + u16::from(slot.get())
    }

    /// A path below the node's directory on its machine.
    fn path(&self, below: &str) -> String {
        format!("{}/{below}", self.options.directory.trim_end_matches('/'))
    }

    /// The directory to which `mnt` in the node's directory leads. Its path needs no quotes.
    fn mounts(&self, slot: Slot) -> String {
        format!("/mnt/plait-{}-{slot}", self.cluster.id)
    }

    fn node_toml(&self, slot: Slot) -> String {
        // A machine behind NAT does not have the address under which the others know it.
        let any = if self.is_ipv6(slot) { "[::]" } else { "0.0.0.0" };
        let mut all: Vec<(String, toml::Value)> = vec![("slot".into(), i64::from(slot.get()).into())];
        let mut put = |key: &str, text: String| all.push((key.to_owned(), text.into()));
        put("cluster", self.cluster.id.clone());
        put("data_dir", self.path("node/data"));
        put(crate::cluster::MOUNTS, self.path("mnt/files"));
        put("listen.peers", format!("https://{any}:{}", self.peer_port(slot)));
        put("listen.admin", format!("{}{}", local::SCHEME, self.path("node/admin.sock")));
        for door in doors::served() {
            let ip = if door.name == doors::GRPC.name { "127.0.0.1" } else { any };
            put(&format!("listen.{}", door.name), format!("{ip}:{}", self.block.port(door, slot)));
        }
        for peer in Slot::ALL {
            put(&format!("peers.{peer}"), format!("https://{}", self.address(peer, self.peer_port(peer))));
            for door in [&doors::CACHE, &doors::REPLICA] {
                put(&format!("{}.{peer}", door.name), self.address(peer, self.block.port(door, peer)));
            }
        }
        let files = [("tls.ca", "ca.pem"), ("tls.cert", "node.pem"), ("tls.key", "node.key")];
        for (key, file) in files.into_iter().chain([("sql.tls_cert", "sql.pem"), ("sql.tls_key", "sql.key")])
        {
            put(key, self.path(&format!("etc/{file}")));
        }
        all.retain(|(key, _)| !self.settings.iter().any(|setting| setting.key == *key));
        all.extend(self.settings.iter().map(|setting| (setting.key.clone(), setting.value.clone())));
        let line = |(key, value): &(String, toml::Value)| match key.strip_prefix(USERS) {
            Some(user) => format!("{USERS}{} = {value}\n", toml_edit::Key::new(user)),
            None => format!("{key} = {value}\n"),
        };
        let head = format!(
            "# The node {slot} on {}. `plait-node config --keys` lists all keys.\n",
            self.hosts[slot.at()]
        );
        std::iter::once(head).chain(all.iter().map(line)).collect()
    }

    fn unit(&self, slot: Slot) -> String {
        let values = [
            ("NODE", slot.to_string()),
            ("CLUSTER", self.cluster.id.clone()),
            ("USER", self.options.user.clone()),
            ("DIRECTORY", in_unit(&self.path("node"))),
            ("PROGRAM", in_unit(&format!(":{}", self.options.program))),
            ("MOUNTS", self.mounts(slot)),
            ("CONFIG", in_unit(&self.path("etc/node.toml"))),
        ];
        fill(include_str!("../../templates/plait.service"), &values)
    }

    fn installer(&self, slot: Slot) -> String {
        let values = [
            ("NODE", slot.to_string()),
            ("CLUSTER", self.cluster.id.clone()),
            ("USER", self.options.user.clone()),
            ("DIRECTORY", quoted(&self.options.directory)),
            ("MOUNTS", self.mounts(slot)),
            ("PROGRAM", quoted(&self.options.program)),
        ];
        fill(include_str!("../../templates/install.sh"), &values)
    }

    fn logins(&self) -> String {
        let login = Login::of(&self.settings);
        let all = |door| Slot::ALL.map(|slot| self.address(slot, self.block.port(door, slot))).join(",");
        let cache = self.settings.iter().find(|setting| setting.key == CACHE_PASSWORD);
        let variables = [
            ("DB_HOSTS", all(&doors::SQL)),
            ("DB_NAME", login.database),
            ("DB_USER", login.user),
            ("DB_PASS", login.password),
            ("REDIS_HOSTS", all(&doors::CACHE)),
            ("REDIS_SENTINELS", all(&doors::SENTINEL)),
            ("REDIS_PASSWORD", cache.and_then(|it| it.value.as_str()).unwrap_or_default().to_owned()),
        ];
        variables.iter().map(|(name, value)| format!("export {name}={}\n", quoted(value))).collect()
    }

    fn machine(&self, slot: Slot, out: &Path) -> Machine {
        let open = doors::served().filter(|door| door.name != doors::GRPC.name);
        let ports = open
            .map(|door| (door.name, self.block.port(door, slot)))
            .chain([("peers", self.peer_port(slot)), ("tunnel", self.peer_port(slot) + directory::TUNNEL)]);
        Machine {
            node: slot,
            host: self.hosts[slot.at()].clone(),
            files: out.join(slot.to_string()),
            unit: format!("plait-{slot}.service"),
            addresses: ports.map(|(name, port)| (name, self.address(slot, port))).collect(),
        }
    }

    fn write(&self, out: &Path) -> Res<()> {
        let made = |keys: Result<Vec<(String, String)>, rcgen::Error>| {
            keys.map(BTreeMap::from_iter).map_err(|e| Fail::bug("the nodes' keys can't be made", e))
        };
        let id = &self.cluster.id;
        let (peers, sql) = (made(keys::generate(id))?, made(keys::generate_for_sql(id, &self.hosts))?);
        for slot in Slot::ALL {
            let Machine { files: dir, unit, .. } = self.machine(slot, out);
            let files = [
                ("node.toml", &self.node_toml(slot)),
                ("ca.pem", &peers["ca.pem"]),
                ("node.pem", &peers[&format!("{slot}.pem")]),
                ("node.key", &peers[&format!("{slot}.key")]),
                ("sql.pem", &sql[keys::SQL_CERT]),
                ("sql.key", &sql[keys::SQL_KEY]),
                (&unit, &self.unit(slot)),
                ("install.sh", &self.installer(slot)),
            ];
            home::make_dir(&dir)?;
            files.iter().try_for_each(|(name, text)| home::write(&dir.join(name), text))?;
            check_configuration(&dir)?;
        }
        update(out)?;
        home::write(&out.join(SQL_AUTHORITY), &sql["ca.pem"])?;
        home::write(&out.join(LOGINS), &self.logins())
    }
}

/// Lets a node read the configuration in this directory, so that a wrong value is found before it is copied.
fn check_configuration(dir: &Path) -> Res<()> {
    let node = cluster::sibling("plait-node")?;
    let ran = Command::new(&node).args(["--config", "node.toml", "config"]).current_dir(dir).output();
    let ran = ran.map_err(|e| Fail::unfit(format!("can't run {}", node.display()), e.to_string()))?;
    if ran.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&ran.stderr);
    let why = said.trim().trim_start_matches("plait-node: node.toml: ");
    Err(Fail::of_node(ran.status.code(), "a node would refuse these settings", why)
        .next("correct the --set; nothing was written"))
}

pub fn write(options: &Options) -> Res<Written> {
    let hosts: Vec<String> = options.hosts.iter().map(|typed| host(typed)).collect::<Res<_>>()?;
    if let Some((_, twice)) = hosts.iter().enumerate().find(|(at, host)| hosts[..*at].contains(host)) {
        return Err(Fail::usage(format!("{twice} is named twice"), "its failure would stop the cluster")
            .next("name three machines")
            .next("run all nodes on this one: plait up"));
    }
    check_path("--dir", &options.directory)?;
    check_path("--program", &options.program)?;
    check_user(&options.user)?;
    let (block, cluster) = (Block::new(options.port_base)?, Cluster::new(options.port_base)?);
    let plan = Plan { options, hosts, block, settings: settings(&cluster, &options.set)?, cluster };

    let out = &options.out;
    let unfit = |why: String| {
        Fail::unfit(format!("can't write {}", out.display()), why).next("choose another directory: --out DIR")
    };
    if out.symlink_metadata().is_ok() {
        let why = "new keys and a new cluster id would not fit machines that have the old ones";
        return Err(Fail::new(Code::Unsafe, format!("{} exists already", out.display()), why)
            .next("name a directory that does not exist: --out DIR")
            .next("to change a setting, edit node.toml there, and run install.sh again"));
    }
    if out.to_str().is_none() || out.file_name().is_none() {
        return Err(unfit("its path must be UTF-8, and end with a name".into()));
    }
    let next = out.with_file_name(format!(".plait-hosts-{}", plan.cluster.id));
    let written = home::make_dir(&next)
        .and_then(|()| plan.write(&next))
        .and_then(|()| std::fs::rename(&next, out).map_err(|e| Fail::file("make", out, &e)));
    if let Err(fail) = written {
        let _ = std::fs::remove_dir_all(&next);
        return Err(if fail.what.contains(&plan.cluster.id) { unfit(fail.why) } else { fail });
    }
    let machines = Slot::ALL.map(|slot| plan.machine(slot, out)).into();
    Ok(Written { cluster: plan.cluster.id, out: out.clone(), machines })
}
