//! Scripts as people write them. `tests/it/service/scripts.rs` compares such scripts with the real client.

use super::*;
use plait_base::Draws;

fn split(script: &str) -> Vec<String> {
    all(script.as_bytes())
        .unwrap()
        .into_iter()
        .map(|statement| String::from_utf8(statement.bytes).unwrap())
        .collect()
}

#[test]
fn statements_end_outside_quotes_and_comments() {
    for (script, statements) in [
        ("a; b ;\n ;; ", &["a", "b"][..]),
        (
            "DELETE FROM k\n-- WHERE id = 2;\nWHERE id = 1;",
            &["DELETE FROM k\n-- WHERE id = 2;\nWHERE id = 1"],
        ),
        ("UPDATE k SET n = 5--1 WHERE id = 1; b", &["UPDATE k SET n = 5--1 WHERE id = 1", "b"]),
        ("SELECT 1 # old; DELETE FROM k;", &["SELECT 1 # old; DELETE FROM k;"]),
        ("SELECT 'a;\nb', \"\\\";\", `;\\`; b", &["SELECT 'a;\nb', \"\\\";\", `;\\`", "b"]),
        ("/* a;\n b */ c /*/ ; */ d; /* end */\n-- end", &["c /*/ ; */ d"]),
        ("/*Magento's; */ a; /*!50003 b; '*/' */; c", &["a", "/*!50003 b; '*/' */", "c"]),
        ("\u{feff}a;\r\n-- b;\r\n\u{feff}c;\r\n", &["a", "c"]),
        ("-- a;\rb\r-- c;\rd;\re", &["b\r-- c;\n\rd", "e"]),
        ("DELIMITER //\na; b//\ndelimiter '$$'\nEND$$ c $$\nDELIMITER ;\nd;", &["a; b", "END", "c", "d"]),
        (
            "use a\r\nUSE a-b;\nuse `c`\nuse d;\nuse\ne;",
            &["USE `a`", "USE `a-b`", "USE `c`", "USE `d`", "use\ne"],
        ),
        ("a '\\G' 1\\G b \\N\\g;", &["a '\\G' 1", "b  NULL"]),
        ("SELECT 1 AS\ndelimiter ;", &["SELECT 1 AS\ndelimiter"]),
        ("/*M!999999\\- enable the sandbox mode */ \n/*!999999\\- too */\na", &["a"]),
    ] {
        assert_eq!(split(script), statements, "{script:?}");
    }
}

#[test]
fn an_unclear_script_is_refused_with_its_line() {
    for (script, error) in [
        ("a;\nDELETE FROM k /* WHERE\n", Error::Unclosed { line: 2 }),
        ("a 'b;\n", Error::Unclosed { line: 1 }),
        ("a;\n\n/*! b;", Error::Unclosed { line: 3 }),
        ("DELIMITER\n", Error::Delimiter { line: 1 }),
        ("DELETE FROM k -- one\rWHERE id = 1;\n", Error::CarriageReturn { line: 1 }),
    ] {
        assert_eq!(all(script.as_bytes()), Err(error), "{script:?}");
    }
    let line = vec![b' '; STATEMENT_BYTES_MAX + 1];
    assert_eq!(Splitter::default().line(&line, &mut Vec::new()), Err(Error::TooLong { line: 1 }));
}

#[test]
fn joined_statements_come_apart_again() {
    let pieces: [&[u8]; 16] = [
        b"x",
        b"5--1",
        b"'\xff;\n'",
        b"'\\';'",
        b"'\\\\'",
        b"''';'",
        b"\"//\"",
        b"`;``\\`",
        b"-- ';\n",
        b"#\";\n",
        b"/* ;'\n*/",
        b"/*! ; */",
        b"\n",
        b"delimiter",
        b"'\\\n;'",
        b"/**/",
    ];
    for seed in 0..2000 {
        let mut draws = Draws::new(seed, "split", 0);
        let (mut script, mut statements) = (Vec::new(), Vec::new());
        for _ in 0..draws.between(1, 4) {
            let delimiter = *draws.pick(&[";", "//", "$$", ";;"]);
            let middle: Vec<&[u8]> = (0..draws.below(6)).map(|_| *draws.pick(&pieces)).collect();
            statements.push([b"a ", &middle.join(&b' ')[..], b" z"].concat());
            script.extend(format!("/* ; */ -- ;\nDELIMITER {delimiter}\n").bytes());
            script.extend(statements.last().unwrap().iter().chain(delimiter.as_bytes()).chain(b" "));
        }
        let found: Vec<_> = all(&script).unwrap().into_iter().map(|statement| statement.bytes).collect();
        assert_eq!(found, statements, "seed {seed}");
    }
}

#[test]
fn no_command_makes_a_comment_run() {
    for word in ["use a", "source a", "connect a", "charset a", "pager", "\\u a", "\\. a", "exit"] {
        for comment in ["-- b; DROP TABLE t;", "# b; DROP TABLE t;", "/* b; DROP TABLE t; */"] {
            let script = format!("{word} {comment}\n");
            let runs = |item: &Item| matches!(item, Item::Statement(it) if it.bytes.starts_with(b"DROP"));
            assert!(!items(script.as_bytes()).unwrap_or_default().iter().any(runs), "{script}");
        }
    }
}

#[test]
fn a_command_that_cant_be_carried_out_is_named() {
    for (script, name) in [
        ("system ls", "system"),
        ("\\! ls", "system"),
        ("a \\e", "edit"),
        ("source", "source"),
        ("a \\. b.sql", "source"),
        ("/*M!999999\\- sandbox */\nsource b.sql", "source"),
        ("\\-\n\\. b.sql", "source"),
        ("connect a other.example", "connect"),
        ("charset;", "charset"),
    ] {
        let error = items(script.as_bytes()).unwrap_err();
        assert!(matches!(error, Error::Command { name: named, .. } if named == name), "{script}: {error}");
    }
    assert!(all(b"a;\nsource b.sql").unwrap_err().to_string().contains("`source` in line 2 works only in"));
}
