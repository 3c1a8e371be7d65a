//! `information_schema`: descriptions of the tables, for tools. The rows are created for each query.
//!
//! [`TABLES`] lists each table of the schema with its name, its columns, and the function that creates its
//! rows. The tables have the columns that known tools use, under MySQL's names. Tables for features that
//! Plait does not have (triggers, routines) are empty.

use crate::ddl::written::{default_shown, extra, type_of};
use crate::select::view;
use crate::session::vars::Vars;
use crate::show::{key_mark, keys};
use plait_store::{ColumnHead, ColumnType, PRIMARY, TableInfo, Value, foreign};
use std::sync::Arc;

/// The name of the schema.
pub const NAME: &str = "information_schema";

const TEXT: ColumnType = ColumnType::Text { chars_max: 1024 };
const INT: ColumnType = ColumnType::Int { bits: 64 };

/// A table of the database, with estimates of its number of rows and of its next id.
#[derive(Debug)]
pub struct Listed {
    pub info: Arc<TableInfo>,
    pub rows: u64,
    pub next_id: Option<i64>,
}

/// The columns and rows of a table.
pub struct Made {
    pub heads: Vec<ColumnHead>,
    pub rows: Vec<Vec<Value>>,
}

/// A table of the schema.
struct Table {
    name: &'static str,
    /// Names of the columns; a `#` before the name marks an integer column.
    columns: &'static [&'static str],
    rows: fn(&[Listed], &Vars) -> Vec<Vec<Value>>,
}

const fn table_of(
    name: &'static str,
    columns: &'static [&'static str],
    rows: fn(&[Listed], &Vars) -> Vec<Vec<Value>>,
) -> Table {
    Table { name, columns, rows }
}

