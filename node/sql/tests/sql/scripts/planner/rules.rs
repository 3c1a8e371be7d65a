//! Random queries in the shapes that single rules of the planner look for, on tables that are large enough for them.
//!
//! They run on a quiet table, behind the transaction's own writes, in an old snapshot, and with locks.

use super::{Draw, answer, seeds};
use crate::scripts::{Node, rows};
use std::collections::BTreeMap;

const INTEGERS: [&str; 7] = ["0", "1", "2", "3", "NULL", "7", "-1"];
const TEXTS: [&str; 8] = ["'a'", "'A'", "'a '", "'ab'", "'ß'", "'ss'", "''", "NULL"];
const DAYS: [&str; 4] = ["'2024-02-28'", "'2024-02-29'", "'2025-01-01'", "NULL"];

/// The keys of `w`. The seed picks one set.
const KEYS: [&str; 4] = [
    "PRIMARY KEY (id), KEY (a, b), KEY (s, a), KEY (day, d), KEY (c, b)",
    "PRIMARY KEY (p, id), KEY (a, b, c), KEY (s(1), b), KEY (b, p), KEY (e, a), UNIQUE (id)",
    "UNIQUE (id), KEY (p, a, day), KEY (d, b), KEY (s, c, b), KEY (x, a)",
    "PRIMARY KEY (id), KEY (a), KEY (b, s), KEY (p, x), KEY (day)",
];
const PAIRS: [[&str; 2]; 14] = [
    ["a", "b"],
    ["a", "b"],
    ["s", "a"],
    ["day", "d"],
    ["c", "b"],
    ["p", "id"],
    ["b", "p"],
    ["e", "a"],
    ["p", "a"],
    ["d", "b"],
    ["x", "a"],
    ["a", "id"],
    ["b", "s"],
    ["p", "x"],
];

/// What shows in a plan that a rule has applied.
const MARKS: [&str; 8] = [
    "from the key alone",
    "leaping over duplicates",
    "Index skip scan",
    "Group sorted rows",
    "Sort ties",
    "backwards",
    "Anti-join",
    "Index merge",
];

/// An expression that looks the same for texts that are equal in their collation.
fn likeness(column: &str) -> String {
    format!("CONCAT({column} = 'a', {column} = 'ab', {column} = 'ss', {column} = 'ß')")
}

fn shown(column: &str) -> String {
    if matches!(column, "s" | "x") { likeness(column) } else { column.into() }
}

impl Draw {
    fn value(&mut self, column: &str) -> String {
        match column {
            "id" => self.below(70).to_string(),
            "p" => self.below(3).to_string(),
            "s" | "c" | "x" => self.one(&TEXTS).into(),
            "day" => self.one(&DAYS).into(),
            "d" => self.one(&["1", "2.5", "-1", "NULL"]).into(),
            "e" => self.one(&["'z'", "'m'", "'b'", "NULL"]).into(),
            _ => self.one(&INTEGERS).into(),
        }
    }

    fn pair(&mut self) -> [&'static str; 2] {
        PAIRS[self.below(PAIRS.len())]
    }

    fn test(&mut self, column: &str) -> String {
        let [one, other] =
            [0; 2].map(|_| if self.below(12) == 0 { self.literal().into() } else { self.value(column) });
        match self.below(10) {
            0 => format!("w.{column} IN ({one}, {other})"),
            1 => format!("w.{column} BETWEEN {one} AND {other}"),
            2 => format!("w.{column} IS {}NULL", self.one(&["", "NOT "])),
            _ => {
                format!("w.{column} {} {one}", self.one(&["=", "=", "=", "<", "<=", ">", ">=", "<>", "<=>"]))
            }
        }
    }

