//! The command line of `plait`: its commands and options, and the functions that carry them out.

mod dispatch;
mod help;
mod hints;
mod journal;
mod lines;
mod load;
mod typed;
mod up;
mod usage;

pub use load::{LoadArgs, LoadVerb};
pub use up::UpArgs;
pub(crate) use up::{INIT_IDS, RealArgs};

use crate::say::{Color, Progress, Say};
use crate::verb;
use clap::error::ErrorKind;
use clap::{Args, CommandFactory, Parser, Subcommand};
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::faults;
use plait_control::home::{self, Place};
use plait_control::ops::fault;
use plait_control::slot::Slot;
use plait_control::supervise::Birth;
use rustix::fs::Mode;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use usage::explain;

/// Starts three nodes with a replicated SQL database, cache and files on this machine, for you to use and to break.
#[derive(Debug, Parser)]
#[command(name = "plait", version, max_term_width = 100)]
#[command(
    after_help = "Begin with `plait up`, then `plait status`, `plait kill n2`, `plait explain`, `plait start n2`.\n\
    Exit codes: 0 done or valid, 1 invalid, 2 usage, 3 unknown, 4 timed out, 5 environment unfit, 6 wrong state, \
    7 refused as unsafe, 70 a defect of Plait, 130 interrupted.\n\
    A page such as docs/README.md is in Plait's checkout, or below share/doc/plait where Plait is installed."
)]
pub struct Cli {
    #[command(flatten)]
    pub global: Global,
    #[command(subcommand)]
    pub verb: Verb,
}

