//! The parts of a table's definition that the rules need, as CREATE TABLE, ALTER TABLE and INSERT change them.

use super::Name;
use super::words::{CUT_OFF, Words};
use crate::ops::risks::schema::{Key, Table, integer_max};

#[derive(Default, Clone)]
pub struct Definition {
    /// `None` means InnoDB.
    pub engine: Option<String>,
    /// See [`Table::former`].
    pub former: Option<String>,
    pub columns: Vec<Column>,
    /// The names of columns are in lower case in both kinds of keys.
    pub primary: Vec<String>,
    /// The name and the columns of each UNIQUE key that has whole columns.
    pub uniques: Vec<(String, Vec<String>)>,
    pub next_id: u64,
    pub rows: u64,
    /// Size of the rows' text.
    pub bytes: u64,
}

#[derive(Clone)]
pub struct Column {
    name: String,
    is_not_null: bool,
    is_counter: bool,
    /// The largest value, if it is an integer.
    max: Option<u64>,
}

/// Reads the columns of a key, each with whether the key has all of its value.
fn key_parts(words: &mut Words<'_>) -> Result<Vec<(String, bool)>, String> {
    words.find(|word| word.is("("));
    let part = |mut part: Words<'_>| (part.name().unwrap_or_default().to_lowercase(), !part.at("("));
    Ok(words.enclosed_list()?.into_iter().map(part).collect())
}

impl Definition {
    pub fn table(self, (database, name): Name) -> Table {
        let is_not_null = |name: &String| self.column(name).is_some_and(|at| self.columns[at].is_not_null);
        let key = match () {
            () if !self.primary.is_empty() => Key::Primary,
            () if self.uniques.iter().any(|(_, columns)| columns.iter().all(is_not_null)) => Key::Unique,
            () => Key::None,
        };
        let counter =
            self.columns.iter().find(|it| it.is_counter).and_then(|it| Some((it.name.clone(), it.max?)));
        Table {
            database,
            name,
            engine: self.engine,
            former: self.former,
            key,
            rows: self.rows,
            counter,
            next_id: self.next_id,
        }
    }

    fn column(&self, name: &str) -> Option<usize> {
        let name = name.to_lowercase();
        self.columns.iter().position(|column| column.name.to_lowercase() == name)
    }

    /// Reads what follows the name in CREATE TABLE.
    pub fn create(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        if !words.at("( SELECT") && words.eat("(") {
            words.enclosed_list()?.iter_mut().try_for_each(|element| self.element(element))?;
        } else if !words.clone().any(|word| word.is("SELECT")) {
            return Err("it has no columns; the file may be cut off".into());
        }
        self.options(words)
    }

