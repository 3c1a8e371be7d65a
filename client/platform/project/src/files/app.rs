//! Reads `.magento.app.yaml`, except for its web locations and its relationships.

use super::{Files, STAGES, inside, is_made_of, variable_name, within_bound};
use crate::yaml::{Entry, Node};
use plait_control::fail::Res;
use plait_control::text::quoted;
use plait_site::cron::Job;
use serde_json::json;
use std::path::Path;

const WORKERS_MAX: usize = 16;

fn mounts(app: &Node, top: &Path, files: &mut Files) -> Res<()> {
    let mut all = Vec::new();
    for Entry { key, at, value } in app.under("mounts")? {
        let path = inside(key, at)?;
        if path.as_os_str().is_empty() {
            return Err(at.wrong("the whole application can't be a mount; name a directory in it"));
        }
        let real = top.join(&path).ancestors().find_map(|dir| dir.canonicalize().ok());
        if real.is_some_and(|real| !real.starts_with(top)) {
            return Err(at.wrong(format!("'{key}' leaves the project through a symbolic link")));
        }
        let kind = if value.is_text() { None } else { value.read("source", Node::text)? };
        if let Some(kind @ ("tmp" | "instance")) = kind {
            files.pass_over(
                at,
                &format!("mounts.{key}.source"),
                format!("{kind} is shared by all nodes too"),
            );
        }
        match value.is_text() {
            true => inside(value.text()?, &value.at)?,
            false => value.read("source_path", |it| inside(it.text()?, &it.at))?.unwrap_or_default(),
        };
        all.push((path.clone(), crate::mounts::source(&path, &value.json()), key, at));
    }
    all.sort_by(|a, b| a.0.cmp(&b.0));
    for (path, source, key, at) in all {
        match files.mounts.last().filter(|outer| path.starts_with(outer)).cloned() {
            Some(outer) => {
                let why = format!("it is a directory of the mount {}, whatever its source", outer.display());
                files.pass_over(at, &format!("mounts.{key}"), why);
            }
            None => {
                files.mounts.push(path.clone());
                files.sources.insert(path, source);
            }
        }
    }
    Ok(())
}

fn variables(app: &Node, files: &mut Files) -> Res<()> {
    let mut others = json!({});
    for group in app.under("variables")? {
        for Entry { key, at, value } in group.value.entries()? {
            match group.key.as_str() {
                "env" if key == "MAGENTO_DC__OVERRIDE" => {
                    files.pass_over(
                        at,
                        &format!("variables.env.{key}"),
                        "the site sets it for an installed store",
                    );
                    files.variables.insert(key.clone(), value.variable());
                }
                "env" => drop(files.variables.insert(variable_name(key, at)?.to_owned(), value.variable())),
                "php" => {
                    files.cloud.ini.insert(variable_name(key, at)?.to_owned(), value.variable());
                    files.setting_at.insert(key.clone(), at.to_string());
                }
                group => others[format!("{group}:{key}")] = value.json(),
            }
        }
    }
    files.cloud.variables = within_bound(others.to_string(), &app.at)?;
    Ok(())
}

/// The command of a cron job or a worker.
fn command(node: &Node) -> Res<&str> {
    let start = node.read("commands", |commands| commands.need("start"))?.or(node.get("cmd")?);
    start.ok_or_else(|| node.at.wrong("its command is missing: `cmd`, or `start` under `commands`"))?.text()
}

fn cron(node: &Node) -> Res<String> {
    let (spec, command) = (node.need("spec")?, command(node)?.trim());
    // `H` lets the platform choose. Here it is the first value.
    let first = |(at, field): (usize, &str)| match (field.strip_prefix("H/"), field) {
        (Some(step), _) => format!("*/{step}"),
        (_, "H") => if matches!(at, 2 | 3) { "1" } else { "0" }.to_owned(),
        _ => field.to_owned(),
    };
    let times = spec.text()?.split_whitespace().enumerate().map(first).collect::<Vec<_>>();
    let count = match times.first().map(String::as_str) {
        Some("@every") => 2,
        Some(word) if word.starts_with('@') => 1,
        _ => 5,
    };
    if times.len() != count {
        return Err(spec.at.wrong("it needs five fields: minute, hour, day, month and weekday"));
    }
    // A crontab has one line for each job.
    let escaped = quoted(&command.replace('\\', "\\\\").replace('\n', "\\n"));
    let command =
        if command.contains('\n') { format!("eval \"$(printf %b {escaped})\"") } else { command.to_owned() };
    let line = format!("{} {command}", times.join(" "));
    line.parse::<Job>().map(|job| job.line).map_err(|fail| spec.at.wrong(fail.why))
}

pub fn read(app: &Node, top: &Path, files: &mut Files) -> Res<()> {
    files.cloud.name = app.need("name")?.text()?.to_owned();
    let kind = app.need("type")?;
    let version = kind.text()?.strip_prefix("php:").filter(|version| is_made_of(version, ".-"));
    let version = version.ok_or_else(|| kind.at.wrong("only PHP runs here; write a type such as php:8.3"))?;
    files.ask_for(&kind.at, "php", version);
    files.cloud.settings = within_bound(app.json().to_string(), &app.at)?;
    let flavor = app.read("build", |build| build.read("flavor", Node::text))?.flatten();
    files.runs_composer = flavor != Some("none") && top.join("composer.json").is_file();
    mounts(app, top, files)?;
    variables(app, files)?;
    if let Some(hooks) = app.get("hooks")? {
        for (hook, name) in files.hooks.iter_mut().zip(STAGES) {
            hook.script = hooks.read(name, Node::text)?.map(str::to_owned);
        }
    }
    files.crons = app.under("crons")?.iter().map(|entry| cron(&entry.value)).collect::<Res<_>>()?;
    for (number, Entry { key, at, value }) in app.under("workers")?.iter().enumerate() {
        if !is_made_of(key, "_-") || key.len() > 64 {
            return Err(at.wrong("a worker's name has up to 64 letters, digits, _ and -"));
        } else if number == WORKERS_MAX {
            return Err(at.wrong(format!("a project may have {WORKERS_MAX} workers")));
        }
        files.cloud.workers.insert(key.clone(), command(value)?.to_owned());
    }
    Ok(())
}
