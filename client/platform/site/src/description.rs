//! The description of a site: its application and its optional services. It is kept in the file `site/site.toml`.

use crate::cache::Claim;
use crate::cloud::{Cloud, Monitoring};
use crate::cron::Job;
use crate::machine::WEB_MAX;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

const FORMAT: u32 = 1;
pub const WORKERS: u32 = 6;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Preset {
    Shop,
    Wordpress,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Source {
    Preset(Preset),
    /// The user's own directory, as an absolute path.
    Directory(PathBuf),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Service {
    Dns,
    Search,
    Queue,
    Monitoring,
    /// No optional service.
    None,
}

/// The way from the application to its database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Routing {
    /// Each node's PHP reads and writes on that node
    Local,
    /// As in Adobe's Pro architecture: one node takes all writes, and readers have a port of their own
    Pro,
}

/// A mistake that is made on purpose, for the drill to find.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Mistake {
    /// The balancers repeat a POST that got no answer
    RetryPosts,
    /// The shop ignores the idempotency key of an order
    NoOrderKeys,
}

/// The rules of the web servers and of the CDN depend on the kind of application.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Shop,
    Wordpress,
    Magento,
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    pub source: Source,
    /// The directory that is served, inside the application. `None`: it is searched for.
    pub root: Option<PathBuf>,
    /// Directories that are shared and writable, beside the usual four.
    pub writable: Vec<PathBuf>,
    /// Cron jobs, each a schedule and a command.
    pub cron: Vec<String>,
    pub environment: BTreeMap<String, String>,
    /// Set if the site is an environment of a project. Only the directories in `writable` are shared then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cloud: Option<Cloud>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    format: u32,
    /// PHP workers on each node.
    pub workers: u32,
    /// The number of web nodes beside the three nodes.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub web: u8,
    pub with: BTreeSet<Service>,
    pub mistakes: BTreeSet<Mistake>,
    /// The user's choice. [`Site::routing`] has the one in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing: Option<Routing>,
    /// The address of a collector that also gets the traces, as OTLP.
    pub otlp: Option<String>,
    /// The password of the back office, the proxies, the queue, purges and monitoring.
    pub password: String,
    /// `None` if the application has never been Magento.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cache: Option<Claim>,
    pub application: Application,
}

fn is_zero(count: &u8) -> bool {
    *count == 0
}

impl Application {
    pub fn of(source: Source) -> Application {
        Application {
            source,
            root: None,
            writable: Vec::new(),
            cron: Vec::new(),
            environment: BTreeMap::new(),
            cloud: None,
        }
    }

    pub fn kind(&self) -> Kind {
        match &self.source {
            Source::Preset(Preset::Shop) => Kind::Shop,
            Source::Preset(Preset::Wordpress) => Kind::Wordpress,
            Source::Directory(dir) if dir.join("bin/magento").is_file() => Kind::Magento,
            Source::Directory(_) => Kind::Other,
        }
    }

    pub fn title(&self) -> String {
        if let Some(Cloud { project, commit, .. }) = &self.cloud {
            return format!("{project} at {commit:.7}");
        }
        match &self.source {
            Source::Preset(Preset::Shop) => "the shop".to_owned(),
            Source::Preset(Preset::Wordpress) => "WordPress".to_owned(),
            Source::Directory(dir) => dir.display().to_string(),
        }
    }

    /// The directory that is served, relative to the application. Fails if it has no index file.
    pub fn served(&self) -> Res<PathBuf> {
        if let Some(cloud) = &self.cloud {
            return Ok(cloud.root());
        }
        let dir = match &self.source {
            Source::Preset(Preset::Shop) => return Ok("pub".into()),
            Source::Preset(Preset::Wordpress) => return Ok(PathBuf::new()),
            Source::Directory(dir) => dir,
        };
        let usual = ["pub", "public", "web", ""].map(PathBuf::from);
        let places = self.root.as_ref().map_or(&usual[..], std::slice::from_ref);
        let has = |index: &str| places.iter().find(|place| dir.join(place).join(index).is_file());
        has("index.php").or_else(|| has("index.html")).cloned().ok_or_else(|| {
            let tried: Vec<String> =
                places.iter().map(|place| dir.join(place).display().to_string()).collect();
            Fail::usage(
                "the application has no page",
                format!("no index.php or index.html in {}", tried.join(", ")),
            )
            .next("name the directory that has it: --root DIR")
        })
    }

