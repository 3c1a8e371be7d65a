//! A sweep's connection to the front doors. When it ends, they only pass bytes again.

use super::{Ask, down};
use crate::fail::{Fail, Res};
use crate::home::Place;
use plait_aim::{Look, Order, Plan, Record, Settings};
use plait_proto::local;
use serde::Serialize;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

/// Longest wait for an answer. The supervisor may be busy with a client that sends without a pause.
const ANSWER_MAX: Duration = Duration::from_secs(30);

pub struct Doors(BufReader<UnixStream>);

impl Doors {
    /// Closes the doors' connections, and lets them read the new ones.
    pub async fn direct(place: &Place, settings: Settings) -> Res<Doors> {
        let mut doors =
            Doors(BufReader::new(local::connect(&place.socket()).await.map_err(|_| down(place))?));
        doors.exchange(&Ask::Sweep { settings }).await.map(|_| doors)
    }

    async fn exchange(&mut self, question: &impl Serialize) -> Res<(Look, Record)> {
        let (line, mut answer) =
            (serde_json::to_string(question).expect("a question is JSON") + "\n", String::new());
        let talk = async {
            self.0.write_all(line.as_bytes()).await?;
            self.0.read_line(&mut answer).await
        };
        // A failure leaves the answer incomplete.
        let _ = tokio::time::timeout(ANSWER_MAX, talk).await;

        serde_json::from_str(&answer).map_err(|_| {
            let why = "the cluster's supervisor has ended, does not answer, or is of an older release";
            Fail::state("the proxies do not follow the sweep", why).next("plait down, then plait up")
        })
    }

    pub async fn order(&mut self, order: Order) -> Res<Look> {
        Ok(self.exchange(&order).await?.0)
    }

    /// Begins a run, and returns the record of the one before it.
    pub async fn begin(&mut self, plan: Plan) -> Res<Record> {
        Ok(self.exchange(&Order::Begin(plan)).await?.1)
    }

    /// Returns the record of the present run so far.
    pub async fn read(&mut self) -> Res<Record> {
        Ok(self.exchange(&Order::Read).await?.1)
    }
}
