//! `plait kill`, `start`, `stop`, `pause` and `resume` for one unit or one web node of the site.

use super::fault::make;
use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_control::ops::fault::{Fault, Target};
use plait_control::ops::{real, unit};
use plait_control::supervise::talk::Deed;
use serde_json::json;

#[derive(Debug, clap::Args)]
pub struct UnitArgs {
    #[arg(value_parser = deed)]
    deed: Deed,
    #[arg(value_parser = name)]
    unit: String,
    /// Don't wait until a started unit is ready
    #[arg(long)]
    no_wait: bool,
}

fn deed(word: &str) -> Result<Deed, serde_json::Error> {
    serde_json::from_value(word.into())
}

fn name(word: &str) -> Result<String, &'static str> {
    plait_site::is_unit_name(word).then(|| word.to_owned()).ok_or("no unit of a site has this name")
}

pub async fn run(ctx: &Ctx, args: &UnitArgs) -> Res<()> {
    let units = plait_site::scale::units(&args.unit);
    let verb = match args.deed {
        Deed::Kill => return make(ctx, Fault::Kill(Target::Units(units))).await,
        Deed::Stop => return make(ctx, Fault::Stop(Target::Units(units))).await,
        Deed::Pause => return make(ctx, Fault::Pause(Target::Units(units))).await,
        Deed::Resume => "resume",
        Deed::Start => "start",
    };
    let done = unit::act_on_all(&ctx.control(), &units, args.deed).await?;
    if args.deed == Deed::Start && !args.no_wait {
        unit::ready(&ctx.control(), |unit| units.members.contains(&unit.name), |_| {}).await?;
        real::server_ready(&ctx.control(), &units.name).await?;
    }
    let document = json!({ "unit": units.name, "done": done.text });
    ctx.say.result(verb, document, || format!("{} {}.", ctx.say.tick(), done.text));
    Ok(())
}
