//! Serves the playground's page for `plait play`, and passes its requests to the simulator.
//!
//! Each request brings its whole run, and so needs a token only if other hosts can send it. The file of `plait play FILE`
//! has its own.

use crate::guard::{Guard, parameter};
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::IntoResponse;
use std::path::PathBuf;
use std::sync::Arc;
use subtle::ConstantTimeEq;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};

const BODY_BYTES_MAX: usize = 4 << 20;
/// As for the nodes' own threads: a deeply nested statement needs it.
const STACK_BYTES: usize = 8 << 20;

macro_rules! files {
    ($($name:literal)*) => { &[$(($name, include_str!(concat!("../page/", $name)))),*] };
}

const FILES: &[(&str, &str)] = files!(
    "style.css" "picture.css" "dom.js" "source.js" "commands.js" "views.js" "banner.js" "units.js" "machine.js" "picture.js"
    "wires.js" "dots.js" "request.js" "seen.js" "shop.js" "path.js" "ribbons.js" "timeline.js" "stories.js" "load.js"
    "sql.js" "labs.js" "play/index.html" "play/style.css" "play/main.js" "play/host.js" "play/worker.js" "play/module.js"
    "play/link.js" "play/run.js" "play/routes.js" "play/controls.js" "play/nodes.js" "play/insides.js" "play/messages.js"
    "play/prompts.js" "play/challenges.js" "play/sharing.js" "play/tour.js" "play/tour-steps.js" "play/tour.css"
    "play/logs.js" "play/logs.css" "play/traffic.js" "play/scenario.js" "play/lesson.js" "play/lesson.css"
    "play/teaching.js" "play/measuring.js" "play/lessons.js" "play/lessons-machines.js" "play/lessons-data.js"
    "play/replay.js" "play/recorded-kill.json"
);

/// The WebAssembly module, if it is installed or built beside this program. It has the planted bugs, which a release
/// of this program lacks.
fn module() -> Option<PathBuf> {
    let top = std::env::current_exe().ok()?.parent()?.parent()?.to_owned();
    ["share/plait/playground/plait.wasm", "playground/plait.wasm"]
        .map(|path| top.join(path))
        .into_iter()
        .find(|path| path.is_file())
}

/// The type and the content of a file of the site.
fn file(path: &str) -> Option<(&'static str, Vec<u8>)> {
    let text = |name: &str| FILES.iter().find(|(own, _)| *own == name).map(|(_, text)| *text);
    Some(match path.strip_prefix('/')? {
        "" | "index.html" => {
            let hosts =
                if module().is_some() { "data-hosts=\"native module\"" } else { "data-hosts=\"native\"" };
            ("text/html", text("play/index.html")?.replace("data-hosts=\"module\"", hosts).into())
        }
        "plait.wasm" => ("application/wasm", std::fs::read(module()?).ok()?),
        name => (if name.ends_with(".css") { "text/css" } else { "text/javascript" }, text(name)?.into()),
    })
}

/// Runs the simulated clusters, on a thread of its own.
pub trait Host: Default {
    fn answer(&mut self, tab: String, request: &str) -> String;
    /// Does a little work that can wait. Returns false if none is left.
    fn idle(&mut self) -> bool;
}

/// The scenario of `plait play FILE`.
pub struct OpenedFile {
    /// In JSON.
    pub run: String,
    /// Keeps other users of this machine from reading the file.
    pub token: String,
}

/// The page's files are only code.
fn needs_token(guard: &Guard, uri: &Uri) -> bool {
    guard.has_token() && uri.path() == "/api/play"
}

/// An empty `token` lets each request run the simulator.
pub async fn serve<H: Host>(
    listener: TcpListener,
    token: String,
    opened: Option<OpenedFile>,
) -> std::io::Result<()> {
    let opened = opened.map(Arc::new);
    let guard = Arc::new(Guard::new(token, "localhost".to_owned()));
    let (requests, mut waiting) = mpsc::channel::<(String, String, oneshot::Sender<String>)>(16);
    std::thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
        let mut host = H::default();
        while let Some((tab, request, back)) = waiting.blocking_recv() {
            let _ = back.send(host.answer(tab, &request));
            while waiting.is_empty() && host.idle() {}
        }
    })?;
    let answer = move |uri: Uri, headers: HeaderMap, body: String| async move {
        if let Err((status, fail)) = guard.check(&uri, &headers)
            && (status != StatusCode::UNAUTHORIZED || needs_token(&guard, &uri))
        {
            return (status, format!("The playground refuses this request: {}.", fail.why)).into_response();
        }
        let found = if uri.path() == "/api/play" && !body.is_empty() {
            let (back, answer) = oneshot::channel();
            let _ = requests.send((parameter(&uri, "tab").unwrap_or_default(), body, back)).await;
            answer.await.ok().map(|text| ("application/json", text.into()))
        } else if let Some(token) = uri.path().strip_prefix("/api/file/") {
            let allowed = opened.filter(|it| it.token.as_bytes().ct_eq(token.as_bytes()).into());
            allowed.map(|it| ("application/json", it.run.clone().into()))
        } else {
            file(uri.path())
        };
        let Some((kind, bytes)) = found else { return StatusCode::NOT_FOUND.into_response() };
        ([(header::CONTENT_TYPE, kind), (header::CACHE_CONTROL, "no-store")], bytes).into_response()
    };
    let routes = Router::new().fallback(answer).layer(DefaultBodyLimit::max(BODY_BYTES_MAX));
    crate::guard::serve(listener, routes, "/api/file/").await
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_script_turns_text_into_markup() {
        for (name, text) in super::FILES {
            assert!(
                !["innerHTML", "outerHTML", "insertAdjacentHTML", "https://"]
                    .iter()
                    .any(|word| text.contains(word)),
                "{name}"
            );
        }
    }
}
