//! Whole database files of Redis (`dump.rdb`), for backups.
//!
//! The keys are written in the order of their names, so that a small change of the cache changes little of the file.
//! The files of Redis 7.0 to 8.8 and of Valkey can be read too. Source: `rdb.c` of Redis 7.4; for later kinds of
//! values, the files that Redis 8.8 and Valkey 9.1 write.

use super::{VERSION, checksum_after, read, write};
use crate::cache::Cache;
use crate::cost;
use crate::keyspace::{DATABASES, Entry, USES_AT_FIRST};
use crate::server::functions::{PREFIX as FUNCTIONS, metadata};

const IDLE: u8 = 0xf8;
const USES: u8 = 0xf9;
const FACT: u8 = 0xfa;
const SIZES: u8 = 0xfb;
const EXPIRES_MS: u8 = 0xfc;
const SELECT: u8 = 0xfe;
const END: u8 = 0xff;

/// A server with `rdbchecksum no` ends its file with this.
const NO_CHECKSUM: [u8; 8] = [0; 8];
/// Records from this number on are no keys.
const FIRST_OPCODE: u8 = 0xf0;

/// The state between two records of a file.
#[derive(Default)]
struct Reading {
    database: usize,
    /// The time at which the next key expires, or 0.
    expires: u64,
    /// For each lost part: the first key that has lost it, and the number of such keys.
    losses: std::collections::BTreeMap<&'static str, (Vec<u8>, u64)>,
}

/// Says why the first record of these bytes can't be read.
fn unreadable(record: &[u8]) -> String {
    match record {
        [SELECT, ..] => format!("it has keys in a database above {}", DATABASES - 1),
        [kind @ ..FIRST_OPCODE, rest @ ..] => {
            let name = read::name(rest).map(|(name, _)| name).unwrap_or_default();
            format!("the key {} has a value of kind {kind}, which a backup can't hold", name.escape_ascii())
        }
        [opcode, ..] => format!("it has a record of kind {opcode}, such as the data of a module"),
        [] => "it is cut off".to_owned(),
    }
}

fn magic() -> Vec<u8> {
    format!("REDIS{VERSION:04}").into_bytes()
}

impl Cache {
    /// Gives the bytes of a database file to `out`, piece by piece. Keys that expire before `alive_at` (ms since 1970) are
    /// left out.
    pub fn write_rdb<E>(&self, alive_at: u64, out: &mut dyn FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        let mut sum = 0;
        let mut put = |bytes: &[u8]| {
            sum = checksum_after(sum, bytes);
            out(bytes)
        };
        put(&magic())?;
        put(&write::libraries(self.keyspace.settings(FUNCTIONS).map(|(_, code)| code)))?;
        for number in 0..DATABASES {
            let db = self.keyspace.db(number);
            let all = (0..db.len()).filter_map(|at| db.nth(at));
            let mut keys: Vec<_> = all.filter(|(_, entry)| !entry.has_expired(alive_at)).collect();
            keys.sort_unstable_by_key(|(name, _)| *name);
            if !keys.is_empty() {
                put(&[SELECT, number as u8])?;
            }
            for (name, entry) in keys {
                if entry.expires != 0 {
                    put(&[EXPIRES_MS])?;
                    put(&entry.expires.to_le_bytes())?;
                }
                let value = write::value(&entry.value);
                [&value[..1], &write::name(name), &value[1..]].into_iter().try_for_each(&mut put)?;
            }
        }
        put(&[END])?;
        out(&sum.to_le_bytes())
    }

    /// A hash of the keys that are alive at `alive_at`. The order of fields and members does not matter.
    pub fn hash_keys(&self, alive_at: u64) -> [u8; 20] {
        crate::family::debug::hash_keys(&self.keyspace, |entry| !entry.has_expired(alive_at))
    }

    /// Adds the keys and the functions of a file that [`Cache::write_rdb`] or Redis 7.0 has written. `None` if it is
    /// damaged, or has a module's data or another version.
    pub fn read_rdb(&mut self, file: &[u8]) -> Option<()> {
        let is_own = file.starts_with(&magic()) && !file.ends_with(&NO_CHECKSUM);
        is_own.then(|| self.read_foreign_rdb(file).ok())?.map(drop)
    }

    /// Adds the keys and the functions of a file of any version. Returns a sentence for each kind of detail that this
    /// cache has no place for. The error says what can't be read.
    pub fn read_foreign_rdb(&mut self, file: &[u8]) -> Result<Vec<String>, String> {
        let damaged = || "it is damaged".to_owned();
        let (content, sum) = file.split_last_chunk().ok_or_else(damaged)?;
        if *sum != NO_CHECKSUM && u64::from_le_bytes(*sum) != checksum_after(0, content) {
            return Err(damaged());
        }
        if !content.starts_with(b"REDIS") && !content.starts_with(b"VALKEY") {
            return Err("it is no file of Redis or Valkey".to_owned());
        }

        let mut reading = Reading::default();
        let mut rest = content.get(magic().len()..).ok_or_else(damaged)?;
        while rest != [END] {
            rest = self.read_record(rest, &mut reading).ok_or_else(|| unreadable(rest))?;
        }

        let sentence = |(part, (first, keys)): (&str, (Vec<u8>, u64))| {
            let others = if keys > 1 { format!(" and {} more", keys - 1) } else { String::new() };
            format!("the key {}{others} is kept without {part}", first.escape_ascii())
        };
        Ok(reading.losses.into_iter().map(sentence).collect())
    }

    /// Reads the first record, and returns the bytes after it.
    fn read_record<'a>(&mut self, bytes: &'a [u8], reading: &mut Reading) -> Option<&'a [u8]> {
        Some(match bytes.split_first()? {
            (&SELECT, [selected, rest @ ..]) if usize::from(*selected) < DATABASES => {
                reading.database = usize::from(*selected);
                rest
            }
            (&EXPIRES_MS, rest) => {
                let (time, rest) = rest.split_first_chunk()?;
                reading.expires = u64::from_le_bytes(*time);
                rest
            }
            (&IDLE, rest) => read::after_length(rest)?,
            (&USES, rest) => rest.get(1..)?,
            (&FACT, rest) => read::name(read::name(rest)?.1)?.1,
            (&SIZES, rest) => read::after_length(read::after_length(rest)?)?,
            (&super::kind::FUNCTIONS, rest) => {
                let (code, rest) = read::name(rest)?;
                self.put_setting(&[FUNCTIONS, metadata(&code).ok()?.0.as_bytes()].concat(), &code);
                rest
            }
            (kind, rest) => {
                let (name, rest) = read::name(rest)?;
                let (value, loss, rest) = read::first_value(*kind, rest)?;
                if let Some(part) = loss {
                    reading.losses.entry(part).or_insert_with(|| (name.clone(), 0)).1 += 1;
                }

                let expires = std::mem::take(&mut reading.expires);
                let size = cost::key(&name, expires) + value.size();
                let entry = Entry { value, expires, wave: 0, size, used: 0, uses: USES_AT_FIRST };
                self.keyspace.db_mut(reading.database).put(&name, entry);
                rest
            }
        })
    }

    /// Sets a configuration value, user, script or function of a cache that has no log yet.
    pub fn put_setting(&mut self, name: &[u8], value: &[u8]) {
        self.keyspace.set(name.into(), Some(value.into()));
    }
}
