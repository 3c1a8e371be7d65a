//! `plait sweep`: its options, and the text of its result.

use crate::cli::Ctx;
use crate::say::{Say, count};
use plait_control::aim::{Failure, LATE_BY};
use plait_control::fail::{Code, Fail, Res};
use plait_control::faults;
use plait_control::like::Like;
use plait_control::text::{counted, quoted};
use plait_sweep::{
    ACCEPTED_FILE, CaseName, Counts, Finding, Group, Harmless, JOBS_MAX, Options, RaceError, Swept,
    WAIT_LIMIT,
};
use plait_words::forbidden::Forbidden;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// So many cases or measures of one kind are listed. The report has all.
const LISTED_MAX: usize = 5;

#[derive(Debug, clap::Args)]
pub struct SweepArgs {
    /// The command that does one operation, with the variables of `plait env` and a new name in $PLAIT_ORDER; exit code 0 means acknowledged [default: a buyer of the site's shop]
    #[arg(last = true, value_name = "COMMAND", group = "application")]
    words: Vec<String>,
    /// The same as a line for the shell
    #[arg(long, group = "application")]
    command: Option<String>,
    /// A shell command for another operation, with the same $PLAIT_ORDER; each race of the two must equal one serial order
    #[arg(long, value_name = "COMMAND", requires = "application")]
    rival: Vec<String>,
    /// Try only these faults, as in answer-lost,conflict; `none` runs only the races [default: all]
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    faults: Vec<String>,
    /// Fail if a race causes one of these errors, as in deadlock,1062; `error` is any
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = Forbidden::parse)]
    forbid: Vec<Forbidden>,
    /// A shell command for a worker or a server, which the sweep starts, kills and restarts
    #[arg(long, value_name = "COMMAND")]
    worker: Vec<String>,
    /// A query with one row for each stored operation, which has the operation's name in it [default: compare with runs without a fault]
    #[arg(long, value_name = "SQL", requires = "application")]
    orders: Option<String>,
    /// A query that must return no row; @plait_order is the operation's name
    #[arg(long, value_name = "SQL")]
    check: Vec<String>,
    /// A shell command that must succeed, for state outside the database
    #[arg(long, value_name = "COMMAND")]
    check_command: Vec<String>,
    /// Undo each run after the first, so that all begin with the same data and the first operation can get faults too; this also undoes other clients' writes
    #[arg(long)]
    reset: bool,
    /// A shell command that prepares each run
    #[arg(long, value_name = "COMMAND")]
    before: Option<String>,
    /// A shell command that runs after each operation, as cron would; its requests get failures too
    #[arg(long, value_name = "COMMAND")]
    settle: Option<String>,
    /// The database of your production: innodb (one MySQL or MariaDB) or galera [default: Galera's errors, and this cluster's locks]
    #[arg(long, value_name = "SERVER")]
    like: Option<Like>,
    /// Try only this case, as a finding names it
    #[arg(long, value_name = "CASE")]
    case: Vec<CaseName>,
    /// Also try the cases that can hardly differ from others
    #[arg(long)]
    all: bool,
    /// Also give error 1213 to a plain INSERT outside a transaction, which Galera repeats by itself
    #[arg(long)]
    autocommit_conflicts: bool,
    /// Also let the reads at $PLAIT_SQL_READER lag behind a commit; with --like galera, those of any other connection
    #[arg(long)]
    stale_reads: bool,
    /// Also let a commit land after its connection is lost and the retry has begun
    #[arg(long)]
    late_commits: bool,
    /// Also let a failover of the cache lose acknowledged writes
    #[arg(long)]
    lost_writes: bool,
    /// Accept the effects that are to review, and add them to the file of --accepted
    #[arg(long)]
    accept: bool,
    /// The file of effects that do no harm [default: plait-sweep.accepted]
    #[arg(long, value_name = "FILE")]
    accepted: Option<PathBuf>,
    /// Length of a late answer and of an outage; make it longer than your time-outs and retries [default: 6s]
    #[arg(long, value_name = "SPAN", value_parser = faults::span)]
    late_by: Option<Duration>,
    /// Longest wait for late work, and for the application to work again after a case [default: 100s]
    #[arg(long, value_name = "SPAN", value_parser = faults::span)]
    wait_limit: Option<Duration>,
    /// Begin no case after this time, as in 10m
    #[arg(long, value_name = "SPAN", value_parser = faults::span)]
    time_limit: Option<Duration>,
    /// Try so many cases at once, each further job on a private copy of the cluster; the commands get their job's number in $PLAIT_JOB
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=i64::from(JOBS_MAX)))]
    jobs: u8,
    /// Longest time for one run of any command
    #[arg(long, value_name = "SPAN", value_parser = faults::span, default_value = "60s")]
    command_limit: Duration,
    /// Also write the cases as JUnit's XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Write the verdict and the report to this directory [default: a new one in the cluster's]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Show no values of rows, keys or files, only counts and sums
    #[arg(long)]
    no_values: bool,
}

