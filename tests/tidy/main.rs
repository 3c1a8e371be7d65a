//! Tests the source code itself: rules of this project that a program can check.
//!
//! Each test is named after its rule. If it fails, it lists every line that breaks the rule.

mod layers;
mod links;
mod removals;
mod systems;

use plait_tests::tree::{Source, root, sources};
use std::collections::BTreeSet;

/// Directories of pure code, which depends only on its inputs. Such code uses no clock, socket, file, thread
/// or random source, and never iterates in random order.
const PURE: [&str; 13] = [
    "node/base",
    "node/consensus",
    "node/store",
    "node/sql",
    "node/cache",
    "node/files",
    "node/replica",
    "node/wire",
    "chaos/load",
    "chaos/check",
    "client/cluster/story",
    "chaos/stage",
    "learn/play",
];

/// Crates that a pure crate must not use, because each has a clock, a thread, a socket, a file or a random source.
const IMPURE_CRATES: &[&str] = &[
    "tokio",
    "tokio-stream",
    "tonic",
    "prost",
    "hyper",
    "hyper-util",
    "axum",
    "tower",
    "sled",
    "libc",
    "rustix",
    "nix",
    "rand",
    "getrandom",
    "tracing",
    "tracing-subscriber",
    "clap",
    "anyhow",
    "turmoil",
    "chrono",
    "jiff",
    "time",
];

/// Words that are banned in the code of a pure crate. Clippy bans most of them too, but this test also checks
/// macros and feature-gated code.
const IMPURE_WORDS: &[&str] = &[
    "Instant::now",
    "SystemTime",
    "std::fs",
    "std::net",
    "std::thread",
    "std::env",
    "std::process",
    "HashMap",
    "HashSet",
    "RandomState",
    "tokio::",
    "println!",
    "eprintln!",
];

/// Fails if `found` is not empty, and prints the rule's name and all violations.
fn none(rule: &str, found: Vec<String>) {
    assert!(found.is_empty(), "{rule}:\n  {}", found.join("\n  "));
}

fn manifests() -> Vec<(String, toml::Table)> {
    let manifests =
        sources().into_iter().filter(|source| source.path.ends_with("Cargo.toml") && !source.is_generated());
    manifests.map(|source| (source.path, source.text.parse().expect("a manifest is TOML"))).collect()
}

fn names(manifest: &toml::Table, table: &str) -> Vec<String> {
    manifest.get(table).and_then(|t| t.as_table()).map(|t| t.keys().cloned().collect()).unwrap_or_default()
}

#[test]
fn pure_rooms_import_nothing_impure() {
    let mut found = Vec::new();
    for (path, manifest) in manifests() {
        if path.strip_suffix("/Cargo.toml").is_some_and(|room| PURE.contains(&room)) {
            let depends = names(&manifest, "dependencies");
            let impure = depends
                .iter()
                .filter(|other| IMPURE_CRATES.contains(&other.as_str()) || *other == "plait-system");
            found.extend(impure.map(|other| format!("{path}: {other}")));
        }
    }
    none("a pure room imports no crate with a clock, a thread, a socket or a file", found);
}

#[test]
fn pure_rooms_share_one_clippy_toml() {
    let read = |room: &str| {
        let path = root().join(room).join("clippy.toml");
        std::fs::read_to_string(&path).unwrap_or_else(|why| panic!("{}: {why}", path.display()))
    };
    let first = read(PURE[0]);
    for word in ["Instant::now", "SystemTime::now", "thread::spawn", "HashMap", "fs::File", "TcpStream"] {
        assert!(first.contains(word), "the pure rooms' clippy.toml bans {word}");
    }
    let differs = PURE.iter().filter(|room| read(room) != first);
    none(
        "the pure rooms' clippy.toml is one text",
        differs.map(|room| format!("{room}/clippy.toml")).collect(),
    );
}

