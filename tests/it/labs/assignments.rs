//! Grades the starter of each assignment, its solutions, and the wrong programs of `solutions.toml`.

use super::Learner;
use crate::surface::check_document;
use plait_tests::cluster::binary;
use plait_tests::need;
use serde_json::{Map, Value};
use std::process::Command;

fn has_drivers() -> bool {
    let python = Command::new("python3").args(["-c", "import pymysql, redis"]).output();
    need::met("pymysql", python.is_ok_and(|ran| ran.status.success()), "is not installed, or redis-py is not")
}

/// `fails` is a part of the reason, or `None` if the program must pass.
#[track_caller]
fn grade(learner: &Learner, lab: &str, command: &[&str], fails: Option<&str>) -> Value {
    let ran =
        learner.plait(&[&["lab", "grade", lab, "--json", "--junit", "junit.xml", "--"], command].concat());
    assert_eq!(ran.code, Some(fails.is_some().into()), "{ran}");
    assert!(ran.json()["reason"].as_str().unwrap().contains(fails.unwrap_or("did its task")), "{ran}");

    let junit = std::fs::read_to_string(learner.home.join("junit.xml")).unwrap();
    assert_eq!(junit.contains("failures=\"0\" errors=\"0\""), fails.is_none(), "{junit}");
    ran.json()
}

/// The starter with the edits that `solutions.toml` has for one program.
fn edited(starter: &str, program: &Value) -> String {
    let mut source = starter.to_owned();
    for edit in program["edits"].as_array().into_iter().flatten() {
        let [old, new] = [0, 1].map(|at| edit[at].as_str().unwrap());
        assert_eq!(source.matches(old).count(), 1, "{old}");
        source = source.replace(old, new);
    }
    source
}

/// Starts an assignment, and writes each of its programs into a file. Returns their entries in `solutions.toml`.
fn write_programs(learner: &Learner, lab: &str) -> Map<String, Value> {
    let started = learner.plait(&["lab", "start", lab, "--json"]).ok().json();
    let starter = std::fs::read_to_string(learner.home.join(started["file"].as_str().unwrap())).unwrap();

    let all: Value = toml::from_str(include_str!("solutions.toml")).unwrap();
    let programs = all[lab].as_object().unwrap();
    for (name, program) in programs {
        let base = program["base"].as_str().map_or(starter.clone(), |it| edited(&starter, &programs[it]));
        std::fs::write(learner.home.join(format!("{name}.py")), edited(&base, program)).unwrap();
    }
    programs.clone()
}

/// Grades each program as often as `times` says for its name.
fn grade_programs(test: &str, lab: &str, times: fn(&str) -> usize) {
    if !has_drivers() {
        return;
    }
    let learner = Learner::new(&format!("{test}-{lab}"));

    for (name, program) in write_programs(&learner, lab) {
        let file = format!("{name}.py");
        for _ in 0..times(&name) {
            grade(&learner, lab, &["python3", &file], program["fails"].as_str());
        }
    }

    for _ in 0..times("does-nothing") {
        grade(&learner, lab, &["true"], Some(""));
    }
}

macro_rules! assignments {
    ($($name:ident $lab:literal),*) => {$(
        mod $name {
            #[test]
            #[ignore = "nightly"]
            fn the_starter_fails_and_the_solution_passes() {
                super::grade_programs("once", $lab, |name| ["starter", "solution"].contains(&name).into());
            }

            #[test]
            #[ignore = "nightly"]
            fn wrong_programs_fail_and_the_solution_passes_ten_times() {
                super::grade_programs("all", $lab, |name| if name == "solution" { 10 } else { 1 });
            }
        }
    )*};
}

assignments!(checkout "31", transfer "32", last_item "33", outbox "34", receipt "35", invoice "36");

#[test]
fn the_fields_of_grades_are_kept() {
    if !has_drivers() {
        return;
    }
    let learner = Learner::new("fields");
    let programs = write_programs(&learner, "31");

    for name in ["starter", "solution"] {
        let file = format!("{name}.py");
        let graded = grade(&learner, "31", &["python3", &file], programs[name]["fails"].as_str());
        check_document(&format!("grade-{name}"), &graded);
    }
    check_document("grade-export", &learner.plait(&["lab", "export", "--json"]).ok().json());
}

#[test]
#[ignore = "nightly"]
fn a_student_keeps_the_file_sees_the_case_and_exports_each_attempt() {
    if !has_drivers() {
        return;
    }
    let learner = Learner::new("student");
    learner.plait(&["lab", "grade", "31"]).refused(2);
    learner.plait(&["lab", "grade", "1"]).refused(2);

    learner.plait(&["lab", "31"]).ok();
    let failed = learner.plait(&["lab", "grade", "31"]);
    assert!(failed.out.contains("FAULT <- is done") && failed.out.contains("connection 2"), "{failed}");

    let file = learner.home.join("checkout.py");
    std::fs::write(&file, "pass").unwrap();
    learner.plait(&["lab", "31"]).ok();
    assert_eq!(std::fs::read_to_string(file).unwrap(), "pass");
    grade(&learner, "31", &[], Some("not stored"));

    let exported = learner.plait(&["lab", "export", "--json"]).ok().json();
    assert_eq!(exported["labs"][0]["attempts"].as_array().unwrap().len(), 2, "{exported}");
}

#[test]
#[ignore = "nightly"]
fn a_starved_machine_gives_no_grade() {
    // Six busy loops share one processor with the grader, and end with it.
    let starved = r#"
        taskset -pc "$(grep -Pom1 'Cpus_allowed_list:\s*\K\d+' /proc/self/status)" $$ >/dev/null
        for _ in 1 2 3 4 5 6; do
            while kill -0 $$; do :; done >/dev/null 2>&1 &
        done
        exec "$0" lab grade 31 --json --timing-scale 1 --command-limit 2s -- sleep 60
    "#;
    let learner = Learner::new("starved");

    let ran = learner.run("bash", &["-c", starved, binary("plait").to_str().unwrap()]);
    assert_eq!((ran.code, &ran.json()["verdict"]), (Some(3), &"unknown".into()), "{ran}");
}

#[test]
fn a_student_gets_hints_the_output_and_the_tables() {
    let learner = Learner::new("debugging");
    learner.plait(&["lab", "31"]).ok();
    assert!(learner.plait(&["lab", "show"]).ok().out.contains("request_key"));
    for left in [2, 1, 0, 0] {
        assert_eq!(learner.plait(&["lab", "hint", "--json"]).ok().json()["left"], left);
    }
    learner.plait(&["lab", "solve"]).refused(2);

    let crash = "seq 30; echo SyntaxError: x; echo '  at main'; echo Node.js v20; exit 1";
    let graded = grade(&learner, "31", &["sh", "-c", crash], Some("exit code 1: SyntaxError: x"));
    assert_eq!([&graded["output"][0], &graded["output"][18]], ["14", "  at main"]);

    let half = "$PLAIT sql -e \"INSERT INTO orders (buyer) VALUES ('$PLAIT_ORDER')\"";
    let ran = learner.plait(&["lab", "run", "31", "--", "sh", "-c", half]);
    assert!(
        ran.code == Some(1) && ran.out.contains("order-1") && ran.out.contains("has not fallen"),
        "{ran}"
    );

    learner.plait(&["lab", "reset"]).ok();
    learner.plait(&["lab", "hint"]).refused(6);
}
