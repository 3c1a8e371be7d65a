//! The real MariaDB Galera, Redis and GlusterFS in the place of Plait's services.

mod dead_ends;
mod operator;

use plait_control::home::Place;
use plait_control::process::Process as Known;
use plait_control::process::tree::Table;
use plait_control::real::transfer;
use plait_control::slot::Slot;
use plait_tests::cluster::{Cluster, Process, Ran, run};
use plait_tests::{need, wait};
use serde_json::Value;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);
const WAIT_MAX: Duration = Duration::from_secs(120);

#[test]
fn what_cannot_be_real_is_refused_before_anything_starts() {
    let cluster = Cluster::new("real-refused");
    let refused = |words: &[&str], code, text: &str| {
        let ran = cluster.plait(&[&["up"], words].concat()).refused(code);
        assert!(ran.err.contains(text) && !cluster.dir().exists(), "{words:?}: {}", ran.err);
    };
    refused(&["--real", "redis"], 2, "no service 'redis'");
    refused(&["--real", "sql", "--nodes", "1"], 2, "three nodes");
    refused(&["--real", "sql", "--set", "galera_compat=on"], 2, "galera_compat");
    refused(&["--real", "sql", "--my-cnf", "absent.cnf"], 2, "absent.cnf");
    refused(&["--real", "sql", "--redis-conf", "/dev/null"], 2, "does not run Redis");
    let ran = run(cluster.command(&["up", "--real", "sql,cache"]).env("PATH", ""), LIMIT).refused(5);
    assert!(
        ["mariadbd", "redis-server", "galera-4"].iter().all(|name| ran.err.contains(name)),
        "{}",
        ran.err
    );
}

fn plait(cluster: &Cluster, words: &[&str]) -> Ran {
    run(&mut cluster.command(words), LIMIT)
}

fn value(cluster: &Cluster, node: &str, query: &str) -> Value {
    plait(cluster, &["sql", node, "-e", query, "--json"]).ok().json()["results"][0]["rows"][0][0].clone()
}

fn cache(cluster: &Cluster, words: &[&str]) -> String {
    // `plait cache` passes all later words on, so the cluster is named by a variable.
    let mut command = std::process::Command::new(plait_tests::cluster::binary("plait"));
    command.arg("cache").args(words).env("PLAIT_HOME", &cluster.home).env("PLAIT_NAME", "t");
    run(&mut command, LIMIT).ok().out.trim().to_owned()
}

/// Waits until the report on one service, 0 for SQL and 1 for the cache, has this text for a node.
fn shows(cluster: &Cluster, service: usize, node: &str, text: &str) {
    wait::until(&format!("{node} is {text}"), WAIT_MAX, || {
        let seen = cluster.status()["real"][service]["nodes"][node]["text"].to_string();
        if seen.contains(text) { Ok(()) } else { Err(seen) }
    });
}

/// Runs `plait down`, and checks that no process is left in the servers' namespace. Without one, the namespace is gone.
fn down(cluster: &Cluster, before: impl FnOnce()) {
    let units = cluster.status()["units"].as_array().cloned().expect("a list");
    let holder = &units.iter().find(|unit| unit["role"] == "server-network").expect("a holder")["pid"];
    let namespace = |pid: &str| std::fs::read_link(format!("/proc/{pid}/ns/net")).ok();
    let own = namespace(&holder.to_string());
    let inside = || -> Vec<Process> {
        let pids = std::fs::read_dir("/proc")
            .expect("Linux")
            .flatten()
            .filter_map(|it| it.file_name().into_string().ok());
        pids.filter(|pid| namespace(pid) == own).filter_map(|pid| Process::of(pid.parse().ok()?)).collect()
    };
    let servers = inside();
    assert!(own != namespace("self") && servers.len() > 12, "Redis alone has 15 processes: {servers:?}");
    cluster.note();
    before();
    plait(cluster, &["down"]).ok();
    cluster.nothing_runs();
    assert!(!servers.iter().any(|process| process.alive()), "{servers:?}");
}

/// Starts a cluster with both real services. `None` if this machine can't run them.
pub fn start(test: &str, options: &[&str]) -> Option<Cluster> {
    let cluster = Cluster::new(test);
    let base = cluster.base.to_string();
    let ran = plait(&cluster, &[&["up", "--real", "sql,cache", "--port-base", &base], options].concat());
    let lacks =
        ["programs are missing", "can't have a network namespace"].iter().any(|it| ran.err.contains(it));
    need::met("real", !lacks, &format!("can't run here: {}", ran.err)).then(|| ran.ok()).map(|_| cluster)
}

