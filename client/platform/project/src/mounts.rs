//! Gives each source of a project's mounts its place on the shared files. So the data stays if a mount gets another path.
//!
//! Invariant: a source keeps its place for ever, and has the same one in all environments, because they exchange data.
//! A new source gets the usual place of its mount, unless another source has that.

use crate::environment::Project;
use plait_control::fail::Res;
use plait_control::home;
use plait_control::operation::journal;
use plait_site::cloud::{Cloud, usual_place};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The place of each source.
type Places = BTreeMap<String, PathBuf>;

fn plain(path: &str) -> String {
    path.split('/').filter(|part| !["", "."].contains(part)).collect::<Vec<_>>().join("/")
}

/// The name of a mount's data. `shared:files/media` is the older way to write `source_path: media`.
pub fn source(mount: &Path, settings: &Value) -> String {
    let path = mount.to_string_lossy();
    let path = settings.as_str().or(settings["source_path"].as_str()).unwrap_or(&path);
    let path = plain(path.strip_prefix("shared:files").unwrap_or(path));
    match (settings["source"].as_str(), settings["service"].as_str()) {
        (Some("service"), Some(volume)) | (Some(volume @ ("tmp" | "instance")), _) => {
            format!("{volume}:{path}")
        }
        _ => path,
    }
}

/// Adds the mounts of a release that runs. Release 5a30c59 has kept no other record of them.
fn learn(places: &mut Places, cloud: &Cloud) {
    let settings: Value = serde_json::from_str(&cloud.settings).unwrap_or_default();
    for (path, settings) in settings["mounts"].as_object().into_iter().flatten() {
        let path = PathBuf::from(plain(path));
        places.entry(source(&path, settings)).or_insert_with(|| cloud.place_of(&path));
    }
}

/// Gives each new source a place. Returns the mounts that are not at their usual one.
fn assign(places: &mut Places, sources: &BTreeMap<PathBuf, String>) -> BTreeMap<PathBuf, PathBuf> {
    for (path, source) in sources {
        let spare = (1..).map(|number| PathBuf::from(format!("var/.sources/{number}")));
        let free =
            [usual_place(path)].into_iter().chain(spare).find(|it| places.values().all(|taken| taken != it));
        places.entry(source.clone()).or_insert(free.expect("there are spare places without end"));
    }
    let all = sources.iter().map(|(path, source)| (path.clone(), places[source].clone()));
    all.filter(|(path, place)| *place != usual_place(path)).collect()
}

/// Returns [`Cloud::moved_mounts`] for these mounts. The caller holds the lock of the project's builds.
pub fn moved(project: &Project, sources: &BTreeMap<PathBuf, String>) -> Res<BTreeMap<PathBuf, PathBuf>> {
    let record = project.dir.join("mounts.json");
    let mut places: Places = journal::read(&record, "then deploy again")?.unwrap_or_default();
    for site in project.environments().iter().filter_map(|it| it.site().ok().flatten()) {
        site.cloud().inspect(|cloud| learn(&mut places, cloud));
    }
    let moved = assign(&mut places, sources);
    home::replace(&record, &serde_json::to_string(&places).expect("the paths come from UTF-8"))
        .map(|()| moved)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn data_follows_its_source_from_a_release_without_a_record() {
        let old =
            json!({ "mounts": { "/pub/media": "shared:files/media", "private": { "source": "local" } } });
        let mut places = Places::new();
        learn(&mut places, &Cloud { settings: old.to_string(), ..Cloud::default() });
        let mut deploy = |mounts: Value| {
            let mounts = mounts.as_object().expect("a mapping").iter();
            let sources = mounts.map(|(path, it)| (path.into(), source(path.as_ref(), it))).collect();
            json!(assign(&mut places, &sources))
        };
        assert_eq!(deploy(json!({ "pub/media": "shared:files/media" })), json!({}));
        let renamed = json!({
            "pub/uploads": { "source": "local", "source_path": "media/" }, "own": "shared:files/private",
            "pub/media": "shared:files/other", "log": "shared:files/log",
        });
        let moved = json!({ "pub/uploads": "pub/media", "own": "var/.writable/private", "pub/media": "var/.sources/1" });
        assert_eq!(deploy(renamed.clone()), moved);
        assert_eq!(deploy(json!({ "pub/media": "shared:files/media" })), json!({}));
        assert_eq!(deploy(renamed), moved);
    }
}
