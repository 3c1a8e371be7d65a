//! Opens the clusters that the releases wrote (`tests/fixtures/releases`) with `plait up`.

use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::need;
use plait_tests::tree::root;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(90);

#[derive(Clone, Copy)]
struct Release {
    commit: &'static str,
    format: u16,
}

const SQL_ONLY: Release = Release { commit: "1ae9333", format: 3 };
const THREE_SERVICES: Release = Release { commit: "f661f95", format: 7 };
const WITH_BACKUPS: Release = Release { commit: "5a30c59", format: 8 };
const WITH_PLAYGROUND: Release = Release { commit: "33cc512", format: 9 };
const WITH_SWEEP: Release = Release { commit: "9c9d5b9", format: 9 };
const WITH_GRADES: Release = Release { commit: "c83cee4", format: 9 };
const AS_A_SERVICE: Release = Release { commit: "cf5ece9", format: 9 };
const WITH_SCENARIOS: Release = Release { commit: "572db7e", format: 9 };
const WITH_THE_LAW_OF_LOCKS: Release = Release { commit: "6db6351", format: 9 };

impl Release {
    fn file(self, ending: &str) -> PathBuf {
        root().join(format!("tests/fixtures/releases/{}{ending}", self.commit))
    }

    /// Unpacks one directory of a fixture, beside the directory of a cluster.
    fn unpack(self, ending: &str, name: &str, cluster: &Cluster) {
        let mut tar = Command::new("tar");
        run(tar.arg("-xzf").arg(self.file(ending)).arg("-C").arg(&cluster.home).arg(name), LIMIT).ok();
    }

    /// Unpacks one of the release's clusters. Nothing runs yet.
    fn cluster(self, name: &str) -> Cluster {
        let cluster = Cluster::new("upgrade");
        self.unpack(".tar.gz", name, &cluster);
        fs::rename(cluster.home.join(name), cluster.dir()).expect("it was unpacked");
        cluster
    }

    /// Checks that a node holds all that the release showed, and that the two others have the same state.
    #[track_caller]
    fn is_whole_on(self, cluster: &Cluster, node: &str) {
        cluster.whole();
        let mut contents = Command::new(root().join("tests/fixtures/releases/contents"));
        contents.arg(binary("plait")).arg(node).arg(self.format.to_string());
        let found = run(contents.env("PLAIT_HOME", &cluster.home).env("PLAIT_NAME", "t"), LIMIT).ok().out;
        assert_eq!(found, fs::read_to_string(self.file(".txt")).expect("the fixture is in the tree"));
    }
}

fn up(cluster: &Cluster) -> Command {
    cluster.command(&["up", "--port-base", &cluster.base.to_string()])
}

fn format_of(cluster: &Cluster, node: &str) -> u16 {
    let identity = fs::read(cluster.dir().join(node).join("identity")).expect("an identity");
    u16::from_le_bytes([identity[8], identity[9]])
}

/// Checks what the contents do not show: settings, id counters and constraints.
fn check_behaviour(cluster: &Cluster) {
    let sql = |node: &str, text: &str| cluster.plait(&["sql", node, "--json", "-e", text]);
    let settings = cluster.plait(&["config", "explain", "host.sql_connections_max"]).ok().out;
    assert!(settings.contains("77"), "{settings}");
    for node in ["n1", "n2", "n3"] {
        sql(node, "INSERT INTO ticket (note) VALUES ('new')").ok();
    }
    // The fixture has used and deleted ids up to 502.
    sql("n1", "ALTER TABLE ticket ADD COLUMN old INT; UPDATE ticket SET old = id; ALTER TABLE ticket ADD CHECK (old > 502)").ok();
    for (text, code) in [
        ("INSERT INTO author (name) VALUES ('Ada')", "1062"),
        ("INSERT INTO book (author) VALUES (3)", "1452"),
        ("UPDATE book SET price = 100", "4025"),
        ("UPDATE book SET pages = 1000", "4025"),
    ] {
        let ran = sql("n2", text);
        assert!(ran.code != Some(0) && ran.out.contains(code), "{text}: {ran}");
    }
    sql("n3", "DELETE FROM ticket; ALTER TABLE ticket DROP CONSTRAINT CONSTRAINT_1, DROP COLUMN old").ok();
}

