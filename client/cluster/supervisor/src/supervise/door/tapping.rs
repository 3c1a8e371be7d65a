//! Hands a door's connection to a tap, which reads its requests and can make one fail.

use super::{LOGIN_BYTES, LOOK_EVERY, Open, listen, log};
use crate::cluster::started_with;
use crate::process::mark::{COMMAND, HELPER, Mark};
use crate::slot::Slot;
use plait_aim::sql::Begun;
use plait_aim::{Client, Connection, Ending, Origin, Service};
use plait_proto::doors;
use plait_proto::relay::Carried;
use plait_proto::tls::{self, TlsAcceptor};
use std::cell::RefCell;
use std::task::Poll;
use tokio::net::{TcpListener, TcpStream};

impl Open {
    pub(super) fn service(&self) -> Service {
        if std::ptr::eq(self.passage.to, &doors::CACHE) { Service::Cache } else { Service::Sql }
    }

    pub(super) fn is_tapped(&self) -> bool {
        self.supervisor.aims.taps.are_wanted(self.service())
    }

    /// Closes the ports until a sweep's outage ends. A client whose connection is accepted would count its attempts from 0 again.
    pub(super) async fn close_for_outage(&self, listeners: Vec<TcpListener>) -> Vec<TcpListener> {
        let addresses: Vec<_> = listeners.into_iter().flat_map(|listener| listener.local_addr()).collect();
        self.supervisor.send_sentinels_away(self.service() == Service::Cache);
        self.supervisor.aims.taps.until_away(self.service(), false).await;
        self.supervisor.send_sentinels_away(false);

        loop {
            match addresses.iter().copied().map(listen).collect() {
                Ok(listeners) => return listeners,
                Err(e) => log(&format!("the {} can't open its port again: {e}", self.passage.door.title)),
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// True while new connections belong to the second run of a race.
    pub(super) fn is_for_second_run(&self) -> bool {
        self.service() == Service::Sql && self.supervisor.aims.taps.is_racing()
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

    /// A tap shows a client the certificate that this node would.
    fn acceptor(&self, slot: Slot) -> Option<TlsAcceptor> {
        let file = |name| started_with(&self.supervisor.read().place, slot, &["sql", name]);
        tls::acceptor(&file("tls_cert")?, &file("tls_key")?).ok()?
    }

    fn origin(&self, client: &TcpStream, node: &TcpStream) -> std::io::Result<Origin> {
        let (from, to) = (client.peer_addr()?.port(), client.local_addr()?.port());
        let role = || Mark::of_sweep(&self.supervisor.read().place.dir()).role_of_client(from, to);
        let client = match self.supervisor.aims.taps.tells_clients_apart().then(role).flatten() {
            None | Some(HELPER) => Client::Other,
            Some(COMMAND) => Client::Command,
            Some(worker) => Client::Worker(worker),
        };

        let is_for_reader = to == self.supervisor.block().reader();
        Ok(Origin { service: self.service(), client, is_for_reader, port: node.local_addr()?.port() })
    }

    pub(super) async fn tap(
        &self,
        client: &mut TcpStream,
        node: TcpStream,
        slot: Slot,
        begun: Option<Begun>,
        is_tls: bool,
    ) -> std::io::Result<Carried> {
        let supervisor = &self.supervisor;
        let connection = Connection::new(
            &supervisor.aims.taps,
            self.origin(client, &node)?,
            Box::new(move |fired| Box::pin(supervisor.clone().fire(fired, slot))),
        );

        let ending = match self.service() {
            Service::Sql => plait_aim::sql::carry(connection, client, node, begun, self.acceptor(slot)).await,
            Service::Cache => {
                let tls = if is_tls { self.acceptor(slot) } else { None };
                plait_aim::cache::carry(connection, client, node, tls).await
            }
        };
        Ok(if ending == Ending::NodeLeft { Carried::Closed } else { Carried::Left })
    }
}
