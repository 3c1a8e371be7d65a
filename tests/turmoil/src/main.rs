//! Tier B runs the real host (tokio, tonic, HTTP/2, its queues and deadlines) over a simulated network and clock.
//!
//! Three nodes and their clients run in one process and one thread under turmoil, with the simulator's own disks. The
//! workloads come from `plait_load`, one for each service, and `plait_check` checks their histories.
//!
//! A run depends only on its seed: everything that a node sends, writes or answers goes into one hash, and the same seed must
//! give the same hash in another process. A process runs only one seed, because the replacements for the C library's
//! clock and random numbers are global.

mod cache;
mod clients;
mod disk;
mod faults;
mod files;
mod grpc;
mod libc_instead;
mod load;
mod mysql;
mod net;
mod run;
mod trace;
mod verdict;

use clap::Parser;

/// Runs one seed and prints one line of JSON.
#[derive(Parser)]
struct Args {
    #[arg(long)]
    seed: u64,
    /// Shows the nodes' own log on standard error.
    #[arg(long)]
    log: bool,
    /// Gives the nodes disks that report syncs without doing them, and cuts the power of all. Acknowledged writes are
    /// lost then, so this shows that the checkers notice it.
    #[arg(long)]
    lying_disks: bool,
}

fn main() {
    if !cfg!(target_os = "linux") {
        eprintln!("plait-tier-b needs Linux, because it replaces the clock of Linux's C library");
        std::process::exit(5);
    }

    let args = Args::parse();
    let verdict = run::run(args.seed, args.log, args.lying_disks);
    println!("{}", verdict.json());
    std::process::exit(verdict.exit_code());
}
