//! Fuzzes the table of commands: the command scripts run with some arguments replaced, added or left out.
//!
//! No command may panic, a replica must get the same keys from the effects, and undoing must restore the committed keys.
//! `PLAIT_ROUNDS` sets the number of runs of each script.

use super::Pair;
use crate::{Pipeline, Then, table};
use plait_base::Draws;
use plait_base::room::Replicated;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Boundary values for command arguments.
const BORDERS: &str = " 0 1 -1 2 -2 63 64 65 -2147483649 4294967296 4611686018427387904 9223372036854775807 \
    -9223372036854775807 -9223372036854775808 18446744073709551615 18446744073709551615-18446744073709551615 0-0 \
    inf -inf nan 1e308 -1e308 1e-320 -0 0.5 ( [ (1 + - * $ > # ~ % @ | \u{e9} \0";

type Words = Vec<Vec<u8>>;

fn mutate(words: &mut Words, script: &[Words], draws: &mut Draws) {
    let borders: Vec<&str> = BORDERS.split(' ').collect();
    let at = draws.below(words.len() as u64) as usize;
    let other = draws.pick(script);
    let other = draws.pick(other).clone();
    match draws.below(8) {
        _ if at == 0 => {
            let row = table::all().nth(draws.below(table::all().count() as u64) as usize);
            words[0] = row.expect("the draw is below the length").name.into();
        }
        0 => drop(words.remove(at)),
        1 => words.insert(at + 1, other),
        2 => words[at] = other,
        3 if !words[at].is_empty() => {
            let byte = draws.below(words[at].len() as u64) as usize;
            words[at][byte] ^= 1 << draws.below(8);
        }
        _ => words[at] = (*draws.pick(&borders)).into(),
    }
}

/// Runs a randomly mutated script, and undoes the changes of its final commands. `last` is set to the text of
/// each command before that command runs.
fn run(script: &[Words], draws: &mut Draws, last: &mut String) {
    let (mut pair, mut client) = (Pair::new(), 1);
    // Without this limit, valid string offsets would create values of hundreds of megabytes.
    pair.server.config.give("proto-max-bulk-len", "1mb").expect("there is this parameter");
    pair.open(client);
    let committed = draws.below(script.len() as u64) as usize;
    for (n, mut words) in script.iter().cloned().enumerate() {
        while draws.chance(400) {
            mutate(&mut words, script, draws);
        }
        *last = words.iter().map(|word| format!("\"{}\" ", word.escape_ascii())).collect();
        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        pair.now_ms += draws.below(3);
        pair.server.receive(pair.now().mono, client, Pipeline::of(&words));
        let now = pair.now();
        pair.server.run(&mut pair.primary, now, crate::Role::Primary, &mut 10_000);
        if pair.server.scripts.is_waiting() {
            // The script may be endless.
            break;
        }
        let is_free = if n < committed {
            let sent = pair.go_on();
            pair.compare();
            sent.iter().any(|sent| sent.client == client && sent.then == Then::Idle)
        } else {
            pair.server
                .clients
                .get(&client)
                .is_some_and(|client| client.blocked.is_none() && client.input.left() == 0)
        };
        if !is_free {
            client += 1;
            pair.open(client);
        }
    }
    *last = "the undo".to_owned();
    pair.primary.leads(None);
    pair.compare();
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the test reads its scripts and its number of rounds")]
fn no_arguments_break_a_command() {
    let rounds = std::env::var("PLAIT_ROUNDS").map_or(40, |text| text.parse().expect("a whole number"));
    let mut failed = Vec::new();
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts")).expect("there are scripts")
    {
        let path = file.expect("it can be read").path();
        let command = |line: &str| {
            let (_, command) = line.split_once("> ").filter(|(client, _)| client.len() <= 1)?;
            Some(Pipeline::of_lines(command.as_bytes())?.take_next()?.iter().map(<[u8]>::to_vec).collect())
        };
        let script: Vec<Words> =
            std::fs::read_to_string(&path).expect("it is text").lines().filter_map(command).collect();
        for seed in 0..rounds {
            let (mut draws, mut last) = (Draws::new(seed, "fuzz", script.len() as u64), String::new());
            if catch_unwind(AssertUnwindSafe(|| run(&script, &mut draws, &mut last))).is_err() {
                failed.push(format!("{}, seed {seed}: {last}", path.display()));
            }
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}
