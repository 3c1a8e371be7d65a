//! Merges small extents in the background, on the leader, one range at a time.
//!
//! The disk's thread joins the range into one chunk, which is stored like the content of a large write. The tree refuses
//! the merge if the range has changed meanwhile, so nothing here affects what a reader sees.
//! The ranges are chosen by `plait_files::Tree::next_merge`.

use super::Op;
use super::storing::Purpose;
use crate::api::Output;
use crate::files::Changing;
use crate::locks::OWN_TICKET;
use crate::node::Replica;
use plait_base::{Bytes, Digest, Mono, Now, Seqno};
use plait_files::{Chunk, Ino, Merge, Scan};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

/// Interval between two looks at the files that were written.
const PASS: Duration = Duration::from_secs(1);
/// Limit on the bytes that merges write each second.
const BYTES_PER_S_MAX: u64 = 8 << 20;
/// Rows of the tree that are read at one tick.
const SCANNED_ROWS_MAX: u32 = 4096;

#[derive(Default)]
pub(super) struct Merging {
    /// False until this node leads. A new leader begins with a scan of all files.
    begun: bool,
    /// Files that were written since the last pass began, and in the interval before that.
    written: BTreeSet<Ino>,
    written_before: BTreeSet<Ino>,
    scans: VecDeque<Scan>,
    next_pass: Mono,
    next_merge: Mono,
    /// The range that the disk's thread is joining, with the token of that operation.
    joining: Option<(u64, Merge)>,
}

impl Merging {
    fn begin_pass(&mut self, now: Mono) {
        let busy = std::mem::take(&mut self.written);
        let quiet = self.written_before.difference(&busy).map(|ino| Scan::file(*ino, false));
        self.scans = busy.iter().map(|ino| Scan::file(*ino, true)).chain(quiet).collect();
        (self.written_before, self.next_pass) = (busy, now + PASS);
    }
}

impl Replica {
    pub(in crate::files) fn note_written(&mut self, written: &[(Seqno, Ino)]) {
        let merging = &mut self.files.contents.merging;
        if merging.begun {
            merging.written.extend(written.iter().map(|(_, ino)| *ino));
        }
    }

    fn is_merging(&self) -> bool {
        let proposed = |whose: &Changing| matches!(whose, Changing::Client(OWN_TICKET));
        self.files.contents.merging.joining.is_some()
            || self.files.contents.storing.iter().any(|storing| storing.is_merge())
            || self.files.changing.values().any(proposed)
    }

    pub(super) fn tend_merging(&mut self, now: Now) {
        let extents_min = self.config.limits.files_merged_extents_min;
        if !self.consensus.leads() || extents_min == 0 {
            self.files.contents.merging = Merging::default();
            return;
        }
        let may_merge = self.has_current_files(now) && !self.is_merging() && !self.disk.headroom.is_full();
        let contents = &mut self.files.contents;
        let merging = &mut contents.merging;
        if !std::mem::replace(&mut merging.begun, true) {
            merging.scans.push_back(Scan::all());
        }
        if !may_merge || now.mono < merging.next_merge || contents.health.disk_rests(now.mono) {
            return;
        }
        if merging.scans.is_empty() && now.mono >= merging.next_pass {
            merging.begin_pass(now.mono);
        }
        let mut budget = SCANNED_ROWS_MAX;
        while budget > 0
            && let Some(scan) = merging.scans.front_mut()
        {
            if let Some(merge) = self.rooms.files.state.next_merge(scan, extents_min, &mut budget) {
                // The merged extent may be small enough for another merge.
                merging.written_before.insert(merge.ino);
                merging.next_merge =
                    now.mono + Duration::from_secs_f64(merge.bytes() as f64 / BYTES_PER_S_MAX as f64);
                contents.token += 1;
                self.out
                    .push(Output::Contents(Op::Join { token: contents.token, pieces: merge.pieces.clone() }));
                merging.joining = Some((contents.token, merge));
                return;
            }
            merging.scans.pop_front_if(|scan| scan.is_done());
        }
    }

    /// Takes the joined bytes of a range; `None` if this node lacks a part of them.
    pub(super) fn extents_joined(&mut self, now: Now, token: u64, chunk: Option<(Digest, Bytes)>) {
        let joining = self.files.contents.merging.joining.take_if(|(asked, _)| *asked == token);
        if let Some(((_, merge), (name, bytes))) = joining.zip(chunk) {
            self.store(now, Purpose::Merge(merge), name, bytes);
        }
    }

    pub(super) fn propose_merge(&mut self, now: Now, merge: &Merge, chunk: Chunk) {
        self.change_files(now, Changing::Client(OWN_TICKET), merge.change(chunk), None);
    }
}