fn opens_whole(release: Release) {
    if !need::program("mariadb") {
        return;
    }
    for name in ["young", "power-cut"] {
        let cluster = release.cluster(name);
        cluster.start();
        release.is_whole_on(&cluster, "n1");
    }

    let cluster = release.cluster("power-cut");
    fs::remove_dir_all(cluster.dir().join("n2")).expect("it is ours");
    cluster.start();
    release.is_whole_on(&cluster, "n2");
    drop(cluster);

    let cluster = release.cluster("clean");
    let said = run(&mut up(&cluster), LIMIT).ok().err;
    let is_older = release.format < plait_base::FORMAT;
    assert_eq!(said.contains(&format!("format {}", release.format)), is_older, "{said}");
    cluster.note();
    cluster.whole();
    // The old release refuses a node whose identity file has a newer format.
    assert_eq!(["n1", "n2", "n3"].map(|node| format_of(&cluster, node)), [9; 3]);
    assert!(cluster.dir().join("keys/ca.pem").exists());
    check_behaviour(&cluster);
    cluster.plait(&["power-off", "site"]).ok();
    cluster.down();
    let said = run(&mut up(&cluster), LIMIT).ok().err;
    assert!(!said.contains("format"), "{said}");
    release.is_whole_on(&cluster, "n3");
}

#[test]
fn the_clusters_of_1ae9333_open_whole() {
    opens_whole(SQL_ONLY);
}

#[test]
fn the_clusters_of_f661f95_open_whole() {
    opens_whole(THREE_SERVICES);
}

#[test]
fn the_clusters_of_5a30c59_open_whole() {
    opens_whole(WITH_BACKUPS);
}

#[test]
fn the_clusters_of_33cc512_open_whole() {
    opens_whole(WITH_PLAYGROUND);
}

#[test]
fn the_clusters_of_9c9d5b9_open_whole() {
    opens_whole(WITH_SWEEP);
}

#[test]
fn the_clusters_of_c83cee4_open_whole() {
    opens_whole(WITH_GRADES);
}

/// Their logs have transactions that held one row's lock on two nodes at once, and both committed. A replay must keep both.
#[test]
fn the_clusters_of_cf5ece9_open_whole() {
    opens_whole(AS_A_SERVICE);
}

#[test]
fn the_clusters_of_572db7e_open_whole() {
    opens_whole(WITH_SCENARIOS);
}

#[test]
fn the_clusters_of_6db6351_open_whole() {
    opens_whole(WITH_THE_LAW_OF_LOCKS);
}

#[test]
fn the_backup_of_33cc512_is_restored_whole() {
    backup_is_restored_whole(WITH_PLAYGROUND);
}

#[test]
fn the_backup_of_9c9d5b9_is_restored_whole() {
    backup_is_restored_whole(WITH_SWEEP);
}

#[test]
fn the_backup_of_c83cee4_is_restored_whole() {
    backup_is_restored_whole(WITH_GRADES);
}

#[test]
fn the_backup_of_cf5ece9_is_restored_whole() {
    backup_is_restored_whole(AS_A_SERVICE);
}

#[test]
fn the_backup_of_572db7e_is_restored_whole() {
    backup_is_restored_whole(WITH_SCENARIOS);
}

#[test]
fn the_backup_of_6db6351_is_restored_whole() {
    backup_is_restored_whole(WITH_THE_LAW_OF_LOCKS);
}

fn backup_is_restored_whole(release: Release) {
    if !(need::program("mariadb") && need::on_path("restic")) {
        return;
    }
    let cluster = Cluster::new("old-backup");
    release.unpack("-backup.tar.gz", ".backups", &cluster);
    fs::rename(cluster.home.join(".backups/young"), cluster.home.join(".backups/t"))
        .expect("it was unpacked");

    let mut restore = plait_tests::cluster::generous(binary("plait"));
    restore.args(["backup", "restore", "latest", "--into", "t", "--port-base", &cluster.base.to_string()]);
    restore.arg("--repo").arg(cluster.home.join(".backups/t/repository"));
    restore.arg("--key-file").arg(cluster.home.join(".backups/t/key"));
    run(restore.env("PLAIT_HOME", &cluster.home).env("PLAIT_NAME", "young"), LIMIT).ok();
    release.is_whole_on(&cluster, "n2");
}

#[test]
fn the_real_services_of_33cc512_open_whole() {
    real_services_open_whole(WITH_PLAYGROUND);
}

#[test]
fn the_real_services_of_9c9d5b9_open_whole() {
    real_services_open_whole(WITH_SWEEP);
}

#[test]
fn the_real_services_of_c83cee4_open_whole() {
    real_services_open_whole(WITH_GRADES);
}

#[test]
fn the_real_services_of_cf5ece9_open_whole() {
    real_services_open_whole(AS_A_SERVICE);
}

#[test]
fn the_real_services_of_572db7e_open_whole() {
    real_services_open_whole(WITH_SCENARIOS);
}

#[test]
fn the_real_services_of_6db6351_open_whole() {
    real_services_open_whole(WITH_THE_LAW_OF_LOCKS);
}

