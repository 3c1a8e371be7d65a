//! Cluster commands: `WAIT`, `FAILOVER`, and Redis's replication commands. Plait replicates through the log
//! instead.

use crate::args::{Args, int, is, maybe_int};
use crate::client::{Need, Nil};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail};
use crate::server::Role;
use crate::table::help;
use plait_wire::resp::Reply;

const FLAGS: u32 = ADMIN | NO_SCRIPT;

pub(super) const ROWS: &[Row] = &[
    row("wait", wait, 3, NO_SCRIPT).doc(
        "3.0.0",
        "O(1)",
        "Waits until so many replicas have the client's writes on disk.",
    ),
    row("failover", failover, -1, FLAGS).doc(
        "6.2.0",
        "O(1)",
        "Makes another node the primary, and loses no write.",
    ),
    row("replicaof", replica_of, 3, FLAGS).doc(
        "5.0.0",
        "O(1)",
        "Is refused, because the cluster elects its primary.",
    ),
    row("slaveof", replica_of, 3, FLAGS).doc("1.0.0", "O(1)", "Does the same as REPLICAOF."),
    row("shutdown", shutdown, -1, FLAGS | NO_MULTI).doc(
        "1.0.0",
        "O(1)",
        "Is refused, because the node also serves SQL and files.",
    ),
    row("module", help, -2, 0).doc("4.0.0", "O(1)", "Shows that there are no modules.").with(&[
        row("list", no_modules, 2, FLAGS).doc("4.0.0", "O(1)", "Returns an empty list."),
        row("help", help, 2, 0).doc("5.0.0", "O(1)", "Says what the subcommands do."),
    ]),
];

fn wait(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if cx.role == Role::Replica {
        return Err(Fail::new(
            "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is \
             configured to be writable (which is not the default) writes to replicas are just local and are not propagated.",
        ));
    }
    let wanted = int(&args[1])?;
    let ms = maybe_int(&args[2]).ok_or(Fail::new("ERR timeout is not an integer or out of range"))?;
    let ms = u64::try_from(ms).map_err(|_| Fail::new("ERR timeout is negative"))?;
    match cx.server.followers_with(cx.cache, cx.client) {
        followers if followers >= wanted || !cx.may_block => out.int(followers),
        _ => {
            let until = if ms == 0 { 0 } else { cx.now + ms };
            cx.block_for(Need::Followers(wanted), args, &[], until, Nil::Value, out);
        }
    }
    Ok(())
}

fn failover(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let refusal = match args.get(1) {
        Some(word) if is(word, "abort") => "ERR No failover in progress.",
        Some(_) => {
            "ERR FAILOVER takes no options here: the replica with the longest log becomes the primary."
        }
        None if cx.role == Role::Replica => "ERR FAILOVER is not valid when server is a replica.",
        None if cx.server.followers == [None; 2] => "ERR FAILOVER requires connected replicas.",
        None => {
            cx.server.wants_failover = true;
            out.ok();
            return Ok(());
        }
    };
    Err(Fail::new(refusal))
}

fn replica_of(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if cx.role == Role::Replica || !is(&args[1], "no") || !is(&args[2], "one") {
        return Err(Fail::new(
            "ERR REPLICAOF not allowed: the cluster elects its primary. Use FAILOVER to get another one.",
        ));
    }
    out.ok();
    Ok(())
}

fn shutdown(_: &mut Cx, _: Args, _: &mut Reply) -> Done {
    Err(Fail::new(
        "ERR SHUTDOWN not allowed: this node also serves SQL and files. Use `plait stop` or `plait down`.",
    ))
}

fn no_modules(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.array(0);
    Ok(())
}
