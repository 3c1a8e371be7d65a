//! Parses the command line of `plait-node`, runs the node, and returns its exit code.

use crate::clock::{Clock, Kernel};
use crate::config::{Config, KNOBS};
use crate::debug;
use crate::disk::checkpoints::{Bounds, SledCheckpoints};
use crate::disk::contents::Packs;
use crate::disk::file::{FileDisk, Mode};
use crate::disk::space::SharedDisk;
use crate::disk::{Checkpoints, Contents, Files, Report};
use crate::drive::{Probe, of_this_process, run_node};
use crate::exit::Exit;
use crate::inbox::{Control, Doors};
use crate::lines::{Lines, Rotation};
use crate::net::Real;
use crate::node::{self, World};
use crate::spans::{self, SpanFile};
use crate::task;
use crate::{aside, dir, ended, sys};
use clap::{Parser, Subcommand};
use plait_base::Outlined;
use plait_base::{Incarnation, Mono};
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

/// Stack of the thread that reads standard input, in bytes.
const LIFELINE_STACK_BYTES: usize = 64 << 10;
/// Polling interval while waiting for a forced recovery to complete.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// One node of a Plait cluster. `plait up` starts three of them.
#[derive(Parser)]
#[command(name = "plait-node", version)]
struct Args {
    /// The node's configuration (node.toml).
    #[arg(long, global = true)]
    config: Option<PathBuf>,
    /// Sets one key, as in --set limits.lease=1s. Overrides the file. May be given several times.
    #[arg(long = "set", global = true, value_name = "KEY=VALUE")]
    sets: Vec<String>,
    /// Stop in order when standard input ends, because then the program that started this node has ended. After the
    /// line `keep` the node continues without it.
    #[arg(long)]
    lifeline: bool,
    /// File for a report on how this process ended: its pid, exit code and reason.
    #[arg(long, value_name = "FILE")]
    last_words: Option<PathBuf>,
    #[command(subcommand)]
    verb: Option<Verb>,
}

#[derive(Subcommand)]
enum Verb {
    /// Makes an empty data directory a founding member of its cluster. Done once, on all three nodes.
    Init,
    /// Shows every key with its value and the source of that value.
    Config {
        /// List the keys with their meaning; needs no file.
        #[arg(long)]
        keys: bool,
        #[arg(long)]
        json: bool,
    },
    /// Prints files of the data directory as text.
    Debug {
        #[command(subcommand)]
        what: debug::What,
    },
    /// Says whether the data directory can be used, and how far its log reaches. Changes nothing.
    Check,
    /// Prints the disk formats and the versions of the protocol and the rules that this program knows, as JSON.
    Versions,
    /// Starts the cluster again from this node's state, after the majority was lost for good.
    Bootstrap {
        #[arg(long)]
        i_accept_data_loss: bool,
    },
    /// Converts the data directories of a stopped cluster from an old disk format. `plait up` runs this.
    Upgrade(Upgrade),
}

/// The arguments of `plait-node upgrade`.
#[derive(Debug, clap::Args)]
pub struct Upgrade {
    /// The data directories of n1, n2 and n3.
    #[arg(value_name = "DIR", num_args = 3, required = true, action = clap::ArgAction::Set)]
    pub dirs: Vec<PathBuf>,
    /// Only print their formats, as JSON; needs no configuration.
    #[arg(long)]
    pub dry_run: bool,
    /// Go on if only one of them can be read.
    #[arg(long)]
    pub i_accept_data_loss: bool,
}

/// Carries out `plait-node upgrade`, given a function that reads the configuration. The readers of old formats
/// depend on this crate, so the program passes them in.
pub type Upgrader = fn(&Upgrade, &dyn Fn() -> Result<Config, Exit>) -> Result<(), Exit>;

/// Runs the program and returns its exit code.
pub fn main(upgrader: Upgrader) -> i32 {
    crate::alloc::configure();
    // Here clap ends the process with 2 for a usage error, and with 0 for --help and --version.
    let args = Args::parse();
    sys::keep_files_private();
    let last_words = args.last_words.clone();
    let exit = dispatch(args, upgrader);
    if exit != Exit::Done {
        crate::lines::to_stderr(format_args!("plait-node: {exit}"));
    }
    if let Some(path) = last_words {
        write_last_words(&path, &exit);
    }
    exit.code()
}

