//! Formats definitions as SQL, in MySQL's style: types, literals, SHOW CREATE TABLE.
//!
//! Parsing the output gives the same definition again. Dumps rely on this.

use crate::bind::marks::{Purpose, needed_rules};
use crate::ddl::routine::{Direction, Routine, word};
use crate::ddl::{LONGTEXT, MEDIUMTEXT, TEXT, long};
use crate::parse::complete::shown;
use crate::parse::stored::ACCESS;
use crate::session::vars::Vars;
use plait_store::value::geometry::SHAPES;
use plait_store::{
    Check, Collation, Column, ColumnType, Event, Form, IndexDef, IndexPart, Store, TableDef, Trigger, Value,
    foreign, fulltext, names,
};
use std::fmt::Write as _;

/// Name of a type, as in MariaDB.
fn type_name(kind: ColumnType, form: Form) -> String {
    let width = |own: u8| if let Form::Width(width) = form { width } else { own };
    match form {
        Form::Json => return "json".into(),
        Form::Geometry { shape, .. } => {
            return SHAPES.get(usize::from(shape)).unwrap_or(&SHAPES[0]).to_string();
        }
        Form::Year => return "year(4)".into(),
        Form::Bit(bits) => return format!("bit({bits})"),
        _ => {}
    }
    match kind {
        ColumnType::Int { bits: 8 } => format!("tinyint({})", width(4)),
        ColumnType::Int { bits: 16 } => format!("smallint({})", width(6)),
        ColumnType::Int { bits: 24 } => format!("mediumint({})", width(9)),
        ColumnType::Int { bits: 32 } => format!("int({})", width(11)),
        ColumnType::Int { .. } => format!("bigint({})", width(20)),
        ColumnType::UInt { bits } => {
            let own = match bits {
                8 => 3,
                16 => 5,
                24 => 8,
                32 => 10,
                _ => 20,
            };
            format!("{} unsigned", type_name(ColumnType::Int { bits }, Form::Width(width(own))))
        }
        ColumnType::Text { chars_max } if form == Form::Fixed => format!("char({chars_max})"),
        ColumnType::Bytes { bytes_max } if form == Form::Fixed => format!("binary({bytes_max})"),
        ColumnType::Text { .. } if form == Form::Tiny => "tinytext".into(),
        ColumnType::Bytes { .. } if form == Form::Tiny => "tinyblob".into(),
        ColumnType::Text { chars_max: LONGTEXT } => "longtext".into(),
        ColumnType::Text { chars_max: MEDIUMTEXT } => "mediumtext".into(),
        ColumnType::Text { chars_max: TEXT } => "text".into(),
        ColumnType::Text { chars_max } => format!("varchar({chars_max})"),
        ColumnType::Bytes { bytes_max: LONGTEXT } => "longblob".into(),
        ColumnType::Bytes { bytes_max: MEDIUMTEXT } => "mediumblob".into(),
        ColumnType::Bytes { bytes_max: TEXT } => "blob".into(),
        ColumnType::Bytes { bytes_max } => format!("varbinary({bytes_max})"),
        ColumnType::Decimal { digits, scale } => format!("decimal({digits},{scale})"),
        ColumnType::Double | ColumnType::Float => {
            let name = if kind == ColumnType::Float { "float" } else { "double" };
            match form {
                Form::Scaled { digits, scale } => format!("{name}({digits},{scale})"),
                _ => name.into(),
            }
        }
        ColumnType::DateTime { digits: 0 } => "datetime".into(),
        ColumnType::DateTime { digits } => format!("datetime({digits})"),
        ColumnType::Timestamp { digits: 0 } => "timestamp".into(),
        ColumnType::Timestamp { digits } => format!("timestamp({digits})"),
        ColumnType::Date => "date".into(),
        ColumnType::Time => "time".into(),
        ColumnType::PreciseTime { digits } => format!("time({digits})"),
    }
}

/// The complete type of a column.
pub fn type_of(column: &Column) -> String {
    let Some(members) = &column.members else {
        let marks = [(column.unsigned, " unsigned"), (column.zerofill, " zerofill")];
        return marks
            .iter()
            .filter(|(set, _)| *set)
            .fold(type_name(column.kind, column.form), |name, (_, mark)| name + mark);
    };
    let names: Vec<_> = members.names.iter().map(|name| text(name)).collect();
    format!("{}({})", if members.set { "set" } else { "enum" }, names.join(","))
}

