//! Probes the cluster beside the frames, which must go on while a probe waits.

use plait_control::context::Context;
use plait_control::health::{Probes, Reading, States};
use plait_control::slot::Slot;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

const PROBE_EVERY: Duration = Duration::from_secs(1);
/// The time for which a frame waits for probes that it has started.
const WAIT_MAX: Duration = Duration::from_millis(50);

/// The facts whose change makes earlier probes worthless: the faults, and the servers that say that they serve.
type Situation = (Vec<String>, Vec<bool>);

#[derive(Default)]
pub struct Prober {
    last: Option<Probes>,
    under_way: JoinSet<Probes>,
    /// When the newest probes were sent, and in which situation.
    sent: Option<(Instant, Situation)>,
}

fn situation(states: &States) -> Situation {
    let claims =
        states.services.all().map(|provider| Slot::ALL.map(|slot| states.claims(provider.service(), slot)));
    (states.view.faults.iter().map(|fault| fault.id.clone()).collect(), claims.concat())
}

impl Prober {
    /// Judges these states with the newest probes. Sends new ones once a second, and at once after a change.
    pub async fn reading(&mut self, ctx: &Context, states: &States) -> Reading {
        if let Some(Ok(probes)) = self.under_way.try_join_next() {
            self.last = Some(probes);
        }

        let now = situation(states);
        let is_due = |(at, then): &(Instant, Situation)| {
            *then != now || self.under_way.is_empty() && at.elapsed() >= PROBE_EVERY
        };
        if self.sent.as_ref().is_none_or(is_due) {
            let claimed = self.sent.iter().flat_map(|(_, (_, claims))| claims);
            let has_lost_server = claimed.zip(&now.1).any(|(then, now)| *then && !now);
            if has_lost_server && let Some(probes) = &mut self.last {
                probes.forget_confirmations();
            }

            self.sent = Some((Instant::now(), now));
            self.send(ctx.clone(), states.clone()).await;
        }

        let probes = self.last.as_mut().expect("the first frame waits for its probes");
        probes.outdate(states);
        Reading::of(ctx, states, probes)
    }

    async fn send(&mut self, ctx: Context, states: States) {
        self.under_way = JoinSet::new();
        self.under_way.spawn(async move { Probes::send(&ctx, &states).await });

        let patience = if self.last.is_some() { WAIT_MAX } else { Duration::MAX };
        if let Ok(Some(Ok(probes))) = tokio::time::timeout(patience, self.under_way.join_next()).await {
            self.last = Some(probes);
        }
    }
}
