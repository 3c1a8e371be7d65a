//! A project: a commit goes through its environments under load, and deploys meet failures in each phase.

mod in_the_way;
mod long;
mod settings;

use super::{LIMIT, Page, Site, WAIT_MAX, fetch};
use plait_tests::cluster::{Ran, run};
use plait_tests::ports::Ports;
use plait_tests::{need, wait};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};

const APP: &str = ".magento.app.yaml";
/// Counts a session's requests, and names the release. With `?stay` it is the phase `request`.
const PROBE: &str = r#"<?php
if (isset($_GET['stay'])) { exit(shell_exec('sh ../phase.sh request')); }
session_start();
echo $_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1, ' ', file_get_contents(__DIR__ . '/../release');
"#;
/// Notes a phase in the directory $SIGNALS. It waits while the test says so, and fails if the test says so.
const PHASE: &str = r#"[ "$1" = request ] || (cd && test -f phase.sh) || { echo "the home is $HOME"; exit 4; }
[ "$1" != build ] || { ln -s "$MAGENTO_CLOUD_APP_DIR/release" pub/linked.txt; echo "$PWD/release" >pub/recorded.txt; }
cd "$SIGNALS"; exec 9>"$1.lock"; flock -n 9 || touch twice
echo "${PLAIT_NODE:-none}" >"$1.new"; mv "$1.new" "$1.ran"
while [ -e "$1.stay" ]; do sleep 0.05; done
[ ! -e "$1.fail" ] || { echo "told to fail"; exit 3; }
"#;
/// Imitates `ece-tools`: calls `is_link` from its namespace, and connects to the database without a port.
const LIKE_ECE_TOOLS: &str = r#"<?php
namespace Magento\MagentoCloud\Filesystem\Driver;
if (is_link(__DIR__ . '/media') || !is_link(__DIR__ . '/link.css')) { exit('a mount must be a directory, and a link a link'); }
$db = json_decode(base64_decode(getenv('MAGENTO_CLOUD_RELATIONSHIPS')))->database[0];
echo (new \PDO("mysql:dbname=$db->path;host=$db->host", $db->username, $db->password))->query('SELECT 42')->fetchColumn();
"#;
const CONNECTS_TO_QUEUE: &str = r#"<?php
$at = json_decode(base64_decode(getenv('MAGENTO_CLOUD_RELATIONSHIPS')))->rabbitmq[0];
(new AMQPConnection(['host' => $at->host, 'port' => $at->port, 'login' => $at->username, 'password' => $at->password]))->connect();
file_put_contents('var/queue', 'connected');
"#;

struct Project {
    site: Site,
    dir: PathBuf,
}

/// Ends the visitors, also when the test fails.
struct Leave<'a>(&'a AtomicBool);

impl Drop for Leave<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

impl Project {
    /// The shop, with the probe, and with hooks that are phases.
    fn new() -> Project {
        let site = Site::at(Ports::take(6));
        site.plait(&["project", "init", "My shop"]).ok();
        let project = Project { dir: site.home.join("My shop"), site };
        fs::create_dir(project.signal("")).expect("a directory");
        let variables =
            format!("variables:\n    env:\n        SIGNALS: {}\n", Value::from(project.signal("").to_str()));
        project.edit(APP, "hooks:\n", &format!("{variables}hooks:\n    post_deploy: sh phase.sh post\n"));
        project.edit(APP, "        set -e\n", "        set -e\n        sh phase.sh build\n");
        project.edit(
            APP,
            "        php bin/install.php\n",
            "        php bin/install.php && sh phase.sh deploy\n",
        );
        project.write("phase.sh", PHASE);
        project.write("pub/probe.php", PROBE);
        project
    }

    fn write(&self, path: &str, text: &str) {
        fs::write(self.dir.join(path), text).expect("a file");
    }

