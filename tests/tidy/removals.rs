//! Lists each file of the programs that removes a tree of directories, with the reason why that tree is Plait's own.
//!
//! Plait deletes only what it has made. A new place fails this test until somebody has decided that, and has tested it with a
//! user's file in the way. Single files under names that Plait chooses go through `chaos/trial/src/outputs.rs`.

use plait_tests::tree::{Source, sources};

const CALLS: [&str; 2] = ["remove_dir_all", "remove_tree"];

/// The path of each file, or its end, and the tree that it removes.
const REMOVERS: &[(&str, &str)] = &[
    ("bench/src/files.rs", "a scratch directory, whose creation fails if the name is taken"),
    ("client/cluster/control/src/keys.rs", "SQL's certificate, among the cluster's keys"),
    ("client/cluster/control/src/ops/hosts.rs", "a hidden draft that has the cluster's id in its name"),
    ("client/cluster/control/src/ops/owner.rs", "the private home that `plait run` has made"),
    ("client/cluster/real/src/galera.rs", "MariaDB's data, in the directory of a node"),
    ("client/cluster/real/src/redis.rs", "Redis's log, in the directory of a node"),
    ("client/cluster/real/src/transfer.rs", "Redis's data, in the directory of a node"),
    (
        "client/cluster/supervisor/src/directory.rs",
        "the entries of a cluster's directory that Plait has made",
    ),
    ("client/cluster/supervisor/src/home.rs", "it defines `remove_tree`, whose callers are in this list"),
    ("learn/runner/src/sitting.rs", "the backups of a lab's cluster, which are kept apart from the user's"),
    (
        "client/platform/backup/src/create.rs",
        "the dump of a failed attempt, in the scratch directory of backups",
    ),
    ("client/platform/backup/src/replace.rs", "the working directory of a restore"),
    ("client/platform/backup/src/repository.rs", "the scratch directory of backups"),
    ("client/platform/backup/src/services.rs", "the logs, sockets and keys of a scratch cluster"),
    (
        "client/platform/project/src/build.rs",
        "builds in the project's state, which are named by their Git trees",
    ),
    ("client/platform/project/src/git.rs", "the export of a commit, in the project's state"),
    ("client/platform/site/src/code.rs", "the nodes' copies of the code, in the cluster's directory"),
    ("client/platform/site/src/level.rs", "the directory in which nginx checks its configuration"),
    ("client/platform/site/src/release.rs", "the copies of old releases, in the cluster's directory"),
    ("chaos/trial/src/conn/mount.rs", "a workload's directory `plait-…` in the shared files"),
    ("node/dump/src/sql/galera.rs", "the files of a failed attempt, in the dump that it writes"),
    ("node/dump/src/sql/history.rs", "the files of a failed attempt, in the dump that it writes"),
    ("node/dump/src/sql/moved.rs", "a second dump, which it has written for a comparison"),
    ("node/host/src/disk/checkpoints/side.rs", "the index of a checkpoint, in the directory of a node"),
    ("node/host/src/scratch.rs", "only tests use this module"),
    ("node/upgrade/src/stage.rs", "the stages of an upgrade, in the directory of a node"),
    ("proto/gen/src/main.rs", "the generator's temporary directory"),
];

/// True if it has such a call before its module of tests.
fn removes_trees(source: &Source) -> bool {
    let code = source.text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let code = code.split("\n#[test]").next().unwrap_or_default();
    let mut lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
    lines.any(|line| CALLS.iter().any(|call| line.contains(call)))
}

#[test]
fn each_removal_of_a_tree_has_its_reason() {
    let sources = sources();
    let is_program = |it: &&Source| it.is_rust() && !it.is_test() && !it.is_generated();
    let found: Vec<&str> =
        sources.iter().filter(is_program).filter(|it| removes_trees(it)).map(|it| &*it.path).collect();

    let is_listed = |path: &str| REMOVERS.iter().any(|(end, _)| path.ends_with(end));
    let is_found = |end: &str| found.iter().any(|path| path.ends_with(end));
    let new = found.iter().filter(|path| !is_listed(path)).map(|path| format!("{path}: not listed"));
    let old =
        REMOVERS.iter().filter(|(end, _)| !is_found(end)).map(|(end, _)| format!("{end}: removes no tree"));
    super::none(
        "keep REMOVERS equal to the files that remove trees, each with its reason",
        new.chain(old).collect(),
    );
}
