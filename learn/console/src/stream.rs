//! The stream of server-sent events that keeps one page up to date. A slow page skips frames, but never events
//! or requests.

use crate::feed::Cursor;
use crate::history::Frame;
use crate::watch::Watch;
use axum::response::sse::Event;
use serde_json::json;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// What one page has got so far.
#[derive(Default)]
struct Sent {
    cursor: Cursor,
    /// Number of the buyers' requests.
    requests: usize,
    frame: Option<Frame>,
    stories: Option<Arc<str>>,
    job: Option<Arc<str>>,
    has_site: Option<bool>,
}

fn message(name: &str, data: &str) -> Event {
    Event::default().event(name).data(data)
}

impl Sent {
    fn news(&mut self, watch: &Watch) -> Vec<Event> {
        let seen = watch.seen();
        let mut news = Vec::new();
        let events = seen.feed.after(&mut self.cursor);
        news.extend(
            (!events.is_empty())
                .then(|| message("events", &json!(events).to_string()).id(self.cursor.to_string())),
        );
        for (name, sent, now) in [
            ("stories", &mut self.stories, Some(seen.feed.stories())),
            ("job", &mut self.job, seen.job.clone()),
        ] {
            if let Some(text) = now.filter(|now| sent.as_ref() != Some(now)) {
                news.push(message(name, sent.insert(text)));
            }
        }
        if self.has_site.replace(seen.has_site) != Some(seen.has_site) {
            news.push(message("site", &seen.has_site.to_string()));
        }
        if let Some(requests) = seen.shop.after(&mut self.requests) {
            news.push(message("requests", &requests));
        }
        if let Some(frame) = seen.history.frames().back() {
            news.push(message("frame", &frame.json(self.frame.as_ref())));
            self.frame = Some(frame.clone());
        }
        news
    }
}

/// Opens a stream for a page that has the events up to `cursor`, and the points of its charts up to the time `after`.
pub fn open(watch: Arc<Watch>, cursor: Cursor, after: u64) -> ReceiverStream<Result<Event, !>> {
    let (to, stream) = mpsc::channel(4);
    let mut frames = watch.viewer();
    tokio::spawn(async move {
        let mut hello = crate::page::hello(&watch);
        hello["buttons"] = crate::buttons::commands(&watch.ctx);
        hello["points"] = watch.seen().history.points(after).into();
        let (mut sent, mut news) =
            (Sent { cursor, ..Sent::default() }, vec![message("hello", &hello.to_string())]);
        loop {
            for message in news {
                if to.send(Ok(message)).await.is_err() {
                    return;
                }
            }
            tokio::select! {
                _ = frames.changed() => news = sent.news(&watch),
                () = to.closed() => return,
            }
        }
    });
    ReceiverStream::new(stream)
}
