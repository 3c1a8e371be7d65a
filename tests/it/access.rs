//! Tests of access rights: other users of the machine, strangers on the network, and nodes with a false identity.

use plait_tests::cluster::{Cluster, Ran, binary, run};
use plait_tests::{need, wait};
use std::collections::BTreeMap;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(60);
/// Id of the user `nobody` on most systems.
const NOBODY: &str = "65534";

/// Lists all paths under `dir` that grant any permission to other users. Skips the mounted files.
fn open_to_others(dir: &Path) -> Vec<String> {
    let mut found = Vec::new();
    let entries = std::fs::read_dir(dir).expect("a directory").flatten();
    for entry in entries.filter(|entry| entry.file_name() != "files") {
        let (path, meta) = (entry.path(), entry.metadata().expect("it is there"));
        // The rights of a symbolic link have no effect.
        if meta.mode() & 0o077 != 0 && !meta.is_symlink() {
            found.push(format!("{} {:o}", path.display(), meta.mode() & 0o777));
        }
        if meta.is_dir() {
            found.extend(open_to_others(&path));
        }
    }
    found
}

fn assert_closed(cluster: &Cluster) {
    let mode = std::fs::metadata(cluster.dir()).expect("its directory").mode();
    assert_eq!(mode & 0o777, 0o700);
    assert_eq!(open_to_others(&cluster.dir()), [] as [String; 0]);
}

#[test]
fn every_file_is_its_owners_alone() {
    let cluster = Cluster::up("modes");
    // The workload only has to make the cluster write files, so its verdict is ignored.
    let _any_verdict = cluster.plait(&["load", "bank", "--for", "1s", "--clients", "2", "--json"]);
    cluster.plait(&["config", "check"]).ok();
    assert_closed(&cluster);
    cluster.plait(&["kill", "n3"]).ok();
    cluster.down();
    let left = std::fs::read_dir(cluster.dir().join("run")).expect("a directory").flatten();
    let sockets = left.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_socket()));
    assert_eq!(sockets.count(), 0, "a killed node's sockets go with the cluster");
    // Makes some files readable by other users, as an older version or a careless copy might leave them.
    for path in ["", "run", "run/n1.toml", "logs/n2.log", "n3", "n3/wal-00000001", "keys/n1.key"] {
        let path = cluster.dir().join(path);
        let open = if path.is_dir() { 0o755 } else { 0o644 };
        std::fs::set_permissions(&path, PermissionsExt::from_mode(open)).expect("it is there");
    }
    cluster.start();
    assert_closed(&cluster);
    cluster.down();
}

#[test]
fn another_user_sees_nothing_and_is_told_so() {
    let root = std::fs::metadata("/proc/self").expect("a process").uid() == 0;
    if !need::met("root", root, "is needed to act as another user") || !need::program("setpriv") {
        return;
    }
    let cluster = Cluster::up("nobody");
    // Copy the binary, because other users cannot read the build directory.
    let plait = cluster.home.join("plait");
    std::fs::copy(binary("plait"), &plait).expect("a copy");
    let nobody = |program: &Path, words: &[&str]| -> Ran {
        let mut command = Command::new("setpriv");
        command.args(["--reuid", NOBODY, "--regid", NOBODY, "--clear-groups"]).arg(program).args(words);
        run(command.env("PLAIT_HOME", &cluster.home).current_dir("/"), WAIT_MAX)
    };
    for verb in [&["status"][..], &["kill", "n1"], &["events"], &["sql", "n1", "-e", "SELECT 1"], &["env"]] {
        let words = [&["--name", "t"], verb].concat();
        let ran = nobody(&plait, &words).refused(5);
        assert!(ran.err.contains("no permission to see the cluster 't'"), "{ran}");
    }
    for file in ["run/n1.toml", "run/supervise.sock", "logs/n1.log", "n1/identity", "cluster.toml"] {
        let path = cluster.dir().join(file);
        assert!(path.exists(), "{file}");
        assert_ne!(nobody(Path::new("cat"), &[&path.to_string_lossy()]).code, Some(0), "{file}");
    }
    assert_eq!(cluster.status()["available"], true);
    cluster.whole();
    cluster.down();
}

#[test]
fn a_user_that_was_set_once_stays_set() {
    let cluster = Cluster::new("users");
    let base = cluster.base.to_string();
    let login = || {
        let env = cluster.plait(&["env", "--json"]).ok().json();
        let of = |name: &str| env["variables"][name].as_str().expect("text").to_owned();
        (of("DB_USER"), of("DB_PASS"))
    };
    cluster.plait(&["up", "--port-base", &base, "--set", "sql.users.ann=007"]).ok();
    cluster.note();
    cluster.down();
    cluster.start();
    assert_eq!(login(), ("ann".into(), "007".into()));
    cluster.plait(&["sql", "n2", "-e", "SELECT 1"]).ok();
    cluster.down();
}

