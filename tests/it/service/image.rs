//! The image's entry point follows MariaDB's conventions. Each container has its own network, mounts and process ids.

use super::WAIT_MAX;
use plait_tests::cluster::{Cluster, Ran, programs};
use plait_tests::need;
use plait_tests::tree::root;
use std::fs;

/// Makes the container, and defines `start` and `stop`. The programs are mounted where any uid can reach them.
const CONTAINER: &str = r#"
    set -e
    umount --all --lazy --no-canonicalize --types fuse,fuse.plait
    [ ! -e /dev/fuse ] || mount -o bind,nodev /dev/fuse /dev/fuse
    ip link set lo up
    ip address add 192.0.2.1/32 dev lo

    mkdir -p volume init
    chmod -R a+rX init
    mount -t tmpfs none /mnt
    for dir in volume:plait init:init "$1":bin "$2":image; do
        mkdir /mnt/${dir##*:}
        mount --bind "${dir%:*}" /mnt/${dir##*:}
    done
    cd /mnt/plait

    unset PLAIT_HOME PLAIT_NAME PLAIT_PORT_BASE XDG_STATE_HOME TZ
    export HOME=/mnt/plait PATH=/mnt/bin:$PATH PLAIT_INIT_DIR=/mnt/init PLAIT_ADVERTISE_HOST=db

    start() {
        : > /mnt/log
        "$@" >> /mnt/log 2>&1 &
        service=$!
        until grep -q 'plait down' /mnt/log; do
            kill -0 $service || { cat /mnt/log >&2; exit 1; }
            sleep 0.1
        done
        cat /mnt/log >&2
    }
    stop() { pkill -f '^plait container-start'; wait $service; }
    sql() { mariadb --no-defaults -h 192.0.2.1 -P 3306 -N "$@"; }
"#;

/// Gives the container a host, from which `ask` requests a page. A published port keeps the browser's header `Host`.
const HOST: &str = r#"
    mount -t tmpfs none /run
    ip netns add host
    ip link add inside type veth peer name outside netns host
    ip address add 198.51.100.2/24 dev inside
    ip link set inside up
    ip -n host address add 198.51.100.1/24 dev outside
    ip -n host link set outside up

    ask() { ip netns exec host curl -s -o /dev/null -w '%{http_code} ' --noproxy '*' --connect-to ::198.51.100.2: "$@"; }
"#;

fn can_run(cluster: &Cluster) -> bool {
    let has_namespaces = || cluster.shell("unshare --net --pid --fork --mount-proc true").code == Some(0);
    ["ip", "pkill", "script", "setpriv", "tini", "mariadb", "redis-cli"]
        .into_iter()
        .all(|name| need::met(name, need::on_path(name), "is not installed"))
        && need::met("namespaces", has_namespaces(), "need root")
}

fn in_container(cluster: &Cluster, script: &str) -> Ran {
    fs::write(cluster.home.join("script"), format!("{CONTAINER}{script}")).unwrap();
    let (programs, image) = (programs(), root().join("cli/programs"));
    let namespaces = format!("timeout {} unshare --net --pid --kill-child --mount-proc", WAIT_MAX.as_secs());
    cluster.shell(&format!("{namespaces} tini -- bash script '{}' '{}'", programs.display(), image.display()))
}

#[test]
fn a_service_for_mariadb_starts_with_its_variables_options_and_files() {
    let cluster = Cluster::new("image-mariadb");
    if !can_run(&cluster) {
        return;
    }
    fs::create_dir(cluster.home.join("init")).unwrap();
    for (name, text) in [
        (
            "1.sql",
            "GRANT ALL ON my_app.* TO 'app'@'%'; ALTER USER root@localhost ACCOUNT UNLOCK; CREATE DATABASE shop;
            CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT, day DATE DEFAULT '0000-00-00');
            INSERT INTO t (v) VALUES ('a'), ('b');",
        ),
        ("2.sh", r#"mariadb -u "$MARIADB_USER" -p"$MYSQL_PASSWORD" "$MYSQL_DATABASE" -e "INSERT INTO t (v) VALUES ('é')""#),
        ("3.sh", r#"docker_process_sql <<< "INSERT INTO t (v) VALUES (CURRENT_USER())""#),
    ] {
        fs::write(cluster.home.join("init").join(name), text).unwrap();
    }

    // Root owns the volume, and the service starts as root on a terminal.
    let script = r#"
        echo 'root secret' > /mnt/secret
        export MARIADB_DATABASE=my_app MYSQL_USER=app MYSQL_PASSWORD="it's" MARIADB_ROOT_PASSWORD_FILE=/mnt/secret
        export MARIADB_AUTO_UPGRADE=1 TZ=Asia/Shanghai
        options='--character-set-server=utf8mb4 --collation-server utf8mb4_unicode_ci --skip-name-resolve --set galera_compat=on'
        look() {
            sql -u app -p"it's" --default-character-set=utf8mb4 my_app -e "SELECT GROUP_CONCAT(id, v ORDER BY id) FROM t;
                SELECT TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW()), @@collation_database, @@galera_compat"
        }

        start script -qec "/mnt/image/container-start mysqld $options" /dev/null
        look
        sql -u root -p'root secret' -e 'SELECT CURRENT_USER()'
        sql -u app -p"it's" shop 2>&1 | cut -c 1-10
        sql -u root 2>&1 | cut -c 1-10
        sql -u plait -pplait 2>&1 | cut -c 1-10
        redis-cli -h 192.0.2.1 PING | head -1
        redis-cli -u "$(setpriv --reuid 1000 plait env | grep -o "redis://[^']*" | head -1 | sed 's/@.*/@192.0.2.1:6379/')" PING
        ps -o uid= -C plait-node | sort -u | xargs
        stop

        MYSQL_PASSWORD=other start /mnt/image/container-start /mnt/image/container-start $options
        look
        stop"#;
    let ran = in_container(&cluster, script).ok();

    let data = "1a,2b,3é,4root@localhost\n8\tutf8mb4_unicode_ci\t1\n";
    let logins = "root@%\nERROR 1044\nERROR 1045\nERROR 1045\nNOAUTH Authentication required.\nPONG\n";
    assert_eq!(ran.out, format!("{data}{logins}1000\n{data}"), "{ran}");
    for named in
        ["MARIADB_AUTO_UPGRADE", "--skip-name-resolve", "only to a new one: MARIADB_DATABASE", "port 3306"]
    {
        assert!(ran.err.contains(named), "{named}: {ran}");
    }
    assert!(!ran.err.contains("root secret") && !ran.err.contains("it's"), "{ran}");
}

#[test]
fn any_uid_runs_on_its_own_volume_and_a_second_service_is_refused() {
    let cluster = Cluster::new("image-uid");
    if !can_run(&cluster) {
        return;
    }

    let script = r#"
        /mnt/image/container-start echo 'a command'
        echo 'echo a shell' | /mnt/image/container-start

        chown 4242 /mnt/plait
        export PLAIT_PASSWORD=secret
        entry='env HOME=/ setpriv --reuid 4242 --regid 4242 --clear-groups /mnt/image/container-start'
        start $entry
        unshare --net --pid --fork --mount-proc sh -c "ip link set lo up; $entry" || echo "exit code $?"

        sql -u plait -psecret shop -e 'CREATE TABLE t SELECT 7 n; SELECT n, @@sql_mode LIKE "ONLY_FULL%" FROM t'
        stop
        stat -c %u .local/state/plait/default/cluster.toml"#;
    let ran = in_container(&cluster, script).ok();

    assert_eq!(ran.out, "a command\na shell\nexit code 6\n7\t1\n4242\n", "{ran}");
    assert!(ran.err.contains("is in use"), "{ran}");
}

#[test]
fn shell_files_share_one_shell_and_seeds_get_mariadbs_defaults() {
    let cluster = Cluster::new("image-seeds");
    if !can_run(&cluster) {
        return;
    }
    fs::create_dir_all(cluster.home.join("init/more")).unwrap();
    for (name, text) in [
        ("1.sh", "export SHOP=north; cat; docker_process_init_files /mnt/init/more/* /mnt/init/none/*"),
        ("more/1.sql", "CREATE DATABASE other; CREATE TABLE t (v TEXT, at TIMESTAMP NULL);"),
        (
            "2.sh",
            r#"MYSQL_DATABASE=other docker_process_sql <<< "CREATE TABLE t SELECT '$SHOP' v"; sleep 600 & exit 0"#,
        ),
        (
            "3.sql",
            "INSERT INTO t VALUES (REPEAT('a', 900), '2024-01-01'), (REPEAT('b', 900), NULL); CREATE TABLE who SELECT CURRENT_USER() v;",
        ),
        ("4.sh", "MYSQL_DATABASE=other"),
        ("5.sql", "INSERT INTO t VALUES ('south');"),
        ("6.SQL", "DROP DATABASE app;"),
    ] {
        fs::write(cluster.home.join("init").join(name), text).unwrap();
    }

    let script = r#"
        mount --bind /usr/share/zoneinfo/Asia/Shanghai /etc/localtime
        export MARIADB_DATABASE=app MARIADB_ROOT_PASSWORD=secret
        start /mnt/image/container-start --port=3307 --default-time-zone=+01:00
        as_with_exec() { setpriv --reuid 1000 "$@"; }

        as_with_exec mariadb-admin ping -hlocalhost -psecret
        as_with_exec mariadb -psecret -N app -e "SELECT CURRENT_USER(), v FROM who; SELECT GROUP_CONCAT(v ORDER BY v) FROM other.t;
            SELECT LENGTH(GROUP_CONCAT(v)), UNIX_TIMESTAMP(MAX(at)), @@time_zone FROM t"

        as_with_exec plait kill n2 >&2
        until grep -q 'n2.*kill\|kill.*n2' /mnt/log; do sleep 0.1; done
        grep -c ': ready for connections' /mnt/log
        stop

        start /mnt/image/container-start
        as_with_exec mariadb -psecret -Ne 'SELECT TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW())'
        stop"#;
    let ran = in_container(&cluster, script).ok();

    let rows = "root@localhost\troot@localhost\nnorth,south\n1801\t1704038400\t+01:00\n";
    assert_eq!(ran.out, format!("mysqld is alive\n{rows}2\n8\n"), "{ran}");
    assert!(ran.err.contains("6.SQL is no SQL file"), "{ran}");
}

#[test]
fn pages_open_from_another_network_with_their_tokens_and_data_stays_closed() {
    let cluster = Cluster::new("image-pages");
    if !can_run(&cluster) || !need::program("curl") {
        return;
    }

    // The user's shell runs `plait up` and `plait play`.
    let script = r#"
        chown 1000 /mnt/plait
        mkfifo /mnt/keys
        unset PLAIT_ADVERTISE_HOST
        setpriv --reuid 1000 --regid 1000 --clear-groups /mnt/image/container-start < /mnt/keys > /mnt/log 2>&1 &
        service=$!
        exec 4> /mnt/keys
        echo 'plait up && plait play --no-open' >&4
        until grep -q 'playground is at' /mnt/log; do kill -0 $service; sleep 0.1; done

        console=$(grep -o 'http://127.0.0.1:13300/?token=[0-9a-zA-Z]*' /mnt/log)
        play=$(grep -o 'http://127.0.0.1:13299/?token=[0-9a-zA-Z]*' /mnt/log)
        ask "$console"; ask "http://127.0.0.1:13300/api/recording?${console#*\?}"; ask http://127.0.0.1:13300/api/recording
        ask "$play"; ask http://127.0.0.1:13299/play/main.js
        ask -d '{"do":"hello"}' "http://127.0.0.1:13299/api/play?${play#*\?}"; ask -d '{"do":"hello"}' http://127.0.0.1:13299/api/play
        echo
        ss -Hltn | awk '$4 !~ /^127/ { print $4 }' | sort | xargs

        kill -TERM $service
        wait $service
        pgrep -c plait-node || true"#;
    let ran = in_container(&cluster, &format!("{HOST}{script}")).ok();

    assert_eq!(ran.out, "200 200 401 200 200 200 401 \n0.0.0.0:13299 0.0.0.0:13300\n0\n", "{ran}");
}

#[test]
fn a_shell_on_a_terminal_starts_a_site_whose_front_opens_from_another_network() {
    let cluster = Cluster::new("image-terminal");
    if !can_run(&cluster) || !need::program("curl") || !need::site() {
        return;
    }
    fs::create_dir(cluster.home.join("init")).unwrap();
    fs::write(cluster.home.join("init/1.sql"), "CREATE TABLE seed SELECT 7 n").unwrap();

    // The site needs FUSE. The terminal repeats what is typed, so the awaited words are not typed as they are printed.
    let script = r#"
        umount /dev/fuse
        mkfifo /mnt/keys
        touch /mnt/log
        unset PLAIT_ADVERTISE_HOST
        script -qec /mnt/image/container-start /dev/null < /mnt/keys >> /mnt/log 2>&1 &
        service=$!
        exec 4> /mnt/keys
        await() { until grep -q "$1" /mnt/log; do kill -0 $service; sleep 0.1; done; }

        echo 'plait site up --foreground; echo ended:$?' >&4
        await 'ready for connections\|ended:[0-9]'
        cat /mnt/log >&2
        ask http://127.0.0.1:13380/
        ask http://127.0.0.1:13380/cart
        plait sql 'SELECT n FROM seed' | tail -n 1
        ss -Hltn | awk '$4 !~ /^127/ { print $4 }' | sed 's/.*://' | sort -u | xargs

        printf '\3' >&4
        await 'ended:[0-9]'
        grep -o 'ended:[0-9]\+' /mnt/log
        pgrep -c 'plait-node|nginx' || true

        echo 'exit 3' >&4
        wait $service || echo "exit code $?""#;
    let ran = in_container(&cluster, &format!("{HOST}{script}")).ok();

    assert_eq!(ran.out, "200 200 7\n13300 13380\nended:0\n0\nexit code 3\n", "{ran}");
}

#[test]
fn a_volume_of_another_user_is_named_with_its_remedy() {
    let cluster = Cluster::new("image-volume");
    if !can_run(&cluster) {
        return;
    }

    let script =
        "PLAIT_PASSWORD=a setpriv --reuid 1234 --regid 1234 --clear-groups /mnt/image/container-start";
    let refusal = in_container(&cluster, script).refused(5).err;
    assert!(refusal.contains("belongs to uid 0") && refusal.contains("chown -R 1234:1234"), "{refusal}");
}