/// Writes the exit code with its reason to a file, for the program that starts nodes.
fn write_last_words(path: &Path, exit: &Exit) {
    let words = serde_json::json!({
        "pid": std::process::id(), "code": exit.code(), "why": exit.to_string(),
    });
    if let Err(error) = std::fs::write(path, words.to_string()) {
        crate::lines::to_stderr(format_args!("plait-node: {} can't be written: {error}", path.display()));
    }
}

fn dispatch(args: Args, upgrader: Upgrader) -> Exit {
    let read = || read_config(args.config.as_deref(), &args.sets);
    match args.verb {
        None => read().map_or_else(|exit| exit, |config| run(config, args.lifeline)),
        Some(Verb::Init) => read().map_or_else(|exit| exit, |config| init(&config)),
        Some(Verb::Check) => read().map_or_else(|exit| exit, |config| check(&config)),
        Some(Verb::Versions) => show_versions(),
        Some(Verb::Config { keys: true, json }) => show_keys(json),
        Some(Verb::Config { keys: false, json }) => {
            read().map_or_else(|exit| exit, |config| show_config(&config, json))
        }
        Some(Verb::Upgrade(upgrade)) => {
            if args.lifeline {
                // A conversion may be interrupted at any point.
                std::thread::spawn(|| {
                    let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
                    std::process::exit(Exit::WrongState(String::new()).code());
                });
            }
            upgrader(&upgrade, &read).err().unwrap_or(Exit::Done)
        }
        Some(Verb::Debug { what }) => debug::run(&what),
        Some(Verb::Bootstrap { i_accept_data_loss: false }) => Exit::Refused(
            "what the cluster acknowledged and this node never received would be lost for good; say \
             --i-accept-data-loss if no other node's directory can be brought back"
                .into(),
        ),
        Some(Verb::Bootstrap { i_accept_data_loss: true }) => {
            read().map_or_else(|exit| exit, |config| run(Config { bootstrap: true, ..config }, false))
        }
    }
}

fn read_config(path: Option<&Path>, sets: &[String]) -> Result<Config, Exit> {
    let path =
        path.ok_or_else(|| Exit::Usage("no configuration was given: plait-node --config node.toml".into()))?;
    let text = std::fs::read_to_string(path)
        .map_err(|error| Exit::Usage(format!("{} can't be read: {error}", path.display())))?;
    let config =
        Config::read(&text, sets).map_err(|error| Exit::Usage(format!("{}: {error}", path.display())))?;

    for setting in &config.retired {
        crate::lines::to_stderr(format_args!("plait-node: {}: {}", path.display(), setting.note()));
    }
    Ok(config)
}

fn show(text: &str) -> Exit {
    match std::io::stdout().write_all(text.as_bytes()) {
        // The reader has closed the pipe, as the Unix `head` command does.
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Exit::Done,
        Err(error) => Exit::Environment(format!("standard output: {error}")),
        Ok(()) => Exit::Done,
    }
}

/// The rules of the last release. A rolling upgrade is tested from no older one, so `plait rotate` must refuse those.
const ROLLING_RULES_MIN: u16 = 6;

fn show_versions() -> Exit {
    let (first, newest) = (plait_replica::Versions::FIRST, node::versions());
    let document = serde_json::json!({
        "schema": "plait.node-versions/1",
        "format": [plait_base::FORMATS.start(), plait_base::FORMATS.end()],
        "protocol": [first.protocol, newest.protocol],
        "rules": [ROLLING_RULES_MIN, newest.rules],
    });
    show(&format!("{document}\n"))
}

