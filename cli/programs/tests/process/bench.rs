//! Three nodes that a test creates, starts, queries and stops.

use plait_proto::admin::v1::admin_client::AdminClient;
use plait_proto::admin::v1::{Death, PowerOffRequest, StatusRequest};
use plait_proto::client::v1 as client;
use plait_proto::client::v1::client_client::ClientClient;
use plait_proto::{local, login};
use plait_tests::ports::Ports;
use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::rc::Rc;
use std::time::Duration;
use tokio::runtime::Runtime;
use tonic::transport::{Channel, Endpoint};

pub const NODE: &str = env!("CARGO_BIN_EXE_plait-node");
const CLUSTER: &str = "6f1c0a34-7d52-4f0b-9b56-0c1b7e1f2a90";
/// Time-out when waiting for a condition. It is long enough even for the slowest machine.
pub const WAIT_MAX: Duration = Duration::from_secs(60);

pub struct Bench {
    pub dir: PathBuf,
    pub runtime: Rc<Runtime>,
    /// gRPC, HTTP and SQL port of each node. Peers and administration have sockets in `dir`.
    pub ports: [[u16; 3]; 3],
    children: [Option<Child>; 3],
    sets: Vec<String>,
    _block: Ports,
}

/// Waits for a condition. On a time-out, the test fails with `what` in its message.
pub fn until<T>(what: &str, mut holds: impl FnMut() -> Option<T>) -> T {
    plait_tests::wait::until(what, WAIT_MAX, || holds().ok_or_else(|| "not yet".to_owned()))
}

