//! Tells a race as a scenario's finding is told: in two columns, with the rows that differ, and the remedy.

use super::Pair;
use super::judge::Anomaly;
use super::name::Race;
use super::points::Footprint;
use super::serial::{References, Serial};
use super::turns::Heat;
use crate::check::{Area, Column, Effect, RowChange, Setting};
use crate::data::is_table;
use crate::finding::{self, Finding};
use crate::runs::Runner;
use crate::trace::code;
use plait_control::aim::{Kind, Outcome, Point, Request, Service, Side, plain, shown_value};
use plait_words::columns::Columns;
use std::collections::BTreeSet;

const NAME_CHARS_MAX: usize = 40;
const REQUEST_CHARS_MAX: usize = 76;
/// With more steps than this, a table has only those that use the data which differs most, and then fewer reads and commits.
const STEPS_MAX: usize = 16;
/// So many rows of a run are shown, each with so many values.
const ROWS_MAX: usize = 4;
const VALUES_MAX: usize = 4;

const LOCK_THE_READ: &str = "Let one statement test and change the data, or read it FOR UPDATE in the transaction that writes. \
    Write only the columns that you mean to change.";
const WATCH_THE_READ: &str =
    "Let one command or one script test and change the key, or WATCH it before you read it.";
const ONE_TRANSACTION: &str = "Put the parts of the operation into one transaction.";
const ONE_LOCK: &str = "No transaction spans SQL and the cache. Let both operations hold one lock during these steps, \
    or store a version with the cached value, and write only newer ones.";
const ONE_ORDER: &str =
    "Let both operations lock their rows in the same order, and repeat a transaction after error 1213.";
const RETRY: &str = "Repeat the whole transaction after error 1213.";

/// Short names for the command and the rival with this `number`: the words in which their lines differ, if those are few.
pub(super) fn names(lines: &[String; 2], number: usize) -> [String; 2] {
    let [one, other] = lines.each_ref().map(|line| Vec::from_iter(line.split_whitespace()));
    let shared = |alike: usize| alike.min(one.len().min(other.len()).saturating_sub(1));
    let start = shared(one.iter().zip(&other).take_while(|(a, b)| a == b).count());
    let end =
        shared(start + one.iter().rev().zip(other.iter().rev()).take_while(|(a, b)| a == b).count()) - start;

    let names = [&one, &other].map(|words| words[start..words.len() - end].join(" "));
    let is_readable = |name: &String| {
        name.chars().count() <= NAME_CHARS_MAX
            && name.contains(char::is_alphabetic)
            && !name.contains(['"', '\''])
    };
    if names[0] != names[1] && names.iter().all(is_readable) {
        return names.map(|name| code(&plain(&name, NAME_CHARS_MAX)));
    }
    ["the command".to_owned(), if number == 1 { "its rival".to_owned() } else { format!("rival {number}") }]
}

impl Pair {
    fn named(&self, side: Side, point: Point, heat: Option<&Heat>) -> String {
        let known = self.references.iter().flat_map(|it| it.runs.iter().flatten()).chain(&self.seen);
        let mut all = heat.into_iter().flat_map(|heat| &heat.ran.requests).chain(known);
        all.find(|it| it.side == side && (it.key, it.nth) == point)
            .map_or("a request".to_owned(), finding::named)
    }

    /// A race as a clause.
    pub(super) fn clause(&self, race: Race, heat: Option<&Heat>) -> String {
        let [first, second] = [race.first, race.first.other()].map(|side| &self.names[side.at()]);
        let pause = self.named(race.first, race.pause, heat);
        match race.second_pause.map(|point| self.named(race.first.other(), point, heat)) {
            None => format!("{second} runs while {first} is about to send {pause}"),
            Some(up_to) => format!("{second} runs up to {up_to} while {first} is about to send {pause}"),
        }
    }

    fn serial_name(&self, Serial { first, is_alone }: Serial) -> String {
        let [first, second] = [first, first.other()].map(|side| &self.names[side.at()]);
        if is_alone { format!("{first} alone") } else { format!("{first}, then {second}") }
    }

