//! One SQL write in its transaction: what its client sends, what it hears, and which states that allows.

use super::client::{Client, Protocol};
use super::rows::Row;
use super::state::{self, State};
use super::writes::{Request, Write};
use crate::outcomes::law::{self, Outcome};
use std::fmt::{self, Display};

/// After these errors the whole transaction is rolled back. Other errors undo only their statement.
const ENDS_THE_TRANSACTION: &[&str] = &["1213"];

/// The statements around a write that is not in autocommit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transaction {
    pub begin: &'static str,
    pub commit: &'static str,
}

/// The implicit commits have the outcome of their transaction, unless their error says that it is committed.
pub const TRANSACTIONS: [Transaction; 6] = [
    Transaction { begin: "BEGIN", commit: "COMMIT" },
    Transaction { begin: "SET autocommit = 0", commit: "COMMIT" },
    Transaction { begin: "BEGIN", commit: "BEGIN" },
    Transaction { begin: "SET autocommit = 0", commit: "SET autocommit = 1" },
    Transaction { begin: "BEGIN", commit: "TRUNCATE spare" },
    Transaction { begin: "SET autocommit = 0", commit: "LOCK TABLES spare READ" },
];

#[derive(Clone)]
pub struct Case {
    pub write: &'static Write,
    pub protocol: Protocol,
    /// `None`: autocommit.
    pub transaction: Option<Transaction>,
    /// See [`super::state`].
    pub base: i64,
    pub rows: Vec<Row>,
    /// Index of the row that the refusal is aimed at.
    pub target: usize,
}

impl Case {
    pub fn new(
        write: &'static Write,
        protocol: Protocol,
        transaction: Option<Transaction>,
        base: i64,
    ) -> Case {
        Case { write, protocol, transaction, base, rows: state::rows_of(write, base), target: 0 }
    }

    pub fn target_row(&self) -> Row {
        self.rows[self.target]
    }
}

/// A case that has begun.
pub struct Attempt {
    pub case: Case,
    pub client: Client,
    /// The outcome of the transaction's earlier write.
    earlier: Option<Outcome>,
    /// All results of the write, and of the statement that commits it.
    write_results: Vec<Outcome>,
    commit_results: Vec<Outcome>,
}

impl Attempt {
    /// Opens the transaction, if there is one, and changes another row in it.
    pub fn begin(case: Case, mut client: Client) -> Attempt {
        if let Request::Statement(template) = case.write.request {
            client.prepare(template, &case.rows);
        }

        let earlier = case.transaction.map(|transaction| {
            client.prepare(transaction.commit, &[]);
            client.set_up(transaction.begin);
            client.run(&state::earlier_write(case.write, case.base)).remove(0)
        });
        Attempt { case, client, earlier, write_results: Vec::new(), commit_results: Vec::new() }
    }

    pub fn write(&mut self) {
        self.write_results = self.client.write(&self.case.write.request, &self.case.rows);
    }

    pub fn commit(&mut self) {
        if let Some(transaction) = self.case.transaction {
            self.commit_results = self.client.run(transaction.commit);
        }
    }

    /// Commits once more when nothing hinders that. This would store any write that a refusal has left behind.
    pub fn close(&mut self) {
        self.client.run("COMMIT");
    }

    /// The outcome for an ordinary client, which reads only the first result of a statement.
    fn write_outcome(&self) -> &Outcome {
        let last = self.write_results.len() - 1;
        &self.write_results[self.case.write.deciding_result.min(last)]
    }

    /// The outcome of the write or, if that was acknowledged, of its commit.
    pub fn outcome(&self) -> &Outcome {
        match (self.write_outcome(), self.commit_results.first()) {
            (Outcome::Acknowledged, Some(commit)) => commit,
            (write, _) => write,
        }
    }

    /// Checks that no statement has got a second outcome, and that the nodes store what the client has heard.
    pub fn check(&self, stored: &[State]) -> [Result<(), String>; 2] {
        [self.check_one_outcome(), law::check_stored(stored, &self.allowed())]
    }

    fn check_one_outcome(&self) -> Result<(), String> {
        let results = if self.case.protocol == Protocol::Grpc { 1 } else { self.case.write.results };
        let is_acknowledged = *self.write_outcome() == Outcome::Acknowledged;

        if is_acknowledged && self.write_results != vec![Outcome::Acknowledged; results] {
            return Err("the write has a second outcome".to_owned());
        }
        if self.commit_results.len() > 1 {
            return Err("the commit has a second outcome".to_owned());
        }
        Ok(())
    }

    fn allowed(&self) -> Vec<State> {
        let Case { write, base, rows, .. } = &self.case;
        let before = State::initial(write, *base);
        let Some(commit) = self.commit_results.first() else {
            return self.write_outcome().allows(before.clone(), before.after(write, rows));
        };

        let commit = match commit {
            Outcome::Refused(error) if error.contains("the transaction is committed") => {
                &Outcome::Acknowledged
            }
            other => other,
        };

        let mut pending = before.clone();
        if self.earlier == Some(Outcome::Acknowledged) {
            pending = pending.after_earlier_write(*base);
        }
        match self.write_outcome() {
            Outcome::Acknowledged => commit.allows(before, pending.after(write, rows)),
            refusal @ Outcome::Refused(_) if !refusal.is_one_of(ENDS_THE_TRANSACTION) => {
                commit.allows(before, pending)
            }
            Outcome::Refused(_) | Outcome::Unknown => vec![before],
        }
    }
}

impl Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Case { write, protocol, transaction, target, .. } = &self.case;
        let list =
            |results: &[Outcome]| results.iter().map(Outcome::to_string).collect::<Vec<_>>().join(", then ");

        write!(f, "{}, {protocol:?}, row {}: {}", write.name, target + 1, list(&self.write_results))?;
        if let Some(Transaction { begin, commit }) = transaction {
            write!(f, "; `{commit}` after `{begin}`: {}", list(&self.commit_results))?;
        }
        Ok(())
    }
}
