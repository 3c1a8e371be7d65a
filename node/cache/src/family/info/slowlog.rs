//! `SLOWLOG`.

use crate::args::{Args, maybe_int};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail};
use crate::table::help;
use plait_wire::resp::Reply;

const FLAGS: u32 = ADMIN;

pub(super) const ROW: Row = row("slowlog", help, -2, 0)
    .doc("2.2.12", "Depends on subcommand.", "Shows commands that took long.")
    .with(&[
        row("get", get, -2, FLAGS).doc(
            "2.2.12",
            "O(N), when N is the number of entries",
            "Returns the newest slow commands: number, time, microseconds, arguments, client, and its name.",
        ),
        row("len", length, 2, FLAGS).doc(
            "2.2.12",
            "O(1)",
            "Returns the number of slow commands that are kept.",
        ),
        row("reset", reset, 2, FLAGS).doc(
            "2.2.12",
            "O(N), when N is the number of entries",
            "Forgets the slow commands.",
        ),
        row("help", help, 2, 0).doc("6.2.0", "O(1)", "Says what the subcommands do."),
    ]);

/// Default number of entries to show.
const SHOWN: i64 = 10;

fn get(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if args.len() > 3 {
        return Err(Fail::new(
            "ERR unknown subcommand or wrong number of arguments for 'get'. Try SLOWLOG HELP.",
        ));
    }
    let count = args.get(2).map_or(Some(SHOWN), maybe_int).filter(|n| *n >= -1);
    let count = count.ok_or(Fail::new("ERR count should be greater than or equal to -1"))?;
    let slow = &cx.server.measures.slow;
    let shown = usize::try_from(count).unwrap_or(usize::MAX).min(slow.len());
    out.array(shown);
    for entry in slow.iter().take(shown) {
        out.array(6);
        out.int(entry.id as i64);
        out.int(entry.at as i64);
        out.int(entry.time.as_micros() as i64);
        out.array(entry.args.len());
        entry.args.iter().for_each(|arg| out.bulk(arg));
        out.bulk(entry.address.as_bytes());
        out.bulk(&entry.name);
    }
    Ok(())
}

fn length(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.int(cx.server.measures.slow.len() as i64);
    Ok(())
}

fn reset(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    cx.server.measures.slow.clear();
    out.ok();
    Ok(())
}
