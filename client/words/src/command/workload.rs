//! The options of `load` and `probe`.

use super::Named;
use crate::faults;
use crate::slot::Slot;
use clap::{Args, Subcommand};
use std::time::Duration;

/// The buyers' visits a second, unless the user names a rate, and the highest rate.
pub const BUYERS_RATE: u32 = 20;
pub const BUYERS_RATE_MAX: u32 = 500;

#[derive(Debug, Clone, Args)]
pub struct LoadArgs {
    /// Length of the run
    #[arg(long = "for", value_name = "SPAN", value_parser = faults::span, default_value = "60s")]
    pub span: Duration,
    /// Number of connections
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub clients: u32,
    /// Transactions a second of all clients together [default: no limit]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    pub rate: Option<u32>,
}

#[derive(Debug, Clone, Subcommand)]
pub enum LoadVerb {
    /// Let buyers look at pages, fill carts and order, through a CDN and balancers; the console shows them
    Buyers(BuyersArgs),
    /// Move money between accounts; the total must never change
    Bank {
        #[command(flatten)]
        load: LoadArgs,
        #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(2..=10_000))]
        accounts: u32,
    },
    /// Add to counters; no addition may be lost or counted twice
    Counter {
        #[command(flatten)]
        load: LoadArgs,
        #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=10_000))]
        counters: u32,
    },
    /// Write to the database, the cache and the files as a shop does; no acknowledged write may be lost
    Shop(ShopArgs),
}

#[derive(Debug, Clone, Args)]
pub struct BuyersArgs {
    /// Length of the run
    #[arg(long = "for", value_name = "SPAN", value_parser = faults::span, default_value = "60s")]
    pub span: Duration,
    /// Visits a second. Each looks at a page, and every second one fills a cart and orders
    #[arg(long, default_value_t = BUYERS_RATE, value_parser = clap::value_parser!(u32).range(1..=i64::from(BUYERS_RATE_MAX)))]
    pub rate: u32,
    /// Send all SQL to one node, through the proxy [default: each web server uses its own node]
    #[arg(long)]
    pub one_writer: bool,
    /// Let the supervisor run it as a job, and return at once
    #[arg(long)]
    pub detach: bool,
}

#[derive(Debug, Clone, Args)]
pub struct ShopArgs {
    #[arg(long = "for", value_name = "SPAN", value_parser = faults::span, default_value = "60s")]
    pub span: Duration,
    /// Orders a second. Each also writes to the cache, and every tenth writes a file
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub rate: u32,
    /// Let the supervisor run it as a job, and return at once
    #[arg(long)]
    pub detach: bool,
}

#[derive(Debug, Clone, Subcommand)]
pub enum ProbeVerb {
    /// Write on one node and read at once on another; count the reads that are too old
    Reads {
        #[arg(long, value_name = "NODE", default_value = "n1")]
        write: Named<Slot>,
        #[arg(long, value_name = "NODE", default_value = "n3")]
        read: Named<Slot>,
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=100_000))]
        rounds: u32,
    },
    /// Let two clients read a counter, add one and write it back; count the updates that are lost
    Cashiers {
        #[arg(default_value = "n1")]
        first: Named<Slot>,
        #[arg(default_value = "n2")]
        second: Named<Slot>,
        /// Tries of each client
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
        tries: u32,
    },
    /// Count in a quorum and in an async database of the cache while you break it; Ctrl-C ends it early
    Cache {
        #[arg(long = "for", value_name = "SPAN", value_parser = faults::span, default_value = "60s")]
        span: Duration,
    },
}
