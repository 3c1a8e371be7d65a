//! Runs a workload's transactions in a gRPC session: sends each statement and returns its answer.

use plait_library::Done;
use plait_library::Error;
use plait_library::Value;
use plait_library::{Client, Session};
use plait_load::{Answer, End, Got, Next, Run, Txn};

/// A session on one node.
pub(super) struct Connection {
    session: Session,
    state: plait_load::Session,
}

impl Connection {
    pub(super) async fn open(client: &Client) -> Result<Connection, Error> {
        Ok(Connection { session: client.session().await?, state: plait_load::Session::default() })
    }

    /// Runs one transaction to its end. If the result is not `reusable`, this connection must be dropped.
    pub(super) async fn take(&mut self, txn: Txn) -> End {
        let mut run = Run::new(txn);
        let mut answer = None;
        loop {
            match run.next(&mut self.state, answer.take()) {
                Next::Send(text) => answer = Some(self.ask(&text).await),
                Next::End(end) => return end,
            }
        }
    }

    /// Runs one statement.
    pub(super) async fn ask(&mut self, text: &str) -> Answer {
        match self.session.sql(text).await {
            Ok(done) => Answer::Done(got(done)),
            Err(Error::Refused { code, message, .. }) => {
                Answer::Refused { code: u16::try_from(code).unwrap_or(u16::MAX), text: message }
            }
            Err(error) => Answer::Lost(error.to_string()),
        }
    }
}

fn got(done: Done) -> Got {
    let result = done.results.into_iter().next_back().unwrap_or_default();
    let cell = |value: Value| (value != Value::Null).then(|| value.to_string());
    Got {
        rows: result.rows.into_iter().map(|row| row.into_iter().map(cell).collect()).collect(),
        affected: result.affected,
        insert_id: u64::try_from(result.insert_id).unwrap_or_default(),
    }
}
