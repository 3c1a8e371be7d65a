//! `plait site`: web servers, balancers and a CDN around the cluster, with an application on them.

mod drill;
mod scale;
mod status;

use super::up::seed::Seed;
use crate::cli::{Ctx, UpArgs};
use crate::say;
use clap::{Args, Subcommand};
use plait_control::fail::{Code, Fail, Res, nearest};
use plait_control::slot::Slot;
use plait_control::supervise::plan::{self, Program};
use plait_control::text::quoted;
use plait_site::description::{Mistake, Preset, Routing, Service, Site, Source};
use plait_site::layout::Layout;
use plait_site::{relay, up, variables, web};
use serde_json::json;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::sync::oneshot;

const PAGE_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Subcommand)]
pub enum SiteVerb {
    /// Start the site, and the cluster if it is down. Options that you leave out stay as they were
    Up(Box<SiteArgs>),
    /// Show the health of each unit, the routes, and the slowest SQL statements
    Status,
    /// Add or remove web nodes, which serve pages and hold no data, while the site serves
    Scale {
        /// Number of web nodes beside the three nodes, from 0 to 9
        #[arg(long, value_name = "N")]
        web: u8,
    },
    /// Ask for one page through the CDN, and say who has answered
    Get {
        #[arg(default_value = "/")]
        path: String,
    },
    /// Show the logs of the units
    Logs {
        /// A unit such as n1/php, a node, or a level such as php [default: all]
        unit: Option<String>,
        #[arg(long, short = 'n', default_value_t = 20)]
        lines: usize,
        /// Keep showing new lines
        #[arg(long, short)]
        follow: bool,
    },
    /// Run a command in a node's copy of the application, with its variables
    Exec {
        /// [default: the first one that runs]
        #[arg(long)]
        node: Option<Slot>,
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<OsString>,
    },
    /// Show the site's description and variables, or the generated files of a unit
    Config {
        /// A unit such as lb1, a node, or a level such as nginx
        unit: Option<String>,
    },
    /// Send visitors and buyers to the site while each unit and each node fails in turn
    Drill(Box<drill::DrillArgs>),
    /// Stop the site's programs; the cluster and all data stay
    Down,
    /// The unit that runs a node's cron jobs
    #[command(hide = true)]
    Cron { node: Slot },
    /// The unit that collects traces
    #[command(hide = true)]
    Traces,
    /// Run a unit's program, and pass only the owner's connections on to it
    #[command(hide = true)]
    Relay {
        routes: Vec<relay::Route>,
        #[arg(last = true, required = true)]
        command: Vec<OsString>,
    },
}

#[derive(Debug, Args)]
pub struct SiteArgs {
    /// Your own PHP application. It is copied, and never changed
    #[arg(long, value_name = "DIR", conflicts_with = "preset")]
    app: Option<PathBuf>,
    /// An application that comes with Plait [default: shop]
    #[arg(long)]
    preset: Option<Preset>,
    /// Optional services, as in search,queue
    #[arg(long, value_name = "SERVICE", value_delimiter = ',')]
    with: Vec<Service>,
    /// The application's directory that is served [default: pub, public, web, or its top]
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
    /// A shared, writable directory beside var, pub/media, pub/static and app/etc
    #[arg(long, value_name = "DIR")]
    writable: Vec<PathBuf>,
    /// A cron job, as in '*/5 * * * * php cron.php' or '@every 30s php cron.php'
    #[arg(long, value_name = "JOB")]
    cron: Vec<String>,
    /// A variable for the application
    #[arg(long, value_name = "NAME=VALUE")]
    env: Vec<String>,
    /// PHP workers on each node [default: 6]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=256))]
    workers: Option<u32>,
    /// The way to the database [default: local; pro for a project with MYSQL_USE_SLAVE_CONNECTION]
    #[arg(long)]
    routing: Option<Routing>,
    /// Send traces to this collector too, as in http://127.0.0.1:4318; implies --with monitoring
    #[arg(long, value_name = "URL")]
    otlp: Option<String>,
    /// Make a mistake on purpose, until the next `plait site up`
    #[arg(long = "unsafe", value_name = "MISTAKE", value_delimiter = ',')]
    mistakes: Vec<Mistake>,
    #[command(flatten)]
    cluster: UpArgs,
}

