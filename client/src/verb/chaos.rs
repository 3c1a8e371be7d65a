//! `plait chaos …` runs the simulator, `plait-chaos`, which is a separate program in the same directory.

use crate::cluster;
use crate::fail::{Fail, Res};
use crate::home::Place;
use std::os::unix::process::CommandExt;

/// Replaces this process with the simulator, passing on the cluster and the output format. Returns only on
/// failure.
pub fn exec(args: &[String], place: &Place, json: bool) -> Fail {
    let program: Res<_> = cluster::sibling("plait-chaos");
    match program {
        Ok(program) => {
            let mut command = std::process::Command::new(&program);
            command.env("PLAIT_HOME", &place.home).env("PLAIT_NAME", &place.name);
            let asked = args.iter().any(|arg| arg == "--json");
            let e = command.args((json && !asked).then_some("--json")).args(args).exec();
            Fail::unfit(format!("can't run {}", program.display()), e.to_string())
        }
        Err(fail) => fail,
    }
}
