//! `plait deploy`: build, back up, hold, run the deploy hook on one node, switch, run the post-deploy hook.
//!
//! Invariant: the environment changes only after the build has succeeded. From then on `deploy.json` names the deploy
//! and its backup until it has ended well, so a command that is killed leaves a trace.

use crate::build::{self, Build};
use crate::environment::Environment;
use crate::files::{Files, STAGES};
use crate::hook::{self, Run, unless_interrupted};
use crate::{check, rules};
use plait_backup::repository::{Choice, Repository};
use plait_control::context::Context;
use plait_control::events;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{Changes, NodeState};
use plait_site::cloud::Cloud;
use plait_site::description::{Application, Site, Source};
use plait_site::release::{self, Switch};
use plait_site::web::{self, Request};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// Longest wait for another deploy, or for the processes of a hook that was just ended.
const BUSY_MAX: Duration = Duration::from_secs(3);
const PAGE_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// Accepts a changed service where that needs confirmation.
    pub confirms_services: bool,
    /// Makes a backup before the deploy even where backups are on request.
    pub backs_up: bool,
}

#[derive(Debug, Clone, Serialize)]
pub struct Deployed {
    pub environment: String,
    pub cluster: String,
    pub commit: String,
    pub url: String,
    pub is_build_reused: bool,
    /// The node on which the deploy hook ran.
    pub hook_node: Option<Slot>,
    /// The backup that was made before the deploy.
    pub backup: Option<String>,
    /// How long requests were held; `None` if the site was not serving.
    pub held_s: Option<f64>,
    pub took_s: f64,
}

#[derive(Debug, Clone, Serialize)]
pub struct RolledBack {
    pub environment: String,
    /// The commit that serves now.
    pub commit: String,
    /// False if the last deploy never got as far as its switch.
    pub has_switched: bool,
    /// The backup that was made before the deploy, if it is still there, and the commands that restore it.
    pub backup: Option<String>,
    pub restore: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Attempt {
    commit: String,
    backup: Option<String>,
}

/// The file `deploy.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Record {
    /// A deploy that has begun to change the environment, and has not switched.
    unfinished: Option<Attempt>,
    /// The site before the last switch, and the deploy that replaced it.
    previous: Option<(Site, Attempt)>,
}

impl Record {
    fn path(place: &Place) -> PathBuf {
        place.site().join("deploy.json")
    }

    fn of(place: &Place) -> Record {
        serde_json::from_slice(&std::fs::read(Record::path(place)).unwrap_or_default()).unwrap_or_default()
    }

    fn change(place: &Place, change: impl FnOnce(&mut Record)) -> Res<()> {
        let mut record = Record::of(place);
        change(&mut record);
        home::replace(&Record::path(place), &serde_json::json!(record).to_string())
    }
}

pub(crate) fn unfinished(place: &Place) -> Option<String> {
    Record::of(place).unfinished.map(|attempt| attempt.commit)
}

