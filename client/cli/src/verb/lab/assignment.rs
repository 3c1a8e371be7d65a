//! Hands out an assignment's starter program, and grades a solution with a sweep on a private cluster.

use super::width;
use crate::cli::Ctx;
use crate::say;
use crate::verb::run::on_private_cluster;
use plait_control::aim::{Failure, LATE_BY};
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::sessions::SqlSession;
use plait_control::ops::up;
use plait_control::ports::ANY_BASE;
use plait_control::programs::sibling;
use plait_control::slot::Slot;
use plait_control::text::quoted;
use plait_labs::assignment::{self, Assignment, Check};
use plait_labs::markup;
use plait_sweep::{Finding, Options, Rubric, Rule, Swept};
use plait_wire::mysql::split;
use serde_json::json;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// The longest time for one run of the program, and for its worker to catch up, at a timing scale of 1.
const COMMAND_LIMIT: Duration = Duration::from_secs(10);
const WAIT_LIMIT: Duration = Duration::from_secs(5);
/// No case begins after this time.
const TIME_LIMIT: Duration = Duration::from_secs(600);

#[derive(Debug, clap::Args)]
pub struct GradeArgs {
    /// A number, an id, or the folder of an assignment
    lab: String,
    /// Also write the cases as JUnit's XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// The solution, in any language [default: python3 with the starter's file in this directory]
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// Shows the task, and writes the starter into this directory. `name` is what the user has called the assignment.
pub(super) fn start(ctx: &Ctx, assignment: &Assignment, name: &str) -> Res<()> {
    let Assignment { id, text, starter, task } = assignment;
    let file = &task.starter;
    let written = std::fs::File::create_new(file).and_then(|mut new| new.write_all(starter.as_bytes()));
    let told = match written {
        Ok(()) => format!("The starter is in {file}."),
        Err(e) if e.kind() == ErrorKind::AlreadyExists => {
            format!("{file} is here already, and is left as it is. Rename it to get the starter again.")
        }
        Err(e) => return Err(Fail::file("write", Path::new(file), &e)),
    };

    let document =
        json!({ "id": id, "title": task.title, "text": text, "file": file, "faults": task.faults });
    ctx.say.result("lab-assignment", document, || {
        let head = ctx.say.strong(&format!("Lab {id}: {}", task.title));
        format!(
            "{head}\n\n{}\n\n{told}\nGrade it: plait lab grade {}",
            markup::plain(text, width()),
            quoted(name)
        )
    });
    Ok(())
}

fn faults(assignment: &Assignment) -> Res<Vec<Failure>> {
    let names = &assignment.task.faults;
    let find = |name: &String| Failure::SWEPT.into_iter().find(|fault| json!(fault) == **name);
    let found: Option<Vec<Failure>> = names.iter().map(find).collect();
    found.filter(|all| !all.is_empty()).ok_or_else(|| {
        let why = format!("its `faults` are {}, and must be some of {}", json!(names), json!(Failure::SWEPT));
        Fail::usage(format!("the assignment '{}' can't be used", assignment.id), why)
            .next("correct its assignment.toml")
    })
}

/// A machine without the interpreter is no fault of the student's.
fn check_installed(program: &str) -> Res<()> {
    let mut shell = Command::new("/bin/sh");
    let found = shell.args(["-c", "command -v \"$0\"", program]).output().is_ok_and(|it| it.status.success());
    if found || program.contains(['/', '=']) {
        return Ok(());
    }
    Err(Fail::unfit("the solution can't be graded here", format!("{program} is not installed"))
        .next("install it, or correct its name"))
}

fn solution(assignment: &Assignment, args: &GradeArgs) -> Res<String> {
    if let Some(program) = args.command.first() {
        check_installed(program)?;
        return Ok(Vec::from_iter(args.command.iter().map(|word| quoted(word))).join(" "));
    }

    let (file, lab) = (&assignment.task.starter, quoted(&args.lab));
    if !Path::new(file).is_file() {
        return Err(Fail::usage("there is no solution to grade", format!("this directory has no {file}"))
            .next(format!("get the starter: plait lab start {lab}"))
            .next(format!("or name your program: plait lab grade {lab} -- COMMAND")));
    }
    check_installed("python3")?;
    Ok(format!("python3 {}", quoted(&format!("./{file}"))))
}

fn options(assignment: &Assignment, args: &GradeArgs) -> Res<Options> {
    let task = &assignment.task;
    let command = solution(assignment, args)?;
    let faults = faults(assignment)?;
    let plait = quoted(&sibling("plait")?.to_string_lossy());
    let rules =
        task.checks.iter().cloned().map(|Check { harm, sql, cache }| Rule { harm, sql, cache }).collect();
    let repeat = format!("plait lab grade {} -- {command}", quoted(&args.lab));

    Ok(Options {
        workers: task.worker.then(|| format!("{command} worker")).into_iter().collect(),
        command: Some(command),
        orders: Some(task.orders.clone()),
        before: task.before.as_ref().map(|sql| format!("{plait} sql n1 --execute={}", quoted(sql))),
        stale_reads: faults.contains(&Failure::StaleRead),
        lost_writes: faults.contains(&Failure::WriteLost) || faults.contains(&Failure::FailoverRace),
        late_by: LATE_BY,
        wait_limit: WAIT_LIMIT,
        time_limit: Some(TIME_LIMIT),
        command_limit: COMMAND_LIMIT,
        junit: args.junit.clone(),
        rubric: Some(Rubric { faults, rules, repeat }),
        ..Options::default()
    })
}

/// The inner error says why the solution could not be swept.
async fn sweep(private: &Context, assignment: &Assignment, mut options: Options) -> Res<Result<Swept, Fail>> {
    let settings =
        up::Options { port_base: Some(ANY_BASE), timing_scale: None, set: vec!["files.mount=false".into()] };
    up::up(private, &settings, None).await?.out.map_or(Ok(()), Err)?;

    let mut session = SqlSession::open(&private.place, Slot::ALL[0]).await?;
    let task = &assignment.task;
    let queries = [&task.setup, &task.orders]
        .into_iter()
        .chain(&task.before)
        .chain(task.checks.iter().map(|it| &it.sql));
    let wrong = |why: String| {
        Fail::usage(format!("the assignment '{}' has a wrong statement", assignment.id), why)
            .next("correct its assignment.toml")
    };
    for script in queries {
        for statement in split::all(script.as_bytes()).map_err(|e| wrong(e.to_string()))? {
            session
                .sql(&String::from_utf8_lossy(&statement.bytes))
                .await
                .map_err(|e| wrong(e.to_string()))?;
        }
    }
    drop(session);

    let scale = plait_control::cluster::timing_scale(&private.place, Slot::ALL[0]);
    options.wait_limit *= scale;
    options.command_limit *= scale;
    match plait_sweep::sweep(private, &options).await {
        Err(fail) if fail.code != Code::WrongState => Err(fail),
        swept => Ok(swept),
    }
}

/// The case's requests in the order of time, each with its connection and its answer.
fn diagram(ctx: &Ctx, finding: &Finding) -> String {
    let mut rows = Vec::new();
    for message in &finding.sequence {
        if message.skipped > 0 {
            rows.push(format!("{:33}({} more)", "", message.skipped));
        }

        let client = if message.run == 2 { "second order" } else { &message.client };
        let lane = format!("{client}, connection {}", message.lane);
        let answer = format!("<- {}", message.answer);
        rows.push(format!("  {lane:27} -> {}", message.request));
        if message.is_failure {
            rows.push(ctx.say.bad(&format!("  {:>27} {answer}", "FAULT")));
        } else if message.answer != "ok" {
            rows.push(format!("{:30}{answer}", ""));
        }
    }
    rows.join("\n")
}

/// Whether the solution has passed, and why.
fn outcome(swept: &Result<Swept, Fail>) -> (bool, String) {
    match swept {
        Err(fail) => (false, format!("{}: {}", fail.what, fail.why)),
        Ok(Swept { ended, counts, .. }) => {
            match ended.verdict.violations.iter().chain(&ended.verdict.doubts).next() {
                Some(reason) => (false, reason.clone()),
                None => (true, format!("the program did its task in each case ({} tried)", counts.tried)),
            }
        }
    }
}

pub(super) async fn grade(ctx: &Ctx, args: &GradeArgs, labs: Option<&Path>) -> Res<ExitCode> {
    let assignment = assignment::named(&args.lab, labs)?;
    let options = options(&assignment, args)?;

    let step = ctx.say.step("grade", format!("injecting faults: {}", assignment.task.faults.join(", ")));
    let swept =
        on_private_cluster(ctx, async |private| Box::pin(sweep(private, &assignment, options)).await).await?;
    step.done("");

    let (passed, reason) = outcome(&swept);
    plait_labs::keep_grade(&ctx.control(), &assignment, passed, &reason)?;

    let finding = swept.as_ref().ok().and_then(|swept| swept.findings.first());
    let cases = swept.as_ref().map_or(0, |swept| swept.counts.tried);
    let document = json!({ "id": assignment.id, "passed": passed, "reason": reason, "cases": cases, "finding": finding });
    ctx.say.result("lab-grade", document, || {
        let (sign, word) = if passed { (ctx.say.tick(), "Passed") } else { (ctx.say.cross(), "Not passed") };
        let mut parts = vec![
            ctx.say.strong(&say::wrap(&format!("{sign} {word}: {}.", reason.trim_end_matches('.')), width())),
        ];
        parts.extend(finding.map(|finding| diagram(ctx, finding)));
        if reason.contains("No module named") {
            parts.push("The starters need two packages of Python: pip install pymysql redis".to_owned());
        }
        parts.join("\n\n")
    });
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::from(Code::Invalid as u8) })
}