    /// The cron jobs of the preset and of the user.
    pub fn jobs(&self) -> Res<Vec<Job>> {
        let own = crate::preset::cron(self.kind());
        own.into_iter().chain(self.cron.iter().map(String::as_str)).map(str::parse).collect()
    }
}

/// Checks a path that must stay inside the application, and drops its `./` and its last slash.
pub fn inside(path: &Path, option: &str) -> Res<PathBuf> {
    let parts = path.components().filter(|part| *part != Component::CurDir);
    if parts.clone().all(|part| matches!(part, Component::Normal(_))) {
        return Ok(parts.collect());
    }
    Err(Fail::usage(
        format!("{option} {} leaves the application", path.display()),
        "it must be a relative path without `..`",
    )
    .next(format!("for example: {option} storage")))
}

impl Site {
    pub fn new() -> Res<Site> {
        Ok(Site {
            format: FORMAT,
            workers: WORKERS,
            web: 0,
            with: BTreeSet::new(),
            mistakes: BTreeSet::new(),
            routing: None,
            otlp: None,
            password: home::secret()?,
            cache: None,
            application: Application::of(Source::Preset(Preset::Shop)),
        })
    }

    pub fn has(&self, service: Service) -> bool {
        self.with.contains(&service)
    }

    pub fn cloud(&self) -> Option<&Cloud> {
        self.application.cloud.as_ref()
    }

    /// Without a choice of the user, a project that asks for a database to read from is routed as in Pro.
    pub fn routing(&self) -> Routing {
        let has_reader = self.cloud().is_some_and(Cloud::has_sql_reader);
        self.routing.unwrap_or(if has_reader { Routing::Pro } else { Routing::Local })
    }

    pub fn monitoring(&self) -> Monitoring {
        self.cloud().map_or(Monitoring::RequestsAndHosts, |cloud| cloud.monitoring)
    }

    /// The directory with each node's copy of the application.
    pub fn copies(&self, place: &Place) -> PathBuf {
        self.cloud()
            .map_or_else(|| place.site().join("code"), |cloud| crate::release::dir(place, &cloud.tree))
    }

    pub fn path(place: &Place) -> PathBuf {
        place.site().join("site.toml")
    }

    /// The site as its last `plait site up` has described it. `None` if there was none.
    pub fn load(place: &Place) -> Res<Option<Site>> {
        let path = Site::path(place);
        let text = match std::fs::read_to_string(&path) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            text => text.map_err(|e| Fail::file("read", &path, &e))?,
        };
        let unusable = |why: String| {
            Fail::usage(format!("{} can't be used", path.display()), why)
                .next("remove it, and give the options to `plait site up` again; no data is lost")
        };
        let site: Site = toml::from_str(&text).map_err(|e| unusable(e.to_string()))?;
        if site.format > FORMAT {
            return Err(unusable(format!("it has format {}, from a newer release", site.format)));
        }
        if site.web > WEB_MAX {
            return Err(unusable(format!("it has more than {WEB_MAX} web nodes")));
        }
        // The password goes into the configuration of several programs.
        if site.password.is_empty() || !site.password.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Err(unusable("its password must consist of letters and digits".to_owned()));
        }
        Ok(Some(site))
    }

    pub fn save(&self, place: &Place) -> Res<()> {
        let text = toml::to_string(self).map_err(|e| {
            Fail::usage("the site can't be described", e.to_string())
                .next("use directories with names in UTF-8")
        })?;
        home::make_dir(&place.site())?;
        home::replace(&Site::path(place), &format!("# `plait site up` writes this file.\n{text}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_of_format_1_is_read_whole() {
        let text = include_str!("../../../../tests/fixtures/site-1.toml");
        let site: Site = toml::from_str(text).expect("it is a description");
        assert_eq!(toml::Table::try_from(&site).ok(), text.parse().ok());
        assert_eq!(site.application.jobs().expect("its jobs are sound").len(), 1);
    }

    #[test]
    fn a_path_stays_inside_the_application() {
        assert_eq!(inside(Path::new("./a b/c/"), "--root"), Ok("a b/c".into()));
        for path in ["/etc", "../a", "a/../.."] {
            assert!(inside(Path::new(path), "--root").is_err(), "{path}");
        }
    }
}
