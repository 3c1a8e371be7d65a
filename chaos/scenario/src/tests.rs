//! Tests how scenarios are read. `plait-explore` has the tests that run them.

use crate::*;
use plait_words::fail::{Code, Fail, Res};

fn parse(text: &str) -> Res<Scenario> {
    Scenario::parse("s.plait", text, &|name| match name {
        "schema.sql" => Ok("-- tables\nCREATE TABLE a (i INT);\n\nCREATE TABLE b (i INT);".to_owned()),
        _ => Err(Fail::usage(format!("can't read {name}"), "it is missing").next("check its name")),
    })
}

fn expected(lines: &str) -> Expected {
    parse(&format!("a> SELECT 1\n{lines}")).expect(lines).steps().next().unwrap().expected.clone()
}

fn row(cells: &[&[u8]]) -> Row {
    cells.iter().map(|cell| Some(cell.to_vec())).collect()
}

#[test]
fn the_text_of_an_answer_allows_that_answer_and_no_other() {
    let texts = [
        "", "NULL", "nil", "1.0", "-1", "01", " a ", "a, b)", "a> b", "a: b", "''", "\\x41", "é\u{85}", "# a",
    ];
    let cells = texts.map(Vec::from).into_iter().chain((0..=255).map(|byte| vec![byte]));
    let mut answers: Vec<Answer> = cells.map(|cell| Answer::rows(vec![row(&[&cell])])).collect();
    answers.extend([
        Answer::rows(vec![]),
        Answer::rows(vec![vec![]]),
        Answer::rows(vec![vec![None]]),
        Answer::rows(vec![row(&[b"1", b"2"])]),
        Answer::rows(vec![row(&[b"1"]), row(&[b"2"])]),
        Answer::rows(vec![row(&[b"2"]), row(&[b"1"])]),
        Answer::Done(1),
        Answer::Done(2),
        Answer::refused(1213, "a\nconflict"),
        Answer::of_errno(2, "no such file"),
        Answer::Unknown,
        Answer::Disconnected,
        Answer::Waits,
        Answer::Skipped,
    ]);

    for written in &answers {
        let expected = expected(&written.explained());
        for other in &answers {
            assert_eq!(expected.allows(other), other == written, "{written} against {other}");
        }
    }
}

#[test]
fn answers_are_read_as_people_type_them() {
    let rows = Answer::rows(vec![row(&[b"1", b"Ada"]), row(&[b"2", b"it's"])]);
    for lines in ["(1,Ada) (2, 'it''s')", "(*, \"Ada\"),  # first\n\n( 2 , * )", "OK", "error\nor ok", "  ok"]
    {
        assert!(expected(lines).allows(&rows), "{lines}");
    }
    for lines in ["(1, ada) (2, *)", "(1, Ada)", "(*) (*)", "no rows", "ok 1", "error or unknown", "  waits"]
    {
        assert!(!expected(lines).allows(&rows), "{lines}");
    }
}

#[test]
fn a_step_can_have_several_lines() {
    let calls = |text: &str| -> Vec<Vec<Call>> {
        parse(text).expect(text).steps().map(|it| it.calls.to_vec()).collect()
    };
    let sql = |text: &str| vec![Call::Sql(text.to_owned())];
    let cache = |words: &[&str]| Call::Cache(words.iter().copied().map(Vec::from).collect());

    for statement in [
        "INSERT INTO t VALUES\n  (1),\n\n\t(2)",
        "CREATE TABLE t (\n  i INT\n) ENGINE = InnoDB",
        "CREATE PROCEDURE p()\nBEGIN\n  a: LOOP LEAVE a; END LOOP;\nEND",
        "SELECT 1 FROM t WHERE\n  qty > low AND\n  qty>0",
        "SELECT 'a\n  ok\n# b\n  c> d'",
    ] {
        assert_eq!(calls(&format!("a> {statement}; -- done\nok")), [sql(statement)]);
    }
    assert_eq!(calls("a> BEGIN\n      b> BEGIN\na> COMMIT"), [sql("BEGIN"), sql("BEGIN"), sql("COMMIT")]);
    assert_eq!(
        calls("a@n2:cache> SET k 'a;b';\n  GET k # it's; here"),
        [[cache(&["SET", "k", "a;b"]), cache(&["GET", "k"])]]
    );
}

#[test]
fn a_sourced_statement_keeps_its_own_line() {
    let scenario = parse("\nsetup> source 'schema.sql';\na> SELECT 1").unwrap();
    let places: Vec<String> = scenario.setup.iter().map(|step| step.place.to_string()).collect();
    assert_eq!(places, ["s.plait:2: schema.sql:2", "s.plait:2: schema.sql:4"]);
}

