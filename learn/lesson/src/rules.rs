//! The rules that a lab must keep, beyond the shape of its file.
//!
//! A lab may come from anybody. So it has no shell, only some commands of `plait`, and it can't name another cluster,
//! another server, or a path outside its own directory.

use crate::lab::{Check, Plan, Step, letter};
use plait_words::command;
use serde_json::Value;
use toml::Spanned;

/// The commands that a lab may run besides those of [`plait_words::command`].
const SHELL_VERBS: [&str; 4] = ["rotate", "events", "wait", "drill"];
const CHAOS_VERBS: [&str; 7] = ["run", "replay", "hunt", "shrink", "report", "check", "live"];
/// A lab runs only the presets, because an application, a cron job or a command would be its author's own code.
const SITE_VERBS: [&str; 5] = ["up", "status", "get", "drill", "down"];
const SITE_OPTIONS: [&str; 7] =
    ["--preset", "--with", "--routing", "--workers", "--unsafe", "--fault", "--url"];
const OTHER_CLUSTER: [&str; 3] = ["--name", "--data-dir", "--port-base"];
/// Options that run a lab's own code, or give a real server its configuration, which can do the same.
const OWN_CODE: [&str; 5] = ["--command", "--real", "--my-cnf", "--redis-conf", "--sentinel-conf"];
/// The names that commands may have in braces.
const PLACES: [&str; 4] = ["dir", "url", "leader", "others"];
const FAULTS: [&str; 8] =
    ["down", "power-off", "paused", "cut-off", "links", "clock", "full-disk", "slow-disk"];

/// The names in braces in a text, as `dir` in `{dir}/a.txt`.
pub fn names(text: &str) -> impl Iterator<Item = &str> {
    let inside = text.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    inside.filter(|name| !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase() || c == '_'))
}

/// Replaces the names in braces. Inserted text is not searched again, and an unknown name stays.
pub fn fill(text: &str, value: impl Fn(&str) -> Option<String>) -> String {
    let mut parts = text.split('{');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        match part.split_once('}').and_then(|(name, rest)| Some((value(name)?, rest))) {
            Some((value, rest)) => text + &value + rest,
            None => text + "{" + part,
        }
    })
}

/// True for a setting that chooses real services or their files, alone or after `--set=`.
fn is_real_setting(word: &str) -> bool {
    word.trim_start_matches("--set=")
        .trim_start()
        .split(['=', '.'])
        .next()
        .is_some_and(|key| key.trim() == "real")
        && word.contains('=')
}

/// Splits a command into its words, if a lab may run it.
pub fn words(command: &str) -> Result<Vec<String>, String> {
    let words = shlex::split(command).ok_or("a quote in the command is not closed")?;
    let allowed = match &words[..] {
        [chaos, verb, ..] if chaos == "chaos" => CHAOS_VERBS.contains(&verb.as_str()),
        [site, verb, rest @ ..] if site == "site" => {
            let is_allowed = |word: &String| !word.starts_with('-') || SITE_OPTIONS.contains(&word.as_str());
            if !SITE_VERBS.contains(&verb.as_str()) || !rest.iter().all(is_allowed) {
                let (verbs, options) = (SITE_VERBS.join(", "), SITE_OPTIONS.join(", "));
                return Err(format!(
                    "a lab can't run `{command}`; after site comes one of {verbs}, with only {options}"
                ));
            }
            true
        }
        // The other options name another cluster, or a place outside the lab.
        [backup, rest @ ..] if backup == "backup" => rest
            .iter()
            .all(|word| !word.starts_with('-') || ["--replace", "--dry-run"].contains(&word.as_str())),
        // Without options, it runs the buyer of the site's shop.
        [sweep] if sweep == "sweep" => true,
        [verb, ..] => command::name_of(verb).is_some() || SHELL_VERBS.contains(&verb.as_str()),
        [] => false,
    };
    if !allowed {
        let (verbs, chaos) =
            (command::names().chain(SHELL_VERBS).collect::<Vec<_>>().join(", "), CHAOS_VERBS.join(", "));
        return Err(format!(
            "a lab can't run `{command}`; a command begins with one of {verbs}, site, backup, sweep alone, or chaos and one of {chaos}"
        ));
    }
    let name = command::name_of(&words[0]).unwrap_or(&words[0]);
    for (at, word) in words.iter().enumerate() {
        let (option, value) =
            word.split_once('=').unwrap_or((word, words.get(at + 1).map_or("", String::as_str)));
        let is_outside = |part: &str| part.starts_with('/') || part.split('/').any(|name| name == "..");
        if OWN_CODE.contains(&option) || is_real_setting(word) {
            return Err(format!(
                "a lab can't use `{word}`; it runs no code of its own, and [real] names its services"
            ));
        } else if OTHER_CLUSTER.contains(&option)
            || option == "--target" && value != "{url}"
            || word.contains("files.directory")
        {
            return Err(format!("`{word}` would leave the lab's own cluster, whose address is {{url}}"));
        } else if word.split('=').any(is_outside) && !["sql", "cache", "site"].contains(&name) {
            return Err(format!("`{word}` is outside the lab's directory; begin a path with {{dir}}/"));
        } else if let Some(name) = names(word).find(|place| !PLACES.contains(place) && name != "cache") {
            return Err(format!("{{{name}}} has no meaning; a command may have {{{}}}", PLACES.join("}, {")));
        }
    }
    Ok(words)
}

