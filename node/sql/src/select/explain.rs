//! EXPLAIN: shows, for each table of a statement, which key is used and how many rows it finds.
//!
//! The output shows the access path that the statement would use now. The keys in the spans are counted up to
//! a limit, not estimated. If the access path depends on a previous row, as in a join, the count is NULL.
//! Subqueries do not run, so conditions on their results are ignored.

use crate::select::Select;
use crate::select::access::{Access, Span, access};
use crate::select::join::{From, Level};
use crate::session::action::{Env, Turn};
use crate::show::Answer;
use crate::statement::Stage;
use plait_store::PRIMARY;
use plait_store::{Error, Rows, StepResult, Store, TableInfo, Value};

/// Maximum number of keys that are counted for one table; the output tells whether there are more.
const COUNTED_MAX: u64 = 1_000;

/// MySQL's name of a subquery that runs for each row of the outer query.
const DEPENDENT: &str = "DEPENDENT SUBQUERY";

struct Lines<'a> {
    store: &'a Store,
    answer: Answer,
    /// The id given to the most recent SELECT in the EXPLAIN output.
    id: u32,
}

pub fn explain(stage: &Stage, env: &mut Env<'_>) -> Turn {
    let names = ["id", "select_type", "table", "type", "possible_keys", "key", "rows", "Extra"];
    let answer = Answer::new(&names).ints(&[0, 6]);
    let mut lines = Lines { store: env.store, answer, id: 1 };
    match stage {
        Stage::Select(select) => lines.select(select, "SIMPLE", 1),
        Stage::Insert(insert) => {
            lines.line(1, "INSERT", insert.info.name(), "ALL", None, None, None, String::new());
            if let Some(select) = &insert.select {
                lines.select(select, "SIMPLE", 1);
            }
        }
        Stage::Change(change) => {
            let what = if change.deletes() { "DELETE" } else { "UPDATE" };
            let found = access(&change.info, change.filter.as_ref());
            let filtered = change.filter.is_some();
            lines.table(1, what, change.info.name(), &change.info, &found, filtered, false);
            change.asked.selects().for_each(|select| lines.sub(select, change.info.heads.len()));
        }
        _ => {
            let what = "EXPLAIN of other statements than SELECT, INSERT, UPDATE and DELETE".to_owned();
            return Turn::Done(Err(Error::Unsupported { what }));
        }
    }
    env.vars.row_count = -1;
    let Answer { heads: columns, rows, .. } = lines.answer;
    env.results.push(StepResult::Rows(Rows { columns, rows: rows.into() }));
    Turn::Done(Ok(()))
}

/// MySQL's name for the type of an access.
fn kind(info: &TableInfo, found: &Access, joined: bool) -> &'static str {
    let whole = [Span::Range(Vec::new(), None)];
    let unique = found.index.is_none_or(|at| info.def.indexes[at].unique);
    match &found.spans[..] {
        spans if spans == whole => "ALL",
        // In a join, the lookup values come from the current row of the earlier tables.
        [] if joined && unique => "eq_ref",
        [] if joined => "ref",
        [Span::Point(_)] => "const",
        spans if found.index.is_some() && spans.iter().all(one_place) => "ref",
        _ => "range",
    }
}

/// Returns whether a span covers exactly the keys with one given prefix, as in an equality lookup.
fn one_place(span: &Span) -> bool {
    matches!(span, Span::Range(from, Some(to)) if to.strip_prefix(&from[..]).is_some_and(|end| end == [0xff]))
}

