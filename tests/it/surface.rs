//! Checks that everything which a release offered is still there.
//!
//! `tests/fixtures/releases/COMMIT.surface` lists a release's commands, options, settings, environment variables,
//! JSON fields, HTTP routes, metrics, SQL variables, gRPC methods and fields, and the items of its client library.
//! This test makes the same list from the current programs. It may be longer, but must lack no line.
//! docs/upgrading.md says how the list of a release is written.

use crate::commands::{aliases, listed};
use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::need;
use plait_tests::tree::root;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

type Surface = BTreeSet<String>;

const LIMIT: Duration = Duration::from_secs(30);

/// Beginnings of the lines that are gone on purpose. docs/upgrading.md says what replaces them.
const GONE: [&str; 3] = [
    // Access without a login.
    "library client pub fn new(nodes: &[SocketAddr]) ",
    "library admin pub async fn connect(address: SocketAddr,",
    // The two releases give this field different types. With `--since 0` it has the older one.
    "json events: .events[].event.",
];

/// The commands whose JSON documents are listed, in the order in which they run.
const STORY: &str = "status, ls, env, doctor, config show, config explain, config check, events, events --since 0, \
    logs, version, wait, sql -e SELECT/**/1, debug log n1, cache SET a 1, files mkdir var/d, files ls var, \
    files stat var/d, files df, files heal, files scrub, load bank --for 1s, load counter --for 1s, \
    bench txn --for 1s --clients 2, cut n1>n2, slow n1-n2 --delay 1ms, drop n1>n2 --loss 1%, \
    throttle n1-n2 --rate 1mbit, clock n1 +1h, status, heal, pause n3, resume n3, wait, stop n3, start n3, kill n3, \
    start n3, drill kill, explain, jobs, rotate, backup create, backup ls, backup verify, backup prune, lab ls, \
    site up, site status, site scale --web 1, site down, power-off n3, chaos list, chaos run --seed 1, down";

/// Fields whose own fields depend on what happened in the run.
const VARYING: [&str; 5] = [".facts", ".no_because", ".not_checked", ".plan.faults", ".coverage"];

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
        surface.extend(after("[env: ", '=').map(|name| format!("variable {name}")));
        let possible = after("[possible values: ", ']').into_iter().flat_map(|values| values.split(", "));
        let values = possible
            .chain(after("- ", ':').into_iter().chain(aliases(line)).filter(|_| line.starts_with("- ")));
        surface.extend(values.map(|value| format!("value {} {value}", words[0])));
    }
    for name in listed(&help).flat_map(|(name, line)| aliases(line).chain([name])) {
        surface.insert(format!("command {command} {name}"));
        if !["help", "chaos"].contains(&name) {
            commands(&[words, &[name]].concat(), &options, surface);
        }
    }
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

/// Adds what a running cluster offers.
fn running(surface: &mut Surface) {
    let cluster = Cluster::new("surface");
    fields(&cluster.start(), "json up: ", surface);
    for route in ["/metrics", "/livez", "/readyz", "/primaryz"] {
        let mut stream =
            std::net::TcpStream::connect(("127.0.0.1", cluster.admin_port(1))).expect("the node listens");
        let mut answer = String::new();
        write!(stream, "GET {route} HTTP/1.0\r\n\r\n")
            .and_then(|()| stream.read_to_string(&mut answer))
            .expect("HTTP");
        surface.extend((!answer.starts_with("HTTP/1.0 404")).then(|| format!("route {route}")));
        let metrics = answer.lines().filter_map(|line| line.strip_prefix("# TYPE "));
        surface.extend(metrics.map(|metric| format!("metric {metric}")));
    }
    for what in ["STATUS", "VARIABLES"] {
        let shown =
            run(plait_tests::sql::client(&cluster, 1).args(["-e", &format!("SHOW {what}")]), LIMIT).ok().out;
        surface.extend(
            shown.lines().filter_map(|line| line.split('\t').next()).map(|name| format!("sql {what} {name}")),
        );
    }
    fields(&cluster.plait(&["kill", "n7", "--json"]).json(), "json error: ", surface);
    for line in STORY.split(", ") {
        let mut plait = Command::new(binary("plait"));
        plait.arg("--json").args(line.split(' ')).env("PLAIT_HOME", &cluster.home).env("PLAIT_NAME", "t");
        // A verdict other than "valid" has the same fields. A command that a release lacks adds nothing.
        let document: Value = serde_json::from_str(&run(&mut plait, LIMIT * 3).out).unwrap_or_default();
        if document["schema"] != "plait.error/1" {
            let name: Vec<&str> = line.split(' ').take(2).collect();
            fields(&document, &format!("json {}: ", name.join(" ")), surface);
        }
        let events = document["events"].as_array().into_iter().flatten().map(|one| &one["event"]);
        for event in events.filter(|event| event["event"] == "lease_usable") {
            fields(&event["facts"], "json lease_usable: ", surface);
        }
    }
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
    let top = code("client/src/lib.rs".to_owned());
    for item in top.split(';').filter_map(|item| Some(item.split_once("pub ")?.1)) {
        let names = item.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty());
        let skipped = if item.starts_with("use ") { 2 } else { 1 };
        surface.extend(names.skip(skipped).map(|name| format!("library exports {name}")));
    }
}

#[test]
fn nothing_that_a_release_offered_is_gone() {
    if !(need::program("mariadb") && need::on_path("restic") && need::site()) {
        return;
    }
    let release = std::env::var_os("PLAIT_SURFACE_OF").map(PathBuf::from);
    let mut surface = Surface::new();
    for program in ["plait", "plait-node", "plait-chaos", "plait-bench"] {
        if binary("plait").with_file_name(program).exists() {
            commands(&[program], &Surface::new(), &mut surface);
        }
    }
    names(&mut surface);
    running(&mut surface);
    declared(release.as_deref().unwrap_or(&root()), &mut surface);
    if let Some(release) = release {
        let text: String = surface.iter().map(|line| format!("{line}\n")).collect();
        return std::fs::write(release.join("surface"), text)
            .expect("the release's directory can be written");
    }
    for commit in ["1ae9333", "f661f95", "5a30c59"] {
        let path = root().join(format!("tests/fixtures/releases/{commit}.surface"));
        let offered = std::fs::read_to_string(path).expect("the list is in the tree");
        let kept = |line: &&str| surface.contains(*line) || GONE.iter().any(|start| line.starts_with(start));
        let gone: Vec<&str> = offered.lines().filter(|line| !kept(line)).collect();
        assert!(
            offered.lines().count() > 500 && gone.is_empty(),
            "{commit} offered:\n  {}",
            gone.join("\n  ")
        );
    }
}
