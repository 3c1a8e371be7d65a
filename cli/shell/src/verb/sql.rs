//! `plait sql` runs SQL at the front door or on one node.
//!
//! On a terminal it starts the `mariadb` client, if that is installed. Statements from `-e`, a file or standard input
//! need no other program.

mod file;
pub(super) mod input;
mod progress;
mod prompt;
pub(super) mod script;
mod session;

use crate::cli::Ctx;
use crate::say;
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Code, Fail, Res};
use plait_control::faults::Fault;
use plait_control::ops::refusal;
use plait_control::process::mark::{HELPER, Mark};
use plait_control::service::{Services, SqlSession};
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_control::text::counted;
use plait_library::{Answer, Warning};
use plait_library::{Error, Outcome};
use plait_library::{Rows, Value};
use plait_wire::mysql::split::{self, Splitter, Statement};
use plait_words::command::SqlInput;
use progress::Progress;
use script::{Output, Script};
use serde_json::json;
use session::Session;
use std::fs::File;
use std::io::IsTerminal;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::time::Duration;

const STATEMENT_MAX: Duration = Duration::from_secs(60);

fn open_script(path: &Path) -> Res<File> {
    script::open_file(path).map_err(|error| {
        Fail::usage(format!("can't read '{}'", path.display()), error.to_string())
            .next("correct the file's name; if it is a statement, put -e before it")
    })
}

pub async fn run(ctx: &Ctx, node: Option<Slot>, input: &SqlInput) -> Res<()> {
    let (statements, file) = match input {
        SqlInput::Statements(text) => (Some(text), None),
        SqlInput::File(path) => (None, Some((open_script(path)?, path.as_path()))),
        SqlInput::Stream => (None, None),
    };
    let is_typed = *input == SqlInput::Stream && std::io::stdin().is_terminal();
    let _clock = if is_typed { None } else { ctx.say.clock() };
    let cluster = Cluster::load(&ctx.place)?;
    let view = talk::view(&ctx.place).await?;
    let block = cluster.block();
    if is_typed && !ctx.say.json {
        let port = node.map_or(block.door(), |slot| block.sql(slot));
        let login = Login::told(&ctx.place)?;
        // The client replaces `\d` by the name of the current database.
        let prompt = format!("--prompt={} \\d> ", prompt_name(node));
        for client in ["mariadb", "mysql"] {
            let error = std::process::Command::new(client)
                .args([
                    "-h",
                    "127.0.0.1",
                    "-P",
                    &port.to_string(),
                    "-u",
                    &login.user,
                    &format!("-p{}", login.password),
                ])
                .args([prompt.as_str(), login.database.as_str()])
                .exec();
            if error.kind() != std::io::ErrorKind::NotFound {
                return Err(Fail::unfit(format!("can't run {client}"), error.to_string()));
            }
        }
    }

    let slot = node.or(view.front().main).unwrap_or(Slot::ALL[0]);
    let uses_proxy = node.is_none() && may_meet_fault(ctx, &view, is_typed);
    let mut answers = Vec::new();
    let progress = |fd: BorrowedFd<'_>| Progress::of(fd.try_clone_to_owned().ok()?.into());
    let output = match (statements, &file) {
        (Some(_), _) => Output::Kept(&mut answers),
        (None, Some((file, _))) => Output::Shown(progress(file.as_fd())),
        (None, None) => Output::Shown(progress(std::io::stdin().as_fd())),
    };

    let mut script = Script::open(ctx, slot, uses_proxy, output).await?;
    if let Some(aside) = std::env::var_os(plait_sweep::ASIDE_VARIABLE).filter(|_| !cluster.real().is_empty())
    {
        plait_control::home::write(aside.as_ref(), "")?;
    }

    let splitter = &mut Splitter::default();
    match (statements, file) {
        (Some(text), _) => {
            // No statement runs if a later one is unclear.
            split::items(text.as_bytes()).map_err(unclear)?;
            script.run(text.as_bytes(), None, splitter).await?;
            show(ctx, slot, &answers);
            Ok(())
        }
        (None, Some((file, path))) => script.run(file, Some(path), splitter).await,
        (None, None) if is_typed => prompt::run(ctx, script, &prompt_name(node)).await,
        (None, None) => script.run(std::io::stdin(), None, splitter).await,
    }
}

