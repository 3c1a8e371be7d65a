//! Keeps the commands of `--worker` running, as systemd's `Restart=on-failure` would.

use crate::proxy::Proxy;
use crate::shell::{Exit, Shell};
use plait_control::aim::plain;
use plait_control::fail::{Fail, Res};
use plait_control::{home, text};
use std::cell::{Cell, RefCell};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

pub(crate) const WORKERS_MAX: usize = 16;
const RESTART_AFTER: Duration = Duration::from_millis(100);
const LOOK_EVERY: Duration = Duration::from_millis(100);
const NAMED_CHARS_MAX: usize = 60;

pub(crate) struct Worker {
    line: String,
    /// Its role is the worker's number, and its limit is that for a start.
    shell: Shell,
    /// Has the one task that runs it.
    keeper: RefCell<JoinSet<()>>,
    /// Its last end since the sweep has started it.
    ended: watch::Sender<Option<Exit>>,
    /// The number of its connections before that start.
    connects: Cell<u64>,
    pub starts: Arc<AtomicU64>,
}

async fn keep(shell: Shell, line: String, ended: watch::Sender<Option<Exit>>, starts: Arc<AtomicU64>) {
    loop {
        starts.fetch_add(1, Ordering::Relaxed);
        let exit = shell.run(&line, "").await.unwrap_or_else(|fail| Exit::Failed(fail.what));
        ended.send_replace(Some(exit.clone()));
        if exit == Exit::Done {
            return;
        }

        shell.mark().kill(|role| role == shell.role);
        sleep(RESTART_AFTER).await;
    }
}

/// The file for the output of the worker with this number.
pub(crate) fn log_name(number: usize) -> String {
    format!("worker-{number}.log")
}

impl Worker {
    /// Its output is kept in the directory `logs`, if there is one.
    pub fn new(shell: &Shell, number: u8, line: &str, logs: Option<&Path>) -> Res<Worker> {
        let log = logs.map(|dir| dir.join(log_name(number.into())));
        log.iter().try_for_each(|path| home::write(path, ""))?;

        let (keeper, ended, connects) = Default::default();
        Ok(Worker {
            line: line.to_owned(),
            shell: Shell { log, ..shell.in_role(number) },
            keeper,
            ended,
            connects,
            starts: Arc::default(),
        })
    }

    /// A failure that begins with its name, and points to its output.
    fn fail(&self, what: &str, why: String) -> Fail {
        let fail = Fail::state(format!("{} {what}", self.name()), why);
        match &self.shell.log {
            Some(log) => fail.next(format!("read its output in {}", log.display())),
            None => fail,
        }
    }

    pub fn name(&self) -> String {
        format!("the worker `{}`", plain(&self.line, NAMED_CHARS_MAX))
    }

    fn pids(&self) -> Vec<u32> {
        let own = self.shell.mark().find().into_iter().filter(|(_, role)| *role == self.shell.role);
        own.map(|(process, _)| process.pid).collect()
    }

    /// True if it has opened a port or a socket for clients of its own.
    pub fn listens(&self) -> bool {
        self.pids().into_iter().any(plait_system::sockets::listens)
    }

    /// True if it has ended with exit code 0, and has left no daemon.
    pub fn has_quit(&self) -> bool {
        *self.ended.borrow() == Some(Exit::Done) && self.pids().is_empty()
    }

    /// Fails if it has ended since its start. Call it only while no fault can be the reason.
    pub fn check(&self) -> Res<()> {
        let failure = self.ended.borrow().as_ref().and_then(Exit::failure);
        match failure.or(self.has_quit().then(|| "ended with exit code 0".to_owned())) {
            None => Ok(()),
            Some(how) => Err(self
                .fail("does not keep running", format!("it {how}"))
                .next("try it with the variables of `plait env`")
                .next("give a command that ends when its work is done as --settle")),
        }
    }

    /// Kills all its processes, and starts it anew.
    pub async fn start(&self, proxy: &Proxy) -> Res<()> {
        self.stop();
        self.connects.set(proxy.look().await?.connects.get(&self.shell.role).copied().unwrap_or(0));
        self.ended.send_replace(None);

        let shell = Shell { limit: Duration::MAX, ..self.shell.clone() };
        self.keeper.borrow_mut().spawn(keep(
            shell,
            self.line.clone(),
            self.ended.clone(),
            self.starts.clone(),
        ));
        Ok(())
    }

    pub fn stop(&self) {
        self.shell.mark().kill(|role| role == self.shell.role);
        self.keeper.take();
    }

    /// Waits until it has connected to a front door, or listens for clients of its own.
    pub async fn await_start(&self, proxy: &Proxy) -> Res<()> {
        let began = Instant::now();
        while began.elapsed() < self.shell.limit {
            sleep(LOOK_EVERY).await;
            self.check()?;

            let has_connected =
                proxy.look().await?.connects.get(&self.shell.role) > Some(&self.connects.get());
            if has_connected || self.listens() {
                return Ok(());
            }
        }

        let limit = text::span(self.shell.limit);
        let why =
            format!("within {limit} (--command-limit) it has neither connected to a proxy nor opened a port");
        Err(self.fail("does not start", why).next("let it connect as `plait env` says"))
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.stop();
    }
}
