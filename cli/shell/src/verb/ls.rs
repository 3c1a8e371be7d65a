//! `plait ls` lists the clusters in the data directory, and says whether each is up.

use crate::cli::Ctx;
use crate::say;
use plait_control::cluster::Cluster;
use plait_control::fail::Res;
use plait_control::home::{self, Place};
use plait_control::supervise::talk;
use serde_json::json;

pub async fn run(ctx: &Ctx) -> Res<()> {
    let home = &ctx.place.home;
    let mut rows =
        vec![["name", "state", "port base", "nodes running", "directory"].map(str::to_owned).to_vec()];
    let mut list = Vec::new();
    for name in home::names(home) {
        let Ok(place) = Place::new(home.clone(), &name) else { continue };
        let base = Cluster::load(&place).map(|cluster| cluster.base).ok();
        let view = talk::view(&place).await.ok();
        let running =
            view.as_ref().map_or(0, |view| view.nodes.iter().filter(|node| node.state.up()).count());
        let state = match (place.is_attached(), view.is_some()) {
            (false, true) => "up",
            (false, false) => "down",
            (true, true) => "attached",
            (true, false) => "detached",
        };
        rows.push(vec![
            name.clone(),
            state.into(),
            base.map_or_else(|| "-".into(), |base| base.to_string()),
            format!("{running} of {}", plait_control::cluster::slots(&place).len()),
            place.dir().display().to_string(),
        ]);
        list.push(json!({ "name": name, "state": state, "port_base": base, "running": running, "directory": place.dir() }));
    }
    let empty = list.is_empty();
    ctx.say.result("ls", json!({ "home": home, "clusters": list }), || {
        if empty {
            format!("No cluster in {}. Make one: {}", home.display(), ctx.command("up"))
        } else {
            say::table(&rows)
        }
    });
    Ok(())
}
