//! `plait up --foreground`, for a container or a service manager.

use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_control::ops::owner::{self, Removal};
use plait_control::ops::up;
use plait_control::process::Process;

/// Starts the cluster, and keeps it until a signal comes or it is stopped.
pub(super) async fn in_foreground(ctx: &Ctx, options: &up::Options) -> Res<()> {
    let control = ctx.control();
    let serve = async {
        let up = Box::pin(up::up(&control, options, None)).await?;
        // `PLAIT_FOREGROUND` also reaches the commands that a user runs in the service's container.
        if owner::has_other(&ctx.place) {
            return super::show(ctx, up);
        }

        owner::appoint(&ctx.place, Process::myself(), Removal::Nothing)?;
        super::show(ctx, up).unwrap_or_else(|fail| ctx.say.note(&fail.to_string()));
        match control.unless_cancelled(owner::await_down(&ctx.place)).await {
            Ok(()) => Ok(()),
            Err(_) => owner::end(&control.after_cancellation(), Removal::Nothing).await,
        }
    };
    control.cancelled_by_signals(serve).await
}
