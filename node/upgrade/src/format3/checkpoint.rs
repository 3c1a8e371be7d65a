//! Reads a checkpoint of format 3 into the current store.
//!
//! Rows and table definitions are encoded as in format 7, with two exceptions. A key begins with 1 or 2 instead
//! of the store's tag. A table's definition lacks the owner of its ids and its list of old row layouts.

use super::{FORMAT, State};
use crate::Error;
use crate::stage::{self, NodeDir, Progress};
use plait_base::{Digest, Index, Reader, Room, SetHash, Term, Writer, codec};
use plait_consensus::{Members, Verdicts};
use plait_host::config::Config;
use plait_store::Importer;
use std::fs;
use std::io::ErrorKind;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

const TABLES: u8 = 1;
/// Format and version of the rules of the store's header that is made for the importer.
const IMPORTED_AS: (u16, u16) = (7, 1);

/// The head file of a checkpoint.
pub struct Checkpoint {
    /// The sled directory with the rows.
    rows: PathBuf,
    pub index: Index,
    term: Term,
    verdicts: Verdicts,
    /// The fields of the store's header before its digest: seqno and hash chain.
    position: Vec<u8>,
    digest: Digest,
    horizon: u64,
    next_table: u32,
    /// The last fields of the store's header: the seqno of the last change of a definition, and the settings.
    rest: Vec<u8>,
}

impl Checkpoint {
    /// The checkpoints of a node whose head files are sound.
    pub fn all(dir: &NodeDir, progress: Progress) -> Vec<Checkpoint> {
        let mut found = Vec::new();
        for rows in ["checkpoint-a", "checkpoint-b"].map(|name| dir.path.join(name)) {
            let head = rows.with_extension("head");
            let read = match fs::read(&head) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => Err(error.to_string()),
                Ok(bytes) => Checkpoint::decode(rows, &bytes),
            };
            match read {
                Ok(checkpoint) => found.push(checkpoint),
                Err(why) => progress(Some(&format!("{} can't be used: {why}", head.display()))),
            }
        }
        found
    }

    fn decode(rows: PathBuf, bytes: &[u8]) -> Result<Checkpoint, String> {
        let sound = bytes.split_last_chunk::<32>().filter(|(body, sum)| Digest::of(&[body]).0 == **sum);
        let body =
            sound.and_then(|(body, _)| body.strip_prefix(b"plaithd\n")).ok_or("its checksum is wrong")?;
        Checkpoint::fields(rows, body).map_err(|why| format!("it {why}"))
    }

    /// Reads three nested headers: those of the storage, the node and the store.
    fn fields(rows: PathBuf, body: &[u8]) -> Result<Checkpoint, codec::Error> {
        let mut r = of_format(body)?;
        let (_generation, _rows, _digest) = (r.u64()?, r.u64()?, r.raw(32)?);
        let mut r = of_format(r.bytes()?)?;
        let (index, term) = (Index(r.u64()?), Term(r.u64()?));
        let (_members, verdicts) = (Members::decode(&mut r)?, Verdicts::decode(&mut r)?);
        let mut r = of_format(r.bytes()?)?;
        let position = r.raw(8 + 32)?.to_vec();
        let digest = Digest(r.raw(32)?.try_into().expect("thirty-two bytes"));
        let (horizon, next_table, rest) = (r.u64()?, r.u32()?, r.raw(8 + 4 * 8)?.to_vec());
        Ok(Checkpoint { rows, index, term, verdicts, position, digest, horizon, next_table, rest })
    }

    /// Reads the rows. The inner error says why this checkpoint is unusable.
    pub fn load(
        self,
        dir: &NodeDir,
        config: &Config,
        progress: Progress,
    ) -> Result<Result<State, String>, Error> {
        if !self.rows.is_dir() {
            return Ok(Err(format!("{} is missing", self.rows.display())));
        }
        // sled writes to a directory that it opens, so it gets a copy.
        let copy = dir.scratch();
        copy_dir(&self.rows, &copy)?;
        let state = catch_unwind(AssertUnwindSafe(|| self.import(&copy, config)));
        stage::remove(&copy, progress)?;
        Ok(state.unwrap_or_else(|_| Err("reading it panicked".to_owned())))
    }

    fn import(self, copy: &Path, config: &Config) -> Result<State, String> {
        let sled = sled::Config::new().path(copy).cache_capacity(config.host.checkpoint_cache_bytes);
        let tree = sled.flush_every_ms(None).open().map_err(|why| why.to_string())?;
        let mut importer =
            Importer::new(config.limits.store.clone(), config.seed(), plait_sql::compile_check);
        let (mut old, mut new) = (SetHash::default(), SetHash::default());
        for row in tree.iter() {
            let (key, value) = row.map_err(|why| why.to_string())?;
            old.add(&key, &value);
            let (key, value) = convert(&key, &value).ok_or("a key is too short")?;
            new.add(&key, &value);
            importer.row(&key, &value).map_err(|why| format!("a row {why}"))?;
        }
        if old.digest() != self.digest {
            return Err("its rows do not match its digest".to_owned());
        }
        let mut head = Writer::new();
        head.u16(IMPORTED_AS.0).u16(IMPORTED_AS.1).raw(&self.position).raw(&new.digest().0);
        head.u64(self.horizon).u32(self.next_table).raw(&self.rest);
        let sum = Digest::of(&[&head.0]);
        let store = importer.finish(&head.raw(&sum.0).0)?;
        let Checkpoint { index, term, verdicts, next_table, .. } = self;
        Ok(State { index, term, store, verdicts, next_table })
    }
}

/// Checks the format number at the start of a header, and returns a reader for the rest.
fn of_format(bytes: &[u8]) -> Result<Reader<'_>, codec::Error> {
    let mut r = Reader::new(bytes);
    match r.u16()? {
        FORMAT => Ok(r),
        other => Err(codec::Error::Format(other)),
    }
}

/// Converts a row of the checkpoint. A key consists of its kind, the table's id, and the row's own key.
fn convert(key: &[u8], value: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let (kind, rest) = key.split_first()?;
    let mut value = Writer(value.to_vec());
    if *kind == TABLES {
        // The table owns its ids, and has no old layouts.
        value.varint(u32::from_be_bytes(*rest.first_chunk()?).into()).varint(0);
    }
    Some(([&[Room::Store.tag(kind & 0xf)], rest].concat(), value.0))
}

fn copy_dir(from: &Path, to: &Path) -> Result<(), Error> {
    fs::create_dir(to).map_err(Error::at(to))?;
    for name in stage::names(from)? {
        let (from, to) = (from.join(&name), to.join(&name));
        match from.is_dir() {
            true => copy_dir(&from, &to)?,
            false => fs::copy(&from, &to).map(drop).map_err(Error::at(&to))?,
        }
    }
    Ok(())
}
