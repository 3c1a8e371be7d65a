//! Drives the playground through its interface, as the page does. `tests/console/play.test.js` tests the page itself.

mod buyers;
mod plans;
mod retired;
mod scenarios;

use crate::{Playground, challenge, lab};
use plait_lesson::folder;
use plait_stage::{MS, SECOND};
use plait_world::plan::{self, Plan};
use serde_json::{Value, json};
use std::sync::Mutex;

/// The planted bug is one setting for the whole process.
static ZOO: Mutex<()> = Mutex::new(());

#[derive(Default)]
struct Learner {
    playground: Playground,
    run: Value,
    at: u64,
    frame: Value,
}

impl Learner {
    fn new(setup: Value) -> Learner {
        let mut learner = Learner { run: json!({ "setup": setup, "actions": [] }), ..Learner::default() };
        learner.go(60 * SECOND, json!("done"));
        learner
    }

    fn ask(&mut self, request: Value) -> Value {
        let _alone = ZOO.lock();
        serde_json::from_str(&self.playground.answer(&request.to_string(), &|| false)).expect("JSON")
    }

    fn go(&mut self, to: u64, stop: Value) -> &Value {
        self.frame = self
            .ask(json!({ "do": "go", "run": self.run.to_string(), "from": self.at, "to": to, "stop": stop }));
        self.at = self.frame["at"].as_u64().unwrap_or_else(|| panic!("{} in {}", self.frame, self.run));
        &self.frame["whole"]
    }

    fn pass(&mut self, ns: u64) -> &Value {
        self.go(self.at + ns, json!("never"))
    }

    fn begin(&mut self, action: Value) {
        self.at += 1000;
        self.run["actions"].as_array_mut().expect("a list").push(json!([self.at, action]));
    }

    fn act(&mut self, action: Value) -> Value {
        self.begin(action);
        let deeds = self.go(self.at + 100 * SECOND, json!("done"))["deeds"].as_array().expect("a list");
        deeds.last().expect("it has begun")["result"].clone()
    }

    fn command(&mut self, text: &str) -> Value {
        self.act(json!({ "do": "command", "text": text }))
    }

    fn sql(&mut self, session: &str, node: &str, sql: &str) -> Value {
        self.act(json!({ "do": "sql", "session": session, "node": node, "sql": sql }))
    }

    /// Saves the run, and runs that plan as `plait chaos replay` does.
    fn replayed(&mut self) -> plait_world::run::Report {
        let saved = self.ask(json!({ "do": "save", "run": self.run.to_string(), "to": self.at }));
        let (plan, _alone) =
            (Plan::parse(saved["plan"].as_str().expect("a text")).expect("a plan"), ZOO.lock());
        plait_world::zoo::release(crate::run::bug_of(&plan).expect("it is built"));
        crate::replay::run(&plan, true, None).expect("it runs")
    }
}

/// Does all steps of a lab, and returns its record and the steps that went wrong.
fn sit(setup: Value) -> (Value, Vec<Value>) {
    let mut learner = Learner::new(setup);
    learner.act(json!({ "do": "predict", "choice": "a" }));
    let lab = &learner.frame["whole"]["lab"];
    assert_eq!((&lab["record"]["passed"], &lab["trouble"]), (&json!(false), &Value::Null), "{lab}");
    let steps = 1..=lab["steps"].as_array().expect("a list").len();
    let wrong = steps
        .map(|number| learner.act(json!({ "do": "step", "number": number })))
        .filter(|ran| ran["as_expected"] != true)
        .collect();
    assert_eq!(learner.frame["whole"]["violations"], json!([]), "{}", learner.run["setup"]["lab"]);
    (learner.frame["whole"]["lab"]["record"].take(), wrong)
}

#[test]
fn each_lab_that_needs_only_the_nodes_passes() {
    let labs = lab::list().expect("they are read");
    let absent: Vec<u32> = (1..=30).filter(|n| labs.iter().all(|lab| lab.number != Some(*n))).collect();
    assert_eq!(absent, [11, 12, 17, 18, 19, 20, 21, 30]);
    let failed = labs.iter().filter_map(|lab| {
        let (record, wrong) = sit(json!({ "lab": lab.id }));
        (record["passed"] != true || !wrong.is_empty())
            .then(|| format!("{}: {} {}\n", lab.id, json!(wrong), record["checks"]))
    });
    assert_eq!(failed.collect::<String>(), "");
}

