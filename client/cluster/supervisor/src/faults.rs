//! Faults of links, clocks and disks, and the resulting rules for the nodes.
//!
//! A fault is injected and undone as a whole. A rule applies to all traffic from one node to another node.
//! Several faults on one link are combined: a cut overrides other faults, delays add up, losses compound, and
//! the lowest rate applies. Clock shifts add up. Rules are always computed from all active faults, so undoing
//! one fault does not affect the others.
//! A fault of a disk is recorded as one of the way from its node to itself: `cut` means full, and a delay means slow.

use crate::slot::Slot;
use plait_library::{DiskRule, LinkRule};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub use plait_words::faults::*;

/// An active fault: injected and not yet undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// Name of the fault, as in `f3`.
    pub id: String,
    /// Description of the fault, as in `cut n1|n2,n3`.
    pub text: String,
    pub ways: Vec<Way>,
    pub rule: LinkRule,
    /// Nodes whose wall clock is shifted, each with the shift in milliseconds.
    #[serde(default)]
    pub clocks: Vec<(Slot, i64)>,
    /// Time at which the fault was injected, in seconds since 1970.
    pub since: u64,
}

impl Fault {
    /// True if it waits at a front door for one request. Such a fault has neither ways nor clocks.
    pub fn is_aimed(&self) -> bool {
        self.ways.is_empty() && self.clocks.is_empty()
    }
}

/// Computes the rule for each of the six links.
pub fn rules(faults: &[Fault]) -> BTreeMap<Way, LinkRule> {
    let mut rules = BTreeMap::new();
    for from in Slot::ALL {
        for to in from.others() {
            let way = Way { from, to };
            let here = faults.iter().filter(|fault| fault.ways.contains(&way)).map(|fault| fault.rule);
            rules.insert(way, here.fold(LinkRule::default(), combine));
        }
    }
    rules
}

/// True if the node's links to both peers are cut, each in at least one direction. The node may still serve
/// until its lease expires.
pub fn is_cut_off(faults: &[Fault], slot: Slot) -> bool {
    let rules = rules(faults);
    let cut = |from, to| rules.get(&Way { from, to }).is_some_and(|rule| rule.cut);
    slot.others().all(|other| cut(slot, other) || cut(other, slot))
}

