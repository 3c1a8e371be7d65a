//! Rare paths: the places at which a node pauses, waits, refuses or undoes, and the simulator's switch that forces them.
//!
//! Most of these paths need a large transaction or a full memory, which a short run does not have. So each is a named
//! [`Site`], and asks here whether it must be taken anyway. Only [`Forcing::during`] can make the answer yes. A real node
//! never calls that, and pays one look at a thread-local value for each site that it passes.
//! Invariant: a site never changes a verdict or the replicated state, because each node draws for itself.
//! Source: `BUGGIFY` in Zhou et al., "FoundationDB: A Distributed Unbundled Transactional Key Value Store", 2021.

mod sites;

pub use sites::{Impact, RETIRED, Site};

use crate::draw::{draw, stream};
use std::cell::{Cell, RefCell};

/// The message of a forced refusal. It tells a checker that this very request was hit.
pub const REFUSAL: &str = "the simulator has forced this refusal";
/// A budget that is cut keeps one of these sizes, in units of work.
const CUT_BUDGETS: [u32; 8] = [1, 1, 1, 2, 2, 3, 5, 9];
/// A limit on a size that is scaled down gets one of these values.
const SMALL_SIZES: [usize; 4] = [1, 2, 3, 5];

thread_local! {
    static CURRENT: RefCell<Option<Forcing>> = const { RefCell::new(None) };
    static SIZES_SEED: Cell<Option<u64>> = const { Cell::new(None) };
}

#[derive(Debug, Clone, Copy, Default)]
struct SiteState {
    per_mille: u64,
    passes: u64,
    is_reached: bool,
}

/// The sites that one simulated run forces, and those that it has reached.
#[derive(Debug)]
pub struct Forcing {
    seed: u64,
    sites: Vec<SiteState>,
    /// No site with a greater impact fires. [`Impact::Unforced`] ends the forcing.
    pub impact_max: Impact,
}

/// Returns the state to its owner, also after a panic.
struct Installed<'a>(&'a mut Forcing);

impl Drop for Installed<'_> {
    fn drop(&mut self) {
        *self.0 = CURRENT.take().expect("calls of `during` are not nested");
    }
}

impl Forcing {
    /// `per_mille` gives the probability with which each site fires.
    pub fn new(seed: u64, per_mille: impl Fn(Site) -> u64) -> Forcing {
        let state = |site: &Site| SiteState { per_mille: per_mille(*site), ..SiteState::default() };
        Forcing { seed, sites: Site::ALL.iter().map(state).collect(), impact_max: Impact::Refusal }
    }

    /// Lets the sites fire while `work` runs on this thread.
    pub fn during<T>(&mut self, work: impl FnOnce() -> T) -> T {
        CURRENT.set(Some(Forcing { sites: std::mem::take(&mut self.sites), ..*self }));
        let _installed = Installed(self);
        work()
    }

    /// The sites whose path was taken, with or without force.
    pub fn reached(&self) -> impl Iterator<Item = Site> {
        Site::ALL.iter().copied().filter(|site| self.sites[*site as usize].is_reached)
    }

    /// Returns a random number if the site fires at this pass.
    fn pass(&mut self, site: Site) -> Option<u64> {
        let state = &mut self.sites[site as usize];
        if state.per_mille == 0 || site.impact() > self.impact_max {
            return None;
        }

        state.passes += 1;
        let number = draw(self.seed, stream(site.name()), 0, state.passes);
        let fires = number % 1000 < state.per_mille;
        state.is_reached |= fires;
        fires.then_some(number / 1000)
    }
}

fn pass(site: Site) -> Option<u64> {
    CURRENT.with_borrow_mut(|current| current.as_mut()?.pass(site))
}

/// Returns whether the path must be taken now, although its own condition does not hold.
pub fn forced(site: Site) -> bool {
    pass(site).is_some()
}

/// Returns this budget of work, or a tiny one if the site fires. Only 0 gives 0.
pub fn cut(site: Site, budget: u32) -> u32 {
    pass(site).map_or(budget, |number| budget.min(CUT_BUDGETS[(number % CUT_BUDGETS.len() as u64) as usize]))
}

/// Returns a limit on a size: the `usual` one, or a tiny one for half of the names during [`with_small_sizes`].
/// All nodes of a run get the same value, so a verdict may depend on it.
pub fn size(name: &str, usual: usize) -> usize {
    let Some(seed) = SIZES_SEED.get() else { return usual };
    let number = draw(seed, stream(name), 0, 0) % (2 * SMALL_SIZES.len() as u64);
    SMALL_SIZES.get(number as usize).map_or(usual, |small| usual.min(*small))
}

/// Runs `work` with the limits that [`size`] draws from this seed, or with the usual ones.
pub fn with_small_sizes<T>(seed: Option<u64>, work: impl FnOnce() -> T) -> T {
    let outer = SIZES_SEED.replace(seed);
    let result = work();
    SIZES_SEED.set(outer);
    result
}

/// Notes that a path is taken.
pub fn mark(site: Site) {
    CURRENT.with_borrow_mut(|current| {
        if let Some(forcing) = current {
            forcing.sites[site as usize].is_reached = true;
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_fires_only_during_the_work_of_its_run() {
        let mut forcing = Forcing::new(1, |site| if site == Site::MemoryAwaited { 1000 } else { 0 });
        assert!(forcing.during(|| forced(Site::MemoryAwaited)));
        assert!(!forcing.during(|| forced(Site::LeaseMissed)));
        assert!(!forced(Site::MemoryAwaited));
        assert_eq!(Vec::from_iter(forcing.reached()), [Site::MemoryAwaited]);
    }

    #[test]
    fn the_draws_of_a_site_do_not_depend_on_other_sites() {
        let budgets = |other: u64| {
            let mut forcing = Forcing::new(7, |site| if site == Site::ApplyCut { 500 } else { other });
            let step = || {
                forced(Site::LeaseMissed);
                cut(Site::ApplyCut, 100)
            };
            Vec::from_iter((0..100).map(|_| forcing.during(step)))
        };

        assert_eq!(budgets(0), budgets(500));
        assert!(budgets(0).contains(&1) && budgets(0).contains(&100));
    }
}
