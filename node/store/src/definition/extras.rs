//! The encoding of the fields of a definition that disk format 7 does not have.
//!
//! Each field that differs from its default is one *extra*: a tag, the position of its column or key, and its value.
//! Invariant: a definition without extras has the bytes that it had in format 7.

use super::{Clock, Event, Generated, TableDef, Trigger};
use crate::collation::Collation;
use crate::fulltext::Parser;
use crate::value::Zone;
use crate::value::convert::Mode;
use plait_base::Wall;
use plait_base::codec::{Error, Reader, Writer};

const END: u8 = 0;
const TABLE_COLLATION: u8 = 1;
const MODE: u8 = 2;
const TRIGGER: u8 = 3;
const FULLTEXT: u8 = 4;
const COLLATION: u8 = 5;
const DEFAULT_EXPR: u8 = 6;
const GENERATED: u8 = 7;
const SIGN: u8 = 8;
const DEFINER: u8 = 9;
// The following are written only once a cluster has agreed on version 2 of the rules.
const TRIGGER_COLLATIONS: u8 = 10;
const HIDDEN: u8 = 11;
const PRIMARY_PART: u8 = 12;
const RESTARTS_IDS: u8 = 13;
// The following are written only once a cluster has agreed on version 3.
const CLOCK: u8 = 14;
const REBUILDS: u8 = 15;
// The following is written only once a cluster has agreed on version 4.
const NUMBERS_ZEROS: u8 = 16;
// The following are written only once a cluster has agreed on version 7.
const NGRAMS: u8 = 17;
const IMPLICIT: u8 = 18;

/// Maximum distance of a statement's time from 1970, in microseconds. Sums with such a time do not overflow.
const NOW_MAX: u64 = 1 << 60;

/// Encodes the extras of a definition. The result is empty if there are none.
pub fn encode(def: &TableDef) -> Vec<u8> {
    let mut w = Writer::new();
    if def.collation != Collation::default() {
        w.u8(TABLE_COLLATION).u16(def.collation.id());
    }
    if let Some(mode) = def.mode {
        w.u8(MODE).bool(mode.strict).bool(mode.zero_date).bool(mode.zero_in_date).bool(mode.invalid_dates);
    }
    if !def.definer.is_empty() || def.invoker {
        w.u8(DEFINER).str(&def.definer).bool(def.invoker);
    }
    if def.restarts_ids {
        w.u8(RESTARTS_IDS);
    }
    if let Some(clock) = &def.clock {
        clock.zone.encode(w.u8(CLOCK).i64(clock.now.0));
    }
    if def.numbers_zeros {
        w.u8(NUMBERS_ZEROS);
    }
    if def.rebuilds {
        w.u8(REBUILDS);
    }
    for (prefix, desc) in &def.primary_parts {
        w.u8(PRIMARY_PART).u32(*prefix).bool(*desc);
    }
    for (at, trigger) in (0..).zip(&def.triggers) {
        w.u8(TRIGGER).str(&trigger.name).bool(trigger.before).u8(trigger.event as u8);
        w.str(&trigger.body).str(&trigger.definer).str(&trigger.sql_mode);
        if let Some([literals, variables]) = trigger.collations {
            w.u8(TRIGGER_COLLATIONS).varint(at).u16(literals.id()).u16(variables.id());
        }
    }
    for (at, index) in (0..).zip(&def.indexes).filter(|(_, index)| index.fulltext) {
        w.u8(FULLTEXT).varint(at);
        if index.parser == Parser::Ngrams {
            w.u8(NGRAMS).varint(at);
        }
    }
    for (at, _) in (0..).zip(&def.indexes).filter(|(_, index)| index.is_implicit) {
        w.u8(IMPLICIT).varint(at);
    }
    for (at, column) in (0..).zip(&def.columns) {
        if column.collation != Collation::default() {
            w.u8(COLLATION).varint(at).u16(column.collation.id());
        }
        if let Some(text) = &column.default_expr {
            w.u8(DEFAULT_EXPR).varint(at).str(text);
        }
        if let Some(generated) = &column.generated {
            w.u8(GENERATED).varint(at).str(&generated.text).bool(generated.stored);
        }
        if column.hidden {
            w.u8(HIDDEN).varint(at);
        }
        if column.unsigned || column.zerofill {
            w.u8(SIGN).varint(at).bool(column.unsigned).bool(column.zerofill);
        }
    }
    if !w.0.is_empty() {
        w.u8(END);
    }
    w.0
}