/// Describes the faults of one link, as in `80±20ms loses 5%`. Empty if it has none.
pub fn rule_text(rule: &LinkRule) -> String {
    let parts = [
        rule.cut.then(|| "cut".to_owned()),
        (rule.delay_ms + rule.jitter_ms > 0).then(|| format!("{}±{}ms", rule.delay_ms, rule.jitter_ms)),
        (rule.loss_per_mille > 0).then(|| format!("loses {}%", f64::from(rule.loss_per_mille) / 10.0)),
        (rule.rate > 0).then(|| rate_text(rule.rate)),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

/// Computes the shift of a node's wall clock, in milliseconds.
pub fn shift(faults: &[Fault], slot: Slot) -> i64 {
    let here = faults.iter().flat_map(|fault| &fault.clocks).filter(|(at, _)| *at == slot);
    here.fold(0i64, |sum, (_, ms)| sum.saturating_add(*ms))
}

/// The ways and the rule under which a fault of these nodes' disks is recorded.
pub(crate) fn of_disks(nodes: &[Slot], rule: DiskRule) -> (Vec<Way>, LinkRule) {
    let ways = nodes.iter().map(|slot| Way { from: *slot, to: *slot }).collect();
    (ways, LinkRule { cut: rule.full, delay_ms: rule.sync_ms, ..LinkRule::default() })
}

/// Computes the rule for a node's disk.
pub fn disk(faults: &[Fault], slot: Slot) -> DiskRule {
    let here = faults.iter().filter(|fault| fault.ways.contains(&Way { from: slot, to: slot }));
    let rule = here.map(|fault| fault.rule).fold(LinkRule::default(), combine);
    DiskRule { full: rule.cut, sync_ms: rule.delay_ms.min(SYNC_MS_MAX) }
}

/// Longest delay of a sync that nodes accept: ten minutes.
const SYNC_MS_MAX: u32 = 600_000;

fn combine(a: LinkRule, b: LinkRule) -> LinkRule {
    let passes = u64::from(1000 - a.loss_per_mille.min(1000)) * u64::from(1000 - b.loss_per_mille.min(1000));
    LinkRule {
        cut: a.cut || b.cut,
        delay_ms: a.delay_ms.saturating_add(b.delay_ms),
        jitter_ms: a.jitter_ms.saturating_add(b.jitter_ms),
        loss_per_mille: 1000 - (passes / 1000) as u32,
        rate: match (a.rate, b.rate) {
            (0, rate) | (rate, 0) => rate,
            (a, b) => a.min(b),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::time::Duration;

    fn shown(text: &str) -> String {
        let ways = ways(text).expect("it names links");
        ways.iter().map(|way| format!("{}>{}", way.from, way.to)).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn links_are_read_in_their_three_forms() {
        assert_eq!(shown("n1>n3"), "n1>n3");
        assert_eq!(shown("n1-n2"), "n1>n2 n2>n1");
        assert_eq!(shown("n1|n2,n3"), "n1>n2 n1>n3 n2>n1 n3>n1");
        assert_eq!(shown("n2, n3 | n1"), "n1>n2 n1>n3 n2>n1 n3>n1");
    }

    #[test]
    fn what_names_no_link_is_refused_with_the_forms() {
        for bad in ["n1", "n1|", "|n2", "n1-n1", "n1|n1,n2", "n1>n4", ""] {
            let fail = ways(bad).expect_err("it names no link");
            assert!(!fail.next.is_empty(), "{fail}");
        }
    }

    #[test]
    fn shifts_of_a_clock_add_up_and_each_is_undone_by_itself() {
        let [n2, n3] = [Slot::ALL[1], Slot::ALL[2]];
        let of = |clocks| Fault { clocks, ..fault(1, "n1-n2", LinkRule::default()) };
        let faults = [of(vec![(n2, 3_600_000)]), of(vec![(n2, -60_000), (n3, -5)])];
        assert_eq!(
            (shift(&faults, n2), shift(&faults, n3), shift(&faults, Slot::ALL[0])),
            (3_540_000, -5, 0)
        );
        assert_eq!(shift(&faults[1..], n2), -60_000);
    }

    #[test]
    fn faults_of_a_disk_combine_and_leave_links_and_other_disks_alone() {
        let [n1, n2, n3] = Slot::ALL;
        let of = |nodes: &[Slot], full, sync_ms| {
            let (ways, rule) = of_disks(nodes, DiskRule { full, sync_ms });
            Fault { ways, ..fault(1, "n1-n2", rule) }
        };
        let faults = [of(&[n2], true, 0), of(&[n2, n3], false, 30), of(&[n3], false, 5)];
        let disks = [n1, n2, n3].map(|slot| disk(&faults, slot)).map(|rule| (rule.full, rule.sync_ms));
        assert_eq!(disks, [(false, 0), (true, 30), (false, 35)]);
        assert!(rules(&faults).values().all(|rule| *rule == LinkRule::default()));
        let cut = fault(1, "n2|n1,n3", LinkRule { cut: true, ..LinkRule::default() });
        assert_eq!(disk(&[cut], n2), DiskRule::default());
    }

    #[test]
    fn units_are_read() {
        assert_eq!(
            (signed_span("+1h"), signed_span("-90s"), signed_span("2m")),
            (Ok(3_600_000), Ok(-90_000), Ok(120_000))
        );
        assert!(signed_span("+0s").is_err() && signed_span("1").is_err() && signed_span("+-1s").is_err());
        assert!(
            signed_span("8784h").is_ok() && signed_span("8785h").is_err() && signed_span("1e9h").is_err()
        );
        assert_eq!((signed_text(3_600_000), signed_text(-90_500)), ("+1h".into(), "-1m30s500ms".into()));
        assert_eq!(span("80ms"), Ok(Duration::from_millis(80)));
        assert_eq!(span("1.5s"), Ok(Duration::from_millis(1500)));
        assert!(span("80").is_err() && span("ms").is_err() && span("5 parsecs").is_err());
        assert_eq!(per_mille("5%"), Ok(50));
        assert!(per_mille("5").is_err() && per_mille("101%").is_err() && per_mille("0.01%").is_err());
        assert_eq!(rate("1mbit"), Ok(125_000));
        assert_eq!((rate_text(125_000), rate_text(65_536)), ("1 Mbit/s".into(), "524.3 kbit/s".into()));
        assert!(rate("1").is_err() && rate("0kB").is_err());
    }

    fn fault(id: usize, text: &str, rule: LinkRule) -> Fault {
        Fault {
            id: format!("f{id}"),
            text: text.into(),
            ways: ways(text).expect("links"),
            rule,
            clocks: Vec::new(),
            since: 0,
        }
    }

    #[test]
    fn faults_on_one_link_combine() {
        let slow = LinkRule { delay_ms: 80, loss_per_mille: 500, rate: 1000, ..LinkRule::default() };
        let lossy = LinkRule { delay_ms: 10, loss_per_mille: 500, rate: 5000, ..LinkRule::default() };
        let cut = LinkRule { cut: true, ..LinkRule::default() };
        let faults = [fault(1, "n1-n2", slow), fault(2, "n1>n2", lossy), fault(3, "n2>n3", cut)];
        let rules = rules(&faults);
        let rule = |text: &str| rules[&ways(text).expect("a link")[0]];
        assert_eq!(
            rule("n1>n2"),
            LinkRule { cut: false, delay_ms: 90, jitter_ms: 0, loss_per_mille: 750, rate: 1000 }
        );
        assert_eq!(rule("n2>n1"), slow);
        assert!(rule("n2>n3").cut);
        assert_eq!(rule("n3>n1"), LinkRule::default());
    }

    proptest! {
        /// The rules do not depend on the order in which faults were made.
        #[test]
        fn rules_depend_on_the_set_of_faults_alone(parts in proptest::collection::vec((0_u32..900, 0_u32..500, any::<bool>()), 1..6)) {
            let texts = ["n1-n2", "n1>n3", "n1|n2,n3", "n2>n3"];
            let faults: Vec<Fault> = parts.iter().enumerate().map(|(i, (loss, delay, cut))| {
                fault(i, texts[i % 4], LinkRule { cut: *cut, delay_ms: *delay, loss_per_mille: *loss, ..LinkRule::default() })
            }).collect();
            let mut reversed = faults.clone();
            reversed.reverse();
            for (way, rule) in rules(&faults) {
                let other = rules(&reversed)[&way];
                prop_assert_eq!((rule.cut, rule.delay_ms), (other.cut, other.delay_ms));
                prop_assert!(rule.loss_per_mille.abs_diff(other.loss_per_mille) <= 6, "rounding only");
                prop_assert!(rule.loss_per_mille <= 1000);
            }
        }
    }
}
