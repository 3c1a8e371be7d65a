//! Learns what a pair does in a row, in both orders, and what each side does alone. A race must equal one of these runs.

use super::Pair;
use super::points::Schema;
use super::turns::Heat;
use crate::account::has_effect;
use crate::baseline::{LATER, REACTION, RUNS_ALIKE, RUNS_MAX};
use crate::check::{Checker, Column, Effect, RowChange};
use crate::idle::{LINGER, WINDOW};
use crate::runs::Runner;
use crate::trace::code;
use plait_control::aim::{Kind, REQUESTS_MAX, Request, Side, Turns};
use plait_control::context::Step;
use plait_control::fail::{Code, Fail, Res};
use std::collections::BTreeSet;
use std::time::Duration;

/// Each connection of a pool that the sweep has closed may fail one of the first runs.
const EXCUSES_MAX: usize = 32;
const FAILS_ALONE: &str = "an operation fails without any race";
/// Later work that begins within this time is not that of a worker which polls.
const PROMPT: Duration = Duration::from_millis(200);

/// A way to run a pair without a race.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Serial {
    pub first: Side,
    pub is_alone: bool,
}

impl Serial {
    pub const IN_A_ROW: [Serial; 2] =
        [Serial { first: Side::Command, is_alone: false }, Serial { first: Side::Rival, is_alone: false }];
}

/// The runs of one such way, in which the same sides were acknowledged.
pub(super) struct References {
    pub serial: Serial,
    pub acknowledged: [bool; 2],
    pub checker: Checker,
    /// The effect of the last one.
    pub example: Effect,
    /// The requests of each.
    pub runs: Vec<Vec<Request>>,
}

impl References {
    /// Each cell to which its runs give the same new value, with the key of its row in the last run.
    pub fn changed_cells(&self) -> Vec<(Column, String)> {
        let (varying, mut cells) = (self.checker.varying(), Vec::new());
        for RowChange { store, key, old, new } in &self.example.source.changes {
            let Some((old, new)) = old.as_ref().zip(new.as_ref()) else { continue };
            let changed = new
                .iter()
                .filter(|(name, value)| old.get(*name) != Some(value))
                .map(|(name, _)| store.column(name));
            cells.extend(
                changed.filter(|column| !varying.contains(column)).map(|column| (column, key.clone())),
            );
        }
        cells
    }
}

/// The longest pause before a request that has come after the end of its side's command.
fn late_pause(heat: &Heat) -> Option<Duration> {
    let pauses = Side::BOTH.into_iter().flat_map(|side| {
        let ended = heat.ends[side.at()].as_ref().map_or(Duration::MAX, |(_, at)| *at);
        let later = heat.requests(side).filter(|it| it.kind != Kind::Setup && it.at > ended).map(|it| it.at);
        let times: Vec<Duration> = [ended].into_iter().chain(later).collect();
        times.array_windows().map(|[from, to]| to.saturating_sub(*from)).collect::<Vec<_>>()
    });
    pauses.max()
}

