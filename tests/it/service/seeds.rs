//! Init files keep their meaning: their ids, their warnings, and the ports that stay closed until they are loaded.

use super::WAIT_MAX;
use crate::roundtrip::Maria;
use plait_tests::cluster::Cluster;
use plait_tests::wait;
use std::fs;
use std::net::TcpStream;

const KINDS: &str = "CREATE TABLE kind (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20));
    CREATE TABLE item (name VARCHAR(20) PRIMARY KEY, kind INT, FOREIGN KEY (kind) REFERENCES kind (id));
    INSERT INTO kind (name) VALUES ('fruit'), ('bread'), ('drink'), ('soap');
    INSERT IGNORE INTO item VALUES ('apple', 1), ('bagel', 2), ('water', 3), ('shampoo', 4);";
const SOAP: &str =
    "plait sql -e \"SELECT kind.name FROM item JOIN kind ON kind = id WHERE item.name = 'shampoo'\"";

/// Ways to use ids, on a table `t (id, v)` whose `v` is unique. Each row has a new `v` where `#` stands.
const STATEMENTS: [&str; 15] = [
    "INSERT INTO t (v) VALUES (#)",
    "INSERT INTO t (v) VALUES (#), (#), (#), (#)",
    "INSERT INTO t (v) SELECT # + n FROM numbers WHERE n < 5 ORDER BY n",
    "INSERT INTO t (v) SELECT # + n FROM numbers WHERE n < 1",
    "INSERT IGNORE INTO t (v) SELECT # + n DIV 4 FROM numbers ORDER BY n",
    "INSERT IGNORE INTO t (v) VALUES (#), (0), (0), (#), (0)",
    "INSERT IGNORE INTO t (v) VALUES (0)",
    "INSERT INTO t (v) VALUES (0), (#), (0) ON DUPLICATE KEY UPDATE v = v",
    "REPLACE INTO t (v) VALUES (#), (0)",
    "INSERT INTO t VALUES (#, #)",
    "INSERT INTO t VALUES (#, #), (NULL, #), (#, #), (0, #)",
    "BEGIN; INSERT INTO t (v) VALUES (#), (#); ROLLBACK",
    "ALTER TABLE t AUTO_INCREMENT = #",
    "DELETE FROM t ORDER BY id DESC LIMIT 1",
    "TRUNCATE t",
];

fn with_seed(test: &str, script: &str) -> Cluster {
    let cluster = Cluster::new(test);
    fs::create_dir(cluster.home.join("seed")).unwrap();
    fs::write(cluster.home.join("seed/1.sql"), script).unwrap();
    cluster
}

/// A script with one table for each pair of statements. It collects all rows in the table `ids`.
fn pairs() -> String {
    let mut script = "CREATE TABLE ids (pair INT, id INT, v INT); CREATE TABLE numbers (n INT PRIMARY KEY);
        INSERT INTO numbers VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9), (10), (11);\n"
        .to_owned();

    let all = STATEMENTS.iter().flat_map(|first| STATEMENTS.iter().map(move |second| (first, second)));
    for (pair, (first, second)) in all.enumerate() {
        let mut statements = format!("{first}; {second}; {}; {};", STATEMENTS[1], STATEMENTS[0]);
        for number in 1..=statements.matches('#').count() {
            statements = statements.replacen('#', &(number * 100 + pair % 3).to_string(), 1);
        }
        script += &format!(
            "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT UNIQUE); {statements}
            INSERT INTO ids SELECT {pair}, id, v FROM t; DROP TABLE t;\n"
        );
    }
    script
}

#[test]
fn consecutive_ids_are_those_of_mariadb() {
    let cluster = with_seed("service-ids", &pairs());
    let Some(maria) = Maria::start(&cluster) else { return };
    let client = |port: u16| format!("mariadb --no-defaults -h127.0.0.1 -P{port} -uplait -pplait shop");
    let ids =
        |port: u16| cluster.shell(&format!("{} -e 'SELECT * FROM ids ORDER BY 1, 2'", client(port))).ok().out;

    cluster.shell(&format!("{} < seed/1.sql", client(maria.port))).ok();
    cluster.shell("plait up --init-dir seed --init-ids consecutive").ok();

    let (wanted, found) = (ids(maria.port), ids(cluster.sql_port(2)));
    assert!(wanted.lines().count() > 1000);
    assert_eq!(found.lines().zip(wanted.lines()).find(|(found, wanted)| found != wanted), None);
    assert_eq!(found.len(), wanted.len());

    drop(maria);
    cluster.down();
}

#[test]
fn the_stride_begins_after_consecutive_ids() {
    let cluster = with_seed("service-consecutive", KINDS);

    let started = cluster.shell(&format!("plait up --init-dir seed --init-ids consecutive && {SOAP}")).ok();
    assert!(started.out.ends_with("soap\n") && !started.err.contains("steps of three"), "{started}");

    for node in 1..=3 {
        let insert =
            "INSERT INTO kind (name) VALUES ('a'), ('b'); SELECT id FROM kind ORDER BY id DESC LIMIT 2";
        let answer = cluster.plait(&["sql", &format!("n{node}"), "--json", "-e", insert]).ok().json();
        let [last, first] = [0, 1].map(|row| answer["results"][1]["rows"][row][0].as_i64().unwrap());
        assert!(first > 4 && first % 3 == node % 3 && last == first + 3, "{answer}");
    }

    cluster.shell("plait up --set sql.consecutive_ids=true").refused(2);
    cluster.down();
}

