//! Sends visitors to the site while a load runs, so that its units have traffic.

use crate::layout::Layout;
use plait_control::context::Context;
use plait_control::events::now_us;
use plait_control::http::Request;
use plait_control::supervise::plan;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

const VISIT_EVERY: Duration = Duration::from_millis(100);
const PAGE_MAX: Duration = Duration::from_secs(10);

/// The CDN has no copy of a page with a new query, so this request reaches the application.
pub(crate) fn home_page() -> Request {
    Request::get(&format!("/?plait={}", now_us()))
}

/// The pages that were answered, or given up.
#[derive(Debug, Default)]
pub struct Visits {
    pub pages: u64,
    pub failed: u64,
}

impl Visits {
    /// Asks for the home page ten times a second, for ever. Does nothing while the cluster has no site.
    pub async fn send(&mut self, ctx: &Context) -> ! {
        let (mut due, mut under_way) = (tokio::time::interval(VISIT_EVERY), JoinSet::new());
        due.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut front = None;
        loop {
            due.tick().await;
            while let Some(outcome) = under_way.try_join_next() {
                self.pages += 1;
                self.failed += u64::from(!outcome.unwrap_or(false));
            }

            if plan::read(&ctx.place).is_empty() {
                front = None;
                continue;
            }
            front = front.or_else(|| Layout::load(ctx).ok().map(|layout| layout.front()));
            if let Some(front) = front {
                let request = home_page();
                under_way.spawn(async move {
                    request.send(front, PAGE_MAX).await.is_ok_and(|page| page.status < 400)
                });
            }
        }
    }
}
