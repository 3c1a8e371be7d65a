//! Hands a door's connection to a tap, which reads its requests and can make one fail.

use super::{LOGIN_BYTES, Open};
use crate::slot::Slot;
use plait_aim::sql::Begun;
use plait_aim::{Connection, Ending, Service};
use plait_proto::doors;
use plait_proto::relay::Carried;
use std::cell::RefCell;
use std::task::Poll;
use tokio::net::TcpStream;

impl Open {
    pub(super) fn service(&self) -> Service {
        if std::ptr::eq(self.passage.to, &doors::CACHE) { Service::Cache } else { Service::Sql }
    }

    pub(super) fn is_tapped(&self) -> bool {
        self.supervisor.aims.taps.are_wanted(self.service())
    }

    /// True while new connections belong to the second run of a race.
    pub(super) fn is_for_second_run(&self) -> bool {
        self.service() == Service::Sql && self.supervisor.aims.taps.is_held()
    }

    /// Replaces the main node by another one for the second run of a race, as a second web server would have.
    pub(super) fn beside_race(&self, main: (Slot, u64)) -> (Slot, u64) {
        let other = main.0.others().find(|slot| self.is_for_second_run() && self.is_running(*slot));
        other.map_or(main, |slot| (slot, self.routes.borrow().ended[slot.at()]))
    }

    /// Ends when a fault is aimed at SQL, if a tap can't read the connection whose client has begun with `login`.
    /// It is polled after each of the client's bytes.
    pub(super) async fn hidden_from_aim(&self, login: &RefCell<Vec<u8>>) {
        let has_login = || if login.borrow().len() == LOGIN_BYTES { Poll::Ready(()) } else { Poll::Pending };
        std::future::poll_fn(|_| has_login()).await;
        if self.service() == Service::Cache || !Begun::is_hidden(&login.borrow()) {
            std::future::pending::<()>().await;
        }
        let _ = self.supervisor.aims.hidden.subscribe().changed().await;
    }

    pub(super) async fn tap(
        &self,
        client: &mut TcpStream,
        node: TcpStream,
        slot: Slot,
        begun: Option<Begun>,
    ) -> std::io::Result<Carried> {
        let (supervisor, port) = (&self.supervisor, node.local_addr()?.port());
        let connection = Connection::new(
            &supervisor.aims.taps,
            port,
            Box::new(move |fired| Box::pin(supervisor.clone().fire(fired, slot))),
        );

        let ending = match self.service() {
            Service::Sql => plait_aim::sql::carry(connection, client, node, begun).await,
            Service::Cache => plait_aim::cache::carry(connection, client, node).await,
        };
        Ok(if ending == Ending::NodeLeft { Carried::Closed } else { Carried::Left })
    }
}
