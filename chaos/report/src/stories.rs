//! Adds sentences to a report's data: one for each event, and the story of each fault.

use plait_story::{Answers, Counts, Event, Incident, Kind, Witness};
use serde_json::{Value, json};

/// Number of faults whose stories are told, from the first on.
const STORIES_MAX: usize = 100;

fn us(ms: &Value) -> Option<u64> {
    ms.as_f64().map(|ms| (ms * 1e3) as u64)
}

fn list<'a>(data: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> {
    data[name].as_array().into_iter().flatten()
}

fn event(line: &Value) -> Event {
    let (who, what) = (line["node"].as_str().unwrap_or_default(), line["what"].as_str().unwrap_or_default());
    Event::of_line(who, us(&line["at_ms"]).unwrap_or_default(), what)
}

/// The rest of a sentence about `who`, for an event in the form of a log line. Any other text stays as it is.
pub fn sentence(who: &str, line: &str) -> String {
    Event::of_line(who, 0, line).words()
}

/// A fault of the simulator.
fn incident(fault: &Value) -> Incident {
    let mut nodes: Vec<String> = list(fault, "nodes").filter_map(Value::as_str).map(str::to_owned).collect();
    let kind = Kind::of_simulator(fault["kind"].as_str().unwrap_or_default());
    if fault["kind"] == "kill_all" {
        nodes = ["n1", "n2", "n3"].map(str::to_owned).into();
    }
    let say = fault["say"].as_str().unwrap_or_default().to_owned();
    Incident {
        kind,
        say,
        word: fault["kind"].as_str().unwrap_or_default().to_owned(),
        on: nodes.join(","),
        nodes,
        from_us: us(&fault["from_ms"]).unwrap_or_default(),
        to_us: us(&fault["to_ms"]),
    }
}

/// Counts the operations that began while a fault stood, and finds the longest pause between them.
fn answers(data: &Value, fault: &Incident) -> Answers {
    let during = fault.from_us..=fault.to_us.unwrap_or(u64::MAX);
    let began =
        || list(data, "operations").filter(|op| us(&op["from_ms"]).is_some_and(|at| during.contains(&at)));
    let count = |outcome: &str| began().filter(|op| op["outcome"] == outcome).count() as u64;
    let has_all = data["left_out"]["operations"].as_u64().unwrap_or_default() == 0;
    let counts = Counts { acknowledged: count("ok"), refused: count("fail"), unknown: count("info") };

    let witness = match list(data, "operations").next().and_then(|op| op["f"].as_str()) {
        _ if data["verdicts"][0]["workload"] != "buyers" => Witness::Operations,
        Some("page") => Witness::Pages,
        _ => Witness::Orders,
    };
    Answers {
        witness,
        counts: has_all.then_some(counts),
        pause_us: crate::outages::of_fault_at(data, fault.from_us as f64 / 1e3).map(|ms| (ms * 1e3) as u64),
        valid: data["verdict"] == "valid",
        ..Answers::default()
    }
}

pub fn add(data: &mut Value) {
    for line in data["events"].as_array_mut().into_iter().flatten() {
        line["say"] = event(line).words().into();
    }
    let mut events: Vec<Event> = list(data, "events").map(event).collect();
    events.sort_by_key(|event| event.wall_us);
    if let Some(outages) = crate::outages::measure(data) {
        data["outages"] = outages;
    }

    if data["source"] != "simulated" {
        // On real processes, the supervisor has recorded the faults with their real times.
        let mut stories = plait_story::stories_with(&events, &|fault| Some(answers(data, fault)));
        stories.truncate(STORIES_MAX);
        data["stories"] = json!(stories);
        return;
    }

    let mut faults: Vec<Incident> = list(data, "faults").map(incident).collect();
    faults.sort_by_key(|fault| fault.from_us);
    let is_end = |event: &&mut Event| {
        ["has lost its process", "has lost its power"].iter().any(|end| event.name.starts_with(end))
    };
    events.iter_mut().filter(is_end).for_each(|event| event.name = "process_ended".into());
    let causes: Vec<Incident> =
        list(data, "faults").filter(|fault| fault["needed"] == true).map(incident).collect();
    let tell = |at: usize| {
        let mut story = plait_story::tell(&faults, at, &events, Some(answers(data, &faults[at])));
        if causes.contains(&faults[at]) {
            story.safe =
                vec!["This run breaks a guarantee. The same run without this fault breaks none.".to_owned()];
        }
        story
    };
    data["stories"] = json!((0..faults.len().min(STORIES_MAX)).map(tell).collect::<Vec<_>>());
}
