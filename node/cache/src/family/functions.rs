//! Functions: libraries of scripts that every node knows.

use crate::args::{Args, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail};
use crate::glob;
use crate::lua::Run;
use crate::rdb::{self, Unreadable};
use crate::server::functions::PREFIX;
use crate::server::scripts::keys_and_args;
use crate::table::{help, misused};
use plait_wire::resp::Reply;

const DEPENDS: &str = "Depends on the function that is executed.";
const ALL: &str = "O(N) where N is the number of functions";

pub(super) const ROWS: &[Row] = &[
    row("fcall", call, -3, NO_SCRIPT | MAY_WRITE | MOVABLE_KEYS).doc("7.0.0", DEPENDS, "Calls a function."),
    row("fcall_ro", call_ro, -3, NO_SCRIPT | READ | MOVABLE_KEYS).doc(
        "7.0.0",
        DEPENDS,
        "Calls a function that only reads.",
    ),
    row("function", help, -2, 0)
        .doc("7.0.0", "Depends on subcommand.", "Manages libraries of functions.")
        .with(&[
            row("delete", delete, 3, NO_SCRIPT | WRITE).doc("7.0.0", "O(1)", "<library> Deletes a library."),
            row("dump", dump, 2, NO_SCRIPT).doc("7.0.0", ALL, "Returns all libraries as bytes for RESTORE."),
            row("flush", flush, -2, NO_SCRIPT | WRITE).doc(
                "7.0.0",
                "O(N) where N is the number of functions deleted",
                "[ASYNC|SYNC] Deletes all libraries.",
            ),
            row("help", help, 2, 0).doc("7.0.0", "O(1)", "Says what the subcommands do."),
            row("kill", kill, 2, NO_SCRIPT | WHILE_BUSY).doc("7.0.0", "O(1)", "Ends the function that runs."),
            row("list", list, -2, NO_SCRIPT).doc(
                "7.0.0",
                ALL,
                "[LIBRARYNAME pattern] [WITHCODE] Returns the libraries and their functions.",
            ),
            row("load", load, -3, NO_SCRIPT | WRITE | GROWS).doc(
                "7.0.0",
                "O(1) (considering compilation time is redundant)",
                "[REPLACE] <code> Creates a library.",
            ),
            row("restore", restore, -3, NO_SCRIPT | WRITE | GROWS).doc(
                "7.0.0",
                "O(N) where N is the number of functions on the payload",
                "<bytes> [FLUSH|APPEND|REPLACE] Creates the libraries that DUMP has returned.",
            ),
            row("stats", stats, 2, NO_SCRIPT | WHILE_BUSY).doc(
                "7.0.0",
                "O(1)",
                "Returns the function that runs, and the number of libraries and functions.",
            ),
        ]),
];

fn call(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    run(cx, args, false, out)
}

fn call_ro(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    run(cx, args, true, out)
}

fn run(cx: &mut Cx, args: Args, reads_only: bool, out: &mut Reply) -> Done {
    let found = cx.server.function(cx.cache, &args[1]);
    let (library, name, declared) = found.ok_or(Fail::new("ERR Function not found"))?;
    let (keys, rest) = keys_and_args(args, Fail::new("ERR Bad number of keys provided"))?;
    let (seed, three) = (cx.draws().next_u64(), out.three);
    let run = Run {
        library: Some(library),
        name,
        keys,
        args: rest,
        seed,
        three,
        spare_bytes: cx.client.spare_bytes,
        stopwatch: cx.server.measures.stopwatch,
    };
    cx.run_script(run, declared, reads_only, args, out)
}

fn setting(library: &str) -> Vec<u8> {
    [PREFIX, library.as_bytes()].concat()
}

fn load(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let options = args.skip(2).take(args.len() - 3);
    if let Some(unknown) = options.iter().find(|word| !is(word, "replace")) {
        let unknown = String::from_utf8_lossy(unknown);
        return Err(Fail::from(format!("ERR Unknown option given: {unknown}")));
    }
    let code = &args[args.len() - 1];
    let name = cx.server.check_library(cx.cache, code, !options.is_empty())?;
    cx.write_setting(&setting(&name), Some(code));
    out.bulk(name.as_bytes());
    Ok(())
}

fn delete(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let setting = [PREFIX, &args[2]].concat();
    cx.cache.keyspace().setting(&setting).ok_or(Fail::new("ERR Library not found"))?;
    cx.write_setting(&setting, None);
    out.ok();
    Ok(())
}

