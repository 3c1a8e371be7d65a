//! Backups with the real restic. Each test has its own directory and ports, so they run side by side.

mod busy;
mod contents;
mod definitions;
mod galera;
mod in_the_way;
mod locks;
mod long;
mod moves;
mod names;
mod over;
mod ports;
mod real;

use plait_tests::cluster::{Checked, Ran, binary, generous, run};
use plait_tests::need::on_path as has;
use plait_tests::ports::Ports;
use serde_json::Value;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);

/// A directory for clusters and their backups. It has 300 ports.
struct Home {
    dir: PathBuf,
    base: u16,
    _ports: Ports,
}

/// A server that a test has started.
struct Server(Child);

impl Server {
    fn start(command: &mut Command) -> Server {
        Server(
            command
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .expect("it starts"),
        )
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

impl Home {
    /// `None` if restic is missing.
    fn new() -> Option<Home> {
        let ports = Ports::take(3);
        let number = ports.base;
        let dir = std::env::temp_dir().join(format!("plait backup {} it's $a #{number}", std::process::id()));
        has("restic").then(|| {
            std::fs::create_dir_all(&dir).expect("a temporary directory");
            Home { dir, base: ports.base, _ports: ports }
        })
    }

    fn up() -> Option<Home> {
        Home::new().inspect(|home| drop(home.plait(&["up", "--port-base", &home.base.to_string()]).ok()))
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = generous(binary("plait"));
        command.args(words).current_dir(&self.dir).env("PLAIT_HOME", &self.dir).env("NO_COLOR", "1");
        command.env_remove("PLAIT_NAME").env_remove("PLAIT_PORT_BASE");
        command
    }

    fn plait(&self, words: &[&str]) -> Ran {
        run(&mut self.command(words), LIMIT)
    }

    #[track_caller]
    fn json(&self, words: &[&str]) -> Value {
        self.plait(&[&["--json"], words].concat()).ok().json()
    }

    /// The rows of the last statement.
    #[track_caller]
    fn rows(&self, name: &str, text: &str) -> Value {
        let results = self.json(&["--name", name, "sql", "n1", "-e", text])["results"].clone();
        results.as_array().and_then(|all| all.last()).map(|last| last["rows"].clone()).unwrap_or_default()
    }

    fn backups(&self) -> PathBuf {
        self.dir.join(".backups/default")
    }

    /// Runs restic on the local repository, as a person without Plait would.
    #[track_caller]
    fn restic(&self, dir: &std::path::Path, words: &[&str]) -> Checked {
        let mut restic = Command::new("restic");
        restic.env("RESTIC_REPOSITORY", self.backups().join("repository")).current_dir(dir);
        run(
            restic.env("RESTIC_PASSWORD_FILE", self.backups().join("key")).arg("--no-cache").args(words),
            LIMIT,
        )
        .ok()
    }

    /// The contents of a backup, in a new directory.
    fn contents(&self, id: &str) -> PathBuf {
        self.restic(&self.dir, &["restore", id, "--target", id]);
        self.dir.join(id)
    }

    #[track_caller]
    fn create(&self) -> String {
        self.json(&["backup", "create"])["id"].as_str().expect("an id").to_owned()
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        for name in ["default", "copy"] {
            let _may_be_gone = self.plait(&["down", "--wipe", "--name", name]);
        }
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}
