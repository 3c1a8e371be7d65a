//! The variables with which an application finds its services.

use crate::cache;
use crate::cloud::{Cloud, Endpoint, encoded};
use crate::description::{Kind, Mistake, Routing, Service};
use crate::layout::{Host, Layout, USER, port};
use crate::machine::Machine;
use plait_control::ops::env::in_url;
use plait_control::slot::Slot;
use plait_proto::doors;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The arguments with which `/bin/sh` reads the project's `.environment`, and then runs the program in its further arguments.
/// The script runs in the application's directory, which is also its home. `None` if there is no such script.
pub(crate) fn launcher(layout: &Layout) -> Option<[&'static str; 3]> {
    const SCRIPT: &str = r#"plait_dir=$PWD plait_home=$HOME; HOME=$MAGENTO_CLOUD_APP_DIR; cd
plait_read() { . "$PLAIT_ENVIRONMENT_SCRIPT"; }; plait_read </dev/null >&2
HOME=$plait_home; cd "$plait_dir" && exec "$@""#;
    layout.site.cloud().filter(|cloud| !cloud.environment_script.is_empty()).map(|_| ["-c", SCRIPT, "sh"])
}

/// The services in the form of Magento Commerce Cloud.
fn relationships(layout: &Layout, machine: Machine) -> Value {
    let (login, slot, gateway) = (&layout.login, machine.node(), machine.gateway());
    let mut all = json!({
        "database": [{
            "host": "127.0.0.1", "port": layout.writer(slot), "scheme": "mysql", "rel": "mysql", "service": "mysql",
            "username": login.user, "password": login.password, "path": login.database, "query": { "is_master": true },
        }],
        "redis": [{
            "host": "127.0.0.1", "port": layout.cache(&doors::CACHE, slot), "scheme": "redis", "rel": "redis",
            "service": "redis", "password": layout.cache_password,
        }],
    });
    let (mut reader, address) = (all["database"][0].clone(), layout.reader(machine));
    (reader["host"], reader["port"]) = (json!(address.ip()), json!(address.port()));
    reader["query"]["is_master"] = false.into();
    all["database-slave"] = json!([reader]);
    if layout.site.has(Service::Search) {
        all["opensearch"] = json!([{
            "host": gateway.ip(), "port": layout.at(gateway, port::SEARCH).port(), "scheme": "http", "rel": "opensearch",
            "service": "opensearch",
        }]);
    }
    if layout.site.has(Service::Queue) {
        all["rabbitmq"] = json!([{
            "host": gateway.ip(), "port": layout.at(gateway, port::QUEUE).port(), "scheme": "amqp", "rel": "rabbitmq",
            "service": "rabbitmq", "username": USER, "password": layout.site.password,
        }]);
    }
    all
}

/// The variables of the application on one node.
pub fn of(layout: &Layout, slot: Slot) -> BTreeMap<String, String> {
    on(layout, Machine::Node(slot))
}

