//! `plait up --foreground`, for a container or a service manager.

use crate::cli::Ctx;
use crate::say;
use crate::verb::events::News;
use plait_control::fail::Res;
use plait_control::ops::owner::{self, Removal};
use plait_control::ops::up;
use plait_control::ports::{self, Block};
use plait_control::process::Process;
use plait_proto::doors::{CACHE_FRONT, SQL_FRONT};

/// Tells what happens to the cluster, because a failed CI job keeps only this output.
async fn keep_log(ctx: &Ctx, block: Block, mut news: News) -> ! {
    if ctx.say.json {
        std::future::pending::<()>().await;
    }

    // Testcontainers waits until the log has these words twice.
    say::tell(format!("SQL: ready for connections at port {}", block.door()));
    say::tell(format!("the cache: ready for connections at port {}", block.front(&CACHE_FRONT)));
    loop {
        news.next().await.iter().for_each(|event| say::tell(event.line()));
    }
}

/// Starts the cluster, and keeps it until a signal comes or it is stopped. In the image, clients log in as `client_user`.
pub(super) async fn in_foreground(ctx: &Ctx, options: &up::Options, client_user: Option<&str>) -> Res<()> {
    let control = ctx.control();
    let serve = async {
        let up = Box::pin(up::up(&control, options, None)).await?;
        if let Some(user) = client_user {
            let usual = ports::further(&ctx.place).find(|(door, _)| door.name == SQL_FRONT.name);
            super::image::write_defaults(
                &ctx.place,
                user,
                usual.map_or(up.cluster.block().door(), |(_, port)| port),
            )?;
        }

        // `PLAIT_FOREGROUND` also reaches the commands that a user runs in the service's container.
        if owner::has_other(&ctx.place) {
            return super::show(ctx, up);
        }

        owner::appoint(&ctx.place, Process::myself(), Removal::Nothing)?;
        let (news, block) = (News::from_now(ctx), up.cluster.block());
        super::show(ctx, up).unwrap_or_else(|fail| ctx.say.note(&fail.to_string()));
        let until_down = async {
            tokio::select! {
                down = owner::await_down(&ctx.place) => down,
                never = keep_log(ctx, block, news) => never,
            }
        };
        match control.unless_cancelled(until_down).await {
            Ok(()) => Ok(()),
            Err(_) => owner::end(&control.after_cancellation(), Removal::Nothing).await,
        }
    };
    control.cancelled_by_signals(serve).await
}
