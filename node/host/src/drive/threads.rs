//! Keeps a node running while a step of the cache, or a slice of a SQL session, takes long.
//!
//! One thread does all the work of a node: it runs the tasks, and leaves the runtime for each such step. Nearly
//! all steps take microseconds, and none of them changes threads. The process's main thread only watches. If it finds
//! the same step still running after [`PATIENCE`], it *stands in*: it runs the tasks until that step has ended.
//! So no command has to know that it is long, or has to be able to pause.
//! Invariant: the cache is used and dropped on the working thread only, as its Lua interpreter demands. A step is
//! handed back after the main thread has left the runtime.

use super::panic_text;
use crate::exit::Exit;
use plait_base::Outlined;
use plait_replica::{CacheStep, SqlStep};
use std::future::Future;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Notify, mpsc};

/// Time between two looks at the working thread. A step delays the node's other work for at most twice this time.
const PATIENCE: Duration = Duration::from_millis(4);
/// Length of a step that runs a long script or transaction. Between two steps, it can be killed or undone.
const SLICE: Duration = Duration::from_millis(50);
/// How often the working thread returns free memory to the system.
const RELEASE_EVERY: Duration = Duration::from_secs(3);
/// Stack of the working thread, in bytes: the usual size for a main thread.
const STACK_BYTES: usize = 8 << 20;

/// A step that has run, or the reason why the node must end because the step has panicked.
pub(super) type Stepped = Result<Outlined<Box<CacheStep>>, Exit>;

/// The main loop's connection to the thread that runs the steps. It carries one of each kind at a time.
pub struct StepRunner {
    jobs: mpsc::UnboundedSender<Job>,
    stepped: mpsc::UnboundedReceiver<Back>,
}

/// A step that is handed back.
pub(super) enum Back {
    Cache(Stepped),
    Sql(Outlined<Box<SqlStep>>),
}

impl StepRunner {
    pub(super) fn begin(&self, step: Outlined<Box<CacheStep>>) {
        assert!(self.jobs.send(Job::Step(step)).is_ok(), "the working thread outlives the main loop");
    }

    pub(super) fn begin_sql(&self, step: Outlined<Box<SqlStep>>) {
        assert!(self.jobs.send(Job::Sql(step)).is_ok(), "the working thread outlives the main loop");
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Option<Back> {
        match self.stepped.poll_recv(cx) {
            Poll::Ready(stepped) => stepped,
            Poll::Pending => None,
        }
    }
}

enum Job {
    Step(Outlined<Box<CacheStep>>),
    Sql(Outlined<Box<SqlStep>>),
    End,
}

#[derive(Default)]
struct State {
    /// Number of steps that have begun.
    begun: u64,
    is_running: bool,
    /// True if the running step is known to be long.
    is_long: bool,
    /// True if the main thread will look again without being woken.
    is_watched: bool,
    stands_in: bool,
    exit: Option<Exit>,
}

struct Threads {
    runtime: Runtime,
    state: Mutex<State>,
    /// Wakes the main thread.
    look: Condvar,
    /// Tells the main thread to leave the runtime, and the working thread that it has left.
    leave: Notify,
    left: Condvar,
}

/// Runs a node on a new runtime until it ends. A step that is still running then is left behind.
pub fn run_node<F>(node: impl FnOnce(StepRunner) -> F) -> io::Result<Exit>
where
    F: Future<Output = Exit> + Send + 'static,
{
    let threads = Arc::new(Threads {
        runtime: Builder::new_current_thread().enable_all().build()?,
        state: Mutex::default(),
        look: Condvar::new(),
        leave: Notify::new(),
        left: Condvar::new(),
    });
    let (jobs, next_job) = mpsc::unbounded_channel();
    let (hand_back, stepped) = mpsc::unbounded_channel();
    let node = threads.runtime.spawn(node(StepRunner { jobs: jobs.clone(), stepped }));
    let weak = Arc::downgrade(&threads);
    threads.runtime.spawn(async move {
        let exit = node.await.unwrap_or_else(|error| Exit::Bug(error.to_string()));
        let threads = weak.upgrade().expect("one of the two threads runs this task");
        threads.lock().exit = Some(exit);
        threads.look.notify_one();
        threads.leave.notify_one();
        let _ = jobs.send(Job::End);
    });
    let own = Arc::clone(&threads);
    let builder = std::thread::Builder::new().name("plait-work".into()).stack_size(STACK_BYTES);
    let worker = builder.spawn(move || own.work(next_job, &hand_back))?;
    let exit = threads.watch();
    if !threads.lock().is_running && worker.join().is_err() {
        return Ok(Exit::Bug("the working thread panicked (see above)".into()));
    }
    Ok(exit)
}

impl Threads {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The working thread: runs the tasks and the steps in turn.
    fn work(&self, mut jobs: mpsc::UnboundedReceiver<Job>, hand_back: &mpsc::UnboundedSender<Back>) {
        crate::alloc::mark_working_thread();
        let (mut stepped, mut released) = (None, Instant::now());
        loop {
            let job = self.runtime.block_on(async {
                // Inside the runtime, waking a task needs no system call.
                if let Some(stepped) = stepped.take() {
                    let _ = hand_back.send(stepped);
                }
                jobs.recv().await
            });
            stepped = Some(match job {
                Some(Job::Step(step)) => Back::Cache(self.run(step, &mut released)),
                Some(Job::Sql(mut step)) => {
                    self.watched(false, || step.run());
                    Back::Sql(step)
                }
                Some(Job::End) | None => return,
            });
        }
    }

