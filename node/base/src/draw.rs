//! Keyed random numbers (*draws*): each random decision is a function of (seed, stream, entity, counter).
//!
//! With one shared sequence of random numbers, removing one fault from a schedule would change every later
//! decision. A keyed draw depends only on its own key.
//! The mixing function is SplitMix64's finaliser (Steele, Lea, Flood, "Fast splittable pseudorandom number
//! generators", 2014), applied after each part of the key.

fn mix(mut z: u64) -> u64 {
    z = z.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// A random number that depends only on the four parts of the key.
#[inline]
pub fn draw(seed: u64, stream: u64, entity: u64, counter: u64) -> u64 {
    mix(mix(mix(mix(seed) ^ stream) ^ entity) ^ counter)
}

/// Converts the name of a random number stream to its numeric id.
pub const fn stream(name: &str) -> u64 {
    let bytes = name.as_bytes();
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    let mut i = 0;
    while i < bytes.len() {
        hash = (hash ^ bytes[i] as u64).wrapping_mul(0x0000_0100_0000_01b3);
        i += 1;
    }
    hash
}

/// A sequence of random numbers for one combination of stream and entity.
#[derive(Debug, Clone)]
pub struct Draws {
    seed: u64,
    stream: u64,
    entity: u64,
    counter: u64,
}

impl Draws {
    pub fn new(seed: u64, stream_name: &str, entity: u64) -> Draws {
        Draws { seed, stream: stream(stream_name), entity, counter: 0 }
    }

    /// The number of draws so far.
    pub fn drawn(&self) -> u64 {
        self.counter
    }

    /// Continues as if `drawn` numbers had already been drawn.
    pub fn skip_to(&mut self, drawn: u64) {
        self.counter = drawn;
    }

    pub fn next_u64(&mut self) -> u64 {
        self.counter += 1;
        draw(self.seed, self.stream, self.entity, self.counter)
    }

    /// A uniform number in `0..n`; 0 if `n` is 0.
    pub fn below(&mut self, n: u64) -> u64 {
        ((u128::from(self.next_u64()) * u128::from(n)) >> 64) as u64
    }

    /// A uniform number in `lo..=hi`.
    pub fn between(&mut self, lo: u64, hi: u64) -> u64 {
        assert!(lo <= hi, "an empty range has no draw");
        lo + self.below((hi - lo).saturating_add(1))
    }

    /// Returns true with a probability of `per_mille` / 1,000.
    pub fn chance(&mut self, per_mille: u64) -> bool {
        self.below(1000) < per_mille
    }

    /// Picks a random item. Panics if the slice is empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len() as u64) as usize]
    }
}
