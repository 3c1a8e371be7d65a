//! The buttons of the page. Each is one operation, and shows the command that does the same.

use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::{fault, node, unit};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, Ask, Deed, NodeState, Overview, UnitView, Work};
use plait_control::text::quoted;
use serde_json::Value;
use std::time::Duration;

const DELAY: Duration = Duration::from_millis(30);
const LOSS_PER_MILLE: u32 = 200;
const HOUR_MS: i64 = 3_600_000;
/// The load runs until it is ended, but at most for an hour.
const LOAD: Work = Work::Shop { span_ms: 3_600_000, rate: 100 };
const UNIT_DEEDS: [Deed; 4] = [Deed::Kill, Deed::Pause, Deed::Resume, Deed::Start];

#[derive(Debug, Clone)]
enum Action {
    Kill(Slot),
    Stop(Slot),
    Pause(Slot),
    Resume(Slot),
    Start(Slot),
    PowerOff(Option<Slot>),
    Clock(Slot),
    Cut(String),
    Slow(String),
    Drop(String),
    Heal(Option<String>),
    /// Acts on one unit of the site.
    Unit(Deed, String),
    /// Heals all faults, and starts or resumes all nodes and all units of the site.
    Mend,
    Load,
    EndLoad,
}

/// The name of each button, with its action.
fn all() -> Vec<(String, Action)> {
    let mut all: Vec<(String, Action)> = [
        ("mend", Action::Mend),
        ("power-off site", Action::PowerOff(None)),
        ("load", Action::Load),
        ("end-load", Action::EndLoad),
    ]
    .map(|(name, action)| (name.to_owned(), action))
    .into();
    for slot in Slot::ALL {
        let others: Vec<String> = slot.others().map(|other| other.to_string()).collect();
        let actions = [
            ("kill", Action::Kill(slot)),
            ("stop", Action::Stop(slot)),
            ("pause", Action::Pause(slot)),
            ("resume", Action::Resume(slot)),
            ("start", Action::Start(slot)),
            ("power-off", Action::PowerOff(Some(slot))),
            ("clock", Action::Clock(slot)),
            ("cut", Action::Cut(format!("{slot}|{}", others.join(",")))),
        ];
        all.extend(actions.map(|(verb, action)| (format!("{verb} {slot}"), action)));
        for link in slot.others().filter(|other| *other > slot).map(|other| format!("{slot}-{other}")) {
            let actions = [
                ("cut", Action::Cut(link.clone())),
                ("slow", Action::Slow(link.clone())),
                ("drop", Action::Drop(link.clone())),
            ];
            all.extend(actions.map(|(verb, action)| (format!("{verb} {link}"), action)));
        }
    }
    all
}

fn verb_of(deed: Deed) -> &'static str {
    match deed {
        Deed::Kill => "kill",
        Deed::Stop => "stop",
        Deed::Pause => "pause",
        Deed::Resume => "resume",
        Deed::Start => "start",
    }
}

/// The deeds that bring back the site's units. A unit that has failed with its node comes back with it.
fn unit_repairs(overview: &Overview) -> Vec<(Deed, String)> {
    let failed_alone = |unit: &&UnitView| {
        let with_node = unit.owner.is_some_and(|slot| overview.view.node(slot).state == unit.state);
        unit.planned && unit.state != NodeState::Running && !with_node
    };
    let repair = |unit: &UnitView| {
        let deed = if unit.state == NodeState::Paused { Deed::Resume } else { Deed::Start };
        (deed, unit.name.clone())
    };
    overview.units.iter().filter(failed_alone).map(repair).collect()
}

/// Starts or resumes every unit of the site. One that fails does not keep the others down.
async fn mend_units(ctx: &Context) -> Res<()> {
    let mut result = Ok(());
    for (deed, name) in unit_repairs(&talk::overview(&ctx.place).await?) {
        result = result.and(unit::act(ctx, &name, deed).await.map(drop));
    }
    result
}

