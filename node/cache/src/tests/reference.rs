//! Generates `docs/reference/cache-commands.md` from the table of commands, and checks that the page is up to date.

use crate::{catalog, table};
use std::collections::BTreeMap;

#[test]
#[allow(clippy::disallowed_methods, reason = "a test may be told to write its expected page")]
fn the_reference_page_lists_all_commands() {
    let mut groups: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for row in table::everything().filter(|row| row.subcommands.is_empty() && row.name != "help") {
        let name = table::full_name(table::number(row)).replace('|', " ").to_uppercase();
        let line = format!("| `{name}` | {} |\n", row.summary.replace('|', "\\|").replace('<', "\\<"));
        groups.entry(catalog::of(row).group).or_default().push(line);
    }
    let mut page = "# Commands of the cache\n\n`just golden` writes this page from the table that also answers `COMMAND DOCS`. \
                    Arguments and errors are those of Redis 7.0;\n[the differences](cache.md) have their own list.\n"
        .to_owned();
    for (group, mut lines) in groups {
        lines.sort();
        page += &format!("\n## {group}\n\n| command | what it does |\n|---|---|\n{}", lines.concat());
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
