//! `EXPLAIN FORMAT=TREE`: one line for each operator.

use crate::ddl::hidden;
use crate::expr::{Expr, Op};
use crate::plan::access::{Access, Path};
use crate::plan::explain::scans::{access_type, keys};
use crate::plan::tree::{Plan, Scan};
use crate::plan::{Annex, Query};

pub fn text(query: &Query, annex: &Annex) -> String {
    let mut lines = Lines { annex, text: String::new() };
    lines.tree(&query.plan, &query.items, 0);
    lines.text
}

struct Lines<'a> {
    annex: &'a Annex,
    text: String,
}

impl Lines<'_> {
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
            Plan::List(list, _) => return format!("Read a list of {} values", list.rows),
            Plan::Schema(schema) => return format!("Read information_schema.{}", schema.name),
            Plan::Derived(derived) => return format!("Derived table {}", derived.name).trim_end().into(),
            Plan::One => "One row",
            Plan::Filter(_) => "Filter",
            Plan::Compute(_) => "Compute",
            Plan::Join(_) => "Join",
            Plan::Optional(_) => "Or a row of NULLs",
            Plan::Exists(exists) if exists.anti => "Anti-join: no row in",
            Plan::Exists(_) => "Semi-join: first row of",
            Plan::Lookup(lookup) if lookup.keys.is_empty() => "Rows kept from",
            Plan::Lookup(_) => "Hash lookup in",
            Plan::Group(group) if group.sorted => "Group sorted rows",
            Plan::Group(_) => "Group",
            Plan::Distinct(_) => "Remove duplicates",
            Plan::Sort(sort) if sort.presorted => "Sort ties, keeping the first rows",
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
            let names: Vec<_> = path
                .parts(info)
                .take(path.width())
                .map(|part| hidden::shown(&info.def.columns[part.column]))
                .collect();
            if names.is_empty() { String::new() } else { format!(" ({})", names.join(", ")) }
        };
        let how = match (&scan.access, access_type(scan)) {
            (_, "ALL") => format!("Table scan on {}", scan.alias),
            (Access::Key { path, backwards }, access) => {
                let verb = match access {
                    _ if path.skips => "Index skip scan",
                    _ if path.is_whole() => "Index scan",
                    "range" => "Index range scan",
                    _ => "Index lookup",
                };
                let direction = if *backwards { ", backwards" } else { "" };
                format!(
                    "{verb} on {} using {}{}{direction}",
                    scan.alias,
                    keys(scan, self.annex).join(","),
                    columns(path)
                )
            }
            (Access::Union(_), _) => {
                format!("Index merge on {} using {}", scan.alias, keys(scan, self.annex).join(","))
            }
            (Access::Words(_), _) => {
                format!("Full-text search on {} using {}", scan.alias, keys(scan, self.annex).join(","))
            }
        };
        let remarks = [
            (scan.covering.is_some(), ", from the key alone"),
            (scan.leap.is_some(), ", leaping over duplicates"),
            (!scan.filter.is_empty(), ", with filter"),
        ];
        let remarks: String =
            remarks.into_iter().filter_map(|(holds, remark)| holds.then_some(remark)).collect();
        format!("{how}{remarks}  (rows={})", scan.rows.ceil())
    }
}