/// The variables of the application on a node or a web node.
pub fn on(layout: &Layout, machine: Machine) -> BTreeMap<String, String> {
    let (site, login, slot, gateway) = (&layout.site, &layout.login, machine.node(), machine.gateway());
    let (sql, cache) = (layout.writer(slot), layout.cache(&doors::CACHE, slot));
    let cache_password = layout.cache_password.as_deref().map(in_url);
    let cache_login =
        cache_password.as_ref().map_or_else(String::new, |password| format!("default:{password}@"));
    let auth = cache_password.map_or_else(String::new, |password| format!("&auth={password}"));
    let proxy = format!("http://{USER}:{}@{}", site.password, layout.at(gateway, port::PROXY));
    let direct =
        [gateway, Host::AnyBalancer, Host::Cdn(1), Host::Cdn(2)].map(|host| host.ip().to_string()).join(",");
    let (user, password, database) = (in_url(&login.user), in_url(&login.password), in_url(&login.database));
    let mut all = vec![
        ("PLAIT_NODE", machine.to_string()),
        ("SITE_URL", layout.url()),
        ("SITE_PASSWORD", site.password.clone()),
        ("DATABASE_URL", format!("mysql://{user}:{password}@127.0.0.1:{sql}/{database}")),
        ("DB_HOST", "127.0.0.1".into()),
        ("DB_PORT", sql.to_string()),
        ("DB_READ_HOST", layout.reader(machine).ip().to_string()),
        ("DB_READ_PORT", layout.reader(machine).port().to_string()),
        ("DB_NAME", login.database.clone()),
        ("DB_USER", login.user.clone()),
        ("DB_PASS", login.password.clone()),
        ("REDIS_URL", format!("redis://{cache_login}127.0.0.1:{cache}/0")),
        ("REDIS_HOST", "127.0.0.1".into()),
        ("REDIS_PORT", cache.to_string()),
        ("REDIS_READ_PORT", layout.cache(&doors::REPLICA, slot).to_string()),
        ("REDIS_PASSWORD", layout.cache_password.clone().unwrap_or_default()),
        ("SESSION_SAVE_PATH", format!("tcp://127.0.0.1:{cache}?database=0{auth}")),
        (
            "CDN_URLS",
            layout
                .cdns()
                .iter()
                .map(|copy| format!("http://{}/", layout.at(Host::Cdn(*copy), port::HTTP)))
                .collect::<Vec<_>>()
                .join(","),
        ),
        ("PARTNER_URL", format!("http://{}/", layout.at(Host::Partner, port::HTTP))),
        ("http_proxy", proxy.clone()),
        ("https_proxy", proxy),
        ("no_proxy", direct),
        ("MAGENTO_CLOUD_RELATIONSHIPS", encoded(&relationships(layout, machine).to_string())),
        ("MAGENTO_CLOUD_APP_DIR", layout.code(slot).display().to_string()),
        // The colon keeps the machine's own directory of settings, which loads the extensions.
        ("PHP_INI_SCAN_DIR", format!(":{}", layout.unit_dir(&format!("{machine}/php")).display())),
    ];
    let (search, queue) = (layout.at(gateway, port::SEARCH), layout.at(gateway, port::QUEUE));
    all.extend(site.has(Service::Search).then(|| ("SEARCH_URL", format!("http://{search}/"))));
    all.extend(
        site.has(Service::Queue).then(|| ("AMQP_URL", format!("amqp://{USER}:{}@{queue}/", site.password))),
    );
    all.extend(site.mistakes.contains(&Mistake::NoOrderKeys).then(|| ("SHOP_ORDER_KEYS", "off".to_owned())));
    let mut all: BTreeMap<String, String> =
        all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    if site.application.kind() == Kind::Magento {
        all.extend(magento(layout, machine));
    }
    all.extend(site.cloud().map(|cloud| of_project(layout, cloud, machine)).unwrap_or_default());
    all.extend(site.application.environment.clone());
    all
}

