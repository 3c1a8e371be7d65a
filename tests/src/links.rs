//! Finds links and anchors of the manual that lead nowhere, and missing pages that the help, errors and comments name.
//!
//! The checks take the top of a tree, so `install.rs` applies them to the package too. Anchors are made from headings as
//! GitHub does it. `tests/console/manual.test.js` checks the pages that mdBook renders.

use crate::tree::{Source, sources};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use std::fs;
use std::path::Path;

pub fn events(page: &str) -> Parser<'_> {
    Parser::new_ext(page, Options::ENABLE_TABLES)
}

/// The targets of a page's links and pictures, without addresses that have a scheme such as `https:`.
pub fn targets(page: &str) -> Vec<String> {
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
    let is_ours = |source: &&Source| !source.is_generated() && source.path != "tests/src/links.rs";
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tree::root;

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
}
