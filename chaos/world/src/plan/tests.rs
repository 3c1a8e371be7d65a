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
    for fault in ["small-disks", "sql-model"].into_iter().flat_map(|profile| draw(1, profile).unwrap().faults)
    {
        seen[fault.kind.at()] |= FaultKind::SHORTAGES.contains(&fault.kind.name());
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
    assert!(spoil(&|p| p.faults[0].kind = FaultKind::Kill { node: 4 }).contains("`node` is 4"));
    assert!(
        spoil(&|p| p.faults[0].kind = FaultKind::Cut { a: 2, b: 2 })
            .contains("`b` is 2; it must be another node than `a`")
    );
    assert!(spoil(&|p| p.faults[0].until_ms = 0).contains("`until_ms` is 0; it must be at least"));
    let narrow = FaultKind::Throttle { from: 1, to: 2, bytes_per_s: 0 };
    assert!(spoil(&|p| p.faults[0].kind = narrow.clone()).contains("`bytes_per_s` is 0"));
    assert!(spoil(&|p| p.loads[0].kind = "banq".into()).contains("bank"));
    assert!(spoil(&|p| p.span_ms = u64::MAX).contains("at most"));
    assert!(Plan::parse("{}").expect_err("it is empty").to_string().contains("`faults` is missing"));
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
        ("7", "entry 1 of `faults`: it is 7"),
    ] {
        assert!(plan(faults).expect_err(faults).to_string().contains(why), "{faults}");
    }
}

fn refusal(plan: &str) -> String {
    Plan::parse(plan).expect_err(plan).to_string()
}

