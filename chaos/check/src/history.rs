//! A history: the operations of all clients, with their order and their outcomes.
//!
//! The format is Jepsen's (jepsen.history): one map per invocation and one per completion, in time order. A
//! map's `type` is `invoke`, `ok`, `fail` or `info`. If the completion is `info` or is missing, the outcome
//! is *unknown*: the operation may have taken effect, may take effect later, or may never take effect.

use crate::read::{self, Bad, Format};
use crate::value::Value;
use plait_base::map::Map;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Ok,
    Fail,
    Info,
}

/// An invocation or completion, as written in the history file.
pub struct Line<'a> {
    pub line: usize,
    pub process: i64,
    pub f: &'a str,
    pub invokes: bool,
    /// The operation's outcome. Meaningful only if this line is a completion.
    pub kind: Kind,
}

/// An operation with its outcome.
#[derive(Debug)]
pub struct Call<T> {
    pub process: i64,
    pub f: String,
    pub kind: Kind,
    /// Value of the invocation.
    pub asked: T,
    /// Value of the completion, or `None` if there is no such value.
    pub got: Option<T>,
    /// `invoked` is the position of the invocation among all client lines. `ended` is the position of the
    /// completion, or `NEVER` if the operation never completed.
    pub invoked: u32,
    pub ended: u32,
    /// Line of the completion, or of the invocation if the operation never completed.
    pub line: usize,
    /// The operation's `index` in the file, or its position if the file has no index.
    pub index: i64,
    pub node: Option<String>,
    /// True for a final read at the end of the run. A final read must show every confirmed write.
    pub last: bool,
}

impl<T> Call<T> {
    pub fn ok(&self) -> bool {
        self.kind == Kind::Ok
    }

    /// The completion's value if there is one, otherwise the invocation's value.
    pub fn known(&self) -> &T {
        self.got.as_ref().unwrap_or(&self.asked)
    }
}

pub const NEVER: u32 = u32::MAX;

#[derive(Debug)]
pub struct History<T> {
    /// All operations, in the order of their invocations.
    pub calls: Vec<Call<T>>,
}

/// Number of operations by outcome.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Tally {
    pub ok: u64,
    pub fail: u64,
    pub info: u64,
}

impl Tally {
    pub fn of(kinds: impl Iterator<Item = Kind>) -> Tally {
        let mut tally = Tally::default();
        for kind in kinds {
            *match kind {
                Kind::Ok => &mut tally.ok,
                Kind::Fail => &mut tally.fail,
                Kind::Info => &mut tally.info,
            } += 1;
        }
        tally
    }
}

impl<T> History<T> {
    pub fn tally(&self) -> Tally {
        Tally::of(self.calls.iter().map(|call| call.kind))
    }
}

/// Turns an operation's value into the form that a judge needs.
type Shape<'a, T> = &'a mut dyn FnMut(&Line, Value) -> Result<Option<T>, Bad>;

/// Parses a history. `shape` converts each value to the form that the judge needs. `shape` returns `None` if
/// the value carries no information, and an error if the value is invalid.
pub fn parse<T: Default>(bytes: &[u8], format: Option<Format>, shape: Shape<T>) -> Result<History<T>, Bad> {
    let mut pairing = Pairing { calls: Vec::new(), open: Map::keyed(0), places: 0, indexed: None };
    read::each(bytes, format, &mut |line, value| pairing.take(line, value, shape))?;
    Ok(History { calls: pairing.calls })
}

struct Pairing<T> {
    calls: Vec<Call<T>>,
    /// For each process: the operation that has been invoked but has not completed.
    open: Map<i64, usize>,
    places: u32,
    /// The most recent `index` field in the file, and its line number.
    indexed: Option<(i64, usize)>,
}

