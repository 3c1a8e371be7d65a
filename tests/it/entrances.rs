//! A request gets the same answer at each entrance: KILL, a character set, a role, and a node's health.

use crate::cache::connect;
use crate::outcomes::grpc::block_on;
use crate::readings::list;
use plait_library::resp::Answer;
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told, response};
use plait_tests::wait;
use std::time::Duration;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

const LIMIT: Duration = Duration::from_secs(120);
const COM_CHANGE_USER: u8 = 17;
/// The place of the collation's number in a login.
const COLLATION_AT: usize = 8;

/// These share one cluster.
#[test]
fn each_entrance_answers_like_the_others() {
    let cluster = Cluster::up("entrances");
    kill_is_a_statement_in_each_form(&cluster);
    a_character_set_is_taken_or_refused_as_in_set_names(&cluster);
    differing_defaults_are_shown(&cluster);
    only_the_primarys_own_port_takes_writes(&cluster);
    grpc_tells_the_health_of_a_node(&cluster);
}

fn kill_is_a_statement_in_each_form(cluster: &Cluster) {
    let client = format!(
        "mariadb --no-defaults --comments -h127.0.0.1 -P{} -uplait -pplait shop -e",
        cluster.sql_port(1)
    );
    let forms = [
        "KILL #",
        "/* app */ KILL CONNECTION #",
        "KILL HARD # /* app */",
        "KILL #; SELECT 1",
        "SET @id = #; KILL @id",
        "KILL # + 0",
        "PREPARE ending FROM 'KILL #'; EXECUTE ending",
        "CREATE OR REPLACE PROCEDURE ending(id INT) KILL id; CALL ending(#)",
    ];
    let clients = plait_tests::need::program("mariadb")
        .then_some(client)
        .into_iter()
        .chain(["plait sql n1 -e".to_owned()]);

    for client in clients {
        for form in forms {
            let mut victim = Raw::open(cluster, 1);
            let statement = form.replace('#', &victim.rows("SELECT CONNECTION_ID()")[0]);
            cluster.shell(&format!("{client} \"{statement}\"")).ok();
            assert_eq!(victim.packet(), None, "{client} {statement}");
        }
    }

    let mut own = Raw::open(cluster, 1);
    assert_eq!(own.query("KILL 4000000").error(), Some(1094));
    assert_eq!(own.query("KILL QUERY CONNECTION_ID()").error(), Some(1317));
    assert_eq!(own.query("KILL CONNECTION_ID()").error(), Some(1927));
    assert_eq!(own.packet(), None);
}

fn a_character_set_is_taken_or_refused_as_in_set_names(cluster: &Cluster) {
    Raw::open(cluster, 1).ok("CREATE USER guest");
    let charset = |mut raw: Raw, told: Told| match told {
        Told::Ok => Ok(raw.rows("SELECT @@character_set_client")),
        refusal => Err(refusal.error()),
    };

    let names = [
        (8_u8, "latin1"),
        (11, "ascii"),
        (33, "utf8mb3"),
        (45, "utf8mb4"),
        (51, "cp1251"),
        (9, "latin2"),
        (28, "gbk"),
        (13, "sjis"),
    ];
    for (number, name) in names {
        let mut raw = Raw::open(cluster, 1);
        let told = raw.query(&format!("SET NAMES {name}"));
        let wanted = charset(raw, told);
        assert!(wanted == Ok(vec![name.to_owned()]) || wanted == Err(Some(1235)), "{name}: {wanted:?}");

        let (mut raw, salt) = Raw::greeted(cluster.sql_port(1));
        let mut login = response(&salt);
        login[COLLATION_AT] = number;
        raw.send(1, &login).unwrap();
        let told = raw.told();
        assert_eq!(charset(raw, told), wanted, "a login with {name}");

        let mut raw = Raw::open(cluster, 1);
        let told = raw.command(
            COM_CHANGE_USER,
            &[&b"guest\0\0\0"[..], &[number, 0], b"mysql_native_password\0"].concat(),
        );
        assert_eq!(charset(raw, told), wanted, "a change of user with {name}");
    }
}

fn differing_defaults_are_shown(cluster: &Cluster) {
    let named = || {
        let status = cluster.status();
        list(&status["findings"]).iter().filter(|it| it.to_string().contains("after a failover")).count()
    };
    let set = |node: &str, assignments: &str| {
        drop(cluster.plait(&["sql", node, "-e", &format!("SET {assignments}")]).ok())
    };
    let changes = "GLOBAL time_zone = '+09:00', GLOBAL transaction_isolation = 'READ-COMMITTED'";

    set("n1", changes);
    assert_eq!(named(), 2);
    assert!(cluster.plait(&["doctor"]).out.contains("'+09:00' on n1"));

    set("n2", changes);
    set("n3", "GLOBAL time_zone = '+09:00'");
    assert_eq!(named(), 1);

    set("n1", "GLOBAL transaction_isolation = 'REPEATABLE-READ'");
    set("n2", "GLOBAL transaction_isolation = DEFAULT");
    assert_eq!(named(), 0);
}

/// Clients such as Valkey GLIDE get these three addresses, and ask each for its role.
fn only_the_primarys_own_port_takes_writes(cluster: &Cluster) {
    for _ in 0..2 {
        let leader = cluster.leader();
        for node in 1..=3 {
            let mut client = connect(cluster.base + 60 + u16::from(node)).unwrap();
            let Answer::Bytes(info) = client.ask(&["INFO", "replication"]).unwrap() else {
                panic!("INFO is a text")
            };
            let info = String::from_utf8_lossy(&info);
            let is_refused = matches!(client.ask(&["SET", "a", "b"]).unwrap(), Answer::Error(why) if why.starts_with("READONLY"));
            assert_eq!(
                (info.contains("role:master"), is_refused),
                (node == leader, node != leader),
                "{info}"
            );
        }
        cluster.shell("plait failover cache && plait wait").ok();
    }
}

fn grpc_tells_the_health_of_a_node(cluster: &Cluster) {
    let check = |service: &str| {
        block_on(async {
            let address = format!("http://127.0.0.1:{}", cluster.grpc_port(1));
            let channel = tonic::transport::Endpoint::new(address).unwrap().connect().await.unwrap();
            let answer =
                HealthClient::new(channel).check(HealthCheckRequest { service: service.to_owned() }).await;
            answer.map(|it| it.get_ref().status()).map_err(|status| status.code())
        })
    };
    for service in ["", "plait.client.v1.Client", "plait.cache.v1.Cache", "plait.files.v1.Files"] {
        assert_eq!(check(service), Ok(ServingStatus::Serving), "{service}");
    }
    assert_eq!(check("other"), Err(tonic::Code::NotFound));

    cluster.plait(&["kill", "n2", "n3"]).ok();
    wait::until("n1 is not serving", LIMIT, || match check("") {
        Ok(ServingStatus::NotServing) => Ok(()),
        other => Err(format!("{other:?}")),
    });
}
