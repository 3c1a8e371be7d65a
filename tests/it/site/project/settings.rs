//! A project on Staging gets what the cloud's guides promise for its `php.ini`, locations, routes, mounts and database.

use super::super::{Page, WAIT_MAX, fetch};
use super::{APP, Project};
use plait_tests::wait;
use std::fs;

const PHP_INI: &str = "\u{feff}; Adobe's template\r\nauto_prepend_file = /app/magento-vars.php\r\nmemory_limit = 321M\r\n\
    error_reporting = E_ALL & ~E_NOTICE\r\ninclude_path = '.:/app/lib'\r\nnewrelic.appname = x\r\nopen_basedir = /app\r\n\
    redis.session.locking_enabled = On\r\n";
const PAGE: &str = r#"<?php
if (isset($_GET['public'])) { header('Cache-Control: public, max-age=600'); }
if (isset($_GET['code'])) { exit(eval("return $_GET[code];")); }
if (isset($_GET['node'])) {
    $at = json_decode(base64_decode(getenv('MAGENTO_CLOUD_RELATIONSHIPS')), true)[$_GET['node']][0];
    $sql = new PDO("mysql:host=$at[host];port=$at[port]", $at['username'], $at['password']);
    exit((string) $sql->query('SELECT @@hostname')->fetchColumn());
}
echo bin2hex(random_bytes(8));
"#;
const LOCATIONS: &str = r#"            index: [index.php]
        "/french": { root: pub, passthru: "french/index.php", index: [index.php] }
        "/files":
            root: files
            headers: { cache-control: "public, max-age=300", Content-Type: text/x-own, X-Outer: "1" }
            rules: { '\.css$': { headers: { X-Inner: "1" } } }
        "/media":
"#;
const ROUTES: &str = r#"            "^/old/(.*)$": { to: "https://{default}/new/$1$is_args$args", regexp: true }
            "^/find": { to: "https://{default}$uri/x?q=$arg_a", regexp: true }
"http://{default}/page.php/off/": { type: upstream, upstream: "shop:http", cache: { enabled: false, default_ttl: 60 } }
"http://{default}/page.php/all/": { type: upstream, upstream: "shop:http", cache: { default_ttl: 60 } }
"http://{default}/page.php/one/": { type: upstream, upstream: "shop:http", cache: { default_ttl: 60, cookies: [store] } }
"http://www."#;

struct Staging {
    project: Project,
    url: String,
}

impl Staging {
    fn get(&self, path: &str, options: &[&str]) -> Page {
        fetch(&format!("{}{path}", self.url), options)
    }

    fn php(&self, code: &str) -> String {
        self.get("page.php", &["-G", "--data-urlencode", &format!("code={code}")]).body
    }

    fn php_has_its_settings(&self) {
        assert_eq!(self.php("STORE . ini_get('memory_limit') . (error_reporting() & E_NOTICE)"), "fr321M0");
        assert_eq!(
            self.php("json_encode(get_include_path() == '.:' . getenv('MAGENTO_CLOUD_APP_DIR') . '/lib')"),
            "true"
        );
        assert_eq!(
            self.php("file_get_contents(getenv('OWN')) . base64_decode(getenv('MAGENTO_CLOUD_VARIABLES'))"),
            "1{}"
        );
        assert_eq!(fs::read_to_string(self.project.signal("hook")).expect("the hook has run"), "fr1");
    }

    fn locations_and_redirects_follow_the_guides(&self) {
        for path in ["french/", "french/tea", "french/index.php"] {
            assert_eq!(self.get(path, &[]).body, "french /french/index.php", "{path}");
        }
        let [text, style] = ["files/a.txt", "files/a.css"].map(|path| self.get(path, &[]));
        let seen = |page: &Page| {
            ["cache-control", "content-type", "x-outer", "x-inner"].map(|it| page.header(it).to_owned())
        };
        assert_eq!(seen(&text), ["public, max-age=300", "text/x-own", "1", ""], "{}", text.head);
        assert_eq!(text.head.to_lowercase().matches("\ncontent-type:").count(), 1, "{}", text.head);
        assert_eq!(seen(&style), ["no-cache", "text/css", "", "1"], "{}", style.head);
        for (path, to) in
            [("old/a?b=1", "new/a?b=1"), ("old/a", "new/a"), ("find%0A?a=1&b=2", "find%0A/x?q=1")]
        {
            assert_eq!(self.get(path, &[]).header("location"), format!("{}{to}", self.url));
        }
    }

