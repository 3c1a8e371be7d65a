//! The public password works only for the cluster's owner, at each port that has a login.

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};
use plait_library::resp::{Answer, Connection};
use plait_library::{Client, Policy};
use plait_tests::cluster::Cluster;
use plait_tests::need;
use plait_tests::ports::Ports;
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

const NOBODY: u32 = 65534;
const ANSWER_MAX: Duration = Duration::from_secs(30);
const PUBLIC: &str = "plait";

type Login = Result<(), String>;

/// Runs `work` on a thread whose sockets belong to another user.
#[allow(unsafe_code, reason = "std can't change the user of one thread")]
fn as_nobody<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let changed = || {
        // SAFETY: the call takes an integer, and changes only this thread.
        unsafe { libc::setfsuid(NOBODY) };
        work()
    };
    std::thread::scope(|scope| scope.spawn(changed).join()).expect("the checks pass")
}

#[allow(unsafe_code, reason = "std does not tell the user")]
fn can_be_nobody() -> bool {
    // SAFETY: the call has no arguments.
    need::met("root", unsafe { libc::geteuid() } == 0, "is needed to act as another user")
}

fn at(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime").block_on(work)
}

fn sql(port: u16, user: &str, password: &str) -> Login {
    let options = OptsBuilder::default().ip_or_hostname("127.0.0.1").tcp_port(port).prefer_socket(false);
    let talk = async {
        Conn::new(options.user(Some(user)).pass(Some(password))).await?.query_drop("SELECT 1").await
    };
    block_on(talk).map_err(|error| error.to_string())
}

fn grpc(port: u16, password: &str) -> Login {
    let client = Client::new(&[at(port)], "plait", password).with(Policy::once(ANSWER_MAX));
    let talk = async { client.session().await?.sql("SELECT 1").await };
    block_on(talk).map(drop).map_err(|error| error.to_string())
}

/// `login` is the command that logs in.
fn cache(port: u16, login: &[&str]) -> Login {
    let mut connection = Connection::open(at(port), ANSWER_MAX).expect("the port is open");
    let answer = connection.ask(login).expect("an answer");
    let read = connection.ask(&["GET", "cart"]);
    match answer {
        Answer::Error(why) => {
            assert!(!matches!(read, Ok(Answer::Bytes(_))), "it reads without a login");
            Err(why)
        }
        _ => (read.ok() == Some(Answer::Bytes(b"book".into()))).then_some(()).ok_or("no cart".to_owned()),
    }
}

fn console(port: u16, path: &str) -> String {
    let mut stream = TcpStream::connect(at(port)).expect("the port is open");
    write!(stream, "GET {path} HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n").expect("it takes a request");
    std::io::read_to_string(stream).expect("an answer")
}

#[track_caller]
fn is_refused(login: Login, setting: &str) {
    let why = login.expect_err("another user is refused");
    assert!(why.contains(&format!("plait up --set {setting}=SECRET")), "{why}");
}

fn each(cluster: &Cluster, offsets: &[u16]) -> Vec<u16> {
    offsets.iter().map(|offset| cluster.base + offset).collect()
}

