//! The options of `plait load`.

use crate::verb;
use clap::{Args, Subcommand};
use plait_control::faults;
use std::time::Duration;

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

#[derive(Debug, Subcommand)]
pub enum LoadVerb {
    /// Let buyers look at pages, fill carts and order, through a CDN and balancers; the console shows them
    Buyers(verb::buyers::BuyersArgs),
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
    Shop(verb::shop::ShopArgs),
}
