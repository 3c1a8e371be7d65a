//! The cache in a backup: `cache.rdb`, which Redis loads, and the settings in the manifest.

use crate::manifest::{Manifest, Text};
use anyhow::{Context, Result, anyhow};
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

/// Reads a file that a Redis server has saved, and notes the details that the backup lacks.
pub fn of_redis(path: &Path, manifest: &mut Manifest) -> Result<Cache> {
    let (mut cache, file) = (Cache::new(0), std::fs::read(path).context("the file of Redis")?);
    let losses =
        cache.read_foreign_rdb(&file).map_err(|why| anyhow!("the file of Redis can't be read: {why}"))?;
    // A restore names them too, and they do not make the backup invalid.
    manifest.caveats.extend(losses.clone());
    manifest.left_out.extend(losses);
    Ok(cache)
}

/// One sentence for each user and each configuration value of the cache. Redis does not read them from its file.
pub fn not_for_redis(manifest: &Manifest) -> impl Iterator<Item = String> {
    manifest.cache_settings.iter().filter_map(|(name, _)| {
        let name = String::from_utf8_lossy(name.bytes());
        let (kind, name) = name.split_once(':').filter(|(kind, _)| ["user", "config"].contains(kind))?;
        Some(format!("the cache's {kind} {name} is left out: Redis takes it from --redis-conf"))
    })
}
