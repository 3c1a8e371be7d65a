//! `plait load shop` writes to all three services, and shows the verdict.

use super::trial::{self, Own};
use crate::cli::Ctx;
use crate::say::count;
use plait_control::fail::Res;
use plait_control::supervise::talk::Work;
use plait_trial::preset::shop;
use plait_words::command::ShopArgs;
use std::process::ExitCode;
use std::time::Duration;

pub async fn run(ctx: &Ctx, args: &ShopArgs) -> Res<ExitCode> {
    if args.detach {
        shop::check_size(args.span, args.rate)?;
        let work = Work::Shop { span_ms: args.span.as_millis() as u64, rate: args.rate };
        return super::jobs::start(ctx, work).await.map(|()| ExitCode::SUCCESS);
    }
    let (control, mut visits) = (ctx.control(), plait_site::visitors::Visits::default());
    let (mut ended, services) = tokio::select! {
    ended = shop::shop(&control, args.span, args.rate) => ended?,
    never = visits.send(&control) => never,
    };

    let rows = services.iter().map(|it| {
        let pause =
            trial::pause(Duration::from_secs_f64(it.longest_pause_s), it.longest_pause_because.as_ref());
        vec![
            // The JSON keeps the longer name, which programs may match.
            it.service.replace("file store", "files"),
            count(it.yes),
            count(it.no),
            count(it.unknown),
            count(it.not_asked),
            count(it.found.lost),
            pause,
        ]
    });
    let head = ["service", "acknowledged", "refused", "unknown", "not sent", "lost", "longest pause"];
    let mut own = Own::table(&head, rows);

    if visits.pages > 0 {
        own.figures.push((
            "visitors",
            format!(
                "asked the site for {} pages, of which {} failed",
                count(visits.pages),
                count(visits.failed)
            ),
        ));
        ended.document["visitors"] = serde_json::json!({ "pages": visits.pages, "failed": visits.failed });
    }
    Ok(trial::show(&ctx.say, "load", &ended, own))
}
