//! Explains a wrong command line.

use super::hints;
use clap::Command;
use clap::error::{ContextKind, ErrorKind};
use plait_control::fail::{Fail, Res, nearest};
use plait_control::slot::Slot;
use plait_words::command::usage::{context, describe};
use std::ffi::OsString;

/// Commands, options and values that stop something, or remove or replace data. People follow a suggestion without
/// reading its help, so these are never suggested.
const HARMFUL: &str = "kill stop restart pause power-off cut slow drop throttle clock wipe down bootstrap drill rotate deploy \
    full-disk slow-disk aim sweep failover promote sync restore prune reset solve cancel rm mv put \
    --wipe --refill --replace --i-accept-data-loss";

/// Words that people try as commands, each with the command that does what they want.
const GUESSES: [(&str, &str); 8] = [
    ("revive", "start"),
    ("unpause", "resume"),
    ("uncut", "heal"),
    ("undo", "heal --all"),
    ("faults", "status"),
    ("leader", "status"),
    ("nodes", "status"),
    ("explore", "test --explore"),
];

/// The error of an operand that stands where a subcommand may stand too, and is neither.
#[derive(Debug)]
pub(crate) struct NoSuchCommand;

impl std::fmt::Display for NoSuchCommand {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("no command and no lab has this name")
    }
}

impl std::error::Error for NoSuchCommand {}

/// Positions of the words after `from` that are neither options nor the values of options.
fn operands(words: &[OsString], from: usize, commands: &[&Command]) -> Vec<usize> {
    let takes_value = |word: &str| {
        let mut options = commands.iter().flat_map(|command| command.get_arguments());
        options.any(|option| {
            let is_long = word.strip_prefix("--").is_some_and(|long| option.get_long() == Some(long));
            let is_short = !word.starts_with("--") && word.chars().next_back() == option.get_short();
            (is_long || is_short) && option.get_action().takes_values()
        })
    };
    let (mut found, mut rest) = (Vec::new(), from + 1..words.len());
    while let Some(at) = rest.next() {
        match &*words[at].to_string_lossy() {
            "--" => found.extend(&mut rest),
            word if !word.starts_with('-') => found.push(at),
            word if takes_value(word) => drop(rest.next()),
            _ => {}
        }
    }
    found
}

/// The word that stands where a subcommand of `command` must stand, and is none.
fn unknown_subcommand(error: &clap::Error, command: &Command) -> Option<String> {
    let is_like_node = |word: &String| {
        word.contains(|c: char| c.is_ascii_digit() || c == ',')
            || word.starts_with("follower")
            || word == "all"
    };
    match error.kind() {
        ErrorKind::InvalidSubcommand => context(error, ContextKind::InvalidSubcommand).pop(),
        // `lab` and `files` take an operand before their subcommand.
        ErrorKind::ValueValidation
            if command.has_subcommands()
                && !context(error, ContextKind::InvalidArg).concat().starts_with('-') =>
        {
            context(error, ContextKind::InvalidValue).pop().filter(|word| !is_like_node(word))
        }
        _ => None,
    }
}

/// Refuses an option of `plait` in `data`, the last of `words`, unless `--` comes before them all.
/// Otherwise `plait cache DEL a --name other` would delete three keys of the default cluster.
pub(super) fn no_option_as_data(data: &[String], grammar: &Command, words: &[OsString]) -> Res<()> {
    let is_option = |word: &&String| {
        let long = word.strip_prefix("--").and_then(|rest| rest.split('=').next());
        long.is_some() && grammar.get_arguments().any(|option| option.get_long() == long)
    };
    let is_escaped = words[..words.len() - data.len()].iter().any(|word| word == "--");

    match data.iter().find(is_option) {
        Some(option) if !is_escaped => Err(Fail::usage(
            format!("`{option}` stands in the cache's command"),
            "it would be taken for data",
        )
        .next("if it is an option of plait, put it before `cache`")
        .next("if it is data, write: plait cache -- COMMAND")),
        _ => Ok(()),
    }
}

/// The error of the operand before a subcommand, as in `files cta a`. The parser reports the word behind it first.
fn earlier_error(grammar: &Command, words: &[OsString]) -> Option<clap::Error> {
    let (command, _, at) = innermost(grammar, words);
    let first = *operands(words, at, &[grammar, command]).first().filter(|_| command.has_subcommands())?;
    let error = grammar.clone().try_get_matches_from(&words[..=first]).err()?;
    (error.kind() == ErrorKind::ValueValidation).then_some(error)
}

