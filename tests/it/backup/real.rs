//! Backups move a cluster to MariaDB Galera, Redis and GlusterFS, and back.

use super::{Home, LIMIT};
use plait_tests::cluster::run;
use plait_tests::need;
use serde_json::json;
use std::process::Command;

/// Takes the third cluster down, which [`Home`] does not know.
pub(super) struct Three(pub(super) Home);

impl Drop for Three {
    fn drop(&mut self) {
        let _may_be_gone = self.0.plait(&["down", "--wipe", "--name", "back"]);
    }
}

const MAKE: &str = r#"
    mkdir -p "pub/media/a b/$(printf 'caf\351')" var/empty; head -c 3000000 /dev/urandom > pub/media/big
    echo one > "pub/media/a b/it's"; ln "pub/media/a b/it's" var/second; : > app/etc/nothing; mkfifo var/pipe
    ln -s ../../nowhere pub/static/link; chown -h 33:34 pub/static/link pub/media/big; chmod 4750 pub/media/big
    python3 -c 'import os; os.setxattr("var/second", "user.note", b"\0\xff")'
    touch -d '2001-02-03 04:05:06.789' var/second var/empty"#;
const LIST: &str = r#"
    find var/* pub/*/* app/etc/* -printf '%p %y %m %U:%G %T@ %l\n' | sort | od -c
    find var pub/media app/etc -type f -printf '%n ' -exec cksum {} \; | sort
    python3 -c 'import os; print(os.getxattr("var/second", "user.note"))'"#;

/// It needs root, so it runs only in the step `gluster`.
#[test]
#[ignore = "nightly"]
fn gluster_takes_the_files_of_a_backup_and_gives_them_back() {
    let Some(three) = Home::up().map(Three) else { return };
    let home = &three.0;
    let on_mount = |name: &str, node: &str, script: &str| {
        let mut shell = Command::new("sh");
        run(shell.args(["-ec", script]).current_dir(home.dir.join(name).join("files").join(node)), LIMIT)
            .ok()
            .out
    };
    on_mount("default", "n1", MAKE);
    let (expected, id) = (on_mount("default", "n2", LIST), home.create());
    let moved = home.plait(&["--json", "backup", "restore", &id, "--into", "copy", "--real", "files"]);
    let said = format!("{}{}", moved.out, moved.err);
    if !need::met(
        "gluster",
        !["programs are missing", "needs root"].iter().any(|it| said.contains(it)),
        &said,
    ) {
        return;
    }
    assert_eq!(moved.ok().json()["left_out"], json!([]));
    assert_eq!(on_mount("copy", "n3", LIST), expected);

    on_mount("copy", "n2", "echo two > var/later; sync var/later");
    let expected = on_mount("copy", "n2", LIST);
    home.plait(&["--name", "copy", "kill", "n2"]).ok();
    assert_eq!(home.json(&["--name", "copy", "backup", "create"])["is_one_instant"], false);
    assert_eq!(home.json(&["--name", "copy", "backup", "verify", "latest"])["valid"], true);
    home.json(&["--name", "copy", "backup", "restore", "latest", "--into", "back"]);
    assert_eq!(on_mount("back", "n1", LIST), expected);

    on_mount("copy", "n1", "echo stray > pub/stray");
    let made = home.json(&["--name", "copy", "backup", "create"]);
    assert!(made["left_out"].to_string().contains("pub/stray"), "{made}");
    on_mount("copy", "n1", "rm var/second");
    home.json(&["--name", "copy", "backup", "restore", "latest", "--replace"]);
    assert_eq!(on_mount("copy", "n2", LIST), expected);
}

mod long {
    use super::super::{Home, LIMIT, has};
    use super::Three;
    use plait_tests::cluster::run;
    use plait_tests::need;
    use plait_tests::ports::Ports;
    use serde_json::{Value, json};
    use std::process::Command;

    const QUERIES: &str = "SET time_zone = '+00:00';
        SELECT id, big, price, f + 0e0, d, bits + 0, y, at, stamp, span, HEX(body), HEX(raw), doc, size, flags, HEX(latin),
            padded, twice FROM kinds;
        SELECT * FROM `a/b ``c```;
        BEGIN; INSERT INTO blog.posts (kind, n) VALUES (0, 2); SELECT HEX(t) FROM a_outer ORDER BY 1; ROLLBACK";
    const ON_MARIADB: &str =
        "CREATE TABLE more (id INT AUTO_INCREMENT PRIMARY KEY, b BINARY(2) DEFAULT X'FF27');
        INSERT INTO more () VALUES ();
        CREATE TABLE old (n INT) ENGINE=MyISAM; INSERT INTO old VALUES (5);
        create trigger shop.doubles before update on shop.more for each row set new.b = 'x';
        CREATE TABLE parts (n INT PRIMARY KEY, hidden INT INVISIBLE) PARTITION BY HASH (n) PARTITIONS 2;
        INSERT INTO parts (n, hidden) VALUES (1, 6);
        CREATE SEQUENCE tickets INCREMENT BY 0";

    fn sql(port: u16, [user, password]: [&str; 2], text: &str) -> String {
        let mut command = Command::new("mariadb");
        command.args([
            "--no-defaults",
            "--skip-ssl",
            "--default-character-set=utf8mb4",
            "-NB",
            "-h127.0.0.1",
        ]);
        command.args([format!("-P{port}"), format!("-u{user}"), format!("-p{password}")]);
        run(command.args(["-e", text]), LIMIT).ok().out
    }

    fn cache(home: &Home, name: &str, command: &str) -> String {
        let words = command.split(' ').map(|word| word.replace("lua_name", "lua name"));
        run(home.command(&["cache"]).args(words).env("PLAIT_NAME", name), LIMIT).ok().out
    }

    fn answers(home: &Home, name: &str, base: u16) -> Vec<String> {
        let reads =
            ["PEXPIRETIME session", "LRANGE list 0 -1", "HGETALL hash", "SMEMBERS set", "FCALL one 0"];
        let mut all = Vec::from(reads.map(|read| cache(home, name, read)));
        all.push(sql(base + 12, ["plait"; 2], &format!("USE shop; {QUERIES}")));
        all.push(sql(base + 13, ["ann", "her secret"], "SELECT n FROM blog.posts"));
        all
    }

    #[test]
    fn data_goes_to_the_real_services_and_back() {
        if !["restic", "mariadb"].into_iter().all(has) {
            return;
        }
        // Galera needs a plain path.
        let (ports, dir) =
            (Ports::take(3), std::env::temp_dir().join(format!("plait-moved-{}", std::process::id())));
        std::fs::create_dir_all(&dir).expect("a temporary directory");
        let three = Three(Home { dir, base: ports.base, _ports: ports });
        let (home, [first, real]) = (&three.0, [three.0.base, three.0.base + 100]);
        home.plait(&["up", "--port-base", &first.to_string()]).ok();
        sql(first + 11, ["plait"; 2], &format!("USE shop;\n{}", include_str!("data.sql")));
        let function = "FUNCTION LOAD #!lua_name=lib\nredis.register_function('one',function()return(1)end)";
        for command in
            ["SET session x PXAT 4102444800000", "RPUSH list b a b", "HSET hash f 1", "SADD set 7", function]
        {
            cache(home, "default", command);
        }
        let (expected, id) = (answers(home, "default", first), home.create());
        home.plait(&["down"]).ok();

        let moved =
            home.plait(&["--json", "backup", "restore", &id, "--into", "copy", "--real", "sql,cache"]);
        let said = format!("{}{}", moved.out, moved.err);
        let lacks =
            ["programs are missing", "can't have a network namespace"].iter().any(|it| said.contains(it));
        if !need::met("real", !lacks, &said) {
            return;
        }
        let moved = moved.ok().json();
        assert_eq!(
            [&moved["real"], &moved["left_out"], &moved["port_base"]],
            [&json!(["sql", "cache"]), &json!([]), &json!(real)]
        );
        assert!(sql(real + 11, ["plait"; 2], "SELECT VERSION(), @@wsrep_cluster_name").contains("MariaDB"));
        assert_eq!(answers(home, "copy", real), expected);

        sql(real + 11, ["plait"; 2], &format!("USE shop; {ON_MARIADB}"));
        let made = home.json(&["--name", "copy", "backup", "create"]);
        let names = |list: &Value, name: &str| {
            list.as_array().is_some_and(|it| it.len() == 1) && list.to_string().contains(name)
        };
        assert_eq!(made["left_out"], json!([]));
        assert!(names(&made["caveats"], "shop.old has the engine MyISAM: it has the rows of n1"), "{made}");
        assert_eq!(made["is_one_instant"], false);

        let back = home.json(&["--name", "copy", "backup", "restore", "latest", "--into", "back"]);
        assert_eq!(back["real"], json!([]));
        let lost = back["left_out"].as_array().expect("a list");
        let words = ["INVISIBLE of the column hidden", "the partitioning of shop.parts", "shop.tickets"];
        assert!(
            lost.len() == 3 && words.iter().all(|it| back["left_out"].to_string().contains(it)),
            "{back}"
        );
        let base = back["port_base"].as_u64().expect("a port") as u16;
        assert_eq!(answers(home, "back", base), expected);
        let more = "USE shop; INSERT INTO more () VALUES (); SELECT HEX(b) FROM more; SELECT n FROM old; SELECT hidden FROM parts;
            UPDATE more SET id = id + 100; SELECT DISTINCT HEX(b) FROM more";
        assert_eq!(sql(base + 11, ["plait"; 2], more), "FF27\nFF27\n5\n6\n7800\n");
    }
}
