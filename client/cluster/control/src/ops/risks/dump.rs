//! Follows the statements of a dump or a script, without a server, and keeps the tables that they leave.
//!
//! It reads only what the rules need, so it also understands definitions that Plait could not load.
//! Invariant: a statement that is not SQL is an error, because it may hide a table.

mod definition;
mod scan;
mod words;

use super::{Evidence, Ignore, Report, Rule};
use definition::Definition;
use plait_base::risk::{Collected, Sighting};
use plait_base::shape::{READ_BYTES_MAX, outline};
use std::collections::{BTreeMap, BTreeSet};
use words::Words;

/// Maximum number of tables.
const TABLES_MAX: usize = 100_000;
/// The first words of the statements that change no definition of a table.
const OTHERS: &str = "ANALYZE BEGIN CALL CHANGE CHECK CHECKSUM COMMIT DEALLOCATE DELETE DESC DESCRIBE DO EXECUTE EXPLAIN \
                      FLUSH GRANT INSTALL LOAD PREPARE RELEASE REPAIR RESET REVOKE ROLLBACK SAVEPOINT SELECT SHOW START \
                      STOP UNINSTALL UNLOCK UPDATE WITH XA";

/// A table's database and its own name.
type Name = (String, String);

/// The state of a dump that is being read.
#[derive(Default)]
pub struct Dump {
    tables: BTreeMap<Name, Definition>,
    database: String,
    default_engine: Option<String>,
    /// True if the file has the header that dump programs write.
    has_header: bool,
    /// Number of dumps whose first comment has come, and not their last.
    open_dumps: u32,
    /// The variables in which a header has saved a setting, and from which no later statement has restored it.
    saved_settings: BTreeSet<String>,
    statements: Collected,
    /// The beginning of the current statement.
    text: String,
}

impl Dump {
    /// Takes a line between two statements. `mariadb-dump` and `mysqldump` mark the first and the last with a comment.
    pub fn outer_line(&mut self, line: &[u8]) {
        if line.starts_with(b"-- MariaDB dump ") || line.starts_with(b"-- MySQL dump ") {
            self.open_dumps += 1;
        } else if line.starts_with(b"-- Dump completed") {
            self.open_dumps = self.open_dumps.saturating_sub(1);
        }
    }

    /// Takes the next statement. An error says what is wrong with it.
    pub fn statement(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.text = String::from_utf8_lossy(&bytes[..bytes.len().min(READ_BYTES_MAX + 1)]).into_owned();
        let words = &mut Words::new(bytes);
        // A version comment may be empty.
        let Some(first) = words.next() else { return Ok(()) };
        match &*first.keyword() {
            "INSERT" | "REPLACE" => return self.insert(words),
            "CREATE" => self.create(words)?,
            "ALTER" => self.alter(words)?,
            "DROP" => self.drop(words)?,
            "RENAME" if words.eat_one("TABLE TABLES") => self.rename(words)?,
            "TRUNCATE" | "OPTIMIZE" => {
                words.eat_any("NO_WRITE_TO_BINLOG LOCAL TABLE TABLES");
                let name = self.name(words)?;
                self.blocks(&name);
                if let Some(table) = self.tables.get_mut(&name).filter(|_| first.is("TRUNCATE")) {
                    (table.rows, table.bytes, table.next_id, table.former) = (0, 0, 0, None);
                }
            }
            "USE" => self.database = words.name()?,
            "SET" => self.set(words.clone()),
            "LOCK" => self.lock(words)?,
            "RENAME" | "(" => {}
            other if OTHERS.split(' ').any(|known| known == other) => {}
            _ => return Err("it does not begin as a statement of MySQL does".into()),
        }
        self.scan(Words::new(bytes));
        if self.tables.len() > TABLES_MAX {
            return Err(format!("the file has more than {TABLES_MAX} tables"));
        }
        Ok(())
    }

    /// Judges the tables that are left at the end.
    pub fn report(self, ignore: &[Ignore]) -> Report {
        let tables = self.tables.into_iter().map(|(name, definition)| definition.table(name));
        let tables: Vec<_> = tables.filter(|table| table.is_the_users()).collect();
        let mut gaps = Vec::from_iter(tables.is_empty().then(|| "The file defines no table.".to_owned()));
        if self.open_dumps > 0 || !self.saved_settings.is_empty() {
            gaps.push(
                "The dump lacks its last lines, so it was cut off, and tables may be missing. Make it again."
                    .into(),
            );
        }

        let notes = vec![
            "A dump does not show what the application does: its locks, conflicts and large writes.".into(),
"Not checked: SQL in texts, as for PREPARE; the keys of tables that programs make; and whether MariaDB knows each type and function.".into(),
        ];
        Evidence { tables, statements: vec![self.statements], gaps, notes, ..Evidence::default() }
            .judged("the file", ignore)
    }

    fn name(&self, words: &mut Words<'_>) -> Result<Name, String> {
        let first = words.name()?;
        Ok(if words.eat(".") { (first, words.name()?) } else { (self.database.clone(), first) })
    }

    fn note(&mut self, rule: Rule, name: Option<&Name>, statement: String) {
        let (rows, bytes) =
            name.and_then(|name| self.tables.get(name)).map_or((0, 0), |it| (it.rows, it.bytes));
        let table = name.map(|name| Definition::default().table(name.clone()).dotted());
        self.statements.note(Sighting { rule, table, statement: Some(statement), count: 1, rows, bytes });
    }

