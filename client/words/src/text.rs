//! Durations, counts and sizes as people read them.

use std::time::Duration;

/// Formats a duration for display, as in `1.2 s`.
pub fn span(d: Duration) -> String {
    let micros = d.as_micros();
    match micros {
        0..1_000 => format!("{micros} µs"),
        1_000..10_000 => format!("{:.1} ms", micros as f64 / 1e3),
        10_000..1_000_000 => format!("{} ms", micros / 1000),
        1_000_000..120_000_000 => format!("{:.1} s", micros as f64 / 1e6),
        _ if d.as_secs().is_multiple_of(60) => format!("{} min", d.as_secs() / 60),
        _ => format!("{} min {} s", d.as_secs() / 60, d.as_secs() % 60),
    }
}

/// Formats how long a state has lasted, as in `for 2 min 5 s`.
pub fn lasting(span: Duration) -> String {
    if span < Duration::from_secs(1) { "just now".into() } else { format!("for {}", self::span(span)) }
}

/// Formats a count for display, as in `14,081`.
pub fn count(n: u64) -> String {
    let digits = n.to_string();
    let mut text = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a number of bytes for display, as in `13 MiB`.
pub fn bytes(n: u64) -> String {
    match n {
        0..10_240 => format!("{n} B"),
        10_240..10_485_760 => format!("{} KiB", n >> 10),
        10_485_760..10_737_418_240 => format!("{} MiB", n >> 20),
        _ => format!("{} GiB", n >> 30),
    }
}

/// Writes a number with its noun, as in `1 file` and `2 files`.
pub fn counted(n: u64, noun: &str) -> String {
    format!("{} {noun}{}", count(n), if n == 1 { "" } else { "s" })
}

/// Quotes a word for a shell, if that is needed.
pub fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=+@%".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else if word.contains('\'') && !word.contains(['"', '$', '`', '\\', '!']) {
        format!("\"{word}\"")
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}

/// The columns that a text takes on a terminal. A Japanese character takes two, and a combining accent none.
pub fn columns(text: &str) -> usize {
    unicode_width::UnicodeWidthStr::width(text)
}

/// Breaks a text between words into lines of at most `width` columns.
pub fn wrap(text: &str, width: usize) -> String {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let line = lines.last_mut().expect("there is always one");
        if line.is_empty() {
            line.push_str(word);
        } else if columns(line) + 1 + columns(word) <= width {
            line.push(' ');
            line.push_str(word);
        } else {
            lines.push(word.to_owned());
        }
    }
    lines.join("\n")
}

/// The reason why a file is no text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotText {
    /// The first line that is at fault.
    pub line: usize,
    pub why: &'static str,
}

impl std::fmt::Display for NotText {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "line {} {}", self.line, self.why)
    }
}

/// Decodes a user's file. It is UTF-8 unless a byte order mark says otherwise, and may have any line ends.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let (text, encoding, has_errors) = encoding_rs::UTF_8.decode(bytes);
    let text = text.replace("\r\n", "\n").replace('\r', "\n");

    // UTF-16 without a byte order mark is often valid UTF-8, with a NUL beside each letter.
    let Some(at) = text.find(|c| c == '\0' || has_errors && c == char::REPLACEMENT_CHARACTER) else {
        return Ok(text);
    };
    let why = match encoding_rs::Encoding::for_bom(bytes) {
        None => "is not UTF-8, and the file has no byte order mark",
        Some(_) if encoding == encoding_rs::UTF_8 => "is not UTF-8",
        Some(_) => "is not UTF-16, although the file's byte order mark says so",
    };
    Err(NotText { line: line_at(&text, at).0, why })
}

/// Rewords the error of a TOML file in which `line` is at fault.
pub fn toml_error(message: &str, line: &str) -> String {
    let is_invisible = |c: &char| !c.is_ascii() && c.is_whitespace() || matches!(c, '\u{200b}' | '\u{feff}');
    if let Some(blank) = line.chars().find(is_invisible) {
        return format!(
            "{message}; the line has U+{:04X}, a no-break or other special space: use a plain one",
            u32::from(blank)
        );
    }
    ["usize", "u64", "u32", "u16", "u8", "i64"].iter().fold(message.to_owned(), |message, name| {
        message.replace(&format!("expected {name}"), "expected a whole number without quotes")
    })
}

/// The line that has this byte, and its number.
pub fn line_at(text: &str, byte: usize) -> (usize, &str) {
    let before = text.bytes().take(byte).filter(|byte| *byte == b'\n').count();
    (before + 1, text.lines().nth(before).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_or_refused_with_its_line_and_cause() {
        let wide =
            |text: &str, unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        for bytes in [
            "a\né\u{fffd}".into(),
            "\u{feff}a\r\né\u{fffd}".into(),
            wide("\u{feff}a\ré\u{fffd}", u16::to_le_bytes),
            wide("\u{feff}a\r\né\u{fffd}", u16::to_be_bytes),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok("a\né\u{fffd}"));
        }

        for (bytes, refusal) in [
            (b"a\rb\r\xe9".to_vec(), "line 3 is not UTF-8, and the file has no byte order mark"),
            (wide("a\nb", u16::to_le_bytes), "line 1 is not UTF-8, and the file has no byte order mark"),
            (b"\xef\xbb\xbfa\n\xe9".to_vec(), "line 2 is not UTF-8"),
            (
                b"\xff\xfea\0\n\0b".to_vec(),
                "line 2 is not UTF-16, although the file's byte order mark says so",
            ),
        ] {
            assert_eq!(decode(&bytes).unwrap_err().to_string(), refusal);
        }
    }

    #[test]
    fn spans_and_sizes_read_well() {
        assert_eq!(span(Duration::from_micros(850)), "850 µs");
        assert_eq!(span(Duration::from_micros(2_350)), "2.4 ms");
        assert_eq!(span(Duration::from_millis(1_250)), "1.2 s");
        assert_eq!(span(Duration::from_secs(130)), "2 min 10 s");
        assert_eq!(bytes(13 << 20), "13 MiB");
        assert_eq!(
            (count(7), count(14_081), count(1_000_000)),
            ("7".into(), "14,081".into(), "1,000,000".into())
        );
    }
}
