//! `plait deploy`: build, back up, hold, run the deploy hook on one node, switch, run the post-deploy hook.
//!
//! Invariant: the environment changes only after the build has succeeded. From then on the journal names the deploy and
//! its backup until it has switched, and the release before it comes back if it ends early.

use crate::build::{self, Build};
use crate::environment::Environment;
use crate::files::{Files, STAGES};
use crate::{check, hook, rules};
use plait_backup::repository::{Choice, Repository};
use plait_control::context::Context;
use plait_control::events;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::http::Request;
use plait_control::operation::{self, Note, Run, Stored, Title, Undo, journal};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{Changes, NodeState};
use plait_site::cloud::Cloud;
use plait_site::description::{Application, Site, Source};
use plait_site::release::{self, Switch};
use plait_site::web;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

const PAGE_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// Accepts a changed service where that needs confirmation.
    pub confirms_services: bool,
    /// Makes a backup before the deploy even where backups are on request.
    pub backs_up: bool,
    /// Promotes a commit whose deploy has failed.
    pub allows_failed: bool,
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

/// The deploys that a rollback can take back.
#[derive(Debug, Default, Clone, Serialize, Deserialize)]
struct Record {
    /// A deploy that has begun to change the environment, and has not switched.
    unfinished: Option<Attempt>,
    /// The site before the last switch, and the deploy that replaced it.
    previous: Option<(Site, Attempt)>,
    /// The commits whose last deploy has begun to change the environment, and has not ended with a page that works.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    failed: BTreeSet<String>,
}

impl Stored for Record {
    const NAME: &str = "deploys";
}

impl Note for Record {}

impl Record {
    /// The file in which release 5a30c59 has kept it.
    fn old_file(place: &Place) -> PathBuf {
        place.site().join("deploy.json")
    }

    fn of(place: &Place) -> Res<Record> {
        let old = || {
            journal::read(&Record::old_file(place), "then deploy again; the last deploy can't be rolled back")
        };
        journal::note(place)?.map_or_else(|| old().map(Option::unwrap_or_default), Ok)
    }

    fn store(&self, place: &Place) -> Res<()> {
        journal::set_note(place, Some(self)).and_then(|()| home::remove(&Record::old_file(place)))
    }
}

pub(crate) fn unfinished(place: &Place) -> Res<Option<String>> {
    Ok(Record::of(place)?.unfinished.map(|attempt| attempt.commit))
}

/// True if a deploy has ever begun to change this cluster.
pub(crate) fn has_begun(place: &Place) -> Res<bool> {
    let Record { unfinished, previous, failed } = Record::of(place)?;
    Ok(unfinished.is_some() || previous.is_some() || !failed.is_empty())
}

pub(crate) fn has_failed(place: &Place, commit: &str) -> Res<bool> {
    Ok(Record::of(place)?.failed.contains(commit))
}

/// Lets the release from before a switch serve again.
#[derive(Debug, Serialize, Deserialize)]
pub struct GoBack {
    /// `None` before the first release.
    site: Option<Site>,
    record: Record,
}

impl Stored for GoBack {
    const NAME: &str = "release";
}

impl Undo for GoBack {
    async fn undo(self, ctx: &Context) -> Res<String> {
        let commit = self.site.as_ref().and_then(Site::cloud).map(|cloud| cloud.commit.clone());
        let stored = self.record.store(&ctx.place);
        release::go_back(ctx, self.site).await.and(stored)?;
        let data = if self.record.unfinished.is_some() {
            " What a deploy hook has done to the data stays."
        } else {
            ""
        };
        Ok(commit.map_or("The new release does not serve.".into(), |it| {
            format!("All nodes go on with {it:.7}.{data}")
        }))
    }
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

pub(crate) fn title(environment: &Environment<'_>) -> Title {
    Title::single(format!("deploy to {}", environment.name))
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
    let names: BTreeSet<&String> = old.services.keys().chain(new.services.keys()).collect();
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

/// Runs the hook of a stage on one node, and returns that node.
async fn hook(run: &Run<'_>, switch: &Switch<'_>, files: &Files, stage: usize) -> Res<Option<Slot>> {
    let (ctx, hook, name) = (run.ctx, &files.hooks[stage], STAGES[stage]);
    let Some(script) = &hook.script else { return Ok(None) };
    let slot = release::serving_node(ctx).await?;
    run.step(name, format!("running the {name} hook on {slot}"), async |step| {
        let mut shell = plait_site::up::command(switch.layout(), slot, "/bin/sh");
        shell.envs(&hook.variables).envs(&files.variables);
        let (lock, log) = (operation::input(&ctx.place)?, &ctx.place.log(name));
        let ran =
            hook::Run { name, script, shell, lock, log }.run(ctx, step, loss_of(&ctx.place, slot)).await;
        switch.check_mounts(slot).and(ran).map(|()| Some(slot))
    })
    .await
}

async fn prepare<'a>(run: &Run<'a>, site: Site) -> Res<Switch<'a>> {
    run.step("release", "giving each node its copy", async |step| Switch::prepare(run.ctx, site, step).await)
        .await
}