/// True if an `allow(clippy::disallowed…)` a few lines above permits the banned word. That attribute gives
/// the reason.
fn is_allowed(source: &Source, line: usize) -> bool {
    let before = source.lines().skip(line.saturating_sub(9)).take(9.min(line));
    before.into_iter().any(|(_, text)| text.contains("clippy::disallowed"))
}

#[test]
fn pure_rooms_are_pure() {
    let mut found = Vec::new();
    for source in sources().iter().filter(|s| s.is_rust() && !s.is_test()) {
        let inside = |room: &&str| source.path.strip_prefix(room).is_some_and(|rest| rest.starts_with('/'));
        if !PURE.iter().any(inside) || source.path == "learn/play/build.rs" {
            continue;
        }
        for (number, line) in source.lines() {
            let code = line.split("//").next().unwrap_or_default();
            for word in IMPURE_WORDS.iter().filter(|word| code.contains(**word)) {
                if !is_allowed(source, number) {
                    found.push(format!("{}:{number}: {word}", source.path));
                }
            }
        }
    }
    none(
        "a pure room has no clock, file, socket, thread, environment, output, or map in random order",
        found,
    );
}

#[test]
fn raft_stays_inside_consensus() {
    let may =
        |path: &str| ["node/consensus/", "proto/gen/", "tests/tidy"].iter().any(|p| path.starts_with(p));
    let outside = |s: &&Source| s.is_rust() && !s.is_generated() && !may(&s.path);
    let mut found = Vec::new();
    for source in sources().iter().filter(outside) {
        for (number, line) in source.lines() {
            if ["use raft::", " raft::", "(raft::", "eraftpb", "use protobuf", "RawNode"]
                .iter()
                .any(|w| line.contains(w))
            {
                found.push(format!("{}:{number}: {}", source.path, line.trim()));
            }
        }
    }
    for (path, manifest) in manifests().into_iter().filter(|(path, _)| !may(path)) {
        let raft =
            names(&manifest, "dependencies").into_iter().filter(|name| name == "raft" || name == "protobuf");
        found.extend(raft.map(|name| format!("{path}: {name}")));
    }
    none("types of the raft crate are seen in node/consensus alone", found);
}

#[test]
fn each_file_says_what_it_is() {
    let sources = sources();
    let code = sources.iter().filter(|s| s.is_rust() && !s.is_generated());
    let silent = code.filter(|s| !s.text.trim_start().starts_with("//!"));
    none("a file begins with what it is (//!)", silent.map(|s| s.path.clone()).collect());
}

#[test]
fn files_are_short_enough_to_read() {
    const LINES_MAX: usize = 700;
    let sources = sources();
    let code = sources.iter().filter(|s| s.is_rust() && !s.is_generated());
    let long = code.filter(|s| s.text.lines().count() > LINES_MAX);
    none(
        "a file has at most 700 lines",
        long.map(|s| format!("{}: {} lines", s.path, s.text.lines().count())).collect(),
    );
}

#[test]
fn functions_are_short_enough_to_read() {
    const LINES_MAX: usize = 120;
    let mut found = Vec::new();
    for source in sources().iter().filter(|s| s.is_rust() && !s.is_generated()) {
        let lines: Vec<&str> = source.text.lines().collect();
        for (at, line) in lines.iter().enumerate() {
            let mut words = line.split_whitespace();
            if words.find(|word| !word.starts_with("pub") && *word != "async") != Some("fn")
                || !line.ends_with(['{', '('])
            {
                continue;
            }
            let end = format!("{}}}", &line[..line.len() - line.trim_start().len()]);
            let length = lines[at..].iter().position(|line| *line == end).unwrap_or(0);
            if length >= LINES_MAX
                && !lines[..at].iter().rev().take(3).any(|line| line.contains("is long because"))
            {
                found.push(format!("{}:{}: {length} lines", source.path, at + 1));
            }
        }
    }
    none("a function has at most 120 lines, or a comment that it `is long because` …", found);
}

