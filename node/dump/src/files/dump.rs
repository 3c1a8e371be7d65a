//! Writes a tree as plain files and their listing. The contents come from the node, a few megabytes at a time.

use super::plain::PlainCopies;
use super::{KINDS, LISTING, Line};
use crate::manifest::Text;
use crate::source::Source;
use anyhow::{Context, Result, anyhow, bail};
use plait_base::Digest;
use plait_replica::BACKUP_CONTENTS_MAX;
use plait_replica::tree::{Answer, Attr, Ino, Kind, Part, Query, Tree};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::rc::Rc;
use std::time::{Duration, UNIX_EPOCH};

/// A request for contents ends with the chunk that makes it larger than this.
const REQUEST_BYTES: u64 = 2 << 20;

/// A plain file that gets its time when its last part is written.
struct Plain(File, Attr);

impl Drop for Plain {
    fn drop(&mut self) {
        // A restore takes the time from the listing.
        let _ = self.0.set_modified(UNIX_EPOCH + Duration::from_nanos(self.1.modified.0.max(0) as u64));
    }
}

struct Dump<'a> {
    tree: &'a Tree,
    source: &'a mut Source,
    copies: PlainCopies<'a>,
    /// The parts that are not written yet, and the size of their chunks.
    parts: Vec<(Rc<Plain>, Part)>,
    bytes: u64,
    /// The first name of each file that has several.
    linked: BTreeMap<Ino, Text>,
}

/// Returns the number of regular files.
pub fn dump(tree: &Tree, source: &mut Source, dir: &Path) -> Result<u64> {
    let copies = PlainCopies::new(dir)?;
    let mut listing = BufWriter::new(File::create(dir.join(LISTING)).context(LISTING)?);
    let mut dump = Dump { tree, source, copies, parts: Vec::new(), bytes: 0, linked: BTreeMap::new() };
    let (mut left, mut files) = (dump.entries(Ino::ROOT, b"")?, 0);
    while let Some((path, attr)) = left.pop() {
        let line = dump.one(&path, attr).with_context(|| String::from_utf8_lossy(&path).into_owned())?;
        writeln!(listing, "{}", serde_json::to_string(&line)?).context(LISTING)?;
        files += u64::from(attr.kind == Kind::File);
        if attr.kind == Kind::Directory {
            left.extend(dump.entries(attr.ino, &[&path[..], b"/"].concat())?);
        }
    }
    dump.write_parts()?;
    listing.flush().context(LISTING)?;
    Ok(files)
}

impl Dump<'_> {
    fn ask(&self, query: Query) -> Result<Answer> {
        self.tree.ask(&query).0.map_err(|errno| anyhow!("{errno}"))
    }

    /// The paths and attributes of a directory's entries, the last name first.
    fn entries(&self, ino: Ino, prefix: &[u8]) -> Result<Vec<(Vec<u8>, Attr)>> {
        let Answer::List(mut entries, _) =
            self.ask(Query::List { ino, after: 0, entries_max: usize::MAX })?
        else {
            bail!("a directory has no list")
        };
        entries.sort_by(|one, other| other.name.cmp(&one.name));
        Ok(entries.into_iter().map(|entry| ([prefix, &entry.name].concat(), entry.attr)).collect())
    }

    fn one(&mut self, path: &[u8], attr: Attr) -> Result<Line> {
        let ino = attr.ino;
        let mut line = Line {
            path: Text::of(path),
            kind: KINDS.iter().find(|(kind, _)| *kind == attr.kind).context("an unknown kind")?.1.to_owned(),
            mode: attr.mode,
            uid: attr.uid,
            gid: attr.gid,
            size: if attr.kind == Kind::File { attr.size } else { 0 },
            times: [attr.accessed.0, attr.modified.0, attr.changed.0],
            device: (attr.device != 0).then_some(attr.device),
            target: None,
            same_as: self.linked.get(&ino).cloned(),
            xattrs: Vec::new(),
            stored_as: None,
        };
        if attr.links > 1 && attr.kind != Kind::Directory {
            self.linked.entry(ino).or_insert_with(|| line.path.clone());
        }
        if let Answer::Xattrs(names) = self.ask(Query::Xattrs { ino })? {
            for name in names {
                if let Answer::Xattr(value) = self.ask(Query::Xattr { ino, name: name.clone() })? {
                    line.xattrs.push((Text::of(&name), Text::of(&value)));
                }
            }
        }
        match (attr.kind, &line.same_as) {
            (Kind::Directory, _) => self.copies.directory(&mut line)?,
            (Kind::File, Some(_)) => self.copies.link(&mut line),
            (Kind::File, None) => self.file(&mut line, attr)?,
            (Kind::Link, _) => {
                let Answer::Target(target) = self.ask(Query::Target { ino })? else {
                    bail!("a link has no target")
                };
                line.target = Some(Text::of(&target));
                self.copies.link(&mut line);
            }
            _ => {}
        }
        Ok(line)
    }

    fn file(&mut self, line: &mut Line, attr: Attr) -> Result<()> {
        let file = self.copies.file(line)?;
        file.set_len(attr.size)?;
        let plain = Rc::new(Plain(file, attr));
        let Answer::Parts(_, parts) = self.ask(Query::Parts { ino: attr.ino, at: 0, bytes: attr.size })?
        else {
            bail!("a file has no parts")
        };
        for (part, (chunk, _)) in parts.into_iter().filter_map(|part| Some((part, part.from?))) {
            self.parts.push((plain.clone(), part));
            self.bytes += u64::from(chunk.bytes);
            if self.bytes >= REQUEST_BYTES || self.parts.len() == BACKUP_CONTENTS_MAX {
                self.write_parts()?;
            }
        }
        Ok(())
    }

    fn write_parts(&mut self) -> Result<()> {
        let names: Vec<Digest> = self.parts.iter().filter_map(|(_, part)| Some(part.from?.0.name)).collect();
        let contents = if names.is_empty() { Vec::new() } else { self.source.contents(&names)? };
        for ((plain, part), content) in self.parts.iter().zip(contents) {
            let from = part.from.map_or(0, |(_, from)| from as usize);
            let bytes = content.get(from..from + part.bytes as usize).context("a content is too short")?;
            plain.0.write_all_at(bytes, part.at)?;
            plait_system::file::start_writing(&plain.0, part.at, part.bytes);
        }
        // A node's log may be on the same disk. Its syncs would wait for all that the kernel writes at one time.
        self.parts.last().map_or(Ok(()), |(plain, _)| plain.0.sync_data())?;
        self.parts.clear();
        self.bytes = 0;
        Ok(())
    }
}
