//! `COMMAND` describes the commands. All its output is generated from the command table.

use crate::args::{Args, is};
use crate::catalog::{self, Begin, CATEGORIES, Find, Spec, access, category, find_keys};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use crate::glob;
use crate::table::{self, help};
use plait_wire::resp::Reply;

pub(super) const ROWS: &[Row] = &[row("command", all, -1, 0)
    .doc(
        "2.8.13",
        "O(N) where N is the total number of commands",
        "Describes all commands: arguments, properties, categories and keys.",
    )
    .with(&[
        row("count", count, 2, 0).doc("2.8.13", "O(1)", "Returns the number of commands."),
        row("docs", docs, -2, 0).doc(
            "7.0.0",
            "O(N) where N is the number of commands to look up",
            "[name ...] Says in words what commands do.",
        ),
        row("getkeys", get_keys, -4, 0).doc(
            "2.8.13",
            "O(N) where N is the number of arguments to the command",
            "<command> [argument ...] Returns the keys among the arguments of a command.",
        ),
        row("getkeysandflags", get_keys_and_flags, -4, 0).doc(
            "7.0.0",
            "O(N) where N is the number of arguments to the command",
            "<command> [argument ...] Returns the keys of a command, and what it does with each.",
        ),
        row("help", help, 2, 0).doc("5.0.0", "O(1)", "Says what the subcommands do."),
        row("info", info, -2, 0).doc(
            "2.8.13",
            "O(N) where N is the number of commands to look up",
            "[name ...] Describes these commands, or all.",
        ),
        row("list", list, -2, 0).doc(
            "7.0.0",
            "O(N) where N is the total number of commands",
            "[FILTERBY (MODULE name | ACLCAT category | PATTERN pattern)] Returns the names of commands and subcommands.",
        ),
    ])];

/// Names of the flags that Redis also shows. Redis's other flags have no meaning here.
const FLAGS: &[(u32, &str)] = &[
    (WRITE, "write"),
    (READ, "readonly"),
    (GROWS, "denyoom"),
    (ADMIN, "admin"),
    (PUBSUB, "pubsub"),
    (NO_SCRIPT, "noscript"),
    (BLOCKS, "blocking"),
    (NOT_SLOW, "skip_slowlog"),
    (FAST, "fast"),
    (NO_AUTH, "no_auth"),
    (WHILE_BUSY, "allow_busy"),
    (NO_MULTI, "no_multi"),
    (MOVABLE_KEYS, "movablekeys"),
];

fn all(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.array(table::all().count());
    table::all().for_each(|row| describe(row, out));
    Ok(())
}

fn count(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.int(table::all().count() as i64);
    Ok(())
}

/// The commands with these names; `None` for an unknown name.
fn named(args: Args) -> impl ExactSizeIterator<Item = Option<&'static Row>> {
    args.skip(2).iter().map(|name| std::str::from_utf8(name).ok().and_then(table::named_in_full))
}

fn info(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if args.len() == 2 {
        return all(cx, args, out);
    }
    out.array(args.len() - 2);
    for row in named(args) {
        match row {
            Some(row) => describe(row, out),
            None => out.nil(),
        }
    }
    Ok(())
}

/// Writes a set of names.
fn write_names<'a>(names: impl Iterator<Item = &'a str>, prefix: &str, out: &mut Reply) {
    let names: Vec<&str> = names.collect();
    out.set(names.len());
    names.iter().for_each(|name| out.simple(&format!("{prefix}{name}")));
}

fn describe(row: &'static Row, out: &mut Reply) {
    let entry = catalog::of(row);
    out.array(10);
    out.bulk(table::full_name(table::number(row)).as_bytes());
    out.int(row.arity.into());
    write_names(FLAGS.iter().filter(|(flag, _)| row.has(*flag)).map(|(_, name)| *name), "", out);
    let (first, last, step) = row.keys;
    [first, last, step].iter().for_each(|n| out.int((*n).into()));
    let categories = CATEGORIES.iter().enumerate().filter(|(at, _)| entry.categories >> at & 1 == 1);
    write_names(categories.map(|(_, name)| *name), "@", out);
    // An empty list in the place where Redis sends hints for Redis Cluster clients.
    out.array(0);
    out.set(entry.keys.len());
    entry.keys.iter().for_each(|spec| write_spec(spec, out));
    out.array(row.subcommands.len());
    row.subcommands.iter().for_each(|sub| describe(sub, out));
}

fn write_access(access: u16, out: &mut Reply) {
    let names = access::NAMES.iter().enumerate().filter(|(at, _)| access >> at & 1 == 1);
    write_names(names.map(|(_, name)| *name), "", out);
}

