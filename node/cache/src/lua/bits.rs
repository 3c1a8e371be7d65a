//! The library `bit`: operations on the 32 bits of whole numbers.

use super::call::{Call, add};
use mlua::{Lua, Result, Table, Value};

pub(super) fn library(lua: &Lua) -> Result<Table> {
    let library = lua.create_table()?;
    type One = fn(u32) -> u32;
    type Two = fn(u32, u32) -> u32;
    let one: [(_, One); 3] = [("tobit", |a| a), ("bnot", |a| !a), ("bswap", u32::swap_bytes)];
    for (name, work) in one {
        add(lua, &library, name, move |lua, call| Ok(work(bits(lua, &call, 1)?) as i32))?;
    }
    let many: [(_, Two); 3] = [("band", |a, b| a & b), ("bor", |a, b| a | b), ("bxor", |a, b| a ^ b)];
    for (name, work) in many {
        add(lua, &library, name, move |lua, call| {
            let first = bits(lua, &call, 1)?;
            let all = (2..=call.len())
                .try_fold(first, |all, n| Ok::<_, mlua::Error>(work(all, bits(lua, &call, n)?)));
            Ok(all? as i32)
        })?;
    }
    let shifts: [(_, Two); 5] = [
        ("lshift", |a, n| a << n),
        ("rshift", |a, n| a >> n),
        ("arshift", |a, n| (a as i32 >> n) as u32),
        ("rol", u32::rotate_left),
        ("ror", u32::rotate_right),
    ];
    for (name, work) in shifts {
        add(lua, &library, name, move |lua, call| {
            Ok(work(bits(lua, &call, 1)?, bits(lua, &call, 2)? & 31) as i32)
        })?;
    }
    add(lua, &library, "tohex", |lua, call| {
        let number = bits(lua, &call, 1)?;
        // A negative number of digits asks for upper-case letters.
        let digits = if call.len() < 2 { 8 } else { bits(lua, &call, 2)? as i32 };
        let text = if digits < 0 { format!("{number:08X}") } else { format!("{number:08x}") };
        Ok(text[8 - digits.unsigned_abs().min(8) as usize..].to_owned())
    })?;
    Ok(library)
}

/// Rounds argument `n` to the nearest integer and returns its lowest 32 bits.
fn bits(lua: &Lua, call: &Call, n: usize) -> Result<u32> {
    if let Some(Value::Integer(n)) = call.get(n) {
        return Ok(*n as u32);
    }
    // Adding 2^52 + 2^51 rounds the number to an integer, and leaves that integer in the low bits of the
    // mantissa.
    let shifted = call.number(lua, n)? + 6_755_399_441_055_744.0;
    Ok(shifted.to_bits() as u32)
}
