//! `plait chaos list` prints the names that plans and options can use, and what they mean.

use plait_control::text::wrap;
use plait_world::invariant;
use plait_world::plan::{FaultKind, PROFILES, Point};
use plait_world::zoo::Bug;
use serde_json::json;

const WIDTH: usize = 96;

/// The rule that each invariant checks.
const INVARIANTS: &[(&str, &str)] = &[
    ("ack", "a write is acknowledged only after a majority of the disks has it"),
    ("backup", "a backup has all three services as of one instant"),
    ("busy", "while a slow entry is applied, only writes wait"),
    ("cache", "the cache's answers agree with its acknowledged writes and expiries"),
    ("cause", "each error and each closed connection has a fault as its reason"),
    ("chain", "two nodes at the same position of the log have the same state"),
    ("checkpoint", "a checkpoint holds the state at its position"),
    ("commit", "a node applies only committed entries, and its indexes never decrease"),
    ("cost", "with a large cache, checkpoints write less than the log"),
    ("count", "a counter is never stale, never decreases, and is never too high"),
    ("defect", "a client gets no answer that its request can't have"),
    ("exclusion", "of two transactions with conflicting locks, the later one sees the earlier one's writes"),
    ("files", "a read of a file agrees with the acknowledged writes"),
    ("gaps", "the transactions of one node keep each other out by their locks"),
    ("horizon", "a purge of tombstones ends no open transaction"),
    ("ids", "each generated id is in its node's stride, and is given once"),
    ("kernel", "no kernel uses a cached answer about a file that a node has shown as changed"),
    ("leader", "each term has at most one leader"),
    ("lease", "a node with a lease has applied every write that a client may know of"),
    ("ledger", "an acknowledged transaction is never lost, and a refused one has no effect"),
    ("linear", "the reads and writes of a register are linearizable"),
    ("list", "an append-only list only grows, and has each acknowledged number once"),
    ("live", "after the last fault, all nodes serve again within a time limit"),
    ("log", "no node's log outgrows its bound"),
    ("loss", "each loss in an async database of the cache is reported or bounded"),
    ("memory", "a full memory refuses only writes that add data"),
    ("missed", "a write never passes over a matching row in silence"),
    ("model", "each answer is one that a simple model of the service allows"),
    ("names", "no two starts of a node have the same boot epoch"),
    ("objects", "a RENAME is atomic, and only one CREATE of a name is acknowledged"),
    ("one-server", "searches and locks give only results that one server could give"),
    ("open", "a node with an undamaged disk starts"),
    ("orders", "no row exists without the parent that its foreign key names"),
    ("outcome", "a request has its whole effect or none, as its answer says"),
    ("packs", "the acknowledged contents of files survive a power cut"),
    ("panic", "no node panics"),
    ("probe", "a health check succeeds without a fault, and fails on a node that can't serve"),
    ("promise", "a message that calls something durable leaves only after the disk has it"),
    ("queue", "writers that all lock their rows first lose no conflict"),
    ("recovery", "after lost disks, following Plait's error messages brings all nodes back"),
    ("refused", "no node refuses to work with the others or with its own data"),
    ("renewal", "without a fault, no lease expires"),
    ("reseed", "a node with an undamaged disk never asks to be emptied"),
    ("seats", "no two rows have the same value in a unique key"),
    ("silence", "a node's locks are taken only after its death, or a long silence"),
    ("skew", "locking and serializable transactions show no write skew"),
    ("space", "a node's log, checkpoints and file contents fit its disk"),
    ("stall", "two healthy nodes answer promptly, whatever the third one does"),
    ("state", "a node's state equals that of a model which has only applied the log"),
    ("total", "the sum of all accounts is the same in every read"),
    ("whole", "a read sees all of a transaction or nothing of it"),
    ("window", "a node does not send the same piece of a file again and again"),
];

fn print_json() {
    let bug = |bug: &Bug| json!({ "name": bug.name(), "room": bug.room(), "built": bug.built() });
    let value = json!({
        "schema": "plait.chaos-list/1",
        "profiles": PROFILES[..],
        "workloads": plait_world::workload::names(),
        "faults": FaultKind::NAMES,
        "invariants": Vec::from_iter(invariant::NAMES.split(' ')),
        "points": Point::NAMES,
        "bugs": Vec::from_iter(Bug::all().iter().map(bug)),
    });
    println!("{}", serde_json::to_string_pretty(&value).expect("JSON prints"));
}

fn print_names(title: &str, names: &str) {
    let lines: String = wrap(names, WIDTH).lines().map(|line| format!("  {line}\n")).collect();
    println!("{title}\n{lines}");
}

fn print_meanings<'a>(title: &str, rows: impl Iterator<Item = (&'a str, &'a str)>) {
    let lines: String = rows.map(|(name, meaning)| format!("  {name:<18} {meaning}\n")).collect();
    println!("{title}\n{lines}");
}

fn fault_words() -> Vec<&'static str> {
    let mut words = Vec::new();
    for word in FaultKind::NAMES.iter().map(|name| FaultKind::word(name)) {
        if !words.contains(&word) {
            words.push(word);
        }
    }
    words
}

fn print_bugs() {
    let all = Bug::all();
    let built = Vec::from_iter(all.iter().filter(|bug| bug.built()).map(|bug| bug.name()));
    print_names("Planted bugs, for --bug (docs/internals/zoo.md)", &built.join(", "));

    // `cli/programs/dist` looks for these words.
    let others = all.len() - built.len();
    if others > 0 {
        println!("{others} more planted bugs are not in this build. In a checkout, `just zoo` has them.");
    }
}

pub(super) fn list(as_json: bool) {
    if as_json {
        return print_json();
    }

    let workloads = plait_world::workload::names().join(", ");
    print_names("Profiles, for --profile (docs/internals/simulation.md#profiles)", &PROFILES.join(", "));
    print_names("Workloads, for --workload and the `loads` of a plan", &workloads);
    print_names(
        "Faults, for the `faults` of a plan (docs/reference/plans.md#faults)",
        &fault_words().join(", "),
    );

    let points = Point::NAMES.iter().zip(Point::ALL).map(|(name, point)| (*name, point.say()));
    print_meanings("Points, at which the faults `crash_on` and `power_off` hit a node", points);
    print_meanings("Invariants; a run that breaks one is invalid", INVARIANTS.iter().copied());
    print_bugs();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_invariant_has_its_meaning() {
        let explained = Vec::from_iter(INVARIANTS.iter().map(|(name, _)| *name));
        assert_eq!(explained, Vec::from_iter(invariant::NAMES.split(' ')));
    }

    #[test]
    fn the_manual_has_each_fault() {
        let page = include_str!("../../../../docs/reference/plans.md");
        let missing = fault_words().into_iter().filter(|word| !page.contains(&format!("`{word}`")));
        assert_eq!(Vec::from_iter(missing), [""; 0]);
    }
}
