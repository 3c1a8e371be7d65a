//! Lets the real programs read a user's configuration file, before any server starts or stops for it.
//!
//! Each program gets the whole file that a server would get, in a scratch directory, and ends without serving.

use crate::choice::{FILES, users_file};
use crate::galera::config::Server;
use crate::redis::config::{Chosen, Node};
use crate::settings::Settings;
use crate::{Service, production, tools};
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Place};
use plait_supervisor::ports::{Block, DEFAULT_BASE};
use plait_supervisor::slot::Slot;
use std::path::Path;
use std::process::{Command, Stdio};

/// Number of a program's lines that an error quotes.
const QUOTED_MAX: usize = 4;

/// Checks the copies that a cluster keeps of the user's files for one service.
pub fn kept_files(place: &Place, service: Service) -> Res<()> {
    for (name, _) in FILES.into_iter().filter(|(_, of)| *of == service) {
        file(name, &users_file(place, name)?, &place.dir().join(name).display().to_string())?;
    }
    Ok(())
}

/// Checks the text of the file `name`, such as `my.cnf`. `source` says where the user can correct it.
pub(crate) fn file(name: &str, text: &str, source: &str) -> Res<()> {
    if text.trim().is_empty() {
        return Ok(());
    }

    let scratch = tempfile::tempdir()
        .map_err(|error| Fail::unfit("can't make a temporary directory", error.to_string()))?;
    let dir = scratch.path().join("check");
    home::make_dir(&dir.join("tmp"))?;
    let complaints = if name == "my.cnf" { of_mariadb(text, &dir) } else { of_redis(name, text, &dir) };

    let mut complaints = complaints?;
    if complaints.is_empty() {
        return Ok(());
    }
    complaints.truncate(QUOTED_MAX);
    Err(Fail::usage(format!("the server refuses your {name}"), complaints.join("\n"))
        .next(format!("correct {source}; no server was started or stopped")))
}

/// Runs a program in `dir`. Returns whether it has succeeded, and all that it has printed.
fn run(program: &str, words: &[&str], dir: &Path) -> Res<(bool, String)> {
    let output =
        Command::new(tools::find(program)?).args(words).current_dir(dir).stdin(Stdio::null()).output();
    let output = output.map_err(|error| Fail::unfit(format!("can't run {program}"), error.to_string()))?;
    Ok((
        output.status.success(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    ))
}

fn of_mariadb(text: &str, dir: &Path) -> Res<Vec<String>> {
    let provider = tools::find(tools::PROVIDER)?;
    let server =
        Server { slot: Slot::ALL[0], port: 3306, dir, provider: &provider, settings: &Settings::default() };
    home::make_dir(&dir.join("data"))?;
    home::write(&dir.join("my.cnf"), &server.file(text))?;

    let (is_accepted, said) = run("mariadbd", &["--defaults-file=my.cnf", "--help", "--verbose"], dir)?;
    if !is_accepted {
        let errors: Vec<String> =
            said.lines().filter_map(|line| Some(line.split_once("[ERROR] ")?.1.to_owned())).collect();
        return Ok(if errors.is_empty() {
            said.lines().map(str::to_owned).chain(["it has failed".to_owned()]).collect()
        } else {
            errors
        });
    }

    // Only a server that starts loads Galera. The library has the last part of each option's name among its texts.
    let library = std::fs::read(&provider).map_err(|error| Fail::file("read", &provider, &error))?;
    let is_known = |name: &&str| {
        let end = format!("{}\0", name.rsplit('.').next().unwrap_or_default());
        memchr::memmem::find(&library, end.as_bytes()).is_some()
    };
    let names = production::provider_options(text).into_iter().map(production::provider_name);
    Ok(names.filter(|name| !is_known(name)).map(|name| format!("Galera has no option '{name}'")).collect())
}

fn of_redis(name: &str, text: &str, dir: &Path) -> Res<Vec<String>> {
    let chosen = Chosen { epoch: 0, primary: Slot::ALL[0] };
    let node =
        Node { slot: Slot::ALL[0], block: Block::new(DEFAULT_BASE)?, settings: &Settings::default(), chosen };
    let is_sentinel = name == "sentinel.conf";
    let whole = if is_sentinel { node.sentinel(text, "") } else { node.server(text) };
    // Without a port, the server ends as soon as it has read its file.
    home::write(&dir.join(name), &(whole + "port 0\n"))?;

    let words: &[&str] = if is_sentinel { &[name, "--sentinel"] } else { &[name] };
    let (_, said) = run("redis-server", words, dir)?;
    let complaint = said.lines().skip_while(|line| !line.contains("FATAL CONFIG FILE ERROR")).skip(1);
    // The number of the line is that of the whole file, and not of the user's.
    Ok(complaint.filter(|line| !line.starts_with("Reading the configuration")).map(str::to_owned).collect())
}