/// A table that never has rows.
const fn empty(name: &'static str, columns: &'static [&'static str]) -> Table {
    table_of(name, columns, |_, _| Vec::new())
}

static TABLES: &[Table] = &[
    table_of(
        "SCHEMATA",
        &["CATALOG_NAME", "SCHEMA_NAME", "DEFAULT_CHARACTER_SET_NAME", "DEFAULT_COLLATION_NAME", "SQL_PATH"],
        schemata,
    ),
    table_of(
        "TABLES",
        &[
            "TABLE_CATALOG",
            "TABLE_SCHEMA",
            "TABLE_NAME",
            "TABLE_TYPE",
            "ENGINE",
            "#VERSION",
            "ROW_FORMAT",
            "#TABLE_ROWS",
            "#DATA_LENGTH",
            "#INDEX_LENGTH",
            "#AUTO_INCREMENT",
            "CREATE_TIME",
            "TABLE_COLLATION",
            "CREATE_OPTIONS",
            "TABLE_COMMENT",
        ],
        tables,
    ),
    table_of(
        "COLUMNS",
        &[
            "TABLE_CATALOG",
            "TABLE_SCHEMA",
            "TABLE_NAME",
            "COLUMN_NAME",
            "#ORDINAL_POSITION",
            "COLUMN_DEFAULT",
            "IS_NULLABLE",
            "DATA_TYPE",
            "#CHARACTER_MAXIMUM_LENGTH",
            "#NUMERIC_PRECISION",
            "#NUMERIC_SCALE",
            "CHARACTER_SET_NAME",
            "COLLATION_NAME",
            "COLUMN_TYPE",
            "COLUMN_KEY",
            "EXTRA",
            "PRIVILEGES",
            "COLUMN_COMMENT",
            "GENERATION_EXPRESSION",
        ],
        columns,
    ),
    table_of(
        "STATISTICS",
        &[
            "TABLE_CATALOG",
            "TABLE_SCHEMA",
            "TABLE_NAME",
            "#NON_UNIQUE",
            "INDEX_SCHEMA",
            "INDEX_NAME",
            "#SEQ_IN_INDEX",
            "COLUMN_NAME",
            "COLLATION",
            "#CARDINALITY",
            "#SUB_PART",
            "NULLABLE",
            "INDEX_TYPE",
        ],
        statistics,
    ),
    table_of(
        "TABLE_CONSTRAINTS",
        &[
            "CONSTRAINT_CATALOG",
            "CONSTRAINT_SCHEMA",
            "CONSTRAINT_NAME",
            "TABLE_SCHEMA",
            "TABLE_NAME",
            "CONSTRAINT_TYPE",
        ],
        constraints,
    ),
    table_of(
        "CHECK_CONSTRAINTS",
        &[
            "CONSTRAINT_CATALOG",
            "CONSTRAINT_SCHEMA",
            "TABLE_NAME",
            "CONSTRAINT_NAME",
            "LEVEL",
            "CHECK_CLAUSE",
        ],
        check_constraints,
    ),
    table_of(
        "KEY_COLUMN_USAGE",
        &[
            "CONSTRAINT_CATALOG",
            "CONSTRAINT_SCHEMA",
            "CONSTRAINT_NAME",
            "TABLE_CATALOG",
            "TABLE_SCHEMA",
            "TABLE_NAME",
            "COLUMN_NAME",
            "#ORDINAL_POSITION",
            "#POSITION_IN_UNIQUE_CONSTRAINT",
            "REFERENCED_TABLE_SCHEMA",
            "REFERENCED_TABLE_NAME",
            "REFERENCED_COLUMN_NAME",
        ],
        key_columns,
    ),
    table_of(
        "REFERENTIAL_CONSTRAINTS",
        &[
            "CONSTRAINT_CATALOG",
            "CONSTRAINT_SCHEMA",
            "CONSTRAINT_NAME",
            "UNIQUE_CONSTRAINT_CATALOG",
            "UNIQUE_CONSTRAINT_SCHEMA",
            "UNIQUE_CONSTRAINT_NAME",
            "MATCH_OPTION",
            "UPDATE_RULE",
            "DELETE_RULE",
            "TABLE_NAME",
            "REFERENCED_TABLE_NAME",
        ],
        references,
    ),
    empty(
        "FILES",
        &[
            "LOGFILE_GROUP_NAME",
            "FILE_NAME",
            "FILE_TYPE",
            "TABLESPACE_NAME",
            "ENGINE",
            "#TOTAL_EXTENTS",
            "#INITIAL_SIZE",
            "#EXTENT_SIZE",
            "EXTRA",
        ],
    ),
    empty("PARTITIONS", &["TABLE_SCHEMA", "TABLE_NAME", "PARTITION_NAME", "TABLESPACE_NAME"]),
    table_of("VIEWS", view::COLUMNS, |tables, vars| {
        tables.iter().filter_map(|listed| view::row(&listed.info, vars)).collect()
    }),
    empty("TRIGGERS", &["TRIGGER_SCHEMA", "TRIGGER_NAME", "EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE"]),
    empty("ROUTINES", &["ROUTINE_SCHEMA", "ROUTINE_NAME", "ROUTINE_TYPE"]),
    empty("EVENTS", &["EVENT_SCHEMA", "EVENT_NAME"]),
    empty(
        "INNODB_CMP",
        &[
            "#page_size",
            "#compress_ops",
            "#compress_ops_ok",
            "#compress_time",
            "#uncompress_ops",
            "#uncompress_time",
        ],
    ),
    empty(
        "INNODB_CMPMEM",
        &[
            "#page_size",
            "#buffer_pool_instance",
            "#pages_used",
            "#pages_free",
            "#relocation_ops",
            "#relocation_time",
        ],
    ),
    table_of("ENGINES", &["ENGINE", "SUPPORT", "COMMENT"], |_, _| {
        vec![vec![text("InnoDB"), text("DEFAULT"), text("Rows in memory, ordered by a majority")]]
    }),
    table_of(
        "CHARACTER_SETS",
        &["CHARACTER_SET_NAME", "DEFAULT_COLLATE_NAME", "DESCRIPTION", "#MAXLEN"],
        |_, _| vec![vec![text("utf8mb4"), text("utf8mb4_bin"), text("UTF-8"), Value::Int(4)]],
    ),
    table_of("COLLATIONS", &["COLLATION_NAME", "CHARACTER_SET_NAME", "#ID", "IS_DEFAULT"], |_, _| {
        vec![vec![text("utf8mb4_bin"), text("utf8mb4"), Value::Int(46), text("Yes")]]
    }),
];

/// Builds the `information_schema` table called `name`, which describes `tables`. Returns `None` if the name
/// is unknown.
pub fn table(name: &str, tables: &[Listed], vars: &Vars) -> Option<Made> {
    let table = TABLES.iter().find(|table| table.name.eq_ignore_ascii_case(name))?;
    let head = |name: &&str| ColumnHead {
        name: name.trim_start_matches('#').to_owned(),
        kind: if name.starts_with('#') { INT } else { TEXT },
        ..ColumnHead::default()
    };
    Some(Made { heads: table.columns.iter().map(head).collect(), rows: (table.rows)(tables, vars) })
}

fn text(text: impl Into<String>) -> Value {
    Value::Text(text.into())
}

fn yes(yes: bool) -> Value {
    text(if yes { "YES" } else { "NO" })
}

fn schemata(_: &[Listed], vars: &Vars) -> Vec<Vec<Value>> {
    let row = |name: &str| vec![text("def"), text(name), text("utf8mb4"), text("utf8mb4_bin"), Value::Null];
    vec![row(NAME), row(&vars.home)]
}

fn tables(tables: &[Listed], vars: &Vars) -> Vec<Vec<Value>> {
    let row = |Listed { info, rows, next_id }: &Listed| {
        let mut row = vec![text("def"), text(&*vars.home), text(info.name())];
        if info.is_view() {
            row.push(text("VIEW"));
            row.resize(14, Value::Null);
            row.push(text("VIEW"));
            return row;
        }
        row.extend([text("BASE TABLE"), text("InnoDB"), Value::Int(10), text("Dynamic")]);
        row.extend([Value::Int(*rows as i64), Value::Int(0), Value::Int(0)]);
        row.extend([next_id.map_or(Value::Null, Value::Int), Value::Null, text("utf8mb4_bin"), text("")]);
        row.push(text(&*info.def.comment));
        row
    };
    tables.iter().map(row).collect()
}

fn columns(tables: &[Listed], vars: &Vars) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for Listed { info, .. } in tables {
        rows.extend((0..info.def.columns.len()).map(|at| column(info, at, vars)));
    }
    rows
}

