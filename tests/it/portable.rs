//! What a user without Linux is told. `tests/run portable` runs this with the forms that macOS has.

use plait_system::IS_LINUX;
use plait_tests::cluster::Cluster;

#[test]
fn what_needs_linux_is_refused_by_name_with_a_way_round() {
    let cluster = Cluster::new("portable");
    // The path of its sockets is too long for an address.
    let home = format!("PLAIT_HOME=\"$PLAIT_HOME/{}\"", "long".repeat(30));
    let started = cluster
        .shell(&format!(
            "export {home}; plait up && plait kill leader && plait wait --for available; plait down"
        ))
        .ok();
    assert!(started.out.contains("is available"), "{started}");
    assert_eq!(started.out.contains("the mount needs Linux. Use `plait files`"), !IS_LINUX, "{started}");
    if IS_LINUX {
        return;
    }

    for command in ["plait up --real sql", "plait site up"] {
        let refusal = cluster.shell(command).refused(5).err;
        assert!(
            refusal.contains("needs Linux") && refusal.contains("container image"),
            "{command}: {refusal}"
        );
    }
}
