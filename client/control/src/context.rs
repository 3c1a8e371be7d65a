//! The context of an operation: its cluster, its patience, and the reporter of its steps.

use crate::home::Place;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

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
}

impl Context {
    /// Makes a context that reports nothing. `data_dir` is the option `--data-dir`, if the user needs it.
    pub fn new(place: Place, data_dir: Option<&Path>) -> Context {
        Context { place, timeout: None, reporter: Arc::new(Silent), data_dir: data_dir.map(Path::to_owned) }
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
}

impl<'a> Step<'a> {
    pub fn begin(reporter: &'a dyn Reporter, id: &'static str, text: String, began: Instant) -> Step<'a> {
        reporter.step(id, &text, News::Begun);
        Step { reporter, id, text, began, over: false }
    }

    /// Says what the step is doing now.
    pub fn now(&self, now: &str) {
        self.reporter.step(self.id, &self.text, News::Now { now, figures: None });
    }

    /// Like [`Step::now`], with figures for programs.
    pub fn figures(&self, now: &str, figures: &Value) {
        self.reporter.step(self.id, &self.text, News::Now { now, figures: Some(figures) });
    }

    pub fn done(mut self, outcome: &str) {
        self.end(true, outcome);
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
