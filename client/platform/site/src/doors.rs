//! Points a running site at the front doors for a sweep, and back.
//!
//! Its PHP otherwise uses the ports of its own node, where no fault can be aimed. Its cron does not run meanwhile.

use crate::description::Kind;
use crate::layout::Layout;
use crate::level::{Planner, Unit};
use crate::{scale, status, tools, up};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::home;
use plait_control::operation::{Run, Stored, Undo};
use plait_control::supervise::{Role, plan, talk};
use plait_control::text::quoted;
use serde::{Deserialize, Serialize};

/// The site, if it runs.
pub fn running(ctx: &Context) -> Res<Option<Layout>> {
    (!plan::read(&ctx.place).is_empty()).then(|| Layout::load(ctx)).transpose()
}

/// The command of an impatient buyer, and the query for the orders, if the site runs the shop.
pub fn shop_buyer(layout: &Layout) -> Res<Option<(String, String)>> {
    let script = layout.code(layout.slots[0]).join("bin/buy.php");
    if layout.site.application.kind() != Kind::Shop || !script.exists() {
        return Ok(None);
    }

    let php = tools::find(&layout.place, &layout.site)?["php"].clone();
    let command = [php, script].map(|path| quoted(&path.to_string_lossy())).join(" ");
    Ok(Some((command, "SELECT name FROM shop_orders".to_owned())))
}

/// Restarts the programs whose ports have changed.
async fn replan(ctx: &Context, layout: &Layout) -> Res<()> {
    let (tools, code) = (tools::find(&ctx.place, &layout.site)?, layout.code_digest());
    let mut units = Planner { layout, tools: &tools, code: &code }.units()?;
    units.retain(|unit| unit.program.role != Role::Cron || !layout.doors_file().exists());

    let programs = units.into_iter().map(Unit::write).collect::<Res<Vec<_>>>()?;
    up::start(ctx, &programs, |_| {}).await?;
    scale::admit(ctx, layout).await?;
    status::whole(ctx, layout).await.map(drop)
}

/// Lets the site use the front doors, until [`LeaveDoors`] is carried out.
pub async fn enter(run: &Run<'_>, layout: &Layout) -> Res<()> {
    let ctx = &run.ctx.silent();
    let status = status::status(ctx, layout).await?;
    if !status.whole {
        return Err(Fail::state("a sweep needs a healthy site to begin", status.sentence)
            .next(ctx.command("site up")));
    }

    let _only = up::only_me(ctx)?;
    run.on_failure(&LeaveDoors {})?;
    home::write(&layout.doors_file(), "")?;
    replan(ctx, layout).await
}

/// Gives the site its own ports and its cron back.
#[derive(Debug, Serialize, Deserialize)]
pub struct LeaveDoors {}

impl Stored for LeaveDoors {
    const NAME: &str = "site-at-doors";
}

impl Undo for LeaveDoors {
    async fn undo(self, ctx: &Context) -> Res<String> {
        let (ctx, Ok(layout)) = (&ctx.silent(), Layout::load(ctx)) else { return Ok(String::new()) };
        let _only = up::only_me(ctx)?;
        home::remove(&layout.doors_file())?;
        if running(ctx)?.is_none() || talk::view(&ctx.place).await.is_err() {
            return Ok(String::new());
        }
        replan(ctx, &layout).await.map(|()| "The site is as it was.".to_owned())
    }
}