    /// The columns that a finding is about: those that differ most. If only one side may succeed, they are those that each
    /// side changes when it does, and if possible in the same row.
    fn focus(&self, anomaly: &Anomaly) -> Vec<Column> {
        if *anomaly != Anomaly::BothSucceed {
            return anomaly.main_differences().into_iter().map(|it| it.column.clone()).collect();
        }

        let [one, other] = Serial::IN_A_ROW.map(|serial| {
            let references = self.references.iter().filter(|it| it.serial == serial);
            references.flat_map(References::changed_cells).collect::<BTreeSet<(Column, String)>>()
        });
        let mut shared: BTreeSet<&Column> = one.intersection(&other).map(|(column, _)| column).collect();
        if shared.is_empty() {
            shared.extend(
                one.iter().map(|(column, _)| column).filter(|column| other.iter().any(|it| it.0 == **column)),
            );
        }
        shared.into_iter().cloned().collect()
    }

    /// True if a read has the answer of each serial run in which its side comes first, and of none in which it comes second.
    fn has_missed_rival(&self, read: &Request) -> bool {
        let answers = |first: Side| {
            let requests = self.runs_of(Serial { first, is_alone: false }).flatten();
            let same = requests.filter(|it| (it.side, it.key, it.nth) == (read.side, read.key, read.nth));
            same.map(|it| &it.returned).collect::<BTreeSet<_>>()
        };
        let as_second = answers(read.side.other());
        answers(read.side) == [&read.returned].into()
            && !as_second.is_empty()
            && !as_second.contains(&read.returned)
    }

    /// An anomaly as a clause.
    pub(super) fn outcome(&self, anomaly: &Anomaly, heat: &Heat) -> String {
        let name = |side: Side| &self.names[side.at()];
        match anomaly {
            Anomaly::Hangs(side) => format!("{} does not end", name(*side)),
            Anomaly::Forbidden(at) => {
                let request = &heat.ran.requests[*at];
                format!("{} gets {} at {}", name(request.side), error_name(request), finding::named(request))
            }
            Anomaly::Broken(clause) => clause.clone(),
            Anomaly::BothSucceed => "both succeed, although in a row only one does".to_owned(),
            Anomaly::Differs(..) => {
                "both succeed, and leave data that neither serial order leaves".to_owned()
            }
            Anomaly::Leaves(..) => match heat.acknowledged() {
                [false, false] => "both fail, and leave data that no serial run leaves".to_owned(),
                [is_command_done, _] => {
                    format!(
                        "{} fails, and leaves data that no serial run leaves",
                        name(Side::BOTH[usize::from(is_command_done)])
                    )
                }
            },
        }
    }
}

/// As in `a deadlock` and `error 1062`.
pub(super) fn error_name(request: &Request) -> String {
    match &request.outcome {
        Outcome::Error(code) if !request.is_deadlock => format!("error {code}"),
        _ => "a deadlock".to_owned(),
    }
}

/// A changed row with the values of the columns in `focus`. The second text lacks a new row's key, which may be generated.
fn row_text(change: &RowChange, setting: &Setting, focus: &[Column]) -> Option<[String; 2]> {
    let own: Vec<&str> = focus.iter().filter(|it| it.store == change.store).map(|it| &*it.name).collect();
    let row = change.new.as_ref().or(change.old.as_ref()).filter(|_| !own.is_empty())?;

    let differs = |name: &str| own.iter().any(|it| it.split(['.', '[']).next() == Some(name));
    let is_changed = |name: &str| {
        change.old.as_ref().zip(change.new.as_ref()).is_none_or(|(old, new)| old.get(name) != new.get(name))
    };
    let has_named = row.keys().any(|name| differs(name));
    let shown = row.iter().filter(|(name, _)| if has_named { differs(name) } else { is_changed(name) });
    let values = shown.take(VALUES_MAX).map(|(name, value)| {
        format!(
            "{} = {}",
            plain(name, NAME_CHARS_MAX),
            shown_value(
                &format!("{} {name}", change.store.name),
                value.as_ref().map(|it| setting.masked(it)).as_deref()
            )
        )
    });
    let values = values.collect::<Vec<_>>().join(", ");

    let store = plain(&change.store.name, NAME_CHARS_MAX);
    let key = match change.store.area {
        Area::Table if !change.key.is_empty() => {
            format!(" {}", shown_value(&store, Some(&setting.masked(&change.key))))
        }
        _ => String::new(),
    };
    let state = [(change.old.is_none(), "new "), (change.new.is_none(), "removed ")]
        .into_iter()
        .find(|it| it.0)
        .map_or("", |it| it.1);
    Some([format!("{state}{store}{key} ({values})"), format!("{state}{store} ({values})")])
}

