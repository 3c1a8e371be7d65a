//! Backups while nodes die, and while the backup itself, its disk or its server fails.

use super::{Home, LIMIT, Server, has};
use plait_tests::cluster::{Process, run};
use plait_tests::{need, wait};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

fn random_file(home: &Home, mebibytes: u64) {
    let mut bytes = Vec::new();
    std::fs::File::open("/dev/urandom")
        .and_then(|it| it.take(mebibytes << 20).read_to_end(&mut bytes))
        .expect("Linux");
    std::fs::write(home.dir.join("random"), bytes).expect("a file");
    home.json(&["files", "put", "random", &format!("var/random-{mebibytes}")]);
}

fn content(item: u32) -> String {
    format!("item {item};").repeat(if item.is_multiple_of(2) { 1 } else { 20_000 })
}

/// Stores an item, and deletes two of three again. It leaves an item alone after a step without a clear answer.
fn write(home: &Home, item: u32, confirmed: &Mutex<BTreeSet<u32>>) {
    let (local, file, key) = (format!("item-{item}"), format!("var/{item}"), format!("<{item}>"));
    let (insert, delete) =
        (format!("INSERT INTO items VALUES ({item})"), format!("DELETE FROM items WHERE id = {item}"));
    std::fs::write(home.dir.join(&local), content(item)).expect("a file");
    let all_succeed = |steps: [&[&str]; 3]| steps.iter().all(|words| home.plait(words).code == Some(0));
    if !all_succeed([&["files", "put", &local, &file], &["sql", "-e", &insert], &["cache", "SET", &key, "x"]])
    {
        return;
    }
    if item.is_multiple_of(3) {
        confirmed.lock().expect("no panic").insert(item);
    } else {
        all_succeed([&["cache", "DEL", &key], &["sql", "-e", &delete], &["files", "rm", &file]]);
    }
}

fn check(contents: &Path, confirmed: &BTreeSet<u32>) {
    let text = |file: &str| {
        String::from_utf8_lossy(&std::fs::read(contents.join(file)).unwrap_or_default()).into_owned()
    };
    let between = |text: String, open: char, close: char| -> BTreeSet<u32> {
        text.split(open).filter_map(|rest| rest.split_once(close)?.0.parse().ok()).collect()
    };
    let (keys, rows) =
        (between(text("cache.rdb"), '<', '>'), between(text("sql/2-shop.items.sql"), '(', ')'));
    assert!(
        confirmed.is_subset(&keys) && keys.is_subset(&rows),
        "{confirmed:?}, keys {keys:?}, rows {rows:?}"
    );
    assert!(rows.iter().all(|item| text(&format!("files/var/{item}")) == content(*item)), "{rows:?}");
}

#[test]
#[ignore = "nightly"]
fn each_of_twenty_backups_is_one_instant_while_nodes_die() {
    each_is_one_instant(20);
}

#[test]
#[ignore = "nightly"]
fn each_of_four_backups_is_one_instant_while_nodes_die() {
    each_is_one_instant(4);
}

fn each_is_one_instant(backups: usize) {
    let Some(home) = Home::up() else { return };
    home.rows("default", "CREATE TABLE items (id INT PRIMARY KEY)");
    let (confirmed, is_over) = (Mutex::default(), AtomicBool::new(false));
    let (home, confirmed, is_over) = (&home, &confirmed, &is_over);
    let taken = std::thread::scope(|scope| {
        for writer in 0..3 {
            let items = (0..).map(move |n| 4 * n + writer).take_while(|_| !is_over.load(Relaxed));
            scope.spawn(move || items.for_each(|item| write(home, item, confirmed)));
        }
        let take = |round: usize| {
            let (before, node) = (confirmed.lock().expect("no panic").clone(), ["n1", "n2", "n3"][round % 3]);
            let killer = scope.spawn(move || ["kill", "start"].map(|deed| home.plait(&[deed, node]).code));
            (home.plait(&["backup", "create", "--json"]), before, killer.join().ok())
        };
        let taken: Vec<_> = (0..backups).map(take).collect();
        is_over.store(true, Relaxed);
        taken
    });
    assert!(taken[backups - 1].1.len() > taken[backups / 2 - 1].1.len(), "the writers have gone on");
    for (created, before, killed) in taken {
        assert_eq!(killed, Some([Some(0); 2]));
        check(&home.contents(created.ok().json()["id"].as_str().expect("an id")), &before);
    }
}

fn is_unharmed(home: &Home, id: &str) {
    let backups = home.json(&["backup", "ls"])["backups"].clone();
    assert!(backups[0]["id"] == id && backups[1].is_null(), "{backups}");
    assert_eq!(home.json(&["backup", "verify"])["valid"], true);
    assert_eq!(home.rows("default", "SELECT 1"), json!([[1]]));
}

fn failure(home: &Home) -> Value {
    home.json(&["status"])["backups"]["failure"].clone()
}

