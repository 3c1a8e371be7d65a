//! Dumps as their programs write them, and scripts as people do.

use super::*;
use crate::ops::risks::{Verdict, name};
use plait_wire::mysql::split;

fn read(script: &str) -> Result<Dump, String> {
    let mut dump = Dump::default();
    let statements = split::all(script.as_bytes()).map_err(|error| error.to_string())?;
    statements.iter().try_for_each(|statement| dump.statement(&statement.bytes)).map(|()| dump)
}

fn risks(script: &str) -> Vec<String> {
    let risks = read(script).unwrap_or_else(|why| panic!("{script}: {why}")).report(&[]).risks.into_iter();
    risks
        .map(|it| format!("{} {} {}", name(it.rule), it.table.or(it.statement).unwrap_or_default(), it.count))
        .collect()
}

const MARIADB: &str = r"/*M!999999\- enable the sandbox mode */
/*!40014 SET @OLD_UNIQUE_CHECKS=@@UNIQUE_CHECKS, UNIQUE_CHECKS=0 */;
USE `shop`;
DROP TABLE IF EXISTS `t`;
CREATE TABLE `t` (
  `id` int(10) unsigned NOT NULL AUTO_INCREMENT COMMENT 'ENGINE=MyISAM, (',
  `engine` enum('a,b',')') DEFAULT NULL,
  PRIMARY KEY (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=2147483000 COMMENT='ENGINE=MyISAM'
/*!50100 PARTITION BY HASH (id) (PARTITION p0 ENGINE = InnoDB) */;
LOCK TABLES `t` WRITE;
/*!40000 ALTER TABLE `t` DISABLE KEYS */;
INSERT INTO `t` VALUES (1,'GET_LOCK(\');'),(2,NULL);
/*!40000 ALTER TABLE `t` ENABLE KEYS */;
UNLOCK TABLES;
/*!50001 CREATE TABLE `v` (`id` tinyint NOT NULL) ENGINE=MyISAM */;
/*!50001 DROP TABLE IF EXISTS `v`*/;
/*!50001 CREATE ALGORITHM=UNDEFINED */ /*!50001 VIEW `v` AS select 1 AS `id` */;
CREATE TABLE plait_ready (a INT);
CREATE TABLE mysql.db (a INT) ENGINE=Aria;
/*!40014 SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS */;
";

const PHPMYADMIN: &str = "/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
CREATE TABLE `t` (`id` tinyint(4) NOT NULL, `a` text) ENGINE=InnoDB;
INSERT INTO `t` (`id`, `a`) VALUES (1, 'x');
ALTER TABLE `t` ADD PRIMARY KEY (`id`), ADD KEY `a` (`a`(5));
ALTER TABLE `t` MODIFY `id` tinyint(4) NOT NULL AUTO_INCREMENT, AUTO_INCREMENT=2;
COMMIT;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;";

#[test]
fn a_clean_dump_has_no_risk() {
    for dump in [MARIADB, PHPMYADMIN] {
        let report = read(dump).unwrap().report(&[]);
        assert_eq!((report.verdict, report.tables), (Verdict::Clear, 1), "{:?}", report.risks);
    }
    assert_eq!(risks(&PHPMYADMIN.replace("=2", "=100")), ["key-near-end t 10"]);
    assert_eq!(risks(&MARIADB.replace(" unsigned", "")), ["key-near-end shop.t 216"]);
}

#[test]
fn each_table_is_judged_as_the_script_leaves_it() {
    for (script, expected) in [
        ("create table `a``b` (x int) engine myisam", &["engine a`b 0", "no-primary-key a`b 0"][..]),
        (
            "CREATE TABLE \"t\" (\"primary\" INT UNIQUE KEY); INSERT t VALUES (1), ((2))",
            &["no-primary-key t 2"],
        ),
        ("CREATE TABLE t (a INT NOT NULL, CONSTRAINT u UNIQUE (A))", &["unique-key-only t 0"]),
        ("CREATE TABLE t (a TEXT NOT NULL, UNIQUE (a(9)), CHECK (a IS NOT NULL))", &["no-primary-key t 0"]),
        ("CREATE TABLE t (a SERIAL); DROP INDEX a ON t", &["no-primary-key t 0"]),
        ("CREATE TABLE t (a INT KEY) ENGINE='Aria'; CREATE TABLE u LIKE t; DROP TABLE t", &["engine u 0"]),
        ("CREATE TABLE t (a INT) ENGINE=MEMORY; ALTER TABLE t ADD b INT PRIMARY KEY, ENGINE=InnoDB", &[]),
        (
            "CREATE TABLE t (a INT PRIMARY KEY); ALTER TABLE t DROP a, RENAME TO d.u",
            &["no-primary-key d.u 0"],
        ),
        (
            "SET default_storage_engine=MyISAM; CREATE TABLE t (a INT, CONSTRAINT PRIMARY KEY (a))",
            &["engine t 0"],
        ),
        ("CREATE TEMPORARY TABLE t (a INT); CREATE TABLE u AS SELECT 1 AS engine", &["no-primary-key u 0"]),
        (
            "CREATE TABLE t (a INT, id TINYINT AUTO_INCREMENT KEY); INSERT INTO t (id, a) VALUES ('127', 5)",
            &["key-near-end t 0"],
        ),
        (
            "CREATE TABLE t (a INT KEY); INSERT INTO t SET a = 1; ALTER TABLE t ADD b INT",
            &["blocking-ddl t 1"],
        ),
        (
            "ALTER TABLE old ADD KEY (a); LOCK TABLES old WRITE",
            &["table-lock LOCK TABLES old WRITE 1", "blocking-ddl old 1"],
        ),
        (
            "DELIMITER ;;\nCREATE DEFINER=`a`@`%` PROCEDURE `p`() BEGIN DO GET_LOCK('x', 1); CREATE TABLE t (a INT); END ;;",
            &["named-lock PROCEDURE p 1"],
        ),
    ] {
        assert_eq!(risks(script), expected, "{script}");
    }
}

#[test]
fn a_file_that_is_no_whole_dump_is_never_clear() {
    for script in [
        "id,name\n1,a",
        "Tables of the shop\nCREATE TABLE t (a INT)",
        "CREATE TABLE t (a INT KEY)\nCREATE TABLE u (a INT)",
        "CREATE TABLE t (a INT KEY); INSERT INTO t VALUES (1), (2",
        "CREATE TABLE t (a INT KEY,",
        "CREATE TABLE t",
    ] {
        assert!(read(script).is_err(), "{script}");
    }
    assert_eq!(read("-- empty\nSET a = 1").unwrap().report(&[]).verdict, Verdict::Unknown);

    for dump in [MARIADB, PHPMYADMIN] {
        for end in 0..dump.rfind('@').unwrap() {
            let verdict = read(&dump[..end]).map(|cut| cut.report(&[]).verdict);
            assert_ne!(verdict, Ok(Verdict::Clear), "{}", &dump[..end]);
        }
    }
}

#[test]
fn accepted_risks_are_counted_and_not_listed() {
    let judged = |ignore: &[&str]| {
        let ignore: Vec<_> = ignore.iter().map(|text| Ignore::parse(text).unwrap()).collect();
        let report = read("USE d; CREATE TABLE t (a INT); CREATE TABLE u (a INT)").unwrap().report(&ignore);
        (report.verdict, report.ignored)
    };
    assert_eq!(judged(&["no-primary-key:t", "engine"]), (Verdict::Risky, 1));
    assert_eq!(judged(&["no-primary-key:t", "no-primary-key:d.u"]), (Verdict::Clear, 2));
    assert_eq!(judged(&["no-primary-key"]), (Verdict::Clear, 2));
    assert_eq!(Ignore::parse("named-locks").unwrap_err().next, ["did you mean `named-lock`?"]);
}

#[test]
fn the_bodies_of_programs_and_what_galera_refuses_are_listed() {
    let found = |more: &str| {
        risks(&format!("CREATE TABLE t (id INT PRIMARY KEY, engine INT);\nDELIMITER //\n{more} //"))
    };
    let program = "CREATE PROCEDURE p() BEGIN CREATE TEMPORARY TABLE v (x INT) ENGINE=MyISAM; CREATE TABLE w (x INT) ENGINE=MEMORY; END";
    assert_eq!(found(program), ["engine PROCEDURE p: ENGINE=MEMORY 1"]);
    assert_eq!(
        found("CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO OPTIMIZE TABLE t"),
        ["blocking-ddl EVENT e: OPTIMIZE TABLE 1"]
    );
    assert!(found("CREATE SEQUENCE s")[0].starts_with("refused CREATE SEQUENCE s"));
    assert!(
        found("CREATE TABLE u (a INT PRIMARY KEY) COLLATE=utf8mb4_0900_ai_ci")[0]
            .contains("the collation utf8mb4_0900_ai_ci")
    );

    for sound in [
        "CREATE SEQUENCE s INCREMENT BY 0",
        "CREATE SEQUENCE `s` start with 1 increment by 1 nocache nocycle ENGINE=InnoDB",
        "CREATE FUNCTION f() RETURNS INT RETURN (SELECT TRUNCATE(engine, 0) FROM t WHERE engine = 1)",
    ] {
        assert_eq!(found(sound), [""; 0], "{sound}");
    }
}

#[test]
fn a_later_statement_does_not_hide_rows_that_were_not_replicated() {
    let made = "CREATE TABLE t (id INT PRIMARY KEY) ENGINE=MyISAM;";
    let changed = "ALTER TABLE t ENGINE=InnoDB;";
    assert_eq!(risks(&format!("{made} {changed}")), [""; 0]);
    assert_eq!(risks(&format!("{made} INSERT INTO t VALUES (1); {changed}"))[0], "engine t 1");
}
