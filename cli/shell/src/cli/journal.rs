//! Writes a finished command into the journal of its lab, if its cluster belongs to one.

use super::Cli;
use clap::CommandFactory;
use plait_control::events::now_us;
use plait_control::fail::Res;
use plait_control::home::Place;
use plait_labs::journal::Entry;
use std::ffi::OsString;
use std::process::ExitCode;

/// The words of the command line, without the program and the global options.
pub(super) fn words(line: &[OsString]) -> Vec<String> {
    let grammar = Cli::command();
    let mut all = line.iter().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut words = Vec::new();
    while let Some(word) = all.next() {
        let name = word.strip_prefix("--").and_then(|rest| rest.split('=').next());
        match grammar.get_arguments().find(|option| name.is_some() && option.get_long() == name) {
            Some(option) if option.get_action().takes_values() && !word.contains('=') => drop(all.next()),
            None if word != "-q" => words.push(word),
            _ => {}
        }
    }
    words
}

pub(crate) struct Journal {
    /// The cluster whose lab gets the entries. `None` if this command is not recorded.
    pub place: Option<Place>,
    /// See [`words`].
    pub typed: Vec<String>,
}

impl Journal {
    /// Runs a command, or one step of it, and records it in this spelling.
    pub async fn record(
        &self,
        words: Vec<String>,
        work: impl Future<Output = Res<ExitCode>>,
    ) -> Res<ExitCode> {
        let from_us = now_us();
        let outcome = work.await;
        let Some(place) = &self.place else { return outcome };

        let (exit, result) = match &outcome {
            Ok(code) => (
                (0..=u8::MAX).find(|n| ExitCode::from(*n) == *code).unwrap_or_default(),
                crate::say::last_result(),
            ),
            Err(fail) => (fail.code as u8, fail.json()),
        };
        let entry = Entry { words, typed: self.typed.clone(), from_us, to_us: now_us(), exit, result };
        if let Err(error) = plait_labs::journal::add(place, entry) {
            crate::say::tell(format_args!("this command is missing in the lab's journal: {error}"));
        }
        outcome
    }
}
