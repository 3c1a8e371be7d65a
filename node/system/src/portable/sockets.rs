//! `lsof` lists only open sockets, of this user's processes. A socket's id is the pid of its process.

use super::lsof;
use crate::sockets::{Seen, State, Tcp};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

fn address(text: &str) -> Option<SocketAddr> {
    let found: SocketAddr = text.replace('*', "0.0.0.0").parse().ok()?;
    Some(SocketAddr::new(found.ip().to_canonical(), found.port()))
}

fn list(selection: &[&str]) -> Vec<Tcp> {
    let lines = lsof(selection, "nT");
    let socket = |pair: &[(u32, String)]| {
        let (name, state) = (pair[0].1.strip_prefix('n')?, pair[1].1.strip_prefix("TST=")?);
        let (own, peer) = name.split_once("->").unwrap_or((name, ""));
        let state = match state {
            "LISTEN" => State::Listening,
            "ESTABLISHED" => State::Established,
            _ => State::Other,
        };
        Some(Tcp { own: address(own)?, peer: address(peer), state, id: pair[0].0.into() })
    };
    lines.windows(2).filter_map(socket).collect()
}

pub fn tcp() -> impl Iterator<Item = Tcp> {
    list(&["-iTCP", "-Ts"]).into_iter()
}

pub fn held_by(pid: u32) -> BTreeSet<u64> {
    [pid.into()].into()
}

/// Unix sockets don't count.
pub fn listens(pid: u32) -> bool {
    list(&["-iTCP", "-Ts", "-p", &pid.to_string()]).iter().any(|it| it.state == State::Listening)
}

/// `lsof` is too slow for sampling.
pub fn sample(seen: &mut BTreeMap<u64, Seen>) -> bool {
    seen.insert(0, Seen::Forbidden);
    false
}
