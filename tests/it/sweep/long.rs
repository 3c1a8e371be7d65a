//! Sweeps on the real Galera and Redis, and through the site.

use super::aim::{at_door, begin_order, is_stored};
use super::{
    FAULTY, accuses_no_sound_checkout, finds_each_fault, has_drivers, line, make_tables, programs,
    sweep_checked, verdict,
};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::{need, wait};
use std::io::Write;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(120);

/// The answers of a cache to commands that are sent at once.
pub fn cache_answers(port: u16, commands: &str) -> String {
    let mut stream = std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
    write!(stream, "AUTH plait\r\n{commands}QUIT\r\n").unwrap();
    std::io::read_to_string(stream).unwrap()
}

fn a_refusal_of_the_cache_is_that_of_a_replica(cluster: &Cluster) {
    let (door, replica) = (cluster.base + 7, cluster.base + 62);
    let commands = "SET a 1\r\nGET a\r\nMULTI\r\nGET a\r\nINCR a\r\nEXEC\r\nMULTI\r\nGET a\r\nEXEC\r\n\
        EVAL \"return redis.call('GET', 'a')\" 0\r\n";
    cluster.plait(&["aim", "refused", "--cache"]).ok();
    let real = cache_answers(replica, commands);
    assert!(real.contains("-READONLY") && real.contains("-EXECABORT"), "{real}");
    assert_eq!(cache_answers(door, commands), real);

    // The error of a script ends with its hash.
    let scripts = "DEL a\r\nMULTI\r\nEVAL \"return redis.call('INCR', 'a')\" 0\r\nEXEC\r\n\
        EVAL \"return redis.pcall('INCR', 'a').err\" 0\r\nEVAL \"return redis.call('PUBLISH', 'a', 1)\" 0\r\n\
        EVAL \"return redis.error_reply('no_room')\" 0\r\nWAIT 0 1\r\nROLE\r\n";
    cluster.plait(&["aim", "refused", "--cache"]).ok();
    let [aimed, real] = [door, replica].map(|port| {
        let answers = cache_answers(port, scripts);
        let until_role = answers.split_once("slave").unwrap_or_else(|| panic!("{answers}")).0;
        until_role.lines().map(|line| line.split(" script: ").next().unwrap().to_owned()).collect::<Vec<_>>()
    });
    assert_eq!(aimed, real);

    // Each command that Redis counts as a write is refused, and none that it counts as a read.
    for (category, is_refused) in [("write", true), ("read", false)] {
        let listed = cache_answers(door, &format!("ACL CAT {category}\r\n"));
        let is_command =
            |name: &&str| name.chars().all(|c| c.is_ascii_lowercase() || c == '_') && *name != "pfdebug";
        let names: Vec<&str> = listed.lines().filter(is_command).collect();
        cluster.plait(&["aim", "refused", "--cache"]).ok();
        let answers = cache_answers(door, &format!("DEL a\r\n{}\r\n", names.join("\r\n")));
        assert!(names.len() > 60);
        assert_eq!(
            answers.matches("-READONLY").count(),
            1 + if is_refused { names.len() } else { 0 },
            "{category}"
        );
    }
}

fn a_conflict_is_that_of_galera(cluster: &Cluster) {
    let mut loser = begin_order(Raw::open(cluster, 2), "real");
    Raw::open(cluster, 3).ok("UPDATE stock SET qty = qty + 1");
    let real = (loser.query("COMMIT"), is_stored(&mut loser, "real"));
    assert_eq!((real.0.error(), real.1), (Some(1213), false));

    let mut aimed = begin_order(at_door(cluster), "aimed");
    cluster.plait(&["aim", "conflict", "COMMIT"]).ok();
    assert_eq!((aimed.query("COMMIT"), is_stored(&mut aimed, "aimed")), real);

    for (words, command, body) in [("ROLLBACK", 0x03, "ROLLBACK"), ("ping", 0x0e, ""), ("reset", 0x1f, "")] {
        let mut loser = begin_order(Raw::open(cluster, 2), "real");
        Raw::open(cluster, 3).ok("UPDATE stock SET qty = qty + 1");
        cluster.shell("plait wait --for equal").ok();
        let real = loser.command(command, body.as_bytes());

        let mut aimed = begin_order(at_door(cluster), "aimed");
        cluster.plait(&["aim", "conflict", words]).ok();
        assert_eq!(aimed.command(command, body.as_bytes()), real, "{words}");
    }
}

