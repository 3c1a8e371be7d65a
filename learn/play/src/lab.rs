//! Carries out a lab's steps on the simulated cluster, and fetches the documents for its checks.

use crate::desk::Player;
use crate::journal;
use crate::run::Action;
use plait_base::Slot;
use plait_lesson::facts::{self, Evidence, Figures};
use plait_lesson::lab::{Check, Step, letter};
use plait_lesson::record::{Checked, Listed, Shown};
use plait_lesson::rules::fill;
use plait_lesson::{Lab, Record, folder, markup};
use plait_stage::command::{self, Work};
use plait_stage::stage::{Later, Stage};
use plait_stage::{MS, SECOND, files, loads, nodes, sessions};
use plait_words::fail::{Fail, Res};
use plait_words::text::quoted;
use serde_json::{Value, json};
use std::cell::RefMut;
use std::rc::Rc;

/// Longest wait for the fact that a step waits for.
const UNTIL_NS_MAX: u64 = 10 * SECOND;
const ASK_EVERY_NS: u64 = 20 * MS;
/// Simulated time between a lab's setup and its first step.
const AFTER_SETUP_NS: u64 = 20 * MS;

pub struct Sitting {
    pub lab: Rc<Lab>,
    /// The time at which the setup ended, and what went wrong in it.
    ready_us: u64,
    trouble: Option<String>,
    prediction: Option<usize>,
    answer: Option<String>,
    hints: usize,
    background: Option<Later<Res<Value>>>,
    record: Option<Record>,
}

impl Sitting {
    pub fn new(lab: Lab) -> Sitting {
        Sitting {
            lab: Rc::new(lab),
            ready_us: 0,
            trouble: None,
            prediction: None,
            answer: None,
            hints: 0,
            background: None,
            record: None,
        }
    }

    /// The lab as the console's page reads it.
    pub fn json(&self, stage: &Stage) -> Value {
        let show = |(step, number): (&toml::Spanned<Step>, usize)| {
            let Step { say, background, session, node, sql, answer, .. } = step.get_ref().clone();
            let words = words(step.get_ref(), stage.leader()).ok().flatten();
            let command =
                words.map(|words| words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" "));
            let (command, sql) = (
                command.or(Some("finish what runs in the background".to_owned())),
                sql.filter(|_| session.is_some()),
            );
            Shown { number, say, command, background, session, node, sql, asks: answer.is_some() }
        };
        let lab = &self.lab;
        let steps: Vec<Shown> =
            lab.plan.steps.iter().zip(1..).filter(|_| self.prediction.is_some()).map(show).collect();
        json!({
            "id": lab.id, "number": lab.number(), "title": lab.title(), "question": lab.question(), "markup": markup::pieces(&lab.text),
            "prediction": self.prediction, "steps": steps, "began": 0, "hints": lab.hints()[..self.hints], "record": self.record,
            "stops_time": lab.needs_playground(), "trouble": self.trouble,
        })
    }
}

fn resolve(text: &str, leader: Option<Slot>) -> Res<Vec<String>> {
    let leader = leader.unwrap_or(Slot::ALL[0]);
    let value = |name: &str| match name {
        "dir" => Some(".".to_owned()),
        "leader" => Some(leader.to_string()),
        "others" => Some(command::names(leader.others())),
        _ => None,
    };
    Ok(plait_words::command::split(text)?.iter().map(|word| fill(word, value)).collect())
}

/// The command of a step that is not in a session.
fn words(step: &Step, leader: Option<Slot>) -> Res<Option<Vec<String>>> {
    if let (Some(sql), Some(node), None) = (&step.sql, step.node, &step.session) {
        return Ok(Some(["sql", &node.to_string(), "-e", sql.trim()].map(str::to_owned).into()));
    }
    step.plait.as_ref().or(step.play.as_ref()).map(|text| resolve(text, leader)).transpose()
}

