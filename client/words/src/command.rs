//! The commands as typed values, and their one parser.
//!
//! The shell, scenarios, labs, the playground and the console's buttons all read a command with this grammar. `plait` adds the
//! commands that only a shell has. `plait_control::ops::execute` carries out a [`Change`] on real processes, and
//! `plait_stage::command` on a simulated cluster. Each refuses by name what it can't do.

mod action;
mod change;
mod named;
mod request;
mod simulated;
pub mod usage;
mod workload;

pub use action::Action;
pub use change::{Change, Primaried};
pub use named::{Named, Targets};
pub use request::{CacheArgs, CacheRequest, FilesArgs, FilesVerb, Request, SqlArgs, SqlInput};
pub use simulated::{Mishap, Simulated};
pub use workload::{BUYERS_RATE, BUYERS_RATE_MAX, BuyersArgs, LoadArgs, LoadVerb, ProbeVerb, ShopArgs};

use crate::fail::{Fail, Res, nearest};
use clap::{CommandFactory, FromArgMatches, Parser};
use std::cell::RefCell;
use std::sync::LazyLock;

#[derive(Debug, Clone, Parser)]
#[command(
    name = "plait",
    bin_name = "plait",
    no_binary_name = true,
    disable_help_subcommand = true,
    disable_help_flag = true
)]
pub enum Command {
    #[command(flatten)]
    Change(Change),
    #[command(flatten)]
    Request(Request),
    #[command(flatten)]
    Simulated(Simulated),
    /// Starts all nodes. In a shell it has more options, because it also makes the cluster.
    Up {
        #[arg(long, value_name = "KEY=VALUE")]
        set: Vec<String>,
    },
}

/// An executor's own default for an option: the subcommands that lead to it, the option's field, and the value.
pub type OwnDefault = (&'static [&'static str], &'static str, &'static str);

static GRAMMAR: LazyLock<clap::Command> = LazyLock::new(|| usage::without_help(Command::command()));

thread_local! {
    /// Exploring reads a few commands in each run, and a copy of the grammar for each would slow it.
    static PARSER: RefCell<clap::Command> = RefCell::new(GRAMMAR.clone());
}

/// The names of the commands that help and messages show.
pub fn names() -> impl Iterator<Item = &'static str> {
    GRAMMAR.get_subcommands().filter(|verb| !verb.is_hide_set()).map(clap::Command::get_name)
}

/// Each first word that a command can have.
pub fn spellings() -> impl Iterator<Item = &'static str> {
    GRAMMAR.get_subcommands().flat_map(|verb| verb.get_all_aliases().chain([verb.get_name()]))
}

/// The one name of a command, for any of its spellings.
pub fn name_of(word: &str) -> Option<&'static str> {
    GRAMMAR.find_subcommand(word).map(clap::Command::get_name)
}

/// Splits a command as a shell would, and leaves out a first word `plait`.
pub fn split(text: &str) -> Res<Vec<String>> {
    let unclosed = || Fail::usage("this command can't be read", "a quote is not closed").next("close it");
    let mut words = shlex::split(text).ok_or_else(unclosed)?;
    if words.first().is_some_and(|word| word == "plait") {
        words.remove(0);
    }
    Ok(words)
}

/// The refusal of a command, or of one of its options, that works somewhere else.
pub fn cannot(executor: &str, command: &str, why: impl Into<String>) -> Fail {
    Fail::usage(format!("{executor} can't run `{command}`"), why)
}

fn with_default(grammar: clap::Command, (path, field, value): OwnDefault) -> clap::Command {
    match path {
        [] => grammar.mut_args(|arg| if arg.get_id() == field { arg.default_value(value) } else { arg }),
        [name, rest @ ..] => grammar.mut_subcommand(name, |inner| with_default(inner, (rest, field, value))),
    }
}

impl Command {
    /// Reads the words of a command, without `plait`.
    pub fn parse(words: &[String]) -> Res<Command> {
        Command::parse_with(words, &[])
    }

    pub fn parse_with(words: &[String], defaults: &[OwnDefault]) -> Res<Command> {
        let matches = match defaults {
            [] => PARSER.with_borrow_mut(|parser| parser.try_get_matches_from_mut(words)),
            _ => defaults.iter().copied().fold(GRAMMAR.clone(), with_default).try_get_matches_from(words),
        };
        let command = matches.and_then(|matches| Command::from_arg_matches(&matches));

        command.map_err(|error| {
            let (fail, first) = (usage::describe(&error), words.first().map_or("", String::as_str));
            match (name_of(first), nearest(first, names())) {
                _ if !fail.next.is_empty() => fail,
                (Some(name), _) => fail.next(format!("plait help {name}")),
                (None, Some(near)) => fail.next(format!("did you mean {near}?")),
                (None, None) => fail.next("plait help --all"),
            }
        })
    }
}

#[cfg(test)]
mod tests;
