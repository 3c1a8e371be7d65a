//! Decides whether the copies that are left of a cluster can elect a leader.
//!
//! Counting directories is not enough. A node that has joined lately may not vote yet, and a directory may be older
//! than the others remember. Each copy is described by a [`Reach`], which consensus derives from its log. The command
//! line and the simulator both act on [`way`], so the simulator tests the advice that users get.

use serde::{Deserialize, Serialize};

/// How far one node's log reaches, and who votes according to it. Members are named by
/// [`MemberId::raft`](crate::MemberId::raft).
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reach {
    pub member: u64,
    /// Term and index of the last entry. Both are 0 if the node has never had an entry.
    pub last_term: u64,
    pub last_index: u64,
    /// The commit index that the node knows, and the voters at that index.
    pub committed: u64,
    pub voters: Vec<u64>,
    /// The voters and learners at the end of the log. A leader with this log would commit these.
    pub last_voters: Vec<u64>,
    pub last_learners: Vec<u64>,
    /// The last record of the log; `None` once the other nodes have confirmed that they know no later one.
    pub unchecked_record: Option<u64>,
    /// Other members, each with the last record of its log that this node has heard of.
    pub witnessed: Vec<(u64, u64)>,
}

impl Reach {
    pub fn votes(&self) -> bool {
        self.last_voters.contains(&self.member)
    }

    /// True if `other` may have confirmed writes that this copy lacks.
    pub fn is_behind(&self, other: &Reach) -> bool {
        self.last_term < other.last_term || self.last_index < other.committed
    }

    /// True if `other` remembers promises that this copy has forgotten. Such a node refuses to take part.
    pub fn is_outdated_by(&self, other: &Reach) -> bool {
        let is_later = |record: u64| self.unchecked_record.is_some_and(|own| own < record);
        other.witnessed.iter().any(|(member, record)| *member == self.member && is_later(*record))
    }
}

/// How a cluster can serve again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// The nodes only need to run. They elect a leader, which fills the others.
    Election,
    /// No leader can be elected. Forced recovery should use the copy at this position of the list.
    Bootstrap(usize),
    /// No copy has any data.
    Lost,
}

/// Finds the way for these copies. `None` stands for a node whose data is missing or damaged.
pub fn way(copies: &[Option<&Reach>]) -> Way {
    let sound = || copies.iter().copied().enumerate().filter_map(|(at, copy)| Some((at, copy?)));
    let longest = sound().rev().max_by_key(|(_, copy)| (copy.last_term, copy.last_index, copy.votes()));
    let Some((at, longest)) = longest else { return Way::Lost };
    let present = |members: &[u64]| {
        let current = sound().filter(|(_, copy)| !sound().any(|(_, other)| copy.is_outdated_by(other)));
        current.filter(|(_, copy)| members.contains(&copy.member)).count()
    };
    let is_majority = |voters: &[u64]| 2 * present(voters) > voters.len();
    // Requests for votes carry the commit index, so one node that knows of a change is enough.
    let informed = sound().map(|(_, copy)| copy).max_by_key(|copy| copy.committed).unwrap_or(longest);
    // One copy alone is never enough, even if it is the only voter: nothing shows that it is the newest.
    let has_two = present(&longest.last_voters) + present(&longest.last_learners) >= 2;
    match () {
        _ if is_majority(&informed.voters) && is_majority(&longest.last_voters) && has_two => Way::Election,
        _ if longest.last_index == 0 => Way::Lost,
        _ => Way::Bootstrap(at),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A copy whose whole log is committed. In these tests, member 32 is the second incarnation of n3.
    fn copy(member: u64, last_index: u64, voters: &[u64], learners: &[u64]) -> Reach {
        Reach {
            member,
            last_term: last_index.min(1),
            last_index,
            committed: last_index,
            voters: voters.to_vec(),
            last_voters: voters.to_vec(),
            last_learners: learners.to_vec(),
            ..Reach::default()
        }
    }

    const FOUNDERS: [u64; 3] = [11, 21, 31];

    #[test]
    fn two_voters_of_three_elect_and_one_does_not() {
        let [n1, n2] = [11, 21].map(|member| copy(member, 9, &FOUNDERS, &[]));
        assert_eq!(way(&[Some(&n1), Some(&n2), None]), Way::Election);
        assert_eq!(way(&[None, Some(&n2), None]), Way::Bootstrap(1));
        assert_eq!(way(&[None, None, None]), Way::Lost);
    }

    #[test]
    fn a_learner_is_no_part_of_a_majority() {
        let [n1, n2] = [12, 21].map(|member| copy(member, 9, &[21, 31], &[12]));
        assert_eq!(way(&[Some(&n1), Some(&n2), None]), Way::Bootstrap(1));
        assert_eq!(way(&[Some(&n1), None, None]), Way::Bootstrap(0));
        assert_eq!(way(&[Some(&copy(12, 0, &FOUNDERS, &[])), None, None]), Way::Lost);
    }

    #[test]
    fn a_promotion_counts_once_one_copy_knows_that_it_is_committed() {
        let unsure =
            |member| Reach { committed: 8, voters: vec![21, 31], ..copy(member, 9, &[12, 21, 31], &[]) };
        assert_eq!(way(&[Some(&unsure(12)), Some(&unsure(21)), None]), Way::Bootstrap(0));
        assert_eq!(way(&[Some(&copy(12, 9, &[12, 21, 31], &[])), Some(&unsure(21)), None]), Way::Election);
    }

    #[test]
    fn a_change_at_the_end_of_the_log_can_take_the_majority_away() {
        let n1 = Reach { committed: 8, voters: vec![11], ..copy(11, 9, &[11, 22], &[32]) };
        assert_eq!(way(&[Some(&n1), None, Some(&copy(32, 8, &[11], &[22, 32]))]), Way::Bootstrap(0));
    }

    #[test]
    fn an_older_copy_of_a_directory_does_not_count() {
        let n2 = Reach { witnessed: vec![(11, 40)], ..copy(21, 9, &FOUNDERS, &[]) };
        let n1 = |record| Reach { unchecked_record: Some(record), ..copy(11, 5, &FOUNDERS, &[]) };
        assert_eq!(way(&[Some(&n1(39)), Some(&n2), None]), Way::Bootstrap(1));
        assert_eq!(way(&[Some(&n1(40)), Some(&n2), None]), Way::Election);
        assert!(n1(40).is_behind(&n2) && !n2.is_behind(&n1(40)));
    }
}
