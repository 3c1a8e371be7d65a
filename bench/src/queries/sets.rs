//! The sets of queries, and the statements that make their tables.
//!
//! All sets but the shop are files in `bench/queries`. A statement there ends with a semicolon at the end of a line. The
//! comment above a query is its name. The tables are filled from `bench_numbers`, in which `n` counts the rows, and `a` to
//! `e` look random.

use super::{drawn, shop};

/// Number of rows in `bench_numbers`, and in one INSERT with values.
const NUMBERS: u64 = 60_000;
const BATCH: u64 = 2_000;
const CREATE: &str = "CREATE OR REPLACE TABLE ";

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Set {
    /// The pages and reports of a shop
    Shop,
    /// Queries of many other shapes
    Shapes,
    /// Reports in the shapes of TPC-H's 22 queries
    Tpch,
    /// The shapes that WordPress sends
    Wordpress,
    /// The shapes that Django's ORM sends
    Django,
}

#[derive(Default)]
pub struct Script {
    /// The statements that create and fill the tables.
    pub fill: Vec<String>,
    /// The name and text of each query.
    pub queries: Vec<(&'static str, String)>,
}

impl Set {
    pub fn name(self) -> &'static str {
        match self {
            Set::Shop => "shop",
            Set::Shapes => "shapes",
            Set::Tpch => "tpch",
            Set::Wordpress => "wordpress",
            Set::Django => "django",
        }
    }

    pub fn script(self, products: u64) -> Script {
        let mut script = Script::default();
        let file = match self {
            Set::Shop => {
                for (table, columns, each, row) in shop::TABLES {
                    script.table(table, columns, products * each, |n| row(n, products));
                }
                script.queries = shop::QUERIES.map(|(name, text)| (name, text.to_owned())).into();
                return script;
            }
            Set::Shapes => include_str!("../../queries/shapes.sql"),
            Set::Tpch => include_str!("../../queries/tpch.sql"),
            Set::Wordpress => include_str!("../../queries/wordpress.sql"),
            Set::Django => include_str!("../../queries/django.sql"),
        };
        let numbers =
            |n: u64| (1..=5).fold(n.to_string(), |row, at| format!("{row}, {}", drawn(n * 5 + at, 1 << 30)));
        script.table(
            "bench_numbers",
            "n INT PRIMARY KEY, a INT, b INT, c INT, d INT, e INT",
            NUMBERS,
            numbers,
        );
        for statement in file.split_terminator(";\n") {
            let lines = statement.lines().filter(|line| !line.is_empty() && !line.starts_with("--"));
            let text = lines.map(str::trim).collect::<Vec<_>>().join(" ");
            match statement.lines().find_map(|line| line.strip_prefix("-- ")) {
                Some(name) if !text.starts_with(CREATE) => script.queries.push((name, text)),
                _ => script.fill.push(text),
            }
        }
        script
    }
}

impl Script {
    fn table(&mut self, name: &str, columns: &str, rows: u64, row: impl Fn(u64) -> String) {
        self.fill.push(format!("{CREATE}{name} ({columns}) COLLATE utf8mb4_general_ci"));
        for first in (0..rows).step_by(BATCH as usize) {
            let rows: Vec<_> = (first..rows.min(first + BATCH)).map(&row).collect();
            self.fill.push(format!("INSERT INTO {name} VALUES ({})", rows.join("), (")));
        }
    }

    pub fn tables(&self) -> Vec<&str> {
        self.fill.iter().filter_map(|text| text.strip_prefix(CREATE)?.split(' ').next()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;

    #[test]
    fn each_set_has_its_queries_and_touches_only_its_own_tables() {
        let mut counts = Vec::new();
        for set in Set::value_variants() {
            let script = set.script(1_000);
            assert!(script.tables().iter().all(|table| table.starts_with("bench_")), "{set:?}");
            assert!(
                script
                    .fill
                    .iter()
                    .all(|text| text.starts_with(CREATE) || text.starts_with("INSERT INTO bench_"))
            );
            assert!(
                script.queries.iter().all(|(_, text)| text.starts_with("SELECT") || text.starts_with("WITH"))
            );
            counts.push(script.queries.len());
        }
        assert_eq!(counts, [14, 44, 22, 23, 18]);
    }
}
