//! Runs the shell scripts among the init files in one shell, as MariaDB's image does.

use crate::cli::Ctx;
use plait_control::cluster::Cluster;
use plait_control::fail::{Code, Fail, Res};
use plait_control::slot::Slot;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

const RUNNER: &str = include_str!("shell.sh");

pub(super) struct Shell {
    bash: Child,
    paths: ChildStdin,
    answers: BufReader<ChildStdout>,
}

fn unfit(error: io::Error) -> Fail {
    Fail::unfit("can't run bash", error.to_string())
}

impl Shell {
    /// The clients `mariadb` and `plait` in a script reach the cluster of `ctx` without an option.
    pub fn start(ctx: &Ctx, variables: &[(String, String)]) -> Res<Shell> {
        let port = Cluster::load(&ctx.place)?.block().sql(Slot::ALL[0]);

        let mut bash = Command::new("bash");
        bash.args(["-c", RUNNER]).envs(variables.iter().cloned());
        // In an ASCII locale, the client would take its input for Latin-1.
        bash.env("LANG", std::env::var_os("LANG").unwrap_or_else(|| "C.UTF-8".into()));
        bash.env("MYSQL_HOST", "127.0.0.1").env("MYSQL_TCP_PORT", port.to_string());
        bash.env("PLAIT_HOME", &ctx.place.home).env("PLAIT_NAME", &ctx.place.name);

        let mut bash =
            bash.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().map_err(unfit)?;
        let (paths, answers) = bash.stdin.take().zip(bash.stdout.take()).expect("both are piped");
        Ok(Shell { bash, paths, answers: BufReader::new(answers) })
    }

    /// Runs a script, and returns the value of `MYSQL_DATABASE` after it. `None` if it has ended the shell with `exit 0`.
    pub async fn run(&mut self, path: &Path) -> Res<Option<String>> {
        self.paths.write_all(&[path.as_os_str().as_bytes(), b"\0"].concat()).await.map_err(unfit)?;

        // A script's background job may keep the pipe open after the shell's end.
        let mut answer = Vec::new();
        let status = tokio::select! {
            Ok(1..) = self.answers.read_until(0, &mut answer) => None,
            status = self.bash.wait() => Some(status.map_err(unfit)?),
        };

        match status {
            None => Ok(Some(String::from_utf8_lossy(&answer).trim_end_matches('\0').to_owned())),
            Some(status) if status.success() => Ok(None),
            Some(status) => {
                Err(Fail::new(Code::Invalid, format!("{} has failed", path.display()), status.to_string())
                    .next("its own messages are above; `mariadb` needs no host, port or socket in it"))
            }
        }
    }
}
