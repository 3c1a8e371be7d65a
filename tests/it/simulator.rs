//! Tests of `plait-chaos` from outside: a seed always gives the same run, and a planted bug is found.

use plait_tests::cluster::{Ran, binary, run};
use plait_tests::need;
use plait_tests::turn::{Company, Turn};
use std::process::Command;
use std::time::Duration;

fn chaos(words: &[&str]) -> Ran {
    let _turn = Turn::take(Company::Shared);
    run(Command::new(binary("plait-chaos")).args(words), Duration::from_secs(300))
}

#[test]
fn a_seed_is_a_run() {
    let first = chaos(&["run", "--seed", "7", "--json"]).ok();
    let second = chaos(&["run", "--seed", "7", "--json"]).ok();
    let (first, second) = (first.json(), second.json());
    assert_eq!(first["verdict"], "valid", "{first}");
    assert!(first["hash"].is_string() && first["hash"] == second["hash"], "{first} and {second}");
    let other = chaos(&["run", "--seed", "8", "--json"]).ok().json();
    assert_ne!(first["hash"], other["hash"], "another seed is another run");
}

/// The simulator finds a bug that only the whole history reveals. It then shrinks the failing run and renders
/// a report.
#[test]
#[ignore = "nightly"]
fn a_lost_update_is_found_made_small_and_drawn() {
    let with_seed = |n| ["--seed", n, "--workload", "list-append", "--bug", "SameOriginSkipped"];
    let run = |seed: &[&str]| chaos(&[&["run", "--json"], seed].concat());
    if !need::met("zoo", run(&with_seed("1")).code != Some(2), "is not built into plait-chaos (feature zoo)")
    {
        return;
    }
    // Try several seeds, because some seeds hit a different anomaly before the lost update.
    let mut seeds = ["1", "2", "3", "4", "5", "6", "7", "8", "9"].map(with_seed).into_iter();
    let seed = seeds.find(|seed| run(seed).json()["violations"][0]["invariant"] == "list-append/lost-update");
    let seed = seed.expect("one of the seeds loses an update");
    let scratch = tempfile::tempdir().unwrap();
    let home = scratch.path().join("shrunk");
    std::fs::create_dir_all(&home).expect("a temporary directory");
    let (plan, page) = (home.join("plan.json"), home.join("report.html"));
    let [plan_name, page_name] = [&plan, &page].map(|path| path.to_str().expect("a path of ours is text"));
    let shrunk = chaos(
        &[&["shrink", "--json", "--runs", "400", "--for", "4m", "--out", plan_name], &seed[..]].concat(),
    );
    assert_eq!(shrunk.code, Some(1), "{shrunk}");
    let ops = shrunk.json()["ops"].as_u64().unwrap_or(u64::MAX);
    assert!((2..=12).contains(&ops), "{ops} transactions are left: {shrunk}");
    let drawn = chaos(&["report", plan_name, "--out", page_name]);
    assert_eq!(drawn.code, Some(1), "{drawn}");
    let text = std::fs::read_to_string(&page).expect("a page");
    assert!(text.contains("lost-update") && text.len() < 2 << 20, "{} bytes", text.len());
}

#[test]
fn a_recorded_seed_is_replayed_and_a_missing_one_is_searched_for() {
    let path = std::env::temp_dir().join(format!("plait-zoo-seeds-{}", std::process::id()));
    let file = path.to_str().expect("a path of ours is text");
    let write = |text: &str| std::fs::write(file, text).expect("a temporary file");
    let zoo = |words: &[&str]| chaos(&[&["zoo", "--ranges", "1"], words].concat());
    let searched = "no recorded seed finds";

    // With `--seeds 0`, only the recorded seed runs.
    write(r#"{"ClockReadBefore": 39}"#);
    assert!(!zoo(&["--replay", file, "--seeds", "0"]).ok().err.contains(searched));
    write(r#"{"ClockReadBefore": 1}"#);
    assert_eq!(zoo(&["--replay", file, "--seeds", "0"]).code, Some(1));

    write(r#"{"ClockReadBefore": 39, "NoSync": null}"#);
    assert!(zoo(&["--record", file, "--bug", "NoSync"]).ok().err.contains(searched));
    let replayed = zoo(&["--replay", file, "--seeds", "0"]).ok();
    assert!(replayed.out.contains("2 of 2 seen"), "{replayed}");

    for text in ["", "{}", r#"{"NoSuchBug": 1}"#, r#"{"NoSync": -1}"#] {
        write(text);
        assert_eq!(zoo(&["--replay", file]).code, Some(2), "{text}");
    }
    std::fs::remove_file(file).expect("it was there");
}

#[test]
fn a_bug_is_planted_in_a_plan_file_too() {
    let path = std::env::temp_dir().join(format!("plait-plan-for-a-bug-{}", std::process::id()));
    let file = path.to_str().expect("a path of ours is text");
    let plan = chaos(&["run", "--seed", "1", "--profile", "calm", "--print-plan"]).ok().out;
    std::fs::write(file, plan).expect("a temporary file");

    let planted = chaos(&["run", "--plan", file, "--bug", "NoSync"]);
    assert_eq!(planted.code, Some(1), "{planted}");
    assert!(planted.out.contains(&format!("shrink --plan {file} --bug NoSync")), "{planted}");

    let sound = chaos(&["run", "--plan", file, "--workload", "transfers"]).ok();
    assert!(sound.err.contains("apply only to a seed"), "{sound}");
    std::fs::remove_file(file).expect("it was there");
}

#[test]
fn nonsense_is_refused() {
    assert_eq!(chaos(&["run", "--seed", "seven"]).code, Some(2));
    assert_eq!(chaos(&["run", "--seed", "7", "--bug", "NoSuchBug"]).code, Some(2));
}