#[test]
fn each_lab_refuses_its_mistake() {
    for lab in folder::every(None).expect("they are read").iter().filter(|lab| lab::fits(lab).is_ok()) {
        let mut files: Value =
            lab.files.iter().map(|(name, bytes)| (name, String::from_utf8_lossy(bytes))).collect();
        let mut plan: toml::Table = files["lab.toml"].as_str().expect("a text").parse().expect("TOML");
        for mistake in plan["mistake"].as_array().expect("a list").clone() {
            let mut mistake = mistake.as_table().expect("a table").clone();
            let number = mistake.remove("instead_of").and_then(|it| it.as_integer()).expect("a number");
            if mistake.keys().all(|key| key == "say") {
                mistake.insert("plait".into(), "explain".into());
            }
            plan["step"][number as usize - 1] = mistake.into();
        }
        files["lab.toml"] = plan.to_string().into();
        assert_eq!(sit(json!({ "lab": lab.id, "files": files })).0["passed"], false, "{}", lab.id);
    }
}

#[test]
fn a_lab_refuses_steps_that_miss_its_experiment() {
    for (id, steps, seen) in [
        ("04-leader-dies", &[2, 3, 1, 4][..], "none was under way at the time of the kill"),
        ("08-write-skew", &[2, 1, 3], "value is 1; expected 0"),
        ("09-clock", &[1, 3, 4], "expected n1"),
        ("14-two-primaries", &[1, 2, 4, 3], "none during a fault"),
        ("14-two-primaries", &[1, 2, 3, 4, 6, 7, 4, 5], "none came after the restart"),
        ("15-one-file", &[1, 4, 3, 5, 6], "none during a fault"),
        ("16-cursor", &[1, 2, 3, 4], "none came after Ada's commit"),
        ("24-paused-node", &[2, 1, 3], "none was under way at the time of the pause"),
        ("25-flow-control", &[2, 1, 3], "none was under way at the time of the DELETE"),
        ("29-old-lease", &[1, 5, 2, 3, 4, 6], "none came after the election"),
    ] {
        let mut learner = Learner::new(json!({ "lab": id }));
        learner.act(json!({ "do": "predict", "choice": "a" }));
        for number in steps {
            learner.act(json!({ "do": "step", "number": number }));
        }

        let checks = learner.frame["whole"]["lab"]["record"]["checks"].as_array().expect("a list");
        let failed = checks.iter().find(|check| check["passed"] == false);
        assert!(failed.is_some_and(|check| check["seen"].to_string().contains(seen)), "{id}: {checks:?}");
    }
}

#[test]
fn a_challenge_needs_both_its_bug_and_its_faults() {
    assert!(challenge::FILE.challenge.len() >= 8);
    let mut wrong = String::new();
    for challenge in &challenge::FILE.challenge {
        let mut sound = Learner::new(json!({}));
        challenge.solution.iter().for_each(|text| drop(sound.command(text)));
        assert_eq!(sound.pass(SECOND)["violations"], json!([]), "{}", challenge.bug);
        if !plait_world::zoo::Bug::parse(&challenge.bug).expect("it is known").built() {
            continue;
        }
        let mut calm = Learner::new(json!({ "challenge": challenge.bug }));
        if calm.command("load shop --for 3s")["verdict"] != "valid" {
            wrong += &format!("{} needs no fault: {}\n", challenge.bug, calm.frame["whole"]["violations"]);
        }
        let mut learner = Learner::new(json!({ "challenge": challenge.bug }));
        let (result, whole) = (learner.act(json!({ "do": "solve" })), learner.frame["whole"].take());
        if !whole["found"]["quote"]["lines"].is_array() {
            wrong += &format!("{} is not found: {result} {}\n", challenge.bug, whole["violations"]);
        }
        assert_eq!(json!(learner.replayed().violations), whole["violations"]);
    }
    assert_eq!(wrong, "");
}

