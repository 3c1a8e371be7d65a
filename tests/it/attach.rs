//! `plait attach` and the tunnel, with three nodes that run from the files of `plait hosts` on three loopback addresses.

use plait_control::home::Place;
use plait_control::supervise::talk::{self, Ask};
use plait_proto::tunnel::Dialer;
use plait_tests::cluster::{Cluster, Process, binary, run};
use plait_tests::ports::Ports;
use plait_tests::{need, wait};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(90);
const NODES: [u16; 3] = [1, 2, 3];
/// Offsets of the nodes' ports.
const CACHE: u16 = 20;
const HTTP: u16 = 40;
const TUNNEL: u16 = 90;

struct Node(Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

struct Machines {
    nodes: [Option<Node>; 3],
    ports: Ports,
    /// The fourth machine.
    desk: Cluster,
    dir: PathBuf,
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

fn edit(path: &Path, change: impl FnOnce(String) -> String) {
    fs::write(path, change(fs::read_to_string(path).expect("a file"))).expect("it is ours");
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async { tokio::time::timeout(WAIT_MAX, work).await.expect("an answer in time") })
}

impl Machines {
    fn without_files(test: &str) -> Machines {
        let desk = Cluster::new(test);
        Machines { nodes: [None, None, None], ports: Ports::take(1), dir: desk.home.join("hosts"), desk }
    }

    fn new(test: &str) -> Machines {
        let it = Machines::without_files(test);
        it.write(&it.dir);
        it
    }

    /// Takes the directory that a release has written, with this test's ports in place of those from 23000 on.
    fn of_release(commit: &str) -> Machines {
        let it = Machines::without_files("old-hosts");
        let fixture =
            plait_tests::tree::root().join(format!("tests/fixtures/releases/{commit}-hosts.tar.gz"));
        run(Command::new("tar").arg("-xzf").arg(fixture).arg("-C").arg(&it.desk.home), WAIT_MAX).ok();
        for name in ["client.env", "n1/node.toml", "n2/node.toml", "n3/node.toml"] {
            edit(&it.dir.join(name), |old| old.replace(":230", &format!(":{}", it.ports.base / 100)));
        }
        it
    }

    fn write(&self, out: &Path) {
        let (base, scale) = (self.ports.base, plait_tests::cluster::generous_scale());
        let line = format!(
            "hosts 127.0.0.1 127.0.0.2 127.0.0.3 --dir /machine --port-base {base} --set timing_scale={scale} \
             --set files.mount=false --set cache.password=secret --set sql.users.ann@shop=007 --out"
        );
        self.desk.plait(&line.split(' ').chain([text(out)]).collect::<Vec<_>>()).ok();
    }

    fn root(&self, n: u16) -> PathBuf {
        self.desk.home.join(format!("machine-{n}"))
    }

    fn address(&self, n: u16, offset: u16) -> String {
        format!("127.0.0.{n}:{}", self.ports.base + offset + n)
    }

    /// Copies the files that `install.sh` lists, and returns the node's command.
    fn install(&self, n: u16) -> Command {
        let (root, from) = (self.root(n), self.dir.join(format!("n{n}")));
        for dir in ["etc", "node"] {
            fs::DirBuilder::new().recursive(true).mode(0o700).create(root.join(dir)).expect("a directory");
        }
        let script = fs::read_to_string(from.join("install.sh")).expect("a script");
        let names = script.split_once("-m 600 ").expect("a list").1.split(' ');
        for name in names.take_while(|name| !name.starts_with('"')) {
            fs::copy(from.join(name), root.join("etc").join(name)).expect(name);
        }
        let config = root.join("etc/node.toml");
        edit(&config, |old| old.replace("/machine", text(&root)).replace("0.0.0.0", &format!("127.0.0.{n}")));
        let mut node = Command::new(binary("plait-node"));
        node.arg("--config").arg(config);
        node
    }

    fn start(&mut self, n: u16) {
        let log = fs::File::create(self.desk.home.join(format!("n{n}.log"))).expect("a log");
        let child = self.install(n).arg("--lifeline").stdin(Stdio::piped()).stderr(log).spawn();
        self.nodes[usize::from(n) - 1] = Some(Node(child.expect("it starts")));
    }

    fn end(&mut self, n: u16, signal: libc::c_int) {
        let mut node = self.nodes[usize::from(n) - 1].take().expect("it runs");
        Process::of(node.0.id()).expect("it runs").signal(signal);
        wait::until("the node ends", WAIT_MAX, || {
            node.0.try_wait().expect("a child").ok_or_else(String::new)
        });
    }

    fn found(&mut self) {
        for n in NODES {
            run(self.install(n).arg("init"), WAIT_MAX).ok();
            self.start(n);
        }
        self.all_serve();
    }

    /// Sends bytes without TLS, and returns all that comes back.
    fn send(&self, n: u16, offset: u16, request: &str) -> String {
        let mut answer = Vec::new();
        if let Ok(mut stream) = TcpStream::connect(self.address(n, offset)) {
            stream.set_read_timeout(Some(WAIT_MAX)).expect("a socket");
            let _ = stream.write_all(request.as_bytes()).and_then(|()| stream.read_to_end(&mut answer));
        }
        String::from_utf8_lossy(&answer).into_owned()
    }

    /// Waits until each node is ready, and takes a value of many TLS records to the cache's primary and back.
    fn all_serve(&self) {
        let value = "v".repeat(300_000);
        let set =
            format!("AUTH secret\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$300000\r\n{value}\r\nGET k\r\nQUIT\r\n");
        for (port, request, wanted) in
            [(HTTP, "GET /readyz HTTP/1.0\r\n\r\n", " 200 "), (CACHE, &set, &value)]
        {
            for n in NODES {
                wait::until(&format!("{} serves", self.address(n, port)), WAIT_MAX, || {
                    let answer = self.send(n, port, request);
                    if answer.contains(wanted) { Ok(()) } else { Err(answer) }
                });
            }
        }
    }

    fn attach(&self) -> Value {
        let base = self.desk.base.to_string();
        let document =
            self.desk.plait(&["attach", text(&self.dir), "--port-base", &base, "--json"]).ok().json();
        self.desk.note();
        document
    }

    /// Repeats a command until it succeeds and prints this text.
    fn until(&self, words: &[&str], wanted: &str) {
        wait::until(&format!("{words:?} prints '{wanted}'"), WAIT_MAX, || {
            let ran = self.desk.plait(words);
            if ran.code == Some(0) && ran.out.contains(wanted) { Ok(()) } else { Err(ran.to_string()) }
        });
    }

    fn store_a_row(&self) {
        let sql = "CREATE TABLE IF NOT EXISTS t (id INT PRIMARY KEY); REPLACE INTO t VALUES (4711)";
        self.until(&["sql", "-e", sql], "");
        self.until(&["sql", "n1", "-e", "SELECT id FROM t"], "4711");
    }
}

#[test]
fn the_directory_of_33cc512_makes_a_cluster_that_can_be_attached() {
    can_be_attached("33cc512");
}

#[test]
fn the_directory_of_9c9d5b9_makes_a_cluster_that_can_be_attached() {
    can_be_attached("9c9d5b9");
}

#[test]
fn the_directory_of_c83cee4_makes_a_cluster_that_can_be_attached() {
    can_be_attached("c83cee4");
}

#[test]
fn the_directory_of_cf5ece9_makes_a_cluster_that_can_be_attached() {
    can_be_attached("cf5ece9");
}

#[test]
fn the_directory_of_572db7e_makes_a_cluster_that_can_be_attached() {
    can_be_attached("572db7e");
}

#[test]
fn the_directory_of_6db6351_makes_a_cluster_that_can_be_attached() {
    can_be_attached("6db6351");
}

fn can_be_attached(commit: &str) {
    let mut it = Machines::of_release(commit);
    it.found();
    crate::surface::check_document("attach", &it.attach());
    it.store_a_row();
}

#[test]
fn a_fourth_machine_watches_loads_and_backs_up() {
    let mut it = Machines::new("attach");
    it.found();
    it.attach();
    it.desk.whole();
    it.store_a_row();
    let mut seconds = 1;
    wait::until("a load is large enough for a verdict", WAIT_MAX, || {
        seconds *= 2;
        let ran = it.desk.plait(&["load", "bank", "--for", &format!("{seconds}s"), "--json"]);
        if ran.code == Some(3) {
            return Err(ran.to_string());
        }
        assert_eq!(ran.ok().json()["verdict"], "valid");
        Ok(())
    });

    it.end(2, libc::SIGKILL);
    it.until(&["status"], "n2 is unreachable");
    it.until(&["explain"], "n2 fell silent");
    let address = it.desk.plait(&["console"]).ok().out;
    assert!(address.contains(&format!(":{}/?token=", it.desk.base)), "{address}");
    let page = it.desk.home.join("console.html");
    wait::until("the console shows the outage", WAIT_MAX, || {
        it.desk.plait(&["console", "--record", text(&page), "--for", "1s"]).ok();
        let page = fs::read_to_string(&page).expect("a page");
        let missing = ["write on n1 and n3", "n2 fell silent"].into_iter().find(|it| !page.contains(it));
        missing.map_or(Ok(()), |words| Err(words.to_owned()))
    });
    if need::on_path("restic") {
        let created = it.desk.plait(&["backup", "create", "--json"]).ok().json();
        assert!(created["counts"]["rows"].as_u64() > Some(64) && created["counts"]["keys"] == 1, "{created}");
        assert_eq!(it.desk.plait(&["backup", "verify", "--json"]).ok().json()["valid"], true);
        assert!(
            it.desk.plait(&["backup", "restore", "latest", "--replace"]).refused(6).err.contains("--into")
        );
    }
    for words in
        [&["up"][..], &["start", "n2"], &["wipe", "n2"], &["cut", "n1-n3"], &["rotate"], &["site", "up"]]
    {
        let ran = it.desk.plait(words).refused(6);
        assert!(ran.err.contains(&format!("`plait {}` does not work", words[0])), "{ran}");
    }
    // The console's buttons ask the supervisor directly.
    let place = Place::new(it.desk.home.clone(), "t").expect("a name");
    let start = Ask::Start { slot: "n2".parse().expect("a node"), alone: true, refill: false };
    assert!(
        block_on(talk::deed(&place, &start, WAIT_MAX)).expect_err("it is remote").what.contains("attached")
    );

    // The events of a time without a watcher arrive later, and none arrives twice.
    it.desk.down();
    assert!(it.desk.plait(&["status"]).refused(6).err.contains("plait attach"));
    it.start(2);
    it.all_serve();
    it.end(3, libc::SIGTERM);
    it.start(3);
    it.all_serve();
    it.attach();
    it.until(&["explain", "-n", "99"], "n2 ended without warning. The fault lasted");
    it.until(&["explain", "-n", "99"], "n3 was stopped gracefully. The fault lasted");
    let events = it.desk.plait(&["events", "-n", "99999", "--json"]).ok().json();
    let events = events["events"].as_array().expect("a list");
    assert_eq!(events.iter().map(Value::to_string).collect::<BTreeSet<_>>().len(), events.len());
    assert_eq!(events.iter().filter(|event| event["event"] == "process_started").count(), 5);
    it.desk.plait(&["down", "--wipe"]).ok();
    it.all_serve();
}

#[test]
fn nobody_without_a_key_gets_in_and_the_cache_uses_tls() {
    let mut it = Machines::new("tunnel");
    let other = it.desk.home.join("other");
    it.write(&other);
    // The nodes get wrong addresses of each other's plain ports, so only the tunnel leads to the primary.
    for (n, peer) in NODES.into_iter().flat_map(|n| NODES.map(|peer| (n, peer))) {
        let key = format!("cache.n{peer} = \"");
        edit(&it.dir.join(format!("n{n}/node.toml")), |old| {
            assert!(old.contains(&key), "{old}");
            old.replace(&(key.clone() + &it.address(peer, CACHE)), &(key + &it.address(peer, 30)))
        });
    }
    it.found();

    let open = |key: PathBuf, node: &str, door: &str| {
        let dialer = Dialer::new(&it.dir.join("n1/ca.pem"), &key.with_extension("pem"), &key).expect("a key");
        block_on(async {
            let stream = tokio::net::TcpStream::connect(it.address(1, TUNNEL)).await.expect("it listens");
            dialer.open(stream, node, door).await.map_or_else(|why| why.to_string(), |_| "open".to_owned())
        })
    };
    for door in ["admin", "events", "sql", "grpc", "cache"] {
        assert_eq!(open(it.dir.join("admin.key"), "n1", door), "open");
        let for_a_node = if door == "cache" { "open" } else { "a node's key opens only the cache" };
        assert_eq!(open(it.dir.join("n2/node.key"), "n1", door), for_a_node);
        for key in [other.join("admin.key"), other.join("n2/node.key"), it.dir.join("n1/sql.key")] {
            assert_ne!(open(key, "n1", door), "open");
        }
        assert!(!it.send(1, TUNNEL, &format!("{door}\nPING\r\n")).contains("open"));
    }
    assert_eq!(open(it.dir.join("admin.key"), "n1", "peers"), "there is no such door");
    assert!(open(it.dir.join("admin.key"), "n2", "admin").contains("not valid for name"));
    if need::program("redis-cli") {
        let redis = |n: u16, offset: u16, words: &str| {
            let line = format!("--tls -h 127.0.0.{n} -p {} {words}", it.ports.base + offset + n);
            run(Command::new("redis-cli").args(line.split(' ')).current_dir(&it.dir), WAIT_MAX)
        };
        // This client has TLS, but no certificate. A caller who gets in is told that there is no such door.
        let keyless = redis(1, TUNNEL, "--cacert n1/ca.pem PING");
        let known = redis(1, TUNNEL, "--cacert n1/ca.pem --cert admin.pem --key admin.key PING");
        assert!(known.err.contains("got \"t\"") && !keyless.err.contains("got \""), "{known} {keyless}");
        for n in NODES {
            wait::until("a client with TLS reads", WAIT_MAX, || {
                let ran = redis(n, CACHE, "--cacert sql-ca.pem -a secret GET k");
                if ran.out.trim().len() == 300_000 { Ok(()) } else { Err(ran.to_string()) }
            });
        }
    }

    let attach = |dir: &Path, code| it.desk.plait(&["attach", text(dir)]).refused(code).err;
    assert!(attach(&other, 6).contains("the keys do not fit"));
    assert!(attach(&it.dir.join("n1"), 2).contains("that `plait hosts` wrote"));
    fs::set_permissions(other.join("admin.key"), fs::Permissions::from_mode(0o644)).expect("it is ours");
    assert!(attach(&other, 5).contains("chmod 600"));
    assert!(!it.desk.dir().exists());
    it.desk.start();
    assert!(attach(&it.dir, 7).contains("is taken"));
    it.desk.whole();
}

#[test]
fn a_directory_without_a_tunnel_is_updated_node_by_node() {
    let mut it = Machines::new("update");
    let is_old =
        |line: &&str| !["listen.tunnel", "tls.admin_ca", "cache.tls"].iter().any(|it| line.starts_with(it));
    for dir in NODES.map(|n| it.dir.join(format!("n{n}"))) {
        edit(&dir.join("node.toml"), |new| {
            new.split_inclusive('\n').filter(is_old).chain(["# mine\n"]).collect()
        });
        edit(&dir.join("install.sh"), |new| new.replace("admin-ca.pem ", ""));
        fs::remove_file(dir.join("admin-ca.pem")).expect("a file");
    }
    fs::remove_file(it.dir.join("admin.key")).expect("a file");
    it.found();
    assert!(TcpStream::connect(it.address(1, TUNNEL)).is_err());
    assert!(it.desk.plait(&["attach", text(&it.dir)]).refused(6).err.contains("plait hosts --update"));
    for files in [11, 0] {
        let updated = it.desk.plait(&["hosts", "--update", text(&it.dir), "--json"]).ok().json();
        assert_eq!(updated["written"].as_array().map(Vec::len), Some(files));
    }
    assert!(fs::read_to_string(it.dir.join("n1/node.toml")).expect("a file").contains("# mine"));
    for n in NODES {
        it.end(n, libc::SIGTERM);
        it.start(n);
        it.all_serve();
        if n == 1 {
            it.attach();
            it.until(&["status"], "n3 is unreachable");
            it.until(&["status"], "Available on n1");
        }
    }
    it.until(&["status"], "all three nodes serve");
}

#[test]
fn one_machine_fills_two_new_ones() {
    let mut it = Machines::new("two-lost");
    it.found();
    it.attach();
    it.store_a_row();
    for n in [2, 3] {
        it.end(n, libc::SIGKILL);
        fs::remove_dir_all(it.root(n)).expect("it is ours");
    }
    it.until(&["status"], "Not available");
    it.end(1, libc::SIGTERM);
    run(it.install(1).args(["bootstrap", "--i-accept-data-loss"]), WAIT_MAX).ok();
    NODES.into_iter().for_each(|n| it.start(n));
    it.all_serve();
    it.end(1, libc::SIGKILL);
    it.until(&["sql", "n3", "-e", "REPLACE INTO t VALUES (1); SELECT SUM(id) FROM t"], "4712");
}

/// The titles and times of the stories that a detached cluster tells. Each event is `SECOND NODE NAME [PEER]`.
fn outages(events: &str) -> Vec<String> {
    let desk = Cluster::new("outages");
    let place = Place::new(desk.home.clone(), "t").expect("a name");
    plait_control::cluster::Cluster::new(desk.base).and_then(|mut it| it.save(&place)).expect("a cluster");
    let line = |event: &str| {
        let words: Vec<&str> = event.split(' ').collect();
        let (us, facts) = (
            words[0].parse::<u64>().expect("a time") * 1_000_000,
            serde_json::json!({ "peer": words.get(3) }),
        );
        format!(
            "{}\n",
            serde_json::json!({ "wall_us": us, "node": words[1], "event": words[2], "facts": facts })
        )
    };
    let all = format!("1 n1 process_started, 2 n2 process_started, 3 n3 process_started, {events}");
    fs::create_dir(desk.dir().join("logs")).expect("a directory");
    fs::write(place.events(), all.split(", ").map(line).collect::<String>()).expect("a file");
    fs::write(place.attachment(), "").expect("a file");
    let ran = desk.plait(&["explain", "-n", "9", "--json"]).ok().json();
    let second = |us: &Value| us.as_u64().map_or(String::new(), |us| (us / 1_000_000).to_string());
    let told = |it: &Value| {
        format!(
            "{} {}..{}",
            it["title"].as_str().expect("a title"),
            second(&it["from_us"]),
            second(&it["to_us"])
        )
    };
    ran["stories"].as_array().expect("a list").iter().map(told).collect()
}

#[test]
fn an_outage_is_put_down_to_the_right_node() {
    let cut =
        "10 n2 lease_lost, 12 n2 peer_down n1, 12 n3 peer_down n1, 13 n1 peer_down n2, 13 n1 peer_down n3";
    assert_eq!(outages(cut), ["n1 was out of the others' reach 10.."]);
    let healed = format!("{cut}, 20 n2 peer_up n1, 20 n1 peer_up n2");
    assert_eq!(outages(&healed), ["n1 was out of the others' reach 10..20"]);
    assert_eq!(outages("10 n1 peer_down n2, 11 n2 peer_down n1"), [""; 0], "one link is no outage");
    let two = "10 n1 peer_down n2, 11 n1 peer_down n3, 30 n2 process_started";
    assert_eq!(outages(two), ["n2 ended without warning 10..30", "n3 fell silent 11.."]);
    let stop = "10 n3 stopping, 11 n1 peer_down n3, 11 n2 peer_down n3, 15 n3 process_started";
    assert_eq!(outages(stop), ["n3 was stopped gracefully 10..15"]);
}
