//! `LATENCY`, and the sections of `INFO` about the durations of commands.

use crate::args::{Args, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail};
use crate::measure::{Calls, Spikes};
use crate::table::help;
use plait_wire::resp::Reply;
use std::fmt::{Result, Write};

const FLAGS: u32 = ADMIN | NO_SCRIPT;

pub(super) const ROW: Row = row("latency", help, -2, 0)
    .doc("2.8.13", "Depends on subcommand.", "Shows how long commands and other work take.")
    .with(&[
        row("latest", latest, 2, FLAGS).doc(
            "2.8.13",
            "O(1)",
            "Returns for each event when it last took too long, for how long, and the longest time.",
        ),
        row("history", history, 3, FLAGS).doc(
            "2.8.13",
            "O(1)",
            "Returns when an event took too long, and how long.",
        ),
        row("reset", reset, -2, FLAGS).doc("2.8.13", "O(1)", "Forgets these events, or all of them."),
        row("graph", graph, 3, FLAGS).doc("2.8.13", "O(1)", "Draws the history of an event."),
        row("doctor", doctor, 2, FLAGS).doc("2.8.13", "O(1)", "Explains in words what took too long."),
        row("histogram", histogram, -2, FLAGS).doc(
            "7.0.0",
            "O(N), when N is the number of commands",
            "Returns how often these commands, or all of them, took at most 1, 2, 4, 8 … microseconds.",
        ),
        row("help", help, 2, 0).doc("2.8.13", "O(1)", "Says what the subcommands do."),
    ]);

pub(super) fn command_stats(cx: &mut Cx, out: &mut String) -> Result {
    for (name, Calls { count, time, refused, failed, .. }) in cx.server.measures.calls() {
        let (total, each) = (time.as_micros(), time.as_secs_f64() * 1e6 / (*count).max(1) as f64);
        write!(out, "cmdstat_{name}:calls={count},usec={total},usec_per_call={each:.2},")?;
        write!(out, "rejected_calls={refused},failed_calls={failed}\r\n")?;
    }
    Ok(())
}

pub(super) fn latency_stats(cx: &mut Cx, out: &mut String) -> Result {
    let shown = cx.server.config.text("latency-tracking-info-percentiles");
    let shown: Vec<f64> = shown.split_whitespace().filter_map(|percent| percent.parse().ok()).collect();
    for (name, calls) in cx.server.measures.calls().filter(|(_, calls)| calls.times.count > 0) {
        let each =
            |percent: &f64| format!("p{percent}={:.3}", calls.times.percentile(*percent) as f64 / 1000.0);
        let each: Vec<String> = shown.iter().map(each).collect();
        write!(out, "latency_percentiles_usec_{name}:{}\r\n", each.join(","))?;
    }
    Ok(())
}

fn histogram(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let counted = cx.server.measures.calls().filter(|(_, calls)| calls.times.count > 0);
    let mut found: Vec<(&str, &Calls)> = counted.collect();
    if args.len() > 2 {
        // The name of a command also selects its subcommands.
        let asked = |name: &str, arg: &[u8]| is(arg, name) || is(arg, name.split('|').next().unwrap_or(name));
        let asked =
            args.skip(2).iter().flat_map(|arg| found.iter().filter(move |(name, _)| asked(name, arg)));
        found = asked.copied().collect();
    }
    out.map(found.len());
    for (name, calls) in found {
        let buckets = calls.times.cumulative();
        out.bulk(name.as_bytes());
        out.map(2);
        out.bulk(b"calls");
        out.int(calls.times.count as i64);
        out.bulk(b"histogram_usec");
        out.map(buckets.len());
        for (micros, count) in buckets {
            out.int(micros as i64);
            out.int(count as i64);
        }
    }
    Ok(())
}

fn latest(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let spikes = &cx.server.measures.spikes;
    out.array(spikes.len());
    for (event, Spikes { samples, longest }) in spikes {
        let (at, ms) = samples.back().copied().unwrap_or_default();
        out.array(4);
        out.bulk(event.as_bytes());
        out.int(at as i64);
        out.int(ms as i64);
        out.int(*longest as i64);
    }
    Ok(())
}

