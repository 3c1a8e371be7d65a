//! A user's own application: its copy, its secrets, the CDN's rules, cron, and what goes wrong at a start.

use super::{LIMIT, Site, WAIT_MAX, fetch};
use plait_tests::cluster::run;
use plait_tests::wait;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

const INDEX: &str = r#"<?php
$path = explode('?', $_SERVER['REQUEST_URI'])[0];
if (isset($_GET['cache'])) { header("Cache-Control: $_GET[cache]"); header('Surrogate-Key: all page-1'); }
if (isset($_GET['cookie'])) { setcookie('who', 'ann'); }
if (file_exists(__DIR__ . '/var/broken')) { http_response_code(500); exit('broken'); }
if ($path == '/upload') { move_uploaded_file($_FILES['f']['tmp_name'], __DIR__ . '/pub/media/a.php'); }
if ($path == '/session') { session_start(); exit((string) ($_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1)); }
if ($path == '/status') {
    file_put_contents(__DIR__ . "/var/runs-$_GET[n]", 'x', FILE_APPEND | LOCK_EX);
    header('X-Plait-No-Php: yes');
    http_response_code((int) $_GET['is']);
    exit('its own');
}
if ($path == '/variable') { exit(getenv($_GET['name'])); }
if ($path == '/order') {
    $sql = new PDO('mysql:host=' . getenv('DB_HOST') . ';port=' . getenv('DB_PORT') . ';dbname=' . getenv('DB_NAME'),
        getenv('DB_USER'), getenv('DB_PASS'));
    $sql->prepare('INSERT INTO orders (who) VALUES (?)')->execute([$_POST['who']]);
}
echo 'first ', bin2hex(random_bytes(8));
"#;

fn write(dir: &Path, path: &str, text: &str) {
    fs::create_dir_all(dir.join(path).parent().expect("a directory")).expect("a directory");
    fs::write(dir.join(path), text).expect("a file");
}

fn tree(dir: &Path) -> String {
    run(std::process::Command::new("find").arg(dir).args(["-printf", "%p %s %m %T@ %C@\n"]), LIMIT).ok().out
}

fn application(site: &Site) -> PathBuf {
    let app = site.home.join("my 'app' $1");
    write(&app, "index.php", INDEX);
    ["app/etc/env.txt", "app/etc/env.php", ".env", "var/log.txt"]
        .iter()
        .for_each(|path| write(&app, path, "secret"));
    write(&app, "pub/media/logo.txt", "logo");
    write(&app, "storage/seed.txt", "seed");
    symlink(&app, app.join("loop"))
        .and_then(|()| symlink("../nowhere", app.join("dangling")))
        .expect("links");
    symlink("media/sitemap.xml", app.join("pub/sitemap.xml")).expect("a link");
    symlink("../app/etc/later.txt", app.join("pub/later.txt")).expect("a link");
    app
}

fn secrets_stay_and_uploads_never_run(site: &Site) {
    let paths =
        ["/app/etc/env.txt", "/app/etc/env.php", "/pub/../app//etc/env.txt", "/app/%65tc/env.txt", "/.env"];
    assert!(!site.get("/loop/app/etc/env.txt", &[]).body.contains("secret"));
    for path in paths.iter().chain(&["/var/log.txt", "/.plait/php"]) {
        let page = site.get(path, &[]);
        assert!(page.status == 404 && !page.body.contains("secret"), "{path}: {}", page.head);
    }
    write(&site.home, "upload", "<?php echo 'it has ', 'run';");
    assert_eq!(
        site.get(
            "/upload",
            &["-F", &format!("f=@\"{}\"", site.home.join("upload").to_string_lossy().replace('"', "\\\""))]
        )
        .status,
        200
    );
    assert!(site.home.join("default/files/n3/pub/media/a.php").exists());
    for path in ["/pub/media/a.php", "/pub/media/a.php/x", "/pub/media/logo.txt/x.php", "/pub/media/a.PHP"] {
        assert_eq!(site.get(path, &[]).status, 404, "{path}");
    }
    assert_eq!(site.get("/pub/media/logo.txt", &[]).body, "logo");
    assert_eq!(
        fetch(&format!("http://127.0.2.1:{}/", site.base + 81), &[]).status,
        407,
        "the proxy has a password"
    );
}

