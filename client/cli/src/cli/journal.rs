//! Writes a finished command into the journal of its lab, if its cluster belongs to one.

use super::Cli;
use clap::CommandFactory;
use plait_control::fail::Res;
use plait_control::home::Place;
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
    // Labs know `kill lb1` by the name that users type.
    if words.first().is_some_and(|word| word == "unit") {
        words.remove(0);
    }
    words
}

pub(super) fn note(place: &Place, line: &[OsString], began_us: u64, outcome: &Res<ExitCode>) {
    let (exit, result) = match outcome {
        Ok(code) => (
            (0..=u8::MAX).find(|n| ExitCode::from(*n) == *code).unwrap_or_default(),
            crate::say::last_result(),
        ),
        Err(fail) => (fail.code as u8, fail.json()),
    };
    if let Err(error) = plait_labs::journal::add(place, words(line), began_us, exit, result) {
        crate::say::tell(format_args!("this command is missing in the lab's journal: {error}"));
    }
}
