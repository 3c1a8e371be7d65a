//! Keeps the risks that a node has noted in the file `risks.json`, so that they outlast a restart.
//!
//! The file is no part of the node's state. A thread replaces it without a sync, and the main loop never waits for that.
//! If it is missing or damaged, the node begins anew, and reports from when it has watched.

use super::Drive;
use crate::clock::Clock;
use plait_base::Mono;
use plait_base::risk::{Collected, FILE as NAME};
use plait_sql::Risks;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// Shortest time between two versions of the file, unless the second is urgent.
const SAVE_EVERY: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_millis(10);

pub(super) struct RiskFile {
    versions: SyncSender<Collected>,
    writer: JoinHandle<()>,
    due: Mono,
}

fn write(path: &Path, versions: &Receiver<Collected>) {
    let (fresh, mut has_failed) = (path.with_extension("new"), false);
    for version in versions {
        let text = serde_json::to_vec(&version).expect("risks are JSON");
        let written = std::fs::write(&fresh, text).and_then(|()| std::fs::rename(&fresh, path));
        if let (Err(error), false) = (&written, has_failed) {
            tracing::warn!(%error, "can't write {NAME}; a restart would forget the newest risks");
        }
        has_failed = written.is_err();
    }
}

impl Drive {
    /// Reads the file in this directory, and keeps it up to date from now on. A simulated node has no file.
    pub fn keep_risks_in(&mut self, dir: &Path) {
        if self.parts.probe.is_none() {
            return;
        }
        let (path, since_us) = (dir.join(NAME), self.parts.clock.now().wall.0);
        let kept = std::fs::read(&path).ok().and_then(|text| serde_json::from_slice(&text).ok());
        *self.parts.replica.risks().0 =
            Risks::of(kept.unwrap_or(Collected { since_us, ..Collected::default() }));
        let (versions, queue) = sync_channel(1);
        let writer = std::thread::Builder::new().name("risks".into()).spawn(move || write(&path, &queue));
        self.risk_file = writer.ok().map(|writer| RiskFile { versions, writer, due: Mono(0) });
    }

    /// Hands a new version to the thread, if one is due. If the thread is busy, a later round does it.
    pub(super) fn save_risks(&mut self, now: Mono) {
        let ((risks, store), Some(file)) = (self.parts.replica.risks(), &mut self.risk_file) else { return };
        if risks.is_urgent || (risks.has_changed && file.due <= now) {
            let is_sent = file.versions.try_send(risks.collected(store).clone()).is_ok();
            (risks.has_changed, risks.is_urgent) = (!is_sent, false);
            file.due = now + if is_sent { SAVE_EVERY } else { RETRY_AFTER };
        }
    }

    /// Writes the last version, and waits for it.
    pub(super) fn close_risk_file(&mut self) {
        if self.parts.replica.is_sql_lent() {
            return;
        }
        let Some(RiskFile { versions, writer, .. }) = self.risk_file.take() else { return };
        let (risks, store) = self.parts.replica.risks();
        if risks.has_changed {
            let _ = versions.send(risks.collected(store).clone());
        }
        drop(versions);
        let _ = writer.join();
    }
}
