//! Everything that a cluster can store comes back, in Plait and in the programs that it stands for.

use super::{Home, LIMIT, Server, has};
use plait_tests::cluster::{Ran, run, run_on};
use plait_tests::wait;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

const QUERIES: &str = "SET time_zone = '+00:00';
    SELECT id, big, price, f + 0e0, d, bits + 0, y, at, stamp, span, HEX(body), HEX(raw), doc, size, flags, HEX(latin), padded,
        twice FROM kinds;
    SELECT * FROM `a/b ``c```;
    INSERT INTO blog.posts (kind, n) VALUES (0, 2);
    SELECT HEX(t) FROM a_outer ORDER BY 1";
const COMMANDS: [&str; 10] = [
    "SET text é",
    "SET session x PXAT 4102444800000",
    "RPUSH list b a b",
    "HSET hash f 1",
    "SADD set m",
    "ZADD sorted 1.5 m",
    "XADD stream 7-1 f v",
    "-n 3 SET other y",
    "ACL SETUSER bob on >pw ~* +get",
    "FUNCTION LOAD #!lua_name=lib\nredis.register_function('one',function()return(1)end)",
];
const READS: [&str; 9] = [
    "GET text",
    "PEXPIRETIME session",
    "LRANGE list 0 -1",
    "HGETALL hash",
    "SMEMBERS set",
    "ZRANGE sorted 0 -1 WITHSCORES",
    "XRANGE stream - +",
    "-n 3 GET other",
    "FCALL one 0",
];
const FILES: &str = r#"
import os, sys
os.chdir(sys.argv[1] + '/var')
os.makedirs('d/empty'); open('d/a b', 'w').write('one'); os.link('d/a b', 'hard'); os.symlink(b'd/\xff', 'soft'); os.mkfifo('pipe')
open(b'\xff\n', 'wb').write(bytes(range(251)) * 9000)
with open('holes', 'wb') as f: f.seek(3 << 20); f.write(b'x'); f.truncate(9 << 20)
os.setxattr('hard', 'user.note', b'\x00\xff'); os.chmod('hard', 0o4751); os.utime('hard', ns=(5, 1234567890123456789)); os.chmod('d/empty', 0o1500)
"#;
const LIST: &str = r#"
import hashlib, os, stat, sys
os.chdir(sys.argv[1] + '/var')
for path in sorted(os.path.join(top, name) for top, dirs, files in os.walk(b'.') for name in dirs + files):
    s = os.lstat(path)
    what = hashlib.md5(open(path, 'rb').read()).hexdigest() if stat.S_ISREG(s.st_mode) else os.path.islink(path) and os.readlink(path)
    xattrs = [(n, os.getxattr(path, n)) for n in os.listxattr(path, follow_symlinks=False)]
    print(path, oct(s.st_mode), s.st_nlink, s.st_mtime_ns, s.st_size * stat.S_ISREG(s.st_mode), what, xattrs)
"#;

fn mariadb(options: &[&str]) -> Command {
    let mut command = Command::new("mariadb");
    command
        .args(["--no-defaults", "--skip-ssl", "--default-character-set=utf8mb4", "--batch", "-N"])
        .args(options);
    command
}

fn plait_sql(base: u16, user: &str, password: &str) -> Command {
    mariadb(&["-h127.0.0.1", &format!("-P{}", base + 11), &format!("-u{user}"), &format!("-p{password}")])
}

fn redis(options: &[&str], command: &str) -> Ran {
    let words = command.split(' ').map(|word| word.replace("lua_name", "lua name"));
    run(Command::new("redis-cli").args(options).arg("--no-auth-warning").args(words), LIMIT)
}

fn cache_answers(options: &[&str]) -> Vec<String> {
    READS.iter().map(|command| redis(options, command).ok().out).collect()
}

fn python(script: &str, mount: &Path) -> String {
    run(Command::new("python3").args(["-c", script]).arg(mount), LIMIT).ok().out
}

/// The answers of the restored cluster, or of the original. The files are left out if they can't be mounted here.
fn answers(home: &Home, name: &str, base: u16) -> (String, Vec<String>, String) {
    let sql = run(plait_sql(base, "plait", "plait").args(["shop", "-e", QUERIES]), LIMIT).ok().out;
    assert_eq!(
        run(plait_sql(base, "ann", "her secret").args(["-e", "SELECT n FROM blog.posts"]), LIMIT).ok().out,
        "20\n30\n"
    );
    let port = (base + 7).to_string();
    assert_eq!(redis(&["-p", &port, "--user", "bob", "--pass", "pw"], "GET text").out, "é\n");
    let mount = home.dir.join(name).join("files/n2");
    (
        sql,
        cache_answers(&["-p", &port, "-a", "plait"]),
        if mount.is_dir() { python(LIST, &mount) } else { String::new() },
    )
}

