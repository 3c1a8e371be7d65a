//! Links and scenarios that name a retired setting still open, and say so once.

use super::Learner;
use plait_base::retired::SQL_REPLAY;
use plait_scenario::Scenario;
use plait_stage::scenario::Simulator;
use serde_json::json;

#[test]
fn a_link_with_the_command_goes_on() {
    let mut learner = Learner::new(json!({}));
    let result = learner.command("up --set sql.replay=on --set galera_compat=on").to_string();

    assert_eq!(result.matches(&SQL_REPLAY.note()).count(), 1, "{result}");
    assert_eq!(learner.frame["whole"]["cluster"]["mode"], "galera_compat");
}

#[test]
fn a_link_with_such_a_plan_opens() {
    let mut plan = json!(crate::run::Setup::default().plan().expect("a plan"));
    plan["limits"]["replay"] = true.into();

    let frame = Learner::new(json!({ "plan": plan.to_string() })).frame.to_string();
    assert_eq!(frame.matches("ignores the setting sql.replay").count(), 1, "{frame}");
}

#[test]
fn a_scenario_gets_a_note_and_an_option_is_refused() {
    let text = "$ up --set sql.replay=on --set read=index\na> DO 1\n";
    let scenario = Scenario::parse("a.plait", text, &|_| Ok(String::new())).expect("a scenario");
    assert_eq!(scenario.notes, [format!("a.plait:1: {}.", SQL_REPLAY.note())]);
    assert_eq!(scenario.settings.len(), 1);

    let refusal =
        |option: &str| Simulator::new(&scenario, &[option.to_owned()], None).err().map(|fail| fail.why);
    assert_eq!(refusal("sql.replay=on").as_deref(), Some(SQL_REPLAY.why));
    assert_eq!(refusal("sql.replay=off"), None);
}
