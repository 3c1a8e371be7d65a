//! Reads `.magento.env.yaml`, and finds the settings in it that the site overrides.
//!
//! The names are those of `config/schema.yaml` in `magento/ece-tools`. `presets/magento/prepend.php` of the site does the
//! overriding.

use super::{Files, services, variable_name, within_bound};
use crate::yaml::{Entry, Node};
use plait_control::fail::Res;
use plait_site::description::Service;
use std::path::Path;

/// The beginnings of the names that only `ece-tools` reads.
const OF_ECE_TOOLS: &str = "SCD_ SKIP_SCD SKIP_HTML_MINIFICATION SKIP_COMPOSER_DUMP_AUTOLOAD VERBOSE_COMMANDS \
    MIN_LOGGING_LEVEL LOCK_PROVIDER SPLIT_DB UPDATE_URLS FORCE_UPDATE_URLS CLEAN_STATIC_FILES ERROR_REPORT_DIR_NESTING_LEVEL \
    SEARCH_CONFIGURATION ELASTICSUITE_CONFIGURATION QUEUE_CONFIGURATION REDIS_BACKEND CACHE_CONFIGURATION \
    SESSION_CONFIGURATION DATABASE_CONFIGURATION RESOURCE_CONFIGURATION CRON_CONSUMERS_RUNNER \
    CONSUMERS_WAIT_FOR_MAX_MESSAGES ENABLE_GOOGLE_ANALYTICS ENABLE_EVENTING ENABLE_WEBHOOKS GENERATED_CODE_SYMLINK \
    WARM_UP_CONCURRENCY TTFB_TESTED_PAGES X_FRAME_CONFIGURATION QUALITY_PATCHES REMOTE_STORAGE";
const READERS: [(&str, &str); 2] =
    [("MYSQL_USE_SLAVE_CONNECTION", "database"), ("REDIS_USE_SLAVE_CONNECTION", "redis")];
const OF_SERVERS: &str =
    "host server port dbname database username password sentinel_master sentinel_servers";

/// True if the project has Magento, or its build will install it.
fn is_magento(top: &Path) -> bool {
    let packages = std::fs::read_to_string(top.join("composer.json")).unwrap_or_default();
    top.join("bin/magento").is_file() || packages.contains("\"magento/")
}

/// The reason why a key at any depth of the setting `name` has no effect on a Magento store.
fn override_of(
    name: &str,
    path: &str,
    Entry { key, value, .. }: &Entry,
    files: &Files,
) -> Option<&'static str> {
    let among = |names: &str| names.split(' ').any(|it| it == key);
    let text = value.text().unwrap_or_default();
    let is_on = value.flag() == Ok(true) || text == "1";
    Some(match name {
        "DATABASE_CONFIGURATION" if among(OF_SERVERS) => "the site's database is used",
        "CACHE_CONFIGURATION" | "SESSION_CONFIGURATION" if among(OF_SERVERS) => "the site's cache is used",
        "CACHE_CONFIGURATION" | "SESSION_CONFIGURATION"
            if among("compression_lib compression_library") && !["gzip", "none", ""].contains(&text) =>
        {
            "gzip is used"
        }
        "CACHE_CONFIGURATION" if among("id_prefix cache_dir preload_keys") => {
            "the site names the cache's entries"
        }
        "CACHE_CONFIGURATION"
            if key == "backend"
                && !["redis", "valkey", "synchronized"].iter().any(|it| text.to_lowercase().contains(it)) =>
        {
            "the site's cache is used"
        }
        "SESSION_CONFIGURATION" if key == "save" && text != "redis" => "the site's cache is used",
        "SESSION_CONFIGURATION" if key == "disable_locking" && !is_on && !files.cloud.has_sql_reader() => {
            "sessions are locked only after `plait site up --routing pro`"
        }
        "QUEUE_CONFIGURATION" if key == "amqp" && files.with.contains(&Service::Queue) => {
            "the site's RabbitMQ is used"
        }
        "SEARCH_CONFIGURATION"
            if files.with.contains(&Service::Search)
                && (key == "engine" && text != "opensearch"
                    || ["_hostname", "_port", "_enable_auth"].iter().any(|end| key.ends_with(end))) =>
        {
            "the site's OpenSearch is used"
        }
        _ if path.contains('.') => return None,
        "LOCK_PROVIDER" if text != "db" => "locks are in the database",
        "SPLIT_DB" => "the site has one database",
        "CONSUMERS_WAIT_FOR_MAX_MESSAGES" if is_on => "a consumer ends when its queue is empty",
        "UPDATE_URLS" | "FORCE_UPDATE_URLS" => "the base URL is the site's address",
        _ => return None,
    })
}

