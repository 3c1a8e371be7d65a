//! Keeps a copy of the cache, and shows each element of a key as a row. A script may write any key, so all are read.

use super::keys::{Cache, bytes, items};
use super::{BYTES_MAX, row_changes, text, unshared};
use crate::check::{Area, Row, RowChange, Store};
use plait_control::aim::{Naming, OWN_KEYS, cache_key};
use plait_control::fail::{Fail, Res};
use plait_control::text::count;
use plait_library::resp::Answer;
use std::collections::BTreeMap;
use std::rc::Rc;

const KEYS_MAX: u64 = 100_000;

/// The columns that describe an element's key.
pub(super) const KEY: &str = "(key)";
pub(super) const FIELD: &str = "(field)";
pub(crate) const EXPIRES: &str = "(expiry)";

/// Returns the next cursor, and then each key and its digest.
const SCAN: &str = "local page = redis.call('SCAN', ARGV[1], 'COUNT', 500)
    local found = {page[1]}
    for _, key in ipairs(page[2]) do
        found[#found + 1] = key
        found[#found + 1] = redis.sha1hex(redis.call('DUMP', key) or '') .. redis.call('PEXPIRETIME', key)
    end
    return found";
/// Returns the fields of a [`Key`].
const READ: &str = "local key = KEYS[1]
    local kind, dump, expires = redis.call('TYPE', key).ok, redis.call('DUMP', key), redis.call('PEXPIRETIME', key)
    if not dump then return {} end
    local reads = {
        string = {'MGET', key}, list = {'LRANGE', key, 0, -1}, set = {'SMEMBERS', key}, hash = {'HGETALL', key},
        zset = {'ZRANGE', key, 0, -1, 'WITHSCORES'}, stream = {'XRANGE', key, '-', '+'}
    }
    return {redis.sha1hex(dump) .. expires, expires, dump, kind, reads[kind] and redis.call(unpack(reads[kind])) or {dump}}";

pub(crate) struct Key {
    digest: Vec<u8>,
    /// In milliseconds since 1970; 0 if it does not expire.
    pub expires_ms: i64,
    dump: Vec<u8>,
    kind: String,
    elements: Vec<Answer>,
}

/// The number of a database, and a key in it.
pub(crate) type Name = (u32, Vec<u8>);
pub(crate) type Keyspace = BTreeMap<Name, Rc<Key>>;

impl Key {
    pub fn has_expired(&self, now_ms: i64) -> bool {
        (1..=now_ms).contains(&self.expires_ms)
    }

    /// True for a stream without entries.
    pub fn is_empty(&self) -> bool {
        self.elements.is_empty()
    }

    async fn read(cache: &mut Cache<'_>, (database, name): &Name) -> Res<Option<Key>> {
        let answer = cache.ask(*database, &[&b"EVAL"[..], READ.as_bytes(), b"1", name]).await?;
        Ok(<[Answer; 5]>::try_from(items(answer)).ok().map(|[digest, expires, dump, kind, elements]| Key {
            digest: bytes(digest),
            expires_ms: expires.number().unwrap_or(0).max(0),
            dump: bytes(dump),
            kind: text(&bytes(kind)),
            elements: items(elements),
        }))
    }

    fn rows(&self, (database, name): &Name) -> Vec<(String, Row)> {
        let name = if *database == 0 { text(name) } else { format!("{} in database {database}", text(name)) };
        let string = |answer: &Answer| text(&bytes(answer.clone()));
        let cell = |column: &str, answer: &Answer| (column.to_owned(), Some(string(answer)));
        let field = |pair: &[Answer]| cell(&format!("field {}", cache_key(&string(&pair[0]))), &pair[1]);

        let row = |element: &[Answer]| {
            let (id, mut row) = match (self.kind.as_str(), element) {
                ("hash", [name, _]) => (string(name), Row::from([cell(FIELD, name), field(element)])),
                ("zset", [member, score]) => {
                    (string(member), Row::from([cell("member", member), cell("value", score)]))
                }
                ("stream", [Answer::List(entry)]) => {
                    let fields = items(entry[1].clone());
                    (
                        string(&entry[0]),
                        fields
                            .as_chunks::<2>()
                            .0
                            .iter()
                            .map(|it| cell(&format!("field {}", string(&it[0])), &it[1]))
                            .collect(),
                    )
                }
                ("list" | "set", [member]) => (string(member), Row::from([cell("member", member)])),
                _ => (String::new(), Row::from([cell("value", &element[0])])),
            };
            row.insert(KEY.to_owned(), Some(name.clone()));
            row.insert(EXPIRES.to_owned(), Some(if self.expires_ms > 0 { "yes" } else { "no" }.to_owned()));
            (format!("{name}\t{id}"), row)
        };

        let width = if matches!(self.kind.as_str(), "hash" | "zset") { 2 } else { 1 };
        self.elements.chunks_exact(width).map(row).collect()
    }
}

/// `Err` says that the cache is too large.
pub(super) async fn read(cache: &mut Cache<'_>, before: &Keyspace) -> Res<Result<Keyspace, String>> {
    let too_large = || {
        let limits = format!("{} keys or {} MiB", count(KEYS_MAX), BYTES_MAX >> 20);
        Ok(Err(format!("the cache is not compared, because it has more than {limits}; use less data")))
    };
    let databases = cache.databases().await?;
    if databases.iter().map(|(_, keys)| keys).sum::<u64>() > KEYS_MAX {
        return too_large();
    }

    let mut keyspace = Keyspace::new();
    let mut size = 0;
    for (database, _) in databases {
        for (name, digest) in digests(cache, database).await? {
            let key = match before.get(&name).filter(|key| key.digest == digest) {
                Some(known) => Some(known.clone()),
                None => Key::read(cache, &name).await?.map(Rc::new),
            };
            size += key.as_ref().map_or(0, |key| key.dump.len() as u64);
            if size > BYTES_MAX {
                return too_large();
            }
            keyspace.extend(key.map(|key| (name, key)));
        }
    }
    Ok(Ok(keyspace))
}

/// Reads the whole cache for a failover. Keys that are still as in `known` are not read again.
pub(crate) async fn copy(cache: &mut Cache<'_>, known: &Keyspace) -> Res<Keyspace> {
    read(cache, known).await?.map_err(|why| {
        Fail::usage("the cache is too large for --lost-writes", why).next("sweep a cluster with fewer keys")
    })
}

/// Takes back the writes between two copies, except those to the keys that are `kept`.
pub(crate) async fn restore(
    cache: &mut Cache<'_>,
    old: &Keyspace,
    now: &Keyspace,
    kept: impl Fn(&Name) -> bool,
) -> Res<()> {
    let now_ms = (plait_control::events::now_us() / 1000).cast_signed();
    for (name, old, new) in unshared(old, now).filter(|(name, ..)| !kept(name)) {
        let old = old.filter(|key| !key.has_expired(now_ms));
        if old.or(new).is_some() {
            cache.put(name, old.map(|key| (key.expires_ms, &key.dump[..]))).await?;
        }
    }
    Ok(())
}

async fn digests(cache: &mut Cache<'_>, database: u32) -> Res<Vec<(Name, Vec<u8>)>> {
    let mut digests = Vec::new();
    let mut cursor = "0".to_owned();
    loop {
        let mut page =
            items(cache.ask(database, &["EVAL", SCAN, "0", &cursor]).await?).into_iter().map(bytes);
        cursor = text(&page.next().unwrap_or_default());
        while let Some((key, digest)) = page.next().zip(page.next()) {
            if !OWN_KEYS.iter().any(|own| key.starts_with(own)) {
                digests.push(((database, key), digest));
            }
        }
        if cursor == "0" {
            return Ok(digests);
        }
    }
}

pub(super) fn store((_, name): &Name, naming: &Naming) -> Store {
    Store { area: Area::Keys, name: naming.key_shape(&String::from_utf8_lossy(name)) }
}

/// A key that has expired by `now_ms` is no change.
pub(super) fn changes(old: &Keyspace, new: &Keyspace, now_ms: i64, naming: &Naming) -> Vec<RowChange> {
    let mut changes = Vec::new();
    for (name, old, new) in unshared(old, new) {
        let old = old.filter(|key| new.is_some() || !key.has_expired(now_ms));
        let [old, new] = [old, new].map(|key| key.map(|it| it.rows(name)).unwrap_or_default());
        changes.extend(row_changes(&store(name, naming), old, new));
    }
    changes
}
