//! The routes for labs. Every console lists and starts labs; only the console of the lab's own cluster runs its steps.

use crate::Console;
use crate::routes::{Shared, answer, read};
use axum::body::Bytes;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::console;
use plait_control::programs::sibling;
use plait_labs::Sitting;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::Stdio;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
enum Act {
    Start { id: String },
    Reset,
    Predict { choice: String },
    Step { number: usize },
    Answer { text: String },
    Hint,
    Check,
}

/// The instructor's folder, as the environment of `plait up` named it.
fn more() -> Option<PathBuf> {
    std::env::var_os("PLAIT_LABS").filter(|dir| !dir.is_empty()).map(PathBuf::from)
}

async fn describe(ctx: &Context) -> Res<Value> {
    let mut state = match plait_labs::list(ctx, more().as_deref()) {
        Ok(labs) => json!({ "labs": labs }),
        Err(fail) => json!({ "labs": plait_labs::list(ctx, None)?, "trouble": fail.json() }),
    };
    match Sitting::current(ctx) {
        Ok(sitting) if sitting.ctx.place == ctx.place => {
            let lab = &sitting.lab;
            state["here"] = json!({
                "id": lab.id, "number": lab.number(), "title": lab.title(), "text": lab.text, "question": lab.question(),
                "markup": plait_labs::markup::pieces(&lab.text),
                "prediction": sitting.prediction(), "steps": sitting.steps().await?, "began": sitting.began_us(),
                "hints": sitting.hints_given(), "hints_left": lab.hints().len() - sitting.hints_given().len(),
            });
        }
        Ok(sitting) => state["elsewhere"] = console::address(&sitting.ctx).await.ok().into(),
        Err(_) => {}
    }
    Ok(state)
}

pub async fn state(State(console): Shared) -> Response {
    answer(describe(&console.watch.ctx).await)
}

/// Runs `plait lab` in a process of its own. It may end the cluster of this very console, and must go on then.
async fn apart(ctx: &Context, words: &[&str]) -> Res<Value> {
    let mut command = tokio::process::Command::new(sibling("plait")?);
    command
        .args(["--json", "--quiet", "--name", &ctx.place.name, "--data-dir"])
        .arg(&ctx.place.home)
        .arg("lab")
        .args(words);
    let output = command.stdin(Stdio::null()).process_group(0).output().await;
    let output = output.map_err(|e| Fail::unfit("can't run plait", e.to_string()))?;
    let mut document: Value =
        serde_json::from_slice(&output.stdout).map_err(|e| Fail::bug("plait lab gave no result", e))?;
    if output.status.success() {
        return Ok(document);
    }
    document["code"] = document["kind"].take();
    Err(serde_json::from_value(document).unwrap_or_else(|e| Fail::bug("plait lab gave no reason", e)))
}

async fn carry_out(console: &Console, act: Act) -> Res<Value> {
    let ctx = &console.watch.ctx;
    let here = || {
        let elsewhere = || {
            Fail::state("this is not the lab's cluster", "a lab never runs on your own data")
                .next("open the lab's console")
        };
        Sitting::current(ctx)
            .and_then(|sitting| if sitting.ctx.place == ctx.place { Ok(sitting) } else { Err(elsewhere()) })
    };
    match act {
        Act::Start { id } => {
            // An id is not a path. A lab that was started from a path begins again from the copy in its cluster.
            let is_listed = plait_labs::list(ctx, more().as_deref())
                .or_else(|_| plait_labs::list(ctx, None))?
                .iter()
                .any(|lab| lab.id == id);
            return match here() {
                Ok(sitting) if sitting.lab.id == id => apart(ctx, &["start"]).await,
                _ if is_listed => apart(ctx, &["start", "--", &id]).await,
                _ => Err(Fail::usage(format!("there is no lab '{id}'"), "it is not in the list")
                    .next("reload the page")),
            };
        }
        Act::Reset => return apart(ctx, &["reset"]).await,
        Act::Step { number } => return Ok(json!(console.runner.step(&mut here()?, number).await?)),
        Act::Check => return Ok(json!(here()?.check().await?)),
        Act::Predict { choice } => here()?.predict(&choice)?,
        Act::Answer { text } => here()?.answer(&text)?,
        Act::Hint => here()?.hint()?,
    }
    describe(ctx).await
}

pub async fn act(State(console): Shared, body: Bytes) -> Response {
    answer(async { carry_out(&console, read(&body)?).await }.await)
}

pub async fn export(State(console): Shared) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/markdown; charset=utf-8"),
        (header::CONTENT_DISPOSITION, "attachment; filename=\"plait-labs.md\""),
    ];
    (headers, plait_labs::report(&plait_labs::records(&console.watch.ctx))).into_response()
}
