//! Databases: which exist, their default collations, and the statements that create, alter and drop them.
//!
//! A database is an object of the catalogue, whose value is its collation's number. The home database, which the
//! configuration names, exists from the start and has the server's collation, until a statement alters or drops it.

use crate::ddl::alter::Planner;
use crate::ddl::{check_name, refuse};
use crate::parse::stored::IfExists;
use crate::parse::types::Declared;
use crate::session::vars::{Vars, is_reserved};
use crate::show::information_schema;
use plait_store::objects::{Change, Edit, Kind, Name};
use plait_store::{Charset, Collation, Error, Op, Store};

fn object(vars: &Vars, name: &str) -> Name {
    Name::of_database((name != vars.home).then_some(name))
}

fn read(value: &[u8]) -> Option<Collation> {
    value.first_chunk().map(|id| Collation::of_id(u16::from_le_bytes(*id)).unwrap_or_default())
}

/// The default collation of a database in the newest state; `None` if there is no such database.
pub fn collation(store: &Store, vars: &Vars, name: &str) -> Option<Collation> {
    if name.eq_ignore_ascii_case(information_schema::NAME) || information_schema::is_mysql(vars, name) {
        return Some(Charset::Utf8mb3.default_collation());
    }
    match store.object(&object(vars, name), store.applied()).filter(|_| !name.is_empty()) {
        Some(value) => read(&value),
        None => (name == vars.home).then_some(vars.client.collation),
    }
}

/// Like [`collation`], but an unknown database is an error.
pub fn existing(store: &Store, vars: &Vars, name: &str) -> Result<Collation, Error> {
    collation(store, vars, name).ok_or_else(|| refuse(1049, "42000", format!("Unknown database '{name}'")))
}

/// All databases with their collations, sorted by name.
pub fn all(store: &Store, vars: &Vars) -> Vec<(String, Collation)> {
    let made = store.objects(Kind::Database, store.applied()).into_iter().map(|(name, _)| name.database);
    let mut names: Vec<String> = made.chain([vars.home.clone(), information_schema::NAME.into()]).collect();
    names.sort();
    names.dedup();
    names
        .into_iter()
        .filter_map(|name| collation(store, vars, &name).map(|collation| (name, collation)))
        .collect()
}

/// The edit that gives a database a collation, or with `None` drops it.
fn edit(it: &mut Planner<'_>, name: &str, collation: Option<Collation>) -> Result<Edit, Error> {
    if is_reserved(name) {
        return Err(it.vars.denied(name));
    }
    it.may_store(collation.unwrap_or_default())?;
    let object = object(it.vars, name);
    let missing = object.database.is_empty().then(Vec::new);
    let after = collation.map(|collation| collation.id().to_le_bytes().to_vec()).or(missing);
    Ok(Edit::of(object.clone(), it.txn.object(it.store, &object), after))
}

/// The part of an edit that makes it fail if a database is altered or dropped first.
pub fn unchanged(it: &mut Planner<'_>, name: &str) -> Change {
    let name = object(it.vars, name);
    let value = it.txn.object(it.store, &name);
    Change { name, before: value.clone(), after: value }
}

/// Makes an edit of a database drop its tables and routines.
fn emptying(it: &Planner<'_>, edit: Edit) -> Op {
    let empties = Some(edit.changes[0].name.database.clone());
    Op::Edit(Edit { empties, unchecked: !it.vars.foreign_checks(), ..edit })
}

pub fn create(
    it: &mut Planner<'_>,
    name: &str,
    if_exists: IfExists,
    declared: Declared,
) -> Result<Option<Op>, Error> {
    check_name(name, "database", 1102)?;
    let wanted = it.vars.defaults().resolve(declared, it.vars.server_collation())?;
    let edit = edit(it, name, Some(wanted))?;
    match (collation(it.store, it.vars, name), if_exists) {
        (None, _) => Ok(Some(Op::Edit(edit))),
        (Some(_), IfExists::Replace) => Ok(Some(emptying(it, edit))),
        (Some(_), _) => {
            let exists = refuse(1007, "HY000", format!("Can't create database '{name}'; database exists"));
            it.excused(if_exists == IfExists::Keep, exists)
        }
    }
}

pub fn alter(it: &mut Planner<'_>, name: Option<&str>, declared: Declared) -> Result<Option<Op>, Error> {
    let name = it.vars.database_or_selected(name)?.to_owned();
    let wanted = it.vars.defaults().resolve(declared, existing(it.store, it.vars, &name)?)?;
    Ok(Some(Op::Edit(edit(it, &name, Some(wanted))?)))
}

pub fn drop(it: &mut Planner<'_>, name: &str, if_exists: bool) -> Result<Option<Op>, Error> {
    let edit = edit(it, name, None)?;
    if collation(it.store, it.vars, name).is_none() {
        let missing = refuse(1008, "HY000", format!("Can't drop database '{name}'; database doesn't exist"));
        return it.excused(if_exists, missing);
    }
    Ok(Some(emptying(it, edit)))
}
