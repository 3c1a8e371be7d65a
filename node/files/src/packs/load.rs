//! Finds the chunks of a pack at a node's start.
//!
//! Each header leads to the next one. After a damaged header, the following bytes are searched for a record that
//! matches its hash. From there on no length is trusted without that proof, because a stored file may itself contain
//! records.
//! Invariant: the only bytes that are cut off are those at the end of the newest pack that hold no readable record.

use super::PackFile;
use super::index::Place;
use super::record::{HEADER_BYTES, Header};
use crate::zoo::{self, Bug};
use plait_base::Digest;
use plait_base::contents::name_of;
use std::io;

/// The search for a header reads this much at a time. Bytes that the disk can't read cost one such block.
const SEARCH_BYTES: u64 = 4 << 10;
const HEADER: u64 = HEADER_BYTES as u64;

/// A range of a pack that holds no sound chunk, although it should.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Damage {
    pub pack: u32,
    pub at: u64,
    pub bytes: u64,
}

pub(super) struct Loaded {
    pub chunks: Vec<(Digest, Place)>,
    pub damage: Vec<Damage>,
    /// Length of the pack.
    pub bytes: u64,
    /// True if the pack is synced, and more chunks may follow at its end.
    pub appendable: bool,
}

struct Scan<'a> {
    file: &'a dyn PackFile,
    pack: u32,
    length: u64,
    /// True once the disk has refused a read. The bytes may be readable later, so nothing is cut off.
    unreadable: bool,
}

/// Lists the chunks of a pack. Those of the `newest` pack are all verified, because a power loss may have torn them.
pub(super) fn load(file: &dyn PackFile, pack: u32, newest: bool) -> io::Result<Loaded> {
    let length = file.length()?;
    let mut scan = Scan { file, pack, length: length.min(u32::MAX.into()), unreadable: false };
    let (mut chunks, mut damage, mut at) = (Vec::new(), Vec::new(), 0);
    while let Some((header, place)) = scan.header(at) {
        match header {
            Header::Unused { .. } => {}
            Header::Chunk { name, .. } if !newest => chunks.push((name, place)),
            Header::Chunk { name, .. } | Header::Suspect { name, .. } if scan.matches(&name, place) => {
                chunks.push((name, place));
            }
            Header::Suspect { .. } => {}
            Header::Chunk { .. } if zoo::on(Bug::DamageCutsPack) => break,
            Header::Chunk { name, bytes } => {
                damage.push(Damage { pack, at, bytes: place.end() - at });
                // Without the mark, the chunk would count as stored once this pack is no longer the newest.
                scan.unreadable |= file.write(at, &Header::Suspect { name, bytes }.encode()).is_err();
            }
        }
        at = place.end();
    }
    while let Some((name, place)) = scan.search(at).filter(|_| !zoo::on(Bug::DamageCutsPack)) {
        if u64::from(place.at) > at {
            damage.push(Damage { pack, at, bytes: u64::from(place.at) - at });
        }
        chunks.push((name, place));
        at = place.end();
    }
    let appendable = newest && !scan.unreadable && length == scan.length;
    if at < length && appendable {
        file.truncate(at)?;
    } else if at < length {
        damage.push(Damage { pack, at, bytes: length - at });
    }
    // An earlier process may have appended to the newest pack, and may have repaired a header in any.
    file.sync()?;
    Ok(Loaded { chunks, damage, bytes: if appendable { at } else { length }, appendable })
}

impl Scan<'_> {
    fn read(&mut self, at: u64, out: &mut [u8]) -> bool {
        let read = self.file.read(at, out).is_ok();
        self.unreadable |= !read;
        read
    }

    /// Reads the header at `at`. Returns `None` if there is none, or if its record is incomplete.
    fn header(&mut self, at: u64) -> Option<(Header, Place)> {
        let mut bytes = [0; HEADER_BYTES];
        (at + HEADER <= self.length && self.read(at, &mut bytes)).then_some(())?;
        self.record(at, &bytes)
    }

    fn record(&self, at: u64, bytes: &[u8; HEADER_BYTES]) -> Option<(Header, Place)> {
        let header = Header::decode(bytes)?;
        let place = Place { pack: self.pack, at: at as u32, bytes: header.bytes() };
        (place.end() <= self.length).then_some((header, place))
    }

    fn matches(&mut self, name: &Digest, place: Place) -> bool {
        let mut bytes = vec![0; place.bytes as usize];
        self.read(place.start(), &mut bytes) && name_of(&bytes) == *name
    }

    /// Finds the first record at or after `from` whose bytes match their name.
    fn search(&mut self, mut from: u64) -> Option<(Digest, Place)> {
        let mut block = Vec::new();
        while from + HEADER <= self.length {
            block.resize((SEARCH_BYTES + HEADER - 1).min(self.length - from) as usize, 0);
            if self.read(from, &mut block) {
                for (at, bytes) in (from..).zip(block.array_windows::<HEADER_BYTES>()) {
                    // Most offsets can be ruled out without a checksum.
                    let length = u32::from_le_bytes(bytes[..4].try_into().expect("four bytes"));
                    if u64::from(length) < self.length - at
                        && *bytes != [0; HEADER_BYTES]
                        && let Some((Header::Chunk { name, .. } | Header::Suspect { name, .. }, place)) =
                            self.record(at, bytes)
                        && self.matches(&name, place)
                    {
                        return Some((name, place));
                    }
                }
            }
            from += SEARCH_BYTES;
        }
        None
    }
}
