//! Starts the supervisor's process, for `plait up` or for a command that finds nodes without a supervisor.

use crate::fail::{Code, Fail, Res};
use crate::home::Place;
use crate::tail;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Longest time until the supervisor listens.
const READY_MAX: Duration = Duration::from_secs(10);
/// Number of lines of the supervisor's log that are shown if it fails to start.
const LOG_LINES: usize = 20;

/// Starts a supervisor, waits until it listens, and returns its pid. `child` is set as soon as the process
/// exists, so that the caller can stop the process after an error. The supervisor exits when its standard
/// input is closed.
pub async fn supervisor(place: &Place, child: &mut Option<Child>) -> Res<u32> {
    spawn(place, &[], Stdio::piped(), child).await
}

/// Starts a supervisor for nodes whose former supervisor has died.
pub async fn successor(place: &Place) -> Res<()> {
    spawn(place, &["--successor"], Stdio::null(), &mut None).await.map(drop)
}

async fn spawn(place: &Place, flags: &[&str], stdin: Stdio, child: &mut Option<Child>) -> Res<u32> {
    let me = std::env::current_exe()
        .map_err(|e| Fail::unfit("can't tell where plait itself is", e.to_string()))?;
    // `plait test --live` runs in a program that can't supervise.
    let me = if me.ends_with("plait-chaos") { crate::programs::sibling("plait")? } else { me };
    let path = place.log("supervise");
    let log =
        File::options().create(true).append(true).open(&path).map_err(|e| Fail::file("write", &path, &e))?;
    let started = Command::new(&me)
        .args(["supervise", "--name", &place.name])
        .arg("--data-dir")
        .arg(&place.home)
        .args(flags)
        .stdin(stdin)
        .stdout(Stdio::piped())
        .stderr(log)
        // The console reads the labs in this folder, and runs in another directory than this command.
        .envs(
            std::env::var_os("PLAIT_LABS")
                .and_then(|dir| Some(("PLAIT_LABS", std::path::absolute(dir).ok()?))),
        )
        .current_dir("/")
        .spawn();
    let child = child
        .insert(started.map_err(|e| Fail::unfit(format!("can't start {}", me.display()), e.to_string()))?);
    let pid = child.id();
    let stdout = child.stdout.take().expect("it is piped");
    let (said, hear) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let mut line = String::new();
        let _ = BufReader::new(stdout).read_line(&mut line);
        let _ = said.send(line);
    });
    match tokio::time::timeout(READY_MAX, hear).await {
        Ok(Ok(line)) if line.trim() == "ready" => Ok(pid),
        Ok(_) => {
            let code = child.wait().ok().and_then(|status| status.code());
            let fail = if code == Some(Code::Unfit as i32) { Fail::unfit } else { Fail::state };
            Err(fail("the supervisor did not start", tail::tail(&path, LOG_LINES))
                .next(format!("its log: {}", path.display())))
        }
        Err(_) => Err(Fail::timeout(
            "the supervisor did not start in time",
            format!("pid {pid} did not listen within {} s", READY_MAX.as_secs()),
        )
        .next(format!("its log: {}", path.display()))),
    }
}
