//! `INFO` and other commands that tell something about the server.

mod latency;
mod memory;
mod slowlog;

use crate::args::{Args, int, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::evict;
use crate::facts::Peer;
use crate::fail::{Done, Fail, SYNTAX};
use crate::keyspace::DATABASES;
use crate::server::Role;
use plait_wire::resp::Reply;
use std::fmt::{Result, Write};

pub(super) const ROWS: &[Row] = &[
    row("info", info, -1, 0).doc("1.0.0", "O(1)", "Returns facts and counters about the server."),
    row("role", role, 1, NO_SCRIPT | FAST).doc(
        "2.8.12",
        "O(1)",
        "Returns the role of the node in replication.",
    ),
    row("time", time, 1, FAST).doc("2.6.0", "O(1)", "Returns the server's time."),
    row("lastsave", last_save, 1, FAST).doc(
        "1.0.0",
        "O(1)",
        "Returns the time up to which everything is on disk.",
    ),
    row("save", save, 1, ADMIN | NO_SCRIPT | NO_MULTI).doc(
        "1.0.0",
        "O(1)",
        "Waits until every change is on disk.",
    ),
    row("bgsave", background_save, -1, ADMIN | NO_SCRIPT).doc(
        "1.0.0",
        "O(1)",
        "Does nothing, because every change is saved.",
    ),
    row("bgrewriteaof", rewrite, 1, ADMIN | NO_SCRIPT).doc(
        "1.0.0",
        "O(1)",
        "Does nothing, because the log is cut by itself.",
    ),
    row("lolwut", lolwut, -1, FAST).doc("5.0.0", "O(1)", "Draws a plait and names the version."),
    memory::ROW,
    slowlog::ROW,
    latency::ROW,
];

type Section = fn(&mut Cx, &mut String) -> Result;

/// The sections of `INFO`. Each has a title, a function that writes it, and a flag for "shown by default".
const SECTIONS: &[(&str, Section, bool)] = &[
    ("Server", server, true),
    ("Clients", clients, true),
    ("Memory", memory::info, true),
    ("Persistence", persistence, true),
    ("Stats", stats, true),
    ("Replication", replication, true),
    ("CPU", cpu, true),
    ("Modules", |_, _| Ok(()), true),
    ("Commandstats", latency::command_stats, false),
    ("Errorstats", error_stats, true),
    ("Latencystats", latency::latency_stats, false),
    ("Cluster", |_, out| write!(out, "cluster_enabled:0\r\n"), true),
    ("Keyspace", keyspace, true),
];

/// Writes lines with a name and a value.
macro_rules! lines {
    ($out:expr, $($name:literal: $value:expr),+ $(,)?) => {
        $(write!($out, concat!($name, ":{}\r\n"), $value)?;)+
    };
}
use lines;

fn info(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let asks = |words: &[&str]| args.skip(1).iter().any(|arg| words.iter().any(|word| is(arg, word)));
    let mut text = String::new();
    for (title, write, usual) in SECTIONS {
        if asks(&[title, "all", "everything"]) || *usual && (args.len() == 1 || asks(&["default"])) {
            let gap = if text.is_empty() { "" } else { "\r\n" };
            let written = write!(text, "{gap}# {title}\r\n").and_then(|()| write(cx, &mut text));
            written.expect("a string takes everything");
        }
    }
    out.verbatim("txt", text.as_bytes());
    Ok(())
}

fn server(cx: &mut Cx, out: &mut String) -> Result {
    let (facts, uptime) = (&cx.server.facts, cx.server.uptime().as_secs());
    lines!(out,
        "redis_version": "7.0.15",
        "redis_git_sha1": "00000000",
        "redis_mode": "standalone",
        "os": facts.system,
        "arch_bits": usize::BITS,
        "process_id": facts.process,
        "run_id": facts.run_id,
        "tcp_port": cx.client.local.rsplit_once(':').map_or("0", |(_, port)| port),
        "server_time_usec": micros(cx),
        "uptime_in_seconds": uptime,
        "uptime_in_days": uptime / 86400,
        "hz": cx.server.config.text("hz"),
        "configured_hz": cx.server.config.text("hz"),
    );
    Ok(())
}

fn clients(cx: &mut Cx, out: &mut String) -> Result {
    let (tracking, ..) = cx.server.tracking.sizes();
    // The calling client is not in the list of clients, so it is counted separately.
    lines!(out,
        "connected_clients": cx.server.clients.len() + 1,
        "cluster_connections": 0,
        "maxclients": cx.server.config.text("maxclients"),
        "blocked_clients": cx.server.blocked(),
        "tracking_clients": tracking,
        "clients_in_timeout_table": cx.server.with_time_out(),
    );
    Ok(())
}

fn persistence(cx: &mut Cx, out: &mut String) -> Result {
    lines!(out,
        "loading": 0,
        "async_loading": 0,
        "rdb_changes_since_last_save": cx.server.stats.changes,
        "rdb_bgsave_in_progress": 0,
        "rdb_last_save_time": cx.now / 1000,
        "rdb_last_bgsave_status": "ok",
        "rdb_last_bgsave_time_sec": 0,
        "rdb_current_bgsave_time_sec": -1,
        "aof_enabled": u8::from(cx.server.config.text("appendonly") == "yes"),
        "aof_rewrite_in_progress": 0,
        "aof_rewrite_scheduled": 0,
        "aof_last_rewrite_time_sec": 0,
        "aof_current_rewrite_time_sec": -1,
        "aof_last_bgrewrite_status": "ok",
        "aof_last_write_status": "ok",
    );
    Ok(())
}

fn stats(cx: &mut Cx, out: &mut String) -> Result {
    let (stats, (_, prefixes, keys, pairs)) = (&cx.server.stats, cx.server.tracking.sizes());
    lines!(out,
        "total_connections_received": stats.connections,
        "total_commands_processed": stats.commands,
        "instantaneous_ops_per_sec": cx.server.measures.rate.per_second,
        "total_net_input_bytes": stats.bytes_in,
        "total_net_output_bytes": stats.bytes_out,
        "rejected_connections": 0,
        "sync_full": 0,
        "sync_partial_ok": 0,
        "sync_partial_err": 0,
        "expired_keys": stats.expired,
        "evicted_keys": stats.evicted,
        "keyspace_hits": stats.hits,
        "keyspace_misses": stats.misses,
        "pubsub_channels": cx.server.channels.len(),
        "pubsub_patterns": cx.server.patterns.len(),
        "pubsubshard_channels": cx.server.shard_channels.len(),
        "migrate_cached_sockets": 0,
        "latest_fork_usec": 0,
        "total_forks": 0,
        "tracking_total_keys": keys,
        "tracking_total_items": pairs,
        "tracking_total_prefixes": prefixes,
        "total_error_replies": stats.errors.values().sum::<u64>(),
        // Redis lacks this field. It counts acknowledged writes to `async` databases that were lost in a failover.
        "lost_writes": stats.lost,
    );
    Ok(())
}

fn replication(cx: &mut Cx, out: &mut String) -> Result {
    let facts = &cx.server.facts;
    let role = if cx.role == Role::Primary { "master" } else { "slave" };
    lines!(out, "role": role);
    if cx.role == Role::Replica {
        let primary = facts.primary.as_ref();
        lines!(out,
            "master_host": primary.map_or("", |peer| peer.address.as_str()),
            "master_port": primary.map_or(0, |peer| peer.port),
            "master_link_status": if primary.is_some() { "up" } else { "down" },
            "master_last_io_seconds_ago": primary.map_or(-1, |peer| peer.silent.as_secs() as i64),
            "master_sync_in_progress": 0,
            "slave_read_repl_offset": facts.position,
            "slave_repl_offset": facts.position,
            "slave_priority": cx.server.config.text("replica-priority"),
            "slave_read_only": 1,
            "replica_announced": 1,
        );
    }
    lines!(out, "connected_slaves": facts.replicas.len());
    if cx.server.config.replicas_min > 0 {
        lines!(out, "min_slaves_good_slaves": cx.server.good_replicas());
    }
    for (number, Peer { address, port, position, silent }) in facts.replicas.iter().enumerate() {
        let lag = silent.as_secs();
        write!(out, "slave{number}:ip={address},port={port},state=online,offset={position},lag={lag}\r\n")?;
    }
    lines!(out,
        "master_failover_state": "no-failover",
        "master_replid": facts.log,
        "master_replid2": "0".repeat(40),
        "master_repl_offset": facts.position,
        "second_repl_offset": -1,
        "repl_backlog_active": 0,
        "repl_backlog_size": cx.server.config.text("repl-backlog-size"),
        "repl_backlog_first_byte_offset": 0,
        "repl_backlog_histlen": 0,
    );
    Ok(())
}

fn cpu(cx: &mut Cx, out: &mut String) -> Result {
    let facts = &cx.server.facts;
    lines!(out,
        "used_cpu_sys": format_args!("{:.6}", facts.cpu_system.as_secs_f64()),
        "used_cpu_user": format_args!("{:.6}", facts.cpu_user.as_secs_f64()),
        "used_cpu_sys_children": "0.000000",
        "used_cpu_user_children": "0.000000",
    );
    Ok(())
}

fn error_stats(cx: &mut Cx, out: &mut String) -> Result {
    cx.server
        .stats
        .errors
        .iter()
        .try_for_each(|(code, count)| write!(out, "errorstat_{code}:count={count}\r\n"))
}

fn keyspace(cx: &mut Cx, out: &mut String) -> Result {
    for number in 0..DATABASES {
        cx.looks_at_all(number);
        let db = cx.cache.keyspace().db(number);
        if db.is_empty() {
            continue;
        }
        let some = evict::sample(db, true, 20, &mut cx.server.draws);
        let left = some.iter().map(|(_, entry)| entry.expires.saturating_sub(cx.now)).sum::<u64>();
        let average = left.checked_div(some.len() as u64).unwrap_or(0);
        write!(out, "db{number}:keys={},expires={},avg_ttl={average}\r\n", db.len(), db.expiring().0)?;
    }
    Ok(())
}

fn role(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let facts = &cx.server.facts;
    if cx.role == Role::Replica {
        let primary = facts.primary.as_ref();
        out.array(5);
        out.bulk(b"slave");
        out.bulk(primary.map_or("", |peer| &peer.address).as_bytes());
        out.int(primary.map_or(0, |peer| peer.port.into()));
        out.bulk(if primary.is_some() { b"connected" } else { b"connect" });
        out.int(facts.position as i64);
        return Ok(());
    }
    out.array(3);
    out.bulk(b"master");
    out.int(facts.position as i64);
    out.array(facts.replicas.len());
    for peer in &facts.replicas {
        out.array(3);
        out.bulk(peer.address.as_bytes());
        out.bulk(peer.port.to_string().as_bytes());
        out.bulk(peer.position.to_string().as_bytes());
    }
    Ok(())
}

/// Microseconds since 1970, by the wall clock or the cache's clock, whichever is later.
fn micros(cx: &Cx) -> u64 {
    (cx.now * 1000).max(cx.server.at.wall.0 as u64)
}

fn time(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let micros = micros(cx);
    out.array(2);
    out.bulk_int((micros / 1_000_000) as i64);
    out.bulk_int((micros % 1_000_000) as i64);
    Ok(())
}

fn last_save(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.int((cx.now / 1000) as i64);
    Ok(())
}

fn save(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let last = (0..DATABASES).map(|db| cx.cache.keyspace().db(db).changed).max().unwrap_or(0);
    cx.client.depends_on = cx.client.depends_on.max(last);
    cx.server.stats.changes = 0;
    out.ok();
    Ok(())
}

fn background_save(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if args.len() > 2 || args.get(1).is_some_and(|word| !is(word, "schedule")) {
        return Err(SYNTAX);
    }
    cx.server.stats.changes = 0;
    out.simple("Background saving started");
    Ok(())
}

fn rewrite(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.simple("Background append only file rewriting started");
    Ok(())
}

/// Number of lines of the picture.
const PLAIT_LINES: usize = 14;

fn lolwut(_: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if args.get(1).is_some_and(|word| is(word, "version")) {
        let version = args.get(2).ok_or(SYNTAX)?;
        int(version).map_err(|_| Fail::new("ERR value is not an integer or out of range"))?;
    }
    let mut picture = String::new();
    for line in 0..PLAIT_LINES {
        // Draws a plait of three strands, offset from each other by a third of a turn.
        let mut row = [b' '; 17];
        for (strand, letter) in b"oxO".iter().enumerate() {
            let turn = (line as f64 / 14.0 + strand as f64 / 3.0) * std::f64::consts::TAU;
            row[(8.0 + 7.9 * turn.sin()).round() as usize] = *letter;
        }
        picture.push_str(String::from_utf8_lossy(&row).trim_end());
        picture.push('\n');
    }
    out.verbatim("txt", format!("{picture}\nRedis ver. 7.0.15\n").as_bytes());
    Ok(())
}