    /// A condition on two columns that a key may have.
    fn range(&mut self, [a, b]: [&str; 2]) -> String {
        let (x, y, sign) = (self.value(a), self.value(b), self.one(&["<", "<=", ">", ">="]));
        match self.below(12) {
            0 => format!("(w.{a}, w.{b}) {sign} ({x}, {y})"),
            1 => format!("(w.{a}, w.{b}) IN (({x}, {y}), ({}, {}))", self.value(a), self.value(b)),
            2 => format!(
                "w.{a} = {x} AND (w.{b} {sign} {y} OR (w.{b} = {y} AND w.id {sign} {}))",
                self.value("id")
            ),
            3 => format!("({} AND {})", self.range([a, b]), self.range([a, b])),
            4 => format!("({} OR {})", self.range([a, b]), self.test(a)),
            5 => format!("({} OR {})", self.test(a), self.test(b)),
            6 => format!("{} AND {}", self.test(a), self.test(b)),
            7 | 8 => self.test(b),
            9 => self.test(a),
            10 => format!("({x} IS NULL OR w.{a} = {x})"),
            _ => "TRUE".into(),
        }
    }

    fn of_one_table(&mut self) -> String {
        let [a, b] = self.pair();
        let (filter, down) = (self.range([a, b]), self.one(&["", " DESC"]));
        let hint = self.one(&["", "", "", "", " IGNORE INDEX (PRIMARY)", " FORCE INDEX (a, s, p)"]);
        let (rest, limit) =
            (format!("FROM w{hint} WHERE {filter}"), self.one(&["", " LIMIT 2", " LIMIT 3, 5"]));
        let (seen_a, seen_b) = (shown(a), shown(b));
        let ends = self
            .one(&["MIN(#) v", "MAX(#) v", "MIN(#) v, MAX(#)", "COUNT(DISTINCT #) v", "COUNT(#) v"])
            .replace('#', b);
        let seen_v = if ends.starts_with('M') && seen_b != b { likeness("v") } else { "v".into() };
        match self.below(10) {
            // The text of a group must be that of a row in it.
            9 => format!(
                "SELECT COUNT(*) FROM (SELECT {a} v, MIN(id) m, COUNT(*) n {rest} AND id % 3 = 1 GROUP BY {a}) g \
                 WHERE EXISTS (SELECT 1 {rest} AND id % 3 = 1 AND HEX({a}) = HEX(v))"
            ),
            0 => format!("SELECT COUNT(*), COUNT({b}) {rest}"),
            1 => format!("SELECT id, {b} {rest} ORDER BY {a}{down}, {b}{down}, id{down}{limit}"),
            2 => format!("SELECT id, {a} {rest} ORDER BY {a}{down}, d, id{limit}"),
            3 => format!("SELECT id {rest} ORDER BY {b}{down}, id{down}{limit}"),
            4 => format!("SELECT {seen_a} FROM (SELECT DISTINCT {a} {rest} ORDER BY {a}{down}{limit}) g"),
            5 => format!(
                "SELECT {seen_a}, {seen_b}, n FROM (SELECT {a}, {b}, SUM(id) n {rest} GROUP BY {a}, {b}{limit}) g"
            ),
            6 => format!("SELECT COUNT(DISTINCT {a}) {rest}"),
            _ => format!(
                "SELECT {seen_a}, {seen_v} FROM (SELECT {a}, {ends} {rest} GROUP BY {a} ORDER BY {a}{down}{limit}) g"
            ),
        }
    }

