//! Long jobs. A job is a unit that runs one command of `plait`, and is never started again.
//!
//! The command writes its steps to standard error and its result to standard output, both as JSON. To cancel a job,
//! the supervisor sends it SIGINT, as Ctrl-C would; the job then ends in order, and still has a result.

use super::end::End;
use super::talk::{JobState, JobStep, JobView, LINE_BYTES_MAX, NodeState, Work};
use super::unit::{Probe, Restart, Spec, UnitId};
use super::{Supervisor, now};
use crate::fail::{Fail, Res};
use rustix::process::Signal;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::process::Child;

/// Number of jobs that are remembered, and of steps in each.
const JOBS_MAX: usize = 8;
const STEPS_MAX: usize = 32;
/// Longest result of a job, in bytes. All remembered results must fit into one answer.
const RESULT_BYTES_MAX: u64 = LINE_BYTES_MAX / 2 / JOBS_MAX as u64;

impl Supervisor {
    /// Starts a job, and returns its name. Only one job runs at a time.
    pub(super) fn run_job(&self, work: &Work) -> Res<String> {
        if let Some(job) = self.read().jobs.iter().find(|job| job.state == JobState::Running) {
            return Err(Fail::state(format!("the job {} is under way", job.id), "one job runs at a time")
                .next(format!("wait for it, or end it: plait jobs cancel {}", job.id)));
        }
        let command = work.words().join(" ");
        let (id, name) = {
            let state = &mut *self.write();
            let program = state
                .plait
                .as_ref()
                .ok_or_else(|| Fail::unfit("no job can run", "the program plait was not found"))?;
            state.jobs_made += 1;
            let name = format!("j{}", state.jobs_made);
            let words: Vec<&str> = command.split(' ').chain(["--json", "--progress", "json"]).collect();
            (
                state.units.add(Spec::plait(
                    &state.place,
                    program,
                    &name,
                    &words,
                    Probe::Steps,
                    Restart::Never,
                )),
                name,
            )
        };
        self.spawn(id).inspect_err(|_| self.write().units.remove(id))?;
        let jobs = &mut self.write().jobs;
        jobs.drain(..(jobs.len() + 1).saturating_sub(JOBS_MAX));
        let state = JobState::Running;
        jobs.push(JobView {
            id: name.clone(),
            command,
            since: now(),
            state,
            steps: Vec::new(),
            result: None,
        });
        Ok(name)
    }

    pub(super) fn cancel_job(&self, name: &str) -> Res<String> {
        let is_job = self.read().jobs.iter().any(|job| job.id == name);
        let Some(id) = self.read().units.named(name).filter(|_| is_job) else {
            let why = if is_job { "it has ended" } else { "there is none with this name" };
            return Err(
                Fail::state(format!("the job '{name}' is not cancelled"), why).next("list them: plait jobs")
            );
        };
        let process = self.process(id)?;
        self.write().units[id].intent = Some(NodeState::Stopped);
        process.signal(Signal::INT);
        Ok(format!("{name} is told to end"))
    }

    /// Reads a job's steps and result until its process has ended.
    pub(super) async fn follow_job(self, id: UnitId, mut child: Child) {
        let name = self.read().units[id].spec.name.clone();
        let mut lines = BufReader::new(child.stderr.take().expect("it is piped")).lines();
        let mut out = child.stdout.take().expect("it is piped").take(RESULT_BYTES_MAX);
        let mut result = Vec::new();
        let steps = async {
            while let Ok(Some(line)) = lines.next_line().await {
                if let Ok(step) = serde_json::from_str::<JobStep>(&line) {
                    self.change_job(&name, |job| {
                        match job.steps.last().filter(|last| last.step == step.step) {
                            Some(_) => drop(job.steps.pop()),
                            None => drop(job.steps.drain(..(job.steps.len() + 1).saturating_sub(STEPS_MAX))),
                        }
                        job.steps.push(step);
                    });
                }
            }
        };
        let read = async {
            let _ = out.read_to_end(&mut result).await;
            drop(out);
        };
        let (status, ..) = tokio::join!(child.wait(), steps, read);
        let result: Option<Value> = serde_json::from_slice(&result).ok();
        let was_cancelled = self.write().units[id].intent.replace(NodeState::Stopped).is_some();
        let state = match &result {
            _ if was_cancelled => JobState::Cancelled,
            Some(result) if result["schema"] != "plait.error/1" => JobState::Done,
            _ => JobState::Failed,
        };
        self.change_job(&name, |job| (job.state, job.result) = (state, result));
        let end = End::of(&self.read().place, None, 0, status.ok());
        self.ended(id, end);
        self.write().units.remove(id);
    }

    fn change_job(&self, name: &str, change: impl FnOnce(&mut JobView)) {
        self.write().jobs.iter_mut().find(|job| job.id == name).map(change);
        self.show();
    }
}
