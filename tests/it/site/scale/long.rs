//! Each step of the site's long operations fails, and is killed. A rotation waits for a slow request.

use super::{Leave, WAIT_MAX, becomes, scale, start};
use crate::operations::{Broken, End, KILL, each_step};
use crate::site::Site;
use plait_tests::wait;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};

/// A POST stays on w2, which leaves with n2.
fn a_rotation_cuts_no_request_off(site: &Site) {
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _leave = Leave(site, &is_over);
        let held = scope.spawn(|| {
            let mut pages = std::iter::repeat_with(|| site.get("/hold", &["-d", "a=1"]));
            pages.find(|page| page.status != 200 || page.body == "w2" || is_over.load(Ordering::Relaxed))
        });
        wait::until("a POST waits on w2", WAIT_MAX, || {
            let ran = site.plait(&["files", "stat", "var/held"]);
            if ran.code == Some(0) { Ok(()) } else { Err(ran.err) }
        });
        // This is longer than a stop waits by itself.
        let refused = site.plait(&["rotate", "--timeout", "15s"]).refused(4);
        assert!(refused.err.contains("n2 is not taken out"), "{refused}");
        site.whole();
        let rotated = scope.spawn(|| site.plait(&["rotate"]));
        becomes(site, "w2/gateway", "taken out");
        assert!(!rotated.is_finished() && !held.is_finished());
        site.plait(&["files", "mkdir", "var/go"]).ok();
        let page = held.join().expect("it ends").expect("a page");
        assert_eq!((page.status, page.body.as_str()), (200, "w2"));
        rotated.join().expect("it ends").ok();
    });
}

/// Many POSTs are under way at the moment at which a killed unit is taken out. A drill has too few to meet it each time.
#[test]
#[ignore = "nightly"]
fn no_post_fails_that_begins_after_a_kill() {
    let site = Site::new();
    if start(&site).is_none() {
        return;
    }
    let post = || {
        let (mut stream, mut answer) =
            (TcpStream::connect(("127.0.0.1", site.base + 80)).expect("it listens"), String::new());
        let request =
            b"POST / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 3\r\n\r\na=1";
        stream.write_all(request).and_then(|()| stream.read_to_string(&mut answer)).expect("an answer");
        answer
    };
    for unit in ["cdn2", "lb1", "n3/gateway"].repeat(4) {
        site.plait(&["kill", unit]).ok();
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    (0..40)
                        .map(|_| post())
                        .for_each(|it| assert!(it.starts_with("HTTP/1.1 200"), "{unit}: {it}"))
                });
            }
        });
        site.plait(&["start", unit]).ok();
        site.whole();
    }
    site.down();
}

#[test]
#[ignore = "nightly"]
fn each_step_of_scaling_and_of_a_drill_fails_and_is_killed() {
    let site = Site::new();
    if start(&site).is_none() {
        return;
    }
    let has = |count: usize| {
        site.whole();
        let units = site.status()["units"].as_array().cloned().expect("a list");
        assert_eq!(units.iter().filter(|unit| !unit["web_node"].is_null()).count(), 3 * count);
    };
    for (from, to, expected) in [(0, 1, "units balance"), (1, 0, "drain units balance")] {
        let command = || {
            scale(&site, &from.to_string());
            site.command(&["site", "scale", "--web", &to.to_string()])
        };
        assert_eq!(
            each_step(&site.home, command, |step| has(if step == "balance" { to } else { from })),
            expected
        );
    }
    scale(&site, "2");
    let drill = |target, fault| site.command(&["site", "drill", target, "--fault", fault]);
    assert_eq!(each_step(&site.home, || drill("w1", "stop"), |_| has(2)), "crowd fault judge");
    Broken::at(&site.home, drill("n1", "freeze"), 2, KILL).expect("it has a fault").end();
    has(2);
    for (number, end) in [(1, End::Failure), (1, KILL), (2, KILL)] {
        Broken::at(&site.home, site.command(&["rotate"]), number, end).expect("it has more steps").end();
        has(2);
    }
    a_rotation_cuts_no_request_off(&site);
    site.down();
}
