//! A cluster of real processes for one test, with its own directory and block of ports. Its processes are ended by pid.
//!
//! Tests run side by side, so a cluster has generous timings. [`Cluster::alone`] makes one with the timing that users have.

use crate::ports::{self, Ports};
use crate::turn::{Company, Turn};
use crate::wait;
use serde_json::Value;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, Command, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// A command or script that runs for this long hangs. Its own deadlines are shorter, and give the better message.
const COMMAND_MAX: Duration = Duration::from_secs(660);

/// Factor for the ticks and leases of a cluster that shares the machine.
const GENEROUS_SCALE: &str = "4";

/// Result of a command that has ended.
#[derive(Debug)]
#[must_use = "the command may have failed: check it with `ok` or `refused`"]
pub struct Ran {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
    took: Duration,
}

impl Ran {
    /// The output as one JSON document.
    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.out).unwrap_or_else(|why| panic!("no JSON ({why}): {self}"))
    }

    #[track_caller]
    pub fn ok(self) -> Checked {
        assert_eq!(self.code, Some(0), "{self}");
        Checked { out: self.out, err: self.err }
    }

    /// Checks a failed command's exit code. Also checks that the error message says what happened, why, and what
    /// to do next.
    #[track_caller]
    pub fn refused(self, code: i32) -> Checked {
        assert_eq!(self.code, Some(code), "{self}");
        assert!(self.err.lines().count() >= 3, "an error has three parts: {self}");
        Checked { out: self.out, err: self.err }
    }
}

/// Output of a command whose exit code was as expected.
#[derive(Debug)]
pub struct Checked {
    pub out: String,
    pub err: String,
}

impl Checked {
    /// The output as one JSON document.
    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.out).unwrap_or_else(|why| panic!("no JSON ({why}): {self}"))
    }
}

impl std::fmt::Display for Checked {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}\n{}", self.out, self.err)
    }
}

impl std::fmt::Display for Ran {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "exit {:?} after {:?}\n{}\n{}", self.code, self.took, self.out, self.err)
    }
}

/// The directory of the programs under test. The tests are built below it.
pub fn programs() -> PathBuf {
    let test = std::env::current_exe().expect("a test is a file");
    let build = test.ancestors().find(|directory| directory.ends_with("build"));
    build.and_then(Path::parent).expect("tests are below target/<profile>/build").to_owned()
}

/// Path of a program under test.
pub fn binary(name: &str) -> PathBuf {
    let path = programs().join(name);
    assert!(path.exists(), "{} is not built; run: cargo test --workspace --no-run", path.display());
    path
}

/// The timing scale of a cluster that shares the machine: `PLAIT_TIMING_SCALE` if that is set.
pub fn generous_scale() -> String {
    std::env::var("PLAIT_TIMING_SCALE").unwrap_or_else(|_| GENEROUS_SCALE.to_owned())
}

/// A command for `program`. Any cluster that it starts has generous timings.
pub fn generous(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env("PLAIT_TIMING_SCALE", generous_scale());
    // The tests log in with the public password, and such a system would draw a random one.
    if !plait_system::sockets::can_tell_users() {
        command.env("PLAIT_PASSWORD", "plait");
    }
    command
}

/// Waits for a child process, and kills it at the deadline.
fn finish(mut child: Child, limit: Duration) -> Ran {
    let began = Instant::now();
    // Both pipes are read while the process runs, because a full pipe would block the process.
    let drain = |pipe: Option<Box<dyn Read + Send>>| {
        std::thread::spawn(move || {
            let mut text = String::new();
            pipe.map(|mut pipe| pipe.read_to_string(&mut text));
            text
        })
    };
    let out = drain(child.stdout.take().map(|pipe| Box::new(pipe) as Box<dyn Read + Send>));
    let err = drain(child.stderr.take().map(|pipe| Box::new(pipe) as Box<dyn Read + Send>));

    let process = Process::of(child.id());
    let (ended, awaited) = mpsc::channel::<()>();
    std::thread::spawn(move || {
        if awaited.recv_timeout(limit) == Err(RecvTimeoutError::Timeout)
            && let Some(process) = process
        {
            process.signal(libc::SIGKILL);
        }
    });
    let status = child.wait().expect("our own child");
    drop(ended);

    let (out, err) = (out.join().expect("drained"), err.join().expect("drained"));
    Ran { code: status.code(), out, err, took: began.elapsed() }
}

/// Runs a command to its end.
pub fn run(command: &mut Command, limit: Duration) -> Ran {
    run_on(Stdio::null(), command, limit)
}

/// Like [`run`], but with `input` as standard input.
pub fn run_on(input: Stdio, command: &mut Command, limit: Duration) -> Ran {
    let child = command.stdin(input).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    finish(child.expect("the command starts"), limit)
}

/// A process. Its start time distinguishes it from a later process with the same pid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Process {
    pub pid: u32,
    started: u64,
}

