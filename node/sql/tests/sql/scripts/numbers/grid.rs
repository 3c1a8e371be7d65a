//! The tables and statements of the grid of numbers: each type, with each other type or literal, in each context.

/// The columns of each table. A row has one number in all of them, or NULL where the type has no room for it.
const COLUMNS: &[Column] = &[
    Column { name: "i", kind: "INT", least: -2e9, most: 2e9 },
    Column { name: "big", kind: "BIGINT", least: i64::MIN as f64, most: i64::MAX as f64 },
    Column { name: "ubig", kind: "BIGINT UNSIGNED", least: 0.0, most: u64::MAX as f64 },
    Column { name: "dec2", kind: "DECIMAL(8,2)", least: -1e6, most: 1e6 },
    Column { name: "dec9", kind: "DECIMAL(30,9)", least: -1e21, most: 1e21 },
    Column { name: "flt", kind: "FLOAT", least: -1e21, most: 1e21 },
    Column { name: "dbl", kind: "DOUBLE", least: -1e21, most: 1e21 },
    Column { name: "flt2", kind: "FLOAT(10,2)", least: -1e8, most: 1e8 },
    Column { name: "dbl2", kind: "DOUBLE(8,2)", least: -1e6, most: 1e6 },
    Column { name: "dbl3", kind: "DOUBLE(25,3)", least: -1e21, most: 1e21 },
    Column { name: "txt", kind: "VARCHAR(30)", least: -1e21, most: 1e21 },
];

/// The columns that also meet all prices.
const FRACTIONS: &[&str] = &["dec2", "dbl", "flt2", "dbl2", "dbl3"];

/// The numbers of the table `edges`.
const EDGES: &str = "NULL 0 1 -1 2 3 0.1 0.2 0.3 -0.3 0.57 1.14 -1.14 1.141 2.1 2.5 19.9 999999.99 1234567.89 16777217 \
                     9007199254740992 9007199254740993 9223372036854775806 9223372036854775807 -9223372036854775808 \
                     18446744073709551614 18446744073709551615";

const LITERALS: &str = "1 -1 1.14 1.140 1.141 -0.30 1.14e0 2e0 '1.14' '2' 999999.99 1234567.88 9007199254740993 \
                        9007199254740993.0 9007199254740992e0 '9007199254740993' 9223372036854775807 18446744073709551615";

/// The values of parameters. The protocol has integers, decimals, doubles and texts.
const PARAMETERS: &str =
    "2 -1 1.14 1.14e0 2e0 '1.14' 9007199254740993 '9007199254740993' 18446744073709551615";

/// Contexts for two columns `$a` and `$b`. `$t` is the table.
const OF_TWO_COLUMNS: &[(&str, &str)] = &[
    (
        "compare",
        "SELECT a.id, b.id, a.$a = b.$b, a.$a < b.$b, a.$a >= b.$b, a.$a <=> b.$b FROM edges a, edges b",
    ),
    ("in-list", "SELECT id, $a IN ($b, 7), $a NOT IN ($b), ($a, 1) = ($b, 1) FROM $t"),
    ("between", "SELECT id, $a BETWEEN $b AND $b FROM $t"),
    ("case", "SELECT id, CASE $a WHEN $b THEN 1 ELSE 0 END, NULLIF($a, $b) IS NULL FROM $t"),
    ("in-query", "SELECT id, $a IN (SELECT $b FROM $t WHERE $b IS NOT NULL) FROM $t"),
    ("all", "SELECT id, $a >= ALL (SELECT $b FROM $t WHERE id = 12) FROM $t"),
    ("semi-join", "SELECT id FROM $t WHERE $a IN (SELECT $b FROM $t)"),
    ("join", "SELECT a.id, b.id FROM $t a JOIN $t b ON a.$a = b.$b"),
    (
        "add",
        "SELECT a.id, b.id, a.$a + b.$b FROM edges a, edges b WHERE a.id BETWEEN 7 AND 21 AND b.id IN (3, 8, 12, 19)",
    ),
    ("subtract", "SELECT id, $a - $b FROM $t"),
    ("multiply", "SELECT id, $a * $b FROM $t WHERE id <= 20"),
    (
        "divide",
        "SELECT a.id, b.id, a.$a / b.$b FROM edges a, edges b WHERE a.id <= 22 AND b.id IN (2, 6, 12)",
    ),
    ("remainder", "SELECT a.id, b.id, a.$a % b.$b + 0 FROM edges a, edges b WHERE b.id IN (2, 6, 12)"),
    (
        "div",
        "SELECT a.id, b.id, a.$a DIV b.$b FROM edges a, edges b WHERE a.id BETWEEN 11 AND 22 AND a.id <> 13 AND b.id IN (2, 6, 7)",
    ),
    ("coalesce", "SELECT id, COALESCE($a, $b), IF(id % 2, $a, $b) FROM $t"),
    ("greatest", "SELECT id, GREATEST($a, $b) FROM $t"),
    ("union", "SELECT $a FROM $t UNION SELECT $b FROM $t"),
    ("intersect", "SELECT COUNT(*) FROM (SELECT $a FROM $t INTERSECT SELECT $b FROM $t) q"),
    ("having", "SELECT id FROM $t GROUP BY id HAVING SUM($a) = MAX($b)"),
];

