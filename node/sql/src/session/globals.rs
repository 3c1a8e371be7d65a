//! The values with which sessions begin: those of the node's configuration, and those of `SET GLOBAL`.

use crate::function::Warning;
use crate::session::known::{Known, known};
use crate::session::system::unknown;
use crate::session::vars::Vars;
use crate::users::rights::Privilege;
use plait_base::Slot;
use plait_store::{Datum, Error};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Variables that are read-only in a session, and that MariaDB lets `SET GLOBAL` change. Seed files often set them.
const SERVER_OPTIONS: [&str; 16] = [
    "event_scheduler",
    "general_log",
    "init_connect",
    "innodb_buffer_pool_size",
    "innodb_default_row_format",
    "innodb_file_per_table",
    "innodb_flush_log_at_trx_commit",
    "innodb_stats_on_metadata",
    "innodb_stats_persistent",
    "local_infile",
    "log_bin_trust_function_creators",
    "log_output",
    "max_connections",
    "max_prepared_stmt_count",
    "query_cache_size",
    "query_cache_type",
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
pub const CONFIGURED_GLOBALS: [(&str, &str); 3] = [
    ("time_zone", "sql.time_zone"),
    ("sql_mode", "sql.mode"),
    ("transaction_isolation", "sql.transaction_isolation"),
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

        self.put(entry.0, Some(vars.value(entry)));
        Ok(())
    }

    /// The value that a session gets. Panics if there is no such variable.
    pub fn get(&self, name: &str) -> String {
        let mut vars = Vars::new(Slot::ALL[0]);
        self.apply(&mut vars);
        vars.value(known(name).expect("the caller names a variable"))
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

        if SERVER_OPTIONS.contains(name) {
            let present = normalised(&self.value(entry));
            if value.is_none_or(|value| value.to_text().is_some_and(|text| normalised(&text) == present)) {
                return Ok(());
            }
            let feature = if *name == "event_scheduler" { "scheduled events: " } else { "" };
            return Err(Error::Unsupported { what: format!("{feature}SET GLOBAL {name}") });
        }

        let (before, mut after) = (self.fresh(), self.fresh());
        after.assign(name, value)?;
        let is_changed = before.value(entry) != after.value(entry);

        let name = if *name == "tx_isolation" { "transaction_isolation" } else { name };
        let key = CONFIGURED_GLOBALS.iter().find(|(variable, _)| *variable == name).map(|(_, key)| key);
        if key.is_none() && name != "long_query_time" {
            return match is_changed {
                true => Err(Error::Unsupported { what: format!("SET GLOBAL {name}") }),
                false => Ok(()),
            };
        }

        self.globals.put(name, value.map(|_| after.value(entry)));
        if let Some(key) = key.filter(|_| is_changed) {
            let message = format!(
                "{name} has this value only for new sessions on {}, until that node restarts; \
                 the setting {key} holds for the whole cluster",
                self.slot
            );
            self.state.warnings.push(Warning { level: "Warning", code: 1105, message });
        }
        Ok(())
    }
}
