//! Watches the cluster while somebody looks. All viewers share one sample, so their number does not matter to the nodes.

use crate::feed::Feed;
use crate::history::History;
use crate::sample::Sampler;
use crate::shop::Shop;
use plait_control::context::Context;
use plait_control::supervise::talk::Changes;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// Time between two frames, and the shortest time if the supervisor reports a change.
const FRAME_EVERY: Duration = Duration::from_millis(250);
const FRAME_AFTER_MIN: Duration = Duration::from_millis(100);
/// How long a page in a hidden tab keeps the watch going with one request.
const STAY: Duration = Duration::from_secs(90);

/// What the watch has seen.
#[derive(Default)]
pub struct Seen {
    pub history: History,
    pub feed: Feed,
    pub shop: Shop,
    /// The newest job as JSON.
    pub job: Option<Arc<str>>,
    /// True if a site runs around the cluster.
    pub has_site: bool,
    wanted_until: Option<Instant>,
    /// When the newest frame was made.
    made: Option<Instant>,
}

pub struct Watch {
    pub ctx: Context,
    seen: Mutex<Seen>,
    /// Tells the viewers of each new frame. Each viewer holds a receiver.
    frames: watch::Sender<()>,
    wanted: Notify,
}

impl Watch {
    pub fn new(ctx: Context) -> Watch {
        Watch { ctx, seen: Mutex::default(), frames: watch::Sender::default(), wanted: Notify::new() }
    }

    pub fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().expect("a panic ends the process")
    }

    /// Keeps the watch going until the result is dropped. If the newest frame is current, the viewer gets it at once.
    pub fn viewer(&self) -> watch::Receiver<()> {
        self.wanted.notify_one();
        let mut frames = self.frames.subscribe();
        if self.seen().made.is_some_and(|made| made.elapsed() < FRAME_EVERY) {
            frames.mark_changed();
        }
        frames
    }

    pub fn viewers(&self) -> usize {
        self.frames.receiver_count()
    }

    /// Keeps the watch going for a while without a viewer.
    pub fn stay(&self) {
        self.seen().wanted_until = Some(Instant::now() + STAY);
        self.wanted.notify_one();
    }

    pub fn is_wanted(&self) -> bool {
        self.viewers() > 0 || self.seen().wanted_until.is_some_and(|until| Instant::now() < until)
    }

    /// Makes frames for ever.
    pub async fn run(&self) {
        loop {
            while !self.is_wanted() {
                self.wanted.notified().await;
            }
            match Changes::of(&self.ctx.place).await {
                Ok(changes) => self.follow(changes).await,
                Err(_) => sleep(FRAME_EVERY).await,
            }
        }
    }

    /// Makes frames until nobody looks, or the supervisor has ended.
    async fn follow(&self, mut changes: Changes) {
        let Some(mut overview) = changes.next().await else { return sleep(FRAME_EVERY).await };
        let mut sampler = Sampler::default();
        while self.is_wanted() {
            let began = Instant::now();
            let site = plait_site::status::trouble(&self.ctx, &overview.view, &overview.units);
            let Some(mut frame) = sampler.frame(&self.ctx, &overview, site).await else {
                return sleep(FRAME_EVERY).await;
            };
            {
                let mut seen = self.seen();
                frame.shop = seen.shop.look(&self.ctx.place);
                frame.point.clients = seen.feed.observe(&self.ctx.place);
                seen.history.push(frame);
                seen.made = Some(Instant::now());
                seen.feed.look(&self.ctx.place);
                seen.has_site = overview.units.iter().any(|unit| unit.planned);
                seen.job = overview.jobs.last().map(|job| serde_json::json!(job).to_string().into());
            }
            self.frames.send_replace(());
            let mut due = began + FRAME_EVERY;
            loop {
                tokio::select! {
                    biased;
                    change = changes.next() => {
                        let Some(change) = change else { return };
                        let states = |view: &plait_control::supervise::talk::View| view.nodes.iter().map(|node| node.state).collect::<Vec<_>>();
                        if change.view.faults != overview.view.faults || states(&change.view) != states(&overview.view) {
                            due = began + FRAME_AFTER_MIN;
                        }
                        overview = change;
                    }
                    () = sleep_until(due) => break,
                }
            }
        }
    }
}