fn show_keys(json: bool) -> Exit {
    let defaults = Config::default();
    let users = "sql.users.NAME: the password of a user; the first takes the place of plait/plait";
    if json {
        let keys: Vec<_> = KNOBS
            .iter()
            .map(|knob| {
                serde_json::json!({
                    "key": knob.key, "default": (knob.get)(&defaults), "about": knob.about, "kind": knob.kind,
                })
            })
            .collect();
        let document = serde_json::json!({ "schema": "plait.node-keys/1", "keys": keys, "users": users });
        return show(&format!("{document}\n"));
    }
    let lines: String = KNOBS
        .iter()
        .map(|knob| format!("{:36} {:>12}  {}\n", knob.key, (knob.get)(&defaults), knob.about))
        .collect();
    show(&format!("{lines}{users}\n"))
}

fn show_config(config: &Config, json: bool) -> Exit {
    let origin = |key: &str| config.origin.get(key).copied().unwrap_or("default");
    let effective = config.effective();
    if json {
        let keys: Vec<_> = KNOBS
            .iter()
            .map(|knob| {
                serde_json::json!({
                    "key": knob.key, "value": (knob.get)(config), "effective": (knob.get)(&effective),
                    "origin": origin(knob.key), "about": knob.about,
                })
            })
            .collect();
        let users: Vec<&String> = config.sql.users.keys().collect();
        let document = serde_json::json!({ "schema": "plait.node-config/1", "keys": keys, "users": users });
        return show(&format!("{document}\n"));
    }
    let lines: String = KNOBS
        .iter()
        .map(|knob| {
            format!("{:36} {:>12}  {:8} {}\n", knob.key, (knob.get)(config), origin(knob.key), knob.about)
        })
        .collect();
    show(&lines)
}

fn init(config: &Config) -> Exit {
    let bytes = plait_replica::identity(config.cluster, config.slot, Incarnation(1));
    match dir::found(&config.data_dir, &bytes) {
        Ok(()) => Exit::Done,
        Err(exit) => exit,
    }
}

/// Opens the node's files as at startup, and returns its status. Changes nothing.
pub fn examine(config: &Config) -> Result<plait_replica::Status, Exit> {
    open_unstarted(config).map(|replica| replica.status(Kernel.now()))
}

fn open_unstarted(config: &Config) -> Result<Outlined<plait_replica::Replica>, Exit> {
    let _lock = dir::open(&config.data_dir)?;
    let (report, _done) = Report::new();
    let (mut files, mut checkpoints, mut contents) = open_disks(config, false, report)?;
    let found = node::examine(config, (&files, &checkpoints, &contents), Kernel.now());
    files.close();
    checkpoints.close();
    contents.close();
    found
}

/// Prints the log positions of the node's files as one JSON document.
fn check(config: &Config) -> Exit {
    let (status, reach) = match open_unstarted(config) {
        Ok(replica) => (replica.status(Kernel.now()), replica.reach()),
        Err(exit) => return exit,
    };
    let document = serde_json::json!({
        "schema": "plait.node-check/1",
        "member": status.member.map(|member| member.to_string()),
        "term": status.term,
        "log_end": status.durable_index,
        "committed": status.commit_index,
        "reach": reach,
    });
    show(&format!("{document}\n"))
}

/// Opens the storage for the log, the checkpoints and the file contents.
fn open_disks(
    config: &Config,
    no_sync: bool,
    report: Report,
) -> Result<(FileDisk, SledCheckpoints, Packs), Exit> {
    let mode = Mode { power: config.power, no_sync };
    let bounds = Bounds {
        cache_bytes: config.host.checkpoint_cache_bytes,
        bytes_per_s: config.host.checkpoint_bytes_per_s,
    };
    let unfit = |error| dir::unfit(&config.data_dir, &error);
    let files = FileDisk::open(&config.data_dir, mode, report.clone()).map_err(unfit)?;
    let checkpoints = SledCheckpoints::open(&config.data_dir, bounds, report.clone()).map_err(unfit)?;
    let contents = Packs::open(&config.data_dir, config.power, report).map_err(unfit)?;
    Ok((files, checkpoints, contents))
}

