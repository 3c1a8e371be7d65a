//! Shows a lab's steps as commands, and carries them out on the lab's cluster.

use crate::facts;
use crate::journal::CHECKING;
use crate::lab::{Check, Step};
use crate::rules::{self, fill};
use crate::sitting::Sitting;
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::sessions::Sessions;
use plait_control::ops::{env, status};
use plait_control::process::Process;
use plait_control::programs::sibling;
use plait_control::slot::Slot;
use plait_control::text::quoted;
use plait_lesson::facts::Evidence;
use plait_lesson::record::{Ran, Shown};
use rustix::process::Signal;
use serde_json::Value;
use std::process::{Output, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};
use tokio::process::{Child, Command};

/// Longest time for one command, and for the fact that a step waits for. After a mistake, that fact may never come.
const COMMAND_MAX: Duration = Duration::from_secs(300);
const UNTIL_MAX: Duration = Duration::from_secs(60);
const UNTIL_AFTER_MISTAKE_MAX: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// The end of a command's output that is kept, in characters.
const OUTPUT_CHARS_MAX: usize = 4000;

/// The words of a command, with the values of its names in braces.
async fn resolve(sitting: &Sitting, command: &str) -> Res<Vec<String>> {
    let words = rules::words(command).map_err(|why| Fail::usage("a command of the lab can't be run", why))?;
    let needs_leader = command.contains("{leader}") || command.contains("{others}");
    let leader =
        if needs_leader { status::leader(&sitting.ctx.place).await } else { None }.unwrap_or(Slot::ALL[0]);
    let variables = env::variables(&sitting.ctx)?;
    let value = |name: &str| match name {
        "dir" => Some(sitting.work().to_string_lossy().into_owned()),
        "url" => variables.iter().find(|(name, _)| *name == "DATABASE_URL").map(|(_, url)| url.clone()),
        "leader" => Some(leader.to_string()),
        "others" => Some(leader.others().map(|slot| slot.to_string()).collect::<Vec<_>>().join(",")),
        _ => None,
    };
    Ok(words.iter().map(|word| fill(word, value)).collect())
}

/// The command of a step that is not in a session.
async fn words(sitting: &Sitting, step: &Step) -> Res<Option<Vec<String>>> {
    match (&step.plait, &step.sql, step.node) {
        (Some(command), ..) => resolve(sitting, command).await.map(Some),
        (_, Some(sql), Some(node)) if step.session.is_none() => {
            Ok(Some(["sql", &node.to_string(), "-e", sql.trim()].map(str::to_owned).into()))
        }
        _ => Ok(None),
    }
}

fn command(sitting: &Sitting, on_integration: bool, words: &[String]) -> Res<Command> {
    let place = &sitting.cluster(on_integration).place;
    let mut command = Command::new(sibling("plait")?);
    command.args(words).env("PLAIT_HOME", &place.home).env("PLAIT_NAME", &place.name).env("NO_COLOR", "1");
    command.current_dir(sitting.work()).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.kill_on_drop(true);
    Ok(command)
}

fn spawn(mut command: Command) -> Res<Child> {
    command.spawn().map_err(|e| Fail::unfit("can't run plait", e.to_string()))
}

async fn end(child: Child) -> Res<Output> {
    let late = |_| {
        Fail::timeout("a command of the lab did not end", format!("it ran for {} s", COMMAND_MAX.as_secs()))
    };
    let output = tokio::time::timeout(COMMAND_MAX, child.wait_with_output()).await.map_err(late)?;
    output.map_err(|e| Fail::unfit("can't wait for plait", e.to_string()))
}

/// Runs a command for a check. Returns its exit code and its JSON document.
pub(crate) async fn ask(sitting: &Sitting, text: &str) -> Res<(i32, Value)> {
    let mut command =
        command(sitting, false, &[vec!["--json".to_owned()], resolve(sitting, text).await?].concat())?;
    command.env(CHECKING, "1");
    let output = end(spawn(command)?).await?;
    let document = serde_json::from_slice(&output.stdout).ok().filter(Value::is_object);
    Ok((output.status.code().unwrap_or(-1), document.unwrap_or_default()))
}

pub(crate) async fn show(sitting: &Sitting, number: usize, step: &Step) -> Res<Shown> {
    let typed = |words: &[String]| {
        let words: Vec<String> = words.iter().map(|word| quoted(word)).collect();
        format!("{} {}", sitting.cluster(step.integration).program(), words.join(" "))
    };
    let command = match (words(sitting, step).await?, step.node) {
        (Some(words), _) => Some(typed(&words)),
        (None, Some(node)) => Some(typed(&["sql".to_owned(), node.to_string()])),
        _ => step.answer.as_ref().map(|_| "plait lab answer YOUR ANSWER".to_owned()),
    };
    let sql = step.session.as_ref().and(step.sql.as_ref()).map(|sql| sql.trim().to_owned());
    let Step { say, background, session, node, answer, .. } = step.clone();
    Ok(Shown { number, say, command, background, session, node, sql, asks: answer.is_some() })
}

/// Carries out steps. It holds the open sessions, and the command that runs in the background.
#[derive(Default)]
pub struct Runner {
    pub sessions: Sessions,
    background: Mutex<Option<Child>>,
}