    /// Notes that the current statement changes a table, unless the file has shown that it is empty.
    fn blocks(&mut self, name: &Name) {
        if self.tables.get(name).is_none_or(|table| table.rows > 0) {
            self.note(Rule::BlockingDdl, Some(name), outline(&self.text));
        }
    }

    fn insert(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        words.eat_any("LOW_PRIORITY DELAYED HIGH_PRIORITY IGNORE INTO");
        let name = self.name(words)?;
        self.tables.get_mut(&name).unwrap_or(&mut Definition::default()).insert(words)
    }

    fn create(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        words.eat_any("OR REPLACE ONLINE");
        if !words.eat("TABLE") {
            let is_unique = words.eat("UNIQUE");
            words.eat_any("FULLTEXT SPATIAL");
            if words.eat("INDEX") {
                words.eat_any("IF NOT EXISTS");
                let index = words.name()?;
                words.find(|word| word.is("ON"));
                let name = self.name(words)?;
                self.blocks(&name);
                if let Some(table) = self.tables.get_mut(&name).filter(|_| is_unique) {
                    table.unique(Some(index), words)?;
                }
            }
            return Ok(());
        }
        let keeps = words.eat("IF NOT EXISTS");
        let name = self.name(words)?;
        let mut table = Definition { engine: self.default_engine.clone(), ..Definition::default() };
        if words.eat("LIKE") || words.eat("( LIKE") {
            let model = self
                .tables
                .get(&self.name(words)?)
                .ok_or("it copies a table that the file does not define")?;
            table = Definition { rows: 0, bytes: 0, next_id: 0, former: None, ..model.clone() };
        } else {
            table.create(words)?;
        }
        if !keeps || !self.tables.contains_key(&name) {
            self.tables.insert(name, table);
        }
        Ok(())
    }

    fn alter(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        words.eat_any("ONLINE IGNORE");
        if !words.eat("TABLE") {
            return Ok(());
        }
        words.eat("IF EXISTS");
        let (mut name, clauses) = (self.name(words)?, words.rest_as_list()?);
        // phpMyAdmin adds the keys and counters of a table after its rows.
        let completes = |clause: &Words<'_>| {
            let keys =
                ["ADD PRIMARY", "ADD UNIQUE", "ADD KEY", "ADD FULLTEXT", "ADD SPATIAL", "ADD CONSTRAINT"];
            let is_key =
                keys.iter().any(|key| clause.at(key)) || clause.clone().any(|it| it.is("AUTO_INCREMENT"));
            clause.at("DISABLE")
                || clause.at("ENABLE")
                || is_key && self.has_header && self.tables.contains_key(&name)
        };
        if !clauses.iter().all(completes) {
            self.blocks(&name);
        }
        let Some(mut table) = self.tables.remove(&name) else { return Ok(()) };
        for mut clause in clauses {
            if !clause.eat("RENAME") {
                table.alter(&mut clause)?;
            } else if !clause.eat_one("COLUMN INDEX KEY") {
                clause.eat_any("TO AS");
                name = self.name(&mut clause)?;
            }
        }
        self.tables.insert(name, table);
        Ok(())
    }

    fn drop(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        let what = words.next().map(|word| word.keyword()).unwrap_or_default();
        words.eat("IF EXISTS");
        match &*what {
            "TABLE" | "TABLES" => {
                for mut item in words.rest_as_list()? {
                    self.tables.remove(&self.name(&mut item)?);
                }
            }
            "DATABASE" | "SCHEMA" => {
                let database = words.name()?;
                self.tables.retain(|name, _| name.0 != database);
            }
            "INDEX" => {
                let index = words.name()?;
                words.eat("ON");
                let name = self.name(words)?;
                self.blocks(&name);
                self.tables.entry(name).and_modify(|table| table.drop_key(&index));
            }
            _ => {}
        }
        Ok(())
    }

    fn rename(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        words.eat("IF EXISTS");
        for mut pair in words.rest_as_list()? {
            let old = self.name(&mut pair)?;
            pair.eat("TO");
            self.blocks(&old);
            let (new, table) = (self.name(&mut pair)?, self.tables.remove(&old));
            self.tables.extend(table.map(|table| (new, table)));
        }
        Ok(())
    }

    fn set(&mut self, mut words: Words<'_>) {
        while let Some(word) = words.next() {
            match &*word.keyword() {
                // A dump restores these settings at its end, even if it has no comments.
                name @ ("OLD_CHARACTER_SET_CLIENT" | "OLD_UNIQUE_CHECKS") => {
                    self.has_header = true;
                    if words.at("=") {
                        self.saved_settings.insert(name.to_owned());
                    } else {
                        self.saved_settings.remove(name);
                    }
                }
                "DEFAULT_STORAGE_ENGINE" | "STORAGE_ENGINE" if words.eat("=") => {
                    self.default_engine =
                        words.name().ok().filter(|name| !name.eq_ignore_ascii_case("DEFAULT"));
                }
                _ => {}
            }
        }
    }

    /// A dump locks each table while it fills it. That is not the application's lock.
    fn lock(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        words.next();
        let table = self.tables.get(&self.name(words)?);
        let fills = table.map_or(self.has_header, |table| table.rows == 0)
            && words.eat("WRITE")
            && words.next().is_none();
        if !fills {
            self.note(Rule::TableLock, None, outline(&self.text));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
