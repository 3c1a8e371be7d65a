//! Writes the model's statements as SQL, and reads the answers.

use super::rows::{
    Access, Answer, Filter, OnDuplicate, Order, PADDING, Row, Rows, Statement, TABLES, VALUE_LIMIT, Verb,
};
use plait_base::{Mono, Now, Slot, Wall};
use plait_sql::{Context, Local, Param, Progress, Request, Session, StepResult, Value};
use plait_store::Store;

const COLUMNS: [&str; 5] = ["id", "u", "k", "v", "pad"];
const SELECTED: &str = "t.id, t.u, t.k, t.v, LENGTH(t.pad)";

pub fn table(number: usize) -> String {
    format!("shop.model{number}")
}

pub fn create_table(number: usize) -> String {
    format!(
        "CREATE TABLE IF NOT EXISTS {} (id INT PRIMARY KEY, u INT UNIQUE, k INT, v INT CHECK (v < {VALUE_LIMIT}), pad TEXT, KEY k (k))",
        table(number)
    )
}

pub fn sql(text: impl Into<String>) -> Request {
    Request::Sql { text: text.into(), multi: false }
}

/// Writes one statement.
pub struct SqlWriter {
    /// The values of its placeholders. If this is `None`, the values go into the text.
    pub params: Option<Vec<Param>>,
}

impl SqlWriter {
    fn value(&mut self, column: usize, value: Option<i64>) -> String {
        let text = match &mut self.params {
            Some(params) => {
                params.push(value.map_or(Param::Null, Param::Int));
                "?".to_owned()
            }
            None => value.map_or("NULL".to_owned(), |n| n.to_string()),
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

/// Reads the one result of a statement.
pub fn answer(results: &[StepResult]) -> Result<Answer, String> {
    let cell = |value: &Value| match value {
        Value::Null => Ok(None),
        Value::Int(n) => Ok(Some(*n)),
        other => Err(format!("{other:?} is no integer")),
    };
    match results {
        [StepResult::Done(done)] => Ok(Answer::Affected(done.affected)),
        [StepResult::Rows(found)] => {
            let rows: Result<_, _> =
                found.rows.values().iter().map(|row| row.iter().map(cell).collect()).collect();
            rows.map(Answer::Rows)
        }
        _ => Err(format!("one statement has {} results", results.len())),
    }
}

/// Reads all rows of the model's tables.
pub fn stored_rows(store: &Store, local: &mut Local) -> Result<Rows, String> {
    let context = Context::alone(Now { mono: Mono(0), wall: Wall(0) });
    let mut session = Session::new(Slot::ALL[0]);
    let mut stored = Rows::new();

    for number in 0..TABLES {
        session
            .start(sql(format!("SELECT {SELECTED} FROM {} t", table(number))))
            .expect("the session is idle");
        let found = match session.run(store, local, &context, &mut { u32::MAX }) {
            Progress::Reply { reply: Ok(reply), .. } => answer(&reply.results)?,
            other => return Err(format!("{} can't be read: {other:?}", table(number))),
        };

        let Answer::Rows(rows) = found else { unreachable!("a SELECT returns rows") };
        stored.extend(
            rows.into_iter().map(|row| ((number, row[0]), row.try_into().expect("it has all columns"))),
        );
    }
    Ok(stored)
}
