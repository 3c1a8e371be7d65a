//! The library `cjson`: converts Lua values to JSON, and back.

use super::call::{Call, NESTING_MAX, add, fail, text_bytes_max, type_name};
use mlua::{Lua, LuaString, Result, Table, Value};
use plait_wire::resp::general;
use std::cell::RefCell;
use std::fmt::Write;
use std::rc::Rc;

/// Settings that scripts can change. Each script begins with the defaults.
#[derive(Debug, Clone)]
pub(super) struct Settings {
    /// True if a sparse table is encoded as an object; false if it causes an error. A table is sparse if most of
    /// the keys between 1 and its largest key are missing.
    sparse_converts: bool,
    /// A table is sparse if its largest key is more than `sparse_ratio` times the number of keys, and more than
    /// `sparse_safe`.
    sparse_ratio: i64,
    sparse_safe: i64,
    encode_depth: i64,
    decode_depth: i64,
    precision: i64,
    keeps_buffer: bool,
    /// How infinity and NaN are encoded: as an error, by name, or as `null`.
    encode_invalid: &'static str,
    decode_invalid: bool,
    /// The largest text that the running script may make.
    text_bytes_max: usize,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            sparse_converts: false,
            sparse_ratio: 2,
            sparse_safe: 10,
            encode_depth: 1000,
            decode_depth: 1000,
            precision: 14,
            keeps_buffer: true,
            encode_invalid: "off",
            decode_invalid: true,
            text_bytes_max: 0,
        }
    }
}

pub(super) fn library(lua: &Lua, settings: Rc<RefCell<Settings>>) -> Result<Table> {
    let json = lua.create_table()?;
    json.raw_set("null", Value::NULL)?;
    json.raw_set("_NAME", "cjson")?;
    json.raw_set("_VERSION", "2.1.0")?;
    let own = settings.clone();
    add(lua, &json, "encode", move |lua, call| {
        let [value] = &call.args.iter().collect::<Vec<_>>()[..] else {
            return Err(call.bad(1, "expected 1 argument"));
        };
        let mut text = Vec::new();
        own.borrow_mut().text_bytes_max = text_bytes_max(lua);
        own.borrow().encode(value, 0, &mut text)?;
        lua.create_string(text)
    })?;
    let own = settings.clone();
    add(lua, &json, "decode", move |lua, call| {
        if call.len() != 1 {
            return Err(call.bad(1, "expected 1 argument"));
        }
        let text = call.string(lua, 1)?;
        Decoder { lua, text: &text.as_bytes(), at: 0, depth: 0, settings: &own.borrow() }.whole()
    })?;
    // `new` creates another library with its own settings.
    add(lua, &json, "new", |lua, _| library(lua, Rc::default()))?;
    add_settings(lua, &json, &settings)?;
    Ok(json)
}

