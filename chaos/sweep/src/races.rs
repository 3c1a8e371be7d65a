//! Races two operations: each pauses before a request, and the other runs. A race needs no fault and no check.
//!
//! `serial` learns what a pair does in a row, and `points` chooses the pauses. `turns` runs a race, `judge` compares it with
//! the serial runs, and `telling` explains it. The races with one switch come first, for all pairs.

mod judge;
mod name;
mod points;
mod serial;
mod telling;
mod turns;

pub use name::{CaseName, Race};

use crate::baseline::names;
use crate::cases::{Fate, IS_KNOWN};
use crate::check::{Column, Store};
use crate::finding::Finding;
use crate::progress::Progress;
use crate::runs::Runner;
use crate::{Options, Subject};
use judge::Anomaly;
use name::Opponent;
use plait_control::aim::{Kind, Request, Side, Turns};
use plait_control::context::Step;
use plait_control::fail::Res;
use plait_control::like::Like;
use plait_control::text::counted;
use points::{Footprint, Schema};
use serde::Serialize;
use serial::{References, Serial};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use turns::Heat;

/// Without `--all`, a pair gets so many races with two switches.
const TWO_SWITCHES_MAX: usize = 100;
/// A new difference must outlast so many references of each serial run, and at least one more than there were.
const REFERENCES_MIN: usize = 6;
pub(crate) const IS_BEYOND_LIMIT: &str = "its pair has had its share of the races with two switches";
const IS_DECIDED: &str = "a race with one switch has already harmed its pair";

/// Two operations, and what is known of them.
pub(crate) struct Pair {
    opponent: Opponent,
    lines: [String; 2],
    /// Each side within a sentence.
    names: [String; 2],
    schema: Schema,
    /// The longest time of both in a row, and the pause that ends an operation whose command has ended.
    span: Duration,
    quiet: Duration,
    references: Vec<References>,
    /// The requests at which a second pause is planned.
    seen: Vec<Request>,
    /// The anomalies that two runs have shown, each with the place of its finding.
    confirmed: BTreeMap<(&'static str, Option<Store>), usize>,
}

impl Pair {
    fn new(opponent: Opponent, command: &str, rival: &str) -> Pair {
        let lines = [command, rival].map(str::to_owned);
        let names = match opponent {
            Opponent::Rival(number) => telling::names(&lines, number),
            Opponent::SecondOrder => ["an order", "a second order"].map(str::to_owned),
            Opponent::SameOrder => ["an order", "the same order again"].map(str::to_owned),
        };
        let (schema, span, quiet, references, seen, confirmed) = Default::default();
        Pair { opponent, lines, names, schema, span, quiet, references, seen, confirmed }
    }

    /// The pairs that the options ask for. A sweep with faults has its own races of the command against itself.
    pub fn all(options: &Options, Subject { command, .. }: &Subject) -> Vec<Pair> {
        let is_asked = options.faults.as_ref().is_some_and(Vec::is_empty)
            || !options.forbid.is_empty()
            || !options.races.is_empty();
        let own = [Opponent::SecondOrder, Opponent::SameOrder]
            .into_iter()
            .filter(|_| is_asked && options.rivals.is_empty());
        let rivals = (1..).zip(&options.rivals).map(|(number, rival)| (Opponent::Rival(number), rival));

        let is_named = |opponent: Opponent| {
            !options.names_cases() || options.races.iter().any(|it| it.opponent == opponent)
        };
        let all = rivals.chain(own.map(|opponent| (opponent, command)));
        all.filter(|(opponent, _)| is_named(*opponent))
            .map(|(opponent, rival)| Pair::new(opponent, command, rival))
            .collect()
    }

    fn title(&self) -> String {
        self.names.join(" and ")
    }

    fn shares_name(&self) -> bool {
        self.opponent != Opponent::SecondOrder
    }

