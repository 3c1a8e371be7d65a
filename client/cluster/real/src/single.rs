//! One real MariaDB and one real Redis in a private directory, as a shop without a cluster has them.
//!
//! Both keep each acknowledged write through a kill. They listen on 127.0.0.1, and have a password that is drawn for them.

use crate::{Service, galera, sql, tools};
use plait_library::resp;
use plait_supervisor::context::Context;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home;
use plait_supervisor::ports::local;
use plait_supervisor::process::mark::{HELPER, Mark};
use rustix::process::{Pid, Signal, geteuid, kill_process};
use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};

const START_MAX: Duration = Duration::from_secs(120);
const USER: &str = "plait";
const DATABASE: &str = "shop";

pub struct SingleServer {
    pub service: Service,
    pub port: u16,
    password: String,
    program: PathBuf,
    arguments: Vec<String>,
    dir: PathBuf,
    /// `None` while it is down.
    child: Option<Child>,
    pub is_paused: bool,
}

fn free_port() -> Res<u16> {
    let port = TcpListener::bind(local(0)).and_then(|listener| listener.local_addr());
    port.map(|address| address.port()).map_err(|error| Fail::unfit("no port is free", error.to_string()))
}

/// A command that the private directory's reaper ends, if this process is killed.
fn command(ctx: &Context, program: &Path, dir: &Path) -> Res<Command> {
    let path = dir.join("log");
    let log = || {
        File::options()
            .create(true)
            .append(true)
            .open(&path)
            .map_err(|error| Fail::file("write", &path, &error))
    };

    let mut command = std::process::Command::new(program);
    command.current_dir(dir).env("TMPDIR", dir).stdin(Stdio::null()).stdout(log()?).stderr(log()?);
    Mark::of_run(&ctx.place.home).give(&mut command, HELPER);
    Ok(Command::from(command))
}

fn failure(what: &str, dir: &Path) -> Fail {
    let log = std::fs::read_to_string(dir.join("log")).unwrap_or_default();
    let lines: Vec<&str> = log.lines().collect();
    let errors: Vec<&str> = lines.iter().copied().filter(|line| line.contains("ERROR")).collect();

    let shown = if errors.is_empty() { &lines[lines.len().saturating_sub(5)..] } else { &errors[..] };
    Fail::unfit(what, shown.join("\n"))
        .next("check the settings; if AppArmor or SELinux has denied it, `sudo dmesg` says so")
}

impl SingleServer {
    fn new(ctx: &Context, service: Service, name: &str, program: PathBuf) -> Res<SingleServer> {
        let dir = ctx.place.real().join(name);
        home::make_dir(&dir)?;

        let (port, password) = (free_port()?, home::secret()?);
        Ok(SingleServer {
            service,
            port,
            password,
            program,
            arguments: Vec::new(),
            dir,
            child: None,
            is_paused: false,
        })
    }

    /// Installs a MariaDB with the empty database `shop`. `variables` are the names and values of system variables.
    pub async fn mariadb(ctx: &Context, variables: &[(String, String)]) -> Res<SingleServer> {
        home::make_dir(&ctx.place.real())?;
        let mut server =
            SingleServer::new(ctx, Service::Sql, "mariadb", galera::server_program(&ctx.place)?)?;

        let mut common =
            vec!["--no-defaults".to_owned(), format!("--datadir={}", server.dir.join("data").display())];
        common.extend(["--skip-name-resolve", "--innodb-log-file-size=16M"].map(str::to_owned));
        common.extend(geteuid().is_root().then(|| "--user=root".to_owned()));
        server.install(ctx, &common).await?;

        let own = [
            "--bind-address=127.0.0.1",
            "--socket=socket",
            "--character-set-server=utf8mb4",
            "--collation-server=utf8mb4_general_ci",
            "--innodb-flush-log-at-trx-commit=2",
            // From 11.6 on it would be on, which MySQL never has.
            "--loose-innodb-snapshot-isolation=OFF",
        ];
        server.arguments =
            [common, own.map(str::to_owned).into(), vec![format!("--port={}", server.port)]].concat();
        server.arguments.extend(variables.iter().map(|(name, value)| format!("--{name}={value}")));
        Ok(server)
    }