/// Contexts for two columns of [`FRACTIONS`].
const OF_TWO_PRICES: &[(&str, &str)] = &[
    (
        "price-compare",
        "SELECT id, $a = $b, $a > $b, $a * 1 = $b, -$a = -$b, $a + $a + $a = $b * 3 FROM prices",
    ),
    (
        "price-halves",
        "SELECT id, $a * 1.5 = $b + $b * 0.5, $a * $a > $b * $b * 0.99, $a / 3 * 3 = $b FROM prices",
    ),
    (
        "price-join",
        "SELECT COUNT(*), SUM(a.id = b.id) FROM prices a JOIN prices b ON a.$a = b.$b WHERE a.id % 4 = 3",
    ),
    (
        "price-union",
        "SELECT COUNT(*) FROM (SELECT $a * 3 FROM prices UNION SELECT $b + $b + $b FROM prices) q",
    ),
];

/// Contexts for a column `$a` and a literal `$b`.
const OF_LITERAL: &[(&str, &str)] = &[
    ("literal", "SELECT id, $a = $b, $a <> $b, $a <= $b, $b < $a, $a <=> $b FROM edges"),
    ("where-equal", "SELECT id FROM $t WHERE $a = $b"),
    ("where-range", "SELECT id, 1 FROM $t WHERE $a <= $b UNION ALL SELECT id, 2 FROM $t WHERE $a > $b"),
    ("where-in", "SELECT id FROM $t WHERE $a IN ($b, 3)"),
    ("where-long-in", "SELECT id FROM $t WHERE $a IN ($b, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14)"),
    ("where-between", "SELECT id FROM $t WHERE $a BETWEEN $b AND $b"),
    ("where-not", "SELECT id FROM $t WHERE $a <> $b AND $a NOT IN ($b, 3)"),
    ("update", "BEGIN; UPDATE $t SET id = -id WHERE $a = $b; SELECT id FROM $t WHERE id < 0; ROLLBACK"),
    ("delete", "BEGIN; DELETE FROM $t WHERE $a >= $b; SELECT id FROM $t; ROLLBACK"),
];

/// Contexts for a column `$a` and a parameter.
const OF_PARAMETER: &[(&str, &str)] = &[
    ("parameter-equal", "SELECT id FROM $t WHERE $a = ?"),
    ("parameter-range", "SELECT id FROM $t WHERE $a < ?"),
];

