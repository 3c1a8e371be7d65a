//! Compares the rows of a backup with those that another kind of server holds after loading it.
//!
//! The servers write one value in different forms, and rows in different orders. So each column is reduced to a sum of
//! the hashes of its values, and each table to such a sum over its rows.

use super::DIR;
use super::literal::{pull, unquoted};
use super::load::each_statement;
use super::names::{OF_ROWS, files};
use anyhow::{Context, Result};
use plait_base::Digest;
use plait_base::lexer::{Kind, Lexer};
use plait_store::Datum;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

#[derive(Default)]
struct Sums {
    /// As `database.table`.
    table: String,
    columns: BTreeMap<String, u64>,
    rows: u64,
    /// The columns of FLOAT and DOUBLE. MariaDB's dump shows them, and Plait's has their values in quotes.
    doubles: BTreeSet<String>,
}

/// A form of the value that is the same on both kinds of servers.
fn canonical(value: &Datum<'_>) -> Vec<u8> {
    match value {
        Datum::Null => vec![0],
        Datum::Text(text) => [&[1], text.as_bytes()].concat(),
        Datum::Bytes(bytes) => [&[1], &bytes[..]].concat(),
        Datum::Int(number) => format!("\x01{number}").into_bytes(),
        Datum::Dec(number) => format!("\x01{number}").into_bytes(),
        // MariaDB gives all bits of a FLOAT, and Plait its shortest decimal form.
        Datum::Double(number) => {
            let short = *number as f32;
            let is_float = f64::from(short) == *number || short.to_string().parse() == Ok(*number);
            if is_float { format!("\x02{short}") } else { format!("\x02{number}") }.into_bytes()
        }
    }
}

impl Sums {
    /// Adds the rows of one INSERT.
    fn add(&mut self, insert: &str) -> Option<()> {
        let (head, mut rest) = insert.split_once(") VALUES\n")?;
        let names = Lexer::new(head).filter(|word| word.kind == Kind::Name);
        let names: Vec<String> = names.map(|word| unquoted(&head[word.start..word.end])).collect();
        let (table, columns) = names.split_at_checked(2)?;
        self.table = table.join(".");

        let mut sums = vec![0_u64; columns.len()];
        while let Some(row) = rest.trim_start_matches([',', '\n']).strip_prefix('(') {
            rest = row;
            let mut of_row = 0_u64;
            for (column, sum) in columns.iter().zip(&mut sums) {
                let value = match pull(&mut rest)? {
                    Datum::Text(text) if self.doubles.contains(column) => {
                        text.parse().map_or(Datum::Text(text), Datum::Double)
                    }
                    value => value,
                };
                if matches!(value, Datum::Double(_)) && !self.doubles.contains(column) {
                    self.doubles.insert(column.clone());
                }

                let hash = Digest::of(&[column.as_bytes(), &canonical(&value)]).short();
                *sum = sum.wrapping_add(hash);
                of_row ^= hash;
                rest = rest.strip_prefix(',').unwrap_or(rest);
            }
            rest = rest.strip_prefix(')')?;
            self.rows = self.rows.wrapping_add(Digest::of(&[&of_row.to_le_bytes()]).short());
        }

        for (column, sum) in columns.iter().zip(sums) {
            let total = self.columns.entry(column.clone()).or_default();
            *total = total.wrapping_add(sum);
        }
        Some(())
    }

    fn of(file: &Path, doubles: BTreeSet<String>) -> Result<Sums> {
        let mut sums = Sums { doubles, ..Sums::default() };
        if file.exists() {
            each_statement(file, &mut |statement| {
                let is_read = !statement.starts_with("INSERT ") || sums.add(&statement).is_some();
                is_read
                    .then_some(())
                    .with_context(|| format!("{} has a row that can't be read", file.display()))
            })?;
        }
        Ok(sums)
    }
}

/// One sentence for each table whose rows differ. `dump` writes the loaded server's contents into an empty directory.
pub(super) fn differences(backup: &Path, dump: impl FnOnce(&Path) -> Result<()>) -> Result<Vec<String>> {
    let loaded = backup.with_file_name("loaded");
    std::fs::create_dir(&loaded).with_context(|| loaded.display().to_string())?;
    dump(&loaded)?;

    let mut sentences = Vec::new();
    for (name, file) in files(backup)?.into_iter().filter(|(name, _)| name.starts_with(OF_ROWS)) {
        let mut before = Sums::of(&file, BTreeSet::new())?;
        let after = Sums::of(&loaded.join(DIR).join(name), before.doubles.clone())?;
        if after.doubles != before.doubles {
            before = Sums::of(&file, after.doubles.clone())?;
        }

        let changed = before.columns.iter().filter(|(name, sum)| after.columns.get(*name) != Some(sum));
        let changed: Vec<&str> = changed.map(|(name, _)| name.as_str()).collect();
        if !changed.is_empty() {
            sentences.push(format!("values of {} have changed, in: {}", before.table, changed.join(", ")));
        } else if before.rows != after.rows && before.columns.len() == after.columns.len() {
            sentences.push(format!("rows of {} have changed", before.table));
        }
    }

    std::fs::remove_dir_all(loaded)?;
    sentences.sort();
    Ok(sentences)
}

#[test]
fn only_a_changed_value_changes_the_sum_of_its_column() {
    let sums = |rows: &str| {
        let mut sums = Sums::default();
        sums.add(&format!("INSERT INTO `d`.`t` (`a`,`b`,`f`) VALUES\n{rows}")).expect("rows");
        (sums.columns.into_values().collect::<Vec<_>>(), sums.rows)
    };
    let backup = sums("(1,'x',1.1e0),\n(2,NULL,1e300)");
    assert_eq!(sums("(2,NULL,1e300),\n(1,X'78',1.100000023841858e0)"), backup);

    assert_eq!(sums("(1,'x',1.1e0),\n(2,NULL,'1e300')"), backup, "a column of doubles may have quotes");

    let (columns, _) = sums("(1,'',1.1e0),\n(2,NULL,1e300)");
    assert_eq!([0, 1, 2].map(|at| columns[at] == backup.0[at]), [true, false, true]);
    assert_ne!(sums("(2,'x',1.1e0),\n(1,NULL,1e300)").1, backup.1, "the same values in other rows");
}
