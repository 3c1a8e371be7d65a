//! Holds the modelled CDN and balancers against Varnish and HAProxy: each fault gives buyers the same kinds of outcome.

use super::{Site, WAIT_MAX};
use crate::buyers::{await_orders, end, snapshot};
use plait_tests::cluster::Running;
use plait_tests::wait;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

/// A box of each level. `NODE` stands for a follower.
const BOXES: [&str; 5] = ["cdn1", "lb1", "NODE/gateway", "NODE/php", "NODE"];
/// After this many acknowledged POSTs in a row, the site has taken the box out.
const SETTLED: usize = 24;
/// Visits a second. Buyers arrive whether or not the shop keeps up, so two nodes must serve them all on a busy machine.
const RATE: &str = "8";

struct Shop<'a> {
    site: &'a Site,
    dir: PathBuf,
}

fn now_ms() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is set").as_secs_f64() * 1e3
}

impl Shop<'_> {
    /// The requests that have begun after a moment, also those that still wait, in the order of their beginnings.
    fn requests_since(&self, since_ms: f64) -> Vec<Value> {
        let snapshot = snapshot(&self.dir);
        let lines =
            std::fs::read_to_string(snapshot["requests"].as_str().expect("a path")).unwrap_or_default();
        let ended = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let open = snapshot["buyers"]["open"].as_array().cloned().expect("a list");

        // A request that has just ended is in both lists, and the later one counts.
        let key = |request: &Value| {
            ((request["from"].as_f64().expect("a time") * 10.0) as u64, request["step"].to_string())
        };
        let all: BTreeMap<_, _> =
            open.into_iter().chain(ended).map(|request| (key(&request), request)).collect();
        all.into_values().filter(|request| request["from"].as_f64() > Some(since_ms)).collect()
    }

    /// The kinds of outcome from a fault until the shop has settled, as in `POST unknown`.
    fn outcomes_of(&self, verb: &str, unit: &str) -> BTreeSet<String> {
        self.site.plait(&[verb, unit]).ok();
        // The model looks at its faults a few times a second.
        let since_ms = now_ms() + 300.0;

        let requests = wait::until(&format!("the shop settles after `{verb} {unit}`"), WAIT_MAX, || {
            let requests = self.requests_since(since_ms);
            let posts: Vec<&Value> = requests.iter().filter(|request| request["step"] != "page").collect();
            let is_well = |run: &&[&Value]| run.iter().all(|post| post["outcome"] == "acknowledged");
            let newest = || Vec::from_iter(posts.iter().rev().take(SETTLED).map(|post| &post["outcome"]));
            let run = posts.windows(SETTLED).find(is_well).ok_or_else(|| format!("POSTs: {:?}", newest()))?;
            let settled_at = run[SETTLED - 1]["from"].as_f64();

            let before: Vec<Value> =
                requests.iter().filter(|it| it["from"].as_f64() <= settled_at).cloned().collect();
            if before.iter().any(|request| request["outcome"].is_null()) {
                return Err("requests still wait".to_owned());
            }
            Ok(before)
        });

        // An order without a cart only repeats the failure of that cart.
        let own = requests.iter().filter(|request| request["lacks_cart"] != true);
        let kind = |request: &Value| {
            let method = if request["step"] == "page" { "GET" } else { "POST" };
            format!("{method} {}", request["outcome"].as_str().expect("it has ended"))
        };
        own.map(kind).collect()
    }

    fn heal(&self, station: &str) {
        self.site.plait(&["heal", "--all"]).ok();
        let since_ms = now_ms();
        wait::until(&format!("{station} serves again"), WAIT_MAX, || {
            let has_passed = |request: &&Value| {
                let mut hops = request["hops"].as_array().into_iter().flatten();
                request["outcome"] == "acknowledged"
                    && hops.any(|hop| hop["at"] == station && hop["failed"] != true)
            };
            let passed = self.requests_since(since_ms).iter().filter(has_passed).count();
            if passed >= 6 { Ok(()) } else { Err(format!("{passed} requests")) }
        });
    }

    /// Makes each fault in turn, under one load whose verdict must be valid.
    fn outcomes(&self, through: &str) -> BTreeMap<String, BTreeSet<String>> {
        let words = ["load", "buyers", "--for", "30m", "--rate", RATE, "--json"];
        let load = Running::start(&mut self.site.command(&words));
        await_orders(&self.dir, 30);

        let mut all = BTreeMap::new();
        for unit in BOXES {
            for verb in ["kill", "pause"] {
                // The loss of the leader would add an election, which is no matter of the CDN and the balancers.
                let leader = self.site.plait(&["status", "--json"]).ok().json()["leader"].take();
                let node = if leader == "n2" { "n3" } else { "n2" };
                let station = if unit.contains("NODE") { format!("{node}/web") } else { unit.to_owned() };

                all.insert(format!("{verb} {unit}"), self.outcomes_of(verb, &unit.replace("NODE", node)));
                self.heal(&station);
            }
        }

        let result = end(load).json();
        assert!(result["verdict"] == "valid" && result["through"] == through, "{result}");
        all
    }
}

#[test]
fn a_site_that_refuses_the_connection_has_refused_the_order() {
    let site = Site::new();
    if site.up("site", &[]).is_none() {
        return;
    }
    let shop = Shop { site: &site, dir: site.home.join("default") };
    let load = Running::start(&mut site.command(&["load", "buyers", "--for", "30m", "--json"]));
    await_orders(&shop.dir, 10);

    site.plait(&["site", "down"]).ok();
    let since_ms = now_ms();
    let outcomes = wait::until("buyers find the site closed", WAIT_MAX, || {
        let orders = shop.requests_since(since_ms).into_iter().filter(|request| request["step"] == "order");
        let outcomes: Vec<Value> =
            orders.map(|mut order| order["outcome"].take()).filter(|it| !it.is_null()).collect();
        if outcomes.len() >= 5 { Ok(outcomes) } else { Err(format!("{outcomes:?}")) }
    });
    assert!(outcomes.iter().all(|outcome| outcome == "refused"), "{outcomes:?}");
    assert_eq!(end(load).json()["verdict"], "valid");
}

#[test]
#[ignore = "nightly"]
fn the_model_and_the_real_site_give_the_same_kinds_of_outcome() {
    let (real, modelled) = (Site::new(), Site::new());
    if real.up("site", &[]).is_none() {
        return;
    }
    modelled.plait(&["up"]).ok();

    let outcomes = |site: &Site, through| Shop { site, dir: site.home.join("default") }.outcomes(through);
    let (of_real, of_model) = std::thread::scope(|scope| {
        let of_real = scope.spawn(|| outcomes(&real, "site"));
        let of_model = outcomes(&modelled, "model");
        (of_real.join().expect("the real site's faults are made"), of_model)
    });
    assert_eq!(of_model, of_real);

    // A dead box refuses connections, which proves that a retry is safe. A paused one gives no such proof.
    for (fault, kinds) in of_real {
        let mut expected = vec!["GET acknowledged", "POST acknowledged"];
        expected.extend(fault.starts_with("pause").then_some("POST unknown"));
        assert_eq!(Vec::from_iter(kinds), expected, "{fault}");
    }
}
