//! Checks that everything which a release offered is still there.
//!
//! `tests/fixtures/releases/COMMIT.surface` lists a release's commands, options, settings, environment variables,
//! JSON fields, HTTP routes, metrics, SQL variables, gRPC methods and fields, the items of its client library, and its image's defaults.
//! These tests make the same list from the current programs, each a part of it. A part may be longer, but must lack no line.

mod stories;

use crate::commands::{aliases, listed};
use plait_tests::cluster::{Cluster, binary, generous, run};
use plait_tests::need;
use plait_tests::ports::Ports;
use plait_tests::raw::{Raw, Told};
use plait_tests::tree::root;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use stories::Story;

type Surface = BTreeSet<String>;

const LIMIT: Duration = Duration::from_secs(300);
const RELEASES: [&str; 8] =
    ["1ae9333", "f661f95", "5a30c59", "33cc512", "9c9d5b9", "c83cee4", "cf5ece9", "572db7e"];

/// Beginnings of the lines that are gone on purpose. docs/guides/upgrading.md says what replaces them.
const GONE: [&str; 6] = [
    // Access without a login.
    "library client pub fn new(nodes: &[SocketAddr]) ",
    "library admin pub async fn connect(address: SocketAddr,",
    // The two releases give this field different types. With `--since 0` it has the older one.
    "json events: .events[].event.",
    // In every release, only a program that was built in a Git checkout has this field.
    "json simulator chaos shrink: .plan.commit",
    // Transactions are no longer replayed.
    "setting sql.replay",
    "metric plait_local_replays_total ",
];

/// Beginnings of the lines that no story makes: those that need no cluster, and those of the nodes' ports.
const WITHOUT_CLUSTER: [&str; 12] = [
    "command ",
    "variable ",
    "value ",
    "setting ",
    "profile ",
    "workload ",
    "fault ",
    "grpc ",
    "library ",
    "console ",
    "image ",
    "json plait-node config: ",
];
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

/// Adds the subcommands, options and values in the help of a command. `above` holds the options of its parents.
fn commands(words: &[&str], above: &Surface, surface: &mut Surface) {
    let help =
        run(Command::new(binary(words[0])).args(&words[1..]).arg("--help").env("PLAIT_HOME", "/"), LIMIT)
            .ok()
            .out;
    let (command, mut options) = (words.join(" "), above.clone());
    for line in help.lines().map(str::trim) {
        let names =
            line.split([' ', ',']).filter(|word| !word.is_empty()).take_while(|word| word.starts_with('-'));
        let names = names.chain(aliases(line).filter(|name| name.starts_with('-')));
        for name in names.filter(|name| name.len() > 1 && options.insert((*name).to_owned())) {
            surface.insert(format!("command {command} {name}"));
        }
        let after = |start: &str, end: char| Some(line.split_once(start)?.1.split_once(end)?.0);
        let possible = after("[possible values: ", ']').into_iter().flat_map(|values| values.split(", "));
        let values = possible
            .chain(after("- ", ':').into_iter().chain(aliases(line)).filter(|_| line.starts_with("- ")));
        surface.extend(values.map(|value| format!("value {} {value}", words[0])));
    }
    surface.extend(variables(&help));
    for name in listed(&help).flat_map(|(name, line)| aliases(line).chain([name])) {
        surface.insert(format!("command {command} {name}"));
        if !["help", "chaos"].contains(&name) {
            commands(&[words, &[name]].concat(), &options, surface);
        }
    }
}

/// The lines for the environment variables that a text names.
fn variables(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("PLAIT_")).map(|name| format!("variable {name}"))
}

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

    let command = read("client/programs/container-start");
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
    if release_to_record().is_some() && !ran.out.starts_with('{') {
        return Value::Null;
    }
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
    check(story.name, &prefixes(story), &surface);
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
    check(name, &[prefix], &surface);
}

/// The source of the release whose surface is being written, if one is.
pub fn release_to_record() -> Option<PathBuf> {
    std::env::var_os("PLAIT_SURFACE_OF").map(PathBuf::from)
}

fn offered(commit: &str) -> String {
    let path = root().join(format!("tests/fixtures/releases/{commit}.surface"));
    std::fs::read_to_string(path).expect("the list is in the tree")
}

fn begins_with_any(line: &str, prefixes: &[impl AsRef<str>]) -> bool {
    prefixes.iter().any(|prefix| line.starts_with(prefix.as_ref()))
}