/// Ends the program at Ctrl-C, even in the middle of a long copy. No step of `plait site up` is harmed by that.
/// It does so only while the result is kept.
fn exit_on_interrupt(ctx: &Ctx) -> oneshot::Sender<()> {
    let (guard, released) = oneshot::channel();
    let (say, again, own) = (ctx.say, ctx.command("site up"), ctx.control());
    let wait = async move {
        let _ = own.cancelled_by_signals(own.unless_cancelled(async { Ok(released.await) })).await;
        if !own.is_cancelled() {
            return Ok(ExitCode::SUCCESS);
        }
        let fail =
            Fail::new(Code::Interrupted, "`plait site up` was interrupted", "a part of the site may run");
        say.failed(&fail.next(format!("go on: {again}")));
        std::process::exit(Code::Interrupted as i32)
    };
    std::thread::spawn(|| crate::cli::block_on(wait));
    guard
}

async fn start(ctx: &Ctx, args: SiteArgs) -> Res<()> {
    let SiteArgs { app, preset, with, root, writable, cron, env, workers, routing, otlp, mistakes, cluster } =
        args;
    let prepared = super::up::prepare(ctx, &cluster, Seed::default(), Vec::new()).await?;

    let interruptible = exit_on_interrupt(ctx);
    let source = app.map(Source::Directory).or(preset.map(Source::Preset));
    let options = up::Options {
        cluster: prepared.options.clone(),
        source,
        root,
        writable,
        cron,
        environment: env,
        workers,
        routing,
        with,
        otlp,
        mistakes,
    };
    status::started(ctx, up::up(&ctx.control(), &options).await?).await?;
    drop(interruptible);

    if prepared.is_foreground { prepared.in_foreground(ctx).await } else { Ok(()) }
}

/// The units that a name stands for: one unit, those of a node or of a level, or all.
fn units(ctx: &Ctx, name: Option<&str>) -> Res<Vec<Program>> {
    let mut all = plan::read(&ctx.place);
    if all.is_empty() {
        return Err(Fail::state("the site is down", "it has no units").next(ctx.command("site up")));
    }
    all.sort_by(|a, b| a.name.cmp(&b.name));
    let Some(name) = name else { return Ok(all) };
    let level = |unit: &str| unit.trim_end_matches(|c: char| c.is_ascii_digit()) == name;
    let fits = |unit: &&Program| {
        unit.name == name || level(&unit.name) || unit.name.split('/').any(|part| part == name)
    };
    let chosen: Vec<Program> = all.iter().filter(fits).cloned().collect();
    if chosen.is_empty() {
        let names: Vec<&str> = all.iter().map(|unit| unit.name.as_str()).collect();
        let next = nearest(name, names.clone())
            .map_or_else(|| "name one of them".into(), |near| format!("did you mean {near}?"));
        return Err(Fail::usage(
            format!("there is no unit '{name}'"),
            format!("the site has {}", names.join(", ")),
        )
        .next(next));
    }
    Ok(chosen)
}

fn config(ctx: &Ctx, unit: Option<&str>) -> Res<()> {
    let layout = Layout::load(&ctx.control())?;
    let read = |path: &PathBuf| std::fs::read_to_string(path).map_err(|e| Fail::file("read", path, &e));
    let (mut text, mut listed) = (String::new(), Vec::new());
    let head = |title: &str| format!("{}\n", ctx.say.strong(&format!("== {title}")));
    let variables = variables::of(&layout, Slot::ALL[0]);
    if unit.is_none() {
        let path = Site::path(&ctx.place);
        text += &(head(&path.display().to_string()) + &read(&path)? + "\n" + &head("the variables on n1"));
        text.extend(variables.iter().map(|(name, value)| format!("{name}={}\n", quoted(value))));
        text += &format!("\n{}", head("generated files"));
    }
    for program in if unit.is_some() { units(ctx, unit)? } else { plan::read(&ctx.place) } {
        let command = std::iter::once(program.program.display().to_string()).chain(program.arguments);
        let command = command.map(|word| quoted(&word)).collect::<Vec<_>>().join(" ");
        text.extend(unit.map(|_| head(&format!("{}: {command}", program.name))));
        let mut files = Vec::new();
        for path in plait_site::files_of(&layout, &program.name) {
            let (shown, content) = (path.display().to_string(), read(&path)?);
            text += &if unit.is_some() { head(&shown) + &content + "\n" } else { shown + "\n" };
            files.push(json!({ "path": path, "text": content }));
        }
        listed.push(json!({ "name": program.name, "command": command, "directory": program.directory, "files": files }));
    }
    ctx.say.result(
        "site-config",
        json!({ "site": layout.site, "variables": variables, "units": listed }),
        || text,
    );
    Ok(())
}

