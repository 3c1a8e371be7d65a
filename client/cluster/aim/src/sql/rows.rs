//! Reads and changes the rows of an answer. Source: MariaDB Knowledge Base, "Result Set Packets".

use super::{SEQUENCE_AT, packet};
use crate::values::{HIDDEN, shown_value};
use plait_wire::mysql::follow::{HEADER_BYTES, packet_bytes};
use plait_wire::mysql::read::Fields;

const SHOWN_COLUMNS_MAX: usize = 4;
const NULL: u8 = 0xfb;
const EOF: u8 = 0xfe;
const UNSIGNED: u16 = 32;

// The types of columns.
const TINY: u8 = 1;
const SHORT: u8 = 2;
const LONG: u8 = 3;
const FLOAT: u8 = 4;
const DOUBLE: u8 = 5;
const TIMESTAMP: u8 = 7;
const LONGLONG: u8 = 8;
const INT24: u8 = 9;
const DATE: u8 = 10;
const DATETIME: u8 = 12;
const YEAR: u8 = 13;

/// The status of a Galera node outside the majority.
const NOT_READY: [(&str, &str); 4] = [
    ("wsrep_ready", "OFF"),
    ("wsrep_cluster_status", "non-Primary"),
    ("wsrep_local_state", "0"),
    ("wsrep_local_state_comment", "Initialized"),
];

pub(super) fn packets(mut answer: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || answer.split_off(..packet_bytes(answer)?))
}

struct Column {
    name: String,
    kind: u8,
    is_unsigned: bool,
}

impl Column {
    fn read(mut fields: Fields<'_>) -> Option<Column> {
        // The catalog, the database and two names of the table come first.
        let names: Vec<&[u8]> = (0..6).map(|_| fields.counted()).collect::<Option<_>>()?;
        let [kind, low, high, ..] = *fields.0.last_chunk::<6>()?;
        let name = String::from_utf8_lossy(&names[4..].join(&b' ')).into_owned();
        Some(Column { name, kind, is_unsigned: u16::from_le_bytes([low, high]) & UNSIGNED != 0 })
    }

    fn integer(&self, bytes: &[u8]) -> String {
        let is_negative = !self.is_unsigned && bytes.last() >= Some(&0x80);
        bytes.iter().rfold(-i128::from(is_negative), |sum, byte| sum << 8 | i128::from(*byte)).to_string()
    }

    fn binary(&self, row: &mut Fields<'_>) -> Option<String> {
        Some(match self.kind {
            TINY => self.integer(row.raw(1)?),
            SHORT | YEAR => self.integer(row.raw(2)?),
            LONG | INT24 => self.integer(row.raw(4)?),
            LONGLONG => self.integer(row.raw(8)?),
            FLOAT => f32::from_bits(row.u32()?).to_string(),
            DOUBLE => f64::from_bits(row.u64()?).to_string(),
            TIMESTAMP | DATE..=DATETIME => row.counted().map(|_| "<time>".to_owned())?,
            _ => String::from_utf8_lossy(row.counted()?).into_owned(),
        })
    }
}

/// The first values of an answer with so many `rows`.
pub(super) fn returned(answer: &[u8], rows: u64, is_binary: bool) -> Option<String> {
    if rows == 0 {
        return Some("no row".to_owned());
    }

    let mut payloads = packets(answer).map(|it| Fields(&it[HEADER_BYTES..]));
    let count = payloads.next()?.lenenc()? as usize;
    let columns =
        payloads.by_ref().take(count).map(|it| it.0.starts_with(b"\x03def").then(|| Column::read(it))?);
    let columns: Vec<Column> = columns.collect::<Option<_>>()?;
    let mut row = payloads.find(|it| it.0.first() != Some(&EOF))?;
    // A binary row begins with a zero, and with two unused bits before those of its NULLs.
    let nulls = if is_binary { &row.raw(1 + (count + 2).div_ceil(8))?[1..] } else { &[] };

    let mut shown = Vec::new();
    for (bit, column) in (2..).zip(&columns).take(SHOWN_COLUMNS_MAX) {
        let value = match is_binary {
            true if nulls[bit / 8] >> (bit % 8) & 1 == 1 => None,
            true => Some(column.binary(&mut row)?),
            false if row.0.first() == Some(&NULL) => row.u8().and(None),
            false => Some(String::from_utf8_lossy(row.counted()?).into_owned()),
        };
        // In a table of settings, an earlier value names this one.
        let is_hidden = shown.last().is_some_and(|last| last == HIDDEN);
        shown.push(if is_hidden { HIDDEN.to_owned() } else { shown_value(&column.name, value.as_deref()) });
    }
    shown.extend((count > SHOWN_COLUMNS_MAX || rows > 1).then(|| "…".to_owned()));
    Some(shown.join(", "))
}

/// The answer to SHOW STATUS as a node outside the majority gives it.
pub(super) fn not_ready(answer: &[u8]) -> Vec<u8> {
    let changed = |row: &[u8]| {
        let name = Fields(&row[HEADER_BYTES..]).counted()?;
        let (_, value) = NOT_READY.iter().find(|(known, _)| known.as_bytes() == name)?;
        Some(packet(
            row[SEQUENCE_AT],
            &[&[name.len() as u8], name, &[value.len() as u8], value.as_bytes()].concat(),
        ))
    };
    packets(answer).flat_map(|row| changed(row).unwrap_or_else(|| row.to_vec())).collect()
}