    fn runs_of(&self, serial: Serial) -> impl Iterator<Item = &Vec<Request>> + Clone {
        self.references.iter().filter(move |it| it.serial == serial).flat_map(|it| &it.runs)
    }

    /// The requests that a side sends in each run in which it comes first.
    fn steady(&self, side: Side) -> Vec<&Request> {
        let runs = self.runs_of(Serial { first: side, is_alone: false });
        let each = runs.clone().map(|run| names(run.iter().filter(|it| it.side == side)));
        let common = each.reduce(|a, b| &a & &b).unwrap_or_default();
        runs.take(1).flatten().filter(|it| it.side == side && common.contains(&(it.key, it.nth))).collect()
    }

    /// The highest number of times that an operation sends each key.
    fn usual_counts(&self) -> BTreeMap<u32, u32> {
        let mut counts: BTreeMap<u32, u32> = BTreeMap::new();
        for request in self.references.iter().flat_map(|it| it.runs.iter().flatten()) {
            let most = counts.entry(request.key).or_default();
            *most = request.nth.max(*most);
        }
        counts
    }
}

/// A race, and what has become of it.
pub(crate) struct Entry {
    pub race: Race,
    /// The race as a clause.
    pub said: String,
    pub fate: Fate,
    pub why: String,
    pub took: Duration,
    pub pair: usize,
    /// The races of a lower rank come first.
    rank: (usize, usize),
}

/// An error that only races cause.
#[derive(Debug, Clone, Serialize)]
pub struct RaceError {
    /// As `--forbid` takes it.
    pub error: String,
    pub races: u64,
    /// Its first race, with the request that has got it.
    pub example: String,
}

#[derive(Default)]
pub(crate) struct Raced {
    pub entries: Vec<Entry>,
    /// Each with the fate of its races: harmful, or differing if only the user can judge it.
    pub findings: Vec<(Fate, Finding)>,
    pub errors: Vec<RaceError>,
    /// Each pair whose serial runs are known, in words.
    pub pairs: Vec<String>,
    /// The columns that vary between serial runs, and those among them in which no harm could show.
    pub varying: BTreeSet<Column>,
    pub unexplained: BTreeSet<Column>,
    /// The requests of one serial run of each pair.
    pub requests: Vec<Request>,
    /// The requests that have waited for the other side, or may have passed over its locks.
    pub locked: Vec<Request>,
}

impl Raced {
    fn add(
        &mut self,
        options: &Options,
        subject: &Subject,
        (at, pair): (usize, &Pair),
        race: Race,
        rank: usize,
    ) {
        let is_known = !options.names_cases() && subject.accepted.leaves_out("case", &race.to_string());
        let (fate, why) =
            if is_known { (Fate::LeftOut, IS_KNOWN) } else { (Fate::OutOfTime, "the time limit came first") };

        // In this order, the races that a limit leaves out are spread over all requests.
        let rank = (rank, self.entries.len().reverse_bits());
        let (said, took) = (pair.clause(race, None), Duration::ZERO);
        self.entries.push(Entry { race, said, fate, why: why.to_owned(), took, pair: at, rank });
    }

    /// Marks the races that a sweep which has ended early has not finished.
    pub fn cut_short(&mut self) {
        let open = self.entries.iter_mut().filter(|it| it.fate == Fate::OutOfTime);
        open.for_each(|it| "the sweep has ended before it".clone_into(&mut it.why));
    }

    fn count_errors(&mut self, pair: &Pair, race: Race, heat: &Heat) {
        let mut counted = BTreeSet::new();
        for (_, request, code) in pair.new_errors(heat) {
            let error = if request.is_deadlock { "deadlock" } else { code };
            if !counted.insert(error) {
                continue;
            }

            match self.errors.iter_mut().find(|it| it.error == error) {
                Some(known) => known.races += 1,
                None => {
                    let example = format!(
                        "{} gets it if {}",
                        pair.names[request.side.at()],
                        pair.clause(race, Some(heat))
                    );
                    self.errors.push(RaceError { error: error.to_owned(), races: 1, example });
                }
            }
        }
    }

