//! Advice for commands that people guess, where the nearest spelling would mislead: `plait restore`, `plait cluster up`.
//!
//! A hint says what its command does, because some of them remove data, and people follow advice without reading the help.

use plait_words::fault::WORDS;

/// Returns the advice for a refused line, given its words without the options. It is empty if there is none.
pub(super) fn for_line(words: &[&str]) -> Vec<String> {
    let lines = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();

    match words {
        ["start"] => lines(&["start the cluster: plait up", "start one node: plait start n2"]),
        ["stop"] => lines(&["stop the cluster: plait down", "stop one node: plait stop n2"]),
        ["cluster"] => lines(&["start the cluster: plait up"]),
        ["cluster", rest @ ..] => {
            vec![format!("`cluster` belongs to `just`; without it: plait {}", rest.join(" "))]
        }
        ["restore", ..] => lines(&[
            "list the backups: plait backup ls",
            "see how to restore one: plait backup restore --help",
        ]),
        ["reset" | "destroy" | "clean", ..] => lines(&[
            "undo all faults, and keep the data: plait heal --all",
            "stop the cluster, and delete its data: plait down --wipe",
        ]),
        ["recover" | "repair", rest @ ..] => vec![
            format!("start a node that is down: plait start {}", rest.first().unwrap_or(&"n2")),
            "find what is wrong, and its cure: plait doctor".to_owned(),
        ],
        ["ui" | "gui" | "web" | "dashboard", ..] => {
            lines(&["watch the cluster in your browser: plait console"])
        }
        ["tutorial" | "demo", ..] => lines(&[
            "read docs/tutorial.md",
            "learn in your browser: plait play",
            "learn in the terminal: plait lab 1",
        ]),
        ["docs" | "manual", ..] => {
            lines(&["read docs/README.md, in Plait's checkout or below share/doc/plait"])
        }
        ["help", "faults" | "fault"] => vec![format!("the faults are: {}", WORDS.join(", "))],
        ["env", rest @ ..] if !rest.is_empty() => {
            vec![format!("for a project's environments: plait environment {}", rest.join(" "))]
        }
        _ => Vec::new(),
    }
}
