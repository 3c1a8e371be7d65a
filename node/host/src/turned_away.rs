//! Counts the requests that this node could not serve, so that the story of a fault can say what clients noticed.

use plait_base::{Mono, Slot};
use plait_replica::{Refusal, Reply};
use std::time::Duration;

/// Shortest time between two events with the counts.
const TELL_EVERY: Duration = Duration::from_secs(1);

/// The counts since the last event.
#[derive(Debug, Default)]
pub struct TurnedAway {
    refused: u64,
    unknown: u64,
    told: Option<Mono>,
}

impl TurnedAway {
    /// Counts a reply. Returns true if it is a refusal for lack of a majority.
    pub fn count(&mut self, reply: &Reply) -> bool {
        use plait_sql::Error;
        let refused = matches!(
            reply,
            Reply::Refused(Refusal::NotPrimary { .. }) | Reply::Store(Err(Error::NotPrimary { .. }))
        );
        let unknown = matches!(
            reply,
            Reply::Refused(Refusal::Unknown { .. }) | Reply::Store(Err(Error::Unknown { .. }))
        );
        self.refused += u64::from(refused);
        self.unknown += u64::from(unknown);
        refused
    }

    /// Takes the counts as the facts of an event, if there are any and an event is due.
    pub fn due(&mut self, now: Mono) -> Option<Vec<(&'static str, String)>> {
        if self.refused + self.unknown == 0 || self.told.is_some_and(|told| now < told + TELL_EVERY) {
            return None;
        }
        let TurnedAway { refused, unknown, .. } =
            std::mem::replace(self, TurnedAway { told: Some(now), ..TurnedAway::default() });
        Some(vec![("refused", refused.to_string()), ("unknown", unknown.to_string())])
    }
}

/// Adds to a refusal which of this node's links a fault has cut.
pub fn name_cuts(reply: &mut Reply, cut: impl Iterator<Item = Slot>) {
    let names: Vec<String> = cut.map(|slot| slot.to_string()).collect();
    if let Reply::Refused(Refusal::NotPrimary { why })
    | Reply::Store(Err(plait_sql::Error::NotPrimary { why })) = reply
        && !names.is_empty()
    {
        why.push_str(&format!(
            ", since a fault cuts it off from {}, and it may have missed writes",
            names.join(" and ")
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_told_at_once_and_then_once_a_second() {
        let mut reply = Reply::Refused(Refusal::NotPrimary { why: "no leader".into() });
        let mut counts = TurnedAway::default();
        assert!(!counts.count(&Reply::Done) && counts.due(Mono(1)).is_none());
        assert!(counts.count(&reply) && counts.due(Mono(1)).is_some());
        assert!(counts.count(&reply) && counts.count(&reply) && counts.due(Mono(2)).is_none());
        assert_eq!(counts.due(Mono(1) + TELL_EVERY).expect("it is due")[0], ("refused", "2".to_owned()));
        name_cuts(&mut reply, Slot::ALL[0].others());
        assert!(format!("{reply:?}").contains("cuts it off from n2 and n3"));
    }
}
