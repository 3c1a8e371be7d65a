//! Tests what a real cluster says about a fault: in refusals, in `plait explain`, and in a report.

use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::wait;
use serde_json::Value;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

#[test]
fn a_cut_of_the_leader_is_named_in_refusals_and_told_in_a_few_sentences() {
    let cluster = Cluster::up("stories");
    assert!(cluster.plait(&["explain"]).ok().out.contains("No fault is recorded"));
    let old = format!("n{}", cluster.leader());
    let others: Vec<&str> = ["n1", "n2", "n3"].into_iter().filter(|node| *node != old).collect();
    let links = format!("{old}|{}", others.join(","));
    cluster.plait(&["cut", &links]).ok();
    let explain = || cluster.plait(&["explain", "--json"]).ok().json()["stories"][0].take();
    let told = |part: &str| {
        wait::until(part, LIMIT, || {
            Some(explain()).filter(|story| story.to_string().contains(part)).ok_or(explain().to_string())
        })
    };
    told("became the cache's primary");
    for words in [&["sql", &old, "-e", "SELECT * FROM plait_ready"][..], &["files", "--node", &old, "ls"]] {
        let refused = cluster.plait(words);
        assert!(
            refused.err.contains(&format!("fault f1: cut {links}")) && refused.err.contains("plait heal"),
            "{refused}"
        );
    }
    // `cache` passes all later words on, so the cluster's name must come first.
    let mut cache = Command::new(binary("plait"));
    let refused =
        run(cache.args(["--name", "t", "cache", &old, "GET", "a"]).env("PLAIT_HOME", &cluster.home), LIMIT);
    assert!(refused.err.contains("is cut off from the majority (fault f1"), "{refused}");
    if plait_tests::need::program("mariadb") {
        let node = old[1..].parse().expect("a number");
        let refused =
            run(plait_tests::sql::client(&cluster, node).args(["-e", "SELECT * FROM plait_ready"]), LIMIT);
        assert!(refused.err.contains("a fault cuts it off from"), "{refused}");
    }
    cluster.plait(&["heal"]).ok();
    let story = told("served again");
    let part = |name: &str| story[name].to_string();
    assert!(part("happened").contains(&format!("{old} was the leader")), "{story}");
    assert!(
        part("concluded").contains(&format!("{old} had no lease any more"))
            && part("concluded").contains("was elected"),
        "{story}"
    );
    assert!(
        part("noticed").contains(&format!("{old} refused")) && part("safe").contains("two disks"),
        "{story}"
    );
    assert!(cluster.plait(&["explain"]).ok().out.lines().count() < 25);
}

/// Draws a report, and returns its data.
fn report(dir: &std::path::Path, words: &[&str]) -> Value {
    let file = dir.join("drawn.html");
    let _any_verdict =
        run(Command::new(binary("plait-chaos")).arg("report").args(words).arg("--out").arg(&file), LIMIT);
    let page = std::fs::read_to_string(&file).expect("a report");
    let data = page
        .split_once("id=\"data\">")
        .and_then(|(_, rest)| rest.split_once("</script>"))
        .expect("its data")
        .0;
    serde_json::from_str(data).expect("it is JSON")
}

#[test]
fn a_report_of_many_faults_blames_none_and_names_a_violation_once() {
    let scratch = tempfile::tempdir().unwrap();
    let dir = scratch.path().join("blame");
    std::fs::create_dir_all(&dir).expect("a temporary directory");
    let seed = ["--seed", "27", "--bug", "ClockReadBefore"];
    let mut plan =
        run(Command::new(binary("plait-chaos")).args(["run", "--print-plan"]).args(seed), LIMIT).json();

    // With these clients, the first request that the paused node takes is a read of a counter.
    for (field, value) in [
        ("clients", 4),
        ("keys", 1),
        ("pause_us", 800_000),
        ("read_per_mille", 500),
        ("roam_per_mille", 1000),
    ] {
        plan["loads"][0][field] = value.into();
    }
    let file = dir.join("plan.json");
    std::fs::write(&file, plan.to_string()).expect("a temporary file");

    let large = report(&dir, &[file.to_str().expect("a path in UTF-8")]);
    assert!(!large["title"].to_string().contains("because"), "{}", large["title"]);
    assert_eq!(
        large["violations"].as_array().expect("a list").iter().filter(|v| v["invariant"] == "lease").count(),
        1
    );
    let operations = large["operations"].as_array().expect("a list");
    assert!(operations.iter().all(|op| op["asked"] != "Request" && op["asked"] != "Request, reads only"));

    let [earlier, wrong] = [0, 1].map(|at| {
        let id = &large["violations"][0]["operations"][at]["id"];
        operations.iter().find(|op| op["id"] == *id).expect("both operations are drawn")
    });
    let value = |op: &Value| op["got"].as_str().unwrap().parse::<u64>().unwrap();
    assert!(value(earlier) > value(wrong) && earlier["to_ms"].as_f64() <= wrong["from_ms"].as_f64());

    assert!(large["stories"][0]["safe"][0].to_string().contains("not found valid"), "{}", large["stories"]);
}