fn flush(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    match args.get(2) {
        _ if args.len() > 3 => return Err(misused(args)),
        Some(word) if !is(word, "sync") && !is(word, "async") => {
            return Err(Fail::new("ERR FUNCTION FLUSH only supports SYNC|ASYNC option"));
        }
        _ => cx.remove_settings(PREFIX),
    }
    out.ok();
    Ok(())
}

fn list(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (mut with_code, mut pattern) = (false, None);
    let mut words = args.skip(2).iter();
    while let Some(word) = words.next() {
        match word {
            word if is(word, "withcode") && !with_code => with_code = true,
            word if is(word, "libraryname") && pattern.is_none() => {
                pattern = Some(words.next().ok_or(Fail::new("ERR library name argument was not given"))?);
            }
            word => {
                return Err(Fail::from(format!("ERR Unknown argument {}", String::from_utf8_lossy(word))));
            }
        }
    }
    let is_wanted = |name: &str| {
        pattern.is_none_or(|pattern| {
            glob::matches(&pattern.to_ascii_lowercase(), name.to_lowercase().as_bytes())
        })
    };
    let all = cx.server.libraries(cx.cache);
    let wanted: Vec<_> = all.iter().filter(|(name, _)| is_wanted(name)).collect();
    out.array(wanted.len());
    for (name, library) in wanted {
        out.map(3 + usize::from(with_code));
        out.bulk(b"library_name");
        out.bulk(name.as_bytes());
        out.bulk(b"engine");
        out.bulk(b"LUA");
        out.bulk(b"functions");
        out.array(library.functions.len());
        for function in &library.functions {
            out.map(3);
            out.bulk(b"name");
            out.bulk(function.name.as_bytes());
            out.bulk(b"description");
            out.maybe(function.description.as_deref().map(str::as_bytes));
            out.bulk(b"flags");
            out.set(function.flags.len());
            function.flags.iter().for_each(|flag| out.simple(flag));
        }
        if with_code {
            out.bulk(b"library_code");
            out.bulk(&library.code);
        }
    }
    Ok(())
}

fn stats(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let slow = cx.server.slow_function()?.map(|(name, command, ms)| (name.to_owned(), command, ms));
    out.map(2);
    out.bulk(b"running_script");
    match slow {
        None => out.nil(),
        Some((name, mut command, ms)) => {
            out.map(3);
            out.bulk(b"name");
            out.bulk(name.as_bytes());
            out.bulk(b"command");
            let args = command.take_next().expect("it is one command");
            out.array(args.len());
            args.iter().for_each(|arg| out.bulk(arg));
            out.bulk(b"duration_ms");
            out.int(ms as i64);
        }
    }
    out.bulk(b"engines");
    out.map(1);
    out.bulk(b"LUA");
    out.map(2);
    let all = cx.server.libraries(cx.cache);
    out.bulk(b"libraries_count");
    out.int(all.len() as i64);
    out.bulk(b"functions_count");
    out.int(all.values().map(|library| library.functions.len() as i64).sum());
    Ok(())
}

fn kill(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    cx.server.kill_script(true)?;
    out.ok();
    Ok(())
}

fn dump(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.bulk(&rdb::dump_libraries(cx.cache.keyspace().settings(PREFIX).map(|(_, code)| code)));
    Ok(())
}

fn restore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (replaces, flushes) = match args.get(3) {
        _ if args.len() > 4 => return Err(misused(args)),
        None => (false, false),
        Some(word) if is(word, "append") => (false, false),
        Some(word) if is(word, "replace") => (true, false),
        Some(word) if is(word, "flush") => (false, true),
        Some(_) => {
            return Err(Fail::new(
                "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
            ));
        }
    };
    let codes = rdb::restore_libraries(&args[2], cx.server.change_bytes_max()).map_err(|why| match why {
        Unreadable::Footer => Fail::new("ERR DUMP payload version or checksum are wrong"),
        Unreadable::Value => Fail::new("ERR failed loading the given functions payload"),
        Unreadable::Size => cx.server.no_memory("The code", "Restore less of it"),
    })?;
    let new = cx.server.check_dump(cx.cache, &codes, replaces, flushes)?;
    if flushes {
        cx.remove_settings(PREFIX);
    }
    for (name, code) in new {
        cx.write_setting(&setting(&name), Some(code));
    }
    out.ok();
    Ok(())
}
