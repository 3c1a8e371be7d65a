//! `plait files heal` and `plait files scrub` show how complete and how sound each node's copy of the contents is.
//!
//! Both fail with exit code 1 if there are files whose contents no node has.

use crate::cli::Ctx;
use crate::say;
use plait_control::account::{self, Account};
use plait_control::cluster;
use plait_control::fail::{Code, Res};
use plait_control::ops::files::{self, ASK_MAX, Scrubbed};
use plait_control::ops::findings::{self, Lost};
use plait_control::slot::Slot;
use plait_control::text::counted;
use serde_json::{Value, json};
use std::process::ExitCode;

/// Shows how many chunks each node still has to fetch. A node that is up to date knows which chunks it lacks, because
/// the file tree lists all chunks.
pub async fn heal(ctx: &Ctx) -> Res<ExitCode> {
    let all = account::all(&ctx.place, ASK_MAX).await;
    let accounts = &all[..cluster::slots(&ctx.place).len()];
    let missing = |account: &Account| {
        account.status().map(|it| it.files_chunks_missing).filter(|_| findings::knows_its_files(account))
    };
    let missing: serde_json::Map<String, Value> =
        accounts.iter().map(|a| (a.slot.to_string(), missing(a).into())).collect();
    let rows = accounts.iter().map(|account| vec![account.slot.to_string(), state(ctx, account)]).collect();
    Ok(show(ctx, json!({ "missing": missing }), rows, &findings::lost(&all)))
}

fn state(ctx: &Ctx, account: &Account) -> String {
    let lost = account.status().map_or(0, |it| it.files_chunks_lost);
    let state = match findings::to_fetch(account) {
        None if account.answered() => format!("is not up to date: {}", account.why_not()),
        None => "does not answer".to_owned(),
        Some(0) if lost == 0 => "complete".to_owned(),
        Some(0) => format!("lacks {} that no node has", counted(lost, "content")),
        Some(n) => format!("fetches {} from the others", counted(n, "content")),
    };
    findings::of_disk(&ctx.control(), account)
        .map_or(state.clone(), |disk| format!("{state}. {}", disk.found))
}

pub async fn scrub(ctx: &Ctx) -> Res<ExitCode> {
    let Scrubbed { found, accounts } = files::scrub(&ctx.control()).await?;
    let documents = found.iter().map(|(slot, scrubbed)| {
        let missing = accounts[slot.at()].status().map(|it| it.files_chunks_missing);
        json!({ "node": slot, "contents": scrubbed.chunks, "damaged": scrubbed.damaged, "missing": missing })
    });
    let row = |slot: Slot| {
        let Some((_, scrubbed)) = found.iter().find(|(of, _)| *of == slot) else {
            return vec![slot.to_string(), "-".to_owned(), "does not answer".to_owned()];
        };
        let verdict = match (scrubbed.damaged, state(ctx, &accounts[slot.at()])) {
            (0, state) if state == "complete" => "all are sound".to_owned(),
            (n, state) if state == "complete" => format!("{} damaged, and fetched again", say::count(n)),
            (n, state) => format!("{} damaged; {state}", say::count(n)),
        };
        vec![slot.to_string(), counted(scrubbed.chunks, "content"), verdict]
    };
    let document = json!({ "nodes": documents.collect::<Vec<_>>() });
    Ok(show(
        ctx,
        document,
        cluster::slots(&ctx.place).iter().copied().map(row).collect(),
        &findings::lost(&accounts),
    ))
}

fn show(ctx: &Ctx, mut document: Value, rows: Vec<Vec<String>>, lost: &Lost) -> ExitCode {
    document["lost"] = json!(lost);
    ctx.say.result("files", document, || {
        let mut text = say::table(&rows);
        if lost.files > 0 {
            text += &format!(
                "\n{} No node has the contents of {}:\n",
                ctx.say.bad(ctx.say.cross()),
                counted(lost.files, "file")
            );
            text.extend(lost.paths.iter().map(|path| format!("  {}\n", path.escape_debug())));
            if let more @ 1.. = lost.files.saturating_sub(lost.paths.len() as u64) {
                text += &format!(
                    "  and {} more, which are listed after you have repaired these\n",
                    say::count(more)
                );
            }
            text += "Reading the lost parts fails with EIO. Write these files again, or remove them.\n";
        }
        text
    });
    if lost.files == 0 { ExitCode::SUCCESS } else { ExitCode::from(Code::Invalid as u8) }
}
