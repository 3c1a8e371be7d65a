//! Tests the ways to get and to start the programs: the recipes of `just`, and the archive.

use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::need;
use plait_tests::tree::root;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(180);

fn script(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().expect("it is in a directory")).expect("a directory");
    fs::write(path, format!("#!/bin/sh\n{text}\n")).expect("a file");
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("it is ours");
}

/// The recipes run in an empty directory, with programs that print their arguments.
#[test]
fn recipes_pass_their_arguments_unchanged() {
    if !need::program("just") {
        return;
    }
    let cluster = Cluster::new("just");
    let print = r#"printf '%s\n' "$@""#;
    script(&cluster.home.join("bin/cargo"), &format!(r#"[ "$1" = build ] || {print}"#));
    script(&cluster.home.join("target/release/plait"), print);
    script(&cluster.home.join("tests/run"), print);
    let path = format!("{}:{}", cluster.home.join("bin").display(), std::env::var("PATH").expect("a PATH"));
    let words = ["cut", "n1|n2,n3", "n1>n3", "-e", "SELECT 'a  b', \"$HOME\", `c`; -- *", "", "{{x}}"];
    for recipe in ["cluster", "bench", "chaos", "zoo", "test"] {
        let mut just = Command::new("just");
        just.arg("--justfile").arg(root().join("justfile")).arg("--working-directory").arg(&cluster.home);
        just.env("PATH", &path).env_remove("CARGO_TARGET_DIR").arg(recipe).args(words);
        let ran = run(&mut just, LIMIT).ok();
        assert!(ran.out.lines().collect::<Vec<_>>().ends_with(&words), "{recipe}: {ran}");
    }
}

#[test]
fn the_archive_has_programs_that_run_anywhere_and_all_licences() {
    let cluster = Cluster::new("archive");
    let mut dist = Command::new(root().join("client/programs/dist"));
    dist.arg(binary("plait").parent().expect("a directory")).arg(&cluster.home);
    let archive = run(&mut dist, LIMIT).ok().out;
    let top = cluster.home.join("unpacked here");
    fs::create_dir(&top).expect("a directory");
    run(Command::new("tar").args(["--strip-components=1", "-xf", archive.trim(), "-C"]).arg(&top), LIMIT)
        .ok();

    let read = |name: &str| {
        fs::read_to_string(top.join("share").join(name)).unwrap_or_else(|e| panic!("{name}: {e}"))
    };
    for name in [
        "bash-completion/completions/plait",
        "zsh/site-functions/_plait",
        "fish/vendor_completions.d/plait.fish",
    ] {
        assert!(read(name).contains("power-off"), "{name}");
    }
    assert!(read("licenses/plait/LICENSE-MIT").contains("Permission is hereby granted"));
    let listed = read("licenses/plait/DEPENDENCIES");
    assert!(
        ["raft-", "sled-", "tokio-"].iter().all(|name| listed.lines().any(|line| line.starts_with(name)))
    );
    for name in listed.lines().filter_map(|line| line.split('\t').next()) {
        assert!(top.join("share/licenses/plait/dependencies").join(name).is_dir(), "{name} has no licence");
    }

    // A link is how most people put the program on their PATH.
    let link = cluster.home.join("plait");
    std::os::unix::fs::symlink(top.join("bin/plait"), &link).expect("a link");
    let base = cluster.base.to_string();
    for words in [&["up", "--port-base", &base][..], &["chaos", "list"], &["bench", "--help"], &["down"]] {
        let mut plait = Command::new(&link);
        run(
            plait.args(words).env("PLAIT_HOME", &cluster.home).env("PLAIT_NAME", "t").current_dir("/"),
            LIMIT,
        )
        .ok();
    }
}