impl Runner {
    /// Runs the step with this number, counted from 1.
    pub async fn step(&self, sitting: &mut Sitting, number: usize) -> Res<Ran> {
        sitting.need_prediction()?;
        let step = number
            .checked_sub(1)
            .and_then(|at| sitting.lab.plan.steps.get(at))
            .map(|step| step.get_ref().clone());
        let step = step.ok_or_else(|| {
            Fail::usage(format!("the lab has no step {number}"), "steps are counted from 1")
        })?;
        self.run(sitting, &step, UNTIL_MAX).await
    }

    /// Runs all steps, or the lab's wrong solution. `each` hears of each step and its result.
    pub(crate) async fn solve(
        &self,
        sitting: &mut Sitting,
        mistake: bool,
        each: &(dyn Fn(&Shown, &Ran) + Sync),
    ) -> Res<()> {
        let plan = sitting.lab.plan.clone();
        let mut patience = UNTIL_MAX;
        for (step, number) in plan.steps.iter().zip(1..) {
            let wrong = plan.mistakes.iter().find(|one| mistake && one.get_ref().instead_of == Some(number));
            let step = wrong.unwrap_or(step).get_ref();
            let shown = show(sitting, number, step).await?;
            let ran = self.run(sitting, step, patience).await?;
            each(&shown, &ran);
            if wrong.is_some() {
                patience = UNTIL_AFTER_MISTAKE_MAX;
            } else if !ran.as_expected && patience == UNTIL_MAX {
                return Err(unexpected(&format!("step {number}"), step, &ran));
            }
        }
        Ok(())
    }

    pub(crate) async fn set_up(&self, sitting: &mut Sitting) -> Res<()> {
        for step in sitting.lab.clone().setup() {
            let ran = self.run(sitting, step, UNTIL_MAX).await?;
            if !ran.as_expected {
                return Err(unexpected("a step of the setup", step, &ran));
            }
        }
        Ok(())
    }

    async fn run(&self, sitting: &mut Sitting, step: &Step, patience: Duration) -> Res<Ran> {
        let background = || self.background.lock().expect("nothing panics with this lock");
        let mut ran = Ran { as_expected: true, ..Ran::default() };
        let mut ending = None;
        if let Some(words) = words(sitting, step).await? {
            let mut command = command(sitting, step.integration, &words)?;
            command.env("LC_ALL", "C.UTF-8");
            if step.background {
                *background() = Some(spawn(command)?);
            } else {
                ending = Some(spawn(command)?);
            }
        } else if let (Some(name), Some(node), Some(sql)) = (&step.session, step.node, &step.sql) {
            ran.answers = self.sessions.run(&sitting.ctx.place, name, node, sql).await?;
            let error = ran.answers.last().and_then(|answer| answer.error.clone());
            (ran.as_expected, ran.output) = (error.is_some() == step.fails, error.unwrap_or_default());
        } else if step.finish {
            ending = background().take();
            let process = ending.as_ref().and_then(|child| Process::now(child.id()?));
            ran.as_expected = ending.is_some();
            process.map(|process| process.signal(Signal::INT));
        } else if let Some(answer) = &step.answer {
            let figures = sitting.judge().await?.1;
            ran.output = fill(answer, |name| figures.get(name).cloned());
            sitting.answer(&ran.output)?;
        }
        if let Some(child) = ending {
            let mut steps = sitting.lab.plan.steps.iter().map(|it| it.get_ref());
            let begun = if step.finish { steps.find(|it| it.background).unwrap_or(step) } else { step };
            let is_probe = begun.plait.as_ref().is_some_and(|line| line.starts_with("probe "));

            let Output { status, stdout, stderr } = end(child).await?;
            let text =
                String::from_utf8_lossy(if stdout.is_empty() { &stderr } else { &stdout }).trim().to_owned();
            ran.output = text.chars().skip(text.chars().count().saturating_sub(OUTPUT_CHARS_MAX)).collect();

            // A probe that finds a guarantee broken has done its work. The lab's checks judge its figures.
            let has_measured = is_probe && status.code() == Some(Code::Invalid as i32);
            ran.as_expected = (status.success() || has_measured) != step.fails;
        }
        if let Some(check) = step.until.as_ref().filter(|_| ran.as_expected)
            && let Err(why) = until(sitting, check, patience).await
        {
            (ran.as_expected, ran.output) =
                (false, format!("{}\nthe expected effect did not come: {why}", ran.output));
        }
        Ok(ran)
    }
}

async fn until(sitting: &Sitting, check: &Check, patience: Duration) -> Result<(), String> {
    let deadline = Instant::now() + patience;
    loop {
        match facts::judge(sitting, check, &mut Evidence::default()).await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(LOOK_EVERY).await,
            result => return result.map(drop),
        }
    }
}

fn unexpected(which: &str, step: &Step, ran: &Ran) -> Fail {
    let how = if step.fails { "was not refused, or its effect did not come" } else { "failed" };
    Fail::new(Code::Invalid, format!("{which} {how}"), ran.output.trim()).next("begin again: plait lab start")
}
