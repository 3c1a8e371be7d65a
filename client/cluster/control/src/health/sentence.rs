//! Puts a reading into one or two sentences.

use super::{Level, ServiceReading, States};
use crate::account::Account;
use crate::fail::Finding;
use crate::faults;
use crate::ops::findings;
use crate::real::health::Report;
use crate::slot::Slot;
use crate::supervise::talk::NodeState;
use plait_words::notice::{NOT_REDUNDANT, OUT_OF_SIGHT, Seen};

/// The exit code of a node whose directory was deleted while it ran.
const DIRECTORY_GONE: i32 = 74;

/// The sentence for an operator, and that for somebody who watches an application. The latter has the `next` step
/// unless the nodes' states explain all, because the console has a button for those.
pub(super) fn both(
    states: &States,
    level: Level,
    services: &[ServiceReading],
    findings: &[Finding],
    next: Option<&String>,
) -> (String, String) {
    let serious = findings.iter().find(|finding| finding.serious).map(|finding| finding.found.as_str());
    let withheld = services.iter().find(|it| !it.observed).and_then(|it| it.cause.as_deref());
    let has_majority = states.claim_writes(states.services.files.service());

    let of_nodes = states.services.share_one_log()
        && match level {
            Level::Down => !has_majority && services.iter().any(|it| it.service == "files" && !it.available),
            _ => has_majority && serious.is_none() && withheld.is_none(),
        };
    if of_nodes {
        let seen: Vec<Seen> =
            states.view.own(&states.accounts).iter().map(|account| seen(states, account)).collect();
        let (_, notice) =
            plait_words::notice::notice(&seen, !states.view.faults.is_empty(), level != Level::Down);
        return (nodes(states, level), notice);
    }

    let parts = match level {
        Level::Down => {
            vec![refusals(services), serious.map_or_else(|| first_cause(states, services), str::to_owned)]
        }
        _ if serious.is_some() || withheld.is_some() => {
            serious.into_iter().chain(withheld).map(str::to_owned).collect()
        }
        _ => vec![servers(states, services)],
    };
    let word = match level {
        Level::Good => "Available",
        Level::Impaired => "Impaired",
        Level::Down => "Not available",
    };
    let sentence = format!("{word}: {}", parts.join(" "));
    let next = next.map_or_else(String::new, |next| format!(" Next: {next}"));
    (sentence.clone(), sentence + &next)
}

fn list(words: &[&str]) -> String {
    words.join(" and ").replacen(" and ", ", ", words.len().saturating_sub(2))
}

fn names(slots: &[Slot], between: &str) -> String {
    slots.iter().map(Slot::to_string).collect::<Vec<_>>().join(between)
}

/// Names the services that confirm no write.
fn refusals(services: &[ServiceReading]) -> String {
    let refusing =
        services.iter().zip(["the database", "the cache", "the files"]).filter(|(it, _)| !it.available);
    format!("no write to {} is acknowledged.", list(&refusing.map(|(_, name)| name).collect::<Vec<_>>()))
}

/// Explains a refusal that no finding does: by the servers that are out, by the faults, or by the client's error.
fn first_cause(states: &States, services: &[ServiceReading]) -> String {
    let mut refusing = services.iter().zip(states.services.all()).filter(|(it, _)| !it.available);
    let Some((reading, provider)) = refusing.next() else { return String::new() };
    if !states.claim_writes(provider.service()) {
        return states
            .report(provider.service())
            .map_or_else(|| format!("There is no majority: {}.", others(states)), Report::sentence);
    }

    let faults: Vec<&str> = states.view.faults.iter().map(|fault| fault.text.as_str()).collect();
    let standing = if faults.is_empty() {
        String::new()
    } else {
        format!(" These faults are active: {}.", faults.join("; "))
    };
    format!(
        "A test write has not succeeded: {}.{standing}",
        reading.cause.as_deref().unwrap_or_default().trim_end_matches('.')
    )
}

/// One sentence for each real service, and one for Plait's own.
fn servers(states: &States, services: &[ServiceReading]) -> String {
    let is_own =
        |(_, provider): &(_, &dyn crate::service::Provider)| states.report(provider.service()).is_none();
    let own: Vec<&str> =
        services.iter().zip(states.services.all()).filter(is_own).map(|(it, _)| it.service).collect();
    let place = match &states.serving()[..] {
        [_, _, _] => "on all three nodes".to_owned(),
        [] => "again".to_owned(),
        slots => format!("on {}", names(slots, " and ")),
    };

    let own = (!own.is_empty()).then(|| format!("Plait serves {} {place}.", list(&own)));
    let faults = (!states.view.faults.is_empty()).then(|| "A fault is active.".to_owned());
    states.reports.iter().map(Report::sentence).chain(own).chain(faults).collect::<Vec<_>>().join(" ")
}

/// Says of each node that does not serve why that is so.
fn others(states: &States) -> String {
    let serving = states.serving();
    let out = |account: &Account| {
        let node = states.view.node(account.slot);
        let how = match node.state {
            NodeState::Running if account.serves() => "is cut off and is about to refuse".into(),
            NodeState::Running if account.answered() => format!("refuses: {}", account.why_not()),
            NodeState::Running => "does not answer".into(),
            NodeState::Crashed if node.restarts => "is down and about to be started again".into(),
            other => format!("is {}", other.word()),
        };
        format!("{} {how}", account.slot)
    };
    let own = states.view.own(&states.accounts).iter();
    own.filter(|account| !serving.contains(&account.slot)).map(out).collect::<Vec<_>>().join("; ")
}

/// The sentence for a cluster whose level the states of its nodes explain.
fn nodes(states: &States, level: Level) -> String {
    let (view, serving, others) = (&states.view, states.serving(), others(states));
    let leader = serving.iter().find(|slot| states.accounts[slot.at()].leads());
    let (on, led) =
        (names(&serving, ", "), leader.map_or_else(String::new, |leader| format!(" ({leader} leads)")));

    match serving.len() {
        1 if states.is_out_of_sight() => format!("Available on {on}{led}: {others}. {OUT_OF_SIGHT}"),
        0 if states.is_out_of_sight() => format!("Not available from this machine: {others}. {OUT_OF_SIGHT}"),
        1 if view.nodes.len() == 1 => format!("Available on n1, the only node. {NOT_REDUNDANT}"),
        3 if level == Level::Good => {
            format!("Available: all three nodes serve{led}. {}", findings::outlook(&states.accounts))
        }
        3 => format!("Available, but impaired: all three nodes serve{led}, and a fault is active."),
        2 => format!("Available on {on}{led}: {others}. One more failure stops the cluster."),
        1 => format!(
            "Not available: {on} alone is no majority; {others}. Acknowledged writes are safe on two disks, but the cluster needs two nodes to go on."
        ),
        _ if view.nodes.iter().any(|node| node.exit_code == Some(DIRECTORY_GONE) && !node.state.up()) => {
            format!("Not available: {others}.")
        }
        _ => format!("Not available: {others}. The nodes' data is still on their disks."),
    }
}

fn seen(states: &States, account: &Account) -> Seen {
    let (slot, standing) = (account.slot, &states.view.faults);
    let disk = faults::disk(standing, slot);
    Seen {
        slot,
        process: states.view.node(slot).state.word(),
        answers: account.answered(),
        serves: account.serves(),
        is_cut_off: faults::is_cut_off(standing, slot),
        has_full_disk: disk.full,
        has_slow_disk: disk.sync_ms > 0,
        has_wrong_clock: faults::shift(standing, slot) != 0,
    }
}
