//! `plait logs`: shows the logs of the nodes and of the supervisor.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::{Fail, Res, nearest};
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;

use plait_control::tail::{grown, tail};

const WHO: [&str; 4] = ["n1", "n2", "n3", "supervise"];
/// Pause between two checks for new lines.
const LOOK_EVERY: Duration = Duration::from_millis(100);

pub async fn run(ctx: &Ctx, who: Option<&str>, lines: usize, follow: bool) -> Res<()> {
    if !ctx.place.dir().exists() {
        return Err(ctx.place.missing());
    }
    // A role may also stand for the node of a unit, as in `leader/php`.
    let (node, unit) = who.map_or(("", ""), |who| who.split_at(who.find('/').unwrap_or(who.len())));
    let resolved = ctx.node(node.parse().ok().as_ref()).await?.map(|slot| format!("{slot}{unit}"));
    let who = resolved.as_deref().or(who);

    let servers = plait_control::real::plan::servers(&ctx.place);
    let mut chosen: Vec<&str> = match who {
        None => WHO.into_iter().chain(servers.iter().map(String::as_str)).collect(),
        Some(unit)
            if unit == "console" || plait_words::unit::is_unit_name(unit) && ctx.place.log(unit).exists() =>
        {
            vec![unit]
        }
        Some(who) => vec![WHO.into_iter().find(|known| *known == who).ok_or_else(|| {
            let fail = Fail::usage(
                format!("there is no log of '{who}'"),
                format!("logs are kept of {}", WHO.join(", ")),
            );
            match nearest(who, WHO) {
                Some(near) => fail.next(format!("did you mean {near}?")),
                None => fail.next("name one of them"),
            }
        })?],
    };
    chosen.extend(servers.iter().map(String::as_str).filter(|name| name.split('/').next() == who));
    show(ctx, &chosen, lines, follow).await
}

/// Shows the logs of these units.
pub(crate) async fn show(ctx: &Ctx, chosen: &[&str], lines: usize, follow: bool) -> Res<()> {
    let paths: Vec<(&str, PathBuf)> = chosen.iter().map(|who| (*who, ctx.place.log(who))).collect();
    let texts: Vec<(&str, String)> = paths.iter().map(|(who, path)| (*who, tail(path, lines))).collect();
    let document =
        texts.iter().map(|(who, text)| json!({ "who": who, "lines": text.lines().collect::<Vec<_>>() }));
    ctx.say.result("logs", json!({ "logs": document.collect::<Vec<_>>() }), || {
        let mut all = String::new();
        for ((who, text), (_, path)) in texts.iter().zip(&paths) {
            if texts.len() > 1 {
                all.push_str(&format!("{}\n", ctx.say.strong(&format!("== {who}  {}", path.display()))));
            }
            all.push_str(text);
            all.push('\n');
        }
        all
    });
    if !follow {
        return Ok(());
    }
    let mut at: Vec<u64> =
        paths.iter().map(|(_, path)| std::fs::metadata(path).map_or(0, |meta| meta.len())).collect();
    while say::is_output_open() {
        for ((who, path), at) in paths.iter().zip(&mut at) {
            for line in grown(path, at) {
                say::print_line(&if paths.len() > 1 { format!("{who}  {line}") } else { line });
            }
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}
