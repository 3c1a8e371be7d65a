//! Command metadata that is not in the command table: each command's group, ACL categories and key positions.
//!
//! Most metadata is derived from the command's family and flags. This file and [`keys`] list the exceptions.

mod keys;

pub(crate) use keys::{Begin, Find, Spec, access, find_keys};

use crate::command::{Row, flag};
use crate::{family, table};
use std::sync::LazyLock;

/// ACL categories, in the order in which `ACL CAT` shows them. Bit masks of categories use the same order.
pub(crate) const CATEGORIES: [&str; 21] = [
    "keyspace",
    "read",
    "write",
    "set",
    "sortedset",
    "list",
    "hash",
    "string",
    "bitmap",
    "hyperloglog",
    "geo",
    "stream",
    "pubsub",
    "admin",
    "fast",
    "slow",
    "blocking",
    "dangerous",
    "connection",
    "transaction",
    "scripting",
];

/// Commands with extra categories that don't follow from their group and flags.
const MORE: &[(&str, &str)] = &[
    ("command readonly readwrite wait", "connection"),
    ("lastsave role", "admin dangerous"),
    ("flushall flushdb info keys restore restore-asking sort sort_ro swapdb", "dangerous"),
    ("dbsize flushall flushdb restore-asking swapdb", "keyspace"),
    ("sort sort_ro", "list set sortedset"),
];
/// Commands that do not inherit the ACL category of their group.
const LESS: &[&str] = &["sort", "sort_ro", "wait"];
/// Commands that Redis documents in a different group than the rest of their family.
const ELSEWHERE: &[(&str, &str)] = &[
    ("dbsize flushall flushdb monitor restore-asking swapdb", "server"),
    ("cluster readonly readwrite", "cluster"),
    ("wait", "generic"),
    ("hscan", "hash"),
    ("sscan", "set"),
    ("zscan", "sorted-set"),
];

#[derive(Debug)]
pub(crate) struct CatalogEntry {
    pub group: &'static str,
    /// Bit mask of [`CATEGORIES`].
    pub categories: u32,
    pub keys: Vec<Spec>,
}

/// The catalog entries of all commands, indexed by their number in the command table.
static ENTRIES: LazyLock<Vec<CatalogEntry>> = LazyLock::new(|| {
    let family = |name| family::ALL.iter().find(|(_, rows)| rows.iter().any(|row| row.name == name));
    let with_subcommands = |row: &'static Row| {
        let (family, _) = family(row.name).expect("the table has the commands of the families");
        std::iter::once(row).chain(row.subcommands).map(move |one| CatalogEntry::new(family, row, one))
    };
    table::all().flat_map(with_subcommands).collect()
});

pub(crate) fn of(row: &'static Row) -> &'static CatalogEntry {
    &ENTRIES[table::number(row)]
}

/// Returns the bit for the ACL category `name`; `None` if there is no such category.
pub(crate) fn category(name: &[u8]) -> Option<u32> {
    let at = CATEGORIES.iter().position(|known| known.as_bytes().eq_ignore_ascii_case(name))?;
    Some(1 << at)
}

/// True if `word` is one of the words in `list`.
fn lists(list: &str, word: &str) -> bool {
    list.split(' ').any(|one| one == word)
}

impl CatalogEntry {
    /// Creates the entry for `row`. For a subcommand, `parent` is its parent command. Otherwise `parent` equals
    /// `row`.
    fn new(family: &'static str, parent: &'static Row, row: &'static Row) -> CatalogEntry {
        let elsewhere = ELSEWHERE.iter().find(|(names, _)| lists(names, parent.name));
        let group = elsewhere.map_or(family, |(_, group)| group);
        let name = table::full_name(table::number(row));
        CatalogEntry { group, categories: categories(group, parent, row), keys: keys::specs(name, row) }
    }
}

fn categories(group: &str, parent: &Row, row: &Row) -> u32 {
    let of_group = match group {
        "generic" => "keyspace",
        "sorted-set" => "sortedset",
        "transactions" => "transaction",
        // These command groups have no ACL category of their own. Pub/sub commands get their category from a command
        // flag.
        "pubsub" | "server" | "cluster" => "",
        same => same,
    };
    let is_container = !row.subcommands.is_empty();
    let reads = row.has(flag::READ) && group != "scripting";
    let mut names = vec![if row.has(flag::FAST) { "fast" } else { "slow" }];
    names
        .extend(MORE.iter().filter(|(all, _)| lists(all, parent.name)).flat_map(|(_, more)| more.split(' ')));
    for (name, has) in [
        (of_group, !is_container && !LESS.contains(&parent.name)),
        ("read", reads),
        ("write", row.has(flag::WRITE)),
        ("admin", row.has(flag::ADMIN)),
        ("dangerous", row.has(flag::ADMIN)),
        ("pubsub", row.has(flag::PUBSUB)),
        ("blocking", row.has(flag::BLOCKS)),
    ] {
        if has {
            names.push(name);
        }
    }
    names.into_iter().filter_map(|name| category(name.as_bytes())).fold(0, |all, one| all | one)
}
