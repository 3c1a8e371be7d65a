//! `plait site up` and `plait site down`.
//!
//! Everything that can be checked beforehand is: the options, the application, the programs. A site that runs already is
//! changed only where its description has changed.

use crate::code::Listing;
use crate::description::{self, Application, Kind, Mistake, Routing, Service, Site, Source};
use crate::layout::{Host, Layout, USUAL_SQL_PORT, port};
use crate::level::{Planner, Unit};
use crate::status::{self, Status, balance};
use crate::tools::{self, Tools};
use crate::{cache, preset, scale, seed, variables};
use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::home::{self, Lock};
use plait_control::http::Request;
use plait_control::ops::{down, unit, up};
use plait_control::real::{self, choice::Choice};
use plait_control::slot::Slot;
use plait_control::supervise::Role;
use plait_control::supervise::plan::{self, Program};
use plait_control::supervise::talk::{self, NodeState, UnitView};
use plait_control::{events, tail, text};
use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Longest wait for the first page. Magento compiles much of itself for it.
const FIRST_PAGE_MAX: Duration = Duration::from_secs(300);
/// Longest time between the end of a killed node's units and its own.
const NODE_END_MAX: Duration = Duration::from_secs(1);
/// Longest wait for the gateways to find the services.
const REACHABLE_MAX: Duration = Duration::from_secs(30);
const LOG_LINES: usize = 6;

/// The options of `plait site up`. One that is `None` or empty keeps its value of the last time. A new `source` begins
/// with none of the old application's options, and `mistakes` are never kept.
#[derive(Debug, Default, Clone)]
pub struct Options {
    pub cluster: up::Options,
    pub source: Option<Source>,
    pub root: Option<PathBuf>,
    pub writable: Vec<PathBuf>,
    pub cron: Vec<String>,
    /// Variables, as `NAME=VALUE`.
    pub environment: Vec<String>,
    pub workers: Option<u32>,
    pub routing: Option<Routing>,
    pub with: Vec<Service>,
    pub otlp: Option<String>,
    pub mistakes: Vec<Mistake>,
}

fn variable(text: &str) -> Res<(String, String)> {
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    match text.split_once('=') {
        Some((name, value)) if is_name(name) => Ok((name.to_owned(), value.to_owned())),
        _ => Err(Fail::usage(
            format!("'{text}' is no variable"),
            "its name has letters, digits and _, and = follows it",
        )
        .next("for example: --env APP_ENV=staging")),
    }
}

fn describe(mut site: Site, options: &Options) -> Res<Site> {
    let Options { source, root, writable, cron, environment, with, .. } = options;
    let has_lists = [writable.len(), cron.len(), environment.len(), with.len()] != [0; 4];
    if let Some(cloud) = site.cloud().filter(|_| source.is_some() || root.is_some() || has_lists) {
        let what =
            format!("this site is the environment {} of the project {}", cloud.environment, cloud.project);
        return Err(Fail::usage(what, "the project's files describe it")
            .next("change them, commit, and run: plait deploy"));
    }
    if let Some(source) = &options.source {
        site.application = Application::of(source.clone());
    }
    let application = &mut site.application;
    if let Source::Directory(dir) = &mut application.source {
        let real = dir.canonicalize().and_then(|real| real.read_dir().map(|_| real));
        *dir = real.map_err(|e| {
            Fail::usage(format!("can't read the application in {}", dir.display()), e.to_string())
                .next("name its directory: --app DIR")
                .next("take the demonstration: --preset shop")
        })?;
    } else if options.root.is_some() {
        return Err(Fail::usage("--root is only for --app", "a preset knows its own").next("leave it out"));
    }
    if let Some(root) = &options.root {
        application.root = Some(description::inside(root, "--root")?);
    }
    if !options.writable.is_empty() {
        application.writable =
            options.writable.iter().map(|dir| description::inside(dir, "--writable")).collect::<Res<_>>()?;
    }
    if !options.cron.is_empty() {
        application.cron.clone_from(&options.cron);
    }
    application
        .environment
        .extend(options.environment.iter().map(|text| variable(text)).collect::<Res<Vec<_>>>()?);
    application.served().and(application.jobs())?;
    if !options.with.is_empty() {
        site.with = options.with.iter().copied().filter(|service| *service != Service::None).collect();
        site.otlp = None;
    }
    if let Some(address) = &options.otlp {
        crate::traces::collector(address)?;
        site.with.insert(Service::Monitoring);
        site.otlp = Some(address.clone());
    }
    site.workers = options.workers.unwrap_or(site.workers);
    site.routing = options.routing.or(site.routing);
    site.mistakes = options.mistakes.iter().copied().collect();
    Ok(site)
}

