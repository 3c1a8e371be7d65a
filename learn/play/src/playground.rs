//! The interface of both hosts: a request in JSON goes in, and a frame in JSON comes out.

use crate::game::{Game, Stop};
use crate::run::{Run, Saved, bug_of, unusable};
use crate::{challenge, frame, lab};
use plait_words::fail::{Fail, Res};
use plait_world::plan::Plan;
use plait_world::world::{Options, World};
use plait_world::zoo;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
enum Request {
    /// Lists the labs and the challenges.
    Hello,
    /// Goes to the moment `to` of a run, or to the first `stop` after the moment `from`.
    Go {
        run: String,
        #[serde(default)]
        from: u64,
        to: u64,
        #[serde(default)]
        stop: Stop,
        /// True if the frame needs only what moves.
        #[serde(default)]
        brief: bool,
        /// The page has the buyers' requests that have ended before this moment.
        #[serde(default)]
        since: u64,
    },
    /// Turns a run into a plan, or a plan into a run.
    Save {
        run: String,
        to: u64,
    },
    Open {
        plan: String,
    },
}

/// It keeps the world of the last request, only so that it need not begin again for the next one.
#[derive(Default)]
pub struct Playground {
    game: Option<Game>,
    /// The game's run as it was sent.
    text: String,
    /// Games of the same run that stay behind, so that going back need not begin again. See [`Playground::prepare`].
    spares: Vec<Game>,
}

/// How far each spare game stays behind, in seconds. Each step back uses one up.
const SPARES_BEHIND_S: [u64; 6] = [1, 2, 4, 8, 35, 65];

pub fn begin(run: Run) -> Res<Game> {
    let plan = run.setup.plan()?;
    let options = Options { hash: true, bug: zoo::world_bug(bug_of(&plan)?), ..Options::default() };
    Game::new(World::new(plan, options), run)
}

impl Playground {
    /// Answers with a frame, with `{"failure": …}` or with `{"panic": …}`. Once `is_late` is true it answers with
    /// `{"reached": …}`, and goes on from that moment when it is asked again. It sets the planted bug of the whole process.
    pub fn answer(&mut self, request: &str, is_late: &dyn Fn() -> bool) -> String {
        let read = || {
            serde_json::from_str(request).map_err(|why| {
                Fail::usage("the request can't be read", why.to_string()).next("reload the page")
            })
        };
        match plait_world::run::caught(|| self.carry_out(read()?, is_late)) {
            Ok(answer) => answer.unwrap_or_else(|fail| json!({ "failure": fail })).to_string(),
            Err(panic) => {
                *self = Playground::default();
                json!({ "panic": panic }).to_string()
            }
        }
    }

    /// Uses idle time to move the spare games on, for a host that can't copy its memory. Returns false if nothing is left to do.
    pub fn prepare(&mut self, is_late: &dyn Fn() -> bool) -> bool {
        let Some(game) = &self.game else { return false };
        zoo::release(bug_of(game.stage().world.plan()).unwrap_or_default());
        let goals =
            SPARES_BEHIND_S.iter().map_while(|s| game.stage().now().checked_sub(s * plait_stage::SECOND));
        for (at, goal_ns) in goals.enumerate() {
            if at == self.spares.len() {
                self.spares.push(begin(game.run.clone()).expect("this run has begun before"));
            }
            if !self.spares[at].advance(goal_ns, &Stop::Never, is_late) {
                return true;
            }
        }
        false
    }

    fn carry_out(&mut self, request: Request, is_late: &dyn Fn() -> bool) -> Res<Value> {
        Ok(match request {
            Request::Hello => {
                json!({
                    "version": env!("CARGO_PKG_VERSION"), "labs": lab::list()?, "challenges": challenge::list(),
                    "certification": challenge::certification(),
                })
            }
            Request::Save { run, to } => json!({ "plan": self.save(run, to)?.json() }),
            Request::Open { plan } => json!(Saved::of(&Plan::parse(&plan).map_err(unusable)?)?),
            Request::Go { run, from, to, stop, brief, since } => {
                let from = if stop == Stop::Never { to } else { from.min(to) };
                let game = self.game_before(run, from)?;
                zoo::release(bug_of(game.stage().world.plan())?);
                let has_arrived =
                    game.advance(from, &Stop::Never, is_late) && game.advance(to, &stop, is_late);
                if has_arrived {
                    frame::of(game, brief, since)
                } else {
                    json!({ "reached": game.stage().now() })
                }
            }
        })
    }

    fn save(&mut self, run: String, until_ns: u64) -> Res<Plan> {
        let game = self.game_before(run, until_ns)?;
        zoo::release(bug_of(game.stage().world.plan())?);
        game.advance(until_ns, &Stop::Never, &|| false);

        let desk = game.desk();
        let dropped = desk.failures.iter().filter(|(_, it)| it.is_dropped).map(|(at_ns, _)| *at_ns);
        game.run.save(until_ns, dropped.chain(desk.unfinished_actions()).collect())
    }

    /// A game of this run that has not gone beyond `at_ns`.
    fn game_before(&mut self, text: String, at_ns: u64) -> Res<&mut Game> {
        if text != self.text || self.game.as_ref().is_none_or(|game| game.stage().now() > at_ns) {
            let run = Run::parse(&text)?;
            self.spares.splice(..0, self.game.take());
            self.spares.retain(|game| game.stage().now() <= at_ns && game.is_part_of(&run));
            self.spares.iter_mut().for_each(|game| game.run = run.clone());
            self.game = Some(if self.spares.is_empty() { begin(run)? } else { self.spares.remove(0) });
            self.text = text;
        }
        Ok(self.game.as_mut().expect("it was kept or made"))
    }
}
