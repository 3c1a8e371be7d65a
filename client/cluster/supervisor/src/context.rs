//! The context of an operation: its cluster, its patience, its cancellation, and the reporter of its steps.

use crate::fail::{Code, Fail, Res};
use crate::home::{self, Lock, Place};
use crate::operation::Undoer;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, LazyLock, OnceLock};
use std::task::Poll;
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// Pause between two looks at a condition. It grows with the time that the wait has taken.
const LOOK_EVERY_MIN: Duration = Duration::from_millis(10);
const LOOK_EVERY_MAX: Duration = Duration::from_millis(100);

/// True if the program was started with SIGHUP ignored, as by `nohup`. It is read before any handler replaces that.
static IGNORES_HANGUP: LazyLock<bool> = LazyLock::new(plait_system::signal::ignores_hangup);

/// A change of a step.
#[derive(Debug, Clone, Copy)]
pub enum News<'a> {
    Begun,
    /// The step goes on. `figures` has the same as `now`, for programs.
    Now {
        now: &'a str,
        figures: Option<&'a Value>,
    },
    Ended {
        good: bool,
        outcome: &'a str,
        took: Duration,
    },
}

/// Receives the progress of operations. It must not block for long.
pub trait Reporter: Send + Sync {
    /// Receives something that the user should know, and that is no failure.
    fn note(&self, text: &str);
    /// Receives a change of the step `id`, whose description is `text`.
    fn step(&self, id: &str, text: &str, news: News<'_>);
}

struct Silent;

impl Reporter for Silent {
    fn note(&self, _: &str) {}
    fn step(&self, _: &str, _: &str, _: News<'_>) {}
}

#[derive(Clone)]
pub struct Context {
    pub place: Place,
    /// Replaces the usual limits of waits.
    pub timeout: Option<Duration>,
    pub reporter: Arc<dyn Reporter>,
    /// The option `--data-dir`, if the user needs it.
    data_dir: Option<PathBuf>,
    /// Carries out the undos of long operations.
    pub undoer: Option<Undoer>,
    /// The number of cancellations, which all copies of a context share, and of those that this copy ignores.
    cancellations: watch::Sender<u32>,
    ignored: u32,
}

/// A future that ends when some work must be given up. It is boxed, so that its code is not compiled for each work.
type Interruption<'a> = Pin<Box<dyn Future<Output = Fail> + Send + 'a>>;

/// Does `work`, unless the interruption comes first.
fn unless<T>(
    mut interruption: Interruption<'_>,
    mut work: impl Future<Output = Res<T>> + Unpin,
) -> impl Future<Output = Res<T>> {
    std::future::poll_fn(move |cx| match interruption.as_mut().poll(cx) {
        Poll::Ready(fail) => Poll::Ready(Err(fail)),
        Poll::Pending => Pin::new(&mut work).poll(cx),
    })
}

impl Context {
    /// Makes a context that reports nothing. `data_dir` is the option `--data-dir`, if the user needs it.
    pub fn new(place: Place, data_dir: Option<&Path>) -> Context {
        Context {
            place,
            timeout: None,
            reporter: Arc::new(Silent),
            data_dir: data_dir.map(Path::to_owned),
            undoer: None,
            cancellations: watch::Sender::new(0),
            ignored: 0,
        }
    }

    /// The same context for another cluster in the same directory.
    pub fn at(&self, place: Place) -> Context {
        Context { place, ..self.clone() }
    }

    /// The same context, but it reports nothing.
    pub fn silent(&self) -> Context {
        Context { reporter: Arc::new(Silent), ..self.clone() }
    }

    /// The options that select this cluster, each after a space.
    fn options(&self) -> String {
        let name = (self.place.name != "default").then(|| format!(" --name {}", self.place.name));
        let dir = self
            .data_dir
            .as_ref()
            .map(|dir| format!(" --data-dir {}", crate::text::quoted(&dir.to_string_lossy())));
        name.into_iter().chain(dir).collect()
    }

    /// The beginning of a command for this cluster, as in `plait --name demo`.
    pub fn program(&self) -> String {
        format!("plait{}", self.options())
    }

    /// Formats a command for the user to type, including the options that select this cluster.
    pub fn command(&self, verb: &str) -> String {
        // These commands pass all later words on, so options must come before them.
        match verb.split(' ').next() {
            Some("cache" | "chaos") => format!("{} {verb}", self.program()),
            _ => format!("plait {verb}{}", self.options()),
        }
    }

    pub fn patience(&self, default: Duration) -> Duration {
        self.timeout.unwrap_or(default)
    }

    /// Cancels the work of this context, and of all its copies.
    pub fn cancel(&self) {
        self.cancellations.send_modify(|count| *count += 1);
    }

    pub fn is_cancelled(&self) -> bool {
        *self.cancellations.borrow() > self.ignored
    }

    /// The same context for tidying up. Only a further cancellation reaches it.
    pub fn after_cancellation(&self) -> Context {
        Context { ignored: *self.cancellations.borrow(), ..self.clone() }
    }

    /// The error of work that was cancelled.
    pub fn interruption() -> Fail {
        Fail::new(Code::Interrupted, "the command was interrupted", "Ctrl-C or another signal came")
            .next("run it again")
    }

    /// Does `work`, or drops it at a cancellation.
    pub fn unless_cancelled<T>(&self, work: impl Future<Output = Res<T>>) -> impl Future<Output = Res<T>> {
        // An `async fn` would hold `work` twice, and nested calls would overflow the stack.
        let (work, cancellation) = (Box::pin(work), self.cancellation());
        async move {
            // A signal that came while this thread was busy is noticed here.
            tokio::task::yield_now().await;
            unless(cancellation, work).await
        }
    }

