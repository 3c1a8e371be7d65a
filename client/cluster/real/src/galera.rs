//! The keeper of one MariaDB server with Galera. It does what an operator does before a start: it installs the first
//! server, recovers the position of one that has crashed, and lets the right one begin the cluster.

pub(crate) mod config;
mod joining;
pub(crate) mod position;
mod watch;
mod zones;

use crate::keeper::{self, Keeper, text_of};
use crate::{choice, network, tools};
use joining::Joining;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Lock, Place};
use plait_supervisor::slot::Slot;
use plait_supervisor::task::spawn_local;
use position::{Copy, RECOVERED};
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::process::Command;
use watch::Watch;

const LOOK_EVERY: Duration = Duration::from_millis(100);
const CONFINED: &str = "/usr/sbin/mariadbd";

pub(crate) async fn keep(keeper: Rc<Keeper>, mut ports: Vec<TcpListener>) -> Res<()> {
    let (Keeper { place, slot, dir, settings, .. }, port) = (&*keeper, keeper.block.sql(keeper.slot));
    home::make_dir(&dir.join("tmp"))?;
    std::env::set_current_dir(dir).map_err(|e| Fail::file("enter", dir, &e))?;
    let server =
        config::Server { slot: *slot, port, dir, provider: &tools::find(tools::PROVIDER)?, settings };
    home::replace(&dir.join("my.cnf"), &server.file(&choice::users_file(place, "my.cnf")?))?;
    let secret = secret(&keeper).await?;
    let program = decide_alone(&keeper).await.and_then(|_alone| server_program(place))?;
    let watch = Rc::new(Watch::new(keeper.clone(), secret.clone()));
    let asked = watch.clone();
    keeper::report(ports.pop().expect("a port for the health"), move |_| {
        let watch = asked.clone();
        async move { watch.look().await }
    });
    keeper::pass_on(&keeper, crate::Service::Sql, ports, network::address(*slot, port));

    if *slot == Slot::ALL[0] && copies(&keeper).iter().all(|copy| *copy == Copy::Empty) {
        watch.enter("installs its system tables");
        install(&keeper, &program, &secret).await?;
    }
    if Copy::of(dir) == Copy::Unknown {
        watch.enter("recovers its position after a crash");
        recover(&keeper, &program).await?;
    }
    let (_running, joining, mut command) = await_turn(&keeper, &program, &watch).await?;
    // Until it answers, the server ignores SIGTERM while it waits for the others.
    let child = keeper.spawn(&mut command, Signal::KILL)?;
    spawn_local(watch.follow(joining));
    keeper.outlive(child).await
}

fn copies(keeper: &Keeper) -> [Copy; 3] {
    Slot::ALL.map(|slot| Copy::of(&position::dir(&keeper.place, slot)))
}

/// The lock under which one keeper at a time decides about the cluster.
async fn decide_alone(keeper: &Keeper) -> Res<Lock> {
    loop {
        match Lock::take(&keeper.place.run().join("galera.lock"), Duration::ZERO)? {
            Some(lock) => return Ok(lock),
            None => tokio::time::sleep(LOOK_EVERY).await,
        }
    }
}

/// The password of the keepers' account. The first keeper draws it.
async fn secret(keeper: &Keeper) -> Res<String> {
    let (_alone, path) = (decide_alone(keeper).await?, keeper.place.real().join("keeper.secret"));
    if !path.exists() {
        home::replace(&path, &home::secret()?)?;
    }
    std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))
}

/// The server's program. The system's own is copied, because Ubuntu's AppArmor profile for its path would keep it out of
/// the cluster's directory. A keeper must hold the lock of [`decide_alone`].
pub(crate) fn server_program(place: &Place) -> Res<PathBuf> {
    let (own, copy) = (tools::find("mariadbd")?, place.real().join("mariadbd"));
    let stamp = |path: &Path| path.metadata().and_then(|it| Ok((it.len(), it.modified()?)));
    if own != Path::new(CONFINED) {
        return Ok(own);
    }

    let refresh = || {
        let wanted = stamp(&own)?;
        if stamp(&copy).ok() != Some(wanted) {
            let next = copy.with_extension("next");
            std::fs::copy(&own, &next)?;
            std::fs::File::open(&next)?.set_modified(wanted.1)?;
            std::fs::rename(&next, &copy)?;
        }
        Ok(())
    };
    refresh().map_err(|error| Fail::file("write", &copy, &error)).map(|()| copy)
}

/// A command that reads the server's `my.cnf`, and no other one.
fn configured(keeper: &Keeper, program: &Path) -> Res<Command> {
    let mut command = keeper.command(program)?;
    command.arg(format!("--defaults-file={}", keeper.dir.join("my.cnf").display()));

    let zone = keeper.settings.get("sql.time_zone").filter(|zone| !zone.starts_with(['+', '-']));
    if let Some(name) = zone {
        command.env("TZ", zones::variable(&name, &keeper.dir)?);
    }
    Ok(command)
}