fn its_own_status_repeats_nothing(site: &Site) {
    let post = ["-d", "a=1"];
    for (n, (status, options, runs)) in
        [(425, &post[..], 1), (502, &post, 1), (425, &[], 1), (502, &[], 2), (500, &["-u", "a:b"], 2)]
            .into_iter()
            .enumerate()
    {
        let page = site.get(&format!("/status?is={status}&n={n}"), options);
        assert_eq!((page.status, &*page.body), (status, "its own"), "{}", page.head);
        assert!(!page.head.to_lowercase().contains("x-plait"), "{}", page.head);
        let noted = fs::read_to_string(site.home.join(format!("default/files/n1/var/runs-{n}")));
        assert_eq!(noted.expect("it has run").len(), runs, "{status} {options:?}");
    }
}

fn links_stay_or_are_reported(site: &Site) {
    let mount = site.home.join("default/files/n1");
    write(&mount, "pub/media/sitemap.xml", "a map");
    write(&mount, "app/etc/later.txt", "secret");
    assert_eq!(site.get("/pub/sitemap.xml", &[]).body, "a map");
    assert!(!site.get("/pub/later.txt", &[]).body.contains("secret"));
    let said = site.plait(&["site", "up"]).ok().err;
    for link in ["dangling", "pub/later.txt"] {
        assert!(said.contains(&format!("the link {link} is left out")), "{said}");
    }
}

fn the_cdn_keeps_only_public_pages(site: &Site, password: &str) {
    let cdn =
        |path: &str, options: &[&str]| fetch(&format!("http://127.0.4.1:{}{path}", site.base + 80), options);
    let is_kept = |path: &str, options: &[&str]| cdn(path, options).body == cdn(path, options).body;
    let public = "/?cache=public,max-age=600";
    assert!(is_kept(public, &[]));
    for path in ["/", "/?cache=max-age=600", "/?cache=private,s-maxage=600", &format!("{public}&cookie")] {
        assert!(!is_kept(path, &[]), "{path}");
    }
    assert!(!is_kept(public, &["-u", "ann:x"]) && !is_kept(public, &["-d", "a=b"]));
    let (before, key) = (cdn(public, &[]).body, format!("Fastly-Key: {password}"));
    let purge = |tags: &str, key: &str| {
        cdn("/", &["-X", "PURGE", "-H", &format!("Surrogate-Key: {tags}"), "-H", key]).status
    };
    assert_eq!([purge("all", "Fastly-Key: guess"), purge(".*", &key), purge("page", &key)], [403, 400, 200]);
    assert_eq!(cdn(public, &[]).body, before);
    assert_eq!(purge("other page-1", &key), 200);
    assert_ne!(cdn(public, &[]).body, before);

    let (brief, broken) = ("/?cache=public,max-age=1", site.home.join("default/files/n1/var/broken"));
    let old = cdn(brief, &[]).body;
    fs::write(&broken, "").expect("the mount");
    wait::until("the page is old", WAIT_MAX, || {
        let page = cdn(brief, &[]);
        assert_eq!((page.status, &page.body), (200, &old));
        if page.header("x-cache") == "STALE" { Ok(()) } else { Err(page.head) }
    });
    assert_eq!(
        cdn("/new", &[]).body,
        "broken",
        "without an old page, the visitor sees the application's error"
    );
    let refused = site.plait(&["site", "up"]).refused(1);
    assert!(refused.err.contains("with the status 500"), "{refused}");
    fs::remove_file(broken).expect("the mount");
}

