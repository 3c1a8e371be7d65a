//! Tests that the manual's links and anchors exist, and so do the pages that the help, errors and comments name.

use super::none;
use plait_tests::links::{broken_links, events, missing_pages, targets};
use plait_tests::tree::{Source, root, sources};
use pulldown_cmark::Event;
use std::fs;

/// The directories in which a path of the source begins.
const SOURCE_DIRECTORIES: [&str; 8] =
    ["bench/", "chaos/", "cli/", "client/", "learn/", "node/", "proto/", "tests/"];

fn pages() -> Vec<Source> {
    sources().into_iter().filter(|source| source.path.ends_with(".md")).collect()
}

#[test]
fn links_lead_to_files_and_headings_that_exist() {
    let broken = pages().into_iter().flat_map(|page| broken_links(&root().join(page.path)));
    none("a link leads to a file, and its anchor to a heading", broken.collect());
}

#[test]
fn the_help_errors_and_comments_name_pages_that_exist() {
    none("a path below docs/ names a page", missing_pages(&root()));
}

/// The book has only the pages of the three indexes.
#[test]
fn the_index_lists_each_page() {
    let mut listed = Vec::new();
    for directory in ["", "internals/", "decisions/"] {
        let index = fs::read_to_string(root().join(format!("docs/{directory}README.md"))).expect("the index");
        listed.extend(targets(&index).iter().map(|target| format!("{directory}{target}")));
    }

    let mut unlisted = Vec::new();
    for page in pages() {
        let Some(path) = page.path.strip_prefix("docs/") else { continue };
        if path != "README.md" && !listed.iter().any(|it| it == path) {
            unlisted.push(page.path);
        }
    }
    none("an index links to each page", unlisted);
}

#[test]
fn the_manual_names_source_files_that_exist() {
    // A capital letter or a star stands for any name.
    let is_plain =
        |path: &str| path.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '/' | '.' | '_' | '-'));
    let is_source = |path: &str| SOURCE_DIRECTORIES.iter().any(|top| path.starts_with(top));

    let mut missing = Vec::new();
    for page in
        pages().iter().filter(|page| page.path != "CHANGELOG.md" && !page.path.starts_with("learn/labs/"))
    {
        for event in events(&page.text) {
            let Event::Code(path) = event else { continue };
            if is_source(&path) && is_plain(&path) && !root().join(&*path).exists() {
                missing.push(format!("{}: {path}", page.path));
            }
        }
    }
    none("a path of the source in the manual exists", missing);
}
