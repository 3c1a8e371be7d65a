//! Checks that the programs have each name that the docs promise, and that `commands.rs` does not guard.
//!
//! `surface/documented.txt` lists the JSON fields, settings, HTTP routes, metrics, SQL variables and defaults of the image that the
//! docs name. These tests make such a list from the programs, each a part of it. A part may be longer, but must lack no line.

mod stories;

use plait_tests::cluster::{Cluster, binary, generous, run};
use plait_tests::need;
use plait_tests::ports::Ports;
use plait_tests::raw::{Raw, Told};
use plait_tests::tree::root;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use stories::Story;

type Surface = BTreeSet<String>;

const LIMIT: Duration = Duration::from_secs(300);
const DOCUMENTED: &str = include_str!("surface/documented.txt");

/// Beginnings of the lines that no story makes: those that need no cluster, and those of the nodes' ports.
const WITHOUT_CLUSTER: [&str; 6] =
    ["setting ", "profile ", "workload ", "fault ", "image ", "json plait-node config: "];
const OF_PORTS: [&str; 3] = ["route ", "metric ", "sql "];
/// Beginnings of the lines that tests give to [`check_document`].
const OF_OTHER_TESTS: [&str; 10] = [
    "json attach: ",
    "json run: ",
    "json sweep-doubled: ",
    "json sweep-check: ",
    "json sweep-valid: ",
    "json sweep-accepted: ",
    "json aimed: ",
    "json grade-starter: ",
    "json grade-solution: ",
    "json grade-export: ",
];
const LEASE_FACTS: &str = "json lease_usable: ";

/// Fields whose own fields depend on what happened in the run.
const VARYING: [&str; 11] = [
    ".facts",
    ".no_because",
    ".not_checked",
    ".plan.faults",
    ".coverage",
    "chaos live: .workloads[].errors",
    "jobs cancel: .result",
    "jobs cancel: .steps",
    "jobs wait: .result",
    "jobs wait: .steps",
    ".seeds_with_mark",
];

/// Adds what a Compose file relies on: the image's user, directories and ports, and the defaults of its command.
fn image(source: &Path, surface: &mut Surface) {
    let read = |path: &str| std::fs::read_to_string(source.join(path)).expect("it is in the tree");

    // A user may be named by the number that the image gives it.
    let mut recipe = read("Containerfile");
    if recipe.contains("useradd --uid 1000 ") {
        let name = recipe
            .lines()
            .find(|line| line.contains("useradd"))
            .unwrap()
            .split_whitespace()
            .rfind(|it| *it != "\\");
        recipe = recipe.replace("\nUSER 1000\n", &format!("\nUSER {}\n", name.unwrap()));
    }

    for (instruction, values) in recipe.lines().filter_map(|line| line.split_once(' ')) {
        if ["USER", "WORKDIR", "VOLUME", "EXPOSE", "CMD"].contains(&instruction) {
            surface.extend(values.split(' ').map(|value| format!("image {instruction} {value}")));
        }
    }

    let command = read("cli/programs/container-start");
    let defaults = command.split("${").skip(1).filter_map(|rest| rest.split_once('}'));
    surface.extend(defaults.map(|(default, _)| format!("image default {default}")));
}

fn fields(document: &Value, path: &str, surface: &mut Surface) {
    match document {
        _ if VARYING.iter().any(|name| path.ends_with(name)) => {}
        Value::Array(items) => items.iter().for_each(|item| fields(item, &format!("{path}[]"), surface)),
        Value::Object(named) => {
            for (name, value) in named {
                surface.insert(format!("{path}.{name}"));
                fields(value, &format!("{path}.{name}"), surface);
            }
        }
        _ => {}
    }
}

/// Adds the names of settings, and those of the simulator's workloads and faults.
fn names(surface: &mut Surface) {
    let json = |program, words: &[&str]| {
        run(Command::new(binary(program)).args(words).arg("--json"), LIMIT).ok().json()
    };
    let keys = json("plait-node", &["config", "--keys"]);
    fields(&keys, "json plait-node config: ", surface);
    let list = json("plait-chaos", &["list"]);
    for (kind, items) in [
        ("setting", &keys["keys"]),
        ("profile", &list["profiles"]),
        ("workload", &list["workloads"]),
        ("fault", &list["faults"]),
    ] {
        let names = items.as_array().expect("a list").iter().map(|item| item.get("key").unwrap_or(item));
        surface.extend(names.map(|name| format!("{kind} {}", name.as_str().expect("a name"))));
    }
}

