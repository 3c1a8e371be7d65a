//! gdnsd as a DNS server, whose answers follow the health of the CDN's points.

use super::{Planner, Role, Unit};
use crate::layout::{Host, port};
use serde_json::json;

pub fn gdnsd(planner: &Planner<'_>, copy: u8) -> Unit {
    let host = Host::Dns(copy);
    let mut unit =
        planner.unit(Role::Dns, &format!("dns{copy}"), None, &planner.tools["gdnsd"], &["-c", ".", "start"]);
    unit.directories = vec!["zones", "run", "state"];
    unit.listening(vec![planner.layout.at(host, port::DNS)])
        .file("config", planner.fill(include_str!("../../templates/gdnsd.conf"), json!({ "ip": host.ip() })))
        .file("zones/shop.test", planner.fill(include_str!("../../templates/gdnsd.zone"), json!({})))
}
