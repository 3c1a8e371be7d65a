//! Runs each block of `docs/guides/incidents.md` as it is typed, and compares the outcomes with what the page says.

use plait_tests::cluster::Cluster;
use plait_tests::{need, tree};

/// Texts that the output of a block must have. `None`: the page says that it is not for these services.
type Outcome = Option<&'static [&'static str]>;

/// The beginning of each heading, with the outcomes on the real services and on Plait's.
const SECTIONS: &[(&str, Outcome, Outcome)] = &[
    ("Incidents to rehearse", Some(&["is up"]), Some(&["is up"])),
    (
        "A DELETE on a table",
        Some(&["10000 rows", "Valid", "is equal"]),
        Some(&["10000 rows", "Valid", "is equal"]),
    ),
    ("Cron's jobs", Some(&["1205"]), Some(&["1205"])),
    ("An extension brings", Some(&["COUNT(*) 0"]), Some(&["COUNT(*) 1"])),
    ("Two nodes take one lock", Some(&["second 1"]), Some(&["second 0"])),
    ("One node hangs", Some(&["n3 paused", "Valid"]), Some(&["Valid"])),
    ("Two nodes lower one stock", Some(&["1213", "qty 9"]), Some(&["1213", "qty 9"])),
    ("An update is lost", Some(&["both are sold", "qty 9"]), Some(&["1213", "qty 9"])),
    ("A backup makes reads stale", Some(&["qty 10"]), None),
    ("A read on a slow node", None, Some(&["qty 4"])),
    ("The cache fills", Some(&["(integer) 0"]), Some(&["(integer) 1000"])),
    ("A column becomes BIGINT", Some(&["Valid"]), Some(&["Valid"])),
    ("One large transaction", Some(&["80000 rows"]), Some(&["80000 rows"])),
    ("Upserts use up a key", Some(&["167"]), Some(&["167"])),
    ("Two nodes die", Some(&["1047", "COUNT(*) 1"]), None),
    ("A split brain", Some(&["split brain", "equal after"]), None),
    (
        "All nodes crash",
        Some(&["a crash of all nodes loses acknowledged writes", "the database lacks them"]),
        None,
    ),
    ("Requests queue", Some(&["waited"]), Some(&["waited"])),
    ("One node's disk fills", None, Some(&["n1 crashed"])),
];

/// The durations that follow each occurrence of `label`, in seconds.
fn seconds_after(said: &str, label: &str) -> Vec<f64> {
    let duration = |rest: &str| {
        let mut words = rest.split_whitespace();
        let number: f64 = words.next()?.parse().ok()?;
        match words.next()?.trim_end_matches(',') {
            "ms" => Some(number / 1000.0),
            "s" => Some(number),
            "min" => Some(number * 60.0),
            _ => None,
        }
    };
    said.split(label).skip(1).filter_map(duration).collect()
}

/// Returns whether clients have waited where the page says so. These are lower bounds, which a busy machine can't break.
fn shows_its_waits(heading: &str, is_real: bool, said: &str) -> bool {
    let stalls_for = |least: f64| seconds_after(said, "longest pause").iter().any(|pause| *pause >= least);
    match heading {
        "A DELETE on a table" if is_real => stalls_for(1.0),
        // Galera suspects a node after 5 s. Plait waits for the rest of a lease.
        "One node hangs" => stalls_for(if is_real { 4.0 } else { 0.1 }),
        "Requests queue" => {
            let waits = seconds_after(said, "waited");
            waits.len() == 12 && waits.iter().filter(|wait| **wait >= 1.0).count() >= 6
        }
        _ => true,
    }
}

/// The page's cluster has a name of its own, so it must be taken down by that name.
struct Drill(Cluster);

impl Drop for Drill {
    fn drop(&mut self) {
        let _may_be_gone = self.0.shell("plait down --wipe --name drill");
    }
}

fn rehearse(is_real: bool) {
    if !need::program("mariadb") {
        return;
    }
    let drill = Drill(Cluster::new("incidents"));
    let page = std::fs::read_to_string(tree::root().join("docs/guides/incidents.md")).expect("the page");
    let sections: Vec<&str> = page.trim_start_matches("# ").split("\n## ").collect();
    assert_eq!(sections.len(), SECTIONS.len(), "each section has its outcomes here");

    let blocks_of = |section: &str| -> Vec<String> {
        section
            .split("```sh\n")
            .skip(1)
            .filter_map(|rest| rest.split("```").next())
            .map(str::to_owned)
            .collect()
    };
    let functions = blocks_of(sections[0]).pop().expect("the introduction defines them");
    let is_fixed_sleep =
        |line: &&str| line.contains("SLEEP(") || line.contains("sleep ") && !line.contains("until ");
    assert_eq!(page.lines().find(is_fixed_sleep), None, "a step waits for a condition, not for a time");

    let mut missing = Vec::new();
    for (section, (heading, on_real, on_own)) in sections.into_iter().zip(SECTIONS) {
        assert!(section.starts_with(heading), "{heading}");
        let Some(expected) = (if is_real { on_real } else { on_own }) else { continue };
        let blocks = blocks_of(section).concat();
        let blocks = if is_real { blocks } else { blocks.replace("plait up --real sql,cache", "plait up") };

        let ran = drill.0.shell(&format!("export PLAIT_NAME=drill; exec 2>&1\n{functions}{blocks}"));
        let said = ran
            .out
            .split_whitespace()
            .filter(|word| word.chars().any(char::is_alphanumeric))
            .collect::<Vec<_>>()
            .join(" ");
        let lacks =
            ["programs are missing", "can't have a network namespace"].iter().any(|it| said.contains(it));
        if !need::met("real", !lacks, &said) {
            return;
        }
        println!("## {heading}\n{}", ran.out);
        missing.extend(
            expected.iter().filter(|text| !said.contains(**text)).map(|text| format!("{heading}: {text}")),
        );
        if !shows_its_waits(heading, is_real, &said) {
            missing.push(format!("{heading}: its waits"));
        }
    }
    assert!(missing.is_empty(), "these outcomes did not show: {missing:#?}");
}

#[test]
#[ignore = "nightly"]
fn each_incident_shows_on_the_real_services_what_the_page_says() {
    rehearse(true);
}

#[test]
fn each_incident_shows_on_plaits_services_what_the_page_says() {
    rehearse(false);
}