    fn edit(&self, path: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.dir.join(path)).expect("a file");
        assert!(text.contains(old), "{text}");
        self.write(path, &text.replacen(old, new, 1));
    }

    fn git(&self, words: &[&str]) -> String {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=Test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]);
        run(git.args(words).current_dir(&self.dir), LIMIT).ok().out.trim().to_owned()
    }

    /// Commits a release with this number. It has one static file that no other release has.
    fn commit(&self, release: u32) -> String {
        self.git(&["rm", "-q", "--ignore-unmatch", "pub/only-*"]);
        self.write("release", &release.to_string());
        self.write(&format!("pub/only-{release}.css"), "a {}");
        self.git(&["add", "-A"]);
        self.git(&["commit", "-qm", "a release"]);
        self.git(&["rev-parse", "HEAD"])
    }

    fn command(&self, line: &str) -> Command {
        let mut command = self.site.command(&line.split(' ').collect::<Vec<_>>());
        command.current_dir(&self.dir);
        command
    }

    fn plait(&self, line: &str) -> Ran {
        run(&mut self.command(line), LIMIT)
    }

    /// False if the machine lacks a program, FUSE, or the port 3306.
    fn up(&self, environments: &str) -> bool {
        let ran = self.plait(&format!("environment up {environments}"));
        let lacks = ran.code == Some(5)
            && ["not installed", "not mounted", "no other port"].iter().any(|words| ran.err.contains(words));
        need::met("site", !lacks, &format!("can't run here: {}", ran.err)).then(|| ran.ok()).is_some()
    }

    fn view(&self, name: &str) -> Value {
        let all = self.plait("environment ls --json").ok().json()["environments"].as_array().cloned();
        all.expect("a list").into_iter().find(|it| it["name"] == name).expect("it is listed")
    }

    fn url(&self, name: &str) -> String {
        self.view(name)["url"].as_str().expect("it is up").to_owned()
    }

    fn on(&self, name: &str, line: &str) -> Ran {
        self.plait(&format!("--name my-shop-{name} {line}"))
    }

    fn sql(&self, name: &str, sql: &str) -> Ran {
        self.site.plait(&["--name", &format!("my-shop-{name}"), "sql", "-e", sql])
    }

    fn refuses(&self, line: &str, rule: &str, way: &str) {
        let said = self.plait(line).refused(7).err;
        assert!(said.contains(rule) && said.contains(way), "{line}: {said}");
    }

    fn signal(&self, name: &str) -> PathBuf {
        self.site.home.join("signals").join(name)
    }

    /// Makes a phase wait, and runs `meanwhile` with its node, when `begin` has reached it.
    fn during<T: Send>(
        &self,
        phase: &str,
        begin: impl FnOnce() -> T + Send,
        meanwhile: impl FnOnce(&str),
    ) -> T {
        struct Release(PathBuf);
        impl Drop for Release {
            fn drop(&mut self) {
                let _ = fs::remove_file(&self.0);
            }
        }
        let ran = self.signal(&format!("{phase}.ran"));
        let _ = fs::remove_file(&ran);
        std::thread::scope(|scope| {
            let stay = Release(self.signal(&format!("{phase}.stay")));
            fs::write(&stay.0, "").expect("a file");
            let begun = scope.spawn(begin);
            meanwhile(
                wait::until(phase, WAIT_MAX, || fs::read_to_string(&ran).map_err(|e| e.to_string())).trim(),
            );
            drop(stay);
            begun.join().expect("it ends")
        })
    }

    /// Starts all of Staging, and checks that each node serves this release.
    fn all_serve(&self, release: u32) {
        self.on("staging", "up").ok();
        wait::until("the site is whole", WAIT_MAX, || {
            let status = self.on("staging", "site status --json").json();
            if status["whole"] == true { Ok(()) } else { Err(status["sentence"].to_string()) }
        });
        let units =
            self.on("staging", "site status --json").json()["units"].as_array().cloned().expect("a list");
        let servers =
            units.iter().filter(|unit| unit["level"] == "nginx").filter_map(|unit| unit["address"].as_str());
        let served: Vec<u32> =
            servers.map(|at| numbers(&fetch(&format!("http://{at}/probe.php"), &[]))[1]).collect();
        assert_eq!(served, [release; 3]);
        assert!(!self.signal("twice").exists(), "a hook has run twice at once");
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        for entry in fs::read_dir(&self.site.home).into_iter().flatten().flatten() {
            if let Some(name) = entry.file_name().to_str().filter(|name| name.starts_with("my-shop-")) {
                let _may_be_gone = self.site.plait(&["down", "--wipe", "--name", name]);
            }
        }
    }
}

