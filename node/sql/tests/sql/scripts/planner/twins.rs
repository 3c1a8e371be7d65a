//! Random statements on twin tables: one has keys, and the other has none. Each statement runs with several sets of values.
//!
//! The reference is a fresh plan on the twin without keys, with the planner off. The laws are:
//! 1. Every plan that succeeds has the reference's rows, and changes the same rows.
//! 2. On one table, no plan fails where the reference succeeds. It may succeed where the reference fails, because a key
//!    leaves out the row at which a condition fails.
//! 3. Without keys, a reused plan has the same error and warnings as a fresh one.

use super::values::{Column, Kind};
use super::{Draw, seeds};
use crate::scripts::{Node, rows};
use std::collections::{BTreeMap, BTreeSet};

/// A statement in which `?a` stands for a value that suits the column `a`.
struct Template {
    text: String,
    /// True if it reads one table, once.
    is_single: bool,
}

/// Three texts for one statement with one set of values.
struct Forms {
    /// It bypasses the cache of statements, so its literals stay literals.
    uncached: String,
    /// It is read as `reused` is, but gets a new plan.
    fresh: String,
    /// It gets the plan of an earlier run, if that serves.
    reused: String,
}

#[derive(Debug, PartialEq)]
struct Outcome {
    /// The lines of the result, and after a write those of the table; or else the code of the error.
    answer: Result<Vec<String>, u16>,
    warnings: BTreeSet<String>,
}

impl Draw {
    fn operand(&mut self, column: &Column) -> String {
        let forms: &[&str] = match (self.below(6), column.kind) {
            (1.., _) => &["?"],
            (_, Kind::Number) => &["? + ?", "? / ?", "? * 1e0", "- ?", "CAST(? AS UNSIGNED)", "ROUND(?, 1)"],
            (_, Kind::Moment) => &["CAST(? AS DATE)", "CAST(? AS TIME(3))", "TIMESTAMP(?)", "? + 0", "1 / ?"],
            (_, Kind::Text) => &["CONCAT(?, ' ')", "BINARY ?", "? COLLATE utf8mb4_bin", "UPPER(?)", "1 / ?"],
            (_, Kind::Bytes) => &["CONCAT(?, ?)", "BINARY ?", "COALESCE(?, ?)"],
        };
        self.one(forms).replace('?', &format!("?{}", column.name))
    }

    /// A condition on the table with this alias.
    fn filter(&mut self, columns: &[Column], alias: &str, depth: usize) -> String {
        let column = &columns[self.below(columns.len())];
        let other = &columns[self.below(columns.len())];
        let own = format!("{alias}.{}", column.name);
        let sign = self.one(&["=", "=", "=", "=", "<", "<=", ">", ">=", "<>", "<=>"]);
        let not = self.one(&["", "", "", "NOT "]);
        let [x, y] = [0; 2].map(|_| self.operand(column));

        match self.below(if depth == 0 { 14 } else { 24 }) {
            0..=3 => format!("{own} {sign} {x}"),
            4 => format!("{x} {sign} {own}"),
            5 => format!("{own} {not}IN ({x}, {y})"),
            6 => format!("{own} {not}IN ({})", vec![format!("?{}", column.name); 13].join(", ")),
            7 => format!("{own} {not}BETWEEN {x} AND {y}"),
            8 => format!("{own} IS {not}NULL"),
            9 => format!("{own} {not}LIKE CONCAT(LEFT({x}, 2), {})", self.one(&["'%'", "'_%'", "''"])),
            10 => format!("{own} LIKE {x}"),
            11 => {
                let [left, right] = [&own, &format!("({x})")].map(|it| column.expression.replace('#', it));
                format!("({left}) {sign} ({})", if self.below(2) == 0 { x } else { right })
            }
            12 => format!("({own}, {alias}.{}) {sign} ({x}, {})", other.name, self.operand(other)),
            13 => format!("{alias}.n {sign} {}", self.below(3)),
            14 => format!("({x} IS NULL OR {y} = {x} OR {})", self.filter(columns, alias, depth - 1)),
            15 => {
                let [common, left, right] = [0; 3].map(|_| self.filter(columns, alias, 0));
                let fails = format!("1 / {alias}.n > 0");
                let guard = self.one(&["<> 0", "> 0", "IS NOT NULL"]);
                match self.below(2) {
                    0 => format!("({common} AND {left} OR {right} AND {common})"),
                    _ => {
                        format!("({alias}.n {guard} AND {fails} OR {alias}.n = 2 AND {left} AND {fails})")
                    }
                }
            }
            _ => {
                let [left, right] = [0; 2].map(|_| self.filter(columns, alias, depth - 1));
                format!("({left} {} {right})", self.one(&["AND", "AND", "OR"]))
            }
        }
    }

