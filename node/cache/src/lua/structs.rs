//! The library `struct`: packs numbers and strings in the layout of C structures.
//!
//! A format has one letter for each value. `>` and `<` select the byte order, and `!8` aligns numbers.

use super::call::{Call, add, fail};
use mlua::{Lua, MultiValue, Result, Table, Value};

/// Maximum size of an integer, in bytes.
const INT_BYTES_MAX: usize = 32;

pub(super) fn library(lua: &Lua) -> Result<Table> {
    let library = lua.create_table()?;
    add(lua, &library, "pack", pack)?;
    add(lua, &library, "unpack", unpack)?;
    add(lua, &library, "size", |lua, call| {
        let text = call.string(lua, 1)?;
        let (mut format, mut at) = (Format::new(&call, &text.as_bytes()), 0);
        while let Some(item) = format.next(at)? {
            match item.kind {
                b's' => return Err(call.bad(1, "option 's' has no fixed size")),
                b'c' if item.size == 0 => return Err(call.bad(1, "option 'c0' has no fixed size")),
                _ => at += item.gap + item.size,
            }
        }
        Ok(at)
    })?;
    Ok(library)
}

struct Format<'a> {
    call: &'a Call,
    rest: Vec<u8>,
    is_big: bool,
    align: usize,
}

/// One value of a format.
struct Item {
    kind: u8,
    size: usize,
    /// Number of padding bytes before the value, for alignment.
    gap: usize,
}

impl<'a> Format<'a> {
    fn new(call: &'a Call, text: &[u8]) -> Format<'a> {
        // The letters are in reverse order, because they are taken from the end.
        let text = text.split(|byte| *byte == 0).next().unwrap_or_default();
        let rest = text.iter().rev().copied().collect();
        Format { call, rest, is_big: false, align: 1 }
    }

    fn number(&mut self, default: usize) -> Result<usize> {
        let mut n: Option<usize> = None;
        while let Some(digit @ b'0'..=b'9') = self.rest.last().copied() {
            self.rest.pop();
            n = Some(n.unwrap_or(0) * 10 + usize::from(digit - b'0'));
            if n > Some(i32::MAX as usize) {
                return fail("integral size overflow");
            }
        }
        Ok(n.unwrap_or(default))
    }

    /// Parses the next item of the format. `at` is the current byte offset in the packed data.
    fn next(&mut self, at: usize) -> Result<Option<Item>> {
        while let Some(kind) = self.rest.pop() {
            let size = match kind {
                b' ' => continue,
                b'>' | b'<' => {
                    self.is_big = kind == b'>';
                    continue;
                }
                b'!' => {
                    self.align = self.number(8)?;
                    if !self.align.is_power_of_two() {
                        return fail(format!("alignment {} is not a power of 2", self.align));
                    }
                    continue;
                }
                b'b' | b'B' | b'x' => 1,
                b'h' | b'H' => 2,
                b'f' => 4,
                b'l' | b'L' | b'T' | b'd' => 8,
                b'i' | b'I' => self.number(4)?,
                b'c' => self.number(1)?,
                b's' => 0,
                other => {
                    return Err(self.call.bad(1, format!("invalid format option '{}'", char::from(other))));
                }
            };
            if matches!(kind, b'i' | b'I') && size > INT_BYTES_MAX {
                return fail(format!("integral size {size} is larger than limit of {INT_BYTES_MAX}"));
            }
            let unit = size.min(self.align);
            let gap = if unit == 0 || kind == b'c' { 0 } else { (unit - (at & (unit - 1))) & (unit - 1) };
            return Ok(Some(Item { kind, size, gap }));
        }
        Ok(None)
    }

    /// Converts between little-endian order and the byte order of the format, in either direction.
    fn order<'b>(&self, bytes: &'b mut [u8]) -> &'b [u8] {
        if self.is_big {
            bytes.reverse();
        }
        bytes
    }
}

