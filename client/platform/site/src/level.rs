//! Turns a site into the supervisor's plan. Each program has one module here, and its templates in `templates/`.
//!
//! Invariant: no text of the user's goes into a configuration file. The files name paths relative to their unit's
//! directory, and everything else reaches a program as an argument, a variable or a symbolic link. The
//! exceptions are a project's locations and routes, which are written as quoted strings, and its `php.ini`.

mod cdn;
mod dns;
mod haproxy;
mod locations;
mod monitoring;
pub(crate) mod private;
mod queue;
pub(crate) mod search;
mod web;

use crate::code;
use crate::description::{Mistake, Service};
use crate::layout::{DOMAIN, Host, Layout, PAIR, USER, port};
use crate::machine::{Machine, WebNode};
use crate::tools::Tools;
use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{Environment, UndefinedBehavior};
use plait_control::fail::{Fail, Res};
use plait_control::home;
use plait_control::service::Services;
use plait_control::slot::Slot;
use plait_control::supervise::Role;
use plait_control::supervise::plan::{self, Check, Program};
use plait_control::version::Version;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The file in a unit's directory that lists its generated files.
const GENERATED: &str = "generated.txt";
/// Longest time for a start. Three servers in Java or Erlang can need minutes on a small machine.
const START_MAX: Duration = Duration::from_secs(30);
const SLOW_START_MAX: Duration = Duration::from_secs(400);
const INHERITED: [&str; 3] = ["PATH", "TZ", "LD_LIBRARY_PATH"];

fn inherited(value: impl Fn(&str) -> Option<String>) -> impl Iterator<Item = (String, String)> {
    INHERITED.iter().filter_map(move |name| Some(((*name).to_owned(), value(name)?)))
}

/// The configuration files of a unit.
pub fn files_of(layout: &Layout, name: &str) -> Vec<PathBuf> {
    let dir = layout.unit_dir(name);
    std::fs::read_to_string(dir.join(GENERATED))
        .unwrap_or_default()
        .lines()
        .map(|file| dir.join(file))
        .collect()
}

