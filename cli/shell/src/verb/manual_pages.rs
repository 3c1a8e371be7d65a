//! `plait manual-pages` writes one manual page for each command, for the archive and the package.

use crate::cli::Cli;
use clap::{Command, CommandFactory};
use clap_mangen::Man;
use plait_control::fail::{Fail, Res};
use plait_trial::outputs;
use std::path::Path;

/// Writes the page of a command, and those of its subcommands.
fn write_pages(command: &Command, dir: &Path) -> Res<()> {
    let page = Man::new(command.clone());
    let path = dir.join(page.get_filename());
    let mut text = Vec::new();
    page.render(&mut text).map_err(|e| Fail::file("write", &path, &e))?;

    // An earlier page begins with the same definitions, and has the same name in its title.
    let text = String::from_utf8_lossy(&text);
    let name = command.get_display_name().unwrap_or(command.get_name());
    let head = text.split_once(name).map_or(&*text, |(head, _)| &text[..head.len() + name.len()]);
    outputs::write(&path, &text, |old| old.starts_with(head), "DIR")?;

    command.get_subcommands().filter(|it| !it.is_hide_set()).try_for_each(|it| write_pages(it, dir))
}

pub fn run(dir: &Path) -> Res<()> {
    let mut command = Cli::command().disable_help_subcommand(true);
    command.build();
    write_pages(&command, dir)
}