fn numbers(page: &Page) -> Vec<u32> {
    assert_eq!(page.status, 200, "{}\n{}", page.head, page.body);
    page.body.split(' ').map(|word| word.parse().unwrap_or_else(|_| panic!("{}", page.body))).collect()
}

/// Sends GETs and POSTs in one session. None may fail, and none may get an older release than the one before.
fn visit(url: &str, newest: &AtomicU32, is_over: &AtomicBool) {
    let mut last = 0;
    for post in [&[][..], &["-d", "a=1"]].into_iter().cycle().take_while(|_| !is_over.load(Relaxed)) {
        let page = fetch(&format!("{url}probe.php"), &[&["-H", "Cookie: PHPSESSID=visitor"], post].concat());
        let [count, release] = numbers(&page)[..] else { panic!("{}", page.body) };
        assert!(count == last + 1 && release >= newest.swap(release, Relaxed), "after {last}: {}", page.body);
        for path in [format!("only-{release}.css"), "cart".to_owned()] {
            assert_eq!(fetch(&format!("{url}{path}"), &[]).status, 200, "{path}");
        }
        last = count;
    }
}

fn a_commit_is_promoted_under_load(project: &Project) {
    let urls = ["integration", "staging", "production"].map(|name| project.url(name));
    let (newest, is_over) = ([0; 3].map(AtomicU32::new), AtomicBool::new(false));
    let all_see = |wanted: [u32; 3]| {
        wait::until("the visitors see their releases", WAIT_MAX, || {
            let seen = newest.each_ref().map(|it| it.load(Relaxed));
            if seen == wanted { Ok(()) } else { Err(format!("{seen:?}")) }
        })
    };
    std::thread::scope(|scope| {
        let _leave = Leave(&is_over);
        for (url, newest) in urls.iter().zip(&newest) {
            scope.spawn(|| visit(url, newest, &is_over));
        }
        all_see([1, 1, 1]);
        let commit = project.commit(2);
        project.write("release", "99");
        project.refuses(
            "environment promote",
            "only what has run on integration",
            "plait deploy integration",
        );
        let from_another_shell = format!("{}:/elsewhere", std::env::var("PATH").unwrap_or_default());
        let deployed = run(project.command("deploy --json").env("PATH", from_another_shell), LIMIT);
        assert_eq!(deployed.ok().json()["is_build_reused"], false);
        all_see([2, 1, 1]);
        assert_eq!(
            project.plait("environment promote --json").ok().json()["deployed"]["is_build_reused"],
            true
        );
        all_see([2, 2, 1]);
        project.plait("environment promote staging").ok();
        all_see([2, 2, 2]);
        project.plait("environment promote production").ok();
        assert_eq!(
            ["production", "master"].map(|branch| project.git(&["rev-parse", branch])),
            [commit.as_str(); 2]
        );
    });
    assert_eq!(project.git(&["status", "--short"]), "M release", "uncommitted work stays");
    project.git(&["checkout", "release"]);
    assert_eq!(fetch(&format!("{}only-1.css", urls[2]), &[]).status, 200);
    assert!(project.on("production", "events -n 500").ok().out.contains("; requests were held for"));
}

fn each_forbidden_move_is_refused(project: &Project) {
    project.refuses(
        "environment promote integration --to production",
        "only from Staging",
        "promote it to staging",
    );
    project.refuses(
        "environment promote production --to staging",
        "only from Integration",
        "promote it to master",
    );
    project.refuses("environment promote master", "in this order", "on integration");
    project.refuses("environment branch fix --from production", "only Integration has branches", "--from");
    project.refuses(
        "environment sync --from staging --to production",
        "only from Production to Staging",
        "sync",
    );
    for from in ["staging", "production"] {
        let restore =
            format!("backup restore latest --replace --name my-shop-{from} --into my-shop-integration");
        for line in [format!("environment sync --from {from} --to integration"), restore] {
            project.refuses(&line, "Integration can't be restored", "on Staging");
        }
    }
    project.git(&["switch", "-q", "production"]);
    project.commit(50);
    project.refuses("deploy", "only from Staging", "git merge production");
    project.git(&["reset", "-q", "--hard", "staging"]);
    project.git(&["switch", "-q", "integration"]);

    project.edit(".magento/services.yaml", "redis:7.0", "redis:7.2");
    project.commit(3);
    project.plait("deploy").ok();
    project.refuses("environment promote", "redis is changed", "--confirm-services");
    assert_eq!(project.git(&["rev-parse", "staging"]), project.git(&["rev-parse", "production"]));
}

