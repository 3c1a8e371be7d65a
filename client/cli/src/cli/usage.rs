//! Explains a wrong command line.

use super::hints;
use super::typed::operands;
use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use plait_control::fail::{Fail, nearest};
use plait_control::slot::Slot;
use std::ffi::OsString;

/// Commands, options and values that stop something, or remove or replace data. People follow a suggestion without
/// reading its help, so these are never suggested.
const HARMFUL: &str = "kill stop pause power-off cut slow drop throttle clock wipe down bootstrap drill rotate deploy \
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

/// Turns an error of the parser into a failure that says what happened, why, and what to do next.
pub(super) fn explain(error: &clap::Error, grammar: &Command, words: &[OsString]) -> Fail {
    // Errors from our own functions are already of type `Fail`.
    if let Some(fail) = std::error::Error::source(error).and_then(|source| source.downcast_ref::<Fail>()) {
        return fail.clone();
    }
    let context = |kind: ContextKind| -> Vec<String> {
        match error.get(kind) {
            Some(ContextValue::String(text)) => vec![text.clone()],
            Some(ContextValue::Strings(list)) => list.clone(),
            _ => Vec::new(),
        }
    };
    if error.kind() == ErrorKind::MissingSubcommand {
        let said = context(ContextKind::InvalidSubcommand).join(" ");
        return match context(ContextKind::ValidSubcommand) {
            known if said != "plait" => {
                Fail::usage(format!("`{said}` needs one more word"), format!("one of {}", known.join(", ")))
                    .next(format!("see what each does: {said} --help"))
            }
            _ => {
                Fail::usage("no command was given", "plait starts, shows and breaks a cluster of three nodes")
                    .next("begin with: plait up")
                    .next("see all commands: plait --help")
            }
        };
    }
    let text = error.to_string();
    let mut what = text.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned();
    if error.kind() == ErrorKind::MissingRequiredArgument {
        what = format!("{} {}", what, context(ContextKind::InvalidArg).join(" "));
    }
    let usage = text.lines().find_map(|line| line.strip_prefix("Usage: "));
    let valid = context(ContextKind::ValidValue);
    let why = match (usage, std::error::Error::source(error)) {
        (_, Some(source)) => {
            what = what.trim_end_matches(&format!(": {source}")).to_owned();
            source.to_string()
        }
        _ if !valid.is_empty() => format!("it must be one of {}", valid.join(", ")),
        (Some(usage), None) => format!("usage: {usage}"),
        (None, None) => "plait does not understand this command line".to_owned(),
    };
    let (command, path) = innermost(grammar, words);
    let see_help = format!("see the commands and options: {path} --help");
    let hints = hints_for(words, &[grammar, command]);
    if !hints.is_empty() {
        return hints.into_iter().fold(Fail::usage(what, why), Fail::next).next(see_help);
    }

    let near = match context(ContextKind::InvalidSubcommand).first() {
        Some(word) => {
            let guess = GUESSES.iter().find(|(guess, _)| guess == word && path == "plait");
            guess.map(|(_, meant)| *meant).or_else(|| nearest_command(word, command)).map(str::to_owned)
        }
        None => [ContextKind::SuggestedArg, ContextKind::SuggestedValue].into_iter().flat_map(context).next(),
    };
    let near = near.filter(|near| !HARMFUL.split_whitespace().any(|harmful| harmful == near));
    let fail = Fail::usage(what, why);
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

/// The last command that the line names correctly, and the words that lead to it.
fn innermost<'a>(grammar: &'a Command, words: &[OsString]) -> (&'a Command, String) {
    let (mut path, mut command, mut from) = (vec![grammar], grammar, 0);
    while let Some(at) = operands(words, from, &path).first()
        && let Some(next) = command.find_subcommand(&words[*at]).filter(|next| !next.is_hide_set())
    {
        path.push(next);
        (command, from) = (next, *at);
    }
    (command, path.iter().map(|command| command.get_name()).collect::<Vec<_>>().join(" "))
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
