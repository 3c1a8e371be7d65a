//! Compares what the clients of a drill were told with what the database has. It is pure.
//!
//! A request belongs to the newest fault that had begun when it ended. An order belongs to its first attempt.

use super::crowd::{Method, Record, Visit};
use super::{Drill, Made, goal, is_silent};
use plait_control::text::counted;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The rows of the application, each as one text.
#[derive(Debug, Default, Clone)]
pub struct Stored {
    pub orders: Vec<String>,
    /// The orders for which the partner was not reached.
    pub unpaid: Vec<String>,
    /// One for each time that a checkout has run.
    pub attempts: Vec<String>,
}

/// What the clients noticed of one fault.
#[derive(Debug, Default, Clone, PartialEq, Serialize)]
pub struct Row {
    pub target: String,
    #[serde(rename = "fault")]
    pub was: &'static str,
    pub requests: usize,
    pub failed_pages: usize,
    /// Pages for which the origin failed, and the CDN had a second attempt or an old copy.
    pub hidden_errors: usize,
    /// POSTs and commands that failed, and those of them that began when the fault should have been noticed.
    pub failed_posts: usize,
    pub failed_later_posts: usize,
    pub longest_wait_s: f64,
    /// True if that wait is longer than the site aims at.
    pub slow: bool,
    pub lost_sessions: usize,
    pub lost_orders: usize,
    pub doubled_orders: usize,
    pub doubled_posts: usize,
    pub partner_missed: usize,
}

/// For each name that begins with `mark`, the number of rows that have it. A name ends with its first `x`.
fn tally<'a>(rows: &'a [String], mark: &str) -> BTreeMap<&'a str, usize> {
    let mut counts = BTreeMap::new();
    for row in rows {
        let names = row.match_indices(mark).filter_map(|(at, _)| Some(&row[at..=at + row[at..].find('x')?]));
        names.collect::<BTreeSet<&str>>().into_iter().for_each(|name| *counts.entry(name).or_default() += 1);
    }
    counts
}

fn count_visit(row: &mut Row, visit: &Visit, made: &Made, scale: u32) {
    let goal = goal(made.deed) * scale;
    let noticed = made.standing + if is_silent(made.deed) { goal } else { std::time::Duration::ZERO };
    row.requests += 1;
    row.hidden_errors += usize::from(visit.hid_error);
    row.lost_sessions += usize::from(visit.lost_session);
    if visit.failure.is_some() {
        row.failed_pages += usize::from(visit.method == Method::Get);
        row.failed_posts += usize::from(visit.method != Method::Get);
        row.failed_later_posts += usize::from(visit.method != Method::Get && visit.from > noticed);
    }
    // A command may make any number of requests.
    if visit.method != Method::Command {
        row.longest_wait_s = row.longest_wait_s.max((visit.to - visit.from).as_secs_f64());
        row.slow = row.longest_wait_s > goal.as_secs_f64();
    }
}

fn findings(row: &Row) -> impl Iterator<Item = String> {
    let all = [
        (row.lost_orders, "acknowledged order", "lost"),
        (row.doubled_orders, "order", "doubled"),
        (row.doubled_posts, "POST", "run twice"),
        (row.lost_sessions, "session", "lost"),
        (row.failed_pages, "page", "failed"),
        (row.failed_later_posts, "POST", "failed that began after the fault"),
        (row.partner_missed, "order", "did not reach the partner"),
    ];
    let told =
        |(n, noun, what)| format!("{} {what} when {} was {}", counted(n as u64, noun), row.target, row.was);
    all.into_iter().filter(|(n, ..)| *n > 0).map(told).collect::<Vec<_>>().into_iter()
}

pub(super) fn judge(record: &Record, made: &[Made], stored: Option<&Stored>, scale: u32) -> Drill {
    let mut rows: Vec<Row> = made.iter().map(Row::of).collect();
    let place = |visit: &Visit| made.partition_point(|fault| fault.from <= visit.to).saturating_sub(1);
    let none = Stored::default();
    let Stored { orders, unpaid, attempts } = stored.unwrap_or(&none);
    let [orders, unpaid, attempts] = [orders, unpaid, attempts].map(|rows| tally(rows, &record.mark));
    // For each order: its fault, and whether any attempt was confirmed.
    let mut placed: BTreeMap<&str, (usize, bool)> = BTreeMap::new();
    for visit in &record.visits {
        let at = place(visit);
        if visit.to >= made[0].from || visit.failure.is_some() || visit.hid_error {
            count_visit(&mut rows[at], visit, &made[at], scale);
        }
        if let Some((order, attempt)) = &visit.order {
            rows[at].doubled_posts +=
                usize::from(attempts.get(attempt.as_str()).is_some_and(|runs| *runs > 1));
            placed.entry(order).or_insert((at, false)).1 |= visit.failure.is_none();
        }
    }
    for (order, (at, is_confirmed)) in placed.iter().filter(|_| stored.is_some()) {
        let copies = orders.get(order).copied().unwrap_or_default();
        rows[*at].lost_orders += usize::from(*is_confirmed && copies == 0);
        rows[*at].doubled_orders += usize::from(copies > 1);
        rows[*at].partner_missed += usize::from(*is_confirmed && unpaid.get(order) == Some(&copies));
    }
    let findings: Vec<String> = rows.iter().flat_map(findings).collect();
    let pages = || record.visits.iter().filter(|visit| visit.method == Method::Get);
    let confirmed_orders = placed.values().filter(|(_, is_confirmed)| *is_confirmed).count();
    let faults = counted(made.len() as u64, "fault");
    let sentence = match (findings.first(), stored) {
        (Some(first), _) => first.clone(),
        (None, None) => format!("no page failed in {faults}"),
        (None, Some(_)) => {
            format!(
                "in {faults} no page failed, and none of {} was lost or doubled",
                counted(confirmed_orders as u64, "order")
            )
        }
    };
    Drill {
        sentence,
        findings,
        faults: rows,
        pages: pages().count(),
        cached_pages: pages().filter(|visit| visit.is_cached).count(),
        hidden_errors: pages().filter(|visit| visit.hid_error).count(),
        confirmed_orders,
        orders_checked: stored.is_some(),
    }
}

