//! `plait probe` runs a small experiment on one promise, and shows its figures.

use super::trial::{self, Own};
use crate::cli::Ctx;
use crate::say::count;
use plait_control::fail::Res;
use plait_control::ops::execute::node_of;
use plait_trial::preset::probe;
use plait_words::command::ProbeVerb;
use std::process::ExitCode;

pub async fn run(ctx: &Ctx, verb: &ProbeVerb) -> Res<ExitCode> {
    let control = ctx.control();
    let (ended, own) = match verb {
        ProbeVerb::Reads { write, read, rounds } => {
            let (writer, reader) = (node_of(&control, write).await?, node_of(&control, read).await?);
            let ended = probe::reads(&control, writer, reader, *rounds).await?;
            let half = |name: &str| format!("half took up to {} ms", ended.document[name]);
            let figures = vec![("writes", half("write_ms")), ("reads", half("read_ms"))];
            (ended, Own { figures, ..Own::default() })
        }
        ProbeVerb::Cashiers { first, second, tries } => {
            let nodes = [node_of(&control, first).await?, node_of(&control, second).await?];
            (probe::cashiers(&control, nodes, *tries).await?, Own::default())
        }
        ProbeVerb::Cache { span } => {
            let (ended, both) = probe::cache(&control, *span).await?;
            let rows = both
                .iter()
                .map(|it| [it.database, it.confirmed, it.unknown, it.shown, it.lost].map(count).to_vec());
            (ended, Own::table(&["database", "acknowledged", "unknown", "the counter shows", "lost"], rows))
        }
    };
    Ok(trial::show(&ctx.say, "probe", &ended, own))
}
