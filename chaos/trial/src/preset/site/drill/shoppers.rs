//! The visitors and buyers of the demonstration shop, and its tables as the drill reads them.

use super::crowd::Client;
use super::judge::Stored;
use super::rows;
use plait_control::fail::Res;
use plait_control::http::{Page, Request};
use plait_control::slot::Slot;
use plait_site::layout::{Host, Layout};
use plait_site::status::balance;
use std::time::Duration;

pub const BUYERS: usize = 4;
const PAGES: [&str; 6] = ["/", "/cart", "/category/tea", "/search?q=green", "/static/shop.css", "/cart"];
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// The value of an attribute in a page.
fn attribute<'a>(page: &'a Page, name: &str) -> Option<&'a str> {
    page.body.split_once(&format!("{name}=\""))?.1.split('"').next()
}

/// A client with a session.
struct Shopper {
    client: Client,
    cookie: Option<String>,
    /// The random name that the shop keeps in the session, and shows on private pages.
    visitor: Option<String>,
}

impl Shopper {
    /// Returns `None` if the request has failed. `order` names the order that it places.
    async fn send(&mut self, mut request: Request, order: Option<&str>) -> Option<Page> {
        let attempt = self.client.new_name();
        request.headers.extend(self.cookie.clone().map(|cookie| ("cookie", cookie)));
        let (mut visit, page) = self.client.send(request.with("x-request-id", &attempt)).await;
        if let Some(page) = &page {
            if let Some(cookie) =
                page.header("set-cookie").split(';').next().filter(|cookie| !cookie.is_empty())
            {
                self.cookie = Some(cookie.to_owned());
            }
            if let Some(name) = attribute(page, "data-visitor") {
                visit.lost_session = self.visitor.replace(name.to_owned()).is_some_and(|known| known != name);
            }
        }
        // With an empty cart, the shop sends its buyer back there, and places nothing.
        let has_no_cart = page.as_ref().is_some_and(|page| page.header("location") == "/cart");
        visit.order = order.filter(|_| !has_no_cart).map(|order| (order.to_owned(), attempt));
        self.client.end(visit);
        page
    }

    /// Sends a request until it succeeds, as an impatient person does. Returns `None` if the drill is over.
    async fn insist(&mut self, request: Request, order: Option<&str>) -> Option<Page> {
        while self.client.goes_on().await {
            if let Some(page) = self.send(request.clone(), order).await {
                return Some(page);
            }
        }
        None
    }

    async fn order(&mut self, product: usize) -> Option<()> {
        self.insist(Request::form("/cart", &[("product", &product.to_string())]), None).await?;
        let form = self.insist(Request::get("/checkout"), None).await?;
        let (Some(key), name) = (attribute(&form, "name=\"key\" value"), self.client.new_name()) else {
            return Some(());
        };
        let fields = [("key", key), ("name", &name), ("email", "buyer@example.com")];
        self.insist(Request::form("/checkout", &fields), Some(&name)).await.map(drop)
    }
}

pub async fn browse(client: Client) {
    let mut shopper = Shopper { client, cookie: None, visitor: None };
    for (round, path) in PAGES.iter().cycle().enumerate() {
        let product = ["/product/", "/media/products/"]
            .get(round % 7)
            .map(|dir| format!("{dir}{}{}", round % 12 + 1, if dir.contains("media") { ".svg" } else { "" }));
        if !shopper.client.goes_on().await {
            return;
        }
        shopper.send(Request::get(product.as_deref().unwrap_or(path)), None).await;
    }
}

pub async fn buy(client: Client) {
    let mut shopper = Shopper { client, cookie: None, visitor: None };
    if shopper.insist(Request::get("/cart"), None).await.is_some() {
        for product in (1..=12).cycle() {
            if shopper.order(product).await.is_none() {
                return;
            }
        }
    }
}

/// Returns when an order on this node, or on any (`None`), is committed and its buyer has no answer. The payment provider
/// puts that order off until [`let_pay`], or until the entry in its table expires.
pub async fn worst_moment(layout: &Layout, node: Option<Slot>) {
    let put_off = async || {
        let statistics = balance::ask(layout, "network", "show stat").await;
        // The eighth column counts the requests.
        let line = statistics.lines().find(|line| line.starts_with("put-off,BACKEND,"))?;
        line.split(',').nth(7)?.parse::<u64>().ok()
    };
    let before = put_off().await;
    for slot in Slot::ALL.into_iter().filter(|slot| node.is_none_or(|node| node == *slot)) {
        balance::ask(layout, "network", &format!("set table put-off key {}", Host::Gateway(slot).ip())).await;
    }
    while put_off().await <= before {
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

pub async fn let_pay(layout: &Layout) {
    balance::ask(layout, "network", "clear table put-off").await;
}

/// The rows that a drill with this mark has left.
pub async fn stored(layout: &Layout, mark: &str) -> Res<Stored> {
    let orders = format!("SELECT name FROM shop_orders WHERE name LIKE '{mark}%'");
    Ok(Stored {
        unpaid: rows(layout, &format!("{orders} AND paid_via IS NULL")).await?,
        orders: rows(layout, &orders).await?,
        attempts: rows(layout, &format!("SELECT request FROM shop_checkouts WHERE request LIKE '{mark}%'"))
            .await?,
    })
}
