//! `plait lab` leads through a lab: question, prediction, steps, checks, result.

mod assignment;
mod rehearsal;
mod starvation;

use crate::cli::Ctx;
use crate::cli::usage::NoSuchCommand;
use crate::say::{self, print_line};
use clap::{Args, Subcommand};
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::console;
use plait_control::text::quoted;
use plait_labs::{Homework, Ran, Record, Shown, Sitting, letter, markup};
use serde_json::json;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Bounds for the width of texts, in characters. Between them, the terminal's width counts.
const WIDTH_MIN: usize = 30;
const WIDTH_MAX: usize = 96;

fn width() -> usize {
    let columns = rustix::termios::tcgetwinsize(std::io::stdout()).map_or(0, |size| size.ws_col.into());
    if columns == 0 { WIDTH_MAX } else { usize::clamp(columns, WIDTH_MIN, WIDTH_MAX) }
}

#[derive(Debug, Args)]
pub struct LabArgs {
    /// A folder with more labs
    #[arg(long, global = true, value_name = "DIR", env = "PLAIT_LABS")]
    pub labs: Option<PathBuf>,
    /// The same as `lab start LAB`
    #[arg(value_parser = lab_name)]
    lab: Option<String>,
    #[arg(long, hide = true, requires = "lab")]
    real: bool,
    #[command(subcommand)]
    verb: Option<LabVerb>,
}

fn lab_name(word: &str) -> Result<String, NoSuchCommand> {
    let is_lab = word.starts_with(|c: char| c.is_ascii_digit())
        || word.contains('/')
        || plait_labs::find(word, None).is_ok()
        || plait_labs::assignment::named(word, None).is_ok();
    if is_lab { Ok(word.to_owned()) } else { Err(NoSuchCommand) }
}

#[derive(Debug, Subcommand)]
pub enum LabVerb {
    /// List the labs
    #[command(alias = "list")]
    Ls,
    /// Start a lab on a cluster of its own, in place of the lab that is under way
    Start {
        /// A number, an id, or the folder of a lab [default: the lab that is under way, from its beginning]
        lab: Option<String>,
        /// Run it on the real Galera or Redis; labs 22 to 26 can
        #[arg(long)]
        real: bool,
    },
    /// Show the question, or after the prediction the steps
    Show,
    /// Write down what you expect, as a letter
    Predict {
        #[arg(required = true)]
        choice: Vec<String>,
    },
    /// Write down the answer that a step asks for
    Answer {
        #[arg(required = true)]
        text: Vec<String>,
    },
    /// Check whether the lab is done: exit code 0 if it is, 1 if not
    Check,
    /// Grade your program for an assignment, on a private cluster: exit code 0 if it passes, 1 if not
    Grade(assignment::GradeArgs),
    /// Run your program for an assignment once, without faults, and show its output and the tables
    Run(assignment::Program),
    /// Give the next hint
    Hint,
    /// Do all steps, on a fresh cluster
    Solve {
        /// Do the lab's wrong solution, which the checks must refuse
        #[arg(long)]
        mistake: bool,
    },
    /// End the lab, and remove its cluster
    Reset,
    /// Write predictions, commands and evidence of all your labs into one file
    Export {
        #[arg(default_value = "plait-labs.md")]
        file: PathBuf,
    },
}

/// Tells a learner who may have forgotten `--name lab` that a lab runs. `words` is the command, without global options.
pub(crate) fn mention(ctx: &Ctx, words: &[String]) {
    if ctx.place.name != "default" {
        return;
    }
    let Some(sitting) = Sitting::current(&ctx.control()).ok().filter(Sitting::is_up) else { return };

    let advice = if words.first().is_some_and(|verb| verb == "down") {
        "To end the lab: plait lab reset".to_owned()
    } else {
        let words: Vec<String> = words.iter().map(|word| quoted(word)).collect();
        format!("For the lab: {} {}", sitting.ctx.program(), words.join(" "))
    };
    let (id, cluster) = (&sitting.lab.id, &sitting.ctx.place.name);
    ctx.say.note(&format!(
        "Lab {id} runs on the cluster '{cluster}', but this command is for 'default'.\n  {advice}"
    ));
}

