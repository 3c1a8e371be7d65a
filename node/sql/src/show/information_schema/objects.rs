//! The tables of `information_schema` that describe databases, tables, columns and stored programs.

use super::Rows;
use crate::ddl::long;
use crate::ddl::routine::{Routine, word};
use crate::ddl::written::{default_shown, direction_word, extra, trigger_words, type_of, view_owner};
use crate::parse::complete::shown;
use crate::show::collected::Collected;
use crate::show::stored::{routine_context, security, time, trigger_context, written_in};
use crate::show::tables::{PRIVILEGES, collation_of, key_mark, kind, status_cells};
use crate::show::{Catalogue, Listed, NULL, row};
use crate::users::rights::Privilege;
use plait_store::{Collation, Column, ColumnType, Error, Form, Value};

pub fn schemata(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    let one = |(name, collation): (String, Collation)| {
        row!["def", name, collation.charset(), collation, NULL, false]
    };
    Collected::of(it.vars, it.databases().into_iter().map(one))
}

pub fn tables(it: &mut Catalogue<'_>, table: &Listed) -> Rows {
    vec![[row!["def", &table.database, &table.name, kind(table)], status_cells(it, table)].concat()]
}

pub fn views(it: &mut Catalogue<'_>, Listed { database, name, info }: &Listed) -> Rows {
    if !info.is_view() {
        return Vec::new();
    }

    let query = it.vars.may(Privilege::SHOW_VIEW, database, Some(name));
    let query =
        query.map(|()| crate::bind::view::shown(it.store, &it.vars.client, &info.def)).unwrap_or_default();
    let (definer, security) = view_owner(&info.def, it.vars);
    let collation = info.def.collation;
    vec![row![
        "def",
        database,
        name,
        query,
        "NONE",
        false,
        definer,
        security,
        written_in(collation),
        collation
    ]]
}

pub fn columns(it: &mut Catalogue<'_>, Listed { database, name, info }: &Listed) -> Rows {
    let mut rows = Vec::new();
    for (at, column) in info.def.visible().iter().enumerate() {
        let default = default_shown(&info.def, at, it.vars);
        let mut row = row!["def", database, name, &column.name, at + 1, default, column.nullable];
        row.extend(type_cells(column));
        let generated = column.generated.as_ref().map(|generated| shown(&generated.text)).unwrap_or_default();
        row.extend(row![
            key_mark(&info.def, at),
            extra(&info.def, at),
            PRIVILEGES,
            &column.comment,
            generated,
            NULL
        ]);
        rows.push(row);
    }
    rows
}

/// As in MySQL 8, an integer shows its width only if that has a meaning. Migration tools compare this text with their own.
fn without_width(name: String) -> String {
    let keeps_width = name == "tinyint(1)" || name.ends_with("zerofill");
    match name.splitn(3, ['(', ')']).collect::<Vec<_>>()[..] {
        [kind, _, rest] if (kind.ends_with("int") || kind == "year") && !keeps_width => {
            format!("{kind}{rest}")
        }
        _ => name,
    }
}

/// The nine cells that describe a type: from `DATA_TYPE` to the whole type.
fn type_cells(column: &Column) -> Vec<Value> {
    let (name, collation) = (without_width(type_of(column)), collation_of(column));
    let (chars, bytes) = match column.kind {
        _ if matches!(column.form, Form::Json | Form::Geometry { .. }) => (None, None),
        ColumnType::Text { chars_max } if long(column.kind) || column.form == Form::Tiny => {
            (Some(chars_max), Some(chars_max))
        }
        ColumnType::Text { chars_max } => {
            let chars =
                chars_max.saturating_sub(column.members.as_ref().is_some_and(|members| members.set).into());
            (Some(chars), Some(chars * column.collation.charset().bytes_max()))
        }
        ColumnType::Bytes { bytes_max } => (Some(bytes_max), Some(bytes_max)),
        _ => (None, None),
    };
    let (digits, scale) = match (column.kind, column.form) {
        (_, Form::Year) => (None, None),
        (_, Form::Bit(bits)) => (Some(bits), None),
        (ColumnType::Decimal { digits, scale }, _) | (_, Form::Scaled { digits, scale }) => {
            (Some(digits), Some(scale))
        }
        (ColumnType::Int { bits }, _) => (Some((i64::MAX >> (64 - bits)).ilog10() as u8 + 1), Some(0)),
        (ColumnType::UInt { bits }, _) => (Some((u64::MAX >> (64 - bits)).ilog10() as u8 + 1), Some(0)),
        (ColumnType::Float, _) => (Some(12), None),
        (ColumnType::Double, _) => (Some(22), None),
        _ => (None, None),
    };
    let timed = column.kind.is_time()
        || matches!(column.kind, ColumnType::DateTime { .. } | ColumnType::Timestamp { .. });
    let [digits, scale, fraction] =
        [digits, scale, timed.then(|| column.kind.fraction())].map(|n| n.map(u32::from));
    let plain = name.split(['(', ' ']).next();
    row![plain, chars, bytes, digits, scale, fraction, collation.map(Collation::charset), collation, &name]
}

pub fn triggers(it: &mut Catalogue<'_>, table @ Listed { database, name, info }: &Listed) -> Rows {
    let mut rows = Vec::new();
    for (at, trigger) in it.triggers(table).iter().enumerate() {
        let (timing, event) = trigger_words(trigger);
        let order =
            info.def.triggers[..=at].iter().filter(|other| trigger_words(other) == (timing, event)).count();
        let mut row =
            row!["def", database, &trigger.name, event, "def", database, name, order, NULL, &trigger.body];
        row.extend(row!["ROW", timing, NULL, NULL, "OLD", "NEW", NULL, &trigger.sql_mode, &trigger.definer]);
        rows.push([row, trigger_context(&info.def, trigger)].concat());
    }
    rows
}

fn all_routines(it: &Catalogue<'_>) -> impl Iterator<Item = Routine> {
    it.routines(true).chain(it.routines(false))
}

pub fn routines(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    let one = |routine: &Routine| {
        let mut row = row![&routine.name, "def", &routine.database, &routine.name, word(routine.function)];
        row.extend(
            routine.returns.as_ref().map_or_else(|| [row![""], vec![Value::Null; 8]].concat(), type_cells),
        );
        row.extend(row![
            "SQL",
            &routine.body,
            NULL,
            "SQL",
            "SQL",
            routine.deterministic,
            routine.access,
            NULL
        ]);
        row.extend(row![security(routine), time(it, routine.created), time(it, routine.modified)]);
        row.extend(row![routine.sql_mode.to_string(), &routine.comment, &routine.definer]);
        [row, routine_context(routine)].concat()
    };
    Collected::of(it.vars, all_routines(it).map(|routine| one(&routine)))
}

pub fn parameters(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    let mut rows = Collected::new(it.vars);
    for routine in all_routines(it) {
        let returned = routine.returns.iter().map(|column| (row![0, NULL, NULL], column));
        let params = routine.params.iter().zip(1_i64..);
        let params = params
            .map(|((direction, column), at)| (row![at, direction_word(*direction), &column.name], column));
        for (own, column) in returned.chain(params) {
            let name = row!["def", &routine.database, &routine.name];
            rows.extend([[name, own, type_cells(column), row![word(routine.function)]].concat()])?;
        }
    }
    Ok(rows)
}