/// Adds what the ports of a node offer.
fn ports(cluster: &Cluster, surface: &mut Surface) {
    for route in ["/metrics", "/livez", "/readyz", "/primaryz"] {
        let answer = plait_tests::http::get(cluster.admin_port(1), route).expect("the node answers");
        surface.extend((!answer.starts_with("HTTP/1.1 404")).then(|| format!("route {route}")));
        let metrics = answer.lines().filter_map(|line| line.strip_prefix("# TYPE "));
        surface.extend(metrics.map(|metric| format!("metric {metric}")));
    }
    for what in ["STATUS", "VARIABLES"] {
        let Told::Rows(rows) = Raw::open(cluster, 1).query(&format!("SHOW {what}")) else {
            panic!("SHOW {what}")
        };
        surface
            .extend(rows.iter().filter_map(|row| row[0].as_ref()).map(|name| format!("sql {what} {name}")));
    }
}

/// Runs one command of a story, and returns its document. `plait play` prints it and goes on serving.
fn document(mut plait: Command, command: &str) -> Value {
    if command.starts_with("play") {
        let mut child = plait.stdout(Stdio::piped()).spawn().expect("plait starts");
        let line = BufReader::new(child.stdout.take().expect("it is piped")).lines().next();
        child.kill().and_then(|()| child.wait()).expect("it is our child");
        return serde_json::from_str(&line.expect("a line").expect("UTF-8")).expect("JSON");
    }

    // A verdict other than "valid" has the same fields, so the exit code does not matter.
    let ran = run(&mut plait, LIMIT);
    let document = ran.json();
    assert_eq!(document["schema"] == "plait.error/1", command == "kill n7", "plait {command}: {ran}");
    document
}

/// Runs a story, and checks the fields of its documents.
fn check_story(story: &Story) {
    let cluster = Cluster::new(story.name);
    // Environments and labs take further blocks, and a benchmark's peer takes the last.
    let ports = Ports::take(5);
    let work = cluster.home.join("shop");
    std::fs::create_dir(&work).expect("a directory");
    std::fs::write(cluster.home.join("note.txt"), "a note").expect("a file");
    std::fs::write(cluster.home.join("s.plait"), "a> DO 1\ncheck> SELECT 1").expect("a file");

    let mut surface = Surface::new();
    for command in story.commands() {
        let line =
            command.replace("PEER", &(ports.base + 400).to_string()).replace("note.txt", "../note.txt");
        let mut plait = generous(binary("plait"));
        plait.arg("--json").args(line.split(' ')).current_dir(&work);
        plait
            .env("PLAIT_HOME", &cluster.home)
            .env("PLAIT_NAME", "t")
            .env("PLAIT_PORT_BASE", ports.base.to_string());

        let document = document(plait, command);
        fields(&document, &story.prefix(command), &mut surface);
        let events = document["events"].as_array().into_iter().flatten().map(|one| &one["event"]);
        for event in events.filter(|event| event["event"] == "lease_usable") {
            fields(&event["facts"], LEASE_FACTS, &mut surface);
        }
    }
    check(&prefixes(story), &surface);
}

fn prefixes(story: &Story) -> Vec<String> {
    let mut all: Vec<String> = story.commands().map(|command| story.prefix(command)).collect();
    if story.name == stories::CLUSTER.name {
        all.push(LEASE_FACTS.to_owned());
    } else {
        // Other stories only begin with this command.
        all.retain(|prefix| prefix != "json up: ");
    }
    all
}

/// Checks the document of a command that another test has run.
pub fn check_document(name: &str, document: &Value) {
    let (prefix, mut surface) = (format!("json {name}: "), Surface::new());
    fields(document, &prefix, &mut surface);
    check(&[prefix], &surface);
}

fn begins_with_any(line: &str, prefixes: &[impl AsRef<str>]) -> bool {
    prefixes.iter().any(|prefix| line.starts_with(prefix.as_ref()))
}

