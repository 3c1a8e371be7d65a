//! Prepared statements in the protocol: the parameters of COM_STMT_EXECUTE, and binary rows.
//!
//! Invariant: a connection stores only its statement ids, the most recently sent parameter types, and values
//! that are sent in pieces. All these values together have at most `packet_bytes_max` bytes.
//! Not here: cursors. A client that requests a cursor gets all rows at once, as the protocol allows.

use super::error::Error;
use super::flag::kind;
use super::read::Fields;
use super::reply::{Cell, ColumnKind, counted};
use std::collections::BTreeMap;

/// A longer DECIMAL has more digits than any column, and is passed on as a text.
const DECIMAL_BYTES_MAX: usize = 80;

/// The value bound to a `?` placeholder.
#[derive(Debug, Clone, PartialEq)]
pub enum Param {
    Null,
    Int(i64),
    UInt(u64),
    Double(f64),
    /// The digits of a DECIMAL, as the client has written them.
    Decimal(String),
    /// These three are written as in SQL. The client may have sent a value that does not exist.
    Date(String),
    DateTime(String),
    Time(String),
    Text(String),
    Bytes(Vec<u8>),
}

/// The stored data of a statement.
#[derive(Debug, Default)]
struct Statement {
    params: usize,
    /// Type code of each value, and whether it is unsigned.
    kinds: Vec<(u8, bool)>,
    long: BTreeMap<u16, Vec<u8>>,
}

/// The prepared statements of a connection.
#[derive(Debug, Default)]
pub struct Statements {
    known: BTreeMap<u32, Statement>,
    pub long_bytes: usize,
    /// True if the data from COM_STMT_SEND_LONG_DATA exceeds the size limit. The next execution is then refused.
    too_long: bool,
}

/// The reason why an execution is refused. The connection continues.
#[derive(Debug, PartialEq, Eq)]
pub enum Refusal {
    Unknown(u32),
    TooLong,
}

const MALFORMED: &str = "COM_STMT_EXECUTE";

fn cut() -> Error {
    Error::Malformed { what: MALFORMED, why: "it ends too soon" }
}

impl Statements {
    pub fn add(&mut self, number: u32, params: u16) {
        self.known.insert(number, Statement { params: params.into(), ..Statement::default() });
    }

    pub fn close(&mut self, number: u32) {
        if let Some(statement) = self.known.remove(&number) {
            self.long_bytes -= statement.long.values().map(Vec::len).sum::<usize>();
        }
    }

    pub fn clear(&mut self) {
        *self = Statements::default();
    }

    /// Drops the statement's data from COM_STMT_SEND_LONG_DATA. Returns whether the statement exists.
    pub fn reset(&mut self, number: u32) -> bool {
        let Some(statement) = self.known.get_mut(&number) else { return false };
        self.long_bytes -= statement.long.values().map(Vec::len).sum::<usize>();
        statement.long.clear();
        self.too_long = false;
        true
    }

    /// Handles COM_STMT_SEND_LONG_DATA: appends a chunk to a parameter's value. This command gets no answer.
    pub fn long(&mut self, body: &[u8], bytes_max: usize) {
        let mut fields = Fields(body);
        let (Some(number), Some(param)) = (fields.u32(), fields.u16()) else { return };
        let Some(statement) = self.known.get_mut(&number) else { return };
        if self.long_bytes + fields.0.len() > bytes_max || usize::from(param) >= statement.params {
            self.too_long = true;
            return;
        }
        self.long_bytes += fields.0.len();
        statement.long.entry(param).or_default().extend_from_slice(fields.0);
    }

    /// Parses COM_STMT_EXECUTE. Returns the statement id and the parameter values.
    pub fn execute(&mut self, body: &[u8]) -> Result<Result<(u32, Vec<Param>), Refusal>, Error> {
        let mut fields = Fields(body);
        let number = fields.u32().ok_or_else(cut)?;
        let (_flags, _iterations) = (fields.u8().ok_or_else(cut)?, fields.u32().ok_or_else(cut)?);
        let Some(statement) = self.known.get_mut(&number) else { return Ok(Err(Refusal::Unknown(number))) };
        let count = statement.params;
        let mut params = Vec::with_capacity(count);
        if count > 0 {
            let nulls = fields.raw(count.div_ceil(8)).ok_or_else(cut)?;
            if fields.u8().ok_or_else(cut)? == 1 {
                statement.kinds.clear();
                for _ in 0..count {
                    let word = fields.u16().ok_or_else(cut)?;
                    statement.kinds.push((word as u8, word & 0x8000 != 0));
                }
            }
            if statement.kinds.len() != count {
                let why = "the kinds of its values were never sent";
                return Err(Error::Malformed { what: MALFORMED, why });
            }
            for at in 0..count {
                let (kind, unsigned) = statement.kinds[at];
                let null = nulls[at / 8] >> (at % 8) & 1 == 1;
                let long = u16::try_from(at).ok().and_then(|at| statement.long.remove(&at));
                params.push(match long {
                    Some(bytes) => {
                        self.long_bytes -= bytes.len();
                        text(kind, bytes)
                    }
                    None if null || kind == kind::NULL => Param::Null,
                    None => value(kind, unsigned, &mut fields)?,
                });
            }
        }
        if std::mem::take(&mut self.too_long) {
            self.reset(number);
            return Ok(Err(Refusal::TooLong));
        }
        Ok(Ok((number, params)))
    }
}

