//! A sweep's connection to the front doors. When it ends, they only pass bytes again.

use super::{Ask, down};
use crate::fail::{Fail, Res};
use crate::home::Place;
use plait_aim::{Look, Order, Record};
use plait_proto::local;
use serde::Serialize;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

/// Longest wait for an answer. The supervisor may be busy with a client that sends without a pause.
const ANSWER_MAX: Duration = Duration::from_secs(30);

pub struct Doors(BufReader<UnixStream>);

impl Doors {
    /// Closes the doors' connections, and lets them read the new ones. Each SQL session begins with `setup`.
    pub async fn direct(place: &Place, setup: &str) -> Res<Doors> {
        let mut doors =
            Doors(BufReader::new(local::connect(&place.socket()).await.map_err(|_| down(place))?));
        doors.exchange(&Ask::Sweep { setup: setup.to_owned() }).await.map(|_| doors)
    }

    async fn exchange(&mut self, question: &impl Serialize) -> Res<(Look, Option<Record>)> {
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
            Fail::state("the front doors do not follow the sweep", why).next("plait down, then plait up")
        })
    }

    pub async fn order(&mut self, order: Order) -> Res<Look> {
        Ok(self.exchange(&order).await?.0)
    }

    /// Ends the present run, and returns its requests.
    pub async fn take(&mut self) -> Res<Record> {
        Ok(self.exchange(&Order::Take).await?.1.unwrap_or_default())
    }
}