fn answers_of_mariadb(contents: &Path) -> String {
    let dir = std::env::temp_dir().join(format!("plait-backup-mariadb-{}", std::process::id()));
    let user = format!("--user={}", run(Command::new("id").arg("-un"), LIMIT).ok().out.trim());
    let (data, socket) =
        (format!("--datadir={}", dir.display()), format!("--socket={}/socket", dir.display()));
    let install =
        ["--no-defaults", &data, &user, "--skip-test-db", "--auth-root-authentication-method=normal"];
    std::fs::create_dir_all(&dir).expect("a temporary directory");
    run(Command::new("mariadb-install-db").env("TMPDIR", &dir).args(install), LIMIT).ok();
    let server = Server::start(Command::new("mariadbd").env("TMPDIR", &dir).args([
        "--no-defaults",
        &data,
        &user,
        &socket,
        "--skip-networking",
    ]));
    let root = || mariadb(&[&socket, "-uroot"]);
    wait::until("MariaDB answers", LIMIT, || {
        let ran = run(root().args(["-e", "CREATE USER plait; GRANT ALL ON *.* TO plait"]), LIMIT);
        if ran.code == Some(0) { Ok(()) } else { Err(ran.err) }
    });
    let load = "cat sql/*.sql | mariadb --no-defaults \"$0\" -uroot";
    run(Command::new("sh").args(["-c", load, &socket]).current_dir(contents), LIMIT).ok();
    run(mariadb(&[&socket, "-uann", "-pher secret"]).args(["-e", "SELECT n FROM blog.posts"]), LIMIT).ok();
    let answers = run(root().args(["shop", "-e", QUERIES]), LIMIT).ok().out;
    drop(server);
    std::fs::remove_dir_all(dir).expect("it is ours");
    answers
}

fn answers_of_redis(contents: &Path, port: u16) -> Vec<String> {
    // The server and its tool for checks are one program, which looks at its own name.
    let (mut server, port) = (Command::new("redis-check-rdb"), port.to_string());
    server.arg0("redis-server").args([
        "--bind",
        "127.0.0.1",
        "--port",
        &port,
        "--save",
        "",
        "--dbfilename",
        "cache.rdb",
    ]);
    let _server = Server::start(server.current_dir(contents));
    wait::until("Redis answers", LIMIT, || match redis(&["-p", &port], "PING") {
        ran if ran.out == "PONG\n" => Ok(()),
        ran => Err(ran.to_string()),
    });
    cache_answers(&["-p", &port])
}

#[test]
fn everything_comes_back_in_plait_in_mariadb_and_in_redis() {
    let needed = ["mariadb", "mariadbd", "mariadb-install-db", "redis-cli", "python3"];
    let Some(home) = needed.into_iter().all(has).then(Home::up).flatten() else { return };
    let data =
        std::fs::File::open(concat!(env!("CARGO_MANIFEST_DIR"), "/it/backup/data.sql")).expect("it is there");
    run_on(data.into(), plait_sql(home.base, "plait", "plait").arg("shop"), LIMIT).ok();
    for command in COMMANDS {
        assert!(
            !redis(&["-p", &(home.base + 7).to_string(), "-a", "plait"], command).out.contains("ERR"),
            "{command}"
        );
    }
    let mount = home.dir.join("default/files/n1");
    if mount.is_dir() {
        python(FILES, &mount);
    }
    let id = home.create();
    let original = answers(&home, "default", home.base);
    assert_eq!(home.json(&["backup", "verify"])["differences"], serde_json::json!([]));

    let base = home.base + 200;
    home.json(&["backup", "restore", "latest", "--into", "copy", "--port-base", &base.to_string()]);
    assert_eq!(answers(&home, "copy", base), original);
    assert_ne!(home.json(&["status"])["id"], home.json(&["status", "--name", "copy"])["id"]);

    let contents = home.contents(&id);
    assert_eq!(answers_of_mariadb(&contents), original.0);
    assert_eq!(answers_of_redis(&contents, home.base + 99), original.1);
    if mount.is_dir() {
        assert_eq!(std::fs::read_to_string(contents.join("files/var/d/a b")).expect("a plain file"), "one");
    }
    if let Some(fixture) = std::env::var_os("PLAIT_WRITE_BACKUP_FIXTURE") {
        run(Command::new("tar").arg("czf").arg(fixture).arg("-C").arg(&contents).arg("."), LIMIT).ok();
    }

    // A backup of format 1 with the same data must open in every release.
    let (old, fixture) =
        (home.dir.join("old"), concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/backup-1.tar.gz"));
    std::fs::create_dir(&old).expect("a directory");
    run(Command::new("tar").args(["xzf", fixture, "--no-same-owner"]).current_dir(&old), LIMIT).ok();
    home.restic(&old, &["backup", "--tag", "plait,name=default,taken=1,position=1", "."]);
    let oldest = home.json(&["backup", "ls"])["backups"][0]["id"].as_str().expect("an id").to_owned();
    home.json(&["down", "--wipe", "--name", "copy"]);
    home.json(&["backup", "restore", &oldest, "--into", "copy", "--port-base", &base.to_string()]);
    let (sql, cache, files) = answers(&home, "copy", base);
    assert_eq!((sql, cache, files.lines().count()), (original.0, original.1, original.2.lines().count()));

    let fates = home.json(&["backup", "prune"])["backups"].clone();
    assert_eq!((&fates[0]["why"], &fates[1]["stays"]), (&"it is older than 22 weeks".into(), &true.into()));
    assert_eq!(home.json(&["backup", "ls"])["backups"].as_array().map(|all| all.len()), Some(1));
}
