//! Names the cause of an unusual effect, so that cases with one effect and two causes are reviewed apart.

use crate::finding::named;
use crate::runs::{Ran, Runner};
use crate::trace::code;
use plait_control::aim::{Client, Failure, Kind, Outcome, Request};

/// A read that usually finds rows and has found none, with the commit that usually comes before it and has come after it.
fn early_read<'a>(ran: &'a Ran, usual: &'a [Request]) -> Option<(&'a Request, &'a Request)> {
    let sent = |wanted: &Request| ran.requests.iter().find(|it| (it.key, it.nth) == (wanted.key, wanted.nth));
    let finds_rows =
        |(_, it): &(usize, &Request)| matches!(it.kind, Kind::Read | Kind::LockingRead) && it.yields > 0;

    usual.iter().enumerate().filter(finds_rows).find_map(|(at, read)| {
        let empty = sent(read).filter(|it| it.yields == 0 && it.outcome == Outcome::Done)?;
        let is_late = |commit: &&Request| {
            commit.commits
                && commit.service == read.service
                && sent(commit).is_some_and(|it| it.at > empty.at)
        };
        Some((read, usual[..at].iter().rfind(is_late)?))
    })
}

impl Runner<'_> {
    /// It is a part of the lines that users keep, so it must be the same in each sweep.
    pub fn cause(&self, ran: &Ran) -> String {
        if let Some((read, commit)) = early_read(ran, self.baseline.requests_of(ran.branch)) {
            return format!("{} runs before {}, and finds nothing", code(&read.shape), named(commit));
        }

        let is_of_worker = ran.hit().is_some_and(|hit| ran.requests[hit].client != Client::Command);
        match ran.orders.len() {
            2.. => "two orders meet",
            _ if ran.requests.iter().any(|it| it.failure == Some(Failure::StaleRead)) => "a read is stale",
            _ if self.baseline.has_queue && is_of_worker => "a request of a worker fails",
            _ => "a request fails",
        }
        .to_owned()
    }
}
