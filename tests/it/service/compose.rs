//! The guide to Compose. Each container is a network namespace, and Plait's also has its own process ids.

use super::WAIT_MAX;
use plait_tests::cluster::{Cluster, Process, Ran, Running, generous, programs, run};
use plait_tests::tree::root;
use plait_tests::{need, wait};
use std::process::Command;

const PASSWORD: &str = "it's \"a\" $1 @/:#";

/// Makes the namespaces of the host `$1`. It drops its copies of other tests' mounts, which would keep those alive.
/// Like a container, it can't use FUSE.
const BOOT: &str = r#"
    umount --all --lazy --no-canonicalize --types fuse,fuse.plait
    [ ! -e /dev/fuse ] || mount -o bind,nodev /dev/fuse /dev/fuse
    mount --bind hosts /etc/hosts && ip link set lo up && echo $$ > $1.pid && exec tail -f /dev/null"#;
const CABLE: &str = "
    ip link add name eth0 type veth peer name eth0 netns $(cat app.pid)
    ip address add 192.0.2.1/24 dev eth0
    ip link set eth0 up";
/// Stands in for `docker compose exec -T plait`.
const DOCKER: &str = r#"#!/bin/sh
    shift 4
    exec nsenter --net --mount --pid --wd --target "$(pgrep -P "$(cat service.pid)")" "$@""#;
const EXEC: &str = "docker compose exec -T plait";

struct Compose(Cluster);

/// A process that is killed when it is dropped.
struct Owned(Option<Process>);

impl Drop for Owned {
    fn drop(&mut self) {
        self.0.into_iter().filter(|it| it.alive()).for_each(|it| it.signal(libc::SIGKILL));
    }
}

fn begin(command: &mut Command) -> (Owned, Running) {
    let running = Running::start(command);
    (Owned(running.process()), running)
}

impl Compose {
    fn pid(&self, name: &str) -> String {
        wait::until(&format!("{name} has started"), WAIT_MAX, || {
            let text = std::fs::read_to_string(self.0.home.join(format!("{name}.pid"))).unwrap_or_default();
            text.strip_suffix('\n').map(str::to_owned).ok_or_else(|| "it has no pid".to_owned())
        })
    }

    fn on(&self, host: &str, script: &str) -> Command {
        let home = &self.0.home;
        let path = format!("{}:{}:{}", home.display(), programs().display(), std::env::var("PATH").unwrap());

        let mut shell = generous("nsenter");
        shell.args(["--net", "--mount", "--wd", "--target", &self.pid(host), "bash", "-ec", script]);
        shell.env("PATH", path).env("HOME", home).env("TOP", root()).env("no_proxy", "*");
        shell.env("PLAIT_PASSWORD", PASSWORD).env("PLAIT_ADVERTISE_HOST", "plait");
        for inherited in ["PLAIT_HOME", "PLAIT_NAME", "PLAIT_PORT_BASE", "XDG_STATE_HOME"] {
            shell.env_remove(inherited);
        }
        shell
    }

    fn on_app(&self, script: &str) -> Ran {
        // The longest script sweeps a server, which gets each kind of fault 32 times.
        run(&mut self.on("app", script), 3 * WAIT_MAX)
    }

    #[track_caller]
    fn prints(&self, script: &str, wanted: &str) {
        let ran = self.on_app(script);
        assert!(ran.out.contains(wanted) || ran.err.contains(wanted), "{script} lacks {wanted}: {ran}");
    }

    fn start_service(&self) -> (Owned, Running) {
        let container = "echo $$ > service.pid
            export PLAIT_INIT_DIR=init
            exec unshare --pid --kill-child --mount-proc tini -- \"$TOP/cli/programs/container-start\" > service.log 2>&1";
        self.0.shell("rm -f service.*").ok();
        let service = begin(&mut self.on("plait", container));

        wait::until("the service is up", WAIT_MAX, || {
            let log = std::fs::read_to_string(self.0.home.join("service.log")).unwrap_or_default();
            log.contains("http://plait:13300/?token=").then_some(()).ok_or(log)
        });
        self.on_app(&format!("{EXEC} plait wait --for available")).ok();
        service
    }

    fn signal_service(&self, signal: &str) {
        self.on_app(&format!("kill -{signal} $(pgrep -P $(cat service.pid))")).ok();
    }

