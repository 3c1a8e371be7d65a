//! Encoding of rows, and validation of a row against its table's definition.
//!
//! A row is a list of tagged cells. So a write-set can carry single cells, and a row can be patched without
//! being decoded.
//! Invariant: equal rows have equal bytes. This is required because updates and deletes carry the hash of the
//! old row.

use crate::definition::{Column, ColumnType, Form, Members, TableDef};
use crate::error::Error;
use crate::value::{Decimal, Moment, Real, SCALE_MAX, Time, Value, convert, is_moment, json};
use plait_base::codec::{self, Reader, Writer};

const NULL: u8 = 0;
const INT: u8 = 1;
const TEXT: u8 = 2;
const BYTES: u8 = 3;
const UINT: u8 = 4;
const DEC: u8 = 5;
const DOUBLE: u8 = 6;
/// Tag for a decimal whose units do not fit 128 bits. Only columns of more than 38 digits have such values.
const WIDE: u8 = 7;

const WHOLE: &str = "a kept row was whole when it was applied";

pub fn encode(values: &[Value]) -> Vec<u8> {
    let length = |value: &Value| match value {
        Value::Text(text) => text.len() + 4,
        Value::Bytes(bytes) => bytes.len() + 4,
        _ => 12,
    };
    let mut w = Writer::with_capacity(values.iter().map(length).sum());
    values.iter().for_each(|value| push(&mut w, value));
    w.0
}

/// Appends one cell.
pub fn push(w: &mut Writer, value: &Value) {
    match value {
        Value::Null => w.u8(NULL),
        Value::Int(n) => w.u8(INT).varint(((n << 1) ^ (n >> 63)) as u64),
        Value::UInt(n) => w.u8(UINT).u64(*n),
        Value::Dec(n) => match n.units() {
            Some(units) => w.u8(DEC).u8(n.scale()).raw(&units.to_le_bytes()),
            None => w.u8(WIDE).u8(n.scale()).raw(&n.to_bytes()),
        },
        Value::Double(n) => w.u8(DOUBLE).u64(n.get().to_bits()),
        Value::Text(text) => w.u8(TEXT).str(text),
        Value::Bytes(bytes) => w.u8(BYTES).bytes(bytes),
    };
}

/// Reads one cell.
pub fn pull(r: &mut Reader<'_>) -> Result<Value, codec::Error> {
    Ok(match r.u8()? {
        NULL => Value::Null,
        INT => {
            let n = r.varint()?;
            Value::Int((n >> 1) as i64 ^ -((n & 1) as i64))
        }
        TEXT => Value::Text(r.str("a text cell")?.to_owned()),
        BYTES => Value::Bytes(r.bytes()?.to_vec()),
        UINT => Value::UInt(r.u64()?),
        DEC => {
            let scale = r.u8()?;
            let units = i128::from_le_bytes(r.raw(16)?.try_into().expect("sixteen bytes"));
            if scale > SCALE_MAX {
                return Err(codec::Error::Tag { what: "the scale of a decimal", tag: scale.into() });
            }
            Value::Dec(Decimal::new(units, scale))
        }
        WIDE => {
            let scale = r.u8()?;
            let n = Decimal::from_bytes(r.raw(Decimal::BYTES)?, scale);
            Value::Dec(n.ok_or(codec::Error::Tag { what: "a decimal", tag: scale.into() })?)
        }
        DOUBLE => {
            let bits = r.u64()?;
            let real = Real::new(f64::from_bits(bits));
            Value::Double(real.ok_or(codec::Error::Tag { what: "a double", tag: bits })?)
        }
        tag => return Err(codec::Error::Tag { what: "a cell", tag: tag.into() }),
    })
}

/// A cell that borrows its bytes from the row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cell<'a> {
    Null,
    Int(i64),
    UInt(u64),
    Dec(Decimal),
    Double(Real),
    /// The bytes of a text, which are valid UTF-8 in a stored row.
    Text(&'a [u8]),
    Bytes(&'a [u8]),
}

/// Reads one cell without copying it. It does not check that a text is UTF-8.
#[inline]
pub fn view<'a>(rest: &mut &'a [u8]) -> Result<Cell<'a>, codec::Error> {
    let mut r = Reader::new(rest);
    let cell = match r.u8()? {
        TEXT => Cell::Text(r.bytes()?),
        BYTES => Cell::Bytes(r.bytes()?),
        _ => match pull(&mut Reader::new(skip(rest)?))? {
            Value::Int(n) => Cell::Int(n),
            Value::UInt(n) => Cell::UInt(n),
            Value::Dec(n) => Cell::Dec(n),
            Value::Double(n) => Cell::Double(n),
            Value::Null => Cell::Null,
            Value::Text(_) | Value::Bytes(_) => unreachable!("these were looked for before"),
        },
    };
    if matches!(cell, Cell::Text(_) | Cell::Bytes(_)) {
        *rest = &rest[rest.len() - r.left()..];
    }
    Ok(cell)
}

