//! Sends the requests of `plait load buyers` to the real site, and reads their hops from the headers of the answers.
//!
//! Varnish and HAProxy name themselves, and the demonstration shop reports its use of the three services in
//! `Server-Timing`. Nobody reports when a request passed the CDN or a balancer, so those hops span the whole request.

use crate::preset::buyers::{self, Plan, Visited};
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::http::{Page, Request};
use plait_load::Outcome;
use plait_load::buyers::{Front, Hop, Reply, Step, Stock, Trace, Visit};
use plait_site::description::{Kind, Routing};
use plait_site::layout::Layout;
use std::time::Duration;

/// The buyers give up earlier by themselves.
const REQUEST_MAX: Duration = Duration::from_secs(3600);
/// A level of the site sets this header on an error if it has proof that the application has not got the request.
const NOT_SENT: &str = "x-plait-not-sent";

struct Site {
    layout: Layout,
    is_shop: bool,
    /// The beginning of the name of each order of this run.
    mark: String,
}

/// Runs the load through the site of this layout.
pub async fn visit(ctx: &Context, layout: Layout, plan: Plan) -> Res<Visited> {
    let is_shop = layout.site.application.kind() == Kind::Shop;
    let mark = format!("buyer-{}-", &plait_control::home::secret()?[..10]);

    // The column `node` names the web server. That has written the row only if it uses its own node's database.
    let writer =
        if layout.site.routing() == Routing::Local && layout.site.web == 0 { "node" } else { "NULL" };
    let stock = Stock {
        newest: format!("SELECT id, {writer} FROM shop_orders ORDER BY id DESC"),
        all: format!(
            "SELECT SUBSTRING(name, {}), id FROM shop_orders WHERE name LIKE '{mark}%'",
            mark.len() + 1
        ),
        invoices: "invoices",
    };
    buyers::through_site(ctx, plan, &Site { layout, is_shop, mark }, is_shop.then_some(stock)).await
}

impl Site {
    fn request(&self, visit: &Visit, step: Step) -> Request {
        let name = format!("{}{}", self.mark, visit.number);
        let mut request = match step {
            Step::Page if self.is_shop => Request::get(&format!("/product/{}", visit.product)),
            Step::Page => Request::get("/"),
            Step::Cart => Request::form("/cart", &[("product", &visit.product.to_string())]),
            Step::Order => {
                Request::form("/checkout", &[("key", &name), ("name", &name), ("email", "buyer@example.com")])
            }
        };
        request.headers.extend(visit.cookie.clone().map(|cookie| ("cookie", cookie)));
        request
    }
}

impl Front for Site {
    async fn send(&self, visit: &mut Visit, step: Step, trace: &Trace<'_>) -> Reply {
        let page = match self.request(visit, step).send_unless_refused(self.layout.front(), REQUEST_MAX).await
        {
            Ok(Some(page)) => page,
            Ok(None) => return Reply::new(Outcome::No, "the site refuses the connection"),
            Err(why) => return Reply::unanswered(step, why),
        };

        if let Some((cookie, _)) = page.header("set-cookie").split_once(';') {
            visit.cookie = Some(cookie.to_owned());
        }

        let reply = reply_of(&page, step);
        let mut hops = hops_of(&page, trace.elapsed());
        if let Some(last) = hops.last_mut().filter(|_| reply.outcome != Outcome::Yes) {
            last.failed = true;
            last.note.clone_from(&reply.why);
        }
        hops.into_iter().for_each(|hop| trace.add(hop));
        reply
    }
}

fn is_cached(page: &Page) -> bool {
    matches!(page.header("x-cache"), "HIT" | "STALE")
}

