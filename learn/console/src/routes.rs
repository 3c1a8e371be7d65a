//! The HTTP routes of the console. docs/guides/console.md lists them.

use crate::feed::Cursor;
use crate::guard::parameter;
use crate::{Console, buttons, labs, page, sample, stream, writes};
use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::header::{self, HeaderValue};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::middleware::{self, Next};
use axum::response::{Html, IntoResponse, Response, Sse};
use axum::routing::{get, post};
use plait_control::fail::{Code, Fail, Res};
use plait_control::slot::Slot;
use plait_project::environment::Project;
use plait_words::writes::{ONE_WRITE, PATH_TABLE};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::Arc;

const BODY_BYTES_MAX: usize = 256 << 10;
const VIEWERS_MAX: usize = 64;

pub type Shared = State<Arc<Console>>;

pub fn all(console: Arc<Console>) -> Router {
    Router::new()
        .route("/", get(async || Html(page::live())))
        .route("/livez", get(async || std::process::id().to_string()))
        .route("/readyz", get(readyz))
        .route("/api/stream", get(open_stream))
        .route("/api/stay", post(stay))
        .route("/api/past", get(past))
        .route("/api/recording", get(recording))
        .route("/api/site", get(site))
        .route("/api/environments", get(environments))
        .route("/api/risks", get(risks))
        .route("/api/press", post(press))
        .route("/api/sql", post(sql))
        .route("/api/write", post(write))
        .route("/api/lab", get(labs::state).post(labs::act))
        .route("/api/lab-export", get(labs::export))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .layer(middleware::from_fn_with_state(console.clone(), guarded))
        .with_state(console)
}

async fn guarded(State(console): Shared, request: Request, next: Next) -> Response {
    let mut response = match console.guard.check(request.uri(), request.headers()) {
        Ok(()) => next.run(request).await,
        Err((status, fail)) => (status, document(fail.json().to_string())).into_response(),
    };
    for (name, value) in [
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CONTENT_SECURITY_POLICY, "frame-ancestors 'none'"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Says whether both proxies have a node for a new client.
async fn readyz(State(console): Shared) -> (StatusCode, &'static str) {
    let view = plait_control::supervise::talk::view(&console.watch.ctx.place).await;
    match view.is_ok_and(|view| !view.doors.is_empty() && view.doors.values().all(|door| door.main.is_some()))
    {
        true => (StatusCode::OK, "ready\n"),
        false => (StatusCode::SERVICE_UNAVAILABLE, "no node takes new clients\n"),
    }
}

fn document(text: String) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], text).into_response()
}

/// Answers with a result, or with a failure as `plait --json` prints it.
pub fn answer(result: Res<Value>) -> Response {
    match result {
        Ok(value) => document(value.to_string()),
        Err(fail) => {
            let status =
                if fail.code == Code::Usage { StatusCode::BAD_REQUEST } else { StatusCode::CONFLICT };
            (status, document(fail.json().to_string())).into_response()
        }
    }
}

pub fn read<T: DeserializeOwned>(body: &Bytes) -> Res<T> {
    serde_json::from_slice(body).map_err(|e| {
        Fail::usage("the request has no meaning", e.to_string())
            .next("docs/guides/console.md lists the routes")
    })
}

fn number(uri: &Uri, name: &str) -> u64 {
    parameter(uri, name).and_then(|text| text.parse::<f64>().ok()).unwrap_or_default() as u64
}

async fn open_stream(State(console): Shared, uri: Uri, headers: HeaderMap) -> Response {
    if console.watch.viewers() >= VIEWERS_MAX {
        return answer(Err(Fail::state(
            "the console has too many viewers",
            format!("it serves {VIEWERS_MAX}"),
        )
        .next("close some pages")));
    }
    let cursor = headers
        .get("last-event-id")
        .and_then(|id| id.to_str().ok())
        .map(str::to_owned)
        .or_else(|| parameter(&uri, "cursor"));
    Sse::new(stream::open(
        console.watch.clone(),
        Cursor::parse(&cursor.unwrap_or_default()),
        number(&uri, "after"),
    ))
    .into_response()
}

async fn stay(State(console): Shared) -> Response {
    console.watch.stay();
    let seen = console.watch.seen();
    answer(Ok(
        json!({ "frames": seen.history.frames().len(), "bytes": seen.history.bytes(), "bytes_max": crate::history::BYTES_MAX }),
    ))
}

async fn past(State(console): Shared, uri: Uri) -> Response {
    document(
        console
            .watch
            .seen()
            .history
            .at(number(&uri, "at"))
            .map_or("null".to_owned(), |frame| frame.json(None)),
    )
}

async fn recording(State(console): Shared) -> Response {
    let name = "attachment; filename=\"plait-recording.html\"";
    ([(header::CONTENT_DISPOSITION, name)], Html(page::recording(&console.watch))).into_response()
}

async fn site(State(console): Shared) -> Response {
    answer(console.site.current(&console.watch.ctx).await)
}

/// The answer is `null` if the cluster is no environment of a project.
async fn environments(State(console): Shared) -> Response {
    let Some((project, own)) = Project::of(&console.watch.ctx) else { return answer(Ok(Value::Null)) };
    let views = project.views().await;
    let settings: Vec<_> = views.iter().map(|view| view.tier.settings()).collect();
    answer(Ok(json!({ "name": project.name, "own": own, "environments": views, "settings": settings })))
}

async fn risks(State(console): Shared) -> Response {
    answer(plait_control::ops::risks::of_cluster(&console.watch.ctx, &[]).await.map(|report| json!(report)))
}

async fn press(State(console): Shared, body: Bytes) -> Response {
    #[derive(Deserialize)]
    struct Press {
        button: String,
    }
    // The futures of operations are not `Send`. On a thread of its own, a command also ends if its page is closed meanwhile.
    let runtime = tokio::runtime::Handle::current();
    let pressed = tokio::task::spawn_blocking(move || {
        let name = read::<Press>(&body)?.button;
        Ok(json!({ "done": runtime.block_on(buttons::press(&console.watch.ctx, &name))? }))
    });
    answer(pressed.await.unwrap_or_else(|error| Err(Fail::bug("the button has failed", error))))
}

async fn sql(State(console): Shared, body: Bytes) -> Response {
    #[derive(Deserialize)]
    struct Sql {
        session: String,
        node: Slot,
        sql: String,
    }
    let run = async {
        let Sql { session, node, sql } = read(&body)?;
        Ok(
            json!({ "answers": console.runner.sessions.run(&console.watch.ctx.place, &session, node, &sql).await? }),
        )
    };
    answer(run.await)
}

/// Makes one write on a node, and returns it with the times of its stages.
async fn write(State(console): Shared, body: Bytes) -> Response {
    #[derive(Deserialize)]
    struct Write {
        node: Slot,
    }
    let run = async {
        let (place, Write { node }) = (&console.watch.ctx.place, read(&body)?);
        let last = plait_control::ops::sessions::Sessions::default()
            .run(place, "path", node, &format!("{PATH_TABLE}; {ONE_WRITE}"))
            .await?
            .pop()
            .unwrap_or_default();
        if let Some(why) = last.error {
            return Err(Fail::state(format!("{node} did not acknowledge the write"), why)
                .next("choose a node that serves"));
        }
        let gone = || {
            Fail::state(
                "the write is acknowledged, but its times are gone",
                "newer writes have replaced them",
            )
            .next("try again")
        };
        writes::one(&sample::trails(place).await, last.seqno).ok_or_else(gone)
    };
    answer(run.await)
}
