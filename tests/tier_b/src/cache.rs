//! A client of the cache: it increments a counter through any node, and reads the counter on any replica.
//!
//! The returned values must never decrease, and never exceed the number of increments sent.

use crate::clients::{NODES, Shared};
use plait_base::Draws;
use plait_wire::resp::Answer;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};
use turmoil::net::TcpStream;

pub const PRIMARY_PORT: u16 = 6379;
pub const REPLICA_PORT: u16 = 6380;
const PATIENCE: Duration = Duration::from_millis(500);
/// Number of answers that the client must get after the last fault.
const LAST_ANSWERS: u32 = 12;

pub async fn count(seed: u64, shared: Shared) -> turmoil::Result {
    let mut draws = Draws::new(seed, "cache", 0);
    let (mut seen, mut sent, mut last_answers) = (0, 0, 0);
    while last_answers < LAST_ANSWERS {
        sleep(Duration::from_millis(draws.below(100))).await;
        let (node, writes) = (*draws.pick(&NODES), draws.chance(500));
        let (port, command) = if writes { (PRIMARY_PORT, "INCR n") } else { (REPLICA_PORT, "GET n") };
        sent += i64::from(writes);
        let Ok(Some(n)) = timeout(PATIENCE, ask(node, port, command)).await else { continue };
        if !(seen + i64::from(writes)..=sent).contains(&n) {
            let why = format!(
                "{node} answers {n} to {command}, after {seen} was seen and {sent} increments were sent"
            );
            shared.book().violations.push(why);
        }
        seen = n;
        last_answers += u32::from(shared.book().faults_over);
    }
    Ok(())
}

/// Returns the counter's value. `None`: the command was refused, or the connection broke.
async fn ask(node: &str, port: u16, command: &str) -> Option<i64> {
    let mut stream = TcpStream::connect((node, port)).await.ok()?;
    stream.write_all(format!("AUTH plait\r\n{command}\r\n").as_bytes()).await.ok()?;
    let mut bytes = Vec::new();
    while stream.read_buf(&mut bytes).await.ok()? > 0 {
        match Answer::all(&bytes).expect("a node answers in RESP2").get(1) {
            Some(Answer::Nil) => return Some(0),
            Some(answer) => return answer.number(),
            None => {}
        }
    }
    None
}
