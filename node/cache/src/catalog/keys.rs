//! Describes which arguments of a command are keys, and how the command accesses each key.
//!
//! This information is used by `COMMAND`, by the key patterns of ACL users, and by `CLIENT TRACKING`. Most
//! commands have one range of keys, which is given in the command table. The tables here describe the other
//! commands.

use crate::args::{Args, is, maybe_int};
use crate::command::{Row, flag};
use access::*;

/// Flags that describe how a command accesses a key. Exactly one of `RO`, `RW`, `OW` and `RM` is set. The
/// other flags may be combined freely.
pub(crate) mod access {
    /// The command only reads the key.
    pub const RO: u16 = 1;
    /// The command reads and writes the key.
    pub const RW: u16 = 1 << 1;
    /// The command overwrites the key, regardless of its old value.
    pub const OW: u16 = 1 << 2;
    /// The command removes the key.
    pub const RM: u16 = 1 << 3;
    /// The answer depends on contents of the value, not only on its type or length.
    pub const ACCESS: u16 = 1 << 4;
    pub const UPDATE: u16 = 1 << 5;
    pub const INSERT: u16 = 1 << 6;
    pub const DELETE: u16 = 1 << 7;
    /// The argument is a channel name, although it is listed like a key.
    pub const NOT_KEY: u16 = 1 << 8;
    /// Other arguments decide what happens to the key.
    pub const VARIABLE: u16 = 1 << 9;
    /// The names that `COMMAND` shows, in the order of the bits.
    pub const NAMES: [&str; 10] =
        ["RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key", "variable_flags"];
}

/// Where the search for keys begins.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Begin {
    At(usize),
    /// The keys begin after this keyword. The search for the keyword starts at the given argument index. A
    /// negative index means a backward search from the end.
    After(&'static str, i32),
    Unknown,
}

/// Selects the keys among the arguments, starting at the position given by `Begin`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Find {
    /// Every `step`-th argument up to `last` is a key. `last` is relative to the first key; a negative `last` is
    /// relative to the end. If `parts` isn't 0, the arguments are split into `parts` equal groups, and only the
    /// first group contains keys.
    Range {
        last: i32,
        step: usize,
        parts: usize,
    },
    /// The first argument is the number of keys. The keys follow it.
    Counted,
    Unknown,
}

/// One group of keys.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Spec {
    pub begin: Begin,
    pub find: Find,
    pub access: u16,
}

/// A key among a command's arguments.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Key {
    /// Index of the argument.
    pub at: usize,
    pub access: u16,
}

const fn one(at: usize, access: u16) -> Spec {
    range(at, 0, access)
}

const fn range(at: usize, last: i32, access: u16) -> Spec {
    Spec { begin: Begin::At(at), find: Find::Range { last, step: 1, parts: 0 }, access }
}

const fn counted(at: usize, access: u16) -> Spec {
    Spec { begin: Begin::At(at), find: Find::Counted, access }
}

const fn after(word: &'static str, from: i32, access: u16) -> Spec {
    Spec { begin: Begin::After(word, from), find: Find::Range { last: 0, step: 1, parts: 0 }, access }
}

const fn streams(from: i32) -> Spec {
    let find = Find::Range { last: -1, step: 1, parts: 2 };
    Spec { begin: Begin::After("STREAMS", from), find, access: RO | ACCESS }
}

const fn unknown(access: u16) -> Spec {
    Spec { begin: Begin::Unknown, find: Find::Unknown, access }
}