/// Checks that `surface` has each documented line that begins with one of these prefixes.
#[track_caller]
fn check(prefixes: &[impl AsRef<str>], surface: &Surface) {
    let due = DOCUMENTED.lines().filter(|line| begins_with_any(line, prefixes));
    let (kept, gone): (Vec<&str>, Vec<&str>) = due.partition(|line| surface.contains(*line));

    assert!(gone.is_empty(), "the docs name:\n  {}", gone.join("\n  "));
    assert!(!kept.is_empty(), "the list has no line of this part");
}

#[test]
fn settings_and_the_image_are_kept() {
    let mut surface = Surface::new();
    names(&mut surface);
    image(&root(), &mut surface);
    check(&WITHOUT_CLUSTER, &surface);
}

#[test]
fn routes_metrics_and_variables_are_kept() {
    let mut surface = Surface::new();
    ports(&Cluster::up("surface"), &mut surface);
    check(&OF_PORTS, &surface);
}

#[test]
fn each_documented_line_is_checked_by_some_test() {
    let mut checked: Vec<String> = stories::ALL.iter().flat_map(prefixes).collect();
    checked.extend(WITHOUT_CLUSTER.into_iter().chain(OF_PORTS).chain(OF_OTHER_TESTS).map(str::to_owned));
    let unchecked: Vec<&str> = DOCUMENTED.lines().filter(|line| !begins_with_any(line, &checked)).collect();
    assert_eq!(unchecked, [""; 0]);
}

#[test]
fn each_command_is_in_a_story() {
    let reference =
        std::fs::read_to_string(root().join("docs/reference/commands.md")).expect("the page is in the tree");
    let names = reference
        .lines()
        .filter(|line| line.starts_with("##"))
        .filter_map(|line| line.split_once("# plait "));
    let told: Vec<&str> = stories::ALL.iter().flat_map(Story::commands).chain(stories::ELSEWHERE).collect();
    let is_told =
        |name: &&str| told.iter().any(|command| format!("{command} ").starts_with(&format!("{name} ")));
    let untold: Vec<&str> = names.map(|(_, name)| name).filter(|name| !is_told(name)).collect();
    assert_eq!(untold, [""; 0]);
}

#[test]
fn the_fields_of_a_cluster_are_kept() {
    check_story(&stories::CLUSTER);
}

/// `plait run` prints no document. It offers variables to its command.
#[test]
fn the_variables_of_a_run_are_kept() {
    let cluster = Cluster::new("run-variables");
    let ran = cluster.shell("env -i PLAIT_HOME=. PATH=\"$PATH\" plait run --timing-scale 4 -- env").ok();
    let variables: Value = ran.out.lines().filter_map(|line| line.split_once('=')).collect();
    if need::met("fuse", variables["PLAIT_FILES"].is_string(), "can't be used here") {
        check_document("run", &variables);
    }
}

#[test]
fn the_fields_of_the_tools_are_kept() {
    check_story(&stories::TOOLS);
}

#[test]
fn the_fields_of_the_simulator_are_kept() {
    check_story(&stories::SIMULATOR);
}

#[test]
fn the_fields_of_labs_are_kept() {
    check_story(&stories::LAB);
}

#[test]
fn the_fields_of_backups_are_kept() {
    if need::on_path("restic") {
        check_story(&stories::BACKUP);
    }
}

#[test]
fn the_fields_of_the_site_are_kept() {
    if need::site() {
        check_story(&stories::SITE);
    }
}

#[test]
fn the_fields_of_projects_are_kept() {
    if need::site() && need::on_path("restic") {
        check_story(&stories::PROJECT);
    }
}

#[test]
fn the_fields_of_the_real_services_are_kept() {
    if need::on_path("mariadbd") && need::on_path("redis-server") {
        check_story(&stories::REAL);
    }
}

/// This is slow on a busy machine, because a benchmark first waits up to 30 s for a quiet one.
#[test]
#[ignore = "nightly"]
fn the_fields_of_the_benchmarks_are_kept() {
    if ["mariadbd", "redis-server", "sysbench"].into_iter().all(need::on_path) {
        check_story(&stories::BENCH);
    }
}