/// Fills `ends` with the end offsets of the row's first `ends.len()` cells.
#[inline]
pub fn ends(row: &[u8], ends: &mut [u32]) {
    let mut rest = row;
    for end in ends {
        skip(&mut rest).expect("a kept row was whole when it was applied");
        *end = (row.len() - rest.len()) as u32;
    }
}

/// Skips one cell and returns its bytes. It does not check that a text is UTF-8.
#[inline]
fn skip<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], codec::Error> {
    let mut r = Reader::new(rest);
    match r.u8()? {
        NULL => {}
        INT => drop(r.varint()?),
        UINT | DOUBLE => drop(r.raw(8)?),
        DEC => drop(r.raw(17)?),
        WIDE => drop(r.raw(1 + Decimal::BYTES)?),
        TEXT | BYTES => drop(r.bytes()?),
        tag => return Err(codec::Error::Tag { what: "a cell", tag: tag.into() }),
    }
    let (cell, after) = rest.split_at(rest.len() - r.left());
    *rest = after;
    Ok(cell)
}

/// The encoded cells of a row.
#[inline]
pub fn cells(mut row: &[u8]) -> Result<Vec<&[u8]>, codec::Error> {
    let mut cells = Vec::with_capacity(8);
    while !row.is_empty() {
        cells.push(skip(&mut row)?);
    }
    Ok(cells)
}

pub fn decode(row: &[u8]) -> Result<Vec<Value>, codec::Error> {
    let mut r = Reader::new(row);
    let mut values = Vec::with_capacity(8);
    while r.left() > 0 {
        values.push(pull(&mut r)?);
    }
    Ok(values)
}

/// Decodes the `wanted` cells of a stored row into `cells`, and leaves the others as they are.
#[inline]
pub fn pick(mut row: &[u8], wanted: &[bool], cells: &mut [Value]) {
    for (wanted, cell) in wanted.iter().zip(cells) {
        if *wanted { take(&mut row, cell) } else { _ = skip(&mut row).expect(WHOLE) }
    }
}

/// Decodes the first cell of a stored row, and moves `row` behind it. A text reuses the memory of the one in `cell`.
#[inline]
pub fn take(row: &mut &[u8], cell: &mut Value) {
    let mut r = Reader::new(row);
    match (row[0], cell) {
        (INT, Value::Int(cell)) => {
            let n = r.u8().and_then(|_| r.varint()).expect(WHOLE);
            *cell = (n >> 1) as i64 ^ -((n & 1) as i64);
        }
        (TEXT, Value::Text(cell)) => r.u8().and_then(|_| r.str("a text cell")).expect(WHOLE).clone_into(cell),
        (_, cell) => *cell = pull(&mut r).expect(WHOLE),
    }
    *row = &row[row.len() - r.left()..];
}

/// The cells of a stored row without those of its hidden columns.
pub fn visible<'r>(row: &'r [u8], info: &crate::TableInfo) -> &'r [u8] {
    let (mut rest, count) = (row, info.def.visible().len());
    if count == info.heads.len() {
        return row;
    }
    (0..count).for_each(|_| _ = skip(&mut rest).expect(WHOLE));
    &row[..row.len() - rest.len()]
}

/// Decodes a stored row, which is always valid.
pub fn kept(row: &[u8]) -> Vec<Value> {
    decode(row).expect("a kept row was whole when it was applied")
}

/// Decodes one cell of a stored row.
pub fn cell(row: &[u8], at: usize) -> Value {
    let mut rest = row;
    for _ in 0..at {
        skip(&mut rest).expect("a kept row was whole when it was applied");
    }
    pull(&mut Reader::new(rest)).expect("a kept row has a cell for each column")
}

/// Returns whether `row` consists of exactly `columns` valid cells.
pub fn whole(mut row: &[u8], columns: usize) -> bool {
    let readable = |cell: &[u8]| cell[0] != TEXT || Reader::new(&cell[1..]).str("a text cell").is_ok();
    (0..columns).all(|_| skip(&mut row).is_ok_and(readable)) && row.is_empty()
}