fn event<'a>(cx: &'a Cx, name: &[u8]) -> Option<&'a Spikes> {
    cx.server.measures.spikes.get(std::str::from_utf8(name).ok()?)
}

fn history(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let samples = event(cx, &args[2]).map(|spikes| &spikes.samples);
    out.array(samples.map_or(0, |samples| samples.len()));
    for (at, ms) in samples.into_iter().flatten() {
        out.array(2);
        out.int(*at as i64);
        out.int(*ms as i64);
    }
    Ok(())
}

fn reset(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let spikes = &mut cx.server.measures.spikes;
    let before = spikes.len();
    match args.len() {
        2 => spikes.clear(),
        _ => spikes.retain(|event, _| args.skip(2).iter().all(|arg| !is(arg, event))),
    }
    out.int((before - spikes.len()) as i64);
    Ok(())
}

/// `COLUMNS` and `LINES` are the width and the height of the latency graph.
const COLUMNS: usize = 80;
const LINES: usize = 4;

fn graph(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let name = String::from_utf8_lossy(&args[2]);
    let Some(Spikes { samples, longest }) = event(cx, &args[2]) else {
        return Err(Fail::from(format!("ERR No samples available for event '{name}'")));
    };
    let shown: Vec<(u64, u64)> =
        samples.iter().skip(samples.len().saturating_sub(COLUMNS)).copied().collect();
    let high = shown.iter().map(|(_, ms)| *ms).max().unwrap_or(0);
    let low = shown.iter().map(|(_, ms)| *ms).min().unwrap_or(0);
    let mut text = format!("{name} - high {high} ms, low {low} ms (all time high {longest} ms)\n");
    text.push_str(&"-".repeat(COLUMNS));
    text.push('\n');
    // Each text line of the graph can show three different heights.
    let steps = 3 * LINES as u64;
    for line in (0..LINES as u64).rev() {
        text.extend(shown.iter().map(|(_, ms)| {
            let height = ((ms - low) * steps / (high - low).max(1)).min(steps - 1);
            match height.checked_sub(3 * line) {
                None => ' ',
                Some(0) => '_',
                Some(1) => 'o',
                Some(2) => '#',
                Some(_) => '|',
            }
        }));
        text.push('\n');
    }
    text.push_str(&" ".repeat(shown.len()));
    text.push('\n');
    // Each column is labelled underneath with the age of its sample, written vertically.
    let ages: Vec<String> = shown.iter().map(|(at, _)| age((cx.now / 1000).saturating_sub(*at))).collect();
    for line in 0..ages.iter().map(String::len).max().unwrap_or(0) {
        text.extend(ages.iter().map(|age| age.chars().nth(line).unwrap_or(' ')));
        text.push('\n');
    }
    out.verbatim("txt", text.as_bytes());
    Ok(())
}

fn age(seconds: u64) -> String {
    match seconds {
        ..60 => format!("{seconds}s"),
        60..3600 => format!("{}m", seconds / 60),
        3600..86400 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86400),
    }
}

fn doctor(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let (threshold, spikes) = (cx.server.config.spike, &cx.server.measures.spikes);
    let mut text = match threshold {
        0 => "The latency monitor is off. Switch it on with CONFIG SET latency-monitor-threshold <milliseconds>.\n".to_owned(),
        _ if spikes.is_empty() => format!("Nothing has taken {threshold} ms or longer.\n"),
        _ => format!("These events have taken {threshold} ms or longer:\n"),
    };
    for (event, Spikes { samples, longest }) in spikes {
        let count = samples.len() as u64;
        let average = samples.iter().map(|(_, ms)| ms).sum::<u64>() / count.max(1);
        text.push_str(&format!("- {event}: {count} times, {average} ms on average, {longest} ms at most.\n"));
    }
    if spikes.keys().any(|event| event.ends_with("command")) {
        text.push_str("SLOWLOG GET shows which commands were slow. Avoid commands that read or write whole large values.\n");
    }
    if spikes.contains_key("expire-cycle") {
        text.push_str("Many keys expire at the same moment. Give them slightly different times.\n");
    }
    out.verbatim("txt", text.as_bytes());
    Ok(())
}
