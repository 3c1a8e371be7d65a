//! Runs every lab as a learner would, and tests an instructor's own labs.
//!
//! Each test has its own directory and ports, so these tests run side by side.

mod assignments;

use plait_tests::cluster::{Ran, binary, generous, run};
use plait_tests::ports::Ports;
use serde_json::Value;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);

struct Learner {
    home: PathBuf,
    base: u16,
    _ports: Ports,
}

impl Learner {
    fn new(test: &str) -> Learner {
        Learner::in_directory(&format!("plait labs {}-{test}", std::process::id()))
    }

    fn in_directory(name: &str) -> Learner {
        let home = std::env::temp_dir().join(name);
        std::fs::create_dir_all(&home).expect("a temporary directory");
        let ports = Ports::take(5);
        Learner { home, base: ports.base, _ports: ports }
    }

    fn plait(&self, words: &[&str]) -> Ran {
        self.run(binary("plait"), words)
    }

    fn run(&self, program: impl AsRef<std::ffi::OsStr>, words: &[&str]) -> Ran {
        let mut command = generous(program);
        command.args(words).current_dir(&self.home).env("PLAIT_HOME", &self.home).env("NO_COLOR", "1");
        run(
            command
                .env("PLAIT_PORT_BASE", self.base.to_string())
                .env_remove("PLAIT_NAME")
                .env_remove("PLAIT_LABS"),
            LIMIT,
        )
    }

    #[track_caller]
    fn check(&self, code: i32, when: &str) -> Value {
        let ran = self.plait(&["lab", "check", "--json"]);
        assert_eq!(ran.code, Some(code), "{when}: {ran}");
        ran.json()
    }
}

impl Drop for Learner {
    fn drop(&mut self) {
        let _may_be_gone = self.plait(&["lab", "reset"]);
        for name in ["default", "lab"] {
            let _may_be_gone = self.plait(&["down", "--wipe", "--name", name]);
        }
        let _ = std::fs::remove_dir_all(&self.home);
    }
}

fn sit(learner: &Learner, id: &str) {
    let started = learner.plait(&["lab", "start", id, "--json"]).ok().json();
    assert_eq!(started["steps"], serde_json::json!([]), "{id} shows no step before the prediction");
    learner.check(1, id);
    learner.plait(&["lab", "predict", "a"]).ok();
    learner.check(1, &format!("{id}, with only a prediction"));
    learner.plait(&["lab", "solve", "--mistake"]).ok();
    let refused = learner.check(1, &format!("{id}, after its wrong solution"));
    assert!(refused["ending"].is_null() && refused["explanation"].is_null(), "{refused}");
    let solved = learner.plait(&["lab", "solve"]).ok();
    if id == "20-no-spare" {
        assert!(
            solved.out.contains("finish the rolling restart: plait rotate")
                && !solved.out.contains("plait down"),
            "{solved}"
        );
    }
    let passed = learner.check(0, id);
    let ending = passed["ending"].as_str().expect("an ending");
    let figures = passed["figures"].as_object().expect("figures");
    assert!(
        !ending.contains('{') && !figures.is_empty() && figures.values().all(|figure| figure != "nothing"),
        "{passed}"
    );
    if id == "11-sleeper" {
        // The report of a small plan has evidence for a cause.
        let report = std::fs::read_to_string(learner.home.join("lab/lab-state/work").join("small.html"))
            .expect("a report");
        let title = report.split("<h1>").nth(1).and_then(|rest| rest.split('<').next()).expect("a title");
        let blames = |node| title.contains(&format!(", because {node} is paused"));
        assert!(["n1", "n2", "n3"].into_iter().any(blames), "{title}");
        assert!(
            report.contains("without this fault breaks none")
                && !report.contains("does not show that this fault")
        );
    }
    println!("{id}: {ending}");
    learner.plait(&["lab", "reset"]).ok();
    assert_eq!(learner.plait(&["ls", "--json"]).ok().json()["clusters"], serde_json::json!([]), "{id}");
}

/// A lab must refuse a learner who has done nothing and one who has made its mistake, and accept its solution.
fn try_lab(id: &str) {
    let can_run = match &id[..2] {
        "17" | "18" | "30" => plait_tests::need::site(),
        "19" => plait_tests::need::on_path("restic"),
        _ => true,
    };
    if can_run {
        sit(&Learner::new(id), id);
    }
}

macro_rules! lab {
    ($test:ident, $id:literal) => {
        #[test]
        #[ignore = "nightly"]
        fn $test() {
            try_lab($id);
        }
    };
}

// `tests/build.rs` writes a call of this macro for each folder in `learn/labs/`.
include!(concat!(env!("OUT_DIR"), "/labs.rs"));

