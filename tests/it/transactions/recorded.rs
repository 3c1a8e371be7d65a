//! The rounds of `seeded` as they were recorded on MariaDB 10.11, in `tests/fixtures/turns.txt`.
//!
//! The file has each statement with MariaDB's answers. Where Plait's differ, it has those too, and the round ends. So
//! every answer of Plait is fixed, and no race of MariaDB decides the test.

use super::seeded::{self, Round, Turn};
use super::stage::{Answers, Stage};
use plait_tests::tree::root;
use std::path::PathBuf;

pub const ROUNDS: u64 = 120;

fn path() -> PathBuf {
    root().join("tests/fixtures/turns.txt")
}

pub fn text_of(round: &Round) -> String {
    let line = |server: &str, answers: &Answers| format!("    {server} {}\n", serde_json::json!(answers));
    let mut text = format!("# seed {}\n", round.seed);
    for turn in &round.turns {
        text += &format!("{}> {}\n", turn.name, turn.text);
        text += &line("MariaDB", &turn.theirs);
        if turn.ours != turn.theirs {
            text += &line("Plait", &turn.ours);
        }
    }
    text
}

pub fn write(rounds: &[Round]) {
    std::fs::write(path(), rounds.iter().map(text_of).collect::<String>()).expect("the file can be written");
}

fn read() -> Vec<Round> {
    let mut rounds: Vec<Round> = Vec::new();
    for line in std::fs::read_to_string(path()).expect("the file is in the tree").lines() {
        if let Some(seed) = line.strip_prefix("# seed ") {
            rounds.push(Round { seed: seed.parse().expect("a number"), turns: Vec::new() });
            continue;
        }

        let turns = &mut rounds.last_mut().expect("the file begins with a seed").turns;
        let Some(answered) = line.strip_prefix("    ") else {
            let (name, text) = line.split_once("> ").expect("a session and its statement");
            let name = name.parse().expect("one letter");
            turns.push(Turn { name, text: text.to_owned(), theirs: Answers::new(), ours: Answers::new() });
            continue;
        };

        let (server, answers) = answered.split_once(' ').expect("a server and its answers");
        let turn = turns.last_mut().expect("answers follow a statement");
        turn.ours = serde_json::from_str(answers).expect("JSON");
        if server == "MariaDB" {
            turn.theirs = turn.ours.clone();
        }
    }
    rounds
}

/// Plays all recorded rounds on Plait.
pub fn replay(plait: &mut Stage) {
    let rounds = read();
    assert_eq!(rounds.len() as u64, ROUNDS);
    let same = seeded::judge(&rounds);
    assert!(same * 4 >= rounds.len() * 3, "only {same} rounds need no excuse");

    for round in &rounds {
        seeded::prepare(plait, round.seed);
        for Turn { name, text, ours, .. } in &round.turns {
            assert_eq!(&plait.play(*name, text), ours, "after `{name}> {text}` in\n{}", text_of(round));
        }
    }
}