impl Lines<'_> {
    #[allow(clippy::too_many_arguments)]
    fn line(
        &mut self,
        id: u32,
        what: &str,
        table: &str,
        kind: &str,
        possible: Option<String>,
        key: Option<String>,
        rows: Option<u64>,
        extra: String,
    ) {
        let text = |text: &str| Some(text.to_owned());
        let (id, rows) = (Some(id.to_string()), rows.map(|rows| rows.to_string()));
        self.answer.push([id, text(what), text(table), text(kind), possible, key, rows, Some(extra)]);
    }

    // This function has many arguments because it takes one for each column of the EXPLAIN output.
    #[allow(clippy::too_many_arguments)]
    fn table(
        &mut self,
        id: u32,
        what: &str,
        name: &str,
        info: &TableInfo,
        found: &Access,
        filtered: bool,
        joined: bool,
    ) {
        let kind = kind(info, found, joined);
        let key_name =
            |at: Option<usize>| at.map_or(PRIMARY, |at| info.def.indexes[at].name.as_str()).to_owned();
        let mut all = Vec::new();
        if !info.hidden_key() {
            all.push(PRIMARY);
        }
        all.extend(info.def.indexes.iter().map(|index| index.name.as_str()));
        let (possible, key) = match kind {
            "ALL" => (None, None),
            _ => (Some(all.join(",")), Some(key_name(found.index))),
        };
        let rows = match kind {
            "eq_ref" => Some((1, false)),
            "ref" if joined => None,
            "ALL" => Some((self.store.rows_about(info.id), false)),
            _ => Some(self.count(info, found)),
        };
        let mut extra = Vec::new();
        if filtered {
            extra.push("Using where".to_owned());
        }
        if rows.is_some_and(|(_, more)| more) {
            extra.push("more than these rows".to_owned());
        }
        self.line(id, what, name, kind, possible, key, rows.map(|(rows, _)| rows), extra.join("; "));
    }

    /// Counts the keys in the spans, up to a limit. The flag is true if there are more keys than the limit.
    fn count(&self, info: &TableInfo, found: &Access) -> (u64, bool) {
        let mut count = 0;
        for span in &found.spans {
            count += match (span, found.index) {
                (Span::Point(_), _) => 1,
                (Span::Range(from, to), index) => {
                    let left = (COUNTED_MAX + 1).saturating_sub(count) as usize;
                    self.store.keys_about(info.id, index, from, to.as_deref(), left)
                }
                .try_into()
                .unwrap_or(u64::MAX),
            };
            if count > COUNTED_MAX {
                return (COUNTED_MAX, true);
            }
        }
        (count, false)
    }

    /// Adds a subquery. `width` is the number of columns of the outer query's row.
    fn sub(&mut self, select: &Select, width: usize) {
        self.id += 1;
        let (mut select, depends) = (select.clone(), select.correlated());
        select.bind(&vec![Value::Null; width]);
        let what = if depends { DEPENDENT } else { "SUBQUERY" };
        self.select(&select, what, self.id);
    }

    fn select(&mut self, select: &Select, what: &str, id: u32) {
        let subs = select.asked.selects().count() > 0;
        let derived = |level: &Level| matches!(level.from, From::Derived(..));
        let Some(join) = &select.join else {
            self.line(id, what, "", "", None, None, None, "No tables used".to_owned());
            return select.asked.selects().for_each(|select| self.sub(select, 0));
        };
        let what = match what {
            "SIMPLE" if subs || join.levels.iter().any(derived) => "PRIMARY",
            other => other,
        };
        let parts = crate::select::from::ands(select.filter.clone());
        let filtered = !parts.is_empty();
        let mut join = join.clone();
        if let [Level { from: From::Table(info), .. }] = &join.levels[..] {
            let found = access(info, select.filter.as_ref());
            self.table(id, what, info.name(), info, &found, filtered, what == DEPENDENT);
        } else {
            let (posts, _) = join.spread(parts);
            for (level, post) in join.levels.iter_mut().zip(posts) {
                level.post = (!post.is_empty()).then_some(crate::expr::Expr::And(post));
            }
            // EXPLAIN does not know the row values of earlier tables, so it uses NULL in their place.
            for (at, level) in join.levels.iter().enumerate() {
                let before = vec![Value::Null; level.offset];
                match &level.from {
                    From::Table(info) => {
                        let found = level.access(info, &before);
                        let joined = at > 0 || what == DEPENDENT;
                        self.table(id, what, info.name(), info, &found, level.asks_row(), joined);
                    }
                    From::Given(rows) => {
                        let rows = Some(rows.len() as u64);
                        self.line(id, what, "information_schema", "ALL", None, None, rows, String::new());
                    }
                    From::Derived(union, _) => {
                        self.line(id, what, "<derived>", "ALL", None, None, None, String::new());
                        for select in union.selects() {
                            self.id += 1;
                            self.select(select, "DERIVED", self.id);
                        }
                    }
                }
            }
        }
        if let Some(row) = self.answer.rows.iter_mut().rfind(|row| row[0] == Value::Int(id.into())) {
            let mut extra: Vec<&str> = Vec::new();
            if select.groups.is_some() {
                extra.push("Using temporary");
            }
            if !select.out.order.is_empty() && !select.ordered_by_key() {
                extra.push("Using filesort");
            }
            if let Value::Text(text) = &mut row[7] {
                for one in extra {
                    let comma = if text.is_empty() { "" } else { "; " };
                    *text += &format!("{comma}{one}");
                }
            }
        }
        let width = join.levels.iter().map(|level| level.width).sum();
        select.asked.selects().for_each(|select| self.sub(select, width));
    }
}