/// Refuses a lab that needs more than the playground has.
pub fn fits(lab: &Lab) -> Res<()> {
    let refuse = |why: String| {
        Fail::unfit(format!("the lab '{}' can't run in the playground", lab.id), why)
            .next("use a real cluster: plait lab start")
    };
    if lab.plan.integration {
        return Err(refuse("it needs a second cluster".to_owned()));
    }
    lab.plan
        .settings
        .iter()
        .try_fold(Default::default(), |settings, text| nodes::set(settings, text.get_ref()))?;
    let asked = lab.checks().chain(lab.all_steps().flat_map(|step| &step.until)).flat_map(|check| &check.ask);
    for text in lab.all_steps().flat_map(|step| step.plait.iter().chain(&step.play)).chain(asked) {
        let command = command::check(&resolve(text, None)?)
            .map_err(|fail| refuse(format!("`{text}`: {}", fail.why)))?;
        let is_script = matches!(command, Work::Cache { words, .. } if words.first().is_some_and(|name| name.eq_ignore_ascii_case("EVAL")));
        if is_script && cfg!(target_family = "wasm") {
            return Err(refuse("EVAL needs Lua, which a browser lacks".to_owned()));
        }
    }
    Ok(())
}

pub fn list() -> Res<Vec<Listed>> {
    let listed = |lab: Lab| Listed {
        number: lab.number(),
        title: lab.title().to_owned(),
        minutes: lab.minutes(),
        passed: false,
        under_way: false,
        id: lab.id,
    };
    Ok(folder::every(None)?.into_iter().filter(|lab| fits(lab).is_ok()).map(listed).collect())
}

fn sitting(player: &Player) -> RefMut<'_, Sitting> {
    RefMut::map(player.desk(), |desk| desk.sitting.as_mut().expect("a lab is under way"))
}

pub async fn set_up(player: &Player) {
    let Some(lab) = player.desk().sitting.as_ref().map(|sitting| sitting.lab.clone()) else { return };
    for step in lab.setup() {
        let ran = run(player, step).await;
        if ran["as_expected"] != true {
            sitting(player).trouble =
                Some(format!("A step of the lab's setup has failed: {}", facts::text(&ran["output"])));
            break;
        }
    }
    player.sleep(AFTER_SETUP_NS).await;
    player.desk().journal.clear();
    let now_us = player.now() / 1000;
    sitting(player).ready_us = now_us;
}

pub async fn act(player: &Player, action: Action) -> Res<Value> {
    let refuse = |why: &str| Fail::state("the lab can't do that", why).next("begin it again");
    let lab = player
        .desk()
        .sitting
        .as_ref()
        .map(|sitting| sitting.lab.clone())
        .ok_or_else(|| refuse("none is under way"))?;
    player.until_true(u64::MAX, |stage| stage.is_ready).await;
    let (mut result, prediction) = (json!({}), sitting(player).prediction);
    match action {
        Action::Predict { choice } => {
            let chosen = (0..lab.question().answers.len()).find(|at| letter(*at) == choice);
            sitting(player).prediction =
                prediction.or(Some(chosen.ok_or_else(|| refuse("its question has no such answer"))?));
        }
        _ if prediction.is_none() => return Err(refuse("the prediction comes first")),
        Action::Step { number } => {
            let step =
                lab.plan.steps.get(number.wrapping_sub(1)).ok_or_else(|| refuse("it has no such step"))?;
            result = run(player, step.get_ref()).await;
        }
        Action::Answer { text } => sitting(player).answer = Some(text),
        Action::Hint => {
            let mut sitting = sitting(player);
            sitting.hints = lab.hints().len().min(sitting.hints + 1);
        }
        _ => {}
    }
    let (checks, figures) = judge_all(player).await;
    let mut sitting = sitting(player);
    sitting.record = Some(Record::new(&lab, sitting.prediction, checks, figures));
    Ok(result)
}

async fn carry_out(player: &Player, step: &Step) -> Res<Value> {
    let words = words(step, player.look().leader())?;
    if let Some(words) = words {
        if !step.background {
            return journal::run(player, words).await;
        }
        let desk = player.desk.clone();
        let later = player.spawn(async |hand| journal::run(&Player { hand, desk }, words).await);
        sitting(player).background = Some(later);
    } else if let (Some(sql), Some(node)) = (&step.sql, step.node) {
        let answers = sessions::sql(player, step.session.as_deref(), command::slot(node), sql).await?;
        return Ok(
            json!({ "exit": answers.iter().filter(|answer| answer.error.is_some()).count(), "results": answers }),
        );
    } else if step.finish {
        let later = sitting(player).background.take().ok_or_else(|| {
            Fail::state("nothing is finished", "nothing runs in the background")
                .next("run the step that starts the load")
        })?;
        loads::end(&mut player.stage());
        return player.join(later).await;
    } else if let Some(answer) = &step.answer {
        let figures = judge_all(player).await.1;
        sitting(player).answer = Some(fill(answer, |name| figures.get(name).cloned()));
    }
    Ok(json!({}))
}

