//! Web nodes: they come and go under load, and fail alone or with their node.

mod long;

use super::{Site, WAIT_MAX};
use plait_tests::wait;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

/// `/count` counts a session's requests, `/pay` calls the partner, and `/hold` waits on w2 until `var/go` exists.
const INDEX: &str = r#"<?php
$path = $_SERVER['REQUEST_URI'];
if ($path == '/count') { session_start(); exit((string) ($_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1)); }
if ($path == '/pay') { curl_exec(curl_init(getenv('PARTNER_URL'))); exit; }
if ($path == '/hold' && getenv('PLAIT_NODE') == 'w2') {
    touch(__DIR__ . '/var/held');
    while (!file_exists(__DIR__ . '/var/go')) { usleep(20000); }
}
echo getenv('PLAIT_NODE');
"#;

/// Ends the visitors, also when the test fails.
struct Leave<'a>(&'a Site, &'a AtomicBool);

impl Drop for Leave<'_> {
    fn drop(&mut self) {
        self.1.store(true, Ordering::Relaxed);
        let _may_exist = self.0.plait(&["files", "mkdir", "var/go"]);
    }
}

fn scale(site: &Site, web: &str) -> Value {
    site.plait(&["site", "scale", "--web", web, "--json"]).ok().json()
}

fn becomes(site: &Site, unit: &str, word: &str) {
    wait::until(&format!("{unit} is {word}"), WAIT_MAX, || {
        let unit = site.unit(unit);
        if unit["word"] == word { Ok(()) } else { Err(unit.to_string()) }
    });
}

/// Sends GETs and POSTs in turn. Each must succeed in the same session, and a POST must run only once.
fn visit(site: &Site, visitor: usize, seen: &Mutex<BTreeSet<String>>, is_over: &AtomicBool) {
    let cookie = format!("Cookie: PHPSESSID=visitor{visitor}");
    let mut last = 0;
    for post in [&[][..], &["-d", "a=1"]].into_iter().cycle().take_while(|_| !is_over.load(Ordering::Relaxed))
    {
        let page = site.get("/count", &[&["-H", &cookie], post].concat());
        let count: u32 = page.body.parse().unwrap_or_default();
        let is_counted = count == last + 1 || (post.is_empty() && count > last);
        assert!(page.status == 200 && is_counted, "after {last}: {}\n{}", page.head, page.body);
        last = count;
        seen.lock().expect("no visitor panics with it").insert(page.header("x-served-by").to_owned());
    }
}

fn no_request_fails_while_web_nodes_come_and_go(site: &Site) {
    let (seen, is_over) = (Mutex::new(BTreeSet::new()), AtomicBool::new(false));
    let all_have_served = |names: &[&str]| {
        wait::until("each machine has served", WAIT_MAX, || {
            let seen = seen.lock().expect("no visitor panics with it");
            names.iter().all(|name| seen.contains(*name)).then_some(()).ok_or_else(|| format!("{seen:?}"))
        })
    };
    std::thread::scope(|scope| {
        let _leave = Leave(site, &is_over);
        for visitor in 0..2 {
            let (seen, is_over) = (&seen, &is_over);
            scope.spawn(move || visit(site, visitor, seen, is_over));
        }
        all_have_served(&["n1"]);
        assert_eq!(scale(site, "2")["added"], json!(["w1", "w2"]));
        all_have_served(&["n1", "n2", "n3", "w1", "w2"]);

        let held = scope.spawn(|| {
            let mut pages = std::iter::repeat_with(|| site.get("/hold", &["-d", "a=1"]));
            pages.find(|page| page.status != 200 || page.body == "w2" || is_over.load(Ordering::Relaxed))
        });
        wait::until("a POST waits on w2", WAIT_MAX, || {
            let ran = site.plait(&["files", "stat", "var/held"]);
            if ran.code == Some(0) { Ok(()) } else { Err(ran.err) }
        });
        site.plait(&["site", "scale", "--web", "1", "--timeout", "1s"]).refused(4);
        becomes(site, "w2/gateway", "healthy");
        let scaled = scope.spawn(|| scale(site, "1"));
        becomes(site, "w2/gateway", "taken out");
        assert!(!scaled.is_finished() && !held.is_finished());
        site.plait(&["files", "mkdir", "var/go"]).ok();
        let page = held.join().expect("it ends").expect("a page");
        assert_eq!((page.status, page.body.as_str()), (200, "w2"));
        assert_eq!(scaled.join().expect("it ends")["removed"], json!(["w2"]));
    });
}