/// An event that can't be written fails no deploy.
fn event(place: &Place, name: &str, commit: &str, more: Option<(&'static str, String)>) {
    let _ = events::write(
        place,
        name,
        "cluster",
        [("commit", format!("{commit:.7}"))].into_iter().chain(more).collect(),
    );
}

/// While the result exists, or a hook that has inherited it runs, nothing else deploys to the environment.
pub(crate) async fn only_me(environment: &Environment<'_>) -> Res<File> {
    let path = environment.project.dir.join(format!("{}.lock", environment.ctx.place.name));
    hook::lock(&path, BUSY_MAX).await?.ok_or_else(|| {
        Fail::state(
            format!("another deploy to {} is running", environment.name),
            "its command, or a process of its hook, has not ended",
        )
        .next(format!("wait for it; `fuser {}` names the processes", path.display()))
    })
}

/// Refuses a changed service where that needs confirmation.
fn check_services(
    environment: &Environment<'_>,
    old: Option<&Cloud>,
    new: &Cloud,
    options: &Options,
) -> Res<()> {
    let Some(old) = old.filter(|_| environment.tier.confirms_services && !options.confirms_services) else {
        return Ok(());
    };
    let names: std::collections::BTreeSet<&String> = old.services.keys().chain(new.services.keys()).collect();
    let change = |name: &String| match (old.services.get(name), new.services.get(name)) {
        (Some(before), Some(after)) => (before != after).then(|| format!("{name} is changed")),
        (before, _) => Some(format!("{name} is {}", if before.is_some() { "removed" } else { "new" })),
    };
    match names.into_iter().filter_map(change).collect::<Vec<_>>().join(", ") {
        changes if changes.is_empty() => Ok(()),
        changes => {
            let rule =
                format!("on {}, a changed service needs confirmation: {changes}", environment.tier.title);
            Err(rules::refusal(format!("{:.7} is not deployed", new.commit), rule)
                .next("confirm it: add --confirm-services"))
        }
    }
}

/// The description of the site with a release. It keeps the sizes that the user has given the old one.
fn describe(environment: &Environment<'_>, old: Option<&Site>, files: &Files, dir: PathBuf) -> Res<Site> {
    let (mut site, tier) = (old.cloned().map_or_else(Site::new, Ok)?, environment.tier);
    let before = old.and_then(Site::cloud);
    let cloud = Cloud {
        environment: environment.name.clone(),
        tree_before: before.and_then(|it| {
            if it.tree == files.cloud.tree { it.tree_before.clone() } else { Some(it.tree.clone()) }
        }),
        has_cdn: tier.has_cdn,
        monitoring: tier.monitoring,
        ..files.cloud.clone()
    };
    (site.password, site.with, site.otlp) =
        (environment.project.secret().to_owned(), files.with.clone(), None);
    site.application = Application {
        writable: files.mounts.clone(),
        cron: files.crons.clone(),
        environment: files.variables.clone(),
        cloud: Some(cloud),
        ..Application::of(Source::Directory(dir))
    };
    Ok(site)
}

/// Completes when a node no longer runs.
async fn loss_of(place: &Place, slot: Slot) -> String {
    if let Ok(mut changes) = Changes::of(place).await {
        while let Some(overview) = changes.next().await {
            let state = overview.view.node(slot).state;
            if state != NodeState::Running {
                return format!("its node {slot} is {}", state.word());
            }
        }
    }
    "its cluster has ended".to_owned()
}

struct Deploy<'a> {
    ctx: &'a Context,
    files: &'a Files,
    switch: Switch<'a>,
    lock: &'a File,
    attempt: Attempt,
}

impl Deploy<'_> {
    /// Runs the hook of a stage on one node, and returns that node.
    async fn hook(&self, stage: usize) -> Res<Option<Slot>> {
        let (ctx, hook, name) = (self.ctx, &self.files.hooks[stage], STAGES[stage]);
        let Some(script) = &hook.script else { return Ok(None) };
        let slot = release::serving_node(ctx).await?;
        let step = ctx.step(name, format!("running the {name} hook on {slot}"));
        let mut shell = plait_site::up::command(self.switch.layout(), slot, "/bin/sh");
        shell.envs(&hook.variables).envs(&self.files.variables);
        let run = Run { name, script, shell, lock: self.lock, log: &ctx.place.log(name) };
        let ran = run.run(ctx, &step, loss_of(&ctx.place, slot)).await;
        self.switch.check_mounts(slot).and(ran)?;
        step.done("");
        Ok(Some(slot))
    }

    /// The part in which requests are held. Returns the hook's node, and how long they were.
    async fn held(&self, old: Option<&Site>) -> Res<(Option<Slot>, Duration)> {
        let (place, attempt) = (&self.ctx.place, &self.attempt);
        Record::change(place, |record| record.unfinished = Some(attempt.clone()))?;
        let closed = self.switch.hold().await?;
        let slot = self.hook(1).await?;
        let opened = self.switch.switch().await?;
        // The same release again leaves the way back as it was.
        let is_other = |old: &&Site| old.cloud().is_some_and(|cloud| cloud.tree != self.files.cloud.tree);
        let previous = old.filter(is_other).map(|old| (old.clone(), attempt.clone()));
        Record::change(place, |record| {
            *record = Record { unfinished: None, previous: previous.or(record.previous.take()) }
        })?;
        Ok((slot, opened - closed))
    }

    async fn afterwards(&self) -> Res<()> {
        self.hook(2).await?;
        let (layout, step) = (self.switch.layout(), self.ctx.step("page", "asking for the first pages"));
        self.switch.check().await?;
        for page in &self.files.warm_up {
            let asked = Request::get(&web::path_of(layout, page).unwrap_or_default())
                .send(layout.front(), PAGE_MAX)
                .await;
            if !asked.is_ok_and(|answer| answer.status < 400) {
                self.ctx.note(&format!("{page} of WARM_UP_PAGES gives an error"));
            }
        }
        step.done("");
        Ok(())
    }
}