impl Action {
    fn command(&self, ctx: &Context) -> String {
        ctx.command(&match self {
            Action::Kill(slot) => format!("kill {slot}"),
            Action::Stop(slot) => format!("stop {slot}"),
            Action::Pause(slot) => format!("pause {slot}"),
            Action::Resume(slot) => format!("resume {slot}"),
            Action::Start(slot) => format!("start {slot}"),
            Action::PowerOff(slot) => {
                format!("power-off {}", slot.map_or("site".to_owned(), |slot| slot.to_string()))
            }
            Action::Clock(slot) => format!("clock {slot} {}", plait_control::faults::signed_text(HOUR_MS)),
            Action::Cut(links) => format!("cut {}", quoted(links)),
            Action::Slow(link) => format!("slow {link} --delay {}ms", DELAY.as_millis()),
            Action::Drop(link) => format!("drop {link} --loss {}%", LOSS_PER_MILLE / 10),
            Action::Heal(id) => ["heal"].into_iter().chain(id.as_deref()).collect::<Vec<_>>().join(" "),
            Action::Unit(deed, name) => format!("{} {name}", verb_of(*deed)),
            Action::Mend => return format!("{} && {}", ctx.command("heal"), ctx.command("up")),
            Action::Load => LOAD.words().join(" "),
            Action::EndLoad => "jobs cancel".to_owned(),
        })
    }

    async fn run(self, ctx: &Context) -> Res<String> {
        let done = match self {
            Action::Kill(slot) => node::kill(ctx, slot).await?,
            Action::Stop(slot) => node::stop(ctx, slot).await?,
            Action::Pause(slot) => node::pause(ctx, slot).await?,
            Action::Resume(slot) => node::resume(ctx, slot).await?,
            Action::Start(slot) => node::start(ctx, slot, false, false).await?,
            Action::PowerOff(slot) => node::power_off(ctx, slot).await?.1,
            Action::Clock(slot) => fault::clock(ctx, &[slot], HOUR_MS).await?,
            Action::Cut(links) => fault::cut(ctx, &links).await?,
            Action::Slow(link) => fault::slow(ctx, &link, DELAY, Duration::ZERO).await?,
            Action::Drop(link) => fault::drop(ctx, &link, LOSS_PER_MILLE).await?,
            Action::Heal(id) => fault::heal(ctx, id).await?,
            Action::Unit(deed, name) => unit::act(ctx, &name, deed).await?,
            Action::Mend => {
                fault::heal(ctx, None).await?;
                for seen in talk::view(&ctx.place).await?.nodes {
                    match seen.state {
                        NodeState::Running => {}
                        NodeState::Paused => drop(node::resume(ctx, seen.slot).await?),
                        _ => drop(node::start(ctx, seen.slot, false, false).await?),
                    }
                }
                mend_units(ctx).await?;
                return Ok("no fault stands, and all nodes run".to_owned());
            }
            Action::Load => {
                let job = talk::deed(&ctx.place, &Ask::Run { work: LOAD }, talk::ANSWER_MAX).await?.text;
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
        UNIT_DEEDS.map(|deed| (format!("{} UNIT", verb_of(deed)), Action::Unit(deed, "UNIT".to_owned())));
    all().into_iter().chain([heal]).chain(units).map(|(name, action)| (name, action.command(ctx))).collect()
}

/// The command of the button `mend`, with a part for each unit of the site that has failed.
pub fn mend_command(ctx: &Context, overview: &Overview) -> String {
    let units = unit_repairs(overview).into_iter().map(|(deed, name)| Action::Unit(deed, name));
    [Action::Mend].into_iter().chain(units).map(|action| action.command(ctx)).collect::<Vec<_>>().join(" && ")
}

/// The action of a button whose name has a fault or a unit in it.
fn aimed(name: &str) -> Option<Action> {
    let (verb, target) = name.split_once(' ')?;
    if verb == "heal" {
        return Some(Action::Heal(Some(target.to_owned())));
    }
    let deed = UNIT_DEEDS.into_iter().find(|deed| verb_of(*deed) == verb)?;
    plait_site::is_unit_name(target).then(|| Action::Unit(deed, target.to_owned()))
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
