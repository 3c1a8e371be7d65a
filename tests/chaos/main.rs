//! The promise of Plait on real processes: SQL, the cache and the files go on through a fault, and lose no confirmed write.
//!
//! These tests need no root, no FUSE and no other program. `./tests/run` runs those at the top, and `cargo test` runs all.
//! The module `users_timing` has each kind of fault once more, at the timing that users have and alone on the machine.

mod writers;

use plait_tests::cluster::Cluster;
use plait_tests::wait;
use std::time::Duration;
use writers::Writers;

const WAIT_MAX: Duration = Duration::from_secs(120);

/// Runs commands of `plait`. In them `LEADER` is the node that led before the fault, and `OTHERS` are the two others.
struct Operator<'a> {
    cluster: &'a Cluster,
    leader: u8,
}

impl Operator<'_> {
    #[track_caller]
    fn types(&self, line: &str) {
        let others = format!("n{},n{}", self.leader % 3 + 1, (self.leader + 1) % 3 + 1);
        let line = line.replace("LEADER", &format!("n{}", self.leader)).replace("OTHERS", &others);
        self.cluster.plait(&line.split(' ').collect::<Vec<_>>()).ok();
    }

    fn awaits_another_leader(&self) {
        wait::until("another node leads", WAIT_MAX, || match self.cluster.leader() {
            leader if leader == self.leader => Err(format!("n{leader} still leads")),
            _ => Ok(()),
        });
    }
}

/// Writes to all three services before, during and after a fault. Then each node must have every confirmed write.
fn survives(cluster: Cluster, fault: impl FnOnce(&Operator), mend: &[&str]) {
    cluster.start();
    let operator = Operator { cluster: &cluster, leader: cluster.leader() };

    let written = Writers::run(&cluster, |writers| {
        writers.are_confirmed();
        fault(&operator);
        writers.are_confirmed();

        mend.iter().for_each(|line| operator.types(line));
        cluster.note();
        writers.are_confirmed();
    });

    cluster.whole();
    written.are_on_each_node(&cluster);
    cluster.down();
}

/// A fault that costs the leader its lead.
fn deposing(line: &str) -> impl FnOnce(&Operator) {
    move |operator| {
        operator.types(line);
        operator.awaits_another_leader();
    }
}

fn power_cut(operator: &Operator) {
    operator.types("power-off site");
    operator.types("up");
}

#[test]
fn all_services_survive_a_kill_of_the_leader() {
    survives(Cluster::new("kill"), deposing("kill LEADER"), &["start LEADER"]);
}

#[test]
fn all_services_survive_that_the_leader_is_cut_off() {
    survives(Cluster::new("cut"), deposing("cut LEADER|OTHERS"), &["heal"]);
}

#[test]
fn all_services_survive_a_power_cut_of_all_nodes() {
    survives(Cluster::new("power"), power_cut, &[]);
}

mod users_timing {
    use super::*;

    fn survives_alone(fault: impl FnOnce(&Operator), mend: &[&str]) {
        survives(Cluster::alone("timing"), fault, mend);
    }

    #[test]
    fn a_kill() {
        survives_alone(deposing("kill LEADER"), &["start LEADER"]);
    }

    #[test]
    fn a_stop() {
        survives_alone(deposing("stop LEADER"), &["start LEADER"]);
    }

    #[test]
    fn a_pause() {
        survives_alone(deposing("pause LEADER"), &["resume LEADER"]);
    }

    #[test]
    fn a_power_cut() {
        survives_alone(power_cut, &[]);
    }

    #[test]
    fn a_lost_disk() {
        survives_alone(deposing("kill LEADER"), &["wipe LEADER", "start LEADER"]);
    }

    #[test]
    fn a_cut() {
        survives_alone(deposing("cut LEADER|OTHERS"), &["heal"]);
    }

    #[test]
    fn a_slow_link() {
        survives_alone(|operator| operator.types("slow LEADER-OTHERS --delay 20ms --jitter 10ms"), &["heal"]);
    }

    #[test]
    fn a_lossy_link() {
        survives_alone(|operator| operator.types("drop LEADER>OTHERS --loss 10%"), &["heal"]);
    }

    #[test]
    fn a_narrow_link() {
        survives_alone(|operator| operator.types("throttle LEADER-OTHERS --rate 1mbit"), &["heal"]);
    }

    #[test]
    fn a_wrong_clock() {
        survives_alone(|operator| operator.types("clock LEADER +1h"), &["heal"]);
    }

    #[test]
    fn a_full_disk() {
        survives_alone(deposing("full-disk LEADER"), &["heal"]);
    }

    #[test]
    fn a_slow_disk() {
        survives_alone(deposing("slow-disk LEADER --delay 1s"), &["heal"]);
    }
}