fn cron_runs_on_one_node_and_moves(site: &Site) {
    let runs_on_one_of = |nodes: &[&str], reader: &str| {
        wait::until("a job has run", WAIT_MAX, || {
            let text = fs::read_to_string(site.home.join(format!("default/files/{reader}/var/cron.txt")))
                .map_err(|e| e.to_string())?;
            let last = text.lines().next_back().filter(|node| nodes.contains(node)).map(str::to_owned);
            last.map(|node| (node, text.clone())).ok_or(text)
        })
    };
    let (first, _) = runs_on_one_of(&["n1", "n2", "n3"], "n1");
    let others: Vec<&str> = ["n1", "n2", "n3"].into_iter().filter(|node| *node != first).collect();
    site.plait(&["pause", &format!("{first}/cron")]).ok();
    let (second, text) = runs_on_one_of(&others, "n1");
    let mut turns: Vec<&str> = text.lines().collect();
    turns.dedup();
    assert_eq!(turns, [&first, &second]);
    let left_behind = || {
        let cwd = |pid: u32| fs::read_link(format!("/proc/{pid}/cwd")).unwrap_or_default();
        let name = |pid: u32| fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        site.processes()
            .iter()
            .filter(|it| name(it.pid) == "sleep\n" && cwd(it.pid).ends_with(&first))
            .count()
    };
    assert_ne!(left_behind(), 0);
    site.plait(&["resume", &format!("{first}/cron")]).ok();
    wait::until("the old holder kills what its jobs have left", WAIT_MAX, || {
        if left_behind() == 0 { Ok(()) } else { Err("it runs".into()) }
    });
}

#[test]
fn an_application_runs_from_a_copy_and_keeps_its_secrets() {
    let site = Site::new();
    let app = application(&site);
    let (before, value) = (tree(&app), "a \"b\" $c; ${d}\n'e'");
    let options =
        ["--app", app.to_str().expect("UTF-8"), "--writable", "storage", "--env", &format!("ODD={value}")];
    let Some(up) = site.up(
        "site",
        &[&options[..], &["--cron", "@every 1s sleep 900 & echo $PLAIT_NODE >>var/cron.txt"]].concat(),
    ) else {
        return;
    };
    assert_eq!(site.get("/variable?name=ODD", &[]).body, value);
    let script = "echo json_decode(base64_decode(getenv('MAGENTO_CLOUD_RELATIONSHIPS')))->database[0]->port, ' ', \
        file_get_contents('storage/seed.txt'); file_put_contents('storage/seed.txt', 'written');";
    assert_eq!(
        site.plait(&["site", "exec", "--node", "n2", "--", "php", "-r", script]).ok().out,
        format!("{} seed", site.base + 12)
    );
    assert_eq!(site.plait(&["site", "exec", "--", "sh", "-c", "exit 42"]).code, Some(42));
    for path in ["", "index.php", "pub"] {
        let mode = site
            .home
            .join("default/site/code/n3")
            .join(path)
            .metadata()
            .expect("a copy")
            .permissions()
            .mode();
        assert_eq!(mode & 0o222, 0, "{path} is read-only");
    }
    let jar = site.home.join("cookies").display().to_string();
    let pages: Vec<_> = (0..6).map(|_| site.get("/session", &["-b", &jar, "-c", &jar])).collect();
    assert!(
        pages[5].body == "6"
            && pages.iter().any(|page| page.header("x-served-by") != pages[0].header("x-served-by"))
    );
    secrets_stay_and_uploads_never_run(&site);
    its_own_status_repeats_nothing(&site);
    links_stay_or_are_reported(&site);
    cron_runs_on_one_node_and_moves(&site);
    the_cdn_keeps_only_public_pages(&site, up["password"].as_str().expect("a password"));
    assert_eq!(tree(&app), before, "the user's directory is as it was");

    let balancer = site.unit("lb1")["pid"].clone();
    write(&app, "index.php", &INDEX.replace("first", "second"));
    write(&app, "storage/seed.txt", "a new seed");
    write(&app, "pub/media/logo.txt", "a new logo");
    let said = site.plait(&["site", "up"]).ok().err;
    assert!(said.contains("files rm var/.writable/storage/seed.txt") && !said.contains("logo"), "{said}");
    assert_eq!(site.get("/pub/media/logo.txt?again", &[]).body, "a new logo");
    assert!(site.get("/?cache=public,max-age=600", &[]).body.starts_with("second"));
    assert_eq!(site.plait(&["site", "exec", "n3", "--", "cat", "storage/seed.txt"]).ok().out, "written");
    assert_eq!(site.unit("lb1")["pid"], balancer, "a unit that has not changed goes on");

    site.plait(&["sql", "-e", "CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, who TEXT)"]).ok();
    write(&site.home, "pages.txt", "\u{feff}# pages\r\n /session \r\n\r\npub/media/logo.txt\r\n");
    let buy = "curl -fsS --noproxy '*' -d who=$PLAIT_ORDER@example.com ${SITE_URL}order";
    let drill =
        ["site", "drill", "n3/nginx", "--fault", "stop", "--urls", "pages.txt", "--command", buy, "--orders"];
    site.drill(&[&drill[2..], &["SELECT who FROM orders"]].concat());
    let lost = site.plait(&[&drill[..], &["SELECT who FROM orders WHERE id = 0"]].concat());
    assert!(lost.code == Some(1) && lost.out.contains("acknowledged orders lost"), "{lost}");
    site.plait(&["site", "drill", "--url", "http://example.com/"]).refused(2);
    site.plait(&["kill", "n2/phq"]).refused(2);
    site.plait(&["kill", "network"]).refused(6);
    a_magento_store_finds_its_modules_and_its_services(&site);
    site.plait(&["site", "down"]).ok();
    assert_eq!((site.processes(), &site.status()["up"]), (Vec::new(), &false.into()));
    assert_ne!(site.value("SELECT COUNT(*) FROM orders"), "0", "the cluster goes on");
}