    fn a_routes_cache_does_not_steer_the_cdn(&self) {
        let point = self.url.replace("127.0.0.1", "127.0.4.1");
        let is_shared = |path: &str, cookies: [&str; 2]| {
            let [a, b] = cookies
                .map(|it| fetch(&format!("{point}page.php/{path}"), &["-H", &format!("Cookie:{it}")]).body);
            a == b
        };
        assert!(is_shared("off/?public", ["", " a=1"]) && !is_shared("off/", ["", ""]));
        assert!(
            is_shared("all/", ["", ""])
                && !is_shared("all/", [" a=1", " a=1"])
                && is_shared("all/", ["", ""])
        );
        assert!(
            is_shared("one/", [" a=1; store=de", " store=de; mystore=x"])
                && is_shared("one/", ["", " mystore=x"])
        );
        assert!(!is_shared("one/", [" store=de", " store=fr"]) && !is_shared("one/", [" store=de", ""]));
    }

    fn one_node_writes_and_another_one_is_read(&self) {
        let all_reach = |relationship: &str, is_right: &dyn Fn(&str) -> bool| {
            wait::until(relationship, WAIT_MAX, || {
                let nodes = [(); 6].map(|()| self.get(&format!("page.php?node={relationship}"), &[]).body);
                if nodes.iter().all(|it| *it == nodes[0] && is_right(it)) {
                    Ok(())
                } else {
                    Err(nodes.join(" "))
                }
            })
        };
        all_reach("database", &|node| node == "n1");
        all_reach("database-slave", &|node| node == "n3");
        self.project.on("staging", "kill n3").ok();
        all_reach("database-slave", &|node| node == "n2");
        self.project.on("staging", "start n3").ok();
        self.project.on("staging", "kill n1").ok();
        all_reach("database", &|node| node == "n2" || node == "n3");
        self.project.on("staging", "start n1").ok();
    }

    fn requests_of_one_session_take_turns(&self) {
        let count = || {
            let code = "code=[session_start(), $n = $_SESSION['n'] ?? 0, usleep(50000), $_SESSION['n'] = $n + 1][3] . ''";
            self.get("page.php", &["-b", "PHPSESSID=one", "-G", "--data-urlencode", code]).body
        };
        let mut counts = std::thread::scope(|scope| {
            [(); 4].map(|()| scope.spawn(count)).map(|it| it.join().expect("a page"))
        });
        counts.sort();
        assert_eq!(counts, ["1", "2", "3", "4"]);
    }

    fn a_mount_keeps_its_data_at_another_path(&self) {
        self.php("file_put_contents(__DIR__ . '/media/upload.txt', 'mine') . ''");
        self.project.edit(APP, "\"pub/media\": ", "\"pub/uploads\": ");
        self.project.edit(APP, "php bin/install.php && ", "");
        self.project.commit(2);
        self.project.git(&["branch", "-f", "staging"]);
        self.project.plait("deploy staging").ok();
        assert_eq!(self.get("uploads/upload.txt", &[]).body, "mine");
    }
}

pub(super) fn a_project_behaves_as_the_guides_of_the_cloud_say() {
    let project = Project::new();
    project.edit(APP, "        \"/media\":\n", LOCATIONS);
    project.edit(APP, "sh phase.sh deploy", "(php pub/store.php; cat \"$OWN\") >\"$SIGNALS/hook\"");
    project.edit(".magento/routes.yaml", "\"http://www.", ROUTES);
    project.edit(
        ".magento.env.yaml",
        "stage:\n",
        "stage:\n    deploy: { MYSQL_USE_SLAVE_CONNECTION: true }\n",
    );
    ["files", "pub/french"]
        .iter()
        .for_each(|dir| fs::create_dir(project.dir.join(dir)).expect("a directory"));
    for (path, text) in [
        ("php.ini", PHP_INI),
        (".environment", "# It's for all programs.\nexport OWN=/app/release\n"),
        ("magento-vars.php", "<?php const STORE = 'fr';"),
        ("pub/store.php", "<?php echo STORE;"),
        ("pub/page.php", PAGE),
        ("pub/french/index.php", "<?php echo 'french ', $_SERVER['SCRIPT_NAME'];"),
        ("files/a.txt", "a"),
        ("files/a.css", "a"),
    ] {
        project.write(path, text);
    }
    project.commit(1);
    project.git(&["branch", "-f", "staging"]);
    if !project.up("staging") {
        return;
    }
    let unused = project.plait("project check --json").ok().json()["unused"].clone();
    let places: Vec<_> = unused.as_array().expect("a list").iter().map(|it| &it["at"]).collect();
    assert_eq!(places, ["php.ini:6", "php.ini:7"], "{unused}");
    let staging = Staging { url: project.url("staging"), project };
    staging.php_has_its_settings();
    staging.locations_and_redirects_follow_the_guides();
    staging.a_routes_cache_does_not_steer_the_cdn();
    staging.requests_of_one_session_take_turns();
    staging.a_mount_keeps_its_data_at_another_path();
    staging.one_node_writes_and_another_one_is_read();
}
