//! Runs the scripts in `scripts/`. Each line is a query or a log entry with one change; its answer is
//! indented below.
//!
//! A word that begins with `#` names an inode by number, as if a process had opened the file earlier. Each
//! entry advances the clock by one second. Operations are applied in the smallest possible steps.
//! If `PLAIT_GOLDEN` is `write` in the environment, the answers in the files are replaced by the current
//! ones.

use super::driver::{Driver, data};
use super::plant;
use crate::op::{Allocate, Change, Rename, SetAttr, SetXattr};
use crate::{Answer, Attr, Errno, Ino, Kind, Lock, Part, Query, Time};
use plait_base::{Bytes, Slot};
use std::fmt::Write;
use std::str::FromStr;

type Asked = Result<Answer, Errno>;

/// The words of a line. Those with `=` are options.
struct Words<'a> {
    plain: std::vec::IntoIter<&'a str>,
    options: Vec<(&'a str, &'a str)>,
}

impl<'a> Words<'a> {
    fn new(line: &'a str) -> Words<'a> {
        let (options, plain): (Vec<&str>, Vec<&str>) =
            line.split_whitespace().partition(|word| word.contains('='));
        let options = options.into_iter().filter_map(|word| word.split_once('=')).collect();
        Words { plain: plain.into_iter(), options }
    }

    fn next(&mut self) -> &'a str {
        self.plain.next().expect("the line has another word")
    }

    fn number<T: FromStr>(&mut self) -> T {
        self.next().parse().ok().expect("a number comes next")
    }

    fn option(&self, name: &str) -> Option<&'a str> {
        self.options.iter().find(|(option, _)| *option == name).map(|(_, value)| *value)
    }

    fn value<T: FromStr>(&self, name: &str) -> Option<T> {
        Some(self.option(name)?.parse().ok().expect("the option is a number"))
    }

    fn octal(&self, name: &str) -> Option<u16> {
        Some(u16::from_str_radix(self.option(name)?, 8).expect("a mode is octal"))
    }
}

fn inode(driver: &Driver, path: &str) -> Result<Ino, Errno> {
    match path.strip_prefix('#') {
        Some(number) => Ok(Ino(number.parse().expect("the number of an inode"))),
        None => driver.at(path),
    }
}

fn slot(words: &mut Words) -> Slot {
    let name = words.next();
    Slot::ALL.into_iter().find(|slot| slot.to_string() == name).expect("n1, n2 or n3")
}

fn lock(words: &mut Words) -> Lock {
    let slot = slot(words);
    Lock {
        slot,
        life: words.value("life").unwrap_or(1),
        owner: words.number(),
        pid: 7,
        flock: words.option("flock").is_some(),
        exclusive: words.option("shared").is_none(),
        from: words.value("from").unwrap_or(0),
        to: words.value("to").unwrap_or(u64::MAX),
    }
}

/// Encodes an ACL given in the text format of `getfacl`, such as `u::rwx,u:7:r--,g::r-x,m::r-x,o::---`.
fn acl(text: &str) -> Bytes {
    let mut value = 2_u32.to_le_bytes().to_vec();
    for entry in text.split(',').filter(|entry| !entry.is_empty()) {
        let parts: Vec<&str> = entry.split(':').collect();
        let tag: u16 = match (parts[0], parts[1]) {
            ("u", "") => 1,
            ("u", _) => 2,
            ("g", "") => 4,
            ("g", _) => 8,
            ("m", _) => 16,
            _ => 32,
        };
        let allowed = parts[2].chars().fold(0_u16, |bits, letter| bits << 1 | u16::from(letter != '-'));
        value.extend(tag.to_le_bytes());
        value.extend(allowed.to_le_bytes());
        value.extend(parts[1].parse().unwrap_or(u32::MAX).to_le_bytes());
    }
    value.into()
}

