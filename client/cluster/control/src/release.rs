//! Checks that a program of another release can run a node of this cluster.

pub use plait_supervisor::release::{of, set};

use crate::account::{self, Account};
use crate::fail::{Fail, Res};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

/// Other commands find a node's process by this name.
const NAME: &str = "plait-node";
const ANSWER_MAX: Duration = Duration::from_secs(20);

/// Finds the program at `path` or in that directory, and checks that it can join the nodes that have answered.
pub async fn check(path: &Path, accounts: &[Account; 3]) -> Res<PathBuf> {
    let refusal = |why: String| {
        Fail::usage(format!("{} can't run a node", path.display()), why)
            .next(format!("name the program {NAME} of a release, or its directory"))
    };
    let program = if path.is_dir() { path.join(NAME) } else { path.to_owned() };
    let program = std::path::absolute(&program).map_err(|e| refusal(e.to_string()))?;
    if !program.ends_with(NAME) || program.to_str().is_none() {
        return Err(refusal(format!("its name must be {NAME}, and its path valid UTF-8")));
    }
    let mut command = tokio::process::Command::new(&program);
    let ran = command.arg("versions").stdin(Stdio::null()).kill_on_drop(true).output();
    let ran =
        tokio::time::timeout(ANSWER_MAX, ran).await.map_err(|_| refusal("it does not answer".to_owned()))?;
    let known: Value =
        serde_json::from_slice(&ran.map_err(|e| refusal(e.to_string()))?.stdout).unwrap_or_default();
    let at_once = "stop the cluster, and start it with that release: docs/guides/upgrading.md";
    for (at, what) in ["format", "protocol", "rules"].into_iter().enumerate() {
        let Ok([oldest, newest]) = serde_json::from_value::<[u64; 2]>(known[what].clone()) else {
            return Err(refusal(
                "it does not say which versions it knows, so it is too old or not Plait's".to_owned(),
            ));
        };
        let mut used = account::statuses(accounts).filter_map(|it| [it.format, it.protocol, it.rules][at]);
        if let Some(used) = used.find(|used| !(oldest..=newest).contains(used)) {
            let why = format!("the cluster uses {what} {used}, and the program knows {oldest} to {newest}");
            let next =
                if used > newest { "use a newer release; to go back, restore a backup" } else { at_once };
            return Err(Fail::state(format!("{} can't join this cluster", program.display()), why).next(next));
        }
    }
    Ok(program)
}
