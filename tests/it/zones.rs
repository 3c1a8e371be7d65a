//! `plait hosts`, and its files on three machines in three availability zones.
//!
//! A machine is a network namespace with a mount namespace, and a bridge in a fourth one joins them. The namespaces
//! have no names, so they end with their processes.

use plait_tests::cluster::{Ran, binary, run};
use plait_tests::{need, wait};
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(120);
const HOSTS: [&str; 3] = ["a.zones.test", "b.zones.test", "192.0.2.3"];
/// Each machine has its own `/run`. These texts have the characters that a shell, TOML or systemd gives a meaning.
const DIR: &str = "/run/it's \"a\" $HOME 100%n \\t @@USER@@";
const PROGRAM: &str = "/run/$HOME 100%n/plait-node";
const PASSWORD: &str = "it's \"a\" $1 \\";

/// Makes a new namespace a machine. It drops its copies of other tests' mounts, which would keep those alive.
const BOOT: &str = r#"
    umount --all --lazy --no-canonicalize --types fuse,fuse.plait
    set -e
    mount -t tmpfs -o mode=755 none /run
    mount -t tmpfs -o mode=755 none /etc/systemd/system
    mount --bind "$1" /etc/hosts
    mkdir "$(dirname "$3")"
    touch "$3"
    mount --bind "$2" "$3"
    mount -t tmpfs -o mode=755 none /mnt
    ip link set lo up
    echo booted
    exec cat"#;

struct Scratch(PathBuf);

impl Scratch {
    fn new(test: &str) -> Scratch {
        let dir = std::env::temp_dir().join(format!("plait-{}-{test}", std::process::id()));
        fs::create_dir_all(&dir).expect("a temporary directory");
        Scratch(dir)
    }

    fn hosts(&self, words: &[&str]) -> Ran {
        let mut plait = Command::new(binary("plait"));
        run(plait.arg("hosts").args(words).current_dir(&self.0).env("PLAIT_HOME", &self.0), WAIT_MAX)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// A process that is killed when it is dropped.
struct Owned(Child);

impl Drop for Owned {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

struct Machine {
    number: usize,
    scratch: PathBuf,
    node: Option<Owned>,
    /// The process that keeps the namespaces.
    keeper: Owned,
}

/// Reads the words of a unit's `ExecStart`, as systemd does.
fn command_of(unit: &str) -> Vec<String> {
    let line =
        unit.lines().find_map(|line| line.strip_prefix("ExecStart=\":")).expect("it expands no variable");
    let (mut words, mut is_quoted, mut chars) = (vec![String::new()], true, line.chars());
    while let Some(c) = chars.next() {
        match c {
            '"' => is_quoted = !is_quoted,
            ' ' if !is_quoted => words.push(String::new()),
            '\\' | '%' => {
                let escaped = chars.next().filter(|next| *next == c || (c, *next) == ('\\', '"'));
                words.last_mut().expect("a word").push(escaped.expect("systemd would replace this"));
            }
            _ => words.last_mut().expect("a word").push(c),
        }
    }
    words
}

impl Machine {
    fn boot(scratch: &Scratch, number: usize) -> Machine {
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "--mount", "sh", "-c", BOOT, "sh"]).arg(scratch.0.join("hosts"));
        unshare.arg(binary("plait-node")).arg(PROGRAM).stdin(Stdio::piped()).stdout(Stdio::piped());
        let (mut keeper, mut said) = (Owned(unshare.spawn().expect("it starts")), String::new());
        BufReader::new(keeper.0.stdout.take().expect("a pipe")).read_line(&mut said).expect("a line");
        assert_eq!(said, "booted\n");
        Machine { number, scratch: scratch.0.clone(), node: None, keeper }
    }

    fn enter(&self) -> Command {
        let mut nsenter = Command::new("nsenter");
        nsenter.args(["--net", "--mount", "--target", &self.keeper.0.id().to_string()]);
        nsenter
    }

    /// Runs a script with the clients' variables, in the output of `plait hosts`. `$DIR` is the node's directory.
    fn sh(&self, script: &str) -> Ran {
        let script = format!("set -e; cd \"$OUT\"; . ./client.env; {script}");
        let mut shell = self.enter();
        shell.args(["sh", "-c", &script]).env("OUT", self.scratch.join("plait-hosts")).env("DIR", DIR);
        run(&mut shell, WAIT_MAX)
    }

    /// Repeats a script until it prints this text.
    #[track_caller]
    fn until(&self, script: &str, wanted: &str) {
        wait::until(&format!("`{script}` prints '{wanted}' in zone {}", self.number), WAIT_MAX, || {
            let ran = self.sh(script);
            let is_met = ran.code == Some(0) && ran.out.trim() == wanted;
            is_met.then_some(()).ok_or_else(|| ran.to_string())
        });
    }

    fn plug_into(&self, switch: &Machine) {
        let (n, pid) = (self.number, self.keeper.0.id());
        let cable = format!("ip link add name zone{n} type veth peer name eth0 netns {pid}");
        switch.sh(&format!("{cable}; ip link set dev zone{n} master switch up")).ok();
        self.sh(&format!("ip address add 192.0.2.{n}/24 dev eth0; ip link set dev eth0 up")).ok();
    }

    fn install(&self, option: &str) -> Ran {
        self.sh(&format!("sh n{}/install.sh {option}", self.number))
    }

    fn log(&self) -> PathBuf {
        self.scratch.join(format!("n{}.log", self.number))
    }

    /// Runs the command of the installed unit.
    fn start(&mut self) {
        let unit = self.sh(&format!("cat /etc/systemd/system/plait-n{}.service", self.number)).ok().out;
        let log = fs::File::create(self.log()).expect("a log");
        let mut node = self.enter();
        node.args(command_of(&unit))
            .arg("--lifeline")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(log);
        self.node = Some(Owned(node.spawn().expect("it starts")));
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("zone {}: {}", self.number, fs::read_to_string(self.log()).unwrap_or_default());
        }
    }
}