/// Adds the functions that change settings. Called without an argument, they only return the current values.
fn add_settings(lua: &Lua, json: &Table, settings: &Rc<RefCell<Settings>>) -> Result<()> {
    let own = settings.clone();
    add(lua, json, "encode_sparse_array", move |lua, call| {
        let now = &mut *own.borrow_mut();
        limited(&call, 3)?;
        now.sparse_converts = switch(lua, &call, now.sparse_converts)?;
        now.sparse_ratio = number(lua, &call, 2, now.sparse_ratio, 0, i32::MAX.into())?;
        now.sparse_safe = number(lua, &call, 3, now.sparse_safe, 0, i32::MAX.into())?;
        Ok((now.sparse_converts, now.sparse_ratio, now.sparse_safe))
    })?;
    type Field = fn(&mut Settings) -> &mut i64;
    let numbers: [(&'static str, i64, Field); 3] = [
        ("encode_max_depth", i32::MAX.into(), |settings| &mut settings.encode_depth),
        ("decode_max_depth", i32::MAX.into(), |settings| &mut settings.decode_depth),
        ("encode_number_precision", 14, |settings| &mut settings.precision),
    ];
    for (name, max, field) in numbers {
        let own = settings.clone();
        add(lua, json, name, move |lua, call| {
            limited(&call, 1)?;
            let mut settings = own.borrow_mut();
            let field = field(&mut settings);
            *field = number(lua, &call, 1, *field, 1, max)?;
            Ok(*field)
        })?;
    }
    type Switch = fn(&mut Settings) -> &mut bool;
    let switches: [(&'static str, Switch); 2] = [
        ("encode_keep_buffer", |settings| &mut settings.keeps_buffer),
        ("decode_invalid_numbers", |settings| &mut settings.decode_invalid),
    ];
    for (name, field) in switches {
        let own = settings.clone();
        add(lua, json, name, move |lua, call| {
            limited(&call, 1)?;
            let mut settings = own.borrow_mut();
            let field = field(&mut settings);
            *field = switch(lua, &call, *field)?;
            Ok(*field)
        })?;
    }
    let own = settings.clone();
    add(lua, json, "encode_invalid_numbers", move |lua, call| {
        limited(&call, 1)?;
        let now = &mut own.borrow_mut().encode_invalid;
        *now = match call.get(1) {
            None | Some(Value::Nil) => *now,
            Some(Value::Boolean(yes)) => word(*yes),
            Some(_) => option(lua, &call, &["off", "on", "null"])?,
        };
        Ok(match *now {
            "null" => Value::String(lua.create_string("null")?),
            other => Value::Boolean(other == "on"),
        })
    })
}

fn word(yes: bool) -> &'static str {
    if yes { "on" } else { "off" }
}

fn limited(call: &Call, max: usize) -> Result<()> {
    if call.len() <= max { Ok(()) } else { Err(call.bad(max + 1, "found too many arguments")) }
}

fn number(lua: &Lua, call: &Call, n: usize, now: i64, min: i64, max: i64) -> Result<i64> {
    let new = call.int_or(lua, n, now)?;
    if (min..=max).contains(&new) {
        return Ok(new);
    }
    Err(call.bad(1, format!("expected integer between {min} and {max}")))
}

fn switch(lua: &Lua, call: &Call, now: bool) -> Result<bool> {
    Ok(match call.get(1) {
        None | Some(Value::Nil) => now,
        Some(Value::Boolean(yes)) => *yes,
        Some(_) => option(lua, call, &["off", "on"])? == "on",
    })
}

fn option(lua: &Lua, call: &Call, options: &[&'static str]) -> Result<&'static str> {
    let given = call.string(lua, 1)?;
    let found = options.iter().find(|option| given.as_bytes() == option.as_bytes());
    found.copied().ok_or_else(|| call.bad(1, format!("invalid option '{}'", given.to_string_lossy())))
}

/// If the table is an array (all keys are positive integers), returns its largest key and the number of keys.
fn array_length(table: &Table) -> Result<Option<(i64, i64)>> {
    let (mut max, mut count) = (0, 0);
    for pair in table.pairs::<Value, Value>() {
        let Value::Integer(key @ 1..) = pair?.0 else { return Ok(None) };
        (max, count) = (max.max(key), count + 1);
    }
    Ok(Some((max, count)))
}

impl Settings {
    fn encode(&self, value: &Value, depth: i64, out: &mut Vec<u8>) -> Result<()> {
        if out.len() > self.text_bytes_max {
            return fail("not enough memory");
        }
        match value {
            Value::Nil => out.extend_from_slice(b"null"),
            Value::LightUserData(pointer) if pointer.0.is_null() => out.extend_from_slice(b"null"),
            Value::Boolean(yes) => out.extend_from_slice(if *yes { b"true" } else { b"false" }),
            Value::Integer(n) => self.encode_number(*n as f64, out)?,
            Value::Number(n) => self.encode_number(*n, out)?,
            Value::String(text) => quote(&text.as_bytes(), out),
            Value::Table(table) => self.encode_table(table, depth + 1, out)?,
            other => return fail(format!("Cannot serialise {}: type not supported", type_name(other))),
        }
        Ok(())
    }

    fn encode_number(&self, n: f64, out: &mut Vec<u8>) -> Result<()> {
        match self.encode_invalid {
            "off" if !n.is_finite() => return fail("Cannot serialise number: must not be NaN or Inf"),
            "null" if !n.is_finite() => out.extend_from_slice(b"null"),
            _ => out.extend_from_slice(general(n, self.precision as usize).as_bytes()),
        }
        Ok(())
    }

    fn encode_table(&self, table: &Table, depth: i64, out: &mut Vec<u8>) -> Result<()> {
        if depth > self.encode_depth.min(NESTING_MAX as i64) {
            return fail(format!("Cannot serialise, excessive nesting ({depth})"));
        }
        let mut length = 0;
        if let Some((max, count)) = array_length(table)? {
            let is_sparse =
                self.sparse_ratio > 0 && max > count * self.sparse_ratio && max > self.sparse_safe;
            if is_sparse && !self.sparse_converts {
                return fail("Cannot serialise table: excessively sparse array");
            }
            length = if is_sparse { 0 } else { max };
        }
        // An empty table is an object.
        if length == 0 {
            return self.encode_object(table, depth, out);
        }
        for at in 1..=length {
            out.push(if at == 1 { b'[' } else { b',' });
            self.encode(&table.raw_get(at)?, depth, out)?;
        }
        out.push(b']');
        Ok(())
    }

    fn encode_object(&self, table: &Table, depth: i64, out: &mut Vec<u8>) -> Result<()> {
        out.push(b'{');
        for (n, pair) in table.pairs::<Value, Value>().enumerate() {
            let (key, value) = pair?;
            if n > 0 {
                out.push(b',');
            }
            match key {
                Value::String(text) => quote(&text.as_bytes(), out),
                Value::Integer(_) | Value::Number(_) => {
                    out.push(b'"');
                    self.encode(&key, depth, out)?;
                    out.push(b'"');
                }
                other => {
                    let kind = type_name(&other);
                    return fail(format!("Cannot serialise {kind}: table key must be a number or string"));
                }
            }
            out.push(b':');
            self.encode(&value, depth, out)?;
        }
        out.push(b'}');
        Ok(())
    }
}

fn quote(text: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    for byte in text {
        let short = match byte {
            b'"' | b'\\' | b'/' => *byte,
            8 => b'b',
            9 => b't',
            10 => b'n',
            12 => b'f',
            13 => b'r',
            0..32 | 127 => {
                let mut long = String::new();
                write!(long, "\\u{byte:04x}").expect("a string takes everything");
                out.extend_from_slice(long.as_bytes());
                continue;
            }
            _ => {
                out.push(*byte);
                continue;
            }
        };
        out.extend([b'\\', short]);
    }
    out.push(b'"');
}

/// A token of a JSON text.
enum Token {
    Sign(u8),
    Text(Vec<u8>),
    Number(f64),
    Boolean(bool),
    Null,
    End,
    Wrong(&'static str),
}

impl Token {
    /// The token's name in error messages.
    fn name(&self) -> &'static str {
        match self {
            Token::Sign(b'{') => "T_OBJ_BEGIN",
            Token::Sign(b'}') => "T_OBJ_END",
            Token::Sign(b'[') => "T_ARR_BEGIN",
            Token::Sign(b']') => "T_ARR_END",
            Token::Sign(b':') => "T_COLON",
            Token::Sign(_) => "T_COMMA",
            Token::Text(_) => "T_STRING",
            Token::Number(_) => "T_NUMBER",
            Token::Boolean(_) => "T_BOOLEAN",
            Token::Null => "T_NULL",
            Token::End => "T_END",
            Token::Wrong(why) => why,
        }
    }
}

struct Decoder<'a> {
    lua: &'a Lua,
    text: &'a [u8],
    at: usize,
    depth: i64,
    settings: &'a Settings,
}

impl Decoder<'_> {
    fn whole(&mut self) -> Result<Value> {
        if self.text.len() >= 2 && self.text[..2].contains(&0) {
            return fail("JSON parser does not support UTF-16 or UTF-32");
        }
        let first = self.token();
        let value = self.value(first)?;
        match self.token() {
            (_, Token::End) => Ok(value),
            other => self.wanted("the end", other),
        }
    }

    fn wanted<T>(&self, what: &str, (at, found): (usize, Token)) -> Result<T> {
        fail(format!("Expected {what} but found {} at character {}", found.name(), at + 1))
    }

    fn descend(&mut self) -> Result<()> {
        self.depth += 1;
        if self.depth <= self.settings.decode_depth.min(NESTING_MAX as i64) {
            return Ok(());
        }
        fail(format!("Found too many nested data structures ({}) at character {}", self.depth, self.at))
    }

    fn value(&mut self, (at, token): (usize, Token)) -> Result<Value> {
        Ok(match token {
            Token::Text(text) => Value::String(self.lua.create_string(text)?),
            Token::Number(n) => Value::Number(n),
            Token::Boolean(yes) => Value::Boolean(yes),
            Token::Null => Value::NULL,
            Token::Sign(b'{') => Value::Table(self.object()?),
            Token::Sign(b'[') => Value::Table(self.array()?),
            other => return self.wanted("value", (at, other)),
        })
    }

    fn object(&mut self) -> Result<Table> {
        self.descend()?;
        let table = self.lua.create_table()?;
        let mut next = self.token();
        if matches!(next.1, Token::Sign(b'}')) {
            self.depth -= 1;
            return Ok(table);
        }
        loop {
            let key: LuaString = match next {
                (_, Token::Text(text)) => self.lua.create_string(text)?,
                other => return self.wanted("object key string", other),
            };
            match self.token() {
                (_, Token::Sign(b':')) => {}
                other => return self.wanted("colon", other),
            }
            next = self.token();
            table.raw_set(key, self.value(next)?)?;
            match self.token() {
                (_, Token::Sign(b'}')) => break,
                (_, Token::Sign(b',')) => next = self.token(),
                other => return self.wanted("comma or object end", other),
            }
        }
        self.depth -= 1;
        Ok(table)
    }

    fn array(&mut self) -> Result<Table> {
        self.descend()?;
        let items = self.lua.create_table()?;
        let mut next = self.token();
        if !matches!(next.1, Token::Sign(b']')) {
            for at in 1.. {
                items.raw_set(at, self.value(next)?)?;
                match self.token() {
                    (_, Token::Sign(b']')) => break,
                    (_, Token::Sign(b',')) => next = self.token(),
                    other => return self.wanted("comma or array end", other),
                }
            }
        }
        self.depth -= 1;
        Ok(items)
    }

    /// Reads the next token, and returns it with its position. For an error token, the position is where the
    /// error was detected.
    fn token(&mut self) -> (usize, Token) {
        while self.text.get(self.at).is_some_and(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
        let start = self.at;
        let rest = &self.text[start..];
        let word = |word: &[u8]| rest.starts_with(word);
        let (length, token) = match rest.first() {
            None | Some(0) => (0, Token::End),
            Some(sign @ (b'{' | b'}' | b'[' | b']' | b':' | b',')) => (1, Token::Sign(*sign)),
            Some(b'"') => {
                let text = self.string();
                return match text {
                    Ok(text) => (start, Token::Text(text)),
                    Err(why) => (self.at, Token::Wrong(why)),
                };
            }
            _ if word(b"true") => (4, Token::Boolean(true)),
            _ if word(b"false") => (5, Token::Boolean(false)),
            _ if word(b"null") => (4, Token::Null),
            Some(first) => {
                let is_number = first.is_ascii_digit() || *first == b'-';
                match number_at(rest) {
                    _ if is_number && !self.settings.decode_invalid && is_invalid(rest) => {
                        (0, Token::Wrong("invalid number"))
                    }
                    Some((length, n)) if is_number || self.settings.decode_invalid && is_invalid(rest) => {
                        (length, Token::Number(n))
                    }
                    _ if is_number => (0, Token::Wrong("invalid number")),
                    _ => (0, Token::Wrong("invalid token")),
                }
            }
        };
        self.at += length;
        (start, token)
    }

    fn string(&mut self) -> std::result::Result<Vec<u8>, &'static str> {
        self.at += 1;
        let mut out = Vec::new();
        loop {
            let byte =
                *self.text.get(self.at).filter(|byte| **byte != 0).ok_or("unexpected end of string")?;
            match byte {
                b'"' => break,
                b'\\' => {
                    let plain = match self.text.get(self.at + 1).copied().unwrap_or(0) {
                        b'u' => {
                            let (length, letter) =
                                unicode(&self.text[self.at..]).ok_or("invalid unicode escape code")?;
                            out.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
                            self.at += length;
                            continue;
                        }
                        b'b' => 8,
                        b't' => 9,
                        b'n' => 10,
                        b'f' => 12,
                        b'r' => 13,
                        same @ (b'"' | b'\\' | b'/') => same,
                        _ => return Err("invalid escape code"),
                    };
                    out.push(plain);
                    self.at += 2;
                }
                _ => {
                    out.push(byte);
                    self.at += 1;
                }
            }
        }
        self.at += 1;
        Ok(out)
    }
}

/// Decodes one character from an escape such as `\u00e9`, or from a surrogate pair of two escapes.
fn unicode(text: &[u8]) -> Option<(usize, char)> {
    let unit = |at: usize| -> Option<u32> {
        let digits = text.get(at..at + 6)?.strip_prefix(b"\\u")?;
        let digits = std::str::from_utf8(digits).ok().filter(|digits| !digits.starts_with('+'))?;
        u32::from_str_radix(digits, 16).ok()
    };
    match unit(0)? {
        high @ 0xd800..0xdc00 => {
            let low = unit(6).filter(|low| (0xdc00..0xe000).contains(low))?;
            Some((12, char::from_u32(0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff))?))
        }
        plain => Some((6, char::from_u32(plain)?)),
    }
}

