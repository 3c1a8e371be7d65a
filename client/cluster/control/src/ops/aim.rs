//! Aims a fault at one request, and finds out whether it has hit. Also lists the requests to aim at.

use crate::aim::{Aim, Failure, Kind, REQUESTS_MAX, Service, Settings};
use crate::context::Context;
use crate::events::{self, Event};
use crate::fail::{Code, Fail, Res};
use crate::ports::Block;
use crate::service::resp;
use crate::supervise::talk::{self, Ask, Done, Doors};
use crate::text::quoted;
use plait_library::resp::Answer;
use plait_proto::doors;
use std::time::Duration;

const ANSWER_MAX: Duration = Duration::from_secs(5);
const MATCHING_BYTES_MAX: usize = 1000;

/// The command that makes this fault, without the word `plait`.
fn command(aim: &Aim) -> String {
    let words = [
        Some(format!("aim {}", aim.failure.word())),
        (!aim.matching.is_empty()).then(|| quoted(&crate::aim::plain(&aim.matching, MATCHING_BYTES_MAX))),
        (aim.nth > 1).then(|| format!("--nth {}", aim.nth)),
        (aim.service == Service::Cache).then(|| "--cache".to_owned()),
    ];
    words.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

pub async fn make(ctx: &Context, aim: Aim) -> Res<Done> {
    let is_galeras = matches!(
        aim.failure,
        Failure::Conflict
            | Failure::AmbiguousCommit
            | Failure::AmbiguousRollback
            | Failure::LockTimeout
            | Failure::ReadOnly
    );
    if is_galeras && aim.service == Service::Cache {
        return Err(Fail::usage(
            "a command of the cache can't get a conflict, or error 1180, 1205 or 1290",
            "only Galera's transactions can",
        )
        .next("leave --cache out, or take another failure"));
    }
    let has_word = aim.matching.contains(char::is_alphanumeric);
    if aim.matching.len() > MATCHING_BYTES_MAX || !aim.matching.is_empty() && !has_word {
        let why = format!("it needs a word of the request, and at most {MATCHING_BYTES_MAX} bytes");
        return Err(Fail::usage("no request can be found by this text", why)
            .next("for example: 'INSERT INTO orders'"));
    }

    let service = aim.service;
    let mut done = talk::deed(&ctx.place, &Ask::Aim { text: command(&aim), aim }, ANSWER_MAX).await?;
    if service == Service::Cache && recall_sentinel_clients(ctx).await.is_some_and(|closed| closed > 0) {
        done.text += "; it has closed the primary's connections, so that the clients of Sentinel come through the proxy";
    }
    Ok(done)
}

/// Closes the primary's connections if Sentinel has sent a client past the proxy, and returns their number.
async fn recall_sentinel_clients(ctx: &Context) -> Option<i64> {
    std::fs::remove_file(ctx.place.run().join(doors::BYPASSED_PROXY_FILE)).ok()?;

    let view = talk::view(&ctx.place).await.ok()?;
    let primary = view.doors.get(doors::CACHE_FRONT.name)?.main?;
    let port = Block::new(view.port_base).ok()?.port(&doors::CACHE, primary);
    let kill = async { resp::open(&ctx.place, port).await?.ask(&["CLIENT", "KILL", "TYPE", "normal"]).await };

    match tokio::time::timeout(ANSWER_MAX, kill).await {
        Ok(Ok(Answer::Integer(closed))) => Some(closed),
        _ => None,
    }
}

/// A fault that has hit.
pub struct Hit {
    pub id: String,
    /// The shape of its request.
    pub request: String,
}

/// Fails unless the aimed fault `id`, or the newest one, has hit. It waits for `patience`, or the context's timeout.
pub async fn hit(ctx: &Context, id: Option<&str>, patience: Duration) -> Res<Hit> {
    let is_meant = |event: &Event| {
        event.name == "fault_made"
            && event.fact("fault").starts_with("aim ")
            && id.is_none_or(|id| event.fact("id") == id)
    };
    let look = async || {
        let standing = talk::view(&ctx.place).await?.faults;
        let events = events::of_supervisor(&ctx.place);
        let Some(made) = events.iter().rposition(is_meant) else {
            let what =
                id.map_or("no fault was aimed".to_owned(), |id| format!("there is no aimed fault '{id}'"));
            return Err(Fail::state(what, "the cluster's events have none")
                .next(ctx.command("aim answer-lost COMMIT")));
        };

        let (id, text) = (events[made].fact("id"), events[made].fact("fault"));
        let fired = events[made..].iter().find(|event| event.name == "aim_fired" && event.fact("id") == id);
        let missed = |why: &str| Fail::new(Code::Invalid, format!("{id} ({text}) has not fired"), why);
        Ok(match fired {
            Some(event) => Ok(Hit { id: id.to_owned(), request: event.fact("request").to_owned() }),
            None if standing.iter().any(|fault| fault.id == id) => {
                Err(missed("no such request has come through the proxy")
                    .next(format!("connect as `{}` says", ctx.command("env"))))
            }
            None => return Err(missed("it was healed before such a request came").next("aim again")),
        })
    };
    ctx.until(ctx.patience(patience), look).await?
}

/// Ends the hold `id`, or all holds, and returns their ids.
pub async fn release(ctx: &Context, id: Option<&str>) -> Res<Vec<String>> {
    let mut holds = talk::view(&ctx.place).await?.faults;
    holds.retain(|fault| fault.text.starts_with("aim hold"));
    let known: Vec<String> = holds.iter().map(|hold| format!("{} ({})", hold.id, hold.text)).collect();

    holds.retain(|hold| id.is_none_or(|id| hold.id == id));
    if holds.is_empty() {
        let what = id.map_or("there is no hold".to_owned(), |id| format!("there is no hold '{id}'"));
        return Err(if known.is_empty() {
            Fail::state(what, "none was aimed, or it is released").next(ctx.command("aim hold COMMIT"))
        } else {
            Fail::state(what, format!("a hold is named by its id: {}", known.join(", ")))
                .next(format!("release all: {}", ctx.command("aim release")))
        });
    }

    for hold in &holds {
        talk::deed(&ctx.place, &Ask::Heal { id: Some(hold.id.clone()) }, ANSWER_MAX).await?;
    }
    Ok(holds.into_iter().map(|hold| hold.id).collect())
}

/// A request that has passed a proxy.
#[derive(Debug, serde::Serialize)]
pub struct Listed {
    pub service: Service,
    /// The value of `--nth` that hits it, in an aim without a text.
    pub nth: u32,
    pub kind: Kind,
    /// Its text without values.
    pub request: String,
}

/// Lists the requests that pass the proxies while `work` runs, except those that only set a connection up.
pub async fn list<T>(ctx: &Context, work: impl Future<Output = Res<T>>) -> Res<(Vec<Listed>, T)> {
    let settings = Settings { setup: "DO 0".to_owned(), mark: "no order".to_owned(), ..Settings::default() };
    let mut doors = Doors::direct(&ctx.place, settings).await?;
    let outcome = work.await?;

    let requests = doors.read().await?.requests;
    if requests.len() >= REQUESTS_MAX {
        let why = format!("a list has fewer than {REQUESTS_MAX}");
        return Err(Fail::usage("there were too many requests", why).next("list a smaller operation"));
    }

    let (mut listed, mut counts) = (Vec::new(), [0; 2]);
    for request in requests.into_iter().filter(|request| request.kind != Kind::Setup) {
        let nth = &mut counts[request.service as usize];
        *nth += 1;
        listed.push(Listed {
            service: request.service,
            nth: *nth,
            kind: request.kind,
            request: request.shape,
        });
    }
    Ok((listed, outcome))
}
