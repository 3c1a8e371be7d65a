//! What a login decides: the user and its rights, the database, the character set, and TLS.

use plait_tests::cluster::{Cluster, Ran, run};
use plait_tests::need;
use plait_tests::raw::{COM_QUERY, Raw, Told};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const COM_REFRESH: u8 = 7;
const COM_PROCESS_INFO: u8 = 10;
const COM_PROCESS_KILL: u8 = 12;
const COM_RESET_CONNECTION: u8 = 31;

fn client(cluster: &Cluster, node: u8, user: &str, password: &str) -> Command {
    let mut command = Command::new("mariadb");
    command.args([
        "--no-defaults",
        "--protocol=tcp",
        "--host=127.0.0.1",
        "--skip-ssl",
        "--batch",
        "--skip-column-names",
    ]);
    command.args([
        format!("--port={}", cluster.sql_port(node)),
        format!("--user={user}"),
        format!("--password={password}"),
    ]);
    command
}

#[track_caller]
fn refused(ran: &Ran, code: u16) {
    assert!(ran.err.contains(&format!("ERROR {code}")), "{ran}");
}

#[track_caller]
fn cell(client: &mut Raw, text: &str) -> String {
    match client.query(text) {
        Told::Rows(rows) => rows[0][0].clone().unwrap_or_default(),
        other => panic!("{text}: {other:?}"),
    }
}

fn a_user_is_known_on_every_node(cluster: &Cluster) {
    let mut owner = Raw::open(cluster, 1);
    for text in [
        "CREATE DATABASE blog",
        "CREATE TABLE blog.posts (id INT PRIMARY KEY)",
        "CREATE USER ann@localhost IDENTIFIED BY 'secret', far@'10.%' IDENTIFIED BY 'secret'",
        "GRANT SELECT ON blog.* TO ann@localhost",
    ] {
        owner.ok(text);
    }
    let ann = |node, password, database, text| {
        run(client(cluster, node, "ann", password).args([database, "-e", text]), LIMIT)
    };
    assert_eq!(ann(2, "secret", "blog", "SHOW TABLES").ok().out, "posts\n");
    assert_eq!(ann(3, "secret", "information_schema", "SELECT DATABASE()").ok().out, "information_schema\n");
    refused(&ann(3, "wrong", "blog", "DO 1"), 1045);
    refused(&ann(3, "secret", "shop", "DO 1"), 1044);
    assert_eq!(ann(2, "secret", "blog", "SELECT COUNT(*) FROM posts").ok().out, "0\n");
    refused(&ann(2, "secret", "blog", "INSERT INTO posts VALUES (1)"), 1142);
    refused(&run(client(cluster, 2, "far", "secret").args(["-e", "DO 1"]), LIMIT), 1045);
    let kill = format!("KILL {}", cell(&mut owner, "SELECT CONNECTION_ID()"));
    refused(&ann(1, "secret", "blog", &kill), 1095);
    owner.ok("ALTER USER ann@localhost IDENTIFIED BY 'other' ACCOUNT LOCK");
    refused(&ann(2, "secret", "blog", "DO 1"), 1045);
    refused(&ann(3, "other", "blog", "DO 1"), 3118);

    owner.ok("USE blog");
    assert_eq!(owner.command(COM_RESET_CONNECTION, &[]), Told::Ok);
    assert_eq!(cell(&mut owner, "SELECT DATABASE()"), "blog");
}

fn a_client_writes_and_reads_latin1(cluster: &Cluster) {
    let mut other = Raw::open(cluster, 2);
    other.ok("CREATE TABLE words (s VARCHAR(9), b BLOB)");
    let mut client = Raw::open(cluster, 1);
    client.ok("SET NAMES latin1");
    assert_eq!(
        client.command(COM_QUERY, b"INSERT INTO words VALUES ('caf\xe9 \x80', _binary'\xe9')"),
        Told::Ok
    );
    client.send(0, &[&[COM_QUERY][..], b"SELECT s FROM words"].concat()).expect("the connection is open");
    // The row follows the number of columns, the column, and the end of the columns.
    let row = std::iter::from_fn(|| client.packet()).nth(3).expect("a row").1;
    assert_eq!(row, b"\x06caf\xe9 \x80");
    assert_eq!(cell(&mut other, "SELECT CONCAT(s, HEX(b)) FROM words"), "café €E9");
}

fn a_client_loads_its_file(cluster: &Cluster) {
    let file = cluster.dir().join("rows.csv");
    std::fs::write(&file, "id,name\n1,\"a,b\"\n2,\\N\n1,again\n")
        .expect("the cluster's directory can be written");
    Raw::open(cluster, 2).ok("CREATE TABLE loaded (id INT PRIMARY KEY, name TEXT)");
    let load = format!(
        "LOAD DATA LOCAL INFILE '{}' INTO TABLE loaded FIELDS TERMINATED BY ',' ENCLOSED BY '\"' IGNORE 1 LINES \
         (id, @name) SET name = UPPER(@name); SELECT * FROM loaded ORDER BY id",
        file.display()
    );
    let with = |option| run(client(cluster, 1, "plait", "plait").args([option, "shop", "-e", &load]), LIMIT);
    refused(&with("--local-infile=0"), 3948);
    assert_eq!(with("--local-infile=1").ok().out, "1\tA,B\n2\tNULL\n");
}

