//! `plait test --live` and `--real` give the simulator's answers, refuse what they can't do, and leave nothing behind.

use plait_tests::cluster::{Cluster, Process, Ran, Running, run};
use plait_tests::tree::root;
use plait_tests::{need, wait};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const RUN_MAX: Duration = Duration::from_secs(900);
const WAIT_MAX: Duration = Duration::from_secs(120);

const THREE_SERVICES: &str = r"
setup> CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 0), (2, 1)
ada@n1> UPDATE t SET v = 1; DELETE FROM t WHERE id = 2
ok 2
ada> SELECT 1.50, NULL, X'ff'; DO 1; SELECT 'é', 'a' = 'A'
(1.50, NULL, '\xff')
('é', 1)
ada> SELECT 1; DO 1; SELECT * FROM missing
error 1146

ada:files> mkdir var/d; write var/a hello; mv var/a var/d; ls var/d
('a')
ada:files> rm var/d
error EISDIR
ada:files> rmdir var/d/a
error ENOTDIR
ada:files> rmdir var/d
error ENOTEMPTY
ada:files> cat var/a
error ENOENT

ben:cache@n2> INCR visits
(1)
ada> BEGIN; SELECT v FROM t WHERE id = 1 FOR UPDATE; UPDATE t SET v = 2 WHERE id = 1
ben> BEGIN; SELECT v FROM t WHERE id = 1 FOR UPDATE
waits
ada> QUIT
ben: (1)
ben> COMMIT

$ cut n3
cy@n3> SELECT 1
error 1047
cy:files> ls
error EIO
$ heal
cy> SELECT 'a' = 'A'
(1)

ada:files> ls var/d
$ kill leader --before-reply
ada> UPDATE t SET v = 3
unknown
ada:files> ls
disconnected
ben:cache> INCR visits
disconnected

check> SELECT v FROM t
(3)
check:cache> GET visits
(1)
check:files> cat var/d/a
('hello')
";

/// The private clusters of this command are made in the test's own directory.
fn command(place: &Cluster, words: &[&str]) -> Command {
    let mut command = place.command(&[&["test"], words].concat());
    command.current_dir(&place.home).env("TMPDIR", &place.home);
    command
}

fn test(place: &Cluster, text: &str, options: &[&str]) -> Ran {
    std::fs::write(place.home.join("a.plait"), text).unwrap();
    run(&mut command(place, &[options, &["a.plait"]].concat()), RUN_MAX)
}

fn private_homes(place: &Cluster) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(&place.home).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.is_dir()).collect()
}

fn example(name: &str) -> String {
    std::fs::read_to_string(root().join("tests/scenarios").join(name)).unwrap()
}

#[test]
fn three_services_and_a_kill_before_the_reply_give_the_simulators_answers() {
    let place = Cluster::new("same");
    test(&place, THREE_SERVICES, &["--like", "plait"]).ok();
    test(&place, THREE_SERVICES, &["--live"]).ok();
    assert!(private_homes(&place).is_empty());
}

#[test]
fn one_mariadb_and_one_redis_give_the_answers_of_their_imitation() {
    if !need::program("mariadbd") || !need::program("redis-server") {
        return;
    }
    let text = r"
$ variables on
setup> CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT); INSERT INTO t (v) VALUES (0), (0)
ada@n1> BEGIN; SELECT v INTO @v FROM t WHERE id = 1
ben@n2> BEGIN; UPDATE t SET v = 5 WHERE id = 1
ada> UPDATE t SET v = @v + 1 WHERE id = 1
waits
ben> COMMIT
ada: ok 1
ada:cache> SET old @v; SET brief 1 EX 600
$ expire brief
$ kill leader --before-reply
ada> COMMIT
unknown
$ up
check> SELECT id, v FROM t
(1, 1) (2, 0)
check:cache> MGET old brief
(0) (NULL)
";

    let place = Cluster::new("single");
    test(&place, text, &["--like", "innodb"]).ok();
    test(&place, text, &["--like", "innodb", "--live"]).ok();
    assert!(private_homes(&place).is_empty());
}

