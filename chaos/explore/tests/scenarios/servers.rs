//! The rules of `--like`: what each server allows, and how well the imitations agree with a record of the real servers.

use crate::exploring::{TABLE, finding, for_both, is_valid, verdict};
use crate::written::passes;
use crate::{repository, run};
use plait_explore::SearchVerdict;
use plait_scenario::OnMismatch;

const SERVERS: [&str; 3] = ["innodb", "galera", "plait"];

pub fn on(like: &str, text: &str) -> String {
    format!("$ up --like {like}\n{text}")
}

#[test]
fn a_guard_holds_only_on_the_servers_that_keep_it() {
    let (read, write) = ("SELECT v INTO @v FROM t WHERE id = 1", "UPDATE t SET v = @v + 1 WHERE id = 1");
    let (count, book) = ("SELECT COUNT(*) INTO @n FROM t", "INSERT INTO t VALUES (CONNECTION_ID() + 9, @n)");
    let no_number_twice = "\ncheck> SELECT v FROM t WHERE id > 2 GROUP BY v HAVING COUNT(*) > 1";
    let guards = [
        (format!("a> BEGIN; {read}\na> {write}; COMMIT"), "", &["innodb", "galera"][..]),
        (format!("a> BEGIN; {read} FOR UPDATE\na> {write}; COMMIT"), "", &[]),
        (format!("a> BEGIN; {read} LOCK IN SHARE MODE\na> {write}; COMMIT"), "", &[]),
        (format!("a> BEGIN; {read} FOR UPDATE; {count}\na> {book}; COMMIT"), no_number_twice, &["galera"]),
        (
            format!("a> DO GET_LOCK('a', 30); {count}\na> {book}; DO RELEASE_LOCK('a')"),
            no_number_twice,
            &["galera"],
        ),
        (format!("a> LOCK TABLES t WRITE; {count}\na> {book}; UNLOCK TABLES"), no_number_twice, &["galera"]),
    ];

    for (steps, check, failing) in guards {
        for like in SERVERS {
            let text = on(like, &(for_both(TABLE, &steps) + check));
            if failing.contains(&like) {
                assert!(!finding(&text, "none").has_fault());
            } else {
                is_valid(&text, "none");
            }
        }
    }
}

#[test]
fn a_replicated_write_aborts_each_local_holder_in_its_way() {
    let schema = "setup> CREATE TABLE t (id INT PRIMARY KEY, k INT UNIQUE, v INT); INSERT INTO t VALUES (10, 1, 0), (20, 2, 0)";
    for (lock, write, answer) in [
        ("SELECT v FROM t WHERE id = 10 FOR UPDATE", "UPDATE t SET v = 1 WHERE id = 10", "error 1213"),
        ("SELECT v FROM t WHERE id = 10 LOCK IN SHARE MODE", "DELETE FROM t WHERE id = 10", "error 1213"),
        ("SELECT v FROM t WHERE id = 15 FOR UPDATE", "INSERT INTO t VALUES (16, 3, 0)", "error 1213"),
        ("UPDATE t SET v = 1 WHERE k = 1", "UPDATE t SET v = v + 1 WHERE id = 10", "error 1213"),
        ("INSERT INTO t VALUES (30, 3, 0)", "INSERT INTO t VALUES (31, 3, 0)", "error 1213"),
        ("SELECT v FROM t WHERE id = 10 FOR UPDATE", "UPDATE t SET v = 1 WHERE id = 20", "ok"),
        ("SELECT v FROM t WHERE id = 10", "UPDATE t SET v = 1 WHERE id = 10", "ok"),
    ] {
        for next in ["SELECT 1", "COMMIT", "ROLLBACK"] {
            let steps = format!("a@n1> BEGIN; {lock}\nb@n2> {write}\nok 1\na> {next}\n{answer}\na> COMMIT");
            passes(&on("galera", &format!("{schema}\n{steps}")));
        }
    }
}

#[test]
fn an_aborted_holder_lets_its_waiters_go_on() {
    let steps = "a@n1> BEGIN; SELECT v FROM t FOR UPDATE\nc@n1> UPDATE t SET v = 7 WHERE id = 2\nwaits\n\
                 b@n2> UPDATE t SET v = 1 WHERE id = 1\nc: ok 1\na> COMMIT\nerror 1213";
    passes(&on("galera", &format!("{TABLE}{steps}")));
}

