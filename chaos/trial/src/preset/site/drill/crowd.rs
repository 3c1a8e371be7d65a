//! The clients of a drill, and the record of all their requests.

use super::{Options, shoppers};
use crate::{ALL, Ledger};
use plait_control::fail::Res;
use plait_control::http::{Page, Request};
use plait_load::{Cause, End, Outcome};
use plait_site::description::Service;
use plait_site::layout::{DOMAIN, Host, Layout, PAIR, port};
use plait_site::web;
use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, Question, TYPE};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// A request or a command that takes longer has failed.
pub const REQUEST_MAX: Duration = Duration::from_secs(120);
/// A client's pause before each request.
const PAUSE: Duration = Duration::from_millis(50);
/// A resolver's patience with one DNS server, and a browser's with one address, at a timing scale of 1.
const NEXT_ADDRESS_AFTER: Duration = Duration::from_secs(1);
const READERS: usize = 3;
const COMMANDS: usize = 2;
pub const CLIENTS_MAX: usize = READERS + shoppers::BUYERS + COMMANDS + 1;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    #[default]
    Get,
    Post,
    Command,
}

/// One request. Its times count from the start of the drill.
#[derive(Debug, Default, Clone)]
pub struct Visit {
    pub method: Method,
    pub what: String,
    pub from: Duration,
    pub to: Duration,
    pub failure: Option<String>,
    /// The node that has answered; empty if none has, or if the CDN had the page.
    pub node: String,
    pub is_cached: bool,
    /// True if the origin has failed, and the CDN has answered with a second attempt or an old page.
    pub hid_error: bool,
    pub lost_session: bool,
    /// The name of the order that it places, and the name of this one attempt.
    pub order: Option<(String, String)>,
}

#[derive(Debug, Default, Clone)]
pub struct Record {
    /// A text that is part of the name of each order of this drill, and of no other.
    pub mark: String,
    pub visits: Vec<Visit>,
    /// For each client, the start of its newest finished request.
    newest: Vec<Option<Duration>>,
    is_over: bool,
}

/// One client's view of the drill.
#[derive(Clone)]
pub struct Client {
    number: usize,
    pub layout: Arc<Layout>,
    ledger: Ledger,
    record: watch::Sender<Record>,
    names: u64,
}

impl Client {
    /// Pauses. Returns false if the drill is over.
    pub async fn goes_on(&self) -> bool {
        tokio::time::sleep(PAUSE).await;
        !self.record.borrow().is_over
    }

    /// A name that no other call returns, and that is no part of another one.
    pub fn new_name(&mut self) -> String {
        self.names += 1;
        format!("{}c{}n{}x", self.record.borrow().mark, self.number, self.names)
    }

    pub fn begin(&self, method: Method, what: String) -> Visit {
        let f = if method == Method::Get { "visit" } else { "buy" };
        let from = self.ledger.begin(self.number, "", f, &what.as_str().into());
        Visit { method, what, from, ..Visit::default() }
    }

    pub fn end(&self, visit: Visit) {
        // A form or a command that has failed may have done its work.
        let failed = if visit.method == Method::Get { Outcome::No } else { Outcome::Unknown };
        let order =
            visit.order.as_ref().map_or(String::new(), |(order, _)| format!(" for the order {order}"));
        let hidden = if visit.hid_error { ", after an error that the CDN hid" } else { "" };
        let end = End {
            outcome: visit.failure.as_ref().map_or(Outcome::Yes, |_| failed),
            value: format!("{}{order}{hidden}", if visit.is_cached { "from the CDN" } else { "an answer" })
                .into(),
            error: visit.failure.as_ref().map(|why| format!("{why}{order}")),
            cause: visit.failure.as_ref().map(|_| Cause::Declined),
            reusable: true,
        };
        let to = self.ledger.end(self.number, &visit.node, visit.from, &[ALL], &end);
        self.record.send_modify(|record| {
            record.newest[self.number] = Some(visit.from);
            record.visits.push(Visit { to, ..visit });
        });
    }

    /// Sends a request through the CDN. The caller ends the visit. There is a page only if its status is below 400.
    pub async fn send(&self, request: Request) -> (Visit, Option<Page>) {
        let (method, word) =
            if request.body.is_some() { (Method::Post, "POST") } else { (Method::Get, "GET") };
        let visit = self.begin(method, format!("{word} {}", request.path));
        noted(visit, request.send(self.layout.front(), REQUEST_MAX).await)
    }
}

fn noted(mut visit: Visit, answer: Result<Page, String>) -> (Visit, Option<Page>) {
    let page = answer
        .and_then(|page| if page.status < 400 { Ok(page) } else { Err(format!("status {}", page.status)) });
    let hides = |page: &Page| !page.header("x-cdn-restarts").is_empty() || page.header("x-cache") == "STALE";
    visit.hid_error = page.as_ref().is_ok_and(hides);
    match &page {
        Ok(page) if matches!(page.header("x-cache"), "HIT" | "STALE") => visit.is_cached = true,
        Ok(page) => visit.node = page.header("x-served-by").to_owned(),
        Err(why) => visit.failure = Some(why.clone()),
    }
    (visit, page.ok())
}

