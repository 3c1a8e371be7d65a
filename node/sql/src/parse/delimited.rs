//! The files of LOAD DATA: records and fields between terminators, with optional quotes and escapes.
//!
//! A file is split into groups of records before a session gets it, so that no time slice must read all of it.
//! Source: the MySQL manual, "LOAD DATA Statement", "Field and Line Handling".

use std::ops::Range;

/// Approximate size of the records that are read at a time, in bytes.
const PIECE_BYTES: usize = 4 << 10;

/// The file that a LOAD DATA statement asks its client for, and how it is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WantedFile {
    /// The name on the client's machine.
    pub name: String,
    /// Neither terminator is empty.
    pub(super) field_end: Vec<u8>,
    pub(super) line_end: Vec<u8>,
    /// A record begins after this text; whatever comes before it is skipped.
    pub(super) line_start: Vec<u8>,
    pub(super) quote: Option<u8>,
    pub(super) escape: Option<u8>,
    /// Number of lines to skip at the start.
    pub(super) skipped: u64,
    /// True if the file is read as Unicode, so that it may begin with a byte order mark.
    pub(super) unicode: bool,
}

/// The content of a [`WantedFile`].
#[derive(Clone, PartialEq, Eq)]
pub struct File {
    format: WantedFile,
    bytes: Vec<u8>,
    pieces: Vec<Range<usize>>,
    records: usize,
}

impl std::fmt::Debug for File {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "File({}, {} records)", self.format.name, self.records)
    }
}

/// The fields of one record; `None` is NULL.
pub type Record = Vec<Option<Vec<u8>>>;

/// Removes a byte order mark. After one of UTF-16, the text is converted to UTF-8.
fn without_mark(mut bytes: Vec<u8>) -> Vec<u8> {
    let unit = match bytes[..] {
        [0xef, 0xbb, 0xbf, ..] => return bytes.split_off(3),
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => return bytes,
    };
    let (pairs, []) = bytes[2..].as_chunks() else { return bytes };
    char::decode_utf16(pairs.iter().copied().map(unit))
        .collect::<Result<String, _>>()
        .map_or(bytes, String::into_bytes)
}

/// The ending of the file's lines, if all have the same. Editors choose it, often unknown to whoever writes the statement.
fn only_line_end(bytes: &[u8]) -> Option<&'static str> {
    let count = |sought: &[u8]| bytes.windows(sought.len()).filter(|part| *part == sought).count();
    match (count(b"\n"), count(b"\r"), count(b"\r\n")) {
        (1.., 0, _) => Some("\n"),
        (feeds @ 1.., _, pairs) if pairs == feeds => Some("\r\n"),
        (0, 1.., _) => Some("\r"),
        _ => None,
    }
}

impl WantedFile {
    /// Finds the records in the file's content. This reads all of it, so call it outside of the node's own thread.
    pub fn with(mut self, bytes: Vec<u8>) -> File {
        let bytes = if self.unicode { without_mark(bytes) } else { bytes };
        if matches!(&self.line_end[..], b"\n" | b"\r\n") {
            self.line_end = only_line_end(&bytes).map_or(self.line_end, Vec::from);
        }
        let mut rest = &bytes[..];
        for _ in 0..self.skipped.min(bytes.len() as u64) {
            while !self.field(&mut rest).1 {}
        }
        let (mut pieces, mut records, mut begin) = (Vec::new(), 0, bytes.len() - rest.len());
        while self.start(&mut rest) {
            while !self.field(&mut rest).1 {}
            records += 1;
            let end = bytes.len() - rest.len();
            if end - begin >= PIECE_BYTES {
                pieces.push(std::mem::replace(&mut begin, end)..end);
            }
        }
        pieces.push(begin..bytes.len());
        File { format: self, bytes, pieces, records }
    }

    /// Moves to the first field of the next record; false if there is none.
    fn start(&self, rest: &mut &[u8]) -> bool {
        while !rest.is_empty() {
            if let Some(after) = rest.strip_prefix(&self.line_start[..]) {
                *rest = after;
                return true;
            }
            *rest = &rest[1..];
        }
        false
    }

    /// Takes a terminator, or the end of the file. Returns whether that ends the record; `None` if something else comes.
    fn terminator(&self, rest: &mut &[u8]) -> Option<bool> {
        let line = rest.strip_prefix(&self.line_end[..]).or(rest.is_empty().then_some(*rest));
        *rest = line.or_else(|| rest.strip_prefix(&self.field_end[..]))?;
        Some(line.is_some())
    }

    /// Takes one record. A terminator begins no further field if it ends the file, or a line that has all its `fields`.
    fn record(&self, rest: &mut &[u8], fields: usize) -> Record {
        let mut record = Vec::new();
        loop {
            let is_surplus = record.len() == fields && rest.starts_with(&self.line_end);
            let (field, is_last) = self.field(rest);
            if record.len() <= fields && !is_surplus {
                record.push(field);
            }
            if is_last || rest.is_empty() {
                return record;
            }
        }
    }

