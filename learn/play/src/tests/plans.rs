//! No action of a saved plan is dropped in silence.

use super::{Learner, ZOO};
use plait_stage::SECOND;
use plait_world::plan::Plan;
use serde_json::{Value, json};

fn check(text: &str) -> Result<Vec<String>, String> {
    let _alone = ZOO.lock();
    crate::replay::check(&Plan::parse(text).expect("a plan"), "p.json", text)
}

/// Checks a plan of three seconds, with an action at two seconds in line 2, and one at `at_ns` in line 3.
fn check_two(first: &Value, at_ns: u64, second: &Value) -> Result<Vec<String>, String> {
    let mut plan = json!(crate::run::Setup::default().plan().expect("a plan"));
    plan["play"] = json!({ "until_ns": 3 * SECOND, "run": { "setup": {}, "actions": "ACTIONS" } });
    let actions = format!("[\n[{}, {first}],\n[{at_ns}, {second}]]", 2 * SECOND);
    check(&plan.to_string().replace("\"ACTIONS\"", &actions))
}

fn command(text: &str) -> Value {
    json!({ "do": "command", "text": text })
}

fn sql(text: &str) -> Value {
    json!({ "do": "sql", "session": "A", "node": "n1", "sql": text })
}

#[test]
fn an_action_that_is_not_carried_out_is_an_error_with_its_line() {
    let soon = 2 * SECOND + 1000;
    let status = command("status");
    for (first, at_ns, second, cause) in [
        (&status, soon, command("kil leader"), "it has no `kil`"),
        (&status, soon, command("kill n4"), "n4"),
        (&status, soon, command("cut 'n1"), "a quote is not closed"),
        (&status, soon, command(""), "it is empty"),
        (&status, soon, command("heal f9"), "there is no fault f9"),
        (&status, soon, command("message drop vote"), "no such message"),
        (&status, soon, json!({ "do": "comand" }), "unknown variant"),
        (&status, soon, json!({ "do": "check" }), "the lab can't do that"),
        (&status, soon, json!({ "do": "solve" }), "no challenge"),
        (&status, soon, json!({ "do": "cache", "node": "n1", "line": "" }), "it is empty"),
        (&status, SECOND, command("kill n1"), "must ascend"),
        (&status, 4 * SECOND, command("kill n1"), "raise `until_ns`"),
        (&command("kill n2"), soon, command("kill n2"), "it is killed"),
        (&command("kill leader"), soon, command("kill leader"), "no node leads"),
        (&sql("DO SLEEP(0.1)"), soon, sql("COMMIT"), "is busy"),
    ] {
        let error = check_two(first, at_ns, &second).expect_err(cause);
        assert!(error.starts_with("p.json:3: ") && error.contains(cause), "{second}: {error}");
    }
}

#[test]
fn a_request_that_fails_or_does_not_end_gets_a_warning() {
    for (second, cause) in [
        (sql("SELECT * FROM nosuch"), "nosuch"),
        (sql("DO SLEEP(9)"), "still under way"),
        (command("sql -e 'SELECT * FROM nosuch'"), "nosuch"),
        (command("cache NOSUCH"), "the cache refuses"),
        (command("files cat nosuch"), "the files refuse"),
        (command("write n3"), "no connection"),
    ] {
        let warnings = check_two(&command("kill n3"), 5 * SECOND / 2, &second).expect(cause);
        assert!(
            matches!(&warnings[..], [one] if one.starts_with("p.json:3: ") && one.contains(cause)),
            "{warnings:?}"
        );
    }
}

#[test]
fn a_saved_plan_replays_with_the_mistakes_of_its_author() {
    let mut learner = Learner::new(json!({}));
    for text in ["kil n2", "kill n2", "kill n2"] {
        learner.command(text);
    }

    let saved = learner.ask(json!({ "do": "save", "run": learner.run.to_string(), "to": learner.at }));
    let text = saved["plan"].as_str().expect("a text");
    let line = 1 + text.lines().position(|line| line.contains("kil n2")).expect("the plan has it");
    let warnings = check(text).expect("it is accepted");
    assert!(warnings.len() == 2 && warnings[0].starts_with(&format!("p.json:{line}: ")), "{warnings:?}");
    assert_eq!(learner.replayed().counts.deaths, 1);
}

#[test]
fn a_role_names_a_node_and_leaves_data_alone() {
    let mut learner = Learner::new(json!({}));
    learner.command("lead follower");
    learner.pass(SECOND);
    for (text, done) in [
        ("cache --via leader ECHO leader", "leader"),
        ("files --node=follower write var/a leader", ""),
        ("files cat var/a", "leader"),
        ("sql leader -e leader", "leader"),
        ("slow leader-follower --delay 1ms", "n2"),
        ("pause followers", "n1 is paused, n3 is paused"),
        ("cut leader", "cut n2"),
        ("kill leader", "n2 is killed"),
    ] {
        let result = learner.command(text);
        assert!(result["done"].as_str().is_some_and(|it| it.contains(done)), "{text}: {result}");
    }
}