#[test]
fn at_read_committed_an_imitated_search_goes_on_where_it_has_waited() {
    let begin = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN";
    let setup = "setup> CREATE TABLE t (id INT PRIMARY KEY, k INT, v INT, KEY (k)); INSERT INTO t VALUES (10, 10, 0), (20, 20, 0)";

    for write in ["UPDATE t SET v = 2", "UPDATE t SET k = k + 100", "DELETE FROM t"] {
        for condition in ["id BETWEEN 10 AND 20", "id IN (10, 15, 20)", "k BETWEEN 10 AND 20", "v < 9"] {
            for (like, count) in [("innodb", 2), ("galera", 2), ("plait", 3)] {
                let steps = format!(
                    "{setup}\na@n1> {begin}; UPDATE t SET v = 1 WHERE id = 20\nb@n1> {begin}; {write} WHERE {condition}\nwaits\n\
                     a> INSERT INTO t VALUES (15, 15, 1); COMMIT\nb: ok {count}\nb> COMMIT"
                );
                passes(&on(like, &steps));
            }
        }
    }
}

#[test]
fn one_server_has_one_node_and_ids_in_steps_of_one() {
    let text = "setup> CREATE TABLE o (id INT AUTO_INCREMENT PRIMARY KEY)\na@n1> INSERT INTO o VALUES (), ()\n\
                b@n3> INSERT INTO o VALUES ()\nb:cache> SET k 1\n\
                b:files> write var/a 1; write var/b 2; cat var/b; cat var/a\n(2) (1)\n$ kill leader\n$ up\ncheck> SELECT id FROM o\n(1) (2) (3)\n\
                check:cache> GET k\n(1)";
    passes(&on("innodb", text));

    let fail = run(&on("innodb", "$ cut n2\na> DO 1"), OnMismatch::Stop).err().expect("there is no n2");
    assert!(fail.what.starts_with("s.plait:2: ") && !fail.next.is_empty(), "{fail:?}");
}

#[test]
fn one_server_can_end_between_two_commits() {
    let text = on(
        "innodb",
        &format!("{TABLE}a> UPDATE t SET v = 1 WHERE id = 1\na> UPDATE t SET v = 1 WHERE id = 2"),
    );
    is_valid(&text, "none");
    assert!(finding(&text, "all").has_fault());
}

#[test]
fn only_galera_can_lose_a_write_to_the_cache_or_read_a_stale_row() {
    let stale = format!(
        "{TABLE}a> UPDATE t SET v = 1 WHERE id = 1\na:cache> RPUSH jobs 1\n\
                         b:cache> BLPOP jobs 5\nb> SELECT v INTO @v FROM t WHERE id = 1\n\
                         b> INSERT INTO t VALUES (3, @v)\ncheck> SELECT v FROM t WHERE id = 3 AND v = 0"
    );
    is_valid(&on("galera", &stale), "none");
    finding(&on("galera", &stale), "slow");

    let lost = format!("{TABLE}a:cache> SET k 1\na> UPDATE t SET v = 1\ncheck:cache> EXISTS k\n(1)");
    finding(&on("galera", &lost), "cut");
}

/// Runs each `nth` scenario of the record, and returns those whose imitated verdict differs from that of the real `server`.
fn disagreements(server: &str, nth: usize) -> Vec<String> {
    let rules = if server == "galera" {
        server.to_owned()
    } else {
        format!("innodb --set simulator.server={server}")
    };
    let record = std::fs::read_to_string(repository().join("tests/fixtures/imitations.txt")).unwrap();
    let blocks: Vec<&str> = record.split("# seed ").skip(1).collect();
    assert_eq!(blocks.len(), 400);

    let differs = |block: &str| {
        let (heading, text) = block.split_once('\n').unwrap();
        let real = heading.split_once(server).unwrap().1.split(',').next().unwrap().trim();
        let imitated = match verdict(&on(&rules, text), "none") {
            SearchVerdict::Valid => "valid",
            SearchVerdict::Invalid(_) => "invalid",
            SearchVerdict::Unknown(_) => "unknown",
        };
        (real.replace("retry", "valid") != imitated).then(|| format!("seed {heading}; imitated {imitated}"))
    };
    blocks.into_iter().step_by(nth).filter_map(differs).collect()
}

