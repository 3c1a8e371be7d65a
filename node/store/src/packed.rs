//! A sorted map of byte strings that needs little more memory than their bytes. It holds all rows and index entries.
//!
//! It is a B+tree of three levels: a list of groups of pages. A page has its keys in one buffer and its values in
//! another. Buffers grow in small steps, so a page that is half full wastes nothing.
//! Invariant: no page and no group is empty. The places of the splits are invisible to a reader.

mod batch;
mod strings;

pub use batch::Batch;

use plait_base::Seqno;
use std::ops::Bound;
use strings::Strings;

/// A page with several pairs has at most so many bytes of values, and of keys. An insert moves half of them.
const VALUES_BYTES_MAX: usize = 8 << 10;
const KEYS_BYTES_MAX: usize = 3584;
const PAGES_MAX: usize = if cfg!(test) { 4 } else { 256 };

pub type Bounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);
pub const ALL: Bounds<'static> = (Bound::Unbounded, Bound::Unbounded);

#[derive(Debug, Default, Clone)]
struct Page {
    keys: Strings,
    values: Strings,
    /// No pair was put here at a later position.
    changed: Seqno,
}

impl Page {
    #[inline]
    fn len(&self) -> usize {
        self.keys.len()
    }

    #[inline]
    fn pair(&self, at: usize) -> (&[u8], &[u8]) {
        (self.keys.get(at), self.values.get(at))
    }
}

fn fits(keys_bytes: usize, values_bytes: usize) -> bool {
    keys_bytes <= KEYS_BYTES_MAX && values_bytes <= VALUES_BYTES_MAX
}

#[derive(Debug, Default, Clone)]
struct Level<T> {
    /// The lowest key that belongs to each child but the first.
    fences: Strings,
    children: Vec<T>,
}

impl<T> Level<T> {
    fn of(child: T) -> Level<T> {
        Level { fences: Strings::default(), children: vec![child] }
    }

    fn insert_after(&mut self, at: usize, fence: &[u8], child: T) {
        self.fences.insert(at, fence.len()).copy_from_slice(fence);
        strings::grow(&mut self.children, self.fences.len() + 1);
        self.children.insert(at + 1, child);
    }

    fn remove(&mut self, at: usize) -> T {
        if self.children.len() > 1 {
            self.fences.remove(at.saturating_sub(1));
        }
        if self.children.capacity() > 2 * self.children.len() {
            self.children.shrink_to_fit();
        }
        self.children.remove(at)
    }
}

/// The place of a pair. The place behind the last pair is the first one of a group that does not exist.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    group: usize,
    page: usize,
    at: usize,
}

#[derive(Debug, Default, Clone)]
pub struct Packed {
    groups: Level<Level<Page>>,
    len: usize,
}

impl Packed {
    pub fn len(&self) -> usize {
        self.len
    }

    #[inline]
    fn page(&self, place: Place) -> &Page {
        &self.groups.children[place.group].children[place.page]
    }

    fn page_mut(&mut self, place: Place) -> &mut Page {
        &mut self.groups.children[place.group].children[place.page]
    }

    /// Where the key is or belongs, and whether it is there. The place may be the end of a page.
    #[inline]
    fn find(&self, key: &[u8]) -> (Place, bool) {
        if let Some(place) = self.behind_all(key) {
            return (place, false);
        }
        let group = self.groups.fences.through(key);
        let Some(pages) = self.groups.children.get(group) else { return (Place::default(), false) };
        let page = pages.fences.through(key);
        let found = pages.children[page].keys.search(key);
        (Place { group, page, at: found.unwrap_or_else(|at| at) }, found.is_ok())
    }

    /// The end of the last page, if the key is above all others. Most new rows have such a key.
    #[inline]
    fn behind_all(&self, key: &[u8]) -> Option<Place> {
        let pages = &self.groups.children.last()?.children;
        let keys = &pages.last()?.keys;
        let place = Place { group: self.groups.children.len() - 1, page: pages.len() - 1, at: keys.len() };
        strings::compare(keys.get(keys.len().checked_sub(1)?), key).is_lt().then_some(place)
    }

