//! `plait risks` lists what would hurt on MariaDB Galera, from a running cluster or from a dump.

use super::sql::input::Lines;
use crate::cli::Ctx;
use crate::say;
use clap::Args;
use flate2::bufread::MultiGzDecoder;
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::risks::{self, Dump, Ignore, Report, Risk, Verdict};
use plait_wire::mysql::split::{Item, Splitter, Statement};
use serde_json::json;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const WIDTH: usize = 100;
/// The first bytes of packed files that are not read, with the command that unpacks each.
const PACKED: [(&[u8], &str); 4] = [
    (b"PK\x03\x04", "unzip -p"),
    (b"BZh", "bzcat"),
    (b"\xfd7zXZ", "xzcat"),
    (b"\x28\xb5\x2f\xfd", "zstdcat"),
];
/// Dump programs print these warnings, and `2>&1` puts them into the file.
const WARNINGS: [&[u8]; 3] =
    [b"mysqldump: [Warning]", b"mysqldump: Deprecated program name", b"Warning: Using a password"];

#[derive(Debug, Args)]
pub struct RisksArgs {
    /// A dump or a script, also gzipped; `-` for standard input [default: the running cluster]
    file: Option<PathBuf>,
    /// Accept a rule, or a rule for one table: named-lock, no-primary-key:log (can be repeated)
    #[arg(long, value_name = "RULE[:TABLE]")]
    ignore: Vec<String>,
    /// Make the nodes forget the statements that they have noted
    #[arg(long, conflicts_with_all = ["file", "ignore"])]
    reset: bool,
}

pub async fn run(ctx: &Ctx, args: &RisksArgs) -> Res<ExitCode> {
    if args.reset {
        let nodes = risks::reset(&ctx.control()).await?;
        ctx.say.result("risks-reset", json!({ "nodes": nodes }), || {
            "The noted statements are forgotten.".into()
        });
        return Ok(ExitCode::SUCCESS);
    }
    let ignore = args.ignore.iter().map(|text| Ignore::parse(text)).collect::<Res<Vec<_>>>()?;
    let report = match &args.file {
        Some(path) => read(path)?.report(&ignore),
        None => risks::of_cluster(&ctx.control(), &ignore).await?,
    };
    ctx.say.result("risks", json!(report), || text(ctx, &report));
    Ok(match report.verdict {
        Verdict::Clear => ExitCode::SUCCESS,
        Verdict::Risky => ExitCode::from(Code::Invalid as u8),
        Verdict::Unknown => ExitCode::from(Code::Unknown as u8),
    })
}

fn open(path: &Path) -> Res<Box<dyn BufRead>> {
    let unread = |why: String| Fail::usage(format!("can't read '{}'", path.display()), why);
    let failed =
        |error: io::Error| unread(error.to_string()).next("name a file that mariadb-dump has written");
    let mut input: Box<dyn BufRead> = match path == Path::new("-") {
        true => Box::new(io::stdin().lock()),
        false => Box::new(BufReader::with_capacity(1 << 16, File::open(path).map_err(failed)?)),
    };
    let head = input.fill_buf().map_err(failed)?;
    if let Some((_, command)) = PACKED.iter().find(|(mark, _)| head.starts_with(mark)) {
        return Err(unread("it is compressed, but not with gzip".into())
            .next(format!("{command} FILE | plait risks -")));
    }
    Ok(if head.starts_with(b"\x1f\x8b") {
        Box::new(BufReader::new(MultiGzDecoder::new(input)))
    } else {
        input
    })
}

fn read(path: &Path) -> Res<Dump> {
    // Exit code 1 would say that the file has risks.
    let unclear = |why: String| {
        Fail::usage(format!("the risks of '{}' are not known", path.display()), why)
            .next("correct the file, or make the dump again")
    };
    let (mut splitter, mut dump) = (Splitter::default(), Dump::default());
    let take = |dump: &mut Dump, item: Item| {
        let Statement { line, bytes } = item.into_statement().map_err(|error| unclear(error.to_string()))?;
        dump.statement(&bytes)
            .map_err(|why| unclear(format!("the statement in line {line} can't be read: {why}")))
    };
    let mut statements = Vec::new();
    let damaged = |_| unclear("it is cut off or damaged, or its disk has failed".into());
    let mut lines = Lines::new(open(path)?).map_err(|fail| unclear(fail.why))?;
    while let Some(line) = lines.next().map_err(damaged)? {
        let is_warning = !splitter.is_inside() && WARNINGS.iter().any(|warning| line.starts_with(warning));
        if !splitter.is_inside() {
            dump.outer_line(line);
        }

        let split = splitter.line(if is_warning { b"\n" } else { line }, &mut statements);
        statements.drain(..).try_for_each(|item| take(&mut dump, item))?;
        split.map_err(|error| unclear(error.to_string()))?;
    }
    splitter
        .end()
        .map_err(|error| unclear(error.to_string()))?
        .map_or(Ok(()), |item| take(&mut dump, item))?;
    Ok(dump)
}

/// Writes control characters as escapes, so that a name can't steer the terminal.
fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { c.escape_default().collect() } else { c.to_string() }).collect()
}

fn entry(risk: &Risk) -> String {
    let parts = [risk.table.as_deref(), risk.statement.as_deref(), Some(&risk.detail)];
    printable(&parts.into_iter().flatten().collect::<Vec<_>>().join(": "))
}

fn text(ctx: &Ctx, report: &Report) -> String {
    let (say, mut text) = (&ctx.say, String::new());
    let paragraph = |words: &str| format!("  {}\n", say::wrap(words, WIDTH).replace('\n', "\n  "));
    for group in report.risks.chunk_by(|a, b| a.rule == b.rule) {
        let first = &group[0];
        text += &format!("{} ({})\n", say.strong(first.title), risks::name(first.rule));
        text.extend(group.iter().map(|risk| format!("  {} {}\n", say.warn("!"), entry(risk))));
        text += &paragraph(first.consequence);
        text += &paragraph(&format!("Remedy: {}", first.remedy));
        text += &format!("  See it on the real server:\n    {}\n\n", first.show.join("\n    "));
    }
    text.extend(report.gaps.iter().map(|gap| format!("{} {}\n", say.warn("?"), printable(gap))));
    text.extend(report.notes.iter().map(|note| printable(note) + "\n"));
    let mark = match report.verdict {
        Verdict::Clear => say.good(say.tick()),
        Verdict::Risky => say.bad(say.cross()),
        Verdict::Unknown => say.warn("?"),
    };
    format!("{text}{mark} {}", report.sentence)
}