/// A program with the files and links in its directory.
pub struct Unit {
    pub program: Program,
    files: Vec<(&'static str, String)>,
    /// Texts that are written in place of those in `files`. They are no part of the digest.
    live: Vec<(&'static str, String)>,
    links: Vec<(String, PathBuf)>,
    directories: Vec<&'static str>,
    /// The installed program, if the unit runs a copy of it.
    original: Option<PathBuf>,
}

impl Unit {
    fn file(mut self, name: &'static str, text: String) -> Unit {
        self.files.push((name, text));
        self
    }

    /// Gives a file another text, of which the running program learns without a new start.
    fn live_file(mut self, name: &'static str, text: String) -> Unit {
        self.live.push((name, text));
        self
    }

    fn link(mut self, name: impl Into<String>, target: impl Into<PathBuf>) -> Unit {
        self.links.push((name.into(), target.into()));
        self
    }

    fn variable(mut self, name: &str, value: impl ToString) -> Unit {
        self.program.environment.insert(name.to_owned(), value.to_string());
        self
    }

    /// Names the addresses on which the program listens. It is ready when the first one accepts a connection.
    fn listening(mut self, addresses: Vec<std::net::SocketAddr>) -> Unit {
        (self.program.check, self.program.listens) = (Check::Tcp(addresses[0]), addresses);
        self
    }

    /// Runs a copy in the unit's directory, if the program is the distribution's and that file system runs programs.
    /// Others may find their libraries by their own path.
    fn copied(mut self) -> Unit {
        let Program { program, directory, .. } = &mut self.program;
        let is_packaged = program.canonicalize().is_ok_and(|real| real.starts_with("/usr/bin"));
        let disk = directory.ancestors().find_map(|dir| rustix::fs::statvfs(dir).ok());
        if is_packaged && disk.is_some_and(|disk| !plait_system::file::forbids_programs(&disk)) {
            let copy = directory.join(program.file_name().unwrap_or_default());
            self.original = Some(std::mem::replace(program, copy));
        }
        self
    }

    fn slow(mut self) -> Unit {
        self.program.start_max = SLOW_START_MAX;
        self
    }

    fn digest(&self) -> String {
        let mut digest = Sha256::new_with_prefix(&self.program.digest);
        digest.update(format!("{:?} {:?}", self.files, self.links));
        code::hex(digest)
    }

    /// True if this program of the plan was made from the same files.
    pub fn is(&self, program: &Program) -> bool {
        program.name == self.program.name && program.digest == self.digest()
    }

    /// Writes the unit's directory, and returns its program. The files in `bin` are scripts.
    pub fn write(mut self) -> Res<Program> {
        self.program.digest = self.digest();
        let dir = &self.program.directory;
        self.directories.iter().chain([&""]).try_for_each(|below| home::make_dir(&dir.join(below)))?;
        let shown = self.files.iter().map(|(name, _)| *name).filter(|name| !name.starts_with('.'));
        let list = shown.filter(|name| !name.ends_with(".pem")).collect::<Vec<_>>().join("\n");
        for (name, text) in self.files.iter().chain([&(GENERATED, list)]) {
            let (path, live) = (dir.join(name), self.live.iter().find(|(file, _)| file == name));
            let text = live.map_or(text, |(_, text)| text);
            if !std::fs::read_to_string(&path).is_ok_and(|old| old == *text) {
                std::fs::write(&path, text).map_err(|e| Fail::file("write", &path, &e))?;
            }
            if name.starts_with("bin/") {
                std::fs::set_permissions(&path, Permissions::from_mode(0o700))
                    .map_err(|e| Fail::file("write", &path, &e))?;
            }
        }
        let copy = &self.program.program;
        if let Some(original) = &self.original
            && std::fs::read(original).ok() != std::fs::read(copy).ok()
        {
            // A program that runs can be replaced, but not written.
            let next = copy.with_extension("next");
            std::fs::copy(original, &next)
                .and_then(|_| std::fs::rename(&next, copy))
                .map_err(|e| Fail::file("write", copy, &e))?;
        }
        for (name, target) in &self.links {
            let link = dir.join(name);
            if !link.read_link().is_ok_and(|old| old == *target) {
                home::make_dir(link.parent().unwrap_or(dir))?;
                let _ = std::fs::remove_file(&link);
                std::os::unix::fs::symlink(target, &link).map_err(|e| Fail::file("make", &link, &e))?;
            }
        }
        Ok(self.program)
    }
}

/// The facts from which all units are made.
pub struct Planner<'a> {
    pub layout: &'a Layout,
    pub tools: &'a Tools,
    /// A digest of the application's code. The programs that keep some of it in memory start again when it changes.
    pub code: &'a str,
}

impl Planner<'_> {
    pub fn units(&self) -> Res<Vec<Unit>> {
        let has = |service| self.layout.site.has(service);
        // Varnish and the servers in Java and Erlang take longest, so they start first.
        let mut units = Vec::from_iter(self.layout.cdns().iter().map(|copy| cdn::varnish(self, *copy)));
        units.extend(has(Service::Queue).then(|| queue::epmd(self)).transpose()?);
        for slot in self.layout.slots.iter().copied() {
            units.extend(has(Service::Search).then(|| search::opensearch(self, slot)).transpose()?);
            units.extend(has(Service::Queue).then(|| queue::rabbitmq(self, slot)));
            let node = Machine::Node(slot);
            units.extend([web::php(self, node), web::nginx(self, node)?, web::tinyproxy(self, slot)]);
            units.push(haproxy::gateway(self, node)?);
            units.extend(web::cron(self, slot)?);
            units.extend(web::workers(self, slot));
        }
        units.extend(self.web_nodes(WebNode::first(self.layout.site.web))?);
        units.extend(self.layout.balancers().iter().map(|copy| haproxy::balancer(self, *copy)));
        units.push(haproxy::network(self)?);
        units.extend(PAIR.iter().filter(|_| has(Service::Dns)).map(|copy| dns::gdnsd(self, *copy)));
        if has(Service::Monitoring) {
            units.extend(monitoring::units(self)?);
        }
        Ok(units)
    }

    /// The units of these web nodes.
    pub fn web_nodes(&self, webs: impl Iterator<Item = WebNode>) -> Res<Vec<Unit>> {
        let mut units = Vec::new();
        for machine in webs.map(Machine::Web) {
            units.extend([
                web::php(self, machine),
                web::nginx(self, machine)?,
                haproxy::gateway(self, machine)?,
            ]);
        }
        Ok(units)
    }

    /// The web server of the first node, in a directory in which none runs.
    pub fn trial_of_nginx(&self) -> Res<Unit> {
        let mut unit = web::nginx(self, Machine::Node(Slot::ALL[0]))?;
        unit.program.directory = self.layout.unit_dir("trial");
        home::remove_tree(&unit.program.directory).map(|()| unit)
    }

    /// The units with a live file that names the web nodes.
    pub fn told_of_web_nodes(&self) -> Vec<Unit> {
        let prometheus = self.layout.site.has(Service::Monitoring).then(|| monitoring::prometheus(self));
        self.layout.balancers().iter().map(|copy| haproxy::balancer(self, *copy)).chain(prometheus).collect()
    }