/// Adds the state that a failure has left.
fn leaving(fail: Fail, state: &str, next: impl IntoIterator<Item = String>) -> Fail {
    Fail { why: format!("{}\n{state}", fail.why), next: next.into_iter().chain(fail.next).collect(), ..fail }
}

async fn back_up(ctx: &Context) -> Res<String> {
    let step = ctx.step("backup", "making a backup");
    let created =
        plait_backup::create::create(&Repository::open(&ctx.silent(), &Choice::default()).await?).await?;
    step.done(&created.backup.id);
    Ok(created.backup.id)
}

/// Refuses a commit that has not come from the tier before the environment's.
pub(crate) fn check_source(environment: &Environment<'_>, commit: &str) -> Res<()> {
    let (project, name) = (environment.project, &environment.name);
    let Some(from) = environment.tier.code_from else { return Ok(()) };
    if project.git.is_in(commit, &project.environment(Some(from))?.tip()?) {
        return Ok(());
    }
    Err(rules::refusal(format!("{name} has commits that {from} lacks"), environment.tier.code_rule()).next(
        format!("merge them into integration, and promote that: git switch integration && git merge {name}"),
    ))
}

/// Deploys the newest commit of the environment's branch.
pub async fn branch(environment: &Environment<'_>, options: &Options) -> Res<Deployed> {
    let (tip, name) = (environment.tip()?, &environment.name);
    check_source(environment, &tip)?;
    if let Some((dir, true)) = environment.project.git.working_tree(name)? {
        environment.ctx.note(&format!("{} has uncommitted changes, which are not deployed", dir.display()));
    }
    commit(environment, &only_me(environment).await?, &tip, options).await
}

pub(crate) async fn commit(
    environment: &Environment<'_>,
    lock: &File,
    commit: &str,
    options: &Options,
) -> Res<Deployed> {
    let (ctx, name, began) = (&environment.ctx, &environment.name, Instant::now());
    // A site that has come with another environment's backup is not this one's.
    let old = environment.site()?.filter(|site| site.cloud().is_some_and(|cloud| cloud.environment == *name));
    let accepts = |files: &Files| {
        check_services(environment, old.as_ref().and_then(Site::cloud), &files.cloud, options)?;
        plait_site::tools::find(&ctx.place, &describe(environment, None, files, PathBuf::new())?)?;
        check::warnings(&ctx.place, files).iter().for_each(|it| ctx.note(&format!("{}: {}", it.at, it.text)));
        Ok(())
    };
    let unchanged = |fail| leaving(fail, &format!("Nothing has changed on {name}."), None);
    if !environment.is_up().await {
        environment.may_start().await?;
    }
    let Build { files, dir, is_reused } =
        unless_interrupted(build::build(environment, commit, accepts)).await.map_err(unchanged)?;
    environment.start_cluster().await?;
    let prepare = async {
        if old.is_none() {
            home::remove(&Site::path(&ctx.place))?;
        }
        let wants_backup = old.is_some() && (options.backs_up || environment.tier.has_hourly_backups);
        let backup = if wants_backup { Some(back_up(ctx).await?) } else { None };
        let switch = Switch::prepare(ctx, describe(environment, old.as_ref(), &files, dir)?).await?;
        Ok(Deploy {
            ctx,
            files: &files,
            switch,
            lock,
            attempt: Attempt { commit: commit.to_owned(), backup },
        })
    };
    let deploy = unless_interrupted(prepare).await.map_err(unchanged)?;
    let was_serving = old.is_some() && !plait_control::supervise::plan::read(&ctx.place).is_empty();

    event(&ctx.place, "deploy_begun", commit, None);
    let (again, back) =
        (format!("try again: plait deploy {name}"), format!("plait deploy {name} --rollback"));
    let failed = |fail: &Fail| event(&ctx.place, "deploy_failed", commit, Some(("why", fail.what.clone())));
    let (hook_node, held) = match unless_interrupted(deploy.held(old.as_ref())).await.inspect_err(failed) {
        Ok(done) => done,
        Err(fail) => {
            let serves = match (deploy.switch.go_back().await, old.as_ref().and_then(Site::cloud)) {
                (Ok(()), Some(cloud)) => format!("All nodes go on with {:.7}.", cloud.commit),
                (Ok(()), None) => format!("{name} has no release."),
                (Err(second), _) => {
                    format!("Requests are still held, because {}: {}.", second.what, second.why)
                }
            };
            let state = format!("{serves} What the deploy hook has done to the data stays.");
            return Err(leaving(
                fail,
                &state,
                [again].into_iter().chain(old.map(|_| format!("see the way back: {back}"))),
            ));
        }
    };
    event(&ctx.place, "deployed", commit, Some(("held", plait_control::text::span(held))));
    let afterwards = unless_interrupted(deploy.afterwards()).await.inspect_err(failed);
    deploy.switch.tidy()?;
    let (url, Deploy { attempt, switch, .. }) = (deploy.switch.layout().url(), deploy);
    drop(switch);
    build::tidy(environment.project).await?;
    environment.schedule_backups().await?;
    let state = format!("All nodes serve the new release {commit:.7}.");
    let next = [again].into_iter().chain(old.map(|_| format!("go back: {back}")));
    afterwards.map_err(|fail| leaving(Fail { next: Vec::new(), ..fail }, &state, next))?;
    Ok(Deployed {
        environment: name.clone(),
        cluster: ctx.place.name.clone(),
        commit: commit.to_owned(),
        url,
        is_build_reused: is_reused,
        hook_node,
        backup: attempt.backup,
        held_s: was_serving.then_some(held.as_secs_f64()),
        took_s: began.elapsed().as_secs_f64(),
    })
}

