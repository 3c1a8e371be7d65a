//! Stored procedures and functions: how they are kept, and the statements that create, alter and drop them.
//!
//! A routine is an object of the catalogue. Its name is compared without regard to case.
//! Not here: running a routine.

use crate::ddl::alter::Planner;
use crate::ddl::column::typed;
use crate::ddl::written::{collation_clause, type_of};
use crate::ddl::{check_name, database, refuse};
use crate::parse::column::data_type;
use crate::parse::name::TableRef;
pub use crate::parse::stored::Direction;
use crate::parse::stored::{ACCESS, CreateRoutine, IfExists, Traits};
use crate::parse::text::{self, Modes};
use crate::session::mode::SqlMode;
use crate::session::vars::Vars;
use plait_base::Wall;
use plait_base::codec::{Reader, Writer};
use plait_store::objects::{Edit, Kind, Name};
use plait_store::{Collation, Column, Error, Op, Store, Txn, unicode};

#[derive(Debug, Clone)]
pub struct Routine {
    pub database: String,
    pub name: String,
    pub function: bool,
    pub params: Vec<(Direction, Column)>,
    /// `None` for a procedure.
    pub returns: Option<Column>,
    pub body: String,
    /// The mode under which the routine was created, and under which it runs.
    pub sql_mode: SqlMode,
    /// The collation of the body's literals.
    pub connection_collation: Collation,
    /// The collation of the body's variables that name none: the database's, when the routine was created.
    pub database_collation: Collation,
    /// `user@host`.
    pub definer: String,
    pub comment: String,
    pub deterministic: bool,
    /// One of [`ACCESS`].
    pub access: &'static str,
    /// True for `SQL SECURITY INVOKER`.
    pub invoker: bool,
    pub created: Wall,
    pub modified: Wall,
}

const DIRECTIONS: [Direction; 3] = [Direction::In, Direction::Out, Direction::InOut];

fn kind(function: bool) -> Kind {
    if function { Kind::Function } else { Kind::Procedure }
}

pub fn word(function: bool) -> &'static str {
    if function { "FUNCTION" } else { "PROCEDURE" }
}

pub fn object(vars: &Vars, database: &str, name: &str, function: bool) -> Name {
    let database = if database == vars.home { "" } else { database };
    Name { kind: kind(function), database: database.into(), name: unicode::lowercase(name) }
}

/// Looks up a routine in the newest catalogue.
pub fn routine(
    txn: &mut Txn,
    store: &Store,
    vars: &Vars,
    database: &str,
    name: &str,
    function: bool,
) -> Option<Routine> {
    Routine::decode(database, &txn.object(store, &object(vars, database, name, function))?)
}

/// All functions or all procedures.
pub fn all(store: &Store, vars: &Vars, function: bool) -> impl Iterator<Item = Routine> {
    let read = |(name, value): (Name, Vec<u8>)| {
        Routine::decode(if name.database.is_empty() { &vars.home } else { &name.database }, &value)
    };
    store.each_object(kind(function), store.applied()).filter_map(read)
}

pub fn missing(database: &str, name: &str, function: bool) -> Error {
    refuse(1305, "42000", format!("{} {database}.{name} does not exist", word(function)))
}

impl Routine {
    fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        let column = |w: &mut Writer, column: &Column| {
            w.str(&column.name).str(&(type_of(column) + &collation_clause(column)));
        };
        w.str(&self.name).varint(self.params.len() as u64);
        for (direction, param) in &self.params {
            column(w.u8(*direction as u8), param);
        }
        w.bool(self.function);
        self.returns.iter().for_each(|returns| column(&mut w, returns));
        w.str(&self.body).str(&self.sql_mode.to_string());
        w.u16(self.connection_collation.id()).u16(self.database_collation.id());
        w.str(&self.definer).str(&self.comment).bool(self.deterministic).str(self.access).bool(self.invoker);
        w.i64(self.created.0).i64(self.modified.0);
        w.0
    }

    fn decode(database: &str, value: &[u8]) -> Option<Routine> {
        let text = |r: &mut Reader<'_>| r.str("a part of a routine").ok().map(str::to_owned);
        let column = |r: &mut Reader<'_>| {
            let (name, mut tokens) = (text(r)?, text::whole(&text(r)?, Modes::default()).ok()?);
            Some(Column { name, ..data_type(&mut tokens.parser().ok()?).ok()? })
        };
        let r = &mut Reader::new(value);
        let (name, mut params) = (text(r)?, Vec::new());
        for _ in 0..r.count("the parameters of a routine").ok()? {
            params.push((*DIRECTIONS.get(usize::from(r.u8().ok()?))?, column(r)?));
        }
        let function = r.bool().ok()?;
        Some(Routine {
            database: database.to_owned(),
            name,
            function,
            params,
            returns: if function { Some(column(r)?) } else { None },
            body: text(r)?,
            sql_mode: SqlMode::parse(&text(r)?).ok()?,
            connection_collation: Collation::of_id(r.u16().ok()?)?,
            database_collation: Collation::of_id(r.u16().ok()?)?,
            definer: text(r)?,
            comment: text(r)?,
            deterministic: r.bool().ok()?,
            access: text(r).and_then(|access| ACCESS.into_iter().find(|known| *known == access))?,
            invoker: r.bool().ok()?,
            created: Wall(r.i64().ok()?),
            modified: Wall(r.i64().ok()?),
        })
    }

    fn set(&mut self, traits: &Traits) {
        if let Some(comment) = &traits.comment {
            self.comment.clone_from(comment);
        }
        self.deterministic = traits.deterministic.unwrap_or(self.deterministic);
        self.access = traits.access.unwrap_or(self.access);
        self.invoker = traits.invoker.unwrap_or(self.invoker);
    }
}

