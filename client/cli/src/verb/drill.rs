//! `plait drill` shows what an application notices when its database node fails.

use crate::cli::Ctx;
use crate::say::{self, count};
use plait_control::fail::{Code, Res};
use plait_control::ops::drill::{self, Drill};
use serde_json::json;
use std::process::ExitCode;

pub use drill::Deed;

pub async fn run(ctx: &Ctx, deeds: &[Deed]) -> Res<ExitCode> {
    let Drill { noticed, confirmed, without_answer, there } = drill::drill(&ctx.control(), deeds).await?;
    let sound = confirmed == there;
    let rows: Vec<serde_json::Value> = noticed
        .iter()
        .map(|one| {
            json!({ "done": one.deed.words(), "node": one.node, "wait_s": one.wait.as_secs_f64(),
                "connections_lost": one.connections_lost, "without_answer": one.open })
        })
        .collect();
    let document = json!({ "drills": rows, "confirmed": confirmed, "without_answer": without_answer, "there": there, "sound": sound });
    ctx.say.result("drill", document, || {
        let mut table = vec![
            ["the node was", "orders waited", "connections lost", "orders without an answer"]
                .map(str::to_owned)
                .to_vec(),
        ];
        table.extend(noticed.iter().map(|one| {
            vec![
                format!("{} ({})", one.deed.words(), one.node),
                format!("{:.2} s", one.wait.as_secs_f64()),
                one.connections_lost.to_string(),
                one.open.to_string(),
            ]
        }));
        let verdict = match sound {
            true => ctx.say.good(&format!("{} No confirmed order was lost", ctx.say.tick())),
            false => ctx.say.bad(&format!("{} The orders do not add up", ctx.say.cross())),
        };
        format!(
            "{}\n{verdict}: {} were confirmed, {} are there.",
            say::table(&table).trim_end(),
            count(confirmed),
            count(there)
        )
    });
    Ok(if sound { ExitCode::SUCCESS } else { ExitCode::from(Code::Invalid as u8) })
}