/// Contexts for a column `$a`, in `edges`.
const OF_COLUMN: &[(&str, &str)] = &[
    ("stored", "SELECT id, $a, $a * 1e0, CONCAT($a) FROM $t"),
    ("negate", "SELECT id, -$a, ABS($a), SIGN($a) FROM $t WHERE id <= 24"),
    ("whole", "SELECT id, FLOOR($a) * 1e0, CEIL($a) * 1e0 FROM $t"),
    ("round", "SELECT id, ROUND($a, 1) * 1e0, TRUNCATE($a, 1) * 1e0 FROM $t WHERE id <= 20"),
    (
        "round-compare",
        "SELECT id, ROUND($a, 2) = $a, ROUND($a, 2) = dbl2, TRUNCATE($a, 2) = dbl2 FROM $t WHERE id <= 20",
    ),
    ("cast", "SELECT id, CAST($a AS SIGNED), CAST($a AS DECIMAL(30,3)), CAST($a AS DOUBLE) FROM $t"),
    ("aggregates", "SELECT SUM($a), AVG($a), MIN($a), MAX($a), COUNT(DISTINCT $a) FROM $t WHERE id <= 20"),
    ("large-aggregates", "SELECT MIN($a), MAX($a), COUNT(DISTINCT $a), SUM(DISTINCT $a) > 0 FROM $t"),
    (
        "sum-in",
        "SELECT SUM($a) IN (0.3), SUM($a) IN (0.3, 1), SUM($a) = 0.3, AVG($a) = 0.15 FROM $t WHERE id IN (7, 8)",
    ),
    ("sum-in-query", "SELECT SUM($a) IN (SELECT dec2 FROM $t) FROM $t WHERE id IN (7, 8)"),
    ("sum-union", "SELECT SUM($a) FROM $t WHERE id IN (7, 8) UNION SELECT 0.30"),
    ("sum-query", "SELECT id FROM $t WHERE $a = (SELECT SUM($a) FROM $t WHERE id IN (7, 8))"),
    ("sum-derived", "SELECT s * 1e0, s IN (0.3, 1) FROM (SELECT SUM($a) s FROM $t WHERE id IN (7, 8)) q"),
    ("large-sum", "SELECT SUM($a), AVG($a) FROM $t WHERE id IN (22, 23, 24, 26, 27)"),
    (
        "large-round",
        "SELECT id, ROUND($a) * 1e0, ROUND($a, -1) * 1e0, TRUNCATE($a, -1) * 1e0 FROM $t WHERE id <= 22",
    ),
    ("large-divide", "SELECT id, $a / 3, $a / 0.7 FROM $t"),
    ("bits", "SELECT id, $a | 0, $a >> 1 FROM $t WHERE id <= 21"),
    ("truth", "SELECT id, NOT $a, $a - $a IS TRUE, IF($a, 1, 0) FROM $t"),
    (
        "assign",
        "BEGIN; UPDATE $t SET dec2 = $a * 3, dbl2 = $a * 3, i = $a * 3 WHERE id <= 17; SELECT id, dec2, dbl2 * 1e0, i FROM $t; ROLLBACK",
    ),
    (
        "running-sum",
        "SELECT id, SUM($a) OVER (ORDER BY id), LAG($a) OVER (ORDER BY id) = dec2 FROM $t WHERE id <= 17",
    ),
    ("partition", "SELECT id, COUNT(*) OVER (PARTITION BY $a) FROM $t"),
    ("derived", "SELECT id, v * 1e0, v = 3.42 FROM (SELECT id, $a * 3 v FROM $t WHERE id <= 20 LIMIT 99) q"),
    ("merged", "SELECT id, v * 1e0, v = 3.42 FROM (SELECT id, $a * 3 v FROM $t WHERE id <= 20) q"),
    ("left-join", "SELECT a.id, b.id FROM $t a LEFT JOIN $t b ON b.$a = a.dbl2 * 2"),
    ("except", "SELECT $a * 3 FROM $t WHERE id <= 17 EXCEPT SELECT dec2 * 3 FROM $t"),
    ("order", "SELECT id, RANK() OVER (ORDER BY $a) FROM $t"),
    ("group", "SELECT MIN(id), COUNT(*) FROM $t GROUP BY $a"),
];

/// Contexts for a column `$a` of [`FRACTIONS`].
const OF_PRICE: &[(&str, &str)] = &[
    ("price-stored", "SELECT id, $a, $a * 1e0, $a * 3, $a * $a, $a / 7, FLOOR($a * 100) FROM prices"),
    ("price-group", "SELECT MIN(id), COUNT(*) FROM prices GROUP BY $a * 3 - id * 0.03"),
    ("price-distinct", "SELECT DISTINCT $a * 3 - id * 0.03 FROM prices"),
    ("price-count", "SELECT COUNT(DISTINCT $a * 3 - id * 0.03), COUNT(DISTINCT $a * $a) FROM prices"),
    (
        "price-having",
        "SELECT MIN(id) FROM prices GROUP BY id DIV 4 HAVING SUM($a) = SUM(dec2) AND AVG($a) = AVG(dec2)",
    ),
    ("price-rollup", "SELECT COUNT(*), MIN(id) FROM prices GROUP BY $a * 3 - id * 0.03 WITH ROLLUP"),
    ("price-alias", "SELECT $a * 3 - id * 0.03 v, COUNT(*) FROM prices GROUP BY v HAVING v = -0.03"),
    ("price-query", "SELECT id FROM prices WHERE $a IN (SELECT SUM($a) FROM prices GROUP BY id DIV 2)"),
];

/// Frames of a window that is ordered by `$a`, with the distance `$b`.
const OF_DISTANCE: &[(&str, &str)] = &[
    (
        "range",
        "SELECT id, COUNT(*) OVER (ORDER BY $a RANGE $b PRECEDING) FROM $t WHERE id NOT IN (25, 26, 27) AND ($a >= 2 OR $a IS NULL)",
    ),
    (
        "range-down",
        "SELECT id, COUNT(*) OVER (ORDER BY $a DESC RANGE BETWEEN $b PRECEDING AND $b FOLLOWING) FROM $t WHERE id <= 22 AND $a >= 2",
    ),
];

const OF_PRICE_DISTANCE: &[(&str, &str)] = &[(
    "price-range",
    "SELECT id, COUNT(*) OVER (ORDER BY $a RANGE BETWEEN $b PRECEDING AND $b FOLLOWING) FROM prices WHERE id <= 300",
)];