#[test]
fn a_commit_goes_from_integration_to_production() {
    if !need::program("git") {
        return;
    }
    let project = Project::new();
    let first = project.commit(1);
    for branch in ["staging", "production", "master"] {
        project.git(&["branch", "-f", branch, &first]);
    }
    if !project.up("integration staging production") {
        return;
    }
    let has_cdn = |name: &str| !fetch(&project.url(name), &[]).header("x-cache").is_empty();
    assert_eq!((has_cdn("integration"), has_cdn("staging")), (false, true));
    let text = |path: &str| fetch(&format!("{}{path}", project.url("staging")), &[]).body;
    assert_eq!(text("linked.txt"), "1", "a link that the build has made stays");
    assert_eq!(fs::read_to_string(text("recorded.txt").trim_end()).expect("a path of the build stays"), "1");
    a_commit_is_promoted_under_load(&project);
    each_forbidden_move_is_refused(&project);

    project.sql("production", "CREATE TABLE live (id INT PRIMARY KEY)").ok();
    project.plait("environment sync").ok();
    project.sql("staging", "SELECT * FROM live").ok();
    assert_eq!(numbers(&fetch(&format!("{}probe.php", project.url("staging")), &[]))[1], 2);
    project.plait("environment down staging production").ok();

    project.sql("integration", "CREATE TABLE tried (id INT PRIMARY KEY)").ok();
    project.plait("environment branch cart").ok();
    project.sql("cart", "SELECT * FROM tried").ok();
    project.refuses("environment branch third", "2 active environments", "environment down");
}

/// Moves Staging's branch to a new release, as if that had come through Integration.
fn stage(project: &Project, release: u32) {
    project.git(&["branch", "-f", "staging", &project.commit(release)]);
}

fn a_node_dies_in_each_phase(project: &Project) {
    let deploy = || project.plait("deploy staging");
    let kill = |node: &str| drop(project.on("staging", &format!("kill {node}")).ok());
    stage(project, 2);
    project.during("build", deploy, |_| kill("n1")).ok();
    project.all_serve(2);

    // A request that does not end keeps the deploy in the phase before its hook.
    stage(project, 3);
    std::thread::scope(|scope| {
        let (url, mut deploying) = (project.url("staging"), None);
        let request = || drop(fetch(&format!("{url}probe.php?stay"), &["-d", "a=1"]));
        project.during("request", request, |node| {
            deploying = Some(scope.spawn(deploy));
            let gate = project.site.home.join("my-shop-staging/site/gate");
            wait::until("requests are held", WAIT_MAX, || {
                if gate.is_symlink() { Err(String::new()) } else { Ok(()) }
            });
            kill(if node == "n1" { "n2" } else { "n1" });
        });
        deploying.expect("it has begun").join().expect("it ends").ok();
    });
    project.all_serve(3);

    stage(project, 4);
    let failed = project.during("deploy", deploy, |node| {
        assert!(deploy().refused(6).err.contains("another deploy to staging is running"));
        kill(node);
        wait::until("the deploy has failed", WAIT_MAX, || {
            let events = project.on("staging", "events -n 500").out;
            if events.contains(": the deploy hook has failed") { Ok(()) } else { Err(events) }
        });
    });
    assert!(failed.refused(1).err.contains("All nodes go on with"));
    project.all_serve(3);

    // The switch begins when the hook ends.
    std::thread::scope(|scope| {
        let other =
            |node: &str| drop(project.on("staging", if node == "n3" { "pause n2" } else { "pause n3" }).ok());
        let mut killing = None;
        let deployed = project.during("deploy", deploy, |node| {
            other(node);
            let victim = if node == "n3" { "n2" } else { "n3" };
            killing = Some(scope.spawn(move || {
                let site = project.site.home.join("my-shop-staging/site/site.toml");
                let commit = project.git(&["rev-parse", "staging"]);
                wait::until("the switch has begun", WAIT_MAX, || {
                    fs::read_to_string(&site)
                        .ok()
                        .filter(|text| text.contains(&commit))
                        .ok_or_else(String::new)
                });
                kill(victim);
            }));
        });
        deployed.ok();
    });
    project.all_serve(4);

    stage(project, 5);
    let ended = project.during("post", deploy, |node| kill(node));
    assert!(ended.code == Some(0) || ended.err.contains("All nodes serve the new release"), "{}", ended.err);
    project.all_serve(5);
}

