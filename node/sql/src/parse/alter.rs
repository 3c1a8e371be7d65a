//! The grammar of ALTER TABLE, CREATE INDEX and DROP INDEX.

use crate::parse::column::{ColumnSyntax, DefaultValue, column, default_value};
use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::name::TableRef;
use crate::parse::table::{Element, Options, at_constraint, element, key_head, key_kind, key_tail};
use crate::parse::types::Declared;
use plait_store::Error;
use sqlparser::parser::Parser;

#[derive(Debug)]
pub struct AlterTable {
    pub table: TableRef,
    pub if_exists: bool,
    /// True for CREATE INDEX and DROP INDEX, which need another privilege.
    pub is_index_statement: bool,
    /// True if the statement has the clause FORCE.
    pub forces: bool,
    /// The first ALGORITHM or LOCK that forbids a copy of the table.
    pub without_copy: Option<String>,
    pub changes: Vec<Change>,
    pub options: Options,
}

/// One clause of ALTER TABLE.
#[derive(Debug)]
pub enum Change {
    AddColumn {
        column: Box<ColumnSyntax>,
        if_not_exists: bool,
        position: Option<Position>,
    },
    /// Adds a key or a constraint.
    Add(Element),
    /// CHANGE or MODIFY.
    Redefine {
        old: String,
        column: Box<ColumnSyntax>,
        if_exists: bool,
        position: Option<Position>,
    },
    Drop {
        what: Dropped,
        name: String,
        if_exists: bool,
    },
    /// Sets or drops the default of a column.
    Default {
        column: String,
        value: Option<DefaultValue>,
    },
    RenameColumn {
        old: String,
        new: String,
    },
    RenameIndex {
        old: String,
        new: String,
    },
    Rename(TableRef),
    /// `CONVERT TO CHARACTER SET`.
    Convert(Declared),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dropped {
    Column,
    Index,
    Foreign,
    /// A key, a foreign key or a CHECK condition.
    Constraint,
}

#[derive(Debug)]
pub enum Position {
    First,
    After(String),
}

impl AlterTable {
    fn of(table: TableRef, changes: Vec<Change>) -> AlterTable {
        AlterTable {
            table,
            if_exists: false,
            is_index_statement: !changes.is_empty(),
            forces: false,
            without_copy: None,
            changes,
            options: Options::default(),
        }
    }
}

/// Reads what follows ALTER TABLE.
pub fn alter_table(p: &mut Parser<'_>) -> Result<AlterTable, Error> {
    let if_exists = p.eat("IF EXISTS");
    let mut it = AlterTable { if_exists, ..AlterTable::of(p.table()?, Vec::new()) };
    if !p.at_end() {
        p.list(|p| clause(p, &mut it))?;
    }
    // Partitioning follows the clauses without a comma.
    it.options.eat(p)?;
    Ok(it)
}

/// Reads what follows CREATE in CREATE INDEX.
pub fn create_index(p: &mut Parser<'_>) -> Result<AlterTable, Error> {
    let kind = key_kind(p)?;
    p.want("INDEX")?;
    let mut key = key_head(p, kind)?;
    p.want("ON")?;
    let table = p.table()?;
    key_tail(p, &mut key)?;
    while manner(p)?.is_some() {}
    Ok(AlterTable::of(table, vec![Change::Add(Element::Key(key))]))
}

/// Reads what follows DROP INDEX.
pub fn drop_index(p: &mut Parser<'_>) -> Result<AlterTable, Error> {
    let (if_exists, name) = (p.eat("IF EXISTS"), p.name()?);
    p.want("ON")?;
    let table = p.table()?;
    while manner(p)?.is_some() {}
    Ok(AlterTable::of(table, vec![Change::Drop { what: Dropped::Index, name, if_exists }]))
}

/// Takes ALGORITHM or LOCK. Plait has one way to alter a table, and it needs no lock.
fn manner(p: &mut Parser<'_>) -> Result<Option<String>, Error> {
    let Some(option) = p.eat_one(&["ALGORITHM", "LOCK"]) else { return Ok(None) };
    p.eat_sign('=');
    Ok(Some(format!("{option}={}", p.name()?.to_ascii_uppercase())))
}

fn clause(p: &mut Parser<'_>, it: &mut AlterTable) -> Result<(), Error> {
    let second = |word: &str| p.word_at(1).is_some_and(|second| second.eq_ignore_ascii_case(word));
    if second("PARTITION") || p.at("REMOVE PARTITIONING") {
        return unsupported("PARTITION BY");
    }
    if p.at("ADD SYSTEM VERSIONING") || p.at("DROP SYSTEM VERSIONING") {
        return unsupported("SYSTEM VERSIONING");
    }
    if let Some(what) = p.eat_one(&["ORDER BY", "DISCARD TABLESPACE", "IMPORT TABLESPACE"]) {
        return unsupported(format!("ALTER TABLE … {what}"));
    }
    if p.eat("FORCE") {
        it.forces = true;
        return Ok(());
    }
    // As in InnoDB, none of these changes the table.
    if p.eat_one(&["DISABLE KEYS", "ENABLE KEYS"]).is_some() {
        return Ok(());
    }
    if let Some(manner) = manner(p)? {
        let forbids_copy = matches!(&*manner, "ALGORITHM=INSTANT" | "ALGORITHM=INPLACE" | "LOCK=NONE");
        it.without_copy = it.without_copy.take().or(forbids_copy.then_some(manner));
        return Ok(());
    }
    match p.eat_one(&["ADD", "DROP", "MODIFY", "CHANGE", "ALTER", "RENAME", "CONVERT TO"]) {
        Some("ADD") => it.changes.extend(add(p)?),
        Some("DROP") => it.changes.push(drop(p)?),
        Some("ALTER") => it.changes.extend(alter(p)?),
        Some("RENAME") => it.changes.push(rename(p)?),
        Some("CONVERT TO") => {
            let mut declared = Declared::default();
            if !declared.eat(p)? {
                return Err(p.unexpected("CHARACTER SET"));
            }
            declared.eat(p)?;
            it.changes.push(Change::Convert(declared));
        }
        Some(word) => {
            p.eat("COLUMN");
            let if_exists = p.eat("IF EXISTS");
            let old = if word == "CHANGE" { Some(p.name()?) } else { None };
            let column = Box::new(column(p)?);
            let old = old.unwrap_or_else(|| column.written.column.name.clone());
            it.changes.push(Change::Redefine { old, column, if_exists, position: position(p)? });
        }
        None if it.options.eat(p)? => while it.options.eat(p)? {},
        None => return Err(p.unexpected("a change of the table")),
    }
    Ok(())
}

fn position(p: &mut Parser<'_>) -> Result<Option<Position>, Error> {
    Ok(match p.eat_one(&["FIRST", "AFTER"]) {
        Some("FIRST") => Some(Position::First),
        Some(_) => Some(Position::After(p.name()?)),
        None => None,
    })
}

fn add(p: &mut Parser<'_>) -> Result<Vec<Change>, Error> {
    if at_constraint(p) {
        return Ok(vec![Change::Add(element(p)?)]);
    }
    p.eat("COLUMN");
    let if_not_exists = p.eat("IF NOT EXISTS");
    if !p.sign_at(0, '(') {
        return Ok(vec![Change::AddColumn {
            column: Box::new(column(p)?),
            if_not_exists,
            position: position(p)?,
        }]);
    }
    p.group(|p| {
        Ok(match element(p)? {
            Element::Column(column) => Change::AddColumn { column, if_not_exists, position: None },
            other => Change::Add(other),
        })
    })
}

fn drop(p: &mut Parser<'_>) -> Result<Change, Error> {
    if p.eat("PRIMARY KEY") {
        return Ok(Change::Drop {
            what: Dropped::Index,
            name: plait_store::PRIMARY.into(),
            if_exists: false,
        });
    }
    let what = match p.eat_one(&["INDEX", "KEY", "FOREIGN KEY", "CONSTRAINT", "CHECK", "COLUMN"]) {
        Some("INDEX" | "KEY") => Dropped::Index,
        Some("FOREIGN KEY") => Dropped::Foreign,
        Some("CONSTRAINT" | "CHECK") => Dropped::Constraint,
        _ => Dropped::Column,
    };
    let (if_exists, name) = (p.eat("IF EXISTS"), p.name()?);
    p.eat_one(&["RESTRICT", "CASCADE"]);
    Ok(Change::Drop { what, name, if_exists })
}

fn alter(p: &mut Parser<'_>) -> Result<Option<Change>, Error> {
    if let Some(what) = p.eat_one(&["INDEX", "KEY", "CHECK", "CONSTRAINT"]) {
        return unsupported(format!("ALTER TABLE … ALTER {what}"));
    }
    p.eat("COLUMN");
    let column = p.name()?;
    match p.eat_one(&["SET DEFAULT", "DROP DEFAULT", "SET VISIBLE", "SET INVISIBLE"]) {
        Some("SET DEFAULT") => Ok(Some(Change::Default { column, value: Some(default_value(p)?) })),
        Some("DROP DEFAULT") => Ok(Some(Change::Default { column, value: None })),
        Some("SET VISIBLE") => Ok(None),
        Some(_) => unsupported("the column option INVISIBLE"),
        None => Err(p.unexpected("SET DEFAULT or DROP DEFAULT")),
    }
}

fn rename(p: &mut Parser<'_>) -> Result<Change, Error> {
    let Some(what) = p.eat_one(&["COLUMN", "INDEX", "KEY"]) else {
        p.eat_one(&["TO", "AS"]);
        return p.table().map(Change::Rename);
    };
    let old = p.name()?;
    p.want("TO")?;
    let new = p.name()?;
    Ok(if what == "COLUMN" { Change::RenameColumn { old, new } } else { Change::RenameIndex { old, new } })
}