impl<T: Default> Pairing<T> {
    fn take(&mut self, line: usize, mut map: Value, shape: Shape<T>) -> Result<(), Bad> {
        if !matches!(map, Value::Map(_)) {
            return Err(Bad::new(line, format!("an operation is a map, and this is {}", short(&map))));
        }
        let kind = map.get("type").ok_or_else(|| Bad::new(line, "the operation has no type"))?;
        let (invokes, kind) = match kind.text() {
            Some("invoke") => (true, Kind::Info),
            Some("ok") => (false, Kind::Ok),
            Some("fail") => (false, Kind::Fail),
            Some("info") => (false, Kind::Info),
            _ => {
                let what = format!("the type is {}; it is one of invoke, ok, fail and info", short(kind));
                return Err(Bad::new(line, what));
            }
        };
        let process = map.take("process").ok_or_else(|| Bad::new(line, "the operation has no process"))?;
        let process = match process {
            // Skip operations of the nemesis (the fault injector). Unlike a client, it has a name instead of a process
            // number.
            Value::Text(_) if process.int_key().is_none() => return Ok(()),
            _ => process
                .int_key()
                .ok_or_else(|| Bad::new(line, format!("the process is {}, not a number", short(&process))))?,
        };
        let f = match map.get("f") {
            None | Some(Value::Nil) => "txn".to_owned(),
            Some(f) => {
                f.text().ok_or_else(|| Bad::new(line, format!("f is {}, not a name", short(f))))?.to_owned()
            }
        };
        let index = self.index(line, &map)?;
        if self.places >= NEVER - 1 {
            return Err(Bad::new(line, "the history has more operations than can be numbered"));
        }
        let place = self.places;
        self.places += 1;
        let value = map.take("value").unwrap_or(Value::Nil);
        let shaped = shape(&Line { line, process, f: &f, invokes, kind }, value)?;
        let node = map.get("node").and_then(Value::text).map(str::to_owned);
        let last = map.get("final") == Some(&Value::Bool(true));
        if invokes {
            if let Some(at) = self.open.insert(process, self.calls.len()) {
                let what = format!(
                    "process {process} asks for something while what it asked for on line {} is not over",
                    self.calls[at].line
                );
                return Err(Bad::new(line, what));
            }
            self.calls.push(Call {
                process,
                f,
                kind: Kind::Info,
                asked: shaped.unwrap_or_default(),
                got: None,
                invoked: place,
                ended: NEVER,
                line,
                index: index.unwrap_or(place.into()),
                node,
                last,
            });
            return Ok(());
        }
        let at = self.open.remove(&process).ok_or_else(|| {
            Bad::new(line, format!("process {process} gets an answer to nothing: its invocation is missing"))
        })?;
        let call = &mut self.calls[at];
        if call.f != f {
            let what =
                format!("process {process} asked for '{}' on line {} and '{f}' ends", call.f, call.line);
            return Err(Bad::new(line, what));
        }
        call.kind = kind;
        call.ended = place;
        call.line = line;
        call.index = index.unwrap_or(place.into());
        call.got = shaped;
        call.node = node.or(call.node.take());
        call.last |= last;
        Ok(())
    }

    /// Checks that the `index` fields agree with the order of the lines, because the verdict is based on line
    /// order.
    fn index(&mut self, line: usize, map: &Value) -> Result<Option<i64>, Bad> {
        let index = match map.get("index") {
            None | Some(Value::Nil) => return Ok(None),
            Some(index) => index.int().ok_or_else(|| {
                Bad::new(line, format!("the index is {}, not a whole number", short(index)))
            })?,
        };
        if let Some((before, at)) = self.indexed.filter(|(before, _)| *before > index) {
            let what =
                format!("index {index} comes after index {before} of line {at}: sort the history by index");
            return Err(Bad::new(line, what));
        }
        self.indexed = Some((index, line));
        Ok(Some(index))
    }
}

/// Shortens a value for an error message.
pub fn short(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(60) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text,
    }
}

/// Describes the invocations that were left out because their process has a name, and is not the nemesis. `judged` is
/// the number of operations that were read.
pub(crate) fn left_out(bytes: &[u8], format: Option<Format>, judged: u64) -> Result<Option<String>, Bad> {
    // Most histories need no second reading.
    if bytes.windows(b"invoke".len()).filter(|word| word == b"invoke").count() as u64 <= judged {
        return Ok(None);
    }
    let (mut count, mut first) = (0, None);
    read::each(bytes, format, &mut |line, map| {
        let name = map.get("process").filter(|process| process.int_key().is_none()).and_then(Value::text);
        if let Some(name) =
            name.filter(|name| *name != "nemesis" && map.get("type").and_then(Value::text) == Some("invoke"))
        {
            count += 1;
            first.get_or_insert_with(|| format!("{name:?} on line {line}"));
        }
        Ok(())
    })?;
    Ok(first.map(|first| format!("operations of processes with a name were left out: {count}, the first of {first}; give each client a number")))
}
