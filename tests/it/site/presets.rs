//! The shop and WordPress, through the failures of their nodes and units.

use super::{Site, WAIT_MAX, fetch};
use crate::faults::is_frozen;
use plait_tests::cluster::Process;
use plait_tests::wait;

#[test]
#[ignore = "nightly"]
fn the_shop_passes_its_drill() {
    let site = Site::new();
    let Some(up) = site.up("site", &[]) else { return };
    assert_eq!(site.status()["url"], up["url"]);
    let killed =
        site.drill(&["n1", "n2/php", "n2/nginx", "n3/gateway", "n3/proxy", "lb1", "cdn2", "--fault", "kill"]);
    assert!(
        killed["faults"].as_array().expect("a list").iter().any(|row| row["failed_posts"] != 0),
        "{killed}"
    );
    let report = std::fs::read_to_string(killed["report"].as_str().expect("a path")).expect("a report");
    assert!(report.contains("n2/php was killed") && report.contains("POST /checkout"));
    site.drill(&["n2", "lb2", "--fault", "freeze"]);
    site.drill(&["n3", "--fault", "stop"]);
    let stopped = site.drill(&["n3/gateway", "lb1", "--fault", "stop"]);
    assert!(
        (0..2).all(|at| stopped["faults"][at]["failed_posts"] == 0),
        "a stop lets requests finish: {stopped}"
    );

    let partner = format!("http://127.0.6.1:{}/", site.base + 80);
    assert_eq!(fetch(&partner, &[]).status, 403, "the partner allows only the gateways");
    assert_eq!(
        site.value("SELECT COUNT(DISTINCT paid_via) FROM shop_orders WHERE paid_via LIKE '127.0.2._'"),
        "3"
    );
    let figures = &site.status()["figures"];
    assert!(
        figures["routes"].as_array().expect("a list").iter().any(|it| it["route"] == "POST /checkout"),
        "{figures}"
    );
    assert!(figures["slowest_statements"][0]["runs"].as_u64() > Some(0), "{figures}");
    assert!(!figures["slowest_statements"].to_string().contains("example.com"), "{figures}");

    site.plait(&["site", "up", "--routing", "pro"]).ok();
    let without_writer = site.drill(&["n1", "--fault", "kill"]);
    assert_eq!(without_writer["hidden_errors"], without_writer["faults"][0]["hidden_errors"]);
    site.down();
}

#[test]
fn wordpress_runs_through_a_killed_node_and_leaves_nothing_behind() {
    let site = Site::new();
    let Some(up) = site.up("site", &["--preset", "wordpress"]) else { return };
    let jar = site.home.join("cookies").display().to_string();
    let owner = ["-b", &jar, "-c", &jar];
    let login = format!("log=admin&pwd={}", up["password"].as_str().expect("a password"));
    assert_eq!(site.get("/wp-login.php", &[&owner[..], &["-d", &login]].concat()).status, 302);
    let post =
        site.get("/?p=1", &[]).header("location").replace(up["url"].as_str().expect("an address"), "/");
    assert_eq!(post, "/hello-world/");
    (0..2).for_each(|_| assert!(site.get(&post, &[]).body.contains("Hello world!")));
    site.plait(&["kill", "n1"]).ok();
    assert!(site.get("/wp-admin/edit.php", &owner).body.contains("Hello world!"), "the login has survived");
    let comment = "comment_post_ID=1&comment=Written+without+n1";
    assert_eq!(site.get("/wp-comments-post.php", &[&owner[..], &["-d", comment]].concat()).status, 302);
    for copy in 1..=2 {
        let host = format!("Host: 127.0.0.1:{}", site.base + 80);
        let page = fetch(&format!("http://127.0.4.{copy}:{}{post}", site.base + 80), &["-H", &host]);
        assert!(page.body.contains("Written without n1") && !page.body.contains("Howdy"), "{}", page.head);
    }
    for installer in ["/plait-install.php", "/wp-admin/install.php"] {
        assert_eq!(site.get(installer, &[]).status, 404);
    }

    // A frozen node has no process that runs. A new supervisor takes all over as it is.
    site.plait(&["start", "n1"]).ok();
    site.plait(&["pause", "n2"]).ok();
    let of_n2 = |process: &Process| {
        std::fs::read_link(format!("/proc/{}/cwd", process.pid))
            .is_ok_and(|cwd| cwd.to_string_lossy().contains("/n2"))
    };
    wait::until("n2 stands still", WAIT_MAX, || {
        let all: Vec<Process> = site.processes().into_iter().filter(of_n2).collect();
        if all.len() > 10 && all.iter().all(is_frozen) { Ok(()) } else { Err(format!("{all:?}")) }
    });
    let kill_supervisor = || {
        let pid = site.plait(&["status", "--json"]).json()["supervisor_pid"].as_u64().expect("a supervisor");
        let supervisor = Process::of(pid as u32).expect("it runs");
        supervisor.signal(libc::SIGKILL);
        wait::until("it has ended", WAIT_MAX, || {
            if supervisor.alive() { Err("it runs".into()) } else { Ok(()) }
        });
    };
    let master =
        |name: &str| Process::of(site.unit(name)["pid"].as_u64().expect("a pid") as u32).expect("it runs");
    let (nginx, php) = (master("n3/nginx"), master("n1/php"));
    kill_supervisor();
    nginx.signal(libc::SIGKILL);
    assert_eq!(site.unit("n2/php")["state"], "paused");
    site.plait(&["resume", "n2"]).ok();
    site.whole();
    assert!(
        php.alive() && master("n3/nginx") != nginx,
        "a crashed unit starts again, without its old workers"
    );
    site.plait(&["pause", "cdn1"]).ok();
    kill_supervisor();
    php.signal(libc::SIGKILL);
    site.down();
}
