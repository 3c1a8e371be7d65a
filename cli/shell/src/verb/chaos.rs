//! `plait chaos …` and `plait bench …` run `plait-chaos` and `plait-bench`, which are separate programs in the
//! same directory.

use crate::cli::Cli;
use clap::CommandFactory;
use plait_control::checkout::Checkout;
use plait_control::cluster;
use plait_control::fail::{Fail, Res};
use plait_control::home::Place;
use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

/// Finds another of the programs. In a checkout, it is built first if it is missing or out of date.
pub(crate) fn tool(name: &str) -> Res<PathBuf> {
    if let Some(checkout) = Checkout::of_this_program()
        && let Some(why) = checkout.lacks(name)
    {
        crate::say::tell(format_args!("{name} {why}, so cargo builds it now. That may take a few minutes."));
        checkout.build(name)?;
    }
    cluster::sibling(name)
}

/// Replaces this process with the simulator, passing on the cluster and the output format. Returns only on
/// failure.
pub fn exec(args: &[String], place: &Place, json: bool) -> Fail {
    let program: Res<_> = tool("plait-chaos");
    match program {
        Ok(program) => {
            let mut command = std::process::Command::new(&program);
            command.env("PLAIT_HOME", &place.home).env("PLAIT_NAME", &place.name);
            let asked = args.iter().any(|arg| arg == "--json");
            let e = command.args((json && !asked).then_some("--json")).args(args).exec();
            Fail::unfit(format!("can't run {}", program.display()), e.to_string())
        }
        Err(fail) => fail,
    }
}

/// Replaces this process with `plait-bench`. `args` are the last words of the command line, after `bench`. That
/// program has the same global options, so it gets all other words too. Returns only on failure.
pub fn exec_bench(args: &[String]) -> Fail {
    let program = match tool("plait-bench") {
        Ok(program) => program,
        Err(fail) => return fail,
    };
    let mut words: Vec<_> = std::env::args_os().skip(1).collect();
    let before = &words[..words.len() - args.len()];
    // `bench` may also be the value of an option, as in `--name bench`.
    let is_verb = |at: &usize| before[*at] == "bench" && (*at == 0 || !takes_value(&before[at - 1]));
    if let Some(at) = (0..before.len()).find(is_verb) {
        words.remove(at);
    }
    let e = std::process::Command::new(&program).args(words).exec();
    Fail::unfit(format!("can't run {}", program.display()), e.to_string())
}

/// True if `word` is a global option whose value is the next word.
fn takes_value(word: &OsStr) -> bool {
    let long = word.to_str().and_then(|word| word.strip_prefix("--"));
    let grammar = Cli::command();
    long.is_some()
        && grammar.get_arguments().any(|arg| arg.get_long() == long && arg.get_action().takes_values())
}