/// A run in which somebody presses buttons at random, under load.
fn pressed(seed: u64) -> Learner {
    const COMMANDS: &str = "kill A;stop A;pause A;power-off A;start A;start A;lead A;cut A;cut A-B;slow A-B;drop A-B;clock A;\
        full-disk A;slow-disk A;heal;mend;mend;power-off site;write A;message drop entries;message delay ack;message repeat write;\
        up --set galera_compat=on;up --set galera_compat=off;files --node A write var/a 'a text that is too long to travel in the log'";
    let (mut learner, mut draws) =
        (Learner::new(json!({ "seed": seed })), plait_base::Draws::new(seed, "presses", 0));
    learner.begin(json!({ "do": "command", "text": "load" }));
    learner.pass(SECOND / 2);
    for _ in 0..20 {
        let (text, a) = (*draws.pick(&COMMANDS.split(';').collect::<Vec<_>>()), draws.below(3));
        learner.begin(json!({ "do": "command", "text": text.replace('A', &format!("n{}", a + 1)).replace('B', &format!("n{}", (a + 1) % 3 + 1)) }));
        let stop = draws.pick(&[json!("never"), json!("event"), json!({ "message": ["ack"] })]).clone();
        let violations = learner.go(learner.at + draws.below(900 * MS), stop)["violations"].clone();
        assert_eq!(violations, json!([]), "{}", learner.run);
    }
    learner
}

#[test]
fn whatever_is_pressed_no_write_is_lost_and_the_cluster_comes_back() {
    for seed in 0..20 {
        let mut learner = pressed(seed);
        learner.command("mend");
        learner.pass(3 * SECOND);
        learner.command("end-load");
        let whole = learner.pass(6 * SECOND);
        let seen = json!([whole["cluster"]["level"], whole["job"]["result"]["verdict"], whole["violations"]]);
        assert_eq!(seen, json!(["good", "valid", []]), "{} {}", learner.frame["whole"]["job"], learner.run);
    }
}

#[test]
fn the_shop_clears_its_orders_even_across_an_outage_and_remembers_a_missing_one() {
    let mut learner = Learner::new(json!({}));
    learner.begin(json!({ "do": "command", "text": "load shop --rate 10" }));
    learner.pass(58 * SECOND);
    learner.sql("A", "n1", "DELETE FROM plait_shop WHERE id = 7");
    learner.command("power-off site");
    learner.pass(10 * SECOND);
    learner.command("up");
    learner.pass(65 * SECOND);
    let left = learner.sql("B", "n1", "SELECT COUNT(*) BETWEEN 1 AND 99 FROM plait_shop");
    assert_eq!(left["answers"][0]["rows"], json!([["1"]]), "{left}");
    assert_eq!(learner.command("files ls var")["done"].as_str().map(|names| names.lines().count()), Some(2));
    learner.command("end-load");
    let result = &learner.pass(SECOND)["job"]["result"];
    assert_eq!(result["sentence"], "order 7 was acknowledged, and the database lacks it");
    assert!(result["services"][0]["longest_pause_s"].as_f64() > Some(9.9), "{result}");
}

#[test]
fn the_shop_waits_for_a_paused_node_only_as_long_as_the_protocol_does() {
    for (node, seconds) in [("n3", 0.15..0.35), ("n1", 0.5..0.8)] {
        let mut learner = Learner::new(json!({}));
        learner.begin(json!({ "do": "command", "text": "load shop --for 3s" }));
        learner.pass(SECOND);
        learner.command(&format!("pause {node}"));
        let report = &learner.pass(10 * SECOND)["job"]["result"]["services"][0];
        assert!(report["longest_pause_s"].as_f64().is_some_and(|pause| seconds.contains(&pause)), "{report}");
    }
}