fn name_overrides(stage: &str, name: &str, path: &str, entry: &Entry, files: &mut Files) {
    if let Some(why) = override_of(name, path, entry, files) {
        return files.pass_over(&entry.at, &format!("stage.{stage}.{path}"), why);
    }
    for inner in entry.value.entries().unwrap_or_default() {
        name_overrides(stage, name, &format!("{path}.{}", inner.key), inner, files);
    }
}

/// The pages of `WARM_UP_PAGES` that are paths. The others name products, categories and hosts.
fn pages(list: &Node) -> (Vec<&str>, Vec<&str>) {
    list.list()
        .unwrap_or_default()
        .iter()
        .filter_map(|page| page.text().ok())
        .partition(|page| !page.contains(':'))
}

fn name_unused(stage: &str, entry: &Entry, is_magento: bool, files: &mut Files) {
    let (name, path) = (entry.key.as_str(), format!("stage.{stage}.{}", entry.key));
    let reader = READERS.iter().find(|(it, _)| *it == name).filter(|_| entry.value.flag() == Ok(true));
    match reader {
        Some(_) if !["global", "deploy"].contains(&stage) => {
            files.pass_over(&entry.at, &path, "it belongs to the stage deploy")
        }
        Some((_, service)) if !files.cloud.relationships.contains_key(*service) => {
            files.pass_over(&entry.at, &path, format!("the application has no relationship '{service}'"))
        }
        _ if name == "WARM_UP_PAGES" && !["global", "post-deploy"].contains(&stage) => {
            files.pass_over(&entry.at, &path, "it belongs to the stage post-deploy")
        }
        _ if is_magento => name_overrides(stage, name, name, entry, files),
        _ if name == "WARM_UP_PAGES" => {
            for page in pages(&entry.value).1 {
                files.pass_over(&entry.at, &path, format!("'{page}' is no path"));
            }
        }
        _ if OF_ECE_TOOLS.split_whitespace().any(|start| name.starts_with(start)) => {
            files.pass_over(&entry.at, &path, "it is for Magento, and is only a variable of the hooks here")
        }
        _ => {}
    }
}

pub fn read(root: &Node, top: &Path, files: &mut Files) -> Res<()> {
    let Some(stage) = root.get("stage")? else { return Ok(()) };
    for (at, name) in ["build", "deploy", "post-deploy"].into_iter().enumerate() {
        for entry in stage.under("global")?.iter().chain(stage.under(name)?) {
            let value = within_bound(entry.value.variable(), &entry.at)?;
            files.hooks[at].variables.insert(variable_name(&entry.key, &entry.at)?.to_owned(), value);
        }
    }
    let in_force = |name: &'static str, key: &str| -> Res<Option<&Node>> {
        let mut entries = stage.under(name)?.iter().chain(stage.under("global")?);
        Ok(entries.find(|entry| entry.key == key).map(|entry| &entry.value))
    };
    if let Some(list) = in_force("post-deploy", "WARM_UP_PAGES")? {
        files.warm_up =
            pages(list).0.iter().map(|path| format!("/{}", path.trim_start_matches('/'))).collect();
    }
    for (key, service) in READERS {
        if in_force("deploy", key)?.map(Node::flag).transpose()? == Some(true) {
            services::add_reader(files, service);
        }
    }
    let is_magento = is_magento(top);
    for name in ["global", "build", "deploy", "post-deploy"] {
        stage.under(name)?.iter().for_each(|entry| name_unused(name, entry, is_magento, files));
    }
    Ok(())
}
