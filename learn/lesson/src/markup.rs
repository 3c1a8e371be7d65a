//! Reads a lab's introduction as Markdown, for the console and for a terminal.
//!
//! The result is a flat list of pieces, never HTML. Invariant: HTML in the source becomes text, a picture becomes its
//! description, and only a link to a web page keeps its address.

use plait_words::text::columns;
use pulldown_cmark::{Event, HeadingLevel, Parser, Tag};
use serde::Serialize;

/// Elements that are nested deeper than this keep only their text.
const DEPTH_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "is")]
pub enum Piece {
    /// Begins an element. `tag` is its name in HTML, `href` a link's address, and `start` a list's first number.
    Open {
        tag: &'static str,
        href: Option<String>,
        start: Option<u64>,
    },
    Text {
        text: String,
    },
    /// Ends the newest element that is open.
    Close,
}

fn open(tag: &'static str) -> Piece {
    Piece::Open { tag, href: None, start: None }
}

fn element(tag: &Tag) -> Piece {
    match tag {
        Tag::Link { dest_url, .. } if ["http://", "https://"].iter().any(|web| dest_url.starts_with(web)) => {
            Piece::Open { tag: "a", href: Some(dest_url.to_string()), start: None }
        }
        Tag::List(start @ Some(_)) => Piece::Open { tag: "ol", href: None, start: *start },
        Tag::List(None) => open("ul"),
        Tag::Item => open("li"),
        Tag::Paragraph | Tag::HtmlBlock => open("p"),
        // The lab's title is a heading of the third level.
        Tag::Heading { level: HeadingLevel::H1 | HeadingLevel::H2, .. } => open("h4"),
        Tag::Heading { .. } => open("h5"),
        Tag::BlockQuote(_) => open("blockquote"),
        Tag::CodeBlock(_) => open("pre"),
        Tag::Emphasis => open("em"),
        Tag::Strong => open("strong"),
        _ => open("span"),
    }
}

/// Reads CommonMark. Each `Open` of the result has its `Close`.
pub fn pieces(markdown: &str) -> Vec<Piece> {
    let (mut all, mut depth) = (Vec::new(), 0);
    let text = |text: &str| Piece::Text { text: text.to_owned() };
    for event in Parser::new(markdown) {
        match event {
            Event::Start(tag) => {
                depth += 1;
                all.extend((depth <= DEPTH_MAX).then(|| element(&tag)));
            }
            Event::End(_) => {
                all.extend((depth <= DEPTH_MAX).then_some(Piece::Close));
                depth -= 1;
            }
            Event::Text(it) | Event::Html(it) | Event::InlineHtml(it) => all.push(text(&it)),
            Event::Code(it) => all.extend([open("code"), text(&it), Piece::Close]),
            Event::SoftBreak => all.push(text(" ")),
            Event::HardBreak => all.extend([open("br"), Piece::Close]),
            Event::Rule => all.extend([open("hr"), Piece::Close]),
            _ => {}
        }
    }
    all
}

/// Lays out Markdown for a terminal of `width` characters. Blocks of code keep their lines.
pub fn plain(markdown: &str, width: usize) -> String {
    let mut page = Page { width, ..Page::default() };
    for piece in pieces(markdown) {
        match piece {
            Piece::Open { tag, href, start } => page.open(tag, href, start),
            Piece::Text { text } => page.words += &text,
            Piece::Close => page.close(),
        }
    }
    page.text.trim_end().to_owned()
}

struct Element {
    tag: &'static str,
    href: Option<String>,
    /// For a numbered list, the number of its next item.
    next: Option<u64>,
    /// The beginning of the element's next line: the mark of an item, or its indentation.
    margin: String,
}

#[derive(Default)]
struct Page {
    width: usize,
    text: String,
    /// The text of the present block that is not laid out yet.
    words: String,
    elements: Vec<Element>,
}

fn is_inline(tag: &str) -> bool {
    matches!(tag, "a" | "code" | "em" | "strong" | "span")
}

impl Page {
    fn open(&mut self, tag: &'static str, href: Option<String>, next: Option<u64>) {
        if !is_inline(tag) {
            self.flow();
        }
        let margin = match (tag, self.elements.last_mut().and_then(|list| list.next.as_mut())) {
            ("li", Some(number)) => {
                *number += 1;
                format!("{}. ", *number - 1)
            }
            ("li", None) => "- ".to_owned(),
            ("pre" | "blockquote", _) => "    ".to_owned(),
            _ => String::new(),
        };
        self.words.extend((tag == "code").then_some('`'));
        self.elements.push(Element { tag, href, next, margin });
    }

    fn close(&mut self) {
        match self.elements.last().map(|element| (element.tag, element.href.clone())) {
            Some(("code", _)) => self.words.push('`'),
            Some((_, Some(href))) if !self.words.ends_with(&href) => self.words += &format!(" ({href})"),
            Some(("pre", _)) => std::mem::take(&mut self.words).lines().for_each(|line| self.line(line)),
            Some((tag, _)) if !is_inline(tag) => self.flow(),
            _ => {}
        }
        self.elements.pop();
        if self.elements.is_empty() && !self.text.is_empty() && !self.text.ends_with("\n\n") {
            self.text.push('\n');
        }
    }

    /// Breaks the waiting words into lines.
    fn flow(&mut self) {
        let room = self.width.saturating_sub(self.elements.iter().map(|element| element.margin.len()).sum());
        let mut line = String::new();
        for word in std::mem::take(&mut self.words).split_ascii_whitespace() {
            if !line.is_empty() && columns(&line) + 1 + columns(word) > room {
                self.line(&std::mem::take(&mut line));
            }
            line.extend((!line.is_empty()).then_some(' '));
            line += word;
        }
        if !line.is_empty() {
            self.line(&line);
        }
    }

    fn line(&mut self, line: &str) {
        for element in &mut self.elements {
            let blank = " ".repeat(element.margin.len());
            self.text += &std::mem::replace(&mut element.margin, blank);
        }
        self.text.extend(line.chars().filter(|c| !c.is_control() || *c == '\t').chain(['\n']));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_gets_paragraphs_and_lists_in_its_own_width() {
        let source = "# Head\nOne **two**\nthree `a_b` four five six.\n\n9. nine is a long item here\n10. ten\n    - in\n\n\
            ```\nkeep   this line as it is, long\n```\n[Raft](https://raft.github.io)";
        let laid_out = "Head\n\nOne two three `a_b`\nfour five six.\n\n9. nine is a long\n   item here\n10. ten\n    - in\n\n    \
            keep   this line as it is, long\n\nRaft\n(https://raft.github.io)";
        assert_eq!(plain(source, 20), laid_out);
    }

    #[test]
    fn html_stays_text_and_only_web_pages_are_linked() {
        let source =
            "<script>a</script>\n\nb <img src=x> [c](javascript:alert(1)) ![d](https://e.test/f.png)";
        assert_eq!(plain(source, 80), "<script>a</script>\n\nb <img src=x> c d");
        let is_plain = |piece: &Piece| !matches!(piece, Piece::Open { href: Some(_), .. });
        assert!(pieces(source).iter().all(is_plain));
    }

    #[test]
    fn deep_nesting_keeps_its_text() {
        let source = format!("{} deep", ">".repeat(60_000));
        assert_eq!(pieces(&source).len(), 2 * DEPTH_MAX + 1);
        assert_eq!(plain(&source, 0).trim(), "deep");
    }
}
