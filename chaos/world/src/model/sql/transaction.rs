//! The isolation levels: which committed states a transaction may have read, and when it may commit.
//!
//! A client can't know which snapshot it got. So the model runs the transaction on each state that the level allows, and
//! keeps the runs that give the client's answers. The rules are those of `docs/reference/transactions.md`.

use super::constraint::State;
use super::rows::{Answer, Filter, ID, Key, Row, Rows, Statement, TEMPORARY, Verb};
use plait_sql::Isolation;
use std::collections::{BTreeMap, BTreeSet};

/// The settings with which a transaction begins.
#[derive(Debug, Clone, Copy)]
pub struct Mode {
    pub isolation: Isolation,
    /// The value of `innodb_snapshot_isolation`.
    pub is_snapshot_isolated: bool,
    pub is_read_only: bool,
}

/// A statement of a transaction.
#[derive(Debug, Clone)]
pub struct Executed {
    pub statement: Statement,
    /// `None` while the statement has no answer.
    pub answer: Option<Answer>,
    /// The newest state that was acknowledged at its arrival, and the newest that was committed at its answer.
    pub oldest: usize,
    pub newest: usize,
}

#[derive(Debug, Clone)]
pub struct Transaction {
    pub mode: Mode,
    /// The newest state that was acknowledged when it could first take a snapshot.
    pub oldest: Option<usize>,
    /// True once it has sent anything but the commands of savepoints.
    pub is_touched: bool,
    /// The number of plain reads that it has sent, and the newest state that was acknowledged before the first one.
    pub plain_reads: u32,
    pub first_read: usize,
    /// Its statements, without those that have failed or were rolled back.
    pub statements: Vec<Executed>,
    /// The rows of the temporary table, once the transaction has used it.
    pub temporary: Option<Rows>,
    pub savepoints: Vec<Savepoint>,
}

#[derive(Debug, Clone)]
pub struct Savepoint {
    pub name: u64,
    /// The number of statements before it.
    pub statements: usize,
    /// True if no statement was sent before it, so that a rollback to it gives up the snapshot.
    pub is_early: bool,
    pub temporary: Option<Rows>,
}

/// One way in which a transaction may have run.
#[derive(Debug, Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Execution {
    /// Each written row as it was read, and as it is now.
    writes: BTreeMap<Key, (Option<Row>, Option<Row>)>,
    /// The reads that are certified: a table, a condition, and the committed rows that met it.
    locked: Vec<(usize, Filter, Vec<Row>)>,
    /// The answer of the last statement.
    pub answer: Option<Answer>,
}

impl Execution {
    fn over(&self, committed: &State) -> State {
        let mut rows = committed.rows.clone();
        for (key, (_, now)) in &self.writes {
            match now {
                Some(row) => rows.insert(*key, *row),
                None => rows.remove(key),
            };
        }
        State { rows, ..*committed }
    }

    /// Runs one more statement. `None` if its answer is not the client's.
    fn then(&self, executed: &Executed, committed: &State, mode: Mode) -> Option<Execution> {
        let statement = &executed.statement;
        let seen = self.over(committed);
        let constraint = seen.constraints[statement.table];
        let (answer, written) = statement.run(&seen.rows, constraint);
        match (&executed.answer, &answer) {
            // If another node has taken a unique value, an UPDATE can fail in two ways. The order of its rows decides.
            (Some(Answer::Error(_)), Answer::Error(_)) if !seen.is_sound() => {}
            (Some(Answer::Error(code)), _) if statement.may_fail_early(&seen.rows, constraint, *code) => {
                return Some(Execution { answer: executed.answer.clone(), ..self.clone() });
            }
            (Some(heard), _) if *heard != answer => return None,
            _ => {}
        }

        let mut next = self.clone();
        for (key, now) in written {
            next.writes.entry(key).or_insert((committed.rows.get(&key).copied(), None)).1 = now;
        }
        if let Some(filter) = certified(statement, &answer, mode) {
            let rows = filter.select(&committed.rows, statement.table);
            next.locked.push((statement.table, filter, rows));
        }
        next.answer = Some(answer);
        Some(next)
    }

    pub fn changes_nothing(&self) -> bool {
        self.writes.values().all(|(read, now)| read == now)
    }

    /// The state after a commit on top of `current`; `None` if certification must refuse that.
    pub fn commit(&self, current: &State) -> Option<State> {
        let loses_update = self.writes.iter().any(|(key, (read, _))| current.rows.get(key) != read.as_ref());
        let breaks_lock =
            self.locked.iter().any(|(table, filter, rows)| filter.select(&current.rows, *table) != *rows);
        let after = self.over(current);
        (!loses_update && !breaks_lock && after.is_sound()).then_some(after)
    }
}