#[test]
fn a_name_that_is_meant_as_a_check_or_the_set_up_is_no_session() {
    let refusal =
        |name: &str| parse(&format!("a> DO 1\n{name}> SELECT 1")).err().map(|fail| fail.to_string());

    for word in ["check", "setup"] {
        let mut names = Vec::from(["1", "2a", "_2", "-total", "s", "s2"].map(|end| format!("{word}{end}")));
        names.extend(["1", "final_", "my-"].map(|start| format!("{start}{word}")));
        for at in 0..word.len() {
            let (head, tail) = word.split_at(at);
            names.push(format!("{head}{}", &tail[1..]));
            names.push(format!("{head}x{tail}"));
            names.push(format!("{head}x{}", &tail[1..]));
            names.extend(tail.get(1..2).map(|second| format!("{head}{second}{}{}", &tail[..1], &tail[2..])));
        }

        for name in names {
            assert!(refusal(&name).is_some_and(|it| it.contains(&format!("write `{word}>`"))), "{name}");
        }
    }
    for name in ["CHECK1", "check1:cache", "check2@n2", "asserts", "assert1", "expect_2", "verify", "set-up"]
    {
        assert!(refusal(name).is_some(), "{name}");
    }
    for name in ["checkout", "check-in", "checkout2", "chuck", "chef", "clerk", "signup", "asset", "buyer1"] {
        assert_eq!(refusal(name), None, "{name}");
    }
}

#[test]
fn a_step_is_divided_wherever_another_session_could_tell() {
    for (step, expected) in [
        (
            "a> BEGIN; SELECT ';'; -- b;\n  UPDATE t SET v = 1; COMMIT",
            &["BEGIN; SELECT ';'", "UPDATE t SET v = 1; COMMIT"][..],
        ),
        ("a> SELECT RELEASE_LOCK('l'); COMMIT", &["SELECT RELEASE_LOCK('l')", "COMMIT"]),
        ("a> SELECT 1 FROM t FOR UPDATE NOWAIT; COMMIT", &["SELECT 1 FROM t FOR UPDATE NOWAIT", "COMMIT"]),
        ("a> IF 1 THEN DO 1; DO 2; END IF; DO 3", &["IF 1 THEN DO 1; DO 2; END IF", "DO 3"]),
        ("a:cache> GET 'a;'; # b;\n  SET a @v;", &["GET 'a;'", "SET a @v"]),
        (
            "a:cache> WATCH a; GET a; MULTI; DEL a; EXEC; GET b",
            &["WATCH a; GET a", "MULTI; DEL a; EXEC", "GET b"],
        ),
        ("a:cache> GET a; GET b INTO @a, @b", &["GET a; GET b INTO @a, @b"]),
        ("a:files> cat a; write a b", &["cat a", "write a b"]),
    ] {
        let scenario = parse(&format!("$ variables on\nb> DO 1\na> SET @v = 1\n{step}")).expect(step);
        let divided = scenario.divided().expect(step);
        assert_eq!(divided.steps().skip(2).map(|it| &it.text).collect::<Vec<_>>(), expected);
        assert_eq!(divided.passed_variables(), scenario.passed_variables());
    }
}

#[test]
fn a_wrong_line_is_refused_with_its_number_and_its_cause() {
    for (lines, cause) in [
        ("$ kil leader", "did you mean kill?"),
        ("$ kill", "not provided: <NODE>"),
        ("$ kill n4", "no node 'n4'"),
        ("$ kill n1 --after-commit", "--before-reply"),
        ("$ kill n1 --before-reply", "no step follows"),
        ("$ kill n1 --before-reply\n$ heal\na> DO 1", "no step follows"),
        ("$ heal --before-reply\na> DO 1", "only a fault"),
        ("$ start leader", "$ up"),
        ("$ sleep 1", "DO SLEEP"),
        ("$ up --set read=local", "move it to the top"),
        ("$", "it is empty"),
        ("kill leader", "'kill' begins no step"),
        ("FROM t", "indent the line"),
        ("(integer) 2", "a:cache>"),
        ("(1, 'a)", "not closed"),
        ("(1, 2", "lacks its `)`"),
        ("ok (1)", "number of affected rows"),
        ("(1) ok", "one answer"),
        ("ok or", "ends with `or`"),
        ("waits or ok", "alternative"),
        ("b: ok", "b has sent none"),
        ("b>", "it is empty"),
        ("b> SELECT 'a", "not closed"),
        ("b@n0> DO 1", "no node 'n0'"),
        ("b:redis> GET a", "no service 'redis'"),
        ("b:cache> SUBSCRIBE a", "one answer"),
        ("b:files> touch a", "the files take"),
        ("b:files> cat ../a", "`..`"),
        ("b> SOURCE schema.sql", "only the set-up"),
        ("b> LOAD DATA LOCAL INFILE 'a' INTO TABLE t", "no file"),
        ("& a> DO 1", "another session's"),
        ("setup> DO 1", "move it to the top"),
        ("check> SELECT 1\nok", "allows any rows"),
        ("check> SELECT 1\n(1) or error", "any error"),
        ("check> SELECT @@port, 'a@b' FROM t WHERE v<@min", "@min would be NULL"),
        ("assert> SELECT 1", "check nothing"),
    ] {
        let fail = parse(&format!("a> SELECT 1\n# comment\n{lines}")).expect_err(lines);
        assert!(fail.what.starts_with("s.plait:3: ") && fail.to_string().contains(cause), "{lines}: {fail}");
        assert!(fail.code == Code::Usage && !fail.next.is_empty(), "{fail}");
    }

    for setting in
        ["SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE", "@@session.tx_isolation = 'SERIALIZABLE'"]
    {
        assert!(
            parse(&format!("setup> SET {setting}\na> DO 1")).unwrap_err().what.contains("would not reach")
        );
    }
    assert!(parse("# nothing\nsetup> DO 1").unwrap_err().what.contains("tests nothing"));
    assert_eq!(parse("setup> SOURCE other.sql").unwrap_err().what, "s.plait:1: can't read other.sql");
}