/// Converts the bytes of a text or binary value. The type says little: clients send text as a BLOB, and PHP sends any
/// bytes as a string. So bytes that are not UTF-8 are passed on, and the column decides whether it takes them.
fn text(kind: u8, bytes: Vec<u8>) -> Param {
    if matches!(kind, kind::TINY_BLOB | kind::MEDIUM_BLOB | kind::LONG_BLOB | kind::BLOB) {
        return Param::Bytes(bytes);
    }
    let is_decimal = matches!(kind, kind::DECIMAL | kind::NEWDECIMAL) && bytes.len() <= DECIMAL_BYTES_MAX;
    let param = if is_decimal { Param::Decimal } else { Param::Text };
    String::from_utf8(bytes).map_or_else(|bad| Param::Bytes(bad.into_bytes()), param)
}

fn value(kind: u8, unsigned: bool, fields: &mut Fields<'_>) -> Result<Param, Error> {
    let int = |signed: i64, plain: u64| if unsigned { Param::UInt(plain) } else { Param::Int(signed) };
    Ok(match kind {
        kind::TINY => {
            let n = fields.u8().ok_or_else(cut)?;
            int((n as i8).into(), n.into())
        }
        kind::SHORT | kind::YEAR => {
            let n = fields.u16().ok_or_else(cut)?;
            int((n as i16).into(), n.into())
        }
        kind::LONG | kind::INT24 => {
            let n = fields.u32().ok_or_else(cut)?;
            int((n as i32).into(), n.into())
        }
        kind::LONGLONG => {
            let n = fields.u64().ok_or_else(cut)?;
            int(n as i64, n)
        }
        kind::FLOAT => Param::Double(f32::from_bits(fields.u32().ok_or_else(cut)?).into()),
        kind::DOUBLE => Param::Double(f64::from_bits(fields.u64().ok_or_else(cut)?)),
        kind::DATE | kind::DATETIME | kind::TIMESTAMP => {
            let length = fields.u8().ok_or_else(cut)?;
            moment(kind, fields.raw(length.into()).ok_or_else(cut)?)?
        }
        kind::TIME => {
            let length = fields.u8().ok_or_else(cut)?;
            time(fields.raw(length.into()).ok_or_else(cut)?)?
        }
        _ => text(kind, fields.counted().ok_or_else(cut)?.to_vec()),
    })
}

fn micros(fields: &mut Fields<'_>) -> String {
    fields.u32().map_or_else(String::new, |micros| format!(".{:06}", micros.min(999_999)))
}

fn moment(kind: u8, raw: &[u8]) -> Result<Param, Error> {
    let mut fields = Fields(raw);
    let date = match (fields.u16(), fields.u8(), fields.u8()) {
        (Some(year), Some(month), Some(day)) => format!("{year:04}-{month:02}-{day:02}"),
        _ if raw.is_empty() => "0000-00-00".into(),
        _ => return Err(cut()),
    };
    if kind == kind::DATE {
        return Ok(Param::Date(date));
    }
    let time = match (fields.u8(), fields.u8(), fields.u8()) {
        (Some(h), Some(m), Some(s)) => format!(" {h:02}:{m:02}:{s:02}{}", micros(&mut fields)),
        _ => " 00:00:00".into(),
    };
    Ok(Param::DateTime(date + &time))
}

fn time(raw: &[u8]) -> Result<Param, Error> {
    let mut fields = Fields(raw);
    let parts = (fields.u8(), fields.u32(), fields.u8(), fields.u8(), fields.u8());
    let (Some(minus), Some(days), Some(h), Some(m), Some(s)) = parts else {
        return if raw.is_empty() { Ok(Param::Time("00:00:00".into())) } else { Err(cut()) };
    };
    let sign = if minus == 1 { "-" } else { "" };
    let hours = u64::from(days) * 24 + u64::from(h);
    Ok(Param::Time(format!("{sign}{hours:02}:{m:02}:{s:02}{}", micros(&mut fields))))
}

