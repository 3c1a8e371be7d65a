//! Compact collections: a sequence of strings and integers in one string.
//!
//! Redis 7.0 writes listpacks, older versions wrote ziplists, and the oldest ones zipmaps. This cache reads all of
//! them. It writes only listpacks, because streams consist of them.

use crate::value::Blob;

/// A cursor over input bytes. Every method returns `None` if too few bytes are left.
#[derive(Debug, Clone, Copy)]
pub struct Input<'a>(pub &'a [u8]);

impl<'a> Input<'a> {
    pub fn take(&mut self, n: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(n)?;
        self.0 = rest;
        Some(taken)
    }

    pub fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*taken)
    }

    pub fn byte(&mut self) -> Option<u8> {
        self.array().map(|[byte]| byte)
    }

    fn length(&mut self) -> Option<usize> {
        self.array().map(|bytes| u32::from_le_bytes(bytes) as usize)
    }

    /// Reads a signed little-endian integer of `N` bytes.
    pub fn integer<const N: usize>(&mut self) -> Option<i64> {
        let bytes: [u8; N] = self.array()?;
        let sign = if bytes[N - 1] >= 128 { -1_i64 } else { 0 };
        Some(bytes.iter().rev().fold(sign, |n, byte| n << 8 | i64::from(*byte)))
    }
}

/// An element of a compact collection.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Element<'a> {
    Text(&'a [u8]),
    Integer(i64),
}

impl Element<'_> {
    pub fn blob(self) -> Blob {
        match self {
            Element::Text(text) => text.into(),
            Element::Integer(n) => n.to_string().into_bytes().into(),
        }
    }

    pub fn integer(self) -> Option<i64> {
        match self {
            Element::Text(text) => crate::args::maybe_int(text),
            Element::Integer(n) => Some(n),
        }
    }
}

#[derive(Debug, Clone, Copy)]
enum Form {
    Listpack,
    Ziplist,
    Zipmap,
}

/// The unread elements of a compact collection.
#[derive(Debug)]
pub struct Packed<'a> {
    rest: Input<'a>,
    form: Form,
    /// True if the next element is the value of a key-value pair. In a zipmap, unused bytes may follow a value.
    is_second: bool,
}

/// Byte after the last element.
const END: u8 = 255;

impl<'a> Packed<'a> {
    fn new(bytes: &'a [u8], header: usize, form: Form) -> Option<Packed<'a>> {
        let mut rest = Input(bytes);
        rest.take(header)?;
        Some(Packed { rest, form, is_second: false })
    }

    pub fn listpack(bytes: &'a [u8]) -> Option<Packed<'a>> {
        Packed::new(bytes, LISTPACK_HEADER, Form::Listpack)
    }

    pub fn ziplist(bytes: &'a [u8]) -> Option<Packed<'a>> {
        Packed::new(bytes, 10, Form::Ziplist)
    }

    pub fn zipmap(bytes: &'a [u8]) -> Option<Packed<'a>> {
        Packed::new(bytes, 1, Form::Zipmap)
    }

    /// True after the last element.
    pub fn is_done(&self) -> bool {
        self.rest.0 == [END]
    }

    /// Reads the next element. The caller expects another element, so `None` means that the collection is
    /// damaged.
    pub fn next(&mut self) -> Option<Element<'a>> {
        if *self.rest.0.first()? == END {
            return None;
        }
        match self.form {
            Form::Listpack => self.listpack_element(),
            Form::Ziplist => self.ziplist_element(),
            Form::Zipmap => self.zipmap_element(),
        }
    }

    fn listpack_element(&mut self) -> Option<Element<'a>> {
        let before = self.rest.0.len();
        let rest = &mut self.rest;
        let head = rest.byte()?;
        let element = match head {
            0..0x80 => Element::Integer(head.into()),
            0x80..0xc0 => Element::Text(rest.take(usize::from(head & 0x3f))?),
            0xc0..0xe0 => {
                let n = i64::from(head & 0x1f) << 8 | i64::from(rest.byte()?);
                Element::Integer(if n >= 1 << 12 { n - (1 << 13) } else { n })
            }
            0xe0..0xf0 => {
                let length = usize::from(head & 0xf) << 8 | usize::from(rest.byte()?);
                Element::Text(rest.take(length)?)
            }
            0xf0 => {
                let length = rest.length()?;
                Element::Text(rest.take(length)?)
            }
            0xf1 => Element::Integer(rest.integer::<2>()?),
            0xf2 => Element::Integer(rest.integer::<3>()?),
            0xf3 => Element::Integer(rest.integer::<4>()?),
            0xf4 => Element::Integer(rest.integer::<8>()?),
            _ => return None,
        };
        let length = before - rest.0.len();
        rest.take(back_length(length))?;
        Some(element)
    }

    fn ziplist_element(&mut self) -> Option<Element<'a>> {
        let rest = &mut self.rest;
        // The length of the previous element comes first. It is not needed.
        if rest.byte()? == 254 {
            rest.length()?;
        }
        let head = rest.byte()?;
        Some(match head {
            0..0x40 => Element::Text(rest.take(usize::from(head))?),
            0x40..0x80 => {
                let length = usize::from(head & 0x3f) << 8 | usize::from(rest.byte()?);
                Element::Text(rest.take(length)?)
            }
            0x80 => {
                let length = u32::from_be_bytes(rest.array()?) as usize;
                Element::Text(rest.take(length)?)
            }
            0xc0 => Element::Integer(rest.integer::<2>()?),
            0xd0 => Element::Integer(rest.integer::<4>()?),
            0xe0 => Element::Integer(rest.integer::<8>()?),
            0xf0 => Element::Integer(rest.integer::<3>()?),
            0xfe => Element::Integer(rest.integer::<1>()?),
            0xf1..=0xfd => Element::Integer(i64::from(head) - 0xf1),
            _ => return None,
        })
    }

    fn zipmap_element(&mut self) -> Option<Element<'a>> {
        let rest = &mut self.rest;
        let length = match rest.byte()? {
            254 => rest.length()?,
            length => length.into(),
        };
        let free = if self.is_second { rest.byte()? } else { 0 };
        self.is_second = !self.is_second;
        let text = rest.take(length)?;
        rest.take(free.into())?;
        Some(Element::Text(text))
    }
}