    fn next_page(&self, place: Place) -> Place {
        match place.page + 1 < self.groups.children[place.group].children.len() {
            true => Place { page: place.page + 1, at: 0, ..place },
            false => Place { group: place.group + 1, page: 0, at: 0 },
        }
    }

    fn end(&self) -> Place {
        Place { group: self.groups.children.len(), page: 0, at: 0 }
    }

    #[inline]
    pub fn get(&self, key: &[u8]) -> Option<&[u8]> {
        let (place, is_there) = self.find(key);
        is_there.then(|| self.page(place).values.get(place.at))
    }

    /// A change of this value does not count for [`changed_after`](Packed::changed_after).
    pub fn get_mut(&mut self, key: &[u8]) -> Option<&mut [u8]> {
        let (place, is_there) = self.find(key);
        is_there.then(|| self.page_mut(place).values.get_mut(place.at))
    }

    /// Gives the key a value of this length, and returns it for the caller to fill.
    pub fn put(&mut self, key: &[u8], length: usize, changed: Seqno) -> &mut [u8] {
        if self.len == 0 {
            self.groups = Level::of(Level::of(Page::default()));
        }
        let (place, is_there) = loop {
            let (place, is_there) = self.find(key);
            let page = self.page(place);
            let (added, freed) = if is_there { (0, page.values.get(place.at).len()) } else { (key.len(), 0) };
            if page.len() == usize::from(is_there)
                || fits(page.keys.bytes() + added, page.values.bytes() + length - freed)
            {
                break (place, is_there);
            }
            let ascends = place.at == page.len() && self.next_page(place) == self.end();
            let at = if ascends || page.len() == 1 { place.at } else { page.len() / 2 };
            self.split(Place { at, ..place }, key);
        };
        self.len += usize::from(!is_there);
        let page = self.page_mut(place);
        page.changed = page.changed.max(changed);
        if is_there {
            return page.values.replace(place.at, length);
        }
        page.keys.insert(place.at, key.len()).copy_from_slice(key);
        page.values.insert(place.at, length)
    }

    /// Adds a key without a value. Returns false if it was there.
    pub fn insert(&mut self, key: &[u8]) -> bool {
        let before = self.len;
        self.put(key, 0, Seqno::ZERO);
        self.len > before
    }

    /// Moves the pairs from `place` on to a new page. If a page stays empty, `key` belongs there.
    fn split(&mut self, place: Place, key: &[u8]) {
        let page = self.page_mut(place);
        let fence = if place.at == page.len() { key } else { page.keys.get(place.at) }.to_vec();
        let (keys, values) = (page.keys.split_off(place.at), page.values.split_off(place.at));
        let rest = Page { keys, values, changed: page.changed };
        let group = &mut self.groups.children[place.group];
        group.insert_after(place.page, &fence, rest);
        if group.children.len() > PAGES_MAX {
            let half = PAGES_MAX / 2;
            let rest =
                Level { fences: group.fences.split_off(half), children: group.children.split_off(half) };
            let fence = group.fences.split_off(half - 1);
            group.children.shrink_to_fit();
            self.groups.insert_after(place.group, fence.get(0), rest);
        }
    }

    pub fn remove(&mut self, key: &[u8]) {
        let (place, true) = self.find(key) else { return };
        self.len -= 1;
        let group = &mut self.groups.children[place.group];
        let page = &mut group.children[place.page];
        page.keys.remove(place.at);
        page.values.remove(place.at);
        if page.len() == 0 {
            return self.remove_page(place);
        }
        for first in [place.page, place.page.saturating_sub(1)] {
            if let Some([a, b]) = group.children.get_mut(first..first + 2)
                && fits(2 * (a.keys.bytes() + b.keys.bytes()), 2 * (a.values.bytes() + b.values.bytes()))
            {
                a.keys.append(&b.keys);
                a.values.append(&b.values);
                a.changed = a.changed.max(b.changed);
                group.remove(first + 1);
            }
        }
    }

    fn remove_page(&mut self, place: Place) {
        let group = &mut self.groups.children[place.group];
        self.len -= group.remove(place.page).len();
        if group.children.is_empty() {
            self.groups.remove(place.group);
        }
    }

