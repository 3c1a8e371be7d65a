//! Result columns as MySQL describes them, and their cells as MySQL sends them. Drivers convert a value by the
//! description of its column.

use plait_sql::{self as store, Charset, ColumnHead, ColumnType, Form, RowList};
use plait_wire::mysql::flag::column as flag;
use plait_wire::mysql::{Cell, Column, ColumnKind, Connection};

/// Describes a column. `home` is the name of the cluster's home database.
pub fn column<'a>(home: &'a str, head: &'a ColumnHead) -> Column<'a> {
    let origin = head.origin.as_deref();
    let schema = origin.map_or("", |origin| if origin.database.is_empty() { home } else { &origin.database });
    let names = origin.map(|origin| (&*origin.table, &*origin.column));
    Column {
        schema,
        table: &head.table,
        name: &head.name,
        kind: kind(head),
        flags: flags(head),
        collation: None,
        origin: names,
    }
}

fn kind(head: &ColumnHead) -> ColumnKind {
    let width = if let Form::Width(width) = head.form { width } else { 0 };
    match (head.kind, head.form) {
        (ColumnType::UInt { .. }, Form::Year) => ColumnKind::Year,
        (ColumnType::UInt { .. }, Form::Bit(bits)) => ColumnKind::Bit { bits },
        (ColumnType::UInt { bits }, _) => ColumnKind::Int { bits, unsigned: true, width },
        (ColumnType::Int { bits }, _) => ColumnKind::Int { bits, unsigned: false, width },
        (ColumnType::Text { .. }, Form::Json) => ColumnKind::Json,
        (ColumnType::Text { .. }, Form::Tiny) => ColumnKind::TinyText,
        (ColumnType::Text { chars_max }, form) if form == Form::Fixed || head.members.is_some() => {
            ColumnKind::Char { chars: chars_max }
        }
        (ColumnType::Text { chars_max }, _) => ColumnKind::Text { chars_max },
        (ColumnType::Bytes { .. }, Form::Tiny) => ColumnKind::TinyBlob,
        (ColumnType::Bytes { bytes_max }, Form::Fixed) => ColumnKind::Binary { bytes: bytes_max },
        (ColumnType::Bytes { bytes_max }, _) => ColumnKind::Bytes { bytes_max },
        // The length on the wire has a place for a sign, which an unsigned column does not count.
        (ColumnType::Decimal { digits, scale }, _) => {
            let is_unsigned = head.unsigned || head.zerofill;
            ColumnKind::Decimal { digits: digits.saturating_sub(is_unsigned.into()), scale }
        }
        (ColumnType::Float | ColumnType::Double, Form::Scaled { digits, scale }) => {
            ColumnKind::Scaled { single: head.kind == ColumnType::Float, digits, scale }
        }
        (ColumnType::Float, _) => ColumnKind::Float,
        (ColumnType::Double, _) => ColumnKind::Double,
        (ColumnType::DateTime { digits }, _) => ColumnKind::DateTime { digits },
        (ColumnType::Timestamp { digits }, _) => ColumnKind::Timestamp { digits },
        (ColumnType::PreciseTime { digits }, _) => ColumnKind::PreciseTime { digits },
        (ColumnType::Date, _) => ColumnKind::Date,
        (ColumnType::Time, _) => ColumnKind::Time,
    }
}

fn flags(head: &ColumnHead) -> u16 {
    let bit = |set: bool, bit: u16| if set { bit } else { 0 };
    let members = head.members.as_ref().map_or(0, |members| if members.set { flag::SET } else { flag::ENUM });
    let keys = head.origin.as_ref().map_or(0, |origin| {
        bit(origin.primary, flag::PRI_KEY | flag::PART_KEY)
            | bit(origin.unique, flag::UNIQUE_KEY | flag::PART_KEY)
            | bit(origin.multiple, flag::MULTIPLE_KEY | flag::PART_KEY)
            | bit(origin.auto_increment, flag::AUTO_INCREMENT)
    });
    let number = bit(head.unsigned, flag::UNSIGNED) | bit(head.zerofill, flag::ZEROFILL | flag::UNSIGNED);
    bit(head.not_null, flag::NOT_NULL) | number | members | keys
}

/// How a cell is changed before it is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Dress {
    Plain,
    /// A number gets leading zeros, up to this length.
    Zeros(usize),
    /// A number is sent as this many bytes.
    Bits(usize),
    /// A FLOAT has six digits, unless it is sent in the binary protocol.
    Float,
    /// A text is converted to this character set.
    Encoded(Charset),
}

impl Dress {
    fn of(column: &Column) -> Dress {
        match column.kind {
            ColumnKind::Bit { bits } => Dress::Bits(usize::from(bits.div_ceil(8).min(8))),
            ColumnKind::Year => Dress::Zeros(4),
            ColumnKind::Float if column.flags & flag::ZEROFILL == 0 => Dress::Float,
            _ if column.flags & flag::ZEROFILL == 0 => Dress::Plain,
            ColumnKind::Double => Dress::Zeros(22),
            kind => Dress::Zeros(kind.length() as usize),
        }
    }

