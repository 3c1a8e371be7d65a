//! Delays the answer to one commit on request, so that a power cut can strike between a commit and its answer.

use plait_base::Mono;
use plait_replica::{Reply, Ticket};
use std::time::Duration;
use tokio::sync::oneshot;

/// Time after which the client gets its answer, if the power has not failed.
const DELAY: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Withholding {
    /// The administrator who waits until an answer is withheld.
    asker: Option<oneshot::Sender<()>>,
    /// The answer, and the time at which it leaves.
    held: Option<(Ticket, Reply, Mono)>,
}

impl Withholding {
    pub fn ask(&mut self, asker: oneshot::Sender<()>) {
        self.asker = Some(asker);
    }

    /// Keeps the reply if it confirms a commit and an administrator still waits for one. Otherwise returns it.
    pub fn pass(&mut self, now: impl FnOnce() -> Mono, ticket: Ticket, reply: Reply) -> Option<Reply> {
        let confirms = matches!(&reply, Reply::Store(Ok(plait_sql::Reply { seqno: Some(_), .. })));
        if confirms && self.held.is_none() && self.asker.take().is_some_and(|asker| asker.send(()).is_ok()) {
            self.held = Some((ticket, reply, now() + DELAY));
            return None;
        }
        Some(reply)
    }

    /// Takes the withheld answer once its delay is over.
    pub fn due(&mut self, now: Mono) -> Option<(Ticket, Reply)> {
        self.held.take_if(|(.., until)| *until <= now).map(|(ticket, reply, _)| (ticket, reply))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_commit_is_delayed_and_only_while_somebody_waits_for_it() {
        let seqno = Some(plait_base::Seqno(7));
        let commit = || Reply::Store(Ok(plait_sql::Reply { seqno, ..plait_sql::Reply::default() }));
        let mut withholding = Withholding::default();
        withholding.ask(oneshot::channel().0);
        assert!(withholding.pass(|| Mono(1), Ticket(1), commit()).is_some());

        let (asker, mut told) = oneshot::channel();
        withholding.ask(asker);
        assert!(withholding.pass(|| Mono(1), Ticket(2), Reply::Done).is_some() && told.try_recv().is_err());
        assert!(withholding.pass(|| Mono(1), Ticket(3), commit()).is_none() && told.try_recv().is_ok());
        assert!(withholding.pass(|| Mono(1), Ticket(4), commit()).is_some());
        assert!(withholding.due(Mono(2)).is_none());
        assert_eq!(withholding.due(Mono(1) + DELAY).map(|(ticket, _)| ticket), Some(Ticket(3)));
    }
}