fn show_acl(value: &[u8]) -> String {
    let entry = |entry: &[u8]| {
        let tag = match entry[0] {
            1 | 2 => 'u',
            4 | 8 => 'g',
            16 => 'm',
            _ => 'o',
        };
        let id = u32::from_le_bytes(entry[4..8].try_into().expect("four bytes"));
        let id = if id == u32::MAX { String::new() } else { id.to_string() };
        let bit = |at: u8, letter| if entry[2] >> at & 1 == 1 { letter } else { '-' };
        format!("{tag}:{id}:{}{}{}", bit(2, 'r'), bit(1, 'w'), bit(0, 'x'))
    };
    value[4..].chunks(8).map(entry).collect::<Vec<_>>().join(",")
}

fn create(driver: &mut Driver, words: &mut Words, kind: Kind) -> Asked {
    let (parent, name) = driver.parent(words.next())?;
    let target =
        if kind == Kind::Link { Bytes::copy_from_slice(words.next().as_bytes()) } else { Bytes::new() };
    driver.change(Change::Create {
        parent,
        name,
        kind,
        mode: words.octal("mode").unwrap_or(if kind == Kind::Directory { 0o777 } else { 0o666 }),
        umask: words.octal("umask").unwrap_or(0o022),
        uid: words.value("uid").unwrap_or(0),
        gid: words.value("gid").unwrap_or(0),
        device: 0,
        target,
    })
}

fn set_attr(words: &Words) -> SetAttr {
    SetAttr {
        mode: words.octal("mode"),
        uid: words.value("uid"),
        gid: words.value("gid"),
        size: words.value("size"),
        keep_mode: words.option("keep").is_some(),
        accessed: words.value("accessed").map(|s: i64| Time(s * 1_000_000_000)),
        modified: words.value("modified").map(|s: i64| Time(s * 1_000_000_000)),
    }
}

fn rename(driver: &mut Driver, words: &mut Words) -> Asked {
    let (from, to) = (driver.parent(words.next())?, driver.parent(words.next())?);
    let how = match words.option("how") {
        Some("noreplace") => Rename::NoReplace,
        Some("exchange") => Rename::Exchange,
        _ => Rename::Replace,
    };
    driver.change(Change::Rename { from, to, how })
}

fn change_content(driver: &mut Driver, command: &str, words: &mut Words) -> Asked {
    let ino = inode(driver, words.next())?;
    let keep_mode = words.option("keep").is_some();
    let change = match command {
        "write" => {
            let (at, content) = (words.number(), words.plain.next().unwrap_or_default());
            Change::Write { ino, at: Some(at), data: data(content.as_bytes()), keep_mode }
        }
        "append" => Change::Write { ino, at: None, data: data(words.next().as_bytes()), keep_mode },
        "allocate" => {
            let how = match words.option("how") {
                Some("keep") => Allocate::Keep,
                Some("hole") => Allocate::Hole,
                Some("zero") => Allocate::Zero,
                Some("zerokeep") => Allocate::ZeroKeep,
                _ => Allocate::Grow,
            };
            Change::Allocate { ino, at: words.number(), bytes: words.number(), how }
        }
        _ => {
            let from_at = words.number();
            let to = inode(driver, words.next())?;
            Change::Clone { from: ino, from_at, to, to_at: words.number(), bytes: words.number() }
        }
    };
    driver.change(change)
}

fn xattr(driver: &mut Driver, command: &str, words: &mut Words) -> Asked {
    let ino = inode(driver, words.next())?;
    if command == "xattrs" {
        return driver.ask(Query::Xattrs { ino });
    }
    let name = words.next();
    let is_acl = name.contains("acl");
    let name = Bytes::copy_from_slice(name.as_bytes());
    let value = |text: &str| if is_acl { acl(text) } else { Bytes::copy_from_slice(text.as_bytes()) };
    match command {
        "xattr" => driver.ask(Query::Xattr { ino, name }),
        "removexattr" => driver.change(Change::RemoveXattr { ino, name }),
        _ => {
            let how = match words.option("how") {
                Some("create") => SetXattr::Create,
                Some("replace") => SetXattr::Replace,
                _ => SetXattr::Any,
            };
            driver.change(Change::SetXattr { ino, name, value: value(words.next()), how })
        }
    }
}