/// The script that sends a statement to a node, and checks the node's certificate.
fn sql(node: usize, statement: &str) -> String {
    let (host, tls) = (HOSTS[node - 1], "--ssl-verify-server-cert --ssl-ca=sql-ca.pem");
    format!(
        "mariadb --no-defaults -N -h {host} -P 1331{node} {tls} -u \"$DB_USER\" -p\"$DB_PASS\" shop -e '{statement}'"
    )
}

fn cache(node: usize, command: &str) -> String {
    format!("REDISCLI_AUTH=$REDIS_PASSWORD redis-cli -h {} -p 1332{node} {command}", HOSTS[node - 1])
}

fn readiness(node: usize) -> String {
    format!(
        "curl -s --noproxy '*' -o /dev/null -w '%{{http_code}}' http://{}:1334{node}/readyz",
        HOSTS[node - 1]
    )
}

fn has_namespaces() -> bool {
    let links = "ip link add name switch type bridge && ip link add name one type veth peer name two";
    let script = format!("unshare --net --mount sh -c 'mount -t tmpfs none /etc/systemd/system && {links}'");
    let works = run(Command::new("sh").args(["-c", &script]), WAIT_MAX).code == Some(0);
    need::met("namespaces", works, "need root, iproute2, bridges, veth and /etc/systemd/system")
        && ["mariadb", "redis-cli", "curl"].into_iter().all(need::program)
}

/// Writes a row, a key and a file through one node. Each write may be repeated.
fn write_all(zone: &Machine, number: u32, has_files: bool) {
    zone.until(&sql(zone.number, &format!("REPLACE INTO t VALUES ({number})")), "");
    zone.until(&cache(zone.number, &format!("SET last {number}")), "OK");
    if has_files {
        zone.until(&format!("echo {number} | dd of=\"$DIR/mnt/files/var/last\" conv=fsync"), "");
    }
}

