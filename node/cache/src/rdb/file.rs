//! Whole database files of Redis (`dump.rdb`), for backups.
//!
//! The keys are written in the order of their names, so that a small change of the cache changes little of the file.
//! Only files that were written here are read. Source: `rdb.c` of Redis 7.0.

use super::{VERSION, checksum_after, read, write};
use crate::cache::Cache;
use crate::cost;
use crate::keyspace::{DATABASES, Entry, USES_AT_FIRST};
use crate::server::functions::PREFIX as FUNCTIONS;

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

    /// Adds the keys of a file from [`write_rdb`](Self::write_rdb). `None` if the file is damaged. Its functions are not
    /// added, because they are among the settings.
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
                (&super::kind::FUNCTIONS, rest) => read::name(rest)?.1,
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