#[test]
fn a_lab_of_each_service_can_be_solved() {
    let learner = Learner::new("services");
    for id in ["02-conflict", "13-cache-forgets", "15-one-file"] {
        sit(&learner, id);
    }
}

#[test]
fn the_program_lists_each_lab_that_is_tested() {
    let tested = include_str!(concat!(env!("OUT_DIR"), "/labs.rs"));
    let listed = Learner::new("list").plait(&["lab", "ls", "--json"]).ok().json();
    let ids: Vec<&str> =
        listed["labs"].as_array().expect("a list").iter().filter_map(|lab| lab["id"].as_str()).collect();
    assert!(ids.len() >= 26, "{ids:?}");
    assert_eq!(tested.split('"').skip(1).step_by(2).collect::<Vec<_>>(), ids);
}

const OWN_LAB: &str = r#"title = "Mine <b>"
minutes = 1
hints = ["first", "second"]
ending = "You wrote {word}."

[question]
text = "Will it work?"
answers = ["Yes.", "No."]
right = "a"
because = "It does."

[[setup]]
node = "n1"
sql = "DROP TABLE IF EXISTS precious; CREATE TABLE precious (word VARCHAR(20) PRIMARY KEY)"

[[step]]
say = "Write."
node = "n2"
sql = "INSERT INTO precious VALUES ('$(hello)')"

[[check]]
say = "It is there."
step = 1
node = "n3"
sql = "SELECT word FROM precious"
is = { rows.count = 1 }
keep = { word = "value" }
"#;

#[test]
fn an_instructors_lab_runs_from_its_folder_and_leaves_the_users_clusters_alone() {
    let learner = Learner::new("own");
    // The user has a cluster with the name that a lab would take.
    learner.plait(&["up", "--name", "lab"]).ok();
    learner
        .plait(&[
            "sql",
            "--name",
            "lab",
            "-e",
            "CREATE TABLE precious (n INT PRIMARY KEY); INSERT INTO precious VALUES (7)",
        ])
        .ok();
    learner.plait(&["lab", "check"]).refused(6);
    learner.plait(&["lab", "reset"]).ok();

    let folder = learner.home.join("my class/first");
    std::fs::create_dir_all(&folder).expect("a directory");
    let save = |text: &str| {
        std::fs::write(folder.join("lab.toml"), format!("\u{feff}{}", text.replace('\n', "\r\n")))
            .expect("a file")
    };
    std::fs::write(folder.join("text.md"), "A lab of my own.").expect("a file");
    save(&OWN_LAB.replace("node = \"n2\"", "nod = \"n2\""));
    let bad = learner.plait(&["lab", "start", "my class/first"]).refused(2);
    assert!(bad.err.contains("lab.toml, line 18: unknown field `nod`"), "{bad}");
    save(OWN_LAB);
    let listed = learner.plait(&["lab", "ls", "--labs", "my class", "--json"]).ok().json();
    assert_eq!(listed["labs"].as_array().and_then(|labs| labs.last()).expect("a lab")["id"], "first");
    let started = learner.plait(&["lab", "start", "first", "--labs", "my class", "--json"]).ok().json();
    assert_eq!(started["cluster"], "lab-2");
    std::fs::remove_dir_all(&folder).expect("a lab under way has its own copy");

    learner.plait(&["lab", "predict", "c"]).refused(2);
    let steps = learner.plait(&["lab", "predict", "no", "--json"]).ok().json();
    learner.plait(&["lab", "predict", "a"]).refused(6);
    assert_eq!(learner.plait(&["lab", "hint", "--json"]).ok().json()["hints"], serde_json::json!(["first"]));
    let early = learner.check(1, "before the step");
    assert_eq!(early["checks"][1]["seen"], "on n3: rows.count is 0; expected 1");
    // The learner pastes the command into a shell, as it is shown.
    let shown = steps["steps"][0]["command"].as_str().expect("a command").replacen("plait", "\"$0\"", 1);
    run(Command::new("sh").args(["-c", &shown]).arg(binary("plait")).env("PLAIT_HOME", &learner.home), LIMIT)
        .ok();
    let passed = learner.check(0, "after the step");
    assert_eq!(
        (&passed["ending"], &passed["predicted_right"]),
        (&"You wrote $(hello).".into(), &false.into())
    );

    learner.plait(&["lab", "reset"]).ok();
    learner.plait(&["lab", "export"]).ok();
    let report = std::fs::read_to_string(learner.home.join("plait-labs.md")).expect("the export");
    for part in [
        "1 of 1 passed",
        "## Lab first: Mine \\<b\\> (passed)",
        "(b) No.",
        "plait sql n2 -e",
        "[x] It is there.",
        "hints used: 1",
    ] {
        assert!(report.contains(part), "{part} is missing in {report}");
    }
    learner.plait(&["lab", "export", "lab/cluster.toml"]).refused(7);
    let kept = learner.plait(&["sql", "--name", "lab", "-e", "SELECT n FROM precious", "--json"]).ok().json();
    assert_eq!(kept["results"][0]["rows"], serde_json::json!([[7]]));
}