/// True if an aim or a sweep may wait for this session's requests, which must then pass the proxy.
/// Other sessions go straight to the proxy's node. So they work without a majority, and disturb no sweep.
fn may_meet_fault(ctx: &Ctx, view: &talk::View, is_typed: bool) -> bool {
    if let Some(role) = Mark::of_sweep(&ctx.place.dir()).role_of(std::process::id()) {
        return role != HELPER && std::env::var_os(plait_sweep::ASIDE_VARIABLE).is_none();
    }
    // A person may aim a fault while the prompt is open.
    view.faults.iter().any(Fault::is_aimed) || is_typed && view.front().main.is_some()
}

/// The prompt's name for the target of the statements. It helps the user to tell two SQL shells apart.
fn prompt_name(node: Option<Slot>) -> String {
    node.map_or_else(|| "proxy".to_owned(), |slot| slot.to_string())
}

async fn explained(ctx: &Ctx, slot: Slot, fail: Fail) -> Fail {
    refusal::explain(&ctx.control(), slot, fail, |other| format!("sql {other}")).await
}

async fn open(ctx: &Ctx, cluster: &Cluster, slot: Slot, uses_proxy: bool) -> Res<Session> {
    let patience = ctx.patience(STATEMENT_MAX);
    let opened = if uses_proxy {
        SqlSession::at_port(&ctx.place, cluster.block().door(), patience).await?
    } else {
        Services::of(cluster).sql.session(&ctx.place, slot, patience).await?
    };
    let error = match async { Session::open(opened?).await }.await {
        Ok(session) => return Ok(session),
        Err(error) => error,
    };
    let other = slot.others().next().expect("there are three nodes");
    let fail =
        Fail::state(format!("{slot} accepts no session"), error.to_string()).next(ctx.command("status"));
    Err(explained(
        ctx,
        slot,
        fail.next(format!("ask another node: {}", ctx.command(&format!("sql {other}")))),
    )
    .await)
}

fn unclear(error: split::Error) -> Fail {
    let next = match error {
        split::Error::TooLong { .. } => {
            "use shorter statements; mariadb-dump has --net-buffer-length for that"
        }
        split::Error::CarriageReturn { .. } => "save the file with one kind of line ends",
        _ => "correct that line",
    };
    Fail::new(Code::Invalid, "a statement is not run, nor is any after it", error.to_string()).next(next)
}

