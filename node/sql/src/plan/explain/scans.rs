//! Describes the read of one table in the terms of MySQL's EXPLAIN.

use crate::ddl::hidden;
use crate::expr::Expr;
use crate::plan::Annex;
use crate::plan::access::{Access, How, Path, Restriction, restrictions};
use crate::plan::explain::Line;
use crate::plan::tree::{Plan, Scan};
use plait_store::{Column, ColumnType, Form, IndexPart, PRIMARY};
use std::sync::Arc;

fn key_name(scan: &Scan, index: Option<usize>) -> &str {
    index.map_or(PRIMARY, |at| &scan.table.info.def.indexes[at].name)
}

/// The keys that a scan reads, each by the path that uses most of its columns.
fn widest(scan: &Scan) -> Vec<&Path> {
    let mut paths: Vec<&Path> = scan.access.paths().iter().collect();
    paths.sort_by_key(|path| (key_name(scan, path.index), std::cmp::Reverse(path.width())));
    paths.dedup_by_key(|path| path.index);
    paths
}

/// The names of the keys that a scan reads.
pub fn keys<'s>(scan: &'s Scan, annex: &Annex) -> Vec<&'s str> {
    if let Access::Words(words) = &scan.access
        && let How::Words(search) = words.how
    {
        return vec![key_name(scan, Some(annex.searches[search].index))];
    }
    widest(scan).iter().map(|path| key_name(scan, path.index)).collect()
}

/// MySQL's name for the way in which a table is read.
pub fn access_type(scan: &Scan) -> &'static str {
    let Access::Key { path, .. } = &scan.access else {
        return if matches!(scan.access, Access::Words(_)) { "fulltext" } else { "index_merge" };
    };
    let single = path.width() == path.equal.len() && path.any.is_empty() && path.seeks() == 1;
    match () {
        () if scan.leap.is_some() => "range",
        () if path.is_whole() && (path.index.is_some() || scan.ordered && !scan.table.info.hidden_key()) => {
            "index"
        }
        () if path.is_whole() => "ALL",
        () if !single => "range",
        () if !path.is_unique(&scan.table.info) => "ref",
        () if path.equal.iter().all(|it| it.needs == 0) => "const",
        () => "eq_ref",
    }
}

/// The bytes that a column takes in one of MySQL's keys.
fn key_bytes(column: &Column, part: &IndexPart) -> u64 {
    let fraction = u64::from(column.kind.fraction().div_ceil(2));
    let string = |most: u32, each: u64| {
        u64::from(if part.prefix > 0 { part.prefix } else { most }) * each
            + if column.form == Form::Fixed { 0 } else { 2 }
    };
    let packed = |digits: u8| u64::from(digits / 9 * 4 + (digits % 9).div_ceil(2));
    let bytes = match (column.kind, column.form, &column.members) {
        (_, _, Some(members)) if members.set => {
            Some(members.names.len().div_ceil(8) as u64).filter(|n| *n <= 4).unwrap_or(8)
        }
        (_, _, Some(members)) => 1 + u64::from(members.names.len() > 255),
        (_, Form::Year, _) => 1,
        (_, Form::Bit(bits), _) | (ColumnType::Int { bits } | ColumnType::UInt { bits }, ..) => {
            bits.div_ceil(8).into()
        }
        (ColumnType::Text { chars_max }, ..) => {
            string(chars_max, column.collation.charset().bytes_max().into())
        }
        (ColumnType::Bytes { bytes_max }, ..) => string(bytes_max, 1),
        (ColumnType::Decimal { digits, scale }, ..) => packed(digits - scale) + packed(scale),
        (ColumnType::Double, ..) => 8,
        (ColumnType::Float | ColumnType::Timestamp { .. }, ..) => 4 + fraction,
        (ColumnType::DateTime { .. }, ..) => 5 + fraction,
        (ColumnType::Date | ColumnType::Time | ColumnType::PreciseTime { .. }, ..) => 3 + fraction,
    };
    bytes + u64::from(column.nullable)
}

/// The columns of a key that a scan uses.
fn used_parts<'s>(scan: &'s Scan, path: &Path) -> impl Iterator<Item = &'s IndexPart> + use<'s> {
    let info = &scan.table.info;
    let width = path.width().max(scan.leap.map_or(0, |leap| leap.parts));
    path.parts(info).take(if width == 0 { path.declared(info).len() } else { width })
}

/// The tables and the conditions of a query.
#[derive(Default)]
pub struct Around<'p> {
    scans: Vec<&'p Scan>,
    conditions: Vec<&'p Expr>,
}