    /// The places of the races that are still to run, in their order. A pair's further races with two switches are left out.
    fn open(&mut self, options: &Options, has_two_switches: bool) -> Vec<usize> {
        let is_open =
            |it: &Entry| it.fate == Fate::OutOfTime && it.race.second_pause.is_some() == has_two_switches;
        let mut open: Vec<usize> = (0..self.entries.len()).filter(|at| is_open(&self.entries[*at])).collect();
        open.sort_by_key(|at| self.entries[*at].rank);
        if !has_two_switches || options.all || options.names_cases() {
            return open;
        }

        let harmed: BTreeSet<usize> =
            self.entries.iter().filter(|it| it.fate == Fate::Harmful).map(|it| it.pair).collect();
        let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
        open.retain(|at| {
            let entry = &mut self.entries[*at];
            let count = counts.entry(entry.pair).or_default();
            *count += 1;

            let why = if harmed.contains(&entry.pair) { IS_DECIDED } else { IS_BEYOND_LIMIT };
            if why == IS_DECIDED || *count > TWO_SWITCHES_MAX {
                (entry.fate, entry.why) = (Fate::LeftOut, why.to_owned());
            }
            entry.fate == Fate::OutOfTime
        });
        open
    }
}

/// The reason why a run is not the race that it was to be.
fn missed(pair: &Pair, race: Race, heat: &Heat) -> Option<String> {
    let [first, second] = [race.first, race.first.other()].map(|side| &pair.names[side.at()]);
    let Some(paused) = heat.requests(race.first).find(|it| (it.key, it.nth) == race.pause) else {
        let failure = heat.exit(race.first).and_then(|exit| exit.failure());
        return Some(failure.map_or("its request did not come".to_owned(), |it| {
            format!("before its request, {first} {it}")
        }));
    };

    let is_meanwhile = |it: &Request| it.kind != Kind::Setup && it.sent < paused.sent;
    if heat.has_stalled && !heat.requests(race.first.other()).any(is_meanwhile) {
        return Some(format!(
            "{second} sent nothing while {first} stood still; the application needs a second worker"
        ));
    }
    (!heat.ran.is_quiet).then(|| "requests went on after the commands".to_owned())
}

impl Runner<'_> {
    /// True if the rival gets another node. Plait's three nodes commit only what one MySQL could, so one is the default there.
    pub fn races_apart(&self) -> bool {
        self.options.like.map_or(!self.subject.shares_locks, |like| like != Like::Innodb)
    }

    /// Adds a pair's races with one switch, or those that the user has named.
    fn plan_pair(&self, raced: &mut Raced, at: usize, pair: &Pair) {
        let mut add = |race, rank| raced.add(self.options, self.subject, (at, pair), race, rank);
        if self.options.names_cases() {
            return self
                .options
                .races
                .iter()
                .filter(|it| it.opponent == pair.opponent)
                .for_each(|race| add(*race, 0));
        }

        let is_symmetric = !matches!(pair.opponent, Opponent::Rival(_));
        for first in Side::BOTH.into_iter().take(if is_symmetric { 1 } else { 2 }) {
            let runs = pair.references.iter().flat_map(|it| &it.runs);
            let of_other = runs
                .flat_map(|run| pair.schema.steps(run.iter().filter(|it| it.side != first), &self.naming));
            let (other, steps) = (
                Footprint::of(&Vec::from_iter(of_other)),
                pair.schema.steps(pair.steady(first), &self.naming),
            );

            for pause in points::pauses(&steps, &other) {
                let race =
                    Race { opponent: pair.opponent, first, pause: steps[pause].point, second_pause: None };
                add(race, usize::from(!steps[pause].writes));
            }
        }
    }