fn write_spec(spec: &Spec, out: &mut Reply) {
    /// Writes one half of a key specification (`begin_search` or `find_keys`): its kind and its numeric
    /// parameters.
    fn write_half(kind: &str, numbers: &[(&str, i64)], out: &mut Reply) {
        out.map(2);
        out.bulk(b"type");
        out.bulk(kind.as_bytes());
        out.bulk(b"spec");
        out.map(numbers.len());
        for (name, n) in numbers {
            out.bulk(name.as_bytes());
            out.int(*n);
        }
    }
    out.map(3);
    out.bulk(b"flags");
    write_access(spec.access, out);
    out.bulk(b"begin_search");
    match spec.begin {
        Begin::At(at) => write_half("index", &[("index", at as i64)], out),
        Begin::Unknown => write_half("unknown", &[], out),
        Begin::After(word, from) => {
            out.map(2);
            out.bulk(b"type");
            out.bulk(b"keyword");
            out.bulk(b"spec");
            out.map(2);
            out.bulk(b"keyword");
            out.bulk(word.as_bytes());
            out.bulk(b"startfrom");
            out.int(from.into());
        }
    }
    out.bulk(b"find_keys");
    match spec.find {
        Find::Range { last, step, parts } => {
            write_half(
                "range",
                &[("lastkey", last.into()), ("keystep", step as i64), ("limit", parts as i64)],
                out,
            );
        }
        Find::Counted => write_half("keynum", &[("keynumidx", 0), ("firstkey", 1), ("keystep", 1)], out),
        Find::Unknown => write_half("unknown", &[], out),
    }
}

fn docs(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let rows: Vec<&Row> =
        if args.len() == 2 { table::all().collect() } else { named(args).flatten().collect() };
    write_docs(&rows, out);
    Ok(())
}

fn write_docs(rows: &[&'static Row], out: &mut Reply) {
    out.map(rows.len());
    for row in rows {
        out.bulk(table::full_name(table::number(row)).as_bytes());
        out.map(if row.subcommands.is_empty() { 4 } else { 5 });
        for (name, text) in [
            ("summary", row.summary),
            ("since", row.since),
            ("group", catalog::of(row).group),
            ("complexity", row.complexity),
        ] {
            out.bulk(name.as_bytes());
            out.bulk(text.as_bytes());
        }
        if !row.subcommands.is_empty() {
            out.bulk(b"subcommands");
            write_docs(&row.subcommands.iter().collect::<Vec<_>>(), out);
        }
    }
}

/// Replies with the keys used by the command given in `args`.
fn write_keys(args: Args, with_access: bool, out: &mut Reply) -> Done {
    let command = args.skip(2);
    let row = table::named(command).ok_or(Fail::new("ERR Invalid command specified"))?;
    let specs = &catalog::of(row).keys;
    if specs.iter().all(|spec| spec.access & access::NOT_KEY != 0) {
        return Err(Fail::new("ERR The command has no key arguments"));
    }
    if !row.takes(command.len()) {
        return Err(Fail::new("ERR Invalid number of arguments specified for command"));
    }
    let keys = find_keys(row, command);
    // A script without keys is not an error.
    if keys.is_empty() && catalog::of(row).group != "scripting" {
        return Err(Fail::new("ERR Invalid arguments specified for command"));
    }
    out.array(keys.len());
    for key in keys {
        if with_access {
            out.array(2);
        }
        out.bulk(&command[key.at]);
        if with_access {
            write_access(key.access, out);
        }
    }
    Ok(())
}

fn get_keys(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    write_keys(args, false, out)
}

fn get_keys_and_flags(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    write_keys(args, true, out)
}

fn list(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let name = |row: &'static Row| table::full_name(table::number(row));
    let names: Vec<&str> = match (args.get(3), args.get(4)) {
        _ if args.len() == 2 => table::everything().map(name).collect(),
        (Some(kind), Some(wanted)) if args.len() == 5 && is(&args[2], "filterby") => {
            match kind.to_ascii_lowercase().as_slice() {
                // There are no modules, so no command belongs to one.
                b"module" => Vec::new(),
                b"aclcat" => {
                    let category = category(wanted).unwrap_or(0);
                    table::everything()
                        .filter(|row| catalog::of(row).categories & category != 0)
                        .map(name)
                        .collect()
                }
                b"pattern" => {
                    let matches = |name: &&str| glob::matches_as(wanted, name.as_bytes(), true);
                    table::everything().map(name).filter(matches).collect()
                }
                _ => return Err(SYNTAX),
            }
        }
        _ => return Err(SYNTAX),
    };
    out.array(names.len());
    names.iter().for_each(|name| out.bulk(name.as_bytes()));
    Ok(())
}
