//! Runs the command scripts.
//!
//! `> SET a b` sends a command from the first client, and `b> GET a` sends a command from client b. The lines
//! below it are the answer. Output for other clients at the same moment follows with their names, as in
//! `b: "x"`. `sleep 100` lets 100 ms pass.

use super::pair::Pair;
use super::undo::words;
use std::fmt::Write;

/// Formats one answer as `redis-cli --no-raw` does, and returns the remaining bytes.
fn show<'a>(bytes: &'a [u8], indent: usize, out: &mut String) -> &'a [u8] {
    let end = bytes.windows(2).position(|pair| pair == b"\r\n").expect("an answer has a line end");
    let (line, rest) =
        (std::str::from_utf8(&bytes[1..end]).expect("the first line is text"), &bytes[end + 2..]);
    let quoted = |bytes: &[u8]| {
        let mut text = String::from("\"");
        for byte in bytes {
            match byte {
                b'"' | b'\\' => text.extend(['\\', char::from(*byte)]),
                b'\n' => text.push_str("\\n"),
                b'\r' => text.push_str("\\r"),
                b'\t' => text.push_str("\\t"),
                7 => text.push_str("\\a"),
                8 => text.push_str("\\b"),
                b' '..=b'~' => text.push(char::from(*byte)),
                other => write!(text, "\\x{other:02x}").expect("a string takes everything"),
            }
        }
        text.push('"');
        text
    };
    let length = || line.parse::<i64>().expect("a length is a number");
    match bytes[0] {
        b'+' => out.push_str(line),
        b'-' => write!(out, "(error) {line}").expect("a string takes everything"),
        b':' => write!(out, "(integer) {line}").expect("a string takes everything"),
        b'_' => out.push_str("(nil)"),
        b'#' => out.push_str(if line == "t" { "(true)" } else { "(false)" }),
        b',' => write!(out, "(double) {line}").expect("a string takes everything"),
        b'$' | b'=' if length() < 0 => out.push_str("(nil)"),
        b'$' | b'=' => {
            let length = length() as usize;
            out.push_str(&quoted(&rest[..length]));
            out.push('\n');
            return &rest[length + 2..];
        }
        b'*' | b'~' | b'>' | b'%' => {
            let pairs = bytes[0] == b'%';
            let n = length() * if pairs { 2 } else { 1 };
            match n {
                ..0 => out.push_str("(nil)\n"),
                0 => out.push_str("(empty array)\n"),
                _ => {}
            }
            let (mut rest, width) = (rest, n.max(0).to_string().len());
            for at in 1..=n {
                if at > 1 {
                    out.extend(std::iter::repeat_n(' ', indent));
                }
                write!(out, "{at:>width$}) ").expect("a string takes everything");
                rest = show(rest, indent + width + 2, out);
            }
            return rest;
        }
        other => panic!("no answer begins with {}", char::from(other)),
    }
    out.push('\n');
    rest
}

fn run(script: &str) -> String {
    let (mut pair, mut known, mut out) = (Pair::new(), Vec::new(), String::new());
    for line in script.lines() {
        let (name, mut sent) = if let Some(ms) = line.strip_prefix("sleep ") {
            pair.now_ms += ms.parse::<u64>().expect("a number of milliseconds");
            writeln!(out, "{line}").expect("a string takes everything");
            ('a', pair.go_on())
        } else if let Some((name, command)) = line.split_once("> ").filter(|(name, _)| name.len() <= 1) {
            let name = name.chars().next().unwrap_or('a');
            if !known.contains(&name) {
                known.push(name);
                pair.open(name as u64);
            }
            writeln!(out, "{line}").expect("a string takes everything");
            (name, pair.send(name as u64, words(command)))
        } else {
            if line.starts_with('#') || line.is_empty() {
                writeln!(out, "{line}").expect("a string takes everything");
            }
            continue;
        };
        // The client's own answer comes first, then the other clients' answers, ordered by client name.
        sent.sort_by_key(|sent| (sent.client != name as u64, sent.client));
        for sent in sent {
            let from = char::from_u32(sent.client as u32).expect("it is a letter");
            let mut rest = &sent.bytes[..];
            while !rest.is_empty() {
                if from != name {
                    write!(out, "{from}: ").expect("a string takes everything");
                }
                rest = show(rest, if from == name { 0 } else { 3 }, &mut out);
            }
        }
    }
    pair.compare();
    out
}

#[test]
#[allow(clippy::disallowed_methods, reason = "a test may be told to write its expected answers")]
fn scripts_give_the_answers_that_they_say() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
    let mut failed = Vec::new();
    for file in std::fs::read_dir(folder).expect("there are scripts") {
        let path = file.expect("it can be read").path();
        if path.extension().is_none_or(|extension| extension != "txt") {
            continue;
        }
        let expected = std::fs::read_to_string(&path).expect("it can be read");
        let found = run(&expected);
        if found == expected {
            continue;
        }
        if std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write") {
            std::fs::write(&path, &found).expect("it can be written");
        }
        let differs = expected.lines().zip(found.lines()).position(|(a, b)| a != b);
        let at = differs.unwrap_or_else(|| expected.lines().count().min(found.lines().count()));
        let near =
            |text: &str| text.lines().skip(at.saturating_sub(3)).take(6).collect::<Vec<_>>().join("\n  ");
        failed.push(format!(
            "{}:{}\nexpected\n  {}\nfound\n  {}",
            path.display(),
            at + 1,
            near(&expected),
            near(&found)
        ));
    }
    assert!(failed.is_empty(), "{}", failed.join("\n\n"));
}