/// Holds the requests, does `meanwhile`, and switches. From then on the release stays, with `record`. Returns how long
/// the requests were held.
async fn held<T>(
    run: &Run<'_>,
    switch: &Switch<'_>,
    back: &GoBack,
    record: &Record,
    meanwhile: impl Future<Output = Res<T>>,
) -> Res<(T, Duration)> {
    back.record.store(&run.ctx.place)?;
    run.on_failure(back)?;
    let closed = run
        .step("hold", "stopping the cron jobs, and holding requests", async |step| switch.hold(step).await)
        .await?;
    let done = meanwhile.await?;
    let text = format!("switching to {}", switch.layout().site.application.title());
    let opened = run.step("switch", text, async |step| switch.switch(step).await).await?;
    record.store(&run.ctx.place)?;
    run.settle().map(|()| (done, opened - closed))
}

async fn afterwards(run: &Run<'_>, switch: &Switch<'_>, files: &Files) -> Res<()> {
    hook(run, switch, files, 2).await?;
    run.step("page", "asking for the first pages", async |_| {
        switch.check().await?;
        for page in &files.warm_up {
            let request = Request::get(&web::path_of(switch.layout(), page).unwrap_or_default());
            if !request.send(switch.layout().front(), PAGE_MAX).await.is_ok_and(|answer| answer.status < 400)
            {
                run.ctx.note(&format!("{page} of WARM_UP_PAGES gives an error"));
            }
        }
        Ok(())
    })
    .await
}

async fn back_up(run: &Run<'_>) -> Res<String> {
    run.step("backup", "making a backup", async |step| {
        let created =
            plait_backup::create::create(&Repository::open(&run.ctx.silent(), &Choice::default())?).await?;
        step.gives(&created.backup.id);
        Ok(created.backup.id)
    })
    .await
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
    let check = async {
        let tip = environment.tip()?;
        check_source(environment, &tip)?;
        if let Some((dir, true)) = environment.project.git.working_tree(&environment.name)? {
            environment
                .ctx
                .note(&format!("{} has uncommitted changes, which are not deployed", dir.display()));
        }
        Ok(tip)
    };
    operation::run(&environment.ctx, title(environment), check, async |run, tip| {
        commit(run, environment, &tip, options).await
    })
    .await
}

pub(crate) async fn commit(
    run: &Run<'_>,
    environment: &Environment<'_>,
    commit: &str,
    options: &Options,
) -> Res<Deployed> {
    let began = Instant::now();
    install(run, environment, build(run, environment, commit, options).await?, options, began).await
}

/// Checks that the environment takes a commit, and builds it. The environment stays as it is.
pub(crate) async fn build(
    run: &Run<'_>,
    environment: &Environment<'_>,
    commit: &str,
    options: &Options,
) -> Res<Build> {
    let (ctx, old) = (&environment.ctx, environment.own_site()?);
    Record::of(&ctx.place)?;
    if !environment.is_up().await {
        environment.may_start().await?;
    }
    let accepts = |files: &Files| {
        check_services(environment, old.as_ref().and_then(Site::cloud), &files.cloud, options)?;
        plait_site::tools::find(&ctx.place, &describe(environment, None, files, PathBuf::new())?)?;
        check::warnings(&ctx.place, files).iter().for_each(|it| ctx.note(&format!("{}: {}", it.at, it.text)));
        Ok(())
    };
    let built = run.step("build", format!("building {commit:.7}"), async |step| {
        build::build(environment, commit, step, accepts).await
    });
    built.await.map_err(|fail| fail.leaving(&format!("Nothing has changed on {}.", environment.name)))
}

