//! Finds the health of one node's GlusterFS: the bricks that its mount reaches, and the entries that its brick lacks.
//!
//! A call to the mount can block until GlusterFS gives up on a silent brick, so a thread of its own makes them.

use super::brick::missed;
use crate::health::{BRICK_ENDED, Health, REACHES};
use crate::keeper::{Keeper, text_of};
use plait_supervisor::events::Trouble;
use plait_supervisor::fail::Res;
use plait_supervisor::slot::Slot;
use plait_supervisor::text::counted;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(300);
/// A mount that has not answered for this long counts as waiting, at a timing scale of 1.
const ANSWER_MAX: Duration = Duration::from_secs(2);
/// No cut comes between a mount and its own brick. So that brick has ended if so many looks in a row miss it. One that has
/// never answered gets more time to start.
const MISSES_MAX: u32 = 30;
const FIRST_MISSES_MAX: u32 = 200;
const SHARED: [&str; 6] = ["var", "pub", "pub/media", "pub/static", "app", "app/etc"];

#[derive(Clone)]
pub(super) struct Watch {
    slot: Slot,
    bricks: [PathBuf; 3],
    patience: Duration,
    /// The last look, and its time. `None` until the mount has served once.
    seen: Arc<Mutex<Option<(Instant, Health)>>>,
    /// Only one thread at a time tries a write, because each may block.
    writing: Arc<tokio::sync::Mutex<()>>,
}

/// Makes a directory that all users can read, unless it exists.
fn make_open(dir: &Path) -> std::io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    std::fs::create_dir(dir)?;
    std::fs::set_permissions(dir, std::fs::Permissions::from_mode(0o755))
}

fn judge(slot: Slot, reached: &[Slot], to_heal: u64) -> Health {
    let (has_quorum, has_own) = (reached.len() >= 2, reached.contains(&slot));
    let state = match () {
        () if !has_quorum => "no quorum".to_owned(),
        () if !has_own => "its brick is down".to_owned(),
        () if to_heal > 0 => format!("heals {}", counted(to_heal, "file")),
        () => "mounted".to_owned(),
    };
    let names: Vec<String> = reached.iter().map(Slot::to_string).collect();
    Health {
        serves: has_quorum && has_own && to_heal == 0,
        is_primary: has_quorum,
        holds_writes: false,
        text: format!("{state}, reaches {} of 3 bricks", reached.len()),
        position: has_quorum.then_some(to_heal),
        facts: [(REACHES.to_owned(), names.join(","))].into(),
    }
}

impl Watch {
    pub fn new(keeper: &Keeper) -> Watch {
        let bricks = Slot::ALL.map(|slot| super::brick(&keeper.place, slot));
        Watch {
            slot: keeper.slot,
            bricks,
            patience: ANSWER_MAX * keeper.scale,
            seen: Arc::default(),
            writing: Arc::default(),
        }
    }

    fn look(&self, point: &Path) -> Health {
        // This call goes to all bricks, as an application's would.
        let _ = rustix::fs::statfs(point);
        let is_reached = |slot: &Slot| {
            let state =
                text_of(&point.join(format!(".meta/graphs/active/files-client-{}/private", slot.at())));
            state.lines().any(|line| line.replace(' ', "") == "connected=1")
        };
        let reached: Vec<Slot> = Slot::ALL.into_iter().filter(is_reached).collect();
        let to_heal = reached.iter().map(|other| missed(&self.bricks[other.at()], self.slot)).max();
        judge(self.slot, &reached, to_heal.unwrap_or(0))
    }

    /// Looks at the mount from now on. Makes the shared directories as soon as it has a quorum.
    pub fn begin(&self, point: PathBuf) {
        let watch = self.clone();
        std::thread::spawn(move || {
            let make = |dir: &&str| make_open(&point.join(dir)).is_ok();
            while !(watch.look(&point).is_primary && SHARED.iter().all(make)) {
                std::thread::sleep(LOOK_EVERY);
            }
            let mut misses_left = FIRST_MISSES_MAX;
            loop {
                let mut health = watch.look(&point);
                let has_own = health.fact(REACHES).contains(&watch.slot.to_string());
                misses_left = if has_own { MISSES_MAX } else { misses_left.saturating_sub(1) };
                if misses_left == 0 {
                    health.facts.insert(BRICK_ENDED.to_owned(), true.to_string());
                }
                *watch.seen.lock().expect("no holder panics") = Some((Instant::now(), health));
                std::thread::sleep(LOOK_EVERY);
            }
        });
    }

    pub fn health(&self) -> Health {
        match self.seen.lock().expect("no holder panics").clone() {
            None => Health::out("starts, and waits for other bricks"),
            Some((at, _)) if at.elapsed() > self.patience => {
                Health { holds_writes: true, ..Health::out("its mount waits for a silent brick") }
            }
            Some((_, health)) => health,
        }
    }

    /// Tries a write that changes nothing: it replaces an attribute that the volume's root does not have. That needs a
    /// quorum, the locks of all bricks that are reached, and room on them.
    pub async fn try_write(&self, point: PathBuf) -> Health {
        let health = self.health();
        if !health.is_primary {
            return Health { serves: false, ..health };
        }

        let turn = self.writing.clone().lock_owned().await;
        let write = move || {
            let _turn = turn;
            rustix::fs::setxattr(&point, "user.plait.probe", b"1", rustix::fs::XattrFlags::REPLACE)
        };
        match tokio::task::spawn_blocking(write).await.expect("a system call does not panic") {
            Ok(()) | Err(rustix::io::Errno::NODATA) => Health { serves: true, ..health },
            Err(error) => Health::out(format!("its mount refuses a write: {error}")),
        }
    }

    /// Records each change of the health as an event, but not each step of a healing. It never ends.
    pub async fn tell(&self, keeper: &Keeper) -> Res<()> {
        let mut before = None;
        loop {
            let Health { serves, holds_writes, facts, text, .. } = self.health();
            let now = Some((serves, holds_writes, facts));
            if now != before {
                let trouble = if holds_writes { Trouble::SilentBrick } else { Trouble::None };
                keeper.tell_trouble("GlusterFS", &format!("reports: {text}"), trouble);
                before = now;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_serves_only_with_a_quorum_and_a_whole_brick_of_its_own() {
        let [n1, n2, n3] = Slot::ALL;
        assert!(judge(n1, &[n1, n3], 0).serves);
        for (reached, to_heal, text) in [
            (&[n1][..], 0, "no quorum, reaches 1 of 3 bricks"),
            (&[n2, n3], 0, "its brick is down, reaches 2 of 3 bricks"),
            (&[n1, n2, n3], 4, "heals 4 files, reaches 3 of 3 bricks"),
        ] {
            let health = judge(n1, reached, to_heal);
            assert_eq!((health.serves, &*health.text), (false, text));
        }
    }
}