fn a_killed_command_leaves_no_hook_and_holds_no_request(project: &Project) {
    stage(project, 6);
    let mut command = project.command("deploy staging");
    let child = std::sync::Mutex::new(None);
    let begin =
        || *child.lock().expect("a lock") = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok();
    project.during("deploy", begin, |_| {
        let mut child = child.lock().expect("a lock").take().expect("it runs");
        let restore = project.on("staging", "backup restore latest --replace --timeout 1s").refused(4);
        assert!(restore.err.contains("the deploy to staging is running"), "{restore}");
        child.kill().and_then(|()| child.wait()).expect("it is ours");
        assert_eq!(numbers(&fetch(&format!("{}probe.php", project.url("staging")), &[]))[1], 5);
        let hook = fs::File::open(project.signal("deploy.lock")).expect("the hook has made it");
        hook.try_lock().expect("the hook has ended");
    });
    assert!(project.view("staging")["unfinished"].is_string());
    project.plait("deploy staging").ok();
    project.all_serve(6);
}

fn failed_hooks_and_the_way_back(project: &Project) {
    stage(project, 7);
    for (phase, state) in [("build", "Nothing has changed"), ("deploy", "All nodes go on with")] {
        let told = project.signal(&format!("{phase}.fail"));
        fs::write(&told, "").expect("a file");
        let said = project.plait("deploy staging").refused(1).err;
        assert!(said.contains("told to fail") && said.contains(state), "{said}");
        fs::remove_file(told).expect("it is there");
        project.all_serve(6);
    }
    project.plait("deploy staging").ok();
    project.sql("staging", "CREATE TABLE later (id INT PRIMARY KEY)").ok();
    let back = project.plait("deploy staging --rollback --json").ok().json();
    project.all_serve(6);
    project
        .on("staging", &format!("backup restore {} --replace", back["backup"].as_str().expect("an id")))
        .ok();
    project.plait("environment up staging").ok();
    project.all_serve(6);
    assert!(project.sql("staging", "SELECT * FROM later").err.contains("doesn't exist"));
}

fn a_release_that_answers_500_stops_at_its_environment(project: &Project) {
    project.write("pub/index.php", "<?php undefined();");
    stage(project, 8);
    assert!(project.plait("deploy staging").refused(1).err.contains("status 500"));

    assert_eq!(project.on("staging", "site status --json").ok().json()["serves"], false);
    assert!(project.on("staging", "doctor").out.contains("home page has the status 500"));
    assert_eq!(project.view("staging")["failed"], true);
    project.refuses("environment promote staging", "has failed", "--allow-failed");
    project.plait("environment promote staging --allow-failed").ok();

    project.plait("deploy staging --rollback").ok();
    assert_eq!(project.view("staging")["failed"], false);
    assert_eq!(project.on("staging", "site status --json").ok().json()["serves"], true);
}

#[test]
#[ignore = "nightly"]
fn a_deploy_meets_a_failure_in_each_phase() {
    let project = Project::new();
    stage(&project, 1);
    if project.up("staging") {
        a_node_dies_in_each_phase(&project);
        a_killed_command_leaves_no_hook_and_holds_no_request(&project);
        failed_hooks_and_the_way_back(&project);
        a_release_that_answers_500_stops_at_its_environment(&project);
    }
}

