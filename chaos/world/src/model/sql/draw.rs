//! Draws the commands of SQL clients. Each seed leaves some kinds out, and makes others frequent.

mod definitions;
mod rare;

use super::command::{Alteration, Command, Via};
use super::rows::{
    Access, Filter, ID, INDEXED, OnDuplicate, Order, PADDING, Row, Statement, TABLES, UNIQUE, VALUE,
    VALUE_LIMIT, Verb,
};
use super::session::SessionState;
use super::transaction::Transaction;
use plait_base::Draws;
use plait_sql::Isolation;
use rare::RareKind;

const LEVELS: [Isolation; 3] = [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable];
const ON_DUPLICATE: [OnDuplicate; 4] =
    [OnDuplicate::Fail, OnDuplicate::Ignore, OnDuplicate::Replace, OnDuplicate::Increment];
const ALTERS: [&str; 7] = [
    "ADD INDEX IF NOT EXISTS k (k)",
    "ADD INDEX IF NOT EXISTS k (k, v)",
    "DROP INDEX IF EXISTS k",
    "ADD COLUMN IF NOT EXISTS extra INT DEFAULT 7 AFTER id",
    "DROP COLUMN IF EXISTS extra",
    "MODIFY k BIGINT",
    "MODIFY k INT",
];

#[derive(Debug, Clone, Copy)]
enum Kind {
    Run,
    Transaction,
    Prepared,
    Rollback,
    Savepoint,
    Autocommit,
    Isolation,
    Reset,
    Define,
}

#[derive(Debug, Clone, Copy)]
enum VerbKind {
    Select,
    Insert,
    Lock,
    Count,
    Copy,
    Set,
    SetKey,
    Add,
    Delete,
}

pub struct Generator {
    /// Each kind stands here as often as its weight says.
    kinds: Vec<Kind>,
    verbs: Vec<VerbKind>,
    keys: u64,
    second_table_per_mille: u64,
    rare_kinds: Vec<RareKind>,
    rare_per_mille: u64,
    kill_per_mille: u64,
    /// The share of the commands that change a definition or a setting.
    pub definitions_per_mille: u64,
    pub has_check: bool,
    /// True if transactions only write, often between savepoints.
    has_blind_transactions: bool,
    /// True if most statements use one row. A conflict then seldom hides behind another one.
    is_narrow: bool,
}

/// Multiplies the weights at random. The first two kinds are never left out.
fn swarm<T: Copy>(usual: &[(T, usize)], draws: &mut Draws) -> Vec<T> {
    let mut kinds = Vec::new();
    for (at, (kind, weight)) in usual.iter().enumerate() {
        let factor = if at < 2 { 1 } else { *draws.pick(&[0, 1, 1, 3]) };
        kinds.extend(std::iter::repeat_n(*kind, weight * factor));
    }
    kinds
}

/// A statement that may restore the rows which this one has changed.
fn inverse(statement: &Statement) -> Option<Statement> {
    let (verb, filter) = match &statement.verb {
        Verb::Add(column, n) => (Verb::Add(*column, -n), statement.filter.clone()),
        Verb::Insert(_, rows) => (Verb::Delete, Filter::Equal(ID, rows[0][ID]?)),
        _ => return None,
    };
    Some(Statement { verb, filter, ..*statement })
}

impl Generator {
    pub fn new(seed: u64, keys: u32, rare_per_mille: u64) -> Generator {
        let draws = &mut Draws::new(seed, "model.sql", 0);
        let kinds = [
            (Kind::Run, 50),
            (Kind::Transaction, 24),
            (Kind::Prepared, 8),
            (Kind::Rollback, 2),
            (Kind::Savepoint, 8),
            (Kind::Autocommit, 2),
            (Kind::Isolation, 6),
            (Kind::Reset, 1),
            (Kind::Define, 1),
        ];
        let verbs = [
            (VerbKind::Select, 6),
            (VerbKind::Insert, 5),
            (VerbKind::Lock, 2),
            (VerbKind::Count, 1),
            (VerbKind::Copy, 1),
            (VerbKind::Set, 3),
            (VerbKind::SetKey, 1),
            (VerbKind::Add, 3),
            (VerbKind::Delete, 1),
        ];

        Generator {
            kinds: swarm(&kinds, draws),
            verbs: swarm(&verbs, draws),
            keys: keys.max(1).into(),
            second_table_per_mille: *draws.pick(&[50, 500]),
            rare_kinds: swarm(&rare::WEIGHTS, draws),
            rare_per_mille,
            kill_per_mille: rare_per_mille / 100 * *draws.pick(&[0, 10, 30]),
            definitions_per_mille: 0,
            has_check: rare_per_mille == 0 || draws.chance(500),
            has_blind_transactions: rare_per_mille > 0 && draws.chance(300),
            is_narrow: rare_per_mille > 0 && draws.chance(600),
        }
    }