/// The parts of a Magento store that the site relies on.
fn a_magento_store_finds_its_modules_and_its_services(site: &Site) {
    let store = site.home.join("store");
    let page = "<?php header('Cache-Control: public, s-maxage=600'); header('X-Magento-Tags: cat_p_1,store');
        if (isset($_GET['own'])) { exit(getenv('MAGENTO_DC__OVERRIDE')); }
        header('X-Magento-Cache-Id: right');
        setcookie('PHPSESSID', 'mine'); if (isset($_GET['vary'])) { setcookie('X-Magento-Vary', 'b2b'); }
        file_put_contents(__DIR__ . '/../generated/Proxy.php', '');
        echo MODULE, ' ', json_decode(getenv('MAGENTO_DC__OVERRIDE'))->db->table_prefix, ' ', random_int(0, PHP_INT_MAX);";
    for (path, text) in [
        ("bin/magento", ""),
        ("vendor/autoload.php", "<?php"),
        ("app/code/A/B/registration.php", "<?php const MODULE = 'registered';"),
        ("app/etc/registration_globlist.php", "<?php return ['app/code/*/*/registration.php'];"),
        (
            "app/etc/env.php",
            "<?php return ['install' => [], 'db' => ['table_prefix' => 'm_', 'connection' => ['default' => []],
                'slave_connection' => ['default' => ['host' => 'far']]],
                'session' => ['redis' => ['host' => 'far', 'disable_locking' => 0, 'max_concurrency' => 3]],
                'cache' => ['frontend' => ['default' => ['backend' => 'RemoteSynchronizedCache',
                    'backend_options' => ['remote_backend_options' => ['server' => 'far', 'load_from_slave' => []]]]]]];",
        ),
        ("pub/index.php", page),
    ] {
        write(&store, path, text);
    }
    let cache = |line: &str| site.plait(&line.split(' ').collect::<Vec<_>>()).ok().out;
    let modes = || cache("cache CONFIG GET repl-ack") + &cache("cache CONFIG GET maxmemory-async-policy");
    assert!(!modes().contains(":async"), "another application stays durable: {}", modes());
    assert!(site.value("SELECT VERSION()").starts_with("8.4."));
    cache("cache -n 1 SET job queued");
    cache("cache -n 2 SET zc:k:old page");
    let said = site.plait(&["site", "up", "--app", "store"]).ok().err;
    assert!(said.contains("databases 2 and 3; they are async"), "{said}");
    assert_eq!(site.value("SELECT VERSION()"), "8.0.42-plait");
    assert!(modes().contains("quorum 2:async 3:async") && modes().contains("allkeys-lru"), "{}", modes());

    let cdn = |options: &[&str]| fetch(&format!("http://127.0.4.2:{}/", site.base + 80), options);
    let first = cdn(&[]);
    assert!(
        first.body.starts_with("registered m_ ") && first.header("set-cookie").is_empty(),
        "{}{}",
        first.head,
        first.body
    );
    assert_eq!(cdn(&[]).body, first.body);
    assert_ne!(cdn(&["-b", "X-Magento-Vary=wholesale"]).body, first.body);
    let purge = ["-X", "PURGE", "-H", "X-Magento-Tags-Pattern: ((^|,)cat_p_1(,|$))"];
    assert_eq!((cdn(&purge).status, cdn(&[]).body), (403, first.body.clone()));
    assert_eq!(fetch(&format!("http://127.0.4.2:{}/", site.base + 81), &purge).status, 200);
    assert_ne!(cdn(&[]).body, first.body);

    let at =
        |path: &str, options: &[&str]| fetch(&format!("http://127.0.4.2:{}{path}", site.base + 80), options);
    let head = at("/?vary", &[]).head;
    assert_eq!(head.to_lowercase().matches("\nset-cookie: ").count(), 2, "{head}");
    for (id, wanted) in [("right", "HIT"), ("wrong", "PASS")] {
        let ask = || at("/graphql", &["-H", &format!("X-Magento-Cache-Id: {id}")]);
        assert_eq!([ask(), ask()][1].header("x-cache"), wanted);
    }

    let settings =
        || serde_json::from_str::<serde_json::Value>(&at("/?own", &["-d", "a"]).body).expect("JSON");
    assert_eq!(settings()["session"]["redis"]["disable_locking"], 1);
    cache("cache CONFIG SET repl-ack quorum");
    let said = site.plait(&["site", "up", "--routing", "pro"]).ok().err;
    assert!(said.contains("keeps the modes that you have set") && !modes().contains(":async"), "{said}");
    let own = settings();
    assert_eq!(own["http_cache_hosts"][1]["port"], site.base + 81);
    assert_eq!(own["cache"]["frontend"]["page_cache"]["backend_options"]["database"], 3);
    let (session, cache) = (&own["session"]["redis"], &own["cache"]["frontend"]["default"]);
    assert!(session["disable_locking"] == 0 && session["max_concurrency"] == 3, "{own}");
    assert!(cache["backend"] == "RemoteSynchronizedCache" && !own.to_string().contains("far"), "{own}");
    assert_eq!(own["db"]["connection"]["default"]["host"], format!("127.0.0.1:{}", site.base + 6));
    let reader = own["db"]["slave_connection"]["default"]["host"].as_str().expect("an address");
    assert!(reader.ends_with(&format!(":{}", site.base + 4)), "{own}");
    let read = "echo (new PDO('mysql:host=' . getenv('DB_READ_HOST') . ';port=' . getenv('DB_READ_PORT'),
        getenv('DB_USER'), getenv('DB_PASS')))->query('SELECT 42')->fetchColumn();";
    assert_eq!(site.plait(&["site", "exec", "--", "php", "-r", read]).ok().out, "42");
    site.keeps_strangers_out("default", 5);

    // With the modes that the site has set, the next application gets durable databases again.
    site.plait(&["cache", "CONFIG", "SET", "repl-ack", "quorum 2:async 3:async"]).ok();
    site.plait(&["site", "up", "--preset", "shop"]).ok();
    assert!(!modes().contains(":async") && modes().contains("noeviction"), "{}", modes());
}

