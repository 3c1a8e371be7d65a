//! Takes the contents out of a real service, and puts them in: a script of SQL for MariaDB, and an RDB file for Redis.

use crate::settings::Settings;
use crate::{Service, data, tools};
use plait_proto::doors;
use plait_supervisor::cluster::Cluster;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Place};
use plait_supervisor::slot::Slot;
use std::fs::File;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// A client program of MariaDB that is logged in at a node.
fn sql_client(place: &Place, slot: Slot, program: &str) -> Res<Command> {
    let (port, (user, password)) =
        (Cluster::load(place)?.block().sql(slot), Settings::load(place, slot)?.users().remove(0));
    let mut command = Command::new(tools::find(program)?);
    command.args([
        "--no-defaults",
        "--host=127.0.0.1",
        "--default-character-set=utf8mb4",
        "--max-allowed-packet=1G",
    ]);
    command
        .args([format!("--port={port}"), format!("--user={user}")])
        .env("MYSQL_PWD", password)
        .stdin(Stdio::null());
    Ok(command)
}

async fn finish(command: &mut Command, what: &str) -> Res<String> {
    let failed = |why: String| Fail::state(what, why).next("plait status");
    let output = command.kill_on_drop(true).output().await.map_err(|error| failed(error.to_string()))?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Writes the contents of a node's server to a file, as they are at one instant. SQL's users are not among them.
pub async fn dump(place: &Place, service: Service, slot: Slot, file: &Path) -> Res<()> {
    let what = format!("the contents of {} were not read", crate::program(service));
    let mut command = match service {
        Service::Sql => {
            let own = "SELECT schema_name FROM information_schema.schemata \
                       WHERE schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')";
            let names = finish(sql_client(place, slot, "mariadb")?.args(["-NBre", own]), &what).await?;
            let mut command = sql_client(place, slot, "mariadb-dump")?;
            command.args([
                "--single-transaction",
                "--routines",
                "--hex-blob",
                "--skip-add-locks",
                "--databases",
            ]);
            command.arg("--result-file").arg(file).arg("--").args(names.lines());
            command
        }
        Service::Cache => {
            let port = Cluster::load(place)?.block().port(&doors::REPLICA, slot).to_string();
            let mut command = Command::new(tools::find("redis-cli")?);
            command.envs(
                Settings::load(place, slot)?.cache_password().map(|password| ("REDISCLI_AUTH", password)),
            );
            command.args(["-p", &port, "--rdb"]).arg(file).stdin(Stdio::null());
            command
        }
        Service::Files => return Err(Fail::bug(what, "files are copied through their mount")),
    };
    finish(&mut command, &what).await.map(drop)
}

/// Runs a script on a node's MariaDB, until a statement fails.
pub async fn load_sql(place: &Place, slot: Slot, script: &Path) -> Res<()> {
    let input = File::open(script).map_err(|e| Fail::file("read", script, &e))?;
    let what = format!("MariaDB has refused {}", script.display());
    finish(sql_client(place, slot, "mariadb")?.arg("--binary-mode").stdin(input), &what).await.map(drop)
}

/// Gives the Redis of a cluster that is down the keys of an RDB file, in the place of those that it has. Redis reads such
/// a file only when it starts.
pub fn load_cache(place: &Place, rdb: &Path) -> Res<()> {
    for slot in Slot::ALL {
        let dir = data::dir(place, slot).join("redis");
        home::remove_tree(&dir).and_then(|()| home::make_dir(&dir))?;
        std::fs::copy(rdb, dir.join("dump.rdb")).map_err(|e| Fail::file("copy", rdb, &e))?;
    }
    Ok(())
}