/// ` CHARACTER SET … COLLATE …` for a text column, and nothing for other types.
pub fn collation_clause(column: &Column) -> String {
    if !matches!(column.kind, ColumnType::Text { .. }) || column.form == Form::Json {
        return String::new();
    }
    format!(" CHARACTER SET {} COLLATE {}", column.collation.charset().name(), column.collation.name())
}

pub fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Formats a text as a single-line SQL literal.
pub fn text(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('\'');
    for c in text.chars() {
        match c {
            '\'' => out += "''",
            '\\' => out += "\\\\",
            '\n' => out += "\\n",
            '\r' => out += "\\r",
            '\0' => out += "\\0",
            c => out.push(c),
        }
    }
    out.push('\'');
    out
}

fn comment(comment: &str, sign: &str) -> String {
    if comment.is_empty() { String::new() } else { format!(" COMMENT{sign}{}", text(comment)) }
}

/// A value as a literal.
fn literal(value: &Value) -> String {
    match value {
        // Write ASCII bytes as a string. In hex, an empty value would be `0x`, which MariaDB reads as a name.
        Value::Bytes(bytes) if bytes.is_ascii() => text(&String::from_utf8_lossy(bytes)),
        Value::Null => "NULL".into(),
        Value::Int(_) | Value::UInt(_) | Value::Dec(_) | Value::Double(_) => format!("'{value}'"),
        Value::Text(value) => text(value),
        Value::Bytes(bytes) => bytes.iter().fold("0x".to_owned(), |mut out, byte| {
            let _ = write!(out, "{byte:02X}");
            out
        }),
    }
}

/// Formats `CURRENT_TIMESTAMP` with the fractional-second precision of `kind`.
fn now(kind: ColumnType) -> String {
    match kind {
        ColumnType::DateTime { digits } | ColumnType::Timestamp { digits } if digits > 0 => {
            format!("CURRENT_TIMESTAMP({digits})")
        }
        _ => "CURRENT_TIMESTAMP".to_owned(),
    }
}

/// A column's constant default as this session sees it. The text of a BIT is a literal already.
fn default_value(column: &Column, vars: &Vars) -> Option<Value> {
    Some(match (column.default.as_ref()?, column.kind, column.form) {
        (Value::Text(utc), ColumnType::Timestamp { .. }, _) => Value::Text(vars.zone().to_local(utc)),
        (Value::Int(bits), _, Form::Bit(_)) => Value::Text(format!("b'{bits:b}'")),
        (Value::UInt(bits), _, Form::Bit(_)) => Value::Text(format!("b'{bits:b}'")),
        (value, ..) => value.clone(),
    })
}

/// Default of a column in DESCRIBE; `None` is NULL.
pub fn default_shown(def: &TableDef, at: usize, vars: &Vars) -> Option<String> {
    let column = &def.columns[at];
    if def.stamps.iter().any(|stamp| stamp.column == at && stamp.default) {
        return Some(now(column.kind));
    }
    column.default_expr.as_deref().map(shown).or_else(|| {
        default_value(column, vars).map(|value| match value {
            Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            other => other.to_string(),
        })
    })
}

/// The column "Extra" of DESCRIBE.
pub fn extra(def: &TableDef, at: usize) -> String {
    let column = &def.columns[at];
    match &column.generated {
        Some(generated) => format!("{} GENERATED", if generated.stored { "STORED" } else { "VIRTUAL" }),
        None if def.auto_increment == Some(at) => "auto_increment".into(),
        None if def.stamps.iter().any(|stamp| stamp.column == at && stamp.on_update) => {
            format!("on update {}", now(column.kind))
        }
        None if column.default_expr.is_some() => "DEFAULT_GENERATED".into(),
        None => String::new(),
    }
}

/// A stored expression as a statement defines it again.
fn expression(def: &TableDef, text: &str, purpose: Purpose) -> String {
    match needed_rules(def, text, purpose) {
        Some(rules) => format!("/*{}*/ {}", rules.comment(), shown(text)),
        None => shown(text),
    }
}