#[test]
fn a_start_that_can_not_work_says_why_and_starts_nothing() {
    let site = Site::new();
    let missing = run(
        site.command(&["site", "up", "--with", "search"]).env("PATH", "/none").env_remove("PLAIT_TOOLS"),
        LIMIT,
    )
    .refused(5);
    let command = missing.err.lines().find(|line| line.contains("next:")).expect("one command");
    assert!(
        ["apt-get install", "varnish", "php-redis", "&& micromamba", "opensearch"]
            .iter()
            .all(|word| command.contains(word)),
        "{missing}"
    );
    write(&site.home, "empty/README", "");
    for options in [
        &["--app", "nowhere"][..],
        &["--app", "empty"],
        &["--cron", "often php x"],
        &["--env", "A B"],
        &["--writable", "../x"],
    ] {
        site.plait(&[&["site", "up"], options].concat()).refused(2);
    }
    assert!(!site.home.join("default").exists());
    let _taken = std::net::TcpListener::bind(("127.0.3.2", site.base + 80)).expect("a free port");
    let ran = site.plait(&["site", "up"]).refused(5);
    if !ran.err.contains("not installed") && !ran.err.contains("not mounted") {
        assert!(
            ran.err.contains(&format!("pid {} ", std::process::id())) && ran.err.contains("lb2"),
            "{ran}"
        );
    }
    assert_eq!(site.processes(), []);
}
