//! `plait-node upgrade`: prints what the directories need, or converts them and prints each step as a line.

use crate::stage::NodeDir;
use crate::survey::{self, Need};
use crate::{Error, upgrade};
use plait_base::{FORMAT, FORMATS, Slot};
use plait_host::cli::Upgrade;
use plait_host::config::Config;
use plait_host::dir;
use plait_host::exit::Exit;
use std::io::Write;
use std::time::{Duration, Instant};

/// Longest wait for a directory's lock. The process of an interrupted conversion may still be ending.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(2);
const LOCK_AGAIN: Duration = Duration::from_millis(20);

/// Carries out the command. `config` reads the configuration, which a dry run does not need.
pub fn run(args: &Upgrade, config: &dyn Fn() -> Result<Config, Exit>) -> Result<(), Exit> {
    let dirs = Slot::ALL.map(|slot| NodeDir::new(slot, args.dirs[slot.at()].clone()));
    let found = survey::all(&dirs).map_err(exit)?;
    let need = survey::need(&found);
    if args.dry_run {
        let document = serde_json::json!({
            "schema": "plait.node-upgrade/1",
            "format": FORMAT,
        "opens_from": FORMATS.start(),
            "formats": found.map(survey::Found::format),
            "convert": need != Need::Nothing,
        });
        print(&document.to_string());
        return Ok(());
    }
    if need == Need::Nothing {
        print("nothing needs to be converted");
        return Ok(());
    }
    let config = config()?;
    let _locks = dirs.iter().map(lock).collect::<Result<Vec<_>, _>>()?;
    upgrade(&config, &dirs, args.i_accept_data_loss, &mut |line| line.into_iter().for_each(print))
        .map_err(exit)
}

/// The conversion goes on if nobody reads its output.
fn print(line: &str) {
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// Takes the lock that a node of any release holds while it runs.
fn lock(node: &NodeDir) -> Result<std::fs::File, Exit> {
    let began = Instant::now();
    loop {
        match dir::open(&node.path) {
            Err(_) if began.elapsed() < LOCK_WAIT_MAX => std::thread::sleep(LOCK_AGAIN),
            opened => return opened,
        }
    }
}

fn exit(error: Error) -> Exit {
    match error {
        Error::Disk { .. } => Exit::Environment(error.to_string()),
        Error::NoMajority(why) => Exit::Refused(why),
        Error::Unusable(why) => Exit::WrongState(why),
        Error::Differs(why) => Exit::Bug(why),
    }
}
