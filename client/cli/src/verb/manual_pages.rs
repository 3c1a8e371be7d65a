//! `plait manual-pages` writes one manual page for each command, for the archive and the package.

use crate::cli::Cli;
use clap::CommandFactory;
use plait_control::fail::{Fail, Res};
use std::path::Path;

pub fn run(dir: &Path) -> Res<()> {
    std::fs::create_dir_all(dir)
        .and_then(|()| clap_mangen::generate_to(Cli::command(), dir))
        .map_err(|e| Fail::file("write", dir, &e))
}
