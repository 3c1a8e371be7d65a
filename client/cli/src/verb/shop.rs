//! `plait load shop` writes to all three services, and shows the verdict.

use crate::cli::Ctx;
use crate::say::{self, count};
use clap::Args;
use plait_control::fail::{Code, Res};
use plait_control::faults;
use plait_control::ops::shop::{self, Report};
use plait_control::supervise::talk::Work;
use std::process::ExitCode;
use std::time::Duration;

#[derive(Debug, Clone, Args)]
pub struct ShopArgs {
    #[arg(long = "for", value_name = "SPAN", value_parser = faults::span, default_value = "60s")]
    pub span: Duration,
    /// Orders a second. Each also writes to the cache, and every tenth writes a file
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub rate: u32,
    /// Let the supervisor run it as a job, and return at once
    #[arg(long)]
    pub detach: bool,
}

pub async fn run(ctx: &Ctx, args: &ShopArgs) -> Res<ExitCode> {
    if args.detach {
        shop::check_size(args.span, args.rate)?;
        let work = Work::Shop { span_ms: args.span.as_millis() as u64, rate: args.rate };
        return super::jobs::start(ctx, work).await.map(|()| ExitCode::SUCCESS);
    }
    let shop = shop::shop(&ctx.control(), args.span, args.rate).await?;
    let mut document = serde_json::json!(shop);
    document["workload"] = "shop".into();
    ctx.say.result("load", document, || {
        let head = match shop.code() {
            None => ctx.say.good(&format!("{} Valid. {}", ctx.say.tick(), shop.sentence)),
            Some(Code::Unknown) => ctx.say.warn(&format!("! Unknown. {}", shop.sentence)),
            Some(_) => ctx.say.bad(&format!("{} Invalid. {}", ctx.say.cross(), shop.sentence)),
        };
        let row = |it: &Report| {
            let because =
                it.longest_pause_because.as_ref().map_or(String::new(), |cause| format!(", when {cause}"));
            let pause = say::span(Duration::from_secs_f64(it.longest_pause_s)) + &because;
            vec![format!("  {}", it.service), count(it.yes), count(it.no), count(it.unknown), pause]
        };
        let mut rows =
            vec![["", "confirmed", "refused", "without answer", "longest pause"].map(str::to_owned).to_vec()];
        rows.extend(shop.services.iter().map(row));
        format!("{head}\n{}", say::table(&rows))
    });
    Ok(shop.code().map_or(ExitCode::SUCCESS, |code| ExitCode::from(code as u8)))
}
