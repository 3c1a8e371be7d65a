//! The shape and the kind of a command of the cache.

use super::{is_among, request, without_numbers};
use crate::request::{Change, Kind, Request, Service};
use sha1::{Digest, Sha1};

/// So much of a script's hash is its name.
const SCRIPT_NAME_CHARS: usize = 8;
const PLAIN_WORD_BYTES_MAX: usize = 16;

/// The commands that Redis 7 to 8 and Valkey refuse on a replica, without those of modules.
pub(crate) const CACHE_WRITES: &str = "APPEND BITFIELD BITOP BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN COPY DECR \
    DECRBY DEL DELEX DELIFEQ EVAL EVALSHA EXPIRE EXPIREAT FCALL FLUSHALL FLUSHDB GEOADD GEORADIUS GEORADIUSBYMEMBER \
    GEOSEARCHSTORE GETDEL GETEX GETSET HDEL HEXPIRE HEXPIREAT HGETDEL HGETEX HINCRBY HINCRBYFLOAT HMSET HPERSIST HPEXPIRE \
    HPEXPIREAT HSET HSETEX HSETNX INCR INCRBY INCRBYFLOAT LINSERT LMOVE LMPOP LPOP LPUSH LPUSHX LREM LSET LTRIM MIGRATE MOVE \
    MSET MSETEX MSETNX PERSIST PEXPIRE PEXPIREAT PFADD PFMERGE PSETEX RENAME RENAMENX RESTORE RPOP RPOPLPUSH RPUSH RPUSHX SADD \
    SDIFFSTORE SET SETBIT SETEX SETNX SETRANGE SINTERSTORE SMOVE SORT SPOP SREM SUNIONSTORE SWAPDB UNLINK XACK XACKDEL XADD \
    XAUTOCLAIM XCLAIM XDEL XDELEX XGROUP XREADGROUP XSETID XTRIM ZADD ZDIFFSTORE ZINCRBY ZINTERSTORE ZMPOP ZPOPMAX ZPOPMIN \
    ZRANGESTORE ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE ZUNIONSTORE";
const CACHE_SETUP: &str = "ACL AUTH CLIENT COMMAND CONFIG DBSIZE ECHO FUNCTION HELLO INFO PING QUIT READONLY READWRITE RESET \
    ROLE SCRIPT SELECT TIME UNWATCH";
pub(crate) const SCRIPTS: &str = "EVAL EVALSHA FCALL";
/// The other commands that change no key. Those in none of these lists count as writes.
const CACHE_READS: &str = "BITCOUNT BITPOS CLUSTER DIGEST DUMP EXISTS EXPIRETIME GEODIST GEOHASH GEOPOS GEOSEARCH GET GETBIT \
    GETRANGE HEXISTS HEXPIRETIME HGET HGETALL HKEYS HLEN HMGET HPEXPIRETIME HPTTL HRANDFIELD HSCAN HSTRLEN HTTL HVALS KEYS \
    LASTSAVE LATENCY LCS LINDEX LLEN LOLWUT LPOS LRANGE MEMORY MGET MODULE OBJECT PEXPIRETIME PFCOUNT PSUBSCRIBE PTTL PUBLISH \
    PUBSUB PUNSUBSCRIBE RANDOMKEY SCAN SCARD SDIFF SINTER SINTERCARD SISMEMBER SLOWLOG SMEMBERS SMISMEMBER SPUBLISH \
    SRANDMEMBER SSCAN SSUBSCRIBE STRLEN SUBSCRIBE SUBSTR SUNION SUNSUBSCRIBE TOUCH TTL TYPE UNSUBSCRIBE WAIT WAITAOF WATCH \
    XINFO XLEN XPENDING XRANGE XREAD XREVRANGE ZCARD ZCOUNT ZDIFF ZINTER ZINTERCARD ZLEXCOUNT ZMSCORE ZRANDMEMBER ZRANGE \
    ZRANGEBYLEX ZRANGEBYSCORE ZRANK ZREVRANGE ZREVRANGEBYLEX ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE ZUNION";
const BLOCKING: &str = "BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN XREAD XREADGROUP";
const ADDING: &str = "LINSERT LPUSH LPUSHX RPUSH RPUSHX XADD";
const ACCUMULATING: &str = "APPEND BITFIELD DECR DECRBY HINCRBY HINCRBYFLOAT INCR INCRBY INCRBYFLOAT ZINCRBY";
const WITH_TWO_KEYS: &str = "BLMOVE BRPOPLPUSH COPY LMOVE RENAME RENAMENX RPOPLPUSH SMOVE";

