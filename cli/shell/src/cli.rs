//! The command line of `plait`: its commands and options, and the functions that carry them out.

mod dispatch;
mod help;
mod hints;
pub(crate) mod journal;
mod up;
pub(crate) mod usage;

pub use up::UpArgs;
pub(crate) use up::{INIT_IDS, RealArgs};

use crate::say::{Color, Progress, Say};
use crate::verb;
use clap::error::ErrorKind;
use clap::{Args, CommandFactory, Parser, Subcommand};
use journal::Journal;
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::faults;
use plait_control::home::{self, Place};
use plait_control::slot::Slot;
use plait_control::supervise::Birth;
use plait_words::command::usage::without_help;
use plait_words::command::{Change, FilesVerb, Named, Request, Simulated};
use rustix::fs::Mode;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use usage::explain;

/// Three nodes with a replicated SQL database, cache and files, to use and to break.
#[derive(Debug, Parser)]
#[command(name = "plait", version, max_term_width = 100)]
#[command(after_help = help::ENDING)]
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
    #[command(flatten)]
    Change(Change),
    #[command(flatten)]
    Request(Request),
    #[command(flatten)]
    Simulated(Simulated),
    /// Create and start the cluster, or start its stopped nodes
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
        node: Option<Named<Slot>>,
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
    /// Wait until the cluster is in a state
    Wait(verb::wait::WaitArgs),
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
    /// Run transactions and faults from a file, or explore their orders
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
        use verb::site::SiteVerb;
        match self {
            Verb::Request(Request::Status { watch, .. }) => *watch,
            Verb::Logs { follow, .. } | Verb::Events { follow, .. } => *follow,
            Verb::Request(Request::Files(args)) => {
                matches!(args.verb, FilesVerb::Cat { .. } | FilesVerb::Put { .. } | FilesVerb::Get { .. })
            }
            Verb::Site(verb) => {
                matches!(verb, SiteVerb::Exec { .. } | SiteVerb::Logs { .. } | SiteVerb::Cron { .. })
            }
            Verb::Request(Request::Sql(_) | Request::Cache(_)) | Verb::Console(_) | Verb::Lab(_) => true,
            Verb::OwnTests(verb) => verb.is_run(),
            _ => false,
        }
    }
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

    /// The same context for one of several steps that share a JSON document.
    pub(crate) fn as_part(&self) -> Ctx {
        Ctx { say: self.say.as_part(), ..self.at(self.place.clone()) }
    }

    /// The node that has this name or role now.
    pub(crate) async fn node(&self, named: Option<&Named<Slot>>) -> Res<Option<Slot>> {
        let Some(named) = named else { return Ok(None) };
        plait_control::ops::execute::node_of(&self.control(), named).await.map(Some)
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
    let (mut words, grammar): (Vec<OsString>, _) = (std::env::args_os().collect(), help::grammar());
    match &journal::words(&words)[..] {
        [verb, all] if verb == "help" && all == "--all" => {
            crate::say::print_line(help::all().trim_end());
            return crate::say::exit_code(ExitCode::SUCCESS);
        }
        // The help of one command is always whole.
        [verb, ..] if verb == "help" => words.retain(|word| word != "--all"),
        _ => {}
    }

    let code = parse_line(&grammar, words).map(|(cli, words)| {
        let say = cli.global.say();
        finish(say, run(cli, &grammar, journal::words(&words)))
    });
    crate::say::exit_code(code.unwrap_or_else(|code| code))
}

/// Parses the words of `plait`. Those behind the trial of `compare` are another command line, but may have its own options.
fn parse_line(grammar: &clap::Command, mut words: Vec<OsString>) -> Result<(Cli, Vec<OsString>), ExitCode> {
    let mut cli: Cli = parse_words(grammar, &words)?;
    if let Verb::Compare(args) = &cli.verb {
        args.take_options_from_trial(&mut words, grammar);
        cli = parse_words(grammar, &words)?;
    }
    if let Verb::Request(Request::Cache(args)) = &cli.verb {
        usage::no_option_as_data(args.words(), grammar, &words).map_err(|fail| refuse(&fail))?;
    }
    Ok((cli, words))
}

/// True for `status`, and the commands that change data, or make or undo a fault.
fn may_be_meant_for_a_lab(verb: &Verb, name: &str) -> bool {
    let others = "aim status down sql cache files backup site load probe drill sweep rotate";
    matches!(verb, Verb::Change(_)) || others.split(' ').any(|other| other == name)
}

/// `typed` has the words of the command line, without the program and the global options.
fn run(cli: Cli, grammar: &clap::Command, typed: Vec<String>) -> Res<ExitCode> {
    let ctx = cli.global.ctx()?;
    let name =
        typed.first().and_then(|word| grammar.find_subcommand(word)).map_or("", clap::Command::get_name);
    if may_be_meant_for_a_lab(&cli.verb, name) {
        verb::lab::mention(&ctx, &typed);
    }
    if ctx.place.is_attached() {
        verb::attach::permit(&ctx, name)?;
    }

    let is_daemon = matches!(cli.verb, Verb::Supervise { .. } | Verb::Keep { .. } | Verb::Console(_));
    if plait_control::checkout::is_run_by_cargo() && !is_daemon {
        verb::chaos::tool("plait-node")?;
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
    let journal = Journal { place: is_recorded.then(|| ctx.place.clone()), typed };
    let _clock = if cli.verb.owns_the_terminal() { None } else { ctx.say.clock() };
    block_on(async {
        match cli.verb {
            Verb::Change(change) => verb::change::run(&ctx, &change, &journal).await,
            Verb::Request(request) => dispatch::request(&ctx, &request, &journal).await,
            Verb::Simulated(command) => {
                Err(plait_words::command::cannot("a real cluster", name, command.home()).next("run it there"))
            }
            other => journal.record(journal.typed.clone(), dispatch::verb(&ctx, other)).await,
        }
    })
}

#[cfg(test)]
mod tests;
