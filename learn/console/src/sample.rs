//! Makes one frame: asks the running nodes for their status and their trail, and compares that with the last frame.

use crate::history::{Frame, Point};
use crate::ids::NewestIds;
use crate::prober::Prober;
use crate::writes;
use plait_control::account::{Account, Reads};
use plait_control::context::Context;
use plait_control::events::now_us;
use plait_control::faults::{self, Way};
use plait_control::health::{Level, States};
use plait_control::home::Place;
use plait_control::ops::findings;
use plait_control::real::health::Report;
use plait_control::real::{Service, program};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{NodeState, Overview, UnitView, View};
use plait_control::text::{self, counted};
use plait_library::Admin;
use plait_site::status::Trouble;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const ASK_MAX: Duration = Duration::from_millis(700);
/// Counters are not compared with a sample that is older than this.
const GAP_MAX: Duration = Duration::from_secs(3);

/// The answers of the nodes at one moment.
struct Sample {
    at: Instant,
    accounts: [Account; 3],
    /// A node that does not answer keeps its last trail, so its ribbon stands still.
    trails: [Value; 3],
}

#[derive(Default)]
pub struct Sampler {
    admins: [Option<Admin>; 3],
    last: Option<Sample>,
    prober: Prober,
    ids: NewestIds,
    /// Frames a second on each link, smoothed.
    link_rates: [[f64; 3]; 3],
}

async fn status_of(place: &Place, view: &View, slot: Slot, admin: &mut Option<Admin>) -> Account {
    let state = view.node(slot).state;
    let known = admin.take().filter(|_| state == NodeState::Running);
    let asked = async {
        let open = match known {
            Some(open) => open,
            None if state == NodeState::Running => Admin::connect(&place.admin_socket(slot), ASK_MAX).await?,
            None => return Err(format!("it is {}", state.word())),
        };
        let fields = open.status().await?;
        *admin = Some(open);
        Ok(fields)
    };
    Account::new(slot, asked.await)
}

async fn trail_of(admin: Option<&Admin>, until: Option<u64>, max: usize) -> Option<Value> {
    admin?.trail(until, max as u32).await.ok()
}

/// The trails of all nodes that answer, for finding one write.
pub async fn trails(place: &Place) -> [Value; 3] {
    let one = async |slot: Slot| {
        let admin = Admin::connect(&place.admin_socket(slot), ASK_MAX).await.ok();
        trail_of(admin.as_ref(), None, 1024).await.unwrap_or_default()
    };
    let [n1, n2, n3] = Slot::ALL;
    tokio::join!(one(n1), one(n2), one(n3)).into()
}

/// Adds the site to the sentence about the nodes. The worse of the two comes first, and gives the level.
fn with_site((level, nodes): (Level, String), site: Option<Trouble>) -> (Level, String) {
    match site.filter(|_| level != Level::Down) {
        None => (level, nodes),
        Some(site) if site.serves => (Level::Impaired, format!("{nodes} {}", site.sentence)),
        Some(site) => (Level::Down, format!("{} The database, the cache and the files work.", site.sentence)),
    }
}

