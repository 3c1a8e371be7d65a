//! `plait project check`: says what a project's files will start, and what has no effect. It runs none of them.

use crate::files::{self, Files, Remark, STAGES};
use plait_control::fail::Res;
use plait_control::home::Place;
use plait_control::text::counted;
use plait_site::cloud::{Endpoint, Route};
use plait_site::ini::Line;
use plait_site::tools;
use serde::Serialize;
use std::path::Path;

#[derive(Debug, Clone, Serialize)]
pub struct Check {
    pub application: String,
    /// What will be started or used: a heading, and one line.
    pub starts: Vec<(&'static str, String)>,
    pub warnings: Vec<Remark>,
    pub unused: Vec<Remark>,
}

fn title(package: &str) -> &'static str {
    match package {
        "php" => "PHP",
        "opensearch" => "OpenSearch",
        _ => "RabbitMQ",
    }
}

/// The name and version of the program that will run. `None` if none is installed.
fn in_use(place: &Place, files: &Files, package: &str) -> Option<String> {
    let (_, version) =
        tools::installed(place, package, files.cloud.versions.get(package).map(String::as_str))?;
    Some(format!("{} {}", title(package), version.as_deref().unwrap_or("of an unknown version")))
}

/// The warnings of the files, and one for each version that is not installed.
pub(crate) fn warnings(place: &Place, files: &Files) -> Vec<Remark> {
    let mut all = files.warnings.clone();
    all.extend(crate::php::remarks(place, files).1);
    for (package, wanted) in &files.cloud.versions {
        let found = tools::installed(place, package, Some(wanted)).and_then(|(_, version)| version);
        if !found.is_some_and(|found| wanted.is_empty() || tools::is_version(&found, wanted)) {
            let name =
                if wanted.contains(':') { wanted.clone() } else { format!("{} {wanted}", title(package)) };
            let instead = in_use(place, files, package).map(|other| format!("{other} is used"));
            let instead =
                instead.unwrap_or_else(|| format!("a deploy says how to install {}", title(package)));
            all.push(Remark {
                at: files.version_at[package].clone(),
                text: format!("{name} is not installed; {instead}"),
            });
        }
    }
    all
}

fn route(route: &Route) -> String {
    let address = |host: &str, path: &str| {
        format!("http://{}:PORT{path}", if host.is_empty() { "127.0.0.1" } else { host })
    };
    let to = match &route.to {
        None => "the application".to_owned(),
        Some(to) => to.host.as_deref().map_or_else(|| to.rest.clone(), |host| address(host, &to.rest)),
    };
    let partial = (route.redirects.len() - usize::from(route.to.is_some())) as u64;
    let partial =
        if partial > 0 { format!(", with {}", counted(partial, "redirect")) } else { String::new() };
    format!("{} leads to {to}{partial}", address(&route.host, &route.path))
}

/// `place` is any cluster beside the project's, because programs may be installed there.
pub fn check(place: &Place, dir: &Path) -> Res<Check> {
    let files = files::read(dir)?;
    let program = |package| in_use(place, &files, package).unwrap_or_else(|| title(package).to_owned());
    let mut starts = vec![("application", format!("{} behind NGINX, on each node", program("php")))];
    let (unused, _) = crate::php::remarks(place, &files);
    let lines = plait_site::ini::lines(&files.cloud.php_ini);
    let is_used = |line: &&Line| {
        !line.name.is_empty() && !unused.iter().any(|it| it.at == format!("php.ini:{}", line.number))
    };
    let settings = lines.iter().filter(is_used).count() as u64;
    starts.extend(
        (settings > 0).then(|| ("application", format!("{} of php.ini", counted(settings, "setting")))),
    );
    starts.extend(
        (!files.cloud.environment_script.is_empty())
            .then(|| ("application", "the variables of .environment".to_owned())),
    );
    for (name, relationship) in &files.cloud.relationships {
        let what = match relationship.endpoint {
            Endpoint::Sql => "Plait's SQL".to_owned(),
            Endpoint::SqlReader => "Plait's SQL for readers; one node takes all writes".to_owned(),
            Endpoint::Cache => "Plait's cache".to_owned(),
            Endpoint::CacheReplica => "the node's own copy of Plait's cache".to_owned(),
            Endpoint::Search => program("opensearch"),
            Endpoint::Queue => program("rabbitmq"),
        };
        starts.push(("services", format!("{name} ({}): {what}", relationship.kind)));
    }
    let mounts: Vec<_> = files.mounts.iter().map(|mount| mount.to_string_lossy()).collect();
    starts.extend((!mounts.is_empty()).then(|| ("mounts", mounts.join(", "))));
    for location in &files.cloud.locations {
        let root = location.root.as_ref().map_or("no files".into(), |root| format!("./{}", root.display()));
        starts.push(("locations", format!("{}/ has {root}", location.prefix)));
    }
    starts.extend(files.cloud.routes.iter().map(|it| ("routes", route(it))));
    let hooks =
        STAGES.iter().zip(&files.hooks).filter(|(_, hook)| hook.script.is_some()).map(|(name, _)| *name);
    let hooks: Vec<&str> =
        files.runs_composer.then_some("composer install").into_iter().chain(hooks).collect();
    starts.extend((!hooks.is_empty()).then(|| ("hooks", hooks.join(", "))));
    starts.extend(files.crons.iter().map(|line| ("crons", line.clone())));
    starts.extend(files.cloud.workers.keys().map(|name| ("workers", format!("{name}, on each node"))));
    Ok(Check {
        warnings: warnings(place, &files),
        application: files.cloud.name,
        starts,
        unused: [files.unused, unused].concat(),
    })
}
