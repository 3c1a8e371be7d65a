//! A list of byte strings in one buffer. While all have one length, a string costs nothing beside its bytes.

use std::cmp::Ordering;

/// Allocators round a block below this size up to one of four sizes between two powers of two.
const ROUNDED_BYTES_MAX: usize = 8 << 10;

#[derive(Debug, Default, Clone)]
pub struct Strings {
    bytes: Vec<u8>,
    /// Where each string ends. Empty while all have the length `width`.
    ends: Vec<u32>,
    len: u32,
    width: u32,
}

/// Makes room for `needed` items and a few more. A `Vec` would double its size.
pub fn grow<T>(items: &mut Vec<T>, needed: usize) {
    if needed > items.capacity() {
        let bytes = needed * size_of::<T>();
        let step = if bytes > ROUNDED_BYTES_MAX { 1 } else { (bytes.next_power_of_two() / 8).max(32) };
        items.reserve_exact(bytes.next_multiple_of(step) / size_of::<T>() - items.len());
    }
}

#[inline]
fn word(bytes: &[u8], at: usize) -> u64 {
    u64::from_be_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}

/// Like `a.cmp(b)`, whose call of `memcmp` costs more than the comparison of short keys.
#[inline(always)]
pub fn compare(a: &[u8], b: &[u8]) -> Ordering {
    let Some(last) = a.len().min(b.len()).checked_sub(8) else { return a.cmp(b) };
    let mut at = 0;
    while at < last && word(a, at) == word(b, at) {
        at += 8;
    }
    let at = at.min(last);
    word(a, at).cmp(&word(b, at)).then(a.len().cmp(&b.len()))
}

impl Strings {
    #[inline]
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// The length of all strings together.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    #[inline]
    fn start(&self, at: usize) -> usize {
        self.ends.get(at.wrapping_sub(1)).map_or(at * self.width as usize, |end| *end as usize)
    }

    #[inline]
    pub fn get(&self, at: usize) -> &[u8] {
        &self.bytes[self.start(at)..self.start(at + 1)]
    }

    pub fn get_mut(&mut self, at: usize) -> &mut [u8] {
        let span = self.start(at)..self.start(at + 1);
        &mut self.bytes[span]
    }

    /// Like `binary_search`. The strings must ascend.
    #[inline]
    pub fn search(&self, key: &[u8]) -> Result<usize, usize> {
        // This is a key of one integer, which most searches have.
        if let (Ok(key), 9, []) = (<&[u8; 9]>::try_from(key), self.width, &self.ends[..]) {
            let number = |key: &[u8; 9]| u128::from(key[0]) << 64 | u128::from(word(key, 1));
            return self.bytes.as_chunks().0.binary_search_by_key(&number(key), number);
        }
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = low.midpoint(high);
            match compare(self.get(middle), key) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    /// The number of strings that are not above `key`.
    #[inline]
    pub fn through(&self, key: &[u8]) -> usize {
        self.search(key).map_or_else(|at| at, |at| at + 1)
    }

    /// Prepares for a string of this length.
    fn admit(&mut self, length: usize) {
        if self.len == 0 {
            self.width = length as u32;
        } else if self.ends.is_empty() && length != self.width as usize {
            self.ends = (1..=self.len).map(|n| n * self.width).collect();
        }
    }

    /// Turns the `old` bytes of string `at` into `new` bytes, which the caller fills.
    fn resize(&mut self, at: usize, old: usize, new: usize) -> &mut [u8] {
        let (start, before) = (self.start(at), self.bytes.len());
        if old != new {
            let after = before + new - old;
            grow(&mut self.bytes, after);
            self.bytes.resize(before.max(after), 0);
            self.bytes.copy_within(start + old..before, start + new);
            self.bytes.truncate(after);
            let shift = (new as u32).wrapping_sub(old as u32);
            self.ends.iter_mut().skip(at).for_each(|end| *end = end.wrapping_add(shift));
            if new < old && self.bytes.capacity() > after + after / 2 + 64 {
                *self = self.clone();
            }
        }
        &mut self.bytes[start..start + new]
    }

    /// Adds a string of this length, and returns it for the caller to fill.
    pub fn insert(&mut self, at: usize, length: usize) -> &mut [u8] {
        self.admit(length);
        self.len += 1;
        if !self.ends.is_empty() {
            grow(&mut self.ends, self.len as usize);
            self.ends.insert(at, self.start(at) as u32);
        }
        self.resize(at, 0, length)
    }

    /// Gives a string another length, and returns it for the caller to fill.
    pub fn replace(&mut self, at: usize, length: usize) -> &mut [u8] {
        self.admit(length);
        self.resize(at, self.get(at).len(), length)
    }

    pub fn remove(&mut self, at: usize) {
        self.resize(at, self.get(at).len(), 0);
        self.len -= 1;
        if !self.ends.is_empty() {
            self.ends.remove(at);
        }
    }

    pub fn append(&mut self, other: &Strings) {
        for string in (0..other.len()).map(|at| other.get(at)) {
            self.insert(self.len(), string.len()).copy_from_slice(string);
        }
    }

    /// Takes the strings from `at` on.
    pub fn split_off(&mut self, at: usize) -> Strings {
        if at == 0 {
            return std::mem::take(self);
        }
        if at == self.len() {
            if self.bytes.capacity() > self.bytes() + self.bytes() / 4 {
                *self = self.clone();
            }
            // The strings ascend, so the next list will be as long. Growing it in steps would copy it many times.
            let mut next = Strings::default();
            grow(&mut next.bytes, if self.len > 1 { self.bytes() } else { 0 });
            return next;
        }
        let rest = self.part(at, self.len());
        *self = self.part(0, at);
        rest
    }

    fn part(&self, from: usize, to: usize) -> Strings {
        let (start, ends) = (self.start(from), self.ends.get(from..to).unwrap_or_default());
        Strings {
            bytes: self.bytes[start..self.start(to)].to_vec(),
            ends: ends.iter().map(|end| end - start as u32).collect(),
            len: (to - from) as u32,
            width: self.width,
        }
    }

    #[cfg(test)]
    pub fn allocated(&self) -> usize {
        self.bytes.capacity() + 4 * self.ends.capacity()
    }
}