/// Commands with one range of keys and non-default access bits. The default is `RO | ACCESS` for reads and
/// `RW | UPDATE` for writes.
const ACCESSES: &[(u16, &str)] = &[
    (
        RO,
        "exists hexists hlen hstrlen llen memory|usage object|encoding object|freq object|idletime object|refcount scard \
         sismember strlen touch type watch xlen zcard",
    ),
    (
        RW | INSERT,
        "append hsetnx linsert lpush lpushx pfadd rpush rpushx sadd xgroup|create xgroup|createconsumer",
    ),
    (RW | ACCESS, "pfcount pfdebug"),
    (
        RW | ACCESS | UPDATE,
        "decr decrby getex getset hincrby hincrbyfloat incr incrby incrbyfloat move setbit zincrby",
    ),
    (RW | ACCESS | UPDATE | VARIABLE, "bitfield set"),
    (RW | ACCESS | DELETE, "blpop brpop bzpopmax bzpopmin getdel lpop rpop spop zpopmax zpopmin"),
    (
        RW | DELETE,
        "hdel lrem ltrim srem xautoclaim xdel xgroup|delconsumer xgroup|destroy xtrim zrem zremrangebylex \
         zremrangebyrank zremrangebyscore",
    ),
    (RM | DELETE, "del unlink"),
    (OW | UPDATE, "mset psetex restore restore-asking setex"),
    (OW | INSERT, "msetnx setnx"),
    (NOT_KEY, "spublish ssubscribe sunsubscribe"),
];

/// Commands whose keys are not one range of arguments.
const SPECS: &[(&str, &[Spec])] = &[
    ("blmove brpoplpush lmove rpoplpush smove", &[one(1, RW | ACCESS | DELETE), one(2, RW | INSERT)]),
    ("copy", &[one(1, RO | ACCESS), one(2, OW | UPDATE)]),
    ("rename", &[one(1, RW | ACCESS | DELETE), one(2, OW | UPDATE)]),
    ("renamenx", &[one(1, RW | ACCESS | DELETE), one(2, OW | INSERT)]),
    ("geosearchstore zrangestore", &[one(1, OW | UPDATE), one(2, RO | ACCESS)]),
    ("sdiffstore sunionstore", &[one(1, OW | UPDATE), range(2, -1, RO | ACCESS)]),
    ("sinterstore", &[one(1, RW | UPDATE), range(2, -1, RO | ACCESS)]),
    ("bitop", &[one(2, OW | UPDATE), range(3, -1, RO | ACCESS)]),
    ("pfmerge", &[one(1, RW | ACCESS | INSERT), range(2, -1, RO | ACCESS)]),
    ("sintercard zdiff zinter zintercard zunion", &[counted(1, RO | ACCESS)]),
    ("zdiffstore zinterstore zunionstore", &[one(1, OW | UPDATE), counted(2, RO | ACCESS)]),
    ("lmpop zmpop", &[counted(1, RW | ACCESS | DELETE)]),
    ("blmpop bzmpop", &[counted(2, RW | ACCESS | DELETE)]),
    // A script may do anything with its keys.
    ("eval evalsha fcall", &[counted(2, RW | ACCESS | UPDATE)]),
    ("eval_ro evalsha_ro fcall_ro", &[counted(2, RO | ACCESS)]),
    ("georadius", &[one(1, RO | ACCESS), after("STORE", 6, OW | UPDATE), after("STOREDIST", 6, OW | UPDATE)]),
    (
        "georadiusbymember",
        &[one(1, RO | ACCESS), after("STORE", 5, OW | UPDATE), after("STOREDIST", 5, OW | UPDATE)],
    ),
    ("xread", &[streams(1)]),
    ("xreadgroup", &[streams(4)]),
    // The keys for BY and GET are unknown, because they depend on the elements being sorted. STORE may appear at
    // any position.
    ("sort", &[one(1, RO | ACCESS), unknown(RO | ACCESS), unknown(OW | UPDATE)]),
    ("sort_ro", &[one(1, RO | ACCESS), unknown(RO | ACCESS)]),
];

/// The keys of the command with this full name.
pub(super) fn specs(name: &str, row: &Row) -> Vec<Spec> {
    if let Some((_, specs)) = SPECS.iter().find(|(names, _)| super::lists(names, name)) {
        return specs.to_vec();
    }
    let (first, last, step) = row.keys;
    if first == 0 {
        return Vec::new();
    }
    let usual = if row.has(flag::WRITE) { RW | UPDATE } else { RO | ACCESS };
    let access =
        ACCESSES.iter().find(|(_, names)| super::lists(names, name)).map_or(usual, |(access, _)| *access);
    let last = if last < 0 { last } else { last - first };
    let find = Find::Range { last, step: step as usize, parts: 0 };
    vec![Spec { begin: Begin::At(first as usize), find, access }]
}

