//! Lays out `plait --help`: the commands in groups by task, with those of the first ten minutes on top.

use super::Cli;
use clap::{Command, CommandFactory};

/// The title of the group whose commands make or undo faults.
pub(super) const FAULTS: &str = "Inject faults";

/// Each command that is not hidden stands in exactly one group.
pub(super) const GROUPS: [(&str, &[&str]); 7] = [
    (
        "The first ten minutes",
        &["up", "status", "console", "sql", "kill", "start", "explain", "lab", "play", "down"],
    ),
    (
        FAULTS,
        &[
            "stop",
            "pause",
            "resume",
            "power-off",
            "cut",
            "slow",
            "drop",
            "throttle",
            "clock",
            "full-disk",
            "slow-disk",
            "aim",
            "heal",
            "wipe",
        ],
    ),
    ("Use the data and host a site", &["cache", "files", "env", "site", "project", "environment", "deploy"]),
    ("Look inside", &["ls", "events", "logs", "wait", "jobs", "config", "doctor", "debug"]),
    ("Operate", &["backup", "rotate", "failover", "bootstrap", "hosts", "attach", "undo-operation"]),
    (
        "Test and measure",
        &["test", "sweep", "run", "drill", "load", "probe", "compare", "risks", "chaos", "bench"],
    ),
    ("About this program", &["help", "version", "completion"]),
];

/// The grammar of `plait`, with the grouped list in place of the parser's single list.
pub(super) fn grammar() -> Command {
    let grammar = Cli::command();
    let width = GROUPS.iter().flat_map(|(_, names)| *names).map(|name| name.len()).max().unwrap_or(0);
    let mut groups = String::new();
    for (title, names) in GROUPS {
        groups += &format!("{title}:\n");
        for name in names {
            // The parser adds `help` later.
            let about = grammar.find_subcommand(name).and_then(Command::get_about);
            let about =
                about.map_or("Show the options of a command: plait help up".into(), ToString::to_string);
            groups += &format!("  {name:<width$}  {about}\n");
        }
        groups.push('\n');
    }
    grammar.help_template(format!(
        "{{about}}\n\nUsage: {{usage}}\n\n{groups}Options:\n{{options}}{{after-help}}"
    ))
}