/// Reads the items of `--faults`. `None` is all.
fn chosen_faults(words: &[String]) -> Res<Option<Vec<Failure>>> {
    let known = |word: &String| {
        Failure::SWEPT.into_iter().find(|it| it.word() == word).ok_or_else(|| {
            let why = format!(
                "--faults takes `none` or `all` alone, or some of {}",
                Failure::SWEPT.map(Failure::word).join(", ")
            );
            Fail::usage(format!("a sweep has no fault '{word}'"), why)
                .next("for example: --faults answer-lost,conflict")
        })
    };
    match words {
        [] => Ok(None),
        [only] if only == "all" => Ok(None),
        [only] if only == "none" => Ok(Some(Vec::new())),
        _ => words.iter().map(known).collect::<Res<_>>().map(Some),
    }
}

/// The two columns of a race, set off from the rows around them.
fn table(table: &str) -> String {
    let lines: String = table.lines().map(|line| format!("\n  {line}")).collect();
    if lines.is_empty() { lines } else { format!("\n{lines}\n") }
}

fn row(name: &str, value: &str) -> String {
    format!("\n  {name:<15}{value}")
}

fn measures(all: &[String]) -> String {
    let more = (all.len() > LISTED_MAX).then(|| format!("and {} more", all.len() - LISTED_MAX));
    all.iter().take(LISTED_MAX).cloned().chain(more).collect::<Vec<_>>().join("; ")
}

/// Lists some cases below a heading, if there are any.
fn listed(name: &str, heading: &str, cases: &[String]) -> String {
    let more = cases.len().saturating_sub(LISTED_MAX) as u64;
    let mut text = if cases.is_empty() { String::new() } else { row(name, heading) };
    text.extend(cases.iter().take(LISTED_MAX).map(|case| row("", &format!("if {case}"))));
    text.extend((more > 0).then(|| row("", &format!("and also in {}", counted(more, "more case")))));
    text
}

fn to_review(say: &Say, group: &Group) -> String {
    let cases = counted(group.cases.len() as u64, "case");
    let mut text = say.strong(&format!("To review: {}.", group.effect));
    text += &table(&group.table);
    text.extend((!group.cause.is_empty()).then(|| row("cause", &group.cause)));
    text.extend(group.failure.iter().map(|failure| row(&cases, &format!("such as if {failure}"))));
    text.extend((!group.advice.is_empty()).then(|| row("advice", &group.advice)));
    text.extend(group.repeat.iter().map(|repeat| row("repeat it", repeat)));
    text + "\n\n"
}

fn finding(say: &Say, number: usize, finding: &Finding, file: &str) -> String {
    let title = format!("{number}. If {}, {}.", finding.failure, finding.outcome);
    let alike = counted(finding.cases.len() as u64 - 1, "more case");
    let rows = [
        Some(table(&finding.table)),
        (!finding.effect.is_empty()).then(|| row("effect", &measures(&finding.effect))),
        Some(
            finding
                .rows
                .iter()
                .enumerate()
                .map(|(at, run)| row(if at == 0 { "rows" } else { "" }, run))
                .collect(),
        ),
        (!finding.reaction.is_empty()).then(|| row("application", &finding.reaction)),
        (!finding.remedy.is_empty()).then(|| row("remedy", finding.remedy)),
        (finding.cases.len() > 1).then(|| row("alike", &alike)),
        Some(row("repeat it", &finding.repeat)),
        Some(row("live with it", &format!("add this line to {file}: {}", finding.accept))),
    ];
    say.strong(&title) + &rows.into_iter().flatten().collect::<String>() + "\n\n"
}