/// Arithmetic on the ends of the integers. Each result has a statement of its own, because it may be an error.
const OF_ENDS: &[(&str, &str)] = &[
    ("end-add", "SELECT $a + $b"),
    ("end-subtract", "SELECT $a - $b"),
    ("end-multiply", "SELECT $a * $b"),
    ("end-div", "SELECT $a DIV $b"),
    ("end-remainder", "SELECT $a % $b"),
];

const ENDS: &str = "0 1 -1 2 9223372036854775807 -9223372036854775808 9223372036854775808 18446744073709551615 \
                    CAST(1/**/AS/**/UNSIGNED)";

struct Column {
    name: &'static str,
    kind: &'static str,
    least: f64,
    most: f64,
}

/// One cell of the grid.
#[derive(Debug)]
pub struct Case {
    pub context: &'static str,
    pub a: &'static str,
    pub b: &'static str,
    template: &'static str,
}

impl Case {
    /// The statements, for the tables without indexes or for their copies with indexes.
    pub fn statements(&self, indexed: bool) -> Vec<String> {
        let mut text = self.template.replace("$a", self.a).replace("$b", self.b);
        text = text.replace("$t", if indexed { "indexed_edges" } else { "edges" });
        if indexed {
            text = text.replace("prices", "indexed_prices");
        }
        text.split("; ").map(str::to_owned).collect()
    }

    /// Returns whether an index can take part.
    pub fn may_use_index(&self) -> bool {
        ["WHERE $a", "JOIN", "GROUP BY $a", "MIN($a)"].iter().any(|part| self.template.contains(part))
    }

    /// The value of the statement's parameter, as a literal.
    pub fn parameter(&self) -> Option<&'static str> {
        self.template.contains('?').then_some(self.b)
    }
}

pub fn cases() -> Vec<Case> {
    let columns: Vec<_> = COLUMNS.iter().map(|column| column.name).collect();
    let numbers = &columns[..columns.len() - 1];
    let words = |list: &'static str| list.split(' ').collect::<Vec<_>>();

    let mut all = Vec::new();
    let mut add =
        |contexts: &[(&'static str, &'static str)], left: &[&'static str], right: &[&'static str]| {
            for (context, template) in contexts {
                for a in left {
                    all.extend(right.iter().map(|b| Case { context, a, b, template }));
                }
            }
        };
    add(OF_TWO_COLUMNS, &columns, &columns);
    add(OF_TWO_PRICES, FRACTIONS, FRACTIONS);
    add(OF_LITERAL, &columns, &words(LITERALS));
    add(OF_PARAMETER, &columns, &words(PARAMETERS));
    add(OF_COLUMN, &columns, &[""]);
    add(OF_PRICE, FRACTIONS, &[""]);
    add(OF_DISTANCE, numbers, &["0", "1", "2", "0.4"]);
    add(OF_PRICE_DISTANCE, FRACTIONS, &["2", "0.1", "0.07"]);
    add(OF_ENDS, &words(ENDS), &words(ENDS));
    all
}

/// The 1,000 prices below 10, and the first 100 below 0.
pub fn prices() -> Vec<String> {
    let cents = (0..1000_i32).chain((-100..0).rev());
    let price = |cents: i32| {
        format!("{}{}.{:02}", if cents < 0 { "-" } else { "" }, cents.abs() / 100, cents.abs() % 100)
    };
    cents.map(price).collect()
}

/// The statements that create and fill `edges` and `prices`, or their copies with an index on each column.
pub fn tables(indexed: bool) -> Vec<String> {
    let edges = EDGES.split(' ').map(str::to_owned).collect();
    let prefix = if indexed { "indexed_" } else { "" };

    let mut parts = vec!["id INT NOT NULL".to_owned()];
    parts.extend(COLUMNS.iter().map(|column| format!("{} {}", column.name, column.kind)));
    if indexed {
        parts.extend(COLUMNS.iter().map(|column| format!("KEY ({})", column.name)));
    }

    let mut statements = Vec::new();
    for (name, numbers) in [("edges", edges), ("prices", prices())] {
        let rows: Vec<_> = (1..).zip(&numbers).map(|(id, number)| row(id, number)).collect();
        statements.push(format!("CREATE TABLE {prefix}{name} ({})", parts.join(", ")));
        statements.push(format!("INSERT INTO {prefix}{name} VALUES {}", rows.join(", ")));
    }
    statements
}

fn row(id: usize, number: &str) -> String {
    let fits = |column: &Column| number.parse().is_ok_and(|n| (column.least..=column.most).contains(&n));
    let cells: Vec<_> = COLUMNS.iter().map(|column| if fits(column) { number } else { "NULL" }).collect();
    format!("({id}, {})", cells.join(", "))
}