/// Turns an error of the parser into a failure that says what happened, why, and what to do next.
pub(super) fn explain(error: &clap::Error, grammar: &Command, words: &[OsString]) -> Fail {
    let (command, path, _) = innermost(grammar, words);
    let earlier = earlier_error(grammar, words);
    let error = earlier.as_ref().unwrap_or(error);
    let (mut fail, unknown) = (describe(error), unknown_subcommand(error, command));
    if let Some(word) = &unknown {
        fail =
            Fail::usage(format!("unrecognized subcommand '{word}'"), format!("`{path}` has no such command"));
    } else if !fail.next.is_empty() {
        return fail;
    } else if error.kind() == ErrorKind::MissingSubcommand && path == "plait" {
        return Fail::usage(
            "no command was given",
            "plait starts, shows and breaks a cluster of three nodes",
        )
        .next("begin with: plait up")
        .next("see the commands: plait --help");
    } else if error.kind() == ErrorKind::MissingSubcommand {
        return fail.next(format!("see what each does: {path} --help"));
    }

    let help = if path == "plait" { "help --all" } else { "--help" };
    let see_help = format!("see the commands and options: {path} {help}");
    let hints = hints_for(words, &[grammar, command]);
    if !hints.is_empty() {
        return hints.into_iter().fold(fail, Fail::next).next(see_help);
    }

    let near = match &unknown {
        Some(word) => {
            let guess = GUESSES.iter().find(|(guess, _)| guess == word && path == "plait");
            guess.map(|(_, meant)| *meant).or_else(|| nearest_command(word, command)).map(str::to_owned)
        }
        None => [ContextKind::SuggestedArg, ContextKind::SuggestedValue]
            .into_iter()
            .flat_map(|kind| context(error, kind))
            .next(),
    };
    let near = near.filter(|near| !HARMFUL.split_whitespace().any(|harmful| harmful == near));
    let fail = match near {
        Some(near) => fail.next(format!("did you mean '{near}'?")),
        None => fail,
    };
    let is_node = |word: &OsString| Slot::ALL.iter().any(|slot| *word == *slot.to_string());
    let is_first = words.get(1).is_some_and(is_node);
    let is_late = path.starts_with("plait files ")
        && error.kind() == ErrorKind::UnknownArgument
        && words.windows(2).any(|pair| pair[0] != "--node" && is_node(&pair[1]));
    let fail = if is_first || is_late {
        fail.next("a node comes right after the command: plait sql n2, plait files n2 cat PATH")
    } else {
        fail
    };
    fail.next(see_help)
}

fn hints_for(words: &[OsString], commands: &[&Command]) -> Vec<String> {
    let typed: Vec<&str> =
        operands(words, 0, commands).into_iter().filter_map(|at| words[at].to_str()).collect();
    hints::for_line(&typed)
}

/// The last command that the line names correctly, the words that lead to it, and its position.
fn innermost<'a>(grammar: &'a Command, words: &[OsString]) -> (&'a Command, String, usize) {
    let (mut path, mut command, mut from) = (vec![grammar], grammar, 0);
    while let Some(at) = operands(words, from, &path).first()
        && let Some(next) = command.find_subcommand(&words[*at]).filter(|next| !next.is_hide_set())
    {
        path.push(next);
        (command, from) = (next, *at);
    }
    (command, path.iter().map(|command| command.get_name()).collect::<Vec<_>>().join(" "), from)
}

/// The subcommand whose name or alias begins with `word`, or else is most similar to it.
fn nearest_command<'a>(word: &str, command: &'a Command) -> Option<&'a str> {
    let shown = command.get_subcommands().filter(|verb| !verb.is_hide_set());
    let names: Vec<&str> =
        shown.flat_map(|verb| [verb.get_name()].into_iter().chain(verb.get_all_aliases())).collect();
    let word = word.to_lowercase();
    let begun = names.iter().copied().find(|name| word.len() > 2 && name.starts_with(&word));
    command.find_subcommand(begun.or_else(|| nearest(&word, names))?).map(Command::get_name)
}
