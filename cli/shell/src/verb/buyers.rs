//! `plait load buyers` lets buyers visit the shop, and shows what they saw.

use super::trial::{self, Own};
use crate::cli::Ctx;
use crate::say::count;
use plait_control::fail::{Fail, Res};
use plait_control::supervise::plan;
use plait_control::supervise::talk::Work;
use plait_site::layout::Layout;
use plait_trial::preset::buyers::{self, Plan, Visited};
use plait_words::command::BuyersArgs;
use std::process::ExitCode;

pub async fn run(ctx: &Ctx, args: &BuyersArgs) -> Res<ExitCode> {
    let control = ctx.control();
    let load = Plan { span: args.span, rate: args.rate };
    load.check()?;

    let has_site = !plan::read(&ctx.place).is_empty();
    if has_site && args.one_writer {
        return Err(Fail::usage(
            "--one-writer has no effect on a site",
            "the site chooses its writers itself",
        )
        .next(format!("change that: {}", ctx.command("site up --routing pro"))));
    }

    if args.detach {
        let span_ms = args.span.as_millis() as u64;
        let work = Work::Buyers { span_ms, rate: args.rate, has_one_writer: args.one_writer };
        return super::jobs::start(ctx, work).await.map(|()| ExitCode::SUCCESS);
    }

    let visited = match has_site {
        true => plait_trial::preset::site::buyers::visit(&control, Layout::load(&control)?, load).await?,
        false => buyers::through_model(&control, load, args.one_writer).await?,
    };
    Ok(trial::show(&ctx.say, "load", &visited.ended, figures(&visited, has_site)))
}

fn figures(Visited { snapshot, findings, .. }: &Visited, has_site: bool) -> Own {
    let row = |step: &str| {
        let counts = snapshot.counts[step];
        vec![format!("{step}s"), count(counts.acknowledged), count(counts.refused), count(counts.unknown)]
    };
    let mut own = Own::table(
        &["", "acknowledged", "refused", "unknown"],
        ["page", "cart", "order"].map(row).into_iter(),
    );

    own.figures.push(("from the CDN", format!("{} of the pages", count(snapshot.cached_pages))));
    if snapshot.not_sent > 0 {
        own.figures.push((
            "not sent",
            format!("{} visits, because too many buyers waited", count(snapshot.not_sent)),
        ));
    }
    if !findings.checked_on.is_empty() {
        own.figures.push(("compared on", findings.checked_on.join(", ")));
    }
    own.figures.extend(findings.not_checked.iter().map(|(node, why)| ("", format!("not on {node}: {why}"))));

    let through =
        if has_site { "the real site" } else { "a model of the site; for the real one: plait site up" };
    own.figures.push(("through", through.to_owned()));
    own
}
