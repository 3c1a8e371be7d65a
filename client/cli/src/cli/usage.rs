//! Explains a wrong command line.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use plait_control::fail::{Fail, nearest};

/// Turns an error of the parser into a failure that says what happened, why, and what to do next.
pub(super) fn explain(error: &clap::Error, grammar: &clap::Command) -> Fail {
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
        (None, None) => "the command line has no meaning as it stands".to_owned(),
    };
    let verbs: Vec<&str> = grammar.get_subcommands().map(clap::Command::get_name).collect();
    let near = match context(ContextKind::InvalidSubcommand).first() {
        Some(word) => nearest(word, verbs).map(str::to_owned),
        None => None,
    };
    let kinds = [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg, ContextKind::SuggestedValue];
    let near = near.or_else(|| kinds.into_iter().flat_map(context).next());
    let fail = Fail::usage(what, why);
    let fail = match near {
        Some(near) => fail.next(format!("did you mean '{near}'?")),
        None => fail,
    };
    fail.next("see all verbs and options: plait --help, plait VERB --help")
}