/// Checks that `surface` has each line of each release that begins with one of these prefixes.
#[track_caller]
fn check(part: &str, prefixes: &[impl AsRef<str>], surface: &Surface) {
    if let Some(release) = release_to_record() {
        let own = surface.iter().filter(|line| begins_with_any(line, prefixes));
        let text: String = own.map(|line| format!("{line}\n")).collect();
        return std::fs::write(release.join(format!("{part}.surface")), text)
            .expect("its directory can be written");
    }

    let mut checked = 0;
    for commit in RELEASES {
        let offered = offered(commit);
        let due: Vec<&str> = offered.lines().filter(|line| begins_with_any(line, prefixes)).collect();
        checked += due.len();

        let is_kept = |line: &&str| surface.contains(*line) || begins_with_any(line, &GONE);
        let gone: Vec<&str> = due.into_iter().filter(|line| !is_kept(line)).collect();
        assert!(gone.is_empty(), "{commit} offered:\n  {}", gone.join("\n  "));
    }
    assert!(checked > 0, "no release has a line of the part {part}");
}

/// Adds the methods and fields of the gRPC services for clients, and the public items of the client library.
fn declared(source: &Path, surface: &mut Surface) {
    let code = |path: String| {
        let text = std::fs::read_to_string(source.join(path)).unwrap_or_default();
        let words =
            text.lines().flat_map(|line| line.split("//").next().unwrap_or_default().split_whitespace());
        words.collect::<Vec<_>>().join(" ")
    };
    for name in ["admin", "client", "cache", "files"] {
        let mut inside = Vec::new();
        for piece in
            code(format!("proto/proto/plait/{name}/v1/{name}.proto")).split_inclusive(['{', '}', ';'])
        {
            match piece.trim().split_at(piece.trim().len().saturating_sub(1)) {
                (head, "{") => inside.push(head.trim().to_owned()),
                (item, ";") if !inside.is_empty() => {
                    surface.insert(format!("grpc {name} {}: {item}", inside[0]));
                }
                (_, "}") => drop(inside.pop()),
                _ => {}
            }
        }
    }
    // A release has the library in `client` itself.
    let library = if source.join("client/library").exists() { "client/library" } else { "client" };
    for module in ["admin", "client", "error", "link", "script"] {
        for item in code(format!("{library}/src/{module}.rs")).split(" pub ").skip(1) {
            let ends: &[char] =
                if item.contains("fn ") && !item.split(' ').next().is_some_and(|w| w.ends_with(':')) {
                    &['{']
                } else {
                    &['{', ',', ';']
                };
            let head =
                item.split(ends).next().unwrap_or_default().trim().replace("( ", "(").replace(", )", ")");
            surface.insert(format!("library {module} pub {head}"));
        }
    }
    let console =
        if source.join("client/cluster").exists() { "client/cluster/console" } else { "client/console" };
    let routes = code(format!("{console}/src/routes.rs"));
    let paths = routes.split(".route(").skip(1).filter_map(|rest| rest.split('"').nth(1));
    surface.extend(paths.map(|path| format!("console {path}")));

    let top = code("client/src/lib.rs".to_owned());
    for item in top.split(';').filter_map(|item| Some(item.split_once("pub ")?.1)) {
        let names = item.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty());
        let skipped = if item.starts_with("use ") { 2 } else { 1 };
        surface.extend(names.skip(skipped).map(|name| format!("library exports {name}")));
    }
}

fn all_commands() -> Surface {
    let mut surface = Surface::new();
    for program in ["plait", "plait-node", "plait-chaos", "plait-bench"] {
        commands(&[program], &Surface::new(), &mut surface);
    }
    surface
}

#[test]
fn commands_settings_and_types_are_kept() {
    let mut surface = all_commands();
    names(&mut surface);
    let source = release_to_record().unwrap_or_else(root);
    declared(&source, &mut surface);
    image(&source, &mut surface);
    check("names", &WITHOUT_CLUSTER, &surface);
}

#[test]
fn routes_metrics_and_variables_are_kept() {
    let mut surface = Surface::new();
    ports(&Cluster::up("surface"), &mut surface);
    check("ports", &OF_PORTS, &surface);
}

#[test]
fn each_line_of_each_release_is_checked_by_some_test() {
    let mut checked: Vec<String> = stories::ALL.iter().flat_map(prefixes).collect();
    checked.extend(WITHOUT_CLUSTER.into_iter().chain(OF_PORTS).chain(OF_OTHER_TESTS).map(str::to_owned));
    for commit in RELEASES {
        let offered = offered(commit);
        let unchecked: Vec<&str> = offered.lines().filter(|line| !begins_with_any(line, &checked)).collect();
        assert!(offered.lines().count() > 500 && unchecked.is_empty(), "{commit}: {unchecked:#?}");
    }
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