    fn on_one_table(&mut self, columns: &[Column]) -> String {
        let filter = self.filter(columns, "t", 2);
        let [a, b] = [0; 2].map(|_| columns[self.below(columns.len())].name);
        let down = self.one(&["", " DESC"]);
        let order = format!("ORDER BY {a}{down}, {}", self.one(&["id", "id DESC", "n, id"]));
        let limit = self.one(&["", " LIMIT 1", " LIMIT 3"]);

        match self.below(10) {
            0 | 1 => format!("SELECT id FROM t WHERE {filter} ORDER BY id{down}"),
            2 => format!("SELECT id, {a} FROM t WHERE {filter} {order}{limit}"),
            3 => format!("SELECT id FROM t WHERE {filter} ORDER BY {a}{down}, {b}{down}, id{down}{limit}"),
            4 => format!(
                "SELECT MIN(id), COUNT(*) FROM t WHERE {filter} GROUP BY {a} ORDER BY {a}{down}{limit}"
            ),
            5 => format!("SELECT COUNT(DISTINCT {a}) FROM t WHERE {filter}"),
            6 => format!("UPDATE t SET n = n + 1 WHERE {filter}"),
            7 => format!("UPDATE t SET n = n + 1 WHERE {filter} {order}{limit}"),
            8 => format!("DELETE FROM t WHERE {filter} {order}{limit}"),
            _ => format!("SELECT id FROM t WHERE {filter} {order}{limit} FOR UPDATE"),
        }
    }

    fn on_two_tables(&mut self, columns: &[Column]) -> String {
        let [of_t, of_u] = ["t", "u"].map(|alias| self.filter(columns, alias, 1));
        let a = columns[self.below(columns.len())].name;
        let b = if self.below(2) == 0 { a } else { columns[self.below(columns.len())].name };
        let on = format!("u.{b} {} t.{a}", self.one(&["=", "=", "=", "=", "<=>", "<", ">="]));
        let not = self.one(&["", "NOT "]);
        let end = self.one(&["MIN", "MAX"]);
        let ids = "SELECT t.id FROM t";
        let grouped = format!("SELECT {a}, MIN(id) m FROM t GROUP BY {a}");
        let test = format!("{a} {} ?{a}", self.one(&["=", "<", ">="]));

        match self.below(17) {
            0 => format!("SELECT t.id, u.id FROM t JOIN t u ON {on} WHERE {of_t} ORDER BY 1, 2"),
            1 => format!("SELECT t.id, u.id FROM t LEFT JOIN t u ON {on} AND {of_u} ORDER BY 1, 2"),
            2 => format!("SELECT t.id, u.id FROM t u RIGHT JOIN t ON {on} WHERE {of_u} ORDER BY 1, 2"),
            3 => format!("{ids} LEFT JOIN t u ON {on} WHERE {of_t} ORDER BY 1"),
            4 => format!("{ids} WHERE t.{a} {not}IN (SELECT u.{b} FROM t u WHERE {of_u}) ORDER BY 1"),
            5 => format!("{ids} WHERE {not}EXISTS (SELECT 1 FROM t u WHERE {on} AND {of_u}) ORDER BY 1"),
            6 => format!("{ids} WHERE 1 < (SELECT COUNT(*) FROM t u WHERE {on} OR {of_u}) ORDER BY 1"),
            // Equal texts may stand for each other, so the rows with the extreme are shown, and not the extreme.
            7 | 8 => format!("{ids} WHERE t.{a} = (SELECT {end}(u.{a}) FROM t u WHERE {of_u}) ORDER BY 1"),
            9 => format!("SELECT t.id, m FROM t JOIN ({grouped}) u USING ({a}) WHERE {of_t} ORDER BY 1, 2"),
            10 => format!("SELECT m FROM ({grouped}) u WHERE {test} ORDER BY 1"),
            11 => format!("SELECT MIN(id) FROM t GROUP BY {a} HAVING {test} ORDER BY 1"),
            12 => format!(
                "SELECT id FROM (SELECT id, {a} FROM t UNION SELECT -id, {b} FROM t) u WHERE {test} ORDER BY 1"
            ),
            13 => format!(
                "{ids} WHERE (n, {a}) {not}IN (SELECT n, {end}({a}) FROM t u WHERE {of_u} GROUP BY n) ORDER BY 1"
            ),
            14 => format!(
                "{ids} WHERE {a} IN (SELECT * FROM (SELECT DISTINCT {a} FROM t ORDER BY 1 LIMIT 3) u) ORDER BY 1"
            ),
            15 => format!("DELETE t FROM t LEFT JOIN t u ON {on} AND u.id > t.id WHERE u.id IS NULL"),
            _ => format!("UPDATE t JOIN t u ON {on} SET t.n = 7 WHERE u.id < 3"),
        }
    }

