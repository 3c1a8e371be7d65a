//! `plait down` stops all processes of a cluster, regardless of the cluster's state.

use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_control::ops::down::{self, Down};

pub async fn run(ctx: &Ctx, wipe: bool) -> Res<()> {
    let backups = plait_backup::repository::whereabouts(&ctx.place);
    let was_attached = ctx.place.is_attached();
    let Down { ended, was_deleted, kept } = down::down(&ctx.control(), wipe).await?;
    if !kept.is_empty() {
        let dir = ctx.place.dir();
        ctx.say.note(&format!("{} stays, with what Plait has not made: {}", dir.display(), kept.join(", ")));
    }

    let name = &ctx.place.name;
    ctx.say.result(
        "down",
        serde_json::json!({ "name": name, "ended": ended, "wiped": wipe || was_deleted, "repository": backups.as_ref().map(|it| &it.0), "key_file": backups.as_ref().map(|it| &it.1) }),
        || {
            if was_attached {
                let copy = if wipe { ", and this machine's copy of its events is gone" } else { "" };
                format!("Cluster '{name}' is detached{copy}. Its nodes, their data and its backups are untouched.")
            } else if was_deleted {
                format!(
                    "The directory of '{name}' was gone, but these processes still ran, and were ended: {}.",
                    ended.join(", ")
                )
            } else if let Some((address, key)) = backups.as_ref().filter(|_| wipe) {
                let (key, restore) = (key.display(), ctx.command("backup restore latest"));
                format!("Cluster '{name}' is down and its data is gone. Its backups stay.\n  repository  {address}\n  key         {key}\n  next: {restore}")
            } else if wipe {
                format!("Cluster '{name}' is down and its data is gone.")
            } else {
                format!(
                    "Cluster '{name}' is down. Its data stays in {}; {} starts it again.",
                    ctx.place.dir().display(),
                    ctx.command("up")
                )
            }
        },
    );
    Ok(())
}
