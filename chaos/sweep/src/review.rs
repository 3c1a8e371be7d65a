//! Groups the differences that only the user can judge, and suggests the data to leave out.

use crate::accepted::{ignoring, with_cause};
use crate::cases::{Fate, Tried};
use crate::check::{Area, Column, Mismatch, Store, lines};
use crate::data::keyspace::EXPIRES;
use crate::finding::Message;
use crate::races::Raced;
use crate::runs::{Ran, Runner};
use crate::situation::Orders;
use crate::trace::writes_to;
use crate::{finding, verdict};
use plait_control::aim::{Branch, Change, Failure, Request};
use plait_control::fail::Res;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

const LOG: &str = "It gets a row for each attempt. Leave it out only if it is a log; --orders can name the real orders instead.";
const UNACKNOWLEDGED: &str = "A job was not acknowledged, and may run again. Shorten the queue's redelivery time, so that the sweep sees that run.";
const NEEDS_RULE: &str = "--check can judge it.";
const NEEDS_RESET: &str =
    "--check can judge it. With --reset, values that depend on earlier orders become comparable.";

/// The cases that have the same unusual effect for the same cause.
#[derive(Debug, Clone, Serialize)]
pub struct Group {
    /// Its line in the file, without the cause.
    pub effect: String,
    /// A clause. It is empty for a suggestion, and for a column that varies.
    pub cause: String,
    /// `to-review`, `accepted`, or `note` if the user's own rules decide the verdict.
    pub state: &'static str,
    /// What helps to judge it, in sentences. It may be empty.
    pub advice: String,
    /// The failure of its first case as a clause, and the command that repeats that. A column that varies has no case.
    pub failure: Option<String>,
    pub repeat: Option<String>,
    pub cases: Vec<String>,
    /// The first case's requests around the failure.
    pub sequence: Vec<Message>,
    /// A race of two operations has this table instead.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub table: String,
    /// The size of its largest difference.
    #[serde(skip)]
    size: u8,
}

impl Group {
    pub fn is_open(&self) -> bool {
        self.state == "to-review"
    }

    /// Its lines in the file.
    fn entry(&self) -> String {
        let example = self.failure.iter().map(|failure| format!("# For example if {failure}.\n"));
        format!(
            "\n{}{}\n",
            example.collect::<String>(),
            with_cause(&self.effect, &self.cause).replace('−', "-")
        )
    }
}

struct Review<'a> {
    runner: &'a Runner<'a>,
    /// The stores that the user may want to leave out, each with the reason.
    suggested: BTreeMap<Store, &'static str>,
    groups: Vec<Group>,
}

/// The only table that has doubled, if a retry after a plain failure is enough for that.
fn log_of_attempts(runner: &Runner<'_>, tried: &Tried) -> Option<Store> {
    let ran = tried
        .runs
        .first()
        .filter(|_| tried.fate == Fate::Harmful && tried.case.failure == Failure::RequestLost)?;
    let [only] = &ran.differences[..] else { return None };
    let store = &only.column.store;
    let usual = &runner.baseline.usual.copies;

    let is_doubled = ran.orders[0].copies.get(store) > Some(usual.get(store)?);
    (is_doubled && usual.len() > 1 && store.area == Area::Table).then(|| store.clone())
}