/// Reads extras into a definition.
pub fn decode(r: &mut Reader<'_>, def: &mut TableDef) -> Result<(), Error> {
    loop {
        match r.u8()? {
            END => return Ok(()),
            TABLE_COLLATION => def.collation = collation(r)?,
            MODE => {
                let (strict, zero_date) = (r.bool()?, r.bool()?);
                def.mode =
                    Some(Mode { strict, zero_date, zero_in_date: r.bool()?, invalid_dates: r.bool()? });
            }
            DEFINER => (def.definer, def.invoker) = (text(r)?, r.bool()?),
            TRIGGER => def.triggers.push(trigger(r)?),
            TRIGGER_COLLATIONS => {
                let trigger = one(r, &mut def.triggers)?;
                trigger.collations = Some([collation(r)?, collation(r)?]);
            }
            HIDDEN => one(r, &mut def.columns)?.hidden = true,
            PRIMARY_PART => def.primary_parts.push((r.u32()?, r.bool()?)),
            RESTARTS_IDS => def.restarts_ids = true,
            CLOCK => def.clock = Some(clock(r)?),
            NUMBERS_ZEROS => def.numbers_zeros = true,
            REBUILDS => def.rebuilds = true,
            FULLTEXT => one(r, &mut def.indexes)?.fulltext = true,
            IMPLICIT => one(r, &mut def.indexes)?.is_implicit = true,
            NGRAMS => one(r, &mut def.indexes)?.parser = Parser::Ngrams,
            COLLATION => {
                let column = one(r, &mut def.columns)?;
                column.collation = collation(r)?;
            }
            DEFAULT_EXPR => {
                let column = one(r, &mut def.columns)?;
                column.default_expr = Some(text(r)?);
            }
            GENERATED => {
                let column = one(r, &mut def.columns)?;
                column.generated = Some(Generated { text: text(r)?, stored: r.bool()? });
            }
            SIGN => {
                let column = one(r, &mut def.columns)?;
                (column.unsigned, column.zerofill) = (r.bool()?, r.bool()?);
            }
            tag => return Err(Error::Tag { what: "a field of a definition", tag: tag.into() }),
        }
    }
}

/// Reads a position, and returns the column or key there.
fn one<'l, T>(r: &mut Reader<'_>, list: &'l mut [T]) -> Result<&'l mut T, Error> {
    let (got, max) = (r.varint()?, list.len() as u64);
    list.get_mut(got as usize).ok_or(Error::TooLarge { what: "a position in a definition", got, max })
}

fn text(r: &mut Reader<'_>) -> Result<String, Error> {
    r.str("a text of a definition").map(str::to_owned)
}

fn collation(r: &mut Reader<'_>) -> Result<Collation, Error> {
    let id = r.u16()?;
    Collation::of_id(id).ok_or(Error::Tag { what: "a collation", tag: id.into() })
}

fn clock(r: &mut Reader<'_>) -> Result<Clock, Error> {
    let now = r.i64()?;
    if now.unsigned_abs() > NOW_MAX {
        return Err(Error::TooLarge {
            what: "the time of a statement",
            got: now.unsigned_abs(),
            max: NOW_MAX,
        });
    }
    Ok(Clock { now: Wall(now), zone: Zone::decode(r)? })
}

fn trigger(r: &mut Reader<'_>) -> Result<Trigger, Error> {
    let (name, before, tag) = (text(r)?, r.bool()?, r.u8()?);
    let event = [Event::Insert, Event::Update, Event::Delete].into_iter().find(|event| *event as u8 == tag);
    let event = event.ok_or(Error::Tag { what: "a trigger's event", tag: tag.into() })?;
    Ok(Trigger {
        name,
        before,
        event,
        body: text(r)?,
        definer: text(r)?,
        sql_mode: text(r)?,
        collations: None,
    })
}
