//! Draws changes of the tables' definitions, and of the session's settings.

use super::Generator;
use crate::model::sql::command::{Alteration, Command};
use crate::model::sql::constraint::Constraint;
use crate::model::sql::rows::{ID, INDEXED, UNIQUE, VALUE};
use crate::model::sql::text::constrain;
use plait_base::Draws;

/// None of these may change an answer that the model checks.
const SETTINGS: &[&str] = &[
    "SET optimizer_switch = 'planner=off'",
    "SET optimizer_switch = 'planner=off', foreign_key_checks = 0",
    "SET optimizer_switch = DEFAULT, foreign_key_checks = 1",
    "SET unique_checks = 0",
    "SET sql_mode = 'TRADITIONAL'",
    "SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO'",
    "SET NAMES latin1",
    "SET collation_connection = utf8mb4_bin",
    "SET time_zone = '+05:30', timestamp = 1000000",
    "SET max_execution_time = 600000",
    "SET sql_select_limit = 1000",
    "SET long_query_time = 0",
];

const UNIQUE_COLUMNS: [&[usize]; 4] = [&[INDEXED], &[INDEXED], &[VALUE], &[INDEXED, VALUE]];
const INDEX_PARTS: [&str; 5] = ["id", "u", "k", "v", "pad(1)"];
const EXTRA_COLUMNS: [&str; 6] = [
    "INT",
    "BIGINT NOT NULL DEFAULT -1",
    "VARCHAR(8) DEFAULT 'extra'",
    "DECIMAL(6, 2) DEFAULT (1 + 2)",
    "BIGINT AS (k + v) STORED",
    "BIGINT AS (k - id) VIRTUAL",
];

impl Generator {
    pub(super) fn definition_or_setting(&self, draws: &mut Draws) -> Command {
        let table = usize::from(draws.chance(self.second_table_per_mille));
        let alteration = match draws.below(10) {
            0..4 => return Command::Neutral(draws.pick::<&str>(SETTINGS)),
            4..6 => Alteration { text: layout(draws), constraint: None },
            _ => {
                let constraint = self.constraint(draws);
                Alteration {
                    text: constrain(table, constraint, self.has_check),
                    constraint: Some(constraint),
                }
            }
        };
        Command::Alter(table, alteration)
    }

    fn constraint(&self, draws: &mut Draws) -> Constraint {
        match draws.below(11) {
            0..3 => Constraint::Unique(draws.pick::<&[usize]>(&UNIQUE_COLUMNS)),
            3..5 => {
                let column = *draws.pick(&[ID, UNIQUE, INDEXED, VALUE]);
                Constraint::Below(column, self.number(column, draws) + 1)
            }
            5 => Constraint::NotNull,
            6 => Constraint::ShortPadding(*draws.pick(&[2, 3, 50])),
            7 if !self.has_check => Constraint::TinyValue,
            _ => Constraint::None,
        }
    }
}

/// A change of how the rows are stored or found. It can't fail, and changes no answer.
fn layout(draws: &mut Draws) -> String {
    let position = draws.pick(&["", " FIRST", " AFTER u", " AFTER pad"]);
    match draws.below(8) {
        0..3 => {
            let mut parts = vec![*draws.pick(&INDEX_PARTS), *draws.pick(&INDEX_PARTS)];
            parts.dedup();
            let direction = draws.pick(&["", " DESC"]);
            format!("DROP INDEX IF EXISTS drawn, ADD INDEX drawn ({}{direction})", parts.join(", "))
        }
        3 | 4 => format!("ADD COLUMN IF NOT EXISTS extra {}{position}", draws.pick(&EXTRA_COLUMNS)),
        5 => format!("DROP COLUMN IF EXISTS extra{}", draws.pick(&["", ", FORCE"])),
        _ => {
            let column = draws.pick(&["id", "k"]);
            format!("MODIFY {column} {}{position}", draws.pick(&["SMALLINT", "INT", "BIGINT"]))
        }
    }
}