    /// Removes some pairs, and shows each to `each`. Returns false if there were none.
    pub fn shed(&mut self, mut each: impl FnMut(&[u8], &[u8])) -> bool {
        let Some(last) = self.groups.children.last() else { return false };
        let place = Place { group: self.groups.children.len() - 1, page: last.children.len() - 1, at: 0 };
        let page = self.page(place);
        (0..page.len()).for_each(|at| each(page.keys.get(at), page.values.get(at)));
        self.remove_page(place);
        true
    }

    /// The place of the first pair above `key`. Without `passes`, the key's own place counts too.
    fn seek(&self, key: &[u8], passes: bool) -> Place {
        let (mut place, is_there) = self.find(key);
        place.at += usize::from(is_there && passes);
        if self.len > 0 && place.at == self.page(place).len() { self.next_page(place) } else { place }
    }

    pub fn between(&self, (from, to): Bounds<'_>) -> Range<'_> {
        let front = match from {
            Bound::Unbounded => Place::default(),
            Bound::Included(key) => self.seek(key, false),
            Bound::Excluded(key) => self.seek(key, true),
        };
        let back = match to {
            _ if front == self.end() => front,
            Bound::Unbounded => self.end(),
            Bound::Included(key) => self.seek(key, true),
            // Most ranges end in their first page.
            Bound::Excluded(key) => match self.page(front).keys.search(key).unwrap_or_else(|at| at) {
                at if at < self.page(front).len() => Place { at, ..front },
                _ => self.seek(key, false),
            },
        };
        Range { map: self, front, back: back.max(front) }
    }

    pub fn keys<'m>(&'m self, bounds: Bounds<'_>) -> impl DoubleEndedIterator<Item = &'m [u8]> + use<'m> {
        Keys(self.between(bounds))
    }

    /// The number of keys between the bounds, at most `max`.
    pub fn count(&self, bounds: Bounds<'_>, max: usize) -> usize {
        let (Range { mut front, back, .. }, mut count) = (self.between(bounds), 0);
        while count < max && (front.group, front.page) < (back.group, back.page) {
            count += self.page(front).len() - front.at;
            front = self.next_page(front);
        }
        max.min(count + back.at.saturating_sub(front.at))
    }

    /// The pairs from a bound on that were put after `since`, and their neighbours.
    pub fn changed_after<'m>(
        &'m self,
        since: Seqno,
        from: Bound<&[u8]>,
    ) -> impl Iterator<Item = (&'m [u8], &'m [u8])> + use<'m> {
        let mut rest = self.between((from, Bound::Unbounded));
        std::iter::from_fn(move || {
            while since > Seqno::ZERO && rest.front != rest.back && self.page(rest.front).changed <= since {
                rest.front = self.next_page(rest.front);
            }
            rest.next()
        })
    }
}

/// The pairs from `front` up to, but without, `back`.
pub struct Range<'m> {
    map: &'m Packed,
    front: Place,
    back: Place,
}

impl<'m> Range<'m> {
    #[inline]
    fn step(&mut self) -> Option<(&'m Page, usize)> {
        let (place, map) = (self.front, self.map);
        if place.at == self.back.at && place == self.back {
            return None;
        }
        let page = map.page(place);
        self.front.at += 1;
        if self.front.at == page.len() {
            self.front = map.next_page(place);
        }
        Some((page, place.at))
    }
}

impl<'m> Iterator for Range<'m> {
    type Item = (&'m [u8], &'m [u8]);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.step().map(|(page, at)| page.pair(at))
    }
}

impl DoubleEndedIterator for Range<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let (back, map) = (&mut self.back, self.map);
        if self.front == *back {
            return None;
        }
        if back.at == 0 {
            if back.page == 0 {
                back.group -= 1;
                back.page = map.groups.children[back.group].children.len();
            }
            back.page -= 1;
            back.at = map.page(*back).len();
        }
        back.at -= 1;
        Some(map.page(*back).pair(back.at))
    }
}

struct Keys<'m>(Range<'m>);

impl<'m> Iterator for Keys<'m> {
    type Item = &'m [u8];

    #[inline]
    fn next(&mut self) -> Option<&'m [u8]> {
        self.0.step().map(|(page, at)| page.keys.get(at))
    }
}

impl DoubleEndedIterator for Keys<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.0.next_back().map(|(key, _)| key)
    }
}

#[cfg(test)]
mod tests;
