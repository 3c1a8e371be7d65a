//! Measures the memory that a log file and many small files cost on each node, once the nodes have come to rest.
//!
//! Memory is a process's anonymous resident memory, which leaves out the program's code and the kernel's page cache.

use super::{ASK_MAX, Scratch, random, read_back, timed};
use crate::median;
use plait_cli::cli::Ctx;
use plait_cli::say;
use plait_control::account;
use plait_control::fail::{Fail, Res};
use plait_control::supervise::talk;
use serde_json::json;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

/// A node keeps a removed chunk for up to a minute, and returns free memory a few seconds later.
const REST: Duration = Duration::from_secs(70);
const LINE_BYTES: usize = 100;
const FILE_BYTES: usize = 2048;
const READS: usize = 9;

/// The memory of the three nodes, in bytes.
async fn memory(ctx: &Ctx) -> Res<[i64; 3]> {
    let mut all = [0; 3];
    for node in talk::view(&ctx.place).await?.nodes {
        let sizes = node.pid.and_then(plait_system::memory::sizes);
        let gone = || {
            Fail::state(format!("{} has no process", node.slot), "all three nodes must run")
                .next(ctx.command("up"))
        };
        all[node.slot.at()] = sizes.ok_or_else(gone)?.anonymous as i64;
    }
    Ok(all)
}

/// Lets the nodes come to rest. Returns the growth of each since `before`, which is then updated.
async fn growth(ctx: &Ctx, before: &mut [i64; 3]) -> Res<[i64; 3]> {
    let step = ctx.say.step("rest", "the nodes come to rest");
    tokio::time::sleep(REST).await;
    step.done("");
    let now = memory(ctx).await?;
    let before = std::mem::replace(before, now);
    Ok([0, 1, 2].map(|node| now[node] - before[node]))
}

fn read_time(path: &Path, content: &[u8]) -> io::Result<Duration> {
    let mut times = (0..READS).map(|_| timed(|| read_back(path, content))).collect::<io::Result<Vec<_>>>()?;
    Ok(median(&mut times))
}

pub async fn run(ctx: &Ctx, own: &Path, lines: u32, files: u32) -> Res<()> {
    let scratch = Scratch::inside(own)?;
    let (dir, failed) = (&scratch.0, scratch.failed());
    let mut before = memory(ctx).await?;
    let empty = before;

    // The first log also fills the node's bounded tables, such as the one of recent events.
    let log_of = |name: &str| {
        let text = random(lines as usize * LINE_BYTES)?;
        let mut log = OpenOptions::new().create(true).append(true).open(dir.join(name))?;
        text.chunks(LINE_BYTES).try_for_each(|line| log.write_all(line)).map(|()| text)
    };
    let text = log_of("log").map_err(&failed)?;
    let of_log = growth(ctx, &mut before).await?;
    let [first, ..] = account::all(&ctx.place, ASK_MAX).await;
    let extents = first.status().map(|it| it.files_extents);
    fs::write(dir.join("whole"), &text).map_err(&failed)?;
    let read = |name: &str| read_time(&dir.join(name), &text).map_err(&failed);
    let read_ratio = read("log")?.as_secs_f64() / read("whole")?.as_secs_f64();
    log_of("second").map_err(&failed)?;
    let of_second = growth(ctx, &mut before).await?;

    let path = |n: u32| dir.join(format!("file-{n}"));
    (0..files).try_for_each(|n| fs::write(path(n), random(FILE_BYTES)?)).map_err(&failed)?;
    let of_file = growth(ctx, &mut before).await?.map(|bytes| bytes / i64::from(files));
    (0..files).try_for_each(|n| fs::remove_file(path(n))).map_err(&failed)?;
    let left = growth(ctx, &mut { empty }).await?;

    let document = json!({ "what": "files-memory", "empty_bytes": empty, "log_bytes": of_log, "log_extents": extents,
        "second_log_bytes": of_second, "log_read_ratio": read_ratio, "file_bytes": of_file, "left_bytes": left });
    ctx.say.result("bench", document, || {
        let row = |what: String, bytes: [i64; 3]| [what].into_iter().chain(bytes.map(|bytes| say::bytes(bytes.max(0) as u64))).collect();
        let table = say::table(&[
            ["memory", "n1", "n2", "n3"].map(str::to_owned).to_vec(),
            row("at the beginning".to_owned(), empty),
            row(format!("more for a log of {} lines", say::count(lines.into())), of_log),
            row("more for a second such log".to_owned(), of_second),
            row(format!("more for each of {} files", say::count(files.into())), of_file),
            row("more than at the beginning, with only the logs left".to_owned(), left),
        ]);
        let extents = say::count(extents.unwrap_or_default());
        format!("{table}The log has {extents} extents. Reading it takes {read_ratio:.1} times as long as the same bytes written at once.\n")
    });
    Ok(())
}
