//! The runner of long operations: backups, restores, rotations, deploys, syncs, scaling and the drills.
//!
//! An operation is a check, and then a list of named steps. Before it changes something that must not stay, it gives the
//! runner an [`Undo`]. The runner takes the cluster's lock, keeps the [`journal`], shows the steps, and carries out the
//! undos after a failure or a signal. If the command is killed, a [`guard`] process carries them out. A [`Note`] holds
//! the facts with which a later command continues. See docs/decisions/0021-operations.md.
//! Invariant: one operation works on a cluster at a time, and it begins only when the one before has been undone.

pub mod guard;
pub mod journal;

use crate::context::{Context, Step};
use crate::fail::{Code, Fail, Res};
use crate::home::{self, Lock, Place};
use crate::process::Process;
use journal::{Entry, Journal, Running};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::cell::RefCell;
use std::pin::Pin;
use std::process::Stdio;
use std::rc::Rc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// Longest wait for another operation on the same cluster.
const BUSY_MAX: Duration = Duration::from_secs(60);
/// The same for an operation that is refused beside its like.
const TWIN_MAX: Duration = Duration::from_secs(3);
/// For tests: `N:fail` fails the command's Nth step when its work is done, and `N:stop` freezes the command there.
pub const BREAK: &str = "PLAIT_BREAK_STEP";

/// A value in a journal.
pub trait Stored: Serialize + DeserializeOwned {
    /// Its name in the journal. It never changes.
    const NAME: &str;
    /// False if it loses its meaning when the cluster is wiped or replaced.
    const OUTLIVES_CLUSTER: bool = false;
}

/// A change that must not stay if its operation ends early.
pub trait Undo: Stored {
    /// Undoes the change, which may have been made wholly, partly or not at all. Returns a sentence about the state that
    /// it leaves, or an empty text. It may run twice, and in another process than the operation.
    fn undo(self, ctx: &Context) -> impl Future<Output = Res<String>>;
}

/// Facts that outlive an unfinished operation, so that a later one can continue it.
pub trait Note: Stored {}

/// Carries out an entry of the journal. Only the command line knows all types of [`Undo`].
pub type Undoer = for<'a> fn(&'a Context, &'a Entry) -> Pin<Box<dyn Future<Output = Res<String>> + 'a>>;

/// The name of an operation.
#[derive(Debug, Clone)]
pub struct Title {
    /// A noun, as in `deploy to staging`.
    text: String,
    waits_for_twin: bool,
}

impl Title {
    pub fn new(text: impl Into<String>) -> Title {
        Title { text: text.into(), waits_for_twin: true }
    }

    /// Names an operation that is refused while another one with this title runs.
    pub fn single(text: impl Into<String>) -> Title {
        Title { text: text.into(), waits_for_twin: false }
    }
}

/// A cluster whose lock this process has.
struct Held {
    place: Place,
    lock: Lock,
    /// The journal's entry. The undos must run even if the disk is full.
    running: RefCell<Running>,
    guard: RefCell<Option<std::process::Child>>,
}

tokio::task_local! {
    /// The clusters of the operations in which the present one is nested.
    static HELD: Vec<Rc<Held>>;
}

fn all_held() -> Vec<Rc<Held>> {
    HELD.try_with(Vec::clone).unwrap_or_default()
}

/// The standard input for a program that an operation on this cluster runs. It is the operation's lock. So no other
/// operation begins while the program runs, and the guard finds the program.
pub fn input(place: &Place) -> Res<Stdio> {
    all_held().iter().find(|held| held.place == *place).map_or(Ok(Stdio::null()), |held| held.lock.share())
}

impl Held {
    async fn take(ctx: &Context, title: &Title) -> Res<Held> {
        let (place, path, mut is_told) = (&ctx.place, journal::file(&ctx.place, "lock"), false);
        home::make_dir(path.parent().unwrap_or(&path))?;
        let began = std::time::Instant::now();
        let look = async || {
            if let Some(lock) = Lock::take(&path, Duration::ZERO)? {
                return Ok(Ok(lock));
            }
            let other = Journal::of(place)?.running;
            let live = other.as_ref().filter(|other| other.process.alive());
            let is_twin = live.is_some_and(|other| other.title == title.text);
            let what = match (live, &other) {
                (Some(other), _) if is_twin => format!("another {} is running", other.title),
                (Some(other), _) => format!("the {} is running", other.title),
                (None, Some(other)) => format!("a killed {} is being undone", other.title),
                (None, None) => "a program of an earlier operation is running".to_owned(),
            };
            let why = format!("one long operation works on the cluster '{}' at a time", place.name);
            let busy = Fail::timeout(what, why)
                .next(format!("wait for it; `fuser {}` names its processes", path.display()));
            if is_twin && !title.waits_for_twin && began.elapsed() > TWIN_MAX {
                return Err(Fail { code: Code::WrongState, ..busy });
            } else if other.is_some() && !std::mem::replace(&mut is_told, true) {
                ctx.note(&format!("{}; this command waits for it", busy.what));
            }
            Ok(Err(busy.next("let this command wait longer: add --timeout 10m")))
        };
        let lock = ctx.until(ctx.patience(BUSY_MAX), look).await??;
        if let Some(left) = Journal::of(place)?.running {
            guard::undo_left(ctx, left).await?;
        }
        let running =
            Running { title: title.text.clone(), process: Process::myself(), step: None, undos: Vec::new() };
        Journal::change(place, |journal| {
            (journal.running, journal.not_undone) = (Some(running.clone()), None)
        })?;
        Ok(Held { place: place.clone(), lock, running: running.into(), guard: RefCell::default() })
    }

