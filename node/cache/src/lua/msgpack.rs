//! The library `cmsgpack`: packs Lua values in the format MessagePack, and unpacks them.

use super::call::{Call, NESTING_MAX, add, fail, text_bytes_max};
use mlua::{Error, Lua, MultiValue, Result, Table, Value};

/// Tables nested deeper than this are packed as nil, so that packing a cyclic table terminates.
const DEPTH_MAX: usize = 16;

pub(super) fn library(lua: &Lua) -> Result<Table> {
    let library = lua.create_table()?;
    library.raw_set("_NAME", "cmsgpack")?;
    library.raw_set("_VERSION", "lua-cmsgpack 0.4.0")?;
    add(lua, &library, "pack", |lua, call| {
        if call.len() == 0 {
            return Err(call.bad(0, "MessagePack pack needs input."));
        }
        let mut out = Vec::new();
        call.args.iter().try_for_each(|value| pack(value, 0, text_bytes_max(lua), &mut out))?;
        lua.create_string(out)
    })?;
    add(lua, &library, "unpack", |lua, call| unpack(lua, &call, 0, 0))?;
    add(lua, &library, "unpack_one", |lua, call| unpack(lua, &call, 1, call.int_or(lua, 2, 0)?))?;
    add(lua, &library, "unpack_limit", |lua, call| {
        let limit = call.int(lua, 2)?;
        unpack(lua, &call, limit, call.int_or(lua, 3, 0)?)
    })?;
    Ok(library)
}

/// Writes the type and length of a value. A small length is stored inside the type byte given in `short`.
/// Otherwise a type byte from `long` is written, followed by the length in 1, 2 or 4 bytes.
fn head(out: &mut Vec<u8>, length: usize, short: (u8, usize), long: [Option<u8>; 3]) {
    let (base, small) = short;
    let [one, two, four] = long;
    match (length, one, two, four) {
        (n, ..) if n < small => out.push(base | n as u8),
        (n @ ..=0xff, Some(kind), ..) => out.extend([kind, n as u8]),
        (n @ ..=0xffff, _, Some(kind), _) => {
            out.push(kind);
            out.extend((n as u16).to_be_bytes());
        }
        (n, ..) => {
            out.extend(four);
            out.extend((n as u32).to_be_bytes());
        }
    }
}

fn pack(value: &Value, depth: usize, bytes_max: usize, out: &mut Vec<u8>) -> Result<()> {
    if out.len() > bytes_max {
        return fail("not enough memory");
    }
    match value {
        Value::Boolean(yes) => out.push(if *yes { 0xc3 } else { 0xc2 }),
        Value::Integer(n) => pack_int(*n, out),
        Value::Number(0.0) => out.push(0),
        Value::Number(n) if *n == f64::from(*n as f32) => {
            out.push(0xca);
            out.extend((*n as f32).to_be_bytes());
        }
        Value::Number(n) => {
            out.push(0xcb);
            out.extend(n.to_be_bytes());
        }
        Value::String(text) => {
            let text = text.as_bytes();
            head(out, text.len(), (0xa0, 32), [Some(0xd9), Some(0xda), Some(0xdb)]);
            out.extend_from_slice(&text);
        }
        Value::Table(table) if depth < DEPTH_MAX => pack_table(table, depth, bytes_max, out)?,
        _ => out.push(0xc0),
    }
    Ok(())
}

fn pack_int(n: i64, out: &mut Vec<u8>) {
    match n {
        -32..=127 => out.push(n as u8),
        0x80..=0xff => out.extend([0xcc, n as u8]),
        0x100..=0xffff => {
            out.push(0xcd);
            out.extend((n as u16).to_be_bytes());
        }
        0x1_0000..=0xffff_ffff => {
            out.push(0xce);
            out.extend((n as u32).to_be_bytes());
        }
        0x1_0000_0000.. => {
            out.push(0xcf);
            out.extend(n.to_be_bytes());
        }
        -128..-32 => out.extend([0xd0, n as u8]),
        -32768..-128 => {
            out.push(0xd1);
            out.extend((n as i16).to_be_bytes());
        }
        -2_147_483_648..-32768 => {
            out.push(0xd2);
            out.extend((n as i32).to_be_bytes());
        }
        _ => {
            out.push(0xd3);
            out.extend(n.to_be_bytes());
        }
    }
}

