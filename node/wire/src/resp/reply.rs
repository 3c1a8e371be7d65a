//! Writes answers in RESP2 or RESP3.

use std::io::Write;

/// Once a reply exceeds this size, no more values are added. The limit is needed because a short command can
/// request a large value many times.
const BYTES_MAX: usize = 1 << 30;

/// The encoded answers to one or more commands. In RESP2, each RESP3 type is written in a form that older
/// clients understand.
#[derive(Debug, Clone)]
pub struct Reply {
    pub bytes: Vec<u8>,
    /// True if the client has switched to RESP3 with `HELLO 3`.
    pub three: bool,
    bytes_max: usize,
}

impl Default for Reply {
    fn default() -> Reply {
        Reply::new(false)
    }
}

impl Reply {
    pub fn new(three: bool) -> Reply {
        Reply { bytes: Vec::new(), three, bytes_max: BYTES_MAX }
    }

    /// Lets the reply grow by at most so many bytes more, within the fixed limit.
    pub fn allow(&mut self, bytes: u64) {
        self.bytes_max = bytes.saturating_add(self.bytes.len() as u64).min(BYTES_MAX as u64) as usize;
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

    /// Writes a simple string. `text` must not contain a line break.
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
        // A line break inside the text would end the answer early.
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

    /// Returns true if the reply exceeds the size limit. Such a reply may be incomplete and must not be sent.
    pub fn is_too_large(&self) -> bool {
        self.bytes.len() > self.bytes_max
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

    /// Writes null for a command that normally returns a string or a number.
    pub fn nil(&mut self) {
        self.bytes.extend_from_slice(if self.three { b"_\r\n" } else { b"$-1\r\n" });
    }

    /// Writes null for a command that normally returns a list.
    pub fn nil_array(&mut self) {
        self.bytes.extend_from_slice(if self.three { b"_\r\n" } else { b"*-1\r\n" });
    }

    pub fn maybe(&mut self, bytes: Option<&[u8]>) {
        match bytes {
            Some(bytes) => self.bulk(bytes),
            None => self.nil(),
        }
    }

    /// Begins an array of `n` elements.
    pub fn array(&mut self, n: usize) {
        self.head(b'*', n as i64);
    }

    /// Begins a map of `n` pairs. In RESP2 this is an array of `2 * n` elements.
    pub fn map(&mut self, n: usize) {
        match self.three {
            true => self.head(b'%', n as i64),
            false => self.head(b'*', 2 * n as i64),
        }
    }

    /// Begins an unordered set of `n` distinct elements.
    pub fn set(&mut self, n: usize) {
        self.head(if self.three { b'~' } else { b'*' }, n as i64);
    }

    /// Begins a push message of `n` elements. A push message is not the answer to a command.
    pub fn push(&mut self, n: usize) {
        self.head(if self.three { b'>' } else { b'*' }, n as i64);
    }

    pub fn double(&mut self, n: f64) {
        self.number(&double(n));
    }

    /// Writes a number with 17 decimal places, omitting trailing zeros.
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

    /// Writes a big number, given as digits. It may be too large for the other numeric types.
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

    /// Writes human-readable text. `format` has three letters, such as `txt`; another length is cut or padded.
    pub fn verbatim(&mut self, format: &str, text: &[u8]) {
        if !self.three {
            return self.bulk(text);
        }
        self.head(b'=', text.len() as i64 + 4);
        self.bytes.extend(format.bytes().chain(std::iter::repeat(b' ')).take(3));
        self.bytes.push(b':');
        self.bytes.extend_from_slice(text);
        self.bytes.extend_from_slice(b"\r\n");
    }
}

/// Formats a number with 17 significant digits and no trailing zeros, like C's `%.17g`.
pub fn double(n: f64) -> String {
    // Fast path: most scores are integers.
    if n.trunc() == n && n != 0.0 && n.abs() < 1e15 {
        return (n as i64).to_string();
    }
    general(n, 17)
}

/// Formats a number with `digits_max` significant digits and no trailing zeros.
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
