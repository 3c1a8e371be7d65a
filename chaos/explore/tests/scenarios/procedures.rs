//! Other sessions come between the statements of a procedure.

use crate::exploring::{TABLE, finding, for_both, is_valid};
use crate::servers::on;
use crate::written::passes;
use plait_explore::Cause;

const READ: &str = "SELECT v INTO @v FROM t WHERE id = 1";
const WRITE: &str = "UPDATE t SET v = @v + 1 WHERE id = 1";

fn calling(body: &str) -> String {
    on("innodb", &for_both(&format!("{TABLE}setup> CREATE PROCEDURE p() BEGIN {body}; END"), "a> CALL p()"))
}

#[test]
fn two_procedures_that_update_in_opposite_orders_have_a_deadlock() {
    let setup = "setup> CREATE PROCEDURE p(x INT, y INT) BEGIN START TRANSACTION; UPDATE t SET v = v + 1 WHERE id = x; \
                 UPDATE t SET v = v + 1 WHERE id = y; COMMIT; END";
    let text =
        |second: &str| format!("{TABLE}{setup}\na> CALL p(1, 2)\nb> CALL p({second})\ncheck> no deadlock");

    for like in ["innodb", "galera", "plait"] {
        assert_eq!(finding(&on(like, &text("2, 1")), "none").cause, Cause::Error);
    }
    is_valid(&on("innodb", &text("1, 2")), "none");
}

#[test]
fn a_lost_update_is_found_in_each_form_of_a_procedure() {
    let bodies = [
        format!("{READ}; {WRITE}"),
        format!("START TRANSACTION; {READ}; {WRITE}; COMMIT"),
        format!("START TRANSACTION; {READ} FOR UPDATE; COMMIT; {WRITE}"),
        format!(
            "DECLARE i INT DEFAULT 0; WHILE i < 2 DO IF i = 0 THEN {READ}; ELSE {WRITE}; END IF; SET i = i + 1; END WHILE"
        ),
        format!("DECLARE EXIT HANDLER FOR SQLSTATE '45000' {WRITE}; {READ}; SIGNAL SQLSTATE '45000'"),
        format!("PREPARE s FROM '{WRITE}'; {READ}; EXECUTE s"),
        "IF (SELECT v FROM t WHERE id = 1) = 0 THEN UPDATE t SET v = v + 1 WHERE id = 1; END IF".to_owned(),
    ];
    let nested = format!(
        "{TABLE}setup> CREATE PROCEDURE q() {READ}; CREATE PROCEDURE p() BEGIN CALL q(); {WRITE}; END"
    );
    let others = [
        for_both(&nested, "a> CALL p()"),
        for_both(TABLE, &format!("a> BEGIN NOT ATOMIC {READ}; {WRITE}; END")),
    ];

    for text in bodies.iter().map(|body| calling(body)).chain(others.map(|text| on("innodb", &text))) {
        assert_eq!(finding(&text, "none").cause, Cause::NotSerial);
    }
}

#[test]
fn a_procedure_that_locks_is_valid_under_faults() {
    is_valid(&calling(&format!("START TRANSACTION; {READ} FOR UPDATE; {WRITE}; COMMIT; SELECT @v")), "all");
}

#[test]
fn a_written_pause_keeps_the_results_and_a_kill_leaves_the_outcome_unknown() {
    let start = format!(
        "{TABLE}setup> CREATE PROCEDURE p() BEGIN SELECT v FROM t WHERE id = 1; SELECT v FROM t WHERE id = 1; END"
    );
    let steps = "a> CALL p()\npauses\nb> UPDATE t SET v = 7\na> CONTINUE\n(0) (7)\n\
                 b> CALL p()\n(7) (7)\na> CALL p()\npauses\n$ kill n1\n$ up\na> CONTINUE\nunknown";
    passes(&on("innodb", &format!("{start}\n{steps}")));
}