#[test]
fn a_line_that_the_target_cannot_do_is_refused_before_the_run() {
    let place = Cluster::new("unable");
    let refusals = [
        ("--live", "$ kill n1 --in-commit\nada> DO 1", "`--in-commit`"),
        ("--live", "$ cut n1 --in-commit=2\nada> DO 1", "`--in-commit=2`"),
        ("--live", "$ slow n1 --delay 2m", "delay"),
        ("--live", "check> serial", "delete this line"),
        ("--real=sql", "$ power-off all", "`power-off`"),
        ("--real=sql", "$ power-off n1 --before-reply\nada> DO 1", "`power-off`"),
        ("--real=sql", "$ slow n1", "`slow`"),
        ("--real=sql", "$ throttle n1", "`throttle`"),
        ("--real=cache", "$ clock n1 +5s", "`clock`"),
        ("--real=cache", "$ full-disk n1", "`full-disk`"),
        ("--real=cache", "$ slow-disk n1", "`slow-disk`"),
        ("--real=cache", "$ failover cache --to n3", "Sentinels"),
        ("--real=files", "ada:files> ls", "GlusterFS"),
        ("--live", "$ up --set galera_compt=on", "did you mean `galera_compat`"),
        ("--live", "$ up --set limits.lease=soon", "limits.lease"),
        ("--live", "$ up --set nodes=1", "three nodes"),
        ("--live", "ada> CONTINUE", "pause a procedure"),
        ("--real=sql", "$ up --set read=local", "no effect on MariaDB Galera"),
    ];

    for (target, line, cause) in refusals {
        // A run would end at the wrong answer, with exit code 1.
        let text = if line.starts_with("$ up") {
            format!("$ up --set timing_scale=4\n\n{line}\nada> SELECT 1\n(2)\n")
        } else {
            format!("ada> SELECT 1\n(2)\n{line}\n")
        };

        let ran = test(&place, &text, &[target]);
        assert_eq!(ran.code, Some(2), "{line}: {ran}");
        assert!(["a.plait:3: ", cause, "next:"].iter().all(|part| ran.out.contains(part)), "{line}: {ran}");
    }
}

/// The three nodes of the private cluster, once they all run.
fn private_nodes(place: &Cluster) -> Option<Vec<Process>> {
    let mut status = Command::new(plait_tests::cluster::binary("plait"));
    status.args(["status", "--json", "--name", "default", "--data-dir"]).arg(private_homes(place).pop()?);

    let status = run(&mut status, WAIT_MAX).json();
    status["nodes"].as_array()?.iter().map(|node| Process::of(node["pid"].as_u64()? as u32)).collect()
}

#[test]
#[ignore = "nightly"]
fn the_private_cluster_is_removed_after_a_signal() {
    let place = Cluster::new("signal");
    std::fs::write(place.home.join("a.plait"), "ada> DO SLEEP(100)\n").unwrap();

    for (signal, code) in [(libc::SIGINT, Some(130)), (libc::SIGKILL, None)] {
        let running = Running::start(&mut command(&place, &["--live", "a.plait"]));
        let nodes = wait::until("the nodes run", WAIT_MAX, || private_nodes(&place).ok_or("not yet".into()));

        running.process().expect("it runs").signal(signal);
        assert_eq!(running.end(WAIT_MAX).code, code);
        wait::until("the cluster is removed", WAIT_MAX, || {
            let is_gone = private_homes(&place).is_empty() && !nodes.iter().any(|node| node.alive());
            if is_gone { Ok(()) } else { Err("not yet".into()) }
        });
    }
}

#[test]
#[ignore = "nightly"]
fn the_examples_pass_on_real_nodes() {
    let place = Cluster::new("examples");
    let mut all = command(&place, &["--live", "cluster", "anomalies", "locking"]);
    run(all.current_dir(root().join("tests/scenarios")), RUN_MAX).ok();
}

#[test]
#[ignore = "nightly"]
fn the_real_services_lose_an_update_that_plait_keeps() {
    let place = Cluster::new("lost");
    let lost_update = example("anomalies/lost-update.plait");
    test(&place, &lost_update, &["--live"]).ok();

    // A finding begins with the settings that imitate the real services.
    let finding = format!("$ up --set galera_compat=on --set cache.classic=on\n{lost_update}");
    let ran = test(&place, &finding, &["--real=sql,cache"]);
    let lacks =
        ["programs are missing", "can't have a network namespace"].iter().any(|it| ran.out.contains(it));
    if !need::met("real", !lacks, &format!("can't run here: {}", ran.out)) {
        return;
    }
    assert!(ran.code == Some(1) && ran.out.contains("+ ('lost', 20)"), "{ran}");

    test(&place, &example("cluster/unknown-outcome.plait"), &["--real=sql"]).ok();
    test(&place, &example("cluster/cache-failover.plait"), &["--real=cache"]).ok();
}