impl Process {
    pub fn of(pid: u32) -> Option<Process> {
        plait_system::process::stat(pid)
            .filter(|stat| stat.runs)
            .map(|stat| Process { pid, started: stat.started })
    }

    pub fn alive(self) -> bool {
        Process::of(self.pid) == Some(self)
    }

    pub fn signal(self, signal: libc::c_int) {
        if self.alive() {
            // SAFETY: kill(2) takes only two integers. This test started the process, and its pid has not been reused.
            #[allow(unsafe_code, reason = "a signal other than SIGKILL has no safe call in std")]
            unsafe {
                libc::kill(self.pid as libc::pid_t, signal);
            }
        }
    }
}

/// A test cluster. Dropping it ends its processes and removes its files.
pub struct Cluster {
    pub home: PathBuf,
    pub base: u16,
    /// Planted bug to enable in the nodes.
    bug: Option<&'static str>,
    /// Configuration settings for the nodes, passed as environment variables.
    keys: Vec<(String, String)>,
    seen: Mutex<Vec<Process>>,
    _ports: Ports,
}

impl Cluster {
    /// Makes a directory and chooses ports for a cluster. Nothing runs yet.
    pub fn new(test: &str) -> Cluster {
        let ports = Ports::take(1);
        // Tests of one process may have the same name, but never the same ports. Paths of sockets must stay short.
        let home =
            std::env::temp_dir().join(format!("plait-{}-{}-{test}", std::process::id(), ports.base / 100));
        let _ = std::fs::remove_dir_all(&home);
        std::fs::create_dir_all(&home).expect("a temporary directory");
        Cluster {
            home,
            base: ports.base,
            bug: None,
            keys: Vec::new(),
            seen: Mutex::new(Vec::new()),
            _ports: ports,
        }
    }

    /// Like [`Cluster::new`], but with the timing that users have. No other test runs servers while it exists.
    pub fn alone(test: &str) -> Cluster {
        let _turn = Turn::take(Company::Alone);
        let mut cluster = Cluster::new(test);
        if std::env::var_os("PLAIT_TIMING_SCALE").is_none() {
            cluster.set("timing_scale", "1");
        }
        cluster
    }

    /// Starts a cluster and waits until its three nodes serve.
    pub fn up(test: &str) -> Cluster {
        let cluster = Cluster::new(test);
        cluster.start();
        cluster
    }

    /// Sets a configuration key of the nodes, such as `limits.lease`. Takes effect at the next `up`.
    pub fn set(&mut self, key: &str, value: &str) {
        let name = format!("PLAIT_{}", key.replace('.', "_").to_uppercase());
        self.keys.push((name, value.to_owned()));
    }

    /// Enables a planted bug at the nodes' next start, if they were built with planted bugs.
    pub fn plant(&mut self, bug: &'static str) {
        self.bug = Some(bug);
    }

    /// Disables the planted bug at the nodes' next start. This simulates switching to a fixed build.
    pub fn heal_build(&mut self) {
        self.bug = None;
        for node in ["n1", "n2", "n3"] {
            let _ = std::fs::remove_file(self.dir().join(node).join("ended-by"));
        }
    }

    pub fn start(&self) -> Value {
        let base = self.base.to_string();
        let card = self.plait(&["up", "--json", "--port-base", &base]).ok().json();
        self.note();
        card
    }

