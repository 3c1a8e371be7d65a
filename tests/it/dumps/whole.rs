//! A whole server goes out and comes in: each dump tool, with each usual choice of databases, in each direction.

use crate::roundtrip::Maria;
use plait_tests::cluster::{Cluster, run};
use plait_tests::{need, wait};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(300);
/// Offset of MySQL's port in the cluster's block of ports. No node listens there.
const MYSQL_PORT_OFFSET: u16 = 96;

/// One database sorts before `mysql` and one after it. The tables are named like the system's.
const DATA: &str = "
    CREATE DATABASE app COLLATE utf8mb4_general_ci; CREATE DATABASE zoo COLLATE utf8mb4_general_ci;
    CREATE TABLE app.user (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20), photo BLOB);
    INSERT INTO app.user VALUES (1, 'Zoë', x'00ff27'), (2, 'USE `mysql`;', NULL);
    CREATE VIEW app.names AS SELECT name FROM app.user;
    CREATE TABLE zoo.time_zone (id INT PRIMARY KEY, at TIMESTAMP NULL);
    INSERT INTO zoo.time_zone VALUES (1, '2024-02-29 12:00:00'), (2, NULL);
    CREATE TRIGGER zoo.late BEFORE INSERT ON zoo.time_zone FOR EACH ROW SET NEW.id = NEW.id + 100;";
const ROWS: &str = "SELECT id, name, HEX(photo) FROM app.user ORDER BY id; SELECT name FROM app.names ORDER BY name;
    INSERT INTO zoo.time_zone VALUES (3, NULL); SELECT * FROM zoo.time_zone ORDER BY id; DELETE FROM zoo.time_zone WHERE id > 2";
const WIPE: &str = "DROP DATABASE IF EXISTS app; DROP DATABASE IF EXISTS zoo";

const CHOICES: [&str; 6] = [
    "--all-databases",
    "--all-databases --single-transaction --routines --hex-blob",
    "--all-databases --add-drop-database --flush-privileges",
    "--all-databases --skip-lock-tables --complete-insert --skip-extended-insert --replace",
    "--databases app zoo",
    "--databases zoo mysql app",
];

fn login(port: u16) -> String {
    format!("--no-defaults -h127.0.0.1 -P{port} -uplait -pplait --default-character-set=utf8mb4")
}

/// A server with the client and the dump tool of its vendor.
struct Vendor {
    port: u16,
    client: PathBuf,
    dumper: PathBuf,
}

impl Vendor {
    fn sql(&self, cluster: &Cluster, port: u16, text: &str) -> String {
        std::fs::write(cluster.home.join("statements.sql"), text).unwrap();
        cluster.shell(&format!("{} {} < statements.sql", self.client.display(), login(port))).ok().out
    }

    /// Writes `dump.sql`. An error that the tool prints and survives counts too.
    fn dump(&self, cluster: &Cluster, port: u16, choice: &str) {
        let ran =
            cluster.shell(&format!("{} {} {choice} > dump.sql", self.dumper.display(), login(port))).ok();
        // mariadb-dump says that of the two logs in `mysql`, which Plait lacks.
        let is_about_log = |line: &str| {
            choice.contains(" mysql ")
                && line.contains("status information for table")
                && line.contains("_log")
        };
        assert!(
            ran.err.lines().all(|line| !line.to_lowercase().contains("error") || is_about_log(line)),
            "{choice}: {ran}"
        );
    }

    fn compare_all(&self, cluster: &Cluster) {
        let (ours, by_client) =
            (cluster.sql_port(2), |port| format!("{} {} < dump.sql", self.client.display(), login(port)));
        self.sql(cluster, self.port, DATA);
        let wanted = self.sql(cluster, self.port, ROWS);
        assert_eq!(wanted.lines().count(), 10, "{wanted}");

        let load = |command: &str, port: u16, choice: &str| {
            self.sql(cluster, port, WIPE);
            let said = cluster.shell(command).ok().err;
            assert_eq!(self.sql(cluster, port, ROWS), wanted, "{choice}, loaded by {command}");
            said
        };
        let accounts = || self.sql(cluster, self.port, "SELECT user, host FROM mysql.user ORDER BY 1, 2");
        let accounts_before = accounts();

        for choice in CHOICES {
            self.dump(cluster, self.port, choice);
            load(&by_client(ours), ours, choice);
            let said = load("plait sql dump.sql", ours, choice);
            let has_system_tables = choice != "--databases app zoo";
            assert_eq!(
                said.matches("system tables").count(),
                usize::from(has_system_tables),
                "{choice}: {said}"
            );

            self.dump(cluster, ours, choice);
            load("plait sql dump.sql", ours, choice);
            // MySQL's tool drops `mysql` with the others, which no MySQL allows.
            if !choice.contains("--add-drop-database") {
                load(&by_client(self.port), self.port, choice);
            }
        }
        assert_eq!(accounts(), accounts_before, "a dump of Plait has replaced the accounts");
    }
}

#[test]
fn a_whole_mariadb_comes_in_and_a_whole_plait_goes_out() {
    let cluster = Cluster::new("whole-mariadb");
    let Some(maria) = Maria::start(&cluster) else { return };
    cluster.start();

    Vendor { port: maria.port, client: "mariadb".into(), dumper: "mariadb-dump".into() }
        .compare_all(&cluster);
    drop(maria);
    cluster.down();
}

/// A MySQL server that belongs to the test.
struct MySql(Child);

impl MySql {
    fn start(programs: &Path, dir: &Path, port: u16) -> MySql {
        std::fs::create_dir(dir).unwrap();
        let account = "CREATE USER plait IDENTIFIED BY 'plait';\nGRANT ALL ON *.* TO plait;\n";
        std::fs::write(dir.join("init.sql"), account).unwrap();

        let user = run(Command::new("id").arg("-un"), LIMIT).ok().out;
        let server = || {
            let mut command = Command::new(programs.join("mysqld"));
            command.args(["--no-defaults", "--user", user.trim(), "--datadir"]).arg(dir.join("data"));
            command
        };
        run(server().arg("--initialize-insecure"), LIMIT).ok();

        let mut command = server();
        command.args(["--bind-address=127.0.0.1", "--mysqlx=OFF", "--skip-log-bin", "--gtid-mode=OFF"]);
        command.arg(format!("--port={port}")).arg("--socket").arg(dir.join("sock"));
        command.arg("--init-file").arg(dir.join("init.sql"));
        let mysql = MySql(command.stdin(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());

        wait::until("MySQL answers", LIMIT, || {
            let ran = run(
                Command::new(programs.join("mysql")).args(login(port).split(' ')).args(["-e", "DO 1"]),
                LIMIT,
            );
            if ran.code == Some(0) { Ok(()) } else { Err(ran.to_string()) }
        });
        mysql
    }
}

impl Drop for MySql {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
#[ignore = "nightly"]
fn a_whole_mysql_comes_in_and_a_whole_plait_goes_out() {
    for version in ["mysql-8.4", "mysql-9"] {
        let programs =
            PathBuf::from(std::env::var_os("PLAIT_CACHES").unwrap_or_default()).join(version).join("bin");
        if !need::met(version, programs.join("mysqld").exists(), "is not installed") {
            continue;
        }

        let cluster = Cluster::up("whole-mysql");
        let port = cluster.base + MYSQL_PORT_OFFSET;
        let server = MySql::start(&programs, &cluster.home.join("mysql"), port);
        Vendor { port, client: programs.join("mysql"), dumper: programs.join("mysqldump") }
            .compare_all(&cluster);
        drop(server);
        cluster.down();
    }
}
