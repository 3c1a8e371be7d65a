//! Commands do what a new user guesses, or say what to type instead.

use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::need;
use std::process::Command;
use std::time::Duration;

#[test]
fn each_service_takes_a_role_and_a_replica_points_to_the_primary() {
    let cluster = Cluster::up("guess-nodes");
    cluster.shell("plait cache SET a hello && echo hello | plait files put - var/a").ok();
    for node in ["n3", "leader", "--node follower", "--node=primary"] {
        for request in ["sql NODE \"SELECT 'hello'\"", "cache NODE GET a", "files NODE cat var/a"] {
            let read = cluster.shell(&format!("plait {}", request.replace("NODE", node))).ok();
            assert!(read.out.contains("hello"), "{read}");
        }
    }

    let role = cluster.shell("plait cache leader ROLE").ok();
    assert!(role.out.contains("master") && role.err.is_empty(), "{role}");
    assert_eq!(cluster.shell("plait cache follower ROLE").ok().err, "");

    let refused = cluster.shell("plait cache follower -n 3 SET a 'b c'").refused(1);
    let advice = refused.err.lines().find_map(|line| line.split_once("ask the primary: ")).unwrap().1;
    cluster.shell(advice).ok();
    assert!(cluster.shell("plait cache -n 3 GET a").ok().out.contains("b c"));

    assert!(cluster.shell("plait cache GET a --node n2").refused(1).err.contains("a node comes before"));
    let put = "echo a | plait files put - 'var/new dir/a'";
    let refused = cluster.shell(put).refused(1);
    let advice = refused.err.lines().find_map(|line| line.split_once("first: ")).unwrap().1;
    cluster.shell(&format!("{advice} && {put}")).ok();
    cluster.down();
}

#[test]
fn a_known_fault_is_named_at_once_and_one_command_undoes_all() {
    let cluster = Cluster::up("guess-faults");
    cluster.plait(&["cut", "n3"]).ok();
    let refused = cluster.shell("while plait sql n3 'SELECT * FROM plait_ready' 2>why; do :; done; plait sql n3 'SELECT * FROM plait_ready'");
    assert_eq!(refused.err.to_lowercase().matches("may have missed writes").count(), 1, "{refused}");

    for command in ["up", "restart n3"] {
        let failed = cluster.shell(&format!("plait {command}")).refused(6);
        assert!(
            failed.err.contains("n3 can't become ready") && failed.err.contains("plait heal"),
            "{failed}"
        );
        assert!(!failed.err.contains("last lines") && !failed.err.contains("--timeout"), "{failed}");
    }

    let healed = cluster.shell("plait pause n1 && plait kill n2 && plait heal").ok();
    assert!(healed.out.contains("plait heal --all"), "{healed}");
    let waited = cluster.shell("plait wait --timeout 100ms").refused(4);
    assert!(waited.err.contains("n1 is paused, and this waits for all nodes"), "{waited}");

    cluster.shell("plait slow-disk n2 1ms && plait clock n2 +1s && plait clock n3 +1s && plait cut n1-n2 && plait heal n2").ok();
    let status = cluster.status();
    assert_eq!(status["faults"].as_array().unwrap().len(), 1, "{status}");
    assert!(status["nodes"][1]["pid"].is_u64(), "{status}");

    cluster.shell("plait cut n1 && plait heal --all").ok();
    assert!(cluster.status()["nodes"].as_array().unwrap().iter().all(|node| node["serves"] == true));

    // The second kill waits for the election.
    cluster.shell("plait kill primary && plait kill leader").ok();
    let nodes = cluster.status()["nodes"].clone();
    assert_eq!(nodes.as_array().unwrap().iter().filter(|node| node["pid"].is_u64()).count(), 1, "{nodes}");

    cluster.shell("plait heal all && plait aim answer-lost COMMIT").ok();
    cluster.shell("plait sql 'BEGIN; DELETE FROM plait_ready; COMMIT'").refused(3);
    cluster.shell("plait aim fired").ok();
    let explained = cluster.shell("plait explain -n 1 --json").ok();
    assert!(explained.out.contains("`COMMIT` was done, and its client was not told"), "{explained}");
    cluster.down();
}

#[test]
fn a_solution_is_named_by_its_file() {
    let cluster = Cluster::new("guess-solution");
    std::fs::write(cluster.home.join("my try.sh"), "echo \"ran with $1\"").unwrap();
    let ran = cluster.shell("plait lab run 31 'my try.sh' lamp");
    assert!(ran.out.contains("ran with lamp"), "{ran}");
}

#[test]
fn a_note_erases_the_line_of_a_step() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("guess-progress");
    let shop = plait_tests::tree::root().join("tests/examples/shell");
    cluster.plait(&["sql", shop.join("tables.sql").to_str().unwrap()]).ok();

    let checkout = shop.join("checkout.sh");
    let swept =
        cluster.shell(&format!("plait sweep --progress tty --late-by 50ms -- '{}'", checkout.display()));
    assert!(swept.err.contains("! so far"), "{swept}");
    let mut screen = swept.err.split('\n').map(|line| line.rsplit("\r\x1b[K").next().unwrap());
    assert!(screen.all(|line| !line.contains("! so far") || line.starts_with("! so far")), "{swept}");
    cluster.down();
}

#[test]
fn the_simulator_lists_what_can_be_used_and_what_it_means() {
    let list = run(Command::new(binary("plait-chaos")).arg("list"), Duration::from_secs(60)).ok();
    for meaning in ["ClockReadBefore", "right after it answered a client", "each term has at most one leader"]
    {
        assert!(list.out.contains(meaning), "{list}");
    }
    assert!(list.out.matches("not in this build").count() <= 1, "{list}");
}
