//! Converts answers of commands to Lua values, and results of scripts to answers.

use super::call::{NESTING_MAX, fail};
use mlua::{Lua, LuaString, Result, Table, Value};
use plait_wire::resp::Reply;

/// Name of the field that marks an error as already counted in the error statistics.
pub(super) const COUNTED: &str = "ignore_error_stats_update";

/// Names of the table fields that scripts use to select a RESP type. These strings are created only once.
pub(super) struct Names {
    ok: LuaString,
    err: LuaString,
    double: LuaString,
    big_number: LuaString,
    verbatim: LuaString,
    format: LuaString,
    string: LuaString,
    map: LuaString,
    set: LuaString,
}

impl Names {
    pub fn new(lua: &Lua) -> Result<Names> {
        Ok(Names {
            ok: lua.create_string("ok")?,
            err: lua.create_string("err")?,
            double: lua.create_string("double")?,
            big_number: lua.create_string("big_number")?,
            verbatim: lua.create_string("verbatim_string")?,
            format: lua.create_string("format")?,
            string: lua.create_string("string")?,
            map: lua.create_string("map")?,
            set: lua.create_string("set")?,
        })
    }
}

fn single(lua: &Lua, name: &LuaString, value: impl mlua::IntoLua) -> Result<Value> {
    let table = lua.create_table_with_capacity(0, 1)?;
    table.raw_set(name, value)?;
    Ok(Value::Table(table))
}

/// Reads the answer of a command.
pub(super) struct Reader<'a> {
    pub lua: &'a Lua,
    pub names: &'a Names,
    pub bytes: &'a [u8],
}

impl<'a> Reader<'a> {
    fn line(&mut self) -> &'a [u8] {
        let end = self.bytes.iter().position(|byte| *byte == b'\r').expect("a line has an end");
        let line = &self.bytes[..end];
        self.bytes = &self.bytes[end + 2..];
        line
    }

    /// Reads a line with a number. Answers come from this node, so the line is well-formed.
    fn number<T: std::str::FromStr>(&mut self) -> T {
        let line = std::str::from_utf8(self.line()).ok();
        line.and_then(|line| line.parse().ok()).expect("it is a number")
    }

    fn text(&mut self, length: i64) -> &'a [u8] {
        let text = &self.bytes[..length as usize];
        self.bytes = &self.bytes[length as usize + 2..];
        text
    }

    pub fn value(&mut self) -> Result<Value> {
        let kind = self.bytes[0];
        self.bytes = &self.bytes[1..];
        let (lua, names) = (self.lua, self.names);
        match kind {
            b'+' => single(lua, &names.ok, lua.create_string(self.line())?),
            b'-' => {
                let line = String::from_utf8_lossy(self.line()).into_owned();
                let error = lua.create_table_with_capacity(0, 2)?;
                error.raw_set(&names.err, if line.contains(' ') { line } else { format!("ERR {line}") })?;
                error.raw_set(COUNTED, true)?;
                Ok(Value::Table(error))
            }
            b':' => Ok(Value::Number(self.number::<i64>() as f64)),
            b'$' => match self.number::<i64>() {
                ..0 => Ok(Value::Boolean(false)),
                length => Ok(Value::String(lua.create_string(self.text(length))?)),
            },
            b'*' | b'>' => match self.number::<i64>() {
                ..0 => Ok(Value::Boolean(false)),
                length => {
                    let items = lua.create_table_with_capacity(length as usize, 0)?;
                    (1..=length).try_for_each(|at| items.raw_set(at, self.value()?))?;
                    Ok(Value::Table(items))
                }
            },
            b'%' => {
                let map = lua.create_table()?;
                for _ in 0..self.number::<u64>() {
                    map.raw_set(self.value()?, self.value()?)?;
                }
                single(lua, &names.map, map)
            }
            b'~' => {
                let set = lua.create_table()?;
                for _ in 0..self.number::<u64>() {
                    set.raw_set(self.value()?, true)?;
                }
                single(lua, &names.set, set)
            }
            b'|' => {
                // Scripts do not see attributes.
                for _ in 0..2 * self.number::<u64>() {
                    self.value()?;
                }
                self.value()
            }
            b'#' => Ok(Value::Boolean(self.line() == b"t")),
            b',' => {
                let number = self.number::<f64>();
                single(lua, &names.double, number)
            }
            b'(' => single(lua, &names.big_number, lua.create_string(self.line())?),
            b'=' => {
                let length = self.number();
                let text = self.text(length);
                let both = lua.create_table_with_capacity(0, 2)?;
                both.raw_set(&names.format, lua.create_string(&text[..3])?)?;
                both.raw_set(&names.string, lua.create_string(&text[4..])?)?;
                single(lua, &names.verbatim, both)
            }
            _ => {
                self.line();
                Ok(Value::Nil)
            }
        }
    }
}