/// Writes a binary row: a bitmap of the NULLs, then the other cells, encoded by the types of their columns.
pub fn row<'a>(out: &mut Vec<u8>, kinds: &[ColumnKind], cells: impl IntoIterator<Item = Cell<'a>>) {
    out.push(0);
    let nulls = out.len();
    out.resize(nulls + (kinds.len() + 9) / 8, 0);
    for (at, (kind, cell)) in kinds.iter().zip(cells).enumerate() {
        match cell {
            Cell::Null => out[nulls + (at + 2) / 8] |= 1 << ((at + 2) % 8),
            cell => value_out(out, *kind, cell),
        }
    }
}

fn value_out(out: &mut Vec<u8>, kind: ColumnKind, cell: Cell<'_>) {
    let text = |bytes| std::str::from_utf8(bytes).unwrap_or_default();
    match (kind, cell) {
        (_, Cell::Null) => unreachable!("NULLs are marked before"),
        (ColumnKind::Int { bits, .. }, cell) => {
            let n = match cell {
                Cell::Int(n) => n,
                Cell::UInt(n) => n as i64,
                Cell::Bytes(bytes) => {
                    let text = text(bytes);
                    text.parse::<i64>().ok().or(text.parse::<u64>().ok().map(|n| n as i64)).unwrap_or(0)
                }
                Cell::Null => 0,
            };
            let width = match bits {
                8 => 1,
                16 => 2,
                24 | 32 => 4,
                _ => 8,
            };
            out.extend_from_slice(&n.to_le_bytes()[..width]);
        }
        (ColumnKind::Year, cell) => {
            value_out(out, ColumnKind::Int { bits: 16, unsigned: true, width: 4 }, cell)
        }
        (ColumnKind::Double | ColumnKind::Float | ColumnKind::Scaled { .. }, cell) => {
            let n = match cell {
                Cell::Int(n) => n as f64,
                Cell::UInt(n) => n as f64,
                Cell::Bytes(bytes) => text(bytes).parse().unwrap_or(0.0),
                Cell::Null => 0.0,
            };
            match kind {
                ColumnKind::Float | ColumnKind::Scaled { single: true, .. } => {
                    out.extend((n as f32).to_le_bytes())
                }
                _ => out.extend(n.to_le_bytes()),
            }
        }
        (
            ColumnKind::DateTime { .. } | ColumnKind::Timestamp { .. } | ColumnKind::Date,
            Cell::Bytes(bytes),
        ) => moment_out(out, text(bytes)),
        (ColumnKind::Time | ColumnKind::PreciseTime { .. }, Cell::Bytes(bytes)) => time_out(out, text(bytes)),
        (_, Cell::Int(n)) => counted(out, n.to_string().as_bytes()),
        (_, Cell::UInt(n)) => counted(out, n.to_string().as_bytes()),
        (_, Cell::Bytes(bytes)) => counted(out, bytes),
    }
}

/// Splits the text of a date or time into its numeric fields. The last element holds the microseconds.
fn numbers(text: &str) -> [u32; 7] {
    let mut numbers = [0; 7];
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    for (at, part) in whole.split(['-', ' ', ':', 'T']).filter(|part| !part.is_empty()).take(6).enumerate() {
        numbers[at] = part.parse().unwrap_or(0);
    }
    numbers[6] = format!("{fraction:0<6}").get(..6).and_then(|digits| digits.parse().ok()).unwrap_or(0);
    numbers
}

fn moment_out(out: &mut Vec<u8>, text: &str) {
    let n = numbers(text);
    let length: u8 = if n[6] > 0 {
        11
    } else if n[3..6].iter().any(|n| *n > 0) {
        7
    } else {
        4
    };
    out.push(length);
    out.extend_from_slice(&(n[0] as u16).to_le_bytes());
    out.extend([n[1] as u8, n[2] as u8]);
    if length > 4 {
        out.extend([n[3] as u8, n[4] as u8, n[5] as u8]);
    }
    if length > 7 {
        out.extend_from_slice(&n[6].to_le_bytes());
    }
}

fn time_out(out: &mut Vec<u8>, text: &str) {
    let n = numbers(text.trim_start_matches('-'));
    let length: u8 = if n[6] > 0 { 12 } else { 8 };
    out.push(length);
    out.push(u8::from(text.starts_with('-')));
    out.extend_from_slice(&(n[0] / 24).to_le_bytes());
    out.extend([(n[0] % 24) as u8, n[1] as u8, n[2] as u8]);
    if length > 8 {
        out.extend_from_slice(&n[6].to_le_bytes());
    }
}
