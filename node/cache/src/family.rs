//! The commands, one file for each family.

mod acl;
mod bits;
mod blocking_lists;
mod client;
mod commands;
mod config;
mod connection;
pub(crate) mod debug;
mod dump;
mod expire;
mod functions;
mod geo;
mod hashes;
mod hyperloglog;
mod info;
mod keys;
mod lists;
mod pubsub;
mod replication;
mod scan;
mod scripts;
mod sets;
mod sort;
mod sorted_merges;
mod sorted_pops;
mod sorted_ranges;
mod sorted_sets;
mod stream_groups;
mod streams;
mod strings;
mod transactions;

use crate::command::Row;

/// The commands, with the groups in which Redis documents them.
pub(crate) static ALL: &[(&str, &[Row])] = &[
    ("string", strings::ROWS),
    ("bitmap", bits::ROWS),
    ("hyperloglog", hyperloglog::ROWS),
    ("list", lists::ROWS),
    ("list", blocking_lists::ROWS),
    ("set", sets::ROWS),
    ("hash", hashes::ROWS),
    ("sorted-set", sorted_sets::ROWS),
    ("sorted-set", sorted_ranges::ROWS),
    ("sorted-set", sorted_pops::ROWS),
    ("sorted-set", sorted_merges::ROWS),
    ("geo", geo::ROWS),
    ("stream", streams::ROWS),
    ("stream", stream_groups::ROWS),
    ("generic", keys::ROWS),
    ("generic", expire::ROWS),
    ("generic", scan::ROWS),
    ("generic", sort::ROWS),
    ("generic", dump::ROWS),
    ("transactions", transactions::ROWS),
    ("pubsub", pubsub::ROWS),
    ("scripting", scripts::ROWS),
    ("scripting", functions::ROWS),
    ("connection", connection::ROWS),
    ("connection", client::ROWS),
    ("server", acl::ROWS),
    ("server", commands::ROWS),
    ("server", config::ROWS),
    ("server", info::ROWS),
    ("server", replication::ROWS),
    ("server", debug::ROWS),
];