/// True for numbers that JSON doesn't have: infinite, NaN, hexadecimal, with leading zeros, or with a plus sign.
fn is_invalid(text: &[u8]) -> bool {
    let plain = text.strip_prefix(b"-").unwrap_or(text);
    match plain {
        _ if text.starts_with(b"+") => true,
        [b'0', next, ..] => next.is_ascii_digit() || matches!(next, b'x' | b'X'),
        _ => ["inf", "nan"]
            .iter()
            .any(|name| plain.get(..3).is_some_and(|start| start.eq_ignore_ascii_case(name.as_bytes()))),
    }
}

/// Parses the number at the start of `text`, as C's `strtod` does. Returns the number of bytes read and the
/// value.
fn number_at(text: &[u8]) -> Option<(usize, f64)> {
    let sign = usize::from(matches!(text.first(), Some(b'-' | b'+')));
    let digits =
        |from: usize| text[from.min(text.len())..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let plain = &text[sign..];
    let negate = |n: f64| if text[0] == b'-' { -n } else { n };
    for (name, value) in [("infinity", f64::INFINITY), ("inf", f64::INFINITY), ("nan", f64::NAN)] {
        if plain.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name.as_bytes())) {
            return Some((sign + name.len(), negate(value)));
        }
    }
    if let [b'0', b'x' | b'X', hex @ ..] = plain {
        let length = hex.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
        if length > 0 {
            let digit = |byte: &u8| f64::from(char::from(*byte).to_digit(16).unwrap_or(0));
            let n = hex[..length].iter().fold(0.0, |n, byte| n * 16.0 + digit(byte));
            return Some((sign + 2 + length, negate(n)));
        }
    }
    let whole = digits(sign);
    let mut end = sign + whole;
    if text.get(end) == Some(&b'.') {
        let part = digits(end + 1);
        if whole + part == 0 {
            return None;
        }
        end += 1 + part;
    } else if whole == 0 {
        return None;
    }
    if matches!(text.get(end), Some(b'e' | b'E')) {
        let signed = usize::from(matches!(text.get(end + 1), Some(b'-' | b'+')));
        let exponent = digits(end + 1 + signed);
        end += if exponent > 0 { 1 + signed + exponent } else { 0 };
    }
    Some((end, std::str::from_utf8(&text[..end]).ok()?.parse().ok()?))
}