fn real_services_open_whole(release: Release) {
    let cluster = Cluster::new("old-real");
    release.unpack("-real.tar.gz", "real", &cluster);
    fs::rename(cluster.home.join("real"), cluster.dir()).expect("it was unpacked");
    let started = run(&mut up(&cluster), LIMIT * 5);
    if !need::met("real", started.code != Some(5), &format!("can't run here: {}", started.err)) {
        return;
    }
    started.ok();

    for node in ["n1", "n2", "n3"] {
        let query = "SELECT CONCAT_WS(' ', id, word, @@max_connections, @@wsrep_on) FROM marks";
        let found = cluster.plait(&["sql", node, "--json", "-e", query]).ok().json();
        assert_eq!(found["results"][0]["rows"], serde_json::json!([["2 kept 77 ON"]]), "{node}");
    }
    assert_eq!(run(cluster.command(&[]).args(["cache", "GET", "mark"]), LIMIT).ok().out, "\"kept\"\n");
    assert_eq!(cluster.plait(&["files", "cat", "pub/media/mark.txt"]).ok().out, "kept\n");
}

/// `plait-upgrade` has a test that stops at each single change on disk.
#[test]
fn a_conversion_is_killed_after_each_step_and_then_ends() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = SQL_ONLY.cluster("power-cut");
    for step in ["converting", "log ends", "found", "wrote n1", "wrote n3", "old files are kept"] {
        let mut child =
            up(&cluster).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("plait starts");
        let mut said =
            BufReader::new(child.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
        // The conversion may have come further than the kill was meant to let it.
        let _ = said.find(|line| line.contains(step) || line.contains("supervisor"));
        child.kill().and_then(|()| child.wait()).expect("it is our child");
    }
    cluster.start();
    SQL_ONLY.is_whole_on(&cluster, "n1");
}

#[test]
fn the_rows_of_5a30c59_move_into_segments_although_the_power_fails() {
    if !need::program("mariadb") {
        return;
    }
    let mut cluster = WITH_BACKUPS.cluster("clean");
    cluster.set("limits.checkpoint_log_bytes", "1");
    // At first no checkpoint gets beyond its first block.
    for (rate, files) in [("1", 1), ("0", 2)] {
        cluster.set("host.checkpoint_bytes_per_s", rate);
        cluster.start();
        plait_tests::wait::until("n1 has segments", LIMIT, || {
            let _may_be_refused = cluster.plait(&["sql", "-e", "UPDATE plait_ready SET token = UUID()"]);
            let found = ["a", "b"]
                .iter()
                .flat_map(|side| cluster.dir().join(format!("n1/checkpoint-{side}.segments")).metadata());
            if found.filter(|it| it.len() > 0).count() == files { Ok(()) } else { Err("not yet".to_owned()) }
        });
        cluster.plait(&["power-off", "site"]).ok();
        cluster.down();
    }
    cluster.start();
    WITH_BACKUPS.is_whole_on(&cluster, "n1");
}

#[test]
fn a_conversion_waits_for_old_processes_and_for_a_majority() {
    let cluster = SQL_ONLY.cluster("clean");
    let dir = cluster.dir();

    // `sleep` stands for the supervisor of the old release.
    let mut old = Command::new("sleep").arg("600").spawn().expect("sleep starts");
    let pids =
        serde_json::json!({ "supervisor": plait_control::process::Process::now(old.id()), "nodes": {} });
    fs::create_dir(dir.join("run"))
        .and_then(|()| fs::write(dir.join("run/pids.json"), pids.to_string()))
        .expect("a file");
    let refused = run(&mut up(&cluster), LIMIT);
    old.kill().and_then(|()| old.wait()).expect("it is our child");
    assert!(refused.refused(6).err.contains("older release"));

    let lock = fs::File::open(dir.join("n3/lock")).expect("the fixture has it");
    lock.lock().expect("nobody holds it");
    assert!(run(&mut up(&cluster), LIMIT).refused(5).err.contains("in use"));
    drop(lock);

    fs::remove_dir_all(dir.join("n1")).expect("it is ours");
    fs::write(dir.join("n2/wal-00000003"), "damaged").expect("it is ours");
    fs::remove_file(dir.join("n2/wal-00000006")).expect("it is ours");
    assert!(run(&mut up(&cluster), LIMIT).refused(7).err.contains("bootstrap"));
    cluster.plait(&["bootstrap"]).refused(7);
    assert_eq!(format_of(&cluster, "n3"), 3);
    cluster.plait(&["bootstrap", "--node", "n3", "--i-accept-data-loss"]).ok();
    if need::program("mariadb") {
        SQL_ONLY.is_whole_on(&cluster, "n1");
    }
}