fn question(driver: &Driver, command: &str, words: &mut Words) -> Asked {
    let ino = inode(driver, words.next())?;
    match command {
        "stat" => driver.ask(Query::Attr { ino }),
        "readlink" => driver.ask(Query::Target { ino }),
        "parts" => driver.ask(Query::Parts { ino, at: 0, bytes: u64::MAX }),
        "data" => driver.ask(Query::Seek { ino, at: words.number(), hole: false }),
        "hole" => driver.ask(Query::Seek { ino, at: words.number(), hole: true }),
        "locks" => driver.ask(Query::Locks { ino }),
        "blocker" => driver.ask(Query::Blocker { ino, lock: lock(words) }),
        "list" => driver.ask(Query::List { ino, after: 0, entries_max: 100 }),
        other => panic!("there is no command {other}"),
    }
}

fn run_line(driver: &mut Driver, command: &str, words: &mut Words) -> Asked {
    match command {
        "create" => create(driver, words, Kind::File),
        "mkdir" => create(driver, words, Kind::Directory),
        "symlink" => create(driver, words, Kind::Link),
        "mkfifo" => create(driver, words, Kind::Pipe),
        "link" => {
            let ino = inode(driver, words.next())?;
            let (parent, name) = driver.parent(words.next())?;
            driver.change(Change::Link { ino, parent, name })
        }
        "unlink" | "rmdir" => {
            let (parent, name) = driver.parent(words.next())?;
            let unlink = command == "unlink";
            driver.change(if unlink {
                Change::Unlink { parent, name }
            } else {
                Change::RemoveDirectory { parent, name }
            })
        }
        "rename" => rename(driver, words),
        "setattr" => {
            let ino = inode(driver, words.next())?;
            driver.change(Change::SetAttr { ino, set: set_attr(words) })
        }
        "write" | "append" | "allocate" | "clone" => change_content(driver, command, words),
        "setxattr" | "removexattr" | "xattr" | "xattrs" => xattr(driver, command, words),
        "lock" | "unlock" => {
            let (ino, take) = (inode(driver, words.next())?, command == "lock");
            let lock = lock(words);
            driver.change(if take { Change::Lock { ino, lock } } else { Change::Unlock { ino, lock } })
        }
        "closed" => {
            let (slot, life) = (slot(words), words.value("life").unwrap_or(1));
            let files = words.plain.by_ref().map(|file| inode(driver, file)).collect::<Result<_, _>>()?;
            driver.change(Change::Closed { slot, life, files })
        }
        "begin" => driver.change(Change::Begin { slot: slot(words) }),
        "ended" => driver.change(Change::Ended { slot: slot(words), life: words.number() }),
        "bound" => driver.change(Change::Bound { bytes_max: words.number(), files_max: words.number() }),
        "life" => driver.ask(Query::Life { slot: slot(words) }),
        "space" => driver.ask(Query::Space),
        _ => question(driver, command, words),
    }
}

fn attr(attr: &Attr, times: bool) -> String {
    let kind = match attr.kind {
        Kind::File => "file",
        Kind::Directory => "directory",
        Kind::Link => "link",
        Kind::Pipe => "pipe",
        Kind::Socket => "socket",
        Kind::CharacterDevice | Kind::BlockDevice => "device",
    };
    let Attr { ino, mode, links, uid, gid, size, stored, .. } = attr;
    let mut text = format!("#{} {kind} {mode:o} links={links} owner={uid}:{gid} size={size}", ino.0);
    if stored != size && attr.kind == Kind::File {
        write!(text, " stored={stored}").expect("a string takes everything");
    }
    if times {
        let [accessed, modified, changed] =
            [attr.accessed, attr.modified, attr.changed].map(|time| time.0 / 1_000_000_000);
        write!(text, " accessed={accessed} modified={modified} changed={changed}")
            .expect("a string takes everything");
    }
    text
}