/// The rows beside its writes that nobody else may change between a statement and its commit.
fn certified(statement: &Statement, answer: &Answer, mode: Mode) -> Option<Filter> {
    let isolation = mode.isolation;
    match (&statement.verb, answer, &statement.filter) {
        (Verb::Select(_, order), Answer::Rows(rows), filter) if statement.is_locking_read() => {
            if isolation == Isolation::ReadCommitted || order.limit.is_some() {
                return Some(Filter::In(ID, rows.iter().filter_map(|row| row[ID]).collect()));
            }
            Some(filter.clone())
        }
        // At READ COMMITTED, a session of the same node may insert the key that was not found.
        (Verb::Set(..) | Verb::Add(..) | Verb::Delete, _, filter @ Filter::Equal(ID, _))
            if isolation != Isolation::ReadCommitted =>
        {
            Some(filter.clone())
        }
        _ => None,
    }
}

impl Transaction {
    pub fn new(mode: Mode) -> Transaction {
        Transaction {
            mode,
            oldest: None,
            is_touched: false,
            plain_reads: 0,
            first_read: 0,
            statements: Vec::new(),
            temporary: None,
            savepoints: Vec::new(),
        }
    }

    /// Returns whether a statement can fix the snapshot. The reads of SERIALIZABLE look at the newest rows instead.
    fn is_plain_read(&self, statement: &Statement) -> bool {
        let locks = statement.writes() || statement.is_locking_read();
        !locks && statement.table != TEMPORARY && self.mode.isolation != Isolation::Serializable
    }

    /// Notes that a statement was sent.
    pub fn ask(&mut self, statement: &Statement) {
        self.plain_reads += u32::from(self.is_plain_read(statement));
    }

    /// Returns a copy that has one more statement.
    pub fn with(&self, executed: Executed) -> Transaction {
        let mut longer = self.clone();
        longer.oldest.get_or_insert(executed.oldest);
        // The third rule of the law of locks. No row is read for a key that can't be NULL.
        let reads_rows = !matches!(executed.statement.filter, Filter::IsNull(_));
        if self.plain_reads == 1 && reads_rows && self.is_plain_read(&executed.statement) {
            longer.first_read = executed.oldest;
        }
        longer.statements.push(executed);
        longer
    }

    /// Returns whether the statement reads the transaction's snapshot, and not the newest rows.
    fn reads_snapshot(&self, statement: &Statement) -> bool {
        match self.mode.isolation {
            Isolation::ReadCommitted => false,
            Isolation::RepeatableRead if !self.mode.is_snapshot_isolated => {
                !statement.writes() && !statement.is_locking_read()
            }
            Isolation::RepeatableRead | Isolation::Serializable => true,
        }
    }

    /// Runs each statement on each of the states that `choices` gives for it.
    fn run<'a>(&self, choices: impl Fn(&Executed) -> &'a [State]) -> BTreeSet<Execution> {
        let mut executions = BTreeSet::from([Execution::default()]);
        for executed in &self.statements {
            for before in std::mem::take(&mut executions) {
                let states = choices(executed).iter();
                executions.extend(states.filter_map(|rows| before.then(executed, rows, self.mode)));
            }
        }
        executions
    }

    /// The executions that give the client's answers. `history` has all committed states.
    ///
    /// A snapshot may move forward if no answer changes by that. So it can be any state up to the newest.
    pub fn executions(&self, history: &[State]) -> BTreeSet<Execution> {
        let last = history.len() - 1;
        let has_snapshot = self.statements.iter().any(|it| self.reads_snapshot(&it.statement));
        let oldest = self.oldest.filter(|_| has_snapshot).unwrap_or(last).max(self.first_read);

        let run_with = |snapshot: usize| {
            self.run(|it| match self.reads_snapshot(&it.statement) {
                true => &history[snapshot..=snapshot],
                false => &history[it.oldest..=it.newest.min(last)],
            })
        };
        (oldest..=last).flat_map(run_with).collect()
    }

    /// The states that a commit on top of `current` may give, each with the answer of the last statement.
    pub fn commits(&self, history: &[State], current: &State) -> Vec<(State, Option<Answer>)> {
        let mut executions = self.run(|_| std::slice::from_ref(current));
        if self.mode.isolation != Isolation::Serializable {
            executions.extend(self.executions(history));
        }
        executions.into_iter().filter_map(|it| Some((it.commit(current)?, it.answer))).collect()
    }
}
