//! The one lab that is under way, with its cluster and the learner's answers.
//!
//! Invariant: only a cluster that has the directory [`Place::lab`] is ever stopped or removed here, and only this module
//! makes that directory, in a cluster that did not exist before.

use crate::facts;
use crate::lab::{Lab, letter};
use crate::runner::{self, Runner};
use crate::{Checked, Ran, Record, Shown, folder, journal};
use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Lock, Place};
use plait_control::ops::{console, down, failover, status, up};
use plait_control::ports::{self, BLOCK, Block};
use plait_control::service::Services;
use plait_control::slot::Slot;
use plait_control::supervise::talk::Pids;
use plait_control::{account, events, text};
use plait_lesson::facts::{Evidence, Figures};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::{Duration, Instant};

const NAME: &str = "lab";
/// Longest wait for another command that starts or ends a lab.
const BUSY_MAX: Duration = Duration::from_secs(60);
const ASK_MAX: Duration = Duration::from_secs(2);
/// Longest time for making n1 the leader, and the pause after an attempt that has failed.
const HANDOVERS_MAX: Duration = Duration::from_secs(60);
const HANDOVER_PAUSE: Duration = Duration::from_millis(50);
const ANSWER_CHARS_MAX: usize = 200;

#[derive(Debug, Default, Clone, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct State {
    pub id: String,
    /// Time at which the setup ended, in microseconds since 1970, and the position of the store then.
    pub ready_us: u64,
    ready_seqno: Option<u64>,
    /// Index of the predicted answer.
    prediction: Option<usize>,
    pub answer: Option<String>,
    hints: usize,
    /// True if `plait lab solve` has done the steps.
    solved: bool,
}

pub struct Sitting {
    pub lab: Lab,
    /// The context of the lab's cluster.
    pub ctx: Context,
    pub(crate) state: State,
}

/// The directory with the results of finished labs. No cluster can have this name.
pub(crate) fn shelf(ctx: &Context) -> PathBuf {
    ctx.place.home.join(".labs")
}

fn only_me(ctx: &Context) -> Res<Lock> {
    home::make_dir(&shelf(ctx))?;
    let lock = Lock::take(&shelf(ctx).join("lock"), BUSY_MAX)?;
    lock.ok_or_else(|| {
        Fail::timeout("another command starts or ends a lab", "it has not finished").next("wait for it")
    })
}

/// The cluster of the present lab, or else the first name that no cluster has.
fn place(ctx: &Context) -> Place {
    let named = |n: u32| Place {
        home: ctx.place.home.clone(),
        name: if n == 1 { NAME.into() } else { format!("{NAME}-{n}") },
    };
    let used = (1..100).map(named).find(|place| place.lab().exists());
    used.or_else(|| (1..).map(named).find(|place| place.dir().symlink_metadata().is_err()))
        .expect("some name is free")
}

/// The second cluster of the lab on the cluster of `ctx`.
fn integration(ctx: &Context) -> Context {
    ctx.at(Place { name: format!("integration-of-{}", ctx.place.name), ..ctx.place.clone() })
}

/// A free block of ports that no cluster has. The user's usual block is left out, even if no cluster is there yet.
fn free_base(ctx: &Context) -> Res<u16> {
    let usual = std::env::var("PLAIT_PORT_BASE").ok().and_then(|text| text.parse().ok());
    let usual = usual.or_else(|| Some(Cluster::load(&ctx.place).ok()?.base)).unwrap_or(ports::DEFAULT_BASE);
    let above = (1..).map_while(|n| usual.checked_add(n * BLOCK)).take(200);
    let below = (1..).map_while(|n| usual.checked_sub(n * BLOCK)).take(200);
    ports::first_free(&ctx.place, above.chain(below)).map(Block::base).ok_or_else(|| {
        Fail::unfit("no block of ports is free for the lab", format!("the blocks around {usual} are taken"))
            .next("set PLAIT_PORT_BASE")
    })
}

impl Sitting {
    /// The lab that is under way in the data directory of `ctx`.
    pub fn current(ctx: &Context) -> Res<Sitting> {
        let place = place(ctx);
        let text = std::fs::read_to_string(place.lab().join("state.json")).unwrap_or_default();
        let state: State = serde_json::from_str(&text).map_err(|_| {
            Fail::state("no lab is under way", "none was started, or it was reset")
                .next("list them: plait lab ls")
                .next("plait lab start 1")
        })?;
        Ok(Sitting {
            lab: folder::read(&place.lab().join("folder"), Some(&state.id))?
                .on(place.exists() && !Services::at(&place)?.share_one_log())?,
            ctx: ctx.at(place),
            state,
        })
    }