#[test]
fn no_lab_takes_the_ports_of_a_stopped_cluster_in_another_data_directory() {
    let learner = Learner::new("ports");
    let neighbour = Learner::new("neighbour");
    let next = learner.base + 100;
    let base_of_a_lab = || {
        learner.plait(&["lab", "start", "1"]).ok();
        let base = learner.plait(&["up", "--name", "lab", "--json"]).ok().json()["port_base"].clone();
        learner.plait(&["lab", "reset"]).ok();
        base
    };

    neighbour.plait(&["up", "--port-base", &next.to_string()]).ok();
    neighbour.plait(&["down"]).ok();
    assert_eq!(base_of_a_lab(), next + 100);

    neighbour.plait(&["down", "--wipe"]).ok();
    assert_eq!(base_of_a_lab(), next);
}

#[test]
fn a_command_for_the_default_cluster_mentions_the_lab_that_runs() {
    let learner = Learner::new("mention");
    learner.plait(&["lab", "start", "3"]).ok();

    for (words, advice) in [
        (&["status"][..], "For the lab: plait --name lab status"),
        (&["kill", "leader"], "For the lab: plait --name lab kill leader"),
        (&["cut", "n2|n1,n3", "--json"], "For the lab: plait --name lab cut 'n2|n1,n3'"),
        (&["start", "all"], "For the lab: plait --name lab start all"),
        (&["down"], "To end the lab: plait lab reset"),
    ] {
        let ran = learner.plait(words);
        assert!(ran.err.contains("Lab 03-minority runs") && ran.err.matches(advice).count() == 1, "{ran}");
    }
    assert_eq!(learner.plait(&["status", "--json"]).json()["schema"], "plait.error/1");

    learner.plait(&["--name", "lab", "kill", "all"]).ok();
    let started = learner.plait(&["--name", "lab", "start", "all"]).ok();
    assert!(!started.err.contains("Lab 03"), "{started}");
    assert!(
        started.out.contains("n1 is ready after") && started.out.contains("n2 is ready after"),
        "{started}"
    );

    learner.plait(&["--name", "lab", "down"]).ok();
    let quiet = learner.plait(&["status"]);
    assert!(!quiet.err.contains("Lab 03"), "{quiet}");
}

#[test]
fn a_check_of_the_lab_does_not_count_as_a_refused_client() {
    let learner = Learner::new("refusal");
    learner.plait(&["lab", "start", "3"]).ok();
    learner.plait(&["lab", "predict", "a"]).ok();
    learner.plait(&["--name", "lab", "cut", "n2|n1,n3"]).ok();

    let checked = learner.check(1, "during the cut");
    assert_eq!(checked["checks"][5]["seen"], "not checked yet, because the refusal is missing", "{checked}");
}

mod long {
    use super::*;

    #[test]
    #[ignore = "nightly"]
    fn five_labs_show_on_the_real_servers_what_plait_hides() {
        // Galera takes no path with a space.
        let learner = Learner::in_directory(&format!("plait-labs-{}", std::process::id()));
        learner.plait(&["lab", "start", "1", "--real"]).refused(2);
        for number in ["22", "23", "24", "25", "26"] {
            let started = learner.plait(&["lab", "start", number, "--real"]);
            if !plait_tests::need::met("real", started.code != Some(5), &format!("can't run here: {started}"))
            {
                return;
            }
            learner.plait(&["lab", "predict", "a"]).ok();
            learner.check(1, number);
            learner.plait(&["lab", "solve"]).ok();
            let ending = learner.check(0, number)["ending"].to_string();
            assert!(!ending.contains("--real") && !ending.contains('{'), "{ending}");
            println!("{number}: {ending}");
        }
    }
}

#[test]
fn a_restart_erases_neither_a_hint_nor_a_solve_and_sql_warns_of_the_lab() {
    let learner = Learner::new("attempts");
    for line in ["start 1", "predict a", "hint", "solve", "start 1", "predict b", "export"] {
        learner.plait(&Vec::from_iter(["lab"].into_iter().chain(line.split(' ')))).ok();
    }

    let report = std::fs::read_to_string(learner.home.join("plait-labs.md")).expect("the export");
    for part in [
        "Exported by ",
        "predicted (a); steps done by plait lab solve; hints used: 1",
        "predicted (b); steps done by the learner; hints used: 0",
    ] {
        assert!(report.contains(part), "{part} is missing in {report}");
    }

    let astray = learner.plait(&["sql", "DROP TABLE orders"]);
    assert!(astray.err.contains("For the lab: plait --name lab sql"), "{astray}");
}
