//! Reads the four YAML files of a project, its `php.ini` and its `.environment`. It runs nothing.
//!
//! Invariant: whatever is accepted here can be given to the site. A path stays inside the project, and a text has no
//! meaning in a generated file beyond the one that the project gives it.

mod app;
mod routes;
mod services;
mod stages;
#[cfg(test)]
mod tests;
mod web;

use crate::yaml::{self, At};
use plait_control::fail::{Fail, Res};
use plait_site::cloud::Cloud;
use plait_site::description::Service;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

/// A variable of a process may have 128 KiB, and base64 makes a text a third longer.
const VARIABLE_BYTES_MAX: usize = 90 << 10;
pub const STAGES: [&str; 3] = ["build", "deploy", "post_deploy"];

/// Something that the user should know about one place in the files.
#[derive(Debug, Clone, Serialize)]
pub struct Remark {
    /// The file and the line.
    pub at: String,
    pub text: String,
}

#[derive(Debug, Default, Clone)]
pub struct Hook {
    pub script: Option<String>,
    /// The variables of its stage in `.magento.env.yaml`.
    pub variables: BTreeMap<String, String>,
}

/// What the files say.
#[derive(Debug, Default, Clone)]
pub struct Files {
    /// It lacks the facts of an environment and of a release.
    pub cloud: Cloud,
    pub with: BTreeSet<Service>,
    pub mounts: Vec<PathBuf>,
    /// The source of each mount, which identifies its data.
    pub sources: BTreeMap<PathBuf, String>,
    /// Lines of a crontab.
    pub crons: Vec<String>,
    pub variables: BTreeMap<String, String>,
    /// In the order of [`STAGES`].
    pub hooks: [Hook; 3],
    /// True if Composer installs the packages before the build hook.
    pub runs_composer: bool,
    /// Paths that are asked for after a deploy.
    pub warm_up: Vec<String>,
    /// The place at which each of [`Cloud::versions`] is asked for.
    pub version_at: BTreeMap<String, String>,
    /// The place of each of [`Cloud::ini`].
    pub setting_at: BTreeMap<String, String>,
    pub warnings: Vec<Remark>,
    /// The settings that have no effect here. A reason may follow the key, after a colon.
    pub unused: Vec<Remark>,
}

impl Files {
    fn warn(&mut self, at: &At, text: impl Into<String>) {
        self.warnings.push(Remark { at: at.to_string(), text: text.into() });
    }

    fn pass_over(&mut self, at: &At, key: &str, why: impl std::fmt::Display) {
        self.unused.push(Remark { at: at.to_string(), text: format!("{key}: {why}") });
    }

    /// Reads `php.ini` and `.environment` in the directory whose real path is `top`. A build may change them.
    pub(crate) fn read_texts(&mut self, top: &Path) -> Res<()> {
        self.cloud.php_ini = yaml::plain(top, "php.ini")?;
        self.cloud.environment_script = yaml::plain(top, ".environment")?;
        Ok(())
    }

    fn ask_for(&mut self, at: &At, program: &str, version: &str) {
        self.cloud.versions.insert(program.to_owned(), version.to_owned());
        self.version_at.insert(program.to_owned(), at.to_string());
    }
}

/// True if a text is not empty, and has only ASCII letters, digits and these other characters.
fn is_made_of(text: &str, others: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c))
}

/// Reads a path inside the application. A slash at its beginning means the application's top.
fn inside(text: &str, at: &At) -> Res<PathBuf> {
    let parts =
        Path::new(text).components().filter(|part| !matches!(part, Component::CurDir | Component::RootDir));
    match parts.clone().all(|part| matches!(part, Component::Normal(_))) {
        true => Ok(parts.collect()),
        false => Err(at.wrong(format!("'{text}' leaves the project; write a path without `..`"))),
    }
}

fn variable_name<'a>(name: &'a str, at: &At) -> Res<&'a str> {
    let is_name = is_made_of(name, "_.-");
    is_name
        .then_some(name)
        .ok_or_else(|| at.wrong(format!("'{name}' can't name a variable; use letters, digits and _")))
}

fn within_bound(text: String, at: &At) -> Res<String> {
    let why = || format!("it goes into a variable, which may have {} KiB", VARIABLE_BYTES_MAX >> 10);
    if text.len() <= VARIABLE_BYTES_MAX { Ok(text) } else { Err(at.wrong(why())) }
}

pub fn read(dir: &Path) -> Res<Files> {
    let none = |why: String| {
        Fail::usage(format!("{} is no project", dir.display()), why)
            .next("name the directory with .magento.app.yaml")
            .next("make one with the demonstration shop: plait project init DIR")
    };
    let top = dir.canonicalize().map_err(|e| none(e.to_string()))?;
    let name = ["magento", "platform"].into_iter().find(|name| {
        top.join(format!(".{name}.app.yaml")).is_symlink() || top.join(format!(".{name}.app.yaml")).exists()
    });
    let name = name.ok_or_else(|| none("it has no .magento.app.yaml".to_owned()))?;
    let paths = [
        format!(".{name}.app.yaml"),
        format!(".{name}/services.yaml"),
        format!(".{name}/routes.yaml"),
        ".magento.env.yaml".to_owned(),
    ];
    let [app, services, routes, env] = paths.map(|path| yaml::load(&top, &path));
    let roots @ [app, services, routes, env] = &[app?, services?, routes?, env?];

    let mut files = Files::default();
    files.cloud.is_platform = name == "platform";
    app::read(app, &top, &mut files)?;
    web::read(app, &mut files)?;
    services::read(app, services, &mut files)?;
    routes::read(routes, &mut files)?;
    stages::read(env, &top, &mut files)?;
    files.read_texts(&top)?;
    let mut unread = Vec::new();
    roots.iter().for_each(|root| root.unread("", &mut unread));
    for (at, key, near) in unread {
        if let Some(near) = near {
            files.warn(&at, format!("{key} is unknown; did you mean {near}?"));
        }
        files.unused.push(Remark { at: at.to_string(), text: key });
    }
    Ok(files)
}
