//! Writes answers in RESP2 or RESP3.

use std::io::Write;

/// Size beyond which no further value is added to the answers. A short command can ask for a large value many times.
const BYTES_MAX: usize = 1 << 30;

/// The answers to one or more commands, as bytes. In RESP2 each type of RESP3 has the form that older clients know.
#[derive(Debug, Default, Clone)]
pub struct Reply {
    pub bytes: Vec<u8>,
    /// True after `HELLO 3`.
    pub three: bool,
}

impl Reply {
    pub fn new(three: bool) -> Reply {
        Reply { bytes: Vec::new(), three }
    }

    fn head(&mut self, kind: u8, n: i64) {
        self.bytes.push(kind);
        self.digits(n);
        self.bytes.extend_from_slice(b"\r\n");
    }

    fn digits(&mut self, n: i64) {
        let mut digits = [0; 20];
        let (mut at, mut left) = (digits.len(), n.unsigned_abs());
        loop {
            at -= 1;
            digits[at] = b'0' + (left % 10) as u8;
            left /= 10;
            if left == 0 {
                break;
            }
        }
        if n < 0 {
            self.bytes.push(b'-');
        }
        self.bytes.extend_from_slice(&digits[at..]);
    }

    pub fn ok(&mut self) {
        self.bytes.extend_from_slice(b"+OK\r\n");
    }

    /// A short text without a line end.
    pub fn simple(&mut self, text: &str) {
        self.line(b'+', text.as_bytes());
    }

    /// Writes a short text that may come from a client or a script. Line ends in it become spaces.
    pub fn status(&mut self, text: &[u8]) {
        self.clean_line(b'+', text);
    }

    /// An error. Its first word is the code, as in `ERR syntax error`.
    pub fn error(&mut self, text: &[u8]) {
        self.clean_line(b'-', text);
    }

    fn clean_line(&mut self, kind: u8, text: &[u8]) {
        let start = self.bytes.len() + 1;
        self.line(kind, text);
        // A line end inside would end the answer.
        let end = self.bytes.len() - 2;
        self.bytes[start..end]
            .iter_mut()
            .filter(|byte| matches!(byte, b'\r' | b'\n'))
            .for_each(|b| *b = b' ');
    }

    fn line(&mut self, kind: u8, text: &[u8]) {
        self.bytes.push(kind);
        self.bytes.extend_from_slice(text);
        self.bytes.extend_from_slice(b"\r\n");
    }

    pub fn int(&mut self, n: i64) {
        self.head(b':', n);
    }

    /// True if values may have been left out. The bytes must then not be sent.
    pub fn is_too_large(&self) -> bool {
        self.bytes.len() > BYTES_MAX
    }

    pub fn bulk(&mut self, bytes: &[u8]) {
        if self.is_too_large() {
            return;
        }
        self.bytes.reserve(bytes.len() + 16);
        self.head(b'$', bytes.len() as i64);
        self.bytes.extend_from_slice(bytes);
        self.bytes.extend_from_slice(b"\r\n");
    }

    /// A number as a bulk string.
    pub fn bulk_int(&mut self, n: i64) {
        let mut text = [0; 20];
        let mut rest = &mut text[..];
        write!(rest, "{n}").expect("an i64 has at most 20 characters");
        let length = 20 - rest.len();
        self.bulk(&text[..length]);
    }

    /// The missing value of a command that answers with a string or a number.
    pub fn nil(&mut self) {
        self.bytes.extend_from_slice(if self.three { b"_\r\n" } else { b"$-1\r\n" });
    }

    /// The missing value of a command that answers with a list.
    pub fn nil_array(&mut self) {
        self.bytes.extend_from_slice(if self.three { b"_\r\n" } else { b"*-1\r\n" });
    }

    pub fn maybe(&mut self, bytes: Option<&[u8]>) {
        match bytes {
            Some(bytes) => self.bulk(bytes),
            None => self.nil(),
        }
    }

    /// `n` answers follow.
    pub fn array(&mut self, n: usize) {
        self.head(b'*', n as i64);
    }

    /// `n` pairs of answers follow. In RESP2 it is an array of twice as many.
    pub fn map(&mut self, n: usize) {
        match self.three {
            true => self.head(b'%', n as i64),
            false => self.head(b'*', 2 * n as i64),
        }
    }

    /// `n` different answers follow, in any order.
    pub fn set(&mut self, n: usize) {
        self.head(if self.three { b'~' } else { b'*' }, n as i64);
    }

    /// A message that answers no command, with `n` parts.
    pub fn push(&mut self, n: usize) {
        self.head(if self.three { b'>' } else { b'*' }, n as i64);
    }

    pub fn double(&mut self, n: f64) {
        self.number(&double(n));
    }

    /// A number with 17 decimal places and without zeros at the end.
    pub fn decimal(&mut self, n: f64) {
        let text = format!("{n:.17}");
        self.number(match text.trim_end_matches('0').trim_end_matches('.') {
            "-0" => "0",
            text => text,
        });
    }

    fn number(&mut self, text: &str) {
        match self.three {
            true => self.line(b',', text.as_bytes()),
            false => self.bulk(text.as_bytes()),
        }
    }

    /// The digits of a number that may be too large for other types.
    pub fn big_number(&mut self, digits: &[u8]) {
        match self.three {
            true => self.clean_line(b'(', digits),
            false => {
                let clean = |byte: &u8| if matches!(byte, b'\r' | b'\n') { b' ' } else { *byte };
                self.bulk(&digits.iter().map(clean).collect::<Vec<_>>());
            }
        }
    }

    pub fn bool(&mut self, yes: bool) {
        match self.three {
            true => self.line(b'#', if yes { b"t" } else { b"f" }),
            false => self.int(yes.into()),
        }
    }

    /// Text for people. `format` has three letters, such as `txt`.
    pub fn verbatim(&mut self, format: &str, text: &[u8]) {
        if !self.three {
            return self.bulk(text);
        }
        self.head(b'=', text.len() as i64 + 4);
        self.bytes.extend_from_slice(format.as_bytes());
        self.bytes.push(b':');
        self.bytes.extend_from_slice(text);
        self.bytes.extend_from_slice(b"\r\n");
    }
}

/// A number with 17 significant digits and without zeros at the end, as C's `%.17g`.
pub fn double(n: f64) -> String {
    // Most scores are integers, and for them there is a faster way.
    if n.trunc() == n && n != 0.0 && n.abs() < 1e15 {
        return (n as i64).to_string();
    }
    general(n, 17)
}

/// The same with another number of significant digits.
pub fn general(n: f64, digits_max: usize) -> String {
    if n.is_nan() {
        return "nan".to_owned();
    }
    if n.is_infinite() {
        return if n > 0.0 { "inf" } else { "-inf" }.to_owned();
    }
    if n == 0.0 {
        return if n.is_sign_negative() { "-0" } else { "0" }.to_owned();
    }
    let scientific = format!("{n:.*e}", digits_max - 1);
    let (digits, exponent) = scientific.split_once('e').expect("this format has an exponent");
    let exponent: i32 = exponent.parse().expect("it is a number");
    let trimmed = |text: &str| text.trim_end_matches('0').trim_end_matches('.').to_owned();
    let last = digits_max as i32 - 1;
    if !(-4..=last).contains(&exponent) {
        let sign = if exponent < 0 { '-' } else { '+' };
        return format!("{}e{sign}{:02}", trimmed(digits), exponent.abs());
    }
    let places = (last - exponent) as usize;
    let plain = format!("{n:.places$}");
    if places == 0 { plain } else { trimmed(&plain) }
}
