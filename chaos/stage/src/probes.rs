//! The experiments of `plait probe` on the simulated clock.

use crate::MS;
use crate::clients::{Client, PATIENCE_NS};
use crate::loads::{Load, Tally};
use crate::stage::{Hand, Stage};
use plait_base::Slot;
use plait_load::probes::{Counter, sale, write};
use plait_load::{Service, Workload};
use plait_words::fail::Res;
use serde_json::{Value, json};

/// Waits until both nodes have applied all writes so far. A node that reads locally may be behind.
async fn settle(hand: &Hand, nodes: [Slot; 2]) {
    let newest = hand.look().watch.seqnos[plait_base::Room::Store.at()];
    hand.until_true(PATIENCE_NS, |stage| {
        nodes.iter().all(|slot| stage.status(*slot).is_some_and(|it| it.seqno.0 >= newest))
    })
    .await;
}

async fn begin(hand: &Hand, nodes: [Slot; 2]) -> Res<[Client; 2]> {
    let mut both = nodes.map(|slot| Client::new(Service::Sql, Some(slot)));
    both[0].prepare(hand, Counter(Service::Sql).schema()).await?;
    settle(hand, nodes).await;
    Ok(both)
}

async fn read(hand: &Hand, client: &mut Client) -> Res<u64> {
    Ok(client
        .insist(hand, || Counter(Service::Sql).last_reads().remove(0))
        .await?
        .as_u64()
        .unwrap_or_default())
}

pub async fn reads(hand: &Hand, writer: Slot, reader: Slot, rounds: u64) -> Res<Value> {
    let (mut both, mut stale, mut times) =
        (begin(hand, [writer, reader]).await?, 0, [Vec::new(), Vec::new()]);
    for round in 1..=rounds {
        let began_ns = hand.now();
        both[0].insist(hand, || write(round)).await?;
        let written_ns = hand.now();
        stale += u64::from(read(hand, &mut both[1]).await? < round);
        times[0].push(written_ns - began_ns);
        times[1].push(hand.now() - written_ns);
    }
    both.iter_mut().for_each(|client| client.close(hand));
    let [write_ms, read_ms] = times.map(|mut ns| *ns.select_nth_unstable(rounds as usize / 2).1 as f64 / 1e6);
    let done = format!("{stale} of {rounds} reads on {reader} missed what {writer} had just acknowledged");
    Ok(json!({ "done": done, "rounds": rounds, "stale": stale, "write_ms": write_ms, "read_ms": read_ms }))
}

pub async fn cashiers(hand: &Hand, nodes: [Slot; 2], tries: u64) -> Res<Value> {
    let [mut one, other] = begin(hand, nodes).await?;
    // A long thought lets the other cashier's sale arrive between a read and its write.
    let both = [(one.clone(), [40, 0, 3]), (other, [0, 0, 30])].map(|(mut client, thoughts_ms)| {
        hand.spawn(async move |hand| -> Res<u64> {
            let mut tally = Tally::default();
            for ms in thoughts_ms.into_iter().cycle().take(tries as usize) {
                tally.add(client.run(&hand, sale(), ms * MS).await?.outcome);
            }
            client.close(&hand);
            Ok(tally.yes)
        })
    });
    let mut confirmed = 0;
    for cashier in both {
        confirmed += hand.join(cashier).await?;
    }
    settle(hand, nodes).await;
    let shown = read(hand, &mut one).await?;
    one.close(hand);
    let done = format!("{confirmed} of {} sales were acknowledged, and the counter shows {shown}", 2 * tries);
    Ok(
        json!({ "done": done, "tries": 2 * tries, "confirmed": confirmed, "shown": shown, "lost": confirmed.saturating_sub(shown) }),
    )
}

/// Database 1 is `async` while it counts.
pub async fn cache(hand: &Hand, span_ns: u64) -> Res<Value> {
    let is_async = |stage: &Stage| {
        Slot::ALL
            .iter()
            .filter_map(|slot| stage.status(*slot))
            .any(|it| it.cache.async_databases & 1 << 1 != 0)
    };
    if is_async(&hand.look()) {
        return count_in_both(hand, span_ns).await;
    }

    let set_mode = async |mode: &str| {
        Client::new(Service::Cache, None).prepare(hand, vec![format!("CONFIG SET repl-ack 1:{mode}")]).await
    };
    set_mode("async").await?;
    let counted = count_in_both(hand, span_ns).await;
    set_mode("quorum").await.and(counted)
}

async fn count_in_both(hand: &Hand, span_ns: u64) -> Res<Value> {
    let (mut loads, mut databases) = (Vec::new(), Vec::new());
    for database in [0, 1] {
        let mut client = Client::new(Service::Cache, None);
        client.database = database;
        loads.push(Load::prepare(hand, Box::new(Counter(Service::Cache)), client, |_| {}).await?);
    }
    loads.iter_mut().for_each(|load| load.start(hand, 1, false, 10 * MS, span_ns));
    for load in loads {
        let (Tally { yes, unknown, .. }, _, shown) = load.finish(hand).await?;
        let lost = yes.saturating_sub(shown.as_u64().unwrap_or_default());
        databases.push(json!({ "confirmed": yes, "unknown": unknown, "shown": shown, "lost": lost }));
    }
    let done = format!(
        "acknowledged increments that are lost: {} in database 0, and {} in database 1",
        databases[0]["lost"], databases[1]["lost"]
    );
    Ok(json!({ "done": done, "databases": databases }))
}