#[test]
fn strided_ids_are_named_with_their_warnings_and_errors() {
    let cluster = with_seed("service-strided", &KINDS.replace("IGNORE", ""));
    let refusal = cluster.shell("plait up --init-dir seed").refused(1);
    for part in ["seed/1.sql: line 4", "1452", "steps of three", "--init-ids consecutive"] {
        assert!(refusal.err.contains(part), "{part}: {refusal}");
    }

    fs::write(cluster.home.join("seed/1.sql"), KINDS).unwrap();
    let started = cluster.shell(&format!("plait up --init-dir seed && {SOAP}")).ok();
    assert!(started.out.ends_with("bread\n"), "{started}");
    assert_eq!(started.err.matches("seed/1.sql: line 4: Warning 1452").count(), 2, "{started}");
    assert!(started.err.contains("--init-ids consecutive"), "{started}");
    cluster.down();
}

#[test]
fn plait_run_loads_files_and_names_only_generated_ids() {
    let cluster = with_seed("service-run", KINDS);
    let ran = cluster.shell(&format!("plait run --init-dir seed --init-ids consecutive -- {SOAP}")).ok();
    assert_eq!(ran.out, "name\nsoap\n");

    let tables = "CREATE TABLE a (id INT AUTO_INCREMENT PRIMARY KEY); CREATE TABLE b (n INT);
        CREATE TRIGGER copy AFTER INSERT ON b FOR EACH ROW INSERT INTO a VALUES (NEW.n);";
    for (value, is_named) in [("7", false), ("NULL", true)] {
        fs::write(cluster.home.join("seed/1.sql"), format!("{tables} INSERT INTO b VALUES ({value})"))
            .unwrap();
        let ran = cluster.shell("plait run --init-dir seed -- true").ok();
        assert_eq!(ran.err.contains("steps of three"), is_named, "{ran}");
    }
}

#[test]
fn too_little_memory_is_not_blamed_on_the_file() {
    let rows: Vec<String> = (0..16_000).map(|id| format!("({id}, {id}, '{}')", "x".repeat(100))).collect();
    let table = "CREATE TABLE t (id INT PRIMARY KEY, a INT, v TEXT, KEY (a), KEY (a, id))";
    let cluster = with_seed("service-memory", &format!("{table}; INSERT INTO t VALUES {}", rows.join(", ")));

    let refusal = cluster.shell("plait up --init-dir seed --set host.memory_bytes_max=85MiB").refused(1);
    assert!(refusal.err.contains("limit for memory") && !refusal.err.contains("correct the"), "{refusal}");
}

#[test]
fn no_port_of_the_cluster_answers_while_it_is_filled() {
    let cluster = with_seed("service-staging", "CREATE TABLE t SELECT 7 n; DO SLEEP(600)");
    let (seed, base) = (cluster.home.join("seed"), cluster.base.to_string());
    let further = format!("proxy.sql_port={}", cluster.base + 98);
    let start =
        cluster.begin(&["up", "--init-dir", seed.to_str().unwrap(), "--port-base", &base, "--set", &further]);

    wait::until("the file is being loaded", WAIT_MAX, || {
        let read = cluster.shell("plait --data-dir \"$PLAIT_HOME/.init\" sql -e 'SELECT n FROM t'");
        (read.code == Some(0)).then_some(()).ok_or(read.err)
    });
    // The second port of a block only reserves it.
    let answers =
        |offset: &u16| *offset != 1 && TcpStream::connect(("127.0.0.1", cluster.base + offset)).is_ok();
    assert_eq!((0..100).find(answers), None);

    start.process().expect("it runs").signal(libc::SIGTERM);
    assert_ne!(start.end(WAIT_MAX).code, Some(0));
    assert!(!cluster.dir().exists());
}

/// Statements of real projects' init files that tune a server, and for each the words of its warning.
const PASSED_OVER: [(&str, &str); 5] = [
    ("SET GLOBAL max_connections = 500", "host.sql_connections_max"),
    ("SET GLOBAL max_allowed_packet = 1073741824", "host.sql_packet_bytes_max"),
    (
        "DROP EVENT IF EXISTS e; /*!50106 CREATE*/ /*!50106 EVENT e ON SCHEDULE EVERY 1 DAY DO DELETE FROM t */",
        "shop.e is passed over",
    ),
    (
        "CREATE USER ann IDENTIFIED VIA mysql_native_password USING PASSWORD('a') WITH MAX_USER_CONNECTIONS 3",
        "limits",
    ),
    (
        "USE mysql; TRUNCATE TABLE time_zone; INSERT INTO time_zone (Use_leap_seconds) VALUES ('N'); USE shop",
        "time zones",
    ),
];

#[test]
fn what_a_seed_only_tunes_is_passed_over_and_named() {
    let tuning = PASSED_OVER.map(|(statements, _)| statements).join(";\n");
    let rows = "DELIMITER //\nIF 1 THEN INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); END IF //";
    let cluster =
        with_seed("service-tuning", &format!("CREATE TABLE t (id INT PRIMARY KEY);\n{tuning};\n{rows}"));

    let started = cluster
        .shell("plait up --init-dir seed --set sql.mode=0 && plait sql -e 'SELECT SUM(id) FROM t'")
        .ok();
    assert!(started.out.ends_with("3\n"), "{started}");
    for (statements, words) in PASSED_OVER {
        assert!(started.err.contains(words), "{statements}: {started}");
    }
    cluster.down();
}