    /// The bytes to send; `None` if the cell is sent as it is.
    fn apply(self, cell: Cell) -> Option<Vec<u8>> {
        Some(match (self, cell) {
            (Dress::Encoded(charset), Cell::Bytes(text)) if !text.is_ascii() => {
                charset.encode(std::str::from_utf8(text).ok()?).into_owned()
            }
            (Dress::Float, Cell::Bytes(digits)) => {
                store::float_text(std::str::from_utf8(digits).ok()?.parse().ok()?).into()
            }
            (Dress::Plain | Dress::Float | Dress::Encoded(_), _) | (_, Cell::Null) => return None,
            (Dress::Bits(bytes), Cell::Int(n)) => n.to_be_bytes()[8 - bytes..].to_vec(),
            (Dress::Bits(bytes), Cell::UInt(n)) => n.to_be_bytes()[8 - bytes..].to_vec(),
            (Dress::Bits(bytes), Cell::Bytes(digits)) => {
                std::str::from_utf8(digits).ok()?.parse::<u64>().ok()?.to_be_bytes()[8 - bytes..].to_vec()
            }
            (Dress::Zeros(length), Cell::Int(n)) => format!("{n:0length$}").into(),
            (Dress::Zeros(length), Cell::UInt(n)) => format!("{n:0length$}").into(),
            (Dress::Zeros(length), Cell::Bytes(digits)) => {
                format!("{:0>length$}", String::from_utf8_lossy(digits)).into()
            }
        })
    }
}

/// The columns of a result, as far as its rows need them.
pub struct Shape {
    kinds: Vec<ColumnKind>,
    /// Empty if all cells are sent as they are.
    dresses: Vec<Dress>,
}

impl Shape {
    /// `charset` is that of the texts; `None` means UTF-8.
    pub fn of(columns: &[Column], charset: Option<Charset>) -> Shape {
        let dress = |column: &Column| match (column.kind, charset) {
            (ColumnKind::Text { .. } | ColumnKind::Char { .. } | ColumnKind::TinyText, Some(charset)) => {
                Dress::Encoded(charset)
            }
            _ => Dress::of(column),
        };
        let plain = columns.iter().all(|column| dress(column) == Dress::Plain);
        let dresses = if plain { Vec::new() } else { columns.iter().map(dress).collect() };
        Shape { kinds: columns.iter().map(|column| column.kind).collect(), dresses }
    }

    /// Writes rows, in the binary protocol or as text.
    pub fn write(&self, rows: &RowList, binary: bool, conn: &mut Connection, out: &mut Vec<u8>) {
        let mut cells = rows.cells().map(cell);
        for _ in 0..rows.len() {
            let row = cells.by_ref().take(self.kinds.len());
            if self.dresses.is_empty() {
                self.row(row, binary, conn, out);
                continue;
            }
            let dressed =
                |cell, dress: Dress| if binary && dress == Dress::Float { None } else { dress.apply(cell) };
            let row: Vec<_> =
                row.zip(&self.dresses).map(|(cell, dress)| (cell, dressed(cell, *dress))).collect();
            self.row(
                row.iter().map(|(cell, bytes)| bytes.as_deref().map_or(*cell, Cell::Bytes)),
                binary,
                conn,
                out,
            );
        }
    }

    fn row<'a>(
        &self,
        row: impl Iterator<Item = Cell<'a>>,
        binary: bool,
        conn: &mut Connection,
        out: &mut Vec<u8>,
    ) {
        if binary { conn.row_binary(&self.kinds, row, out) } else { conn.row(row, out) }
    }
}

fn cell(cell: store::Cell<'_>) -> Cell<'_> {
    match cell {
        store::Cell::Null => Cell::Null,
        store::Cell::Int(n) => Cell::Int(n),
        store::Cell::UInt(n) => Cell::UInt(n),
        store::Cell::Text(bytes) | store::Cell::Bytes(bytes) => Cell::Bytes(bytes),
        store::Cell::Dec(_) | store::Cell::Double(_) => {
            unreachable!("the rows of SQL have texts in their place")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_signed_decimal_counts_a_sign_in_its_length() {
        let decimal = ColumnType::Decimal { digits: 13, scale: 10 };
        let length =
            |unsigned| kind(&ColumnHead { kind: decimal, unsigned, ..ColumnHead::default() }).length();
        assert_eq!([length(false), length(true)], [15, 14]);
    }

    #[test]
    fn years_bits_and_zerofill_are_sent_as_mysql_sends_them() {
        let sent = |kind, form, zerofill, cell| {
            let head = ColumnHead { kind, form, zerofill, ..ColumnHead::default() };
            Dress::of(&column("shop", &head)).apply(cell)
        };
        let (int, decimal) = (ColumnType::UInt { bits: 64 }, ColumnType::Decimal { digits: 5, scale: 2 });
        assert_eq!(sent(int, Form::Year, false, Cell::Int(0)), Some("0000".into()));
        assert_eq!(sent(int, Form::Bit(9), false, Cell::Int(258)), Some(vec![1, 2]));
        assert_eq!(sent(int, Form::Width(5), true, Cell::Int(42)), Some("00042".into()));
        assert_eq!(sent(decimal, Form::Plain, true, Cell::Bytes(b"1.50")), Some("001.50".into()));
        assert_eq!(sent(int, Form::Width(5), false, Cell::Int(42)), None);
        assert_eq!(sent(int, Form::Year, false, Cell::Null), None);
        assert_eq!(
            sent(ColumnType::Float, Form::Plain, false, Cell::Bytes(b"0.33333334")),
            Some("0.333333".into())
        );
    }
}
