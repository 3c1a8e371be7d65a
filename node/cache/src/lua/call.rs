//! Host functions that scripts call: how they read their arguments, and how their errors look in a script.
//!
//! A script must see the same errors as in Redis. Library functions raise plain text that begins with the
//! source location of the call. Functions in `redis` raise a table with a field `err`.

use mlua::{Error, IntoLuaMulti, Lua, LuaString, MultiValue, Result, Table, Value};
use std::fmt;

/// Maximum nesting depth of tables in host functions. It is limited because each level uses stack space.
pub(super) const NESTING_MAX: usize = 2000;

/// The memory that the running script may take, in bytes.
pub(super) struct Spare(pub usize);

/// The largest text that `cjson` or `cmsgpack` makes, in bytes. Lua then gets a copy of it.
pub(super) fn text_bytes_max(lua: &Lua) -> usize {
    lua.app_data_ref::<Spare>().map_or(0, |spare| spare.0 / 2)
}

/// An error that a script can catch.
#[derive(Debug, Clone)]
pub(super) struct Raised {
    pub text: String,
    /// True if the script sees a table with the text in its field `err`.
    pub is_table: bool,
    /// True if the error is the answer of a command, so the error statistics already include it.
    pub is_counted: bool,
}

impl fmt::Display for Raised {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for Raised {}

/// Creates an error in the form that the `redis.*` functions raise.
pub(super) fn refuse(why: impl fmt::Display) -> Error {
    Error::external(Raised { text: format!("ERR {why}"), is_table: true, is_counted: false })
}

/// Fails with a plain-text error, as library functions do.
pub(super) fn fail<T>(why: impl fmt::Display) -> Result<T> {
    Err(Error::runtime(why))
}

/// The source location at this stack level, such as `user_script:1: `. Empty if that level is not in a
/// script.
fn place(lua: &Lua, level: usize) -> String {
    let place =
        lua.inspect_stack(level, |at| Some((at.source().short_src?.into_owned(), at.current_line()?)));
    place.flatten().map_or(String::new(), |(source, line)| format!("{source}:{line}: "))
}

/// Registers a Rust function in a Lua table.
pub(super) fn add<R: IntoLuaMulti>(
    lua: &Lua,
    table: &Table,
    name: &'static str,
    work: impl Fn(&Lua, Call) -> Result<R> + 'static,
) -> Result<()> {
    let function = lua.create_function(move |lua, args| located(lua, work(lua, Call { name, args })))?;
    table.raw_set(name, function)
}

/// Adds the source location of the call to a plain error.
pub(super) fn located<R>(lua: &Lua, result: Result<R>) -> Result<R> {
    result.map_err(|why| match why {
        Error::RuntimeError(text) => {
            let text = format!("{}{text}", place(lua, 1));
            Error::external(Raised { text, is_table: false, is_counted: false })
        }
        other => other,
    })
}

/// The arguments of one call.
pub(super) struct Call {
    pub name: &'static str,
    pub args: MultiValue,
}

impl Call {
    pub fn len(&self) -> usize {
        self.args.len()
    }

    /// Argument `n`, counting from 1.
    pub fn get(&self, n: usize) -> Option<&Value> {
        self.args.get(n - 1)
    }

    pub fn bad(&self, n: usize, why: impl fmt::Display) -> Error {
        Error::runtime(format!("bad argument #{n} to '{}' ({why})", self.name))
    }

    fn wanted(&self, n: usize, kind: &str) -> Error {
        let found = self.get(n).map_or("no value", type_name);
        self.bad(n, format!("{kind} expected, got {found}"))
    }

    /// Returns argument `n` as a string. Numbers are accepted too, as everywhere in Lua.
    pub fn string(&self, lua: &Lua, n: usize) -> Result<LuaString> {
        match self.get(n) {
            Some(Value::String(text)) => Ok(text.clone()),
            Some(number @ (Value::Integer(_) | Value::Number(_))) => {
                Ok(lua.coerce_string(number.clone())?.expect("a number has a text"))
            }
            _ => Err(self.wanted(n, "string")),
        }
    }

    pub fn number(&self, lua: &Lua, n: usize) -> Result<f64> {
        let number =
            self.get(n).and_then(|value| lua.coerce_number(value.clone()).transpose()).transpose()?;
        number.ok_or_else(|| self.wanted(n, "number"))
    }

    /// Returns argument `n` as an integer. The fractional part is dropped.
    pub fn int(&self, lua: &Lua, n: usize) -> Result<i64> {
        self.number(lua, n).map(|number| number as i64)
    }

    /// Like [`int`](Self::int), for an argument that may be missing.
    pub fn int_or(&self, lua: &Lua, n: usize, default: i64) -> Result<i64> {
        match self.get(n) {
            None | Some(Value::Nil) => Ok(default),
            Some(_) => self.int(lua, n),
        }
    }
}

pub(super) fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Integer(_) => "number",
        Value::LightUserData(_) | Value::Error(_) => "userdata",
        other => other.type_name(),
    }
}
