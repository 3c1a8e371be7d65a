//! The [`Network`] of a cluster of real processes.

use crate::conn::Connection;
use crate::server::{Address, Server};
use plait_control::context::Context;
use plait_control::events;
use plait_control::ops::buyers;
use plait_control::slot::Slot;
use plait_load::Service;
use plait_load::buyers::{UnitState, Units};
use plait_load::client::Network;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const LOGIN_MAX: Duration = Duration::from_secs(30);
/// The states of the units are at most this old. The supervisor records a kill before it sends the signal.
const STATES_AGE_MAX: Duration = Duration::from_millis(1);

/// The record of faults, as it was last read.
#[derive(Default)]
struct Faults {
    checked: Option<Instant>,
    bytes: Option<u64>,
    states: BTreeMap<String, UnitState>,
}

pub struct Sockets {
    ctx: Context,
    /// The wall clock may be set, so it is read only once.
    began: Instant,
    began_wall: Duration,
    faults: RefCell<Faults>,
}

impl Sockets {
    pub fn new(ctx: &Context) -> Sockets {
        let began_wall = Duration::from_micros(events::now_us());
        Sockets { ctx: ctx.clone(), began: Instant::now(), began_wall, faults: RefCell::default() }
    }
}

impl Network for Sockets {
    type Connection = Connection;

    fn now(&self) -> Duration {
        self.began_wall + self.began.elapsed()
    }

    async fn sleep(&self, span: Duration) {
        tokio::time::sleep(span).await;
    }

    /// The connection has no deadline for its answers. The caller sets one.
    async fn connect(&self, service: Service, node: Option<plait_load::Slot>) -> Result<Connection, String> {
        let node = node.map(|node| Slot::ALL[node.at()]);
        let mut server = Server::of(&self.ctx, service, node).map_err(|fail| fail.why)?;
        match &mut server.address {
            Address::Cache { replica, .. } => *replica = None,
            address @ Address::Mount(..) => *address = Address::Files(self.ctx.clone(), node),
            _ => {}
        }

        let mut connection = Connection::open(&server, LOGIN_MAX).await?;
        connection.deadline = Duration::MAX;
        Ok(connection)
    }
}

impl Units for Sockets {
    fn state(&self, name: &str) -> UnitState {
        let mut faults = self.faults.borrow_mut();
        if faults.checked.is_none_or(|checked| checked.elapsed() > STATES_AGE_MAX) {
            faults.checked = Some(Instant::now());

            let bytes = Some(events::record_bytes(&self.ctx.place));
            if faults.bytes != bytes {
                faults.bytes = bytes;
                faults.states = buyers::unit_states(&self.ctx.place);
            }
        }
        faults.states.get(name).copied().unwrap_or_default()
    }
}