fn statistics(tables: &[Listed], vars: &Vars) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for Listed { info, rows: count, .. } in tables {
        for (name, unique, parts) in keys(&info.def) {
            for (at, part) in parts.iter().enumerate() {
                let column = &info.def.columns[part.column];
                let prefix = if part.prefix == 0 { Value::Null } else { Value::Int(part.prefix.into()) };
                let mut row = vec![text("def"), text(&*vars.home), text(info.name())];
                row.extend([Value::Int((!unique).into()), text(&*vars.home), text(name)]);
                row.extend([Value::Int(at as i64 + 1), text(&*column.name)]);
                row.extend([text(if part.desc { "D" } else { "A" }), Value::Int(*count as i64), prefix]);
                row.extend([text(if column.nullable { "YES" } else { "" }), text("BTREE")]);
                rows.push(row);
            }
        }
    }
    rows
}

fn constraints(tables: &[Listed], vars: &Vars) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for Listed { info, .. } in tables {
        let mut add = |name: &str, kind: &str| {
            let home = || text(&*vars.home);
            rows.push(vec![text("def"), home(), text(name), home(), text(info.name()), text(kind)]);
        };
        for (name, ..) in keys(&info.def).into_iter().filter(|(_, unique, _)| *unique) {
            add(name, if name == PRIMARY { "PRIMARY KEY" } else { "UNIQUE" });
        }
        info.def.foreign.iter().for_each(|key| add(&key.name, "FOREIGN KEY"));
        info.def.checks.iter().for_each(|check| add(&check.name, "CHECK"));
    }
    rows
}