/// Without paths, it asks for the home page with a new query each time, so that the CDN never has it.
async fn read(mut client: Client, paths: Vec<String>) {
    let mut paths = paths.into_iter().cycle().skip(client.number);
    while client.goes_on().await {
        let path = paths.next().unwrap_or_else(|| format!("/?plait={}", client.new_name()));
        client.end(client.send(Request::get(&path)).await.0);
    }
}

async fn resolve(server: SocketAddr) -> Option<Vec<Ipv4Addr>> {
    let mut query = Packet::new_query(1);
    query.questions.push(Question::new(Name::new(DOMAIN).ok()?, TYPE::A.into(), CLASS::IN.into(), false));
    let (socket, mut answer) = (tokio::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.ok()?, [0; 512]);
    socket.connect(server).await.ok()?;
    socket.send(&query.build_bytes_vec().ok()?).await.ok()?;
    let bytes = socket.recv(&mut answer).await.ok()?;
    let answers = Packet::parse(&answer[..bytes]).ok()?.answers;
    Some(
        answers
            .iter()
            .filter_map(|one| if let RData::A(a) = &one.rdata { Some(a.address.into()) } else { None })
            .collect(),
    )
}

/// Asks for a file by the site's name: one DNS server after the other, and then one point of the CDN after the other.
async fn by_name(layout: &Layout) -> Result<Page, String> {
    let (patience, mut outcome) =
        (layout.scaled(NEXT_ADDRESS_AFTER), Err("no DNS server answers".to_owned()));
    for server in PAIR.map(|copy| layout.at(Host::Dns(copy), port::DNS)) {
        for ip in tokio::time::timeout(patience, resolve(server)).await.ok().flatten().unwrap_or_default() {
            outcome = Request::get("/.plait/health").send((ip, layout.front().port()).into(), patience).await;
            if outcome.is_ok() {
                return outcome;
            }
        }
    }
    outcome
}

async fn look_up(client: Client) {
    while client.goes_on().await {
        let visit = client.begin(Method::Get, format!("reaching the CDN as {DOMAIN}"));
        client.end(noted(visit, by_name(&client.layout).await).0);
    }
}

async fn run_command(mut client: Client, command: String) {
    while client.goes_on().await {
        let order = client.new_name();
        let mut visit = client.begin(Method::Command, "the command".to_owned());
        let variables = [("SITE_URL", client.layout.url())];
        let ran = tokio::time::timeout(REQUEST_MAX, crate::order(&command, &variables, &order)).await;
        visit.failure =
            ran.unwrap_or_else(|_| Err(format!("it did not end within {} s", REQUEST_MAX.as_secs()))).err();
        visit.order = Some((order.clone(), order));
        client.end(visit);
    }
}

/// All clients. They end when this is dropped.
pub struct Crowd {
    ledger: Ledger,
    record: watch::Sender<Record>,
    tasks: JoinSet<()>,
}

impl Crowd {
    pub fn gather(ledger: &Ledger, layout: &Layout, options: &Options, has_shoppers: bool) -> Res<Crowd> {
        let paths: Vec<String> =
            options.addresses.iter().map(|typed| web::path_of(layout, typed)).collect::<Res<_>>()?;
        let mark = format!("drill{}", &plait_control::home::secret()?[..10]);
        let record = watch::Sender::new(Record { mark, ..Record::default() });
        let (mut tasks, layout) = (JoinSet::new(), Arc::new(layout.clone()));
        let client = || {
            let number = record.borrow().newest.len();
            record.send_modify(|record| record.newest.push(None));
            Client {
                number,
                layout: layout.clone(),
                ledger: ledger.clone(),
                record: record.clone(),
                names: 0,
            }
        };
        for _ in 0..READERS {
            match has_shoppers {
                true => tasks.spawn(shoppers::browse(client())),
                false => tasks.spawn(read(client(), paths.clone())),
            };
        }
        for _ in (0..shoppers::BUYERS).filter(|_| has_shoppers) {
            tasks.spawn(shoppers::buy(client()));
        }
        for command in std::iter::repeat_n(&options.command, COMMANDS).flatten() {
            tasks.spawn(run_command(client(), command.clone()));
        }
        if layout.site.has(Service::Dns) {
            tasks.spawn(look_up(client()));
        }
        Ok(Crowd { ledger: ledger.clone(), record, tasks })
    }

    pub fn size(&self) -> usize {
        self.tasks.len()
    }

    pub fn first_failure(&self) -> Option<Visit> {
        self.record.borrow().visits.iter().find(|visit| visit.failure.is_some()).cloned()
    }

    /// Waits until each client has finished a request that it has not begun yet, but at most for `patience`.
    pub async fn each_finishes_one(&self, patience: Duration) {
        let (now, mut record) = (Some(self.ledger.now()), self.record.subscribe());
        let finished = record.wait_for(|record| record.newest.iter().all(|from| *from >= now));
        drop(tokio::time::timeout(patience, finished).await);
    }

    /// Lets each client finish its request, and returns the record.
    pub async fn leave(self) -> Record {
        self.record.send_modify(|record| record.is_over = true);
        self.tasks.join_all().await;
        self.record.send_replace(Record::default())
    }
}