    /// Ends at the next cancellation that this context does not ignore.
    fn cancellation(&self) -> Interruption<'_> {
        let mut cancellations = self.cancellations.subscribe();
        Box::pin(async move {
            let _ = cancellations.wait_for(|count| *count > self.ignored).await;
            Context::interruption()
        })
    }

    /// Does `work`. Meanwhile Ctrl-C, SIGTERM and SIGHUP cancel this context.
    pub async fn cancelled_by_signals<T>(&self, work: impl Future<Output = Res<T>>) -> Res<T> {
        unless(self.listen_for_signals()?, std::pin::pin!(work)).await
    }

    /// Returns a future that turns each signal into a cancellation, and never ends.
    fn listen_for_signals(&self) -> Res<Interruption<'_>> {
        let listen = |kind| signal(kind).map_err(|e| Fail::unfit("can't listen for signals", e.to_string()));
        let outlives_terminal = *IGNORES_HANGUP;
        let mut int = listen(SignalKind::interrupt())?;
        let mut term = listen(SignalKind::terminate())?;
        let mut hup = listen(SignalKind::hangup())?;

        Ok(Box::pin(async move {
            loop {
                tokio::select! {
                    biased;
                    _ = int.recv() => self.cancel(),
                    _ = term.recv() => self.cancel(),
                    _ = hup.recv(), if !outlives_terminal => self.cancel(),
                }
            }
        }))
    }

    /// Repeats `look` until it gives `Ok(Ok(_))`. It gives `Ok(Err(reason))` to wait on; after `patience` the last
    /// reason is returned. Its failure and a cancellation end the wait at once.
    pub async fn until<T, R>(
        &self,
        patience: Duration,
        mut look: impl AsyncFnMut() -> Res<Result<T, R>>,
    ) -> Res<Result<T, R>> {
        let began = Instant::now();
        loop {
            let seen = self.unless_cancelled(look()).await?;
            if seen.is_ok() || began.elapsed() >= patience {
                return Ok(seen);
            }
            tokio::time::sleep((began.elapsed() / 10).clamp(LOOK_EVERY_MIN, LOOK_EVERY_MAX)).await;
        }
    }

    /// Like [`Context::until`] for a plain condition. Returns false after `patience`.
    pub async fn until_true(
        &self,
        patience: Duration,
        mut holds: impl AsyncFnMut() -> Res<bool>,
    ) -> Res<bool> {
        Ok(self.until(patience, async || Ok(holds().await?.then_some(()).ok_or(()))).await?.is_ok())
    }

    /// Takes a lock. `None` if another process still has it after `patience`.
    pub async fn lock(&self, path: &Path, patience: Duration) -> Res<Option<Lock>> {
        home::make_dir(path.parent().unwrap_or(path))?;
        Ok(self.until(patience, async || Ok(Lock::take(path, Duration::ZERO)?.ok_or(()))).await?.ok())
    }

    pub fn note(&self, text: &str) {
        self.reporter.note(text);
    }

    pub fn step(&self, id: &'static str, text: impl Into<String>) -> Step<'_> {
        self.step_since(id, text, Instant::now())
    }

    /// Begins a step whose time is counted from `began`.
    pub fn step_since(&self, id: &'static str, text: impl Into<String>, began: Instant) -> Step<'_> {
        Step::begin(&*self.reporter, id, text.into(), began)
    }
}

/// A step that is under way. If it is dropped before [`Step::done`], it is reported as failed.
pub struct Step<'a> {
    reporter: &'a dyn Reporter,
    id: &'static str,
    text: String,
    began: Instant,
    over: bool,
    outcome: OnceLock<String>,
}

impl<'a> Step<'a> {
    pub fn begin(reporter: &'a dyn Reporter, id: &'static str, text: String, began: Instant) -> Step<'a> {
        reporter.step(id, &text, News::Begun);
        Step { reporter, id, text, began, over: false, outcome: OnceLock::new() }
    }

    /// Says what the step is doing now.
    pub fn now(&self, now: &str) {
        self.reporter.step(self.id, &self.text, News::Now { now, figures: None });
    }

    /// Like [`Step::now`], with figures for programs.
    pub fn figures(&self, now: &str, figures: &Value) {
        self.reporter.step(self.id, &self.text, News::Now { now, figures: Some(figures) });
    }

    /// Gives the step an outcome, for a caller of [`Step::done`] that has none. The first one counts.
    pub fn gives(&self, outcome: &str) {
        self.outcome.get_or_init(|| outcome.to_owned());
    }

    pub fn done(mut self, outcome: &str) {
        let given = self.outcome.take().filter(|_| outcome.is_empty());
        self.end(true, given.as_deref().unwrap_or(outcome));
    }

    fn end(&mut self, good: bool, outcome: &str) {
        self.over = true;
        self.reporter.step(self.id, &self.text, News::Ended { good, outcome, took: self.began.elapsed() });
    }
}

impl Drop for Step<'_> {
    fn drop(&mut self) {
        if !self.over {
            self.end(false, "");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cancellable_work_takes_no_room_in_its_caller() {
        let ctx = Context::new(Place::new("/srv/plait".into(), "a").expect("a name"), None);
        assert!(size_of_val(&ctx.unless_cancelled(std::future::ready(Ok([0_u8; 4096])))) < 1024);
    }
}