impl Sampler {
    /// `None` if the cluster's file can't be read just now.
    pub async fn frame(
        &mut self,
        ctx: &Context,
        overview: &Overview,
        site: Option<Trouble>,
    ) -> Option<Frame> {
        let (place, view) = (&ctx.place, &overview.view);
        let ([n1, n2, n3], [a, b, c]) = (Slot::ALL, &mut self.admins);
        let accounts = async {
            tokio::join!(
                status_of(place, view, n1, a),
                status_of(place, view, n2, b),
                status_of(place, view, n3, c)
            )
            .into()
        };
        let states = States::with(place, view.clone(), overview.units.clone(), accounts).await.ok()?;
        let reading = self.prober.reading(ctx, &states).await;
        let States { accounts, reports, is_swept, .. } = states;

        // All nodes are asked for the same writes: those that two of them know to be committed.
        let mut commits = accounts.each_ref().map(|account| account.status().map(|it| it.commit_index));
        commits.sort_unstable();
        let [a, b, c] =
            self.admins.each_ref().map(|admin| trail_of(admin.as_ref(), commits[1], writes::RIBBON));
        let fresh: [Option<Value>; 3] = tokio::join!(a, b, c).into();
        let last = self.last.take();
        let mut kept = (0..3).map(|node| last.as_ref().map_or(Value::Null, |last| last.trails[node].clone()));
        let trails = fresh.map(|trail| trail.or(kept.next()).unwrap_or_default());
        let now = Sample { at: Instant::now(), accounts, trails };
        let last = last.filter(|last| last.at.elapsed() < GAP_MAX);
        let point = last.as_ref().map_or_else(Point::default, |last| point(last, &now));

        // A sweep must see only the requests of its application.
        let may_read = now.accounts.each_ref().map(|account| account.serves() && !is_swept);
        self.ids.follow(place, &now.trails, may_read);
        let nodes = now.accounts.each_ref().map(|account| {
            let mut card = with_real(node(view, account), account.slot, &reports);
            card["newest_ids"] = self.ids.of(account.slot);
            card
        });

        let (level, sentence) = with_site((reading.level, reading.notice), site);
        let cluster = json!({
            "level": level,
            "sentence": sentence,

            "mode": findings::mode(&now.accounts),
            "backups": plait_control::backups::Record::of(place, &view.cluster).sentences(now_us()),
            "nodes": nodes,
            "is_single": plait_control::cluster::slots(place).len() == 1,
            "units": units(&overview.units),
            "links": self.links(view, last.as_ref(), &now),
            "faults": view.faults.iter().map(|fault| json!({ "id": fault.id, "text": fault.text })).collect::<Value>(),
        });
        let (cluster, log) = (cluster.to_string().into(), writes::log(&now.trails).to_string().into());
        self.last = Some(now);
        Some(Frame { at: now_us() / 1000, point, cluster, log, shop: "null".into() })
    }

    fn links(&mut self, view: &View, last: Option<&Sample>, now: &Sample) -> Value {
        let link = |(Way { from, to }, rule)| {
            let sent = |sample: &Sample| {
                Some(sample.accounts[from.at()].status()?.peers.get(&to.to_string())?.frames_sent)
            };
            let rate = last.and_then(|last| {
                Some(sent(now)?.checked_sub(sent(last)?)? as f64 / (now.at - last.at).as_secs_f64())
            });
            let smooth = &mut self.link_rates[from.at()][to.at()];
            let runs = [from, to].iter().all(|slot| view.node(*slot).state == NodeState::Running);
            *smooth = rate
                .filter(|_| runs)
                .map_or(0.0, |rate| if *smooth == 0.0 { rate } else { 0.7 * *smooth + 0.3 * rate });
            let (fault, is_cut) = (faults::rule_text(&rule), rule.cut);
            json!({ "from": from, "to": to, "rate": if is_cut { 0 } else { *smooth as u64 }, "fault": fault, "cut": is_cut, "up": runs })
        };
        faults::rules(&view.faults).into_iter().map(link).collect()
    }
}

fn point(last: &Sample, now: &Sample) -> Point {
    let same_process =
        |node: &usize| now.accounts[*node].is(|now| last.accounts[*node].is(|last| now.epoch == last.epoch));
    let grown = |node: usize, path: &str| {
        let number =
            |sample: &Sample| sample.trails[node].pointer(path).and_then(Value::as_u64).unwrap_or_default();
        number(now).saturating_sub(number(last))
    };
    // A node that catches up applies old writes fast, and one that is cut off applies none. So the leader counts.
    let leaders = (0..3).filter(same_process).filter(|node| now.accounts[*node].leads());
    let leader = leaders.max_by_key(|node| now.accounts[*node].status().map(|it| it.term));
    let rate = |path| leader.map_or(0.0, |node| grown(node, path) as f32 / (now.at - last.at).as_secs_f32());
    let bounds = now.trails.iter().find_map(|trail| trail["commit_bounds_us"].as_array());
    let bounds: Vec<f32> =
        bounds.into_iter().flatten().filter_map(Value::as_f64).map(|us| us as f32 / 1e3).collect();
    let count =
        |bucket| (0..3).filter(same_process).map(|node| grown(node, &format!("/commits/{bucket}"))).sum();
    let counts: Vec<u64> = (0..=bounds.len()).map(count).collect();
    let latency = percentile(&bounds, &counts, 0.5).zip(percentile(&bounds, &counts, 0.99)).map(Into::into);
    Point { rates: ["/applied/0", "/applied/1", "/applied/2", "/refusals"].map(rate), latency, clients: None }
}

