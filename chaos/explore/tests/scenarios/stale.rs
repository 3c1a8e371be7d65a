//! Stale reads on Galera, their remedy, and steps that only need time.

use crate::exploring::{TABLE, finding, is_valid};
use crate::servers::on;
use crate::written::passes;

const SLOW_WRITE: &str = "$ slow n2 --delay 250ms\nw@n1> UPDATE t SET v = 1 WHERE id = 1\nok 1";

#[test]
fn a_poll_finds_the_message_before_the_row() {
    let hand_overs = [
        ("a:cache> RPUSH todo 1", "b:cache> LPOP todo INTO @id"),
        ("a:files> write var/todo 1", "b:files> cat var/todo\nb> SET @id = 1"),
    ];
    for (send, poll) in hand_overs {
        let text = |settings: &str| {
            let steps = format!(
                "a> UPDATE t SET v = 1 WHERE id = 1\n{send}\n{poll}\nb> SELECT MAX(v) INTO @v FROM t WHERE id = @id\n\
                 b> INSERT INTO t SELECT 3, 0 FROM DUAL WHERE @v = 0\ncheck> SELECT id FROM t WHERE id = 3"
            );
            on("galera", &format!("{settings}$ variables on\n{TABLE}{steps}"))
        };

        is_valid(&text(""), "none");
        assert!(finding(&text(""), "slow").has_fault());
        is_valid(&text("$ up --set sql.wsrep_sync_wait=1\n"), "slow");
    }
}

#[test]
fn a_step_that_sleeps_may_end_before_the_others_go_on() {
    let steps = "a> SELECT SLEEP(5) INTO @x\na> UPDATE t SET v = 1 WHERE id = 1\n\
                 b> UPDATE t SET v = 2 WHERE id = 1\ncheck> SELECT v FROM t WHERE v = 2";
    finding(&on("innodb", &format!("{TABLE}{steps}")), "none");
}

/// Real Galera's counter `wsrep_causal_reads` shows the same waits.
#[test]
fn each_bit_of_wsrep_sync_wait_delays_its_own_statements() {
    let statements = [
        (1, "SELECT 1 INTO @x"),
        (1, "SELECT COUNT(*) INTO @x FROM t"),
        (1, "BEGIN"),
        (1, "CALL p()"),
        (2, "UPDATE other SET id = 1"),
        (2, "DELETE FROM other"),
        (4, "INSERT INTO other SELECT 1 FROM DUAL WHERE 0"),
        (8, "SHOW TRIGGERS"),
        (0, "SET @x = (SELECT COUNT(*) FROM t)"),
    ];
    let setup = format!(
        "{TABLE}setup> CREATE TABLE other (id INT); CREATE PROCEDURE p() SELECT COUNT(*) INTO @x FROM t"
    );

    for (bit, statement) in statements {
        for (value, seen) in [(bit, u8::from(bit != 0)), (15 - bit, 0)] {
            let steps = format!(
                "r@n2> SET wsrep_sync_wait = {value}\n{SLOW_WRITE}\nr> {statement}\nok\n\
                 r> SET wsrep_sync_wait = 0; SELECT v FROM t WHERE id = 1\n({seen})"
            );
            passes(&on("galera", &format!("{setup}\n{steps}")));
        }
    }
}

#[test]
fn wsrep_sync_wait_can_be_global_and_spares_an_open_transaction() {
    for (start, seen) in [
        ("admin@n2> SET GLOBAL wsrep_sync_wait = 1\nr@n2> DO 1", 1),
        ("admin@n1> SET GLOBAL wsrep_sync_wait = 1\nr@n2> DO 1", 0),
        ("r@n2> SET wsrep_sync_wait = 15, autocommit = 0", 1),
        ("r@n2> SET wsrep_sync_wait = 15; BEGIN", 0),
    ] {
        passes(&on(
            "galera",
            &format!("{TABLE}{start}\n{SLOW_WRITE}\nr> SELECT v FROM t WHERE id = 1\n({seen})"),
        ));
    }
}