/// Three nodes started manually, as if on three machines. They use the configuration from `plait up`, but
/// with different addresses and TLS keys.
struct Machines<'a> {
    cluster: &'a Cluster,
    nodes: BTreeMap<u8, Child>,
}

impl Machines<'_> {
    fn start(&mut self, node: u8, keys: &Path, shown: u8) {
        let at = |node: u8| format!("https://127.0.0.1:{}", self.cluster.base + 80 + u16::from(node));
        let file = |name: String| keys.join(name).display().to_string();
        let mut sets = vec![format!("listen.peers={}", at(node))];
        sets.extend((1..=3).map(|peer| format!("peers.n{peer}={}", at(peer))));
        sets.push(format!("tls.ca={}", file("ca.pem".into())));
        sets.push(format!("tls.cert={}", file(format!("n{shown}.pem"))));
        sets.push(format!("tls.key={}", file(format!("n{shown}.key"))));
        let log = std::fs::File::create(self.log_file(node)).expect("a log");
        let child = Command::new(binary("plait-node"))
            .arg("--config")
            .arg(self.cluster.dir().join(format!("run/n{node}.toml")))
            .args(sets.iter().flat_map(|set| ["--set", set]))
            .arg("--lifeline")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn();
        self.nodes.insert(node, child.expect("it starts"));
    }

    fn log_file(&self, node: u8) -> PathBuf {
        self.cluster.home.join(format!("machine-{node}.log"))
    }

    fn stop(&mut self, node: u8) {
        let mut child = self.nodes.remove(&node).expect("it runs");
        drop(child.stdin.take());
        child.wait().expect("our own child");
    }

    fn is_ready(&self, node: u8) -> bool {
        plait_tests::http::get(self.cluster.admin_port(node), "/readyz")
            .is_ok_and(|answer| answer.starts_with("HTTP/1.1 200"))
    }

    #[track_caller]
    fn ready(&self, node: u8) {
        wait::until(&format!("n{node} is ready"), WAIT_MAX, || {
            self.is_ready(node).then_some(()).ok_or_else(|| self.log(node))
        });
    }

    fn log(&self, node: u8) -> String {
        std::fs::read_to_string(self.log_file(node)).unwrap_or_default()
    }

    #[track_caller]
    fn says(&self, node: u8, text: &str) {
        wait::until(&format!("n{node} says: {text}"), WAIT_MAX, || {
            let log = self.log(node);
            if log.contains(text) { Ok(()) } else { Err(log) }
        });
    }
}

impl Drop for Machines<'_> {
    fn drop(&mut self) {
        for child in self.nodes.values_mut() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

#[test]
fn across_machines_only_nodes_of_the_cluster_with_their_own_certificate_get_in() {
    let cluster = Cluster::up("tls");
    cluster.down();
    // `plait up` generates new keys once the old keys are moved away. The old keys then act as another cluster's
    // keys.
    let (keys, strange) = (cluster.dir().join("keys"), cluster.home.join("strange"));
    std::fs::rename(&keys, &strange).expect("they were made");
    cluster.start();
    cluster.down();

    let mut machines = Machines { cluster: &cluster, nodes: BTreeMap::new() };
    machines.start(1, &keys, 1);
    machines.start(2, &keys, 2);
    machines.ready(1);
    machines.ready(2);

    machines.start(3, &strange, 3);
    machines.says(3, "invalid peer certificate");
    assert!(!machines.is_ready(3), "keys of another cluster");
    machines.stop(3);

    machines.start(3, &keys, 2);
    machines.says(3, "the caller says it is n3, and its certificate names another node");
    machines.says(1, "invalid peer certificate");
    assert!(!machines.is_ready(3), "the certificate of another slot");
    machines.stop(3);

    machines.start(3, &keys, 3);
    machines.ready(3);
    assert!(machines.is_ready(1) && machines.is_ready(2), "the two others served all the time");

    // A node does not use a key that other users could read.
    machines.stop(3);
    std::fs::set_permissions(keys.join("n3.key"), PermissionsExt::from_mode(0o644)).expect("it is ours");
    machines.start(3, &keys, 3);
    let status = machines.nodes.get_mut(&3).expect("it was started").wait().expect("our own child");
    assert_eq!(status.code(), Some(5), "{}", machines.log(3));
    machines.says(3, "other users can read the private key");
    (1..=2).for_each(|node| machines.stop(node));
}
