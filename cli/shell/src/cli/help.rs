//! Lays out `plait --help`, which fits one screen, and `plait help --all`, which has each command in a group by task.

use super::Cli;
use clap::{Command, CommandFactory};

type Groups = [(&'static str, &'static [&'static str])];

/// The commands of the first screen.
const FIRST: &Groups = &[
    ("Run a cluster", &["up", "status", "sql", "console", "down"]),
    ("Break it, and test", &["kill", "cut", "heal", "explain", "test"]),
    ("Teach and learn", &["lab", "play"]),
];

/// Each other command that is not hidden stands in exactly one of these groups.
const REST: &Groups = &[
    (
        "More faults, and their cures",
        &[
            "stop",
            "pause",
            "power-off",
            "slow",
            "drop",
            "throttle",
            "clock",
            "full-disk",
            "slow-disk",
            "aim",
            "wipe",
            "start",
            "resume",
            "restart",
        ],
    ),
    ("Use the data and host a site", &["cache", "files", "env", "site", "project", "environment", "deploy"]),
    ("Look inside", &["ls", "events", "logs", "wait", "jobs", "config", "doctor", "debug"]),
    ("Operate", &["backup", "rotate", "failover", "bootstrap", "hosts", "attach", "undo-operation"]),
    (
        "More tests, and measurements",
        &["sweep", "run", "drill", "load", "probe", "compare", "risks", "chaos", "bench"],
    ),
    ("About this program", &["help", "version", "completion"]),
];

pub(super) const ENDING: &str = "Begin with `plait up`, then `plait status`, `plait kill n2`, `plait explain`, `plait start n2`.\n\
    Exit codes: 0 done or valid, 1 invalid, 2 usage, 3 unknown, 4 timed out, 5 environment unfit, 6 wrong state, \
    7 refused as unsafe, 70 a defect of Plait, 130 interrupted.\n\
    A page such as docs/README.md is in Plait's checkout, or below share/doc/plait where Plait is installed.";

/// The grammar of `plait`, whose help has these groups in place of the parser's single list, and then `rest`.
fn with_groups(groups: &Groups, rest: &str) -> Command {
    let grammar = Cli::command();
    let width = groups.iter().flat_map(|(_, names)| *names).map(|name| name.len()).max().unwrap_or(0);

    let mut lists = String::new();
    for (title, names) in groups {
        lists += &format!("{title}:\n");
        for name in *names {
            // The parser adds `help` later.
            let about = grammar.find_subcommand(name).and_then(Command::get_about);
            let about =
                about.map_or("Show the options of a command: plait help up".into(), ToString::to_string);
            lists += &format!("  {name:<width$}  {about}\n");
        }
        lists.push('\n');
    }
    grammar.help_template(format!("{{about}}\n\nUsage: {{usage}}\n\n{lists}{rest}"))
}

pub(super) fn grammar() -> Command {
    with_groups(FIRST, "All commands and options: plait help --all. For one of them: plait help up")
}

pub(super) fn all() -> String {
    with_groups(&[FIRST, REST].concat(), "Options:\n{options}{after-help}").render_help().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_stands_in_one_small_group() {
        let (mut grammar, groups) = (grammar(), [FIRST, REST].concat());
        grammar.build();
        let mut shown: Vec<&str> =
            grammar.get_subcommands().filter(|verb| !verb.is_hide_set()).map(Command::get_name).collect();
        let mut grouped: Vec<&str> = groups.iter().flat_map(|(_, names)| names.iter().copied()).collect();

        shown.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, shown);
        assert!(groups.iter().all(|(_, names)| names.len() <= 14));
    }

    #[test]
    fn the_first_help_and_a_prompt_fit_a_screen_of_80_by_24() {
        let help = grammar().render_long_help().to_string();
        assert!(help.lines().count() < 24 && help.lines().all(|line| line.len() <= 80), "{help}");
    }
}