/// These are guesses, so only the user can make them count.
fn suggestions(runner: &Runner<'_>, cases: &[Tried]) -> BTreeMap<Store, &'static str> {
    if runner.has_rules() || runner.checker.stores().all(|store| store.area != Area::Table) {
        return BTreeMap::new();
    }

    let runs = || cases.iter().flat_map(|tried| &tried.runs);
    let with_orders: BTreeSet<&Store> =
        runs().flat_map(|ran| &ran.orders).flat_map(|it| it.copies.keys()).collect();
    let unexplained: BTreeSet<Store> = runner.checker.unexplained().into_iter().map(|it| it.store).collect();
    // Later orders share a key whose expiry only the first one sets, so that key is no session.
    let loses_first_expiry = |store: &Store| {
        let of_first = runs().filter(|ran| ran.branch == Branch::First);
        of_first.flat_map(|ran| &ran.differences).any(|it| it.column == store.column(EXPIRES))
    };

    let reason = |store: &Store| match store.area {
        Area::Keys if loses_first_expiry(store) => None,
        Area::Table if !with_orders.contains(store) && unexplained.contains(store) => {
            runner.checker.has_expiry_times(store).then_some("Its rows expire, and may be sessions.")
        }
        Area::Files if store.name.ends_with(".log") => Some("These files may be logs."),
        Area::Keys if runner.baseline.has_queue && runner.baseline.usual.is_beside_orders(store) => {
            Some("These keys still have the name of an order that is done, and may be a queue's history.")
        }
        Area::Keys if with_orders.contains(store) => None,
        Area::Keys if runner.baseline.has_queue => Some("These keys may be a queue's bookkeeping."),
        Area::Keys if runner.baseline.expiring.contains(store) => {
            Some("These keys expire, and may be sessions.")
        }
        _ => None,
    };

    let changed = runs().flat_map(|ran| ran.effect.stores());
    let stores = changed.chain(runner.checker.varying().into_iter().map(|column| column.store));
    let logs = cases.iter().filter_map(|tried| Some((log_of_attempts(runner, tried)?, LOG)));
    stores.filter_map(|store| reason(&store).map(|why| (store, why))).chain(logs).collect()
}

impl<'a> Review<'a> {
    /// Adds a case to its group, and returns that.
    fn add(
        &mut self,
        effect: String,
        cause: &str,
        is_accepted: bool,
        advice: &str,
        tried: Option<&Tried>,
    ) -> &mut Group {
        let runner = self.runner;
        let state = match runner.has_rules() {
            _ if is_accepted => "accepted",
            true => "note",
            false => "to-review",
        };

        let known =
            self.groups.iter().position(|it| it.effect == effect && it.cause == cause && it.state == state);
        let at = known.unwrap_or(self.groups.len());
        if known.is_none() {
            self.groups.push(Group {
                effect,
                cause: cause.to_owned(),
                state,
                advice: advice.to_owned(),
                failure: tried.map(|tried| verdict::said(&runner.baseline, tried)),
                repeat: tried.map(|tried| finding::repeat(runner.ctx, runner.options, &tried.case)),
                cases: Vec::new(),
                sequence: tried.map(|tried| finding::sequence(&tried.runs[0])).unwrap_or_default(),
                table: String::new(),
                size: 0,
            });
        }

        let group = &mut self.groups[at];
        group
            .cases
            .extend(tried.map(|tried| tried.case.to_string()).filter(|case| !group.cases.contains(case)));
        group
    }

    /// Returns false if the store is not one to leave out.
    fn suggest(&mut self, store: &Store, seen: &str, tried: Option<&Tried>) -> bool {
        let Some(reason) = self.suggested.get(store) else { return false };
        self.add(ignoring(store), "", false, &format!("{reason} Seen: {seen}."), tried);
        true
    }

    /// Suggests the stores of a case that the user may leave out, and returns its other differences.
    fn suggest_for(&mut self, tried: &'a Tried) -> Vec<Mismatch<'a>> {
        let runner = self.runner;
        let mismatches = runner.mismatches(&tried.runs, &|column| runner.ignores(column));
        let cause = runner.cause(&tried.runs[0]);
        let open = mismatches.iter().filter(|it| !runner.subject.accepted.allows(it, &cause));

        let mut is_suggested = false;
        for difference in open.flat_map(|it| &it.differences) {
            let seen = difference.clause(!runner.options.no_values);
            is_suggested |= self.suggest(&difference.column.store, seen, Some(tried));
        }

        let ignores = |column: &Column| runner.ignores(column) || self.suggested.contains_key(&column.store);
        if is_suggested { runner.mismatches(&tried.runs, &ignores) } else { mismatches }
    }

    fn add_cases(&mut self, cases: &'a [Tried]) {
        let runner = self.runner;
        let accepted = &runner.subject.accepted;
        let judged = cases.iter().filter(|it| !it.runs.is_empty() && it.fate != Fate::NotReached);
        let all: Vec<(&Tried, Vec<Mismatch>)> =
            judged.map(|tried| (tried, self.suggest_for(tried))).collect();

        let unsteady: BTreeSet<&Column> = all.iter().flat_map(|(_, runs)| lines::unsteady(runs)).collect();
        let shows_values = |column: &Column| !runner.options.no_values && !unsteady.contains(column);

        let mut by_cause: BTreeMap<(String, bool), Vec<(&Tried, &Mismatch)>> = BTreeMap::new();
        for (tried, mismatches) in all.iter().filter(|(tried, _)| tried.fate != Fate::Harmful) {
            let cause = runner.cause(&tried.runs[0]);
            for mismatch in mismatches {
                by_cause
                    .entry((cause.clone(), accepted.allows(mismatch, &cause)))
                    .or_default()
                    .push((tried, mismatch));
            }
        }

        for ((cause, is_accepted), each) in by_cause {
            let known = if is_accepted { Vec::new() } else { accepted.lines(&cause) };
            let (cases, mismatches): (Vec<&Tried>, Vec<&Mismatch>) = each.into_iter().unzip();

            for (line, places) in lines::summary(&mismatches, &known, shows_values) {
                for at in places {
                    let advice = if runner.has_open_job(&cases[at].runs[0]) { UNACKNOWLEDGED } else { "" };
                    let group = self.add(line.clone(), &cause, is_accepted, advice, Some(cases[at]));
                    group.size = group.size.max(mismatches[at].size_of(&line));
                }
            }
        }
    }

    /// Adds the races whose data only the user can judge.
    fn add_races(&mut self, raced: &Raced) {
        for (_, finding) in raced.findings.iter().filter(|(fate, _)| *fate == Fate::Differs) {
            let line = [finding.outcome.clone()]
                .into_iter()
                .chain(finding.effect.clone())
                .collect::<Vec<_>>()
                .join("; ");
            let is_accepted = self.runner.subject.accepted.has(&line);

            let group = self.add(line, "", is_accepted, &finding.reaction, None);
            (group.failure, group.repeat) = (Some(finding.failure.clone()), Some(finding.repeat.clone()));
            group.table.clone_from(&finding.table);
            group.cases.extend(finding.cases.clone());
        }

        let runner = self.runner;
        let unexplained = raced.unexplained.iter().filter(|it| !runner.has_rules() && !runner.ignores(it));
        unexplained.for_each(|column| self.add_unexplained(column));
    }

    fn add_unexplained(&mut self, column: &Column) {
        let line = format!("{column} varies without a fault, so only a check can judge it");
        let is_accepted = self.runner.subject.accepted.has(&line);
        if is_accepted || !self.suggest(&column.store, &format!("{column} varies without a fault"), None) {
            let advice = if self.runner.options.reset { NEEDS_RULE } else { NEEDS_RESET };
            self.add(line, "", is_accepted, advice, None);
        }
    }
}

/// True if the traces show that no case has lost or repeated a write to a table, whose number of new rows varies.
fn is_written_once(runner: &Runner<'_>, store: &Store, cases: &[Tried]) -> bool {
    let usual = &runner.baseline.usual;
    let concerns = |write: &Request| writes_to(write, store, &runner.naming);
    let is_once = |ran: &Ran| {
        let mut writes = usual.counted(&ran.requests).filter(|(write, ..)| concerns(write));
        writes.all(|(_, found, each)| (each * ran.successes()..=each * ran.orders.len()).contains(&found))
            && !usual.unusual(&ran.requests).any(concerns)
    };

    let changes: Vec<Change> =
        usual.writes.iter().filter(|(it, _)| concerns(it)).map(|(it, _)| it.change).collect();
    let runs = cases.iter().flat_map(|tried| &tried.runs);
    changes == [Change::Adds] && runs.filter(|ran| ran.situation().orders != Orders::Repeated).all(is_once)
}

fn review<'a>(runner: &'a Runner<'a>, cases: &'a [Tried], raced: &Raced) -> Review<'a> {
    let mut review = Review { runner, suggested: suggestions(runner, cases), groups: Vec::new() };
    review.add_cases(cases);
    review.groups.sort_by_key(|group| std::cmp::Reverse((group.size, group.cases.len())));
    review.add_races(raced);

    for column in runner.checker.unexplained().iter().filter(|it| !runner.has_rules() && !runner.ignores(it))
    {
        if !(column.name.is_empty() && is_written_once(runner, &column.store, cases)) {
            review.add_unexplained(column);
        }
    }
    review
}

/// If it `accepts`, this also adds the open groups to the file, and judges the cases as the next sweep will.
pub(crate) fn groups(
    runner: &mut Runner<'_>,
    cases: &mut [Tried],
    raced: &Raced,
    accepts: bool,
) -> Res<Vec<Group>> {
    let Review { mut groups, mut suggested, .. } = review(runner, cases, raced);
    if !accepts {
        return Ok(groups);
    }

    suggested.retain(|store, _| groups.iter().any(|group| group.effect == ignoring(store)));
    groups.retain(|group| suggested.keys().any(|store| group.effect == ignoring(store)));
    runner.baseline.usual.copies.retain(|store, _| !suggested.contains_key(store));
    runner.ignored.extend(suggested.into_keys());
    cases.iter_mut().for_each(|tried| runner.judge_again(tried));
    groups.extend(review(runner, cases, raced).groups);

    let mut lines = String::new();
    for group in groups.iter_mut().filter(|group| group.is_open()) {
        lines += &group.entry();
        group.state = "accepted";
    }
    if !lines.is_empty() {
        runner.subject.accepted.append(runner.options, &lines)?;
    }
    Ok(groups)
}