    /// Runs `work` while the main thread is ready to stand in.
    fn watched<T>(&self, is_long: bool, work: impl FnOnce() -> T) -> T {
        let mut state = self.lock();
        (state.begun, state.is_running, state.is_long) = (state.begun + 1, true, is_long);
        if state.is_long || !std::mem::replace(&mut state.is_watched, true) {
            self.look.notify_one();
        }
        drop(state);

        let result = work();

        let mut state = self.lock();
        state.is_running = false;
        if state.stands_in {
            self.leave.notify_one();
            drop(self.left.wait_while(state, |state| state.stands_in));
        }
        result
    }

    /// Runs a step of the cache. `released` is the last time at which free memory was returned to the system.
    fn run(&self, mut step: Outlined<Box<CacheStep>>, released: &mut Instant) -> Stepped {
        let ran = self.watched(step.is_long(), || {
            let mut since = None;
            let goes_on = || since.get_or_insert_with(Instant::now).elapsed() < SLICE;
            let ran = catch_unwind(AssertUnwindSafe(|| step.run(goes_on)));
            // After millions of keys were freed, this takes long too. Even an idle cache has two steps a second.
            if released.elapsed() >= RELEASE_EVERY {
                crate::alloc::release();
                *released = Instant::now();
            }
            ran
        });
        let Err(panic) = ran else { return Ok(step) };
        let (why, index) = (panic_text(&*panic), step.at_work());
        // The step is not dropped, because its state may be inconsistent.
        std::mem::forget(step);
        Err(match index {
            Some(index) => Exit::BadEntry { index: index.0, why },
            None => Exit::Bug(why),
        })
    }

    /// The main thread: stands in during long steps, and sleeps while there are no steps.
    fn watch(&self) -> Exit {
        let (mut state, mut seen) = (self.lock(), 0);
        loop {
            if let Some(exit) = state.exit.take() {
                return exit;
            }
            let is_new = std::mem::replace(&mut seen, state.begun) != state.begun;
            if state.is_running && (state.is_long || !is_new) {
                state.stands_in = true;
                drop(state);
                self.runtime.block_on(self.leave.notified());
                state = self.lock();
                state.stands_in = false;
                self.left.notify_one();
                continue;
            }
            state.is_watched = is_new;
            state = match is_new {
                true => self.look.wait_timeout(state, PATIENCE).unwrap_or_else(PoisonError::into_inner).0,
                false => self.look.wait(state).unwrap_or_else(PoisonError::into_inner),
            };
        }
    }
}