async fn get(ctx: &Ctx, typed: &str) -> Res<ExitCode> {
    let layout = Layout::load(&ctx.control())?;
    let (path, began) = (web::path_of(&layout, typed)?, std::time::Instant::now());
    let page = plait_control::http::Request::get(&path).send(layout.front(), ctx.patience(PAGE_MAX)).await;
    let page =
        page.map_err(|why| Fail::state("the site does not answer", why).next(ctx.command("site status")))?;
    let (took, cache, cdn, node) =
        (began.elapsed(), page.header("x-cache"), page.header("x-cdn"), page.header("x-served-by"));
    let source = match cache {
        "HIT" => format!("{cdn} has answered from its cache"),
        "STALE" => format!("{cdn} has answered with an old copy from its cache"),
        _ if node.is_empty() => "no node has answered".to_owned(),
        _ => format!("{node} has answered through {cdn}"),
    };
    let from_cdn = matches!(cache, "HIT" | "STALE");
    let document = json!({
        "path": path, "status": page.status, "cache": cache, "from_cdn": from_cdn, "cdn": cdn, "node": node,
        "bytes": page.body.len(), "took_s": took.as_secs_f64(),
    });
    ctx.say.result("site-get", document, || {
        let mark =
            if page.status < 400 { ctx.say.good(ctx.say.tick()) } else { ctx.say.bad(ctx.say.cross()) };
        format!("{mark} {path}: status {} after {}; {source}.", page.status, say::span(took))
    });
    Ok(if page.status < 400 { ExitCode::SUCCESS } else { ExitCode::from(Code::Invalid as u8) })
}

async fn exec(ctx: &Ctx, node: Option<Slot>, words: &[OsString]) -> Res<()> {
    let layout = Layout::load(&ctx.control())?;
    let first = up::running_node(&ctx.control()).await?;
    // `plait site exec n2 -- php …` names the node as `plait sql n2` does.
    let named = words[0]
        .to_str()
        .filter(|word| word.starts_with('n') && words.len() > 1)
        .and_then(|word| word.parse().ok());
    let words = &words[usize::from(named.is_some())..];
    let words = words.strip_prefix(&["--".into()]).filter(|rest| !rest.is_empty()).unwrap_or(words);
    let slot = node.or(named).unwrap_or(first);
    let program = PathBuf::from(&words[0]);
    let program = if program.components().count() > 1 { layout.code(slot).join(program) } else { program };
    let error = up::command(&layout, slot, &program).args(&words[1..]).exec();
    Err(Fail::usage(format!("can't run {}", program.display()), error.to_string())
        .next("for example: plait site exec -- php -v"))
}

pub async fn run(ctx: &Ctx, verb: SiteVerb) -> Res<ExitCode> {
    match verb {
        SiteVerb::Up(args) => start(ctx, *args).await?,
        SiteVerb::Status => status::run(ctx).await?,
        SiteVerb::Scale { web } => scale::run(ctx, web).await?,
        SiteVerb::Get { path } => return get(ctx, &path).await,
        SiteVerb::Logs { unit, lines, follow } => {
            let units = units(ctx, unit.as_deref())?;
            let names: Vec<&str> = units.iter().map(|unit| unit.name.as_str()).collect();
            super::logs::show(ctx, &names, lines, follow).await?
        }
        SiteVerb::Exec { node, command } => exec(ctx, node, &command).await?,
        SiteVerb::Config { unit } => config(ctx, unit.as_deref())?,
        SiteVerb::Drill(args) => return drill::run(ctx, *args).await,
        SiteVerb::Down => {
            let ended = up::down(&ctx.control()).await?;
            ctx.say.result("site-down", json!({ "ended": ended }), || {
                format!(
                    "The site is down. Its data stays in the cluster; {} starts it again.",
                    ctx.command("site up")
                )
            })
        }
        SiteVerb::Cron { node } => plait_site::cron::serve(&Layout::load(&ctx.control())?, node).await?,
        SiteVerb::Relay { routes, command } => return relay::run(routes, &command[0], &command[1..]).await,
        SiteVerb::Traces => plait_site::traces::serve(&Layout::load(&ctx.control())?).await?,
    }
    Ok(ExitCode::SUCCESS)
}
