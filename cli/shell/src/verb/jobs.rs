//! `plait jobs` lists, follows and cancels the long jobs that the supervisor runs.

use crate::cli::Ctx;
use crate::say;
use clap::Subcommand;
use plait_control::fail::{Fail, Res};
use plait_control::supervise::talk::{self, Ask, Changes, JobState, JobView, Work};
use serde_json::json;

#[derive(Debug, Subcommand)]
pub enum JobsVerb {
    /// List the newest jobs
    #[command(alias = "list")]
    Ls,
    /// Show the steps of a job until it has ended
    Wait {
        /// [default: the newest job]
        job: Option<String>,
    },
    /// End a job early, as Ctrl-C would
    Cancel {
        /// [default: the newest job]
        job: Option<String>,
    },
}

/// Starts a job, and returns at once.
pub async fn start(ctx: &Ctx, work: Work) -> Res<()> {
    let id = talk::deed(&ctx.place, &Ask::Run { work }, talk::ANSWER_MAX).await?.text;
    ctx.say.result("job", json!({ "id": id }), || {
        format!(
            "{} It runs as the job {id}. Follow it: {}",
            ctx.say.tick(),
            ctx.command(&format!("jobs wait {id}"))
        )
    });
    Ok(())
}

fn row(job: &JobView) -> Vec<String> {
    let said = job.result.as_ref().and_then(|result| result["sentence"].as_str().or(result["what"].as_str()));
    let last = said.or(job.steps.last().map(|step| step.text.as_str())).unwrap_or_default();
    vec![job.id.clone(), format!("{:?}", job.state).to_lowercase(), job.command.clone(), last.to_owned()]
}

pub async fn run(ctx: &Ctx, verb: Option<JobsVerb>) -> Res<()> {
    let jobs = talk::overview(&ctx.place).await?.jobs;
    let (Some(JobsVerb::Wait { job }) | Some(JobsVerb::Cancel { job })) = &verb else {
        ctx.say.result("jobs", json!({ "jobs": jobs }), || match jobs.is_empty() {
            true => format!("No job has run. Start one: {}", ctx.command("load shop --detach")),
            false => say::table(&jobs.iter().map(row).collect::<Vec<_>>()),
        });
        return Ok(());
    };
    let missing = || {
        Fail::state("there is no such job", "the supervisor does not know it, or has ended")
            .next(ctx.command("jobs"))
    };
    let id = job.clone().or(jobs.last().map(|job| job.id.clone())).ok_or_else(missing)?;
    if matches!(verb, Some(JobsVerb::Cancel { .. })) {
        talk::deed(&ctx.place, &Ask::Cancel { job: id.clone() }, talk::ANSWER_MAX).await?;
    }
    let (mut changes, step) = (Changes::of(&ctx.place).await?, ctx.say.step("job", format!("job {id}")));
    let job = loop {
        let job = changes
            .next()
            .await
            .and_then(|overview| overview.jobs.into_iter().find(|job| job.id == id))
            .ok_or_else(missing)?;
        if job.state != JobState::Running {
            break job;
        }
        job.steps.last().inspect(|last| step.figures(&last.text, &json!(last.figures)));
    };
    step.done("");
    ctx.say.result("job", json!(job), || say::table(&[row(&job)]));
    Ok(())
}
