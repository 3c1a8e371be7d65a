//! Gives each test its own blocks of 100 ports, also if tests run in several processes.
//!
//! Free ports prove nothing, because those of a cluster that is down are free too. So a test holds a UDP socket
//! at the first port of each of its blocks. The kernel releases it when the test ends.

use crate::turn::{Company, Turn};
use crate::wait;
use std::net::{TcpListener, UdpSocket};
use std::time::Duration;

const BLOCK: u16 = 100;
/// The blocks lie above those that `plait up` chooses, and below those of the console's tests.
const LOWEST: u16 = 16_300;
const COUNT: u16 = 117;
/// On a machine with many cores, `cargo test` runs more tests at once than there are blocks.
const WAIT_MAX: Duration = Duration::from_secs(900);

pub struct Ports {
    /// The first port.
    pub base: u16,
    _held: Vec<UdpSocket>,
    _turn: Turn,
}

impl Ports {
    /// Takes this number of adjacent blocks. It first waits for the test's turn, because a test with ports runs servers.
    pub fn take(blocks: u16) -> Ports {
        let turn = Turn::take(Company::Shared);
        let hold = |base: u16| UdpSocket::bind(("127.0.0.1", base)).ok().filter(|_| are_free(base));
        // Tests begin at different blocks, so that a block rests after its use.
        let (choices, first) = (COUNT - blocks + 1, (std::process::id() % 1000) as u16);
        let (base, held) =
            wait::until("blocks of 100 ports between 16300 and 28000 are free", WAIT_MAX, || {
                let mut bases = (0..choices).map(|n| LOWEST + (first + n) % choices * BLOCK);
                let taken = bases.find_map(|base| {
                    Some((base, (0..blocks).map(|n| hold(base + n * BLOCK)).collect::<Option<_>>()?))
                });
                taken.ok_or_else(|| "all are taken".to_owned())
            });
        Ports { base, _held: held, _turn: turn }
    }
}

/// True if nothing listens in the block that begins at `base`.
pub fn are_free(base: u16) -> bool {
    (base..base + BLOCK).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok())
}
