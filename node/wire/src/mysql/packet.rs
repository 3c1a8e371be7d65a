//! Packet framing: a three-byte payload length, a sequence number, and the payload. If the length is 16 MiB −
//! 1, the packet continues in another part.
//!
//! Each byte is copied once, directly to its destination. Memory grows with the received bytes, not with the
//! length announced in a header. The first payload byte (the command code) is stored separately, so the body
//! of a query packet is just the SQL text.

use super::error::Error;

/// Maximum length of one part of a packet, in bytes. A part of exactly this length is followed by another one.
pub const PART_BYTES_MAX: usize = 0xff_ffff;

/// One complete packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Packet {
    /// Sequence number of the packet's first part.
    pub first_seq: u8,
    /// Sequence number for the first packet of the answer.
    pub next_seq: u8,
    /// The first byte; `None` if the packet is empty.
    pub head: Option<u8>,
    /// The bytes after the first one.
    pub body: Vec<u8>,
}

/// Position of the reader in the bytes of a packet.
#[derive(Debug)]
enum At {
    Header { have: usize },
    Part { left: usize, last: bool },
}

/// Assembles packets from bytes that arrive in chunks of any size.
#[derive(Debug)]
pub struct Packets {
    bytes_max: usize,
    header: [u8; 4],
    at: At,
    /// The incomplete packet; `None` between packets.
    open: Option<Packet>,
    /// True if the bytes of packets are dropped.
    is_skipping: bool,
}

impl Packets {
    /// `bytes_max` is the maximum size of a packet with all its parts.
    pub fn new(bytes_max: usize) -> Packets {
        Packets { bytes_max, header: [0; 4], at: At::Header { have: 0 }, open: None, is_skipping: false }
    }

    /// Removes bytes from the front of `bytes` until a packet is complete or no bytes are left.
    pub fn take(&mut self, bytes: &mut &[u8]) -> Result<Option<Packet>, Error> {
        loop {
            match &mut self.at {
                At::Header { have } => {
                    let n = bytes.len().min(4 - *have);
                    self.header[*have..*have + n].copy_from_slice(&bytes[..n]);
                    *bytes = &bytes[n..];
                    *have += n;
                    if *have < 4 {
                        return Ok(None);
                    }
                    self.begin_part()?;
                }
                At::Part { left, last } => {
                    let packet = self.open.as_mut().expect("a part belongs to a packet");
                    let n = bytes.len().min(*left);
                    let (mut now, rest) = bytes.split_at(n);
                    *bytes = rest;
                    *left -= n;
                    if let (None, Some((&first, after))) = (packet.head, now.split_first()) {
                        packet.head = Some(first);
                        now = after;
                    }
                    if self.is_skipping {
                        now = &[];
                    }
                    if *left == 0 && *last && packet.body.is_empty() {
                        // Most packets arrive in one piece, so reserve exactly the memory needed.
                        packet.body.reserve_exact(now.len());
                    }
                    packet.body.extend_from_slice(now);
                    if *left > 0 {
                        return Ok(None);
                    }
                    let whole = *last;
                    self.at = At::Header { have: 0 };
                    if whole {
                        return Ok(self.open.take());
                    }
                }
            }
        }
    }

    /// Changes the maximum packet size. The new limit applies starting with the next header.
    pub fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// Drops the bytes of the incomplete packet, and of all further ones. Their ends are still found.
    pub fn skip(&mut self) {
        self.is_skipping = true;
        self.open.iter_mut().for_each(|packet| packet.body = Vec::new());
    }

    /// The received bytes of the incomplete packet.
    pub fn open_bytes(&self) -> usize {
        self.open.as_ref().map_or(0, |packet| packet.body.len())
    }

    /// Returns true if no packet is partly received.
    pub fn idle(&self) -> bool {
        self.open.is_none() && matches!(self.at, At::Header { have: 0 })
    }

    fn begin_part(&mut self) -> Result<(), Error> {
        let [a, b, c, seq] = self.header;
        let left = usize::from(a) | usize::from(b) << 8 | usize::from(c) << 16;
        let packet =
            self.open.get_or_insert(Packet { first_seq: seq, next_seq: seq, head: None, body: Vec::new() });
        if packet.next_seq != seq {
            return Err(Error::OutOfOrder { got: seq, want: packet.next_seq });
        }
        packet.next_seq = seq.wrapping_add(1);
        let had = packet.body.len() + usize::from(packet.head.is_some());
        if had + left > self.bytes_max {
            return Err(Error::TooLarge { got: had + left, max: self.bytes_max });
        }
        self.at = At::Part { left, last: left < PART_BYTES_MAX };
        Ok(())
    }
}

/// Begins a packet at the end of `out`. Returns its position, for [`end`].
pub fn begin(out: &mut Vec<u8>) -> usize {
    let at = out.len();
    out.extend_from_slice(&[0; 4]);
    at
}

/// Ends the packet that began at `at`: fills in its header, and adds further headers if it needs several parts.
pub fn end(out: &mut Vec<u8>, at: usize, seq: &mut u8) {
    let len = out.len() - at - 4;
    if len >= PART_BYTES_MAX {
        return end_long(out, at, seq);
    }
    out[at..at + 4].copy_from_slice(&header(len, *seq));
    *seq = seq.wrapping_add(1);
}

fn header(len: usize, seq: u8) -> [u8; 4] {
    [len as u8, (len >> 8) as u8, (len >> 16) as u8, seq]
}

#[cold]
fn end_long(out: &mut Vec<u8>, at: usize, seq: &mut u8) {
    let body = out.split_off(at + 4);
    out.truncate(at);
    // If the last part has the maximum length, an empty part must follow it to mark the end.
    let mut rest = &body[..];
    loop {
        let (part, after) = rest.split_at(rest.len().min(PART_BYTES_MAX));
        out.extend_from_slice(&header(part.len(), *seq));
        out.extend_from_slice(part);
        *seq = seq.wrapping_add(1);
        rest = after;
        if part.len() < PART_BYTES_MAX {
            return;
        }
    }
}
