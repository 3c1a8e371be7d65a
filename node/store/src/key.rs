//! Keys: values encoded so that the bytes sort in the same order as the values.
//!
//! Each value is encoded as a type tag followed by the value's bytes. Keys that begin with the same values
//! also begin with the same bytes, so they form one contiguous range.
//! Invariant: `a < b` as lists of [`Value`]s if and only if `encode(a) < encode(b)`.
//! [`push`] orders text as `utf8mb4_bin` does: byte by byte, ignoring trailing blanks. [`push_as`] stores the
//! weights of a collation instead, so such a key does not give the text back. Zero bytes are escaped as in Orderly
//! and in MyRocks' "memcomparable" format.

use crate::collation::Collation;
use crate::definition::{Column, ColumnType, Form};
use crate::value::{Decimal, Real, Value};
use plait_base::codec::{Error, Reader};
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt::{self, Write as _};
use std::ops::Deref;

const NULL: u8 = 0;
const INT: u8 = 1;
pub(crate) const TEXT: u8 = 2;
pub(crate) const BYTES: u8 = 3;
/// Tag for an unsigned integer that is too large for the `INT` encoding.
const UINT: u8 = 4;
const DEC: u8 = 5;
const DOUBLE: u8 = 6;
/// Tag for the weights of a text, if they are not characters.
pub(crate) const WEIGHTS: u8 = 7;
/// The end of a text or byte string. It sorts below any further content, so a prefix sorts first.
pub(crate) const END: [u8; 2] = [0, 1];
/// A byte greater than every tag. Appending it to a prefix gives an upper bound for all keys with that
/// prefix.
const PAST: u8 = 0xff;

/// Maximum length of a key that is stored inline, in bytes. A key of one integer column takes nine bytes.
const INLINE: usize = 22;

/// An encoded key. Short keys are stored inline, so comparisons in a tree lookup need not follow a pointer.
#[derive(Clone)]
pub struct Key(Repr);

#[derive(Clone)]
enum Repr {
    Here { len: u8, bytes: [u8; INLINE] },
    There(Box<[u8]>),
}

impl From<&[u8]> for Key {
    #[inline]
    fn from(key: &[u8]) -> Key {
        if key.len() > INLINE {
            return Key(Repr::There(key.into()));
        }
        let mut bytes = [0; INLINE];
        bytes[..key.len()].copy_from_slice(key);
        Key(Repr::Here { len: key.len() as u8, bytes })
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&show(self))
    }
}

impl Deref for Key {
    type Target = [u8];
    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Repr::Here { len, bytes } => &bytes[..usize::from(*len)],
            Repr::There(bytes) => bytes,
        }
    }
}

impl Borrow<[u8]> for Key {
    #[inline]
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Key) -> bool {
        **self == **other
    }
}

impl Eq for Key {}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Key) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Key {
    #[inline]
    fn cmp(&self, other: &Key) -> Ordering {
        let (Repr::Here { len: m, bytes: a }, Repr::Here { len: n, bytes: b }) = (&self.0, &other.0) else {
            return (**self).cmp(&**other);
        };
        // The bytes behind a key are zero, so of two keys that agree in all bytes the shorter one comes first.
        let head = |bytes: &[u8; INLINE]| u128::from_be_bytes(*bytes.first_chunk().expect("it is longer"));
        let tail = |bytes: &[u8; INLINE]| u64::from_be_bytes(*bytes.last_chunk().expect("it is longer"));
        head(a).cmp(&head(b)).then_with(|| (tail(a), m).cmp(&(tail(b), n)))
    }
}

/// Maximum length of an encoded key, in bytes. InnoDB has the same limit.
pub const KEY_BYTES_MAX: usize = 3072;

pub fn encode(values: &[Value]) -> Vec<u8> {
    let mut out = Vec::with_capacity(values.len() * 10);
    values.iter().for_each(|value| push(&mut out, value));
    out
}

/// Appends one value to a key.
pub fn push(out: &mut Vec<u8>, value: &Value) {
    match value {
        Value::Null => out.push(NULL),
        Value::Int(n) => {
            out.push(INT);
            out.extend_from_slice(&((*n as u64) ^ (1 << 63)).to_be_bytes());
        }
        Value::UInt(n) => {
            out.push(UINT);
            out.extend_from_slice(&n.to_be_bytes());
        }
        Value::Dec(n) => {
            out.push(DEC);
            n.push_sortable(out);
            out.push(n.scale());
        }
        Value::Double(n) => {
            out.push(DOUBLE);
            out.extend_from_slice(&n.sortable().to_be_bytes());
        }
        Value::Text(text) => push_text(out, text),
        Value::Bytes(bytes) => push_bytes(out, bytes),
    }
}

/// Appends one value to a key. A text is ordered by `collation`.
#[inline]
pub fn push_as(out: &mut Vec<u8>, value: &Value, collation: Collation) {
    match value {
        Value::Text(text) => collation.push_key(out, text),
        other => push(out, other),
    }
}

