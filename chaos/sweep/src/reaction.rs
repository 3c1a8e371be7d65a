//! Finds in the trace of a harmful case what the application did after its failure.
//!
//! Invariant: a reaction has a remedy only if the trace shows its whole pattern, and that pattern gives this harm.

use crate::baseline::Baseline;
use crate::judge::Damage;
use crate::runs::Ran;
use crate::situation::Orders;
use crate::trace::{Usual, code};
use plait_control::aim::{Change, Failure, Kind, Outcome, Request};
use plait_control::like::Like;
use plait_control::text::counted;

const UNIQUE_KEY: &str = "Give each order a unique key, and store it in the same transaction. A retry then fails with a duplicate-key error.";

pub(crate) struct Reaction {
    pub sentence: String,
    /// It is empty if the trace proves no cause.
    pub remedy: &'static str,
    /// It is the same for the cases of one bug: the pattern's name, and the key of the request at issue.
    pub cause: (&'static str, u32),
}

struct Trace<'a> {
    baseline: &'a Baseline,
    ran: &'a Ran,
    damage: Damage,
    failure: Failure,
    earlier: &'a [Request],
    failed: &'a Request,
    later: &'a [Request],
}

fn reaction(
    cause: (&'static str, u32),
    sentence: impl Into<String>,
    remedy: &'static str,
) -> Option<Reaction> {
    Some(Reaction { sentence: sentence.into(), remedy, cause })
}

impl Trace<'_> {
    fn usual(&self) -> &Usual {
        self.baseline.usual_in(self.ran.situation().with(Orders::One))
    }

    /// The failed request, if its client has sent it again as its next one.
    fn repeat(&self) -> Option<&Request> {
        let failed = self.failed;
        let mut own = self.later.iter().filter(|it| {
            (it.client, it.service, it.is_of_second_run)
                == (failed.client, failed.service, failed.is_of_second_run)
        });
        let is_same =
            |it: &Request| it.key == failed.key || it.kind == Kind::Commit && it.text_key == failed.text_key;
        own.find(|it| it.kind != Kind::Setup || is_same(it)).filter(|it| is_same(it) && !it.is_poll)
    }

    /// The first usual write that was not stored. One to a table says more than one to the cache.
    fn missing(&self) -> Option<&Request> {
        self.usual()
            .counted(&self.ran.requests)
            .filter(|(_, found, usual)| *found < usual * self.ran.orders.len())
            .min_by_key(|(write, ..)| write.service)
            .map(|(write, ..)| write)
    }

    fn uses_old_read(&self, like: Option<Like>) -> Option<Reaction> {
        let stored = || {
            self.later
                .iter()
                .chain([self.failed])
                .filter(|it| it.kind == Kind::Write && it.outcome == Outcome::Done)
        };
        let is_overwritten =
            |target: &&String| stored().any(|it| !it.is_of_second_run && it.targets.contains(target));
        let reads = |it: &Request, target: &String| {
            let mut words = it.name.split(|c: char| !c.is_alphanumeric() && c != '_');
            matches!(it.kind, Kind::Read | Kind::LockingRead)
                && (it.name == *target || words.any(|word| word.to_lowercase() == *target))
        };

        let mut changed =
            stored().filter(|it| it.is_of_second_run).flat_map(|it| &it.targets).filter(is_overwritten);
        let read = changed.find_map(|target| self.earlier.iter().rfind(|it| reads(it, target)))?;
        let sentence = format!(
            "The second order changed what it had read with {}, and then it wrote there.",
            code(&read.shape)
        );
        let remedy = if like == Some(Like::Innodb) {
            "Let one statement test and change the data, or read it FOR UPDATE in the same transaction."
        } else {
            "Let one statement test and change the data. On Galera, a named lock or FOR UPDATE holds on one node only."
        };
        reaction(("old read", read.key), sentence, remedy)
    }

    fn goes_on_without_transaction(&self) -> Option<Reaction> {
        let had_written = self
            .earlier
            .iter()
            .rfind(|it| it.connection == self.failed.connection)
            .is_some_and(|it| it.may_conflict);
        let next = self.repeat().filter(|next| {
            self.failed.may_conflict && !self.failed.commits && (had_written || !next.may_conflict)
        })?;
        let sentence = match next.connection == self.failed.connection {
            true if matches!(self.failure, Failure::Refused | Failure::ReadOnly | Failure::LockTimeout) => {
                return None;
            }
            true => "It sent that statement again, although the error had rolled the whole transaction back.",
            false => "It connected again and sent that statement again, although the transaction was gone.",
        };
        let remedy = "Never repeat one statement of a transaction. After error 1213 or a lost connection, begin it again.";
        reaction(("no transaction", 0), sentence, remedy)
    }

    fn keeps_half_transaction(&self) -> Option<Reaction> {
        let is_own = |it: &&Request| it.connection == self.failed.connection && it.kind == Kind::Write;
        let write = self.earlier.iter().rfind(is_own).filter(|it| it.may_conflict && it.is_stored)?;
        self.later.iter().find(|it| it.key == write.key && it.is_stored)?;

        let sentence = "It began again without ROLLBACK, although the error had undone only one statement.";
        reaction(
            ("no rollback", 0),
            sentence,
            "After error 1205, roll the transaction back before you repeat it.",
        )
    }

    fn meets_own_guard(&self) -> Option<Reaction> {
        self.repeat().filter(|next| {
            self.damage == Damage::Lost && self.failed.is_stored && self.failed.yields > 0 && next.yields == 0
        })?;
        let sentence = "It sent that request again, although the server had done it. The repeat changed nothing, and it stopped.";
        let remedy = "A repeat finds what the first attempt has left, and must not take that for a finished order. \
            Keep such a guard in the transaction that stores the order.";
        let is_guard =
            self.failed.shape.contains("NX") || self.failed.verb == "INSERT" || self.failed.verb == "SADD";
        reaction(("guard", self.failed.key), sentence, remedy).filter(|_| is_guard)
    }

    fn repeats_write(&self) -> Option<Reaction> {
        let counted = self.usual().counted(&self.ran.requests);
        let repeated = counted
            .filter(|(it, found, usual)| *found > usual * self.ran.orders.len() && it.change != Change::Sets);
        let (write, ..) = repeated
            .min_by_key(|(it, ..)| (!it.names_order, it.change != Change::Adds))
            .filter(|_| self.damage != Damage::Lost)?;

        let remedy = if self.damage == Damage::Doubled { UNIQUE_KEY } else { "" };
        if self.failed.key == write.key && self.failed.is_stored && self.repeat().is_some() {
            return reaction(
                ("repeat", write.key),
                "It sent that request again, although the server had done it.",
                remedy,
            );
        }
        reaction(
            ("repeat", write.key),
            format!("It began again, and repeated {}, which was already committed.", code(&write.shape)),
            remedy,
        )
    }

    fn drops_job(&self) -> Option<Reaction> {
        let is_pop = |it: &Request| {
            it.verb.contains("POP") && !it.verb.contains("PUSH") && it.is_stored && it.yields > 0
        };
        let (at, pop) =
            self.ran.requests[..=self.earlier.len()].iter().enumerate().rfind(|(_, it)| is_pop(it))?;
        let is_kept = self.ran.requests[at + 1..].iter().any(|it| {
            it.is_stored
                && it.client == pop.client
                && !it.is_delayed
                && (it.names_order || it.at <= self.failed.at)
        });

        let sentence =
            format!("{} had taken the job from its queue, and no later write has kept it.", code(&pop.shape));
        let remedy = "Take a job and note it in one step, as LMOVE and XREADGROUP do, and remove it only when it is done.";
        reaction(("pop", pop.key), sentence, remedy).filter(|_| self.damage == Damage::Lost && !is_kept)
    }

    fn ends_without_write(&self) -> Option<Reaction> {
        let is_told = matches!(self.failed.outcome, Outcome::Error(_) | Outcome::Unanswered)
            && self.failed.kind >= Kind::Write;
        let is_repeated = self
            .later
            .iter()
            .any(|it| it.key == self.failed.key && it.is_of_second_run == self.failed.is_of_second_run);
        let write = self
            .missing()
            .filter(|it| !is_repeated && !self.baseline.works_later && it.change != Change::Schema)?;

        if self.ran.successes() > 0 {
            let remedy =
                "Check the result of each write, and of COMMIT: on a cluster, each of them can fail.";
            return reaction(
                ("ignores", write.key),
                "It did not repeat the lost work, and acknowledged the order.",
                remedy,
            )
            .filter(|_| is_told && !self.failed.commits);
        }
        let remedy = "Put all parts into one transaction. Where that can't be, as for a payment, store the order first, \
            and let a job finish or undo the rest.";
        reaction(("gives up", write.key), "It gave up, and left a part of its work done.", remedy)
            .filter(|_| self.ran.requests.iter().any(|it| it.is_stored))
    }

    /// States only what was seen.
    fn observation(&self) -> Reaction {
        let mut later = self.later.iter().filter(|it| it.kind != Kind::Setup && !it.is_delayed);
        let end = match self.ran.successes() {
            _ if self.ran.has_hung() => "did not end",
            0 => "failed",
            _ => "succeeded",
        };
        let count = match later.clone().count() {
            0 => "no more requests".to_owned(),
            count => counted(count as u64, "more request"),
        };
        let stored = later
            .find(|it| it.is_stored)
            .map_or("nothing".to_owned(), |it| format!("{} first", code(&it.shape)));

        let is_on_request =
            matches!(self.failure, Failure::StaleRead | Failure::WriteLost) || self.failure.is_race();
        let key = self
            .missing()
            .filter(|_| !matches!(self.damage, Damage::Stuck | Damage::Hung))
            .map_or(0, |write| write.key);
        let cause = (if is_on_request { self.failure.word() } else { "" }, key);
        Reaction {
            sentence: format!("It sent {count}, and committed {stored}. The command {end}."),
            remedy: "",
            cause,
        }
    }
}