impl<'p> Around<'p> {
    pub fn add(&mut self, plan: &'p Plan) {
        match plan {
            Plan::Scan(scan) => {
                self.scans.push(scan);
                self.conditions.extend(scan.filter.iter().map(|it| &**it));
            }
            Plan::Filter(filter) => self.conditions.extend(filter.conditions.iter().map(|it| &**it)),
            _ => {}
        }
        plan.inputs().into_iter().for_each(|input| self.add(input));
    }

    /// The keys whose first column a condition restricts, and those that the scan reads a part of.
    fn possible<'s>(&self, scan: &'s Scan, read: &[&str]) -> Vec<&'s str> {
        let info = &scan.table.info;
        let is_own = |expr: &Expr| expr.as_column().is_some_and(|id| is_of(scan, id));
        let mut restricted = vec![false; info.heads.len()];
        for condition in &self.conditions {
            let (own, branches) =
                restrictions(condition, 0, &|expr| expr.any(&mut |part| is_own(part)).into());
            let each = own.iter().chain(branches.iter().flatten()).filter(|it| is_of(scan, it.column));
            each.for_each(|it| restricted[it.column - scan.first] = true);
        }
        let secondary =
            info.def.indexes.iter().enumerate().map(|(at, index)| (Some(at), &index.parts, index.fulltext));
        let possible = |(index, parts, fulltext): &(Option<usize>, &Vec<IndexPart>, bool)| {
            let leads = !fulltext && parts.first().is_some_and(|part| restricted[part.column]);
            leads && scan.hints.allows(*index) || read.contains(&key_name(scan, *index))
        };
        [(None, &info.primary, false)]
            .into_iter()
            .chain(secondary)
            .filter(possible)
            .map(|it| key_name(scan, it.0))
            .collect()
    }

    /// What a column of a key is compared with.
    fn compared_with(&self, restriction: &Arc<Restriction>, home: &str) -> String {
        let column = restriction.operands[0].as_column();
        match column.and_then(|id| Some((id, self.scans.iter().find(|scan| is_of(scan, id))?))) {
            _ if restriction.needs == 0 => "const".into(),
            Some((id, scan)) => {
                let info = &scan.table.info;
                let database =
                    info.heads[0].origin.as_ref().map(|it| it.database.as_str()).filter(|it| !it.is_empty());

                format!("{}.{}.{}", database.unwrap_or(home), scan.alias, info.heads[id - scan.first].name)
            }
            None => "func".into(),
        }
    }

    /// `home` is the name of the cluster's first database.
    pub fn line(&self, scan: &Scan, annex: &Annex, home: &str) -> Line {
        let (info, access) = (&scan.table.info, access_type(scan));
        let read = if access == "ALL" { Vec::new() } else { keys(scan, annex) };
        let paths = if access == "ALL" { Vec::new() } else { widest(scan) };
        let length = |path: &&Path| {
            used_parts(scan, path)
                .map(|part| key_bytes(&info.def.columns[part.column], part))
                .sum::<u64>()
                .to_string()
        };
        let names =
            |path: &&Path| used_parts(scan, path).map(|part| hidden::shown(&info.def.columns[part.column]));
        let looks_up = matches!(access, "const" | "eq_ref" | "ref");
        let compared = paths.iter().filter(|_| looks_up).flat_map(|path| &path.equal);
        let skips = paths.iter().any(|path| path.skips);
        let remarks = [
            (scan.filter.len() > compared.clone().count(), "Using where"),
            (matches!(scan.access, Access::Key { backwards: true, .. }), "Backward index scan"),
            (scan.leap.is_some(), "Using index for group-by"),
            (skips, "Using index for skip scan"),
            (scan.covering.is_some() && scan.leap.is_none() && !skips, "Using index"),
        ];
        let possible = self.possible(scan, if access == "index" { &[] } else { &read });
        Line {
            table: Some(scan.alias.clone()),
            access: Some(access),
            possible: possible.into_iter().map(str::to_owned).collect(),
            keys: read.into_iter().map(str::to_owned).collect(),
            lengths: if access == "fulltext" { vec!["0".into()] } else { paths.iter().map(length).collect() },
            parts: paths.iter().flat_map(names).collect(),
            compared: compared.map(|it| self.compared_with(it, home)).collect(),
            rows: Some((scan.rows, scan.share)),
            extra: remarks.into_iter().filter_map(|(holds, remark)| holds.then_some(remark)).collect(),
            ..Line::default()
        }
    }
}

fn is_of(scan: &Scan, id: usize) -> bool {
    (scan.first..scan.first + scan.table.info.heads.len()).contains(&id)
}
