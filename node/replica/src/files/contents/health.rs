//! Tracks what an operator must know about the files: a disk that refuses contents, and files that no node can read.

use crate::api::{DiskRefusal, FilesStatus, LostFiles};
use crate::event::Event;
use crate::node::Replica;
use plait_base::room::Checkpointed;
use plait_base::{Mono, Now};
use plait_files::{Answer, Query, Search};
use std::time::Duration;

/// After a refused write, the background leaves the disk alone for `REST_MIN`. Each further refusal doubles that.
const REST_MIN: Duration = Duration::from_millis(250);
const REST_MAX: Duration = Duration::from_secs(4);
/// A refusal is reported for this long after the last failed write, or until nothing waits to be written.
const REFUSAL_SHOWN: Duration = Duration::from_secs(5);
/// While contents are lost, their files are searched again after this time, because names change.
const SEARCH_AGAIN: Duration = Duration::from_secs(2);
/// Rows of the tree that the search reads at one tick.
const SEARCHED_ROWS_MAX: u32 = 4096;

#[derive(Default)]
pub(super) struct Health {
    refusal: Option<DiskRefusal>,
    refused_at: Mono,
    rest: Duration,
    lost: LostFiles,
    /// The search that is under way, and the number of lost chunks at its beginning.
    search: Option<(Search, usize)>,
    /// The end of the last search, and the number of lost chunks that it knew of.
    searched: (Mono, usize),
}

impl Health {
    pub fn disk_works(&mut self) {
        (self.refusal, self.rest) = (None, Duration::ZERO);
    }

    pub fn disk_rests(&self, now: Mono) -> bool {
        now < self.refused_at + self.rest
    }

    /// Number of chunks that the background may fetch at a time. A disk that has refused one is tried with one.
    pub fn fetches_max(&self, now: Mono) -> usize {
        if self.refusal.is_some() { usize::from(!self.disk_rests(now)) } else { usize::MAX }
    }
}

impl Replica {
    pub(crate) fn does_disk_refuse_contents(&self) -> bool {
        self.files.contents.health.refusal.is_some()
    }

    pub(super) fn disk_refused(&mut self, now: Now, why: String, full: bool) {
        let health = &mut self.files.contents.health;
        if !health.disk_rests(now.mono) {
            (health.refused_at, health.rest) = (now.mono, (health.rest * 2).clamp(REST_MIN, REST_MAX));
        }
        let refusal = Some(DiskRefusal { why: why.clone(), full });
        if std::mem::replace(&mut health.refusal, refusal.clone()) != refusal {
            self.event(Event::ContentsRefused { why });
        }
    }

    pub(super) fn tend_health(&mut self, now: Now) {
        let contents = &mut self.files.contents;
        let (health, missing) = (&mut contents.health, &contents.missing);
        if missing.len() == missing.lost()
            && contents.again.is_empty()
            && now.mono.since(health.refused_at) >= REFUSAL_SHOWN
        {
            health.disk_works();
        }
        let lost = missing.lost();
        if lost == 0 {
            (health.lost, health.search, health.searched.1) = (LostFiles::default(), None, 0);
            return;
        }
        if health.search.is_none()
            && health.searched.1 == lost
            && now.mono.since(health.searched.0) < SEARCH_AGAIN
        {
            return;
        }
        let (search, _) = health.search.get_or_insert_with(|| (Search::default(), lost));
        if search.step(&self.rooms.files.state, |name| missing.is_lost(name), SEARCHED_ROWS_MAX) {
            let (Search { files, paths, .. }, chunks) = health.search.take().expect("it was begun above");
            health.searched = (now.mono, chunks);
            let before =
                std::mem::replace(&mut health.lost, LostFiles { chunks: chunks as u64, files, paths });
            if let Some(path) = health.lost.paths.first().filter(|_| files > before.files).cloned() {
                self.event(Event::FilesLost { files, path });
            }
        }
    }

    pub(crate) fn files_status(&self, now: Now) -> FilesStatus {
        let Ok(Answer::Space(space)) = self.tree().ask(&Query::Space).0 else {
            unreachable!("a question for the space is answered with it")
        };
        let contents = &self.files.contents;
        FilesStatus {
            files: space.files,
            chain: self.tree().chain(),
            bytes: space.bytes,
            missing: contents.missing.len() as u64,
            open: self.files.open.len() as u64,
            current: self.has_current_files(now),
            extents: self.tree().extents() as u64,
            // The last search may be older than the repair of what it found.
            lost: if contents.missing.lost() > 0 {
                contents.health.lost.clone()
            } else {
                LostFiles::default()
            },
            refusal: contents.health.refusal.clone(),
        }
    }
}
