//! The frames of the recent past, within a bound on their memory.

use plait_control::clients::Observation;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::sync::Arc;

/// Memory for frames, in bytes. The oldest frames go first.
pub const BYTES_MAX: usize = 16 << 20;
/// Memory that a frame takes beside its texts, in bytes.
const FRAME_BYTES: usize = size_of::<Frame>() + 64;
/// Largest number of points that a page gets for its charts.
const POINTS_MAX: usize = 3600;

/// The figures of one frame for the charts.
#[derive(Debug, Default, Clone, Copy)]
pub struct Point {
    /// Operations a second of the database, the cache and the files, and refused transactions a second.
    pub rates: [f32; 4],
    /// Median and 99th percentile of the commits, in milliseconds. `None` if there was no commit.
    pub latency: Option<[f32; 2]>,
    /// The answers that a load has got since the last frame, or else those of the health checks.
    pub clients: Option<Observation>,
}

/// What the page shows at one moment.
#[derive(Debug, Clone)]
pub struct Frame {
    /// Milliseconds since 1970.
    pub at: u64,
    pub point: Point,
    /// The nodes and links, the newest writes, and the buyers, as JSON. Frames share a text that has not changed.
    pub cluster: Arc<str>,
    pub log: Arc<str>,
    pub shop: Arc<str>,
}

impl Frame {
    pub fn point(&self) -> Value {
        let round = |n: f32| (f64::from(n) * 100.0).round() / 100.0;
        json!({
            "at": self.at, "rates": self.point.rates.map(|n| n.round() as u32),
            "latency": self.point.latency.map(|both| both.map(round)), "clients": self.point.clients,
        })
    }

    /// The frame as JSON, without the parts that it shares with the frame `before`.
    pub fn json(&self, before: Option<&Frame>) -> String {
        let part = |name: &str, text: fn(&Frame) -> &Arc<str>| match before {
            Some(before) if Arc::ptr_eq(text(before), text(self)) => String::new(),
            _ => format!(",\"{name}\":{}", text(self)),
        };
        format!(
            "{{\"point\":{}{}{}{}}}",
            self.point(),
            part("cluster", |f| &f.cluster),
            part("log", |f| &f.log),
            part("shop", |f| &f.shop)
        )
    }

    /// The memory that is freed when this frame goes, while `next` stays.
    fn own_bytes(&self, next: Option<&Frame>) -> usize {
        let own = |text: fn(&Frame) -> &Arc<str>| {
            if next.is_some_and(|next| Arc::ptr_eq(text(next), text(self))) { 0 } else { text(self).len() }
        };
        FRAME_BYTES + own(|f| &f.cluster) + own(|f| &f.log) + own(|f| &f.shop)
    }
}

#[derive(Debug, Default)]
pub struct History {
    frames: VecDeque<Frame>,
    bytes: usize,
}

impl History {
    pub fn push(&mut self, mut frame: Frame) {
        if let Some(last) = self.frames.back() {
            for (text, known) in [
                (&mut frame.cluster, &last.cluster),
                (&mut frame.log, &last.log),
                (&mut frame.shop, &last.shop),
            ] {
                if text == known {
                    *text = known.clone();
                }
            }
            // The machine's clock may be set back.
            frame.at = frame.at.max(last.at + 1);
        }
        self.bytes += frame.own_bytes(self.frames.back());
        self.frames.push_back(frame);
        while self.bytes > BYTES_MAX && self.frames.len() > 1 {
            self.bytes -= self.frames[0].own_bytes(self.frames.get(1));
            self.frames.pop_front();
        }
    }

    pub fn frames(&self) -> &VecDeque<Frame> {
        &self.frames
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The newest frame that is not later than `at`, or else the oldest one.
    pub fn at(&self, at: u64) -> Option<&Frame> {
        self.frames.get(self.frames.partition_point(|frame| frame.at <= at).saturating_sub(1))
    }

    /// The points after the time `after`. If there are too many, the older ones are thinned out.
    pub fn points(&self, after: u64) -> Vec<Value> {
        let first = self.frames.partition_point(|frame| frame.at <= after);
        let recent = self.frames.len().saturating_sub(POINTS_MAX / 2).max(first);
        let older =
            self.frames.range(first..recent).step_by((recent - first).div_ceil(POINTS_MAX / 2).max(1));
        older.chain(self.frames.range(recent..)).map(Frame::point).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ten_hours_of_frames_stay_within_the_bound_and_the_newest_are_kept() {
        let (mut history, last) = (History::default(), 4 * 36_000);
        for n in 0..=last {
            let log = format!("\"{:>1000}\"", n / 3);
            history.push(Frame {
                at: 250 * n,
                point: Point::default(),
                cluster: format!("{n}").into(),
                log: log.into(),
                shop: "null".into(),
            });
        }
        let frames = history.frames();
        let held: usize =
            frames.iter().enumerate().map(|(at, frame)| frame.own_bytes(frames.get(at + 1))).sum();
        assert!(held == history.bytes() && (BYTES_MAX * 99 / 100..=BYTES_MAX).contains(&held), "{held}");
        assert_eq!(history.at(250 * last - 1).map(|frame| frame.at), Some(250 * (last - 1)));
        assert_eq!(history.at(0).map(|frame| frame.at), Some(frames[0].at));
        assert!(history.points(0).len() <= POINTS_MAX && history.points(250 * (last - 2)).len() == 2);
    }
}