#[test]
fn a_frame_depends_only_on_the_run_and_the_moment() {
    let mut learner = pressed(100);
    let (first, at) = (learner.frame.clone(), learner.at);
    let back = json!({ "do": "go", "run": learner.run.to_string(), "to": at - 2 * SECOND });
    let from_spare = ZOO.lock().map(|_alone| {
        while learner.playground.prepare(&|| true) {}
        learner.playground.answer(&back.to_string(), &|| true)
    });
    assert_eq!(
        from_spare.ok(),
        Some(Learner::default().ask(back).to_string()),
        "a spare game is there in one slice"
    );
    assert_ne!(learner.go(at / 2, json!("never"))["fingerprint"], first["whole"]["fingerprint"]);
    learner.go(at, json!("never"));
    assert_eq!(learner.frame, first, "after going back");

    let report = learner.replayed();
    assert!(report.counts.yes > 0 && report.effects() > 0, "{report:?}");
    let saved = learner.ask(json!({ "do": "save", "run": learner.run.to_string(), "to": at }));
    let opened = learner.ask(json!({ "do": "open", "plan": saved["plan"] }));
    let request =
        json!({ "do": "go", "run": opened["run"].to_string(), "to": opened["until_ns"] }).to_string();
    let (mut other, _alone) = (Playground::default(), ZOO.lock());
    let sliced = std::iter::repeat_with(|| other.answer(&request, &|| true))
        .find(|answer| !answer.starts_with("{\"reached"));
    assert_eq!(sliced, Some(first.to_string()), "from a saved plan, in many slices");
}

/// `plait play` keeps spare clusters, which follow behind on the same thread.
#[test]
fn runs_that_take_turns_do_not_affect_each_other() {
    for profile in ["sql-model", "cache-model", "files-model"] {
        let mut plans = (1..100).map(|seed| plan::draw(seed, profile).expect("the profile exists").json());
        let plan = plans.find(|plan| plan.contains("low_memory")).expect("a plan has the fault");
        let start = || Learner::new(json!({ "plan": plan }));
        let alone = start().pass(20 * SECOND)["fingerprint"].clone();

        let mut ahead = start();
        let mut behind = start();
        for _ in 0..40 {
            ahead.pass(500 * MS);
            behind.pass(250 * MS);
        }
        assert!(alone.is_string());
        assert_eq!(ahead.frame["whole"]["fingerprint"], alone, "{profile}");
    }
}

#[test]
fn a_plan_of_the_simulator_runs_here_as_it_does_there() {
    let plan = plan::draw(7, "swarm-std").expect("the profile exists");
    let mut learner = Learner::new(json!({ "plan": plan.json() }));
    assert_ne!(learner.pass(600 * SECOND)["stories"], json!([]));
    let (here, _alone) = (learner.replayed(), ZOO.lock());
    plait_world::zoo::release(None);
    let there = plait_world::run::run(&plan, true, None).expect("it runs");
    assert_eq!((learner.at / MS, here.hash), (there.simulated_ms, there.hash));
}

#[test]
fn a_session_that_has_lost_its_node_does_not_commit_in_a_new_one() {
    let mut learner = Learner::new(json!({}));
    learner.sql("A", "n2", "CREATE TABLE t (id INT PRIMARY KEY); BEGIN; INSERT INTO t VALUES (1)");
    learner.command("kill n2");
    learner.command("up");
    assert_eq!(learner.sql("A", "n2", "COMMIT")["failure"]["why"], "an open transaction is rolled back");
    assert_eq!(learner.sql("A", "n2", "SELECT COUNT(*) FROM t")["answers"][0]["rows"], json!([["0"]]));
}

#[test]
fn entries_say_what_they_hold_also_when_all_nodes_are_down() {
    let mut learner = Learner::new(json!({}));
    let long = "é".repeat(500);
    let cases = [
        ("sql -e 'CREATE TABLE t (id INT PRIMARY KEY, a TEXT)'".to_owned(), "create t".to_owned()),
        ("sql -e 'INSERT INTO t VALUES (1, NULL)'".into(), "t + (1, NULL)".into()),
        (format!("sql -e 'UPDATE t SET a = \"{long}\"'"), format!("t 1 → {}…", "é".repeat(74))),
        ("sql -e 'INSERT INTO t VALUES (2, 2), (3, 3)'".into(), "2 rows of t".into()),
        ("sql -e 'DELETE FROM t WHERE id = 2'".into(), "delete from t 2".into()),
        ("cache SET a b".into(), "key a = b".into()),
        ("cache MSET a c d e".into(), "changes of the cache".into()),
        ("files write var/a b".into(), "name it a".into()),
    ];
    let holds = |learner: &Learner, text: &str| {
        let has_it = |inside: &Value| inside["contents"].as_array().expect("a list").contains(&json!(text));
        let insides = &learner.frame["insides"];
        assert!(insides.as_array().expect("a list").iter().all(has_it), "{text} in {insides}");
    };

    for (command, text) in &cases {
        learner.command(command);
        learner.pass(50 * MS);
        holds(&learner, text);
    }

    learner.command("power-off site");
    holds(&learner, "name it a");
}

