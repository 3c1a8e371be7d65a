//! Turns the parser's errors into failures.

use crate::fail::Fail;
use clap::error::{ContextKind, ContextValue, ErrorKind};

/// Makes the parser report a missing subcommand or argument, instead of showing the whole help text.
pub fn without_help(command: clap::Command) -> clap::Command {
    command.arg_required_else_help(false).mut_subcommands(without_help)
}

/// The words that an error has about one matter.
pub fn context(error: &clap::Error, kind: ContextKind) -> Vec<String> {
    match error.get(kind) {
        Some(ContextValue::String(text)) => vec![text.clone()],
        Some(ContextValue::Strings(list)) => list.clone(),
        _ => Vec::new(),
    }
}

/// Says what is wrong, and why. The failure has a next step only if one of Plait's own value parsers has made it.
pub fn describe(error: &clap::Error) -> Fail {
    let source = std::error::Error::source(error);
    if let Some(fail) = source.and_then(|source| source.downcast_ref::<Fail>()) {
        return fail.clone();
    }
    if error.kind() == ErrorKind::MissingSubcommand {
        let said = context(error, ContextKind::InvalidSubcommand).join(" ");
        let known = context(error, ContextKind::ValidSubcommand).join(", ");
        return Fail::usage(format!("`{said}` needs one more word"), format!("one of {known}"));
    }

    let text = error.to_string();
    let mut what = text.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned();
    if error.kind() == ErrorKind::MissingRequiredArgument {
        what = format!("{what} {}", context(error, ContextKind::InvalidArg).join(" "));
    }

    let usage = text.lines().find_map(|line| line.strip_prefix("Usage: "));
    let valid = context(error, ContextKind::ValidValue);
    match (usage, source) {
        (_, Some(source)) => Fail::usage(what.trim_end_matches(&format!(": {source}")), source.to_string()),
        _ if !valid.is_empty() => Fail::usage(what, format!("it must be one of {}", valid.join(", "))),
        (Some(usage), None) => Fail::usage(what, format!("usage: {usage}")),
        (None, None) => Fail::usage(what, "plait does not understand this command line"),
    }
}
