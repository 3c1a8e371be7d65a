//! The Lua table `redis`, which scripts use to call commands.

use super::answer::{COUNTED, Reader};
use super::call::{Call, Raised, add, refuse};
use super::{Ask, Host, Tell, sha1_hex};
use crate::args::Pipeline;
use mlua::{Error, Lua, LuaString, MultiValue, Result, Scope, Table, Value};
use plait_wire::resp::double;
use std::cell::Cell;
use std::rc::Rc;

/// The Redis version whose commands this cache implements.
const VERSION: &str = "7.0.15";
const VERSION_NUMBER: u32 = 0x0007_000f;

/// Log levels, and the constants that select which nodes receive changes.
const NUMBERS: [(&str, i64); 9] = [
    ("LOG_DEBUG", 0),
    ("LOG_VERBOSE", 1),
    ("LOG_NOTICE", 2),
    ("LOG_WARNING", 3),
    ("REPL_NONE", 0),
    ("REPL_AOF", 1),
    ("REPL_SLAVE", 2),
    ("REPL_REPLICA", 2),
    ("REPL_ALL", 3),
];

pub(super) fn library<'a>(
    lua: &Lua,
    scope: &'a Scope<'a, '_>,
    host: &'a Host<'a>,
    three: &Rc<Cell<bool>>,
) -> Result<Table> {
    let redis = lua.create_table()?;
    redis.raw_set("REDIS_VERSION", VERSION)?;
    redis.raw_set("REDIS_VERSION_NUM", VERSION_NUMBER)?;
    for (name, number) in NUMBERS {
        redis.raw_set(name, number)?;
    }
    for (name, raises) in [("call", true), ("pcall", false)] {
        let three = three.clone();
        let call = move |lua: &Lua, args: MultiValue| command(lua, host, &args, three.get(), raises);
        redis.raw_set(name, scope.create_function(call)?)?;
    }
    let allowed = |lua: &Lua, args: MultiValue| match host.ask(lua, Ask::MayRun(words(&args)?))? {
        Tell::Allowed(Some(yes)) => Ok(yes),
        _ => Err(refuse("Invalid command passed to redis.acl_check_cmd()")),
    };
    redis.raw_set("acl_check_cmd", scope.create_function(allowed)?)?;
    redis.raw_set("log", scope.create_function(|lua, args| log(lua, host, &Call { name: "log", args }))?)?;
    add(lua, &redis, "sha1hex", |lua, call| {
        if call.len() != 1 {
            return Err(refuse("wrong number of arguments"));
        }
        Ok(sha1_hex(&call.string(lua, 1)?.as_bytes()))
    })?;
    add(lua, &redis, "error_reply", |lua, call| single(lua, &call, "err"))?;
    add(lua, &redis, "status_reply", |lua, call| single(lua, &call, "ok"))?;
    let three = three.clone();
    add(lua, &redis, "setresp", move |lua, call| {
        if call.len() != 1 {
            return Err(refuse("redis.setresp() requires one argument."));
        }
        match call.int(lua, 1) {
            Ok(version @ (2 | 3)) => three.set(version == 3),
            _ => return Err(refuse("RESP version must be 2 or 3.")),
        }
        Ok(())
    })?;
    add(lua, &redis, "set_repl", |lua, call| {
        if call.len() != 1 {
            return Err(refuse("redis.set_repl() requires two arguments."));
        }
        // Every change goes to all nodes, regardless of the script's request.
        match call.int(lua, 1).unwrap_or(0) {
            0..=3 => Ok(()),
            _ => Err(refuse("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")),
        }
    })?;
    Ok(redis)
}

/// Converts Lua arguments to a command. Numbers are formatted with full precision.
fn words(args: &MultiValue) -> Result<Pipeline> {
    if args.is_empty() {
        return Err(refuse("Please specify at least one argument for this redis lib call"));
    }
    let mut texts = Vec::with_capacity(args.len());
    for value in args {
        texts.push(match value {
            Value::String(text) => Word::Text(text.as_bytes()),
            Value::Integer(n) if n.unsigned_abs() < 1 << 53 => Word::Made(n.to_string()),
            Value::Integer(n) => Word::Made(double(*n as f64)),
            Value::Number(n) => Word::Made(double(*n)),
            _ => return Err(refuse("Lua redis lib command arguments must be strings or integers")),
        });
    }
    Ok(Pipeline::of(&texts.iter().map(Word::bytes).collect::<Vec<_>>()))
}