/// Returns the keys among a command's arguments, except keys that are known only at run time. Returns no keys
/// if the arguments are invalid, because the command itself reports that error.
pub(crate) fn find_keys(row: &'static Row, args: Args) -> Vec<Key> {
    let specs = &super::of(row).keys;
    if specs.iter().any(|spec| spec.access & VARIABLE != 0 || matches!(spec.begin, Begin::Unknown)) {
        return depending_keys(row, args);
    }
    let mut keys = Vec::new();
    for spec in specs.iter().filter(|spec| spec.access & NOT_KEY == 0) {
        let first = match spec.begin {
            Begin::At(at) => Some(at),
            Begin::After(word, from) => position(args, word, from).map(|at| at + 1),
            Begin::Unknown => None,
        };
        // An optional keyword is absent.
        let Some(first) = first else { continue };
        let Some((first, last, step)) = spec.find.range(args, first) else { return Vec::new() };
        keys.extend((first..=last).step_by(step).map(|at| Key { at, access: spec.access }));
    }
    keys
}

fn position(args: Args, word: &str, from: i32) -> Option<usize> {
    let is_word = |at: &usize| args.get(*at).is_some_and(|arg| is(arg, word));
    match usize::try_from(from) {
        Ok(from) => (from..args.len()).find(is_word),
        Err(_) => (1..=args.len().checked_sub(from.unsigned_abs() as usize)?).rev().find(is_word),
    }
}

impl Find {
    /// Positions of the first and the last key, and the step between keys. `None` if the arguments are invalid.
    fn range(self, args: Args, first: usize) -> Option<(usize, usize, usize)> {
        let (first, last, step) = match self {
            Find::Range { last: last @ 0.., step, .. } => (first, first + last as usize, step),
            Find::Range { last, step, parts: 0 } => {
                (first, args.len().checked_sub(last.unsigned_abs() as usize)?, step)
            }
            Find::Range { step, parts, .. } => {
                (first, first + (args.len().checked_sub(first)? / parts).checked_sub(1)?, step)
            }
            Find::Counted => {
                let count = maybe_int(args.get(first)?).and_then(|n| usize::try_from(n).ok())?;
                (first + 1, first.checked_add(count)?, 1)
            }
            Find::Unknown => return None,
        };
        (first <= last && last < args.len()).then_some((first, last, step))
    }
}

/// Finds the keys of commands whose key access depends on other arguments.
fn depending_keys(row: &Row, args: Args) -> Vec<Key> {
    let first = |access| Key { at: 1, access };
    match row.name {
        "set" => {
            let gets = args.skip(3).iter().any(|word| is(word, "get"));
            vec![first(if gets { RW | ACCESS | UPDATE } else { OW | UPDATE })]
        }
        "bitfield" => {
            let writes = bitfield_writes(args.skip(2));
            vec![first(if writes { RW | ACCESS | UPDATE } else { RO | ACCESS })]
        }
        "sort" => {
            let (mut at, mut store) = (2, None);
            while let Some(word) = args.get(at) {
                at += match word.to_ascii_lowercase().as_slice() {
                    b"limit" => 3,
                    b"get" | b"by" => 2,
                    b"store" => {
                        // If STORE is given several times, the last one takes effect.
                        store = args.get(at + 1).map(|_| Key { at: at + 1, access: OW | UPDATE }).or(store);
                        2
                    }
                    _ => 1,
                };
            }
            std::iter::once(first(RO | ACCESS)).chain(store).collect()
        }
        _ => vec![first(RO | ACCESS)],
    }
}

/// False if this `BITFIELD` command only reads values.
fn bitfield_writes(args: Args) -> bool {
    let mut at = 0;
    while let Some(word) = args.get(at) {
        at += match word.to_ascii_lowercase().as_slice() {
            b"get" if args.len() > at + 2 => 3,
            b"overflow" if args.len() > at + 1 => 2,
            _ => return true,
        };
    }
    false
}
