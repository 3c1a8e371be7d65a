//! Tests the ways to get and to start the programs: the recipes of `just`, the archive and the package. Also tests
//! what Plait says about other programs that are too old.

use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::tree::{root, sources};
use plait_tests::{links, need};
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

fn check_package(cluster: &Cluster, package: &str) {
    let ask = |words: &[&str]| {
        run(Command::new("dpkg-deb").arg(words[0]).arg(package).args(&words[1..]), LIMIT).ok().out
    };
    let contents = ask(&["--contents"]);
    for file in [
        "bin/plait",
        "bin/plait-node",
        "share/man/man1/plait.1.gz",
        "share/man/man1/plait-kill.1.gz",
        "share/man/man1/plait-site-up.1.gz",
        "share/bash-completion/completions/plait",
        "share/zsh/vendor-completions/_plait",
        "share/doc/plait-testbed/copyright",
        "share/doc/plait/docs/README.md",
    ] {
        assert!(contents.contains(&format!(" ./usr/{file}\n")), "{file}");
    }
    for line in contents.lines() {
        let modes = ["drwxr-xr-x", "-rwxr-xr-x", "-rw-r--r--"];
        assert!(modes.iter().any(|mode| line.starts_with(&format!("{mode} root/root"))), "{line}");
    }
    assert!(ask(&["--field", "Depends"]).contains("libc6 (>= "));
    // Ubuntu's package `plait` is another program, with a higher version.
    let names = ask(&["--field", "Package", "Conflicts", "Replaces"]);
    assert_eq!(names, "Package: plait-testbed\nConflicts: plait\nReplaces: plait (<< 0.2)\n");

    let missing = run(with_programs_of(cluster, "none").args(["site", "up"]), LIMIT).refused(5).err;
    let (_, needed) = missing.split_once("--no-install-recommends ").expect("Debian's command");
    let recommended = ask(&["--field", "Recommends"]);
    for package in needed.lines().flat_map(str::split_whitespace) {
        assert!(recommended.trim().split(", ").any(|it| it == package), "{package} is not recommended");
    }
}

/// Checks that the archive has each page and each file of the labs, and that no link or message leads out of it.
fn check_manual(share: &Path) {
    let manual = share.join("doc/plait");
    let mut missing = links::missing_pages(&manual);

    for source in sources() {
        if let Some(path) = source.path.strip_prefix("learn/labs/") {
            if !share.join("plait/labs").join(path).exists() {
                missing.push(source.path);
            }
        } else if source.path.ends_with(".md")
            && (source.path.starts_with("docs/") || !source.path.contains('/'))
        {
            missing.extend(links::broken_links(&manual.join(&source.path)));
        }
    }
    assert!(missing.is_empty(), "the archive lacks {missing:#?}");

    if binary("plait").with_file_name("../playground/manual/index.html").exists() {
        assert!(share.join("plait/playground/manual/index.html").exists());
    }
}

/// A `plait` that finds only the programs in this directory of the cluster's home.
fn with_programs_of(cluster: &Cluster, dir: &str) -> Command {
    let mut plait = Command::new(binary("plait"));
    plait.env("PLAIT_HOME", &cluster.home).env("PLAIT_NAME", "t").env_remove("PLAIT_TOOLS");
    plait.env("PATH", cluster.home.join(dir));
    plait
}

#[test]
fn programs_that_are_too_old_are_refused_by_name() {
    let cluster = Cluster::new("versions");
    // Each program's words, with a version that is too old, and with that of Ubuntu 22.04.
    let programs = [
        ("nginx", "nginx version: nginx/@ (Ubuntu)", "1.14.2", "1.18.0"),
        ("haproxy", "HA-Proxy version @-2+deb11u6 2023/12/23", "2.2.9", "2.4.24"),
        ("varnishd", "varnishd (varnish-@ revision 67e5621)", "5.2.1", "6.6.1"),
        ("php-fpm", "PHP @ (fpm-fcgi)", "7.4.33", "8.1.2"),
        ("tinyproxy", "tinyproxy @", "1.8.4", "1.11.0"),
    ];
    for (name, words, old, fit) in programs {
        for (dir, version) in [("old", old), ("fit", fit)] {
            script(&cluster.home.join(dir).join(name), &format!("echo '{}'", words.replace('@', version)));
        }
    }
    // PHP's extensions are missing both times, so nothing starts.
    let [old, fit] =
        ["old", "fit"].map(|dir| run(with_programs_of(&cluster, dir).args(["site", "up"]), LIMIT).refused(5));
    for (name, _, version, _) in programs {
        assert!(old.err.contains(&format!("old/{name} is version {version}, and the site needs")), "{old}");
    }
    assert!(!fit.err.contains("is version"), "{fit}");

    script(&cluster.home.join("old/restic"), "echo 'restic 0.9.6 compiled with go1.12.12'");
    let base = cluster.base.to_string();
    run(with_programs_of(&cluster, "old").args(["up", "--port-base", &base]), LIMIT).ok();
    let backup = run(with_programs_of(&cluster, "old").args(["backup", "create"]), LIMIT).refused(5);
    assert!(backup.err.contains("it is version 0.9.6"), "{backup}");
}

#[test]
fn the_archive_has_programs_that_run_anywhere_and_all_licences() {
    let cluster = Cluster::new("archive");
    let mut dist = Command::new(root().join("cli/programs/dist"));
    dist.arg(binary("plait").parent().expect("a directory")).arg(&cluster.home);
    let bugs = run(Command::new(binary("plait-chaos")).args(["list", "--json"]), LIMIT).ok().json();
    if crate::readings::list(&bugs["bugs"]).iter().all(|bug| bug["built"] == true) {
        let refused = run(&mut dist, LIMIT);
        assert!(refused.code == Some(7) && refused.err.contains("planted bugs"), "{refused}");
        dist.env("PLAIT_DIST_IS_A_TEST", "1");
    }

    let packed = run(dist.env("DPKG_DEB_COMPRESSOR_LEVEL", "0"), LIMIT).ok().out;
    let archive = packed.lines().next().expect("the archive");
    if need::program("dpkg-shlibdeps") {
        check_package(&cluster, packed.lines().nth(1).expect("the package"));
    }
    let top = cluster.home.join("unpacked here");
    fs::create_dir(&top).expect("a directory");
    run(Command::new("tar").args(["--strip-components=1", "-xf", archive, "-C"]).arg(&top), LIMIT).ok();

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
    if binary("plait").with_file_name("../playground/plait.wasm").exists() {
        assert!(read("plait/playground/index.html").contains("Plait playground"));
    }
    check_manual(&top.join("share"));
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