#[derive(Debug, Clone, Args)]
pub struct Global {
    /// Name of the cluster, if you have several
    #[arg(
        long,
        global = true,
        default_value = "default",
        env = "PLAIT_NAME",
        help_heading = "Global options"
    )]
    pub name: String,
    /// Directory that holds the clusters [default: $PLAIT_HOME, else the XDG state directory]
    #[arg(long, global = true, value_name = "DIR", help_heading = "Global options")]
    pub data_dir: Option<PathBuf>,
    /// Print the result as one JSON document
    #[arg(long, global = true, help_heading = "Global options")]
    pub json: bool,
    /// Form of the steps on standard error; auto is tty on a terminal, otherwise plain
    #[arg(long, global = true, value_enum, default_value = "auto", help_heading = "Global options")]
    pub progress: Progress,
    /// Show only the result, no steps
    #[arg(long, short, global = true, help_heading = "Global options")]
    pub quiet: bool,
    /// Use of colours
    #[arg(long, global = true, value_enum, default_value = "auto", help_heading = "Global options")]
    pub color: Color,
    /// Longest time to wait, as in 30s
    #[arg(long, global = true, value_name = "SPAN", value_parser = faults::span, help_heading = "Global options")]
    pub timeout: Option<Duration>,
}

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create and start the cluster, or start those of its nodes that don't run
    Up(UpArgs),
    /// Stop the cluster, whatever state it is in
    Down {
        /// Remove its data too
        #[arg(long)]
        wipe: bool,
    },
    /// List the clusters
    #[command(alias = "list")]
    Ls,
    /// Show whether the cluster serves, and the state of each node
    #[command(alias = "health")]
    Status {
        /// Repeat until Ctrl-C
        #[arg(long, short)]
        watch: bool,
        /// Pause between two updates
        #[arg(long, value_name = "SPAN", value_parser = faults::span, default_value = "1s")]
        every: Duration,
    },
    /// Run a web application on the cluster, behind real web servers, balancers and a CDN
    #[command(subcommand)]
    Site(verb::site::SiteVerb),
    /// Check the files of a Magento Cloud project, or write one
    #[command(subcommand)]
    Project(verb::project::ProjectVerb),
    /// Run a project's branches as Integration, Staging, Production and Master
    Environment(verb::environment::EnvironmentArgs),
    /// Build a project's branch and switch its environment to it, or go back
    Deploy(verb::environment::DeployArgs),
    /// Back up the database, the cache and the files at one instant, and restore them
    Backup(verb::backup::BackupArgs),
    /// Print the address of the live console, open it, or record it
    Console(verb::console::ConsoleArgs),
    /// Learn by doing, on a cluster of its own: plait lab ls, plait lab 1
    Lab(verb::lab::LabArgs),
    /// Run SQL: plait sql "SELECT 1", plait sql n2 dump.sql, or a prompt
    #[command(aliases = ["mysql", "mariadb"], override_usage = "plait sql [OPTIONS] [NODE] [STATEMENTS | FILE]")]
    Sql(SqlArgs),
    /// Run a command of the cache: plait cache GET a, or on one node's copy: plait cache n2 GET a
    #[command(alias = "redis-cli")]
    Cache {
        /// A node, `leader` or `follower` (--via NODE: the primary that it knows), a database (-n NUMBER) and a command, all optional; or --reset-login
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        words: Vec<String>,
    },
    /// Make another node the primary of the cache; the real Redis may lose writes
    Failover {
        service: verb::failover::Service,
        /// The node that is to become the primary, and the leader [default: the one with the longest log]
        #[arg(long, value_name = "NODE")]
        to: Option<Slot>,
    },
    /// List, read and change the shared files
    Files {
        /// Ask this node, `leader` or `follower`, as `plait files n2 ls` does [default: the first one that serves]
        #[arg(long)]
        node: Option<Slot>,
        #[command(subcommand)]
        verb: verb::files::FilesVerb,
    },
    /// End nodes or units of the site at once (SIGKILL): n2, leader, n1 n2, n2/php
    Kill {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        node: Slot,
    },
    /// Start a node or a unit
    #[command(alias = "restart")]
    Start {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        node: Slot,
        /// Don't wait until it serves
        #[arg(long)]
        no_wait: bool,
        /// Move its files aside first; the two other nodes send it all data
        #[arg(long)]
        refill: bool,
    },
    /// Shut a node or a unit down cleanly (SIGTERM)
    Stop {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        node: Slot,
    },
    /// Halt a node or a unit without ending it (SIGSTOP)
    #[command(alias = "freeze")]
    Pause {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        node: Slot,
    },
    /// Continue a paused node or unit (SIGCONT)
    #[command(alias = "wake")]
    Resume {
        /// Nodes or units of the site, one or several: n2, leader, follower, all, n2/php, lb1
        node: Slot,
    },
    /// Partition the network: n1 or leader isolates a node, 'n1>n3' cuts one way
    #[command(aliases = ["partition", "isolate"])]
    Cut {
        /// n1 for all its links, n1-n2 for both ways, 'n1>n2' for one way, 'n1|n2,n3' for groups
        links: String,
    },
    /// Delay everything on a link: n1-n2 --delay 80ms --jitter 20ms
    Slow {
        /// n1 for all its links, n1-n2 for both ways, 'n1>n2' for one way, 'n1|n2,n3' for groups
        links: String,
        /// Delay of each frame, as in 80ms
        #[arg(long, value_parser = faults::span, default_value = fault::DELAY)]
        delay: Duration,
        /// Largest random addition to the delay
        #[arg(long, value_parser = faults::span, default_value = "0ms")]
        jitter: Duration,
    },
    /// Lose a share of the frames on a link: 'n1>n3' --loss 5%
    #[command(alias = "lossy")]
    Drop {
        /// n1 for all its links, n1-n2 for both ways, 'n1>n2' for one way, 'n1|n2,n3' for groups
        links: String,
        /// Share of the frames that is lost, as in 5%
        #[arg(long, value_parser = faults::per_mille, default_value = fault::LOSS)]
        loss: u32,
    },
    /// Limit the rate of a link: n1-n2 --rate 1mbit
    Throttle {
        /// n1 for all its links, n1-n2 for both ways, 'n1>n2' for one way, 'n1|n2,n3' for groups
        links: String,
        /// Highest rate, as in 1mbit
        #[arg(long, value_parser = faults::rate, default_value = fault::RATE)]
        rate: u64,
    },
    /// Shift a node's wall clock: n2 +1h (leases use another clock)
    Clock {
        /// One node or several: n2, or n2,n3
        nodes: faults::Nodes,
        /// The shift, as in +1h or -30s
        #[arg(value_parser = faults::signed_span, allow_hyphen_values = true, default_value = fault::SHIFT)]
        by: i64,
    },
    #[command(flatten)]
    Disk(verb::fault::DiskVerb),
    /// Undo faults of links, clocks, disks and requests; with --all, also kills and pauses
    Heal {
        /// A fault as `status` lists it, as in f1, or a node, which is also started [default: each listed fault]
        id: Option<String>,
        /// Also start and resume all nodes and units, and wait until they serve
        #[arg(long, conflicts_with = "id")]
        all: bool,
    },
    /// Cut the power of nodes; writes that were not synced are lost
    #[command(aliases = ["unplug", "crash"])]
    PowerOff {
        /// One node or several, or `all` (also written `site`) for all at one instant
        target: String,
        /// Wait for the next SQL commit, and cut the power before its client has the answer
        #[arg(long)]
        before_answer: bool,
    },
    /// Simulate lost disks on nodes that don't run; their files are moved aside
    Wipe {
        /// One node or several: n2, or n2,n3
        nodes: faults::Nodes,
        /// Confirm that this may lose acknowledged writes
        #[arg(long)]
        i_accept_data_loss: bool,
    },
    /// Recover from one node when the data of the two others is lost for good
    Bootstrap {
        /// The node whose data is kept
        #[arg(long)]
        node: Option<Slot>,
        /// Confirm that writes which only the lost nodes had are gone
        #[arg(long)]
        i_accept_data_loss: bool,
    },
    /// Show the nodes' own logs
    Logs {
        /// A node, `supervise` or `console` [default: all]
        who: Option<String>,
        /// Number of lines to show, the newest ones
        #[arg(long, short = 'n', default_value_t = 20)]
        lines: usize,
        /// Keep showing new lines
        #[arg(long, short)]
        follow: bool,
    },
    /// Show events: commands of users, faults, elections, leases
    Events {
        /// One node only
        node: Option<Slot>,
        /// Show only events from the last SPAN, for example 10m
        #[arg(long, value_name = "SPAN", value_parser = faults::span)]
        since: Option<Duration>,
        /// Number of events to show, the newest ones
        #[arg(long, short = 'n', default_value_t = 50)]
        lines: usize,
        /// Keep showing new events
        #[arg(long, short)]
        follow: bool,
    },
    /// Explain what each fault did, what clients noticed, and why that is safe
    Explain {
        /// Only faults from the last SPAN, for example 10m
        #[arg(long, value_name = "SPAN", value_parser = faults::span)]
        since: Option<Duration>,
        /// Number of faults to explain, the newest ones
        #[arg(long, short = 'n', default_value_t = 3)]
        faults: usize,
    },
    /// Wait until the cluster is in a state
    Wait {
        /// The state
        #[arg(long = "for", value_enum, default_value = "ready")]
        what: verb::wait::What,
        /// One node only
        node: Option<Slot>,
    },
    /// Do a rolling restart, with a new size or new settings, while the cluster serves
    #[command(alias = "rolling-restart")]
    Rotate(verb::rotate::RotateArgs),
    /// Write the configuration, keys and systemd units for a new cluster on three machines
    Hosts(verb::hosts::HostsArgs),
    /// Watch, use and back up a cluster on three machines from this one
    Attach(verb::attach::AttachArgs),
    /// List what would hurt on MariaDB Galera, from what ran on this cluster or from a dump
    Risks(verb::risks::RisksArgs),
    /// Check the machine and the cluster
    Doctor,
    /// Print addresses and credentials as variables for a shell
    Env,
    /// Show and check configuration
    #[command(subcommand)]
    Config(ConfigVerb),
    /// Print a node's files as text
    #[command(subcommand)]
    Debug(DebugVerb),
    /// Show what an application notices when its node is killed, stopped, isolated or paused
    Drill(verb::drill::DrillArgs),
    #[command(flatten)]
    OwnTests(verb::own_tests::OwnTestsVerb),
    /// Run one trial on Plait's services and on the real ones, and show both
    Compare(verb::compare::CompareArgs),
    /// Run a workload that checks itself
    #[command(subcommand)]
    Load(LoadVerb),
    /// Measure one guarantee: stale reads, lost updates, or lost writes of the cache
    #[command(subcommand)]
    Probe(verb::probe::ProbeVerb),
    /// List, follow or cancel long jobs
    Jobs {
        #[command(subcommand)]
        verb: Option<verb::jobs::JobsVerb>,
    },
    /// Measure the cluster (plait-bench)
    #[command(disable_help_flag = true)]
    Bench {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Step through a simulated cluster in your browser
    #[command(alias = "playground")]
    Play(verb::play::Args),
    /// Run your own transactions and faults from a file, or explore their interleavings
    Test(Box<verb::test::Args>),
    /// Run the deterministic simulator (plait-chaos)
    #[command(disable_help_flag = true)]
    Chaos {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Print completions for a shell
    Completion { shell: clap_complete::Shell },
    /// Print the version
    Version,
    /// Write the manual pages into a directory
    #[command(hide = true)]
    ManualPages { dir: std::path::PathBuf },
    /// Kill, stop, pause, resume or start one unit of the site
    #[command(hide = true)]
    Unit(verb::unit::UnitArgs),
    /// Undo a long operation whose command was killed, or wait until that is done
    UndoOperation {
        /// Be the background process of an operation that runs
        #[arg(long, hide = true)]
        guard: bool,
    },
    /// The background process of a cluster
    #[command(hide = true)]
    Supervise {
        /// Take over the nodes of a supervisor that has died
        #[arg(long)]
        successor: bool,
    },
    /// The process that runs one real server
    #[command(hide = true)]
    Keep { unit: String },
}

impl Verb {
    /// True if the command may read the terminal, wait for news, or let another program write. No clock is shown then.
    fn owns_the_terminal(&self) -> bool {
        use verb::{files::FilesVerb, site::SiteVerb};
        match self {
            Verb::Status { watch, .. } => *watch,
            Verb::Logs { follow, .. } | Verb::Events { follow, .. } => *follow,
            Verb::Files { verb, .. } => {
                matches!(verb, FilesVerb::Cat { .. } | FilesVerb::Put { .. } | FilesVerb::Get { .. })
            }
            Verb::Site(verb) => {
                matches!(verb, SiteVerb::Exec { .. } | SiteVerb::Logs { .. } | SiteVerb::Cron { .. })
            }
            Verb::Sql(_) | Verb::Cache { .. } | Verb::Console(_) | Verb::Lab(_) => true,
            Verb::OwnTests(verb) => verb.is_run(),
            _ => false,
        }
    }
}

#[derive(Debug, Args)]
pub struct SqlArgs {
    /// A node, `leader` or `follower`; also written --node NODE [default: the proxy]
    pub node: Option<Slot>,
    /// Run these statements and end
    #[arg(short, long, value_name = "SQL")]
    pub execute: Option<String>,
}

#[derive(Debug, Subcommand)]
pub enum ConfigVerb {
    /// Show the values that the nodes use
    Show,
    /// Show also the source and the meaning of each value
    Explain { key: Option<String> },
    /// Check whether cluster.toml can be used
    Check,
}

#[derive(Debug, Subcommand)]
pub enum DebugVerb {
    /// Show a node's write-ahead log
    Log { node: Slot },
    /// Show a node's checkpoints
    Checkpoint { node: Slot },
}

/// The cluster and the options that a command works with.
pub struct Ctx {
    pub say: Say,
    pub place: Place,
    pub timeout: Option<Duration>,
    data_dir: Option<PathBuf>,
}

impl Ctx {
    /// Formats a command for the user to type, including the options that select this cluster.
    pub fn command(&self, verb: &str) -> String {
        self.control().command(verb)
    }

    /// The same command, for another cluster.
    pub(crate) fn at(&self, place: Place) -> Ctx {
        Ctx { place, data_dir: self.data_dir.clone(), ..*self }
    }

    /// The context in which operations run for this command.
    pub fn control(&self) -> Context {
        let mut context = Context::new(self.place.clone(), self.data_dir.as_deref());
        (context.timeout, context.reporter) = (self.timeout, Arc::new(self.say));
        context.undoer = Some(|ctx, entry| Box::pin(verb::undo::entry(ctx, entry)));
        context
    }

    pub fn patience(&self, default: Duration) -> Duration {
        self.timeout.unwrap_or(default)
    }
}

/// Makes the parser report a missing subcommand or argument, instead of showing the whole help text.
fn without_help(command: clap::Command) -> clap::Command {
    let names: Vec<String> = command.get_subcommands().map(|verb| verb.get_name().to_owned()).collect();
    let command = command.arg_required_else_help(false);
    names.into_iter().fold(command, |command, name| command.mut_subcommand(name, without_help))
}

fn strictly<C: Parser>(grammar: &clap::Command, words: &[OsString]) -> Result<C, clap::Error> {
    C::from_arg_matches(&without_help(grammar.clone()).try_get_matches_from(words)?)
}

fn exit_on_panic() {
    // A panic is a defect of Plait. Without this hook, a panic in a task would end only that task.
    std::panic::set_hook(Box::new(|panic| {
        let trace = std::backtrace::Backtrace::capture();
        crate::say::tell(format_args!("{}\n{trace}", Fail::bug("plait has met a defect of its own", panic)));
        std::process::exit(Code::Bug as i32);
    }));
}

/// Parses the command line. `Err` holds the exit code if help was shown or the command line is wrong.
pub fn parse<C: Parser>() -> Result<C, ExitCode> {
    exit_on_panic();
    parse_words(&C::command(), &std::env::args_os().collect::<Vec<_>>())
}

pub(crate) fn parse_words<C: Parser>(grammar: &clap::Command, words: &[OsString]) -> Result<C, ExitCode> {
    strictly(grammar, words).map_err(|error| match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
            let _ = error.print();
            ExitCode::SUCCESS
        }
        _ => refuse(&explain(&error, grammar, words)),
    })
}

