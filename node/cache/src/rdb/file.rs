//! Whole database files of Redis (`dump.rdb`), for backups.
//!
//! The keys are written in the order of their names, so that a small change of the cache changes little of the file.
//! The files of a Redis 7.0 server can be read too. Source: `rdb.c` of Redis 7.0.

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

    /// Adds the keys and the functions of a file. `None` if it is damaged, or has a module's data or another version.
    pub fn read_rdb(&mut self, file: &[u8]) -> Option<()> {
        let (content, sum) = file.split_last_chunk()?;
        (u64::from_le_bytes(*sum) == checksum_after(0, content)).then_some(())?;
        let (mut rest, mut number, mut expires) = (content.strip_prefix(&magic()[..])?, 0, 0);
        loop {
            rest = match rest.split_first()? {
                (&END, rest) => return rest.is_empty().then_some(()),
                (&SELECT, [selected, rest @ ..]) if usize::from(*selected) < DATABASES => {
                    number = usize::from(*selected);
                    rest
                }
                (&EXPIRES_MS, rest) => {
                    let (time, rest) = rest.split_first_chunk()?;
                    expires = u64::from_le_bytes(*time);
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
                    let ((value, rest), expires) =
                        (read::first_value(*kind, rest)?, std::mem::take(&mut expires));
                    let size = cost::key(&name, expires) + value.size();
                    let entry = Entry { value, expires, wave: 0, size, used: 0, uses: USES_AT_FIRST };
                    self.keyspace.db_mut(number).put(&name, entry);
                    rest
                }
            };
        }
    }

    /// Sets a configuration value, user, script or function of a cache that has no log yet.
    pub fn put_setting(&mut self, name: &[u8], value: &[u8]) {
        self.keyspace.set(name.into(), Some(value.into()));
    }
}
