//! The cache in a backup: `cache.rdb`, which Redis loads, and the settings in the manifest.

use crate::manifest::{Manifest, Text};
use anyhow::{Context, Result};
use plait_replica::cache::{Cache, DATABASES};
use std::io::{BufWriter, Write};
use std::path::Path;

const FILE: &str = "cache.rdb";

pub fn dump(cache: &Cache, dir: &Path, manifest: &mut Manifest) -> Result<()> {
    let keyspace = cache.keyspace();
    manifest.counts.keys = (0..DATABASES).map(|db| keyspace.db(db).len() as u64).sum();
    manifest.cache_settings =
        keyspace.settings(b"").map(|(name, value)| (Text::of(name), Text::of(value))).collect();
    let mut file = BufWriter::new(std::fs::File::create(dir.join(FILE)).context(FILE)?);
    cache.write_rdb(0, &mut |bytes| file.write_all(bytes)).and_then(|()| file.flush()).context(FILE)
}

pub fn load(dir: &Path, manifest: &Manifest) -> Result<Cache> {
    let mut cache = Cache::new(0);
    cache.read_rdb(&std::fs::read(dir.join(FILE)).context(FILE)?).context("cache.rdb is damaged")?;
    manifest.cache_settings.iter().for_each(|(name, value)| cache.put_setting(name.bytes(), value.bytes()));
    Ok(cache)
}