impl Runner<'_> {
    pub(super) fn effect_of(&self, heat: &Heat) -> Effect {
        self.effect(&[&heat.ran], &heat.before, &heat.after)
    }

    /// Fails unless the side that runs first succeeds, and the user's checks hold.
    async fn serial_heat(&mut self, pair: &Pair, serial: Serial, is_watched: bool) -> Res<Heat> {
        let turns = Turns { turn: serial.first, is_apart: self.races_apart(), ..Turns::default() };
        let mut heat = self.heat(pair, turns, serial.is_alone, is_watched).await?;
        let name = &pair.names[serial.first.at()];

        if heat.ran.requests.len() >= REQUESTS_MAX || !heat.ran.is_quiet {
            let why = format!("a race takes fewer than {REQUESTS_MAX}, and none may follow for long");
            return Err(Fail::state("the operations send too many requests", why)
                .next("move what prepares the data to --before"));
        }
        if let Some(failure) = heat.exit(serial.first).and_then(|exit| exit.failure()) {
            return Err(Fail::state(FAILS_ALONE, format!("{name} {failure}"))
                .next(format!(
                    "make it work first, with $PLAIT_ORDER and the variables of: {}",
                    self.ctx.command("env")
                ))
                .next("if it works only once, add --reset, or prepare its data with --before"));
        }
        heat.ran.harm = self.broken(heat.orders[0]).await?;
        match &heat.ran.harm {
            Some(harm) if !serial.is_alone => {
                Err(Fail::state("a check fails without any race", &harm.clause)
                    .next("each check must hold after both operations, in either order"))
            }
            _ => Ok(heat),
        }
    }

    fn note_reference(&self, pair: &mut Pair, serial: Serial, heat: Heat) {
        let (acknowledged, example) = (heat.acknowledged(), self.effect_of(&heat));
        let known =
            pair.references.iter().position(|it| (it.serial, it.acknowledged) == (serial, acknowledged));
        let at = known.unwrap_or_else(|| {
            let (checker, example, runs) = Default::default();
            pair.references.push(References { serial, acknowledged, checker, example, runs });
            pair.references.len() - 1
        });

        let references = &mut pair.references[at];
        references.checker.add(example.clone());
        references.example = example;
        references.runs.push(heat.ran.requests);
    }

    pub(super) async fn add_reference(&mut self, pair: &mut Pair, serial: Serial) -> Res<()> {
        let heat = self.serial_heat(pair, serial, false).await?;
        self.note_reference(pair, serial, heat);
        Ok(())
    }

    /// The first run of a pair. It finds out how long work can follow a command.
    async fn warm_up(&mut self, pair: &mut Pair, step: &Step<'_>) -> Res<Heat> {
        let window = if self.naming.background.is_empty() { LINGER } else { WINDOW };
        pair.quiet = if self.has_company().await? { window } else { PROMPT };

        let mut excuses = self.stage.proxy.look().await?.closed.min(EXCUSES_MAX);
        let heat = loop {
            let listening = self.listening_workers();
            match self.serial_heat(pair, Serial::IN_A_ROW[0], true).await {
                Err(fail)
                    if fail.code == Code::WrongState && self.await_listener(listening, step).await? => {}
                Err(fail) if fail.what == FAILS_ALONE && excuses > 0 => excuses -= 1,
                other => break other?,
            }
        };

        pair.quiet = match late_pause(&heat) {
            Some(pause) if pause > PROMPT => window.max(2 * pause),
            Some(pause) if pause > LATER || !self.naming.background.is_empty() => REACTION + pause,
            None if self.stage.workers.is_empty() => Duration::ZERO,
            _ => LATER,
        };
        Ok(heat)
    }

    /// Notes the ways in which a race of this pair could go unseen. `first` has the runs that are no references.
    fn find_blind_spots_of(&mut self, pair: &Pair, first: &[Heat]) {
        let advice = "let it connect as `plait env` says";
        let usual = || pair.references.iter().flat_map(|it| it.runs.iter().flatten());
        let mut doubts = Vec::new();

        for side in Side::BOTH
            .into_iter()
            .filter(|side| !usual().any(|it| it.side == *side && it.kind != Kind::Setup))
        {
            doubts
                .push(format!("no request of {} came through the proxies; {advice}", pair.names[side.at()]));
        }
        let ports = &first[0].ran.bypassed & &first[1].ran.bypassed;
        doubts.extend(
            ports.iter().map(|port| format!("{port} was used, where no request can be held; {advice}")),
        );
        doubts.extend(
            usual().find(|it| it.commits_in_steps).map(|it| {
                format!("{} commits several times, and no race can come in between", code(&it.shape))
            }),
        );

        let stored: BTreeSet<u32> = usual().filter(|it| has_effect(it)).map(|it| it.key).collect();
        let is_once = |it: &&Request| {
            has_effect(it) && !stored.contains(&self.naming.present_key(it)) && !self.is_left_out(it)
        };
        if let Some(write) =
            first.iter().flat_map(|heat| &heat.ran.requests).find(is_once).filter(|_| !self.options.reset)
        {
            doubts.push(format!(
                "only the first runs have stored {}, so no race has met it; add --reset",
                code(&write.shape)
            ));
        } else if pair.references.iter().all(|it| it.example.stores().is_empty())
            && !self.options.has_checks()
        {
            doubts.push(format!(
                "{} change no data, so no harm could show; prepare their data with --before",
                pair.title()
            ));
        }

        doubts.retain(|doubt| !self.baseline.doubts.contains(doubt));
        self.baseline.doubts.extend(doubts);
    }

    /// Runs a pair in a row until the keys of its requests are known, and keeps the last runs as references.
    pub(super) async fn learn_pair(&mut self, pair: &mut Pair, step: &Step<'_>) -> Res<()> {
        step.now(&format!("{} in a row", pair.title()));
        let mut heats = [vec![self.warm_up(pair, step).await?], Vec::new()];
        pair.schema = Schema::read(&mut self.gauge.sql).await?;
        self.naming.tables.clone_from(&pair.schema.tables);
        self.naming.functions = self.gauge.sql.functions().await?;
        self.teach().await?;
        heats[1].push(self.serial_heat(pair, Serial::IN_A_ROW[1], true).await?);

        // A new pattern changes the keys, so the runs before it are no references.
        let mut from = 1;
        while heats[0].len() < from + RUNS_ALIKE {
            for (serial, own) in Serial::IN_A_ROW.into_iter().zip(&mut heats) {
                own.push(self.serial_heat(pair, serial, false).await?);
                let runs: Vec<&[Request]> = own.iter().map(|heat| &heat.ran.requests[..]).collect();
                if own.len() < RUNS_MAX - RUNS_ALIKE && self.naming.learn(&runs) {
                    from = own.len();
                }
                self.teach().await?;
            }
        }
        self.stage.workers.iter().try_for_each(|worker| worker.check())?;

        let mut first = Vec::new();
        for (serial, mut own) in Serial::IN_A_ROW.into_iter().zip(heats) {
            for heat in own.split_off(from) {
                pair.span = pair.span.max(heat.ran.took);
                self.note_reference(pair, serial, heat);
            }
            first.push(own.swap_remove(0));
        }
        self.find_blind_spots_of(pair, &first);
        Ok(())
    }
}