/// Shows why the command line is wrong.
fn refuse(fail: &Fail) -> ExitCode {
    let json = std::env::args_os().any(|arg| arg == "--json");
    Say::new(Progress::Auto, Color::Auto, json).failed(fail);
    ExitCode::from(Code::Usage as u8)
}

impl Global {
    pub fn say(&self) -> Say {
        Say::new(if self.quiet { Progress::Quiet } else { self.progress }, self.color, self.json)
    }

    /// Finds the cluster selected by the options.
    pub fn ctx(self) -> Res<Ctx> {
        let home = home::home(self.data_dir.as_deref())?;
        let place = Place::new(home, &self.name)?;
        Ok(Ctx { say: self.say(), place, timeout: self.timeout, data_dir: self.data_dir })
    }
}

/// Shows a failure and turns the outcome into the program's exit code.
pub fn finish(say: Say, outcome: Res<ExitCode>) -> ExitCode {
    outcome.unwrap_or_else(|fail| {
        say.failed(&fail);
        ExitCode::from(fail.code as u8)
    })
}

/// Runs a subcommand to completion.
pub fn block_on(verb: impl Future<Output = Res<ExitCode>>) -> Res<ExitCode> {
    complete(verb)
}

fn complete<T>(verb: impl Future<Output = Res<T>>) -> Res<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|e| Fail::unfit("can't start", e.to_string()))?;
    let code = runtime.block_on(verb);
    // A task that still waits for a node must not delay the end of the program.
    runtime.shutdown_background();
    code
}