fn has_all(zone: &Machine, last: u32, has_files: bool) {
    zone.until(&sql(zone.number, "SELECT COUNT(*), MAX(id) FROM t"), &format!("{last}\t{last}"));
    zone.until(&cache(zone.number, "GET last"), &last.to_string());
    if has_files {
        zone.until("cat \"$DIR/mnt/files/var/last\"", &last.to_string());
    }
}

#[test]
fn two_zones_serve_while_the_third_is_cut_off() {
    if !has_namespaces() {
        return;
    }
    let scratch = Scratch::new("zones");
    let names = format!("127.0.0.1 localhost\n192.0.2.1 {}\n192.0.2.2 {}\n", HOSTS[0], HOSTS[1]);
    fs::write(scratch.0.join("hosts"), names).expect("a file");
    let scale = format!("timing_scale={}", plait_tests::cluster::generous_scale());
    let login = format!("sql.users.ann.lee={PASSWORD}");
    let options = ["--dir", DIR, "--program", PROGRAM, "--user", "root", "--set", &scale, "--set", &login];
    scratch.hosts(&[&HOSTS[..], &options].concat()).ok();
    scratch.hosts(&[&HOSTS[..], &options, &["--out", "other"]].concat()).ok();

    let switch = Machine::boot(&scratch, 0);
    switch.sh("ip link add name switch type bridge; ip link set dev switch up").ok();
    let mut zones = [1, 2, 3].map(|number| Machine::boot(&scratch, number));
    assert!(zones[0].install("").refused(2).err.contains("--new"));
    // An earlier release has made `mnt` a directory, and so it stays on this machine.
    let member = "sed -n 's/^cluster=\\(.*\\)/\\1 n3/p' n3/install.sh >\"$DIR/member\"";
    zones[2].sh(&format!("mkdir -p \"$DIR/mnt\"; {member}")).ok();
    for zone in &mut zones {
        zone.plug_into(&switch);
        zone.install("--new").ok();
        zone.start();
    }
    let mounts = zones.each_ref().map(|zone| zone.sh("realpath \"$DIR/mnt\"").ok().out);
    assert!(mounts[0].starts_with("/mnt/plait-") && mounts[2].starts_with(DIR), "{mounts:?}");
    if need::program("systemd-analyze") {
        let verified = zones[0].sh("systemd-analyze verify /etc/systemd/system/plait-n1.service").ok();
        assert!(!verified.err.contains("plait-n1"), "{verified}");
    }
    for other in ["../other/n1", "n2"] {
        assert!(zones[0].sh(&format!("sh {other}/install.sh --new")).refused(7).err.contains("is in use"));
    }
    (1..=3).for_each(|node| zones[0].until(&readiness(node), "200"));
    let has_files = need::met("fuse", zones[0].sh(": </dev/fuse").code == Some(0), "can't be opened");
    zones[0].until(&sql(2, "CREATE TABLE IF NOT EXISTS t (id INT PRIMARY KEY)"), "");
    write_all(&zones[2], 1, has_files);
    zones.iter().for_each(|zone| has_all(zone, 1, has_files));

    // The zone of the leader is cut off. Its cable stays up, so its packets vanish without an error.
    let leader = wait::until("a node leads", WAIT_MAX, || {
        let leads = |node: &usize| zones[0].sh(&readiness(*node).replace("readyz", "primaryz")).out == "200";
        (1..=3).find(leads).ok_or_else(|| "none does".to_owned())
    });
    let [alone, second, third] = [0, 1, 2].map(|step| &zones[(leader - 1 + step) % 3]);
    switch.sh(&format!("ip link set dev zone{leader} nomaster")).ok();
    write_all(second, 2, has_files);
    has_all(third, 2, has_files);
    alone.until(&readiness(leader), "503");
    for statement in ["SELECT COUNT(*) FROM t", "INSERT INTO t VALUES (9)"] {
        wait::until("the zone knows that it is alone", WAIT_MAX, || {
            let ran = alone.sh(&sql(leader, statement));
            assert_eq!(ran.code, Some(1), "it neither reads old rows nor writes: {ran}");
            if ran.err.contains("1047") { Ok(()) } else { Err(ran.err) }
        });
    }
    switch.sh(&format!("ip link set dev zone{leader} master switch")).ok();
    has_all(alone, 2, has_files);

    // One machine is killed and installed again, and keeps its data. Then it loses its disk, and joins.
    zones[0].node = None;
    zones[0].install("").ok();
    zones[0].start();
    write_all(&zones[0], 3, has_files);
    zones.iter().for_each(|zone| has_all(zone, 3, has_files));
    zones[0].node = None;
    zones[0].sh("rm -r \"$DIR/node\" \"$DIR/etc\"").ok();
    zones[0].install("--join").ok();
    zones[0].start();
    has_all(&zones[0], 3, has_files);
}

