//! The memory of a table's definition, with all that a node derives from it and keeps.
//!
//! Invariant: the costs are part of the rules, so they don't follow the sizes of types. `tests/accounting` compares them
//! with the allocator.

use crate::definition::encode::table_def;
use crate::definition::{Column, TableDef};
use crate::names;
use plait_base::Writer;

const TABLE_BYTES: u64 = 1200;
const COLUMN_BYTES: u64 = 450;
/// The description of a column for clients repeats its name and that of its table.
const NAME_COPIES: u64 = 2;
/// Cost of a key, a foreign key, a CHECK or a trigger, without its texts.
const PART_BYTES: u64 = 300;
const MEMBER_BYTES: u64 = 48;
/// Cost of a word or a sign in a CHECK, which stays compiled.
const TOKEN_BYTES: u64 = 100;

fn tokens(text: &str) -> u64 {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let signs = text.bytes().filter(u8::is_ascii_punctuation);
    (words.count() + signs.count()) as u64
}

impl TableDef {
    /// The memory that the definition takes beyond its exported bytes.
    pub(crate) fn parsed_bytes(&self) -> u64 {
        if names::is_hidden(&self.name) {
            return 0;
        }

        let column = |column: &Column| {
            let names = (self.name.len() + column.name.len()) as u64;
            let members = column.members.as_ref().map_or(0, |members| members.names.len() as u64);
            COLUMN_BYTES + names * NAME_COPIES + members * MEMBER_BYTES
        };
        let columns = self.columns.iter().map(column).sum::<u64>();
        let parts = self.indexes.len() + self.foreign.len() + self.checks.len() + self.triggers.len();
        let tokens = self.checks.iter().map(|check| tokens(&check.condition)).sum::<u64>();

        TABLE_BYTES + columns + parts as u64 * PART_BYTES + tokens * TOKEN_BYTES
    }

    /// All memory that the definition takes.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let mut exported = Writer::new();
        table_def(&mut exported, self);
        exported.0.len() as u64 + self.parsed_bytes()
    }
}