/// Size of a listpack's header in bytes. The header holds the total length and the number of elements.
const LISTPACK_HEADER: usize = 6;

/// Size in bytes of the length field that follows an element. The field allows reading backwards.
fn back_length(length: usize) -> usize {
    match length {
        ..128 => 1,
        128..16_383 => 2,
        16_383..2_097_151 => 3,
        2_097_151..268_435_455 => 4,
        _ => 5,
    }
}

/// A listpack that is being written.
#[derive(Debug)]
pub struct Listpack {
    bytes: Vec<u8>,
    elements: usize,
}

impl Listpack {
    pub fn new() -> Listpack {
        Listpack { bytes: vec![0; LISTPACK_HEADER], elements: 0 }
    }

    fn element(&mut self, head: &[u8], text: &[u8]) {
        self.bytes.extend_from_slice(head);
        self.bytes.extend_from_slice(text);
        let length = head.len() + text.len();
        let bytes = back_length(length);
        for at in (0..bytes).rev() {
            let more = if at + 1 < bytes { 128 } else { 0 };
            self.bytes.push((length >> (7 * at)) as u8 & 127 | more);
        }
        self.elements += 1;
    }

    pub fn text(&mut self, text: &[u8]) {
        let length = text.len();
        match length {
            ..64 => self.element(&[0x80 | length as u8], text),
            64..4096 => self.element(&[0xe0 | (length >> 8) as u8, length as u8], text),
            _ => {
                let [a, b, c, d] = (length as u32).to_le_bytes();
                self.element(&[0xf0, a, b, c, d], text);
            }
        }
    }

    pub fn integer(&mut self, n: i64) {
        if let Ok(n @ 0..128) = u8::try_from(n) {
            self.element(&[n], &[]);
        } else if let Ok(n) = i32::try_from(n) {
            self.element(&[0xf3], &n.to_le_bytes());
        } else {
            self.element(&[0xf4], &n.to_le_bytes());
        }
    }

    pub fn finish(mut self) -> Vec<u8> {
        self.bytes.push(END);
        let length = self.bytes.len() as u32;
        self.bytes[..4].copy_from_slice(&length.to_le_bytes());
        // `u16::MAX` means that the number of elements is unknown.
        let elements = u16::try_from(self.elements).unwrap_or(u16::MAX);
        self.bytes[4..LISTPACK_HEADER].copy_from_slice(&elements.to_le_bytes());
        self.bytes
    }
}

/// An intset: sorted integers with 2, 4 or 8 bytes each.
pub fn intset(bytes: &[u8]) -> Option<Vec<i64>> {
    let mut input = Input(bytes);
    let (width, count) = (input.length()?, input.length()?);
    if input.0.len() != width.checked_mul(count)? {
        return None;
    }
    let next = || match width {
        2 => input.integer::<2>(),
        4 => input.integer::<4>(),
        8 => input.integer::<8>(),
        _ => None,
    };
    std::iter::repeat_with(next).take(count).collect()
}

/// Decompresses an LZF string. `length` is the decompressed size in bytes.
pub fn decompress(mut input: Input, length: usize) -> Option<Vec<u8>> {
    // Three input bytes expand to at most 264 bytes.
    let mut out = Vec::with_capacity(length.min(88 * input.0.len()));
    while let Some(head) = input.byte() {
        if head < 32 {
            out.extend_from_slice(input.take(usize::from(head) + 1)?);
        } else {
            let mut count = usize::from(head >> 5) + 2;
            if count == 9 {
                count += usize::from(input.byte()?);
            }
            let back = (usize::from(head & 31) << 8 | usize::from(input.byte()?)) + 1;
            let from = out.len().checked_sub(back)?;
            // Copy byte by byte, because the source range may overlap the bytes being appended.
            (from..from + count).for_each(|at| out.push(out[at]));
        }
        if out.len() > length {
            return None;
        }
    }
    (out.len() == length).then_some(out)
}