/// Returns to the code before the last deploy. It runs no hook, and changes neither the data nor the branch.
pub async fn roll_back(environment: &Environment<'_>) -> Res<RolledBack> {
    let (ctx, name, _lock) = (&environment.ctx, &environment.name, only_me(environment).await?);
    let (record, present) = (Record::of(&ctx.place), environment.site()?);
    let none = || {
        Fail::state(
            format!("{name} has no release to return to"),
            "only the one before the last deploy is kept",
        )
        .next("undo the change in a new commit: git revert")
    };
    let present = present.ok_or_else(none)?;
    let (application, with, attempt, has_switched) = match (record.unfinished, record.previous) {
        (Some(attempt), _) => (present.application.clone(), present.with.clone(), attempt, false),
        (None, Some((site, attempt))) => (site.application, site.with, attempt, true),
        (None, None) => return Err(none()),
    };
    let mut site = present.clone();
    (site.application, site.with) = (application, with);
    let cloud = site.application.cloud.as_mut().ok_or_else(none)?;
    if has_switched {
        cloud.tree_before = present.cloud().map(|cloud| cloud.tree.clone());
    }
    let commit = cloud.commit.clone();
    environment.start_cluster().await?;
    let switch = Switch::prepare(ctx, site).await?;
    if let Err(fail) = unless_interrupted(async {
        switch.hold().await?;
        switch.switch().await
    })
    .await
    {
        return switch.go_back().await.and(Err(fail));
    }
    Record::change(&ctx.place, |record| {
        *record = Record { unfinished: None, previous: record.previous.take().filter(|_| !has_switched) }
    })?;
    event(&ctx.place, "rolled_back", &commit, None);
    drop(switch);
    let mut backup = attempt.backup;
    if backup.is_some() {
        let all = Repository::open(ctx, &Choice::default()).await?.list().await?;
        backup = backup.filter(|id| all.iter().any(|it| it.id == *id));
    }
    let restore = |id: &String| {
        format!("{} && plait environment up {name}", ctx.command(&format!("backup restore {id} --replace")))
    };
    Ok(RolledBack {
        environment: name.clone(),
        commit,
        has_switched,
        restore: backup.as_ref().map(restore),
        backup,
    })
}