/// Runs a statement. `is_decoded` is true if its script has said by a byte order mark what it is written in.
async fn execute(
    ctx: &Ctx,
    session: &mut Session,
    slot: Slot,
    Statement { line, bytes }: Statement,
    is_decoded: bool,
) -> Res<Answer> {
    let shown = first_line(&bytes);
    // After DELIMITER, one text may have several statements.
    let is_alone = !session.may_be_in_transaction() && !bytes.contains(&b';');
    let answer = session.run(Statement { line, bytes }, is_decoded).await?;
    let error = match answer {
        Ok(answer) => return Ok(answer),
        Err(error) => error,
    };
    let (code, what) = match error.outcome() {
        Outcome::Unknown => (Code::Unknown, "does not know whether this statement took effect"),
        _ => (Code::Invalid, "refused"),
    };
    let fail = Fail::new(code, format!("{slot} {what}: {shown}"), error.to_string());
    let again = match error {
        _ if is_alone => "try again: the same statement may succeed",
        Error::Refused { code: 1213, .. } => {
            "run the whole transaction again, from its start: it was rolled back"
        }
        _ => "roll back, and run the whole transaction again",
    };
    let fail = match fail.why.contains(".memory_bytes_max") {
        true => fail.next("in a container, raise its limit for memory; docs/guides/compose.md has the sizes"),
        false => fail,
    };
    Err(match (&error, error.retry()) {
        (Error::Unknown { .. }, _) => {
            let mut next = vec!["check whether it was done before you try again".to_owned()];
            next.extend(fail.next.iter().cloned());
            Fail { next, ..explained(ctx, slot, fail).await }
        }
        (Error::Refused { code: 1047, .. } | Error::Unreachable { .. }, _) => {
            explained(ctx, slot, fail.next(again)).await
        }
        (Error::Refused { code: 1114, .. }, _) if fail.why.contains("sql.memory_bytes_max") => {
            fail.next(progress::LARGER)
        }
        (Error::Refused { code: 1020, .. }, _) => {
            fail.next("another transaction has changed the row; run the whole transaction again")
        }
        (_, true) => fail.next(again),
        _ if fail.why.contains("host.memory_bytes_max") => {
            fail.next("raise that setting, or send less at once")
        }
        _ if line > 1 => fail.next(format!("correct the statement in line {line}")),
        _ => fail.next("correct the statement"),
    })
}

fn first_line(statement: &[u8]) -> String {
    let start = String::from_utf8_lossy(&statement[..statement.len().min(256)]);
    let line = start.lines().next().unwrap_or_default();
    if line.chars().count() > 60 {
        line.chars().take(60).chain("…".chars()).collect()
    } else {
        line.to_owned()
    }
}

/// Each result with its warnings. The result of `SHOW WARNINGS` has none, as it lists those of the statement before it.
fn with_warnings(answer: &Answer) -> impl Iterator<Item = (&Rows, &[Warning])> {
    answer.results.iter().enumerate().map(|(at, result)| {
        let has = at + 1 == answer.results.len() && result.columns != ["Level", "Code", "Message"];
        (result, if has { &answer.warnings[..] } else { &[] })
    })
}

fn show(ctx: &Ctx, slot: Slot, answers: &[Answer]) {
    let all: Vec<_> = answers.iter().flat_map(with_warnings).collect();
    let document: Vec<serde_json::Value> = all
        .iter()
        .map(|(result, warnings)| {
            let rows: Vec<Vec<serde_json::Value>> =
                result.rows.iter().map(|row| row.iter().map(Value::json).collect()).collect();
            let warning = |it: &Warning| json!({ "level": it.level, "code": it.code, "message": it.message });
            json!({
                "columns": result.columns, "rows": rows, "affected": result.affected, "insert_id": result.insert_id,
                "warnings": warnings.iter().map(warning).collect::<Vec<_>>(),
            })
        })
        .collect();
    ctx.say.result("sql", json!({ "node": slot, "results": document }), || {
        let mut text = String::new();
        for (result, warnings) in &all {
            if result.columns.is_empty() {
                text.push_str(&format!(
                    "ok, {} {} affected",
                    result.affected,
                    if result.affected == 1 { "row" } else { "rows" }
                ));
                if result.insert_id != 0 {
                    text.push_str(&format!(", first id {}", result.insert_id));
                }
                if !warnings.is_empty() {
                    text.push_str(&format!(", {}", counted(warnings.len() as u64, "warning")));
                }
                text.push('\n');
            } else {
                let mut rows = vec![result.columns.clone()];
                rows.extend(result.rows.iter().map(|row| row.iter().map(ToString::to_string).collect()));
                text.push_str(&say::table(&rows));
            }
        }
        text
    });
    // They go to standard error, so that a program which reads the rows does not take them for rows.
    for Warning { level, code, message } in all.iter().flat_map(|it| it.1).filter(|_| !ctx.say.json) {
        ctx.say.note(&format!("{level} {code}: {message}"));
    }
}
