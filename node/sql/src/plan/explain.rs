//! EXPLAIN: shows a plan, as MySQL's table with one line for each table, or as the tree of its operators.
//!
//! The numbers of rows are the planner's estimates for one run of the operator.

use crate::bind::write::Effect;
use crate::expr::{Expr, Op};
use crate::parse::syntax::Layout;
use crate::plan::access::{Access, How, Path};
use crate::plan::tree::{Plan, Scan};
use crate::plan::{Annex, Query};
use plait_store::{ColumnHead, ColumnType, PRIMARY, Rows, Value};

pub fn explain(query: &Query, annex: &Annex, effect: &Effect, layout: Layout) -> Rows {
    let mut lines = Lines { annex, rows: Vec::new(), id: 1, extra: Vec::new(), text: String::new() };
    if layout == Layout::Tree {
        lines.tree(&query.plan, &query.items, 0);
        return Rows { columns: vec![head("EXPLAIN")], rows: vec![vec![Value::Text(lines.text)]].into() };
    }
    let nested = !annex.subqueries.is_empty() || query.plan.any(&|plan| matches!(plan, Plan::Derived(_)));
    let kind = match effect {
        Effect::Change(change) if change.set.is_some() => "UPDATE",
        Effect::Change(_) => "DELETE",
        _ if nested => "PRIMARY",
        _ => "SIMPLE",
    };
    if let Effect::Insert(insert) = effect {
        lines.line(1, "INSERT", &insert.target.table.info.heads[0].table, "ALL", [None, None], None);
    }
    if !matches!((effect, &query.plan), (Effect::Insert(_), Plan::One)) {
        lines.select(&query.plan, 1, kind);
    }
    for subquery in &annex.subqueries {
        lines.id += 1;
        lines.select(
            &subquery.query.plan,
            lines.id,
            if subquery.correlated { "DEPENDENT SUBQUERY" } else { "SUBQUERY" },
        );
    }
    let names = ["id", "select_type", "table", "type", "possible_keys", "key", "rows", "Extra"];
    Rows { columns: names.map(head).into(), rows: lines.rows.into() }
}

fn head(name: &str) -> ColumnHead {
    let kind = if matches!(name, "id" | "rows") {
        ColumnType::Int { bits: 64 }
    } else {
        ColumnType::Text { chars_max: 65_535 }
    };
    ColumnHead { name: name.into(), kind, ..ColumnHead::default() }
}

struct Lines<'a> {
    annex: &'a Annex,
    rows: Vec<Vec<Value>>,
    /// The number of the last SELECT that has got one.
    id: i64,
    /// Remarks for the next line.
    extra: Vec<&'static str>,
    text: String,
}

fn key_name(scan: &Scan, index: Option<usize>) -> &str {
    index.map_or(PRIMARY, |at| &scan.table.info.def.indexes[at].name)
}

/// MySQL's name for the way in which a table is read.
fn access_type(scan: &Scan) -> &'static str {
    let Access::Key { path, backwards } = &scan.access else {
        return if matches!(scan.access, Access::Words(_)) { "fulltext" } else { "index_merge" };
    };
    let single = path.bounds.is_empty() && path.equal.iter().all(|it| it.operands.len() == 1);
    match () {
        () if path.is_whole() && (path.index.is_some() || *backwards) => "index",
        () if path.is_whole() => "ALL",
        () if !single => "range",
        () if !path.is_unique(&scan.table.info) => "ref",
        () if path.equal.iter().all(|it| it.needs == 0) => "const",
        () => "eq_ref",
    }
}

