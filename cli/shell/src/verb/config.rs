//! `plait config` shows the values that the nodes use, and the source of each.

use crate::cli::{ConfigVerb, Ctx};
use crate::say;
use plait_control::cluster::variable;
use plait_control::fail::{Fail, Res, nearest};
use plait_control::ops::config::{self, Line, Values};
use serde_json::json;

pub async fn run(ctx: &Ctx, verb: &ConfigVerb) -> Res<()> {
    if matches!(verb, ConfigVerb::Check) {
        let set = config::check(&ctx.control())?;
        ctx.say.result("config-check", json!({ "file": ctx.place.config(), "set": set }), || {
            format!("{} {} can be used; {set} values are set.", ctx.say.tick(), ctx.place.config().display())
        });
        return Ok(());
    }
    let Values { running: up, lines } = config::values(&ctx.control()).await?;
    match verb {
        ConfigVerb::Show => {
            let document: serde_json::Map<String, serde_json::Value> =
                lines.iter().map(|line| (line.key.key.clone(), line.value.as_str().into())).collect();
            ctx.say.result("config-show", json!({ "running": up, "config": document }), || {
                let rows: Vec<_> =
                    lines.iter().map(|line| vec![line.key.key.clone(), line.shown()]).collect();
                say::table(&rows)
            });
        }
        ConfigVerb::Explain { key } => {
            let chosen: Vec<&Line> = match key {
                None => lines.iter().collect(),
                Some(key) => vec![lines.iter().find(|line| line.key.key == *key).ok_or_else(|| {
                    let fail = Fail::usage(
                        format!("there is no key `{key}`"),
                        "it is not a setting of the nodes or of the cluster",
                    );
                    match nearest(key, lines.iter().map(|line| line.key.key.as_str())) {
                        Some(near) => fail.next(format!("did you mean `{near}`?")),
                        None => fail.next(ctx.command("config show")),
                    }
                })?],
            };
            let document: Vec<serde_json::Value> = chosen
                .iter()
                .map(|line| {
                    json!({ "key": line.key.key, "value": line.value, "unscaled": line.unscaled,
                            "origin": line.origin.to_string(), "default": line.key.default, "about": line.key.about,
                            "variable": variable(&line.key.key) })
                })
                .collect();
            ctx.say.result("config-explain", json!({ "running": up, "config": document }), || {
                let head = match up {
                    true => "The nodes run with these values:",
                    false => "The cluster is down. The next `plait up` gives the nodes these values:",
                };
                let row = |line: &&Line| {
                    vec![
                        line.key.key.clone(),
                        line.shown(),
                        format!("from {}", line.origin),
                        line.key.about.clone(),
                    ]
                };
                format!("{head}\n{}", say::table(&chosen.iter().map(row).collect::<Vec<_>>()))
            });
        }
        ConfigVerb::Check => unreachable!("it was answered above"),
    }
    Ok(())
}