/// Rotates down through the plans, and ends with the smallest.
fn no_request_fails_in_rotations(site: &Site, rotations: usize) {
    let (seen, is_over) = (Mutex::new(BTreeSet::new()), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let _leave = Leave(site, &is_over);
        for visitor in 10..14 {
            let (seen, is_over) = (&seen, &is_over);
            scope.spawn(move || visit(site, visitor, seen, is_over));
        }
        for plan in (1..=rotations).rev() {
            site.plait(&["rotate", "--plan", &format!("pro{}", 12 * plan)]).ok();
        }
    });
    assert!(seen.lock().expect("no visitor panics with it").len() >= 3);
}

fn a_rotation_resizes_php_and_keeps_sessions(site: &Site) {
    let count = || site.get("/count", &["-H", "Cookie: PHPSESSID=stays", "-d", "a=1"]).body;
    assert_eq!(count(), "1");
    site.plait(&["kill", "n2/php"]).ok();
    becomes(site, "n2/gateway", "taken out");
    assert!(site.plait(&["rotate", "--plan", "pro12"]).refused(6).err.contains("n2/php is killed"));
    site.plait(&["start", "n2/php"]).ok();
    let balancer = site.unit("lb1")["pid"].clone();
    no_request_fails_in_rotations(site, 1);
    for unit in ["n1/php", "n2/php", "n3/php", "w1/php"] {
        assert!(site.plait(&["site", "config", unit]).ok().out.contains("pm.max_children = 4"), "{unit}");
    }
    assert_eq!((count().as_str(), &site.unit("lb1")["pid"]), ("2", &balancer));
}

fn start(site: &Site) -> Option<Value> {
    let app = site.home.join("app");
    fs::create_dir(&app).and_then(|()| fs::write(app.join("index.php"), INDEX)).expect("an application");
    site.up("site", &["--app", "app", "--workers", "3"])
}

#[test]
#[ignore = "nightly"]
fn no_request_fails_in_ten_rotations() {
    let site = Site::new();
    if start(&site).is_some() {
        no_request_fails_in_rotations(&site, 10);
        site.down();
    }
}

#[test]
fn web_nodes_come_and_go_under_load() {
    let site = Site::new();
    let Some(up) = start(&site) else { return };
    site.plait(&["site", "scale", "--web", "10"]).refused(2);
    no_request_fails_while_web_nodes_come_and_go(&site);

    let status = site.status();
    let pids = |status: &Value| -> Vec<Value> {
        let units = status["units"].as_array().expect("a list").iter();
        units.filter(|unit| unit["web_node"].is_null()).map(|unit| unit["pid"].clone()).collect()
    };
    assert_eq!(pids(&status), pids(&up), "no other unit has started again");
    assert_eq!(status["web_nodes"], json!([{ "name": "w1", "node": "n1" }]));
    let on_w1 = |path: &str| {
        wait::until("w1 answers", WAIT_MAX, || {
            let page = site.get(path, &[]);
            if page.header("x-served-by") == "w1" { Ok(page.body) } else { Err(page.head) }
        })
    };
    let from = on_w1("/pay");
    assert!(up["gateways"].as_array().expect("a list").contains(&json!(from)), "the call came from {from}");
    assert!(site.plait(&["site", "logs", "w1"]).ok().out.contains("/pay"));

    // A balancer that starts again knows w1. Until then the site is not scaled.
    site.plait(&["kill", "lb1"]).ok();
    assert!(site.plait(&["site", "scale", "--web", "2"]).refused(6).err.contains("lb1 is killed"));
    site.plait(&["start", "lb1"]).ok();
    site.whole();

    site.plait(&["cut", "n1|n2,n3"]).ok();
    becomes(&site, "w1/gateway", "taken out");
    site.plait(&["heal"]).ok();
    site.plait(&["kill", "n1"]).ok();
    becomes(&site, "w1/php", "killed");
    site.plait(&["start", "n1"]).ok();
    site.whole();
    let drill = site.plait(&["site", "drill", "w1", "--fault", "kill", "--json"]).ok().json();
    assert_eq!(
        (&drill["verdict"], &drill["faults"][0]["target"]),
        (&json!("valid"), &json!("w1")),
        "{drill}"
    );
    assert!(drill["longest_pause_s"].as_f64() >= drill["faults"][0]["longest_wait_s"].as_f64(), "{drill}");
    let load = site.plait(&["load", "shop", "--for", "3s", "--json"]).json();
    assert!(load["visitors"]["pages"].as_u64() > Some(0) && load["visitors"]["failed"] == 0, "{load}");
    assert_eq!(on_w1("/"), "w1");
    a_rotation_resizes_php_and_keeps_sessions(&site);
    site.down();
}