/// It needs root, so it runs only in the step `gluster`.
#[test]
#[ignore = "nightly"]
fn gluster_keeps_the_files_through_a_kill_a_cut_and_a_lost_disk() {
    let cluster = Cluster::new("real-gluster");
    let ran = plait(&cluster, &["up", "--real", "files", "--port-base", &cluster.base.to_string()]);
    let lacks = ["can't run on this machine", "needs root", "can't have a network"]
        .iter()
        .any(|it| ran.err.contains(it));
    if !need::met("gluster", !lacks, &format!("can't run here: {}", ran.err)) {
        return;
    }
    ran.ok();
    let mounts = || {
        std::fs::read_to_string("/proc/self/mounts")
            .expect("Linux")
            .matches(&*cluster.dir().to_string_lossy())
            .count()
    };
    let path = |node: &str, name: &str| cluster.dir().join(format!("files/{node}/pub/media/{name}"));
    let write = |node: &str, name: &str| std::fs::write(path(node, name), name);
    let rejoins = |node: &str, names: &[&str]| {
        shows(&cluster, 0, node, "mounted, reaches 3 of 3");
        plait(&cluster, &["wait", "--for", "ready", "--timeout", "120s"]).ok();
        for name in names {
            let on_brick = cluster.dir().join(format!("real/{node}/gluster/brick/files/pub/media/{name}"));
            for path in [on_brick, path(node, name)] {
                assert_eq!(std::fs::read_to_string(&path).ok().as_deref(), Some(*name), "{path:?}");
            }
        }
    };
    assert_eq!(mounts(), 3);
    assert!(plait(&cluster, &["files", "ls"]).err.contains("does not work on GlusterFS"));

    plait(&cluster, &["kill", "n1"]).ok();
    write("n2", "killed").expect("two bricks are a quorum");
    assert!(write("n1", "lost").is_err());
    plait(&cluster, &["start", "n1"]).ok();
    rejoins("n1", &["killed"]);

    plait(&cluster, &["cut", "n3-n1,n2"]).ok();
    shows(&cluster, 0, "n1", "waits for a silent brick");
    write("n1", "cut").expect("it goes on after the time-out");
    shows(&cluster, 0, "n3", "no quorum");
    assert!(write("n3", "lost").is_err());
    plait(&cluster, &["heal"]).ok();
    rejoins("n3", &["cut"]);

    plait(&cluster, &["kill", "n1"]).ok();
    plait(&cluster, &["wipe", "n1"]).ok();
    plait(&cluster, &["up"]).ok();
    rejoins("n1", &["killed", "cut"]);
    dead_ends::each_mount_reads_its_own_brick(&cluster);
    dead_ends::files_that_a_brick_has_lost_are_named_and_backed_up(&cluster);

    let processes = || {
        let (table, units) = (Table::read(), cluster.status()["units"].as_array().cloned().expect("a list"));
        let keepers = units.iter().filter(|unit| unit["role"] == "gluster");
        let keepers = keepers.filter_map(|unit| Known::now(unit["pid"].as_u64()? as u32));
        keepers.flat_map(|keeper| table.tree(&keeper, &cluster.dir())).collect::<Vec<Known>>()
    };
    let is_brick = |it: &Known| {
        std::fs::read(format!("/proc/{}/comm", it.pid)).is_ok_and(|name| name == b"glusterfsd\n")
    };
    let brick = processes().into_iter().find(is_brick).expect("a brick");
    Process::of(brick.pid).expect("it runs").signal(libc::SIGKILL);
    let noticed = "until plait status --json | grep -q 'has ended'; do :; done";
    crate::readings::is_named_and_mended(&cluster, noticed, "impaired", "The brick of");

    let servers = processes();
    assert!(servers.len() >= 18, "{servers:?}");
    cluster.note();
    cluster.supervisor().signal(libc::SIGKILL);
    plait(&cluster, &["down"]).ok();
    cluster.nothing_runs();
    assert_eq!((mounts(), servers.iter().find(|it| it.alive())), (0, None));
}

mod long {
    use super::*;

    #[test]
    fn the_shop_sells_on_galera_and_redis_through_a_kill_a_cut_and_a_rejoin() {
        let Some(cluster) = start("real-shop", &[]) else { return };
        assert!(value(&cluster, "n2", "SELECT @@wsrep_provider").to_string().contains("galera"));
        if need::site() {
            plait(&cluster, &["site", "up", "--real", "sql,cache"]).ok();
            // The real servers may fail pages and lose sessions, so the verdict may be invalid. They lose no order.
            let drill = plait(&cluster, &["site", "drill", "n1", "--fault", "kill,cut", "--json"]).json();
            let lost: Vec<&Value> =
                drill["faults"].as_array().into_iter().flatten().map(|it| &it["lost_orders"]).collect();
            assert!(
                drill["orders_checked"] == true && drill["confirmed_orders"].as_u64() > Some(0),
                "{drill}"
            );
            assert!(lost.len() == 2 && lost.iter().all(|count| **count == 0), "{drill}");
        } else {
            assert_eq!(plait(&cluster, &["drill", "kill", "cut", "--json"]).ok().json()["valid"], true);
        }
        plait(&cluster, &["wait", "--for", "ready", "--timeout", "120s"]).ok();
        let events = plait(&cluster, &["events", "-n", "5000"]).ok().out;
        assert!(events.contains("non-Primary with 1 of 3") && events.contains("votes for"), "{events}");
        down(&cluster, || cluster.supervisor().signal(libc::SIGKILL));
    }

