//! Tests `load buyers` in the simulator.

use super::{Learner, SECOND, Value, json};

/// Lets buyers come for 12 s, gives the commands 4 s apart from the third second on, and returns the load's result.
fn visited(learner: &mut Learner, load: &str, commands: &[&str]) -> Value {
    learner.begin(json!({ "do": "command", "text": format!("{load} --for 12s") }));
    learner.pass(3 * SECOND);
    for text in commands {
        learner.begin(json!({ "do": "command", "text": text }));
        learner.pass(4 * SECOND);
    }
    learner.pass(40 * SECOND)["job"]["result"].clone()
}

#[test]
fn no_fault_of_any_box_loses_an_order_or_ends_the_sales() {
    for verb in ["kill", "pause", "stop"] {
        for target in ["cdn1", "lb2", "n2/gateway", "n3/php", "leader", "follower"] {
            let fault = format!("{verb} {target}");
            let result = visited(&mut Learner::new(json!({})), "load buyers", &[&fault, "mend"]);

            assert_eq!(result["verdict"], "valid", "{fault}: {result}");
            assert_eq!(result["steps"]["page"]["refused"], 0, "{fault}: {result}");
            assert!(result["yes"].as_u64() > Some(80), "{fault}: {result}");
        }
    }
}

#[test]
fn a_paused_web_server_stores_orders_whose_buyers_have_given_up() {
    let result = visited(&mut Learner::new(json!({})), "load buyers", &["pause n2/php", "resume n2/php"]);
    assert!(result["verdict"] == "valid" && result["unknown_done"].as_u64() > Some(0), "{result}");
}

#[test]
fn without_a_majority_only_the_cdn_serves_and_the_pause_is_the_outage() {
    let mut learner = Learner::new(json!({}));
    let result = visited(&mut learner, "load buyers", &["kill followers", "mend"]);
    let pause_s = result["longest_pause_s"].as_f64().expect("a time");

    assert_eq!(result["verdict"], "valid", "{result}");
    assert!((4.0..6.0).contains(&pause_s), "{result}");
    assert!(result["steps"]["page"]["acknowledged"].as_u64() > Some(230), "{result}");

    let noticed = learner.frame["whole"]["stories"].to_string();
    assert!(noticed.contains(&format!("without an acknowledged order was {pause_s:.2} s")), "{noticed}");
}

#[test]
fn the_rules_of_redis_lose_carts_in_a_failover_and_the_verdict_says_so() {
    for (classic, verdict) in [("on", "invalid"), ("off", "valid")] {
        let mut learner = Learner::new(json!({}));
        learner.command(&format!("up --set cache.classic={classic}"));
        let result = visited(&mut learner, "load buyers --rate 100", &["cut leader", "mend"]);

        assert_eq!(result["verdict"], verdict, "{result}");
        assert_eq!(result["lost_carts"].as_u64() > Some(0), classic == "on", "{result}");
    }
}

#[test]
fn each_writer_gives_every_third_id() {
    let cases = [(false, "load buyers", 3), (false, "load buyers --one-writer", 1), (true, "load buyers", 1)];
    for (single, load, writers) in cases {
        let mut learner = Learner::new(json!({ "single": single }));
        assert_eq!(visited(&mut learner, load, &[])["verdict"], "valid", "{load}");

        let own_ids = learner.frame["shop"]["buyers"]["own_ids"].as_object().expect("a map");
        assert_eq!(own_ids.len(), writers, "{own_ids:?}");
        for ids in own_ids.values() {
            let step = ids[1].as_u64().zip(ids[0].as_u64()).map(|(later, earlier)| later - earlier);
            assert_eq!(step, Some(if single { 1 } else { 3 }), "{own_ids:?}");
        }
    }
}

#[test]
fn a_run_with_buyers_gives_the_same_bytes_again() {
    let mut first = Learner::new(json!({ "seed": 7 }));
    visited(&mut first, "load buyers", &["kill leader", "pause lb1"]);

    let mut second = Learner { run: first.run.clone(), ..Learner::default() };
    second.go(first.at, json!("never"));
    assert_eq!(second.frame["fingerprint"], first.frame["fingerprint"]);
    assert_eq!(second.frame["shop"], first.frame["shop"]);
}
