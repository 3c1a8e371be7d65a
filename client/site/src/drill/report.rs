//! Writes the record of a drill in the form `plait.report/1`, and has `plait-chaos` draw it.

use super::crowd::{Method, Record, Visit};
use super::{Drill, Made, Row};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::{events, home, programs};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::time::Duration;

fn ms(span: Duration) -> f64 {
    span.as_micros() as f64 / 1e3
}

/// The file for the report. Fails now, and not after the drill, if it can't be written.
pub fn place(ctx: &Context, wanted: Option<&Path>, began_us: u64) -> Res<PathBuf> {
    programs::sibling("plait-chaos")?;
    home::make_dir(&ctx.place.runs())?;
    let path = wanted
        .map_or_else(|| ctx.place.runs().join(format!("drill-{}.html", began_us / 1000)), Path::to_owned);
    let is_new = !path.exists();
    std::fs::File::options().append(true).create(true).open(&path).map_err(|e| {
        Fail::usage(format!("can't write the report to {}", path.display()), e.to_string())
            .next("name another --out")
    })?;
    if is_new {
        let _ = std::fs::remove_file(&path);
    }
    Ok(path)
}

fn operation((id, visit): (usize, &Visit)) -> Value {
    let outcome = match (&visit.failure, visit.method) {
        (None, _) => "ok",
        (Some(_), Method::Get) => "fail",
        (Some(_), _) => "info",
    };
    let asked = visit
        .order
        .as_ref()
        .map_or_else(|| visit.what.clone(), |(order, _)| format!("{} for {order}", visit.what));
    let (role, number) = visit.client.split_once(' ').unwrap_or_default();
    json!({
        "id": id, "client": number, "workload": role, "node": visit.node, "asked": asked, "outcome": outcome, "error": visit.failure,
        "got": if visit.is_cached { "from the CDN" } else { "" }, "from_ms": ms(visit.from), "to_ms": ms(visit.to),
    })
}

fn story((made, row): (&Made, &Row)) -> Value {
    let title = format!("{} was {}", row.target, row.fault.words());
    json!({
        "title": title, "from_us": made.from.as_micros() as u64,
        "happened": [format!("{title} for {:.1} s.", (made.undone - made.from).as_secs_f64())],
        "noticed": [format!(
            "Requests: {}. Failed pages: {}. Failed POSTs: {}. Longest wait: {:.2} s. Lost sessions: {}.",
            row.requests, row.failed_pages, row.failed_posts, row.longest_wait_s, row.lost_sessions
        )],
        "safe": [format!(
            "Lost orders: {}. Doubled orders: {}. POSTs that ran twice: {}.",
            row.lost_orders, row.doubled_orders, row.doubled_posts
        )],
    })
}

pub(super) fn write(ctx: &Context, drill: &Drill, record: &Record, made: &[Made], began_us: u64) -> Res<()> {
    let fault = |(id, made): (usize, &Made)| {
        let node = made.target.split('/').next().filter(|name| name.starts_with('n'));
        json!({
            "id": id + 1, "kind": made.fault, "say": format!("{} is {}", made.target, made.fault.words()),
            "nodes": Vec::from_iter(node), "from_ms": ms(made.from), "to_ms": ms(made.undone),
        })
    };
    let of_nodes = events::read(&ctx.place, began_us)
        .into_iter()
        .filter(|event| ["n1", "n2", "n3"].contains(&&*event.who));
    let event = |event: events::Event| json!({ "node": event.who, "at_ms": (event.wall_us - began_us) as f64 / 1e3, "what": event.name, "say": event.words() });
    let why = if drill.valid { drill.sentence.clone() } else { drill.findings.join("; ") };
    let data = json!({
        "schema": "plait.report/1", "title": "A drill of the site", "source": "live", "nodes": ["n1", "n2", "n3"],
        "verdicts": [{
            "workload": "the site", "valid": drill.valid, "why": why,
            "counts": { "pages": drill.pages, "confirmed orders": drill.confirmed_orders },
        }],
        "faults": made.iter().enumerate().map(fault).collect::<Value>(),
        "stories": made.iter().zip(&drill.faults).map(story).collect::<Value>(),
        "operations": record.visits.iter().enumerate().map(operation).collect::<Value>(),
        "events": of_nodes.map(event).collect::<Value>(),
    });
    let source = ctx.place.runs().join(format!("drill-{}.json", began_us / 1000));
    home::write(&source, &data.to_string())?;
    let mut draw = std::process::Command::new(programs::sibling("plait-chaos")?);
    let why = match draw.arg("report").arg(&source).arg("--out").arg(&drill.report).output() {
        Ok(drawn) if drawn.status.success() => return Ok(()),
        Ok(drawn) => String::from_utf8_lossy(&drawn.stderr).trim().to_owned(),
        Err(e) => e.to_string(),
    };
    Err(Fail::unfit(format!("the report was not drawn; the verdict is: {}", drill.sentence), why).next(
        format!("draw it: plait chaos report {}", plait_control::text::quoted(&source.to_string_lossy())),
    ))
}