    /// Starts a lab on a new cluster, in place of the lab that is under way.
    pub async fn start(ctx: &Context, lab: Lab) -> Res<Sitting> {
        if lab.needs_playground() {
            return Err(Fail::usage(
                format!("{} runs only in the playground", lab.id),
                "its steps stop the time, which a real cluster can't do",
            )
            .next("open it there: plait play"));
        }
        let _only = only_me(ctx)?;
        let (place, step) = (place(ctx), ctx.step("lab", format!("making a cluster for '{}'", lab.title())));
        let quiet = ctx.at(place.clone()).silent();
        // With the same port and token, a console that is open in a browser goes on with the new lab.
        let (base, token) =
            (Cluster::load(&place).ok().map(|cluster| cluster.block()), console::token(&place));
        remove(&quiet).await?;
        let base =
            base.filter(|block| block.is_free()).map_or_else(|| free_base(ctx), |block| Ok(block.base()))?;
        let mut sitting =
            Sitting { state: State { id: lab.id.clone(), ..State::default() }, lab, ctx: quiet };
        if let Err(mut fail) = sitting.prepare(base, token).await {
            remove(&sitting.ctx.after_cancellation()).await?;
            // No lab is under way now, so the command must name it.
            for next in fail.next.iter_mut().filter(|next| next.ends_with("plait lab start")) {
                *next += &format!(" {}", text::quoted(&sitting.lab.named));
            }
            return Err(fail);
        }
        crate::Homework::close(ctx);
        step.done("");
        Ok(Sitting { ctx: ctx.at(place), ..sitting })
    }

    async fn prepare(&mut self, base: u16, token: Option<String>) -> Res<()> {
        let place = self.ctx.place.clone();
        for dir in [place.lab().join("folder"), self.work()] {
            home::make_dir(&dir)?;
            for (name, bytes) in &self.lab.files {
                std::fs::write(dir.join(name), bytes)
                    .map_err(|e| Fail::file("write", &dir.join(name), &e))?;
            }
        }
        token.map(|token| home::replace(&place.console_token(), &token)).transpose()?;
        let mut set = Vec::from_iter(self.lab.plan.settings.iter().map(|setting| setting.get_ref().clone()));
        plait_control::cluster::drop_retired(&self.ctx, &mut set);
        set.extend(self.lab.real().map(|real| format!("real={}", real.services)));
        let started =
            up::up(&self.ctx, &up::Options { port_base: Some(base), set, ..up::Options::default() }, None)
                .await?;
        started.out.map_or(Ok(()), Err)?;
        // Every lab on Plait's services begins with n1 as the leader, so that its text can name the nodes.
        let deadline = Instant::now() + HANDOVERS_MAX;
        while !self.lab.is_real && status::leader(&place).await != Some(Slot::ALL[0]) {
            if Instant::now() >= deadline {
                let why = format!("n1 did not become the leader within {} s", HANDOVERS_MAX.as_secs());
                return Err(Fail::timeout("the lab can't begin", why).next("try again: plait lab start"));
            }
            if failover::cache_to(&self.ctx, Some(Slot::ALL[0])).await.is_err() {
                tokio::time::sleep(HANDOVER_PAUSE).await;
            }
        }
        if self.lab.plan.integration {
            self.start_integration().await?;
        }
        Runner::default().set_up(self).await?;
        for place in [&place, &integration(&self.ctx).place] {
            let _ = std::fs::remove_file(journal::path(place));
        }
        (self.state.ready_us, self.state.ready_seqno) = (events::now_us(), self.seqno().await);
        self.save()
    }

    async fn start_integration(&self) -> Res<()> {
        let ctx = integration(&self.ctx);
        if ctx.place.dir().symlink_metadata().is_ok() {
            let why = format!("it needs the name '{}', which a cluster of yours has", ctx.place.name);
            return Err(Fail::state("the lab can't begin", why).next("use another --data-dir for the lab"));
        }
        let options = up::Options {
            port_base: Some(free_base(&self.ctx)?),
            set: vec!["nodes=1".into()],
            ..up::Options::default()
        };
        home::make_dir(&ctx.place.lab())?;
        up::up(&ctx, &options, None).await?.out.map_or(Ok(()), Err)
    }