    fn options(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        while let Some(word) = words.next_outside()?.filter(|word| !word.is("SELECT")) {
            words.eat("=");
            match &*word.keyword() {
                "ENGINE" | "TYPE" => {
                    let earlier = self.engine.replace(words.name()?);
                    self.former = earlier
                        .filter(|engine| self.rows > 0 && !engine.eq_ignore_ascii_case("InnoDB"))
                        .or(self.former.take());
                }
                "AUTO_INCREMENT" => {
                    self.next_id = self.next_id.max(words.next().and_then(|it| it.number()).unwrap_or(0))
                }
                "CREATE" | "INSERT" | "ALTER" | "DROP" => {
                    return Err("a semicolon is missing at its end".into());
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Reads a column, a key or a constraint.
    fn element(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        let mut symbol = None;
        if words.eat("CONSTRAINT") && !words.clone().eat_one("PRIMARY UNIQUE FOREIGN CHECK") {
            words.eat("IF NOT EXISTS");
            symbol = Some(words.name()?);
        }
        if words.eat("PRIMARY") {
            self.primary = key_parts(words)?.into_iter().map(|(column, _)| column).collect();
        } else if words.eat("UNIQUE") {
            words.eat_any("KEY INDEX IF NOT EXISTS");
            let name = words.clone().name().ok().filter(|_| !words.at("USING"));
            self.unique(name.or(symbol), words)?;
        } else if !words.eat_one("KEY INDEX FULLTEXT SPATIAL FOREIGN CHECK PARTITION")
            && !words.eat("PERIOD FOR")
        {
            self.define(None, words)?;
        }
        Ok(())
    }

    /// Adds a UNIQUE key, whose list of columns comes next.
    pub fn unique(&mut self, name: Option<String>, words: &mut Words<'_>) -> Result<(), String> {
        let parts = key_parts(words)?;
        if parts.iter().all(|(_, is_whole)| *is_whole) {
            let columns: Vec<String> = parts.into_iter().map(|(column, _)| column).collect();
            self.uniques.push((name.unwrap_or_else(|| columns[0].clone()), columns));
        }
        Ok(())
    }

    pub fn drop_key(&mut self, name: &str) {
        if name.eq_ignore_ascii_case("PRIMARY") {
            self.primary.clear();
        }
        self.uniques.retain(|(known, _)| !known.eq_ignore_ascii_case(name));
    }

    /// Reads a column. It replaces the column with the name `old`, if there is one.
    fn define(&mut self, old: Option<String>, words: &mut Words<'_>) -> Result<(), String> {
        let (name, kind) = (words.name()?, words.name()?);
        let is_serial = kind.eq_ignore_ascii_case("SERIAL");
        let [mut is_unsigned, mut is_not_null, mut is_counter, mut is_unique] = [is_serial; 4];
        while let Some(word) = words.next_outside()? {
            match &*word.keyword() {
                "UNSIGNED" | "ZEROFILL" => is_unsigned = true,
                "NOT" => is_not_null |= words.eat("NULL"),
                "AUTO_INCREMENT" => (is_counter, is_not_null) = (true, true),
                "SERIAL" if words.eat("DEFAULT") => [is_not_null, is_counter, is_unique] = [true; 3],
                "UNIQUE" => {
                    is_unique = true;
                    words.eat("KEY");
                }
                "KEY" => self.primary = vec![name.to_lowercase()],
                _ => {}
            }
        }
        self.uniques.extend(is_unique.then(|| (name.clone(), vec![name.to_lowercase()])));
        let column = Column { name, is_not_null, is_counter, max: integer_max(&kind, is_unsigned) };
        let Some(at) = old.and_then(|old| self.column(&old)) else {
            self.columns.push(column);
            return Ok(());
        };
        let (old, new) = (self.columns[at].name.to_lowercase(), column.name.to_lowercase());
        let parts = self.uniques.iter_mut().flat_map(|key| &mut key.1).chain(&mut self.primary);
        parts.filter(|part| **part == old).for_each(|part| part.clone_from(&new));
        self.columns[at] = column;
        Ok(())
    }

    /// Reads one clause of ALTER TABLE.
    pub fn alter(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        let before = words.clone();
        let verb = words.next().map(|word| word.keyword()).unwrap_or_default();
        words.eat_any("COLUMN IF NOT EXISTS");
        match &*verb {
            "ADD" if words.eat("(") => words.enclosed_list()?.iter_mut().try_for_each(|it| self.element(it)),
            "ADD" if words.at("SYSTEM VERSIONING") => Ok(()),
            "ADD" => self.element(words),
            "MODIFY" => self.define(words.clone().name().ok(), words),
            "CHANGE" => self.define(Some(words.name()?), words),
            "DROP" if words.at("PRIMARY") || words.eat_one("INDEX KEY CONSTRAINT") => {
                words.eat("IF EXISTS");
                words.name().map(|name| self.drop_key(&name))
            }
            "DROP" => {
                let name = words.name()?.to_lowercase();
                self.columns.retain(|column| column.name.to_lowercase() != name);
                self.primary.retain(|column| *column != name);
                Ok(())
            }
            "ALTER" | "ORDER" => Ok(()),
            _ => self.options(&mut before.clone()),
        }
    }

    /// Counts the rows that follow the table's name in an INSERT, and notes their highest id.
    pub fn insert(&mut self, words: &mut Words<'_>) -> Result<(), String> {
        // The counter may be declared after the rows, but then its value is, too.
        let mut id_at = self.columns.iter().position(|column| column.is_counter);
        self.bytes += words.bytes_left() as u64;
        if !words.at("( SELECT") && words.eat("(") {
            let is_counter = |item: &mut Words<'_>| item.name().is_ok_and(|name| self.column(&name) == id_at);
            id_at = words.enclosed_list()?.iter_mut().position(is_counter).filter(|_| id_at.is_some());
        }
        self.rows += u64::from(words.at("SET"));
        let mut has_more = words.eat_one("VALUES VALUE");
        while has_more {
            words.eat("ROW");
            if !words.eat("(") {
                return Err(CUT_OFF.into());
            }
            for at in 0.. {
                let (mut cell, end) = words.item()?;
                if let Some(id) = (Some(at) == id_at).then(|| cell.next()?.number()).flatten() {
                    self.next_id = self.next_id.max(id.saturating_add(1));
                }
                if end.ok_or(CUT_OFF)? == b')' {
                    break;
                }
            }
            self.rows += 1;
            has_more = words.eat(",");
        }
        if words.clone().eat_one("CREATE ALTER DROP") {
            Err("a semicolon is missing at its end".into())
        } else {
            Ok(())
        }
    }
}