/// Enables the planted bug named in `PLAIT_ZOO`, if this build has planted bugs. Returns true for `NoSync`,
/// the only bug that is in the disk code rather than in the state machine.
fn release_bug() -> bool {
    #[cfg(feature = "zoo")]
    if let Ok(name) = std::env::var("PLAIT_ZOO") {
        use plait_replica::consensus_zoo::{Bug, set};
        set(Bug::ALL.iter().copied().find(|bug| bug.name() == name));
        plait_replica::tree::zoo::set(plait_replica::tree::zoo::Bug::parse(&name));
        crate::lines::to_stderr(format_args!("plait-node: PLAIT_ZOO={name}: this node has a planted bug"));
        return name == "NoSync";
    }
    false
}

fn run(mut config: Config, lifeline: bool) -> Exit {
    // Threads inherit this, so it comes before the first one.
    if let Err(error) = plait_proto::cores::keep_to(config.slot.at(), config.host.cores) {
        return Exit::Environment(format!("host.cores can't be applied: {error}; set it to 0"));
    }
    // Held until the process ends: two processes that use one directory would destroy it.
    let _lock = match dir::open(&config.data_dir) {
        Ok(lock) => lock,
        Err(exit) => return exit,
    };
    crate::capacity::fit_connections(&mut config);
    let files = sys::raise_open_files();
    // The tunnel may take as many file descriptors as all other doors together.
    let shares = if config.listen.tunnel.is_empty() { 1 } else { 2 };
    let smaller = files.as_ref().is_ok_and(|files| config.host.fit(*files / shares));
    let host = &config.host;
    let rotation = Rotation { bytes_max: host.events_file_bytes_max, files_max: host.events_files_max };
    let events = config.data_dir.join("events.ndjson");
    let (lines, _writer) = match Lines::start(Some((&events, rotation))) {
        Ok(started) => started,
        Err(error) => return dir::unfit(&config.data_dir, &error),
    };
    log_to(&lines, &config.log);
    match files {
        Err(error) => tracing::warn!(%error, "the limit of open files could not be raised"),
        Ok(files) if smaller => tracing::warn!(
            files,
            sql_connections_max = host.connections_max["sql"],
            "the listeners take fewer connections than configured, since few open files are allowed (`ulimit -Hn`)"
        ),
        Ok(_) => {}
    }
    note_panics(&config, &lines);
    let avoid = match ended::refused(&config.data_dir) {
        Ok(avoid) => avoid,
        Err(error) => return dir::unfit(&config.data_dir, &error),
    };
    let exit = run_on(Config { avoid, ..config.clone() }, lines.clone(), lifeline);
    if let Exit::BadEntry { index, .. } = &exit
        && let Err(error) = ended::note(&config.data_dir, *index)
    {
        crate::lines::to_stderr(format_args!(
            "plait-node: which entry ended this process can't be noted: {error}; the next start tries it again"
        ));
    }
    let exit = match exit {
        Exit::Reseed(why) => aside::reseed(&config, why),
        other => other,
    };
    lines.flush();
    exit
}

fn run_on(config: Config, lines: Lines, lifeline: bool) -> Exit {
    let disk = SharedDisk::of(&config);
    let (report, done) = Report::new();
    let report = report.with_floor(disk.floor_bytes());
    if let Err(error) = disk.watch(report.clone()) {
        return dir::unfit(&config.data_dir, &error);
    }
    let (files, checkpoints, contents) = match open_disks(&config, release_bug(), report) {
        Ok(disks) => disks,
        Err(exit) => return exit,
    };
    let mut nonce = [0; 8];
    sys::random(&mut nonce);
    let world = World {
        net: Real,
        clock: Box::new(Kernel),
        files: Box::new(files),
        checkpoints: Box::new(checkpoints),
        contents: Box::new(contents),
        done,
        lines: Some(lines),
        nonce: u64::from_le_bytes(nonce),
        probe: Some(Probe { stopwatch: || Mono(sys::boottime_ns()), process: of_this_process }),
    };
    let (doors, queued) = node::doors(&config);
    if lifeline {
        watch_lifeline(doors.clone());
    }
    let exit = run_node(|runner| async move {
        task::spawn(watch_signals(doors.clone()));
        if config.bootstrap {
            task::spawn(end_when_alone(doors.clone(), config.host.answer_timeout));
        }
        node::run_with(config, world, doors, queued, Some(runner)).await
    });
    exit.unwrap_or_else(|error| Exit::Environment(format!("no runtime: {error}")))
}

