//! `plait container-start` is `plait up` with the conventions of MariaDB's image: its variables, its options and its ports.
//!
//! Invariant: a variable or an option of that image either has its effect, or the start names it.

mod clients;
mod options;
mod variables;
mod zone;

pub(super) use clients::write_defaults;

use super::seed::Seed;
use crate::cli::{Cli, Ctx, Verb, parse_words};
use clap::CommandFactory;
use options::Options;
use plait_control::cluster::{self, Cluster};
use plait_control::fail::{Fail, Res};
use plait_control::supervise::talk;
use std::ffi::OsString;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::ExitCode;
use variables::Variables;

const SQL_PORT: u16 = 3306;
const CACHE_PORT: u16 = 6379;
const ZONE: &str = "sql.time_zone";
const DATA_DIRECTORY: &str = "/var/lib/mysql";
/// The places at which Compose files mount options for the server.
const OPTION_DIRECTORIES: [&str; 2] = ["/etc/mysql", "/etc/my.cnf"];

pub async fn run(words: Vec<String>) -> Res<ExitCode> {
    let grammar = Cli::command().args_override_self(true);
    let options = Options::read(&words, &grammar)?;
    let line = ["plait", "up"].into_iter().chain(options.own.iter().map(String::as_str));
    let cli: Cli = match parse_words(&grammar, &line.map(OsString::from).collect::<Vec<_>>()) {
        Ok(cli) => cli,
        Err(code) => return Ok(code),
    };
    let (ctx, Verb::Up(args)) = (cli.global.ctx()?, cli.verb) else {
        unreachable!("the line begins with `up`")
    };

    let environment = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let variables = Variables::of(environment);
    let mut notes = options.notes;
    let mut seed = if ctx.place.exists() {
        notes.extend(variables.unused());
        Seed::default()
    } else {
        Seed { more_files: options.init_files, ..variables.seed(&mut notes)? }
    };

    // A later flag overrides an earlier one.
    let mut defaults = defaults(&ctx, &mut notes).await;
    let system_zone = zone::of_system(&mut notes);
    if is_open(&ctx, ZONE) {
        defaults.extend(system_zone.map(|name| format!("{ZONE}={name}")));
    }
    // MariaDB's image loads the init files without --default-time-zone.
    if options.settings.iter().any(|setting| setting.starts_with(ZONE)) {
        seed.birth.flags.push(format!("{ZONE}={}", system_zone.unwrap_or("UTC")));
    }

    // As in MariaDB's image, the server's options end when they are taken out of the Compose file.
    let of_image = [defaults, options.settings].concat();

    clients::forget_defaults(&ctx.place);
    seed.client_user = Some(variables.client_user());

    notes.extend(unread_mounts(&plait_system::machine::mounts()));
    notes.iter().for_each(|note| ctx.say.note(note));
    super::start(&ctx, &args, seed, of_image).await.map(|()| ExitCode::SUCCESS)
}

/// True if neither a `PLAIT_…` variable nor `cluster.toml` has this setting.
fn is_open(ctx: &Ctx, key: &str) -> bool {
    !is_in_environment(key) && Cluster::load(&ctx.place).iter().all(|it| !it.rest.contains_key(key))
}

/// The image's ports, as `KEY=VALUE`.
async fn defaults(ctx: &Ctx, notes: &mut Vec<String>) -> Vec<String> {
    let is_running = talk::view(&ctx.place).await.is_ok();
    let mut settings = Vec::new();

    for (key, port) in [("proxy.sql_port", SQL_PORT), ("proxy.cache_port", CACHE_PORT)] {
        match TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)) {
            _ if !is_open(ctx, key) || is_running => {}
            Ok(_) => settings.push(format!("{key}={port}")),
            Err(error) => notes.push(format!("the cluster does not listen on port {port}: {error}")),
        }
    }
    settings
}

fn is_in_environment(key: &str) -> bool {
    std::env::var_os(cluster::variable(key)).is_some_and(|value| !value.is_empty())
}

/// One note for each mount that MariaDB's image would use, and Plait does not.
fn unread_mounts(mountinfo: &str) -> Vec<String> {
    let note = |point: &str| match Path::new(point) {
        path if path.starts_with(DATA_DIRECTORY) => Some(format!(
            "the volume at {point} is not used; mount it at /mnt/plait, or the data is lost with this container"
        )),
        _ if OPTION_DIRECTORIES.iter().any(|directory| point.starts_with(directory)) => {
            Some(format!("{point} has no effect on the server; give its options in `command:`"))
        }
        _ => None,
    };
    mountinfo.lines().filter_map(|line| note(line.split(' ').nth(4)?)).collect()
}

fn wrong_value(name: &str, why: impl Into<String>) -> Fail {
    Fail::usage(format!("the value of {name} can't be used"), why).next("correct it in the Compose file")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounts_for_mariadb_are_named() {
        let mounts =
            ["/", "/var/lib/mysql", "/var/lib/mysql-files", "/etc/mysql/conf.d/my.cnf", "/mnt/plait"];
        let notes =
            unread_mounts(&mounts.map(|point| format!("1 2 0:3 / {point} rw - ext4 a rw\n")).concat());

        assert_eq!(notes.len(), 2, "{notes:?}");
        assert!(notes[0].contains("/var/lib/mysql is not used") && notes[1].contains("conf.d/my.cnf"));
    }
}
