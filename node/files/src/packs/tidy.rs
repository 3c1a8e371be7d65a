//! Gives the space of dropped chunks back to the file system.
//!
//! The space of a large chunk is freed in place. When less than half of a pack is in use, its chunks are copied to the
//! newest pack, and the pack is removed. If the disk has no room for the copies, all unused ranges are freed in place.
//! Nothing is freed in place in the newest pack, because a release with format 7 would cut that pack at the gap.
//! Invariant: the index names the old copy of a chunk until its new copy is synced.

use super::index::{Pack, Place};
use super::record::{HEADER_BYTES, Header};
use super::{Bounds, Packs, reported};
use crate::zoo::{self, Bug};
use plait_base::Digest;
use plait_base::contents::Answer;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;

pub(super) struct Tidying {
    /// False if no pack has changed since the last look, so that there is nothing to do.
    pub due: bool,
    /// For each pack: the records of large chunks that were dropped.
    dropped: BTreeMap<u32, Vec<Range<u64>>>,
    /// The pack that is being compacted, and the chunks that it still holds.
    moving: Option<(u32, VecDeque<(Place, Digest)>)>,
}

impl Tidying {
    pub fn at_start() -> Tidying {
        Tidying { due: true, dropped: BTreeMap::new(), moving: None }
    }

    pub fn dropped(&mut self, places: impl Iterator<Item = Place>, bounds: &Bounds) {
        self.due = true;
        for place in places.filter(|place| u64::from(place.bytes) >= bounds.punched_bytes_min) {
            self.dropped.entry(place.pack).or_default().push(place.at.into()..place.end());
        }
    }
}

impl Packs {
    /// True if [`tidy`](Self::tidy) may have work.
    pub fn is_untidy(&self) -> bool {
        self.tidying.due
    }

    /// Does one short step of freeing space. After an error, the next attempt follows the next `Drop`.
    pub fn tidy(&mut self, answers: &mut Vec<Answer>) -> io::Result<()> {
        self.tidying.due = false;
        let newest = self.newest.as_ref().map(|newest| newest.number);
        if let Some(number) = self.wasteful(|pack| pack.used == 0) {
            self.remove(number, answers)?;
        } else if let Some(dropped) =
            self.tidying.dropped.first_entry().filter(|first| Some(*first.key()) != newest)
        {
            let (number, ranges) = dropped.remove_entry();
            // Not every file system can free a range. A compaction then frees it.
            let _ = self.free(number, &ranges);
        } else if let Some((number, mut chunks)) = self.tidying.moving.take() {
            if let Err(error) = self.move_some(&mut chunks, answers) {
                let _ = self.free(number, &self.unused_ranges(number));
                self.tidying.due = false;
                return Err(error);
            }
            self.tidying.moving = (!chunks.is_empty()).then_some((number, chunks));
        } else if let Some(number) = self.wasteful(|pack| pack.used * 2 < pack.bytes) {
            self.seal_if_newest(number, answers);
            self.tidying.moving = Some((number, self.reader.index().of_pack(number).into()));
        } else {
            return Ok(());
        }
        self.tidying.due = true;
        Ok(())
    }

    /// Finds the pack with the fewest used bytes among those that meet a condition.
    fn wasteful(&self, condition: impl Fn(&Pack) -> bool) -> Option<u32> {
        let newest = self.newest.as_ref().map(|newest| newest.number);
        let is_worth = |number: u32, pack: &Pack| {
            Some(number) != newest || pack.bytes - pack.used >= self.bounds.waste_bytes_min
        };
        let index = self.reader.index();
        let found = index.packs.iter().filter(|(number, pack)| condition(pack) && is_worth(**number, pack));
        found.min_by_key(|(_, pack)| pack.used).map(|(number, _)| *number)
    }

    fn seal_if_newest(&mut self, number: u32, answers: &mut Vec<Answer>) {
        if self.newest.as_ref().is_some_and(|newest| newest.number == number) {
            self.seal(answers);
        }
    }

    fn remove(&mut self, number: u32, answers: &mut Vec<Answer>) -> io::Result<()> {
        self.seal_if_newest(number, answers);
        self.directory.remove(number)?;
        self.reader.index_mut().packs.remove(&number);
        self.tidying.dropped.remove(&number);
        self.tidying.moving.take_if(|(moving, _)| *moving == number);
        // An older pack must not become the newest one.
        self.make_room(answers)
    }

    /// Copies the first of these chunks to the newest pack.
    fn move_some(
        &mut self,
        chunks: &mut VecDeque<(Place, Digest)>,
        answers: &mut Vec<Answer>,
    ) -> io::Result<()> {
        self.make_room(answers)?;
        let (mut copies, mut bytes) = (Vec::new(), 0);
        while bytes < self.bounds.moved_bytes_max
            && let Some((place, name)) = chunks.pop_front()
        {
            if self.reader.index().chunks.get(&name) == Some(&place)
                && let Some(content) = reported(self.reader.stored(&name), &name, answers)
            {
                bytes += place.end() - u64::from(place.at);
                copies.push((name, content));
            }
        }
        let places = self.append(&copies)?;
        if !zoo::on(Bug::PackRemovedBeforeSync) {
            self.try_sync(answers)?;
        }
        let mut index = self.reader.index_mut();
        copies.iter().zip(places).for_each(|((name, _), place)| index.insert(*name, place));
        Ok(())
    }

    /// The ranges of a pack that hold no chunk of the index, and are large enough to be freed in place.
    fn unused_ranges(&self, number: u32) -> Vec<Range<u64>> {
        let index = self.reader.index();
        let used = index.of_pack(number);
        let starts = [0].into_iter().chain(used.iter().map(|(place, _)| place.end()));
        let ends = used.iter().map(|(place, _)| u64::from(place.at)).chain([index.packs[&number].bytes]);
        let bytes_min = self.bounds.punched_bytes_min + HEADER_BYTES as u64;
        starts
            .zip(ends)
            .map(|(start, end)| start..end)
            .filter(|range| range.end - range.start >= bytes_min)
            .collect()
    }

    /// Frees ranges of a pack in place. Their headers are replaced first, so that no header outlives its chunk.
    fn free(&self, number: u32, ranges: &[Range<u64>]) -> io::Result<()> {
        let (file, length) = {
            let pack = &self.reader.index().packs[&number];
            (pack.file.clone(), pack.bytes)
        };
        let inside = ranges.iter().filter(|range| range.end <= length);
        let bytes = |range: &Range<u64>| u32::try_from(range.end - range.start - HEADER_BYTES as u64).ok();
        let ranges: Vec<(u64, u32)> = inside.filter_map(|range| Some((range.start, bytes(range)?))).collect();
        ranges.iter().try_for_each(|&(at, bytes)| file.write(at, &Header::Unused { bytes }.encode()))?;
        file.sync().inspect_err(|_| self.repair_again())?;
        ranges.iter().try_for_each(|&(at, bytes)| file.punch(at + HEADER_BYTES as u64, bytes.into()))
    }
}
