//! `plait drill` shows what an application notices when its database node fails.

use super::trial::{self, Own};
use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_trial::preset::{drill, own};
use std::process::ExitCode;

#[derive(Debug, clap::Args)]
pub struct DrillArgs {
    /// Only these failures [default: all four]
    what: Vec<drill::Deed>,
    /// A shell command that places one order, named $PLAIT_ORDER, with the variables of `plait env`; exit code 0 means acknowledged
    #[arg(long)]
    command: Option<String>,
    /// A query with one row for each order, which has the order's name in it
    #[arg(long, value_name = "SQL", requires = "command")]
    orders: Option<String>,
}

pub async fn run(ctx: &Ctx, DrillArgs { what, command, orders }: DrillArgs) -> Res<ExitCode> {
    let own = command.map(|command| own::Own { command, orders });
    let (ended, noticed) = drill::drill(&ctx.control(), &what, own.as_ref()).await?;
    let rows = noticed.iter().map(|one| {
        let (was, wait) = (format!("{} ({})", one.deed.words(), one.node), format!("{:.2} s", one.wait_s));
        vec![was, wait, one.connections_lost.to_string(), one.without_answer.to_string()]
    });
    let head = ["the node was", "orders waited", "connections lost", "unknown outcomes"];
    let mut shown = Own::table(&head, rows);
    shown.figures.push(trial::by_chance(ctx));
    Ok(trial::show(&ctx.say, "drill", &ended, shown))
}