async fn start(ctx: &Ctx, name: Option<String>, labs: Option<&Path>, is_real: bool) -> Res<()> {
    // An instructor's lab keeps its number, even if an assignment has it too.
    if let Some(name) = name.as_ref().filter(|name| plait_labs::find(name, labs).is_err())
        && let Some(found) = plait_labs::assignment::find(name, labs)?
    {
        if is_real {
            return Err(Fail::usage(format!("{} has no real services", found.id), "it is an assignment")
                .next("leave out --real"));
        }
        Homework::open(&ctx.control(), name, labs)?;
        return assignment::start(ctx, &found, name);
    }

    let control = ctx.control();
    let lab =
        name.map_or_else(|| Ok(Sitting::current(&control)?.lab), |name| plait_labs::find(&name, labs))?;
    show(ctx, &Sitting::start(&control, if is_real { lab.on(true)? } else { lab }).await?).await
}

pub async fn run(ctx: &Ctx, LabArgs { labs, lab, real, verb }: LabArgs) -> Res<ExitCode> {
    let verb = match (lab, verb) {
        (None, Some(verb)) => verb,
        (Some(lab), None) => LabVerb::Start { lab: Some(lab), real },
        _ => {
            let fail = Fail::usage(
                "`plait lab` needs one more word",
                "either a lab, or a command such as ls, show or check",
            );
            return Err(fail.next("list the labs: plait lab ls").next("see the commands: plait lab --help"));
        }
    };

    let control = ctx.control();
    let current = || Sitting::current(&control);
    let labs = labs.filter(|dir| !dir.as_os_str().is_empty());
    if let Some(homework) = Homework::current(&control)
        && let Some(code) = assignment::go_on(ctx, homework, &verb).await?
    {
        return Ok(code);
    }

    match verb {
        LabVerb::Ls => ls(ctx, labs.as_deref())?,
        LabVerb::Start { lab, real } => start(ctx, lab, labs.as_deref(), real).await?,
        LabVerb::Show => show(ctx, &current()?).await?,
        LabVerb::Predict { choice } => {
            let mut sitting = current()?;
            sitting.predict(&choice.join(" "))?;
            show(ctx, &sitting).await?;
        }
        LabVerb::Answer { text } => {
            current()?.answer(&text.join(" "))?;
            ctx.say.result("lab-answer", json!({ "answer": text.join(" ") }), || {
                "Your answer is saved. Now: plait lab check".into()
            });
        }
        LabVerb::Check => {
            let record = current()?.check().await?;
            ctx.say.result("lab-check", json!(record), || checked(ctx, &record));
            return Ok(if record.passed { ExitCode::SUCCESS } else { ExitCode::from(Code::Invalid as u8) });
        }
        LabVerb::Grade(args) => return assignment::grade(ctx, &args, labs.as_deref()).await,
        LabVerb::Run(program) => return rehearsal::run(ctx, &program, labs.as_deref()).await,
        LabVerb::Hint => {
            let mut sitting = current()?;
            sitting.hint()?;
            show_hints(
                ctx,
                sitting.hints_given(),
                sitting.lab.hints().len(),
                "To see the solution: plait lab solve",
            );
        }
        LabVerb::Solve { mistake } => {
            let is_json = ctx.say.json;
            let sitting = current()?
                .solve(mistake, &|step, ran| {
                    if !is_json {
                        print_line(done(step, ran).trim_end())
                    }
                })
                .await?;
            ctx.say.result("lab-solve", json!({ "id": sitting.lab.id }), || {
                "All steps are done. Now: plait lab check".into()
            });
        }
        LabVerb::Reset => {
            let was_assignment = Homework::close(&control);
            let ended = Sitting::reset(&control).await?;
            ctx.say.result("lab-reset", json!({ "ended": ended }), || match ended {
                true => format!("{} The lab has ended, and its cluster is removed.", ctx.say.tick()),
                false if was_assignment => "The assignment is closed. Your program stays.".into(),
                false => "No lab was under way.".into(),
            });
        }
        LabVerb::Export { file } => export(ctx, &file).await?,
    }
    Ok(ExitCode::SUCCESS)
}

