//! Scripts run as in the `mariadb` client: in `plait sql`, as init files, and in a scenario's set-up.

use plait_tests::cluster::Cluster;
use plait_tests::need;
use std::fs;

/// In each script, `<n>` stands for a statement that records `n`, without a delimiter. The second text is what is recorded.
const SCRIPTS: [(&str, &str); 32] = [
    ("------------\n--Shop tables\n<1>;--no blank\n<2>;", "1 2"),
    ("/* a */--b;\n<1>; # c; <2>;\n<5--2>;", "1 7"),
    ("-- it's\n<1>; /* \"\n; */ <2>;", "1 2"),
    ("/*!40101 <1> */;\n/*!999999 <2> */;", "1"),
    ("<HEX('a\r\nb')>;\r\n", "610A62"),
    ("<1> \\\n;\n<2>;\n<3>\x1a", "1 2 3"),
    ("<1>\\g<2>\\G\n<3>;\ngo\nGO\n", "1 2 3"),
    ("<1> \\c <2>;\n<3> \\p;\\W \\w \\n \\t <4>;", "2 3 4"),
    ("<1>;\nexit\n<2>;", "1"),
    ("<1>;\n<2> \\q\n<3>;", "1 2"),
    ("warnings\nnowarning\nrehash\nnopager\nnotee\nprompt a>\nstatus\n<1>;", "1"),
    ("use my-db\n<DATABASE()>;\nUSE `shop`; <DATABASE()>;", "my-db shop"),
    ("use 'my-db' -- c\n<DATABASE()>;\n\\u shop\n<DATABASE()>;", "my-db shop"),
    ("SET @a = 1;\nconnect my-db\n<IFNULL(@a, DATABASE())>;", "my-db"),
    ("SET @a = 1;\nconnect shop;\n<IFNULL(@a, 2)>;\n\\r\n<DATABASE()>;", "2 shop"),
    ("charset latin1\n<@@character_set_client>;\n\\C utf8mb4\n<@@character_set_client>;", "latin1 utf8mb4"),
    ("DELIMITER $$ ;\n<1>$$\ndelimiter ;\n<2>;", "1 2"),
    ("DELIMITER // ;\n<1> //\nDELIMITER ; //\n<2>;\nDELIMITER $$ $$\n<3>$$", "1 2 3"),
    ("DELIMITER #\n<1>#\n<2>#\n\\d //\n<3>//", "1 2 3"),
    ("DELIMITER 'a b'\n<1> a b\n<2> a b", "1 2"),
    ("source part.inc\n<1>;", "part 1"),
    ("SOURCE part.inc;\n  Source   part.inc ;<1>;", "part part 1"),
    ("\\. part.inc\n<1>;", "part 1"),
    ("source two words.inc\r\n<1>;", "words part 1"),
    ("source quits.inc\n<1>;", "before 1"),
    ("source chooses.inc\n<1>//\n<2>//", "1 2"),
    ("DELIMITER //\nsource follows.inc//\n<1>//", "a b 1"),
    ("<(SELECT 1 AS\nsource\n)>;\n<(SELECT 2\nstatus\n)>;", "1 2"),
    ("<'\nsource part.inc\n' > ''>;\n/*\nsource part.inc\n*/", "0"),
    ("<1>;\nsource missing.inc\n<2>;", "1 failed"),
    ("source fails.inc\n<1>;", "before failed"),
    ("/*M!999999\\- enable the sandbox mode */\n<1>;\nsource part.inc\n", "1 failed"),
];
const SOURCED: [(&str, &str); 7] = [
    ("part.inc", "<'part'>"),
    ("two words.inc", "<'words'>;\nsource part.inc\n"),
    ("quits.inc", "<'before'>;\nquit\n<'after'>;"),
    ("chooses.inc", "DELIMITER //\n"),
    ("follows.inc", "<'a'>//\n<'b'>//"),
    ("fails.inc", "<'before'>;\nSELECT nothing;\n<'after'>;"),
    ("itself.inc", "source itself.inc"),
];
const TABLES: &str = "CREATE TABLE log (n INT AUTO_INCREMENT PRIMARY KEY, v TEXT); CREATE DATABASE `my-db`;";
const RECORDED: &str = "SELECT v FROM shop.log ORDER BY n";