fn part(part: &Part) -> String {
    let Part { at, bytes, from } = part;
    match from {
        Some((chunk, from)) => format!("{at}+{bytes}: chunk of {} from {from}", chunk.bytes),
        None => format!("{at}+{bytes}: hole"),
    }
}

fn held(lock: &Lock) -> String {
    let kind = if lock.exclusive { "exclusive" } else { "shared" };
    let to = if lock.to == u64::MAX { String::new() } else { format!("={}", lock.to) };
    format!("{} {} {kind} {}..{to}", lock.slot, lock.owner, lock.from)
}

fn show(answer: &Asked, times: bool) -> String {
    let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
    match answer {
        Err(errno) => format!("{errno:?}"),
        Ok(Answer::Done) => "done".into(),
        Ok(Answer::Attr(found) | Answer::Cacheable(found, _)) => attr(found, times),
        Ok(Answer::Target(target)) => text(target),
        Ok(Answer::List(entries, _)) => {
            // The entries arrive in hash order, so sort them for readability.
            let mut names: Vec<String> = entries.iter().map(|entry| text(&entry.name)).collect();
            names.sort();
            names.join(" ")
        }
        Ok(Answer::Parts(_, parts)) => parts.iter().map(part).collect::<Vec<_>>().join(", "),
        Ok(Answer::Offset(at)) => at.to_string(),
        Ok(Answer::Xattr(value)) if value.starts_with(&[2, 0, 0, 0]) => show_acl(value),
        Ok(Answer::Xattr(value)) => text(value),
        Ok(Answer::Xattrs(names)) => names.iter().map(text).collect::<Vec<_>>().join(" "),
        Ok(Answer::Blocker(None)) => "nobody".into(),
        Ok(Answer::Blocker(Some(lock))) => held(lock),
        Ok(Answer::Locks(locks)) => locks.iter().map(held).collect::<Vec<_>>().join(", "),
        Ok(Answer::Space(space)) => format!("{} files, {} bytes", space.files, space.bytes),
        Ok(Answer::Life(life)) => format!("life {life}"),
    }
}

fn run(script: &str) -> String {
    plant();
    let (mut driver, mut out) = (Driver::new(), String::new());
    driver.budget = 1;
    for line in script.lines().filter(|line| !line.starts_with("  ")) {
        writeln!(out, "{line}").expect("a string takes everything");
        let mut words = Words::new(line);
        let Some(command) = words.plain.next().filter(|_| !line.starts_with('#')) else { continue };
        let answer = match command {
            "read" => {
                let read = inode(&driver, words.next()).and_then(|ino| driver.read(ino, 0, u64::MAX));
                match read {
                    Ok(content) => String::from_utf8_lossy(&content).replace('\0', "."),
                    Err(errno) => format!("{errno:?}"),
                }
            }
            "removed" => {
                let files = driver.tree.removed(slot(&mut words)).map(|ino| format!("#{}", ino.0));
                files.collect::<Vec<_>>().join(" ")
            }
            command => show(&run_line(&mut driver, command, &mut words), command == "stat"),
        };
        let answer = if answer.is_empty() { "nothing" } else { &answer };
        writeln!(out, "  {answer}").expect("a string takes everything");
    }
    out
}

#[test]
#[allow(clippy::disallowed_methods, reason = "a test may be told to write its expected answers")]
fn scripts_give_the_answers_that_they_say() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
    let write = std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write");
    let mut failed = Vec::new();
    for file in std::fs::read_dir(folder).expect("there are scripts") {
        let path = file.expect("it can be read").path();
        let expected = std::fs::read_to_string(&path).expect("it can be read");
        let found = run(&expected);
        if found == expected {
            continue;
        }
        if write {
            std::fs::write(&path, &found).expect("it can be written");
            continue;
        }
        let lines = expected.lines().zip(found.lines()).enumerate();
        let first =
            lines.filter(|(_, (a, b))| a != b).map(|(at, (a, b))| format!("{}:\n-{a}\n+{b}", at + 1)).next();
        failed.push(format!("{}:{}", path.display(), first.unwrap_or_default()));
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}
