//! Compares a backup with a second one, which was taken from a cluster that was restored from the first.

use crate::files::{self, Line};
use crate::manifest::Manifest;
use crate::sql;
use anyhow::Result;
use plait_base::Digest;
use plait_store::{Settings, Store};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

const BLOCK_BYTES: u64 = 1 << 20;

/// A fingerprint for each part of a backup, by the part's name.
type Parts = BTreeMap<String, Digest>;

fn fingerprint(path: &Path) -> Result<Digest> {
    sum_of(std::fs::File::open(path)?)
}

fn sum_of(mut bytes: impl Read) -> Result<Digest> {
    let (mut sum, mut block) = (Digest::default(), Vec::new());
    while bytes.by_ref().take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
        sum = Digest::of(&[&sum.0, &block]);
        block.clear();
    }
    Ok(sum)
}

/// Keys that have expired at `now_ms` do not count, because the restored cluster may have removed them.
fn parts(dir: &Path, now_ms: u64) -> Result<Parts> {
    let (manifest, mut parts) = (Manifest::read(dir)?, Parts::new());
    for (name, path) in sql::files(dir)? {
        parts.insert(format!("sql/{name}"), fingerprint(&path)?);
    }
    if manifest.is_real("sql") {
        // A node of Galera rounds an id counter up to its own next id.
        let script = std::fs::read_to_string(dir.join("sql").join(sql::TABLES))?;
        let words = script.split(' ').filter(|word| !word.starts_with("AUTO_INCREMENT="));
        parts.insert(format!("sql/{}", sql::TABLES), sum_of(words.collect::<Vec<_>>().join(" ").as_bytes())?);

        // It does the same to a sequence.
        if let Ok(script) = std::fs::read_to_string(dir.join("sql").join(sql::MARIADB_FIRST)) {
            let lines: Vec<&str> = script.lines().filter(|line| !line.starts_with("DO SETVAL(")).collect();
            parts.insert(format!("sql/{}", sql::MARIADB_FIRST), sum_of(lines.join("\n").as_bytes())?);
        }
    }
    // Older releases have written the same definitions in other words.
    if !manifest.has_complete_definitions {
        let store = Store::new(Settings::default(), 0, plait_sql::compile_check);
        for (file, script) in sql::definitions(&mut sql::load_definitions(store, dir, &manifest)?)? {
            parts.insert(format!("sql/{file}"), sum_of(script.as_bytes())?);
        }
    }
    parts.insert("the passwords".into(), Digest::of(&[&serde_json::to_vec(&manifest.passwords)?]));
    let mut sum = Digest::of(&[&serde_json::to_vec(&manifest.cache_settings)?]);
    let cache = crate::cache::load(dir, &manifest)?;
    if manifest.is_real("cache") {
        // Each Redis server has another order of fields and members.
        sum = Digest::of(&[&sum.0, &cache.hash_keys(now_ms)]);
    } else {
        cache.write_rdb(now_ms, &mut |bytes| {
            sum = Digest::of(&[&sum.0, bytes]);
            anyhow::Ok(())
        })?;
    }
    parts.insert("the cache".into(), sum);
    for line in files::listing(dir)? {
        let content = if line.has_content() { fingerprint(&line.place(dir))? } else { Digest::default() };
        let name = format!("files/{}", line.path.bytes().escape_ascii());
        let line = Line { stored_as: None, ..line };
        // A cluster gives the four writable directories to the user who runs it.
        let is_given = files::WRITABLE.iter().any(|it| it.as_bytes() == line.path.bytes());
        // GlusterFS sets the times of the last access and of the last change by itself.
        let line = if manifest.is_real("files") { Line { times: [line.times[1]; 3], ..line } } else { line };
        let line = if is_given { Line { uid: 0, gid: 0, times: [line.times[1]; 3], ..line } } else { line };
        parts.insert(name, Digest::of(&[&serde_json::to_vec(&line)?, &content.0]));
    }
    Ok(parts)
}

/// The names of the parts that differ.
pub fn differences(one: &Path, other: &Path, now_ms: u64) -> Result<Vec<String>> {
    let (one, other) = (parts(one, now_ms)?, parts(other, now_ms)?);
    let extra = other.keys().filter(|name| !one.contains_key(*name));
    Ok(one.keys().filter(|name| one.get(*name) != other.get(*name)).chain(extra).cloned().collect())
}
