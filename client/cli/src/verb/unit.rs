//! `plait kill`, `start`, `stop`, `pause` and `resume` for one unit or one web node of the site.

use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_control::ops::unit;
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
    let (name, deed) = (args.unit.as_str(), args.deed);
    let done = plait_site::scale::act(&ctx.control(), name, deed).await?;
    if deed == Deed::Start && !args.no_wait {
        let is_meant = |unit: &str| unit == name || unit.split('/').next() == Some(name);
        unit::ready(&ctx.control(), |unit| is_meant(&unit.name), |_| {}).await?;
    }
    let until =
        |state: &str, verb: &str| format!(" It {state} until {}.", ctx.command(&format!("{verb} {name}")));
    let (verb, hint) = match deed {
        Deed::Kill => ("kill", until("stays down", "start")),
        Deed::Stop => ("stop", until("stays down", "start")),
        Deed::Pause => ("pause", until("stays so", "resume")),
        Deed::Resume => ("resume", String::new()),
        Deed::Start => ("start", String::new()),
    };
    ctx.say.result(verb, json!({ "unit": name, "done": done.text }), || {
        format!("{} {}.{hint}", ctx.say.tick(), done.text)
    });
    Ok(())
}
