//! Asks each HAProxy how it sees the units behind it.

use super::ASK_MAX;
use crate::layout::Layout;
use plait_control::supervise::Role;
use plait_control::supervise::talk::{NodeState, UnitView};
use std::collections::BTreeMap;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// A unit, as the level in front of it sees it.
#[derive(Debug, Clone, Copy)]
pub struct Seen {
    /// True if every copy of that level sends it requests.
    pub is_up: bool,
    pub requests: u64,
}

/// Sends commands to the HAProxy of a unit, and returns its answer. Without an answer in time, that is empty.
pub fn ask(layout: &Layout, unit: &str, commands: &str) -> impl Future<Output = String> + use<> {
    let (socket, line) = (layout.unit_dir(unit).join("admin.sock"), format!("{commands}\n"));
    let answer = tokio::time::timeout(layout.scaled(ASK_MAX), async move {
        let (mut stream, mut text) = (plait_proto::local::connect(&socket).await?, String::new());
        stream.write_all(line.as_bytes()).await?;
        stream.read_to_string(&mut text).await.map(|_| text)
    });
    async { answer.await.ok().and_then(Result::ok).unwrap_or_default() }
}

/// The units for which a server of an HAProxy stands.
fn units_of(haproxy: &str, backend: &str, server: &str) -> Vec<String> {
    let node = haproxy.split('/').next().unwrap_or_default();
    match backend {
        _ if server == "BACKEND" || server == "FRONTEND" => Vec::new(),
        "cdns" | "balancers" => vec![server.to_owned()],
        _ if backend.starts_with("reads") || backend.starts_with("writes") => {
            vec![format!("{server}/gateway")]
        }
        "web" => vec![format!("{node}/nginx"), format!("{node}/php")],
        "proxy" | "search" | "queue" => vec![format!("{server}/{backend}")],
        _ => Vec::new(),
    }
}

pub async fn seen(layout: &Layout, units: &[UnitView]) -> BTreeMap<String, Seen> {
    let is_haproxy = |role| matches!(role, Role::Network | Role::Balancer | Role::Gateway);
    let mut asked = tokio::task::JoinSet::new();
    for unit in units.iter().filter(|unit| unit.state == NodeState::Running && is_haproxy(unit.role)) {
        let (name, answer) = (unit.name.clone(), ask(layout, &unit.name, "show stat"));
        asked.spawn(async move { (name, answer.await) });
    }
    let mut all: BTreeMap<String, Seen> = BTreeMap::new();
    for (haproxy, text) in asked.join_all().await {
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            // The manual of HAProxy, section 9.1, fixes the order of these columns.
            let fields: Vec<&str> = line.split(',').collect();
            let (Some(requests), Some(status)) = (fields.get(7), fields.get(17)) else { continue };
            for unit in units_of(&haproxy, fields[0], fields[1]) {
                let seen = all.entry(unit).or_insert(Seen { is_up: true, requests: 0 });
                seen.is_up &= status.starts_with("UP");
                seen.requests += requests.parse::<u64>().unwrap_or_default();
            }
        }
    }
    all
}