    fn unit(&self, role: Role, name: &str, owner: Option<Slot>, program: &Path, arguments: &[&str]) -> Unit {
        let directory = self.layout.unit_dir(name);
        // A running site keeps the values with which it began. Otherwise a command from another shell would restart all of it.
        let running =
            plan::read(&self.layout.place).into_iter().find(|program| program.role == Role::Network);
        let inherited = inherited(|name| match &running {
            Some(program) => program.environment.get(name).cloned(),
            None => std::env::var(name).ok(),
        });
        let own =
            [("HOME".to_owned(), directory.display().to_string()), ("LANG".to_owned(), "C.UTF-8".to_owned())];
        let program = Program {
            name: name.to_owned(),
            role,
            owner,
            program: program.to_owned(),
            arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
            environment: inherited.chain(own).collect(),
            directory,
            listens: Vec::new(),
            check: Check::Runs,
            start_max: self.layout.scaled(START_MAX),
            drain: None,
            spared: None,
            digest: String::new(),
        };
        Unit {
            program,
            files: Vec::new(),
            live: Vec::new(),
            links: Vec::new(),
            directories: Vec::new(),
            original: None,
        }
    }

    /// A unit that runs a command of `plait site` on this cluster.
    fn own_unit(&self, role: Role, name: &str, owner: Option<Slot>, words: &[&str]) -> Res<Unit> {
        let place = &self.layout.place;
        let home = place.home.display().to_string();
        let words = [&["site"], words, &["--name", &place.name, "--data-dir", &home]].concat();
        Ok(self.unit(role, name, owner, &plait_control::programs::sibling("plait")?, &words))
    }

    /// The facts of a node or a web node, for a template.
    fn facts_of(&self, machine: Machine) -> Value {
        json!({
            "name": machine.to_string(), "node": machine.node(), "ip": machine.host().ip(),
            "gateway": machine.gateway().ip(), "status": self.layout.block.http(machine.node()),
            "galera": Services::at(&self.layout.place).ok().and_then(|it| it.sql.health_port(self.layout.block, machine.node())),
            "sql": self.layout.block.sql(machine.node()),
        })
    }

    /// Fills a template with the facts of the site, and with `own`.
    fn fill(&self, template: &'static str, own: Value) -> String {
        let (layout, site) = (self.layout, &self.layout.site);
        let number = |offset: u16| layout.block.base() + offset;
        let node = |slot: Slot| self.facts_of(Machine::Node(slot));
        let pair = |level: &str, copies: &[u8], host: fn(u8) -> Host| -> Value {
            copies
                .iter()
                .map(|copy| json!({ "name": format!("{level}{copy}"), "ip": host(*copy).ip() }))
                .collect()
        };
        let mut facts = json!({
            "kind": site.application.kind(), "with": site.with, "user": USER, "password": site.password,
            "retry_posts": site.mistakes.contains(&Mistake::RetryPosts), "is_root": rustix::process::geteuid().is_root(),
            "has_global_grace": !self.tools.is_before("haproxy", Version(2, 5, 0)),
            "scale": layout.scale, "domain": DOMAIN,
            "nodes": layout.slots.iter().copied().map(node).collect::<Value>(), "is_deployed": site.cloud().is_some(),
            "balancers": pair("lb", layout.balancers(), Host::Balancer), "cdns": pair("cdn", layout.cdns(), Host::Cdn),
            "name_servers": pair("dns", &PAIR, Host::Dns),
            "front": Host::Front.ip(), "any_balancer": Host::AnyBalancer.ip(), "partner": Host::Partner.ip(),
            "monitoring": Host::Monitoring.ip(),
            "port": {
                "http": number(port::HTTP), "proxy": number(port::PROXY), "dns": number(port::DNS),
                "search": number(port::SEARCH), "search_peers": number(port::SEARCH_PEERS), "queue": number(port::QUEUE),
                "prometheus": number(port::PROMETHEUS), "jaeger": number(port::JAEGER), "readers": number(port::READERS),
            },
        });
        for (name, value) in own.as_object().into_iter().flatten() {
            facts[name] = value.clone();
        }
        if let Some(slot) = own["slot"].as_str().and_then(|name| name.parse().ok()) {
            facts["me"] = node(slot);
        }
        let mut templates = Environment::new();
        templates.set_undefined_behavior(UndefinedBehavior::Strict);
        let syntax = SyntaxConfig::builder().trim_blocks(true).keep_trailing_newline(true).build();
        templates.set_syntax(syntax.expect("it has the default delimiters"));
        let common = templates.add_template("haproxy", include_str!("../templates/haproxy.cfg"));
        common
            .and_then(|()| templates.add_template("fastcgi", include_str!("../templates/fastcgi.conf")))
            .and_then(|()| templates.add_template("types", include_str!("../templates/types.conf")))
            .and_then(|()| templates.add_template("locations", include_str!("../templates/locations.conf")))
            .and_then(|()| templates.render_str(template, Serde(facts)))
            .expect("the templates are part of the program")
    }
}
