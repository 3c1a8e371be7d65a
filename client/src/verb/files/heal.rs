//! `plait files heal` and `plait files scrub` show how complete and how sound each node's copy of the contents is.

use super::{ASK_MAX, client, refused};
use crate::account;
use crate::cli::Ctx;
use crate::fail::Res;
use crate::say;
use crate::slot::Slot;
use plait_proto::files::v1 as wire;
use serde_json::{Value, json};

/// Shows how many chunks each node still has to fetch. A node always knows which chunks it lacks, because the
/// file tree lists all chunks.
pub(super) async fn heal(ctx: &Ctx) -> Res<()> {
    let accounts = account::all(&ctx.place, ASK_MAX).await;
    let missing = Slot::ALL.map(|slot| accounts[slot.at()].number("files_chunks_missing"));
    let documents: serde_json::Map<String, Value> =
        Slot::ALL.iter().zip(missing).map(|(slot, missing)| (slot.to_string(), missing.into())).collect();
    ctx.say.result("files", json!({ "missing": documents }), || {
        let row = |(slot, missing): (&Slot, Option<u64>)| {
            let text = match missing {
                Some(0) => "complete".to_owned(),
                Some(n) => format!("fetches {} contents from the others", say::count(n)),
                None => "does not answer".to_owned(),
            };
            vec![slot.to_string(), text]
        };
        say::table(&Slot::ALL.iter().zip(missing).map(row).collect::<Vec<_>>())
    });
    Ok(())
}

pub(super) async fn scrub(ctx: &Ctx) -> Res<()> {
    let accounts = account::all(&ctx.place, ASK_MAX).await;
    let mut found = Vec::new();
    for slot in Slot::ALL.into_iter().filter(|slot| accounts[slot.at()].answered()) {
        let reply = client(ctx, slot).await?.scrub(wire::ScrubRequest {}).await;
        found.push((slot, reply.map_err(|status| refused(&status))?.into_inner()));
    }
    let documents = found.iter().map(
        |(slot, scrubbed)| json!({ "node": slot, "contents": scrubbed.chunks, "damaged": scrubbed.damaged }),
    );
    ctx.say.result("files", json!({ "nodes": documents.collect::<Vec<_>>() }), || {
        let row = |(slot, scrubbed): &(Slot, wire::ScrubReply)| {
            let damaged = match scrubbed.damaged {
                0 => "all are sound".to_owned(),
                n => format!("{} were damaged and are fetched again", say::count(n)),
            };
            vec![slot.to_string(), format!("{} contents", say::count(scrubbed.chunks)), damaged]
        };
        say::table(&found.iter().map(row).collect::<Vec<_>>())
    });
    Ok(())
}