    pub fn has_rare_commands(&self) -> bool {
        self.rare_per_mille > 0
    }

    pub fn locks_tables(&self) -> bool {
        self.has_rare_commands() && self.rare_kinds.contains(&RareKind::TableLock)
    }

    /// Draws whether a request that is under way is killed now.
    pub fn kills(&self, draws: &mut Draws) -> bool {
        self.kill_per_mille > 0 && draws.chance(self.kill_per_mille)
    }

    pub fn command(&self, session: &SessionState, draws: &mut Draws) -> Command {
        let begin = Command::Begin { is_read_only: draws.chance(50), takes_snapshot: draws.chance(100) };
        if session.is_in_doubt {
            return Command::Reset(0);
        }
        if session.next_isolation.is_some() {
            return begin;
        }
        if let Some(open) = &session.open
            && let Some(command) = self.sequel(open, draws)
        {
            return command;
        }
        if self.definitions_per_mille > 0 && draws.chance(self.definitions_per_mille) {
            return self.definition_or_setting(draws);
        }
        if self.has_rare_commands() && draws.chance(self.rare_per_mille) {
            return self.rare_command(session, draws);
        }

        let is_open = session.open.is_some();
        let savepoint = u64::from(draws.chance(200));
        match draws.pick(&self.kinds) {
            Kind::Run => Command::Run(self.statement(draws), Via::Text),
            Kind::Transaction if draws.chance(if is_open { 150 } else { 950 }) => begin,
            Kind::Transaction => Command::Commit,
            Kind::Prepared if session.prepared.is_empty() || draws.chance(200) => {
                Command::Prepare(self.statement(draws))
            }
            Kind::Prepared => {
                let (number, statement) = draws.pick(&session.prepared);
                Command::Run(statement.clone(), Via::Prepared(*number))
            }
            Kind::Rollback => Command::Rollback,
            Kind::Savepoint if draws.chance(450) => Command::Savepoint(savepoint),
            Kind::Savepoint if draws.chance(800) => Command::RollbackTo(savepoint),
            Kind::Savepoint => Command::Release(savepoint),
            Kind::Autocommit => Command::Autocommit(draws.chance(500)),
            Kind::Isolation if !is_open && draws.chance(300) => Command::SnapshotIsolation(draws.chance(200)),
            Kind::Isolation if draws.chance(300) => Command::NextIsolation(*draws.pick(&LEVELS)),
            Kind::Isolation => Command::SessionIsolation(*draws.pick(&LEVELS)),
            Kind::Reset => Command::Reset(0),
            Kind::Define if draws.chance(150) => Command::Truncate(draws.below(TABLES as u64) as usize),
            Kind::Define => {
                let table = draws.below(TABLES as u64) as usize;
                Command::Alter(
                    table,
                    Alteration { text: (*draws.pick(&ALTERS)).to_owned(), constraint: None },
                )
            }
        }
    }

