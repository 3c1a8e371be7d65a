//! In a checkout, `plait` builds its tools when they are first needed. The checkout here is a tiny one, built by the
//! real cargo, into which the real `plait` is copied.

use plait_tests::cluster::{Cluster, binary, run};
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

#[test]
fn a_missing_or_stale_tool_is_built_and_plait_is_left_alone() {
    let cluster = Cluster::new("checkout");
    let (root, target) = (cluster.home.join("a checkout"), cluster.home.join("other target"));
    fs::create_dir_all(root.join("cli/programs/src")).expect("a directory");
    let write = |name: &str, body: &str| {
        let path = root.join(format!("cli/programs/src/{name}.rs"));
        fs::write(path, format!("fn main() {{ {body} }}")).expect("a source");
    };
    let mut manifest = "[workspace]\n[package]\nname = 'plait'\nedition = '2024'\n".to_owned();
    for name in ["plait", "plait-chaos", "plait-bench"] {
        manifest += &format!("[[bin]]\nname = '{name}'\npath = 'cli/programs/src/{name}.rs'\n");
        write(name, &format!("print!(\"{name}\")"));
    }
    fs::write(root.join("Cargo.toml"), manifest).expect("a manifest");
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["build", "--release", "--bin", "plait", "--target-dir"]).arg(&target);
    run(cargo.current_dir(&root), LIMIT).ok();
    let program = target.join("release/plait");
    run(Command::new("cp").arg("--remove-destination").arg(binary("plait")).arg(&program), LIMIT).ok();
    let plait = |cargo: &str, words: &[&str]| {
        let mut plait = Command::new(&program);
        run(plait.args(words).env("CARGO", cargo).env("PLAIT_HOME", &cluster.home).current_dir("/"), LIMIT)
    };
    let (real, none) = (env!("CARGO"), "no-such-cargo");

    assert!(plait(none, &["doctor"]).out.contains("plait-chaos is built when it is first needed"));
    assert!(
        plait(none, &["chaos", "list"])
            .refused(5)
            .err
            .contains("cargo build --profile release --bin plait-chaos")
    );
    let first = plait(real, &["chaos", "list"]).ok();
    assert_eq!(first.out, "plait-chaos");
    assert!(first.err.contains("is not built yet") && first.err.contains("Compiling"), "{}", first.err);
    assert_eq!(plait(none, &["chaos", "list"]).ok().err, "");
    assert!(!target.join("release/plait-bench").exists());
    assert_eq!(plait(real, &["bench", "txn"]).ok().out, "plait-bench");

    write("plait-chaos", "no Rust");
    assert!(plait(real, &["chaos", "list"]).refused(5).err.contains("can't build plait-chaos"));
    write("plait-chaos", "print!(\"changed\")");
    assert_eq!(plait(real, &["chaos", "list"]).ok().out, "changed");

    fs::remove_file(target.join("release/plait-chaos")).expect("it was built");
    fs::remove_dir_all(&root).expect("the checkout goes");
    assert!(plait(real, &["chaos", "list"]).refused(5).err.contains("must be beside plait"));
}

#[test]
fn a_cluster_is_built_without_the_tools_and_without_protoc() {
    let crates = |words: &[&str]| {
        let mut tree = Command::new(env!("CARGO"));
        tree.args(["tree", "--locked", "--offline", "-p", "plait", "-e", "normal,build", "--prefix", "none"]);
        let listed = run(tree.args(words).current_dir(plait_tests::tree::root()), LIMIT).ok().out;
        move |name: &str| listed.lines().any(|line| line.split(' ').next() == Some(name))
    };
    let (all_has, cluster_has) = (crates(&[]), crates(&["--no-default-features"]));
    for name in ["plait-world", "plait-live", "plait-chaos", "plait-bench"] {
        assert!(all_has(name) && !cluster_has(name), "{name}");
    }
    assert!(cluster_has("raft-proto") && !all_has("protobuf-build") && !all_has("prost-build"));
}