fn text(say: &Say, swept: &Swept, options: &Options) -> String {
    let file = options.accepted.as_ref().map_or(ACCEPTED_FILE.into(), |path| path.to_string_lossy());
    let mut text: String =
        (1..).zip(&swept.findings).map(|(number, one)| finding(say, number, one, &file)).collect();
    text.extend(swept.differences.iter().filter(|group| group.is_open()).map(|group| to_review(say, group)));
    // The findings above have told of each violation.
    let mut verdict = swept.ended.verdict.clone();
    verdict.violations.truncate(1);
    text += &super::trial::verdict(say, &verdict);

    let Counts { tried, harmful, left_out, not_reached, not_tried, .. } = swept.counts;
    let [tried, harmful, left_out, not_reached, not_tried] =
        [tried, harmful, left_out, not_reached, not_tried].map(count);
    let cases = format!(
        "{tried} tried, {harmful} of them harmful; {left_out} left out, {not_reached} not reached, {not_tried} not tried"
    );
    text += &row("cases", &cases);
    for (at, RaceError { error, races, example }) in swept.errors.iter().enumerate() {
        let name = if error == "deadlock" { "a deadlock".to_owned() } else { format!("error {error}") };
        let advice = if options.forbid.is_empty() {
            format!("; --forbid {error} makes that a finding")
        } else {
            String::new()
        };
        text += &row(
            if at == 0 { "errors" } else { "" },
            &format!("{name} in {}: {example}{advice}", counted(*races, "race")),
        );
    }
    text.extend((!swept.usual.is_empty()).then(|| row("usual effect", &measures(&swept.usual))));
    text.extend((!swept.varying.is_empty()).then(|| row("varying", &measures(&swept.varying))));

    let heading = "the command fails although its order is stored, so a buyer would order again:";
    text += &listed("failed, stored", heading, &swept.unconfirmed);
    text += &listed("stored late", "the order is stored only after its run:", &swept.stored_late);

    for (state, name, rest) in [
        ("to-review", "to review", format!("; if none does harm, --accept adds them to {file}")),
        ("accepted", "accepted", format!(", in {file}")),
        ("note", "notes", " that your rules allow; see the report".to_owned()),
    ] {
        let count = swept.differences.iter().filter(|group| group.state == state).count() as u64;
        text.extend((count > 0).then(|| row(name, &(counted(count, "unusual effect") + &rest))));
    }

    for (at, Harmless { situation, faults }) in swept.harmless.iter().enumerate() {
        let faults: Vec<&str> = faults.iter().map(|it| it.word()).collect();
        text += &row(if at == 0 { "no harm in" } else { "" }, &format!("{situation}: {}", faults.join(", ")));
    }
    for (at, part) in swept.outside.iter().enumerate() {
        text += &row(if at == 0 { "not tried" } else { "" }, part);
    }
    text += &row("ran on", swept.ended.document["services_title"].as_str().unwrap_or_default());
    text += &row("report", &swept.ended.report.display().to_string());

    let is_private = std::env::var_os("PLAIT_RUN").is_some_and(|home| swept.ended.report.starts_with(home));
    text.extend(is_private.then(|| row("", "`plait run` removes it at its end; --out DIR keeps it")));
    text
}

pub(super) async fn run(ctx: &Ctx, args: SweepArgs) -> Res<ExitCode> {
    let line = args.words.iter().map(|word| quoted(word)).reduce(|line, word| line + " " + &word);
    let (mut cases, mut races) = (Vec::new(), Vec::new());
    for name in args.case {
        match name {
            CaseName::Fault(case) => cases.push(case),
            CaseName::Race(race) => races.push(race),
        }
    }

    let options = Options {
        rivals: args.rival,
        forbid: args.forbid,
        faults: chosen_faults(&args.faults)?,
        command: args.command.or(line),
        workers: args.worker,
        orders: args.orders,
        checks: args.check,
        check_commands: args.check_command,
        before: args.before,
        settle: args.settle,
        cases,
        races,
        like: args.like,
        all: args.all,
        autocommit_conflicts: args.autocommit_conflicts,
        late_commits: args.late_commits,
        stale_reads: args.stale_reads,
        lost_writes: args.lost_writes,
        accept: args.accept,
        accepted: args.accepted,
        late_by: args.late_by.unwrap_or(LATE_BY),
        wait_limit: args.wait_limit.unwrap_or(WAIT_LIMIT),
        time_limit: args.time_limit,
        further_jobs: usize::from(args.jobs - 1),
        command_limit: args.command_limit,
        junit: args.junit,
        reset: args.reset,
        out: args.out,
        no_values: args.no_values,
        rubric: None,
    };
    let swept = plait_sweep::sweep(&ctx.control(), &options).await?;

    ctx.say.result("sweep", swept.ended.document.clone(), || text(&ctx.say, &swept, &options));
    let interruption = swept.stop.map(|fail| fail.code).filter(|code| *code == Code::Interrupted);
    let code = interruption.or(swept.ended.verdict.code());
    Ok(code.map_or(ExitCode::SUCCESS, |code| ExitCode::from(code as u8)))
}
