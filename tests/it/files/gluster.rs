//! Twenty scenarios modelled on the tests of GlusterFS's replication (`tests/basic/afr`), listed in `gluster.txt`.
//!
//! A line `n1: COMMAND` runs in the mount of n1 and in a local directory, and both must print the same. After each
//! scenario, all three mounts must show the same tree as the local directory.

use super::*;
use plait_tests::cluster::{Ran, run};
use std::process::Command;

const TREE: &str = "find . -printf '%p %y %m %l\\n' -type f -printf '%p %n\\n' -exec cksum {} + | sort";
const STEP_MAX: Duration = Duration::from_secs(60);

fn shell(directory: &Path, script: &str) -> Ran {
    run(Command::new("sh").args(["-ec", &format!("cd \"$0\"; {script}")]).arg(directory), STEP_MAX)
}

/// Ends all faults, and waits until every node has all contents.
fn recover(cluster: &Cluster) {
    for node in
        cluster.status()["nodes"].as_array().unwrap().iter().filter(|node| node["process"] == "paused")
    {
        cluster.plait(&["resume", node["node"].as_str().unwrap()]).ok();
    }
    cluster.plait(&["heal"]).ok();
    cluster.start();
    mounted(cluster);
    healed(cluster);
}

fn await_refusal(directory: &Path) {
    wait::until("the mount refuses", STEP_MAX, || match fs::metadata(directory) {
        Err(error) if error.kind() == ErrorKind::NotConnected => Ok(()),
        other => Err(format!("{other:?}")),
    });
}

#[test]
#[ignore = "nightly"]
fn the_scenarios_of_gluster_end_with_equal_trees() {
    let Some(cluster) = up("files-gluster") else { return };
    for (number, scenario) in include_str!("gluster.txt").split("\n\n").enumerate() {
        let local = cluster.home.join(number.to_string());
        let on = |node: &str| cluster.dir().join(format!("files/{node}/var/{number}"));
        let compare = |node: &str, script: &str| {
            assert_eq!(shell(&on(node), script).ok().out, shell(&local, script).ok().out, "on {node}");
        };
        fs::create_dir(&local).and_then(|()| fs::create_dir(on("n1"))).unwrap();
        for line in scenario.lines() {
            println!("{line}");
            let (head, script) = line.split_once(": ").unwrap_or((line, ""));
            match head.split(' ').collect::<Vec<_>>()[..] {
                ["#", ..] => {}
                ["plait", ref words @ ..] => drop(cluster.plait(words).ok()),
                ["recover"] => recover(&cluster),
                ["await-refusal", node] => await_refusal(&on(node)),
                ["isolate", node] => {
                    let others: Vec<_> =
                        ["n1", "n2", "n3"].into_iter().filter(|other| *other != node).collect();
                    cluster.plait(&["cut", &format!("{node}|{}", others.join(","))]).ok();
                    await_refusal(&on(node));
                }
                [node, "fails"] => assert!(shell(&on(node), script).code > Some(0)),
                [node] => compare(node, script),
                _ => panic!("unknown step"),
            }
        }
        recover(&cluster);
        ["n1", "n2", "n3"].into_iter().for_each(|node| compare(node, TREE));
    }
    cluster.down();
}