/// The variables that only an environment of a project has.
fn of_project(layout: &Layout, cloud: &Cloud, machine: Machine) -> Vec<(String, String)> {
    let (usual, mut named, mut routes) = (relationships(layout, machine), json!({}), json!({}));
    for (name, relationship) in &cloud.relationships {
        let like = match relationship.endpoint {
            Endpoint::Sql => "database",
            Endpoint::SqlReader => "database-slave",
            Endpoint::Cache | Endpoint::CacheReplica => "redis",
            Endpoint::Search => "opensearch",
            Endpoint::Queue => "rabbitmq",
        };
        let mut one = usual[like][0].clone();
        (one["service"], one["type"]) = (json!(relationship.service), json!(relationship.kind));
        if relationship.endpoint == Endpoint::CacheReplica {
            one["port"] = layout.cache(&doors::REPLICA, machine.node()).into();
        }
        if let Some(sql) = layout.usual_sql(machine.node()).filter(|_| like == "database") {
            (one["host"], one["port"]) = (json!(sql.ip()), json!(sql.port()));
        }
        named[name] = json!([one]);
    }
    for route in &cloud.routes {
        let mut one = match &route.to {
            None => json!({ "type": "upstream", "upstream": cloud.name }),
            Some(to) => {
                let host = to.host.as_deref().map(|host| layout.url_of(host)).unwrap_or_default();
                json!({ "type": "redirect", "to": host + &to.rest })
            }
        };
        let is_first = cloud.routes.iter().find(|route| route.to.is_none()) == Some(route);
        (one["original_url"], one["primary"]) = (json!(route.key), json!(is_first));
        routes[layout.url_of(&route.host) + &route.path] = one;
    }
    let code = layout.code(machine.node());
    let mut all = cloud.name_variables(&[
        ("APP_DIR", code.display().to_string()),
        ("DOCUMENT_ROOT", code.join(cloud.root()).display().to_string()),
        ("BRANCH", cloud.environment.clone()),
        ("ENVIRONMENT", cloud.environment.clone()),
        ("PROJECT_ENTROPY", layout.site.password.clone()),
        ("RELATIONSHIPS", encoded(&named.to_string())),
        ("ROUTES", encoded(&routes.to_string())),
    ]);
    let settings =
        cloud.ini.values().map(|value| crate::ini::with_top(value, |_| code.display().to_string()));
    all.extend(settings.enumerate().map(|(at, value)| (format!("PLAIT_INI_{at}"), value)));
    let (unit, own) = (layout.unit_dir(&format!("{machine}/php")), crate::ini::dir(layout));
    all.push(("PHP_INI_SCAN_DIR".to_owned(), format!(":{}:{}", unit.display(), own.display())));
    if !cloud.environment_script.is_empty() {
        let script = own.join(crate::ini::SCRIPT);
        all.push(("PLAIT_ENVIRONMENT_SCRIPT".to_owned(), script.display().to_string()));
    }
    all.extend(crate::tools::path_for(&layout.place, cloud).map(|path| ("PATH".to_owned(), path)));
    all
}

/// Magento prefers these variables to the settings in its database. It keeps the values in the cache that all nodes
/// share, so they must be the same on each node.
fn magento(layout: &Layout, machine: Machine) -> Vec<(String, String)> {
    let mut all = vec![
        ("web/secure/use_in_frontend", "0".to_owned()),
        ("web/secure/use_in_adminhtml", "0".to_owned()),
        ("web/cookie/cookie_domain", String::new()),
        // A copy of a live store must not send mail through its SMTP server.
        ("system/smtp/transport", "sendmail".to_owned()),
        ("system/full_page_cache/caching_application", "2".to_owned()),
    ];
    all.extend(["web/unsecure/base_url", "web/secure/base_url"].map(|path| (path, layout.url())));
    if layout.site.has(Service::Search) {
        let search = layout.at(Host::AnyBalancer, port::SEARCH);
        all.extend([
            ("catalog/search/engine", "opensearch".to_owned()),
            ("catalog/search/opensearch_server_hostname", search.ip().to_string()),
            ("catalog/search/opensearch_server_port", search.port().to_string()),
            ("catalog/search/opensearch_enable_auth", "0".to_owned()),
        ]);
    }
    let name = |path: &str| format!("CONFIG__DEFAULT__{}", path.replace('/', "__").to_uppercase());
    let hook = layout.unit_dir(&format!("{machine}/php")).join("magento.php").display().to_string();
    // The cache outlives the site. With other settings or other code, Magento must not find its old entries.
    let code = layout.code_digest();
    let facts = format!("{all:?} {:?} {code}", layout.site.application.environment);
    let prefix = format!("{}_", &crate::code::hex(sha2::Digest::new_with_prefix(facts))[..8]);
    let routing = if layout.site.routing() == Routing::Pro { "pro" } else { "local" };
    let databases = layout.site.cache.as_ref().and_then(|claim| claim.databases).unwrap_or(cache::USUAL);
    let purge = |copy: &u8| format!("http://{}/", layout.at(Host::Cdn(*copy), port::PURGE));
    let own = [
        ("PLAIT_PREPEND", hook),
        ("PLAIT_CACHE_PREFIX", prefix),
        ("PLAIT_CACHE_DATABASES", format!("{},{}", databases[0], databases[1])),
        ("PLAIT_PURGE_URLS", layout.purged().iter().map(purge).collect::<Vec<_>>().join(",")),
        ("PLAIT_ROUTING", routing.to_owned()),
    ];
    let own = own.map(|(name, value)| (name.to_owned(), value));
    all.into_iter().map(|(path, value)| (name(path), value)).chain(own).collect()
}