/// Shuts the node down gracefully on SIGTERM or SIGINT.
async fn watch_signals(doors: Doors) {
    use tokio::signal::unix::{SignalKind, signal};
    let (Ok(mut term), Ok(mut int)) = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
    else {
        tracing::error!("signals can't be handled; they end this node at once");
        return;
    };
    loop {
        let name = tokio::select! {
            biased;
            _ = term.recv() => "SIGTERM",
            _ = int.recv() => "SIGINT",
        };
        let _ = doors.control.send(Control::Shutdown { why: name.into() }).await;
    }
}

/// Stops the node once its forced recovery is complete, that is, once the lost members are permanently
/// removed and the node is serving.
async fn end_when_alone(doors: Doors, answer_timeout: Duration) {
    loop {
        match crate::edge::http::ask(&doors, answer_timeout, Control::Account).await {
            Ok(account) if !account.recovering && account.unready().is_none() => {
                let _ = doors.control.send(Control::Shutdown { why: "the recovery is done".into() }).await;
                return;
            }
            _ => tokio::time::sleep(LOOK_AGAIN).await,
        }
    }
}

/// Stops the node when standard input is closed, which means that the parent process has exited. The input
/// line `keep` disables this.
fn watch_lifeline(doors: Doors) {
    let watch = move || {
        for line in std::io::stdin().lines() {
            match line {
                Ok(line) if line == "keep" => return,
                Ok(_) => {}
                Err(_) => break,
            }
        }
        let _ = doors.control.blocking_send(Control::Shutdown { why: "the life-line ended".into() });
    };
    let thread = std::thread::Builder::new().name("plait-lifeline".into()).stack_size(LIFELINE_STACK_BYTES);
    thread.spawn(watch).expect("a node that can't start a thread can't start at all");
}

/// Sends the node's diagnostic log to standard error, through the thread that may block on file I/O.
fn log_to(lines: &Lines, directives: &str) {
    struct Out(Lines);
    impl Write for Out {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.log(bytes.to_vec());
            Ok(bytes.len())
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }
    let spans = SpanFile(lines.clone()).with_filter(Targets::new().with_target(spans::TARGET, Level::INFO));
    let lines = lines.clone();
    let log = tracing_subscriber::fmt::layer()
        .with_ansi(std::io::stderr().is_terminal())
        .with_target(false)
        .with_writer(move || Out(lines.clone()))
        .with_filter(log_filter(directives));
    tracing_subscriber::registry().with(log).with(spans).init();
}

/// Reads the setting `log`: levels, each for all targets or for one. A part that can't be read is left out.
fn log_filter(directives: &str) -> Targets {
    let is_usable = |part: &&str| !part.is_empty() && part.parse::<Targets>().is_ok();
    let usable: Vec<&str> = directives.split(',').map(str::trim).filter(is_usable).collect();
    if usable.is_empty() {
        return Targets::new().with_default(Level::ERROR);
    }
    usable.join(",").parse().expect("each part can be read")
}

/// Installs a panic hook that also writes the panic's details and backtrace to the event log.
fn note_panics(config: &Config, lines: &Lines) {
    let (lines, slot) = (lines.clone(), config.slot);
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        let payload = info.payload();
        let what = payload.downcast_ref::<String>().map(String::as_str);
        let what =
            what.or_else(|| payload.downcast_ref::<&str>().copied()).unwrap_or("a panic without words");
        let backtrace = std::backtrace::Backtrace::force_capture();
        let line = serde_json::json!({
            "schema": "plait.event/1",
            "node": slot.to_string(),
            "wall_us": sys::realtime_us(),
            "mono_us": sys::boottime_ns() / 1000,
            "event": "panic",
            "facts": {
                "what": what,
                "where": info.location().map(ToString::to_string),
                "thread": std::thread::current().name(),
                "version": env!("CARGO_PKG_VERSION"),
                "backtrace": backtrace.to_string(),
            },
        });
        lines.event(line.to_string());
        usual(info);
    }));
}