/// The only reason for which `cargo test` may leave a test out. `tests/run nightly` or a soak runs such tests.
const NIGHTLY: &str = "#[ignore = \"nightly\"]";

#[test]
fn nothing_is_left_unfinished() {
    let words = ["todo!(", "unimplemented!(", "FIXME", "XXX", "dbg!(", "#[ignore"];
    let mut found = Vec::new();
    for source in sources().iter().filter(|s| s.path != "tests/tidy/main.rs" && !s.is_generated()) {
        for (number, line) in source.lines().filter(|(_, line)| line.trim() != NIGHTLY) {
            let hits = words.iter().filter(|word| line.contains(*word));
            found.extend(hits.map(|word| format!("{}:{number}: {word}", source.path)));
        }
    }
    none("no unfinished code, and no test that is switched off", found);
}

/// Files must not mention paths or hosts that exist on only one machine.
#[test]
fn no_file_names_a_machine() {
    let folders = ["home", "root", "Users", "work", "farm"].map(|name| format!("/{name}/"));
    let hosts = [".internal/", "192.168.", "//10.", "crates-mirror"].map(str::to_owned);
    let words: Vec<String> = folders.into_iter().chain(hosts).collect();
    let mut found = Vec::new();
    for source in sources().iter().filter(|s| s.path != "tests/tidy/main.rs") {
        for (number, line) in source.lines() {
            let hits = words.iter().filter(|word| line.contains(word.as_str()));
            found.extend(hits.map(|word| format!("{}:{number}: {word}", source.path)));
        }
    }
    none("no path or host of one machine", found);
}

/// Tests must wait for a condition with a deadline. Only `plait_tests::wait` may sleep between two checks.
#[test]
fn tests_wait_for_conditions() {
    // In these, all processes stand still for a time, as in a closed laptop.
    const HOLD_A_FAULT: [&str; 2] = ["tests/it/durability.rs", "tests/it/contents.rs"];
    let mut found = Vec::new();
    for source in sources().iter().filter(|s| s.is_rust() && s.is_test()) {
        if matches!(source.path.as_str(), "tests/src/wait.rs" | "tests/tidy/main.rs") {
            continue;
        }
        for (number, line) in source.lines() {
            let holds = line.contains("hold_fault(") && !HOLD_A_FAULT.contains(&source.path.as_str());
            if holds || line.contains("thread::sleep(") || line.contains("time::sleep(") {
                found.push(format!("{}:{number}: {}", source.path, line.trim()));
            }
        }
    }
    none("a test waits for a condition, not for a time", found);
}

#[test]
fn crates_share_the_workspace_rules() {
    let mut found = Vec::new();
    for (path, manifest) in manifests() {
        let Some(package) = manifest.get("package").and_then(|p| p.as_table()) else { continue };
        if manifest.contains_key("workspace") && path != "Cargo.toml" {
            continue;
        }
        if manifest.get("lints").and_then(|l| l.get("workspace")).and_then(|w| w.as_bool()) != Some(true) {
            found.push(format!("{path}: [lints] workspace = true is missing"));
        }
        for field in ["version", "edition", "rust-version", "license", "publish"] {
            if package.get(field).and_then(|f| f.get("workspace")).and_then(|w| w.as_bool()) != Some(true) {
                found.push(format!("{path}: {field}.workspace = true is missing"));
            }
        }
        if !package.contains_key("description") {
            found.push(format!("{path}: no description"));
        }
    }
    none("every crate follows the workspace", found);
}