    /// Takes one field with its terminator. Also returns whether it is the last of its record.
    fn field(&self, rest: &mut &[u8]) -> (Option<Vec<u8>>, bool) {
        let quote = self.quote.filter(|quote| rest.first() == Some(quote));
        *rest = &rest[usize::from(quote.is_some())..];
        let (mut value, mut null) = (Vec::new(), false);
        let last = loop {
            if let Some(last) = if quote.is_none() || rest.is_empty() { self.terminator(rest) } else { None }
            {
                break last;
            }
            let byte = *rest.split_off_first().expect("the end of the file is a terminator");
            if Some(byte) == quote {
                // A quote is doubled, or ends its field, or stands for itself.
                if rest.first() == Some(&byte) {
                    *rest = &rest[1..];
                } else if let Some(last) = self.terminator(rest) {
                    break last;
                }
            } else if Some(byte) == self.escape && self.escape != self.quote && !rest.is_empty() {
                let escaped = *rest.split_off_first().expect("it is not empty");
                null |= escaped == b'N';
                value.push(
                    b"0bnrtZ"
                        .iter()
                        .position(|known| *known == escaped)
                        .map_or(escaped, |at| b"\0\x08\n\r\t\x1a"[at]),
                );
                continue;
            }
            value.push(byte);
        };
        let is_null =
            (null && value.len() == 1) || (self.quote.is_some() && quote.is_none() && value == b"NULL");
        ((!is_null).then_some(value), last)
    }
}

impl File {
    pub(crate) fn records(&self) -> usize {
        self.records
    }

    /// The records of one group, for a statement that wants so many `fields`. A longer record keeps one field more.
    pub(crate) fn piece(&self, at: usize, fields: usize) -> Vec<Record> {
        let (mut rest, mut records) =
            (self.pieces.get(at).map_or(&[][..], |piece| &self.bytes[piece.clone()]), Vec::new());
        while self.format.start(&mut rest) {
            records.push(self.format.record(&mut rest, fields));
        }
        records
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn csv() -> WantedFile {
        let (field_end, line_end, line_start) = (",".into(), "\r\n".into(), Vec::new());
        WantedFile {
            name: String::new(),
            field_end,
            line_end,
            line_start,
            quote: Some(b'"'),
            escape: Some(b'\\'),
            skipped: 0,
            unicode: true,
        }
    }

    #[test]
    fn a_file_reads_the_same_however_it_was_saved() {
        let wide = |unit: fn(u16) -> [u8; 2]| {
            "\u{feff}1,é\r\n2,b\r\n".encode_utf16().flat_map(unit).collect::<Vec<u8>>()
        };
        let texts = ["1,é\n2,b\n", "1,é\r\n2,b", "1,é\r2,b\r", "\u{feff}1,é\n2,b"].map(Vec::from);
        for bytes in texts.into_iter().chain([wide(u16::to_le_bytes), wide(u16::to_be_bytes)]) {
            assert_eq!(read(csv(), bytes.clone()), ["1|é", "2|b"]);
            assert_eq!(read(WantedFile { line_end: "\n".into(), ..csv() }, bytes), ["1|é", "2|b"]);
        }
    }

    fn read(format: WantedFile, text: impl Into<Vec<u8>>) -> Vec<String> {
        let file = format.with(text.into());
        let shown = |field: &Option<Vec<u8>>| {
            field.as_ref().map_or("-".into(), |bytes| String::from_utf8_lossy(bytes).into_owned())
        };
        let records = (0..file.pieces.len()).flat_map(|at| file.piece(at, 9));
        let records: Vec<_> =
            records.map(|record| record.iter().map(shown).collect::<Vec<_>>().join("|")).collect();
        assert_eq!(records.len(), file.records());
        records
    }

    #[test]
    fn quotes_escapes_and_nulls_are_read_as_in_mysql() {
        let text = "a,\"b,\r\n\"\"c\",\r\n\\N,NULL,\"NULL\",x\\N\r\n\r\n\"a\"b\",\\,\\t,\"open";
        assert_eq!(read(csv(), text), ["a|b,\r\n\"c|", "-|-|NULL|xN", "", "a\"b|,\t|open"]);
        assert_eq!(
            read(WantedFile { skipped: 1, line_start: "> ".into(), ..csv() }, "> h\r\nx\r\ny> 1,2\r\nz"),
            ["1|2"]
        );
        assert_eq!(read(WantedFile { escape: Some(b'"'), ..csv() }, "\"a\"\"\\\",b\\\r\n"), ["a\"\\|b\\"]);
        assert!(read(WantedFile { skipped: u64::MAX, ..csv() }, "a\r\nb").is_empty());
    }

    /// The counts follow the warnings of MariaDB 10.11 and MySQL 8.4 for two columns: 1261 for one field, 1262 for three.
    #[test]
    fn the_last_field_may_have_a_terminator() {
        let cases: [(&[usize], &[&str]); 4] = [
            (&[1], &["1\n", "1,"]),
            (&[2], &["1,2,\n", "1,2,\r\n", "1,2,", "1,\"2\",\n", "1,\n", "1,,\n"]),
            (&[3], &["1,2,,\n", "1,2,\"\"\n", "1,2, \n", "1,2,\\N\n"]),
            (&[2, 2], &["1,2,\n3,4,\n"]),
        ];
        for (counts, texts) in cases {
            for text in texts {
                let records = csv().with(Vec::from(*text)).piece(0, 2);
                assert_eq!(records.iter().map(Vec::len).collect::<Vec<_>>(), counts, "{text:?}");
            }
        }
    }

    #[test]
    fn a_long_file_is_split_only_between_records() {
        assert_eq!(read(csv(), "1,\"a\r\nb\"\r\n".repeat(3000)), vec!["1|a\r\nb"; 3000]);
    }
}
