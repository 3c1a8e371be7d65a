//! The requests to the files that wait for nothing: opening, closing, and questions whose answer is stable.
//!
//! They send no message and set no deadline. So a host may ask for them between two rounds, and needs no `flush`.

use crate::api::Output;
use crate::node::Replica;
use plait_base::{Now, Room};
use plait_consensus::Reads;
use plait_files::{Answer, Errno, Ino, Query, Request, Stale};

impl Replica {
    /// Answers a request as `take` would, if it needs no wait. `None`: nothing was done.
    /// Call it only after a `flush`, and carry out the invalidations in `out` before the answer is used.
    pub fn ask_files_at_once(
        &mut self,
        now: Now,
        request: &Request,
        out: &mut Vec<Output>,
    ) -> Option<Result<Answer, Errno>> {
        let answer = if self.stopped { None } else { self.answer_at_once(now, request) };
        out.append(&mut self.out);
        answer
    }

    pub(super) fn answer_at_once(&mut self, now: Now, request: &Request) -> Option<Result<Answer, Errno>> {
        match request {
            Request::Ask(query) => self.stable_answer(now, query),
            Request::AskToCache(query) => {
                self.cacheable_answer(now, query).map(Ok).or_else(|| self.stable_answer(now, query))
            }
            Request::Open { ino } if self.has_life() => Some(self.open_file(*ino)),
            Request::Close { ino } => {
                self.close_file(*ino);
                Some(Ok(Answer::Done))
            }
            _ => None,
        }
    }

    pub(super) fn has_life(&self) -> bool {
        self.files.life == Some(self.life_of(self.config.slot))
    }

    fn stable_answer(&mut self, now: Now, query: &Query) -> Option<Result<Answer, Errno>> {
        if self.config.reads() == Reads::Index || self.consensus.may_read(now, Room::Files).is_err() {
            return None;
        }
        let (answer, depends_on) = self.tree().ask(query);
        (depends_on <= self.stable_seqno(Room::Files)).then_some(answer)
    }

    /// Answers a query, if the answer can be sent at once and the kernel may cache it.
    fn cacheable_answer(&mut self, now: Now, query: &Query) -> Option<Answer> {
        let lease_until = self.consensus.lease_until(now, Room::Files)?;
        let (Ok(Answer::Attr(attr)), depends_on) = self.tree().ask(query) else { return None };
        // A snapshot replaces the tree without telling which inodes have changed.
        let expects_snapshot = self.offer.is_some() || self.incoming.is_some();
        if expects_snapshot
            || self.files.open.contains_key(&attr.ino)
            || depends_on > self.stable_seqno(Room::Files)
        {
            return None;
        }
        let is_lookup = matches!(query, Query::Lookup { .. });
        Some(Answer::Cacheable(attr, self.files.kernel.allow(now.mono, lease_until, &attr, is_lookup)?))
    }

    fn open_file(&mut self, ino: Ino) -> Result<Answer, Errno> {
        let (attr, _) = self.tree().ask(&Query::Attr { ino });
        let Answer::Attr(attr) = attr? else {
            unreachable!("a question for attributes is answered with them")
        };
        let kept = self.files.open.contains_key(&ino) || self.files.removed.contains_key(&ino);
        if attr.links == 0 && !kept {
            return Err(Errno::NotFound);
        }
        if self.files.kernel.take_file(ino) {
            self.out.push(Output::Invalidate(Stale::Attributes(ino)));
        }
        *self.files.open.entry(ino).or_default() += 1;
        Ok(Answer::Attr(attr))
    }

    fn close_file(&mut self, ino: Ino) {
        if let Some(count) = self.files.open.get_mut(&ino) {
            *count -= 1;
            if *count == 0 {
                self.files.open.remove(&ino);
            }
        }
    }
}