fn column_line(def: &TableDef, at: usize, vars: &Vars) -> String {
    let column = &def.columns[at];
    let mut line = format!("{} {}", quoted(&column.name), type_of(column));
    if column.collation != def.collation {
        line += &collation_clause(column);
    }
    if let Some(generated) = &column.generated {
        line += &format!(
            " GENERATED ALWAYS AS ({}) {}",
            expression(def, &generated.text, Purpose::Generated(at)),
            if generated.stored { "STORED" } else { "VIRTUAL" }
        );
    }
    if !column.nullable {
        line += " NOT NULL";
    } else if matches!(column.kind, ColumnType::Timestamp { .. }) && column.generated.is_none() {
        // Old servers treat a TIMESTAMP column as NOT NULL unless it is explicitly declared NULL.
        line += " NULL";
    }
    if let Form::Geometry { srid: Some(srid), .. } = column.form {
        // MariaDB skips comments for MySQL 8.
        line += &format!(" /*!80003 SRID {srid} */");
    }
    let stamp = def.stamps.iter().find(|stamp| stamp.column == at);
    match (&column.default_expr, default_value(column, vars)) {
        _ if stamp.is_some_and(|stamp| stamp.default) => line += &format!(" DEFAULT {}", now(column.kind)),
        (Some(computed), _) => {
            line += &format!(" DEFAULT ({})", expression(def, computed, Purpose::Default(at)))
        }
        (_, Some(bits)) if matches!(column.form, Form::Bit(_)) => line += &format!(" DEFAULT {bits}"),
        (_, Some(value)) => line += &format!(" DEFAULT {}", literal(&value)),
        // MySQL omits `DEFAULT NULL` for TEXT and BLOB.
        _ if column.nullable && !long(column.kind) && column.generated.is_none() => line += " DEFAULT NULL",
        _ => {}
    }
    if stamp.is_some_and(|stamp| stamp.on_update) {
        line += &format!(" ON UPDATE {}", now(column.kind));
    }
    if def.auto_increment == Some(at) {
        line += " AUTO_INCREMENT";
    }
    line += &comment(&column.comment, " ");
    for check in def.checks.iter().filter(|check| check.column == Some(at) && !has_own_name(def, check)) {
        line += &format!(" CHECK ({})", expression(def, &check.condition, Purpose::Check));
    }
    line
}

/// Returns whether a CHECK can be written with its name. Those that older releases have stored with a column may share it.
fn has_own_name(def: &TableDef, check: &Check) -> bool {
    check.column.is_none()
        || def.checks.iter().filter(|other| other.name.eq_ignore_ascii_case(&check.name)).count() == 1
}

pub fn is_spatial(def: &TableDef, index: &IndexDef) -> bool {
    matches!(def.columns[index.parts[0].column].form, Form::Geometry { .. })
}

fn key_parts(def: &TableDef, index: &IndexDef) -> String {
    let part = |part: &IndexPart| {
        let column = &def.columns[part.column];
        let name = crate::ddl::hidden::expression(column).map_or_else(
            || quoted(&column.name),
            |text| format!("({})", expression(def, text, Purpose::Generated(part.column))),
        );
        let name = if part.prefix == 0 || is_spatial(def, index) {
            name
        } else {
            format!("{name}({})", part.prefix)
        };
        if part.desc { name + " DESC" } else { name }
    };
    index.parts.iter().map(part).collect::<Vec<_>>().join(",")
}

fn key_line(def: &TableDef, index: &IndexDef) -> String {
    let kind = match (index.unique, index.fulltext) {
        (true, _) => "UNIQUE ",
        (_, true) => "FULLTEXT ",
        _ if is_spatial(def, index) => "SPATIAL ",
        _ => "",
    };
    let parser = match index.parser {
        fulltext::Parser::Words => "",
        fulltext::Parser::Ngrams => " /*!50100 WITH PARSER `ngram` */ ",
    };
    let (name, parts) = (quoted(&index.name), key_parts(def, index));
    format!("{kind}KEY {name} ({parts}){parser}{}", comment(&index.comment, " "))
}