fn reply_of(page: &Page, step: Step) -> Reply {
    let present = |name: &str| Some(page.header(name)).filter(|value| !value.is_empty());
    match (page.status, present(NOT_SENT)) {
        (400.., Some(why)) => Reply::new(Outcome::No, why),
        (400.., None) => Reply::unanswered(step, format!("the site answered with status {}", page.status)),
        // The shop sends a buyer with an empty cart back there, and places nothing.
        _ if step == Step::Order && page.header("location") == "/cart" => Reply::without_cart(),
        _ => Reply {
            is_cached: is_cached(page),
            order_id: present("x-order").and_then(|id| id.parse().ok()),
            writer: present("x-order-writer").map(str::to_owned),
            ..Reply::acknowledged()
        },
    }
}

/// One entry of `Server-Timing`, as in `cache;start=0.4;dur=1.2;desc="reads the cart"`.
fn timing(entry: &str) -> Option<Hop> {
    let mut parts = entry.split(';').map(str::trim);
    let at = parts.next()?.to_owned();
    let parameters: Vec<(&str, &str)> = parts.filter_map(|part| part.split_once('=')).collect();
    let parameter = |name: &str| parameters.iter().find(|(own, _)| *own == name).map(|(_, value)| *value);
    let time = |name: &str| Duration::try_from_secs_f64(parameter(name)?.parse::<f64>().ok()? / 1e3).ok();

    let from = time("start")?;
    let note = parameter("desc").unwrap_or_default().trim_matches('"').to_owned();
    Some(Hop { at, from, to: Some(from.checked_add(time("dur")?)?), failed: false, note })
}

/// `took` is the duration of the whole request.
fn hops_of(page: &Page, took: Duration) -> Vec<Hop> {
    let whole = |at: &str, note: &str| Hop {
        at: at.to_owned(),
        from: Duration::ZERO,
        to: Some(took),
        failed: false,
        note: note.to_owned(),
    };

    let cdn_note = match page.header("x-cache") {
        "HIT" => "has the page",
        "STALE" => "serves an old copy, because the shop fails",
        "MISS" => "lacks a fresh copy of the page",
        _ => "passes the request on",
    };
    let mut hops = vec![whole(page.header("x-cdn"), cdn_note)];

    // A cached page still has the headers of the request that fetched it.
    if !is_cached(page) {
        let has_retried =
            page.header("x-balancer-retries").trim_start_matches('+').parse().is_ok_and(|n: u32| n > 0);
        hops.push(whole(
            page.header("x-balancer"),
            if has_retried { "has retried on another server" } else { "" },
        ));
    }
    hops.retain(|hop| !hop.at.is_empty());

    let machine = page.header("x-served-by");
    if is_cached(page) || machine.is_empty() {
        return hops;
    }

    // The application's clock starts when it gets the request, and its answer takes next to no time.
    let timings: Vec<Hop> = page.header("server-timing").split(',').filter_map(timing).collect();
    let in_application = timings.iter().find(|hop| hop.at == "web").and_then(|hop| hop.to).unwrap_or(took);
    let arrival = took.saturating_sub(in_application);
    hops.push(Hop { from: arrival, ..whole(&format!("{machine}/web"), "") });

    for hop in timings.into_iter().filter(|hop| hop.at != "web") {
        let writer =
            Some(page.header("x-order-writer")).filter(|node| hop.at == "database" && !node.is_empty());
        let at = format!("{}/{}", writer.unwrap_or(machine), hop.at);
        hops.push(Hop { at, from: arrival + hop.from, to: hop.to.map(|to| arrival + to), ..hop });
    }
    hops
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timing_needs_its_start_and_its_duration() {
        let hop = timing(" cache;start=0.5;dur=1.5;desc=\"reads the cart\"").expect("it has both");
        assert_eq!(
            (&*hop.at, hop.to, &*hop.note),
            ("cache", Some(Duration::from_millis(2)), "reads the cart")
        );

        for foreign in ["", "db;dur=53", "db;start=-1;dur=1", "db;start=1;dur=NaN", "db;start=1e300;dur=1"] {
            assert!(timing(foreign).is_none(), "{foreign}");
        }
    }
}
