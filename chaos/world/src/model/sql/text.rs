//! Writes the model's statements as SQL, and reads the answers.

use super::command::Via;
use super::constraint::Constraint;
use super::rows::{
    Access, Answer, Filter, ID, OnDuplicate, Order, PADDING, Row, Rows, Statement, TABLES, TEMPORARY,
    VALUE_LIMIT, Verb,
};
use plait_sql::{Change, Param, Request, Step, StepResult, Value};
use plait_store::{Error, Isolation, Scan, Store, Txn, row};
use std::ops::ControlFlow;

const COLUMNS: [&str; 5] = ["id", "u", "k", "v", "pad"];
const SELECTED: &str = "t.id, t.u, t.k, t.v, LENGTH(t.pad)";

pub fn stored_name(number: usize) -> String {
    format!("model{number}")
}

pub fn table(number: usize) -> String {
    format!("shop.{}", stored_name(number))
}

pub fn create_table(number: usize, has_check: bool) -> String {
    let check = if has_check { format!(" CHECK (v < {VALUE_LIMIT})") } else { String::new() };
    let kind = if number == TEMPORARY { "TEMPORARY TABLE" } else { "TABLE IF NOT EXISTS" };
    format!(
        "CREATE {kind} {} (id INT PRIMARY KEY, u INT UNIQUE, k INT, v INT{check}, pad TEXT, KEY k (k))",
        table(number)
    )
}

/// The changes of an ALTER that replaces a table's constraint, whichever it has.
pub fn constrain(number: usize, constraint: Constraint, has_check: bool) -> String {
    let nulls = if constraint == Constraint::NotNull { "NOT NULL" } else { "NULL" };
    let padding = match constraint {
        Constraint::ShortPadding(length) => format!("VARCHAR({length})"),
        _ => "TEXT".to_owned(),
    };
    let mut changes = vec![
        "DROP INDEX IF EXISTS once".to_owned(),
        format!("DROP CONSTRAINT IF EXISTS below{number}"),
        format!("MODIFY u INT {nulls}"),
        format!("MODIFY pad {padding}"),
    ];

    // A new definition of this column would drop its CHECK.
    if !has_check {
        let kind = if constraint == Constraint::TinyValue { "TINYINT" } else { "INT" };
        changes.push(format!("MODIFY v {kind}"));
    }
    match constraint {
        Constraint::Unique(columns) => {
            let names: Vec<_> = columns.iter().map(|column| COLUMNS[*column]).collect();
            changes.push(format!("ADD UNIQUE once ({})", names.join(", ")));
        }
        Constraint::Below(column, limit) => {
            changes.push(format!("ADD CONSTRAINT below{number} CHECK ({} < {limit})", COLUMNS[column]));
        }
        _ => {}
    }
    changes.join(", ")
}

pub fn sql(text: impl Into<String>) -> Request {
    Request::Sql { text: text.into(), multi: false }
}

/// Writes one statement.
pub struct SqlWriter {
    via: Via,
    /// The values of its placeholders.
    pub params: Vec<Param>,
}

impl SqlWriter {
    pub fn new(via: Via) -> SqlWriter {
        SqlWriter { via, params: Vec::new() }
    }

    fn value(&mut self, column: usize, value: Option<i64>) -> String {
        let text = match (self.via, value) {
            (Via::Prepared(_), _) => {
                self.params.push(value.map_or(Param::Null, Param::Int));
                "?".to_owned()
            }
            (_, None) => "NULL".to_owned(),
            (Via::Variable(now), Some(n)) => format!("CAST(IFNULL(@v, 0) + {} AS SIGNED)", n - now),
            (_, Some(n)) => n.to_string(),
        };
        if column == PADDING { format!("REPEAT('x', {text})") } else { text }
    }

    fn list(&mut self, column: usize, values: &[i64], separator: &str) -> String {
        values.iter().map(|value| self.value(column, Some(*value))).collect::<Vec<_>>().join(separator)
    }

    fn row(&mut self, row: &Row) -> String {
        let values: Vec<String> =
            row.iter().enumerate().map(|(column, value)| self.value(column, *value)).collect();
        format!("({})", values.join(", "))
    }

    fn filter(&mut self, filter: &Filter, qualifier: &str) -> String {
        let (column, test) = match filter {
            Filter::All => return String::new(),
            Filter::Equal(column, value) => (column, format!("= {}", self.value(*column, Some(*value)))),
            Filter::Between(column, low, high) => {
                (column, format!("BETWEEN {}", self.list(*column, &[*low, *high], " AND ")))
            }
            Filter::In(column, values) => (column, format!("IN ({})", self.list(*column, values, ", "))),
            Filter::IsNull(column) => (column, "IS NULL".to_owned()),
        };
        format!(" WHERE {qualifier}{} {test}", COLUMNS[*column])
    }

