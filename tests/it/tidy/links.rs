//! Tests that the manual's links and anchors exist, and so do the pages that the help, errors and comments name.
//!
//! The checks take the top of a tree, so `install.rs` applies them to the package too. Anchors are made from headings as
//! GitHub does it. `tests/console/manual.test.js` checks the pages that mdBook renders.

use super::none;
use plait_tests::tree::{Source, root, sources};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use std::fs;
use std::path::Path;

/// The directories in which a path of the source begins.
const SOURCE_DIRECTORIES: [&str; 6] = ["bench/", "chaos/", "client/", "node/", "proto/", "tests/"];

fn events(page: &str) -> Parser<'_> {
    Parser::new_ext(page, Options::ENABLE_TABLES)
}

/// The targets of a page's links and pictures, without addresses that have a scheme such as `https:`.
fn targets(page: &str) -> Vec<String> {
    let all = events(page).filter_map(|event| match event {
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => Some(dest_url.to_string()),
        _ => None,
    });
    all.filter(|target| !target.contains(':')).collect()
}

fn anchors(page: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    let mut text = String::new();
    for event in events(page) {
        match event {
            Event::Start(Tag::Heading { .. }) => text.clear(),
            Event::Text(part) | Event::Code(part) => text.push_str(&part),
            Event::End(TagEnd::Heading(_)) => {
                let mut anchor = text.to_lowercase().replace(' ', "-");
                anchor.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
                anchors.push(anchor);
            }
            _ => {}
        }
    }
    anchors
}

/// True if `file` exists, and has a heading with this anchor if one is given.
fn exists(file: &Path, anchor: Option<&str>) -> bool {
    let Some(anchor) = anchor else { return file.exists() };
    fs::read_to_string(file).is_ok_and(|page| anchors(&page).iter().any(|it| it == anchor))
}

fn split_anchor(target: &str) -> (&str, Option<&str>) {
    target.split_once('#').map_or((target, None), |(path, anchor)| (path, Some(anchor)))
}

/// The links of one page that lead nowhere.
pub fn broken_links(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).expect("the page can be read");
    let mut broken = Vec::new();
    for target in targets(&text) {
        let (path, anchor) = split_anchor(&target);
        let file = if path.is_empty() { page.to_owned() } else { page.with_file_name(path) };
        if !exists(&file, anchor) {
            broken.push(format!("{}: {target}", page.display()));
        }
    }
    broken
}

/// The paths of pages in a line of text, such as `docs/guides/backups.md#restoring`. Addresses of other sites are left out.
fn named_pages(line: &str) -> Vec<&str> {
    let words = line.split(|c: char| !c.is_alphanumeric() && !"/._-#".contains(c));
    let paths = words.map(|word| word.trim_start_matches(['.', '/']).trim_end_matches('.'));
    paths.filter(|path| path.starts_with("docs/") && path.contains(".md")).collect()
}

/// The pages that a file of the project names, and that are not below `top`. The help and all errors are in these files.
pub fn missing_pages(top: &Path) -> Vec<String> {
    let is_ours = |source: &&Source| !source.is_generated() && source.path != "tests/it/tidy/links.rs";
    let mut missing = Vec::new();
    for source in sources().iter().filter(is_ours) {
        for (number, line) in source.lines() {
            for named in named_pages(line) {
                let (path, anchor) = split_anchor(named);
                if !exists(&top.join(path), anchor) {
                    missing.push(format!("{}:{number}: {named}", source.path));
                }
            }
        }
    }
    missing
}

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

/// The book has only the pages of the index.
#[test]
fn the_index_lists_each_page() {
    let index = fs::read_to_string(root().join("docs/README.md")).expect("the index");
    let listed: Vec<String> =
        index.lines().filter(|line| line.starts_with("- [")).flat_map(targets).collect();

    let mut unlisted = Vec::new();
    for page in pages() {
        let Some(path) = page.path.strip_prefix("docs/") else { continue };
        if path != "README.md" && !listed.iter().any(|it| it == path) {
            unlisted.push(page.path);
        }
    }
    none("docs/README.md has a line for each page", unlisted);
}

#[test]
fn the_manual_names_source_files_that_exist() {
    // A capital letter or a star stands for any name.
    let is_plain =
        |path: &str| path.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '/' | '.' | '_' | '-'));
    let is_source = |path: &str| SOURCE_DIRECTORIES.iter().any(|top| path.starts_with(top));

    let mut missing = Vec::new();
    for page in pages().iter().filter(|page| page.path != "CHANGELOG.md" && !page.path.starts_with("labs/")) {
        for event in events(&page.text) {
            let Event::Code(path) = event else { continue };
            if is_source(&path) && is_plain(&path) && !root().join(&*path).exists() {
                missing.push(format!("{}: {path}", page.path));
            }
        }
    }
    none("a path of the source in the manual exists", missing);
}

#[test]
fn links_anchors_and_named_pages_are_recognised() {
    let page = "# What `up` does, and why?\n\n[a](a.md#b) ![c](c.png) [d](https://example.org)\n\n```\n# [e](e.md)\n```\n";
    assert_eq!(anchors(page), ["what-up-does-and-why"]);
    assert_eq!(targets(page), ["a.md#b", "c.png"]);

    let line = r#"see docs/a.md. Or "/../docs/b.md#c", but not https://example.org/docs/d.md or docs/."#;
    assert_eq!(named_pages(line), ["docs/a.md", "docs/b.md#c"]);

    let readme = root().join("README.md");
    assert!(exists(&readme, Some("licence")));
    assert!(!exists(&readme, Some("no-such-heading")));
    assert!(!exists(&root().join("NO-SUCH-PAGE.md"), None));
}
