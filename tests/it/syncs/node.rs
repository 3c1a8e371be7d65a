//! A cluster of one real node, which runs under strace. Each of its acknowledgements depends on its own disk alone.

use super::WAIT_MAX;
use super::trace::{self, Call, Marker};
use plait_library::Admin;
use plait_library::resp::{Answer, Connection};
use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::raw::{Raw, Told};
use plait_tests::{http, wait};
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

pub const SEGMENT_BYTES: usize = 64 << 10;

pub struct Node {
    cluster: Cluster,
    strace: Option<Child>,
    writes: u32,
}

impl Node {
    /// Makes the cluster's configuration, and leaves the node stopped.
    pub fn new() -> Node {
        let mut cluster = Cluster::new("syncs");
        // strace shows paths without symbolic links.
        cluster.home = cluster.home.canonicalize().unwrap();
        cluster.set("files.mount", "false");
        cluster.set("limits.segment_bytes", &SEGMENT_BYTES.to_string());
        // Only the packs get the contents of files, and only the test causes checkpoints.
        cluster.set("limits.files_logged_bytes", "1");
        cluster.set("limits.checkpoint_log_bytes", "1GiB");

        cluster.plait(&["up", "--nodes", "1", "--port-base", &cluster.base.to_string()]).ok();
        cluster.down();
        Node { cluster, strace: None, writes: 0 }
    }

    pub fn data(&self) -> PathBuf {
        self.path("n1")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.cluster.dir().join(name)
    }

    fn traced(&self, options: &[&str]) -> Command {
        let mut command = Command::new("strace");
        command.args(trace::OPTIONS).args(options).arg("-o").arg(self.path("trace"));
        command.arg(binary("plait-node")).arg("--config").arg(self.path("run/n1.toml"));
        command
    }

    /// The calls of the latest process, which must have ended.
    pub fn calls(&self) -> Vec<Call> {
        trace::parse(&fs::read_to_string(self.path("trace")).unwrap(), &self.data())
    }

    /// Empties the data directory, and creates the node's identity. The options are for strace.
    pub fn init(&self, options: &[&str]) -> Result<(), String> {
        fs::remove_dir_all(self.data()).unwrap();
        fs::create_dir(self.data()).unwrap();
        self.run("init", options)
    }

    /// Runs a subcommand of `plait-node`. The options are for strace.
    pub fn run(&self, subcommand: &str, options: &[&str]) -> Result<(), String> {
        let ran = run(self.traced(options).arg(subcommand), WAIT_MAX);
        if ran.code == Some(0) { Ok(()) } else { Err(ran.err) }
    }

    /// Starts the node, and waits until it serves or has ended. The options are for strace.
    pub fn start(&mut self, options: &[&str]) -> Result<(), String> {
        let log = self.path("logs/n1.log");
        let errors = File::create(&log).unwrap();
        let spawned = self.traced(options).arg("--lifeline").stdin(Stdio::piped()).stderr(errors).spawn();
        let strace = self.strace.insert(spawned.unwrap());

        wait::until("the node serves or ends", WAIT_MAX, || {
            if strace.try_wait().unwrap().is_some() {
                return Ok(Err(fs::read_to_string(&log).unwrap()));
            }
            let answer = http::get(self.cluster.admin_port(1), "/readyz").map_err(|why| why.to_string())?;
            if answer.starts_with("HTTP/1.1 200") { Ok(Ok(())) } else { Err(answer) }
        })
    }

    pub fn stop(&mut self) {
        let Some(mut strace) = self.strace.take() else { return };
        drop(strace.stdin.take());
        wait::until("the node ends", WAIT_MAX, || strace.try_wait().unwrap().ok_or_else(String::new));
    }

    fn marker(&mut self, is_in_pack: bool) -> String {
        self.writes += 1;
        Marker { number: self.writes, is_in_pack }.to_string()
    }

    /// Inserts a row. The answer has the row's id, whose eight bytes spell the marker.
    pub fn insert_row(&mut self) -> Result<(), String> {
        let marker = self.marker(false);
        let id = u64::from_le_bytes(marker.as_bytes().try_into().unwrap());
        let mut session = Raw::try_open(self.cluster.sql_port(1)).ok_or("no login")?;

        let create = "CREATE TABLE IF NOT EXISTS t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v TEXT)";
        for statement in [create, &format!("INSERT INTO t VALUES ({id}, '{marker}')")] {
            match session.query(statement) {
                Told::Ok => {}
                other => return Err(format!("{other:?}")),
            }
        }
        Ok(())
    }

    /// Sets a key to a value of this size. The answer has the key, which is the marker.
    pub fn set_key(&mut self, bytes: usize) -> Result<(), String> {
        let marker = self.marker(false);
        let script = "redis.call('SET', KEYS[1], ARGV[1]) return KEYS[1]";
        let ask = || {
            let mut cache = Connection::open(([127, 0, 0, 1], self.cluster.base + 21).into(), WAIT_MAX)?;
            cache.ask(&["AUTH", "plait"])?;
            cache.ask(&["EVAL", script, "1", &marker, &"x".repeat(bytes)])
        };

        match ask() {
            Ok(Answer::Bytes(_)) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    }

    /// Writes a file whose name and content are the marker. The answer has the name.
    pub fn write_file(&mut self) -> Result<(), String> {
        let marker = self.marker(true);
        let local = self.path("upload");
        fs::write(&local, &marker).unwrap();

        let ran = self.cluster.plait(&["files", "put", local.to_str().unwrap(), &format!("var/{marker}")]);
        if ran.code == Some(0) { Ok(()) } else { Err(ran.err) }
    }

    /// Asks for a checkpoint, and waits for the event that reports its result.
    pub fn checkpoint(&self) -> Result<(), String> {
        let results = || -> Vec<String> {
            let events = fs::read_to_string(self.data().join("events.ndjson")).unwrap();
            let is_result =
                |line: &&str| line.contains("checkpoint_done") || line.contains("checkpoint_failed");
            events.lines().filter(is_result).map(str::to_owned).collect()
        };

        let before = results().len();
        let request =
            async { Admin::connect(&self.path("run/n1.admin"), WAIT_MAX).await?.checkpoint().await };
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(request)?;

        let result = wait::until("a checkpoint ends", WAIT_MAX, || {
            results().get(before).cloned().ok_or_else(String::new)
        });
        if result.contains("checkpoint_done") { Ok(()) } else { Err(result) }
    }
}

impl Drop for Node {
    /// After a panic, the node ends by itself when its standard input is closed.
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.stop();
        }
    }
}
