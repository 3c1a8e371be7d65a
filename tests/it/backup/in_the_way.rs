//! Each place where backups write or delete, with a user's file in the way.

use super::{Home, LIMIT};
use plait_tests::cluster::{Ran, binary, run};
use std::fs;
use std::process::Command;

const SCRATCH: &str = ".backups/default/work";
const TEXT: &str = "the user's own";

/// Runs a command while the user has a file at this path of the home, and removes the file afterwards.
#[track_caller]
fn beside(home: &Home, path: &str, command: impl FnOnce() -> Ran) -> Ran {
    let file = home.dir.join(path);
    fs::create_dir_all(file.parent().expect("a directory")).expect("it is made");
    fs::write(&file, TEXT).expect("it is written");

    let ran = command();
    assert_eq!(fs::read_to_string(&file).ok().as_deref(), Some(TEXT), "{path}: {ran}");
    fs::remove_file(file).expect("it is ours");
    ran
}

#[test]
fn no_command_of_backups_changes_a_users_file() {
    let Some(home) = Home::up() else { return };
    let refuses = |path: &str, words: &str, code| {
        beside(&home, path, || home.plait(&words.split(' ').collect::<Vec<_>>())).refused(code);
    };
    refuses("disk/data/photos/1.jpg", "backup create --repo disk", 7);
    refuses(&format!("{SCRATCH}/key"), &format!("backup create --key-file {SCRATCH}/key"), 2);
    beside(&home, ".backups/default/notes", || home.plait(&["backup", "create", "--prune"])).ok();

    for words in ["backup create", "backup verify", "backup restore latest --into copy"] {
        refuses(&format!("{SCRATCH}/contents/notes"), words, 7);
    }
    refuses("shop/run/notes", "backup restore latest --into shop", 7);
    refuses("shop/run/notes", "backup restore latest --into shop --replace", 7);

    let node = |words: &[&str]| {
        run(Command::new(binary("plait-node")).arg("backup").args(words).current_dir(&home.dir), LIMIT)
    };
    for file in ["backup.json", "cache.rdb", "files.ndjson"] {
        let dump = beside(&home, &format!("out/{file}"), || node(&["dump", "default/run/n3.toml", "out"]));
        assert_eq!(dump.code, Some(6), "{dump}");
    }
    node(&["dump", "default/run/n3.toml", "out"]).ok();
    let load = beside(&home, "default/n1/notes", || node(&["load", "default/run/n3.toml", "out"]));
    assert_eq!(load.code, Some(5), "{load}");

    // A replaced cluster takes the user's files aside with it.
    fs::write(home.dir.join("default/notes"), TEXT).expect("it is written");
    let aside = home.json(&["backup", "restore", "latest", "--replace"])["aside"].clone();
    let kept = std::path::Path::new(aside.as_str().expect("a directory")).join("default/notes");
    assert_eq!(fs::read_to_string(kept).expect("it is kept"), TEXT);
}