    fn change(&self, change: impl FnOnce(&mut Running)) -> Res<()> {
        change(&mut self.running.borrow_mut());
        Journal::change(&self.place, |journal| journal.running = Some(self.running.borrow().clone()))
    }

    /// Ends the guard, and takes the operation out of the journal.
    fn release(&self) -> Res<()> {
        let ended = Journal::end(&self.place, None);
        if let Some(mut guard) = self.guard.take() {
            // It may have ended already.
            let _ = guard.kill().and_then(|()| guard.wait());
        }
        ended
    }
}

/// An operation whose check has passed.
pub struct Run<'a> {
    pub ctx: &'a Context,
    held: Rc<Held>,
    /// The number of undos that belong to the operations around this one.
    outer: usize,
}

impl Run<'_> {
    /// Runs one step. A cancellation drops `work`, so an operation on another cluster must not be nested in a step.
    pub async fn step<T>(
        &self,
        id: &'static str,
        text: impl Into<String>,
        work: impl AsyncFnOnce(&Step<'_>) -> Res<T>,
    ) -> Res<T> {
        self.ctx.unless_cancelled(async { Ok(()) }).await?;
        self.held.change(|running| running.step = Some(id.to_owned()))?;
        let step = self.ctx.step(id, text);
        let work = Box::pin(async {
            let value = work(&step).await?;
            break_for_tests(id).await.map(|()| value)
        });
        let value = self.ctx.unless_cancelled(work).await?;
        step.done("");
        Ok(value)
    }

    /// Notes how to undo a change. Call it before making the change. The newest undo is carried out first.
    pub fn on_failure(&self, undo: &impl Undo) -> Res<()> {
        let (held, entry) = (&self.held, Entry::of(&self.held.place, undo));
        if held.guard.borrow().is_none() {
            held.guard.replace(guard::start(&held.place, &held.lock)?);
        }
        held.change(|running| running.undos.push(entry))
    }

    /// Lets the changes so far stay, whatever happens next.
    pub fn settle(&self) -> Res<()> {
        self.held.change(|running| running.undos.truncate(self.outer))
    }

    /// Carries out this operation's undos, and adds their outcome to the failure. `Err`: another signal has come.
    async fn undo(&self, mut fail: Fail) -> Result<Fail, Fail> {
        let ctx = self.ctx.after_cancellation();
        loop {
            let Some(entry) = self.held.running.borrow().undos[self.outer..].last().cloned() else {
                return Ok(fail);
            };
            let undone = ctx.unless_cancelled(entry.undo(&ctx)).await;
            if ctx.is_cancelled() {
                return Err(fail
                    .leaving("The rest is undone in the background.")
                    .next(ctx.command("status")));
            }
            fail = match undone {
                Ok(state) => fail.leaving(&state),
                Err(second) => {
                    let fail = fail
                        .leaving(&format!("A part is NOT undone, because {}: {}", second.what, second.why));
                    Fail { next: [second.next, fail.next].concat(), ..fail }
                }
            };
            // If the journal can't be written, the next operation repeats this undo.
            let _ = self.held.change(|running| drop(running.undos.pop()));
        }
    }

    async fn end<T>(&self, title: &Title, outcome: Res<T>, is_nested: bool) -> Res<T> {
        let outcome = match outcome {
            Ok(value) if is_nested => self.settle().map(|()| value),
            Ok(value) => Ok(value),
            Err(mut fail) => {
                // Ctrl-C also reaches the programs of a step, whose failure may be noticed first.
                if self.ctx.unless_cancelled(async { Ok(()) }).await.is_err() {
                    let what = format!("the {} was interrupted", title.text);
                    fail = match fail.code {
                        Code::Interrupted => Fail { what, ..fail },
                        _ => Fail { what, ..Context::interruption() },
                    };
                }
                Err(self.undo(fail).await?)
            }
        };
        let released = if is_nested { Ok(()) } else { self.held.release() };
        outcome.and_then(|value| released.map(|()| value))
    }
}

/// Runs an operation on the cluster of `ctx`. `check` is awaited when no other operation works there; it leaves the
/// cluster as it is. `steps` gets its result. An operation may run others, on its own cluster or on another.
pub async fn run<C, T>(
    ctx: &Context,
    title: Title,
    check: impl Future<Output = Res<C>>,
    steps: impl AsyncFnOnce(&Run<'_>, C) -> Res<T>,
) -> Res<T> {
    let mut all = all_held();
    let (is_first, outer) = (all.is_empty(), all.iter().find(|held| held.place == ctx.place).cloned());
    let whole = Box::pin(async {
        let is_nested = outer.is_some();
        let held = match outer {
            Some(held) => held,
            None => Rc::new(Held::take(ctx, &title).await?),
        };
        all.push(held.clone());
        let outer = held.running.borrow().undos.len();
        let run = Run { ctx, held, outer };
        let work = async {
            let outcome = async { steps(&run, ctx.unless_cancelled(check).await?).await }.await;
            run.end(&title, outcome, is_nested).await
        };
        HELD.scope(all, work).await
    });
    if is_first { ctx.cancelled_by_signals(whole).await } else { whole.await }
}

async fn break_for_tests(id: &str) -> Res<()> {
    static STEPS: AtomicU32 = AtomicU32::new(0);
    let number = (STEPS.fetch_add(1, Ordering::Relaxed) + 1).to_string();
    match std::env::var(BREAK).unwrap_or_default().split_once(':') {
        Some((at, "fail")) if at == number => {
            Err(Fail::state(format!("the step '{id}' has failed"), format!("{BREAK} says so"))
                .next("unset that variable"))
        }
        Some((at, "stop")) if at == number => {
            Process::myself().signal(rustix::process::Signal::STOP);
            tokio::task::yield_now().await;
            Ok(())
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