/// Runs a statement through the front door, over TLS, and checks the server's certificate.
fn securely(cluster: &Cluster, user: &str, option: &str, text: &str) -> Ran {
    let mut command = Command::new("mariadb");
    command.args(["--no-defaults", "--protocol=tcp", "--host=127.0.0.1", "--batch", "--skip-column-names"]);
    command.args([
        format!("--port={}", cluster.sql_port(1) - 5),
        format!("--ssl-ca={}", cluster.dir().join("keys/sql/ca.pem").display()),
        format!("--user={user}"),
    ]);
    run(command.args(["--ssl-verify-server-cert", "--password=plait", option, "-e", text]), LIMIT)
}

fn a_client_can_use_tls(cluster: &Cluster) {
    for version in ["TLSv1.2", "TLSv1.3"] {
        let ran =
            securely(cluster, "plait", &format!("--tls-version={version}"), "SHOW STATUS LIKE 'Ssl_version'");
        assert_eq!(ran.ok().out, format!("Ssl_version\t{version}\n"));
    }
    Raw::open(cluster, 1).ok("CREATE USER wary IDENTIFIED BY 'plait' REQUIRE SSL");
    refused(&run(client(cluster, 2, "wary", "plait").args(["-e", "DO 1"]), LIMIT), 1045);
    let large = securely(cluster, "wary", "--quick", "SELECT REPEAT('x', 3000000)");
    assert_eq!(large.ok().out.len(), 3_000_001);
}

fn old_commands_act_as_their_statements(cluster: &Cluster) {
    let mut owner = Raw::open(cluster, 1);
    owner.ok("CREATE USER guest IDENTIFIED BY 'plait'");
    owner.ok("GRANT SELECT ON shop.* TO guest");
    let mut guest = Raw::try_open_as("guest", cluster.sql_port(1)).expect("the account exists");
    let id = |client: &mut Raw| cell(client, "SELECT CONNECTION_ID()").parse::<u32>().unwrap().to_le_bytes();

    assert!(matches!(owner.command(COM_PROCESS_INFO, &[]), Told::Rows(rows) if rows.len() >= 2));
    assert_eq!(owner.command(COM_REFRESH, &[4]), Told::Ok);
    assert_eq!(owner.command(COM_PROCESS_KILL, &[0xff; 4]).error(), Some(1094));
    assert_eq!(guest.command(COM_PROCESS_KILL, &id(&mut owner)).error(), Some(1095));
    assert_eq!(owner.command(COM_PROCESS_KILL, &id(&mut guest)), Told::Ok);
    assert_eq!(guest.told(), Told::Gone);
}

/// `plait sql` and the init files get their errors over gRPC.
fn an_error_names_the_database_of_its_table(cluster: &Cluster) {
    Raw::open(cluster, 1)
        .ok("CREATE TABLE blog.notes (post INT, FOREIGN KEY (post) REFERENCES blog.posts (id))");
    let ran = cluster.plait(&["sql", "INSERT INTO blog.notes VALUES (77)"]);
    assert!(ran.err.contains("(`blog`.`notes`, "), "{ran}");
}

/// Installers count on the first id of a table.
fn the_front_door_leads_to_n1_first(cluster: &Cluster) {
    let text = "CREATE TABLE first (id SERIAL); INSERT INTO first VALUES (); SELECT id FROM first";
    assert_eq!(securely(cluster, "plait", "shop", text).ok().out, "1\n");
}

/// Returns the error of a row that differs from another only in case.
fn second_spelling(cluster: &Cluster, table: &str) -> Option<u16> {
    let mut client = Raw::open(cluster, 1);
    client.ok(&format!("CREATE TABLE {table} (name VARCHAR(9) PRIMARY KEY) CHARSET utf8"));
    client.ok(&format!("INSERT INTO {table} VALUES ('Ann')"));
    client.query(&format!("INSERT INTO {table} VALUES ('ANN')")).error()
}

#[test]
fn a_login_has_its_user_database_and_character_set() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("accounts");
    the_front_door_leads_to_n1_first(&cluster);
    a_user_is_known_on_every_node(&cluster);
    a_client_can_use_tls(&cluster);
    old_commands_act_as_their_statements(&cluster);
    an_error_names_the_database_of_its_table(&cluster);
    a_client_writes_and_reads_latin1(&cluster);
    a_client_loads_its_file(&cluster);
    assert_eq!(second_spelling(&cluster, "caseless"), Some(1062));

    // The file of a cluster that an earlier release has made does not have the setting.
    cluster.down();
    let file = cluster.dir().join("cluster.toml");
    let text = std::fs::read_to_string(&file).expect("the cluster has this file");
    let kept: String = text.split_inclusive('\n').filter(|line| !line.contains("sql.collation")).collect();
    std::fs::write(&file, kept).expect("the cluster's directory can be written");
    // An editor may save a certificate with a byte order mark and CR LF.
    let certificate = cluster.dir().join("keys/sql/server.pem");
    let pem = std::fs::read_to_string(&certificate).expect("the cluster has this file");
    std::fs::write(&certificate, format!("\u{feff}{}", pem.replace('\n', " \r\n")))
        .expect("it can be written");
    cluster.start();
    securely(&cluster, "wary", "--quick", "DO 1").ok();
    assert_eq!(second_spelling(&cluster, "bytewise"), None);
    refused(&run(client(&cluster, 2, "ann", "other").args(["-e", "DO 1"]), LIMIT), 3118);
    cluster.down();
}