    fn select(&mut self, table: &str, filter: &Filter, access: Access, order: Order) -> String {
        let condition = match access {
            Access::Join => format!(" JOIN {table} s ON s.id = t.id{}", self.filter(filter, "s.")),
            Access::Subquery => {
                format!(" WHERE t.id IN (SELECT id FROM {table} s{})", self.filter(filter, "s."))
            }
            Access::Plain | Access::ForUpdate | Access::ForShare => self.filter(filter, ""),
        };
        let lock = match access {
            Access::ForUpdate => " FOR UPDATE",
            Access::ForShare => " LOCK IN SHARE MODE",
            Access::Plain | Access::Join | Access::Subquery => "",
        };

        let direction = if order.is_descending { " DESC" } else { "" };
        let keys = format!("t.{}{direction}, t.id{direction}", COLUMNS[order.column]);
        let limit = order.limit.map(|rows| format!(" LIMIT {rows}")).unwrap_or_default();
        format!("SELECT {SELECTED} FROM {table} t{condition} ORDER BY {keys}{limit}{lock}")
    }

    pub fn statement(&mut self, statement: &Statement) -> String {
        let name = table(statement.table);
        let head = match &statement.verb {
            Verb::Select(access, order) => return self.select(&name, &statement.filter, *access, *order),
            Verb::Insert(how, rows) => {
                let rows: Vec<String> = rows.iter().map(|row| self.row(row)).collect();
                return insert(&name, *how, &format!("VALUES {}", rows.join(", ")));
            }
            Verb::Copy(how) => {
                let source = table(statement.other_table()) + &self.filter(&statement.filter, "");
                return insert(
                    &name,
                    *how,
                    &format!("SELECT {} FROM {source} ORDER BY id", COLUMNS.join(", ")),
                );
            }
            Verb::Count => format!("SELECT COUNT(*) FROM {name}"),
            Verb::Set(column, value) => {
                format!("UPDATE {name} SET {} = {}", COLUMNS[*column], self.value(*column, *value))
            }
            Verb::Add(column, n) if self.via == Via::Counting => {
                format!("UPDATE {name} SET {0} = {0} + {n} + 0 * (@v := IFNULL(@v, 0) + 1)", COLUMNS[*column])
            }
            Verb::Add(column, n) => {
                format!("UPDATE {name} SET {0} = {0} + {1}", COLUMNS[*column], self.value(*column, Some(*n)))
            }
            Verb::Delete => format!("DELETE FROM {name}"),
        };
        head + &self.filter(&statement.filter, "")
    }
}

fn insert(table: &str, how: OnDuplicate, source: &str) -> String {
    let rest = format!("INTO {table} ({}) {source}", COLUMNS.join(", "));
    match how {
        OnDuplicate::Fail => format!("INSERT {rest}"),
        OnDuplicate::Ignore => format!("INSERT IGNORE {rest}"),
        OnDuplicate::Replace => format!("REPLACE {rest}"),
        OnDuplicate::Increment => format!("INSERT {rest} ON DUPLICATE KEY UPDATE v = {table}.v + 1"),
    }
}

/// The step that does the same as a statement, if there is one.
pub fn step(statement: &Statement) -> Option<Step> {
    let Filter::Equal(ID, id) = statement.filter else { return None };
    let (table, key) = (stored_name(statement.table), vec![Value::Int(id)]);
    let (column, change) = match statement.verb {
        Verb::Delete => return Some(Step::Delete { table, key }),
        Verb::Add(column, n) => (column, Change::Add(n)),
        Verb::Set(column, value) if column != PADDING => {
            (column, Change::To(value.map_or(Value::Null, Value::Int)))
        }
        _ => return None,
    };
    Some(Step::Update { table, key, set: vec![(COLUMNS[column].to_owned(), change)] })
}

/// Reads the one result of a statement. Rows may have come in several parts.
pub fn answer(results: &[StepResult]) -> Result<Answer, String> {
    let cell = |value: &Value| match value {
        Value::Null => Ok(None),
        Value::Int(n) => Ok(Some(*n)),
        other => Err(format!("{other:?} is no integer")),
    };
    let parts = results.iter().map(|result| match result {
        StepResult::Rows(found) => Some(found.rows.values()),
        StepResult::Done(_) => None,
    });

    match (results, parts.collect::<Option<Vec<_>>>()) {
        ([StepResult::Done(done)], _) => Ok(Answer::Affected(done.affected)),
        ([_, ..], Some(parts)) => {
            let rows: Result<_, _> =
                parts.iter().flatten().map(|row| row.iter().map(cell).collect()).collect();
            rows.map(Answer::Rows)
        }
        _ => Err(format!("one statement has {} results", results.len())),
    }
}

/// Reads all rows of the model's tables. A session would wait for their locks.
pub fn stored_rows(store: &Store) -> Result<Rows, Error> {
    let mut txn = Txn::new(Isolation::ReadCommitted);
    txn.statement(store, &Ok(()), &Ok(()))?;
    let mut stored = Rows::new();

    for number in 0..TABLES {
        let info = txn.table(store, &stored_name(number))?;
        let positions = COLUMNS.map(|name| info.column(name).expect("no ALTER drops it"));
        let mut scan = Scan::new(info, Vec::new(), None, false);

        txn.walk(store, &mut scan, &mut { u32::MAX }, &mut |_, bytes| {
            let cells: Row = positions.map(|at| match row::cell(bytes, at) {
                Value::Int(n) => Some(n),
                Value::Text(padding) => Some(padding.len() as i64),
                _ => None,
            });
            stored.insert((number, cells[ID]), cells);
            ControlFlow::Continue(())
        })?;
    }
    Ok(stored)
}
