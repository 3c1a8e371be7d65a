//! Checks that docs/reference/commands.md says what the programs' help says. `PLAIT_GOLDEN=write` rewrites the page.

use plait_tests::cluster::{binary, run};
use plait_tests::tree::root;
use std::process::Command;
use std::time::Duration;

const HEAD: &str = "# Commands

This page is generated from the help of the programs. `plait help COMMAND` shows the same, and explains the values.
An option that subcommands share is listed once, with the command above them.

The commands that make and undo faults have one grammar, in the shell, in scenarios, labs and the playground, and for the console's
buttons. So do `status`, `explain`, `sql`, `cache`, `files`, `load` and `probe`. A place that can't run one of them refuses it by name.

| for | you can also write |
|---|---|
| a node | its number, or its role now: `leader` or `primary`, `follower` or `replica` (the first of the two others), `followers` or `replicas` (both) |
| `pause`, `resume` | `freeze`, `wake` |
| `power-off`, `cut`, `drop` | `unplug` or `crash`, `partition` or `isolate`, `lossy` |
| `slow n2 --delay 200ms` | `slow n2 200ms`, and likewise for `drop`, `throttle` and `slow-disk` |
| `heal --all` | `heal all`, `mend` |
| `failover cache --to n2` | `lead n2` |
| `status`, `sql`, `cache` | `health`, `mysql` or `mariadb`, `redis-cli` |
| `sql n2`, `cache n2`, `files n2` | `--node n2` in place of `n2` |

`kill`, `stop`, `pause`, `resume`, `start`, `restart` and `power-off` take several nodes. In a shell they go on if one of them is refused.
With `--json` they then print one document, whose list `results` has an entry for each step.
";

/// The commands that a help text lists under any heading, each with its line.
fn listed(help: &str) -> impl Iterator<Item = (&str, &str)> {
    let lists = help.split("\n\n").filter(|part| part.lines().next().is_some_and(|head| head.ends_with(':')));
    let lines = lists.flat_map(str::lines).filter_map(|line| line.strip_prefix("  "));
    let lines = lines.filter(|line| line.starts_with(|c: char| c.is_ascii_lowercase()));
    lines.filter_map(|line| Some((line.split(' ').next()?, line)))
}

fn words_of(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// One part of a subcommand's help, without what the page has elsewhere. `parent` is the help of the command above it.
fn own_lines(part: &str, parent: &str) -> Option<String> {
    if part.starts_with("Global options:") || part.starts_with("Commands:") {
        return None;
    }

    let is_inherited = |line: &&str| {
        let option = line.trim_start();
        let is_in_parent = parent.lines().any(|other| words_of(other) == words_of(option));
        option.starts_with("-h, --help")
            || option.starts_with("--json ")
            || (option.starts_with('-') && is_in_parent)
    };
    let lines: Vec<&str> = part.lines().filter(|line| !is_inherited(line)).map(str::trim_end).collect();
    Some(lines.join("\n")).filter(|part| !part.ends_with(':'))
}

/// Adds the section of a command, and those of its subcommands.
fn describe(words: &[&str], parent: &str, page: &mut String) {
    let mut plait = Command::new(binary("plait"));
    plait
        .args(words)
        .args(if words.is_empty() { &["help", "--all"][..] } else { &["-h"] })
        .env_clear()
        .env("PLAIT_HOME", "/");
    let help = run(&mut plait, Duration::from_secs(30)).ok().out;
    let help = help.replace("Usage: plait-", "Usage: plait ");

    let text = if words.is_empty() {
        help.trim_end().to_owned()
    } else {
        help.split("\n\n").filter_map(|part| own_lines(part, parent)).collect::<Vec<_>>().join("\n\n")
    };
    let level = "#".repeat(words.len().max(1) + 1);
    let name = [&["plait"], words].concat().join(" ");
    *page += &format!("\n{level} {name}\n\n```text\n{text}\n```\n");

    for (name, _) in listed(&help).filter(|(name, _)| *name != "help") {
        describe(&[words, &[name]].concat(), &help, page);
    }
}

#[test]
fn the_reference_is_up_to_date() {
    let (mut page, path) = (HEAD.to_owned(), root().join("docs/reference/commands.md"));
    describe(&[], "", &mut page);
    assert!(page.contains("## plait backup restore\n") && page.contains("## plait chaos hunt\n"), "{page}");
    if std::env::var_os("PLAIT_GOLDEN").is_some_and(|mode| mode == "write") {
        std::fs::write(&path, &page).expect("the page can be written");
    }
    if std::fs::read_to_string(&path).ok().as_ref() != Some(&page) {
        let fresh = std::env::temp_dir().join("plait-commands.md");
        std::fs::write(&fresh, page).expect("a temporary file can be written");
        panic!(
            "docs/reference/commands.md differs from {}; rewrite it with PLAIT_GOLDEN=write",
            fresh.display()
        );
    }
}
