//! `plait site drill` shows what visitors and buyers notice when each part of the site fails.

use crate::cli::Ctx;
use crate::say::{self, count};
use crate::verb::trial::{self, Own};
use clap::Args;
use plait_control::fail::{Fail, Res};
use plait_trial::preset::drill::Deed;
use plait_trial::preset::site::drill::{self, Drill, Options};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const LIST_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug, Args)]
pub struct DrillArgs {
    /// Only these units and nodes, as in lb1 n2/php n3 [default: all]
    targets: Vec<String>,
    /// How each one fails [default: kill,pause]
    #[arg(long, value_delimiter = ',')]
    fault: Vec<Deed>,
    /// An address that the visitors ask for, as in /category/tea
    #[arg(long, value_name = "PATH")]
    url: Vec<String>,
    /// A file with one such address on each line
    #[arg(long, value_name = "FILE")]
    urls: Option<PathBuf>,
    /// A shell command that places one order, named $PLAIT_ORDER, at $SITE_URL; exit code 0 means acknowledged
    #[arg(long)]
    command: Option<String>,
    /// A query with one row for each order, which has the order's name in it
    #[arg(long, value_name = "SQL", requires = "command")]
    orders: Option<String>,
    /// A file for a copy of the HTML report
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// The addresses in a file. Empty lines and those that begin with `#` are skipped.
fn listed(path: &Path) -> Res<Vec<String>> {
    let unusable = |why: String| {
        Fail::usage(format!("can't take addresses from {}", path.display()), why)
            .next("save it as UTF-8, with one address on each line")
    };
    let mut bytes = Vec::new();
    let read =
        std::fs::File::open(path).and_then(|file| file.take(LIST_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|e| unusable(e.to_string()))? as u64 > LIST_BYTES_MAX {
        return Err(unusable(format!("it has more than {}", say::bytes(LIST_BYTES_MAX))));
    }
    let text = plait_control::text::decode(&bytes).map_err(|why| unusable(why.to_string()))?;
    let lines =
        text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let addresses: Vec<String> = lines.map(str::to_owned).collect();
    if addresses.is_empty() { Err(unusable("it has none".into())) } else { Ok(addresses) }
}

fn own(drill: &Drill) -> Own {
    let head = [
        "fault",
        "failed pages",
        "hidden errors",
        "failed POSTs",
        "longest wait",
        "lost sessions",
        "lost orders",
        "doubled orders",
    ];
    let rows = drill.faults.iter().map(|row| {
        let orders = |n: usize| if drill.orders_checked { n.to_string() } else { "-".to_owned() };
        vec![
            format!("{} {}", row.target, row.was),
            row.failed_pages.to_string(),
            row.hidden_errors.to_string(),
            row.failed_posts.to_string(),
            format!("{:.2} s{}", row.longest_wait_s, if row.slow { " (slow)" } else { "" }),
            row.lost_sessions.to_string(),
            orders(row.lost_orders),
            orders(row.doubled_orders),
        ]
    });
    let pages = format!(
        "{}, and the CDN answered {} of them from its cache",
        count(drill.pages as u64),
        count(drill.cached_pages as u64)
    );
    Own { figures: vec![("pages", pages)], ..Own::table(&head, rows) }
}

pub async fn run(ctx: &Ctx, args: DrillArgs) -> Res<ExitCode> {
    let DrillArgs { targets, fault, url, urls, command, orders, out } = args;
    let addresses = [url, urls.as_deref().map(listed).transpose()?.unwrap_or_default()].concat();
    let (ended, drill) =
        drill::drill(&ctx.control(), &Options { targets, faults: fault, addresses, command, orders, out })
            .await?;
    let mut shown = own(&drill);
    shown.figures.push(trial::by_chance(ctx));
    Ok(trial::show(&ctx.say, "site-drill", &ended, shown))
}
