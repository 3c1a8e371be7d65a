//! A verification and a restore start clusters for a moment. A client must never reach one, because its writes would be lost.

use super::{Home, LIMIT};
use plait_tests::ports::are_free;
use plait_tests::wait;
use std::collections::BTreeSet;
use std::net::TcpStream;

/// The place of the SQL front door in a block of ports.
const DOOR: u16 = 6;

/// Runs a command, and returns those of these blocks whose front door has opened meanwhile.
fn opened_by(home: &Home, words: &[&str], bases: &[u16]) -> BTreeSet<u16> {
    let is_open = |base: &&u16| TcpStream::connect(("127.0.0.1", **base + DOOR)).is_ok();
    let mut opened = BTreeSet::new();
    std::thread::scope(|scope| {
        let command = scope.spawn(|| home.plait(words).ok());
        wait::until("the command ends", LIMIT, || {
            let has_ended = command.is_finished();
            opened.extend(bases.iter().filter(is_open));
            if has_ended { Ok(()) } else { Err("it runs".to_owned()) }
        });
    });
    opened
}

#[test]
#[ignore = "nightly"]
fn a_passing_cluster_takes_the_ports_of_no_cluster_that_is_down() {
    let Some(home) = Home::up() else { return };
    home.create();
    home.plait(&["down"]).ok();
    // The next block may be that of a cluster in another data directory.
    let (own, next) = (home.base, home.base + 100);

    assert_eq!(opened_by(&home, &["backup", "verify", "latest"], &[own, next]), BTreeSet::new());
    assert!(are_free(own));

    let replace = ["backup", "restore", "latest", "--replace"];
    assert_eq!(opened_by(&home, &replace, &[own, next]), BTreeSet::from([own]));
}