/// Removes trailing blanks for comparison. MySQL pads the shorter text with blanks instead. The results
/// differ only for characters that sort below the blank.
#[inline]
pub fn padded(text: &str) -> &str {
    text.trim_end_matches(' ')
}

#[inline]
pub fn push_text(out: &mut Vec<u8>, text: &str) {
    push_text_bytes(out, text.as_bytes());
}

/// Like [`push_text`], but takes the text as bytes.
#[inline]
pub fn push_text_bytes(out: &mut Vec<u8>, text: &[u8]) {
    let end = text.iter().rposition(|byte| *byte != b' ').map_or(0, |at| at + 1);
    escaped(out, TEXT, &text[..end]);
}

#[inline]
pub fn push_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    escaped(out, BYTES, bytes);
}

fn escaped(out: &mut Vec<u8>, tag: u8, bytes: &[u8]) {
    open(out, tag, bytes);
    out.extend_from_slice(&END);
}

/// Appends a string without its [`END`].
#[inline]
pub(crate) fn open(out: &mut Vec<u8>, tag: u8, bytes: &[u8]) {
    out.reserve(bytes.len() + 3);
    out.push(tag);
    push_escaped(out, bytes);
}

/// Appends bytes, with each zero byte as `00 ff`.
#[inline]
pub(crate) fn push_escaped(out: &mut Vec<u8>, bytes: &[u8]) {
    // Fast path: most texts contain no zero byte, and checking is cheap.
    if !bytes.contains(&0) {
        out.extend_from_slice(bytes);
        return;
    }
    let mut parts = bytes.split(|byte| *byte == 0);
    out.extend_from_slice(parts.next().expect("there is a first part, be it empty"));
    for part in parts {
        out.extend_from_slice(&[0, 0xff]);
        out.extend_from_slice(part);
    }
}

pub fn decode(key: &[u8]) -> Result<Vec<Value>, Error> {
    let mut r = Reader::new(key);
    let mut values = Vec::new();
    while r.left() > 0 {
        values.push(match r.u8()? {
            NULL => Value::Null,
            INT => Value::Int(
                (u64::from_be_bytes(r.raw(8)?.try_into().expect("eight bytes")) ^ (1 << 63)) as i64,
            ),
            TEXT => Value::Text(String::from_utf8(unescaped(&mut r)?).map_err(|_| Error::Text("a key"))?),
            BYTES => Value::Bytes(unescaped(&mut r)?),
            UINT => Value::UInt(u64::from_be_bytes(r.raw(8)?.try_into().expect("eight bytes"))),
            DEC => {
                let bytes = r.raw(Decimal::sortable_length(&key[key.len() - r.left()..]))?;
                let scale = r.u8()?;
                let bad = Error::Tag { what: "a decimal in a key", tag: scale.into() };
                Value::Dec(Decimal::sorted(bytes, scale).ok_or(bad)?)
            }
            DOUBLE => {
                let bits = u64::from_be_bytes(r.raw(8)?.try_into().expect("eight bytes"));
                Value::Double(Real::sorted(bits).ok_or(Error::Tag { what: "a double in a key", tag: bits })?)
            }
            tag => return Err(Error::Tag { what: "a key's part", tag: tag.into() }),
        });
    }
    Ok(values)
}

/// Returns whether [`take`] gets the values of this column back. A key lacks the case and the trailing blanks that the
/// collation ignores.
pub fn gives_back(column: &Column) -> bool {
    let order = column.order();
    match column.kind {
        ColumnType::Text { .. } => {
            order.is_bytewise() && order != Collation::BINARY && (!order.pads() || column.form == Form::Fixed)
        }
        kind => !kind.is_time(),
    }
}

/// Moves `key` behind its first value, and decodes that into `cell` if there is one. A text reuses the memory of the one
/// in `cell`.
#[inline]
pub fn take(key: &mut &[u8], cell: Option<&mut Value>) {
    const WHOLE: &str = "a stored key has all its values";
    let part;
    (part, *key) = key.split_at(if key[0] == INT { 9 } else { length(key, 1).expect(WHOLE) });
    match (part, cell) {
        (_, None) => {}
        ([INT, bytes @ ..], Some(cell)) => {
            *cell = Value::Int((u64::from_be_bytes(bytes.try_into().expect(WHOLE)) ^ (1 << 63)) as i64)
        }
        ([TEXT, bytes @ .., _, _], Some(Value::Text(cell))) if !bytes.contains(&0) => {
            std::str::from_utf8(bytes).expect(WHOLE).clone_into(cell)
        }
        (_, Some(cell)) => *cell = decode(part).ok().and_then(|mut values| values.pop()).expect(WHOLE),
    }
}

/// Length in bytes of the first `count` values of a key; `None` if it has fewer values.
pub fn length(key: &[u8], count: usize) -> Option<usize> {
    let mut at = 0;
    for _ in 0..count {
        at += match *key.get(at)? {
            NULL => 1,
            INT | UINT | DOUBLE => 9,
            DEC => 2 + Decimal::sortable_length(&key[at + 1..]),
            TEXT | BYTES | WEIGHTS => {
                let mut end = at + 1;
                loop {
                    end += key.get(end..)?.iter().position(|byte| *byte == 0)? + 2;
                    if *key.get(end - 1)? == 1 {
                        break end - at;
                    }
                }
            }
            _ => return None,
        };
    }
    (at <= key.len()).then_some(at)
}

