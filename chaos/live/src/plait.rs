//! Runs the program `plait` to find, break and repair a cluster.
//!
//! The process that runs the workloads must not start `plait` itself. A child inherits the workloads' open
//! files, and `exec` closes them, which waits for the node that serves the mount. If that node is paused,
//! `plait resume` would never start. So a launcher process is started before any file is open, and it runs all
//! commands. It reads one command per line and writes one result per line, both in JSON.

use crate::fail::{Fail, Res};
use serde_json::Value;
use std::io::{self, Write};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{ChildStdin, ChildStdout, Command};
use tokio::sync::Mutex;

/// Time-out for one command. It is longer than any time-out inside `plait`.
const VERB_MAX: Duration = Duration::from_secs(90);

/// A cluster of Plait on this machine.
#[derive(Debug, Clone)]
pub struct Plait {
    /// Pipes to and from the launcher. It exits when they are closed.
    launcher: Arc<Mutex<(ChildStdin, BufReader<ChildStdout>)>>,
    /// Options that select the cluster, added to every command.
    which: Vec<String>,
}

impl Plait {
    pub fn new(name: Option<&str>, data_dir: Option<&Path>) -> Res<Plait> {
        let me = std::env::current_exe()
            .map_err(|why| Fail::unfit("the path of this program is not known", why.to_string()))?;
        let program = me.with_file_name("plait");
        if !program.exists() {
            return Err(Fail::unfit(
                "the program `plait` is not beside this one",
                format!("{} does not exist", program.display()),
            )
            .next("build both: cargo build --profile sim --workspace")
            .next("ask another cluster: --target mysql://user:password@host:port/db"));
        }
        let mut which = Vec::new();
        which.extend(name.iter().flat_map(|name| ["--name".to_owned(), (*name).to_owned()]));
        which.extend(data_dir.iter().flat_map(|dir| ["--data-dir".to_owned(), dir.display().to_string()]));
        // The launcher gets its own process group, because it must still undo the faults after Ctrl-C.
        let child = Command::new(me)
            .arg("launcher")
            .arg(program)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|why| Fail::unfit("can't start a process", why.to_string()))?;
        let (input, output) = child.stdin.zip(child.stdout).expect("both are pipes");
        Ok(Plait { launcher: Arc::new(Mutex::new((input, BufReader::new(output)))), which })
    }

    /// Runs a command and returns its JSON document. The error says why it failed.
    pub async fn run(&self, words: &[String]) -> Result<Value, String> {
        let (input, output) = &mut *self.launcher.lock().await;
        let exchange = async {
            let command = Value::from([words, &self.which].concat());
            input.write_all(format!("{command}\n").as_bytes()).await?;
            let mut line = String::new();
            output.read_line(&mut line).await?;
            io::Result::Ok(serde_json::from_str(&line)?)
        };
        let result = exchange.await.unwrap_or_else(|why| Err(format!("the launcher has ended: {why}")));
        result.map_err(|why| format!("plait {}: {why}", words.join(" ")))
    }

    pub async fn say(&self, words: &str) -> Result<Value, String> {
        self.run(&words.split(' ').map(str::to_owned).collect::<Vec<_>>()).await
    }
}

/// The launcher's main function. Runs `program` once for each line of standard input.
pub fn launcher(program: &Path) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    for line in io::stdin().lines() {
        let result = runtime.block_on(launch(program, serde_json::from_str(&line?)?));
        writeln!(io::stdout(), "{}", serde_json::to_string(&result)?)?;
    }
    Ok(())
}

async fn launch(program: &Path, words: Vec<String>) -> Result<Value, String> {
    let mut command = Command::new(program);
    command.args(words).args(["--json", "--quiet"]).stdin(Stdio::null()).kill_on_drop(true);
    let output = match tokio::time::timeout(VERB_MAX, command.output()).await {
        Ok(Ok(output)) => output,
        Ok(Err(why)) => return Err(format!("{}: {why}", program.display())),
        Err(_) => return Err(format!("it did not end within {} s", VERB_MAX.as_secs())),
    };
    let document = serde_json::from_slice::<Value>(&output.stdout).ok();
    match (output.status.success(), document) {
        (true, Some(document)) => Ok(document),
        (true, None) => Err("it wrote no JSON".to_owned()),
        (false, Some(document)) => Err(format!(
            "{}: {}",
            document["what"].as_str().unwrap_or("refused"),
            document["why"].as_str().unwrap_or("no reason given")
        )),
        (false, None) => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}