#[test]
fn the_public_password_is_for_the_owner_and_any_other_for_everybody() {
    if !can_be_nobody() {
        return;
    }
    let (cluster, further) = (Cluster::new("other-users"), Ports::take(1));
    let (sql_port, cache_port) = (further.base, further.base + 1);
    let up = format!("plait up --set proxy.sql_port={sql_port} --set proxy.cache_port={cache_port}");
    cluster.shell(&up).ok();
    cluster.note();
    cluster
        .shell(
            "set -e; plait cache SET cart book; plait cache ACL SETUSER ann on '>secret' '~*' +@all
            plait sql \"CREATE USER ann IDENTIFIED BY 'secret'; CREATE USER bob IDENTIFIED BY 'plait'\"",
        )
        .ok();

    let sql_ports = [each(&cluster, &[4, 6, 11, 12, 13]), vec![sql_port]].concat();
    let cache_ports = [each(&cluster, &[7, 21, 22, 23, 61, 62, 63]), vec![cache_port]].concat();
    let grpc_ports = each(&cluster, &[51, 52, 53]);
    let all_get_in = |password: &str| {
        sql_ports.iter().for_each(|port| sql(*port, "plait", password).unwrap());
        cache_ports.iter().for_each(|port| cache(*port, &["AUTH", password]).unwrap());
        grpc_ports.iter().for_each(|port| grpc(*port, password).unwrap());
    };
    all_get_in(PUBLIC);

    as_nobody(|| {
        for port in sql_ports.iter().copied() {
            is_refused(sql(port, "plait", PUBLIC), "sql.users.plait");
            is_refused(sql(port, "bob", PUBLIC), "sql.users.bob");
            sql(port, "ann", "secret").unwrap();
        }
        for port in cache_ports.iter().copied() {
            for login in [
                &["AUTH", PUBLIC][..],
                &["AUTH", "default", PUBLIC],
                &["HELLO", "2", "AUTH", "default", PUBLIC],
            ] {
                is_refused(cache(port, login), "cache.password");
            }
            cache(port, &["AUTH", "ann", "secret"]).unwrap();
        }
        grpc_ports.iter().for_each(|port| is_refused(grpc(*port, PUBLIC), "sql.users.plait"));
    });

    let token = std::fs::read_to_string(cluster.dir().join("console.token")).expect("the console has one");
    let past = || console(cluster.base, &format!("/api/past?token={}", token.trim()));
    assert!(past().starts_with("HTTP/1.0 200"), "{}", past());
    assert!(as_nobody(past).contains("another user of this machine"));

    // A connection stays another user's when it moves to the next primary.
    for port in each(&cluster, &[7, 21, 22, 23]) {
        let mut moved = as_nobody(|| Connection::open(at(port), ANSWER_MAX)).expect("the port is open");
        assert_eq!(moved.ask(&["AUTH", "ann", "secret"]).unwrap(), Answer::Text("OK".into()));
        cluster.plait(&["failover", "cache"]).ok();
        assert!(
            matches!(moved.ask(&["AUTH", PUBLIC]).unwrap(), Answer::Error(why) if why.contains("public"))
        );
    }

    cluster.plait(&["up", "--set", "sql.users.plait=S3cret", "--set", "cache.password=S3cret"]).ok();
    cluster.note();
    as_nobody(|| all_get_in("S3cret"));

    cluster.plait(&["up", "--set", "sql.users.plait="]).ok();
    cluster.note();
    sql(sql_port, "plait", "").unwrap();
    as_nobody(|| {
        is_refused(sql(sql_port, "plait", ""), "sql.users.plait");
        is_refused(grpc(grpc_ports[0], ""), "sql.users.plait");
    });
    cluster.down();
}

#[test]
fn real_servers_with_the_public_password_take_only_their_owner() {
    if !(can_be_nobody() && need::on_path("redis-server")) {
        return;
    }
    let cluster = Cluster::new("other-users-real");
    cluster.shell("set -e; plait up --real cache; plait cache SET cart book; plait wait --for equal").ok();
    cluster.note();

    let ports = each(&cluster, &[7, 21, 22, 23, 61, 62, 63]);
    ports.iter().for_each(|port| cache(*port, &["AUTH", PUBLIC]).unwrap());
    as_nobody(|| {
        for port in [&ports[..], &each(&cluster, &[71, 72, 73])].concat() {
            is_refused(cache(port, &["AUTH", PUBLIC]), "cache.password");
        }
    });
    cluster.down();
}

#[test]
#[ignore = "nightly"]
fn settings_reach_the_real_services_and_let_others_in() {
    if !(can_be_nobody() && need::on_path("redis-server") && need::on_path("mariadb")) {
        return;
    }
    let cluster = Cluster::new("other-users-galera");
    let isolation =
        || cluster.shell("plait sql 'SELECT @@innodb_snapshot_isolation AS i' | tail -1").ok().out;
    cluster.shell("set -e; plait up --real sql,cache --set sql.innodb_snapshot_isolation=on; plait cache SET cart book").ok();
    cluster.note();
    assert_eq!(isolation(), "1\n");

    let ports = each(&cluster, &[4, 6, 11, 12, 13]);
    ports.iter().for_each(|port| sql(*port, "plait", PUBLIC).unwrap());
    as_nobody(|| ports.iter().for_each(|port| is_refused(sql(*port, "plait", PUBLIC), "sql.users.plait")));

    cluster.shell("plait up --set sql.users.ann=secret --set cache.password=secret --set sql.innodb_snapshot_isolation=off").ok();
    cluster.note();
    assert_eq!(isolation(), "0\n");
    as_nobody(|| {
        ports.iter().for_each(|port| sql(*port, "ann", "secret").unwrap());
        cache(cluster.base + 7, &["AUTH", "secret"]).unwrap();
    });

    cluster.shell("plait up --unset sql.users.ann").ok();
    cluster.note();
    sql(ports[0], "plait", PUBLIC).unwrap();
    assert!(sql(ports[0], "ann", "secret").unwrap_err().contains("Access denied"));
    cluster.down();
}