/// Starts a command, and returns it when its child with this word is running, with that child frozen.
fn freeze_at(home: &Home, words: &[&str], word: &str) -> (Server, Process) {
    let plait = Server::start(&mut home.command(words));
    let child = wait::until(word, LIMIT, || {
        let children =
            std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", plait.0.id())).unwrap_or_default();
        let has_word = |pid: &&str| {
            std::fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|it| it.contains(word))
        };
        children
            .split(' ')
            .find(has_word)
            .and_then(|pid| Process::of(pid.parse().ok()?))
            .ok_or(children.clone())
    });
    child.signal(libc::SIGSTOP);
    (plait, child)
}

#[test]
#[ignore = "nightly"]
fn a_kill_a_full_disk_and_damage_harm_neither_the_cluster_nor_an_older_backup() {
    let Some(home) = Home::up() else { return };
    let id = home.create();
    random_file(&home, 40);
    for (words, word) in [
        (&["backup", "create"][..], "\0dump\0"),
        (&["backup", "create"], "--force"),
        (&["backup", "restore", "latest", "--into", "copy"], "--target"),
    ] {
        let (plait, child) = freeze_at(&home, words, word);
        drop(plait);
        child.signal(libc::SIGKILL);
        assert_eq!(failure(&home), "it was interrupted");
    }
    home.plait(&["status", "--name", "copy"]).refused(6);
    is_unharmed(&home, &id);

    // The repository, and then the scratch directory, are on a small disk that only the command sees.
    let may_mount = run(Command::new("unshare").args(["-rm", "true"]), LIMIT).code == Some(0);
    for dir in
        ["repository/data", ""].into_iter().filter(|_| need::met("unshare", may_mount, "is not allowed"))
    {
        let script = r#"cp -a "$1" copied; mount -t tmpfs -o size=8m none "$1" && cp -a copied/. "$1"; rm -r copied; exec "$0" backup create"#;
        let (plait, mut command) = (home.command(&[]), Command::new("unshare"));
        command.args(["-rm", "sh", "-c", script]).arg(plait.get_program()).arg(home.backups().join(dir));
        let full = run(command.current_dir(&home.dir).env("PLAIT_HOME", &home.dir), LIMIT).refused(5);
        assert!(full.err.contains("free some space"), "{full}");
    }
    is_unharmed(&home, &id);

    let newer = home.create();
    assert_eq!(failure(&home), Value::Null);
    let packs =
        run(Command::new("find").arg(home.backups().join("repository/data")).args(["-size", "+2M"]), LIMIT)
            .ok()
            .out;
    for pack in packs.lines() {
        let mut bytes = std::fs::read(pack).expect("a pack");
        bytes[1 << 20] ^= 1;
        std::fs::remove_file(pack).and_then(|()| std::fs::write(pack, bytes)).expect("it is ours");
    }
    let cluster = home.json(&["status"])["id"].clone();
    for words in [&["backup", "verify", &newer][..], &["backup", "restore", &newer, "--replace"]] {
        assert!(home.plait(words).refused(1).err.contains("may be damaged"));
    }
    assert_eq!(
        (&home.json(&["status"])["id"], &home.json(&["backup", "verify", &id])["valid"]),
        (&cluster, &true.into())
    );
}

#[test]
fn backups_go_to_s3_and_survive_the_loss_of_its_server() {
    let Some(home) = has("rclone").then(Home::up).flatten() else { return };
    let address = format!("127.0.0.1:{}", home.base + 99);
    std::fs::create_dir_all(home.dir.join("s3/bucket")).expect("a directory");
    let serve = || {
        let words = ["serve", "s3", "--config", "", "--addr", &address, "--auth-key", "key,secret", "s3"];
        let server = Server::start(Command::new("rclone").args(words).current_dir(&home.dir));
        wait::until("it listens", LIMIT, || {
            std::net::TcpStream::connect(&address).map_err(|e| e.to_string())
        });
        server
    };
    let server = serve();
    let mut first =
        home.command(&["backup", "create", "--json", "--repo", &format!("s3:http://{address}/bucket")]);
    let created =
        run(first.env("AWS_ACCESS_KEY_ID", "key").env("AWS_SECRET_ACCESS_KEY", "secret"), LIMIT).ok().json();
    random_file(&home, 40);
    let (mut plait, restic) = freeze_at(&home, &["backup", "create"], "--force");
    drop(server);
    restic.signal(libc::SIGCONT);
    assert_eq!(plait.0.wait().expect("it is ours").code(), Some(5));
    assert!(failure(&home).as_str().is_some_and(|why| why.starts_with("the backup was not stored")));
    assert!(
        home.plait(&["backup", "restore", "latest", "--replace"]).refused(5).err.contains("try again when")
    );
    let _server = serve();
    is_unharmed(&home, created["id"].as_str().expect("an id"));
}