/// The race of the checkout `old-read-in-transaction`, made by two clients without any tap.
fn a_race_is_that_of_two_nodes(cluster: &Cluster) {
    let mut clients = [1, 2].map(|node| Raw::open(cluster, node));
    clients.iter_mut().for_each(|client| client.ok("SET wsrep_sync_wait = 7"));
    let [first, second] = &mut clients;
    first.ok("UPDATE stock SET qty = 100");
    first.ok("BEGIN");
    assert_eq!(first.query("SELECT qty FROM stock"), Told::Rows(vec![vec![Some("100".to_owned())]]));

    second.ok("UPDATE stock SET qty = 98");
    cluster.shell("plait wait --for equal").ok();
    first.ok("UPDATE stock SET qty = 99");
    first.ok("COMMIT");
}

fn a_refusal_of_sql_is_that_of_a_minority(cluster: &Cluster) {
    let statements = [
        "SELECT qty FROM stock",
        "SET @a = 1",
        "SELECT 1",
        "SELECT 1 FROM dual",
        "SELECT COUNT(*) > 0 FROM information_schema.engines",
        "DO 1",
        "LOCK TABLES stock READ",
        "PREPARE s FROM 'SELECT 1'",
        "BEGIN",
        "DELETE FROM orders",
        "COMMIT",
        "ROLLBACK",
    ];
    let mut aimed = at_door(cluster);
    cluster.plait(&["aim", "refused"]).ok();
    let aimed = statements.map(|statement| aimed.query(statement));

    let mut alone = Raw::open(cluster, 3);
    cluster.plait(&["cut", "n3-n1,n2"]).ok();
    wait::until("n3 is outside the majority", WAIT_MAX, || match alone.query(statements[0]) {
        Told::Error(1047, ..) => Ok(()),
        other => Err(format!("{other:?}")),
    });
    assert_eq!(statements.map(|statement| alone.query(statement)), aimed);
}

/// The health checks share this cluster, because Galera takes long to start.
#[test]
#[ignore = "nightly"]
fn the_real_services_give_the_same_findings_and_errors_and_true_health_checks() {
    let Some(cluster) = crate::real::start("sweep-real", &[]).filter(|_| has_drivers()) else { return };
    make_tables(&cluster);

    finds_each_fault(&cluster, &FAULTY);
    accuses_no_sound_checkout(&cluster);
    assert_eq!(verdict(&sweep_checked(&cluster, "named-lock"), 1)["findings"][0]["harm"], "check");

    if need::program("php") {
        programs::make_more_tables(&cluster);
        programs::finds_each_single_fault(&cluster);
        // Plait's SQL has no COMMIT AND CHAIN.
        for name in ["sentinel", "chain"] {
            assert_eq!(verdict(&programs::sweep(&cluster, name, &[]), 1)["findings"][0]["harm"], "doubled");
        }
    }

    super::aftermath::an_outage_includes_sentinel(&cluster);
    a_refusal_of_the_cache_is_that_of_a_replica(&cluster);
    a_conflict_is_that_of_galera(&cluster);
    a_race_is_that_of_two_nodes(&cluster);
    a_refusal_of_sql_is_that_of_a_minority(&cluster);

    cluster.shell("plait heal && plait wait --timeout 5m").ok();
    crate::instrument::each_real_state_is_what_a_client_sees(&cluster);
}

#[test]
#[ignore = "nightly"]
fn wordpress_doubles_a_comment_and_its_site_is_as_it_was_afterwards() {
    if !need::site() || !need::program("curl") {
        return;
    }
    let cluster = Cluster::new("sweep-wp");
    cluster.shell("plait site up --preset wordpress").ok();
    let state = || {
        cluster.shell("plait site exec -- printenv DB_PORT DB_READ_PORT REDIS_PORT; plait site status --json | grep -c /cron").ok().out
    };
    let before = state();

    // WordPress takes no two comments of one address within 15 s.
    let forget = "plait sql -e 'DELETE FROM wp_comments'";
    let comment = "curl -fsS --noproxy '*' ${SITE_URL}wp-comments-post.php -d comment_post_ID=1 -d author=Ann -d email=ann@example.com -d comment=$PLAIT_ORDER";
    let words = ["plait", "sweep", "--json", "--before", forget, "--late-by", "50ms", "--command"];
    let swept = verdict(&cluster.shell(&(line(&words) + &line(&[comment]))), 1);
    let doubled = swept["findings"].as_array().unwrap().iter().find(|finding| finding["harm"] == "doubled");
    assert!(
        doubled
            .is_some_and(|it| it["failure"].to_string().contains("the answer to `INSERT INTO wp_comments")),
        "{swept:#}"
    );
    assert_eq!(state(), before);

    let interrupted = cluster.shell(&(line(&words) + "'kill -INT $PPID; sleep 600'"));
    assert!(interrupted.out.contains("The site is as it was"), "{interrupted}");
    assert_eq!(state(), before);
}
