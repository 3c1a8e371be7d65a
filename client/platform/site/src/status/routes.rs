//! Rate, errors, latency and Apdex of each route in the last minute, from the logs of NGINX.

use crate::layout::Layout;
use crate::machine::Machine;
use plait_control::tail;
use serde::Serialize;
use std::collections::BTreeMap;

const WINDOW_MS: u64 = 60_000;
/// Only the end of each log is read, in bytes. Under heavy load that shortens the window.
const LOG_BYTES_MAX: u64 = 256 << 10;
const ROUTES_MAX: usize = 20;
/// Apdex counts an answer within this time as satisfying, and one within four times that as half.
const SATISFYING_MS: u64 = 500;

/// One line of a log of requests.
#[derive(Debug, Clone, PartialEq)]
pub struct Line<'a> {
    /// Milliseconds since 1970: the end of the request in NGINX, and its beginning in HAProxy.
    pub at: u64,
    pub status: u16,
    /// Seconds in NGINX, and milliseconds in HAProxy.
    pub took: f64,
    pub method: &'a str,
    pub trace: &'a str,
    pub path: &'a str,
}

impl Line<'_> {
    pub fn parse(text: &str) -> Option<Line<'_>> {
        let [at, status, took, method, trace, address] = text.splitn(6, ' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let (at, path) = ((at.parse::<f64>().ok()? * 1e3).round() as u64, address.split('?').next()?);
        Some(Line { at, status: status.parse().ok()?, took: took.parse().ok()?, method, trace, path })
    }

    /// The method and the first two parts of the path. A part with a digit stands for all such parts.
    pub fn route(&self) -> String {
        let mut parts = self.path.split('/').filter(|part| !part.is_empty());
        let general = |part| if str::contains(part, |c: char| c.is_ascii_digit()) { "*" } else { part };
        let first: Vec<&str> = parts.by_ref().take(2).map(general).collect();
        let route =
            format!("{} /{}{}", self.method, first.join("/"), if parts.next().is_some() { "/…" } else { "" });
        route.chars().take(80).collect()
    }
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Route {
    pub route: String,
    pub requests: usize,
    pub per_second: f64,
    /// Answers with a status of 500 or more.
    pub errors: usize,
    pub median_ms: u64,
    pub p95_ms: u64,
    pub apdex: f64,
}

fn summary(route: String, mut answers: Vec<(u64, bool)>, window_ms: u64) -> Route {
    answers.sort_unstable();
    let requests = answers.len();
    let good_within = |ms| answers.iter().filter(|(took, failed)| *took <= ms && !failed).count();
    let quantile = |percent: usize| answers[(requests * percent).div_ceil(100) - 1].0;
    Route {
        route,
        requests,
        per_second: requests as f64 * 1e3 / window_ms.max(1000) as f64,
        errors: answers.iter().filter(|(_, failed)| *failed).count(),
        median_ms: quantile(50),
        p95_ms: quantile(95),
        apdex: (good_within(SATISFYING_MS) + good_within(4 * SATISFYING_MS)) as f64 / (2 * requests) as f64,
    }
}

fn summarise(logs: &[String], now_ms: u64) -> Vec<Route> {
    let cut = logs.iter().filter(|log| log.len() as u64 >= LOG_BYTES_MAX);
    let from = cut.filter_map(|log| log.lines().skip(1).find_map(Line::parse)).map(|line| line.at).max();
    let from = from.unwrap_or_default().max(now_ms.saturating_sub(WINDOW_MS));
    let (mut routes, mut first): (BTreeMap<String, Vec<(u64, bool)>>, u64) = (BTreeMap::new(), now_ms);
    for line in logs.iter().flat_map(|log| log.lines().filter_map(Line::parse)).filter(|line| line.at >= from)
    {
        routes.entry(line.route()).or_default().push(((line.took * 1e3).round() as u64, line.status >= 500));
        first = first.min(line.at);
    }
    let mut routes: Vec<(String, Vec<(u64, bool)>)> = routes.into_iter().collect();
    routes.sort_by_key(|(_, answers)| std::cmp::Reverse(answers.len()));
    if routes.len() > ROUTES_MAX {
        let others = routes.drain(ROUTES_MAX - 1..).flat_map(|(_, answers)| answers).collect();
        routes.push(("all others".to_owned(), others));
    }
    routes.into_iter().map(|(route, answers)| summary(route, answers, now_ms - first)).collect()
}

/// The routes with the most requests first.
pub fn of(layout: &Layout, now_ms: u64) -> Vec<Route> {
    let log = |machine: Machine| {
        tail::end_of(&layout.place.log(&format!("{machine}/nginx")), LOG_BYTES_MAX).unwrap_or_default()
    };
    summarise(&Machine::all(layout.site.web).map(log).collect::<Vec<_>>(), now_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_requests_of_all_nodes_are_summed_up_by_route() {
        let logs = [
            "10.000 200 9.000 GET - /product/1\n90.000 200 0.500 GET - /product/2?a=b c\n2026/01/01 [error] a b c d",
            "91.000 200 2.000 GET - /product/3\n92.000 200 2.001 GET - /product/x4\n93.000 500 0.001 GET - /product/5",
            "99.000 303 0.020 POST - /admin/product/7",
        ];
        let routes = summarise(&logs.map(str::to_owned), 100_000);
        let route = "GET /product/*".to_owned();
        let product = Route {
            route,
            requests: 4,
            per_second: 0.4,
            errors: 1,
            median_ms: 500,
            p95_ms: 2001,
            apdex: 0.375,
        };
        assert_eq!(
            (&routes[0], routes[1].route.as_str(), routes.len()),
            (&product, "POST /admin/product/…", 2)
        );
    }
}