/// A line for each of these runs, with the changed rows in which they are not all alike.
fn rows(runs: &[(String, &Effect)], focus: &[Column]) -> Vec<String> {
    let texts = |effect: &Effect| {
        Vec::from_iter(
            effect.source.changes.iter().filter_map(|it| row_text(it, &effect.source.setting, focus)),
        )
    };
    let all: Vec<Vec<[String; 2]>> = runs.iter().map(|(_, effect)| texts(effect)).collect();
    let count = |rows: &[[String; 2]], row: &[String; 2]| rows.iter().filter(|it| it[1] == row[1]).count();

    let line = |((name, _), own): (&(String, &Effect), &Vec<[String; 2]>)| {
        let unlike = own.iter().filter(|row| all.iter().any(|other| count(other, row) != count(own, row)));
        let mut shown: Vec<&str> = unlike.map(|row| &*row[0]).collect();
        if shown.len() > ROWS_MAX {
            shown.splice(ROWS_MAX.., ["and others"]);
        }
        format!(
            "{name}: {}",
            if shown.is_empty() { "none of these changes".to_owned() } else { shown.join("; ") }
        )
    };
    runs.iter().zip(&all).map(line).collect()
}

fn answer(request: &Request) -> Option<String> {
    match &request.outcome {
        Outcome::Error(_) => Some(error_name(request)),
        Outcome::Unanswered => Some("no answer".to_owned()),
        Outcome::Done
            if request.kind == Kind::Write && request.service == Service::Sql && request.yields == 0 =>
        {
            Some("no row changed".to_owned())
        }
        Outcome::Done => request.returned.clone().or(request.was_blocked.then(|| "ok".to_owned())),
    }
}

/// A request of a race, with its number among those of its side.
struct Shown<'a> {
    number: usize,
    request: &'a Request,
    footprint: Footprint,
}

/// True if a write has changed a table or the key of a read.
fn changes(write: &Request, read: &Request) -> bool {
    let is_read = |target: &String| {
        read.tables.contains(target) || read.service == Service::Cache && *target == read.name
    };
    write.is_stored && write.service == read.service && write.targets.iter().any(is_read)
}

