//! Mounts an empty tree for file system test suites, until standard input is closed. Nothing is stored on
//! disk.
//! Usage: `cargo run -p plait-mount --example mount -- DIRECTORY [OTHER_DIRECTORY]`.
//! The second directory acts as another node's mount of the same tree.

#[path = "../tests/cluster/mod.rs"]
mod cluster;

use plait_mount::{Mount, Options};
use std::io;
use std::sync::Arc;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let nodes = cluster::cluster();
    let pairs = std::env::args_os().skip(1).zip(nodes);
    let mounts: Vec<Mount> = pairs
        .map(|(directory, node)| plait_mount::mount(Arc::new(node), Options::new(directory)))
        .collect::<Result<_, _>>()?;
    println!("mounted {} directories", mounts.len());
    io::copy(&mut io::stdin(), &mut io::sink())?;
    mounts.into_iter().try_for_each(Mount::end)?;
    Ok(())
}