/// The statement that creates this table. `next_id` is the lowest id that the table may still assign.
pub fn show_create(def: &TableDef, next_id: Option<i64>, vars: &Vars) -> String {
    let mut lines: Vec<_> = (0..def.visible().len()).map(|at| column_line(def, at, vars)).collect();
    if !def.primary.is_empty() {
        let key = IndexDef { parts: def.primary_key(), ..IndexDef::default() };
        lines.push(format!("PRIMARY KEY ({})", key_parts(def, &key)));
    }
    lines.extend(def.indexes.iter().map(|index| key_line(def, index)));
    // InnoDB lists foreign keys sorted by name.
    let mut keys: Vec<_> = def.foreign.iter().collect();
    keys.sort_by(|one, other| one.name.cmp(&other.name));
    let (unnamed, home) =
        (format!("REFERENCES {}.", foreign::HOME), format!("REFERENCES {}.", quoted(&vars.home)));
    lines.extend(keys.into_iter().map(|key| foreign::shown(def, key).replacen(&unnamed, &home, 1)));
    for check in def.checks.iter().filter(|check| has_own_name(def, check)) {
        lines.push(format!(
            "CONSTRAINT {} CHECK ({})",
            quoted(&check.name),
            expression(def, &check.condition, Purpose::Check)
        ));
    }
    let (name, body) = (quoted(names::bare(&def.name)), lines.join(",\n  "));
    // MySQL omits the AUTO_INCREMENT option if no id has been used yet.
    let ids = next_id.filter(|id| *id > 1).map_or_else(String::new, |id| format!(" AUTO_INCREMENT={id}"));
    let (charset, collation, comment) =
        (def.collation.charset().name(), def.collation.name(), comment(&def.comment, "="));
    format!(
        "CREATE TABLE {name} (\n  {body}\n) ENGINE=InnoDB{ids} DEFAULT CHARSET={charset} COLLATE={collation}{comment}"
    )
}

/// Writes `user@host` as a DEFINER clause.
fn definer(account: &str) -> String {
    let (user, host) = account.rsplit_once('@').unwrap_or((account, "%"));
    format!("DEFINER={}@{}", quoted(user), quoted(host))
}

/// The definer of a view, and its `SQL SECURITY`. For a view that has no definer, the reader is shown.
pub fn view_owner(def: &TableDef, vars: &Vars) -> (String, &'static str) {
    let definer = if def.definer.is_empty() { vars.definer(None) } else { def.definer.clone() };
    (definer, if def.invoker { "INVOKER" } else { "DEFINER" })
}

pub fn show_create_view(def: &TableDef, store: &Store, vars: &Vars) -> String {
    let (owner, security) = view_owner(def, vars);
    let columns: Vec<_> = def.columns.iter().map(|column| quoted(&column.name)).collect();
    let (name, query) = (quoted(names::bare(&def.name)), crate::bind::view::shown(store, &vars.client, def));
    format!(
        "CREATE ALGORITHM=UNDEFINED {} SQL SECURITY {security} VIEW {name} ({}) AS {query}",
        definer(&owner),
        columns.join(",")
    )
}

/// The timing and the event of a trigger.
pub fn trigger_words(trigger: &Trigger) -> (&'static str, &'static str) {
    let event = match trigger.event {
        Event::Insert => "INSERT",
        Event::Update => "UPDATE",
        Event::Delete => "DELETE",
    };
    (if trigger.before { "BEFORE" } else { "AFTER" }, event)
}

pub fn show_create_trigger(trigger: &Trigger, table: &str) -> String {
    let ((timing, event), name, table) = (trigger_words(trigger), quoted(&trigger.name), quoted(table));
    format!(
        "CREATE {} TRIGGER {name} {timing} {event} ON {table} FOR EACH ROW {}",
        definer(&trigger.definer),
        trigger.body
    )
}

pub fn direction_word(direction: Direction) -> &'static str {
    match direction {
        Direction::In => "IN",
        Direction::Out => "OUT",
        Direction::InOut => "INOUT",
    }
}

/// `outer` is the collation that the routine's database has now.
pub fn show_create_routine(routine: &Routine, outer: Option<Collation>) -> String {
    let typed = |column: &Column| match column.collation == routine.database_collation
        && outer == Some(column.collation)
    {
        true => type_of(column),
        false => type_of(column) + &collation_clause(column),
    };
    let param = |(direction, column): &(Direction, Column)| {
        let direction =
            if routine.function { String::new() } else { format!("{} ", direction_word(*direction)) };
        format!("{direction}{} {}", quoted(&column.name), typed(column))
    };
    let params = routine.params.iter().map(param).collect::<Vec<_>>().join(", ");
    let mut out = format!(
        "CREATE {} {} {}({params})",
        definer(&routine.definer),
        word(routine.function),
        quoted(&routine.name)
    );
    routine.returns.iter().for_each(|returns| out += &format!(" RETURNS {}", typed(returns)));
    let comment = format!("COMMENT {}", text(&routine.comment));
    let traits = [
        (routine.access != ACCESS[0], routine.access),
        (routine.deterministic, "DETERMINISTIC"),
        (routine.invoker, "SQL SECURITY INVOKER"),
        (!routine.comment.is_empty(), &comment),
    ];
    traits.iter().filter(|(set, _)| *set).for_each(|(_, words)| out += &format!("\n    {words}"));
    format!("{out}\n{}", routine.body)
}
