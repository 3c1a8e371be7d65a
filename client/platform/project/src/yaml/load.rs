//! Builds the tree from the parser's events, within bounds on its size and depth.
//!
//! Invariant: no file outside the project is read.

use super::{At, Entry, Node, Value};
use plait_control::fail::Res;
use plait_control::text;
use saphyr_parser::{Event, Parser, ScalarStyle, StrInput, Tag};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};

const FILE_BYTES_MAX: usize = 256 << 10;
/// The size of a file with all its aliases and includes. Each value counts as `VALUE_BYTES` more than its text.
const EXPANDED_BYTES_MAX: usize = 1 << 20;
const VALUE_BYTES: usize = 16;
/// Levels of lists, mappings and includes.
const DEPTH_MAX: usize = 32;

struct Loader<'a> {
    top: &'a Path,
    /// The files that are being read.
    open: Vec<PathBuf>,
    bytes: usize,
}

struct Document<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// The place of the last event.
    at: At,
    /// The values with an anchor, each with its size.
    anchors: BTreeMap<usize, (Node, usize)>,
}

impl<'a> Document<'a> {
    fn next(&mut self) -> Res<Event<'a>> {
        match self.parser.next() {
            None => Ok(Event::StreamEnd),
            Some(Ok((event, span))) => {
                self.at.line = span.start.line();
                Ok(event)
            }
            Some(Err(error)) => Err(At { line: error.marker().line(), ..self.at.clone() }
                .wrong(format!("it is not YAML: {}", error.info()))),
        }
    }
}

fn depth_of(node: &Node) -> usize {
    match &node.value {
        Value::List(items) => 1 + items.iter().map(depth_of).max().unwrap_or(0),
        Value::Map(entries) => 1 + entries.iter().map(|entry| depth_of(&entry.value)).max().unwrap_or(0),
        Value::Null | Value::Text(..) => 0,
    }
}

