//! Gives `sql`, `cache` and `files` the same ways to name a node: `n2`, `leader` or `--node n2`.

use super::{Words, operands};
use clap::Command;
use plait_control::fail::{Fail, Res};
use plait_control::slot::{Slot, without_roles};
use std::path::Path;

const OPTION: &str = "--node";

/// Other names of the roles. The primary of Plait's cache is always on the leader.
pub(in crate::cli) const CACHE_ROLES: [(&str, &str); 3] =
    [("primary", "leader"), ("replica", "follower"), ("replicas", "followers")];

/// Like [`without_roles`], but the word may also be one of the [`CACHE_ROLES`].
pub(super) fn resolve(word: &str, leader: Slot) -> Option<String> {
    let alias = CACHE_ROLES.iter().find(|(alias, _)| *alias == word);
    without_roles(alias.map_or(word, |(_, role)| role), leader)
}

/// Refuses a word that names several nodes.
fn check_one(word: &str, verb: &str) -> Res<()> {
    let is_list = word.contains(',') && word.split(',').all(|name| name.parse::<Slot>().is_ok());
    if word != "all" && !is_list {
        return Ok(());
    }

    let why = format!("`plait {verb}` asks one node, and each node has all data");
    Err(Fail::usage(format!("there is no node '{word}'"), why)
        .next(format!("ask each in turn: for node in n1 n2 n3; do plait {verb} $node ...; done")))
}

/// Removes `--node NODE` or `--node=NODE` from the words between `from` and `until`, and returns its position and node.
fn take_option(words: &mut Words, from: usize, until: usize) -> Option<(usize, String)> {
    for at in from..until {
        let word = words[at].to_string_lossy().into_owned();
        if let Some(name) = word.strip_prefix(OPTION).and_then(|rest| rest.strip_prefix('=')) {
            words.remove(at);
            return Some((at, name.to_owned()));
        }
        if word == OPTION && at + 1 < words.len() {
            words.remove(at);
            return Some((at, words.remove(at).to_string_lossy().into_owned()));
        }
    }
    None
}

/// Writes the node as the strict grammar of the command at `verb_at` wants it. Returns true if a role has named the node.
pub(super) fn place(words: &mut Words, verb_at: usize, commands: &[&Command], leader: Slot) -> Res<bool> {
    let verb = words[verb_at].to_string_lossy().into_owned();
    let all_operands = operands(words, verb_at, commands);
    let mut names_a_role = false;

    // The operands up to the statement, the command or the subcommand. A number is a node, or a database of the cache.
    let mut rest_at = words.len();
    for at in all_operands.iter().copied() {
        let is_script = verb == "sql" && Path::new(&words[at]).is_file();
        let read = if is_script { without_roles } else { resolve };
        if let Some(nodes) = words[at].to_str().and_then(|word| read(word, leader)) {
            words[at] = nodes.into();
            names_a_role = true;
        }

        let word = words[at].to_string_lossy();
        if Some(&at) != all_operands.last() {
            check_one(&word, &verb)?;
        }
        if word.parse::<Slot>().is_err() && word.parse::<u8>().is_err() {
            rest_at = at;
            break;
        }
    }

    // All words behind the name of a cache's command belong to that command.
    let options_end = match &*verb {
        "cache" => rest_at,
        _ => words.iter().position(|word| word == "--").unwrap_or(words.len()),
    };
    let first = all_operands.first().copied().filter(|at| *at < rest_at);
    let (at, name) = match (take_option(words, verb_at, options_end), first) {
        (Some(option), _) => option,
        (None, Some(at)) if verb == "files" => (at, words.remove(at).to_string_lossy().into_owned()),
        (None, _) => return Ok(names_a_role),
    };

    let resolved = resolve(&name, leader);
    names_a_role |= resolved.is_some();
    let name = resolved.unwrap_or(name);
    check_one(&name, &verb)?;

    // `cache` takes no global option behind its node.
    let at = if verb == "cache" { at } else { verb_at + 1 };
    words.insert(at, name.parse::<Slot>()?.to_string().into());
    if verb == "files" {
        words.insert(at, OPTION.into());
    }
    Ok(names_a_role)
}
