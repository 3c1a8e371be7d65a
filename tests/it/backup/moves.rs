//! A move between Plait and the real services keeps each definition, and works with today's versions.

use super::real::Three;
use super::{Home, LIMIT};
use plait_tests::cluster::run;
use plait_tests::need;
use plait_tests::ports::Ports;
use serde_json::json;

fn is_possible(said: &str) -> bool {
    need::met(
        "real",
        !["programs are missing", "can't have a network"].iter().any(|it| said.contains(it)),
        said,
    )
}

#[test]
#[ignore = "nightly"]
fn engines_options_and_each_character_go_to_galera_and_back() {
    if !need::on_path("restic") {
        return;
    }
    // Galera needs a plain path.
    let (ports, dir) =
        (Ports::take(3), std::env::temp_dir().join(format!("plait-engines-{}", std::process::id())));
    std::fs::create_dir_all(&dir).expect("a temporary directory");
    let three = Three(Home { dir, base: ports.base, _ports: ports });
    let home = &three.0;
    home.plait(&["up", "--port-base", &home.base.to_string()]).ok();

    home.plait(&[
        "sql",
        "n2",
        "-e",
        "CREATE TABLE c (id INT PRIMARY KEY) ENGINE=MyISAM; INSERT INTO c VALUES (1)",
    ])
    .ok();
    home.plait(&["sql", "n3", "-e", "CREATE TABLE z (id INT PRIMARY KEY) ROW_FORMAT=COMPRESSED"]).ok();
    let moved = home.plait(&["backup", "restore", &home.create(), "--into", "copy", "--real", "sql"]);
    if !is_possible(&moved.err) {
        return;
    }
    moved.ok();

    let storage = "SELECT engine, row_format FROM information_schema.tables WHERE table_name IN ('c', 'z') ORDER BY table_name";
    assert_eq!(home.rows("copy", storage), json!([["MyISAM", "Fixed"], ["InnoDB", "Compressed"]]));
    assert!(home.plait(&["risks", "--name", "copy"]).out.contains("shop.c: MyISAM"));

    home.rows(
        "copy",
        "CREATE TABLE e (id INT PRIMARY KEY, v ENUM('👍', 'ok'), d VARCHAR(9) DEFAULT 'a😀') CHARSET utf8mb4;
        INSERT INTO e (id, v) VALUES (1, '👍')",
    );
    home.json(&["backup", "create", "--name", "copy"]);
    home.json(&["backup", "restore", "latest", "--name", "copy", "--into", "back"]);
    let rows = home.rows("back", "INSERT INTO e (id, v) VALUES (2, 1); SELECT HEX(v), d FROM e ORDER BY id");
    assert_eq!(rows, json!([["F09F918D", "a😀"], ["F09F918D", "a😀"]]));
    assert!(home.plait(&["risks", "--name", "back"]).out.contains("shop.c: MyISAM"));

    let id = home.json(&["backup", "create", "--name", "back"])["id"].as_str().expect("an id").to_owned();
    home.plait(&["down", "--wipe", "--name", "copy"]).ok();
    home.json(&["backup", "restore", &id, "--name", "back", "--into", "copy", "--real", "sql"]);
    assert_eq!(home.rows("copy", storage), json!([["MyISAM", "Fixed"], ["InnoDB", "Compressed"]]));
}

const FILL: &str = "redis.call('SET', 'text', 'a', 'EX', 9000); redis.call('RPUSH', 'list', 1, 'b'); redis.call('SADD', 'set', 'c');
    redis.call('HSET', 'hash', 'd', 2); redis.call('ZADD', 'zset', 1.5, 'e'); redis.call('XADD', 'stream', '1-1', 'f', 3)";
const READ: &str = "return {redis.call('GET', 'text'), redis.call('TTL', 'text') > 0, redis.call('LRANGE', 'list', 0, -1),
    redis.call('SMEMBERS', 'set'), redis.call('HGETALL', 'hash'), redis.call('ZSCORE', 'zset', 'e'), redis.call('XRANGE', 'stream', '-', '+')}";