    async fn install(&self, ctx: &Context, arguments: &[String]) -> Res<()> {
        let script = self.dir.join("accounts.sql");
        let statements = format!(
            "FLUSH PRIVILEGES;\nCREATE DATABASE {DATABASE} COLLATE utf8mb4_general_ci;\n\
             CREATE USER {USER}@'%' IDENTIFIED BY '{}';\nGRANT ALL ON *.* TO {USER}@'%' WITH GRANT OPTION;\n",
            self.password
        );
        home::write(&script, &statements)?;

        let mut install = command(ctx, &tools::find("mariadb-install-db")?, &self.dir)?;
        install.env("MYSQLD_BOOTSTRAP", &self.program).args(arguments);
        install
            .args(["--force", "--skip-test-db", "--auth-root-authentication-method=socket"])
            .arg(format!("--extra-file={}", script.display()));

        let status = ctx.unless_cancelled(async { Ok(install.status().await) }).await?;
        if status.is_ok_and(|status| status.success()) {
            Ok(())
        } else {
            Err(failure("mariadb-install-db has failed", &self.dir))
        }
    }

    pub fn redis(ctx: &Context) -> Res<SingleServer> {
        let mut server = SingleServer::new(ctx, Service::Cache, "redis", tools::find("redis-server")?)?;
        let (port, password) = (server.port, &server.password);

        let settings =
            format!("bind 127.0.0.1\nport {port}\nrequirepass {password}\nappendonly yes\nsave \"\"\n");
        home::write(&server.dir.join("redis.conf"), &settings)?;
        server.arguments = vec!["./redis.conf".to_owned()];
        Ok(server)
    }

    /// The user, the password and the database.
    pub fn login(&self) -> [&str; 3] {
        [USER, &self.password, DATABASE]
    }

    pub fn is_up(&self) -> bool {
        self.child.is_some()
    }

    /// Logs in, and lets the server answer one request.
    pub async fn answers(&self) -> bool {
        if self.service == Service::Sql {
            let Ok(connection) = sql::connect("127.0.0.1", self.port, self.login()).await else {
                return false;
            };
            return connection.disconnect().await.is_ok();
        }

        let Ok(mut connection) = resp::AsyncConnection::open(local(self.port)).await else { return false };
        connection.ask(&["AUTH", &self.password]).await.is_ok()
            && matches!(connection.ask(&["PING"]).await, Ok(resp::Answer::Text(_)))
    }

    fn signal(&self, signal: Signal) {
        let pid = self.child.as_ref().and_then(|child| Pid::from_raw(child.id()? as i32));
        // A server that has just ended by itself needs no signal.
        let _ = pid.map(|pid| kill_process(pid, signal));
    }

    /// Starts or resumes it, and returns once it answers.
    pub async fn start(&mut self, ctx: &Context) -> Res<()> {
        if std::mem::take(&mut self.is_paused) {
            self.signal(Signal::CONT);
        }
        if self.child.is_none() {
            let child =
                command(ctx, &self.program, &self.dir)?.args(&self.arguments).kill_on_drop(true).spawn();
            self.child = Some(child.map_err(|error| Fail::file("run", &self.program, &error))?);
        }

        let look = async || {
            let has_ended = self.child.as_mut().is_none_or(|child| !matches!(child.try_wait(), Ok(None)));
            if has_ended {
                Err(failure("the real server has ended", &self.dir))
            } else {
                Ok(self.answers().await)
            }
        };
        if ctx.until_true(START_MAX, look).await? {
            Ok(())
        } else {
            Err(failure("the real server does not answer", &self.dir))
        }
    }

    pub fn pause(&mut self) {
        self.signal(Signal::STOP);
        self.is_paused = true;
    }

    /// Ends it in order, or else kills it.
    pub async fn end(&mut self, is_orderly: bool) {
        self.signal(if is_orderly { Signal::TERM } else { Signal::KILL });
        self.signal(Signal::CONT);
        self.is_paused = false;

        if let Some(mut child) = self.child.take() {
            // It is gone in either case.
            let _ = child.wait().await;
        }
    }
}