    /// Adds the races that begin as this one has, and switch again. Its run shows which way the second side takes there.
    fn plan_second_switches(&self, raced: &mut Raced, at: usize, pair: &mut Pair, race: Race, heat: &Heat) {
        let steps = |requests: Vec<&Request>| pair.schema.steps(requests, &self.naming);
        let (own, usual) = (Vec::from_iter(heat.requests(race.first)), steps(pair.steady(race.first)));
        let Some(pause) = own.iter().position(|it| (it.key, it.nth) == race.pause) else { return };

        // After its pause, the first side may take the way of this run, or its usual one.
        let mut first = steps(own.clone());
        first.extend(usual.into_iter().skip_while(|step| step.point != race.pause));
        let meanwhile =
            heat.requests(race.first.other()).take_while(|it| it.sent < own[pause].sent && !it.was_blocked);
        let meanwhile: Vec<&Request> = meanwhile.collect();
        let second = steps(meanwhile.clone());

        for place in points::second_pauses(&first[..pause], &first[pause..], &second) {
            if !pair.seen.iter().any(|it| it.side != race.first && (it.key, it.nth) == second[place].point) {
                pair.seen.push(meanwhile[place].clone());
            }
            let rank = usize::from(!first[pause].writes) + usize::from(!second[place].writes);
            raced.add(
                self.options,
                self.subject,
                (at, pair),
                Race { second_pause: Some(second[place].point), ..race },
                rank,
            );
        }
    }

    /// Runs a race, and the user's checks. If its request does not come, it gets a second chance.
    async fn run_race(&mut self, pair: &Pair, race: Race) -> Res<Heat> {
        let mut pauses = [race.second_pause; 2];
        pauses[race.first.at()] = Some(race.pause);
        let turns =
            Turns { turn: race.first, pauses, usual: pair.usual_counts(), is_apart: self.races_apart() };

        let mut heat = self.heat(pair, turns.clone(), false, false).await?;
        if missed(pair, race, &heat).is_some() && !heat.has_stalled {
            heat = self.heat(pair, turns, false, false).await?;
        }
        heat.ran.harm = self.broken(heat.orders[0]).await?;
        Ok(heat)
    }

    /// Judges a race. A new difference in its data must outlast more references, because their facts may hold by chance.
    async fn lasting_anomaly(&mut self, pair: &mut Pair, heat: &Heat) -> Res<Option<Anomaly>> {
        let mut anomaly = self.anomaly(pair, heat).await?;
        let mut is_fresh = false;
        while let Some(found @ (Anomaly::Differs(serial, _) | Anomaly::Leaves(serial, _))) = &anomaly
            && !pair.confirmed.contains_key(&found.signature())
            && !(is_fresh && pair.runs_of(*serial).count() >= REFERENCES_MIN)
        {
            self.add_reference(pair, *serial).await?;
            (anomaly, is_fresh) = (self.anomaly(pair, heat).await?, true);
        }
        Ok(anomaly)
    }

