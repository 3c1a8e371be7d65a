//! Measures a table: its rows, the sums of its quantities, and the orders that its texts name.

use super::sql::{SYSTEM_DATABASES, Sql};
use super::{State, amount, is_time};
use crate::effect::{Amount, Aspect, ONE};
use plait_control::aim::orders_in;
use plait_control::fail::Res;
use std::collections::{BTreeMap, BTreeSet};

/// Up to this size, the quantities of a table that does not grow are read row by row.
const CELL_ROWS_MAX: Amount = 10_000;
/// Of a growing table with more quantities than this, only those are summed that a usual run changes.
const WIDE: usize = 12;
const NUMBERS: [&str; 4] = ["int", "decimal", "float", "double"];
const TEXTS: [&str; 5] = ["char", "text", "blob", "binary", "json"];

#[derive(Default)]
pub(super) struct Table {
    /// Its name for a query.
    path: String,
    columns: Amount,
    key: Vec<String>,
    quantities: Vec<String>,
    texts: Vec<String>,
    /// The texts in which an order was found.
    naming_texts: BTreeSet<String>,
    grows: bool,
    /// True if no quantity can be a time.
    is_narrowed: bool,
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

fn joined<'a>(
    names: impl IntoIterator<Item = &'a String>,
    each: impl Fn(String) -> String,
    between: &str,
) -> String {
    names.into_iter().map(|name| each(quoted(name))).collect::<Vec<_>>().join(between)
}

fn is_identifier(column: &str) -> bool {
    column.eq_ignore_ascii_case("id") || ["_id", "Id", "_ID"].iter().any(|ending| column.ends_with(ending))
}

impl Table {
    /// The tables with these names in lower case, or all. One outside the default database has its own before its name.
    pub async fn definitions(
        sql: &mut Sql<'_>,
        names: Option<&BTreeSet<String>>,
    ) -> Res<BTreeMap<String, Table>> {
        let mut wanted = format!("table_schema NOT IN {SYSTEM_DATABASES}");
        if let Some(names) = names {
            let hex = |name: &String| name.bytes().map(|byte| format!("{byte:02X}")).collect::<String>();
            wanted += &format!(
                " AND HEX(LOWER(table_name)) IN ('{}')",
                names.iter().map(hex).collect::<Vec<_>>().join("', '")
            );
        }
        let views = sql
            .rows(&format!("SELECT table_schema, table_name FROM information_schema.views WHERE {wanted}"))
            .await?;
        let columns = "table_schema, table_name, column_name, data_type, column_key, extra";
        let columns =
            sql.rows(&format!("SELECT {columns} FROM information_schema.columns WHERE {wanted}")).await?;

        let (mut tables, default) = (BTreeMap::<String, Table>::new(), sql.default_database()?);
        for row in columns.iter().filter(|row| !views.iter().any(|view| row.starts_with(view))) {
            let [database, name, column, kind, key, extra] = &row[..] else { continue };
            let table = tables
                .entry(if *database == default { name.clone() } else { format!("{database}.{name}") })
                .or_default();
            table.path = format!("{}.{}", quoted(database), quoted(name));
            table.columns += ONE;

            let is_number = NUMBERS.iter().any(|it| kind.ends_with(it)) && !kind.ends_with("point");
            if key == "PRI" {
                table.key.push(column.clone());
            } else if is_number && !is_identifier(column) && !extra.contains("auto_increment") {
                table.quantities.push(column.clone());
            }
            if TEXTS.iter().any(|it| kind.ends_with(it)) {
                table.texts.push(column.clone());
            }
        }
        Ok(tables)
    }

    pub fn narrow(&mut self, usually_changes: impl Fn(Aspect) -> bool) {
        self.texts.retain(|text| self.naming_texts.contains(text));
        self.grows = usually_changes(Aspect::Rows);
        self.is_narrowed = self.grows && self.quantities.len() > WIDE;
        self.quantities.retain(|column| !self.is_narrowed || usually_changes(Aspect::Sum(column.clone())));
    }

    /// Its rows and sums. `None` if its definition is outdated.
    pub async fn totals(&self, sql: &mut Sql<'_>) -> Res<Option<State>> {
        let highest = |column: &str| if self.is_narrowed { "0".to_owned() } else { format!("MAX({column})") };
        let sums = joined(&self.quantities, |it| format!(", SUM({it}), {}", highest(&it)), "");
        let rows = sql.rows_if_defined(&format!("SELECT COUNT(*){sums} FROM {}", self.path)).await?;
        let Some(row) = rows.and_then(|mut rows| rows.pop()) else { return Ok(None) };
        let row: Vec<Amount> = row.iter().map(|text| amount(text).unwrap_or(0)).collect();

        let sums = self.quantities.iter().zip(row[1..].chunks(2)).filter(|(_, pair)| !is_time(pair[1]));
        let sums = sums.map(|(column, pair)| (Aspect::Sum(column.clone()), pair[0]));
        let amounts = sums.chain([(Aspect::Rows, row[0]), (Aspect::Columns, self.columns)]).collect();
        Ok(Some(State { amounts, ..State::default() }))
    }

    async fn read_cells(&self, sql: &mut Sql<'_>, state: &mut State) -> Res<()> {
        let columns = joined(self.key.iter().chain(&self.quantities), |it| it, ", ");
        for row in sql.rows(&format!("SELECT {columns} FROM {}", self.path)).await? {
            let (key, values) = row.split_at(self.key.len());
            let cells = self.quantities.iter().zip(values);
            state.cells.extend(
                cells.filter_map(|(column, value)| Some(((column.clone(), key.join("\0")), amount(value)?))),
            );
        }
        Ok(())
    }

    async fn read_orders(&mut self, sql: &mut Sql<'_>, mark: &str, state: &mut State) -> Res<()> {
        let columns = joined(&self.texts, |it| it, ", ");
        let names_one = joined(&self.texts, |it| format!("{it} LIKE '%{mark}%'"), " OR ");
        let rows =
            sql.rows_if_defined(&format!("SELECT {columns} FROM {} WHERE {names_one}", self.path)).await?;

        for row in rows.unwrap_or_default() {
            let mut named = BTreeSet::new();
            for (column, text) in self.texts.iter().zip(&row) {
                if orders_in(text.as_bytes(), mark).filter(|order| named.insert(*order)).count() > 0 {
                    self.naming_texts.insert(column.clone());
                }
            }
            named.into_iter().for_each(|order| *state.orders.entry(order).or_default() += 1);
        }
        Ok(())
    }

    /// `None` if its definition is outdated.
    pub async fn read(&mut self, sql: &mut Sql<'_>, mark: &str) -> Res<Option<State>> {
        let Some(mut state) = self.totals(sql).await? else { return Ok(None) };
        let has_cells = !self.grows && !self.key.is_empty() && !self.quantities.is_empty();
        if has_cells && (2..=CELL_ROWS_MAX).contains(&(state.amounts[&Aspect::Rows] / ONE)) {
            self.read_cells(sql, &mut state).await?;
        }
        if !self.texts.is_empty() {
            self.read_orders(sql, mark, &mut state).await?;
        }
        Ok(Some(state))
    }
}
