//! `plait site scale` adds and removes web nodes.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::text::counted;
use plait_site::machine::WebNode;
use plait_site::scale::{self, Scaled};
use serde_json::json;

pub async fn run(ctx: &Ctx, web: u8) -> Res<()> {
    let Scaled { added, removed, status, took } = scale::scale(&ctx.control(), web).await?;
    let document = json!({ "web": web, "added": added, "removed": removed, "took_s": took.as_secs_f64(), "status": status });
    ctx.say.result("site-scale", document, || {
        let names = |webs: &[WebNode]| webs.iter().map(WebNode::to_string).collect::<Vec<_>>().join(", ");
        let change = match (added.is_empty(), removed.is_empty()) {
            (false, _) => format!("added {}", names(&added)),
            (_, false) => format!("removed {}", names(&removed)),
            _ => "as before".to_owned(),
        };
        let (tick, count) = (ctx.say.tick(), counted(web.into(), "web node"));
        format!(
            "{tick} The site has {count} beside n1, n2, n3: {change}.  ({})\n  {}",
            say::span(took),
            status.sentence
        )
    });
    Ok(())
}
