//! Carries the engine of a table and its options of storage through a move. Plait's store has neither, so its nodes note them.

use super::literal::text;
use crate::manifest::Manifest;
use plait_base::lexer::Lexer;
use plait_base::risk::{Collected, DeclaredEngine, ENGINES_MAX, INNODB, Storage};
use plait_store::{Store, names};

/// Plait's `SHOW CREATE TABLE` ends the columns with this.
const AS_SHOWN: &str = "\n) ENGINE=InnoDB";
/// MariaDB refuses a table with one of these options of MySQL.
const ONLY_MYSQL: [&str; 2] = ["COMPRESSION", "AUTOEXTEND_SIZE"];
/// The words before `=` that the definition itself carries.
const LOGICAL: [&str; 4] = ["AUTO_INCREMENT", "CHARSET", "COLLATE", "COMMENT"];

/// Reads the options of a table from MariaDB's `SHOW CREATE TABLE`.
pub(super) fn of_definition(create: &str) -> Storage {
    let tail = create.rfind("\n) ENGINE=").map_or("", |at| &create[at + 1..]);
    let line = tail.lines().next().unwrap_or_default();
    let words: Vec<&str> = Lexer::new(line).map(|word| &line[word.start..word.end]).collect();

    let mut storage = Storage::default();
    for triple in words.windows(3).filter(|triple| triple[1] == "=" && !LOGICAL.contains(&triple[0])) {
        let name = triple[0].trim_matches('`').to_uppercase();
        let value = triple[2].trim_matches('\'').to_owned();
        if name == "ENGINE" {
            storage.engine = Some(value);
        } else {
            storage.options.insert(name, value);
        }
    }
    storage
}

/// Adds the declared engine and options to Plait's definition of a table. Also returns the options that MariaDB lacks.
pub(super) fn for_mariadb(create: &str, storage: &Storage) -> (String, Vec<String>) {
    let Some((columns, rest)) = create.rsplit_once(AS_SHOWN) else { return (create.to_owned(), Vec::new()) };
    let word = |value: &str| {
        let is_plain = !value.is_empty() && value.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        if is_plain { value.to_owned() } else { text(value) }
    };

    let mut declared = format!("ENGINE={}", word(storage.engine.as_deref().unwrap_or(INNODB)));
    let mut lacking = Vec::new();
    for (name, value) in &storage.options {
        let option = format!("{}={}", word(name), word(value));
        if ONLY_MYSQL.contains(&name.as_str()) {
            lacking.push(option);
        } else {
            declared = format!("{declared} {option}");
        }
    }
    (format!("{columns}\n) {declared}{rest}"), lacking)
}

/// The notes with which the nodes of a restored store begin.
pub fn notes(store: &Store, manifest: &Manifest, now_us: u64) -> Collected {
    let mut engines = Vec::new();
    for info in store.tables(store.applied()) {
        let Some(storage) = manifest.storage.get(&names::dotted(info.name().to_owned())) else { continue };
        let (database, table) = names::split(info.name());
        let of_table = DeclaredEngine {
            database: database.map(str::to_owned),
            table: table.to_owned(),
            number: info.lineage(),
            rows: store.rows_about(info.id),
            ..DeclaredEngine::default()
        };

        if let Some(engine) = storage.engine.clone() {
            engines.push(DeclaredEngine { engine, former: storage.former.clone(), ..of_table.clone() });
        }
        for (name, value) in &storage.options {
            engines.push(DeclaredEngine {
                option: Some(name.clone()),
                engine: value.clone(),
                ..of_table.clone()
            });
        }
    }

    // The most common declaration is the first to be forgotten.
    engines.sort_by_key(|it| it.engine == INNODB && it.former.is_none());
    engines.truncate(ENGINES_MAX);
    Collected { since_us: now_us as i64, engines, ..Collected::default() }
}

#[test]
fn options_pass_from_mariadbs_definition_into_plaits_and_stay_text() {
    let theirs = "CREATE TABLE `t` (\n  `a` int\n) ENGINE=MyISAM AUTO_INCREMENT=4 DEFAULT CHARSET=latin1 \
                  ROW_FORMAT=FIXED COMMENT='MAX_ROWS=1'\n PARTITION BY HASH (`a`) (PARTITION p ENGINE = Aria)";
    let mut storage = of_definition(theirs);
    storage.options.insert("COMPRESSION".into(), "z'; --".into());

    let (create, lacking) =
        for_mariadb("CREATE TABLE `t` (\n  `a` int\n) ENGINE=InnoDB COMMENT='x'", &storage);
    assert!(create.ends_with(") ENGINE=MyISAM ROW_FORMAT=FIXED COMMENT='x'"), "{create}");
    assert_eq!(lacking, [r"COMPRESSION='z\'; --'"]);
}
