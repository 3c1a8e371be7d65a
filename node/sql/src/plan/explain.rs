//! EXPLAIN: shows a plan, as MySQL's table with one line for each table, as JSON, or as the tree of its operators.
//!
//! The numbers of rows are the planner's estimates for one run of the operator.

mod json;
mod scans;
mod tree;

use crate::bind::write::Effect;
use crate::parse::syntax::Layout;
use crate::plan::tree::{Derived, Plan};
use crate::plan::{Annex, Query};
use plait_store::{ColumnHead, ColumnType, Rows, Value};
use scans::Around;

const FILESORT: &str = "Using filesort";
const TEMPORARY: &str = "Using temporary";

/// One SELECT of a statement.
struct Select {
    id: i64,
    kind: &'static str,
    lines: Vec<Line>,
}

/// The read of one table.
#[derive(Default)]
struct Line {
    /// The line's `select_type`, if it is not that of its SELECT.
    kind: Option<&'static str>,
    table: Option<String>,
    access: Option<&'static str>,
    possible: Vec<String>,
    /// The keys that are read, the bytes that are used of each, and the columns that are used.
    keys: Vec<String>,
    lengths: Vec<String>,
    parts: Vec<String>,
    /// What the columns of the key are compared with.
    compared: Vec<String>,
    /// The rows that are read, and the share of them that passes the table's conditions.
    rows: Option<(f64, f64)>,
    extra: Vec<&'static str>,
    /// The SELECTs of a derived table.
    derived: Vec<Select>,
}

/// `home` is the name of the cluster's first database.
pub fn explain(query: &Query, annex: &Annex, effect: &Effect, layout: Layout, home: &str) -> Rows {
    let text =
        |text: String| Rows { columns: vec![head("EXPLAIN")], rows: vec![vec![Value::Text(text)]].into() };
    if layout == Layout::Tree {
        return text(tree::text(query, annex));
    }
    let mut writer =
        Writer { annex, home, id: 0, around: Around::default(), changed: None, extra: Vec::new() };
    let nested = !annex.subqueries.is_empty() || query.plan.any(&|plan| matches!(plan, Plan::Derived(_)));
    if let Effect::Change(change) = effect {
        writer.changed = Some(if change.set.is_some() { "UPDATE" } else { "DELETE" });
    }
    let mut top = writer.query(&query.plan, if nested { "PRIMARY" } else { "SIMPLE" });
    if let Effect::Insert(insert) = effect {
        let kind = Some(if insert.replace { "REPLACE" } else { "INSERT" });
        let table = Some(plait_store::names::bare(insert.target.table.info.name()).to_owned());
        top.lines.retain(|line| line.table.is_some());
        top.lines.insert(0, Line { kind, table, access: Some("ALL"), ..Line::default() });
    }
    let each = annex.subqueries.iter();
    let subqueries: Vec<_> = each
        .map(|it| writer.query(&it.query.plan, if it.correlated { "DEPENDENT SUBQUERY" } else { "SUBQUERY" }))
        .collect();
    if layout == Layout::Json {
        return text(json::text(&top, &subqueries));
    }
    let mut rows = Vec::new();
    [&top].into_iter().chain(&subqueries).for_each(|select| select.push_rows(&mut rows));
    let names = "id select_type table partitions type possible_keys key key_len ref rows filtered Extra";
    Rows { columns: names.split(' ').map(head).collect(), rows: rows.into() }
}

fn head(name: &str) -> ColumnHead {
    let kind = match name {
        "id" | "rows" => ColumnType::Int { bits: 64 },
        "filtered" => ColumnType::Decimal { digits: 5, scale: 2 },
        _ => ColumnType::Text { chars_max: 65_535 },
    };
    ColumnHead { name: name.into(), kind, ..ColumnHead::default() }
}