    /// Now and then draws a command that depends on what the transaction has done so far.
    fn sequel(&self, open: &Transaction, draws: &mut Draws) -> Option<Command> {
        let last = open.statements.last().map(|it| &it.statement);
        if self.is_narrow
            && let Some(inverse) = last.and_then(inverse).filter(|_| draws.chance(150))
        {
            return Some(Command::Run(inverse, Via::Text));
        }
        if !self.has_blind_transactions || draws.chance(100) {
            return None;
        }

        let can_go_back =
            open.savepoints.iter().any(|it| it.name == 0 && it.statements < open.statements.len());
        Some(match draws.below(10) {
            0..3 if can_go_back => Command::RollbackTo(0),
            0 => Command::Savepoint(0),
            3 if last.is_some() => Command::Rollback,
            4..7 if last.is_some() => Command::Commit,
            _ => Command::Run(
                std::iter::repeat_with(|| self.statement(draws)).find(Statement::writes)?,
                Via::Text,
            ),
        })
    }

    fn statement(&self, draws: &mut Draws) -> Statement {
        let table = usize::from(draws.chance(self.second_table_per_mille));
        let mut filter = self.filter(draws);
        let order = Order {
            column: *draws.pick(&[ID, ID, UNIQUE, INDEXED]),
            is_descending: draws.chance(300),
            limit: *draws.pick(&[None, None, None, Some(1), Some(2)]),
        };

        let verb = match draws.pick(&self.verbs) {
            VerbKind::Select => Verb::Select(
                *draws.pick(&[Access::Plain, Access::Plain, Access::Join, Access::Subquery]),
                order,
            ),
            VerbKind::Lock => Verb::Select(*draws.pick(&[Access::ForUpdate, Access::ForShare]), order),
            VerbKind::Count => Verb::Count,
            VerbKind::Insert => {
                let counts = if self.is_narrow { [1, 1, 1, 2] } else { [1, 1, 2, 3] };
                let rows = (0..*draws.pick(&counts)).map(|_| self.row(draws)).collect();
                Verb::Insert(*draws.pick(&ON_DUPLICATE), rows)
            }
            VerbKind::Copy => Verb::Copy(*draws.pick(&ON_DUPLICATE)),
            VerbKind::Set => {
                let column = *draws.pick(&[INDEXED, VALUE, VALUE, PADDING]);
                Verb::Set(column, self.cell(column, draws))
            }
            VerbKind::SetKey => {
                // With more rows, the result would depend on the order in which they are changed.
                filter = Filter::Equal(ID, self.number(ID, draws));
                let column = *draws.pick(&[ID, UNIQUE]);
                Verb::Set(column, self.cell(column, draws))
            }
            VerbKind::Add if draws.chance(200) => Verb::Add(INDEXED, *draws.pick(&[-1, 1])),
            VerbKind::Add => Verb::Add(VALUE, draws.below(500) as i64 - 200),
            VerbKind::Delete => Verb::Delete,
        };
        Statement { table, verb, filter, has_check: self.has_check }
    }

    fn filter(&self, draws: &mut Draws) -> Filter {
        if self.is_narrow && draws.chance(750) {
            return Filter::Equal(ID, self.number(ID, draws));
        }

        let column = *draws.pick(&[ID, ID, UNIQUE, INDEXED]);
        let one = self.number(column, draws);
        let other = self.number(column, draws);
        match draws.below(12) {
            0 | 1 => Filter::All,
            2 | 3 => Filter::Between(column, one.min(other), one.max(other)),
            4 => Filter::Between(VALUE, 0, self.number(VALUE, draws)),
            5 => Filter::In(column, vec![one, other]),
            6 => Filter::IsNull(column),
            _ => Filter::Equal(column, one),
        }
    }

    fn row(&self, draws: &mut Draws) -> Row {
        std::array::from_fn(|column| self.cell(column, draws))
    }

    fn cell(&self, column: usize, draws: &mut Draws) -> Option<i64> {
        let is_null = matches!(column, UNIQUE | INDEXED) && draws.chance(200);
        (!is_null).then(|| self.number(column, draws))
    }

    fn number(&self, column: usize, draws: &mut Draws) -> i64 {
        let limit = match column {
            ID => self.keys,
            UNIQUE => 2 * self.keys,
            INDEXED => 3,
            VALUE => VALUE_LIMIT as u64,
            _ => *draws.pick(&[4, 4, 4, 4, 100, 1600]),
        };
        draws.below(limit) as i64
    }
}
