//! The part of a site's description that only an environment of a project has: its release, and what the project's files
//! say about it. `plait-project` has checked all of it.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cloud {
    pub project: String,
    /// The environment, which has the name of its branch.
    pub environment: String,
    pub commit: String,
    /// Git's id of the commit's files. It names the release.
    pub tree: String,
    /// The release whose static files are still served.
    pub tree_before: Option<String>,
    pub has_cdn: bool,
    pub monitoring: Monitoring,
    /// The application's name.
    pub name: String,
    /// True if the files have the names of Platform.sh. The variables then get its prefix too.
    pub is_platform: bool,
    /// The application's settings and its variables, as JSON.
    pub settings: String,
    pub variables: String,
    /// The version that the project asks for, by program: `php`, `opensearch`, `rabbitmq`.
    pub versions: BTreeMap<String, String>,
    /// The settings of each service, as JSON.
    pub services: BTreeMap<String, String>,
    pub relationships: BTreeMap<String, Relationship>,
    /// Settings of PHP.
    pub ini: BTreeMap<String, String>,
    /// The texts of `php.ini` and `.environment`. They are empty if the project has no such file.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub php_ini: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub environment_script: String,
    /// The mounts whose data is not at their [`usual_place`], each with its path on the shared files.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub moved_mounts: BTreeMap<PathBuf, PathBuf>,
    /// The command of each worker.
    pub workers: BTreeMap<String, String>,
    pub locations: Vec<Location>,
    pub routes: Vec<Route>,
}

/// What `plait site status` and the console report.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Monitoring {
    #[default]
    No,
    Requests,
    RequestsAndHosts,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relationship {
    pub service: String,
    /// The service's type and version, as the project has them.
    pub kind: String,
    pub endpoint: Endpoint,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Endpoint {
    Sql,
    /// The database's port for readers.
    SqlReader,
    Cache,
    /// The node's own copy of the cache, for reading.
    CacheReplica,
    Search,
    Queue,
}

/// The files below one path of the site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    /// Without a slash at its end, so it is empty for the top. It has no character that needs quotes.
    pub prefix: String,
    /// The directory in the application. `None`: it has no files.
    pub root: Option<PathBuf>,
    pub index: Vec<String>,
    /// The first one that matches a path counts. The last one has no pattern.
    pub rules: Vec<Rule>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub pattern: Option<String>,
    /// True if files are sent.
    pub allow: bool,
    /// True if PHP files are run.
    pub scripts: bool,
    /// The path that gets all other requests. A `$` in it begins a group of the pattern. Without a slash at its
    /// beginning, a script is first looked for in the location's root.
    pub passthru: Option<String>,
    /// Seconds for which a file may be cached.
    pub expires: u64,
    pub headers: BTreeMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// Its key in the project's file.
    pub key: String,
    /// A name that ends in `.localhost`. It is empty for the default host.
    pub host: String,
    pub path: String,
    /// Where the whole route leads, if not to the application.
    pub to: Option<Target>,
    pub cache: Option<Cache>,
    /// The first one that matches a path counts.
    pub redirects: Vec<Redirect>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// One of the site's hosts. With `None`, `rest` is a whole address.
    pub host: Option<String>,
    pub rest: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Redirect {
    pub pattern: String,
    /// A `$` in it begins a group of the pattern, or one of `uri`, `args`, `is_args` and `arg_NAME`.
    pub to: Target,
    pub code: u16,
}

/// The cache of the platform's router. It counts only for pages without `Cache-Control`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cache {
    pub enabled: bool,
    /// Seconds for a page that does not say how long it may be kept.
    pub default_ttl: u64,
    /// The headers of a request by which pages differ.
    pub vary: Vec<String>,
    /// The cookies by which pages differ. With `*`, a request that has any cookie gets no cached page.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cookies: Vec<String>,
}

impl Cache {
    pub fn keeps_pages(&self) -> bool {
        self.enabled && self.default_ttl > 0
    }
}

/// The path on the shared files that a mount gets when its source is new.
pub fn usual_place(mount: &Path) -> PathBuf {
    let is_usual = crate::code::SHARED.iter().any(|usual| mount.starts_with(usual));
    if is_usual { mount.to_owned() } else { Path::new("var/.writable").join(mount) }
}

impl Cloud {
    /// The directory that is served at the top of the site.
    pub fn root(&self) -> PathBuf {
        let top = self.locations.iter().find(|location| location.prefix.is_empty());
        top.and_then(|location| location.root.clone()).unwrap_or_default()
    }

    pub fn has_sql_reader(&self) -> bool {
        self.relationships.values().any(|it| it.endpoint == Endpoint::SqlReader)
    }

    /// The path on the shared files that has a mount's data.
    pub fn place_of(&self, mount: &Path) -> PathBuf {
        self.moved_mounts.get(mount).cloned().unwrap_or_else(|| usual_place(mount))
    }

    /// The names of the cookies by which the pages of any route differ.
    pub(crate) fn route_cookies(&self) -> BTreeSet<&str> {
        let caches =
            self.routes.iter().filter_map(|route| route.cache.as_ref()).filter(|it| it.keeps_pages());
        caches.flat_map(|cache| &cache.cookies).map(String::as_str).filter(|name| *name != "*").collect()
    }

    /// Adds variables of the platform, such as `APP_DIR`, with their prefixes.
    pub fn name_variables(&self, own: &[(&str, String)]) -> Vec<(String, String)> {
        let prefixes = ["MAGENTO_CLOUD_"].into_iter().chain(self.is_platform.then_some("PLATFORM_"));
        let known = [
            ("APPLICATION_NAME", self.name.clone()),
            ("APPLICATION", encoded(&self.settings)),
            ("VARIABLES", encoded(&self.variables)),
            ("PROJECT", self.project.clone()),
            ("TREE_ID", self.tree.clone()),
        ];
        let all = || known.iter().chain(own);
        prefixes
            .flat_map(|prefix| all().map(move |(name, value)| (format!("{prefix}{name}"), value.clone())))
            .collect()
    }
}

pub(crate) fn encoded(text: &str) -> String {
    base64::Engine::encode(&base64::engine::general_purpose::STANDARD, text)
}

/// A regular expression that matches exactly this text.
pub fn literally(text: &str) -> String {
    let escaped = |c: char| (c.is_ascii_punctuation() && c != '/').then_some('\\').into_iter().chain([c]);
    text.chars().flat_map(escaped).collect()
}
