//! A backup holds names that some disks take for one, or refuse, and works on any disk.

use super::{Home, LIMIT};
use plait_tests::cluster::run;
use plait_tests::need;
use serde_json::json;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::Command;

const TABLES: [&str; 5] = ["orders", "Orders", "ORDERS", "caf\u{e9}", "cafe\u{301}"];
/// The contents of a backup of format 2, with these tables and files.
const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/backup-2.tar.gz");

/// Paths below `var`. Each file has its own number as its content.
fn paths() -> Vec<PathBuf> {
    let alike = ["Lamp.jpg", "lamp.jpg", "Dir/a", "dir/a", "DIR", "caf\u{e9}", "cafe\u{301}", "end", "end."];
    let long = ["n".repeat(255), vec!["d".repeat(200); 12].join("/")];
    let texts = alike.into_iter().map(PathBuf::from).chain(long.map(PathBuf::from));
    texts.chain([OsStr::from_bytes(b"caf\xe9/\xff").into()]).collect()
}

fn assert_suits_any_disk(dir: &Path, depth_bytes: usize) {
    let mut seen = BTreeSet::new();
    for entry in fs::read_dir(dir).expect("a directory").map(|entry| entry.expect("an entry")) {
        let name = entry.file_name().into_string().expect("it is UTF-8");
        assert!(name.len() <= 143 && depth_bytes + name.len() <= 512, "{name}");
        let folded = name.to_lowercase().replace("e\u{301}", "\u{e9}").trim_end_matches('.').to_owned();
        assert!(seen.insert(folded), "{name}");
        if entry.file_type().expect("a type").is_dir() {
            assert_suits_any_disk(&entry.path(), depth_bytes + name.len() + 1);
        }
    }
}

fn assert_is_restored(home: &Home, id: &str) {
    home.json(&["backup", "restore", id, "--into", "copy", "--port-base", &(home.base + 100).to_string()]);
    for (number, table) in TABLES.iter().enumerate() {
        assert_eq!(home.rows("copy", &format!("SELECT n FROM `{table}`")), json!([[number]]), "{table}");
    }

    let var = home.dir.join("copy/files/n1/var");
    let read = |path: &Path| fs::read_to_string(var.join(path)).expect("it is restored");
    for (number, path) in paths().iter().enumerate() {
        assert_eq!(read(path), number.to_string(), "{}", path.display());
    }
    assert_eq!(["LAMP.JPG", "lamp.JPG"].map(|link| read(link.as_ref())), ["1", "1"]);
    home.json(&["down", "--wipe", "--name", "copy"]);
}

#[test]
fn names_that_a_disk_may_fold_or_refuse_come_back() {
    let Some(home) = Home::up() else { return };
    let var = home.dir.join("default/files/n1/var");
    if !need::met("fuse", var.is_dir(), "can't be used here, so the files are not mounted") {
        return;
    }
    for (number, table) in TABLES.iter().enumerate() {
        home.rows(
            "default",
            &format!("CREATE TABLE `{table}` (n INT PRIMARY KEY); INSERT INTO `{table}` VALUES ({number})"),
        );
    }
    for (number, path) in paths().iter().map(|path| var.join(path)).enumerate() {
        fs::create_dir_all(path.parent().expect("a directory")).expect("it is made");
        fs::write(path, number.to_string()).expect("it is written");
    }
    fs::hard_link(var.join("lamp.jpg"), var.join("LAMP.JPG")).expect("a second name");
    std::os::unix::fs::symlink("lamp.jpg", var.join("lamp.JPG")).expect("a link");

    let id = home.create();
    let contents = home.contents(&id);
    assert_suits_any_disk(&contents, 0);
    assert_is_restored(&home, &id);
    if std::env::var_os("PLAIT_WRITE_NAMES_FIXTURE").is_some() {
        run(Command::new("tar").args(["czf", FIXTURE, "."]).current_dir(&contents), LIMIT).ok();
    }

    let old = home.dir.join("old");
    fs::create_dir(&old).expect("a directory");
    run(Command::new("tar").args(["xzf", FIXTURE, "--no-same-owner"]).current_dir(&old), LIMIT).ok();
    home.restic(&old, &["backup", "--tag", "plait,name=default,taken=1,position=1", "."]);
    assert_is_restored(&home, home.json(&["backup", "ls"])["backups"][0]["id"].as_str().expect("an id"));
}

/// `/dev/shm` stands for a second disk.
#[test]
fn a_restore_works_with_the_backups_on_another_disk() {
    let Some(home) = cfg!(target_os = "linux").then(Home::up).flatten() else { return };
    let disk = format!("/dev/shm/plait-backups-{}", home.base);
    fs::create_dir_all(&disk).expect("a directory");
    std::os::unix::fs::symlink(&disk, home.dir.join(".backups")).expect("a link");
    home.rows("default", "CREATE TABLE kept SELECT 1 n");
    home.create();
    home.rows("default", "DROP TABLE kept");

    let restored = home.plait(&["backup", "restore", "latest", "--replace"]);
    fs::remove_dir_all(disk).expect("it is ours");
    restored.ok();
    assert_eq!(home.rows("default", "SELECT n FROM kept"), json!([[1]]));
}