    fn of_two_tables(&mut self) -> String {
        let [a, b] = self.pair();
        let (filter, down, limit) =
            (self.range([a, b]), self.one(&["", " DESC"]), self.one(&["", " LIMIT 3"]));
        let (join, own) = (self.one(&["JOIN", "LEFT JOIN"]), self.one(&["id", "k", "n", "s", "b"]));
        let few = self.condition(&["t".into()], 0);
        let derived = self.one(&[
            "SELECT # v, COUNT(*) n, MAX(id) m FROM w WHERE ? GROUP BY #",
            "SELECT # v, COUNT(*) n, MIN(b) m FROM w WHERE ? GROUP BY #, p HAVING # > 0",
            "SELECT DISTINCT # v, p n, 1 m FROM w WHERE ?",
            "SELECT # v, id n, 1 m FROM w WHERE ? UNION ALL SELECT #, p, 2 FROM w",
            "SELECT # v, ROW_NUMBER() OVER (PARTITION BY # ORDER BY id) n, 1 m FROM w WHERE ?",
            "SELECT # v, SUM(id) OVER (PARTITION BY p) n, 1 m FROM w WHERE ?",
        ]);
        let derived = derived.replace('#', a).replace('?', &filter);
        let (x, y) = (self.test(a), self.test(b));
        match self.below(13) {
            11 | 12 => {
                let sides = ["t.id", "t.k", "t.n", "u.k", "u.id", "w.a", "w.b", "w.id", "2", "3"];
                let equal =
                    [0; 3].map(|_| format!("{} = {}", self.one(&sides), self.one(&sides))).join(" AND ");
                format!(
                    "SELECT t.id, u.id, w.id FROM t, t u {join} w ON w.p = u.k AND w.id < 20 WHERE {equal} ORDER BY 1, 2, 3"
                )
            }
            9 => {
                let (on, keys) = (
                    self.one(&["id", "id", "k"]),
                    self.one(&["w.id, t.id", "w.p, w.id, t.k", "w.a, t.id", "t.id, w.id"]),
                );
                format!(
                    "SELECT {keys}, COUNT(*) FROM w {join} t ON t.{on} = w.a AND t.n <> w.b WHERE {filter} GROUP BY {keys}{limit}"
                )
            }
            10 => {
                let (not, limit) = (self.one(&["", "NOT "]), self.one(&["0", "1", "1", "2, 1"]));
                format!(
                    "SELECT id FROM t WHERE {not}EXISTS (SELECT 1 FROM w WHERE w.{a} = t.{own} AND {y} LIMIT {limit}) ORDER BY 1"
                )
            }
            0 | 1 => format!(
                "SELECT t.id, g.n FROM t {join} ({derived}) g ON g.v = t.{own} WHERE {few} ORDER BY 1, 2"
            ),
            2 => format!("SELECT t.id FROM t LEFT JOIN ({derived}) g ON g.v = t.{own} ORDER BY 1"),
            3 => format!(
                "SELECT g.n FROM ({derived}) g WHERE {} ORDER BY 1",
                x.replace(&format!("w.{a}"), "g.v")
            ),
            4 => format!(
                "SELECT t.id, w.id FROM t {join} w ON (w.{a} = t.{own} AND {x} AND {few}) OR ({y} AND w.{a} = t.{own}) ORDER BY 1, 2"
            ),
            5 => format!(
                "SELECT t.id, w.id FROM t, w WHERE ({x} AND {few}) OR ({y} AND t.k = 2) ORDER BY 1, 2{limit}"
            ),
            6 => format!(
                "SELECT w.id, w.d, COUNT(t.id), GROUP_CONCAT(t.n ORDER BY t.id) FROM w {join} t ON t.{own} = w.{b} AND t.k <> w.p \
                 WHERE {filter} GROUP BY w.id, w.p ORDER BY {}w.id{down}{limit}",
                self.one(&["", "w.a#, ", "w.day#, "]).replace('#', down)
            ),
            7 => {
                let (distinct, on) = (self.one(&["", "DISTINCT"]), self.one(&["id", "id", "p", "a"]));
                format!(
                    "SELECT {distinct} t.id FROM t LEFT JOIN w ON w.{on} = t.{own} AND {x} LEFT JOIN t u ON u.id = w.b ORDER BY 1"
                )
            }
            _ => {
                let missing = self.one(&["id", "p", "b"]);
                format!(
                    "SELECT t.id FROM t LEFT JOIN w ON w.{a} = t.{own} AND {y} WHERE w.{missing} IS NULL ORDER BY 1"
                )
            }
        }
    }

    fn wide_rows(&mut self, ids: std::ops::Range<usize>) -> String {
        let row = |id| {
            format!(
                "({id}, {})",
                ["p", "a", "b", "s", "c", "x", "day", "d", "e"].map(|it| self.value(it)).join(", ")
            )
        };
        format!("INSERT INTO w VALUES {}", ids.map(row).collect::<Vec<_>>().join(", "))
    }

