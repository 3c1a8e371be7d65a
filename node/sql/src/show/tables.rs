//! The subjects of SHOW that describe tables and views.

use crate::ddl::view::not_of_type;
use crate::ddl::written::{default_shown, extra, is_spatial, show_create, show_create_view, type_of};
use crate::function::like;
use crate::parse::name::TableRef;
use crate::show::stored::written_in;
use crate::show::{Answer, Catalogue, Listed, NULL, information_schema, row};
use crate::users::rights::Privilege;
use plait_store::{Collation, Column, ColumnType, Error, IndexDef, IndexPart, PRIMARY, TableDef, Value};

/// What every user may do with a column.
pub const PRIVILEGES: &str = "select,insert,update,references";

fn find(it: &mut Catalogue<'_>, table: &TableRef) -> Result<Listed, Error> {
    // The session may not know of the table, unless it is a temporary one.
    if !it.vars.sees(it.vars.database_or_selected(table.database.as_deref())?, Some(&table.name)) {
        it.vars.may_use(Privilege::SELECT, table)?;
    }
    Ok(Listed::of(it.vars.look_up(it.txn, it.store, table)?, it.vars))
}

pub fn kind(table: &Listed) -> &'static str {
    if table.info.is_view() { "VIEW" } else { "BASE TABLE" }
}

pub fn names(
    it: &mut Catalogue<'_>,
    database: Option<&str>,
    full: bool,
    pattern: Option<&str>,
) -> Result<Answer, Error> {
    let is_dump = it.vars.client.program != crate::ClientProgram::Other;
    let database = it.vars.database_or_selected(database)?;
    let mut rows: Vec<_> =
        it.tables_of(Some(database))?.iter().map(|table| row![&table.name, kind(table)]).collect();
    if database.eq_ignore_ascii_case(information_schema::NAME) {
        rows.extend(information_schema::names().map(|name| row![name, "SYSTEM VIEW"]));
    } else if information_schema::is_mysql(it.vars, database) && !is_dump {
        rows.extend(information_schema::names_of_mysql().map(|name| row![name, "SYSTEM VIEW"]));
    }
    let first = format!(
        "=Tables_in_{database}{}",
        pattern.map(|pattern| format!(" ({pattern})")).unwrap_or_default()
    );
    let width = 1 + usize::from(full);
    rows.iter_mut().for_each(|row| row.truncate(width));
    Ok(Answer::of(&[&first, "Table_type"][..width], rows))
}

/// The cells that SHOW TABLE STATUS and `information_schema.TABLES` have in common: from the engine to the comment.
pub fn status_cells(it: &Catalogue<'_>, Listed { info, .. }: &Listed) -> Vec<Value> {
    if info.is_view() {
        return std::iter::repeat_n(Value::Null, 16).chain(row!["VIEW"]).collect();
    }
    let (rows, bytes, def) = (it.store.rows_about(info.id), it.store.bytes_about(info.id), &info.def);
    let mut cells = row!["InnoDB", 10, "Dynamic", rows, bytes.checked_div(rows).unwrap_or(0), bytes, 0, 0, 0];
    cells.extend(row![
        it.store.next_id_about(info.id),
        NULL,
        NULL,
        NULL,
        def.collation,
        NULL,
        "",
        &def.comment
    ]);
    cells
}

pub fn status(
    it: &mut Catalogue<'_>,
    database: Option<&str>,
    pattern: Option<&str>,
) -> Result<Answer, Error> {
    let columns = "=Name Engine #Version Row_format #Rows #Avg_row_length #Data_length #Max_data_length #Index_length \
                   #Data_free #Auto_increment Create_time Update_time Check_time Collation #Checksum Create_options Comment";
    let mut tables = it.tables_of(database)?;
    tables.retain(|table| {
        pattern.is_none_or(|pattern| like::matches(&table.name, pattern, Collation::default()))
    });
    let rows = tables.iter().map(|table| [row![&table.name], status_cells(it, table)].concat());
    Answer::within_budget(&columns.split(' ').collect::<Vec<_>>(), rows, it.vars)
}

/// `SHOW CREATE TABLE` or `SHOW CREATE VIEW`. If `view` is set, the name must refer to a view.
pub fn create(it: &mut Catalogue<'_>, table: &TableRef, view: bool) -> Result<Answer, Error> {
    // mariadb-dump asks for these two whenever it is given `mysql`. Its dump creates them only where they are missing.
    let is_log = ["general_log", "slow_log"].contains(&table.name.as_str());
    if is_log && table.database.is_none() && it.vars.is_in_mysql() && !view {
        let made = format!("CREATE TABLE `{}` (`entry` text NOT NULL)", table.name);
        return Ok(Answer::of(&["Table", "Create Table"], [row![&table.name, made]]));
    }

    let Listed { name, info, .. } = find(it, table)?;
    if info.is_view() {
        it.vars.may_use(Privilege::SHOW_VIEW, table)?;
        let (made, collation) = (show_create_view(&info.def, it.store, it.vars), info.def.collation);
        let columns = ["View", "Create View", "character_set_client", "collation_connection"];
        return Ok(Answer::of(&columns, [row![name, made, written_in(collation), collation]]));
    }
    if view {
        return Err(not_of_type(it.vars, info.name(), "VIEW"));
    }
    let mut made = show_create(&info.def, it.store_of(&info).next_id_about(info.id), it.vars);
    if it.is_temporary(&info) {
        made.insert_str("CREATE ".len(), "TEMPORARY ");
    }
    Ok(Answer::of(&["Table", "Create Table"], [row![name, made]]))
}

