//! Places an order by running the user's command.

use plait_load::{Answer, Got};
use std::process::Stdio;

/// Runs a command of the shell with these variables, and the order's name in `PLAIT_ORDER`. The error has its last words.
pub async fn order(command: &str, variables: &[(&str, String)], name: &str) -> Result<(), String> {
    let mut shell = tokio::process::Command::new("/bin/sh");
    shell.args(["-c", command]).envs(variables.iter().cloned()).env("PLAIT_ORDER", name);
    let ran = shell.stdin(Stdio::null()).kill_on_drop(true).output().await.map_err(|e| e.to_string())?;
    let said = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
    let failure = || format!("{} {}", ran.status, said.lines().next_back().unwrap_or_default());
    if ran.status.success() { Ok(()) } else { Err(failure()) }
}

/// A command that has failed may have done its work.
pub async fn ask(command: &str, variables: &[(&str, String)], name: &str) -> Answer {
    order(command, variables, name).await.map_or_else(Answer::Lost, |()| Answer::Done(Got::default()))
}
