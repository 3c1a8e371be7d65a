//! The commands that need a simulated cluster, because they handle single messages or time. A shell's help leaves them out.

use super::Named;
use crate::faults;
use crate::slot::Slot;
use std::time::Duration;

/// What happens to a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Mishap {
    Drop,
    Delay,
    Deliver,
    Repeat,
}

#[derive(Debug, Clone, PartialEq, Eq, clap::Subcommand)]
pub enum Simulated {
    /// In the playground: go on until such a message is sent, or for a time
    #[command(hide = true)]
    Step {
        /// A kind of message and perhaps its links, or a message's number
        which: Vec<String>,
        #[arg(long = "for", value_name = "SPAN", value_parser = faults::span, conflicts_with = "which")]
        span: Option<Duration>,
    },
    /// In the playground: lose, delay, deliver or repeat the newest such message
    #[command(hide = true)]
    Message {
        mishap: Mishap,
        which: Vec<String>,
        /// The delay
        #[arg(long, value_name = "SPAN", value_parser = faults::span, default_value = "100ms")]
        by: Duration,
    },
    /// In the playground: lose all such messages, until `heal`
    #[command(hide = true)]
    DropAll { which: Vec<String> },
    /// In the playground: write one row, and show the times of its path
    #[command(hide = true)]
    Write { node: Named<Slot> },
    /// In the playground and the console: end the load, and check it
    #[command(hide = true)]
    EndLoad,
    /// In a scenario: end the time to live of this key
    #[command(hide = true)]
    Expire {
        #[arg(allow_hyphen_values = true)]
        key: String,
    },
}

impl Simulated {
    /// The places that can run it.
    pub fn home(&self) -> &'static str {
        match self {
            Simulated::Expire { .. } => "only a scenario has it: plait test FILE",
            Simulated::EndLoad => {
                "only the playground and the console have it; a shell has `plait jobs cancel`"
            }
            _ => "only the playground has it: plait play",
        }
    }
}
