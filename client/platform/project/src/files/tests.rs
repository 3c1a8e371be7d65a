//! Files as people write and save them, their mistakes, and the limits.

use super::{Files, read};
use plait_control::fail::Res;

const APP: &str = ".magento.app.yaml";
const ROUTES: &str = ".magento/routes.yaml";
const BEGIN: &str = "name: shop\ntype: php:8.10\n";

/// Reads a project with these files. A text that begins with `->` makes a symbolic link.
fn project(files: &[(&str, &[u8])]) -> Res<Files> {
    let scratch = tempfile::tempdir().unwrap();
    let outer = scratch.path().join("project");
    for (path, bytes) in [("../outside.yaml", &b"a: b"[..]), (APP, BEGIN.as_bytes())].iter().chain(files) {
        let path = outer.join("project").join(path);
        std::fs::create_dir_all(path.parent().expect("a directory")).expect("it is ours");
        match str::from_utf8(bytes).ok().and_then(|text| text.strip_prefix("->")) {
            Some(target) => std::os::unix::fs::symlink(target, path).expect("a link"),
            None => std::fs::write(path, bytes).expect("a file"),
        }
    }
    read(&outer.join("project"))
}

fn app(rest: &str) -> Res<Files> {
    project(&[(APP, format!("{BEGIN}{rest}").as_bytes())])
}

fn refusal(files: Res<Files>) -> String {
    let fail = files.expect_err("it is refused");
    format!("{}: {}", fail.what.trim_end_matches(" can't be used"), fail.why)
}