/// The libraries that cargo builds for this selection of packages, each with its features.
fn crates(selection: &str) -> BTreeSet<String> {
    let mut tree = Command::new(env!("CARGO"));
    tree.args(["tree", "--locked", "--offline", "--prefix", "none", "--format", "{p} {f}"]);
    let listed = run(tree.args(selection.split(' ')).current_dir(plait_tests::tree::root()), LIMIT).ok().out;

    let libraries = listed.lines().filter(|line| !line.is_empty() && !line.starts_with("plait "));
    libraries.map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

/// A crate that gets other features in the tests is compiled again, and so is each crate above it.
#[test]
fn the_tests_reuse_each_crate_of_the_clusters_build() {
    let of_cluster = crates("-p plait -p plait-chaos -p plait-bench --no-default-features -e normal,build");
    assert!(of_cluster.len() > 200);

    // These are the packages of `./tests/run`, and of `cargo test --release` with and without `--workspace`.
    for selection in
        ["--workspace --no-default-features --features plait/simulator", "--workspace", "-e normal,build,dev"]
    {
        let of_tests = crates(selection);
        assert_eq!(of_cluster.difference(&of_tests).collect::<Vec<_>>(), [""; 0], "{selection}");
    }
}

/// So `cargo test` has the tests of each crate in the programs, and `cargo build` compiles no other crate.
#[test]
fn the_default_members_are_the_crates_of_the_programs() {
    let of_programs = crates("-p plait -e normal,build");
    assert_eq!(crates("-e normal,build"), of_programs);

    let name = |line: &String| line.split(' ').next().unwrap_or_default().to_owned();
    let ours: BTreeSet<String> = of_programs.iter().map(name).filter(|it| it.starts_with("plait-")).collect();
    assert_eq!(crates("--depth 0").iter().map(name).collect::<BTreeSet<_>>(), ours);
}

#[test]
fn a_step_that_runs_no_test_fails() {
    let cluster = Cluster::new("steps");
    let step_with = |tests: u32| {
        let script = format!(
            "LOGS=.; source '{}'; test_step some echo 'test result: ok. {tests} passed; 0 failed; 0 ignored'",
            plait_tests::tree::root().join("tests/steps").display()
        );
        cluster.shell(&script)
    };

    assert!(step_with(2).ok().out.contains("some: 2 passed, 0 failed"));

    let empty = step_with(0);
    assert!(empty.code == Some(1) && empty.out.contains("this step ran no test"), "{empty}");
}

#[test]
fn a_nightly_run_resumes_only_on_the_same_unchanged_commit() {
    let cluster = Cluster::new("record");
    let tests = plait_tests::tree::root().join("tests");
    let commit = "git -c user.name=a -c user.email=a@example.org commit -q --allow-empty -m a";
    // Returns the steps that were run, and the totals.
    let nightly = |before: &str| {
        let script = format!(
            r#"mkdir -p checkout logs; cd checkout; {before}; LOGS=../logs PROFILE=test
            source '{tests}/steps'; source '{tests}/record'
            run() {{
                echo "ran $1"
                case $1 in
                good) step good true ;;
                bad) step bad false ;;
                skipping) test_step skipping printf 'skipped: a\ntest result: ok. 2 passed; 0 failed' ;;
                esac
            }}
            open_record
            for name in good bad skipping; do run_once $name; done
            echo "ran $passed/$failed/$skipped""#,
            tests = tests.display()
        );
        let out = cluster.shell(&script).ok().out;
        out.lines().filter_map(|line| line.strip_prefix("ran ")).collect::<Vec<_>>().join(" ")
    };
    let (all, resumed) = ("good bad skipping 2/1/1", "bad skipping 2/1/1");
    let allow_skips = "unset PLAIT_REQUIRE PLAIT_ONLY PLAIT_ZOO_SUBSET";

    assert_eq!(nightly(&format!("{allow_skips}; git init -q; {commit}")), all);
    assert_eq!(nightly(allow_skips), resumed);
    assert_eq!(nightly(&format!("{allow_skips}; PLAIT_ONLY=a")), all);
    assert_eq!(nightly(&format!("{allow_skips}; touch changed")), all);
    assert_eq!(nightly(&format!("{allow_skips}; rm changed")), resumed);
    assert_eq!(nightly(&format!("{allow_skips}; {commit}")), all);
}
