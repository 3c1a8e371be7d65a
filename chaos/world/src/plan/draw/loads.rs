//! Draws the workloads of the default profile.

use crate::plan::LoadPlan;
use crate::workload;
use plait_base::Draws;

/// Placeholder for any of [`plait_load::NAMES`].
const RECORDED: &str = "recorded";

pub(super) fn loads(seed: u64) -> Vec<LoadPlan> {
    let mut d = Draws::new(seed, "plan.loads", 0);
    let mut kinds = workload::OF_THE_STORE.to_vec();
    // Each seed has at most one workload whose history is judged as a whole.
    kinds.push(RECORDED);
    let wanted = d.between(2, 3) as usize;
    while kinds.len() > wanted {
        kinds.remove(d.below(kinds.len() as u64) as usize);
    }
    if let Some(recorded) = kinds.iter_mut().find(|kind| **kind == RECORDED) {
        *recorded = *d.pick(&plait_load::NAMES[..]);
    }
    let clients_in_all = *d.pick(&[6, 8, 10]) as u32;
    // A long transaction costs as much as dozens of normal ones. So one client runs all long transactions, and
    // the other workloads share the remaining clients.
    let bulk = u32::from(kinds.contains(&"bulk"));
    let each = (clients_in_all - bulk) / (wanted as u32 - bulk);
    let mut loads: Vec<LoadPlan> = kinds
        .into_iter()
        .map(|kind| {
            let mut d = Draws::new(seed, "plan.load", plait_base::draw::stream(kind));
            let (clients, slower) = if kind == "bulk" { (1, 5) } else { (each, 1) };
            // In the `locks` workload, clients pause longer while they hold a lock. During the pause, the client's node
            // may be cut off and reconnect before the client writes.
            let thinks = if kind == "locks" { [5000, 100_000, 400_000] } else { [500, 3000, 12_000] };
            LoadPlan {
                kind: kind.to_owned(),
                clients,
                keys: *d.pick(&[2, 4, 8]) as u32,
                pause_us: 25_000 * slower * u64::from(clients_in_all) / if kind == "locks" { 3 } else { 1 },
                think_us: *d.pick(&thinks),
                script_per_mille: *d.pick(&[200, 500, 900]),
                read_per_mille: *d.pick(&[200, 350]),
                roam_per_mille: *d.pick(&[50, 500]),
                isolation: plait_load::NAMES.contains(&kind).then(|| {
                    let levels = [
                        "read-committed",
                        "repeatable-read",
                        "repeatable-read",
                        "serializable",
                        "serializable",
                    ];
                    (*d.pick(&levels)).to_owned()
                }),
            }
        })
        .collect();
    // Use a separate random stream, so that the plan's other random choices stay the same.
    let mut d = Draws::new(seed, "plan.tally", 0);
    if d.chance(250) {
        loads.push(LoadPlan {
            kind: "tally".to_owned(),
            clients: 2,
            keys: *d.pick(&[1, 4]) as u32,
            pause_us: 150_000,
            think_us: 1000,
            script_per_mille: 1000,
            read_per_mille: *d.pick(&[200, 500]),
            roam_per_mille: 300,
            isolation: None,
        });
    }
    let mut d = Draws::new(seed, "plan.cache", 0);
    if d.chance(500) {
        loads.push(LoadPlan {
            kind: if d.chance(500) { "cache" } else { *d.pick(&plait_load::CACHE_NAMES) }.to_owned(),
            clients: 3,
            keys: *d.pick(&[2, 4]) as u32,
            pause_us: 80_000,
            think_us: 1000,
            script_per_mille: 1000,
            read_per_mille: *d.pick(&[300, 500]),
            roam_per_mille: 300,
            isolation: None,
        });
    }
    let mut d = Draws::new(seed, "plan.files", 0);
    if d.chance(500) {
        loads.push(LoadPlan {
            kind: "files".to_owned(),
            clients: 3,
            keys: *d.pick(&[1, 3]) as u32,
            pause_us: 150_000,
            think_us: 1000,
            script_per_mille: 1000,
            read_per_mille: *d.pick(&[300, 500]),
            roam_per_mille: 300,
            isolation: None,
        });
    }
    loads.push(LoadPlan {
        kind: "audit".to_owned(),
        clients: 1,
        keys: 1,
        pause_us: 120_000,
        think_us: 1000,
        script_per_mille: 1000,
        read_per_mille: 1000,
        roam_per_mille: 1000,
        isolation: None,
    });
    loads
}