/// Checks a lab. The error has the position in the file, in bytes, and the reason.
pub fn check(plan: &Plan) -> Result<(), (usize, String)> {
    fn at<T>(item: &Spanned<T>, rule: impl FnOnce(&T) -> Result<(), String>) -> Result<(), (usize, String)> {
        rule(item.get_ref()).map_err(|why| (item.span().start, why))
    }
    let must = |holds: bool, why: &str| if holds { Ok(()) } else { Err(why.to_owned()) };
    must(!plan.steps.is_empty() && !plan.checks.is_empty(), "a lab needs a step and a check")
        .map_err(|why| (0, why))?;
    at(&plan.title, |title| must(!title.trim().is_empty(), "a lab needs a title"))?;
    at(&plan.question, |question| {
        must((2..=8).contains(&question.answers.len()), "a question has two to eight answers")?;
        let last = letter(question.answers.len() - 1);
        must(('a'..=last).contains(&question.right), &format!("`right` must be a letter from a to {last}"))
    })?;
    for setting in &plan.settings {
        at(setting, |text| {
            must(
                text.contains('=') && !text.contains("files.directory") && !is_real_setting(text),
                "a setting is KEY=VALUE, and neither files.directory nor real",
            )
        })?;
    }
    for one in plan.setup.iter().chain(&plan.steps).chain(&plan.mistakes) {
        at(one, |one| {
            let fits = plan.integration && one.sql.is_some() && one.session.is_none();
            must(
                !one.integration || fits,
                "`integration` needs `integration = true` at the top, and `sql` without a `session`",
            )
        })?;
    }
    let is_step = |number: usize| (1..=plan.steps.len()).contains(&number);
    let kept = |text: &str| match names(text)
        .find(|name| !plan.checks.iter().any(|c| c.get_ref().keep.contains_key(*name)))
    {
        Some(name) => Err(format!("no check keeps a figure {{{name}}}")),
        None => Ok(()),
    };
    for one in plan.setup.iter().chain(&plan.steps) {
        at(one, |one| {
            must(
                actions(one) == 1 && one.instead_of.is_none(),
                "a step has exactly one of plait, play, sql, finish and answer",
            )?;
            step(one).and_then(|()| kept(one.answer.as_deref().unwrap_or_default()))
        })?;
    }
    for one in &plan.mistakes {
        at(one, |one| {
            must(one.instead_of.is_some_and(is_step), "a mistake needs `instead_of`, the number of a step")?;
            must(actions(one) <= 1, "a mistake has at most one of plait, play, sql, finish and answer")
                .and_then(|()| step(one))
        })?;
    }
    for (index, one) in plan.checks.iter().enumerate() {
        at(one, |one| {
            order(one, &plan.checks[..index])?;
            let fits = plan.integration && one.sql.is_some();
            must(!one.integration || fits, "`integration` needs `integration = true` at the top, and `sql`")?;
            must(!one.say.is_empty(), "a check needs `say`, a sentence for the learner")?;
            must(one.step.is_none_or(is_step), "`step` must be the number of a step")?;
            fact(one).and_then(|()| kept(one.answer.as_deref().unwrap_or_default()))
        })?;
    }
    if let Some(real) = &plan.real {
        at(real, |real| {
            must(
                ["sql", "cache", "sql,cache"].contains(&&*real.services),
                "`services` is sql, cache or sql,cache",
            )?;
            kept(&real.ending)
        })?;
    }
    at(&plan.ending, |ending| kept(ending))
}