/// A routine's database, its object, and the object's value.
fn look_up(
    it: &mut Planner<'_>,
    name: &TableRef,
    function: bool,
) -> Result<(String, Name, Option<Vec<u8>>), Error> {
    let database = it.vars.split(&it.vars.table(name)?).0.to_owned();
    let object = object(it.vars, &database, &name.name, function);
    let value = it.txn.object(it.store, &object);
    Ok((database, object, value))
}

pub fn create(it: &mut Planner<'_>, made: &CreateRoutine) -> Result<Option<Op>, Error> {
    let (name, function) = (&made.name.name, made.returns.is_some());
    check_name(name, "routine", 1458)?;
    let (database, object, before) = look_up(it, &made.name, function)?;
    let outer = database::existing(it.store, it.vars, &database)?;
    let mut params: Vec<(Direction, Column)> = Vec::new();
    for (direction, written) in &made.params {
        if params.iter().any(|(_, other)| other.name.eq_ignore_ascii_case(&written.column.name)) {
            return Err(refuse(1330, "42000", format!("Duplicate parameter: {}", written.column.name)));
        }
        params.push((*direction, typed(written, outer, it.vars.defaults())?));
    }
    let mut routine = Routine {
        database,
        name: name.clone(),
        function,
        params,
        returns: made
            .returns
            .as_ref()
            .map(|written| typed(written, outer, it.vars.defaults()))
            .transpose()?,
        body: made.body.clone(),
        sql_mode: it.vars.mode().with_escapes(),
        connection_collation: it.vars.connection_collation(),
        database_collation: outer,
        definer: it.vars.definer(made.definer.as_ref()),
        comment: String::new(),
        deterministic: false,
        access: ACCESS[0],
        invoker: false,
        created: it.vars.now(it.ctx),
        modified: it.vars.now(it.ctx),
    };
    routine.set(&made.traits);
    if routine.sql_mode != it.vars.mode()
        && text::whole(&made.body, it.vars.text_modes())?.count("EXECUTE") > 0
    {
        return crate::bind::unsupported("a procedure with EXECUTE under NO_BACKSLASH_ESCAPES");
    }
    it.may_store(routine.connection_collation)?;
    for column in routine.params.iter().map(|(_, column)| column).chain(&routine.returns) {
        it.may_store(column.collation)?;
    }
    crate::program::Program::of_routine(&routine)?;
    if before.is_some() && made.if_exists != IfExists::Replace {
        let exists = refuse(1304, "42000", format!("{} {name} already exists", word(function)));
        return it.excused(made.if_exists == IfExists::Keep, exists);
    }
    let mut edit = Edit::of(object, before, Some(routine.encode()));
    edit.changes.push(database::unchanged(it, &routine.database));
    Ok(Some(Op::Edit(edit)))
}

pub fn alter(
    it: &mut Planner<'_>,
    name: &TableRef,
    function: bool,
    traits: &Traits,
) -> Result<Option<Op>, Error> {
    let (database, object, before) = look_up(it, name, function)?;
    let found = before.as_ref().and_then(|value| Routine::decode(&database, value));
    let mut routine = found.ok_or_else(|| missing(&database, &name.name, function))?;
    routine.set(traits);
    routine.modified = it.vars.now(it.ctx);
    Ok(Some(Op::Edit(Edit::of(object, before, Some(routine.encode())))))
}

pub fn drop(
    it: &mut Planner<'_>,
    name: &TableRef,
    function: bool,
    if_exists: bool,
) -> Result<Option<Op>, Error> {
    match look_up(it, name, function)? {
        (database, _, None) => it.excused(if_exists, missing(&database, &name.name, function)),
        (_, object, before) => Ok(Some(Op::Edit(Edit::of(object, before, None)))),
    }
}
