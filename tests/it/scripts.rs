//! Tests of `plait sql` with scripts as people write and save them, and of the other files that people give to Plait.

use plait_tests::cluster::{Cluster, Ran, binary, run, run_on};
use plait_tests::need;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::time::Duration;

const RUN_MAX: Duration = Duration::from_secs(120);

fn script(cluster: &Cluster, bytes: &[u8]) -> Ran {
    let path = cluster.home.join("script.sql");
    fs::write(&path, bytes).unwrap();
    run_on(File::open(path).unwrap().into(), &mut cluster.command(&["sql"]), RUN_MAX)
}

fn rows(cluster: &Cluster, query: &str) -> Value {
    cluster.plait(&["sql", "--json", "-e", query]).ok().json()["results"][0]["rows"].take()
}

/// Runs a program of Plait with at most 300 MB of address space.
fn with_little_memory(cluster: &Cluster, line: &str) -> Ran {
    let mut shell = Command::new("bash");
    shell.args(["-c", &format!("ulimit -v 300000; {line}")]).current_dir(&cluster.home);
    run(shell.env("plait", binary("plait")).env("PLAIT_HOME", &cluster.home).env("PLAIT_NAME", "t"), RUN_MAX)
}

fn local_files_are_loaded(cluster: &Cluster) {
    let load = |file: &str| {
        let text = format!("LOAD DATA LOCAL INFILE '{file}' INTO TABLE csv FIELDS TERMINATED BY ','; DO 1");
        run(cluster.command(&["sql", "-e", &text]).current_dir(&cluster.home), RUN_MAX)
    };
    script(cluster, b"CREATE TABLE csv (id INT PRIMARY KEY, t TEXT, twice INT AS (2 * id))").ok();
    fs::write(cluster.home.join("it's.csv"), "1,é,\\N\r\n2,b,4\r\n").unwrap();
    assert!(load("it''s.csv").ok().out.contains("2 rows affected, 1 warning"));
    assert_eq!(rows(cluster, "SELECT * FROM csv"), json!([[1, "é", 2], [2, "b", 4]]));
    for (file, why) in [("none.csv", "No such file"), (".", "directory"), ("/dev/zero", "64 MiB")] {
        let ran = load(file).refused(1);
        assert!(ran.err.contains(why), "{ran}");
    }
    // A program that can't give the file must not be told that it was loaded.
    let node = [([127, 0, 0, 1], cluster.base + 51).into()];
    let refused =
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let mut session = plait_library::Client::new(&node, "plait", "plait").session().await.unwrap();
            session.sql("LOAD DATA LOCAL INFILE 'a.csv' INTO TABLE csv").await
        });
    assert!(matches!(refused, Err(plait_library::Error::Refused { code: 3948, .. })), "{refused:?}");
}

fn warnings_names_and_advice_are_right(cluster: &Cluster) {
    let ignored =
        "INSERT IGNORE INTO csv (id) VALUES ('abc'); SELECT ROW_COUNT(); DELETE FROM csv WHERE id = 0";
    let ran = cluster.plait(&["sql", "-e", ignored]).ok();
    assert_eq!(ran.err.matches("Warning 1366").count(), 1, "{ran}");
    let results = cluster.plait(&["sql", "--json", "-e", ignored]).ok().json()["results"].take();
    assert_eq!((&results[0]["warnings"][0]["code"], &results[1]["rows"]), (&json!(1366), &json!([[1]])));

    let texts = b"SET NAMES latin1; INSERT INTO csv (id, t) VALUES (3, 'Caf\xe9 \x80'), (4, '\xc3\xa9');
        SET NAMES utf8mb4; INSERT INTO csv (id, t) VALUES (5, '\xc3\xa9')";
    script(cluster, texts).ok();
    assert_eq!(rows(cluster, "SELECT t FROM csv WHERE id > 2"), json!([["Café €"], ["Ã©"], ["é"]]));
    assert_eq!(rows(cluster, "SELECT t = 'B', 'a' = 'A' FROM csv WHERE id = 2"), json!([[1, 1]]));

    let mut shell = cluster.command(&["sql", "n1"]);
    let mut shell =
        shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let (mut input, mut output) =
        (shell.stdin.take().unwrap(), BufReader::new(shell.stdout.take().unwrap()).lines());
    input
        .write_all(b"BEGIN; SELECT t FROM csv; UPDATE csv SET t = 'n1' WHERE id = 1; SELECT 'written';\n")
        .unwrap();
    assert!(output.any(|line| line.unwrap().contains("written")));
    cluster.plait(&["sql", "n2", "-e", "UPDATE csv SET t = 'n2' WHERE id = 1"]).ok();
    input.write_all(b"COMMIT;\n").unwrap();
    drop(input);
    let said = String::from_utf8(shell.wait_with_output().unwrap().stderr).unwrap();
    assert!(said.contains("1213") && said.contains("run the whole transaction again"), "{said}");
}