    /// Changes `w` in a session: rows come, go, and move in the keys.
    fn stir(&mut self, node: &mut Node, session: &str, ids: std::ops::Range<usize>) {
        let moves = "UPDATE w SET a = b, b = 9, s = 'b', day = '2020-01-01', d = 7 WHERE id % 9 = 1";
        let all = [self.wide_rows(ids), moves.into(), "DELETE FROM w WHERE id % 11 = 2 OR a = 3".into()];
        // Inserts alone leave no old entry in a key.
        for text in &all[..1 + self.below(3)] {
            node.sql(session, text).unwrap_or_else(|error| panic!("{text}: {error}"));
        }
    }
}

#[test]
fn no_rule_changes_an_answer() {
    let mut reached: BTreeMap<&str, usize> = BTreeMap::new();
    for seed in seeds(20).map(|seed| seed as usize) {
        let (mut draw, mut node) =
            (Draw { state: seed as u64, aliases: 0 }, Node::new([1000, 1, 7][seed % 3]));
        let collation = ["utf8mb4_general_ci", "utf8mb4_unicode_ci", "utf8mb4_0900_ai_ci"][seed % 3];
        let texts = format!(
            "s VARCHAR(4) COLLATE {collation}, c CHAR(4) COLLATE utf8mb4_bin, x VARCHAR(4) COLLATE utf8mb4_bin"
        );
        let others = "day DATE, d DECIMAL(4,1), e ENUM('z', 'm', 'b')";
        let keys = KEYS[seed % KEYS.len()];
        rows(
            &mut node,
            &format!(
                "CREATE TABLE w (id INT NOT NULL, p INT NOT NULL, a INT, b BIGINT, {texts}, {others}, {keys})"
            ),
        );
        let texts = format!("s VARCHAR(4) COLLATE {collation}, b VARCHAR(4) COLLATE utf8mb4_bin");
        rows(
            &mut node,
            &format!(
                "CREATE TABLE t (id INT PRIMARY KEY, k INT, n INT UNSIGNED, {texts}, d DECIMAL(4,1), KEY (k))"
            ),
        );
        let is_key = |name: &&str| node.sql("s", &format!("SELECT 1 FROM w USE INDEX ({name})")).is_ok();
        let forced = Vec::from_iter(["a", "s", "p"].into_iter().filter(is_key)).join(", ");
        let hint = if forced.is_empty() { forced } else { format!(" FORCE INDEX ({forced})") };
        rows(&mut node, "SET sql_mode = ''");
        rows(&mut node, &draw.wide_rows(0..70));
        draw.fill(&mut node, "t", 0..6);
        match seed % 5 {
            1 => {
                rows(&mut node, "BEGIN");
                draw.stir(&mut node, "s", 70..75);
            }
            2 => {
                rows(&mut node, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
                draw.stir(&mut node, "other", 70..75);
            }
            3 => draw.stir(&mut node, "other", 70..75),
            4 if seed > 10 => {
                rows(&mut node, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE");
                rows(&mut node, "BEGIN");
            }
            _ => {}
        }
        for _ in 0..150 {
            let query = if draw.below(3) == 0 { draw.of_two_tables() } else { draw.of_one_table() };
            let mut query = query.replace(" FORCE INDEX (a, s, p)", &hint);
            if !keys.contains("PRIMARY") {
                query = query.replace(" w IGNORE INDEX (PRIMARY)", " w");
            }
            let plain = answer(&mut node, &query, "off");
            assert_eq!(answer(&mut node, &query, "on"), plain, "seed {seed}: {query}");
            let plan = node.told("s", &format!("EXPLAIN FORMAT=TREE {query}"));
            let split = node.told("s", &format!("EXPLAIN {query}")).contains("DEPENDENT DERIVED");
            let pruned = query.contains("LEFT JOIN") && !plan.contains("Join");
            let marks = MARKS.map(|mark| (mark, plan.contains(mark)));
            for (mark, applies) in marks.into_iter().chain([("split", split), ("pruned", pruned)]) {
                *reached.entry(mark).or_default() += usize::from(applies && !plain.is_empty());
            }
        }
    }
    assert!(reached.values().all(|count| *count >= 10), "a rule is hardly tested: {reached:?}");
}
