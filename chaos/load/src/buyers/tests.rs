//! Tests the verdict on buyers: each way in which an answer and the stored data can contradict each other.

use super::check::{Stored, compare, judge};
use super::records::Order;
use super::{Step, THINK, due_after};
use crate::Outcome;
use std::collections::BTreeMap;

/// Three acknowledged orders of the visits 0, 2 and 4, with the ids 1, 2 and 3.
fn acknowledged() -> BTreeMap<u64, Order> {
    (1..=3).map(|id| (2 * id - 2, Order { outcome: Outcome::Yes, id: Some(id) })).collect()
}

fn whole() -> Stored {
    Stored { rows: vec![(0, 1), (2, 2), (4, 3)], invoices: [1, 2, 3].into() }
}

fn reads(all: [Result<Stored, &str>; 3]) -> BTreeMap<String, Result<Stored, String>> {
    let names = ["n1", "n2", "n3"].map(str::to_owned);
    names.into_iter().zip(all.map(|read| read.map_err(str::to_owned))).collect()
}

#[test]
fn each_outcome_allows_only_its_own_numbers_of_rows() {
    let cases = [
        (Some(Outcome::Yes), 0, Some("lost")),
        (Some(Outcome::Yes), 1, None),
        (Some(Outcome::Yes), 2, Some("more than once")),
        (Some(Outcome::No), 0, None),
        (Some(Outcome::No), 1, Some("refused order is stored")),
        (Some(Outcome::No), 2, Some("refused order is stored")),
        (Some(Outcome::Unknown), 0, None),
        (Some(Outcome::Unknown), 1, None),
        (Some(Outcome::Unknown), 2, Some("more than once")),
        // This visit has never sent an order.
        (None, 1, Some("no buyer placed")),
    ];

    for (outcome, rows, expected) in cases {
        let mut orders = acknowledged();
        let id = (outcome == Some(Outcome::Yes)).then_some(10);
        orders.extend(outcome.map(|outcome| (6, Order { outcome, id })));
        let mut stored = whole();
        stored.rows.extend((0..rows).map(|nth| (6, 10 + nth)));
        stored.invoices.insert(10);

        let violations = compare(&orders, &stored);
        match expected {
            None => assert_eq!(violations, [""; 0], "{outcome:?} with {rows} rows"),
            Some(words) => assert!(
                violations.first().is_some_and(|first| first.contains(words) && first.contains("visit 6")),
                "{outcome:?} with {rows} rows: {violations:?}"
            ),
        }
    }
}

#[test]
fn an_acknowledged_order_needs_its_own_id_and_its_invoice() {
    let renumbered = Stored { rows: vec![(0, 1), (2, 5), (4, 3)], ..whole() };
    assert_eq!(compare(&acknowledged(), &renumbered), ["1 acknowledged order is lost: that of visit 2"]);

    let without_invoices = Stored { invoices: [2].into(), ..whole() };
    assert_eq!(
        compare(&acknowledged(), &without_invoices),
        ["2 acknowledged orders have no invoice; the first is that of visit 0"]
    );
}

#[test]
fn a_loss_on_one_node_is_a_violation() {
    let short = Stored { rows: vec![(0, 1), (2, 2)], ..whole() };
    let findings = judge(&acknowledged(), 0, reads([Ok(whole()), Ok(short), Ok(whole())]));
    assert_eq!(findings.violations, ["1 acknowledged order is lost: that of visit 4 (on n2)"]);
}

#[test]
fn a_lost_cart_is_a_violation() {
    let findings = judge(&acknowledged(), 1, reads([Ok(whole()), Ok(whole()), Ok(whole())]));
    assert_eq!(findings.violations, ["1 acknowledged cart was lost before its order"]);
}

#[test]
fn a_verdict_needs_a_majority_of_the_nodes_and_some_orders() {
    let two = judge(&acknowledged(), 0, reads([Ok(whole()), Err("it is killed"), Ok(whole())]));
    assert!(two.violations.is_empty() && two.doubts.is_empty(), "{two:?}");
    assert_eq!(two.not_checked["n2"], "it is killed");

    let one = judge(&acknowledged(), 0, reads([Ok(whole()), Err("it is killed"), Err("it is paused")]));
    assert_eq!(one.doubts, ["1 of 3 nodes could be read, and a verdict needs a majority"]);

    let empty = || Ok(Stored::default());
    let idle = judge(&BTreeMap::new(), 0, reads([empty(), empty(), empty()]));
    assert_eq!(idle.doubts, ["a verdict needs 3 acknowledged orders, and there were 0"]);
}

#[test]
fn orders_come_at_an_even_pace_and_after_their_carts() {
    for visit in (0..100).chain([u64::MAX]) {
        let [page, cart, order] = Step::ALL.map(|step| due_after(visit, step));
        assert!(page < cart && cart <= THINK && order == 2 * THINK, "visit {visit}");
    }
}
