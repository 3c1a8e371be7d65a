//! `plait doctor` checks the machine and the cluster, and prints one line for each check.

use crate::cli::Ctx;
use plait_control::fail::{Code, Res};
use plait_control::ops::doctor::{self, Check, Mark};
use serde_json::json;
use std::process::ExitCode;

pub async fn run(ctx: &Ctx) -> Res<ExitCode> {
    let mut checks = doctor::checks(&ctx.control()).await?;
    checks.extend(site_check(ctx).await);
    let fit = checks.iter().all(|check| check.mark != Mark::Bad);
    show(ctx, &checks, fit);
    Ok(if fit { ExitCode::SUCCESS } else { ExitCode::from(Code::Unfit as u8) })
}

/// `None` if the cluster has no site that is up.
async fn site_check(ctx: &Ctx) -> Option<Check> {
    let layout = plait_site::layout::Layout::load(&ctx.control()).ok()?;
    let status = plait_site::status::probed(&ctx.control(), &layout).await.ok().filter(|status| status.up)?;
    let mark = match (status.whole, status.serves) {
        (true, _) => Mark::Good,
        (false, true) => Mark::Warn,
        (false, false) => Mark::Bad,
    };
    Some(Check {
        mark,
        name: "site",
        found: status.sentence,
        next: (!status.whole).then(|| ctx.command("site status")),
    })
}

fn show(ctx: &Ctx, checks: &[Check], fit: bool) {
    let document: Vec<serde_json::Value> = checks
        .iter()
        .map(|check| {
            let mark = match check.mark {
                Mark::Good => "good",
                Mark::Warn => "warn",
                Mark::Bad => "bad",
            };
            json!({ "check": check.name, "mark": mark, "found": check.found, "next": check.next })
        })
        .collect();
    ctx.say.result(
        "doctor",
        json!({ "fit": fit, "version": env!("CARGO_PKG_VERSION"), "checks": document }),
        || {
            let mut text = String::new();
            for check in checks {
                let mark = match check.mark {
                    Mark::Good => ctx.say.good(ctx.say.tick()),
                    Mark::Warn => ctx.say.warn("!"),
                    Mark::Bad => ctx.say.bad(ctx.say.cross()),
                };
                text.push_str(&format!("{mark} {}: {}\n", check.name, check.found));
                if let Some(next) = &check.next {
                    text.push_str(&format!("    next: {next}\n"));
                }
            }
            text
        },
    );
}