/// Runs `plait`. The exit codes are listed in its help.
pub fn main() -> ExitCode {
    exit_on_panic();
    crate::say::exit_code(lines::main().unwrap_or_else(|code| code))
}

fn run(lines::Line { cli, words, script }: lines::Line, say: Say) -> Res<ExitCode> {
    let ctx = Ctx { say, ..cli.global.ctx()? };
    if ctx.place.is_attached()
        && let Some((_, command)) = typed::verb(&words, &Cli::command())
    {
        verb::attach::permit(&ctx, command.get_name())?;
    }
    let is_run = matches!(&cli.verb, Verb::OwnTests(verb) if verb.is_run());
    if !is_run && !matches!(cli.verb, Verb::Chaos { .. } | Verb::Test(_) | Verb::Project(_)) {
        // Only the owner may read the files, which contain passwords and data. Child processes inherit the umask.
        rustix::process::umask(Mode::RWXG | Mode::RWXO);
    }
    match cli.verb {
        Verb::Supervise { successor } => {
            let birth = if successor { Birth::Successor } else { Birth::Up };
            return plait_control::supervise::run(ctx.place, birth).map(|()| ExitCode::SUCCESS);
        }
        Verb::Keep { unit } => {
            return plait_control::real::keeper::run(ctx.place, &unit).map(|()| ExitCode::SUCCESS);
        }
        Verb::Chaos { args } => return Err(verb::chaos::exec(&args, &ctx.place, ctx.say.json)),
        Verb::Play(args) => return Err(verb::chaos::exec(&args.words(), &ctx.place, ctx.say.json)),
        Verb::Test(args) => return Err(verb::chaos::exec(&args.words(), &ctx.place, ctx.say.json)),
        Verb::Bench { args } => return Err(verb::chaos::exec_bench(&args)),
        Verb::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "plait", &mut script);
            crate::say::print_line(String::from_utf8_lossy(&script).trim_end());
            return Ok(ExitCode::SUCCESS);
        }
        Verb::ManualPages { dir } => return verb::manual_pages::run(&dir).map(|()| ExitCode::SUCCESS),
        Verb::Version => {
            let version = env!("CARGO_PKG_VERSION");
            ctx.say
                .result("version", serde_json::json!({ "version": version }), || format!("plait {version}"));
            return Ok(ExitCode::SUCCESS);
        }
        _ => {}
    }
    let is_unit = matches!(
        cli.verb,
        Verb::Site(verb::site::SiteVerb::Cron { .. }) | Verb::UndoOperation { guard: true }
    );
    let is_recorded =
        ctx.place.lab().exists() && !is_unit && !matches!(cli.verb, Verb::Lab(_) | Verb::Console(_));
    let began_us = plait_control::events::now_us();
    let _clock = if cli.verb.owns_the_terminal() { None } else { say.clock() };
    let outcome = match (cli.verb, script) {
        (Verb::Sql(args), Some(file)) => {
            complete(verb::sql::run_file(&ctx, &args, &file)).map(|()| ExitCode::SUCCESS)
        }
        (other, _) => block_on(dispatch::verb(&ctx, other)),
    };
    if is_recorded {
        journal::note(&ctx.place, &words, began_us, &outcome);
    }
    outcome
}

#[cfg(test)]
mod tests;
