//! Tests of plans: a plan can be written to a file and read back, and a bad plan is refused with the reason.

use super::*;

#[test]
fn a_plan_comes_back_from_its_file() {
    for seed in 0..200 {
        let plan = draw(seed, "swarm-std").expect("the profile exists");
        assert_eq!(Plan::parse(&plan.json()).expect("it was just written"), plan);
    }
}

#[test]
fn every_name_stands_at_its_place() {
    let mut seen = [false; FaultKind::NAMES.len()];
    for (seed, profile) in (0..500).flat_map(|seed| [(seed, "swarm-std"), (seed, RECOVERIES)]) {
        for fault in draw(seed, profile).expect("the profile exists").faults {
            let json = serde_json::to_value(&fault).expect("a fault is JSON");
            assert_eq!(json["kind"], fault.kind.name());
            seen[fault.kind.at()] |= fault.kind.is_of_recoveries() == (profile == RECOVERIES);
        }
    }
    assert_eq!(seen, [true; FaultKind::NAMES.len()], "500 seeds have every kind of fault");
}

#[test]
fn kinds_that_are_drawn_with_care_are_the_ones_that_are_meant() {
    let named = |at: usize| FaultKind::NAMES[at];
    use draw::*;
    let names = [
        TORN, CRASH_ON, POWER_OFF, SYNC_ERROR, WIPE, ROT, KV_ERROR, KV_ROT, CRASH_LOOP, BAD_ENTRY, MISDIRECT,
        FULL, UPGRADE, THROTTLE, OLD_COPY, MARKED_END,
    ]
    .map(named);
    assert_eq!(
        names,
        [
            "torn",
            "crash_on",
            "power_off",
            "sync_error",
            "wipe",
            "rot",
            "kv_error",
            "kv_rot",
            "crash_loop",
            "bad_entry",
            "misdirect",
            "full",
            "upgrade",
            "throttle",
            "old_copy",
            "marked_end"
        ]
    );
}

#[test]
fn a_point_is_written_as_it_is_called() {
    for (point, name) in Point::ALL.iter().zip(Point::NAMES) {
        assert_eq!(serde_json::to_value(point).expect("a point is JSON"), *name);
    }
}

#[test]
fn a_bad_plan_is_refused_with_its_flaw() {
    let good = draw(3, "swarm-std").expect("the profile exists");
    let spoil = |change: &dyn Fn(&mut Plan)| {
        let mut plan = good.clone();
        change(&mut plan);
        Plan::parse(&plan.json()).expect_err("it was spoiled").to_string()
    };
    assert!(spoil(&|p| p.schema = "plait.plan/9".into()).contains("plait.plan/1"));
    assert!(spoil(&|p| p.faults[0].kind = FaultKind::Kill { node: 4 }).contains("names node 4"));
    assert!(spoil(&|p| p.faults[0].kind = FaultKind::Cut { a: 2, b: 2 }).contains("two ends"));
    assert!(spoil(&|p| p.faults[0].until_ms = 0).contains("ends before it begins"));
    let narrow = FaultKind::Throttle { from: 1, to: 2, bytes_per_s: 0 };
    assert!(spoil(&|p| p.faults[0].kind = narrow.clone()).contains("no byte a second"));
    assert!(spoil(&|p| p.loads[0].kind = "banq".into()).contains("bank"));
    assert!(spoil(&|p| p.span_ms = u64::MAX).contains("at most"));
    assert!(Plan::parse("{}").expect_err("it is empty").to_string().contains("missing field"));
}

#[test]
fn a_plan_may_name_faults_as_the_commands_do() {
    let plan = |faults: &str| Plan::parse(&format!(r#"{{ "faults": [{faults}] }}"#));
    let typed = plan(
        r#"{ "kind": "power-off", "node": "n1", "at_ms": 1 }, { "kind": "pause", "node": "n2", "at_ms": 1 },
        { "kind": "cut", "node": "n3", "at_ms": 1 }, { "kind": "cut", "from": 1, "to": 2, "at_ms": 1, "until_ms": 9 },
        { "kind": "drop", "per_mille": 5, "at_ms": 1 }, { "kind": "clock", "node": 1, "by_us": 7, "at_ms": 1 },
        { "kind": "heal", "at_ms": 2 }, { "kind": "resume", "node": 2, "at_ms": 3 }, { "kind": "start", "at_ms": 4 }"#,
    );
    let strict = plan(
        r#"{ "kind": "crash", "node": 1, "at_ms": 1, "until_ms": 4 }, { "kind": "pause", "node": 2, "at_ms": 1, "until_ms": 3 },
        { "kind": "partition", "node": 3, "at_ms": 1, "until_ms": 2 },
        { "kind": "one_way", "from": 1, "to": 2, "at_ms": 1, "until_ms": 9 },
        { "kind": "loss", "per_mille": 5, "at_ms": 1, "until_ms": 2 },
        { "kind": "wall_jump", "node": 1, "by_us": 7, "at_ms": 1, "until_ms": 2 }"#,
    );
    assert_eq!(typed.expect("the names of commands"), strict.expect("the simulator's names"));
    for (faults, why) in [
        (r#"{ "kind": "kill", "node": 1, "at_ms": 1 }, { "kind": "heal", "at_ms": 2 }"#, "ends nothing"),
        (r#"{ "kind": "drop", "node": 1, "per_mille": 5, "at_ms": 1, "until_ms": 2 }"#, "all links"),
        (r#"{ "kind": "stop", "node": 1, "at_ms": 1, "until_ms": 2 }"#, "use `kill`"),
        ("7", "fault 0"),
    ] {
        assert!(plan(faults).expect_err(faults).to_string().contains(why), "{faults}");
    }
}