    /// True if the supervisor of the lab's cluster runs.
    pub fn is_up(&self) -> bool {
        Pids::read(&self.ctx.place).supervisor.is_some_and(|process| process.alive())
    }

    /// The lab's cluster, or its second one.
    pub(crate) fn cluster(&self, is_integration: bool) -> Context {
        if is_integration { integration(&self.ctx) } else { self.ctx.clone() }
    }

    /// Ends the lab that is under way, and removes its cluster. Returns false if there was none.
    pub async fn reset(ctx: &Context) -> Res<bool> {
        let _only = only_me(ctx)?;
        remove(&ctx.at(place(ctx)).silent()).await
    }

    /// The directory for the files of the lab's commands.
    pub(crate) fn work(&self) -> PathBuf {
        self.ctx.place.lab().join("work")
    }

    fn save(&self) -> Res<()> {
        let State { id, ready_us, prediction, hints, solved, .. } = &self.state;
        let predicted =
            prediction.map_or("no prediction".to_owned(), |at| format!("predicted ({})", letter(at)));
        let who = if *solved { "plait lab solve" } else { "the learner" };
        let attempt = format!("{predicted}; steps done by {who}; hints used: {hints}");
        crate::attempts::note(&shelf(&self.ctx), id, *ready_us, attempt)?;

        home::replace(
            &self.ctx.place.lab().join("state.json"),
            &serde_json::to_string(&self.state).expect("a state is JSON"),
        )
    }

    async fn seqno(&self) -> Option<u64> {
        account::statuses(&account::all(&self.ctx.place, ASK_MAX).await).map(|it| it.seqno).max()
    }

    /// The time at which the lab was ready, in microseconds since 1970.
    pub fn began_us(&self) -> u64 {
        self.state.ready_us
    }

    pub fn prediction(&self) -> Option<usize> {
        self.state.prediction
    }

    /// Writes down the prediction: a letter, or the text of an answer. It can't be changed afterwards.
    pub fn predict(&mut self, choice: &str) -> Res<()> {
        let (answers, choice) = (&self.lab.question().answers, choice.trim().trim_matches(['(', ')', '.']));
        let is_it = |(at, text): (usize, &String)| {
            [&letter(at).to_string(), text.trim_end_matches('.')]
                .iter()
                .any(|name| name.eq_ignore_ascii_case(choice))
        };
        let chosen = answers.iter().enumerate().position(is_it).ok_or_else(|| {
            let why = format!("the question has the answers a to {}", letter(answers.len() - 1));
            Fail::usage(format!("'{choice}' is not one of the answers"), why)
                .next("for example: plait lab predict a")
        })?;
        if let Some(first) = self.state.prediction.filter(|first| *first != chosen) {
            return Err(Fail::state(
                format!("you have predicted ({})", letter(first)),
                "a prediction can't be changed; you can pass the lab with a wrong one",
            )
            .next("go on: plait lab check"));
        }
        self.state.prediction = Some(chosen);
        self.save()
    }

    pub(crate) fn need_prediction(&self) -> Res<()> {
        let first = || {
            Fail::state("the prediction comes first", self.lab.question().text.clone())
                .next("plait lab predict LETTER")
        };
        self.state.prediction.map(drop).ok_or_else(first)
    }

    /// Writes down the answer to a step that asks for one.
    pub fn answer(&mut self, text: &str) -> Res<()> {
        if text.chars().count() > ANSWER_CHARS_MAX || !self.lab.checks().any(|check| check.answer.is_some()) {
            let why = format!("only some labs ask for an answer, of at most {ANSWER_CHARS_MAX} characters");
            return Err(Fail::usage("this answer is not accepted", why).next("see the steps: plait lab show"));
        }
        self.state.answer = Some(text.trim().to_owned());
        self.save()
    }

    /// The steps. There are none before the prediction.
    pub async fn steps(&self) -> Res<Vec<Shown>> {
        let mut all = Vec::new();
        for (step, number) in self.lab.plan.steps.iter().zip(1..).filter(|_| self.state.prediction.is_some())
        {
            all.push(runner::show(self, number, step.get_ref()).await?);
        }
        Ok(all)
    }

