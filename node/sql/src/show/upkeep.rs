//! ANALYZE, CHECK, CHECKSUM, OPTIMIZE and REPAIR TABLE.
//!
//! CHECKSUM reads all rows. CHECK reads them through each key, and compares what it finds. The others only report here:
//! the planner counts rows and keys when it plans, and OPTIMIZE has rebuilt its tables before (`ddl::actions`).

use crate::bind::tree::Table;
use crate::execute::Stop;
use crate::parse::name::TableRef;
use crate::parse::show::Upkeep;
use crate::session::env::Env;
use crate::show::{Answer, NULL, row};
use plait_store::{Error, Scan, TableInfo, Value, Walk};
use std::ops::ControlFlow;
use std::sync::Arc;

/// One such statement, which may pause between two rows.
#[derive(Debug)]
pub struct Run {
    what: Upkeep,
    tables: Vec<TableRef>,
    /// Number of tables that are done; `None` before the statement has its snapshot.
    done: Option<usize>,
    rows: Vec<Vec<Value>>,
    reading: Option<Reading>,
}

/// The scans of one table.
#[derive(Debug)]
struct Reading {
    /// The scans that are left, the current one last. Each has the name of its key.
    scans: Vec<(Scan, String)>,
    /// Sum of the CRC-32 of each row that the current scan has found.
    sum: u64,
    /// The sum of the first scan, which reads the table by its primary key.
    of_table: Option<u64>,
    /// A key whose scan found other rows.
    damaged: Option<String>,
}

impl Reading {
    fn new(info: &Arc<TableInfo>, with_keys: bool) -> Reading {
        let keys = info.def.indexes.iter().enumerate().filter(|(_, index)| with_keys && !index.fulltext);
        let mut scans: Vec<_> = keys
            .map(|(at, index)| {
                (Scan::through(Arc::clone(info), at, Vec::new(), None, false), index.name.clone())
            })
            .collect();
        scans.push((Scan::new(Arc::clone(info), Vec::new(), None, false), String::new()));
        Reading { scans, sum: 0, of_table: None, damaged: None }
    }

    /// Returns false if the budget is spent.
    fn go_on(&mut self, table: &Table, env: &mut Env<'_>) -> Result<bool, Error> {
        while let Some((scan, key)) = self.scans.last_mut() {
            let sum = &mut self.sum;
            let mut add = |_: &[u8], row: &[u8]| {
                *sum = sum.wrapping_add(crc32fast::hash(row).into());
                ControlFlow::Continue(())
            };
            let (txn, store, budget) = env.reader(table);
            if txn.walk(store, scan, budget, &mut add)? == Walk::Yield {
                return Ok(false);
            }
            let sum = std::mem::take(&mut self.sum);
            if *self.of_table.get_or_insert(sum) != sum {
                self.damaged = Some(std::mem::take(key));
            }
            self.scans.pop();
        }
        Ok(true)
    }
}

impl Run {
    pub fn new(what: Upkeep, tables: Vec<TableRef>) -> Run {
        Run { what, tables, done: None, rows: Vec::new(), reading: None }
    }

    pub fn restart(&mut self) {
        *self = Run::new(self.what, std::mem::take(&mut self.tables));
    }

    /// Returns `None` if the budget is spent.
    pub fn go_on(&mut self, env: &mut Env<'_>) -> Result<Option<Answer>, Error> {
        if self.done.is_none() {
            match env.vars.temporary.begin(env.budget) {
                Ok(()) => env.statement()?,
                Err(Stop::Pause) => return Ok(None),
                Err(Stop::Fail(error)) => return Err(*error),
            }
        }
        while let Some(table) = self.tables.get(*self.done.get_or_insert(0)) {
            let name =
                format!("{}.{}", env.vars.database_or_selected(table.database.as_deref())?, table.name);
            let found = match env.table(&env.vars.table(table)?) {
                Ok(Table { info, .. }) if info.is_view() => {
                    Err(crate::ddl::view::not_of_type(env.vars, info.name(), "BASE TABLE"))
                }
                found @ (Ok(_) | Err(Error::NoTable { .. })) => found,
                Err(error) => return Err(error),
            };
            if let (Ok(table), Upkeep::Check | Upkeep::Checksum) = (&found, self.what)
                && !self
                    .reading
                    .get_or_insert_with(|| Reading::new(&table.info, self.what == Upkeep::Check))
                    .go_on(table, env)?
            {
                return Ok(None);
            }
            let problem = found.err().map(|error| (error.code().0, error.mysql_text(&env.vars.home)));
            if let (Some((code, message)), Upkeep::Checksum) = (&problem, self.what) {
                env.vars.state.warnings.push(crate::function::Warning {
                    level: "Error",
                    code: *code,
                    message: message.clone(),
                });
            }
            self.report(&name, problem.map(|(_, message)| message));
            self.done = self.done.map(|done| done + 1);
        }
        let columns: &[&str] = if self.what == Upkeep::Checksum {
            &["Table", "#Checksum"]
        } else {
            &["Table", "Op", "Msg_type", "Msg_text"]
        };
        Ok(Some(Answer::of(columns, std::mem::take(&mut self.rows))))
    }

    fn report(&mut self, table: &str, problem: Option<String>) {
        let (op, read) = (format!("{:?}", self.what).to_lowercase(), self.reading.take());
        let line = |kind: &str, text: &str| row![table, &op, kind, text];
        self.rows.extend(match (self.what, problem, read) {
            (Upkeep::Checksum, _, None) => vec![row![table, NULL]],
            (Upkeep::Checksum, _, Some(read)) => vec![row![table, read.of_table.map(|sum| sum as u32)]],
            (_, Some(problem), _) => vec![line("Error", &problem), line("status", "Operation failed")],
            (_, _, Some(Reading { damaged: Some(key), .. })) => {
                vec![
                    line("Warning", &format!("Index '{key}' does not match the rows")),
                    line("error", "Corrupt"),
                ]
            }
            (Upkeep::Repair, ..) => {
                vec![line("note", "The storage engine for the table doesn't support repair")]
            }
            (Upkeep::Optimize, ..) => {
                let note = "Table does not support optimize, doing recreate + analyze instead";
                vec![line("note", note), line("status", "OK")]
            }
            _ => vec![line("status", "OK")],
        });
    }
}