pub(crate) fn script_hash(text: &[u8]) -> String {
    Sha1::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The keys that a write changes.
fn written_keys(name: &str, words: &[&[u8]]) -> Vec<String> {
    let number = |at: usize| str::from_utf8(words.get(at)?).ok()?.parse().ok();
    let (first, count, step) = match name {
        "DEL" | "UNLINK" => (1, words.len(), 1),
        "MSET" | "MSETNX" => (1, words.len(), 2),
        "BLPOP" | "BRPOP" | "BZPOPMAX" | "BZPOPMIN" => (1, words.len().saturating_sub(2), 1),
        "LMPOP" | "ZMPOP" => (2, number(1).unwrap_or(0), 1),
        "EVAL" | "EVALSHA" | "FCALL" | "BLMPOP" | "BZMPOP" => (3, number(2).unwrap_or(0), 1),
        "BITOP" | "XGROUP" => (2, 1, 1),
        _ => (1, 1 + usize::from(is_among(WITH_TWO_KEYS, name)), 1),
    };
    words
        .iter()
        .skip(first)
        .take(count)
        .step_by(step)
        .map(|key| String::from_utf8_lossy(key).into_owned())
        .collect()
}

fn change(name: &str) -> Change {
    let lists = [
        (ADDING, Change::Adds),
        (ACCUMULATING, Change::Accumulates),
        (SCRIPTS, Change::Opaque),
        (CACHE_WRITES, Change::Sets),
    ];
    lists.into_iter().find(|(names, _)| is_among(names, name)).map_or(Change::Opaque, |(_, change)| change)
}

/// Hashes the arguments that are short words in one case. Ids, times and texts are not.
fn plain_words(arguments: &[&[u8]]) -> u32 {
    let is_in = |word: &[u8], is_letter: fn(&u8) -> bool| word.iter().all(|it| is_letter(it) || *it == b'_');
    let is_plain = |word: &&&[u8]| {
        (1..=PLAIN_WORD_BYTES_MAX).contains(&word.len())
            && (is_in(word, u8::is_ascii_lowercase) || is_in(word, u8::is_ascii_uppercase))
    };

    let words: Vec<_> = arguments.iter().filter(is_plain).map(|word| String::from_utf8_lossy(word)).collect();
    super::hash(Service::Cache, &words.join(" "))
}

pub(crate) fn of_command(words: &[&[u8]]) -> Request {
    let word = |at: usize| words.get(at).copied().unwrap_or_default();
    let text = |at: usize| String::from_utf8_lossy(word(at)).into_owned();
    let name = text(0).to_ascii_uppercase();
    let kind = match name.as_str() {
        "MULTI" => Kind::Begin,
        "EXEC" => Kind::Commit,
        "DISCARD" => Kind::Rollback,
        _ if is_among(CACHE_SETUP, &name) => Kind::Setup,
        _ if is_among(CACHE_READS, &name) || name.ends_with("_RO") => Kind::Read,
        _ => Kind::Write,
    };

    let script = match name.trim_end_matches("_RO") {
        "EVAL" => Some(script_hash(word(1))[..SCRIPT_NAME_CHARS].to_owned()),
        "EVALSHA" => Some(text(1).to_ascii_lowercase().chars().take(SCRIPT_NAME_CHARS).collect()),
        "FCALL" => Some(text(1)),
        _ => None,
    };
    let key = match script {
        Some(_) if text(2) != "0" => text(3),
        None if kind != Kind::Setup => text(1),
        _ => String::new(),
    };
    let is_guard = name == "SET" && words.iter().skip(3).any(|word| word.eq_ignore_ascii_case(b"NX"));
    let shape = format!("{name} {}{}", cache_key(&key), if is_guard { " NX" } else { "" });

    let mut request = request(Service::Cache, shape.trim_end(), kind);
    (request.verb, request.name, request.script) = (name.replace("EVALSHA", "EVAL"), key, script);
    if request.script.is_some() {
        request.script_words = plain_words(words.get(2..).unwrap_or_default());
    }
    (request.is_poll, request.ends_transaction) = (is_among(BLOCKING, &name), kind == Kind::Commit);
    if kind == Kind::Write {
        (request.change, request.targets) = (change(&name), written_keys(&name, words));
    }
    request
}

/// A UUID becomes one value, because a part of it may happen to have no digit.
pub fn cache_key(key: &str) -> String {
    let is_hex = |c: char| c.is_ascii_hexdigit() || c == '-';
    let piece = |piece: &str| {
        let run = piece.trim_end_matches(|c| !is_hex(c));
        if run.len() >= 32 { format!("0{}", &piece[run.len()..]) } else { piece.to_owned() }
    };
    without_numbers(&key.split_inclusive(|c| !is_hex(c)).map(piece).collect::<String>(), 1)
}