/// Takes the lock which ensures that only one command changes the site at a time.
pub(crate) fn only_me(ctx: &Context) -> Res<Lock> {
    home::make_dir(&ctx.place.site())?;
    Lock::take(&ctx.place.site().join("lock"), ctx.patience(down::BUSY_MAX))?.ok_or_else(|| {
        Fail::timeout("another command changes the site", "it has not finished")
            .next("wait for it, or end it with Ctrl-C")
    })
}

/// A site that serves.
pub struct Up {
    pub status: Status,
    pub took: Duration,
    /// The address of the console, with its token.
    pub console: Option<String>,
}

pub async fn up(ctx: &Context, options: &Options) -> Res<Up> {
    if !plait_system::IS_LINUX {
        let why = "it mounts the shared files, and listens on several loopback addresses";
        return Err(Fail::unfit("a site needs Linux", why).next(plait_system::USE_LINUX));
    }

    let (began, place) = (Instant::now(), &ctx.place);
    let site = describe(Site::load(place)?.map_or_else(Site::new, Ok)?, options)?;
    if place.dir().to_str().is_none_or(|dir| dir.contains(':')) {
        let why = "PHP takes a colon in a path for a separator, and the path must be UTF-8";
        return Err(Fail::usage(format!("a site can't run in {}", place.dir().display()), why)
            .next("choose another directory: --data-dir DIR"));
    }
    let step = ctx.step("programs", "looking for the programs");
    let tools = tools::find(place, &site)?;
    let listing = Listing::of(&site.application, place)?;
    step.done("");

    let step = ctx.step("cluster", "starting the cluster");
    let cluster = up::up(&ctx.silent(), &cluster_options(ctx, &site, &options.cluster), None).await?;
    let mount = cluster.files.map_err(|why| {
        Fail::unfit("the site needs the shared files, and they are not mounted", why)
            .next(ctx.command("doctor"))
    })?;
    step.done(if cluster.already { "it was up" } else { "" });
    cluster.out.inspect(|fail| ctx.note(&format!("{}: {}", fail.what, fail.why)));

    let _only = only_me(ctx)?;
    // Another command may have made the site meanwhile, and with it the password.
    let mut layout = Layout::new(place, describe(Site::load(place)?.unwrap_or(site), options)?)?;
    check_addresses(&Planner { layout: &layout, tools: &tools, code: "" }.units()?, &plan::read(place))?;
    cache::arrange(ctx, &mut layout).await?;
    layout.site.save(place)?;
    let step = ctx.step("code", format!("copying {}", layout.site.application.title()));
    let code = listing.install(&layout, &step)?;
    let kept = seed::seed(&listing, place, mount.as_ref(), true, &step)?;
    step.done("");
    listing.notes().iter().for_each(|note| ctx.note(note));
    seed::report(ctx, &kept);

    let step = ctx.step("units", "starting the programs");
    let units = Planner { layout: &layout, tools: &tools, code: &code }.units()?;
    let programs: Vec<Program> = units.into_iter().map(Unit::write).collect::<Res<_>>()?;
    if layout.site.cloud().is_some() {
        // A deploy that was killed may have left it closed.
        crate::release::open_gate(place)?;
    }
    if let Err(fail) = start(ctx, &programs, |late| step.now(late)).await {
        unit::follow(ctx, &[]).await?;
        return Err(fail);
    }
    services_reachable(ctx, &layout).await?;
    scale::admit(ctx, &layout).await?;
    step.done(&text::counted(programs.len() as u64, "unit"));
    let application = vec![("application", layout.site.application.title())];
    events::write(place, "site_up", "cluster", application)
        .map_err(|e| Fail::file("write", &place.events(), &e))?;

    let step = ctx.step("page", "asking for the first page");
    let slot = running_node(ctx).await?;
    install(ctx, &layout, &tools, slot)?;
    first_page(ctx, &layout, slot).await?;
    let status = status::whole(ctx, &layout).await?;
    step.done("");
    Ok(Up { status, took: began.elapsed(), console: cluster.console.ok() })
}