impl Select {
    fn push_rows(&self, rows: &mut Vec<Vec<Value>>) {
        let text = |text: String| if text.is_empty() { Value::Null } else { Value::Text(text) };
        for line in &self.lines {
            rows.push(vec![
                Value::Int(self.id),
                line.kind.unwrap_or(self.kind).into(),
                line.table.clone().map_or(Value::Null, Value::Text),
                Value::Null,
                line.access.map_or(Value::Null, Value::from),
                text(line.possible.join(",")),
                text(line.keys.join(",")),
                text(line.lengths.join(",")),
                text(line.compared.join(",")),
                line.rows.map_or(Value::Null, |(rows, _)| Value::Int(rows.ceil() as i64)),
                line.rows.map_or(Value::Null, |(_, share)| text(format!("{:.2}", share * 100.0))),
                text(line.extra.join("; ")),
            ]);
        }
        self.lines.iter().flat_map(|line| &line.derived).for_each(|select| select.push_rows(rows));
    }
}

struct Writer<'a> {
    annex: &'a Annex,
    home: &'a str,
    /// The number of the last SELECT that has got one.
    id: i64,
    around: Around<'a>,
    /// UPDATE or DELETE, for the tables that the statement changes.
    changed: Option<&'static str>,
    /// Remarks for the next line.
    extra: Vec<&'static str>,
}

impl<'a> Writer<'a> {
    fn query(&mut self, plan: &'a Plan, kind: &'static str) -> Select {
        self.around = Around::default();
        self.around.add(plan);
        self.select(plan, kind)
    }

    fn select(&mut self, plan: &Plan, kind: &'static str) -> Select {
        self.id += 1;
        let mut select = Select { id: self.id, kind, lines: Vec::new() };
        self.tables(plan, &mut select.lines);
        if select.lines.is_empty() {
            self.extra.clear();
            select.lines.push(Line { extra: vec!["No tables used"], ..Line::default() });
        }
        select
    }

    /// Adds a line for each table. What an operator above a table does is remarked on the first line below it.
    fn tables(&mut self, plan: &Plan, lines: &mut Vec<Line>) {
        match plan {
            Plan::Group(group) if group.sorted || group.grouping.keys.is_empty() => {}
            Plan::Group(_) | Plan::Distinct(_) | Plan::Window(_) => self.extra.insert(0, TEMPORARY),
            Plan::Sort(_) => self.extra.insert(0, FILESORT),
            Plan::Lookup(lookup) if lookup.keys.is_empty() => self.extra.push("Using join buffer"),
            Plan::Lookup(_) => self.extra.push("Using join buffer (hash join)"),
            Plan::Exists(exists) => self.extra.push(if exists.anti { "Not exists" } else { "FirstMatch" }),
            _ => {}
        }
        if !matches!(plan, Plan::Scan(_) | Plan::Schema(_) | Plan::Derived(_) | Plan::List(..)) {
            return plan.inputs().into_iter().for_each(|input| self.tables(input, lines));
        }
        let mut above = std::mem::take(&mut self.extra);
        above.dedup();
        let mut line = match plan {
            Plan::Scan(scan) => {
                Line { kind: scan.key.and(self.changed), ..self.around.line(scan, self.annex, self.home) }
            }
            Plan::Derived(derived) => self.derived(derived),
            Plan::List(..) => Line { table: Some("<list>".into()), access: Some("ALL"), ..Line::default() },
            Plan::Schema(schema) => {
                Line { table: Some(schema.name.clone()), access: Some("ALL"), ..Line::default() }
            }
            _ => unreachable!("the others have inputs"),
        };
        line.extra.append(&mut above);
        lines.push(line);
    }

    fn derived(&mut self, derived: &Derived) -> Line {
        let (mut selects, mut open) = (Vec::new(), vec![&derived.input]);
        while let Some(plan) = open.pop() {
            // Each SELECT ends by putting its items into the table's columns.
            let kind = match (plan, selects.is_empty(), derived.lateral) {
                (Plan::Compute(_), true, false) => "DERIVED",
                (Plan::Compute(_), true, true) => "DEPENDENT DERIVED",
                (Plan::Compute(_), false, false) => "UNION",
                (Plan::Compute(_), false, true) => "DEPENDENT UNION",
                _ => {
                    open.extend(plan.inputs().into_iter().rev());
                    continue;
                }
            };
            selects.push(self.select(plan, kind));
        }
        let table = selects.first().map(|first| format!("<derived{}>", first.id));
        Line {
            table,
            access: Some("ALL"),
            rows: Some((derived.rows, 1.0)),
            derived: selects,
            ..Line::default()
        }
    }
}