#[test]
fn the_cache_and_the_files_answer_on_any_node() {
    let mut learner = Learner::new(json!({}));
    let mut cache =
        |node, line| learner.act(json!({ "do": "cache", "node": node, "line": line }))["done"].take();
    let answers =
        [cache("n2", "SET a '#f 1'"), cache("n3", "MULTI"), cache("n3", "GET a"), cache("n3", "EXEC")];
    assert_eq!(answers, ["OK", "OK", "QUEUED", "[\"#f 1\"]"]);
    let text = "größer ".repeat(999);
    learner.command(&format!("files --node n2 write 'var/a b' '{text}'"));
    assert_eq!(learner.command("files --node n3 cat 'var/a b'")["done"], text);
    assert_eq!(learner.command("files ls var")["done"], "a b (8991 bytes)");
}

#[test]
fn bad_input_is_refused_with_a_reason() {
    let mut learner = Learner::new(json!({}));
    let commands = "|kill|kill n4|kill n1 n7|start n1|cut 'n1|slow n1-n2 --delay 9y|message drop 1|step nothing|load shop --rate 0|wipe n1|\
        up --set nodes=1|files cat var|files write a b|cache|cache SUBSCRIBE a|heal f9|bootstrap --node n1|site up";
    for text in commands.split('|') {
        assert!(learner.command(text)["failure"]["why"].is_string(), "{text}");
    }
    assert_eq!(
        learner.sql("A", "n1", "LOAD DATA LOCAL INFILE 'a' INTO TABLE plait_path")["answers"][0]["outcome"],
        "no"
    );
    learner.begin(json!({ "do": "command", "text": "bootstrap --node n1 --i-accept-data-loss" }));
    assert_eq!(learner.command("wipe n1")["failure"]["why"], "a forced recovery is under way");
    let run = |setup: Value, actions: Value| json!({ "setup": setup, "actions": actions }).to_string();
    let hints =
        |times: Vec<u64>| run(json!({}), times.iter().map(|at| json!([at, { "do": "hint" }])).collect());
    let setups = [
        json!({ "lab": "17-checkout" }),
        json!({ "lab": "../x" }),
        json!({ "challenge": "x" }),
        json!({ "plan": "{}" }),
        json!({ "seed": -1 }),
    ];
    let others = [
        String::new(),
        " ".repeat(2 << 20),
        hints(vec![2, 1]),
        hints(vec![u64::MAX]),
        hints((0..3000).collect()),
    ];
    for run in setups.map(|setup| run(setup, json!([]))).into_iter().chain(others) {
        assert!(
            learner.ask(json!({ "do": "go", "run": run, "to": 1 }))["failure"]["why"].is_string(),
            "{run:.80}"
        );
    }
}

#[test]
fn the_banner_says_that_writes_wait_until_one_is_confirmed_at_once() {
    for fault in ["kill", "cut", "pause"] {
        let mut learner = Learner::new(json!({}));
        let leader = learner.command("status")["leader"].as_str().expect("a leader").to_owned();
        let other = if leader == "n1" { "n2" } else { "n1" };
        learner.sql("a", other, "CREATE TABLE t (id INT PRIMARY KEY)");
        learner.command(&format!("{fault} {leader}"));

        let mut waits = 0;
        while learner.pass(SECOND / 100)["cluster"]["level"] == "down" {
            assert!(
                learner.frame["whole"]["cluster"]["sentence"].to_string().contains("must wait"),
                "{}",
                learner.frame
            );
            waits += 1;
        }

        let began = learner.at;
        let written = learner.sql("a", other, "INSERT INTO t VALUES (1)");
        assert!(waits > 5 && written.to_string().contains("\"yes\""), "{fault}: {waits}, {written}");
        assert!(
            learner.at - began < SECOND / 10,
            "{fault}: the write took {} simulated ns",
            learner.at - began
        );
    }
}
