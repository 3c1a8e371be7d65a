//! `plait compare` shows one trial on Plait's services and on the real ones.

use crate::cli::{Cli, Ctx};
use crate::say;
use clap::{Args, Parser};
use plait_control::fail::{Fail, Res};
use plait_control::home::Place;
use plait_control::real;
use plait_trial::Verdict;
use plait_trial::compare::{self, Options, SIDES, table};
use serde_json::{Value, json};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

const TRIALS: [&[&str]; 5] = [&["drill"], &["site", "drill"], &["load"], &["probe"], &["chaos", "live"]];
/// Options of a trial that would leave a side without its verdict.
const TAKEN: [&str; 3] = ["--target", "--detach", "--help"];

#[derive(Debug, Args)]
pub struct CompareArgs {
    /// The services that are real on the second side
    #[arg(long, value_name = "SERVICES", default_value = "sql,cache")]
    real: String,
    /// A setting of Plait's side, as in galera_compat=on
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// First of the 100 ports that the sides use in turn [default: a free block]
    #[arg(long, value_name = "PORT")]
    port_base: Option<u16>,
    /// A file for a copy of the HTML report
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// A trial with its options: drill, site drill, load, probe or chaos live [default: drill]
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    trial: Vec<String>,
}

impl CompareArgs {
    /// Moves the global options and those of `compare` from among the trial's words, which end `line`, to before them.
    pub(crate) fn take_options_from_trial(&self, line: &mut [OsString], grammar: &clap::Command) {
        let own = || {
            grammar
                .get_arguments()
                .chain(grammar.find_subcommand("compare").into_iter().flat_map(|it| it.get_arguments()))
        };
        let mut first = line.len() - self.trial.len();
        let mut at = first;

        while let Some(word) = line.get(at).map(|word| word.to_string_lossy().into_owned()) {
            let long = word.strip_prefix("--").and_then(|rest| rest.split('=').next());
            let option = own().find(|option| long.is_some() && option.get_long() == long);
            let has_value = option.is_some_and(|it| it.get_action().takes_values()) && !word.contains('=');
            let end = line.len().min(at + 1 + usize::from(has_value));
            if option.is_some() {
                line[first..end].rotate_right(end - at);
                first += end - at;
            }
            at = end;
        }
    }
}

fn has(words: &[String], option: &str) -> bool {
    words.iter().any(|word| word.split('=').next() == Some(option))
}

/// Checks the trial's words before anything starts, and gives both sides the same seed.
fn checked(mut words: Vec<String>) -> Res<Vec<String>> {
    if words.is_empty() {
        words.push("drill".to_owned());
    }
    let typed = words.join(" ");
    if !TRIALS.iter().any(|trial| words.iter().take(trial.len()).eq(trial.iter())) {
        return Err(Fail::usage(
            format!("'{typed}' is not a trial"),
            "the trials are drill, site drill, load, probe and chaos live",
        )
        .next("plait compare drill kill"));
    }
    if let Some(option) = TAKEN.iter().find(|option| has(&words, option)) {
        return Err(Fail::usage(
            format!("{option} can't be an option of the trial"),
            "each side needs its verdict",
        )
        .next("leave it out; see: plait help compare"));
    }
    Cli::try_parse_from(["plait".to_owned()].iter().chain(&words)).map_err(|error| {
        let why = error.to_string().lines().next().unwrap_or_default().replacen("error: ", "", 1);
        Fail::usage(format!("the trial '{typed}' can't be run"), why).next(format!("plait help {}", words[0]))
    })?;
    if words[0] == "chaos" && !has(&words, "--seed") {
        words.extend(["--seed".to_owned(), (plait_control::events::now_us() % 1_000_000_000).to_string()]);
    }
    Ok(words)
}

pub async fn run(ctx: &Ctx, args: CompareArgs) -> Res<ExitCode> {
    let CompareArgs { real, set, port_base, out, trial } = args;
    let trial = checked(trial)?;
    let services = real::choice::parse(&real)?;
    if services.is_empty() {
        return Err(
            Fail::usage("there is nothing to compare", "no service would be real").next("--real sql,cache")
        );
    }
    real::check_programs(&Place { name: "compare-real".to_owned(), ..ctx.place.clone() }, &services)?;
    out.as_deref().map_or(Ok(()), plait_trial::check_out)?;
    let has_site = trial[0] == "site";
    let copies =
        has(&trial, "--command") || (has_site && plait_site::layout::Layout::load(&ctx.control()).is_ok());
    let options = Options { trial, real, set, copies, has_site, port_base };
    let mut compared = compare::compare(&ctx.control(), &options).await?;
    if let Some(out) = out {
        std::fs::copy(&compared.report, &out).map_err(|e| Fail::file("write", &out, &e))?;
        compared.report = out;
    }
    let pairs: Value =
        compared.pairs.iter().map(|[ours, real]| json!({ SIDES[0]: ours, SIDES[1]: real })).collect();
    let verdict = worst(&compared.pairs);
    let document = json!({
        "trial": options.trial, "verdict": verdict.word(), "workloads": pairs, "report": compared.report.to_string_lossy(),
    });
    ctx.say.result("compare", document, || {
        let one = |pair: &[Value; 2]| {
            let sentence = |(side, it): (&str, &Value)| {
                format!("{side:<7}{}\n", it["sentence"].as_str().unwrap_or_default())
            };
            say::table(&table::of(pair))
                + "\n"
                + &["Plait", "real"].into_iter().zip(pair).map(sentence).collect::<String>()
        };
        format!(
            "{}report {}",
            compared.pairs.iter().map(one).collect::<Vec<_>>().join("\n"),
            compared.report.display()
        )
    });
    Ok(super::trial::exit_code(&verdict))
}

/// The verdict of the worst side.
fn worst(pairs: &[[Value; 2]]) -> Verdict {
    let mut verdict = Verdict::default();
    verdict.doubts.extend(pairs.is_empty().then(|| "no workload has run".to_owned()));
    for side in pairs.iter().flatten().filter(|side| side["verdict"] != "valid") {
        let reasons =
            if side["verdict"] == "invalid" { &mut verdict.violations } else { &mut verdict.doubts };
        reasons.push(side["sentence"].as_str().unwrap_or_default().to_owned());
    }
    verdict
}

#[test]
fn only_a_sound_trial_is_run() {
    let check = |text: &str| checked(text.split_whitespace().map(str::to_owned).collect());
    assert_eq!(check("").expect("the default"), ["drill"]);
    assert!(check("chaos live --for 5s").expect("a trial").contains(&"--seed".to_owned()));
    for bad in [
        "down --wipe",
        "site down",
        "site",
        "drill melt",
        "load",
        "load shop --detach",
        "chaos live --target=x",
    ] {
        assert_eq!(check(bad).expect_err(bad).code, plait_control::fail::Code::Usage);
    }
}
