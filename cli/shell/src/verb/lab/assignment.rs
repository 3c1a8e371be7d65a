//! Hands out an assignment's starter program, and grades a solution with a sweep on a private cluster.

use super::starvation;
use super::{LabVerb, show_hints, width};
use crate::cli::Ctx;
use crate::say;
use crate::verb::run::on_private_cluster;
use plait_control::aim::{Failure, LATE_BY};
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::like::Like;
use plait_control::ops::sessions::SqlSession;
use plait_control::ops::up;
use plait_control::ports::ANY_BASE;
use plait_control::programs::sibling;
use plait_control::slot::Slot;
use plait_control::text::quoted;
use plait_labs::assignment::{self, Assignment, Check};
use plait_labs::{Homework, Sitting, markup};
use plait_sweep::{Finding, Options, Rubric, Rule, Swept, Transcript};
use plait_trial::junit::{Problem, Test, suite};
use plait_wire::mysql::split;
use serde_json::json;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The longest time for one run of the program, and for its worker to catch up, at a timing scale of 1.
const COMMAND_LIMIT: Duration = Duration::from_secs(10);
pub(super) const WAIT_LIMIT: Duration = Duration::from_secs(10);
/// No case begins after this time.
const TIME_LIMIT: Duration = Duration::from_secs(1200);
/// The smallest timing scale of the private cluster. A busy machine must cause no failover of its own.
const TIMING_SCALE_MIN: u32 = 3;

/// The program that runs a solution, by the ending of its file.
const INTERPRETERS: [(&str, &str); 6] =
    [("py", "python3"), ("js", "node"), ("mjs", "node"), ("php", "php"), ("rb", "ruby"), ("sh", "bash")];

const COMMON_RULES: &str = "A run may take 10 seconds; time that the grader holds it does not count. Runs may share nothing but \
    the database and the cache, as if they were on different machines. Without a fault, each must send the same kinds of write, \
    one SQL statement at a time, to the addresses in its environment.";

