//! `plait sweep`: its options, and the text of its result.

use crate::cli::Ctx;
use crate::say::{Say, count};
use plait_control::aim::Case;
use plait_control::fail::Res;
use plait_control::faults;
use plait_control::text::counted;
use plait_sweep::{Counts, Finding, Options, Swept};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// So many unconfirmed cases are listed. The report has all.
const LISTED_MAX: usize = 5;

#[derive(Debug, clap::Args)]
pub struct SweepArgs {
    /// A shell command that places one order, named $PLAIT_ORDER, with the variables of `plait env`; exit code 0 means confirmed [default: a buyer of the site's shop]
    #[arg(long, requires = "orders")]
    command: Option<String>,
    /// A query with one row for each order, which has the order's name in it
    #[arg(long, value_name = "SQL", requires = "command")]
    orders: Option<String>,
    /// A query that must return no row; @plait_order is the order's name. With a check, races are tried too
    #[arg(long, value_name = "SQL")]
    check: Vec<String>,
    /// A shell command that must succeed, for state outside the database
    #[arg(long, value_name = "COMMAND")]
    check_command: Vec<String>,
    /// A shell command that prepares each run
    #[arg(long, value_name = "COMMAND")]
    before: Option<String>,
    /// A shell command that runs before the checks, for work that is left to cron or a queue
    #[arg(long, value_name = "COMMAND")]
    settle: Option<String>,
    /// Try only this case, as a finding names it
    #[arg(long, value_name = "CASE")]
    case: Vec<Case>,
    /// Also try the cases that can hardly differ from others
    #[arg(long)]
    all: bool,
    /// Also give error 1213 to statements outside a transaction, which Galera repeats by itself
    #[arg(long)]
    autocommit_conflicts: bool,
    /// Begin no case after this time, as in 10m
    #[arg(long, value_name = "SPAN", value_parser = faults::span)]
    time_limit: Option<Duration>,
    /// Longest time for one run of any command
    #[arg(long, value_name = "SPAN", value_parser = faults::span, default_value = "60s")]
    command_limit: Duration,
    /// Also write the cases as JUnit's XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
}

fn row(name: &str, value: &str) -> String {
    format!("\n  {name:<15}{value}")
}

fn finding(say: &Say, number: usize, finding: &Finding) -> String {
    let title = format!("{number}. If {}, {}.", finding.failure, finding.outcome);
    let alike = counted(finding.cases.len() as u64 - 1, "more case");
    let rows = [
        Some(row("application", &finding.reaction)),
        Some(row("remedy", finding.remedy)),
        (finding.cases.len() > 1).then(|| row("alike", &alike)),
        Some(row("repeat it", &finding.repeat)),
    ];
    say.strong(&title) + &rows.into_iter().flatten().collect::<String>() + "\n\n"
}

fn text(say: &Say, swept: &Swept) -> String {
    let mut text: String =
        (1..).zip(&swept.findings).map(|(number, one)| finding(say, number, one)).collect();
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

    if !swept.unconfirmed.is_empty() {
        text += &row(
            "unconfirmed",
            "the command fails although its order is stored, so a buyer would order again:",
        );
        text.extend(swept.unconfirmed.iter().take(LISTED_MAX).map(|case| row("", &format!("if {case}"))));
        let more = swept.unconfirmed.len().saturating_sub(LISTED_MAX) as u64;
        text.extend((more > 0).then(|| row("", &format!("and also in {}", counted(more, "more case")))));
    }

    text += &row("not shown", &swept.outside);
    text += &row("ran on", swept.ended.document["services_title"].as_str().unwrap_or_default());
    text + &row("report", &swept.ended.report.display().to_string())
}

pub(super) async fn run(ctx: &Ctx, args: SweepArgs) -> Res<ExitCode> {
    let options = Options {
        command: args.command,
        orders: args.orders,
        checks: args.check,
        check_commands: args.check_command,
        before: args.before,
        settle: args.settle,
        cases: args.case,
        all: args.all,
        autocommit_conflicts: args.autocommit_conflicts,
        time_limit: args.time_limit,
        command_limit: args.command_limit,
        junit: args.junit,
    };
    let swept = plait_sweep::sweep(&ctx.control(), &options).await?;

    ctx.say.result("sweep", swept.ended.document.clone(), || text(&ctx.say, &swept));
    Ok(swept.ended.verdict.code().map_or(ExitCode::SUCCESS, |code| ExitCode::from(code as u8)))
}
