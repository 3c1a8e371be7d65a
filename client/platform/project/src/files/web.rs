//! Reads the web locations of `.magento.app.yaml`.

use super::{Files, inside, is_made_of};
use crate::yaml::{At, Entry, Node};
use plait_control::fail::Res;
use plait_site::cloud::{Location, Rule};
use std::collections::BTreeMap;

/// NGINX reads no longer word.
const WORD_BYTES_MAX: usize = 1500;

/// Checks a text for a configuration file.
pub fn word<'a>(text: &'a str, at: &At) -> Res<&'a str> {
    match text.len() <= WORD_BYTES_MAX && !text.contains(char::is_control) {
        true => Ok(text),
        false => Err(at.wrong(format!("it must be one line of at most {WORD_BYTES_MAX} bytes"))),
    }
}

/// Checks the brackets of a regular expression. NGINX checks the rest before a deploy changes anything.
pub fn pattern<'a>(text: &'a str, at: &At) -> Res<&'a str> {
    let (mut open, mut class, mut letters) = (0, None, word(text, at)?.chars());
    while let Some(letter) = letters.next().filter(|_| open >= 0) {
        match (letter, class) {
            ('\\', _) => drop(letters.next()),
            ('[', None) => class = Some(letters.as_str().trim_start_matches('^').len()),
            // A bracket that comes first in its class is a member of it.
            (']', Some(left)) if letters.as_str().len() + 1 < left => class = None,
            ('(', None) => open += 1,
            (')', None) => open -= 1,
            _ => {}
        }
    }
    let is_whole = open == 0 && class.is_none();
    is_whole.then_some(text).ok_or_else(|| at.wrong("the brackets of this regular expression don't match"))
}

/// Checks that each `$` in a replacement names a group of the pattern, or a variable that `is_known`.
pub fn replacement<'a>(
    text: &'a str,
    pattern: Option<&str>,
    is_known: fn(&str) -> bool,
    at: &At,
) -> Res<&'a str> {
    for rest in word(text, at)?.split('$').skip(1) {
        let name: String = rest
            .trim_start_matches('{')
            .chars()
            .take_while(|c| c.is_ascii_alphanumeric() || *c == '_')
            .collect();
        let is_number = rest.starts_with(|c: char| ('1'..='9').contains(&c));
        if !is_known(&name)
            && !pattern.is_some_and(|pattern| is_number || pattern.contains(&format!("<{name}>")))
        {
            return Err(at.wrong(format!(
                "${name} is no group of a regular expression here; write %24 for a dollar sign"
            )));
        }
    }
    Ok(text)
}

/// Reads the keys that a location and a rule have in common. The others come from `outer`.
fn rule(node: &Node, pattern: Option<&str>, outer: &Rule) -> Res<Rule> {
    let passthru = match node.get("passthru")? {
        None => outer.passthru.clone(),
        Some(it) if it.flag() == Ok(false) => None,
        Some(it) if it.flag() == Ok(true) => Some("/index.php".to_owned()),
        Some(it) => Some(replacement(it.text()?, pattern, |_| false, &it.at)?.to_owned()),
    };
    if let Some(it) =
        node.get("passthru")?.filter(|_| passthru.as_ref().is_some_and(|path| path.contains("..")))
    {
        return Err(it.at.wrong("it leaves the site; write a path without `..`"));
    }
    let mut headers = if node.get("headers")?.is_some() { BTreeMap::new() } else { outer.headers.clone() };
    for Entry { key, at, value } in node.under("headers")? {
        if !is_made_of(key, "-_") {
            return Err(at.wrong("a header's name has letters, digits and hyphens"));
        }
        headers.insert(word(key, at)?.to_owned(), word(value.text()?.trim(), &value.at)?.to_owned());
    }
    Ok(Rule {
        pattern: pattern.map(str::to_owned),
        allow: node.read("allow", Node::flag)?.unwrap_or(outer.allow),
        scripts: node.read("scripts", Node::flag)?.unwrap_or(outer.scripts),
        expires: node.read("expires", Node::seconds)?.unwrap_or(outer.expires),
        passthru,
        headers,
    })
}

fn usual() -> Rule {
    Rule { pattern: None, allow: true, scripts: true, passthru: None, expires: 0, headers: BTreeMap::new() }
}

fn location(Entry { key, at, value }: &Entry) -> Res<Location> {
    let parts: Vec<&str> = key.split('/').filter(|part| !part.is_empty()).collect();
    let is_plain = |part: &&str| is_made_of(part, "._~-") && part.len() < 200 && !matches!(*part, "." | "..");
    if !word(key, at)?.starts_with('/') || !parts.iter().all(is_plain) {
        return Err(at.wrong("a location is a path such as /media, with letters, digits and . _ ~ -"));
    }
    let name = |it: &Node| match it.text()? {
        name if is_plain(&name) => Ok(name.to_owned()),
        _ => Err(it.at.wrong("an index is the name of a file, with letters, digits and . _ ~ -")),
    };
    let own = rule(value, None, &usual())?;
    let rules = value.under("rules")?.iter().map(|it| rule(&it.value, Some(pattern(&it.key, &it.at)?), &own));
    Ok(Location {
        prefix: parts.iter().map(|part| format!("/{part}")).collect(),
        root: value.read("root", |it| inside(it.text()?, &it.at))?,
        index: value.read("index", |it| it.list()?.iter().map(name).collect())?.unwrap_or_default(),
        rules: rules.chain([Ok(own.clone())]).collect::<Res<_>>()?,
    })
}

pub fn read(app: &Node, files: &mut Files) -> Res<()> {
    for entry in app.read("web", |web| web.under("locations"))?.unwrap_or_default() {
        let mut location = location(entry)?;
        if files.cloud.locations.iter().any(|other| other.prefix == location.prefix) {
            return Err(entry.at.wrong("another location has the same path"));
        }
        let passes_on = location.rules.iter().any(|rule| rule.passthru.is_some());
        if location.prefix.is_empty() && location.root.is_none() && passes_on {
            // Its front controller is then at the application's top, and no other file is served.
            location.root = Some("".into());
            location.rules.iter_mut().for_each(|rule| (rule.allow, rule.scripts) = (false, false));
        }
        let is_writable =
            |root: &std::path::PathBuf| files.mounts.iter().any(|mount| root.starts_with(mount));
        if location.prefix.is_empty() && location.root.as_ref().is_some_and(is_writable) {
            return Err(entry
                .at
                .wrong("the top of the site can't be inside a mount, where an uploaded file could be run"));
        }
        if location.root.as_ref().is_some_and(is_writable)
            && entry.value.read("scripts", Node::flag)? == Some(true)
        {
            files.pass_over(
                &entry.at,
                &format!("web.locations.{}.scripts", entry.key),
                "no file in a mount is run",
            );
        }
        files.cloud.locations.push(location);
    }
    if files.cloud.locations.iter().all(|location| !location.prefix.is_empty()) {
        let rule = Rule { passthru: Some("/index.php".to_owned()), ..usual() };
        let root = files.cloud.locations.is_empty().then(|| "public".into());
        if root.is_some() {
            files.warn(&app.at, "it has no web locations, so `public` is served, with its index.php");
        }
        files.cloud.locations.push(Location {
            prefix: String::new(),
            root,
            index: Vec::new(),
            rules: vec![rule],
        });
    }
    Ok(())
}