#[test]
fn a_script_does_what_it_says_and_no_more() {
    let cluster = Cluster::up("scripts");
    script(&cluster, b"CREATE TABLE k (id INT PRIMARY KEY, n INT)").ok();
    let utf16: Vec<u8> =
        "\u{feff}-- é\r\nDELETE FROM k WHERE id = 1;\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let (all, without_first) = (json!([[1, 0], [2, 0]]), json!([[2, 0]]));
    for (text, code, left) in [
        (&b"DELETE FROM k\n-- WHERE id = 2;\nWHERE id = 1;"[..], 0, &without_first),
        (b"UPDATE k SET n = 5--1 WHERE id = 1", 0, &json!([[1, 6], [2, 0]])),
        (b"SELECT 1 # old; DELETE FROM k;", 0, &all),
        (
            b"\xef\xbb\xbfSELECT 'a;\nb'; /* a; b */\nDELETE FROM k WHERE id = 1;\n/* end */",
            0,
            &without_first,
        ),
        (b"DELIMITER //\nSELECT 1; DELETE FROM k WHERE id = 1//\nDELIMITER ;\nSELECT 2;", 0, &without_first),
        (b"-- old\rDELETE FROM k -- all?\rWHERE id = 1;\r", 0, &without_first),
        (&utf16, 0, &without_first),
        (b"DELETE FROM k /* WHERE id = 2;\nWHERE id = 1;", 1, &all),
        (b"DELETE FROM k -- one\rWHERE id = 1;\n", 1, &all),
    ] {
        script(&cluster, b"REPLACE INTO k VALUES (1, 0), (2, 0);").ok();
        let ran = script(&cluster, text);
        assert_eq!(
            (ran.code, &rows(&cluster, "SELECT * FROM k ORDER BY id")),
            (Some(code), left),
            "{}: {ran}",
            text.escape_ascii()
        );
    }
    assert!(script(&cluster, &utf16[2..]).refused(1).err.contains("no byte order mark"));
    local_files_are_loaded(&cluster);
    warnings_names_and_advice_are_right(&cluster);
    let endless = with_little_memory(&cluster, "$plait sql </dev/zero").refused(1);
    assert!(endless.err.contains("more than 64 MiB"), "{endless}");

    cluster.plait(&["pause", "n2"]).ok();
    assert!(cluster.plait(&["heal"]).ok().out.contains("plait resume n2"));
    cluster.plait(&["resume", "n2"]).ok();
    if !need::program("mariadb-dump") {
        return;
    }
    let every_byte: String = (0..=255_u8).chain(*b"\\%';\n").map(|byte| format!("{byte:02X}")).collect();
    script(
        &cluster,
        format!("CREATE TABLE b (id INT PRIMARY KEY, v BLOB); INSERT INTO b VALUES (1, x'{every_byte}')")
            .as_bytes(),
    )
    .ok();
    let (port, dump) = (cluster.sql_port(1).to_string(), cluster.home.join("dump.sql"));
    let words = ["--no-defaults", "-h127.0.0.1", "-uplait", "-pplait", "-P", &port, "shop", "--result-file"];
    run(Command::new("mariadb-dump").args(words).arg(&dump), RUN_MAX).ok();
    script(&cluster, b"UPDATE b SET v = ''").ok();
    script(&cluster, &fs::read(dump).unwrap()).ok();
    assert_eq!(rows(&cluster, "SELECT HEX(v) FROM b"), json!([[every_byte]]));
}

#[test]
fn files_and_words_of_a_first_use_get_an_answer() {
    let cluster = Cluster::new("first-use");
    let plait = |words: &[&str]| run(cluster.command(&[]).args(words).current_dir(&cluster.home), RUN_MAX);
    let put = |name: &str, text: &str| fs::write(cluster.home.join(name), text).unwrap();
    assert!(plait(&["help"]).ok().out.contains("Usage: plait"));
    let ports = run(cluster.command(&["doctor"]).env("PLAIT_PORT_BASE", cluster.base.to_string()), RUN_MAX);
    assert!(ports.out.contains(&format!("{} to {} are free", cluster.base, cluster.base + 99)), "{ports}");
    for words in [&["--json", "chaos", "check", "nofile", "-w", "bank"][..], &["--json", "chaos", "nothing"]]
    {
        let ran = plait(words);
        assert_eq!((ran.code, &ran.json()["schema"]), (Some(2), &json!("plait.error/1")), "{ran}");
    }

    put(
        "plan.json",
        "\u{feff}{\"faults\": [{\"kind\": \"kill\", \"node\": \"n1\", \"at_ms\": 9000, \"until_ms\": 10000}]}",
    );
    assert!(plait(&["chaos", "replay", "plan.json", "--story"]).ok().out.contains("n1 is killed"));

    put("loads.json", r#"{"span_ms": 3000.0, "loads": [{"kind": "counter"}], "faults": []}"#);
    let calm = plait(&["chaos", "replay", "loads.json"]);
    assert!(calm.out.contains("3 clients: counter") && calm.code != Some(1), "{calm}");

    let add = |process: &str| {
        ["invoke", "ok"]
            .map(|kind| format!("{{\"type\":\"{kind}\",\"process\":{process},\"f\":\"add\",\"value\":1}}\n"))
            .concat()
    };
    put("named.jsonl", &(add("0.0") + &add("\"c0\"")));
    let named = plait(&["chaos", "check", "named.jsonl", "-w", "counter", "--text"]);
    assert!(
        named.out.contains("(1 ok") && named.out.contains("left out") && named.out.contains("c0"),
        "{named}"
    );
    put("deep.edn", &"#_ ".repeat(100_000));
    assert_eq!(plait(&["chaos", "check", "deep.edn", "-w", "bank"]).code, Some(2));
    put("large.edn", &format!("{{:value [{}]}}", "1 ".repeat(20_000_000)));
    let large = with_little_memory(&cluster, "$plait chaos check large.edn -w bank");
    assert!(large.code == Some(5) && large.err.contains("not enough memory"), "{large}");
}
