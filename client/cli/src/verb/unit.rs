//! `plait kill`, `start`, `stop`, `pause` and `resume` for one unit or one web node of the site.

use super::fault::make;
use crate::cli::Ctx;
use plait_control::cluster::service_word;
use plait_control::fail::{Fail, Res};
use plait_control::ops::fault::{Fault, Target};
use plait_control::ops::{real, unit};
use plait_control::real::plan::UNITS;
use plait_control::service::Services;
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

/// Refuses the name of a real server, such as `n2/redis`, on a cluster that has Plait's own service in its place.
fn refuse_absent_server(ctx: &Ctx, unit: &str) -> Res<()> {
    let Some((node, word)) = unit.split_once('/') else { return Ok(()) };
    let Some((_, service, _)) = UNITS.iter().find(|(.., own)| *own == word) else { return Ok(()) };
    if Services::at(&ctx.place)?.real().contains(service) {
        return Ok(());
    }

    let service = service_word(*service);
    let why =
        format!("only a cluster with `--real {service}` has it; here the service is a part of the node");
    Err(Fail::state(format!("there is no unit '{unit}'"), why)
        .next(format!("name the whole node: {node}"))
        .next(format!("start a cluster with the real service: plait up --name real --real {service}")))
}

pub async fn run(ctx: &Ctx, args: &UnitArgs) -> Res<()> {
    refuse_absent_server(ctx, &args.unit)?;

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
