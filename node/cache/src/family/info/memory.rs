//! The `MEMORY` command, and the memory section of `INFO`.

use super::lines;
use crate::args::{Args, int, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::cost::{EXPIRY_BYTES, KEY_BYTES};
use crate::evict::EMPTY_BYTES;
use crate::fail::{Done, SYNTAX};
use crate::keyspace::DATABASES;
use crate::server::Server;
use crate::table::help;
use plait_wire::resp::Reply;
use std::fmt::{Result, Write};

pub(super) const ROW: Row =
    row("memory", help, -2, 0).doc("4.0.0", "Depends on subcommand.", "Tells how memory is used.").with(&[
        row("usage", usage, -3, READ | NO_USE).keys(2, 2, 1).doc(
            "4.0.0",
            "O(1)",
            "Returns the bytes of memory that a key and its value take, about.",
        ),
        row("stats", stats, 2, 0).doc("4.0.0", "O(1)", "Returns how much memory is used for what."),
        row("doctor", doctor, 2, 0).doc("4.0.0", "O(1)", "Says whether the use of memory looks healthy."),
        row("purge", purge, 2, 0).doc("4.0.0", "O(1)", "Does nothing, because memory is returned by itself."),
        row("malloc-stats", malloc_stats, 2, 0).doc("4.0.0", "O(1)", "Returns what the allocator tells."),
        row("help", help, 2, 0).doc("4.0.0", "O(1)", "Says what the subcommands do."),
    ]);

/// Formats a byte count in human-readable form, such as `1.50M`.
fn human(bytes: u64) -> String {
    let units = ["K", "M", "G", "T", "P"];
    let power = (bytes.max(1).ilog2() / 10).min(5);
    match power.checked_sub(1) {
        None => format!("{bytes}B"),
        Some(unit) => format!("{:.2}{}", bytes as f64 / (1_u64 << (10 * power)) as f64, units[unit as usize]),
    }
}

/// Memory statistics, in bytes.
struct Use {
    total: u64,
    /// Memory used for everything except the contents of the keys.
    overhead: u64,
    /// Highest `total` since the counters were reset.
    peak: u64,
    /// Resident memory of the whole process.
    resident: u64,
}

impl Use {
    fn of(cx: &Cx) -> Use {
        let keyspace = cx.cache.keyspace();
        let count: usize = (0..DATABASES).map(|db| keyspace.db(db).len()).sum();
        let total = Server::used_memory(cx.cache);
        Use {
            total,
            overhead: EMPTY_BYTES + (count * KEY_BYTES) as u64,
            peak: total.max(cx.server.stats.peak),
            resident: cx.server.facts.resident.max(total),
        }
    }

    fn percent(part: u64, whole: u64) -> f64 {
        part as f64 * 100.0 / whole.max(1) as f64
    }

    fn fragmentation(&self) -> f64 {
        self.resident as f64 / self.total.max(1) as f64
    }
}

pub(super) fn info(cx: &mut Cx, out: &mut String) -> Result {
    let (used, installed) = (Use::of(cx), cx.server.facts.installed);
    let (lua, scripts) = (cx.server.scripts.memory(), cx.server.known_scripts(cx.cache));
    let libraries = cx.server.libraries(cx.cache);
    let functions: usize = libraries.values().map(|library| library.functions.len()).sum();
    let libraries = libraries.len();
    let config = &cx.server.config;
    let data = used.total - used.overhead;
    // CONFIG GET can't tell a default from the same value that somebody has chosen.
    let set = cx.cache.keyspace().settings(crate::config::PREFIX);
    let set: Vec<_> = set.map(|(name, _)| String::from_utf8_lossy(name)).collect();
    lines!(out,
        "used_memory": used.total,
        "used_memory_human": human(used.total),
        "used_memory_rss": used.resident,
        "used_memory_rss_human": human(used.resident),
        "used_memory_peak": used.peak,
        "used_memory_peak_human": human(used.peak),
        "used_memory_peak_perc": format_args!("{:.2}%", Use::percent(used.total, used.peak)),
        "used_memory_overhead": used.overhead,
        "used_memory_startup": EMPTY_BYTES,
        "used_memory_dataset": data,
        "used_memory_dataset_perc": format_args!("{:.2}%", Use::percent(data, used.total)),
        "total_system_memory": installed,
        "total_system_memory_human": human(installed),
        "used_memory_lua": lua,
        "used_memory_lua_human": human(lua as u64),
        "number_of_cached_scripts": scripts,
        "number_of_functions": functions,
        "number_of_libraries": libraries,
        "maxmemory": cx.server.memory_bound(),
        "maxmemory_human": human(cx.server.memory_bound()),
        "maxmemory_policy": config.text("maxmemory-policy"),
        "maxmemory_async_policy": config.async_policy(),
        "config_set": set.join(","),
        "mem_fragmentation_ratio": format_args!("{:.2}", used.fragmentation()),
        "mem_fragmentation_bytes": used.resident - used.total,
        "mem_not_counted_for_evict": 0,
        "mem_clients_slaves": 0,
        "mem_clients_normal": 0,
        "mem_allocator": "libc",
        "active_defrag_running": 0,
        "lazyfree_pending_objects": cx.cache.keyspace().garbage(),
        "lazyfreed_objects": cx.cache.keyspace().freed_later,
    );
    Ok(())
}

fn usage(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    match args.len() {
        3 => {}
        // Redis estimates a size from samples. Here the size is always known.
        5 if is(&args[3], "samples") && int(&args[4])? >= 0 => {}
        _ => return Err(SYNTAX),
    }
    match cx.entry(&args[2]) {
        Some(entry) => out.int(entry.size as i64),
        None => out.nil(),
    }
    Ok(())
}

fn stats(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let used = Use::of(cx);
    let keyspace = cx.cache.keyspace();
    let filled: Vec<usize> = (0..DATABASES).filter(|db| !keyspace.db(*db).is_empty()).collect();
    let count: usize = filled.iter().map(|db| keyspace.db(*db).len()).sum();
    let data = used.total - used.overhead;
    let numbers = [
        ("peak.allocated", used.peak),
        ("total.allocated", used.total),
        ("startup.allocated", EMPTY_BYTES),
        ("overhead.total", used.overhead),
        ("keys.count", count as u64),
        ("keys.bytes-per-key", (keyspace.bytes() as u64).checked_div(count as u64).unwrap_or(0)),
        ("dataset.bytes", data),
        ("fragmentation.bytes", used.resident - used.total),
    ];
    let shares = [
        ("dataset.percentage", Use::percent(data, used.total)),
        ("peak.percentage", Use::percent(used.total, used.peak)),
        ("fragmentation", used.fragmentation()),
    ];
    out.map(numbers.len() + shares.len() + filled.len());
    for (name, number) in numbers {
        out.bulk(name.as_bytes());
        out.int(number as i64);
    }
    for (name, share) in shares {
        out.bulk(name.as_bytes());
        out.double(share);
    }
    for db in filled {
        let (keys, expiring) = (keyspace.db(db).len(), keyspace.db(db).expiring().0);
        out.bulk(format!("db.{db}").as_bytes());
        out.map(2);
        out.bulk(b"overhead.hashtable.main");
        out.int((keys * KEY_BYTES) as i64);
        out.bulk(b"overhead.hashtable.expires");
        out.int((expiring * EXPIRY_BYTES) as i64);
    }
    Ok(())
}

fn doctor(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let (used, bound) = (Use::of(cx), cx.server.memory_bound());
    let mut found = Vec::new();
    if bound > 0 && used.total > bound / 10 * 9 {
        found.push("More than 90 % of maxmemory is used. Keys will be evicted, or writes refused, as maxmemory-policy says.");
    }
    if used.total > 0 && used.peak > used.total / 2 * 3 {
        found.push(
            "At its peak the cache used half as much memory again. The process may still hold some of that.",
        );
    }
    if used.total > 100 << 20 && used.fragmentation() > 2.0 {
        found.push("The process uses more than twice the memory of the keys. The rest belongs to the other parts of the node.");
    }
    if found.is_empty() {
        found.push("The use of memory looks healthy.");
    }
    out.verbatim("txt", found.join("\n").as_bytes());
    Ok(())
}

fn purge(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.ok();
    Ok(())
}

fn malloc_stats(_: &mut Cx, _: Args, out: &mut Reply) -> Done {
    out.bulk(b"Stats not supported for the current allocator");
    Ok(())
}
