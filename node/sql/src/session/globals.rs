//! The values with which sessions begin: those of the node's configuration, and those of `SET GLOBAL`.

use crate::function::Warning;
use crate::session::known::{Known, known};
use crate::session::system::unknown;
use crate::session::vars::Vars;
use crate::users::rights::Privilege;
use plait_base::Slot;
use plait_base::lexer::Backslash;
use plait_store::{Datum, Error};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Options that only tune a server, or that raise a limit. Seed files often set them, so a new value gets only a warning.
/// Each has the setting that takes its place, if there is one.
const TUNING_OPTIONS: [(&str, Option<&str>); 15] = [
    ("general_log", None),
    ("innodb_buffer_pool_size", None),
    ("innodb_default_row_format", None),
    ("innodb_file_per_table", None),
    ("innodb_flush_log_at_trx_commit", None),
    ("innodb_stats_auto_recalc", None),
    ("innodb_stats_on_metadata", None),
    ("innodb_stats_persistent", None),
    ("log_bin_trust_function_creators", None),
    ("log_output", None),
    ("max_allowed_packet", Some("host.sql_packet_bytes_max")),
    ("max_connections", Some("host.sql_connections_max")),
    ("max_prepared_stmt_count", None),
    ("query_cache_size", None),
    ("query_cache_type", None),
];

/// Options that decide what runs, or what clients may do. They can only get the value that they have.
const STRICT_OPTIONS: [&str; 3] = ["event_scheduler", "init_connect", "local_infile"];

/// More variables that `SET GLOBAL` changes on one node, beside the [configured](CONFIGURED_GLOBALS) ones.
const NODE_GLOBALS: [&str; 8] = [
    "innodb_lock_wait_timeout",
    "interactive_timeout",
    "lock_wait_timeout",
    "long_query_time",
    "net_read_timeout",
    "net_write_timeout",
    "wait_timeout",
    "wsrep_sync_wait",
];

/// Writes a value so that equal ones are equal texts.
fn normalised(text: &str) -> String {
    match text.to_ascii_uppercase().as_str() {
        "ON" | "TRUE" => "1".to_owned(),
        "OFF" | "FALSE" => "0".to_owned(),
        other => other.to_owned(),
    }
}

/// The variables that a node's configuration can set, each with its key there.
pub const CONFIGURED_GLOBALS: [(&str, &str); 4] = [
    ("time_zone", "sql.time_zone"),
    ("sql_mode", "sql.mode"),
    ("transaction_isolation", "sql.transaction_isolation"),
    ("group_concat_max_len", "sql.group_concat_max_len"),
];

/// Values of system variables, by name. Each has been checked.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Globals(Option<Arc<BTreeMap<&'static str, String>>>);

impl Globals {
    /// Fails as `SET` would.
    pub fn set(&mut self, name: &str, text: &str) -> Result<(), Error> {
        let entry = known(name).ok_or_else(|| unknown(name))?;
        let mut vars = Vars::new(Slot::ALL[0]);
        vars.assign(name, Some(&Datum::text(text.to_owned())))?;
        vars.may_be_global()?;

        self.put(entry.0, Some(vars.value(entry)));
        Ok(())
    }

    /// The value that a session gets. Panics if there is no such variable.
    pub fn get(&self, name: &str) -> String {
        let mut vars = Vars::new(Slot::ALL[0]);
        self.apply(&mut vars);
        vars.value(known(name).expect("the caller names a variable"))
    }

    /// The variables that were set, with their values.
    pub fn values(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().flat_map(|values| values.iter()).map(|(name, text)| (*name, text.as_str()))
    }

    fn put(&mut self, name: &'static str, text: Option<String>) {
        let values = Arc::make_mut(self.0.get_or_insert_default());
        match text {
            Some(text) => values.insert(name, text),
            None => values.remove(name),
        };
    }

    pub(super) fn apply(&self, vars: &mut Vars) {
        for (name, text) in self.0.iter().flat_map(|values| values.iter()) {
            vars.assign(name, Some(&Datum::text(text.clone()))).expect("it was checked when it was set");
        }
    }
}

impl Vars {
    /// Plait's own clients escape with backslashes, and must not begin in a mode without them.
    fn may_be_global(&self) -> Result<(), Error> {
        match self.mode().backslash() {
            Backslash::Escape => Ok(()),
            Backslash::Ordinary => {
                Err(Error::Unsupported { what: "NO_BACKSLASH_ESCAPES for all sessions".into() })
            }
        }
    }

    /// `SET GLOBAL name = value`; `None` restores the configured value. Most variables can only get the value that they have.
    pub fn assign_global(&mut self, name: &str, value: Option<&Datum>) -> Result<(), Error> {
        self.may_everywhere(Privilege::SUPER)?;
        let entry @ Known(name, ..) = known(name).ok_or_else(|| unknown(name))?;
        // A default dump of MySQL 9 sets it.
        if *name == "gtid_purged" {
            let message = "gtid_purged is ignored, because Plait has no binary log".to_owned();
            self.state.warnings.push(Warning { level: "Warning", code: 1235, message });
            return Ok(());
        }

        let tuning = TUNING_OPTIONS.iter().find(|(option, _)| option == name);
        if tuning.is_some() || STRICT_OPTIONS.contains(name) {
            let present = self.value(entry);
            let is_present = |text: &str| normalised(text) == normalised(&present);
            if value.is_none_or(|value| value.to_text().is_some_and(|text| is_present(&text))) {
                return Ok(());
            }

            if *name == "event_scheduler" {
                return Err(crate::ddl::event::never_runs("SET GLOBAL event_scheduler"));
            }
            let (_, key) = tuning.ok_or_else(|| Error::Unsupported { what: format!("SET GLOBAL {name}") })?;
            let remedy = key.map_or_else(String::new, |key| format!("; the setting {key} changes it"));
            self.warn(
                1235,
                format!("SET GLOBAL {name} has no effect, and its value stays {present}{remedy}"),
            );
            return Ok(());
        }

        let (before, mut after) = (self.fresh(), self.fresh());
        after.assign(name, value)?;
        after.may_be_global()?;
        let is_changed = before.value(entry) != after.value(entry);

        let name = if *name == "tx_isolation" { "transaction_isolation" } else { name };
        let key = CONFIGURED_GLOBALS.iter().find(|(variable, _)| *variable == name).map(|(_, key)| key);
        if key.is_none() && !NODE_GLOBALS.contains(&name) {
            return match is_changed {
                true => Err(Error::Unsupported { what: format!("SET GLOBAL {name}") }),
                false => Ok(()),
            };
        }

        // Only values that differ from the configured ones are kept, so that nodes can be compared by them.
        self.globals.put(name, None);
        if value.is_some() && self.fresh().value(entry) != after.value(entry) {
            self.globals.put(name, Some(after.value(entry)));
        }
        if is_changed && name != "long_query_time" {
            let remedy = key
                .map_or_else(String::new, |key| format!("; the setting {key} holds for the whole cluster"));
            let slot = self.slot;
            self.warn(
                1105,
                format!(
                    "{name} has this value only for new sessions on {slot}, until that node restarts{remedy}"
                ),
            );
        }
        Ok(())
    }
}
