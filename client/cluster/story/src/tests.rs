//! Stories of event lists that have the shape of real ones.

use super::*;

/// Reads lines of the form `MILLISECONDS WHO EVENT FACTS`.
fn events(text: &str) -> Vec<Event> {
    let event = |line: &str| {
        let [ms, who, rest] = line.trim().splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        Event::of_line(who, ms.parse::<u64>().expect("a time") * 1000, rest)
    };
    text.trim().lines().map(event).collect()
}

const CUT: &str = "
    0 n1 elected term=1
    1000 cluster fault_made id=f1 fault=cut n1|n2,n3
    1210 n1 lease_lost room=store why=it ran out
    1210 n1 state_changed state=Joined
    1211 n3 lease_lost room=store why=it ran out
    1350 n2 elected term=2
    1351 n3 leader_changed term=2 leader=n2
    1360 n2 state_changed state=Synced
    1360 n3 lease_usable room=store
    1460 n1 stepped_down term=1
    1680 n2 cache_primary term=2
    2000 n1 clients_turned_away refused=3 unknown=1
    5000 cluster faults_healed faults=f1
    5005 n1 cache_writes_lost term=1 writes=35
    5010 n1 state_changed state=Synced";

#[test]
fn a_cut_of_the_leader_is_a_few_sentences() {
    let [story] = &stories(&events(CUT))[..] else { panic!("one fault, one story") };
    assert_eq!(
        story.happened,
        ["n1 was cut off from n2 and n3. The fault lasted 4.00 s.", "n1 was the leader."]
    );
    assert_eq!(
        story.concluded,
        [
            "After 0.21 s, n1 had no lease any more. It may have missed writes since then, so it did not serve.",
            "After 0.35 s, n2 was elected leader for term 2, and n3 followed it.",
            "After 0.46 s, n1 gave up the lead.",
            "After 0.68 s, the old leases had expired, and n2 became the cache's primary.",
            "10 ms after the fault had ended, n1 had caught up and served again.",
        ]
    );
    assert_eq!(
        story.noticed,
        [
            "No load ran and no health check asked, so nobody measured a wait.",
            "n1 refused 3 requests, and could not tell the outcome of 1 write.",
            "n1 had to undo 35 acknowledged writes of the cache.",
        ]
    );
    assert!(story.safe.concat().contains("async"));
}

/// Events that no recorded fault explains: the leader stands still for a second, and the followers are overloaded.
const LATER: &str = "
    20000 n2 state_changed state=Initialized
    20001 n3 state_changed state=Initialized
    20300 n2 elected term=7
    20310 n2 state_changed state=Synced
    20311 n3 state_changed state=Synced
    21000 n1 lease_lost room=store why=a gap between this node's own ticks
    21000 n1 state_changed state=Joined
    21001 n1 cache_writes_lost term=1 writes=4
    21020 n1 snapshot_received from=n2
    21050 n1 state_changed state=Synced";

#[test]
fn a_story_ends_with_its_recovery() {
    let serving = "0 n1 elected term=1
        1 n1 state_changed state=Synced
        1 n2 state_changed state=Synced
        1 n3 state_changed state=Synced";
    let cut = "1000 cluster fault_made id=f1 fault=cut n3|n1,n2";
    let heal = "5000 cluster faults_healed faults=f1";
    let (out, back) = ("1300 n3 state_changed state=Initialized", "5067 n3 state_changed state=Synced");
    let caught_up = Some("67 ms after the fault had ended, n3 had caught up and served again.");
    for (fault, last) in [
        (vec![cut, out, heal, back], caught_up),
        (vec!["1000 n3 killed", "5000 n3 process_started pid=9", back], caught_up),
        (vec!["1000 n3 paused", "5000 n3 resumed", "5001 n3 state_changed state=Joined", back], caught_up),
        // These were too short or too mild for a node to stop serving.
        (vec![cut, "1010 cluster faults_healed faults=f1"], None),
        (vec!["1000 n1 paused", "1010 n1 resumed"], None),
        (vec!["1000 cluster fault_made id=f1 fault=clock n2 -1h", heal], None),
        // The next start of the cluster is no recovery.
        (vec![cut, out, "5000 cluster cluster_down"], None),
    ] {
        let story = format!("{serving}\n{}", fault.join("\n"));
        let alone = stories(&events(&story));
        assert_eq!(stories(&events(&format!("{story}{LATER}"))), alone, "{fault:?}");
        let said = alone[0].concluded.iter().find(|sentence| sentence.contains("after the fault had ended"));
        assert_eq!(said.map(String::as_str), last, "{fault:?}");
    }
    assert_eq!(stories(&events(&format!("{CUT}{LATER}"))), stories(&events(CUT)));
}