    #[test]
    #[ignore = "nightly"]
    fn the_data_of_real_servers_outlives_a_lost_disk_and_a_crash_of_all() {
        let scratch = tempfile::tempdir().unwrap();
        let own = scratch.path().join("real.cnf");
        std::fs::write(&own, "max_connections = 77\nbind_address = 0.0.0.0\n").expect("a temporary file");
        let cluster = start("real-data", &["--my-cnf", own.to_str().expect("UTF-8")]);
        let Some(cluster) = cluster else { return };
        let sql = |node: &str, text: &str| drop(plait(&cluster, &["sql", node, "-e", text]).ok());
        assert_eq!(
            value(&cluster, "n3", "SELECT CONCAT(@@max_connections, ' ', @@bind_address)"),
            "77 127.0.1.3"
        );
        sql("n2", "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY); INSERT INTO t VALUES (), ()");
        assert_eq!(value(&cluster, "n2", "SELECT GROUP_CONCAT(id) FROM t"), "2,5");
        cache(&cluster, &["SET", "cart", "full"]);
        plait(&cluster, &["wait", "--for", "equal"]).ok();
        for words in [&["power-off", "n1"][..], &["slow", "n1-n2", "--delay", "9ms"], &["clock", "n1", "+1h"]]
        {
            assert!(plait(&cluster, words).refused(6).err.contains("MariaDB Galera and Redis"), "{words:?}");
        }
        assert!(plait(&cluster, &["up", "--real", "sql"]).refused(6).err.contains("--into NAME --real sql"));

        // The primary of Redis loses its disk, and must not empty its replicas.
        for words in [["kill", "n1"], ["wipe", "n1"], ["start", "n1"]] {
            plait(&cluster, &words).ok();
        }
        shows(&cluster, 1, "n1", "replica of");
        assert_eq!(
            (value(&cluster, "n1", "SELECT COUNT(*) FROM t"), &*cache(&cluster, &["n1", "GET", "cart"])),
            (2.into(), "\"full\"")
        );
        let (place, rdb) =
            (Place::new(cluster.home.clone(), "t").expect("a name"), cluster.home.join("a.rdb"));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let saved = runtime.block_on(transfer::save_cache(&place, Slot::ALL[0])).expect("a save");
        std::fs::copy(saved, &rdb).expect("a copy");

        let before = cluster.status()["real"][1]["sentence"].clone();
        plait(&cluster, &["failover", "cache"]).ok();
        plait(&cluster, &["wait", "--for", "ready"]).ok();
        assert_ne!(cluster.status()["real"][1]["sentence"], before);

        // Only n2 and n3 have the last row, so n1 must not begin the cluster.
        plait(&cluster, &["stop", "n1/galera"]).ok();
        sql("n3", "INSERT INTO t VALUES ()");
        cache(&cluster, &["SET", "cart", "paid"]);
        plait(&cluster, &["kill", "n2/galera"]).ok();
        plait(&cluster, &["kill", "n3/galera"]).ok();
        plait(&cluster, &["start", "n1/galera"]).ok();
        shows(&cluster, 0, "n1", "waits for n2 and n3");
        assert_eq!(cluster.status()["available"], false);
        down(&cluster, || ());
        plait(&cluster, &["up"]).ok();
        assert_eq!(
            (value(&cluster, "n1", "SELECT COUNT(*) FROM t"), &*cache(&cluster, &["GET", "cart"])),
            (3.into(), "\"paid\"")
        );

        down(&cluster, || ());
        transfer::load_cache(&place, &rdb).expect("a load");
        // With this setting, Redis itself would pass over the keys that it has saved.
        std::fs::write(cluster.dir().join("redis.conf"), "appendonly yes\n")
            .expect("the cluster's directory");
        plait(&cluster, &["up"]).ok();
        assert_eq!(
            (value(&cluster, "n1", "SELECT COUNT(*) FROM t"), &*cache(&cluster, &["GET", "cart"])),
            (3.into(), "\"full\"")
        );
    }
}
