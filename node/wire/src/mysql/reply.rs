//! The packets of a server: OK, ERR, the end of rows, column definitions, rows.

use super::flag::{charset, column, kind, track};

/// Content of an OK packet. The default means that nothing changed.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Okay<'a> {
    pub affected: u64,
    pub insert_id: u64,
    pub warnings: u16,
    /// Human-readable message, such as "Rows matched: 1  Changed: 1  Warnings: 0".
    pub info: &'a str,
    /// Position of the commit, as `uuid:seqno`. It is sent only to clients that track the session state.
    pub gtid: Option<&'a str>,
    /// The selected database, if it changed. It is sent only to clients that track the session state.
    pub schema: Option<&'a str>,
}

/// A column of a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Column<'a> {
    pub schema: &'a str,
    pub table: &'a str,
    pub name: &'a str,
    pub kind: ColumnKind,
    /// Extra [`flag::column`](super::flag::column) bits. The flags implied by the column's type are added
    /// automatically.
    pub flags: u16,
    /// The number of the collation in which a text is sent; `None` means utf8mb4.
    pub collation: Option<u16>,
    /// Names of the stored table and column, without aliases; `None` for a computed value.
    pub origin: Option<(&'a str, &'a str)>,
}

impl<'a> Column<'a> {
    /// A computed column.
    pub fn new(name: &'a str, kind: ColumnKind) -> Column<'a> {
        Column { schema: "", table: "", name, kind, flags: 0, collation: None, origin: None }
    }
}

/// Type of a column, as it is reported to a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnKind {
    /// An integer of 8, 16, 24, 32 or 64 bits. `width` is its display width; 0 means the default of the type.
    Int {
        bits: u8,
        unsigned: bool,
        width: u8,
    },
    /// Text with a maximum length in characters.
    Text {
        chars_max: u32,
    },
    /// A byte string with a maximum length.
    Bytes {
        bytes_max: u32,
    },
    TinyText,
    TinyBlob,
    /// CHAR, with its length in characters.
    Char {
        chars: u32,
    },
    /// BINARY, with its length in bytes.
    Binary {
        bytes: u32,
    },
    /// A decimal number with `digits` digits, `scale` of them after the point.
    Decimal {
        digits: u8,
        scale: u8,
    },
    /// A floating point number of 64 bits.
    Double,
    /// A date and time with `digits` digits of fractional seconds.
    DateTime {
        digits: u8,
    },
    Date,
    Time,
    /// A duration with `digits` digits of fractional seconds.
    PreciseTime {
        digits: u8,
    },
    Timestamp {
        digits: u8,
    },
    Year,
    /// A floating point number of 32 bits.
    Float,
    /// `FLOAT(digits, scale)` if `single`, and `DOUBLE(digits, scale)` otherwise.
    Scaled {
        single: bool,
        digits: u8,
        scale: u8,
    },
    /// A field of bits. Its cells are bytes, with the most significant first.
    Bit {
        bits: u8,
    },
    Json,
    /// A column that contains only NULL.
    Null,
}

/// Text and binary columns above this length are reported as BLOB types, like MySQL's TEXT and BLOB.
const VARCHAR_MAX: u32 = 16_383;

impl ColumnKind {
    /// The display length in bytes.
    pub fn length(self) -> u32 {
        self.wire().1
    }

    /// Returns the protocol fields for this type: (type code, display length in bytes, decimals, flags, character
    /// set).
    fn wire(self) -> (u8, u32, u8, u16, u8) {
        let timed = |code, width: u32, digits: u8| {
            (code, width + u32::from(digits) + u32::from(digits > 0), digits, column::BINARY, charset::BINARY)
        };
        match self {
            ColumnKind::Int { bits, unsigned, width } => {
                let (code, own) = match bits {
                    8 => (kind::TINY, if unsigned { 3 } else { 4 }),
                    16 => (kind::SHORT, if unsigned { 5 } else { 6 }),
                    24 => (kind::INT24, if unsigned { 8 } else { 9 }),
                    32 => (kind::LONG, if unsigned { 10 } else { 11 }),
                    _ => (kind::LONGLONG, 20),
                };
                let width = if width == 0 { own } else { u32::from(width) };
                let sign = if unsigned { column::UNSIGNED } else { 0 };
                (code, width, 0, column::NUM | column::BINARY | sign, charset::BINARY)
            }
            ColumnKind::Text { chars_max } if chars_max > VARCHAR_MAX => {
                (kind::BLOB, chars_max.saturating_mul(4), 0, column::BLOB, charset::UTF8MB4)
            }
            ColumnKind::Text { chars_max } => (kind::VAR_STRING, chars_max * 4, 0, 0, charset::UTF8MB4),
            ColumnKind::Bytes { bytes_max } if bytes_max > 4 * VARCHAR_MAX => {
                (kind::BLOB, bytes_max, 0, column::BLOB | column::BINARY, charset::BINARY)
            }
            ColumnKind::TinyText => (kind::BLOB, 255 * 4, 0, column::BLOB, charset::UTF8MB4),
            ColumnKind::TinyBlob => (kind::BLOB, 255, 0, column::BLOB | column::BINARY, charset::BINARY),
            ColumnKind::Char { chars } => (kind::STRING, chars * 4, 0, 0, charset::UTF8MB4),
            ColumnKind::Binary { bytes } => (kind::STRING, bytes, 0, column::BINARY, charset::BINARY),
            ColumnKind::Bytes { bytes_max } => {
                (kind::VAR_STRING, bytes_max, 0, column::BINARY, charset::BINARY)
            }
            ColumnKind::Decimal { digits, scale } => {
                let point = u32::from(scale > 0);
                let flags = column::NUM | column::BINARY;
                (kind::NEWDECIMAL, u32::from(digits) + point + 1, scale, flags, charset::BINARY)
            }
            // A `decimals` value of 31 means that the number of digits after the point is not fixed.
            ColumnKind::Double => (kind::DOUBLE, 23, 31, column::NUM | column::BINARY, charset::BINARY),
            ColumnKind::Float => (kind::FLOAT, 12, 31, column::NUM | column::BINARY, charset::BINARY),
            ColumnKind::Scaled { single, digits, scale } => {
                let code = if single { kind::FLOAT } else { kind::DOUBLE };
                (code, digits.into(), scale, column::NUM | column::BINARY, charset::BINARY)
            }
            // `digits` tells the client how many digits of fractional seconds to display.
            ColumnKind::DateTime { digits } => timed(kind::DATETIME, 19, digits),
            ColumnKind::Timestamp { digits } => timed(kind::TIMESTAMP, 19, digits),
            ColumnKind::PreciseTime { digits } => timed(kind::TIME, 10, digits),
            ColumnKind::Year => {
                (kind::YEAR, 4, 0, column::NUM | column::UNSIGNED | column::ZEROFILL, charset::BINARY)
            }
            ColumnKind::Bit { bits } => (kind::BIT, bits.into(), 0, column::UNSIGNED, charset::BINARY),
            ColumnKind::Json => (kind::JSON, u32::MAX, 0, column::BLOB | column::BINARY, charset::UTF8MB4),
            ColumnKind::Date => (kind::DATE, 10, 0, column::BINARY, charset::BINARY),
            ColumnKind::Time => (kind::TIME, 10, 0, column::BINARY, charset::BINARY),
            ColumnKind::Null => (kind::NULL, 0, 0, column::BINARY, charset::BINARY),
        }
    }
}