/// All keys of a table, with the primary key first.
pub fn keys(def: &TableDef) -> Vec<IndexDef> {
    let parts = def.primary_key();
    let primary = IndexDef { name: PRIMARY.into(), parts, unique: true, ..IndexDef::default() };
    std::iter::once(primary).filter(|key| !key.parts.is_empty()).chain(def.indexes.iter().cloned()).collect()
}

/// One row for each column of each key: the cells of SHOW INDEX after the table's name.
pub fn key_cells(it: &Catalogue<'_>, Listed { info, .. }: &Listed) -> Vec<Vec<Value>> {
    let (mut rows, count) = (Vec::new(), it.store_of(info).rows_about(info.id));
    for key in keys(&info.def) {
        for (at, part) in key.parts.iter().enumerate() {
            let column = &info.def.columns[part.column];
            let order = (!key.fulltext).then_some(if part.desc { "D" } else { "A" });
            let (null, how) = (
                if column.nullable { "YES" } else { "" },
                if key.fulltext {
                    "FULLTEXT"
                } else if is_spatial(&info.def, &key) {
                    "SPATIAL"
                } else {
                    "BTREE"
                },
            );
            let expression = crate::ddl::hidden::expression(column).map(crate::parse::complete::shown);
            let name = expression.is_none().then_some(&column.name);
            let mut row = row![i64::from(!key.unique), &key.name, at + 1, name, order, count];
            row.extend(row![
                (part.prefix > 0).then_some(part.prefix),
                NULL,
                null,
                how,
                "",
                &key.comment,
                true,
                expression
            ]);
            rows.push(row);
        }
    }
    rows
}

pub fn indexes(it: &mut Catalogue<'_>, table: &TableRef) -> Result<Answer, Error> {
    let columns = "=Table #Non_unique Key_name #Seq_in_index Column_name Collation #Cardinality #Sub_part Packed Null \
                   Index_type Comment Index_comment Visible Expression";
    let table = find(it, table)?;
    let rows = key_cells(it, &table).into_iter().map(|cells| [row![&table.name], cells].concat());
    Ok(Answer::of(&columns.split(' ').collect::<Vec<_>>(), rows))
}

/// The value of MySQL's `Key` field, which shows how a column is used in keys.
pub fn key_mark(def: &TableDef, at: usize) -> &'static str {
    // As in MySQL, the first unique key without NULLs stands in for a missing primary key.
    let whole = |part: &IndexPart| part.prefix == 0 && !def.columns[part.column].nullable;
    let stand_in = def
        .indexes
        .iter()
        .find(|index| def.primary.is_empty() && index.unique && index.parts.iter().all(whole));
    if def.primary.contains(&at)
        || stand_in.is_some_and(|index| index.parts.iter().any(|part| part.column == at))
    {
        return "PRI";
    }
    let mut leads = def.indexes.iter().filter(|index| index.parts[0].column == at);
    match leads.clone().any(|index| index.unique && index.parts.len() == 1) {
        true => "UNI",
        false if leads.next().is_some() => "MUL",
        false => "",
    }
}

/// The collation that is shown for a column; `None` unless it is a text.
pub fn collation_of(column: &Column) -> Option<Collation> {
    let is_text = matches!(column.kind, ColumnType::Text { .. }) && column.form != plait_store::Form::Json;
    is_text.then_some(column.collation)
}

pub fn columns(it: &mut Catalogue<'_>, table: &TableRef, full: bool) -> Result<Answer, Error> {
    let def = match information_schema::of_mysql(it.vars, table) {
        Some(name) => information_schema::definition(name)?,
        None if it.vars.is_information_schema(table) => information_schema::definition(&table.name)?,
        None => find(it, table)?.info.def.clone(),
    };
    let one = |(at, column): (usize, &Column)| {
        let mut row = row![&column.name, type_of(column)];
        row.extend(row![collation_of(column)].into_iter().filter(|_| full));
        row.extend(row![
            column.nullable,
            key_mark(&def, at),
            default_shown(&def, at, it.vars),
            extra(&def, at)
        ]);
        row.extend(row![PRIVILEGES, &column.comment].into_iter().filter(|_| full));
        row
    };
    let columns: &[&str] = match full {
        true => &["Field", "Type", "Collation", "Null", "Key", "Default", "Extra", "Privileges", "Comment"],
        false => &["Field", "Type", "Null", "Key", "Default", "Extra"],
    };
    Ok(Answer::of(columns, def.visible().iter().enumerate().map(one)))
}
