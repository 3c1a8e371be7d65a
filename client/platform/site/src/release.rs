//! The steps with which a running site goes from one release of a project to another.
//!
//! Each release has a directory of its own. The description names the present one, and all programs are planned from the
//! description. So one saved file switches all nodes, and a node that was down starts with the same release.
//! Invariant: while the programs of two releases may run, the balancers' gate is closed, and no request is behind it.

use crate::code::Listing;
use crate::description::Site;
use crate::layout::{Host, Layout, port};
use crate::level::{Planner, Unit};
use crate::status::balance;
use crate::tools::{self, Tools};
use crate::{cache, seed, up};
use plait_control::account;
use plait_control::context::{Context, Step};
use plait_control::fail::{Code, Fail, Res};
use plait_control::health::States;
use plait_control::home::{self, Lock, Place};
use plait_control::http::Request;
use plait_control::ops::unit;
use plait_control::slot::Slot;
use plait_control::supervise::Role;
use plait_control::supervise::plan::{self, Program};
use plait_control::supervise::talk::{self, NodeState};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// Longest wait for the requests that have passed the gate, at a timing scale of 1. Slower ones may be cut off.
const FINISH_MAX: Duration = Duration::from_secs(30);
/// Longest wait for a node that serves, and for the balancers to find one.
const SERVING_MAX: Duration = Duration::from_secs(30);
const ASK_MAX: Duration = Duration::from_millis(500);
/// Time in which a request that has just passed the gate shows in a balancer's statistics.
const PASSING: Duration = Duration::from_millis(10);

/// The directory with the nodes' copies of a release.
pub fn dir(place: &Place, tree: &str) -> PathBuf {
    place.site().join("releases").join(format!("{tree:.12}"))
}