impl Loader<'_> {
    fn grow(&mut self, at: &At, bytes: usize, depth: usize) -> Res<()> {
        self.bytes += bytes;
        if depth > DEPTH_MAX {
            Err(at.wrong(format!("it is nested deeper than {DEPTH_MAX} levels")))
        } else if self.bytes > EXPANDED_BYTES_MAX {
            Err(at.wrong(format!(
                "with its aliases and includes it is larger than {}",
                text::bytes(EXPANDED_BYTES_MAX as u64)
            )))
        } else {
            Ok(())
        }
    }

    /// The real path of a file, and its text. `at` is the place that names it.
    fn text(&mut self, path: &Path, at: &At) -> Res<(PathBuf, String)> {
        let shown = path.strip_prefix(self.top).unwrap_or(path).display();
        let unreadable = |e: std::io::Error| at.wrong(format!("can't read {shown}: {e}"));
        let real = path.canonicalize().map_err(unreadable)?;
        if !real.starts_with(self.top) {
            return Err(at.wrong(format!("{shown} is outside the project")));
        } else if !real.is_file() {
            return Err(at.wrong(format!("{shown} is no regular file")));
        }
        let mut bytes = Vec::new();
        let file = std::fs::File::open(&real).map_err(unreadable)?;
        file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes).map_err(unreadable)?;
        if bytes.len() > FILE_BYTES_MAX {
            return Err(at.wrong(format!("{shown} is larger than {}", text::bytes(FILE_BYTES_MAX as u64))));
        }
        let text = text::decode(&bytes).map_err(|why| {
            At { file: shown.to_string().into(), line: why.line }.wrong(format!("{why}; save it as UTF-8"))
        })?;
        self.grow(at, bytes.len() / 4, 0)?;
        Ok((real, text))
    }

    fn file(&mut self, path: &Path, named_at: &At, depth: usize) -> Res<Node> {
        let (real, text) = self.text(path, named_at)?;
        let file = real.strip_prefix(self.top).unwrap_or(&real).to_string_lossy().into();
        if self.open.contains(&real) {
            return Err(named_at.wrong(format!("{file} includes itself")));
        }
        self.open.push(real);
        let mut document = Document {
            parser: Parser::new_from_str(&text),
            at: At { file, line: 1 },
            anchors: BTreeMap::new(),
        };
        let mut root = Node::new(document.at.clone(), Value::Null);
        loop {
            match document.next()? {
                Event::StreamEnd => break,
                Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd | Event::Nothing => {}
                event => match self.node(&mut document, event, depth)? {
                    Node { value: Value::Null, .. } => {}
                    node if matches!(root.value, Value::Null) => root = node,
                    node => {
                        return Err(node.at.wrong("a second document begins here, and a file may have one"));
                    }
                },
            }
        }
        self.open.pop();
        Ok(root)
    }

    fn node(&mut self, document: &mut Document<'_>, event: Event<'_>, depth: usize) -> Res<Node> {
        let (at, before) = (document.at.clone(), self.bytes);
        self.grow(&at, VALUE_BYTES, depth)?;
        let (value, anchor, tag) = match event {
            Event::Alias(anchor) => {
                let (node, bytes) = document
                    .anchors
                    .get(&anchor)
                    .ok_or_else(|| at.wrong("this alias is inside its own anchor"))?;
                return self.grow(&at, *bytes, depth + depth_of(node)).map(|()| node.clone());
            }
            Event::Scalar(text, style, anchor, tag) => {
                self.grow(&at, text.len(), depth)?;
                if text.contains('\0') {
                    return Err(at.wrong("a text can't have the character NUL"));
                }
                let is_plain = style == ScalarStyle::Plain && tag.is_none();
                let is_null = is_plain && matches!(&*text, "" | "~" | "null" | "Null" | "NULL");
                (if is_null { Value::Null } else { Value::Text(text.into_owned(), is_plain) }, anchor, tag)
            }
            Event::SequenceStart(anchor, tag) => {
                let mut items = Vec::new();
                loop {
                    match document.next()? {
                        Event::SequenceEnd => break (Value::List(items), anchor, tag),
                        event => items.push(self.node(document, event, depth + 1)?),
                    }
                }
            }
            Event::MappingStart(anchor, tag) => (Value::Map(self.entries(document, depth + 1)?), anchor, tag),
            _ => return Err(at.wrong("a value is missing")),
        };
        let node = self.tagged(Node::new(at, value), tag.as_deref(), depth)?;
        if anchor != 0 {
            document.anchors.insert(anchor, (node.clone(), self.bytes - before));
        }
        Ok(node)
    }

    fn entries(&mut self, document: &mut Document<'_>, depth: usize) -> Res<Vec<Entry>> {
        let (mut entries, mut merged, mut lines) = (Vec::new(), Vec::new(), BTreeMap::new());
        loop {
            let key = match document.next()? {
                Event::MappingEnd => break,
                event => self.node(document, event, depth)?,
            };
            let event = document.next()?;
            let (value, text) = (self.node(document, event, depth)?, key.text()?.to_owned());
            if text == "<<" {
                let maps = if let Value::List(maps) = &value.value {
                    &maps[..]
                } else {
                    std::slice::from_ref(&value)
                };
                maps.iter()
                    .try_for_each(|map| map.entries().map(|entries| merged.extend_from_slice(entries)))?;
            } else if let Some(line) = lines.insert(text.clone(), key.at.line) {
                return Err(key.at.wrong(format!("`{text}` is there already, in line {line}")));
            } else {
                entries.push(Entry { key: text, at: key.at, value });
            }
        }
        entries.extend(merged.into_iter().filter(|entry| lines.insert(entry.key.clone(), 0).is_none()));
        Ok(entries)
    }

    fn tagged(&mut self, node: Node, tag: Option<&Tag>, depth: usize) -> Res<Node> {
        let (kind, path) = match tag.filter(|tag| !tag.is_yaml_core_schema()).map(|tag| tag.suffix.as_str()) {
            // Only the settings of services that don't run here have files and archives.
            None | Some("archive" | "file") => return Ok(node),
            Some("include") if node.is_text() => ("yaml", node.text()?),
            Some("include") => (node.read("type", Node::text)?.unwrap_or("yaml"), node.need("path")?.text()?),
            Some(other) => {
                return Err(node.at.wrong(format!("the tag !{other} is unknown; there is !include")));
            }
        };
        let path = self.open.last().and_then(|file| file.parent()).unwrap_or(self.top).join(path);
        match kind {
            "yaml" => self.file(&path, &node.at, depth + 1),
            "string" => {
                let (_, text) = self.text(&path, &node.at)?;
                self.grow(&node.at, text.len(), depth)
                    .map(|()| Node::new(node.at.clone(), Value::Text(text, false)))
            }
            "binary" | "archive" => {
                Ok(Node::new(node.at.clone(), Value::Text(node.need("path")?.text()?.to_owned(), false)))
            }
            other => Err(node
                .at
                .wrong(format!("an include can't have the type {other}; there are yaml and string"))),
        }
    }
}

/// Reads a file of the project whose real path is `top`. A missing file is an empty one.
pub fn load(top: &Path, file: &str) -> Res<Node> {
    let (at, path) = (At { file: file.into(), line: 1 }, top.join(file));
    match path.symlink_metadata() {
        Err(_) => Ok(Node::new(at, Value::Null)),
        Ok(_) => Loader { top, open: Vec::new(), bytes: 0 }.file(&path, &at, 0),
    }
}

/// Reads another text of the project in the same way. A missing file is an empty one.
pub fn plain(top: &Path, file: &str) -> Res<String> {
    let (at, path) = (At { file: file.into(), line: 1 }, top.join(file));
    match path.symlink_metadata() {
        Err(_) => Ok(String::new()),
        Ok(_) => Ok(Loader { top, open: Vec::new(), bytes: 0 }.text(&path, &at)?.1),
    }
}
