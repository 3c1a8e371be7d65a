//! Runs each spelling of `spellings.txt` in each place that takes commands. It works there, or is refused by name.

use plait_play::Playground;
use plait_tests::cluster::Cluster;
use plait_tests::http;
use plait_words::command;
use serde_json::{Value, json};
use std::time::Duration;

const SECOND: u64 = 1_000_000_000;

struct Line {
    before: &'static str,
    spelling: &'static str,
    state: &'static str,
    refusers: &'static str,
}

fn lines() -> impl Iterator<Item = Line> {
    let lines =
        include_str!("spellings.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| {
        let mut fields = line.split(';').map(str::trim);
        let [before, spelling, state, refusers] = [(); 4].map(|()| fields.next().unwrap_or_default());
        Line { before, spelling, state, refusers }
    })
}

impl Line {
    /// Checks the answer of a place. `Ok` has the state that the command has left.
    #[track_caller]
    fn check(&self, place: &str, answer: Result<String, String>) {
        let verb = self.spelling.split(' ').next().unwrap();
        match answer {
            Ok(state) => assert_eq!(
                (state.as_str(), self.refusers.contains(place)),
                (self.state, false),
                "{}",
                self.spelling
            ),
            Err(why) => {
                let is_named = why.contains("can't run") && why.contains(&format!("`{verb}"));
                assert!(self.refusers.contains(place) && is_named, "{}: {why}", self.spelling);
            }
        }
    }
}

/// The state in a document that has `nodes` and `faults`.
fn state(cluster: &Value) -> String {
    let processes = cluster["nodes"].as_array().unwrap().iter().filter_map(|node| {
        match node["process"].as_str().unwrap() {
            "running" => None,
            "paused" => Some("paused"),
            _ => Some("down"),
        }
    });
    let faults =
        cluster["faults"].as_array().unwrap().iter().filter_map(|it| it["text"].as_str()?.split(' ').next());
    processes.chain(faults).collect::<Vec<_>>().join(" ")
}

/// The cluster after a forced recovery is in `recovery.rs`, and the end of a load in `tests/console`.
const TESTED_ELSEWHERE: [&str; 2] = ["bootstrap", "end-load"];

#[test]
fn the_table_has_each_spelling_and_a_lab_takes_each() {
    for word in command::spellings().filter(|word| !TESTED_ELSEWHERE.contains(word)) {
        assert!(lines().any(|line| line.spelling.split(' ').next() == Some(word)), "{word}");
    }

    // A lab hands the words to a shell's `plait` or to the playground.
    for line in lines() {
        assert_eq!(plait_lesson::rules::words(line.spelling), Ok(command::split(line.spelling).unwrap()));
    }
}

/// Runs each line on a real cluster. `press` runs its spelling, and returns the message of a refusal.
fn on_real_nodes(place: &str, cluster: &Cluster, press: impl Fn(&str) -> Result<(), String>) {
    for line in lines() {
        if !line.before.is_empty() {
            cluster.shell(&format!("plait {}", line.before)).ok();
        }
        line.check(place, press(line.spelling).map(|()| state(&cluster.status())));

        if !line.before.is_empty() || !line.state.is_empty() {
            cluster.plait(&["heal", "--all"]).ok();
        }
    }
    cluster.down();
}

#[test]
fn the_shell_takes_each_spelling() {
    let cluster = Cluster::up("spell-shell");
    on_real_nodes("shell", &cluster, |spelling| {
        let ran = cluster.shell(&format!("plait {spelling}"));
        // On a busy machine, a short load may end without a verdict.
        if matches!(ran.code, Some(0 | 3)) { Ok(()) } else { Err(ran.to_string()) }
    });
}

#[test]
fn the_buttons_take_each_spelling() {
    let cluster = Cluster::up("spell-console");
    let token = std::fs::read_to_string(cluster.dir().join("console.token")).unwrap();
    let route = format!("/api/press?token={}", token.trim());

    on_real_nodes("console", &cluster, |spelling| {
        let body = json!({ "button": spelling }).to_string();
        let answer = http::post(cluster.base, &route, &body, Duration::from_secs(300)).unwrap();
        if answer.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(answer) }
    });
}

#[test]
fn the_playground_takes_each_spelling() {
    for line in lines() {
        let commands = [(2 * SECOND, "lead n1"), (3 * SECOND, line.before), (5 * SECOND, line.spelling)];
        let actions: Vec<Value> = commands
            .into_iter()
            .filter(|(_, text)| !text.is_empty())
            .map(|(at_ns, text)| json!([at_ns, { "do": "command", "text": text }]))
            .collect();
        let run = json!({ "setup": {}, "actions": actions }).to_string();
        let request =
            json!({ "do": "go", "run": run, "from": 5 * SECOND, "to": 60 * SECOND, "stop": "done" });

        let frame: Value =
            serde_json::from_str(&Playground::default().answer(&request.to_string(), &|| false)).unwrap();
        let result = &frame["whole"]["deeds"].as_array().expect(line.spelling).last().unwrap()["result"];
        let answer = match result["done"].is_string() && result["exit"].as_u64().unwrap_or(0) == 0 {
            true => Ok(state(&frame["whole"]["cluster"])),
            false => Err(result.to_string()),
        };
        line.check("playground", answer);
    }
}

#[test]
fn a_scenario_takes_each_spelling() {
    let cluster = Cluster::new("spell-scenario");
    for line in lines() {
        // A scenario has no `status`. But a node can be killed only if it is not down, and `heal f1` needs a fault.
        let before = if line.before.is_empty() { String::new() } else { format!("$ {}\n", line.before) };
        let passes = |after: &str| {
            let text = format!(
                "a:cache> SET a 1 EX 100\n{before}$ plait {}\n{after}$ heal --all\nb> SELECT 1\n(1)\n",
                line.spelling
            );
            std::fs::write(cluster.home.join("s.plait"), text).unwrap();
            let ran = cluster.shell("plait test --like plait s.plait");
            if ran.code == Some(0) { Ok(()) } else { Err(ran.to_string()) }
        };

        let answer = passes("").map(|()| {
            let has_fault = passes("$ heal f1\n").is_ok();
            let has_node_down = passes("$ kill all\n").is_err();
            assert_eq!(has_node_down, line.state.contains("down"), "{}", line.spelling);
            assert_eq!(
                has_fault,
                line.state.split_whitespace().any(|it| it != "down" && it != "paused"),
                "{}",
                line.spelling
            );
            line.state.to_owned()
        });
        line.check("scenario", answer);
    }
}