    /// Makes a `plait` command for this cluster, but does not run it.
    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = generous(binary("plait"));
        command.args(words).args(["--name", "t"]).env("PLAIT_HOME", &self.home).env("NO_COLOR", "1");
        command.env_remove("PLAIT_PORT_BASE").env_remove("PLAIT_NAME").env_remove("PLAIT_ZOO");
        command.envs(self.bug.map(|bug| ("PLAIT_ZOO", bug)));
        command.envs(self.keys.iter().map(|(name, value)| (name, value)));
        command
    }

    pub fn plait(&self, words: &[&str]) -> Ran {
        run(&mut self.command(words), COMMAND_MAX)
    }

    /// Runs lines of bash in the cluster's home, in which `plait` means this cluster.
    pub fn shell(&self, script: &str) -> Ran {
        let paths = std::env::var_os("PATH").unwrap_or_default();
        let paths = std::env::join_paths([programs()].into_iter().chain(std::env::split_paths(&paths)))
            .expect("paths");

        let mut bash = generous("bash");
        bash.args(["-c", script]).current_dir(&self.home).env("PATH", paths).env("NO_COLOR", "1");
        bash.env("PLAIT_HOME", &self.home)
            .env("PLAIT_NAME", "t")
            .env("PLAIT_PORT_BASE", self.base.to_string());
        run(bash.envs(self.keys.iter().map(|(name, value)| (name, value))), COMMAND_MAX)
    }

    /// Runs a `plait` command in the background. [`Running::end`] waits for it.
    pub fn begin(&self, words: &[&str]) -> Running {
        Running::start(&mut self.command(words))
    }

    pub fn status(&self) -> Value {
        self.plait(&["status", "--json"]).ok().json()
    }

    /// Deletes the cluster's directory, except for the mounts, which can't be removed while the nodes run.
    pub fn delete_directory(&self) {
        for entry in std::fs::read_dir(self.dir()).expect("the cluster's directory").flatten() {
            let path = entry.path();
            let removed = match entry.file_name().to_str() {
                Some("files") => Ok(()),
                _ if path.is_dir() => std::fs::remove_dir_all(path),
                _ => std::fs::remove_file(path),
            };
            removed.expect("it is ours");
        }
    }

    /// The directory of the cluster's files.
    pub fn dir(&self) -> PathBuf {
        self.home.join("t")
    }

    pub fn sql_port(&self, node: u8) -> u16 {
        self.base + 10 + u16::from(node)
    }

    pub fn admin_port(&self, node: u8) -> u16 {
        self.base + 40 + u16::from(node)
    }

    pub fn grpc_port(&self, node: u8) -> u16 {
        self.base + 50 + u16::from(node)
    }

    pub fn process(&self, node: u8) -> Option<Process> {
        let pid = self.status()["nodes"][usize::from(node) - 1]["pid"].as_u64()?;
        Process::of(pid as u32)
    }

    pub fn supervisor(&self) -> Process {
        let pid = self.status()["supervisor_pid"].as_u64().expect("a cluster that is up has a supervisor");
        Process::of(pid as u32).expect("it runs")
    }

    pub fn leader(&self) -> u8 {
        wait::until("a node leads", Duration::from_secs(30), || {
            let status = self.status();
            let leader = status["leader"].as_str().and_then(|name| name.strip_prefix('n')?.parse().ok());
            leader.ok_or_else(|| status["sentence"].to_string())
        })
    }

    /// Records the cluster's running processes, so that the test can later check that they have exited.
    pub fn note(&self) -> Vec<Process> {
        let status = self.status();
        let nodes = status["nodes"].as_array().expect("three nodes").iter().map(|node| &node["pid"]);
        let pids = nodes.chain([&status["supervisor_pid"]]).filter_map(Value::as_u64);
        let now: Vec<Process> = pids.filter_map(|pid| Process::of(pid as u32)).collect();
        let mut seen = self.seen.lock().expect("nobody panics in here");
        seen.extend(&now);
        now
    }

    /// Waits until every node serves and all hash chains are equal.
    #[track_caller]
    pub fn whole(&self) {
        self.plait(&["wait", "--for", "ready", "--timeout", "60s"]).ok();
        wait::until("the nodes agree", Duration::from_secs(30), || {
            let status = self.status();
            let serving = status["nodes"].as_array().is_some_and(|n| n.iter().all(|n| n["serves"] == true));
            let equal = status["chains_agree"] == true;
            if serving && equal { Ok(()) } else { Err(status.to_string()) }
        });
    }

    /// Runs `plait down`, and checks that no process runs and no port is open afterwards.
    #[track_caller]
    pub fn down(&self) {
        self.plait(&["down"]).ok();
        self.nothing_runs();
    }

    /// Returns an error if any process recorded by `note` is still running. The error lists those processes.
    pub fn running(&self) -> Result<(), String> {
        let seen = self.seen.lock().expect("nobody panics in here");
        let alive: Vec<_> = seen.iter().filter(|process| process.alive()).collect();
        if alive.is_empty() { Ok(()) } else { Err(format!("still running: {alive:?}")) }
    }

    #[track_caller]
    pub fn nothing_runs(&self) {
        self.running().expect("all of them have ended");
        assert!(ports::are_free(self.base), "a port of the block at {} is still taken", self.base);
    }
}

impl Drop for Cluster {
    /// Stops all remaining processes of the cluster: first with `plait down`, then by pid.
    fn drop(&mut self) {
        let down: &[&str] = if std::thread::panicking() { &["down"] } else { &["down", "--wipe"] };
        if let Ok(child) = self.command(down).stdout(Stdio::null()).stderr(Stdio::null()).spawn() {
            let _tried = finish(child, COMMAND_MAX);
        }
        let seen = self.seen.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
        seen.iter().for_each(|process| process.signal(libc::SIGKILL));
        if std::thread::panicking() {
            eprintln!("the cluster's files are kept in {}", self.home.display());
        } else {
            let _ = std::fs::remove_dir_all(&self.home);
        }
    }
}

/// A command that runs at the same time as the test.
pub struct Running {
    child: Child,
}

impl Running {
    pub fn start(command: &mut Command) -> Running {
        let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        Running { child: child.expect("the command starts") }
    }

    /// Takes the command's standard error, to read it while the command runs.
    pub fn take_errors(&mut self) -> ChildStderr {
        self.child.stderr.take().expect("it is piped, and taken once")
    }

    pub fn process(&self) -> Option<Process> {
        Process::of(self.child.id())
    }

    pub fn end(self, limit: Duration) -> Ran {
        finish(self.child, limit)
    }
}