/// True if a commit of the other side meets this step, and comes before a further write of its own side.
fn is_split(shown: &[Shown<'_>], at: usize) -> bool {
    let (step, side) = (&shown[at], shown[at].request.side);
    let mut later = shown[at + 1..].iter();
    later.any(|it| it.request.side != side && it.request.commits && it.footprint.meets(&step.footprint))
        && later.any(|it| it.request.side == side && (it.request.is_stored || it.request.commits))
}

impl Runner<'_> {
    /// The requests of a race that meet the other side, in the order in which the servers have got them.
    fn meeting<'a>(&self, pair: &Pair, heat: &'a Heat) -> Vec<Shown<'a>> {
        let requests = |side: Side| heat.requests(side).filter(|it| it.kind != Kind::Setup || it.commits);
        let steps = Side::BOTH.map(|side| pair.schema.steps(requests(side), &self.naming));

        let mut all = Vec::new();
        for side in Side::BOTH {
            let other = Footprint::of(&steps[side.other().at()]);
            for (number, (request, step)) in (1..).zip(requests(side).zip(&steps[side.at()])) {
                if step.footprint.meets(&other)
                    || request.is_stored
                    || request.outcome != Outcome::Done
                    || request.was_blocked
                {
                    all.push(Shown { number, request, footprint: step.footprint.clone() });
                }
            }
        }
        all.sort_by_key(|it| it.request.sent);
        all
    }

    fn uses(&self, request: &Request, focus: &[Column]) -> bool {
        focus.iter().map(|it| &it.store).any(|store| match store.area {
            Area::Table => request.tables.iter().any(|table| is_table(table, &store.name)),
            _ => request.service == Service::Cache && self.naming.key_shape(&request.name) == store.name,
        })
    }

    /// The steps that fit into a table. `stale` is the read that is to blame.
    fn excerpt<'a>(
        &self,
        shown: &'a [Shown<'a>],
        focus: &[Column],
        stale: Option<&Request>,
    ) -> Vec<&'a Shown<'a>> {
        let mut steps = Vec::from_iter(shown);
        if steps.len() <= STEPS_MAX {
            return steps;
        }

        let is_needed = |it: &Request| {
            it.outcome != Outcome::Done
                || it.was_blocked
                || stale
                    .is_some_and(|read| std::ptr::eq(read, it) || it.side != read.side && changes(it, read))
        };
        let mut has_written = [false; 2];
        steps.retain(|Shown { request, .. }| {
            let side = request.side.at();
            if request.kind == Kind::Commit {
                return std::mem::take(&mut has_written[side]) || is_needed(request);
            }
            let is_kept = focus.is_empty() || self.uses(request, focus) || is_needed(request);
            has_written[side] |= is_kept && request.kind > Kind::Read;
            is_kept
        });

        if steps.len() > STEPS_MAX {
            // A side keeps its first read that has found something.
            let mut has_read = [false; 2];
            steps.retain(|Shown { request, .. }| {
                request.kind != Kind::Read
                    || request.yields > 0 && !std::mem::replace(&mut has_read[request.side.at()], true)
                    || is_needed(request)
            });
        }
        steps
    }

    fn table(&self, pair: &Pair, heat: &Heat, steps: Vec<&Shown<'_>>) -> String {
        let (columns, mut cells) = (Columns(2), Vec::new());
        for Shown { number, request, .. } in steps {
            let (column, text) =
                (request.side.at(), plain(&request.shape.replace('`', ""), REQUEST_CHARS_MAX));
            let reply = |text: &str| columns.cell(None, column, &format!("=> {text}"));
            cells.push((request.sent, columns.cell(Some(*number), column, &text)));
            cells.extend(request.was_blocked.then(|| (request.sent, reply("waits"))));
            cells.extend(
                answer(request)
                    .map(|text| (if request.was_blocked { request.at } else { request.sent }, reply(&text))),
            );
        }
        cells.sort_by_key(|(time, _)| *time);

        let end = |side: Side| {
            let failure = heat.exit(side)?.failure()?;
            let text = if self.options.no_values {
                "It failed.".to_owned()
            } else {
                format!("It {}", plain(&failure, REQUEST_CHARS_MAX))
            };
            Some(columns.cell(None, side.at(), &text))
        };
        let ends = Side::BOTH.into_iter().filter_map(end);
        let head = columns.head("step", pair.names.iter().map(|name| name.replace('`', "")));
        [head]
            .into_iter()
            .chain(cells.into_iter().map(|(_, lines)| lines))
            .chain(ends)
            .flatten()
            .collect::<Vec<_>>()
            .join("\n")
    }

    /// The read whose table or key the other side has changed before the reader's next write.
    fn stale_read<'a>(&self, pair: &Pair, shown: &[Shown<'a>], focus: &[Column]) -> Option<&'a Request> {
        let is_stale = |at: &usize| {
            let read = shown[*at].request;
            read.kind == Kind::Read
                && is_split(shown, *at)
                && shown.iter().any(|it| it.request.side != read.side && changes(it.request, read))
        };
        let requests = || shown.iter().map(|it| it.request);
        let last_write = requests().filter(|it| it.is_stored && self.uses(it, focus)).max_by_key(|it| it.at);

        // Without proof, the best is one of the data in focus, by the side that has written that last, and has then changed
        // what it had read.
        let blame = |read: &&Request| {
            (
                pair.has_missed_rival(read),
                self.uses(read, focus),
                last_write.is_some_and(|write| write.side == read.side),
                requests().any(|it| it.side == read.side && it.sent > read.sent && changes(it, read)),
                read.yields > 0,
            )
        };
        (0..shown.len()).rev().filter(is_stale).map(|at| shown[at].request).max_by_key(blame)
    }

    /// What a side has done wrong, and the remedy. Both are empty unless the trace shows the whole pattern.
    fn explanation(
        pair: &Pair,
        heat: &Heat,
        shown: &[Shown<'_>],
        anomaly: &Anomaly,
        stale: Option<&Request>,
    ) -> (String, &'static str) {
        let name = |side: Side| &pair.names[side.at()];
        if let Anomaly::Forbidden(at) = anomaly {
            let request = &heat.ran.requests[*at];
            return match &request.outcome {
                _ if request.is_deadlock => ("Each waited for a lock of the other.".to_owned(), ONE_ORDER),
                Outcome::Error(code) if code == "1213" => {
                    ("Both wrote one row, on two nodes.".to_owned(), RETRY)
                }
                _ => Default::default(),
            };
        }

        // The usual remedies need a step and its side's next write in one service.
        let remedy_after = |step: &Request, usual: &'static str| {
            let mut later =
                shown.iter().map(|it| it.request).filter(|it| it.side == step.side && it.sent > step.sent);
            if later.find(|it| it.is_stored).is_some_and(|write| write.service != step.service) {
                ONE_LOCK
            } else {
                usual
            }
        };
        if let Some(read) = stale {
            let (own, other, shape) = (name(read.side), name(read.side.other()), code(&read.shape));
            let (data, remedy) = if read.service == Service::Sql {
                ("table", LOCK_THE_READ)
            } else {
                ("keys", WATCH_THE_READ)
            };
            return (
                format!(
                    "After {own} had read with {shape}, {other} wrote to the same {data}. Then {own} wrote."
                ),
                remedy_after(read, remedy),
            );
        }
        let commit = (0..shown.len())
            .filter(|at| is_split(shown, *at))
            .map(|at| shown[at].request)
            .find(|it| it.commits);
        commit
            .map(|it| {
                (
                    format!(
                        "Between two commits of {}, {} used their data.",
                        name(it.side),
                        name(it.side.other())
                    ),
                    remedy_after(it, ONE_TRANSACTION),
                )
            })
            .unwrap_or_default()
    }

    pub(super) fn tell(&self, pair: &Pair, race: Race, heat: &Heat, anomaly: &Anomaly) -> Finding {
        let (shown, effect) = (self.meeting(pair, heat), self.effect_of(heat));
        let focus = pair.focus(anomaly);
        let stale = self.stale_read(pair, &shown, &focus);
        let (reaction, remedy) = Self::explanation(pair, heat, &shown, anomaly, stale);
        let has_values = !self.options.no_values;

        let nearest = match anomaly {
            Anomaly::Differs(serial, _) | Anomaly::Leaves(serial, _) => Some(*serial),
            _ => None,
        };
        let mut runs = vec![("this race".to_owned(), &effect)];
        let mut told = BTreeSet::new();
        let compared = pair.references.iter().filter(|it| !it.serial.is_alone || Some(it.serial) == nearest);
        runs.extend(
            compared
                .map(|it| (pair.serial_name(it.serial), &it.example))
                .filter(|(name, _)| told.insert(name.clone())),
        );

        Finding {
            harm: anomaly.word(),
            outcome: pair.outcome(anomaly, heat),
            failure: pair.clause(race, Some(heat)),
            request: heat
                .requests(race.first)
                .find(|it| (it.key, it.nth) == race.pause)
                .map(|it| it.shape.clone())
                .unwrap_or_default(),
            reaction,
            remedy,
            effect: anomaly.differences().iter().map(|it| it.clause(has_values).to_owned()).collect(),
            repeat: finding::repeat(self.ctx, self.options, &race),
            cases: vec![race.to_string()],
            accept: format!("ignore case {race}"),
            table: self.table(pair, heat, self.excerpt(&shown, &focus, stale)),
            rows: if has_values && !focus.is_empty() { rows(&runs, &focus) } else { Vec::new() },
            sequence: Vec::new(),
            output: Vec::new(),
        }
    }
}

#[test]
fn two_commands_are_named_by_the_words_in_which_they_differ() {
    for (one, other, wanted) in [
        ("python shop.py hook 7", "python shop.py refund 7", ["`hook`", "`refund`"]),
        ("./pay.sh", "./cancel.sh now", ["`./pay.sh`", "`./cancel.sh now`"]),
        ("sh a", "sh a again", ["`a`", "`a again`"]),
        ("sh a", "sh  a", ["the command", "its rival"]),
        (r#"api move '{"id":1}'"#, r#"api move '{"id":2}'"#, ["the command", "its rival"]),
        ("add 7", "add 30", ["the command", "its rival"]),
        ("", "a", ["the command", "its rival"]),
    ] {
        assert_eq!(names(&[one, other].map(str::to_owned), 1), wanted);
    }
}