enum Word<T> {
    Text(T),
    Made(String),
}

impl<T: AsRef<[u8]>> Word<T> {
    fn bytes(&self) -> &[u8] {
        match self {
            Word::Text(text) => text.as_ref(),
            Word::Made(text) => text.as_bytes(),
        }
    }
}

fn command(lua: &Lua, host: &Host, args: &MultiValue, three: bool, raises: bool) -> Result<Value> {
    let asked = words(args).and_then(|words| host.ask(lua, Ask::Command { words, three }));
    let bytes = match asked {
        Ok(Tell::Answer(bytes)) => bytes,
        Ok(_) => unreachable!("the server answers commands"),
        Err(why) if raises => return Err(why),
        Err(why) => return reveal(lua, Value::Error(Box::new(why))),
    };
    let value = Reader { lua, names: &host.names, bytes: &bytes }.value()?;
    match &value {
        Value::Table(error) if raises && bytes[0] == b'-' => {
            let text = error.raw_get::<LuaString>("err")?.to_string_lossy();
            Err(Error::external(Raised { text, is_table: true, is_counted: true }))
        }
        _ => Ok(value),
    }
}

/// Converts an error of a host function to the Lua value that scripts see. Other values are returned
/// unchanged.
pub(super) fn reveal(lua: &Lua, why: Value) -> Result<Value> {
    let Value::Error(error) = &why else { return Ok(why) };
    let Some(Raised { text, is_table, is_counted }) = error.downcast_ref::<Raised>() else {
        return Ok(Value::String(lua.create_string(error.to_string())?));
    };
    if !is_table {
        return Ok(Value::String(lua.create_string(text)?));
    }
    let table = lua.create_table()?;
    table.raw_set("err", text.as_str())?;
    if *is_counted {
        table.raw_set(COUNTED, true)?;
    }
    Ok(Value::Table(table))
}

/// Implements `error_reply` and `status_reply`, which return a table with one field.
fn single(lua: &Lua, call: &Call, field: &str) -> Result<Table> {
    let table = lua.create_table()?;
    match (call.len(), call.get(1)) {
        (1, Some(Value::String(text))) if field == "ok" => table.raw_set(field, text)?,
        (1, Some(Value::String(text))) => {
            let text = text.as_bytes();
            table.raw_set(field, lua.create_string(with_code(&text))?)?;
        }
        _ => table.raw_set("err", "ERR wrong number or type of arguments")?,
    }
    Ok(table)
}

/// Ensures that an error message begins with an error code. The first word counts as the code. A one-word
/// message gets the prefix `ERR`.
fn with_code(text: &[u8]) -> Vec<u8> {
    let text = text.strip_prefix(b"-").unwrap_or(text);
    let end = text.iter().position(|byte| *byte == b' ');
    let (code, rest) = end.map_or((&b"ERR"[..], text), |end| (&text[..end], &text[end + 1..]));
    let is_end = |byte: &u8| matches!(byte, b'\r' | b'\n');
    let from = rest.iter().position(|byte| !is_end(byte)).unwrap_or(rest.len());
    let to = rest.iter().rposition(|byte| !is_end(byte)).map_or(from, |last| last + 1);
    [code, b" ", &rest[from..to]].concat()
}

fn log(lua: &Lua, host: &Host, call: &Call) -> Result<()> {
    if call.len() < 2 {
        return Err(refuse("redis.log() requires two arguments or more."));
    }
    let level = call.int(lua, 1).map_err(|_| refuse("First argument must be a number (log level)."))?;
    let level = u8::try_from(level).ok().filter(|level| *level <= 3).ok_or(refuse("Invalid debug level."))?;
    let texts = (2..=call.len()).filter_map(|n| call.string(lua, n).ok());
    let text = texts.map(|text| text.to_string_lossy()).collect::<Vec<_>>().join(" ");
    host.ask(lua, Ask::Log { level, text }).map(drop)
}
