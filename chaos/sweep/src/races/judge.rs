//! Decides whether a race equals a serial run, in its effect and in who was acknowledged.

use super::Pair;
use super::serial::{References, Serial};
use super::turns::Heat;
use crate::baseline::RUNS_ALIKE;
use crate::check::{Difference, Effect, Store};
use crate::runs::Runner;
use crate::shell::Exit;
use plait_control::aim::{Outcome, Request, Side};
use plait_control::fail::Res;

/// What is wrong with a race.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Anomaly {
    Hangs(Side),
    /// The request at this place has got an error of `--forbid`.
    Forbidden(usize),
    /// With the clause of the user's check.
    Broken(String),
    /// Both sides succeed, and no serial order lets both.
    BothSucceed,
    /// Both succeed, and the data differs so from that of the nearest serial order.
    Differs(Serial, Vec<Difference>),
    /// The same, but a side has failed. Only the user can tell whether that may leave a part of its work.
    Leaves(Serial, Vec<Difference>),
}

impl Anomaly {
    pub fn differences(&self) -> &[Difference] {
        match self {
            Anomaly::Differs(_, all) | Anomaly::Leaves(_, all) => all,
            _ => &[],
        }
    }

    /// The differences in the store that has the most of them.
    pub fn main_differences(&self) -> Vec<&Difference> {
        let of =
            |store: &Store| Vec::from_iter(self.differences().iter().filter(|it| it.column.store == *store));
        self.differences()
            .iter()
            .rev()
            .map(|it| of(&it.column.store))
            .max_by_key(Vec::len)
            .unwrap_or_default()
    }

    /// It is the same for the races that show one bug.
    pub fn signature(&self) -> (&'static str, Option<Store>) {
        (self.word(), self.main_differences().first().map(|it| it.column.store.clone()))
    }

    pub fn word(&self) -> &'static str {
        match self {
            Anomaly::Hangs(_) => "stuck",
            Anomaly::Forbidden(_) => "error",
            Anomaly::Broken(_) => "check",
            Anomaly::BothSucceed => "both-succeed",
            Anomaly::Differs(..) => "not-serial",
            Anomaly::Leaves(..) => "leftovers",
        }
    }
}

impl Pair {
    /// The errors of a race that no serial run has at the same request, each with its place.
    pub(super) fn new_errors<'a>(
        &self,
        heat: &'a Heat,
    ) -> impl Iterator<Item = (usize, &'a Request, &'a str)> {
        let is_usual = |request: &Request| {
            let mut usual = self.references.iter().flat_map(|it| it.runs.iter().flatten());
            usual.any(|it| (it.side, it.key, &it.outcome) == (request.side, request.key, &request.outcome))
        };
        heat.ran.requests.iter().enumerate().filter_map(move |(at, request)| match &request.outcome {
            Outcome::Error(code) if code != "NOSCRIPT" && !is_usual(request) => {
                Some((at, request, code.as_str()))
            }
            _ => None,
        })
    }
}

/// The ways to run a pair whose effect a race with these acknowledgements may have. A side that has failed may have done all or nothing.
pub(super) fn allowed(acknowledged: [bool; 2]) -> impl Iterator<Item = Serial> {
    let alone = Side::BOTH.into_iter().filter(move |side| !acknowledged[side.other().at()]);
    Serial::IN_A_ROW.into_iter().chain(alone.map(|first| Serial { first, is_alone: true }))
}

impl Runner<'_> {
    /// The reference that is nearest to an effect, with their differences. There is none if nothing explains who was acknowledged.
    fn nearest(&self, pair: &Pair, heat: &Heat, effect: &Effect) -> Option<(Serial, Vec<Difference>)> {
        let acknowledged = heat.acknowledged();
        let explains = |it: &&References| {
            allowed(acknowledged).any(|serial| serial == it.serial)
                && Side::BOTH.iter().all(|side| it.acknowledged[side.at()] >= acknowledged[side.at()])
        };
        let differences = |it: &References| {
            let mismatch = it.checker.check(effect, &|column| self.ignores(column));
            (it.serial, mismatch.map(|it| it.differences).unwrap_or_default())
        };
        pair.references.iter().filter(explains).map(differences).min_by_key(|(_, all)| all.len())
    }

    /// Judges a race by the references so far. It takes those of a side alone when they are first needed.
    pub(super) async fn anomaly(&mut self, pair: &mut Pair, heat: &Heat) -> Res<Option<Anomaly>> {
        let is_forbidden = |(_, request, code): &(usize, &Request, &str)| {
            self.options.forbid.iter().any(|rule| rule.matches(code, request.is_deadlock))
        };
        let hung = Side::BOTH.into_iter().find(|side| matches!(heat.exit(*side), Some(Exit::Hung(_))));
        let plain = (hung.map(Anomaly::Hangs))
            .or(heat.ran.harm.clone().map(|harm| Anomaly::Broken(harm.clause)))
            .or(pair.new_errors(heat).find(is_forbidden).map(|(at, ..)| Anomaly::Forbidden(at)));
        if plain.is_some() {
            return Ok(plain);
        }

        let (acknowledged, effect) = (heat.acknowledged(), self.effect_of(heat));
        let matches =
            |nearest: &Option<(Serial, Vec<Difference>)>| nearest.as_ref().is_some_and(|it| it.1.is_empty());
        if acknowledged == [false; 2] && effect.stores().is_empty()
            || matches(&self.nearest(pair, heat, &effect))
        {
            return Ok(None);
        }
        for serial in allowed(acknowledged) {
            while pair.runs_of(serial).count() < RUNS_ALIKE {
                self.add_reference(pair, serial).await?;
            }
        }

        Ok(match self.nearest(pair, heat, &effect) {
            None => Some(Anomaly::BothSucceed),
            Some((_, differences)) if differences.is_empty() => None,
            Some((serial, differences)) if acknowledged == [true; 2] => {
                Some(Anomaly::Differs(serial, differences))
            }
            Some((serial, differences)) => Some(Anomaly::Leaves(serial, differences)),
        })
    }
}
