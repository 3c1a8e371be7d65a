//! Generates `docs/reference/cache-commands.md` from the table of commands, and checks that the page is up to date.

use crate::{catalog, table};
use std::collections::{BTreeMap, BTreeSet};

const HEAD: &str = "\
# Commands of the cache

Arguments and errors are those of Redis 7.0, with [these differences](cache.md). `plait cache COMMAND DOCS GETEX` describes one command.
`just golden` writes this page.

`CLUSTER`, `READONLY`, `READWRITE`, `REPLICAOF`, `SLAVEOF` and `SHUTDOWN` are refused. So are `ACL LOAD` and `ACL SAVE`, because the cluster keeps the users.
`SAVE` waits for the disk; `BGSAVE`, `BGREWRITEAOF` and `MEMORY PURGE` do nothing.
`PUBLISH` and `SPUBLISH` count only the receivers on their own node.

| group | commands |
|---|---|
";

#[test]
#[allow(clippy::disallowed_methods, reason = "a test may be told to write its expected page")]
fn the_reference_page_lists_all_commands() {
    let mut groups: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for row in table::everything().filter(|row| row.subcommands.is_empty() && row.name != "help") {
        let name = table::full_name(table::number(row)).replace('|', " ").to_uppercase();
        groups.entry(catalog::of(row).group).or_default().insert(format!("`{name}`"));
    }

    let mut page = HEAD.to_owned();
    for (group, names) in groups {
        page += &format!("| {group} | {} |\n", Vec::from_iter(names).join(", "));
    }

    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/cache-commands.md");
    if std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write") {
        std::fs::write(path, &page).expect("it can be written");
    }
    assert!(
        std::fs::read_to_string(path).is_ok_and(|found| found == page),
        "the page is old; run `just golden`"
    );
}
