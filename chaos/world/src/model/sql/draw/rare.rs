//! Draws the rarer commands: other ways to send a statement, locks, and the rest of a session's state.

use super::Generator;
use crate::model::sql::command::{Command, Via};
use crate::model::sql::rows::{Access, TABLES, TEMPORARY, VALUE, Verb};
use crate::model::sql::session::SessionState;
use crate::model::sql::text::step;
use plait_base::Draws;

const COMMITTING: &[&str] = &[
    "CREATE TABLE IF NOT EXISTS shop.spare (id INT)",
    "DROP TABLE IF EXISTS shop.spare",
    "RENAME TABLE shop.model1 TO shop.aside, shop.aside TO shop.model1",
    "OPTIMIZE TABLE shop.model1",
    "ANALYZE TABLE shop.model0",
    "FLUSH TABLES",
    "CREATE OR REPLACE VIEW shop.spare_view AS SELECT 1",
    "CREATE TRIGGER IF NOT EXISTS shop.idle AFTER UPDATE ON shop.model1 FOR EACH ROW DO NEW.v",
    "DROP TRIGGER IF EXISTS shop.idle",
    "CREATE PROCEDURE IF NOT EXISTS shop.idle () DO 0",
    "ALTER PROCEDURE shop.run COMMENT 'runs a text'",
    "DROP PROCEDURE IF EXISTS shop.idle",
    "CREATE DATABASE IF NOT EXISTS spare",
    "ALTER DATABASE shop CHARACTER SET utf8mb4",
    "DROP DATABASE IF EXISTS spare",
    "CREATE USER IF NOT EXISTS spare",
    "DROP USER IF EXISTS spare",
];

const NEUTRAL: &[&str] = &[
    "USE shop",
    "SHOW TABLES FROM shop",
    "SHOW WARNINGS",
    "SET innodb_lock_wait_timeout = 1",
    "DO SLEEP(0.02)",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RareKind {
    OtherWay,
    Neutral,
    Variable,
    Temporary,
    Committing,
    NamedLock,
    TableLock,
    Close,
    Parts,
    ReadOnly,
}

pub const WEIGHTS: [(RareKind, usize); 10] = [
    (RareKind::OtherWay, 16),
    (RareKind::Neutral, 2),
    (RareKind::Variable, 10),
    (RareKind::Temporary, 12),
    (RareKind::Committing, 3),
    (RareKind::NamedLock, 6),
    (RareKind::TableLock, 1),
    (RareKind::Close, 1),
    (RareKind::Parts, 2),
    (RareKind::ReadOnly, 1),
];

impl Generator {
    pub(super) fn rare_command(&self, session: &SessionState, draws: &mut Draws) -> Command {
        let mut statement = self.statement(draws);
        let is_read_only = session.open.as_ref().map_or(session.mode, |it| it.mode).is_read_only;
        if session.has_locked_tables() || session.mode.is_read_only {
            // These states hinder most statements, so they end soon.
            return if session.mode.is_read_only {
                Command::SessionReadOnly(false)
            } else {
                Command::UnlockTables
            };
        }

        match draws.pick(&self.rare_kinds) {
            RareKind::OtherWay if draws.chance(80) => Command::Run(statement, Via::Long),
            RareKind::OtherWay if step(&statement).is_some() => Command::Run(statement, Via::Step),
            RareKind::OtherWay if matches!(statement.verb, Verb::Select(Access::ForUpdate, _)) => {
                Command::Run(statement, Via::NoWait)
            }
            RareKind::OtherWay => Command::Run(statement, *draws.pick(&[Via::Call, Via::BeforeError])),
            RareKind::Neutral => Command::Neutral(draws.pick::<&str>(NEUTRAL)),
            RareKind::Variable => match (session.variable.filter(|_| draws.chance(850)), &statement.verb) {
                (None, _) => Command::Assign(draws.below(3) as i64),
                (_, Verb::Add(VALUE, n)) if *n != 0 => Command::Run(statement, Via::Counting),
                (Some(value), _) => Command::Run(statement, Via::Variable(value)),
            },
            RareKind::Temporary if is_read_only => Command::Commit,
            RareKind::Temporary if session.temporary.is_none() => Command::CreateTemporary,
            RareKind::Temporary if matches!(statement.verb, Verb::Copy(_)) => Command::DropTemporary,
            RareKind::Temporary => {
                statement.table = TEMPORARY;
                statement.has_check = true;
                Command::Run(statement, Via::Text)
            }
            RareKind::Committing => Command::Committing(draws.pick::<&str>(COMMITTING)),
            RareKind::NamedLock if draws.chance(600) => Command::GetLock(draws.below(2)),
            RareKind::NamedLock => Command::ReleaseLock(draws.below(2)),
            RareKind::TableLock if draws.chance(500) => {
                Command::LockTable(draws.below(TABLES as u64) as usize)
            }
            RareKind::TableLock if draws.chance(500) => Command::LockForReading,
            RareKind::TableLock => Command::UnlockTables,
            RareKind::Close => {
                let number = draws.between(1, 2) as u32;
                let is_known = session.prepared.iter().any(|(other, _)| *other == number);
                if is_known || session.has_called {
                    Command::ClosePrepared(number)
                } else {
                    Command::ExecuteUnknown(number)
                }
            }
            RareKind::Parts => Command::Reset(*draws.pick(&[1, 30])),
            RareKind::ReadOnly => Command::SessionReadOnly(true),
        }
    }
}
