//! Scripts: `EVAL` and related commands, and `SCRIPT`.
//!
//! `SCRIPT LOAD` stores a script as a replicated setting, so the next primary knows it too. A script sent
//! with `EVAL` is known only to the node that ran it.

use crate::args::{Args, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, NOT_AN_INTEGER};
use crate::lua::{Run, sha1_hex};
use crate::server::Role;
use crate::server::scripts::{self, Declared, NO_SCRIPT as UNKNOWN, keys_and_args};
use crate::table::help;
use crate::value::Blob;
use plait_wire::resp::Reply;

const FLAGS: u32 = NO_SCRIPT | MAY_WRITE | MOVABLE_KEYS;
const READS: u32 = NO_SCRIPT | READ | MOVABLE_KEYS;
const DEPENDS: &str = "Depends on the script that is executed.";

pub(super) const ROWS: &[Row] = &[
    row("eval", eval, -3, FLAGS).doc("2.6.0", DEPENDS, "Runs a script."),
    row("evalsha", eval_sha, -3, FLAGS).doc("2.6.0", DEPENDS, "Runs a known script by its SHA1 sum."),
    row("eval_ro", eval_ro, -3, READS).doc("7.0.0", DEPENDS, "Runs a script that only reads."),
    row("evalsha_ro", eval_sha_ro, -3, READS).doc(
        "7.0.0",
        DEPENDS,
        "Runs a known script that only reads, by its SHA1 sum.",
    ),
    row("script", help, -2, 0).doc("2.6.0", "Depends on subcommand.", "Manages the known scripts.").with(&[
        row("debug", debug, 3, NO_SCRIPT).doc("3.2.0", "O(1)", "<NO> Ends the debugging of scripts."),
        row("exists", exists, -3, NO_SCRIPT).doc(
            "2.6.0",
            "O(N) with N being the number of scripts to check (so checking a single script is an O(1) operation).",
            "<sha1> [<sha1> ...] Tells which scripts are known.",
        ),
        row("flush", flush, -2, NO_SCRIPT | MAY_WRITE).doc(
            "2.6.0",
            "O(N) with N being the number of scripts in cache",
            "[ASYNC|SYNC] Forgets all scripts.",
        ),
        row("help", help, 2, 0).doc("5.0.0", "O(1)", "Says what the subcommands do."),
        row("kill", kill, 2, NO_SCRIPT | WHILE_BUSY).doc("2.6.0", "O(1)", "Ends the script that runs."),
        row("load", load, 3, NO_SCRIPT | MAY_WRITE).doc(
            "2.6.0",
            "O(N) with N being the length in bytes of the script body.",
            "<script> Makes a script known without running it.",
        ),
    ]),
];

fn eval(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    run_code(cx, args, false, out)
}

fn eval_ro(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    run_code(cx, args, true, out)
}

fn eval_sha(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    run_known(cx, args, false, out)
}

fn eval_sha_ro(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    run_known(cx, args, true, out)
}

fn run_code(cx: &mut Cx, args: Args, reads_only: bool, out: &mut Reply) -> Done {
    let split = keys_and_args(args, NOT_AN_INTEGER)?;
    let name = sha1_hex(&args[1]);
    let declared = cx.server.scripts.compile(&name, &args[1], true)?;
    run(cx, name, split, declared, reads_only, args, out)
}

fn run_known(cx: &mut Cx, args: Args, reads_only: bool, out: &mut Reply) -> Done {
    let name = sha(&args[1]).ok_or(UNKNOWN)?;
    let split = keys_and_args(args, NOT_AN_INTEGER)?;
    let declared = known(cx, &name)?.ok_or(UNKNOWN)?;
    run(cx, name, split, declared, reads_only, args, out)
}

fn run(
    cx: &mut Cx,
    name: String,
    (keys, rest): (Vec<Blob>, Vec<Blob>),
    declared: Declared,
    reads_only: bool,
    args: Args,
    out: &mut Reply,
) -> Done {
    let (seed, three) = (cx.draws().next_u64(), out.three);
    let run = Run {
        library: None,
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

/// Converts a SHA1 sum to lower case; `None` if the text has the wrong length.
fn sha(text: &[u8]) -> Option<String> {
    (text.len() == 40).then(|| String::from_utf8_lossy(text).to_ascii_lowercase())
}

/// Returns the declared flags of a known script, and compiles the script if necessary.
fn known(cx: &mut Cx, name: &str) -> Result<Option<Declared>, Fail> {
    let setting = [scripts::PREFIX, name.as_bytes()].concat();
    match cx.cache.keyspace().setting(&setting) {
        Some(code) => cx.server.scripts.compile(name, code, false).map(Some),
        None => Ok(cx.server.scripts.own(name)),
    }
}

fn load(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let name = sha1_hex(&args[2]);
    let is_replica = cx.role == Role::Replica;
    let setting = [scripts::PREFIX, name.as_bytes()].concat();
    // As in Redis, `maxmemory` refuses no script. The node's budget does.
    cx.server.admit_growth(cx.cache, || cx.cache.keyspace().setting(&setting).is_none())?;
    cx.server.scripts.compile(&name, &args[2], is_replica)?;
    if !is_replica && cx.cache.keyspace().setting(&setting).is_none() {
        cx.write_setting(&setting, Some(&args[2]));
    }
    out.bulk(name.as_bytes());
    Ok(())
}

fn exists(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.array(args.len() - 2);
    for text in args.skip(2).iter() {
        let name = sha(text).unwrap_or_default();
        out.int(known(cx, &name)?.is_some().into());
    }
    Ok(())
}

fn flush(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if args.len() > 3 || args.get(2).is_some_and(|word| !is(word, "sync") && !is(word, "async")) {
        return Err(Fail::new("ERR SCRIPT FLUSH only support SYNC|ASYNC option"));
    }
    if cx.role == Role::Primary {
        cx.remove_settings(scripts::PREFIX);
    }
    cx.server.scripts.forget();
    out.ok();
    Ok(())
}

fn kill(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    cx.server.kill_script(false)?;
    out.ok();
    Ok(())
}

/// There is no debugger, so only `NO` is possible.
fn debug(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    match &args[2] {
        word if is(word, "no") => out.ok(),
        word if is(word, "yes") || is(word, "sync") => {
            return Err(Fail::new("ERR This server has no debugger for scripts"));
        }
        _ => return Err(Fail::new("ERR Use SCRIPT DEBUG YES/SYNC/NO")),
    }
    Ok(())
}
