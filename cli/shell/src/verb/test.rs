//! The arguments of `plait test`. The simulator is in `plait-chaos`, so that program does the work.

use crate::cli::RealArgs;
use plait_control::faults::span;
use plait_control::like::Like;
use std::num::NonZeroUsize;
use std::time::Duration;

const EXPLORING: &str = "Exploring";

#[derive(Debug, clap::Args)]
#[group(id = "scenarios")]
pub struct Args {
    /// Scenarios, or folders with *.plait files
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<String>,
    /// Follow only this server's rules: innodb (one MySQL or MariaDB), galera or plait [default: all three, and the worst decides]
    #[arg(long, value_name = "SERVER")]
    pub like: Option<Like>,
    /// Fail if a session gets one of these errors, as in deadlock,1062; `error` is any
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub forbid: Vec<String>,
    /// Write the actual answers into the files
    #[arg(long)]
    pub update: bool,
    /// Also write the results in JUnit's XML
    #[arg(long, value_name = "FILE")]
    pub junit: Option<String>,
    /// Set a key of the nodes' configuration, as in sql.transaction_isolation=READ-COMMITTED
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Plant this bug in the simulated nodes (see `plait chaos list`)
    #[arg(long, value_name = "NAME", conflicts_with_all = ["live", "real"])]
    pub bug: Option<String>,
    /// Run each scenario on private, real servers, and not in the simulator
    #[arg(long)]
    live: bool,
    #[command(flatten)]
    real: RealArgs,
    /// Try the sessions in many interleavings, on all nodes, and with a fault at each step
    #[arg(long, help_heading = EXPLORING, conflicts_with_all = ["update", "live", "real"])]
    pub explore: bool,
    /// Only these of kill, cut, pause, power-off, expire and (on galera) slow, as in kill,cut; or none
    #[arg(long, help_heading = EXPLORING, requires = "explore", value_name = "LIST")]
    pub faults: Option<String>,
    /// Most switches away from a session that could go on [default: 4, or 2 with a fault; half of that for three sessions]
    #[arg(long, help_heading = EXPLORING, requires = "explore", value_name = "N")]
    pub preemptions: Option<u8>,
    /// Try all interleavings, and also the runs that should only repeat others
    #[arg(long, help_heading = EXPLORING, requires = "explore")]
    pub full: bool,
    /// Give up on a scenario after this long [default: 10m]
    #[arg(long = "for", help_heading = EXPLORING, requires = "explore", value_parser = span)]
    pub time: Option<Duration>,
    /// Number of threads [default: one for each core]
    #[arg(long, help_heading = EXPLORING, requires = "explore", value_name = "N")]
    pub jobs: Option<NonZeroUsize>,
    /// Folder for the scenarios of findings [default: plait-findings]
    #[arg(long, help_heading = EXPLORING, requires = "explore", value_name = "DIR")]
    pub save: Option<String>,
}

impl Args {
    pub fn is_live(&self) -> bool {
        self.live || !self.real.settings().is_empty()
    }

    /// Each `KEY=VALUE` of the command line, with those for `--real`.
    pub fn settings(&self) -> Vec<String> {
        [self.set.clone(), self.real.settings()].concat()
    }

    /// The arguments for `plait-chaos`.
    pub(crate) fn words(&self) -> Vec<String> {
        let flags = [
            ("update", self.update),
            ("live", self.is_live()),
            ("explore", self.explore),
            ("full", self.full),
        ];
        let options = [
            ("like", self.like.map(|like| like.to_string())),
            ("junit", self.junit.clone()),
            ("bug", self.bug.clone()),
            ("faults", self.faults.clone()),
            ("preemptions", self.preemptions.map(|number| number.to_string())),
            ("for", self.time.map(|time| format!("{}ms", time.as_millis()))),
            ("jobs", self.jobs.map(|number| number.to_string())),
            ("save", self.save.clone()),
        ];

        let mut words = vec!["test".to_owned()];
        words.extend(flags.iter().filter(|(_, is_given)| *is_given).map(|(name, _)| format!("--{name}")));
        words.extend(options.into_iter().filter_map(|(name, value)| Some(format!("--{name}={}", value?))));
        words.extend(self.forbid.iter().map(|error| format!("--forbid={error}")));
        words.extend(self.settings().iter().map(|setting| format!("--set={setting}")));
        words.push("--".to_owned());
        words.extend(self.files.iter().cloned());
        words
    }
}