#[test]
fn the_recovery_from_one_fault_does_not_wait_for_the_end_of_another() {
    let all = stories(&events(
        "0 n1 elected term=1
        1000 cluster fault_made id=f1 fault=cut n3|n1,n2
        1300 n3 state_changed state=Initialized
        2000 n2 killed
        3000 n2 process_started pid=9
        3100 n2 state_changed state=Synced
        9000 cluster faults_healed faults=f1
        9050 n3 state_changed state=Synced",
    ));
    let last = |story: &Story| story.concluded.last().cloned().expect("it has recovered");
    assert_eq!(last(&all[0]), "50 ms after the fault had ended, n3 had caught up and served again.");
    assert_eq!(last(&all[1]), "0.10 s after the fault had ended, n2 had caught up and served again.");
}

#[test]
fn effects_belong_to_the_newest_fault_and_the_other_one_is_named() {
    let all = stories(&events(
        "0 n1 elected term=1
        1000 n3 killed
        2000 n1 paused
        2300 n2 lease_lost room=store why=it ran out",
    ));
    assert_eq!(all[0].concluded, ["n1 stayed the leader; there was no election."]);
    assert!(all[1].happened[2].starts_with("Another fault overlapped with it: n3 was killed"));
    assert!(all[1].concluded[1].contains("no majority") && all[1].to_us.is_none());
}

#[test]
fn a_power_cut_of_the_site_is_one_story_that_ends_with_the_last_start() {
    let all = stories(&events(
        "10 n1 powered_off
        11 n2 powered_off
        12 n3 powered_off
        900 n1 process_started pid=1
        901 n2 process_started pid=2
        950 n3 process_started pid=3",
    ));
    assert_eq!(
        (all.len(), &*all[0].title, all[0].to_us),
        (1, "n1, n2 and n3 were powered off", Some(950_000))
    );
}

#[test]
fn a_quick_rolling_restart_ends_with_the_last_start() {
    let events = events(
        "1000 n3 stopped
        1100 n3 process_started
        1200 n2 stopped
        1300 n2 process_started",
    );
    let [restart] = &incidents(&events)[..] else { panic!("the stops are one incident") };
    assert_eq!(restart.to_us, Some(events[3].wall_us));
}

#[test]
fn no_story_promises_what_the_run_or_its_mode_does_not_keep() {
    let all = events(&format!("0 n2 process_started member=n2.1 reads_locally=true{CUT}"));
    let safe = stories(&all)[0].safe.concat();
    assert!(safe.contains("can answer with old data") && !safe.contains("never"), "{safe}");
    let invalid = tell(&incidents(&all), 0, &all, Some(Answers::default()));
    assert!(matches!(&invalid.safe[..], [one] if one.contains("not found valid")));
}

#[test]
fn faults_of_links_and_clocks_are_named() {
    for (fault, title) in [
        ("cut n2,n3|n1", "n1 was cut off from n2 and n3"),
        ("cut n1-n2", "The link between n1 and n2 was cut"),
        ("cut n1>n3", "The link from n1 to n3 was cut"),
        (
            "slow n1,n2>n3 by 30±0 ms",
            "The links from n1 and n2 to n3 were impaired (slow n1,n2>n3 by 30±0 ms)",
        ),
        ("clock n2 -1h", "The clock of n2 was shifted by -1h"),
        ("full-disk n1,n3", "The disks of n1 and n3 were full"),
        ("slow-disk n2 by 300 ms", "The disk of n2 was slow, by 300 ms for each sync"),
    ] {
        assert_eq!(stories(&events(&format!("1 cluster fault_made id=f1 fault={fault}")))[0].title, title);
    }
}

#[test]
fn the_end_of_a_node_belongs_to_the_story_of_its_full_disk() {
    let all = stories(&events(
        "1000 cluster fault_made id=f1 fault=full-disk n2
        1500 n2 process_ended state=crashed
        3000 cluster faults_healed faults=f1
        3001 n2 process_started pid=9
        9000 n2 process_ended state=crashed",
    ));
    let titles: Vec<&str> = all.iter().map(|story| story.title.as_str()).collect();
    assert_eq!(titles, ["The disk of n2 was full", "n2 crashed"]);
    assert!(
        all[0].concluded[0].ends_with("n2 could not write its log, and ended."),
        "{:?}",
        all[0].concluded
    );
}

#[test]
fn the_fault_of_a_web_node_ends_when_the_site_shrinks_below_it() {
    let all = stories(&events("1 w2/php killed\n2 cluster site_scaled web=2\n3 cluster site_scaled web=1"));
    assert_eq!(all[0].to_us, Some(3000));
}

