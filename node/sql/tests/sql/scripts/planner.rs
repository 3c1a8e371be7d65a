//! Random queries must have the same answer with the planner on and off.
//!
//! With the planner off, tables are scanned whole in their written order, and each subquery runs by itself.
//! `PLAIT_PLANNER_SEEDS=100..2000` runs these seeds instead of the first few.

mod joins;
mod rules;
mod twins;
mod values;

use super::{Node, cell, rows};
use plait_store::StepResult;

/// Draws the parts of queries from a seed.
struct Draw {
    state: u64,
    aliases: usize,
}

const COLUMNS: [&str; 6] = ["id", "k", "n", "s", "b", "d"];
const LITERALS: [&str; 14] =
    ["0", "1", "2", "3", "5", "-1", "2.5", "2e0", "NULL", "'a'", "'A'", "'ab'", "'2'", "''"];

impl Draw {
    fn below(&mut self, bound: usize) -> usize {
        self.state =
            self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.state >> 33) as usize % bound
    }

    fn one<'a>(&mut self, of: &[&'a str]) -> &'a str {
        of[self.below(of.len())]
    }

    fn column(&mut self, tables: &[String]) -> String {
        format!("{}.{}", tables[self.below(tables.len())], self.one(&COLUMNS))
    }

    fn literal(&mut self) -> &'static str {
        self.one(&LITERALS)
    }

    fn condition(&mut self, tables: &[String], depth: usize) -> String {
        let column = self.column(tables);
        let sign = self.one(&["=", "=", "=", "<", "<=", ">", ">=", "<>", "<=>"]);
        match self.below(if depth == 0 { 8 } else { 16 }) {
            0 | 1 => format!("{column} {sign} {}", self.literal()),
            2 | 3 => format!("{column} {sign} {}", self.column(tables)),
            4 => format!("{column} IN ({}, {}, {})", self.literal(), self.literal(), self.literal()),
            5 => format!("{column} BETWEEN {} AND {}", self.literal(), self.literal()),
            6 => format!("{column} IS {}NULL", self.one(&["", "NOT "])),
            7 => format!("{column} LIKE {}", self.one(&["'a%'", "'A_'", "'%b'", "'ab'", "'2%'"])),
            8..=11 => {
                let (left, right) = (self.condition(tables, depth - 1), self.condition(tables, depth - 1));
                format!("({left} {} {right})", self.one(&["AND", "OR"]))
            }
            kind => {
                let (from, own) = self.joins(1, depth - 1);
                let (item, not) = (self.column(&own), self.one(&["", "", "NOT "]));
                let visible = if self.below(3) == 0 { own } else { [&own, tables].concat() };
                let rest = format!("FROM {from} WHERE {}", self.condition(&visible, depth - 1));
                match kind {
                    12 => format!("{not}EXISTS (SELECT 1 {rest})"),
                    13 | 14 => format!("{column} {not}IN (SELECT {item} {rest})"),
                    _ => format!("{column} {sign} (SELECT COUNT({item}) {rest})"),
                }
            }
        }
    }

    fn table(&mut self, depth: usize) -> (String, String) {
        self.aliases += 1;
        let (alias, name) = (format!("x{}", self.aliases), self.one(&["t", "u", "v"]));
        let filter = self.condition(&[name.into()], 0);
        let source = match self.below(if depth == 0 { 1 } else { 10 }) {
            1 => format!("(SELECT * FROM {name} WHERE {filter})"),
            2 => format!(
                "(SELECT MIN(id) id, k, COUNT(*) n, MAX(b) s, MIN(b) b, SUM(d) d FROM {name} GROUP BY k)"
            ),
            3 => format!("(SELECT * FROM {name} WHERE {filter} UNION ALL SELECT * FROM u)"),
            4 => format!("(SELECT id, 1 k, COALESCE(n, 2) n, s, b, d FROM {name})"),
            5 => format!("(SELECT * FROM {name} ORDER BY id DESC LIMIT 5)"),
            _ => name.into(),
        };
        (format!("{source} {alias}"), alias)
    }

    /// A FROM clause with up to `most` joins, and the aliases of its tables.
    fn joins(&mut self, most: usize, depth: usize) -> (String, Vec<String>) {
        let (mut text, first) = self.table(depth);
        let mut tables = vec![first];
        for _ in 0..self.below(most + 1) {
            let (table, alias) = self.table(depth);
            let mut on = format!("{} = {}", self.column(&tables), self.column(std::slice::from_ref(&alias)));
            tables.push(alias);
            if self.below(3) == 0 {
                on += &format!(" AND {}", self.condition(&tables, 0));
            }
            text += &format!(
                " {} {table} ON {on}",
                self.one(&["JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN"])
            );
        }
        (text, tables)
    }

    /// A query whose rows have only one right order.
    fn query(&mut self) -> String {
        let (from, tables) = self.joins(2, 1);
        let rest = format!("FROM {from} WHERE {}", self.condition(&tables, 2));
        // Texts that differ only in case are equal, and any of them may stand for the others.
        let (first, direction) = (self.column(&tables).replace(".s", ".b"), self.one(&["", " DESC"]));
        let ids = tables.iter().map(|table| format!("{table}.id")).collect::<Vec<_>>();
        match self.below(5) {
            0 => format!("SELECT MIN({first}), MAX({first}) {rest}"),
            1 => format!("SELECT {first}, COUNT(*), SUM({}) {rest} GROUP BY 1 ORDER BY 1", ids[0]),
            2 => format!("SELECT DISTINCT {first} {rest} ORDER BY 1{direction} LIMIT 3"),
            _ => {
                let (order, limit) =
                    (ids.join(&format!("{direction}, ")), self.one(&["", " LIMIT 2", " LIMIT 3, 4"]));
                format!(
                    "SELECT {first}, {} {rest} ORDER BY 1{direction}, {order}{direction}{limit}",
                    ids.join(", ")
                )
            }
        }
    }

    fn fill(&mut self, node: &mut Node, table: &str, ids: std::ops::Range<usize>) {
        for id in ids {
            let [k, n] = [0; 2].map(|_| self.one(&["0", "1", "2", "2", "3", "5", "NULL"]));
            let [s, b] =
                [0; 2].map(|_| self.one(&["'a'", "'A'", "'ab'", "'Ab '", "'2'", "'2.0'", "''", "NULL"]));
            let d = self.one(&["1", "2", "2.5", "-1", "NULL"]);
            rows(node, &format!("INSERT INTO {table} VALUES ({id}, {k}, {n}, {s}, TRIM({b}), {d})"));
        }
    }
}