impl Row {
    fn of(made: &Made) -> Row {
        Row { target: made.target.clone(), was: made.deed.words(), ..Row::default() }
    }

    /// The story of the fault, for the report.
    pub(super) fn story(&self, made: &Made) -> Value {
        let title = format!("{} was {}", self.target, self.was);
        json!({
            "title": title, "from_us": made.from.as_micros() as u64,
            "happened": [format!("{title} for {:.1} s.", (made.undone - made.from).as_secs_f64())],
            "noticed": [format!(
                "Requests: {}. Failed pages: {}. Errors that the CDN hid: {}. Failed POSTs: {}. Longest wait: {:.2} s. \
                 Lost sessions: {}.",
                self.requests, self.failed_pages, self.hidden_errors, self.failed_posts, self.longest_wait_s, self.lost_sessions
            )],
            "safe": [format!(
                "Lost orders: {}. Doubled orders: {}. POSTs that ran twice: {}.",
                self.lost_orders, self.doubled_orders, self.doubled_posts
            )],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::preset::drill::Deed;
    use std::time::Duration;

    /// A kill at 10 s, and a pause at 20 s. Each visit is its method, its start, whether it failed, and its order.
    fn judged(visits: &[(Method, u64, bool, &str)], stored: [&[&str]; 3]) -> Drill {
        let at = Duration::from_secs;
        let made = [(Deed::Kill, 10), (Deed::Pause, 20)].map(|(deed, s)| Made {
            target: "n1".into(),
            deed,
            from: at(s),
            standing: at(s),
            undone: at(s + 8),
        });
        let mut record = Record::default();
        record.mark = "m".into();
        record.visits.extend(visits.iter().map(|(method, from, failed, order)| Visit {
            method: *method,
            what: String::new(),
            from: at(*from),
            to: at(from + 2),
            failure: failed.then(String::new),
            node: String::new(),
            is_cached: false,
            hid_error: *order == "hidden",
            lost_session: *order == "session",
            order: order.starts_with('m').then(|| ((*order).to_owned(), format!("m{from}x"))),
        }));
        let [orders, unpaid, attempts] =
            stored.map(|rows| rows.iter().map(|row| (*row).to_owned()).collect());
        judge(&record, &made, Some(&Stored { orders, unpaid, attempts }), 1)
    }

    fn found(visits: &[(Method, u64, bool, &str)], stored: [&[&str]; 3]) -> Vec<String> {
        judged(visits, stored).findings
    }

    #[test]
    fn a_hidden_error_is_counted_with_its_fault_and_breaks_no_promise() {
        let visits = [(9, "hidden"), (12, ""), (21, "hidden"), (22, "hidden")];
        let drill = judged(&visits.map(|(from, what)| (Method::Get, from, false, what)), [&[]; 3]);
        let counts: Vec<usize> = drill.faults.iter().map(|row| row.hidden_errors).collect();
        assert_eq!((drill.findings.is_empty(), drill.hidden_errors, counts), (true, 3, vec![1, 2]));
    }

    #[test]
    fn a_post_may_fail_only_until_its_fault_is_noticed() {
        let visits = [
            (Method::Post, 9, true, "m1x"),
            (Method::Post, 12, false, "m1x"),
            (Method::Post, 24, true, "m2x"),
        ];
        assert_eq!(found(&visits, [&["7 m1x@a m1x"], &[], &["m9x", "m12x"]]), [""; 0]);
        let late = found(&[(Method::Post, 11, true, ""), (Method::Command, 26, true, "")], [&[]; 3]);
        assert_eq!(
            late,
            ["killed", "paused"]
                .map(|it| format!("1 POST failed that began after the fault when n1 was {it}"))
        );
    }

    #[test]
    fn each_broken_promise_is_found() {
        let order = [(Method::Post, 9, false, "m1x")];
        for (visits, stored, finding) in [
            (&order, [&["m11x"][..], &[], &[]], "1 acknowledged order lost"),
            (&order, [&["m1x", "m1x"], &[], &[]], "1 order doubled"),
            (&order, [&["m1x"], &[], &["m9x", "m9x"]], "1 POST run twice"),
            (&order, [&["m1x"], &["m1x"], &[]], "1 order did not reach the partner"),
            (&[(Method::Get, 9, true, "")], [&[]; 3], "1 page failed"),
            (&[(Method::Get, 9, false, "session")], [&[]; 3], "1 session lost"),
        ] {
            assert_eq!(found(visits, stored), [format!("{finding} when n1 was killed")]);
        }
    }
}