#[test]
fn a_unit_of_the_site_has_a_story_of_its_own() {
    let events = events(
        "1000 lb1 killed
        2000 lb2 paused
        3000 lb2 resumed
        4000 n3/php killed
        5000 n3 killed
        6000 n3 process_started pid=9",
    );
    let all = stories(&events);
    let told: Vec<_> = all.iter().map(|story| (&*story.title, story.to_us)).collect();
    let (resumed, started) = (Some(3_000_000), Some(6_000_000));
    assert_eq!(
        told,
        [
            ("lb1 was killed", None),
            ("lb2 was paused", resumed),
            ("n3/php was killed", started),
            ("n3 was killed", started)
        ]
    );
    let outages: Vec<bool> = all.iter().map(|story| story.noticed.concat().contains("No balancer")).collect();
    assert_eq!(outages, [false, true, false, false]);
    assert_eq!(incidents(&events).len(), 1, "a unit is no node");
}

#[test]
fn each_aimed_fault_says_what_its_own_client_noticed() {
    let all = stories(&events(
        "
        1000 cluster fault_made id=f1 fault=aim answer-lost COMMIT
        1100 cluster fault_made id=f2 fault=aim conflict UPDATE
        2000 cluster aim_fired id=f1 request=COMMIT
        2001 cluster faults_healed faults=f1",
    ));
    assert_eq!(all[0].noticed, ["The request `COMMIT` was done, and its client was not told."]);
    assert_eq!(all[1].noticed, ["No such request came, so no client noticed anything."]);
}

fn observation(witness: Witness, [from_ms, to_ms]: [u64; 2], acknowledged: u64) -> Observation {
    let counts = Counts { acknowledged, refused: u64::from(acknowledged == 0), unknown: 0 };
    Observation { witness, from_us: from_ms * 1000, to_us: to_ms * 1000, counts, ..Observation::default() }
}

const GALERA_KILLED: &str = "
    0 n1 elected term=1
    1000 n1 killed
    1300 n2 elected term=2
    1600 n2 cache_primary term=2
    7000 n2 server_changed server=Galera text=is Synced, Primary with 2 of 3
    20000 n2 killed";

#[test]
fn the_pause_is_that_of_the_buyers_whatever_the_nodes_say() {
    let orders = |span: [u64; 2], acknowledged: u64, pause_ms: [u64; 2]| Observation {
        pause_us: Some(pause_ms.map(|ms| ms * 1000)),
        nodes: [false, acknowledged > 0, acknowledged > 0],
        ..observation(Witness::Orders, span, acknowledged)
    };
    let observations = [
        observation(Witness::HealthCheck, [1100, 1200], 1),
        orders([1000, 4000], 0, [950, 4000]),
        orders([4000, 8000], 60, [950, 7100]),
        orders([20_000, 40_000], 0, [19_950, 40_000]),
    ];

    let [first, second] = &observed_stories(&events(GALERA_KILLED), &observations)[..] else { panic!() };
    assert_eq!(
        first.noticed,
        [
            "The longest time without an acknowledged order was 6.15 s.",
            "Of the buyers' orders until the next fault, 60 were acknowledged, 1 refused, and 0 had no known outcome.",
            "The shop sold on n2 and n3.",
        ]
    );
    assert!(!first.happened.concat().contains("leader"), "{first:?}");
    assert_eq!(second.noticed[0], "The longest time without an acknowledged order was 20 s.");
}

#[test]
fn an_outage_is_told_in_full_with_the_fault_that_began_it() {
    let outage = |to_ms: u64| Observation {
        pause_us: Some([950_000, to_ms * 1000]),
        ..observation(Witness::Orders, [to_ms - 250, to_ms], 0)
    };
    let observations: Vec<Observation> = (1250..=31_000).step_by(250).map(outage).collect();
    let whole = "The longest time without an acknowledged order was 30 s.";

    // One command for two boxes, and a second fault in the middle of the outage.
    for (second_ms, is_older) in [(1003, false), (4000, true)] {
        let events = events(&format!("1000 n1 killed\n{second_ms} n2 killed"));
        let [first, second] = &observed_stories(&events, &observations)[..] else { panic!() };

        assert_eq!([&first.noticed[0], &second.noticed[0]], [whole; 2]);
        assert_eq!(first.noticed[1].contains("until the next fault"), is_older, "{first:?}");
        assert_eq!(second.noticed[1] == "That pause began 3.05 s before this fault.", is_older, "{second:?}");
    }
}

#[test]
fn without_a_load_the_health_checks_say_how_long_they_waited() {
    let check = |span, acknowledged| observation(Witness::HealthCheck, span, acknowledged);
    let observations =
        [check([1100, 3100], 0), check([3200, 5200], 0), check([5300, 7100], 1), check([8100, 8110], 1)];

    let stories = observed_stories(&events(GALERA_KILLED), &observations);
    assert_eq!(
        stories[0].noticed[..2],
        [
            "No load ran. 4 health checks tried to write, from 0.10 s after the fault on.",
            "2 succeeded, and the longest wait was 6.00 s."
        ]
    );
    assert!(stories[1].noticed[0].contains("nobody measured"), "{:?}", stories[1]);
}
