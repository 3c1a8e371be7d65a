//! `plait attach` connects this machine with a cluster on three others. This file also lists the commands that work then.

use crate::cli::Ctx;
use crate::say;
use plait_control::attached;
use plait_control::fail::Res;
use plait_control::ops::attach::{self, Attached};
use plait_control::supervise::talk::Pids;
use serde_json::{Value, json};
use std::path::PathBuf;

/// The commands that need only the nodes' doors and events, or no cluster at all.
const PERMITTED: &str = "attach backup cache chaos completion console down events explain failover files hosts jobs lab play \
                         load ls manual-pages project risks run sql status supervise undo-operation version wait";

#[derive(Debug, clap::Args)]
pub struct AttachArgs {
    /// The directory that `plait hosts` wrote
    #[arg(default_value = "plait-hosts")]
    dir: PathBuf,
    /// First of the 100 ports on this machine that lead to the nodes [default: the next free block]
    #[arg(long, value_name = "PORT")]
    port_base: Option<u16>,
}

/// Refuses a command that can't work on an attached cluster.
pub(crate) fn permit(ctx: &Ctx, command: &str) -> Res<()> {
    if PERMITTED.split(' ').any(|name| name == command) {
        return Ok(());
    }
    attached::refuse(&ctx.place, &format!("`plait {command}`"))
}

/// Warns that the copy of the nodes' events is old.
pub(crate) fn note_if_detached(ctx: &Ctx) {
    if ctx.place.is_attached() && !Pids::read(&ctx.place).supervisor.is_some_and(|it| it.alive()) {
        ctx.control().note("the cluster is detached, so its newer events are missing: plait attach DIR");
    }
}

pub async fn run(ctx: &Ctx, args: &AttachArgs) -> Res<()> {
    let Attached { attachment, view, console } =
        attach::attach(&ctx.control(), &args.dir, args.port_base).await?;
    let nodes = || view.nodes.iter().zip(&attachment.tunnels);
    let list: Value = nodes()
        .map(|(node, at)| json!({ "node": node.slot, "tunnel": at, "reached": node.state.up(), "why": node.why }))
        .collect();
    let document = json!({
        "name": ctx.place.name, "id": view.cluster, "port_base": view.port_base, "nodes": list,
        "console": console.as_ref().ok(),
    });
    ctx.say.result("attach", document, || {
        let rows = nodes().map(|(node, at)| {
            let state = node.why.as_ref().map_or(at.clone(), |why| format!("unreachable: {why}"));
            vec![format!("  {}", node.slot), state]
        });
        let console = vec!["  console".to_owned(), console.clone().unwrap_or_else(|fail| fail.why)];
        format!(
            "Cluster '{}' is attached.\n\n{}\n  next: {}    to detach: {}",
            ctx.place.name,
            say::table(&rows.chain([console]).collect::<Vec<_>>()),
            ctx.command("status"),
            ctx.command("down")
        )
    });
    Ok(())
}
