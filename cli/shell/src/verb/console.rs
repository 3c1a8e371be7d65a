//! `plait console` prints or opens the address of the console, or saves what it shows as one HTML file.

use crate::cli::Ctx;
use clap::Args;
use plait_control::fail::{Fail, Res};
use plait_control::faults;
use plait_control::ops::console;
use serde_json::json;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// Programs that open an address in the user's browser, after those in `$BROWSER`.
const OPENERS: &[&str] =
    if cfg!(target_os = "macos") { &["open"] } else { &["xdg-open", "wslview", "sensible-browser"] };
/// An opener that still runs after this time is the browser itself.
const OPENS_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Args)]
pub struct ConsoleArgs {
    /// Open it in the browser
    #[arg(long)]
    pub open: bool,
    /// Record the cluster until Ctrl-C, into an HTML file that plays without a cluster
    #[arg(long, value_name = "FILE")]
    pub record: Option<PathBuf>,
    /// Longest time to record
    #[arg(long = "for", value_name = "SPAN", value_parser = faults::span, default_value = "10m", requires = "record")]
    pub span: Duration,
    /// Be the console's process, for the supervisor
    #[arg(long, hide = true)]
    pub serve: bool,
}

pub async fn run(ctx: &Ctx, args: &ConsoleArgs) -> Res<()> {
    if args.serve {
        return plait_console::serve(ctx.place.clone()).await;
    }
    if let Some(file) = &args.record {
        return record(ctx, file, args.span).await;
    }
    let address = console::address(&ctx.control()).await?;
    if args.open {
        open(&address).await?;
    }
    ctx.say.result("console", json!({ "address": address }), || address.clone());
    Ok(())
}

pub(super) async fn open(address: &str) -> Res<()> {
    let chosen = std::env::var("BROWSER").unwrap_or_default();
    let mut tried = Vec::new();
    for opener in chosen.split(':').filter(|opener| !opener.trim().is_empty()).chain(OPENERS.iter().copied())
    {
        // A program's path may have spaces.
        let words: Vec<&str> =
            if Path::new(opener).exists() { vec![opener] } else { opener.split_whitespace().collect() };
        let mut command = Command::new(words[0]);
        command.args(words[1..].iter().filter(|word| **word != "%s")).arg(address).process_group(0);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let Ok(mut child) = tokio::process::Command::from(command).spawn() else { continue };
        match tokio::time::timeout(OPENS_MAX, child.wait()).await {
            Ok(Ok(status)) if !status.success() => tried.push(format!("{opener} ended with {status}")),
            _ => return Ok(()),
        }
    }
    let why = if tried.is_empty() {
        format!("none of {} is installed", OPENERS.join(", "))
    } else {
        tried.join("; ")
    };
    Err(Fail::unfit("no browser was opened", why)
        .next(format!("open this yourself: {address}"))
        .next("name your browser in BROWSER"))
}

async fn record(ctx: &Ctx, file: &Path, span: Duration) -> Res<()> {
    let mut interrupt = signal(SignalKind::interrupt())
        .map_err(|e| Fail::unfit("can't listen for signals", e.to_string()))?;
    let unwritten = |e: std::io::Error| {
        Fail::unfit(format!("can't write {}", file.display()), e.to_string()).next("name another file")
    };
    plait_control::supervise::talk::view(&ctx.place).await?;
    // A wrong path is refused before the recording, and an existing file stays as it is until the end.
    std::fs::File::options().create(true).append(true).open(file).map_err(unwritten)?;
    let step = ctx.say.step("record", "recording until Ctrl-C");
    let end = async { drop(tokio::time::timeout(span, interrupt.recv()).await) };
    let page = plait_console::record(ctx.control(), end).await;
    std::fs::write(file, &page).map_err(unwritten)?;
    step.done("");
    ctx.say.result("recording", json!({ "file": file, "bytes": page.len() }), || {
        format!("{} {} plays in any browser, without a cluster.", ctx.say.tick(), file.display())
    });
    Ok(())
}
