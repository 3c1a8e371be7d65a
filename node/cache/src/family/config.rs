//! `CONFIG`.

use crate::args::Args;
use crate::command::{Cx, Row, flag::*, row};
use crate::config::{Access, PREFIX, Parameter, find, names};
use crate::fail::{Done, Fail, READONLY, SYNTAX};
use crate::glob;
use crate::server::{Role, Stats};
use crate::table::help;
use plait_wire::resp::Reply;

const FLAGS: u32 = ADMIN | NO_SCRIPT;

pub(super) const ROWS: &[Row] = &[row("config", help, -2, 0)
    .doc("2.0.0", "Depends on subcommand.", "Reads and changes the configuration.")
    .with(&[
        row("get", get, -3, FLAGS).doc(
            "2.0.0",
            "O(N), when N is the number of parameters",
            "Returns the parameters that match one of the patterns, with their values.",
        ),
        row("set", set, -4, FLAGS).doc(
            "2.0.0",
            "O(N), when N is the number of parameters given",
            "Sets one or more parameters, all of them or none.",
        ),
        row("resetstat", reset_stat, 2, FLAGS).doc("2.0.0", "O(1)", "Sets the counters of INFO to zero."),
        row("rewrite", rewrite, 2, FLAGS).doc(
            "2.8.0",
            "O(1)",
            "Makes the configuration last. It does already, because the cluster keeps it.",
        ),
        row("help", help, 2, 0).doc("5.0.0", "O(1)", "Says what the subcommands do."),
    ])];

/// The present value of a parameter, as this client sees it.
fn value<'a>(cx: &'a Cx, parameter: &Parameter) -> &'a str {
    let (address, port) = cx.client.local.rsplit_once(':').unwrap_or_default();
    match parameter.name {
        "port" => port,
        "bind" => address,
        name => cx.server.config.text(name),
    }
}

fn get(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let mut found: Vec<(String, &Parameter)> = Vec::new();
    let mut add = |name: String, parameter| {
        if found.iter().all(|(known, _)| *known != name) {
            found.push((name, parameter));
        }
    };
    for pattern in args.skip(2).iter() {
        if pattern.iter().any(|byte| b"*?[".contains(byte)) {
            let open = names().filter(|(_, parameter)| parameter.access != Access::Hidden);
            let matching = open.filter(|(name, _)| glob::matches_as(pattern, name.as_bytes(), true));
            matching.for_each(|(name, parameter)| add(name.to_owned(), parameter));
        } else if let Some(parameter) = find(pattern) {
            add(String::from_utf8_lossy(pattern).into_owned(), parameter);
        }
    }
    out.map(found.len());
    for (name, parameter) in found {
        out.bulk(name.as_bytes());
        out.bulk(value(cx, parameter).as_bytes());
    }
    Ok(())
}

fn set(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let refused = |name: &[u8], why: &str| {
        let name = String::from_utf8_lossy(name);
        Fail::from(format!("ERR CONFIG SET failed (possibly related to argument '{name}') - {why}"))
    };
    let words: Vec<&[u8]> = args.skip(2).iter().collect();
    let (pairs, rest) = words.as_chunks();
    if !rest.is_empty() {
        return Err(SYNTAX);
    }
    let mut chosen: Vec<(&Parameter, &[u8])> = Vec::new();
    for [name, value] in pairs {
        let Some(parameter) = find(name) else {
            let name = String::from_utf8_lossy(name);
            return Err(Fail::from(format!(
                "ERR Unknown option or number of arguments for CONFIG SET - '{name}'"
            )));
        };
        if parameter.access == Access::Fixed {
            return Err(refused(name, "can't set immutable config"));
        }
        if chosen.iter().any(|(other, _)| other.name == parameter.name) {
            return Err(refused(name, "duplicate parameter"));
        }
        chosen.push((parameter, value));
    }
    let mut checked = Vec::new();
    for (parameter, new) in chosen {
        let now = value(cx, parameter);
        let new = parameter.kind.check(new, now).map_err(|why| refused(parameter.name.as_bytes(), &why))?;
        // Setting the policy extends it to all databases, even if it is the one that is shown.
        if new != now || parameter.name == "maxmemory-policy" && !cx.server.config.evicts_all() {
            checked.push((parameter.name, new));
        }
    }
    if cx.role == Role::Replica && !checked.is_empty() {
        return Err(READONLY);
    }
    for (name, value) in checked {
        cx.write_setting(&[PREFIX, name.as_bytes()].concat(), Some(value.as_bytes()));
        if name == "requirepass" {
            cx.set_default_password(&value);
        }
    }
    cx.server.refresh(cx.cache);
    out.ok();
    Ok(())
}

fn reset_stat(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    // The count of lost writes survives the reset.
    cx.server.stats = Stats { lost: cx.server.stats.lost, ..Stats::default() };
    cx.server.measures.reset();
    cx.cache.keyspace.freed_later = 0;
    out.ok();
    Ok(())
}

fn rewrite(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.ok();
    Ok(())
}