    fn each_open_port_needs_a_login(&self) {
        let listeners =
            run(&mut self.on("plait", "ss -Hltn not src 127.0.0.1 | grep -oP ':\\K\\d+'"), WAIT_MAX).ok();
        assert_eq!(listeners.out.lines().count(), 21, "{}", listeners.out);

        for port in listeners.out.lines() {
            let sql = format!("mariadb -h plait -P {port} -e 'SELECT 1' -u");
            let cache = format!("redis-cli -h plait -p {port}");
            let grpc = format!("curl -si --http2-prior-knowledge -X POST plait:{port}");
            let attempts = match port.parse::<u16>().unwrap() {
                13300 => vec![
                    ("curl -si plait:13300/api/past".to_owned(), "401 Unauthorized"),
                    ("curl -si -H Host:example.org plait:13300".to_owned(), "403 Forbidden"),
                    ("curl -si -H Origin:http://app plait:13300".to_owned(), "403 Forbidden"),
                ],
                3306 | 13304 | 13306 | 13311..=13313 => {
                    ["plait", "plait -pplait", "root"].map(|login| (format!("{sql} {login}"), "1045")).into()
                }
                6379 | 13307 | 13321..=13323 | 13361..=13363 | 13371..=13373 => {
                    ["INFO", "HELLO 3", "-a plait ROLE"]
                        .map(|words| (format!("{cache} {words}"), "NOAUTH"))
                        .into()
                }
                13351..=13353 => [
                    "plait.client.v1.Client/Session",
                    "grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
                    "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
                ]
                .map(|method| (format!("{grpc}/{method}"), "grpc-status: 16"))
                .into(),
                _ => panic!("port {port} is open"),
            };
            attempts.iter().for_each(|(attempt, refusal)| self.prints(attempt, refusal));
        }
    }

    fn has_both_orders_over_tls(&self) {
        let sql = "mariadb -h plait -P 13306 -u plait -p\"$PLAIT_PASSWORD\" --ssl-ca ca.pem --ssl-verify-server-cert shop";
        self.prints(&format!("{sql} -e 'SELECT GROUP_CONCAT(buyer ORDER BY buyer) FROM orders'"), "ann,bob");

        for address in [
            "$REDIS_URL",
            "$REDIS_URL --tls --cacert ca.pem",
            "${REDIS_URL/13307/13321} --tls --cacert ca.pem",
        ] {
            self.prints(
                &format!("eval \"$({EXEC} plait env)\"; redis-cli -u {address} SMEMBERS buyers"),
                "bob",
            );
        }
    }
}

#[test]
fn an_application_in_another_namespace_does_all_of_the_guide() {
    let succeeds = |line: &str| run(Command::new("sh").args(["-c", line]), WAIT_MAX).code == Some(0);
    if !["ip", "pgrep", "tini", "curl", "mariadb", "redis-cli"]
        .into_iter()
        .all(|name| need::met(name, need::on_path(name), "is not installed"))
        || !need::met("namespaces", succeeds("unshare --net --pid --fork --mount-proc true"), "need root")
        || !need::met("pymysql", succeeds("python3 -c 'import pymysql, redis'"), "or redis is not installed")
    {
        return;
    }

    let compose = Compose(Cluster::new("compose"));
    let home = &compose.0.home;
    std::fs::write(home.join("hosts"), "192.0.2.1 plait\n192.0.2.2 app\n").unwrap();
    std::fs::write(home.join("docker"), DOCKER).unwrap();

    let _hosts = ["plait", "app"].map(|host| {
        let keeper = begin(
            Command::new("unshare")
                .args(["--net", "--mount", "sh", "-c", BOOT, "sh", host])
                .current_dir(home),
        );
        compose.pid(host);
        keeper
    });
    run(&mut compose.on("plait", CABLE), WAIT_MAX).ok();
    compose.on_app("ip address add 192.0.2.2/24 dev eth0; ip link set eth0 up").ok();
    compose
        .on_app("cp \"$TOP\"/tests/examples/compose/*.* .; mkdir init; mv tables.sql init; chmod +x docker")
        .ok();

    let (_owned, service) = compose.start_service();
    let _app = begin(&mut compose.on("app", "exec python3 app.py > app.log 2>&1"));
    compose.each_open_port_needs_a_login();
    compose.prints("curl -si $(grep -o 'http://plait.*' service.log | sed 's|/?|/api/past?|')", "200 OK");
    compose.on_app(&format!("{EXEC} cat .local/state/plait/default/keys/sql/ca.pem > ca.pem")).ok();

    // The shop keeps its connection to the primary that Sentinel has named.
    let order = "curl -fsS --retry 9 --retry-connrefused -X POST app:8080/x$PLAIT_ORDER";
    let sweep = format!("{order}; {EXEC} plait sweep --time-limit 1ms --command '{order}'");
    compose.prints(&sweep, "a node's own cache port");

    let swept = compose.on_app("./test.sh --late-by 50ms").ok();
    assert!(swept.out.contains("Valid") && !swept.out.contains("got no request"), "{}", swept.out);
    compose.on_app("test -f .local/state/plait/default/files/n1").ok();

    compose.signal_service("KILL");
    assert_ne!(service.end(WAIT_MAX).code, Some(0));
    let (_owned, service) = compose.start_service();
    compose.has_both_orders_over_tls();
    let write = "redis-cli -h plait -p 13307 -a \"$PLAIT_PASSWORD\" --tls --cacert ca.pem INCR n";
    compose.prints(&format!("{EXEC} plait aim refused INCR --cache; {write}"), "READONLY");

    compose.signal_service("TERM");
    service.end(WAIT_MAX).ok();
    compose.prints("cat service.log", "stopping the nodes gracefully");
}
