//! The optional services, each through a kill and a freeze. Each has a step of its own in `tests/run`.

use super::{LIMIT, Site, WAIT_MAX, fetch};
use plait_tests::cluster::run;
use plait_tests::wait;
use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::Command;

fn until(what: &str, wanted: &str, look: impl Fn() -> String) {
    wait::until(what, WAIT_MAX, || Some(look()).filter(|seen| seen != wanted).map_or(Ok(()), Err));
}

#[test]
#[ignore = "nightly"]
fn dns() {
    let site = Site::new();
    let Some(_) = site.up("dns", &["--with", "dns"]) else { return };
    let addresses = || {
        let mut dig = Command::new("dig");
        let answer =
            run(dig.args(["+short", "@127.0.5.2", "-p", &(site.base + 82).to_string(), "shop.test"]), LIMIT)
                .out;
        answer.lines().collect::<std::collections::BTreeSet<_>>().into_iter().collect::<Vec<_>>().join(" ")
    };
    for (fault, undo) in [("kill", "start"), ("pause", "resume")] {
        until("both points are named", "127.0.4.1 127.0.4.2", addresses);
        site.plait(&[fault, "cdn1"]).ok();
        until("only the one that answers is named", "127.0.4.2", addresses);
        site.plait(&[undo, "cdn1"]).ok();
    }
    site.whole();
    site.keeps_strangers_out("default", 0);
    site.drill(&["dns1", "cdn2"]);
    site.down();
}

#[test]
#[ignore = "nightly"]
fn search() {
    let site = Site::new();
    let Some(_) = site.up("search", &["--with", "search"]) else { return };
    site.keeps_strangers_out("default", 6);

    // Only OpenSearch forgives the spelling.
    let finds = || {
        let page = site.get("/search?q=expresso", &[]);
        format!("{} {}", page.header("x-search"), page.body.contains("Leader Espresso"))
    };
    for (fault, undo, unit) in [("kill", "start", "n1/search"), ("pause", "resume", "n2/search")] {
        site.plait(&[fault, unit]).ok();
        let put = "curl -fsS -m 60 -o /dev/null -XPUT -H Content-Type:application/json -d {} ${SEARCH_URL}shop/_doc/99";
        until("the node writes through another one", "Some(0)", || {
            format!("{:?}", site.plait(&["site", "exec", &unit[..2], "--", "sh", "-c", put]).code)
        });
        (0..6).for_each(|_| until("the shop finds its product", "opensearch true", finds));
        site.plait(&[undo, unit]).ok();
        site.whole();
    }
    site.drill(&["n3"]);
    let cut = site.plait(&["cut", "n1|n2,n3"]).ok();
    assert!(cut.err.contains("does not separate the site's search servers"), "{cut}");
    site.down();
}

#[test]
#[ignore = "nightly"]
fn queue() {
    let site = Site::new();
    let Some(_) = site.up("queue", &["--with", "queue"]) else { return };
    site.keeps_strangers_out("default", 1);
    site.drill(&["n1/queue", "n2"]);
    // With a queue, the cron job confirms only the orders that it gets from there.
    until("all orders have passed the queue", "0", || {
        site.value("SELECT COUNT(*) FROM shop_orders WHERE confirmed_by IS NULL")
    });
    site.down();
    super::project::the_first_deploy_hook_reaches_the_queue();
}

#[test]
#[ignore = "nightly"]
fn monitoring() {
    let site = Site::new();
    let collector = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    collector.set_nonblocking(true).expect("a socket");
    let otlp = format!("http://{}", collector.local_addr().expect("it is bound"));
    let Some(up) = site.up("monitoring", &["--otlp", &otlp]) else { return };
    let ask = |name: &str, path: &str| -> Value {
        let page = fetch(&format!("{}{path}", up["addresses"][name].as_str().expect("an address")), &[]);
        serde_json::from_str(&page.body).unwrap_or_default()
    };
    let jar = site.home.join("cookies").display().to_string();
    site.get("/cart", &["-c", &jar, "-d", "product=1"]);
    let order =
        site.get("/checkout", &["-b", &jar, "-d", "key=0123456789abcdef&name=Ann&email=ann@example.com"]);
    let (trace, node) = (order.header("x-trace-id"), order.header("x-served-by"));

    wait::until("the collector has the commit", WAIT_MAX, || {
        let mut stream = collector.accept().map_err(|e| e.to_string())?.0;
        let (mut reader, mut text) = (BufReader::new(&stream), String::new());
        while !text.ends_with("\r\n\r\n") && reader.read_line(&mut text).expect("a head") > 0 {}
        let length = text.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        reader.take(length.expect("a length")).read_to_string(&mut text).expect("a body");
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").expect("it waits");
        assert!(text.starts_with("POST /v1/traces ") && !text.contains("ann@example.com"), "{text}");
        if text.contains(trace) && text.contains("\"name\":\"COMMIT\"") { Ok(()) } else { Err(text) }
    });
    drop(collector);
    until(
        "Jaeger has the way from the gateway to the commit",
        &format!("{node}-sql {node}-nginx {node}-gateway"),
        || {
            let found = &ask("jaeger", &format!("api/traces/{trace}"))["data"][0];
            let spans = found["spans"].as_array().cloned().unwrap_or_default();
            let commit = spans.iter().find(|span| span["operationName"] == "COMMIT");
            let parent =
                |span: &&Value| spans.iter().find(|other| other["spanID"] == span["references"][0]["spanID"]);
            let service =
                |span: &Value| found["processes"][span["processID"].as_str()?]["serviceName"].as_str();
            std::iter::successors(commit, parent).filter_map(service).collect::<Vec<_>>().join(" ")
        },
    );
    let targets =
        || ask("prometheus", "api/v1/query?query=sum(up)")["data"]["result"][0]["value"][1].to_string();
    until("Prometheus reads three nodes, three gateways and two balancers", "\"8\"", targets);
    for port in [90, 91] {
        assert_eq!(fetch(&format!("http://127.0.0.1:{}/", site.base + port), &[]).status, 401);
        let mut curl = Command::new("curl");
        assert_ne!(
            run(curl.args(["-sk", &format!("https://127.0.7.1:{}/", site.base + port)]), LIMIT).code,
            Some(0)
        );
    }
    site.keeps_strangers_out("default", 5);
    site.drill(&["prometheus", "jaeger", "traces"]);
    until("Prometheus is back", "\"8\"", targets);
    site.down();
}
