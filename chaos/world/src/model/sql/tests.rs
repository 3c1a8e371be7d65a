//! Tests that the generator covers the product's kinds of requests and statements.

use super::command::{Command, PROCEDURE};
use super::draw::Generator;
use super::session::SessionState;
use plait_base::Draws;

enum Coverage {
    /// A part of a request that the generator must draw.
    Drawn(&'static str),
    /// Why it draws none.
    Left(&'static str),
}
use Coverage::{Drawn, Left};

const OF_STEPS: Coverage = Left("the workloads that consist of steps send it");

const REQUESTS: &[(&str, Coverage)] = &[
    ("Begin", OF_STEPS),
    ("Run", Drawn("Run([Update")),
    ("Commit", OF_STEPS),
    ("Rollback", OF_STEPS),
    ("Script", OF_STEPS),
    ("CreateTable", OF_STEPS),
    ("DropTable", Left("it becomes the same action as DROP TABLE")),
    ("Sql", Drawn("multi: true")),
    ("Prepare", Drawn("Prepare(")),
    ("Execute", Drawn("Execute {")),
    ("Close", Drawn("Close(")),
    ("File", Left("LOAD DATA becomes an INSERT")),
    ("More", Drawn("part_bytes: 1")),
    ("Attach", Drawn("Attach(")),
    ("Account", Left("the simulator's clients have no login")),
];

const COMMANDS: &[(&str, Coverage)] = &[
    ("Define", Drawn("CREATE TEMPORARY TABLE")),
    ("Drop", Drawn("DROP TABLE")),
    ("Show", Drawn("SHOW ")),
    ("Upkeep", Drawn("ANALYZE TABLE")),
    ("Flush", Drawn("FLUSH TABLES")),
    ("Event", Left("it only warns, and changes nothing")),
    (
        "Kill",
        Left("only clients of MySQL's protocol have numbers; its effects are drawn as interrupts and closes"),
    ),
    ("Set", Drawn("SET autocommit")),
    ("Transaction", Drawn("START TRANSACTION")),
    ("Use", Drawn("USE ")),
];

const DEFINITIONS: &[(&str, Coverage)] = &[
    ("CreateTable", Drawn("CREATE TABLE")),
    ("AlterTable", Drawn("ALTER TABLE")),
    ("Truncate", Drawn("TRUNCATE")),
    ("Optimize", Drawn("OPTIMIZE")),
    ("Rename", Drawn("RENAME TABLE")),
    ("CreateView", Drawn("CREATE OR REPLACE VIEW")),
    ("CreateTrigger", Drawn("CREATE TRIGGER")),
    ("DropTrigger", Drawn("DROP TRIGGER")),
    ("CreateRoutine", Drawn("CREATE PROCEDURE")),
    ("AlterRoutine", Drawn("ALTER PROCEDURE")),
    ("DropRoutine", Drawn("DROP PROCEDURE")),
    ("CreateDatabase", Drawn("CREATE DATABASE")),
    ("AlterDatabase", Drawn("ALTER DATABASE")),
    ("DropDatabase", Drawn("DROP DATABASE")),
    ("Users", Drawn("CREATE USER")),
];

const TRANSACTIONS: &[(&str, Coverage)] = &[
    ("Begin", Drawn("\"BEGIN\"")),
    ("Commit", Drawn("\"COMMIT\"")),
    ("Rollback", Drawn("\"ROLLBACK\"")),
    ("Savepoint", Drawn("ROLLBACK TO")),
];

/// The names of the variants of an enum. Most of these are private, so they are read from the source.
fn variants<'a>(source: &'a str, name: &str) -> Vec<&'a str> {
    let (_, rest) = source.split_once(&format!("enum {name} {{\n")).expect(name);
    let lines = rest.lines().take_while(|line| *line != "}").filter_map(|line| line.strip_prefix("    "));
    lines
        .filter_map(|line| line.split(|c: char| !c.is_alphabetic()).next())
        .filter(|it| !it.is_empty())
        .collect()
}

fn drawn_requests() -> String {
    let mut requests = PROCEDURE.to_owned();
    for seed in 0..30 {
        let generator = Generator::new(seed, 6, 500);
        let mut draws = Draws::new(seed, "test", 0);
        let mut session = SessionState::default();
        for _ in 0..600 {
            let command = generator.command(&session, &mut draws);
            requests += &format!("{:?}\n", command.request());
            if let Command::Prepare(statement) = command {
                session.prepared = vec![(1, statement)];
            }
        }
    }
    requests
}

#[test]
fn each_kind_of_request_and_statement_is_either_drawn_or_has_a_reason() {
    let commands = include_str!("../../../../../node/sql/src/parse/command.rs");
    let tables = [
        (include_str!("../../../../../node/sql/src/request.rs"), "Request", REQUESTS),
        (commands, "Command", COMMANDS),
        (commands, "Definition", DEFINITIONS),
        (include_str!("../../../../../node/sql/src/parse/set.rs"), "Transaction", TRANSACTIONS),
    ];
    let drawn = drawn_requests();

    for (source, name, listed) in tables {
        let names: Vec<_> = listed.iter().map(|(variant, _)| *variant).collect();
        assert_eq!(variants(source, name), names, "draw each kind of {name}, or list a reason");

        for (variant, coverage) in listed {
            match coverage {
                Drawn(part) => assert!(drawn.contains(part), "{name}::{variant} is never drawn"),
                Left(reason) => {
                    assert!(!drawn.contains(&format!("\n{variant}")), "{variant} is drawn, although {reason}")
                }
            }
        }
    }
}
