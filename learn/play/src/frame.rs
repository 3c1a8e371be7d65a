//! Describes the present moment for the page. A whole frame has the console's documents too (`page/types.d.ts`).

use crate::challenge;
use crate::game::Game;
use plait_base::Slot;
use plait_replica::{CacheMode, Reads};
use plait_stage::health::{notice, seen, shift};
use plait_stage::stage::Stage;
use plait_stage::{END_NS, entries, faults, messages, nodes};
use plait_words::faults::{rate_text, signed_text};
use plait_words::text::{self, counted};
use plait_words::writes;
use plait_world::world::net::Rule;
use serde_json::{Value, json};

const EVENTS_SHOWN: usize = 200;

/// The frame has the buyers' requests that have ended after the moment `since_ns`.
pub fn of(game: &Game, is_brief: bool, since_ns: u64) -> Value {
    let (stage, desk) = (&*game.stage(), game.desk());
    let (world, watch) = (&stage.world, &stage.watch);
    let is_over = world.is_over() || stage.now() >= END_NS;
    let mut frame = json!({
        "at": stage.now(), "is_over": is_over, "insides": Slot::ALL.map(|slot| inside(stage, slot)), "messages": messages::json(stage),
        "fingerprint": world.fingerprint(), "shop": stage.shop.json(since_ns),
    });
    if is_brief && !is_over {
        return frame;
    }
    let events = watch.events.iter().rev().zip((0..watch.told).rev()).take(EVENTS_SHOWN).map(|(event, id)| {
        json!({ "id": id.to_string(), "at": event.wall_us as f64 / 1e3, "who": event.who, "name": event.name, "text": event.words() })
    });
    let settings = world.settings();
    frame["whole"] = json!({
        "cluster": cluster(stage, desk.walkthrough.mode()), "log": writes::log(&watch.trails(world, writes::RIBBON)), "points": watch.points,
        "events": events.collect::<Vec<_>>().into_iter().rev().collect::<Value>(), "stories": watch.stories(world),
        "job": stage.job.as_ref().and_then(|job| job.json()), "deeds": desk.deeds, "lab": desk.sitting.as_ref().map(|it| it.json(stage)),
        "switches": { "galera_compat": settings.galera_compat, "cache.classic": settings.cache == Some(CacheMode::Classic) },
        "violations": world.violations(), "found": challenge::found(world), "fingerprint": world.fingerprint(),
    });
    if game.run.setup.scenario.is_some() {
        frame["whole"]["scenario"] = json!(desk.walkthrough);
    }
    frame
}

/// A node's part in the protocol. Of a node that is down, only its disk is left.
fn inside(stage: &Stage, slot: Slot) -> Value {
    let (world, now) = (&stage.world, stage.world.node_now(slot));
    let contents = |entries: &[(u64, u64)]| -> Value {
        entries.iter().map(|(index, term)| stage.watch.entries.text(*index, *term)).collect()
    };

    let inside = world.node(slot).and_then(|node| node.inside(now, entries::SHOWN));
    let Some((inside, status)) = inside.zip(world.look_at(slot).map(|look| look.status)) else {
        let mut entries: Vec<(u64, u64)> = world.on_disk(slot).take(entries::SHOWN as usize).collect();
        entries.reverse();
        let synced = entries.last().map_or(0, |last| last.0);
        return json!({ "role": null, "synced": synced, "entries": entries, "contents": contents(&entries) });
    };

    let ms = |span: std::time::Duration| span.as_millis() as u64;
    json!({
        "role": inside.role, "term": status.term, "vote": inside.vote.map(|slot| slot.to_string()),
        "timer": inside.timer.map(|(left, whole)| [ms(left), ms(whole)]),
        "lease": status.lease_until.map(|until| [ms(until.since(now.mono)), world.plan().limits.lease_ms]),
        "entries": inside.entries, "contents": contents(&inside.entries),
        "synced": status.durable_index, "committed": status.commit_index, "applied": status.applied_index,
    })
}

fn node(stage: &Stage, slot: Slot) -> Value {
    let (seen, status) = (seen(stage, slot), stage.status(slot));
    let service =
        |works: bool, text: String| json!({ "works": works, "text": if works { &text } else { "refuses" } });
    let [database, mut cache, files] = match &status {
        None => [(); 3].map(|()| json!({ "works": false, "text": "no answer" })),
        Some(it) => [
            service(
                seen.serves,
                if it.galera_compat || it.reads == Reads::Local {
                    "serves, reads may be old"
                } else {
                    "serves"
                }
                .to_owned(),
            ),
            service(
                seen.serves || it.cache_classic,
                format!(
                    "{}, {}",
                    if it.cache.primary { "primary" } else { "replica" },
                    counted(it.cache.keys, "key")
                ),
            ),
            service(seen.serves, format!("serves, {}", text::bytes(it.files.bytes))),
        ],
    };
    cache["is_primary"] = status.as_ref().is_some_and(|it| it.cache.primary).into();
    json!({
        "name": seen.slot, "process": seen.process.replace(' ', "-"), "word": seen.process, "serves": seen.serves, "cut_off": seen.is_cut_off,
        "leads": status.as_ref().is_some_and(|it| it.leader == Some(slot)), "term": status.map(|it| it.term), "front": false,
        "clock": seen.has_wrong_clock.then(|| signed_text(shift(stage, slot))),
        "disk": if seen.has_full_disk { Some("full") } else { seen.has_slow_disk.then_some("slow") },
        "database": database, "cache": cache, "files": files, "newest_ids": stage.watch.ids.of(slot),
    })
}

fn link(stage: &Stage, from: Slot, to: Slot) -> Value {
    let word = |rule: Rule| match rule {
        Rule::Cut => "cut".to_owned(),
        Rule::Hold => "stuck".to_owned(),
        Rule::Slow { delay_us, .. } => format!("+{} ms", delay_us / 1000),
        Rule::Loss { per_mille } => format!("{}% lost", per_mille as f64 / 10.0),
        Rule::Throttle { bytes_per_s } => rate_text(bytes_per_s),
        Rule::Duplicate { .. } | Rule::Reorder { .. } | Rule::Flip { .. } => "unreliable".to_owned(),
    };
    let mut words: Vec<String> = stage.world.rules(from, to).map(word).collect();
    words.dedup_by(|a, b| a == b && a == "cut");
    json!({
        "from": from.to_string(), "to": to.to_string(), "rate": stage.watch.link_rates[from.at()][to.at()], "fault": words.join(", "),
        "cut": stage.world.is_cut(from, to), "up": ([from, to].iter().all(|slot| nodes::process(stage, *slot) == "running")),
    })
}

fn cluster(stage: &Stage, mode: Option<&str>) -> Value {
    let (level, sentence) = notice(stage);
    let own = stage.faults.iter().map(|fault| (fault.id.clone(), fault.text.clone()));
    let faults = own
        .chain(faults::planned(stage).map(|(_, id, text)| (id, text)))
        .map(|(id, text)| json!({ "id": id, "text": text }));
    json!({
        "level": level, "sentence": sentence, "mode": mode.unwrap_or(nodes::mode(stage.world.settings())), "nodes": Slot::ALL.map(|slot| node(stage, slot)),
        "links": Slot::ALL.into_iter().flat_map(|from| from.others().map(move |to| link(stage, from, to))).collect::<Value>(),
        "faults": faults.collect::<Value>(), "is_single": stage.world.plan().single,
    })
}