/// Packs a table. It is packed as an array if its keys are 1, 2, 3 and so on, without a gap.
fn pack_table(table: &Table, depth: usize, bytes_max: usize, out: &mut Vec<u8>) -> Result<()> {
    let (mut count, mut max) = (0, Some(0));
    for pair in table.pairs::<Value, Value>() {
        count += 1;
        max = match pair?.0 {
            Value::Integer(n @ 1..) => max.map(|max: usize| max.max(n as usize)),
            _ => None,
        };
    }
    if max == Some(count) {
        head(out, count, (0x90, 16), [None, Some(0xdc), Some(0xdd)]);
        return (1..=count).try_for_each(|at| pack(&table.raw_get(at)?, depth + 1, bytes_max, out));
    }
    head(out, count, (0x80, 16), [None, Some(0xde), Some(0xdf)]);
    table.pairs::<Value, Value>().try_for_each(|pair| {
        let (key, value) = pair?;
        pack(&key, depth + 1, bytes_max, out)?;
        pack(&value, depth + 1, bytes_max, out)
    })
}

/// Unpacks up to `limit` values, starting at `offset`. Returns the offset of the next value (-1 at the end),
/// followed by the values. If `limit` and `offset` are both 0, returns all values and no offset.
fn unpack(lua: &Lua, call: &Call, limit: i64, offset: i64) -> Result<MultiValue> {
    let text = call.string(lua, 1)?;
    let text = text.as_bytes();
    let length = text.len();
    if offset < 0 || limit < 0 {
        return fail(format!("Invalid request to unpack with offset of {offset} and limit of {length}."));
    }
    let Some(rest) = text.get(offset as usize..) else {
        return fail(format!("Start offset {offset} greater than input length {length}."));
    };
    let is_all = limit == 0 && offset == 0;
    let (mut input, mut values) = (Input { lua, rest, depth: 0 }, Vec::new());
    while !input.rest.is_empty() && (is_all || values.len() < limit as usize) {
        values.push(input.value()?);
    }
    if !is_all {
        let next = if input.rest.is_empty() { -1 } else { (length - input.rest.len()) as i64 };
        values.insert(0, Value::Integer(next));
    }
    Ok(MultiValue::from_vec(values))
}

struct Input<'a> {
    lua: &'a Lua,
    rest: &'a [u8],
    depth: usize,
}

impl<'a> Input<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        let (taken, rest) =
            self.rest.split_at_checked(length).ok_or_else(|| Error::runtime("Missing bytes in input."))?;
        self.rest = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        Ok(self.take(N)?.try_into().expect("it has this length"))
    }

    /// Reads an unsigned number that is `bytes` bytes long.
    fn length(&mut self, bytes: usize) -> Result<usize> {
        Ok(self.take(bytes)?.iter().fold(0, |n, byte| n << 8 | usize::from(*byte)))
    }

    fn value(&mut self) -> Result<Value> {
        let [first] = self.array()?;
        let small = usize::from(first);
        Ok(match first {
            0..0x80 => Value::Integer(first.into()),
            0x80..0x90 => self.map(small & 0xf)?,
            0x90..0xa0 => self.list(small & 0xf)?,
            0xa0..0xc0 => self.string(small & 0x1f)?,
            0xc0 => Value::Nil,
            0xc2 | 0xc3 => Value::Boolean(first == 0xc3),
            0xca => Value::Number(f32::from_be_bytes(self.array()?).into()),
            0xcb => Value::Number(f64::from_be_bytes(self.array()?)),
            0xcc..=0xcf => Value::Integer(self.length(1 << (first - 0xcc))? as i64),
            0xd0 => Value::Integer(i8::from_be_bytes(self.array()?).into()),
            0xd1 => Value::Integer(i16::from_be_bytes(self.array()?).into()),
            0xd2 => Value::Integer(i32::from_be_bytes(self.array()?).into()),
            0xd3 => Value::Integer(i64::from_be_bytes(self.array()?)),
            0xd9..=0xdb => {
                let length = self.length(1 << (first - 0xd9))?;
                self.string(length)?
            }
            0xdc | 0xdd => {
                let length = self.length(2 << (first - 0xdc))?;
                self.list(length)?
            }
            0xde | 0xdf => {
                let length = self.length(2 << (first - 0xde))?;
                self.map(length)?
            }
            0xe0.. => Value::Integer((first as i8).into()),
            _ => return fail("Bad data format in input."),
        })
    }

    fn string(&mut self, length: usize) -> Result<Value> {
        Ok(Value::String(self.lua.create_string(self.take(length)?)?))
    }

    fn descend(&mut self) -> Result<()> {
        self.depth += 1;
        if self.depth <= NESTING_MAX { Ok(()) } else { fail("stack overflow") }
    }

    fn list(&mut self, length: usize) -> Result<Value> {
        self.descend()?;
        let items = self.lua.create_table()?;
        (1..=length).try_for_each(|at| items.raw_set(at, self.value()?))?;
        self.depth -= 1;
        Ok(Value::Table(items))
    }

    fn map(&mut self, length: usize) -> Result<Value> {
        self.descend()?;
        let table = self.lua.create_table()?;
        for _ in 0..length {
            table.raw_set(self.value()?, self.value()?)?;
        }
        self.depth -= 1;
        Ok(Value::Table(table))
    }
}