/// A cell of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cell<'a> {
    Null,
    Int(i64),
    UInt(u64),
    /// Text or bytes, which are sent unchanged.
    Bytes(&'a [u8]),
}

/// Writes an integer in 1, 3, 4 or 9 bytes.
pub(super) fn lenenc(out: &mut Vec<u8>, n: u64) {
    match n {
        0..=250 => out.push(n as u8),
        251..=0xffff => {
            out.push(0xfc);
            out.extend_from_slice(&(n as u16).to_le_bytes());
        }
        0x1_0000..=0xff_ffff => {
            out.push(0xfd);
            out.extend_from_slice(&n.to_le_bytes()[..3]);
        }
        _ => {
            out.push(0xfe);
            out.extend_from_slice(&n.to_le_bytes());
        }
    }
}

pub(super) fn counted(out: &mut Vec<u8>, bytes: &[u8]) {
    lenenc(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

pub(super) fn cell(out: &mut Vec<u8>, cell: Cell) {
    match cell {
        Cell::Null => out.push(0xfb),
        Cell::Bytes(bytes) => counted(out, bytes),
        Cell::UInt(n) => counted(out, n.to_string().as_bytes()),
        Cell::Int(n) => {
            let mut digits = [0; 20];
            let mut at = digits.len();
            let mut left = n.unsigned_abs();
            loop {
                at -= 1;
                digits[at] = b'0' + (left % 10) as u8;
                left /= 10;
                if left == 0 {
                    break;
                }
            }
            let sign = usize::from(n < 0);
            out.push((digits.len() - at + sign) as u8);
            if n < 0 {
                out.push(b'-');
            }
            out.extend_from_slice(&digits[at..]);
        }
    }
}

/// Writes a column definition. The column's `default` value is sent only in the answer to COM_FIELD_LIST.
pub(super) fn definition(out: &mut Vec<u8>, column: &Column, default: Option<Cell>) {
    let (code, length, decimals, flags, charset) = column.kind.wire();
    let collation = column.collation.filter(|_| charset == charset::UTF8MB4 && code != kind::JSON);
    let (stored_table, stored_name) = column.origin.unwrap_or_default();
    // MySQL marks only computed numbers as binary.
    let stored_number = column.origin.is_some() && flags & column::NUM != 0;
    let flags = if stored_number { flags & !column::BINARY } else { flags };
    // The client's library adds this flag.
    let flags = flags & !column::NUM;
    counted(out, b"def");
    counted(out, column.schema.as_bytes());
    counted(out, column.table.as_bytes());
    counted(out, stored_table.as_bytes());
    counted(out, column.name.as_bytes());
    counted(out, stored_name.as_bytes());
    lenenc(out, 12);
    out.extend_from_slice(&collation.unwrap_or(charset.into()).to_le_bytes());
    out.extend_from_slice(&length.to_le_bytes());
    out.push(code);
    out.extend_from_slice(&(flags | column.flags).to_le_bytes());
    out.push(decimals);
    out.extend_from_slice(&[0; 2]);
    if let Some(default) = default {
        cell(out, default);
    }
}

/// Writes the session state of an OK packet: a list of changes, each with its kind and length.
pub(super) fn state(out: &mut Vec<u8>, okay: &Okay) {
    let mut list = Vec::new();
    if let Some(schema) = okay.schema {
        let mut entry = Vec::new();
        counted(&mut entry, schema.as_bytes());
        list.push(track::SCHEMA);
        counted(&mut list, &entry);
    }
    if let Some(gtid) = okay.gtid {
        let mut entry = vec![0]; // encoding of the GTID: text
        counted(&mut entry, gtid.as_bytes());
        list.push(track::GTIDS);
        counted(&mut list, &entry);
    }
    counted(out, &list);
}
