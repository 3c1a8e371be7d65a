//! `plait rotate` restarts one node after the other.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::ops::rotate::Options;
use plait_control::size::Size;
use plait_control::slot::Slot;
use std::time::Instant;

#[derive(Debug, clap::Args)]
pub struct RotateArgs {
    /// The new size, from pro12 to pro120 in steps of 12: PHP's workers, connections, CPUs and the cache's memory
    #[arg(long = "size", visible_alias = "plan", value_name = "SIZE")]
    plan: Option<Size>,
    /// Set a key of the nodes' configuration, as in host.sql_connections_max=500; it is kept in cluster.toml
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Upgrade the nodes to this plait-node
    #[arg(long, value_name = "PATH")]
    program: Option<std::path::PathBuf>,
    /// Pause as soon as the next node is out
    #[arg(long)]
    step: bool,
}

pub async fn run(ctx: &Ctx, args: RotateArgs) -> Res<()> {
    let (began, options) =
        (Instant::now(), Options { size: args.plan, set: args.set, program: args.program });
    let progress = plait_site::rotate::rotate(&ctx.control(), &options, args.step).await?;
    let took = began.elapsed();
    let mut document = serde_json::json!(progress);
    document["finished"] = progress.out.is_none().into();
    document["took_s"] = took.as_secs_f64().into();
    ctx.say.result("rotate", document, || {
        let tick = ctx.say.tick();
        if let Some(slot) = progress.out {
            return format!(
                "{tick} {slot} is out of service. If one more node fails, the cluster stops.\n  next: {}",
                ctx.command("rotate")
            );
        }
        let order: Vec<String> = progress.done.iter().map(Slot::to_string).collect();
        let settings: String =
            progress.settings.iter().map(|(key, value)| format!("\n  {key} = {value}")).collect();
        let program = progress
            .program
            .iter()
            .map(|path| format!("\n  They run {} until `plait down`.", path.display()));
        let settings = settings + &program.collect::<String>();
        format!("{tick} {} were restarted in turn, in {}.{settings}", order.join(", "), say::span(took))
    });
    Ok(())
}