/// `is_late` is true if the order has got a copy after its run.
pub(crate) fn of(
    baseline: &Baseline,
    ran: &Ran,
    damage: Damage,
    is_late: bool,
    like: Option<Like>,
) -> Reaction {
    let (requests, mut hit) = (&ran.requests, ran.hit().expect("a harmful case was reached"));
    let mut failure = requests[hit].failure.expect("it is the one");
    // A race may have ended in a conflict.
    let has_lost =
        |it: &Request| matches!(&it.outcome, Outcome::Error(code) if code == "1213" || code == "1020");
    if let Some(further) = requests[hit..].iter().position(has_lost).filter(|_| failure.is_race()) {
        (hit, failure) = (hit + further, Failure::Conflict);
    }

    let trace = Trace {
        baseline,
        ran,
        damage,
        failure,
        earlier: &requests[..hit],
        failed: &requests[hit],
        later: &requests[hit + 1..],
    };
    let proved = match failure {
        Failure::ReadOnly if damage == Damage::Stuck => reaction(
            ("read-only", 0),
            "New connections could write, and those that were open could not.",
            "Close a connection after error 1290. If your failovers close all connections, accept the line `ignore fault read-only`.",
        ),
        Failure::Silent if damage == Damage::Stuck && !trace.failed.has_timed_out => reaction(
            ("silent", 0),
            "New connections worked, and it kept waiting on those that were open.",
            "Give each request a time-out, and close its connection after that. If your server ends silent connections itself, accept the line `ignore fault silent`.",
        ),
        Failure::CacheRestart if damage == Damage::Stuck => reaction(
            ("cache-restart", 0),
            "A worker sets keys up at its start, and did not make them again.",
            "Make a consumer group or such a key again when it is missing. If your cache never loses data, accept the line `ignore fault cache-restart`.",
        ),
        _ if matches!(damage, Damage::Stuck | Damage::Hung) => None,
        _ if damage == Damage::Unguarded => reaction(
            ("lost lock", 0),
            "It went on without the lock or the WATCH that it had held.",
            "A lock ends with its connection. After an error or a reconnection, take it again, and read again.",
        ),
        _ if ran.is_redelivered && damage == Damage::Lost => reaction(
            ("marker", 0),
            "The first attempt left a part of its work, and the second acknowledged the order without the rest.",
            "Store the mark of a finished order in the transaction of its work. Where that can't be, store it last, and let the work be repeatable.",
        ),
        Failure::LockTimeout if damage == Damage::Doubled => {
            trace.keeps_half_transaction().or_else(|| trace.repeats_write())
        }
        _ if damage == Damage::Doubled && is_late => {
            reaction(("late", 0), "It stored the order once more, after this run had ended.", "")
        }
        Failure::DoubleClick if damage == Damage::Doubled => reaction(
            ("double click", 0),
            "It stores a repeated order only once, unless the repeat comes before the first is committed.",
            UNIQUE_KEY,
        ),
        _ if failure.is_race() => trace.uses_old_read(like),
        Failure::StaleRead | Failure::WriteLost => trace.repeats_write(),
        _ => [
            Trace::goes_on_without_transaction,
            Trace::meets_own_guard,
            Trace::repeats_write,
            Trace::drops_job,
            Trace::ends_without_write,
        ]
        .into_iter()
        .find_map(|pattern| pattern(&trace)),
    };
    proved.unwrap_or_else(|| trace.observation())
}