fn unescaped(r: &mut Reader<'_>) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    loop {
        match r.u8()? {
            0 => match r.u8()? {
                1 => return Ok(bytes),
                0xff => bytes.push(0),
                tag => return Err(Error::Tag { what: "an escape in a key", tag: tag.into() }),
            },
            byte => bytes.push(byte),
        }
    }
}

/// The smallest key greater than `key`.
pub fn after(key: &[u8]) -> Vec<u8> {
    let mut next = Vec::with_capacity(key.len() + 1);
    next.extend_from_slice(key);
    next.push(0);
    next
}

/// The exclusive upper bound of all keys that begin with `prefix`. So `k > prefix` is the range
/// `past(prefix)..`, and `k = prefix…` is the range `prefix .. past(prefix)`.
pub fn past(prefix: &[u8]) -> Vec<u8> {
    let mut end = Vec::with_capacity(prefix.len() + 1);
    end.extend_from_slice(prefix);
    push_past(&mut end);
    end
}

/// Returns whether `end` is [`past`] of `prefix`.
pub fn is_past(end: &[u8], prefix: &[u8]) -> bool {
    end.strip_prefix(prefix) == Some(&[PAST])
}

/// Returns whether one of the encoded values is NULL.
pub fn has_null(mut key: &[u8]) -> bool {
    while let Some(end) = length(key, 1).filter(|_| key[0] != NULL) {
        key = &key[end..];
    }
    key.first() == Some(&NULL)
}

/// Like [`past`], but modifies `prefix` in place.
pub fn push_past(prefix: &mut Vec<u8>) {
    prefix.push(PAST);
}

/// Formats a key as in MySQL's duplicate-entry error: `7` or `7-blue`. A key that does not decode is shown in
/// hexadecimal.
pub fn show(key: &[u8]) -> String {
    match decode(key) {
        Ok(values) => values.iter().map(Value::to_string).collect::<Vec<_>>().join("-"),
        Err(_) => key.iter().fold(String::from("0x"), |mut out, byte| {
            let _ = write!(out, "{byte:02x}");
            out
        }),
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
            (-3..3_i64).prop_map(Value::Int),
            (i64::MAX as u64 + 1..).prop_map(Value::UInt),
            any::<i64>().prop_map(|n| Value::Dec(Decimal::new(n.into(), 3))),
            proptest::num::f64::NORMAL.prop_map(|n| Value::Double(Real::new(n).expect("it is a number"))),
            // Generates no trailing blanks, because keys do not store them.
            "([\\x00ab ]{0,3}[\\x00ab])?".prop_map(Value::Text),
            proptest::collection::vec(prop_oneof![Just(0_u8), Just(1), Just(0xff), any::<u8>()], 0..4)
                .prop_map(Value::Bytes),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]

        #[test]
        fn bytes_are_ordered_as_the_values_are(
            a in proptest::collection::vec(value(), 0..4),
            b in proptest::collection::vec(value(), 0..4),
        ) {
            prop_assert_eq!(encode(&a).cmp(&encode(&b)), a.cmp(&b));
        }

        #[test]
        fn short_and_long_keys_are_ordered_as_their_bytes(
            start in proptest::collection::vec(0..2_u8, 0..24),
            ends in proptest::array::uniform2(proptest::collection::vec(0..2_u8, 0..4)),
        ) {
            let [a, b] = ends.map(|end| [&start[..], &end].concat());
            prop_assert_eq!(Key::from(&a[..]).cmp(&Key::from(&b[..])), a.cmp(&b));
        }

        #[test]
        fn a_key_comes_back(values in proptest::collection::vec(value(), 0..4)) {
            let (key, mut cell) = (encode(&values), Value::Null);
            let mut rest = &key[..];
            for value in &values {
                take(&mut rest, Some(&mut cell));
                prop_assert_eq!(&cell, value);
            }
            prop_assert_eq!(decode(&key), Ok(values));
        }

        #[test]
        fn a_prefix_ends_where_its_keys_end(
            prefix in proptest::collection::vec(value(), 0..3),
            key in proptest::collection::vec(value(), 0..4),
        ) {
            let (lo, key_bytes) = (encode(&prefix), encode(&key));
            let within = lo <= key_bytes && key_bytes < past(&lo);
            prop_assert_eq!(within, key.starts_with(&prefix));
            prop_assert!(key_bytes < after(&key_bytes));
            prop_assert_eq!(length(&[lo.clone(), key_bytes].concat(), prefix.len()), Some(lo.len()));
        }

        #[test]
        fn no_bytes_panic_the_decoder(bytes: Vec<u8>) {
            let _ = decode(&bytes);
            let _ = show(&bytes);
        }
    }
}