/// Magento runs only on the versions of MySQL that it lists, and 2.4.7 lacks 8.4. A version that the user has chosen stays.
fn cluster_options(ctx: &Context, site: &Site, given: &up::Options) -> up::Options {
    const KEY: &str = "sql.version";
    let stored = Cluster::load(&ctx.place).ok();
    let flags = || given.set.iter().filter_map(|flag| flag.split_once('='));

    let is_chosen = flags().any(|(key, _)| key.trim() == KEY)
        || given.unset.iter().any(|key| key == KEY)
        || stored.as_ref().is_some_and(|cluster| cluster.rest.contains_key(KEY));
    let services = Choice::take(&mut given.set.clone()).ok().and_then(|choice| choice.services);
    let real = services.or(stored.map(|cluster| cluster.real())).unwrap_or_default();

    let mut options = given.clone();
    if site.application.kind() == Kind::Magento && !is_chosen && !real.contains(&real::Service::Sql) {
        options.set.push(format!("{KEY}=8.0.42"));
    }
    options
}

/// Fails if an address is taken that no program of the site has now.
pub(crate) fn check_addresses(units: &[Unit], running: &[Program]) -> Res<()> {
    for Unit { program, .. } in units {
        let is_new = |address: &&_| !running.iter().any(|program| program.listens.contains(address));
        for address in program.listens.iter().filter(is_new) {
            let free = plait_control::ports::check_free(*address, &program.name);
            free.map_err(|fail| match address.port() {
                USUAL_SQL_PORT => {
                    Fail { why: fail.why + "; ece-tools knows no other port", next: Vec::new(), ..fail }
                        .next("stop the MySQL server that has this port, or let it listen on 127.0.0.1 alone")
                }
                _ => fail,
            })?;
        }
    }
    Ok(())
}

pub(crate) async fn start(ctx: &Context, programs: &[Program], late: impl Fn(&str)) -> Res<()> {
    unit::follow(ctx, programs).await?;
    let running = async || -> Res<Vec<Slot>> {
        let nodes = talk::view(&ctx.place).await?.nodes.into_iter();
        Ok(nodes.filter(|node| node.state == NodeState::Running).map(|node| node.slot).collect())
    };
    loop {
        let before = running().await?;
        let ready =
            unit::ready(ctx, |unit| unit.owner.is_none_or(|slot| before.contains(&slot)), &late).await;
        // A node that fails meanwhile takes its units along. They end first, and the node a moment later.
        if ready.is_ok() || !ctx.until_true(NODE_END_MAX, async || Ok(running().await? != before)).await? {
            return ready;
        }
    }
}

/// Waits until the gateways reach each running service. A gateway notices a started service up to a second late.
pub(crate) async fn services_reachable(ctx: &Context, layout: &Layout) -> Res<()> {
    let look = async || {
        let units = talk::units(&ctx.place).await?;
        let seen = balance::seen(layout, &units).await;
        let is_late = |unit: &UnitView| {
            matches!(unit.role, Role::Proxy | Role::Search | Role::Queue)
                && unit.state == NodeState::Running
                && seen.get(&unit.name).is_some_and(|seen| !seen.is_up)
        };
        Ok(units.into_iter().find(is_late).map_or(Ok(()), |late| Err(late.name)))
    };

    if let Err(late) = ctx.until(REACHABLE_MAX, look).await? {
        let logs = ctx.command(&format!("site logs {late}"));
        ctx.note(&format!("a gateway does not reach {late} yet; see {logs}"));
    }
    Ok(())
}

/// The first node that runs. Installers expect the first generated id to be 1, which it is only on n1.
pub async fn running_node(ctx: &Context) -> Res<Slot> {
    let nodes = talk::view(&ctx.place).await?.nodes;
    let first = nodes.iter().find(|node| node.state == NodeState::Running).map(|node| node.slot);
    first.ok_or_else(|| Fail::state("no node runs", "all three are down or paused").next(ctx.command("up")))
}