/// `ending` follows the last of `all` hints.
fn show_hints(ctx: &Ctx, given: &[String], all: usize, ending: &str) {
    ctx.say.result("lab-hint", json!({ "hints": given, "left": all - given.len() }), || {
        let hints = given
            .iter()
            .zip(1..)
            .map(|(hint, n)| say::wrap(&format!("Hint {n} of {all}: {hint}"), width()) + "\n");
        hints.chain((given.len() == all).then(|| ending.to_owned())).collect()
    });
}

fn ls(ctx: &Ctx, more: Option<&Path>) -> Res<()> {
    let labs = plait_labs::list(&ctx.control(), more)?;
    let records = plait_labs::records(&ctx.control());
    let listed = |it: plait_labs::assignment::Assignment| plait_labs::Listed {
        number: it.id.split('-').next().and_then(|number| number.parse().ok()),
        title: it.task.title,
        minutes: it.task.minutes,
        passed: records.iter().any(|record| record.id == it.id && record.passed),
        under_way: false,
        id: it.id,
    };
    let assignments = Vec::from_iter(plait_labs::assignment::every(more)?.into_iter().map(listed));

    ctx.say.result("labs", json!({ "labs": labs, "assignments": assignments }), || {
        let row = |lab: &plait_labs::Listed| {
            let state = if lab.under_way {
                "under way"
            } else if lab.passed {
                "passed"
            } else {
                ""
            };
            vec![lab.id.clone(), lab.title.clone(), format!("{} min", lab.minutes), state.to_owned()]
        };
        let [labs, assignments] = [&labs, &assignments].map(|list| say::table(&Vec::from_iter(list.iter().map(row))));
        format!("{labs}\nAssignments, in which you write the program:\n{assignments}\nBegin with: plait lab start 1")
    });
    Ok(())
}

fn step_text(step: &Shown, opens: bool) -> String {
    let say = say::wrap(&step.say, width() - 4).replace('\n', "\n    ");
    let command = step.command.as_deref().unwrap_or_default();
    let how = match (&step.session, &step.sql) {
        (Some(name), Some(sql)) => {
            let open = if opens { format!("\n      in terminal {name}: {command}") } else { String::new() };
            format!("{open}\n      {name}> {}", sql.replace('\n', "\n         "))
        }
        _ if step.background => format!("\n      in a second terminal: {command}"),
        _ if step.command.is_none() => "\n      in the second terminal: Ctrl-C".to_owned(),
        _ => format!("\n      {command}"),
    };
    format!("{:>2}. {say}{how}\n", step.number)
}

fn done(step: &Shown, ran: &Ran) -> String {
    let rows = ran.answers.iter().filter(|answer| !answer.columns.is_empty()).map(|answer| {
        let rows = answer
            .rows
            .iter()
            .map(|row| row.iter().map(|cell| cell.clone().unwrap_or("NULL".into())).collect());
        say::table(&[answer.columns.clone()].into_iter().chain(rows).collect::<Vec<_>>())
    });
    let output: String = rows.chain([ran.output.clone()]).collect();
    output.lines().fold(step_text(step, false), |text, line| format!("{text}        {line}\n"))
}