#[test]
fn innodb_gets_the_recorded_verdicts_of_mariadb() {
    let differing = disagreements("mariadb", 1);
    assert!(differing.len() <= 4, "{differing:#?}");
}

#[test]
fn innodb_gets_the_recorded_verdicts_of_mysql() {
    let differing = disagreements("mysql", 1);
    assert!(differing.len() <= 4, "{differing:#?}");
}

/// Each line agrees with the locks that the two real servers list after its first statement.
#[test]
fn mariadb_and_mysql_have_their_own_locks() {
    let setup = "setup> CREATE TABLE t (id INT PRIMARY KEY, k INT, u INT, v INT, KEY (k), UNIQUE (u))\n\
                 setup> INSERT INTO t VALUES (10, 1, 10, 0), (20, 2, 20, 0), (30, 2, 30, 5), (40, 4, 40, 0), (50, 5, 50, 0), \
                 (60, 6, 60, 0), (70, 7, 70, 0)";
    let [row_20, row_30] = [20, 30].map(|id| format!("UPDATE t SET v = 9 WHERE id = {id}"));
    let insert = |id: u8, u: u8| format!("INSERT INTO t VALUES ({id}, 9, {u}, 0)");
    let committed = "COMMIT; SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; UPDATE t SET v = 1 WHERE k = 2 AND v = 5";
    let undone =
        "UPDATE t SET v = 1 WHERE id = 70; SAVEPOINT s; INSERT INTO t VALUES (15, 1, 15, 0); ROLLBACK TO s";

    for (holder, other, waiting) in [
        ("UPDATE t SET v = 1 WHERE id BETWEEN 10 AND 20", row_30.clone(), &["mariadb"][..]),
        ("UPDATE t SET v = 1 WHERE id BETWEEN 10 AND 20", insert(25, 99), &["mariadb"]),
        ("UPDATE t SET v = 1 WHERE id BETWEEN 15 AND 25", insert(27, 99), &["mariadb", "mysql"]),
        ("UPDATE t SET v = 1 WHERE u = 20", insert(99, 15), &["mariadb"]),
        (committed, row_20.clone(), &["mariadb"]),
        ("INSERT IGNORE INTO t VALUES (15, 1, 20, 0)", insert(16, 99), &["mysql"]),
        ("INSERT INTO t VALUES (95, 1, 20, 0) ON DUPLICATE KEY UPDATE v = 1", insert(99, 99), &["mysql"]),
        ("INSERT INTO t VALUES (15, 1, 15, 0)", insert(16, 16), &[]),
        (undone, insert(16, 99), &["mysql"]),
        ("SELECT id FROM t WHERE k = 2 LOCK IN SHARE MODE", row_20.clone(), &[]),
        (
            "SELECT id FROM t WHERE k = 2 LOCK IN SHARE MODE",
            "DELETE FROM t WHERE id = 20".into(),
            &["mariadb", "mysql"],
        ),
        ("SELECT v FROM t WHERE k = 2 LOCK IN SHARE MODE", row_20.clone(), &["mariadb", "mysql"]),
    ] {
        for server in ["mariadb", "mysql"] {
            let answer = if waiting.contains(&server) { "waits" } else { "ok" };
            let steps = format!("{setup}\na> BEGIN; {holder}\nb> {other}\n{answer}\na> ROLLBACK");
            passes(&on(&format!("innodb --set simulator.server={server}"), &steps));
        }
    }
}

#[test]
fn galera_gets_the_recorded_verdict_of_each_fourth_scenario() {
    let differing = disagreements("galera", 4);
    assert!(differing.len() <= 1, "{differing:#?}");
}

#[test]
#[ignore = "nightly"]
fn galera_gets_the_recorded_verdicts_of_the_real_one() {
    let differing = disagreements("galera", 1);
    assert!(differing.len() <= 4, "{differing:#?}");
}
