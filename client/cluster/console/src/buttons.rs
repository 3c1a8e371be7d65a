//! The buttons of the page. Each is one operation, and shows the command that does the same.

use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::fault::{self, Fault, Target};
use plait_control::ops::{mend, node, unit};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, Ask, Deed, Work};
use serde_json::Value;

/// A load runs until it is ended, but at most for an hour.
const BUYERS: Work = Work::Buyers { span_ms: 3_600_000, rate: 20, has_one_writer: false };
const NODE_FAULTS: [&str; 8] =
    ["cut", "kill", "stop", "pause", "power-off", "clock", "full-disk", "slow-disk"];
const LINK_FAULTS: [&str; 3] = ["slow", "cut", "drop"];
const UNIT_VERBS: [&str; 4] = ["kill", "pause", "resume", "start"];

#[derive(Debug, Clone)]
enum Action {
    Make(Fault),
    Resume(Slot),
    Start(Slot),
    Heal(Option<String>),
    /// Resumes or starts one unit of the site.
    Unit(Deed, String),
    /// Heals all faults, and starts or resumes all nodes and all units of the site.
    Mend,
    Load(Work),
    EndLoad,
}

/// The name of each button, with its action. The name of a fault is its command.
fn all() -> Vec<(String, Action)> {
    let plain =
        [("mend", Action::Mend), ("load buyers", Action::Load(BUYERS)), ("end-load", Action::EndLoad)];
    let mut all: Vec<(String, Action)> = plain.map(|(name, action)| (name.to_owned(), action)).into();
    let mut faults = vec!["power-off site".to_owned()];
    for slot in Slot::ALL {
        all.push((format!("resume {slot}"), Action::Resume(slot)));
        all.push((format!("start {slot}"), Action::Start(slot)));
        faults.extend(NODE_FAULTS.map(|word| format!("{word} {slot}")));
        for other in slot.others().filter(|other| *other > slot) {
            faults.extend(LINK_FAULTS.map(|word| format!("{word} {slot}-{other}")));
        }
    }

    let make = |name: String| (name.clone(), Action::Make(name.parse().expect("it is a fault's command")));
    all.into_iter().chain(faults.into_iter().map(make)).collect()
}

/// The action of a button for one unit of the site.
fn on_unit(verb: &str, name: &str) -> Option<Action> {
    let target = Target::Units(plait_site::scale::units(name));
    Some(match verb {
        "kill" => Action::Make(Fault::Kill(target)),
        "pause" => Action::Make(Fault::Pause(target)),
        "resume" => Action::Unit(Deed::Resume, name.to_owned()),
        "start" => Action::Unit(Deed::Start, name.to_owned()),
        _ => return None,
    })
}

impl Action {
    fn command(&self, ctx: &Context) -> String {
        ctx.command(&match self {
            Action::Make(fault) => fault.command(),
            Action::Resume(slot) => format!("resume {slot}"),
            Action::Start(slot) => format!("start {slot}"),
            Action::Heal(id) => ["heal"].into_iter().chain(id.as_deref()).collect::<Vec<_>>().join(" "),
            Action::Unit(Deed::Resume, name) => format!("resume {name}"),
            Action::Unit(_, name) => format!("start {name}"),
            Action::Mend => "heal --all".to_owned(),
            Action::Load(work) => work.words().join(" "),
            Action::EndLoad => "jobs cancel".to_owned(),
        })
    }

    async fn run(self, ctx: &Context) -> Res<String> {
        let done = match self {
            Action::Make(fault) => fault::make(ctx, &fault).await?,
            Action::Resume(slot) => node::resume(ctx, slot).await?,
            Action::Start(slot) => node::start(ctx, slot, false, false).await?,
            Action::Heal(id) => fault::heal(ctx, id).await?,
            Action::Unit(deed, name) => unit::act_on_all(ctx, &plait_site::scale::units(&name), deed).await?,
            Action::Mend => {
                mend::everything(ctx).await?;
                return Ok("no fault is active, and all nodes run".to_owned());
            }
            Action::Load(work) => {
                let job = talk::deed(&ctx.place, &Ask::Run { work }, talk::ANSWER_MAX).await?.text;
                return Ok(format!("it runs as the job {job}"));
            }
            Action::EndLoad => {
                let job = talk::overview(&ctx.place).await?.jobs.pop().map(|job| job.id).unwrap_or_default();
                talk::deed(&ctx.place, &Ask::Cancel { job }, talk::ANSWER_MAX).await?
            }
        };
        Ok(done.text)
    }
}

/// The command of each button, by name. In that of `heal`, `ID` stands for the fault. In those for the
/// site, `UNIT` stands for the unit.
pub fn commands(ctx: &Context) -> Value {
    let heal = ("heal".to_owned(), Action::Heal(Some("ID".to_owned())));
    let units =
        UNIT_VERBS.into_iter().filter_map(|verb| Some((format!("{verb} UNIT"), on_unit(verb, "UNIT")?)));
    let is_attached = ctx.place.is_attached();
    let works =
        |(_, action): &(String, Action)| !is_attached || matches!(action, Action::Load(_) | Action::EndLoad);
    all()
        .into_iter()
        .chain([heal])
        .chain(units)
        .filter(works)
        .map(|(name, action)| (name, action.command(ctx)))
        .collect()
}

/// The action of a button whose name has a fault or a unit in it.
fn aimed(name: &str) -> Option<Action> {
    let (verb, target) = name.split_once(' ')?;
    if verb == "heal" {
        return Some(Action::Heal(Some(target.to_owned())));
    }
    on_unit(verb, target).filter(|_| plait_site::is_unit_name(target))
}

/// Carries out a button's action, and says what was done.
pub async fn press(ctx: &Context, name: &str) -> Res<String> {
    let known = all().into_iter().find(|(known, _)| known == name).map(|(_, action)| action);
    let action = known.or_else(|| aimed(name));
    action
        .ok_or_else(|| {
            Fail::usage(format!("there is no button '{name}'"), "the page may be old").next("reload it")
        })?
        .run(ctx)
        .await
}