    pub fn hints_given(&self) -> &[String] {
        &self.lab.hints()[..self.state.hints.min(self.lab.hints().len())]
    }

    /// Gives one more hint, if there is one.
    pub fn hint(&mut self) -> Res<()> {
        self.state.hints = (self.state.hints + 1).min(self.lab.hints().len());
        self.save()
    }

    pub(crate) async fn judge(&self) -> Res<(Vec<Checked>, Figures)> {
        let predicted = self.state.prediction.map(|at| format!("you chose ({})", letter(at)));
        let mut all = vec![Checked {
            say: "You have made a prediction.".to_owned(),
            passed: predicted.is_some(),
            next: predicted.is_none().then(|| "plait lab predict LETTER".to_owned()),
            seen: predicted.unwrap_or_else(|| "none so far".to_owned()),
        }];
        let (mut evidence, steps) = (Evidence::default(), self.steps().await?);
        // The checks would give the answer away.
        for check in self.lab.checks().filter(|_| !steps.is_empty()) {
            let result = facts::judge(self, check, &mut evidence).await;
            let next =
                check.step.and_then(|number| steps.get(number - 1)).filter(|_| result.is_err()).map(|step| {
                    let how = step.sql.as_ref().or(step.command.as_ref()).unwrap_or(&step.say);
                    format!("step {}: {how}", step.number)
                });
            all.push(Checked {
                say: check.say.clone(),
                passed: result.is_ok(),
                seen: result.unwrap_or_else(|why| why),
                next,
            });
        }
        Ok((all, evidence.figures))
    }

    /// Judges all checks, and keeps the result for `plait lab export`.
    pub async fn check(&self) -> Res<Record> {
        let (checks, figures) = self.judge().await?;
        let typed = |entry: journal::Entry| {
            let words: Vec<String> = entry.words.iter().map(|word| text::quoted(word)).collect();
            format!(
                "{}  plait {}  (exit {})",
                plait_story::time_of_day(entry.from_us),
                words.join(" "),
                entry.exit
            )
        };
        let place = &self.ctx.place;
        let stories = events::stories(place, &events::read(place, 0), &plait_control::clients::read(place));
        let record = Record {
            commands: journal::read(&self.ctx.place).into_iter().map(typed).collect(),
            faults: stories
                .into_iter()
                .map(|story| [story.happened, story.concluded, story.noticed].concat().join(" "))
                .collect(),
            hints: self.state.hints,
            solved_by_plait: self.state.solved,
            ..Record::new(&self.lab, self.state.prediction, checks, figures)
        };
        crate::record::save(&record, &shelf(&self.ctx))?;
        Ok(record)
    }

    /// Carries out all steps, or with `mistake` the lab's wrong solution. A cluster that was used is made again first.
    /// Without a prediction, the right answer is written down.
    pub async fn solve(mut self, mistake: bool, each: &(dyn Fn(&Shown, &Ran) + Sync)) -> Res<Sitting> {
        if mistake && self.lab.plan.mistakes.is_empty() {
            return Err(Fail::usage("this lab has no wrong solution", "its lab.toml has no [[mistake]]")
                .next("plait lab solve"));
        }
        let place = self.ctx.place.clone();
        let is_used = journal::path(&place).exists()
            || journal::path(&integration(&self.ctx).place).exists()
            || !plait_story::incidents(&events::read(&place, self.state.ready_us)).is_empty()
            || self.seqno().await != self.state.ready_seqno;
        let State { prediction, hints, .. } = self.state;
        if is_used {
            self = Sitting::start(&self.ctx, self.lab.clone()).await?;
        }
        let prediction = prediction.or(Some(usize::from(self.lab.question().right as u8 - b'a')));
        self.state = State { prediction, hints, solved: true, ..self.state };
        self.save()?;
        Runner::default().solve(&mut self, mistake, each).await.map(|()| self)
    }
}

async fn remove(ctx: &Context) -> Res<bool> {
    remove_cluster(&integration(ctx)).await?;
    remove_cluster(ctx).await
}

async fn remove_cluster(ctx: &Context) -> Res<bool> {
    if !ctx.place.lab().exists() {
        return Ok(false);
    }
    home::make_dir(&ctx.place.run())?;
    let backups = plait_control::backups::dir(&ctx.place);
    down::down(ctx, true).await?;
    home::remove_tree(&backups).map(|()| true)
}
