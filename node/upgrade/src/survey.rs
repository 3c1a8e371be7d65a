//! Finds out which format each node's directory has, and what must be done. Changes nothing.

use crate::stage::{NodeDir, SEAL, Stage};
use crate::{Error, format3};
use plait_base::disk::File;
use plait_base::{FORMATS, Slot};
use std::io::Read;

/// The state of one node's directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    /// The directory has no file whose format can be told.
    Nothing,
    Format(u16),
    /// A conversion has sealed the directory. The value says how far it has come.
    Sealed(Option<Stage>),
}

impl Found {
    pub fn format(self) -> Option<u16> {
        match self {
            Found::Nothing => None,
            Found::Format(format) => Some(format),
            Found::Sealed(_) => Some(format3::FORMAT),
        }
    }

    fn is_current(self) -> bool {
        matches!(self, Found::Format(format) if FORMATS.contains(&format))
    }
}

/// What must be done before the nodes can start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    Nothing,
    /// The old files must be read, and new ones written.
    Convert,
    /// The new files are verified, and must be put in place.
    Finish,
    /// Old and current directories are mixed, and the current ones are no majority.
    Mixed,
}

pub fn need(found: &[Found; 3]) -> Need {
    let count = |is: &dyn Fn(Found) -> bool| found.iter().filter(|found| is(**found)).count();
    let old = count(&|found| found == Found::Format(format3::FORMAT));
    let sealed = count(&|found| matches!(found, Found::Sealed(_)));
    let verified = count(&|found| found == Found::Sealed(Some(Stage::Verified)));
    let moved = count(&|found| matches!(found, Found::Sealed(Some(Stage::Moving | Stage::Placing))));
    let current = count(&Found::is_current);
    // Until all nodes are sealed, the old release may have run again. So the new files may be stale.
    if moved > 0 || verified == 3 || verified > 0 && current > 0 {
        return Need::Finish;
    }
    match (old + sealed, current) {
        // Two current nodes serve. The third is refused at its start, and can be filled again from them.
        (0, _) | (_, 2..) => Need::Nothing,
        (_, 0) => Need::Convert,
        _ => Need::Mixed,
    }
}

/// Explains [`Need::Mixed`].
pub fn mixed(found: &[Found; 3]) -> String {
    let words = Slot::ALL.map(|slot| match found[slot.at()].format() {
        Some(format) => format!("{slot} has format {format}"),
        None => format!("{slot} has no data"),
    });
    format!(
        "{}; the directories are from different times, so restore all three from one time",
        words.join(", ")
    )
}

pub fn all(dirs: &[NodeDir; 3]) -> Result<[Found; 3], Error> {
    Ok([one(&dirs[0])?, one(&dirs[1])?, one(&dirs[2])?])
}

fn one(dir: &NodeDir) -> Result<Found, Error> {
    if !dir.path.is_dir() {
        return Ok(Found::Nothing);
    }
    let identity = dir.identity()?;
    if identity.starts_with(SEAL) || dir.stage() == Some(Stage::Placing) {
        return Ok(Found::Sealed(dir.stage()));
    }
    if let Some(format) = format_of(&identity, b"plait-id", format3::IDENTITY_SUMMED_BYTES) {
        return Ok(Found::Format(format));
    }
    // The identity file is missing or damaged. The log has the format too.
    for (_, path) in segments(dir)? {
        let mut head = Vec::new();
        let file = std::fs::File::open(&path).map_err(Error::at(&path))?;
        file.take(64).read_to_end(&mut head).map_err(Error::at(&path))?;
        if let Some(format) = format_of(&head, b"plaitwal", format3::HEAD_SUMMED_BYTES) {
            return Ok(Found::Format(format));
        }
    }
    Ok(Found::Nothing)
}

/// The format number after `magic`. `None` unless the first `summed` bytes are followed by their checksum.
pub fn format_of(bytes: &[u8], magic: &[u8; 8], summed: usize) -> Option<u16> {
    let (body, sum) = (bytes.get(..summed)?, bytes.get(summed..summed + 4)?);
    let sound = body.starts_with(magic) && crc32c::crc32c(body).to_le_bytes() == sum;
    sound.then(|| u16::from_le_bytes([body[8], body[9]]))
}

/// Numbers and paths of the log's files.
pub fn segments(dir: &NodeDir) -> Result<Vec<(u32, std::path::PathBuf)>, Error> {
    let numbered = |name: String| match File::parse(&name)? {
        File::Segment(number) => Some((number, dir.path.join(name))),
        File::Identity => None,
    };
    Ok(crate::stage::names(&dir.path)?.into_iter().filter_map(numbered).collect())
}