async fn install(keeper: &Keeper, program: &Path, secret: &str) -> Res<()> {
    let [new, data, script] = ["new", "data", "tmp/keeper.sql"].map(|name| keeper.dir.join(name));
    home::remove_tree(&new)?;
    home::write(&script, &(zones::statements() + &config::keepers_account(secret)))?;
    let mut command = configured(keeper, &tools::find("mariadb-install-db")?)?;
    command.env("MYSQLD_BOOTSTRAP", program);
    command.args([format!("--datadir={}", new.display()), format!("--extra-file={}", script.display())]);
    command.args(["--sql-safe-updates=0", "--autocommit=1"]);
    // Without --force, it fails on a machine that can't look its own name up.
    let output =
        command.args(["--force", "--skip-test-db", "--skip-name-resolve", "--wsrep-on=OFF"]).output().await;
    home::remove(&script)?;
    let failed = |why: String| {
        Fail::unfit("mariadb-install-db has failed", why)
            .next("if AppArmor or SELinux has denied it, `sudo dmesg` says so")
    };
    let output = output.map_err(|error| failed(error.to_string()))?;
    if !output.status.success() {
        return Err(failed(
            String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).trim().to_owned(),
        ));
    }
    home::remove_tree(&data)?;
    std::fs::rename(&new, &data).map_err(|e| Fail::file("rename", &new, &e))
}

/// Asks InnoDB for the position of its last commit, as `galera_recovery` does.
async fn recover(keeper: &Keeper, program: &Path) -> Res<()> {
    let log = keeper.dir.join("recovery.log");
    home::remove(&log)?;
    let mut command = configured(keeper, program)?;
    let status = command.arg("--wsrep-recover").arg(format!("--log-error={}", log.display())).status().await;
    let text = text_of(&log);
    match text.lines().find_map(|line| line.split_once("Recovered position:")) {
        Some((_, position)) => home::replace(&keeper.dir.join(RECOVERED), position.trim()),
        // An interrupted state transfer has left files of two servers.
        None if !position::is_trusted(&keeper.dir) && others_run(keeper)? => {
            home::remove_tree(&keeper.dir.join("data"))
        }
        None => {
            let how = status.map_or_else(|error| error.to_string(), |status| status.to_string());
            let errors = text.lines().filter(|line| line.contains("[ERROR]"));
            let why = errors.fold(how, |why, line| format!("{why}\n{line}"));
            Err(Fail::state("the server's position was not recovered", why)
                .next(format!("see {}", log.display())))
        }
    }
}

/// Takes the lock that a keeper holds while its server runs. `None` if it is taken.
fn running(keeper: &Keeper, slot: Slot, patience: Duration) -> Res<Option<Lock>> {
    Lock::take(&keeper.place.run().join(format!("{slot}.galera.lock")), patience)
}

fn others_run(keeper: &Keeper) -> Res<bool> {
    let runs = |other| running(keeper, other, Duration::ZERO).map(|lock| lock.is_none());
    keeper.slot.others().try_fold(false, |any, other| Ok(any || runs(other)?))
}

/// Waits until another server runs, or this one may begin the cluster. Returns the lock of a running server, its
/// turn to join, and its command.
async fn await_turn(keeper: &Keeper, program: &Path, watch: &Watch) -> Res<(Lock, Joining, Command)> {
    let (mut command, data) = (configured(keeper, program)?, keeper.dir.join("data"));
    let mut joining = Joining::default();
    let _alone = loop {
        let (alone, copies) = (decide_alone(keeper).await?, copies(keeper));
        if others_run(keeper)? {
            if !joining.may_start(keeper, &copies)? {
                watch.enter("waits for another Joiner");
                drop(alone);
                tokio::time::sleep(LOOK_EVERY).await;
                continue;
            }
            if copies[keeper.slot.at()] == Copy::Empty {
                home::remove_tree(&data).and_then(|()| home::make_dir(&data))?;
            }
            watch.enter("looks for the Primary component");
            break alone;
        }
        match position::may_begin(&copies, keeper.slot) {
            Ok(position) => {
                position::appoint(&keeper.place, keeper.slot, position)?;
                command.arg("--wsrep-new-cluster");
                watch.lacks_accounts.set(true);
                watch.enter("begins the cluster, because no other server has newer data");
                break alone;
            }
            Err(awaited) if awaited.is_empty() => watch.enter("waits for the first server"),
            Err(awaited) => {
                let names: Vec<String> = awaited.iter().map(Slot::to_string).collect();
                watch.enter(&format!("waits for {}, which may have newer data", names.join(" and ")));
            }
        }
        drop(alone);
        tokio::time::sleep(LOOK_EVERY).await;
    };
    let recovered = text_of(&keeper.dir.join(RECOVERED));
    if !recovered.is_empty() {
        command.arg(format!("--wsrep-start-position={recovered}"));
        home::remove(&keeper.dir.join(RECOVERED))?;
    }
    // Another keeper may be trying this lock just now.
    let lock = running(keeper, keeper.slot, Duration::from_secs(1))?;
    Ok((
        lock.ok_or_else(|| Fail::state("this server runs already", "another keeper holds its lock"))?,
        joining,
        command,
    ))
}
