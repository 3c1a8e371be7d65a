//! A private cluster for one test.

use crate::Fault;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{self, BufRead, BufReader};
use std::os::unix::ffi::OsStrExt;
use std::process::{Child, Command, Stdio};

/// Prints the variables, then an empty one, and waits for the end of its input.
const HOLD: &str = r"env -0 && printf '\0' && exec cat";

/// A cluster of `plait run`. It ends and is removed when this value is dropped, or when the process ends in any way.
///
/// ```no_run
/// use plait_library::{Fault, Node, TestCluster};
///
/// let cluster = TestCluster::start()?;
/// let url = cluster.variable("DATABASE_URL");
/// cluster.inject(Fault::Kill(Node::Leader))?;
/// cluster.heal()?;
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Debug)]
pub struct TestCluster {
    program: OsString,
    run: Child,
    variables: BTreeMap<OsString, OsString>,
}

impl TestCluster {
    /// Starts it with the program that `$PLAIT` names, or else with `plait` on the `PATH`.
    pub fn start() -> io::Result<TestCluster> {
        TestCluster::start_with(std::env::var_os("PLAIT").unwrap_or_else(|| "plait".into()), &[])
    }

    /// `options` are those of `plait run`, as in `["--real", "sql"]`. The reason for a failure goes to standard error.
    pub fn start_with(program: impl Into<OsString>, options: &[&str]) -> io::Result<TestCluster> {
        let program = program.into();
        let mut command = Command::new(&program);
        command
            .arg("run")
            .args(options)
            .args(["--", "/bin/sh", "-c", HOLD])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let run = command
            .spawn()
            .map_err(|e| io::Error::new(e.kind(), format!("can't start {}: {e}", program.display())))?;
        let mut cluster = TestCluster { program, run, variables: BTreeMap::new() };

        for variable in BufReader::new(cluster.run.stdout.take().expect("it is piped")).split(0) {
            let variable = variable?;
            let Some(equals) = variable.iter().position(|byte| *byte == b'=') else { return Ok(cluster) };
            let [name, value] =
                [&variable[..equals], &variable[equals + 1..]].map(|part| OsStr::from_bytes(part).into());
            cluster.variables.insert(name, value);
        }
        Err(io::Error::other(format!("`plait run` has started no cluster: {}", cluster.run.wait()?)))
    }

    /// A variable of `plait env`, such as `DATABASE_URL` or `REDIS_URL`.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(OsStr::new(name))?.to_str()
    }

    /// A command that has the cluster's variables. It is ended together with the cluster.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.envs(&self.variables);
        command
    }

    /// The program `plait`, for this cluster.
    pub fn plait(&self) -> Command {
        self.command(&self.program)
    }

    /// Like `DATABASE_URL`, but for n1, n2 and n3 in place of the proxy.
    pub fn node_urls(&self) -> Vec<String> {
        let variable = |name: &str| self.variable(name).unwrap_or_default();
        let proxy = format!("@{}/", variable("PLAIT_SQL"));
        let url = |node: &str| variable("DATABASE_URL").replace(&proxy, &format!("@{node}/"));
        variable("PLAIT_SQL_NODES").split(',').map(url).collect()
    }

    /// Makes a fault. It does not wait until the cluster has reacted.
    pub fn inject(&self, fault: Fault<'_>) -> io::Result<()> {
        self.run(&fault.arguments())
    }

    /// Fails unless the newest aimed fault has hit a request.
    pub fn check_fired(&self) -> io::Result<()> {
        self.run(&["aim", "fired"])
    }

    /// Waits until the newest aimed fault has hit a request, for up to a minute.
    pub fn wait_fired(&self) -> io::Result<()> {
        self.run(&["aim", "wait"])
    }

    /// Lets the requests go on that [`Failure::Hold`](crate::Failure::Hold) holds.
    pub fn release(&self) -> io::Result<()> {
        self.run(&["aim", "release"])
    }

    /// Runs `operation`, and returns a line of `plait aim list` for each request that has passed a proxy meanwhile.
    /// The proxies' connections are closed before and after it.
    pub fn requests(&self, operation: impl FnOnce()) -> io::Result<Vec<String>> {
        let mut command = self.plait();
        command
            .args(["--quiet", "aim", "list"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut list = command.spawn()?;

        // Its first line says that it listens, or why it does not.
        let mut messages = BufReader::new(list.stderr.take().expect("it is piped"));
        messages.fill_buf()?;
        operation();

        let output = list.wait_with_output()?;
        if !output.status.success() {
            return Err(io::Error::other(io::read_to_string(messages)?.trim()));
        }
        let lines = String::from_utf8_lossy(&output.stdout);
        Ok(lines.lines().filter(|line| line.starts_with("--nth")).map(str::to_owned).collect())
    }

    /// Waits until each service acknowledges writes, as it does again after a failover.
    pub fn wait_available(&self) -> io::Result<()> {
        self.run(&["wait", "--for", "available"])
    }

    /// Undoes all faults, and waits until all nodes serve.
    pub fn heal(&self) -> io::Result<()> {
        self.run(&["heal", "--all"])
    }

    /// Runs `plait`. If that fails, the error has its message.
    fn run(&self, arguments: &[impl AsRef<OsStr>]) -> io::Result<()> {
        let output = self.plait().arg("--quiet").args(arguments).output()?;
        if output.status.success() {
            return Ok(());
        }
        Err(io::Error::other(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).trim()))
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        // The wait closes the command's input first.
        let _ = self.run.wait();
    }
}