async fn show(ctx: &Ctx, sitting: &Sitting) -> Res<()> {
    let (lab, steps, question) = (&sitting.lab, sitting.steps().await?, sitting.lab.question());
    let address = console::address(&sitting.ctx).await.ok();
    let document = json!({
        "id": lab.id, "title": lab.title(), "text": lab.text, "question": question, "steps": steps,
        "prediction": sitting.prediction().map(letter), "cluster": sitting.ctx.place.name, "console": address,
    });
    ctx.say.result("lab", document, || {
        let head = ctx.say.strong(&format!("Lab {}: {}", lab.id, lab.title()));
        let watch = address.as_ref().map_or(String::new(), |address| format!("Watch its cluster, or do the lab there: {address}\n"));
        let Some(chosen) = sitting.prediction() else {
            let answer = |(at, text): (usize, &String)| format!("  ({}) {}\n", letter(at), say::wrap(text, width() - 6).replace('\n', "\n      "));
            let answers: String = question.answers.iter().enumerate().map(answer).collect();
            let asked = ctx.say.strong(&say::wrap(&question.text, width()));
            return format!("{head}\n\n{}\n\n{asked}\n{answers}\n{watch}Your prediction comes first: plait lab predict LETTER", markup::plain(&lab.text, width()));
        };
        let is_new = |step: &Shown| !steps[..step.number - 1].iter().any(|s| (&s.session, s.node) == (&step.session, step.node));
        let list: String = steps.iter().map(|step| step_text(step, is_new(step))).collect();
        format!("{head}\nYou predict ({}) {}\n\n{list}\n{watch}Then: plait lab check", letter(chosen), question.answers[chosen])
    });
    Ok(())
}

fn checked(ctx: &Ctx, record: &Record) -> String {
    let (mut text, mut is_first) = (String::new(), true);
    for check in &record.checks {
        if check.passed {
            text += &format!("{} {}\n", ctx.say.good(ctx.say.tick()), check.say);
            continue;
        }
        text += &format!("{} {}\n    seen: {}\n", ctx.say.bad(ctx.say.cross()), check.say, check.seen);
        text.extend(
            check
                .next
                .as_ref()
                .filter(|_| std::mem::take(&mut is_first))
                .map(|next| format!("    next: {next}\n")),
        );
    }
    let (Some(explanation), Some(ending)) = (&record.explanation, &record.ending) else {
        return text + "\nThe lab is not done yet. For help: plait lab hint\nTo begin again: plait lab start";
    };
    let judged = match record.predicted_right {
        Some(true) => format!("Your prediction was right: {explanation}"),
        _ => format!(
            "You predicted {} The answer is {explanation}",
            record.prediction.as_deref().unwrap_or_default()
        ),
    };
    format!(
        "{text}\n{}\n\n{}\n\nEnd the lab: plait lab reset",
        say::wrap(&judged, width()),
        ctx.say.strong(&say::wrap(ending, width()))
    )
}

async fn export(ctx: &Ctx, file: &Path) -> Res<()> {
    if let Ok(sitting) = Sitting::current(&ctx.control()) {
        sitting.check().await?;
    }
    let records = plait_labs::records(&ctx.control());
    if records.is_empty() {
        return Err(
            Fail::state("there is nothing to export", "no lab was done yet").next("plait lab start 1")
        );
    }
    let report = plait_labs::report(&records);
    // An earlier export is replaced, but no other file.
    if file.is_file()
        && std::fs::read(file).is_ok_and(|old| !old.is_empty() && !old.starts_with(b"# Plait labs"))
    {
        return Err(Fail::new(
            Code::Unsafe,
            format!("{} is not replaced", file.display()),
            "it is not an export of labs",
        )
        .next("name another file"));
    }
    let written = std::fs::File::create(file).and_then(|mut out| out.write_all(report.as_bytes()));
    written.map_err(|e| {
        Fail::unfit(format!("can't write {}", file.display()), e.to_string()).next("name another file")
    })?;
    ctx.say.result("lab-export", json!({ "file": file, "labs": records }), || {
        format!("{} The results of your labs are written to {}.", ctx.say.tick(), file.display())
    });
    Ok(())
}