/// Positions and bytes of the cells in which `new` differs from `old`.
pub fn diff<'a>(old: &[u8], new: &'a [u8]) -> Vec<(usize, &'a [u8])> {
    let (old, new) = (cells(old).expect("a kept row is whole"), cells(new).expect("an encoded row is whole"));
    new.into_iter().enumerate().filter(|(at, cell)| old.get(*at) != Some(cell)).collect()
}

/// Returns the row with some cells replaced. `changes` must be sorted by position. Returns `None` if the
/// changes do not fit the row.
pub fn patch<'a>(old: &[u8], changes: impl Iterator<Item = (usize, &'a [u8])>) -> Option<Vec<u8>> {
    let mut cells = cells(old).ok()?;
    let mut bytes = old.len();
    for (at, cell) in changes {
        let place = cells.get_mut(at)?;
        bytes += cell.len();
        *place = cell;
    }
    let mut row = Vec::with_capacity(bytes);
    cells.iter().for_each(|cell| row.extend_from_slice(cell));
    Some(row)
}

/// Hashes a row. Updates and deletes carry this hash to detect a corrupt node. It guards against faults, not
/// attackers, so a fast function is enough. Each step is reversible, so two rows that differ in only one word
/// never have the same hash.
pub fn hash(row: &[u8]) -> u64 {
    row.chunks(8).fold(row.len() as u64, |hash, chunk| {
        let mut word = [0; 8];
        word[..chunk.len()].copy_from_slice(chunk);
        (hash.rotate_left(23) ^ u64::from_le_bytes(word)).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    })
}

/// Checks whether a row is allowed in a table: number of cells, types, ranges, lengths, NULLs. An auto-increment column
/// must have its id already.
pub fn check(table: &TableDef, row: &[Value]) -> Result<(), Error> {
    if row.len() != table.columns.len() {
        return Err(Error::Sql {
            code: 1136,
            state: "21S01",
            message: format!(
                "column count doesn't match value count: table {} has {} columns, the row has {} values",
                table.name,
                table.columns.len(),
                row.len()
            ),
        });
    }
    table.columns.iter().zip(row).try_for_each(|(column, value)| fits(column, value))
}