fn actions(step: &Step) -> usize {
    [step.plait.is_some(), step.play.is_some(), step.sql.is_some(), step.finish, step.answer.is_some()]
        .into_iter()
        .filter(|is| *is)
        .count()
}

fn step(step: &Step) -> Result<(), String> {
    if step.sql.is_some() != step.node.is_some() || step.session.is_some() && step.sql.is_none() {
        return Err("`sql` needs a `node`; `node` and `session` are only for `sql`".to_owned());
    }
    step.plait.as_deref().map(words).transpose()?;
    step.until.as_ref().map_or(Ok(()), |until| order(until, &[]).and_then(|()| fact(until)))
}

/// Checks `name`, `after` and `around`, given the checks above this one.
fn order(check: &Check, earlier: &[Spanned<Check>]) -> Result<(), String> {
    let named =
        |name: &String| earlier.iter().map(Spanned::get_ref).find(|it| it.name.as_ref() == Some(name));

    if check.answer.is_some() && [&check.name, &check.after, &check.around].iter().any(|key| key.is_some()) {
        return Err("an `answer` has no time, so it can't have `name`, `after` or `around`".to_owned());
    }
    if let Some(name) = check.name.as_ref().filter(|name| named(name).is_some()) {
        return Err(format!("an earlier check has the name '{name}' too"));
    }

    for name in check.after.iter().chain(&check.around) {
        let other = named(name).ok_or_else(|| format!("no earlier check has the name '{name}'"))?;
        if other.real.is_some() && other.real != check.real {
            return Err(format!("'{name}' counts on only one side, so this check needs the same `real`"));
        }
    }
    Ok(())
}

fn fact(check: &Check) -> Result<(), String> {
    let Check { sql, file, ask, ran, event, fault, write, answer, .. } = check;
    if [sql, file, ask, ran, event, fault, write, answer].iter().filter(|source| source.is_some()).count()
        != 1
    {
        return Err(
            "a check has exactly one of sql, file, ask, ran, event, fault, write and answer".to_owned()
        );
    }
    if (sql.is_some() || file.is_some()) != check.node.is_some() {
        return Err(
            "`sql` and `file` need a `node`, and no other check has one; compare an event's node in `is`"
                .to_owned(),
        );
    }
    if check.any && answer.is_none() {
        return Err("`any` is only for a check with `answer`".to_owned());
    }
    if let Some(kind) =
        fault.iter().chain(&check.during).find(|kind| !FAULTS.contains(&kind.as_str()) && *kind != "frozen")
    {
        return Err(format!("'{kind}' is no kind of fault; write one of {}", FAULTS.join(", ")));
    }
    if [&check.is, &check.above, &check.below].into_iter().flatten().any(|table| !table.is_object()) {
        return Err("`is`, `above` and `below` are tables, as in is = { value = 3 }".to_owned());
    }
    let bounds = check.above.iter().chain(&check.below).flat_map(crate::facts::leaves);
    if let Some((path, _)) = bounds.into_iter().find(|(_, bound)| !matches!(bound, Value::Number(_))) {
        return Err(format!("the bound for `{path}` must be a number"));
    }
    ask.as_deref().map(words).transpose().map(drop)
}
