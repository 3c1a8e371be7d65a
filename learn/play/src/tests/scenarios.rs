//! A scenario in the playground.

use super::{Learner, ZOO};
use crate::run_of_scenario;
use plait_scenario::{Event, OnMismatch, Scenario};
use plait_stage::SECOND;
use plait_stage::scenario::{Draws, Simulator};
use serde_json::{Value, json};

/// The answer with the time and the random values differs if anything in the run does.
const TEXT: &str = "$ up --set limits.row_queues=off
setup> SOURCE sql/schema.sql
$ kill leader --before-reply
ada> INSERT INTO t VALUES (1)
unknown
ben@n2> SELECT NOW(6),
  UUID(), RAND()
check> SELECT id FROM t
";

fn parse(text: &str) -> Scenario {
    Scenario::parse("own/a.plait", text, &|_| Ok("CREATE TABLE t (id INT);".to_owned())).expect("a scenario")
}

fn open(text: &str) -> Learner {
    let run = ZOO.lock().map(|_alone| {
        plait_world::zoo::release(None);
        run_of_scenario(parse(text)).expect("its set-up works")
    });
    let mut run: Value = serde_json::from_str(&run.expect("no test has panicked")).expect("JSON");
    Learner::new(run["setup"].take())
}

fn next_line(learner: &mut Learner) -> Value {
    learner.go(learner.at + 200 * SECOND, json!("line"))["scenario"].clone()
}

#[test]
fn a_scenario_gets_the_answers_of_plait_test_line_by_line() {
    let mut learner = open(TEXT);
    let first_ns = learner.at;
    let first = learner.frame["whole"]["scenario"].clone();
    assert_eq!((&first["line"], &first["answers"]), (&json!(4), &json!([])));
    assert_eq!(next_line(&mut learner)["line"], 6);
    assert_eq!(next_line(&mut learner)["line"], 8);
    let last = next_line(&mut learner);
    assert_eq!((&last["mismatch"]["line"], &last["mismatch"]["actual"]), (&json!(8), &json!("(1)")));

    let saved = learner.ask(json!({ "do": "save", "run": learner.run.to_string(), "to": learner.at }));
    let opened = learner.ask(json!({ "do": "open", "plan": saved["plan"] }));
    let mut other = Learner::new(opened["run"]["setup"].clone());
    assert_eq!(other.go(learner.at, json!("never")), &learner.frame["whole"]);
    assert_eq!(learner.replayed().counts.deaths, 1);
    assert_eq!(learner.go(first_ns, json!("never"))["scenario"], first);

    let _alone = ZOO.lock();
    plait_world::zoo::release(None);
    let scenario = parse(TEXT);
    let simulator = Simulator::new(&scenario, &[], None).expect("it has this setting");
    let (_, recording) = simulator
        .run(Draws::default(), async move |runner| runner.run(&scenario, OnMismatch::Stop, &|_, _| {}).await)
        .expect("it runs");
    let Event::Step { answer, .. } = &recording.history[2] else { panic!("{:?}", recording.history) };
    assert_eq!(last["answers"][1], json!({ "line": 7, "text": answer.to_string(), "is_wrong": false }));
}

#[test]
fn a_serial_check_shows_the_data() {
    let mut learner = open("setup> SOURCE a.sql\nada> INSERT INTO t VALUES (7)\ncheck> serial");
    assert_eq!(learner.pass(SECOND)["scenario"]["data"], json!([["table t", "(7)"]]));
}

#[test]
fn a_fault_during_the_set_up_waits_for_its_end() {
    let mut learner = open("ada> DO SLEEP(1)");
    learner.go(0, json!("never"));
    assert_eq!(learner.command("kill n1")["done"], "n1 is killed");
    assert_eq!(learner.pass(SECOND)["scenario"]["mismatch"]["line"], 1);
}