#[derive(Debug, clap::Args)]
pub struct Program {
    /// A number, an id, or the folder of an assignment
    pub(super) lab: String,
    /// The solution: a command, or a file such as checkout.py [default: python3 with the starter's file in this directory]
    #[arg(value_name = "COMMAND")]
    command: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub struct GradeArgs {
    #[command(flatten)]
    program: Program,
    /// Also write the cases as JUnit's XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// The longest time for one run, without the time that the grader holds it [default: 10s]
    #[arg(long, value_name = "SPAN", value_parser = plait_control::faults::span)]
    command_limit: Option<Duration>,
    /// Factor for the time limits, for a slow machine [default: $PLAIT_TIMING_SCALE, or 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100))]
    timing_scale: Option<u32>,
}

pub(super) fn timing_scale(asked: Option<u32>) -> u32 {
    asked.or_else(|| std::env::var("PLAIT_TIMING_SCALE").ok()?.parse().ok()).unwrap_or(1).max(1)
}

/// Does what a verb of labs means for an open assignment. `None` if it means nothing special.
pub(super) async fn go_on(ctx: &Ctx, mut homework: Homework, verb: &LabVerb) -> Res<Option<ExitCode>> {
    let name = quoted(&homework.name);
    match verb {
        LabVerb::Show | LabVerb::Start { lab: None, real: false } => {
            start(ctx, &homework.assignment()?, &homework.name)?
        }
        LabVerb::Hint => {
            let assignment = homework.assignment()?;
            let given = homework.hint(&ctx.control(), &assignment)?;
            let ending =
                format!("There is no further hint. To see what your program does: plait lab run {name}");
            show_hints(ctx, given, assignment.task.hints.len(), &ending);
        }
        LabVerb::Check => {
            let program = Program { lab: homework.name, command: Vec::new() };
            let args = GradeArgs { program, junit: None, command_limit: None, timing_scale: None };
            return Box::pin(grade(ctx, &args, homework.labs.as_deref())).await.map(Some);
        }
        LabVerb::Solve { .. } => {
            return Err(Fail::usage(format!("{name} has no solution to show"), "it is an assignment")
                .next("plait lab hint"));
        }
        LabVerb::Predict { .. } | LabVerb::Answer { .. } if Sitting::current(&ctx.control()).is_ok() => {
            // The learner has gone back to the lab on the cluster.
            Homework::close(&ctx.control());
            return Ok(None);
        }
        _ => return Ok(None),
    }
    Ok(Some(ExitCode::SUCCESS))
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
        let task = markup::plain(&format!("{text}\n\n{COMMON_RULES}"), width());
        let name = quoted(name);
        format!("{head}\n\n{task}\n\n{told}\nRun it once: plait lab run {name}\nGrade it: plait lab grade {name}\nGet help: plait lab hint")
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

/// The words that start a program. A file that a shell would not run as it is named gets its interpreter, or `./`.
fn start_words(program: &str) -> Vec<String> {
    let path = Path::new(program);
    let Some(file) = path.metadata().ok().filter(|file| file.is_file()) else {
        return vec![program.to_owned()];
    };

    let is_executable = file.permissions().mode() & 0o111 != 0;
    let has_directory = program.contains('/');
    let is_on_path = !has_directory && check_installed(program).is_ok();
    if is_on_path || is_executable && has_directory {
        return vec![program.to_owned()];
    }

    let local = Path::new(".").join(path).display().to_string();
    match INTERPRETERS.iter().find(|(ending, _)| path.extension().is_some_and(|own| own == *ending)) {
        Some((_, interpreter)) => vec![(*interpreter).to_owned(), local],
        None => vec![local],
    }
}

pub(super) fn solution(assignment: &Assignment, args: &Program) -> Res<String> {
    if let Some((program, arguments)) = args.command.split_first() {
        let start = start_words(program);
        check_installed(&start[0])?;
        return Ok(Vec::from_iter(start.iter().chain(arguments).map(|word| quoted(word))).join(" "));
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

pub(super) fn rules(assignment: &Assignment) -> Vec<Rule> {
    let checks = assignment.task.checks.iter().cloned();
    checks.map(|Check { harm, sql, cache, always }| Rule { harm, sql, cache, always }).collect()
}

fn options(assignment: &Assignment, args: &GradeArgs, transcript: Transcript) -> Res<Options> {
    let task = &assignment.task;
    let command = solution(assignment, &args.program)?;
    let scale = timing_scale(args.timing_scale);
    let faults = faults(assignment)?;
    let plait = quoted(&sibling("plait")?.to_string_lossy());
    let repeat = format!("plait lab grade {} -- {command}", quoted(&args.program.lab));

    Ok(Options {
        workers: task.worker.then(|| format!("{command} worker")).into_iter().collect(),
        command: Some(command),
        orders: Some(task.orders.clone()),
        before: task.before.as_ref().map(|sql| format!("{plait} sql n1 --execute={}", quoted(sql))),
        stale_reads: faults.contains(&Failure::StaleRead),
        lost_writes: faults.contains(&Failure::WriteLost) || faults.contains(&Failure::FailoverRace),
        // Galera's own retry of a single statement may meet the second conflict.
        autocommit_conflicts: task.twice,
        late_commits: faults.contains(&Failure::CommitLate),
        like: task.like,
        late_by: LATE_BY,
        wait_limit: WAIT_LIMIT * scale,
        time_limit: Some(TIME_LIMIT * scale),
        command_limit: args.command_limit.unwrap_or(COMMAND_LIMIT * scale),
        junit: args.junit.clone(),
        rubric: Some(Rubric {
            faults,
            twice: task.twice,
            rules: rules(assignment),
            transcript,
            repeat,
            ..Rubric::default()
        }),
        ..Options::default()
    })
}

/// Starts the private cluster, with the assignment's tables. Returns the base of its ports.
pub(super) async fn prepare(private: &Context, assignment: &Assignment, scale: u32) -> Res<u16> {
    let is_galera = assignment.task.like == Some(Like::Galera);
    let settings = up::Options {
        port_base: Some(ANY_BASE),
        timing_scale: Some(scale.max(TIMING_SCALE_MIN)),
        set: vec!["files.mount=false".into(), format!("galera_compat={is_galera}")],
        ..up::Options::default()
    };
    let up = up::up(private, &settings, None).await?;
    up.out.map_or(Ok(()), Err)?;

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
    Ok(up.cluster.base)
}

/// The inner error says why the solution could not be swept.
async fn sweep(private: &Context, options: &Options) -> Res<Result<Swept, Fail>> {
    let whole = |swept: Swept| swept.stop.clone().map_or(Ok(swept), Err);
    match plait_sweep::sweep(private, options).await.and_then(whole) {
        Err(fail) if fail.code != Code::WrongState => Err(fail),
        swept => Ok(swept),
    }
}

/// The case's requests in the order of time, each with its connection and its answer.
fn diagram(ctx: &Ctx, finding: &Finding) -> String {
    let has_event = finding.sequence.iter().any(|it| it.event.is_some());
    let mut rows = Vec::new();
    for message in &finding.sequence {
        if message.skipped > 0 {
            rows.push(format!("{:33}({} more)", "", message.skipped));
        }
        rows.extend(message.event.map(|event| ctx.say.bad(&format!("  {:>27}    {event}", "FAULT"))));

        let client = if message.run == 2 && !message.client.starts_with("worker") {
            "second order"
        } else {
            &message.client
        };
        let lane = format!("{client}, connection {}", message.lane);
        let answer = format!("<- {}", message.answer);
        rows.push(format!("  {lane:27} -> {}", message.request));
        if message.is_failure && !has_event {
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

/// Replaces the sweep's JUnit by one test with the grade's own verdict.
pub(super) fn write_junit(
    file: &Path,
    id: &str,
    tag: &'static str,
    kind: &'static str,
    reason: &str,
) -> Res<()> {
    let problem = Some(Problem { tag, kind, message: reason.to_owned(), text: String::new() });
    let test = Test { name: id.to_owned(), took: Duration::ZERO, problem };
    plait_control::home::write(file, &suite("sweep", &[test], Duration::ZERO))
}

pub(super) async fn grade(ctx: &Ctx, args: &GradeArgs, labs: Option<&Path>) -> Res<ExitCode> {
    let assignment = assignment::named(&args.program.lab, labs)?;
    let transcript = Transcript::default();
    let options = options(&assignment, args, transcript.clone())?;

    let step = ctx.say.step("grade", format!("injecting faults: {}", assignment.task.faults.join(", ")));
    let swept = on_private_cluster(ctx, async |private| {
        prepare(private, &assignment, timing_scale(args.timing_scale)).await?;
        Box::pin(sweep(private, &options)).await
    })
    .await?;
    step.done("");

    let (passed, reason) = outcome(&swept);
    let has_timed_out = options.rubric.as_ref().is_some_and(|it| it.has_timed_out.load(Ordering::Relaxed));
    if !passed && has_timed_out && starvation::is_starved(timing_scale(args.timing_scale)) {
        return starvation::tell(ctx, &assignment.id, &reason, args.junit.as_deref());
    }

    // The sweep's JUnit has an error where it has only doubts. Without evidence, a program has failed its assignment.
    let has_finding = swept.as_ref().is_ok_and(|swept| !swept.findings.is_empty());
    if let Some(file) = args.junit.as_deref().filter(|_| !passed && !has_finding) {
        write_junit(file, &assignment.id, "failure", "invalid", &reason)?;
    }
    plait_labs::keep_grade(&ctx.control(), &assignment, passed, &reason)?;

    let finding = swept.as_ref().ok().and_then(|swept| swept.findings.first());
    let cases = swept.as_ref().map_or(0, |swept| swept.counts.tried);
    let output = finding.map_or_else(|| transcript.lines(), |it| it.output.clone());
    let document = json!({
        "id": assignment.id, "passed": passed, "verdict": if passed { "valid" } else { "invalid" }, "reason": reason, "cases": cases, "finding": finding, "output": output,
    });
    ctx.say.result("lab-grade", document, || {
        let (sign, word) = if passed { (ctx.say.tick(), "Passed") } else { (ctx.say.cross(), "Not passed") };
        let mut parts = vec![
            ctx.say.strong(&say::wrap(&format!("{sign} {word}: {}.", reason.trim_end_matches('.')), width())),
        ];
        parts.extend(finding.map(|finding| diagram(ctx, finding)));
        if !passed && !output.is_empty() {
            parts.push(format!("The program's last lines of output:\n  {}", output.join("\n  ")));
        }
        if reason.contains("No module named") {
            parts.push("The starters need two packages of Python: pip install pymysql redis".to_owned());
        }
        parts.join("\n\n")
    });
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::from(Code::Invalid as u8) })
}
