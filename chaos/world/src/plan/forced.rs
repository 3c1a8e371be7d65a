//! Draws the [rare paths](plait_base::rare) that a run forces. Each run has a random half of those that its clients can bear.

use super::{LimitsPlan, Plan};
use plait_base::Draws;
use plait_base::rare::{Impact, REFUSAL, Site};

impl Plan {
    /// Forces a random subset of the paths that pause, wait, or run a statement again. None of them causes an error.
    pub fn force_hidden_paths(&mut self, seed: u64) {
        self.force_paths(seed, Impact::Rerun);
    }

    pub(super) fn force_paths(&mut self, seed: u64, impact_max: Impact) {
        for site in Site::ALL.iter().filter(|site| (Impact::Delay..=impact_max).contains(&site.impact())) {
            let mut draws = Draws::new(seed, site.name(), 1);
            if draws.chance(500) {
                let per_mille = site.per_mille_max() / draws.pick(&[1, 1, 4]);
                self.limits.forced.insert(site.name().to_owned(), per_mille);
            }
        }
    }
}

impl LimitsPlan {
    /// The bounds on waiting proposals that a run can reach. A forced refusal names 0.
    pub(crate) fn proposal_bounds(&self) -> Vec<u64> {
        let mut bounds = Vec::from_iter(self.proposals_max.map(|max| max as u64));
        if self.forced_per_mille(Site::ProposalRefused) > 0 {
            bounds.push(0);
        }
        bounds
    }

    /// Returns whether an error says that a site of this plan has refused its request.
    pub(crate) fn has_forced(&self, message: &str) -> bool {
        let is_busy = message.contains("proposals_max is at its bound of 0");
        message.contains(REFUSAL) || is_busy && self.proposal_bounds().contains(&0)
    }

    /// Returns whether transactions may conflict although their locks do not, or may not wait although they do.
    pub(crate) fn blurs_locks(&self) -> bool {
        let is_forced = |site: &Site| site.impact() == Impact::Conflict && self.forced_per_mille(*site) > 0;
        self.small_sizes.is_some() || Site::ALL.iter().any(is_forced)
    }

    /// The probability with which a site fires, in thousandths.
    pub fn forced_per_mille(&self, site: Site) -> u64 {
        match self.forced.get(site.name()) {
            Some(per_mille) => *per_mille,
            None if site == Site::ProposalRefused => self.proposals_max.and(self.busy_per_mille).unwrap_or(0),
            None => 0,
        }
    }
}

/// The most that this seed's clients may notice of forced paths; `None` if it forces none.
///
/// The profiles that are not named here put bounds on waits, conflicts or costs, or count on exact timing.
pub(super) fn impact_max(seed: u64, profile: &str) -> Option<Impact> {
    match profile {
        "sql-model" | "cache-model" | "files-model" => match seed % 7 {
            0 => None,
            2 | 4 => Some(Impact::Rerun),
            _ => Some(Impact::Refusal),
        },
        "lockers" if seed.is_multiple_of(5) => Some(Impact::Conflict),
        "lockers" if seed % 5 < 3 => Some(Impact::Rerun),
        _ if !seed.is_multiple_of(2) => None,
        "swarm-std" | "bookings" | "triggers" | "names" => Some(Impact::Conflict),
        "objects" | "pieces" | "contents" | "checkpoints" | "backups" | "memory" => Some(Impact::Rerun),
        "sql-scripts" => Some(Impact::Delay),
        _ => None,
    }
}