/// `tests/run` installs each version into a directory of `PLAIT_CACHES`.
fn keys_go_to_plait_and_back(version: &str) {
    let programs =
        std::path::Path::new(&std::env::var_os("PLAIT_CACHES").unwrap_or_default()).join(version).join("bin");
    let Some(three) =
        Home::new().map(Three).filter(|_| need::met(version, programs.exists(), "is not installed"))
    else {
        return;
    };
    let home = &three.0;

    let paths = format!("{}:{}", programs.display(), std::env::var("PATH").expect("a PATH"));
    let plait = |words: &[&str]| run(home.command(words).env("PATH", &paths), LIMIT);
    let cache = |name: &str, words: &[&str]| plait(&[&["--name", name, "cache"], words].concat()).ok().out;

    let up = plait(&["up", "--real", "cache", "--port-base", &home.base.to_string()]);
    if !is_possible(&up.err) {
        return;
    }
    up.ok();
    let (name, number) = version.split_once('-').expect("a name and a number");
    assert!(cache("default", &["INFO", "server"]).contains(&format!("{name}_version:{number}.")));
    cache("default", &["EVAL", FILL, "0"]);
    plait(&["wait", "--for", "equal"]).ok();
    let expected = cache("default", &["EVAL", READ, "0"]);

    let has_expiring_fields = version != "redis-7.2";
    if has_expiring_fields {
        cache("default", &["HEXPIRE", "hash", "9000", "FIELDS", "1", "d"]);
    }
    plait(&["backup", "create"]).ok();
    let verified = plait(&["backup", "verify", "--json"]).ok().json();
    assert_eq!(verified["caveats"][0].is_string(), has_expiring_fields, "{verified}");
    plait(&["backup", "restore", "latest", "--into", "copy"]).ok();
    assert_eq!(cache("copy", &["EVAL", READ, "0"]), expected);

    plait(&["backup", "create", "--name", "copy"]).ok();
    plait(&["backup", "restore", "latest", "--name", "copy", "--into", "back", "--real", "cache"]).ok();
    assert_eq!(cache("back", &["EVAL", READ, "0"]), expected);
}

#[test]
#[ignore = "nightly"]
fn redis_7_2_is_backed_up_and_moved() {
    keys_go_to_plait_and_back("redis-7.2");
}

#[test]
#[ignore = "nightly"]
fn redis_8_is_backed_up_and_moved() {
    keys_go_to_plait_and_back("redis-8");
}

#[test]
#[ignore = "nightly"]
fn valkey_9_is_backed_up_and_moved() {
    keys_go_to_plait_and_back("valkey-9");
}

#[test]
#[ignore = "nightly"]
fn a_restore_needs_no_flags_of_renameat2() {
    let Some(home) = Home::up().filter(|_| need::program("strace")) else { return };
    home.rows("default", "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (7)");
    let id = home.create();
    home.rows("default", "DELETE FROM t");

    // Only the command itself is traced, and not the cluster that it starts.
    for (words, name) in [(&["--into", "copy"][..], "copy"), (&["--replace"], "default")] {
        let mut traced = plait_tests::cluster::generous("strace");
        traced.args(["-o", "trace", "-e", "trace=renameat2", "-e", "inject=renameat2:error=EINVAL"]);
        traced.arg(plait_tests::cluster::binary("plait")).args(["backup", "restore", &id]).args(words);
        run(traced.current_dir(&home.dir).env("PLAIT_HOME", &home.dir), LIMIT).ok();
        assert!(std::fs::read_to_string(home.dir.join("trace")).expect("a trace").contains("INJECTED"));
        assert_eq!(home.rows(name, "SELECT id FROM t"), json!([[7]]));
    }
}