/// Returns the fields of [`plait_lesson::record::Ran`].
pub async fn run(player: &Player, step: &Step) -> Value {
    let result = carry_out(player, step).await;
    let mut as_expected = (command::exit_code(&result) != 0) == step.fails;
    let mut result = result.unwrap_or_else(|fail| json!({ "done": fail.to_string() }));
    let end_ns = player.now() + UNTIL_NS_MAX;
    while let Some(check) = step.until.as_ref().filter(|_| as_expected)
        && let Err(why) = judge(player, check, &mut Evidence::default()).await
    {
        if player.now() >= end_ns {
            (as_expected, result["done"]) =
                (false, format!("the expected effect did not come: {why}").into());
        }
        player.sleep(ASK_EVERY_NS).await;
    }
    json!({ "as_expected": as_expected, "output": result["done"], "answers": result["results"] })
}

/// It stops at the first check that fails: a question to a node lets time pass, which would spoil a pause.
async fn judge_all(player: &Player) -> (Vec<Checked>, Figures) {
    let (lab, mut all, mut evidence) =
        (sitting(player).lab.clone(), Vec::<Checked>::new(), Evidence::default());
    for check in lab.checks() {
        let is_due = all.iter().all(|earlier| earlier.passed);
        let result = if is_due {
            judge(player, check, &mut evidence).await
        } else {
            Err("not checked yet, because an earlier check has failed".to_owned())
        };
        all.push(Checked {
            say: check.say.clone(),
            passed: result.is_ok(),
            seen: result.unwrap_or_else(|why| why),
            next: None,
        });
    }
    (all, evidence.figures)
}

/// The name of a check's source and its document, if the cluster must be asked for that.
async fn ask(player: &Player, check: &Check) -> Res<Option<(String, Value)>> {
    if let Some(text) = &check.ask {
        let words = resolve(text, player.look().leader())?;
        let command = command::prepare(&command::parse(&words)?, &command::finder(player.look().leader()))?;
        let result = Box::pin(command::carry_out(player, command)).await;
        let (exit, mut document) = (command::exit_code(&result), result?);
        document["exit"] = exit.into();
        return Ok(Some((format!("`{text}`"), document)));
    }
    let Some(slot) = check.node.map(command::slot) else { return Ok(None) };
    if let Some(path) = &check.file {
        return Ok(Some((
            format!("on {slot}"),
            files::run(player, Some(slot), files::Verb::Read(path.clone())).await?,
        )));
    }
    let answers = sessions::sql(player, None, slot, check.sql.as_deref().unwrap_or_default()).await?;
    let rows: Value = answers.iter().flat_map(|answer| answer.rows.clone()).collect();
    match answers.into_iter().find_map(|answer| answer.error) {
        Some(why) => Err(Fail::state(format!("on {slot}"), why)),
        None => Ok(Some((format!("on {slot}"), json!({ "value": rows[0][0], "rows": rows })))),
    }
}

async fn judge(player: &Player, check: &Check, evidence: &mut Evidence) -> Result<String, String> {
    if let Some(wanted) = &check.answer {
        return facts::answer(check, wanted, sitting(player).answer.as_deref(), &evidence.figures);
    }
    evidence.is_due(check)?;

    let asked = ask(player, check).await.map_err(|fail| format!("{}: {}", fail.what, fail.why))?;
    let (now_ns, ready_us) = (player.now(), sitting(player).ready_us);
    player.stage().watch.tell_turned_away(now_ns);
    let stage = player.look();
    let events = &stage.watch.events[stage.watch.events.partition_point(|event| event.wall_us < ready_us)..];
    let asked = asked.map(|(place, document)| (place, vec![facts::at(now_ns / 1000, document)]));
    let (place, found) = asked
        .or_else(|| facts::recorded(check, events, || player.desk().journal.clone().into()))
        .unwrap_or_else(|| {
            let table = check.write.as_deref().unwrap_or_default();
            (
                format!("writes to `{table}` in the log"),
                facts::writes(&stage.watch.trails(&stage.world, usize::MAX), table, ready_us),
            )
        });
    facts::weigh(check, &place, found, events, evidence)
}