/// Lets a build serve. The command began at `began`.
pub(crate) async fn install(
    run: &Run<'_>,
    environment: &Environment<'_>,
    build: Build,
    options: &Options,
    began: Instant,
) -> Res<Deployed> {
    let (ctx, name, Build { files, dir, is_reused }) = (&environment.ctx, &environment.name, build);
    let (place, commit, old) = (&ctx.place, &files.cloud.commit, environment.own_site()?);
    if let Some((site, before)) = old.as_ref().and_then(|site| Some((site, site.cloud()?))) {
        for mount in files.mounts.iter().filter(|mount| site.application.writable.contains(mount)) {
            let (mount, place, now) = (mount.display(), before.place_of(mount), files.cloud.place_of(mount));
            if place != now {
                let place = place.display();
                ctx.note(&format!("the mount {mount} has another source now; its old files stay in {place} of the shared files"));
            }
        }
    }
    environment.start_cluster(run).await?;
    let prepared = async {
        if old.is_none() {
            home::remove(&Site::path(place))?;
        }
        let wants_backup = old.is_some() && (options.backs_up || environment.tier.has_hourly_backups);
        let backup = if wants_backup { Some(back_up(run).await?) } else { None };
        Ok((backup, prepare(run, describe(environment, old.as_ref(), &files, dir)?).await?))
    };
    let (backup, switch) = prepared.await.map_err(|fail: Fail| match old {
        Some(_) => fail.leaving(&format!("Nothing has changed on {name}.")),
        None => fail,
    })?;
    let was_serving = old.is_some() && !plait_control::supervise::plan::read(place).is_empty();

    let attempt = Attempt { commit: commit.clone(), backup: backup.clone() };
    let Record { previous, mut failed, .. } = Record::of(place)?;
    failed.insert(commit.clone());
    // The same release again leaves the way back as it was.
    let replaced = old.clone().filter(|old| old.cloud().is_some_and(|cloud| cloud.tree != files.cloud.tree));
    let mut record = Record {
        failed: failed.clone(),
        unfinished: None,
        previous: replaced.map(|old| (old, attempt.clone())).or(previous.clone()),
    };
    let back = GoBack { site: old, record: Record { unfinished: Some(attempt), previous, failed } };
    let failed = |fail: Fail, way: &str| {
        event(place, "deploy_failed", commit, Some(("why", fail.what.clone())));
        let way = back.site.as_ref().map(|_| format!("{way}: plait deploy {name} --rollback"));
        Fail {
            next: [format!("try again: plait deploy {name}")]
                .into_iter()
                .chain(way)
                .chain(fail.next)
                .collect(),
            ..fail
        }
    };
    event(place, "deploy_begun", commit, None);
    let switched = held(run, &switch, &back, &record, hook(run, &switch, &files, 1)).await;
    let (hook_node, held) = switched.map_err(|fail| failed(fail, "see the way back"))?;
    event(place, "deployed", commit, Some(("held", plait_control::text::span(held))));

    let afterwards = afterwards(run, &switch, &files).await.and_then(|()| {
        record.failed.remove(commit);
        record.store(place)
    });
    let (url, tidied) = (switch.layout().url(), switch.tidy());
    drop(switch);
    let rest = async {
        build::tidy(ctx, environment.project).await?;
        environment.schedule_backups().await
    };
    afterwards.map_err(|fail| Fail { next: Vec::new(), ..fail }).and(tidied).and(rest.await).map_err(
        |fail| failed(fail.leaving(&format!("All nodes serve the new release {commit:.7}.")), "go back"),
    )?;
    Ok(Deployed {
        environment: name.clone(),
        cluster: place.name.clone(),
        commit: commit.clone(),
        url,
        is_build_reused: is_reused,
        hook_node,
        backup,
        held_s: was_serving.then_some(held.as_secs_f64()),
        took_s: began.elapsed().as_secs_f64(),
    })
}

/// Returns to the code before the last deploy. It runs no hook, and changes neither the data nor the branch.
pub async fn roll_back(environment: &Environment<'_>) -> Res<RolledBack> {
    let check = async { Ok((Record::of(&environment.ctx.place)?, environment.site()?)) };
    operation::run(&environment.ctx, title(environment), check, async |run, (record, present)| {
        go_to_previous(run, environment, record, present).await
    })
    .await
}

async fn go_to_previous(
    run: &Run<'_>,
    environment: &Environment<'_>,
    record: Record,
    present: Option<Site>,
) -> Res<RolledBack> {
    let (ctx, name) = (&environment.ctx, &environment.name);
    let none = || {
        Fail::state(
            format!("{name} has no release to return to"),
            "only the one before the last deploy is kept",
        )
        .next("undo the change in a new commit: git revert")
    };
    let present = present.ok_or_else(none)?;
    let (application, with, attempt, has_switched) =
        match (record.unfinished.clone(), record.previous.clone()) {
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
    environment.start_cluster(run).await?;
    let after = Record {
        unfinished: None,
        previous: record.previous.clone().filter(|_| !has_switched),
        failed: record.failed.clone(),
    };
    let back = GoBack { site: Some(present), record };
    held(run, &prepare(run, site).await?, &back, &after, async { Ok(()) }).await?;
    event(&ctx.place, "rolled_back", &commit, None);
    let mut backup = attempt.backup;
    if backup.is_some() {
        let all = Repository::open(ctx, &Choice::default())?.list().await?;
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
