//! The supervisor's part in aimed faults: it makes and ends them, and lets a sweep direct the front doors.

use super::talk::{Answer, Ask, Done};
use super::{Supervisor, log};
use crate::fail::{Fail, Res};
use crate::slot::Slot;
use crate::task::spawn_local;
use crate::{home, ports};
use plait_aim::{Aim, Failure, Fired, Order, Service, Settings, Taps};
use plait_library::LinkRule;
use plait_proto::doors;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::watch;

#[derive(Default)]
pub(super) struct Aims {
    pub taps: Taps,
    /// A change closes all connections of the door for SQL, or of that for the cache.
    closings: [watch::Sender<()>; 2],
    /// A change closes the connections of SQL that no tap can take over, such as those with TLS. Each of them subscribes.
    pub hidden: watch::Sender<()>,
}

impl Aims {
    pub fn closings(&self, service: Service) -> watch::Receiver<()> {
        self.closings[service as usize].subscribe()
    }
}

impl Supervisor {
    /// Closes the connections of a front door, and returns their number.
    fn close_door(&self, service: Service) -> usize {
        let door = if service == Service::Sql { &doors::SQL_FRONT } else { &doors::CACHE_FRONT };
        self.aims.closings[service as usize].send_replace(());
        self.read().doors.get(door.name).map_or(0, |view| view.connections)
    }

    /// Lets Sentinels name the proxy as the primary while it reads the cache's requests, and only then.
    pub(super) fn announce_primary(&self) {
        let file = self.read().place.run().join(doors::ANNOUNCED_PRIMARY_FILE);
        let written = match self.aims.taps.are_wanted(Service::Cache) {
            true => home::replace(&file, &ports::local(self.block().front(&doors::CACHE_FRONT)).to_string()),
            false => home::remove(&file),
        };
        written.unwrap_or_else(|fail| log(&fail.what));
    }

    /// Lets Sentinels close each connection, or serve again.
    pub(super) fn send_sentinels_away(&self, are_away: bool) {
        let file = self.read().place.run().join(doors::SENTINELS_AWAY_FILE);
        let written = if are_away { home::replace(&file, "") } else { home::remove(&file) };
        written.unwrap_or_else(|fail| log(&fail.what));
    }

    fn check_no_sweep(&self) -> Res<()> {
        if !self.aims.taps.is_swept() {
            return Ok(());
        }
        Err(Fail::state("a sweep is under way", "it decides which requests fail").next("wait for its end"))
    }

    pub(super) async fn aim(&self, text: String, aim: Aim) -> Res<Answer> {
        self.check_no_sweep()?;

        // A tap can take over a plain connection of SQL between two commands, but none of the cache.
        let closed = match aim.service {
            service if self.aims.taps.are_wanted(service) => 0,
            Service::Cache => self.close_door(Service::Cache),
            Service::Sql => self.aims.hidden.send(()).map_or(0, |()| self.aims.hidden.receiver_count()),
        };
        self.aims.taps.aim(format!("f{}", self.read().faults_made + 1), aim);
        self.announce_primary();

        let mut done: Done = self.make(text, (Vec::new(), LinkRule::default()), Vec::new()).await;
        if closed > 0 {
            let connections = crate::text::counted(closed as u64, "open connection");
            done.text += &format!("; it has closed {connections} that it could not read");
        }
        Ok(Answer::Done(done))
    }

    /// Ends a fault that has met its request on this node. A hold stays until it is healed.
    pub(super) async fn fire(self, fired: Fired, slot: Slot) {
        self.event("aim_fired", None, vec![("id", fired.id.clone()), ("request", fired.shape)]);
        if fired.failure == Failure::Hold {
            return;
        }

        // The end of the node may end the caller.
        let rest = spawn_local(async move {
            let mut asks = vec![Ask::Heal { id: Some(fired.id) }];
            asks.extend(fired.failure.kills_node().then_some(Ask::Kill { slot }));
            for ask in asks {
                if let Err(fail) = self.answer(ask).await {
                    log(&fail.what);
                }
            }
        });
        let _ = rest.await;
    }

    /// Serves a sweep until it leaves, however it does so.
    pub(super) async fn serve_sweep(
        &self,
        settings: Settings,
        read: OwnedReadHalf,
        mut write: OwnedWriteHalf,
    ) {
        if self.check_no_sweep().is_err() || self.read().place.is_attached() {
            return;
        }
        let close_doors = || self.close_door(Service::Sql) + self.close_door(Service::Cache);
        self.aims.taps.begin_sweep(settings, close_doors());
        self.announce_primary();

        let (mut lines, mut order) = (BufReader::new(read).lines(), Some(Order::Look));
        while let Some(asked) = order {
            let line = serde_json::to_string(&self.aims.taps.obey(asked)).expect("an answer is JSON") + "\n";
            if write.write_all(line.as_bytes()).await.is_err() {
                break;
            }
            order = lines.next_line().await.ok().flatten().and_then(|line| serde_json::from_str(&line).ok());
        }

        // No session keeps the sweep's settings.
        self.aims.taps.end_sweep();
        self.announce_primary();
        close_doors();
    }
}
