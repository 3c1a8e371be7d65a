//! Builds a commit once, without services. All environments of the project get the same result.

use crate::environment::{Environment, Project};
use crate::files::{self, Files};
use crate::hook::Run;
use plait_control::context::{Context, Step};
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Lock};
use plait_site::tools;
use std::path::PathBuf;
use std::time::Duration;

const BUSY_MAX: Duration = Duration::from_secs(3600);
/// Number of builds that stay although no environment uses them.
const SPARE_MAX: usize = 2;
const COMPOSER: &str =
    "composer install --no-ansi --no-interaction --no-progress --prefer-dist --optimize-autoloader || exit\n";

pub struct Build {
    pub files: Files,
    pub dir: PathBuf,
    /// True if an earlier deploy has made it.
    pub is_reused: bool,
}

async fn only_me(ctx: &Context, project: &Project, patience: Duration) -> Res<Option<Lock>> {
    ctx.lock(&project.dir.join("build.lock"), patience).await
}

fn is_tree(text: &str) -> bool {
    // Git names a tree by SHA-1 or by SHA-256.
    [40, 64].contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The user's keys for Composer's repositories, which a build can't find in its own home.
fn composer_login() -> Option<String> {
    let below = |variable: &str, path: &str| Some(PathBuf::from(std::env::var_os(variable)?).join(path));
    let places = [
        below("COMPOSER_HOME", "auth.json"),
        below("XDG_CONFIG_HOME", "composer/auth.json"),
        below("HOME", ".config/composer/auth.json"),
        below("HOME", ".composer/auth.json"),
    ];
    let in_file = || places.into_iter().flatten().find_map(|file| std::fs::read_to_string(file).ok());
    std::env::var("COMPOSER_AUTH").ok().or_else(in_file)
}

/// `accepts` sees the commit's files before anything is run.
pub async fn build(
    environment: &Environment<'_>,
    commit: &str,
    step: &Step<'_>,
    accepts: impl FnOnce(&Files) -> Res<()>,
) -> Res<Build> {
    let (project, ctx) = (environment.project, &environment.ctx);
    let lock = only_me(ctx, project, ctx.patience(BUSY_MAX)).await?;
    let lock = lock.ok_or_else(|| {
        Fail::timeout("another command builds this project", "it has not finished").next("wait for it")
    })?;
    let (tree, next) = (project.git.tree(commit)?, project.dir.join("building"));
    project.git.export(commit, &next)?;
    let mut files = files::read(&next).map_err(|fail| match fail.what.ends_with("is no project") {
        true => Fail {
            what: format!("the commit {commit:.7} is no project"),
            next: vec!["commit that file".into()],
            ..fail
        },
        false => fail,
    })?;
    (files.cloud.project, files.cloud.commit, files.cloud.tree) =
        (project.name.clone(), commit.to_owned(), tree.clone());
    accepts(&files)?;
    files.cloud.moved_mounts = crate::mounts::moved(project, &files.sources)?;
    let dir = project.dir.join("builds").join(&tree);
    // A build runs where it stays, so the paths that it records stay valid. This file names it until it is complete.
    let unfinished = project.dir.join("unfinished");
    if let Some(tree) = std::fs::read_to_string(&unfinished).ok().filter(|it| is_tree(it)) {
        home::remove_tree(&project.dir.join("builds").join(tree))?;
    }
    let is_reused = dir.exists();
    if is_reused {
        home::remove_tree(&next)?;
    } else {
        home::make_dir(&project.dir.join("builds"))?;
        home::replace(&unfinished, &tree)?;
        std::fs::rename(&next, &dir).map_err(|e| Fail::file("make", &dir, &e))?;
    }
    let script = format!(
        "{}{}",
        if files.runs_composer { COMPOSER } else { "" },
        files.hooks[0].script.as_deref().unwrap_or("")
    );
    if !is_reused && !script.is_empty() {
        let mut shell = std::process::Command::new("/bin/sh");
        let own = [("APP_DIR", dir.display().to_string()), ("PROJECT_ENTROPY", project.secret().to_owned())];
        plait_site::up::at_home_in(&mut shell, &dir);
        // Downloads are kept beside the builds, and so do not become part of a release.
        let cache = project.dir.join("cache");
        shell.env("XDG_CACHE_HOME", &cache).env("COMPOSER_HOME", cache.join("composer"));
        shell
            .env("npm_config_cache", cache.join("npm"))
            .envs(composer_login().map(|json| ("COMPOSER_AUTH", json)));
        shell.envs(files.cloud.name_variables(&own));
        shell.envs(tools::path_for(&ctx.place, &files.cloud).map(|path| ("PATH", path)));
        shell.envs(&files.hooks[0].variables).envs(&files.variables);
        let run = Run {
            name: "build",
            script: &script,
            shell,
            lock: lock.share()?,
            log: &project.dir.join("build.log"),
        };
        run.run(ctx, step, std::future::pending()).await?;
    }
    if unfinished.exists() {
        std::fs::remove_file(&unfinished).map_err(|e| Fail::file("remove", &unfinished, &e))?;
    }
    files.read_texts(&dir.canonicalize().map_err(|e| Fail::file("read", &dir, &e))?)?;
    // The time of the directory says which builds are the newest.
    let _ = std::fs::File::open(&dir).and_then(|dir| dir.set_modified(std::time::SystemTime::now()));
    step.gives(if is_reused { "it was built before" } else { "" });
    Ok(Build { files, dir, is_reused })
}

/// Removes old builds that no environment uses. It does nothing while another command builds.
pub async fn tidy(ctx: &Context, project: &Project) -> Res<()> {
    let Some(_lock) = only_me(ctx, project, Duration::ZERO).await? else { return Ok(()) };
    let sites: Vec<_> = project.environments().iter().filter_map(|it| it.site().ok().flatten()).collect();
    let used: Vec<&String> = sites
        .iter()
        .filter_map(|site| site.cloud())
        .flat_map(|it| [&it.tree].into_iter().chain(&it.tree_before))
        .collect();
    let is_spare = |name: &str| is_tree(name) && !used.iter().any(|tree| *tree == name);
    let all = std::fs::read_dir(project.dir.join("builds")).into_iter().flatten().flatten();
    let mut spare: Vec<_> = all.filter(|entry| entry.file_name().to_str().is_some_and(is_spare)).collect();
    spare.sort_by_cached_key(|entry| {
        std::cmp::Reverse(entry.metadata().and_then(|meta| meta.modified()).ok())
    });
    spare.iter().skip(SPARE_MAX).try_for_each(|entry| home::remove_tree(&entry.path()))
}