#[test]
#[ignore = "nightly"]
fn the_files_of_a_project_configure_its_site() {
    let project = Project::new();
    let rules = "            rules:\n                '\\.secret$': { allow: false }\n            headers: { X-Note: 'a \"b\" $c;' }\n";
    project.edit(APP, "        \"/media\":\n", &format!("{rules}        \"/media\":\n"));
    project.edit(
        APP,
        "crons:\n",
        "workers:\n    mail:\n        commands: { start: 'touch var/worker; sleep 600' }\ncrons:\n",
    );
    project.edit(
        ".magento/routes.yaml",
        "\"http://www.",
        "\"http://b2b.{default}/\": { type: upstream, upstream: \"shop:http\" }\n\"http://www.",
    );
    project.write("pub/a.secret", "hidden");
    project.write("pub/cloud.php", "<?php echo base64_decode(getenv('MAGENTO_CLOUD_' . $_GET['name']));");
    project.write("bin/magento", "");
    project.edit(APP, "sh phase.sh build", "mkdir -p init/var/a && touch init/var/a/b");
    project.edit(APP, "sh phase.sh deploy", "cp -R init/var/a var");
    std::os::unix::fs::symlink("only-1.css", project.dir.join("pub/link.css")).expect("a link");
    project.write("pub/ece.php", LIKE_ECE_TOOLS);
    project.commit(1);
    assert!(project.plait("project check").ok().out.contains("mail, on each node"));
    if !project.up("integration") {
        return;
    }
    let url = project.url("integration");
    let get = |path: &str, host: &str| fetch(&format!("{url}{path}"), &["-H", &format!("Host: {host}")]);
    let first = get("only-1.css", "b2b.localhost");
    assert_eq!(first.header("x-note"), "a \"b\" $c;", "{}\n{}", first.head, first.body);
    assert_eq!((get("a.secret", "localhost").status, get("release", "localhost").status), (404, 404));
    assert_eq!(get("tea?a=1", "localhost").header("location"), format!("{url}category/tea?a=1"));
    assert_eq!(get("cart", "www.localhost").header("location"), format!("{url}cart"));
    let variable = |name: &str| {
        serde_json::from_str::<Value>(&get(&format!("cloud.php?name={name}"), "localhost").body)
            .expect("JSON")
    };
    assert_eq!(variable("APPLICATION")["name"], "shop");
    assert_eq!(variable("RELATIONSHIPS")["database"][0]["port"], 3306);
    assert_eq!(get("ece.php", "localhost").body, "42");
    assert_eq!(variable("ROUTES").as_object().map(|routes| routes.len()), Some(3));
    wait::until("the worker runs", WAIT_MAX, || {
        let ran = project.on("integration", "files stat var/worker");
        if ran.code == Some(0) { Ok(()) } else { Err(ran.err) }
    });
    let modes = project.on("integration", "site exec -- stat -c %a var/a var/a/b pub/index.php").ok().out;
    assert_eq!(modes.lines().map(|mode| &mode[..1]).collect::<Vec<_>>(), ["7", "6", "4"]);
    project.on("integration", "site up --preset shop").refused(2);
    let host = variable("RELATIONSHIPS")["database"][0]["host"].as_str().expect("an address").to_owned();
    project.site.keeps_strangers_out("my-shop-integration", 1);
    in_the_way::only_the_own_store_is_found(&project);
    project.plait("environment down").ok();
    let other_server = std::net::TcpListener::bind((host, 3306)).expect("the port is free again");
    assert!(project.plait("environment up").refused(5).err.contains("stop the MySQL server"));
    drop(other_server);
    project.plait("environment up").ok();
    assert_eq!(numbers(&get("probe.php", "localhost"))[1], 1);

    in_the_way::a_deploy_keeps_what_it_has_not_made(&project);
}

/// Part of the test of the queue, which has its program.
pub(super) fn the_first_deploy_hook_reaches_the_queue() {
    let project = Project::new();
    project.edit(".magento/services.yaml", "redis:\n", "mq: { type: 'rabbitmq:3.10' }\nredis:\n");
    project.edit(APP, "relationships:\n", "relationships:\n    rabbitmq: 'mq:rabbitmq'\n");
    project.edit(APP, "php bin/install.php", "php queue.php && php bin/install.php");
    project.write("queue.php", CONNECTS_TO_QUEUE);
    project.commit(1);
    if project.up("integration") {
        assert!(project.on("integration", "files cat var/queue").ok().out.contains("connected"));
    }
}