    fn template(&mut self, columns: &[Column]) -> Template {
        let is_single = self.below(3) > 0;
        let text = if is_single { self.on_one_table(columns) } else { self.on_two_tables(columns) };
        Template { text, is_single }
    }
}

impl Template {
    /// The text with what `fill` gives for each value, from the name of its column.
    fn filled(&self, mut fill: impl FnMut(&str) -> String) -> String {
        let mut pieces = self.text.split('?');
        let first = pieces.next().expect("a text has a first piece").to_owned();
        pieces.fold(first, |text, piece| text + &fill(&piece[..1]) + &piece[1..])
    }

    /// Runs one form of the statement in a session, and takes back what it has changed.
    fn run(&self, node: &mut Node, session: &str, text: &str) -> Outcome {
        let writes = !self.text.starts_with("SELECT");
        if writes {
            node.told(session, "BEGIN");
        }

        let told = node.told(session, text);
        let code = told.lines().find_map(|line| line.strip_prefix("error ")?.split(' ').next()?.parse().ok());
        let shown =
            if told.starts_with("warnings") { node.told(session, "SHOW WARNINGS") } else { String::new() };
        let mut lines: Vec<_> =
            told.lines().filter(|line| line.starts_with("= ")).map(String::from).collect();

        if writes {
            lines.push(node.told(session, "SELECT id, n FROM t ORDER BY id + 0"));
            node.told(session, "ROLLBACK");
        }
        Outcome { answer: code.map_or(Ok(lines), Err), warnings: shown.lines().map(String::from).collect() }
    }
}

struct Twins {
    keyed: Node,
    bare: Node,
    /// The statements that made the keyed table, for the message of a failure.
    story: String,
}

impl Twins {
    fn new(seed: u64, draw: &mut Draw, columns: &[Column]) -> Twins {
        let keys = draw.keys(columns);
        let mut declared = "id INT NOT NULL, n INT".to_owned();
        for column in columns {
            let is_primary = keys.contains(&format!("PRIMARY KEY ({}", column.name));
            declared += &format!(
                ", {} {} {}NULL",
                column.name,
                column.declared,
                if is_primary { "NOT " } else { "" }
            );
        }

        let story = format!("CREATE TABLE t ({declared}, {keys})");
        let mut twins =
            Twins { keyed: Node::new([1000, 1, 7][seed as usize % 3]), bare: Node::new(1000), story };
        rows(&mut twins.keyed, &twins.story);
        rows(&mut twins.bare, &format!("CREATE TABLE t ({declared})"));

        twins.both("s", "SET sql_mode = ''");
        for id in 0..30 {
            let values: Vec<_> = columns.iter().map(|column| draw.literal_for(column)).collect();
            let insert = format!("INSERT INTO t VALUES ({id}, {}, {})", id % 3, values.join(", "));
            // A unique key refuses some rows.
            if twins.keyed.sql("s", &insert).is_ok() {
                rows(&mut twins.bare, &insert);
                twins.story += &format!(";\n{insert}");
            }
        }

        let settings = draw.one(&["sql_mode = DEFAULT", "sql_mode = ''", "time_zone = '+02:00'"]);
        twins.story += &format!(";\nSET {settings}");
        twins.both("on", &format!("SET {settings}"));
        twins.both("off", &format!("SET {settings}, optimizer_switch = 'planner=off'"));
        twins
    }

