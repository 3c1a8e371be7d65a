//! The site with its real programs. Each test has its own directory and ports, so they run side by side.

mod model;
mod own;
mod presets;
mod project;
mod scale;
mod strangers;
mod with;

use plait_tests::cluster::{Process, Ran, binary, generous, run};
use plait_tests::ports::Ports;
use plait_tests::{need, wait};
use serde_json::Value;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(900);
const WAIT_MAX: Duration = Duration::from_secs(120);

/// A directory for a cluster with a site. Its name has the characters that configuration files give a meaning.
struct Site {
    home: PathBuf,
    base: u16,
    _ports: Ports,
}

struct Page {
    status: u16,
    head: String,
    body: String,
}

impl Page {
    fn header(&self, name: &str) -> &str {
        let value = |line| str::split_once(line, ": ").filter(|(it, _)| it.eq_ignore_ascii_case(name));
        self.head.lines().find_map(value).map_or("", |(_, value)| value)
    }
}

/// Asks for a whole address, with further options of curl.
fn fetch(address: &str, options: &[&str]) -> Page {
    let mut curl = Command::new("curl");
    let ran =
        run(curl.args(["-si", "--path-as-is", "--noproxy", "*"]).args(options).arg(address), WAIT_MAX).ok();
    let (head, body) = ran.out.split_once("\r\n\r\n").expect("an answer has a head");
    Page { status: head[9..12].parse().expect("a status"), head: head.to_owned(), body: body.to_owned() }
}

impl Site {
    fn new() -> Site {
        Site::at(Ports::take(2))
    }

    fn at(ports: Ports) -> Site {
        let base = ports.base;
        let home =
            std::env::temp_dir().join(format!("plait site {} it's $a \"b\" #{base};", std::process::id()));
        std::fs::create_dir_all(&home).expect("a temporary directory");
        Site { home, base, _ports: ports }
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = generous(binary("plait"));
        command.args(words).current_dir(&self.home).env("PLAIT_HOME", &self.home).env("NO_COLOR", "1");
        command.env("PLAIT_PORT_BASE", self.base.to_string()).env_remove("PLAIT_NAME");
        command
    }

    fn plait(&self, words: &[&str]) -> Ran {
        run(&mut self.command(words), LIMIT)
    }

    /// Starts the site. `None` if the machine lacks its programs or FUSE; `needs` names them in `PLAIT_REQUIRE`.
    fn up(&self, needs: &str, options: &[&str]) -> Option<Value> {
        let ran = self.plait(&[&["site", "up", "--json"], options].concat());
        let lacks = ["not installed", "not mounted"]
            .iter()
            .any(|words| ran.code == Some(5) && ran.out.contains(words));
        need::met(needs, !lacks, &format!("can't run here: {}", ran.out)).then(|| ran.ok().json())
    }

    fn status(&self) -> Value {
        self.plait(&["site", "status", "--json"]).ok().json()
    }

    fn unit(&self, name: &str) -> Value {
        let units = self.status()["units"].as_array().cloned().expect("a list");
        units.into_iter().find(|unit| unit["name"] == name).expect("the site has this unit")
    }

    fn get(&self, path: &str, options: &[&str]) -> Page {
        fetch(&format!("http://127.0.0.1:{}{path}", self.base + 80), options)
    }

    fn value(&self, query: &str) -> String {
        let value = &self.plait(&["sql", "-e", query, "--json"]).ok().json()["results"][0]["rows"][0][0];
        value.as_str().map_or_else(|| value.to_string(), str::to_owned)
    }

    fn whole(&self) {
        wait::until("the site is whole", WAIT_MAX, || {
            let status = self.status();
            if status["whole"] == true { Ok(()) } else { Err(status["sentence"].to_string()) }
        });
    }

    /// Runs a drill with orders, whose verdict must be valid.
    fn drill(&self, options: &[&str]) -> Value {
        let drill = self.plait(&[&["site", "drill", "--json"], options].concat()).ok().json();
        assert!(drill["verdict"] == "valid" && drill["confirmed_orders"].as_u64() > Some(0), "{drill}");
        drill
    }

    /// The processes that work in the site's directory.
    fn processes(&self) -> Vec<Process> {
        self.processes_of("default")
    }

    fn processes_of(&self, cluster: &str) -> Vec<Process> {
        let dir = self.home.canonicalize().expect("it exists").join(cluster).join("site");
        let pids = std::fs::read_dir("/proc")
            .expect("Linux")
            .flatten()
            .filter_map(|it| it.file_name().to_str()?.parse().ok());
        let is_inside =
            |pid: &u32| std::fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|cwd| cwd.starts_with(&dir));
        pids.filter(is_inside).filter_map(Process::of).collect()
    }

    /// Runs `plait down`, and checks that no process and no mount is left.
    fn down(&self) {
        let before = self.processes();
        self.plait(&["down"]).ok();
        assert!(!before.is_empty() && !before.iter().any(|process| process.alive()), "{before:?}");
        let mounts = std::fs::read_to_string("/proc/self/mounts").expect("Linux");
        assert!(
            !mounts.contains(&self.home.to_string_lossy().replace(' ', "\\040").replace('#', "\\043")),
            "{mounts}"
        );
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.plait(&["site", "logs", "-n", "8"]).out);
        }
        let _may_be_gone = self.plait(&["down", "--wipe"]);
        let _ = std::fs::remove_dir_all(&self.home);
    }
}
