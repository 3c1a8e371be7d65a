//! `SHOW STATUS` and the process list.

use crate::activity::{Others, Process};
use crate::session::Context;
use crate::session::vars::Vars;
use crate::show::row;
use crate::users::rights::Privilege;
use plait_store::Value;

/// The part of a statement that `SHOW PROCESSLIST` shows without FULL, in characters.
pub const SHORT_CHARS: usize = 100;

/// The counters of the node, or with `global` false those of the session where it has its own.
pub fn status(global: bool, vars: &Vars, ctx: &Context<'_>) -> Vec<(String, String)> {
    let Others { processes, mut counts, traffic, prepared_statements } = (ctx.others)();
    counts.add(&vars.counts);
    let running = processes.iter().filter(|process| process.state.is_some()).count() as u64 + 1;
    let of_node = [
        ("Aborted_connects", traffic.aborted_connects),
        ("Aborted_clients", traffic.aborted_clients),
        ("Max_used_connections", traffic.max_used_connections),
        ("Connections", traffic.connections),
        ("Prepared_stmt_count", (prepared_statements + vars.prepared_statements.count()) as u64),
        ("Threads_running", running),
    ];
    // The door does not count these for each session.
    let only_global = [
        ("Bytes_received", traffic.bytes_received),
        ("Bytes_sent", traffic.bytes_sent),
        ("Slow_queries", traffic.slow_queries),
    ];
    let counts = if global { &counts } else { &vars.counts };
    let numbers = counts.rows().chain(of_node).chain(only_global.into_iter().filter(|_| global));
    let (version, cipher) = vars.client.tls.clone().unwrap_or_default();
    let mut rows = vec![("Ssl_cipher".to_owned(), cipher), ("Ssl_version".to_owned(), version.to_owned())];
    rows.extend(numbers.map(|(name, number)| (name.to_owned(), number.to_string())).chain((ctx.status)()));
    // Galera's variables come last, in an order of their own.
    rows.sort_by_cached_key(|(name, _)| {
        (!name.starts_with("wsrep_")).then(|| name.to_ascii_lowercase()).ok_or(())
    });
    rows
}

/// The MySQL clients of this node. A user without the privilege PROCESS sees only the own ones.
pub fn processes(chars_max: usize, vars: &Vars, ctx: &Context<'_>) -> Vec<Vec<Value>> {
    let sees_all = vars.may_everywhere(Privilege::PROCESS).is_ok();
    let mut all = (ctx.others)().processes;
    all.retain(|process| sees_all || process.user == vars.client.user);
    all.push(Process::running(vars, ctx));
    all.sort_by_key(|process| process.id);
    let shown = |Process { id, user, host, database, time, state, info }| {
        let info = info.map(|text| text.chars().take(chars_max).collect::<String>());
        let command = if state.is_some() { "Query" } else { "Sleep" };
        row![id, user, host, database, command, time.as_secs(), state.unwrap_or_default(), info]
    };
    all.into_iter().map(shown).collect()
}