/// Checks whether a value is allowed in a column.
pub fn fits(column: &Column, value: &Value) -> Result<(), Error> {
    let bad = |kind| {
        Err(Error::BadValue {
            kind,
            value: value.to_string().chars().take(64).collect(),
            column: column.name.clone(),
        })
    };
    match (column.kind, value) {
        (_, Value::Null) if column.nullable => Ok(()),
        (_, Value::Null) => Err(Error::NotNull { column: column.name.clone() }),
        _ if !in_range(column, value) => Err(Error::OutOfRange { column: column.name.clone() }),
        (ColumnType::Int { bits }, Value::Int(n)) => {
            let spare = 64 - u32::from(bits.clamp(1, 64));
            if (n << spare) >> spare == *n {
                Ok(())
            } else {
                Err(Error::OutOfRange { column: column.name.clone() })
            }
        }
        (ColumnType::UInt { bits }, Value::Int(n)) => {
            let fits = u64::try_from(*n).is_ok_and(|n| bits >= 64 || n >> bits == 0);
            if fits { Ok(()) } else { Err(Error::OutOfRange { column: column.name.clone() }) }
        }
        (ColumnType::UInt { bits: 64 }, Value::UInt(_)) => Ok(()),
        (ColumnType::UInt { .. }, Value::UInt(_)) => Err(Error::OutOfRange { column: column.name.clone() }),
        (ColumnType::Decimal { digits, scale }, Value::Dec(n)) if n.scale() == scale => {
            if n.has_at_most(digits) {
                Ok(())
            } else {
                Err(Error::OutOfRange { column: column.name.clone() })
            }
        }
        (ColumnType::Decimal { .. }, _) => bad("decimal"),
        (ColumnType::Double | ColumnType::Float, Value::Double(_)) => Ok(()),
        (ColumnType::Double | ColumnType::Float, _) => bad("double"),
        (kind, Value::Text(text)) if is_moment(kind) => {
            // A date in a different format would sort incorrectly in an index.
            let kept = match kind.is_time() {
                true => Time::read(text).map(|(time, _)| time.clamped().text(kind.fraction())),
                false => Moment::read_any(text).and_then(|(moment, _)| moment.kept(kind)),
            };
            if kept.as_ref() == Some(text) { Ok(()) } else { bad("datetime") }
        }
        (
            ColumnType::Date
            | ColumnType::Time
            | ColumnType::PreciseTime { .. }
            | ColumnType::DateTime { .. }
            | ColumnType::Timestamp { .. },
            _,
        ) => bad("datetime"),
        (ColumnType::Int { .. } | ColumnType::UInt { .. }, _) => bad("integer"),
        (ColumnType::Text { .. }, Value::Text(text)) if column.members.is_some() => {
            let members = column.members.as_ref().expect("it has some");
            let kept = members.kept(text).filter(|kept| kept == text);
            // Without strict mode, an ENUM stores the empty text for an invalid value.
            if kept.is_some() || text.is_empty() { Ok(()) } else { Err(Members::misfit(column)) }
        }
        (ColumnType::Text { .. }, Value::Text(text)) if column.form == Form::Json => {
            json::validate(text).map_err(|why| convert::not_json(column, &why))
        }
        (ColumnType::Text { .. }, Value::Text(text)) if column.collation.charset().misfit(text).is_some() => {
            bad("string")
        }
        // A CHAR is stored without trailing blanks.
        (ColumnType::Text { .. }, Value::Text(text)) if column.form == Form::Fixed && text.ends_with(' ') => {
            bad("string")
        }
        (ColumnType::Text { chars_max }, Value::Text(text)) => {
            // Counting characters is slow, and a text never has more characters than bytes.
            if text.len() <= chars_max as usize || text.chars().count() <= chars_max as usize {
                Ok(())
            } else {
                Err(Error::TooLong { column: column.name.clone() })
            }
        }
        (ColumnType::Text { .. }, _) => bad("string"),
        (ColumnType::Bytes { .. }, Value::Bytes(bytes)) if matches!(column.form, Form::Geometry { shape, srid } if !crate::value::geometry::is_valid(bytes, shape, srid)) =>
        {
            let message = "Cannot get geometry object from data you send to the GEOMETRY field".into();
            Err(Error::Sql { code: 1416, state: "22003", message })
        }
        (ColumnType::Bytes { bytes_max }, Value::Bytes(bytes))
            if column.form == Form::Fixed && bytes.len() < bytes_max as usize =>
        {
            bad("binary")
        }
        (ColumnType::Bytes { bytes_max }, Value::Bytes(bytes)) => {
            if bytes.len() <= bytes_max as usize {
                Ok(())
            } else {
                Err(Error::TooLong { column: column.name.clone() })
            }
        }
        (ColumnType::Bytes { .. }, _) => bad("binary"),
    }
}

/// Checks the limits of YEAR, BIT and unsigned fractions, which are narrower than those of their stored type.
#[inline]
fn in_range(column: &Column, value: &Value) -> bool {
    match (column.form, value) {
        (Form::Year, Value::Int(n)) => matches!(n, 0 | 1901..=2155),
        (Form::Bit(bits @ ..64), Value::Int(n)) => n >> bits == 0,
        (Form::Bit(..64), Value::UInt(_)) => false,
        (_, Value::Dec(n)) => !column.unsigned || !n.is_negative(),
        (_, Value::Double(n)) => !column.unsigned || n.get() >= 0.0,
        _ => true,
    }
}

