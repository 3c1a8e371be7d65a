//! `plait undo-operation` undoes a long operation whose command was killed. This file also lists all kinds of undo.

use crate::cli::Ctx;
use plait_backup::replace::Replace;
use plait_backup::repository::Clear;
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::operation::journal::Entry;
use plait_control::operation::{self, Stored, Title, guard};
use plait_control::ops::mend::Mend;
use plait_project::deploy::GoBack;
use plait_site::doors::LeaveDoors;
use plait_site::scale::Rebalance;
use plait_sweep::{EndCommands, Triggers};
use plait_trial::compare::Discard;
use plait_trial::preset::site::drill::LetPay;

pub(crate) async fn entry(ctx: &Context, entry: &Entry) -> Res<String> {
    match entry.name.as_str() {
        Mend::NAME => entry.undo_as::<Mend>(ctx).await,
        LetPay::NAME => entry.undo_as::<LetPay>(ctx).await,
        LeaveDoors::NAME => entry.undo_as::<LeaveDoors>(ctx).await,
        EndCommands::NAME => entry.undo_as::<EndCommands>(ctx).await,
        Triggers::NAME => entry.undo_as::<Triggers>(ctx).await,
        Rebalance::NAME => entry.undo_as::<Rebalance>(ctx).await,
        Clear::NAME => entry.undo_as::<Clear>(ctx).await,
        Replace::NAME => entry.undo_as::<Replace>(ctx).await,
        Discard::NAME => entry.undo_as::<Discard>(ctx).await,
        GoBack::NAME => entry.undo_as::<GoBack>(ctx).await,
        _ => Err(entry.unknown(ctx)),
    }
}

pub async fn run(ctx: &Ctx, is_guard: bool) -> Res<()> {
    let control = ctx.control();
    if is_guard {
        return guard::watch(&control).await;
    }
    // Each operation begins by undoing the one before.
    operation::run(&control, Title::new("undo"), async { Ok(()) }, async |_, ()| Ok(())).await?;
    ctx.say.result("undo-operation", serde_json::json!({}), || "No operation is left to undo.".to_owned());
    Ok(())
}