#[test]
fn a_refused_fault_is_named_with_its_entry_its_field_and_the_values_of_that() {
    let before = r#"{ "kind": "pause", "node": 1, "at_ms": 1 }, { "kind": "resume", "at_ms": 2 }"#;
    for (fields, why) in [
        (r#""kind": "kill", "node": "leader""#, r#"`node` is "leader"; it must be a node: "n1", "n2", "n3""#),
        (r#""kind": "kill", "node": "n4", "at_ms": 1, "until_ms": 2"#, "`node` is 4; it must be a node"),
        (r#""kind": "kill", "nod": 1"#, "`node` is missing; it must be a node"),
        (r#""kind": "kill", "node": 1"#, "`at_ms` is missing; it must be a whole number, 0 or more"),
        (r#""kind": "kill", "node": 1, "at_ms": 1"#, "`until_ms` is missing; it must be a time"),
        (r#""kind": "kill", "node": 1, "at_ms": "2s""#, r#"`at_ms` is "2s"; it must be a whole number"#),
        (
            r#""kind": "heal", "at_ms": "4000""#,
            r#"`at_ms` is "4000"; it must be a whole number, 0 or more, without quotes"#,
        ),
        (r#""kind": "start", "node": "all", "at_ms": 4"#, r#"`node` is "all"; it must be a node"#),
        (
            r#""kind": "start", "node": 2, "at_ms": 4"#,
            "`start` ends nothing; it must follow a `kill` or `power-off` whose",
        ),
        (r#""kind": "melt""#, r#"`kind` is "melt"; it must be one of bad_entry, clock, "#),
        (r#""node": 1"#, "`kind` is missing; it must be one of bad_entry, clock, "),
        (r#""kind": "cut""#, "a `cut` needs `node`, or `a` and `b`, or `from` and `to`"),
        (r#""kind": "cut", "from": 1, "to": 9, "at_ms": 1, "until_ms": 2"#, "`to` is 9; it must be a node"),
        (r#""kind": "crash-on", "node": 1"#, "`point` is missing; it must be one of send, persist, "),
        (r#""kind": "pack_rot", "restart": "yes""#, r#"`restart` is "yes"; it must be true or false"#),
    ] {
        let said = refusal(&format!(r#"{{ "faults": [{before}, {{ {fields} }}] }}"#));
        assert!(said.starts_with(&format!("entry 3 of `faults`: {why}")), "{said}");
    }
}

#[test]
fn a_refused_setting_is_named_with_its_place_and_its_values() {
    for (field, why) in [
        (r#""sead": 1"#, "there is no field `sead`; a field must be one of schema, seed, "),
        (r#""seed": -1"#, "`seed` is -1; it must be a whole number, 0 or more"),
        (r#""net": 5"#, "`net`: it is 5; it must be an object in { }"),
        (
            r#""limits": { "lease": 1 }"#,
            "`limits`: there is no field `lease`; a field must be one of lease_ms, ",
        ),
        (
            r#""limits": { "forced": { "Cut": 1 } }"#,
            "`forced`: there is no path `Cut`; a path must be one of ",
        ),
        (
            r#""limits": { "forced": { "ApplyCut": 1001 } }"#,
            "`forced`: `ApplyCut` is 1001; it must be at most 1000",
        ),
        (r#""loads": "bank""#, r#"`loads` is "bank"; it must be a list in [ ]"#),
        (
            r#""loads": [{ "kind": "bank", "keys": 1.5 }]"#,
            "entry 1 of `loads`: `keys` is 1.5; it must be a whole",
        ),
        (
            r#""loads": [{ "kind": "cache" }, { "kind": "cache-model" }]"#,
            "entry 2 of `loads`: `cache-model` must know each write",
        ),
        (r#""clocks": []"#, "`clocks` is []; it must be a list with one entry for each of the 3 nodes"),
        (r#""index_reads": ["all"]"#, r#"`index_reads` is ["all"]; each of its entries must be a node"#),
    ] {
        let said = refusal(&format!(r#"{{ "faults": [], {field} }}"#));
        assert!(said.starts_with(why), "{said}");
    }
    assert!(refusal("{ faults: [] }").ends_with("at line 1 column 3"));
    assert!(refusal("[]").starts_with("a plan must be an object"));
}

#[test]
fn each_field_of_each_kind_of_fault_is_named_if_it_is_spoiled() {
    let mut kinds = std::collections::BTreeMap::new();
    let plans = (0..500).flat_map(|seed| [(seed, "swarm-std"), (seed, RECOVERIES)]);
    for (seed, profile) in plans.chain([(1, "small-disks"), (1, "sql-model")]) {
        let faults = draw(seed, profile).expect("the profile exists").faults;
        kinds.extend(faults.into_iter().map(|fault| (fault.kind.name(), serde_json::json!(fault))));
    }
    assert_eq!(kinds.len(), FaultKind::NAMES.len());

    for fault in kinds.values() {
        for name in fault.as_object().expect("a fault is an object").keys() {
            let mut spoiled = fault.clone();
            spoiled[name] = "x".into();

            let said = refusal(&serde_json::json!({ "faults": [spoiled] }).to_string());
            let start = format!("entry 1 of `faults`: `{name}` is \"x\"; it must be ");
            let allowed = said.strip_prefix(&start).unwrap_or_else(|| panic!("{said}"));
            let plain = ["a node", "a whole number", "one of", "true or false"];
            assert!(plain.iter().any(|words| allowed.starts_with(words)), "{said}");
        }
    }
}

#[test]
fn a_hyphen_and_an_underscore_in_a_kind_are_the_same() {
    let kind = |fields: &str| {
        let text = format!(r#"{{ "faults": [{{ {fields}, "at_ms": 1, "until_ms": 2 }}] }}"#);
        Plan::parse(&text).expect(fields).faults.remove(0).kind
    };

    assert_eq!(kind(r#""kind": "kill-all""#), FaultKind::KillAll {});
    assert_eq!(kind(r#""kind": "full_disk", "node": 3"#), FaultKind::Full { node: 3 });
    assert_eq!(kind(r#""kind": "power_off", "node": "n2""#), FaultKind::Crash { node: 2 });
    assert_eq!(kind(r#""kind": "power_off""#), FaultKind::PowerOff { point: Point::Persist });

    // Earlier releases have read these two in this way.
    let all = FaultKind::PowerOff { point: Point::Send };
    assert_eq!(kind(r#""kind": "power_off", "node": 2, "point": "send""#), all);
    assert_eq!(kind(r#""kind": "power-off", "node": 2, "point": "send""#), FaultKind::Crash { node: 2 });
}

#[test]
fn a_field_that_a_fault_does_not_have_is_named() {
    let misspelt =
        r#"{ "faults": [{ "kind": "power-off", "nodes": ["n1"], "at_ms": 2000, "until_ms": 4000 }] }"#;
    assert!(Plan::parse(misspelt).is_ok() && Plan::warnings(misspelt).concat().contains("`nodes`"));
    assert_eq!(Plan::warnings(&misspelt.replace(r#""nodes": ["n1"]"#, r#""node": "n1""#)), [""; 0]);

    for seed in 0..100 {
        assert_eq!(Plan::warnings(&draw(seed, "swarm-std").expect("a profile").json()), [""; 0]);
    }
}

#[test]
fn a_plan_that_names_the_retired_setting_opens_with_one_warning() {
    let paths = serde_json::json!({ "ReplayGivenUp": 25, "ReplayRestarted": 500 });
    for fields in [
        vec![("replay", true.into())],
        vec![("forced", paths.clone())],
        vec![("replay", true.into()), ("forced", paths)],
    ] {
        let mut saved = serde_json::json!(draw(1, "swarm-std").expect("a profile"));
        let mut written = serde_json::json!({ "limits": {}, "faults": [] });
        for (name, value) in fields {
            saved["limits"][name] = value.clone();
            written["limits"][name] = value;
        }

        for text in [saved.to_string(), written.to_string()] {
            Plan::parse(&text).expect("it opens");
            assert_eq!(Plan::warnings(&text), [plait_base::retired::SQL_REPLAY.note()]);
        }
    }
}
