//! The moves between environments: a new branch, the promotion of code, and the sync of data.

use crate::deploy::{self, Deployed, Options};
use crate::environment::{Environment, Project};
use crate::rules::{self, PRODUCTION, STAGING};
use plait_backup::repository::{Choice, Repository};
use plait_backup::{create, restore};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::home::Place;
use plait_control::operation::{self, Run, Title, journal};
use serde::Serialize;
use std::path::PathBuf;
use std::time::Instant;

#[derive(Debug, Clone, Serialize)]
pub struct Promoted {
    pub from: String,
    pub to: &'static str,
    pub commit: String,
    /// `None` if the environment was never started, so only its branch has moved.
    pub deployed: Option<Deployed>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Synced {
    pub backup: String,
    /// The data directory that has the replaced cluster.
    pub aside: Option<PathBuf>,
    pub deployed: Deployed,
}

/// Gives `to` the data of `from`, and no site. The caller holds the project's lock. If `run` ends before it has settled, a
/// replaced cluster comes back.
async fn copy_data(
    run: &Run<'_>,
    from: &Environment<'_>,
    to: &Environment<'_>,
) -> Res<(String, Option<PathBuf>)> {
    let repository = Repository::open(&from.ctx, &Choice::default())?;
    let id = create::create(&repository).await?.backup.id;
    let port_base = (!to.ctx.place.exists()).then(|| to.free_base()).transpose()?;
    let options = restore::Options {
        into: Some(to.ctx.place.name.clone()),
        port_base,
        real: None,
        replace: true,
        is_for_deploy: true,
    };
    to.project.note(&to.name, true)?;
    let restore::Restored { aside, left_out, .. } = restore::within(run, &repository, &id, &options).await?;
    left_out.iter().for_each(|sentence| run.ctx.note(sentence));
    Ok((id, aside))
}

/// Lets a failure of a deploy advise `command`, which has made it.
fn again_with(fail: Fail, to: &str, command: &str) -> Fail {
    let own =
        |step: &String| step.replace(&format!("again: plait deploy {to}"), &format!("again: {command}"));
    Fail { next: fail.next.iter().map(own).collect(), ..fail }
}

/// Makes a branch and its environment. It gets a copy of the data of `from`, if that runs.
pub async fn branch(project: &Project, name: &str, from: &str) -> Res<Deployed> {
    let (new, from) = (project.environment(Some(name))?, project.environment(Some(from))?);
    rules::branching(&from.name)?;
    if new.tier.branch == new.name || project.git.tip(name).is_some() || new.ctx.place.exists() {
        return Err(Fail::state(format!("{name} exists already"), "a new environment needs a new branch")
            .next(format!("start the one that exists: plait environment up {name}")));
    }
    let check = async {
        let (only, tip) = (project.only_me().await?, from.tip()?);
        new.may_start().await.map(|()| (only, tip))
    };
    operation::run(&new.ctx, deploy::title(&new), check, async |run, (only, tip)| {
        project.git.advance(name, &from.name, &tip)?;
        match from.is_up().await {
            true => drop(copy_data(run, &from, &new).await?),
            false => new.ctx.note(&format!("{} is not running, so {name} begins without data", from.name)),
        }
        drop(only);
        deploy::commit(run, &new, &tip, &Options::default()).await
    })
    .await
}

/// Deploys a branch's newest commit to the next environment, and then moves that one's branch.
pub async fn promote(
    project: &Project,
    from: Option<&str>,
    to: Option<&str>,
    options: &Options,
) -> Res<Promoted> {
    let (source, to) = (project.environment(from)?, to.map(|to| project.environment(Some(to))).transpose()?);
    let to = rules::promotion(&source.name, to.as_ref().map(|to| to.name.as_str()))?;
    let (target, from, commit) = (project.environment(Some(to))?, source.name.clone(), source.tip()?);
    deploy::check_source(&source, &commit)?;
    if let Some(deployed) = source.commit().filter(|deployed| *deployed != commit) {
        let rule = format!("only what has run on {from} is promoted, and that has {deployed:.7}");
        return Err(rules::refusal(format!("{commit:.7} is not promoted"), rule)
            .next(format!("deploy it there first: plait deploy {from}")));
    }
    if !options.allows_failed && deploy::has_failed(&source.ctx.place, &commit)? {
        return Err(rules::refusal(
            format!("{commit:.7} is not promoted"),
            format!("its deploy to {from} has failed"),
        )
        .next(format!("correct it, and deploy again: plait deploy {from}"))
        .next("promote it all the same: add --allow-failed"));
    }
    let check = async { project.git.may_advance(to, &from, &commit) };
    let deployed = operation::run(&target.ctx, deploy::title(&target), check, async |run, ()| {
        match target.ctx.place.exists() {
            true => deploy::commit(run, &target, &commit, options).await.map(Some),
            false => Ok(None),
        }
    });
    let deployed = deployed.await;
    // A failure after the switch leaves the new release.
    if deployed.is_ok() || target.commit().as_ref() == Some(&commit) && !journal::is_busy(&target.ctx.place) {
        project.git.advance(to, &from, &commit)?;
    }
    let deployed =
        deployed.map_err(|fail| again_with(fail, to, &format!("plait environment promote {from}")))?;
    Ok(Promoted { deployed, from, to, commit })
}

/// Replaces an environment's data with that of another, and deploys its own code on it again.
pub async fn sync(project: &Project, from: Option<&str>, to: Option<&str>) -> Res<Synced> {
    let from = project.environment(Some(from.unwrap_or(PRODUCTION.branch)))?;
    let to = project.environment(Some(to.unwrap_or(STAGING.branch)))?;
    if from.name == to.name {
        return Err(Fail::usage(
            format!("{} is not synced with itself", to.name),
            "--from and --to are the same",
        )
        .next("leave both out"));
    }
    rules::copying(&from.name, &to.name)?;
    let (began, options) = (Instant::now(), Options::default());
    let check = async {
        let commit = to.commit().map_or_else(|| to.tip(), Ok)?;
        deploy::check_source(&to, &commit)?;
        if !from.is_up().await {
            return Err(Fail::state(
                format!("{} is not running", from.name),
                "its data is copied through a new backup",
            )
            .next(format!("start it: plait environment up {}", from.name)));
        }
        Ok(commit)
    };
    let synced =
        operation::run(&to.ctx, Title::single(format!("sync of {}", to.name)), check, async |run, commit| {
            let build = deploy::build(run, &to, &commit, &options).await?;
            let only = project.only_me().await?;
            to.may_start().await?;
            let (backup, aside) = copy_data(run, &from, &to).await?;
            drop(only);
            Ok(Synced { backup, aside, deployed: deploy::install(run, &to, build, &options, began).await? })
        });
    let again = format!("plait environment sync --from {} --to {}", from.name, to.name);
    synced.await.map_err(|fail| again_with(fail, &to.name, &again))
}

/// Refuses to restore a backup of the cluster of `ctx` into an environment that may not have its data.
pub fn may_restore(ctx: &Context, into: Option<&str>) -> Res<()> {
    let Some(into) = into.and_then(|name| Place::new(ctx.place.home.clone(), name).ok()) else {
        return Ok(());
    };
    match (Project::of(ctx), Project::of(&ctx.at(into))) {
        (Some((_, from)), Some((_, to))) => rules::copying(&from, &to),
        _ => Ok(()),
    }
}