#[test]
fn a_file_reads_the_same_however_it_was_saved() {
    let text =
        format!("{BEGIN}variables:\n  env:\n    V: 8.10\n    W: é\nhooks:\n  build: |\n    a\n    b\n");
    let wide = |order: fn(u16) -> [u8; 2]| format!("\u{feff}{text}").encode_utf16().flat_map(order).collect();
    let texts = [
        text.replace('\n', "\r\n"),
        text.replace('\n', "\r"),
        format!("\u{feff}{text}"),
        format!("---\n{text}...\n"),
    ];
    for bytes in
        texts.map(String::into_bytes).into_iter().chain([wide(u16::to_le_bytes), wide(u16::to_be_bytes)])
    {
        let files = project(&[(APP, &bytes)]).expect("it is sound");
        assert_eq!(
            [&files.cloud.versions["php"], &files.variables["V"], &files.variables["W"]],
            ["8.10", "8.10", "é"]
        );
        assert_eq!(files.hooks[0].script.as_deref(), Some("a\nb\n"));
        assert!(files.cloud.settings.contains(r#""V":"8.10""#), "{}", files.cloud.settings);
    }
}

#[test]
fn loose_yaml_is_read() {
    let texts: [(&[u8], &str); 3] = [
        (b"variables: { env: { V: '\x1b[1m' } }", "\x1b[1m"),
        (b"variables: { env: { V: >=8.1 } }", ">=8.1"),
        (b"list:\n- 'a\nb'\nvariables: { env: { V: a } }", "a"),
    ];
    for (text, value) in texts {
        let files = project(&[(APP, &[BEGIN.as_bytes(), text].concat())]).expect("it is sound");
        assert_eq!(files.variables["V"], value);
    }
}

#[test]
fn a_file_in_another_encoding_is_refused_with_its_line() {
    let fail = project(&[(APP, &[BEGIN.as_bytes(), b"# \x93shop\x94"].concat())]).map(drop).unwrap_err();
    assert!(fail.what.contains(".magento.app.yaml:3") && fail.why.contains("not UTF-8"), "{fail}");
}

#[test]
fn anchors_merges_and_includes_are_expanded() {
    let text = format!(
        "{BEGIN}crons:\n  a: &job {{ spec: '5 * * * *', cmd: one }}\n  b: {{ <<: *job, cmd: \"two\\nthree\" }}\n\
         hooks: !include config/hooks.yaml\n"
    );
    let hooks = b"deploy: !include { type: string, path: deploy.sh }\nbiuld: x";
    let files =
        project(&[(APP, text.as_bytes()), ("config/hooks.yaml", hooks), ("config/deploy.sh", b"run\r\n")]);
    let files = files.expect("it is sound");
    assert_eq!(files.crons, ["5 * * * * one", r#"5 * * * * eval "$(printf %b 'two\nthree')""#]);
    assert_eq!(files.hooks[1].script.as_deref(), Some("run\n"));
    assert_eq!(
        (files.unused[0].at.as_str(), files.unused[0].text.as_str()),
        ("config/hooks.yaml:2", "hooks.biuld")
    );
    assert!(files.warnings.iter().any(|it| it.text.ends_with("did you mean build?")), "{:?}", files.warnings);
}

#[test]
fn a_mistake_is_named_with_file_line_and_cause() {
    let location = |rest: &str| format!("web:\n  locations:\n    /:\n      {rest}\n");
    for (rest, line, cause) in [
        ("hooks:\n\tbuild: x\n".to_owned(), 4, "it is not YAML"),
        ("name: other\n".to_owned(), 3, "is there already, in line 1"),
        ("mounts: [var]\n".to_owned(), 3, "a mapping of keys to values belongs here"),
        ("mounts:\n  ../up: shared:files/up\n".to_owned(), 4, "leaves the project"),
        ("mounts:\n  a: { source: local, source_path: ../b }\n".to_owned(), 4, "leaves the project"),
        ("relationships:\n  db: 'mysql:mysql'\n".to_owned(), 4, "has no service 'mysql'"),
        ("crons:\n  a:\n    spec: '61 * * * *'\n    cmd: x\n".to_owned(), 5, ""),
        ("crons:\n  a:\n    spec: '* * * *'\n    cmd: 1 x\n".to_owned(), 5, "five fields"),
        ("variables:\n  env:\n    'A=B': c\n".to_owned(), 5, "can't name a variable"),
        ("a: !secret b\n".to_owned(), 3, "!secret is unknown"),
        ("a: *none\n".to_owned(), 3, "unknown anchor"),
        ("a: !include ../outside.yaml\n".to_owned(), 3, "outside the project"),
        ("a: !include /etc/passwd\n".to_owned(), 3, "outside the project"),
        ("a: !include .magento.app.yaml\n".to_owned(), 3, "includes itself"),
        ("---\nb: c\n".to_owned(), 4, "second document"),
        (location("root: ../.."), 6, "leaves the project"),
        (location("expires: soon"), 6, "a time such as"),
        (location("passthru: /$document_root"), 6, "is no group"),
        (location("rules: { '(a': { allow: true } }"), 6, "brackets"),
        (location("headers: { X-A: \"b\\nc\" }"), 6, "one line"),
    ] {
        let found = refusal(app(&rest));
        assert!(found.starts_with(&format!("{APP}:{line}: ")) && found.contains(cause), "{rest}{found}");
    }
    let linked = |rest: &str| project(&[(APP, format!("{BEGIN}{rest}").as_bytes()), ("link", b"->..")]);
    assert!(refusal(linked("a: !include link/outside.yaml")).contains("outside the project"));
    assert!(refusal(linked("mounts: { link/x: 'shared:files/x' }")).contains("through a symbolic link"));
}

#[test]
fn input_past_a_limit_is_refused() {
    let laughs: String = (1..30).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}, *a{0}]\n", n - 1)).collect();
    let chain: String = (1..40).map(|n| format!("a{n}: &a{n} [*a{}]\n", n - 1)).collect();
    for (rest, cause) in [
        (format!("a0: &a0 x\n{laughs}"), "larger than 1"),
        (format!("a0: &a0 x\n{chain}"), "deeper than 32"),
        (format!("a: {}{}", "[".repeat(100), "]".repeat(100)), "deeper than 32"),
        (format!("a:\n{}x", "- ".repeat(50_000)), "deeper than 32"),
        ("# x\n".repeat(70_000), "larger than 256"),
        (format!("a: {}", "x".repeat(100_000)), "90 KiB"),
    ] {
        let found = refusal(app(&rest));
        assert!(found.contains(cause), "{found}");
    }
}

#[test]
fn the_two_schemes_of_a_route_are_one_route() {
    let routes = b"http://{default}/: { type: redirect, to: 'https://{default}/' }
https://{all}/: { type: upstream, upstream: 'shop:http' }
https://{default}/: { type: upstream, upstream: 'shop:http', cache: { cookies: [] } }
https://old.example.com/a: { type: redirect, to: 'https://b2b.{default}/$x' }";
    let routes = project(&[(ROUTES, routes)]).expect("it is sound").cloud.routes;
    assert_eq!(
        routes.iter().map(|it| it.host.as_str()).collect::<Vec<_>>(),
        ["", "old.example.com.localhost"]
    );
    assert!(routes[0].to.is_none() && routes[0].cache.as_ref().is_some_and(|cache| cache.vary.len() == 2));
    let to = &routes[1].redirects[0].to;
    assert_eq!((to.host.as_deref(), to.rest.as_str()), (Some("b2b.localhost"), "/%24x$1"));
    assert!(
        refusal(project(&[(ROUTES, b"'http://a;b/': { type: upstream }")]))
            .starts_with(".magento/routes.yaml:1")
    );
}

#[test]
fn every_setting_that_the_site_drops_is_named() {
    let app = format!(
        "{BEGIN}relationships: {{ database: 'db:mysql', reports: 'db:reporter', redis: 'a:redis', other: 'b:redis' }}
mounts: {{ var: 'shared:files/var', var/log: 'shared:files/log', cache: {{ source: tmp }} }}
web: {{ locations: {{ /v: {{ root: var, scripts: true }} }} }}"
    );
    let services = b"db: { type: mariadb }\na: { type: redis }\nb: { type: redis }";
    let routes = b"https://{default}/: { type: upstream, upstream: shop, cache: { cookies: ['/^S/'], default_ttl: 1 } }
http://{default}/: { type: upstream, upstream: shop, cache: { enabled: true } }";
    let stages = b"stage:
  global: { MYSQL_USE_SLAVE_CONNECTION: true, OWN: 1 }
  build: { REDIS_USE_SLAVE_CONNECTION: true }
  deploy:
    MYSQL_USE_SLAVE_CONNECTION: false
    REDIS_BACKEND: Cm_Cache_Backend_Redis
    LOCK_PROVIDER: file
    SESSION_CONFIGURATION: { _merge: true, redis: { port: 1, disable_locking: 0, max_concurrency: 9 } }";
    let named = |more: &[(&str, &[u8])]| {
        let all = [
            (APP, app.as_bytes()),
            (".magento/services.yaml", services),
            (ROUTES, routes),
            (".magento.env.yaml", stages),
        ];
        let files = project(&[&all, more].concat()).expect("it is sound");
        assert!(!files.cloud.has_sql_reader(), "the stage deploy counts more than global");
        files
            .unused
            .iter()
            .map(|it| it.text.split(": ").next().expect("a key").to_owned())
            .collect::<Vec<_>>()
            .join(" ")
    };
    let common = "mounts.cache.source mounts.var/log web.locations./v.scripts relationships.reports relationships.other \
        https://{default}/.cache.cookies http://{default}/.cache http://{default}/ stage.build.REDIS_USE_SLAVE_CONNECTION";
    let session = "stage.deploy.SESSION_CONFIGURATION";
    assert_eq!(
        named(&[]),
        format!("{common} stage.deploy.REDIS_BACKEND stage.deploy.LOCK_PROVIDER {session}")
    );
    assert_eq!(
        named(&[("composer.json", br#"{"require": {"magento/ece-tools": "*"}}"#)]),
        format!("{common} stage.deploy.LOCK_PROVIDER {session}.redis.port {session}.redis.disable_locking")
    );
}

#[test]
fn a_php_ini_reads_the_same_however_it_was_saved() {
    let wide: Vec<u8> = "\u{feff}; é\r\na = 1\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [&wide[..], "; é\ra = 1\r".as_bytes(), "\u{feff}; é\na = 1\n".as_bytes()] {
        assert_eq!(project(&[("php.ini", bytes)]).expect("it is sound").cloud.php_ini, "; é\na = 1\n");
    }
    assert!(
        refusal(project(&[("php.ini", b"; \xe9\n")]))
            .contains("line 1 is not UTF-8, and the file has no byte order mark")
    );
    assert!(refusal(project(&[("php.ini", b"->../outside.yaml")])).contains("outside the project"));
}