fn check_constraints(tables: &[Listed], vars: &Vars) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for Listed { info, .. } in tables {
        for check in &info.def.checks {
            let level = if check.column.is_some() { "Column" } else { "Table" };
            let mut row = vec![text("def"), text(&*vars.home), text(info.name())];
            row.extend([text(&*check.name), text(level), text(&*check.condition)]);
            rows.push(row);
        }
    }
    rows
}

/// Lists the columns of unique keys and foreign keys. For foreign keys, also lists the referenced columns.
fn key_columns(tables: &[Listed], vars: &Vars) -> Vec<Vec<Value>> {
    let home = || text(&*vars.home);
    let mut rows = Vec::new();
    for Listed { info, .. } in tables {
        let row = |name: &str, column: usize, at: usize| {
            let column = text(&*info.def.columns[column].name);
            let mut row = vec![text("def"), home(), text(name), text("def"), home(), text(info.name())];
            row.extend([column, Value::Int(at as i64 + 1)]);
            row
        };
        for (name, _, parts) in keys(&info.def).into_iter().filter(|(_, unique, _)| *unique) {
            for (at, part) in parts.iter().enumerate() {
                let mut row = row(name, part.column, at);
                row.resize(12, Value::Null);
                rows.push(row);
            }
        }
        for key in &info.def.foreign {
            for (at, (column, parent)) in key.columns.iter().zip(&key.parent_columns).enumerate() {
                let mut row = row(&key.name, *column, at);
                row.extend([Value::Int(at as i64 + 1), home(), text(&*key.parent), text(&**parent)]);
                rows.push(row);
            }
        }
    }
    rows
}

fn references(tables: &[Listed], vars: &Vars) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for Listed { info, .. } in tables {
        for key in &info.def.foreign {
            let parent = tables.iter().find(|parent| parent.info.name() == key.parent);
            let unique = parent.and_then(|parent| foreign::parent_key(key, &parent.info.def));
            let mut row =
                vec![text("def"), text(&*vars.home), text(&*key.name), text("def"), text(&*vars.home)];
            row.extend([unique.map_or(Value::Null, text), text("NONE")]);
            row.extend([key.on_update, key.on_delete].map(|action| text(foreign::rule(action))));
            row.extend([text(info.name()), text(&*key.parent)]);
            rows.push(row);
        }
    }
    rows
}

fn column(info: &TableInfo, at: usize, vars: &Vars) -> Vec<Value> {
    let column = &info.def.columns[at];
    let name = type_of(column);
    let plain = name.split(['(', ' ']).next().unwrap_or_default().to_owned();
    let (length, digits, scale) = match column.kind {
        ColumnType::Text { chars_max } => (Value::Int(chars_max.into()), Value::Null, Value::Null),
        ColumnType::Bytes { bytes_max } => (Value::Int(bytes_max.into()), Value::Null, Value::Null),
        ColumnType::Decimal { digits, scale } => {
            (Value::Null, Value::Int(digits.into()), Value::Int(scale.into()))
        }
        ColumnType::Int { bits } | ColumnType::UInt { bits } => {
            let digits = match (bits, column.kind) {
                (8, _) => 3,
                (16, _) => 5,
                (24, ColumnType::Int { .. }) => 7,
                (24, _) => 8,
                (32, _) => 10,
                (_, ColumnType::Int { .. }) => 19,
                _ => 20,
            };
            (Value::Null, Value::Int(digits), Value::Int(0))
        }
        _ => (Value::Null, Value::Null, Value::Null),
    };
    let is_text = matches!(column.kind, ColumnType::Text { .. });
    let of_text = |value: &str| if is_text { text(value) } else { Value::Null };
    let default = default_shown(&info.def, at).map_or(Value::Null, text);
    vec![
        text("def"),
        text(&*vars.home),
        text(info.name()),
        text(&*column.name),
        Value::Int(at as i64 + 1),
        default,
        yes(column.nullable),
        text(plain),
        length,
        digits,
        scale,
        of_text("utf8mb4"),
        of_text("utf8mb4_bin"),
        text(name),
        text(key_mark(&info.def, at)),
        text(extra(&info.def, at)),
        text("select,insert,update,references"),
        text(&*column.comment),
        text(""),
    ]
}
