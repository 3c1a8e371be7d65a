//! Runs a shell script among the init files, as MariaDB's image does.

use crate::cli::Ctx;
use plait_control::cluster::Cluster;
use plait_control::fail::{Code, Fail, Res};
use plait_control::slot::Slot;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// Runs the script `$0`. One that is not executable is sourced, and may use these functions of MariaDB's entrypoint.
const RUNNER: &str = r#"
    docker_process_sql() {
        MYSQL_PWD=$MARIADB_ROOT_PASSWORD mariadb --user=root ${MARIADB_DATABASE:+"--database=$MARIADB_DATABASE"} "$@"
    }
    mysql=(docker_process_sql)
    mysql_note() { echo "$*"; }
    mysql_warn() { echo "$*"; }
    mysql_error() { echo "$*"; exit 1; }

    if [ -x "$0" ]; then "$0"; else . "$0"; fi"#;

/// The clients `mariadb` and `plait` in the script reach the cluster of `ctx` without an option.
pub(super) async fn run(ctx: &Ctx, path: &Path, variables: &[(String, String)]) -> Res<()> {
    let port = Cluster::load(&ctx.place)?.block().sql(Slot::ALL[0]);

    let mut bash = Command::new("bash");
    bash.args(["-e", "-o", "pipefail", "-c", RUNNER]).arg(path);
    bash.envs(variables.iter().cloned());
    // In an ASCII locale, the client would take its input for Latin-1.
    bash.env("LANG", std::env::var_os("LANG").unwrap_or_else(|| "C.UTF-8".into()));
    bash.env("MYSQL_HOST", "127.0.0.1").env("MYSQL_TCP_PORT", port.to_string());
    bash.env("PLAIT_HOME", &ctx.place.home).env("PLAIT_NAME", &ctx.place.name);
    bash.stdin(Stdio::null()).stdout(std::io::stderr()).kill_on_drop(true);

    let status = bash.status().await.map_err(|error| Fail::unfit("can't run bash", error.to_string()))?;
    if status.success() {
        return Ok(());
    }
    Err(Fail::new(Code::Invalid, format!("{} has failed", path.display()), status.to_string())
        .next("its own messages are above; `mariadb` needs no host, port or socket in it"))
}