/// The seeds of a property: the first `count`, unless the environment names others.
fn seeds(count: u64) -> std::ops::Range<u64> {
    #[allow(clippy::disallowed_methods)] // It only decides which seeds run.
    let Ok(range) = std::env::var("PLAIT_PLANNER_SEEDS") else { return 0..count };
    let (from, to) = range.split_once("..").expect("seeds are given as FROM..TO");
    from.parse().expect("a seed is a number")..to.parse().expect("a seed is a number")
}

fn answer(node: &mut Node, query: &str, planner: &str) -> Vec<String> {
    rows(node, &format!("SET optimizer_switch = 'planner={planner}'"));
    let StepResult::Rows(found) = rows(node, query).remove(0) else { panic!("{query} has no rows") };
    found.rows.values().iter().map(|row| row.iter().map(cell).collect::<Vec<_>>().join("|")).collect()
}

#[test]
fn the_planner_changes_no_answer() {
    let mut with_rows = 0;
    for seed in seeds(12) {
        let (mut draw, mut node) =
            (Draw { state: seed, aliases: 0 }, Node::new([1000, 1, 7][seed as usize % 3]));
        let keys = [
            "PRIMARY KEY (id), KEY (k, n), KEY (s), KEY (d)",
            "PRIMARY KEY (id), KEY (n), KEY (s(1), k), KEY (b)",
            "UNIQUE (id)",
        ];
        for (table, keys) in ["t", "u", "v"].into_iter().zip(keys) {
            let texts = "s VARCHAR(4) COLLATE utf8mb4_general_ci, b VARCHAR(4) COLLATE utf8mb4_bin";
            rows(
                &mut node,
                &format!(
                    "CREATE TABLE {table} (id INT NOT NULL, k INT, n INT UNSIGNED, {texts}, d DECIMAL(4,1), {keys})"
                ),
            );
            draw.fill(&mut node, table, 0..7);
        }
        // Scans must also merge the transaction's own writes, in both directions.
        for text in ["BEGIN", "DELETE FROM t WHERE id = 3", "UPDATE u SET n = 1, s = 'B' WHERE id IN (0, 4)"]
        {
            rows(&mut node, text);
        }
        draw.fill(&mut node, "t", 7..10);
        for _ in 0..250 {
            let query = draw.query();
            let plain = answer(&mut node, &query, "off");
            assert_eq!(answer(&mut node, &query, "on"), plain, "seed {seed}: {query}");
            with_rows += usize::from(plain.len() > 1);
        }
    }
    assert!(with_rows > 600, "only {with_rows} queries found several rows");
}