/// A command that runs in a node's copy of the application, with that node's variables.
pub fn command(layout: &Layout, slot: Slot, program: impl AsRef<OsStr>) -> Command {
    let mut command = match variables::launcher(layout) {
        Some(words) => {
            let mut shell = Command::new("/bin/sh");
            shell.args(words).arg(program);
            shell
        }
        None => Command::new(program),
    };
    at_home_in(&mut command, &layout.code(slot));
    // Without the user's home, a `plait` that it starts would not find the clusters.
    command.env("PLAIT_HOME", &layout.place.home).envs(variables::of(layout, slot));

    if layout.site.cloud().is_some() && layout.site.application.kind() == Kind::Magento {
        let of_project = command.get_envs().find(|(name, _)| *name == "PATH").and_then(|(_, path)| path);
        let path = of_project.map(OsString::from).or_else(|| std::env::var_os("PATH")).unwrap_or_default();
        let own = layout.unit_dir(&format!("{slot}/php")).join("bin");
        command.env("PATH", [own.as_os_str(), &path].join(OsStr::new(":")));
    }
    command
}

/// Makes `dir` the working directory and the home of a command, as the application's directory is in the cloud. So a bare
/// `cd` or `~` never leads to the user's own files, and `git` never finds the user's repository.
pub fn at_home_in(command: &mut Command, dir: &std::path::Path) {
    command.current_dir(dir).env("PWD", dir).env("HOME", dir).env_remove("OLDPWD").env_remove("CDPATH");
    for kind in ["CACHE", "CONFIG", "DATA", "STATE"] {
        command.env_remove(format!("XDG_{kind}_HOME"));
    }

    // A hook of Git that runs `plait` has these set for its repository. And the clusters may be inside a repository.
    for name in ["DIR", "WORK_TREE", "INDEX_FILE", "COMMON_DIR", "OBJECT_DIRECTORY", "PREFIX"] {
        command.env_remove(format!("GIT_{name}"));
    }
    command.env("GIT_CEILING_DIRECTORIES", dir.parent().unwrap_or(dir));
}

fn install(ctx: &Context, layout: &Layout, tools: &Tools, slot: Slot) -> Res<()> {
    let Some(script) = preset::installer(layout.site.application.kind()) else { return Ok(()) };
    let ran = command(layout, slot, &tools["php"]).arg(script).stdin(Stdio::null()).output();
    let ran = ran.map_err(|e| Fail::unfit("can't start PHP", e.to_string()))?;
    if ran.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&[ran.stderr, ran.stdout].concat()).into_owned();
    let why = said.lines().take(LOG_LINES).collect::<Vec<_>>().join("\n");
    Err(Fail::state(format!("{} was not installed", layout.site.application.title()), why)
        .next(format!("see whether the cluster serves: {}", ctx.command("status")))
        .next(format!("try again: {}", ctx.command("site up"))))
}

/// Asks one node directly, so that the CDN neither hides an error nor repeats the request.
pub(crate) async fn first_page(ctx: &Context, layout: &Layout, slot: Slot) -> Res<()> {
    let request = Request::get("/").with("host", layout.front());
    let what = match request.send(layout.at(Host::Node(slot), port::HTTP), ctx.patience(FIRST_PAGE_MAX)).await
    {
        Ok(page) if page.status < 500 && page.header("x-plait-no-php").is_empty() => return Ok(()),
        Ok(page) => format!("the application answers {} with the status {}", layout.url(), page.status),
        Err(why) => format!("the application does not answer {}: {why}", layout.url()),
    };
    let log = tail::tail(&layout.place.log(&format!("{slot}/php")), LOG_LINES);
    Err(Fail::new(Code::Invalid, what, format!("PHP's log ends with:\n{log}"))
        .next(format!("correct it, then again: {}", ctx.command("site up")))
        .next(format!("the site stays up, so that you can look inside: {} site exec -- sh", ctx.program())))
}

/// Ends the site's programs. The cluster, its data and the description stay. Returns the number of programs.
pub async fn down(ctx: &Context) -> Res<usize> {
    if !ctx.place.exists() {
        return Err(ctx.place.missing());
    }
    let _only = only_me(ctx)?;
    let count = plan::read(&ctx.place).len();
    if count > 0 && talk::view(&ctx.place).await.is_ok() {
        unit::follow(ctx, &[]).await?;
        let place = &ctx.place;
        events::write(place, "site_down", "cluster", Vec::new())
            .map_err(|e| Fail::file("write", &place.events(), &e))?;
    } else if count > 0 {
        // Neither a supervisor nor a node is left, so this ends only the site.
        down::end(&ctx.place).await?;
    }
    Ok(count)
}