fn pack(lua: &Lua, call: Call) -> Result<Value> {
    let text = call.string(lua, 1)?;
    let (mut format, mut out, mut arg) = (Format::new(&call, &text.as_bytes()), Vec::new(), 1);
    while let Some(Item { kind, size, gap }) = format.next(out.len())? {
        out.resize(out.len() + gap, 0);
        if kind == b'x' {
            out.push(0);
            continue;
        }
        arg += 1;
        match kind {
            b'f' => out.extend(format.order(&mut (call.number(lua, arg)? as f32).to_le_bytes())),
            b'd' => out.extend(format.order(&mut call.number(lua, arg)?.to_le_bytes())),
            b'c' | b's' => {
                let text = call.string(lua, arg)?;
                let text = text.as_bytes();
                let size = if size == 0 { text.len() } else { size };
                // Like the original library, this error reports the number of the next argument.
                let too_short = || call.bad(arg + 1, "string too short");
                out.extend_from_slice(text.get(..size).ok_or_else(too_short)?);
                if kind == b's' {
                    out.push(0);
                }
            }
            _ => {
                let n = call.number(lua, arg)?;
                // Numbers that need more than 63 bits fit only into an unsigned integer.
                let bits = if n < 0.0 { n as i64 as u64 } else { n as u64 };
                let mut bytes = [0; INT_BYTES_MAX];
                bytes[..8].copy_from_slice(&bits.to_le_bytes());
                out.extend(format.order(&mut bytes[..size]));
            }
        }
    }
    Ok(Value::String(lua.create_string(out)?))
}

/// Returns the values, and the position after them.
fn unpack(lua: &Lua, call: Call) -> Result<MultiValue> {
    let (text, data) = (call.string(lua, 1)?, call.string(lua, 2)?);
    let data = data.as_bytes();
    let start = call.int_or(lua, 3, 1)?;
    if start == 0 {
        return Err(call.bad(3, "offset must be 1 or greater"));
    }
    let mut at = (start as usize).wrapping_sub(1);
    let (mut format, mut values) = (Format::new(&call, &text.as_bytes()), Vec::new());
    let too_short = || call.bad(2, "data string too short");
    while let Some(Item { kind, size, gap }) = format.next(at)? {
        at = at.saturating_add(gap);
        let rest = data.get(at..).filter(|rest| rest.len() >= size).ok_or_else(too_short)?;
        let mut bytes = rest[..size.min(INT_BYTES_MAX)].to_vec();
        let (value, length) = match kind {
            b'x' => {
                at += 1;
                continue;
            }
            b'f' => {
                let n = f32::from_le_bytes(format.order(&mut bytes).try_into().expect("it has four bytes"));
                (Value::Number(n.into()), size)
            }
            b'd' => {
                let n = f64::from_le_bytes(format.order(&mut bytes).try_into().expect("it has eight bytes"));
                (Value::Number(n), size)
            }
            b'c' => {
                // `c0`: the previous value is the length.
                let size = match size {
                    0 => match values.pop() {
                        Some(Value::Integer(n)) => n as usize,
                        _ => return fail("format 'c0' needs a previous size"),
                    },
                    _ => size,
                };
                (Value::String(lua.create_string(rest.get(..size).ok_or_else(too_short)?)?), size)
            }
            b's' => {
                let Some(end) = rest.iter().position(|byte| *byte == 0) else {
                    return fail("unfinished string in data");
                };
                (Value::String(lua.create_string(&rest[..end])?), end + 1)
            }
            _ => (int(format.order(&mut bytes), kind.is_ascii_lowercase()), size),
        };
        values.push(value);
        at += length;
    }
    values.push(Value::Integer(at as i64 + 1));
    Ok(MultiValue::from_vec(values))
}

/// Converts bytes to an integer. The lowest byte comes first, and only the first eight bytes count.
fn int(bytes: &[u8], is_signed: bool) -> Value {
    let mut whole = [0; 8];
    let length = bytes.len().min(8);
    whole[..length].copy_from_slice(&bytes[..length]);
    let n = u64::from_le_bytes(whole);
    if is_signed && length > 0 {
        let shift = 64 - 8 * length as u32;
        return Value::Integer((n << shift) as i64 >> shift);
    }
    i64::try_from(n).map_or(Value::Number(n as f64), Value::Integer)
}