    fn both(&mut self, session: &str, text: &str) {
        for node in [&mut self.keyed, &mut self.bare] {
            node.sql(session, text).unwrap_or_else(|error| panic!("{text}: {error}"));
        }
    }

    /// Checks the laws, and returns the reference.
    fn check(&mut self, template: &Template, forms: &Forms, context: &str) -> Outcome {
        let Forms { uncached, fresh, reused } = forms;
        let reference = template.run(&mut self.bare, "off", uncached);
        let bare = [fresh, reused].map(|text| template.run(&mut self.bare, "on", text));
        let keyed = [uncached, reused].map(|text| template.run(&mut self.keyed, "on", text));
        let story = &self.story;

        let names = ["a fresh plan", "a reused plan", "a fresh plan with keys", "a reused plan with keys"];
        for (name, outcome) in names.into_iter().zip(bare.iter().chain(&keyed)) {
            if reference.answer.is_ok() && (outcome.answer.is_ok() || template.is_single) {
                assert_eq!(outcome.answer, reference.answer, "{name}, {context}\n{fresh}\n{story}");
            }
        }
        if template.is_single {
            assert_eq!(bare[1], bare[0], "a reused plan, {context}\n{fresh}\n{story}");
        }
        reference
    }
}

#[test]
fn neither_a_key_nor_a_reused_plan_changes_an_answer() {
    let mut reached: BTreeMap<&str, usize> = BTreeMap::new();
    for seed in seeds(20) {
        let mut draw = Draw { state: seed, aliases: 0 };
        let columns = draw.columns();
        let mut twins = Twins::new(seed, &mut draw, &columns);

        for _ in 0..15 {
            let template = draw.template(&columns);
            let is_prepared = draw.below(2) == 0;
            let quoted = template.filled(|_| "?".into()).replace('\'', "''");
            // PREPARE binds the statement with numbers for values, which not every statement allows.
            let prepare = format!("PREPARE p FROM '{quoted}'");
            let prepares = |node: &mut Node| node.sql("on", &prepare).is_ok();
            let is_prepared = is_prepared && prepares(&mut twins.keyed) && prepares(&mut twins.bare);

            for run in 1..=4 {
                let mut values = Vec::new();
                let text = template.filled(|name| {
                    let column = columns.iter().find(|it| it.name == name).expect("a value has a column");
                    values.push(draw.literal_for(column));
                    values[values.len() - 1].clone()
                });

                let context = format!("seed {seed}: {text}");
                let forms = if is_prepared && !values.is_empty() {
                    let names: Vec<_> = (0..values.len()).map(|at| format!("@v{at}")).collect();
                    let each: Vec<_> =
                        names.iter().zip(&values).map(|(name, it)| format!("{name} = {it}")).collect();
                    for session in ["on", "off"] {
                        twins.both(session, &format!("SET {}", each.join(", ")));
                    }
                    let using = names.join(", ");
                    let fresh = format!("EXECUTE IMMEDIATE '{quoted}' USING {using}");
                    Forms { uncached: fresh.clone(), fresh, reused: format!("EXECUTE p USING {using}") }
                } else {
                    // The cache takes no text with a comment, and tells texts apart by their blanks.
                    let fresh = text.clone() + &" ".repeat(run);
                    Forms { uncached: format!("{text} /* */"), fresh, reused: text.clone() }
                };
                let outcome = twins.check(&template, &forms, &context);

                let marks = [
                    ("rows", outcome.answer.as_ref().is_ok_and(|lines| lines.len() > 1)),
                    ("errors", outcome.answer.is_err()),
                    ("warnings", !outcome.warnings.is_empty()),
                    ("prepared", is_prepared),
                    (
                        "keys",
                        twins.keyed.told("on", &format!("EXPLAIN FORMAT=TREE {text}")).contains("Index"),
                    ),
                ];
                for (mark, applies) in marks {
                    *reached.entry(mark).or_default() += usize::from(applies);
                }
                assert_ne!(outcome.answer, Err(1064), "{context}");
            }
        }
    }
    assert!(reached.values().all(|count| *count >= 20), "something is hardly tested: {reached:?}");
}