/// Writes the result of a script as the answer for its client.
pub(super) struct Writer<'a> {
    pub names: &'a Names,
    pub out: Reply,
    /// True if the script has asked for RESP3. Its booleans then stay booleans.
    pub three: bool,
    /// Error codes that must still be added to the error statistics.
    pub errors: Vec<String>,
}

impl Writer<'_> {
    pub fn value(&mut self, value: &Value, depth: usize) -> Result<()> {
        // A small table can contain itself many times.
        if self.out.is_too_large() {
            return fail(super::RESULT_TOO_LARGE);
        }
        if depth > NESTING_MAX {
            self.out.error(b"ERR reached lua stack limit");
            return Ok(());
        }
        match value {
            Value::String(text) => self.out.bulk(&text.as_bytes()),
            Value::Integer(n) => self.out.int(*n),
            // Digits after the point are dropped. A number that does not fit into an integer becomes the smallest
            // integer.
            Value::Number(n) if n.abs() < 9.3e18 && (*n as i64) != i64::MAX => self.out.int(*n as i64),
            Value::Number(_) => self.out.int(i64::MIN),
            Value::Boolean(yes) if self.three => self.out.bool(*yes),
            Value::Boolean(true) => self.out.int(1),
            Value::Table(table) => self.table(table, depth)?,
            _ => self.out.nil(),
        }
        Ok(())
    }

    fn table(&mut self, table: &Table, depth: usize) -> Result<()> {
        let names = self.names;
        if let Value::String(text) = table.raw_get(&names.err)? {
            self.out.error(&text.as_bytes());
            if table.raw_get::<Value>(COUNTED)? == Value::Nil {
                let text = text.to_string_lossy();
                self.errors.push(text.split(' ').next().unwrap_or_default().to_owned());
            }
            return Ok(());
        }
        if let Value::String(text) = table.raw_get(&names.ok)? {
            self.out.status(&text.as_bytes());
            return Ok(());
        }
        if let Some(n) = number(&table.raw_get(&names.double)?) {
            self.out.double(n);
            return Ok(());
        }
        if let Value::String(text) = table.raw_get(&names.big_number)? {
            self.out.big_number(&text.as_bytes());
            return Ok(());
        }
        if let Value::Table(both) = table.raw_get(&names.verbatim)?
            && let (Value::String(format), Value::String(text)) =
                (both.raw_get(&names.format)?, both.raw_get(&names.string)?)
        {
            self.out.verbatim(&format.to_string_lossy(), &text.as_bytes());
            return Ok(());
        }
        if let Value::Table(map) = table.raw_get(&names.map)? {
            return self.all(Reply::map, map.pairs::<Value, Value>(), |writer, (key, value)| {
                writer.value(&key, depth + 1)?;
                writer.value(&value, depth + 1)
            });
        }
        if let Value::Table(set) = table.raw_get(&names.set)? {
            let members = set.pairs::<Value, Value>();
            return self.all(Reply::set, members, |writer, (member, _)| writer.value(&member, depth + 1));
        }
        let items = table.sequence_values::<Value>();
        self.all(Reply::array, items, |writer, item| writer.value(&item, depth + 1))
    }

    /// Writes a collection, preceded by its length. Lua can hold only a few thousand values at once, so the
    /// elements are counted while they are written.
    fn all<T>(
        &mut self,
        head: fn(&mut Reply, usize),
        elements: impl Iterator<Item = Result<T>>,
        write: impl Fn(&mut Self, T) -> Result<()>,
    ) -> Result<()> {
        let (start, mut count) = (self.out.bytes.len(), 0);
        for element in elements {
            write(self, element?)?;
            count += 1;
        }
        let written = self.out.bytes.split_off(start);
        head(&mut self.out, count);
        self.out.bytes.extend(written);
        Ok(())
    }
}

fn number(value: &Value) -> Option<f64> {
    match value {
        Value::Integer(n) => Some(*n as f64),
        Value::Number(n) => Some(*n),
        _ => None,
    }
}
