//! A cluster that ends with its *owner*, a process such as a test.
//!
//! A *reaper* waits for the owner's end, in a Unix session of its own. It starts before the cluster, so the owner may be
//! killed at any moment. Invariant: it removes only data that was made for its owner.

use super::down;
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::operation::journal;
use crate::process::mark::Mark;
use crate::process::{self, Process};
use crate::programs::sibling;
use crate::supervise::talk::Pids;

use serde::{Deserialize, Serialize};

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Time between two looks at whether the cluster still has this owner.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// What is removed when the owner has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Removal {
    /// The cluster was there before. It is only stopped.
    Nothing,
    Cluster,
    /// The whole private directory of `plait run`, and the processes of its command.
    Home,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Ownership {
    owner: Process,
    removal: Removal,
}

impl Ownership {
    fn path(place: &Place) -> PathBuf {
        place.run().join("owner.json")
    }

    fn read(place: &Place) -> Option<Ownership> {
        serde_json::from_str(&std::fs::read_to_string(Ownership::path(place)).ok()?).ok()
    }
}

pub(super) fn find(pid: u32) -> Res<Process> {
    Process::now(pid).filter(Process::alive).ok_or_else(|| {
        Fail::usage(format!("{pid} can't own a cluster"), "no process with this id runs")
            .next("name the process of your tests, as in a shell: --owner $$")
    })
}

/// True for the cluster of `plait run` or of a grader.
pub(super) fn is_private(place: &Place) -> bool {
    Ownership::read(place).is_some_and(|it| it.removal == Removal::Home)
}

/// Clears the place of a cluster that does not exist yet, for one that is moved there. That one gets the place's owner.
pub(super) fn hand_over(place: &Place, moved: &Place) -> Res<()> {
    let path = Ownership::path(place);
    if path.exists() {
        std::fs::rename(&path, Ownership::path(moved)).map_err(|error| Fail::file("move", &path, &error))?;
    }

    // If it has other files, the move fails and says so.
    place.remove().map(drop)
}

/// True if a living process other than this one owns the cluster.
pub fn has_other(place: &Place) -> bool {
    Ownership::read(place).is_some_and(|it| it.owner.alive() && it.owner != Process::myself())
}

/// Waits until the cluster has been stopped, and no operation is going to start it again.
pub async fn await_down(place: &Place) -> Res<()> {
    loop {
        let is_busy = journal::is_busy(place);
        let pids = Pids::read(place);
        if !is_busy && !pids.supervisor.iter().chain(pids.nodes.values()).any(Process::alive) {
            return home::remove(&Ownership::path(place));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Gives the cluster an owner, and returns the reaper. The cluster need not exist yet.
pub fn appoint(place: &Place, owner: Process, removal: Removal) -> Res<Child> {
    let earlier = Ownership::read(place).filter(|earlier| earlier.owner == owner);
    let removal = earlier.map_or(removal, |earlier| earlier.removal.max(removal));
    place.make()?;

    let plait = sibling("plait")?;
    let mut reaper = Command::new(&plait);
    reaper.args(["reap", "--name", &place.name, "--data-dir"]).arg(&place.home);
    Mark::of_run(&place.home).withhold(&mut reaper);
    reaper.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).current_dir("/");
    process::in_new_session(&mut reaper);
    let mut reaper =
        reaper.spawn().map_err(|e| Fail::unfit(format!("can't start {}", plait.display()), e.to_string()))?;

    // The reaper comes first, so that no kill leaves an owner without one. It begins when its input ends.
    home::replace(
        &Ownership::path(place),
        &serde_json::to_string(&Ownership { owner, removal }).expect("it is JSON"),
    )?;
    drop(reaper.stdin.take());
    Ok(reaper)
}

/// Chooses the place for a private cluster, in a temporary directory that does not exist yet.
pub fn private_place() -> Res<Place> {
    let temporary = std::path::absolute(std::env::temp_dir()).unwrap_or_else(|_| "/tmp".into());
    Place::new(temporary.join(format!("plait-run-{}", &home::secret()?[..10])), "default")
}

/// Makes the directory of a [`private_place`] for `work`. It is removed afterwards with its cluster, also if this process is killed.
pub async fn in_private_place<T>(ctx: &Context, work: impl AsyncFnOnce(&Context) -> Res<T>) -> Res<T> {
    let home = &ctx.place.home;
    std::fs::create_dir(home).map_err(|e| Fail::file("make", home, &e))?;
    let mut reaper = appoint(&ctx.place, Process::myself(), Removal::Home)?;
    let outcome = work(ctx).await;

    // If this fails, the reaper tries again.
    end(&ctx.after_cancellation(), Removal::Home).await?;
    let _ = reaper.kill().and_then(|()| reaper.wait());
    outcome
}

/// The work of the reaper. It ends early if the cluster is wiped, or gets another owner.
pub async fn watch(ctx: &Context) -> Res<()> {
    let _has_ended = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
    let Some(own) = Ownership::read(&ctx.place) else { return Ok(()) };
    loop {
        let has_ended = tokio::time::timeout(LOOK_EVERY, own.owner.ended()).await.is_ok();
        // The command of `plait run` may wipe its cluster, and start another one.
        if own.removal != Removal::Home && Ownership::read(&ctx.place).as_ref() != Some(&own) {
            return Ok(());
        }
        if has_ended {
            return end(ctx, own.removal).await;
        }
    }
}

/// Ends an owned cluster.
pub async fn end(ctx: &Context, removal: Removal) -> Res<()> {
    if removal != Removal::Home {
        down::down(ctx, removal == Removal::Cluster).await?;
        return home::remove(&Ownership::path(&ctx.place));
    }

    let home = &ctx.place.home;
    Mark::of_run(home).kill(|_| true);
    for name in home::names(home) {
        down::down(&ctx.at(Place::new(home.clone(), &name)?), true).await?;
    }
    home::remove_tree(home)
}