fn names_in(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).expect("a directory").flatten().map(|entry| entry.path()).collect()
}

#[test]
fn the_files_are_private_and_bad_input_writes_nothing() {
    let scratch = Scratch::new("hosts");
    for (words, why) in [
        (&["a", "b", "A"][..], "named twice"),
        (&["a", "b", "c:22"], "is no host"),
        (&["a", "b", "c\"\nd"], "is no host"),
        (&["a", "b", ""], "is no host"),
        (&["a", "b", "192.0.2"], "is no IP address"),
        (&["a", "b", "0.0.0.0"], "many machines"),
        (&["a", "b", "c", "--program", "/it's"], "systemd runs no program"),
        (&["a", "b", "c", "--dir", "data"], "must begin with /"),
        (&["a", "b", "c", "--dir", "/a\nUser=root"], "control character"),
        (&["a", "b", "c", "--user", "a b"], "a user's name"),
        (&["a", "b", "c", "--set", "limits.leas=1s"], "limits.lease"),
        (&["a", "b", "c", "--set", "limits.lease=soon"], "soon"),
        (&["a", "b", "c", "--set", "cache.auth=off"], "only clients on this machine"),
    ] {
        let ran = scratch.hosts(words).refused(2);
        assert!(ran.err.contains(why), "{ran}");
        assert_eq!(names_in(&scratch.0), [] as [PathBuf; 0]);
    }
    let words = ["A.test.", "b", "[2001:DB8::03]", "--dir", DIR, "--program", PROGRAM, "--json"];
    let written = scratch.hosts(&words).ok().json();
    assert_eq!(written["machines"][0]["host"], "a.test");
    assert_eq!(written["machines"][2]["addresses"]["sql"], "[2001:db8::3]:13313");
    let out = scratch.0.join("plait-hosts");
    let files: Vec<PathBuf> = ["n1", "n2", "n3"].iter().flat_map(|node| names_in(&out.join(node))).collect();
    for path in files.iter().chain(&names_in(&out)).chain([&out]) {
        assert_eq!(path.metadata().expect("it is there").mode() & 0o077, 0, "{}", path.display());
    }
    let read = |path: &PathBuf| fs::read_to_string(path).expect("a file");
    let key = read(&out.join("n1/node.key"));
    assert_eq!(files.iter().filter(|path| read(path).contains(&key)).count(), 1, "only n1 has its key");
    let command = command_of(&read(&out.join("n1/plait-n1.service")));
    assert_eq!(command, [PROGRAM, "--config", &format!("{DIR}/etc/node.toml")]);
    let logins = read(&out.join("client.env"));
    assert!(!logins.contains("PASS=plait") && !logins.contains("PASSWORD=plait"), "{logins}");

    scratch.hosts(&["a", "b", "c"]).refused(7);
    assert_eq!(read(&out.join("n1/node.key")), key);
}