/// Unsafe code needs a comment `SAFETY` with the reason why it is sound.
#[test]
fn unsafe_code_gives_its_reason() {
    let mut found = Vec::new();
    for source in sources().iter().filter(|s| s.is_rust() && s.path != "tests/tidy/main.rs") {
        let lines: Vec<&str> = source.text.lines().collect();
        for (i, line) in lines.iter().enumerate() {
            let code = line.split("//").next().unwrap_or_default();
            if (code.contains("unsafe {") || code.contains("unsafe impl") || code.contains("unsafe fn"))
                && !lines[i.saturating_sub(6)..=i]
                    .iter()
                    .any(|before| before.contains("SAFETY") || before.contains("# Safety"))
            {
                found.push(format!("{}:{}: {}", source.path, i + 1, line.trim()));
            }
        }
    }
    none("an unsafe block has a SAFETY comment above it", found);
}

/// Every package must come from the public registry and have a licence that deny.toml accepts. `cargo deny`,
/// if installed, makes the same check.
#[test]
fn dependencies_have_licences_we_accept() {
    let text = std::fs::read_to_string(root().join("deny.toml")).expect("deny.toml is in the tree");
    let deny: toml::Table = text.parse().expect("deny.toml is TOML");
    let strings = |table: &str, key: &str| -> BTreeSet<String> {
        let list =
            deny.get(table).and_then(|t| t.get(key)).and_then(|l| l.as_array()).cloned().unwrap_or_default();
        list.iter()
            .filter_map(|item| {
                item.as_str().or_else(|| item.get("crate").and_then(|c| c.as_str())).map(str::to_owned)
            })
            .collect()
    };
    let accepted = strings("licenses", "allow");
    let banned = strings("bans", "deny");
    assert!(!accepted.is_empty() && !banned.is_empty(), "deny.toml lists licences and banned crates");
    let output = std::process::Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--locked"])
        // Cargo downloads the packages that the build has not needed. Those for other operating systems are left out.
        .args(["--filter-platform", "x86_64-unknown-linux-gnu"])
        .current_dir(root())
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "cargo metadata: {}", String::from_utf8_lossy(&output.stderr));
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).expect("cargo metadata is JSON");
    let packages = metadata["packages"].as_array().expect("a list of packages");
    assert!(packages.len() > 20, "cargo metadata lists our dependencies");
    let mut found = Vec::new();
    for package in packages {
        let (name, version) =
            (package["name"].as_str().unwrap_or("?"), package["version"].as_str().unwrap_or("?"));
        let licence = package["license"].as_str().unwrap_or("none stated");
        if !is_accepted(licence, &accepted) {
            found.push(format!("{name} {version}: licence {licence}"));
        }
        if banned.contains(name) {
            found.push(format!("{name} {version}: banned by deny.toml"));
        }
        match package["source"].as_str() {
            None | Some("registry+https://github.com/rust-lang/crates.io-index") => {}
            Some(other) => found.push(format!("{name} {version}: from {other}")),
        }
    }
    none("licences, bans and sources (deny.toml)", found);
}

/// True if accepted licences alone satisfy the SPDX expression. `/` is an old way to write `OR`.
fn is_accepted(expression: &str, accepted: &BTreeSet<String>) -> bool {
    let parsed = spdx::Expression::parse_mode(expression, spdx::ParseMode::LAX);
    parsed.is_ok_and(|parsed| parsed.evaluate(|licence| accepted.contains(&licence.to_string())))
}

#[test]
fn licence_expressions_are_read_right() {
    let accepted = ["MIT", "Apache-2.0", "Apache-2.0 WITH LLVM-exception"].map(str::to_owned).into();
    for good in [
        "MIT",
        "MIT/Apache-2.0",
        "GPL-2.0 OR MIT",
        "(MIT OR GPL-3.0) AND Apache-2.0",
        "Apache-2.0 WITH LLVM-exception",
    ] {
        assert!(is_accepted(good, &accepted), "{good}");
    }
    for bad in ["GPL-2.0", "MIT AND GPL-2.0", "(MIT AND GPL-3.0) OR AGPL-3.0", "none stated", "", "(MIT"] {
        assert!(!is_accepted(bad, &accepted), "{bad}");
    }
}