/// Interpolates a percentile of a histogram, whose last bucket is above the last bound.
fn percentile(bounds: &[f32], counts: &[u64], share: f32) -> Option<f32> {
    let mut wanted = counts.iter().sum::<u64>() as f32 * share;
    for (at, count) in counts.iter().map(|count| *count as f32).enumerate().filter(|(_, count)| *count > 0.0)
    {
        if wanted <= count {
            let low = at.checked_sub(1).map_or(0.0, |below| bounds[below]);
            return Some(low + (bounds.get(at).unwrap_or(&low) - low) * wanted / count);
        }
        wanted -= count;
    }
    None
}

/// The programs of the site and of the real services.
fn units(all: &[UnitView]) -> Value {
    let shown = all.iter().filter(|unit| unit.planned || unit.role.is_service());
    shown
        .map(|unit| {
            json!({
                "name": unit.name, "role": unit.role, "node": unit.owner, "state": unit.state, "ready": unit.ready,
                "is_site": unit.planned,
            })
        })
        .collect()
}

/// Puts the real servers of a node in the place of Plait's own services.
fn with_real(mut node: Value, slot: Slot, reports: &[Report]) -> Value {
    for Report { service, nodes } in reports {
        let key = match service {
            Service::Sql => "database",
            Service::Cache => "cache",
            Service::Files => "files",
        };
        let health = &nodes[slot.at()];
        node[key] = json!({
            "works": health.serves, "text": format!("{}: {}", program(*service), health.text),
            "program": program(*service), "is_primary": health.is_primary,
        });
    }
    node
}

fn node(view: &View, account: &Account) -> Value {
    let (slot, serves, state) = (account.slot, account.serves(), view.node(account.slot).state);
    let status = account.status();
    let service = |works: bool, text: String| match account.answered() {
        true => json!({ "works": works, "text": text }),
        false => json!({ "works": false, "text": "no answer" }),
    };
    let database = match (serves, account.lease()) {
        (false, _) if account.leader().is_none() => "refuses, has no leader".to_owned(),
        (false, _) => "refuses, is not up to date".to_owned(),
        _ if account.is(|it| it.reads() == Reads::Local) => "serves, reads may be old".to_owned(),
        (true, true) => "serves, has a lease".to_owned(),
        (true, false) => "serves, without a lease".to_owned(),
    };
    let role = if account.is_cache_primary() { "primary" } else { "replica" };
    let has_cache = serves || account.is_cache_primary() || account.is(|it| it.cache_classic);
    let cache = if has_cache {
        format!("{role}, {}", counted(status.map_or(0, |it| it.cache_keys), "key"))
    } else {
        "refuses".to_owned()
    };
    let files = match (serves, findings::to_fetch(account)) {
        (false, _) => "refuses".to_owned(),
        (true, Some(n @ 1..)) => format!("fetches {}", counted(n, "content")),
        _ if account.is(|it| it.files_mounted_at.is_none()) => "serves, not mounted".to_owned(),
        _ => format!("mounted, {}", text::bytes(status.map_or(0, |it| it.files_bytes))),
    };
    let shift = faults::shift(&view.faults, slot);
    let disk = faults::disk(&view.faults, slot);
    let disk = if disk.full { Some("full") } else { (disk.sync_ms > 0).then_some("slow") };
    let mut cache = service(has_cache, cache);
    cache["is_primary"] = account.is_cache_primary().into();
    json!({
        "name": slot, "process": state, "word": state.word(),
        "leads": account.leads(), "term": status.map(|it| it.term), "serves": serves,
        "cut_off": faults::is_cut_off(&view.faults, slot), "front": view.front().main == Some(slot),
        "clock": (shift != 0).then(|| faults::signed_text(shift)), "disk": disk,
        "database": service(serves, database), "cache": cache, "files": service(serves, files),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_lies_in_its_bucket() {
        let bounds = [1.0, 2.0, 10.0];
        assert_eq!(percentile(&bounds, &[0, 10, 0, 0], 0.5), Some(1.5));
        assert_eq!(percentile(&bounds, &[9, 0, 0, 1], 0.99), Some(10.0));
        assert_eq!(percentile(&bounds, &[0; 4], 0.5), None);
    }
}
