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

/// Breaks a text between words into lines of at most `width` characters.
pub fn wrap(text: &str, width: usize) -> String {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let line = lines.last_mut().expect("there is always one");
        if line.is_empty() {
            line.push_str(word);
        } else if line.chars().count() + 1 + word.chars().count() <= width {
            line.push(' ');
            line.push_str(word);
        } else {
            lines.push(word.to_owned());
        }
    }
    lines.join("\n")
}

/// Decodes text as editors save it: UTF-8 or UTF-16, with or without a byte order mark, with any line ends. The error
/// is the number of the first line that is not valid.
pub fn decode(bytes: &[u8]) -> Result<String, usize> {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = rest.as_chunks().0.iter().copied().map(unit).collect();
        let lines = char::decode_utf16(units.iter().copied()).map_while(Result::ok).filter(|c| *c == '\n');
        String::from_utf16(&units).map_err(|_| 1 + lines.count())
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes)?,
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes)?,
        _ => str::from_utf8(bytes)
            .map_err(|e| bytes[..e.valid_up_to()].split(|byte| *byte == b'\n').count())?
            .to_owned(),
    };
    Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n"))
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