/// True for a path that [`dir`] gives, and for its unfinished copies.
fn is_release(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let tree = name.strip_suffix(".next").or(name.strip_suffix(".old")).unwrap_or(name);
    tree.len() == 12 && tree.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn gate(place: &Place) -> PathBuf {
    place.site().join("gate")
}

pub(crate) fn is_open(place: &Place) -> bool {
    gate(place).is_symlink()
}

pub(crate) fn open_gate(place: &Place) -> Res<()> {
    match is_open(place) {
        true => Ok(()),
        false => symlink("units", gate(place)).map_err(|e| Fail::file("make", &gate(place), &e)),
    }
}

/// Waits for a node that serves and has the files mounted, and returns the first one.
pub async fn serving_node(ctx: &Context) -> Res<Slot> {
    let look = async || {
        let states = States::of(&ctx.place).await?;
        let obstacle = |slot: Slot| {
            let account = &states.accounts[slot.at()];
            let unmounted = states.services.files.mount(&ctx.place, &states, slot).err();
            unmounted
                .or_else(|| states.obstacle(slot, None))
                .or_else(|| (!account.serves()).then(|| account.why_not()))
        };
        let first = Slot::ALL.into_iter().find(|slot| obstacle(*slot).is_none());
        Ok(first.ok_or_else(|| obstacle(Slot::ALL[0]).unwrap_or_default()))
    };
    ctx.until(ctx.patience(SERVING_MAX), look).await?.map_err(|why| {
        Fail::state("no node serves with its files mounted", format!("n1: {why}")).next(ctx.command("status"))
    })
}

/// Waits until all running balancers meet a condition on each row of their statistics. False if that takes too long.
async fn balancers(
    ctx: &Context,
    layout: &Layout,
    patience: Duration,
    holds: impl Fn(&[&str]) -> bool,
) -> Res<bool> {
    let look = async || {
        let mut all = Vec::new();
        for unit in talk::units(&ctx.place).await? {
            if unit.role == Role::Balancer && unit.state == NodeState::Running {
                all.push(balance::ask(layout, &unit.name, "show stat").await);
            }
        }
        // The manual of HAProxy, section 9.1, fixes the order of the columns.
        let rows = all.iter().flat_map(|text| text.lines()).map(|line| line.split(',').collect::<Vec<_>>());
        Ok(!all.contains(&String::new()) && rows.filter(|row| row.len() > 17).all(|row| holds(&row)))
    };
    tokio::time::sleep(PASSING).await;
    ctx.until_true(patience, look).await
}

/// True for the units that run the application by themselves, without a request.
fn is_background(program: &Program) -> bool {
    matches!(program.role, Role::Cron | Role::Worker)
}

/// A description with its programs and its files.
struct Release {
    layout: Layout,
    tools: Tools,
    listing: Listing,
}

impl Release {
    fn of(place: &Place, site: Site) -> Res<Release> {
        let (tools, listing) = (tools::find(place, &site)?, Listing::of(&site.application, place)?);
        Ok(Release { layout: Layout::new(place, site)?, tools, listing })
    }

    fn plan<T>(&self, work: impl FnOnce(&Planner<'_>) -> Res<T>) -> Res<T> {
        work(&Planner { layout: &self.layout, tools: &self.tools, code: &self.layout.code_digest() })
    }

    fn programs(&self) -> Res<Vec<Program>> {
        // A release that Plait 5a30c59 has installed lacks these files.
        crate::ini::write(&self.layout)?;
        self.plan(|planner| planner.units())?.into_iter().map(Unit::write).collect()
    }

    /// Copies the release's shared files through a node that serves. If that node fails, another one is used.
    async fn seed(&self, ctx: &Context, replaces: bool, step: &Step<'_>) -> Res<()> {
        let through = |slot| seed::seed(&self.listing, &ctx.place, &ctx.place.mount(slot), replaces, step);
        let kept = match through(serving_node(ctx).await?) {
            Err(_) => through(serving_node(ctx).await?)?,
            Ok(kept) => kept,
        };

        // A deploy copies twice, and the second time meets these files again.
        if replaces {
            seed::report(ctx, &kept);
        }
        Ok(())
    }

    /// Runs the programs of a release, empties the CDN, opens the gate, and then starts the cron jobs and the workers.
    /// Returns the time at which the gate was opened.
    async fn serve(&self, ctx: &Context, step: &Step<'_>) -> Res<Instant> {
        let (layout, all) = (&self.layout, self.programs()?);
        let serving: Vec<Program> = all.iter().filter(|program| !is_background(program)).cloned().collect();
        up::start(ctx, &serving, |late| step.now(late)).await?;
        for copy in layout.cdns() {
            let purge = Request::get("/.plait/purge").with("fastly-key", &layout.site.password);
            // A point that is down comes back empty.
            let _ = purge.send(layout.at(Host::Cdn(*copy), port::HTTP), layout.scaled(ASK_MAX)).await;
        }
        // The checks that have failed during the restart must not take a node out after the gate has opened.
        let units = talk::units(&ctx.place).await?;
        let runs = |name: String| units.iter().any(|it| it.name == name && it.state == NodeState::Running);
        for machine in layout.machines() {
            if machine.units().into_iter().all(runs) {
                balance::ask(layout, &format!("{machine}/gateway"), "set server web/nginx health up").await;
            }
        }
        // A server that is about to go out has a state such as `UP 1/2`.
        let is_steady =
            |row: &[&str]| if row[1] == "BACKEND" { row[17] == "UP" } else { !row[17].contains('/') };
        balancers(ctx, layout, SERVING_MAX, |row| row[0] != "alive" || is_steady(row)).await?;
        open_gate(&ctx.place)?;
        let opened = Instant::now();
        unit::follow(ctx, &all).await?;
        // The network may have checked a new balancer or a new point of the CDN before it listened.
        let is_reached = async || {
            let units = talk::units(&ctx.place).await?;
            let seen = balance::seen(layout, &units).await;
            let in_front = units.iter().filter(|unit| matches!(unit.role, Role::Balancer | Role::Cdn));
            let mut running = in_front.filter(|unit| unit.state == NodeState::Running);
            Ok(running.all(|unit| seen.get(&unit.name).is_some_and(|it| it.is_up)))
        };
        ctx.until_true(SERVING_MAX, is_reached).await.map(|_| opened)
    }
}

/// Lets a release serve again, whichever step a [`Switch`] has reached. Without one, it ends the site's programs.
pub async fn go_back(ctx: &Context, old: Option<Site>) -> Res<()> {
    let (_only, place) = (up::only_me(ctx)?, &ctx.place);
    old.as_ref().map_or_else(|| home::remove(&Site::path(place)), |old| old.save(place))?;
    if talk::view(place).await.is_err_and(|fail| fail == talk::down(place)) {
        return Ok(());
    }
    let Some(old) = old else { return unit::follow(ctx, &[]).await };
    let step = ctx.step("back", format!("going on with {}", old.application.title()));
    let serve = async {
        let old = Release::of(place, old)?;
        // Without a node that serves, the files can't be put back. The next deploy or `plait site up` does it.
        if account::all(place, ASK_MAX).await.iter().any(|account| account.serves()) {
            old.seed(ctx, true, &step).await.unwrap_or_else(|fail| ctx.note(&fail.to_string()));
        }
        old.serve(ctx, &step).await
    };
    // Even if a program does not start, no request stays held.
    serve.await.or_else(|fail| open_gate(place).and(Err(fail)))?;
    step.done("");
    Ok(())
}

/// While this exists, no other command changes the site.
pub struct Switch<'a> {
    ctx: &'a Context,
    new: Release,
    /// `None` before the first release.
    old: Option<Site>,
    _only: Lock,
}

impl<'a> Switch<'a> {
    /// Gives each node its copy of the release, and checks all that can be checked. Visitors notice nothing.
    pub async fn prepare(ctx: &'a Context, site: Site, step: &Step<'_>) -> Res<Switch<'a>> {
        let _only = up::only_me(ctx)?;
        let (old, mut new) = (Site::load(&ctx.place)?, Release::of(&ctx.place, site)?);
        new.listing.notes().iter().for_each(|note| ctx.note(note));
        new.listing.install(&new.layout, step)?;
        up::check_addresses(&new.plan(|planner| planner.units())?, &plan::read(&ctx.place))?;
        let nginx = new.plan(|planner| planner.trial_of_nginx())?.write()?;
        let tried = Command::new(&nginx.program)
            .args(&nginx.arguments)
            .args(["-t", "-q"])
            .current_dir(&nginx.directory)
            .output();
        let tried = tried.map_err(|e| Fail::unfit("can't run NGINX", e.to_string()))?;
        if !tried.status.success() {
            let said = String::from_utf8_lossy(&tried.stderr);
            // An old NGINX first complains about the system's log.
            let first = said.lines().find(|line| !line.contains("could not open error log file"));
            let why = first.map(|line| line.split_once(": ").map_or(line, |(_, rest)| rest));
            return Err(Fail::usage(
                "NGINX refuses the project's locations or routes",
                why.unwrap_or_default(),
            )
            .next(format!("see what it was given: {}", nginx.directory.join("nginx.conf").display())));
        }
        cache::arrange(ctx, &mut new.layout).await?;
        new.seed(ctx, false, step).await?;
        Ok(Switch { ctx, new, old, _only })
    }

    pub fn layout(&self) -> &Layout {
        &self.new.layout
    }

    /// Each mount is a link in the node's copy. If a hook has removed or replaced one, this restores the link and fails.
    /// Otherwise that node would serve other files than the rest. The read-only modes don't stop a hook that runs as root.
    pub fn check_mounts(&self, slot: Slot) -> Res<()> {
        let (place, mut changed) = (&self.ctx.place, Vec::new());
        // The files that an earlier hook has left stay too.
        let mut numbered = (1..).map(|number| place.site().join(format!("left-by-hook/{number}")));
        let aside =
            numbered.find(|dir| dir.symlink_metadata().is_err()).expect("there are numbers without end");

        for (dir, on_mount) in &self.new.listing.shared {
            let (link, target) = (self.layout().code(slot).join(dir), place.mount(slot).join(on_mount));
            if link.read_link().is_ok_and(|it| it == target) {
                continue;
            }
            let kept = aside.join(dir);
            home::make_dir(kept.parent().unwrap_or(&aside))?;
            let moved = if link.symlink_metadata().is_ok() { std::fs::rename(&link, &kept) } else { Ok(()) };
            moved.and_then(|()| symlink(target, &link)).map_err(|e| Fail::file("make", &link, &e))?;
            changed.push(dir.display().to_string());
        }
        if changed.is_empty() {
            return Ok(());
        }
        let why = format!(
            "a mount is a link to the shared files; the link is restored, and any files that replaced it are in {}",
            aside.display()
        );
        Err(Fail::new(Code::Invalid, format!("a hook has removed the mount {}", changed.join(", ")), why)
            .next(format!("let the hook remove only the contents: rm -rf {}/*", changed[0])))
    }

    /// Stops the cron jobs and the workers, closes the gate, and makes the release's services and shared files ready for a
    /// hook. Returns the time at which the gate was closed.
    pub async fn hold(&self, step: &Step<'_>) -> Res<Instant> {
        let (ctx, patience) = (self.ctx, self.layout().scaled(FINISH_MAX));
        let mut running = plan::read(&ctx.place);
        running.retain(|program| !is_background(program));
        if !running.is_empty() {
            unit::follow(ctx, &running).await?;
        }
        let began = Instant::now();
        home::remove(&gate(&ctx.place))?;
        let is_idle =
            |row: &[&str]| !(row[0].starts_with("reads") || row[0].starts_with("writes")) || row[4] == "0";
        if !balancers(ctx, self.layout(), patience, is_idle).await? {
            ctx.note(&format!("requests that have run for {} s may be cut off", patience.as_secs()));
        }
        let with = &self.layout().site.with;
        let kind = self.layout().site.application.kind();
        let has_services = |old: &Site| with.is_subset(&old.with) && old.application.kind() == kind;
        if running.is_empty() || !self.old.as_ref().is_some_and(has_services) {
            let mut programs = self.new.programs()?;
            programs.retain(|program| !is_background(program));
            up::start(ctx, &programs, |late| step.now(late)).await?;
            up::services_reachable(ctx, self.layout()).await?;
        }
        self.new.seed(ctx, true, step).await?;
        Ok(began)
    }

    /// Makes the new release the present one. Returns the time at which requests went on.
    pub async fn switch(&self, step: &Step<'_>) -> Res<Instant> {
        self.layout().site.save(&self.ctx.place)?;
        self.new.serve(self.ctx, step).await
    }

    /// Fails if the application answers its first page with an error.
    pub async fn check(&self) -> Res<()> {
        let slot = serving_node(self.ctx).await?;
        match up::first_page(self.ctx, self.layout(), slot).await {
            Err(_) => up::first_page(self.ctx, self.layout(), serving_node(self.ctx).await?).await,
            done => done,
        }
    }

    /// Removes the copies of all releases but the present one and the one before.
    pub fn tidy(&self) -> Res<()> {
        let cloud = self.layout().site.cloud().into_iter();
        let trees = cloud.flat_map(|cloud| [&cloud.tree].into_iter().chain(&cloud.tree_before));
        let kept: Vec<PathBuf> = trees.map(|tree| dir(&self.ctx.place, tree)).collect();
        let all = std::fs::read_dir(self.ctx.place.site().join("releases")).into_iter().flatten().flatten();
        all.map(|entry| entry.path())
            .filter(|path| is_release(path) && !kept.contains(path))
            .try_for_each(|path| home::remove_tree(&path))
    }
}
