//! The addresses that other hosts are told, the probes, and the logins of clients that share a connection.

use plait_proto::cache::v1::{Commands, cache_client::CacheClient};
use plait_proto::login;
use plait_tests::cluster::Cluster;
use plait_tests::need;

/// Sentinel takes a client at this address for one of another host, because it is not at 127.0.0.0/8.
const OTHER_HOST: &str = "192.0.2.1";

/// It keeps its connection to the primary, and writes whenever it reads a line.
const SENTINEL_CLIENT: &str = r#"
import sys, redis
cache = redis.Sentinel([("127.0.0.1", int(sys.argv[1]))]).master_for("mymaster", password="plait")
for line in sys.stdin:
    try:
        print(cache.set("k", line), flush=True)
    except redis.RedisError as error:
        print("refused:", error, flush=True)
"#;

fn has_redis_py(cluster: &Cluster) -> bool {
    need::met("redis-py", cluster.shell("python3 -c 'import redis'").code == Some(0), "is not installed")
}

#[test]
fn an_aim_meets_the_old_and_the_new_clients_of_sentinel() {
    let cluster = Cluster::new("service-sentinel");
    if !need::program("redis-cli") || !has_redis_py(&cluster) {
        return;
    }
    cluster.start();
    std::fs::write(cluster.home.join("client.py"), SENTINEL_CLIENT).unwrap();
    let sentinel = cluster.base + 71;
    let named_port = format!("redis-cli -p {sentinel} SENTINEL get-master-addr-by-name mymaster | tail -1");

    // No client has asked Sentinel, so the aim leaves the nodes' own connections alone.
    assert!(
        !cluster
            .shell("plait aim refused SET --cache && plait heal")
            .ok()
            .out
            .contains("clients of Sentinel")
    );

    let old = format!(
        "coproc python3 client.py {sentinel}
        write() {{ echo a >&${{COPROC[1]}}; read -r answer <&${{COPROC[0]}}; echo $answer; }}
        write && plait aim refused SET --cache >&2 && write && plait aim fired >&2 && write"
    );
    let answers = cluster.shell(&old).ok().out;
    assert_eq!(Vec::from_iter(answers.lines().map(|line| &line[..4])), ["True", "refu", "True"]);

    let new =
        format!("plait aim refused SET --cache >&2; {named_port}; echo a | python3 client.py {sentinel}");
    let ran = cluster.shell(&new).ok();
    assert!(ran.out.starts_with(&format!("{}\nrefused", cluster.base + 7)), "{ran}");

    let own_ports = [21, 22, 23].map(|offset| format!("{}\n", cluster.base + offset));
    assert!(own_ports.contains(&cluster.shell(&named_port).ok().out));

    let help = cluster.shell(&format!("redis-cli -p {sentinel} SENTINEL HELP")).ok().out;
    for word in help.lines().skip(1).filter(|line| !line.starts_with(' ')) {
        let answer = cluster
            .shell(&format!("redis-cli -p {sentinel} SENTINEL {}", word.replace("<name>", "mymaster")));
        assert!(!answer.out.contains("ERR"), "{word}: {answer}");
    }
    assert!(help.contains("GET-MASTER-ADDR-BY-NAME"), "{help}");
    cluster.down();
}

#[test]
fn other_hosts_get_the_advertised_addresses_and_probes_need_no_name() {
    let cluster = Cluster::new("service-remapped");
    if !["ip", "curl", "redis-cli"]
        .into_iter()
        .all(|name| need::met(name, need::on_path(name), "is not installed"))
        || !need::met("namespaces", cluster.shell("unshare --net true").code == Some(0), "need root")
    {
        return;
    }

    let script = format!(
        r#"set -e
        ip link set lo up; ip address add {OTHER_HOST}/32 dev lo
        export PLAIT_PASSWORD=secret REDISCLI_AUTH=secret PLAIT_PORT_BASE=13300
        export PLAIT_ADVERTISE_PORTS=26421-26423:13321-13323,26461-26463:13361-13363,26471-26473:13371-13373
        plait up --listen-address 0.0.0.0 --advertise-host example --owner $$ >&2
        ask() {{ redis-cli -h {OTHER_HOST} -p "$@"; }}
        probe() {{ curl -s --noproxy '*' -o /dev/null -w '%{{http_code}}' {OTHER_HOST}:13300$1; }}

        for words in get-master-addr-by-name master replicas sentinels; do ask 13372 SENTINEL $words mymaster; done > told
        ask 13372 INFO >> told
        for port in 13321 13361 13362 13363; do ask $port ROLE; ask $port INFO replication; done >> told

        echo $(probe /livez) $(probe /readyz) $(probe /) $(probe /api/past)
        plait kill n2 >&2; plait kill n3 >&2
        until [ $(probe /readyz) = 503 ]; do sleep 0.1; done
        echo $(probe /livez)
        plait down >&2"#
    );
    std::fs::write(cluster.home.join("script"), script).unwrap();
    assert_eq!(cluster.shell("unshare --net bash script").ok().out, "200 200 403 403\n200\n");

    let told = std::fs::read_to_string(cluster.home.join("told")).unwrap();
    let words: Vec<&str> = told.split(|it: char| !it.is_ascii_alphanumeric() && it != '.').collect();
    assert!(
        words.iter().all(|word| *word != "127.0.0.1" && !(word.len() == 5 && word.starts_with("133"))),
        "{told}"
    );
    for prefix in ["example", "2642", "2646", "2647"] {
        assert!(words.iter().any(|word| word.starts_with(prefix)), "{prefix}: {told}");
    }
}

#[test]
fn a_wrong_password_spoils_no_other_channel_of_its_connection() {
    let cluster = Cluster::up("service-grpc");
    let address = format!("http://127.0.0.1:{}", cluster.grpc_port(1));

    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let mut client =
            CacheClient::new(tonic::transport::Endpoint::new(address).unwrap().connect().await.unwrap());
        for (password, is_right) in [("wrong", false), ("plait", true), ("wrong", false), ("plait", true)] {
            let mut call = tonic::Request::new(Commands::default());
            call.metadata_mut().insert(login::KEY, login::basic("plait", password));

            let answer = client.run(call).await;
            let is_denied =
                answer.as_ref().is_err_and(|status| status.code() == tonic::Code::Unauthenticated);
            assert_eq!(is_denied, !is_right, "{answer:?}");
        }
    });
    cluster.down();
}