/// Like [`fits`], by the rules of disk format 7. It has no zero dates, no durations beyond one day, and no empty
/// value of an ENUM.
pub(crate) fn fitted(column: &Column, value: &Value) -> Result<(), Error> {
    fits(column, value)?;
    match (value, &column.members) {
        (Value::Text(text), _) if is_moment(column.kind) && Moment::parse(text, column.kind).is_none() => {
            Err(Error::BadValue { kind: "datetime", value: text.clone(), column: column.name.clone() })
        }
        (Value::Text(text), Some(members)) if members.kept(text).is_none() => Err(Members::misfit(column)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn value() -> impl Strategy<Value = Value> {
        prop_oneof![
            Just(Value::Null),
            any::<i64>().prop_map(Value::Int),
            (i64::MAX as u64 + 1..).prop_map(Value::UInt),
            any::<i64>().prop_map(|n| Value::Dec(Decimal::new(n.into(), 3))),
            proptest::num::f64::NORMAL.prop_map(|n| Value::Double(Real::new(n).expect("it is a number"))),
            ".{0,20}".prop_map(Value::Text),
            any::<Vec<u8>>().prop_map(Value::Bytes),
        ]
    }

    #[test]
    fn a_text_that_is_not_utf8_makes_no_whole_row() {
        let row = encode(&[Value::Int(1), Value::Text("ab".into())]);
        assert!(whole(&row, 2) && !whole(&row, 1));
        let mut bad = row;
        *bad.last_mut().unwrap() = 0xff;
        assert!(!whole(&bad, 2));
    }

    #[test]
    fn picked_cells_are_those_asked_for() {
        let row = encode(&[Value::Int(1), Value::Text("ab".into()), Value::Null, Value::Int(-7)]);
        let next = encode(&[Value::Int(2), Value::Text("c".into()), Value::Null, Value::Int(-8)]);
        let mut cells = vec![Value::Null; 4];
        pick(&row, &[false, true], &mut cells);
        assert_eq!(cells, [Value::Null, "ab".into(), Value::Null, Value::Null]);
        pick(&next, &[true, true, true], &mut cells);
        assert_eq!(cells, [Value::Int(2), "c".into(), Value::Null, Value::Null]);
        pick(&row, &[true, false, false, true], &mut cells);
        assert_eq!(cells, [Value::Int(1), "c".into(), Value::Null, Value::Int(-7)]);
    }

    proptest! {
        #[test]
        fn a_row_comes_back(row in proptest::collection::vec(value(), 0..6)) {
            let bytes = encode(&row);
            prop_assert!(whole(&bytes, row.len()));
            let (mut places, mut from) = (vec![0; row.len()], 0);
            ends(&bytes, &mut places);
            for (at, value) in row.iter().enumerate() {
                prop_assert_eq!(&cell(&bytes, at), value);
                prop_assert_eq!(&decode(&bytes[from..places[at] as usize]), &Ok(vec![value.clone()]));
                from = places[at] as usize;
            }
            prop_assert_eq!(decode(&bytes), Ok(row));
        }

        #[test]
        fn the_difference_makes_the_new_row_from_the_old(
            pairs in proptest::collection::vec((value(), value(), any::<bool>()), 1..6),
        ) {
            let old: Vec<Value> = pairs.iter().map(|(a, _, _)| a.clone()).collect();
            let new: Vec<Value> = pairs.iter().map(|(a, b, same)| if *same { a } else { b }.clone()).collect();
            let (old, new) = (encode(&old), encode(&new));
            let changes = diff(&old, &new);
            prop_assert_eq!(patch(&old, changes.iter().copied()), Some(new.clone()));
            prop_assert_eq!(changes.is_empty(), old == new);
        }

        #[test]
        fn one_bit_changes_the_hash(mut row in proptest::collection::vec(any::<u8>(), 1..200), at: usize) {
            let before = hash(&row);
            let at = at % (row.len() * 8);
            row[at / 8] ^= 1 << (at % 8);
            prop_assert_ne!(before, hash(&row));
        }

        #[test]
        fn no_bytes_panic_the_decoder(bytes: Vec<u8>) {
            let _ = decode(&bytes);
            let _ = cells(&bytes);
        }
    }

    #[test]
    fn an_integer_must_fit_its_bits() {
        let column = |bits| Column {
            name: "c".into(),
            kind: ColumnType::Int { bits },
            nullable: false,
            ..Column::default()
        };
        for (bits, most) in [(8, 127), (16, 32_767), (24, 8_388_607), (32, 2_147_483_647), (64, i64::MAX)] {
            assert_eq!(fits(&column(bits), &Value::Int(most)), Ok(()));
            assert_eq!(fits(&column(bits), &Value::Int(-most - 1)), Ok(()));
            if bits < 64 {
                assert_eq!(
                    fits(&column(bits), &Value::Int(most + 1)),
                    Err(Error::OutOfRange { column: "c".into() })
                );
                assert_eq!(
                    fits(&column(bits), &Value::Int(-most - 2)),
                    Err(Error::OutOfRange { column: "c".into() })
                );
            }
        }
    }

    #[test]
    fn text_is_counted_in_characters_and_bytes_in_bytes() {
        let text = Column {
            name: "c".into(),
            kind: ColumnType::Text { chars_max: 2 },
            nullable: true,
            ..Column::default()
        };
        assert_eq!(fits(&text, &"éé".into()), Ok(()));
        assert_eq!(fits(&text, &"abc".into()), Err(Error::TooLong { column: "c".into() }));
        assert_eq!(fits(&text, &Value::Null), Ok(()));
        assert!(matches!(fits(&text, &Value::Int(1)), Err(Error::BadValue { kind: "string", .. })));
    }
}