impl Bench {
    /// Creates directories and configurations for three nodes. No node runs yet.
    pub fn new(name: &str) -> Bench {
        let dir = std::env::temp_dir().join(format!("plait-process-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&dir);
        fs::DirBuilder::new().mode(0o700).create(&dir).unwrap();
        // The kernel would give a port of its own choice to another program while a node is down.
        let block = Ports::take(1);
        let ports = [0, 1, 2].map(|node| [0, 1, 2].map(|kind| block.base + node * 3 + kind));
        let runtime = Rc::new(tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap());
        let bench =
            Bench { dir, runtime, ports, children: [None, None, None], sets: Vec::new(), _block: block };
        for n in 1..=3 {
            let [grpc, http, sql] = bench.ports[n - 1];
            let peers: String = (1..=3)
                .map(|peer| format!("n{peer} = \"unix:{}\"\n", bench.socket(peer, "peers").display()))
                .collect();
            let text = format!(
                "cluster = \"{CLUSTER}\"\nslot = {n}\ndata_dir = \"{}\"\npower = true\ntiming_scale = 4\n[listen]\n\
                 peers = \"unix:{}\"\nadmin = \"unix:{}\"\ngrpc = \"127.0.0.1:{grpc}\"\nhttp = \"127.0.0.1:{http}\"\nsql = \"127.0.0.1:{sql}\"\n[peers]\n{peers}",
                bench.data(n).display(),
                bench.socket(n, "peers").display(),
                bench.socket(n, "admin").display(),
            );
            fs::write(bench.config(n), text).unwrap();
        }
        bench
    }

    /// Creates and starts a cluster, and waits until its three nodes serve.
    pub fn up(name: &str) -> Bench {
        let mut bench = Bench::new(name);
        bench.found();
        (1..=3).for_each(|n| bench.start(n));
        (1..=3).for_each(|n| bench.ready(n));
        bench
    }

    pub fn found(&self) {
        for n in 1..=3 {
            let output = self.command(n).arg("init").output().unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }
    }

    /// Sets a configuration key for all nodes started after this call.
    pub fn set(&mut self, set: &str) {
        self.sets.push(format!("--set={set}"));
    }

    pub fn data(&self, n: usize) -> PathBuf {
        self.dir.join(format!("n{n}"))
    }

    pub fn config(&self, n: usize) -> PathBuf {
        self.dir.join(format!("n{n}.toml"))
    }

    pub fn command(&self, n: usize) -> Command {
        let mut command = Command::new(NODE);
        command.arg("--config").arg(self.config(n)).args(&self.sets).stdin(Stdio::null());
        command
    }

    pub fn start(&mut self, n: usize) {
        self.start_with(n, |command| command);
    }

    pub fn start_with(&mut self, n: usize, with: impl FnOnce(&mut Command) -> &mut Command) {
        let log = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.dir.join(format!("n{n}.log")))
            .unwrap();
        let mut command = self.command(n);
        command.stdout(log.try_clone().unwrap()).stderr(log);
        self.children[n - 1] = Some(with(&mut command).spawn().unwrap());
    }

    pub fn child(&mut self, n: usize) -> &mut Child {
        self.children[n - 1].as_mut().expect("the node was started")
    }

    pub fn log(&self, n: usize) -> String {
        fs::read_to_string(self.dir.join(format!("n{n}.log"))).unwrap_or_default()
    }

    /// Waits until the process has ended.
    pub fn ended(&mut self, n: usize) -> ExitStatus {
        let mut child = self.children[n - 1].take().expect("the node was started");
        until("the process ends", || child.try_wait().unwrap())
    }

    pub fn signal(&mut self, n: usize, name: &str) {
        // Each shell has this command. The program of that name may be missing.
        let kill = format!("kill -{name} {}", self.child(n).id());
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }

    pub fn kill(&mut self, n: usize) {
        self.child(n).kill().unwrap();
        self.ended(n);
    }

    /// Sends one HTTP request to the node's monitoring door. Returns status and body.
    pub fn http(&self, n: usize, path: &str) -> Option<(u16, String)> {
        let text = plait_tests::http::get(self.ports[n - 1][1], path).ok()?;
        let status = text.get(9..12)?.parse().ok()?;
        let body = text.split_once("\r\n\r\n").map(|(_, body)| body.to_owned())?;
        Some((status, body))
    }

    pub fn ready(&self, n: usize) {
        until(&format!("n{n} is ready"), || self.http(n, "/readyz").filter(|(status, _)| *status == 200));
    }

    /// Path of one of node `n`'s Unix sockets. `door` is `peers` or `admin`.
    pub fn socket(&self, n: usize, door: &str) -> PathBuf {
        self.dir.join(format!("n{n}.{door}"))
    }

    /// Connects to one of node `n`'s Unix sockets. `door` is `peers` or `admin`.
    pub fn channel(&self, n: usize, door: &str) -> Channel {
        let endpoint = Endpoint::from_static("http://node").timeout(Duration::from_secs(20));
        self.runtime.block_on(local::channel(endpoint, &self.socket(n, door))).unwrap()
    }

    /// Connects to a node's gRPC client port, without logging in.
    pub fn program(&self, n: usize) -> Channel {
        let _guard = self.runtime.enter();
        let endpoint = Endpoint::from_shared(format!("http://127.0.0.1:{}", self.ports[n - 1][0])).unwrap();
        endpoint.timeout(Duration::from_secs(20)).connect_lazy()
    }

    pub fn status(&self, n: usize) -> serde_json::Value {
        let mut admin = AdminClient::new(self.channel(n, "admin"));
        let reply = self.runtime.block_on(admin.status(StatusRequest {})).unwrap();
        serde_json::from_str(&reply.into_inner().json).unwrap()
    }

    pub fn report_death(&self, to: usize, slot: u32, boot_epoch: u64) {
        let mut admin = AdminClient::new(self.channel(to, "admin"));
        self.runtime.block_on(admin.report_death(Death { slot, boot_epoch })).unwrap();
    }

    pub fn power_off(&mut self, n: usize) -> ExitStatus {
        let mut admin = AdminClient::new(self.channel(n, "admin"));
        let answer = self.runtime.block_on(admin.power_off(PowerOffRequest {}));
        assert!(answer.is_err(), "nobody answers from a node without power");
        self.ended(n)
    }

    /// Runs one whole transaction. `Err`: the call itself has failed.
    pub fn transact(&self, n: usize, steps: Vec<client::step::Kind>) -> Result<client::Reply, tonic::Status> {
        let steps = steps.into_iter().map(|kind| client::Step { kind: Some(kind) }).collect();
        let mut client = ClientClient::new(self.program(n));
        let script = client::Script { isolation: client::Isolation::Serializable.into(), steps };
        self.runtime.block_on(client.transact(logged_in(script))).map(tonic::Response::into_inner)
    }

    /// Retries a transaction until it is confirmed. An error that allows no retry fails the test.
    pub fn yes(&self, n: usize, steps: Vec<client::step::Kind>) -> client::Reply {
        until("a transaction is answered with yes", || {
            let reply = self.transact(n, steps.clone()).ok()?;
            match client::Outcome::try_from(reply.outcome).unwrap() {
                client::Outcome::Yes => Some(reply),
                _ => {
                    let error = reply.error.expect("what is not a yes has a reason");
                    assert!(error.retry, "{}", error.message);
                    None
                }
            }
        })
    }
}

impl Drop for Bench {
    fn drop(&mut self) {
        for child in self.children.iter_mut().flatten() {
            let _ = child.kill();
            let _ = child.wait();
        }
        if std::thread::panicking() {
            for n in 1..=3 {
                eprintln!("== the end of n{n}'s log");
                let log = self.log(n);
                log.lines()
                    .rev()
                    .take(30)
                    .collect::<Vec<_>>()
                    .into_iter()
                    .rev()
                    .for_each(|line| eprintln!("{line}"));
            }
        }
        let _ = fs::remove_dir_all(&self.dir);
    }
}

/// Builds a request that carries the default user's credentials.
pub fn logged_in<T>(message: T) -> tonic::Request<T> {
    let mut call = tonic::Request::new(message);
    call.metadata_mut().insert(login::KEY, login::basic("plait", "plait"));
    call
}

pub fn int(n: i64) -> client::Value {
    client::Value { kind: Some(client::value::Kind::Int(n)) }
}

pub fn put(key: i64, value: i64) -> client::step::Kind {
    let row = Some(client::Row { values: vec![int(key), int(value)] });
    client::step::Kind::Put(client::Put { table: "t".into(), row })
}

pub fn get(key: i64) -> client::step::Kind {
    client::step::Kind::Get(client::Get { table: "t".into(), key: vec![int(key)], lock: false })
}

/// Returns the second column of a reply that has a single result with a single row.
pub fn found(reply: &client::Reply) -> Option<i64> {
    match reply.results[0].rows.first()?.values[1].kind {
        Some(client::value::Kind::Int(n)) => Some(n),
        ref other => panic!("an integer was put there, and {other:?} is"),
    }
}