fn write(cluster: &Cluster, name: &str, script: &str) {
    let text = script.replace("' > '", "' = '").replace('<', "INSERT INTO shop.log (v) VALUES (");
    let text = text.replace("prompt a>", "prompt a").replace('>', ")");
    fs::write(cluster.home.join(name), text).unwrap();
}

fn with_files(test: &str) -> Cluster {
    let cluster = Cluster::new(test);
    SOURCED.iter().for_each(|(name, script)| write(&cluster, name, script));
    cluster
}

fn succeeding() -> impl Iterator<Item = (usize, &'static str, &'static str)> {
    let numbered = SCRIPTS.into_iter().enumerate().map(|(at, (script, recorded))| (at, script, recorded));
    numbered.filter(|(.., recorded)| !recorded.ends_with("failed"))
}

fn words(rows: &str) -> String {
    rows.split_whitespace().filter(|word| *word != "v").collect::<Vec<_>>().join(" ")
}

#[test]
fn plait_sql_and_the_real_client_run_the_same_statements() {
    let cluster = with_files("service-scripts");
    cluster.start();
    cluster.plait(&["sql", "-e", TABLES]).ok();

    let real = format!(
        "mariadb --no-defaults --abort-source-on-error -h127.0.0.1 -P{} -uplait -pplait shop",
        cluster.sql_port(1)
    );
    let clients = ["plait sql n1"].into_iter().chain(need::program("mariadb").then_some(&real[..]));
    for client in clients {
        for (script, recorded) in SCRIPTS {
            write(&cluster, "main.sql", script);
            let ran = cluster.shell(&format!(
                "{client} < main.sql >&2; code=$?
                plait sql -e '{RECORDED}'; [ $code = 0 ] || echo failed
                plait sql -e 'DELETE FROM log' >&2"
            ));
            assert_eq!(words(&ran.out), recorded, "{client}: {script:?}: {ran}");
        }
    }

    let endless = cluster.shell("plait sql -e 'source itself.inc'").refused(1);
    assert!(endless.err.contains("more than 16 files"), "{endless}");
    let failed = cluster.shell("plait sql -e 'source fails.inc'").refused(1);
    assert!(failed.err.contains("fails.inc: line 2"), "{failed}");
}

#[test]
fn init_files_are_such_scripts() {
    let cluster = with_files("service-init-scripts");
    fs::create_dir(cluster.home.join("init")).unwrap();
    write(&cluster, "init/0.sql", TABLES);
    succeeding().for_each(|(at, script, _)| write(&cluster, &format!("init/1{at:02}.sql"), script));

    // The files of `source` are in the directory above the init files, as they are in MariaDB's image.
    let ran = cluster
        .shell(&format!("cd / && plait up --init-dir \"$PLAIT_HOME/init\" >&2 && plait sql -e '{RECORDED}'"))
        .ok();
    let all: Vec<_> = succeeding().map(|(.., recorded)| recorded).collect();
    assert_eq!(words(&ran.out), all.join(" "));
    cluster.down();
}

#[test]
fn the_files_of_a_set_up_are_such_scripts() {
    let cluster = with_files("service-setup-scripts");
    for (at, script, recorded) in succeeding() {
        write(&cluster, &format!("{at}.sql"), script);
        let check = format!(
            "SELECT 1 FROM shop.log HAVING NOT GROUP_CONCAT(v ORDER BY n SEPARATOR ' ') <=> '{recorded}'"
        );
        let scenario = format!("setup> {TABLES}\nsetup> SOURCE {at}.sql\ncheck> {check}\n");
        fs::write(cluster.home.join(format!("{at}.plait")), scenario).unwrap();
    }

    cluster.shell("plait test *.plait").ok();
}