    /// Returns the fate of a race, and its reason. A new anomaly counts only if a second run has it too.
    async fn try_race(
        &mut self,
        raced: &mut Raced,
        at: usize,
        pair: &mut Pair,
        race: Race,
    ) -> Res<(Fate, String)> {
        self.stage.ledger.note("aim", &race.to_string());
        self.ends_with_command = pair.quiet.is_zero();
        let heat = self.run_race(pair, race).await?;
        if let Some(why) = missed(pair, race, &heat) {
            return Ok((Fate::NotReached, why));
        }

        raced.count_errors(pair, race, &heat);
        let may_have_met = |it: &&Request| {
            it.was_blocked || it.kind == Kind::Lock || it.shape.to_uppercase().contains("SKIP LOCKED")
        };
        let locked: Vec<&Request> = heat.ran.requests.iter().filter(may_have_met).collect();
        let are_both_locking =
            Side::BOTH.iter().all(|side| locked.iter().any(|it| it.side == *side && it.kind == Kind::Lock));
        raced
            .locked
            .extend(locked.into_iter().filter(|it| it.kind != Kind::Lock || are_both_locking).cloned());
        if race.second_pause.is_none() && !self.options.names_cases() {
            self.plan_second_switches(raced, at, pair, race, &heat);
        }

        let Some(anomaly) = self.lasting_anomaly(pair, &heat).await? else {
            return Ok((Fate::Sound, String::new()));
        };
        let (signature, why) = (anomaly.signature(), pair.outcome(&anomaly, &heat));
        if let Some(known) = pair.confirmed.get(&signature) {
            let (fate, finding) = &mut raced.findings[*known];
            finding.cases.push(race.to_string());
            finding.accept += &format!(" {race}");
            return Ok((*fate, why));
        }

        let again = self.run_race(pair, race).await?;
        if self.anomaly(pair, &again).await?.is_none_or(|it| it.word() != anomaly.word()) {
            return Ok((Fate::NotReached, format!("in only one of two runs, {why}")));
        }

        let fate = match anomaly {
            Anomaly::Leaves(..) => Fate::Differs,
            Anomaly::Differs(..) | Anomaly::BothSucceed if self.options.has_checks() => Fate::Differs,
            _ => Fate::Harmful,
        };
        let finding = self.tell(pair, race, &heat, &anomaly);
        if fate == Fate::Harmful {
            self.ctx.note(&format!("so far: if {}, {}", finding.failure, finding.outcome));
        }
        pair.confirmed.insert(signature, raced.findings.len());
        raced.findings.push((fate, finding));
        Ok((fate, why))
    }

    async fn try_races(
        &mut self,
        raced: &mut Raced,
        pairs: &mut [Pair],
        open: Vec<usize>,
        mut progress: Progress<'_>,
    ) -> Res<()> {
        for (done, at) in open.into_iter().enumerate() {
            if progress.is_over() {
                break;
            }

            let (Entry { race, pair, .. }, began) = (&raced.entries[at], Instant::now());
            let (race, pair) = (*race, *pair);
            progress.harmful = raced.entries.iter().filter(|it| it.fate == Fate::Harmful).count();
            progress.kind =
                if race.second_pause.is_some() { " with two switches" } else { " with one switch" };
            progress.show(self.ctx, done, pairs[pair].span);

            let (fate, why) = self.try_race(raced, pair, &mut pairs[pair], race).await?;
            let entry = &mut raced.entries[at];
            (entry.fate, entry.why, entry.took) = (fate, why, began.elapsed());
        }
        self.ends_with_command = false;
        Ok(())
    }

    /// Races all pairs until the time `ends`. `raced` has the result so far, also if this fails.
    pub async fn race_all(
        &mut self,
        raced: &mut Raced,
        mut pairs: Vec<Pair>,
        ends: Option<Instant>,
        step: &Step<'_>,
    ) -> Res<()> {
        for at in 0..pairs.len() {
            if at > 0 && ends.is_some_and(|ends| Instant::now() >= ends) {
                self.baseline
                    .doubts
                    .push(format!("{} were not raced: the time limit came first", pairs[at].title()));
                continue;
            }

            let pair = &mut pairs[at];
            self.learn_pair(pair, step).await?;
            self.plan_pair(raced, at, pair);
            raced.pairs.push(pair.title());
            raced.requests.extend(pair.references.iter().flat_map(|it| it.runs[0].clone()));

            let open = raced.open(self.options, false);
            let progress = Progress::new(step, ends, open.len());
            self.try_races(raced, &mut pairs, open, progress).await?;
        }

        let open = raced.open(self.options, true);
        let progress = Progress::new(step, ends, open.len());
        self.try_races(raced, &mut pairs, open, progress).await?;

        for references in pairs.iter().flat_map(|pair| &pair.references).filter(|it| !it.serial.is_alone) {
            raced.varying.extend(references.checker.varying());
            raced.unexplained.extend(references.checker.unexplained());
        }
        step.gives(&counted(raced.entries.iter().filter(|it| !it.took.is_zero()).count() as u64, "race"));
        Ok(())
    }
}