impl Lines<'_> {
    fn line(
        &mut self,
        id: i64,
        kind: &str,
        table: &str,
        access: &str,
        keys: [Option<String>; 2],
        rows: Option<f64>,
    ) {
        let [possible, key] = keys.map(|it| it.map_or(Value::Null, Value::Text));
        let rows = rows.map_or(Value::Null, |rows| Value::Int(rows.ceil() as i64));
        self.extra.dedup();
        let extra = Value::Text(std::mem::take(&mut self.extra).join("; "));
        self.rows.push(vec![
            Value::Int(id),
            kind.into(),
            table.into(),
            access.into(),
            possible,
            key,
            rows,
            extra,
        ]);
    }

    fn keys(&self, scan: &Scan) -> String {
        let mut names: Vec<&str> =
            scan.access.paths().iter().map(|path| key_name(scan, path.index)).collect();
        if let Access::Words(words) = &scan.access
            && let How::Words(search) = words.how
        {
            names.push(key_name(scan, Some(self.annex.searches[search].index)));
        }
        names.sort_unstable();
        names.dedup();
        names.join(",")
    }

    fn select(&mut self, plan: &Plan, id: i64, kind: &str) {
        let before = self.rows.len();
        self.tables(plan, id, kind);
        if self.rows.len() == before {
            self.extra = vec!["No tables used"];
            self.line(id, kind, "", "", [None, None], None);
        }
    }

    /// Adds a line for each table. What an operator above a table does is remarked on the first line below it.
    fn tables(&mut self, plan: &Plan, id: i64, kind: &str) {
        match plan {
            Plan::Scan(scan) => {
                let remarks = [
                    (matches!(scan.access, Access::Key { backwards: true, .. }), "Backward index scan"),
                    (!scan.filter.is_empty(), "Using where"),
                ];
                remarks
                    .into_iter()
                    .filter(|(holds, _)| *holds)
                    .for_each(|(_, remark)| self.extra.insert(0, remark));
                let info = &scan.table.info;
                let all = (!info.hidden_key()).then_some(PRIMARY).into_iter();
                let all: Vec<_> =
                    all.chain(info.def.indexes.iter().map(|index| index.name.as_str())).collect();
                let access = access_type(scan);
                let keys =
                    if access == "ALL" { [None, None] } else { [Some(all.join(",")), Some(self.keys(scan))] };
                return self.line(id, kind, &scan.alias, access, keys, Some(scan.rows));
            }
            Plan::Schema(schema) => return self.line(id, kind, &schema.name, "ALL", [None, None], None),
            Plan::Derived(derived) => {
                self.line(id, kind, "<derived>", "ALL", [None, None], None);
                return self.derived(&derived.1);
            }
            Plan::Group(_) | Plan::Distinct(_) | Plan::Window(_) => self.extra.insert(0, "Using temporary"),
            Plan::Sort(_) => self.extra.insert(0, "Using filesort"),
            Plan::Lookup(lookup) if lookup.keys.is_empty() => self.extra.push("Using join buffer"),
            Plan::Lookup(_) => self.extra.push("Using join buffer (hash join)"),
            Plan::Exists(exists) => self.extra.push(if exists.anti { "Not exists" } else { "FirstMatch" }),
            _ => {}
        }
        plan.inputs().into_iter().for_each(|input| self.tables(input, id, kind));
    }

    /// Adds the SELECTs of a derived table.
    fn derived(&mut self, plan: &Plan) {
        if let Plan::Compute(_) = plan {
            self.id += 1;
            return self.select(plan, self.id, "DERIVED");
        }
        plan.inputs().into_iter().for_each(|input| self.derived(input));
    }

    /// Writes an operator, the subqueries of these expressions and of its own, and its inputs.
    fn tree(&mut self, plan: &Plan, exprs: &[Expr], depth: usize) {
        let mut asked = Vec::new();
        let mut note = |expr: &Expr| {
            expr.any(&mut |part| {
                asked.extend(if let Op::Subquery(at) = part.op { Some(at) } else { None });
                false
            });
        };
        exprs.iter().for_each(&mut note);
        match plan {
            Plan::Filter(filter) => filter.conditions.iter().for_each(|it| note(it)),
            Plan::Compute(compute) => compute.values.iter().for_each(|(_, it)| note(it)),
            _ => {}
        }
        self.text += &format!("{}-> {}\n", "    ".repeat(depth), self.described(plan));
        plan.inputs().into_iter().for_each(|input| self.tree(input, &[], depth + 1));
        for at in asked {
            let subquery = &self.annex.subqueries[at];
            let when = if subquery.correlated { "for each row" } else { "once" };
            self.text += &format!("{}-> Subquery, run {when}\n", "    ".repeat(depth + 1));
            self.tree(&subquery.query.plan, &subquery.query.items, depth + 2);
        }
    }

    fn described(&self, plan: &Plan) -> String {
        match plan {
            Plan::Scan(scan) => return self.scanned(scan),
            Plan::Schema(schema) => return format!("Read information_schema.{}", schema.name),
            Plan::Derived(derived) => return format!("Derived table {}", derived.0).trim_end().into(),
            Plan::One => "One row",
            Plan::Filter(_) => "Filter",
            Plan::Compute(_) => "Compute",
            Plan::Join(_) => "Join",
            Plan::Optional(_) => "Or a row of NULLs",
            Plan::Exists(exists) if exists.anti => "Anti-join: no row in",
            Plan::Exists(_) => "Semi-join: first row of",
            Plan::Lookup(lookup) if lookup.keys.is_empty() => "Rows kept from",
            Plan::Lookup(_) => "Hash lookup in",
            Plan::Group(_) => "Group",
            Plan::Distinct(_) => "Remove duplicates",
            Plan::Sort(sort) if sort.top.is_some() => "Sort, keeping the first rows",
            Plan::Sort(_) => "Sort",
            Plan::Limit(_) => "Limit",
            Plan::Window(_) => "Window",
            Plan::Append(_) => "Append",
            Plan::Sift(sift) if sift.common => "Intersect",
            Plan::Sift(_) => "Except",
            Plan::Recursion(_) => "Recursion",
        }
        .into()
    }

    fn scanned(&self, scan: &Scan) -> String {
        let info = &scan.table.info;
        let columns = |path: &Path| {
            let count = path.equal.len() + usize::from(!path.bounds.is_empty());
            let names: Vec<_> =
                path.parts(info)[..count].iter().map(|part| info.heads[part.column].name.as_str()).collect();
            if names.is_empty() { String::new() } else { format!(" ({})", names.join(", ")) }
        };
        let how = match (&scan.access, access_type(scan)) {
            (_, "ALL") => format!("Table scan on {}", scan.alias),
            (Access::Key { path, backwards }, access) => {
                let verb = match access {
                    "index" => "Index scan",
                    "range" => "Index range scan",
                    _ => "Index lookup",
                };
                let direction = if *backwards { ", backwards" } else { "" };
                format!("{verb} on {} using {}{}{direction}", scan.alias, self.keys(scan), columns(path))
            }
            (Access::Union(_), _) => format!("Index merge on {} using {}", scan.alias, self.keys(scan)),
            (Access::Words(_), _) => format!("Full-text search on {} using {}", scan.alias, self.keys(scan)),
        };
        format!(
            "{how}{}  (rows={})",
            if scan.filter.is_empty() { "" } else { ", with filter" },
            scan.rows.ceil()
        )
    }
}
